//! Writes each node pool's upgrade tool and rolling update settings, where they differ from the cluster-wide ones.

use super::{NodePool, strategies_share_tool_or_provider};
use crate::base::Collect;
use crate::import::output::tables::{ScenarioTable, TomlLine, UnsupportedField, toml_string};
use crate::strategy::per_pool::{PerPoolUpgradeTool, can_combine_strategies};

/// Settings that are always written per node pool, because in `[strategy]` they would apply to the control plane too.
const PER_POOL_ONLY_SETTINGS: [&str; 2] = ["drain_and_terminate", "node_drain_timeout"];

#[derive(Clone, Copy, Debug)]
pub(crate) struct DetectedAndChosenStrategy<'o> {
    pub(crate) detected: &'static str,
    /// The name of the upgrade strategy to simulate: the value of `--strategy`, or else `detected`. A node pool with a
    /// different upgrade tool keeps its own tool.
    pub(crate) chosen: &'o str,
}

/// Adds each node pool's upgrade settings to its TOML lines. A setting shared by all pools that use the cluster's
/// upgrade tool goes to the `strategy` table instead.
pub(crate) fn assign_pool_upgrade_settings(
    pools: &mut [NodePool],
    tools: DetectedAndChosenStrategy<'_>,
    strategy: &mut ScenarioTable,
) {
    let mut followers: Vec<(&mut NodePool, Vec<TomlLine>)> = Vec::new();
    for pool in pools {
        let own = pool_specific_upgrade_tool(pool, tools);
        let name = own.unwrap_or(tools.chosen);
        let settings = settings_supported_by_strategy(pool, name);
        match pool.upgrade_tool.as_ref().filter(|_| own.is_some()) {
            Some(tool) => {
                let name =
                    TomlLine { key: "name".to_owned(), value: toml_string(name), origin: tool.name.origin.clone() };
                pool.lines.extend(std::iter::once(name).chain(settings).map(prefix_key_with_strategy));
            }
            None => followers.push((pool, settings)),
        }
    }
    let mut shared = followers.first().map_or_else(Vec::new, |(_, settings)| settings.clone());
    shared.retain(|row| {
        let agrees =
            |settings: &[TomlLine]| settings.iter().any(|other| other.key == row.key && other.value == row.value);
        !PER_POOL_ONLY_SETTINGS.contains(&row.key.as_str()) && followers.iter().all(|(_, settings)| agrees(settings))
    });
    let is_own = |row: &TomlLine| !shared.iter().any(|other| other.key == row.key);
    for (pool, settings) in followers {
        pool.lines.extend(settings.into_iter().filter(is_own).map(prefix_key_with_strategy));
    }
    strategy.lines.retain(is_own);
    strategy.lines.extend(shared);
}

fn prefix_key_with_strategy(row: TomlLine) -> TomlLine {
    TomlLine { key: format!("strategy.{}", row.key), ..row }
}

/// Returns the node pool's upgrade tool if it differs from the cluster's. If the two tools cannot be simulated
/// together, reports the pool's tool as not simulated and returns `None`.
fn pool_specific_upgrade_tool(pool: &mut NodePool, tools: DetectedAndChosenStrategy<'_>) -> Option<&'static str> {
    let is_other_kops_release =
        |name: &str| name.starts_with("kops") && strategies_share_tool_or_provider(name, tools.detected);
    let own = pool
        .upgrade_tool_name()
        .filter(|own| *own != tools.detected && *own != tools.chosen && !is_other_kops_release(own))?;
    if can_combine_strategies(tools.chosen, own) {
        return Some(own);
    }
    let reason = format!(
        "node pool {} is upgraded by `{own}`, which cannot be simulated together with `{}`; the scenario uses the \
         latter for every pool",
        pool.name, tools.chosen
    );
    if let Some(location) = pool.defined_at {
        let setting = UnsupportedField::new("upgrade tool", reason, location);
        pool.report_unsimulated_setting(setting, &format!("run again with `--strategy {own}`"));
    }
    None
}

/// Returns the node pool's settings that the strategy `strategy_name` supports, and lists the others as not simulated.
fn settings_supported_by_strategy(pool: &mut NodePool, strategy_name: &str) -> Vec<TomlLine> {
    let Some(tool) =
        pool.upgrade_tool.as_ref().filter(|tool| strategies_share_tool_or_provider(tool.name.value, strategy_name))
    else {
        return Vec::new();
    };
    let keys = PerPoolUpgradeTool::find(strategy_name).map_or(&[][..], |tool| tool.per_pool_setting_keys);
    let (known, unknown): (Vec<TomlLine>, Vec<TomlLine>) =
        tool.setting_lines.iter().cloned().partition(|row| keys.contains(&row.key.as_str()));
    if let Some(location) = pool.defined_at.filter(|_| tool.name.value == strategy_name && !unknown.is_empty()) {
        let keys = unknown.iter().map(|row| row.key.as_str()).collect_vec();
        let reason = format!("strategy `{strategy_name}` has no setting for {}", keys.join(", "));
        pool.unsupported_fields.push(UnsupportedField::new("rolling update settings", reason, location));
    }
    known
}
