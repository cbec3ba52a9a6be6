//! Chooses the root cause of a workload's problem, from the evidence of one run and the workload's settings.

use super::{needs, operators};
use crate::base::{Collect, Span};
use crate::observe::ObservedEvent;
use crate::observe::figures::harm::{RequestFailureSymptom, UnreadyPeriod};
use crate::search::catalog;
use crate::search::catalog::rule::{Property, RootCause};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::outcome::{Outcome, UpgradeResult};
use crate::sim::result::workloads::{ObservedWorkloadProblems, WorkloadStateAtRunEnd};
use crate::strategy::machinery::shell::kubectl_drain_settings;
use crate::world::ids::AppId;
use crate::world::messages::fact::Fact;
use crate::world::spec::app::{OnSigterm, PodController, RolloutKind, Spread};
use crate::world::spec::cluster::OnDown;
use crate::world::spec::operators::worst_case;

/// The longest time from a fault to its first harm. An estimate: twice the time for which the node lifecycle controller
/// waits for a silent node.
pub(super) const FAULT_HARM_DELAY: Span = Span::secs(100);
/// The longest time for which a replacement pod waits for its node, its volume and its image. An estimate that covers
/// a forced detach.
const REPLACEMENT_DELAY: Span = Span::mins(10);

pub(super) fn bypass_cause(index: &ScenarioIndex<'_>, app: AppId, evidence: &ObservedWorkloadProblems) -> RootCause {
    if is_scaled_to_zero(evidence) {
        return RootCause::ScaledToZero;
    }
    if evidence.was_preempted {
        return RootCause::Preempted;
    }
    rollout_cause(index, app, evidence, evidence.pdb_violation).unwrap_or_else(|| violation_cause(evidence))
}

/// Why pods were removed in violation of their PodDisruptionBudget, if neither a rollout nor a preemption did it.
pub(super) const fn violation_cause(evidence: &ObservedWorkloadProblems) -> RootCause {
    // After a runbook has changed the workload, that change is why the status was wrong.
    if evidence.was_evicted && evidence.revised.is_none() { RootCause::StalePdbStatus } else { RootCause::PdbBypassed }
}

/// Whether the tool had stopped the node of a pod that it could not evict, shortly before `harm` began.
pub(super) fn follows_override(evidence: &ObservedWorkloadProblems, harm: &ObservedEvent) -> bool {
    evidence.overridden_at.is_some_and(|at| (at..=at + FAULT_HARM_DELAY).contains(&harm.at))
}

/// Why a PodDisruptionBudget over `apps` waits, if one of their pods is Pending.
pub(super) fn pending_cause(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    apps: &mut dyn Iterator<Item = AppId>,
) -> Option<RootCause> {
    let pending = apps.filter_map(|app| Some((app, outcome.problems.get(&app)?)));
    let pending = pending.filter(|(_, evidence)| evidence.pending_reason.is_some()).collect_vec();
    if pending.iter().any(|(app, _)| index.app(*app).volume.is_some_and(|volume| volume.on_node)) {
        return Some(RootCause::PdbAwaitsLocalVolume);
    }
    let is_over_quota = pending.iter().map(|(_, evidence)| evidence.is_over_quota).max()?;
    Some(if is_over_quota { RootCause::PdbAwaitsQuota } else { RootCause::PdbAwaitsPending })
}

/// Whether the PodDisruptionBudget has allowed evictions during the drain, the last so recently that its replacement
/// may still be starting.
fn is_replacing(index: &ScenarioIndex<'_>, app: AppId, at_stop: &WorkloadStateAtRunEnd) -> bool {
    let spec = index.app(app);
    let probing = spec.readiness.map_or(Span::ZERO, |probe| probe.initial_delay + probe.period);
    let longest = spec.grace + worst_case(&spec.start_up) + probing + REPLACEMENT_DELAY;
    at_stop.since_eviction.is_some_and(|waited| waited <= longest)
}

