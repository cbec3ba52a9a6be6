//! Evaluates a finished run: its statistics, violated invariants and verdict.

use std::collections::BTreeMap;

use super::downtime::{self, Downtimes};
use super::evidence::RequestLossesNotAcceptedByUser;
use super::invariants::Judge;
use super::undecided::{cutover_question, endless_harm_reason, has_unfinished_harm, unfinished_reasons};
use super::{deadlock, evidence, preflight, rollback};
use crate::base::{Collect, Id, Span, Time};
use crate::observe::ObservedEvent;
use crate::observe::causes::text;
use crate::observe::figures::StepSpan;
use crate::observe::figures::applications::QuorumAndLeaderHistory;
use crate::observe::invariants::{self, InvariantViolation, Objective, RunEvidence, UpgradeEnding};
use crate::observe::trace::Trace;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::sim::readings::{blocker, end_state};
use crate::sim::result::backdrop::Backdrop;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::commands::{RunbookFailureCause, command_results};
use crate::sim::result::downtime::RunDowntime;
use crate::sim::result::invariants::Stated;
use crate::sim::result::outcome::{
    AcceptedHarm, ApiFigures, ApplicationFigures, Cost, DURATION, EtcdFigures, Outcome, PodFigures, ProbeFigures,
    Reason, Remark, RestoreFigures, ScenarioId, Step, StopCauses, Upgrade, UpgradeResult, Verdict,
};
use crate::sim::result::requests::{Requests, Share};
use crate::sim::result::workloads::ProblemsByWorkload;
use crate::sim::result::worst::Worst;
use crate::sim::simulation::{Simulation, SimulationLimitReached};
use crate::strategy::manual::none::NONE;
use crate::world::ids::{MasterId, ProbeId};
use crate::world::messages::fact::{Fact, LossCause, UpgradeUnit};
use crate::world::spec::Spec;
use crate::world::spec::probe::ControlPlaneProbeSpec;

/// Builds the outcome of a run. The caller fills in the upgrade's steps.
pub(in crate::sim) fn build_outcome(
    scenario: &Scenario,
    run: &Simulation,
    ending: &UpgradeEnding,
    limit: SimulationLimitReached,
    trace: Option<&Trace>,
) -> Outcome {
    let requests = collect_request_statistics(run);
    let mut workloads = evidence::collect_workload_problems(run, ending, limit);
    let downtimes = Downtimes::measure(run);
    let downtime = downtimes.record(scenario, &mut workloads);
    let unaccepted = evidence::unaccepted_request_losses(scenario, run, &workloads, requests.lost);
    let objective = scenario.objective_for(run.judged_requests(scenario, requests.sent));
    let mut reasons = violated_invariants(scenario, &objective, run, ending, &requests, &unaccepted, trace);
    downtime::add_total_excesses(scenario, &objective, &unaccepted, &reasons, &mut workloads);
    if let Some((invariant, violation)) = downtime::violation(scenario, &workloads)
        && reasons.iter().all(|reason| reason.invariant != invariant)
    {
        reasons.push(violation_reason(invariant, violation, trace));
    }
    reasons.extend(
        deadlock::violation(scenario, run, ending).map(|it| violation_reason(invariants::COMPLETION, it, trace)),
    );
    reasons.retain(|reason| can_judge(&reason.invariant, limit));
    let judge = run.monitors.as_deref().map(|monitors| Judge {
        monitors,
        scenario,
        world: &run.world,
        view: crate::sim::parts::monitors::view(&run.world, &run.statistics),
        seed: run.seed,
        end: run.world.now(),
        has_settled: !limit.cuts_run_short(),
    });
    let stated = judge.as_ref().map(Judge::stated).unwrap_or_default();
    reasons.extend(judge.iter().flat_map(|judge| judge.violations(&stated, trace)));
    let upgrade = summarize_upgrade(scenario, run, ending);
    reasons.extend(max_duration_violation(scenario, run, ending, &upgrade));
    let accepted = take_accepted(scenario, run, &mut reasons, &workloads, &unaccepted);
    let preflight = preflight::judge(scenario, run, ending, &mut reasons);
    let mut open = judge.iter().flat_map(Judge::open_questions).collect_vec();
    open.extend(unfinished_reasons(scenario, run, ending, limit, upgrade.is_idle));
    open.extend(judge.as_ref().and_then(|judge| judge.unfinished_stretch(&stated)));
    open.extend(rollback::open_question(scenario, run));
    open.extend(cutover_question(scenario, run));
    if reasons.is_empty() && open.is_empty() {
        open.extend(endless_harm_reason(scenario, run, &workloads));
    }
    let verdict = conclude(&mut reasons, open);
    let figures = outcome_with_figures(scenario, run, verdict, upgrade, requests);
    let backdrop = trace.map(|_| Backdrop::new(scenario, &run.world)).unwrap_or_default();
    let mut outcome =
        Outcome { backdrop, reasons, accepted, problems: workloads, downtime, preflight, stated, ..figures };
    outcome.minor = is_minor(scenario, run, &outcome, &downtimes);
    if outcome.minor {
        outcome.downtime.overdrawn = downtimes.overdrawn_if_minor(scenario, &outcome.problems);
    }
    outcome.upgrade.has_hit_limit = limit.cuts_run_short() && !outcome.upgrade.is_halted();
    if let Some(losses) = &run.cutover {
        losses.add_figures(scenario, &mut outcome);
    }
    if let Some(judge) = judge.filter(|_| !run.totals_only) {
        add_invariants(&mut outcome, &judge, trace.is_some());
    }
    outcome
}

