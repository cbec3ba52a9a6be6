//! Finds the pace (how many nodes are upgraded at a time) that works and is nearest to the user's own.
//!
//! The verdict is not monotonic: too few nodes are late, and too many exceed a quota or time out. So the values are
//! tried in order. Each is screened on one seed, and the first that passes must also pass the cases of a `run`.

use std::cell::{Cell, RefCell};

use super::search::{CandidateFixWithResults, FixSearch, is_worse_problem};
use super::trials::{MultiSeedResults, ScenarioFixStep, last_change_per_setting};
use crate::base::{Collect, VecMap, VecSet};
use crate::config::code;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::remedies::change::{SettingChange, ToolValue};
use crate::search::remedies::pace::Pace;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::SearchFailure;
use crate::search::runs::cases::Cases;
use crate::sim::result::outcome::DURATION;
use crate::world::ids::AppId;

/// The runs that a search for the pace may always make. An estimate: enough to double a setting up to 1,000 nodes.
const MIN_RUNS: u64 = 16;
/// An upgrade that takes this many times its window at a low and at the highest value is late at every value. An
/// estimate of how much the duration varies between values.
const HOPELESS_FACTOR: f64 = 1.1;

/// The `--set` arguments of a trial, and the workloads whose pods it makes evictable.
type TrialKey = (Vec<String>, Vec<AppId>);

/// The result of a value on one seed.
#[derive(Clone)]
pub(crate) enum Screening {
    /// The upgrade tool refuses or ignores the value, for this reason.
    Rejected(String),
    Ran(MultiSeedResults),
}

/// The budget and the results of the search for the pace.
pub(crate) struct PaceTrials {
    runs_left: Cell<u64>,
    screened: RefCell<VecMap<TrialKey, Screening>>,
    /// The failing runs of each confirmation, by the number of seeds that the search had then.
    confirmed: RefCell<VecMap<(TrialKey, usize), MultiSeedResults>>,
}

impl PaceTrials {
    pub(crate) fn new() -> PaceTrials {
        PaceTrials { runs_left: Cell::new(MIN_RUNS), screened: RefCell::default(), confirmed: RefCell::default() }
    }

    pub(crate) fn allow(&self, runs: u64) {
        self.runs_left.set(runs.saturating_add(MIN_RUNS));
    }

    pub(crate) fn runs_left(&self) -> u64 {
        self.runs_left.get()
    }

    fn spend(&self, runs: u64) {
        self.runs_left.set(self.runs_left().saturating_sub(runs));
    }
}

/// Changes to a scenario, of which the search varies the pace.
#[derive(Clone)]
pub(crate) struct Setup<'s> {
    pub(crate) steps: Vec<ScenarioFixStep>,
    /// The scenario to compare with. A value may add no warning to it.
    pub(crate) base: &'s Scenario,
    pub(crate) blockers: &'s VecMap<AppId, DiagnosedProblem>,
}

impl<'s> Setup<'s> {
    fn of(state: &'s CandidateFixWithResults) -> Setup<'s> {
        Setup { steps: state.steps.clone(), base: &state.scenario, blockers: &state.unfixed_drain_blockers }
    }

    /// Replaces the value in the steps that have the setting. If none has, the change is a fix for lateness.
    pub(crate) fn with(&self, change: SettingChange) -> Setup<'s> {
        let mut setup = self.clone();
        let mut is_new = true;
        let changes = setup.steps.iter_mut().flat_map(|step| &mut step.changes);
        for old in changes.filter(|old| old.path() == change.path()) {
            old.clone_from(&change);
            is_new = false;
        }
        if is_new {
            setup.steps.push(ScenarioFixStep {
                changes: vec![change],
                is_standard_practice: false,
                subject: lateness(),
            });
        }
        setup
    }

    fn key(&self) -> TrialKey {
        let sets = last_change_per_setting(&self.steps).into_iter().map(SettingChange::to_cli_override);
        (sets.collect_vec(), self.blockers.keys().copied().collect_vec())
    }
}

/// The subject of an upgrade that misses its window.
pub(crate) fn lateness() -> AffectedObject {
    AffectedObject::Cluster(DURATION.to_owned())
}

