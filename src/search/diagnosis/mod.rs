//! Findings: the problems of a run by workload, each with its root cause and its fix.
//!
//! A blocked upgrade ends early and so hides what the remaining drains would do. It is therefore simulated again
//! without its blockers, and the findings of both runs are reported together.

pub(crate) mod blame;
mod causes;
pub(crate) mod checks;
mod delays;
pub(crate) mod explain;
pub(super) mod guesses;
mod location;
mod missing;
mod needs;
mod operators;
mod preflight;
pub(crate) mod problems;
mod reference;
mod runbook;
mod stated;
mod tasks;
pub(crate) mod wording;

use std::cmp::Reverse;

use super::catalog;
use super::catalog::rule::{Property, RootCause};
use super::remedies::scenario_index::ScenarioIndex;
use crate::base::{Collect, DynSort, Span, Time, VecSet};
use crate::observe::invariants;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::sim::drivers::complete::{self, FinishedRun};
use crate::sim::result::downtime::RunDowntime;
use crate::sim::result::findings::Finding;
use crate::sim::result::magnitude::Tier;
use crate::sim::result::outcome::{DURATION, Outcome, UpgradeResult};
use crate::sim::result::scene;
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::ids::AppId;
use blame::Blame;
use problems::{AffectedObject, DiagnosedProblem, diagnose_problems};
use wording::describe_problem;

/// The most additional runs of a blocked upgrade. Each run removes all drain blockers found so far. The first run finds
/// every blocker that the manifests show, so further runs are for blockers that depend on where pods land.
pub(super) const MAX_UNBLOCKED_RERUNS: usize = 4;

/// The longest run that is traced although no trace was requested. An estimate of a few hundred megabytes.
const TRACE_EVENT_LIMIT: u64 = 5_000_000;

/// What [`add_findings`] learns besides the findings.
pub(crate) struct Examination {
    /// The number of events of the run and its reruns.
    pub(crate) events: u64,
    /// The run's time at risk in seconds, without the DNS delays that the findings add to it.
    pub(crate) exposed_s: f64,
    /// The workloads that receive requests and were unharmed. `None` if no rerun completed the upgrade either.
    pub(super) safe: Option<VecSet<AppId>>,
}

/// Simulates one seed of `scenario` with its findings. `original` has the file and line of each workload.
pub(crate) fn examine(
    scenario: &Scenario,
    original: &Scenario,
    seed: u64,
    options: RunOptions<'_>,
) -> Result<(FinishedRun, Examination), RunError> {
    examine_with(MAX_UNBLOCKED_RERUNS, scenario, original, seed, options)
}

/// Like [`examine`], but a blocked upgrade is not simulated again.
pub(crate) fn examine_as_run(scenario: &Scenario, seed: u64, options: RunOptions<'_>) -> Result<FinishedRun, RunError> {
    examine_with(0, scenario, scenario, seed, options).map(|(run, _)| run)
}

fn examine_with(
    reruns: usize,
    scenario: &Scenario,
    original: &Scenario,
    seed: u64,
    options: RunOptions<'_>,
) -> Result<(FinishedRun, Examination), RunError> {
    let mut finished = complete::run(scenario, seed, options)?;
    // No rule knows the cause of a violated invariant, so only its chain of events explains it.
    if !options.trace && !finished.outcome.stated.breaches.is_empty() && finished.outcome.events <= TRACE_EVENT_LIMIT {
        let again = complete::run(scenario, seed, RunOptions { trace: true, ..options })?;
        ensure_recurs(&violated_closures(&finished.outcome), &again.outcome)?;
        finished.trace = again.trace;
    }
    let examination = add_findings(&mut finished, scenario, original, reruns, options)?;
    finished.trace = finished.trace.filter(|_| options.trace);
    Ok((finished, examination))
}

