//! Derives the nodes from live pods' `spec.nodeName` when the input has no Node objects.

use super::provider;
use super::static_pods::{api_server_nodes, has_api_server, is_static_pod, total_requests};
use crate::base::{Collect, VecMap};
use crate::config::taint::{CONTROL_PLANE_TAINT_KEY, Taint};
use crate::import::cluster::defaults::ASSUMED_CONTROL_PLANE_NODES;
use crate::import::cluster::defaults::capacity::DEFAULT_MAX_PODS;
use crate::import::cluster::defaults::instance_types::TYPICAL_NODE_SIZE;
use crate::import::cluster::pool::{ASSUMED_POOL_ZONE_COUNT, Format, NodePool};
use crate::import::cluster::readers::nodes::LiveNode;
use crate::import::cluster::{Cluster, ControlPlaneAllocatable, ControlPlaneNodes};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::basis::Basis;
use crate::import::output::tables::ValueWithOrigin;
use crate::import::syntax::quantity::CpuAndMemory;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::scenario::guesses::row::Guess;

/// An inferred node's capacity, as a multiple of the busiest node's load. The headroom lets every drain finish.
const NODE_CAPACITY_HEADROOM_FACTOR: u32 = 2;

const INFERRED_NODE_SIZING_REASON: &str = "the input has no Nodes; sized for twice the pods of the busiest node";

/// A node that is known only from the pods that run on it.
struct InferredNode<'a> {
    name: &'a str,
    location: Location,
    requested: CpuAndMemory,
    pods: u32,
    /// Whether the node runs a pod that does not tolerate the control-plane taint.
    runs_pod_without_toleration: bool,
    /// Whether the node runs a DaemonSet pod. If any node does, the input's pods probably reveal all of the cluster's
    /// nodes.
    runs_daemon_set_pod: bool,
}

/// Fills in the control plane and a node pool, unless Node objects or cluster definitions have done so.
pub(super) fn infer_nodes_from_pods(cluster: &mut Cluster, objects: &[Object<'_>]) {
    if objects.iter().any(|object| object.kind == Kind::Node) {
        return;
    }
    let api_servers = api_server_nodes(objects);
    let (masters, workers): (Vec<_>, Vec<_>) =
        nodes_from_pods(objects).into_iter().partition(|it| api_servers.contains(it.name));
    if cluster.pools.is_empty() {
        cluster.pools.extend(infer_worker_pool(&workers));
    }
    if cluster.control_plane.is_none() && has_api_server(objects) {
        infer_control_plane(cluster, &masters);
    }
}

/// Returns the nodes of live pods, sorted by name. Fargate nodes are skipped: each runs one pod and is never upgraded.
fn nodes_from_pods<'a>(objects: &[Object<'a>]) -> Vec<InferredNode<'a>> {
    let mut hosts: VecMap<&str, InferredNode<'a>> = VecMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod) {
        let is_static = is_static_pod(pod);
        let is_live = is_static || matches!(pod.yaml.text_at("status.phase"), Some("Running" | "Pending"));
        let name = pod.yaml.text_at("spec.nodeName").filter(|name| !name.is_empty() && !name.starts_with("fargate-"));
        let Some(name) = name.filter(|_| is_live) else { continue };
        let location = pod.yaml.location_of("spec.nodeName");
        let empty = InferredNode {
            name,
            location,
            requested: CpuAndMemory::default(),
            pods: 0,
            runs_pod_without_toleration: false,
            runs_daemon_set_pod: false,
        };
        let (host, requests) = (hosts.entry(name).or_insert(empty), total_requests(pod));
        host.requested.millicores = host.requested.millicores.saturating_add(requests.millicores);
        host.requested.memory_mib = host.requested.memory_mib.saturating_add(requests.memory_mib);
        host.pods += 1;
        let tolerates =
            |at: YamlRef<'_>| at.text_at("key").is_none_or(|key| key.starts_with("node-role.kubernetes.io/"));
        host.runs_pod_without_toleration |= !is_static && !pod.yaml.items_at("spec.tolerations").any(tolerates);
        host.runs_daemon_set_pod |= pod.owner_kind_and_name().is_some_and(|(kind, _)| kind == "DaemonSet");
    }
    hosts.into_values().collect_vec()
}

