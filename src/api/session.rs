//! An interactive session with a simulated cluster, as in `rollproof shell`.
//!
//! A session appends each command to a runbook, and simulates that with the same seed from a checkpoint within the
//! previous command. So a saved session gives the same figures, and can be proved like any other runbook.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::base::{Collect, Span, debug_as_display};
use crate::scenario::{Scenario, ScenarioError};
use crate::sim::outcome::Upgrade;
use crate::sim::runbook::{Checkpoint, ClusterStatus, CommandResult, simulate_runbook_commands};
use crate::sim::{RunError, RunOptions};
use crate::strategy::runbook::{Runbook, RunbookStep, statement_ranges};

/// The comment at the top of a script that is saved from an interactive `rollproof shell` session.
pub(crate) const SAVED_RUNBOOK_HEADER: &str = "# Saved from `rollproof shell`.\n";
const RUNBOOK_NAME_IN_ERRORS: &str = "shell";
/// `rollproof shell` adds a timeout flag to a command that would otherwise wait forever. This limits how many commands
/// in one shell statement, such as a loop, get that flag.
const MAX_ADDED_TIMEOUTS: usize = 16;

/// Commands that are typed against a simulated cluster. They are never executed.
///
/// ```
/// use std::sync::atomic::AtomicBool;
///
/// use rollproof::{Pool, Scenario, Session};
///
/// let cluster = Scenario::builder("shell").version("1.34.0", "1.34.0").pool(Pool::new("workers", 2));
/// let mut session = Session::new(cluster.strategy("none").build()?, 1);
/// let reply = session.enter("kubectl get node workers-3", &AtomicBool::new(false))?;
/// assert_eq!(reply.commands[0].exit_code, Some(1));
/// assert!(session.runbook().ends_with("kubectl get node workers-3 || true\n"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Session {
    cluster: Scenario,
    seed: u64,
    /// The part of the session's shell script that comes before its first command, such as a header comment.
    runbook_header: String,
    /// The runbook text that this session has added, in the pieces that `undo` removes. Each ends with a newline.
    runbook_entries: Vec<String>,
    /// The runbook as it was last accepted, so that only new commands are parsed.
    parsed: Option<Arc<Runbook>>,
    checkpoint: Checkpoint,
    host: Option<String>,
}

/// The result of entering commands in a simulated shell session.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SessionReply {
    /// The results of the entered commands that were simulated.
    pub commands: Vec<CommandResult>,
    /// Whether an entered command would have waited forever, so a timeout of [`Session::TIMEOUT`] was added to it.
    pub timed_out: bool,
    /// The state of the simulated cluster after the last command.
    pub status: ClusterStatus,
}

