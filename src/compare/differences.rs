//! Finds what differs between variants although the user did not vary it.

use std::collections::BTreeMap;

use serde::Serialize;

use super::summary::VariantRuns;
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::config::printed::printed_value;
use crate::config::{Diagnostics, Sources, Table, Value, ValueKind, parse};
use crate::scenario::loading::load::{self, Scenario};

/// The top-level tables of a scenario's TOML file that describe the cluster, its node pools and its workloads.
const INFRASTRUCTURE_TOML_TABLES: [&str; 3] = ["cluster", "node_pool", "app"];
/// The keys that mark a table as a probability distribution, which is compared as a single value.
const DISTRIBUTION_KEYS: [&str; 4] = ["fixed", "uniform", "exponential", "lognormal"];

/// Why a setting differs between variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DifferenceKind {
    /// The scenario does not specify the setting, and the setting's default depends on the strategy.
    Default,
    /// The upgrade strategies of some compared variants ignore this scenario setting, so it affects only the others.
    Ignored,
}

/// A setting that differs between variants although the user did not vary it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SettingDifference {
    /// The setting's path. `*` stands for all node pools or workloads that have the setting.
    pub key: String,
    /// Why the setting differs between the compared variants: their defaults differ, or some of them ignore it.
    pub kind: DifferenceKind,
    /// The setting's value by variant name. If `kind` is `Ignored`, only the variants that ignore the setting are
    /// listed, each with the text `ignored`.
    pub values: BTreeMap<String, String>,
    /// A human-readable summary of the values by strategy. The wording may change between releases.
    pub message: String,
}

type SettingsByPath = VecMap<String, String>;

