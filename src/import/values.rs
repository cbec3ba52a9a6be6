//! Checks that the numbers, quantities and durations of an object are readable, so that none silently becomes zero or
//! a default. Messages name the field but never quote its value.

use std::collections::BTreeSet;

use super::apps::operator_workloads::is_operator_workload;
use super::kinds::Kind;
use super::message::{Message, code};
use super::objects::{Object, is_workload_kind};
use super::quantity::{parse_mebibytes, parse_millicores};
use super::read::Files;
use super::tree::{YamlRef, YamlValue};
use super::unrendered;
use crate::config::Resource;
use crate::config::quantity::span;

/// The type that a field must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FieldType {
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

impl FieldType {
    /// The type of a field of a workload, pod, PodDisruptionBudget, Service, autoscaler, quota or Node.
    fn of_field(key: &str) -> Option<FieldType> {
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
            | "failureThreshold" => FieldType::Count,
            "terminationGracePeriodSeconds" | "tolerationSeconds" | "priority" => FieldType::Integer,
            "minAvailable" | "maxUnavailable" => FieldType::CountOrPercent(100),
            "maxSurge" => FieldType::CountOrPercent(u32::MAX),
            "requests" | "limits" | "overhead" | "default" | "defaultRequest" | "hard" | "allocatable" | "capacity" => {
                FieldType::Quantities
            }
            "labels" | "annotations" | "matchLabels" | "nodeSelector" | "volumeAttributes" | "options" | "plugins" => {
                FieldType::Labels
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
            | "rollingUpdate" => FieldType::Collection,
            _ => return None,
        })
    }

    fn of_resource(name: &str) -> FieldType {
        match name {
            "cpu" => FieldType::Cpu,
            "memory" => FieldType::Memory,
            _ => FieldType::Quantity,
        }
    }

    fn accepts(self, at: YamlRef<'_>) -> bool {
        let Some(text) = at.text() else {
            let is_structured = matches!(self, FieldType::Quantities | FieldType::Labels | FieldType::Collection);
            return at.node.is_null() || is_structured && at.items().all(|item| item.text().is_none());
        };
        let is_count = || at.as_int().is_some_and(|count| (0..=i64::from(i32::MAX)).contains(&count));
        match self {
            FieldType::Count => is_count(),
            FieldType::Integer => at.as_int().is_some(),
            FieldType::CountOrPercent(max) => {
                let percent = text.strip_suffix('%').and_then(|number| number.parse::<u32>().ok());
                is_count() || percent.is_some_and(|percent| percent <= max)
            }
            FieldType::Duration => is_count() || span(text).is_ok(),
            FieldType::Cpu => parse_millicores(text).is_some(),
            FieldType::Memory => parse_mebibytes(text).is_some(),
            FieldType::Quantity => Resource::Memory.read(text).is_some(),
            FieldType::Quantities | FieldType::Labels | FieldType::Collection => false,
        }
    }

    const fn description(self) -> &'static str {
        match self {
            FieldType::Count => "a non-negative integer without a unit",
            FieldType::Integer => "an integer without a unit",
            FieldType::CountOrPercent(_) => "a non-negative integer or a percentage such as 25%",
            FieldType::Duration => "a duration such as 90s or 10m",
            FieldType::Cpu => "a CPU quantity such as 500m or 2",
            FieldType::Memory | FieldType::Quantity => "a quantity such as 256Mi or 1G",
            FieldType::Quantities | FieldType::Labels | FieldType::Collection => "a mapping or a list of mappings",
        }
    }
}

/// Whether `key` is one of the fields of built-in kinds that this module checks.
pub(super) fn is_checked_field(key: &str) -> bool {
    FieldType::of_field(key).is_some()
}

/// A value that does not have the type of its field.
struct InvalidValue<'a> {
    key: &'a str,
    at: YamlRef<'a>,
    expected: FieldType,
}