/// The names of the violated invariants that a program has given as Rust closures, in a run or its unblocked rerun.
pub(super) fn violated_closures(outcome: &Outcome) -> VecSet<String> {
    let reported = outcome.findings.iter().filter_map(|finding| finding.breach.as_ref());
    let breaches = outcome.stated.breaches.iter().chain(reported);
    breaches.filter(|breach| breach.is_of_closure()).map(|breach| breach.claim.name.clone()).collect_set()
}

/// Fails unless `again`, the repetition of a run, has the `violated` invariants too. Otherwise a closure has state.
pub(super) fn ensure_recurs(violated: &VecSet<String>, again: &Outcome) -> Result<(), RunError> {
    let recurring = violated_closures(again);
    match violated.iter().find(|name| !recurring.contains(*name)) {
        Some(name) => Err(RunError::stateful(name)),
        None => Ok(()),
    }
}

/// Stores the findings in `finished`, a run of the scenario `simulated`. `original_scenario` is the unmodified input,
/// which supplies the file and line of each workload. A blocked upgrade gets at most `reruns` further runs.
pub(super) fn add_findings(
    finished: &mut FinishedRun,
    simulated: &Scenario,
    original_scenario: &Scenario,
    reruns: usize,
    run_options: RunOptions<'_>,
) -> Result<Examination, RunError> {
    let harmed = simulated.as_harmed(&finished.outcome.problems);
    let index = ScenarioIndex::new(&harmed);
    let mut collector =
        FindingCollector { index: &index, original_scenario, findings: Vec::new(), reported: VecSet::new() };
    let mut problems =
        diagnose_problems(&index, &finished.outcome, &Blame::new(simulated, &finished.outcome, run_options));
    problems.extend(accepted_blockers(&index, &problems));
    let mut blockers = Blockers::default();
    let mut is_blocked = blockers.extend(&problems);
    collector.add_problems(&problems, finished, false);
    let exposed_s = finished.outcome.requests.exposed_s;
    collector.report_delayed_dns_queries(finished);
    let (mut safe, mut events) = (collector.unharmed_workloads(finished), finished.outcome.events);
    for _ in 0..reruns {
        if !is_blocked {
            break;
        }
        let unblocked = blockers.remove_from(simulated);
        let rerun = match complete::run(&unblocked, finished.outcome.seed, RunOptions { progress: None, ..run_options })
        {
            Ok(rerun) => rerun,
            Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
            // If the rerun in which the drain-blocking pods are made evictable cannot be simulated, keep the findings
            // so far. Report no error, because the user did not write that scenario.
            Err(
                RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_) | RunError::Broken { .. },
            ) => break,
        };
        events += rerun.outcome.events;
        let blame = Blame::new(&unblocked, &rerun.outcome, run_options);
        let unblocked = unblocked.as_harmed(&rerun.outcome.problems);
        let unblocked = ScenarioIndex::new(&unblocked);
        problems = diagnose_problems(&unblocked, &rerun.outcome, &blame);
        let unprotected = blockers.unprotected(&index, &unblocked, &rerun.outcome);
        let lost_pdb = |app: AppId| unprotected.contains(&app);
        // A lost quorum says nothing either, if the pods of such a workload count towards it.
        let lost_member_pdb = |problem: &DiagnosedProblem| {
            let application = problem.subject.target().and_then(|app| index.replicated_application(app));
            problem.evidence.quorum_loss.is_some() && application.is_some_and(|it| it.workloads().any(lost_pdb))
        };
        problems.retain(|problem| !problem.subject.target().is_some_and(lost_pdb) && !lost_member_pdb(problem));
        finished.outcome.downtime.replace(&rerun.outcome.downtime, &|app| !lost_pdb(app));
        is_blocked = blockers.extend(&problems);
        problems.retain(|problem| collector.merge_or_admit(problem));
        for name in problems.iter().filter_map(|problem| Some(&problem.breach.as_ref()?.claim.name)) {
            finished.outcome.stated.margins.insert(name, &rerun.outcome.stated.margins.0[name]);
        }
        let earlier_count = collector.findings.len();
        collector.add_problems(&problems, &rerun, true);
        safe = collector.unharmed_workloads(&rerun).or(safe);
        collector.keep_downtimes(&mut finished.outcome.downtime);
        scene::attach(&mut collector.findings[earlier_count..], rerun.outcome, rerun.trace);
    }
    // A cancelled repetition has blamed no fault.
    if !finished.outcome.faults_fired.is_empty() && run_options.is_stop_requested() {
        return Err(RunError::Stopped { at: Time::ZERO });
    }
    finished.outcome.findings = collector.findings;
    finished.outcome.findings.dyn_sort_by_key(finding_sort_key);
    Ok(Examination { events, exposed_s, safe })
}

