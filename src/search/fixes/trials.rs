//! Simulates changed scenarios on several seeds and collects their problems.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::{Collect, VecMap, VecSet};
use crate::engine::dist::Dist;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::diagnosis::blame::Blame;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem, diagnose_problems};
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::{BatchRunner, SearchFailure, run_seed_with_detail};
use crate::search::runs::cases::{self, Cases};
use crate::search::runs::seeds::SeedResults;
use crate::search::table::Table;
use crate::sim::drivers::complete::OutcomeDetailLevel;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::RunOptions;
use crate::world::ids::AppId;
use crate::world::spec::app::OnSigterm;

/// Advised scenario changes that are applied and withdrawn together.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioFixStep {
    pub(crate) changes: Vec<SettingChange>,
    /// Whether the changes are standard practice, and so are kept even if the simulated seeds do not need them.
    pub(crate) is_standard_practice: bool,
    pub(crate) subject: AffectedObject,
}

/// The scenario changes of all `steps`. If several steps set the same key, only the last value is kept.
pub(crate) fn last_change_per_setting(steps: &[ScenarioFixStep]) -> Vec<&SettingChange> {
    let mut seen = VecSet::new();
    let latest_first = steps.iter().flat_map(|step| &step.changes).rev();
    let mut changes = latest_first.filter(|change| seen.insert(change.path())).collect_vec();
    changes.reverse();
    changes
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MultiSeedResults {
    pub(crate) totals: SeedResults,
    /// The worst problem of each workload or invariant on any seed, with the causes from all seeds. Accepted problems
    /// are left out.
    pub(crate) problems: VecMap<AffectedObject, DiagnosedProblem>,
    /// The failing seeds, each with the workloads or invariants that have a problem. That set is empty for a seed that
    /// only reached a simulation limit.
    pub(crate) failing_seeds: Vec<(u64, VecSet<AffectedObject>)>,
    /// The digest of the last seed's plain run.
    pub(crate) digest: String,
}

impl MultiSeedResults {
    fn from_run(seed: u64, outcome: &Outcome, index: &ScenarioIndex<'_>, stop: &AtomicBool) -> MultiSeedResults {
        let blame = Blame::new(index.scenario, outcome, RunOptions::cancellable(stop));
        let mut tried = MultiSeedResults { totals: SeedResults::from_run(outcome), ..MultiSeedResults::default() };
        tried.digest.clone_from(&outcome.digest);
        tried.add_problems(diagnose_problems(index, outcome, &blame).into_iter().filter(|problem| !problem.accepted));
        if outcome.verdict != Verdict::Holds {
            tried.failing_seeds.push((seed, tried.problems.keys().cloned().collect_set()));
        }
        tried
    }

    /// Adds the problems of another run of the same seed. The totals stay those of one run, a failing one if any.
    fn add_case(&mut self, case: MultiSeedResults) {
        let Some((seed, _)) = case.failing_seeds.first().cloned() else { return };
        if self.failing_seeds.is_empty() {
            self.totals = case.totals;
        }
        self.add_problems(case.problems.into_values());
        self.failing_seeds = vec![(seed, self.problems.keys().cloned().collect_set())];
    }

    pub(crate) fn add_seeds(&mut self, more: MultiSeedResults) {
        self.totals.add_seeds(more.totals);
        self.digest = more.digest;
        self.failing_seeds.extend(more.failing_seeds);
        self.add_problems(more.problems.into_values());
    }

    pub(crate) fn add_problems(&mut self, problems: impl IntoIterator<Item = DiagnosedProblem>) {
        for mut problem in problems {
            if let Some(mut other) = self.problems.remove(&problem.subject) {
                let rank = |it: &DiagnosedProblem| (std::cmp::Reverse(it.severity), it.evidence.time_at_risk);
                if rank(&other) >= rank(&problem) {
                    std::mem::swap(&mut problem, &mut other);
                }
                other.causes.retain(|cause| !problem.causes.contains(cause));
                problem.causes.extend(other.causes);
            }
            self.problems.insert(problem.subject.clone(), problem);
        }
    }
}

/// The results of one scenario with normal pod start-up times, and with slow ones.
#[derive(Clone, Default)]
pub(crate) struct NormalAndSlowPodStartResults {
    pub(crate) normal_start: MultiSeedResults,
    pub(crate) slow_start: MultiSeedResults,
}

impl NormalAndSlowPodStartResults {
    pub(crate) fn add_seeds(&mut self, more: NormalAndSlowPodStartResults) {
        self.normal_start.add_seeds(more.normal_start);
        self.slow_start.add_seeds(more.slow_start);
    }
}

pub(crate) struct ScenarioWithSeeds<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) seeds: &'a [u64],
}

