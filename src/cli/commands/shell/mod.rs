//! `rollproof shell`: simulates commands as they are typed, and saves them as a runbook.

mod edit;
#[cfg(not(target_family = "wasm"))]
mod editor;
mod input;
mod lab;
mod saving;
#[cfg(feature = "playground")]
mod step;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use crate::api::json;
use crate::api::session::settle::Pause;
use crate::api::session::{SAVED_RUNBOOK_HEADER, Session, SessionError, SessionReply};
use crate::base::Collect;
use crate::base::words::{clock, counted};
use crate::cli::args::simulation::{ScenarioArgs, ShellArgs};
use crate::cli::args::{Args, OutputFormat};
use crate::cli::exit::{Exit, Failure, run_failure};
use crate::cli::input::{runbook, source};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::render_run_report;
use crate::config::escaped;
use crate::report::formats::reproduce;
use crate::report::layout::look::DEFAULT_COLUMNS;
use crate::report::layout::safe::wrap_verbatim;
use crate::report::replay;
use crate::scenario::loading::load::Scenario;
use crate::search::survey::one_seed;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::drivers::runbook::ClusterStatus;
use crate::sim::simulation::{RunError, RunOptions};
use crate::strategy::runbook::syntax::MAX_RUNBOOK_BYTES;
use crate::strategy::runbook::syntax::typed::Closing;
use crate::strategy::runbook::{RUNBOOK_COMMANDS_SETTING_KEY, RUNBOOK_STRATEGY};
use edit::EditRequest;
use input::{CommandReader, ReadLineOutcome};
use lab::OpenLab;
use saving::SessionFiles;

const SHELL_HELP_TEXT: &str = include_str!("help.txt");
/// The HTML file that the shell's `replay` command writes by default.
const HTML_REPLAY_FILE: &str = "replay.html";
/// The name that reports show for a shell session's runbook until the user saves it to a file.
const UNSAVED_RUNBOOK_NAME: &str = "shell";
/// The ANSI sequences that move the cursor to the top left corner and erase the screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";
const NOTHING_TO_UNDO: &str =
    "That command failed, and was not saved. Type `undo` again to take back the one\nbefore it.";

#[derive(Clone, Debug, Default)]
pub(crate) struct InteractiveShellOptions {
    pub(crate) seed: u64,
    /// The runbook file to load at startup if it exists, and the default destination of the `save` command.
    pub(crate) file: Option<PathBuf>,
    /// The `rollproof run` arguments that select the same cluster as this shell session.
    pub(crate) scenario_args: Vec<String>,
    /// Whether to print only the final result, as JSON.
    pub(crate) is_json: bool,
    /// The directory of `--step`.
    #[cfg(feature = "playground")]
    pub(crate) step: Option<PathBuf>,
}

impl InteractiveShellOptions {
    /// Whether `--step` is given: the shell answers one request of the playground, and exits.
    const fn is_step(&self) -> bool {
        #[cfg(feature = "playground")]
        return self.step.is_some();
        #[cfg(not(feature = "playground"))]
        false
    }
}

/// Runs the shell on the cluster of a scenario or, without one, of the lab in the current directory.
pub(crate) fn run(args: &Args, flags: &ShellArgs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    if flags.input.scenario.iter().chain(&flags.input.more).any(|path| path == Path::new("-")) {
        let help = "save the scenario or the manifests to a file";
        return Err(Failure::with_help("the shell reads its commands from standard input", help));
    }
    if flags.input.strategy.is_some() {
        let help = "omit --strategy and ROLLPROOF_STRATEGY";
        return Err(Failure::with_help("in the shell, your commands are the strategy", help));
    }
    let options_for = |file, scenario_args| InteractiveShellOptions {
        seed: flags.seed,
        file,
        scenario_args,
        is_json: args.output == OutputFormat::Json,
        #[cfg(feature = "playground")]
        step: flags.step.clone(),
    };
    if flags.input.scenario.is_none() && flags.input.sources.context.is_none() {
        let mut lab = OpenLab::find(&flags.input)?;
        // The playground replays its session, which already has the earlier changes.
        #[cfg(feature = "playground")]
        let resumes = flags.step.is_none();
        #[cfg(not(feature = "playground"))]
        let resumes = true;
        let cluster = lab.load_cluster(resumes, terminal)?;
        let options = options_for(lab.runbook_path(), lab.definition.cluster_arguments());
        return run_interactive_shell(&cluster, Some(lab), &options, terminal);
    }
    runbook::read_at_most_one_runbook(&flags.input.runbook)?;
    let without_runbook = ScenarioArgs { runbook: Vec::new(), ..flags.input.clone() };
    let options = options_for(flags.input.runbook.first().cloned(), source::to_argv(&without_runbook));
    // Select the `runbook` strategy before loading the scenario, so that `--set` can change that strategy's settings.
    let mut runbook_args = ScenarioArgs { strategy: Some(RUNBOOK_STRATEGY.entry.name.to_owned()), ..without_runbook };
    runbook_args.overrides.push(format!("strategy.{RUNBOOK_COMMANDS_SETTING_KEY}=''"));
    let cluster = source::load_scenario(&runbook_args, terminal)?;
    terminal.print_warnings(&cluster);
    run_interactive_shell(&cluster, None, &options, terminal)
}

