//! Suggested changes to the upgrade tool's settings, found by the roles that each strategy declares.

use super::change::{SettingChange, ToolChange, ToolValue};
use super::scenario_index::ScenarioIndex;
use super::setting::TunableSetting;
use crate::base::{Collect, IntOrPercent, Span};
use crate::config::SettingValues;
use crate::strategy::entry::descriptor::{Platform, Role};
use crate::strategy::layers::rollback::RESPECT_PDB_KEY;
use crate::strategy::providers::aks::SPOT;
use crate::world::ids::AppId;

/// The drain timeout to suggest, in minutes. An estimate.
const DRAIN_MINS: u64 = 60;
/// What a suggested drain timeout adds to the slowest pod's task, in minutes. An estimate.
const DRAIN_MARGIN_MINS: u64 = 30;
/// The delay after a drain to suggest, in minutes. An estimate: longer than any load balancer preset takes to
/// deregister a node.
const DELAY_MINS: u64 = 3;
/// The setting for a Karpenter NodePool's `terminationGracePeriod`.
const NODE_DEADLINE_KEY: &str = "termination_grace_period";

/// What a suggested change to the upgrade tool's settings should achieve, such as upgrading one node at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ToolAdjustment {
    OneWorkerAtATime,
    OneControlPlaneNodeAtATime,
    /// Add a node before draining one.
    Surge,
    /// Limit the life of a Karpenter node after its deletion.
    NodeDeadline,
    LongerDrainTimeout,
    /// Let each pod have its own grace period.
    LongerGrace,
    /// Drain nodes through the Eviction API, so that PodDisruptionBudgets are respected.
    UseEvictionApi,
    /// Leave a node running if its drain has failed.
    StopOnDrainError,
    /// Wait between draining a node and stopping it.
    PostDrainDelay,
    EmptyDir,
    IgnoreDaemonSets,
}

impl ToolAdjustment {
    /// Whether a setting with this role can achieve the adjustment.
    fn uses(self, role: Role) -> bool {
        match role {
            Role::Workers | Role::AllWorkers => self == Self::OneWorkerAtATime,
            Role::ControlPlane => self == Self::OneControlPlaneNodeAtATime,
            Role::Surge => self == Self::Surge,
            Role::DrainTimeout => matches!(self, Self::LongerDrainTimeout | Self::NodeDeadline),
            Role::DrainDeadline | Role::DrainRetries(_) => self == Self::LongerDrainTimeout,
            Role::ProviderDeadline => false,
            Role::Grace => self == Self::LongerGrace,
            Role::Evicts | Role::SkipsEviction => self == Self::UseEvictionApi,
            Role::StopsOnDrainError => self == Self::StopOnDrainError,
            Role::PostDrainDelay => self == Self::PostDrainDelay,
            Role::EmptyDir => self == Self::EmptyDir,
            Role::IgnoreDaemonSets => self == Self::IgnoreDaemonSets,
        }
    }

