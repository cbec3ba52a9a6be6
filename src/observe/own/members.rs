//! Single nodes and pods, the states that they can be in, and since when.

use std::collections::BTreeMap;

use super::measure::{Subject, Target};
use super::view::{View, affected_node, changed_pod};
use crate::base::{Collect, Time};
use crate::observe::ObservedEvent;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::fact::Fact;

/// One node or pod, to which an invariant applies by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Member {
    Node(NodeId),
    Pod(PodId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberKind {
    Node,
    Pod,
}

/// A state of a node or pod. One that is gone has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Status {
    Present,
    Ready,
    /// A terminating pod is neither Ready nor unready.
    Unready,
    NotServing,
    Cordoned,
    Pending,
    Terminating,
}

impl MemberKind {
    pub(crate) const fn noun(self) -> &'static str {
        match self {
            MemberKind::Node => "node",
            MemberKind::Pod => "pod",
        }
    }
}

impl Status {
    /// The states whose age a condition can read.
    const AGED: [Status; 6] =
        [Status::Present, Status::Ready, Status::Unready, Status::Cordoned, Status::Pending, Status::Terminating];

    /// As it follows `was`.
    pub(crate) const fn phrase(self) -> &'static str {
        match self {
            Status::Present => "present",
            Status::Ready => "Ready",
            Status::Unready => "not Ready",
            Status::NotServing => "not serving",
            Status::Cordoned => "cordoned",
            Status::Pending => "Pending",
            Status::Terminating => "terminating",
        }
    }

    /// Whether the objects of a healthy cluster leave this state.
    pub(super) const fn is_transient(self) -> bool {
        !matches!(self, Status::Present | Status::Ready)
    }
}

impl Member {
    /// The pod or node that the fact changes.
    pub(super) fn changed_by(fact: &Fact) -> Option<Member> {
        changed_pod(fact).map(Member::Pod).or(affected_node(fact).map(Member::Node))
    }

    /// All nodes and pods that the run has had.
    pub(super) fn all(view: View<'_>) -> Vec<Member> {
        let nodes = view.instances.ids().map(Member::Node);
        nodes.chain(view.store.pods().ids().map(Member::Pod)).collect_vec()
    }

    pub(crate) const fn kind(self) -> MemberKind {
        match self {
            Member::Node(_) => MemberKind::Node,
            Member::Pod(_) => MemberKind::Pod,
        }
    }

    /// The name that reports print.
    pub(crate) fn name(self, view: View<'_>) -> String {
        match self {
            Member::Node(node) => view.instances[node].label.clone(),
            Member::Pod(pod) => view.store.pod_label(pod, view.spec),
        }
    }

    pub(super) fn belongs_to(self, subject: Subject, view: View<'_>) -> bool {
        match self {
            Member::Node(node) => {
                view.includes(subject, node) && (subject.target != Target::Cluster || view.is_real(node))
            }
            Member::Pod(id) => {
                let pod = view.pod(id);
                view.has_pod(pod) && subject.target.workload().is_none_or(|app| app == pod.app)
            }
        }
    }

    pub(super) fn is(self, status: Status, view: View<'_>) -> bool {
        match self {
            Member::Node(node) => view.node(node).exists && node_is(node, status, view),
            Member::Pod(pod) => !view.pod(pod).gone && pod_is(pod, status, view),
        }
    }
}

fn node_is(node: NodeId, status: Status, view: View<'_>) -> bool {
    match status {
        Status::Present => true,
        Status::Ready => view.is_ready(node),
        Status::Unready => !view.is_ready(node),
        Status::Cordoned => view.is_cordoned(node),
        Status::NotServing | Status::Pending | Status::Terminating => false,
    }
}

fn pod_is(id: PodId, status: Status, view: View<'_>) -> bool {
    let pod = view.pod(id);
    match status {
        Status::Present => true,
        Status::Ready => pod.is_healthy(),
        Status::Unready => pod.is_live() && !pod.ready,
        Status::NotServing => pod.is_live() && !view.is_serving(id),
        Status::Pending => pod.is_live() && pod.node.is_none(),
        Status::Terminating => !pod.is_live(),
        Status::Cordoned => false,
    }
}

/// The event with which a state began. `None` if the run started with it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Onset(pub(super) Option<ObservedEvent>);

impl Onset {
    pub(super) fn at(self) -> Time {
        self.0.map_or(Time::ZERO, |event| event.at)
    }
}

/// Since when each node and pod has been in its present states.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ages(BTreeMap<(Member, Status), Onset>);

impl Ages {
    pub(crate) fn new(view: View<'_>) -> Ages {
        let mut ages = Ages::default();
        for member in Member::all(view) {
            ages.update(member, Onset(None), view);
        }
        ages
    }

    pub(crate) fn observe(&mut self, event: &ObservedEvent, view: View<'_>) {
        let onset = Onset(Some(*event));
        if let Some(member) = Member::changed_by(&event.fact) {
            self.update(member, onset, view);
        } else if let Fact::Restored { .. } = event.fact {
            for member in Member::all(view) {
                self.update(member, onset, view);
            }
        }
    }

    /// `None` if the member is not in this state.
    pub(super) fn onset(&self, member: Member, status: Status) -> Option<Onset> {
        self.0.get(&(member, status)).copied()
    }

    fn update(&mut self, member: Member, onset: Onset, view: View<'_>) {
        for status in Status::AGED {
            if member.is(status, view) {
                self.0.entry((member, status)).or_insert(onset);
            } else {
                self.0.remove(&(member, status));
            }
        }
    }
}
