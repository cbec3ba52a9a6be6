//! Finds the changes that `advise` proposes.

use super::AdviseOptions;
use super::result::{self, Advice, AdvisedChange};
use crate::base::{Collect, VecMap};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::workload::objects::ObjectName;
use crate::search::catalog::rule::RootCause;
use crate::search::fixes::confirm::{MAX_INITIAL_FIX_SEARCH_SEEDS, SHORT_RUN};
use crate::search::fixes::search::{CandidateFixWithResults, FixSearch};
use crate::search::fixes::trials::{CandidateFixRunner, FocusCases, last_change_per_setting};
use crate::search::options::ENUMERATED_SEED;
use crate::search::runs::batch::{BatchRunner, SearchFailure};
use crate::search::runs::cases::{self, none_if_unhealthy};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::seeds::SeedResults;
use crate::search::sensitivity;
use crate::search::survey::Survey;
use crate::sim::drivers::complete::pre_upgrade_problems;
use crate::sim::result::outcome::Verdict;

/// The budget for finding the number of nodes at a time, in events. An estimate of ten seconds of CPU time.
const PACE_BUDGET: u64 = 15_000_000;
/// The fewest seeds on which the advised changes are confirmed, however long a run takes.
const MIN_FIX_CONFIRMATION_SEEDS: u64 = 8;

/// Changes that only the search for them has tested.
pub(crate) struct Proposal {
    /// Its verdict, figures and findings are those of that search.
    pub(crate) advice: Advice,
    /// The user's scenario with the changes. `None` if there are none.
    pub(super) changed: Option<Scenario>,
    /// The number of seeds on which the changes are due to be confirmed with all workloads.
    pub(crate) seeds: u64,
    /// Whether the search has done so.
    pub(super) is_confirmed: bool,
}

pub(super) struct Proposer<'a> {
    pub(super) original: &'a Scenario,
    /// That of `original`.
    pub(super) survey: &'a Survey,
    pub(super) options: &'a AdviseOptions,
}

impl<'a> Proposer<'a> {
    /// Searches with only the workloads that are harmed or depend on timing. `None` if that would save little, or if
    /// the fixes concern the nodes, the pace or faults.
    pub(super) fn in_focus(&self, runner: &BatchRunner<'_, '_>) -> Result<Option<Proposal>, SearchFailure> {
        let whole = &self.survey.scenario;
        let weight = cases::weight(whole, self.survey.shown.outcome.events);
        if weight <= SHORT_RUN || self.options.faults > 0 || whole.limits_pace() {
            return Ok(None);
        }
        let Some(focused) = self.survey.focus_for_fixes() else { return Ok(None) };
        let mut search = self.start(&focused, runner);
        search.fixes_similar_workloads = true;
        search.trial_runner.runs_only_cases = true;
        // Each forced condition would otherwise show new problems and restart the search.
        let calibrated = self.calibrate(&mut search, cases::FIRST_ROUND_END);
        let Some(mut unchanged) = none_if_unhealthy(calibrated)? else { return Ok(None) };
        let seeds = self.confirmation_seeds(weight);
        let (state, confirmed) = search.find_confirmed_fixes(&mut unchanged, &seeds)?;
        let mut advice = search.build_advice(self.original, &unchanged, &state, confirmed)?;
        let is_of_workloads = advice.setting_changes.iter().all(|change| change.workload().is_some());
        if !is_of_workloads || advice.fails_only_by_pace() {
            return Ok(None);
        }
        advice.before = self.survey.failures.figures;
        let proposal = self.complete(advice, &self.start(whole, runner), &state)?;
        Ok(Some(Proposal { seeds: seeds.len() as u64, is_confirmed: false, ..proposal }))
    }

