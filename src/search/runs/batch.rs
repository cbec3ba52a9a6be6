//! Runs simulations in fixed-size batches, whose results can be stored so that a search can resume.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use rayon::prelude::*;

use super::interim::Interim;
use super::tally::{BatchResult, RunAggregator, RunSummary, RunTotals};
use crate::base::{Collect, panic_message};
use crate::scenario::loading::load::Scenario;
use crate::search::fault_harm::violations::{FaultKeys, Violations};
use crate::search::options::{ENUMERATED_SEED, Shard};
use crate::search::runs::metrics::RunMetrics;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::{self, FinishedRun, OutcomeDetailLevel};
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::{RunError, RunOptions};

/// Why a search ended without a result.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SearchFailure {
    /// The cluster never became healthy, a simulator self-check failed, or the simulator panicked.
    #[error("{why}")]
    Broken {
        /// The error or panic message.
        why: String,
        /// The seed that reproduces the error.
        seed: u64,
        /// The faults that were injected into that run, each as the keys and TOML values of a `[[fault]]` table.
        faults: Vec<FaultKeys>,
        /// Set if the cluster never became healthy, which is an error in the scenario rather than in the simulator.
        never_healthy: Option<crate::world::cluster::begin::StartObstacle>,
    },
    /// A run exceeded the limit on simulation events.
    #[error("the run with seed {seed} exceeded the limit of {events} simulation events; raise `limits.events`")]
    Limit {
        /// The maximum number of simulation events per run, which this run exceeded.
        events: u64,
        /// The seed of the run that exceeded the limit on simulation events.
        seed: u64,
    },
    /// The search was interrupted.
    #[error("the simulation was interrupted")]
    Stopped,
    /// The search's time budget ran out during a batch of runs.
    #[error("the time budget ran out")]
    Over,
    /// The worker threads could not be created.
    #[error("cannot start worker threads: {0}")]
    Threads(String),
    /// The result of a completed batch of runs could not be stored.
    #[error("{0}")]
    Journal(String),
}

/// Stores the results of completed batches by name, so that a resumed search can skip them.
pub trait Journal {
    /// The stored result of a batch of runs, if there is one.
    fn known(&self, batch: &str) -> Option<RunTotals>;
    /// Stores the result of a completed batch of runs.
    ///
    /// # Errors
    /// Returns the reason if the result cannot be stored.
    fn keep(&mut self, batch: &str, tally: &RunTotals) -> Result<(), String>;
    /// The stored flaws and residual risks of a completed batch of runs. If this returns `None` for a batch that may
    /// have found such harm, the batch is run again.
    fn known_violations(&self, _batch: &str) -> Option<Violations> {
        None
    }
    /// Stores the totals of a completed batch of runs together with the harm that its faults caused.
    ///
    /// # Errors
    /// Returns the reason if the batch cannot be stored.
    fn keep_with_violations(&mut self, batch: &str, tally: &RunTotals, _violations: &Violations) -> Result<(), String> {
        self.keep(batch, tally)
    }
    /// The stored result of one run of a comparison, if any. The name `2/17` means seed 17 of the second variant.
    fn known_run(&self, _run: &str) -> Option<RunMetrics> {
        None
    }
    /// Stores the result of one run of a comparison. Called for every run in a fixed order, even if already stored.
    ///
    /// # Errors
    /// Returns the reason if the result cannot be stored.
    fn keep_run(&mut self, _run: &str, _drawn: &RunMetrics) -> Result<(), String> {
        Ok(())
    }
    /// Stores what the search has found so far, in place of an earlier result with the same subject.
    fn keep_interim(&self, _interim: &dyn Fn() -> Interim) {}
}

/// A store for completed batches of runs that keeps nothing, so a search cannot be resumed.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoJournal;

impl Journal for NoJournal {
    fn known(&self, _: &str) -> Option<RunTotals> {
        None
    }
    fn keep(&mut self, _: &str, _: &RunTotals) -> Result<(), String> {
        Ok(())
    }
}

