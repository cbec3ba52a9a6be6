//! Simulates runs with a fixed number of random faults, until a sequential test shows whether the failure rate is below
//! the acceptable bound.
//!
//! Each fault's kind, target and time within the fault-free upgrade are sampled uniformly. The result is conditional on
//! that number of faults; the `weighing` module accounts for how likely each number is.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::{Collect, DynSort, Name, Time};
use crate::engine::Draws;
use crate::fault::{FaultSpec, Trigger};
use crate::prove::assess::classify::HarmClassifier;
use crate::prove::placement::TargetedFault;
use crate::prove::progress;
use crate::prove::runs::batch::{BatchRunner, RunSummaryResult, SearchFailure, catch_run_failure, none_if_timed_out};
use crate::prove::runs::tally::{BatchResult, RunAggregator, RunSummary, RunTotals};
use crate::scenario::Scenario;
use crate::sim::{RunOptions, Simulation};
use crate::statistics::sequential::{Decision, RateTest, TrialCounts};

// Backward compatibility: programs written for earlier releases use the name after `as`.
pub use self::SamplingResult as Sampled;

/// The number of seeds in a batch of runs. The first batches are smaller, because one failing seed decides the verdict.
const MAX_RANDOM_SEEDS_PER_RUN_BATCH: u64 = 256;
const SEEDS_IN_FIRST_BATCH: u64 = 8;

/// The result of sampling seeds with a fixed number of faults.
#[derive(Clone, Debug)]
pub struct SamplingResult {
    /// The number of faults in each run.
    pub faults: u32,
    /// The totals of the runs, aggregated in seed order from seed 1.
    pub tally: RunTotals,
    /// The decision of the sequential test of the failure rate, or `None` if there were too few seeds.
    pub decision: Option<Decision>,
}

pub(in crate::prove) struct RandomFaultSamplingOptions<'a> {
    pub(in crate::prove) simulator: FaultedRunSimulator<'a>,
    pub(in crate::prove) fault_count: u32,
    pub(in crate::prove) failure_rate_test: RateTest,
    pub(in crate::prove) targets_by_kind: &'a [Vec<TargetedFault>],
    pub(in crate::prove) injection_period: (Time, Time),
    pub(in crate::prove) seed_count_range: RangeInclusive<u64>,
}

/// The state of seed sampling. It can be paused and resumed without changing the result.
#[derive(Debug, Default)]
pub(in crate::prove) struct SeedSampler {
    totals: RunAggregator,
    run_counts: TrialCounts,
    decision: Option<Decision>,
    last_seed: u64,
    ran_out_of_time: bool,
}

impl SeedSampler {
    /// Runs batches of seeds until the sequential test of the failure rate decides or seed `last_seed` has been run.
    pub(in crate::prove) fn run_seeds_until_decided(
        &mut self,
        options: &RandomFaultSamplingOptions<'_>,
        last_seed: u64,
        runner: &mut BatchRunner<'_, '_>,
    ) -> Result<(), SearchFailure> {
        let faults = options.fault_count;
        let what = progress::sampling_progress_label(faults);
        let (least, most) = (*options.seed_count_range.start(), *options.seed_count_range.end());
        while self.needs_more_seeds(options) && self.last_seed < last_seed && !runner.poll_is_out_of_time() {
            runner.report_progress(&what, self.run_counts.runs, most);
            let from = self.last_seed + 1;
            let to = (from - 1 + from.clamp(SEEDS_IN_FIRST_BATCH, MAX_RANDOM_SEEDS_PER_RUN_BATCH)).min(most);
            let before = self.run_counts;
            let tally = runner.run_or_load_batch(&format!("sampled-{faults}/{from}"), to + 1 - from, |runner| {
                let batch = (from..=to).collect_vec();
                let (earliest, latest) = options.injection_period;
                let drawn = |seed| sample_faults(seed, faults, options.targets_by_kind, earliest, latest);
                let runs = runner.map_parallel(&batch, |&seed| options.simulator.run(seed, &drawn(seed)));
                aggregate_until_sequential_test_decides(runs, before, least, options.failure_rate_test)
            });
            let Some(BatchResult { tally, .. }) = none_if_timed_out(tally)? else {
                self.ran_out_of_time = true;
                break;
            };
            self.run_counts.failed = self.run_counts.failed.saturating_add(tally.refuted);
            self.run_counts.runs = self.run_counts.runs.saturating_add(tally.runs);
            self.decision = self.decision.or(options.failure_rate_test.decide(self.run_counts));
            self.totals.add_tally(&tally);
            self.last_seed = to;
        }
        Ok(())
    }

