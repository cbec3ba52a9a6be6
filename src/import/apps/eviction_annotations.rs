//! Imports the pod annotations that restrict evictions by Karpenter, the cluster autoscaler and GKE Autopilot.

use super::App;
use crate::base::Collect;
use crate::config::quantity::span;
use crate::import::output::tables::LineValue;
use crate::import::syntax::tree::{Location, YamlRef};

const DO_NOT_DISRUPT_ANNOTATION: &str = "karpenter.sh/do-not-disrupt";
const SAFE_TO_EVICT_ANNOTATION: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// Sets `do_not_disrupt` and `safe_to_evict`. An annotation on one live pod counts for all pods of its workload.
pub(crate) fn import_annotations(app: &mut App<'_>) {
    let do_not_disrupt =
        pod_annotation_values(app, DO_NOT_DISRUPT_ANNOTATION).into_iter().find_map(read_do_not_disrupt);
    if let Some((value, location)) = do_not_disrupt {
        app.table.add_from_input("do_not_disrupt", value, location);
    }
    let given = pod_annotation_values(app, SAFE_TO_EVICT_ANNOTATION);
    let with =
        |value: &str| given.iter().find(|at| at.text() == Some(value)).map(|at| (value == "true", at.location()));
    if let Some((value, location)) = with("false").or_else(|| with("true")) {
        app.table.add_from_input("safe_to_evict", value, location);
    }
}

/// Karpenter ignores any value other than "true" or a positive duration.
fn read_do_not_disrupt(at: YamlRef<'_>) -> Option<(LineValue, Location)> {
    match at.text()? {
        "true" => Some((LineValue::from(true), at.location())),
        text => span(text).ok().filter(|span| !span.is_zero()).map(|_| (text.into(), at.location())),
    }
}

/// Whether a pod template has an annotation that can keep a tool from draining its node.
pub(super) fn protects_node(template: YamlRef<'_>) -> bool {
    let Some(annotations) = template.get("metadata.annotations") else { return false };
    annotations.field(DO_NOT_DISRUPT_ANNOTATION).and_then(read_do_not_disrupt).is_some()
        || annotations.field(SAFE_TO_EVICT_ANNOTATION).and_then(YamlRef::text) == Some("false")
}

/// The annotation's values in the pod template and the live pods.
fn pod_annotation_values<'a>(app: &App<'a>, key: &str) -> Vec<YamlRef<'a>> {
    let pods = app.object.yaml.get("spec.template").into_iter().chain(app.pods.iter().map(|pod| pod.yaml));
    pods.filter_map(|pod| pod.get("metadata.annotations")?.field(key)).collect_vec()
}
