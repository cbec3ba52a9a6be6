//! `rollproof compare`: simulates the variants of a scenario on the same seeds, and writes the reports.

use crate::base::Collect;
use rollproof::SearchError;
use rollproof::prove::ExecOptions;
use rollproof::prove::compare::{Comparison, RiskOptions, Variant, run_shard};
use rollproof::prove::drawn::RunMetrics;
use rollproof::prove::risk::FailureRate;
use rollproof::report::compare_plot::DrawError;
use rollproof::report::heat_map::HeatMap;
use rollproof::report::safe::escaped;
use rollproof::report::sweep_plot::SweepCharts;
use rollproof::report::{compare_plot, compare_text, json, pairs_plot};
use rollproof::scenario::grid::{self, Grid, GridRequest};
use rollproof::scenario::{Scenario, ScenarioError};
use rollproof::sim::MODEL_VERSION;
use rollproof::strategy::runbook::RUNBOOK_STRATEGY;
use serde_json::json;

use crate::cli::args::{Args, CompareArgs, ScenarioArgs};
use crate::cli::exit::{Exit, Failure};
use crate::cli::input::plan::{self, ScenarioSource};
use crate::cli::input::runbook;
use crate::cli::output::progress::StageProgress;
use crate::cli::output::result;
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::{OutputDir, scenario_slug};
use crate::cli::storage::index;
use crate::cli::storage::journal::FileJournal;
use crate::cli::storage::shard::{self, MergedShards};

/// The subdirectory of a comparison's results that holds each variant's scenario file.
const VARIANT_TOML_DIR: &str = "variants";

struct ScenarioAndVariants {
    base: Scenario,
    grid: Grid,
    variants: Vec<Variant>,
}

pub(crate) fn run_compare_command(args: &Args, flags: &CompareArgs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    run_compare_with_shard_results(args, flags, None, terminal)
}

/// Runs `rollproof compare`, reusing the runs in `shards`, which separate `--shard` processes computed.
pub(crate) fn run_compare_with_shard_results(
    args: &Args,
    flags: &CompareArgs,
    shards: Option<MergedShards<RunMetrics>>,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let risk = risk_options(flags)?;
    let ScenarioAndVariants { base, grid, variants } = match &shards {
        Some(shards) => variants_recorded_in_shards(shards)?,
        None => load_variants(flags, terminal)?,
    };
    let question = comparison_identity_json(&base, &variants, flags);
    let known = shards.map(|shards| shards.into_results(&question, terminal)).transpose()?;
    let name = format!("compare-{}", &blake3::hash(question.as_bytes()).to_hex()[..8]);
    let name = shard::dir_name_with_shard_suffix(name, flags.shard);
    let folder = OutputDir::create_for_proof_or_comparison(&flags.out, &base.name, &base.hash, &name);
    let mut journal = FileJournal::open(folder.as_ref().map(OutputDir::path), &question, flags.shard.is_some())?;
    result::warn_if_result_unwritable(terminal, journal.ensure_writes_succeeded());
    journal.set_shard_results(known.unwrap_or_default());
    if journal.restored_entry_count() > 0 {
        terminal.print_note(&format!(
            "resuming an earlier comparison; runs already completed: {}",
            journal.restored_entry_count()
        ));
    }
    if let Some(part) = flags.shard {
        let runs = run_with_progress_and_journal(flags, terminal, &mut journal, |work| {
            Ok(run_shard(&variants, flags.seeds, part, work)?)
        })?;
        let plans = std::iter::once(&base).chain(variants.iter().map(|one| &one.plan)).collect_vec();
        let note = shard::ShardMetadata {
            grid: Some(grid),
            ..shard::ShardMetadata::new(part, reproduce_command(flags), &plans)
        };
        return shard::finish_shard(&folder?, &note, &format!("{runs} runs"), terminal);
    }
    let mut found = run_with_progress_and_journal(flags, terminal, &mut journal, |work| {
        base.compare_with_exec_options(&variants, &grid, flags.seeds, flags.confidence, risk.as_ref(), work)
    })?;
    found.settings.clone_from(&flags.plan.overrides);
    found.command = reproduce_command(flags);
    let written = journal.ensure_writes_succeeded().and(folder).and_then(|folder| {
        write_compare_reports(&folder, &found, flags)?;
        index::update_results_index(&flags.out)?;
        let paths = flags.write.iter().map(|format| folder.path().join(format.file));
        for path in std::iter::once(folder.path().to_owned()).chain(paths) {
            terminal.print_note(&format!("written: {}", escaped(&path.to_string_lossy())));
        }
        Ok(())
    });
    let page = |on: &Terminal| compare_text::within(&found, on.columns().unwrap_or_default(), on.uses_color());
    result::print_result(args, terminal, &found, page, written)?;
    Ok(found.verdict().into())
}