/// How a workload blocks an upgrade that has stopped, or would block it once the drains reach its nodes.
pub(super) fn blocking_cause(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    app: AppId,
    pdbs_block: bool,
) -> Option<RootCause> {
    let (spec, at_stop) = (index.app(app), &outcome.problems.get(&app)?.at_stop);
    if at_stop.webhook_rejects_writes {
        return Some(RootCause::WebhookDown);
    }
    if at_stop.webhook_denies_evictions {
        return Some(RootCause::EvictionDenied);
    }
    if needs::cannot_stop(&outcome.problems[&app]) {
        return Some(RootCause::NeedDown);
    }
    if index.has_operator_pdb(app)
        && pdbs_block
        && let Some(cause) = operators::operator_block_cause(index, outcome, app)
    {
        return Some(cause);
    }
    let is_denied = outcome.problems.values().any(|evidence| evidence.at_stop.webhook_denies_evictions);
    if is_denied && index.scenario.spec.operators.eviction_hooks.iter().any(|hook| hook.workloads.contains(&app)) {
        return None;
    }
    let is_awaited = index.app(app).completes() && at_stop.is_held_by_pdb && index.pdbs(app).len() == 1;
    if is_awaited || outcome.upgrade.causes.slow_workloads.contains(&app) {
        return Some(RootCause::TaskOutlastsDrain);
    }
    if spec.is_daemon() || !(at_stop.awaits_drain || at_stop.is_held_by_pdb) {
        return permanent_pdb_block_cause(index, app).filter(|_| at_stop.fails_pdb_check);
    }
    let pods = index.scenario.spec.layout.workload_layout(app);
    let drain = kubectl_drain_settings(&index.scenario.plan.strategy.values)
        .or_else(|| outcome.upgrade.runbook_stop.as_ref()?.drain);
    let drain = drain.filter(|_| matches!(outcome.upgrade.result, UpgradeResult::Failed | UpgradeResult::Stalled));
    let peers = || index.pdbs(app).iter().flat_map(|budget| &budget.apps).copied();
    let is_unready = |peer| outcome.problems.get(&peer).is_some_and(|it| it.at_stop.has_unready_pod);
    let is_rejected = |peer| outcome.problems.get(&peer).is_some_and(|it| it.rejected_by.is_some());
    let waiting = || match pending_cause(index, outcome, &mut peers()) {
        _ if peers().any(is_rejected) => RootCause::PodsRejected,
        _ if index.shares_volume(app) => RootCause::SharedVolume,
        Some(_) if spec.spread == Spread::Together => RootCause::AllPodsOnOneNode,
        Some(cause) => cause,
        None if peers().any(is_unready) && !is_replacing(index, app, at_stop) => RootCause::PdbAwaitsReady,
        None if at_stop.is_queued => RootCause::DrainQueue,
        None => RootCause::DrainTimeout,
    };
    let is_timeout = |cause: &RootCause| [RootCause::DrainTimeout, RootCause::DrainQueue].contains(cause);
    let is_annotated = pods.do_not_disrupt.is_some() || pods.safe_to_evict == Some(false);
    let causes = [
        drain
            .as_ref()
            .filter(|drain| spec.controller == PodController::Unmanaged && !drain.force)
            .map(|_| RootCause::BarePod),
        permanent_pdb_block_cause(index, app).filter(|_| pdbs_block),
        drain.as_ref().filter(|drain| spec.local_data && !drain.delete_emptydir_data).map(|_| RootCause::EmptyDir),
        (at_stop.tool_awaits_annotation && is_annotated).then_some(RootCause::DoNotDisrupt),
        at_stop
            .is_held_by_pdb
            .then(waiting)
            .filter(|cause| !is_timeout(cause) || !outcome.upgrade.causes.has_api_error),
        at_stop.is_on_cordoned_node.then_some(RootCause::ToleratesCordon),
    ];
    causes.into_iter().flatten().next()
}

/// How PodDisruptionBudgets block every eviction of a workload's pods, however healthy they are.
pub(super) fn permanent_pdb_block_cause(index: &ScenarioIndex<'_>, app: AppId) -> Option<RootCause> {
    match *index.pdbs(app) {
        [] => None,
        [_] if index.app(app).completes() || index.scenario.spec.operators.deletes_pods_on_eviction(app) => None,
        [budget] => (index.scenario.evictions_allowed(budget) == 0).then_some(RootCause::PdbAllowsNoEviction),
        [_, _, ..] => Some(RootCause::PdbOverlap),
    }
}