/// The cases of a survey's focus that show harm which those with all workloads do not.
#[derive(Clone, Debug)]
pub(crate) struct FocusCases {
    subjects: VecSet<AppId>,
    seeds: Vec<u64>,
}

impl FocusCases {
    pub(crate) fn of(table: &Table) -> Option<FocusCases> {
        let subjects = table.focus.as_ref()?.subjects.clone();
        let findings = table.findings().into_iter().filter(|finding| finding.focused && !finding.accepted);
        let seeds = findings.filter_map(|finding| Some(finding.replay?.seed)).collect_set();
        seeds.first()?;
        Some(FocusCases { subjects, seeds: Vec::from_iter(seeds) })
    }
}

pub(crate) struct CandidateFixRunner<'p, 'w> {
    scenario: &'p Scenario,
    scenario_toml: String,
    runner: &'p BatchRunner<'p, 'w>,
    max_events_per_run: Cell<u64>,
    /// Whether a seed with unfavorable conditions is simulated only with them, as in a `run`.
    pub(crate) runs_only_cases: bool,
}

impl<'p, 'w> CandidateFixRunner<'p, 'w> {
    pub(crate) fn new(scenario: &'p Scenario, runner: &'p BatchRunner<'p, 'w>) -> CandidateFixRunner<'p, 'w> {
        let scenario_toml = load::document(scenario);
        CandidateFixRunner { scenario, scenario_toml, runner, max_events_per_run: Cell::new(1), runs_only_cases: false }
    }

    /// The [cost](cases::cost) of the longest run so far.
    pub(crate) fn run_cost(&self) -> u64 {
        cases::cost(self.scenario, self.max_events_per_run.get())
    }

    /// The [weight](cases::weight) of the longest run so far.
    pub(crate) fn run_weight(&self) -> u64 {
        cases::weight(self.scenario, self.max_events_per_run.get())
    }

    /// The number of runs of a default `run`, going by the longest run so far.
    pub(crate) fn runs_per_search(&self) -> u64 {
        cases::affordable(self.scenario, self.max_events_per_run.get())
    }

    /// Returns a copy of the scenario with the fixes in `steps` applied, or `None` if they make it invalid.
    pub(crate) fn scenario_with_steps(&self, steps: &[ScenarioFixStep]) -> Option<Scenario> {
        let sets = last_change_per_setting(steps).into_iter().map(SettingChange::to_cli_override).collect_vec();
        if sets.is_empty() {
            return Some(self.scenario.clone());
        }
        let Scenario { origin, name, own, .. } = self.scenario;
        load::parse_from(origin.source, name, &self.scenario_toml, (&sets, None), own).ok()
    }

    pub(crate) fn run_seeds(&self, scenario: &Scenario, seeds: &[u64]) -> Result<MultiSeedResults, SearchFailure> {
        let runs = ScenarioWithSeeds { scenario, seeds };
        Ok(self.run_both(runs, None, &|| false)?.normal_start)
    }

    /// Simulates the cases of a focus, as the survey did.
    pub(super) fn run_focus(&self, scenario: &Scenario, focus: &FocusCases) -> Result<MultiSeedResults, SearchFailure> {
        let focused = scenario.focused(&focus.subjects);
        let cases = Cases::new(&focused);
        let stop = self.runner.stop_flag();
        let simulate = |seed: &u64| {
            let index = ScenarioIndex::new(cases.scenario(*seed));
            let outcome = run_seed_with_detail(index.scenario, *seed, OutcomeDetailLevel::Findings, stop)?;
            Ok::<_, SearchFailure>(MultiSeedResults::from_run(*seed, &outcome, &index, stop))
        };
        let mut all = MultiSeedResults::default();
        for results in self.runner.map_parallel(&focus.seeds, simulate) {
            all.add_seeds(results?);
        }
        Ok(all)
    }

