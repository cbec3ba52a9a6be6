//! Tests the fixes that `run` prints, with a small budget of the search that `advise` makes.

use super::search::{CandidateFixWithResults, FixSearch};
use super::trials::{FocusCases, last_change_per_setting};
use crate::base::{Collect, VecMap, VecSet};
use crate::observe::invariants::AVAILABILITY;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::guesses;
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::diagnosis::withdraw_values;
use crate::search::diagnosis::wording::describe_remaining_harm;
use crate::search::options::ENUMERATED_SEED;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::summarize_changes;
use crate::search::runs::batch::{BatchRunner, SearchFailure};
use crate::search::runs::cases::{self, Cases, none_if_unhealthy};
use crate::search::sensitivity;
use crate::search::table::Table;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::trigger::Trigger;

/// A search compares fixes on one seed for every this many runs that it can afford. An estimate.
const RUNS_PER_SEED: u64 = 24;
/// The runs of a seed in a round: a plain one, and its case.
const RUNS_PER_ROUND: u64 = 2;
/// The rounds that choose the fixes may cost this many times less than a search for the worst case. An estimate.
const BUDGET_DIVISOR: u64 = 3;
/// The search for the pace may cost as much as this many searches for the worst case. An estimate.
const PACE_SEARCHES: u64 = 2;
/// The fewest rounds: one for the drain blockers, and one for what they hid.
const MIN_ROUNDS: usize = 2;

/// Replaces the fix of each finding that has changes to try with one that was tested, or else with words.
/// `table` has those findings, and `events` is the cost of one run. Nothing is tested if the budget of a search cannot
/// pay for that.
pub(crate) fn test_fixes(
    findings: &mut [Finding],
    scenario: &Scenario,
    table: &Table,
    events: u64,
    runner: &BatchRunner<'_, '_>,
) -> Result<(), SearchFailure> {
    let apps = scenario.spec.apps.entries().map(|(id, app)| (&app.name, id)).collect_map();
    let subject = |finding: &Finding| match (&finding.breach, finding.workload.as_ref().and_then(|name| apps.get(name)))
    {
        (Some(breach), _) => AffectedObject::Stated(breach.claim.clone()),
        (None, Some(app)) if finding.is_of_tasks() => AffectedObject::Tasks(*app),
        (None, Some(app)) => AffectedObject::Workload(*app),
        (None, None) => AffectedObject::Cluster(finding.invariant.clone()),
    };
    let is_testable = |finding: &Finding| !finding.accepted && finding.is_testable;
    let testable = findings.iter().filter(|finding| is_testable(finding)).collect_vec();
    if testable.is_empty() || !cases::is_within_budget(scenario, events) {
        return Ok(());
    }
    let runs = cases::affordable(scenario, BUDGET_DIVISOR * events);
    let seeds = testable.iter().filter_map(|finding| Some(finding.replay.as_ref()?.seed)).collect_set();
    let mut search = FixSearch::new(scenario, runner, &[], ENUMERATED_SEED);
    search.slows_pods = false;
    search.focus = FocusCases::of(table);
    search.trial_runner.runs_only_cases = !cases::has_cheap_runs(scenario, events);
    search.pace.allow(PACE_SEARCHES * cases::affordable(scenario, events));
    search.subjects = Some(testable.into_iter().map(subject).collect_set());
    search.seeds = seeds.iter().copied().take(runs.div_ceil(RUNS_PER_SEED) as usize).collect_vec();
    search.rounds = search.rounds.min((runs / RUNS_PER_ROUND) as usize / search.seeds.len().max(1)).max(MIN_ROUNDS);
    search.retries = search.retries.min(1 + (runs / RUNS_PER_SEED) as usize);
    // A fix is tested only if it passes every seed that could have shown its finding.
    let all = (1..=cases::affordable(scenario, events)).chain(seeds).collect_set().into_iter().collect_vec();
    let tested =
        search.simulate_original_scenario().and_then(|mut unchanged| search.find_confirmed_fixes(&mut unchanged, &all));
    let Some((state, confirmed)) = none_if_unhealthy(tested)? else { return Ok(()) };

    let mut results = confirmed.normal_start;
    let rare = findings.iter().filter(|finding| is_testable(finding));
    let rare = rare.filter_map(|finding| Some((rare_condition(finding, scenario)?, subject(finding)))).collect_vec();
    results.add_problems(recurring_problems(&search, &state.scenario, &rare, runs)?);
    let left = results.problems;
    let known = findings.iter().map(|finding| (subject(finding), finding.severity)).collect_set();
    let is_side_effect = |problem: &&DiagnosedProblem| {
        let is_of_blocker = problem.subject.is_stated() && state.is_unfixed_drain_blocker(&problem.subject);
        !matches!(problem.subject, AffectedObject::Preflight(_))
            && !is_of_blocker
            && !known.contains(&(problem.subject.clone(), problem.severity))
            && state.steps.iter().all(|step| step.subject != problem.subject)
    };
    let remaining = left.values().chain(state.unfixed_drain_blockers.values());
    let side_effect = remaining.filter(is_side_effect).map(effective_severity).min();
    let index = ScenarioIndex::new(&state.scenario);
    let trial = Trial { search: &search, index, state: &state, known, left, side_effect };
    findings.iter_mut().filter(|finding| is_testable(finding)).for_each(|it| trial.update_fix(&subject(it), it));
    let mut tested = findings.iter_mut().filter(|finding| finding.fix_status == FixStatus::Tested).collect_vec();
    for topic in guesses::ranked(|row| row.premise).into_iter().map(|(row, _)| row.guess) {
        let exposed = tested.iter_mut().filter(|it| can_return(it.severity, topic)).collect_vec();
        if exposed.is_empty() {
            continue;
        }
        let harmed = trial.harmed_with_worse(topic)?;
        exposed.into_iter().filter(|it| harmed.contains(&subject(it))).for_each(|it| it.fix_assumes.push(topic.id()));
    }
    Ok(())
}

