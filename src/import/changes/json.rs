//! Reads the few fields of an object that the import does not report.

use serde_json::Value as Json;

use crate::base::Collect;
use crate::strategy::runbook::{ObjectKey, ObjectUse, Objects};

pub(super) const DEPLOYMENT: &str = "Deployment";
pub(super) const PDB: &str = "PodDisruptionBudget";
pub(super) const SERVICE: &str = "Service";

/// Whether a workload stands for one of a TOML scenario, whose pods have no manifest.
pub(super) fn is_stub(workload: &Json) -> bool {
    workload["spec"]["template"]["spec"].is_null()
}

pub(super) fn pod_labels(workload: &Json) -> &Json {
    &workload["spec"]["template"]["metadata"]["labels"]
}

pub(super) fn selects(service: &Json, workload: &Json) -> bool {
    let Some(selector) = service["spec"]["selector"].as_object().filter(|it| !it.is_empty()) else { return false };
    service["metadata"]["namespace"] == workload["metadata"]["namespace"]
        && selector.iter().all(|(key, value)| pod_labels(workload)[key] == *value)
}

pub(super) fn services_of<'o>(workload: &Json, objects: &'o Objects) -> Vec<&'o ObjectKey> {
    let namespace = ObjectKey::of(workload).namespace;
    let later = objects.range(ObjectKey::new(SERVICE, &namespace, "")..);
    let services = later.take_while(|(key, _)| key.kind == SERVICE && key.namespace == namespace);
    services.filter(|(_, service)| selects(service, workload)).map(|(key, _)| key).collect_vec()
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// Whether a Service or a Deployment has lost a port, or has given it another name or target.
pub(super) fn drops_port(old: &Json, new: &Json) -> bool {
    let kept = ports(new);
    ports(old).iter().any(|port| !kept.contains(port))
}

fn ports(object: &Json) -> Vec<[&Json; 3]> {
    let served = items(&object["spec"]["ports"]).map(|port| ["port", "targetPort", "protocol"].map(|key| &port[key]));
    let containers = items(&object["spec"]["template"]["spec"]["containers"]);
    let declared = containers.flat_map(|container| items(&container["ports"]));
    served.chain(declared.map(|port| ["containerPort", "name", "protocol"].map(|key| &port[key]))).collect_vec()
}

/// The object as a scenario stores it.
pub(super) fn stored(object: &Json, detail: ObjectUse) -> String {
    let mut object = object.clone();
    let private = [("/metadata", "annotations"), ("/spec/template/metadata", "annotations"), ("/spec/template", "spec")];
    for (parent, key) in private.into_iter().filter(|_| detail < ObjectUse::Whole) {
        if let Some(Json::Object(fields)) = object.pointer_mut(parent) {
            fields.remove(key);
        }
    }
    object.to_string()
}
