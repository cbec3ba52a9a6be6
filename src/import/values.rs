//! Checks that the numbers, quantities and durations of an object are readable, so that none silently becomes zero or
//! a default. Messages name the field but never quote its value.

use std::collections::BTreeSet;

use super::apps::operated::is_pods;
use super::kinds::Kind;
use super::message::{Message, code};
use super::node::{At, Value};
use super::objects::{Object, makes_pods};
use super::quantity::{mebibytes, millicores};
use super::read::Files;
use super::unrendered;
use crate::config::Resource;
use crate::config::quantity::span;

/// The type that a field must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expected {
    /// An integer from 0 to `i32::MAX`.
    Count,
    /// Any integer, including a negative one.
    Integer,
    /// A count, or a percentage up to the given maximum.
    CountOrPercent(u32),
    Duration,
    Cpu,
    Memory,
    /// A quantity of a resource other than CPU and memory.
    Quantity,
    /// A mapping from resource names to quantities.
    Quantities,
    /// A mapping with user-defined keys, which are not checked.
    Labels,
    /// A mapping, or a list of mappings.
    Collection,
}

impl Expected {
    /// The type of a field of a workload, pod, PodDisruptionBudget, Service, autoscaler, quota or Node.
    fn of_field(key: &str) -> Option<Expected> {
        Some(match key {
            "replicas"
            | "minReplicas"
            | "maxReplicas"
            | "parallelism"
            | "partition"
            | "maxSkew"
            | "hostPort"
            | "minReadySeconds"
            | "progressDeadlineSeconds"
            | "initialDelaySeconds"
            | "periodSeconds"
            | "timeoutSeconds"
            | "seconds"
            | "successThreshold"
            | "failureThreshold" => Expected::Count,
            "terminationGracePeriodSeconds" | "tolerationSeconds" | "priority" => Expected::Integer,
            "minAvailable" | "maxUnavailable" => Expected::CountOrPercent(100),
            "maxSurge" => Expected::CountOrPercent(u32::MAX),
            "requests" | "limits" | "overhead" | "default" | "defaultRequest" | "hard" | "allocatable" | "capacity" => {
                Expected::Quantities
            }
            "labels" | "annotations" | "matchLabels" | "nodeSelector" | "volumeAttributes" | "options" | "plugins" => {
                Expected::Labels
            }
            "spec"
            | "template"
            | "selector"
            | "matchExpressions"
            | "containers"
            | "initContainers"
            | "resources"
            | "readinessProbe"
            | "livenessProbe"
            | "startupProbe"
            | "lifecycle"
            | "preStop"
            | "affinity"
            | "tolerations"
            | "topologySpreadConstraints"
            | "ports"
            | "httpGet"
            | "tcpSocket"
            | "exec"
            | "sleep"
            | "strategy"
            | "rollingUpdate" => Expected::Collection,
            _ => return None,
        })
    }

    fn of_resource(name: &str) -> Expected {
        match name {
            "cpu" => Expected::Cpu,
            "memory" => Expected::Memory,
            _ => Expected::Quantity,
        }
    }

    fn accepts(self, at: At<'_>) -> bool {
        let Some(text) = at.text() else {
            let is_structured = matches!(self, Expected::Quantities | Expected::Labels | Expected::Collection);
            return at.node.is_null() || is_structured && at.items().all(|item| item.text().is_none());
        };
        let is_count = || at.whole().is_some_and(|count| (0..=i64::from(i32::MAX)).contains(&count));
        match self {
            Expected::Count => is_count(),
            Expected::Integer => at.whole().is_some(),
            Expected::CountOrPercent(max) => {
                let percent = text.strip_suffix('%').and_then(|number| number.parse::<u32>().ok());
                is_count() || percent.is_some_and(|percent| percent <= max)
            }
            Expected::Duration => is_count() || span(text).is_ok(),
            Expected::Cpu => millicores(text).is_some(),
            Expected::Memory => mebibytes(text).is_some(),
            Expected::Quantity => Resource::Memory.read(text).is_some(),
            Expected::Quantities | Expected::Labels | Expected::Collection => false,
        }
    }

    const fn description(self) -> &'static str {
        match self {
            Expected::Count => "a non-negative integer without a unit",
            Expected::Integer => "an integer without a unit",
            Expected::CountOrPercent(_) => "a non-negative integer or a percentage such as 25%",
            Expected::Duration => "a duration such as 90s or 10m",
            Expected::Cpu => "a CPU quantity such as 500m or 2",
            Expected::Memory | Expected::Quantity => "a quantity such as 256Mi or 1G",
            Expected::Quantities | Expected::Labels | Expected::Collection => "a mapping or a list of mappings",
        }
    }
}

