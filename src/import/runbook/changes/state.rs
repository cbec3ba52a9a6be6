//! The objects, files and scenario after some commands of a runbook.

use std::sync::Arc;

use serde_json::Value as Json;

use super::backups::Backups;
use super::draft::{Delta, Draft, Effect};
use super::json::{PDB, Storage, containers, delays_eviction, pod_spec};
use super::needs;
use super::snapshot::{Snapshot, changed_keys, id_of};
use super::source::{Stubs, initial_apps, key_of};
use crate::base::Collect;
use crate::base::json::place;
use crate::config::{Table, Value};
use crate::import::runbook::apiserver::ApiServer;
use crate::import::runbook::workspace::Workspace;
use crate::scenario::caveats::gaps::LEFT_OUT_KEY;
use crate::scenario::commands::manifests::{Background, Manifests, RunbookMarks};
use crate::scenario::commands::prepared::{self as keys, PREPARED_KEY};
use crate::scenario::loading::load::Scenario;
use crate::scenario::loading::problems::ScenarioError;
use crate::strategy::runbook::RUNBOOK_FILE_SETTING_KEY;
use crate::strategy::runbook::objects::{ObjectKey, Objects};
use crate::strategy::runbook::prepared::{PreparedStep, Reply};
use crate::strategy::runbook::syntax::RunbookStep;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::kubectl::edit::Action;

/// The tables that list workloads, and that cannot change during a run.
const FIXED_TABLES: [&str; 2] = ["resource_quota", "webhook"];
const POD_CAVEAT: &str = "changed images, commands and probes are assumed to work";

#[derive(Clone, Debug)]
pub(super) struct State {
    manifests: Arc<dyn Manifests>,
    initial: Arc<Objects>,
    pub(super) server: ApiServer,
    pub(super) workspace: Workspace,
    backups: Backups,
    marks: RunbookMarks,
    /// The import of the current objects, once one was needed.
    import: Option<Arc<Snapshot>>,
    draft: Draft,
    rows: Vec<Arc<Row>>,
    /// Whether a command has changed the pod spec of a Deployment.
    has_new_pods: bool,
    /// The gaps for facts about a workload that a command has created since.
    closed_gaps: Vec<String>,
}

/// The result of one command.
#[derive(Debug, PartialEq)]
struct Row {
    line: usize,
    step: PreparedStep,
    /// The keys of `prepared.step` that change the model.
    revision: Table,
    /// New entries of `gap` and `preflight`.
    problems: Vec<(&'static str, Table)>,
    /// The workloads that the command adds.
    created: Vec<String>,
}

impl State {
    pub(super) fn new(cluster: &Arc<Scenario>, workspace: Workspace) -> State {
        let manifests = cluster.origin.manifests.clone().unwrap_or_else(|| Arc::new(Stubs::new(cluster)));
        let (mut objects, background) = manifests.objects();
        set_autoscaled_replicas(&mut objects, &background, cluster);
        let server = ApiServer::new(objects, background, cluster.spec.control_plane.from);
        let workspace = workspace.with_patched(manifests.patched_files());
        State {
            manifests,
            initial: Arc::new(server.objects().clone()),
            server,
            workspace,
            backups: Backups::default(),
            marks: RunbookMarks { may_taint: true, ..RunbookMarks::default() },
            import: None,
            draft: Draft::new(cluster),
            rows: Vec::new(),
            has_new_pods: false,
            closed_gaps: Vec::new(),
        }
    }

    pub(super) fn last_has_effect(&self) -> bool {
        self.rows.last().is_some_and(|row| row.step.has_effect)
    }

    pub(super) fn has_problems(&self) -> bool {
        self.rows.iter().any(|row| !row.problems.is_empty())
    }

    pub(super) fn last_has_failed(&self) -> bool {
        self.rows.last().is_some_and(|row| row.step.reply.error.is_some())
    }

