//! Workload availability: the equivalent of a Deployment's Available condition, for every kind of workload.

use super::figures::{Occurrence, RunStatistics};
use crate::world::ids::AppId;
use crate::world::spec::{AppSpec, Spec, WorkloadKind};

// Backward compatibility: programs written for earlier releases use the name after `as`.
pub use self::{min_healthy_pods as needed, unavailable_workloads as down};

/// Returns the minimum number of healthy pods for the workload to count as available.
///
/// A Deployment may be missing up to `maxUnavailable` pods (kubernetes `pkg/controller/deployment/sync.go`,
/// `calculateStatus`). Other kinds and autoscaled workloads need one pod.
pub fn min_healthy_pods(app: &AppSpec) -> u32 {
    match app.kind {
        WorkloadKind::Deployment if app.hpa.is_none() => {
            app.replicas.saturating_sub(app.rollout.max_unavailable.of_rounding_down(app.replicas)).max(1)
        }
        WorkloadKind::Deployment | WorkloadKind::StatefulSet { .. } | WorkloadKind::DaemonSet { .. } => 1,
    }
}

/// Returns the workloads that are currently unavailable, each with the time that it last lost a healthy pod.
pub fn unavailable_workloads<'a>(
    figures: &'a RunStatistics,
    spec: &'a Spec,
) -> impl Iterator<Item = (AppId, Occurrence)> + 'a {
    let apps = figures.apps.entries().filter(|(app, pods)| pods.healthy < min_healthy_pods(&spec.apps[*app]));
    apps.filter_map(|(app, pods)| Some((app, pods.fell?)))
}
