//! What the condition of a custom invariant can read.

use std::sync::{Mutex, PoisonError};

use super::directory::{Directory, UnknownName};
use super::lookups::{Lookup, Lookups};
use super::measure::{Measure, Scope, Subject, Target, View};
use crate::base::{IdVec, Span, Time, Version};
use crate::observe::figures::RunStatistics;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::instance::Instance;
use crate::world::spec::Spec;
use crate::world::store::{NodeReady, Store};

static NO_INSTANCES: IdVec<NodeId, Instance> = IdVec::new();
static NO_NAMES: Directory = Directory::EMPTY;

/// A read-only view of the cluster at one time, for the condition of an [`Invariant`](crate::Invariant).
///
/// A name that matches nothing, or a measure that cannot be observed, ends the run with an error.
#[derive(Clone, Copy, Debug)]
pub struct ClusterState<'a> {
    pub(super) time: Time,
    view: View<'a>,
    pub(super) directory: &'a Directory,
    etcd_leader: Option<NodeId>,
    pub(super) lookups: Option<&'a Mutex<Lookups>>,
}

impl<'a> ClusterState<'a> {
    /// Creates a view at time `at` that has no cloud instances, and knows workloads only through [`Self::ready`] and
    /// [`Self::wanted`].
    #[cfg_attr(not(rollproof_internals), doc(hidden))]
    pub const fn new(at: Time, figures: &'a RunStatistics, store: &'a Store, spec: &'a Spec) -> ClusterState<'a> {
        let view = View { statistics: figures, store, spec, instances: &NO_INSTANCES, pending: &[] };
        ClusterState::of_run(at, view, &NO_NAMES, None)
    }

    pub(crate) const fn of_run(
        time: Time,
        view: View<'a>,
        directory: &'a Directory,
        etcd_leader: Option<NodeId>,
    ) -> ClusterState<'a> {
        ClusterState { time, view, directory, etcd_leader, lookups: None }
    }

    /// The time since the start of the run.
    pub fn time(&self) -> Span {
        self.time.since(Time::ZERO)
    }

