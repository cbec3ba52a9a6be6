//! The leading scheduler: its cache, its queue and its current scheduling cycle.

use std::collections::BTreeMap;

use super::cache::SchedulerCache;
use super::cached_node::{NodeInfos, failed_node_filter};
use super::filters::{CacheSnapshot, check_daemon_pod_fits, drained_node_for, fits_node};
use super::node_picker::NodePicker;
use super::queue::SchedulingQueue;
use super::unschedulable::Unschedulable;
use super::{SchedulerEvent, hints, preemption};
use crate::base::{Collect, Id, Time};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{NodeId, PodId};
use crate::world::lease::LeaderElectionParticipant;
use crate::world::messages::effects::{ApiResult, Ctx, ReplyPolicy};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::store::ModifiedObject;
use crate::world::store::change::Change;
use crate::world::store::history::Revision;
use crate::world::store::objects::PodObject;

/// Tags a scheduler's API request as a pod binding, so that the scheduler can recognize the response.
const POD_BINDING_REQUEST_TAG: u32 = 1;
/// The first Kubernetes minor version in which a Node update retries only the unschedulable pods that may fit that
/// node. Source: `pkg/scheduler/eventhandlers.go`, `preCheckForNode`; queueing hints replace it from 1.32.
const FIRST_PRECHECK_MINOR: u16 = 22;

type Nominations = Vec<(PodId, NodeId)>;

/// The changes that may let an unschedulable pod fit.
#[derive(Default)]
struct Changes {
    may_help_any_pod: bool,
    nodes: Vec<NodeId>,
    pods: Vec<PodId>,
}

/// The working state of one kube-scheduler. It exists only for the leader, and for placing the cluster's pods before
/// the simulation starts.
#[derive(Clone, Debug)]
pub(super) struct Scheduler {
    process: LeaderElectionParticipant,
    behaviour: Behaviour,
    /// Whether a Node update retries only the unschedulable pods that may fit that node, instead of all of them.
    filters_node_events: bool,
    /// The lowest priority of any workload. Its pods have nothing to preempt.
    lowest_priority: u32,
    watch_cursor: Revision,
    pub(super) cache: SchedulerCache,
    node_picker: NodePicker,
    queue: SchedulingQueue,
    /// Pods that preempted lower-priority pods, each with its nominated node.
    nominated: Nominations,
    unschedulable_reasons: BTreeMap<PodId, Unschedulable>,
    /// The current scheduling cycle: its pod, attempt number and end time.
    current_cycle: Option<(PodId, u32, Time)>,
}

impl Scheduler {
    pub(super) fn new(process: LeaderElectionParticipant, ctx: &Ctx<'_>) -> Scheduler {
        let behaviour = Behaviour::of(process.version);
        Scheduler {
            process,
            behaviour,
            filters_node_events: process.version.minor >= FIRST_PRECHECK_MINOR,
            lowest_priority: ctx.spec.apps.iter().map(|app| app.priority).min().unwrap_or_default(),
            watch_cursor: Revision(0),
            cache: SchedulerCache::new(ctx, behaviour.taint_weight),
            node_picker: NodePicker::default(),
            queue: SchedulingQueue::new(behaviour.takes_backed_off),
            nominated: Vec::new(),
            unschedulable_reasons: BTreeMap::new(),
            current_cycle: None,
        }
    }

    /// Lists all nodes and pods as of revision `revision`. If `enqueue_unbound`, unbound pods are queued for
    /// scheduling.
    pub(super) fn list_nodes_and_pods(
        &mut self,
        revision: Revision,
        enqueue_unbound: bool,
        node_infos: &NodeInfos,
        ctx: &mut Ctx<'_>,
    ) {
        self.watch_cursor = revision;
        self.cache.add_new_nodes(node_infos);
        for node in node_infos.ids() {
            if let Some(object) = ctx.store.nodes().at(node, revision) {
                self.cache.update_node(node, object, node_infos);
            }
        }
        for pod in ctx.store.pods().ids() {
            if let Some(object) = ctx.store.pods().at(pod, revision) {
                self.cache.update_pod(pod, &object, ctx);
                self.update_pod_in_queue(pod, &object, enqueue_unbound, ctx);
            }
        }
        if enqueue_unbound {
            self.retry_unschedulable(None, node_infos, ctx);
        }
    }

