//! Changes to the upgrade strategy, the node pools and the control plane.

use super::change::{self, Change, Setting};
use super::{Cause, Remedy, Survey};
use crate::base::{IntOrPercent, Span};
use crate::config::Kind;
use crate::world::ids::AppId;

/// Spare capacity to aim for when adding nodes, as a percentage of the pods' requests. An estimate.
const HEADROOM_PERCENT: u64 = 20;
/// The fewest control-plane nodes with which etcd survives the upgrade of one node.
const CONTROL_PLANE_NODES_MIN: u32 = 3;

/// The purpose of a change to the strategy's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tuning {
    /// Upgrade one worker node at a time.
    Pace,
    /// Upgrade one control-plane node at a time.
    ControlPlanePace,
    /// Add a node before draining one.
    Surge,
    /// Wait longer for a drain.
    Patience,
    /// Drain nodes, and use the Eviction API for it.
    Evict,
    /// Wait between draining a node and stopping it.
    Deregister,
    EmptyDir,
    IgnoreDaemonSets,
}

/// The value to suggest for a setting, and when.
#[derive(Clone, Copy)]
enum Target {
    Flag(bool),
    /// Lower a count or percentage to 1.
    OnlyOne,
    /// Raise a count from 0 to 1.
    AtLeastOne,
    /// Raise a delay to this many seconds.
    Delay(u64),
    /// Raise a timeout to this many seconds, unless it is 0, which means no limit.
    Timeout(u64),
}

/// The settings that an operator controls. Those that only describe a provider's behaviour, such as the EKS
/// `eviction_limit` or the GKE `drain_limit`, are deliberately absent. The durations are estimates; the delay exceeds
/// the slowest deregistration among the load balancer presets.
const TUNINGS: [(Tuning, &str, Target); 22] = [
    (Tuning::Pace, "max_unavailable", Target::OnlyOne),
    (Tuning::Pace, "workers_at_once", Target::OnlyOne),
    (Tuning::Pace, "serial", Target::OnlyOne),
    (Tuning::Pace, "parallel", Target::OnlyOne),
    (Tuning::Pace, "concurrency", Target::OnlyOne),
    (Tuning::Pace, "agent_concurrency", Target::OnlyOne),
    (Tuning::Pace, "worker_concurrency", Target::OnlyOne),
    (Tuning::ControlPlanePace, "masters_at_once", Target::OnlyOne),
    (Tuning::ControlPlanePace, "server_concurrency", Target::OnlyOne),
    (Tuning::Surge, "max_surge", Target::AtLeastOne),
    (Tuning::Patience, "drain_timeout", Target::Timeout(3600)),
    (Tuning::Patience, "node_drain_timeout", Target::Timeout(3600)),
    (Tuning::Evict, "drain", Target::Flag(true)),
    (Tuning::Evict, "drain_nodes", Target::Flag(true)),
    (Tuning::Evict, "respect_pdb", Target::Flag(true)),
    (Tuning::Evict, "cloudonly", Target::Flag(false)),
    (Tuning::Evict, "disable_eviction", Target::Flag(false)),
    (Tuning::Evict, "drain_disable_eviction", Target::Flag(false)),
    (Tuning::Deregister, "post_drain_delay", Target::Delay(180)),
    (Tuning::Deregister, "node_soak_duration", Target::Delay(180)),
    (Tuning::EmptyDir, "delete_emptydir_data", Target::Flag(true)),
    (Tuning::IgnoreDaemonSets, "ignore_daemonsets", Target::Flag(true)),
];

impl Tuning {
    fn setting(self, key: &'static str) -> Setting {
        let slower = "the upgrade takes longer";
        let (effect, cost) = match self {
            Tuning::Pace => ("upgrades one node at a time", slower),
            Tuning::ControlPlanePace => ("upgrades one control-plane node at a time", slower),
            Tuning::Surge => ("adds a node before each drain", "one more node during the upgrade"),
            Tuning::Patience => ("gives drains more time to wait for PodDisruptionBudgets", slower),
            Tuning::Evict => ("evicts a node's pods within their PodDisruptionBudgets before the node stops", slower),
            Tuning::Deregister => ("gives load balancers time to deregister a drained node before it stops", slower),
            Tuning::EmptyDir => (
                "lets `kubectl drain` evict pods with emptyDir volumes (--delete-emptydir-data)",
                "the data in those volumes is lost",
            ),
            Tuning::IgnoreDaemonSets => (
                "lets `kubectl drain` skip DaemonSet pods (--ignore-daemonsets)",
                "those pods run until the node stops",
            ),
        };
        Setting { key, effect, cost, field: "" }
    }
}

