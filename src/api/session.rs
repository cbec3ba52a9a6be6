//! An interactive session with a simulated cluster, as in `rollproof shell`.
//!
//! A session appends each command to a runbook, and simulates that with the same seed from a checkpoint within the
//! previous command. So a saved session gives the same figures, and can be proved like any other runbook.
//! The scenario is loaded again only for a command that changes the model, such as a new pod template.

mod lookup;
pub(crate) mod settle;
mod simulated;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use self::settle::{PAUSE_COMMENT, Pause};
use self::simulated::SimulatedRunbook;
use crate::base::{Collect, Span, debug_as_display};
use crate::config::encoding::without_bom;
use crate::import::runbook::changes::Planner;
use crate::scenario::commands::loaded::LoadedRunbook;
use crate::scenario::loading::load::Scenario;
use crate::scenario::loading::problems::ScenarioError;
use crate::sim::drivers::runbook::{Checkpoint, ClusterStatus};
use crate::sim::result::commands::CommandResult;
use crate::sim::simulation::RunError;
use crate::strategy::runbook::objects::{ObjectUse, Objects};
use crate::strategy::runbook::syntax::redact::without_private_values;
use crate::strategy::runbook::syntax::typed::{Typed, statement_ranges};
use crate::strategy::runbook::syntax::{MAX_RUNBOOK_BYTES, Runbook};

/// The comment at the top of a script that is saved from an interactive `rollproof shell` session.
pub(crate) const SAVED_RUNBOOK_HEADER: &str = "# Saved from `rollproof shell`.\n";
const RUNBOOK_NAME_IN_ERRORS: &str = "shell";
/// `rollproof shell` adds a timeout flag to a command that would otherwise wait forever. This limits how many commands
/// in one shell statement, such as a loop, get that flag.
const MAX_ADDED_TIMEOUTS: usize = 16;
/// A statement above `LARGE_STATEMENT_BYTES` must leave `RESERVED_BYTES` free in the runbook, so that the session can
/// go on. Both are estimates.
const LARGE_STATEMENT_BYTES: usize = 4 << 10;
const RESERVED_BYTES: usize = 64 << 10;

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
    kept: Kept,
    checkpoint: Checkpoint,
    /// Whether the cluster gets time to react to a change before the next command.
    pub(crate) settles: bool,
}

/// What is known about the session's runbook, so that only new commands are parsed and planned.
#[derive(Clone, Debug)]
struct Kept {
    runbook: Arc<Runbook>,
    planner: Planner,
    /// `None` until the runbook is simulated.
    status: Option<ClusterStatus>,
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
    /// For each of `commands`, the exit status that a shell gives it: that of `B` if it fails as the `A` of `A || B`.
    pub(crate) exit_statuses: Vec<Option<u8>>,
    /// Whether some of `commands` were taken back, because a change in the same statement did not run.
    pub(crate) is_taken_back: bool,
    /// Whether the input failed, and the runbook has nothing of it.
    pub(crate) is_dropped: bool,
    /// The pause before the commands.
    pub(crate) pause: Option<Pause>,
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
    /// The input does not fit into the session's runbook.
    #[error("the session's commands and the files that they read may have at most {} MiB", MAX_RUNBOOK_BYTES >> 20)]
    TooLarge,
}

debug_as_display!(SessionError);

impl Session {
    /// The simulated time after which a command returns if it would otherwise wait forever.
    pub const TIMEOUT: Span = Span::mins(10);

    /// Starts a session on the cluster of a scenario. The scenario's own upgrade strategy does not run.
    pub fn new(cluster: Scenario, seed: u64) -> Session {
        Session {
            kept: Kept { runbook: Arc::default(), planner: Planner::new(&cluster), status: None },
            cluster,
            seed,
            runbook_header: SAVED_RUNBOOK_HEADER.to_owned(),
            runbook_entries: Vec::new(),
            checkpoint: Checkpoint::default(),
            settles: false,
        }
    }

