//! Imports the pod annotations that restrict evictions by Karpenter, the cluster autoscaler and GKE Autopilot.

use super::App;
use crate::config::quantity::span;
use crate::import::node::At;
use crate::import::sheet::quoted;

const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";
const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// Sets `do_not_disrupt` and `safe_to_evict`. An annotation on one live pod counts for all pods of its workload.
pub(in crate::import) fn rows(app: &mut App<'_>) {
    // Karpenter ignores any value other than "true" or a positive duration.
    let protection = |at: At<'_>| match at.text()? {
        "true" => Some(("true".to_owned(), at.spot())),
        text => span(text).ok().filter(|span| !span.is_zero()).map(|_| (quoted(text), at.spot())),
    };
    if let Some((value, spot)) = annotations(app, DO_NOT_DISRUPT).into_iter().find_map(protection) {
        app.table.taken("do_not_disrupt", value, spot);
    }
    let given = annotations(app, SAFE_TO_EVICT);
    let with = |value: &'static str| given.iter().find(|at| at.text() == Some(value)).map(|at| (value, at.spot()));
    if let Some((value, spot)) = with("false").or_else(|| with("true")) {
        app.table.taken("safe_to_evict", value, spot);
    }
}

/// The annotation's values in the pod template and the live pods.
fn annotations<'a>(app: &App<'a>, key: &str) -> Vec<At<'a>> {
    let pods = app.object.at.get("spec.template").into_iter().chain(app.pods.iter().map(|pod| pod.at));
    pods.filter_map(|pod| pod.get("metadata.annotations")?.key(key)).collect()
}
