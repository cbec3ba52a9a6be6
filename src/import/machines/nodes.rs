//! Groups Node objects into the control plane and node pools.

use std::collections::{BTreeMap, BTreeSet};

use super::static_pods::{api_server_nodes, requests};
use super::{Allocatable, Cluster, Masters, Pool, Taint, is_static, pairs, provider};
use crate::base::Version;
use crate::config::selector::{HOSTNAME, NODE_NAME};
use crate::import::apps::placement::node_terms;
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Labels, Object};
use crate::import::quantity::cpu_and_memory;
use crate::import::sheet::Known;
use crate::import::versions::version;

/// Labels that mark a control-plane node.
const ROLES: [&str; 4] = [
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",
    "node.kubernetes.io/microk8s-controlplane",
];

/// A node that the input names.
#[derive(Clone, Debug)]
pub(in crate::import) struct LiveNode {
    pub(in crate::import) name: String,
    /// Whether the Node object is in the input. Otherwise only the node's name is known.
    pub(in crate::import) is_described: bool,
    pub(in crate::import) zone: Option<String>,
    pub(in crate::import) labels: Vec<(String, String)>,
    pub(in crate::import) taints: Vec<Taint>,
    /// Allocatable millicores. Like `memory` (MiB) and `max_pods`, it excludes what static pods use.
    pub(in crate::import) cpu: Option<u32>,
    pub(in crate::import) memory: Option<u32>,
    pub(in crate::import) max_pods: Option<u32>,
    pub(in crate::import) version: Option<Version>,
    pub(in crate::import) cordoned: bool,
    /// Whether the Node has the annotation `karpenter.sh/do-not-disrupt`.
    pub(in crate::import) do_not_disrupt: bool,
    pub(in crate::import) spot: Spot,
}

/// The taint that mirrors `spec.unschedulable`.
const CORDON: &str = "node.kubernetes.io/unschedulable";

/// The taints of a node whose Ready condition is False or Unknown.
const NOT_READY: [&str; 2] = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];

/// A Node object with its parsed labels and taints.
struct Machine<'a> {
    labels: Labels<'a>,
    taints: Vec<Taint>,
    /// The millicores and MiB that each of the node's static pods requests.
    static_pods: Vec<(u32, u32)>,
    object: Object<'a>,
}

impl<'a> Machine<'a> {
    fn label(&self, key: &str) -> Option<&'a str> {
        self.labels.iter().find(|(name, _)| *name == key).map(|(_, value)| *value)
    }
    fn is_master(&self) -> bool {
        ROLES.iter().any(|role| self.label(role).is_some()) || self.label("kubernetes.io/role") == Some("master")
    }
    fn zone(&self) -> Option<&'a str> {
        self.label("topology.kubernetes.io/zone").or_else(|| self.label("failure-domain.beta.kubernetes.io/zone"))
    }
    fn instance_type(&self) -> Option<&'a str> {
        self.label("node.kubernetes.io/instance-type").or_else(|| self.label("beta.kubernetes.io/instance-type"))
    }
    fn spot(&self) -> Spot {
        self.object.at.spot()
    }
    /// Returns the node's allocatable millicores and MiB, minus the requests of its static pods.
    fn room(&self) -> (Option<u32>, Option<u32>) {
        let at = |path: &str| cpu_and_memory(self.object.at.get(path));
        let (allocatable, capacity) = (at("status.allocatable"), at("status.capacity"));
        let less = |all: Option<u32>, used: fn(&(u32, u32)) -> u32| {
            all.map(|all| self.static_pods.iter().map(used).fold(all, u32::saturating_sub).max(1))
        };
        (less(allocatable.0.or(capacity.0), |pod| pod.0), less(allocatable.1.or(capacity.1), |pod| pod.1))
    }
    fn max_pods(&self) -> Option<u32> {
        let most = u32::try_from(self.object.at.count_at("status.allocatable.pods")?).ok().filter(|most| *most > 0)?;
        Some(most.saturating_sub(self.static_pods.len() as u32).max(1))
    }
    fn live(&self) -> LiveNode {
        let (cpu, memory) = self.room();
        LiveNode {
            name: self.object.name.to_owned(),
            is_described: true,
            zone: self.zone().map(str::to_owned),
            labels: pairs(self.labels.iter().copied()),
            taints: self.taints.iter().filter(|taint| taint.key != CORDON).cloned().collect(),
            cpu,
            memory,
            max_pods: self.max_pods(),
            version: kubelet(self).map(|known| known.value),
            cordoned: self.object.at.is_set("spec.unschedulable"),
            do_not_disrupt: self.object.annotation("karpenter.sh/do-not-disrupt") == Some("true"),
            spot: self.spot(),
        }
    }
}

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    // Skip Fargate nodes: each runs one pod, and no upgrade tool replaces it.
    let fargate = ("eks.amazonaws.com/compute-type", "fargate");
    let is_machine = |object: &&Object<'_>| object.kind == Kind::Node && !object.labels().contains(&fargate);
    let mut static_pods = static_requests(objects);
    let nodes: Vec<Machine<'_>> = objects
        .iter()
        .filter(is_machine)
        .map(|object| Machine {
            labels: object.labels(),
            taints: taints(object),
            static_pods: static_pods.remove(object.name).unwrap_or_default(),
            object: *object,
        })
        .collect();
    let api_servers = api_server_nodes(objects);
    let is_master = |node: &Machine<'_>| node.is_master() || api_servers.contains(node.object.name);
    let (masters, workers): (Vec<Machine<'_>>, Vec<Machine<'_>>) = nodes.into_iter().partition(is_master);
    let mut cluster = Cluster {
        masters: masters_of(&masters),
        pools: pools(&workers, &selected_keys(objects)),
        ..Cluster::default()
    };
    cluster.master_nodes = masters.iter().map(Machine::live).collect();
    let all = || masters.iter().chain(&workers);
    cluster.version = all().filter_map(kubelet).max_by_key(|known| known.value);
    cluster.strategy = masters.iter().find_map(|node| provider::tool(&node.object));
    cluster
}