    /// Whether more seeds must run before the failure rate is decided. One failing seed normally decides it, unless a
    /// minimum number of seeds is requested to estimate the rate.
    fn needs_more_seeds(&self, options: &RandomFaultSamplingOptions<'_>) -> bool {
        let (least, count) = (*options.seed_count_range.start(), self.run_counts);
        let is_asked = count.runs < least || self.decision.is_none() && (least > 0 || count.failed == 0);
        is_asked && self.last_seed < *options.seed_count_range.end() && !self.ran_out_of_time
    }

    pub(in crate::prove) fn totals(&self) -> &RunTotals {
        self.totals.so_far()
    }

    pub(in crate::prove) const fn has_failing_seed(&self) -> bool {
        self.run_counts.failed > 0
    }

    pub(in crate::prove) fn into_sampling_result(self, faults: u32) -> SamplingResult {
        SamplingResult { faults, tally: self.totals.finish(), decision: self.decision }
    }
}

/// Sums runs in seed order until the sequential failure-rate test decides and `min_runs` runs are counted.
fn aggregate_until_sequential_test_decides(
    runs: Vec<RunSummaryResult>,
    mut trial_counts: TrialCounts,
    min_runs: u64,
    failure_rate_test: RateTest,
) -> Result<BatchResult, SearchFailure> {
    let mut sum = RunAggregator::default();
    for run in runs {
        let seen = run?;
        trial_counts.push(seen.refutes());
        sum.add(seen);
        if trial_counts.runs >= min_runs && failure_rate_test.decide(trial_counts).is_some() {
            break;
        }
    }
    Ok(sum.into_batch_result())
}

#[derive(Clone, Copy)]
pub(in crate::prove) struct FaultedRunSimulator<'a> {
    /// The scenario, with the pass criteria for the number of injected faults.
    pub(in crate::prove) scenario: &'a Scenario,
    /// Compares failing runs with runs that have the same faults but no upgrade. `None` for runs without faults.
    pub(in crate::prove) classifier: Option<&'a HarmClassifier>,
    pub(in crate::prove) stop: &'a AtomicBool,
}

impl FaultedRunSimulator<'_> {
    pub(in crate::prove) fn run(self, seed: u64, faults: &[(FaultSpec, Time)]) -> RunSummaryResult {
        let FaultedRunSimulator { scenario, classifier, stop } = self;
        if stop.load(Ordering::Relaxed) {
            return Err(SearchFailure::Stopped);
        }
        let keys = || faults.iter().map(|(fault, _)| fault.keys(&scenario.spec)).collect_vec();
        catch_run_failure(seed, keys, || {
            let mut run = Simulation::new(scenario, seed, false)?;
            for (fault, at) in faults {
                run.add_fault(fault.clone(), Some(*at));
            }
            let finished = run.with_summary_statistics_only().complete(scenario, RunOptions::cancellable(stop))?;
            let Some(classifier) = classifier else {
                return Ok(RunSummary::of(&finished.outcome, &[], &scenario.spec));
            };
            let faults = faults.iter().map(|(fault, at)| (fault, *at)).collect_vec();
            RunSummary::from_classified_outcome(finished.outcome, &faults, classifier, &scenario.spec, stop)
        })
    }
}

/// Samples the faults for a seed, in time order. Times are whole milliseconds.
fn sample_faults(seed: u64, faults: u32, kinds: &[Vec<TargetedFault>], from: Time, to: Time) -> Vec<(FaultSpec, Time)> {
    let draws = Draws::new(seed, 1);
    let moments = to.since(from).as_nanos() / 1_000_000 + 1;
    let first = from.nanos() / 1_000_000;
    let one = |ordinal: u32| {
        let mut draw = draws.at(0, Name::new("a fault of a proof"), u64::from(ordinal));
        let kind = kinds.get(draw.below(kinds.len().max(1) as u64) as usize)?;
        let fault = kind.get(draw.below(kind.len().max(1) as u64) as usize)?;
        let at = Time::from_nanos((first + draw.below(moments)) * 1_000_000);
        Some((fault.when(Trigger::At(at)), at))
    };
    let mut all = (0..faults).filter_map(one).collect_vec();
    all.dyn_sort_by_key(|(_, at)| *at);
    all
}
