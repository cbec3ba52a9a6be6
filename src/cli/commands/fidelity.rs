//! `rollproof fidelity`: compares the simulator's predictions with measurements from real clusters.

use std::path::Path;

use crate::api::json;
use crate::base::Collect;
use crate::cli::args::Args;
use crate::cli::args::simulation::CompareWithRealClusterArgs;
use crate::cli::exit::{Exit, Failure};
use crate::cli::output::progress::Progress;
use crate::cli::output::terminal::Terminal;
use crate::cli::result;
use crate::cli::storage::files::{OutputDir, read_text};
use crate::config::escaped;
use crate::fidelity;
use crate::fidelity::experiments::{self, CATALOG};
use crate::fidelity::line::{Measurement, MeasurementError, MeasurementErrors, read};
use crate::fidelity::report::FidelityReport;
use crate::fidelity::simulate::{FidelityError, FidelityOptions};
use crate::report::charts::fidelity_plot;
use crate::report::terminal::fidelity_text;

/// Simulates experiments that were also run on real clusters, then saves and prints how well the results match.
pub(crate) fn run_fidelity_command(
    args: &Args,
    options: &CompareWithRealClusterArgs,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    if let Some(only) = options.only.as_deref().filter(|only| experiments::find(only).is_none()) {
        let names = CATALOG.iter().map(|experiment| experiment.name).collect_vec();
        let help = format!("valid experiments: {}", names.join(", "));
        return Err(Failure::unknown_name("experiment", only, &help));
    }
    let mut lines = read_measurements(&options.measured).map_err(|unreadable| bad_measurement_failure(&unreadable))?;
    lines.retain(|line| options.only.as_ref().is_none_or(|only| line.experiment == *only));
    let (cases, left_out) = fidelity::known_cases(lines).map_err(|unreadable| bad_measurement_failure(&unreadable))?;
    if cases.is_empty() && !left_out.is_empty() {
        return Err(bad_measurement_failure(&MeasurementErrors(left_out)));
    }
    for problem in &left_out {
        terminal.print_note(&escaped(&format!("skipped measurement at {}: {}", problem.place, problem.what)));
    }
    if cases.is_empty() {
        let help = "omit --only, or pass other files with --measured";
        return Err(Failure::with_help("there are no measurements for the selected experiment", help));
    }
    let stage = "simulating";
    let progress = Progress::start(terminal, stage);
    let jobs = options.jobs.unwrap_or_default() as usize;
    let on_progress = |done, total| progress.set(&stage, done, total);
    let stop = Some(terminal.ctrl_c_flag().flag());
    let fidelity_options = FidelityOptions { seeds: options.seeds, jobs, progress: &on_progress, stop };
    // Also compare the simulator with the built-in public reports of real cluster behaviour, unless `--measured` or
    // `--only` is given.
    let includes_published_cases = options.measured.is_empty() && options.only.is_none();
    let fidelity_report = fidelity::compare(&cases, includes_published_cases, fidelity_options).map_err(to_failure)?;
    drop(progress);
    let written = OutputDir::create_subdir(&options.out, "fidelity").and_then(|folder| {
        write_fidelity_files(&folder, &fidelity_report)?;
        terminal.print_written_path(folder.path());
        Ok(())
    });
    let page = |on: &Terminal| fidelity_text::render(&fidelity_report, on.color_and_width());
    result::print_result(args, terminal, &fidelity_report, page, written)?;
    Ok(match (fidelity_report.fits, fidelity_report.rows.judged) {
        (true, _) => Exit::Success,
        (false, 0) => Exit::Inconclusive,
        (false, _) => Exit::CheckFailed,
    })
}

/// Reads the measurements in `files`, or the built-in ones if `files` is empty.
fn read_measurements(files: &[std::path::PathBuf]) -> Result<Vec<Measurement>, MeasurementErrors> {
    let given = files.iter().map(|path| (path.to_string_lossy().into_owned(), read_file(path)));
    let bundled = fidelity::bundled().map(|(name, text)| (name.to_owned(), Ok(text.to_owned())));
    let texts: Vec<(String, Result<String, MeasurementError>)> =
        if files.is_empty() { bundled.collect_vec() } else { given.collect_vec() };
    let (mut lines, mut problems) = (Vec::new(), Vec::new());
    for (name, text) in texts {
        match text.map_err(|problem| MeasurementErrors(vec![problem])).and_then(|text| read(&name, &text)) {
            Ok(more) => lines.extend(more),
            Err(MeasurementErrors(more)) => problems.extend(more),
        }
    }
    if problems.is_empty() { Ok(lines) } else { Err(MeasurementErrors(problems)) }
}

fn read_file(path: &Path) -> Result<String, MeasurementError> {
    let help = "pass a readable file of measurements, with one JSON object per line";
    read_text(path).map_err(|why| MeasurementError::new(&path.to_string_lossy(), why, help))
}

fn bad_measurement_failure(unreadable: &MeasurementErrors) -> Failure {
    let safe = unreadable.to_string().lines().map(|line| escaped(line).into_owned()).collect_vec();
    Failure::Input(safe.join("\n"))
}

fn to_failure(failed: FidelityError) -> Failure {
    match failed {
        FidelityError::NoScenario { .. } => Failure::Input(format!("error: {failed}")),
        FidelityError::Broken { seed, .. } => Failure::Internal { message: failed.to_string(), seed: Some(seed) },
        FidelityError::Stopped => {
            Failure::Interrupted("the comparison with measurements did not finish; nothing was written".to_owned())
        }
        FidelityError::Threads(_) => Failure::Internal { message: failed.to_string(), seed: None },
    }
}

/// Writes the charts and reports. `result.json` comes last, so that it exists only if all other files do.
fn write_fidelity_files(folder: &OutputDir, found: &FidelityReport) -> Result<(), Failure> {
    for family in &found.families {
        folder.write_chart(family.name, &fidelity_plot::draw(family).render()?)?;
    }
    folder.write("report.txt", fidelity_text::render(found, false).as_bytes())?;
    folder.write("result.json", json::render(found).as_bytes())
}