    /// The state after `step`. It `is_skipped` if it follows a command that is known to fail.
    pub(super) fn after(&self, step: &RunbookStep, is_skipped: bool) -> Result<State, UsageError> {
        let mut next = self.clone();
        let reply = if is_skipped { Reply::default() } else { next.execute(step)? };
        let old = self.server.objects();
        let new = next.server.objects();
        let written = new.iter().filter(|(key, object)| old.get(key) != Some(object));
        let written = written.map(|(_, object)| Arc::clone(object)).collect_vec();
        let deleted = old.keys().filter(|key| !new.contains_key(key)).cloned().collect_vec();
        let is_changed = !written.is_empty() || !deleted.is_empty();
        let has_effect = is_changed || !is_skipped && step.writes_file();
        let prepared = PreparedStep { command: step.fingerprint(), reply, written, deleted, has_effect };
        let mut row =
            Row { line: step.line, step: prepared, revision: Table::EMPTY, problems: Vec::new(), created: Vec::new() };
        let lacks_tolerations = self.import.is_none() && step.action.node_edit().is_some();
        if is_changed || lacks_tolerations || next.marks != self.marks {
            next.revise(self, step, &mut row)?;
        }
        if step.action.as_edit().is_some() {
            // The simulation makes this change itself.
            row.revision = Table::EMPTY;
        }
        for gap in row.problems.iter().filter(|(table, _)| *table == "gap").filter_map(|(_, gap)| gap.get("message")) {
            row.step.reply.output += &format!("(gap: {})\n", gap.as_str().unwrap_or_default());
        }
        if row.step.reply.error.is_some() && step.next_step_on_failure.is_some() {
            row.problems.extend(self.unknown_object_gaps(step).into_iter().map(|gap| ("gap", gap)));
        }
        next.rows.push(Arc::new(row));
        Ok(next)
    }

    /// The real cluster may have an object that the simulated one never had, so the failed change is untested.
    fn unknown_object_gaps(&self, step: &RunbookStep) -> Vec<Table> {
        let deleted = self.rows.iter().flat_map(|row| &row.step.deleted).collect_set();
        let unknown = step.action.edit().map(|edit| self.server.unknown_targets(edit)).unwrap_or_default();
        let mut effect = Effect::default();
        for key in unknown.iter().filter(|key| !deleted.contains(key)) {
            effect.gap(key, "name", "is not in the input, so the command that changes it is not tested");
        }
        effect.gaps
    }

    fn execute(&mut self, step: &RunbookStep) -> Result<Reply, UsageError> {
        if step.needs_preparing() {
            return self.workspace.run(step, &mut self.server);
        }
        if let Some(edit) = step.action.as_edit() {
            // The simulated command reports its own errors.
            let _ = self.server.execute(&edit, &mut |_| Ok(Vec::new()));
        }
        if let Some(edit) = step.action.node_edit() {
            let delays = |workload: &Json| edit.taints.iter().any(|taint| delays_eviction(workload, taint));
            if let Some((key, _)) = self.server.objects().iter().find(|(_, workload)| delays(workload)) {
                let message = format!("{key} has tolerationSeconds for this taint, which is not simulated");
                return Err(UsageError::new(
                    message,
                    "use the effect NoSchedule, then `sleep` and `kubectl delete pod`",
                ));
            }
            let labels = &mut self.marks.labels;
            *labels = labels.iter().chain(edit.labels.keys()).cloned().collect_set().into_iter().collect_vec();
        }
        if let Some(server) = self.backups.restored_by(step, &self.server) {
            self.server = server;
        }
        Ok(Reply::default())
    }

    fn import(&mut self, objects: &Objects, marks: &RunbookMarks) -> Result<Arc<Snapshot>, UsageError> {
        let help = "correct the object, or put it in the input and run `rollproof import`";
        let toml = self.manifests.import(objects, marks).map_err(|why| UsageError::new(why, help))?;
        Ok(Arc::new(Snapshot::read(&toml, &mut |key| self.draft.name_of(key))))
    }

