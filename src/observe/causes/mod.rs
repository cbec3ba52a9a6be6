//! Builds the causal chain that leads from an upgrade step or injected fault to a given trace event (`Fact`).
//!
//! The trace records which event scheduled which, but that alone does not imply a cause. For example, a drain starts
//! when the previous node is back, so every event on a node descends from earlier nodes. An earlier event counts as a
//! cause only if it concerns the same object or is known to produce the later one, as when a pod is created because
//! another pod of its workload was deleted.

pub(crate) mod absences;
pub(crate) mod propagation_outage;
pub(crate) mod text;

use std::collections::BTreeSet;

use EventSubject::{
    App, ClientRequests, ControlPlane, ControlPlaneNode, EndpointPropagation, Fault, NoEffect, Node, Pod, UpgradeStep,
};

use super::trace::{DisplayNames, Trace};
use crate::base::Collect;
use crate::world::ids::{AppId, MasterId, NodeId, PodId};
use crate::world::messages::fact::{Fact, LossCause, StepPhase, UpgradeUnit};
use crate::world::store::objects::Endpoint;
use crate::world::tables::watch::ClientKind;

/// The cluster object or component that a trace event is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EventSubject {
    Pod(PodId),
    Node(NodeId),
    ControlPlaneNode(MasterId),
    App(AppId),
    /// The propagation of a workload's endpoints to kube-proxy and routers. Never a root cause.
    EndpointPropagation(AppId),
    UpgradeStep(UpgradeUnit),
    /// etcd and the Kubernetes API as a whole, including their use by leader-elected components and upgrade tools.
    ControlPlane,
    /// An injected fault, which is relevant to every event that follows from it.
    Fault,
    /// An effect on client requests. Such an event never counts as the cause of another event.
    ClientRequests,
    /// An event that is never listed as the cause of another: the end of an upgrade step or of the upgrade, a
    /// cordon, or a killed task.
    NoEffect,
}

fn event_subject(fact: &Fact) -> EventSubject {
    match *fact {
        Fact::PodCreated { pod } | Fact::PodBound { pod, .. } | Fact::PodStarted { pod } => Pod(pod),
        Fact::ApiMissed { pod } | Fact::PullFailed { pod } | Fact::PodListens { pod } => Pod(pod),
        Fact::PodReady { pod, .. } | Fact::EndpointSet { pod, .. } | Fact::PodRestarted { pod } => Pod(pod),
        Fact::Evicted { pod } | Fact::EvictionRefused { pod, .. } | Fact::PodPreempted { pod, .. } => Pod(pod),
        Fact::PodDeleting { pod } | Fact::PodTerminating { pod } | Fact::PodKilled { pod } => Pod(pod),
        Fact::PodExited { pod } | Fact::PodSilent { pod } | Fact::PodGone { pod } => Pod(pod),
        Fact::PodCompleted { pod } | Fact::SlowPull { pod, .. } => Pod(pod),
        Fact::TaskKilled { .. } => NoEffect,
        Fact::MachineLaunched { node } | Fact::MachineUp { node } => Node(node),
        Fact::MachineStopping { node } | Fact::MachineOff { node } => Node(node),
        Fact::NodeRegistered { node, .. } | Fact::NodeReadyIs { node, .. } => Node(node),
        Fact::NodeDeleted { node } => Node(node),
        Fact::MemberStarted { member } | Fact::MemberStopped { member } => ControlPlaneNode(member),
        Fact::MemberIs { member, .. } | Fact::MemberRefused { member, .. } => ControlPlaneNode(member),
        Fact::MemberCorrupt { member } => ControlPlaneNode(member),
        Fact::ServerReady { master } | Fact::ServerStopping { master } => ControlPlaneNode(master),
        Fact::ServerStopped { master } | Fact::ServerInRotation { master, .. } => ControlPlaneNode(master),
        Fact::RulesProgrammed { app, .. } | Fact::RouterFollows { app, .. } => EndpointPropagation(app),
        Fact::AppScaled { app, .. } | Fact::RolloutStalled { app } | Fact::RolloutIs { app, .. } => App(app),
        Fact::AppQuorumIs { app, .. } | Fact::AppLeaderIs { app, .. } => App(app),
        Fact::AppServes { app, .. } | Fact::AppWaits { app, .. } => App(app),
        Fact::PodInSync { pod } | Fact::EvictionDenied { pod, .. } | Fact::OperatorDeletes { pod } => Pod(pod),
        Fact::StepBegan { unit, .. } => UpgradeStep(unit),
        Fact::ClientServed { client, .. } => match client {
            ClientKind::Kubelet(node) | ClientKind::Proxy(node) => Node(node),
            ClientKind::Router(pod, _) => Pod(pod),
            // Leader-elected components and upgrade tools lose API access when etcd or an API server fails. So
            // attribute the event to the control plane, not to the node that they run on.
            ClientKind::Elected(..) | ClientKind::Operator(_) => ControlPlane,
        },
        // A leadership change is caused by another instance failing, so it concerns the whole control plane.
        Fact::MemberLeads { .. } | Fact::MemberYields { .. } => ControlPlane,
        Fact::LeaseTaken { .. } | Fact::LeaseLost { .. } => ControlPlane,
        Fact::SnapshotTaken | Fact::QuorumIs { .. } | Fact::ApiServes { .. } => ControlPlane,
        Fact::SkewBroken { .. } | Fact::ApiFailed { .. } | Fact::Probed { .. } => ControlPlane,
        // Faults, their repairs and etcd restores are relevant to every event that follows from them.
        Fact::FaultInjected { .. } | Fact::FaultRepaired { .. } | Fact::Restored { .. } => Fault,
        Fact::LaunchRefused { .. } | Fact::WebhookFailed { .. } => Fault,
        Fact::RequestsLost { .. } | Fact::Exposed { .. } => ClientRequests,
        Fact::ExposureBegan { .. } | Fact::ExposureEnded { .. } => ClientRequests,
        // A cordon is left out of causal chains, because they already list the upgrade step that performs it.
        Fact::StepEnded { .. } | Fact::PlanEnded { .. } | Fact::NodeCordoned { .. } => NoEffect,
    }
}

