//! `rollproof lab`: lists, starts and checks exercises, and shows hints and reference solutions.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use rollproof::lab::{self, Checked, Lab};
use rollproof::report::safe::escaped;
use rollproof::report::{json, lab_json, lab_text};
use rollproof::scenario::{self, Scenario};

use super::lab_status;
use crate::cli::args::{Args, LabAction, Labs, OutputFormat};
use crate::cli::exit::{Exit, Failure, search_failure};
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::{OutputDir, is_taken};

/// The scenario file that the student edits in a lab directory.
pub(crate) const SCENARIO_FILE: &str = "plan.toml";
const ANSWERS_FILE: &str = "answers.toml";
/// The file that records how many hints the student has seen.
const HINT_COUNT_FILE: &str = ".hints";

/// The loaded contents of a student's lab directory.
pub(crate) struct LabDir {
    dir: PathBuf,
    number: usize,
    lab: &'static Lab,
    text: String,
    plan: Scenario,
    answers: String,
}

/// Runs the requested `lab` subcommand.
pub(crate) fn lab(args: &Args, asked: &Labs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let form = args.output;
    match &asked.action {
        None => match form {
            OutputFormat::Text => terminal.print(&lab_text::list(terminal.appearance()))?,
            OutputFormat::Json => terminal.print(&json::render(&lab_json::list()))?,
        },
        Some(LabAction::Start { number, dir }) => start(*number, dir, form, terminal)?,
        Some(LabAction::Check { dir }) => return check(&LabDir::load(dir)?, form, terminal),
        Some(LabAction::Hint { dir }) => show_hint(&LabDir::load(dir)?, form, terminal)?,
        Some(LabAction::Status { dir, csv }) => lab_status::status(dir, *csv, form, terminal)?,
        Some(LabAction::Answers { number }) => return show_solutions(*number, form, terminal),
    }
    Ok(Exit::Holds)
}

fn find_lab(number: usize) -> Result<(usize, &'static Lab), Failure> {
    let none =
        || Failure::Input(format!("error: there is no lab {number}\n  help: run `rollproof lab` to list the labs"));
    lab::find(number).map(|lab| (number, lab)).ok_or_else(none)
}

fn start(number: usize, dir: &Path, form: OutputFormat, terminal: &mut Terminal) -> Result<(), Failure> {
    let (number, lab) = find_lab(number)?;
    // A student's work is never written over.
    if let Some(there) = [SCENARIO_FILE, ANSWERS_FILE].into_iter().find(|file| is_taken(&dir.join(file))) {
        let shown = dir.join(there);
        let help = "help: choose another directory, or delete that file to restart the lab";
        return Err(Failure::Input(format!("error: `{}` already exists\n  {help}", escaped(&shown.to_string_lossy()))));
    }
    fs::create_dir_all(dir).map_err(|error| Failure::output(dir, &error))?;
    let folder = OutputDir::existing(dir);
    folder.create(SCENARIO_FILE, lab.start.as_bytes())?;
    if let Some(answers) = lab.answers() {
        folder.create(ANSWERS_FILE, answers.as_bytes())?;
    }
    let edit = if lab.questions.is_empty() { SCENARIO_FILE } else { ANSWERS_FILE };
    let (look, shown) = (terminal.appearance(), dir.to_string_lossy());
    terminal.print(&match form {
        OutputFormat::Text => lab_text::begin((number, lab), &shown, edit, look),
        OutputFormat::Json => json::render(&lab_json::begin((number, lab), &dir.join(edit).to_string_lossy())),
    })
}

fn check(desk: &LabDir, form: OutputFormat, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let checked = desk.check(terminal).map_err(search_failure)?;
    let (shown, look) = (desk.dir.to_string_lossy(), terminal.appearance());
    terminal.print(&match form {
        OutputFormat::Text => lab_text::checked((desk.number, desk.lab), &checked, &shown, look),
        OutputFormat::Json => json::render(&lab_json::checked((desk.number, desk.lab), &checked)),
    })?;
    Ok(match checked {
        Checked::Passed => Exit::Holds,
        Checked::Changed(_) | Checked::Unanswered(_) | Checked::Fails(..) => Exit::Refuted,
    })
}

