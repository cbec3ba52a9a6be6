//! Surge nodes, which are launched before a group's first node is upgraded.

use super::arrival::{InstanceRef, NodeSlot, UpgradeGroup};
use super::condition::{free_ordinal, launched_instance_count};
use super::options::ToolOptions;
use super::plan::{Amount, Concurrency, Stage, SurgeBy};
use crate::base::IntOrPercent;
use crate::strategy::actor::turn::ActorTurn;
use crate::world::ids::{NodeId, ZoneId};
use crate::world::messages::command::Command;
use crate::world::messages::reported::ReportedState;

/// Returns the number of surge nodes for a group of `group_size` nodes, of which `outdated_count` are to be replaced.
pub(super) fn surge_node_count(surge_rule: SurgeBy, group_size: usize, outdated_count: usize, zones: u32) -> usize {
    match surge_rule {
        SurgeBy::Amount(amount) => amount.of(group_size),
        SurgeBy::UpTo(amount) => amount.of(group_size).min(outdated_count),
        SurgeBy::PerZone { each, least } => ((each * zones) as usize).max(least.of(group_size)),
    }
}

/// The most surge nodes that a rolling update of `group` waits for at once. If it may also take nodes away, a surge node
/// that finds no spare host gets the host of one of those, and so is only that node's replacement.
pub(super) fn surge_limit(stage: &Stage, group: UpgradeGroup, group_size: usize, turn: &ActorTurn<'_, '_>) -> usize {
    let UpgradeGroup::Workers(pool) = group else { return usize::MAX };
    let Concurrency::Surge { unavailable, .. } = stage.pace else { return usize::MAX };
    let spare = turn.seen.spec.pools[pool].spare_hosts.filter(|_| unavailable.of(group_size) > 0);
    spare.map_or(usize::MAX, |hosts| hosts as usize)
}

/// The nodes that the limits of a rolling update count together: those of a group, or of one of its zones.
#[derive(Clone, Copy)]
pub(super) struct Partition {
    zone: Option<ZoneId>,
    /// The position among the group's `count` partitions.
    index: usize,
    count: usize,
}

impl Partition {
    pub(super) fn of(node: NodeId, options: &ToolOptions, cluster: &ReportedState<'_>) -> Partition {
        if !options.divides_among_zones {
            return Partition { zone: None, index: 0, count: 1 };
        }
        let instance = cluster.instance(node);
        let mut zones = cluster.store().layout().launch_zones(cluster.spec, instance.pool);
        let count = zones.len();
        let index = zones.position(|zone| zone == instance.zone).unwrap_or(count);
        Partition { zone: Some(instance.zone), index, count }
    }

    pub(super) fn has(self, zone: ZoneId) -> bool {
        self.zone.is_none_or(|own| own == zone)
    }

    /// The partition's share of `amount`. The first zones get the remainder of a count. Source: gardener/gardener
    /// extensions/pkg/controller/worker/machines.go, DistributePositiveIntOrPercent.
    pub(super) fn share(self, amount: Amount, group_size: usize) -> usize {
        let divide = |total: usize| total / self.count + usize::from(self.index < total % self.count);
        match amount.of {
            IntOrPercent::Int(_) => divide(amount.of(group_size)),
            IntOrPercent::Percent(_) => amount.of(divide(group_size)),
        }
    }
}

/// Launches `count` surge nodes, round-robin across zones. Does nothing unless `group` is a single node pool.
pub(super) fn launch_surge_nodes(
    group: UpgradeGroup,
    count: usize,
    claimed_slots: &mut Vec<u32>,
    turn: &mut ActorTurn<'_, '_>,
) -> Vec<InstanceRef> {
    let UpgradeGroup::Workers(pool) = group else { return Vec::new() };
    let zones = group.zones(turn.seen);
    let mut machines = Vec::new();
    for (_, zone) in (0..count).zip((0..zones).cycle()) {
        let slot = free_ordinal(group, zone, claimed_slots, turn.seen);
        claimed_slots.push(slot);
        machines.push(InstanceRef::Coming(NodeSlot::in_pool(pool, slot), launched_instance_count(turn.seen)));
        turn.give(Command::Grow { pool, slot });
    }
    machines
}
