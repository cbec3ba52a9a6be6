//! Diagnoses the problems of replicated applications and of the PodDisruptionBudgets that their operators manage.

use super::blame::Culprits;
use super::causes::{follows_override, pending_cause, violation_cause};
use super::problems::DiagnosedProblem;
use crate::base::first_some;
use crate::base::words::{counted, format_duration};
use crate::observe::figures::harm::RequestFailureSymptom;
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::operators::{drain_block, quorum_risk, underlying_cause};
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::outcome::Outcome;
use crate::sim::result::workloads::ObservedWorkloadProblems;
use crate::world::ids::AppId;
use crate::world::spec::app::{AppSpec, WorkloadKind};
use crate::world::spec::operators::VolumeReplicaDrainPolicy::{Allow, Block, Move, MoveAll};
use crate::world::spec::operators::{LeaderSwitchover, OperatorPdbPolicy, PodsSelectedByService, worst_case};

const ORDERED_START: &str =
    " If all members stop and a probe needs peers, only `podManagementPolicy: Parallel` lets them start again.";

/// How the operator of a workload blocks an upgrade that has stopped, or would block it at a later node.
pub(super) fn operator_block_cause(index: &ScenarioIndex<'_>, outcome: &Outcome, app: AppId) -> Option<RootCause> {
    let (application, at_stop) = (index.replicated_application(app)?, &outcome.problems.get(&app)?.at_stop);
    let cause_of_wait = || {
        let pending = pending_cause(index, outcome, &mut application.workloads());
        let awaits_cordon = application.leader.as_ref().is_some_and(|it| it.switchover == LeaderSwitchover::OnCordon);
        let is_healthy = pending.is_none() && !at_stop.has_unready_pod;
        Some(match application.pdb {
            OperatorPdbPolicy::PerNode(Allow) => return None,
            OperatorPdbPolicy::PerNode(Block | Move) => RootCause::LastVolumeCopy,
            OperatorPdbPolicy::PerNode(MoveAll) => RootCause::CopiesMoving,
            OperatorPdbPolicy::ByRole | OperatorPdbPolicy::Leader
                if awaits_cordon && is_healthy && !index.node_deadline_changes().is_empty() =>
            {
                RootCause::LeaderNodeSkipped
            }
            OperatorPdbPolicy::UntilInSync if pending.is_none() && at_stop.is_queued => RootCause::DrainQueue,
            OperatorPdbPolicy::None
            | OperatorPdbPolicy::ByRole
            | OperatorPdbPolicy::Leader
            | OperatorPdbPolicy::Closed
            | OperatorPdbPolicy::UntilInSync => pending.unwrap_or(RootCause::OperatorPdbWaits),
        })
    };
    // A node's storage pod cannot be evicted before the pods that mount its volumes. If one of those pods stays, its
    // workload is to blame and the storage is not.
    let mut users = application.node_storage.iter().flat_map(|storage| &storage.mounted_by);
    let is_behind_user = users.any(|user| outlasts_drain(index, outcome, *user));
    let permanent = drain_block(index, application).filter(|_| at_stop.awaits_drain || at_stop.is_held_by_pdb);
    permanent.or_else(|| if at_stop.is_held_by_pdb && !is_behind_user { cause_of_wait() } else { None })
}

/// Whether a pod of the workload was still on its node when the drain stopped.
fn outlasts_drain(index: &ScenarioIndex<'_>, outcome: &Outcome, app: AppId) -> bool {
    let causes = &outcome.upgrade.causes;
    let mut hooks = index.scenario.spec.operators.eviction_hooks.iter();
    let is_denied = causes.denial.is_some() && hooks.any(|hook| hook.workloads.contains(&app));
    let at_stop = outcome.problems.get(&app).map(|evidence| &evidence.at_stop);
    is_denied
        || causes.slow_workloads.contains(&app)
        || at_stop.is_some_and(|it| it.is_held_by_pdb || it.is_on_cordoned_node)
}

/// The causes for which a member that is Ready can be out of sync when the next one is evicted.
const LAGGING_CAUSES: [RootCause; 2] = [RootCause::ReadyBeforeInSync, RootCause::OperatorPdbOff];

