//! What the commands so far have added to a scenario: workloads, pod templates, clients, guesses and gaps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value as Json;

use super::snapshot::{Snapshot, strings, without};
use super::source::{budget_key, initial_apps, key_of};
use crate::base::Collect;
use crate::config::{Table, Value};
use crate::import::facts::cluster::CLIENT_POOL;
use crate::import::output::naming::UniqueNameAllocator;
use crate::scenario::commands::prepared;
use crate::scenario::guesses::row::Row;
use crate::scenario::loading::load::Scenario;
use crate::strategy::runbook::objects::{ObjectKey, Objects};

/// The objects before and after a command, and their imports.
pub(super) struct Delta<'a> {
    pub(super) initial: &'a Objects,
    pub(super) autoscaled: &'a BTreeSet<ObjectKey>,
    pub(super) old: &'a Objects,
    pub(super) new: &'a Objects,
    pub(super) before: &'a Snapshot,
    pub(super) after: &'a Snapshot,
}

/// The effect of one command on the model.
#[derive(Debug, Default)]
pub(super) struct Effect {
    /// The keys of `prepared.step.app`, by workload.
    pub(super) apps: BTreeMap<String, Table>,
    pub(super) gaps: Vec<Table>,
}

impl Effect {
    pub(super) fn set(&mut self, app: &str, key: &str, value: impl Into<Value>) {
        let named = || Table::of([(prepared::NAME.name, app.into())]);
        self.apps.entry(app.to_owned()).or_insert_with(named).set(key, value);
    }

