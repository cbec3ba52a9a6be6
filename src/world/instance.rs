//! Cloud instances and failed launches, as the cloud API reports them.

use crate::base::Version;
use crate::world::ids::{MasterId, PoolId, ZoneId};

/// An instance (VM) as the cloud API reports it.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Instance {
    /// The instance's node pool, or `None` for the control plane.
    pub pool: Option<PoolId>,
    /// The control-plane replica that the instance hosts, if any.
    pub master: Option<MasterId>,
    /// Zero-based position in the node group. A replacement instance takes over the position.
    pub slot: u32,
    /// The instance's zone.
    pub zone: ZoneId,
    /// The Kubernetes version that the instance was launched with, or the one installed later.
    pub version: Version,
    /// Whether the instance was detached from its node group.
    pub detached: bool,
    /// True from launch until termination is requested.
    pub running: bool,
    /// Name in reports, such as `master-1` or `workers-2`. A replacement's name ends in a dot and a counter.
    pub label: String,
}

/// A failed instance launch, as the cloud API reports it in the node group's latest activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefusedLaunch {
    /// The node pool, or `None` for the control plane.
    pub pool: Option<PoolId>,
    /// The position in the node group that the instance was to fill.
    pub slot: u32,
    /// The zone in which the launch was requested.
    pub zone: ZoneId,
    /// The reason why the instance launch failed.
    pub why: LaunchFailure,
}

/// Why a node group failed to launch an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum LaunchFailure {
    /// The cloud account's instance quota is exhausted.
    Quota,
    /// The zone has insufficient capacity.
    Zone,
    /// The instance was launched but failed to start.
    Failed,
    /// The subnet with this index in the scenario has too few free IP addresses.
    SubnetFull(u16),
    /// Every bare-metal host that the node group can use runs a node.
    NoHost,
}

impl LaunchFailure {
    /// The description of this launch failure, as shown in reports.
    pub const fn name(self) -> &'static str {
        match self {
            LaunchFailure::Quota => "the cloud account's instance quota is exhausted",
            LaunchFailure::Zone => "the zone has insufficient capacity",
            LaunchFailure::NoHost => "no bare-metal host is free",
            LaunchFailure::Failed | LaunchFailure::SubnetFull(_) => "the instance failed to start",
        }
    }
}