/// The forced conditions of a finding's run, if too few runs with them showed it for their absence to mean much.
fn rare_condition(finding: &Finding, scenario: &Scenario) -> Option<Stress> {
    let is_forced = matches!(finding.trigger, Some(Trigger::Forced { .. }));
    let is_rare = is_forced && finding.runs_affected? < cases::ROUNDS;
    let seed = finding.replay.as_ref()?.seed;
    is_rare.then(|| Cases::stress_of(scenario, seed))
}

/// The problems that the subjects of `rare` still have in `fixed`, in `runs` runs that all have their conditions.
fn recurring_problems(
    search: &FixSearch<'_, '_>,
    fixed: &Scenario,
    rare: &[(Stress, AffectedObject)],
    runs: u64,
) -> Result<Vec<DiagnosedProblem>, SearchFailure> {
    let conditions = rare.iter().map(|(stress, _)| *stress).collect_set();
    let seeds = (1..=runs.div_ceil(conditions.len().max(1) as u64)).collect_vec();
    let mut problems = Vec::new();
    for stress in conditions {
        let results = none_if_unhealthy(search.trial_runner.run_seeds(&fixed.stressed(stress), &seeds))?;
        let found = results.unwrap_or_default().problems.into_values();
        problems.extend(found.filter(|problem| rare.contains(&(stress, problem.subject.clone()))));
    }
    Ok(problems)
}

/// Whether a worse value for `topic` can bring back a problem of this severity.
fn can_return(severity: Severity, topic: Guess) -> bool {
    match severity {
        Severity::Errors | Severity::Violation => true,
        Severity::Outage => !matches!(topic, Guess::KeepAlive | Guess::Latency),
        Severity::Blocks | Severity::Warning => false,
    }
}

/// The severity of a side effect. A violated stated invariant ranks worst, so that no finding justifies it.
const fn effective_severity(side_effect: &DiagnosedProblem) -> Severity {
    if side_effect.subject.is_stated() { Severity::Blocks } else { side_effect.severity }
}

/// The result of applying all fixes together.
struct Trial<'a, 'w> {
    search: &'a FixSearch<'a, 'w>,
    state: &'a CandidateFixWithResults,
    /// The scenario with the fixes.
    index: ScenarioIndex<'a>,
    /// The subject and severity of each finding without the fixes.
    known: VecSet<(AffectedObject, Severity)>,
    /// The worst problem that each subject still has once nothing blocks the drains.
    left: VecMap<AffectedObject, DiagnosedProblem>,
    /// The severity of the worst new problem of a subject that was not changed, which any fix may have caused.
    side_effect: Option<Severity>,
}

