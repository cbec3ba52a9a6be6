//! The leading controller manager, which dispatches watch events, timers and API responses to its controllers.

use super::autoscaling::Autoscaling;
use super::cache::Cache;
use super::cloud_nodes::CloudNodes;
use super::daemon_sets::DaemonSets;
use super::deployment::{self, Deployments};
use super::desk::{Asked, Desk, Errand, Machine, asked};
use super::disruption;
use super::endpoints::Endpoints;
use super::node_lifecycle::NodeLifecycle;
use super::pod_gc::PodGc;
use super::progress::{self, Progress};
use super::replica_sets::ReplicaSets;
use super::stateful_sets;
use super::taint_eviction::TaintEviction;
use super::volumes::Volumes;
use super::workqueue::Workqueue;
use super::{ControllersEvent, Key};
use crate::base::{Id, IdSet, IdVec, Span, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, BudgetId, ClientId, MasterId, NodeId, PodId, VolumeId};
use crate::world::lease::Election;
use crate::world::messages::effects::{Ctx, Outcome};
use crate::world::purpose::Purpose;
use crate::world::spec::{RolloutKind, WorkloadKind};
use crate::world::store::{ApiError, BudgetObject, Change, Revision, Touched};

/// The longest period of the controllers' timers. Their phase offset is sampled within this period.
const LONGEST_PERIOD: Span = Span::secs(20);

/// The state of a controller manager process while it is the leader.
#[derive(Clone, Debug)]
pub(super) struct ControllerManager {
    master: MasterId,
    client: ClientId,
    incarnation: u32,
    version: Version,
    cursor: Revision,
    /// Whether the informer caches are synced, so that the controllers are running.
    filled: bool,
    /// Whether the sampled cache sync time has passed. The caches also need a connected watch to become `filled`.
    synced: bool,
    cache: Cache,
    /// Nodes last observed to exist and be in service. Their pods are skipped by the check for orphaned pods.
    homes: IdSet<NodeId>,
    queue: Workqueue,
    deployments: Deployments,
    progress: Progress,
    daemons: DaemonSets,
    sets: ReplicaSets,
    endpoints: Endpoints,
    pub(super) nodes: NodeLifecycle,
    taints: TaintEviction,
    gc: PodGc,
    volumes: Volumes,
    cloud: CloudNodes,
    autoscaling: Autoscaling,
}

/// Builds a `Desk` that borrows only `machines` and copies the other fields, so the manager can still be borrowed
/// mutably.
macro_rules! desk {
    ($manager:expr, $machines:expr) => {
        Desk {
            master: $manager.master,
            client: $manager.client,
            incarnation: $manager.incarnation,
            version: $manager.version,
            cursor: $manager.cursor,
            machines: $machines,
        }
    };
}

impl ControllerManager {
    /// Creates the state of a process that has just become leader, and samples the phase of its timers.
    pub(super) fn new(master: MasterId, client: ClientId, election: &Election, ctx: &Ctx<'_>) -> ControllerManager {
        let version = election.version(master);
        let apps = ctx.spec.apps.len();
        let phase = ctx.draw(Purpose::Phase, election.name(master), 0).span_below(LONGEST_PERIOD);
        let within = |period: Span| Time::from_nanos(phase.as_nanos() % period.as_nanos().max(1));
        let monitor = within(ctx.spec.control_plane.controllers.node_monitor_period);
        ControllerManager {
            master,
            client,
            incarnation: election.incarnation(master),
            version,
            cursor: Revision(0),
            filled: false,
            synced: false,
            cache: Cache::new(apps),
            homes: IdSet::default(),
            queue: Workqueue::new(ctx.spec),
            deployments: Deployments::default(),
            progress: Progress::default(),
            daemons: DaemonSets::new(ctx),
            sets: ReplicaSets::default(),
            endpoints: Endpoints::new(apps),
            nodes: NodeLifecycle::new(monitor, &Behaviour::of(version)),
            taints: TaintEviction::default(),
            gc: PodGc::new(within(LONGEST_PERIOD)),
            volumes: Volumes::default(),
            cloud: CloudNodes::new(monitor),
            autoscaling: Autoscaling::new(within(LONGEST_PERIOD), ctx),
        }
    }