/// The duration of a finding's harm in seconds, or of the upgrade if that is too long.
fn size_of(finding: &Finding, outcome: &Outcome) -> f64 {
    if let Some(longest) = finding.breach.as_ref().and_then(|breach| breach.longest) {
        return longest.as_secs_f64();
    }
    match finding.invariant.as_str() {
        DURATION => outcome.upgrade.seconds,
        invariants::ETCD_QUORUM => outcome.etcd.as_ref().map_or(0.0, |etcd| etcd.quorum_lost_s),
        invariants::API_PATH => outcome.api.unavailable_s + outcome.api.degraded_s,
        _ => finding.seconds,
    }
}

/// What a finding is about: its subject, and whether that blocks the drain. A blocker can also lose traffic once it is
/// evicted, which is a second finding.
fn topic(problem: &DiagnosedProblem) -> (AffectedObject, bool) {
    (problem.subject.clone(), problem.severity == Severity::Blocks)
}

/// Whether two findings of one workload both block the drain, or both concern its requests.
fn is_comparable(one: &Finding, other: &Finding) -> bool {
    let drops_requests = |it: &Finding| matches!(it.severity, Severity::Outage | Severity::Errors);
    let is_simulated = !one.is_preflight() && one.breach.is_none() && !one.is_of_tasks();
    is_simulated && (one.severity == other.severity || drops_requests(one) && drops_requests(other))
}

/// Replaces the values of an untested fix with the words of the finding's rule.
pub(super) fn withdraw_values(index: &ScenarioIndex<'_>, app: Option<AppId>, finding: &mut Finding) {
    let rule = catalog::all().find(|rule| rule.id() == finding.cause);
    if let Some(rule) = rule.filter(|_| !finding.fix_overrides.is_empty()) {
        finding.fix = index.remedy_for_causes(app, &[rule.cause]).words;
        finding.fix_overrides.clear();
    }
}

/// The workloads that have blocked a drain.
#[derive(Default)]
struct Blockers {
    /// The tool does not try to evict their pods.
    refused: VecSet<AppId>,
    /// The cluster denies their eviction, or a write that the upgrade needs.
    held: VecSet<AppId>,
}

impl Blockers {
    /// Adds the unaccepted blockers among `problems`, and returns whether any was new.
    fn extend(&mut self, problems: &[DiagnosedProblem]) -> bool {
        let mut is_new = false;
        // A rerun would wait just as long for a task.
        for problem in problems.iter().filter(|it| !it.accepted && it.causes != [RootCause::TaskOutlastsDrain]) {
            let is_refusal = problem.causes.iter().all(|cause| cause.has(Property::RefusedByTool));
            let kind = if is_refusal { &mut self.refused } else { &mut self.held };
            is_new |= problem.workload_blocking_upgrade().is_some_and(|app| kind.insert(app));
        }
        is_new
    }

