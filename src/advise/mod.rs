//! Suggests changes that make an upgrade safe, such as more replicas or a preStop hook, and tests them by simulation.
//!
//! Each problem's root cause determines which fixes are tried. A fix must also work when pods take 60 s to start, and
//! must not cause another violation. The final set of fixes is confirmed on many seeds. If no change removes a problem,
//! the result says why. `patch` turns the advice into a patch of the imported manifests.

#[cfg(feature = "cli")]
pub(crate) mod clash;
pub(crate) mod faults;
mod keep_paths;
#[cfg(feature = "cli")]
pub(crate) mod patch;
pub(crate) mod ranges;
#[cfg(feature = "cli")]
pub(crate) mod remainder;
pub(crate) mod result;

use crate::base::{Collect, DynSort, VecMap};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::workload::objects::ObjectName;
use crate::search::catalog::rule::RootCause;
use crate::search::decision;
use crate::search::diagnosis::finding_sort_key;
use crate::search::fixes::confirm::{MAX_INITIAL_FIX_SEARCH_SEEDS, SHORT_RUN};
use crate::search::fixes::search::{CandidateFixWithResults, FixSearch};
use crate::search::fixes::trials::{CandidateFixRunner, FocusCases, last_change_per_setting};
use crate::search::options::ENUMERATED_SEED;
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::search::runs::cases::{self, none_if_unhealthy};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::seeds::SeedResults;
use crate::search::sensitivity::{self, AssumptionReview};
use crate::search::survey::extent::Extent;
use crate::search::survey::{Request, Survey, without_replays};
use crate::search::table::Column;
use crate::sim::drivers::complete::pre_upgrade_problems;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::outcome::{LIMIT, Verdict};
use crate::sim::result::verdict::Evidence;
use result::{Advice, AdvisedChange, RemainingProblem};

/// The options for `advise`, which searches for changes that make an upgrade safe.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct AdviseOptions {
    /// The number of seeds, counted from 1, on which the advised changes are confirmed.
    pub(crate) seeds: u64,
    /// Scenario paths that must not change, such as `app.web.replicas` or `strategy`.
    pub(crate) keep: Vec<String>,
    /// A budget of simulation events for the runs that confirm the advised changes; fewer seeds are run to stay within
    /// it. `None` means no limit. Events count several times in a cluster with many workloads.
    pub(crate) events: Option<u64>,
    /// If above 0, the advised changes must also keep the upgrade safe when one fault, such as a node failure, is
    /// injected.
    pub(crate) faults: u32,
    /// Whether to also find [`Advice::ranges`], which takes several times as long. Ignored if `faults` is above 0.
    pub(crate) ranges: bool,
}

impl Default for AdviseOptions {
    fn default() -> AdviseOptions {
        AdviseOptions { seeds: 200, keep: Vec::new(), events: None, faults: 0, ranges: false }
    }
}

/// The budget for finding the number of nodes at a time, in events. An estimate of ten seconds of CPU time.
const PACE_BUDGET: u64 = 15_000_000;
/// The fewest seeds on which the advised changes are confirmed, however long a run takes.
const MIN_FIX_CONFIRMATION_SEEDS: u64 = 8;

