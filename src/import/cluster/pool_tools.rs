//! Writes each node pool's upgrade tool and rolling update settings, where they differ from the cluster-wide ones.

use super::pool::NodePool;
use crate::base::Collect;
use crate::base::words::listed;
use crate::config::table::value_of;
use crate::config::{self, CatalogEntry, Diagnostics, Reader, SettingValues, Severity, Table};
use crate::import::output::basis::Basis;
use crate::import::output::tables::{Origin, ScenarioTable, TomlLine, UnsupportedField};
use crate::strategy::catalog::{can_mix, check_settings};
use crate::strategy::entry::descriptor::{Descriptor, Platform};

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
        let settings = supported_settings(pool, name, strategy);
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
    // A setting may be valid only beside one that differs between the pools.
    if let Some(tool) = Descriptor::find(tools.chosen) {
        drop_rejected(&mut shared, tool.strategy.entry);
    }
    let is_own = |row: &TomlLine| !shared.iter().any(|other| other.key == row.key);
    for (pool, settings) in followers {
        pool.lines.extend(settings.into_iter().filter(is_own).map(nest_under_strategy));
    }
    strategy.lines.retain(is_own);
    strategy.lines.extend(shared);
}

fn nest_under_strategy(line: TomlLine) -> TomlLine {
    // The kind of a pool's definition shows its tool.
    let origin = line.origin.passed_on(Basis::Derived);
    TomlLine { key: format!("strategy.{}", line.key), value: line.value, origin }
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

/// Returns the node pool's settings that the strategy `name` supports. The others are listed as not simulated, or in
/// `table` as not used if they are those of another tool.
fn supported_settings(pool: &mut NodePool, name: &str, table: &mut ScenarioTable) -> Vec<TomlLine> {
    let Some(tool) = &pool.upgrade_tool else { return Vec::new() };
    let keys = Descriptor::find(name).map_or(&[][..], |tool| tool.pool_keys);
    if tool.name.value != name {
        return carry_over(&tool.setting_lines, name, keys, &format!("node pool {}", pool.name), table);
    }
    let (known, unknown): (Vec<TomlLine>, Vec<TomlLine>) =
        tool.setting_lines.iter().cloned().partition(|row| keys.contains(&row.key.as_str()));
    if let Some(location) = pool.defined_at.filter(|_| !unknown.is_empty()) {
        let keys = unknown.iter().map(|row| row.key.as_str()).collect_vec();
        let reason = format!("strategy `{name}` has no setting for {}", keys.join(", "));
        pool.unsupported_fields.push(UnsupportedField::new("rolling update settings", reason, location));
    }
    known
}

/// Returns those of another tool's `settings` that are among `keys`, and whose values the strategy `name` accepts.
/// Lists the other settings of `owner` in `table` as not used, unless they are only assumed.
pub(crate) fn carry_over(
    settings: &[TomlLine],
    name: &str,
    keys: &[&str],
    owner: &str,
    table: &mut ScenarioTable,
) -> Vec<TomlLine> {
    let mut kept = settings.iter().filter(|line| keys.contains(&line.key.as_str())).cloned().collect_vec();
    if let Some(tool) = Descriptor::find(name) {
        drop_rejected(&mut kept, tool.strategy.entry);
    }
    let dropped = settings.iter().filter(|line| !kept.contains(line) && matches!(line.origin, Origin::Taken(_)));
    let dropped = dropped.map(|line| line.key.as_str()).collect_vec();
    if !dropped.is_empty() {
        table.unused.push(format!("{} of {owner} (not applicable to {name})", listed(&dropped)));
    }
    kept
}

fn drop_rejected(lines: &mut Vec<TomlLine>, strategy: &'static CatalogEntry) {
    lines.retain(|line| read_settings(std::slice::from_ref(line), strategy).is_some());
    let Some(values) = read_settings(lines, strategy) else { return };
    for problem in check_settings(&values, 0).into_iter().filter(|problem| problem.severity == Severity::Error) {
        lines.retain(|line| line.key != problem.key);
    }
}

/// `None` if a value has the wrong type or range.
fn read_settings(lines: &[TomlLine], strategy: &'static CatalogEntry) -> Option<SettingValues> {
    let table =
        Table::of(lines.iter().map(|line| (line.key.as_str(), value_of(&line.value.to_string()))).collect_vec());
    let problems = Diagnostics::new();
    let mut reader = Reader::new(&table, &problems);
    let values = config::read(strategy, &mut reader);
    reader.abandon();
    (!problems.has_errors()).then_some(values)
}
