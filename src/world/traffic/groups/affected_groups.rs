//! Decides whether a change to a pod, node or kube-proxy rule can affect a client group. Unaffected groups are skipped.

use super::ClientGroup;
use crate::base::{IdSet, Time};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::traffic::{ClientPlacement, Connections};
use crate::world::traffic::requests::batches::InFlightRequestBatch;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::target_classes::{EquivalentLbNodeSetSnapshot, LbNodesTraversed};
use crate::world::traffic::shares::endpoint_history::EndpointPeriods;
use crate::world::traffic::shares::request_shares::RequestDistribution;

/// While no connection can fail, a load balancer's shares are recomputed only once the number of nodes that forward in
/// some way has changed by one part in this many. Up to this many nodes, that is after every change. An estimate.
const TARGET_COUNT_RESOLUTION: u32 = 8;

impl ClientGroup {
    /// Whether a change to the pod can affect these clients: they use DNS, can reach it, or recently sent to it.
    pub(crate) fn is_affected_by_pod(&self, pod: PodId) -> bool {
        if self.addressing.is_some() || self.can_reach_pod(pod) {
            return true;
        }
        let periods = self.endpoint_periods_of(pod);
        self.in_flight_intervals.iter().any(|past| self.batch_has_requests_to(past, pod, &periods))
    }
    /// Whether these clients' chances of losing a request depend only on the endpoints in their kube-proxy rules. If
    /// so, the chances need no recomputing until those endpoints change.
    pub(crate) fn depends_only_on_endpoints(&self, ctx: &Ctx<'_>) -> bool {
        // A proxy pod has routes of its own, single requests change their pools, and even shares need every sync.
        let is_plain =
            self.proxy_tier.is_none() && self.mode == RequestMode::Aggregated && self.endpoint_sets.is_empty();
        // External clients also depend on the load balancer's targets.
        let is_inside = ctx.spec.groups[self.id].place != ClientPlacement::Outside;
        is_plain
            && is_inside
            // DNS queries and cached pod addresses have state that outlasts the rules.
            && self.addressing.is_none()
            // Stale conntrack entries expire, and requests replace missing or broken connections.
            && self.outcome_totals.is_stable()
            // At the start of a run, recomputing also opens the initial connections.
            && self.counted_until > Time::ZERO
            // Changed totals have yet to reach the time at risk and the longest outage.
            && !self.outcome_totals_changed
            // With `internalTrafficPolicy: Local`, it also matters which node each endpoint is on.
            && !ctx.spec.apps[self.app].is_node_local
    }
    /// Whether an ingress controller's sync of other routes leaves these clients' outcomes as they are. Call it after
    /// counting their requests, which can change a connection pool.
    pub(crate) fn ignores_other_routes(&self, backends: &Backends, ctx: &Ctx<'_>) -> bool {
        let is_plain = self.mode == RequestMode::Aggregated && self.addressing.is_none();
        is_plain
            && ctx.spec.groups[self.id].place == ClientPlacement::Outside
            // A sync is also when a group notices that the counted nodes have changed.
            && !backends.aggregated.contains(self.app)
            && self.is_healthy()
            && self.outcome_totals.is_stable()
            && self.counted_until > Time::ZERO
            && !self.outcome_totals_changed
            && !backends.may_return_errors
            && !backends.disables_shortcuts
    }
    /// Whether a kube-proxy sync affects these clients only by changing where load balancer target nodes forward. True
    /// for external clients that open a connection per request, unless their requests are simulated one by one, pass
    /// through a proxy pod, or avoid a failing pod only through load balancer retries.
    pub(crate) fn sync_affects_only_lb(&self, ctx: &Ctx<'_>) -> bool {
        let spec = &ctx.spec.groups[self.id];
        let is_plain =
            self.proxy_tier.is_none() && self.mode == RequestMode::Aggregated && spec.connections == Connections::New;
        is_plain
            && spec.place == ClientPlacement::Outside
            && self.clients.iter().all(|client| !client.connect_outcomes.retries_hide_failures)
    }
    /// Whether these external clients can keep their outcomes after one target node has changed: no connection can
    /// fail, and about as many nodes forward in each way as before. Otherwise an endpoint change would cost one
    /// recomputation per node.
    pub(crate) fn tolerates_target_change(&self, backends: &Backends, ctx: &Ctx<'_>) -> bool {
        let (Some(before), Some(now)) = (&self.target_classes, backends.balancer_targets(self.app)) else {
            return false;
        };
        let mut now = now.equivalent_lb_node_sets();
        let is_close = |old: &EquivalentLbNodeSetSnapshot| {
            now.next().is_some_and(|(id, new)| {
                id == old.id && new.node_count.abs_diff(old.followed) * TARGET_COUNT_RESOLUTION < old.followed
            })
        };
        self.outcome_totals.connections_always_succeed()
            && self.downstream_losses.is_empty()
            && self.sync_affects_only_lb(ctx)
            && before.iter().all(is_close)
            && now.next().is_none()
    }
    /// Whether a change to a node's power or link can interrupt or affect these clients. `hosted` are the workloads
    /// with pods on it. Unlike [`Self::is_affected_by_host`], needs no up-to-date request counts.
    pub(crate) fn may_involve_node(
        &self,
        node: NodeId,
        hosted: &IdSet<AppId>,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> bool {
        let has_clients = match ctx.spec.groups[self.id].place {
            ClientPlacement::Outside => true,
            ClientPlacement::Pool(pool) => backends.is_in_pool(node, pool),
            ClientPlacement::App(app) => hosted.contains(app),
        };
        has_clients
            || self.sends_requests_to_any(hosted)
            || self.proxy_tier.is_some()
            || self.mode != RequestMode::Aggregated
    }
    /// Whether these clients run in pods, and none of those is on `node` any more.
    pub(crate) fn has_left(&self, node: NodeId, ctx: &Ctx<'_>) -> bool {
        matches!(ctx.spec.groups[self.id].place, ClientPlacement::App(_))
            && self.clients.iter().all(|client| client.location.node() != Some(node))
    }
    pub(crate) fn can_reach_pod(&self, pod: PodId) -> bool {
        if !self.endpoint_sets.is_empty() {
            return self.sends_to(pod);
        }
        self.clients.iter().any(|client| {
            client.connect_outcomes.can_route_to(pod)
                || client.pool.open().groups.iter().any(|open| open.path.pod == pod)
                || client.stale_conntrack.has_entry_for_pod(pod)
        }) || self.proxy_tier.as_ref().is_some_and(|tier| tier.routes_to_backend(pod))
            || self.single_requests.any_in_flight_at_pod(pod)
    }
    /// Whether any request in the batch `interval` went to or through the pod. If requests pass no proxy pod and no
    /// load balancer node, the batch's pod list is sorted, so a binary search is used.
    fn batch_has_requests_to(&self, interval: &InFlightRequestBatch, pod: PodId, periods: &EndpointPeriods) -> bool {
        match &interval.shares {
            RequestDistribution::PerPod(shares) => {
                match self.proxy_tier.is_none() && shares.last().is_some_and(|it| it.via == LbNodesTraversed::Direct) {
                    true => shares.binary_search_by_key(&pod, |share| share.pod).is_ok(),
                    false => shares.iter().any(|share| share.goes_to_or_via_pod(pod)),
                }
            }
            RequestDistribution::Even(_) => interval.request_fraction_at_pod(pod, periods) > 0.0,
        }
    }
    /// Whether a change to a node's power or network link can affect this client group's requests. `pods` are the pods
    /// on that node, and `hosted_workloads` are their workloads.
    pub(crate) fn is_affected_by_host(
        &self,
        node: NodeId,
        pods: &[PodId],
        hosted_workloads: &IdSet<AppId>,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> bool {
        let affects_clients = match ctx.spec.groups[self.id].place {
            ClientPlacement::Outside => true,
            ClientPlacement::Pool(pool) => backends.is_in_pool(node, pool),
            ClientPlacement::App(app) => {
                hosted_workloads.contains(app) && self.clients.iter().any(|client| client.location.node() == Some(node))
            }
        };
        let gets_requests =
            |pod: &PodId| self.sends_requests_to(backends.workload_of(*pod)) && self.is_affected_by_pod(*pod);
        affects_clients
            || self.proxy_tier.is_some()
            || self.mode == RequestMode::Streams
            || self.sends_requests_to_any(hosted_workloads) && pods.iter().any(gets_requests)
    }
}