    /// Applies the watch events from revision `from` to `to`. Unbound pods are queued for scheduling only if
    /// `enqueue_unbound` is set.
    pub(super) fn on_watch_events(
        &mut self,
        from: Revision,
        to: Revision,
        enqueue_unbound: bool,
        node_infos: &NodeInfos,
        ctx: &mut Ctx<'_>,
    ) {
        if to <= self.watch_cursor {
            return;
        }
        let store = ctx.store;
        let Some(touched) = store.touched(from.max(self.watch_cursor), to) else {
            return self.list_nodes_and_pods(to, enqueue_unbound, node_infos, ctx);
        };
        self.watch_cursor = to;
        self.cache.add_new_nodes(node_infos);
        let mut changes = Changes::default();
        for touched in touched {
            match touched {
                ModifiedObject::Pod(pod) => {
                    let Some(object) = store.pods().at(pod, to) else { continue };
                    if self.cache.update_pod(pod, &object, ctx) && !self.unschedulable_reasons.is_empty() {
                        changes.pods.push(pod);
                    }
                    self.update_pod_in_queue(pod, &object, enqueue_unbound, ctx);
                }
                ModifiedObject::Node(node) => {
                    let Some(object) = store.nodes().at(node, to) else { continue };
                    if self.cache.update_node(node, object, node_infos) {
                        // Deleting a Node can remove a topology spread domain, which may let any unschedulable pod fit.
                        changes.may_help_any_pod |= !self.filters_node_events || !object.exists;
                        changes.nodes.push(node);
                    }
                }
                ModifiedObject::Endpoint(_)
                | ModifiedObject::Budget(_)
                | ModifiedObject::Set(_)
                | ModifiedObject::Deployment(_)
                | ModifiedObject::Lease(_)
                | ModifiedObject::Volume(_) => {}
            }
        }
        if enqueue_unbound && !(changes.nodes.is_empty() && changes.pods.is_empty()) {
            self.retry_unschedulable((!changes.may_help_any_pod).then_some(&changes), node_infos, ctx);
        }
        if enqueue_unbound {
            self.start_scheduling_cycle(ctx);
        }
    }

    /// Handles a change of a node's own labels or taints.
    pub(super) fn on_node_edited(&mut self, node: NodeId, node_infos: &NodeInfos, ctx: &mut Ctx<'_>) {
        self.cache.add_new_nodes(node_infos);
        self.cache.invalidate_node(node);
        self.retry_unschedulable(None, node_infos, ctx);
        self.start_scheduling_cycle(ctx);
    }

    /// Picks a node for a pod and assumes the pod on it.
    pub(super) fn place_pod(
        &mut self,
        pod: PodId,
        attempt: u32,
        node_infos: &NodeInfos,
        ctx: &Ctx<'_>,
    ) -> Result<NodeId, Unschedulable> {
        let (repelling, others) = self.nominated_ahead_of(pod, ctx);
        let reservations = others.iter().map(|(other, node)| (*node, ctx.settings(*other))).collect_vec();
        self.cache.reserve_capacity(&reservations);
        for &(other, node) in &repelling {
            self.cache.assume_pod(other, ctx.store.pods().template(other), node, ctx);
        }
        let found = self.find_node(pod, attempt, node_infos, ctx);
        for (other, _) in repelling {
            self.cache.forget_pod(other, ctx.store.pods().template(other), ctx);
        }
        self.cache.release_capacity(&reservations);
        let node = found?;
        self.cache.assume_pod(pod, ctx.store.pods().template(pod), node, ctx);
        Ok(node)
    }