    /// Records that the command changes `field` of an object in a way that is not simulated.
    pub(super) fn gap(&mut self, key: &ObjectKey, field: &str, problem: &str) {
        self.gaps.push(Table::of([
            ("id", format!("change:{}/{}:{field}", key.namespace, key.name).into()),
            ("message", format!("{key} {problem}").into()),
            ("fix", "make this change in the input, or test it on a real cluster and accept the gap".into()),
        ]));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Draft {
    pub(super) cluster: Arc<Scenario>,
    /// The scenario's name of each workload and PDB that has ever existed.
    names: Arc<BTreeMap<ObjectKey, String>>,
    /// The tables of `app` that are new or changed, in the order of their first change.
    apps: Vec<(String, Arc<Table>)>,
    /// For each changed Deployment, its pod templates by number, each with the workload that describes it.
    pub(super) templates: BTreeMap<ObjectKey, Vec<(Arc<Json>, String)>>,
    /// The owner of each workload that describes a later template.
    pub(super) owners: BTreeMap<String, String>,
    /// The last object of each deleted Deployment.
    pub(super) deleted: Objects,
    pub(super) absent: BTreeSet<String>,
    pub(super) unserved: BTreeSet<String>,
    /// The workloads whose clients have been stopped.
    pub(super) stopped: BTreeSet<String>,
    /// The guesses of the added tables, by topic and subject.
    assumed: BTreeMap<(&'static str, String), Arc<Table>>,
    client_pool: Option<Table>,
}

impl Draft {
    pub(super) fn new(cluster: &Arc<Scenario>) -> Draft {
        let name = |app| cluster.spec.apps[app].name.clone();
        let apps = initial_apps(cluster).map(|app| (key_of(cluster, app), name(app)));
        let budgets = cluster.spec.budgets.iter().filter_map(|it| Some((budget_key(cluster, it)?, it.name.clone())));
        // A scenario that was saved with another runbook keeps what that has added, but never uses it.
        let spec = &cluster.spec;
        Draft {
            cluster: Arc::clone(cluster),
            names: Arc::new(apps.chain(budgets).collect_plain()),
            apps: Vec::new(),
            templates: BTreeMap::new(),
            owners: spec.layout.owners.iter().map(|(template, owner)| (name(*template), name(*owner))).collect_plain(),
            deleted: Objects::new(),
            absent: spec.revisions.absent.iter().map(|app| name(*app)).collect_plain(),
            unserved: spec.revisions.unserved.iter().map(|app| name(*app)).collect_plain(),
            stopped: spec.revisions.unserved.iter().map(|app| name(*app)).collect_plain(),
            assumed: BTreeMap::new(),
            client_pool: None,
        }
    }

    pub(super) fn name_of(&mut self, key: &ObjectKey) -> String {
        if let Some(name) = self.names.get(key) {
            return name.clone();
        }
        let name = self.unused_name(&[&key.name, &format!("{}-{}", key.namespace, key.name)]);
        Arc::make_mut(&mut self.names).insert(key.clone(), name.clone());
        name
    }

    pub(super) fn unused_name(&self, candidates: &[&str]) -> String {
        let taken = self.names.values().chain(self.owners.keys()).chain(&self.absent);
        let taken = taken.chain(self.cluster.spec.counted.counts.keys()).map(String::as_str).collect_vec();
        UniqueNameAllocator::with_reserved(&taken).allocate_first_unused(candidates)
    }

    pub(super) fn app(&self, name: &str) -> Option<&Table> {
        let changed = self.apps.iter().find(|(known, _)| known == name).map(|(_, table)| &**table);
        changed.or_else(|| {
            self.cluster.origin.table.child_table("app")?.child_table(self.cluster.spec.counted.table_of(name))
        })
    }

    pub(super) fn set_app(&mut self, name: &str, table: Table) {
        match self.apps.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => *old = Arc::new(table),
            None => self.apps.push((name.to_owned(), Arc::new(table))),
        }
    }

    /// Gives a workload the values that `imported` has for `keys`.
    pub(super) fn copy_keys(&mut self, name: &str, imported: &Table, keys: &[&str]) {
        if let Some(table) = self.app(name).filter(|_| !keys.is_empty()) {
            self.set_app(name, with_keys(&without(table, &["count"]), imported, keys));
        }
    }

    /// Lists the guesses that the import made for `workload` under `name`.
    pub(super) fn copy_guesses(&mut self, import: &Snapshot, workload: &str, name: &str, is_wanted: fn(&Row) -> bool) {
        for (row, entry, part) in import.assumptions(workload).into_iter().filter(|(row, ..)| is_wanted(row)) {
            self.assumed.insert((row.guess.id(), format!("{name}{part}")), Arc::new(entry));
        }
    }

    pub(super) fn add_client_pool(&mut self, import: &Snapshot) {
        self.client_pool = self.client_pool.take().or_else(|| client_pool(&import.root).cloned());
    }

    /// Whether this draft adds nothing to `root`, the table that has the additions of the `earlier` one.
    pub(super) fn adds_nothing(&self, earlier: &Draft, root: &Table) -> bool {
        let is_listed = |key: &(&'static str, String)| lists_guess(root, key.0, &key.1);
        self.apps == earlier.apps
            && self.owners == earlier.owners
            && self.absent == earlier.absent
            && self.unserved == earlier.unserved
            && self.client_pool == earlier.client_pool
            && self.assumed.iter().all(|(key, entry)| earlier.assumed.get(key) == Some(entry) || is_listed(key))
    }

    /// Writes the additions to the table of the cluster, and returns the start of `[prepared]`.
    pub(super) fn add_to(&self, root: &mut Table) -> Table {
        for (name, table) in &self.apps {
            root.ensure_table("app").set(name, (**table).clone());
        }
        if let Some(pool) = self.client_pool.clone().filter(|_| client_pool(root).is_none()) {
            root.append("node_pool", pool);
        }
        for ((topic, subject), entry) in &self.assumed {
            if !lists_guess(root, topic, subject) {
                let mut entry = (**entry).clone();
                entry.set("of", Value::array([subject]));
                root.ensure_table("assumed").append(topic, entry);
            }
        }
        let templates = Table::of(self.owners.iter().map(|(template, owner)| (template.as_str(), owner.into())));
        Table::of([
            (prepared::ABSENT.name, Value::array(&self.absent)),
            (prepared::UNSERVED.name, Value::array(&self.unserved)),
            (prepared::TEMPLATES.name, templates.into()),
        ])
    }
}

fn lists_guess(root: &Table, topic: &str, subject: &str) -> bool {
    let mut entries = root.child_table("assumed").into_iter().flat_map(|assumed| assumed.tables_in_array(topic));
    entries.any(|entry| strings(entry.get("of")).any(|it| it == subject))
}

fn client_pool(root: &Table) -> Option<&Table> {
    root.tables_in_array("node_pool").find(|pool| pool.get("name").and_then(Value::as_str) == Some(CLIENT_POOL))
}

/// `table` with `keys` as `other` has or lacks them.
pub(super) fn with_keys(table: &Table, other: &Table, keys: &[&str]) -> Table {
    let mut changed = without(table, keys);
    changed.entries.extend(keys.iter().filter_map(|key| other.entry(key).cloned()));
    changed
}
