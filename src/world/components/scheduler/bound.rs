//! Where a pod's volume lets it run.
//!
//! Source: `pkg/scheduler/framework/plugins/volumebinding`: the node affinity of the volume, of a zone or of one host.

use super::record::Machine;
use super::unschedulable::Filter;
use crate::world::ids::{NodeId, PodId, ZoneId};
use crate::world::messages::effects::Ctx;

/// The place of a pod's volume, as far as it was made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Bound {
    pub(super) zone: Option<ZoneId>,
    node: Option<NodeId>,
}

impl Bound {
    /// Of a pod that is to be scheduled.
    pub(super) fn of(pod: PodId, ctx: &Ctx<'_>) -> Bound {
        let zone = ctx.store.volume_of(pod).and_then(|volume| ctx.store.volume(volume).zone);
        Bound { zone, node: ctx.store.local_volume(pod).map(|volume| volume.node) }
    }

    /// Every node will do.
    pub(super) fn is_free(self) -> bool {
        self == Bound::default()
    }

    /// Why a node will not.
    pub(super) fn rules_out(self, node: NodeId, machine: &Machine) -> Option<Filter> {
        if self.zone.is_some_and(|zone| zone != machine.site.zone) {
            Some(Filter::VolumeZone)
        } else {
            self.node.is_some_and(|own| own != node).then_some(Filter::VolumeNode)
        }
    }
}
