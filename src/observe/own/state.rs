//! What the condition of a custom invariant can read.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use super::blind_spots::BlindSpot;
use super::directory::{Directory, UnknownName};
use super::lookups::{Lookup, Lookups};
use super::measure::{Measure, Scope, Subject, Target};
use super::members::{Ages, Member, MemberKind, Status};
use super::objects::{NodeState, PodState};
use super::view::View;
use crate::base::{Collect, Span, Time, Version};
use crate::world::ids::{AppId, NodeId};

/// What no API object tells about the control plane.
#[derive(Clone, Copy)]
pub(crate) struct ControlPlaneState<'a> {
    pub(crate) etcd_leader: Option<NodeId>,
    pub(crate) api_versions: &'a [Version],
}

/// A read-only view of the cluster at one time, for the condition of an [`Invariant`](crate::Invariant).
///
/// A name that matches nothing, or a measure that cannot be observed, ends the run with an error.
#[derive(Clone, Copy)]
pub struct ClusterState<'a> {
    pub(super) time: Time,
    pub(super) view: View<'a>,
    pub(super) directory: &'a Directory,
    plane: ControlPlaneState<'a>,
    ages: &'a Ages,
    pub(super) lookups: Option<&'a Mutex<Lookups>>,
}

impl<'a> ClusterState<'a> {
    pub(crate) const fn of_run(
        time: Time,
        view: View<'a>,
        directory: &'a Directory,
        plane: ControlPlaneState<'a>,
        ages: &'a Ages,
    ) -> ClusterState<'a> {
        ClusterState { time, view, directory, plane, ages, lookups: None }
    }

    /// The time since the start of the run.
    pub fn time(&self) -> Span {
        self.note(|lookups| lookups.reads.has_clock = true);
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

    /// The version of each API server, also of a managed control plane. A server that is down counts with the version
    /// that it last ran, until its instance is terminated.
    pub fn api_server_versions(&self) -> impl Iterator<Item = Version> + use<'a> {
        let cluster = *self;
        let versions = self.plane.api_versions.iter().copied();
        versions.inspect(move |version| cluster.note(|it| it.reads.values.push(Lookup::ApiServer(*version))))
    }

    /// The measure `pending-pods` of the whole cluster.
    pub fn pending_pods(&self) -> u32 {
        self.read(Measure::PendingPods, Target::Cluster.into())
    }

    /// The measure `pod-moves` of the whole cluster.
    pub fn pod_moves(&self) -> u32 {
        self.read(Measure::PodMoves, Target::Cluster.into())
    }

    /// The measure `killed-tasks` of the whole cluster.
    pub fn killed_tasks(&self) -> u32 {
        self.read(Measure::KilledTasks, Target::Cluster.into())
    }

    /// The measure `replica-moves` of the whole cluster.
    pub fn replica_moves(&self) -> u32 {
        self.read(Measure::ReplicaMoves, Target::Cluster.into())
    }

    /// The measure `cordoned-nodes` of the whole cluster.
    pub fn cordoned_nodes(&self) -> u32 {
        self.read(Measure::CordonedNodes, Target::Cluster.into())
    }

    /// The measure `cordoned-zones` of the whole cluster.
    pub fn cordoned_zones(&self) -> u32 {
        self.read(Measure::CordonedZones, Target::Cluster.into())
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
        self.plane.etcd_leader.map(|id| NodeState { cluster: *self, id })
    }

    /// etcd's failure tolerance: voting members up, minus the quorum size. Negative without quorum.
    pub fn etcd_margin(&self) -> i64 {
        self.note_figure("etcd_margin", self.view.statistics.quorum.margin);
        self.view.statistics.quorum.margin
    }

    /// The number of client requests reported as lost so far. Losses are counted per interval, so they can be reported
    /// late, but no later than the end of the run. Without clients, a condition that reads it is undecided at best.
    pub fn lost(&self) -> u64 {
        self.note(|lookups| lookups.reads.has_losses = true);
        self.note_figure("lost", self.view.statistics.lost as i64);
        self.view.statistics.lost
    }

    /// The number of upgrade steps in progress.
    pub fn steps_under_way(&self) -> usize {
        let steps = self.view.statistics.upgrade_steps_in_progress().count();
        self.note_figure("steps_under_way", steps as i64);
        steps
    }

    /// The objects to which `for_each_node` or `for_each_pod` applies.
    pub(super) fn members(&self, kind: MemberKind) -> Vec<Member> {
        match kind {
            MemberKind::Node => self.all_nodes().map(|node| Member::Node(node.id)).collect_vec(),
            MemberKind::Pod => self.all_pods().map(|pod| Member::Pod(pod.id)).collect_vec(),
        }
    }

    /// How long the member has been in this state. `None` if it is not. `accessor` names the value in messages.
    pub(super) fn age(&self, member: Member, status: Status, accessor: &'static str) -> Option<Span> {
        let onset = self.ages.onset(member, status)?;
        let age = self.time.since(onset.at());
        self.note(|lookups| {
            lookups.reads.values.push(Lookup::Age(member, accessor, age));
            lookups.reads.has_clock = true;
            lookups.reads.has_transient_age |= status.is_transient();
            lookups.reads.onset = onset.0;
        });
        Some(age)
    }

    pub(super) const fn recording<'r>(&self, lookups: &'r Mutex<Lookups>) -> ClusterState<'r>
    where
        'a: 'r,
    {
        ClusterState { lookups: Some(lookups), ..*self }
    }

    pub(super) fn note(&self, change: impl FnOnce(&mut Lookups)) {
        if let Some(lookups) = self.lookups {
            change(&mut lookups.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }

    /// An empty iterator that records when a condition reaches it.
    fn end_marker<T>(self, change: fn(&mut Lookups)) -> impl Iterator<Item = T> + use<'a, T> {
        std::iter::from_fn(move || {
            self.note(change);
            None
        })
    }

    fn note_figure(&self, name: &'static str, value: i64) {
        self.note(|lookups| lookups.reads.values.push(Lookup::Figure(name, value)));
    }

    fn fail(&self, unknown: UnknownName) {
        self.note(|lookups| _ = lookups.error.get_or_insert(unknown));
    }

    fn require<T>(&self, found: Result<T, UnknownName>) -> Option<T> {
        found.map_err(|unknown| self.fail(unknown)).ok()
    }

    fn require_observable(&self, measure: Measure, target: Target) {
        if let Some(obstacle) = measure.obstacle(target, self.view.spec) {
            self.fail(self.directory.unobservable(measure, target, obstacle));
        }
    }

    fn read(&self, measure: Measure, subject: Subject) -> u32 {
        self.require_observable(measure, subject.target);
        let value = self.view.read(measure, subject);
        self.note(|lookups| {
            lookups.reads.values.push(Lookup::Measure(measure, subject, value));
            lookups.watch.add_measure(measure, subject);
            lookups.fallible.extend(BlindSpot::can_affect(measure).then_some((measure, subject)));
        });
        value
    }

    fn registered(&self) -> impl Iterator<Item = NodeState<'a>> + use<'a> {
        self.note(|lookups| lookups.watch.iterates = true);
        let cluster = *self;
        let ids = self.view.instances.ids().filter(move |id| cluster.view.node(*id).exists);
        let end = self.end_marker(|lookups| lookups.reads.nodes.exhaust());
        ids.chain(end).map(move |id| NodeState { cluster, id })
    }
}

