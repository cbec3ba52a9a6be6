//! `rollproof compare`: simulates the variants of a scenario on the same seeds, and writes the reports.

use crate::advise::{AdviseOptions, DEFAULT_EVENT_BUDGET};
use crate::api::json;
use crate::base::{Collect, VecSet};
use crate::compare::risk::RiskOptions;
use crate::compare::{Comparison, ComparisonSetup, Variant, run_shard};
use crate::report::charts::{compare_plot, heat_map, pairs_plot, sweep_plot};
use crate::report::terminal::compare_text;
use crate::scenario::grid::range::KeyRange;
use crate::scenario::grid::{self, Grid, GridRequest};
use crate::scenario::loading::load::Scenario;
use crate::search::decision::variants::decide_each;
use crate::search::decision::{Terms, Waive, waivers};
use crate::search::fault_harm::risk::FailureRate;
use crate::search::runs::batch::ExecOptions;
use crate::search::runs::cases::{MAX_CASES, MIN_SEARCH_CASES};
use crate::search::runs::metrics::RunMetrics;
use crate::sim::MODEL_VERSION;
use crate::strategy::runbook::RUNBOOK_STRATEGY;
use serde_json::json;

use crate::cli::args::Args;
use crate::cli::args::simulation::{CompareArgs, ScenarioArgs};
use crate::cli::exit::{Exit, Failure, search_error_to_failure};
use crate::cli::input::runbook;
use crate::cli::input::source::{self, ScenarioSource};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::{self, prompt::Target};
use crate::cli::storage::files::{OutputDir, scenario_slug};
use crate::cli::storage::shard::{self, MergedShards, ResumableProveOrCompareCommand, ShardMetadata};
use crate::cli::storage::{earlier, index};
use crate::cli::watch::{RESUMABLE, Watch};
use crate::search::options::policy::Policy;

/// The subdirectory of a comparison's results that holds each variant's scenario file.
pub(super) const COMPARED_SCENARIOS_SUBDIR_NAME: &str = "variants";

struct ScenarioVariantsToCompare {
    base: Scenario,
    varied_settings: Grid,
    variants: Vec<Variant>,
    /// `None` in a merge of shards.
    source: Option<ScenarioSource>,
}

/// Runs `rollproof compare`, reusing the runs in `shards`, which separate `--shard` processes computed.
pub(crate) fn run_compare_command(
    args: &Args,
    flags: &CompareArgs,
    shards: Option<MergedShards<RunMetrics>>,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let risk = risk_options(flags)?;
    let ScenarioVariantsToCompare { base, varied_settings: grid, variants, source } = match &shards {
        Some(shards) => recorded_variants(shards)?,
        None => load_variants(flags, terminal)?,
    };
    // Shards need a fixed number of seeds, because all must agree on it and none sees the cost of all runs.
    let range = KeyRange::among(&flags.vary);
    let default_seeds = if range.is_some() { Some(MIN_SEARCH_CASES) } else { flags.shard.map(|_| MAX_CASES) };
    let seeds = flags.seeds.or(default_seeds);
    let search = ResumableProveOrCompareCommand {
        command: "compare",
        cache_key_json: &comparison_identity_json(&base, &variants, flags, seeds),
        scenario: &base,
        out: &flags.out,
        shard: flags.shard,
        message_on_resume: "resuming an earlier comparison; runs already completed",
    };
    let (folder, mut journal) = search.open(shards, terminal)?;
    let watch = Watch::start(terminal);
    if let Some((part, seeds)) = flags.shard.zip(seeds) {
        let simulate = |exec_options: &mut ExecOptions<'_>| run_shard(&variants, seeds, part, exec_options);
        let runs = watch.search(terminal, flags.jobs, &mut journal, simulate);
        let runs = watch.finish(terminal, runs.map_err(search_error_to_failure), RESUMABLE)?;
        let scenarios = std::iter::once(&base).chain(variants.iter().map(|variant| &variant.plan)).collect_vec();
        let words = rerun_command(flags, seeds);
        let metadata = ShardMetadata { grid: Some(grid), ..ShardMetadata::new(part, words, &scenarios) };
        return shard::finish_shard(&folder?, &metadata, &format!("{runs} runs"), terminal);
    }
    let terms = flags.fail_on.map(|fail_on| Terms { fail_on, ..Terms::NONE });
    let policy = Policy::of(&base);
    let waive: Waive<'_> = &|table| waivers(table, &policy, terms.as_ref()?);
    let waive = terms.as_ref().map(|_| waive);
    let advise = flags.advise.then(|| advise_options(flags));
    let plain = ComparisonSetup::new(seeds, flags.confidence, risk.as_ref());
    let setup = ComparisonSetup { waive, range: range.as_ref(), advise: advise.as_ref(), ..plain };
    let ranked = watch.search(terminal, flags.jobs, &mut journal, |exec| base.rank(&variants, &grid, setup, exec));
    let mut comparison = watch.finish(terminal, ranked.map_err(Failure::from), RESUMABLE)?;
    comparison.settings.clone_from(&flags.input.overrides);
    comparison.command = rerun_command(flags, seeds.unwrap_or(comparison.seeds));
    name_replays(&mut comparison);
    if let Some(terms) = &terms {
        judge(&mut comparison, terms);
    }
    let mut target = Target::new("compare", &flags.input, source.as_ref());
    target.command.clone_from(&comparison.command);
    let exit = result::exit_verdict(comparison.ranking_verdict(), comparison.gate.as_ref());
    target.ask(&mut comparison.caveats, exit);
    let written = journal.ensure_writes_succeeded().and(folder).and_then(|folder| {
        write_compare_reports(&folder, &comparison, flags)?;
        index::update_results_index(&flags.out)?;
        terminal.print_written_path(folder.path());
        flags.write.iter().for_each(|format| terminal.print_written_path(&folder.path().join(format.file)));
        Ok(())
    });
    let page = |on: &Terminal| compare_text::screen(&comparison, on.color_and_width(), on.detail());
    result::print_result(args, terminal, &comparison, page, written)?;
    result::conclude(args, terminal, comparison.ranking_verdict(), comparison.gate.as_ref())
}

