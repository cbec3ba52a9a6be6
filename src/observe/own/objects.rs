//! The single pods and nodes that the condition of a custom invariant can read.

use std::fmt;

use super::lookups::{describe_node, describe_pod};
use super::measure::{Measure, Target};
use super::members::{Member, Status};
use super::state::{ClusterState, WorkloadState};
use crate::base::{Span, Version};
use crate::world::ids::{NodeId, PodId};
use crate::world::instance::Instance;

/// A pod at one time.
#[derive(Clone, Copy)]
pub struct PodState<'a> {
    pub(super) cluster: ClusterState<'a>,
    pub(super) id: PodId,
}

impl<'a> PodState<'a> {
    /// The name that reports print, such as `kafka-1`.
    pub fn name(&self) -> String {
        self.note(false);
        self.cluster.view.store.pod_label(self.id, self.cluster.view.spec)
    }

    /// The workload that owns the pod.
    pub fn workload(&self) -> WorkloadState<'a> {
        self.note(false);
        WorkloadState { cluster: self.cluster, app: Some(self.cluster.view.store.pods().app(self.id)) }
    }

    /// `None` until the pod is scheduled.
    pub fn node(&self) -> Option<NodeState<'a>> {
        let node = self.cluster.view.pod(self.id).node;
        self.note(node.is_none());
        let id = node?;
        self.cluster.view.instances.get(id).map(|_| NodeState { cluster: self.cluster, id })
    }

    /// Whether the pod is Ready and not terminating.
    pub fn is_ready(&self) -> bool {
        let is_ready = self.cluster.view.pod(self.id).is_healthy();
        self.note(!is_ready);
        is_ready
    }

    /// Whether the pod [is Ready](Self::is_ready) and accepts connections, on a node that can be reached.
    pub fn is_serving(&self) -> bool {
        let is_serving = self.cluster.view.is_serving(self.id);
        self.cluster.note(|lookups| lookups.watch.reads_serving = true);
        self.note(!is_serving);
        is_serving
    }

    /// Whether the pod's deletion has been requested.
    pub fn is_terminating(&self) -> bool {
        let is_terminating = !self.cluster.view.pod(self.id).is_live();
        self.note(is_terminating);
        is_terminating
    }

    /// The time since the pod was created. Like each age, it counts from the start of the run at the earliest.
    pub fn age(&self) -> Span {
        self.time_in(Status::Present, "age")
    }

    /// How long the pod has been [Ready](Self::is_ready). Zero if it is not.
    pub fn ready_for(&self) -> Span {
        self.time_in(Status::Ready, "ready_for")
    }

    /// How long the pod has not been Ready. Zero if it is Ready or terminating.
    pub fn unready_for(&self) -> Span {
        self.time_in(Status::Unready, "unready_for")
    }

    /// How long the pod has waited for a node. Zero if it has one.
    pub fn pending_for(&self) -> Span {
        self.time_in(Status::Pending, "pending_for")
    }

    /// The time since the pod's deletion was requested. Zero if it was not.
    pub fn terminating_for(&self) -> Span {
        self.time_in(Status::Terminating, "terminating_for")
    }

    /// The whole cluster at the same time.
    pub const fn cluster(&self) -> ClusterState<'a> {
        self.cluster
    }

    fn time_in(&self, status: Status, accessor: &'static str) -> Span {
        let age = self.cluster.age(Member::Pod(self.id), status, accessor);
        self.note(age.is_some() && status.is_transient());
        age.unwrap_or(Span::ZERO)
    }

    fn note(&self, is_unusual: bool) {
        self.cluster.note(|lookups| lookups.reads.pods.add(self.id, is_unusual));
    }
}

impl fmt::Debug for PodState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&describe_pod(self.id, self.cluster.view))
    }
}

/// A node at one time.
#[derive(Clone, Copy)]
pub struct NodeState<'a> {
    pub(super) cluster: ClusterState<'a>,
    pub(super) id: NodeId,
}

impl<'a> NodeState<'a> {
    /// The name that reports print, such as `workers-2`.
    pub fn name(&self) -> &'a str {
        self.note(false);
        &self.instance().label
    }

    /// The name of its node pool, or `control-plane`.
    pub fn pool(&self) -> &'a str {
        self.note(false);
        self.cluster.directory.label(Target::Group(self.instance().pool))
    }

    /// The zone's name in the input, or else `zone-1`, `zone-2` and so on.
    pub fn zone(&self) -> &'a str {
        self.note(false);
        self.cluster.directory.zone_name(self.instance().zone)
    }

    /// The version that its kubelet reports.
    pub fn version(&self) -> Version {
        let version = self.cluster.view.node(self.id).version;
        self.note(version != self.cluster.view.spec.control_plane.to);
        version
    }

    /// Whether the node is registered and Ready.
    pub fn is_ready(&self) -> bool {
        let is_ready = self.cluster.view.is_ready(self.id);
        self.note_readiness();
        self.note(!is_ready);
        is_ready
    }

    /// Whether the node is unschedulable. Karpenter's taint counts until the instance is terminating.
    pub fn is_cordoned(&self) -> bool {
        let is_cordoned = self.cluster.view.is_cordoned(self.id);
        self.note(is_cordoned);
        is_cordoned
    }

    /// The time since the node registered. Like each age, it counts from the start of the run at the earliest.
    pub fn age(&self) -> Span {
        self.time_in(Status::Present, "age")
    }

    /// How long the node has been Ready. Zero if it is not.
    pub fn ready_for(&self) -> Span {
        self.note_readiness();
        self.time_in(Status::Ready, "ready_for")
    }

    /// How long the node has not been Ready. Zero if it is.
    pub fn unready_for(&self) -> Span {
        self.note_readiness();
        self.time_in(Status::Unready, "unready_for")
    }

    /// How long the node has been [cordoned](Self::is_cordoned). Zero if it is not.
    pub fn cordoned_for(&self) -> Span {
        self.time_in(Status::Cordoned, "cordoned_for")
    }

    /// The pods of all workloads on the node, including terminating ones.
    pub fn pods(&self) -> impl Iterator<Item = PodState<'a>> + use<'a> {
        let id = self.id;
        self.note(false);
        self.cluster.all_pods().filter(move |pod| pod.cluster.view.pod(pod.id).node == Some(id))
    }

    /// The whole cluster at the same time.
    pub const fn cluster(&self) -> ClusterState<'a> {
        self.cluster
    }

    fn time_in(&self, status: Status, accessor: &'static str) -> Span {
        let age = self.cluster.age(Member::Node(self.id), status, accessor);
        self.note(age.is_some() && status.is_transient());
        age.unwrap_or(Span::ZERO)
    }

    fn note_readiness(&self) {
        let group = Target::Group(self.instance().pool);
        self.cluster.note(|lookups| lookups.fallible.push((Measure::ReadyNodes, group.into())));
    }

    pub(super) fn instance(&self) -> &'a Instance {
        &self.cluster.view.instances[self.id]
    }

    fn note(&self, is_unusual: bool) {
        self.cluster.note(|lookups| lookups.reads.nodes.add(self.id, is_unusual));
    }
}

impl fmt::Debug for NodeState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&describe_node(self.id, self.cluster.view, self.cluster.directory))
    }
}
