//! State of an API server process: startup, readiness, shutdown stages, concurrency limits and liveness restarts.

use std::collections::VecDeque;

use crate::base::{Name, Span, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{NodeId, RequestId};

/// Period of the liveness probe of the kube-apiserver static pod. Source: kubeadm and kops manifests.
pub(super) const LIVENESS_PERIOD: Span = Span::secs(10);
/// A starting API server exits after this long if it cannot reach etcd. Source: apiserver
/// `pkg/storage/storagebackend/factory/etcd3.go`, dialTimeout.
pub(super) const START_GIVES_UP: Span = Span::secs(20);
/// Timeout of the API server's etcd health and readiness checks. Source: apiserver
/// `pkg/storage/storagebackend/config.go` DefaultHealthcheckTimeout, DefaultReadinessTimeout.
pub(super) const ETCD_CHECK_TIMEOUT: Span = Span::secs(2);
/// Initial restart backoff: from the second restart on, the kubelet waits 10 s, 20 s, and so on up to 300 s.
/// Source: kubelet `MaxContainerBackOff`.
const BACKOFF_BASE: Span = Span::secs(10);
const BACKOFF_MAX: Span = Span::secs(300);
/// Maximum concurrent writes per API server. Without API Priority and Fairness, further writes are rejected.
/// Source: `--max-mutating-requests-inflight`.
const WRITES_MAX: u32 = 200;
/// Maximum concurrent requests of all kinds under API Priority and Fairness; further requests are queued. Source:
/// apiserver `pkg/server/config.go`, the sum of `--max-requests-inflight` and `--max-mutating-requests-inflight`.
const SEATS: u32 = 600;

/// Lifecycle stage of an API server process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The process is not running.
    Down,
    /// The process is running but not listening yet.
    Starting,
    /// Listening, but `/readyz` fails until the caches are filled from etcd.
    Listening,
    /// Listening, and `/readyz` succeeds.
    Ready,
    /// SIGTERM was received. `/readyz` fails, but requests are still served during the shutdown delay.
    Leaving,
    /// The listener is closed, and requests in flight are being completed.
    Closing,
}

/// The deadlines that a terminating API server waits for before it closes its listener.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Leaving {
    /// When the shutdown delay ends.
    pub(super) delayed_until: Time,
    /// When the API server has removed its address from the `kubernetes` Service's endpoints, or gives up trying.
    pub(super) listed_until: Time,
}

impl Leaving {
    /// Returns when the API server closes its listener.
    pub(super) fn ends(self) -> Time {
        self.delayed_until.max(self.listed_until)
    }
}

/// Whether an API server can process a new request now, queues it or rejects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    Free,
    Queue,
    Refused,
}

/// The state of the API server on one control-plane node.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) name: Name,
    pub(super) node: NodeId,
    pub(super) version: Version,
    pub(super) stage: Stage,
    /// Incremented when the process starts, receives SIGTERM or exits, so that stale lifecycle events are ignored.
    pub(super) generation: u32,
    /// Incremented when etcd availability changes or the process stops, so that stale liveness and etcd outage events
    /// are ignored.
    pub(super) liveness: u32,
    /// Whether the API server's etcd member is serving requests.
    pub(super) etcd: bool,
    /// Whether the API server's etcd health check is failing.
    pub(super) etcd_missed: bool,
    /// Since when the API server's etcd member has been running without a leader.
    pub(super) leaderless: Option<Time>,
    /// When the watch caches are filled and can deliver events again.
    pub(super) caches_from: Time,
    /// During shutdown, the deadlines until which the API server keeps listening.
    pub(super) leaving: Leaving,
    /// During shutdown, whether a client behind the load balancer still has a watch open, which delays the exit.
    pub(super) watched: bool,
    /// Number of requests being processed.
    pub(super) in_flight: u32,
    /// Requests queued by API Priority and Fairness, oldest first.
    pub(super) waiting: VecDeque<RequestId>,
    /// Number of process starts so far. Keys their random samples.
    pub(super) starts: u32,
    /// Number of restarts caused by liveness failures.
    pub(super) restarts: u32,
    /// Injected overload: how long each write waits before the API server processes it.
    pub(super) queue: Span,
    /// Injected fault: whether the load balancer's health checks currently fail regardless of the API server's state.
    pub(super) unseen: bool,
    /// Injected flapping: how long the load balancer's health checks fail, and how long they then pass.
    pub(super) turns: Option<(Span, Span)>,
    /// Incremented when a flapping fault is set or cleared, so that stale `Flaps` events are ignored.
    pub(super) flap: u32,
}

impl Server {
    pub(super) fn new(name: Name, node: NodeId, version: Version) -> Server {
        let stage = Stage::Down;
        Server {
            name,
            node,
            version,
            stage,
            generation: 0,
            liveness: 0,
            etcd: false,
            etcd_missed: true,
            leaderless: None,
            caches_from: Time::ZERO,
            leaving: Leaving::default(),
            watched: false,
            in_flight: 0,
            waiting: VecDeque::new(),
            starts: 0,
            restarts: 0,
            queue: Span::ZERO,
            unseen: false,
            turns: None,
            flap: 0,
        }
    }

    /// Whether the API server accepts new connections.
    pub(super) fn accepts(&self) -> bool {
        match self.stage {
            Stage::Listening | Stage::Ready | Stage::Leaving => true,
            Stage::Down | Stage::Starting | Stage::Closing => false,
        }
    }

    /// Decides whether a new request is processed, queued or rejected. Under API Priority and Fairness, Lease renewals
    /// (`renews`) have their own seats. Source: KEP-1040, priority levels leader-election and node-high.
    pub(super) fn room(&self, renews: bool) -> Room {
        if self.in_flight < WRITES_MAX {
            return Room::Free;
        }
        match Behaviour::of(self.version).queues_requests {
            true if renews || self.in_flight < SEATS => Room::Free,
            true => Room::Queue,
            false => Room::Refused,
        }
    }

    /// Whether this process still holds the port, so that a new API server could not bind it.
    pub(super) fn holds_port(&self) -> bool {
        match self.stage {
            Stage::Starting | Stage::Listening | Stage::Ready | Stage::Leaving => true,
            Stage::Down | Stage::Closing => false,
        }
    }

    /// Whether the API server process is running.
    pub(super) fn runs(&self) -> bool {
        self.stage != Stage::Down
    }

    /// Returns the kubelet's backoff before it restarts the API server after a liveness failure.
    pub(super) fn restart_wait(&self) -> Span {
        match self.restarts {
            0 | 1 => Span::ZERO,
            n => (BACKOFF_BASE * (1 << (n - 2).min(5))).min(BACKOFF_MAX),
        }
    }

    /// Returns when the liveness probe reaches `failures` consecutive failures if it fails from `now` on. The probe
    /// runs at `phase + k * LIVENESS_PERIOD`.
    pub(super) fn liveness_kill(phase: Time, now: Time, failures: u32) -> Time {
        now.next_tick(phase, LIVENESS_PERIOD) + LIVENESS_PERIOD * u64::from(failures.saturating_sub(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source: kubeadm static pod manifest of the API server (period 10 s, 8 failures).
    #[test]
    fn a_server_without_etcd_is_restarted_after_70_to_80_seconds() {
        let phase = Time::from_nanos(3);
        for second in 0..30 {
            let now = Time::ZERO + Span::secs(second);
            let wait = Server::liveness_kill(phase, now, 8).since(now);
            assert!(wait >= Span::secs(70) && wait <= Span::secs(80), "{wait}");
        }
    }
}
