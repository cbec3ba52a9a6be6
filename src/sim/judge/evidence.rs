//! Collects the problems observed for each workload in a finished run, from which findings and advice are derived.

use std::collections::BTreeMap;

use crate::base::{Collect, Span, Time};
use crate::observe::figures::covered::IntervalUnion;
use crate::observe::figures::failovers::ControlPlaneFailoverKind;
use crate::observe::figures::harm::{RequestFailureSymptom, WorkloadImpact};
use crate::observe::invariants::{self, UpgradeEnding, availability};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::sim::readings::pre_upgrade_problems::describe_exceeded_quota;
use crate::sim::result::workloads::{
    ConntrackDnsDelayDuration, ObservedWorkloadProblems, ProblemsByWorkload, WorkloadStateAtRunEnd,
};
use crate::sim::simulation::{Simulation, SimulationLimitReached};
use crate::strategy::actor::wait::WaitReason;
use crate::world::cluster::World;
use crate::world::ids::{AppId, GroupId, PodId};

/// If all requests from a group of clients fail for at least this long, that counts as an outage. An estimate, chosen
/// to exceed a normal endpoint update, during which a client with a single connection also fails completely.
const MIN_OUTAGE_DURATION: Span = Span::secs(5);

/// Collects the problems observed for each workload. Empty if the run tracks no per-workload request failures.
pub(in crate::sim) fn collect_workload_problems(
    run: &Simulation,
    ending: &UpgradeEnding,
    limit: SimulationLimitReached,
) -> ProblemsByWorkload {
    let Some(harms) = &run.impact_tracker else { return ProblemsByWorkload::new() };
    let (world, spec) = (&run.world, run.world.spec());
    let mut all: ProblemsByWorkload =
        harms.workloads.iter().map(|(app, harm)| (*app, observed_workload_problems(world, *app, harm))).collect_map();
    if !limit.cuts_run_short() {
        for (app, _) in availability::unavailable_workloads(&run.statistics, spec) {
            all.entry(app).or_default().ready_pods_if_unavailable = Some(run.statistics.apps[app].healthy);
        }
    }
    let waits = harms.waits.by_workload(world.now());
    record_dns_delays(run, &mut all);
    for (app, kills) in &run.statistics.killed_tasks.by_workload {
        all.entry(*app).or_default().kills = Some(*kills);
    }
    for (app, history) in &run.statistics.replicated_apps.0 {
        if let Some(state) = history.first_quorum_loss {
            all.entry(*app).or_default().quorum_loss = Some((state, history.without_quorum.figures(world.now()).0));
        }
    }
    if !matches!(ending, UpgradeEnding::Completed) {
        record_final_states(run, &mut all);
        if let Some((webhook, _)) = run.actors.stop_causes(world).denial {
            all.entry(spec.webhooks[webhook].app).or_default().at_stop.webhook_denies_evictions = true;
        }
        for (pod, refusal) in &harms.refused_evictions {
            let at_stop = &mut all.entry(world.store().pods().app(*pod)).or_default().at_stop;
            (at_stop.is_held_by_pdb, at_stop.first_refused_eviction) = (true, Some(*refusal));
            if let Some(progress) = harms.overtaken.get(pod) {
                at_stop.since_eviction = Some(world.now().since(progress.last_eviction));
                at_stop.is_queued |= progress.is_on_other_node;
            }
        }
    }
    for (app, evidence) in all.iter_mut() {
        evidence.need_wait = waits.get(app).copied();
        evidence.scaled_to = availability::scaled_by_hand(&run.statistics, spec, *app).map(|(replicas, _)| replicas);
        evidence.leaderless = failover_behind(run, *app, evidence);
        evidence.follows_api_failure = follows_api_failure(run, evidence);
        evidence.is_failed_job = is_failed_job(world, *app, run.statistics.apps[*app].completed);
        evidence.pending_reason = pod_pending_reason(world, *app).filter(|_| !evidence.is_failed_job);
        evidence.lacks_nodes =
            spec.apps[*app].is_daemon() && eligible_nodes(world, *app) <= run.statistics.apps[*app].healthy;
        evidence.is_over_quota = describe_exceeded_quota(world, *app).is_some();
        evidence.rejected_by = rejecting_backend(world, *app);
        evidence.revised = super::revised::state_at_harm(run, *app, evidence);
    }
    all
}

/// The number of Nodes that the workload selects and tolerates.
fn eligible_nodes(world: &World, app: AppId) -> u32 {
    let store = world.store();
    let nodes = world.cloud().instances().entries().filter(|(node, _)| store.nodes().now(*node).exists);
    nodes.filter(|(node, instance)| store.node_allows_workload(world.spec(), app, *node, instance.pool)).count() as u32
}

fn rejecting_backend(world: &World, app: AppId) -> Option<AppId> {
    let (spec, store) = (world.spec(), world.store());
    let mut failing = world.api().refusing().map(|rejection| &spec.webhooks[rejection.webhook]);
    let webhook = failing.find(|webhook| webhook.guards_pods_of(app))?;
    let pods = store.pods_of(app).iter().filter(|pod| store.pods().now(**pod).is_live());
    (pods.count() < spec.apps[app].replicas as usize).then_some(webhook.app)
}

