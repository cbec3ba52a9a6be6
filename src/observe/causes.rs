//! Builds the causal chain that leads from an upgrade step or injected fault to a given trace event (`Fact`).
//!
//! The trace records which event scheduled which, but that alone does not imply a cause. For example, a drain starts
//! when the previous node is back, so every event on a node descends from earlier nodes. An earlier event counts as a
//! cause only if it concerns the same object or is known to produce the later one, as when a pod is created because
//! another pod of its workload was deleted.

use std::collections::BTreeSet;

use super::trace::{Names, Trace};
use crate::world::ids::{AppId, MasterId, NodeId, PodId};
use crate::world::messages::fact::{Fact, Loss, StepPhase, Unit};
use crate::world::store::Endpoint;
use crate::world::tables::watch::ClientKind;

/// The subject of a trace event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Thing {
    Pod(PodId),
    Node(NodeId),
    Master(MasterId),
    App(AppId),
    /// The propagation of a workload's endpoints to kube-proxy and routers. Never a root cause.
    Rules(AppId),
    /// A step of the upgrade plan.
    Step(Unit),
    /// etcd and the Kubernetes API as a whole, and their control-plane and operator clients.
    ControlPlane,
    /// An injected fault, which is relevant to every event that follows from it.
    Fault,
    /// An effect on client requests. Never a cause.
    Users,
    /// An event that causes nothing: the end of a step or of the upgrade, or a cordon.
    Idle,
}

fn thing(fact: &Fact) -> Thing {
    match *fact {
        Fact::PodCreated { pod } | Fact::PodBound { pod, .. } | Fact::PodStarted { pod } => Thing::Pod(pod),
        Fact::ApiMissed { pod } | Fact::PullFailed { pod } | Fact::PodListens { pod } => Thing::Pod(pod),
        Fact::PodReady { pod, .. } | Fact::EndpointSet { pod, .. } | Fact::PodRestarted { pod } => Thing::Pod(pod),
        Fact::Evicted { pod } | Fact::EvictionRefused { pod, .. } | Fact::PodPreempted { pod, .. } => Thing::Pod(pod),
        Fact::PodDeleting { pod } | Fact::PodTerminating { pod } | Fact::PodKilled { pod } => Thing::Pod(pod),
        Fact::PodExited { pod } | Fact::PodSilent { pod } | Fact::PodGone { pod } => Thing::Pod(pod),
        Fact::MachineLaunched { node } | Fact::MachineUp { node } => Thing::Node(node),
        Fact::MachineStopping { node } | Fact::MachineOff { node } => Thing::Node(node),
        Fact::NodeRegistered { node, .. } | Fact::NodeReadyIs { node, .. } => Thing::Node(node),
        Fact::NodeDeleted { node } => Thing::Node(node),
        Fact::MemberStarted { member } | Fact::MemberStopped { member } => Thing::Master(member),
        Fact::MemberIs { member, .. } | Fact::MemberRefused { member, .. } => Thing::Master(member),
        Fact::MemberCorrupt { member } => Thing::Master(member),
        Fact::ServerReady { master } | Fact::ServerStopping { master } => Thing::Master(master),
        Fact::ServerStopped { master } | Fact::ServerInRotation { master, .. } => Thing::Master(master),
        Fact::RulesProgrammed { app, .. } | Fact::RouterFollows { app, .. } => Thing::Rules(app),
        Fact::AppScaled { app, .. } | Fact::RolloutStalled { app } | Fact::RolloutIs { app, .. } => Thing::App(app),
        Fact::StepBegan { unit, .. } => Thing::Step(unit),
        Fact::ClientServed { client, .. } => match client {
            ClientKind::Kubelet(node) | ClientKind::Proxy(node) => Thing::Node(node),
            ClientKind::Router(pod, _) => Thing::Pod(pod),
            // These clients lose access when etcd or the API fails, regardless of which node they run on.
            ClientKind::Elected(..) | ClientKind::Operator(_) => Thing::ControlPlane,
        },
        // A leadership change is caused by another instance failing, so it concerns the whole control plane.
        Fact::MemberLeads { .. } | Fact::MemberYields { .. } => Thing::ControlPlane,
        Fact::LeaseTaken { .. } | Fact::LeaseLost { .. } => Thing::ControlPlane,
        Fact::SnapshotTaken | Fact::QuorumIs { .. } | Fact::ApiServes { .. } => Thing::ControlPlane,
        Fact::SkewBroken { .. } | Fact::ApiFailed { .. } | Fact::Probed { .. } => Thing::ControlPlane,
        // Like a fault, these events are relevant to everything that follows from them.
        Fact::FaultStruck { .. } | Fact::FaultRepaired { .. } | Fact::Restored { .. } => Thing::Fault,
        Fact::LaunchRefused { .. } | Fact::WebhookFailed { .. } => Thing::Fault,
        Fact::RequestsLost { .. } | Fact::Exposed { .. } => Thing::Users,
        Fact::ExposureBegan { .. } | Fact::ExposureEnded { .. } => Thing::Users,
        // A cordon is already reported by the upgrade step that performs it.
        Fact::StepEnded { .. } | Fact::PlanEnded { .. } | Fact::NodeCordoned { .. } => Thing::Idle,
    }
}

