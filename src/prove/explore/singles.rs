//! Enumerates single faults over every kind, target and injection point. Runs are forked from the fault-free run.
//! Unless all are requested, only representatives of each equivalence class are run.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

use super::alike::{InjectionCoverage, SearchOptions};
use super::fault_order::FaultKindPass;
use super::forks::{ForkInjection, PausedRunFork, RunForkGenerator, SingleFaultContext};
use super::shortcuts::{EARLY_STOPPED_RUN_BATCH_PREFIX, EQUIVALENT_FAULTS_BATCH_PREFIX, FULL_FAULT_RUN_BATCH_PREFIX};
use crate::base::{Collect, Time};
use crate::fault::FaultSpec;
use crate::prove::assess::classify::HarmClassifier;
use crate::prove::progress;
use crate::prove::stored::batch::{
    BatchRunner, RunResult, SearchFailure, aggregate_runs, catch_run_failure, none_if_timed_out,
};
use crate::prove::stored::tally::{BatchResult, RunAggregator, RunSummary, RunTotals};
use crate::scenario::Scenario;
use crate::sim::{FaultFreeReference, RunError, RunOptions, Simulation};

pub use super::forks::{MAX_EXHAUSTIVE_INJECTIONS, MAX_EXHAUSTIVE_INJECTIONS as WHOLE};

// The names of earlier releases.
pub use self::{SingleFaultSearch as Singles, SkippedInjections as Alike};

/// The minimum size of a batch of fault injections that are simulated and stored together. Injections at the same time
/// share a batch. The first batches are smaller, so that an early failure is reported quickly.
pub(super) const FAULT_INJECTIONS_PER_BATCH: usize = 1024;
const FAULT_RUNS_IN_FIRST_BATCH: usize = 32;

/// The result of injecting one fault per run, systematically by fault kind, target and time.
#[derive(Clone, Debug)]
pub struct SingleFaultSearch {
    /// The number of times in the upgrade at which faults are injected.
    pub instants: u64,
    /// The number of combinations of fault kind and target.
    pub aimed: u64,
    /// Only every n-th candidate time for a fault injection was used.
    pub every: u64,
    /// The totals of the runs with one fault.
    pub tally: RunTotals,
    /// Statistics on the fault injections skipped as equivalent to others. `None` if every one was run to the end.
    pub alike: Option<SkippedInjections>,
    /// Whether the enumeration finished, rather than stopping at the time budget or through `--fail-fast`.
    pub complete: bool,
}

/// The number of fault injections that were skipped as equivalent to others, and the result of the random sample that
/// cross-checks the skipping.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SkippedInjections {
    /// The number of fault injections that were skipped because an equivalent one was run.
    pub left_out: u64,
    /// The number of uniformly sampled fault injections that were run to the end of the upgrade.
    pub checked: u64,
    /// The number of fault injections in the random sample that make the upgrade plan fail.
    pub refuted: u64,
}