impl Survey<'_> {
    pub(super) fn of_cluster(&self, cause: Cause) -> Remedy {
        let plane = &self.plan.spec.control_plane;
        let three = (plane.replicas < CONTROL_PLANE_NODES_MIN && !plane.managed)
            .then(|| change::CONTROL_PLANE_NODES.change("cluster", CONTROL_PLANE_NODES_MIN, "3 control-plane nodes"));
        let control_plane = |manual: &str| {
            Remedy::manual(manual).standard(three.clone()).standard(self.tuning(Tuning::ControlPlanePace))
        };
        match cause {
            Cause::QuorumLost => control_plane(
                "upgrade one control-plane node at a time, and wait until its etcd member has rejoined. Five members \
                 also tolerate a failure meanwhile. Take an etcd snapshot first",
            ),
            Cause::NoSpareMember => self.spare_member(),
            Cause::ApiDown => {
                control_plane("upgrade one control-plane node at a time, and make the API load balancer check /readyz")
            }
            Cause::VersionSkew => Remedy::manual(
                "upgrade the control plane before the nodes, one minor version at a time (strategy.hops)",
            ),
            Cause::UpgradeStopped => Remedy::manual("resolve the error above, then run the upgrade again")
                .or_any(self.tuning(Tuning::IgnoreDaemonSets)),
            other => Remedy::manual(super::by_hand(other)),
        }
    }

    /// The changes with this purpose that the strategy offers and the scenario has not made yet.
    pub(super) fn tuning(&self, purpose: Tuning) -> Vec<Change> {
        let change = |(_, key, target): &(Tuning, &'static str, Target)| {
            let value = self.tuned(key, *target)?;
            let summary = format!("strategy.{key} = {value}");
            Some(purpose.setting(key).change("strategy", value, summary))
        };
        TUNINGS.iter().filter(|(of, ..)| *of == purpose).filter_map(change).collect()
    }

    /// The suggested value as TOML, if the strategy has this setting and does not meet the target yet.
    fn tuned(&self, key: &str, target: Target) -> Option<String> {
        let values = &self.plan.strategy.values;
        let kind = values.entry().settings.iter().find(|setting| setting.key == key)?.kind;
        let count = || match kind {
            Kind::IntOrPercent => Some(values.int_or_percent(key)),
            Kind::Count { .. } => Some(IntOrPercent::Int(u32::try_from(values.count(key)).unwrap_or(u32::MAX))),
            _ => None,
        };
        let nodes = self.plan.spec.pools.iter().map(|pool| pool.count).max().unwrap_or_default();
        let span = || matches!(kind, Kind::Duration { .. }).then(|| values.span(key));
        let minutes = |seconds: u64| format!("\"{}m\"", seconds / 60);
        match target {
            Target::Flag(value) => (matches!(kind, Kind::Bool) && values.flag(key) != value).then(|| value.to_string()),
            Target::OnlyOne => (count()?.of_rounding_up(nodes) > 1).then(|| "1".to_owned()),
            Target::AtLeastOne => (count()?.of_rounding_up(nodes) == 0).then(|| "1".to_owned()),
            Target::Delay(seconds) => (span()? < Span::secs(seconds)).then(|| minutes(seconds)),
            Target::Timeout(seconds) => (!span()?.is_zero() && span()? < Span::secs(seconds)).then(|| minutes(seconds)),
        }
    }

    /// More nodes in the first pool where the workload may run: enough for all pods during a drain, and at least one.
    pub(crate) fn more_nodes(&self, app: Option<AppId>) -> Option<Change> {
        let spec = &self.plan.spec;
        let allows = |pool| app.is_none_or(|app| self.plan.layout.group_allows(spec, app, Some(pool)));
        let (_, pool) = spec.pools.entries().find(|(id, pool)| (pool.runs_apps || app.is_some()) && allows(*id))?;
        let shortfall = |requested: &dyn Fn(AppId) -> u32, of_node: &dyn Fn(&crate::world::spec::PoolSpec) -> u32| {
            let pods = spec.apps.entries().map(|(id, app)| u64::from(app.replicas) * u64::from(requested(id)));
            let nodes = spec.pools.iter().filter(|pool| pool.runs_apps);
            let supply: u64 = nodes.map(|pool| u64::from(pool.count) * u64::from(of_node(pool))).sum();
            let demand = pods.sum::<u64>() * (100 + HEADROOM_PERCENT) / 100;
            demand.saturating_sub(supply).div_ceil(u64::from(of_node(pool)).max(1))
        };
        let cpu = shortfall(&|app| spec.apps[app].cpu, &|pool| pool.cpu);
        let memory = shortfall(&|app| spec.apps[app].memory, &|pool| pool.memory);
        let pods = shortfall(&|_| 1, &|pool| pool.max_pods);
        let count = u64::from(pool.count) + cpu.max(memory).max(pods) + 1;
        let summary = format!("{count} nodes in node pool {}", pool.name);
        Some(change::NODE_COUNT.change(&format!("node_pool.{}", pool.name), count, summary))
    }
}
