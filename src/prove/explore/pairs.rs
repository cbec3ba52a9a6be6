//! Enumerates pairs of faults over all requested kinds and targets. The first fault is injected at the start of any
//! phase of the fault-free run, and the second at the start of the same or a later phase.
//!
//! The second fault's injection points come from the run with the first fault, so they include phases that the first
//! fault causes. Each pair runs once, in time order. Unless all pairs are requested, equivalent first and second faults
//! are represented by a few of their class.

use std::sync::atomic::AtomicBool;

use super::alike::{EquivalenceClasses, FaultInjectionRole, InjectionCoverage, InjectionPoint};
use super::placement::TargetedFault;
use super::singles::simulate_fork;
use crate::base::{Collect, Name, Time};
use crate::engine::Draws;
use crate::fault::{FaultSpec, Trigger};
use crate::prove::assess::classify::HarmClassifier;
use crate::prove::progress;
use crate::prove::stored::batch::{
    BatchRunner, RunResult, SearchFailure, aggregate_runs, catch_run_failure, none_if_timed_out,
};
use crate::prove::stored::tally::{BatchResult, RunAggregator, RunTotals};
use crate::scenario::Scenario;
use crate::sim::{FaultFreeReference, PauseReason, Simulation, StartedPhase};

// The names of earlier releases.
pub use self::FaultPairResults as Pairs;

/// The number of first faults in a batch of fault pairs. Each is combined with all its second faults.
const FIRST_FAULTS_PER_BATCH: usize = 16;
/// One in this many fault pairs, sampled uniformly, is run to the end to verify that stopping early is safe.
const FULL_RUN_ONE_IN_N_FAULT_PAIRS: u64 = 64;

/// The result of enumerating pairs of faults.
#[derive(Clone, Debug)]
pub struct FaultPairResults {
    /// The number of times at which the first fault is injected: the phase starts of the fault-free upgrade.
    pub instants: u64,
    /// The number of combinations of fault kind and target.
    pub aimed: u64,
    /// The number of injections of a fault pair's first fault that were simulated.
    pub firsts: u64,
    /// The totals of the runs with two faults.
    pub tally: RunTotals,
    /// Whether the enumeration finished, rather than stopping at the time budget or at a refutation.
    pub complete: bool,
}

impl FaultPairResults {
    /// The number of ordered pairs of fault injections in the fault-free run, before equivalent ones are skipped.
    pub fn before(&self) -> u64 {
        (self.instants * self.aimed).pow(2)
    }
}

/// The first fault of a pair: the index of a paused run, the phase that has just started in it, and the fault's index.
struct FirstFaultOfPair {
    paused_run_index: usize,
    started_phase: StartedPhase,
    fault_index: usize,
}

/// Simulates pairs of faults systematically. `plan` must have the pass criteria for two faults.
pub(in crate::prove) fn enumerate_fault_pairs(
    plan: &Scenario,
    seed: u64,
    classifier: &HarmClassifier,
    targeted_faults: &[TargetedFault],
    injection_coverage: InjectionCoverage,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<FaultPairResults, SearchFailure> {
    let calm = match injection_coverage {
        InjectionCoverage::Classes => catch_run_failure(seed, Vec::new, || FaultFreeReference::of(plan, seed))?,
        InjectionCoverage::Every => None,
    };
    let calm = calm.as_ref();
    let mut classes = EquivalenceClasses::new(injection_coverage, targeted_faults, &plan.spec, seed, u64::MAX);
    let mut run = catch_run_failure(seed, Vec::new, || Simulation::new(plan, seed, false))?;
    let (mut sum, mut number, mut complete, mut instants, mut firsts) = (RunAggregator::default(), 0, true, 0, 0);
    let mut waiting: (Vec<Simulation>, Vec<FirstFaultOfPair>) = (Vec::new(), Vec::new());
    loop {
        let held = catch_run_failure(seed, Vec::new, || run.advance(plan, Time::NEVER))?;
        let ended = !matches!(held, PauseReason::Phases(_));
        if let PauseReason::Phases(begun) = held {
            for begun in begun.into_iter().filter(|begun| begun.unit.is_some()) {
                instants += 1;
                let firsts = faults_to_inject(&mut classes, &run, &begun);
                if !firsts.is_empty() {
                    waiting.0.push(run.clone());
                    let held = waiting.0.len() - 1;
                    waiting.1.extend(firsts.into_iter().map(|aimed| FirstFaultOfPair {
                        paused_run_index: held,
                        started_phase: begun,
                        fault_index: aimed,
                    }));
                }
            }
        }
        while waiting.1.len() >= FIRST_FAULTS_PER_BATCH || ended && !waiting.1.is_empty() {
            if runner.poll_is_out_of_time() || sum.so_far().refuted > 0 {
                complete = false;
                break;
            }
            let batch = waiting.1.drain(..FIRST_FAULTS_PER_BATCH.min(waiting.1.len())).collect_vec();
            firsts += batch.len() as u64;
            runner.report_progress(progress::FAULT_PAIR_PROGRESS_LABEL, sum.so_far().runs, 0);
            let copies = &waiting.0;
            let stop = runner.stop_flag();
            let tally = runner.run_or_load_batch(&format!("pairs/{number}"), 0, |runner| {
                let context = FaultPairSearch {
                    plan,
                    seed,
                    classifier,
                    fault_free_health: calm,
                    targeted_faults,
                    injection_coverage,
                    stop,
                };
                let all = |first: &FirstFaultOfPair| {
                    context.run_pairs_with_first_fault(&copies[first.paused_run_index], first)
                };
                let found = runner.map_parallel(&batch, all);
                aggregate_runs(found.into_iter().flatten())
            });
            let Some(BatchResult { tally, .. }) = none_if_timed_out(tally)? else {
                complete = false;
                break;
            };
            sum.add_tally(&tally);
            number += 1;
        }
        if ended || !complete {
            return Ok(FaultPairResults {
                instants,
                aimed: targeted_faults.len() as u64,
                firsts,
                tally: sum.finish(),
                complete,
            });
        }
        if waiting.1.is_empty() {
            waiting.0.clear();
        }
    }
}

/// The indices of the faults to inject at the start of this phase, without those skipped as equivalent.
fn faults_to_inject(classes: &mut EquivalenceClasses, run: &Simulation, started_phase: &StartedPhase) -> Vec<usize> {
    let lots = classes.select_injections(
        run,
        &[InjectionPoint { started_phase: Some(started_phase), position_in_phase: 0, adjacent_change: None }],
    );
    let lots = lots.into_iter().flatten().enumerate();
    lots.filter(|(_, lot)| *lot != FaultInjectionRole::Skipped).map(|(place, _)| place).collect_vec()
}

fn phase_trigger(started_phase: &StartedPhase) -> Option<Trigger> {
    started_phase.unit.map(|unit| Trigger::Phase { unit, phase: started_phase.phase, offset: crate::base::Span::ZERO })
}

struct FaultPairSearch<'a> {
    plan: &'a Scenario,
    seed: u64,
    classifier: &'a HarmClassifier,
    /// The fault-free reference run, if runs may stop early once they have recovered.
    fault_free_health: Option<&'a FaultFreeReference>,
    targeted_faults: &'a [TargetedFault],
    injection_coverage: InjectionCoverage,
    stop: &'a AtomicBool,
}

