//! The names by which a runbook's commands refer to the cluster's nodes, workloads and pods.

use std::collections::BTreeMap;

use crate::base::{Id, Version};
use crate::world::ids::{MasterId, NodeId, PoolId};
use crate::world::messages::{ControlPlaneProcess, ReportedState};
use crate::world::spec::{ClusterLayout, Spec};

/// The namespace of a command without `-n`, and of a workload that was not imported from Kubernetes manifests.
pub(super) const DEFAULT_NAMESPACE: &str = "default";

/// The namespace and name of the Kubernetes object that a simulated workload represents.
#[derive(Clone, Debug)]
pub(crate) struct WorkloadName {
    /// The workload's namespace, or `None` for the default namespace.
    pub(crate) namespace: Option<String>,
    pub(crate) name: String,
}

/// Looks up nodes by name. A control-plane node is found by its Node name and by the name that reports use for it.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeNameIndex {
    by_name: BTreeMap<String, NodeId>,
    indexed_count: usize,
}

impl NodeNameIndex {
    /// Whether instances were launched since this index of node names was last updated.
    pub(super) fn is_stale(&self, cluster_view: &ReportedState<'_>) -> bool {
        self.indexed_count < cluster_view.machines()
    }

    pub(super) fn update(&mut self, cluster_view: &ReportedState<'_>) {
        let new_nodes = (self.indexed_count..cluster_view.machines()).map(NodeId::from_index);
        for node in new_nodes.filter(|node| is_listed_by_kubectl(*node, cluster_view)) {
            self.by_name.entry(cluster_view.instance(node).label.clone()).or_insert(node);
            self.by_name.insert(node_name(node, cluster_view).to_owned(), node);
        }
        self.indexed_count = cluster_view.machines();
    }

    pub(super) fn find(&self, name: &str) -> Option<NodeId> {
        self.by_name.get(name).copied()
    }
}

/// Whether `kubectl get nodes` lists this node. It omits the nodes of a managed control plane, and node pools that
/// exist only to host the simulation's load generators.
pub(super) fn is_listed_by_kubectl(node: NodeId, cluster_view: &ReportedState<'_>) -> bool {
    is_listed_group(cluster_view.instance(node).pool, cluster_view.spec, cluster_view.store().layout())
}

pub(super) fn is_listed_group(pool: Option<PoolId>, spec: &Spec, layout: &ClusterLayout) -> bool {
    if pool.is_some() { layout.is_visible_to_scheduler(spec, pool) } else { !spec.control_plane.managed }
}

pub(super) fn node_name<'r>(node: NodeId, cluster_view: &ReportedState<'r>) -> &'r str {
    let instance = cluster_view.instance(node);
    cluster_view.store().layout().initial_node_by_id(instance.pool, node).map_or(&instance.label, |listed| &listed.name)
}

pub(super) fn kubectl_visible_nodes<'s>(cluster_view: &'s ReportedState<'_>) -> impl Iterator<Item = NodeId> + 's {
    (0..cluster_view.machines())
        .map(NodeId::from_index)
        .filter(|node| cluster_view.node(*node).is_some() && is_listed_by_kubectl(*node, cluster_view))
}

/// The running control-plane instances.
pub(super) fn control_plane_nodes<'s>(
    cluster_view: &'s ReportedState<'_>,
) -> impl Iterator<Item = (NodeId, MasterId)> + 's {
    let running =
        cluster_view.instance_index.running_instances(None).filter(|node| cluster_view.instance(*node).running);
    running.filter_map(|node| Some((node, cluster_view.instance(node).master?)))
}

pub(super) fn oldest_api_server_version(cluster_view: &ReportedState<'_>) -> Version {
    let versions = control_plane_nodes(cluster_view)
        .map(|(_, master)| cluster_view.static_pod(master, ControlPlaneProcess::ApiServer).version);
    versions.min().unwrap_or(cluster_view.spec.control_plane.from)
}
