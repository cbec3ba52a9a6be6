//! Live nodes to masters and pools. Which pool a node belongs to its provider has written on it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Cluster, Masters, Pool, Strategy, Taint, pairs};
use crate::base::Version;
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Labels, Object};
use crate::import::quantity::cpu_and_memory;
use crate::import::sheet::{Known, Lost};
use crate::import::versions::version;

/// Labels that name a node's pool, and the strategy that goes with the provider. Sources: the providers' documentation
/// of node labels; kops `pkg/nodelabels`; karpenter `pkg/apis/v1/labels.go`.
const POOL_LABELS: [(&str, &str, &str); 13] = [
    ("karpenter.sh/nodepool", "karpenter-drift", "the nodes have Karpenter labels"),
    ("karpenter.sh/provisioner-name", "karpenter-drift", "the nodes have Karpenter labels"),
    ("eks.amazonaws.com/nodegroup", "eks-managed", "the nodes have EKS node group labels"),
    ("alpha.eksctl.io/nodegroup-name", "eks-managed", "the nodes have eksctl labels"),
    ("cloud.google.com/gke-nodepool", "gke-surge", "the nodes have GKE node pool labels"),
    ("kubernetes.azure.com/agentpool", "aks-rolling", "the nodes have AKS node pool labels"),
    ("agentpool", "aks-rolling", "the nodes have AKS node pool labels"),
    ("kops.k8s.io/instancegroup", "kops", "the nodes have kOps instance group labels"),
    ("worker.gardener.cloud/pool", "gardener-mcm", "the nodes have Gardener labels"),
    (
        "doks.digitalocean.com/node-pool",
        "gke-surge",
        "the nodes have DigitalOcean labels, and its surge upgrades resemble GKE's",
    ),
    ("node-pool", "", ""),
    ("nodepool", "", ""),
    ("node-group", "", ""),
];

/// What else tells who upgrades the nodes: a start of a label or an annotation.
const MARKS: [(&str, &str, &str); 5] = [
    ("cluster.x-k8s.io/", "cluster-api", "the nodes have Cluster API annotations"),
    ("machineconfiguration.openshift.io/", "openshift-mco", "the nodes have OpenShift annotations"),
    ("plan.upgrade.cattle.io/", "system-upgrade-controller", "the nodes have system-upgrade-controller labels"),
    (
        "oci.oraclecloud.com/",
        "gke-surge",
        "the nodes have OKE labels, and OKE creates each replacement node first, as GKE does",
    ),
    ("kubeadm.alpha.kubernetes.io/", "kubeadm", "the nodes have kubeadm annotations"),
];

const ROLES: [&str; 3] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master", "node-role.kubernetes.io/controlplane"];

/// A node, read.
struct Machine<'a> {
    labels: Labels<'a>,
    taints: Vec<Taint>,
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
    fn pool(&self) -> Option<&'a str> {
        POOL_LABELS
            .iter()
            .find_map(|(label, ..)| self.label(label))
            .or_else(|| self.object.annotation("cluster.x-k8s.io/owner-name"))
    }
    fn spot(&self) -> Spot {
        self.object.at.spot()
    }
    /// CPU and memory that pods may ask for.
    fn room(&self) -> (Option<u32>, Option<u32>) {
        let at = |path: &str| cpu_and_memory(self.object.at.get(path));
        let (allocatable, capacity) = (at("status.allocatable"), at("status.capacity"));
        (allocatable.0.or(capacity.0), allocatable.1.or(capacity.1))
    }
}

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    // Fargate's nodes are one pod each and are nobody's to upgrade.
    let fargate = ("eks.amazonaws.com/compute-type", "fargate");
    let is_machine = |object: &&Object<'_>| object.kind == Kind::Node && !object.labels().contains(&fargate);
    let nodes: Vec<Machine<'_>> = objects
        .iter()
        .filter(is_machine)
        .map(|object| Machine {
            labels: object.labels(),
            taints: Taint::all(object.at, "spec.taints"),
            object: *object,
        })
        .collect();
    let (masters, workers): (Vec<Machine<'_>>, Vec<Machine<'_>>) = nodes.into_iter().partition(Machine::is_master);
    let mut cluster = Cluster { masters: masters_of(&masters), pools: pools(&workers), ..Cluster::default() };
    let all = || masters.iter().chain(&workers);
    cluster.version = all().filter_map(kubelet).max_by_key(|known| known.value);
    cluster.strategy = all().find_map(strategy);
    uneven(&mut cluster, all());
    cluster
}

fn kubelet(node: &Machine<'_>) -> Option<Known<Version>> {
    let at = node.object.at.get("status.nodeInfo.kubeletVersion")?;
    Some(Known::taken(version(at.text()?)?.0, at.spot()))
}

fn strategy(node: &Machine<'_>) -> Option<Strategy> {
    let by_pool = POOL_LABELS.iter().find(|(label, name, _)| !name.is_empty() && node.label(label).is_some());
    let has = |start: &str| {
        let annotated = node.object.at.get("metadata.annotations").into_iter().flat_map(At::entries);
        node.labels.iter().map(|(key, _)| *key).chain(annotated.map(|(key, _)| key)).any(|key| key.starts_with(start))
    };
    let kubelet = node.object.at.text_at("status.nodeInfo.kubeletVersion").unwrap_or_default();
    let image = node.object.at.text_at("status.nodeInfo.osImage").unwrap_or_default();
    if let Some((_, name, reason)) = by_pool {
        Some(Strategy::guessed(name, reason))
    } else if kubelet.contains("+k3s") || kubelet.contains("+rke2") {
        Some(Strategy::guessed("system-upgrade-controller", "the kubelet version indicates k3s or RKE2"))
    } else if image.starts_with("Talos") {
        Some(Strategy::guessed("talos-k8s", "the nodes run Talos"))
    } else if kubelet.contains("-eks-") {
        Some(Strategy::guessed("eks-managed", "the kubelet version indicates EKS"))
    } else {
        MARKS.iter().find(|(start, ..)| has(start)).map(|(_, name, reason)| Strategy::guessed(name, reason))
    }
}