/// How a search is executed: threads, progress reports, cancellation and result storage. No run's result depends on it.
pub struct ExecOptions<'a> {
    /// Number of worker threads, or 0 for one per processor.
    pub jobs: usize,
    /// Progress callback with the stage, the work done and the total (0 if unknown). Called from any thread, but
    /// never concurrently.
    pub progress: &'a (dyn Fn(&SearchStage, u64, u64) + Sync),
    /// Cancellation flag. Once it is set, the search stops. It returns its partial result if the `is_out_of_time`
    /// callback says that the time budget has run out, and an error otherwise.
    pub stop: &'a AtomicBool,
    /// Returns whether the time budget has run out. Called between batches and after a cancellation.
    pub is_out_of_time: &'a (dyn Fn() -> bool + Sync),
    /// The store for the results of completed batches of runs, from which a search can resume.
    pub journal: &'a mut dyn Journal,
}

/// Runs batches of simulations on a thread pool, and handles stored results, progress and the time limit.
pub(crate) struct BatchRunner<'a, 'w> {
    shard: Option<Shard>,
    exec: &'a mut ExecOptions<'w>,
    /// `None` in WebAssembly, which cannot start threads.
    pool: Option<rayon::ThreadPool>,
    /// The name and result of each completed batch, in order.
    pub(crate) batches: Vec<(String, BatchResult)>,
    time_check_count: u64,
    timed_out_at_check: Option<u64>,
    last_progress: Mutex<ProgressState>,
}

/// The arguments of the last call of the progress callback.
#[derive(Debug, Default)]
struct ProgressState {
    stage: Option<SearchStage>,
    done: u64,
    total: u64,
}

impl ProgressState {
    /// Counts one more finished parallel task and reports it. A batch of runs can take minutes, so it reports as it
    /// goes.
    fn increment_and_report(state: &Mutex<ProgressState>, progress: &(dyn Fn(&SearchStage, u64, u64) + Sync)) {
        let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.done < state.total
            && let Some(stage) = state.stage.clone()
        {
            state.done += 1;
            // Report while holding the lock, so that the reported count never decreases.
            progress(&stage, state.done, state.total);
        }
    }
}

pub(crate) type RunSummaryResult = Result<RunSummary, SearchFailure>;

impl<'a, 'w> BatchRunner<'a, 'w> {
    pub(crate) fn new(exec: &'a mut ExecOptions<'w>) -> Result<BatchRunner<'a, 'w>, SearchFailure> {
        let build = || rayon::ThreadPoolBuilder::new().num_threads(exec.jobs).build();
        let pool = cfg!(not(target_family = "wasm")).then(build).transpose();
        let pool = pool.map_err(|error| SearchFailure::Threads(error.to_string()))?;
        Ok(BatchRunner {
            shard: None,
            exec,
            pool,
            batches: Vec::new(),
            time_check_count: 0,
            timed_out_at_check: None,
            last_progress: Mutex::default(),
        })
    }

    /// Restricts the runner to one shard (one part of a search that is split up), if `shard` is given.
    pub(crate) fn with_shard(self, shard: Option<Shard>) -> BatchRunner<'a, 'w> {
        BatchRunner { shard, ..self }
    }

    /// Checks whether the time budget has run out, and counts the check. Once true, it stays true.
    pub(crate) fn poll_is_out_of_time(&mut self) -> bool {
        if self.timed_out_at_check.is_none() && (self.exec.is_out_of_time)() {
            self.timed_out_at_check = Some(self.time_check_count);
        }
        self.time_check_count += 1;
        self.timed_out_at_check.is_some()
    }

    /// If the time budget has run out, how often it had been checked before that. The sequence of checks is
    /// deterministic, so a verifier that stops at the same check gets the same result.
    pub(crate) const fn time_checks_before_timeout(&self) -> Option<u64> {
        self.timed_out_at_check
    }

    pub(crate) const fn time_checks(&self) -> u64 {
        self.time_check_count
    }

