//! Finds signs that a changed object would not work, which the model cannot notice.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::draft::{Delta, Effect};
use super::images::is_release_of;
use super::json::{SERVICE, containers, pod_labels, pod_spec, selects, services_of};
use super::snapshot::id_of;
use crate::base::json::{items, text};
use crate::base::{Collect, first_some};
use crate::config::Value;
use crate::config::selector::{HOSTNAME_LABEL, ZONE_LABEL};
use crate::import::cluster::readers::node_sources::launches_nodes;
use crate::import::preflight::starts::SMALL_DISK_MIB;
use crate::import::profiles::recognized::repository;
use crate::import::syntax::quantity::parse_mebibytes;
use crate::scenario::commands::manifests::Background;
use crate::scenario::loading::load::Scenario;
use crate::strategy::runbook::objects::ObjectKey;
use crate::world::behaviour::preflight::PreflightRule;

/// The fields that name an object without which a pod does not start: their parent, the field, and the object's kind.
const REFERENCES: [(&str, &str, &str); 11] = [
    ("configMap", "name", "ConfigMap"),
    ("configMapKeyRef", "name", "ConfigMap"),
    ("configMapRef", "name", "ConfigMap"),
    ("imagePullSecrets", "name", "Secret"),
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
const PROBES: [&str; 3] = ["readinessProbe", "livenessProbe", "startupProbe"];

/// Adds a gap for each new sign that `object`, which a command has written, would not work.
pub(super) fn check(object: &Json, delta: &Delta<'_>, input: &Background, effect: &mut Effect) {
    let key = ObjectKey::of(object);
    if key.kind == SERVICE && !delta.old.contains_key(&key) {
        check_targets(object, delta, effect);
    }
    let template = &object["spec"]["template"];
    if delta.initial.get(&key).is_some_and(|initial| initial["spec"]["template"] == *template) {
        return;
    }
    let earlier = predecessors(object, delta);
    let old = earlier.first().copied().unwrap_or(&Json::Null);
    if !earlier.is_empty() {
        check_labels(&earlier, object, input, effect);
        check_regressions(old, object, effect);
        check_images(&earlier, object, delta, effect);
    }
    if pod_spec(old) == pod_spec(object) {
        return;
    }
    check_references(old, object, delta, input, effect);
    check_probes(old, object, effect);
    check_start(old, object, effect);
    let imported = delta.after.apps.get(&key).and_then(|app| app.get("node_selector"));
    let is_simulated = imported.is_some_and(|terms| terms.as_array().is_none_or(|terms| !terms.is_empty()));
    let known = node_rules(old).collect_vec();
    if !is_simulated && !input.has_nodes && node_rules(object).any(|rule| !known.contains(&rule)) {
        effect.gap(&key, "nodeSelector", "is simulated as fitting any node, because the input has no Nodes");
    }
    let is_new = |label: &&str| spread_labels(old).all(|known| known != *label);
    if let Some(label) = spread_labels(object).find(is_new).filter(|_| !input.has_nodes) {
        effect.gap(&key, "topologyKey", &format!("needs nodes with the label {label}, but the input has no Nodes"));
    }
}

/// The node labels that a workload's pods must be spread by, other than those of an assumed node.
fn spread_labels(workload: &Json) -> impl Iterator<Item = &str> {
    let constraints = items(&pod_spec(workload)["topologySpreadConstraints"]).iter();
    let required = constraints.filter(|it| it["whenUnsatisfiable"] != "ScheduleAnyway");
    required.filter_map(|it| it["topologyKey"].as_str()).filter(|label| ![HOSTNAME_LABEL, ZONE_LABEL].contains(label))
}

/// The input's pods are known to run despite a warning that they may not start. Changed pods are not.
pub(super) fn check_warnings(delta: &Delta<'_>, effect: &mut Effect) {
    let known = delta.before.root.tables_in_array("preflight").map(id_of).collect_vec();
    for warning in delta.after.root.tables_in_array("preflight").filter(|it| !known.contains(&id_of(it))) {
        let is_of_start = id_of(warning).split(':').next() == Some(PreflightRule::PodStart.id());
        let key = warning.get("object").and_then(Value::as_str).and_then(ObjectKey::parse);
        if let Some(key) = key.filter(|key| is_of_start && delta.old.contains_key(key)) {
            effect.gap(&key, "start", "gets a pod template that a pre-flight check warns of");
        }
    }
}

/// The simulated autoscaler does not depend on the pods of the real one.
pub(super) fn check_autoscalers(delta: &Delta<'_>, cluster: &Scenario, effect: &mut Effect) {
    if cluster.spec.pools.iter().all(|pool| pool.size.is_none()) {
        return;
    }
    let runs = |workload: &Json| workload["spec"]["replicas"] != 0;
    let stopped = delta.old.iter().filter(|(key, old)| runs(old) && delta.new.get(key).is_none_or(|new| !runs(new)));
    for (key, old) in stopped {
        if containers(old).any(|container| launches_nodes(&key.name, text(container, "image"))) {
            effect.gap(key, "replicas", "is stopped, but the simulation still adds nodes for Pending pods");
        }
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
    let used = neighbors.flat_map(|(_, other)| references(other)).chain(references(old)).collect_set();
    for (kind, name, entry) in references(workload).into_iter().filter(|it| !used.contains(it)) {
        if BUILT_IN.contains(&(kind, name)) {
            continue;
        }
        let namespaces = if kind.ends_with("Class") { vec!["", "default"] } else { Vec::new() };
        let mut places =
            namespaces.into_iter().chain([key.namespace.as_str()]).map(|it| ObjectKey::new(kind, it, name));
        match entry {
            None if !places.any(|object| input.digests.contains_key(&object)) => {
                effect.gap(&key, kind, &format!("needs {kind} {name}, which is not in the input"));
            }
            Some(entry) if !places.any(|object| input.data_keys.contains(&(object, entry.to_owned()))) => {
                effect.gap(&key, "key", &format!("needs the key {entry} of {kind} {name}, which may not exist"));
            }
            Some(_) | None => {}
        }
    }
}

/// The workloads whose place `workload` takes: itself as it was or, if it is new, those of the input behind its
/// Services.
fn predecessors<'o>(workload: &Json, delta: &Delta<'o>) -> Vec<&'o Json> {
    let key = ObjectKey::of(workload);
    if let Some(old) = delta.old.get(&key).or(delta.initial.get(&key)) {
        return vec![old];
    }
    let services = services_of(workload, delta.new);
    let others = delta.initial.values().map(|other| &**other);
    others.filter(|other| services.iter().any(|service| selects(&delta.new[service], other))).collect_vec()
}