/// Kubelets of several minors: an upgrade half done, which no scenario begins with.
fn uneven<'m, 'a: 'm>(cluster: &mut Cluster, nodes: impl Iterator<Item = &'m Machine<'a>>) {
    let mut minors = BTreeMap::new();
    for known in nodes.filter_map(kubelet) {
        if let super::super::sheet::Origin::Taken(spot) = known.origin {
            minors.entry((known.value.major, known.value.minor)).or_insert(spot);
        }
    }
    if minors.len() > 1
        && let Some(spot) = minors.values().next()
    {
        let all: Vec<String> = minors.keys().map(|(major, minor)| format!("{major}.{minor}")).collect();
        let reason =
            format!("the nodes run Kubernetes {}; all simulated nodes start at the highest version", all.join(" and "));
        cluster.lost.push(Lost { field: "status.nodeInfo.kubeletVersion".to_owned(), reason, spot: *spot });
    }
}

fn masters_of(nodes: &[Machine<'_>]) -> Option<Masters> {
    let first = nodes.first()?;
    // Before taints masters were cordoned for good.
    let is_open = |node: &&Machine<'_>| {
        !node.taints.iter().any(Taint::keeps_away) && !node.object.at.is_set("spec.unschedulable")
    };
    let open = nodes.iter().find(is_open);
    let room = nodes.iter().map(Machine::room).fold((None, None), least);
    Some(Masters {
        count: Known::taken(nodes.len() as u32, first.spot()),
        zones: Some(zones(nodes)),
        schedulable: open.and_then(|node| Some((node.spot(), room.0?, room.1?))),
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

/// What nodes of one pool share: its name, or else a type and taints.
type Likeness<'a> = (Option<&'a str>, Option<&'a str>, Vec<Taint>);

fn pools(nodes: &[Machine<'_>]) -> Vec<Pool> {
    // Without a name of its pool a node is of those that are like it.
    let mut groups: BTreeMap<Likeness<'_>, Vec<&Machine<'_>>> = BTreeMap::new();
    for node in nodes {
        let key = match node.pool() {
            Some(pool) => (Some(pool), None, Vec::new()),
            None => {
                (None, node.instance_type(), node.taints.iter().filter(|taint| !is_passing(taint)).cloned().collect())
            }
        };
        groups.entry(key).or_default().push(node);
    }
    let mut names = Names::without(RESERVED);
    groups.into_iter().map(|((name, ..), nodes)| pool(&names.give(&[name.unwrap_or("workers")]), &nodes)).collect()
}

/// Names that a scenario keeps for the masters.
pub(super) const RESERVED: &[&str] = &["master", "masters", "cluster"];

/// Taints that come and go with a node's state.
fn is_passing(taint: &Taint) -> bool {
    taint.key.starts_with("node.kubernetes.io/") || taint.key.starts_with("node.cloudprovider.kubernetes.io/")
}

fn pool(name: &str, nodes: &[&Machine<'_>]) -> Pool {
    let mut pool = Pool::new(name, nodes.first().map(|node| node.spot()));
    let Some(first) = nodes.first() else { return pool };
    pool.count = Some(Known::taken(nodes.len() as u32, first.spot()));
    let all: BTreeSet<&str> = nodes.iter().filter_map(|node| node.zone()).collect();
    pool.zones = Some(match all.len() {
        0 => Known::guessed(1, "the nodes in this pool have no zone label"),
        count => Known::taken(count as u32, first.spot()),
    });
    let (cpu, memory) = nodes.iter().map(|node| node.room()).fold((None, None), least);
    let at = first.object.at.get("status.allocatable").map_or(first.spot(), At::spot);
    pool.cpu = cpu.map(|cpu| Known::taken(cpu, at));
    pool.memory = memory.map(|memory| Known::taken(memory, at));
    let most = nodes.iter().filter_map(|node| node.object.at.count_at("status.allocatable.pods")).min();
    pool.max_pods =
        most.and_then(|most| u32::try_from(most).ok()).filter(|most| *most > 0).map(|most| Known::taken(most, at));
    // What all of them have.
    let shared = first.labels.iter().filter(|(key, value)| nodes.iter().all(|node| node.label(key) == Some(value)));
    pool.labels = Some(pairs(shared.copied()));
    let lasting = |taint: &&Taint| !is_passing(taint) && nodes.iter().all(|node| node.taints.contains(taint));
    pool.taints = first.taints.iter().filter(lasting).cloned().collect();
    const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
    pool.unbalanced = nodes.iter().all(|node| node.label(EXCLUDED).is_some()).then(|| first.spot());
    for node in nodes {
        if node.object.at.is_set("spec.unschedulable") {
            let (field, reason) =
                ("spec.unschedulable".to_owned(), "this cordoned node starts the simulation as schedulable".to_owned());
            pool.lost.push(Lost { field, reason, spot: node.spot() });
        } else if node
            .object
            .at
            .list("status.conditions")
            .any(|at| at.text_at("type") == Some("Ready") && at.text_at("status") != Some("True"))
        {
            let (field, reason) =
                ("status.conditions".to_owned(), "this NotReady node starts the simulation as Ready".to_owned());
            pool.lost.push(Lost { field, reason, spot: node.spot() });
        }
    }
    pool
}