    /// Imports the objects, and records in `row` how they differ from those of `previous`.
    fn revise(&mut self, previous: &State, step: &RunbookStep, row: &mut Row) -> Result<(), UsageError> {
        let old = previous.server.objects();
        let new = &self.server.objects().clone();
        let before = previous.import.clone().map_or_else(|| self.import(old, &previous.marks), Ok)?;
        if previous.import.is_none() {
            self.draft.add_tolerations(&before);
        }
        // A restart only sets an annotation that the import ignores.
        let is_restart = step.action.as_edit().is_some_and(|edit| matches!(edit.action, Action::Restart));
        let after = if is_restart { Arc::clone(&before) } else { self.import(new, &self.marks.clone())? };
        let autoscaled = &previous.server.background().autoscaled;
        let delta = Delta { initial: &previous.initial, autoscaled, old, new, before: &before, after: &after };
        let mut effect = Effect::default();
        self.draft.revise_workloads(&delta, &mut effect);
        self.draft.revise_services(&delta, &mut effect);
        self.revise_budgets(&delta, &mut row.revision);
        add_gaps(&delta, &row.step, &mut effect);
        needs::check_warnings(&delta, &mut effect);
        needs::check_autoscalers(&delta, &self.draft.cluster, &mut effect);
        for object in &row.step.written {
            needs::check(object, &delta, self.server.background(), &mut effect);
        }
        self.note_new_pods(old, &mut row.step);
        for app in effect.apps.into_values() {
            row.revision.append(keys::APP.name, app);
        }
        row.created = self.draft.absent.difference(&previous.draft.absent).cloned().collect_vec();
        row.problems.extend(effect.gaps.into_iter().map(|gap| ("gap", gap)));
        // What a deletion leaves dangling is simulated, and is no missing input.
        for table in ["gap", "preflight"].into_iter().filter(|_| !row.step.written.is_empty()) {
            let known = before.root.tables_in_array(table).map(id_of).collect_vec();
            let added = after.root.tables_in_array(table).filter(|it| !known.contains(&id_of(it)));
            row.problems.extend(added.map(|problem| (table, problem.clone())));
        }
        let open = after.root.tables_in_array("gap").map(id_of).collect_vec();
        let earlier = before.root.tables_in_array("gap").map(id_of);
        self.closed_gaps.extend(earlier.filter(|id| id.starts_with("facts:") && !open.contains(id)).map(str::to_owned));
        self.import = Some(after);
        Ok(())
    }

    fn note_new_pods(&mut self, objects: &Objects, step: &mut PreparedStep) {
        let images = |workload| containers(workload).map(|container| &container["image"]);
        let pairs =
            step.written.iter().filter_map(|new| Some((&**objects.get(&ObjectKey::of(new))?, &**new))).collect_vec();
        self.has_new_pods |= pairs.iter().any(|(old, new)| pod_spec(old) != pod_spec(new));
        if pairs.into_iter().any(|(old, new)| images(old).ne(images(new))) {
            step.reply.output += "(rollproof assumes that the image exists and works)\n";
        }
    }

    fn revise_budgets(&mut self, delta: &Delta<'_>, revision: &mut Table) {
        for (key, budget) in &delta.after.budgets {
            if delta.before.budgets.get(key).is_none_or(|old| !changed_keys(old, budget).is_empty()) {
                let mut budget = budget.clone();
                budget.set("name", self.draft.name_of(key));
                budget.set("pdb_name", &key.name);
                revision.append(keys::BUDGET.name, budget);
            }
        }
        let unused = delta.before.budgets.keys().filter(|key| !delta.after.budgets.contains_key(key));
        let unused = unused.map(|key| self.draft.name_of(key)).collect_vec();
        if !unused.is_empty() {
            revision.set(keys::UNUSED_BUDGETS.name, Value::array(unused));
        }
    }

    /// The results of the commands since `earlier`, as a scenario would store them. `None` if they change more than
    /// that list in `root`, the table of the scenario with the results of `earlier`.
    pub(super) fn steps_since(
        &self,
        earlier: &State,
        root: &Table,
        storage: &mut Storage<'_>,
    ) -> Option<Vec<PreparedStep>> {
        let (shared, added) = self.rows.split_at_checked(earlier.rows.len())?;
        let is_continued = shared.iter().zip(&earlier.rows).all(|(own, other)| Arc::ptr_eq(own, other) || own == other);
        if !is_continued || !added.iter().all(|row| row.is_plain(earlier.server.objects())) {
            return None;
        }
        if self.closed_gaps != earlier.closed_gaps || !self.draft.adds_nothing(&earlier.draft, root) {
            return None;
        }
        added.iter().map(|row| row.stored_step(storage)).collect()
    }

