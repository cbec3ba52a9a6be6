//! `rollproof prove --baseline FILE`: what was accepted of a plan, and whether it is worse now.

use std::fs::File;
use std::io;
use std::path::Path;

use rollproof::prove::baseline::{Accepted, question};
use rollproof::report::json;
use rollproof::report::safe::{broken, escaped};
use rollproof::{BaselineError, BaselineFile, Proof, ProveOptions, Scenario};

use super::args::Prove;
use super::exit::{Exit, Failure};
use super::files::{RunFolder, text};

/// Lists of kinds are long.
const COLUMNS: usize = 80;

/// What the baseline says of a proof, in lines, and how the command ends by it.
pub(crate) struct Judged {
    pub(crate) lines: Vec<String>,
    pub(crate) exit: Exit,
}

/// Looks whether the file can be used for this proof, which may take hours.
///
/// # Errors
/// When it cannot be read or written, or answers another question about the plan.
pub(crate) fn ready(asked: &Prove, plan: &Scenario, ask: &ProveOptions) -> Result<(), Failure> {
    let Some(file) = &asked.baseline else { return Ok(()) };
    if asked.update_baseline {
        let folder = folder_of(file);
        if !folder.is_dir() {
            return Err(Failure::output(file, &format!("directory `{}` does not exist", folder.display())));
        }
        return if file.exists() { read(file).map(|_| ()) } else { Ok(()) };
    }
    let name = format!("{} {}", plan.name, plan.strategy.name());
    read(file)?.comparable(&name, &question(ask)).map(drop).map_err(|error| unusable(file, &error))
}

/// Holds a proof against the file.
///
/// # Errors
/// When the file cannot be read, or what it has of the plan answers another question.
pub(crate) fn judge(file: &Path, proof: &Proof) -> Result<Judged, Failure> {
    let checked = read(file)?.check(proof).map_err(|error| unusable(file, &error))?;
    let regressions = checked.regressions.iter().map(|line| format!("regression: {line}"));
    Ok(Judged { lines: regressions.chain(checked.notes).collect(), exit: checked.verdict.into() })
}

/// Accepts what a proof has found.
///
/// # Errors
/// When the file cannot be read or written.
pub(crate) fn accept(file: &Path, proof: &Proof) -> Result<Judged, Failure> {
    let folder = folder_of(file);
    // Until this function ends, so that of several proofs at once each finds what the others have accepted.
    let _held = hold(file).map_err(|error| Failure::output(file, &error))?;
    let mut baseline = if file.exists() { read(file)? } else { BaselineFile::default() };
    let line = match Accepted::of(proof).unfinished {
        true => "result saved as the baseline, marked as incomplete because the time budget ran out",
        false => "result saved as the baseline",
    };
    baseline.accept(proof);
    let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    RunFolder::existing(folder).write(&name, json::render(&baseline).as_bytes())?;
    Ok(Judged { lines: vec![line.to_owned()], exit: Exit::Holds })
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Waits until nobody else changes a baseline in this folder. The file itself cannot be locked: a write replaces it.
#[cfg(unix)]
fn hold(file: &Path) -> io::Result<File> {
    let folder = File::open(folder_of(file))?;
    folder.lock()?;
    Ok(folder)
}
/// Only Unix can open a folder; elsewhere a file beside the baseline stands for it.
#[cfg(not(unix))]
fn hold(file: &Path) -> io::Result<File> {
    let beside = File::create(file.with_extension("lock"))?;
    beside.lock()?;
    Ok(beside)
}

fn read(file: &Path) -> Result<BaselineFile, Failure> {
    let help = "use --update-baseline to create the baseline from the current result";
    let text = text(file).map_err(|why| file_error(file, &why, help))?;
    BaselineFile::from_json(&text).map_err(|error| unusable(file, &error))
}

fn file_error(file: &Path, why: &str, help: &str) -> Failure {
    Failure::Input(format!("error: `{}`: {}\n  help: {help}", escaped(&file.to_string_lossy()), escaped(why)))
}

fn unusable(file: &Path, error: &BaselineError) -> Failure {
    let help = match error {
        BaselineError::Invalid(_) => {
            "this is not a valid baseline file; delete it and create a new one with --update-baseline"
        }
        BaselineError::Schema(_) => "the baseline was written by a newer version of rollproof; upgrade rollproof",
        BaselineError::OtherOptions(differences) => {
            let head = format!("error: baseline `{}` was recorded with different `prove` options", file.display());
            let help = "  help: run `prove` with the options that the baseline was recorded with, or replace the \
                        baseline with --update-baseline";
            let lines = [head].into_iter().chain(differences.iter().map(|it| format!("  {it}"))).chain([help.into()]);
            return Failure::Input(lines.flat_map(|line| broken(&line, COLUMNS)).collect::<Vec<_>>().join("\n"));
        }
    };
    file_error(file, &error.to_string(), help)
}
