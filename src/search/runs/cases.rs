//! The runs of the search for the worst case without faults, which `run`, `advise`, `compare` and `prove` share.
//!
//! Case N is seed N. A few of the first seeds also get the unfavorable conditions that the scenario leaves open, so
//! that these do not depend on chance. Every second seed of the rest upgrades the nodes in a random order.

use std::fmt;
use std::sync::atomic::AtomicBool;

use serde::{Deserialize, Serialize};

use super::batch::{BatchRunner, SearchFailure, run_seed_with_detail};
use crate::base::Collect;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::OutcomeDetailLevel;
use crate::sim::result::outcome::{Outcome, Verdict};

/// The fewest cases that test a fix or an assumption. They have each condition at least once, although not in each combination.
pub(crate) const MIN_CASES: u64 = 3;
/// The fewest cases of a default search: two rounds of conditions, and as many runs without one.
pub(crate) const MIN_SEARCH_CASES: u64 = SECOND_ROUND_END;
/// The most cases of a search, which is also the default number of seeds of `advise`, and the most of `compare`.
pub(crate) const MAX_CASES: u64 = 200;
/// The fewest seeds of a default comparison. An estimate: twice as many as a confidence interval needs.
const MIN_COMPARED_SEEDS: u64 = 12;
/// The budget of a search, in the unit of [`cost`]. An estimate of one second of CPU time.
const BUDGET: u64 = 750_000;
/// The budget for the seeds of all variants of a comparison. An estimate of ten seconds of CPU time, since a seed is
/// simulated as it is written and mostly also under a condition.
const COMPARISON_BUDGET: u64 = 5 * BUDGET;
/// The budget of a gate, whose runs also measure the size of known harm. An estimate of six seconds of CPU time.
const GATE_BUDGET: u64 = 6 * BUDGET;
/// The cost of setting up and evaluating a run, in events. An estimate.
const SETUP_EVENTS: u64 = 1_000;
/// With fewer client groups than this, the size of a cluster changes no budget. An estimate.
const FEW_GROUPS: u64 = 16;
/// Each doubling of a cluster beyond that adds one part in this many to the time of an event. An estimate from the
/// `clusters` benchmark.
const PARTS_PER_EVENT: u64 = 3;
/// The conditions of consecutive seeds. None makes another needless: packing also lengthens drains, which gives a slow
/// pod more time.
const ROUND: [Condition; 3] = [Condition::Packed, Condition::PackedAndSlow, Condition::Slow];
/// The first seed of each round. A few suffice, and the other seeds look for rare timings.
const ROUND_STARTS: [u64; 5] = [2, 10, 18, 26, 34];

/// How often a search of full length tries each condition.
pub(in crate::search) const ROUNDS: u64 = ROUND_STARTS.len() as u64;

/// The last seed of the first round. The cases up to it have each condition once.
pub(crate) const FIRST_ROUND_END: u64 = ROUND_STARTS[0] + ROUND.len() as u64 - 1;

/// The first and the last seed of the second round.
pub(in crate::search) const SECOND_ROUND_START: u64 = ROUND_STARTS[1];
pub(in crate::search) const SECOND_ROUND_END: u64 = SECOND_ROUND_START + ROUND.len() as u64 - 1;

/// What a case adds to a scenario, as far as that leaves it open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Condition {
    Plain,
    /// Replicas share a node, and the nodes stop at once and are upgraded in reverse order.
    Packed,
    PackedAndSlow,
    /// Pods start slowly, and kube-proxy is busy.
    Slow,
}

impl Condition {
    pub(crate) fn of(seed: u64) -> Condition {
        let position = ROUND_STARTS.iter().rev().find_map(|start| seed.checked_sub(*start));
        let condition = position.and_then(|position| ROUND.get(usize::try_from(position).ok()?));
        condition.copied().unwrap_or(Condition::Plain)
    }

    /// How many of the first `cases` cases have this condition.
    pub(in crate::search) fn among(self, cases: u64) -> u64 {
        match ROUND.iter().position(|condition| *condition == self) {
            Some(position) => ROUND_STARTS.iter().filter(|start| **start + position as u64 <= cases).count() as u64,
            None => cases - ROUND.iter().map(|condition| condition.among(cases)).sum::<u64>(),
        }
    }
}

/// The conditions of a case, out of those that are `open`: the scenario does not rule them out.
fn stress(seed: u64, open: Stress) -> Stress {
    let slow = Stress { slow_start: true, busy_proxy: true, ..Stress::NONE };
    open.and(match Condition::of(seed) {
        Condition::Plain => sampled_stress(seed, open),
        Condition::Packed => Stress { packed: true, abrupt_stop: true, reverse_order: true, ..Stress::NONE },
        Condition::PackedAndSlow => Stress { packed: true, abrupt_stop: true, ..slow },
        // If nothing can be packed, the seed before has already tried the listed order with slow starts.
        Condition::Slow => Stress { reverse_order: !open.packed || round_of(seed).is_multiple_of(2), ..slow },
    })
}

