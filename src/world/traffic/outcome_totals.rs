//! Sums the outcome probabilities of a group's clients incrementally, so a change to one client updates only its part.
//!
//! Values are counted by their exact bit pattern, so the sums do not depend on the order or number of updates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::backends::{Backends, ConnectResponse};
use super::connections::ConnectionHealth;
use super::groups::{Client, ClientLocation};
use super::mode::RequestMode;
use super::request_shares::{PackedRequestShare, RequestShare, RequestShareMultiset};
use super::target_classes::LbEntryTarget;
use super::time_at_risk::{LossRisk, loss_risk_sort_key};
use crate::base::Time;
use crate::world::ids::NodeId;
use crate::world::messages::fact::LossCause;

/// One client's probabilities of request success and loss, which are summed into `ClientOutcomeTotals`.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ClientRequestOutcomes {
    /// The distribution of the client's answered requests over pods, sorted.
    request_shares: Vec<PackedRequestShare>,
    /// The failure probabilities of the client's new connections. Empty if they change with each request or over time.
    failures: Vec<(LossRisk, f64)>,
    risks: Vec<LossRisk>,
    all_requests_fail: bool,
    can_connect: bool,
    /// Whether the client's probability of losing a request changes with each request or over time. If so, it must be
    /// recomputed for every time interval.
    has_changing_odds: bool,
    /// Whether the client is reopening connections with no risk of losing a request. Its pool is then updated lazily,
    /// only when another change affects it.
    pub(super) is_refilling_pool: bool,
}

/// The probabilities that requests succeed or are lost, summed over a group of identical clients.
#[derive(Clone, Debug, Default)]
pub(super) struct ClientOutcomeTotals {
    shares: RequestShareMultiset,
    failure_counts: BTreeMap<(LossRisk, u64), u64>,
    risk_counts: BTreeMap<LossRisk, u64>,
    failing_client_count: usize,
    connectable_client_count: usize,
    changing_clients: BTreeSet<ClientLocation>,
    refilling_clients: BTreeSet<ClientLocation>,
}

impl ClientRequestOutcomes {
    /// Computes what one client contributes to its group's summed outcome probabilities, from its current state.
    pub(super) fn from_client(
        client: &Client,
        mode: RequestMode,
        idempotent: bool,
        now: Time,
        backends: &Backends,
    ) -> ClientRequestOutcomes {
        let holes = |((pod, loss), _): &(LossRisk, f64)| pod.is_some() && *loss == LossCause::BlackHole;
        let from_node = client.location.node().is_some();
        let has_stale = !client.stale_conntrack.is_empty();
        let leaves = from_node && client.connect_outcomes.failures.iter().any(holes);
        let streams = mode == RequestMode::Streams;
        let moves = !streams && !client.pool.is_full_and_healthy(backends);
        let safe =
            client.connect_outcomes.failures.is_empty() && !has_stale && !client.pool.has_broken_connection(backends);
        let refills = moves && safe;
        let restless = has_stale || leaves || moves && !safe;
        ClientRequestOutcomes {
            request_shares: request_shares_by_pod(client, backends),
            failures: if restless || safe { Vec::new() } else { client.connect_outcomes.failures.clone() },
            risks: client_loss_risks(client, streams, idempotent, now, backends),
            all_requests_fail: client.connect_outcomes.successes.is_empty()
                && !client.pool.has_live_connection(backends),
            can_connect: !client.connect_outcomes.successes.is_empty(),
            has_changing_odds: restless && !streams,
            is_refilling_pool: refills,
        }
    }
}

fn request_shares_by_pod(client: &Client, backends: &Backends) -> Vec<PackedRequestShare> {
    let target = |via: Option<NodeId>| {
        via.filter(|_| client.location == ClientLocation::Outside).map_or(LbEntryTarget::Direct, LbEntryTarget::Node)
    };
    let picked = client.pool.new_connection_fraction();
    let new = if picked > 0.0 { client.connect_outcomes.successes.len() } else { 0 };
    let mut flows: Vec<PackedRequestShare> = Vec::with_capacity(new + client.pool.open.len());
    if picked > 0.0 {
        for (via, paths) in client.connect_outcomes.successes_by_entry_target() {
            flows.extend(paths.iter().map(|(path, part)| PackedRequestShare::new(via, path.pod, part * picked)));
        }
    }
    let answered = client
        .pool
        .request_fractions()
        .filter(|(open, _)| matches!(open.health(backends), ConnectionHealth::Live | ConnectionHealth::CloseAnnounced));
    answered.for_each(|(open, part)| flows.push(PackedRequestShare::new(target(open.path.via), open.path.pod, part)));
    flows.sort_unstable();
    flows
}

