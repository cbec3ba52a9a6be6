//! Suggested changes to the upgrade strategy, the node pools and the control plane.

use super::change::{self, SettingChange, TunableSetting};
use super::{Remedy, RootCause, ScenarioIndex};
use crate::base::{Collect, IntOrPercent, Span};
use crate::config::SettingKind;
use crate::world::ids::AppId;

/// Spare capacity to aim for when adding nodes, as a percentage of the pods' requests. An estimate.
const NODE_CAPACITY_HEADROOM_PERCENT: u64 = 20;
/// The fewest control-plane nodes with which etcd keeps its quorum while one node is upgraded.
const CONTROL_PLANE_NODES_MIN: u32 = 3;

/// What a suggested change to the upgrade tool's settings should achieve, such as upgrading one node at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ToolAdjustment {
    OneWorkerAtATime,
    OneControlPlaneNodeAtATime,
    /// Add a node before draining one.
    Surge,
    LongerDrainTimeout,
    /// Drain nodes through the Eviction API, so that PodDisruptionBudgets are respected.
    UseEvictionApi,
    /// Wait between draining a node and stopping it.
    PostDrainDelay,
    EmptyDir,
    IgnoreDaemonSets,
}

/// How a suggested fix changes a setting of the upgrade tool, such as lowering `max_unavailable` to 1.
#[derive(Clone, Copy)]
enum SettingValueSuggestion {
    Flag(bool),
    /// Lower a count or percentage to 1.
    LowerToOne,
    /// Raise a count from 0 to 1.
    AtLeastOne,
    /// Raise a delay to this many seconds.
    DelaySecs(u64),
    /// Raise a timeout to this many seconds, unless it is 0, which means no limit.
    TimeoutSecs(u64),
}

/// The upgrade tool settings that a fix can suggest, each with its purpose and suggested value. Settings that an
/// administrator cannot change, such as the EKS `eviction_limit` or the GKE `drain_limit`, are deliberately absent. The
/// durations are estimates. The delay after a drain is longer than any load balancer preset takes to deregister a node.
const UPGRADE_TOOL_SETTING_SUGGESTIONS: [(ToolAdjustment, &str, SettingValueSuggestion); 22] = [
    (ToolAdjustment::OneWorkerAtATime, "max_unavailable", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "workers_at_once", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "serial", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "parallel", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "concurrency", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "agent_concurrency", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneWorkerAtATime, "worker_concurrency", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneControlPlaneNodeAtATime, "masters_at_once", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::OneControlPlaneNodeAtATime, "server_concurrency", SettingValueSuggestion::LowerToOne),
    (ToolAdjustment::Surge, "max_surge", SettingValueSuggestion::AtLeastOne),
    (ToolAdjustment::LongerDrainTimeout, "drain_timeout", SettingValueSuggestion::TimeoutSecs(3600)),
    (ToolAdjustment::LongerDrainTimeout, "node_drain_timeout", SettingValueSuggestion::TimeoutSecs(3600)),
    (ToolAdjustment::UseEvictionApi, "drain", SettingValueSuggestion::Flag(true)),
    (ToolAdjustment::UseEvictionApi, "drain_nodes", SettingValueSuggestion::Flag(true)),
    (ToolAdjustment::UseEvictionApi, "respect_pdb", SettingValueSuggestion::Flag(true)),
    (ToolAdjustment::UseEvictionApi, "cloudonly", SettingValueSuggestion::Flag(false)),
    (ToolAdjustment::UseEvictionApi, "disable_eviction", SettingValueSuggestion::Flag(false)),
    (ToolAdjustment::UseEvictionApi, "drain_disable_eviction", SettingValueSuggestion::Flag(false)),
    (ToolAdjustment::PostDrainDelay, "post_drain_delay", SettingValueSuggestion::DelaySecs(180)),
    (ToolAdjustment::PostDrainDelay, "node_soak_duration", SettingValueSuggestion::DelaySecs(180)),
    (ToolAdjustment::EmptyDir, "delete_emptydir_data", SettingValueSuggestion::Flag(true)),
    (ToolAdjustment::IgnoreDaemonSets, "ignore_daemonsets", SettingValueSuggestion::Flag(true)),
];

