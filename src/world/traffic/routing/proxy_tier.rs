//! Requests that pass through a proxy pod: an ingress controller, or a frontend that calls the workload.
//!
//! The client picks a proxy pod, which picks a backend pod from its own routing table or through its node's kube-proxy
//! rules. The whole path is chosen when the request is sent, and the proxy pod adds its median latency. Both picks are
//! independent for each request, so with Poisson arrivals the request counts per path are exact.

use super::backends::{Backends, ConnectResponse};
use super::connect_outcomes::{ConnectOutcomes, ConnectionPath};
use super::routing_tables::{EndpointView, RoutingTables};
use crate::base::Span;
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::LossCause;
use crate::world::spec::app::RouterSpec;
use crate::world::traffic::clients::client::Client;
use crate::world::traffic::requests::in_flight_outcome::{ConnectionInterruption, InFlightOutcome, RequestStage};
use crate::world::traffic::requests::time_at_risk::PodAndLossCause;
use crate::world::traffic::shares::request_shares::PodRequestFraction;

/// The proxying workload (an ingress controller or frontend) that client requests pass through.
#[derive(Clone, Debug)]
pub(crate) struct ReverseProxyWorkload {
    /// The backend workload that finally answers the requests.
    pub(crate) backend_app: AppId,
    /// Time from sending a request until it reaches the backend pod: two network hops plus the proxying pod's latency.
    pub(crate) delay_to_backend: Span,
    /// For each proxy pod, the probabilities that its connections to the backend succeed or fail. Sorted by pod.
    outcomes_by_proxy_pod: Vec<(PodId, ConnectOutcomes)>,
    /// The ingress controller's routing settings. With `None`, the proxying pods use their nodes' kube-proxy rules.
    router: Option<RouterSpec>,
    /// The clients' request timeout.
    timeout: Span,
}

impl ReverseProxyWorkload {
    pub(crate) fn new(proxy_workload: AppId, backend_workload: AppId, timeout: Span, ctx: &Ctx<'_>) -> Self {
        let app = &ctx.spec.apps[proxy_workload];
        let delay = ctx.spec.timings.network.median();
        Self {
            backend_app: backend_workload,
            delay_to_backend: delay * 2 + app.latency.median(),
            outcomes_by_proxy_pod: Vec::new(),
            router: app.router,
            timeout,
        }
    }

    /// Returns the latency that the ingress or frontend pod adds, compared with one direct network `delay`.
    pub(crate) fn added_latency(&self, delay: Span) -> Span {
        self.delay_to_backend - delay
    }

    /// For each proxy pod that the clients can reach, recomputes whether its connections to the backend succeed.
    pub(crate) fn refresh_connect_outcomes(
        &mut self,
        clients: &[Client],
        group: GroupId,
        backends: &Backends,
        routing: &mut RoutingTables,
        ctx: &Ctx<'_>,
    ) {
        let selectable =
            clients.iter().flat_map(|client| client.connect_outcomes.successes.iter().map(|(path, _)| path.pod));
        let connected = clients.iter().flat_map(|client| client.pool.open().groups.iter().map(|open| open.path.pod));
        let mut proxy_pods: Vec<PodId> = selectable.chain(connected).collect();
        proxy_pods.sort_unstable();
        proxy_pods.dedup();
        // Overwriting the entries reuses their allocations.
        let mut entries = std::mem::take(&mut self.outcomes_by_proxy_pod);
        entries.resize(proxy_pods.len(), (PodId(0), ConnectOutcomes::default()));
        for ((pod, outcomes), proxy_pod) in entries.iter_mut().zip(proxy_pods) {
            *pod = proxy_pod;
            self.recompute(outcomes, proxy_pod, group, backends, routing, ctx);
        }
        self.outcomes_by_proxy_pod = entries;
    }

    fn recompute(
        &self,
        outcomes: &mut ConnectOutcomes,
        proxy_pod: PodId,
        group: GroupId,
        backends: &Backends,
        routing: &mut RoutingTables,
        ctx: &Ctx<'_>,
    ) {
        outcomes.clear();
        let Some(node) = backends.pods[proxy_pod].node() else {
            return outcomes.failures.push(((Some(proxy_pod), LossCause::BlackHole), 1.0));
        };
        let Some(router) = &self.router else {
            routing.track_proxy_rules(node, self.backend_app, group, ctx);
            return outcomes.recompute_on_node(node, self.backend_app, routing, backends);
        };
        let view = routing.track_ingress_routes(proxy_pod, self.backend_app, group, ctx);
        if view.has_synced_endpoints() {
            let set = |pod| backends.pods[pod].replica_set;
            let add = |pod, part| outcomes.add_path(ConnectionPath { via: Some(node), pod }, part, backends);
            view.for_each_endpoint_share(|_| true, set, add);
        }
        if !outcomes.failures.is_empty() {
            *outcomes = outcomes_with_retries(node, view, router, self.timeout, backends);
        } else if outcomes.successes.is_empty() {
            // The controller answers with 503, as it does before its first sync.
            outcomes.failures.push(((Some(proxy_pod), LossCause::NoEndpoint), 1.0));
        }
    }