    /// Replaces the session's commands with those of a runbook called `file`.
    ///
    /// # Errors
    /// If the runbook is invalid, or does not reach its last line.
    pub fn load(&mut self, file: &str, text: &str, stop: &AtomicBool) -> Result<(), SessionError> {
        let text = without_bom(text);
        let text = if text.is_empty() || text.ends_with('\n') { text.to_owned() } else { format!("{text}\n") };
        let scenario = self.cluster.with_verbatim_runbook(file, &text, None)?;
        let mut checkpoint = Checkpoint::default();
        if let Some(runbook) = scenario.runbook() {
            checkpoint.share(runbook);
        }
        reject_background_jobs(&scenario)?;
        let mut planner = Planner::new(&self.cluster);
        let whole = LoadedRunbook::new(planner.prepare(scenario)?);
        let loaded = SimulatedRunbook::new(whole, planner, self.seed, &mut checkpoint, stop)?;
        if let Some(command) = loaded.failed_or_hung_command() {
            return Err(SessionError::Stuck(Box::new(command.clone())));
        }
        // Split the loaded script into chunks that `undo` removes one at a time. Each shell statement starts a new
        // chunk at the beginning of its line, unless the previous statement ends on that same line.
        let (mut entry_starts, mut statement_end) = (Vec::new(), 0);
        for statement in statement_ranges(&text).unwrap_or_default() {
            let line = text[..statement.start].rfind('\n').map_or(0, |newline| newline + 1);
            let is_pause = !entry_starts.is_empty() && text[statement.end..].starts_with(PAUSE_COMMENT);
            entry_starts.extend((line >= statement_end && !is_pause).then_some(line));
            statement_end = statement.end;
        }
        entry_starts.push(text.len());
        self.runbook_header = text[..entry_starts[0]].to_owned();
        self.runbook_entries = entry_starts.windows(2).map(|pair| text[pair[0]..pair[1]].to_owned()).collect_vec();
        self.checkpoint = checkpoint;
        self.accept(loaded);
        Ok(())
    }

    /// Whether `input` is a whole command, rather than the start of a quote, here-document, loop or continued line.
    pub fn is_complete(input: &str) -> bool {
        statement_ranges(&format!("{}\n", input.trim_end_matches('\n'))).is_some()
    }

    /// Simulates one or more commands and appends them to the runbook. A command that fails is appended with
    /// `|| true`, and one that would wait forever with a timeout. A file that a command reads is recorded with it.
    /// `cat`, `ls` and a change that fails without an effect are not appended. Setting `stop` cancels the
    /// simulation.
    ///
    /// # Errors
    /// If the input cannot be simulated.
    pub fn enter(&mut self, input: &str, stop: &AtomicBool) -> Result<SessionReply, SessionError> {
        let input = format!("{}\n", input.trim_end_matches('\n'));
        if input.len() > MAX_RUNBOOK_BYTES {
            return Err(SessionError::TooLarge);
        }
        let statements = Typed::split(&input).ok_or(SessionError::Incomplete)?;
        // Parse all the statements first, so that none is simulated if any of them is invalid.
        if statements.len() > 1 && statements.iter().all(|statement| statement.lookups().is_empty()) {
            self.validate(&input)?;
        }
        self.status(stop)?;
        let before = (self.kept.clone(), self.checkpoint.clone(), self.runbook_entries.clone());
        let reply = self.enter_statements(statements, stop);
        if reply.is_err() {
            (self.kept, self.checkpoint, self.runbook_entries) = before;
        }
        reply
    }

    /// Adds the statements to the runbook as one entry.
    fn enter_statements(&mut self, statements: Vec<Typed>, stop: &AtomicBool) -> Result<SessionReply, SessionError> {
        let pause = if self.settles && self.needs_pause(&statements) { self.settle(stop)? } else { None };
        let status = self.status(stop)?;
        let mut reply = SessionReply {
            commands: Vec::new(),
            exit_statuses: Vec::new(),
            timed_out: false,
            status,
            is_taken_back: false,
            is_dropped: false,
            pause,
        };
        let entries = self.runbook_entries.len();
        for statement in statements {
            if !self.enter_statement(statement, &mut reply, stop)? {
                break;
            }
        }
        let entry = self.runbook_entries.split_off(entries).concat();
        reply.is_dropped = entry.is_empty() && reply.commands.iter().any(|command| command.exit_code != Some(0));
        self.runbook_entries.extend((!entry.is_empty()).then_some(entry));
        Ok(reply)
    }