/// Why the replicated application whose main workload is `app` lost its quorum, if it did.
pub(super) fn quorum_loss_cause(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> Option<RootCause> {
    let (application, (state, _)) = (index.replicated_application(app)?, evidence.quorum_loss?);
    let has_one_copy = application.node_storage.is_some() && application.data_copy_count(&index.scenario.spec) == 1;
    // A pod that has lost its process also counts as lagging, until its probe fails.
    let can_lag = !worst_case(&application.catch_up_time).is_zero()
        || application.workloads().any(|app| index.app(app).readiness.is_none())
        || evidence.symptoms.iter().any(|(symptom, _)| *symptom == RequestFailureSymptom::PodNotListening);
    let lags = can_lag && state.members_lagging > 0 && application.pdb != OperatorPdbPolicy::UntilInSync;
    Some(match quorum_risk(index, application) {
        _ if has_one_copy => RootCause::QuorumTooSmall,
        Some(cause @ (RootCause::QuorumTooSmall | RootCause::QuorumUnprotected | RootCause::OperatorPdbOff)) => cause,
        Some(_) | None if evidence.was_preempted => RootCause::Preempted,
        Some(_) | None if evidence.pdb_violation.is_some() => violation_cause(evidence),
        Some(_) | None if follows_override(evidence, &state.trace_event) => RootCause::DrainOverridden,
        Some(_) | None if lags => underlying_cause(index, application, RootCause::ReadyBeforeInSync),
        Some(_) | None if application.pdb == OperatorPdbPolicy::UntilInSync && index.lacks_zones(application) => {
            RootCause::QuorumZones
        }
        Some(_) | None => RootCause::NotEvicted,
    })
}

/// The cause of a loss of quorum that needed a fault. `cause` is what the run alone suggests.
pub(super) fn quorum_cause_under_fault(
    index: &ScenarioIndex<'_>,
    app: AppId,
    cause: RootCause,
    culprits: &Culprits<'_>,
) -> RootCause {
    let risk = index.replicated_application(app).and_then(|application| quorum_risk(index, application));
    let is_only_symptom = cause == RootCause::NotEvicted || LAGGING_CAUSES.contains(&cause) && risk != Some(cause);
    match culprits.0[..] {
        _ if !is_only_symptom => cause,
        _ if culprits.any(|fault| fault.is_zonal) => RootCause::QuorumZones,
        [_] => RootCause::NoSpareAppMember,
        // The quorum is also lost with one fault less, so a spare member would not save it.
        _ => RootCause::InjectedFault,
    }
}

/// Returns the root cause of failed requests to a replicated application, such as a database, if the cause is specific
/// to replication, such as a leader change. Otherwise returns `None`.
pub(super) fn request_failure_cause(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
    symptom: RequestFailureSymptom,
) -> Option<RootCause> {
    use RequestFailureSymptom::{
        ConnectionsClosed, DeletedPodStopped, Dns, NoEndpoints, NoHealthyTargets, NodeOrLoadBalancer, Overload,
        PodFailed, PodNotListening, ServerError, StaleDnsCache, StaleDnsConntrack,
    };
    let application = index.replicated_application(app)?;
    let members: u32 = application.members.iter().map(|app| index.app(*app).replicas).sum();
    let leader_change = application.leader.as_ref().filter(|_| members > 1).map(|_| RootCause::LeaderChange);
    match symptom {
        ServerError if members == 1 => Some(RootCause::SingleReplica),
        ServerError if evidence.unready.is_some() && evidence.quorum_loss.is_none() => {
            Some(if index.pdb_protects_a_pod(app) { RootCause::NotEvicted } else { RootCause::NoPdb })
        }
        ServerError => first_some([
            quorum_loss_cause(index, app, evidence),
            leader_change,
            quorum_risk(index, application),
            Some(RootCause::NotEvicted),
        ]),
        NoEndpoints | NoHealthyTargets | DeletedPodStopped | ConnectionsClosed => leader_change.filter(|_| {
            application.roles_selected_by_service() == PodsSelectedByService::Leader && evidence.unready.is_none()
        }),
        PodNotListening | PodFailed | NodeOrLoadBalancer | Overload | StaleDnsConntrack | StaleDnsCache | Dns => None,
    }
}

/// Says how many members a lost quorum had. `None` for other problems.
pub(super) fn quorum_details(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Option<String> {
    let (cause, application) = (*problem.causes.first()?, index.replicated_application(app)?);
    let (state, _) = problem.evidence.quorum_loss.filter(|_| problem.severity == Severity::Outage)?;
    let lagging = (LAGGING_CAUSES.contains(&cause) && state.members_lagging > 0).then(|| {
        let catch_up = worst_case(&application.catch_up_time);
        let pods_were = match state.members_lagging {
            1 => "1 pod was".to_owned(),
            count => format!("{} were", counted(count.into(), "pod")),
        };
        if catch_up.is_zero() {
            return format!(" {pods_were} Ready but not serving.");
        }
        let time = format_duration(catch_up.as_secs_f64());
        format!(" {pods_were} Ready but not in sync; catching up takes up to {time}.")
    });
    let lagging = lagging.unwrap_or_default();
    let may_deadlock = cause == RootCause::QuorumUnprotected && starts_in_order(index.app(app));
    let deadlock = if may_deadlock { ORDERED_START } else { "" };
    if has_lost_last_copy(index, app, &problem.evidence) {
        return Some(format!("Some data had no copy in sync.{lagging}{deadlock}"));
    }
    Some(format!("The quorum needs {} and had {}.{lagging}{deadlock}", state.members_needed, state.members_up))
}

/// Whether an application that also needs a majority has lost the last copy of some data, and not that majority.
pub(super) fn has_lost_last_copy(index: &ScenarioIndex<'_>, app: AppId, evidence: &ObservedWorkloadProblems) -> bool {
    let voters = index.replicated_application(app).into_iter().flat_map(|application| &application.voters);
    let voter_count: u32 = voters.map(|voter| index.app(*voter).replicas).sum();
    voter_count > 1 && evidence.quorum_loss.is_some_and(|(state, _)| state.members_needed == 1)
}

fn starts_in_order(app: &AppSpec) -> bool {
    app.kind == WorkloadKind::StatefulSet { parallel: false } && app.readiness.is_some()
}
