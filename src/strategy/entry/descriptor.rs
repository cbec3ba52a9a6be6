//! What the rest of the crate knows about a strategy, beyond its released [`StrategyEntry`].

use serde::Serialize;

use super::StrategyEntry;
use super::managed_provider::ManagedProvider;
use crate::base::{Span, Version};
use crate::config::SettingValues;
use crate::strategy::actor::{Actor, Window};
use crate::strategy::checks::setting_checks::ToolSettingProblem;
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::layers::rollback::RollbackNote;
use crate::strategy::machinery::run::PlanExecutor;
use crate::world::behaviour::etcd::of_kubernetes;
use crate::world::ids::PoolId;
use crate::world::spec::plane::Packaging;

/// What decides whether an upgrade changes etcd's version. Only `Kubernetes` leaves dedicated etcd nodes alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EtcdSource {
    /// The Kubernetes version.
    Kubernetes,
    /// The tool's own release, which the scenario does not name. A change is assumed unless etcd's version is pinned.
    Tool,
    /// The distribution, every release of which changes it.
    Distribution,
}

/// Describes a strategy. Each built-in strategy declares one beside its [`StrategyEntry`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    pub(crate) strategy: &'static StrategyEntry,
    pub(crate) platform: Platform,
    pub(crate) evidence: StrategyEvidence,
    /// Whether the strategy is known to replace nodes or wipe their disks.
    pub(crate) replaces_nodes: bool,
    /// Whether the strategy builds a second cluster, so that its result is calculated and no node is simulated.
    pub(crate) is_calculated: bool,
    /// Whether a strategy that keeps its nodes reboots them.
    pub(crate) reboots_nodes: bool,
    /// Whether a drain fails if a pod that tolerates the cordon is scheduled on the node meanwhile.
    pub(crate) awaits_empty_node: bool,
    /// The duration setting whose default is the low end of a published range.
    pub(crate) estimate: Option<SettingEstimate>,
    /// The defaults of `api_server` in a control plane of several nodes, as keys and TOML values. If there are any, the
    /// API load balancer also checks /readyz.
    pub(crate) graceful_api_server: &'static [(&'static str, &'static str)],
    /// Whether a strategy that replaces workers upgrades its control-plane nodes in place.
    pub(crate) keeps_control_plane_nodes: bool,
    /// Whether the new nodes form a second node pool, which needs another name.
    pub(crate) renames_pools: bool,
    /// Whether the tool passes over the pods that it cannot evict, and deletes them all together at the end.
    pub(crate) skips_blocked_pods: bool,
    /// Whether the user's own steps say which nodes are upgraded in which order.
    pub(crate) states_order: bool,
    /// Whether the tool drains workers while it restarts control-plane nodes.
    pub(crate) overlaps_control_plane: bool,
    /// Whether Karpenter drains the nodes.
    pub(crate) is_karpenter: bool,
    /// Whether kubeadm sets up the control plane, and so chooses etcd's version and the kubelets' API server.
    pub(crate) uses_kubeadm: bool,
    pub(crate) packaging: fn(&SettingValues) -> Packaging,
    /// How long a control-plane service stays down after the tool has stopped it.
    pub(crate) restart_delay: Span,
    /// For a tool without a plan, the duration settings for which it waits at each control-plane node.
    pub(crate) plane_pauses: &'static [&'static str],
    /// Likewise for each worker.
    pub(crate) worker_pauses: &'static [&'static str],
    pub(crate) etcd_source: EtcdSource,
    /// Whether the tool restarts half of the etcd members at once, if it restarts them.
    pub(crate) restarts_half_of_etcd: bool,
    /// The etcd version that the tool installs with a Kubernetes version. `None` if that version selects none.
    pub(crate) etcd_release: fn(Version) -> Option<Version>,
    /// The most control-plane nodes that vote, if the datastore is not etcd.
    pub(crate) max_voters: Option<u32>,
    /// The policy for a self-hosted control plane.
    pub(crate) skew: SkewPolicy,
    /// The strategy to test as well if this one was only a guess. `None` means kubeadm.
    pub(crate) related: Option<&'static StrategyEntry>,
    /// The settings that advice may change or name, in the order in which to try them.
    pub(crate) roles: &'static [(Role, &'static str)],
    /// Finds values that the real tool rejects or ignores, given the size of the largest node pool that they apply to.
    pub(crate) check: fn(&SettingValues, u32) -> Vec<Option<ToolSettingProblem>>,
    /// Whether the tool would upgrade more nodes at once if they were all in one zone.
    pub(crate) is_limited_by_zones: fn(&SettingValues) -> bool,
    /// Changes the defaults that depend on other settings.
    pub(crate) settle_defaults: fn(&mut SettingValues),
    /// The hours that the schedule of a tool without a maintenance window leaves for the workers.
    pub(crate) open_hours: fn(&SettingValues) -> Option<Window>,
    /// The settings that a node pool may override. Empty if `pool_tool` is `None`.
    pub(crate) pool_keys: &'static [&'static str],
    pub(crate) pool_tool: Option<PoolTool>,
    /// Whether the strategy can share a cluster with the other strategies of its managed service.
    pub(crate) mixes: bool,
    /// `None` if no source was found.
    pub(crate) rollback: Option<&'static RollbackNote>,
}

