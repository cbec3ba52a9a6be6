//! Reads a kOps Cluster and its InstanceGroups. Source: kops `pkg/apis/kops/v1alpha2/cluster.go`, `instancegroup.go`.

use super::{as_aws_zone, flags, max_pods, read_version, to_owned_pairs};
use crate::base::{Collect, VecSet, first_some};
use crate::config::taint::Taint;
use crate::import::cluster::pool::{Format, Limits, Machine, NodePool, RESERVED_NODE_POOL_NAMES};
use crate::import::cluster::upgrade_tools::KARPENTER_STRATEGY_NAME;
use crate::import::cluster::{Cluster, ControlPlaneNodes, UpgradeTool};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{
    LineValue, Origin, TomlLine, UnsupportedField, ValueWithOrigin, toml_strict_int_or_percent,
};
use crate::import::syntax::tree::YamlRef;
use crate::import::syntax::versions::parse_partial_version;

const INSTANCE_GROUP_LABEL: &str = "kops.k8s.io/instancegroup";
const MAX_PODS_PATH: &str = "spec.kubelet.maxPods";

pub(super) fn read_kops_cluster(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let groups = objects.iter().filter(|object| object.kind == Kind::KopsInstanceGroup).collect_vec();
    let definition = objects.iter().find(|object| object.kind == Kind::KopsCluster);
    if let Some(object) = definition {
        read_kops_cluster_spec(&mut cluster, object);
    }
    if definition.is_none() && groups.is_empty() {
        let is_kops_node = |object: &Object<'_>| {
            object.kind == Kind::Node && object.labels().iter().any(|(key, _)| *key == INSTANCE_GROUP_LABEL)
        };
        if objects.iter().any(is_kops_node) {
            let tool = UpgradeTool::from_assumed_name("kops", "the nodes have kOps instance group labels");
            let setting_lines = non_aws_max_surge(None, objects).into_iter().collect_vec();
            cluster.strategy = Some(UpgradeTool { setting_lines, ..tool });
        }
        return cluster;
    }
    let tool = UpgradeTool::from_assumed_name(
        kops_strategy_for_version(&cluster),
        "the input contains a kOps Cluster or InstanceGroup",
    );
    let mut control_plane_groups: Vec<&Object<'_>> = Vec::new();
    let mut names = UniqueNameAllocator::with_reserved(RESERVED_NODE_POOL_NAMES);
    for group in groups {
        match group.yaml.text_at("spec.role") {
            Some("Master" | "ControlPlane") => control_plane_groups.push(group),
            Some("Bastion") => {}
            Some("APIServer") => {
                let reason = "dedicated API server nodes are not supported";
                cluster.unsupported_fields.push(UnsupportedField::new(
                    "role: APIServer",
                    reason,
                    group.yaml.location(),
                ));
            }
            Some(_) | None => cluster.pools.push(read_instance_group(group, definition, &tool, &mut names)),
        }
    }
    let max_pods = definition.and_then(|it| max_pods::in_fields(it.yaml, &[MAX_PODS_PATH]));
    for pool in cluster.pools.iter_mut().filter(|pool| pool.max_pods.is_none()) {
        pool.max_pods.clone_from(&max_pods);
    }
    cluster.control_plane = kops_control_plane_nodes(&control_plane_groups).or(cluster.control_plane);
    let setting_lines = rolling_update_defaults(&mut cluster, &tool, definition, objects);
    cluster.defining_tool = definition.map(|object| tool.defined_by(object));
    cluster.strategy = Some(UpgradeTool { setting_lines, ..tool });
    cluster
}

