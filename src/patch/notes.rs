//! What a reviewer should check about a patched object.

use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;

/// The note for an object of a Helm release, unless the patch is delivered through helm.
pub(super) const HELM_NOTE: &str =
    "managed by Helm. Make the change in the chart's values or templates, or `helm upgrade` can undo it.";
/// Labels and annotations of deployment tools such as Helm, each with the warning to show when patching an object.
pub(super) const DEPLOY_TOOL_MARKERS: [(&[&str], &str); 2] = [
    (&["meta.helm.sh/release-name", "helm.sh/chart"], HELM_NOTE),
    (
        &["kustomize.toolkit.fluxcd.io/name", "argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance"],
        "managed by Flux or Argo CD. Make the change in Git, or the next sync can undo it.",
    ),
];

pub(super) fn deploy_tool_note(object: &Object<'_>) -> Option<&'static str> {
    let labels = object.labels();
    let has = |mark: &&str| object.annotation(mark).is_some() || labels.iter().any(|(key, _)| key == mark);
    let is_helm = labels.contains(&("app.kubernetes.io/managed-by", "Helm"));
    let marked = DEPLOY_TOOL_MARKERS.iter().find(|(marks, _)| marks.iter().any(has));
    marked.or(is_helm.then_some(&DEPLOY_TOOL_MARKERS[0])).map(|(_, note)| *note)
}

/// Returns a warning if changing the pod template would not replace all pods, or would stop all pods at once.
pub(super) fn rollout_behavior_warning(workload: &Object<'_>) -> Option<&'static str> {
    let is_held_back = workload.kind == Kind::ReplicaSet
        || workload.yaml.is_true_at("spec.paused")
        || workload.yaml.text_at("spec.updateStrategy.type") == Some("OnDelete")
        || workload.yaml.u64_at("spec.updateStrategy.rollingUpdate.partition") > Some(0);
    if is_held_back {
        return Some("a new pod template does not replace all running pods. Replace them before the upgrade.");
    }
    let mut types = ["spec.strategy.type", "spec.updateStrategy.type"].into_iter();
    types
        .any(|path| workload.yaml.text_at(path) == Some("Recreate"))
        .then_some("strategy Recreate stops all pods when the patch is applied, which is an outage.")
}