/// Injects single faults systematically, as `search_mode` selects. The result is partial if the time budget runs out.
pub(in crate::prove) fn enumerate_single_faults(
    context: &SingleFaultContext<'_>,
    search_mode: SearchOptions,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<SingleFaultSearch, SearchFailure> {
    let (mut sum, mut alike) = (RunAggregator::default(), SkippedInjections::default());
    let complete = none_if_timed_out(run_single_fault_batches(context, search_mode, &mut sum, &mut alike, runner))?
        .unwrap_or(false);
    Ok(SingleFaultSearch {
        instants: context.injection_points.count(),
        aimed: context.targeted_faults.len() as u64,
        every: context.stride,
        tally: sum.finish(),
        alike: (search_mode.reach == InjectionCoverage::Classes).then_some(alike),
        complete,
    })
}

/// Runs the batches of single faults in order, and returns whether all batches were run.
fn run_single_fault_batches(
    context: &SingleFaultContext<'_>,
    search_mode: SearchOptions,
    totals: &mut RunAggregator,
    equivalence_stats: &mut SkippedInjections,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<bool, SearchFailure> {
    let (mut number, mut placed) = (0_u32, 0);
    let has_any = |round: &&FaultKindPass| context.targeted_faults.iter().any(|aimed| round.includes(aimed.kind));
    for round in FaultKindPass::passes_in_order(search_mode.fail_fast).iter().filter(has_any) {
        let (mut forks, left_out) =
            (RunForkGenerator::new(context, search_mode.reach, *round)?, equivalence_stats.left_out);
        runner.report_progress(progress::SINGLE_FAULT_PROGRESS_LABEL, placed, context.injection_count());
        while let Some(batch) = forks.next_batch(
            FAULT_INJECTIONS_PER_BATCH.min(FAULT_RUNS_IN_FIRST_BATCH << number.min(16)),
            runner.stop_flag(),
        )? {
            let standing = batch.iter().flat_map(PausedRunFork::representative_injections).collect_vec();
            totals.add_tally(&run_injection_batch(
                EQUIVALENT_FAULTS_BATCH_PREFIX,
                number,
                context,
                context.fault_free_health.as_ref(),
                &standing,
                runner,
            )?);
            equivalence_stats.left_out = left_out + forks.skipped_injections;
            let sample = batch.iter().flat_map(PausedRunFork::cross_check_injections).collect_vec();
            if !sample.is_empty() {
                let whole = run_injection_batch(FULL_FAULT_RUN_BATCH_PREFIX, number, context, None, &sample, runner)?;
                (equivalence_stats.checked, equivalence_stats.refuted) =
                    (equivalence_stats.checked + whole.runs, equivalence_stats.refuted + whole.refuted);
                totals.add_tally(&whole);
                if let Some(calm) = &context.fault_free_health {
                    run_injection_batch(EARLY_STOPPED_RUN_BATCH_PREFIX, number, context, Some(calm), &sample, runner)?;
                }
            }
            if search_mode.fail_fast && totals.so_far().refuted > 0 {
                return Ok(false);
            }
            number += 1;
            runner.report_progress(
                progress::SINGLE_FAULT_PROGRESS_LABEL,
                placed + forks.enumerated_injections,
                context.injection_count(),
            );
        }
        (equivalence_stats.left_out, placed) =
            (left_out + forks.skipped_injections, placed + forks.enumerated_injections);
    }
    Ok(true)
}

pub(super) fn run_injection_batch(
    name_prefix: &str,
    number: u32,
    context: &SingleFaultContext<'_>,
    fault_free_health: Option<&FaultFreeReference>,
    injections: &[ForkInjection<'_>],
    runner: &mut BatchRunner<'_, '_>,
) -> Result<RunTotals, SearchFailure> {
    match runner.poll_is_out_of_time() {
        true => Err(SearchFailure::Over),
        false => runner
            .run_or_load_batch(&format!("{name_prefix}{number}"), 0, |runner| {
                run_injections(context, fault_free_health, injections, runner)
            })
            .map(|batch| batch.tally),
    }
}

fn run_injections(
    context: &SingleFaultContext<'_>,
    fault_free_health: Option<&FaultFreeReference>,
    injections: &[ForkInjection<'_>],
    runner: &BatchRunner<'_, '_>,
) -> Result<BatchResult, SearchFailure> {
    let (stop, plan) = (runner.stop_flag(), context.scenario);
    let one = |(fork, placed): &ForkInjection<'_>| -> RunResult {
        if stop.load(Ordering::Relaxed) {
            return Err(SearchFailure::Stopped);
        }
        let fault = context.fault_spec(placed);
        let run = || {
            simulate_fork(
                || fork.with_fault(&fault),
                &[(&fault, fork.at)],
                plan,
                context.classifier,
                fault_free_health,
                stop,
            )
        };
        catch_run_failure(context.seed, || vec![fault.keys(&plan.spec)], run)
    };
    let (mut places, mut distinct) = (BTreeMap::new(), Vec::new());
    for &(fork, placed) in injections {
        places.entry(fork.run_deduplication_key(placed)).or_insert_with(|| {
            distinct.push((fork, placed));
            distinct.len() - 1
        });
    }
    let ran = runner.map_parallel(&distinct, one);
    aggregate_runs(injections.iter().map(|(fork, placed)| ran[places[&fork.run_deduplication_key(placed)]].clone()))
}

/// Simulates and classifies a forked run with these faults. If `fault_free_health` is given, the run may stop early
/// once it has recovered.
pub(in crate::prove) fn simulate_fork(
    make_fork: impl Fn() -> Simulation,
    faults: &[(&FaultSpec, Time)],
    plan: &Scenario,
    classifier: &HarmClassifier,
    fault_free_health: Option<&FaultFreeReference>,
    stop: &AtomicBool,
) -> Result<RunSummary, RunError> {
    let watch = RunOptions { stop: Some(stop), ..RunOptions::default() };
    let followed = fault_free_health
        .map(|fault_free_health| {
            make_fork().with_summary_statistics_only().run_until_recovered(plan, fault_free_health, watch)
        })
        .transpose()?
        .flatten();
    let (finished, followed) = match followed {
        Some(ended) => ended,
        None => (make_fork().with_summary_statistics_only().complete(plan, watch)?, false),
    };
    let seen = RunSummary::from_classified_outcome(finished.outcome, faults, classifier, &plan.spec, stop)?;
    Ok(if followed { seen.mark_stopped_early() } else { seen })
}
