//! `[prepared]`: the results of a runbook's commands that read files or change objects.
//!
//! The import works them out before the run. The table keeps a saved scenario independent of the manifests.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value as Json;

use crate::base::{Collect, Id, IntOrPercent};
use crate::config::{Item, Reader};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::key::{Shape, flag, keys, optional, required};
use crate::scenario::settings::section::resolve_name;
use crate::scenario::workload::app;
use crate::scenario::workload::pdb::{self, BUDGET_TABLE};
use crate::scenario::workload::rollout_records::DEPLOYMENT_ROLLOUT_TABLE;
use crate::strategy::runbook::objects::ObjectKey;
use crate::strategy::runbook::prepared::{Prepared, PreparedStep, Reply};
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::app::{PdbRule, PdbSpec, PodController, UnhealthyEviction, WorkloadKind};
use crate::world::spec::revisions::{AppRevision, Revisions, SpecRevision};

pub(crate) const PREPARED_KEY: &str = "prepared";
/// The most replicas that a command can give a Deployment (estimate). It keeps a typo from exhausting memory.
const MAX_REPLICAS: u32 = 100_000;
const NAMES: Shape = Shape::List(&Shape::Text);

keys! { pub(crate) static PREPARED_KEYS = [
    OBJECTS = optional("objects", NAMES).about("The objects that kubectl sees at the start, each as JSON."),
    ABSENT = optional("absent", NAMES).about("The workloads that a step creates."),
    UNSERVED = optional("unserved", NAMES).about("The workloads whose clients a step starts."),
    TEMPLATES = optional("templates", Shape::Map(&Shape::Text))
        .about("For each workload that only describes a later pod template, the workload that gets it."),
    STEP = optional("step", Shape::Rows(STEP_KEYS)).about("One for each such command, in order."),
]}

keys! { pub(crate) static STEP_KEYS = [
    COMMAND = required("command", Shape::Text).about("The command, and a hash of its here-document."),
    OUTPUT = optional("output", Shape::Text).about("What the command prints."),
    ERROR = optional("error", Shape::Text).about("The message with which the command fails."),
    EFFECT: bool = flag("effect", false).about("Whether later steps depend on this one."),
    WRITTEN = optional("written", NAMES).about("The objects that the command creates or changes, each as JSON."),
    DELETED = optional("deleted", NAMES).about("The objects that it deletes, each as KIND NAMESPACE/NAME."),
    BUDGET = optional("budget", Shape::Tables(&BUDGET_TABLE)),
    UNUSED_BUDGETS = optional("unused_budgets", NAMES).about("The PDBs that no longer select any pod."),
    APP = optional("app", Shape::Rows(APP_KEYS)).about("The workloads that the command changes."),
]}

keys! { pub(crate) static APP_KEYS = [
    NAME = required("name", Shape::Text).about("The workload."),
    EXISTS = optional("exists", Shape::Bool).about("Creates or deletes the Deployment."),
    REPLICAS = optional("replicas", Shape::AtMost(MAX_REPLICAS as u64)).about("The new replica count."),
    REVISION = optional("revision", Shape::AtLeast(0)).about("The number of the pod template to roll out."),
    TEMPLATE = optional("template", Shape::Text).about("The workload that describes that template, if another does."),
    ROLLOUT = optional("rollout", Shape::Table(&DEPLOYMENT_ROLLOUT_TABLE)),
    CLIENTS = optional("clients", Shape::Bool).about("Starts or stops the workload's clients."),
    SELECTED = optional("selected", Shape::Bool).about("Whether the clients' Service selects the pods."),
    PDB_JOBS = optional("pdb_jobs", NAMES).about("The workload's new `pdb_jobs`."),
]}

#[derive(Default)]
pub(in crate::scenario) struct ParsedPrepared {
    pub(in crate::scenario) commands: Prepared,
    pub(in crate::scenario) revisions: Revisions,
    pub(in crate::scenario) owners: BTreeMap<AppId, AppId>,
}

pub(in crate::scenario) fn read_prepared(ctx: &mut ReadContext<'_>, item: &Item<'_>, spec: &Spec) -> ParsedPrepared {
    let mut parsed = ParsedPrepared::default();
    let Some(mut reader) = item.table() else { return parsed };
    ctx.resolved_toml.write_table_header("[prepared]");
    let [objects, absent, unserved, templates, steps] =
        [OBJECTS, ABSENT, UNSERVED, TEMPLATES, STEP].map(|key| ctx.read_and_record(&mut reader, key));
    reader.finish();
    let keyed = read_objects(&objects).into_iter().map(|object| (ObjectKey::of(&object), object));
    parsed.commands.objects = objects.is_given().then(|| Arc::new(keyed.collect_plain()));
    parsed.revisions.absent = absent.items().iter().filter_map(|name| find(ctx, name, spec)).collect_set();
    parsed.revisions.unserved = unserved.items().iter().filter_map(|name| find(ctx, name, spec)).collect_set();
    for (key, owner) in templates.entries() {
        parsed.owners.extend(find_named(ctx, &owner, &key.name, spec).zip(find(ctx, &owner, spec)));
    }
    // The steps are recorded as they are written, so their parts must not be recorded again.
    let resolved = std::mem::take(&mut ctx.resolved_toml);
    for mut step in steps.tables() {
        parsed.commands.steps.push(read_command(&mut step));
        parsed.revisions.steps.push(read_revision(ctx, &mut step, spec, &parsed.owners));
        step.finish();
    }
    ctx.resolved_toml = resolved;
    parsed
}