fn check_labels(earlier: &[&Json], workload: &Json, input: &Background, effect: &mut Effect) {
    let key = ObjectKey::of(workload);
    let mut selected = input.policy_labels.iter().filter(|(policy, _)| policy.namespace == key.namespace);
    let changed =
        selected.find(|(_, label)| earlier.iter().all(|old| pod_labels(old)[label] != pod_labels(workload)[label]));
    if let Some((policy, label)) = changed {
        effect.gap(&key, "policy", &format!("changes the pod label {label}, by which {policy} selects"));
    }
}

fn check_images(earlier: &[&Json], workload: &Json, delta: &Delta<'_>, effect: &mut Effect) {
    let initial = delta.initial.get(&ObjectKey::of(workload)).map(|object| &**object);
    let known = earlier.iter().copied().chain(initial).flat_map(images).collect_set();
    if let Some(image) = images(workload).find(|new| !known.iter().any(|old| is_release_of(new, old))) {
        let problem = format!("gets the image {image}, which is unlike its earlier ones and may not work");
        effect.gap(&ObjectKey::of(workload), "image", &problem);
    }
}

fn images(workload: &Json) -> impl Iterator<Item = &str> {
    all_containers(workload).filter_map(|container| container["image"].as_str())
}

fn all_containers(workload: &Json) -> impl Iterator<Item = &Json> {
    containers(workload).chain(items(&pod_spec(workload)["initContainers"]))
}

fn check_probes(old: &Json, workload: &Json, effect: &mut Effect) {
    let key = ObjectKey::of(workload);
    let mut known = containers(workload).flat_map(declared_ports).collect_vec();
    let declares_ports = !known.is_empty();
    known.extend(containers(old).flat_map(probed_ports));
    let is_unknown = |port: &&Json| (declares_ports || port.is_string()) && !known.contains(port);
    if let Some(port) = containers(workload).flat_map(probed_ports).find(is_unknown) {
        effect.gap(&key, "probe", &format!("probes port {port}, which no container declares, so the probe may fail"));
    }
    let tested = PROBES.iter().flat_map(|probe| probe_targets(old, probe)).collect_vec();
    let existing = PROBES.iter().filter(|probe| containers(old).any(|container| container[probe].is_object()));
    if let Some(target) = existing.flat_map(|probe| probe_targets(workload, probe)).find(|it| !tested.contains(it)) {
        effect.gap(&key, "probe-target", &format!("replaces a working probe with {target}, which may fail"));
    }
}

/// What each probe of this kind asks for, beyond an open port.
fn probe_targets(workload: &Json, kind: &str) -> impl Iterator<Item = String> {
    containers(workload).map(move |container| &container[kind]).filter_map(|probe| {
        let http = probe.get("httpGet").map(|get| format!("{} {}", text(get, "scheme"), text(get, "path")));
        let grpc = probe.get("grpc").map(|grpc| format!("gRPC {:?}", text(grpc, "service")));
        first_some([http, grpc, probe.pointer("/exec/command").map(Json::to_string)])
    })
}

