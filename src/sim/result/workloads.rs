//! What a run observed about each workload and its clients. Findings, advice and the comparison with runs without an
//! upgrade are derived from it. It is not part of the JSON output.

use super::downtime::Excess;
use crate::base::{Span, Time, VecMap};
use crate::observe::ObservedEvent;
use crate::observe::figures::applications::QuorumState;
use crate::observe::figures::failovers::ControlPlaneFailover;
use crate::observe::figures::harm::{RequestFailureSymptom, RiskWindow, UnreadyPeriod};
use crate::observe::figures::tasks::Kills;
use crate::observe::figures::waits::NeedWait;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::world::ids::{AppId, FaultId, GroupId};
use crate::world::spec::Spec;

/// The problems observed for one workload during a run, such as lost requests, downtime and blocked evictions.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ObservedWorkloadProblems {
    /// How long requests could fail because of this workload.
    pub(crate) time_at_risk: Span,
    pub(crate) lost_requests: u64,
    /// Whether all requests of some clients failed for a time.
    pub(crate) had_outage: bool,
    /// Each way in which requests failed, with the first trace event that shows it, longest lasting first.
    pub(crate) symptoms: Vec<(RequestFailureSymptom, ObservedEvent)>,
    /// One of the longest periods with the first of these symptoms.
    pub(crate) main_window: Option<RiskWindow>,
    /// The symptoms that only came with a period without a Ready pod.
    pub(crate) symptoms_without_pods: Vec<RequestFailureSymptom>,
    pub(crate) client_groups_at_risk: Vec<GroupId>,
    /// The most downtime that the workload causes for one client group.
    pub(crate) downtime: Span,
    /// Why its failed requests refute the run, unless they are accepted. `None` if all limits allow them.
    pub(crate) excess: Option<Excess>,
    pub(crate) exceeds_allowance: bool,
    /// Whether its requests can still fail when the run ends.
    pub(crate) is_ongoing: bool,
    /// The longest period without a Ready pod.
    pub(crate) unready: Option<UnreadyPeriod>,
    /// Whether an API server had failed before that period, and for long enough that a node can become NotReady.
    pub(crate) follows_api_failure: bool,
    /// The number of periods without a Ready pod that have ended.
    pub(crate) outages: u32,
    pub(crate) pdb_violation: Option<ObservedEvent>,
    /// Whether the pod of `pdb_violation` had waited while the drains of other nodes used up the PodDisruptionBudget.
    pub(crate) was_queued: bool,
    /// Whether every violation of a PodDisruptionBudget was a preemption, and there was one.
    pub(crate) was_preempted: bool,
    /// Whether every violation of a PodDisruptionBudget was an admitted eviction, and there was one.
    pub(crate) was_evicted: bool,
    /// When the upgrade first shut down the node of a pod whose eviction had been refused.
    pub(crate) overridden_at: Option<Time>,
    /// Whether the SIGKILL of a terminating pod has reset connections that carried requests.
    pub(crate) is_cut_by_sigkill: bool,
    pub(crate) kills: Option<Kills>,
    /// How long kube-controller-manager had no leader, if that was while a pod stopped that still got requests.
    pub(crate) leaderless: Option<Span>,
    /// If the workload is a replicated application that lost quorum: its state at the first loss, and its total time
    /// without quorum.
    pub(crate) quorum_loss: Option<(QuorumState, Span)>,
    /// The number of Ready pods at the end, if that is too few for the workload to be available.
    pub(crate) ready_pods_if_unavailable: Option<u32>,
    /// The replica count that `kubectl scale` last gave the workload.
    pub(crate) scaled_to: Option<u32>,
    /// Whether the workload is a Job whose pod failures exceeded its backoff limit.
    pub(crate) is_failed_job: bool,
    /// Whether it is a DaemonSet that has a Ready pod on every node that it may still run on, if there is any.
    pub(crate) lacks_nodes: bool,
    /// Why one of the workload's pods cannot be created or scheduled at the end of the run.
    pub(crate) pending_reason: Option<String>,
    /// Whether a ResourceQuota or LimitRange rejects a missing pod at the end of the run.
    pub(crate) is_over_quota: bool,
    /// The backend of a webhook that rejects the workload's missing pods at the end of the run, because it is down.
    pub(crate) rejected_by: Option<AppId>,
    /// The workload's main wait for another that it needs.
    pub(crate) need_wait: Option<NeedWait>,
    /// The workload's state, such as being held by a PDB, when an incomplete upgrade ended. All unset if it completed.
    pub(crate) at_stop: WorkloadStateAtRunEnd,
    pub(crate) delayed_queries: ConntrackDnsDelayDuration,
    pub(crate) revised: Option<RevisedState>,
}

/// What a runbook had changed when a workload was harmed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RevisedState {
    /// The indices of the revisions until then.
    pub(crate) revisions: Vec<usize>,
    /// The replica count that a command had set, if any.
    pub(crate) replicas: Option<u32>,
    pub(crate) scaled_at: Option<Time>,
    /// Whether it had fewer replicas than in the input.
    pub(crate) is_scaled_down: bool,
    /// The workload that has the settings of the failing pods.
    pub(crate) template: AppId,
    /// Whether the run ends with another template.
    pub(crate) is_outdated: bool,
    pub(crate) rolled_out_at: Option<Time>,
    pub(crate) is_deleted: bool,
    /// Whether its Service no longer selected its pods.
    pub(crate) is_unselected: bool,
    /// Whether the run ends without the Deployment, or without a Service that selects it.
    pub(crate) stays_removed: bool,
}

