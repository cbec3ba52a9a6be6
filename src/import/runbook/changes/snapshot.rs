//! One import of the objects, with the workloads under the names that they have in the scenario.

use std::collections::BTreeMap;

use super::json::PDB;
use crate::base::Collect;
use crate::config::{Diagnostics, InputLocation, Sources, Table, Value, parse};
use crate::scenario::guesses;
use crate::scenario::guesses::row::Row;
use crate::strategy::runbook::objects::ObjectKey;

/// The keys whose values name workloads.
const REFERENCES: [&str; 8] = ["apps", "also_selects", "needs", "via", "from", "of", "restricts", "concerns"];

#[derive(Debug)]
pub(super) struct Snapshot {
    pub(super) apps: BTreeMap<ObjectKey, Table>,
    /// The PDBs that select pods, each as a `[[budget]]` table without its `name`.
    pub(super) budgets: BTreeMap<ObjectKey, Table>,
    /// All other tables.
    pub(super) root: Table,
}

impl Snapshot {
    pub(super) fn read(toml: &str, name_of: &mut dyn FnMut(&ObjectKey) -> String) -> Snapshot {
        let mut sources = Sources::new();
        let id = sources.add("", toml);
        let mut root = parse(&sources, id, &Diagnostics::new());
        let tables = root.ensure_table("app").entries.iter();
        let keys = tables.filter_map(|(name, app)| Some((name.name.clone(), object_of(app)?))).collect_vec();
        let names: BTreeMap<_, _> = keys.iter().map(|(name, key)| (name.clone(), name_of(key))).collect_plain();
        adopt_table(&mut root, false, &names);

        let mut apps = BTreeMap::new();
        let mut budgets = BTreeMap::new();
        for (name, app) in std::mem::take(&mut root.ensure_table("app").entries) {
            let Some((key, table)) = object_of(&app).zip(app.as_table()) else { continue };
            if let Some(mut budget) = table.child_table("pdb").cloned() {
                budget.set("apps", Value::array([name_of(&key)]));
                let name = table.get("pdb_name").and_then(Value::as_str).unwrap_or(&name.name);
                budgets.insert(ObjectKey::new(PDB, &key.namespace, name), budget);
            }
            apps.insert(key, table.clone());
        }
        let namespaces = apps.keys().map(|key| (name_of(key), key.namespace.as_str())).collect_plain();
        budgets.extend(root.tables_in_array("budget").filter_map(|table| shared_budget(table, &namespaces)));
        Snapshot { apps, budgets, root }
    }

    /// The entries of `[assumed]` for a workload, its clients and its containers: the topic, the entry without its
    /// subjects, and what follows the workload's name in the subject.
    pub(super) fn assumptions(&self, workload: &str) -> Vec<(&'static Row, Table, String)> {
        let Some(assumed) = self.root.child_table("assumed") else { return Vec::new() };
        let mut found = Vec::new();
        for row in guesses::listed().filter(|row| row.subject.is_of_workload()) {
            for entry in assumed.tables_in_array(row.guess.id()) {
                let parts = strings(entry.get("of")).filter_map(|subject| subject.strip_prefix(workload));
                for part in parts.filter(|part| part.is_empty() || part.starts_with('/')) {
                    found.push((row, without(entry, &["of"]), part.to_owned()));
                }
            }
        }
        found
    }
}

fn object_of(app: &Value) -> Option<ObjectKey> {
    ObjectKey::parse(app.as_table()?.get("object")?.as_str()?)
}

fn shared_budget(table: &Table, namespaces: &BTreeMap<String, &str>) -> Option<(ObjectKey, Table)> {
    let namespace = namespaces.get(strings(table.get("apps")).next()?)?;
    let name = table.get("pdb_name").or(table.get("name"))?.as_str()?;
    Some((ObjectKey::new(PDB, namespace, name), without(table, &["name", "pdb_name"])))
}

/// The id of a gap or a pre-flight problem.
pub(super) fn id_of(problem: &Table) -> &str {
    problem.get("id").and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn strings(list: Option<&Value>) -> impl Iterator<Item = &str> {
    list.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

pub(super) fn without(table: &Table, keys: &[&str]) -> Table {
    let mut rest = table.clone();
    rest.entries.retain(|(key, _)| !keys.contains(&key.name.as_str()));
    rest
}

/// The keys that only one of two imported tables has, or that have different values in them.
pub(super) fn changed_keys<'t>(old: &'t Table, new: &'t Table) -> Vec<&'t str> {
    let keys = old.names().chain(new.names()).collect_set();
    keys.into_iter().filter(|key| old.get(key) != new.get(key)).collect_vec()
}

/// Whether two values are equal, wherever they were read.
pub(super) fn is_same(one: Option<&Value>, other: Option<&Value>) -> bool {
    let hash = |value: Option<&Value>| Table::of(value.map(|value| ("", value.clone()))).fingerprint();
    hash(one) == hash(other)
}

/// Drops the locations, which are in no file of the scenario, and renames the workloads that the table refers to.
fn adopt_table(table: &mut Table, is_reference: bool, names: &BTreeMap<String, String>) {
    table.place = InputLocation::Nowhere;
    for (key, value) in &mut table.entries {
        key.place = InputLocation::Nowhere;
        adopt(value, is_reference || REFERENCES.contains(&key.name.as_str()), names);
    }
}

fn adopt(value: &mut Value, is_reference: bool, names: &BTreeMap<String, String>) {
    value.place = InputLocation::Nowhere;
    if let Some(table) = value.as_table_mut() {
        adopt_table(table, is_reference, names);
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| adopt(item, is_reference, names));
    } else if let Some(text) = value.as_str().filter(|_| is_reference) {
        let (prefix, rest) = text.strip_prefix("app:").map_or(("", text), |rest| ("app:", rest));
        let (name, part) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if let Some(name) = names.get(name) {
            *value = format!("{prefix}{name}{part}").into();
        }
    }
}
