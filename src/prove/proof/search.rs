//! The entry points of `rollproof prove`. They run the search, check whether the verdict depends on settings that were
//! guessed, and add the causes and fixes of the harm found.

use std::sync::atomic::AtomicBool;

use super::stages::{FaultAnalysisDepth, FaultSearchConfig, search_for_violation};
use super::summary::verdicts_by_fault_count;
use crate::prove::ask::ProveOptions;
use crate::prove::assess::objective::with_objective_for;
use crate::prove::explore::screening::SampleFaultsBeforeFullSearch;
use crate::prove::findings;
use crate::prove::options::SearchOptions;
use crate::prove::proof::flaws;
use crate::prove::report::Proof;
use crate::prove::review::{AssumptionReview, ProgressAndCancellation};
use crate::prove::runs::batch::{ExecOptions, SearchFailure, catch_enumerated_failure};
use crate::scenario::Scenario;
use crate::sim::outcome::Verdict;
use crate::sim::{self, Evidence, RunError, RunOptions};

pub use crate::prove::options::ENUMERATED_SEED;

/// The version of the procedure that searches seeds and faults; it sets the order and length of runs. It affects the
/// digests in a stored result (a proof certificate), but not the verdict. Only the newest version is run. A certificate
/// with an older version is from an older simulation model, so its search is redone from scratch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchVersion {
    /// Search version 1: all fault-free seeds run first, and every failing run is simulated to its end.
    First = 1,
    /// Search version 2: with `--fail-fast`, single faults are injected after only a few fault-free seeds. A run that
    /// loses requests is stopped when its fault ends.
    Second = 2,
    /// Search version 3: with `--fail-fast`, single faults are injected after only a few fault-free seeds. A run ends
    /// when the cluster has recovered from all its faults.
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
pub fn prove(scenario: &Scenario, options: &ProveOptions, exec: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
    prove_within(scenario, options, SearchOptions::default(), exec)
}

/// Searches seeds and faults like [`prove`], but can try every fault, stop at the first failure or run one shard.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn prove_within(
    scenario: &Scenario,
    options: &ProveOptions,
    search_options: SearchOptions,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_screened(scenario, options, search_options, SampleFaultsBeforeFullSearch::Disabled, exec)
}

/// Searches seeds and faults like [`prove_within`]. If `screening` allows it, a large cluster is first tested with a
/// sample of single faults, and the search ends if one of them makes the upgrade fail.
pub(crate) fn prove_screened(
    scenario: &Scenario,
    options: &ProveOptions,
    search_options: SearchOptions,
    screening: SampleFaultsBeforeFullSearch,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let mode =
        FaultSearchConfig { options: search_options, screening, depth: FaultAnalysisDepth::Fixes, covers_run: true };
    prove_in_mode(scenario, options, mode, exec)
}

/// Grades a lab. Like [`prove`], but with only the sampled seeds, so that a lab is judged by what its author tested.
/// Builds a counterexample only if `explain` is set.
pub(crate) fn grade(
    scenario: &Scenario,
    options: &ProveOptions,
    explain: bool,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let depth = if explain { FaultAnalysisDepth::Fixes } else { FaultAnalysisDepth::ClassifyHarm };
    let mode = FaultSearchConfig::full(depth);
    prove_in_mode(scenario, options, mode, exec)
}

/// Searches seeds and faults like [`prove`]. `mode` selects which faults are tried and how far failures are analyzed.
pub(in crate::prove) fn prove_in_mode(
    scenario: &Scenario,
    options: &ProveOptions,
    mode: FaultSearchConfig,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let (stop, over) = (exec.stop, exec.over);
    let without_faults = |scenario: &Scenario| with_objective_for(scenario, options, 0, &[]);
    let review = run_past_deadline(stop, over, |stop| AssumptionReview::new(&without_faults(scenario), stop))?;
    let effective = review.scenario_to_simulate(scenario);
    let mut proof = search_for_violation(&effective, options, mode, exec)?;
    // A shard has no verdict of its own, so do not check whether the verdict depends on guessed settings.
    if mode.options.part.is_some() {
        return Ok(proof);
    }
    let simulated = proof.verdict;
    proof.caveats = run_past_deadline(stop, over, |stop| {
        review.caveats(&without_faults(&effective), simulated, ProgressAndCancellation::new(stop, exec.progress))
    })?;
    proof.existing_problems = sim::pre_upgrade_problems(&effective, ENUMERATED_SEED);
    proof.verdict = Evidence::from(simulated).verdict(&proof.caveats);
    if let (Verdict::Holds, Some(objection)) = (simulated, proof.caveats.objection()) {
        proof.finding = objection;
    }
    proof.levels = verdicts_by_fault_count(&proof);
    let mut fault_free = proof.stages.iter().filter(|stage| stage.faults == 0);
    if let Some((stage, witness)) = fault_free.find_map(|stage| Some((stage, stage.tally.first.as_ref()?))) {
        let held = without_faults(&effective).stressed(stage.stress(&effective));
        proof.findings = run_past_deadline(stop, over, |stop| {
            let run_options = RunOptions { stop, ..RunOptions::default() };
            let mut finished = sim::run(&held, witness.seed, run_options)?;
            findings::add_findings(&mut finished, &held, scenario, run_options)?;
            Ok(finished.outcome.findings)
        })?;
    } else if effective.preflight_at_target().next().is_some() {
        proof.findings = run_past_deadline(stop, over, |stop| {
            findings::preflight_findings(&effective, scenario, RunOptions { stop, ..RunOptions::default() })
        })?;
    }
    proof.risks.add_workload_locations(scenario);
    let is_reduced = proof.levels.iter().any(|level| level.reduced);
    let found = &mut proof.risks.flaws;
    let problems = run_past_deadline(stop, over, |stop| flaws::diagnose_each(&effective, options, found, stop))?;
    let is_cut_short = mode.options.fail_fast || proof.stopped_after_screening || proof.over_after.is_some();
    let tests_fixes = mode.depth == FaultAnalysisDepth::Fixes && !is_cut_short;
    let mut explain =
        |exec| flaws::add_causes_and_fixes(&effective, options, found, &problems, mode.options.reach, is_reduced, exec);
    match explain(tests_fixes.then_some(&*exec)) {
        Err(SearchFailure::Stopped) if over() => explain(None)?,
        explained => explained?,
    }
    // The summaries count the groups of flaws, which are known only now.
    proof.levels = verdicts_by_fault_count(&proof);
    Ok(proof)
}

/// Calls `run` so that the user can cancel it but the time limit cannot: after a timeout, it is called again without
/// the stop flag. These few runs must finish, so that `rollproof verify` reaches the same verdict.
fn run_past_deadline<T>(
    stop: &AtomicBool,
    is_out_of_time: &dyn Fn() -> bool,
    run: impl Fn(Option<&AtomicBool>) -> Result<T, RunError>,
) -> Result<T, SearchFailure> {
    match catch_enumerated_failure(|| run(Some(stop))) {
        Err(SearchFailure::Stopped) if is_out_of_time() => catch_enumerated_failure(|| run(None)),
        result => result,
    }
}

// Names from earlier releases.
pub use self::SearchVersion as Course;