/// Searches for changes that make the scenario's upgrade pass. If the time budget runs out
/// ([`ExecOptions::is_out_of_time`]), it returns the best result that it has simulated so far, which does not hold.
///
/// # Errors
/// If the unchanged scenario cannot be simulated, or the search is interrupted.
pub fn advise(
    scenario: &Scenario,
    options: &AdviseOptions,
    exec: &mut ExecOptions<'_>,
) -> Result<Advice, SearchFailure> {
    let runner = BatchRunner::new(exec)?;
    let request = Request { is_timed: true, journal: runner.journal(), ..Request::new(runner.stop_flag()) };
    let survey = Survey::take(scenario, Request { extent: Extent::Preliminary, ..request }, &runner)?;
    survey.keep_interim(runner.journal());
    runner.report_progress(&SearchStage::Unchanged, 0, 0);
    let effective = survey.scenario.clone();
    let mut search = FixSearch::new(&effective, &runner, &options.keep, ENUMERATED_SEED);
    search.covers_run = true;
    search.focus = FocusCases::of(&survey.table);
    let mut unchanged = search.simulate_original_scenario()?;
    let weight = search.trial_runner.run_weight();
    search.fixes_similar_workloads = weight > SHORT_RUN;
    search.trial_runner.runs_only_cases = !cases::is_within_budget(&effective, survey.events);
    search.pace.allow(PACE_BUDGET / search.trial_runner.run_cost());
    let initial_seeds =
        (MAX_INITIAL_FIX_SEARCH_SEEDS * SHORT_RUN / weight).min(MAX_INITIAL_FIX_SEARCH_SEEDS).min(options.seeds);
    search.seeds = (1..=initial_seeds.max(1)).collect_vec();
    if search.seeds.len() > 1 {
        unchanged = search.simulate_original_scenario()?;
    }
    let affordable = options.events.map_or(options.seeds, |most| (most / weight).max(MIN_FIX_CONFIRMATION_SEEDS));
    let all_seeds = (1..=affordable.min(options.seeds).max(1)).collect_vec();
    let (mut state, mut confirmed) = search.find_confirmed_fixes(&mut unchanged, &all_seeds)?;
    let holds = confirmed.normal_start.failing_seeds.is_empty() && state.unfixed_drain_blockers.is_empty();
    if options.faults > 0 && holds {
        search.build_advice(scenario, &unchanged, &state, confirmed.clone())?.keep_interim(runner.journal());
    }
    let fault_fixes =
        (options.faults > 0 && holds).then(|| search.add_fault_tolerance_fixes(&mut state)).transpose()?;
    if fault_fixes.as_ref().is_some_and(|fixes| !fixes.results.flaws_before.is_empty()) {
        (confirmed, _) = search.confirm_on_unused_seeds(&state, &all_seeds, false)?;
    }
    let remaining = confirmed.normal_start.problems.values().chain(state.unfixed_drain_blockers.values());
    let remaining = remaining.cloned().collect_vec();
    let mut advice = search.build_advice(scenario, &unchanged, &state, confirmed)?;
    advice.under_faults.incomplete = options.faults > 0;
    if let Some(fault_fixes) = fault_fixes {
        search.add_fault_results(&mut advice, scenario, &state, fault_fixes);
    }
    advice.original_findings = survey.findings_without_replays();
    advice.keep_interim(runner.journal());
    let review = survey.review.clone();
    let mut advice = search.complete(advice, scenario, &state, &review, Some(survey))?;
    if !options.ranges || options.faults > 0 {
        return Ok(advice);
    }
    search.add_ranges(&state, &mut advice)?;
    // The ranges cover more values than the search for fixes has tried.
    if advice.verdict == Verdict::Refuted
        && let Some((moved, confirmed)) = search.move_into_range(&state, &remaining, &all_seeds, &mut advice)?
    {
        let mut fixed = search.build_advice(scenario, &unchanged, &moved, confirmed)?;
        fixed.original_findings = advice.original_findings;
        advice = search.complete(fixed, scenario, &moved, &review, None)?;
        search.add_ranges(&moved, &mut advice)?;
    }
    Ok(advice)
}

/// Adds what the search for fixes has found to a survey of the advised scenario, and gives the advice that verdict.
fn conclude(
    mut advice: Advice,
    mut survey: Survey,
    advised: &Scenario,
    runner: &BatchRunner<'_, '_>,
) -> Result<Advice, SearchFailure> {
    let evidence = Evidence::from(advice.verdict).and(advice.under_faults);
    // The report quotes a failing run of the survey if there is one, so the count of seeds must include it.
    if advice.after.failing == 0 && survey.failures.figures.failing > 0 {
        advice.after = survey.failures.figures;
        if advice.changes.is_empty() {
            advice.before = advice.after;
        }
    }
    if advice.findings.is_empty() {
        advice.findings = survey.findings_without_replays();
        advice.findings.retain(|finding| !finding.accepted);
        advice.remains.extend(advice.findings.iter().map(RemainingProblem::from_finding));
    } else {
        result::copy_sizes(advice.findings.iter_mut(), &survey.table.findings());
        advice.findings.dyn_sort_by_key(finding_sort_key);
    }
    if let Some(reason) = survey.why_idle() {
        advice.remains.iter_mut().filter(|it| it.of == LIMIT).for_each(|it| reason.clone_into(&mut it.why));
    }
    mark_fixes_untested(&mut advice);
    let table = &mut survey.table;
    advice.findings.iter().for_each(|finding| table.quote(finding.clone()));
    table.has_unexplained_failure |= evidence.violated && advice.findings.iter().all(|it| it.accepted);
    advice.minor = table.is_minor() && !advice.out_of_time && advice.under_faults == Evidence::default();
    table.totals.most_faults = u32::from(advice.with_faults.is_some());
    if evidence.incomplete {
        table.leave_untested(Column::Seeds, "the changes were not confirmed");
    }
    advice.caveats = survey.test_assumptions(advised, None, runner)?;
    advice.verdict = decision::verdict(&survey.table, &Policy::of(advised));
    advice.measured = Some(survey.measured());
    advice.invariants = without_replays(survey.invariants());
    advice.workloads = survey.table.workloads_without_replays();
    advice.out_of_time |= advice.verdict_on_guesses() == Verdict::Undecided && runner.is_out_of_time_callback()();
    advice.keep_interim(runner.journal());
    Ok(advice)
}