    /// Whether the clients of both reach the same proxy pods.
    pub(crate) fn has_pods_of(&self, other: &ReverseProxyWorkload) -> bool {
        let pod = |(pod, _): &(PodId, ConnectOutcomes)| *pod;
        self.outcomes_by_proxy_pod.iter().map(pod).eq(other.outcomes_by_proxy_pod.iter().map(pod))
    }

    pub(crate) fn retries_hide_failures(&self) -> bool {
        self.outcomes_by_proxy_pod.iter().any(|(_, outcomes)| outcomes.retries_hide_failures)
    }

    pub(crate) fn connect_outcomes_of(&self, proxy_pod: PodId) -> Option<&ConnectOutcomes> {
        let index = self.outcomes_by_proxy_pod.binary_search_by_key(&proxy_pod, |(pod, _)| *pod).ok()?;
        Some(&self.outcomes_by_proxy_pod[index].1)
    }

    pub(crate) fn routes_to_backend(&self, pod: PodId) -> bool {
        self.outcomes_by_proxy_pod.iter().any(|(_, outcomes)| outcomes.can_route_to(pod))
    }

    /// Converts the fractions of requests that reach each proxy pod into the fractions that reach each backend pod.
    /// Also returns the fractions that the proxy pods fail to forward.
    pub(crate) fn forward_shares(
        &self,
        shares: &[PodRequestFraction],
    ) -> (Vec<PodRequestFraction>, Vec<(PodAndLossCause, f64)>) {
        let paths = self.outcomes_by_proxy_pod.iter().map(|(_, outcomes)| outcomes.successes.len()).sum();
        let mut onward = Vec::with_capacity(paths);
        let mut lost = Vec::new();
        for share in shares {
            let Some(outcomes) = self.connect_outcomes_of(share.pod) else { continue };
            onward.extend(outcomes.successes.iter().map(|(path, part)| PodRequestFraction {
                via: share.via,
                proxy_pod: Some(share.pod),
                pod: path.pod,
                fraction: share.fraction * part,
            }));
            lost.extend(outcomes.failures.iter().map(|(risk, part)| (*risk, share.fraction * part)));
        }
        (onward, lost)
    }

    /// Returns the outcome for proxied requests when a backend pod shuts down or fails. A router with retries enabled
    /// tries another backend, but retries non-idempotent requests only if they were not yet sent. Source: nginx
    /// `proxy_next_upstream error timeout`.
    pub(crate) fn outcome_of_backend_failure(
        &self,
        interruption: ConnectionInterruption,
        stage: RequestStage,
        idempotent: bool,
    ) -> InFlightOutcome {
        use ConnectionInterruption::{
            AnnounceClose, BlackHole, CloseAnnounced, CloseListener, FailRequests, ResetConnections,
        };
        use InFlightOutcome::{Lost, Resent, Unaffected};
        use RequestStage::{InTransit, ListenBacklog, Processing};
        let retries = self.router.as_ref().is_some_and(|router| router.next_tries > 0);
        let resends = self.router.as_ref().is_some_and(|router| router.resends);
        let keeps_alive = self.router.as_ref().is_some_and(|router| router.keeps);
        match (interruption, stage) {
            (BlackHole, InTransit | Processing | ListenBacklog(_)) => Lost(LossCause::BlackHole),
            (AnnounceClose, InTransit | Processing | ListenBacklog(_))
            | (FailRequests, InTransit | ListenBacklog(_)) => Unaffected,
            (FailRequests, Processing) => Lost(LossCause::ServerError),
            (CloseListener | CloseAnnounced, Processing) => Unaffected,
            (CloseListener | CloseAnnounced, ListenBacklog(_)) if keeps_alive => Unaffected,
            (ResetConnections | CloseListener | CloseAnnounced, InTransit) if !keeps_alive && retries => Resent,
            (ResetConnections | CloseListener | CloseAnnounced, InTransit) if !keeps_alive => Lost(LossCause::Refused),
            (ResetConnections | CloseListener | CloseAnnounced, InTransit | Processing | ListenBacklog(_)) => {
                if retries && idempotent && resends { Resent } else { Lost(LossCause::Reset) }
            }
        }
    }
}

