//! `[node_pool.strategy]`: a node pool's own rolling update settings, or its own upgrade tool.

use serde_json::{Map, Value as Json, json};

use super::strategy::SelectedStrategy;
use crate::base::words::listed;
use crate::base::{Collect, Id};
use crate::config::manual::closed_object_schema;
use crate::config::{
    Diagnostic, Diagnostics, InputLocation, Item, SettingValues, SourceId, Table, Value, ValueKind, code, nearest,
    resolved,
};
use crate::scenario::defaults::cloud::strategy_name;
use crate::scenario::loading::added_workloads::WorkloadSource;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::platform::pool::ParsedPool;
use crate::scenario::settings::json_schema::json_schema_properties;
use crate::strategy::catalog::{can_mix, pool_tools};
use crate::strategy::entry::descriptor::Descriptor;
use crate::strategy::layers::per_pool::PoolStrategy;
use crate::world::ids::PoolId;

/// A parsed `[node_pool.strategy]` table, before it inherits from `[strategy]`.
pub(crate) struct ParsedPoolStrategy {
    pub(crate) tool: &'static Descriptor,
    values: SettingValues,
}

impl ParsedPoolStrategy {
    /// The node pool's upgrade settings. If the pool is upgraded by the same tool as the rest of the cluster, it
    /// inherits the values that it does not set from `[strategy]`.
    pub(crate) fn effective_settings(&self, cluster_strategy: &SelectedStrategy) -> SettingValues {
        if self.tool.name() == cluster_strategy.name() {
            self.values.with_unset_values_from(&cluster_strategy.values)
        } else {
            self.values.clone()
        }
    }
}

/// Reads a pool's `strategy` table, if it has one. `is_upgraded` is the pool's `upgrade` key.
pub(crate) fn read_pool_strategy(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    is_upgraded: bool,
) -> Option<ParsedPoolStrategy> {
    let mut reader = item.table()?;
    let name = reader.optional("name");
    let Some(tool) = select_pool_upgrade_tool(ctx, item, &name) else {
        reader.abandon();
        return None;
    };
    let keys = tool.pool_keys;
    let values = SettingValues::read_subset(tool.strategy.entry, keys, &mut reader);
    reader.finish();
    if !is_upgraded {
        let message = format!("`{}` has no effect: the node pool has `upgrade = false`", item.path());
        ctx.problems.report(Diagnostic::warning(code::VALUE, message, item.place()));
    }
    ctx.resolved_toml.write_table_header("[node_pool.strategy]");
    if name.is_given() {
        ctx.resolved_toml.write_string("name", tool.name());
    }
    let inherits = ctx.strategy.as_deref() == Some(tool.name());
    for (setting, line) in tool.strategy.entry.settings.iter().zip(resolved(&values)) {
        if !keys.contains(&setting.key) {
            continue;
        }
        match inherits && values.location(setting.key).is_none() {
            true => ctx.resolved_toml.write_line(&format!("# {}: as in [strategy]", setting.key)),
            false => ctx.resolved_toml.write_line(&line),
        }
    }
    Some(ParsedPoolStrategy { tool, values })
}

/// Returns the upgrade tool for a node pool that has its own `strategy` table. Reports an error if that tool cannot be
/// combined with the cluster-wide `[strategy]`.
fn select_pool_upgrade_tool(ctx: &ReadContext<'_>, table: &Item<'_>, name: &Item<'_>) -> Option<&'static Descriptor> {
    // Return without an error if `strategy.name` is missing or unknown: the reader of `[strategy]` reports that.
    let strategy = ctx.custom_catalog.find_strategy(ctx.strategy.as_deref()?).ok()?;
    let Some(cluster) = pool_tools().into_iter().find(|tool| std::ptr::eq(tool.strategy, strategy)) else {
        let message =
            format!("strategy `{}` cannot upgrade one node pool differently from the others", strategy.entry.name);
        let tools = format_tool_names(pool_tools().into_iter());
        let help = format!("remove `{}`, or use one of these strategies: {tools}", table.path());
        ctx.problems.report(Diagnostic::error(code::VALUE, message, table.place()).help(help));
        return None;
    };
    if !name.is_given() {
        return Some(cluster);
    }
    let given = name.string()?;
    let accepted = || pool_tools().into_iter().filter(|tool| cluster.accepts(tool));
    if let Some(tool) = accepted().find(|tool| tool.name() == given) {
        return Some(tool);
    }
    let cluster_tool = cluster.name();
    let choices = format!("with `{cluster_tool}`, a node pool can use {}", format_tool_names(accepted()));
    let problem = if ctx.custom_catalog.find_strategy(given).is_ok() {
        let message =
            format!("a node pool upgraded by `{given}` cannot be simulated in a cluster upgraded by `{cluster_tool}`");
        Diagnostic::error(code::VALUE, message, name.place()).help(choices)
    } else {
        let meant = nearest(given, accepted().map(Descriptor::name));
        let help = meant.map_or(choices, |meant| format!("did you mean `{meant}`?"));
        Diagnostic::error(code::UNKNOWN_CHOICE, format!("unknown strategy `{given}`"), name.place()).help(help)
    };
    ctx.problems.report(problem);
    None
}

fn format_tool_names<'t>(tools: impl Iterator<Item = &'t Descriptor>) -> String {
    tools.map(|tool| format!("`{}`", tool.name())).collect_vec().join(", ")
}

