//! Injects one fault per run, for every fault kind, target and injection time. Each run is a copy of the fault-free
//! run. By default, most injections that are equivalent to others are skipped.

use serde::Serialize;

use super::alike::SearchSize;
use super::batches::{FAULT_INJECTIONS_PER_BATCH, run_injection_batch};
use super::fault_order::FaultKindSeverityFilter;
use super::forks::{
    PausedRunAndFaultToInject, PausedRunCopyGenerator, PausedRunWithFaultsToInject, SingleFaultSearchContext,
};
use super::shortcuts::{DEDUPLICATED_PREFIX, TRUNCATED_PREFIX, UNTRUNCATED_PREFIX};
use super::{low_points, stressed};
use crate::base::Collect;
use crate::search::options::InjectionCoverage;
use crate::search::runs::batch::{BatchRunner, SearchFailure, none_if_timed_out};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::{RunAggregator, RunTotals};

const FAULT_RUNS_IN_FIRST_BATCH: usize = 32;

/// The result of injecting one fault per run, systematically by fault kind, target and time.
#[derive(Clone, Debug)]
pub(crate) struct SingleFaultSearch {
    /// The number of times in the upgrade at which faults are injected.
    pub(crate) instants: u64,
    /// The number of combinations of fault kind and target.
    pub(crate) kind_target_pairs: u64,
    /// The stride: faults were injected at one in this many of the possible injection times. 1 means at all of them.
    pub(crate) every: u64,
    /// The totals of the runs with one fault.
    pub(crate) tally: RunTotals,
    /// Statistics on the fault injections skipped as equivalent to others. `None` if every one was run to the end.
    pub(crate) skipped: Option<SkippedInjections>,
    /// Whether the search tried all its faults, rather than stopping at the time limit or through `--fail-fast`.
    pub(crate) complete: bool,
}

impl SingleFaultSearch {
    pub(super) fn new(
        context: &SingleFaultSearchContext<'_>,
        tally: RunTotals,
        skipped: SkippedInjections,
        complete: bool,
    ) -> Self {
        SingleFaultSearch {
            instants: context.injection_points.count(),
            kind_target_pairs: context.inputs.targeted_faults.len() as u64,
            every: context.stride,
            tally,
            skipped: (context.inputs.coverage != InjectionCoverage::Every).then_some(skipped),
            complete,
        }
    }
}

/// How many fault injections were skipped because a similar one was run, and the results of a random sample of
/// injections that was simulated in full to check that skipping misses no failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SkippedInjections {
    /// The number of fault injections that were skipped because an equivalent one was run.
    pub left_out: u64,
    /// How many randomly chosen fault injections were simulated to the end of the upgrade, to check the skipping.
    pub checked: u64,
    /// How many of the `checked` fault injections (a random sample, simulated in full) made the upgrade fail.
    pub refuted: u64,
}

/// Tries each fault kind, target and injection time, with one fault per run. The result is partial if the time budget
/// runs out or, with `fail_fast`, if a run fails.
pub(in crate::prove) fn search_single_faults(
    context: &SingleFaultSearchContext<'_>,
    fail_fast: bool,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<SingleFaultSearch, SearchFailure> {
    let (mut totals, mut skipped) = (RunAggregator::default(), SkippedInjections::default());
    let complete = none_if_timed_out(run_single_fault_batches(context, fail_fast, &mut totals, &mut skipped, runner))?;
    Ok(SingleFaultSearch::new(context, totals.finish(), skipped, complete.unwrap_or(false)))
}

/// Runs the batches of single faults in order, and returns whether all batches were run.
fn run_single_fault_batches(
    context: &SingleFaultSearchContext<'_>,
    fail_fast: bool,
    totals: &mut RunAggregator,
    skipped: &mut SkippedInjections,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<bool, SearchFailure> {
    let (mut batch_number, mut injections_done) = (0_u32, 0);
    let batch_size = |number: u32| FAULT_INJECTIONS_PER_BATCH.min(FAULT_RUNS_IN_FIRST_BATCH << number.min(16));
    let (reference, total) = (context.fault_free_health.as_ref(), context.injection_count());
    let has_faults =
        |pass: &&FaultKindSeverityFilter| context.inputs.targeted_faults.iter().any(|it| pass.includes(it.kind));
    // Most flaws show at a low point, and those take few runs.
    let low_points_first = fail_fast && context.size == SearchSize::Large;
    if low_points_first && fails_at_low_point(context, totals, runner)? {
        return Ok(false);
    }
    for pass in FaultKindSeverityFilter::passes(fail_fast).iter().filter(has_faults) {
        let (mut forks, skipped_before) = (PausedRunCopyGenerator::new(context, *pass)?, skipped.left_out);
        runner.report_progress(&SearchStage::SingleFaults, injections_done, total);
        while let Some(batch) = forks.next_batch(batch_size(batch_number))? {
            let mut run = |prefix: &str, reference, injections: &[PausedRunAndFaultToInject<'_>]| {
                run_injection_batch(&format!("{prefix}{batch_number}"), context, reference, injections, runner)
            };
            let representatives =
                batch.iter().flat_map(PausedRunWithFaultsToInject::representative_injections).collect_vec();
            totals.add_tally(&run(DEDUPLICATED_PREFIX, reference, &representatives)?);
            skipped.left_out = skipped_before + forks.skipped_injections;
            let sample = batch.iter().flat_map(PausedRunWithFaultsToInject::cross_check_injections).collect_vec();
            if !sample.is_empty() {
                let full_runs = run(UNTRUNCATED_PREFIX, None, &sample)?;
                skipped.checked += full_runs.runs;
                skipped.refuted += full_runs.refuted;
                totals.add_tally(&full_runs);
                if reference.is_some() {
                    run(TRUNCATED_PREFIX, reference, &sample)?;
                }
            }
            if fail_fast && totals.so_far().refuted > 0 {
                return Ok(false);
            }
            batch_number += 1;
            runner.report_progress(&SearchStage::SingleFaults, injections_done + forks.enumerated_injections, total);
        }
        skipped.left_out = skipped_before + forks.skipped_injections;
        injections_done += forks.enumerated_injections;
    }
    if !low_points_first {
        totals.add_tally(&low_points::search(context, false, runner)?);
    }
    totals.add_tally(&stressed::search_busy_proxy(context.inputs, runner)?);
    Ok(true)
}

fn fails_at_low_point(
    context: &SingleFaultSearchContext<'_>,
    totals: &mut RunAggregator,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<bool, SearchFailure> {
    totals.add_tally(&low_points::search_enumerated(context, runner)?);
    if totals.so_far().refuted == 0 {
        totals.add_tally(&low_points::search(context, true, runner)?);
    }
    Ok(totals.so_far().refuted > 0)
}
