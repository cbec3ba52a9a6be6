//! Whom the node monitor has to look at. A node that was found well, renews its lease and was not heard of since is only
//! counted, so that a tick costs what has changed.

use crate::base::id_set::ids_of;
use crate::base::{IdSet, IdVec};
use crate::world::ids::{NodeId, ZoneId};

/// Nodes by whether they need a look.
#[derive(Clone, Debug, Default)]
pub(super) struct RollCall {
    doubted: IdSet<NodeId>,
    well: IdVec<ZoneId, IdSet<NodeId>>,
}

impl RollCall {
    /// The next tick looks at this node.
    pub(super) fn doubt(&mut self, node: NodeId) {
        self.doubted.set(node, true);
    }

    /// A tick begins: well is only who is not doubted, and among those that renew.
    pub(super) fn call(&mut self, beating: &IdSet<NodeId>) {
        for well in self.well.iter_mut() {
            for word in 0..well.words() {
                for node in ids_of(word, well.word(word) & (self.doubted.word(word) | !beating.word(word))) {
                    well.set(node, false);
                    self.doubted.set(node, true);
                }
            }
        }
    }

    /// Those that need a look, in order.
    pub(super) fn doubted(&self) -> impl Iterator<Item = NodeId> {
        self.doubted.iter()
    }

    /// How many of a zone are well.
    pub(super) fn well_in(&self, zone: ZoneId) -> u32 {
        self.well.get(zone).map_or(0, IdSet::count)
    }

    pub(super) fn found_well(&mut self, node: NodeId, zone: ZoneId) {
        self.doubted.set(node, false);
        self.well.entry(zone, IdSet::default()).set(node, true);
    }

    pub(super) fn found_gone(&mut self, node: NodeId) {
        self.doubted.set(node, false);
    }
}
