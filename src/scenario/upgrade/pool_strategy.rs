//! `[node_pool.strategy]`: a node pool's own rolling update settings, or its own upgrade tool.

use serde_json::{Map, Value as Json, json};

use super::strategy::SelectedStrategy;
use crate::base::{Collect, Id};
use crate::config::{Diagnostic, Diagnostics, Item, SettingValues, Table, Value, ValueKind, code, nearest, resolved};
use crate::scenario::context::{ReadContext, closed_object_schema, json_schema_properties};
use crate::scenario::platform::pool::ParsedPool;
use crate::strategy::Actor;
use crate::strategy::per_pool::{
    NodePoolUpgradeConfig, PER_POOL_UPGRADE_TOOLS, StrategyWithNodePoolOverrides, is_pool_strategy_allowed_in_cluster,
};
use crate::world::ids::PoolId;

/// A parsed `[node_pool.strategy]` table, before it inherits from `[strategy]`.
pub(crate) struct ParsedPoolStrategy {
    tool: &'static StrategyWithNodePoolOverrides,
    values: SettingValues,
}

impl ParsedPoolStrategy {
    /// The node pool's upgrade settings. If the pool is upgraded by the same tool as the rest of the cluster, it
    /// inherits the values that it does not set from `[strategy]`.
    pub(crate) fn effective_settings(&self, cluster_strategy: &SelectedStrategy) -> SettingValues {
        if self.tool.strategy_name() == cluster_strategy.name() {
            self.values.with_unset_values_from(&cluster_strategy.values)
        } else {
            self.values.clone()
        }
    }
}

/// The upgrade tools and settings of the node pools that override `[strategy]`.
#[derive(Clone, Debug)]
pub(crate) struct PoolStrategies {
    cluster_tool: &'static StrategyWithNodePoolOverrides,
    pools: Vec<NodePoolUpgradeConfig>,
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
    let keys = tool.per_pool_setting_keys;
    let values = SettingValues::read_given_keys_and_default_the_rest(tool.strategy.entry, keys, &mut reader);
    reader.finish();
    if !is_upgraded {
        let message = format!("`{}` has no effect: the node pool has `upgrade = false`", item.path());
        ctx.problems.report(Diagnostic::warning(code::VALUE, message, item.place()));
    }
    ctx.resolved_toml.write_table_header("[node_pool.strategy]");
    if name.is_given() {
        ctx.resolved_toml.write_string("name", tool.strategy_name());
    }
    let inherits = ctx.strategy.as_deref() == Some(tool.strategy_name());
    for (setting, line) in tool.strategy.entry.settings.iter().zip(resolved(&values)) {
        if !keys.contains(&setting.key) {
            continue;
        }
        match inherits && values.given(setting.key).is_none() {
            true => ctx.resolved_toml.write_line(&format!("# {}: as in [strategy]", setting.key)),
            false => ctx.resolved_toml.write_line(&line),
        }
    }
    Some(ParsedPoolStrategy { tool, values })
}

/// Returns the upgrade tool for a node pool that has its own `strategy` table. Reports an error if that tool cannot be
/// combined with the cluster-wide `[strategy]`.
fn select_pool_upgrade_tool(
    ctx: &ReadContext<'_>,
    table: &Item<'_>,
    name: &Item<'_>,
) -> Option<&'static StrategyWithNodePoolOverrides> {
    // Return without an error if `strategy.name` is missing or unknown: the reader of `[strategy]` reports that.
    let strategy = ctx.custom_catalog.find_strategy(ctx.strategy.as_deref()?).ok()?;
    let Some(cluster) = PER_POOL_UPGRADE_TOOLS.iter().find(|tool| std::ptr::eq(tool.strategy, strategy)) else {
        let message =
            format!("strategy `{}` cannot upgrade one node pool differently from the others", strategy.entry.name);
        let tools = backticked_upgrade_tool_names(PER_POOL_UPGRADE_TOOLS.iter());
        let help = format!("remove `{}`, or use one of these strategies: {tools}", table.path());
        ctx.problems.report(Diagnostic::error(code::VALUE, message, table.place()).help(help));
        return None;
    };
    if !name.is_given() {
        return Some(cluster);
    }
    let given = name.string()?;
    let accepted = || PER_POOL_UPGRADE_TOOLS.iter().filter(|tool| cluster.can_combine_with(tool));
    if let Some(tool) = accepted().find(|tool| tool.strategy_name() == given) {
        return Some(tool);
    }
    let cluster_tool = cluster.strategy_name();
    let choices = format!("with `{cluster_tool}`, a node pool can use {}", backticked_upgrade_tool_names(accepted()));
    let problem = if ctx.custom_catalog.find_strategy(given).is_ok() {
        let message =
            format!("a node pool upgraded by `{given}` cannot be simulated in a cluster upgraded by `{cluster_tool}`");
        Diagnostic::error(code::VALUE, message, name.place()).help(choices)
    } else {
        let meant = nearest(given, accepted().map(StrategyWithNodePoolOverrides::strategy_name));
        let help = meant.map_or(choices, |meant| format!("did you mean `{meant}`?"));
        Diagnostic::error(code::UNKNOWN_CHOICE, format!("unknown strategy `{given}`"), name.place()).help(help)
    };
    ctx.problems.report(problem);
    None
}

