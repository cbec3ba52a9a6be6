//! `rollproof prove --baseline FILE`: saves a result as accepted, or checks a result for regressions against it.

use std::fs::File;
use std::io;
use std::path::Path;

use crate::base::Collect;
use rollproof::prove::baseline::{AcceptedResult, format_options};
use rollproof::report::json;
use rollproof::report::safe::wrap_verbatim;
use rollproof::{BaselineError, BaselineFile, Proof, ProveOptions, Scenario};

use super::files::{OutputDir, parent_dir, read_text};
use crate::cli::args::ProveArgs;
use crate::cli::exit::{Exit, Failure};

/// Width at which to wrap the error message, whose lists of fault kinds can be long.
const ERROR_WRAP_COLUMNS: usize = 80;

/// The report lines and exit code from checking or updating a baseline (a file of accepted proof results).
pub(crate) struct BaselineComparisonReport {
    pub(crate) lines: Vec<String>,
    pub(crate) exit: Exit,
}

/// Checks that the baseline (a file of accepted results) is usable before `rollproof prove` searches for hours.
///
/// # Errors
/// If the file cannot be read or written, or its entry for this scenario was recorded with different options.
pub(crate) fn check_baseline_usable(
    options: &ProveArgs,
    scenario: &Scenario,
    prove_options: &ProveOptions,
) -> Result<(), Failure> {
    let Some(file) = &options.baseline else { return Ok(()) };
    if options.update_baseline {
        let folder = parent_dir(file);
        if !folder.is_dir() {
            let reason = format!("directory `{}` does not exist", folder.display());
            return Err(Failure::from_output_write_error(file, &reason));
        }
        return if file.exists() { read_baseline(file).map(|_| ()) } else { Ok(()) };
    }
    let name = format!("{} {}", scenario.name, scenario.strategy.name());
    read_baseline(file)?
        .entry_with_same_proof_options(&name, &format_options(prove_options))
        .map(drop)
        .map_err(|error| unusable_baseline_error(file, &error))
}

/// Checks a proof's result for regressions against the accepted result in the baseline file.
///
/// # Errors
/// If the file cannot be read, or its entry for this scenario was recorded with different options.
pub(crate) fn compare_with_baseline(file: &Path, proof: &Proof) -> Result<BaselineComparisonReport, Failure> {
    let checked = read_baseline(file)?.check(proof).map_err(|error| unusable_baseline_error(file, &error))?;
    let regressions = checked.regressions.iter().map(|line| format!("regression: {line}"));
    Ok(BaselineComparisonReport { lines: regressions.chain(checked.notes).collect_vec(), exit: checked.verdict.into() })
}

/// Saves the result of `rollproof prove` in the baseline file, as the result that later ones are compared with.
///
/// # Errors
/// If the file cannot be read or written.
pub(crate) fn update_baseline(file: &Path, proof: &Proof) -> Result<BaselineComparisonReport, Failure> {
    let folder = parent_dir(file);
    // Hold a lock on the baseline file until this function returns, so that concurrent `prove` commands lose no update.
    let _lock = lock_baseline(file).map_err(|error| Failure::from_output_write_error(file, &error))?;
    let mut baseline = if file.exists() { read_baseline(file)? } else { BaselineFile::default() };
    let line = match AcceptedResult::of(proof).unfinished {
        true => "result saved as the baseline, marked as incomplete because the time budget ran out",
        false => "result saved as the baseline",
    };
    baseline.accept(proof);
    let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    OutputDir::from_path_unchecked(folder).write(&name, json::render(&baseline).as_bytes())?;
    Ok(BaselineComparisonReport { lines: vec![line.to_owned()], exit: Exit::Success })
}

/// Blocks until the baseline's directory is locked. The file itself cannot be locked, because a write replaces it.
#[cfg(unix)]
fn lock_baseline(file: &Path) -> io::Result<File> {
    let folder = File::open(parent_dir(file))?;
    folder.lock()?;
    Ok(folder)
}
/// Waits for an exclusive lock on a `.lock` file next to `file`. The Unix version locks the parent directory instead,
/// which other systems cannot do.
#[cfg(not(unix))]
fn lock_baseline(file: &Path) -> io::Result<File> {
    let lock_file = File::create(file.with_extension("lock"))?;
    lock_file.lock()?;
    Ok(lock_file)
}

fn read_baseline(file: &Path) -> Result<BaselineFile, Failure> {
    let help = "use --update-baseline to create the baseline from the current result";
    let text = read_text(file).map_err(|why| Failure::unusable_path(file, &why, help))?;
    BaselineFile::from_json(&text).map_err(|error| unusable_baseline_error(file, &error))
}

fn unusable_baseline_error(file: &Path, error: &BaselineError) -> Failure {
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
            let wrapped = lines.flat_map(|line| wrap_verbatim(&line, ERROR_WRAP_COLUMNS));
            return Failure::Input(wrapped.collect_vec().join("\n"));
        }
    };
    Failure::unusable_path(file, &error.to_string(), help)
}
