//! Applies changes of external load balancers and their targets to the client groups outside the cluster. In a large
//! cluster, a *followed* node is a target of its own, and *representatives* stand for the *counted* rest.

use std::sync::Arc;

use crate::base::{IdSet, Time};
use crate::world::ids::{AppId, GroupId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::Spec;
use crate::world::spec::app::ExternalPolicy;
use crate::world::spec::traffic::ClientPlacement;
use crate::world::tables::targets::{Departures, LbTarget, TargetListChange};
use crate::world::traffic::Traffic;
use crate::world::traffic::groups::ClientGroup;
use crate::world::traffic::requests::batches::InFlightRequestBatch;
use crate::world::traffic::requests::in_flight_outcome::ConnectionInterruption::ResetConnections;
use crate::world::traffic::requests::ledger::RequestTotals;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::connect_outcomes::lb_forwarding;
use crate::world::traffic::routing::target_classes::{
    BalancerTargets, ClassId, EquivalentLbNodeSetSnapshot, LbNodeForwardingHistory, LbNodesTraversed,
};
use crate::world::traffic::shares::request_shares::{PodRequestFraction, RequestDistribution};

/// The weights of the representatives are updated once they are off by one part in this many of their sum. Each update
/// makes all client groups of an ingress controller count their requests. An estimate.
const WEIGHT_RESOLUTION: u32 = 32;

/// Whether the same nodes stand for about as many others.
fn is_close(old: &[(NodeId, u32)], new: &[(NodeId, u32)]) -> bool {
    let has_same_nodes = old.iter().map(|(node, _)| node).eq(new.iter().map(|(node, _)| node));
    let error: u32 = old.iter().zip(new).map(|((_, old), (_, new))| old.abs_diff(*new)).sum();
    let total: u32 = new.iter().map(|(_, weight)| weight).sum();
    has_same_nodes && error * WEIGHT_RESOLUTION <= total
}

impl Traffic {
    /// Updates a workload's external clients after `splice` replaced part of its load balancer's target list.
    pub(crate) fn on_targets_spliced(&mut self, app: AppId, splice: &TargetListChange, ctx: &mut Ctx<'_>) {
        let mut groups = self.external_client_groups(app, ctx.spec);
        self.apply_target_change(app, splice, &groups, ctx);
        if splice.removed.len() + splice.added_count == 1 {
            groups.retain(|id| !self.groups[*id].tolerates_target_change(&self.backends, ctx));
        }
        self.count_requests(&groups, ctx);
        self.recompute_fronts(None, &groups, &IdSet::default(), ctx);
    }

    /// Closes all connections through one target of the workload's load balancer, and counts the requests that the
    /// earlier `departures` have cut.
    pub(crate) fn sever(&mut self, app: AppId, target: LbTarget, departures: Departures, ctx: &mut Ctx<'_>) {
        let mut groups = self.external_client_groups(app, ctx.spec);
        if let LbTarget::Node(node) = target {
            self.skip_node_change(app, node, ctx);
            groups.retain(|id| !self.idle_groups.contains(*id));
        }
        self.count_requests(&groups, ctx);
        for id in groups.iter().copied() {
            self.groups[id].cut_lb_target_connections(target, departures, &self.backends, &mut self.ledgers[id], ctx);
        }
        if let LbTarget::Node(node) = target {
            self.mark_lb_node_interrupted(app, node, ctx.now);
        }
        self.recompute_fronts(None, &groups, &IdSet::default(), ctx);
    }

    /// Sets how many counted nodes each representative stands for. A client group notices at its next change.
    pub(crate) fn set_representatives(&mut self, weights: Vec<(NodeId, u32)>) {
        if is_close(&self.backends.representatives, &weights) {
            return;
        }
        self.backends.representatives = weights;
        let aggregated = self.idle_groups.controllers().filter(|app| self.backends.aggregated.contains(*app));
        for controller in Vec::from_iter(aggregated) {
            self.idle_groups.wake_all(controller);
        }
    }

    /// Records whether the aggregated load balancers follow `node`.
    pub(crate) fn set_followed(&mut self, node: NodeId, is_followed: bool) {
        self.followed.set_membership(node, is_followed);
    }

    /// Records that a newly followed node carried requests of `app`'s load balancer until `until`. See
    /// [`BalancerTargets::backdate`] for `models`.
    pub(crate) fn backdate_target(&mut self, app: AppId, node: NodeId, until: Time, models: &[NodeId]) {
        if let Some(classes) = self.backends.balancer_targets_mut(app) {
            classes.backdate(node, until, models);
        }
    }

    /// Forgets what `app`'s load balancer knows about a node that is no longer followed.
    pub(crate) fn release_target(&mut self, app: AppId, node: NodeId, spec: &Spec) {
        let groups = self.external_client_groups(app, spec);
        self.routing_tables.untrack_proxy_rules(node, app, &groups);
        if let Some(classes) = self.backends.balancer_targets_mut(app) {
            classes.forget(node);
        }
    }

    pub(in crate::world::traffic) fn start_tracking_lb_targets(&mut self, ctx: &Ctx<'_>) {
        for app in ctx.spec.apps.ids() {
            let groups = self.external_client_groups(app, ctx.spec);
            let Some(history) = groups.iter().map(|id| self.groups[*id].max_time_in_flight).max() else {
                continue;
            };
            let targets = match self.backends.aggregated.contains(app) {
                true => BalancerTargets::sparse(history),
                false => BalancerTargets::new(history),
            };
            self.backends.add_balancer(app, targets);
            let splice = TargetListChange { removed: 0..0, added_count: ctx.targets.of(app).len() };
            self.apply_target_change(app, &splice, &groups, ctx);
        }
    }

    fn apply_target_change(&mut self, app: AppId, change: &TargetListChange, client_groups: &[GroupId], ctx: &Ctx<'_>) {
        let Some(classes) = self.backends.balancer_targets_mut(app) else { return };
        classes.splice_targets(change, ctx.targets.of(app), ctx.now);
        debug_assert_eq!(
            classes.targets().len(),
            ctx.targets.of(app).len(),
            "the traffic model is told of every change to a load balancer's targets"
        );
        for target in change.added_targets(ctx.targets.of(app)) {
            if let LbTarget::Node(node) = *target {
                self.subscribe_to_proxy_rules(node, app, client_groups, ctx);
                self.regroup_lb_node(node, app, ctx);
            }
        }
    }

    /// Recomputes how a load balancer target node forwards connections, after its kube-proxy rules changed. Returns
    /// whether that changed. The caller must then count the requests so far, and recompute the outcomes.
    pub(in crate::world::traffic) fn recompute_forwarding(&mut self, node: NodeId, app: AppId, ctx: &Ctx<'_>) -> bool {
        let Some(before) = self.target_class_of(node, app) else { return false };
        self.regroup_lb_node(node, app, ctx);
        self.target_class_of(node, app) != Some(before)
    }

    /// After a node's power or network link changed, updates how it forwards traffic for each load balancer that
    /// targets it. `was_up` says whether the node carried requests until now.
    pub(in crate::world::traffic) fn update_host_forwarding(&mut self, node: NodeId, was_up: bool, ctx: &Ctx<'_>) {
        let users = self.node_users.clone();
        for app in users.balancers(self.followed.contains(node)) {
            if was_up {
                self.mark_lb_node_interrupted(app, node, ctx.now);
            }
            if self.target_class_of(node, app).is_some() {
                // A node that loses power forgets which client groups use its kube-proxy rules, so subscribe them
                // again.
                self.subscribe_to_proxy_rules(node, app, &self.external_client_groups(app, ctx.spec), ctx);
                self.regroup_lb_node(node, app, ctx);
            }
        }
    }

    fn target_class_of(&self, node: NodeId, app: AppId) -> Option<ClassId> {
        self.backends.balancer_targets(app)?.equivalent_node_set_of(node)
    }

    fn subscribe_to_proxy_rules(&mut self, node: NodeId, app: AppId, groups: &[GroupId], ctx: &Ctx<'_>) {
        for group in groups {
            self.routing_tables.track_proxy_rules(node, app, *group, ctx);
        }
    }

    /// Groups a target node with those that forward connections to the same pods.
    fn regroup_lb_node(&mut self, node: NodeId, app: AppId, ctx: &Ctx<'_>) {
        let policy = ctx.spec.apps[app].balancer.as_ref().map_or(ExternalPolicy::Cluster, |spec| spec.policy);
        let forwarding = lb_forwarding(node, app, policy, &self.routing_tables, &self.backends);
        if let Some(classes) = self.backends.balancer_targets_mut(app) {
            classes.set_lb_node_forwarding(node, forwarding, ctx.now);
        }
    }

    fn mark_lb_node_interrupted(&mut self, app: AppId, node: NodeId, now: Time) {
        if let Some(classes) = self.backends.balancer_targets_mut(app) {
            classes.mark_requests_interrupted(node, now);
        }
    }

    /// Returns the client groups that connect through the workload's load balancer.
    fn external_client_groups(&self, app: AppId, spec: &Spec) -> Vec<GroupId> {
        let is_external =
            |id: &GroupId| spec.groups[*id].place == ClientPlacement::Outside && self.groups[*id].app == app;
        self.groups_by_target_app[app].iter().copied().filter(is_external).collect()
    }
}

impl ClientGroup {
    fn cut_lb_target_connections(
        &mut self,
        target: LbTarget,
        departures: Departures,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let open = self.clients.iter().flat_map(|client| &client.pool.open().groups);
        let cut: u64 = open.filter(|open| open.path.goes_through_lb_target(target)).map(|open| open.count).sum();
        for client in &mut self.clients {
            client.pool.open_mut().groups.retain(|open| !open.path.goes_through_lb_target(target));
        }
        match self.mode {
            RequestMode::Streams => self.end_streams(None, cut, cut, ledger, ctx),
            RequestMode::Aggregated | RequestMode::PerRequest => {
                self.interrupt_lb_target(target, departures, ResetConnections, backends, ledger, ctx)
            }
        }
    }
}

pub(crate) struct LbTargetRequestFilter {
    target: LbTarget,
    history: LbNodeForwardingHistory,
}

impl LbTargetRequestFilter {
    pub(crate) fn new(target: LbTarget, app: AppId, backends: &Backends, now: Time) -> LbTargetRequestFilter {
        let history = match (target, backends.balancer_targets(app)) {
            (LbTarget::Node(node), Some(classes)) => classes.forwarding_history(node, now),
            (LbTarget::Node(_), None) | (LbTarget::Pod(_), _) => LbNodeForwardingHistory::default(),
        };
        LbTargetRequestFilter { target, history }
    }

    pub(crate) fn matching_shares<'s>(
        &self,
        shares: &'s RequestDistribution,
        sent_at: Time,
    ) -> impl Iterator<Item = &'s PodRequestFraction> {
        let class = self.history.equivalent_node_set_at(sent_at);
        shares.per_pod_request_shares().iter().filter(move |share| self.matches(share, class))
    }

    fn matches(&self, share: &PodRequestFraction, class: Option<ClassId>) -> bool {
        match (self.target, share.via) {
            (LbTarget::Node(node), LbNodesTraversed::Node(other)) => node == other,
            (LbTarget::Node(_), LbNodesTraversed::Class(id)) => class == Some(id),
            (LbTarget::Pod(pod), LbNodesTraversed::Direct) => share.proxy_pod.unwrap_or(share.pod) == pod,
            (LbTarget::Node(_), LbNodesTraversed::Direct)
            | (LbTarget::Pod(_), LbNodesTraversed::Node(_) | LbNodesTraversed::Class(_)) => false,
        }
    }

    pub(crate) fn matching_fraction(&self, interval: &InFlightRequestBatch) -> f64 {
        self.matching_shares(&interval.shares, interval.requests.from)
            .map(|share| share.fraction / f64::from(lb_target_count(share, interval)))
            .sum()
    }

    pub(crate) fn remove_matching(&self, batch: &mut InFlightRequestBatch) {
        if self.matching_shares(&batch.shares, batch.requests.from).next().is_none() {
            return;
        }
        let class = self.history.equivalent_node_set_at(batch.requests.from);
        let rest = |share: &PodRequestFraction| {
            if !self.matches(share, class) {
                return Some(*share);
            }
            let targets = f64::from(lb_target_count(share, batch));
            (targets > 1.0)
                .then(|| PodRequestFraction { fraction: share.fraction - share.fraction / targets, ..*share })
        };
        batch.shares =
            RequestDistribution::PerPod(batch.shares.per_pod_request_shares().iter().filter_map(rest).collect());
        let without = |snapshot: &EquivalentLbNodeSetSnapshot| {
            let members = snapshot.node_count - u32::from(class == Some(snapshot.id));
            EquivalentLbNodeSetSnapshot { node_count: members, ..snapshot.clone() }
        };
        batch.target_classes = batch.target_classes.as_ref().map(|classes| Arc::from_iter(classes.iter().map(without)));
    }
}

/// Returns how many load balancer targets carried the part of `batch` that `pod_share` describes.
fn lb_target_count(pod_share: &PodRequestFraction, batch: &InFlightRequestBatch) -> u32 {
    match pod_share.via {
        LbNodesTraversed::Direct | LbNodesTraversed::Node(_) => 1,
        LbNodesTraversed::Class(id) => {
            let mut classes = batch.target_classes.as_deref().unwrap_or_default().iter();
            classes.find(|class| class.id == id).map_or(1, |class| class.node_count)
        }
    }
}
