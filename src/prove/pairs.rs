//! Two faults, enumerated: every pair of the named kinds at every pair of targets, the first at the start of any phase
//! of the fault-free run, the second at the start of the same or any later phase of the run that has the first.
//!
//! The second's moments are those of the disturbed run, so that phases that only the first fault brings about are
//! among them, and each pair is run once, in the order of its moments. Of alike first faults one is run, and with it one of
//! alike second ones, unless every pair is asked for.

use std::sync::atomic::AtomicBool;

use super::alike::{Classes, Lot, Moment, Reach};
use super::batch::{Crew, Failed, Ran, added, caught, in_time};
use super::classify::Classifier;
use super::placement::Aimed;
use super::progress;
use super::singles::seen;
use super::tally::{Batch, Sum, Tally};
use crate::base::{Name, Time};
use crate::engine::Draws;
use crate::fault::{FaultSpec, Trigger};
use crate::scenario::Scenario;
use crate::sim::{Begun, Calm, Held, Simulation};

/// First faults in a batch.
const BATCH: usize = 16;
/// One of so many pairs, drawn evenly, is run to the end whatever is known of it.
const CHECKED: u64 = 64;

/// What was enumerated.
#[derive(Clone, Debug)]
pub struct Pairs {
    /// Phases of the fault-free run whose start is a moment of the first fault.
    pub instants: u64,
    /// Kinds and targets.
    pub aimed: u64,
    /// Placements of the first fault that were tried.
    pub firsts: u64,
    /// What was found.
    pub tally: Tally,
    /// Whether all were run: neither did the time that was given end, nor was a refutation found before.
    pub complete: bool,
}

impl Pairs {
    /// Ordered pairs of placements of the fault-free run, before any reduction.
    pub fn before(&self) -> u64 {
        (self.instants * self.aimed).pow(2)
    }
}

/// A run that is held, the phase that has just begun there, and which of the faults is the first.
struct First {
    held: usize,
    begun: Begun,
    aimed: usize,
}

/// Enumerates. `plan` is held to the objective for two faults.
pub(super) fn pairs(
    plan: &Scenario,
    (seed, classifier): (u64, &Classifier),
    (aimed, reach): (&[Aimed], Reach),
    crew: &mut Crew<'_, '_>,
) -> Result<Pairs, Failed> {
    let calm = match reach {
        Reach::Classes => caught(seed, Vec::new, || Calm::of(plan, seed))?,
        Reach::Every => None,
    };
    let calm = calm.as_ref();
    let mut classes = Classes::new(reach, aimed, &plan.spec, seed, u64::MAX);
    let mut run = caught(seed, Vec::new, || Simulation::new(plan, seed, false))?;
    let (mut sum, mut number, mut complete, mut instants, mut firsts) = (Sum::default(), 0, true, 0, 0);
    let mut waiting: (Vec<Simulation>, Vec<First>) = (Vec::new(), Vec::new());
    loop {
        let held = caught(seed, Vec::new, || run.advance(plan, Time::NEVER))?;
        let ended = !matches!(held, Held::Phases(_));
        if let Held::Phases(begun) = held {
            for begun in begun.into_iter().filter(|begun| begun.unit.is_some()) {
                instants += 1;
                let firsts = standing(&mut classes, &run, &begun);
                if !firsts.is_empty() {
                    waiting.0.push(run.clone());
                    let held = waiting.0.len() - 1;
                    waiting.1.extend(firsts.into_iter().map(|aimed| First { held, begun, aimed }));
                }
            }
        }
        while waiting.1.len() >= BATCH || ended && !waiting.1.is_empty() {
            if crew.is_over() || sum.so_far().refuted > 0 {
                complete = false;
                break;
            }
            let batch: Vec<First> = waiting.1.drain(..BATCH.min(waiting.1.len())).collect();
            firsts += batch.len() as u64;
            crew.tell(progress::FAULT_PAIRS, sum.so_far().runs, 0);
            let copies = &waiting.0;
            let stop = crew.stop();
            let tally = crew.batch((&format!("pairs/{number}"), 0), |crew| {
                let ground = Ground { plan, seed, classifier, calm, aimed, reach, stop };
                let all = |first: &First| ground.from(&copies[first.held], first);
                let found = crew.side_by_side(&batch, all);
                added(found.into_iter().flatten())
            });
            let Some(Batch { tally, .. }) = in_time(tally)? else {
                complete = false;
                break;
            };
            sum.add_tally(&tally);
            number += 1;
        }
        if ended || !complete {
            return Ok(Pairs { instants, aimed: aimed.len() as u64, firsts, tally: sum.finish(), complete });
        }
        if waiting.1.is_empty() {
            waiting.0.clear();
        }
    }
}

