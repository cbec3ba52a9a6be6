//! Turns a diagnosed upgrade problem into the text shown to the user: headline, details and chain of causes.

use super::causes::has_caching_clients;
use super::problems::{AffectedObject, DiagnosedProblem};
use crate::base::words::{counted, format_duration, listed};
use crate::base::{Collect, Span, first_some};
use crate::observe::causes::text;
use crate::observe::chain::ChainLine;
use crate::observe::figures::harm::{PodStartupStage, RequestFailureSymptom, UnreadyPeriod};
use crate::observe::trace::Trace;
use crate::observe::{ObservedEvent, invariants};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::Remedy;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting::PRE_STOP_SETTING;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::invariants::Claim;
use crate::sim::result::magnitude::Magnitude;
use crate::sim::result::outcome::PREFLIGHT;
use crate::sim::result::trigger::Repeats;
use crate::world::behaviour::preflight::PreflightRule::DataLoss;
use crate::world::ids::AppId;
use crate::world::spec::app::ORDINARY_WAIT;
use crate::world::spec::pace::FORCED_DETACH_TIMEOUT;
use crate::world::spec::role::WorkloadRole;
use crate::world::spec::traffic::ClientPlacement;

/// Builds the user-facing report (`Finding`) of a problem. `original_scenario` is the unmodified input, which supplies
/// the file and line of each workload. Without a `trace`, a workload's chain of causes is left empty.
pub(crate) fn describe_problem(
    index: &ScenarioIndex<'_>,
    original_scenario: &Scenario,
    problem: &DiagnosedProblem,
    trace: Option<&Trace>,
) -> Finding {
    let finding = build_finding(index, original_scenario, problem, trace);
    if let (&AffectedObject::Tasks(app), Some(kills)) = (&problem.subject, problem.evidence.kills) {
        let details = super::tasks::details(index, app, kills);
        return Finding { problem: super::tasks::headline(index, app, kills), details, ..finding };
    }
    match &problem.breach {
        Some(breach) => super::stated::describe(index, finding, breach, original_scenario, trace),
        None => finding,
    }
}

/// The workload's object, or else the cluster.
fn object_of(scenario: &Scenario, app: Option<AppId>) -> ObjectName {
    match app {
        Some(app) => scenario.workload_object_name(app).clone(),
        None => ObjectName { kind: "Cluster".to_owned(), namespace: None, name: scenario.name.clone() },
    }
}

