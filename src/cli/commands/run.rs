//! `rollproof run`: simulates a scenario with one seed, and writes the report and result directory.

use rollproof::report::formats::{RenderedResult, ResultOrigin, reproduce};
use rollproof::report::safe::escaped;
use rollproof::report::text::{ReportDestination, Style};
use rollproof::report::{json, text, timeline};
use rollproof::scenario::Scenario;
use rollproof::sim::outcome::Verdict;
use rollproof::{scenario, sim};

use super::advise;
use crate::cli::args::{Args, RunArgs};
use crate::cli::exit::{Exit, Failure, single_run_error_to_failure};
use crate::cli::input::source::{self, load_scenario};
use crate::cli::output::progress::RunSpinner;
use crate::cli::output::result;
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::{OutputDir, write_requested_report_formats};
use crate::cli::storage::index;

/// Above this many pods, tracing is off unless `--write` is given. At about 2 KB per pod, a trace would take gigabytes.
const MAX_PODS_TO_RECORD_TRACE_BY_DEFAULT: u64 = 500_000;

pub(crate) fn simulate_and_report_one_seed(
    args: &Args,
    run: &RunArgs,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let scenario = load_scenario(&run.input, terminal)?;
    terminal.print_warnings(&scenario);
    if args.verbose {
        let (name, hash) = (escaped(&scenario.name), escaped(&scenario.hash));
        terminal.print_note(&format!("scenario {name} {hash}, seed {}", run.seed));
        let jobs = run.jobs.unwrap_or(1);
        terminal.print_note(&format!("threads: 1 ({jobs} requested; a single run always uses one thread)"));
    }
    let pods: u64 = scenario.spec.apps.iter().map(|app| u64::from(app.replicas)).sum();
    let trace = pods <= MAX_PODS_TO_RECORD_TRACE_BY_DEFAULT || !run.write.is_empty();
    if !trace {
        let most = rollproof::report::figures::format_count(MAX_PODS_TO_RECORD_TRACE_BY_DEFAULT);
        terminal.print_note(&format!(
            "note: event tracing is off above {most} pods, so the report has no causal chains or charts"
        ));
        terminal.print_note("  help: pass --write markdown to turn tracing on; it needs about 2 KB of memory per pod");
    }
    let progress = RunSpinner::new("simulating", terminal.shows_progress());
    let report = |seconds: f64| progress.set_simulated_time(seconds);
    let stage = |what: &str, done, of| progress.set_stage(what, done, of);
    let run_options = sim::RunOptions { trace, progress: Some(&report), stop: Some(terminal.ctrl_c_flag().flag()) };
    let mut finished = scenario
        .run_with_options_and_progress(run.seed, run_options, &stage)
        .map_err(|error| single_run_error_to_failure(&error, run.seed))?;
    if finished.outcome.verdict == Verdict::Refuted {
        finished.outcome.next_command = advise::suggested_advise_command_line(&run.input);
        finished.outcome.next =
            vec![format!("Test and write the fixes: {}", reproduce(&finished.outcome.next_command))];
    }
    drop(progress);
    let written =
        (!run.no_out).then(|| save_run_and_get_rerun_command(run, &scenario, &finished, terminal)).transpose();
    let command = match &written {
        Ok(Some(command)) => command.clone(),
        Ok(None) | Err(_) => argv_to_repeat_run(&source::input_and_override_args(&run.input), run.seed),
    };
    if args.verbose {
        let outcome = &finished.outcome;
        terminal.print_note(&format!("simulated {} events; run digest {}", outcome.events, outcome.digest));
    }
    let page = |terminal: &Terminal| result::render_run_report(terminal, &finished, command);
    result::print_result(args, terminal, &finished.outcome, page, written.map(drop))?;
    Ok(finished.outcome.verdict.into())
}

