//! Makes a gap of each count that is a variable, and stands in for the workloads that have one. Nothing may fail
//! because of the number that replaces it.

use super::{App, pdbs};
use crate::base::{Collect, VecSet};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind, unrendered_file_id};
use crate::import::output::tables::{LineValue, Origin, ScenarioTable, ValueWithOrigin, toml_table};
use crate::import::syntax::fingerprint::canonical;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

const REASON: &str = "the count is a variable, so a safe workload without clients stands in";
/// The fewest replicas that can serve throughout a drain.
const SAFE_REPLICAS: u32 = 2;
/// The tables of a workload that depend on its count.
const COUNTED_TABLES: [&str; 3] = ["traffic", "replication", "operator"];
/// How the keys that count pods or nodes end in custom resources and cluster definitions, in lower case.
const COUNT_KEY_ENDINGS: [&str; 12] = [
    "available",
    "concurrency",
    "count",
    "desiredcapacity",
    "factor",
    "instances",
    "maxsize",
    "maxsurge",
    "members",
    "minsize",
    "nodes",
    "replicas",
];

type FormatLocation<'f> = &'f dyn Fn(YamlRef<'_>) -> String;

pub(super) fn assumed() -> ValueWithOrigin<u32> {
    ValueWithOrigin::assumed(Basis::StandIn, 1, REASON)
}

pub(in crate::import) fn is_stand_in(app: &App<'_>) -> bool {
    app.replicas.origin.basis() == Some(Basis::StandIn)
}

/// The gaps of the objects that have a variable count: workloads, the resources from which an operator makes them, and
/// the definitions of nodes.
pub(crate) fn gaps<'a>(
    objects: &[Object<'a>],
    apps: &[App<'a>],
    index: &ObjectIndex<'a>,
    format_location: FormatLocation<'_>,
) -> Vec<UnsimulatedInput> {
    let mut gaps = Vec::new();
    let mut reported = VecSet::new();
    for app in apps.iter().filter(|app| is_stand_in(app)) {
        let owner = operator_resource(&app.object, index).unwrap_or(app.object);
        let count = app.object.yaml.get("spec.replicas").unwrap_or(app.object.yaml);
        reported.insert(owner.definition());
        let concerns = application_of(app, apps).into_iter().collect_vec();
        let mut gap = UnsimulatedInput { concerns, ..gap(&owner, count, format_location) };
        pdbs::specs_selecting(app, index).for_each(|spec| gap.fingerprint.add(&canonical(spec.node, &|_| false)));
        gaps.push(if has_blocking_pdb(app) { gap.restricting(&app.name) } else { gap });
    }
    let is_counted = |it: &&Object<'_>| it.kind == Kind::KnownCustomResource || it.kind.describes_cluster();
    for object in objects.iter().filter(is_counted).filter(|object| !reported.contains(&object.definition())) {
        gaps.extend(variable_count(object.yaml).map(|count| gap(object, count, format_location)));
    }
    gaps
}

fn operator_resource<'a>(workload: &Object<'a>, index: &ObjectIndex<'a>) -> Option<Object<'a>> {
    let (kind, name) = workload.owner_kind_and_name()?;
    let mut candidates = index.all_of_kind(kind).filter(|it| it.kind == Kind::KnownCustomResource);
    candidates.find(|it| (it.namespace, it.name) == (workload.namespace, name))
}

fn gap(object: &Object<'_>, count: YamlRef<'_>, format_location: FormatLocation<'_>) -> UnsimulatedInput {
    let message = format!("a count of {} is an unsubstituted variable, so it is not judged", object.display_name());
    let fix = "substitute the variables first, for example with `envsubst`";
    let gap = UnsimulatedInput::for_object(UnsimulatedInputKind::VariableCount, object, message, fix);
    UnsimulatedInput {
        old_id: Some(unrendered_file_id(&format_location(count))),
        ..gap.with_location(count.location())
    }
}

/// The first count at or below `yaml` that is a variable.
fn variable_count(yaml: YamlRef<'_>) -> Option<YamlRef<'_>> {
    let mut entries = yaml.one_or_many().flat_map(YamlRef::map_entries).filter(|(key, _)| *key != "metadata");
    entries.find_map(|(key, value)| {
        let Some(text) = value.text() else { return variable_count(value) };
        let is_variable = text.starts_with('$') || text.starts_with("{{");
        let is_count = || {
            let key = key.to_ascii_lowercase();
            !key.ends_with("account") && COUNT_KEY_ENDINGS.iter().any(|ending| key.ends_with(ending))
        };
        (is_variable && is_count()).then_some(value)
    })
}

/// The names of `app` and of the workloads with which it forms a replicated application.
fn application_of(app: &App<'_>, apps: &[App<'_>]) -> VecSet<String> {
    let members = |main: &App<'_>| {
        let others = names(main.table.value("replication.with"));
        others.into_iter().chain([main.name.clone()]).collect_set()
    };
    let mut applications = apps.iter().filter(|main| main.table.has_key("replication.with")).map(members);
    applications.find(|members| members.contains(&app.name)).unwrap_or_else(|| members(app))
}

fn names(list: Option<&LineValue>) -> Vec<String> {
    let items = list.and_then(LineValue::plain).and_then(|it| it.as_array()).into_iter().flatten();
    items.filter_map(|name| name.as_str()).map(str::to_owned).collect_vec()
}

/// `budgets` are the PodDisruptionBudgets that select several workloads. `hosts` is the number of nodes for pods.
pub(crate) fn add_stand_ins(apps: &mut [App<'_>], budgets: &mut [ScenarioTable], hosts: u32) {
    let unjudged = apps.iter().filter(|app| is_stand_in(app)).flat_map(|app| application_of(app, apps)).collect_set();
    for app in apps.iter_mut().filter(|app| unjudged.contains(&app.name)) {
        let is_stateless = !app.table.has_key("volume") && !app.is_replicated();
        let keeps_pdb = has_blocking_pdb(app);
        let is_counted = |key: &str| key.split('.').next().is_some_and(|table| COUNTED_TABLES.contains(&table));
        app.table.lines.retain(|line| !is_counted(&line.key) && (keeps_pdb || line.key != "pdb"));
        app.table.implied.retain(|line| !line.origin.is(Guess::SpareCopies));
        let mut is_protected = keeps_pdb;
        for budget in budgets.iter_mut().filter(|budget| names(budget.value("apps")).contains(&app.name)) {
            allow_one_eviction(budget);
            is_protected = true;
        }
        if hosts < SAFE_REPLICAS || !is_stand_in(app) || !is_stateless || !serves_others(app) {
            continue;
        }
        app.replicas.value = SAFE_REPLICAS;
        if !is_protected {
            app.table.add_assumed(Basis::StandIn, "pdb", toml_table([("max_unavailable", 1_u32.into())]), REASON);
        }
    }
}

fn has_blocking_pdb(app: &App<'_>) -> bool {
    app.pdb.is_some_and(|pdb| pdbs::never_opens(&pdb))
}

/// A budget that allows no eviction at any count stays as it is.
fn allow_one_eviction(budget: &mut ScenarioTable) {
    let text = |key| budget.value(key).and_then(LineValue::as_str);
    let allows_none = budget.value("max_unavailable").and_then(LineValue::as_u32) == Some(0);
    if allows_none || text("max_unavailable") == Some("0%") || text("min_available") == Some("100%") {
        return;
    }
    budget.lines.retain(|line| line.key != "min_available");
    budget.replace_line("max_unavailable", 1_u32, Origin::assumed(Basis::StandIn, REASON));
}

/// Whether it gets the requests of other workloads: as their router, or behind their Service.
fn serves_others(app: &App<'_>) -> bool {
    app.table.has_key("router") || app.table.has_key("also_selects")
}
