//! `rollproof lab status`: reports the progress of a student or a class. Every solution is checked again, instead of
//! trusting a stored result.

use std::fs;
use std::path::{Path, PathBuf};

use rollproof::lab::{self, Checked, Progress, State};
use rollproof::prove::Failed;
use rollproof::report::safe::escaped;
use rollproof::report::{class_csv, class_text, json};

use super::lab::{LabDir, SCENARIO_FILE};
use crate::cli::args::OutputFormat;
use crate::cli::exit::{Failure, search_failure};
use crate::cli::output::progress::CountProgress;
use crate::cli::output::terminal::Terminal;

/// Prints the status of the labs in `dir`, which is the directory of one lab, one student or a whole class.
pub(crate) fn status(dir: &Path, csv: bool, form: OutputFormat, terminal: &mut Terminal) -> Result<(), Failure> {
    let (folders, bar) =
        (find_lab_dirs(dir, terminal)?, CountProgress::new("checking lab directories", terminal.shows_progress()));
    let mut class = Vec::new();
    for folder in &folders {
        class.push(lab_progress(dir, folder, terminal)?);
        bar.set(class.len() as u64, folders.len() as u64);
    }
    drop(bar);
    class.sort();
    terminal.print(&match form {
        _ if csv => class_csv::table(&class),
        OutputFormat::Text => class_text::page(&class, terminal.appearance()),
        OutputFormat::Json => json::render(&class),
    })
}

/// Finds lab directories in `dir` and up to two levels below it. Unreadable subdirectories are reported and skipped.
fn find_lab_dirs(dir: &Path, terminal: &Terminal) -> Result<Vec<PathBuf>, Failure> {
    if is_lab_dir(dir) {
        return Ok(vec![dir.to_owned()]);
    }
    let mut found = Vec::new();
    for path in subdirectories(dir)? {
        if is_lab_dir(&path) {
            found.push(path);
            continue;
        }
        match subdirectories(&path) {
            Ok(inner) => found.extend(inner.into_iter().filter(|path| is_lab_dir(path))),
            Err(why) => terminal.note(&why.to_string()),
        }
    }
    Ok(found)
}

fn is_lab_dir(folder: &Path) -> bool {
    folder.join(SCENARIO_FILE).is_file()
}

fn subdirectories(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let unreadable = |error: std::io::Error| {
        Failure::Input(format!("error: cannot read `{}`: {error}", escaped(&dir.to_string_lossy())))
    };
    let entries = fs::read_dir(dir).map_err(unreadable)?.collect::<Result<Vec<_>, _>>().map_err(unreadable)?;
    Ok(entries.into_iter().map(|entry| entry.path()).filter(|path| path.is_dir()).collect())
}

/// Checks one lab directory. An unreadable file is reported on stderr and does not stop the other checks.
fn lab_progress(dir: &Path, folder: &Path, terminal: &Terminal) -> Result<Progress, Failure> {
    let text = fs::read_to_string(folder.join(SCENARIO_FILE)).unwrap_or_default();
    let (state, hints) = match LabDir::load(folder) {
        Ok(desk) => (solution_state(&desk, terminal)?, desk.hints_used()),
        Err(why) => {
            terminal.note(&why.to_string());
            (State::Unreadable, 0)
        }
    };
    let inner = folder.strip_prefix(dir).unwrap_or(folder);
    let names: Vec<String> = inner.iter().map(|part| part.to_string_lossy().into_owned()).collect();
    let here = || ".".to_owned();
    let own = || folder.file_name().map_or_else(here, |name| name.to_string_lossy().into_owned());
    Ok(Progress {
        student: names.first().cloned().unwrap_or_else(own),
        lab: lab::of_text(&text).map(|(number, _)| number),
        folder: if names.is_empty() { here() } else { names.join("/") },
        state,
        hints,
    })
}

fn solution_state(desk: &LabDir, terminal: &Terminal) -> Result<State, Failure> {
    match desk.check(terminal) {
        Ok(Checked::Passed) => Ok(State::Passed),
        Ok(Checked::Changed(_) | Checked::Unanswered(_) | Checked::Fails(..)) => Ok(State::Open),
        Err(Failed::Stopped) => Err(search_failure(Failed::Stopped)),
        // An error in the student's scenario, such as pods that do not fit, must not stop the other checks.
        Err(failed) => {
            terminal.note(&search_failure(failed).to_string());
            Ok(State::Open)
        }
    }
}
