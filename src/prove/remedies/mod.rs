//! Maps each root cause of an upgrade problem to its fix. `rollproof run` and `rollproof check` print these fixes, and
//! `rollproof advise` tests them by simulation.
//!
//! Fixes follow standard practice rather than what merely passes the simulation. For example, a single replica gets a
//! second replica, although a long enough preStop sleep would often outlast the start of its replacement.

mod cause;
pub(super) mod change;
mod cluster;
mod network;
mod operators;
mod scenario_index;
mod subnet;
mod tolerance;
mod tool;
mod workload;

pub(super) use cause::RootCause;
pub(super) use change::SettingChange;
pub(super) use scenario_index::ScenarioIndex;

use crate::base::Collect;
use crate::base::words::listed;
use crate::world::ids::AppId;
use crate::world::spec::PodController;
use cluster::ToolAdjustment;

/// The scenario changes and manual steps that fix the root cause of a finding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Remedy {
    /// The changes that are standard practice, and so are worth applying even where one simulation does not need them.
    pub(super) best_practices: Vec<SettingChange>,
    /// Alternative sets of scenario changes to try, in order, if the problem remains. One is kept only if it helps.
    pub(super) alternatives: Vec<Vec<SettingChange>>,
    /// What the user should do if no scenario change fixes the problem. In lower case, because it follows `fix:`.
    pub(super) manual_steps: String,
}

impl Remedy {
    fn with_best_practice_changes(mut self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        for change in changes {
            if !self.best_practices.iter().any(|known| known.setting == change.setting && known.table == change.table) {
                self.best_practices.push(change);
            }
        }
        self
    }

    /// Adds one alternative fix to try, which consists of all these changes.
    fn with_alternative(mut self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        let changes = changes.into_iter().collect_vec();
        self.alternatives.extend(Some(changes).filter(|changes| !changes.is_empty()));
        self
    }

    fn with_each_as_alternative(self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        changes.into_iter().fold(self, |remedy, change| remedy.with_alternative([change]))
    }

    fn with_only_manual_steps(text: impl Into<String>) -> Remedy {
        Remedy { manual_steps: text.into(), ..Remedy::default() }
    }

    /// Describes the first fix to try, without a final full stop.
    pub(super) fn summary(&self) -> String {
        let first = Some(&self.best_practices).filter(|changes| !changes.is_empty()).or(self.alternatives.first());
        first.map_or_else(|| self.manual_steps.clone(), summarize_changes)
    }
}

/// Lists the suggested changes as a phrase for use in a sentence.
pub(super) fn summarize_changes<'c>(changes: impl IntoIterator<Item = &'c SettingChange>) -> String {
    let summaries = changes.into_iter().map(|change| change.summary.as_str());
    listed(&summaries.filter(|summary| !summary.is_empty()).collect_vec())
}

