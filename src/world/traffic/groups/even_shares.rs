//! An optimization for workloads with hundreds of healthy pods, so that one pod's change need not touch the others.
//!
//! While all endpoints are healthy, a client sends the same fraction of its requests to each. Its group then stores
//! that one fraction and when each pod was an endpoint (`ClientEndpointHistory`), instead of a fraction for each pod.
//! It goes back to per-pod fractions as soon as any request can fail.

use super::ClientGroup;
use crate::base::Time;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::traffic::Connections;
use crate::world::store::history::Revision;
use crate::world::traffic::clients::client::{Client, ClientLocation};
use crate::world::traffic::numeric::sum_adjacent_duplicates;
use crate::world::traffic::requests::batches::InFlightRequestBatch;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::routing::backends::{Backends, ConnectResponse};
use crate::world::traffic::routing::routing_tables::{EndpointView, RoutingTables};
use crate::world::traffic::routing::target_classes::LbNodesTraversed;
use crate::world::traffic::shares::endpoint_history::{ClientEndpointHistory, EndpointPeriod, EndpointPeriods};
use crate::world::traffic::shares::request_shares::{PodRequestFraction, RequestDistribution};

/// A client with at least this many equally weighted endpoints stores one request fraction for all of them. With fewer,
/// storing a fraction per pod is cheaper, mainly in memory.
const MIN_EVEN_ENDPOINTS: usize = 100;

impl InFlightRequestBatch {
    /// Returns the fraction of this interval's requests that went to or through the pod.
    pub(crate) fn request_fraction_at_pod(&self, pod: PodId, periods: &EndpointPeriods) -> f64 {
        match &self.shares {
            RequestDistribution::PerPod(shares) => {
                shares.iter().filter(|share| share.goes_to_or_via_pod(pod)).map(|share| share.fraction).sum::<f64>()
            }
            RequestDistribution::Even(parts) => {
                let listed =
                    |periods: &Vec<EndpointPeriod>| periods.iter().any(|period| period.contains(self.requests.from));
                parts.iter().zip(&periods.0).filter(|(_, periods)| listed(periods)).map(|(part, _)| part).sum::<f64>()
            }
        }
    }
}

/// Whether the client has at least `MIN_EVEN_ENDPOINTS` endpoints, all healthy and evenly weighted.
fn can_compress(client: &Client, app: AppId, routing: &RoutingTables) -> bool {
    let ClientLocation::Node(node) = client.location else { return false };
    client.connect_outcomes.successes.len() >= MIN_EVEN_ENDPOINTS
        && client.connect_outcomes.failures.is_empty()
        && client.stale_conntrack.is_empty()
        && routing.node_endpoint_view(node, app).is_some_and(EndpointView::spreads_connections_evenly)
}

/// Returns each pod with its fraction of all clients' requests. `per_endpoint_fractions` has, for each client, the
/// fraction that goes to each of its endpoints. `includes_period` selects pods by when they were endpoints.
fn expand_fractions(
    per_endpoint_fractions: &[f64],
    endpoint_sets: &[ClientEndpointHistory],
    includes_period: impl Fn(EndpointPeriod) -> bool,
) -> Vec<PodRequestFraction> {
    let mut all: Vec<(PodId, f64)> = Vec::new();
    for (fraction, endpoint_set) in per_endpoint_fractions.iter().zip(endpoint_sets) {
        all.extend(endpoint_set.pods_where(&includes_period).map(|pod| (pod, *fraction)));
    }
    all.sort_by_key(|(pod, _)| *pod);
    sum_adjacent_duplicates(&mut all);
    all.into_iter()
        .map(|(pod, part)| PodRequestFraction { via: LbNodesTraversed::Direct, proxy_pod: None, pod, fraction: part })
        .collect()
}