fn read_kops_cluster_spec(cluster: &mut Cluster, object: &Object<'_>) {
    let at = object.yaml;
    cluster.name =
        Some(ValueWithOrigin::from_input(object.name.to_owned(), at.get("metadata.name").unwrap_or(at).location()));
    if let Some(given) = at.get("spec.kubernetesVersion") {
        cluster.version = read_version(given);
    }
    let main = at.items_at("spec.etcdClusters").find(|etcd| etcd.text_at("name") == Some("main"));
    if let Some(etcd) = main {
        let members = etcd.items_at("etcdMembers").count() as u32;
        let count = ValueWithOrigin::from_input(members.clamp(1, 9), etcd.location());
        cluster.control_plane = Some(ControlPlaneNodes { count, zone_count: None, allocatable: None });
        if let Some((found, location)) =
            etcd.get("version").and_then(|at| Some((parse_partial_version(at.text()?)?.0, at.location())))
        {
            cluster.add_cluster_table_key("etcd.version.from", found.to_string(), location);
        }
        flags::record(cluster, "etcd", flags::of_kops_fields(Some(etcd)));
    }
    let balancer = at.get("spec.api.loadBalancer");
    let preset = match balancer {
        Some(balancer) if balancer.text_at("class") == Some("Network") => "nlb",
        Some(_) => "elb-classic",
        // The kOps Cluster has no API server load balancer, so API clients find the control-plane nodes through DNS.
        None => "none",
    };
    let location = first_some([balancer, at.get("spec")]).unwrap_or(at).location();
    cluster.add_cluster_table_key("control_plane.load_balancer", preset, location);
    for component in ["kubeControllerManager", "kubeAPIServer"] {
        flags::record(cluster, component, flags::of_kops_fields(at.get(&format!("spec.{component}"))));
    }
    if at.is_true_at("spec.clusterAutoscaler.enabled") {
        cluster.autoscaler = Some(at.location_of("spec.clusterAutoscaler"));
    }
}

/// Returns an InstanceGroup's zones, or else its subnets, because on AWS each subnet is in one zone.
fn instance_group_zones(yaml: YamlRef<'_>) -> VecSet<&str> {
    let named = yaml.items_at("spec.zones").filter_map(YamlRef::text).collect_set();
    if named.is_empty() { yaml.items_at("spec.subnets").filter_map(YamlRef::text).collect_set() } else { named }
}

fn kops_control_plane_nodes(groups: &[&Object<'_>]) -> Option<ControlPlaneNodes> {
    let first = groups.first()?;
    let count: u64 = groups.iter().map(|group| group.yaml.u64_at("spec.minSize").unwrap_or(1)).sum();
    let zones = groups.iter().flat_map(|group| instance_group_zones(group.yaml)).collect_set();
    Some(ControlPlaneNodes {
        count: ValueWithOrigin::from_input(count.clamp(1, 9) as u32, first.yaml.location()),
        zone_count: (!zones.is_empty())
            .then(|| ValueWithOrigin::from_input(zones.len().min(9) as u32, first.yaml.location())),
        allocatable: None,
    })
}

fn read_instance_group<'a>(
    group: &Object<'a>,
    cluster: Option<&Object<'a>>,
    tool: &UpgradeTool,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let at = group.yaml;
    let mut pool = NodePool::from_definition(Format::Kops, group.name, at.location(), tool.clone(), names);
    read_kops_rolling_update(&mut pool, at);
    if at.text_at("spec.manager") == Some("Karpenter") {
        pool.format = Format::Karpenter;
        pool.upgrade_tool =
            Some(UpgradeTool::from_assumed_name(KARPENTER_STRATEGY_NAME, "the instance group is managed by Karpenter"));
    } else {
        read_limits(&mut pool, group);
    }
    if let Some(zones) = at.get("spec.zones") {
        pool.set_zones(zones.list_items().filter_map(YamlRef::text), zones.location());
    } else if let Some(subnets) = at.get("spec.subnets") {
        pool.set_subnets(subnets, |name| subnet_zone(cluster, name).or(as_aws_zone(name)));
    }
    pool.is_autoscaled = at.get("spec.autoscale").and_then(YamlRef::as_bool).filter(|is_on| !is_on);
    pool.max_pods = max_pods::in_fields(at, &[MAX_PODS_PATH]);
    pool.machine = Machine::read(at.get("spec.machineType"));
    let mut all = to_owned_pairs(labels_at(at, "spec.nodeLabels").into_iter());
    all.push((INSTANCE_GROUP_LABEL.to_owned(), group.name.to_owned()));
    pool.labels = Some(all);
    pool.taints = Taint::read_list(at, "spec.taints");
    let mut report_if_set = |field: &str, reason: &str| {
        if let Some(at) = at.get(field) {
            pool.unsupported_fields.push(UnsupportedField::new(field, reason, at.location()));
        }
    };
    report_if_set("spec.warmPool", "instances from a warm pool start faster than the simulated ones");
    report_if_set(
        "spec.mixedInstancesPolicy",
        "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`",
    );
    pool
}

fn subnet_zone<'a>(cluster: Option<&Object<'a>>, name: &str) -> Option<&'a str> {
    cluster?.yaml.items_at("spec.subnets").find(|subnet| subnet.text_at("name") == Some(name))?.text_at("zone")
}