    /// Sets up the leader at the start of a run, with synced caches and empty work queues.
    pub(super) fn open(&mut self, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        self.cursor = ctx.store.revision();
        (self.synced, self.filled) = (true, true);
        self.list(Time::ZERO, machines, ctx);
    }

    /// Starts a new leader's controllers once the cache sync time has passed and its watch is connected. The leader
    /// resets the grace period of all nodes and checks every object once.
    pub(super) fn try_fill(&mut self, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if self.filled || !self.synced || !ctx.watches.is_connected(self.client) {
            return;
        }
        self.filled = true;
        self.cursor = ctx.cursor(self.client);
        let phase = ctx.now;
        self.nodes = NodeLifecycle::new(phase, &Behaviour::of(self.version));
        (self.gc, self.cloud) = (PodGc::new(phase), CloudNodes::new(phase));
        self.list(phase, machines, ctx);
        self.look_at_everything(machines, ctx);
    }

    fn list(&mut self, floor: Time, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        let desk = desk!(self, machines);
        for pod in ctx.store.pods().ids() {
            if let Some(object) = ctx.store.pods().at(pod, desk.cursor) {
                let change = self.cache.absorb(pod, &object);
                if !self.daemons.is_empty() {
                    self.daemons.pod_changed(object.app, pod, change, ctx);
                }
                let endpoint = ctx.store.pods().endpoint_at(pod, desk.cursor);
                self.endpoints.listed(pod, endpoint);
            }
        }
        for node in machines.ids() {
            self.homes.set(node, desk.is_home(node, ctx));
            self.nodes.list(node, floor, &desk, ctx);
        }
        self.autoscaling.begin(&desk, ctx);
        if ctx.spec.asks_about_leases() {
            // When Lease renewals are individual writes, a webhook can block them without any notice, so start
            // monitoring.
            self.nodes.wake(ctx.now, &desk, ctx);
        }
    }

    fn look_at_everything(&mut self, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        let desk = desk!(self, machines);
        for app in ctx.spec.apps.ids() {
            self.queue.add(Key::Deployment(app), &desk, ctx);
        }
        for set in ctx.store.sets().ids() {
            self.sets.check(set, &self.cache, &mut self.queue, &desk, ctx);
        }
        for budget in (0..ctx.spec.budgets.len()).map(BudgetId::from_index) {
            self.queue.add(Key::Budget(budget), &desk, ctx);
        }
        for pod in ctx.store.pods().ids() {
            self.endpoints.pod_changed(pod, &mut self.queue, &desk, ctx);
        }
        for volume in (0..ctx.store.volumes()).map(VolumeId::from_index) {
            self.volumes.check(volume, &desk, ctx);
        }
        for node in machines.ids() {
            self.node_changed(node, machines, ctx);
        }
        self.nodes.wake(ctx.now, &desk!(self, machines), ctx);
    }

    /// Processes the watch events between revisions `from` and `to`, or relists if they are no longer available.
    pub(super) fn heard(&mut self, from: Revision, to: Revision, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if !self.filled {
            return self.try_fill(machines, ctx);
        }
        let store = ctx.store;
        let Some(touched) = store.touched(from, to) else { return self.listed(to, machines, ctx) };
        self.cursor = to;
        for touched in touched {
            self.object_changed(touched, machines, ctx);
        }
    }

    /// Relists all objects at revision `at` and processes every difference from the cache.
    pub(super) fn listed(&mut self, at: Revision, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if !self.filled {
            return self.try_fill(machines, ctx);
        }
        self.cursor = at;
        for pod in ctx.store.pods().ids() {
            self.pod_changed(pod, machines, ctx);
        }
        self.look_at_everything(machines, ctx);
    }