/// The strategies of the node pools that have their own `strategy` table.
pub(crate) fn collect(pools: &[ParsedPool], strategy: &SelectedStrategy) -> Vec<PoolStrategy> {
    let own = |(index, pool): (usize, &ParsedPool)| {
        let own = pool.strategy.as_ref()?;
        let is_own = |key: &&str| own.tool.name() != strategy.name() || own.values.location(key).is_some();
        Some(PoolStrategy {
            pool: PoolId::from_index(index),
            tool: own.tool,
            values: own.effective_settings(strategy),
            keys: own.tool.pool_keys.iter().copied().filter(is_own).collect_vec(),
        })
    };
    pools.iter().enumerate().filter_map(own).collect_vec()
}

/// Adapts each node pool's `strategy` table when the cluster's strategy changes from `old` to `new`. A pool keeps its
/// own upgrade tool if that works with `new`. Otherwise it loses, with a warning, the settings that `new` lacks.
pub(crate) fn adapt_pools(root: &mut Table, old: Option<&str>, new: &str, problems: &Diagnostics) {
    for pool in root.tables_in_array_mut("node_pool").filter(|_| old != Some(new)) {
        pool.entries.retain_mut(|(key, value)| match &mut value.kind {
            ValueKind::Table(table) if key.name == "strategy" => drop_unsupported_keys(table, old, new, problems),
            _ => true,
        });
    }
}

/// Drops the keys of a pool's `strategy` table that do not work with `new_strategy`. Returns whether the table still
/// has any keys.
fn drop_unsupported_keys(
    table: &mut Table,
    old_strategy: Option<&str>,
    new_strategy: &str,
    problems: &Diagnostics,
) -> bool {
    let own = table.get("name").and_then(Value::as_str).filter(|name| Some(*name) != old_strategy).map(str::to_owned);
    if own.as_deref().is_some_and(|own| can_mix(new_strategy, own)) {
        return true;
    }
    let keys = Descriptor::find(new_strategy).map_or(&[][..], |tool| tool.pool_keys);
    table.entries.retain(|(key, _)| {
        let name = key.name.as_str();
        let is_known = pool_tools().into_iter().any(|tool| tool.pool_keys.contains(&name));
        let message = match &own {
            Some(own) if name == "name" => format!(
                "this node pool is upgraded by `{new_strategy}`, because `{own}` cannot be simulated together with it"
            ),
            None if name == "name" => return false,
            // Keep the keys that `new_strategy` supports per node pool. Also keep keys that no upgrade tool supports,
            // such as typos, so that they are later reported as unknown.
            _ if keys.contains(&name) || !is_known => return true,
            _ => format!(
                "`node_pool.strategy.{name}` is ignored: strategy `{new_strategy}` has no such node pool setting"
            ),
        };
        problems.report(Diagnostic::warning(code::UNKNOWN_KEY, message, key.place));
        false
    });
    !table.entries.is_empty()
}

/// Lets each `strategy.KEY` from an option take effect in the node pools, or says where it has none.
pub(in crate::scenario) fn apply_options(root: &mut Table, source: WorkloadSource, problems: &Diagnostics) {
    match source {
        WorkloadSource::Manifests => override_imported_pools(root),
        WorkloadSource::Scenario => warn_of_ignored_options(root, problems),
    }
}