    fn status(&mut self, stop: &AtomicBool) -> Result<ClusterStatus, SessionError> {
        if let Some(status) = self.kept.status {
            return Ok(status);
        }
        let trial = self.simulate("", self.kept.planner.clone(), stop)?;
        let status = trial.status;
        self.accept(trial);
        Ok(status)
    }

    /// Keeps as much of a statement as can be replayed. Returns whether the next one may run.
    fn enter_statement(
        &mut self,
        mut typed: Typed,
        reply: &mut SessionReply,
        stop: &AtomicBool,
    ) -> Result<bool, SessionError> {
        if let Some(failed) = self.look_up(&mut typed, stop)? {
            reply.exit_statuses.push(failed.exit_code);
            reply.commands.push(failed);
            return Ok(false);
        }
        let (mut text, mut trial) = self.attempt(&typed, stop)?;
        let shown = trial.new_commands().cloned().collect_vec();
        let action_count = trial.count_actions();
        let may_continue = trial.failed_or_hung_command().is_none();
        reply.timed_out |= trial.timed_out;
        // The trial's runbook also has the `|| true` that the session appends.
        let as_typed = self.parse(&(self.runbook() + &typed.text()));
        reply.exit_statuses.extend(shown.iter().map(|command| exit_status(command, &as_typed)));
        reply.commands.extend(shown);
        // In `drain && patch`, a drain that fails has still cordoned its node.
        while text.is_none()
            && may_continue
            && action_count > 0
            && let Some(shorter) = typed.shortened()
        {
            typed = shorter;
            (text, trial) = self.attempt(&typed, stop)?;
        }
        let Some(text) = text else {
            reply.is_taken_back |= action_count > 0;
            return Ok(may_continue);
        };
        reply.is_taken_back |= trial.count_actions() < action_count;
        reply.status = trial.status;
        self.runbook_entries.push(text);
        self.accept(trial);
        Ok(may_continue)
    }

    /// Simulates a statement. Also returns its text for the runbook, if it can be kept.
    fn attempt(
        &mut self,
        typed: &Typed,
        stop: &AtomicBool,
    ) -> Result<(Option<String>, SimulatedRunbook), SessionError> {
        let parsed = self.parse(&(self.runbook() + &typed.text()));
        let steps = parsed.steps.get(self.kept.runbook.steps.len()..).unwrap_or_default();
        let only_prints =
            !steps.is_empty() && steps.iter().all(|it| it.action.file_command().is_some() && it.only_reads());
        let has_loop = steps.iter().any(|step| step.repeat.as_ref().is_some_and(|repeat| repeat.timeout.is_none()));
        let reads = if only_prints { None } else { self.kept.planner.workspace().disk_reads(steps) };
        let Some(reads) = reads else { return Ok((None, self.complete(typed.clone(), "", has_loop, stop)?.1)) };
        if let ([_], [(path, content)]) = (steps, &reads.iter().collect_vec()[..])
        && let Some(inlined) = typed.inlined(&path.to_string_lossy(), content)
        && let Ok((text, trial)) = self.complete(inlined, "", false, stop)
        // An error should name the file.
        && trial.new_commands().all(|command| command.exit_code == Some(0))
        {
            return Ok((Some(text), trial));
        }
        let copies: String =
            reads.iter().map(|(path, content)| Typed::copy(&path.to_string_lossy(), content)).collect();
        let (text, trial) = self.complete(typed.clone(), &copies, has_loop, stop)?;
        Ok((trial.can_be_kept().then_some(text), trial))
    }

