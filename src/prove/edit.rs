//! Edits a scenario's parsed TOML table, for example to minimize a counterexample.

use crate::config::{Diagnostics, Key, Place, Sources, Table, Value, ValueKind, parse};

/// A TOML string without a source location.
pub(super) fn text(text: &str) -> Value {
    Value { kind: ValueKind::String(text.to_owned()), place: Place::Nowhere }
}

/// A TOML integer without a source location.
pub(super) fn number(number: i64) -> Value {
    Value { kind: ValueKind::Integer(number), place: Place::Nowhere }
}

/// A TOML array without a source location.
pub(super) fn array(items: Vec<Value>) -> Value {
    Value { kind: ValueKind::Array(items), place: Place::Nowhere }
}

/// A TOML table without a source location.
pub(super) fn table(entries: Vec<(&str, Value)>) -> Value {
    let key = |name: &str| Key { name: name.to_owned(), place: Place::Nowhere };
    let entries = entries.into_iter().map(|(name, value)| (key(name), value)).collect();
    Value { kind: ValueKind::Table(Table { entries, place: Place::Nowhere }), place: Place::Nowhere }
}

/// Builds a table without source locations from keys and their values as TOML text.
pub(super) fn written_as(keys: &[(String, String)]) -> Value {
    let text: String = keys.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add("a fault of a proof", &text);
    let read = parse(&sources, id, &problems);
    nowhere(&Value { kind: ValueKind::Table(read), place: Place::Nowhere })
}

/// A copy of the value without source locations, which would refer to generated text.
fn nowhere(value: &Value) -> Value {
    match &value.kind {
        ValueKind::Array(items) => array(items.iter().map(nowhere).collect()),
        ValueKind::Table(inner) => {
            table(inner.entries.iter().map(|(key, value)| (key.name.as_str(), nowhere(value))).collect())
        }
        kind => Value { kind: kind.clone(), place: Place::Nowhere },
    }
}

/// One segment of a path into a TOML document: a table key or an array index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Key(String),
    Index(usize),
}

/// Builds a path from table keys.
pub(super) fn keys(names: &[&str]) -> Vec<Step> {
    names.iter().map(|name| Step::Key((*name).to_owned())).collect()
}

fn inner<'t>(value: &'t mut Value, step: &Step) -> Option<&'t mut Value> {
    match (&mut value.kind, step) {
        (ValueKind::Table(table), Step::Key(key)) => table.get_mut(key),
        (ValueKind::Array(items), Step::Index(index)) => items.get_mut(*index),
        _ => None,
    }
}

/// A mutable reference to the value at a path.
pub(super) fn at<'t>(root: &'t mut Table, path: &[Step]) -> Option<&'t mut Value> {
    let (Step::Key(first), rest) = path.split_first()? else { return None };
    rest.iter().try_fold(root.get_mut(first)?, |value, step| inner(value, step))
}

/// Inserts or replaces a top-level key.
pub(super) fn set(root: &mut Table, key: &str, value: Value) {
    match root.get_mut(key) {
        Some(old) => *old = value,
        None => root.entries.push((Key { name: key.to_owned(), place: Place::Nowhere }, value)),
    }
}

/// Sets a key in the table at `path`. Returns `false` if there is no table there.
pub(super) fn set_in(root: &mut Table, path: &[Step], key: &str, value: Value) -> bool {
    if path.is_empty() {
        set(root, key, value);
        return true;
    }
    let Some(ValueKind::Table(table)) = at(root, path).map(|value| &mut value.kind) else { return false };
    set(table, key, value);
    true
}

/// Removes the value at a path, and returns whether it existed.
pub(super) fn remove(root: &mut Table, path: &[Step]) -> bool {
    let Some((last, before)) = path.split_last() else { return false };
    let drop_key = |table: &mut Table, key: &str| {
        let count = table.entries.len();
        table.entries.retain(|(name, _)| name.name != key);
        table.entries.len() < count
    };
    match (last, before.is_empty()) {
        (Step::Key(key), true) => drop_key(root, key),
        (step, _) => match (at(root, before).map(|value| &mut value.kind), step) {
            (Some(ValueKind::Table(table)), Step::Key(key)) => drop_key(table, key),
            (Some(ValueKind::Array(items)), Step::Index(index)) if *index < items.len() => {
                items.remove(*index);
                true
            }
            _ => false,
        },
    }
}

/// The paths of the entries of the table or array at `path`.
pub(super) fn below(root: &Table, path: &[Step]) -> Vec<Vec<Step>> {
    let mut copy = root.clone();
    let deeper = |step: Step| path.iter().cloned().chain([step]).collect::<Vec<Step>>();
    match at(&mut copy, path).map(|value| &value.kind) {
        Some(ValueKind::Table(table)) => table.names().map(|name| deeper(Step::Key(name.to_owned()))).collect(),
        Some(ValueKind::Array(items)) => (0..items.len()).map(|index| deeper(Step::Index(index))).collect(),
        Some(_) | None => Vec::new(),
    }
}

/// Formats a path, such as `app.web.replicas` or `node_pool[1].count`.
pub(super) fn written(path: &[Step]) -> String {
    let mut text = String::new();
    for step in path {
        match step {
            Step::Key(key) => {
                text.push_str(if text.is_empty() { "" } else { "." });
                text.push_str(key);
            }
            Step::Index(index) => text.push_str(&format!("[{index}]")),
        }
    }
    text
}