/// Whether the run is refuted, but would hold with the allowance of a minor result.
fn is_minor(scenario: &Scenario, run: &Simulation, outcome: &Outcome, downtimes: &Downtimes) -> bool {
    is_refuted_by_requests(outcome)
        && run.impact_tracker.is_some()
        && !scenario.states_request_limit()
        && outcome.stated.breaches.iter().all(|breach| breach.is_accepted)
        && !has_unfinished_harm(scenario, run, &outcome.problems)
        && downtimes.are_minor(scenario, &outcome.problems)
}

fn is_refuted_by_requests(outcome: &Outcome) -> bool {
    let is_of_requests =
        |reason: &Reason| reason.invariant == invariants::NO_LOSS || reason.invariant == invariants::NO_EXPOSURE;
    outcome.verdict == Verdict::Refuted && outcome.reasons.iter().all(is_of_requests)
}

/// Replaces the downtime of a run that ended while requests still failed with that of its `sequel`.
pub(in crate::sim) fn adopt_downtime(outcome: &mut Outcome, sequel: Outcome) {
    for (app, problems) in outcome.problems.iter_mut() {
        problems.downtime = sequel.downtime.caused.get(app).copied().unwrap_or_default();
    }
    outcome.minor = sequel.minor && is_refuted_by_requests(outcome);
    outcome.downtime = sequel.downtime;
    outcome.requests.downtime_s = sequel.requests.downtime_s;
}

