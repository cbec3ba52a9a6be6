//! The readers, one for each format. Each returns only what its format says.

mod autoscaler;
mod bare_metal;
pub(super) mod class_patches;
mod cluster_api;
pub(super) mod cluster_class;
pub(crate) mod components;
mod eksctl;
mod etcd;
pub(super) mod facts;
pub(crate) mod flags;
pub(crate) mod karpenter;
mod kind;
mod kops;
mod kubeadm;
pub(crate) mod max_pods;
pub(crate) mod node_sources;
pub(crate) mod nodes;
mod pods;
pub(crate) mod provider;
pub(crate) mod static_pods;
mod taints;
pub(super) mod terraform;
mod unread;

use super::{Cluster, procedure, subnets, upgrade_tools};
use crate::base::{Collect, Version};
use crate::import::objects::Object;
use crate::import::output::tables::ValueWithOrigin;
use crate::import::syntax::tree::YamlRef;

/// The descriptions of the cluster, from the most authoritative to the least.
pub(super) fn read_all(objects: &[Object<'_>]) -> [Cluster; 10] {
    [
        static_pods::read_static_pods(objects),
        nodes::read_cluster_from_nodes(objects),
        kops::read_kops_cluster(objects),
        cluster_api::read_capi_cluster(objects),
        eksctl::read_eksctl_cluster(objects),
        terraform::read_terraform_cluster(objects),
        subnets::read_capz_managed_subnet(objects),
        kind::read_kind_cluster(objects),
        kubeadm::read_kubeadm_cluster(objects),
        karpenter::read_node_pools(objects),
    ]
}

/// Reads the objects whose meaning depends on the merged nodes and pools.
pub(super) fn complete(cluster: &mut Cluster, objects: &[Object<'_>]) {
    pods::infer_nodes_from_pods(cluster, objects);
    etcd::read_topology(cluster, objects);
    static_pods::mark_down_components(&mut cluster.control_plane_nodes, objects);
    cluster.strategy = cluster.strategy.take().or_else(|| upgrade_tools::strategy_of_largest_pool(&cluster.pools));
    cluster.strategy = cluster.strategy.take().or_else(|| provider::tool_from_classes(objects));
    procedure::detect_tool(cluster, objects);
    if !cluster.control_plane_nodes.is_empty() || static_pods::has_api_server(objects) {
        upgrade_tools::discard_managed_tools(cluster);
    }
    bare_metal::read_nodes(cluster, objects);
    autoscaler::read(cluster, objects);
    node_sources::read(cluster, objects);
    cluster.unused.extend(unread::describe(objects));
    cluster.unused.extend(components::describe_feature_gates(objects));
}

pub(super) fn read_version(field: YamlRef<'_>) -> Option<ValueWithOrigin<Version>> {
    Some(ValueWithOrigin::from_input(crate::import::version(field.text()?)?, field.location()))
}

/// `name`, if it has the form of an AWS Availability Zone, such as `eu-west-1a`.
fn as_aws_zone(name: &str) -> Option<&str> {
    let (region, end) = name.rsplit_once('-')?;
    let is_region = region.split('-').next().is_some_and(|area| area.len() == 2) && region.contains('-');
    (is_region && matches!(end.as_bytes(), [b'1'..=b'9', b'a'..=b'z'])).then_some(name)
}

fn read_count(field: Option<YamlRef<'_>>) -> Option<ValueWithOrigin<u32>> {
    Some(ValueWithOrigin::from_input(field?.as_u32()?, field?.location()))
}

fn to_owned_pairs(all: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Vec<(String, String)> {
    all.map(|(key, value)| (key.as_ref().to_owned(), value.as_ref().to_owned())).collect_vec()
}