    /// The workload with this id, as reports print it: `kafka`, `data/kafka` or `StatefulSet data/kafka`.
    pub fn workload(&self, id: &str) -> WorkloadState<'a> {
        let target = self.require(self.directory.find(Scope::Workloads, id));
        WorkloadState { cluster: *self, app: target.and_then(Target::workload) }
    }

    /// All workloads, in scenario order.
    pub fn workloads(&self) -> impl Iterator<Item = WorkloadState<'a>> + use<'a> {
        let cluster = *self;
        self.view.spec.apps.ids().map(move |app| WorkloadState { cluster, app: Some(app) })
    }

    /// The node pool with this name, or the `control-plane`.
    pub fn pool(&self, name: &str) -> PoolState<'a> {
        PoolState { cluster: *self, target: self.require(self.directory.find(Scope::Nodes, name)) }
    }

    /// The pods of all workloads, including Pending and terminating ones.
    pub fn all_pods(&self) -> impl Iterator<Item = PodState<'a>> + use<'a> {
        self.workloads().flat_map(|workload| workload.pods())
    }

    /// The registered nodes, without a managed control plane and pools that only host simulated clients.
    pub fn all_nodes(&self) -> impl Iterator<Item = NodeState<'a>> + use<'a> {
        let view = self.view;
        self.registered().filter(move |node| view.is_real(node.id))
    }

    /// The measure `pod-moves` of the whole cluster.
    pub fn pod_moves(&self) -> u32 {
        self.read(Measure::PodMoves, Target::Cluster.into())
    }

    /// The measure `cordoned-nodes` of the whole cluster.
    pub fn cordoned_nodes(&self) -> u32 {
        self.read(Measure::CordonedNodes, Target::Cluster.into())
    }

    /// The measure `unready-nodes` of the whole cluster.
    pub fn unready_nodes(&self) -> u32 {
        self.read(Measure::UnreadyNodes, Target::Cluster.into())
    }

    /// The measure `extra-nodes` of the whole cluster.
    pub fn extra_nodes(&self) -> u32 {
        self.read(Measure::ExtraNodes, Target::Cluster.into())
    }

    /// The measure `etcd-members-up`.
    pub fn etcd_members_up(&self) -> u32 {
        self.read(Measure::EtcdMembersUp, Target::Cluster.into())
    }

    /// The measure `etcd-leader-changes`.
    pub fn etcd_leader_changes(&self) -> u32 {
        self.read(Measure::EtcdLeaderChanges, Target::Cluster.into())
    }

    /// The machine of etcd's leader. `None` while there is no leader.
    pub fn etcd_leader(&self) -> Option<NodeState<'a>> {
        self.require_observable(Measure::EtcdLeaderChanges, Target::Cluster);
        self.etcd_leader.map(|id| NodeState { cluster: *self, id })
    }

    /// etcd's failure tolerance: voting members up, minus the quorum size. Negative without quorum.
    pub fn etcd_margin(&self) -> i64 {
        self.note_figure("etcd_margin", self.view.statistics.quorum.margin);
        self.view.statistics.quorum.margin
    }

    /// The number of registered nodes, including all control-plane nodes and those of simulated clients.
    pub fn nodes(&self) -> usize {
        self.count_nodes("nodes", |_| true)
    }

    /// The number of those [nodes](Self::nodes) that are Ready.
    pub fn ready_nodes(&self) -> usize {
        self.count_nodes("ready_nodes", |ready| ready == NodeReady::True)
    }

    /// The number of client requests reported as lost so far. Losses are counted per interval, so they can be reported
    /// late, but no later than the end of the run.
    pub fn lost(&self) -> u64 {
        self.note_figure("lost", self.view.statistics.lost as i64);
        self.view.statistics.lost
    }

    /// The number of upgrade steps in progress.
    pub fn steps_under_way(&self) -> usize {
        let steps = self.view.statistics.upgrade_steps_in_progress().count();
        self.note_figure("steps_under_way", steps as i64);
        steps
    }

    /// A workload's Ready pods. Prefer [`Self::workload`]: here an unknown name only gives `None` and a warning.
    pub fn ready(&self, app: &str) -> Option<u32> {
        let app = self.find_or_warn(app)?;
        let ready = self.view.statistics.apps[app].healthy;
        self.note(|it| it.values.push(Lookup::Measure(Measure::ReadyPods, Target::Workload(app).into(), ready)));
        Some(ready)
    }

    /// A workload's desired pods. Prefer [`Self::workload`]: here an unknown name only gives `None` and a warning.
    pub fn wanted(&self, app: &str) -> Option<u32> {
        self.find_or_warn(app).map(|app| self.view.store.deployments().now(app).replicas)
    }

    /// The names that the workloads have in the scenario, in its order.
    pub fn apps(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.view.spec.apps.iter().map(|app| app.name.as_str())
    }

    pub(super) const fn recording<'r>(&self, lookups: &'r Mutex<Lookups>) -> ClusterState<'r>
    where
        'a: 'r,
    {
        ClusterState { lookups: Some(lookups), ..*self }
    }

    fn note(&self, change: impl FnOnce(&mut Lookups)) {
        if let Some(lookups) = self.lookups {
            change(&mut lookups.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }

    fn note_figure(&self, name: &'static str, value: i64) {
        self.note(|lookups| lookups.values.push(Lookup::Figure(name, value)));
    }

    fn fail(&self, unknown: UnknownName) {
        self.note(|lookups| _ = lookups.error.get_or_insert(unknown));
    }

    fn require<T>(&self, found: Result<T, UnknownName>) -> Option<T> {
        found.map_err(|unknown| self.fail(unknown)).ok()
    }

    fn require_observable(&self, measure: Measure, target: Target) {
        if let Some(obstacle) = measure.obstacle(target, self.view.spec, self.view.store.ext()) {
            self.fail(self.directory.unobservable(measure, target, obstacle));
        }
    }

    fn read(&self, measure: Measure, subject: Subject) -> u32 {
        self.require_observable(measure, subject.target);
        let value = self.view.read(measure, subject);
        self.note(|lookups| {
            lookups.values.push(Lookup::Measure(measure, subject, value));
            lookups.watch.add_measure(measure, subject);
        });
        value
    }

    fn find_or_warn(&self, name: &str) -> Option<AppId> {
        let own = self.view.spec.apps.entries().find(|(_, app)| app.name == name).map(|(id, _)| id);
        let found = own.or_else(|| self.directory.get(Scope::Workloads, name)?.workload());
        self.note(|lookups| match found {
            Some(app) => lookups.watch.add(app),
            None => lookups.absent.push(name.to_owned()),
        });
        found
    }

    fn count_nodes(&self, accessor: &'static str, matches: fn(NodeReady) -> bool) -> usize {
        let nodes = self.view.store.nodes();
        let count = nodes.ids().map(|id| nodes.now(id)).filter(|node| node.exists && matches(node.ready)).count();
        self.note_figure(accessor, count as i64);
        count
    }

    fn registered(&self) -> impl Iterator<Item = NodeState<'a>> + use<'a> {
        self.note(|lookups| lookups.watch.iterates = true);
        let cluster = *self;
        let ids = self.view.instances.ids().filter(move |id| cluster.view.node(*id).exists);
        ids.map(move |id| NodeState { cluster, id })
    }
}

/// A workload at one time. See [`ClusterState::workload`].
#[derive(Clone, Copy, Debug)]
pub struct WorkloadState<'a> {
    cluster: ClusterState<'a>,
    /// `None` for an unknown name, which has already failed the run.
    app: Option<AppId>,
}