    /// Finds a node for a pod: its nominated node if the pod fits there, otherwise the best feasible node.
    fn find_node(
        &mut self,
        pod: PodId,
        attempt: u32,
        node_infos: &NodeInfos,
        ctx: &Ctx<'_>,
    ) -> Result<NodeId, Unschedulable> {
        let app = ctx.store.pods().template(pod);
        self.cache.track_revision(pod, ctx);
        let snapshot = CacheSnapshot { cache: &self.cache, node_infos, store: ctx.store, pod };
        if let Some(node) = self.nominated_node(pod)
            && fits_node(node, snapshot, ctx)
        {
            return Ok(node);
        }
        if let Some(node) = drained_node_for(pod, snapshot, ctx) {
            return Ok(node);
        }
        match ctx.store.daemon_node(pod, ctx.spec) {
            Some(node) => check_daemon_pod_fits(app, node, &self.cache, node_infos, ctx),
            None => self.node_picker.pick_node(app, pod, u64::from(attempt), &mut self.cache, node_infos, ctx),
        }
    }

    fn nominated_node(&self, pod: PodId) -> Option<NodeId> {
        self.nominated.iter().find(|(other, _)| *other == pod).map(|(_, node)| *node)
    }

    /// The other nominated pods of equal or higher priority: those that will keep pods off their node, and those that
    /// need only capacity. Source: `RunFilterPluginsWithNominatedPods` in `pkg/scheduler/framework/runtime`.
    fn nominated_ahead_of(&self, pod: PodId, ctx: &Ctx<'_>) -> (Nominations, Nominations) {
        let is_ahead = |other: PodId| other != pod && ctx.settings(other).priority >= ctx.settings(pod).priority;
        self.nominated.iter().filter(|(other, _)| is_ahead(*other)).partition(|(other, _)| {
            let rules = ctx.store.layout().pod_rules(ctx.spec, ctx.store.pods().template(*other));
            rules.repel_pods() && self.cache.node_of(*other).is_none()
        })
    }

    pub(super) fn audit(&self, ctx: &Ctx<'_>) {
        self.cache.audit(self.watch_cursor, ctx);
    }

    pub(super) fn why_pending(&self, pod: PodId) -> Option<Unschedulable> {
        self.unschedulable_reasons.get(&pod).copied()
    }

    /// Ends the current scheduling cycle: binds the pod, or tries preemption and requeues it.
    pub(super) fn end_cycle(&mut self, node_infos: &NodeInfos, ctx: &mut Ctx<'_>) {
        let Some((pod, attempt, at)) = self.current_cycle else { return };
        if at != ctx.now {
            return;
        }
        self.current_cycle = None;
        if self.queue.contains(pod) && self.cache.node_of(pod).is_none() {
            match self.place_pod(pod, attempt, node_infos, ctx) {
                Ok(node) => {
                    let reply = ReplyPolicy::OnFailure(self.process.reply_to(POD_BINDING_REQUEST_TAG, pod.index()));
                    ctx.write(self.process.client, Change::Bind { pod, node }, reply);
                }
                Err(reasons) => {
                    self.unschedulable_reasons.insert(pod, reasons);
                    self.preempt(pod, attempt, node_infos, ctx);
                    self.requeue(pod, false, ctx);
                }
            }
        }
        self.start_scheduling_cycle(ctx);
    }

    /// Handles the API's response to a binding. On failure, releases the assumed placement and requeues the pod.
    pub(super) fn on_bind_response(&mut self, pod: PodId, result: ApiResult, ctx: &mut Ctx<'_>) {
        let app = ctx.store.pods().template(pod);
        if result.is_err() && self.cache.forget_pod(pod, app, ctx) {
            self.requeue(pod, true, ctx);
        }
    }

    /// Reactivates a pod whose back-off, or maximum time in the unschedulable queue, has expired.
    pub(super) fn reactivate_pod(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.queue.activate_if_due(pod, ctx.now);
        self.start_scheduling_cycle(ctx);
    }

