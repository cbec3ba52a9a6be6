//! Finds the node pools that a runbook has emptied for good. Their nodes may stay cordoned, deleted or outdated.

use super::RunbookRun;
use super::leftovers::{fits_new_node, is_cordoned};
use crate::base::{Collect, Time};
use crate::strategy::scheduling_snapshot::SchedulingSnapshot;
use crate::world::ids::{NodeId, PodId, PoolId};
use crate::world::messages::ReportedState;

impl RunbookRun {
    pub(super) fn find_retired_pools(&self, seen: &ReportedState<'_>) -> Vec<PoolId> {
        let pools = self.vacated_nodes(seen).filter_map(|(node, _)| seen.instance(node).pool).collect_set();
        let retired = pools.into_iter().filter(|pool| self.is_retired(*pool, seen)).collect_vec();
        if retired.is_empty() || has_homeless_pod(seen) { Vec::new() } else { retired }
    }

    /// The running nodes that the runbook has left cordoned or deleted, each with the log index of that command.
    pub(super) fn vacated_nodes(&self, seen: &ReportedState<'_>) -> impl Iterator<Item = (NodeId, usize)> {
        let nodes = self.state.vacated_nodes.iter().map(|(node, command)| (*node, *command));
        nodes.filter(|(node, _)| seen.instance(*node).running && is_vacated(*node, seen))
    }

    fn is_retired(&self, pool: PoolId, seen: &ReportedState<'_>) -> bool {
        let mut nodes = seen.instances().filter(|(_, instance)| instance.pool == Some(pool));
        nodes.all(|(node, instance)| !self.was_maintained(node, seen) && (!instance.running || is_empty(node, seen)))
    }

    /// Whether the node was upgraded or rebooted, which shows that it is meant to return.
    fn was_maintained(&self, node: NodeId, seen: &ReportedState<'_>) -> bool {
        let is_replacement = self.state.kops.is_some() && seen.store().nodes().now(node).registered > Time::ZERO;
        is_replacement || self.state.packages.contains_key(&node) || self.state.reboot_requested_at.contains_key(&node)
    }
}

fn is_vacated(node: NodeId, seen: &ReportedState<'_>) -> bool {
    is_cordoned(node, seen) || seen.node(node).is_none()
}

/// Whether the node has no pod that a drain would evict, and gets none.
fn is_empty(node: NodeId, seen: &ReportedState<'_>) -> bool {
    let needs_place = |pod: &PodId| {
        let pod = seen.store().pods().now(*pod);
        pod.is_live() && !seen.spec.apps[pod.app].is_daemon()
    };
    is_vacated(node, seen) && !seen.pods_on(node).iter().any(needs_place)
}

/// Whether a replacement pod fits no node, and none that an autoscaler could add.
fn has_homeless_pod(seen: &ReportedState<'_>) -> bool {
    let store = seen.store();
    let cluster = SchedulingSnapshot::without_pods(&Default::default(), seen);
    let pods = seen.spec.apps.ids().flat_map(|app| store.pods_of(app)).copied();
    let mut replacements = pods.filter(|pod| store.pods().now(*pod).created > Time::ZERO);
    replacements.any(|pod| seen.why_unschedulable(pod).is_some() && !fits_new_node(pod, &cluster, seen))
}
