//! Classifies every field of the Kubernetes kinds that the import reads, so that none is dropped silently.
//!
//! A field is simulated, irrelevant to upgrades, or unsupported. An unsupported field is listed in the scenario, or is
//! a gap (unsimulated input that prevents a HOLDS verdict) if it could hide a violation. A field without a rule is
//! unsupported: it is a gap in a pod template, PodDisruptionBudget, Service or Node, and is listed elsewhere.

mod annotations;
mod common;
mod objects;
mod pod;
mod rule;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::apps::services::Service;
use super::apps::workloads::has_ended;
use super::apps::{App, Shape};
use super::gaps::{Gap, Topic};
use super::kinds::Kind;
use super::machines::is_static;
use super::node::{At, Spot, Value};
use super::objects::{Object, makes_pods};
use super::sheet::Table;
use crate::base::CollectMap;
use rule::{Class, Field, Schema, rules_for};

const UNKNOWN_EFFECT: &str = "rollproof does not know this field";
const UNKNOWN_FIX: &str = "check the field's spelling and indentation";

/// Reports the unsupported fields of all objects: in the table of their workload, or else in `cluster`.
pub(super) fn report<'a>(objects: &[Object<'a>], apps: &mut [App<'a>], services: &[Service<'a>], cluster: &mut Table) {
    for app in apps.iter_mut() {
        let usage = Usage { is_per_node: app.shape == Shape::DaemonSet, is_active: app.replicas.value > 0 };
        let mut found = unsupported(&app.object, usage);
        // Admission can add fields to a pod, and will add them to its replacement too.
        found.extend(app.pods.first().into_iter().flat_map(|pod| unsupported(pod, usage)));
        write(found, &app.object, &mut app.table);
    }
    // These pods belong to no workload, but a drain waits until their finalizers are removed.
    for pod in objects.iter().filter(|it| it.kind == Kind::Pod && has_ended(it) && is_drained(it)) {
        if pod.at.get("metadata.finalizers").is_some() {
            let mut found = unsupported(pod, Usage { is_per_node: false, is_active: true });
            found.retain(|field| field.path == ["metadata", "finalizers"]);
            write(found, pod, cluster);
        }
    }
    let backends: BTreeMap<_, _> =
        services.iter().map(|it| ((it.object.namespace, it.object.name), &it.apps)).collect_map();
    let drained = nodes_with_pods_to_evict(objects);
    // An Argo Rollout with `workloadRef` has no pod template, so it is not among `apps`.
    let is_left = |it: &&Object<'_>| it.at.get("spec.workloadRef").is_some() && it.kind == Kind::Deployment;
    for object in objects.iter().filter(|object| !makes_pods(object.kind) || is_left(object)) {
        let selected = backends.get(&(object.namespace, object.name)).filter(|_| object.kind == Kind::Service);
        let selected = selected.map_or(&[][..], |indexes| indexes);
        let usage = Usage {
            is_per_node: !selected.is_empty() && selected.iter().all(|index| apps[*index].shape == Shape::DaemonSet),
            is_active: if object.kind == Kind::Node {
                drained.as_ref().is_none_or(|nodes| nodes.contains(object.name))
            } else {
                object.kind != Kind::Service || selected.iter().any(|index| apps[*index].has_clients())
            },
        };
        let table = selected.first().map_or(&mut *cluster, |index| &mut apps[*index].table);
        write(unsupported(object, usage), object, table);
    }
}

/// Returns the nodes on which a drain must wait for a pod, even a terminating one. `None` if the input has no Pods.
fn nodes_with_pods_to_evict<'a>(objects: &[Object<'a>]) -> Option<BTreeSet<&'a str>> {
    let mut pods = objects.iter().filter(|object| object.kind == Kind::Pod).peekable();
    pods.peek()?;
    Some(pods.filter(|pod| is_drained(pod)).filter_map(|pod| pod.at.text_at("spec.nodeName")).collect())
}

/// Whether the pod is on a node whose drain would remove it.
fn is_drained(pod: &Object<'_>) -> bool {
    let stays = is_static(pod) || pod.owner().is_some_and(|(kind, _)| kind == "DaemonSet");
    !stays && pod.at.get("spec.nodeName").is_some()
}