impl<'a> WorkloadState<'a> {
    /// `NAMESPACE/NAME`, or only the name if the workload was not imported.
    pub fn id(&self) -> &'a str {
        self.app.map_or("", |app| self.cluster.directory.label(Target::Workload(app)))
    }

    /// The measure `ready-pods`.
    pub fn ready(&self) -> u32 {
        self.read(Measure::ReadyPods)
    }

    /// The measure `ready-pods` in one zone.
    pub fn ready_in(&self, zone: &str) -> u32 {
        let zone = self.cluster.require(self.cluster.directory.find_zone(zone));
        self.app.map_or(0, |app| self.cluster.read(Measure::ReadyPods, Subject { target: Target::Workload(app), zone }))
    }

    /// The zones that had a node for the workload at the start, whether or not it has a pod there.
    pub fn zones(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let directory = self.cluster.directory;
        let zones = self.app.into_iter().flat_map(|app| directory.zones_of(Target::Workload(app)));
        zones.map(|zone| directory.zone_name(zone))
    }

    /// `spec.replicas`, or the number of nodes that should run a DaemonSet.
    pub fn desired(&self) -> u32 {
        self.watched().map_or(0, |app| self.cluster.view.desired_pods(app))
    }

    /// The measure `unavailable-pods`.
    pub fn unavailable(&self) -> u32 {
        self.read(Measure::UnavailablePods)
    }

    /// The measure `pod-moves`.
    pub fn moves(&self) -> u32 {
        self.read(Measure::PodMoves)
    }

    /// The measure `leader-changes`.
    pub fn leader_changes(&self) -> u32 {
        self.read(Measure::LeaderChanges)
    }

    /// The leader of a replicated application. `None` during a failover or a switchover.
    pub fn leader(&self) -> Option<PodState<'a>> {
        let app = self.watched()?;
        self.cluster.require_observable(Measure::LeaderChanges, Target::Workload(app));
        let id = self.cluster.view.history(app)?.leader?;
        Some(PodState { cluster: self.cluster, id })
    }

    /// The workload's pods, including Pending and terminating ones.
    pub fn pods(&self) -> impl Iterator<Item = PodState<'a>> + use<'a> {
        let cluster = self.cluster;
        cluster.note(|lookups| lookups.watch.iterates = true);
        let ids = self.watched().into_iter().flat_map(move |app| cluster.view.pods_of(app));
        let own = ids.filter(move |id| cluster.view.has_pod(cluster.view.pod(*id)));
        own.map(move |id| PodState { cluster, id })
    }

    fn watched(&self) -> Option<AppId> {
        self.app.inspect(|app| self.cluster.note(|lookups| lookups.watch.add(*app)))
    }

    fn read(&self, measure: Measure) -> u32 {
        self.app.map_or(0, |app| self.cluster.read(measure, Target::Workload(app).into()))
    }
}

