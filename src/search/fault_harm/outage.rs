//! An upper bound on how long requests can fail after a node goes down, as a sum of delays with their sources.
//!
//! A node that loses power always drops some requests. In the worst case, the delays occur one after another until no
//! client sends to the node any more.

use serde::Serialize;

use crate::base::{Ratio, Span};
use crate::engine::dist::Dist;
use crate::scenario::loading::load::Scenario;
use crate::world::behaviour::Behaviour;
use crate::world::components::api::client::{HTTP2_PING_TIMEOUT, TCP_RETRANSMIT_TIMEOUT};
use crate::world::spec::Spec;
use crate::world::spec::traffic::{ClientGroupSpec, Connections};

/// One delay that contributes to the worst-case outage after a node failure.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct OutageDelay {
    /// The name of the delay, such as `cache sync`.
    pub name: &'static str,
    /// The longest duration of the delay, in seconds.
    pub seconds: f64,
    /// The Kubernetes setting or mechanism that determines this delay, such as client-go's leader election timeouts.
    pub source: &'static str,
    #[serde(skip)]
    span: Span,
}

/// The longest wait between two attempts to acquire a lease, in tenths of the retry period: the period plus client-go's
/// `JitterFactor` of 1.2. Source: client-go `tools/leaderelection/leaderelection.go` (acquire, `wait.JitterUntil`).
const MAX_LEASE_RETRY_TENTHS: u64 = 22;

/// The maximum of a distribution, or its 99.9999th percentile if it is unbounded.
fn distribution_max(dist: &Dist) -> Span {
    dist.max().unwrap_or_else(|| dist.quantile(Ratio::from_ppm(999_999)))
}

/// The delays of the worst-case outage in a scenario, in the order in which they occur.
pub(crate) fn terms(scenario: &Scenario) -> Vec<OutageDelay> {
    let spec = &scenario.spec;
    let (plane, timings) = (&spec.control_plane, &spec.timings);
    let controllers = &plane.controllers;
    let versions = [Behaviour::of(plane.from), Behaviour::of(plane.to)];
    let term = |name, span: Span, source| OutageDelay { name, seconds: span.as_secs_f64(), source, span };
    let longest = |of: fn(&Behaviour) -> Span| versions.iter().map(of).max().unwrap_or_default();
    let grace = controllers.node_monitor_grace.unwrap_or_else(|| longest(|version| version.node_monitor_grace));
    let min_sync_period = timings.proxy_min_sync.unwrap_or_else(|| longest(|version| version.proxy_min_sync));
    let dead_api_detection =
        if versions.iter().all(|version| version.http2_ping) { HTTP2_PING_TIMEOUT } else { TCP_RETRANSMIT_TIMEOUT };
    let write: Span = [&timings.reconcile, &timings.watch, &timings.network].into_iter().map(distribution_max).sum();
    vec![
        term(
            "lease fail-over",
            controllers.lease_duration + controllers.retry_period * MAX_LEASE_RETRY_TENTHS / 10,
            "client-go leaderelection: LeaseDuration, then RetryPeriod with jitter 1.2",
        ),
        term(
            "cache sync",
            distribution_max(&controllers.cache_sync),
            "time for a new kube-controller-manager leader to sync its informer caches",
        ),
        term("node grace", grace, "--node-monitor-grace-period"),
        term("monitor period", controllers.node_monitor_period, "--node-monitor-period"),
        term(
            "status writes",
            write * 3,
            "time to update the Node condition, the pod conditions and the EndpointSlices, each with one write, \
             watch and reconcile",
        ),
        term(
            "proxy gate",
            min_sync_period + distribution_max(&timings.proxy_sync),
            "kube-proxy --iptables-min-sync-period, plus one sync",
        ),
        term(
            "dead API connection",
            dead_api_detection,
            "time for a watch to detect that its API server's node is down: HTTP/2 pings since 1.20, otherwise the \
             TCP timeout",
        ),
        term(
            "kept connections",
            dead_connection_timeout(spec),
            "time for clients' keep-alive connections to the failed node to time out (tcp_retries2 = 15)",
        ),
        term(
            "client's time-out",
            spec.groups.iter().map(|group| group.timeout).max().unwrap_or_default(),
            "client timeout of the last request sent to the failed node",
        ),
    ]
}

/// The longest time for which a client stays connected to a failed node.
pub(super) fn dead_connection_timeout(spec: &Spec) -> Span {
    let kept = |group: &ClientGroupSpec| match group.connections {
        Connections::New => Span::ZERO,
        Connections::KeptAlive { .. } | Connections::LastUsed | Connections::Stream { .. } => TCP_RETRANSMIT_TIMEOUT,
    };
    spec.groups.iter().map(kept).max().unwrap_or_default()
}

/// Returns the worst-case outage after a node failure: the sum of these delays.
pub(crate) fn sum(terms: &[OutageDelay]) -> Span {
    terms.iter().map(|term| term.span).sum()
}