/// An outcome without the evidence for its verdict.
fn outcome_with_figures(
    scenario: &Scenario,
    run: &Simulation,
    verdict: Verdict,
    upgrade: Upgrade,
    requests: Requests,
) -> Outcome {
    let (now, ended_at, figures) = (run.world.now(), run.actors.upgrade_ended_at(), &run.statistics);
    Outcome {
        schema: 1,
        scenario: ScenarioId { name: scenario.name.clone(), hash: scenario.hash.clone() },
        input_title: scenario.origin.input_title.clone(),
        model_version: crate::sim::MODEL_VERSION.to_owned(),
        seed: run.seed,
        overrides: Vec::new(),
        runs: 1,
        runs_refuted: u64::from(verdict == Verdict::Refuted),
        focus: None,
        strategy: scenario.plan.strategy.name().to_owned(),
        strategy_evidence: scenario.strategy_evidence(),
        presets: scenario.origin.presets.clone(),
        faults_not_fired: run.faults.describe_unfired_faults(&run.world),
        unfired_faults: run.faults.unfired().collect_vec(),
        faults_fired: if run.totals_only { Vec::new() } else { run.faults.fired_faults(&run.world, ended_at) },
        existing_problems: run.existing_problems.to_vec(),
        timed_jobs: scenario.spec.timed_jobs().map(str::to_owned).collect_vec(),
        without_pods: scenario.spec.apps.iter().filter(|app| app.replicas == 0).map(|app| app.name.clone()).collect(),
        backdrop: Backdrop::default(),
        impact: run.collect_client_impact(),
        verdict,
        minor: false,
        downtime: RunDowntime::default(),
        reasons: Vec::new(),
        accepted: AcceptedHarm::default(),
        invariants: Vec::new(),
        stated: Stated::default(),
        worst: Worst::default(),
        findings: Vec::new(),
        safe_workloads: Vec::new(),
        gate: None,
        workloads: Vec::new(),
        unprotected: Vec::new(),
        problems: ProblemsByWorkload::new(),
        preflight: Vec::new(),
        caveats: Caveats::default(),
        next: Vec::new(),
        next_command: Vec::new(),
        rollback: rollback::figures(run, &upgrade, &requests),
        upgrade,
        requests,
        etcd: (!scenario.spec.control_plane.managed).then(|| collect_etcd_statistics(run, now)),
        applications: application_figures(run),
        restores: figures.restores.iter().map(restore_figures).collect_vec(),
        api: collect_api_statistics(run),
        probes: probe_figures(run),
        pods: collect_pod_statistics(run),
        disruption: crate::sim::readings::disruption::count(&run.world, figures),
        cost: Cost { extra_node_hours: end_state::span_in_hours(run.world.cloud().extra_machine_time(now)) },
        peak_extra_nodes: run.world.cloud().peak_extra_nodes().into(),
        extra_cost: end_state::extra_capacity_cost(scenario, &run.world),
        final_nodes: if run.totals_only { Vec::new() } else { end_state::final_node_counts(&run.world) },
        skew_violations: figures.skew.0,
        pdb_violations: figures.budget.0,
        killed_tasks: figures.killed_tasks.total(),
        events: run.event_count,
        sim_seconds: now.secs_f64(),
        digest: run.digest.hex(),
    }
}

/// Appends the open questions to the violations, and returns the verdict that follows from both.
fn conclude(reasons: &mut Vec<Reason>, open: Vec<Reason>) -> Verdict {
    let evidence =
        crate::sim::result::verdict::Evidence { violated: !reasons.is_empty(), incomplete: !open.is_empty() };
    reasons.extend(open);
    evidence.simulated()
}

/// Availability is judged once the cluster has settled, which a run that was cut short does not reach. A real runbook
/// would go on after a command that cannot be simulated.
fn can_judge(invariant: &str, limit: SimulationLimitReached) -> bool {
    match limit {
        SimulationLimitReached::None => true,
        SimulationLimitReached::SimulatedTime | SimulationLimitReached::EventCount => {
            invariant != invariants::AVAILABILITY
        }
        SimulationLimitReached::Command => invariant != invariants::AVAILABILITY && invariant != invariants::COMPLETION,
    }
}

/// Moves the violations that the scenario accepts out of `reasons`.
fn take_accepted(
    scenario: &Scenario,
    run: &Simulation,
    reasons: &mut Vec<Reason>,
    workloads: &ProblemsByWorkload,
    unaccepted: &RequestLossesNotAcceptedByUser,
) -> AcceptedHarm {
    let violations =
        reasons.extract_if(.., |reason| evidence::accepts_violation(scenario, &reason.invariant, workloads));
    let total = run.statistics.exposed.total(run.world.now());
    AcceptedHarm { violations: violations.collect_vec(), time_at_risk: total - unaccepted.time_at_risk.min(total) }
}

/// Adds the results of the invariants that the user states, and their courses if the run was traced.
fn add_invariants(outcome: &mut Outcome, judge: &Judge<'_>, is_traced: bool) {
    let is_complete = outcome.upgrade.result == UpgradeResult::Completed
        && (outcome.verdict == Verdict::Holds || judge.has_settled && !outcome.upgrade.is_idle);
    outcome.invariants = outcome.stated.margins.results(judge.scenario, &[], is_complete);
    if is_traced {
        outcome.backdrop.series = judge.series();
    }
}

fn collect_api_statistics(run: &Simulation) -> ApiFigures {
    let (gone, gap, _) = run.statistics.api_gone.figures(run.world.now());
    let (degraded, _, _) = run.statistics.api_degraded.figures(run.world.now());
    ApiFigures {
        unavailable_s: gone.as_secs_f64(),
        longest_gap_s: gap.as_secs_f64(),
        degraded_s: degraded.as_secs_f64(),
        errors: run.statistics.api_errors,
    }
}

