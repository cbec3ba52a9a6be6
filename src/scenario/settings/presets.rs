//! Applies `--set` overrides to a scenario's TOML. A preset name such as `"ec2"` is first rewritten as
//! `{ preset = "ec2" }`, so that overriding one key keeps the preset.

use crate::config::{Diagnostics, Key, Override, Table, ValueKind};

/// Groups of mutually exclusive keys. Overriding one key removes the others of its group from the table.
const MUTUALLY_EXCLUSIVE_TOML_KEYS: &[&[&str]] =
    &[&["min_available", "max_unavailable"], &["fixed", "uniform", "exponential", "lognormal"]];

/// Turns `machine = "ec2"` into `machine = { preset = "ec2" }`, for every `machine` and `load_balancer` key. Both forms
/// then have the same scenario hash.
pub(crate) fn expand_preset_shorthands(root: &mut Table) {
    if let Some(plane) = root.child_table_mut("cluster").and_then(|cluster| cluster.child_table_mut("control_plane")) {
        expand_preset(plane, "load_balancer");
        expand_preset(plane, "machine");
    }
    for pool in root.tables_in_array_mut("node_pool") {
        expand_preset(pool, "machine");
    }
    let apps = root.child_table_mut("app").into_iter().flat_map(|apps| &mut apps.entries);
    for app in apps.filter_map(|(_, app)| app.as_table_mut()) {
        expand_preset(app, "load_balancer");
    }
}

/// Applies a `--set` override. One that changes a single setting of a preset keeps the rest of that preset.
pub(crate) fn apply_override(change: &Override, root: &mut Table, problems: &Diagnostics) {
    // Expanding these keys everywhere would change the hashes that stored certificates and baselines contain.
    let expand = |table: &mut Table, key: &str| {
        let is_off = table.get(key).and_then(|value| value.as_str()) == Some("none");
        if matches!(key, "group" | "router" | "l2_announcement") && !is_off {
            expand_preset(table, key);
        }
    };
    change.apply_expanding_shorthands(root, MUTUALLY_EXCLUSIVE_TOML_KEYS, expand, problems);
    expand_preset_shorthands(root);
}

fn expand_preset(table: &mut Table, key: &str) {
    let Some(value) = table.get_mut(key).filter(|value| value.as_str().is_some()) else { return };
    let place = value.place;
    let entries = vec![(Key { name: "preset".to_owned(), place }, value.clone())];
    value.kind = ValueKind::Table(Table { entries, place });
}