/// Reports each unreadable value as an error, except for two forms of unrendered input, which get one warning per file:
/// an object with a quoted `{{ }}` action is removed, and a `$VARIABLE` in `replicas` leaves the count to be assumed.
pub(super) fn check_values(objects: &mut Vec<Object<'_>>, files: &Files) -> Vec<Message> {
    let (mut messages, mut unrendered_files) = (Vec::new(), BTreeSet::new());
    objects.retain(|object| {
        let mut keep = true;
        for InvalidValue { key, at, expected } in invalid_values(object) {
            let (place, text) = (files.format_location(at), at.text().unwrap_or_default());
            let warning = if text.contains("{{") {
                keep = false;
                unrendered::template_warning(&place)
            } else if key == "replicas" && text.starts_with('$') {
                unrendered::variable_warning(&place)
            } else {
                let help = match text.contains('$') {
                    true => "substitute the variable first, for example with `envsubst`",
                    false => "correct the value; the API server rejects it too",
                };
                let text = format!("`{key}` of {} must be {}", object.display_name(), expected.description());
                messages.push(Message::error(code::DAMAGED, place, text).with_help(help));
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

fn invalid_values<'a>(object: &Object<'a>) -> Vec<InvalidValue<'a>> {
    let mut found = Vec::new();
    let is_built_in = is_workload_kind(object.kind)
        || matches!(
            object.kind,
            Kind::Budget | Kind::Service | Kind::Autoscaler | Kind::LimitRange | Kind::Quota | Kind::Node
        );
    let is_node_group =
        matches!(object.kind, Kind::Machines | Kind::ControlPlane | Kind::KopsCluster | Kind::KopsGroup);
    let is_keda = object.kind == Kind::ScaledObject;
    let field_type: fn(&str) -> Option<FieldType> = if is_built_in {
        FieldType::of_field
    } else if is_node_group {
        |key| matches!(key, "nodeDrainTimeout" | "drainTimeout").then_some(FieldType::Duration)
    } else if is_keda {
        |key| matches!(key, "minReplicaCount" | "maxReplicaCount").then_some(FieldType::Count)
    } else if is_operator_workload(object) {
        // The schema of a custom resource is unknown, but operators reuse the `resources` field of a container.
        |key| matches!(key, "cpu" | "memory").then(|| FieldType::of_resource(key))
    } else {
        return found;
    };
    let root = if is_built_in || is_node_group || is_keda { Some(object.at) } else { object.at.get("spec.resources") };
    for (key, at) in root.into_iter().flat_map(YamlRef::entries) {
        // Only Nodes have quantities in `status` that the import reads.
        if key != "metadata" && (key != "status" || object.kind == Kind::Node) {
            collect_invalid_values(key, at, field_type, &mut found);
        }
    }
    found
}

fn collect_invalid_values<'a>(
    key: &'a str,
    at: YamlRef<'a>,
    field_type: fn(&str) -> Option<FieldType>,
    found: &mut Vec<InvalidValue<'a>>,
) {
    let is_map = matches!(at.node.value, YamlValue::Map(_));
    // The selector of a Service or ReplicationController is a plain mapping of labels.
    let is_plain_selector = key == "selector" && at.field("matchLabels").or(at.field("matchExpressions")).is_none();
    match field_type(key) {
        Some(expected) if !expected.accepts(at) => found.push(InvalidValue { key, at, expected }),
        Some(FieldType::Quantities) if is_map => {
            let all = at.entries().map(|(key, at)| InvalidValue { key, at, expected: FieldType::of_resource(key) });
            found.extend(all.filter(|value| !value.expected.accepts(value.at)));
        }
        Some(FieldType::Labels) => {}
        Some(_) if is_plain_selector => {}
        Some(_) | None => {
            let children = at.entries().chain(at.items().flat_map(YamlRef::entries));
            children.for_each(|(key, at)| collect_invalid_values(key, at, field_type, found));
        }
    }
}
