//! Rewrites a `machine` or `load_balancer` preset name such as `"ec2"` as `{ preset = "ec2" }`. Both forms then have
//! the same scenario hash, and overriding one key keeps the preset.

use crate::config::{Key, Table, ValueKind};

/// Turns `machine = "ec2"` into `machine = { preset = "ec2" }`, for every `machine` and `load_balancer` key.
pub(crate) fn expand_preset_shorthands(root: &mut Table) {
    if let Some(plane) = root.child_table_mut("cluster").and_then(|cluster| cluster.child_table_mut("control_plane")) {
        expand_preset_name_to_table(plane, "load_balancer");
        expand_preset_name_to_table(plane, "machine");
    }
    for pool in root.tables_in_array_mut("node_pool") {
        expand_preset_name_to_table(pool, "machine");
    }
    let apps = root.child_table_mut("app").into_iter().flat_map(|apps| &mut apps.entries);
    for app in apps.filter_map(|(_, app)| app.as_table_mut()) {
        expand_preset_name_to_table(app, "load_balancer");
    }
}

fn expand_preset_name_to_table(table: &mut Table, key: &str) {
    let Some(value) = table.get_mut(key).filter(|value| value.as_str().is_some()) else { return };
    let place = value.place;
    let entries = vec![(Key { name: "preset".to_owned(), place }, value.clone())];
    value.kind = ValueKind::Table(Table { entries, place });
}