fn restore_figures(timed_event: &(Time, Fact)) -> RestoreFigures {
    let (at, Fact::Restored { age, writes, gone, back, nodes }) = *timed_event else {
        return RestoreFigures::default();
    };
    RestoreFigures {
        at_s: at.secs_f64(),
        snapshot_age_s: age.as_secs_f64(),
        lost_writes: writes,
        pods_gone: gone.into(),
        pods_back: back.into(),
        nodes_gone: nodes.into(),
    }
}

/// The target name under which results are reported for synthetic probes of the API server's load balancer.
const API_LB_PROBE_TARGET_LABEL: &str = "load-balancer";

fn probe_figures(run: &Simulation) -> BTreeMap<String, BTreeMap<String, ProbeFigures>> {
    let seconds = |times: (Time, Time)| [times.0.secs_f64(), times.1.secs_f64()];
    let series = |probe: ProbeId, target: Option<MasterId>| {
        let counted = run.statistics.probed.of(probe, target);
        let in_flight = run.world.probes().in_flight(probe, target);
        ProbeFigures {
            sent: counted.ok + counted.failed + in_flight,
            ok: counted.ok,
            failed: counted.failed,
            in_flight,
            slow: counted.slow,
            slowest_s: counted.slowest.as_secs_f64(),
            longest_ok_gap_s: counted.longest_gap.map(|(gap, since)| [gap.as_secs_f64(), since.secs_f64()]),
            failed_sent_s: counted.failed_sent.map(seconds),
            fail_after_s: counted.fail_after.as_secs_f64(),
        }
    };
    let spec = run.world.spec();
    let of_probe = |(probe, probe_spec): (ProbeId, &ControlPlaneProbeSpec)| {
        let label = |target: Option<MasterId>| {
            target.map_or(API_LB_PROBE_TARGET_LABEL.to_owned(), |master| format!("master-{}", master.index() + 1))
        };
        let targets = probe_spec.targets(spec.control_plane.replicas).into_iter();
        (probe_spec.name.clone(), targets.map(|target| (label(target), series(probe, target))).collect_plain())
    };
    spec.probes.entries().map(of_probe).collect_plain()
}

/// Converts an invariant violation to a `Reason`, with its causal chain if there is a trace.
fn violation_reason(invariant: &str, violation: InvariantViolation, trace: Option<&Trace>) -> Reason {
    let at_s = violation.first.at.secs_f64();
    let shows = |record: &ObservedEvent| {
        record.event == violation.first.event && invariants::can_violate(invariant, &record.fact)
    };
    let cause = trace.map(|trace| text::chain(trace, shows)).unwrap_or_default();
    Reason { invariant: invariant.to_owned(), at_s, message: violation.message, cause }
}

/// The violations of the built-in invariants that the scenario checks.
fn violated_invariants(
    scenario: &Scenario,
    objective: &Objective,
    run: &Simulation,
    ending: &UpgradeEnding,
    requests: &Requests,
    unaccepted: &RequestLossesNotAcceptedByUser,
    trace: Option<&Trace>,
) -> Vec<Reason> {
    let evidence = RunEvidence {
        figures: &run.statistics,
        exposed: unaccepted.time_at_risk,
        lost: unaccepted.lost_requests,
        ending: (ending, run.statistics.last_progress),
        end: run.world.now(),
        etcd_visible: !scenario.spec.control_plane.managed,
        spec: run.world.spec(),
    };
    let enabled = invariants::CATALOG
        .iter()
        .filter(|invariant| scenario.criteria.objective.invariants.contains(&invariant.name()));
    let judge = |invariant: &invariants::BuiltinInvariant| match invariant.name() {
        invariants::APP_QUORUM => invariants::check_app_quorum(&evidence, &scenario.criteria.objective, |app| {
            scenario.criteria.accept_list.covers(app, Severity::Outage)
        }),
        invariants::TASKS => invariants::check_tasks(&evidence, |app| scenario.criteria.accept_list.covers_tasks(app)),
        invariants::ROLLOUT_PROGRESS => {
            let mut stall = (invariant.judge)(&evidence, objective)?;
            let app = run.statistics.stalled.first().map(|(app, _)| *app);
            let pending = blocker::describe_first_pending_pod(app.into_iter(), &run.world);
            stall.message.extend(pending.map(|pending| format!(", because {pending}")));
            Some(stall)
        }
        _ => (invariant.judge)(&evidence, objective),
    };
    let mut reasons = enabled
        .filter_map(|invariant| judge(invariant).map(|breach| (invariant, breach)))
        .filter(|(invariant, _)| {
            invariant.name() != invariants::AVAILABILITY || !evidence::accepts_final_outages(scenario, run)
        })
        .map(|(invariant, breach)| violation_reason(invariant.name(), breach, trace))
        .collect_vec();
    if reasons.iter().any(|reason| reason.invariant == invariants::NO_LOSS) {
        reasons.retain(|reason| reason.invariant != invariants::NO_LOSS);
        reasons.extend(lost_request_violations(run, requests, trace));
    }
    reasons
}

