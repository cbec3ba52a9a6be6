//! Reads `aws_eks_cluster` and `aws_eks_node_group`.

use super::{INSTANCE_TYPE_LABEL, MAX_ZONES_PER_POOL, NodePoolReader, NodePoolSize, TerraformClusterOrPool};
use crate::base::Collect;
use crate::import::cluster::upgrade_tools::{EKS_AUTO_STRATEGY_NAME, toml_percentage};
use crate::import::cluster::{Cluster, NodePool, NodeProvider, karpenter, max_pods};
use crate::import::objects::Object;
use crate::import::output::tables::{ValueWithOrigin, toml_int_or_percent};
use crate::import::syntax::tree::YamlRef;

/// The most zones that a node group is taken to span if its subnets are not in the input. Estimate: a VPC usually has
/// a public and a private subnet in each of three zones.
const TYPICAL_ZONE_COUNT: u32 = 3;

pub(super) fn read_terraform_eks_cluster(
    cluster: &mut Cluster,
    resource: TerraformClusterOrPool<'_>,
    objects: &[Object<'_>],
) {
    let is_auto = resource.is_true_at("compute_config.enabled");
    if is_auto && !cluster.pools.is_empty() {
        let built_in = resource.items_at("compute_config.node_pools").filter_map(YamlRef::text).collect_vec();
        karpenter::add_auto_mode_nodes(cluster, &resource.0, &built_in, objects);
    }
    cluster.strategy.get_or_insert(resource.upgrade_tool(if is_auto { EKS_AUTO_STRATEGY_NAME } else { "eks-managed" }));
}

pub(super) fn read_eks_node_group(
    reader: &mut NodePoolReader<'_>,
    resource: TerraformClusterOrPool<'_>,
    provider: NodeProvider,
) -> NodePool {
    let group = resource.group_name();
    let is_minimal = resource.text_at("update_config.update_strategy") == Some("MINIMAL");
    let mut pool = reader.new_pool(resource, group, if is_minimal { "eks-managed-minimal" } else { "eks-managed" });
    let size = |key: &str| resource.u32_at(&format!("scaling_config.{key}"));
    let pool_size = NodePoolSize { count: size("desired_size"), min: size("min_size"), max: size("max_size") };
    resource.set_size(&mut pool, pool_size);
    pool.zone_count = zone_count(resource);
    let instance_type = instance_type(resource, provider);
    pool.max_pods = max_pods::in_fields(resource.0.yaml, &["launch_template.max_pods"]);
    pool.set_instance_type(instance_type, provider);
    pool.labels = Some(resource.labels_with_pool_label("labels", "eks.amazonaws.com/nodegroup", group));
    // Source: EKS user guide, "Simplify node lifecycle with managed node groups".
    pool.add_label("eks.amazonaws.com/capacityType", resource.text_at("capacity_type").or(Some("ON_DEMAND")));
    pool.add_label(INSTANCE_TYPE_LABEL, instance_type.and_then(YamlRef::text));
    pool.taints = resource.taints("taint");
    pool.unsupported_fields
        .extend((resource.text_at("capacity_type") == Some("SPOT")).then(|| resource.unsupported_spot_field()));
    // Terraform state stores 0 for whichever of the two `update_config` limits is unset.
    let limit = |key: &str| resource.attribute(&format!("update_config.{key}")).filter(|at| at.as_int() != Some(0));
    match limit("max_unavailable_percentage") {
        Some(share) => pool.add_upgrade_tool_setting("max_unavailable", Some(share), toml_percentage),
        None => pool.add_upgrade_tool_setting("max_unavailable", limit("max_unavailable"), toml_int_or_percent),
    }
    let force = resource.attribute("force_update_version").filter(|at| at.as_bool() == Some(true));
    pool.add_upgrade_tool_setting("force", force, |_| Some(true.into()));
    pool
}

fn zone_count(group: TerraformClusterOrPool<'_>) -> Option<ValueWithOrigin<u32>> {
    if let Some(zones) = group.0.yaml.field("subnet_zones").and_then(YamlRef::as_u32) {
        return Some(group.with_source_location(zones.min(MAX_ZONES_PER_POOL)));
    }
    let reason = "one zone per subnet, and at most three; the subnets are not in the input";
    group.zone_count("subnet_ids").map(|subnets| ValueWithOrigin::assumed(subnets.min(TYPICAL_ZONE_COUNT), reason))
}

/// The instance type of the group or its launch template. Of the types of a Spot group, the smallest counts.
fn instance_type(group: TerraformClusterOrPool<'_>, provider: NodeProvider) -> Option<YamlRef<'_>> {
    let size = |at: &YamlRef<'_>| {
        let size = at.text().and_then(|name| provider.allocatable(name, None)).map(|it| it.size);
        size.map_or((u32::MAX, u32::MAX), |size| (size.millicores, size.memory_mib))
    };
    let mut listed = group.items_at("instance_types");
    let own = if group.text_at("capacity_type") == Some("SPOT") { listed.min_by_key(size) } else { listed.next() };
    group.0.yaml.get("launch_template.instance_type").or(own)
}
