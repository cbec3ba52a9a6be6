//! Follows a search for a command: shows its progress, and keeps what it has found in case of Ctrl-C.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::exit::Failure;
use super::output::progress::{LOG_PREFIX, Progress};
use super::output::stages::{ProofProgressTarget, counterexample_notice};
use super::output::terminal::Terminal;
use crate::api::json;
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, TerminalStyle};
use crate::report::terminal::interim_text::Known;
use crate::search::fault_harm::violations::Violations;
use crate::search::options::proof::ProveOptions;
use crate::search::runs::batch::{ExecOptions, Journal};
use crate::search::runs::interim::Interim;
use crate::search::runs::metrics::RunMetrics;
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::RunTotals;

/// What Ctrl-C means for a command that cannot resume.
pub(crate) const NOTHING_WRITTEN: &str = "the search stopped; no files were written";
/// What Ctrl-C means for a command with a journal.
pub(crate) const RESUMABLE: &str = "progress is saved; run the same command again to resume";
/// The lines of an early result. An estimate of what fits below the bar on any terminal.
const EARLY_RESULT_LINES: usize = 14;

pub(crate) struct Watch {
    progress: Progress,
    known: Mutex<Known>,
    proof: Option<ProofProgressTarget>,
}

impl Watch {
    pub(crate) fn start(terminal: &Terminal) -> Watch {
        #[cfg(unix)]
        terminal.ctrl_c_flag().catch_sigterm();
        Watch { progress: Progress::start(terminal, "simulating"), known: Mutex::default(), proof: None }
    }

    /// Like [`Watch::start`], and counts random runs up to the number that this proof needs.
    pub(crate) fn of_proof(terminal: &Terminal, options: &ProveOptions) -> Watch {
        Watch { proof: Some(ProofProgressTarget::from_prove_options(options)), ..Watch::start(terminal) }
    }

    /// Calls `search` with `jobs` threads and the Ctrl-C flag. `journal` stores the completed runs.
    pub(crate) fn search<R>(
        &self,
        terminal: &Terminal,
        jobs: Option<u32>,
        journal: &mut dyn Journal,
        search: impl FnOnce(&mut ExecOptions<'_>) -> R,
    ) -> R {
        search(&mut ExecOptions {
            jobs: jobs.unwrap_or_default() as usize,
            progress: &|stage, done, total| self.set_stage(stage, done, total),
            stop: terminal.ctrl_c_flag().flag(),
            is_out_of_time: &|| false,
            journal: &mut WatchedJournal { journal, watch: self },
        })
    }

    pub(crate) fn set_simulated_time(&self, seconds: f64) {
        self.progress.set_simulated_time(seconds);
    }

    fn set_stage(&self, stage: &SearchStage, done: u64, total: u64) {
        let (done, total) = self.proof.as_ref().map_or((done, total), |proof| proof.adjust(stage, done, total));
        if cfg!(target_family = "wasm") {
            // The playground's page provides this device, and draws its own bar.
            let _ = std::fs::write("/dev/progress", format!("{done} {total} {stage}"));
        }
        if *stage == SearchStage::Minimizing {
            self.show_early_result();
        }
        self.progress.set(stage, done, total);
    }

    fn show_early_result(&self) {
        let known = self.known();
        if !known.is_empty() {
            let style = TerminalStyle { color: false, columns: DEFAULT_COLUMNS - LOG_PREFIX.len() };
            self.progress.show_result(known.early(style, Detail::Short(EARLY_RESULT_LINES)));
        }
    }

    /// Returns the search's `result`, unless Ctrl-C was pressed: a search may then have left out work without failing.
    /// The failure has what is known, and `outlook` as its message. A later Ctrl-C lets the command finish.
    pub(crate) fn finish<R>(
        self,
        terminal: &Terminal,
        result: Result<R, Failure>,
        outlook: &str,
    ) -> Result<R, Failure> {
        if !terminal.ctrl_c_flag().is_set() {
            terminal.ctrl_c_flag().ignore_from_now();
            return result;
        }
        let known = self.known();
        if known.is_empty() {
            let own = result.err().filter(|failure| matches!(failure, Failure::Interrupted(_)));
            return Err(own.unwrap_or_else(|| Failure::Interrupted(outlook.to_owned())));
        }
        Err(Failure::Unfinished {
            message: outlook.to_owned(),
            report: known.interrupted(terminal.color_and_width(), terminal.detail()),
            result: serde_json::from_str(&json::render(&known.fields())).unwrap_or_default(),
        })
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn announce_failure(&self, tally: &RunTotals) {
        if let Some(first) = tally.first.as_ref().filter(|_| self.proof.is_some()) {
            self.progress.show_hint(|| counterexample_notice(first));
        }
    }
}

/// Tells a [`Watch`] what a search stores.
struct WatchedJournal<'a> {
    journal: &'a mut dyn Journal,
    watch: &'a Watch,
}

impl Journal for WatchedJournal<'_> {
    fn known(&self, batch: &str) -> Option<RunTotals> {
        self.journal.known(batch).inspect(|tally| self.watch.announce_failure(tally))
    }

    fn keep(&mut self, batch: &str, tally: &RunTotals) -> Result<(), String> {
        self.watch.announce_failure(tally);
        self.journal.keep(batch, tally)
    }

    fn known_violations(&self, batch: &str) -> Option<Violations> {
        self.journal.known_violations(batch)
    }

    fn keep_with_violations(&mut self, batch: &str, tally: &RunTotals, violations: &Violations) -> Result<(), String> {
        self.watch.announce_failure(tally);
        self.journal.keep_with_violations(batch, tally, violations)
    }

    fn known_run(&self, run: &str) -> Option<RunMetrics> {
        self.journal.known_run(run)
    }

    fn keep_run(&mut self, run: &str, drawn: &RunMetrics) -> Result<(), String> {
        self.journal.keep_run(run, drawn)
    }

    fn keep_interim(&self, interim: &dyn Fn() -> Interim) {
        self.watch.known().add(interim());
    }
}