impl RevisedState {
    pub(crate) const fn unchanged(app: AppId) -> RevisedState {
        RevisedState {
            revisions: Vec::new(),
            replicas: None,
            scaled_at: None,
            is_scaled_down: false,
            template: app,
            is_outdated: false,
            rolled_out_at: None,
            is_deleted: false,
            is_unselected: false,
            stays_removed: false,
        }
    }
}

/// How long stale conntrack entries delayed queries to a DNS server. DNS clients tolerate this delay.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ConntrackDnsDelayDuration {
    pub(crate) total: Span,
    /// The part of `total` (the time with delayed DNS queries) during which nothing else put requests at risk of
    /// failing.
    pub(crate) without_other_request_loss_risk: Span,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct WorkloadStateAtRunEnd {
    /// One of the workload's pods runs on a node that the upgrade has yet to drain.
    pub(crate) awaits_drain: bool,
    pub(crate) is_held_by_pdb: bool,
    /// The tool's check rejects one of the workload's PodDisruptionBudgets, wherever its pods run.
    pub(crate) fails_pdb_check: bool,
    /// The first refused eviction of a pod that a PodDisruptionBudget protects. May be `None` although a PDB blocks,
    /// because some tools check PDBs without trying to evict.
    pub(crate) first_refused_eviction: Option<ObservedEvent>,
    /// The time since the PodDisruptionBudget last allowed an eviction, if it did so while it refused another.
    pub(crate) since_eviction: Option<Span>,
    /// Whether a drain waited while the drains of other nodes used up the PodDisruptionBudget.
    pub(crate) is_queued: bool,
    /// Whether a `do-not-disrupt` or `safe-to-evict` annotation, not necessarily this workload's, blocks the upgrade.
    pub(crate) tool_awaits_annotation: bool,
    pub(crate) has_unready_pod: bool,
    /// A replacement pod runs on a cordoned node, which the upgrade tool needs to be empty.
    pub(crate) is_on_cordoned_node: bool,
    /// An admission webhook that the workload serves rejects API writes.
    pub(crate) webhook_rejects_writes: bool,
    /// An admission webhook that the workload serves has denied an eviction that the upgrade needs.
    pub(crate) webhook_denies_evictions: bool,
}

impl ObservedWorkloadProblems {
    pub(crate) fn request_failure_severity(&self) -> Option<Severity> {
        let severity = if self.had_outage || self.quorum_loss.is_some() { Severity::Outage } else { Severity::Errors };
        (self.lost_requests > 0 || !self.time_at_risk.is_zero()).then_some(severity)
    }

    /// Whether the scenario accepts the workload's failed requests: through `--accept`, or because they stay within the
    /// workload's own limit on time at risk.
    pub(crate) fn is_loss_accepted(&self, scenario: &Scenario, app: AppId, severity: Severity) -> bool {
        let is_within = |limit: &Span| self.ready_pods_if_unavailable.is_none() && self.time_at_risk <= *limit;
        let limit = scenario.time_at_risk_limits().get(&app).filter(|_| !self.exceeds_allowance);
        scenario.criteria.accept_list.covers(app, severity) || limit.is_some_and(is_within)
    }

    /// By how much the workload exceeds its own `max_exposed`, if it does.
    pub(crate) fn own_excess(&self, scenario: &Scenario, app: AppId) -> Option<Excess> {
        let allowed = *scenario.time_at_risk_limits().get(&app)?;
        (self.time_at_risk > allowed).then_some(Excess::OwnRisk { time: self.time_at_risk, allowed })
    }

    pub(crate) fn has_streams_at_risk(&self, spec: &Spec) -> bool {
        self.client_groups_at_risk.iter().any(|group| spec.groups[*group].has_streams())
    }

    pub(crate) fn has_requests_at_risk(&self, spec: &Spec) -> bool {
        self.client_groups_at_risk.iter().any(|group| !spec.groups[*group].has_streams())
    }
}

/// The problems observed during a run, by workload. If the upgrade completed, workloads with nothing to report are
/// omitted.
pub(crate) type ProblemsByWorkload = VecMap<AppId, ObservedWorkloadProblems>;

/// How long one workload's clients were disrupted. Each figure is the highest among its groups of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClientDisruption {
    pub(crate) time_at_risk: Span,
    pub(crate) longest_outage: Span,
    pub(crate) downtime: Span,
}

impl ClientDisruption {
    pub(crate) fn merge_max(&mut self, other: ClientDisruption) {
        self.time_at_risk = self.time_at_risk.max(other.time_at_risk);
        self.longest_outage = self.longest_outage.max(other.longest_outage);
        self.downtime = self.downtime.max(other.downtime);
    }
}

/// The request failures and outages in a run, and the failovers and faults that may explain them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunClientImpact {
    /// The workloads whose clients were at risk of losing requests or had an outage.
    pub(crate) workloads: VecMap<AppId, ClientDisruption>,
    /// End of the last period in which client requests could have been dropped.
    pub(crate) at_risk_until: Time,
    /// The leader failovers and API reconnections that began during or shortly after a step of the control-plane
    /// upgrade.
    pub(crate) failovers: Vec<ControlPlaneFailover>,
    /// When the pod that a fault has hit began to terminate.
    pub(crate) hit_pod_deleted: Option<Time>,
    /// When each fault was injected, in time order.
    pub(crate) fault_injections: Vec<(FaultId, Time)>,
}
