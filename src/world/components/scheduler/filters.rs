//! Filters: whether a node can take a pod, and why not.
//!
//! Source: plugins under `pkg/scheduler/framework/plugins`.

use super::bound::Bound;
use super::cache::Cache;
use super::order::Order;
use super::record::{Machine, Record, short_of, suits_pool};
use super::spots::Spots;
use super::unschedulable::{Filter, Unschedulable};
use crate::base::{Id, IdVec};
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::{AppSpec, Spread};

/// What the filters need to know beside the node itself.
#[derive(Clone, Copy)]
pub(super) struct Wish<'a> {
    pub(super) app: &'a AppSpec,
    /// Where the app's pods stand.
    pub(super) spots: &'a Spots,
    /// Fewest live pods in a host, or zone, of the app's own pool.
    fewest: u32,
    /// Where its volume is.
    volume: Bound,
}

impl<'a> Wish<'a> {
    pub(super) fn of(
        (app, volume): (AppId, Bound),
        cache: &'a Cache,
        machines: &IdVec<NodeId, Machine>,
        ctx: &'a Ctx<'_>,
    ) -> Wish<'a> {
        let (asked, spots) = (&ctx.spec.apps[app], cache.spots(app));
        Wish { app: asked, spots, fewest: fewest(asked, spots, &cache.order, machines), volume }
    }

    /// Nothing but its pool and room for it is asked of a node.
    pub(super) fn is_plain(&self) -> bool {
        let spread = matches!(self.app.spread, Spread::Default | Spread::None);
        spread && !self.app.host_port && self.volume.is_free()
    }

    /// Why a node does not take the pod.
    pub(super) fn ruled_out(&self, node: NodeId, record: &Record, machine: &Machine) -> Option<Filter> {
        let app = self.app;
        if record.cordoned {
            Some(Filter::Cordoned)
        } else if record.tainted {
            Some(Filter::Tainted)
        } else if !suits_pool(app, machine) {
            Some(Filter::Pool)
        } else if let Some(elsewhere) = self.volume.rules_out(node, machine) {
            Some(elsewhere)
        } else if let Some(short) = short_of(app, record, machine) {
            Some(short)
        } else {
            self.ruled_out_by_others(node, machine)
        }
    }

    /// Why a node does not take the pod because of where others of its app stand.
    fn ruled_out_by_others(&self, node: NodeId, machine: &Machine) -> Option<Filter> {
        let (here, live) = self.spots.on(node);
        if self.app.host_port && here > 0 {
            return Some(Filter::Ports);
        }
        match self.app.spread {
            Spread::Hosts(skew) if live + 1 > self.fewest + skew => Some(Filter::Spread),
            Spread::Zones(skew) if self.spots.in_zone(machine.zone) + 1 > self.fewest + skew => Some(Filter::Spread),
            Spread::OnePerHost if here > 0 => Some(Filter::AntiAffinity),
            Spread::Together if here == 0 && !self.spots.is_empty() => Some(Filter::Affinity),
            Spread::Hosts(_)
            | Spread::Zones(_)
            | Spread::OnePerHost
            | Spread::Together
            | Spread::Default
            | Spread::None => None,
        }
    }

    /// Why no node fits.
    pub(super) fn nowhere(&self, cache: &Cache, machines: &IdVec<NodeId, Machine>) -> Unschedulable {
        let (nodes, volume) = (cache.order.len() as u32, self.volume.zone);
        let mut why = Unschedulable { nodes, volume, ..Unschedulable::default() };
        let refusal = |node: NodeId| self.ruled_out(node, &cache.nodes[node.index()], &machines[node]);
        cache.order.nodes().filter_map(refusal).for_each(|filter| why.count(filter));
        why
    }
}

/// The smallest domain. Cordoned and tainted nodes form domains too (nodeTaintsPolicy Ignore, the default), masters that
/// take no apps among them; nodes of pools that the app does not name do not.
/// Source: `podtopologyspread/common.go` matchNodeInclusionPolicies.
fn fewest(app: &AppSpec, spots: &Spots, order: &Order, machines: &IdVec<NodeId, Machine>) -> u32 {
    let ignores_taints = !app.spread_honours_taints && app.pool.is_none();
    let is_domain = |machine: &Machine| suits_pool(app, machine) || ignores_taints && machine.is_seen_master;
    let eligible = || order.nodes().filter(|node| is_domain(&machines[*node]));
    let least = match app.spread {
        Spread::Hosts(_) => eligible().map(|node| spots.on(node).1).min(),
        Spread::Zones(_) => eligible().map(|node| spots.in_zone(machines[node].zone)).min(),
        Spread::Default | Spread::None | Spread::Together | Spread::OnePerHost => None,
    };
    least.unwrap_or(0)
}

/// The nodes, in the order of the search, that lack nothing but room for a pod of this app.
pub(super) fn short_of_room(
    what: (AppId, Bound),
    (cache, machines): (&Cache, &IdVec<NodeId, Machine>),
    ctx: &Ctx<'_>,
) -> Vec<NodeId> {
    let wish = Wish::of(what, cache, machines, ctx);
    let suits = |node: &NodeId| {
        let empty = Record { cpu: 0, memory: 0, pods: 0, ..cache.nodes[node.index()] };
        wish.ruled_out(*node, &empty, &machines[*node]).is_none()
    };
    cache.order.nodes().filter(suits).collect()
}

/// A DaemonSet's pod: its node affinity leaves one node, whose cordon and taints it tolerates.
/// Source: `pkg/controller/daemon/util/daemonset_util.go` `ReplaceDaemonSetPodNodeNameNodeAffinity`,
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
