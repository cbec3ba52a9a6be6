//! Warns about removed API versions, and about input without workloads.

use crate::base::Version;
use crate::import::apps::operator_workloads::declares_pods;
use crate::import::message::{Message, code};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::file_names::FileNames;
use crate::world::behaviour::removed_apis::removed_api;

/// The first Kubernetes minor version with `policy/v1`. Source: KEP-85.
pub(crate) const POLICY_V1_SINCE_K8S_MINOR: u16 = 21;

/// An object whose API version some release of Kubernetes has removed.
pub(crate) struct RemovedApiUse {
    pub(crate) warning: Message,
    /// Whether the cluster rejects the object even before the upgrade.
    pub(crate) is_gone: bool,
}

/// Finds the removed API versions in the manifests for a cluster that runs `version`.
pub(crate) fn removed_apis(objects: &[Object<'_>], file_names: &FileNames, version: Version) -> Vec<RemovedApiUse> {
    let mut found = Vec::new();
    // An object from a live cluster is exported in the API version that the client requested, which may differ from
    // that of its manifest.
    for object in objects.iter().filter(|object| !object.is_exported_from_cluster()) {
        let name = format!("{}/{}", object.api_version, object.kind_name);
        let can_migrate = !matches!(object.kind, Kind::Pdb) || version.at_least(1, POLICY_V1_SINCE_K8S_MINOR);
        let Some(gone) = removed_api(&name).filter(|_| can_migrate) else { continue };
        let last = gone.minor - 1;
        let text =
            format!("{name} is not served after Kubernetes 1.{last}; `kubectl apply` rejects it on later versions");
        let help = format!("migrate the manifest to {}", gone.replacement());
        let warning = Message::warning(code::DOUBTFUL, object.yaml.location().format(file_names), text).with_help(help);
        found.push(RemovedApiUse { warning, is_gone: version.at_least(1, gone.minor) });
    }
    found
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
