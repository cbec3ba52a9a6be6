//! Reads `aws_eks_cluster` and `aws_eks_node_group`.

use super::{NodePoolReader, NodePoolSize, TerraformClusterOrPool};
use crate::import::cluster::upgrade_tools::{EKS_AUTO_STRATEGY_NAME, toml_percentage};
use crate::import::cluster::{Cluster, NodePool};
use crate::import::output::tables::toml_int_or_percent;

pub(super) fn read_terraform_eks_cluster(cluster: &mut Cluster, resource: TerraformClusterOrPool<'_>) {
    let is_auto = resource.is_true_at("compute_config.enabled");
    if is_auto && !cluster.pools.is_empty() {
        let reason = "nodes that EKS Auto Mode provisions are not included in the scenario";
        cluster.unsupported_fields.push(resource.unsupported_field("compute_config", reason));
    }
    cluster.strategy.get_or_insert(resource.upgrade_tool(if is_auto { EKS_AUTO_STRATEGY_NAME } else { "eks-managed" }));
}

pub(super) fn read_eks_node_group(reader: &mut NodePoolReader<'_>, resource: TerraformClusterOrPool<'_>) -> NodePool {
    let group = resource.name_or_terraform_name("node_group_name");
    let is_minimal = resource.text_at("update_config.update_strategy") == Some("MINIMAL");
    let mut pool = reader.new_pool(resource, group, if is_minimal { "eks-managed-minimal" } else { "eks-managed" });
    let size = |key: &str| resource.u32_at(&format!("scaling_config.{key}"));
    let pool_size = NodePoolSize { count: size("desired_size"), min: size("min_size"), max: size("max_size") };
    resource.set_node_count_and_limits(&mut pool, pool_size);
    pool.zone_count = resource.zone_count("subnet_ids").map(|count| resource.with_source_location(count));
    pool.set_instance_type(resource.items_at("instance_types").next());
    pool.labels = Some(resource.labels_with_pool_label("labels", "eks.amazonaws.com/nodegroup", group));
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
    pool.add_upgrade_tool_setting("force", force, |_| Some("true".to_owned()));
    pool
}
