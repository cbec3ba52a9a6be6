//! The variants of a comparison: every combination of `[[variant]]` tables, strategies and values of keys.

mod factors;
pub(crate) mod range;
mod title;
pub(super) mod variant;

use serde::{Deserialize, Serialize};

use self::factors::{ComparisonAxis, ComparisonAxisValue};
use super::derived::scale_traffic::scaled_load_overrides;
use super::loading::load::{Scenario, ScenarioSources, build_validated};
use super::loading::problems::ScenarioError;
use super::settings::presets;
use super::upgrade::{pool_strategy, strategy};
use crate::base::{Collect, VecMap};
use crate::config::printed::printed_value;
use crate::config::{
    Diagnostic, Diagnostics, InputLocation, Override, Severity, SourceId, Sources, Table, Value, code,
};
use crate::scenario::defaults::{cloud, infrastructure};
use crate::scenario::loading::{added_workloads, ineffective};
use crate::strategy::entry::descriptor::Descriptor;
use crate::strategy::runbook::RUNBOOK_COMMANDS_SETTING_KEY;

pub(crate) const MAX_VARIANTS: usize = 256;

/// The id of the scenario file among the TOML texts (file and overrides) that a scenario is read from.
const SCENARIO_FILE_SOURCE_ID: SourceId = SourceId(0);

/// The command-line options of `rollproof compare` that say what to vary, besides the scenario's `[[variant]]` tables.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct GridRequest {
    /// Names of strategies (`--strategies`).
    pub strategies: Vec<String>,
    /// The `--vary` arguments. Each is a scenario key and the values to compare, as `PATH=A,B` or
    /// `PATH=LOW..HIGH`. A range stands for its two ends, and varies fastest.
    pub vary: Vec<String>,
    /// Overrides of the form `strategy.KEY=VALUE`. Each applies to every compared strategy that has the key.
    pub strategy_settings: Vec<String>,
    /// Multiplies the clients' request rates in all compared scenarios (`--load`).
    pub load: Option<f64>,
    /// Runbooks to compare with the strategies and with each other (`--runbook`).
    pub(crate) runbooks: Vec<super::commands::runbook::RunbookFile>,
}

/// How the variants of a comparison were derived from a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Grid {
    /// The dimensions along which the compared scenarios differ, such as the strategy or one scenario key.
    pub factors: Vec<Factor>,
    /// A description of each variant of the comparison.
    pub cells: Vec<Cell>,
    /// Notes for the user. Each says that a provider-independent upgrade strategy was simulated on the same cloud
    /// provider as the other strategies, so that they are compared on the same cluster.
    pub shared_infrastructure: Vec<String>,
}

/// One dimension that a comparison varies, such as the strategy or one scenario key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Factor {
    /// What is varied: `variant`, `strategy`, or the path of a scenario key.
    pub name: String,
    /// The values that are compared, as the user wrote them.
    pub values: Vec<String>,
}

/// The description of one variant in a comparison grid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cell {
    /// The name of this scenario variant, which is unique within the comparison.
    pub name: String,
    /// A short form of the variant's name, with key paths abbreviated where that is unambiguous: `app.web.pre_stop`
    /// becomes `pre_stop`.
    pub label: String,
    /// The variant in words, for reports. Empty in the shards of releases before 0.4.
    #[serde(default)]
    pub(crate) title: String,
    /// For each varied dimension of the comparison, the index of this variant's value.
    pub levels: Vec<usize>,
    /// The `[strategy]` settings of this variant, and the other scenario keys that it overrides, each as `PATH=VALUE`.
    pub settings: Vec<String>,
    /// The settings that were dropped because the variant's strategy does not have them.
    pub ignored: Vec<String>,
    /// The warnings about this variant's scenario, except those about the settings in `ignored`.
    pub warnings: Vec<String>,
}