/// Returns the assumed node capacity for one resource, or `None` if `default_capacity` is enough.
fn assumed_node_capacity(
    hosts: &[InferredNode<'_>],
    usage_of_node: fn(&InferredNode<'_>) -> u32,
    default_capacity: u32,
) -> Option<ValueWithOrigin<u32>> {
    let needed = hosts.iter().map(usage_of_node).max()?.saturating_mul(NODE_CAPACITY_HEADROOM_FACTOR);
    (needed > default_capacity).then(|| ValueWithOrigin::assumed(Basis::Worst, needed, INFERRED_NODE_SIZING_REASON))
}

fn assumed_zone_count(basis: Basis, hosts: &[InferredNode<'_>]) -> ValueWithOrigin<u32> {
    let reason = "the input has no Node objects with zone labels; one zone per node, up to 3";
    ValueWithOrigin::assumed(basis, (hosts.len() as u32).clamp(1, ASSUMED_POOL_ZONE_COUNT), reason)
}

fn to_live_nodes(hosts: &[InferredNode<'_>], taints: &[Taint]) -> Vec<LiveNode> {
    let node = |host: &InferredNode<'_>| LiveNode {
        name: host.name.to_owned(),
        has_node_object: false,
        zone: None,
        labels: Vec::new(),
        taints: taints.to_vec(),
        cpu: None,
        memory: None,
        max_pods: None,
        version: None,
        cordoned: false,
        state: None,
        down: Vec::new(),
        do_not_disrupt: false,
        location: host.location,
    };
    hosts.iter().map(node).collect_vec()
}

fn infer_worker_pool(hosts: &[InferredNode<'_>]) -> Option<NodePool> {
    let first = hosts.first()?;
    let is_complete = hosts.iter().any(|host| host.runs_daemon_set_pod);
    let reason = "the input has no Nodes; these are the nodes that its DaemonSet pods run on";
    Some(NodePool {
        format: Format::Pods,
        count: is_complete.then(|| ValueWithOrigin::assumed(Basis::Derived, hosts.len() as u32, reason)),
        zone_count: Some(assumed_zone_count(Guess::ZoneCount.into(), hosts)),
        cpu: assumed_node_capacity(hosts, |host| host.requested.millicores, TYPICAL_NODE_SIZE.millicores),
        memory: assumed_node_capacity(hosts, |host| host.requested.memory_mib, TYPICAL_NODE_SIZE.memory_mib),
        max_pods: assumed_node_capacity(hosts, |host| host.pods, DEFAULT_MAX_PODS),
        upgrade_tool: provider::tool_from_node_name(first.name),
        nodes: to_live_nodes(hosts, &[]),
        ..NodePool::new("workers", None)
    })
}

fn infer_control_plane(cluster: &mut Cluster, hosts: &[InferredNode<'_>]) {
    let Some(first) = hosts.first() else {
        let count = ValueWithOrigin::assumed(
            Guess::PlaneCount,
            ASSUMED_CONTROL_PLANE_NODES,
            "the API server's static pod does not name its node",
        );
        cluster.control_plane = Some(ControlPlaneNodes { count, zone_count: None, allocatable: None });
        return;
    };
    let size = |used: fn(&InferredNode<'_>) -> u32, usual: u32| {
        assumed_node_capacity(hosts, used, usual)
            .unwrap_or_else(|| ValueWithOrigin::assumed(Basis::Derived, usual, "node size not found in the input"))
    };
    let runs_workloads = cluster.pools.is_empty() || hosts.iter().any(|host| host.runs_pod_without_toleration);
    let schedulable = runs_workloads.then(|| ControlPlaneAllocatable {
        location: first.location,
        millicores: size(|host| host.requested.millicores, TYPICAL_NODE_SIZE.millicores),
        memory_mib: size(|host| host.requested.memory_mib, TYPICAL_NODE_SIZE.memory_mib),
    });
    let taint = (!runs_workloads).then(|| Taint::new(CONTROL_PLANE_TAINT_KEY, "NoSchedule"));
    cluster.control_plane_nodes = to_live_nodes(hosts, taint.as_slice());
    let count = ValueWithOrigin::from_input(hosts.len() as u32, first.location);
    cluster.control_plane = Some(ControlPlaneNodes {
        count,
        zone_count: Some(assumed_zone_count(Basis::Derived, hosts)),
        allocatable: schedulable,
    });
}
