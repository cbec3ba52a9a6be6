//! `rollproof shell --step`: one step of a session, for the playground's terminal.
//!
//! A page cannot block on input, so each step is a process of its own that resumes the session from its runbook.

use std::io;
use std::path::Path;

use crate::api::json;
use crate::api::session::Session;
use crate::lab::definition::FileSet;
use crate::report::replay;
use crate::sim::simulation::RunOptions;
use crate::strategy::runbook::syntax::typed::Closing;
use crate::strategy::runbook::tools::filters::{self, Filter};
use serde::{Deserialize, Serialize};

use super::input::complete;
use super::{Shell, format_error};
use crate::base::Collect;
use crate::cli::exit::{Exit, Failure, run_failure};
use crate::cli::input::stdin::stdin_read_failure;
use crate::cli::storage::files::{read_text, write_user_file};

const REPLY_FILE: &str = "reply.json";
/// Holds the session if that has no runbook of its own.
const COMMANDS_FILE: &str = "commands.sh";

/// What the page asks, as JSON on standard input.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Command {
        text: String,
        /// The last reply's `is_dropped`.
        follows_dropped: bool,
    },
    /// The start of a line.
    Complete(String),
    /// The output of a `rollproof` command, and the words of each command that it is piped through.
    Filter { text: String, stages: Vec<Vec<String>> },
}

#[derive(Default, Serialize)]
struct Reply {
    /// Whether the command needs another line.
    is_incomplete: bool,
    /// The page need not ask again before a line contains this.
    closing: Option<String>,
    /// Whether the command failed, and was not saved.
    is_dropped: bool,
    /// The lab's files to which the command wrote. The page edits them, and the command is not saved.
    written: FileSet,
    /// The lines that the requested one can become.
    completions: Vec<String>,
    /// The node of the open `ssh` session.
    host: Option<String>,
    /// The replay page of the session, and the time in it at which the last command returned.
    replay: Option<String>,
    at_s: f64,
}

impl Shell<'_> {
    /// Answers one request in `dir`, and saves the session.
    pub(super) fn step(&mut self, dir: &Path) -> Result<Exit, Failure> {
        let request: Request = serde_json::from_reader(io::stdin()).map_err(|error| stdin_read_failure(&error))?;
        std::fs::create_dir_all(dir).map_err(|error| Failure::from_output_write_error(dir, &error))?;
        if let Request::Command { text: command, .. } = &request
            && !Session::is_complete(command)
        {
            let closing = Closing::awaited_by(command).map(|closing| closing.0);
            let reply = Reply { is_incomplete: true, closing, ..Reply::default() };
            write_user_file(&dir.join(REPLY_FILE), &json::render(&reply))?;
            return Ok(Exit::Success);
        }
        self.file.clone_from(&self.options.file);
        // A runbook that does not run is the student's unfinished work, so it must not be replaced.
        let broken_runbook = if self.load_runbook().is_err() { self.file.take() } else { None };
        let file = self.file.clone().unwrap_or_else(|| dir.join(COMMANDS_FILE));
        if let Some(text) = self.file.is_none().then(|| read_text(&file).ok()).flatten() {
            let loaded = self.session.load(COMMANDS_FILE, &text, self.terminal.ctrl_c_flag().flag());
            loaded.map_err(|error| self.session_error_to_failure(error))?;
        }
        let (before, mut exit) = (self.session.runbook(), Exit::Success);
        // `reload` warns once that it loses commands. Each step saves them, so the warning counts as given.
        if let Some(lab) = &mut self.lab {
            lab.warned_commands.clone_from(&before);
        }
        let reply = match request {
            Request::Complete(line) => {
                let (start, words) = complete(&self.session, &line);
                let completions = words.iter().map(|word| format!("{}{word}", &line[..start])).collect_vec();
                Reply { completions, ..Reply::default() }
            }
            Request::Filter { text, stages } => {
                self.print_filtered(&text, &stages)?;
                Reply::default()
            }
            Request::Command { text, follows_dropped } => {
                self.has_dropped_command = follows_dropped;
                let earlier = self.written_lab_files();
                if let Err(failure) = self.execute(&text) {
                    self.terminal.print_stderr(failure.to_string().trim_end());
                    exit = failure.exit_code();
                }
                if let Some(path) = broken_runbook {
                    let name = path.display();
                    self.print(&format!("({name} does not run to its end, so this cluster started without it)"))?;
                }
                let mut written = self.written_lab_files();
                written.retain(|name, text| earlier.get(name) != Some(text));
                Reply { is_dropped: self.has_dropped_command, written, ..self.view()? }
            }
        };
        if self.session.runbook() != before && reply.written.is_empty() {
            write_user_file(&file, &self.session.runbook())?;
        }
        write_user_file(&dir.join(REPLY_FILE), &json::render(&reply))?;
        Ok(exit)
    }

    fn print_filtered(&mut self, text: &str, stages: &[Vec<String>]) -> Result<(), Failure> {
        let mut pipe = Vec::new();
        for words in stages {
            let filter = Filter::parse(words);
            pipe.push(filter.map_err(|usage| Failure::Input(format_error(&usage.message, Some(usage.help.as_str()))))?);
        }
        let filtered = filters::apply(&pipe, text);
        self.print(&filtered.text)?;
        if filtered.has_failed { self.print(Filter::NO_MATCH) } else { Ok(()) }
    }

    /// Simulates the session again with a trace, for the page's timeline. An empty command tells the current time.
    fn view(&mut self) -> Result<Reply, Failure> {
        let at_s = self.simulate_command("")?.status.at_s;
        let (scenario, seed) = (self.session.scenario(&self.runbook_display_name())?, self.options.seed);
        let run =
            crate::sim::drivers::complete::run(&scenario, seed, RunOptions { trace: true, stop: None, progress: None });
        let run = run.map_err(|error| run_failure(&error, seed))?;
        let replay = run.trace.as_ref().and_then(|trace| replay::render(&run.outcome, trace, ""));
        Ok(Reply { host: self.session.host(), replay, at_s, ..Reply::default() })
    }
}
