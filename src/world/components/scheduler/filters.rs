//! Filters: whether a node can take a pod, and why not.
//!
//! Source: plugins under `pkg/scheduler/framework/plugins`.

use std::borrow::Cow;

use super::cache::SchedulerCache;
use super::cached_node::{CachedNode, NodeInfos, failed_node_filter, insufficient_resource};
use super::pod_counts::WorkloadPodCounts;
use super::unschedulable::{Filter, Unschedulable};
use super::volume_affinity::VolumeAffinity;
use crate::base::Id;
use crate::world::ids::{AppId, NodeId, PodId, ZoneId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::Spec;
use crate::world::spec::layout::{ClusterLayout, NodeLocation};
use crate::world::spec::pod_rules::{
    ClusterView, PodSchedulingRules, SchedulingConflict, SchedulingRuleFilter, StateTaints, WorkloadPodsOnNode,
};
use crate::world::store::Store;

#[derive(Clone, Copy)]
pub(super) struct CacheSnapshot<'a> {
    pub(super) cache: &'a SchedulerCache,
    pub(super) node_infos: &'a NodeInfos,
    pub(super) store: &'a Store,
    /// The pod that is being placed.
    pub(super) pod: PodId,
}

impl<'a> CacheSnapshot<'a> {
    pub(super) fn pod_rules(self, spec: &Spec) -> Cow<'a, PodSchedulingRules> {
        self.store.layout().pod_rules(spec, self.store.pods().template(self.pod))
    }

    pub(super) fn revision_counts(self) -> Option<&'a WorkloadPodCounts> {
        self.cache.revision_counts(self.store.pods().now(self.pod).set)
    }
}

impl ClusterView for CacheSnapshot<'_> {
    type Host = NodeId;

    fn hosts(&self) -> impl Iterator<Item = NodeId> {
        self.cache.search_order.nodes()
    }
    fn node_location(&self, node: NodeId) -> NodeLocation {
        self.node_infos[node].location
    }
    fn state_taints(&self, node: NodeId) -> StateTaints {
        let cached = &self.cache.nodes[node.index()];
        StateTaints { cordoned: cached.cordoned, not_ready: cached.tainted }
    }
    #[inline]
    fn pod_count(&self, app: AppId, node: NodeId) -> WorkloadPodsOnNode {
        let (all, live) = self.cache.pod_counts(app).counts_on(node);
        WorkloadPodsOnNode { total: all, non_terminating: live }
    }
    fn revision_count(&self, node: NodeId) -> Option<WorkloadPodsOnNode> {
        let (total, non_terminating) = self.revision_counts()?.counts_on(node);
        Some(WorkloadPodsOnNode { total, non_terminating })
    }
}

/// All scheduler filter plugins, prepared for scheduling one pod.
pub(super) struct PodSchedulingFilters<'a> {
    app: AppId,
    spec: &'a Spec,
    layout: &'a ClusterLayout,
    snapshot: CacheSnapshot<'a>,
    pub(super) pod_filter: SchedulingRuleFilter<'a, CacheSnapshot<'a>>,
    volume: VolumeAffinity,
}

impl<'a> PodSchedulingFilters<'a> {
    /// `rules` are those of [`CacheSnapshot::pod_rules`].
    pub(super) fn new(rules: &'a PodSchedulingRules, snapshot: CacheSnapshot<'a>, ctx: &Ctx<'a>) -> Self {
        let app = ctx.store.pods().template(snapshot.pod);
        let volume = VolumeAffinity::for_pod(snapshot.pod, ctx);
        let (spec, layout) = (ctx.spec, ctx.store.layout());
        let pod_filter = SchedulingRuleFilter::new(spec, layout, app, rules, snapshot);
        PodSchedulingFilters { app, spec, layout, snapshot, pod_filter, volume }
    }

    pub(super) fn allows_zone(&self, zone: ZoneId) -> bool {
        self.volume.allows_zone(zone)
    }

    /// Whether the filters' result in an allowed zone depends only on the node itself, so that the cached feasibility
    /// of the node is enough.
    pub(super) fn depends_only_on_node_state(&self) -> bool {
        self.pod_filter.has_no_rules() && self.volume.allows_whole_zones()
    }

    /// Whether a node that the cache has as feasible also passes the filters that depend on more than the node.
    pub(super) fn passes_uncached(&self, node: NodeId) -> bool {
        self.volume.rejecting_filter(node, &self.snapshot.node_infos[node]).is_none()
            && self.pod_filter.first_violated_rule(node).is_none()
    }

    pub(super) fn rejecting_filter(&self, node: NodeId) -> Option<Filter> {
        self.rejecting_filter_for(node, &self.snapshot.cache.nodes[node.index()])
    }

