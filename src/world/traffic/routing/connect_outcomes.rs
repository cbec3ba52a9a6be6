//! Endpoint selection: the possible outcomes of a client's new connection and their probabilities.

use std::borrow::Cow;
use std::sync::Arc;

use super::backends::{Backends, ConnectResponse};
use super::routing_tables::RoutingTables;
use super::target_classes::{EquivalentLbNodeSetSnapshot, LbNodeForwarding, LbNodesTraversed};
use crate::base::Span;
use crate::world::ids::{AppId, NodeId, PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::LossCause;
use crate::world::spec::app::ExternalPolicy;
use crate::world::tables::targets::LbTarget;
use crate::world::traffic::numeric::sum_adjacent_duplicates;
use crate::world::traffic::requests::time_at_risk::{PodAndLossCause, loss_sort_key};

/// The route of a connection: the destination pod, and the node whose kube-proxy rules forward it (`None` if direct).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectionPath {
    pub(crate) via: Option<NodeId>,
    pub(crate) pod: PodId,
}

impl ConnectionPath {
    pub(crate) fn goes_through_lb_target(&self, target: LbTarget) -> bool {
        match target {
            LbTarget::Node(node) => self.via == Some(node),
            LbTarget::Pod(pod) => self.via.is_none() && self.pod == pod,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ConnectFailureOdds {
    pub(crate) refused: f64,
    pub(crate) timed_out: f64,
}

/// The probabilities of each outcome of a new connection. They sum to 1.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectOutcomes {
    /// Paths on which the connection succeeds, with their probabilities.
    pub(crate) successes: Vec<(ConnectionPath, f64)>,
    /// Ways in which the connection fails, with their probabilities.
    pub(crate) failures: Vec<(PodAndLossCause, f64)>,
    /// Whether some pod fails connections but is missing from `failures`, because a retry always succeeds.
    pub(crate) retries_hide_failures: bool,
    /// Set for load balancer traffic: the workload, and its target nodes grouped by the pods that they forward to.
    /// `successes` then has one entry per group and pod, instead of one per node and pod.
    target_classes: Option<(AppId, Arc<[EquivalentLbNodeSetSnapshot]>)>,
}

impl ConnectOutcomes {
    pub(crate) fn clear(&mut self) {
        self.successes.clear();
        self.failures.clear();
        self.retries_hide_failures = false;
        self.target_classes = None;
    }
    /// Becomes a copy of `other`, if neither has failures, and keeps its allocation.
    pub(crate) fn copy_successes(&mut self, other: &ConnectOutcomes) {
        self.successes.clone_from(&other.successes);
        self.target_classes.clone_from(&other.target_classes);
    }
    pub(crate) fn always_failing(risk: PodAndLossCause) -> ConnectOutcomes {
        ConnectOutcomes { failures: vec![(risk, 1.0)], ..ConnectOutcomes::default() }
    }
    /// Computes the outcome probabilities for a client that connects through a node's kube-proxy rules.
    /// Overwrites `self` to reuse its allocations.
    pub(crate) fn recompute_on_node(&mut self, node: NodeId, app: AppId, routing: &RoutingTables, backends: &Backends) {
        self.successes.clear();
        self.failures.clear();
        if backends.is_name_unresolvable(app) {
            return self.failures.push(((None, LossCause::Dns), 1.0));
        }
        if let Some(members) = backends.client_failover_pods(app) {
            return self.add_failover_pod_outcomes(node, members, backends);
        }
        let add = |pod, part| self.add_path(ConnectionPath { via: Some(node), pod }, part, backends);
        let policy =
            if backends.node_local_apps.contains(app) { ExternalPolicy::Local } else { ExternalPolicy::Cluster };
        if let Err(loss) = for_each_forwarded_pod(node, app, policy, routing, backends, add) {
            self.failures.push(((None, loss), 1.0));
        }
        if self.failures.len() > 1 {
            self.merge_duplicate_failures();
        }
    }
    /// Computes the outcome probabilities for external clients that use the workload's load balancer. `request_timeout`
    /// is their request timeout.
    pub(crate) fn for_external_clients(app: AppId, request_timeout: Span, backends: &Backends, ctx: &Ctx<'_>) -> Self {
        let Some(balancer) = backends.balancer_targets(app).filter(|balancer| !balancer.targets().is_empty()) else {
            return ConnectOutcomes::always_failing((None, LossCause::NoTarget));
        };
        let mut outcomes = ConnectOutcomes::default();
        let counted: u32 = balancer.equivalent_lb_node_sets().map(|(id, _)| backends.counted_in(app, id)).sum();
        let targets = balancer.targets().len() as f64 + f64::from(counted);
        let retries = ctx.spec.apps[app].balancer.as_ref().filter(|spec| spec.next_tries > 0);
        let mut tally = Vec::new();
        for pod in balancer.pod_targets() {
            let before = outcomes.failures.len();
            outcomes.add_path(ConnectionPath { via: None, pod }, 1.0 / targets, backends);
            if retries.is_some() {
                ConnectFailureOdds::from_losses(&outcomes.failures[before..], 1.0 / targets).tally(&mut tally, 1);
            }
        }
        let mut classes = Vec::new();
        for (id, class) in balancer.equivalent_lb_node_sets() {
            let (first_path, before) = (outcomes.successes.len(), outcomes.failures.len());
            let node_count = class.node_count + backends.counted_in(app, id);
            let share = f64::from(node_count) / targets;
            match &class.forwarding {
                LbNodeForwarding::Fails(loss) => outcomes.failures.push(((None, *loss), share)),
                // The chance of reaching a pod is the same through every reachable load balancer target node, so do not
                // record which node the connection goes through.
                LbNodeForwarding::ToPods(pods) => {
                    for &(pod, part) in pods {
                        let path = ConnectionPath { via: None, pod };
                        outcomes.add_path(path, share * part, backends);
                    }
                }
            }
            if retries.is_some() {
                ConnectFailureOdds::from_losses(&outcomes.failures[before..], share)
                    .tally(&mut tally, node_count as usize);
            }
            let paths = first_path..outcomes.successes.len();
            classes.push(EquivalentLbNodeSetSnapshot { id, node_count, followed: class.node_count, paths });
        }
        outcomes.target_classes = (!classes.is_empty()).then(|| (app, classes.into()));
        if let Some(spec) = retries {
            outcomes.apply_balancer_retries(&tally, spec.next_tries + 1, spec.connect_timeouts_in(request_timeout));
        }
        outcomes.merge_duplicate_failures();
        outcomes
    }
    /// Returns the load balancer's target nodes, grouped by the pods that they forward to. `None` without such nodes.
    pub(crate) fn equivalent_lb_node_sets(&self) -> Option<Arc<[EquivalentLbNodeSetSnapshot]>> {
        self.target_classes.as_ref().map(|(_, classes)| classes.clone())
    }
    /// Groups the successful connection paths by the load balancer target nodes, if any, through which they go.
    pub(crate) fn successes_by_lb_target(&self) -> impl Iterator<Item = (LbNodesTraversed, &[(ConnectionPath, f64)])> {
        let classes = self.target_classes.as_ref().map_or(&[][..], |(_, classes)| classes);
        let direct = &self.successes[..classes.first().map_or(self.successes.len(), |class| class.paths.start)];
        let classed =
            classes.iter().map(|class| (LbNodesTraversed::Class(class.id), &self.successes[class.paths.clone()]));
        std::iter::once((LbNodesTraversed::Direct, direct)).chain(classed)
    }
    /// Returns these probabilities with each group of load balancer target nodes expanded into its individual nodes, so
    /// that a connection through one specific node can be sampled.
    pub(crate) fn per_lb_node(&self, backends: &Backends) -> Cow<'_, ConnectOutcomes> {
        let Some((app, classes)) = &self.target_classes else { return Cow::Borrowed(self) };
        let Some(balancer) = backends.balancer_targets(*app) else { return Cow::Borrowed(self) };
        let mut good = self.successes[..classes[0].paths.start].to_vec();
        for target in balancer.targets() {
            let LbTarget::Node(node) = *target else { continue };
            let id = balancer.equivalent_node_set_of(node);
            let Some(class) = classes.iter().find(|class| Some(class.id) == id) else { continue };
            let via_node = |(path, part): &(ConnectionPath, f64)| {
                (ConnectionPath { via: Some(node), pod: path.pod }, part / f64::from(class.node_count))
            };
            good.extend(self.successes[class.paths.clone()].iter().map(via_node));
        }
        let (failures, retries_hide_failures) = (self.failures.clone(), self.retries_hide_failures);
        Cow::Owned(Self { successes: good, failures, retries_hide_failures, target_classes: None })
    }
    /// Makes each fraction of connections in `failures` fail, and scales down the other outcomes to keep a sum of 1.
    pub(crate) fn inject_failures(&mut self, failures: impl Iterator<Item = (PodAndLossCause, f64)> + Clone) {
        let diverted: f64 = failures.clone().map(|(_, share)| share).sum();
        self.successes.iter_mut().for_each(|(_, share)| *share *= 1.0 - diverted);
        self.failures.iter_mut().for_each(|(_, share)| *share *= 1.0 - diverted);
        self.failures.extend(failures);
        self.merge_duplicate_failures();
    }
    /// Adds the outcome of a connection on `path` (success, refusal or timeout). `probability` is the chance that a new
    /// connection takes this path.
    #[inline]
    pub(crate) fn add_path(&mut self, path: ConnectionPath, probability: f64, backends: &Backends) {
        match backends.connect_response(path.via, path.pod) {
            ConnectResponse::Accept => self.successes.push((path, probability)),
            ConnectResponse::Refuse => self.failures.push(((Some(path.pod), LossCause::Refused), probability)),
            ConnectResponse::DropPackets => self.failures.push(((Some(path.pod), LossCause::BlackHole), probability)),
        }
    }
    fn merge_duplicate_failures(&mut self) {
        self.failures.sort_by_key(|(risk, _)| loss_sort_key(risk));
        sum_adjacent_duplicates(&mut self.failures);
    }
    /// Returns a copy adjusted for stale conntrack entries. `misrouted_fractions` gives the fraction of attempts
    /// misrouted to each pod.
    pub(crate) fn with_misrouting(
        &self,
        misrouted_fractions: &[(PodId, f64)],
        via_node: NodeId,
        backends: &Backends,
    ) -> ConnectOutcomes {
        let loss = |pod| backends.connect_response(Some(via_node), pod).loss_cause();
        let misrouted = misrouted_fractions.iter().filter_map(|&(pod, share)| Some(((Some(pod), loss(pod)?), share)));
        let mut outcomes = self.clone();
        outcomes.inject_failures(misrouted);
        outcomes
    }
    /// Returns the unresponsive pods, each with its probability of being selected.
    pub(crate) fn black_holed_pods(&self) -> Arc<[(PodId, f64)]> {
        let hole = |((pod, loss), part): &(PodAndLossCause, f64)| {
            pod.filter(|_| *loss == LossCause::BlackHole).map(|pod| (pod, *part))
        };
        self.failures.iter().filter_map(hole).collect()
    }
    pub(crate) fn success_probability(&self) -> f64 {
        if self.failures.is_empty() { 1.0 } else { self.successes.iter().map(|(_, share)| share).sum() }
    }
    /// Returns the probability that a new connection succeeds and stays open, because its pod is not draining.
    pub(crate) fn stay_open_probability(&self, backends: &Backends) -> f64 {
        let stays_open = |(path, _): &(ConnectionPath, f64)| !backends.is_announcing_shutdown(path.pod);
        if self.failures.is_empty() && self.successes.iter().all(stays_open) {
            return if self.successes.is_empty() { 0.0 } else { 1.0 };
        }
        self.successes.iter().filter(|success| stays_open(success)).map(|(_, share)| share).sum()
    }
    /// Returns the connection path or failure that `uniform`, a uniform sample in [0, 1), selects.
    pub(crate) fn sample_outcome(&self, uniform: f64) -> Result<ConnectionPath, PodAndLossCause> {
        let mut left = uniform;
        for (path, share) in &self.successes {
            if left < *share {
                return Ok(*path);
            }
            left -= share;
        }
        for (risk, share) in &self.failures {
            if left < *share {
                return Err(*risk);
            }
            left -= share;
        }
        // Rounding made the probabilities sum to just under 1. Fall back to the last success, or else the last failure.
        match (self.successes.last(), self.failures.last()) {
            (Some((path, _)), _) => Ok(*path),
            (None, Some((risk, _))) => Err(*risk),
            (None, None) => Err((None, LossCause::NoEndpoint)),
        }
    }
    /// Whether a new connection can be routed to the pod, successfully or not.
    pub(crate) fn can_route_to(&self, pod: PodId) -> bool {
        self.successes.iter().any(|(path, _)| path.pod == pod)
            || self.failures.iter().any(|((failing, _), _)| *failing == Some(pod))
    }
}

/// Returns what a node target does with the connections that the workload's load balancer sends to it.
pub(crate) fn lb_forwarding(
    node: NodeId,
    app: AppId,
    policy: ExternalPolicy,
    routing: &RoutingTables,
    backends: &Backends,
) -> LbNodeForwarding {
    if !backends.is_node_reachable(node) {
        return LbNodeForwarding::Fails(LossCause::BlackHole);
    }
    let mut pods = Vec::new();
    match for_each_forwarded_pod(node, app, policy, routing, backends, |pod, part| pods.push((pod, part))) {
        Ok(()) => LbNodeForwarding::ToPods(pods),
        Err(loss) => LbNodeForwarding::Fails(loss),
    }
}

/// Calls `add` with each pod that the node's kube-proxy rules forward to and its probability. If there is none, returns
/// how the connection fails.
fn for_each_forwarded_pod(
    node: NodeId,
    app: AppId,
    policy: ExternalPolicy,
    routing: &RoutingTables,
    backends: &Backends,
    mut add: impl FnMut(PodId, f64),
) -> Result<(), LossCause> {
    // Packets to a Service's cluster IP are silently dropped while the node has no kube-proxy rule for it.
    let view = routing
        .node_endpoint_view(node, app)
        .filter(|view| view.has_synced_endpoints() && !view.awaits_nat_commit())
        .ok_or(LossCause::BlackHole)?;
    let replica_set_of = |pod| backends.pods.get(pod).map_or(SetId(0), |process| process.replica_set);
    let mut found = false;
    let add = |pod, part| {
        found = true;
        add(pod, part);
    };
    let without_endpoint = match policy {
        ExternalPolicy::Cluster => {
            view.for_each_endpoint_share(|_| true, replica_set_of, add);
            LossCause::NoEndpoint
        }
        // With the traffic policy Local and no local endpoint, kube-proxy drops the packet: `pkg/proxy/iptables`.
        ExternalPolicy::Local => {
            let is_local = |pod| backends.pods.get(pod).is_some_and(|process| process.node() == Some(node));
            view.for_each_endpoint_share(is_local, replica_set_of, add);
            LossCause::BlackHole
        }
    };
    if found { Ok(()) } else { Err(without_endpoint) }
}