/// Replaces the values that the import gave to node pools. A pool's value from an option stays.
fn override_imported_pools(root: &mut Table) {
    let options = options(root);
    let shared = strategy_name(root).map(str::to_owned);
    for pool in root.tables_in_array_mut("node_pool") {
        let Some(own) = pool.child_table_mut("strategy") else { continue };
        let name = own.get("name").and_then(Value::as_str).filter(|name| Some(*name) != shared.as_deref());
        let other_tool = name.and_then(Descriptor::find);
        for (key, value) in options.iter().filter(|(key, _)| !own.get(key).is_some_and(is_option)).collect_vec() {
            own.entries.retain(|(known, _)| known.name != *key);
            // Another tool inherits nothing. Its copy has no location, so that a later option replaces it again.
            if other_tool.is_some_and(|tool| tool.pool_keys.contains(&key.as_str())) {
                own.set(key, value.kind.clone());
            }
        }
    }
}

/// In a scenario file, a pool's own table takes precedence.
fn warn_of_ignored_options(root: &Table, problems: &Diagnostics) {
    for (key, value) in options(root) {
        let pools = root.tables_in_array("node_pool").filter(|pool| states(pool, &key));
        let names = pools.filter_map(|pool| pool.get("name")?.as_str()).collect_vec();
        let Some(first) = names.first() else { continue };
        let pools = if names.len() == 1 { "node pool" } else { "node pools" };
        let message = format!("`strategy.{key}` has no effect on {pools} {}, whose own value wins", listed(&names));
        let help = format!("set `node_pool.{first}.strategy.{key}` too");
        let is_unused = names.len() == root.tables_in_array("node_pool").filter(|pool| is_upgraded(pool)).count();
        let problem = if is_unused { Diagnostic::error } else { Diagnostic::warning };
        problems.report(problem(code::OVERRIDE, message, value.place).help(help));
    }
}

fn is_upgraded(pool: &Table) -> bool {
    pool.get("upgrade").and_then(Value::as_bool) != Some(false)
}

/// Whether the scenario's own text gives the node pool a value for `key`.
fn states(pool: &Table, key: &str) -> bool {
    pool.child_table("strategy").and_then(|own| own.get(key)).is_some_and(|value| !is_option(value))
}

/// The settings of `[strategy]` that come from `--set` or `--vary`.
fn options(root: &Table) -> Vec<(String, Value)> {
    let entries = root.child_table("strategy").into_iter().flat_map(|table| &table.entries);
    let options = entries.filter(|(key, value)| key.name != "name" && is_option(value));
    options.map(|(key, value)| (key.name.clone(), value.clone())).collect_vec()
}

/// Whether the value is from the command line. The scenario's own text is always the first source.
fn is_option(value: &Value) -> bool {
    matches!(value.place, InputLocation::At(source, _) if source != SourceId(0))
}