/// Whether a problem may remain with a new value.
type Tolerance<'t> = &'t dyn Fn(&DiagnosedProblem) -> bool;

/// A run that fails without a problem has reached a simulation limit.
fn is_tolerable(results: &MultiSeedResults, tolerates: Tolerance<'_>) -> bool {
    results.problems.values().all(tolerates) && results.failing_seeds.iter().all(|(_, subjects)| !subjects.is_empty())
}

/// Whether `state` has the problem too, and no milder.
fn is_known(state: &CandidateFixWithResults, problem: &DiagnosedProblem) -> bool {
    state.is_unfixed_drain_blocker(&problem.subject)
        || !is_worse_problem(Some(problem), state.problems.get(&problem.subject))
}

/// The integers from `from` to `to`, in that order. If there are more than `most`, only the ends and the powers of two.
fn values(from: u32, to: u32, most: u64) -> Vec<u32> {
    let is_dense = u64::from(from.abs_diff(to)) < most;
    let all = from.min(to)..=from.max(to);
    let mut values = all.filter(|it| is_dense || it.is_power_of_two() || [from, to].contains(it)).collect_vec();
    if from > to {
        values.reverse();
    }
    values
}

impl FixSearch<'_, '_> {
    fn scenario_of(&self, setup: &Setup<'_>) -> Result<Scenario, String> {
        let scenario = self.trial_runner.scenario_with_steps(&setup.steps);
        let scenario = scenario.ok_or("the upgrade tool does not allow this value")?;
        let known = setup.base.warnings.messages().collect_set();
        // A pace of `[strategy]` is meant only for the pools that have none of their own.
        let mut warnings = scenario.warnings.records().into_iter().filter(|warning| warning.code != code::OVERRIDE);
        if let Some(warning) = warnings.find(|warning| !known.contains(warning.message.as_str())) {
            return Err(warning.message);
        }
        let blockers: VecSet<AppId> = setup.blockers.keys().copied().collect_set();
        Ok(if blockers.is_empty() { scenario } else { scenario.without_eviction_blockers(&blockers) })
    }

    /// Simulates the first seed. `None` if the budget or the time has run out.
    pub(crate) fn screen(&self, setup: &Setup<'_>) -> Result<Option<Screening>, SearchFailure> {
        let key = setup.key();
        if let Some(known) = self.pace.screened.borrow().get(&key) {
            return Ok(Some(known.clone()));
        }
        if self.pace.runs_left() == 0 || self.is_out_of_time() {
            return Ok(None);
        }
        self.pace.spend(1);
        let screening = match self.scenario_of(setup) {
            Ok(scenario) => Screening::Ran(self.trial_runner.run_seeds(&scenario, &self.seeds[..1])?),
            Err(reason) => Screening::Rejected(reason),
        };
        self.pace.screened.borrow_mut().insert(key, screening.clone());
        Ok(Some(screening))
    }

    /// Simulates a value that has passed its screening on the search's other seeds, and on the cases of a `run`. The
    /// results are incomplete if the time has run out.
    pub(crate) fn confirm(&self, setup: &Setup<'_>) -> Result<MultiSeedResults, SearchFailure> {
        let key = (setup.key(), self.seeds.len());
        if let Some(known) = self.pace.confirmed.borrow().get(&key) {
            return Ok(known.clone());
        }
        let Ok(scenario) = self.scenario_of(setup) else { return Ok(MultiSeedResults::default()) };
        let mut results = self.trial_runner.run_seeds(&scenario, &self.seeds[1..])?;
        if results.failing_seeds.is_empty() {
            self.pace.spend(self.trial_runner.runs_per_search());
            let leading_seeds = (1..).zip(&self.seeds).take_while(|(next, seed)| next == *seed).count() as u64;
            if let Some(seed) = Cases::new(&scenario).first_failure(leading_seeds, self.runner)? {
                results = self.trial_runner.run_seeds(&scenario, &[seed])?;
            }
        }
        self.pace.confirmed.borrow_mut().insert(key, results.clone());
        Ok(results)
    }