    fn object_changed(&mut self, touched: Touched, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        let desk = desk!(self, machines);
        match touched {
            Touched::Pod(pod) => self.pod_changed(pod, machines, ctx),
            Touched::Node(node) => self.node_changed(node, machines, ctx),
            Touched::Budget(budget) => disruption::check(budget, &self.cache, &mut self.queue, &desk, ctx),
            Touched::Set(set) => {
                self.sets.check(set, &self.cache, &mut self.queue, &desk, ctx);
                let app = ctx.store.sets().now(set).app;
                self.rollout_changed(app, &desk, ctx);
            }
            Touched::Deployment(app) => {
                self.endpoints.service_changed(app, &mut self.queue, &desk, ctx);
                self.rollout_changed(app, &desk, ctx);
            }
            Touched::Volume(volume) => self.volumes.check(volume, &desk, ctx),
            Touched::Endpoint(_) | Touched::Lease(_) => {}
        }
    }

    fn rollout_changed(&mut self, app: AppId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        match ctx.spec.apps[app].kind {
            WorkloadKind::Deployment => {
                let rolling = deployment::is_rolling(app, desk, ctx);
                self.progress.look(app, rolling, &self.cache, desk, ctx);
                if rolling {
                    self.queue.add(Key::Deployment(app), desk, ctx);
                }
            }
            WorkloadKind::StatefulSet { .. } | WorkloadKind::DaemonSet { .. } => {
                self.queue.add(Key::Deployment(app), desk, ctx);
            }
        }
    }

    fn pod_changed(&mut self, pod: PodId, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        let desk = desk!(self, machines);
        let Some(object) = ctx.store.pods().at(pod, desk.cursor) else { return };
        let (old, new) = self.cache.absorb(pod, &object);
        let homeless = object.node.filter(|node| !self.homes.contains(*node) && !desk.is_home(*node, ctx));
        let (app, set) = (object.app, object.set);
        if let Some(node) = homeless {
            self.gc.check(node, &desk, ctx);
        }
        if let Some(volume) = ctx.store.volume_of(pod) {
            self.volumes.check(volume, &desk, ctx);
        }
        if old == new {
            return;
        }
        if old.endpoint != new.endpoint {
            self.endpoints.pod_changed(pod, &mut self.queue, &desk, ctx);
        }
        if old.active != new.active {
            self.sets.pod_changed(set, pod, (old, new), &self.cache, (&mut self.queue, &desk), ctx);
        }
        if (old.exists, old.healthy) != (new.exists, new.healthy) {
            for budget in ctx.store.budgets_of(app) {
                disruption::check(*budget, &self.cache, &mut self.queue, &desk, ctx);
            }
        }
        if (old.active, old.healthy) != (new.active, new.healthy) {
            self.autoscaling.pod_changed(app, &desk, ctx);
        }
        let asked = &ctx.spec.apps[app];
        let awaited = old.exists != new.exists && asked.rollout.kind == RolloutKind::Recreate;
        match asked.kind {
            WorkloadKind::Deployment if awaited || (old.active, old.healthy) != (new.active, new.healthy) => {
                self.rollout_changed(app, &desk, ctx);
            }
            WorkloadKind::Deployment => {}
            WorkloadKind::StatefulSet { .. } => self.rollout_changed(app, &desk, ctx),
            WorkloadKind::DaemonSet { .. } => {
                if self.daemons.pod_changed(app, pod, (old, new), ctx) {
                    self.rollout_changed(app, &desk, ctx);
                }
            }
        }
    }

    fn node_changed(&mut self, node: NodeId, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        let desk = desk!(self, machines);
        self.homes.set(node, desk.is_home(node, ctx));
        self.nodes.node_changed(node, &mut self.queue, &desk, ctx);
        self.taints.node_changed(node, &desk, ctx);
        self.daemons.node_changed(node, &mut self.queue, &desk, ctx);
        self.gc.check(node, &desk, ctx);
        self.cloud.check(node, ctx.now, &desk, ctx);
    }