/// Returns the ways in which a client's request, stream or next connection attempt can be lost.
fn client_loss_risks(
    client: &Client,
    streams: bool,
    idempotent: bool,
    now: Time,
    backends: &Backends,
) -> Vec<LossRisk> {
    let mut risks = Vec::new();
    // A stream that fails to connect retries another pod, so failed connects can lose it only if no pod is reachable.
    if !streams || client.connect_outcomes.successes.is_empty() {
        risks.extend(client.connect_outcomes.failures.iter().map(|(risk, _)| *risk));
    }
    for open in &client.pool.open {
        match open.health(backends) {
            ConnectionHealth::Live | ConnectionHealth::CloseAnnounced => {}
            ConnectionHealth::Unresponsive => risks.push((Some(open.path.pod), LossCause::BlackHole)),
            ConnectionHealth::Reset if idempotent => {}
            ConnectionHealth::Reset => risks.push((Some(open.path.pod), LossCause::Reset)),
        }
    }
    if streams || risks.is_empty() && client.stale_conntrack.is_empty() {
        return risks;
    }
    for pod in client.stale_conntrack.misroute_targets(now) {
        match backends.connect_response(client.location.node(), pod) {
            ConnectResponse::Accept => {}
            ConnectResponse::Refuse => risks.push((Some(pod), LossCause::Refused)),
            ConnectResponse::DropPackets => risks.push((Some(pod), LossCause::BlackHole)),
        }
    }
    // Use the stable sort: it is fast here, because `risks` is a concatenation of already sorted lists.
    risks.sort_by_key(loss_risk_sort_key);
    risks.dedup();
    risks
}

impl ClientOutcomeTotals {
    pub(super) fn replace_client(
        &mut self,
        location: ClientLocation,
        old: &ClientRequestOutcomes,
        new: &ClientRequestOutcomes,
    ) {
        if old != new {
            self.shares.replace(&old.request_shares, &new.request_shares);
            self.subtract_client_failure_counts(location, old);
            self.add_client(location, new);
        }
    }
    fn add_client(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomes) {
        for (risk, share) in &contribution.failures {
            *self.failure_counts.entry((*risk, share.to_bits())).or_default() += 1;
        }
        for risk in &contribution.risks {
            *self.risk_counts.entry(*risk).or_default() += 1;
        }
        self.failing_client_count += usize::from(contribution.all_requests_fail);
        self.connectable_client_count += usize::from(contribution.can_connect);
        if contribution.has_changing_odds {
            self.changing_clients.insert(location);
        }
        if contribution.is_refilling_pool {
            self.refilling_clients.insert(location);
        }
    }
    pub(super) fn remove_client(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomes) {
        self.shares.replace(&contribution.request_shares, &[]);
        self.subtract_client_failure_counts(location, contribution);
    }
    fn subtract_client_failure_counts(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomes) {
        for (risk, share) in &contribution.failures {
            decrement_count(&mut self.failure_counts, &(*risk, share.to_bits()));
        }
        for risk in &contribution.risks {
            decrement_count(&mut self.risk_counts, risk);
        }
        self.failing_client_count -= usize::from(contribution.all_requests_fail);
        self.connectable_client_count -= usize::from(contribution.can_connect);
        if contribution.has_changing_odds {
            self.changing_clients.remove(&location);
        }
        if contribution.is_refilling_pool {
            self.refilling_clients.remove(&location);
        }
    }

    /// Whether sending requests can change no client's state, such as its connection pool.
    pub(super) fn is_unchanged_by_requests(&self) -> bool {
        self.changing_clients.is_empty() && self.refilling_clients.is_empty()
    }
    pub(super) fn connections_always_succeed(&self) -> bool {
        self.failure_counts.is_empty() && self.changing_clients.is_empty()
    }
    /// Returns the clients whose chances of losing a request change with each request or over time, sorted.
    #[inline]
    pub(super) fn clients_with_varying_outcomes(&self) -> Vec<ClientLocation> {
        if self.changing_clients.is_empty() { Vec::new() } else { self.changing_clients.iter().copied().collect() }
    }
    /// Returns the clients that are reopening connections and are affected by a change on node `changed_node` (`None`:
    /// anywhere).
    pub(super) fn clients_reopening_connections(&self, changed_node: Option<NodeId>) -> Vec<ClientLocation> {
        let due = |location: &ClientLocation| location.is_affected_by(changed_node);
        match changed_node {
            Some(node) if self.refilling_clients.contains(&ClientLocation::Node(node)) => {
                vec![ClientLocation::Node(node)]
            }
            Some(_) if matches!(self.refilling_clients.first(), Some(ClientLocation::Node(_))) => Vec::new(),
            Some(_) | None => self.refilling_clients.iter().copied().filter(due).collect(),
        }
    }
    /// Returns the connection failure probabilities, summed over all clients except those whose outcomes change with
    /// each request or over time.
    pub(super) fn connect_failure_probabilities(&self) -> impl Iterator<Item = (LossRisk, f64)> + '_ {
        self.failure_counts.iter().map(|((risk, share), count)| (*risk, f64::from_bits(*share) * *count as f64))
    }
    pub(super) fn loss_risks(&self) -> Vec<LossRisk> {
        if self.risk_counts.is_empty() { Vec::new() } else { self.risk_counts.keys().copied().collect() }
    }
    /// Whether every request fails for all `clients` clients. Returns `false` if there are none.
    pub(super) fn all_clients_fail(&self, clients: usize) -> bool {
        clients > 0 && self.failing_client_count == clients
    }
    pub(super) fn any_client_can_connect(&self) -> bool {
        self.connectable_client_count > 0
    }
    /// Returns the distribution of answered requests by load balancer target and pod. The fractions sum to 1.
    pub(super) fn request_shares(&mut self) -> Arc<[RequestShare]> {
        self.shares.request_shares()
    }
}

fn decrement_count<K: Ord>(counts: &mut BTreeMap<K, u64>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