    /// Adds the timeouts and the `|| true` that a statement needs to return and not stop the runbook. Returns its text,
    /// after `copies`, the commands that recreate the files which it reads.
    fn complete(
        &mut self,
        mut typed: Typed,
        copies: &str,
        has_loop: bool,
        stop: &AtomicBool,
    ) -> Result<(String, SimulatedRunbook), SessionError> {
        let limit = if has_loop { format!("{}={}; ", Runbook::LOOP_TIMEOUT, Session::TIMEOUT) } else { String::new() };
        let prefix = limit + copies;
        let start = self.runbook().len() + prefix.len();
        let mut planner = self.kept.planner.clone();
        let mut timeouts = 0;
        let mut may_fail = false;
        let mut trial = loop {
            let trial = self.simulate(&(prefix.clone() + &typed.text()), planner, stop)?;
            // A function that was defined earlier must stay as it is, because it may have run.
            let place = trial.missing_timeout_flag().and_then(|(at, flag)| Some((at.checked_sub(start)?, flag)));
            let place = place.filter(|(at, _)| timeouts < MAX_ADDED_TIMEOUTS && typed.head.is_char_boundary(*at));
            match (place, trial.failed_or_hung_command()) {
                (Some((at, flag)), _) => {
                    typed.head.insert_str(at, &format!(" {flag}={}", Session::TIMEOUT));
                    timeouts += 1;
                }
                (None, Some(stuck)) if stuck.exit_code.is_none() || stuck.step < trial.first => {
                    return Err(SessionError::Stuck(Box::new(stuck.clone())));
                }
                // A failed `ssh` login has opened no remote shell, so it is left out.
                (None, Some(failed)) if !may_fail && (failed.name != "ssh" || is_stopped_loop(failed)) => {
                    typed.head.push_str(" || true");
                    may_fail = true;
                }
                (None, _) => break trial,
            }
            planner = trial.planner;
        };
        let mut text = prefix + &typed.text();
        if has_loop && !trial.new_commands().any(is_stopped_loop) {
            text = copies.to_owned() + &typed.text();
            trial = self.simulate(&text, trial.planner, stop)?;
        }
        trial.timed_out = timeouts > 0;
        Ok((text, trial))
    }

    /// Removes the most recently entered commands from the session's runbook, and returns their text.
    pub fn undo(&mut self) -> Option<String> {
        let undone = self.runbook_entries.pop();
        self.restart();
        undone
    }

    /// Like [`Session::undo`], but goes on past commands that only looked at the cluster, and keeps comments.
    pub(crate) fn undo_change(&mut self) -> Option<String> {
        let mut undone = Vec::new();
        let whole = Arc::clone(&self.kept.runbook);
        let mut end = whole.steps.len();
        while let Some(mut entry) = self.runbook_entries.pop() {
            let comments = entry.split_off(end_of_commands(&entry));
            self.runbook_entries.last_mut().unwrap_or(&mut self.runbook_header).push_str(&comments);
            undone.insert(0, entry);
            let start = self.parse(&self.runbook()).steps.len();
            let own = whole.steps.get(start..end).unwrap_or_default();
            if own.is_empty() || !own.iter().all(|step| step.is_read_only()) {
                break;
            }
            end = start;
        }
        self.restart();
        (!undone.is_empty()).then(|| undone.concat())
    }

    fn parse(&self, text: &str) -> Runbook {
        Runbook::parse_after(Some(&self.kept.runbook), text, Some((&self.cluster.spec, &self.cluster.spec.layout)))
    }

    /// Records that the session's runbook has grown to that of `trial`.
    fn accept(&mut self, trial: SimulatedRunbook) {
        let runbook = trial.loaded.runbook;
        self.checkpoint.share(&runbook);
        self.kept = Kept { runbook, planner: trial.planner, status: Some(trial.status) };
    }

    /// Records that the session's runbook has become shorter.
    fn restart(&mut self) {
        let runbook = Arc::new(self.parse(&self.runbook()));
        self.checkpoint = Checkpoint::default();
        self.checkpoint.share(&runbook);
        self.kept = Kept { runbook, planner: Planner::new(&self.cluster), status: None };
    }

    /// The API objects after the commands so far.
    pub(crate) fn objects(&mut self) -> Result<&Objects, SessionError> {
        self.status(&AtomicBool::new(false))?;
        let steps = &self.kept.runbook.steps;
        // The planner passes over `rollout restart` unless another command needs the API server.
        if steps.iter().any(|it| it.action.as_edit().is_some()) && !steps.iter().any(|it| it.needs_preparing()) {
            let scenario = self.scenario_with(&self.runbook())?;
            self.kept.planner.prepare_with(scenario, ObjectUse::Outline)?;
        }
        Ok(self.kept.planner.objects())
    }

