//! Filters: whether a node can take a pod, and why not.
//!
//! Source: plugins under `pkg/scheduler/framework/plugins`.

use super::bound::Bound;
use super::cache::Cache;
use super::record::{Machine, Record, excludes, short_of};
use super::unschedulable::{Filter, Unschedulable};
use crate::base::{Id, IdVec};
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::{Census, Conflict, Layout, PodCount, PodFilter, PodRules, Site, Spec};

/// The nodes and pods as the scheduler's cache has them.
#[derive(Clone, Copy)]
pub(super) struct Snapshot<'a> {
    pub(super) cache: &'a Cache,
    pub(super) machines: &'a IdVec<NodeId, Machine>,
}

impl Census for Snapshot<'_> {
    type Host = NodeId;

    fn hosts(&self) -> impl Iterator<Item = NodeId> {
        self.cache.order.nodes()
    }
    fn site(&self, node: NodeId) -> Site {
        self.machines[node].site
    }
    #[inline]
    fn pods(&self, app: AppId, node: NodeId) -> PodCount {
        let (all, live) = self.cache.spots(app).on(node);
        PodCount { all, live }
    }
}

/// All filters, prepared for scheduling one pod.
pub(super) struct Filters<'a> {
    app: AppId,
    spec: &'a Spec,
    layout: &'a Layout,
    snapshot: Snapshot<'a>,
    pods: PodFilter<'a, Snapshot<'a>>,
    volume: Bound,
}

impl<'a> Filters<'a> {
    pub(super) fn new(app: AppId, volume: Bound, rules: &'a PodRules, snapshot: Snapshot<'a>, ctx: &Ctx<'a>) -> Self {
        let (spec, layout) = (ctx.spec, ctx.store.layout());
        Filters { app, spec, layout, snapshot, pods: PodFilter::new(spec, layout, app, rules, snapshot), volume }
    }

    /// Whether the result depends only on the node itself, which the pod's class has already checked.
    pub(super) fn is_plain(&self) -> bool {
        self.pods.is_empty() && self.volume.is_free()
    }

    /// The first filter that rejects a node.
    pub(super) fn rejects(&self, node: NodeId) -> Option<Filter> {
        self.rejects_with(node, &self.snapshot.cache.nodes[node.index()])
    }

    fn rejects_with(&self, node: NodeId, record: &Record) -> Option<Filter> {
        let machine = &self.snapshot.machines[node];
        let by_other_pods = || {
            self.pods.conflict(node).map(|conflict| match conflict {
                Conflict::HostPort => Filter::Ports,
                Conflict::Spread => Filter::Spread,
                Conflict::AntiAffinity => Filter::AntiAffinity,
                Conflict::Affinity => Filter::Affinity,
            })
        };
        excludes(self.spec, self.layout, self.app, record, machine)
            .or_else(|| self.volume.rules_out(node, machine))
            .or_else(|| short_of(&self.spec.apps[self.app], record, machine))
            .or_else(by_other_pods)
    }

    /// Why no node fits, counting only the nodes that a real cluster would list.
    pub(super) fn unschedulable(&self) -> Unschedulable {
        let mut why = Unschedulable { volume: self.volume.zone, ..Unschedulable::default() };
        let is_visible = |node: &NodeId| self.layout.is_visible(self.spec, self.snapshot.site(*node).pool);
        for node in self.snapshot.hosts().filter(is_visible) {
            why.nodes += 1;
            self.rejects(node).into_iter().for_each(|filter| why.count(filter));
        }
        why
    }
}

/// The nodes, in search order, that would take a pod of this workload if they had enough free capacity.
pub(super) fn short_of_room(app: AppId, volume: Bound, snapshot: Snapshot<'_>, ctx: &Ctx<'_>) -> Vec<NodeId> {
    let rules = ctx.store.layout().rules(ctx.spec, app);
    let filters = Filters::new(app, volume, &rules, snapshot, ctx);
    let suits = |node: &NodeId| {
        let empty = Record { cpu: 0, memory: 0, pods: 0, ..snapshot.cache.nodes[node.index()] };
        filters.rejects_with(*node, &empty).is_none()
    };
    snapshot.hosts().filter(suits).collect()
}

/// Checks whether a DaemonSet pod fits on its node. Its node affinity allows only that node, whose cordon and taints it
/// tolerates. Source: `pkg/controller/daemon/util/daemonset_util.go` `ReplaceDaemonSetPodNodeNameNodeAffinity`,
/// `AddOrUpdateDaemonPodTolerations`.
pub(super) fn on_its_node(
    app: AppId,
    node: NodeId,
    (cache, machines): (&Cache, &IdVec<NodeId, Machine>),
    ctx: &Ctx<'_>,
) -> Result<NodeId, Unschedulable> {
    let asked = &ctx.spec.apps[app];
    let mut why = Unschedulable { nodes: cache.order.len() as u32, ..Unschedulable::default() };
    (1..why.nodes).for_each(|_| why.count(Filter::Pool));
    let here = cache.spots(app).on(node).0 > 0;
    let refused = match cache.nodes.get(node.index()).filter(|record| record.exists) {
        None => Some(Filter::Pool),
        Some(record) => short_of(asked, record, &machines[node]).or((asked.host_port && here).then_some(Filter::Ports)),
    };
    match refused {
        None => Ok(node),
        Some(filter) => {
            why.count(filter);
            Err(why)
        }
    }
}