struct UnvalidatedVariant {
    description: Cell,
    root: Table,
    problems: Diagnostics,
    ignored_key_locations: Vec<InputLocation>,
}

/// Builds the variants of `base`, in the order of [`Grid::cells`]. There are no variants if nothing is varied.
///
/// # Errors
/// If the grid has more than `MAX_VARIANTS` variants, or with the problems of all invalid variants.
pub fn expand(base: &Scenario, request: &GridRequest) -> Result<(Grid, Vec<Scenario>), ScenarioError> {
    expand_some(base, request, base, None)
}

/// Rebuilds the variants that have the strategy of `own`. `own` is the input of `base`, imported again for that
/// strategy, and they are now derived from it.
pub(crate) fn rebuild(
    base: &Scenario,
    own: &Scenario,
    request: &GridRequest,
    grid: &mut Grid,
    variants: &mut [Scenario],
) -> Result<(), ScenarioError> {
    let (part, scenarios) = expand_some(own, request, base, Some(own.plan.strategy.name()))?;
    for (cell, scenario) in part.cells.into_iter().zip(scenarios) {
        if let Some(index) = grid.cells.iter().position(|it| it.levels == cell.levels) {
            grid.cells[index].settings = cell.settings;
            variants[index] = scenario;
        }
    }
    Ok(())
}