/// The JSON Schema of `[node_pool.strategy]`. It allows the keys of all strategies, because the table need not name
/// one.
pub(crate) fn pool_strategy_json_schema() -> Json {
    let mut all = Map::new();
    for tool in pool_tools() {
        for (key, mut schema) in json_schema_properties(tool.strategy.entry) {
            if !tool.pool_keys.contains(&key.as_str()) {
                continue;
            }
            let tools = pool_tools().into_iter().filter(|tool| tool.pool_keys.contains(&key.as_str()));
            let tools = format_tool_names(tools);
            if let Some(fields) = schema.as_object_mut() {
                fields.remove("default");
                let setting = tool.strategy.entry.settings.iter().find(|setting| setting.key == key);
                let about = setting.map_or("", |setting| setting.about);
                let name = tool.name();
                let about = format!("Per-pool setting, available with {tools}. With strategy `{name}`: {about}");
                fields.insert("description".to_owned(), json!(about));
            }
            all.entry(key).or_insert(schema);
        }
    }
    let tools = pool_tools().into_iter().map(Descriptor::name).collect_vec();
    let about = "The tool that upgrades this node pool. Defaults to strategy.name.";
    all.insert("name".to_owned(), json!({ "type": "string", "enum": tools, "description": about }));
    let mut schema = closed_object_schema(&Json::Object(all), &[]);
    schema["description"] = json!("The node pool's own upgrade tool or rolling settings, which override [strategy].");
    schema
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::SettingKind;
    use crate::scenario::loading::load::{Scenario, parse_from};
    use crate::scenario::loading::problems::ScenarioError;

    const VALUES: [&str; 11] = ["2", "3", "110", "120", "true", "false", "'20m'", "'10m'", "'2h'", "'50%'", "'25%'"];

    /// A scenario whose two node pools have these `strategy` tables.
    fn parse(source: WorkloadSource, tool: &str, pools: [&str; 2], sets: &[String]) -> Result<Scenario, ScenarioError> {
        let [a, b] = pools;
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.33.4', to = '1.34.2' }}\nstrategy.name = '{tool}'\n\
             node_pool = [{{ name = 'a', count = 3, strategy = {{ {a} }} }}, \
             {{ name = 'b', count = 3, strategy = {{ {b} }} }}]"
        );
        parse_from(source, "pools.toml", &text, (sets, None), &Default::default())
    }

    /// Each pool's line for `key`, without its comment.
    fn settings(scenario: &Scenario, key: &str) -> Vec<String> {
        let lines = scenario.plan.pool_strategies.iter().flat_map(|pool| resolved(&pool.values));
        let own = lines.filter(|line| line.starts_with(&format!("{key} =")));
        own.map(|line| line.split("  #").next().unwrap().to_owned()).collect_vec()
    }

    /// Two assignments of `key` that the tool accepts.
    fn assignments(tool: &Descriptor, key: &str) -> [String; 2] {
        let setting = tool.strategy.entry.settings.iter().find(|setting| setting.key == key).unwrap();
        let choices = if let SettingKind::Choice(names) = setting.kind { names } else { &[] };
        let values = choices.iter().map(|name| format!("'{name}'")).chain(VALUES.map(str::to_owned));
        let lines = values.map(|value| format!("{key} = {value}"));
        let mut valid = lines.filter(|line| parse(WorkloadSource::Manifests, tool.name(), [line, line], &[]).is_ok());
        [(); 2].map(|()| valid.next().unwrap_or_else(|| panic!("{} has no value for {key}", tool.name())))
    }

    #[test]
    fn an_option_changes_every_setting_of_imported_pools_that_differ() {
        for tool in pool_tools() {
            for key in tool.pool_keys {
                let [a, b] = assignments(tool, key);
                let imported = |pools, sets: &[String]| parse(WorkloadSource::Manifests, tool.name(), pools, sets);
                for line in [&a, &b] {
                    let stated = imported([line, line], &[]).unwrap();
                    let changed = imported([&a, &b], &[format!("strategy.{}", line.replace(' ', ""))]);
                    // An option without effect is refused, where a file has a gap.
                    assert_eq!(changed.is_ok(), stated.gaps.is_empty(), "{}: {line}", tool.name());
                    let Ok(changed) = changed else { continue };
                    let expected = settings(&stated, key);
                    assert_eq!(expected.len(), 2);
                    assert_eq!(settings(&changed, key), expected, "{}", tool.name());
                }
            }
        }
    }

    #[test]
    fn an_option_that_only_one_pool_uses_is_accepted() {
        let pools = ["max_surge = 0", "max_surge = 1"];
        let scenario =
            parse(WorkloadSource::Scenario, "aks-rolling", pools, &["strategy.max_unavailable=1".to_owned()]);
        assert_eq!(scenario.unwrap().gaps, []);
    }

    #[test]
    fn an_option_for_one_pool_wins_in_any_order() {
        let mut sets = ["node_pool.a.strategy.max_surge=5", "strategy.max_surge=4"].map(str::to_owned);
        for _ in 0..2 {
            let scenario = parse(WorkloadSource::Manifests, "aks-rolling", ["max_surge = 1", "max_surge = 2"], &sets);
            assert_eq!(settings(&scenario.unwrap(), "max_surge"), ["max_surge = 5", "max_surge = 4"]);
            sets.reverse();
        }
    }

    #[test]
    fn a_pool_of_a_scenario_file_keeps_its_value_and_is_named() {
        let sets = ["strategy.max_surge=4".to_owned()];
        let scenario = parse(WorkloadSource::Scenario, "aks-rolling", ["", "max_surge = 2"], &sets).unwrap();
        assert_eq!(settings(&scenario, "max_surge"), ["max_surge = 4", "max_surge = 2"]);
        let warnings = scenario.warnings.messages().collect_vec();
        assert_eq!(warnings, ["`strategy.max_surge` has no effect on node pool b, whose own value wins"]);
    }
}
