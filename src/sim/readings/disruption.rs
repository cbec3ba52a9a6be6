//! Counts what a run disturbs besides requests.

use crate::observe::figures::RunStatistics;
use crate::sim::result::disruption::Disruption;
use crate::world::cluster::World;

pub(in crate::sim) fn count(world: &World, statistics: &RunStatistics) -> Disruption {
    let spec = world.spec();
    // A DaemonSet's pod waits for its own node, however much room the cluster has.
    let needs_room = |pod| !spec.apps[world.store().pods().app(pod)].is_daemon();
    let mut counts = Disruption {
        killed_tasks: statistics.killed_tasks.total(),
        refused_launches: statistics.refused_launches,
        pending_pods: statistics.pending.peak(world.now(), needs_room),
        failovers: statistics.replicated_apps.0.values().map(|history| history.leader_changes).sum(),
        ..Disruption::default()
    };
    for (group, ledger) in world.traffic().ledgers().entries() {
        if spec.groups[group].has_streams() {
            counts.opened_sessions += ledger.sent;
            counts.cut_sessions += ledger.lost_in_all();
            counts.closed_sessions += ledger.ok;
        }
    }
    counts
}
