//! Injects pairs of faults of all requested kinds and targets. The first fault is injected at the start of any upgrade
//! phase of the fault-free run, and the second at the start of the same or a later phase.
//!
//! The second fault's injection times come from the run with the first fault, so they include phases that the first
//! fault causes. Each pair runs once, in time order. Unless all pairs are requested, only a few of each group of
//! similar faults are injected.

use super::alike::{FaultInjectionDeduplicator, InjectionPoint, SearchSize, SimulateOrSkipDecision};
use super::forks::FaultSearchInputs;
use crate::base::{Collect, Name, Span, Time};
use crate::engine::draws::Draws;
use crate::fault::spec::FaultSpec;
use crate::fault::trigger::Trigger;
use crate::search::options::{ENUMERATED_SEED, InjectionCoverage};
use crate::search::runs::batch::{
    BatchRunner, RunSummaryResult, SearchFailure, aggregate_runs, catch_enumerated_failure, catch_run_failure,
    none_if_timed_out,
};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::{BatchResult, RunAggregator, RunTotals};
use crate::sim::drivers::early_stop::FaultFreeReference;
use crate::sim::drivers::fork::{PauseReason, StartedPhase};
use crate::sim::simulation::Simulation;

/// How many choices for the first fault of a pair form one batch of runs. Each is combined with many second faults.
const FIRST_FAULTS_PER_BATCH: usize = 16;
/// One in this many runs with two faults, chosen at random, continues to the end of the upgrade. The others stop once
/// the cluster has recovered, and the full runs check that this hides no failure.
const PAIRS_PER_CROSS_CHECK: u64 = 64;

/// The result of a search that injects two faults per run, systematically by fault kind, target and time.
#[derive(Clone, Debug)]
pub(crate) struct FaultPairResults {
    /// The number of times at which the first fault of a pair can be injected. Each is the start of an upgrade phase.
    pub(crate) instants: u64,
    /// The number of combinations of fault kind and target.
    pub(crate) kind_target_pairs: u64,
    /// The number of injections of a fault pair's first fault that were simulated.
    pub(crate) first_faults: u64,
    /// The totals of the runs with two faults.
    pub(crate) tally: RunTotals,
    /// Whether all pairs of faults were tried. False if the search ran out of time or stopped at a failing run.
    pub(crate) complete: bool,
}

impl FaultPairResults {
    /// The number of possible pairs of fault injections, before the pairs that are equivalent to others are skipped.
    pub(crate) fn before(&self) -> u64 {
        (self.instants * self.kind_target_pairs).pow(2)
    }
}

/// The first fault of a pair, which is injected at the start of `phase`.
struct FirstFaultOfPair {
    /// Index into the list of paused simulations: the copy of the fault-free run that is paused at the start of
    /// `phase`.
    paused_run_index: usize,
    phase: StartedPhase,
    fault_index: usize,
}

/// Stops after the first batch with a failure, unless `past_flaws` is set.
pub(in crate::prove) fn search_fault_pairs(
    inputs: FaultSearchInputs<'_>,
    past_flaws: bool,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<FaultPairResults, SearchFailure> {
    let scenario = inputs.scenario;
    let record = || FaultFreeReference::of(scenario, ENUMERATED_SEED);
    let reference = match inputs.coverage {
        InjectionCoverage::Classes | InjectionCoverage::Screening => catch_enumerated_failure(record)?,
        InjectionCoverage::Every => None,
    };
    let search = FaultPairSearch { inputs, reference };
    let (mut classes, mut run) =
        (inputs.new_equivalence_classes(u64::MAX, SearchSize::Medium), inputs.start_fault_free_run()?);
    let (mut totals, mut batch_number, mut complete) = (RunAggregator::default(), 0, true);
    let (mut instants, mut first_faults) = (0, 0);
    let (mut paused_runs, mut waiting) = (Vec::new(), Vec::new());
    loop {
        let pause = catch_enumerated_failure(|| run.advance(scenario, Time::NEVER))?;
        let ended = !matches!(pause, PauseReason::Phases(_));
        if let PauseReason::Phases(phases) = pause {
            for phase in phases.into_iter().filter(|phase| phase.unit.is_some()) {
                instants += 1;
                let (faults, paused_run_index) = (faults_to_inject(&mut classes, &run, &phase), paused_runs.len());
                paused_runs.extend((!faults.is_empty()).then(|| run.clone()));
                let first_fault = |fault_index| FirstFaultOfPair { paused_run_index, phase, fault_index };
                waiting.extend(faults.into_iter().map(first_fault));
            }
        }
        while waiting.len() >= FIRST_FAULTS_PER_BATCH || ended && !waiting.is_empty() {
            if runner.poll_is_out_of_time() || totals.so_far().refuted > 0 && !past_flaws {
                complete = false;
                break;
            }
            let batch = waiting.drain(..FIRST_FAULTS_PER_BATCH.min(waiting.len())).collect_vec();
            first_faults += batch.len() as u64;
            runner.report_progress(&SearchStage::FaultPairs, totals.so_far().runs, 0);
            let run_pairs = |first: &FirstFaultOfPair| {
                search.run_pairs_with_first_fault(&paused_runs[first.paused_run_index], first)
            };
            let result = runner.run_or_load_batch(&format!("pairs/{batch_number}"), 0, |runner| {
                aggregate_runs(runner.map_parallel(&batch, run_pairs).into_iter().flatten())
            });
            let Some(BatchResult { tally, .. }) = none_if_timed_out(result)? else {
                complete = false;
                break;
            };
            totals.add_tally(&tally);
            batch_number += 1;
        }
        if ended || !complete {
            let kind_target_pairs = inputs.targeted_faults.len() as u64;
            return Ok(FaultPairResults {
                instants,
                kind_target_pairs,
                first_faults,
                tally: totals.finish(),
                complete,
            });
        }
        if waiting.is_empty() {
            paused_runs.clear();
        }
    }
}

/// The indices of the faults to inject at the start of `phase`. Of a group of similar faults, only a few are listed.
fn faults_to_inject(classes: &mut FaultInjectionDeduplicator, run: &Simulation, phase: &StartedPhase) -> Vec<usize> {
    let point = InjectionPoint { started_phase: Some(phase), position_in_phase: 0, adjacent_change: None };
    let decisions = classes.select_injections(run, &[point]).into_iter().flatten().enumerate();
    decisions.filter(|(_, decision)| *decision != SimulateOrSkipDecision::Skipped).map(|(index, _)| index).collect_vec()
}

struct FaultPairSearch<'a> {
    inputs: FaultSearchInputs<'a>,
    /// The cluster's health over the fault-free run. A run with faults is compared with it, and stops once it has
    /// recovered. `None` if runs must continue to the end of the upgrade.
    reference: Option<FaultFreeReference>,
}

