//! Reads the few fields of an object that the import does not report.

use serde_json::Value as Json;

use crate::base::Collect;
use crate::base::json::{entries, items};
use crate::config::taint::{Taint, Toleration};
use crate::import::syntax::private::{PrivateValues, mask_object};
use crate::strategy::runbook::objects::{ObjectKey, ObjectUse, Objects};

pub(super) const DEPLOYMENT: &str = "Deployment";
pub(super) const STATEFUL_SET: &str = "StatefulSet";
pub(super) const PDB: &str = "PodDisruptionBudget";
pub(super) const SERVICE: &str = "Service";

/// Whether a workload stands for one of a TOML scenario, whose pods have no manifest.
pub(super) fn is_stub(workload: &Json) -> bool {
    pod_spec(workload).is_null()
}

pub(super) fn pod_spec(workload: &Json) -> &Json {
    &workload["spec"]["template"]["spec"]
}

pub(super) fn containers(workload: &Json) -> impl Iterator<Item = &Json> {
    items(&pod_spec(workload)["containers"]).iter()
}

/// Whether the Service's endpoints come from elsewhere than a selector.
pub(super) fn is_external(service: &Json) -> bool {
    service["spec"]["type"] == "ExternalName" || service["spec"]["selector"].is_null()
}

pub(super) fn pod_labels(workload: &Json) -> &Json {
    &workload["spec"]["template"]["metadata"]["labels"]
}

pub(super) fn selects(service: &Json, workload: &Json) -> bool {
    let Some(selector) = service["spec"]["selector"].as_object().filter(|it| !it.is_empty()) else { return false };
    !is_external(service)
        && service["metadata"]["namespace"] == workload["metadata"]["namespace"]
        && selector.iter().all(|(key, value)| pod_labels(workload)[key] == *value)
}

pub(super) fn services_of<'o>(workload: &Json, objects: &'o Objects) -> Vec<&'o ObjectKey> {
    let namespace = ObjectKey::of(workload).namespace;
    let later = objects.range(ObjectKey::new(SERVICE, &namespace, "")..);
    let services = later.take_while(|(key, _)| key.kind == SERVICE && key.namespace == namespace);
    services.filter(|(_, service)| selects(service, workload)).map(|(key, _)| key).collect_vec()
}

/// Whether a Service or a Deployment has lost a port, or has changed one of its stated fields.
pub(super) fn drops_port(old: &Json, new: &Json) -> bool {
    !ports(old).all(|old| ports(new).any(|new| entries(old).all(|(key, value)| new[key] == *value)))
}

fn ports(object: &Json) -> impl Iterator<Item = &Json> {
    let declared = containers(object).flat_map(|container| items(&container["ports"]));
    items(&object["spec"]["ports"]).iter().chain(declared)
}

/// Whether the workload's pods tolerate the taint for a limited time.
pub(super) fn delays_eviction(workload: &Json, taint: &Taint) -> bool {
    let text = |value: &Json| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let timed = items(&pod_spec(workload)["tolerations"]).iter().filter(|it| it["tolerationSeconds"].is_number());
    let timed = timed.map(|it| Toleration { key: text(&it["key"]), value: text(&it["value"]), effect: None });
    taint.effect == "NoExecute" && taint.allows_scheduling(&timed.collect_vec())
}

/// How a scenario stores objects.
pub(super) struct Storage<'r> {
    pub(super) detail: ObjectUse,
    /// The text of the scenario's runbook.
    pub(super) runbook: &'r str,
    /// Those of the objects that were stored so far.
    pub(super) private: PrivateValues,
}

impl Storage<'_> {
    pub(super) fn store(&mut self, object: &Json) -> String {
        let mut object = object.clone();
        match self.detail {
            ObjectUse::Nothing | ObjectUse::Outline => keep_outline(&mut object),
            ObjectUse::Masked => mask_object(&mut object, self.runbook, &mut self.private),
            ObjectUse::Whole => {}
        }
        object.to_string()
    }
}

fn keep_outline(object: &mut Json) {
    let details =
        [("/metadata", "annotations"), ("/spec/template/metadata", "annotations"), ("/spec/template", "spec")];
    for (parent, key) in details {
        if let Some(Json::Object(fields)) = object.pointer_mut(parent) {
            fields.remove(key);
        }
    }
}