pub(super) fn has_caching_clients(index: &ScenarioIndex<'_>, evidence: &ObservedWorkloadProblems) -> bool {
    let groups = &index.scenario.spec.groups;
    evidence.client_groups_at_risk.iter().any(|group| groups[*group].dns_cache_settings().is_some())
}

/// Whether the only pod was gone, but no client saw an empty Service, because each still called the old address.
pub(super) fn hides_single_replica(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
    causes: &[RootCause],
) -> bool {
    let is_hidden =
        causes.first().is_some_and(|it| it.has(Property::CallsOldPod)) && !causes.contains(&RootCause::SingleReplica);
    let lacked_pods = evidence.unready.is_some() && has_caching_clients(index, evidence);
    is_hidden && lacked_pods && no_endpoints_cause(index, app, evidence) == RootCause::SingleReplica
}

/// The cause of a failure that came with a period without a Ready pod, which has the cause `of_period`. A longer sleep
/// can bridge such a period, but is the fix only if a PodDisruptionBudget is not.
pub(super) fn deeper_cause(cause: RootCause, of_period: RootCause) -> RootCause {
    let is_of_fallback = cause == RootCause::ShortPreStop || cause == RootCause::CutConnections;
    let lacks_pdb = is_of_fallback && of_period == RootCause::NoPdb;
    if lacks_pdb || cause == RootCause::TransitNodeDown { of_period } else { cause }
}

/// Whether `event` came while the first pod of a workload's scheduled restart was being replaced.
pub(super) fn follows_restart(index: &ScenarioIndex<'_>, app: AppId, event: &ObservedEvent) -> bool {
    let spec = index.app(app);
    let Some(start) = spec.restart_at.map(Span::as_secs_f64) else { return false };
    let end = start + (spec.pre_stop.min(spec.grace) + FAULT_HARM_DELAY).as_secs_f64();
    (start..=end).contains(&event.at.secs_f64())
}

/// The setting that let a runbook's rollout stop pods, if `event` came as that rollout began.
fn rollout_cause(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
    event: Option<ObservedEvent>,
) -> Option<RootCause> {
    event.filter(|event| evidence.revised.is_some() && follows_restart(index, app, event))?;
    let spec = index.app(app);
    if spec.rollout.kind == RolloutKind::Recreate {
        return Some(RootCause::Recreate);
    }
    (spec.rollout.max_unavailable.of_rounding_down(spec.replicas) > 0).then_some(RootCause::MaxUnavailable)
}

