//! Helpers that build TOML values in memory. The values have no source location until they are printed and parsed.

use crate::config::{InputLocation, Key, Table, Value, ValueKind};

pub(super) const fn empty_table() -> Table {
    Table { entries: Vec::new(), place: InputLocation::Nowhere }
}

pub(super) fn set_key(table: &mut Table, name: &str, kind: ValueKind) {
    let value = Value { kind, place: InputLocation::Nowhere };
    match table.entries.iter_mut().find(|(key, _)| key.name == name) {
        Some((_, before)) => *before = value,
        None => table.entries.push((Key { name: name.to_owned(), place: InputLocation::Nowhere }, value)),
    }
}

pub(super) fn toml_string_value(text: &str) -> ValueKind {
    ValueKind::String(text.to_owned())
}

pub(super) fn toml_table_from_named_subtables(subtables: Vec<(String, Table)>) -> ValueKind {
    let mut table = empty_table();
    for (name, part) in subtables {
        set_key(&mut table, &name, ValueKind::Table(part));
    }
    ValueKind::Table(table)
}

/// Returns the table under this key. Creates it if the key is missing or has another type.
pub(super) fn ensure_subtable<'t>(table: &'t mut Table, name: &str) -> &'t mut Table {
    if !matches!(table.get(name), Some(Value { kind: ValueKind::Table(_), .. })) {
        set_key(table, name, ValueKind::Table(empty_table()));
    }
    match table.get_mut(name) {
        Some(Value { kind: ValueKind::Table(inner), .. }) => inner,
        _ => unreachable!("the key was just set to a table"),
    }
}

pub(super) fn append_to_table_array(table: &mut Table, name: &str, element: Table) {
    let value = Value { kind: ValueKind::Table(element), place: InputLocation::Nowhere };
    match table.get_mut(name) {
        Some(Value { kind: ValueKind::Array(items), .. }) => items.push(value),
        _ => set_key(table, name, ValueKind::Array(vec![value])),
    }
}
