//! Reads an eksctl ClusterConfig and its node groups. Source: eksctl `pkg/apis/eksctl.io/v1alpha5/types.go`,
//! `defaults.go`.

use super::{as_aws_zone, karpenter, max_pods, read_count, read_version, to_owned_pairs};
use crate::base::Collect;
use crate::config::taint::Taint;
use crate::import::cluster::defaults::capacity::{NodeProvider, rough_memory, rough_millicores};
use crate::import::cluster::pool::{ARCH_LABEL, Format, Limits, Machine, NodePool, RESERVED_NODE_POOL_NAMES};
use crate::import::cluster::upgrade_tools::{self, EKS_AUTO_STRATEGY_NAME};
use crate::import::cluster::{Cluster, UpgradeTool};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::basis::Basis;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{UnsupportedField, ValueWithOrigin, toml_int_or_percent};
use crate::import::syntax::quantity::parse_mebibytes;
use crate::import::syntax::tree::YamlRef;

/// The fields of a node group that can set the kubelet's `maxPods`.
const MAX_PODS_FIELDS: [&str; 5] = [
    "overrideBootstrapCommand",
    "maxPodsPerNode",
    "kubeletExtraConfig.maxPods",
    "bottlerocket.settings.kubernetes.max-pods",
    "preBootstrapCommands",
];
/// The fields of a node group that change what its nodes can allocate.
const RESERVATION_FIELDS: [&str; 2] = ["kubeletExtraConfig.kubeReserved", "kubeletExtraConfig.systemReserved"];

pub(super) fn read_eksctl_cluster(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let Some(object) = objects.iter().find(|object| object.kind == Kind::Eksctl) else { return cluster };
    let at = object.yaml;
    if let Some(name) = at.get("metadata.name") {
        cluster.name = Some(ValueWithOrigin::from_input(object.name.to_owned(), name.location()));
    }
    if let Some(given) = at.get("metadata.version") {
        cluster.version = read_version(given);
    }
    let mut names = UniqueNameAllocator::with_reserved(RESERVED_NODE_POOL_NAMES);
    let provider = NodeProvider::eks(objects);
    let unmanaged = UpgradeTool::from_assumed_name("eksctl", "the ClusterConfig lists the group under nodeGroups");
    cluster.pools = at
        .items_at("nodeGroups")
        .map(|group| read_node_group(at, group, unmanaged.clone(), provider, &mut names))
        .collect_vec();
    cluster
        .pools
        .extend(at.items_at("managedNodeGroups").map(|group| read_managed_node_group(at, group, provider, &mut names)));
    let is_auto = at.is_true_at("autoModeConfig.enabled");
    if let Some(given) = at.get("fargateProfiles") {
        let reason = "each Fargate pod runs on its own node, which no upgrade strategy replaces";
        cluster.unsupported_fields.push(UnsupportedField::new("fargateProfiles", reason, given.location()));
    }
    if is_auto && !cluster.pools.is_empty() {
        let listed =
            at.get("autoModeConfig.nodePools").map(|it| it.list_items().filter_map(YamlRef::text).collect_vec());
        let built_in = listed.unwrap_or_else(|| vec![karpenter::AUTO_MODE_POOL]);
        karpenter::add_auto_mode_nodes(&mut cluster, object, &built_in, objects);
    }
    let without_groups = || match is_auto {
        true => UpgradeTool::from_assumed_name(EKS_AUTO_STRATEGY_NAME, "the ClusterConfig enables Auto Mode"),
        false => UpgradeTool::from_assumed_name("eks-managed", "the input contains an eksctl ClusterConfig"),
    };
    let tool = upgrade_tools::strategy_of_largest_pool(&cluster.pools).unwrap_or_else(without_groups);
    cluster.defining_tool = Some(tool.defined_by(object));
    cluster.strategy = Some(tool);
    cluster
}

fn read_managed_node_group(
    cluster_config: YamlRef<'_>,
    node_group: YamlRef<'_>,
    provider: NodeProvider,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let is_minimal = node_group.text_at("updateConfig.updateStrategy") == Some("MINIMAL");
    let name = if is_minimal { "eks-managed-minimal" } else { "eks-managed" };
    let tool = UpgradeTool::from_assumed_name(name, "the ClusterConfig lists the group under managedNodeGroups");
    let mut pool = read_node_group(cluster_config, node_group, tool, provider, names);
    let capacity_type = if node_group.is_true_at("spot") { "SPOT" } else { "ON_DEMAND" };
    pool.add_label("eks.amazonaws.com/capacityType", Some(capacity_type));
    pool.add_label("eks.amazonaws.com/nodegroup", node_group.text_at("name"));
    match node_group.get("updateConfig.maxUnavailable") {
        Some(count) => pool.add_upgrade_tool_setting("max_unavailable", Some(count), toml_int_or_percent),
        None => {
            let percentage = node_group.get("updateConfig.maxUnavailablePercentage");
            pool.add_upgrade_tool_setting("max_unavailable", percentage, upgrade_tools::toml_percentage);
        }
    }
    pool
}