    /// Simulates the scenario with normal pod start-up times and, if given, the one with slow start-ups, in one
    /// parallel batch. With normal start-ups, a seed also covers its [case](Cases). Starts no further run once
    /// `is_out_of_time` returns true.
    pub(crate) fn run_both(
        &self,
        normal_start: ScenarioWithSeeds<'_>,
        slow_start: Option<ScenarioWithSeeds<'_>>,
        is_out_of_time: &(dyn Fn() -> bool + Sync),
    ) -> Result<NormalAndSlowPodStartResults, SearchFailure> {
        let (stop, sets) = (self.runner.stop_flag(), std::iter::once(normal_start).chain(slow_start).collect_vec());
        let indexes = sets.iter().map(|set| ScenarioIndex::new(set.scenario)).collect_vec();
        let runs = (0..sets.len()).flat_map(|at| sets[at].seeds.iter().map(move |seed| (at, *seed))).collect_vec();
        let cases = Cases::new(sets[0].scenario);
        let runs_only_cases = self.runs_only_cases;
        let one = |&(at, seed): &(usize, u64)| {
            // Check for cancellation here, because a short run can end before it checks the flag itself.
            if stop.load(Ordering::Relaxed) {
                return Err(SearchFailure::Stopped);
            }
            if is_out_of_time() {
                return Ok((MultiSeedResults::default(), 0));
            }
            let run = |index: &ScenarioIndex<'_>| -> Result<_, SearchFailure> {
                let outcome = run_seed_with_detail(index.scenario, seed, OutcomeDetailLevel::Findings, stop)?;
                Ok((MultiSeedResults::from_run(seed, &outcome, index, stop), outcome.events))
            };
            let Some(stressed) = cases.stressed(seed).filter(|_| at == 0) else { return run(&indexes[at]) };
            let stressed = ScenarioIndex::new(stressed);
            if runs_only_cases {
                return run(&stressed);
            }
            let (mut results, events) = run(&indexes[at])?;
            results.add_case(run(&stressed)?.0);
            Ok((results, events))
        };
        let mut all = <[MultiSeedResults; 2]>::default();
        for ((at, _), ran) in runs.iter().zip(self.runner.map_parallel(&runs, one)) {
            let (tried, events) = ran?;
            self.max_events_per_run.set(self.max_events_per_run.get().max(events));
            all[*at].add_seeds(tried);
        }
        let [normal_start, slow_start] = all;
        Ok(NormalAndSlowPodStartResults { normal_start, slow_start })
    }
}

/// Returns a pessimistic copy of the scenario, in which the pods of `apps` start slowly. Workloads that were only
/// assumed to ignore SIGTERM exit on it instead. `None` if the copy would equal the scenario.
pub(super) fn with_slow_pod_starts(scenario: &Scenario, apps: impl Iterator<Item = AppId>) -> Option<Scenario> {
    let index = ScenarioIndex::new(scenario);
    let is_slower =
        |app: &AppId| index.app(*app).start_up.max().is_none_or(|most| most < index.app(*app).slow_start_up());
    let mut apps = apps.filter(is_slower).peekable();
    let mut exiting = scenario.spec.apps.ids().filter(|app| index.assumes_sigterm_ignored(*app)).peekable();
    apps.peek().or(exiting.peek())?;
    let mut slow = scenario.clone();
    let spec = Arc::make_mut(&mut slow.spec);
    apps.for_each(|app| spec.apps[app].start_up = Dist::Fixed(index.app(app).slow_start_up()));
    exiting.for_each(|app| spec.apps[app].on_sigterm = OnSigterm::Exit);
    Some(slow)
}
