//! The entry points of a proof (a search over seeds and faults). They run its stages, apply the scenario's assumed
//! values to the verdict, and add causes and fixes.

use std::sync::atomic::AtomicBool;

use super::stages::{FaultAnalysisDepth, SearchMode, search_for_violation};
use super::summary::verdicts_by_fault_count;
use crate::prove::ask::ProveOptions;
use crate::prove::assess::objective::with_objective_for;
use crate::prove::explore::screening::FaultSampleScreening;
use crate::prove::findings;
use crate::prove::options::SearchOptions;
use crate::prove::proof::flaws;
use crate::prove::report::Proof;
use crate::prove::review::{AssumptionReview, ProgressAndCancellation};
use crate::prove::runs::batch::{ExecOptions, SearchFailure, catch_enumerated_run_failure};
use crate::scenario::Scenario;
use crate::sim::outcome::Verdict;
use crate::sim::{self, RunError, RunOptions};

pub use crate::prove::options::ENUMERATED_SEED;

// The names of earlier releases.
pub use self::SearchVersion as Course;

/// The version of the procedure that searches seeds and faults; it sets the order and length of runs. It affects the
/// digests in a stored result (a proof certificate), but not the verdict. Only the newest version is run. A certificate
/// with another version is from an older simulation model, so its search is redone from scratch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchVersion {
    /// Search version 1: all fault-free seeds run first, and every failing run is simulated to its end.
    First = 1,
    /// Search version 2: with `--fail-fast`, single faults are injected after only a few fault-free seeds. A run that
    /// loses requests is stopped when its fault ends.
    Second = 2,
    /// Search version 3: like version 2, but a run ends when the cluster has recovered from all its faults.
    Third = 3,
}

impl SearchVersion {
    /// The version of the procedure for searching seeds and faults that new searches use.
    pub const NEWEST: SearchVersion = SearchVersion::Third;
}

/// Searches seeds and faults for a run in which the upgrade plan violates an invariant.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn prove(plan: &Scenario, ask: &ProveOptions, work: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
    prove_within(plan, ask, SearchOptions::default(), work)
}

/// Searches seeds and faults like [`prove`], with options for coverage, early termination and sharding.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn prove_within(
    plan: &Scenario,
    ask: &ProveOptions,
    manner: SearchOptions,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_with_screening(plan, ask, manner, FaultSampleScreening::Disabled, work)
}

/// Searches seeds and faults like [`prove_within`]. If `screening` allows it, a large cluster is first tested with a
/// sample of single faults, and the search ends if one of them makes the upgrade fail.
pub(crate) fn prove_with_screening(
    plan: &Scenario,
    request: &ProveOptions,
    search_mode: SearchOptions,
    screening: FaultSampleScreening,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_in_mode(plan, request, SearchMode { options: search_mode, screening, depth: FaultAnalysisDepth::Fixes }, work)
}

/// Searches seeds and faults like [`prove`], with the same verdict, but builds no counterexample.
pub(crate) fn prove_without_counterexample(
    plan: &Scenario,
    options: &ProveOptions,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_in_mode(plan, options, SearchMode::to_depth(FaultAnalysisDepth::ClassifyHarm), work)
}

/// Searches seeds and faults like [`prove`], with the coverage and the depth of analysis that `mode` selects.
pub(in crate::prove) fn prove_in_mode(
    plan: &Scenario,
    request: &ProveOptions,
    mode: SearchMode,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let (stop, over) = (work.stop, work.over);
    let without_faults = |plan: &Scenario| with_objective_for(plan, request, 0, &[]);
    let review = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        AssumptionReview::new(&without_faults(plan), ENUMERATED_SEED, stop)
    })?;
    let basis = review.scenario_to_simulate(plan);
    let mut proof = search_for_violation(&basis, request, mode, work)?;
    // A shard runs only part of the search and has no verdict, so there is nothing to test the assumed values against.
    if mode.options.part.is_some() {
        return Ok(proof);
    }
    let simulated = proof.verdict;
    proof.caveats = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        review.caveats(&without_faults(&basis), simulated, ProgressAndCancellation::new(stop, work.progress))
    })?;
    proof.existing_problems = sim::pre_upgrade_problems(&basis, ENUMERATED_SEED);
    proof.verdict = proof.caveats.caveat_adjusted_verdict(simulated);
    if let (Verdict::Holds, Some(objection)) = (simulated, proof.caveats.objection()) {
        proof.finding = objection;
    }
    proof.levels = verdicts_by_fault_count(&proof);
    if let Some(witness) = proof.stages.first().and_then(|stage| stage.tally.first.as_ref()) {
        proof.findings = review_assumptions_even_if_out_of_time(stop, over, |stop| {
            let (held, watch) = (without_faults(&basis), RunOptions { stop, ..RunOptions::default() });
            let mut finished = sim::run(&held, witness.seed, watch)?;
            findings::add_findings(&mut finished, &held, plan, watch)?;
            Ok(finished.outcome.findings)
        })?;
    }
    proof.risks.add_workload_locations(plan);
    let found = &mut proof.risks.flaws;
    let problems = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        flaws::diagnose_each_fault_harm(&basis, request, found, stop)
    })?;
    let is_cut_short = mode.options.fail_fast || proof.stopped_after_screening || proof.over_after.is_some();
    let tests_fixes = mode.depth == FaultAnalysisDepth::Fixes && !is_cut_short;
    match flaws::add_causes_and_fixes(&basis, request, found, &problems, tests_fixes.then_some(&*work)) {
        Err(SearchFailure::Stopped) if over() => flaws::add_causes_and_fixes(&basis, request, found, &problems, None)?,
        explained => explained?,
    }
    Ok(proof)
}

/// Calls `run` with the cancellation flag. If the time budget cancels it, calls `run` again without the flag. These few
/// final runs must always finish, so that `rollproof verify` reaches the same verdict.
fn review_assumptions_even_if_out_of_time<T>(
    stop: &AtomicBool,
    is_out_of_time: &dyn Fn() -> bool,
    review: impl Fn(Option<&AtomicBool>) -> Result<T, RunError>,
) -> Result<T, SearchFailure> {
    match catch_enumerated_run_failure(|| review(Some(stop))) {
        Err(SearchFailure::Stopped) if is_out_of_time() => catch_enumerated_run_failure(|| review(None)),
        result => result,
    }
}