/// Whether the trace event starts a causal chain: an active upgrade step, a workload rollout or a fault.
fn is_root(fact: &Fact) -> bool {
    match fact {
        Fact::StepBegan { phase, .. } => acts(*phase),
        fact => matches!(fact, Fact::FaultStruck { .. } | Fact::RolloutIs { .. }),
    }
}

/// Whether the upgrade changes the cluster in this phase. The other phases only wait and cannot cause harm.
fn acts(phase: StepPhase) -> bool {
    match phase {
        StepPhase::Premarked
        | StepPhase::Cordoned
        | StepPhase::Draining
        | StepPhase::Detaching
        | StepPhase::Transition
        | StepPhase::Rollback
        | StepPhase::Rebalancing => true,
        StepPhase::SurgeWait | StepPhase::Booting | StepPhase::Joining | StepPhase::Gate | StepPhase::Soak => false,
    }
}

/// The objects that a causal chain is about. Filled in from each cause while walking backwards through the trace.
#[derive(Clone, Copy, Debug, Default)]
struct Story {
    app: Option<AppId>,
    pod: Option<PodId>,
    node: Option<NodeId>,
    master: Option<MasterId>,
    /// Whether the chain is about etcd or the API, so that only control-plane nodes are relevant.
    of_masters: bool,
    /// If the chain is about requests: the workloads that they pass through. No other pod is relevant.
    path: Option<[AppId; 2]>,
}

impl Story {
    /// Returns the initial subjects of a causal chain that ends with `fact`.
    fn of(fact: &Fact, trace: &Trace) -> Story {
        let mut story = Story { path: path_of(fact, &trace.names), ..Story::default() };
        match of_users(fact) {
            Some((Some(pod), Loss::Refused | Loss::Reset | Loss::BlackHole | Loss::StreamDropped)) => {
                story.learn(Thing::Pod(pod), trace);
            }
            // If there are too few endpoints, the cause lies with the missing pods and not with this pod.
            Some((_, _)) => {}
            None => story.learn(thing(fact), trace),
        }
        story.of_masters = matches!(fact, Fact::QuorumIs { .. } | Fact::ApiServes { .. });
        story
    }

    fn is_open(&self) -> bool {
        self.pod.is_none() && self.node.is_none() && self.master.is_none()
    }

    /// Whether an event with subject `of` is relevant to this causal chain.
    fn has(&self, of: Thing, trace: &Trace) -> bool {
        let names = &trace.names;
        let is_masters = |node: NodeId| names.master_of.get(node).is_some_and(Option::is_some);
        match of {
            Thing::Pod(_) | Thing::App(_) | Thing::Step(Unit::Pool(_)) if self.of_masters => false,
            Thing::Node(node) | Thing::Step(Unit::Node(node)) if self.of_masters && !is_masters(node) => false,
            Thing::Pod(pod) => match self.pod {
                Some(own) => own == pod,
                None if self.app.is_some() => names.app_of.get(pod) == self.app.as_ref(),
                None => self.path.is_none_or(|path| names.app_of.get(pod).is_some_and(|app| path.contains(app))),
            },
            Thing::Node(node) => self.is_open() || self.is_at(node, names),
            Thing::Master(master) => self.is_open() && self.app.is_none() || self.master == Some(master),
            Thing::App(app) => self.app.is_none_or(|own| own == app),
            Thing::Rules(app) => self.app == Some(app),
            Thing::Step(Unit::Node(node)) => self.is_open() || self.is_at(node, names),
            Thing::Step(Unit::Pool(_)) => self.master.is_none(),
            Thing::Step(Unit::Masters) => self.master.is_some() || self.is_open(),
            Thing::Step(Unit::Cluster) | Thing::Fault => true,
            Thing::ControlPlane => self.is_open() && self.app.is_none(),
            Thing::Users | Thing::Idle => false,
        }
    }