/// The object whose history explains an event. A new pod has none, and its later node did not cause it.
fn effect_subject(fact: &Fact, names: &DisplayNames) -> EventSubject {
    if let Fact::PodCreated { pod } = *fact
        && let Some(app) = names.app_of.get(pod)
    {
        App(*app)
    } else if let Fact::NodeCordoned { node, .. } = *fact {
        Node(node)
    } else if let Fact::TaskKilled { pod, .. } = *fact {
        Pod(pod)
    } else {
        event_subject(fact)
    }
}

/// Whether the trace event can be the root cause of later events: the start of an upgrade phase that changes the
/// cluster, a workload rollout or an injected fault.
fn can_be_root_cause_event(fact: &Fact) -> bool {
    match fact {
        Fact::StepBegan { phase, .. } => modifies_cluster(*phase),
        fact => matches!(fact, Fact::FaultInjected { .. } | Fact::RolloutIs { .. }),
    }
}

/// Whether the upgrade changes the cluster in this phase. The other phases only wait and cannot cause harm.
fn modifies_cluster(phase: StepPhase) -> bool {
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
struct ObjectsInCausalChain {
    app: Option<AppId>,
    pod: Option<PodId>,
    node: Option<NodeId>,
    control_plane_node: Option<MasterId>,
    /// Whether the chain is about etcd or the API, so that only control-plane nodes are relevant.
    is_about_control_plane: bool,
    /// For a causal chain about failed requests: the workloads that those requests pass through. Pods of other
    /// workloads are irrelevant.
    request_path: Option<[AppId; 2]>,
}

impl ObjectsInCausalChain {
    /// Returns the pod, node or workload whose history can explain the trace event `fact`.
    fn from_event(fact: &Fact, trace: &Trace) -> Self {
        use LossCause::{BlackHole, Dns, Refused, Reset, StreamDropped};
        let mut subjects = Self { request_path: serving_workloads(fact, &trace.names), ..Self::default() };
        match pod_and_loss_cause(fact) {
            Some((Some(pod), Refused | Reset | BlackHole | StreamDropped | Dns)) => {
                subjects.add_event_subject_to_chain(Pod(pod), trace);
            }
            // For the other causes of loss, such as missing endpoints, the pod named in the event is not at fault.
            Some((_, _)) => {}
            None => subjects.add_event_subject_to_chain(effect_subject(fact, &trace.names), trace),
        }
        subjects.is_about_control_plane = matches!(fact, Fact::QuorumIs { .. } | Fact::ApiServes { .. });
        subjects
    }

    fn has_no_pod_or_node(&self) -> bool {
        self.pod.is_none() && self.node.is_none() && self.control_plane_node.is_none()
    }

    fn is_relevant(&self, subject: EventSubject, trace: &Trace) -> bool {
        let names = &trace.names;
        let is_masters = |node: NodeId| names.master_of.get(node).is_some_and(Option::is_some);
        match subject {
            Pod(_) | App(_) | UpgradeStep(UpgradeUnit::Pool(_)) if self.is_about_control_plane => false,
            Node(node) | UpgradeStep(UpgradeUnit::Node(node)) => {
                (!self.is_about_control_plane || is_masters(node))
                    && (self.has_no_pod_or_node() || self.involves_node(node, names))
            }
            Pod(pod) => match self.pod {
                Some(own) => own == pod,
                None if self.app.is_some() => names.app_of.get(pod) == self.app.as_ref(),
                None => {
                    self.request_path.is_none_or(|path| names.app_of.get(pod).is_some_and(|app| path.contains(app)))
                }
            },
            ControlPlaneNode(master) => {
                self.has_no_pod_or_node() && self.app.is_none() || self.control_plane_node == Some(master)
            }
            App(app) => self.app.is_none_or(|own| own == app),
            EndpointPropagation(app) => self.app == Some(app),
            UpgradeStep(UpgradeUnit::Pool(_)) => self.control_plane_node.is_none(),
            UpgradeStep(UpgradeUnit::Masters) => self.control_plane_node.is_some() || self.has_no_pod_or_node(),
            UpgradeStep(UpgradeUnit::Cluster) | Fault => true,
            ControlPlane => self.has_no_pod_or_node() && self.app.is_none(),
            ClientRequests | NoEffect => false,
        }
    }

    /// Whether `node` is the node that this causal chain is about, or that node's predecessor or replacement.
    fn involves_node(&self, node: NodeId, names: &DisplayNames) -> bool {
        let master = names.master_of.get(node).copied().flatten();
        let base_name = |node| node_base_name(names, node);
        let same_place = |own: NodeId| own == node || base_name(own) == base_name(node);
        self.node.is_some_and(same_place) || master.is_some() && self.control_plane_node == master
    }

    /// Makes the causal chain follow the pod, node or workload that a newly found cause is about.
    fn add_event_subject_to_chain(&mut self, subject: EventSubject, trace: &Trace) {
        match subject {
            Pod(pod) => {
                self.pod = Some(pod);
                self.app = trace.names.app_of.get(pod).copied();
                if let Some(node) = trace.hosts.get(pod).copied().flatten() {
                    self.add_event_subject_to_chain(Node(node), trace);
                }
            }
            Node(node) => {
                self.node = Some(node);
                self.control_plane_node = trace.names.master_of.get(node).copied().flatten();
            }
            ControlPlaneNode(master) => self.control_plane_node = Some(master),
            App(app) => self.app = Some(app),
            EndpointPropagation(_) | UpgradeStep(_) | ControlPlane | Fault | ClientRequests | NoEffect => {}
        }
    }
}

/// Returns the name that a node shares with its replacements, such as `workers-2` for `workers-2.1`.
fn node_base_name(names: &DisplayNames, node: NodeId) -> Option<&str> {
    names.nodes.get(node).and_then(|label| label.split('.').next())
}

/// For an event about lost or at-risk requests, returns the workload that answers them and the workload that clients
/// connect to, such as an ingress controller. `None` for other events.
fn serving_workloads(fact: &Fact, names: &DisplayNames) -> Option<[AppId; 2]> {
    match *fact {
        Fact::RequestsLost { group, .. }
        | Fact::Exposed { group, .. }
        | Fact::ExposureBegan { group, .. }
        | Fact::ExposureEnded { group, .. } => names.serving_workloads(group),
        _ => None,
    }
}

fn pod_and_loss_cause(fact: &Fact) -> Option<(Option<PodId>, LossCause)> {
    match *fact {
        Fact::RequestsLost { pod, loss, .. }
        | Fact::Exposed { pod, loss, .. }
        | Fact::ExposureBegan { pod, loss, .. }
        | Fact::ExposureEnded { pod, loss, .. } => Some((pod, loss)),
        _ => None,
    }
}

/// Returns the indices in `trace.records` of the causal chain that ends at index `last`, in order and including `last`.
pub fn causal_chain_indices(trace: &Trace, last: usize) -> Vec<usize> {
    // Lost requests are reported late, during an unrelated simulation event. So search for causes from the trace event
    // at which requests first could be lost in that way.
    let search_from = loss_window_start(trace, last).unwrap_or(last);
    let mut indices = cause_indices(trace, search_from);
    if let Some(pod) = ObjectsInCausalChain::from_event(&trace.records[last].fact, trace).pod {
        let earliest = indices.first().copied().unwrap_or(search_from);
        indices.extend((earliest..last).filter(|index| event_subject(&trace.records[*index].fact) == Pod(pod)));
    }
    // If the earliest cause is a component losing API access, continue the search among etcd and API server events.
    let earliest = indices.first().copied().unwrap_or(last);
    if is_api_access_lost(trace, earliest) {
        let control_plane = ObjectsInCausalChain { is_about_control_plane: true, ..ObjectsInCausalChain::default() };
        indices.extend(collect_cause_indices(control_plane, trace, earliest));
    }
    indices.remove(&last);
    let mut chain = [last].into_iter().chain(indices.into_iter().rev()).collect_vec();
    // Clients that lose API access at the same time do not cause each other, so keep only one such event.
    chain.dedup_by(|earlier, later| {
        is_api_access_lost(trace, *earlier)
            && is_api_access_lost(trace, *later)
            && trace.records[*earlier].at == trace.records[*later].at
    });
    chain.reverse();
    chain
}

fn is_api_access_lost(trace: &Trace, record_index: usize) -> bool {
    matches!(trace.records[record_index].fact, Fact::ClientServed { served: false, .. })
}

/// Returns the trace index at which the requests lost at `loss_index` began to be at risk of being dropped.
fn loss_window_start(trace: &Trace, loss_index: usize) -> Option<usize> {
    let Fact::RequestsLost { group, pod, loss, .. } = trace.records[loss_index].fact else { return None };
    trace.records[..loss_index].iter().rposition(|record| match record.fact {
        Fact::ExposureBegan { group: g, pod: p, loss: l } | Fact::Exposed { group: g, pod: p, loss: l, .. } => {
            (g, p, l) == (group, pod, loss)
        }
        _ => false,
    })
}

/// Returns the indices of the causes of the event at `effect_index`, back to an upgrade step or a fault.
fn cause_indices(trace: &Trace, effect_index: usize) -> BTreeSet<usize> {
    let fact = &trace.records[effect_index].fact;
    if matches!(pod_and_loss_cause(fact), Some((None, LossCause::NoEndpoint))) {
        return endpoint_removal_causes(trace, effect_index);
    }
    // An autoscaler or a command sets the replica count, whatever event woke it.
    if matches!(fact, Fact::AppScaled { .. }) {
        return BTreeSet::new();
    }
    let subjects = ObjectsInCausalChain::from_event(fact, trace);
    let indices = collect_cause_indices(subjects, trace, effect_index);
    // Nothing that happened to the pod itself explains the lost requests. Try the other pods and nodes that the
    // requests pass through and, failing that, the workload's endpoint removals.
    if indices.is_empty() && pod_and_loss_cause(fact).is_some() {
        let whole_path =
            ObjectsInCausalChain { request_path: subjects.request_path, ..ObjectsInCausalChain::default() };
        let indices = collect_cause_indices(whole_path, trace, effect_index);
        return if indices.is_empty() { endpoint_removal_causes(trace, effect_index) } else { indices };
    }
    indices
}

/// Returns the causal chain of the workload's most recent endpoint removal, to explain why too few pods remained.
fn endpoint_removal_causes(trace: &Trace, effect_index: usize) -> BTreeSet<usize> {
    let app_of = |pod: PodId| trace.names.app_of.get(pod).copied();
    let fact = &trace.records[effect_index].fact;
    let of_pod = pod_and_loss_cause(fact).and_then(|(pod, _)| app_of(pod?)).map(|app| [app; 2]);
    let Some(apps) = of_pod.or_else(|| serving_workloads(fact, &trace.names)) else { return BTreeSet::new() };
    let has_gone = |fact: &Fact| match *fact {
        Fact::EndpointSet { pod, endpoint } => {
            endpoint != Endpoint::Ready && app_of(pod).is_some_and(|app| apps.contains(&app))
        }
        _ => false,
    };
    let Some(removal) = trace.records[..effect_index].iter().rposition(|record| has_gone(&record.fact)) else {
        return BTreeSet::new();
    };
    let subjects = ObjectsInCausalChain::from_event(&trace.records[removal].fact, trace);
    collect_cause_indices(subjects, trace, removal).into_iter().chain([removal]).collect_plain()
}

/// Walks back through the trace from the event at `effect_index` to an upgrade step or fault. Returns the indices of
/// the events on the way that concern the pod, node or workload in `subjects`.
fn collect_cause_indices(mut subjects: ObjectsInCausalChain, trace: &Trace, effect_index: usize) -> BTreeSet<usize> {
    use UpgradeUnit::{Cluster, Masters, Pool};
    let (mut indices, mut below) = (BTreeSet::new(), effect_index);
    let mut event = Some(trace.records[effect_index].event);
    // The index of an upgrade step for a whole node group or cluster. Used only if the node has no later step.
    let mut group_step = None;
    while let Some(at) = event.filter(|_| group_step.is_none()) {
        let emitted = trace.facts_of(at).map(|(index, _)| index).filter(|index| *index < below).collect_vec();
        event = trace.parent(at);
        for index in emitted.into_iter().rev() {
            let fact = &trace.records[index].fact;
            let waits = matches!(fact, Fact::StepBegan { phase, .. } if !modifies_cluster(*phase));
            if waits || !subjects.is_relevant(event_subject(fact), trace) {
                continue;
            }
            if matches!(fact, Fact::StepBegan { unit: Pool(_) | Masters | Cluster, .. }) {
                group_step = Some(index);
                break;
            }
            indices.insert(index);
            if can_be_root_cause_event(fact) {
                return indices;
            }
            subjects.add_event_subject_to_chain(event_subject(fact), trace);
            match *fact {
                // A pod is created to replace another or to scale up, so look for earlier causes among all its
                // workload's pods.
                Fact::PodCreated { pod } => {
                    let app = trace.names.app_of.get(pod).copied();
                    subjects = ObjectsInCausalChain { app, ..ObjectsInCausalChain::default() };
                }
                // Scheduling does not explain why the pod exists, so continue the search at the event that created it.
                Fact::PodBound { pod, .. } => event = pod_creation_event_id(trace, pod).or(event),
                _ => {}
            }
        }
        below = usize::MAX;
    }
    let node_step = indices.first().and_then(|first| last_upgrade_step_index(&subjects, trace, *first));
    indices.extend(node_step.max(group_step));
    indices
}

fn pod_creation_event_id(trace: &Trace, created_pod: PodId) -> Option<u64> {
    let found = trace.records.iter().find(|record| record.fact == Fact::PodCreated { pod: created_pod });
    found.map(|record| record.event)
}

/// Returns the index of the last upgrade step before `before_index` that changed the causal chain's node. The trace
/// does not link that step to a change that a controller detects by polling, so it must be searched for.
fn last_upgrade_step_index(subjects: &ObjectsInCausalChain, trace: &Trace, before_index: usize) -> Option<usize> {
    let is_own = |fact: &Fact| match *fact {
        Fact::StepBegan { unit: UpgradeUnit::Node(node), phase, .. } => {
            modifies_cluster(phase) && subjects.involves_node(node, &trace.names)
        }
        _ => false,
    };
    trace.records[..before_index].iter().rposition(|record| is_own(&record.fact))
}