    /// Preempts lower-priority pods if that lets `pod` fit, and nominates their node for it.
    fn preempt(&mut self, pod: PodId, attempt: u32, node_infos: &NodeInfos, ctx: &mut Ctx<'_>) {
        let app = ctx.store.pods().template(pod);
        if ctx.store.layout().workload_layout(app).never_preempts
            || preemption::pod_priority(pod, ctx) <= self.lowest_priority
            || !preemption::may_preempt(pod, self.nominated_node(pod), self.watch_cursor, ctx)
        {
            return;
        }
        let snapshot = CacheSnapshot { cache: &self.cache, node_infos, store: ctx.store, pod };
        let target = preemption::pick_preemption_target(attempt, snapshot, self.watch_cursor, ctx);
        let Some(found) = target else { return };
        let priority = |pod: PodId| preemption::pod_priority(pod, ctx);
        self.nominated
            .retain(|(other, node)| *other != pod && (*node != found.node || priority(*other) >= priority(pod)));
        self.nominated.push((pod, found.node));
        for victim in found.victims {
            if ctx.store.pods().at(victim, self.watch_cursor).is_some_and(PodObject::is_live) {
                ctx.write(self.process.client, Change::Preempt { pod: victim, by: pod }, ReplyPolicy::Never);
            }
        }
    }

    fn update_pod_in_queue(&mut self, pod: PodId, object: &PodObject, enqueue_unbound: bool, ctx: &Ctx<'_>) {
        if object.node.is_some() || !object.is_live() {
            self.queue.remove(pod);
            if !self.unschedulable_reasons.is_empty() {
                self.unschedulable_reasons.remove(&pod);
                self.nominated.retain(|(other, _)| *other != pod);
            }
        } else if enqueue_unbound && !self.queue.contains(pod) {
            self.queue.add(pod, ctx.settings(pod).priority, ctx.now);
        }
    }

    fn requeue(&mut self, pod: PodId, after_error: bool, ctx: &mut Ctx<'_>) {
        if let Some(at) = self.queue.requeue(pod, after_error, ctx.now, self.behaviour.unschedulable_flush) {
            ctx.at(at, Event::Scheduler(SchedulerEvent::Flush { master: self.process.master, pod }));
        }
    }

    /// Retries the unschedulable pods that may fit after `changes`. With `None`, retries all.
    fn retry_unschedulable(&mut self, changes: Option<&Changes>, node_infos: &NodeInfos, ctx: &mut Ctx<'_>) {
        let (spec, store, cached_nodes) = (ctx.spec, ctx.store, &self.cache.nodes);
        let may_help = |pod: PodId| {
            let Some(Changes { nodes: updated_nodes, pods, .. }) = changes else { return true };
            let hints_miss = |reasons| hints::miss(pod, reasons, pods, self.process.version, ctx);
            if !pods.is_empty() && !self.unschedulable_reasons.get(&pod).is_some_and(hints_miss) {
                return true;
            }
            if updated_nodes.is_empty() {
                return false;
            }
            let (app, layout) = (store.pods().template(pod), store.layout());
            let admits = |node: &NodeId| {
                failed_node_filter(spec, layout, app, &cached_nodes[node.index()], &node_infos[*node]).is_none()
            };
            updated_nodes.iter().any(admits)
                || store.daemon_node(pod, spec).is_some_and(|node| updated_nodes.contains(&node))
                || layout.pod_rules(spec, app).spreads.iter().any(|spread| spread.honors_taints)
        };
        for (pod, at) in self.queue.retry_unschedulable(ctx.now, may_help) {
            ctx.at(at, Event::Scheduler(SchedulerEvent::Flush { master: self.process.master, pod }));
        }
    }

    /// Starts the next scheduling cycle unless one is running. Cycles are serial, but bindings are written
    /// asynchronously.
    pub(super) fn start_scheduling_cycle(&mut self, ctx: &mut Ctx<'_>) {
        if self.current_cycle.is_some() {
            return;
        }
        let Some((pod, attempt)) = self.queue.pop() else { return };
        let name = ctx.store.pods().name(pod);
        let mut draw = ctx.draw(Purpose::SchedulingCycle, name, u64::from(attempt));
        let at = ctx.now + ctx.spec.timings.scheduling.sample(&mut draw);
        self.current_cycle = Some((pod, attempt, at));
        ctx.at(at, Event::Scheduler(SchedulerEvent::CycleEnds { master: self.process.master }));
    }
}