/// A workload at one time. See [`ClusterState::workload`].
#[derive(Clone, Copy)]
pub struct WorkloadState<'a> {
    pub(super) cluster: ClusterState<'a>,
    /// `None` for an unknown name, which has already failed the run.
    pub(super) app: Option<AppId>,
}

impl<'a> WorkloadState<'a> {
    /// `NAMESPACE/NAME`, or only the name if the workload was not imported.
    pub fn id(&self) -> &'a str {
        self.app.map_or("", |app| self.cluster.directory.label(Target::Workload(app)))
    }

    /// The measure `ready-pods`. It counts the pods of a failed node until Kubernetes notices, unlike
    /// [`serving`](Self::serving).
    pub fn ready(&self) -> u32 {
        self.read(Measure::ReadyPods)
    }

    /// The measure `ready-pods` in one zone.
    pub fn ready_in(&self, zone: &str) -> u32 {
        self.read_in(Measure::ReadyPods, zone)
    }

    /// The measure `serving-pods`: the Ready pods that accept connections, on a node that can be reached.
    pub fn serving(&self) -> u32 {
        self.read(Measure::ServingPods)
    }

    /// The measure `serving-pods` in one zone.
    pub fn serving_in(&self, zone: &str) -> u32 {
        self.read_in(Measure::ServingPods, zone)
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

    /// The measure `pending-pods`.
    pub fn pending(&self) -> u32 {
        self.read(Measure::PendingPods)
    }

    /// The measure `pods-per-node`.
    pub fn pods_per_node(&self) -> u32 {
        if let Some((node, _)) = self.app.and_then(|app| self.cluster.view.fullest_node(app)) {
            self.cluster.note(|lookups| lookups.reads.nodes.add(node, false));
        }
        self.read(Measure::PodsPerNode)
    }

    /// The measure `pod-moves`.
    pub fn moves(&self) -> u32 {
        self.read(Measure::PodMoves)
    }

    /// The measure `killed-tasks`.
    pub fn killed_tasks(&self) -> u32 {
        self.read(Measure::KilledTasks)
    }

    /// The measure `replica-moves`.
    pub fn replica_moves(&self) -> u32 {
        self.read(Measure::ReplicaMoves)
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
        let end = cluster.end_marker(|lookups| lookups.reads.pods.exhaust());
        own.chain(end).map(move |id| PodState { cluster, id })
    }

    fn watched(&self) -> Option<AppId> {
        self.app.inspect(|app| self.cluster.note(|lookups| lookups.watch.add(*app)))
    }

    fn read(&self, measure: Measure) -> u32 {
        self.app.map_or(0, |app| self.cluster.read(measure, Target::Workload(app).into()))
    }

    fn read_in(&self, measure: Measure, zone: &str) -> u32 {
        let zone = self.cluster.require(self.cluster.directory.find_zone(zone));
        self.app.map_or(0, |app| self.cluster.read(measure, Subject { target: Target::Workload(app), zone }))
    }
}

/// A node pool at one time. See [`ClusterState::pool`].
#[derive(Clone, Copy)]
pub struct PoolState<'a> {
    cluster: ClusterState<'a>,
    /// `None` for an unknown name, which has already failed the run.
    target: Option<Target>,
}

impl<'a> PoolState<'a> {
    /// The measure `ready-nodes`.
    pub fn ready(&self) -> u32 {
        self.read(Measure::ReadyNodes)
    }

    /// The measure `cordoned-nodes`.
    pub fn cordoned(&self) -> u32 {
        self.read(Measure::CordonedNodes)
    }

    /// The measure `cordoned-zones`.
    pub fn cordoned_zones(&self) -> u32 {
        self.read(Measure::CordonedZones)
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

impl fmt::Debug for ClusterState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterState").field("time", &self.time()).finish_non_exhaustive()
    }
}

impl fmt::Debug for WorkloadState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "workload {} ({} of {} Ready)", self.id(), self.ready(), self.desired())
    }
}

impl fmt::Debug for PoolState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node pool {}", self.target.map_or("", |target| self.cluster.directory.label(target)))
    }
}
