//! Work in batches of fixed sizes, whose results can be kept and found again.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use rayon::prelude::*;

use super::alike::Part;
use super::drawn::Drawn;
use super::tally::{Batch, FaultKeys, Seen, Sum, Tally};
use super::violations::Violations;
use crate::sim::InternalError;

/// Why there is no proof, neither of this nor of that.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Failed {
    /// The cluster was never healthy, or the simulator broke an invariant, or panicked.
    #[error("{why}")]
    Broken {
        /// What it says.
        why: String,
        /// The seed that shows it.
        seed: u64,
        /// The faults that show it.
        faults: Vec<FaultKeys>,
        /// The scenario's cluster was never healthy: its mistake, not ours.
        never_healthy: bool,
    },
    /// A run would need more events than it may have.
    #[error("the run with seed {seed} exceeded the limit of {events} simulation events; raise `limits.events`")]
    Limit {
        /// As many.
        events: u64,
        /// The seed that shows it.
        seed: u64,
    },
    /// It was stopped; what was finished is in the journal.
    #[error("the simulation was interrupted")]
    Stopped,
    /// The time that was given was over in the middle of a batch.
    #[error("the time budget ran out")]
    Over,
    /// The operating system gave no threads.
    #[error("cannot start worker threads: {0}")]
    Threads(String),
    /// The journal could not be written.
    #[error("{0}")]
    Journal(String),
}

/// Finished batches, by name. What is known need not be done again.
pub trait Journal {
    /// What this batch found, if it was finished before.
    fn known(&self, batch: &str) -> Option<Tally>;
    /// Keeps what this batch has found.
    ///
    /// # Errors
    /// When it cannot be written, with the reason.
    fn keep(&mut self, batch: &str, tally: &Tally) -> Result<(), String>;
    /// The flaws and residual risks of a completed batch. If they are unknown, a batch that may have any is repeated.
    fn known_violations(&self, _batch: &str) -> Option<Violations> {
        None
    }
    /// Stores the tally of a completed batch together with its flaws and residual risks.
    ///
    /// # Errors
    /// Returns the reason if the batch cannot be stored.
    fn keep_with_violations(&mut self, batch: &str, tally: &Tally, _violations: &Violations) -> Result<(), String> {
        self.keep(batch, tally)
    }
    /// What this run of a comparison came to, if it was finished before. `2/17` is seed 17 of the second plan.
    fn known_run(&self, _run: &str) -> Option<Drawn> {
        None
    }
    /// Keeps what this run of a comparison came to. It is told of all in one order, of those that it knew, too.
    ///
    /// # Errors
    /// When it cannot be written, with the reason.
    fn keep_run(&mut self, _run: &str, _drawn: &Drawn) -> Result<(), String> {
        Ok(())
    }
}

/// A journal that keeps nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoJournal;

impl Journal for NoJournal {
    fn known(&self, _: &str) -> Option<Tally> {
        None
    }
    fn keep(&mut self, _: &str, _: &Tally) -> Result<(), String> {
        Ok(())
    }
}

/// How the work is done. None of it changes what is found.
pub struct Work<'a> {
    /// Threads; 0 means one for each processor.
    pub jobs: usize,
    /// Told what is being done, how much is done, of how much (0: not known); by any thread, but one at a time.
    pub progress: &'a (dyn Fn(&str, u64, u64) + Sync),
    /// Once it is true, the work stops: for good, or, where the time that was given is over, with what was found by then.
    pub stop: &'a AtomicBool,
    /// Whether the time that was given is over. Asked between batches, and when it was stopped.
    pub over: &'a (dyn Fn() -> bool + Sync),
    /// Finished batches.
    pub journal: &'a mut dyn Journal,
}