    /// Tells the node lifecycle controller that a node has stopped renewing its Lease.
    pub(super) fn pulse_stopped(&mut self, node: NodeId, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if self.filled {
            self.nodes.pulse_stopped(node, &desk!(self, machines), ctx);
        }
    }
    /// Tells the cloud node lifecycle controller that a node's instance was removed.
    pub(super) fn machine_gone(&mut self, node: NodeId, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if self.filled {
            self.cloud.check(node, ctx.now, &desk!(self, machines), ctx);
        }
    }

    /// Resumes the volume detach operations that were hanging on this node.
    pub(super) fn volumes_let_go(&mut self, node: NodeId, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        self.volumes.let_go(node, &desk!(self, machines), ctx);
    }

    /// Schedules the node lifecycle controller's next health check. For tests.
    #[cfg(test)]
    pub(super) fn wake_monitor(&mut self, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        self.nodes.wake(ctx.now, &desk!(self, machines), ctx);
    }

    /// Dispatches a scheduled event to the controller that it belongs to.
    pub(super) fn step(&mut self, event: ControllersEvent, machines: &IdVec<NodeId, Machine>, ctx: &mut Ctx<'_>) {
        if let ControllersEvent::CachesFilled { incarnation, .. } = event
            && incarnation == self.incarnation
        {
            self.synced = true;
            return self.try_fill(machines, ctx);
        }
        if !self.filled {
            return;
        }
        let desk = desk!(self, machines);
        match event {
            ControllersEvent::Reconcile { key, .. } => {
                if self.queue.take(key, ctx) {
                    self.reconcile(key, &desk, ctx);
                    self.work_on(key, &desk, ctx);
                }
            }
            ControllersEvent::RolloutRecheck { app, .. } => self.rollout_changed(app, &desk, ctx),
            ControllersEvent::JobGoesOn { set, .. } => self.sets.check(set, &self.cache, &mut self.queue, &desk, ctx),
            ControllersEvent::ProgressDeadline { app, .. } => {
                if let Some(change) = self.progress.deadline(app, &self.cache, &desk, ctx) {
                    progress::write(app, change, &mut self.queue, &desk, ctx);
                }
            }
            ControllersEvent::BudgetRecheck { budget, .. } => {
                disruption::check(budget, &self.cache, &mut self.queue, &desk, ctx);
            }
            ControllersEvent::MonitorTick { .. } => self.nodes.tick(&mut self.queue, &desk, ctx),
            ControllersEvent::ZonePass { zone, .. } => self.nodes.zone_pass(zone, &mut self.queue, &desk, ctx),
            ControllersEvent::EvictFrom { node, .. } => self.taints.evict(node, &desk, ctx),
            ControllersEvent::Orphans { node, .. } => self.gc.collect(node, &desk, ctx),
            ControllersEvent::Volume { volume, .. } => self.volumes.over(volume, &desk, ctx),
            ControllersEvent::Autoscale { app, .. } => self.autoscaling.sync(app, &desk, ctx),
            ControllersEvent::InstanceCheck { node, .. } => self.cloud.look(node, &desk, ctx),
            ControllersEvent::CachesFilled { .. } | ControllersEvent::Answer { .. } | ControllersEvent::Lease(_) => {}
        }
    }

    /// Lets the worker that finished `done` reconcile waiting objects until one of them needs a write.
    fn work_on(&mut self, mut done: Key, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        while let Some(key) = self.queue.next(done) {
            self.reconcile(key, desk, ctx);
            done = key;
        }
    }

    fn reconcile(&mut self, key: Key, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        match key {
            Key::Deployment(app) => self.workload(app, desk, ctx),
            Key::Endpoints(app) => self.endpoints.reconcile(app, &mut self.queue, desk, ctx),
            Key::Set(set) => self.sets.reconcile(set, &self.cache, &mut self.queue, desk, ctx),
            Key::Budget(budget) => disruption::reconcile(budget, &self.cache, &mut self.queue, desk, ctx),
            Key::Taints(node) => self.nodes.reconcile_taints(node, &mut self.queue, desk, ctx),
        }
    }