    /// The threads, progress callback and cancellation flag of this search, for a nested search to use.
    pub(crate) const fn exec_options(&self) -> &ExecOptions<'w> {
        self.exec
    }

    pub(crate) fn journal(&self) -> &dyn Journal {
        self.exec.journal
    }

    pub(crate) fn thread_count(&self) -> usize {
        self.pool.as_ref().map_or(1, rayon::ThreadPool::current_num_threads)
    }

    pub(crate) fn stop_flag(&self) -> &'w AtomicBool {
        self.exec.stop
    }

    pub(crate) fn is_out_of_time_callback(&self) -> &'w (dyn Fn() -> bool + Sync) {
        self.exec.is_out_of_time
    }

    /// Reports progress. If `total` is not 0, `map_parallel` then adds one to `done` and reports again after each task.
    pub(crate) fn report_progress(&self, stage: &SearchStage, done: u64, total: u64) {
        let mut reported = self.last_progress.lock().unwrap_or_else(PoisonError::into_inner);
        // Never report less progress than before. `map_parallel` may have counted ahead, because some fault injections
        // are simulated twice.
        let done = if reported.stage.as_ref() == Some(stage) && total > 0 { done.max(reported.done) } else { done };
        *reported = ProgressState { stage: Some(stage.clone()), done, total };
        (self.exec.progress)(stage, done, total);
    }

    /// Applies `map_item` to all items in parallel, and returns the results in order.
    pub(crate) fn map_parallel<P: Sync, R: Send>(&self, items: &[P], map_item: impl Fn(&P) -> R + Sync) -> Vec<R> {
        let (reported, progress) = (&self.last_progress, self.exec.progress);
        let counted = |piece: &P| {
            let result = map_item(piece);
            ProgressState::increment_and_report(reported, progress);
            result
        };
        let Some(pool) = &self.pool else { return items.iter().map(counted).collect_vec() };
        // One simulation can take a hundred times as long as another, so hand them to the threads one at a time.
        pool.install(|| items.par_iter().with_max_len(1).map(counted).collect::<Vec<_>>())
    }

    pub(crate) fn stored_variant_run(&self, name: &str) -> Option<RunMetrics> {
        self.exec.journal.known_run(name)
    }

    pub(crate) fn store_variant_run(&mut self, name: &str, run: &RunMetrics) -> Result<(), SearchFailure> {
        self.exec.journal.keep_run(name, run).map_err(SearchFailure::Journal)
    }

    /// The error for a cancelled batch of runs: `Over` if the time limit ran out, otherwise `Stopped`. A timeout is
    /// dated to the latest time check, so that a later verification of the result stops before the same batch.
    fn cancellation_error(&mut self) -> SearchFailure {
        if !(self.exec.is_out_of_time)() {
            return SearchFailure::Stopped;
        }
        self.timed_out_at_check = self.timed_out_at_check.or(Some(self.time_check_count.saturating_sub(1)));
        SearchFailure::Over
    }

    /// Returns `result`, or the cancellation error if the search was cancelled in the meantime.
    pub(crate) fn fail_if_cancelled<T>(&mut self, result: Result<T, SearchFailure>) -> Result<T, SearchFailure> {
        if self.exec.stop.load(Ordering::Relaxed) { Err(self.cancellation_error()) } else { result }
    }

    /// Whether an earlier check found the search's time budget exhausted. Does not count as a time budget check.
    pub(crate) const fn has_timed_out(&self) -> bool {
        self.timed_out_at_check.is_some()
    }

    /// Returns the stored result of a batch of runs, or computes it with `run` and stores it. A batch that belongs to
    /// another shard is not run, and counts as `runs` passing runs.
    pub(crate) fn run_or_load_batch(
        &mut self,
        name: &str,
        runs: u64,
        run: impl FnOnce(&BatchRunner<'_, '_>) -> Result<BatchResult, SearchFailure>,
    ) -> Result<BatchResult, SearchFailure> {
        if self.exec.stop.load(Ordering::Relaxed) {
            return Err(self.cancellation_error());
        }
        if self.shard.is_some_and(|part| !part.owns_batch(name)) {
            return Ok(BatchResult { tally: RunTotals { runs, ..RunTotals::default() }, ..BatchResult::default() });
        }
        let journal = &self.exec.journal;
        let known = journal.known(name).and_then(|tally| {
            let violations = journal.known_violations(name);
            let violations = violations.or_else(|| (!tally.may_have_violations()).then(Violations::default))?;
            Some(BatchResult { tally, violations })
        });
        let batch = match known {
            Some(batch) => batch,
            None => {
                let ran = run(self);
                let batch = self.fail_if_cancelled(ran)?;
                let stored = self.exec.journal.keep_with_violations(name, &batch.tally, &batch.violations);
                stored.map_err(SearchFailure::Journal)?;
                batch
            }
        };
        self.batches.push((name.to_owned(), batch.clone()));
        Ok(batch)
    }

    /// Checks the time budget, and then runs or loads the batch. A batch of another shard counts as empty.
    pub(crate) fn run_batch_if_time_left(
        &mut self,
        name: &str,
        run: impl FnOnce(&BatchRunner<'_, '_>) -> Result<BatchResult, SearchFailure>,
    ) -> Result<BatchResult, SearchFailure> {
        if self.poll_is_out_of_time() { Err(SearchFailure::Over) } else { self.run_or_load_batch(name, 0, run) }
    }

    pub(crate) fn violations_of_batches(&self, includes_batch: impl Fn(&str) -> bool) -> Violations {
        let mut all = Violations::default();
        self.batches.iter().filter(|(name, _)| includes_batch(name)).for_each(|(_, batch)| all.add(&batch.violations));
        all
    }
}