impl ToolAdjustment {
    fn describe_setting_effect_and_cost(self, setting_key: &'static str) -> TunableSetting {
        let slower = "the upgrade takes longer";
        let (effect, cost) = match self {
            ToolAdjustment::OneWorkerAtATime => ("upgrades one node at a time", slower),
            ToolAdjustment::OneControlPlaneNodeAtATime => ("upgrades one control-plane node at a time", slower),
            ToolAdjustment::Surge => ("adds a node before each drain", "one more node during the upgrade"),
            ToolAdjustment::LongerDrainTimeout => ("gives drains more time to wait for PodDisruptionBudgets", slower),
            ToolAdjustment::UseEvictionApi => {
                ("evicts a node's pods within their PodDisruptionBudgets before the node stops", slower)
            }
            ToolAdjustment::PostDrainDelay => {
                ("gives load balancers time to deregister a drained node before it stops", slower)
            }
            ToolAdjustment::EmptyDir => (
                "lets `kubectl drain` evict pods with emptyDir volumes (--delete-emptydir-data)",
                "the data in those volumes is lost",
            ),
            ToolAdjustment::IgnoreDaemonSets => (
                "lets `kubectl drain` skip DaemonSet pods (--ignore-daemonsets)",
                "those pods run until the node stops",
            ),
        };
        TunableSetting { key: setting_key, effect, cost, manifest_field: "" }
    }
}

