//! The chain of facts that led to one, from the plan's step or the fault without which it would not be.
//!
//! Which event scheduled which is known, but that alone makes no cause: a drain goes on to the next machine when the
//! last one is back, so all that befalls a machine descends from the machines before it. An earlier fact is a cause
//! only if it is about the same thing, or if it is known to bring about the later one: a pod is made anew because
//! another of its app has gone, and there is no endpoint because the last one was taken away. The rest are predecessors.

use std::collections::BTreeSet;

use super::trace::{Names, Trace};
use crate::world::ids::{AppId, MasterId, NodeId, PodId};
use crate::world::messages::fact::{Fact, Loss, StepPhase, Unit};
use crate::world::store::Endpoint;
use crate::world::tables::watch::ClientKind;

/// What a fact is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Thing {
    Pod(PodId),
    Node(NodeId),
    Master(MasterId),
    App(AppId),
    /// How an app's changes reach its users: no cause by itself.
    Rules(AppId),
    /// A step of the plan.
    Step(Unit),
    /// Etcd and the API as a whole, and who asks them.
    ControlPlane,
    /// A fault, which is about all that follows from it.
    Fault,
    /// What users notice: never a cause.
    Users,
    /// Something that brings nothing about: the end of a step or of the plan, a cordon.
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
            // They are cut off wherever they run when etcd or the API fails elsewhere.
            ClientKind::Elected(..) | ClientKind::Operator(_) => Thing::ControlPlane,
        },
        // Who leads changes because somebody else has gone.
        Fact::MemberLeads { .. } | Fact::MemberYields { .. } => Thing::ControlPlane,
        Fact::LeaseTaken { .. } | Fact::LeaseLost { .. } => Thing::ControlPlane,
        Fact::SnapshotTaken | Fact::QuorumIs { .. } | Fact::ApiServes { .. } => Thing::ControlPlane,
        Fact::SkewBroken { .. } | Fact::ApiFailed { .. } | Fact::Probed { .. } => Thing::ControlPlane,
        // These reach whatever follows from them, like a fault.
        Fact::FaultStruck { .. } | Fact::FaultRepaired { .. } | Fact::Restored { .. } => Thing::Fault,
        Fact::LaunchRefused { .. } | Fact::WebhookFailed { .. } => Thing::Fault,
        Fact::RequestsLost { .. } | Fact::Exposed { .. } => Thing::Users,
        Fact::ExposureBegan { .. } | Fact::ExposureEnded { .. } => Thing::Users,
        // The step that cordons says it already.
        Fact::StepEnded { .. } | Fact::PlanEnded { .. } | Fact::NodeCordoned { .. } => Thing::Idle,
    }
}

/// Whether a fact is where a chain begins: a step of the plan that does something, or a fault.
fn is_root(fact: &Fact) -> bool {
    match fact {
        Fact::StepBegan { phase, .. } => acts(*phase),
        fact => matches!(fact, Fact::FaultStruck { .. } | Fact::RolloutIs { .. }),
    }
}

/// Whether the plan does something in this phase; in the others it waits, which harms nobody.
fn acts(phase: StepPhase) -> bool {
    match phase {
        StepPhase::Premarked
        | StepPhase::Cordoned
        | StepPhase::Draining
        | StepPhase::Detaching
        | StepPhase::Transition => true,
        StepPhase::SurgeWait | StepPhase::Booting | StepPhase::Joining | StepPhase::Gate | StepPhase::Soak => false,
    }
}

/// The things whose story is being told, back from its end. What is not known yet is learned from the nearest cause.
#[derive(Clone, Copy, Debug, Default)]
struct Story {
    app: Option<AppId>,
    pod: Option<PodId>,
    node: Option<NodeId>,
    master: Option<MasterId>,
    /// It is about etcd or the API, and so about masters only.
    of_masters: bool,
}

impl Story {
    /// The story that ends with this fact.
    fn of(fact: &Fact, trace: &Trace) -> Story {
        let mut story = Story::default();
        match of_users(fact) {
            Some((Some(pod), Loss::Refused | Loss::Reset | Loss::BlackHole | Loss::StreamDropped)) => {
                story.learn(Thing::Pod(pod), trace);
            }
            // Where nobody is there to answer, or too few, the cause is with those that are missing.
            Some((_, _)) => {}
            None => story.learn(thing(fact), trace),
        }
        story.of_masters = matches!(fact, Fact::QuorumIs { .. } | Fact::ApiServes { .. });
        story
    }

    fn is_open(&self) -> bool {
        self.pod.is_none() && self.node.is_none() && self.master.is_none()
    }