/// The options of `advise` with the same `--keep`, `--faults` and `--seeds`.
fn advise_options(flags: &CompareArgs) -> AdviseOptions {
    let options = AdviseOptions { keep: flags.keep.clone(), faults: flags.faults, ..AdviseOptions::default() };
    match flags.seeds {
        Some(seeds) => AdviseOptions { seeds, ..options },
        None => AdviseOptions { events: Some(DEFAULT_EVENT_BUDGET), ..options },
    }
}

fn judge(comparison: &mut Comparison, terms: &Terms) {
    let variants = comparison.rows.iter().map(|row| (row.label.as_str(), &row.policy, &row.table));
    let (gate, results) = decide_each(&variants.collect_vec(), terms);
    for (row, result) in comparison.rows.iter_mut().zip(results) {
        row.gate = Some(result);
    }
    comparison.gate = Some(gate);
}

/// Makes each replay name its variant's file in the result directory.
fn name_replays(comparison: &mut Comparison) {
    for (rank, row) in comparison.rows.iter_mut().enumerate() {
        if let Some(replay) = &mut row.replay {
            replay.input = [format!("{COMPARED_SCENARIOS_SUBDIR_NAME}/{}", variant_file(rank, &row.label))].into();
        }
    }
}

fn variant_file(rank: usize, label: &str) -> String {
    format!("{:02}-{}.toml", rank + 1, scenario_slug(label))
}

/// The options for ranking variants by their risk under one injected fault, or `None` without `--faults 1`.
fn risk_options(flags: &CompareArgs) -> Result<Option<RiskOptions>, Failure> {
    let mut options = RiskOptions::default();
    if flags.faults == 0 {
        let help = "add --faults 1 to rank the variants by their risk under one fault";
        let has_fault_options =
            !flags.kinds.is_empty() || !flags.invariants.is_empty() || flags.mtbf.is_some() || flags.bound.is_some();
        return match has_fault_options {
            true => Err(Failure::with_help("--kinds, --invariants, --mtbf and --bound need faults", help)),
            false => Ok(None),
        };
    }
    if !flags.kinds.is_empty() {
        options.proof.kinds = super::prove::parse_fault_kinds(&flags.kinds)?;
    }
    options.proof.invariants = super::prove::parse_invariant_names(&flags.invariants)?;
    options.proof.confidence = flags.confidence;
    options.proof.bound = flags.bound.unwrap_or(options.proof.bound);
    options.failure_rate = flags.mtbf.map(|mtbf| FailureRate::MtbfS(mtbf.as_secs_f64())).unwrap_or_default();
    match options.proof.mistake() {
        Some(mistake) => Err(Failure::Input(format!("error: {mistake}"))),
        None => Ok(Some(options)),
    }
}

