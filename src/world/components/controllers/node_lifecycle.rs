//! Node lifecycle controller: detects nodes that stopped sending heartbeats, marks their pods not Ready, and taints the
//! nodes.
//!
//! Source: `pkg/controller/nodelifecycle/node_lifecycle_controller.go`. A periodic health check ("tick") is scheduled
//! only when it could detect a change. Its result does not depend on whether earlier ticks were skipped.

use super::cache::has_ended;
use super::desk::{Desk, Errand};
use super::roll_call::RollCall;
use super::workqueue::Workqueue;
use super::zones::{self, PASS_PERIOD, Zone, ZoneState};
use super::{ControllersEvent, Key};
use crate::base::{Id, IdSet, Span, Time};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{NodeId, ZoneId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::Eviction;
use crate::world::store::{Change, NodeObject, NodeReady, PodObject};
use crate::world::tables::pulse::LEASE_RENEW;

/// The node lifecycle controller's state for one node.
#[derive(Clone, Copy, Debug)]
struct Watched {
    /// The controller's view of the node's Ready condition, or `None` if the Node does not exist.
    ready: Option<NodeReady>,
    /// The grace period starts no earlier than this: when a new leader started, or when a full disruption ended.
    floor: Time,
    /// Whether the node should have the NoExecute taint. Without taint-based eviction, whether its pods were deleted.
    no_execute: bool,
    /// Whether marking some of the node's pods not Ready failed. The next health check retries.
    pods_left: bool,
    /// Whether to mark the node's pods not Ready once its Ready condition is observed as Unknown.
    marks: bool,
}

impl Watched {
    /// Whether the node is Ready and has no pending pod updates and no NoExecute taint.
    fn is_well(&self) -> bool {
        self.ready == Some(NodeReady::True) && !self.pods_left && !self.no_execute
    }
}

const UNSEEN: Watched = Watched { ready: None, floor: Time::ZERO, no_execute: false, pods_left: false, marks: false };

/// The state of the node lifecycle controller.
#[derive(Clone, Debug)]
pub(super) struct NodeLifecycle {
    phase: Time,
    default_grace: Span,
    default_eviction: Eviction,
    /// Time of the next scheduled health check, or `Time::NEVER`.
    tick: Time,
    nodes: Vec<Watched>,
    roll: RollCall,
    zones: Vec<Zone>,
    all_full: bool,
    /// Schedules every periodic health check. Tests use this to check that skipping them does not change results.
    pub(super) eager: bool,
}

impl NodeLifecycle {
    /// Creates a controller whose health checks run at `phase + k * period`. For a new leader, `phase` is the time at
    /// which it first lists all nodes.
    pub(super) fn new(phase: Time, behaviour: &Behaviour) -> NodeLifecycle {
        NodeLifecycle {
            phase,
            default_grace: behaviour.node_monitor_grace,
            default_eviction: if behaviour.taint_eviction { Eviction::Taints } else { Eviction::Timeout },
            tick: Time::NEVER,
            nodes: Vec::new(),
            roll: RollCall::default(),
            zones: Vec::new(),
            all_full: false,
            eager: false,
        }
    }

    /// Initializes a node's state from a new leader's initial list. The node's grace period starts no earlier than
    /// `floor`.
    pub(super) fn list(&mut self, node: NodeId, floor: Time, desk: &Desk<'_>, ctx: &Ctx<'_>) {
        let object = desk.node(node, ctx);
        *self.watched(node) = Watched {
            ready: object.map(|object| object.ready),
            floor,
            no_execute: object.is_some_and(|object| object.no_execute.is_some()),
            pods_left: false,
            marks: false,
        };
    }

    /// Handles an observed Node change. The NoSchedule taint is reconciled immediately, and everything else at the next
    /// health check.
    pub(super) fn node_changed(&mut self, node: NodeId, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let heard = desk.node(node, ctx).map(|object| (object.ready, object.no_schedule));
        let watched = self.watched(node);
        if heard.is_none() {
            *watched = UNSEEN;
        }
        let new = watched.ready != heard.map(|(ready, _)| ready);
        watched.ready = heard.map(|(ready, _)| ready);
        if heard.is_some_and(|(ready, tainted)| tainted != (ready != NodeReady::True)) {
            queue.add(Key::Taints(node), desk, ctx);
        }
        let lost = heard.is_some_and(|(ready, _)| ready == NodeReady::Unknown);
        if lost && std::mem::take(&mut self.watched(node).marks) {
            mark_pods(node, desk, ctx);
        }
        if new {
            self.wake(ctx.now, desk, ctx);
        }
    }

    /// Schedules the health check that will detect that the node has stopped renewing its Lease.
    pub(super) fn pulse_stopped(&mut self, node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        if let Some(at) = self.detection(node, desk, ctx) {
            self.wake(at, desk, ctx);
        }
    }

    /// Schedules a retry after a failed write of a node's Ready condition or, if `pods` is set, of its pods' readiness.
    pub(super) fn failed(&mut self, node: NodeId, pods: bool, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        self.watched(node).pods_left |= pods;
        self.wake(ctx.now + Span::nanos(1), desk, ctx);
    }

    /// Runs one health check over all nodes: detects missed heartbeats, decides which nodes gain or lose the NoExecute
    /// taint, and updates each zone's disruption state.
    pub(super) fn tick(&mut self, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        if self.tick != ctx.now {
            return;
        }
        self.tick = Time::NEVER;
        self.roll.call(ctx.pulses.beating());
        let well = |zone: usize| (self.roll.well_in(ZoneId::from_index(zone)), 0);
        let mut counts: Vec<(u32, u32)> = (0..self.zones.len()).map(well).collect();
        let mut queued = IdSet::default();
        self.zones.iter().flat_map(|zone| &zone.queue).for_each(|node| queued.set(*node, true));
        for node in self.roll.doubted().collect::<Vec<NodeId>>() {
            let watched = &self.nodes[node.index()];
            if watched.ready.is_none() {
                if !watched.pods_left {
                    self.roll.found_gone(node);
                }
                continue;
            }
            let (zone, renews) = (desk.machines[node].zone, self.renews(node, ctx));
            if renews && watched.is_well() && !queued.contains(node) && counts.get(zone.index()).is_some() {
                counts[zone.index()].0 += 1;
                self.roll.found_well(node, zone);
                continue;
            }
            let Some(object) = desk.node(node, ctx) else { continue };
            let object = object.clone();
            let silent = || !renews && self.deadline(node, ctx) <= ctx.now;
            if object.ready != NodeReady::Unknown && silent() {
                self.lose(node, &object, desk, ctx);
            } else {
                let watched = self.watched(node);
                watched.ready = Some(object.ready);
                if std::mem::take(&mut watched.pods_left) && object.ready != NodeReady::True {
                    mark_pods(node, desk, ctx);
                }
            }
            let zone = self.zone(zone);
            counts.resize(self.zones.len(), (0, 0));
            if self.nodes[node.index()].ready == Some(NodeReady::True) {
                counts[zone].0 += 1;
                self.reachable(node, zone, queue, desk, ctx);
            } else {
                counts[zone].1 += 1;
                let due = match self.eviction(ctx) {
                    Eviction::Taints => true,
                    Eviction::Timeout => self.times_out(node, &object, ctx).is_some_and(|due| due <= ctx.now),
                };
                if due && !queued.contains(node) && !self.nodes[node.index()].no_execute {
                    self.zones[zone].queue.push_back(node);
                }
            }
        }
        self.disruption(&counts, queue, desk, ctx);
        self.plan_passes(desk, ctx);
        self.plan_tick(desk, ctx);
    }

    /// Starts eviction for the nodes in a zone's queue, as far as the zone's rate limit allows.
    pub(super) fn zone_pass(&mut self, zone: ZoneId, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let index = self.zone(zone);
        if self.zones[index].pass != ctx.now {
            return;
        }
        self.zones[index].pass = Time::NEVER;
        while let Some(node) = self.zones[index].pop(ctx.now) {
            if desk.node(node, ctx).is_some_and(|object| object.ready != NodeReady::True) {
                self.watched(node).no_execute = true;
                match self.eviction(ctx) {
                    Eviction::Taints => queue.add(Key::Taints(node), desk, ctx),
                    Eviction::Timeout => delete_pods(node, desk, ctx),
                }
            } else if self.watched(node).ready != Some(NodeReady::True) {
                // The watch has not delivered the Unknown condition yet. The next health check requeues the node
                // (`SetRemove`).
                self.wake(ctx.now + Span::nanos(1), desk, ctx);
            }
        }
        self.plan_passes(desk, ctx);
    }

    /// Updates the node's NoSchedule and NoExecute taints to match its health.
    pub(super) fn reconcile_taints(&mut self, node: NodeId, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let Some(object) = desk.node(node, ctx) else { return };
        let taints = self.eviction(ctx) == Eviction::Taints;
        let (no_schedule, no_execute) = (object.ready != NodeReady::True, taints && self.watched(node).no_execute);
        let object = desk.node(node, ctx);
        if object.is_some_and(|object| (object.no_schedule, object.no_execute.is_some()) != (no_schedule, no_execute)) {
            queue.sent(Key::Taints(node));
            desk.write(Key::Taints(node), Change::NodeTaints { node, no_schedule, no_execute }, ctx);
        }
    }

    /// Handles a node that missed its heartbeats: sets its Ready condition to Unknown and, if it was Ready, marks all
    /// its pods not Ready regardless of tolerations and zone rate limits.
    ///
    /// The real controller skips the pods if the condition cannot be written. Here both writes are sent together,
    /// unless a webhook could reject the first.
    fn lose(&mut self, node: NodeId, object: &NodeObject, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let watched = self.watched(node);
        watched.ready = Some(NodeReady::Unknown);
        watched.pods_left = false;
        desk.run(Errand::NodeUnknown, node, Change::NodeStatus { node, ready: NodeReady::Unknown }, ctx);
        if object.ready == NodeReady::True {
            match ctx.spec.may_refuse("UPDATE", "nodes/status") {
                true => self.watched(node).marks = true,
                false => mark_pods(node, desk, ctx),
            }
        }
    }

    fn reachable(&mut self, node: NodeId, zone: usize, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        self.zones[zone].queue.retain(|other| *other != node);
        if std::mem::take(&mut self.watched(node).no_execute) {
            queue.add(Key::Taints(node), desk, ctx);
        }
    }

    /// Updates the zones' eviction rates from `counts`, their numbers of Ready and not Ready nodes. While no node in
    /// any zone is Ready, the controller assumes that it is itself cut off and removes all NoExecute taints. When that
    /// ends, all grace periods restart.
    fn disruption(&mut self, counts: &[(u32, u32)], queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let state = |(ready, not): &(u32, u32)| zones::state(*ready, *not);
        let all = counts.iter().filter(|count| **count != (0, 0)).all(|count| state(count) == ZoneState::Full);
        let all = all && counts.iter().any(|count| *count != (0, 0));
        let was = std::mem::replace(&mut self.all_full, all);
        if all && !was {
            for node in desk.machines.ids() {
                let zone = self.zone(desk.machines[node].zone);
                self.reachable(node, zone, queue, desk, ctx);
            }
            self.zones.iter_mut().for_each(|zone| zone.halt(ctx.now));
        } else if was && !all {
            for watched in &mut self.nodes {
                watched.floor = ctx.now;
            }
        }
        if !all {
            for (zone, count) in self.zones.iter_mut().zip(counts) {
                if was || zone.state != state(count) {
                    zone.pace(state(count), count.0 + count.1, ctx.now);
                }
            }
        }
    }

    fn plan_passes(&mut self, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        for index in 0..self.zones.len() {
            let zone = &mut self.zones[index];
            let Some(at) = zone.next_pass(ctx.now) else { continue };
            // The eviction queues run on their own timer. Never process a node at the instant it is queued, because the
            // watch cannot have delivered its Unknown condition yet.
            let at = (at + Span::nanos(1)).next_tick(self.phase, PASS_PERIOD);
            if at < zone.pass {
                zone.pass = at;
                let pass = ControllersEvent::ZonePass { master: desk.master, zone: ZoneId::from_index(index) };
                ctx.at(at, Event::Controllers(pass));
            }
        }
    }

    fn plan_tick(&mut self, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let later = ctx.now + Span::nanos(1);
        let retry = self.roll.doubted().any(|node| self.nodes[node.index()].pods_left);
        let known = || self.roll.doubted().filter(|node| self.nodes[node.index()].ready.is_some());
        let detections = known()
            .filter(|node| !ctx.pulses.is_beating(*node))
            .filter_map(|node| self.detection(node, desk, ctx))
            .min();
        let evictions = match self.eviction(ctx) {
            Eviction::Taints => None,
            Eviction::Timeout => known().filter_map(|node| self.times_out(node, desk.node(node, ctx)?, ctx)).min(),
        };
        let found = [detections, evictions].into_iter().flatten().min();
        let next = if retry || self.eager { Some(later) } else { found };
        if let Some(at) = next {
            self.wake(at.max(later), desk, ctx);
        }
    }

    /// Schedules a retry at the next health check after deleting a pod from an unhealthy node failed.
    pub(super) fn eviction_failed(&mut self, node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        self.watched(node).no_execute = false;
        self.wake(ctx.now + Span::nanos(1), desk, ctx);
    }

    /// Schedules the first periodic health check at or after `at`, unless an earlier one is already scheduled.
    pub(super) fn wake(&mut self, at: Time, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let at = at.max(ctx.now).next_tick(self.phase, ctx.spec.control_plane.controllers.node_monitor_period);
        if at < self.tick {
            self.tick = at;
            ctx.at(at, Event::Controllers(ControllersEvent::MonitorTick { master: desk.master }));
        }
    }

    /// Returns when a node that stopped renewing its Lease will be considered unreachable. Returns `None` if it is
    /// still renewing or is already marked Unknown.
    fn detection(&self, node: NodeId, desk: &Desk<'_>, ctx: &Ctx<'_>) -> Option<Time> {
        if ctx.pulses.is_beating(node) {
            return None;
        }
        desk.node(node, ctx).filter(|object| object.ready != NodeReady::Unknown)?;
        let lost = self.nodes.get(node.index()).is_some_and(|watched| watched.ready == Some(NodeReady::Unknown));
        (!lost).then(|| self.deadline(node, ctx))
    }

    /// Whether the node renews its Lease at least once per grace period, so that no health check can find it
    /// unreachable.
    fn renews(&self, node: NodeId, ctx: &Ctx<'_>) -> bool {
        ctx.pulses.is_beating(node) && LEASE_RENEW <= self.grace(ctx)
    }

    /// Returns the time of the health check that observed the node's last Lease renewal (`probeTimestamp`).
    fn probe(&self, node: NodeId, ctx: &Ctx<'_>) -> Time {
        let watched = self.nodes.get(node.index()).copied().unwrap_or(UNSEEN);
        let seen = ctx.pulses.last(node, ctx.now) + ctx.spec.timings.watch.median();
        seen.next_tick(self.phase, ctx.spec.control_plane.controllers.node_monitor_period).max(watched.floor)
    }

    /// Returns when the node counts as unreachable: one grace period after the health check that observed its last
    /// Lease renewal. The startup grace period does not apply, because it is for nodes without a Ready condition and
    /// kubelets register with one. Source: `node_lifecycle_controller.go` tryUpdateNodeHealth.
    fn deadline(&self, node: NodeId, ctx: &Ctx<'_>) -> Time {
        self.probe(node, ctx) + self.grace(ctx)
    }

    /// Returns when the pods of an unhealthy node may be deleted without taint-based eviction. For an unreachable node,
    /// the timeout counts from its last heartbeat, not from the detection. Returns `None` if the node is Ready,
    /// eviction uses taints, or the pods were already deleted.
    /// Source: kubernetes 1.12 `monitorNodeStatus`, probeTimestamp and readyTransitionTimestamp plus
    /// podEvictionTimeout.
    fn times_out(&self, node: NodeId, object: &NodeObject, ctx: &Ctx<'_>) -> Option<Time> {
        let asked = &ctx.spec.control_plane.controllers;
        let watched = self.nodes.get(node.index())?;
        if watched.no_execute || self.eviction(ctx) == Eviction::Taints {
            return None;
        }
        match watched.ready? {
            NodeReady::True => None,
            NodeReady::False => Some(object.ready_since + asked.pod_eviction_timeout),
            NodeReady::Unknown => Some(self.probe(node, ctx) + asked.pod_eviction_timeout),
        }
    }

    fn eviction(&self, ctx: &Ctx<'_>) -> Eviction {
        ctx.spec.control_plane.controllers.eviction.unwrap_or(self.default_eviction)
    }

    fn grace(&self, ctx: &Ctx<'_>) -> Span {
        ctx.spec.control_plane.controllers.node_monitor_grace.unwrap_or(self.default_grace)
    }

    fn watched(&mut self, node: NodeId) -> &mut Watched {
        if self.nodes.len() <= node.index() {
            self.nodes.resize(node.index() + 1, UNSEEN);
        }
        self.roll.doubt(node);
        &mut self.nodes[node.index()]
    }
    fn zone(&mut self, zone: ZoneId) -> usize {
        while self.zones.len() <= zone.index() {
            self.zones.push(Zone::new());
        }
        zone.index()
    }
}

/// Marks every Ready pod of a node not Ready. Source: `util/node/controller_utils.go` `MarkPodsNotReady`.
fn mark_pods(node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
    for (pod, object) in pods_on(node, desk, ctx) {
        if object.ready {
            let change = Change::PodStatus { pod, phase: object.phase, ready: false };
            desk.run(Errand::PodUnready, node, change, ctx);
        }
    }
}

/// Deletes all pods of an unhealthy node except DaemonSet pods, ignoring PodDisruptionBudgets.
/// Source: `util/node/controller_utils.go` `DeletePods`.
fn delete_pods(node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
    for (pod, object) in pods_on(node, desk, ctx) {
        if object.is_live() && !has_ended(object.phase) && !ctx.spec.apps[object.app].is_daemon() {
            desk.run(Errand::PodEviction, node, Change::DeletePod { pod, grace: None }, ctx);
        }
    }
}

/// Returns the node's pods as seen in the controller manager's cache.
pub(super) fn pods_on(node: NodeId, desk: &Desk<'_>, ctx: &Ctx<'_>) -> Vec<(crate::world::ids::PodId, PodObject)> {
    let known = |pod: &crate::world::ids::PodId| Some((*pod, desk.pod(*pod, ctx)?));
    ctx.store.pods_on(node).iter().filter_map(known).collect()
}
