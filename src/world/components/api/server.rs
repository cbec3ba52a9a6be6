//! State of an API server process: startup, readiness, shutdown stages, concurrency limits and liveness restarts.

use std::collections::VecDeque;

use crate::base::{Name, Span, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{NodeId, RequestId};

/// Period of the liveness probe of the kube-apiserver static pod. Source: kubeadm and kops manifests.
pub(super) const API_LIVENESS_PROBE_PERIOD: Span = Span::secs(10);
/// A starting API server exits after this long if it cannot reach etcd. Source: apiserver
/// `pkg/storage/storagebackend/factory/etcd3.go`, dialTimeout.
pub(super) const API_STARTUP_ETCD_DIAL_TIMEOUT: Span = Span::secs(20);
/// Timeout of the API server's etcd health and readiness checks. Source: apiserver
/// `pkg/storage/storagebackend/config.go` DefaultHealthcheckTimeout, DefaultReadinessTimeout.
pub(super) const ETCD_CHECK_TIMEOUT: Span = Span::secs(2);
/// Initial restart backoff: from the second restart on, the kubelet waits 10 s, 20 s, and so on up to 300 s.
/// Source: kubelet `MaxContainerBackOff`.
const CONTAINER_RESTART_BACKOFF_BASE: Span = Span::secs(10);
const CONTAINER_RESTART_BACKOFF_MAX: Span = Span::secs(300);
/// Maximum concurrent writes per API server. Without API Priority and Fairness, further writes are rejected.
/// Source: `--max-mutating-requests-inflight`.
const MAX_INFLIGHT_WRITES: u32 = 200;
/// Maximum concurrent requests of all kinds under API Priority and Fairness; further requests are queued. Source:
/// apiserver `pkg/server/config.go`, the sum of `--max-requests-inflight` and `--max-mutating-requests-inflight`.
const PRIORITY_AND_FAIRNESS_SEATS: u32 = 600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApiServerStage {
    Down,
    /// The process is running but not listening yet.
    Starting,
    /// Listening, but `/readyz` fails until the caches are filled from etcd.
    Listening,
    /// Listening, and `/readyz` succeeds.
    Ready,
    /// SIGTERM was received. `/readyz` fails, but requests are still served during the shutdown delay.
    ShutdownDelay,
    /// The listener is closed, and requests in flight are being completed.
    Draining,
}

/// The deadlines that a terminating API server waits for before it closes its listener.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ApiShutdownDeadlines {
    pub(super) shutdown_delay_ends_at: Time,
    /// When the API server has removed its address from the `kubernetes` Service's endpoints, or gives up trying.
    pub(super) endpoint_removed_at: Time,
}