impl Trial<'_, '_> {
    fn update_fix(&self, subject: &AffectedObject, finding: &mut Finding) {
        if let Some(blocker) = subject.workload().and_then(|app| self.state.unfixed_drain_blockers.get(&app)) {
            // The search does not fix the lesser problems of a workload that still blocks the drain.
            if finding.severity == Severity::Blocks {
                self.mark_failed(finding, blocker, &self.search.index);
            }
            return;
        }
        // The fixes were tested without the remaining blockers, which may be what keeps these pods missing.
        let is_of_blocked_run = finding.invariant == AVAILABILITY && !finding.after_unblocking;
        if is_of_blocked_run && !self.state.unfixed_drain_blockers.is_empty() {
            return withdraw_values(&self.search.index, subject.target(), finding);
        }
        if let Some(problem) = self.left.get(subject).filter(|problem| problem.severity <= finding.severity) {
            // A worse problem that has its own finding hides whether this one is gone.
            if problem.severity == finding.severity || !self.known.contains(&(subject.clone(), problem.severity)) {
                self.mark_failed(finding, problem, &self.index);
            } else {
                withdraw_values(&self.search.index, subject.target(), finding);
            }
            return;
        }
        let steps = self.state.steps.iter().filter(|step| step.subject == *subject).cloned().collect_vec();
        // Without steps of its own, only another subject's fix removed the problem.
        if !steps.is_empty() && self.side_effect.is_none_or(|severity| severity > finding.severity) {
            let changes = last_change_per_setting(&steps);
            finding.fix = summarize_changes(changes.iter().copied());
            if let Some(problem) = self.unreported_harm(subject, finding) {
                finding.fix += &describe_remaining_harm(problem);
            }
            finding.fix_overrides = changes.into_iter().map(SettingChange::to_cli_override).collect_vec();
            finding.fix_status = FixStatus::Tested;
        } else if !steps.is_empty() {
            withdraw_values(&self.search.index, subject.target(), finding);
        }
    }

    /// The harm that the fix of a blocker leaves, if it has no finding of its own.
    fn unreported_harm(&self, subject: &AffectedObject, finding: &Finding) -> Option<&DiagnosedProblem> {
        let problem = self.left.get(subject).filter(|_| finding.severity == Severity::Blocks)?;
        let is_reported = self.known.contains(&(subject.clone(), problem.severity));
        (!is_reported && !problem.accepted).then_some(problem)
    }

    /// The subjects that have a new problem despite the fixes, if this kind of assumption has its worse value.
    fn harmed_with_worse(&self, topic: Guess) -> Result<VecSet<AffectedObject>, SearchFailure> {
        let Some(worse) = sensitivity::with_worse_assumptions(&self.state.scenario, &[topic]) else {
            return Ok(VecSet::new());
        };
        let worse = worse.without_eviction_blockers(&self.state.unfixed_drain_blockers.keys().copied().collect_set());
        let tried = none_if_unhealthy(self.search.trial_runner.run_seeds(&worse, &[ENUMERATED_SEED]))?;
        let subjects = tried.unwrap_or_default().problems.into_keys();
        Ok(subjects.filter(|subject| !self.left.contains_key(subject)).collect_set())
    }

    /// Replaces the fix with words for the finding, and for the `problem` that remains in the scenario of `index`.
    fn mark_failed(&self, finding: &mut Finding, problem: &DiagnosedProblem, index: &ScenarioIndex<'_>) {
        let subject = &problem.subject;
        // Nothing was tried if the problem appeared only after the last round.
        let Some(original) = self.search.original_problems.get(subject) else { return };
        let first = self.search.index.remedy_for_causes(subject.target(), &original.causes);
        let last = index.remedy_for_causes(subject.target(), &problem.causes);
        let is_same = original.causes.first() == problem.causes.first();
        finding.fix = match self.search.withdrawal_reasons.get(subject) {
            Some(why) => format!("no safe change, because {why}"),
            None if is_same => first.manual_steps,
            None if original.severity < finding.severity || first.words == last.manual_steps => last.manual_steps,
            None => format!("{}; for the harm that remains: {}", first.words, last.manual_steps),
        };
        finding.fix_overrides.clear();
        finding.fix_status = FixStatus::Failed;
    }
}