/// Writes the result directory, including the `--write` formats, and returns the command that repeats the run.
fn save_run_and_get_rerun_command(
    run: &RunArgs,
    scenario: &Scenario,
    finished: &sim::FinishedRun,
    terminal: &Terminal,
) -> Result<Vec<String>, Failure> {
    let folder = OutputDir::create_for_run(&run.out, &scenario.name, &scenario.hash, run.seed)?;
    let words = source::scenario_args_for_rerun_command(&run.input, &folder);
    let command = argv_to_repeat_run(&words, run.seed);
    let origin =
        ResultOrigin { path: &source::scenario_path_for_reports(&run.input, &folder), command: &reproduce(&command) };
    let rendered = RenderedResult::Run(&finished.outcome, finished.trace.as_ref());
    write_requested_report_formats(&folder, &run.write, rendered, origin)?;
    write_run_reports(&folder, finished, &scenario::document(scenario))?;
    index::update_results_index(&run.out)?;
    terminal.print_written_path(folder.path());
    Ok(command)
}

/// Writes the scenario, report and timeline. `result.json` comes last, so that it exists only if all other files do.
fn write_run_reports(folder: &OutputDir, finished: &sim::FinishedRun, document: &str) -> Result<(), Failure> {
    folder.write(source::SAVED_SCENARIO_FILE, document.as_bytes())?;
    let (outcome, trace) = (&finished.outcome, finished.trace.as_ref());
    // In `report.txt`, refer to the saved scenario by a relative path, so that the command to reproduce the run still
    // works if the result directory is moved.
    let command = argv_to_repeat_run(&[source::SAVED_SCENARIO_FILE.to_owned()], outcome.seed);
    let page = text::render_for(outcome, trace, &Style { color: false, command }, ReportDestination::File);
    folder.write("report.txt", page.as_bytes())?;
    if let Some(trace) = trace {
        let defect =
            |error: timeline::DrawError| Failure::Internal { message: error.to_string(), seed: Some(outcome.seed) };
        let svg = timeline::svg(outcome, trace).map_err(defect)?;
        folder.write_chart("timeline", &svg, &timeline::png(outcome, trace).map_err(defect)?)?;
    }
    folder.write("result.json", json::render(outcome).as_bytes())
}

/// The command that repeats this run. `scenario_args` holds the arguments that select the scenario.
fn argv_to_repeat_run(scenario_args: &[String], seed: u64) -> Vec<String> {
    let (start, seed) = (["rollproof", "run"].map(str::to_owned), ["--seed".to_owned(), seed.to_string()]);
    [&start, scenario_args, &seed].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::{ManifestInputArgs, ScenarioArgs};

    #[test]
    fn a_scenario_name_cannot_move_the_result_directory_out_of_the_output_directory() {
        let out = tempfile::tempdir().expect("a temporary directory is created");
        let folder =
            OutputDir::create_for_run(out.path(), "../plan", "abcdef0123456789", 7).expect("the folder is created");
        assert!(folder.path().starts_with(out.path().join("plan")), "{:?}", folder.path());
    }

    #[test]
    fn reproduce_command_keeps_overrides_and_strategy() {
        let overrides = vec!["app.web.replicas=3".to_owned()];
        let rerun_command_for = |scenario: &str| {
            let scenario_args = ScenarioArgs {
                scenario: Some(scenario.into()),
                sources: ManifestInputArgs::default(),
                more: Vec::new(),
                to: None,
                overrides: overrides.clone(),
                strategy: Some("kops".to_owned()),
                runbook: Vec::new(),
                load: None,
                accept: Vec::new(),
                strict: false,
            };
            let folder = OutputDir::from_path_unchecked("out/x".as_ref());
            argv_to_repeat_run(&source::scenario_args_for_rerun_command(&scenario_args, &folder), 7)
        };
        let start = ["rollproof", "run", "my plan.toml", "--set", "app.web.replicas=3", "--strategy", "kops"];
        assert_eq!(rerun_command_for("my plan.toml"), [&start[..], &["--seed", "7"]].concat());
        // A scenario from standard input (`-`) is saved with its overrides applied, so the command to rerun it has no
        // `--set`.
        assert_eq!(rerun_command_for("-")[2..], ["out/x/scenario.toml", "--seed", "7"]);
    }
}
