//! `rollproof prove`: searches seeds and faults, and writes the report, proof certificate and any counterexample.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::api::json;
use crate::api::operations::SearchError;
use crate::base::Collect;
use crate::config::escaped;
use crate::fault::entry::FaultEntry;
use crate::prove::certificate::CertificateFile;
use crate::prove::explore::screening::FaultScreening;
use crate::prove::proof::search::SearchVersion;
use crate::prove::report::Proof;
use crate::report::charts::{quiet_plot, risk_plot, sweep_plot};
use crate::report::formats::RenderedResult;
use crate::report::terminal::prove_text;
use crate::report::terminal::text::Style;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::decision::Waive;
use crate::search::fault_harm::risk::FailureRate;
use crate::search::options::proof::{self, ProveOptions};
use crate::search::options::{InjectionCoverage, SearchOptions};
use crate::search::runs::batch::{ExecOptions, SearchFailure};
use crate::sim::MODEL_VERSION;
use crate::sim::result::outcome::Verdict;
use serde_json::json;

use super::advise;
use crate::cli::args::Args;
use crate::cli::args::simulation::ProveArgs;
use crate::cli::exit::{Exit, Failure, unknown_name_help};
use crate::cli::input::source::{self, ScenarioSource};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::{self, prompt::Target};
use crate::cli::storage::baseline::BaselineGate;
use crate::cli::storage::files::OutputDir;
use crate::cli::storage::journal::{RunCheckpointFile, SavedRunBatchResults};
use crate::cli::storage::shard::{self, MergedShards, ResumableProveOrCompareCommand};
use crate::cli::storage::{earlier, index};
use crate::cli::watch::{RESUMABLE, Watch};

pub(super) const CERTIFICATE_FILE: &str = "certificate.json";
const COUNTEREXAMPLE_FILE: &str = "counterexample.toml";

/// How often to check for a timeout or Ctrl-C.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs `rollproof prove`, reusing the runs in `merged_shards`, which separate `--shard` processes computed.
pub(crate) fn run_prove_command(
    args: &Args,
    options: &ProveArgs,
    merged_shards: Option<MergedShards<SavedRunBatchResults>>,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let prove_options = parse_options(options)?;
    let (scenario, source) = match &merged_shards {
        Some(merged_shards) => (merged_shards.split_scenarios()?.0, None),
        None => load_with_budget(options, terminal).map(|(scenario, source)| (scenario, Some(source)))?,
    };
    terminal.print_warnings(&scenario);
    let baseline_gate = BaselineGate::open(&options.gate, &scenario, Some(&prove_options))?;
    // Skip the quick first pass over a sample of the faults with `--full-search`, with a gate (which must judge
    // every failure) or when merging `--shard` results (which are parts of a full search).
    let is_full_search = options.full_search || options.gate.is_set() || merged_shards.is_some();
    let screening = if is_full_search { FaultScreening::Disabled } else { FaultScreening::Allowed };
    let search = ResumableProveOrCompareCommand {
        command: "prove",
        cache_key_json: &proof_cache_key_json(&scenario, &prove_options, options),
        scenario: &scenario,
        out: &options.out,
        shard: options.shard,
        message_on_resume: "resuming an earlier proof; batches of runs already completed",
    };
    let (folder, mut journal) = search.open(merged_shards, terminal)?;
    let folder = folder.and_then(|folder| {
        folder.write(source::SAVED_SCENARIO_FILE, load::document(&scenario).as_bytes()).map(|()| folder)
    });
    let waive: Waive<'_> = &|table| baseline_gate.as_ref()?.waivers(table);
    let waive = baseline_gate.as_ref().map(|_| waive);
    let mut proof = run_proof_search(&scenario, &prove_options, options, screening, waive, terminal, &mut journal)?;
    if let Some(part) = options.shard {
        let mut words = prove_command_line(&source::to_argv(&options.input), options);
        words.extend(options.write.iter().map(|format| format!("--write={}", format.name)));
        let done = match proof.batches.len() {
            1 => "1 batch of runs".to_owned(),
            count => format!("{count} batches of runs"),
        };
        return shard::finish_shard(&folder?, &shard::ShardMetadata::new(part, words, &[&scenario]), &done, terminal);
    }
    if let Some(mtbf) = options.mtbf {
        proof.risks.assume(FailureRate::MtbfS(mtbf.as_secs_f64()));
    }
    if proof.verdict == Verdict::Refuted && advise::can_help(&proof.findings) {
        proof.next_command = advise::suggested_command(&options.input);
        proof.next = vec![advise::next_step(&options.input, proof.minor)];
    }
    let input: Arc<[String]> = source::to_argv(&options.input).into();
    let replays = result::replays(&mut proof.findings, &mut proof.invariants, &mut proof.workloads);
    replays.for_each(|replay| replay.input = Arc::clone(&input));
    let judged = baseline_gate.map_or(Ok(()), |baseline_gate| judge(&mut proof, &baseline_gate));
    let mut target = Target::new("prove", &options.input, source.as_ref());
    target.command = prove_command_line(&input, options);
    if let Some(steps) = target.ask(&mut proof.caveats, result::exit_verdict(proof.verdict, proof.gate.as_ref())) {
        proof.next = steps;
    }
    let written = judged.and(journal.ensure_writes_succeeded()).and(folder).and_then(|folder| {
        save(&folder, &scenario, &prove_options, options, &proof, terminal)?;
        Ok(replay_command(&folder, &proof))
    });
    let style = Style { color: terminal.uses_color(), command: written.clone().unwrap_or_default() };
    let page = |on: &Terminal| prove_text::screen(&proof, &style, on.color_and_width().columns, on.detail());
    result::print_result(args, terminal, &proof, page, written.map(drop))?;
    result::conclude(args, terminal, proof.verdict, proof.gate.as_ref())
}