/// Returns the success and failure probabilities of an ingress controller's backend connections. It picks the canary or
/// stable pods by weight, then a random pod, and retries only within that set. Source: ingress-nginx `balancer.lua`,
/// which keeps a request's backend across retries.
fn outcomes_with_retries(
    node: NodeId,
    view: &EndpointView,
    router: &RouterSpec,
    timeout: Span,
    backends: &Backends,
) -> ConnectOutcomes {
    let mut outcomes = ConnectOutcomes::default();
    let groups = view.weighted_pod_groups(|_| true, |pod| backends.pods[pod].replica_set);
    let via = Some(node);
    let max_timeouts = timeout.as_nanos().saturating_sub(1) / router.connect_timeout.as_nanos().max(1);
    for (share, pods) in groups {
        let with = |wanted: ConnectResponse| -> Vec<PodId> {
            pods.iter().filter(|pod| backends.connect_response(via, **pod) == wanted).copied().collect()
        };
        let (good, refusing, silent) =
            (with(ConnectResponse::Accept), with(ConnectResponse::Refuse), with(ConnectResponse::DropPackets));
        let pod_counts = [good.len(), refusing.len(), silent.len()];
        let (refused, timed_out) = ingress_failure_odds(pod_counts, router.next_tries.saturating_add(1), max_timeouts);
        let served = (1.0 - refused - timed_out).max(0.0);
        let per_pod = |all: f64, pods: &[PodId]| share * all / pods.len().max(1) as f64;
        outcomes.successes.extend(good.iter().map(|pod| (ConnectionPath { via, pod: *pod }, per_pod(served, &good))));
        let mut lose = |pods: &[PodId], loss, all| {
            let failures = pods.iter().filter(|_| all > 0.0).map(|pod| ((Some(*pod), loss), per_pod(all, pods)));
            outcomes.failures.extend(failures);
            outcomes.retries_hide_failures |= all <= 0.0 && !pods.is_empty();
        };
        lose(&refusing, LossCause::Refused, refused);
        lose(&silent, LossCause::BlackHole, timed_out);
    }
    outcomes
}

/// Returns the probabilities that a request is finally refused and that it times out, given the numbers of healthy,
/// refusing and unresponsive pods. The router tries up to `tries` distinct pods, and the client can wait through
/// `max_timeouts` connect timeouts.
fn ingress_failure_odds([good, refusing, silent]: [usize; 3], tries: u32, max_timeouts: u64) -> (f64, f64) {
    let (mut refused, mut timed_out) = (0.0, 0.0);
    // Element n is the probability that all connection attempts so far have failed, n of them by timing out.
    let mut all_failed = vec![1.0];
    for tried in 0..(tries as usize).min(refusing + silent) {
        let left = good + refusing + silent - tried;
        let is_last_try = tried + 1 == tries as usize || left == 1;
        let mut next = vec![0.0; all_failed.len() + 1];
        for (timeouts, chance) in all_failed.into_iter().enumerate() {
            let part = |pods: usize, tried_pods: usize| chance * (pods.saturating_sub(tried_pods) as f64 / left as f64);
            let (refuse, time_out) = (part(refusing, tried - timeouts), part(silent, timeouts));
            let given_up = is_last_try || timeouts as u64 >= max_timeouts;
            *(if is_last_try { &mut refused } else { &mut next[timeouts] }) += refuse;
            *(if given_up { &mut timed_out } else { &mut next[timeouts + 1] }) += time_out;
        }
        all_failed = next;
    }
    (refused, timed_out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retrying_router_loses_a_request_only_if_all_attempts_fail() {
        assert_eq!(ingress_failure_odds([3, 1, 0], 1, 0), (0.25, 0.0));
        assert_eq!(ingress_failure_odds([3, 1, 0], 2, 0), (0.0, 0.0));
        assert_eq!(ingress_failure_odds([2, 2, 0], 2, 0), (0.5 * (1.0 / 3.0), 0.0));
        assert_eq!(ingress_failure_odds([0, 2, 0], 3, 0), (1.0, 0.0));
    }

    #[test]
    fn an_unresponsive_pod_costs_a_connect_timeout_and_can_time_the_client_out() {
        assert_eq!(ingress_failure_odds([3, 0, 1], 3, 0), (0.0, 0.25));
        assert_eq!(ingress_failure_odds([3, 0, 1], 3, 1), (0.0, 0.0));
    }

    #[test]
    fn loss_probabilities_stay_cheap_for_a_thousand_pods_and_attempts() {
        // A third of the 3,000 pods are healthy, so 2,000 tries almost surely reach one of them.
        let (refused, timed_out) = ingress_failure_odds([1_000, 1_000, 1_000], 2_000, 10_000);
        assert!(refused + timed_out < 1e-9, "{refused} {timed_out}");
        let (refused, timed_out) = ingress_failure_odds([0, 500, 500], 1_000, 10_000);
        assert!((refused - 0.5).abs() < 1e-9 && (timed_out - 0.5).abs() < 1e-9, "{refused} {timed_out}");
    }
}
