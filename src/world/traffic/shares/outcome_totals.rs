//! Sums the success and loss probabilities of a group's clients, so that a change to one client updates only its part.
//!
//! Each distinct probability is stored with its number of occurrences. Rounding therefore does not depend on the order
//! or number of updates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::request_shares::{ClientCountsByPodRequestFraction, PackedPodRequestFraction, PodRequestFraction};
use crate::world::ids::NodeId;
use crate::world::traffic::clients::client::{Client, ClientLocation, ClientRequestOutcomeProbabilities};
use crate::world::traffic::requests::time_at_risk::PodAndLossCause;

/// The probabilities that requests succeed or are lost, summed over a group of identical clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientOutcomeTotals {
    shares: ClientCountsByPodRequestFraction,
    failure_counts: BTreeMap<(PodAndLossCause, u64), u64>,
    risk_counts: BTreeMap<PodAndLossCause, u64>,
    failing_client_count: usize,
    connectable_client_count: usize,
    changing_clients: BTreeSet<ClientLocation>,
    refilling_clients: BTreeSet<ClientLocation>,
}

impl ClientOutcomeTotals {
    pub(crate) fn replace_client(
        &mut self,
        location: ClientLocation,
        old: &ClientRequestOutcomeProbabilities,
        new: &ClientRequestOutcomeProbabilities,
    ) {
        if old != new {
            self.shares.replace(&old.request_shares, &new.request_shares);
            self.subtract_failures(location, old);
            self.add_client(location, new);
        }
    }
    /// Like `replace_client`, if only the client's distribution of requests over pods has changed.
    pub(crate) fn replace_shares(&mut self, old: &[PackedPodRequestFraction], new: &[PackedPodRequestFraction]) {
        self.shares.replace(old, new);
    }
    /// Takes over the distribution of requests of a group with the same clients.
    pub(crate) fn copy_shares(&mut self, other: &ClientOutcomeTotals) {
        self.shares.copy(&other.shares);
    }
    fn add_client(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomeProbabilities) {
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
    pub(crate) fn remove_client(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomeProbabilities) {
        self.shares.replace(&contribution.request_shares, &[]);
        self.subtract_failures(location, contribution);
    }
    fn subtract_failures(&mut self, location: ClientLocation, contribution: &ClientRequestOutcomeProbabilities) {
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

    /// Whether further requests would leave every client unchanged, including its connection pool.
    pub(crate) fn is_stable(&self) -> bool {
        self.changing_clients.is_empty() && self.refilling_clients.is_empty()
    }
    pub(crate) fn connections_always_succeed(&self) -> bool {
        self.failure_counts.is_empty() && self.changing_clients.is_empty()
    }
    /// Returns the clients whose chances of losing a request change with each request or over time, sorted.
    #[inline]
    pub(crate) fn changing_clients(&self) -> Vec<ClientLocation> {
        if self.changing_clients.is_empty() { Vec::new() } else { self.changing_clients.iter().copied().collect() }
    }
    /// Returns the clients that are reopening connections and are affected by a change on node `changed_node` (`None`:
    /// anywhere).
    pub(crate) fn refilling_clients(&self, changed_node: Option<NodeId>) -> Vec<ClientLocation> {
        let due = |location: &ClientLocation| location.is_affected_by(changed_node);
        match changed_node {
            Some(node) if self.refilling_clients.contains(&ClientLocation::Node(node)) => {
                vec![ClientLocation::Node(node)]
            }
            Some(_) if matches!(self.refilling_clients.first(), Some(ClientLocation::Node(_))) => Vec::new(),
            Some(_) | None => self.refilling_clients.iter().copied().filter(due).collect(),
        }
    }
    /// Returns each way in which a new connection fails, with its probability summed over the clients. Leaves out the
    /// clients that `changing_clients` returns.
    pub(crate) fn connect_failures(&self) -> impl Iterator<Item = (PodAndLossCause, f64)> + '_ {
        self.failure_counts.iter().map(|((risk, share), count)| (*risk, f64::from_bits(*share) * *count as f64))
    }
    pub(crate) fn possible_loss_causes(&self) -> Vec<PodAndLossCause> {
        if self.risk_counts.is_empty() { Vec::new() } else { self.risk_counts.keys().copied().collect() }
    }
    /// Whether every request fails for all `clients` clients. Returns `false` if there are none.
    pub(crate) fn all_clients_fail(&self, clients: usize) -> bool {
        clients > 0 && self.failing_client_count == clients
    }
    pub(crate) fn any_client_can_connect(&self) -> bool {
        self.connectable_client_count > 0
    }
    pub(crate) fn request_shares(&mut self) -> Arc<[PodRequestFraction]> {
        self.shares.request_shares()
    }

    pub(crate) fn audit(&self, clients: &[Client]) {
        let mut sum = ClientOutcomeTotals::default();
        for client in clients {
            sum.add_client(client.location, &client.contribution);
        }
        debug_assert!(
            self.failure_counts == sum.failure_counts
                && self.risk_counts == sum.risk_counts
                && self.failing_client_count == sum.failing_client_count
                && self.connectable_client_count == sum.connectable_client_count,
            "a group's chances of failure are the sum of its clients'"
        );
        debug_assert!(
            self.changing_clients == sum.changing_clients && self.refilling_clients == sum.refilling_clients,
            "a group lists exactly the clients whose odds change or whose pool refills"
        );
    }
}

fn decrement_count<K: Ord>(counts: &mut BTreeMap<K, u64>, key: &K) {
    debug_assert!(counts.contains_key(key), "a client's failures are subtracted exactly as they were added");
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