/// How an object is used, which decides whether its unsupported fields could hide a violation.
#[derive(Clone, Copy, Debug)]
struct Usage {
    /// Whether the object's pods belong to DaemonSets; see [`Field::is_per_node`].
    is_per_node: bool,
    /// False for a workload without replicas, a Service without clients and a Node without pods to evict. Their known
    /// fields cannot hide a violation.
    is_active: bool,
}

/// An unsupported field in the input.
#[derive(Clone, Debug)]
struct Unsupported<'a> {
    /// The keys that lead to the field, from the object's root.
    path: Vec<&'a str>,
    effect: &'static str,
    /// The suggested fix if ignoring the field could hide a violation, or `None` if the field is only listed.
    fix: Option<&'static str>,
    spot: Spot,
}

impl Unsupported<'_> {
    /// The path without the leading keys that all fields of a spec or pod template have in common.
    fn name(&self) -> String {
        let parents = &self.path[..self.path.len() - 1];
        let common = parents.iter().take_while(|key| matches!(**key, "metadata" | "spec" | "template")).count();
        self.path[common..].join(".")
    }
}

fn unsupported<'a>(object: &Object<'a>, usage: Usage) -> Vec<Unsupported<'a>> {
    let Some(schema) = objects::schema(object.kind, object.word) else { return Vec::new() };
    let mut walk = Walk { object: *object, usage, path: Vec::new(), found: Vec::new() };
    walk.fields(object.at, schema);
    walk.found
}

struct Walk<'a> {
    object: Object<'a>,
    usage: Usage,
    path: Vec<&'a str>,
    found: Vec<Unsupported<'a>>,
}

impl<'a> Walk<'a> {
    fn fields(&mut self, at: At<'a>, schema: Schema) {
        at.items().for_each(|item| self.fields(item, schema));
        for (key, at) in at.entries().filter(|(_, at)| !is_empty(*at)) {
            self.path.push(key);
            let field = Field { at, object: self.object, is_per_node: self.usage.is_per_node };
            let rules = rules_for(schema, key);
            if rules.is_empty() {
                self.apply(Class::Unclassified, at);
            }
            rules.iter().filter(|rule| (rule.applies)(&field)).for_each(|rule| self.apply(rule.class, at));
            self.path.pop();
        }
    }

    fn apply(&mut self, class: Class, at: At<'a>) {
        let (effect, fix) = match class {
            Class::Simulated | Class::Irrelevant => return,
            Class::Nested(schema) => return self.fields(at, schema),
            Class::Listed { effect } => (effect, None),
            Class::Gap { effect, fix } => (effect, self.usage.is_active.then_some(fix)),
            Class::Unclassified | Class::Prefixed(_) => (UNKNOWN_EFFECT, self.is_critical().then_some(UNKNOWN_FIX)),
        };
        self.found.push(Unsupported { path: self.path.clone(), effect, fix, spot: at.spot() });
    }

    /// Whether the current field belongs to a pod template, PodDisruptionBudget, Service or Node.
    fn is_critical(&self) -> bool {
        matches!(self.object.kind, Kind::Pod | Kind::Budget | Kind::Service | Kind::Node)
            || self.path.starts_with(&["spec", "template"])
    }
}

/// Whether the value is null, an empty string or an empty collection, which the API server treats as absent.
fn is_empty(at: At<'_>) -> bool {
    match &at.node.value {
        Value::Scalar { text, .. } => text.is_empty() || at.node.is_null(),
        Value::List(items) => items.is_empty(),
        Value::Map(entries) => entries.is_empty(),
    }
}

/// Reports each field once, however many containers or pods have it.
fn write(found: Vec<Unsupported<'_>>, object: &Object<'_>, table: &mut Table) {
    let mut seen = BTreeSet::new();
    for field in found {
        let (name, key) = (field.name(), field.path.last().copied().unwrap_or_default());
        match field.fix {
            Some(fix) if seen.insert(key.to_owned()) => {
                let message = format!("`{name}` of {} is not simulated: {}", object.title(), field.effect);
                table.gaps.push(Gap::of(Topic::Field(key), object, message, fix).at(field.spot));
            }
            None if seen.insert(name.clone()) => table.lose(&name, field.effect, field.spot),
            Some(_) | None => {}
        }
    }
}
