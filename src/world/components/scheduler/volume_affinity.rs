//! The constraint that a pod's volume puts on its placement.
//!
//! Source: `pkg/scheduler/framework/plugins/volumebinding`: the volume's node affinity, to a zone or to one node.

use super::cached_node::StaticNodeInfo;
use super::unschedulable::Filter;
use crate::world::ids::{NodeId, PodId, ZoneId};
use crate::world::messages::effects::Ctx;

/// The zone or node that a pod's volume is tied to. Empty if no volume has been provisioned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct VolumeAffinity {
    pub(super) zone: Option<ZoneId>,
    node: Option<NodeId>,
}

impl VolumeAffinity {
    pub(super) fn for_pod(pod: PodId, ctx: &Ctx<'_>) -> VolumeAffinity {
        let zone = ctx.store.volume_of(pod).and_then(|volume| ctx.store.volume(volume).zone);
        VolumeAffinity { zone, node: ctx.store.local_volume(pod).map(|volume| volume.node) }
    }

    pub(super) fn allows_zone(self, zone: ZoneId) -> bool {
        self.zone.is_none_or(|own| own == zone)
    }

    pub(super) const fn allows_whole_zones(self) -> bool {
        self.node.is_none()
    }

    pub(super) fn rejecting_filter(self, node: NodeId, node_info: &StaticNodeInfo) -> Option<Filter> {
        if !self.allows_zone(node_info.location.zone) {
            Some(Filter::VolumeZone)
        } else {
            self.node.is_some_and(|own| own != node).then_some(Filter::VolumeNode)
        }
    }
}