fn is_failed_job(world: &World, app: AppId, completed: u32) -> bool {
    let (pods, job) = (world.store().pods(), world.store().layout().workload_layout(app));
    let ended = || pods.ids().filter(|pod| pods.app(*pod) == app && !pods.now(*pod).is_live()).count();
    job.backoff_limit.is_some() && job.fails_job((ended() as u32).saturating_sub(completed))
}

fn observed_workload_problems(world: &World, app: AppId, harm: &WorkloadImpact) -> ObservedWorkloadProblems {
    let now = world.now();
    let mut symptoms = harm.symptoms.iter().collect_vec();
    symptoms.sort_by_cached_key(|(_, effect)| std::cmp::Reverse(effect.at_risk.total(now)));
    let at_risk = IntervalUnion::union_duration(harm.symptoms.values().map(|effect| &effect.at_risk), now);
    let fails_completely = |group: &GroupId| {
        world.spec().selects(world.spec().groups[*group].app, app)
            && world.traffic().ledgers()[*group].longest_outage >= MIN_OUTAGE_DURATION
    };
    let has_no_backend = harm.symptoms.contains_key(&RequestFailureSymptom::NoEndpoints)
        || harm.symptoms.contains_key(&RequestFailureSymptom::NoHealthyTargets);
    let without_pods = harm.symptoms.iter().filter(|(_, effect)| effect.lacked_pods);
    ObservedWorkloadProblems {
        time_at_risk: at_risk,
        lost_requests: harm.symptoms.values().map(|effect| effect.lost).sum(),
        had_outage: has_no_backend || at_risk >= MIN_OUTAGE_DURATION && harm.client_groups.iter().any(fails_completely),
        main_window: symptoms.first().and_then(|(_, effect)| effect.main_window(now)),
        symptoms: symptoms.into_iter().map(|(symptom, effect)| (*symptom, effect.first_event)).collect_vec(),
        symptoms_without_pods: without_pods.map(|(symptom, _)| *symptom).collect_vec(),
        client_groups_at_risk: harm.client_groups.iter().copied().collect_vec(),
        is_ongoing: harm.symptoms.values().any(|effect| effect.at_risk.is_open()),
        unready: harm.longest_unready(now),
        outages: harm.outages,
        pdb_violation: harm.pdb_violation,
        was_queued: harm.was_queued,
        was_preempted: harm.was_preempted,
        was_evicted: harm.was_evicted,
        overridden_at: harm.overridden_at,
        is_cut_by_sigkill: harm.is_cut_by_sigkill,
        ..ObservedWorkloadProblems::default()
    }
}

fn record_dns_delays(run: &Simulation, problems: &mut ProblemsByWorkload) {
    let (world, now) = (&run.world, run.world.now());
    let mut by_server: BTreeMap<AppId, Vec<IntervalUnion>> = BTreeMap::new();
    for (group, clients) in world.spec().groups.entries().filter(|(_, it)| it.addressing.is_some()) {
        let mut delayed = IntervalUnion::default();
        world.traffic().dns_delay_periods(group, now).for_each(|(from, to)| delayed.add(from, to));
        by_server.entry(clients.app).or_default().push(delayed);
    }
    let mut counted = vec![&run.statistics.exposed];
    for (app, delayed) in &by_server {
        let total = IntervalUnion::union_duration(delayed, now);
        if total.is_zero() {
            continue;
        }
        let before = IntervalUnion::union_duration(counted.iter().copied(), now);
        counted.extend(delayed);
        let without_other_request_loss_risk = IntervalUnion::union_duration(counted.iter().copied(), now) - before;
        problems.entry(*app).or_default().delayed_queries =
            ConntrackDnsDelayDuration { total, without_other_request_loss_risk };
    }
}

fn record_final_states(run: &Simulation, problems: &mut ProblemsByWorkload) {
    let (world, store, spec) = (&run.world, run.world.store(), run.world.spec());
    let awaits_drain = |pod: &PodId| {
        let node = store.pods().now(*pod).node.map(|node| &world.cloud().instances()[node]);
        node.is_some_and(|node| {
            let is_old = node.version != spec.control_plane.to || spec.control_plane.from == spec.control_plane.to;
            is_old && node.pool.is_none_or(|pool| spec.pools[pool].upgrade)
        })
    };
    let tool_awaits_annotation = run.actors.wait_reasons().any(|wait| matches!(wait, WaitReason::Annotation(_)));
    let fails_pdb_check = run.actors.stop_causes(world).fails_pdb_check;
    let rejected =
        spec.budgets.iter().filter(|budget| fails_pdb_check && budget.has_zero_max_unavailable()).collect_vec();
    for app in spec.apps.ids() {
        problems.entry(app).or_default().at_stop = WorkloadStateAtRunEnd {
            fails_pdb_check: spec.apps[app].replicas > 0 && rejected.iter().any(|budget| budget.apps.contains(&app)),
            awaits_drain: store.pods_of(app).iter().any(awaits_drain),
            tool_awaits_annotation,
            is_on_cordoned_node: store.pods_of(app).iter().any(|pod| occupies_cordoned_node(world, *pod)),
            has_unready_pod: store.pods_of(app).iter().any(|pod| !store.pods().now(*pod).ready),
            ..WorkloadStateAtRunEnd::default()
        };
    }
    for wait in run.actors.wait_reasons() {
        if let WaitReason::BudgetSpent { pod } | WaitReason::SeveralBudgets { pod } = wait {
            problems.entry(store.pods().app(*pod)).or_default().at_stop.is_held_by_pdb = true;
        }
    }
    for refusing in world.api().refusing() {
        problems.entry(spec.webhooks[refusing.webhook].app).or_default().at_stop.webhook_rejects_writes = true;
    }
}