/// The options for ranking variants by their risk under one injected fault, or `None` without `--faults 1`.
fn risk_options(flags: &CompareArgs) -> Result<Option<RiskOptions>, Failure> {
    let mut options = RiskOptions::default();
    if flags.faults == 0 {
        let help = "add --faults 1 to rank the variants by their risk under one fault";
        return match flags.kinds.is_empty()
            && flags.invariants.is_empty()
            && flags.mtbf.is_none()
            && flags.bound.is_none()
        {
            true => Ok(None),
            false => Err(Failure::Input(format!(
                "error: --kinds, --invariants, --mtbf and --bound need faults\n  help: {help}"
            ))),
        };
    }
    if !flags.kinds.is_empty() {
        options.proof.kinds = super::prove::parse_fault_kinds(&flags.kinds)?;
    }
    options.proof.laws = super::prove::parse_invariant_names(&flags.invariants)?;
    options.proof.confidence = flags.confidence;
    options.proof.bound = flags.bound.unwrap_or(options.proof.bound);
    options.failure_rate = flags.mtbf.map(|mtbf| FailureRate::MtbfS(mtbf.as_secs_f64())).unwrap_or_default();
    match options.proof.mistake() {
        Some(mistake) => Err(Failure::Input(format!("error: {mistake}"))),
        None => Ok(Some(options)),
    }
}