fn build_finding(
    index: &ScenarioIndex<'_>,
    original_scenario: &Scenario,
    problem: &DiagnosedProblem,
    trace: Option<&Trace>,
) -> Finding {
    if let AffectedObject::Preflight(at) = problem.subject {
        return super::preflight::describe(index.scenario, original_scenario, at, problem);
    }
    let (scenario, evidence) = (index.scenario, &problem.evidence);
    let app = problem.subject.target().filter(|_| !problem.subject.is_stated());
    let object = object_of(scenario, app);
    let rule = problem.causes.first().unwrap_or(&RootCause::OtherInvariant).rule();
    let runbook_line = problem.runbook.as_ref();
    let runbook_location = runbook_line.filter(|it| it.is_cause).map(|it| it.line.location.clone());
    let remedy = remedy_for(index, problem);
    let details = app.map_or_else(|| cluster_details(index, problem), |app| problem_details(index, app, problem));
    let guesses = app.map(|app| super::guesses::explain(index, app, problem)).unwrap_or_default();
    let field = super::location::of_cause(original_scenario, app, rule.cause, &remedy);
    let own_location = app.and_then(|app| original_scenario.workload_source_location(app));
    let guessed = guesses.iter().map(|(_, sentence)| Some(sentence.clone()));
    Finding {
        id: id_of(problem, &object),
        severity: problem.severity,
        invariant: violated_invariant(problem).to_owned(),
        object,
        workload: app.map(|app| index.app(app).name.clone()),
        group: app.and_then(|app| scenario.workload_group(app)),
        cause_location: first_some([runbook_location.clone(), field, own_location.clone()]),
        location: runbook_location.or(own_location),
        runbook: runbook_line.map(|runbook_line| runbook_line.line.clone()),
        problem: headline(index, problem),
        cause: rule.id(),
        explanation: rule.explanation,
        details: sentences([describe_fault(problem), details, describe_old_pods(problem)].into_iter().chain(guessed)),
        fix: remedy.summary(),
        fix_status: FixStatus::Untested,
        fix_assumes: Vec::new(),
        fix_overrides: remedy.derived.iter().map(SettingChange::to_cli_override).collect_vec(),
        is_testable: remedy.changes().next().is_some() || rule.cause == RootCause::TooSlow,
        affects: app.map(|app| affected_workloads(index, app, problem)).unwrap_or_default(),
        downtime_s: downtime_s(scenario, problem),
        magnitude: magnitude(scenario, problem),
        seconds: harm_duration(problem).as_secs_f64(),
        size_s: 0.0,
        at_risk_s: time_at_risk(problem).as_secs_f64(),
        causes: problem.causes.iter().filter(|_| app.is_some()).map(|cause| cause.rule().id()).collect_vec(),
        lost: evidence.lost_requests,
        at_s: problem.start_s(),
        chain: chain_of(problem, trace),
        scene: None,
        estimate: None,
        breach: None,
        after_unblocking: false,
        focused: false,
        accepted: problem.accepted,
        is_tolerated: problem.is_tolerated_dns_delay(),
        violates_pdb: evidence.pdb_violation.is_some(),
        runs_affected: None,
        replay: None,
        runs: 0,
        needs: Default::default(),
        trigger: None,
        guesses: guesses.iter().map(|(guess, _)| *guess).collect_vec(),
        suspects: super::guesses::suspects(index, problem),
        rests_on: Vec::new(),
        can_scale: app.is_some_and(|app| !index.cannot_spare_a_pod(app)),
    }
}

/// A clause to follow a tested fix after which `problem` remains.
pub(in crate::search) fn describe_remaining_harm(problem: &DiagnosedProblem) -> String {
    let rule = problem.causes.first().unwrap_or(&RootCause::OtherInvariant).rule();
    let downtime = problem.evidence.downtime;
    if downtime.is_zero() {
        return format!("; the problem `{}` then remains", rule.id());
    }
    format!("; {} of downtime then remains ({})", format_duration(downtime.as_secs_f64()), rule.id())
}

fn describe_old_pods(problem: &DiagnosedProblem) -> Option<String> {
    let kept_a_ready_pod = is_request_failure(problem) && problem.evidence.unready.is_none();
    let is_outdated = kept_a_ready_pod && problem.evidence.revised.as_ref()?.is_outdated;
    is_outdated.then(|| "These are old pods, which the runbook's new template does not change.".to_owned())
}

fn id_of(problem: &DiagnosedProblem, object: &ObjectName) -> String {
    let subject = match &problem.subject {
        AffectedObject::Workload(_) | AffectedObject::Preflight(_) => object.qualified(),
        AffectedObject::Tasks(_) => format!("{}@{}", invariants::TASKS, object.qualified()),
        AffectedObject::Cluster(invariant) | AffectedObject::Stated(Claim { name: invariant, .. }) => invariant.clone(),
    };
    format!("{}:{subject}", problem.severity.name())
}

const fn is_request_failure(problem: &DiagnosedProblem) -> bool {
    matches!(problem.severity, Severity::Outage | Severity::Errors)
}

fn downtime_s(scenario: &Scenario, problem: &DiagnosedProblem) -> Option<f64> {
    let fails_requests = is_request_failure(problem) && problem.evidence.has_requests_at_risk(&scenario.spec);
    fails_requests.then(|| problem.evidence.downtime.as_secs_f64())
}