fn find(ctx: &ReadContext<'_>, item: &Item<'_>, spec: &Spec) -> Option<AppId> {
    find_named(ctx, item, item.string()?, spec)
}

fn find_named(ctx: &ReadContext<'_>, item: &Item<'_>, name: &str, spec: &Spec) -> Option<AppId> {
    let names = spec.apps.iter().map(|app| app.name.as_str());
    resolve_name(ctx.problems, item, name, "workload", names).map(AppId::from_index)
}

pub(crate) fn parse_object(text: &str) -> Option<Json> {
    serde_json::from_str(text).ok().filter(Json::is_object)
}

fn read_objects(list: &Item<'_>) -> Vec<Arc<Json>> {
    let read = |item: &Item<'_>| {
        let object = parse_object(item.string()?);
        object.or_else(|| item.report_invalid("write a Kubernetes object as JSON"))
    };
    list.items().iter().filter_map(read).map(Arc::new).collect_vec()
}

fn read_command(step: &mut Reader<'_>) -> PreparedStep {
    let read_key =
        |item: &Item<'_>| ObjectKey::parse(item.string()?).or_else(|| item.report_invalid("write KIND NAMESPACE/NAME"));
    PreparedStep {
        command: step.get(COMMAND).string().unwrap_or_default().to_owned(),
        reply: Reply {
            output: step.get(OUTPUT).string().unwrap_or_default().to_owned(),
            error: step.get(ERROR).string().map(str::to_owned),
        },
        written: read_objects(&step.get(WRITTEN)),
        deleted: step.get(DELETED).items().iter().filter_map(read_key).collect_vec(),
        has_effect: step.flag(EFFECT),
    }
}

fn read_revision(
    ctx: &mut ReadContext<'_>,
    step: &mut Reader<'_>,
    spec: &Spec,
    owners: &BTreeMap<AppId, AppId>,
) -> SpecRevision {
    let mut budgets = Vec::new();
    let names = spec.apps.iter().map(|app| app.name.as_str()).collect_vec();
    pdb::read_budget_tables(ctx, &step.get(BUDGET), &names, &mut budgets);
    for name in step.get(UNUSED_BUDGETS).owned_strings() {
        let rule = PdbRule::MinAvailable(IntOrPercent::Int(0));
        budgets.push(PdbSpec { name, apps: Vec::new(), rule, unhealthy: UnhealthyEviction::IfHealthyBudget });
    }
    let apps = step.get(APP).tables().into_iter().filter_map(|app| read_app(ctx, app, spec, owners)).collect_vec();
    SpecRevision { apps, budgets }
}

fn read_app(
    ctx: &mut ReadContext<'_>,
    mut reader: Reader<'_>,
    spec: &Spec,
    owners: &BTreeMap<AppId, AppId>,
) -> Option<AppRevision> {
    let [name, exists, replicas, revision, template, rollout, clients, selected] =
        [NAME, EXISTS, REPLICAS, REVISION, TEMPLATE, ROLLOUT, CLIENTS, SELECTED].map(|key| reader.get(key));
    let pdb_jobs = reader.get(PDB_JOBS);
    reader.finish();
    let app = find(ctx, &name, spec)?;
    let settings = find(ctx, &template, spec).unwrap_or(app);
    if settings != app && owners.get(&settings) != Some(&app) {
        return template.report_invalid("list it in `prepared.templates` for this workload");
    }
    let read_rollout =
        || app::read_rollout(ctx, PREPARED_KEY, WorkloadKind::Deployment, PodController::Controller, &rollout);
    Some(AppRevision {
        app,
        exists: exists.bool(),
        replicas: replicas.u32(0..=MAX_REPLICAS),
        template: revision.u32(0..=u32::from(u16::MAX)).map(|number| (number, settings)),
        rollout: rollout.is_given().then(read_rollout),
        has_clients: clients.bool(),
        is_selected: selected.bool(),
        pdb_jobs: pdb_jobs.is_given().then(|| pdb_jobs.owned_strings()),
    })
}
