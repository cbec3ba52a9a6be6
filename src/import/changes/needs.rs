//! Finds signs that a changed object would not work, which the model cannot notice.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::draft::{Delta, Effect};
use super::json::{SERVICE, containers, pod_spec, selects};
use crate::base::Collect;
use crate::base::json::items;
use crate::import::syntax::quantity::parse_mebibytes;
use crate::scenario::Background;
use crate::strategy::runbook::ObjectKey;

/// The fields that name an object without which a pod does not start: their parent, the field, and the object's kind.
const REFERENCES: [(&str, &str, &str); 10] = [
    ("configMap", "name", "ConfigMap"),
    ("configMapKeyRef", "name", "ConfigMap"),
    ("configMapRef", "name", "ConfigMap"),
    ("persistentVolumeClaim", "claimName", "PersistentVolumeClaim"),
    ("secret", "secretName", "Secret"),
    ("secretKeyRef", "name", "Secret"),
    ("secretRef", "name", "Secret"),
    ("spec", "priorityClassName", "PriorityClass"),
    ("spec", "runtimeClassName", "RuntimeClass"),
    ("spec", "serviceAccountName", "ServiceAccount"),
];
/// The objects that every cluster has.
const BUILT_IN: [(&str, &str); 4] = [
    ("ConfigMap", "kube-root-ca.crt"),
    ("PriorityClass", "system-cluster-critical"),
    ("PriorityClass", "system-node-critical"),
    ("ServiceAccount", "default"),
];
/// A container with a lower memory limit may not start. An estimate.
const MIN_MEMORY_MIB: u32 = 6;

/// Adds a gap for each such sign that a command has given to `object`.
pub(super) fn check(object: &Json, delta: &Delta<'_>, input: &Background, effect: &mut Effect) {
    let key = ObjectKey::of(object);
    let old = delta.old.get(&key).map_or(&Json::Null, |old| old);
    if key.kind == SERVICE && old.is_null() {
        check_targets(object, delta, effect);
    }
    if pod_spec(old) == pod_spec(object) {
        return;
    }
    check_references(old, object, delta, input, effect);
    check_containers(old, object, effect);
    let imported = delta.after.apps.get(&key).and_then(|app| app.get("node_selector"));
    let is_simulated = imported.is_some_and(|terms| terms.as_array().is_none_or(|terms| !terms.is_empty()));
    let known = node_rules(old).collect_vec();
    if !is_simulated && !input.has_nodes && node_rules(object).any(|rule| !known.contains(&rule)) {
        effect.gap(&key, "nodeSelector", "is simulated as fitting any node, because the input has no Nodes");
    }
}

/// The entries of a workload's node selector and required node affinity, but for the usual operating system.
fn node_rules(workload: &Json) -> impl Iterator<Item = (&String, &Json)> {
    let pod = pod_spec(workload);
    let affinity = &pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let rules = [&pod["nodeSelector"], affinity].into_iter().filter_map(Json::as_object).flatten();
    rules.filter(|(_, value)| *value != "linux")
}

fn check_targets(service: &Json, delta: &Delta<'_>, effect: &mut Effect) {
    let selected = delta.new.values().filter(|workload| selects(service, workload));
    let declared = selected.flat_map(|workload| containers(workload)).flat_map(declared_ports).collect_vec();
    let mut targets = items(&service["spec"]["ports"]).iter().map(|port| &port["targetPort"]);
    if let Some(port) = targets.find(|port| !declared.is_empty() && !declared.contains(port)) {
        effect.gap(
            &ObjectKey::of(service),
            "targetPort",
            &format!("sends to port {port}, which no container declares"),
        );
    }
}

fn check_references(old: &Json, workload: &Json, delta: &Delta<'_>, input: &Background, effect: &mut Effect) {
    let key = ObjectKey::of(workload);
    let neighbors = delta.initial.iter().filter(|(other, _)| other.namespace == key.namespace);
    let used = neighbors.flat_map(|(_, other)| references(other)).chain(references(old)).chain(BUILT_IN).collect_set();
    for (kind, name) in references(workload).into_iter().filter(|it| !used.contains(it)) {
        let namespaces = if kind.ends_with("Class") { vec!["", "default"] } else { Vec::new() };
        let mut places = namespaces.into_iter().chain([key.namespace.as_str()]);
        if !places.any(|namespace| input.digests.contains_key(&ObjectKey::new(kind, namespace, name))) {
            effect.gap(&key, kind, &format!("needs {kind} {name}, which is not in the input"));
        }
    }
}

fn check_containers(old: &Json, workload: &Json, effect: &mut Effect) {
    let key = ObjectKey::of(workload);
    let mut known = containers(workload).flat_map(declared_ports).collect_vec();
    let declares_ports = !known.is_empty();
    known.extend(containers(old).flat_map(probed_ports));
    let is_unknown = |port: &&Json| (declares_ports || port.is_string()) && !known.contains(port);
    if let Some(port) = containers(workload).flat_map(probed_ports).find(is_unknown) {
        effect.gap(&key, "probe", &format!("probes port {port}, which no container declares, so the probe may fail"));
    }
    if let Some(limit) = tiny_limit(workload).filter(|_| tiny_limit(old).is_none()) {
        effect.gap(&key, "memory", &format!("has the memory limit {limit}, with which its pods may not start"));
    }
}

/// The kind and name of each object that the workload's pods need.
fn references(workload: &Json) -> BTreeSet<(&'static str, &str)> {
    let mut found = BTreeSet::new();
    let mut open = vec![("spec", pod_spec(workload))];
    while let Some((key, value)) = open.pop() {
        for (_, field, kind) in REFERENCES.iter().filter(|(parent, ..)| *parent == key && value["optional"] != true) {
            found.extend(value[field].as_str().map(|name| (*kind, name)));
        }
        open.extend(items(value).iter().map(|item| (key, item)));
        open.extend(value.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value)));
    }
    found
}

fn declared_ports(container: &Json) -> impl Iterator<Item = &Json> {
    items(&container["ports"]).iter().flat_map(|port| [&port["containerPort"], &port["name"]])
}

fn probed_ports(container: &Json) -> impl Iterator<Item = &Json> {
    let probes = ["readinessProbe", "livenessProbe", "startupProbe"].map(|key| &container[key]);
    let handlers = probes.into_iter().flat_map(|probe| ["httpGet", "tcpSocket", "grpc"].map(|key| &probe[key]));
    handlers.filter_map(|handler| handler.get("port"))
}

fn tiny_limit(workload: &Json) -> Option<&str> {
    let mut limits = containers(workload).filter_map(|container| container["resources"]["limits"]["memory"].as_str());
    limits.find(|limit| *limit != "0" && parse_mebibytes(limit).is_some_and(|size| size < MIN_MEMORY_MIB))
}
