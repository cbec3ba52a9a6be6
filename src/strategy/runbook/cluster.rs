//! The names by which a runbook's commands refer to the cluster's nodes, workloads and pods.

use std::collections::BTreeMap;

use crate::base::{Collect, Id, Version};
use crate::world::ids::{MasterId, NodeId, PoolId};
use crate::world::messages::{ControlPlaneProcess, ReportedState, StaticPod};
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
        let has_ssh = |node: &NodeId| is_listed_by_kubectl(*node, cluster_view) || is_etcd_host(*node, cluster_view);
        for node in new_nodes.filter(has_ssh) {
            self.by_name.entry(cluster_view.instance(node).label.clone()).or_insert(node);
            self.by_name.insert(cluster_view.node_name(node).to_owned(), node);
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

pub(super) fn kubectl_visible_nodes<'s>(cluster_view: &'s ReportedState<'_>) -> impl Iterator<Item = NodeId> + 's {
    (0..cluster_view.machines())
        .map(NodeId::from_index)
        .filter(|node| cluster_view.node(*node).is_some() && is_listed_by_kubectl(*node, cluster_view))
}

/// Whether the node has a pod that a drain would evict.
pub(super) fn has_movable_pod(node: NodeId, seen: &ReportedState<'_>) -> bool {
    let mut pods = seen.pods_on(node).iter().map(|pod| seen.store().pods().now(*pod));
    pods.any(|pod| pod.is_live() && !seen.spec.apps[pod.app].is_daemon())
}

/// The running control-plane instances.
pub(super) fn control_plane_nodes<'s>(
    cluster_view: &'s ReportedState<'_>,
) -> impl Iterator<Item = (NodeId, MasterId)> + 's {
    let running =
        cluster_view.instance_index.running_instances(None).filter(|node| cluster_view.instance(*node).running);
    running.filter_map(|node| Some((node, cluster_view.instance(node).master?)))
}

/// Whether the instance is a machine of external etcd.
pub(super) fn is_etcd_host(node: NodeId, cluster_view: &ReportedState<'_>) -> bool {
    cluster_view.store().layout().etcd_pool.is_some_and(|pool| cluster_view.instance(node).pool == Some(pool))
}

/// The running instances that have an etcd member, stacked or external.
pub(super) fn etcd_hosts(seen: &ReportedState<'_>) -> Vec<(NodeId, MasterId)> {
    if seen.external_etcd.is_none() {
        return control_plane_nodes(seen).collect_vec();
    }
    let hosts = seen.instances().filter(|(node, instance)| instance.running && is_etcd_host(*node, seen));
    hosts.map(|(node, instance)| (node, MasterId(instance.slot))).collect_vec()
}

/// The state of an etcd member, stacked or external.
pub(super) fn etcd_member(member: MasterId, seen: &ReportedState<'_>) -> StaticPod {
    let Some(etcd) = seen.external_etcd else { return seen.static_pod(member, ControlPlaneProcess::Etcd) };
    StaticPod { version: seen.spec.control_plane.from, ready: etcd.serves(member), runs: etcd.is_running(member) }
}

pub(super) fn oldest_api_server_version(cluster_view: &ReportedState<'_>) -> Version {
    let versions = control_plane_nodes(cluster_view)
        .map(|(_, master)| cluster_view.static_pod(master, ControlPlaneProcess::ApiServer).version);
    versions.min().unwrap_or(cluster_view.spec.control_plane.from)
}