    fn workload(&mut self, app: AppId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        match ctx.spec.apps[app].kind {
            WorkloadKind::Deployment => self.deployments.reconcile(app, &self.cache, &mut self.queue, desk, ctx),
            WorkloadKind::StatefulSet { .. } => stateful_sets::reconcile(app, &mut self.queue, desk, ctx),
            WorkloadKind::DaemonSet { .. } => {
                self.daemons.reconcile(app, &self.cache, &mut self.queue, desk, ctx);
            }
        }
    }

    /// Handles the API server's response to a controller's write. `kind` and `index` come from the request token.
    pub(super) fn answer(
        &mut self,
        kind: u32,
        index: usize,
        result: Outcome,
        machines: &IdVec<NodeId, Machine>,
        ctx: &mut Ctx<'_>,
    ) {
        let desk = desk!(self, machines);
        match asked(kind, index) {
            Some(Asked::Of(key)) => self.written(key, result, &desk, ctx),
            // No retry is needed if the write succeeded or the object no longer exists.
            Some(Asked::For(..)) if result.is_ok() || result == Err(ApiError::NotFound) => {}
            Some(Asked::For(errand, node)) => match errand {
                Errand::NodeUnknown => self.nodes.failed(node, false, &desk, ctx),
                Errand::PodUnready => self.nodes.failed(node, true, &desk, ctx),
                Errand::TaintEviction => self.taints.failed(node, &desk, ctx),
                Errand::Orphan => self.gc.failed(node, &desk, ctx),
                Errand::NodeDeletion => self.cloud.failed(node, &desk, ctx),
                Errand::Volume => self.volumes.failed(VolumeId(node.0), &desk, ctx),
                Errand::PodEviction => self.nodes.eviction_failed(node, &desk, ctx),
            },
            None => {}
        }
    }

    fn written(&mut self, key: Key, result: Outcome, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let done = match result {
            Ok(()) => true,
            // NotFound is not a failure when deleting a pod or tainting a node that is already gone.
            Err(ApiError::NotFound) => match key {
                Key::Taints(_) | Key::Set(_) | Key::Deployment(_) => true,
                Key::Endpoints(_) | Key::Budget(_) => false,
            },
            Err(_) => false,
        };
        if !done && let Key::Set(set) = key {
            self.sets.failed(set);
        }
        let Some(mut settled) = self.queue.answered(key, done) else { return };
        match key {
            Key::Endpoints(app) => self.endpoints.settled(app, &mut settled, desk, ctx),
            Key::Set(set) => {
                if !self.sets.settled(set, settled, &mut self.queue, desk, ctx) {
                    return;
                }
            }
            Key::Deployment(app) if settled.failed => self.daemons.failed(app),
            Key::Deployment(_) | Key::Budget(_) | Key::Taints(_) => {}
        }
        self.queue.settle(key, settled, desk, ctx);
        self.work_on(key, desk, ctx);
    }
}

/// Returns the writes that set each PodDisruptionBudget's status from the pods and Deployments in the store.
pub(super) fn first_budgets(ctx: &Ctx<'_>) -> Vec<Change> {
    let mut cache = Cache::new(ctx.spec.apps.len());
    let machines = IdVec::new();
    let now = ctx.store.revision();
    let desk = Desk {
        master: MasterId(0),
        client: ClientId(0),
        incarnation: 0,
        version: Version::default(),
        cursor: now,
        machines: &machines,
    };
    for pod in ctx.store.pods().ids() {
        cache.absorb(pod, &ctx.store.pods().now(pod));
    }
    let mut changes = Vec::new();
    for budget in (0..ctx.spec.budgets.len()).map(BudgetId::from_index) {
        let Some((status, _)) = disruption::wanted(budget, &cache, &desk, ctx) else { continue };
        if ctx.store.budgets().now(budget) != &status {
            let BudgetObject { allowed, healthy, desired, expected, disrupted } = status;
            let known = ctx.store.budgets().since(budget);
            changes.push(Change::BudgetStatus { budget, allowed, healthy, desired, expected, disrupted, known });
        }
    }
    changes
}