/// Lists the settings that differ between variants although the user did not vary them: first those that a strategy
/// ignores, then those whose defaults differ, each sorted by key.
pub(super) fn unintended_differences(variants: &[VariantRuns<'_>]) -> Vec<SettingDifference> {
    let mut ignored: VecMap<&str, Vec<Option<String>>> = VecMap::new();
    for (index, it) in variants.iter().enumerate() {
        let version = it.skips_upgrade.then_some("cluster.version.to");
        for key in it.grid_cell.ignored.iter().map(String::as_str).chain(version) {
            ignored.entry(key).or_insert_with(|| vec![None; variants.len()])[index] = Some("ignored".to_owned());
        }
    }
    let describe = |key: String, kind, values: &[Option<String>]| {
        let named =
            variants.iter().zip(values).filter_map(|(it, value)| Some((it.variant.name.clone(), value.clone()?)));
        let message = describe_difference(kind, variants, values);
        SettingDifference { key, kind, values: named.collect_plain(), message }
    };
    let ignored = ignored.into_iter().map(|(key, values)| describe(key.to_owned(), DifferenceKind::Ignored, &values));
    let defaults =
        differing_defaults(variants).into_iter().map(|(key, values)| describe(key, DifferenceKind::Default, &values));
    ignored.chain(defaults).collect_vec()
}

/// Each variant's value of every setting whose default differs.
fn differing_defaults(variants: &[VariantRuns<'_>]) -> VecMap<String, Vec<Option<String>>> {
    let scenarios = || variants.iter().map(|it| &it.variant.plan);
    if scenarios().map(|scenario| scenario.plan.strategy.name()).collect_set().len() < 2 {
        return VecMap::new();
    }
    // For each setting: the distinct default values that variants fell back to, and the distinct values of all
    // variants.
    let mut values_by_path: VecMap<String, (VecSet<String>, VecSet<String>)> = VecMap::new();
    for scenario in scenarios() {
        let given = infrastructure_settings(&scenario.origin.table);
        for (path, value) in effective_settings(scenario) {
            // The scenario can set `TABLE.preset` directly or with the shorthand `TABLE = "NAME"`. Neither is a
            // default.
            let is_given = given.contains_key(&path) || given.contains_key(path.trim_end_matches(".preset"));
            let (defaults, all) = values_by_path.entry(path).or_default();
            defaults.extend((!is_given).then(|| value.clone()));
            all.insert(value);
        }
    }
    let follows_varied_preset = |path: &str| {
        let preset = path.rsplit_once('.').and_then(|(table, _)| values_by_path.get(&format!("{table}.preset")));
        preset.is_some_and(|(defaults, all)| defaults.len() < 2 && all.len() > 1)
    };
    let differing =
        values_by_path.iter().filter(|(path, (defaults, _))| defaults.len() > 1 && !follows_varied_preset(path));
    let mut values = differing.map(|(path, _)| (path.clone(), vec![])).collect_map();
    for scenario in scenarios() {
        let mut settings = effective_settings(scenario);
        values.iter_mut().for_each(|(path, values)| values.push(settings.remove(path)));
    }
    merge_into_wildcards(values, values_by_path.keys())
}

/// Merges the settings that differ in the same way in all node pools, or in all workloads.
fn merge_into_wildcards<'p>(
    mut values: VecMap<String, Vec<Option<String>>>,
    all_paths: impl Iterator<Item = &'p String>,
) -> VecMap<String, Vec<Option<String>>> {
    let mut families: VecMap<String, Vec<&String>> = VecMap::new();
    for path in all_paths {
        if let [table @ ("node_pool" | "app"), _, rest] = path.splitn(3, '.').collect_vec()[..] {
            families.entry(format!("{table}.*.{rest}")).or_default().push(path);
        }
    }
    for (pattern, paths) in families.into_iter().filter(|(_, paths)| paths.len() > 1) {
        let Some(first) = values.get(paths[0]).cloned() else { continue };
        if paths.iter().all(|path| values.get(*path) == Some(&first)) {
            paths.iter().for_each(|path| drop(values.remove(*path)));
            values.insert(pattern, first);
        }
    }
    values
}

/// The infrastructure settings that a scenario is simulated with, including defaults.
fn effective_settings(scenario: &Scenario) -> SettingsByPath {
    let mut sources = Sources::new();
    let id = sources.add("", load::resolved(scenario));
    let mut settings = infrastructure_settings(&parse(&sources, id, &Diagnostics::new()));
    // `load::resolved` omits the control-plane and node settings whose defaults depend on the upgrade strategy, so
    // read them from the scenario's spec.
    let plane = &scenario.spec.control_plane;
    let mut set = |path: &str, value: String| drop(settings.insert(path.to_owned(), value));
    set("cluster.control_plane.managed", plane.managed.to_string());
    set("cluster.control_plane.api_server.liveness_failures", plane.api_server.liveness_failures.to_string());
    set("cluster.control_plane.machine.shutdown_grace", plane.machine.shutdown_grace.to_string());
    for pool in scenario.spec.pools.iter() {
        set(&format!("node_pool.{}.machine.shutdown_grace", pool.name), pool.machine.shutdown_grace.to_string());
    }
    settings
}

fn infrastructure_settings(root: &Table) -> SettingsByPath {
    let mut settings = SettingsByPath::new();
    for (key, value) in root.entries.iter().filter(|(key, _)| INFRASTRUCTURE_TOML_TABLES.contains(&key.name.as_str())) {
        flatten_into_settings(key.name.clone(), value, &mut settings);
    }
    settings
}

fn flatten_into_settings(path: String, value: &Value, settings: &mut SettingsByPath) {
    if let ValueKind::Table(table) = &value.kind
        && !table.names().any(|key| DISTRIBUTION_KEYS.contains(&key))
    {
        // Skip `strategy` keys, which configure the upgrade, not the cluster. Directly under `app`, it names a
        // workload.
        for (key, value) in table.entries.iter().filter(|(key, _)| key.name != "strategy" || path == "app") {
            flatten_into_settings(format!("{path}.{}", key.name), value, settings);
        }
    } else if let (ValueKind::Array(pools), "node_pool") = (&value.kind, path.as_str()) {
        for pool in pools {
            let ValueKind::Table(table) = &pool.kind else { continue };
            let name = table.get("name").map(unquoted_toml).unwrap_or_default();
            flatten_into_settings(format!("{path}.{name}"), pool, settings);
        }
    } else {
        settings.insert(path, unquoted_toml(value));
    }
}

fn unquoted_toml(value: &Value) -> String {
    printed_value(value).replace('"', "")
}

/// Describes a setting's distinct values, each with the strategies that use it. Names variants instead if one strategy
/// has several values.
fn describe_difference(kind: DifferenceKind, variants: &[VariantRuns<'_>], values: &[Option<String>]) -> String {
    let mut by_strategy: VecMap<&str, VecSet<&Option<String>>> = VecMap::new();
    for (it, value) in variants.iter().zip(values) {
        by_strategy.entry(it.variant.plan.plan.strategy.name()).or_default().insert(value);
    }
    let mut owners: VecMap<&str, VecSet<&str>> = VecMap::new();
    for (it, value) in variants.iter().zip(values) {
        let (Some(value), strategy) = (value, it.variant.plan.plan.strategy.name()) else { continue };
        let is_uniform = by_strategy.get(strategy).is_some_and(|values| values.len() == 1);
        owners.entry(value).or_default().insert(if is_uniform { strategy } else { &it.variant.name });
    }
    let mut parts = owners.into_iter().map(|(value, of)| (Vec::from_iter(of), value)).collect_vec();
    parts.dyn_sort();
    let part = |(owners, value): &(Vec<&str>, &str)| match kind {
        DifferenceKind::Default => format!("{value} with {}", owners.join(", ")),
        DifferenceKind::Ignored => format!("ignored by {}", owners.join(", ")),
    };
    parts.iter().map(part).collect_vec().join("; ")
}