impl Descriptor {
    /// Whether Karpenter, or a provider's version of it, manages the tool's nodes.
    pub(crate) fn is_karpenter(&self) -> bool {
        self.platform == Platform::EksAuto || self.name().starts_with("karpenter")
    }

    /// The defaults: a tool with its own control plane that replaces nodes, and treats all node pools alike.
    pub(in crate::strategy) const fn new(strategy: &'static StrategyEntry) -> Descriptor {
        Descriptor {
            strategy,
            platform: Platform::Own,
            evidence: StrategyEvidence::Documentation,
            replaces_nodes: true,
            is_calculated: false,
            reboots_nodes: false,
            awaits_empty_node: false,
            estimate: None,
            graceful_api_server: &[],
            keeps_control_plane_nodes: false,
            renames_pools: false,
            skips_blocked_pods: false,
            states_order: false,
            overlaps_control_plane: false,
            is_karpenter: false,
            uses_kubeadm: false,
            packaging: |_| Packaging::StaticPods,
            restart_delay: Span::ZERO,
            plane_pauses: &[],
            worker_pauses: &[],
            etcd_source: EtcdSource::Kubernetes,
            restarts_half_of_etcd: false,
            etcd_release: |version| Some(of_kubernetes(version)),
            max_voters: None,
            skew: SkewPolicy::Kubernetes,
            related: None,
            roles: &[],
            check: |_, _| Vec::new(),
            is_limited_by_zones: |_| false,
            settle_defaults: |_| {},
            open_hours: |_| None,
            pool_keys: &[],
            pool_tool: None,
            mixes: true,
            rollback: None,
        }
    }

    pub(crate) fn name(&self) -> &'static str {
        self.strategy.entry.name
    }
}

/// The high end of the range of a strategy's duration setting.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SettingEstimate {
    pub(crate) key: &'static str,
    /// The value, as TOML.
    pub(crate) slow: &'static str,
    /// That value as a clause that follows "if".
    pub(crate) phrase: &'static str,
}

/// What the model of an upgrade strategy rests on, weakest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum StrategyEvidence {
    /// The tool's documentation and source code. The real tool was never compared with the model.
    #[default]
    Documentation,
    /// Runs of the real procedure on a real cluster, on one host.
    Measured,
}

impl StrategyEvidence {
    /// The evidence as reports state it.
    pub(crate) const fn describe(self) -> &'static str {
        match self {
            StrategyEvidence::Documentation => "documentation (not compared with a real cluster)",
            StrategyEvidence::Measured => "measured (on real clusters on one host; see `rollproof guide validation`)",
        }
    }
}

/// The kind of cluster that a strategy upgrades.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Platform {
    Kops,
    Eks,
    /// EKS Auto Mode, in which AWS also manages the nodes and load balancers.
    EksAuto,
    Gke,
    Aks,
    Any,
    /// The tool sets up its own control plane.
    Own,
}

impl Platform {
    pub(crate) const fn provider(self) -> Option<ManagedProvider> {
        match self {
            Platform::Eks | Platform::EksAuto => Some(ManagedProvider::Eks),
            Platform::Gke => Some(ManagedProvider::Gke),
            Platform::Aks => Some(ManagedProvider::Aks),
            Platform::Kops | Platform::Any | Platform::Own => None,
        }
    }
}

/// What a setting controls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// How many nodes of one node pool are upgraded at a time.
    Workers,
    /// How many workers of all node pools together are upgraded at a time. 0 means all.
    AllWorkers,
    /// How many control-plane nodes are upgraded at a time.
    ControlPlane,
    /// How many nodes are added before old ones are drained.
    Surge,
    /// The time limit of a drain. 0 means none.
    DrainTimeout,
    /// The time limit of a drain, which cannot be turned off.
    DrainDeadline,
    /// The time limit of a drain that a provider sets. Advice names it, but never changes it.
    ProviderDeadline,
    /// The longest grace period that the tool gives a pod.
    Grace,
    /// How often a blocked eviction is retried, at this interval.
    DrainRetries(Span),
    /// Nodes are drained through the Eviction API only if this is true, or above 0.
    Evicts,
    /// Nodes are drained through the Eviction API only if this is false.
    SkipsEviction,
    /// A node whose drain has failed keeps running only if this is true.
    StopsOnDrainError,
    /// The time between draining a node and stopping it.
    PostDrainDelay,
    /// Whether a drain may evict pods with emptyDir volumes.
    EmptyDir,
    IgnoreDaemonSets,
}

/// The settings of the node pools that have their own.
pub(crate) type PoolValues<'v> = [(PoolId, &'v SettingValues)];

/// How to build a tool for a cluster in which node pools differ.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PoolTool {
    /// A plan whose last stage upgrades the workers. For one node pool, the last stage of another plan can replace it.
    Plan(fn(&SettingValues) -> PlanExecutor),
    /// A tool that reads the node pools' settings itself, and so cannot share a cluster with another.
    Actor(fn(&SettingValues, &PoolValues<'_>) -> Box<dyn Actor>),
}
