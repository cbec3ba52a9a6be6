//! The load balancers of a large cluster in which a few nodes stand for all healthy ones.

use crate::base::IdSet;
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::app::{ExternalPolicy, upper_bound};
use crate::world::spec::needs::NeedStep;
use crate::world::spec::traffic::{ClientPlacement, Connections};
use crate::world::traffic::requests::mode::{RequestMode, request_simulation_mode};

/// Returns the workloads for whose load balancer it does not matter which healthy node a request goes through. Sorted.
pub(crate) fn aggregated_balancers(spec: &Spec) -> Vec<AppId> {
    if !spec.is_large() || spec.has_announcements() {
        return Vec::new();
    }
    let mut excluded = IdSet::default();
    spec.webhooks.iter().for_each(|webhook| excluded.set_membership(webhook.app, true));
    spec.needs.with_step(NeedStep::Register).for_each(|need| excluded.set_membership(need.app, true));
    for group in spec.groups.iter().filter(|group| group.place == ClientPlacement::Outside) {
        // An open connection stays on its node, and with a changing rate it matters when each node leaves.
        let is_steady = group.connections == Connections::New
            && request_simulation_mode(group, spec) == RequestMode::Aggregated
            && group.steps.is_empty()
            && group.wave.is_none()
            && group.addressing.is_none();
        if !is_steady {
            excluded.set_membership(group.via.unwrap_or(group.app), true);
        }
    }
    let propagation = spec.longest_propagation();
    let is_eligible = |id: &AppId| {
        let app = &spec.apps[*id];
        let Some(balancer) = &app.balancer else { return false };
        // Without a probe, a quick start races the very first node that syncs.
        let races = app.readiness.is_none() && upper_bound(&app.start_up) < propagation;
        !balancer.to_pods && balancer.policy == ExternalPolicy::Cluster && balancer.unhealthy > 0 && !races
    };
    spec.apps.ids().filter(is_eligible).filter(|app| !excluded.contains(*app) && !spec.is_shared(*app)).collect()
}