impl ScenarioIndex<'_> {
    /// The remedy for all causes of one problem, given with the main cause first. `app` is `None` for the cluster.
    pub(super) fn remedy_for_causes(&self, app: Option<AppId>, causes: &[RootCause]) -> Remedy {
        let mut remedies = causes.iter().map(|cause| self.remedy_for_cause(app, *cause));
        let main = remedies.next().unwrap_or_default();
        if app.zip(causes.first()).is_some_and(|(app, cause)| self.is_inherent_in_workload_design(app, *cause)) {
            return main;
        }
        remedies.fold(main, |all, more| {
            let all = all.with_best_practice_changes(more.best_practices);
            more.alternatives.into_iter().fold(all, Remedy::with_alternative)
        })
    }

    fn remedy_for_cause(&self, app: Option<AppId>, cause: RootCause) -> Remedy {
        match app {
            Some(app) => self.adapt_remedy_to_operator_workload(app, self.workload_remedy(app, cause)),
            None => self.cluster_wide_remedy(cause),
        }
    }

    fn empty_dir_remedy(&self) -> Remedy {
        Remedy::with_only_manual_steps("pass --delete-emptydir-data to `kubectl drain` if the data may be lost")
            .with_best_practice_changes(self.tool_setting_changes_for(ToolAdjustment::EmptyDir))
    }

    fn workload_remedy(&self, app: AppId, cause: RootCause) -> Remedy {
        let is_inherent = || self.is_inherent_in_workload_design(app, cause);
        let best_practices = || self.missing_best_practices(app);
        let protect = |text: &str| Remedy::with_only_manual_steps(text).with_best_practice_changes(best_practices());
        match cause {
            RootCause::SingleReplica | RootCause::PdbAllowsNoEviction if is_inherent() => {
                self.cannot_scale_remedy(app, cause)
            }
            RootCause::SingleReplica => protect("run two replicas on different nodes, with a PodDisruptionBudget"),
            RootCause::PdbAllowsNoEviction => self.blocking_pdb_remedy(app),
            RootCause::NoPdb | RootCause::WebhookDown => self.keep_one_pod_ready_remedy(app, cause),
            RootCause::AllPodsOnOneNode => self.colocated_pods_remedy(app),
            RootCause::PdbAwaitsPending | RootCause::Unschedulable => self.unschedulable_pods_remedy(app),
            RootCause::DrainTimeout => self.drain_timeout_remedy(app),
            RootCause::EmptyDir => self.empty_dir_remedy(),
            RootCause::PdbBypassed => self.bypassed_pdb_remedy(app),
            RootCause::NotEvicted => self.undrained_node_remedy(),
            RootCause::NoPreStop
            | RootCause::ShortPreStop
            | RootCause::PreStopUsesUpGracePeriod
            | RootCause::SidecarStopsFirst => self.pod_exits_while_serving_remedy(app),
            RootCause::CutConnections | RootCause::IgnoresSigterm => self.cut_connections_remedy(app),
            RootCause::NoReadinessProbe => {
                protect("add a readiness probe").with_best_practice_changes(self.readiness_probe_change(app))
            }
            RootCause::TransitNodeDown | RootCause::DaemonSetPod => self.requests_via_stopped_node_remedy(app, cause),
            RootCause::NoLoadBalancerTargets => self.no_healthy_lb_targets_remedy(app),
            RootCause::Overload => protect("run more replicas, or drain fewer nodes at a time")
                .with_alternative(self.one_more_replica_changes(app))
                .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime)),
            RootCause::ShortLameduck => self.short_lameduck_remedy(app),
            RootCause::StaleDnsConntrack => self.stale_conntrack_remedy(app),
            RootCause::CachedAddresses => self.stale_pod_ip_cache_remedy(app),
            RootCause::L2AnnouncedWithoutPod | RootCause::L2MovesAfterPodExit => self.vip_with_local_policy_remedy(app),
            RootCause::L2EarlyFailback => self.remedy_for_vip_announced_before_cni(app),
            RootCause::L2Failover => self.virtual_ip_failover_remedy(app),
            RootCause::NoSpareReplica => self.spare_replica_remedy(app),
            RootCause::SlowEndpointUpdate => self.longer_pre_stop_remedy(app),
            RootCause::KubeletsOnFailedApiServer => self.api_failover_remedy(),
            RootCause::SlowRecovery => self.slow_recovery_remedy(app),
            RootCause::NoSpareEtcdMember => self.etcd_quorum_loss_remedy(),
            RootCause::EvictionDenied
            | RootCause::OperatorPdbLeader
            | RootCause::OperatorPdbWaits
            | RootCause::LastVolumeCopy
            | RootCause::QuorumTooSmall
            | RootCause::QuorumUnprotected
            | RootCause::ReadyBeforeInSync
            | RootCause::LeaderChange => self.operator_remedy(app, cause),
            RootCause::PdbOverlap
            | RootCause::NoSpareAppMember
            | RootCause::PdbAwaitsReady
            | RootCause::BarePod
            | RootCause::DoNotDisrupt
            | RootCause::ManualEviction
            | RootCause::Recreate
            | RootCause::NotRecreated
            | RootCause::LocalVolume
            | RootCause::NeverReady
            | RootCause::EarlyReadiness
            | RootCause::DnsResolutionFailure
            | RootCause::BadVersion
            | RootCause::QuorumLost
            | RootCause::VersionSkew
            | RootCause::ApiDown
            | RootCause::SubnetFull
            | RootCause::UpgradeStopped
            | RootCause::OtherInvariant => Remedy::with_only_manual_steps(manual_fix(cause)),
        }
    }

    fn unschedulable_pods_remedy(&self, app: AppId) -> Remedy {
        Remedy::with_only_manual_steps("add node capacity or quota, or relax the pods' scheduling constraints")
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
            .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    fn colocated_pods_remedy(&self, app: AppId) -> Remedy {
        Remedy::with_only_manual_steps("remove the pod affinity, and spread the pods across nodes")
            .with_best_practice_changes(self.node_spread_change(app))
            .with_best_practice_changes(self.missing_best_practices(app))
    }

    fn drain_timeout_remedy(&self, app: AppId) -> Remedy {
        Remedy::with_only_manual_steps("spread the pods across nodes, or allow more evictions at a time")
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_alternative(self.node_spread_change(app))
    }

    fn bypassed_pdb_remedy(&self, app: AppId) -> Remedy {
        Remedy::with_only_manual_steps(
            "drain nodes through the Eviction API, and give replacement pods time and capacity",
        )
        .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi))
        .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
        .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
        .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    fn undrained_node_remedy(&self) -> Remedy {
        Remedy::with_only_manual_steps(
            "use a strategy that drains each node before it stops. Only client retries can hide a sudden failure",
        )
        .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi))
        .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
    }

    /// The remedy for a workload whose pods are all evicted at the same time.
    fn keep_one_pod_ready_remedy(&self, app: AppId, cause: RootCause) -> Remedy {
        // Only a PDB with an integer minAvailable can protect pods without a scale subresource, such as bare pods.
        if cause == RootCause::NoPdb && self.app(app).keeper != PodController::Controller {
            let least = self.app(app).replicas.saturating_sub(1);
            return Remedy::with_only_manual_steps(format!("add a PodDisruptionBudget with minAvailable: {least}"));
        }
        Remedy::with_only_manual_steps("keep a pod Ready with two or more replicas and a PodDisruptionBudget")
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_best_practice_changes(self.replicas_and_pdb_changes(app))
            .with_each_as_alternative(self.standalone_pdb_max_unavailable_changes(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }
}

/// The fix instructions for root causes that cannot be fixed automatically, because the workload's or cluster's owner
/// must decide what to do.
const MANUAL_FIX_INSTRUCTIONS_BY_CAUSE: &[(RootCause, &str)] = &[
    (RootCause::NoSpareAppMember, "run five members, or keep two more copies of the data than a write needs"),
    (RootCause::PdbOverlap, "change the selectors so that only one PodDisruptionBudget selects each pod"),
    (
        RootCause::PdbAwaitsReady,
        "make the pods Ready before the upgrade, or set unhealthyPodEvictionPolicy: AlwaysAllow in the \
         PodDisruptionBudget",
    ),
    (RootCause::BarePod, "run the pod in a Deployment, or delete it before the upgrade"),
    (RootCause::NotRecreated, "run the pod in a Deployment, or delete it before the upgrade"),
    (RootCause::DoNotDisrupt, "remove the annotation for the upgrade, or move the pods by hand"),
    (RootCause::ManualEviction, "relax the PodDisruptionBudget or delete the pods when their node is drained"),
    (RootCause::Recreate, "use the RollingUpdate strategy, if two versions can run at the same time"),
    (
        RootCause::LocalVolume,
        "run replicas that each have their own volume and upgrade nodes in place, or move the data to a volume that \
         other nodes can attach",
    ),
    (
        RootCause::NeverReady,
        "check the pods' image, probes and API versions; a new pod must become Ready on a new node",
    ),
    (RootCause::EarlyReadiness, "use a readiness probe that passes only once the application can serve"),
    (
        RootCause::DnsResolutionFailure,
        "run two or more cluster DNS pods on different nodes with a PodDisruptionBudget, and enable NodeLocal DNSCache",
    ),
    (RootCause::BadVersion, "release the new version as a canary, and abort if its analysis fails"),
];

fn manual_fix(cause: RootCause) -> &'static str {
    let found = MANUAL_FIX_INSTRUCTIONS_BY_CAUSE.iter().find(|(of, _)| *of == cause);
    found.map_or("change the upgrade plan, or allow this in [objective]", |(_, text)| text)
}
