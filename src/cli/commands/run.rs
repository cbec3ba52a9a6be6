//! `rollproof run`: looks for the worst case of a scenario or simulates one seed, and writes the report and result
//! directory.

use std::sync::Arc;

use super::advise;
use crate::api::json;
use crate::base::Collect;
use crate::cli::args::Args;
use crate::cli::args::simulation::{RunArgs, ScenarioArgs};
use crate::cli::exit::{Exit, Failure, run_failure, search_error_to_failure};
use crate::cli::input::source::{self, ScenarioSource};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::{self, prompt::Target};
use crate::cli::storage::baseline::BaselineGate;
use crate::cli::storage::files::OutputDir;
use crate::cli::storage::{earlier, index};
use crate::cli::watch::{NOTHING_WRITTEN, Watch};
use crate::config::escaped;
use crate::import::syntax::unrendered::SUPPLY_CHART;
use crate::report::charts::canvas::DrawError;
use crate::report::charts::timeline;
use crate::report::formats::{RenderedResult, reproduce};
use crate::report::terminal::text;
use crate::report::terminal::text::{ReportDestination, Style};
use crate::scenario::loading::load::{self, Scenario};
use crate::search::decision::Waive;
use crate::search::options::ENUMERATED_SEED;
use crate::search::runs::batch::{ExecOptions, NoJournal, SearchFailure};
use crate::search::survey::extent::Extent;
use crate::search::survey::one_seed::{self, Concluded};

use crate::search::worst_case;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::RunOptions;

/// Above this many pods, tracing is off unless `--write` is given. At about 2 KB per pod, a trace would take gigabytes.
const TRACE_POD_LIMIT: u64 = 500_000;

/// Makes the next step the command that reads the remote releases, if nothing else decides the verdict.
fn suggest_charts(outcome: &mut Outcome, input: &ScenarioArgs) {
    let lacks_charts = outcome.caveats.gaps.iter().any(|gap| !gap.accepted && gap.fix == SUPPLY_CHART);
    if lacks_charts && outcome.verdict == Verdict::Undecided {
        let input = ScenarioArgs { sources: input.sources.pulling_charts(), ..input.clone() };
        let command = [vec!["rollproof".to_owned(), "run".to_owned()], source::to_argv(&input)].concat();
        outcome.next = vec![format!("Download and render the charts: {}", reproduce(&command))];
        outcome.next_command = command;
    }
}

fn suggest_next_step(outcome: &mut Outcome, run: &RunArgs, source: &ScenarioSource) -> Result<(), Failure> {
    let mut target = Target::new("run", &run.input, Some(source));
    target.command = [rerun_command(&source::to_argv(&run.input), run.seed, run.runs), run.gate.words()].concat();
    let exit = result::exit_verdict(outcome.verdict, outcome.gate.as_ref());
    if let Some(steps) = target.ask(&mut outcome.caveats, exit) {
        outcome.next = steps;
    } else if outcome.verdict == Verdict::Refuted && advise::can_help(&outcome.findings) {
        outcome.next_command = advise::suggested_command(&run.input);
        outcome.next = vec![advise::next_step(&run.input, outcome.minor)];
    }
    suggest_charts(outcome, &run.input);
    #[cfg(feature = "playground")]
    if let Some((file, path)) = run.facts_path.as_ref().zip(target.facts_path()) {
        super::init::create_file(file, &path.to_string_lossy())?;
    }
    Ok(())
}

pub(crate) fn run(args: &Args, run: &RunArgs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let source = ScenarioSource::resolve(&run.input, terminal)?;
    let scenario = source.scenario(&run.input)?;
    terminal.print_warnings(&scenario);
    let baseline_gate = BaselineGate::open(&run.gate, &scenario, None)?;
    let seed = run.seed.unwrap_or(ENUMERATED_SEED);
    if args.verbose {
        let (name, hash) = (escaped(&scenario.name), escaped(&scenario.hash));
        terminal.print_note(&format!("scenario {name} {hash}, starting with seed {seed}"));
        if let Some(jobs) = run.jobs.filter(|_| run.seed.is_some()) {
            terminal.print_note(&format!("threads: 1 ({jobs} requested; a single run always uses one thread)"));
        }
    }
    let Concluded { run: mut finished, table } = simulate(run, &scenario, baseline_gate.as_ref(), terminal)?;
    let outcome = &mut finished.outcome;
    let judged = baseline_gate.map(|it| it.judge(&table, &|baseline| baseline.record(&table))).transpose();
    if let Ok(gate) = &judged {
        outcome.gate.clone_from(gate);
    }
    suggest_next_step(outcome, run, &source)?;
    let folder = (!run.no_out).then(|| OutputDir::create_for_run(&run.out, &scenario.name, &scenario.hash, seed));
    let input: Arc<[String]> = match &folder {
        Some(Ok(folder)) => source::rerun_args(&run.input, folder).into(),
        Some(Err(_)) | None => source::to_argv(&run.input).into(),
    };
    let replays = result::replays(&mut outcome.findings, &mut outcome.invariants, &mut outcome.workloads);
    replays.chain(outcome.worst.replays.iter_mut()).for_each(|replay| replay.input = Arc::clone(&input));
    let command = [rerun_command(&input, run.seed, run.runs), run.gate.words()].concat();
    let save = |folder: Result<_, _>| save(&folder?, run, &scenario, &finished, &command, terminal);
    let written = judged.and_then(|_| folder.map_or(Ok(()), save));
    if args.verbose {
        let (seed, events, digest) = (finished.outcome.seed, finished.outcome.events, &finished.outcome.digest);
        terminal.print_note(&format!("seed {seed}: simulated {events} events; run digest {digest}"));
    }
    let page = |terminal: &Terminal| result::render_run_report(terminal, &finished, command);
    result::print_result(args, terminal, &finished.outcome, page, written)?;
    result::conclude(args, terminal, finished.outcome.verdict, finished.outcome.gate.as_ref())
}