fn find_spot_instances_field(group: YamlRef<'_>) -> Option<YamlRef<'_>> {
    let share = group.get("instancesDistribution.onDemandPercentageAboveBaseCapacity");
    group.field("spot").filter(|at| at.as_bool() == Some(true)).or(share.filter(|at| at.as_int() != Some(100)))
}

fn read_node_group(
    cluster_config: YamlRef<'_>,
    node_group: YamlRef<'_>,
    tool: UpgradeTool,
    provider: NodeProvider,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let name = node_group.text_at("name").unwrap_or("workers");
    let mut pool = NodePool::from_definition(Format::Eksctl, name, node_group.location(), tool, names);
    if let Some(given) = find_spot_instances_field(node_group) {
        let reason = "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`";
        pool.unsupported_fields.push(UnsupportedField::new("spot", reason, given.location()));
    }
    if let Some(given) = RESERVATION_FIELDS.iter().find_map(|path| node_group.get(path)) {
        let reason = "the kubelet's reservations are not read, so fewer pods may fit on a node than simulated";
        let fix = "set the pool's allocatable `cpu` and `memory` with --set, then accept this gap";
        pool.report_unsimulated_setting(UnsupportedField::new("kubeletExtraConfig", reason, given.location()), fix);
    }
    pool.max_pods = max_pods::in_fields(node_group, &MAX_PODS_FIELDS);
    pool.count = read_count(node_group.field("desiredCapacity"));
    pool.limits = Limits::read(node_group.field("minSize"), node_group.field("maxSize"));
    read_zones(&mut pool, cluster_config, node_group);
    pool.machine = read_machine(node_group);
    pool.provider = provider;
    let mut all = to_owned_pairs(labels_at(node_group, "labels").into_iter());
    all.push(("alpha.eksctl.io/nodegroup-name".to_owned(), node_group.text_at("name").unwrap_or_default().to_owned()));
    pool.labels = Some(all);
    pool.read_system(node_group.text_at("amiFamily"));
    if let Some(selector) = node_group.field("instanceSelector") {
        read_instance_selector(&mut pool, selector);
    }
    pool.taints = Taint::read_list(node_group, "taints");
    // Before v1alpha5, `taints` was a map of `key: value:effect`.
    for (key, value) in node_group.entries_at("taints") {
        let (value, effect) = value.text().unwrap_or_default().split_once(':').unwrap_or(("", "NoSchedule"));
        pool.taints.push(Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() });
    }
    pool
}

/// Source: eksctl `pkg/eks/nodegroup_service.go`, which applies its default type only without these fields.
fn read_machine(group: YamlRef<'_>) -> Machine {
    let first = group.items_at("instancesDistribution.instanceTypes").chain(group.items_at("instanceTypes")).next();
    let is_hidden = group.field("launchTemplate").or(group.field("instanceSelector")).is_some();
    match group.field("instanceType").or(first) {
        None if is_hidden => Machine::Hidden,
        name => Machine::read(name),
    }
}

/// The unit of `memory` is GiB unless it has one.
fn read_instance_selector(pool: &mut NodePool, selector: YamlRef<'_>) {
    let assumed =
        |size| ValueWithOrigin::assumed(Basis::Derived, size, "based on `instanceSelector`, minus reserved resources");
    let mebibytes = |text: &str| parse_mebibytes(&format!("{text}Gi")).or(parse_mebibytes(text.trim_end_matches('B')));
    pool.cpu = selector.field("vCPUs").and_then(YamlRef::as_u32).and_then(rough_millicores).map(assumed);
    pool.memory = selector.text_at("memory").and_then(mebibytes).and_then(rough_memory).map(assumed);
    let architecture = selector.text_at("cpuArchitecture").map(|name| if name == "x86_64" { "amd64" } else { name });
    pool.add_label(ARCH_LABEL, architecture);
}

/// A group without zones or subnets of its own gets the VPC's private or public subnets. Source: eksctl
/// `pkg/vpc/vpc.go`, `SelectNodeGroupSubnets`.
fn read_zones(pool: &mut NodePool, config: YamlRef<'_>, group: YamlRef<'_>) {
    let access = if group.is_true_at("privateNetworking") { "vpc.subnets.private" } else { "vpc.subnets.public" };
    let own = group.field("availabilityZones");
    if let (None, Some(subnets)) = (own, group.field("subnets")) {
        pool.set_subnets(subnets, |name| subnet_zone(config, name));
    } else if let (None, Some(subnets)) = (own, config.get(access)) {
        let names = subnets.map_entries().map(|(name, _)| name);
        pool.set_subnet_names(names.collect_vec(), subnets.location(), |name| subnet_zone(config, name));
    } else if let Some(zones) = own.or(config.field("availabilityZones")) {
        pool.set_zones(zones.list_items().filter_map(YamlRef::text), zones.location());
    }
}

/// The zone of the subnet with this key or id in `vpc.subnets`.
fn subnet_zone<'a>(config: YamlRef<'a>, name: &str) -> Option<&'a str> {
    let mut subnets = config.entries_at("vpc.subnets.private").chain(config.entries_at("vpc.subnets.public"));
    let (key, subnet) = subnets.find(|(key, subnet)| *key == name || subnet.text_at("id") == Some(name))?;
    subnet.text_at("az").or(as_aws_zone(key))
}