/// One `Reason` per cause of lost requests, each with the chain of events behind its first loss.
fn lost_request_violations(run: &Simulation, requests: &Requests, trace: Option<&Trace>) -> Vec<Reason> {
    let reason = |kind: LossCause| {
        let message = requests.lost_requests_message(kind)?;
        let first = run.statistics.first_lost[kind as usize]?;
        let shows = |record: &ObservedEvent| matches!(record.fact, Fact::RequestsLost { loss, .. } if loss == kind);
        let cause = trace.map(|trace| text::chain(trace, shows)).unwrap_or_default();
        Some(Reason { invariant: invariants::NO_LOSS.to_owned(), at_s: first.at.secs_f64(), message, cause })
    };
    LossCause::ALL.into_iter().filter_map(reason).collect_vec()
}

fn collect_request_statistics(run: &Simulation) -> Requests {
    let spec = run.world.spec();
    let first = run.statistics.first_lost.iter().flatten().map(|first| first.at).min();
    let mut all = Requests { first_lost_s: first.map(Time::secs_f64), ..Requests::default() };
    for (group, ledger) in run.world.traffic().ledgers().entries() {
        let clients = &spec.groups[group];
        let app = &spec.apps[clients.app];
        let lost = ledger.lost_in_all();
        all.sent += ledger.sent;
        all.ok += ledger.ok;
        all.lost += lost;
        all.abandoned += ledger.abandoned;
        all.in_flight += ledger.in_flight;
        all.attempts += ledger.attempts;
        all.expected_lost += ledger.expected_lost;
        all.longest_outage_s = all.longest_outage_s.max(ledger.longest_outage.as_secs_f64());
        all.latency_s.p50 = all.latency_s.p50.max(ledger.latency.p50.as_secs_f64());
        all.latency_s.p99 = all.latency_s.p99.max(ledger.latency.p99.as_secs_f64());
        all.latency_s.max = all.latency_s.max.max(ledger.latency.max.as_secs_f64());
        let mut share = Share {
            sent: ledger.sent,
            ok: ledger.ok,
            lost,
            abandoned: ledger.abandoned,
            in_flight: ledger.in_flight,
            expected_lost: ledger.expected_lost,
            exposed_s: ledger.exposed.as_secs_f64(),
            longest_outage_s: ledger.longest_outage.as_secs_f64(),
            by_cause: BTreeMap::new(),
        };
        for loss in LossCause::ALL {
            let count = ledger.lost_by(loss);
            if count > 0 {
                share.by_cause.insert(loss.name().to_owned(), count);
                *all.by_cause.entry(loss.name().to_owned()).or_default() += count;
            }
        }
        if !run.totals_only {
            add_request_counts(all.by_app.entry(app.name.clone()).or_default(), &share);
            let client = format!("{}/{}", app.name, clients.name);
            if !clients.has_streams() {
                let downtime = Span::from_secs_f64(run.world.traffic().downtime(group).seconds());
                all.downtime_s.insert(client.clone(), downtime.as_secs_f64());
            }
            all.by_client.insert(client, share);
        }
    }
    all.exposed_s = run.statistics.exposed.total(run.world.now()).as_secs_f64();
    all
}

fn add_request_counts(whole: &mut Share, part: &Share) {
    whole.sent += part.sent;
    whole.ok += part.ok;
    whole.lost += part.lost;
    whole.abandoned += part.abandoned;
    whole.in_flight += part.in_flight;
    whole.expected_lost += part.expected_lost;
    whole.exposed_s = whole.exposed_s.max(part.exposed_s);
    whole.longest_outage_s = whole.longest_outage_s.max(part.longest_outage_s);
    for (cause, count) in &part.by_cause {
        *whole.by_cause.entry(cause.clone()).or_default() += count;
    }
}

