//! Reads the dimensions of a comparison grid from `[[variant]]`, `--strategies` and `--vary`.

use super::range::KeyRange;
use super::{Factor, GridRequest, MAX_VARIANTS, title};
use crate::base::Collect;
use crate::config::{Diagnostic, Diagnostics, InputLocation, Override, Sources, code};
use crate::scenario::commands::runbook::RunbookFile;
use crate::scenario::grid::variant::{VARIANT_TABLE_KEY, VariantOverride, VariantTable};
use crate::strategy::entry::descriptor::Descriptor;
use crate::strategy::runbook::RUNBOOK_STRATEGY;

/// The scenario key that names the upgrade strategy. Passing it to `--vary` is the same as `--strategies`.
const STRATEGY_NAME_KEY_PATH: &str = "strategy.name";

/// One dimension of a comparison grid, such as a `--vary` key with its values.
pub(super) struct ComparisonAxis {
    name: String,
    pub(super) values: Vec<ComparisonAxisValue>,
}

/// One value of a comparison axis, and the changes that it makes to the scenario.
pub(super) struct ComparisonAxisValue {
    value: String,
    pub(super) name: String,
    pub(super) label: String,
    title: String,
    pub(super) strategy: Option<String>,
    pub(super) changes: Vec<VariantOverride>,
}

impl ComparisonAxis {
    pub(super) fn to_name_and_value_list(&self) -> Factor {
        Factor { name: self.name.clone(), values: self.values.iter().map(|level| level.value.clone()).collect_vec() }
    }
}

impl ComparisonAxisValue {
    /// The title in a variant whose strategy is `tool`.
    pub(super) fn title_for(&self, tool: Option<&Descriptor>) -> String {
        let varied = self.name.split_once('=').filter(|(_, value)| *value == self.value);
        let no_limit = varied.zip(tool).and_then(|((path, value), tool)| title::of_no_limit(path, value, tool));
        no_limit.unwrap_or_else(|| self.title.clone())
    }

    fn named(name: &str, strategy: Option<String>, changes: Vec<VariantOverride>) -> Self {
        let name = name.to_owned();
        Self { value: name.clone(), label: name.clone(), title: name.clone(), name, strategy, changes }
    }
}

/// Reads what a comparison varies: `[[variant]]` tables, strategies and `--vary` keys. The axes are returned in the
/// order in which they are applied to the scenario. The result is meaningless if an error was reported.
pub(super) fn read_comparison_axes(
    variant_tables: Vec<VariantTable>,
    request: &GridRequest,
    sources: &mut Sources,
    problems: &Diagnostics,
) -> Vec<ComparisonAxis> {
    let error = |message: String, help: &str| {
        problems.report(Diagnostic::error(code::OVERRIDE, message, InputLocation::Nowhere).help(help));
    };
    let keys = read_varied_keys(&request.vary, &error);
    let varies_name = keys.iter().any(|(path, _)| *path == STRATEGY_NAME_KEY_PATH);
    let strategies = request.strategies.len() + request.runbooks.len();
    if varies_name && strategies > 0 {
        error(format!("`{STRATEGY_NAME_KEY_PATH}` is varied twice"), "use either --strategies or --vary strategy.name");
    }
    if varies_name || strategies > 0 {
        reject_variant_strategy(&variant_tables, problems);
    }
    let sizes = [variant_tables.len(), strategies].into_iter().chain(keys.iter().map(|(_, values)| values.len()));
    if !is_grid_size_within_limit(&sizes.filter(|size| *size > 0).collect_vec(), problems) {
        return Vec::new();
    }
    let of_table =
        |it: VariantTable| ComparisonAxisValue::named(&it.name, it.strategy.map(|(name, _)| name), it.changes);
    let of_strategy = |name: &String| ComparisonAxisValue::named(name, Some(name.clone()), Vec::new());
    let strategies = request.strategies.iter().map(of_strategy).chain(request.runbooks.iter().map(runbook_value));
    let variants = variant_tables.into_iter().map(of_table).collect_vec();
    let mut axes = vec![
        ComparisonAxis { name: VARIANT_TABLE_KEY.to_owned(), values: variants },
        ComparisonAxis { name: "strategy".to_owned(), values: strategies.collect_vec() },
    ];
    let paths = keys.iter().map(|(path, _)| *path).collect_vec();
    for (path, values) in &keys {
        let short = short_key(path, &paths);
        let levels =
            values.iter().map(|value| parse_vary_flag_value(path, short, value, sources, problems)).collect_vec();
        axes.push(ComparisonAxis { name: (*path).to_owned(), values: levels });
    }
    axes.retain(|axis| !axis.values.is_empty());
    axes
}