/// Loads the scenario with `--max-chance` as its objective. `--mtbf` joins it only if there is a budget, because the
/// runs do not depend on it otherwise.
fn load_with_budget(options: &ProveArgs, terminal: &Terminal) -> Result<(Scenario, ScenarioSource), Failure> {
    if options.max_chance.is_some() && options.faults != 1 {
        let message = "--max-chance needs --faults 1, because chances are measured for single faults";
        return Err(Failure::with_help(message, "remove --max-chance or --faults"));
    }
    let (source, mut input) = (ScenarioSource::resolve(&options.input, terminal)?, options.input.clone());
    input.overrides.extend(options.max_chance.map(|chance| format!("objective.max_chance={chance}")));
    let scenario = source.scenario(&input)?;
    let Some(mtbf) = options.mtbf.filter(|_| scenario.criteria.risk_budget.max_chance.is_some()) else {
        return Ok((scenario, source));
    };
    input.overrides.push(format!("objective.mtbf=\"{mtbf}\""));
    Ok((source.scenario(&input)?, source))
}

/// Adds the decision of `--baseline` and `--fail-on`.
fn judge(proof: &mut Proof, baseline_gate: &BaselineGate<'_>) -> Result<(), Failure> {
    proof.gate = Some(baseline_gate.judge(&proof.table, &|baseline| baseline.record_proof(proof))?);
    Ok(())
}

fn save(
    folder: &OutputDir,
    scenario: &Scenario,
    request: &ProveOptions,
    options: &ProveArgs,
    proof: &Proof,
    terminal: &Terminal,
) -> Result<(), Failure> {
    earlier::remove_result(folder)?;
    folder.write(CERTIFICATE_FILE, json::render(&CertificateFile::new(scenario, request, proof)).as_bytes())?;
    let command = prove_command_line(&source::rerun_args(&options.input, folder), options);
    result::write_formats(folder, &options.write, RenderedResult::Proof(proof), &options.input, &command)?;
    let plain = Style { color: false, command: replay_command(folder, proof) };
    write_proof_reports(folder, proof, &plain)?;
    index::update_results_index(&options.out)?;
    terminal.print_written_path(folder.path());
    Ok(())
}