    /// The text that the commands so far have written to a file, which exists only in the session.
    pub(crate) fn written_file(&self, name: &str) -> Option<&str> {
        self.kept.planner.workspace().written_file(name.as_ref())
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
        let unmasked = self.runbook();
        let text = without_private_values(&unmasked);
        let scenario = self.cluster.with_verbatim_runbook(file, &text, Some(&self.kept.runbook))?;
        self.kept.planner.clone().prepare_masked(scenario, &unmasked)
    }

    /// The node of the `ssh` session that is open, if there is one.
    pub fn host(&self) -> Option<String> {
        self.kept.runbook.open_ssh_host.clone()
    }

    /// The session's runbook, followed by `more`.
    fn text_with(&self, more: &str) -> Result<String, SessionError> {
        let text = self.runbook() + more;
        if more.len() > LARGE_STATEMENT_BYTES && text.len() + RESERVED_BYTES > MAX_RUNBOOK_BYTES {
            return Err(SessionError::TooLarge);
        }
        Ok(text)
    }

    /// Loads the cluster with the runbook `text`, unprepared.
    fn scenario_with(&self, text: &str) -> Result<Scenario, ScenarioError> {
        self.cluster.with_verbatim_runbook(RUNBOOK_NAME_IN_ERRORS, text, Some(&self.kept.runbook))
    }

    fn validate(&self, more: &str) -> Result<(), SessionError> {
        let text = self.text_with(more)?;
        if self.kept.planner.parse_if_alike(&text, &self.kept.runbook).is_none() {
            self.scenario_with(&text)?;
        }
        Ok(())
    }

    /// Prepares the session's runbook, followed by `more`.
    fn prepare(&self, more: &str, planner: &mut Planner) -> Result<LoadedRunbook, SessionError> {
        let text = self.text_with(more)?;
        if let Some(loaded) = planner.reuse(&text, &self.kept.runbook) {
            return Ok(loaded);
        }
        let scenario = self.scenario_with(&text)?;
        reject_background_jobs(&scenario)?;
        Ok(planner.load(scenario)?)
    }

    fn simulate(
        &mut self,
        more: &str,
        mut planner: Planner,
        stop: &AtomicBool,
    ) -> Result<SimulatedRunbook, SessionError> {
        let loaded = self.prepare(more, &mut planner)?;
        let trial = SimulatedRunbook::new(loaded, planner, self.seed, &mut self.checkpoint, stop)?;
        Ok(SimulatedRunbook { first: self.kept.runbook.steps.len(), ..trial })
    }
}

#[cfg(feature = "internals")]
#[doc(hidden)]
impl Session {
    /// The hash of the scenario that was last loaded for a command.
    pub fn loaded_hash(&self) -> Option<&str> {
        self.kept.planner.last_scenario().map(|scenario| scenario.hash.as_str())
    }
}

/// The offset after the line on which the last command of `entry` ends. An entry without one counts as a whole.
fn end_of_commands(entry: &str) -> usize {
    let last = statement_ranges(entry).unwrap_or_default().pop();
    let Some(end) = last.map(|statement| statement.end.saturating_sub(1)) else { return entry.len() };
    let newline = entry.bytes().skip(end).position(|byte| byte == b'\n');
    newline.map_or(entry.len(), |offset| end + offset + 1)
}

fn reject_background_jobs(scenario: &Scenario) -> Result<(), SessionError> {
    let has_job = scenario.runbook().is_some_and(|runbook| runbook.has_background_job());
    if has_job { Err(SessionError::Background) } else { Ok(()) }
}

fn exit_status(command: &CommandResult, runbook: &Runbook) -> Option<u8> {
    let code = command.exit_code?;
    if code == 0 {
        return Some(code);
    }
    let handled = runbook.steps.get(command.step).and_then(|step| step.handler_status);
    Some(handled.unwrap_or(code))
}

fn is_stopped_loop(command: &CommandResult) -> bool {
    command.exit_code == Some(Runbook::LOOP_TIMEOUT_EXIT_CODE)
}