/// A Node's taints, including the one that the node lifecycle controller gives to a node that is not Ready.
fn taints(node: &Object<'_>) -> Vec<Taint> {
    let mut taints = Taint::all(node.at, "spec.taints");
    let is_not_ready = |at: At<'_>| at.text_at("type") == Some("Ready") && at.text_at("status") != Some("True");
    if node.at.list("status.conditions").any(is_not_ready) && !taints.iter().any(|it| NOT_READY.contains(&&*it.key)) {
        taints.push(Taint::new(NOT_READY[0], "NoSchedule"));
    }
    taints
}

fn kubelet(node: &Machine<'_>) -> Option<Known<Version>> {
    let at = node.object.at.get("status.nodeInfo.kubeletVersion")?;
    Some(Known::taken(version(at.text()?)?.0, at.spot()))
}

/// The millicores and MiB that each static pod requests, by node name.
fn static_requests<'a>(objects: &[Object<'a>]) -> BTreeMap<&'a str, Vec<(u32, u32)>> {
    let mut by_node: BTreeMap<&str, Vec<(u32, u32)>> = BTreeMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod && is_static(object)) {
        by_node.entry(pod.at.text_at("spec.nodeName").unwrap_or_default()).or_default().push(requests(pod));
    }
    by_node
}

/// The node labels that some pod selects, other than those for a node's name and zone.
fn selected_keys(objects: &[Object<'_>]) -> BTreeSet<String> {
    let pods = objects.iter().filter_map(|object| match object.kind {
        Kind::Pod => object.at.key("spec"),
        _ => object.at.get("spec.template.spec"),
    });
    let mut keys = BTreeSet::new();
    pods.flat_map(node_terms).for_each(|term| keys.extend(term.keys().map(str::to_owned)));
    keys.retain(|key| key != HOSTNAME && key != NODE_NAME && !key.ends_with("/zone"));
    keys
}

fn masters_of(nodes: &[Machine<'_>]) -> Option<Masters> {
    let first = nodes.first()?;
    // Before taints existed, control-plane nodes were permanently cordoned instead.
    let is_open = |node: &&Machine<'_>| {
        !node.taints.iter().any(Taint::keeps_away) && !node.object.at.is_set("spec.unschedulable")
    };
    let open = nodes.iter().find(is_open);
    let room = nodes.iter().map(Machine::room).fold((None, None), least);
    Some(Masters {
        count: Known::taken(nodes.len() as u32, first.spot()),
        zones: Some(zones(nodes)),
        schedulable: open.and_then(|node| {
            let spot = node.spot();
            Some(Allocatable { spot, cpu: Known::taken(room.0?, spot), memory: Known::taken(room.1?, spot) })
        }),
    })
}

fn least((cpu, memory): (Option<u32>, Option<u32>), other: (Option<u32>, Option<u32>)) -> (Option<u32>, Option<u32>) {
    let min = |a: Option<u32>, b: Option<u32>| a.into_iter().chain(b).min();
    (min(cpu, other.0), min(memory, other.1))
}

fn zones(nodes: &[Machine<'_>]) -> Known<u32> {
    let all: BTreeSet<&str> = nodes.iter().filter_map(Machine::zone).collect();
    match nodes.iter().find(|node| node.zone().is_some()) {
        Some(node) => Known::taken(all.len() as u32, node.spot()),
        None => Known::guessed(1, "the control-plane nodes have no zone label"),
    }
}

/// What the nodes of one pool have in common.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct PoolKey<'a> {
    name: Option<&'a str>,
    instance_type: Option<&'a str>,
    taints: Vec<Taint>,
    /// The values of the labels that pods select.
    selected: Vec<Option<&'a str>>,
}

/// Groups nodes by the pool that their provider names, or else by what they have in common. A replacement node has only
/// the labels that its pool shares. Karpenter launches whatever pods select, so its pools are split by those labels.
fn pools(nodes: &[Machine<'_>], selected: &BTreeSet<String>) -> Vec<Pool> {
    let mut groups: BTreeMap<PoolKey<'_>, Vec<&Machine<'_>>> = BTreeMap::new();
    for node in nodes {
        let mut key = PoolKey { name: provider::pool(&node.object), ..PoolKey::default() };
        if key.name.is_none() {
            key.instance_type = node.instance_type();
            key.taints = node.taints.iter().filter(|taint| !is_passing(taint)).cloned().collect();
        }
        if key.name.is_none() || is_karpenters(node) {
            key.selected = selected.iter().map(|label| node.label(label)).collect();
        }
        groups.entry(key).or_default().push(node);
    }
    let mut names = Names::without(RESERVED);
    groups.into_iter().map(|(key, nodes)| pool(&names.give(&[key.name.unwrap_or("workers")]), &nodes)).collect()
}

fn is_karpenters(node: &Machine<'_>) -> bool {
    node.label("karpenter.sh/nodepool").or(node.label("karpenter.sh/provisioner-name")).is_some()
}

/// Names that a node pool cannot have, because a scenario reserves them for the control plane.
pub(super) const RESERVED: &[&str] = &["master", "masters", "cluster"];

/// Whether Kubernetes adds and removes the taint as the node's state changes.
fn is_passing(taint: &Taint) -> bool {
    taint.key.starts_with("node.kubernetes.io/") || taint.key.starts_with("node.cloudprovider.kubernetes.io/")
}

fn pool(name: &str, nodes: &[&Machine<'_>]) -> Pool {
    let mut pool = Pool::new(name, nodes.first().map(|node| node.spot()));
    let Some(first) = nodes.first() else { return pool };
    pool.group = provider::pool(&first.object).map(str::to_owned);
    pool.tool = nodes.iter().find_map(|node| provider::tool(&node.object));
    pool.count = Some(Known::taken(nodes.len() as u32, first.spot()));
    let all: BTreeSet<&str> = nodes.iter().filter_map(|node| node.zone()).collect();
    pool.zones = Some(match all.len() {
        0 => Known::guessed(1, "the nodes in this pool have no zone label"),
        count => Known::taken(count as u32, first.spot()),
    });
    pool.nodes = nodes.iter().map(|node| node.live()).collect();
    // A replacement node is as small as the pool's smallest, except that Karpenter sizes nodes to fit the pods.
    let at = first.object.at.get("status.allocatable").map_or(first.spot(), At::spot);
    let size = |of: fn(&LiveNode) -> Option<u32>| {
        let sizes = pool.nodes.iter().filter_map(of);
        if is_karpenters(first) { sizes.max() } else { sizes.min() }.map(|size| Known::taken(size, at))
    };
    (pool.cpu, pool.memory, pool.max_pods) = (size(|it| it.cpu), size(|it| it.memory), size(|it| it.max_pods));
    // The pool has the labels that all its nodes share.
    let shared = first.labels.iter().filter(|(key, value)| nodes.iter().all(|node| node.label(key) == Some(value)));
    pool.labels = Some(pairs(shared.copied()));
    let lasting = |taint: &&Taint| !is_passing(taint) && nodes.iter().all(|node| node.taints.contains(taint));
    pool.taints = first.taints.iter().filter(lasting).cloned().collect();
    const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
    pool.unbalanced = nodes.iter().all(|node| node.label(EXCLUDED).is_some()).then(|| first.spot());
    pool
}