impl ClientGroup {
    /// Saves work by storing one request fraction per client instead of one per pod. Does so only if every client
    /// spreads its requests evenly over many healthy endpoints.
    pub(crate) fn try_compress_shares(&mut self, routing: &RoutingTables, backends: &Backends, ctx: &Ctx<'_>) {
        let is_possible = !self.clients.is_empty()
            && self.clients.iter().all(|client| can_compress(client, self.app, routing))
            && self.proxy_tier.is_none()
            && self.addressing.is_none()
            && self.mode == RequestMode::Aggregated
            && ctx.spec.groups[self.id].connections == Connections::New
            && !backends.dns_down
            && !backends.node_local_apps.contains(self.app)
            && !backends.may_return_errors
            && !backends.disables_shortcuts;
        if is_possible {
            let pods = |client: &Client| {
                let reached = client.connect_outcomes.successes.iter().map(|(path, _)| path.pod);
                ClientEndpointHistory::from_pods(reached, ctx.now)
            };
            self.endpoint_sets = self.clients.iter().map(pods).collect();
            self.recompute_even_shares();
        }
    }

    fn recompute_even_shares(&mut self) {
        let clients = self.endpoint_sets.len() as f64;
        let fractions = self.endpoint_sets.iter().map(|endpoint_set| 1.0 / endpoint_set.count as f64 / clients);
        self.shares = RequestDistribution::Even(fractions.collect());
    }