/// Which faults are run when this phase begins, by their places.
fn standing(classes: &mut Classes, run: &Simulation, begun: &Begun) -> Vec<usize> {
    let lots = classes.lots(run, &[Moment { begun: Some(begun), part: 0, beside: None }]);
    let lots = lots.into_iter().flatten().enumerate();
    lots.filter(|(_, lot)| *lot != Lot::Alike).map(|(place, _)| place).collect()
}

fn trigger(begun: &Begun) -> Option<Trigger> {
    begun.unit.map(|unit| Trigger::Phase { unit, phase: begun.phase, offset: crate::base::Span::ZERO })
}

/// What all pairs have in common.
struct Ground<'a> {
    plan: &'a Scenario,
    seed: u64,
    classifier: &'a Classifier,
    /// The plan without a fault, where runs are followed.
    calm: Option<&'a Calm>,
    aimed: &'a [Aimed],
    reach: Reach,
    stop: &'a AtomicBool,
}

impl Ground<'_> {
    /// All pairs with this first fault.
    fn from(&self, held: &Simulation, first: &First) -> Vec<Ran> {
        let Some(trigger) = trigger(&first.begun) else { return Vec::new() };
        let one = (self.aimed[first.aimed].when(trigger), first.begun.at);
        let mut ran = Vec::new();
        let done = caught(
            self.seed,
            || vec![one.0.keys(&self.plan.spec)],
            || {
                let mut run = held.clone();
                run.add_fault(one.0.clone(), Some(one.1));
                let mut classes = Classes::new(self.reach, self.aimed, &self.plan.spec, self.seed, u64::MAX);
                // At the same moment the order of the catalogue decides, so that no pair comes twice.
                let later = standing(&mut classes, &run, &first.begun).into_iter().filter(|place| *place > first.aimed);
                for second in later {
                    ran.push(self.both(&run, &one, second, &first.begun));
                }
                while let Held::Phases(begun) = run.advance(self.plan, Time::NEVER)? {
                    for begun in begun.iter().filter(|begun| begun.unit.is_some()) {
                        for second in standing(&mut classes, &run, begun) {
                            ran.push(self.both(&run, &one, second, begun));
                        }
                    }
                }
                Ok(())
            },
        );
        if let Err(failed) = done {
            ran.push(Err(failed));
        }
        ran
    }

    /// Whether a pair is run to the end, to see whether that finds more.
    fn checks(&self, at: Time, second: usize, begun: &Begun) -> bool {
        let pair = Name::new("a check of pairs").part(at.nanos()).part(begun.at.nanos());
        Draws::new(self.seed, 1).at(0, pair, second as u64).below(CHECKED) == 0
    }

    /// A run that has the first fault, with a second one from now on.
    fn both(&self, run: &Simulation, (one, at): &(FaultSpec, Time), second: usize, begun: &Begun) -> Ran {
        let Some(trigger) = trigger(begun) else { return Err(Failed::Stopped) };
        let other = self.aimed[second].when(trigger);
        let keys = || vec![one.keys(&self.plan.spec), other.keys(&self.plan.spec)];
        let calm = self.calm.filter(|_| !self.checks(*at, second, begun));
        let faults = [(one, *at), (&other, begun.at)];
        let branch = || {
            let mut run = run.clone();
            run.add_fault(other.clone(), Some(begun.at));
            run
        };
        caught(self.seed, keys, || seen(branch, &faults, (self.plan, self.classifier), calm, self.stop))
    }
}