    /// `scenario`, which is the cluster with the runbook, with the results of its commands.
    pub(super) fn add_to(&self, scenario: &Scenario, storage: &mut Storage<'_>) -> Result<Scenario, ScenarioError> {
        let file = scenario.plan.strategy.values.text(RUNBOOK_FILE_SETTING_KEY);
        let mut root = scenario.origin.table.clone();
        let mut prepared = self.draft.add_to(&mut root);
        prepared.set(keys::OBJECTS.name, store(self.initial.values(), storage));
        let mut locations = Vec::new();
        // The rows may come from a runbook with the private values that the scenario's lacks.
        let steps = scenario.runbook().into_iter().flat_map(|runbook| &runbook.steps).filter(|step| step.is_prepared());
        for (row, step) in self.rows.iter().zip(steps) {
            let location = format!("{file}:{}", row.line);
            prepared.append(keys::STEP.name, row.table(&step.fingerprint(), storage));
            for (table, problem) in &row.problems {
                let mut problem = problem.clone();
                problem.set("location", &location);
                root.append(table, problem);
            }
            locations.extend(row.created.iter().map(|name| (name.clone(), location.clone())));
        }
        root.set(PREPARED_KEY, prepared);
        if let Some(gaps) = root.get_mut("gap").and_then(Value::as_array_mut) {
            gaps.retain(|gap| gap.as_table().is_none_or(|gap| self.closed_gaps.iter().all(|id| id != id_of(gap))));
        }
        if self.has_new_pods {
            let others = scenario.origin.left_out.iter().map(String::as_str).filter(|remark| *remark != POD_CAVEAT);
            root.set(LEFT_OUT_KEY, Value::array([POD_CAVEAT].into_iter().chain(others)));
        }
        let mut scenario = scenario.with_table(root)?;
        if let Some(known) = &mut scenario.origin.manifest_locations {
            Arc::make_mut(known).extend(locations);
        }
        Ok(scenario)
    }
}

/// An autoscaler has replaced the replica count of its target's manifest, so setting that count again is a change.
fn set_autoscaled_replicas(objects: &mut [Json], background: &Background, cluster: &Scenario) {
    let counts = initial_apps(cluster).map(|app| (key_of(cluster, app), cluster.spec.apps[app].replicas)).collect_map();
    for object in objects {
        let key = ObjectKey::of(object);
        if let Some(count) = counts.get(&key).filter(|_| background.autoscaled.contains(&key)) {
            *place(object, "spec.replicas") = (*count).into();
        }
    }
}

/// Adds the gaps for changes that reach beyond a workload, its Service and its PDBs.
fn add_gaps(delta: &Delta<'_>, step: &PreparedStep, effect: &mut Effect) {
    let keys = step.written.iter().map(|object| ObjectKey::of(object)).chain(step.deleted.clone()).collect_vec();
    let changed = changed_keys(&delta.before.root, &delta.after.root);
    if let Some((table, key)) = FIXED_TABLES.iter().find(|table| changed.contains(table)).zip(keys.first()) {
        effect.gap(key, table, &format!("changes the scenario's `{table}`, which cannot change during a run"));
    }
    for key in &keys {
        let Some(headless) = delta.initial.get(key).filter(|it| it["spec"]["clusterIP"] == "None") else { continue };
        if delta.new.get(key).is_none_or(|new| new["spec"]["selector"] != headless["spec"]["selector"]) {
            effect.gap(key, "clusterIP", "is headless, and the loss of its DNS records is not simulated");
        }
    }
    for key in keys.iter().filter(|key| key.kind == PDB) {
        if delta.old.get(key).is_some_and(|pdb| pdb["metadata"]["ownerReferences"].is_array()) {
            effect.gap(key, "spec", "belongs to an operator, whose reaction is not simulated");
        }
    }
}

fn store<'o>(objects: impl Iterator<Item = &'o Arc<Json>>, storage: &mut Storage<'_>) -> Value {
    Value::array(objects.map(|object| storage.store(object)))
}

impl Row {
    /// Whether the model and the earlier commands are as they would be without this one. They can tell that an object
    /// will be created, so it may write only to `objects`.
    fn is_plain(&self, objects: &Objects) -> bool {
        let creates = self.step.written.iter().any(|object| !objects.contains_key(&ObjectKey::of(object)));
        !creates && self.revision.entries.is_empty() && self.problems.is_empty() && self.created.is_empty()
    }

    /// The step that a scenario reads from [`Row::table`]. `None` if it would refuse it.
    fn stored_step(&self, storage: &mut Storage<'_>) -> Option<PreparedStep> {
        let mut written = Vec::new();
        for object in &self.step.written {
            let stored = keys::parse_object(&storage.store(object))?;
            written.push(Arc::new(stored));
        }
        Some(PreparedStep { written, ..self.step.clone() })
    }

    fn table(&self, command: &str, storage: &mut Storage<'_>) -> Table {
        let step = &self.step;
        let mut table = Table::of([
            (keys::COMMAND.name, Value::from(command)),
            (keys::OUTPUT.name, Value::from(&step.reply.output)),
            (keys::EFFECT.name, step.has_effect.into()),
            (keys::WRITTEN.name, store(step.written.iter(), storage)),
            (keys::DELETED.name, Value::array(step.deleted.iter().map(ToString::to_string))),
        ]);
        if let Some(error) = &step.reply.error {
            table.set(keys::ERROR.name, error);
        }
        table.entries.extend_from_slice(&self.revision.entries);
        table
    }
}
