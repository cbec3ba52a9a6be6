//! Derives the nodes from live pods' `spec.nodeName` when the input has no Node objects.

use std::collections::BTreeMap;

use super::static_pods::{api_server_nodes, has_api_server, is_static, requests};
use super::{Allocatable, Cluster, LiveNode, Masters, Pool, Taint, provider};
use crate::config::taint::CONTROL_PLANE;
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::Object;
use crate::import::room::USUAL;
use crate::import::sheet::Known;

/// The number of zones that the nodes are assigned to in rotation. An estimate: most regions have three.
const ZONES: usize = 3;
/// The number of control-plane nodes if only a static pod's manifest is known. An estimate.
const CONTROL_PLANE_NODES: u32 = 3;
/// The kubelet's default for `maxPods`.
const MAX_PODS: u32 = 110;
/// A node's capacity is assumed to be this multiple of the busiest node's load, so that its size blocks no drain.
const HEADROOM: u32 = 2;

const NO_NODES: &str = "the input has no Nodes; sized for twice the pods of the busiest node";

/// A node that is known only from the pods that run on it.
struct Host<'a> {
    name: &'a str,
    spot: Spot,
    /// The millicores that the node's pods request. `memory` is the same in MiB.
    cpu: u32,
    memory: u32,
    pods: u32,
    /// Whether the node runs a pod that does not tolerate the control-plane taint.
    is_untainted: bool,
    /// Whether the node runs a DaemonSet pod. If so, the input probably names every node.
    has_daemon: bool,
}

/// Fills in the control plane and a node pool, unless Node objects or cluster definitions have done so.
pub(super) fn fill(cluster: &mut Cluster, objects: &[Object<'_>]) {
    if objects.iter().any(|object| object.kind == Kind::Node) {
        return;
    }
    let api_servers = api_server_nodes(objects);
    let (masters, workers): (Vec<_>, Vec<_>) = hosts(objects).into_iter().partition(|it| api_servers.contains(it.name));
    if cluster.pools.is_empty() {
        cluster.pools.extend(pool(&workers));
    }
    if cluster.masters.is_none() && has_api_server(objects) {
        control_plane(cluster, &masters);
    }
}

/// Returns the nodes of live pods, sorted by name. Fargate nodes are skipped: each runs one pod and is never upgraded.
fn hosts<'a>(objects: &[Object<'a>]) -> Vec<Host<'a>> {
    let mut hosts: BTreeMap<&str, Host<'a>> = BTreeMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod) {
        let is_static = is_static(pod);
        let is_live = is_static || matches!(pod.at.text_at("status.phase"), Some("Running" | "Pending"));
        let name = pod.at.text_at("spec.nodeName").filter(|name| !name.is_empty() && !name.starts_with("fargate-"));
        let Some(name) = name.filter(|_| is_live) else { continue };
        let spot = pod.at.get("spec.nodeName").unwrap_or(pod.at).spot();
        let empty = Host { name, spot, cpu: 0, memory: 0, pods: 0, is_untainted: false, has_daemon: false };
        let (host, (cpu, memory)) = (hosts.entry(name).or_insert(empty), requests(pod));
        host.cpu = host.cpu.saturating_add(cpu);
        host.memory = host.memory.saturating_add(memory);
        host.pods += 1;
        let tolerates = |at: At<'_>| at.text_at("key").is_none_or(|key| key.starts_with("node-role.kubernetes.io/"));
        host.is_untainted |= !is_static && !pod.at.list("spec.tolerations").any(tolerates);
        host.has_daemon |= pod.owner().is_some_and(|(kind, _)| kind == "DaemonSet");
    }
    hosts.into_values().collect()
}

/// Returns the assumed node capacity for one resource, or `None` if the default `usual` is enough.
fn capacity(hosts: &[Host<'_>], used: fn(&Host<'_>) -> u32, usual: u32) -> Option<Known<u32>> {
    let needed = hosts.iter().map(used).max()?.saturating_mul(HEADROOM);
    (needed > usual).then(|| Known::guessed(needed, NO_NODES))
}

fn zones(hosts: &[Host<'_>]) -> Known<u32> {
    let reason = "the input has no Node objects with zone labels; one zone per node, up to 3";
    Known::guessed(hosts.len().clamp(1, ZONES) as u32, reason)
}

fn live_nodes(hosts: &[Host<'_>], taints: &[Taint]) -> Vec<LiveNode> {
    let node = |(index, host): (usize, &Host<'_>)| LiveNode {
        name: host.name.to_owned(),
        is_described: false,
        zone: Some(format!("zone-{}", index % ZONES + 1)),
        labels: Vec::new(),
        taints: taints.to_vec(),
        cpu: None,
        memory: None,
        max_pods: None,
        version: None,
        cordoned: false,
        do_not_disrupt: false,
        spot: host.spot,
    };
    hosts.iter().enumerate().map(node).collect()
}

fn pool(hosts: &[Host<'_>]) -> Option<Pool> {
    let first = hosts.first()?;
    let is_complete = hosts.iter().any(|host| host.has_daemon);
    let reason = "the input has no Nodes; these are the nodes that its DaemonSet pods run on";
    Some(Pool {
        count: is_complete.then(|| Known::guessed(hosts.len() as u32, reason)),
        zones: Some(zones(hosts)),
        cpu: capacity(hosts, |host| host.cpu, USUAL.0),
        memory: capacity(hosts, |host| host.memory, USUAL.1),
        max_pods: capacity(hosts, |host| host.pods, MAX_PODS),
        tool: provider::tool_by_name(first.name),
        nodes: live_nodes(hosts, &[]),
        ..Pool::new("workers", None)
    })
}

fn control_plane(cluster: &mut Cluster, hosts: &[Host<'_>]) {
    let Some(first) = hosts.first() else {
        let count = Known::guessed(CONTROL_PLANE_NODES, "the API server's static pod does not name its node");
        cluster.masters = Some(Masters { count, zones: None, schedulable: None });
        return;
    };
    let size = |used: fn(&Host<'_>) -> u32, usual: u32| {
        capacity(hosts, used, usual).unwrap_or_else(|| Known::guessed(usual, "node size not found in the input"))
    };
    let runs_workloads = cluster.pools.is_empty() || hosts.iter().any(|host| host.is_untainted);
    let schedulable = runs_workloads.then(|| Allocatable {
        spot: first.spot,
        cpu: size(|host| host.cpu, USUAL.0),
        memory: size(|host| host.memory, USUAL.1),
    });
    let taint = (!runs_workloads).then(|| Taint::new(CONTROL_PLANE, "NoSchedule"));
    cluster.master_nodes = live_nodes(hosts, taint.as_slice());
    let count = Known::taken(hosts.len() as u32, first.spot);
    cluster.masters = Some(Masters { count, zones: Some(zones(hosts)), schedulable });
}