fn collect_etcd_statistics(run: &Simulation, now: Time) -> EtcdFigures {
    let quorum = &run.statistics.quorum;
    let (lost, _, breaks) = quorum.broken.figures(now);
    let (leaderless, _, _) = quorum.leaderless.figures(now);
    EtcdFigures {
        quorum_breaks: breaks,
        quorum_lost_s: lost.as_secs_f64(),
        leader_changes: quorum.leader_changes,
        no_leader_s: leaderless.as_secs_f64(),
        min_margin: quorum.margin_min,
        min_members: u64::from(quorum.up_min),
    }
}

fn application_figures(run: &Simulation) -> BTreeMap<String, ApplicationFigures> {
    let figures = |history: &QuorumAndLeaderHistory| {
        let (lost, _, breaks) = history.without_quorum.figures(run.world.now());
        ApplicationFigures {
            quorum_breaks: breaks,
            quorum_lost_s: lost.as_secs_f64(),
            leader_changes: history.leader_changes,
            no_leader_s: history.leaderless.figures(run.world.now()).0.as_secs_f64(),
            min_margin: history.lowest_margin.map(|state| state.spare_members()),
            min_members: history.lowest_margin.map(|state| state.members_up.into()),
        }
    };
    let all = run.statistics.replicated_apps.0.iter();
    all.map(|(app, history)| (run.world.spec().apps[*app].name.clone(), figures(history))).collect_plain()
}

fn collect_pod_statistics(run: &Simulation) -> PodFigures {
    let apps = run.statistics.apps.entries().filter(|(app, _)| !run.world.spec().is_template(*app));
    let min_ready = apps.map(|(app, pods)| (run.world.spec().apps[app].name.clone(), u64::from(pods.healthy_min)));
    PodFigures {
        moves: run.statistics.moves(),
        max_moves_of_one: run.statistics.apps.iter().map(|app| app.moves_max).max().unwrap_or(0),
        min_ready: if run.totals_only { BTreeMap::new() } else { min_ready.collect_plain() },
    }
}

fn summarize_upgrade(scenario: &Scenario, run: &Simulation, ending: &UpgradeEnding) -> Upgrade {
    let (result, blocker) = match ending {
        UpgradeEnding::Completed => (UpgradeResult::Completed, None),
        UpgradeEnding::Failed(why) => (UpgradeResult::Failed, Some(why.clone())),
        UpgradeEnding::Stalled(why) => (UpgradeResult::Stalled, Some(why.clone())),
        UpgradeEnding::Horizon(why) => (UpgradeResult::Horizon, Some(why.clone())),
    };
    let remarks = run.actors.log_messages().into_iter().map(|(at, text)| Remark { at_s: at.secs_f64(), text });
    let causes = if blocker.is_some() { run.actors.stop_causes(&run.world) } else { StopCauses::default() };
    let rollback = run.actors.upgrade_ended_at().and_then(|end| end_state::rollback_duration(&run.statistics, end));
    let window = run.actors.maintenance_window();
    let duration = upgrade_duration(scenario, run, ending);
    let end = Time::ZERO + scenario.plan.strategy.start() + duration;
    let overrun = window.and_then(|window| end_state::window_overrun(&run.statistics, window, end));
    let runbook = run.actors.runbook().filter(|_| !run.totals_only);
    let is_behind = result != UpgradeResult::Completed && end_state::must_reach_target(scenario);
    // A run that `prove` stops early counts as completed while its tool is still running.
    let has_succeeded = matches!(run.actors.upgrade_result(), Some(Ok(())));
    let is_idle = has_succeeded
        && end_state::must_touch_nodes(scenario)
        && !end_state::has_touched_a_node(&run.statistics, &run.world);
    let plane = &scenario.spec.control_plane;
    let may_upgrade_etcd =
        !plane.managed && !scenario.plan.strategy.is_calculated() && !std::ptr::eq(scenario.plan.strategy.entry, &NONE);
    let is_complete = may_upgrade_etcd && has_succeeded && result == UpgradeResult::Completed;
    let is_forward = rollback.is_none() && scenario.effective_rollback().is_none();
    Upgrade {
        result,
        seconds: duration.as_secs_f64(),
        blocker,
        outdated_nodes: if is_behind { end_state::outdated_node_count(&run.world) } else { 0 },
        upgraded_nodes: end_state::upgraded_node_count(scenario, &run.world),
        rolled_back: rollback.is_some(),
        rollback_s: rollback.map(Span::as_secs_f64),
        maintenance_windows: window.and_then(|window| end_state::maintenance_windows_used(&run.statistics, window)),
        pools: Vec::new(),
        window_wait_s: None,
        window_overrun_s: overrun.map(Span::as_secs_f64),
        steps: Vec::new(),
        remarks: remarks.collect_vec(),
        commands: runbook.map(command_results).unwrap_or_default(),
        missed_target: is_behind.then_some(scenario.spec.control_plane.to),
        calculated: scenario.plan.strategy.is_calculated(),
        is_idle,
        start_s: scenario.plan.strategy.start().as_secs_f64(),
        max_duration_s: scenario.criteria.max_duration.map(Span::as_secs_f64),
        has_hit_limit: false,
        skips_rollback: rollback::open_question(scenario, run).is_some(),
        has_aborted_drain: run.actors.has_aborted_drain,
        spares_etcd: is_complete && !run.statistics.has_stopped_member,
        misses_etcd_version: is_complete && is_forward && !run.world.etcd().has_version(plane.etcd.to),
        has_drained: end_state::has_drained(scenario, &run.statistics),
        causes,
        runbook_stop: runbook.and_then(RunbookFailureCause::from_runbook),
    }
}

