//! Derives the cluster's version, control plane and node pools from the input. Live static pods and Nodes take
//! precedence over cluster definitions, such as those of kOps, Cluster API and eksctl.

mod autoscaler;
mod cluster_api;
mod eksctl;
mod flags;
mod karpenter;
mod karpenter_budgets;
mod kind;
mod kops;
mod kubeadm;
mod named_nodes;
mod nodes;
mod provider;
mod static_pods;
mod tools;

pub(super) use karpenter::settings as karpenter_settings;
pub(super) use nodes::LiveNode;
pub(super) use static_pods::is_static;
pub(super) use tools::are_related;

use super::gaps::Gap;
use super::machine_size::machine_size;
use super::naming::Names;
use super::node::{At, Spot};
use super::objects::Object;
use super::sheet::{Known, Lost, Row, Table, quoted};
use crate::base::Version;
pub(super) use crate::config::taint::Taint;

/// The cluster as the input describes it. Each field comes from the most authoritative source that has it.
#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    pub(super) name: Option<Known<String>>,
    pub(super) version: Option<Known<Version>>,
    pub(super) masters: Option<Masters>,
    /// The control-plane Nodes in the input.
    pub(super) master_nodes: Vec<LiveNode>,
    pub(super) pools: Vec<Pool>,
    pub(super) strategy: Option<Strategy>,
    /// Additional TOML lines of `[cluster]`, with dotted keys for its subtables.
    pub(super) settings: Vec<Row>,
    pub(super) lost: Vec<Lost>,
    /// The `[[actor]]` tables, such as the one for the cluster autoscaler.
    pub(super) actors: Vec<Table>,
}

/// The number, zones and schedulability of the control-plane nodes.
#[derive(Clone, Debug)]
pub(super) struct Masters {
    pub(super) count: Known<u32>,
    pub(super) zones: Option<Known<u32>>,
    /// `None` if the control-plane nodes run no workloads.
    pub(super) schedulable: Option<Allocatable>,
}

/// The allocatable resources of a control-plane node that runs workloads.
#[derive(Clone, Debug)]
pub(super) struct Allocatable {
    /// The location in the input that shows that the node runs workloads.
    pub(super) spot: Spot,
    /// Allocatable CPU in millicores.
    pub(super) cpu: Known<u32>,
    /// Allocatable memory in MiB.
    pub(super) memory: Known<u32>,
}

/// A pool of worker nodes.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    pub(super) name: String,
    /// The location of the object that the pool was derived from. `None` for an assumed pool.
    pub(super) named: Option<Spot>,
    /// The provider's name for the node group, used to match live nodes with their definition.
    pub(super) group: Option<String>,
    /// The pool's upgrade tool, with the settings that the input gives for this pool.
    pub(super) tool: Option<Strategy>,
    /// Additional TOML lines of the pool's `[[node_pool]]` table.
    pub(super) rows: Vec<Row>,
    /// The node count. If `None`, it is estimated from the pods' requests.
    pub(super) count: Option<Known<u32>>,
    pub(super) zones: Option<Known<u32>>,
    /// Allocatable millicores per node. If `None`, nodes are sized to fit the largest pods.
    pub(super) cpu: Option<Known<u32>>,
    pub(super) memory: Option<Known<u32>>,
    pub(super) max_pods: Option<Known<u32>>,
    /// The minimum and maximum node count for autoscaling, and their location in the input.
    pub(super) range: Option<(u32, u32, Spot)>,
    /// The labels that all the pool's nodes share, or `None` if they are unknown.
    pub(super) labels: Option<Vec<(String, String)>>,
    pub(super) taints: Vec<Taint>,
    /// The pool's nodes that the input names.
    pub(super) nodes: Vec<LiveNode>,
    /// The location of a Node, if all the pool's nodes are labeled as excluded from external load balancers.
    pub(super) unbalanced: Option<Spot>,
    pub(super) lost: Vec<Lost>,
    pub(super) gaps: Vec<Gap>,
}

/// An upgrade tool, with the settings that the input gives.
#[derive(Clone, Debug)]
pub(super) struct Strategy {
    pub(super) name: Known<&'static str>,
    pub(super) rows: Vec<Row>,
}

impl Strategy {
    fn guessed(name: &'static str, reason: &str) -> Strategy {
        Strategy { name: Known::guessed(name, reason), rows: Vec::new() }
    }
}

impl Pool {
    /// Lists a setting as not simulated, and as a gap that prevents a HOLDS verdict because it could hide a stalled or
    /// harmful upgrade.
    pub(super) fn lose_as_gap(&mut self, lost: Lost, fix: &str) {
        self.gaps.push(Gap::of_pool(&self.name, &lost, fix));
        self.lost.push(lost);
    }

    pub(super) fn new(name: &str, named: Option<Spot>) -> Pool {
        Pool {
            name: name.to_owned(),
            named,
            group: None,
            tool: None,
            rows: Vec::new(),
            count: None,
            zones: None,
            cpu: None,
            memory: None,
            max_pods: None,
            range: None,
            labels: None,
            taints: Vec::new(),
            nodes: Vec::new(),
            unbalanced: None,
            lost: Vec::new(),
            gaps: Vec::new(),
        }
    }