/// Builds the variants of `base`, or only those with `strategy`. They share the provider of `provider_source`.
fn expand_some(
    base: &Scenario,
    request: &GridRequest,
    provider_source: &Scenario,
    strategy: Option<&str>,
) -> Result<(Grid, Vec<Scenario>), ScenarioError> {
    let (mut sources, problems) = (base.warnings.sources.clone(), Diagnostics::new());
    if sources.get(SCENARIO_FILE_SOURCE_ID).is_none() {
        sources.add(base.name.as_str(), "");
    }
    // Add an empty input text only to get its id. Every text added later has a higher id, which identifies it as a
    // command-line argument from `request`.
    let request_start = sources.add("", "");
    let mut root = base.origin.table.clone();
    let axes = factors::read_comparison_axes(variant::take_variant_tables(&mut root), request, &mut sources, &problems);
    for setting in &request.strategy_settings {
        if let Some(change) = Override::parse(setting, "--set", &mut sources, &problems) {
            presets::apply_override(&change, &mut root, &problems);
        }
    }
    if problems.has_errors() {
        return Err(ScenarioError::new(sources, problems));
    }
    let mut drafts = axis_index_combinations(&axes)
        .into_iter()
        .map(|levels| build_unvalidated_variant(base, &root, &axes, levels, &mut sources))
        .collect_vec();
    reject_unknown_settings(&drafts, request_start);
    reject_replaced_settings(&root, &drafts, &sources);
    drafts
        .iter()
        .for_each(|draft| added_workloads::report(&draft.root, request_start, base.origin.source, &draft.problems));
    let mut roots = drafts.iter_mut().map(|draft| &mut draft.root).collect_vec();
    let shared_infrastructure = infrastructure::align_providers(provider_source, &mut roots);
    drafts.retain(|draft| strategy.is_none() || cloud::strategy_name(&draft.root) == strategy);
    let (mut cells, mut scenarios, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    for UnvalidatedVariant { description: mut cell, root, problems, ignored_key_locations: ignored } in drafts {
        match build_variant(base, root, problems, request.load, &sources) {
            Ok(scenario) => {
                let inherited = base.warnings.problems.iter().filter(|problem| problem.code == code::UNKNOWN_KEY);
                let own = scenario.warnings.problems.iter().filter(|problem| !ignored.contains(&problem.place));
                cell.warnings = inherited.chain(own).map(|problem| problem.message.clone()).collect_vec();
                scenarios.push(scenario);
            }
            Err(refused) => errors.push((cell.name.clone(), refused.problems().sorted())),
        }
        cells.push(cell);
    }
    if !errors.is_empty() {
        return Err(ScenarioError::new(sources, merge_variant_problems(&errors, cells.len())));
    }
    if strategy.is_none() {
        reject_ineffective_options(&scenarios)?;
    }
    let settle = |variant| ineffective::drop_irrelevant(variant, base, SCENARIO_FILE_SOURCE_ID);
    let scenarios = scenarios.into_iter().map(settle).collect::<Result<Vec<_>, _>>()?;
    number_duplicates(&mut cells);
    let factors = axes.iter().map(ComparisonAxis::to_name_and_value_list).collect_vec();
    Ok((Grid { factors, cells, shared_infrastructure }, scenarios))
}

/// Every combination of one value from each comparison axis, as indices. The last axis varies fastest.
fn axis_index_combinations(axes: &[ComparisonAxis]) -> Vec<Vec<usize>> {
    let start = if axes.is_empty() { Vec::new() } else { vec![Vec::new()] };
    axes.iter().fold(start, |chosen, axis| {
        let extended = |levels: Vec<usize>| (0..axis.values.len()).map(move |next| [&levels[..], &[next]].concat());
        chosen.into_iter().flat_map(extended).collect_vec()
    })
}

fn build_unvalidated_variant(
    base: &Scenario,
    shared_table: &Table,
    axes: &[ComparisonAxis],
    value_indices: Vec<usize>,
    sources: &mut Sources,
) -> UnvalidatedVariant {
    let chosen = axes.iter().zip(&value_indices).map(|(axis, level)| &axis.values[*level]).collect_vec();
    let changes = || chosen.iter().flat_map(|level| &level.changes);
    let (mut root, problems) = (shared_table.clone(), Diagnostics::new());
    for change in changes() {
        presets::apply_override(&change.parsed, &mut root, &problems);
    }
    if changes().any(|change| change.text.contains('*')) {
        warn_of_replaced_settings(shared_table, &root, sources, &problems);
    }
    let before = strategy_key_locations(&root);
    let selected = chosen.iter().find_map(|level| level.strategy.as_deref());
    apply_selected_strategy(base, &mut root, selected, sources, &problems);
    pool_strategy::apply_options(&mut root, base.origin.source, &problems);
    let warned = problems.sorted().iter().map(|problem| problem.place).collect_set();
    let after = strategy_key_locations(&root);
    let (ignored, places): (Vec<String>, Vec<InputLocation>) =
        before.into_iter().filter(|(path, place)| !after.contains_key(path) && warned.contains(place)).unzip();
    for (path, place) in ignored.iter().zip(&places) {
        if changes().any(|change| change.place == *place) {
            let message =
                format!("strategy `{}` has no setting `{path}`", cloud::strategy_name(&root).unwrap_or_default());
            problems.report(unknown_setting_error(message, *place));
        }
    }
    let of_strategy = root.child_table("strategy").into_iter().flat_map(|table| &table.entries);
    let of_strategy = of_strategy
        .filter(|(key, _)| key.name != RUNBOOK_COMMANDS_SETTING_KEY)
        .map(|(key, value)| format!("strategy.{}={}", key.name, printed_value(value)));
    let others = changes().map(|change| change.text.clone()).filter(|text| !text.starts_with("strategy"));
    let join = |part: fn(&ComparisonAxisValue) -> &str| chosen.iter().map(|level| part(level)).collect_vec().join(", ");
    let tool = cloud::strategy_name(&root).and_then(Descriptor::find);
    let cell = Cell {
        name: join(|level| &level.name),
        label: join(|level| &level.label),
        title: chosen.iter().map(|level| level.title_for(tool)).collect_vec().join(", "),
        levels: value_indices,
        settings: of_strategy.chain(others).collect_vec(),
        ignored,
        warnings: Vec::new(),
    };
    UnvalidatedVariant { description: cell, root, problems, ignored_key_locations: places }
}

/// The path and place of each value from `--set` that `shared` has and `variant` has lost.
fn replaced_settings(shared: &Table, variant: &Table, sources: &Sources) -> Vec<(String, InputLocation)> {
    let mut replaced = Vec::new();
    shared.visit_leaves(&[], &mut |keys, value| {
        let InputLocation::At(source, _) = value.place else { return };
        if sources.get(source).is_some_and(|it| it.name.starts_with("--set")) && variant.path_at(value.place).is_none()
        {
            replaced.push((keys.iter().map(|key| key.name.as_str()).collect_vec().join("."), value.place));
        }
    });
    replaced
}

/// A wildcard can replace a value from `--set` by accident.
fn warn_of_replaced_settings(shared: &Table, variant: &Table, sources: &Sources, problems: &Diagnostics) {
    for (path, place) in replaced_settings(shared, variant, sources) {
        let message = format!("the variant replaces `{path}` from --set; narrow its wildcard to keep that value");
        problems.report(Diagnostic::warning(code::OVERRIDE, message, place));
    }
}

/// Reports an error for each value from `--set` that every variant replaces.
fn reject_replaced_settings(shared: &Table, variants: &[UnvalidatedVariant], sources: &Sources) {
    let Some(first) = variants.first() else { return };
    for (path, place) in replaced_settings(shared, &first.root, sources) {
        let is_reported = first.problems.sorted().iter().any(|it| it.place == place && it.severity == Severity::Error);
        if !is_reported && variants.iter().all(|variant| variant.root.path_at(place).is_none()) {
            let problem = Diagnostic::error(code::OVERRIDE, format!("no variant uses `{path}` from --set"), place);
            variants.iter().for_each(|it| it.problems.report(problem.clone().help("remove it, or vary another key")));
        }
    }
}

/// Fails if the value of an option has no effect in any variant that has it.
fn reject_ineffective_options(variants: &[Scenario]) -> Result<(), ScenarioError> {
    let is_used = |place: InputLocation| {
        let mut holders = variants.iter().filter(|variant| variant.origin.table.path_at(place).is_some());
        holders.any(|variant| ineffective::warnings(variant).all(|warning| warning.place != place))
    };
    let warnings = variants.iter().flat_map(ineffective::warnings).map(|warning| (warning.place, warning));
    let errors = Diagnostics::new();
    for (place, warning) in warnings.collect_map() {
        if ineffective::is_option(place, SCENARIO_FILE_SOURCE_ID) && !is_used(place) {
            errors.report(Diagnostic { severity: Severity::Error, ..warning.clone() });
        }
    }
    match variants.first().filter(|_| errors.has_errors()) {
        Some(variant) => Err(ScenarioError::verbatim(variant.warnings.sources.clone(), errors)),
        None => Ok(()),
    }
}

/// Switches to `selected_strategy`, if any, and drops the settings that only other strategies have.
fn apply_selected_strategy(
    base: &Scenario,
    scenario_table: &mut Table,
    selected_strategy: Option<&str>,
    sources: &mut Sources,
    problems: &Diagnostics,
) {
    let Some(name) = selected_strategy.or(cloud::strategy_name(scenario_table)).map(str::to_owned) else { return };
    let original = scenario_table.child_table("strategy").and_then(|table| table.get("name")).cloned();
    strategy::replace_scenario_strategy(scenario_table, &name, &base.own, sources, problems);
    // Restore the original `strategy.name` with its source location, or it would look like an override by the user.
    if selected_strategy.is_none()
        && let Some(table) = scenario_table.child_table_mut("strategy")
        && let (Some(replaced), Some(original)) = (table.get_mut("name"), original)
    {
        *replaced = original;
    }
}

/// The path and location of each key in `[strategy]` and in the node pools' strategy tables.
fn strategy_key_locations(root: &Table) -> VecMap<String, InputLocation> {
    let mut owners = vec![(String::new(), root)];
    for pool in root.tables_in_array("node_pool") {
        if let Some(name) = pool.get("name").and_then(Value::as_str) {
            owners.push((format!("node_pool.{name}."), pool));
        }
    }
    let mut keys = VecMap::new();
    for (prefix, owner) in owners {
        let entries = owner.child_table("strategy").into_iter().flat_map(|table| &table.entries);
        keys.extend(entries.map(|(key, _)| (format!("{prefix}strategy.{}", key.name), key.place)));
    }
    keys
}

fn unknown_setting_error(message: String, place: InputLocation) -> Diagnostic {
    Diagnostic::error(code::UNKNOWN_KEY, message, place).help("run `rollproof show STRATEGY` to list its settings")
}

/// Reports an error for each strategy setting given on the command line that none of the compared strategies has.
fn reject_unknown_settings(variants: &[UnvalidatedVariant], last_non_cli_source: SourceId) {
    let used = variants.iter().flat_map(|draft| strategy_key_locations(&draft.root).into_keys()).collect_set();
    for draft in variants {
        for (path, place) in draft.description.ignored.iter().zip(&draft.ignored_key_locations) {
            if matches!(place, InputLocation::At(source, _) if *source > last_non_cli_source) && !used.contains(path) {
                let message = format!("none of the compared strategies has the setting `{path}`");
                draft.problems.report(unknown_setting_error(message, *place));
            }
        }
    }
}

/// Validates a variant, and then multiplies its request rates by `load_factor`.
fn build_variant(
    base: &Scenario,
    root: Table,
    problems: Diagnostics,
    load_factor: Option<f64>,
    sources: &Sources,
) -> Result<Scenario, ScenarioError> {
    let origin = |sources| ScenarioSources::new(sources, SCENARIO_FILE_SOURCE_ID, &base.name);
    let scenario = build_validated(root, origin(sources.clone()), problems.clone(), &base.own)?;
    let Some(times) = load_factor else { return Ok(scenario) };
    let (mut root, mut sources) = (scenario.origin.table.clone(), sources.clone());
    for setting in scaled_load_overrides(&scenario, times) {
        if let Some(change) = Override::parse(&setting, "--load", &mut sources, &problems) {
            presets::apply_override(&change, &mut root, &problems);
        }
    }
    build_validated(root, origin(sources), problems, &base.own)
}

/// Merges the problems of all invalid variants, without duplicates. If only some of the `variant_count` variants have a
/// problem, its message is prefixed with the name of the first such variant.
fn merge_variant_problems(errors: &[(String, Vec<Diagnostic>)], variant_count: usize) -> Diagnostics {
    let mut distinct: VecMap<(InputLocation, &str), (&Diagnostic, Vec<&str>)> = VecMap::new();
    for (name, problems) in errors {
        for problem in problems {
            distinct.entry((problem.place, &problem.message)).or_insert((problem, Vec::new())).1.push(name);
        }
    }
    let all = Diagnostics::new();
    for (problem, names) in distinct.into_values() {
        let message = match names.len() < variant_count {
            true => format!("variant `{}`: {}", names[0], problem.message),
            false => problem.message.clone(),
        };
        all.report(Diagnostic { message, ..problem.clone() });
    }
    all
}

/// Appends ` (2)`, ` (3)` and so on to repeated names and titles.
fn number_duplicates(cells: &mut [Cell]) {
    let mut names = VecMap::new();
    let mut titles = VecMap::new();
    for cell in cells {
        let number = repetition(&mut names, &cell.name);
        cell.name += &number;
        cell.label += &number;
        let number = repetition(&mut titles, &cell.title);
        cell.title += &number;
    }
}

/// Counts `text`, and returns its suffix. The first has none.
fn repetition(seen: &mut VecMap<String, usize>, text: &str) -> String {
    let count = seen.entry(text.to_owned()).or_default();
    *count += 1;
    if *count > 1 { format!(" ({count})") } else { String::new() }
}