fn occupies_cordoned_node(world: &World, pod: PodId) -> bool {
    let store = world.store();
    let object = store.pods().now(pod);
    let is_replacement = object.is_live() && object.created > Time::ZERO;
    let is_cordoned = object.node.is_some_and(|node| store.nodes().now(node).unschedulable);
    is_replacement && is_cordoned && store.layout().returns_to_drained_node(object.app)
}

fn follows_api_failure(run: &Simulation, evidence: &ObservedWorkloadProblems) -> bool {
    /// An estimate of the shortest failure that can strand a kubelet: one period of its lease.
    const MIN_FAILURE: Span = Span::secs(10);
    let Some((down, first)) = evidence.unready.as_ref().zip(run.statistics.first_degraded) else { return false };
    let (degraded, ..) = run.statistics.api_degraded.figures(run.world.now());
    first.at <= down.start_event.at && degraded >= MIN_FAILURE
}

/// The duration of the kube-controller-manager failover during which a deleted pod first stopped too early.
fn failover_behind(run: &Simulation, app: AppId, evidence: &ObservedWorkloadProblems) -> Option<Span> {
    let (_, stop) = evidence.symptoms.iter().find(|(it, _)| *it == RequestFailureSymptom::DeletedPodStopped)?;
    let pre_stop = run.world.spec().apps[app].pre_stop;
    let failovers = run.statistics.failovers.completed.iter();
    let mut failovers = failovers.filter(|it| it.kind == ControlPlaneFailoverKind::LeaderFailover);
    let failover = failovers.find(|it| it.from <= stop.at && stop.at <= it.to + pre_stop)?;
    Some(failover.to.since(failover.from))
}

fn pod_pending_reason(world: &World, app: AppId) -> Option<String> {
    let unschedulable = world.store().pods_of(app).iter().find_map(|pod| world.why_pending(*pod));
    unschedulable.map(|why| why.to_string()).or_else(|| describe_exceeded_quota(world, app))
}

pub(in crate::sim) struct RequestLossesNotAcceptedByUser {
    pub(in crate::sim) lost_requests: u64,
    pub(in crate::sim) time_at_risk: Span,
}

/// Sums the lost requests and the time at risk of losing requests, except for workloads whose problems the user has
/// accepted. `total_lost` counts the lost requests of all workloads.
pub(in crate::sim) fn unaccepted_request_losses(
    scenario: &Scenario,
    run: &Simulation,
    workloads: &ProblemsByWorkload,
    total_lost: u64,
) -> RequestLossesNotAcceptedByUser {
    let now = run.world.now();
    let is_accepted = |app: &AppId| {
        let Some(problems) = workloads.get(app) else { return false };
        let severity = problems.request_failure_severity();
        severity.is_some_and(|severity| problems.is_loss_accepted(scenario, *app, severity))
    };
    let Some(harms) = run.impact_tracker.as_ref().filter(|_| workloads.keys().any(is_accepted)) else {
        let time_at_risk = run.statistics.exposed.total(now);
        return RequestLossesNotAcceptedByUser { lost_requests: total_lost, time_at_risk };
    };
    let effects =
        || harms.workloads.iter().filter(|(app, _)| !is_accepted(app)).flat_map(|(_, harm)| harm.symptoms.values());
    RequestLossesNotAcceptedByUser {
        lost_requests: effects().map(|effect| effect.lost).sum(),
        time_at_risk: IntervalUnion::union_duration(effects().map(|effect| &effect.at_risk), now),
    }
}

/// Whether the scenario accepts the outage of every workload that is unavailable at the end of the run.
pub(in crate::sim) fn accepts_final_outages(scenario: &Scenario, run: &Simulation) -> bool {
    availability::unavailable_workloads(&run.statistics, &scenario.spec)
        .all(|(app, _)| scenario.criteria.accept_list.covers(app, Severity::Outage))
}

/// Whether the scenario accepts a violation of this invariant by the whole cluster, or by each workload that has one.
pub(in crate::sim) fn accepts_violation(scenario: &Scenario, invariant: &str, workloads: &ProblemsByWorkload) -> bool {
    if invariant != invariants::BUDGET {
        return scenario.criteria.accept_list.covers_invariant(invariant);
    }
    let mut violated = workloads.iter().filter(|(_, problems)| problems.pdb_violation.is_some()).peekable();
    violated.peek().is_some() && violated.all(|(app, _)| scenario.accepts_pdb_violation(*app))
}