/// The reason that a simulated shell session rejected the entered commands. The session is left unchanged.
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    /// The input has a command that cannot be simulated.
    #[error("{0}")]
    Invalid(#[from] ScenarioError),
    /// The input is an incomplete shell command: it has an unclosed quote or loop, or ends with a line continuation.
    #[error("the command is incomplete")]
    Incomplete,
    /// The input starts a background job, which would not have ended when the next command is entered.
    #[error("background jobs (`&`) work only in a runbook, with --runbook FILE")]
    Background,
    /// A command would wait forever, or a command in a loaded runbook fails and stops the runbook.
    #[error("{}: `{}` {}", .0.location, .0.command, if .0.exit_code.is_some() { "fails" } else { "never returns" })]
    Stuck(Box<CommandResult>),
    /// The simulation failed or was cancelled.
    #[error("{0}")]
    Run(#[from] RunError),
}

debug_as_display!(SessionError);

/// The result of simulating a script of upgrade commands. The simulation stops as soon as the last command returns or
/// hangs, without waiting for the cluster to settle.
struct SimulatedRunbook {
    scenario: Scenario,
    upgrade: Upgrade,
    status: ClusterStatus,
}

impl Session {
    /// The simulated time after which a command returns if it would otherwise wait forever.
    pub const TIMEOUT: Span = Span::mins(10);

    /// Starts a session on the cluster of a scenario. The scenario's own upgrade strategy does not run.
    pub fn new(cluster: Scenario, seed: u64) -> Session {
        Session {
            cluster,
            seed,
            runbook_header: SAVED_RUNBOOK_HEADER.to_owned(),
            runbook_entries: Vec::new(),
            parsed: None,
            checkpoint: Checkpoint::default(),
            host: None,
        }
    }

    /// Replaces the session's commands with those of a runbook called `file`.
    ///
    /// # Errors
    /// If the runbook is invalid, or does not reach its last line.
    pub fn load(&mut self, file: &str, text: &str, stop: &AtomicBool) -> Result<(), SessionError> {
        self.checkpoint = Checkpoint::default();
        if let Some(command) = self.simulate_runbook(file, text, stop)?.failed_or_hung_command() {
            return Err(SessionError::Stuck(Box::new(command.clone())));
        }
        let text = if text.is_empty() || text.ends_with('\n') { text.to_owned() } else { format!("{text}\n") };
        // Split the loaded script into chunks that `undo` removes one at a time. Each shell statement starts a new
        // chunk at the beginning of its line, unless the previous statement ends on that same line.
        let (mut entry_starts, mut statement_end) = (Vec::new(), 0);
        for statement in statement_ranges(&text).unwrap_or_default() {
            let line = text[..statement.start].rfind('\n').map_or(0, |newline| newline + 1);
            entry_starts.extend((line >= statement_end).then_some(line));
            statement_end = statement.end;
        }
        entry_starts.push(text.len());
        self.runbook_header = text[..entry_starts[0]].to_owned();
        self.runbook_entries = entry_starts.windows(2).map(|pair| text[pair[0]..pair[1]].to_owned()).collect_vec();
        self.restart();
        Ok(())
    }

    /// Whether `input` is a whole command, rather than the start of a quote, a loop or a continued line.
    pub fn is_complete(input: &str) -> bool {
        statement_ranges(&format!("{}\n", input.trim_end_matches('\n'))).is_some()
    }

    /// Simulates one or more commands and appends them to the runbook. A command that fails is appended with
    /// `|| true`, and one that would wait forever with a timeout. Setting `stop` cancels the simulation.
    ///
    /// # Errors
    /// If the input cannot be simulated.
    pub fn enter(&mut self, input: &str, stop: &AtomicBool) -> Result<SessionReply, SessionError> {
        let input = format!("{}\n", input.trim_end_matches('\n'));
        let statements = statement_ranges(&input).ok_or(SessionError::Incomplete)?;
        let mut text = self.runbook();
        let (start, first_line) = (text.len(), text.lines().count() + 1);
        // Parse the runbook with all the new statements first, so that none is simulated if any of them is invalid.
        if statements.len() != 1 {
            self.cluster.with_verbatim_runbook(
                RUNBOOK_NAME_IN_ERRORS,
                &format!("{text}{input}"),
                self.parsed.as_deref(),
            )?;
        }
        let (mut last_trial, mut timed_out, mut accepted) = (None, false, None);
        for statement in statements {
            let mut longer = format!("{text}{}", &input[statement]);
            let mut trial = self.simulate_runbook(RUNBOOK_NAME_IN_ERRORS, &longer, stop)?;
            for _ in 0..MAX_ADDED_TIMEOUTS {
                // A function that was defined earlier must stay as it is, because it may have run.
                let place = trial.missing_timeout_flag().filter(|(at, _)| *at >= text.len());
                let Some((at, flag)) = place else { break };
                longer.insert_str(at, &format!(" {flag}={}", Session::TIMEOUT));
                (trial, timed_out) = (self.simulate_runbook(RUNBOOK_NAME_IN_ERRORS, &longer, stop)?, true);
            }
            let failed = trial.failed_or_hung_command().cloned();
            if failed.as_ref().is_some_and(|failed| failed.exit_code.is_some() && failed.name != "ssh") {
                longer.push_str(" || true");
                trial = self.simulate_runbook(RUNBOOK_NAME_IN_ERRORS, &longer, stop)?;
            }
            let stuck = trial.failed_or_hung_command().cloned();
            let runbook = trial.scenario.runbook().cloned();
            last_trial = Some(trial);
            match stuck {
                None => (text, accepted) = (longer + "\n", runbook),
                // Leave out of the runbook a failed `ssh` login, which opened no remote shell, and a command whose
                // effect was not simulated.
                Some(failed) if failed.exit_code.is_some() => break,
                Some(command) => return Err(SessionError::Stuck(Box::new(command))),
            }
        }
        let SimulatedRunbook { upgrade, status, .. } =
            last_trial.map_or_else(|| self.simulate_runbook(RUNBOOK_NAME_IN_ERRORS, &text, stop), Ok)?;
        self.runbook_entries.extend((text.len() > start).then(|| text[start..].to_owned()));
        if let Some(runbook) = accepted {
            self.accept(&runbook);
            self.parsed = Some(runbook);
        }
        let commands = upgrade.commands.into_iter().filter(|command| command.line >= first_line).collect_vec();
        Ok(SessionReply { commands, timed_out, status })
    }

    /// Removes the most recently entered commands from the session's runbook, and returns their text.
    pub fn undo(&mut self) -> Option<String> {
        let undone = self.runbook_entries.pop();
        self.restart();
        undone
    }

    /// Like [`Session::undo`], but goes on past commands that only looked at the cluster.
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the shell calls it"))]
    pub(crate) fn undo_change(&mut self) -> Option<String> {
        let mut undone = Vec::new();
        loop {
            let steps = self.parse().steps;
            let Some(entry) = self.undo() else { break };
            undone.insert(0, entry);
            let own = steps.get(self.parse().steps.len()..).unwrap_or_default();
            if own.is_empty() || !own.iter().all(|step| step.only_looks()) {
                break;
            }
        }
        (!undone.is_empty()).then(|| undone.concat())
    }

    fn parse(&self) -> Runbook {
        Runbook::parse_for(&self.runbook(), Some((&self.cluster.spec, &self.cluster.ext.layout)))
    }

    /// Records that the session's runbook has grown to `runbook`.
    fn accept(&mut self, runbook: &Runbook) {
        self.checkpoint.share(runbook);
        self.host.clone_from(&runbook.open_ssh_host);
    }

    /// Records that the session's runbook has changed in any other way.
    fn restart(&mut self) {
        self.checkpoint = Checkpoint::default();
        self.accept(&self.parse());
    }

    /// The commands so far, as a runbook.
    pub fn runbook(&self) -> String {
        self.runbook_header.clone() + &self.runbook_entries.concat()
    }

    /// Returns a scenario that upgrades the cluster by running this session's commands as a script (a runbook). `file`
    /// is the script's name in reports.
    ///
    /// # Errors
    /// If the cluster cannot be upgraded by any runbook.
    pub fn scenario(&self, file: &str) -> Result<Scenario, ScenarioError> {
        self.cluster.with_runbook(file, &self.runbook())
    }

    /// The node of the `ssh` session that is open, if there is one.
    pub fn host(&self) -> Option<String> {
        self.host.clone()
    }

    fn simulate_runbook(
        &mut self,
        file: &str,
        text: &str,
        stop: &AtomicBool,
    ) -> Result<SimulatedRunbook, SessionError> {
        let scenario = self.cluster.with_verbatim_runbook(file, text, self.parsed.as_deref())?;
        if scenario.runbook().is_some_and(|runbook| runbook.steps.iter().any(|step| step.job_end.is_some())) {
            return Err(SessionError::Background);
        }
        let (upgrade, status) =
            simulate_runbook_commands(&scenario, self.seed, &mut self.checkpoint, RunOptions::cancellable(stop))?;
        Ok(SimulatedRunbook { scenario, upgrade, status })
    }
}

impl SimulatedRunbook {
    fn runbook_step_of(&self, command: &CommandResult) -> Option<&RunbookStep> {
        self.scenario.runbook()?.steps.get(command.step).map(Arc::as_ref)
    }

    /// The command that kept the runbook from reaching its end, because it failed or never returned.
    fn failed_or_hung_command(&self) -> Option<&CommandResult> {
        let last = self.upgrade.commands.last()?;
        let is_tolerated = last.exit_code.is_some()
            && !last.is_unsimulated
            && self.runbook_step_of(last)?.next_step_on_failure.is_some();
        (last.exit_code != Some(0) && !is_tolerated).then_some(last)
    }

    /// If the last command would wait forever, returns the byte offset in the runbook at which to insert its timeout
    /// flag, and the flag's name.
    fn missing_timeout_flag(&self) -> Option<(usize, &'static str)> {
        let step = self.runbook_step_of(self.upgrade.commands.last().filter(|last| last.exit_code.is_none())?)?;
        Some((step.end_offset, step.action.timeout_flag()?))
    }
}