/// The magnitude of a problem in its own run.
fn magnitude(scenario: &Scenario, problem: &DiagnosedProblem) -> Magnitude {
    if !is_request_failure(problem) {
        return Magnitude::default();
    }
    let evidence = &problem.evidence;
    Magnitude {
        usual_s: evidence.downtime.as_secs_f64(),
        cuts_streams: evidence.has_streams_at_risk(&scenario.spec),
        is_endless: problem.causes == [RootCause::Removed]
            && problem.severity == Severity::Outage
            && evidence.revised.as_ref().is_some_and(|state| state.stays_removed),
        excess: evidence.excess.clone(),
        repeats: repeats(problem),
        ..Magnitude::default()
    }
}

fn repeats(problem: &DiagnosedProblem) -> Option<Repeats> {
    let outages = problem.evidence.outages;
    if outages <= 1 || problem.severity != Severity::Outage {
        return None;
    }
    let is_single = problem.causes.first() == Some(&RootCause::SingleReplica);
    Some(if is_single { Repeats::Moves(outages) } else { Repeats::Outages(outages) })
}

fn remedy_for(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> Remedy {
    if let Some(fix) = problem.runbook.as_ref().and_then(|line| line.fix.clone()) {
        return Remedy::with_only_manual_steps(fix);
    }
    let app = problem.subject.target();
    let mut remedy = index.remedy_for_causes(app, &problem.causes);
    if let Some(app) = app.filter(|_| !remedy.derived.is_empty()) {
        remedy.derived = untested_changes(index, app, problem);
    }
    remedy
}

/// The changes that remove the problem whatever the timings. Empty if only a test can show that.
fn untested_changes(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Vec<SettingChange> {
    // All targets had stopped. A sleep keeps them running, but the load balancer may remove them before it has new
    // ones.
    if problem.severity == Severity::Outage && index.is_ready_before_target(app) {
        return Vec::new();
    }
    let mut causes = problem.causes.clone();
    // A fix moves the timings, so the workload may then lose a race that it won in this run.
    if problem.severity == Severity::Errors {
        causes.extend(index.may_stop_early(app).then_some(RootCause::ShortPreStop));
        causes.extend(index.app(app).readiness.is_none().then_some(RootCause::NoReadinessProbe));
    }
    let changes = index.remedy_for_causes(Some(app), &causes).derived;
    let sleeps = changes.iter().any(|change| change.setting.key == PRE_STOP_SETTING.key);
    // No endpoint is removed while kube-controller-manager has no leader.
    let may_lack_leader =
        problem.evidence.leaderless.is_some() || index.scenario.plan.strategy.descriptor().overlaps_control_plane;
    let relies_on_sleep = sleeps || problem.severity == Severity::Errors;
    if relies_on_sleep && (may_lack_leader || index.waits_for_siblings(app)) { Vec::new() } else { changes }
}

fn headline(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> String {
    match problem.subject.workload() {
        Some(app) => problem_headline(index, app, problem),
        None => problem.cluster_violation.as_ref().map(|reason| reason.message.clone()).unwrap_or_default(),
    }
}

fn chain_of(problem: &DiagnosedProblem, trace: Option<&Trace>) -> Vec<ChainLine> {
    match trace.zip(problem_start_event(problem)) {
        Some((trace, began)) => describe_chain(trace, began, problem),
        None => problem.cluster_violation.as_ref().map(|reason| reason.cause.clone()).unwrap_or_default(),
    }
}

fn describe_fault(problem: &DiagnosedProblem) -> Option<String> {
    problem.fault.as_ref().map(|it| format!("It follows the injected {it}."))
}

/// How long an outage or the time at risk lasted. Zero for other problems.
fn harm_duration(problem: &DiagnosedProblem) -> Span {
    if !is_request_failure(problem) {
        return Span::ZERO;
    }
    let without_quorum = problem.evidence.quorum_loss.map(|(_, lost)| lost);
    let without_pods = unserved_period(problem).map(|down| down.duration);
    first_some([without_quorum, without_pods]).unwrap_or(problem.evidence.time_at_risk)
}

/// Unlike [`harm_duration`], this includes the time in which a Ready pod did not listen.
fn time_at_risk(problem: &DiagnosedProblem) -> Span {
    match problem.severity {
        Severity::Outage | Severity::Errors => problem.evidence.time_at_risk.max(harm_duration(problem)),
        Severity::Blocks | Severity::Violation | Severity::Warning => Span::ZERO,
    }
}

fn violated_invariant(problem: &DiagnosedProblem) -> &str {
    let evidence = &problem.evidence;
    match (&problem.subject, problem.severity) {
        (AffectedObject::Cluster(invariant) | AffectedObject::Stated(Claim { name: invariant, .. }), _) => invariant,
        (AffectedObject::Tasks(_), _) => invariants::TASKS,
        (AffectedObject::Preflight(_), _) | (_, Severity::Warning) => PREFLIGHT,
        (_, Severity::Blocks) if evidence.pdb_violation.is_none() => invariants::COMPLETION,
        (_, Severity::Blocks | Severity::Violation) => invariants::BUDGET,
        (_, Severity::Outage | Severity::Errors) if evidence.ready_pods_if_unavailable.is_some() => {
            invariants::AVAILABILITY
        }
        (_, Severity::Outage | Severity::Errors) if evidence.quorum_loss.is_some() => invariants::APP_QUORUM,
        (_, Severity::Outage | Severity::Errors) if evidence.lost_requests > 0 => invariants::NO_LOSS,
        (_, Severity::Outage | Severity::Errors) => invariants::NO_EXPOSURE,
    }
}

/// Returns the period in which the workload had no Ready pod, if the problem is an outage for lack of Ready pods or
/// healthy load balancer targets.
pub(super) fn unserved_period(problem: &DiagnosedProblem) -> Option<&UnreadyPeriod> {
    let evidence = &problem.evidence;
    let lacked_pods = evidence.ready_pods_if_unavailable.is_some()
        || evidence.symptoms.iter().any(|(symptom, _)| {
            matches!(symptom, RequestFailureSymptom::NoEndpoints | RequestFailureSymptom::NoHealthyTargets)
        });
    evidence.unready.as_ref().filter(|_| problem.severity == Severity::Outage && lacked_pods)
}

pub(super) fn problem_start_event(problem: &DiagnosedProblem) -> Option<ObservedEvent> {
    let evidence = &problem.evidence;
    match problem.severity {
        Severity::Blocks => {
            let waited = super::needs::wait_of(problem).map(|wait| wait.start_event);
            first_some([evidence.at_stop.first_refused_eviction, evidence.pdb_violation, waited])
        }
        Severity::Outage | Severity::Errors => {
            let quorum_loss = evidence.quorum_loss.map(|(state, _)| state.trace_event);
            first_some([
                quorum_loss,
                unserved_period(problem).map(|down| down.start_event),
                evidence.symptoms.first().map(|(_, first)| *first),
            ])
        }
        Severity::Violation => evidence.pdb_violation.or(evidence.kills.map(|kills| kills.first)),
        Severity::Warning => None,
    }
}

fn describe_chain(trace: &Trace, first_trace_event: ObservedEvent, problem: &DiagnosedProblem) -> Vec<ChainLine> {
    let kept_pods = problem.evidence.quorum_loss.is_none() && unserved_period(problem).is_none();
    // The first failure is often that of the requests in flight, which explains almost none of the downtime.
    if let Some(window) = problem.evidence.main_window.filter(|_| kept_pods && is_request_failure(problem)) {
        let mut lines = text::causal_chain_to(trace, &window.start_event);
        lines.extend(window.end_event.map(|end| text::describe_trace_record(&end, &trace.names)));
        return lines;
    }
    let recovery = unserved_period(problem).into_iter().flat_map(|down| &down.recovery_stages);
    let mut lines = text::causal_chain_to(trace, &first_trace_event);
    lines.extend(recovery.map(|(_, step)| text::describe_trace_record(step, &trace.names)));
    lines
}

fn problem_headline(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> String {
    let evidence = &problem.evidence;
    let at_risk = format_duration(evidence.time_at_risk.as_secs_f64());
    let would_be_evicted = evidence.at_stop.awaits_drain && !index.app(app).is_daemon();
    match (problem.severity, evidence.ready_pods_if_unavailable, unserved_period(problem)) {
        (Severity::Blocks, ..) if problem.causes == [RootCause::WebhookDown] => "blocks writes to the API".to_owned(),
        (Severity::Blocks, ..) if evidence.pdb_violation.is_some() => {
            "blocks the drain until its pods are deleted by force".to_owned()
        }
        (Severity::Blocks, ..) if evidence.at_stop.fails_pdb_check && !would_be_evicted => {
            "fails the upgrade tool's check of all PodDisruptionBudgets".to_owned()
        }
        (Severity::Blocks, ..) => "blocks the drain".to_owned(),
        (Severity::Errors, ..) if problem.is_tolerated_dns_delay() => format!("can delay DNS lookups for {at_risk}"),
        (Severity::Violation | Severity::Warning, ..) => "has fewer Ready pods than required".to_owned(),
        (Severity::Outage | Severity::Errors, Some(ready), _) => {
            let replicas = evidence.scaled_to.filter(|replicas| *replicas > 0).unwrap_or(index.app(app).replicas);
            format!("{ready} of {replicas} pods ready after the upgrade")
        }
        (Severity::Outage, None, _) if evidence.quorum_loss.is_some() => {
            let time = format_duration(evidence.quorum_loss.map_or(0.0, |(_, lost)| lost.as_secs_f64()));
            match super::operators::has_lost_last_copy(index, app, evidence) {
                true => format!("some data is unavailable for {time}"),
                false => format!("no quorum for {time}"),
            }
        }
        (Severity::Outage, None, Some(down)) => {
            format!("no ready pod for {}", format_duration(down.duration.as_secs_f64()))
        }
        (Severity::Outage, None, None) => format!("fails requests for {at_risk}"),
        (Severity::Errors, None, _) if evidence.lost_requests == 0 => format!("can drop requests for {at_risk}"),
        (Severity::Errors, None, _) => format!("drops requests for {at_risk}"),
    }
}

/// What a restore of etcd lost, or else how the addresses of the subnet that stopped the upgrade are used.
fn cluster_details(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> Option<String> {
    let Some(restore) = &problem.restore else { return describe_subnet_usage(index, problem) };
    let age = format_duration(restore.snapshot_age_s);
    Some(format!("etcd was restored from a snapshot {age} old, with {} lost.", counted(restore.lost_writes, "write")))
}

fn describe_subnet_usage(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> Option<String> {
    let subnet = &index.scenario.spec.layout.subnets[problem.full_subnet?];
    let (used, each) = (subnet.addresses_used_at_start(&index.scenario.spec), subnet.max_addresses_per_node());
    Some(format!(
        "The existing nodes take {used} of the {} addresses of subnet {}, and another node takes up to {each}.",
        subnet.addresses, subnet.name
    ))
}

fn problem_details(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Option<String> {
    let pending = problem.evidence.pending_reason.as_ref().map(|why| format!("A pod is Pending or missing: {why}."));
    if problem.is_tolerated_dns_delay() {
        let details = "Resolvers send those queries again, usually after 5 s, so this does not affect the verdict.";
        return Some(details.to_owned());
    }
    let own = (problem.causes.first()?.rule().details)(index, app);
    let own = sentences([own, super::needs::wait_of(problem).map(|wait| super::needs::describe(index, wait))]);
    let details = match (own.or_else(|| super::operators::quorum_details(index, app, problem)), pending) {
        (Some(details), Some(pending)) => Some(format!("{details} {pending}")),
        (Some(details), None) | (None, Some(details)) => Some(details),
        (None, None) => unserved_period(problem).and_then(|down| describe_longest_wait(index, app, down)),
    };
    let spec = index.app(app);
    let is_store = index.scenario.workload_role(app) == WorkloadRole::DataStore;
    let is_reported = index.scenario.origin.preflight.iter().any(|it| it.rule == DataLoss && it.app == Some(app));
    let erased = (is_store && !is_reported && spec.local_data && spec.volume.is_none())
        .then(|| "A pod's data is lost when it is evicted, because it is only in an emptyDir volume.".to_owned());
    let leaderless = problem.evidence.leaderless.filter(|_| problem.causes.contains(&RootCause::ShortPreStop));
    let leaderless = leaderless.map(|time| {
        let time = format_duration(time.as_secs_f64());
        format!("The endpoints were not updated, because kube-controller-manager had no leader for {time}.")
    });
    let peers = unserved_period(problem).and_then(|_| describe_peers(index, app));
    let is_single = problem.causes.first() == Some(&RootCause::SingleReplica);
    let cached = (is_single && has_caching_clients(index, &problem.evidence))
        .then(|| "Clients of its headless Service also keep the old pod's address.".to_owned());
    sentences([peers, erased, details, leaderless, cached])
}

fn describe_peers(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let peers = index.scenario.spec.apps[app].also_selects.iter();
    let names = peers.map(|peer| index.scenario.workload_object_name(*peer).qualified()).collect_vec();
    (!names.is_empty()).then(|| format!("Its Service also selects {}, which had no Ready pod either.", listed(&names)))
}

pub(super) fn sentences(parts: impl IntoIterator<Item = Option<String>>) -> Option<String> {
    parts.into_iter().flatten().reduce(|text, next| format!("{text} {next}"))
}

/// What the pod that ended an outage was waiting for during most of that outage.
fn describe_longest_wait(index: &ScenarioIndex<'_>, app: AppId, downtime: &UnreadyPeriod) -> Option<String> {
    let longest = downtime.slowest_startup_stage().filter(|(_, span)| *span > ORDINARY_WAIT);
    let (stage, span) = longest.filter(|_| !downtime.was_readiness_failure_only())?;
    Some(describe_wait(index, app, stage, span))
}

/// A sentence on a replacement pod that has spent `span` in one stage.
pub(super) fn describe_wait(index: &ScenarioIndex<'_>, app: AppId, stage: PodStartupStage, span: Span) -> String {
    let spec = index.app(app);
    let time = format_duration(span.as_secs_f64());
    let attaches = spec.volume.is_some_and(|volume| !volume.on_node);
    let what = match stage {
        PodStartupStage::Creation if spec.is_stateful() => "for the old pod to be removed",
        PodStartupStage::Creation => "to be created",
        PodStartupStage::Scheduling => "for a node",
        PodStartupStage::VolumesAndImage if attaches && span >= FORCED_DETACH_TIMEOUT => {
            "for its volume: the old node stopped before unmounting it, and Kubernetes forces the detach only after \
             6 min"
        }
        PodStartupStage::VolumesAndImage if attaches => "for its volume to move to the new node",
        PodStartupStage::VolumesAndImage => "for its image and container",
        PodStartupStage::Pull => "for its image to be pulled",
        PodStartupStage::ProcessStartup => "for its process to start listening",
        PodStartupStage::Readiness => "for its readiness probe",
    };
    format!("The replacement pod waited {time} {what}.")
}

/// The callers whose requests failed, the backends that were reached through the workload, and those its webhook
/// rejects.
fn affected_workloads(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Vec<String> {
    let groups = problem.evidence.client_groups_at_risk.iter().map(|group| &index.scenario.spec.groups[*group]);
    let others = groups.flat_map(|group| match group.place {
        ClientPlacement::App(caller) => [Some(group.app), Some(caller)],
        ClientPlacement::Pool(_) | ClientPlacement::Outside => [Some(group.app), None],
    });
    let others =
        others.flatten().chain(problem.rejected_apps.iter().copied()).filter(|other| *other != app).collect_set();
    others.into_iter().map(|other| index.scenario.workload_object_name(other).qualified()).collect_vec()
}
