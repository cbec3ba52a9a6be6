//! Simulates changed scenarios on several seeds and collects their problems.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::SeedResults;
use crate::base::Collect;
use crate::engine::Dist;
use crate::prove::findings::{Problem, ProblemSubject, diagnose_problems};
use crate::prove::remedies::{ScenarioIndex, SettingChange};
use crate::prove::runs::batch::{BatchRunner, SearchFailure, run_seed_with_detail};
use crate::scenario::{self, Scenario};
use crate::sim::outcome::Verdict;
use crate::sim::{Outcome, OutcomeDetailLevel};
use crate::world::ids::AppId;
use crate::world::spec::OnSigterm;

#[derive(Clone, Debug, Default)]
pub(super) struct MultiSeedResults {
    pub(super) totals: SeedResults,
    /// The worst problem of each workload or invariant on any seed, with the causes from all seeds. Accepted problems
    /// are left out.
    pub(super) problems: BTreeMap<ProblemSubject, Problem>,
    /// The failing seeds, each with the workloads or invariants that have a problem. That set is empty for a seed that
    /// only reached a simulation limit.
    pub(super) failing_seeds: Vec<(u64, BTreeSet<ProblemSubject>)>,
}

impl MultiSeedResults {
    fn from_run(seed: u64, outcome: &Outcome, index: &ScenarioIndex<'_>) -> MultiSeedResults {
        let came = SeedResults {
            seeds: 1,
            failing: u64::from(outcome.verdict != Verdict::Holds),
            lost: outcome.requests.lost,
            exposed_s: outcome.requests.exposed_s,
            seconds: outcome.upgrade.seconds,
            extra_node_hours: outcome.cost.extra_node_hours,
        };
        let mut tried = MultiSeedResults { totals: came, ..MultiSeedResults::default() };
        tried.add_problems(diagnose_problems(index, outcome).into_iter().filter(|problem| !problem.accepted));
        if outcome.verdict != Verdict::Holds {
            tried.failing_seeds.push((seed, tried.problems.keys().cloned().collect_set()));
        }
        tried
    }

    pub(super) fn add(&mut self, more: MultiSeedResults) {
        let (sum, part) = (&mut self.totals, more.totals);
        (sum.seeds, sum.failing, sum.lost) = (sum.seeds + part.seeds, sum.failing + part.failing, sum.lost + part.lost);
        sum.exposed_s = sum.exposed_s.max(part.exposed_s);
        sum.seconds = sum.seconds.max(part.seconds);
        sum.extra_node_hours = sum.extra_node_hours.max(part.extra_node_hours);
        self.failing_seeds.extend(more.failing_seeds);
        self.add_problems(more.problems.into_values());
    }

