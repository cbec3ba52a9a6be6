//! Finds the add-ons that an upgrade tool rolls out by itself, and whose restart interrupts requests.

use super::problem::Problem;
use crate::import::apps::{App, WorkloadKind, image_name};
use crate::world::behaviour::preflight::PreflightRule;

/// Words in the names of workloads and images that serve DNS or ingress.
const SERVING_WORDS: [&str; 2] = ["dns", "ingress"];

pub(super) fn check(app: &App<'_>) -> Option<Problem> {
    let tool = managing_tool(app)?;
    let is_rolled = app.workload_kind == WorkloadKind::DaemonSet
        && app.object.yaml.text_at("spec.updateStrategy.type") != Some("OnDelete");
    if !is_rolled || !serves_requests(app) {
        return None;
    }
    let text = format!("{tool} can restart its pods on nodes that are in use, which is not simulated");
    let fix = "use the update strategy OnDelete, so that each pod changes with its node";
    Some(Problem::of_object(PreflightRule::AddonRollout, &app.object, text, fix))
}

fn managing_tool(app: &App<'_>) -> Option<&'static str> {
    if app.object.labels().contains(&("app.kubernetes.io/managed-by", "kops")) {
        Some("kOps")
    } else {
        app.object.name.starts_with("rke2-").then_some("RKE2")
    }
}

fn serves_requests(app: &App<'_>) -> bool {
    let mut names = app.containers().map(image_name).chain([app.object.name]);
    app.table.has_key("router") || names.any(|name| SERVING_WORDS.iter().any(|word| name.contains(word)))
}