    /// The results of a setup, if all its problems are tolerable.
    fn try_setup(
        &self,
        setup: &Setup<'_>,
        tolerates: Tolerance<'_>,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let Some(Screening::Ran(first)) = self.screen(setup)? else { return Ok(None) };
        if !is_tolerable(&first, tolerates) {
            return Ok(None);
        }
        let Some(state) = self.evaluate_candidate(setup.steps.clone(), setup.blockers)? else { return Ok(None) };
        let is_acceptable = is_tolerable(&state.normal_start, tolerates) && state.problems.values().all(tolerates);
        let is_clean = state.normal_start.failing_seeds.is_empty();
        let is_confirmed = is_acceptable && (!is_clean || is_tolerable(&self.confirm(setup)?, tolerates));
        Ok(is_confirmed.then_some(state))
    }

    /// The first value from `from` to `to` whose problems are tolerable.
    fn nearest(
        &self,
        setup: &Setup<'_>,
        pace: &Pace,
        (from, to): (u32, u32),
        tolerates: Tolerance<'_>,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let mut last_failed = from;
        for value in values(from, to, self.pace.runs_left() / 2) {
            let Some(state) = self.try_setup(&setup.with(pace.change(value)), tolerates)? else {
                last_failed = value;
                continue;
            };
            if last_failed.abs_diff(value) <= 1 {
                return Ok(Some(state));
            }
            let skipped = if from < to { (last_failed + 1, value - 1) } else { (last_failed - 1, value + 1) };
            return Ok(self.nearest(setup, pace, skipped, tolerates)?.or(Some(state)));
        }
        Ok(None)
    }

    /// Moves each changed pace back towards the user's own value, as far as no problem gets worse.
    pub(super) fn relax_paces(
        &mut self,
        mut state: CandidateFixWithResults,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        // A screening injects no faults.
        for own in self.index.paces().into_iter().filter(|_| self.fault_kinds.is_empty()).collect_vec() {
            let changes = last_change_per_setting(&state.steps);
            let change = changes.into_iter().find(|change| change.path() == own.path());
            let Some(ToolValue::Count(advised)) = change.and_then(SettingChange::of_tool).map(|it| it.value) else {
                continue;
            };
            let advised = u32::try_from(advised).ok();
            let Some(advised) = advised.filter(|advised| advised.abs_diff(own.value) > 1) else { continue };
            let between = if own.value < advised { (own.value + 1, advised - 1) } else { (own.value - 1, advised + 1) };
            if let Some(nearer) = self.nearest(&Setup::of(&state), &own, between, &|it| is_known(&state, it))? {
                // The cautious value may be needed again if the nearer one fails on a later seed.
                self.forget_tried_values(&own.path());
                state = nearer;
            }
        }
        Ok(state)
    }

    /// Raises a pace that was changed for the window further, if the upgrade then fits at the slow ends too.
    pub(super) fn add_margin(&self, state: CandidateFixWithResults) -> Result<CandidateFixWithResults, SearchFailure> {
        let steps = state.steps.iter().filter(|step| step.subject == lateness());
        let changed = steps.flat_map(|step| &step.changes).map(SettingChange::path).collect_set();
        if changed.is_empty() || state.problems.contains_key(&lateness()) || self.fits_slow_ends(&Setup::of(&state))? {
            return Ok(state);
        }
        let index = ScenarioIndex::new(&state.scenario);
        for pace in index.paces().iter().filter(|pace| changed.contains(&pace.path()) && pace.value < pace.nodes) {
            for value in values(pace.value + 1, pace.nodes, MIN_RUNS) {
                let setup = Setup::of(&state).with(pace.change(value));
                if !self.is_out_of_time()
                    && self.fits_slow_ends(&setup)?
                    && let Some(faster) = self.try_setup(&setup, &|it| is_known(&state, it))?
                {
                    return Ok(faster);
                }
            }
        }
        Ok(state)
    }