fn show_hint(desk: &LabDir, form: OutputFormat, terminal: &mut Terminal) -> Result<(), Failure> {
    let hints = desk.lab.hints;
    // Repeat the last hint once all have been shown.
    let next = hints_given(&desk.dir).min(hints.len().saturating_sub(1));
    if let Some(hint) = hints.get(next) {
        terminal.print(&match form {
            OutputFormat::Text => lab_text::hint((next + 1, hints.len()), hint, terminal.appearance()),
            OutputFormat::Json => json::render(&lab_json::hint((next + 1, hints.len()), hint)),
        })?;
    }
    OutputDir::existing(&desk.dir).write(HINT_COUNT_FILE, format!("{}\n", next + 1).as_bytes())
}

/// Tests and prints the reference solutions. Exits 1 if any solution fails.
fn show_solutions(number: Option<usize>, form: OutputFormat, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let labs = match number {
        Some(number) => vec![find_lab(number)?],
        None => lab::CATALOG.iter().enumerate().map(|(place, lab)| (place + 1, *lab)).collect(),
    };
    let mut tried = Vec::new();
    for (number, lab) in labs {
        let passes =
            matches!(lab::own_answer(lab, terminal.interrupt().flag()).map_err(search_failure)?, Checked::Passed);
        tried.push(((number, lab), passes));
    }
    terminal.print(&match form {
        OutputFormat::Text => lab_text::answers(&tried, terminal.appearance()),
        OutputFormat::Json => json::render(&lab_json::answers(&tried)),
    })?;
    Ok(if tried.iter().all(|(_, passes)| *passes) { Exit::Holds } else { Exit::Refuted })
}

fn hints_given(dir: &Path) -> usize {
    fs::read_to_string(dir.join(HINT_COUNT_FILE)).ok().and_then(|given| given.trim().parse().ok()).unwrap_or(0)
}

impl LabDir {
    /// Loads the student's scenario and answers from `dir`, and identifies the lab by the scenario's name.
    pub(crate) fn load(dir: &Path) -> Result<LabDir, Failure> {
        let path = dir.join(SCENARIO_FILE);
        let shown = path.to_string_lossy();
        let text = fs::read_to_string(&path).map_err(|error| {
            let help = "help: run `rollproof lab start N DIR` to create the lab's files";
            Failure::Input(format!("error: cannot read `{}`: {error}\n  {help}", escaped(&shown)))
        })?;
        let plan = scenario::load(&path, &[], None).map_err(|problems| Failure::Input(format!("{problems:#}")))?;
        let (number, lab) = lab::of_plan(&plan.name).ok_or_else(|| {
            let help = "help: restore the original `name` key in the lab's scenario file, or start again with \
                        `rollproof lab start`";
            Failure::Input(format!(
                "error: the scenario name in `{}` does not match any lab\n  {help}",
                escaped(&shown)
            ))
        })?;
        let answers = if lab.questions.is_empty() { String::new() } else { read_answers(&dir.join(ANSWERS_FILE))? };
        Ok(LabDir { dir: dir.to_owned(), number, lab, text, plan, answers })
    }

    /// Checks the student's current solution.
    pub(crate) fn check(&self, terminal: &Terminal) -> Result<Checked, rollproof::prove::Failed> {
        lab::check(self.lab, (&self.text, &self.plan), &self.answers, terminal.interrupt().flag())
    }

    /// The number of hints that the student has seen.
    pub(crate) fn hints_used(&self) -> usize {
        hints_given(&self.dir).min(self.lab.hints.len())
    }
}

/// Reads and validates the student's answers file. Returns an empty string if it does not exist.
fn read_answers(path: &Path) -> Result<String, Failure> {
    let shown = path.to_string_lossy();
    let answers = match fs::read_to_string(path) {
        Ok(answers) => answers,
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(Failure::Input(format!("error: cannot read `{}`: {error}", escaped(&shown)))),
    };
    match lab::misread(&shown, &answers) {
        Some(problems) => Err(Failure::Input(problems)),
        None => Ok(answers),
    }
}