/// The path and the values of each `--vary` option. A range comes last, with its two ends.
fn read_varied_keys<'a>(options: &'a [String], error: &dyn Fn(String, &str)) -> Vec<(&'a str, Vec<String>)> {
    let mut keys: Vec<(&str, Vec<String>)> = Vec::new();
    let mut ranges = Vec::new();
    for option in options {
        let Some((path, values)) = option.split_once('=').map(|(path, values)| (path.trim(), values)) else {
            let help = "give a scenario key and a list of values, such as --vary app.web.replicas=2,4,8";
            error(format!("`--vary {option}` has no values"), help);
            continue;
        };
        if keys.iter().chain(&ranges).any(|(other, _)| *other == path) {
            error(format!("`{path}` is varied twice"), "list all of its values in one --vary option");
        } else if !KeyRange::is_meant(values) {
            keys.push((path, split_at_top_level_commas(values).into_iter().map(str::to_owned).collect_vec()));
        } else if let Some(range) = KeyRange::parse(path, values) {
            ranges.push((path, range.ends.map(|end| range.unit.text(end)).to_vec()));
        } else {
            error(format!("`--vary {option}` is not a valid range"), KeyRange::HELP);
        }
    }
    if ranges.len() > 1 {
        error("a comparison can search only one range".to_owned(), "list the values of the other keys, as in 2,4,8");
    }
    keys.extend(ranges);
    keys
}

fn parse_vary_flag_value(
    key_path: &str,
    short_key_path: &str,
    value: &str,
    sources: &mut Sources,
    problems: &Diagnostics,
) -> ComparisonAxisValue {
    let text = format!("{key_path}={value}");
    let strategy = (key_path == STRATEGY_NAME_KEY_PATH).then(|| value.trim_matches(['"', '\'']).to_owned());
    let parsed = Override::parse(&text, "--vary", sources, problems).filter(|_| strategy.is_none());
    let change = parsed.map(|parsed| VariantOverride { parsed, text: text.clone(), place: InputLocation::Nowhere });
    ComparisonAxisValue {
        value: value.to_owned(),
        label: format!("{short_key_path}={value}"),
        title: strategy.clone().unwrap_or_else(|| title::of_value(key_path, value)),
        strategy,
        changes: Vec::from_iter(change),
        name: text,
    }
}

fn runbook_value(runbook: &RunbookFile) -> ComparisonAxisValue {
    let text = format!("strategy.file={}", runbook.name);
    let change = |parsed| VariantOverride { parsed, text: text.clone(), place: InputLocation::Nowhere };
    let changes = runbook.to_scenario_overrides().map(change).into();
    let strategy = Some(RUNBOOK_STRATEGY.entry.name.to_owned());
    let value = ComparisonAxisValue::named(&runbook.name, strategy, changes);
    let file = runbook.name.rsplit('/').next().unwrap_or_default();
    ComparisonAxisValue { label: file.to_owned(), title: file.to_owned(), ..value }
}

/// Reports the first `[[variant]]` that sets a strategy. Call this if the command line varies the strategy too.
fn reject_variant_strategy(variant_tables: &[VariantTable], problems: &Diagnostics) {
    let Some((name, (_, place))) = variant_tables.iter().find_map(|it| Some((&it.name, it.strategy.as_ref()?))) else {
        return;
    };
    let message = format!("variant `{name}` selects a strategy, so the command line cannot vary the strategy too");
    let help = "omit --strategies, or ignore the scenario's variants with --set 'variant=[]'";
    problems.report(Diagnostic::error(code::VALUE, message, *place).help(help));
}

fn is_grid_size_within_limit(axis_lengths: &[usize], problems: &Diagnostics) -> bool {
    let total = axis_lengths.iter().fold(1_usize, |total, size| total.saturating_mul(*size));
    if total > MAX_VARIANTS {
        let product = axis_lengths.iter().map(usize::to_string).collect_vec().join(" x ");
        let message = format!("the grid has {product} variants, but a comparison is limited to {MAX_VARIANTS}");
        let help = "use fewer values, or vary the keys in separate comparisons";
        problems.report(Diagnostic::error(code::TOO_MUCH, message, InputLocation::Nowhere).help(help));
    }
    total <= MAX_VARIANTS
}

/// The last key of `path`, unless another of `all_paths` ends in the same key.
fn short_key<'p>(path: &'p str, all_paths: &[&str]) -> &'p str {
    let last = path.rsplit('.').next().unwrap_or(path);
    let is_unique = all_paths.iter().filter(|other| other.rsplit('.').next() == Some(last)).count() == 1;
    if is_unique && !last.contains(['"', '\'']) { last } else { path }
}

fn split_at_top_level_commas(values: &str) -> Vec<&str> {
    let (mut parts, mut start, mut depth, mut quote) = (Vec::new(), 0, 0_u32, None);
    for (at, c) in values.char_indices() {
        match (c, quote) {
            ('"' | '\'', None) => quote = Some(c),
            (c, Some(open)) if c == open => quote = None,
            ('[' | '{', None) => depth += 1,
            (']' | '}', None) => depth = depth.saturating_sub(1),
            (',', None) if depth == 0 => {
                parts.push(values[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(values[start..].trim());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_split_at_commas_outside_quotes_and_brackets() {
        assert_eq!(split_at_top_level_commas("2, 4"), ["2", "4"]);
        assert_eq!(
            split_at_top_level_commas(r#""a,b",{ x = 1, y = 2 },[1,2]"#),
            [r#""a,b""#, "{ x = 1, y = 2 }", "[1,2]"]
        );
    }

    #[test]
    fn key_path_is_shortened_only_if_it_stays_unambiguous() {
        let paths = ["app.*.pre_stop", "strategy.max_unavailable", "app.web.pdb.max_unavailable"];
        assert_eq!(paths.map(|path| short_key(path, &paths)), ["pre_stop", paths[1], paths[2]]);
    }
}