    /// Whether `node` is the chain's node, or its predecessor or replacement.
    fn is_at(&self, node: NodeId, names: &Names) -> bool {
        let master = names.master_of.get(node).copied().flatten();
        let same_place = |own: NodeId| own == node || place(names, own) == place(names, node);
        self.node.is_some_and(same_place) || master.is_some() && self.master == master
    }

    /// Narrows the chain's subjects to those of a newly found cause.
    fn learn(&mut self, of: Thing, trace: &Trace) {
        match of {
            Thing::Pod(pod) => {
                self.pod = Some(pod);
                self.app = trace.names.app_of.get(pod).copied();
                if let Some(node) = trace.hosts.get(pod).copied().flatten() {
                    self.learn(Thing::Node(node), trace);
                }
            }
            Thing::Node(node) => {
                self.node = Some(node);
                self.master = trace.names.master_of.get(node).copied().flatten();
            }
            Thing::Master(master) => self.master = Some(master),
            Thing::App(app) => self.app = Some(app),
            Thing::Rules(_) | Thing::Step(_) | Thing::ControlPlane | Thing::Fault | Thing::Users | Thing::Idle => {}
        }
    }
}

/// Returns the name that a node shares with its replacements, such as `workers-2` for `workers-2.1`.
fn place(names: &Names, node: NodeId) -> Option<&str> {
    names.nodes.get(node).and_then(|label| label.split('.').next())
}

/// Returns the backend and the entry point of the client group in an event about lost or at-risk requests.
fn path_of(fact: &Fact, names: &Names) -> Option<[AppId; 2]> {
    match *fact {
        Fact::RequestsLost { group, .. }
        | Fact::Exposed { group, .. }
        | Fact::ExposureBegan { group, .. }
        | Fact::ExposureEnded { group, .. } => names.path_of(group),
        _ => None,
    }
}

/// Returns the pod and the loss cause of an event about lost or at-risk requests.
fn of_users(fact: &Fact) -> Option<(Option<PodId>, Loss)> {
    match *fact {
        Fact::RequestsLost { pod, loss, .. }
        | Fact::Exposed { pod, loss, .. }
        | Fact::ExposureBegan { pod, loss, .. }
        | Fact::ExposureEnded { pod, loss, .. } => Some((pod, loss)),
        _ => None,
    }
}

/// Returns the indices in `trace.records` of the causal chain that ends at index `last`, in order and including `last`.
pub fn leading_to(trace: &Trace, last: usize) -> Vec<usize> {
    // Losses are reported later, when an unrelated event settles their interval. Trace them from the event at which the
    // risk began instead.
    let began = exposure_of(trace, last).unwrap_or(last);
    let mut places = causes(trace, began);
    if let Some(Thing::Pod(pod)) = Story::of(&trace.records[last].fact, trace).pod.map(Thing::Pod) {
        let first = places.first().copied().unwrap_or(began);
        places.extend((first..last).filter(|place| thing(&trace.records[*place].fact) == Thing::Pod(pod)));
    }
    // If the chain starts with a client losing API access, its own node is not the cause. Look in the control plane.
    let first = places.first().copied().unwrap_or(last);
    if is_cut_off(trace, first) {
        places.extend(told_by(Story { of_masters: true, ..Story::default() }, trace, first));
    }
    places.remove(&last);
    let mut chain: Vec<usize> = [last].into_iter().chain(places.into_iter().rev()).collect();
    // Clients that lose API access at the same time do not cause each other, so keep only one such event.
    chain.dedup_by(|earlier, later| {
        is_cut_off(trace, *earlier)
            && is_cut_off(trace, *later)
            && trace.records[*earlier].at == trace.records[*later].at
    });
    chain.reverse();
    chain
}

fn is_cut_off(trace: &Trace, place: usize) -> bool {
    matches!(trace.records[place].fact, Fact::ClientServed { served: false, .. })
}

/// Returns the index of the event that began the time at risk for the loss at index `lost`.
fn exposure_of(trace: &Trace, lost: usize) -> Option<usize> {
    let Fact::RequestsLost { group, pod, loss, .. } = trace.records[lost].fact else { return None };
    trace.records[..lost].iter().rposition(|record| match record.fact {
        Fact::ExposureBegan { group: g, pod: p, loss: l } | Fact::Exposed { group: g, pod: p, loss: l, .. } => {
            (g, p, l) == (group, pod, loss)
        }
        _ => false,
    })
}

