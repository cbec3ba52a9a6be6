//! Seeds one after another, each with so many faults at random moments, until a sequential test decides.
//!
//! The statement is about plans with exactly that many faults: a kind drawn evenly of those asked for, a target of
//! it, a moment drawn evenly over the length of the fault-free upgrade. How likely that many faults are, `weighing` says.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use super::batch::{Crew, Failed, Ran, caught, in_time};
use super::classify::Classifier;
use super::placement::Aimed;
use super::progress;
use super::tally::{Batch, Seen, Sum, Tally};
use crate::base::{Name, Time};
use crate::engine::Draws;
use crate::fault::{FaultSpec, Trigger};
use crate::scenario::Scenario;
use crate::sim::{Simulation, Watch};
use crate::statistics::sequential::{Count, Decision, RateTest};

/// Seeds in a batch. The first ones are smaller, since one failing seed answers the question.
const BATCH: u64 = 256;
const FIRST_BATCH: u64 = 8;

/// What seeds found.
#[derive(Clone, Debug)]
pub struct Sampled {
    /// How many faults each seed had.
    pub faults: u32,
    /// What was found, in the order of the seeds, from seed 1.
    pub tally: Tally,
    /// What the test came to; `None`: too few seeds.
    pub decision: Option<Decision>,
}

/// What is asked of seeds.
pub(super) struct Question<'a> {
    pub(super) runner: Runner<'a>,
    pub(super) faults: u32,
    pub(super) test: RateTest,
    /// The targets of each kind.
    pub(super) kinds: &'a [Vec<Aimed>],
    /// When faults strike.
    pub(super) during: (Time, Time),
    /// Seeds, at least and at most.
    pub(super) seeds: RangeInclusive<u64>,
}

/// Seeds so far. It can be left and taken up again: where it was left changes nothing of what it comes to.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    sum: Sum,
    count: Count,
    decision: Option<Decision>,
    /// The last seed that was run.
    last: u64,
    /// The time that was given is over.
    late: bool,
}

impl Sampling {
    /// Goes on until the question is answered, or so many seeds have been run.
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

    /// One failing seed refutes. How many fail is asked only where numbers of faults are weighed.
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

/// Adds up runs in the order of their seeds, up to the one at which the test decides, from the `least`-th on.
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
    /// `None` for runs without faults.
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

/// The faults of a seed, in order of their moments, which are whole milliseconds.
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
    all.sort_by_key(|(_, at)| *at);
    all
}
