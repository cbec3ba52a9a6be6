//! The polling schedules of per-node agents, which decide the order of the nodes.

use super::plan::{Concurrency, Stage};
use crate::base::{Name, Time};
use crate::strategy::actor::turn::ActorTurn;
use crate::strategy::actor::wait::Poll;
use crate::world::ids::NodeId;
use crate::world::purpose::Purpose;

/// Returns when the agent on `node`, such as kured, tries to take the reboot lock: periodically, from a random offset.
/// `None` unless the stage uses `Concurrency::Lock`. The offset counts from `origin`.
pub(super) fn reboot_lock_poll_schedule(
    node: NodeId,
    stage: &Stage,
    origin: Time,
    turn: &ActorTurn<'_, '_>,
) -> Option<Poll> {
    let Concurrency::Lock { period, .. } = stage.pace else { return None };
    let name = Name::new("agent").with(Name::new(&turn.seen.instance(node).label));
    Some(Poll { phase: origin + turn.seen.draw(Purpose::Operator, name, 0).span_below(period), period })
}