fn unknown_name_failure(error: &dyn std::fmt::Display, nearest: Option<&str>, list_command: &str) -> Failure {
    Failure::with_help(&escaped(&error.to_string()), &unknown_name_help(nearest, list_command))
}

/// Resolves the values of `--kinds`, each a fault kind or a named set of them, to fault kinds.
pub(crate) fn parse_fault_kinds(names: &[String]) -> Result<Vec<&'static FaultEntry>, Failure> {
    proof::kinds(names).map_err(|error| unknown_name_failure(&error, error.nearest, "rollproof list faults"))
}

/// Resolves the names passed to `--invariants`. Returns `None` if there are none, in which case the scenario decides
/// which invariants are checked.
pub(crate) fn parse_invariant_names(names: &[String]) -> Result<Option<Vec<&'static str>>, Failure> {
    let invariants = proof::invariants(names)
        .map_err(|error| unknown_name_failure(&error, error.nearest, "rollproof list invariants"))?;
    Ok((!invariants.is_empty()).then_some(invariants))
}

fn parse_options(options: &ProveArgs) -> Result<ProveOptions, Failure> {
    let prove_options = ProveOptions {
        faults: options.faults,
        kinds: parse_fault_kinds(&options.kinds)?,
        invariants: parse_invariant_names(&options.invariants)?,
        seeds: options.seeds,
        bound: options.bound,
        confidence: options.confidence,
        statics: !options.no_static,
        faults_per_hour: options.faults_per_hour,
    };
    match prove_options.mistake() {
        Some(mistake) => Err(Failure::Input(format!("error: {mistake}"))),
        None => Ok(prove_options),
    }
}

fn search_mode_from_flags(options: &ProveArgs) -> SearchOptions {
    SearchOptions {
        reach: if options.all { InjectionCoverage::Every } else { InjectionCoverage::Classes },
        fail_fast: options.fail_fast,
        part: options.shard,
    }
}

/// Everything that the result of `rollproof prove` depends on, as one line of JSON.
fn proof_cache_key_json(scenario: &Scenario, request: &ProveOptions, options: &ProveArgs) -> String {
    let kinds = request.kinds.iter().map(|kind| kind.entry.name).collect_vec();
    let mut key = json!({
        "scenario": scenario.hash, "model": MODEL_VERSION, "program": env!("CARGO_PKG_VERSION"),
        "faults": request.faults, "kinds": kinds, "laws": request.invariants, "seeds": request.seeds,
        "bound": request.bound, "confidence": request.confidence, "static": request.statics,
        "faults_per_hour": request.faults_per_hour, "all": options.all,
        "fail_fast": options.fail_fast, "course": SearchVersion::NEWEST as u32,
    });
    // With a gate, sampling continues after it finds a flaw, so the runs differ.
    if options.gate.is_set() {
        key["gate"] = true.into();
    }
    key.to_string()
}

struct SetOnDrop<'f>(&'f AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the time budget needs the wall clock; the report says what was not run when it expired"
)]
fn run_proof_search(
    scenario: &Scenario,
    request: &ProveOptions,
    options: &ProveArgs,
    screening: FaultScreening,
    waive: Option<Waive<'_>>,
    terminal: &Terminal,
    journal: &mut RunCheckpointFile<SavedRunBatchResults>,
) -> Result<Proof, Failure> {
    let watch = Watch::of_proof(terminal, request);
    let (started_at, interrupt) = (Instant::now(), terminal.ctrl_c_flag());
    let is_over_budget =
        || !interrupt.is_set() && options.time_budget.is_some_and(|budget| started_at.elapsed() >= budget);
    let (stop, done) = (AtomicBool::new(false), AtomicBool::new(false));
    let proof = std::thread::scope(|scope| {
        // Start a thread that sets `stop` on Ctrl-C or when the wall-clock time budget ends. Simulations poll only that
        // flag. Without threads, as in WebAssembly, the search still checks the budget between batches.
        let _watcher = std::thread::Builder::new().spawn_scoped(scope, || {
            while !done.load(Ordering::Relaxed) {
                stop.fetch_or(interrupt.is_set() || is_over_budget(), Ordering::Relaxed);
                std::thread::sleep(STOP_POLL_INTERVAL);
            }
        });
        let _ends_watcher = SetOnDrop(&done);
        watch.search(terminal, options.jobs, journal, |exec| {
            let journal = &mut *exec.journal;
            let mut exec = ExecOptions { stop: &stop, is_out_of_time: &is_over_budget, journal, ..*exec };
            scenario.prove_with(request, search_mode_from_flags(options), screening, waive, &mut exec)
        })
    });
    watch.finish(terminal, proof.map_err(proof_failure), RESUMABLE)
}

