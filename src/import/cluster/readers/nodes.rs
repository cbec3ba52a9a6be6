//! Groups Node objects into the control plane and node pools.

use super::static_pods::{api_server_nodes, is_static_pod, total_requests};
use super::{provider, to_owned_pairs};
use crate::base::{Collect, VecMap, VecSet, Version};
use crate::config::labels::EXCLUSION_LABEL;
use crate::config::selector::{HOSTNAME_LABEL, NODE_NAME_SELECTOR_KEY};
use crate::config::taint::Taint;
use crate::import::cluster::pool::{Format, NodePool, RESERVED_NODE_POOL_NAMES};
use crate::import::cluster::{Cluster, ControlPlaneAllocatable, ControlPlaneNodes};
use crate::import::objects::kinds::Kind;
use crate::import::objects::selector::node_selector_terms;
use crate::import::objects::{Labels, Object};
use crate::import::output::basis::Basis;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::ValueWithOrigin;
use crate::import::syntax::quantity::{CpuAndMemory, parse_resources};
use crate::import::syntax::tree::{Location, YamlRef};

const CONTROL_PLANE_LABELS: [&str; 4] = [
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",
    "node.kubernetes.io/microk8s-controlplane",
];

/// A node of a live cluster, known from its Node object or only by its name.
#[derive(Clone, Debug)]
pub(crate) struct LiveNode {
    pub(crate) name: String,
    /// Whether the Node object is in the input. Otherwise only the node's name is known.
    pub(crate) has_node_object: bool,
    pub(crate) zone: Option<String>,
    pub(crate) labels: Vec<(String, String)>,
    pub(crate) taints: Vec<Taint>,
    /// Allocatable millicores. Like `memory` (MiB) and `max_pods`, it excludes what static pods use.
    pub(crate) cpu: Option<u32>,
    pub(crate) memory: Option<u32>,
    pub(crate) max_pods: Option<u32>,
    pub(crate) version: Option<Version>,
    pub(crate) cordoned: bool,
    /// The scenario's `state` of a node that is not Ready.
    pub(crate) state: Option<&'static str>,
    /// The control-plane components whose static pods on this node are not Ready.
    pub(crate) down: Vec<&'static str>,
    /// Whether the Node has the annotation `karpenter.sh/do-not-disrupt`.
    pub(crate) do_not_disrupt: bool,
    pub(crate) location: Location,
}

impl LiveNode {
    pub(crate) fn label_pairs(&self) -> Labels<'_> {
        self.labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect_vec()
    }
}

/// The taint that mirrors `spec.unschedulable`.
const CORDON_TAINT: &str = "node.kubernetes.io/unschedulable";

/// The taints of a node whose Ready condition is False or Unknown.
const NOT_READY_TAINTS: [&str; 2] = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];

pub(crate) fn is_control_plane_node(object: &Object<'_>) -> bool {
    let has_role = CONTROL_PLANE_LABELS.iter().any(|role| object.label(role).is_some());
    object.kind == Kind::Node && (has_role || object.label("kubernetes.io/role") == Some("master"))
}

struct NodeObject<'a> {
    labels: Labels<'a>,
    taints: Vec<Taint>,
    static_pod_requests: Vec<CpuAndMemory>,
    object: Object<'a>,
}