/// Threads and the work that they do.
pub(super) struct Crew<'a, 'w> {
    part: Option<Part>,
    work: &'a mut Work<'w>,
    pool: rayon::ThreadPool,
    /// What each batch found, in order.
    pub(super) batches: Vec<(String, Batch)>,
    /// How often it was asked whether the time is over, and after how many of these looks it was.
    looks: u64,
    over_after: Option<u64>,
    told: Mutex<Told>,
}

/// What was told last.
#[derive(Debug, Default)]
struct Told {
    what: String,
    done: u64,
    of: u64,
}

impl Told {
    /// One piece more of what is counted: a batch may last for minutes.
    fn one_more(told: &Mutex<Told>, progress: &(dyn Fn(&str, u64, u64) + Sync)) {
        let mut told = told.lock().unwrap_or_else(PoisonError::into_inner);
        if told.done < told.of {
            told.done += 1;
            // Under the lock, so that nobody hears a number after a greater one.
            progress(&told.what, told.done, told.of);
        }
    }
}

/// One run that ended, or why it did not.
pub(super) type Ran = Result<Seen, Failed>;

impl<'a, 'w> Crew<'a, 'w> {
    pub(super) fn new(work: &'a mut Work<'w>) -> Result<Crew<'a, 'w>, Failed> {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(work.jobs).build();
        let pool = pool.map_err(|error| Failed::Threads(error.to_string()))?;
        Ok(Crew { part: None, work, pool, batches: Vec::new(), looks: 0, over_after: None, told: Mutex::default() })
    }

    /// The same for one of several parts, if it is one.
    pub(super) fn of_part(self, part: Option<Part>) -> Crew<'a, 'w> {
        Crew { part, ..self }
    }

    /// Whether the time that was given is over. Once it is, it stays over.
    pub(super) fn is_over(&mut self) -> bool {
        if self.over_after.is_none() && (self.work.over)() {
            self.over_after = Some(self.looks);
        }
        self.looks += 1;
        self.over_after.is_some()
    }

    /// After how many looks at the clock the time was over. What is looked at in between depends on what was found
    /// alone, so whoever ends the time at the same look finds the same.
    pub(super) const fn over_after(&self) -> Option<u64> {
        self.over_after
    }

