//! One simulated client, and the probabilities that its requests are answered or lost.

use std::borrow::Cow;
use std::sync::Arc;

use super::conntrack::StaleConntrack;
use super::pool::ConnectionPool;
use crate::base::{Name, Time};
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::fact::LossCause;
use crate::world::traffic::requests::batches::RequestBatch;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::requests::time_at_risk::{PodAndLossCause, loss_sort_key};
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::connect_outcomes::ConnectOutcomes;
use crate::world::traffic::routing::target_classes::LbNodesTraversed;
use crate::world::traffic::shares::request_shares::PackedPodRequestFraction;

/// Where a client runs: on a node, in a pod or outside the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClientLocation {
    Node(NodeId),
    Pod(PodId, NodeId),
    Outside,
}

/// One simulated client of a client group, with its own connection pool and conntrack entries.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) location: ClientLocation,
    pub(crate) name: Name,
    pub(crate) connect_outcomes: ConnectOutcomes,
    /// The unresponsive pods that the client can select, each with its fraction of new connections.
    pub(crate) black_holed_pods: Arc<[(PodId, f64)]>,
    pub(crate) pool: ConnectionPool,
    pub(crate) stale_conntrack: StaleConntrack,
    /// The change counter of `stale_conntrack` when this client's request loss probabilities were last computed. If the
    /// counter has moved since, they are out of date.
    pub(crate) counted_conntrack_version: u64,
    pub(crate) contribution: ClientRequestOutcomeProbabilities,
    /// How many keep-alive requests the client's whole group had sent when this client's connection pool was last
    /// updated: the randomly sampled number, and its statistical mean.
    pub(crate) sent_at_last_pool_update: (u64, f64),
}

impl ClientLocation {
    /// Whether a change on node `changed_node` (`None`: anywhere in the cluster) affects a client at this location.
    pub(crate) fn is_affected_by(self, changed_node: Option<NodeId>) -> bool {
        changed_node.is_none() || self.node().is_none() || self.node() == changed_node
    }
    pub(crate) fn node(self) -> Option<NodeId> {
        match self {
            ClientLocation::Node(node) | ClientLocation::Pod(_, node) => Some(node),
            ClientLocation::Outside => None,
        }
    }
}

impl Client {
    /// Whether the client is reopening pooled connections, and none of its requests can fail meanwhile.
    pub(crate) fn is_refilling_pool(&self) -> bool {
        self.contribution.is_refilling_pool
    }
    /// Returns how many requests the client's group has sent since the last call: the randomly sampled number, and its
    /// statistical mean. `running_total` is the same pair for all requests so far.
    pub(crate) fn take_request_counts(&mut self, running_total: (u64, f64)) -> (u64, f64) {
        let (count, mean) = std::mem::replace(&mut self.sent_at_last_pool_update, running_total);
        (running_total.0 - count, running_total.1 - mean)
    }
    /// Returns the outcome probabilities of connections opened between `from` and `to`, including stale conntrack
    /// entries.
    pub(crate) fn connect_outcomes_between(
        &self,
        from: Time,
        to: Time,
        backends: &Backends,
    ) -> Cow<'_, ConnectOutcomes> {
        let Some(node) = self.location.node() else { return Cow::Borrowed(&self.connect_outcomes) };
        let misrouted = self.stale_conntrack.misrouted_fraction_by_pod(from, to);
        match misrouted.is_empty() {
            true => Cow::Borrowed(&self.connect_outcomes),
            false => Cow::Owned(self.connect_outcomes.with_misrouting(&misrouted, node, backends)),
        }
    }
    pub(crate) fn record_black_holed(&mut self, batch: &RequestBatch, attempts: f64) {
        let seconds = batch.to.since(batch.from).as_secs_f64();
        if self.location.node().is_none() || seconds <= 0.0 {
            return;
        }
        self.stale_conntrack.record_attempts(batch.from, batch.to, attempts / seconds, &self.black_holed_pods);
    }
}

/// The probabilities that one client's requests succeed or are lost. `ClientOutcomeTotals` sums them over all clients.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ClientRequestOutcomeProbabilities {
    /// The distribution of the client's answered requests over pods, sorted.
    pub(crate) request_shares: Vec<PackedPodRequestFraction>,
    /// The failure probabilities of the client's new connections. Empty if they change with each request or over time.
    pub(crate) failures: Vec<(PodAndLossCause, f64)>,
    pub(crate) risks: Vec<PodAndLossCause>,
    pub(crate) all_requests_fail: bool,
    pub(crate) can_connect: bool,
    /// Whether the client's chance of losing a request changes with each request or over time, so that it cannot be
    /// cached.
    pub(crate) has_changing_odds: bool,
    /// Whether the client is reopening pooled connections, and none of its requests can fail meanwhile. To save work,
    /// the reopened connections are added only when the next cluster change affects the client.
    pub(crate) is_refilling_pool: bool,
}