    pub(super) fn in_whole(&self, runner: &BatchRunner<'_, '_>) -> Result<Proposal, SearchFailure> {
        let Proposer { original, options, .. } = *self;
        let mut search = self.start(&self.survey.scenario, runner);
        search.covers_run = true;
        let mut unchanged = self.calibrate(&mut search, 1)?;
        let seeds = self.confirmation_seeds(search.trial_runner.run_weight());
        let (mut state, mut confirmed) = search.find_confirmed_fixes(&mut unchanged, &seeds)?;
        let holds = confirmed.normal_start.failing_seeds.is_empty() && state.unfixed_drain_blockers.is_empty();
        if options.faults > 0 && holds {
            search.build_advice(original, &unchanged, &state, confirmed.clone())?.keep_interim(runner.journal());
        }
        let fault_fixes =
            (options.faults > 0 && holds).then(|| search.add_fault_tolerance_fixes(&mut state)).transpose()?;
        if fault_fixes.as_ref().is_some_and(|fixes| !fixes.results.flaws_before.is_empty()) {
            (confirmed, _) = search.confirm_on_unused_seeds(&state, &seeds, false)?;
        }
        let remaining = confirmed.normal_start.problems.values().chain(state.unfixed_drain_blockers.values());
        let remaining = remaining.cloned().collect_vec();
        let mut advice = search.build_advice(original, &unchanged, &state, confirmed)?;
        advice.under_faults.incomplete = options.faults > 0;
        if let Some(fault_fixes) = fault_fixes {
            search.add_fault_results(&mut advice, original, &state, fault_fixes);
        }
        let mut proposal = self.complete(advice, &search, &state)?;
        if !options.ranges || options.faults > 0 {
            return Ok(proposal);
        }
        search.add_ranges(&state, &mut proposal.advice)?;
        // The ranges cover more values than the search for fixes has tried.
        if proposal.advice.verdict == Verdict::Refuted
            && let Some((moved, confirmed)) =
                search.move_into_range(&state, &remaining, &seeds, &mut proposal.advice)?
        {
            let fixed = search.build_advice(original, &unchanged, &moved, confirmed)?;
            proposal = self.complete(fixed, &search, &moved)?;
            search.add_ranges(&moved, &mut proposal.advice)?;
        }
        Ok(proposal)
    }

    fn start<'p, 'w>(&self, scenario: &'p Scenario, runner: &'p BatchRunner<'p, 'w>) -> FixSearch<'p, 'w>
    where
        'a: 'p,
    {
        let mut search = FixSearch::new(scenario, runner, &self.options.keep, ENUMERATED_SEED);
        search.focus = FocusCases::of(&self.survey.table);
        search
    }

    /// Fits the effort of `search` to the cost of a run. Returns the results without any change.
    fn calibrate(
        &self,
        search: &mut FixSearch<'_, '_>,
        min_seeds: u64,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        search.runner.report_progress(&SearchStage::Unchanged, 0, 0);
        let on_first_seed = search.simulate_original_scenario()?;
        let weight = search.trial_runner.run_weight();
        search.fixes_similar_workloads |= weight > SHORT_RUN;
        search.trial_runner.runs_only_cases |= !cases::is_within_budget(&self.survey.scenario, self.survey.events);
        search.pace.allow(PACE_BUDGET / search.trial_runner.run_cost());
        let affordable = (MAX_INITIAL_FIX_SEARCH_SEEDS * SHORT_RUN / weight).min(MAX_INITIAL_FIX_SEARCH_SEEDS);
        search.seeds = (1..=affordable.max(min_seeds).min(self.options.seeds).max(1)).collect_vec();
        match search.seeds.len() {
            1 => Ok(on_first_seed),
            _ => search.simulate_original_scenario(),
        }
    }

    /// `weight` is that of one run.
    fn confirmation_seeds(&self, weight: u64) -> Vec<u64> {
        let AdviseOptions { seeds, events, .. } = *self.options;
        let affordable = events.map_or(seeds, |most| (most / weight).max(MIN_FIX_CONFIRMATION_SEEDS));
        (1..=affordable.min(seeds).max(1)).collect_vec()
    }

    /// Adds the effects of the changes. `search` has all workloads.
    fn complete(
        &self,
        mut advice: Advice,
        search: &FixSearch<'_, '_>,
        state: &CandidateFixWithResults,
    ) -> Result<Proposal, SearchFailure> {
        advice.original_findings = self.survey.findings_without_replays();
        advice.keep_interim(search.runner.journal());
        // The runs that show a change's benefit inject no faults, so one that protects against them would look useless.
        let had_flaws = advice.with_faults.as_ref().is_some_and(|results| !results.flaws_before.is_empty());
        if !state.scenario.has_focus() && search.trial_runner.run_weight() <= SHORT_RUN && !had_flaws {
            search.measure_benefits(state, &mut advice.changes)?;
        }
        advice.application_changes = search.needing_code_changes(state)?;
        advice.existing_problems = pre_upgrade_problems(search.index.scenario, ENUMERATED_SEED);
        if self.original.origin.manifest_locations.is_some() {
            advice.places = self.original.locations();
        }
        let changed = CandidateFixRunner::new(self.original, search.runner).scenario_with_steps(&state.steps);
        advice.document = changed.as_ref().map(load::document).unwrap_or_default();
        advice.size_fixes();
        let changed = changed.filter(|_| !state.steps.is_empty());
        Ok(Proposal { seeds: advice.after.seeds, is_confirmed: true, advice, changed })
    }
}

impl FixSearch<'_, '_> {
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