fn simulate(
    run: &RunArgs,
    scenario: &Scenario,
    baseline_gate: Option<&BaselineGate<'_>>,
    terminal: &Terminal,
) -> Result<Concluded, Failure> {
    let pods: u64 = scenario.spec.apps.iter().map(|app| u64::from(app.replicas)).sum();
    let trace = pods <= TRACE_POD_LIMIT || !run.write.is_empty();
    if !trace {
        let most = crate::base::words::format_count(TRACE_POD_LIMIT);
        terminal.print_note(&format!(
            "note: event tracing is off above {most} pods, so the report has no causal chains or charts"
        ));
        terminal.print_note("  help: pass --write markdown to turn tracing on; it needs about 2 KB of memory per pod");
    }
    let watch = Watch::start(terminal);
    let report = |seconds: f64| watch.set_simulated_time(seconds);
    let stop = terminal.ctrl_c_flag().flag();
    let options = RunOptions { trace, progress: Some(&report), stop: Some(stop) };
    let waive: Waive<'_> = &|table| baseline_gate?.waivers(table);
    let waive = baseline_gate.map(|_| waive);
    let touched = baseline_gate.and_then(|gate| gate.touched(scenario));
    let extent = match (run.runs, &touched) {
        (Some(runs), _) => Extent::Exactly(runs),
        (None, Some(touched)) => Extent::Gate(touched),
        (None, None) => Extent::Default,
    };
    let search = |exec: &mut ExecOptions<'_>| match run.seed {
        Some(seed) => one_seed::run_seed(scenario, seed, options, waive, exec.progress, &*exec.journal)
            .map_err(|error| run_failure(&error, seed)),
        None => worst_case::search(scenario, extent, options, waive, exec).map_err(search_failure),
    };
    let result = watch.search(terminal, run.jobs, &mut NoJournal, search);
    watch.finish(terminal, result, NOTHING_WRITTEN)
}

fn search_failure(failure: SearchFailure) -> Failure {
    match failure {
        SearchFailure::Stopped => Failure::Interrupted(NOTHING_WRITTEN.to_owned()),
        failure => search_error_to_failure(failure),
    }
}

/// Writes the result directory. `result.json` comes last, so that it exists only if all other files do.
fn save(
    folder: &OutputDir,
    run: &RunArgs,
    scenario: &Scenario,
    FinishedRun { outcome, trace }: &FinishedRun,
    command: &[String],
    terminal: &Terminal,
) -> Result<(), Failure> {
    earlier::remove_result(folder)?;
    folder.write(source::SAVED_SCENARIO_FILE, load::document(scenario).as_bytes())?;
    result::write_formats(folder, &run.write, RenderedResult::Run(outcome, trace.as_ref()), &run.input, command)?;
    // A relative path keeps the command in `report.txt` working if the directory is moved.
    let runs = run
        .runs
        .or((run.gate.baseline.is_some() && run.seed.is_none() && outcome.focus.is_none()).then_some(outcome.runs));
    let command = rerun_command(&[source::SAVED_SCENARIO_FILE.to_owned()], run.seed, runs);
    let page = text::render_for(outcome, trace.as_ref(), &Style { color: false, command }, ReportDestination::File);
    folder.write("report.txt", page.as_bytes())?;
    if let Some(trace) = trace {
        let defect = |error: DrawError| Failure::Internal { message: error.to_string(), seed: Some(outcome.seed) };
        let images = timeline::draw(outcome, trace).render().map_err(defect)?;
        folder.write_chart("timeline", &images)?;
    }
    folder.write("result.json", json::render(outcome).as_bytes())?;
    index::update_results_index(&run.out)?;
    terminal.print_written_path(folder.path());
    Ok(())
}

/// The command that gives the same result. `input` holds the arguments that select the scenario.
fn rerun_command(input: &[String], seed: Option<u64>, runs: Option<u64>) -> Vec<String> {
    let options = [("--seed", seed), ("--seeds", runs)].into_iter();
    let options = options.filter_map(|(option, value)| Some([option.to_owned(), value?.to_string()])).flatten();
    ["rollproof", "run"].map(str::to_owned).into_iter().chain(input.iter().cloned()).chain(options).collect_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::simulation::ScenarioArgs;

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
                overrides: overrides.clone(),
                strategy: Some("kops".to_owned()),
                ..ScenarioArgs::default()
            };
            let folder = OutputDir::from_path_unchecked("out/x".as_ref());
            rerun_command(&source::rerun_args(&scenario_args, &folder), Some(7), None)
        };
        let start = ["rollproof", "run", "my plan.toml", "--set", "app.web.replicas=3", "--strategy", "kops"];
        assert_eq!(rerun_command_for("my plan.toml"), [&start[..], &["--seed", "7"]].concat());
        // A scenario from standard input (`-`) is saved with its overrides applied, so the command to rerun it has no
        // `--set`.
        assert_eq!(rerun_command_for("-")[2..], ["out/x/scenario.toml", "--seed", "7"]);
    }
}