impl ClientRequestOutcomeProbabilities {
    /// Computes one client's probabilities of request success and loss from its current state.
    pub(crate) fn from_client(
        client: &Client,
        mode: RequestMode,
        idempotent: bool,
        now: Time,
        backends: &Backends,
    ) -> Self {
        let is_black_hole = |((pod, loss), _): &(PodAndLossCause, f64)| pod.is_some() && *loss == LossCause::BlackHole;
        let from_node = client.location.node().is_some();
        let has_stale = !client.stale_conntrack.is_empty();
        let creates_stale = from_node && client.connect_outcomes.failures.iter().any(is_black_hole);
        let streams = mode == RequestMode::Streams;
        let pool_changes = !streams && !client.pool.is_full_and_healthy(backends);
        let cannot_fail =
            client.connect_outcomes.failures.is_empty() && !has_stale && !client.pool.open().has_broken(backends);
        let refills = pool_changes && cannot_fail;
        let odds_change = has_stale || creates_stale || pool_changes && !cannot_fail;
        Self {
            request_shares: request_fractions_by_pod(client, backends),
            failures: if odds_change || cannot_fail { Vec::new() } else { client.connect_outcomes.failures.clone() },
            risks: possible_losses(client, streams, idempotent, now, backends),
            all_requests_fail: client.connect_outcomes.successes.is_empty() && !client.pool.open().has_live(backends),
            can_connect: !client.connect_outcomes.successes.is_empty(),
            has_changing_odds: odds_change && !streams,
            is_refilling_pool: refills,
        }
    }
}

/// How the client's answered requests are distributed over pods, sorted.
pub(crate) fn request_fractions_by_pod(client: &Client, backends: &Backends) -> Vec<PackedPodRequestFraction> {
    let target = |via: Option<NodeId>| {
        via.filter(|_| client.location == ClientLocation::Outside)
            .map_or(LbNodesTraversed::Direct, LbNodesTraversed::Node)
    };
    let new_fraction = client.pool.new_connection_fraction();
    let new_paths = if new_fraction > 0.0 { client.connect_outcomes.successes.len() } else { 0 };
    let mut shares: Vec<PackedPodRequestFraction> = Vec::with_capacity(new_paths + client.pool.open().groups.len());
    if new_fraction > 0.0 {
        for (via, paths) in client.connect_outcomes.successes_by_lb_target() {
            for (path, part) in paths {
                shares.push(PackedPodRequestFraction::new(via, path.pod, part * new_fraction));
            }
        }
    }
    let answered = client.pool.request_fractions().filter(|(open, _)| open.health(backends).answers_next_request());
    answered.for_each(|(open, part)| {
        shares.push(PackedPodRequestFraction::new(target(open.path.via), open.path.pod, part))
    });
    shares.sort_unstable();
    shares
}

/// Returns the ways in which a client's request, stream or next connection attempt can be lost.
fn possible_losses(
    client: &Client,
    streams: bool,
    idempotent: bool,
    now: Time,
    backends: &Backends,
) -> Vec<PodAndLossCause> {
    let mut risks = Vec::new();
    // A long-lived stream that fails to connect tries another pod, so it is lost only if no pod is reachable.
    if !streams || client.connect_outcomes.successes.is_empty() {
        risks.extend(client.connect_outcomes.failures.iter().map(|(risk, _)| *risk));
    }
    for open in &client.pool.open().groups {
        risks.extend(open.health(backends).loss_cause(idempotent).map(|loss| (Some(open.path.pod), loss)));
    }
    if streams || risks.is_empty() && client.stale_conntrack.is_empty() {
        return risks;
    }
    for pod in client.stale_conntrack.misrouting_targets(now) {
        let loss = backends.connect_response(client.location.node(), pod).loss_cause();
        risks.extend(loss.map(|loss| (Some(pod), loss)));
    }
    // The stable sort is the faster one here, because the list consists of runs that are already sorted.
    risks.sort_by_key(loss_sort_key);
    risks.dedup();
    risks
}