impl FaultPairSearch<'_> {
    /// Builds the fault that fires when `phase` starts. `None` for a surge node's phase, which cannot trigger a fault.
    fn fault_at_phase_start(&self, fault_index: usize, phase: &StartedPhase) -> Option<FaultSpec> {
        let trigger = Trigger::Phase { unit: phase.unit?, phase: phase.phase, offset: Span::ZERO };
        Some(self.inputs.targeted_faults[fault_index].when(trigger))
    }

    fn run_pairs_with_first_fault(&self, paused_run: &Simulation, first: &FirstFaultOfPair) -> Vec<RunSummaryResult> {
        let Some(fault) = self.fault_at_phase_start(first.fault_index, &first.phase) else { return Vec::new() };
        let (scenario, at, mut results) = (self.inputs.scenario, first.phase.at, Vec::new());
        let run_pairs = || {
            let mut run = paused_run.clone();
            run.add_fault(fault.clone(), Some(at));
            let mut classes = self.inputs.new_equivalence_classes(u64::MAX, SearchSize::Medium);
            let simultaneous = faults_to_inject(&mut classes, &run, &first.phase);
            // Pair the first fault only with simultaneous faults of a higher index, so that no pair runs twice.
            for second in simultaneous.into_iter().filter(|index| *index > first.fault_index) {
                results.push(self.run_pair(&run, &fault, at, second, &first.phase));
            }
            while let PauseReason::Phases(phases) = run.advance(scenario, Time::NEVER)? {
                for phase in phases.iter().filter(|phase| phase.unit.is_some()) {
                    for second in faults_to_inject(&mut classes, &run, phase) {
                        results.push(self.run_pair(&run, &fault, at, second, phase));
                    }
                }
            }
            Ok(())
        };
        if let Err(failure) = catch_run_failure(ENUMERATED_SEED, || vec![fault.keys(&scenario.spec)], run_pairs) {
            results.push(Err(failure));
        }
        results
    }

    /// Adds the second fault to a copy of `run`, which already has the first fault, and simulates the copy.
    fn run_pair(
        &self,
        run: &Simulation,
        first: &FaultSpec,
        first_at: Time,
        second_index: usize,
        phase: &StartedPhase,
    ) -> RunSummaryResult {
        let Some(second) = self.fault_at_phase_start(second_index, phase) else { return Err(SearchFailure::Stopped) };
        let reference = self.reference.as_ref().filter(|_| !is_sampled_for_full_run(first_at, second_index, phase.at));
        let make_fork = || {
            let mut run = run.clone();
            run.add_fault(second.clone(), Some(phase.at));
            run
        };
        self.inputs.simulator(reference).run_until_recovered(
            ENUMERATED_SEED,
            &make_fork,
            &[(first, first_at), (&second, phase.at)],
        )
    }
}

/// Whether this fault pair is one of the random few that run to the end of the upgrade, not only until recovery.
fn is_sampled_for_full_run(first_at: Time, second_index: usize, second_at: Time) -> bool {
    let pair = Name::new("a check of pairs").part(first_at.nanos()).part(second_at.nanos());
    Draws::new(ENUMERATED_SEED, 1).at(0, pair, second_index as u64).below(PAIRS_PER_CROSS_CHECK) == 0
}