impl<'a> NodeObject<'a> {
    fn label(&self, key: &str) -> Option<&'a str> {
        self.labels.iter().find(|(name, _)| *name == key).map(|(_, value)| *value)
    }
    fn is_control_plane(&self) -> bool {
        is_control_plane_node(&self.object)
    }
    fn zone(&self) -> Option<&'a str> {
        self.label("topology.kubernetes.io/zone").or_else(|| self.label("failure-domain.beta.kubernetes.io/zone"))
    }
    fn instance_type(&self) -> Option<&'a str> {
        self.label("node.kubernetes.io/instance-type").or_else(|| self.label("beta.kubernetes.io/instance-type"))
    }
    fn location(&self) -> Location {
        self.object.yaml.location()
    }
    /// Returns the node's allocatable millicores and MiB, minus the requests of its static pods.
    fn net_allocatable(&self) -> CpuAndMemory<Option<u32>> {
        let at = |path: &str| parse_resources(self.object.yaml.get(path));
        let (allocatable, capacity) = (at("status.allocatable"), at("status.capacity"));
        let remaining = |all: Option<u32>, used: fn(&CpuAndMemory) -> u32| {
            all.map(|all| self.static_pod_requests.iter().map(used).fold(all, u32::saturating_sub).max(1))
        };
        CpuAndMemory {
            millicores: remaining(allocatable.millicores.or(capacity.millicores), |pod| pod.millicores),
            memory_mib: remaining(allocatable.memory_mib.or(capacity.memory_mib), |pod| pod.memory_mib),
        }
    }
    fn max_pods(&self) -> Option<u32> {
        let most = u32::try_from(self.object.yaml.u64_at("status.allocatable.pods")?).ok().filter(|most| *most > 0)?;
        Some(most.saturating_sub(self.static_pod_requests.len() as u32).max(1))
    }
    fn to_live_node(&self) -> LiveNode {
        let CpuAndMemory { millicores: cpu, memory_mib: memory } = self.net_allocatable();
        LiveNode {
            name: self.object.name.to_owned(),
            has_node_object: true,
            zone: self.zone().map(str::to_owned),
            labels: to_owned_pairs(self.labels.iter().copied()),
            taints: self.taints.iter().filter(|taint| taint.key != CORDON_TAINT).cloned().collect_vec(),
            cpu,
            memory,
            max_pods: self.max_pods(),
            version: kubelet_version(self).map(|known| known.value),
            cordoned: self.object.yaml.is_true_at("spec.unschedulable"),
            state: node_state(&self.object),
            down: Vec::new(),
            do_not_disrupt: self.object.annotation("karpenter.sh/do-not-disrupt") == Some("true"),
            location: self.location(),
        }
    }
}

pub(super) fn read_cluster_from_nodes(objects: &[Object<'_>]) -> Cluster {
    // Skip Fargate nodes: each runs one pod, and no upgrade tool replaces it.
    let fargate_label = ("eks.amazonaws.com/compute-type", "fargate");
    let is_machine = |object: &&Object<'_>| object.kind == Kind::Node && !object.labels().contains(&fargate_label);
    let mut static_pods = static_pod_requests(objects);
    let nodes = objects.iter().filter(is_machine).map(|object| NodeObject {
        labels: object.labels(),
        taints: node_taints(object),
        static_pod_requests: static_pods.remove(object.name).unwrap_or_default(),
        object: *object,
    });
    let api_servers = api_server_nodes(objects);
    let is_master = |node: &NodeObject<'_>| node.is_control_plane() || api_servers.contains(node.object.name);
    let (masters, workers): (Vec<NodeObject<'_>>, Vec<NodeObject<'_>>) = nodes.partition(is_master);
    Cluster {
        control_plane: control_plane_nodes(&masters),
        pools: group_into_pools(&workers, &selected_node_labels(objects.iter().copied())),
        control_plane_nodes: masters.iter().map(NodeObject::to_live_node).collect_vec(),
        version: masters.iter().chain(&workers).filter_map(kubelet_version).max_by_key(|known| known.value),
        strategy: masters.iter().find_map(|node| provider::detect_upgrade_tool(&node.object)),
        ..Cluster::default()
    }
}

/// A Node's taints, including the one that the node lifecycle controller gives to a node that is not Ready.
fn node_taints(node: &Object<'_>) -> Vec<Taint> {
    let mut taints = Taint::read_list(node.yaml, "spec.taints");
    let has_taint = taints.iter().any(|it| NOT_READY_TAINTS.contains(&&*it.key));
    if !has_taint && node_state(node).is_some() {
        taints.push(Taint::new(NOT_READY_TAINTS[0], "NoSchedule"));
    }
    taints
}

fn node_state(node: &Object<'_>) -> Option<&'static str> {
    let ready = node.yaml.items_at("status.conditions").find(|it| it.text_at("type") == Some("Ready"))?;
    match ready.text_at("status") {
        Some("True") => None,
        Some("False") => Some("not-ready"),
        Some(_) | None => Some("unreachable"),
    }
}

fn kubelet_version(node: &NodeObject<'_>) -> Option<ValueWithOrigin<Version>> {
    super::read_version(node.object.yaml.get("status.nodeInfo.kubeletVersion")?)
}

/// The millicores and MiB that each static pod requests, by node name.
fn static_pod_requests<'a>(objects: &[Object<'a>]) -> VecMap<&'a str, Vec<CpuAndMemory>> {
    let mut by_node: VecMap<&str, Vec<CpuAndMemory>> = VecMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod && is_static_pod(object)) {
        let node = pod.yaml.text_at("spec.nodeName").unwrap_or_default();
        by_node.entry(node).or_default().push(total_requests(pod));
    }
    by_node
}

