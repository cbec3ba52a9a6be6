//! An index of cloud instances by node group and position in the group (slot). Upgrade tools query it at every step, so
//! a scan would be too slow.

use crate::base::{IdSet, IdVec};
use crate::world::ids::{NodeId, PoolId};

/// All instances ever launched, indexed by node group and by slot (position in the group).
#[derive(Clone, Debug, Default)]
pub(crate) struct CloudInstancesByNodeGroup {
    /// Running, non-detached control-plane instances. `workers` holds the same for each worker node group.
    control_plane: IdSet<NodeId>,
    workers: IdVec<PoolId, IdSet<NodeId>>,
    /// For each position within a node group (0, 1, ...), the newest instance at that position in any node group.
    newest_by_slot: Vec<Option<NodeId>>,
    /// For each instance, the next older instance at the same position within a node group, across all node groups.
    previous_in_slot: IdVec<NodeId, Option<NodeId>>,
}

impl CloudInstancesByNodeGroup {
    /// Records a newly launched instance. A `pool` of `None` means the control plane.
    pub(crate) fn add(&mut self, pool: Option<PoolId>, slot: u32, is_member: bool) {
        let slot = slot as usize;
        self.newest_by_slot.resize(self.newest_by_slot.len().max(slot + 1), None);
        let node = self.previous_in_slot.push(self.newest_by_slot[slot]);
        self.newest_by_slot[slot] = Some(node);
        self.node_group_mut(pool).set_membership(node, is_member);
    }

    /// Removes an instance from its node group because it was detached or is terminating.
    pub(crate) fn remove_from_node_group(&mut self, pool: Option<PoolId>, node: NodeId) {
        self.node_group_mut(pool).set_membership(node, false);
    }

    /// Returns the node group's running, non-detached instances in ID order.
    pub(crate) fn running_instances(&self, pool: Option<PoolId>) -> impl Iterator<Item = NodeId> {
        self.node_group_ids(pool).into_iter().flat_map(IdSet::iter)
    }

    /// Returns the number of running, non-detached instances in the node group.
    pub(crate) fn node_group_size(&self, pool: Option<PoolId>) -> u32 {
        self.node_group_ids(pool).map_or(0, IdSet::count)
    }

    /// Returns all instances that were ever at position `slot` of any node group, newest first.
    pub(crate) fn at_slot(&self, slot: u32) -> impl Iterator<Item = NodeId> {
        std::iter::successors(self.newest_by_slot.get(slot as usize).copied().flatten(), |node| {
            self.previous_in_slot[*node]
        })
    }

    fn node_group_ids(&self, pool: Option<PoolId>) -> Option<&IdSet<NodeId>> {
        pool.map_or(Some(&self.control_plane), |pool| self.workers.get(pool))
    }

    fn node_group_mut(&mut self, pool: Option<PoolId>) -> &mut IdSet<NodeId> {
        pool.map_or(&mut self.control_plane, |pool| self.workers.entry(pool, IdSet::default()))
    }
}