    /// Creates a node pool from the definition of the node group named `group`.
    fn defined(group: &str, spot: Spot, tool: Strategy, names: &mut Names) -> Pool {
        Pool { group: Some(group.to_owned()), tool: Some(tool), ..Pool::new(&names.give(&[group]), Some(spot)) }
    }

    /// Sets the pool's CPU and memory from the name of the instance type at `at`.
    fn of_type(&mut self, at: Option<At<'_>>) {
        let Some((at, name)) = at.and_then(|at| Some((at, at.text()?))) else { return };
        match machine_size(name) {
            Some(size) => {
                let reason = format!("based on instance type {name}, minus reserved resources");
                self.cpu = Some(Known::guessed(size.cpu, reason.clone()));
                self.memory = Some(Known::guessed(size.memory, reason));
            }
            None => self.lost.push(Lost {
                field: "instance type".to_owned(),
                reason: "cannot derive CPU and memory from the type's name; set `cpu` and `memory` for this node pool"
                    .to_owned(),
                spot: at.spot(),
            }),
        }
    }

    /// Whether the pool has a taint that blocks pods without a matching toleration.
    pub(super) fn is_tainted(&self) -> bool {
        self.taints.iter().any(Taint::keeps_away)
    }
}

impl Taint {
    /// Reads the list of taints at a dotted path.
    pub(super) fn all<'a>(at: At<'a>, path: &str) -> Vec<Taint> {
        let text = |taint: At<'_>, key: &str| taint.text_at(key).unwrap_or_default().to_owned();
        let taint = |at: At<'a>| match at.text() {
            // The string form `key=value:effect`, which kOps and the kubelet use.
            Some(written) => {
                let (rest, effect) = written.rsplit_once(':').unwrap_or((written, "NoSchedule"));
                let (key, value) = rest.split_once('=').unwrap_or((rest, ""));
                Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() }
            }
            None => Taint { key: text(at, "key"), value: text(at, "value"), effect: text(at, "effect") },
        };
        at.list(path).map(taint).collect()
    }
}

/// Reads the cluster's description from all sources in the input and merges them.
pub(super) fn cluster(objects: &[Object<'_>]) -> Cluster {
    let sources = [
        static_pods::read(objects),
        nodes::read(objects),
        kops::read(objects),
        cluster_api::read(objects),
        eksctl::read(objects),
        kind::read(objects),
        kubeadm::read(objects),
    ];
    let mut cluster = sources.into_iter().fold(Cluster::default(), Cluster::filled);
    karpenter::add_pools(&mut cluster, objects);
    named_nodes::fill(&mut cluster, objects);
    cluster.strategy = cluster.strategy.or_else(|| tools::of_pools(&cluster.pools));
    if !cluster.master_nodes.is_empty() || static_pods::has_api_server(objects) {
        tools::self_hosted(&mut cluster);
    }
    autoscaler::scale(&mut cluster, objects);
    cluster
}

impl Cluster {
    /// Fills in the missing values from `other`, a less authoritative source.
    fn filled(mut self, other: Cluster) -> Cluster {
        self.name = self.name.or(other.name);
        self.version = self.version.or(other.version);
        self.masters = self.masters.or(other.masters);
        self.master_nodes.extend(other.master_nodes);
        // Live nodes determine which pools exist. A cluster definition then adds only how they are upgraded.
        let known = self.strategy.take().or_else(|| other.strategy.as_ref().and(tools::of_pools(&self.pools)));
        self.strategy = match (known, other.strategy) {
            (Some(known), Some(found)) if tools::are_related(known.name.value, found.name.value) => Some(found),
            (Some(known), Some(found)) if known.name.value == tools::KARPENTER => Some(found),
            (known, found) => known.or(found),
        };
        if self.pools.is_empty() {
            self.pools = other.pools;
        } else {
            tools::adopt(&mut self, &other.pools);
        }
        for row in other.settings {
            if !self.settings.iter().any(|known| known.key == row.key) {
                self.settings.push(row);
            }
        }
        self.lost.extend(other.lost);
        self.actors.extend(other.actors);
        self
    }

    fn set(&mut self, key: &str, value: impl std::fmt::Display, spot: Spot) {
        self.settings.push(Row {
            key: key.to_owned(),
            value: value.to_string(),
            origin: super::sheet::Origin::Taken(spot),
        });
    }
}

/// Formats a non-negative integer or a percentage up to 100% as TOML.
pub(super) fn count_or_share(at: At<'_>) -> Option<String> {
    let text = at.text()?;
    match at.whole() {
        Some(count) => u32::try_from(count).ok().map(|count| count.to_string()),
        None => text
            .strip_suffix('%')
            .filter(|share| share.parse::<u8>().is_ok_and(|share| share <= 100))
            .map(|_| quoted(text)),
    }
}

/// Converts borrowed label pairs to owned strings.
fn pairs(all: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Vec<(String, String)> {
    all.map(|(key, value)| (key.as_ref().to_owned(), value.as_ref().to_owned())).collect()
}