fn proof_failure(error: SearchError) -> Failure {
    match error {
        SearchError::Failed(SearchFailure::Stopped) => Failure::Interrupted(RESUMABLE.to_owned()),
        SearchError::Failed(_) | SearchError::InvalidArguments(_) => error.into(),
    }
}

/// The command that replays the counterexample. Empty if there is none.
fn replay_command(folder: &OutputDir, proof: &Proof) -> Vec<String> {
    let Some(found) = &proof.counterexample else { return Vec::new() };
    let file: &Path = &folder.path().join(COUNTEREXAMPLE_FILE);
    ["rollproof", "run", &file.to_string_lossy(), "--seed", &found.seed.to_string()].map(str::to_owned).to_vec()
}

/// Returns the `rollproof prove` command that repeats this search. `scenario_args` select the scenario.
fn prove_command_line(scenario_args: &[String], options: &ProveArgs) -> Vec<String> {
    let mut words = vec!["rollproof".to_owned(), "prove".to_owned()];
    words.extend_from_slice(scenario_args);
    let mut option = |name: &str, value: String| words.extend([name.to_owned(), value]);
    option("--faults", options.faults.to_string());
    option("--kinds", options.kinds.join(","));
    if !options.invariants.is_empty() {
        option("--laws", options.invariants.join(","));
    }
    option("--seeds", options.seeds.to_string());
    option("--bound", options.bound.to_string());
    option("--confidence", options.confidence.to_string());
    options.faults_per_hour.iter().for_each(|rate| option("--faults-per-hour", rate.to_string()));
    options.mtbf.iter().for_each(|mtbf| option("--mtbf", mtbf.to_string()));
    options.max_chance.iter().for_each(|chance| option("--max-chance", chance.to_string()));
    let flags = [
        (options.all, "--all"),
        (options.fail_fast, "--fail-fast"),
        (options.no_static, "--no-static"),
        (options.full_search, "--full-search"),
    ];
    words.extend(flags.into_iter().filter(|(given, _)| *given).map(|(_, flag)| flag.to_owned()));
    words.extend(options.gate.words());
    words
}

/// Writes the counterexample, report and charts. `result.json` comes last, so that it exists only if all other files
/// do.
fn write_proof_reports(folder: &OutputDir, proof: &Proof, style: &Style) -> Result<(), Failure> {
    if let Some(found) = &proof.counterexample {
        folder.write(COUNTEREXAMPLE_FILE, found.scenario.as_bytes())?;
    }
    folder.write("report.txt", prove_text::render(proof, style).as_bytes())?;
    if !proof.without_upgrade.is_empty() {
        folder.write_chart("ordinary-day", &quiet_plot::draw(proof).render()?)?;
    }
    if risk_plot::has_marks(proof) {
        folder.write_chart("risk", &risk_plot::draw(proof).render()?)?;
    }
    if let Some(chart) = sweep_plot::of_proof(proof) {
        folder.write_chart("sweep", &chart.render()?)?;
    }
    folder.write("result.json", json::render(proof).as_bytes())
}
