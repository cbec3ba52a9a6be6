//! Advice as a component for kustomize: a patch for each workload, and the budgets that are missing.
//!
//! What no manifest says, such as what a program does at SIGTERM, and what belongs to another object, is named in the
//! component's comments.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::{Value, json};

use crate::base::Version;
use crate::config::escaped;
use crate::config::quantity::span;
use crate::import::{PATCH_HEADER, Workload};
use crate::prove::advise::{Advice, Needed};

/// The label that tells machines apart.
const HOST: &str = "kubernetes.io/hostname";

/// The files of the component, by name, for a cluster of this version.
pub fn files(advice: &Advice, workloads: &[Workload], version: Version) -> Vec<(String, String)> {
    let mut of_apps: BTreeMap<&str, Vec<&Needed>> = BTreeMap::new();
    advice.changes.iter().for_each(|change| of_apps.entry(&change.of).or_default().push(change));
    let (mut files, mut patches, mut budgets, mut by_hand) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for (app, changes) in of_apps {
        let Some(workload) = workloads.iter().find(|workload| workload.app == app) else {
            by_hand.extend(changes);
            continue;
        };
        let mut patch = json!({});
        for change in changes {
            match (change.path.rsplit('.').next().unwrap_or_default(), change.value.as_str()) {
                ("pdb", _) => match &workload.budget {
                    Some(own) => patches.push((format!("{app}-budget.yaml"), text(&one_at_a_time(workload, own)))),
                    None => budgets.push((format!("{app}-budget.yaml"), text(&new_budget(workload, version)))),
                },
                (key, value) => match field(key, value, workload, version) {
                    Some(part) => merge(&mut patch, part),
                    None => by_hand.push(change),
                },
            }
        }
        if patch != json!({}) {
            let named = json!({
                "apiVersion": workload.api, "kind": workload.kind,
                "metadata": { "name": workload.name, "namespace": workload.namespace },
            });
            merge(&mut patch, named);
            patches.push((format!("{app}.yaml"), text(&patch)));
        }
    }
    files.push(("kustomization.yaml".to_owned(), component(&patches, &budgets, &by_hand)));
    files.extend(patches);
    files.extend(budgets);
    files
}

/// JSON is YAML, and needs no rule about which text must stand in quotes.
fn text(value: &Value) -> String {
    super::json::render(value)
}

fn component(patches: &[(String, String)], budgets: &[(String, String)], by_hand: &[&Needed]) -> String {
    let mut text = format!("{PATCH_HEADER}\n");
    for change in by_hand {
        let comment = format!("Apply manually: {} = {} ({})", change.path, change.value, change.about);
        let _ = writeln!(text, "# {}", escaped(&comment));
    }
    let names = |files: &[(String, String)]| files.iter().map(|(name, _)| name.clone()).collect::<Vec<String>>();
    let patches: Vec<Value> = names(patches).into_iter().map(|name| json!({ "path": name })).collect();
    let component = json!({
        "apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component",
        "resources": names(budgets), "patches": patches,
    });
    text + &self::text(&component)
}

fn labels(workload: &Workload) -> Value {
    let labels: BTreeMap<&str, &str> = workload.labels.iter().map(|(key, value)| (&**key, &**value)).collect();
    json!({ "matchLabels": labels })
}

fn new_budget(workload: &Workload, version: Version) -> Value {
    // Source: KEP-85: policy/v1 from 1.21 on.
    let api = if version.at_least(1, 21) { "policy/v1" } else { "policy/v1beta1" };
    json!({
        "apiVersion": api, "kind": "PodDisruptionBudget",
        "metadata": { "name": workload.name, "namespace": workload.namespace },
        "spec": { "maxUnavailable": 1, "selector": labels(workload) },
    })
}

/// The budget that is there, changed: a second one over the same pods would have every eviction refused.
fn one_at_a_time(workload: &Workload, (api, name): &(String, String)) -> Value {
    json!({
        "apiVersion": api, "kind": "PodDisruptionBudget",
        "metadata": { "name": name, "namespace": workload.namespace },
        "spec": { "maxUnavailable": 1, "minAvailable": null },
    })
}

/// A preStop hook that waits, in place of any other: a hook has one handler.
fn hook(seconds: u64, version: Version) -> Value {
    // Source: KEP-3960: on by default from 1.30 on.
    match version.at_least(1, 30) {
        true => json!({ "sleep": { "seconds": seconds }, "exec": null, "httpGet": null }),
        false => json!({ "exec": { "command": ["sleep", seconds.to_string()] }, "httpGet": null }),
    }
}