fn read_limits(pool: &mut NodePool, group: &Object<'_>) {
    pool.limits = Limits::read(group.yaml.get("spec.minSize"), group.yaml.get("spec.maxSize"));
    if pool.limits.is_some_and(|limits| limits.max.is_some() && limits.min > limits.max) {
        let reason = format!("`maxSize` of instance group {} is below its `minSize`", group.name);
        let field = UnsupportedField::new("spec.maxSize", reason, group.yaml.location_of("spec.maxSize"));
        pool.report_unsimulated_setting(field, "correct the sizes");
    }
}

/// Returns the name of the built-in upgrade strategy that models kOps as it behaved at the cluster's Kubernetes
/// version, such as `kops-1.15`.
fn kops_strategy_for_version(cluster: &Cluster) -> &'static str {
    match cluster.version.as_ref().map(|known| known.value) {
        Some(version) if !version.at_least(1, 13) => "kops-2018",
        Some(version) if !version.at_least(1, 16) => "kops-1.15",
        Some(_) | None => "kops",
    }
}

const ROLLING_UPDATE_KEYS: [&str; 3] = ["drainAndTerminate", "maxSurge", "maxUnavailable"];

/// Reads `spec.rollingUpdate` of a kOps Cluster or InstanceGroup. Does nothing if an old kOps release is simulated.
fn read_kops_rolling_update(pool: &mut NodePool, yaml: YamlRef<'_>) {
    let Some(rolling) = yaml.get("spec.rollingUpdate").filter(|_| pool.upgrade_tool_name() == Some("kops")) else {
        return;
    };
    for (key, value) in rolling.map_entries().filter(|(key, _)| !ROLLING_UPDATE_KEYS.contains(key)) {
        let reason = format!("`{key}` is not a known field of `rollingUpdate`");
        let field = UnsupportedField::new(&format!("spec.rollingUpdate.{key}"), reason, value.location());
        pool.report_unsimulated_setting(field, "use maxSurge, maxUnavailable or drainAndTerminate");
    }
    pool.add_upgrade_tool_setting("max_surge", rolling.field("maxSurge"), toml_strict_int_or_percent);
    pool.add_upgrade_tool_setting("max_unavailable", rolling.field("maxUnavailable"), toml_strict_int_or_percent);
    pool.add_upgrade_tool_setting("drain_and_terminate", rolling.field("drainAndTerminate"), |yaml| {
        yaml.as_bool().map(LineValue::from)
    });
}

/// Returns the rolling update defaults for all instance groups. kOps surges by default only on AWS. Source: kops
/// `pkg/instancegroups/settings.go`, `resolveSettings`.
fn rolling_update_defaults(
    cluster: &mut Cluster,
    tool: &UpgradeTool,
    definition: Option<&Object<'_>>,
    objects: &[Object<'_>],
) -> Vec<TomlLine> {
    let mut defaults = NodePool { upgrade_tool: Some(tool.clone()), ..NodePool::new("defaults", None) };
    if let Some(object) = definition {
        read_kops_rolling_update(&mut defaults, object.yaml);
    }
    cluster.unsupported_fields.append(&mut defaults.unsupported_fields);
    cluster.unsimulated_inputs.append(&mut defaults.unsimulated_inputs);
    let mut rows = defaults.upgrade_tool.map_or_else(Vec::new, |tool| tool.setting_lines);
    if !rows.iter().any(|row| row.key == "max_surge") {
        rows.extend(non_aws_max_surge(definition, objects).filter(|_| tool.name.value == "kops"));
    }
    rows
}

/// Returns the scenario line `max_surge = 0` if the Cluster, or else a Node, names a cloud other than AWS.
fn non_aws_max_surge(kops_cluster: Option<&Object<'_>>, objects: &[Object<'_>]) -> Option<TomlLine> {
    let of_node =
        || objects.iter().filter(|object| object.kind == Kind::Node).find_map(|node| node.yaml.get("spec.providerID"));
    let provider = kops_cluster.and_then(|object| object.yaml.get("spec.cloudProvider")).or_else(of_node)?;
    // From kOps API version v1alpha3, `cloudProvider` is a map with one key instead of a string.
    let cloud = provider.text().or_else(|| provider.map_entries().next().map(|(name, _)| name))?;
    let row = TomlLine::new("max_surge", 0, Origin::Taken(provider.location()));
    (!cloud.starts_with("aws")).then_some(row)
}
