//! Renders suggested fixes as a kustomize component, for callers that have [`Workload`] records but no manifests.

use serde_json::{Value, json};

use crate::base::{Collect, Version};
use crate::import::patch::is_stable_label;
use crate::import::{InputFiles, Options, Workload, import};
use crate::prove::advise::{Advice, AdvisedChange};
use crate::prove::patch::Patch;

/// Renders the suggested fixes as a kustomize component for Kubernetes `version`. Returns each file's name and
/// contents.
///
/// Prefer [`Patch`], which reads the manifests and can be verified. A [`Workload`] does not show autoscalers, Services
/// or the layout of a custom resource, so their changes are only listed in the component's comments.
pub fn files(advice: &Advice, workloads: &[Workload], version: Version) -> Vec<(String, String)> {
    let built_in = || workloads.iter().filter(|workload| workload.api == "apps/v1");
    let items = built_in().flat_map(placeholder_manifests).collect_vec();
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    let files = InputFiles::of_text("workloads.json", &list.to_string()).unwrap_or_default();
    // Import the generated manifests to learn each workload's name in the new scenario. Names depend on the order of
    // the workloads, so they may differ from the names in `advice`.
    let imported = import(&files, &Options::default()).map(|imported| imported.workloads).unwrap_or_default();
    let identity = |it: &Workload| [&it.kind, &it.namespace, &it.name].map(String::clone);
    let new_names = imported.iter().map(|it| (identity(it), it.app.as_str())).collect_map();
    let names = built_in().filter_map(|it| Some((it.app.as_str(), *new_names.get(&identity(it))?))).collect_map();
    let path = |change: &AdvisedChange| {
        let (app, key) = change.path.strip_prefix("app.")?.split_once('.')?;
        Some(format!("app.{}.{key}", names.get(app)?))
    };
    Patch::with_paths(advice, &files, version, |change| path(change).unwrap_or_default()).files()
}

/// Builds minimal Kubernetes manifests for a workload whose real manifests are unavailable. They include a dummy
/// preStop hook and PodDisruptionBudget, so that a patch computed from them also deletes the fields that it replaces.
fn placeholder_manifests(workload: &Workload) -> Vec<Value> {
    let labels = workload.labels.iter().filter(|(key, _)| is_stable_label(key));
    let labels = labels.map(|(key, value)| (key.as_str(), value.as_str())).collect_map();
    let object = |api: &str, kind: &str, name: &str, spec: Value| {
        json!({
            "apiVersion": api, "kind": kind, "metadata": { "name": name, "namespace": workload.namespace }, "spec": spec
        })
    };
    let hook = if workload.hook { json!(["unknown"]) } else { json!(["sleep", "0"]) };
    let container = json!({
        "name": workload.container, "image": "unknown", "lifecycle": { "preStop": { "exec": { "command": hook } } }
    });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    let selector = json!({ "matchLabels": labels });
    let spec = json!({ "selector": selector, "template": template });
    let mut objects = vec![object(&workload.api, &workload.kind, &workload.name, spec)];
    if let Some(port) = workload.port.as_ref().and_then(|port| port.parse::<u16>().ok()) {
        let spec = json!({ "selector": labels, "ports": [{ "port": port }] });
        objects.push(object("v1", "Service", &workload.app, spec));
    }
    if let Some((api, name)) = &workload.budget {
        objects.push(object(api, "PodDisruptionBudget", name, json!({ "minAvailable": 1, "selector": selector })));
    }
    objects
}