/// The part of a workload that says what a key of the scenario says.
fn field(key: &str, value: &str, workload: &Workload, version: Version) -> Option<Value> {
    let seconds = || span(value.trim_matches('"')).ok().map(|span| span.as_secs_f64().ceil() as u64);
    let pod = |spec: Value| json!({ "spec": { "template": { "spec": spec } } });
    let container = |mut part: Value| {
        part["name"] = json!(workload.container);
        pod(json!({ "containers": [part] }))
    };
    let port =
        || workload.port.as_ref().map(|port| port.parse::<u32>().map_or_else(|_| json!(port), |port| json!(port)));
    Some(match key {
        "replicas" => json!({ "spec": { "replicas": value.parse::<u32>().ok()? } }),
        "grace" => pod(json!({ "terminationGracePeriodSeconds": seconds()? })),
        // What the hook does beside waiting is its owner's.
        "pre_stop" if workload.hook => return None,
        "pre_stop" => container(json!({ "lifecycle": { "preStop": hook(seconds()?, version) } })),
        "readiness" => container(json!({ "readinessProbe": { "tcpSocket": { "port": port()? } } })),
        "spread" if value == "\"one-per-host\"" => {
            let apart = json!({ "topologyKey": HOST, "labelSelector": labels(workload) });
            let rule = json!({ "requiredDuringSchedulingIgnoredDuringExecution": [apart] });
            pod(json!({ "affinity": { "podAntiAffinity": rule } }))
        }
        "spread" => pod(json!({ "topologySpreadConstraints": [{
            "maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": labels(workload),
        }] })),
        _ => return None,
    })
}

/// Puts one tree into another; parts of the one container are joined.
fn merge(into: &mut Value, part: Value) {
    match (into, part) {
        (Value::Object(into), Value::Object(part)) => {
            for (key, value) in part {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(into), Value::Array(part)) if into.len() == 1 && part.len() == 1 => {
            part.into_iter().for_each(|value| merge(&mut into[0], value));
        }
        (into, part) => *into = part,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const V1_29: Version = Version::new(1, 29, 4);
    const V1_30: Version = Version::new(1, 30, 0);

    fn web() -> Workload {
        Workload {
            app: "web".to_owned(),
            api: "apps/v1".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
            container: "server".to_owned(),
            port: Some("8080".to_owned()),
            labels: vec![("app".to_owned(), "yes".to_owned())],
            budget: None,
            hook: false,
        }
    }

    #[test]
    fn changes_of_one_container_are_one_patch() {
        let workload = web();
        let mut patch = json!({});
        for (key, value) in [("pre_stop", "\"15s\""), ("readiness", "{}"), ("grace", "\"1m\""), ("replicas", "2")] {
            merge(&mut patch, field(key, value, &workload, V1_30).expect("a manifest can say it"));
        }
        let pod = &patch["spec"]["template"]["spec"];
        assert_eq!(pod["containers"].as_array().map(Vec::len), Some(1));
        assert_eq!(pod["containers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"], 15);
        assert_eq!(pod["containers"][0]["readinessProbe"]["tcpSocket"]["port"], 8080);
        assert_eq!((&pod["terminationGracePeriodSeconds"], &patch["spec"]["replicas"]), (&json!(60), &json!(2)));
        assert!(field("on_sigterm", "\"drain\"", &workload, V1_30).is_none());
    }

    /// Source: kubernetes `pkg/apis/core/validation`, validateHandler: "may not specify more than 1 handler type".
    #[test]
    fn a_hook_takes_the_place_of_the_one_before_and_is_one_that_the_cluster_knows() {
        let of = |version| {
            let patch = field("pre_stop", "\"15s\"", &web(), version).expect("a manifest can say it");
            patch["spec"]["template"]["spec"]["containers"][0]["lifecycle"]["preStop"].clone()
        };
        assert_eq!(of(V1_30), json!({ "sleep": { "seconds": 15 }, "exec": null, "httpGet": null }));
        assert_eq!(of(V1_29), json!({ "exec": { "command": ["sleep", "15"] }, "httpGet": null }));
        assert!(
            field("pre_stop", "\"15s\"", &Workload { hook: true, ..web() }, V1_30).is_none(),
            "it does more than wait"
        );
    }

    /// Source: kubernetes `pkg/registry/core/pod/storage/eviction.go`: a pod with two budgets is not evicted at all.
    #[test]
    fn a_budget_that_is_there_is_changed_and_a_new_one_has_the_clusters_version() {
        let own = ("policy/v1beta1".to_owned(), "web-pdb".to_owned());
        let changed = one_at_a_time(&web(), &own);
        assert_eq!(
            (&changed["metadata"]["name"], &changed["apiVersion"]),
            (&json!("web-pdb"), &json!("policy/v1beta1"))
        );
        assert_eq!(changed["spec"], json!({ "maxUnavailable": 1, "minAvailable": null }));
        assert_eq!(new_budget(&web(), Version::new(1, 20, 2))["apiVersion"], "policy/v1beta1");
        assert_eq!(new_budget(&web(), V1_30)["apiVersion"], "policy/v1");
    }
}