    /// Whether the upgrade is in time at the slow end of each estimate.
    fn fits_slow_ends(&self, setup: &Setup<'_>) -> Result<bool, SearchFailure> {
        let Ok(scenario) = self.scenario_of(setup) else { return Ok(false) };
        for slow in [Guess::NodeTime, Guess::ToolSetting].iter().filter_map(|guess| guess.slower_end(&scenario)) {
            for seeds in [&self.seeds[..1], &self.seeds[1..]] {
                if self.trial_runner.run_seeds(&slow.scenario, seeds)?.problems.contains_key(&lateness()) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Raises a pace until the upgrade fits its window. `None` if it is not late, or no value fits.
    pub(super) fn speed_up(
        &self,
        state: &CandidateFixWithResults,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let late = lateness();
        if !state.problems.contains_key(&late) || !self.may_fix(&late) {
            return Ok(None);
        }
        let index = ScenarioIndex::new(&state.scenario);
        let mut paces = index.paces();
        paces.retain(|pace| pace.value < pace.nodes && !self.changes_protected_key(&pace.change(pace.nodes)));
        let is_old = |it: &DiagnosedProblem| it.subject != late && is_known(state, it);
        let is_fixable = |it: &DiagnosedProblem| {
            let has_fix = || !index.remedy_for_causes(it.subject.target(), &it.causes).best_practices.is_empty();
            is_old(it) || it.subject.workload().is_some() && it.severity != Severity::Blocks && has_fix()
        };
        let tolerances: [Tolerance<'_>; 2] = [&is_old, &is_fixable];
        for tolerates in tolerances {
            // First each setting alone, and then each on top of the fastest values of those before it.
            for accumulates in [false, true] {
                let mut setup = Setup::of(state);
                for pace in &paces {
                    if let Some(faster) = self.raise(&setup, pace, tolerates)? {
                        return Ok(Some(faster));
                    }
                    if accumulates {
                        setup = self.fastest(setup, pace, tolerates);
                    }
                }
            }
        }
        Ok(None)
    }

    fn raise(
        &self,
        setup: &Setup<'_>,
        pace: &Pace,
        tolerates: Tolerance<'_>,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        if self.is_hopeless(setup, pace, tolerates)? {
            return Ok(None);
        }
        self.nearest(setup, pace, (pace.value + 1, pace.nodes), tolerates)
    }

    /// Whether the highest value is far too slow, and no lower one is likely to be faster.
    fn is_hopeless(&self, setup: &Setup<'_>, pace: &Pace, tolerates: Tolerance<'_>) -> Result<bool, SearchFailure> {
        let window = self.index.scenario.criteria.max_duration.map_or(f64::INFINITY, |window| window.as_secs_f64());
        let Some(Screening::Ran(top)) = self.screen(&setup.with(pace.change(pace.nodes)))? else { return Ok(false) };
        let is_only_late = is_tolerable(&top, &|it| it.subject == lateness() || tolerates(it));
        if top.totals.seconds <= window * HOPELESS_FACTOR || !is_only_late {
            return Ok(false);
        }
        // A tool that removes its extra nodes one by one, as EKS does, is fastest at a low value. The runs do not
        // suffice to test that for each pool.
        if pace.pool.is_some() {
            return Ok(true);
        }
        let low = pace.nodes.isqrt().max(pace.value + 1);
        let Some(Screening::Ran(run)) = self.screen(&setup.with(pace.change(low)))? else { return Ok(true) };
        Ok(run.totals.seconds > window * HOPELESS_FACTOR)
    }

    /// The setup with the fastest screened value of `pace` that is only late.
    fn fastest<'s>(&self, setup: Setup<'s>, pace: &Pace, tolerates: Tolerance<'_>) -> Setup<'s> {
        let screened = self.pace.screened.borrow();
        let mut best: Option<(f64, Setup<'s>)> = None;
        for value in pace.value + 1..=pace.nodes {
            let candidate = setup.with(pace.change(value));
            let Some(Screening::Ran(results)) = screened.get(&candidate.key()) else { continue };
            let is_faster = best.as_ref().is_none_or(|(seconds, _)| results.totals.seconds < *seconds);
            if is_faster && is_tolerable(results, &|it| it.subject == lateness() || tolerates(it)) {
                best = Some((results.totals.seconds, candidate));
            }
        }
        best.map_or(setup, |(_, fastest)| fastest)
    }
}
