//! The rate and concurrency limits of kube-controller-manager.

/// The API rate limits and worker counts of kube-controller-manager. Every field is one of its flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ControllerLimits {
    /// API requests per second of each controller.
    pub(crate) qps: u32,
    /// The number of API requests that each controller may send at once.
    pub(crate) burst: u32,
    pub(crate) deployment_workers: u32,
    pub(crate) stateful_set_workers: u32,
    pub(crate) daemon_set_workers: u32,
    pub(crate) replica_set_workers: u32,
    pub(crate) job_workers: u32,
    pub(crate) endpoint_slice_workers: u32,
}

impl Default for ControllerLimits {
    /// Returns kube-controller-manager's defaults, which are the same in 1.25 and 1.36. Source: kubernetes
    /// `pkg/controller/*/config/v1alpha1/defaults.go`.
    fn default() -> ControllerLimits {
        ControllerLimits {
            qps: 20,
            burst: 30,
            deployment_workers: 5,
            stateful_set_workers: 5,
            daemon_set_workers: 2,
            replica_set_workers: 5,
            job_workers: 5,
            endpoint_slice_workers: 5,
        }
    }
}

/// The largest value of any [`ControllerLimits`] field in a scenario.
pub(crate) const MAX_CONTROLLER_LIMIT: u64 = 1_000_000;