    /// The workloads whose harm in a rerun says nothing about the real ones, because unblocking has removed a
    /// PodDisruptionBudget. That includes a workload whose Service was then left without a Ready pod.
    fn unprotected(
        &self,
        original: &ScenarioIndex<'_>,
        unblocked: &ScenarioIndex<'_>,
        rerun: &Outcome,
    ) -> VecSet<AppId> {
        let mut apps = self.held.iter().copied().filter(|app| original.has_operator_pdb(*app)).collect_set();
        for &held in self.held.iter().filter(|app| unblocked.pdbs(**app).is_empty()) {
            let protected = original.pdbs(held).iter().flat_map(|pdb| &pdb.apps).copied();
            let lacked_pods = |app: AppId| rerun.problems.get(&app).is_some_and(|it| it.unready.is_some());
            let is_exposed = |app: &AppId| original.scenario.spec.selects(*app, held) && lacked_pods(*app);
            apps.extend(protected.filter(|app| *app == held || is_exposed(app)));
        }
        apps
    }

    fn remove_from(&self, scenario: &Scenario) -> Scenario {
        let mut unblocked = scenario.without_eviction_blockers(&self.held);
        self.refused.iter().for_each(|app| unblocked.allow_evictions(*app));
        unblocked
    }
}

/// The order of findings: blockers, then each [`Tier`] by the downtime that defines it, and then the accepted ones and
/// the warnings. Lost data leads its kind, because it does not come back.
pub(crate) fn finding_sort_key(finding: &Finding) -> impl Ord + use<> {
    let keeps_data = finding.accepted || finding.cause != RootCause::DataLoss.rule().id();
    let category = (finding.accepted, finding.severity == Severity::Warning, finding.severity != Severity::Blocks);
    let tier = finding.tier();
    let worst = finding.downtime_s.unwrap_or_default();
    let size = if tier == Tier::SometimesAbove { worst } else { finding.usual_s() };
    let downtime = (tier, Reverse(size.to_bits()), Reverse(worst.to_bits()));
    (category, downtime, keeps_data, finding.severity, finding.workload.is_some(), Reverse(finding.seconds.to_bits()))
}

/// Returns a problem, marked as accepted, for each workload that the user allows to block drains. No run shows these
/// problems, because the pods of these workloads are made evictable when the scenario is loaded.
/// That does not help a pod that is slow to finish, whose problem is among those `found`.
fn accepted_blockers(index: &ScenarioIndex<'_>, found: &[DiagnosedProblem]) -> Vec<DiagnosedProblem> {
    let mut accepted = Vec::new();
    for subject in index.policy.exempt_blockers().map(AffectedObject::Workload) {
        if !found.iter().any(|it| it.subject == subject && it.causes == [RootCause::TaskOutlastsDrain]) {
            let problem = DiagnosedProblem::new(subject, Severity::Blocks, vec![RootCause::ManualEviction]);
            accepted.push(DiagnosedProblem { accepted: true, ..problem });
        }
    }
    accepted
}

/// Collects the problems to report from a run and, if a drain was blocked, from reruns in which the blocking pods are
/// made evictable.
struct FindingCollector<'a> {
    index: &'a ScenarioIndex<'a>,
    original_scenario: &'a Scenario,
    findings: Vec<Finding>,
    /// The [`topic`] of each finding.
    reported: VecSet<(AffectedObject, bool)>,
}

