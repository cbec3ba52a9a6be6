//! Which pods of a replicated application can serve requests, and which answer with an error.

use crate::world::ids::PodId;

/// Which pods of one workload of a replicated application can currently serve requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicatedAppServingState {
    /// Whether every request fails, because the application has no quorum or no leader.
    pub(crate) is_unavailable: bool,
    /// The leader, if it is the only pod that serves requests. Requests to followers then fail, because they are not
    /// forwarded.
    pub(crate) only_serving_pod: Option<PodId>,
    /// The pods among which clients in the cluster fail over by themselves. Empty if they use the Service.
    pub(crate) failover_pods: Vec<PodId>,
}

impl ReplicatedAppServingState {
    /// Whether the pod answers requests with an error, because the application is unavailable or the pod is not the
    /// required leader.
    pub(crate) fn pod_rejects_requests(&self, pod: PodId) -> bool {
        self.is_unavailable || self.only_serving_pod.is_some_and(|leader| leader != pod)
    }
}
