//! The scheduler's cache: the pods on each node, including assumed pods, in compact records.
//!
//! Source: `pkg/scheduler/internal/cache/cache.go`, `node_tree.go`. A terminating pod counts for resources and affinity
//! until it is removed, but not for topology spread (`podtopologyspread/common.go`).

use super::classes::{Class, Classes};
use super::order::Order;
use super::record::{Machine, Record};
use super::spots::Spots;
use crate::base::{Id, IdVec};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::store::{NodeObject, Phase, PodObject};

/// A pod's entry in the scheduler's cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Held {
    node: Option<NodeId>,
    live: bool,
    /// Whether this scheduler has placed the pod but not yet observed the binding.
    assumed: bool,
}

/// A `Held` packed into 4 bytes, because there is one for every pod ever created. From the highest bit: live, assumed,
/// node id.
#[derive(Clone, Copy, Debug)]
struct Packed(u32);

impl Packed {
    const LIVE: u32 = 1 << 31;
    const ASSUMED: u32 = 1 << 30;
    /// Sentinel for "no node". No run has this many nodes.
    const NO_NODE: u32 = Packed::ASSUMED - 1;

    fn of(held: Held) -> Packed {
        let node = held.node.map_or(Packed::NO_NODE, |node| node.0.min(Packed::NO_NODE));
        let (live, assumed) = (u32::from(held.live) * Packed::LIVE, u32::from(held.assumed) * Packed::ASSUMED);
        Packed(node | live | assumed)
    }
    fn held(self) -> Held {
        let node = self.0 & Packed::NO_NODE;
        Held {
            node: (node != Packed::NO_NODE).then_some(NodeId(node)),
            live: self.0 & Packed::LIVE != 0,
            assumed: self.0 & Packed::ASSUMED != 0,
        }
    }
}

/// The scheduler's view of nodes and pods.
#[derive(Clone, Debug)]
pub(super) struct Cache {
    pub(super) nodes: Vec<Record>,
    held: IdVec<PodId, Packed>,
    spots: IdVec<AppId, Spots>,
    pub(super) order: Order,
    classes: Classes,
}

impl Cache {
    /// Creates an empty cache. `taint_weight` is the weight of the PreferNoSchedule score.
    pub(super) fn new(ctx: &Ctx<'_>, taint_weight: i32) -> Cache {
        Cache {
            nodes: Vec::new(),
            held: IdVec::new(),
            spots: ctx.spec.apps.iter().map(|_| Spots::default()).collect(),
            order: Order::default(),
            classes: Classes::new(ctx, taint_weight),
        }
    }
    /// A workload's pod counts by node and zone.
    pub(super) fn spots(&self, app: AppId) -> &Spots {
        &self.spots[app]
    }
    /// The node that a pod is assumed on or bound to.
    pub(super) fn node_of(&self, pod: PodId) -> Option<NodeId> {
        self.held.get(pod).and_then(|held| held.held().node)
    }

    /// Adds empty records for the instances that the cache does not have yet.
    pub(super) fn learn(&mut self, machines: &IdVec<NodeId, Machine>) {
        let known = self.nodes.len();
        if known < machines.len() {
            self.nodes.extend(machines.iter().skip(known).map(|machine| Record::of(machine.site.zone)));
        }
    }

    /// Updates the cache from a Node object. Returns whether anything relevant to scheduling changed.
    pub(super) fn absorb_node(&mut self, node: NodeId, object: &NodeObject, machines: &IdVec<NodeId, Machine>) -> bool {
        let record = &mut self.nodes[node.index()];
        let old = (record.exists, record.cordoned, record.tainted, record.avoided);
        record.exists = object.exists;
        record.cordoned = object.unschedulable;
        record.tainted = object.no_schedule || object.no_execute.is_some();
        record.avoided = object.prefer_no_schedule;
        let new = (record.exists, record.cordoned, record.tainted, record.avoided);
        if old != new {
            self.classes.node_changed(node);
        }
        if old.0 != new.0 {
            self.order.set(node, machines[node].site.zone, object.exists);
        }
        old != new
    }