/// Calls no fix tested if the advised scenario violates a stated invariant that the original one kept.
fn mark_fixes_untested(advice: &mut Advice) {
    let claims =
        |findings: &[Finding]| findings.iter().filter_map(|it| Some(it.breach.as_ref()?.claim.clone())).collect_set();
    if claims(&advice.findings).difference(&claims(&advice.original_findings)).next().is_some() {
        for fix in advice.fixes.iter_mut().filter(|fix| fix.finding.fix_status == FixStatus::Tested) {
            fix.finding.fix_status = FixStatus::Untested;
        }
    }
}

impl FixSearch<'_, '_> {
    /// Adds the effects of the changes and the verdict. `unchanged` saves a survey if there is no change.
    fn complete(
        &self,
        mut advice: Advice,
        original: &Scenario,
        state: &CandidateFixWithResults,
        review: &AssumptionReview,
        unchanged: Option<Survey>,
    ) -> Result<Advice, SearchFailure> {
        // The runs that show a change's benefit inject no faults, so one that protects against them would look useless.
        let had_flaws = advice.with_faults.as_ref().is_some_and(|results| !results.flaws_before.is_empty());
        if self.trial_runner.run_weight() <= SHORT_RUN && !had_flaws {
            self.measure_benefits(state, &mut advice.changes)?;
        }
        advice.application_changes = self.needing_code_changes(state)?;
        let changed = CandidateFixRunner::new(original, self.runner).scenario_with_steps(&state.steps);
        advice.existing_problems = pre_upgrade_problems(self.index.scenario, ENUMERATED_SEED);
        advice.document = changed.as_ref().map(load::document).unwrap_or_default();
        advice.size_fixes();
        let changed = changed.filter(|_| !state.steps.is_empty());
        let advised = changed.as_ref().unwrap_or(original);
        let request = Request { is_timed: true, ..Request::new(self.runner.stop_flag()) };
        let survey = match unchanged.filter(|_| changed.is_none()) {
            Some(survey) => survey,
            None => Survey::under(review.clone(), advised, request, self.runner)?,
        };
        conclude(advice, survey, advised, self.runner)
    }

    /// Measures the benefit of each advised change: simulates the scenario with all changes but that one, and stores
    /// the results in its `without` field. To save runs, a setting such as `replicas` is left out for all workloads at
    /// once.
    fn measure_benefits(
        &self,
        state: &CandidateFixWithResults,
        advised: &mut [AdvisedChange],
    ) -> Result<(), SearchFailure> {
        let changes = last_change_per_setting(&state.steps);
        let mut without: VecMap<String, SeedResults> = VecMap::new();
        let keys = changes.iter().map(|change| change.setting.key).collect_set();
        for key in keys.into_iter().take_while(|_| !self.is_out_of_time()) {
            let mut steps = state.steps.clone();
            steps.iter_mut().for_each(|step| step.changes.retain(|change| change.setting.key != key));
            let Some(tried) = self.evaluate_candidate(steps, &state.unfixed_drain_blockers)? else { continue };
            for step in &state.steps {
                let results = result::results_for(&step.subject, &tried);
                let of_key = step.changes.iter().filter(|change| change.setting.key == key);
                without.extend(of_key.map(|change| (change.path(), results)));
            }
        }
        for change in advised {
            change.without = without.get(&change.path).copied().unwrap_or_default();
        }
        Ok(())
    }

    /// Returns the workloads that would still drop requests with all fixes applied, if they exited at once on SIGTERM
    /// or their clients used keep-alive connections. Only a graceful shutdown in their own code can prevent that.
    fn needing_code_changes(&self, state: &CandidateFixWithResults) -> Result<Vec<ObjectName>, SearchFailure> {
        let changed = self.trial_runner.scenario_with_steps(&state.steps).filter(|_| !self.is_out_of_time());
        let topics = [Guess::Sigterm, Guess::KeepAlive];
        let Some(worse) = changed.and_then(|changed| sensitivity::with_worse_assumptions(&changed, &topics)) else {
            return Ok(Vec::new());
        };
        let worse = worse.without_eviction_blockers(&state.unfixed_drain_blockers.keys().copied().collect_set());
        let tried = none_if_unhealthy(self.trial_runner.run_seeds(&worse, &self.seeds))?.unwrap_or_default();
        let is_cut = |cause: &RootCause| matches!(*cause, RootCause::CutConnections | RootCause::IgnoresSigterm);
        let new = tried.problems.values().filter(|problem| !state.problems.contains_key(&problem.subject));
        let apps = new.filter(|problem| problem.causes.iter().any(is_cut)).filter_map(|it| it.subject.workload());
        Ok(apps.map(|app| worse.workload_object_name(app).clone()).collect_vec())
    }
}