/// Why a workload is still unavailable after the upgrade.
pub(super) fn unavailability_cause(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> RootCause {
    let spec = index.app(app);
    match evidence.pending_reason {
        _ if evidence.is_failed_job => RootCause::JobFailed,
        _ if spec.controller == PodController::Unmanaged => RootCause::NotRecreated,
        _ if evidence.rejected_by == Some(app) => RootCause::WebhookDown,
        _ if evidence.rejected_by.is_some() => RootCause::PodsRejected,
        Some(_) if spec.volume.is_some_and(|volume| volume.on_node) => RootCause::LocalVolume,
        Some(_) if evidence.is_over_quota => RootCause::OverQuota,
        Some(_) => RootCause::Unschedulable,
        None if evidence.lacks_nodes => RootCause::NoEligibleNode,
        None => RootCause::NeverReady,
    }
}

pub(super) fn cause_of_symptom(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
    symptom: RequestFailureSymptom,
) -> RootCause {
    use RequestFailureSymptom::{
        ConnectionsClosed, DeletedPodStopped, Dns, NoEndpoints, NoHealthyTargets, NodeOrLoadBalancer, Overload,
        PodFailed, PodNotListening, ServerError, StaleDnsCache, StaleDnsConntrack,
    };
    let spec = index.app(app);
    if let Some(cause) = operators::request_failure_cause(index, app, evidence, symptom) {
        return cause;
    }
    let lacks_pods = symptom == NoHealthyTargets && evidence.unready.is_some();
    if let Some(cause) = catalog::for_failure(index, app, symptom).filter(|_| !lacks_pods) {
        return cause;
    }
    match symptom {
        NoEndpoints => no_endpoints_cause(index, app, evidence),
        NoHealthyTargets if lacks_pods => no_endpoints_cause(index, app, evidence),
        NoHealthyTargets => RootCause::NoLoadBalancerTargets,
        PodFailed | DeletedPodStopped | ConnectionsClosed | NodeOrLoadBalancer if spec.is_daemon() => {
            RootCause::DaemonSetPod
        }
        PodFailed => RootCause::NotEvicted,
        DeletedPodStopped | ConnectionsClosed if spec.sidecar_goes_first => RootCause::SidecarStopsFirst,
        DeletedPodStopped | ConnectionsClosed if index.pre_stop_fills_grace(app) => RootCause::PreStopUsesUpGracePeriod,
        ConnectionsClosed if spec.on_sigterm == OnSigterm::Ignore => RootCause::IgnoresSigterm,
        DeletedPodStopped | ConnectionsClosed if spec.pre_stop.is_zero() => RootCause::NoPreStop,
        DeletedPodStopped => RootCause::ShortPreStop,
        ConnectionsClosed if evidence.is_cut_by_sigkill && index.request_secs(app) > 0 => RootCause::ShortGrace,
        ConnectionsClosed => RootCause::CutConnections,
        PodNotListening if spec.readiness.is_none() => RootCause::NoReadinessProbe,
        PodNotListening => RootCause::EarlyReadiness,
        NodeOrLoadBalancer => RootCause::TransitNodeDown,
        Overload => RootCause::Overload,
        Dns => RootCause::DnsResolutionFailure,
        StaleDnsConntrack => RootCause::StaleDnsConntrack,
        StaleDnsCache => RootCause::CachedAddresses,
        ServerError => RootCause::BadVersion,
    }
}

/// Whether a workload's pods ran throughout its outage, and were unready only because their kubelets had no API.
fn lost_only_its_kubelets(index: &ScenarioIndex<'_>, app: AppId, evidence: &ObservedWorkloadProblems) -> bool {
    let scenario = index.scenario;
    evidence.unready.as_ref().is_some_and(UnreadyPeriod::was_readiness_failure_only)
        && evidence.follows_api_failure
        && scenario.faults.is_empty()
        && scenario.spec.control_plane.load_balancer.on_down == OnDown::Keep
        && !scenario.spec.layout.node_group_allows_workload(&scenario.spec, app, None)
}

pub(super) fn no_endpoints_cause(
    index: &ScenarioIndex<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> RootCause {
    let spec = index.app(app);
    let was_deleted =
        evidence.unready.as_ref().is_some_and(|down| matches!(down.start_event.fact, Fact::PodDeleting { .. }));
    let stops_all = spec.rollout.max_unavailable.of_rounding_down(spec.replicas) >= spec.replicas;
    let recreates = spec.rollout.kind == RolloutKind::Recreate;
    let start = evidence.unready.as_ref().map(|down| down.start_event).filter(|_| recreates || stops_all);
    if let Some(cause) = rollout_cause(index, app, evidence, start) {
        return cause;
    }
    match () {
        () if lost_only_its_kubelets(index, app, evidence) => RootCause::KubeletsOnFailedApiServer,
        () if spec.controller == PodController::Unmanaged => RootCause::NotRecreated,
        () if index.service_replicas(app) <= 1 => RootCause::SingleReplica,
        () if evidence.rejected_by.is_some() => unavailability_cause(index, app, evidence),
        () if spec.is_daemon() => RootCause::DaemonSetPod,
        () if recreates && spec.restart_at.is_some() && evidence.revised.is_none() => RootCause::Recreate,
        () if index.shares_volume(app) => RootCause::SharedVolume,
        () if evidence.was_preempted => RootCause::Preempted,
        () if evidence.pdb_violation.is_some() => violation_cause(evidence),
        () if spec.spread == Spread::Together => RootCause::AllPodsOnOneNode,
        () if !index.pdb_protects_a_pod(app) && was_deleted => RootCause::NoPdb,
        () if evidence.pending_reason.is_some() => unavailability_cause(index, app, evidence),
        () if index.scenario.spec.layout.packed && index.may_share_a_node(app) => RootCause::SharedNode,
        () => RootCause::NotEvicted,
    }
}

pub(super) fn is_scaled_to_zero(evidence: &ObservedWorkloadProblems) -> bool {
    evidence.revised.as_ref().is_some_and(|state| state.replicas == Some(0) && !state.is_deleted)
}