/// The time from the start of the upgrade tool until its last progress, or until a simulation limit.
pub(in crate::sim) fn upgrade_duration(scenario: &Scenario, run: &Simulation, ending: &UpgradeEnding) -> Span {
    let end = match ending {
        UpgradeEnding::Completed | UpgradeEnding::Failed(_) | UpgradeEnding::Stalled(_) => run.statistics.last_progress,
        UpgradeEnding::Horizon(_) => run.world.now(),
    };
    // Clients can go on failing after the old cluster is deleted, but the operator's work is over.
    let end = run.cutover.as_ref().map_or(end, |losses| end.min(losses.cutover.retired_at));
    end.since(Time::ZERO + scenario.plan.strategy.start())
}

/// Reports an upgrade that took longer than `objective.max_duration`, if the `completion` invariant is enabled.
fn max_duration_violation(
    scenario: &Scenario,
    run: &Simulation,
    ending: &UpgradeEnding,
    upgrade: &Upgrade,
) -> Option<Reason> {
    let is_checked = scenario.criteria.objective.invariants.contains(&invariants::COMPLETION)
        && !std::ptr::eq(scenario.plan.strategy.entry, &NONE);
    let took = upgrade_duration(scenario, run, ending);
    let most = scenario.criteria.max_duration.filter(|most| is_checked && took > *most)?;
    let took = Span::secs(took.as_nanos().div_ceil(Span::secs(1).as_nanos()));
    let verb = if upgrade.result == UpgradeResult::Horizon { "was still running after" } else { "took" };
    let windows = upgrade.maintenance_windows.filter(|windows| *windows > 1);
    let windows = windows.map_or(String::new(), |windows| format!(" and {windows} maintenance windows"));
    Some(Reason {
        invariant: DURATION.to_owned(),
        at_s: (Time::ZERO + scenario.plan.strategy.start() + most).secs_f64(),
        message: format!("the upgrade {verb} {took}{windows}; max_duration allows {most}"),
        cause: Vec::new(),
    })
}

/// Converts upgrade phases to their reported form. `node_names` holds the node names, indexed by node id.
pub(in crate::sim) fn steps_with_node_names(steps: &[StepSpan], node_names: &[&str], spec: &Spec) -> Vec<Step> {
    let label = |unit: UpgradeUnit| match unit {
        UpgradeUnit::Node(node) => node_names.get(node.index()).copied().unwrap_or_default().to_owned(),
        UpgradeUnit::Pool(pool) => spec.pools[pool].name.clone(),
        UpgradeUnit::Masters => "masters".to_owned(),
        UpgradeUnit::Cluster => "cluster".to_owned(),
    };
    let named = steps.iter().map(|step| Step {
        unit: label(step.unit),
        phase: step.phase.name().to_owned(),
        start_s: step.start.secs_f64(),
        end_s: step.end.map(Time::secs_f64),
    });
    named.collect_vec()
}