/// Reads and simulates commands until the input ends. Exits 2 if piped input had a line that was not accepted, and
/// otherwise 1 if its last `check` failed.
fn run_interactive_shell(
    cluster: &Scenario,
    lab: Option<OpenLab>,
    options: &InteractiveShellOptions,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let session = new_session(cluster, options.seed);
    let input = CommandReader::open()?;
    let mut shell = Shell {
        session,
        lab,
        options,
        file: None,
        runbooks: SessionFiles::default(),
        replays: SessionFiles::default(),
        last_saved_runbook: String::new(),
        has_dropped_command: false,
        input,
        terminal,
    };
    #[cfg(feature = "playground")]
    if let Some(dir) = &options.step {
        return shell.step(dir);
    }
    shell.start(cluster)?;
    let mut exit = Exit::Success;
    while let Some(command) = shell.read_command()? {
        match shell.execute(&command) {
            Ok(ControlFlow::Continue(())) => {}
            Ok(ControlFlow::Break(())) => break,
            Err(failure @ (Failure::Interrupted(_) | Failure::Internal { .. })) if shell.reads_commands_from_pipe() => {
                return Err(failure);
            }
            Err(failure) => {
                shell.terminal.ctrl_c_flag().flag().store(false, Ordering::Relaxed);
                shell.terminal.print_stderr(failure.to_string().trim_end());
                exit = if shell.reads_commands_from_pipe() { failure.exit_code() } else { exit };
            }
        }
    }
    if options.is_json {
        let finished = shell.simulate_whole_runbook()?;
        shell.terminal.print(&json::render(&finished.outcome))?;
    }
    let fails_check = shell.reads_commands_from_pipe() && shell.lab.is_some_and(|lab| lab.failed_last_check);
    Ok(if fails_check && exit == Exit::Success { Exit::CheckFailed } else { exit })
}

struct Shell<'s> {
    session: Session,
    lab: Option<OpenLab>,
    options: &'s InteractiveShellOptions,
    /// The file that the session was last loaded from or saved to.
    file: Option<PathBuf>,
    runbooks: SessionFiles,
    replays: SessionFiles,
    /// The runbook text at the last load, save or unsaved-changes warning. Used to detect unsaved commands.
    last_saved_runbook: String,
    /// Whether the last command failed, and was not added to the session.
    has_dropped_command: bool,
    input: CommandReader,
    terminal: &'s mut Terminal,
}