fn backticked_upgrade_tool_names<'t>(tools: impl Iterator<Item = &'t StrategyWithNodePoolOverrides>) -> String {
    tools.map(|tool| format!("`{}`", tool.strategy_name())).collect_vec().join(", ")
}

impl PoolStrategies {
    /// Collects the node pools' own upgrade strategies. `None` if no pool has a `strategy` table.
    pub(crate) fn from_pools(pools: &[ParsedPool], strategy: &SelectedStrategy) -> Option<PoolStrategies> {
        let cluster = StrategyWithNodePoolOverrides::find(strategy.name())?;
        let own = |(index, pool): (usize, &ParsedPool)| {
            let own = pool.strategy.as_ref()?;
            Some(NodePoolUpgradeConfig {
                pool: PoolId::from_index(index),
                upgrade_tool: own.tool,
                setting_values: own.effective_settings(strategy),
            })
        };
        let pools = pools.iter().enumerate().filter_map(own).collect_vec();
        (!pools.is_empty()).then_some(PoolStrategies { cluster_tool: cluster, pools })
    }

    /// Builds the simulated upgrade tool, configured with each node pool's own settings. Returns `None` if `strategy`
    /// is no longer the upgrade strategy for which those settings were read.
    pub(crate) fn build_per_pool_upgrade_tool(&self, strategy: &SelectedStrategy) -> Option<Box<dyn Actor>> {
        std::ptr::eq(self.cluster_tool.strategy, strategy.entry)
            .then(|| self.cluster_tool.build_actor(&strategy.values, &self.pools))
    }
}

/// Adapts each node pool's `strategy` table when the cluster's strategy changes from `old` to `new`. A pool keeps its
/// own upgrade tool if that works with `new`. Otherwise it loses, with a warning, the settings that `new` lacks.
pub(crate) fn adapt_pools_to_new_strategy(root: &mut Table, old: Option<&str>, new: &str, problems: &Diagnostics) {
    for pool in root.tables_in_array_mut("node_pool").filter(|_| old != Some(new)) {
        pool.entries.retain_mut(|(key, value)| match &mut value.kind {
            ValueKind::Table(table) if key.name == "strategy" => {
                drop_pool_keys_new_strategy_lacks(table, old, new, problems)
            }
            _ => true,
        });
    }
}

/// Drops the keys of a pool's `strategy` table that do not work with `new_strategy`. Returns whether the table still
/// has any keys.
fn drop_pool_keys_new_strategy_lacks(
    table: &mut Table,
    old_strategy: Option<&str>,
    new_strategy: &str,
    problems: &Diagnostics,
) -> bool {
    let own = table.get("name").and_then(Value::as_str).filter(|name| Some(*name) != old_strategy).map(str::to_owned);
    if own.as_deref().is_some_and(|own| is_pool_strategy_allowed_in_cluster(new_strategy, own)) {
        return true;
    }
    let keys = StrategyWithNodePoolOverrides::find(new_strategy).map_or(&[][..], |tool| tool.per_pool_setting_keys);
    table.entries.retain(|(key, _)| {
        let name = key.name.as_str();
        let is_known = PER_POOL_UPGRADE_TOOLS.iter().any(|tool| tool.per_pool_setting_keys.contains(&name));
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

/// The JSON Schema of `[node_pool.strategy]`. It allows the keys of all strategies, because the table need not name
/// one.
pub(crate) fn pool_strategy_json_schema() -> Json {
    let mut all = Map::new();
    for tool in PER_POOL_UPGRADE_TOOLS {
        for (key, mut schema) in json_schema_properties(tool.strategy.entry) {
            if !tool.per_pool_setting_keys.contains(&key.as_str()) {
                continue;
            }
            let tools = PER_POOL_UPGRADE_TOOLS.iter().filter(|tool| tool.per_pool_setting_keys.contains(&key.as_str()));
            let tools = backticked_upgrade_tool_names(tools);
            if let Some(fields) = schema.as_object_mut() {
                fields.remove("default");
                let setting = tool.strategy.entry.settings.iter().find(|setting| setting.key == key);
                let about = setting.map_or("", |setting| setting.about);
                let name = tool.strategy_name();
                let about = format!("Per-pool setting, available with {tools}. With strategy `{name}`: {about}");
                fields.insert("description".to_owned(), json!(about));
            }
            all.entry(key).or_insert(schema);
        }
    }
    let tools = PER_POOL_UPGRADE_TOOLS.iter().map(StrategyWithNodePoolOverrides::strategy_name).collect_vec();
    let about = "The tool that upgrades this node pool. Defaults to strategy.name.";
    all.insert("name".to_owned(), json!({ "type": "string", "enum": tools, "description": about }));
    let mut schema = closed_object_schema(Json::Object(all), &[]);
    schema["description"] = json!("The node pool's own upgrade tool or rolling settings, which override [strategy].");
    schema
}
