//! Resolves a position in a node group, such as `master-2` or `workers-3`, to the node that a fault should target.
//!
//! A surge upgrade adds nodes beyond the group's size and permanently removes the original ones. An added node then
//! takes over a vacated position, so that faults keep reaching the nodes that are in service.

use std::cmp::Reverse;

use crate::base::DynSort;
use crate::world::cluster::World;
use crate::world::ids::{MasterId, NodeId, PoolId};

/// The node at each position of a node pool, or of the control plane if `group` is `None`.
pub(in crate::sim) fn nodes_by_position(world: &World, group: Option<PoolId>) -> Vec<Option<NodeId>> {
    let (spec, instances) = (world.spec(), world.cloud().instances());
    let size = group.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count);
    let (mut positions, mut added) = (vec![None; size as usize], Vec::new());
    for (node, instance) in instances.entries().filter(|(_, instance)| instance.pool == group) {
        let position = instance.master.map_or(instance.slot, |master| master.0);
        match positions.get_mut(position as usize) {
            Some(occupant) => *occupant = Some(node),
            None if instance.running => added.push(node),
            None => {}
        }
    }
    // Surge nodes take the places of the group's removed nodes. If there are more surge nodes than removed ones, prefer
    // those that run the most pods.
    added.dyn_sort_by_key(|node| Reverse(world.store().pods_on(*node).len()));
    let is_vacated = |node: &&mut NodeId| !instances[**node].running && !world.is_powered(**node);
    for (occupant, node) in positions.iter_mut().flatten().filter(is_vacated).zip(added) {
        *occupant = node;
    }
    positions
}

/// Returns `master` if its node still runs or has no replacement, and otherwise the control-plane replica that replaced
/// it.
pub(in crate::sim) fn current_replica(world: &World, master: MasterId) -> MasterId {
    let instances = world.cloud().instances();
    if instances[world.machine_of(master)].running {
        return master;
    }
    let occupant = nodes_by_position(world, None).get(master.0 as usize).copied().flatten();
    occupant.and_then(|node| instances[node].master).unwrap_or(master)
}