/// The node labels that some pod selects, other than those for a node's name and zone.
pub(super) fn selected_node_labels<'a>(objects: impl Iterator<Item = Object<'a>>) -> VecSet<String> {
    let pods = objects.filter_map(|object| match object.kind {
        Kind::Pod => object.yaml.field("spec"),
        _ => object.yaml.get("spec.template.spec"),
    });
    let mut keys = VecSet::new();
    pods.flat_map(node_selector_terms).for_each(|term| keys.extend(term.keys().map(str::to_owned)));
    keys.retain(|key| key != HOSTNAME_LABEL && key != NODE_NAME_SELECTOR_KEY && !key.ends_with("/zone"));
    keys
}

fn control_plane_nodes(nodes: &[NodeObject<'_>]) -> Option<ControlPlaneNodes> {
    let first = nodes.first()?;
    // Old clusters cordoned their control-plane nodes instead of tainting them, so check for both.
    let is_schedulable = |node: &&NodeObject<'_>| {
        !node.taints.iter().any(Taint::blocks_scheduling) && !node.object.yaml.is_true_at("spec.unschedulable")
    };
    let sizes = || nodes.iter().map(NodeObject::net_allocatable);
    Some(ControlPlaneNodes {
        count: ValueWithOrigin::from_input(nodes.len() as u32, first.location()),
        zone_count: Some(zone_count(nodes)),
        allocatable: nodes.iter().find(is_schedulable).and_then(|node| {
            let location = node.location();
            Some(ControlPlaneAllocatable {
                location,
                millicores: ValueWithOrigin::from_input(sizes().filter_map(|size| size.millicores).min()?, location),
                memory_mib: ValueWithOrigin::from_input(sizes().filter_map(|size| size.memory_mib).min()?, location),
            })
        }),
    })
}