/// Returns one line of JSON with everything that the runs of `rollproof compare` depend on, to identify the command.
fn comparison_identity_json(base: &Scenario, variants: &[Variant], flags: &CompareArgs, seeds: Option<u64>) -> String {
    let names_and_hashes =
        variants.iter().map(|variant| (variant.name.as_str(), variant.plan.hash.as_str())).collect_vec();
    let mut identity = json!({
        "scenario": base.hash, "plans": names_and_hashes, "seeds": seeds, "confidence": flags.confidence,
        "model": MODEL_VERSION, "program": env!("CARGO_PKG_VERSION"),
    });
    if flags.faults > 0 {
        identity["risk"] = json!([flags.kinds, flags.invariants, flags.bound, flags.mtbf.map(|mtbf| mtbf.as_nanos())]);
    }
    if flags.advise {
        identity["advise"] = json!(flags.keep);
    }
    // A range has the same variants as a list of its ends.
    if let Some(range) = KeyRange::among(&flags.vary) {
        identity["range"] = json!(range.path);
    }
    identity.to_string()
}

fn rerun_command(flags: &CompareArgs, seeds: u64) -> Vec<String> {
    let mut words = vec!["rollproof".to_owned(), "compare".to_owned()];
    words.extend(source::to_argv(&flags.input));
    words.extend(flags.advise.then(|| "--advise".to_owned()));
    let mut option = |name: &str, value: String| {
        if !value.is_empty() {
            words.extend([name.to_owned(), value]);
        }
    };
    option("--strategies", flags.strategies.join(","));
    flags.vary.iter().for_each(|vary| option("--vary", vary.clone()));
    flags.keep.iter().for_each(|path| option("--keep", path.clone()));
    // The advice depends on whether the number is stated.
    if flags.seeds.is_some() || !flags.advise {
        option("--seeds", seeds.to_string());
    }
    option("--confidence", flags.confidence.to_string());
    if flags.faults > 0 {
        option("--faults", flags.faults.to_string());
        option("--kinds", flags.kinds.join(","));
        option("--invariants", flags.invariants.join(","));
        option("--mtbf", flags.mtbf.map(|mtbf| mtbf.to_string()).unwrap_or_default());
        option("--bound", flags.bound.map(|bound| bound.to_string()).unwrap_or_default());
    }
    option("--fail-on", flags.fail_on.map(|severity| severity.name().to_owned()).unwrap_or_default());
    option("--write", flags.write.iter().map(|format| format.name).collect_vec().join(","));
    words
}

fn load_variants(flags: &CompareArgs, terminal: &Terminal) -> Result<ScenarioVariantsToCompare, Failure> {
    flags.strategies.iter().try_for_each(|name| source::check_strategy_name(name))?;
    let mut request = GridRequest::default();
    (request.strategies, request.vary, request.load) = (flags.strategies.clone(), flags.vary.clone(), flags.input.load);
    // Ignore `--strategy` if `--strategies` is given.
    let strategy = flags.input.strategy.clone().filter(|_| flags.strategies.is_empty());
    // Leave `--load` out of the base scenario, because it is applied later to each scenario derived from the base.
    let mut base_args = ScenarioArgs { load: None, strategy, ..flags.input.clone() };
    // Treat each `--runbook` file as one of the alternatives to compare. Exception: with `--vary`, no `--strategies`
    // and a single runbook, every compared scenario uses that runbook.
    if !flags.strategies.is_empty() || base_args.runbook.len() > 1 || flags.vary.is_empty() {
        for path in base_args.runbook.drain(..) {
            request.runbooks.push(runbook::read_runbook(&path)?);
        }
        request.strategies.retain(|name| request.runbooks.is_empty() || name != RUNBOOK_STRATEGY.entry.name);
    }
    let input =
        ScenarioArgs { strategy: base_args.strategy.clone(), varied: flags.vary.clone(), ..flags.input.clone() };
    let mut source = ScenarioSource::resolve(&input, terminal)?;
    if flags.strategies.is_empty() && request.runbooks.len() > 1 {
        base_args.overrides.extend(common_target(&source, &base_args, flags));
    }
    let base = source.scenario(&base_args).or_else(|failure| {
        // Loading failed, so retry without the `--set strategy.*` overrides. They may be valid only for the strategies
        // that are being compared.
        (request.strategy_settings, base_args.overrides) =
            base_args.overrides.drain(..).partition(|it| is_strategy_override(it));
        if request.strategy_settings.is_empty() {
            return Err(failure);
        }
        source.scenario(&base_args).map_err(|other| if flags.strategies.is_empty() { failure } else { other })
    })?;
    request.runbooks.iter().try_for_each(|file| runbook::check_not_empty(file, &base))?;
    if request.strategies.is_empty() && request.runbooks.len() == 1 {
        request.strategies.push(base.plan.strategy.name().to_owned());
    }
    let (mut grid, mut scenarios) = grid::expand(&base, &request)?;
    if scenarios.len() < 2 {
        let help = "choose what to compare with --strategies kops,gke-surge, with --vary app.web.replicas=2,4, or \
                    with [[variant]] tables in the scenario";
        return Err(Failure::with_help("`compare` needs at least two variants", help));
    }
    let base_with_load =
        flags.input.load.map(|load| source.scenario(&ScenarioArgs { load: Some(load), ..base_args.clone() }));
    let others = source.as_manifests().map(|_| other_strategies(&base, &scenarios));
    for name in others.unwrap_or_default() {
        source.import_for(name)?;
        let reimported = source.scenario(&ScenarioArgs { strategy: Some(name.to_owned()), ..base_args.clone() })?;
        grid::rebuild(&base, &reimported, &request, &mut grid, &mut scenarios)?;
    }
    let variants = grid.cells.iter().zip(scenarios).map(|(cell, plan)| Variant::new(&cell.name, plan)).collect_vec();
    let base = base_with_load.transpose()?.unwrap_or(base);
    Ok(ScenarioVariantsToCompare { base, varied_settings: grid, variants, source: Some(source) })
}

