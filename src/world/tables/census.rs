//! Which machines the cloud has where. Tools ask that at every step, and a fleet has too many to look at each.

use crate::base::{IdSet, IdVec};
use crate::world::ids::{NodeId, PoolId};

/// All machines ever launched, by group and place.
#[derive(Clone, Debug, Default)]
pub(crate) struct Census {
    /// Those that run and are not detached: of the masters, and of each worker group.
    masters: IdSet<NodeId>,
    workers: IdVec<PoolId, IdSet<NodeId>>,
    /// For each place's number, the newest machine that has it in any group.
    newest: Vec<Option<NodeId>>,
    /// For each machine, the one that was the newest there before it.
    before: IdVec<NodeId, Option<NodeId>>,
}

impl Census {
    /// The next machine; `None` for a pool stands for the masters.
    pub(crate) fn add(&mut self, pool: Option<PoolId>, slot: u32, is_member: bool) {
        let slot = slot as usize;
        self.newest.resize(self.newest.len().max(slot + 1), None);
        let node = self.before.push(self.newest[slot]);
        self.newest[slot] = Some(node);
        self.group_mut(pool).set(node, is_member);
    }

    /// A machine is detached, or told to go.
    pub(crate) fn leaves(&mut self, pool: Option<PoolId>, node: NodeId) {
        self.group_mut(pool).set(node, false);
    }

    /// The machines of a group that run and are not detached, in order.
    pub(crate) fn members(&self, pool: Option<PoolId>) -> impl Iterator<Item = NodeId> {
        self.group(pool).into_iter().flat_map(IdSet::iter)
    }

    /// How many those are.
    pub(crate) fn size(&self, pool: Option<PoolId>) -> u32 {
        self.group(pool).map_or(0, IdSet::count)
    }

    /// The machines of any group that ever had a place of this number, the newest first.
    pub(crate) fn in_slot(&self, slot: u32) -> impl Iterator<Item = NodeId> {
        std::iter::successors(self.newest.get(slot as usize).copied().flatten(), |node| self.before[*node])
    }

    fn group(&self, pool: Option<PoolId>) -> Option<&IdSet<NodeId>> {
        pool.map_or(Some(&self.masters), |pool| self.workers.get(pool))
    }

    fn group_mut(&mut self, pool: Option<PoolId>) -> &mut IdSet<NodeId> {
        pool.map_or(&mut self.masters, |pool| self.workers.entry(pool, IdSet::default()))
    }
}
