//! Faults of instances and node groups, other than power loss.

use super::Cloud;
use crate::base::Span;
use crate::world::ids::{NodeId, PoolId, ZoneId};
use crate::world::messages::Ctx;

/// A temporary condition that prevents node groups from launching instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LaunchProblem {
    /// The cloud account's instance quota is exhausted.
    Quota,
    /// A zone has no capacity for any node group.
    Zone(ZoneId),
    /// Every launch of this node group fails. `None` is the control plane.
    Group(Option<PoolId>),
}

/// A defect in an instance's image or start-up script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InstanceDefect {
    /// The instance does not boot.
    NeverBoots,
    /// The kubelet runs but cannot register, as with a wrong bootstrap token, CA or endpoint.
    NeverRegisters,
    /// The node registers but stays NotReady, as with a missing container network.
    NeverReady,
}

/// A fault or repair that affects instances or node groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloudDisturbance {
    /// Starts a condition that prevents instance launches.
    Trouble(LaunchProblem),
    /// Ends a condition that prevents instance launches.
    Mends(LaunchProblem),
    /// Adds or removes a defect in the image that a node group launches.
    FlawedImage {
        /// The node pool, or `None` for the control plane.
        pool: Option<PoolId>,
        /// The defect of the image.
        flaw: InstanceDefect,
        /// `true` adds the image defect, and `false` removes it.
        is: bool,
    },
    /// Makes an instance's current boot hang, or its next one if it is not booting.
    HangBoot(NodeId),
    /// Ends a hanging-boot fault (`HangBoot`). An instance whose boot is hanging is power-cycled.
    MendBoot(NodeId),
    /// Makes a node's network link go down and up repeatedly.
    Flap {
        /// The node whose link flaps.
        node: NodeId,
        /// How long the link stays down in each cycle.
        down: Span,
        /// How long the link stays up in each cycle.
        up: Span,
    },
    /// Stops a node's link from flapping and leaves it up.
    MendFlap(NodeId),
}

impl Cloud {
    /// Injects a cloud fault or applies its repair.
    pub fn befalls(&mut self, what: CloudDisturbance, ctx: &mut Ctx<'_>) {
        match what {
            CloudDisturbance::Trouble(trouble) => self.trouble_begins(trouble),
            CloudDisturbance::Mends(trouble) => self.trouble_ends(trouble, ctx),
            CloudDisturbance::FlawedImage { pool, flaw, is } => self.image_is_flawed(pool, flaw, is),
            CloudDisturbance::HangBoot(node) => self.boot_hangs(node, ctx.net.host(node).powered),
            CloudDisturbance::MendBoot(node) => self.boot_is_mended(node, ctx),
            CloudDisturbance::Flap { node, down, up } => self.flaps(node, (down, up), ctx),
            CloudDisturbance::MendFlap(node) => self.settles(node, ctx),
        }
    }
}
