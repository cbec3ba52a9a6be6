//! What the concurrent node upgrades of one group share, such as its surge nodes.

use std::collections::VecDeque;

use super::arrival::{InstanceRef, UpgradeGroup};
use super::options::ToolOptions;
use super::plan::{Amount, OnError, Stage};
use super::surge::{Partition, surge_limit};
use crate::base::Time;
use crate::strategy::actor::turn::ActorTurn;
use crate::world::ids::{NodeId, ZoneId};

pub(super) struct NodeGroupUpgradeContext<'a> {
    pub(super) group: UpgradeGroup,
    pub(super) stage: &'a Stage,
    pub(super) options: &'a ToolOptions,
    /// When the group's first node upgrade started. Set only if one timeout covers all drains of the group.
    pub(super) group_drain_timeout_start: Option<Time>,
    pub(super) on_error: &'a OnError,
    /// The zero-based positions in the node group for which new instances have already been requested.
    pub(super) claimed_slots: &'a mut Vec<u32>,
    pub(super) surge_nodes: &'a [InstanceRef],
    /// The zone of each node upgrade in progress that has launched a replacement ahead of removing the old node.
    pub(super) surged_zones: Vec<ZoneId>,
    /// Size of the node group when its upgrade started.
    pub(super) group_size: usize,
    /// Whether an unfinished control-plane node upgrade has passed the quorum guard, so others must wait there.
    pub(super) is_quorum_guard_held: bool,
    /// Surge nodes that the upgrade tool launched but did not use before it was interrupted.
    pub(super) leftover_surge_nodes: &'a mut Vec<NodeId>,
    /// The nodes whose upgrade has not started.
    pub(super) pending_nodes: &'a VecDeque<NodeId>,
    /// In lockstep mode, the index of the slowest node's step. No node may start a later step.
    pub(super) lockstep_step_index: Option<usize>,
}

impl NodeGroupUpgradeContext<'_> {
    /// A leftover surge node to replace `node`. One in another zone is kept for a later node of that zone.
    pub(super) fn take_leftover(&mut self, node: NodeId, turn: &ActorTurn<'_, '_>) -> Option<NodeId> {
        let zone = |node: &NodeId| turn.seen.instance(*node).zone;
        let is_awaited = |leftover: &NodeId| self.pending_nodes.iter().any(|later| zone(later) == zone(leftover));
        let own = self.leftover_surge_nodes.iter().rposition(|leftover| zone(leftover) == zone(&node));
        let index = own.or_else(|| self.leftover_surge_nodes.iter().rposition(|leftover| !is_awaited(leftover)))?;
        Some(self.leftover_surge_nodes.remove(index))
    }

    pub(super) fn is_surge_full(&self, most: Amount, node: NodeId, turn: &ActorTurn<'_, '_>) -> bool {
        let limit = surge_limit(self.stage, self.group, self.group_size, turn);
        let partition = Partition::of(node, self.options, turn.seen);
        let surged = self.surged_zones.iter().filter(|zone| partition.has(**zone)).count();
        surged >= partition.share(most, self.group_size) || self.surged_zones.len() >= limit
    }
}