/// The override for the target version at which `run` aims with each of the runbooks, if they agree on one that differs
/// from the input's. A scenario that does not load is reported later.
fn common_target(source: &ScenarioSource, base_args: &ScenarioArgs, flags: &CompareArgs) -> Option<String> {
    // A pipe can be read only once.
    if flags.input.runbook.iter().any(|path| path.exists() && !path.is_file()) {
        return None;
    }
    let target = |runbook| {
        let scenario = source.scenario(&ScenarioArgs { runbook, ..base_args.clone() }).ok()?;
        Some(scenario.spec.control_plane.to)
    };
    let targets = flags.input.runbook.iter().map(|path| target(vec![path.clone()])).collect_set();
    let common = (*targets.first().filter(|_| targets.len() == 1)?)?;
    (common != target(Vec::new())?).then(|| format!("cluster.version.to=\"{common}\""))
}

/// The strategies for which manifests must be imported again, so that each variant is what `run` simulates.
fn other_strategies(base: &Scenario, variants: &[Scenario]) -> VecSet<&'static str> {
    let names = variants.iter().map(|variant| variant.plan.strategy.name());
    names.filter(|name| ![RUNBOOK_STRATEGY.entry.name, base.plan.strategy.name()].contains(name)).collect_set()
}

/// Whether a `--set KEY=VALUE` argument sets a key in `[strategy]` other than `name` and `hops`.
fn is_strategy_override(override_text: &str) -> bool {
    let path = override_text.split_once('=').map_or(override_text, |(path, _)| path).trim();
    path.starts_with("strategy.") && !matches!(path, "strategy.name" | "strategy.hops")
}

fn recorded_variants(shards: &MergedShards<RunMetrics>) -> Result<ScenarioVariantsToCompare, Failure> {
    let (base, scenarios) = shards.split_scenarios()?;
    // Parse the JSON request saved by the `--shard` processes, because older releases store the names of the compared
    // scenarios only there.
    let saved_request: serde_json::Value = serde_json::from_str(&shards.request_key).unwrap_or_default();
    let name = |index: usize| saved_request["plans"][index][0].as_str().unwrap_or_default().to_owned();
    let variants = scenarios.iter().enumerate().map(|(index, scenario)| Variant::new(&name(index), scenario.clone()));
    let varied_settings = shards.grid.clone().unwrap_or_default();
    Ok(ScenarioVariantsToCompare { base, varied_settings, variants: variants.collect_vec(), source: None })
}

/// Writes the comparison's result files. `result.json` comes last, so that it exists only if all other files do.
fn write_compare_reports(folder: &OutputDir, comparison: &Comparison, flags: &CompareArgs) -> Result<(), Failure> {
    earlier::remove_result(folder)?;
    folder.write("report.txt", compare_text::render(comparison, false).as_bytes())?;
    folder.write_chart("compare", &compare_plot::draw(comparison).render()?)?;
    folder.write_chart("pairs", &pairs_plot::draw(comparison).render()?)?;
    if let Some(chart) = heat_map::draw(comparison) {
        folder.write_chart("heat-map", &chart.render()?)?;
    }
    if let Some(chart) = sweep_plot::of_comparison(comparison) {
        folder.write_chart("sweep", &chart.render()?)?;
    }
    let variants = OutputDir::create_subdir(folder.path(), COMPARED_SCENARIOS_SUBDIR_NAME)?;
    earlier::remove_variants(&variants)?;
    for (index, row) in comparison.rows.iter().enumerate() {
        variants.write(&variant_file(index, &row.label), row.document.as_bytes())?;
    }
    for format in &flags.write {
        folder.write(format.file, (format.render)(comparison)?.as_bytes())?;
    }
    folder.write("result.json", json::render(comparison).as_bytes())
}