/// Whether `key` is one of the fields of built-in kinds that this module checks.
pub(super) fn is_checked_field(key: &str) -> bool {
    Expected::of_field(key).is_some()
}

/// A value that does not have the type of its field.
struct Unreadable<'a> {
    key: &'a str,
    at: At<'a>,
    expected: Expected,
}

/// Reports each unreadable value as an error, except for two forms of unrendered input, which get one warning per file:
/// an object with a quoted `{{ }}` action is removed, and a `$VARIABLE` in `replicas` leaves the count to be assumed.
pub(super) fn check(objects: &mut Vec<Object<'_>>, files: &Files) -> Vec<Message> {
    let (mut messages, mut unrendered_files) = (Vec::new(), BTreeSet::new());
    objects.retain(|object| {
        let mut keep = true;
        for Unreadable { key, at, expected } in unreadable_values(object) {
            let (place, text) = (files.place(at), at.text().unwrap_or_default());
            let warning = if text.contains("{{") {
                keep = false;
                unrendered::template(&place)
            } else if key == "replicas" && text.starts_with('$') {
                unrendered::variable(&place)
            } else {
                let help = match text.contains('$') {
                    true => "substitute the variable first, for example with `envsubst`",
                    false => "correct the value; the API server rejects it too",
                };
                let text = format!("`{key}` of {} must be {}", object.title(), expected.description());
                messages.push(Message::error(code::DAMAGED, place, text).help(help));
                continue;
            };
            if unrendered_files.insert(at.file) {
                messages.push(warning);
            }
        }
        keep
    });
    messages
}

fn unreadable_values<'a>(object: &Object<'a>) -> Vec<Unreadable<'a>> {
    let mut found = Vec::new();
    let is_built_in = makes_pods(object.kind)
        || matches!(
            object.kind,
            Kind::Budget | Kind::Service | Kind::Autoscaler | Kind::LimitRange | Kind::Quota | Kind::Node
        );
    let is_node_group =
        matches!(object.kind, Kind::Machines | Kind::ControlPlane | Kind::KopsCluster | Kind::KopsGroup);
    let is_keda = object.kind == Kind::ScaledObject;
    let field_type: fn(&str) -> Option<Expected> = if is_built_in {
        Expected::of_field
    } else if is_node_group {
        |key| matches!(key, "nodeDrainTimeout" | "drainTimeout").then_some(Expected::Duration)
    } else if is_keda {
        |key| matches!(key, "minReplicaCount" | "maxReplicaCount").then_some(Expected::Count)
    } else if is_pods(object) {
        // The schema of a custom resource is unknown, but operators reuse the `resources` field of a container.
        |key| matches!(key, "cpu" | "memory").then(|| Expected::of_resource(key))
    } else {
        return found;
    };
    let root = if is_built_in || is_node_group || is_keda { Some(object.at) } else { object.at.get("spec.resources") };
    for (key, at) in root.into_iter().flat_map(At::entries) {
        // Only Nodes have quantities in `status` that the import reads.
        if key != "metadata" && (key != "status" || object.kind == Kind::Node) {
            visit(key, at, field_type, &mut found);
        }
    }
    found
}

fn visit<'a>(key: &'a str, at: At<'a>, field_type: fn(&str) -> Option<Expected>, found: &mut Vec<Unreadable<'a>>) {
    let is_map = matches!(at.node.value, Value::Map(_));
    // The selector of a Service or ReplicationController is a plain mapping of labels.
    let is_plain_selector = key == "selector" && at.key("matchLabels").or(at.key("matchExpressions")).is_none();
    match field_type(key) {
        Some(expected) if !expected.accepts(at) => found.push(Unreadable { key, at, expected }),
        Some(Expected::Quantities) if is_map => {
            let all = at.entries().map(|(key, at)| Unreadable { key, at, expected: Expected::of_resource(key) });
            found.extend(all.filter(|value| !value.expected.accepts(value.at)));
        }
        Some(Expected::Labels) => {}
        Some(_) if is_plain_selector => {}
        Some(_) | None => {
            let children = at.entries().chain(at.items().flat_map(At::entries));
            children.for_each(|(key, at)| visit(key, at, field_type, found));
        }
    }
}
