//! Why a step of an upgrade tool has failed, as a value. The tool's error is only text, which no diagnosis may read.

use crate::world::ids::{NodeId, PodId};
use crate::world::instance::LaunchFailure;
use crate::world::store::change::ApiError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepFailure {
    /// The drain of a node gave up on a pod, because its eviction failed.
    Eviction(NodeId, PodId, ApiError),
    /// The drain of a node timed out, after most of its time had gone into the shutdown of this pod.
    Shutdown(NodeId, PodId),
    /// Any other failed API request has ended the drain of a node.
    Api(NodeId),
    /// The tool has found a PodDisruptionBudget that can never allow an eviction.
    UnsatisfiablePdb,
    Quota,
    /// No bare-metal host is free for another node.
    NoHost,
    /// The subnet with this index has no addresses for another node.
    FullSubnet(usize),
    /// The strategy's settings ask for a rollback.
    RequestedRollback,
}

impl StepFailure {
    pub(crate) const fn drained_node(self) -> Option<NodeId> {
        match self {
            StepFailure::Eviction(node, ..) | StepFailure::Shutdown(node, _) | StepFailure::Api(node) => Some(node),
            StepFailure::UnsatisfiablePdb
            | StepFailure::Quota
            | StepFailure::NoHost
            | StepFailure::FullSubnet(_)
            | StepFailure::RequestedRollback => None,
        }
    }

    /// `None` for a failure that the diagnosis of a run does not explain.
    pub(crate) fn of_launch(why: LaunchFailure) -> Option<StepFailure> {
        match why {
            LaunchFailure::Quota => Some(StepFailure::Quota),
            LaunchFailure::NoHost => Some(StepFailure::NoHost),
            LaunchFailure::SubnetFull(index) => Some(StepFailure::FullSubnet(index.into())),
            LaunchFailure::Zone | LaunchFailure::Failed => None,
        }
    }
}
