//! Samples seeds, each with a fixed number of faults at random times, until a sequential test decides.
//!
//! Each fault's kind, target and time within the fault-free upgrade are sampled uniformly. The result is conditional on
//! that number of faults; `weighing` accounts for how likely each number is.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use super::batch::{Crew, Failed, Ran, caught, in_time};
use super::classify::Classifier;
use super::placement::Aimed;
use super::progress;
use super::tally::{Batch, Seen, Sum, Tally};
use crate::base::{ColdSort, Name, Time};
use crate::engine::Draws;
use crate::fault::{FaultSpec, Trigger};
use crate::scenario::Scenario;
use crate::sim::{Simulation, Watch};
use crate::statistics::sequential::{Count, Decision, RateTest};

/// Seeds per batch. The first batches are smaller, because one failing seed already refutes the plan.
const BATCH: u64 = 256;
const FIRST_BATCH: u64 = 8;

/// The result of sampling seeds with a fixed number of faults.
#[derive(Clone, Debug)]
pub struct Sampled {
    /// The number of faults in each run.
    pub faults: u32,
    /// The totals of the runs, aggregated in seed order from seed 1.
    pub tally: Tally,
    /// The decision of the sequential test, or `None` if there were too few seeds.
    pub decision: Option<Decision>,
}

/// The parameters for sampling seeds with a fixed number of faults.
pub(super) struct Question<'a> {
    pub(super) runner: Runner<'a>,
    pub(super) faults: u32,
    pub(super) test: RateTest,
    /// The possible targets, grouped by fault kind.
    pub(super) kinds: &'a [Vec<Aimed>],
    /// The period in which faults are injected.
    pub(super) during: (Time, Time),
    /// The minimum and maximum number of seeds.
    pub(super) seeds: RangeInclusive<u64>,
}

/// The state of seed sampling. It can be paused and resumed without changing the result.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    sum: Sum,
    count: Count,
    decision: Option<Decision>,
    /// The last seed that was run.
    last: u64,
    /// Whether the time budget ran out during a batch.
    late: bool,
}

impl Sampling {
    /// Runs batches of seeds until the test decides or seed `until` has been run.
    pub(super) fn go_on(&mut self, asked: &Question<'_>, until: u64, crew: &mut Crew<'_, '_>) -> Result<(), Failed> {
        let faults = asked.faults;
        let what = progress::sampling(faults);
        let most = *asked.seeds.end();
        while self.is_open(asked) && self.last < until && !crew.is_over() {
            crew.tell(&what, self.count.runs, most);
            let from = self.last + 1;
            let to = (from - 1 + from.clamp(FIRST_BATCH, BATCH)).min(most);
            let before = self.count;
            let tally = crew.batch((&format!("sampled-{faults}/{from}"), to + 1 - from), |crew| {
                let batch: Vec<u64> = (from..=to).collect();
                let drawn = |seed: &u64| asked.runner.run(*seed, &draw(*seed, faults, asked.kinds, asked.during));
                counted(crew.side_by_side(&batch, drawn), before, *asked.seeds.start(), asked.test)
            });
            let Some(Batch { tally, .. }) = in_time(tally)? else {
                self.late = true;
                break;
            };
            self.count.failed = self.count.failed.saturating_add(tally.refuted);
            self.count.runs = self.count.runs.saturating_add(tally.runs);
            self.decision = self.decision.or(asked.test.decide(self.count));
            self.sum.add_tally(&tally);
            self.last = to;
        }
        Ok(())
    }

    /// Whether more seeds are needed. One failing seed suffices, unless the failure rate itself is being estimated.
    fn is_open(&self, asked: &Question<'_>) -> bool {
        let (least, count) = (*asked.seeds.start(), self.count);
        let is_asked = count.runs < least || self.decision.is_none() && (least > 0 || count.failed == 0);
        is_asked && self.last < *asked.seeds.end() && !self.late
    }

    /// Whether a seed has refuted the plan.
    pub(super) const fn refutes(&self) -> bool {
        self.count.failed > 0
    }

    pub(super) fn finish(self, faults: u32) -> Sampled {
        Sampled { faults, tally: self.sum.finish(), decision: self.decision }
    }
}

/// Aggregates runs in seed order, and stops once the test decides and at least `least` runs are counted.
fn counted(runs: Vec<Ran>, mut count: Count, least: u64, test: RateTest) -> Result<Batch, Failed> {
    let mut sum = Sum::default();
    for run in runs {
        let seen = run?;
        count.push(seen.refutes());
        sum.add(seen);
        if count.runs >= least && test.decide(count).is_some() {
            break;
        }
    }
    Ok(sum.into_batch())
}

/// Simulates whole runs with given faults.
#[derive(Clone, Copy)]
pub(super) struct Runner<'a> {
    /// The scenario, with the objective for the number of faults.
    pub(super) plan: &'a Scenario,
    /// Compares failing runs with control runs (same faults, no upgrade). `None` for runs without faults.
    pub(super) classifier: Option<&'a Classifier>,
    pub(super) stop: &'a AtomicBool,
}

impl Runner<'_> {
    pub(super) fn run(self, seed: u64, faults: &[(FaultSpec, Time)]) -> Ran {
        let Runner { plan, classifier, stop } = self;
        if stop.load(Ordering::Relaxed) {
            return Err(Failed::Stopped);
        }
        let keys = || faults.iter().map(|(fault, _)| fault.keys(&plan.spec)).collect();
        caught(seed, keys, || {
            let mut run = Simulation::new(plan, seed, false)?;
            for (fault, at) in faults {
                run.add_fault(fault.clone(), Some(*at));
            }
            let finished = run.briefly().complete(plan, Watch { stop: Some(stop), ..Watch::default() })?;
            let faults: Vec<(&FaultSpec, Time)> = faults.iter().map(|(fault, at)| (fault, *at)).collect();
            match classifier {
                Some(classifier) => Seen::beyond(finished.outcome, &faults, classifier, &plan.spec, stop),
                None => Ok(Seen::of(&finished.outcome, &[], &plan.spec)),
            }
        })
    }
}

/// Samples the faults for a seed, in time order. Times are whole milliseconds.
fn draw(seed: u64, faults: u32, kinds: &[Vec<Aimed>], (from, to): (Time, Time)) -> Vec<(FaultSpec, Time)> {
    let draws = Draws::new(seed, 1);
    let moments = to.since(from).as_nanos() / 1_000_000 + 1;
    let first = from.nanos() / 1_000_000;
    let one = |ordinal: u32| {
        let mut draw = draws.at(0, Name::new("a fault of a proof"), u64::from(ordinal));
        let kind = kinds.get(draw.below(kinds.len().max(1) as u64) as usize)?;
        let aimed = kind.get(draw.below(kind.len().max(1) as u64) as usize)?;
        let at = Time::from_nanos((first + draw.below(moments)) * 1_000_000);
        Some((aimed.when(Trigger::At(at)), at))
    };
    let mut all: Vec<(FaultSpec, Time)> = (0..faults).filter_map(one).collect();
    all.cold_sort_by_key(|(_, at)| *at);
    all
}
