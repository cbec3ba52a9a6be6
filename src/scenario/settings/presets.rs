//! Rewrites a preset name such as `"ec2"` as `{ preset = "ec2" }`. Both forms then have the same scenario hash, and
//! overriding one key keeps the preset.

use crate::config::{Key, Table, Value, ValueKind};

/// Turns `machine = "ec2"` into `machine = { preset = "ec2" }`, for every `machine` and `load_balancer` key.
pub(crate) fn expand_preset_shorthands(root: &mut Table) {
    if let Some(plane) = child_table_mut(root, "cluster").and_then(|cluster| child_table_mut(cluster, "control_plane"))
    {
        expand_preset_name_to_table(plane, "load_balancer");
        expand_preset_name_to_table(plane, "machine");
    }
    if let Some(Value { kind: ValueKind::Array(pools), .. }) = root.get_mut("node_pool") {
        for pool in pools {
            if let ValueKind::Table(pool) = &mut pool.kind {
                expand_preset_name_to_table(pool, "machine");
            }
        }
    }
    for (_, app) in child_table_mut(root, "app").into_iter().flat_map(|apps| &mut apps.entries) {
        if let ValueKind::Table(app) = &mut app.kind {
            expand_preset_name_to_table(app, "load_balancer");
        }
    }
}

fn child_table_mut<'t>(table: &'t mut Table, key: &str) -> Option<&'t mut Table> {
    match &mut table.get_mut(key)?.kind {
        ValueKind::Table(table) => Some(table),
        ValueKind::String(_)
        | ValueKind::Integer(_)
        | ValueKind::Float(_)
        | ValueKind::Bool(_)
        | ValueKind::Datetime(_)
        | ValueKind::Array(_)
        | ValueKind::Invalid => None,
    }
}

fn expand_preset_name_to_table(table: &mut Table, key: &str) {
    let Some(value) = table.get_mut(key) else { return };
    if !matches!(value.kind, ValueKind::String(_)) {
        return;
    }
    let place = value.place;
    let named = value.clone();
    let entries = vec![(Key { name: "preset".to_owned(), place }, named)];
    value.kind = ValueKind::Table(Table { entries, place });
}