fn check_start(old: &Json, new: &Json, effect: &mut Effect) {
    let key = ObjectKey::of(new);
    if gains(old, new, has_tiny_limit) {
        effect.gap(&key, "memory", "has a memory limit with which its pods may not start");
    }
    if gains(old, new, needs_large_disk) {
        effect.gap(&key, "ephemeral-storage", "requests more ephemeral storage than a node may have");
    }
    if gains(old, new, always_fails) {
        effect.gap(&key, "command", "has a command or a probe that always fails");
    }
}

/// Finds what may break a pod that worked.
fn check_regressions(old: &Json, new: &Json, effect: &mut Effect) {
    let key = ObjectKey::of(new);
    if let Some(path) = mount_paths(old).find(|path| mount_paths(new).all(|kept| kept != *path)) {
        effect.gap(&key, "volumeMounts", &format!("no longer mounts {path}, which its containers may need"));
    }
    if pod_spec(old)["imagePullSecrets"].is_array() && pod_spec(new)["imagePullSecrets"].is_null() {
        effect.gap(&key, "imagePullSecrets", "loses the credentials for its images");
    }
    if !repeats_program(old) && repeats_program(new) {
        effect.gap(&key, "containers", "runs one program in two containers, as after a patch with the wrong name");
    }
    if !may_lack_user(old) && may_lack_user(new) {
        effect.gap(&key, "runAsNonRoot", "sets runAsNonRoot without runAsUser, and its image may run as root");
    }
}

/// Whether only the `new` workload has such a container.
fn gains(old: &Json, new: &Json, test: fn(&Json) -> bool) -> bool {
    all_containers(new).any(test) && !all_containers(old).any(test)
}

fn mount_paths(workload: &Json) -> impl Iterator<Item = &str> {
    containers(workload).flat_map(|container| items(&container["volumeMounts"])).map(|mount| text(mount, "mountPath"))
}

fn repeats_program(workload: &Json) -> bool {
    let plain =
        all_containers(workload).filter(|container| container["command"].is_null() && container["args"].is_null());
    let mut seen = BTreeSet::new();
    !plain.map(|container| repository(text(container, "image"))).all(|program| seen.insert(program))
}

fn has_tiny_limit(container: &Json) -> bool {
    let limit = text(container, "resources.limits.memory");
    limit != "0" && parse_mebibytes(limit).is_some_and(|size| size < MIN_MEMORY_MIB)
}

fn needs_large_disk(container: &Json) -> bool {
    let request = parse_mebibytes(text(container, "resources.requests.ephemeral-storage"));
    request.or(parse_mebibytes(text(container, "resources.limits.ephemeral-storage"))) >= Some(SMALL_DISK_MIB)
}

fn may_lack_user(workload: &Json) -> bool {
    let shared = &pod_spec(workload)["securityContext"];
    all_containers(workload).map(|container| &container["securityContext"]).any(|own| {
        let is_required = own.get("runAsNonRoot").unwrap_or(&shared["runAsNonRoot"]);
        let user = own.get("runAsUser").unwrap_or(&shared["runAsUser"]);
        is_required == true && user.is_null()
    })
}

fn always_fails(container: &Json) -> bool {
    let mut commands = PROBES.iter().map(|key| &container[key]["exec"]["command"]).chain([&container["command"]]);
    commands.any(|command| {
        let words = items(command).iter().filter_map(Json::as_str).collect_vec();
        matches!(words[..], ["false" | "/bin/false"] | [_, "-c", "false" | "exit 1"])
    })
}

/// The kind and name of each object that the workload's pods need, and of each key in one.
fn references(workload: &Json) -> BTreeSet<(&'static str, &str, Option<&str>)> {
    let mut found = BTreeSet::new();
    let mut open = vec![("spec", pod_spec(workload))];
    while let Some((key, value)) = open.pop() {
        for (_, field, kind) in REFERENCES.iter().filter(|(parent, ..)| *parent == key && value["optional"] != true) {
            let Some(name) = value[field].as_str() else { continue };
            found.extend([(*kind, name, None), (*kind, name, value["key"].as_str())]);
            found.extend(items(&value["items"]).iter().map(|item| (*kind, name, item["key"].as_str())));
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
    let probes = PROBES.map(|key| &container[key]);
    let handlers = probes.into_iter().flat_map(|probe| ["httpGet", "tcpSocket", "grpc"].map(|key| &probe[key]));
    handlers.filter_map(|handler| handler.get("port"))
}