    /// Whether something belongs to the story.
    fn has(&self, of: Thing, trace: &Trace) -> bool {
        let names = &trace.names;
        let is_masters = |node: NodeId| names.master_of.get(node).is_some_and(Option::is_some);
        match of {
            Thing::Pod(_) | Thing::App(_) | Thing::Step(Unit::Pool(_)) if self.of_masters => false,
            Thing::Node(node) | Thing::Step(Unit::Node(node)) if self.of_masters && !is_masters(node) => false,
            Thing::Pod(pod) => match self.pod {
                Some(own) => own == pod,
                None => self.app.is_none_or(|app| names.app_of.get(pod) == Some(&app)),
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

    /// Whether the machine is the story's, or had its place before or after it.
    fn is_at(&self, node: NodeId, names: &Names) -> bool {
        let master = names.master_of.get(node).copied().flatten();
        let same_place = |own: NodeId| own == node || place(names, own) == place(names, node);
        self.node.is_some_and(same_place) || master.is_some() && self.master == master
    }

    /// Takes in what a cause is about.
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

/// The name of a machine's place, which its replacements share: `workers-2` of `workers-2.1`.
fn place(names: &Names, node: NodeId) -> Option<&str> {
    names.nodes.get(node).and_then(|label| label.split('.').next())
}

/// The pod and the way of a loss or an exposure.
fn of_users(fact: &Fact) -> Option<(Option<PodId>, Loss)> {
    match *fact {
        Fact::RequestsLost { pod, loss, .. }
        | Fact::Exposed { pod, loss, .. }
        | Fact::ExposureBegan { pod, loss, .. }
        | Fact::ExposureEnded { pod, loss, .. } => Some((pod, loss)),
        _ => None,
    }
}

/// The facts, by their places in the history, that led to the one at `last`, which is the last of them.
pub fn leading_to(trace: &Trace, last: usize) -> Vec<usize> {
    // Losses are told when their interval is settled, which comes of whatever happens next; their story ends where the
    // exposure began.
    let began = exposure_of(trace, last).unwrap_or(last);
    let mut places = causes(trace, began);
    if let Some(Thing::Pod(pod)) = Story::of(&trace.records[last].fact, trace).pod.map(Thing::Pod) {
        let first = places.first().copied().unwrap_or(began);
        places.extend((first..last).filter(|place| thing(&trace.records[*place].fact) == Thing::Pod(pod)));
    }
    // Nothing has befallen the machine of a client with which it begins: its server has failed it.
    let first = places.first().copied().unwrap_or(last);
    if is_cut_off(trace, first) {
        places.extend(told_by(Story { of_masters: true, ..Story::default() }, trace, first));
    }
    places.remove(&last);
    let mut chain: Vec<usize> = [last].into_iter().chain(places.into_iter().rev()).collect();
    // Clients that lose their server together are not each other's causes.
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

/// Where the exposure began that a loss belongs to.
fn exposure_of(trace: &Trace, lost: usize) -> Option<usize> {
    let Fact::RequestsLost { group, pod, loss, .. } = trace.records[lost].fact else { return None };
    trace.records[..lost].iter().rposition(|record| match record.fact {
        Fact::ExposureBegan { group: g, pod: p, loss: l } | Fact::Exposed { group: g, pod: p, loss: l, .. } => {
            (g, p, l) == (group, pod, loss)
        }
        _ => false,
    })
}

/// The causes of the fact at `last`, back to a step of the plan or a fault.
fn causes(trace: &Trace, last: usize) -> BTreeSet<usize> {
    let story = Story::of(&trace.records[last].fact, trace);
    let places = told_by(story, trace, last);
    // Nothing has befallen the pod itself: it is the way there that has gone, or the others that have left it alone.
    if places.is_empty() && of_users(&trace.records[last].fact).is_some() {
        let places = told_by(Story::default(), trace, last);
        return if places.is_empty() { missing(trace, last) } else { places };
    }
    places
}

/// Why another pod of the same app had gone before, where the rest were too few.
fn missing(trace: &Trace, last: usize) -> BTreeSet<usize> {
    let app_of = |pod: PodId| trace.names.app_of.get(pod);
    let Some((Some(left), _)) = of_users(&trace.records[last].fact) else { return BTreeSet::new() };
    let has_gone = |fact: &Fact| match *fact {
        Fact::EndpointSet { pod, endpoint } => endpoint != Endpoint::Ready && app_of(pod) == app_of(left),
        _ => false,
    };
    let gone = trace.records[..last].iter().rposition(|record| has_gone(&record.fact));
    gone.map_or_else(BTreeSet::new, |gone| {
        told_by(Story::of(&trace.records[gone].fact, trace), trace, gone).into_iter().chain([gone]).collect()
    })
}

/// What belongs to the story of the fact at `last`, back to where it begins.
fn told_by(mut story: Story, trace: &Trace, last: usize) -> BTreeSet<usize> {
    let (mut places, mut below) = (BTreeSet::new(), last);
    let mut event = Some(trace.records[last].event);
    // A step of a whole group, if the story comes to one: a later one of the machine itself says more.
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
                // It is there because another one of its app has gone, or because there are to be more.
                Fact::PodCreated { pod } => {
                    story = Story { app: trace.names.app_of.get(pod).copied(), ..Story::default() }
                }
                // The machine that it got is not why it is there.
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

/// The event in which a pod was created.
fn created(trace: &Trace, of: PodId) -> Option<u64> {
    let found = trace.records.iter().find(|record| record.fact == Fact::PodCreated { pod: of });
    found.map(|record| record.event)
}

/// The last step of the plan at the story's machine before `end`: what a watcher finds out by itself has no event that
/// leads back to the step.
fn step_of(story: &Story, trace: &Trace, end: usize) -> Option<usize> {
    let is_own = |fact: &Fact| match *fact {
        Fact::StepBegan { unit: Unit::Node(node), phase, .. } => acts(phase) && story.is_at(node, &trace.names),
        _ => false,
    };
    trace.records[..end].iter().rposition(|record| is_own(&record.fact))
}