    pub(super) fn add_problems(&mut self, problems: impl IntoIterator<Item = Problem>) {
        for mut problem in problems {
            if let Some(mut other) = self.problems.remove(&problem.subject) {
                let rank = |it: &Problem| (std::cmp::Reverse(it.severity), it.evidence.time_at_risk);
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

/// Scales a run's estimated cost: an event counts once more for every this many client groups (sets of simulated
/// clients). Node and endpoint changes take longer with more groups. An estimate from the `clusters` benchmark.
const CLIENT_GROUPS_PER_EVENT_WEIGHT: u64 = 16;

pub(super) struct CandidateFixRunner<'p, 'c, 'a, 'w> {
    scenario: &'p Scenario,
    scenario_toml: String,
    pub(super) runner: &'c BatchRunner<'a, 'w>,
    max_events_per_run: Cell<u64>,
}

impl<'p, 'c, 'a, 'w> CandidateFixRunner<'p, 'c, 'a, 'w> {
    pub(super) fn new(plan: &'p Scenario, runner: &'c BatchRunner<'a, 'w>) -> CandidateFixRunner<'p, 'c, 'a, 'w> {
        CandidateFixRunner {
            scenario: plan,
            scenario_toml: scenario::document(plan),
            runner,
            max_events_per_run: Cell::new(1),
        }
    }

    /// The cost of the longest run so far, in simulation events of a small cluster. Unlike time, this is the same on
    /// every machine.
    pub(super) fn weighted_events_per_run(&self) -> u64 {
        self.max_events_per_run
            .get()
            .saturating_mul(1 + self.scenario.spec.groups.len() as u64 / CLIENT_GROUPS_PER_EVENT_WEIGHT)
    }

    pub(super) fn scenario_with_changes(&self, changes: &[&SettingChange]) -> Option<Scenario> {
        if changes.is_empty() {
            return Some(self.scenario.clone());
        }
        let sets = changes.iter().map(|change| format!("{}={}", change.path(), change.value)).collect_vec();
        scenario::parse_with(&self.scenario.name, &self.scenario_toml, (&sets, None), &self.scenario.own).ok()
    }

    pub(super) fn run_scenarios_on_seeds<const N: usize>(
        &self,
        plans: [(&Scenario, &[u64]); N],
    ) -> Result<[MultiSeedResults; N], SearchFailure> {
        self.run_scenarios_until(plans, &|| false)
    }

    /// Like [`CandidateFixRunner::run_scenarios_on_seeds`], but starts no run once `is_out_of_time` is true.
    pub(super) fn run_scenarios_until<const N: usize>(
        &self,
        plans: [(&Scenario, &[u64]); N],
        is_out_of_time: &(dyn Fn() -> bool + Sync),
    ) -> Result<[MultiSeedResults; N], SearchFailure> {
        let stop = self.runner.stop_flag();
        let indexes = plans.map(|(plan, _)| ScenarioIndex::new(plan));
        let runs = (0..N).flat_map(|at| plans[at].1.iter().map(move |seed| (at, *seed))).collect_vec();
        let one = |&(at, seed): &(usize, u64)| {
            // Check for cancellation here, because a short run can end before it checks the flag itself.
            if stop.load(Ordering::Relaxed) {
                return Err(SearchFailure::Stopped);
            }
            if is_out_of_time() {
                return Ok((MultiSeedResults::default(), 0));
            }
            let outcome = run_seed_with_detail(plans[at].0, seed, OutcomeDetailLevel::Findings, stop)?;
            Ok((MultiSeedResults::from_run(seed, &outcome, &indexes[at]), outcome.events))
        };
        let mut all = [(); N].map(|()| MultiSeedResults::default());
        for ((at, _), ran) in runs.iter().zip(self.runner.map_parallel(&runs, one)) {
            let (tried, events) = ran?;
            self.max_events_per_run.set(self.max_events_per_run.get().max(events));
            all[*at].add(tried);
        }
        Ok(all)
    }
}

/// Returns a pessimistic copy of the scenario: `apps` start slowly, and workloads that were only assumed to ignore
/// SIGTERM exit on it. `None` if that changes nothing.
pub(super) fn with_slow_start(plan: &Scenario, apps: impl Iterator<Item = AppId>) -> Option<Scenario> {
    let index = ScenarioIndex::new(plan);
    let is_slower =
        |app: &AppId| index.app(*app).start_up.max().is_none_or(|most| most < index.slowest_start_up_to_test(*app));
    let mut apps = apps.filter(is_slower).peekable();
    let mut exiting = plan.spec.apps.ids().filter(|app| index.is_assumed_to_ignore_sigterm(*app)).peekable();
    apps.peek().or(exiting.peek())?;
    let mut slow = plan.clone();
    let spec = Arc::make_mut(&mut slow.spec);
    apps.for_each(|app| spec.apps[app].start_up = Dist::Fixed(index.slowest_start_up_to_test(app)));
    exiting.for_each(|app| spec.apps[app].on_sigterm = OnSigterm::Exit);
    Some(slow)
}

/// Maps a "cluster never becomes healthy" error to `None`: it rules out a candidate fix, but is not fatal.
pub(super) fn none_if_cluster_never_healthy<T>(result: Result<T, SearchFailure>) -> Result<Option<T>, SearchFailure> {
    match result {
        Err(SearchFailure::Broken { never_healthy: true, .. }) => Ok(None),
        result => result.map(Some),
    }
}