impl Shell<'_> {
    fn reads_commands_from_pipe(&self) -> bool {
        matches!(self.input, CommandReader::Pipe)
    }

    /// Prints text with control characters other than tabs escaped, because it may contain user input. Prints nothing
    /// in JSON mode.
    fn print(&mut self, text: &str) -> Result<(), Failure> {
        let lines: String =
            text.lines().map(|line| line.split('\t').map(escaped).collect_vec().join("\t") + "\n").collect();
        if self.options.is_json { Ok(()) } else { self.terminal.print(&lines) }
    }

    /// Replaces the session with a new one on `cluster`.
    fn start(&mut self, cluster: &Scenario) -> Result<(), Failure> {
        self.session = new_session(cluster, self.options.seed);
        self.file.clone_from(&self.options.file);
        match self.load_runbook() {
            // A student needs the shell most when the lab's runbook fails.
            Err(failure) if self.lab.is_some() && failure.exit_code() == Exit::BadInput => {
                self.terminal.print_stderr(failure.to_string().trim_end());
                self.runbooks = SessionFiles::default();
                self.print("The shell starts without the commands of that file.")?;
            }
            loaded => loaded?,
        }
        self.last_saved_runbook = self.session.runbook();
        if let Some(lab) = &mut self.lab {
            lab.saved_commands = self.session.runbook();
        }
        let status = self.simulate_command("")?.status;
        let control_plane = &cluster.spec.control_plane;
        let goal = if control_plane.from == control_plane.to {
            String::new()
        } else {
            format!(", to be upgraded to {}", control_plane.to)
        };
        self.print(&format!("Simulated cluster {}: Kubernetes {}{goal}.", cluster.name, control_plane.from))?;
        if control_plane.managed && control_plane.from != control_plane.to {
            self.print("The provider has upgraded the control plane, and the nodes are left.")?;
        }
        self.print("Nothing that you type is executed. Try `kubectl get nodes`, or `help`.")?;
        if let Some(id) = self.lab.as_ref().map(|lab| lab.definition.id()) {
            self.print(&format!("This is lab {id}. Type `check` to test your solution, or `hint`."))?;
        }
        self.print_status(status)
    }

    fn load_runbook(&mut self) -> Result<(), Failure> {
        let file = self.file.as_deref().and_then(|path| runbook::read_runbook(path).ok());
        let Some(file) = file else { return Ok(()) };
        let loaded = self.session.load(&file.name, &file.text, self.terminal.ctrl_c_flag().flag());
        loaded.map_err(|error| match error {
            SessionError::Invalid(refused) => refused.into(),
            other => self.session_error_to_failure(other),
        })?;
        // Forget the runbook's path if it names a built-in runbook or a Markdown file, so that `save` does not write
        // there.
        self.file.take_if(|path| !path.exists() || crate::cli::input::markdown::is_markdown(path));
        self.file.iter().for_each(|path| self.runbooks.remember(path));
        Ok(())
    }

    /// Reads lines until they form a whole command. `None` at the end of the input.
    fn read_command(&mut self) -> Result<Option<String>, Failure> {
        let mut command = String::new();
        let mut closing: Option<Closing> = None;
        loop {
            let prompt = if command.is_empty() {
                format!("{}$ ", self.session.host().unwrap_or_default())
            } else {
                "> ".to_owned()
            };
            match self.input.read(&escaped(&prompt), &self.session)? {
                ReadLineOutcome::Text(line) => {
                    if self.reads_commands_from_pipe() {
                        self.print(&format!("{prompt}{line}"))?;
                    }
                    // The session refuses a longer command, but the rest of its here-document must not be run.
                    if command.len() <= MAX_RUNBOOK_BYTES {
                        command.extend([&line, "\n"]);
                    }
                    if closing.as_ref().is_some_and(|closing| !closing.may_be_in(&line)) {
                        continue;
                    }
                }
                ReadLineOutcome::Cancelled => command.clear(),
                ReadLineOutcome::Eof if command.is_empty() && self.confirm_exit()? => return Ok(None),
                ReadLineOutcome::Eof => return Ok(Some(command)),
            }
            if command.len() > MAX_RUNBOOK_BYTES || !command.is_empty() && Session::is_complete(&command) {
                return Ok(Some(command));
            }
            closing = Closing::awaited_by(&command);
        }
    }

    /// Returns whether the interactive shell may exit. If a user at a terminal has unsaved commands, the first call
    /// prints a warning and returns false. In a lab without a runbook, the commands are not part of the solution.
    fn confirm_exit(&mut self) -> Result<bool, Failure> {
        let runbook = self.session.runbook();
        let is_unsaved = std::mem::replace(&mut self.last_saved_runbook, runbook) != self.last_saved_runbook
            && !self.reads_commands_from_pipe()
            && self.lab.as_ref().is_none_or(|lab| lab.definition.has_runbook());
        if is_unsaved {
            let save = if self.file.is_some() { "save" } else { "save FILE" };
            self.print(&format!("Your commands are not saved. Type `{save}` to keep them, or `exit` again."))?;
        }
        Ok(!is_unsaved)
    }

    fn execute(&mut self, command: &str) -> Result<ControlFlow<()>, Failure> {
        let (name, rest) = command.trim().split_once(char::is_whitespace).unwrap_or((command.trim(), ""));
        let rest = rest.trim();
        let follows_dropped = !name.is_empty() && std::mem::take(&mut self.has_dropped_command);
        match (name, rest) {
            ("", _) => {}
            ("undo", "") if follows_dropped => self.print(NOTHING_TO_UNDO)?,
            ("clear", "") if self.reads_commands_from_pipe() || self.options.is_json => {}
            ("clear", "") => self.terminal.print(CLEAR_SCREEN)?,
            ("check", "") | ("rollproof", "lab check") => self.check()?,
            ("hint", "") | ("rollproof", "lab hint") => self.hint()?,
            ("reload", "") => self.reload()?,
            ("help", _) => self.print(SHELL_HELP_TEXT)?,
            ("history", "") => self.print(self.session.runbook().trim_start_matches(SAVED_RUNBOOK_HEADER))?,
            ("undo", "") => self.recording(&Self::undo)?,
            ("save", "") if self.grades_applied() && self.file.is_none() => {
                self.print("Your kubectl changes are already saved. `save FILE` writes the commands.")?;
            }
            ("save", _) => self.save_runbook(rest)?,
            ("replay", _) => self.write_html_replay(rest)?,
            ("exit" | "quit", "") if name == "quit" || self.session.host().is_none() => {
                if self.confirm_exit()? {
                    return Ok(ControlFlow::Break(()));
                }
            }
            _ => {
                // `kubectl apply` brings a changed file into the cluster, so it needs no reminder to reload.
                match &mut self.lab {
                    Some(lab) if rest.starts_with("apply ") => _ = lab.take_changed_files(&self.session.runbook()),
                    Some(_) | None => self.report_changed_files()?,
                }
                self.recording(&|shell| shell.enter(command))?;
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn enter(&mut self, command: &str) -> Result<(), Failure> {
        if let Some(request) = EditRequest::parse(command) {
            return self.edit(&request);
        }
        let written = self.written_lab_files();
        let reply = self.simulate_command(command);
        self.has_dropped_command = reply.as_ref().ok().is_none_or(|reply| reply.is_dropped);
        self.print_reply(&reply?)?;
        self.report_written_files(&written)
    }

    fn simulate_command(&mut self, command: &str) -> Result<SessionReply, Failure> {
        self.session
            .enter(command, self.terminal.ctrl_c_flag().flag())
            .map_err(|error| self.session_error_to_failure(error))
    }

    fn session_error_to_failure(&self, error: SessionError) -> Failure {
        let (message, help) = match &error {
            SessionError::Invalid(refused) => {
                let errors =
                    refused.records().into_iter().map(|record| format_error(&record.message, record.help.as_deref()));
                return Failure::Input(errors.collect_vec().join("\n"));
            }
            SessionError::Run(RunError::Stopped { .. }) => {
                return Failure::Interrupted("the command was cancelled".to_owned());
            }
            SessionError::Run(error) => return run_failure(error, self.options.seed),
            SessionError::Stuck(command) if command.exit_code.is_some() => {
                (error.to_string(), "correct that line, or append `|| true` to it, to continue the runbook")
            }
            SessionError::Stuck(_) => {
                (error.to_string(), "it would run past the simulated time limit (limits.horizon)")
            }
            SessionError::Incomplete => (error.to_string(), "close the quote, the here-document or the loop"),
            SessionError::TooLarge => (error.to_string(), "keep only the objects that you want to change"),
            SessionError::Background => (error.to_string(), "remove the `&`, or use `rollproof run`"),
        };
        Failure::Input(format_error(&message, Some(help)))
    }

    fn print_pause(&mut self, pause: Option<Pause>) -> Result<(), Failure> {
        let Some(Pause { length, status }) = pause else { return Ok(()) };
        self.print(&format!("(the shell first waited {length}, while the last change took effect)"))?;
        self.print_status(status)
    }

    fn print_reply(&mut self, reply: &SessionReply) -> Result<(), Failure> {
        self.print_pause(reply.pause)?;
        for (command, status) in reply.commands.iter().zip(&reply.exit_statuses) {
            if reply.commands.len() > 1 {
                self.print(&format!("+ {}", command.command))?;
            }
            self.print(&command.output)?;
            if let Some(code @ 1..) = *status {
                self.print(&format!("(exit code {code})"))?;
            }
        }
        if reply.timed_out {
            self.print(&format!("(it would wait forever, so the shell gave it a timeout of {})", Session::TIMEOUT))?;
        }
        if reply.is_taken_back {
            self.print("(not all of this could run, so the shell took it back; see `history`, and type")?;
            self.print(" each change on a line of its own)")?;
        }
        if reply.commands.is_empty() { Ok(()) } else { self.print_status(reply.status) }
    }

    fn print_status(&mut self, status: ClusterStatus) -> Result<(), Failure> {
        let etcd = status.etcd.map_or("etcd is managed".to_owned(), |etcd| {
            let warning = if etcd.has_quorum() { "" } else { ", NO QUORUM" };
            format!("etcd {}/{} members up{warning}", etcd.up, etcd.members)
        });
        let line = format!("[time {} | {} lost | {etcd}]", clock(status.at_s), counted(status.lost, "request"));
        let is_harmed = status.lost > 0 || status.etcd.is_some_and(|etcd| !etcd.has_quorum());
        let style = match (self.terminal.uses_color(), is_harmed) {
            (false, _) => anstyle::Style::new(),
            (true, false) => anstyle::Style::new().dimmed(),
            (true, true) => anstyle::AnsiColor::Red.on_default(),
        };
        if self.options.is_json { Ok(()) } else { self.terminal.print(&format!("{style}{line}{style:#}\n")) }
    }

    fn undo(&mut self) -> Result<(), Failure> {
        let Some(undone) = self.session.undo_change() else { return self.print("There is nothing to undo.") };
        self.print(&format!("Undone: {undone}"))?;
        let status = self.simulate_command("")?.status;
        self.print_status(status)
    }

    fn runbook_display_name(&self) -> String {
        self.file.as_ref().map_or(UNSAVED_RUNBOOK_NAME.into(), |path| path.to_string_lossy()).into_owned()
    }

    /// Simulates the session's runbook to the end, as `rollproof run` does.
    fn simulate_whole_runbook(&self) -> Result<FinishedRun, Failure> {
        let scenario = self.session.scenario(&self.runbook_display_name())?;
        let run_options = RunOptions { trace: true, stop: Some(self.terminal.ctrl_c_flag().flag()), progress: None };
        one_seed::run(&scenario, self.options.seed, run_options).map_err(|error| run_failure(&error, self.options.seed))
    }

    /// Returns the `rollproof run` command that repeats the saved shell session, split into arguments.
    fn reproduce_command_line(&self) -> Vec<String> {
        let options =
            ["--runbook".to_owned(), self.runbook_display_name(), "--seed".to_owned(), self.options.seed.to_string()];
        [&["rollproof".to_owned(), "run".to_owned()][..], &self.options.scenario_args, &options].concat()
    }

    fn save_runbook(&mut self, arguments: &str) -> Result<(), Failure> {
        let path = self.runbooks.choose("save", arguments, self.file.as_deref())?;
        let pause = self.session.settle(self.terminal.ctrl_c_flag().flag());
        let pause = pause.map_err(|error| self.session_error_to_failure(error))?;
        self.print_pause(pause)?;
        let runbook = self.session.runbook();
        self.runbooks.write(&path, &runbook)?;
        self.last_saved_runbook = runbook;
        self.file = Some(path);
        self.report_changed_files()?;
        self.print(&format!("Saved {}.\n\n", self.runbook_display_name()))?;
        let finished = self.simulate_whole_runbook()?;
        let page = render_run_report(self.terminal, &finished, self.reproduce_command_line());
        if self.options.is_json { Ok(()) } else { self.terminal.print_report(&page) }
    }

    fn write_html_replay(&mut self, arguments: &str) -> Result<(), Failure> {
        let path = self.replays.choose("replay", arguments, Some(Path::new(HTML_REPLAY_FILE)))?;
        let finished = self.simulate_whole_runbook()?;
        let command = reproduce(&self.reproduce_command_line());
        let page = finished.trace.as_ref().and_then(|trace| replay::render(&finished.outcome, trace, &command));
        let defect = || Failure::Internal {
            message: "the replay could not be rendered".to_owned(),
            seed: Some(self.options.seed),
        };
        self.replays.write(&path, &page.ok_or_else(defect)?)?;
        self.print(&format!("Wrote {}. Open it in a browser.", path.display()))
    }
}

fn new_session(cluster: &Scenario, seed: u64) -> Session {
    let mut session = Session::new(cluster.clone(), seed);
    session.settles = true;
    session
}

fn format_error(message: &str, help: Option<&str>) -> String {
    let lines = [Some(format!("error: {message}")), help.map(|help| format!("  help: {help}"))];
    let wrapped = lines.into_iter().flatten().flat_map(|line| wrap_verbatim(&line, DEFAULT_COLUMNS));
    wrapped.collect_vec().join("\n")
}