/// Calls `run` with the requested threads, a progress bar and the journal (the file that records completed runs).
fn run_with_progress_and_journal<R>(
    flags: &CompareArgs,
    terminal: &Terminal,
    journal: &mut FileJournal<RunMetrics>,
    run: impl FnOnce(&mut ExecOptions<'_>) -> Result<R, SearchError>,
) -> Result<R, Failure> {
    let bar = StageProgress::new(terminal.shows_progress());
    let progress = |what: &str, done, of| bar.set_stage_progress(what, done, of);
    let jobs = flags.jobs.unwrap_or_default() as usize;
    let stop = terminal.interrupt().flag();
    run(&mut ExecOptions { jobs, progress: &progress, stop, over: &|| false, journal }).map_err(Failure::from)
}

/// Returns one line of JSON with everything that the runs of `rollproof compare` depend on, to identify the command.
fn comparison_identity_json(base: &Scenario, variants: &[Variant], flags: &CompareArgs) -> String {
    let plans = variants.iter().map(|variant| (variant.name.as_str(), variant.plan.hash.as_str())).collect_vec();
    let mut question = json!({
        "scenario": base.hash, "plans": plans, "seeds": flags.seeds, "confidence": flags.confidence,
        "model": MODEL_VERSION, "program": env!("CARGO_PKG_VERSION"),
    });
    if flags.faults > 0 {
        question["risk"] = json!([flags.kinds, flags.invariants, flags.bound, flags.mtbf.map(|mtbf| mtbf.as_nanos())]);
    }
    question.to_string()
}

fn reproduce_command(flags: &CompareArgs) -> Vec<String> {
    let mut words = vec!["rollproof".to_owned(), "compare".to_owned()];
    words.extend(plan::input_and_override_args(&flags.plan));
    let mut option = |name: &str, value: String| {
        if !value.is_empty() {
            words.extend([name.to_owned(), value]);
        }
    };
    option("--strategies", flags.strategies.join(","));
    flags.vary.iter().for_each(|vary| option("--vary", vary.clone()));
    option("--seeds", flags.seeds.to_string());
    option("--confidence", flags.confidence.to_string());
    if flags.faults > 0 {
        option("--faults", flags.faults.to_string());
        option("--kinds", flags.kinds.join(","));
        option("--invariants", flags.invariants.join(","));
        option("--mtbf", flags.mtbf.map(|mtbf| mtbf.to_string()).unwrap_or_default());
        option("--bound", flags.bound.map(|bound| bound.to_string()).unwrap_or_default());
    }
    option("--write", flags.write.iter().map(|format| format.name).collect_vec().join(","));
    words
}

pub(crate) fn invalid_scenario_failure(refused: ScenarioError) -> Failure {
    Failure::InvalidScenario { text: format!("{refused:#}"), problems: refused.records() }
}

fn load_variants(flags: &CompareArgs, terminal: &Terminal) -> Result<ScenarioAndVariants, Failure> {
    flags.strategies.iter().try_for_each(|name| plan::check_strategy_name(name))?;
    let source = ScenarioSource::resolve(&flags.plan, terminal)?;
    let mut request = GridRequest::default();
    (request.strategies, request.vary, request.load) = (flags.strategies.clone(), flags.vary.clone(), flags.plan.load);
    // Drop `--load` from the base scenario, as it scales each variant's own rates. `--strategies` beats `--strategy`.
    let strategy = flags.plan.strategy.clone().filter(|_| flags.strategies.is_empty());
    let mut plan = ScenarioArgs { load: None, strategy, ..flags.plan.clone() };
    // Make each runbook a variant to compare, unless one runbook is given with `--vary` and without `--strategies`.
    if !flags.strategies.is_empty() || plan.runbook.len() > 1 || flags.vary.is_empty() {
        request.runbooks =
            plan.runbook.drain(..).map(|path| runbook::read_file_or_builtin(&path)).collect::<Result<_, _>>()?;
        request.strategies.retain(|name| request.runbooks.is_empty() || name != RUNBOOK_STRATEGY.entry.name);
    }
    let base = source.scenario(&plan).or_else(|failure| {
        // Load the scenario again without `--set strategy.*` overrides, which may be meant for a variant's strategy.
        (request.strategy_settings, plan.overrides) =
            plan.overrides.drain(..).partition(|it| is_strategy_setting_override(it));
        match request.strategy_settings.is_empty() {
            true => Err(failure),
            false => source.scenario(&plan).map_err(|other| if flags.strategies.is_empty() { failure } else { other }),
        }
    })?;
    if request.strategies.is_empty() && request.runbooks.len() == 1 {
        request.strategies.push(base.strategy.name().to_owned());
    }
    let (grid, plans) = grid::expand(&base, &request).map_err(invalid_scenario_failure)?;
    if plans.len() < 2 {
        let help = "choose what to compare with --strategies kops,gke-surge, with --vary app.web.replicas=2,4, or \
                    with [[variant]] tables in the scenario";
        return Err(Failure::Input(format!("error: `compare` needs at least two variants\n  help: {help}")));
    }
    let variants =
        grid.cells.iter().zip(plans).map(|(cell, plan)| Variant { name: cell.name.clone(), plan }).collect_vec();
    let base = match flags.plan.load {
        Some(_) => source.scenario(&ScenarioArgs { load: flags.plan.load, ..plan })?,
        None => base,
    };
    Ok(ScenarioAndVariants { base, grid, variants })
}

/// Whether an override sets a key in `[strategy]` other than the name.
fn is_strategy_setting_override(override_text: &str) -> bool {
    let path = override_text.split_once('=').map_or(override_text, |(path, _)| path).trim();
    path.starts_with("strategy.") && !matches!(path, "strategy.name" | "strategy.hops")
}

fn variants_recorded_in_shards(shards: &MergedShards<RunMetrics>) -> Result<ScenarioAndVariants, Failure> {
    let (base, plans) = shards.base_scenario_and_variants()?;
    // Take the variant names from the options of the `--shard` results, because older releases record them only there.
    let question: serde_json::Value = serde_json::from_str(shards.command_identity_json()).unwrap_or_default();
    let name = |index: usize| question["plans"][index][0].as_str().unwrap_or_default().to_owned();
    let variants = plans.iter().enumerate().map(|(index, plan)| Variant { name: name(index), plan: plan.clone() });
    Ok(ScenarioAndVariants {
        base,
        grid: shards.comparison_variant_grid().cloned().unwrap_or_default(),
        variants: variants.collect_vec(),
    })
}

/// Writes the comparison's result files. `result.json` comes last, so that it exists only if all other files do.
fn write_compare_reports(folder: &OutputDir, comparison: &Comparison, flags: &CompareArgs) -> Result<(), Failure> {
    let defect = |error: DrawError| Failure::Internal { message: error.to_string(), seed: None };
    let chart = |name: &str, svg: Result<String, DrawError>, png: Result<Vec<u8>, DrawError>| {
        folder.write(&format!("{name}.svg"), svg.map_err(defect)?.as_bytes())?;
        folder.write(&format!("{name}.png"), &png.map_err(defect)?)
    };
    folder.write("report.txt", compare_text::render(comparison, false).as_bytes())?;
    chart("compare", compare_plot::svg(comparison), compare_plot::png(comparison))?;
    chart("pairs", pairs_plot::svg(comparison), pairs_plot::png(comparison))?;
    if let Some(heat_map) = HeatMap::of(comparison) {
        chart("heat-map", heat_map.svg(), heat_map.png())?;
    }
    if let Some(pictures) = SweepCharts::of_comparison(comparison) {
        chart("sweep", pictures.svg(), pictures.png())?;
    }
    let variants = OutputDir::create_subdir(folder.path(), VARIANT_TOML_DIR)?;
    for (index, row) in comparison.rows.iter().enumerate() {
        variants.write(&format!("{:02}-{}.toml", index + 1, scenario_slug(&row.label)), row.document.as_bytes())?;
    }
    for format in &flags.write {
        folder.write(format.file, (format.render)(comparison).map_err(defect)?.as_bytes())?;
    }
    folder.write("result.json", json::render(comparison).as_bytes())
}
