//! The titles of flaws and residual risks, and why the latter cannot be avoided.

use super::violations::{HarmMetric, UNNAMED_APPLICATION, ViolatingRun};
use crate::observe::invariants;

pub(super) fn flaw_title(workloads: &[String], faults: u32, control_plane: bool, example: &ViolatingRun) -> String {
    let (subject, drops, has) = match workloads {
        [] => ("the cluster".to_owned(), "drops", "has"),
        [one] => (format!("workload {one}"), "drops", "has"),
        many => (format!("{} workloads", many.len()), "drop", "have"),
    };
    let harm = match example.measure {
        HarmMetric::TimeAtRisk => format!("{subject} {drops} requests"),
        HarmMetric::TotalOutage => format!("{subject} {has} a total outage"),
        HarmMetric::Invariant if example.invariant == invariants::ETCD_QUORUM => "etcd loses quorum".to_owned(),
        HarmMetric::Invariant if example.invariant == invariants::APP_QUORUM => {
            format!("{UNNAMED_APPLICATION} loses quorum")
        }
        HarmMetric::Invariant if example.invariant == invariants::TASKS => {
            format!("pods of {UNNAMED_APPLICATION} are killed before they finish")
        }
        HarmMetric::Invariant if example.invariant == invariants::AVAILABILITY => "pods stay missing".to_owned(),
        HarmMetric::Invariant if workloads.is_empty() => format!("invariant {} is violated", example.invariant),
        HarmMetric::Invariant => format!("invariant {} is violated by {subject}", example.invariant),
    };
    let condition = example.stress.phrase().map(|phrase| format!(", {phrase}")).unwrap_or_default();
    match (faults, control_plane) {
        (1, true) => format!("{harm} after a control-plane fault{condition}"),
        (1, false) => format!("{harm} after one fault{condition}"),
        (faults, _) => format!("{harm} after {faults} faults"),
    }
}

/// When the fault does more harm, and why no plan avoids that.
const fn unavoidable_event(run: &ViolatingRun) -> (&'static str, &'static str) {
    if run.eviction {
        (
            "its pod is evicted",
            "Every drain evicts pods. One that has just failed runs no preStop hook and is not restarted, so it gets \
             requests until it is deregistered.",
        )
    } else if run.failover {
        (
            "the controller manager changes leader",
            "Every control-plane upgrade makes kube-controller-manager change leader, which pauses endpoint updates \
             and restarts the node monitor grace period.",
        )
    } else {
        (
            "an API server restarts",
            "Every control-plane upgrade restarts the API servers, which delays clients until they reconnect.",
        )
    }
}

pub(super) fn residual_title(kinds: &str, run: &ViolatingRun) -> String {
    format!("fault {kinds} does more harm while {}", unavoidable_event(run).0)
}

pub(super) const fn why_harm_is_unavoidable(run: &ViolatingRun) -> &'static str {
    unavoidable_event(run).1
}

pub(super) const MANAGED_EXPLANATION: &str = "The fault delays endpoint updates and the replacement of pods. The \
    provider runs this control plane, so its size and failover times are assumptions.";
