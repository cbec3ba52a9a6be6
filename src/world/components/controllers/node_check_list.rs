//! Tracks which nodes the node health monitor must examine. A healthy node that renews its Lease and has not changed is
//! only counted, so the cost of a check is proportional to the number of changes.

use crate::base::id_set::ids_in_bit_word;
use crate::base::{IdSet, IdVec};
use crate::world::ids::{NodeId, ZoneId};

/// The nodes that the next node health check must examine, and the nodes known to be healthy in each zone.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeHealthCheckList {
    needs_check: IdSet<NodeId>,
    healthy_by_zone: IdVec<ZoneId, IdSet<NodeId>>,
}

impl NodeHealthCheckList {
    pub(super) fn mark_for_health_check(&mut self, node: NodeId) {
        self.needs_check.set_membership(node, true);
    }

    /// Moves nodes from the known-healthy set to the set that the next node health check examines: those already marked
    /// for checking, and those that are not renewing their Lease (not in `renewing_lease`).
    pub(super) fn select_suspects(&mut self, renewing_lease: &IdSet<NodeId>) {
        for healthy in self.healthy_by_zone.iter_mut() {
            for word in 0..healthy.bit_word_count() {
                let suspect = self.needs_check.bit_word_at(word) | !renewing_lease.bit_word_at(word);
                for node in ids_in_bit_word(word, healthy.bit_word_at(word) & suspect) {
                    healthy.set_membership(node, false);
                    self.needs_check.set_membership(node, true);
                }
            }
        }
    }

    pub(super) fn nodes_to_health_check(&self) -> impl Iterator<Item = NodeId> {
        self.needs_check.iter()
    }

    /// The nodes that the next health check counts as healthy without examining them, if they renew their Lease.
    pub(super) fn skipped_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.healthy_by_zone.iter().flat_map(IdSet::iter).filter(|node| !self.needs_check.contains(*node))
    }

    pub(super) fn healthy_node_count_in_zone(&self, zone: ZoneId) -> u32 {
        self.healthy_by_zone.get(zone).map_or(0, IdSet::count)
    }

    pub(super) fn mark_healthy(&mut self, node: NodeId, zone: ZoneId) {
        self.needs_check.set_membership(node, false);
        self.healthy_by_zone.entry(zone, IdSet::default()).set_membership(node, true);
    }

    pub(super) fn remove_node(&mut self, node: NodeId) {
        self.needs_check.set_membership(node, false);
    }
}