impl FaultPairSearch<'_> {
    fn run_pairs_with_first_fault(&self, paused_run: &Simulation, first: &FirstFaultOfPair) -> Vec<RunResult> {
        let Some(trigger) = phase_trigger(&first.started_phase) else { return Vec::new() };
        let one = (self.targeted_faults[first.fault_index].when(trigger), first.started_phase.at);
        let mut ran = Vec::new();
        let done = catch_run_failure(
            self.seed,
            || vec![one.0.keys(&self.plan.spec)],
            || {
                let mut run = paused_run.clone();
                run.add_fault(one.0.clone(), Some(one.1));
                let mut classes = EquivalenceClasses::new(
                    self.injection_coverage,
                    self.targeted_faults,
                    &self.plan.spec,
                    self.seed,
                    u64::MAX,
                );
                // Simultaneous faults are paired only in catalog order, so that no pair runs twice.
                let later = faults_to_inject(&mut classes, &run, &first.started_phase)
                    .into_iter()
                    .filter(|place| *place > first.fault_index);
                for second in later {
                    ran.push(self.run_pair(&run, &one.0, one.1, second, &first.started_phase));
                }
                while let PauseReason::Phases(begun) = run.advance(self.plan, Time::NEVER)? {
                    for begun in begun.iter().filter(|begun| begun.unit.is_some()) {
                        for second in faults_to_inject(&mut classes, &run, begun) {
                            ran.push(self.run_pair(&run, &one.0, one.1, second, begun));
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

    /// Whether this fault pair is sampled to run to the end, to verify that stopping early is safe.
    fn is_sampled_for_full_run(&self, at: Time, second_fault_index: usize, started_phase: &StartedPhase) -> bool {
        let pair = Name::new("a check of pairs").part(at.nanos()).part(started_phase.at.nanos());
        Draws::new(self.seed, 1).at(0, pair, second_fault_index as u64).below(FULL_RUN_ONE_IN_N_FAULT_PAIRS) == 0
    }

    /// Adds the second fault to a copy of `run`, which already has the first fault, and simulates the copy.
    fn run_pair(
        &self,
        run: &Simulation,
        first: &FaultSpec,
        at: Time,
        second_fault_index: usize,
        started_phase: &StartedPhase,
    ) -> RunResult {
        let Some(trigger) = phase_trigger(started_phase) else { return Err(SearchFailure::Stopped) };
        let other = self.targeted_faults[second_fault_index].when(trigger);
        let keys = || vec![first.keys(&self.plan.spec), other.keys(&self.plan.spec)];
        let calm =
            self.fault_free_health.filter(|_| !self.is_sampled_for_full_run(at, second_fault_index, started_phase));
        let faults = [(first, at), (&other, started_phase.at)];
        let branch = || {
            let mut run = run.clone();
            run.add_fault(other.clone(), Some(started_phase.at));
            run
        };
        catch_run_failure(self.seed, keys, || {
            simulate_fork(branch, &faults, self.plan, self.classifier, calm, self.stop)
        })
    }
}
