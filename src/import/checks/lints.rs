//! Warns about manifests that the API server would reject, now or after the upgrade. They are still imported.

use crate::base::Version;
use crate::import::apps::operator_workloads::declares_pods;
use crate::import::message::{Message, code};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::file_names::FileNames;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::removed_apis::removed_api;

/// The fields read by the import that hold an integer, or an integer or a percentage.
const LINTED_NUMERIC_FIELDS: [&str; 16] = [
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

/// The first Kubernetes minor version with `policy/v1`. Source: KEP-85.
pub(crate) const POLICY_V1_SINCE_K8S_MINOR: u16 = 21;

/// Warns about quoted numbers and removed API versions.
pub(crate) fn lint_objects(objects: &[Object<'_>], file_names: &FileNames, version: Version) -> Vec<Message> {
    let mut found = Vec::new();
    for object in objects {
        if lints_quoted_numbers(object.kind) {
            warn_about_quoted_numbers(object.yaml, file_names, &mut found);
        }
        let name = format!("{}/{}", object.api_version, object.kind_name);
        // Do not warn about an object from a live cluster: it is exported in the API version that the client requested,
        // which may differ from that of its manifest.
        let is_live = object.is_exported_from_cluster();
        let can_migrate = !matches!(object.kind, Kind::Pdb) || version.at_least(1, POLICY_V1_SINCE_K8S_MINOR);
        if let Some(gone) = removed_api(&name).filter(|_| !is_live && can_migrate) {
            let text = format!(
                "{name} is not served after Kubernetes 1.{}; `kubectl apply` rejects it on later versions",
                gone.minor - 1
            );
            let message = Message::warning(code::DOUBTFUL, object.yaml.location().format(file_names), text);
            found.push(message.with_help(format!("migrate the manifest to {}", gone.replacement())));
        }
    }
    found
}

const fn lints_quoted_numbers(kind: Kind) -> bool {
    matches!(kind, Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet | Kind::Pod | Kind::Pdb | Kind::Hpa)
}

fn warn_about_quoted_numbers(yaml: YamlRef<'_>, file_names: &FileNames, warnings: &mut Vec<Message>) {
    for (key, value) in yaml.map_entries() {
        if LINTED_NUMERIC_FIELDS.contains(&key) && value.is_quoted() && value.as_int().is_some() {
            let text = format!("`{key}` is a number in quotes, which the API server rejects");
            let help = "remove the quotes around the number";
            warnings.push(Message::warning(code::DOUBTFUL, value.location().format(file_names), text).with_help(help));
        }
        warn_about_quoted_numbers(value, file_names, warnings);
    }
    yaml.list_items().for_each(|item| warn_about_quoted_numbers(item, file_names, warnings));
}

pub(crate) fn warn_if_no_workloads(objects: &[Object<'_>], warnings: &mut Vec<Message>) {
    let has = |kind: Kind| objects.iter().any(|object| object.kind == kind);
    let pods = [Kind::Deployment, Kind::ReplicaSet, Kind::StatefulSet, Kind::DaemonSet, Kind::Pod, Kind::Job];
    if !pods.into_iter().any(has) && !objects.iter().any(declares_pods) {
        let text = "the input contains no workloads, so the scenario covers only the control plane and the nodes";
        let help = "include the manifests of your Deployments, StatefulSets and DaemonSets";
        warnings.push(Message::warning(code::DOUBTFUL, "", text).with_help(help));
    }
}