    /// Applies a node's kube-proxy sync without recomputing every pod's share of requests. This works only while
    /// hundreds of healthy pods get equal shares. Returns `false` otherwise, and the caller must then recompute the
    /// group's connection outcomes.
    pub(crate) fn try_incremental_sync(
        &mut self,
        node: NodeId,
        from: Revision,
        to: Revision,
        routing: &RoutingTables,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> bool {
        if self.endpoint_sets.is_empty() {
            return false;
        }
        debug_assert_eq!(self.endpoint_sets.len(), self.clients.len(), "no client comes or goes while shares are even");
        let (Ok(index), app) = (self.find_client(ClientLocation::Node(node)), self.app) else { return false };
        let Some(endpoint_set) = self.endpoint_sets.get_mut(index) else { return false };
        let Some(view) = routing.node_endpoint_view(node, app).filter(|view| view.spreads_connections_evenly()) else {
            return false;
        };
        for pod in ctx.store.endpoints_touched(from, to).filter(|pod| ctx.store.selects(app, *pod)) {
            if !view.has_ready_endpoint(pod) {
                endpoint_set.remove(pod, ctx.now);
            } else if backends.connect_response(Some(node), pod) == ConnectResponse::Accept {
                endpoint_set.insert(pod, ctx.now);
            } else {
                return false;
            }
        }
        let has_enough = endpoint_set.count >= MIN_EVEN_ENDPOINTS;
        if has_enough {
            self.recompute_even_shares();
        }
        has_enough
    }

    /// Whether the clients store one equal request share for all their pods, and can still do so after `pod` changed.
    /// They cannot if `pod` is an endpoint that no longer accepts connections.
    pub(crate) fn stays_even(&self, pod: PodId, backends: &Backends) -> bool {
        let serves = |(client, endpoint_set): (&Client, &ClientEndpointHistory)| {
            !endpoint_set.contains(pod)
                || backends.connect_response(client.location.node(), pod) == ConnectResponse::Accept
        };
        !self.endpoint_sets.is_empty() && self.clients.iter().zip(&self.endpoint_sets).all(serves)
    }

    /// Goes back from storing one equal request share for all pods to storing a share for each pod. Returns `false` if
    /// shares were already stored per pod.
    pub(crate) fn expand_shares(&mut self) -> bool {
        if self.endpoint_sets.is_empty() {
            return false;
        }
        self.shares = RequestDistribution::PerPod(self.pod_fractions().into());
        let endpoint_sets = std::mem::take(&mut self.endpoint_sets);
        for past in &mut self.in_flight_intervals {
            if let RequestDistribution::Even(parts) = &past.shares {
                let shares = expand_fractions(parts, &endpoint_sets, |period| period.contains(past.requests.from));
                past.shares = RequestDistribution::PerPod(shares.into());
            }
        }
        true
    }

    /// Returns each pod with the fraction of this client group's answered requests that it currently gets.
    pub(crate) fn pod_fractions(&self) -> Vec<PodRequestFraction> {
        match &self.shares {
            RequestDistribution::PerPod(shares) => shares.to_vec(),
            RequestDistribution::Even(parts) => {
                expand_fractions(parts, &self.endpoint_sets, EndpointPeriod::is_ongoing)
            }
        }
    }

    pub(crate) fn first_serving_pod(&self) -> Option<PodId> {
        let first_pod = |endpoints: &ClientEndpointHistory| endpoints.pods_where(EndpointPeriod::is_ongoing).next();
        match &self.shares {
            RequestDistribution::PerPod(shares) => shares.first().map(|share| share.pod),
            RequestDistribution::Even(_) => self.endpoint_sets.iter().filter_map(first_pod).min(),
        }
    }

    /// Returns the fraction of answered requests that currently goes to or through the pod.
    pub(crate) fn request_fraction_at_pod(&self, pod: PodId) -> f64 {
        match &self.shares {
            RequestDistribution::PerPod(shares) => {
                shares.iter().filter(|share| share.goes_to_or_via_pod(pod)).map(|share| share.fraction).sum::<f64>()
            }
            RequestDistribution::Even(parts) => {
                let including_pod =
                    parts.iter().zip(&self.endpoint_sets).filter(|(_, endpoints)| endpoints.contains(pod));
                including_pod.map(|(part, _)| part).sum::<f64>()
            }
        }
    }

    /// Whether that fraction is above zero.
    pub(crate) fn sends_to(&self, pod: PodId) -> bool {
        match &self.shares {
            RequestDistribution::PerPod(_) => self.request_fraction_at_pod(pod) > 0.0,
            RequestDistribution::Even(parts) => {
                parts.iter().zip(&self.endpoint_sets).any(|(part, endpoints)| *part > 0.0 && endpoints.contains(pod))
            }
        }
    }

    /// Returns, for each client, the periods during which the pod was one of its endpoints. This history is kept only
    /// while requests are spread evenly over all endpoints; otherwise the result is empty.
    #[inline]
    pub(crate) fn endpoint_periods_of(&self, pod: PodId) -> EndpointPeriods {
        if self.endpoint_sets.is_empty() {
            return EndpointPeriods(Vec::new());
        }
        EndpointPeriods(self.endpoint_sets.iter().map(|endpoint_set| endpoint_set.periods_of(pod).collect()).collect())
    }

    /// Returns the pods that may have requests in flight. Empty unless the clients store one equal request share for
    /// all pods, as they do for hundreds of healthy ones.
    pub(crate) fn even_pods_in_flight(&self) -> impl Iterator<Item = PodId> + '_ {
        let has_requests =
            |period: EndpointPeriod| self.in_flight_intervals.iter().any(|past| period.contains(past.requests.from));
        self.endpoint_sets.iter().flat_map(move |endpoint_set| endpoint_set.pods_where(has_requests))
    }

    /// Removes the pod from the record of recently sent requests, because none of its requests is still in flight.
    pub(crate) fn forget_requests_to(&mut self, pod: PodId, now: Time) {
        self.endpoint_sets.iter_mut().for_each(|endpoint_set| endpoint_set.clear_history_of(pod, now));
        for past in &mut self.in_flight_intervals {
            if let RequestDistribution::PerPod(shares) = &mut past.shares
                && shares.iter().any(|share| share.goes_to_or_via_pod(pod))
            {
                *shares = shares.iter().filter(|share| !share.goes_to_or_via_pod(pod)).copied().collect();
            }
        }
    }

    /// Discards endpoint history from before the oldest request that may be in flight.
    pub(crate) fn prune_endpoint_history(&mut self, now: Time) {
        let oldest = self.in_flight_intervals.iter().map(|past| past.requests.from).min().unwrap_or(now);
        self.endpoint_sets.iter_mut().for_each(|endpoint_set| endpoint_set.prune_history(oldest));
    }
}