/// Returns the indices of the causes of the event at `last`, back to an upgrade step or a fault.
fn causes(trace: &Trace, last: usize) -> BTreeSet<usize> {
    let fact = &trace.records[last].fact;
    if matches!(of_users(fact), Some((None, Loss::NoEndpoint))) {
        return missing(trace, last);
    }
    let story = Story::of(fact, trace);
    let places = told_by(story, trace, last);
    // Nothing happened to the pod itself, so either the path to the pod failed or the workload's other pods are gone.
    if places.is_empty() && of_users(fact).is_some() {
        let places = told_by(Story { path: story.path, ..Story::default() }, trace, last);
        return if places.is_empty() { missing(trace, last) } else { places };
    }
    places
}

/// Returns the causal chain of the workload's most recent endpoint removal, to explain why too few pods remained.
fn missing(trace: &Trace, last: usize) -> BTreeSet<usize> {
    let app_of = |pod: PodId| trace.names.app_of.get(pod).copied();
    let fact = &trace.records[last].fact;
    let of_pod = of_users(fact).and_then(|(pod, _)| app_of(pod?)).map(|app| [app; 2]);
    let Some(apps) = of_pod.or_else(|| path_of(fact, &trace.names)) else { return BTreeSet::new() };
    let has_gone = |fact: &Fact| match *fact {
        Fact::EndpointSet { pod, endpoint } => {
            endpoint != Endpoint::Ready && app_of(pod).is_some_and(|app| apps.contains(&app))
        }
        _ => false,
    };
    let gone = trace.records[..last].iter().rposition(|record| has_gone(&record.fact));
    gone.map_or_else(BTreeSet::new, |gone| {
        told_by(Story::of(&trace.records[gone].fact, trace), trace, gone).into_iter().chain([gone]).collect()
    })
}

/// Walks back from the event at `last` and returns the indices of the events relevant to `story`, up to a root cause.
fn told_by(mut story: Story, trace: &Trace, last: usize) -> BTreeSet<usize> {
    let (mut places, mut below) = (BTreeSet::new(), last);
    let mut event = Some(trace.records[last].event);
    // A step of a whole node group or the cluster, if the walk reaches one. A later step of the node itself is
    // preferred.
    let mut general = None;
    while let Some(at) = event.filter(|_| general.is_none()) {
        let told: Vec<usize> = trace.facts_of(at).map(|(place, _)| place).filter(|place| *place < below).collect();
        event = trace.parent(at);
        for place in told.into_iter().rev() {
            let fact = &trace.records[place].fact;
            let waits = matches!(fact, Fact::StepBegan { phase, .. } if !acts(*phase));
            if waits || !story.has(thing(fact), trace) {
                continue;
            }
            if matches!(fact, Fact::StepBegan { unit: Unit::Pool(_) | Unit::Masters | Unit::Cluster, .. }) {
                general = Some(place);
                break;
            }
            places.insert(place);
            if is_root(fact) {
                return places;
            }
            story.learn(thing(fact), trace);
            match *fact {
                // A pod is created to replace another or to scale up, so continue with the whole workload.
                Fact::PodCreated { pod } => {
                    story = Story { app: trace.names.app_of.get(pod).copied(), ..Story::default() }
                }
                // The node that a pod was scheduled to does not explain its existence, so skip to its creation.
                Fact::PodBound { pod, .. } => event = created(trace, pod).or(event),
                _ => {}
            }
        }
        below = usize::MAX;
    }
    let own = places.first().and_then(|first| step_of(&story, trace, *first));
    places.extend(own.max(general));
    places
}

/// Returns the ID of the simulation event that created the pod.
fn created(trace: &Trace, of: PodId) -> Option<u64> {
    let found = trace.records.iter().find(|record| record.fact == Fact::PodCreated { pod: of });
    found.map(|record| record.event)
}

/// Returns the index of the last active upgrade step on the chain's node before `end`. Changes that a controller
/// detects on its own have no parent event that leads back to the step.
fn step_of(story: &Story, trace: &Trace, end: usize) -> Option<usize> {
    let is_own = |fact: &Fact| match *fact {
        Fact::StepBegan { unit: Unit::Node(node), phase, .. } => acts(phase) && story.is_at(node, &trace.names),
        _ => false,
    };
    trace.records[..end].iter().rposition(|record| is_own(&record.fact))
}
