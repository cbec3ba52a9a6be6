//! Reads an eksctl ClusterConfig and its node groups. Source: eksctl `pkg/apis/eksctl.io/v1alpha5/types.go`,
//! `defaults.go`.

use super::upgrade_tools::{self, EKS_AUTO_STRATEGY_NAME};
use super::{Cluster, NodePool, Taint, UpgradeTool, to_owned_pairs};
use crate::base::Collect;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{Sourced, UnsupportedField, toml_int_or_percent, toml_string};
use crate::import::syntax::tree::YamlRef;
use crate::import::syntax::versions::parse_version_and_has_patch;

pub(super) fn read_eksctl_cluster(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let Some(object) = objects.iter().find(|object| object.kind == Kind::Eksctl) else { return cluster };
    let at = object.yaml;
    if let Some(name) = at.get("metadata.name") {
        cluster.name = Some(Sourced::from_input(object.name.to_owned(), name.location()));
    }
    if let Some(given) = at.get("metadata.version") {
        cluster.version = given
            .text()
            .and_then(parse_version_and_has_patch)
            .map(|(version, _)| Sourced::from_input(version, given.location()));
    }
    let mut names = UniqueNameAllocator::with_reserved(super::nodes::RESERVED_NODE_POOL_NAMES);
    let unmanaged = UpgradeTool::assumed("eksctl", "the ClusterConfig lists the group under nodeGroups");
    cluster.pools =
        at.items_at("nodeGroups").map(|group| read_node_group(at, group, unmanaged.clone(), &mut names)).collect_vec();
    cluster.pools.extend(at.items_at("managedNodeGroups").map(|group| read_managed_node_group(at, group, &mut names)));
    let is_auto = cluster.pools.is_empty() && at.is_true_at("autoModeConfig.enabled");
    for (field, reason) in [
        ("fargateProfiles", "each Fargate pod runs on its own node, which no upgrade strategy replaces"),
        ("autoModeConfig", "nodes that EKS Auto Mode provisions are not included in the scenario"),
    ] {
        if let Some(given) = at.get(field).filter(|_| !(is_auto && field == "autoModeConfig")) {
            cluster.unsupported_fields.push(UnsupportedField {
                field: field.to_owned(),
                reason: reason.to_owned(),
                location: given.location(),
            });
        }
    }
    let without_groups = || match is_auto {
        true => UpgradeTool::assumed(EKS_AUTO_STRATEGY_NAME, "the ClusterConfig enables Auto Mode"),
        false => UpgradeTool::assumed("eks-managed", "the input contains an eksctl ClusterConfig"),
    };
    cluster.strategy = Some(upgrade_tools::strategy_of_largest_pool(&cluster.pools).unwrap_or_else(without_groups));
    cluster
}

fn read_managed_node_group(
    cluster_config: YamlRef<'_>,
    node_group: YamlRef<'_>,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let is_minimal = node_group.text_at("updateConfig.updateStrategy") == Some("MINIMAL");
    let name = if is_minimal { "eks-managed-minimal" } else { "eks-managed" };
    let tool = UpgradeTool::assumed(name, "the ClusterConfig lists the group under managedNodeGroups");
    let mut pool = read_node_group(cluster_config, node_group, tool, names);
    let percent = |node_group: YamlRef<'_>| {
        node_group.as_int().filter(|it| (1..=100).contains(it)).map(|it| toml_string(&format!("{it}%")))
    };
    match node_group.get("updateConfig.maxUnavailable") {
        Some(count) => pool.add_upgrade_tool_setting("max_unavailable", Some(count), toml_int_or_percent),
        None => pool.add_upgrade_tool_setting(
            "max_unavailable",
            node_group.get("updateConfig.maxUnavailablePercentage"),
            percent,
        ),
    }
    pool
}

/// The field that puts a node group on Spot Instances, if any.
fn find_spot_instances_field(group: YamlRef<'_>) -> Option<YamlRef<'_>> {
    let share = group.get("instancesDistribution.onDemandPercentageAboveBaseCapacity");
    group.field("spot").filter(|at| at.as_bool() == Some(true)).or(share.filter(|at| at.as_int() != Some(100)))
}

fn read_node_group(
    cluster_config: YamlRef<'_>,
    node_group: YamlRef<'_>,
    tool: UpgradeTool,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let mut pool =
        NodePool::from_definition(node_group.text_at("name").unwrap_or("workers"), node_group.location(), tool, names);
    if let Some(given) = find_spot_instances_field(node_group) {
        let reason = "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`";
        pool.unsupported_fields.push(UnsupportedField {
            field: "spot".to_owned(),
            reason: reason.to_owned(),
            location: given.location(),
        });
    }
    let size = |key: &str| {
        node_group
            .field(key)
            .and_then(|node_group| Some((u32::try_from(node_group.as_int()?).ok()?, node_group.location())))
    };
    pool.max_pods =
        size("maxPodsPerNode").filter(|(most, _)| *most > 0).map(|(most, spot)| Sourced::from_input(most, spot));
    let (least, most) = (size("minSize"), size("maxSize"));
    let given = size("desiredCapacity").or(least).filter(|(count, _)| *count > 0);
    pool.count = Some(given.map_or_else(
        || Sourced::assumed(2, "eksctl defaults to 2 nodes"),
        |(count, spot)| Sourced::from_input(count, spot),
    ));
    if let (Some((least, spot)), Some((most, _))) = (least, most)
        && least < most
    {
        pool.autoscaling_range = Some((least.max(1), most, spot));
    }
    let zones = node_group
        .field("availabilityZones")
        .or(node_group.field("subnets"))
        .or(cluster_config.field("availabilityZones"));
    pool.zone_count =
        zones.map(|zones| Sourced::from_input(zones.list_items().count().max(1) as u32, zones.location()));
    let first =
        node_group.items_at("instancesDistribution.instanceTypes").chain(node_group.items_at("instanceTypes")).next();
    match node_group.field("instanceType").or(first) {
        Some(given) => pool.set_instance_type(Some(given)),
        None => {
            // eksctl's default instance type is m5.large. Source: eksctl `defaults.go`, DefaultNodeType.
            let size = crate::import::cluster::instance_types::allocatable_of_instance_type("m5.large");
            pool.cpu = size.map(|size| {
                Sourced::assumed(size.millicores, "eksctl's default instance type (m5.large), minus reserved resources")
            });
            pool.memory = size.map(|size| {
                Sourced::assumed(size.memory_mib, "eksctl's default instance type (m5.large), minus reserved resources")
            });
        }
    }
    let mut all = to_owned_pairs(labels_at(node_group, "labels").into_iter());
    all.push(("alpha.eksctl.io/nodegroup-name".to_owned(), node_group.text_at("name").unwrap_or_default().to_owned()));
    pool.labels = Some(all);
    pool.taints = Taint::read_list(node_group, "taints");
    // Before v1alpha5, `taints` was a map of `key: value:effect`.
    for (key, value) in node_group.get("taints").into_iter().flat_map(YamlRef::map_entries) {
        let (value, effect) = value.text().unwrap_or_default().split_once(':').unwrap_or(("", "NoSchedule"));
        pool.taints.push(Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() });
    }
    pool
}
