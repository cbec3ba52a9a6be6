//! Batches of requests that are counted together, because they were sent during the same time interval.

use std::sync::Arc;

use super::request_shares::TrafficSplit;
use super::target_classes::ForwardingClassSnapshot;
use crate::base::Time;

/// A batch of requests whose send times are spread between `from` and `to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestBatch {
    pub(super) from: Time,
    pub(super) to: Time,
    pub(super) count: u64,
    pub(super) expected_count: f64,
    /// Retries left after this attempt.
    pub(super) retries_left: u32,
    /// Whether this is a transparent resend by the client library, which does not count as an attempt.
    pub(super) is_resend: bool,
    /// Whether the requests were sent while the CPUs shared by all hosts were contended.
    pub(super) is_cpu_contended: bool,
}

/// Requests sent during one past time interval. They are counted as answered but may still be in flight.
#[derive(Clone, Debug)]
pub(super) struct InFlightRequestBatch {
    pub(super) requests: RequestBatch,
    /// How the requests of this time interval were distributed over pods.
    pub(super) shares: TrafficSplit,
    /// The classes of equivalent load balancer targets that `shares` refers to.
    pub(super) target_classes: Option<Arc<[ForwardingClassSnapshot]>>,
    /// Number of clients that sent the requests.
    pub(super) client_count: usize,
    /// The fraction of the interval's requests that has not been interrupted.
    pub(super) uninterrupted_fraction: f64,
}
