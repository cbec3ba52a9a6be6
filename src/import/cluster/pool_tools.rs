//! Writes each node pool's upgrade tool and rolling update settings, where they differ from the cluster-wide ones.

use super::{NodePool, are_same_family};
use crate::base::Collect;
use crate::import::output::tables::{ScenarioTable, TomlLine, UnsupportedField};
use crate::strategy::catalog::can_mix;
use crate::strategy::descriptor::{Descriptor, Platform};

/// Settings that are always written per node pool, because in `[strategy]` they would apply to the control plane too.
const PER_POOL_KEYS: [&str; 2] = ["drain_and_terminate", "node_drain_timeout"];

#[derive(Clone, Copy, Debug)]
pub(crate) struct DetectedAndChosenUpgradeStrategy<'o> {
    pub(crate) detected: &'static str,
    /// The name of the upgrade strategy to simulate: the value of `--strategy`, or else `detected`. A node pool with a
    /// different upgrade tool keeps its own tool.
    pub(crate) chosen: &'o str,
}

/// Adds each node pool's upgrade settings to its TOML lines. A setting shared by all pools that use the cluster's
/// upgrade tool goes to the `strategy` table instead.
pub(crate) fn assign_upgrade_settings(
    pools: &mut [NodePool],
    tools: DetectedAndChosenUpgradeStrategy<'_>,
    strategy: &mut ScenarioTable,
) {
    let mut followers: Vec<(&mut NodePool, Vec<TomlLine>)> = Vec::new();
    for pool in pools.iter_mut().filter(|pool| pool.left_out_at.is_none()) {
        let own = tool_override(pool, tools);
        let name = own.unwrap_or(tools.chosen);
        let settings = supported_settings(pool, name);
        match pool.upgrade_tool.as_ref().filter(|_| own.is_some()) {
            Some(tool) => {
                let name = TomlLine::new("name", name, tool.name.origin.clone());
                pool.lines.extend(std::iter::once(name).chain(settings).map(nest_under_strategy));
            }
            None => followers.push((pool, settings)),
        }
    }
    let mut shared = followers.first().map_or_else(Vec::new, |(_, settings)| settings.clone());
    shared.retain(|row| {
        let agrees =
            |settings: &[TomlLine]| settings.iter().any(|other| other.key == row.key && other.value == row.value);
        !PER_POOL_KEYS.contains(&row.key.as_str()) && followers.iter().all(|(_, settings)| agrees(settings))
    });
    let is_own = |row: &TomlLine| !shared.iter().any(|other| other.key == row.key);
    for (pool, settings) in followers {
        pool.lines.extend(settings.into_iter().filter(is_own).map(nest_under_strategy));
    }
    strategy.lines.retain(is_own);
    strategy.lines.extend(shared);
}

fn nest_under_strategy(line: TomlLine) -> TomlLine {
    TomlLine { key: format!("strategy.{}", line.key), ..line }
}

/// Returns the node pool's upgrade tool if it differs from the cluster's. If the two tools cannot be simulated
/// together, reports the pool's tool as not simulated and returns `None`.
fn tool_override(pool: &mut NodePool, cluster_strategy: DetectedAndChosenUpgradeStrategy<'_>) -> Option<&'static str> {
    let DetectedAndChosenUpgradeStrategy { detected, chosen } = cluster_strategy;
    let is_other_kops_release = |name: &str| [name, detected].map(Platform::of) == [Platform::Kops; 2];
    let own =
        pool.upgrade_tool_name().filter(|own| *own != detected && *own != chosen && !is_other_kops_release(own))?;
    if can_mix(chosen, own) {
        return Some(own);
    }
    let reason = format!(
        "node pool {} is upgraded by `{own}`, which cannot be simulated together with `{}`; the scenario uses the \
         latter for every pool",
        pool.name, chosen
    );
    if let Some(location) = pool.defined_at {
        let setting = UnsupportedField::new("upgrade tool", reason, location);
        pool.report_unsimulated_setting(setting, &format!("run again with `--strategy {own}`"));
    }
    None
}

/// Returns the node pool's settings that the strategy `strategy_name` supports, and lists the others as not simulated.
fn supported_settings(pool: &mut NodePool, strategy_name: &str) -> Vec<TomlLine> {
    let tool = pool.upgrade_tool.as_ref().filter(|tool| are_same_family(tool.name.value, strategy_name));
    let Some(tool) = tool else { return Vec::new() };
    let keys = Descriptor::find(strategy_name).map_or(&[][..], |tool| tool.pool_keys);
    let (known, unknown): (Vec<TomlLine>, Vec<TomlLine>) =
        tool.setting_lines.iter().cloned().partition(|row| keys.contains(&row.key.as_str()));
    if let Some(location) = pool.defined_at.filter(|_| tool.name.value == strategy_name && !unknown.is_empty()) {
        let keys = unknown.iter().map(|row| row.key.as_str()).collect_vec();
        let reason = format!("strategy `{strategy_name}` has no setting for {}", keys.join(", "));
        pool.unsupported_fields.push(UnsupportedField::new("rolling update settings", reason, location));
    }
    known
}
