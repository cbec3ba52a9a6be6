//! Open connections, stored as counts, and what else both models of a [pool](super::pool) share.

use crate::engine::draws::Draw;
use crate::world::ids::PodId;
use crate::world::messages::fact::LossCause;
use crate::world::traffic::requests::time_at_risk::PodAndLossCause;
use crate::world::traffic::routing::backends::{Backends, ConnectResponse};
use crate::world::traffic::routing::connect_outcomes::{ConnectOutcomes, ConnectionPath};

/// One client's open connections.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenConnections {
    /// Grouped by their route to a pod and by whether the server process has died unnoticed.
    pub(crate) groups: Vec<OpenConnectionGroup>,
}

/// A number of open connections that share one path to a pod.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenConnectionGroup {
    pub(crate) path: ConnectionPath,
    pub(crate) count: u64,
    /// Whether the server process has died without the client being notified.
    pub(crate) is_half_open: bool,
}

/// The outcome of the next request on an open connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionHealth {
    Live,
    /// The request gets a response that announces that the connection will close.
    CloseAnnounced,
    /// The request gets no response, and the client closes the connection.
    Unresponsive,
    /// The connection is reset, because the server no longer knows it.
    Reset,
}

#[derive(Clone, Copy)]
pub(crate) struct SampledAndExpectedRequestCount {
    pub(crate) sent: u64,
    pub(crate) expected: f64,
}

/// The result of asking the connection pool for a connection, for an individually simulated request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ConnectionCheckoutResult {
    Acquired(ConnectionPath),
    Failed(PodAndLossCause),
    /// The new connection is black-holed, so the request waits for another connection to become idle.
    WaitsForIdle(PodAndLossCause),
}

/// The result of one request's checkout, and the probability that it had of failing.
pub(crate) struct Checkout {
    pub(crate) result: ConnectionCheckoutResult,
    pub(crate) loss_chance: f64,
}

/// The requests lost because their pooled keep-alive connection was missing or broken.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionPoolLosses {
    pub(crate) lost: Vec<PoolLoss>,
    pub(crate) expected_attempts: f64,
}

/// The requests that one cause has lost.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PoolLoss {
    pub(crate) cause: PodAndLossCause,
    /// The number in this run.
    pub(crate) count: u64,
    /// The statistical mean of `count`.
    pub(crate) expected: f64,
}

/// Connection attempts: how many did and did not add a connection to the pool, and the expected total.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ConnectAttempts {
    pub(super) added_to_pool: u64,
    pub(super) not_added_to_pool: u64,
    pub(super) expected_total: f64,
}

impl ConnectionHealth {
    pub(crate) fn answers_next_request(self) -> bool {
        matches!(self, ConnectionHealth::Live | ConnectionHealth::CloseAnnounced)
    }
    /// Why the connection's next request is lost, if it is. The client resends an idempotent request after a reset.
    pub(crate) fn loss_cause(self, idempotent: bool) -> Option<LossCause> {
        match self {
            ConnectionHealth::Live | ConnectionHealth::CloseAnnounced => None,
            ConnectionHealth::Unresponsive => Some(LossCause::BlackHole),
            ConnectionHealth::Reset => (!idempotent).then_some(LossCause::Reset),
        }
    }
}

impl OpenConnectionGroup {
    pub(crate) fn health(&self, backends: &Backends) -> ConnectionHealth {
        match (backends.connect_response(self.path.via, self.path.pod), self.is_half_open) {
            (ConnectResponse::DropPackets, _) => ConnectionHealth::Unresponsive,
            (ConnectResponse::Refuse | ConnectResponse::Accept, true) => ConnectionHealth::Reset,
            (ConnectResponse::Refuse, false) => ConnectionHealth::Live,
            (ConnectResponse::Accept, false) if backends.is_announcing_shutdown(self.path.pod) => {
                ConnectionHealth::CloseAnnounced
            }
            (ConnectResponse::Accept, false) => ConnectionHealth::Live,
        }
    }
}

impl OpenConnections {
    pub(crate) fn count(&self) -> u64 {
        self.groups.iter().map(|open| open.count).sum()
    }

    pub(super) fn remove_empty_groups(&mut self) {
        self.groups.retain(|open| open.count > 0);
    }

    pub(super) fn add(&mut self, path: ConnectionPath, count: u64) {
        if count == 0 {
            return;
        }
        match self.groups.iter_mut().find(|open| open.path == path && !open.is_half_open) {
            Some(open) => open.count += count,
            None => self.groups.push(OpenConnectionGroup { path, count, is_half_open: false }),
        }
    }

    /// Returns the number of connections to the pod, excluding those whose server process has died unnoticed.
    pub(crate) fn count_to(&self, pod: PodId) -> u64 {
        self.groups.iter().filter(|open| open.path.pod == pod && !open.is_half_open).map(|open| open.count).sum()
    }

    /// Closes the connections to the pod. If the client cannot be notified, they stay in the pool as half-open.
    pub(crate) fn close_to(&mut self, pod: PodId, backends: &Backends) {
        for open in self.groups.iter_mut().filter(|open| open.path.pod == pod) {
            open.is_half_open = true;
        }
        let drops_packets = |via| backends.connect_response(via, pod) == ConnectResponse::DropPackets;
        self.groups.retain(|open| open.path.pod != pod || drops_packets(open.path.via));
    }

    pub(crate) fn has_broken(&self, backends: &Backends) -> bool {
        self.groups.iter().any(|open| !open.health(backends).answers_next_request())
    }

    /// Whether the next request on any of them would get a response.
    pub(crate) fn has_live(&self, backends: &Backends) -> bool {
        self.groups.iter().any(|open| open.health(backends).answers_next_request())
    }

    /// Opens `new_connections` new connections, distributed randomly over pods according to the probabilities in
    /// `connect_odds`.
    pub(super) fn connect(
        &mut self,
        new_connections: u64,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        draw: &mut Draw,
    ) {
        if new_connections == 0 {
            return;
        }
        let connect_odds = connect_odds.per_lb_node(backends);
        let mut left = new_connections;
        let mut probability_left = connect_odds.stay_open_probability(backends);
        let not_draining =
            || connect_odds.successes.iter().filter(|(path, _)| !backends.is_announcing_shutdown(path.pod));
        for (path, part) in not_draining() {
            let count = if probability_left <= *part { left } else { draw.binomial(left, part / probability_left) };
            probability_left -= part;
            left -= count;
            self.add(*path, count);
        }
        // Assign any connections left over from rounding to the last path whose pod is not shutting down.
        if let Some((path, _)) = not_draining().next_back() {
            self.add(*path, left);
        }
    }
}

/// Randomly picks why each connection attempt that did not join the connection pool failed. `share` is the probability
/// that an attempt does not join it. An attempt that a draining pod answered and then closed is not a failure.
pub(super) fn assign_failure_causes(
    attempts: &ConnectAttempts,
    connect_odds: &ConnectOutcomes,
    share: f64,
    draw: &mut Draw,
    outcome: &mut ConnectionPoolLosses,
) {
    let (mut left, mut share) = (attempts.not_added_to_pool, share);
    for (risk, part) in &connect_odds.failures {
        let count = if share <= *part { left } else { draw.binomial(left, part / share) };
        share -= part;
        left -= count;
        outcome.lost.push(PoolLoss { cause: *risk, count, expected: attempts.expected_total * part });
    }
}