    /// The options of the work, for a search inside this one.
    pub(super) const fn work(&self) -> &Work<'w> {
        self.work
    }

    /// How many work side by side.
    pub(super) fn threads(&self) -> usize {
        self.pool.current_num_threads()
    }

    /// Once it is true, runs stop.
    pub(super) fn stop(&self) -> &'w AtomicBool {
        self.work.stop
    }

    /// Whether the time that was given is over, for work that is stopped then.
    pub(super) fn over(&self) -> &'w (dyn Fn() -> bool + Sync) {
        self.work.over
    }

    /// Tells how far it is. Where it is known of how much, each piece that ends side by side from now on is told, too.
    pub(super) fn tell(&self, what: &str, done: u64, of: u64) {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        // What is run both ways was counted twice, and nobody is to hear a number after a greater one.
        let done = if told.what == what && of > 0 { done.max(told.done) } else { done };
        *told = Told { what: what.to_owned(), done, of };
        (self.work.progress)(what, done, of);
    }

    /// The pieces side by side, their results in order.
    pub(super) fn side_by_side<P: Sync, R: Send>(&self, pieces: &[P], one: impl Fn(&P) -> R + Sync) -> Vec<R> {
        let (told, progress) = (&self.told, self.work.progress);
        let counted = |piece: &P| {
            let result = one(piece);
            Told::one_more(told, progress);
            result
        };
        // One piece may take a hundred times as long as the next: no thread keeps several to itself.
        self.pool.install(|| pieces.par_iter().with_max_len(1).map(counted).collect())
    }

    pub(super) fn known_run(&self, name: &str) -> Option<Drawn> {
        self.work.journal.known_run(name)
    }

    pub(super) fn keep_run(&mut self, name: &str, run: &Drawn) -> Result<(), Failed> {
        self.work.journal.keep_run(name, run).map_err(Failed::Journal)
    }

    /// Why it was stopped. Whoever repeats a proof ends it where the batch that was cut short would have begun.
    fn stopped(&mut self) -> Failed {
        if !(self.work.over)() {
            return Failed::Stopped;
        }
        self.over_after = self.over_after.or(Some(self.looks.saturating_sub(1)));
        Failed::Over
    }

    /// What some work has found, unless all work was stopped meanwhile.
    pub(super) fn unless_stopped<T>(&mut self, found: Result<T, Failed>) -> Result<T, Failed> {
        if self.work.stop.load(Ordering::Relaxed) { Err(self.stopped()) } else { found }
    }

    /// Whether the time that was given is over; no look at the clock that counts.
    pub(super) const fn is_late(&self) -> bool {
        self.over_after.is_some()
    }

    /// A batch's tally: the journal's, or that of `run`, which is then kept. Another part's batch of so many runs is taken for
    /// sound.
    pub(super) fn batch(
        &mut self,
        (name, runs): (&str, u64),
        run: impl FnOnce(&Crew<'_, '_>) -> Result<Batch, Failed>,
    ) -> Result<Batch, Failed> {
        if self.work.stop.load(Ordering::Relaxed) {
            return Err(self.stopped());
        }
        if self.part.is_some_and(|part| !part.has(name)) {
            return Ok(Batch { tally: Tally { runs, ..Tally::default() }, ..Batch::default() });
        }
        let journal = &self.work.journal;
        let known = journal.known(name).and_then(|tally| {
            let violations = journal.known_violations(name);
            let violations = violations.or_else(|| (!tally.may_have_violations()).then(Violations::default))?;
            Some(Batch { tally, violations })
        });
        let batch = match known {
            Some(batch) => batch,
            None => {
                let ran = run(self);
                let batch = self.unless_stopped(ran)?;
                self.work
                    .journal
                    .keep_with_violations(name, &batch.tally, &batch.violations)
                    .map_err(Failed::Journal)?;
                batch
            }
        };
        self.batches.push((name.to_owned(), batch.clone()));
        Ok(batch)
    }

    /// The violations of the completed batches whose names `includes` accepts.
    pub(super) fn violations(&self, includes: impl Fn(&str) -> bool) -> Violations {
        let mut all = Violations::default();
        self.batches.iter().filter(|(name, _)| includes(name)).for_each(|(_, batch)| all.add(&batch.violations));
        all
    }
}

/// What a batch found; nothing where the time was over before it ended.
pub(super) fn in_time<T>(found: Result<T, Failed>) -> Result<Option<T>, Failed> {
    match found {
        Err(Failed::Over) => Ok(None),
        found => found.map(Some),
    }
}

/// Adds up runs in their order; the first that did not end is the batch's failure.
pub(super) fn added(runs: impl IntoIterator<Item = Ran>) -> Result<Batch, Failed> {
    let mut sum = Sum::default();
    for run in runs {
        sum.add(run?);
    }
    Ok(sum.into_batch())
}

/// Runs something that may panic or break an invariant; the seed and the faults say how to see it again.
pub(crate) fn caught<R>(
    seed: u64,
    faults: impl Fn() -> Vec<FaultKeys>,
    run: impl FnOnce() -> Result<R, InternalError>,
) -> Result<R, Failed> {
    let broken = |why: String, never_healthy| Failed::Broken { why, seed, faults: faults(), never_healthy };
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(found)) => Ok(found),
        Ok(Err(InternalError::Stopped { .. })) => Err(Failed::Stopped),
        Ok(Err(error)) => {
            let never_healthy = matches!(error, InternalError::NeverHealthy(_));
            Err(broken(error.to_string(), never_healthy))
        }
        Err(panic) => Err(broken(said(&*panic), false)),
    }
}

/// What a panic said.
fn said(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("panic without a message").to_owned()
}