/// The conditions of a seed in a random sample, out of those that are `open`. A failure rate thus covers all orders.
pub(crate) const fn sampled_stress(seed: u64, open: Stress) -> Stress {
    if open.shuffle_order && seed.is_multiple_of(2) { Stress::SHUFFLED } else { Stress::NONE }
}

/// The number of rounds that have started by this seed.
fn round_of(seed: u64) -> usize {
    ROUND_STARTS.partition_point(|start| *start <= seed)
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Condition::Plain => "plain",
            Condition::Packed => "packed",
            Condition::PackedAndSlow => "packed and slow",
            Condition::Slow => "slow",
        })
    }
}

/// The CPU cost of simulating `events` events of this scenario. Unlike a time, it is the same on every machine.
pub(crate) fn cost(scenario: &Scenario, events: u64) -> u64 {
    let doublings = u64::from(size_factor(scenario).ilog2());
    events.saturating_mul(PARTS_PER_EVENT + doublings) / PARTS_PER_EVENT
}

/// What a run counts for when a change or an assumption is tested, in events. One run tests every workload, so a
/// cluster with many needs fewer runs.
pub(crate) fn weight(scenario: &Scenario, events: u64) -> u64 {
    events.saturating_mul(size_factor(scenario))
}

fn size_factor(scenario: &Scenario) -> u64 {
    1 + scenario.spec.groups.len() as u64 / FEW_GROUPS
}

/// Whether a default search affords further runs for each assumption and fix, if its first case took `events` events.
pub(in crate::search) fn has_cheap_runs(scenario: &Scenario, events: u64) -> bool {
    BUDGET / weight(scenario, events.saturating_add(SETUP_EVENTS)) > MIN_CASES
}

/// The number of cases that fit into the budget if the first one took `events` events.
pub(crate) fn affordable(scenario: &Scenario, events: u64) -> u64 {
    (BUDGET / cost(scenario, events.saturating_add(SETUP_EVENTS))).clamp(MIN_CASES, MAX_CASES)
}

/// Like [`affordable`], for a search whose result a gate compares with a baseline.
pub(in crate::search) fn affordable_for_gate(scenario: &Scenario, events: u64) -> u64 {
    GATE_BUDGET / cost(scenario, events.saturating_add(SETUP_EVENTS))
}

/// The number of seeds that fit into the budget of a comparison. Each variant comes with the events of its first run.
pub(crate) fn affordable_seeds<'s>(variants: impl Iterator<Item = (&'s Scenario, u64)>) -> u64 {
    let costs = variants.map(|(scenario, events)| cost(scenario, events.saturating_add(SETUP_EVENTS)));
    (COMPARISON_BUDGET / costs.fold(1, u64::saturating_add)).clamp(MIN_COMPARED_SEEDS, MAX_CASES)
}

/// Whether the fewest cases fit into the budget.
pub(crate) fn is_within_budget(scenario: &Scenario, events: u64) -> bool {
    cost(scenario, events) <= BUDGET / MIN_CASES
}

/// A scenario with its copies under unfavorable conditions.
pub(crate) struct Cases<'s> {
    plain: &'s Scenario,
    open: Stress,
    stressed: Vec<(Stress, Scenario)>,
}

impl<'s> Cases<'s> {
    pub(crate) fn new(plain: &'s Scenario) -> Cases<'s> {
        let open = plain.open_stress();
        let kinds = (1..=MAX_CASES).map(|seed| stress(seed, open)).filter(|stress| !stress.is_none()).collect_set();
        Cases { plain, open, stressed: kinds.into_iter().map(|stress| (stress, plain.stressed(stress))).collect_vec() }
    }

    pub(in crate::search) const fn plain(&self) -> &'s Scenario {
        self.plain
    }

    pub(crate) fn stress(&self, seed: u64) -> Stress {
        stress(seed, self.open)
    }

    /// Like [`Cases::stress`], without the copies.
    pub(crate) fn stress_of(plain: &Scenario, seed: u64) -> Stress {
        stress(seed, plain.open_stress())
    }

    /// The scenario of this case, unless it is the plain one.
    pub(crate) fn stressed(&self, seed: u64) -> Option<&Scenario> {
        self.stressed.iter().find(|(stress, _)| *stress == self.stress(seed)).map(|(_, scenario)| scenario)
    }

    pub(crate) fn scenario(&self, seed: u64) -> &Scenario {
        self.stressed(seed).unwrap_or(self.plain)
    }