/// A node pool at one time. See [`ClusterState::pool`].
#[derive(Clone, Copy, Debug)]
pub struct PoolState<'a> {
    cluster: ClusterState<'a>,
    /// `None` for an unknown name, which has already failed the run.
    target: Option<Target>,
}

impl<'a> PoolState<'a> {
    /// The measure `cordoned-nodes`.
    pub fn cordoned(&self) -> u32 {
        self.read(Measure::CordonedNodes)
    }

    /// The measure `unready-nodes`.
    pub fn unready(&self) -> u32 {
        self.read(Measure::UnreadyNodes)
    }

    /// The measure `extra-nodes`.
    pub fn extra(&self) -> u32 {
        self.read(Measure::ExtraNodes)
    }

    /// The pool's registered nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeState<'a>> + use<'a> {
        let target = self.target;
        self.cluster.registered().filter(move |node| target == Some(Target::Group(node.instance().pool)))
    }

    fn read(&self, measure: Measure) -> u32 {
        self.target.map_or(0, |target| self.cluster.read(measure, target.into()))
    }
}

/// A pod at one time.
#[derive(Clone, Copy, Debug)]
pub struct PodState<'a> {
    cluster: ClusterState<'a>,
    id: PodId,
}

impl<'a> PodState<'a> {
    /// The name that reports print, such as `kafka-1`.
    pub fn name(&self) -> String {
        self.cluster.view.store.pod_label(self.id, self.cluster.view.spec)
    }

    /// The workload that owns the pod.
    pub fn workload(&self) -> WorkloadState<'a> {
        WorkloadState { cluster: self.cluster, app: Some(self.cluster.view.store.pods().app(self.id)) }
    }

    /// `None` until the pod is scheduled.
    pub fn node(&self) -> Option<NodeState<'a>> {
        let id = self.cluster.view.pod(self.id).node?;
        self.cluster.view.instances.get(id).map(|_| NodeState { cluster: self.cluster, id })
    }

    /// Whether the pod is Ready and not terminating.
    pub fn is_ready(&self) -> bool {
        self.cluster.view.pod(self.id).is_healthy()
    }

    /// Whether the pod's deletion has been requested.
    pub fn is_terminating(&self) -> bool {
        !self.cluster.view.pod(self.id).is_live()
    }
}

/// A node at one time.
#[derive(Clone, Copy, Debug)]
pub struct NodeState<'a> {
    cluster: ClusterState<'a>,
    id: NodeId,
}

impl<'a> NodeState<'a> {
    /// The name that reports print, such as `workers-2`.
    pub fn name(&self) -> &'a str {
        &self.instance().label
    }

    /// The name of its node pool, or `control-plane`.
    pub fn pool(&self) -> &'a str {
        self.cluster.directory.label(Target::Group(self.instance().pool))
    }

    /// The zone's name in the input, or else `zone-1`, `zone-2` and so on.
    pub fn zone(&self) -> &'a str {
        self.cluster.directory.zone_name(self.instance().zone)
    }

    /// The version that its kubelet reports.
    pub fn version(&self) -> Version {
        self.cluster.view.node(self.id).version
    }

    /// Whether the node is registered and Ready.
    pub fn is_ready(&self) -> bool {
        let node = self.cluster.view.node(self.id);
        node.exists && node.ready == NodeReady::True
    }

    /// `spec.unschedulable`.
    pub fn is_cordoned(&self) -> bool {
        self.cluster.view.node(self.id).unschedulable
    }

    fn instance(&self) -> &'a Instance {
        &self.cluster.view.instances[self.id]
    }
}