    /// Takes a pod's newest version into the cache; returns whether that may let a Pending pod be scheduled.
    pub(super) fn absorb_pod(&mut self, pod: PodId, object: &PodObject, ctx: &Ctx<'_>) -> bool {
        let ended = match object.phase {
            Phase::Succeeded | Phase::Failed => true,
            Phase::Pending | Phase::Running | Phase::Gated => false,
        };
        let old = self.held(pod);
        let node = if object.gone || ended { None } else { object.node };
        if old.assumed && node.is_none() && !object.gone && !ended {
            return false;
        }
        let new = Held { node, live: object.is_live(), assumed: false };
        self.hold(pod, object.app, new, ctx);
        let is_recounted = node.is_some() && (old.assumed || old != new);
        old.node.is_some() && node.is_none() || is_recounted && ctx.store.layout().app(object.app).is_awaited
    }
    /// Assumes that a pod is on `node`, before the binding is written to the API.
    pub(super) fn assume(&mut self, pod: PodId, app: AppId, node: NodeId, ctx: &Ctx<'_>) {
        self.hold(pod, app, Held { node: Some(node), live: true, assumed: true }, ctx);
    }
    /// Reverts an assumed placement. Returns whether the pod was assumed.
    pub(super) fn forget(&mut self, pod: PodId, app: AppId, ctx: &Ctx<'_>) -> bool {
        let assumed = self.held(pod).assumed;
        if assumed {
            self.hold(pod, app, Held::default(), ctx);
        }
        assumed
    }

    /// Reserves capacity for one pod per (node, millicores, MiB) entry, until `release` is called.
    pub(super) fn take(&mut self, held: &[(NodeId, u32, u32)]) {
        for (node, cpu, memory) in held {
            let record = &mut self.nodes[node.index()];
            (record.cpu, record.memory, record.pods) = (record.cpu + cpu, record.memory + memory, record.pods + 1);
            self.classes.node_changed(*node);
        }
    }
    /// Releases the capacity that `take` reserved.
    pub(super) fn release(&mut self, held: &[(NodeId, u32, u32)]) {
        for (node, cpu, memory) in held {
            let record = &mut self.nodes[node.index()];
            (record.cpu, record.memory, record.pods) = (record.cpu - cpu, record.memory - memory, record.pods - 1);
            self.classes.node_changed(*node);
        }
    }

    /// Refreshes the cached feasibility and scores of all nodes for a workload's pods.
    pub(super) fn look(&mut self, app: AppId, machines: &IdVec<NodeId, Machine>, ctx: &Ctx<'_>) {
        self.classes.look(app, &self.nodes, machines, ctx);
    }
    /// The node feasibility and scores for a workload's pods, as of the last `look`.
    pub(super) fn class(&self, app: AppId) -> &Class {
        self.classes.of(app)
    }

    fn held(&self, pod: PodId) -> Held {
        self.held.get(pod).map_or(Held::default(), |held| held.held())
    }

    fn hold(&mut self, pod: PodId, app: AppId, new: Held, ctx: &Ctx<'_>) {
        let old = self.held(pod);
        *self.held.entry(pod, Packed::of(Held::default())) = Packed::of(new);
        if (old.node, old.live) == (new.node, new.live) {
            return;
        }
        let (asked, spots) = (&ctx.spec.apps[app], &mut self.spots[app]);
        if let Some(node) = old.node.filter(|node| new.node == Some(*node)) {
            return spots.turns((node, self.nodes[node.index()].zone), new.live);
        }
        if let Some(node) = old.node {
            let record = &mut self.nodes[node.index()];
            record.cpu -= asked.cpu;
            record.memory -= asked.memory;
            record.pods -= 1;
            spots.leaves((node, record.zone), old.live);
            self.classes.node_changed(node);
        }
        if let Some(node) = new.node {
            let record = &mut self.nodes[node.index()];
            record.cpu += asked.cpu;
            record.memory += asked.memory;
            record.pods += 1;
            spots.comes((node, record.zone), new.live);
            self.classes.node_changed(node);
        }
    }
}