    /// The scenario in which pods are both packed and slow, as far as that is open.
    pub(in crate::search) fn most_stressed(&self) -> &Scenario {
        let seed = (1..=FIRST_ROUND_END).find(|seed| Condition::of(*seed) == Condition::PackedAndSlow);
        seed.map_or(self.plain, |seed| self.scenario(seed))
    }

    /// Simulates one case. `None` if the pods do not fit with this seed, so that there is no cluster to upgrade.
    fn run(&self, seed: u64, stop: &AtomicBool) -> Result<Option<Outcome>, SearchFailure> {
        none_if_unhealthy(run_seed_with_detail(self.scenario(seed), seed, OutcomeDetailLevel::Totals, stop))
    }

    /// Simulates `seed` as the scenario is written and, if that holds, as a case. Returns the last of these runs, and
    /// its conditions. A failure rate over seeds thus covers the plain runs and the cases. The worst downtime under a
    /// condition comes from the search, which tries it whether or not the plain run holds.
    pub(crate) fn worst(&self, seed: u64, stop: &AtomicBool) -> Result<(Outcome, Stress), SearchFailure> {
        let detail = OutcomeDetailLevel::Findings;
        let plain = run_seed_with_detail(self.plain, seed, detail, stop)?;
        if let Some(stressed) = self.stressed(seed).filter(|_| plain.verdict == Verdict::Holds) {
            let outcome = run_seed_with_detail(stressed, seed, detail, stop)?;
            if outcome.verdict != Verdict::Holds {
                return Ok((outcome, self.stress(seed)));
            }
        }
        Ok((plain, Stress::NONE))
    }

    /// The seeds of a default search, which depend on the cost of the first run.
    fn seeds(&self, stop: &AtomicBool) -> Result<std::ops::RangeInclusive<u64>, SearchFailure> {
        let affordable = self.run(1, stop)?.map_or(MIN_CASES, |first| affordable(self.plain, first.events));
        Ok(1..=affordable.max(MIN_SEARCH_CASES))
    }

    /// Whether the cases of all `seeds` hold.
    pub(crate) fn passes(&self, seeds: &[u64], runner: &BatchRunner<'_, '_>) -> Result<bool, SearchFailure> {
        let stop = runner.stop_flag();
        let holds = |&seed: &u64| Ok(self.run(seed, stop)?.is_some_and(|outcome| outcome.verdict == Verdict::Holds));
        runner.map_parallel(seeds, holds).into_iter().try_fold(true, |all, holds| holds.map(|holds| all && holds))
    }

    /// The first case after `passed` that a default search would not pass. A command calls a scenario safe only if
    /// there is none, so that `run` agrees with it. Cases are skipped once the time budget has run out.
    pub(crate) fn first_failure(
        &self,
        passed: u64,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Option<u64>, SearchFailure> {
        if passed >= MAX_CASES {
            return Ok(None);
        }
        let (stop, is_out_of_time) = (runner.stop_flag(), runner.is_out_of_time_callback());
        let seeds = self.seeds(stop)?.filter(|seed| *seed > passed).collect_vec();
        runner.report_progress(&SearchStage::WorstCase, 0, seeds.len() as u64);
        let fails = |&seed: &u64| {
            let outcome = if is_out_of_time() { None } else { self.run(seed, stop)? };
            Ok(outcome.filter(|outcome| outcome.verdict != Verdict::Holds).map(|_| seed))
        };
        runner.map_parallel(&seeds, fails).into_iter().find_map(Result::transpose).transpose()
    }
}

/// Maps the error of a cluster that never becomes healthy to `None`.
pub(crate) fn none_if_unhealthy<T>(result: Result<T, SearchFailure>) -> Result<Option<T>, SearchFailure> {
    match result {
        Err(SearchFailure::Broken { never_healthy: Some(_), .. }) => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::loading::load;

    fn cluster(workloads: u32) -> Scenario {
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.33.4', to = '1.34.2' }}\nstrategy.name = 'kubeadm'\n\
             node_pool = [{{ name = 'workers', count = 300 }}]\n\
             app.web = {{ count = {workloads}, traffic.users = {{ from = 'pool:workers', rps = 1 }} }}"
        );
        load::parse("plan.toml", &text, &[], None).unwrap()
    }

    #[test]
    fn a_usual_cluster_affords_more_than_the_fewest_cases_and_the_test_of_its_fixes() {
        let usual = cluster(60);
        assert_eq!(affordable(&usual, 60_000), 7);
        assert!(is_within_budget(&usual, 60_000));
        assert!(!has_cheap_runs(&usual, 60_000));
        assert!(has_cheap_runs(&cluster(6), 60_000));
        let large = cluster(600);
        assert_eq!(affordable(&large, 300_000), MIN_CASES);
        assert!(!is_within_budget(&large, 300_000));
    }
}