impl ApiShutdownDeadlines {
    pub(super) fn listener_closes_at(self) -> Time {
        self.shutdown_delay_ends_at.max(self.endpoint_removed_at)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApiConcurrencyDecision {
    Admit,
    Queue,
    Reject,
}

#[derive(Clone, Debug)]
pub(super) struct ApiServerState {
    pub(super) name: Name,
    pub(super) node: NodeId,
    pub(super) version: Version,
    pub(super) stage: ApiServerStage,
    /// Incremented when the process starts, receives SIGTERM or exits, so that stale lifecycle events are ignored.
    pub(super) generation: u32,
    /// Incremented when etcd availability changes or the process stops, so that stale liveness and etcd outage events
    /// are ignored.
    pub(super) liveness_generation: u32,
    /// Whether the API server's etcd member is serving requests.
    pub(super) etcd_available: bool,
    pub(super) etcd_check_failing: bool,
    /// Since when the API server's etcd member has been running without a leader.
    pub(super) etcd_leaderless_since: Option<Time>,
    /// When the watch caches are filled and can deliver events again.
    pub(super) watch_caches_ready_at: Time,
    /// During shutdown, the deadlines until which the API server keeps listening.
    pub(super) shutdown_deadlines: ApiShutdownDeadlines,
    /// During shutdown, whether a client behind the load balancer still has a watch open, which delays the exit.
    pub(super) has_lingering_watches: bool,
    pub(super) in_flight: u32,
    /// Requests queued by API Priority and Fairness, oldest first.
    pub(super) queued_requests: VecDeque<RequestId>,
    /// Number of process starts so far. Seeds each start's random samples.
    pub(super) starts: u32,
    /// Number of restarts caused by liveness failures.
    pub(super) restarts: u32,
    /// Injected overload: how long each write waits before the API server processes it.
    pub(super) injected_write_delay: Span,
    /// Injected fault: whether the load balancer's health checks currently fail regardless of the API server's state.
    pub(super) forced_unhealthy: bool,
    /// Injected flapping: how long the load balancer's health checks fail, and how long they then pass.
    pub(super) flap_durations: Option<(Span, Span)>,
    /// Incremented when a flapping fault is set or cleared, so that stale `Flaps` events are ignored.
    pub(super) flap_generation: u32,
}

impl ApiServerState {
    pub(super) fn new(name: Name, node: NodeId, version: Version) -> ApiServerState {
        ApiServerState {
            name,
            node,
            version,
            stage: ApiServerStage::Down,
            generation: 0,
            liveness_generation: 0,
            etcd_available: false,
            etcd_check_failing: true,
            etcd_leaderless_since: None,
            watch_caches_ready_at: Time::ZERO,
            shutdown_deadlines: ApiShutdownDeadlines::default(),
            has_lingering_watches: false,
            in_flight: 0,
            queued_requests: VecDeque::new(),
            starts: 0,
            restarts: 0,
            injected_write_delay: Span::ZERO,
            forced_unhealthy: false,
            flap_durations: None,
            flap_generation: 0,
        }
    }

    pub(super) fn accepts_connections(&self) -> bool {
        match self.stage {
            ApiServerStage::Listening | ApiServerStage::Ready | ApiServerStage::ShutdownDelay => true,
            ApiServerStage::Down | ApiServerStage::Starting | ApiServerStage::Draining => false,
        }
    }

    /// Decides whether a new request is processed, queued or rejected. Under API Priority and Fairness, Lease renewals
    /// (`is_lease_renewal`) have their own seats. Source: KEP-1040, priority levels leader-election and node-high.
    pub(super) fn concurrency_decision(&self, is_lease_renewal: bool) -> ApiConcurrencyDecision {
        if self.in_flight < MAX_INFLIGHT_WRITES {
            return ApiConcurrencyDecision::Admit;
        }
        match Behaviour::of(self.version).queues_requests {
            true if is_lease_renewal || self.in_flight < PRIORITY_AND_FAIRNESS_SEATS => ApiConcurrencyDecision::Admit,
            true => ApiConcurrencyDecision::Queue,
            false => ApiConcurrencyDecision::Reject,
        }
    }

    /// Whether this process still holds the port, so that a new API server could not bind it.
    pub(super) fn holds_port(&self) -> bool {
        self.stage == ApiServerStage::Starting || self.accepts_connections()
    }

    pub(super) fn is_running(&self) -> bool {
        self.stage != ApiServerStage::Down
    }

    /// Returns the kubelet's backoff before it restarts the API server after a liveness failure.
    pub(super) fn restart_backoff(&self) -> Span {
        match self.restarts {
            0 | 1 => Span::ZERO,
            n => (CONTAINER_RESTART_BACKOFF_BASE * (1 << (n - 2).min(5))).min(CONTAINER_RESTART_BACKOFF_MAX),
        }
    }

    /// Returns when the API server's liveness probe reaches `failure_threshold` consecutive failures if it fails from
    /// `now` on. The probe runs at `probe_offset + k * API_LIVENESS_PROBE_PERIOD`.
    pub(super) fn liveness_kill_at(probe_offset: Time, now: Time, failure_threshold: u32) -> Time {
        now.next_tick(probe_offset, API_LIVENESS_PROBE_PERIOD)
            + API_LIVENESS_PROBE_PERIOD * u64::from(failure_threshold.saturating_sub(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source: kubeadm static pod manifest of the API server (period 10 s, 8 failures).
    #[test]
    fn an_api_server_without_etcd_is_restarted_after_70_to_80_seconds() {
        let phase = Time::from_nanos(3);
        for second in 0..30 {
            let now = Time::ZERO + Span::secs(second);
            let wait = ApiServerState::liveness_kill_at(phase, now, 8).since(now);
            assert!(wait >= Span::secs(70) && wait <= Span::secs(80), "{wait}");
        }
    }
}