    fn change(self, pool: Option<&str>, key: &'static str, value: ToolValue) -> SettingChange {
        let slower = "the upgrade takes longer";
        let (effect, cost) = match self {
            ToolAdjustment::OneWorkerAtATime => ("upgrades one node at a time", slower),
            ToolAdjustment::OneControlPlaneNodeAtATime => ("upgrades one control-plane node at a time", slower),
            ToolAdjustment::Surge => ("adds a node before each drain", "one more node during the upgrade"),
            ToolAdjustment::NodeDeadline => (
                "lets Karpenter taint a node on which a PodDisruptionBudget allows no eviction",
                "after that time, pods are deleted despite PodDisruptionBudgets and do-not-disrupt",
            ),
            ToolAdjustment::LongerDrainTimeout => {
                ("gives drains more time to wait for pods and PodDisruptionBudgets", slower)
            }
            ToolAdjustment::LongerGrace => ("gives pods their whole grace period", slower),
            ToolAdjustment::UseEvictionApi => {
                ("evicts a node's pods within their PodDisruptionBudgets before the node stops", slower)
            }
            ToolAdjustment::StopOnDrainError => (
                "keeps a node running after a failed drain, as `kops rolling-update cluster` does",
                "the upgrade then stops",
            ),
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
        let setting = TunableSetting { key, effect, cost, manifest_field: "" };
        ToolChange { pool: pool.map(str::to_owned), setting, value }.stated()
    }
}

impl ScenarioIndex<'_> {
    /// Returns changes to the upgrade tools' settings that achieve `adjustment`, such as `max_unavailable = 1`: first
    /// in `[strategy]`, then in each node pool that overrides the setting or has its own tool.
    pub(super) fn tool_setting_changes_for(&self, adjustment: ToolAdjustment) -> Vec<SettingChange> {
        let rolls_back = self.scenario.plan.rollback.is_some() || self.scenario.plan.strategy.rolls_back();
        let achieves = |(role, key): &&(Role, &str)| adjustment.uses(*role) && (rolls_back || *key != RESPECT_PDB_KEY);
        let mut changes = Vec::new();
        for &(role, key) in self.scenario.plan.strategy.descriptor().roles.iter().filter(achieves) {
            let value = self.shared_value(adjustment, role, key);
            changes.extend(value.map(|value| adjustment.change(None, key, value)));
        }
        for (id, pool) in self.scenario.spec.pools.entries().filter(|(_, pool)| pool.upgrade) {
            let Some(own) = self.scenario.plan.pool_strategies.iter().find(|own| own.pool == id) else { continue };

            for &(role, key) in own.tool.roles.iter().filter(achieves) {
                let value =
                    self.suggest(&own.values, adjustment, role, key, pool.count).filter(|_| own.keys.contains(&key));
                changes.extend(value.map(|value| adjustment.change(Some(&pool.name), key, value)));
            }
        }
        changes
    }

    /// Sets `terminationGracePeriod` in the Karpenter NodePools that have none.
    pub(crate) fn node_deadline_changes(&self) -> Vec<SettingChange> {
        let mut changes = self.tool_setting_changes_for(ToolAdjustment::NodeDeadline);
        for change in &mut changes {
            change.summary += " (terminationGracePeriod in the NodePool)";
        }
        changes
    }

    /// Whether the upgrade strategy has a setting `key`, such as `max_surge`, whose value is more than one node.
    pub(super) fn exceeds_one_node(&self, key: &str) -> bool {
        self.shared_value(ToolAdjustment::OneWorkerAtATime, Role::Workers, key).is_some()
    }

