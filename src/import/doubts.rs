//! Warns about manifests that the API server would reject, now or after the upgrade. They are still imported.

use super::apps::operated::is_pods;
use super::kinds::Kind;
use super::message::{Message, code};
use super::node::At;
use super::objects::Object;
use super::page::place;
use crate::world::behaviour::removed_apis::removed_api;

/// The fields read by the import that hold an integer, or an integer or a percentage.
const NUMBERS: [&str; 16] = [
    "replicas",
    "minReadySeconds",
    "progressDeadlineSeconds",
    "terminationGracePeriodSeconds",
    "initialDelaySeconds",
    "periodSeconds",
    "timeoutSeconds",
    "successThreshold",
    "failureThreshold",
    "minReplicas",
    "maxReplicas",
    "minAvailable",
    "maxUnavailable",
    "maxSurge",
    "maxSkew",
    "partition",
];

/// Warns about quoted numbers, removed API versions and input without workloads.
pub(super) fn doubts(objects: &[Object<'_>], names: &[String]) -> Vec<Message> {
    let mut found = Vec::new();
    for object in objects {
        if is_of_the_api(object.kind) {
            quoted_numbers(object.at, names, &mut found);
        }
        let name = format!("{}/{}", object.api, object.word);
        // A live object is exported in the requested API version, which may differ from that of its manifest.
        let is_live = object.at.get("metadata.uid").is_some();
        if let Some(gone) = removed_api(&name).filter(|_| !is_live) {
            let text = format!(
                "{name} is not served after Kubernetes 1.{}; `kubectl apply` rejects it on later versions",
                gone.minor - 1
            );
            let message = Message::warning(code::DOUBTFUL, place(object.at.spot(), names), text);
            found.push(message.help(format!("migrate the manifest to {}", gone.instead)));
        }
    }
    warn_if_no_workloads(objects, &mut found);
    found
}

const fn is_of_the_api(kind: Kind) -> bool {
    matches!(kind, Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet | Kind::Pod | Kind::Budget | Kind::Autoscaler)
}

fn quoted_numbers(at: At<'_>, names: &[String], found: &mut Vec<Message>) {
    for (key, value) in at.entries() {
        if NUMBERS.contains(&key) && value.is_quoted() && value.whole().is_some() {
            let text = format!("`{key}` is a number in quotes, which the API server rejects");
            found.push(
                Message::warning(code::DOUBTFUL, place(value.spot(), names), text)
                    .help("remove the quotes around the number"),
            );
        }
        quoted_numbers(value, names, found);
    }
    at.items().for_each(|item| quoted_numbers(item, names, found));
}

fn warn_if_no_workloads(objects: &[Object<'_>], found: &mut Vec<Message>) {
    let has = |kind: Kind| objects.iter().any(|object| object.kind == kind);
    let pods = [Kind::Deployment, Kind::ReplicaSet, Kind::StatefulSet, Kind::DaemonSet, Kind::Pod, Kind::Job];
    if !pods.into_iter().any(has) && !objects.iter().any(is_pods) {
        let text = "the input contains no workloads, so the scenario covers only the control plane and the nodes";
        found.push(
            Message::warning(code::DOUBTFUL, "", text)
                .help("include the manifests of your Deployments, StatefulSets and DaemonSets"),
        );
    }
}