impl FindingCollector<'_> {
    fn add_problems(&mut self, problems: &[DiagnosedProblem], run: &FinishedRun, after_unblocking: bool) {
        for problem in problems {
            let found = describe_problem(self.index, self.original_scenario, problem, run.trace.as_ref());
            let size_s = size_of(&found, &run.outcome);
            self.findings.push(Finding { size_s, after_unblocking, ..found });
            self.reported.insert(topic(problem));
        }
    }

    /// Whether a problem of a rerun needs a finding of its own. The blocked run saw only part of the upgrade, so its
    /// finding on the same topic gives way to a more severe one, and otherwise gains what the rerun adds.
    fn merge_or_admit(&mut self, problem: &DiagnosedProblem) -> bool {
        if !self.reported.contains(&topic(problem)) {
            return true;
        }
        if problem.subject.workload().is_none() {
            return false;
        }
        let later = describe_problem(self.index, self.original_scenario, problem, None);
        let has_topic = |it: &Finding| it.workload == later.workload && is_comparable(it, &later);
        let Some(position) = self.findings.iter().position(has_topic) else { return false };
        let earlier = &mut self.findings[position];
        if later.severity < earlier.severity || earlier.accepted && !later.accepted {
            self.findings.remove(position);
            return true;
        }
        if later.downtime_s.is_some() && later.severity == earlier.severity {
            earlier.downtime_s = later.downtime_s;
            earlier.magnitude = later.magnitude;
        }
        let has_new_cause = later.causes.iter().any(|cause| !earlier.causes.contains(cause));
        // The values of the fix were chosen without the causes that only the rerun shows.
        if has_new_cause && earlier.severity != Severity::Blocks {
            withdraw_values(self.index, problem.subject.target(), earlier);
        }
        earlier.at_risk_s = earlier.at_risk_s.max(later.at_risk_s);
        earlier.causes = Vec::from_iter(earlier.causes.iter().chain(&later.causes).copied().collect_set());
        earlier.affects = Vec::from_iter(earlier.affects.drain(..).chain(later.affects).collect_set());
        false
    }

    /// Raises the figures of a rerun to the findings that only the blocked run has.
    fn keep_downtimes(&self, figures: &mut RunDowntime) {
        let earlier = self.findings.iter().filter(|finding| !finding.after_unblocking);
        let sizes = earlier.filter_map(|finding| finding.workload.as_ref().zip(finding.downtime_s)).collect_map();
        for (app, spec) in self.index.scenario.spec.apps.entries() {
            if let Some(seconds) = sizes.get(&spec.name) {
                figures.add_cause(app, Span::from_secs_f64(*seconds));
            }
        }
    }

    /// Reports the DNS queries that were only delayed. They count as time at risk, because an application with a short
    /// timeout fails, but the verdict does not depend on them.
    fn report_delayed_dns_queries(&mut self, run: &mut FinishedRun) {
        let mut problems = Vec::new();
        for (&app, evidence) in run.outcome.problems.iter().filter(|(_, it)| !it.delayed_queries.total.is_zero()) {
            run.outcome.requests.exposed_s += evidence.delayed_queries.without_other_request_loss_risk.as_secs_f64();
            if !self.has_finding(app) {
                let subject = AffectedObject::Workload(app);
                let mut problem = DiagnosedProblem::new(subject, Severity::Errors, vec![RootCause::StaleDnsConntrack]);
                problem.evidence.time_at_risk = evidence.delayed_queries.total;
                problems.push(DiagnosedProblem { accepted: true, ..problem });
            }
        }
        // A rerun may show a worse problem for these DNS servers, so they do not count as reported.
        let reported = self.reported.clone();
        self.add_problems(&problems, run, false);
        self.reported = reported;
    }

    fn has_finding(&self, app: AppId) -> bool {
        self.reported.contains(&(AffectedObject::Tasks(app), false))
            || [false, true].into_iter().any(|blocks| self.reported.contains(&(AffectedObject::Workload(app), blocks)))
    }

    /// Returns the workloads that receive requests and had no problem in `run`. `None` if the upgrade did not complete.
    fn unharmed_workloads(&self, run: &FinishedRun) -> Option<VecSet<AppId>> {
        let is_harmed = |app: &AppId| {
            self.has_finding(*app)
                || run.outcome.problems.get(app).is_some_and(|evidence| evidence.request_failure_severity().is_some())
        };
        let apps = self.index.scenario.spec.apps.ids().filter(|app| self.index.has_clients(*app) && !is_harmed(app));
        (run.outcome.upgrade.result == UpgradeResult::Completed).then(|| apps.collect_set())
    }
}