    /// The filter that would reject the node even if all its capacity were free.
    pub(super) fn rejecting_filter_with_room(&self, node: NodeId) -> Option<Filter> {
        let cached = self.snapshot.cache.nodes[node.index()];
        self.rejecting_filter_for(node, &CachedNode { requested_cpu: 0, requested_memory: 0, pod_count: 0, ..cached })
    }

    fn rejecting_filter_for(&self, node: NodeId, cached_node: &CachedNode) -> Option<Filter> {
        let node_info = &self.snapshot.node_infos[node];
        let by_other_pods = || {
            self.pod_filter.first_violated_rule(node).map(|conflict| match conflict {
                SchedulingConflict::HostPort => Filter::Ports,
                SchedulingConflict::Spread => Filter::Spread,
                SchedulingConflict::AntiAffinity => Filter::AntiAffinity,
                SchedulingConflict::Affinity => Filter::Affinity,
            })
        };
        failed_node_filter(self.spec, self.layout, self.app, cached_node, node_info)
            .or_else(|| self.volume.rejecting_filter(node, node_info))
            .or_else(|| insufficient_resource(&self.spec.apps[self.app], cached_node, node_info))
            .or_else(by_other_pods)
    }

    /// Counts the nodes that each scheduler filter rejects, to explain why the pod is unschedulable. Omits nodes that a
    /// real scheduler would not see, such as those of a managed control plane.
    pub(super) fn unschedulable_reasons(&self) -> Unschedulable {
        let mut reasons = Unschedulable { volume: self.volume.zone, ..Unschedulable::default() };
        let is_visible =
            |node: &NodeId| self.layout.is_visible_to_scheduler(self.spec, self.snapshot.node_location(*node).pool);
        for node in self.snapshot.hosts().filter(is_visible) {
            reasons.nodes += 1;
            self.rejecting_filter(node).into_iter().for_each(|filter| reasons.count_rejection(filter));
        }
        reasons
    }
}

/// Whether the node passes every filter for the pod that is being placed.
pub(super) fn fits_node(node: NodeId, snapshot: CacheSnapshot<'_>, ctx: &Ctx<'_>) -> bool {
    let rules = snapshot.pod_rules(ctx.spec);
    let filters = PodSchedulingFilters::new(&rules, snapshot, ctx);
    snapshot.cache.nodes[node.index()].exists && filters.rejecting_filter(node).is_none()
}

/// A cordoned node that one of the workload's pods has left, and that takes `pod`. See
/// [`ClusterLayout::returns_to_drained_node`].
pub(super) fn drained_node_for(pod: PodId, snapshot: CacheSnapshot<'_>, ctx: &Ctx<'_>) -> Option<NodeId> {
    let pods = ctx.store.pods();
    let app = pods.template(pod);
    if !ctx.store.layout().returns_to_drained_node(app) || ctx.spec.apps[app].is_daemon() {
        return None;
    }
    let rules = snapshot.pod_rules(ctx.spec);
    let filters = PodSchedulingFilters::new(&rules, snapshot, ctx);
    let is_drained = |node: &NodeId| {
        snapshot.cache.nodes.get(node.index()).is_some_and(|it| it.exists && it.cordoned && !it.tainted)
    };
    let workload_pods = pods.ids().rev().filter(|other| pods.app(*other) == pods.app(pod)).map(|other| pods.now(other));
    let vacated_nodes = workload_pods.filter(|other| !other.is_live()).filter_map(|other| other.node);
    vacated_nodes.filter(is_drained).find(|node| filters.rejecting_filter(*node).is_none())
}

/// Checks whether a DaemonSet pod fits on its node. Its node affinity allows only that node, whose cordon and taints it
/// tolerates. Source: `pkg/controller/daemon/util/daemonset_util.go` `ReplaceDaemonSetPodNodeNameNodeAffinity`,
/// `AddOrUpdateDaemonPodTolerations`.
pub(super) fn check_daemon_pod_fits(
    app: AppId,
    node: NodeId,
    cache: &SchedulerCache,
    node_infos: &NodeInfos,
    ctx: &Ctx<'_>,
) -> Result<NodeId, Unschedulable> {
    let workload = &ctx.spec.apps[app];
    let has_pod_on_node = cache.pod_counts(app).counts_on(node).0 > 0;
    let rejection = match cache.nodes.get(node.index()).filter(|record| record.exists) {
        None => Some(Filter::Pool),
        Some(record) => insufficient_resource(workload, record, &node_infos[node])
            .or((workload.host_port && has_pod_on_node).then_some(Filter::Ports)),
    };
    let Some(filter) = rejection else { return Ok(node) };
    let mut reasons = Unschedulable { nodes: cache.search_order.len() as u32, ..Unschedulable::default() };
    (1..reasons.nodes).for_each(|_| reasons.count_rejection(Filter::Pool));
    reasons.count_rejection(filter);
    Err(reasons)
}