fn zone_count(nodes: &[NodeObject<'_>]) -> ValueWithOrigin<u32> {
    let all = nodes.iter().filter_map(NodeObject::zone).collect_set();
    match nodes.iter().find(|node| node.zone().is_some()) {
        Some(node) => ValueWithOrigin::from_input(all.len() as u32, node.location()),
        None => ValueWithOrigin::assumed(Basis::Derived, 1, "the control-plane nodes have no zone label"),
    }
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct PoolGroupingKey<'a> {
    name: Option<&'a str>,
    instance_type: Option<&'a str>,
    taints: Vec<Taint>,
    /// The node's values for the labels that pods use to select nodes.
    selected_label_values: Vec<Option<&'a str>>,
}

/// Groups nodes by their provider's pool name, or else by shared properties such as instance type. Karpenter pools are
/// also split by the node labels that pods select, because a simulated replacement node gets only the labels that all
/// nodes of its pool share.
fn group_into_pools(nodes: &[NodeObject<'_>], selected_label_keys: &VecSet<String>) -> Vec<NodePool> {
    let mut groups: VecMap<PoolGroupingKey<'_>, Vec<&NodeObject<'_>>> = VecMap::new();
    for node in nodes {
        let mut key = PoolGroupingKey { name: provider::pool_name(&node.object), ..PoolGroupingKey::default() };
        if key.name.is_none() {
            key.instance_type = node.instance_type();
            key.taints = node.taints.iter().filter(|taint| !is_transient_taint(taint)).cloned().collect_vec();
        }
        if key.name.is_none() || is_karpenter_node(node) {
            key.selected_label_values = selected_label_keys.iter().map(|label| node.label(label)).collect_vec();
        }
        groups.entry(key).or_default().push(node);
    }
    let mut names = UniqueNameAllocator::with_reserved(RESERVED_NODE_POOL_NAMES);
    let mut allocate_name = |name: Option<&str>| names.allocate_first_unused(&[name.unwrap_or("workers")]);
    groups.into_iter().map(|(key, nodes)| pool_from_nodes(&allocate_name(key.name), &nodes)).collect_vec()
}

fn is_karpenter_node(node: &NodeObject<'_>) -> bool {
    node.label("karpenter.sh/nodepool").or(node.label("karpenter.sh/provisioner-name")).is_some()
}

/// Whether Kubernetes adds and removes the taint as the node's state changes.
fn is_transient_taint(taint: &Taint) -> bool {
    taint.key.starts_with("node.kubernetes.io/") || taint.key.starts_with("node.cloudprovider.kubernetes.io/")
}

fn pool_from_nodes(name: &str, nodes: &[&NodeObject<'_>]) -> NodePool {
    let mut pool = NodePool::new(name, nodes.first().map(|node| node.location()));
    let Some(first) = nodes.first() else { return pool };
    pool.format = Format::Nodes;
    pool.node_group_name = provider::pool_name(&first.object).map(str::to_owned);
    pool.upgrade_tool = nodes.iter().find_map(|node| provider::detect_upgrade_tool(&node.object));
    if provider::SPOT_LABELS.iter().any(|label| first.labels.contains(label)) {
        pool.add_upgrade_tool_setting("spot", Some(first.object.yaml), |_| Some(true.into()));
    }
    pool.count = Some(ValueWithOrigin::from_input(nodes.len() as u32, first.location()));
    pool.set_zones(nodes.iter().filter_map(|node| node.zone()), first.location());
    pool.nodes = nodes.iter().map(|node| node.to_live_node()).collect_vec();
    // Replacement nodes get the size of the pool's smallest node. In a Karpenter pool they get that of the largest,
    // because Karpenter sizes nodes to fit the pods.
    let location = first.object.yaml.get("status.allocatable").map_or(first.location(), YamlRef::location);
    let size = |of: fn(&LiveNode) -> Option<u32>| {
        let sizes = pool.nodes.iter().filter_map(of);
        if is_karpenter_node(first) { sizes.max() } else { sizes.min() }
            .map(|size| ValueWithOrigin::from_input(size, location))
    };
    (pool.cpu, pool.memory, pool.max_pods) = (size(|it| it.cpu), size(|it| it.memory), size(|it| it.max_pods));
    let shared = first.labels.iter().filter(|(key, value)| nodes.iter().all(|node| node.label(key) == Some(value)));
    pool.labels = Some(to_owned_pairs(shared.copied()));
    let is_shared = |taint: &&Taint| !is_transient_taint(taint) && nodes.iter().all(|node| node.taints.contains(taint));
    pool.taints = first.taints.iter().filter(is_shared).cloned().collect_vec();
    pool.lb_exclusion_location =
        nodes.iter().all(|node| node.label(EXCLUSION_LABEL).is_some()).then(|| first.location());
    pool
}