    /// Whether the tool already drains the workload's nodes through the Eviction API.
    pub(crate) fn drains_nodes_of(&self, app: AppId) -> bool {
        let has_drain = self.scenario.drain_limit(app).is_some() && self.scenario.runbook().is_none();
        has_drain && self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi).is_empty()
    }

    /// What to do if a tool that usually drains nodes leaves some pods on them by design.
    pub(super) fn fix_for_skipped_pods(&self) -> Option<&'static str> {
        let (spec, strategy, own) =
            (&self.scenario.spec, &self.scenario.plan.strategy, &self.scenario.plan.pool_strategies);
        let shared = (strategy.descriptor(), &strategy.values);
        let mut tools = own.iter().map(|pool| (*pool.tool, &pool.values)).chain([shared]);
        let drained = spec.apps.ids().filter(|app| !self.app(*app).is_daemon());
        let layouts = drained.map(|app| self.scenario.spec.layout.workload_layout(app)).collect_vec();
        tools.find_map(|(tool, values)| {
            if tool.is_karpenter && layouts.iter().any(|it| it.tolerates_karpenter) {
                Some("remove any toleration that matches karpenter.sh/disrupted: Karpenter never evicts such pods")
            } else if tool.pool_keys.contains(&SPOT.key) && values.get(SPOT) {
                Some("run the pods in a regular node pool: AKS does not drain a Spot pool")
            } else if matches!(tool.platform, Platform::Eks | Platform::Gke | Platform::Aks)
                && layouts.iter().any(|it| it.tolerates_cordon)
            {
                Some(
                    "remove any toleration that matches node.kubernetes.io/unschedulable: an evicted pod returns to \
                     the drained node (a PodEvictionFailure on EKS)",
                )
            } else {
                None
            }
        })
    }

    /// The value to suggest for `key` in `[strategy]`. `None` if it needs no change or applies to no node.
    fn shared_value(&self, adjustment: ToolAdjustment, role: Role, key: &str) -> Option<ToolValue> {
        let (spec, strategy, own) =
            (&self.scenario.spec, &self.scenario.plan.strategy, &self.scenario.plan.pool_strategies);
        let pools = spec
            .pools
            .entries()
            .filter(|(id, _)| !self.scenario.pool_overrides(*id, key))
            .map(|(_, pool)| pool)
            .collect_vec();
        let drains_control_plane = !spec.control_plane.managed && !matches!(role, Role::Workers | Role::Surge);
        if !own.is_empty() && !drains_control_plane && !pools.iter().any(|pool| pool.upgrade) {
            return None;
        }
        let nodes = match role == Role::AllWorkers {
            true => pools.iter().filter(|pool| pool.upgrade).map(|pool| pool.count).sum(),
            false => pools.iter().map(|pool| pool.count).max().unwrap_or_default(),
        };
        self.suggest(&strategy.values, adjustment, role, key, nodes)
    }

    /// The drain timeout to suggest, in minutes. Long tasks on one node may have to finish in turn, so a timeout that
    /// covers only one of them is doubled.
    fn drain_mins(&self, current: Option<Span>) -> u64 {
        let slowest = self.scenario.spec.apps.ids().map(|app| self.app(app).finish_time()).max().unwrap_or_default();
        let needed = whole_mins(slowest) + DRAIN_MARGIN_MINS;
        let has_long_tasks = needed > DRAIN_MINS || !self.scenario.spec.longest_task().is_zero();
        let doubled = current.map(whole_mins).filter(|mins| has_long_tasks && *mins >= needed).map(|mins| mins * 2);
        doubled.unwrap_or(needed).max(DRAIN_MINS)
    }

    /// The value to suggest for `key`. A percentage is one of `nodes`. `None` if the setting needs no change,
    /// or if a custom strategy has no such setting of a suitable kind.
    fn suggest(
        &self,
        values: &SettingValues,
        adjustment: ToolAdjustment,
        role: Role,
        key: &str,
        nodes: u32,
    ) -> Option<ToolValue> {
        let (flag, span, amount) =
            (values.find::<bool>(key), values.find::<Span>(key), values.find::<IntOrPercent>(key));
        let count = super::pace::amount(values, key).map(|amount| amount.of_rounding_up(nodes));
        let raise = |mins: u64| (span? < Span::mins(mins)).then_some(ToolValue::Minutes(mins));
        let one = ToolValue::Count(1);
        if adjustment == ToolAdjustment::NodeDeadline {
            return raise(self.drain_mins(span)).filter(|_| key == NODE_DEADLINE_KEY && span == Some(Span::ZERO));
        }
        match role {
            Role::Workers | Role::ControlPlane => (count? > 1).then_some(one),
            Role::AllWorkers => (count? != 1 && nodes > 1).then_some(one),
            Role::Surge => (count? == 0).then_some(one),
            Role::DrainTimeout if span?.is_zero() => None,
            Role::DrainTimeout | Role::DrainDeadline => raise(self.drain_mins(span)),
            Role::ProviderDeadline => None,
            Role::Grace => raise(whole_mins(self.scenario.spec.apps.iter().map(|app| app.grace).max()?)),
            Role::DrainRetries(interval) => {
                let retries = Span::mins(self.drain_mins(None)).as_nanos() / interval.as_nanos();
                (u64::from(count?) < retries).then_some(ToolValue::Count(retries))
            }
            Role::PostDrainDelay => raise(DELAY_MINS),
            Role::Evicts if amount.is_some() => (count? == 0).then_some(one),
            Role::Evicts | Role::StopsOnDrainError | Role::EmptyDir | Role::IgnoreDaemonSets => {
                (!flag?).then_some(ToolValue::Flag(true))
            }
            Role::SkipsEviction => flag?.then_some(ToolValue::Flag(false)),
        }
    }
}

fn whole_mins(span: Span) -> u64 {
    span.as_nanos().div_ceil(Span::mins(1).as_nanos())
}