pub(crate) fn none_if_timed_out<T>(result: Result<T, SearchFailure>) -> Result<Option<T>, SearchFailure> {
    match result {
        Err(SearchFailure::Over) => Ok(None),
        result => result.map(Some),
    }
}

/// Aggregates runs in order, or returns the first error among them.
pub(crate) fn aggregate_runs(runs: impl IntoIterator<Item = RunSummaryResult>) -> Result<BatchResult, SearchFailure> {
    let mut sum = RunAggregator::default();
    for run in runs {
        sum.add(run?);
    }
    Ok(sum.into_batch_result())
}

/// Calls `run`. Converts a panic or simulator error to a `SearchFailure` with the seed and faults that reproduce it.
pub(crate) fn catch_run_failure<R>(
    seed: u64,
    faults: impl Fn() -> Vec<FaultKeys>,
    run: impl FnOnce() -> Result<R, RunError>,
) -> Result<R, SearchFailure> {
    let broken = |why: String, never_healthy| SearchFailure::Broken { why, seed, faults: faults(), never_healthy };
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(found)) => Ok(found),
        Ok(Err(RunError::Stopped { .. })) => Err(SearchFailure::Stopped),
        Ok(Err(ref error @ RunError::NeverHealthy(ref cause))) => Err(broken(error.to_string(), Some(cause.obstacle))),
        Ok(Err(error @ (RunError::Invariant(_) | RunError::Misaimed(_) | RunError::Broken { .. }))) => {
            Err(broken(error.to_string(), None))
        }
        Err(panic) => Err(broken(panic_message(&*panic).unwrap_or("panic without a message").to_owned(), None)),
    }
}

/// Calls `run` like [`catch_run_failure`]. A failure is reported with the fixed seed [`ENUMERATED_SEED`] and no faults.
pub(crate) fn catch_enumerated_failure<R>(run: impl FnOnce() -> Result<R, RunError>) -> Result<R, SearchFailure> {
    catch_run_failure(ENUMERATED_SEED, Vec::new, run)
}

/// Simulates a scenario with one seed, and reports any error or panic as a [`SearchFailure`].
pub(crate) fn run_seed(
    scenario: &Scenario,
    seed: u64,
    trace: bool,
    stop: &AtomicBool,
) -> Result<FinishedRun, SearchFailure> {
    let options = RunOptions { trace, ..RunOptions::cancellable(stop) };
    catch_run_failure(seed, Vec::new, || complete::run(scenario, seed, options))
}

/// Like [`run_seed`], but faster, because it collects only the requested `detail`.
pub(crate) fn run_seed_with_detail(
    scenario: &Scenario,
    seed: u64,
    detail: OutcomeDetailLevel,
    stop: &AtomicBool,
) -> Result<Outcome, SearchFailure> {
    let run = || complete::run_with_detail_level(detail, scenario, seed, RunOptions::cancellable(stop));
    Ok(catch_run_failure(seed, Vec::new, run)?.outcome)
}