impl ScenarioIndex<'_> {
    pub(super) fn cluster_wide_remedy(&self, cause: RootCause) -> Remedy {
        let control_plane = |manual: &str| {
            Remedy::with_only_manual_steps(manual)
                .with_best_practice_changes(self.control_plane_size_change(CONTROL_PLANE_NODES_MIN))
                .with_best_practice_changes(self.tool_setting_changes_for(ToolAdjustment::OneControlPlaneNodeAtATime))
        };
        match cause {
            RootCause::QuorumLost => control_plane(
                "upgrade one control-plane node at a time, and wait until its etcd member has rejoined. Five members \
                 also tolerate a failure meanwhile. Take an etcd snapshot first",
            ),
            RootCause::NoSpareEtcdMember => self.etcd_quorum_loss_remedy(),
            RootCause::ApiDown => {
                control_plane("upgrade one control-plane node at a time, and make the API load balancer check /readyz")
            }
            RootCause::VersionSkew => Remedy::with_only_manual_steps(
                "upgrade the control plane before the nodes, one minor version at a time (strategy.hops)",
            ),
            RootCause::SubnetFull => self.full_subnet_remedy(),
            RootCause::UpgradeStopped => {
                Remedy::with_only_manual_steps("resolve the error above, then run the upgrade again")
                    .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::IgnoreDaemonSets))
            }
            other => Remedy::with_only_manual_steps(super::manual_fix(other)),
        }
    }

    /// Raises the control plane to this many nodes. `None` if it has that many already or is managed.
    pub(super) fn control_plane_size_change(&self, nodes: u32) -> Option<SettingChange> {
        let (plane, summary) = (&self.scenario.spec.control_plane, format!("{nodes} control-plane nodes"));
        (plane.replicas < nodes && !plane.managed)
            .then(|| change::CONTROL_PLANE_NODES_SETTING.change_to("cluster", nodes, summary))
    }

    /// Returns changes to the upgrade tool's settings that achieve `adjustment`, such as `max_unavailable = 1`. Skips
    /// settings that the tool lacks or that already have a suitable value.
    pub(super) fn tool_setting_changes_for(&self, adjustment: ToolAdjustment) -> Vec<SettingChange> {
        let change = |(_, key, target): &(ToolAdjustment, &'static str, SettingValueSuggestion)| {
            let value = self.suggested_toml_for_upgrade_tool_setting(key, *target)?;
            let summary = format!("strategy.{key} = {value}");
            Some(adjustment.describe_setting_effect_and_cost(key).change_to("strategy", value, summary))
        };
        UPGRADE_TOOL_SETTING_SUGGESTIONS.iter().filter(|(of, ..)| *of == adjustment).filter_map(change).collect_vec()
    }

    /// Whether the upgrade strategy has a setting `key`, such as `max_surge`, whose value is more than one node.
    pub(super) fn is_upgrade_tool_setting_above_one_node(&self, key: &str) -> bool {
        self.suggested_toml_for_upgrade_tool_setting(key, SettingValueSuggestion::LowerToOne).is_some()
    }

    /// The value to suggest for the strategy setting `key`, as TOML. `None` if it is absent or needs no change.
    fn suggested_toml_for_upgrade_tool_setting(&self, key: &str, suggestion: SettingValueSuggestion) -> Option<String> {
        use SettingValueSuggestion::{AtLeastOne, DelaySecs, Flag, LowerToOne, TimeoutSecs};
        let values = &self.scenario.strategy.values;
        let kind = values.entry().settings.iter().find(|setting| setting.key == key)?.kind;
        let count = || match kind {
            SettingKind::IntOrPercent => Some(values.int_or_percent(key)),
            SettingKind::Count { .. } => Some(IntOrPercent::Int(u32::try_from(values.count(key)).unwrap_or(u32::MAX))),
            _ => None,
        };
        let nodes = self.scenario.spec.pools.iter().map(|pool| pool.count).max().unwrap_or_default();
        let span = || matches!(kind, SettingKind::Duration { .. }).then(|| values.span(key));
        let minutes = |seconds: u64| format!("\"{}m\"", seconds / 60);
        match suggestion {
            Flag(value) => (matches!(kind, SettingKind::Bool) && values.flag(key) != value).then(|| value.to_string()),
            LowerToOne => (count()?.of_rounding_up(nodes) > 1).then(|| "1".to_owned()),
            AtLeastOne => (count()?.of_rounding_up(nodes) == 0).then(|| "1".to_owned()),
            DelaySecs(seconds) => (span()? < Span::secs(seconds)).then(|| minutes(seconds)),
            TimeoutSecs(seconds) => (!span()?.is_zero() && span()? < Span::secs(seconds)).then(|| minutes(seconds)),
        }
    }

    /// Suggests adding enough nodes (at least one) for all pods to fit during a drain. They go in the first node pool
    /// on which the workload can run.
    pub(crate) fn grow_node_pool_change(&self, app: Option<AppId>) -> Option<SettingChange> {
        let spec = &self.scenario.spec;
        let allows =
            |pool| app.is_none_or(|app| self.scenario.layout.node_group_allows_workload(spec, app, Some(pool)));
        let (_, pool) = spec.pools.entries().find(|(id, pool)| (pool.runs_apps || app.is_some()) && allows(*id))?;
        let shortfall = |requested: &dyn Fn(AppId) -> u32, of_node: &dyn Fn(&crate::world::spec::PoolSpec) -> u32| {
            let pods = spec.apps.entries().map(|(id, app)| u64::from(app.replicas) * u64::from(requested(id)));
            let nodes = spec.pools.iter().filter(|pool| pool.runs_apps);
            let supply: u64 = nodes.map(|pool| u64::from(pool.count) * u64::from(of_node(pool))).sum();
            let demand = pods.sum::<u64>() * (100 + NODE_CAPACITY_HEADROOM_PERCENT) / 100;
            demand.saturating_sub(supply).div_ceil(u64::from(of_node(pool)).max(1))
        };
        let cpu = shortfall(&|app| spec.apps[app].cpu, &|pool| pool.cpu);
        let memory = shortfall(&|app| spec.apps[app].memory, &|pool| pool.memory);
        let pods = shortfall(&|_| 1, &|pool| pool.max_pods);
        let count = u64::from(pool.count) + cpu.max(memory).max(pods) + 1;
        let summary = format!("{count} nodes in node pool {}", pool.name);
        Some(change::NODE_COUNT_SETTING.change_to(&format!("node_pool.{}", pool.name), count, summary))
    }
}
