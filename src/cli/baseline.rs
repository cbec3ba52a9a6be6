//! `rollproof prove --baseline FILE`: saves a proof's result, or checks a proof for regressions against a saved one.

use std::fs::File;
use std::io;
use std::path::Path;

use rollproof::prove::baseline::{Accepted, Baseline, BaselineFile, plan_of, question};
use rollproof::prove::{Ask, Proof};
use rollproof::report::json;
use rollproof::report::safe::{broken, escaped};
use rollproof::scenario::Scenario;
use rollproof::sim::outcome::Verdict;

use super::args::Prove;
use super::exit::{Exit, Failure};
use super::files::{RunFolder, text};

/// Width at which to wrap the error message, whose lists of fault kinds can be long.
const COLUMNS: usize = 80;

/// The report lines and exit code from checking or updating a baseline.
pub(crate) struct Judged {
    pub(crate) lines: Vec<String>,
    pub(crate) exit: Exit,
}

/// Checks that the baseline file is usable before starting a proof, which may take hours.
///
/// # Errors
/// If the file cannot be read or written, or its entry for this scenario was recorded with different options.
pub(crate) fn ready(asked: &Prove, plan: &Scenario, ask: &Ask) -> Result<(), Failure> {
    let Some(file) = &asked.baseline else { return Ok(()) };
    if asked.update_baseline {
        let folder = folder_of(file);
        if !folder.is_dir() {
            return Err(Failure::output(file, &format!("directory `{}` does not exist", folder.display())));
        }
        return if file.exists() { read(file).map(|_| ()) } else { Ok(()) };
    }
    let baseline = read(file)?.baseline;
    let before = baseline.plans.get(&format!("{} {}", plan.name, plan.strategy.name()));
    before.map_or(Ok(()), |before| same_question(file, before, &question(ask)))
}

/// Compares a proof with the baseline file.
///
/// # Errors
/// If the file cannot be read, or its entry for this scenario was recorded with different options.
pub(crate) fn judge(file: &Path, proof: &Proof) -> Result<Judged, Failure> {
    let (now, plan) = (Accepted::of(proof), plan_of(proof));
    let stored = read(file)?;
    let Some(before) = stored.baseline.plans.get(&plan) else {
        let line =
            "the baseline has no entry for this scenario and strategy; add one with --update-baseline".to_owned();
        return Ok(Judged { lines: vec![line], exit: proof.verdict.into() });
    };
    same_question(file, before, now.question())?;
    let worse = stored.regressions(proof);
    let exit = match (worse.is_empty(), proof.verdict) {
        (false, _) => Exit::Refuted,
        (true, Verdict::Undecided) => Exit::Undecided,
        // Input that is not simulated could hide a regression behind a failure that is already in the baseline.
        (true, Verdict::Refuted) if proof.caveats.open_gaps().next().is_some() => Exit::Undecided,
        (true, Verdict::Holds | Verdict::Refuted) => Exit::Holds,
    };
    let is_same = Accepted { asked: now.asked.clone(), ..before.clone() } == now;
    let mut lines = match worse.is_empty() {
        true if is_same => vec!["the result matches the baseline".to_owned()],
        true => vec!["the result is better than the baseline; save it with --update-baseline".to_owned()],
        false => worse.into_iter().map(|line| format!("regression: {line}")).collect(),
    };
    if exit == Exit::Undecided && proof.caveats.open_gaps().next().is_some() {
        lines.push(
            "input that is not simulated could hide a regression; fix it, or ignore it with --accept ID".to_owned(),
        );
    }
    let (theirs, own) = (before.model_version(), now.model_version());
    if theirs != own {
        let theirs = escaped(theirs);
        lines.push(format!(
            "the baseline was recorded with model version {theirs} and this is version {own}, so results may differ \
             for an unchanged scenario; save the new results with --update-baseline"
        ));
    }
    if before.unfinished {
        lines.push(
            "the baseline comes from an incomplete proof; replace it by running a complete proof with \
             --update-baseline"
                .to_owned(),
        );
    }
    Ok(Judged { lines, exit })
}

fn same_question(file: &Path, before: &Accepted, now: &str) -> Result<(), Failure> {
    if before.question() == now {
        return Ok(());
    }
    let mut lines = vec![format!("error: baseline `{}` was recorded with different `prove` options", file.display())];
    lines.extend(before.apart(now).into_iter().map(|part| format!("  {part}")));
    lines.push(
        "  help: run `prove` with the options that the baseline was recorded with, or replace the baseline with \
         --update-baseline"
            .to_owned(),
    );
    let lines: Vec<String> = lines.iter().flat_map(|line| broken(line, COLUMNS)).collect();
    Err(Failure::Input(lines.join("\n")))
}

/// Saves the result of a proof in the baseline file.
///
/// # Errors
/// If the file cannot be read or written.
pub(crate) fn accept(file: &Path, proof: &Proof) -> Result<Judged, Failure> {
    let folder = folder_of(file);
    // Hold the lock until the function returns, so that concurrent proofs do not lose each other's updates.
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

/// Blocks until the baseline's directory is locked. The file itself cannot be locked, because a write replaces it.
#[cfg(unix)]
fn hold(file: &Path) -> io::Result<File> {
    let folder = File::open(folder_of(file))?;
    folder.lock()?;
    Ok(folder)
}
/// Blocks until a `.lock` file next to the baseline is locked. Only Unix can open and lock a directory.
#[cfg(not(unix))]
fn hold(file: &Path) -> io::Result<File> {
    let beside = File::create(file.with_extension("lock"))?;
    beside.lock()?;
    Ok(beside)
}

fn read(file: &Path) -> Result<BaselineFile, Failure> {
    let shown = escaped(&file.to_string_lossy()).into_owned();
    let bad = |why: String, help: &str| Failure::Input(format!("error: `{shown}`: {}\n  help: {help}", escaped(&why)));
    let text =
        text(file).map_err(|why| bad(why, "use --update-baseline to create the baseline from the current result"))?;
    let invalid = |error: serde_json::Error| {
        bad(
            error.to_string(),
            "this is not a valid baseline file; delete it and create a new one with --update-baseline",
        )
    };
    let read: Baseline = serde_json::from_str(&text).map_err(invalid)?;
    match read.schema {
        1 => Ok(BaselineFile::new(read, serde_json::from_str(&text).map_err(invalid)?)),
        other => Err(bad(
            format!("unsupported baseline schema version {other}"),
            "the baseline was written by a newer version of rollproof; upgrade rollproof",
        )),
    }
}
