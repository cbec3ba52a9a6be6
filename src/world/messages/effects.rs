//! The context of a simulation step: the shared state that a component may read, and the buffers for its outputs.

use crate::base::{Name, Span, Time};
use crate::engine::draws::{Draw, Draws};
use crate::engine::queue::Queue;
use crate::world::components::{
    api::ApiNotice, cloud::CloudNotice, etcd::EtcdNotice, joining::JoinNotice, kubelet::KubeletNotice,
    static_pods::StaticPodNotice,
};
use crate::world::ids::{AppId, ClientId, MasterId, NodeId, PodId};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;
use crate::world::spec::needs::NeedStep;
use crate::world::store::Store;
use crate::world::store::change::{ApiError, Change};
use crate::world::store::history::Revision;
use crate::world::store::objects::Component;
use crate::world::tables::heartbeats::Heartbeats;
use crate::world::tables::network::Network;
use crate::world::tables::rules::ProxyRules;
use crate::world::tables::runtimes::Runtimes;
use crate::world::tables::serving::{Serving, ServingTable};
use crate::world::tables::targets::{LbTarget, LbTargets};
use crate::world::tables::watch::Watches;

/// Shared state and output buffers for one simulation step. A component mutates only its own state; every other effect
/// goes through this context.
pub struct Ctx<'a> {
    /// Simulated time of the current event.
    pub now: Time,
    /// The scenario, with defaults filled in and values validated.
    pub spec: &'a Spec,
    /// The seeded source of random samples.
    pub draws: &'a Draws,
    /// The API object store. A component that watches the API must read it at its own watch cursor ([`Ctx::cursor`]).
    pub store: &'a Store,
    /// The revision that each API client's watch has reached.
    pub watches: &'a Watches,
    /// Which hosts have power and network connectivity.
    pub net: &'a Network,
    /// How each pod's IP address responds to connections.
    pub serving: &'a ServingTable,
    /// When each node's lease was last renewed.
    pub heartbeats: &'a Heartbeats,
    /// The EndpointSlice revision that kube-proxy has programmed on each node.
    pub rules: &'a ProxyRules,
    /// The time until which each node's container runtime is busy.
    pub runtimes: &'a Runtimes,
    /// Where external load balancers send new connections.
    pub targets: &'a LbTargets,
    /// Collects the component's outputs: scheduled events, API writes, notifications and trace events.
    pub out: &'a mut Effects,
}

/// The outputs of simulation steps: scheduled events, API writes, notifications and trace events.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    /// Scheduled future events.
    pub queue: Queue<Event>,
    /// Trace events for observers, in order.
    pub facts: Vec<Fact>,
    /// API write requests, submitted once the current event has been handled.
    pub requests: Vec<Request>,
    /// Notifications to other components, delivered without simulated delay once the current event has been handled.
    pub notices: Vec<Notice>,
}

/// A write request from an API client.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// The client that sends the request.
    pub client: ClientId,
    /// The requested write.
    pub change: Change,
    /// Whether to deliver the API write's result, and to which component.
    pub reply: ReplyPolicy,
}

/// When the sender of an API request wants to receive its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyPolicy {
    /// No reply. The sender sees a successful write through its watch, and failures are detected elsewhere.
    Never,
    /// Reply only if the request fails.
    OnFailure(ReplyTo),
    /// Reply on both success and failure.
    Always(ReplyTo),
}

/// The recipient of an API response, which arrives as one of that component's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyTo {
    /// A kubelet sent the request, and gets the result as a `KubeletEvent::Answer`.
    Kubelet {
        /// The kubelet's node.
        node: NodeId,
        /// Chosen by the kubelet to match the response to its request.
        token: u32,
    },
    /// The controller manager sent the request, and gets the result as a `ControllersEvent::Answer`.
    Controllers {
        /// The controller manager's control-plane node.
        master: MasterId,
        /// Chosen by the controller manager to match the response to its request.
        token: u32,
    },
    /// The scheduler sent the request, and gets the result as a `SchedulerEvent::Answer`.
    Scheduler {
        /// The scheduler's control-plane node.
        master: MasterId,
        /// Chosen by the scheduler to match the response to its request.
        token: u32,
    },
    /// Delivered to the upgrade tool, rollout or autoscaler that issued the command.
    Actor {
        /// The upgrade tool, rollout or autoscaler that issued the command.
        actor: crate::world::ids::ActorId,
        /// The sequence number that the issuing tool or controller assigned to the command.
        order: u32,
    },
}

pub(crate) type ApiResult = Result<(), ApiError>;

/// An immediate notification from one component to others, such as a closed socket, an exited process or changed kernel
/// rules. It models what real components observe without going through the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A notification from a kubelet.
    Kubelet(KubeletNotice),
    /// A container's process exited on its own, after SIGTERM or in a crash.
    ContainerExited(PodId),
    /// A pod's IP address now responds differently. `World` updates the serving table, then notifies other components.
    Serves(PodId, Serving),
    /// kube-proxy updated a node's kernel rules. Holds the node, the previous EndpointSlice revision (0 if the node had
    /// no rules) and the new revision.
    Rules(NodeId, Revision, Revision),
    /// An ingress controller updated its routes. Holds its pod, the previous EndpointSlice revision and the new one.
    Routes(PodId, Revision, Revision),
    /// The targets of a workload's external load balancer changed.
    TargetsChanged(AppId),
    /// A workload's external load balancer closed its connections to a target.
    Severed(AppId, LbTarget),
    /// A notification from the API servers or their load balancer.
    Api(ApiNotice),
    /// A notification from etcd.
    Etcd(EtcdNotice),
    /// The component on this control-plane node gained (true) or lost (false) leadership.
    Leads(Component, MasterId, bool),
    /// A notification about an instance or node group.
    Cloud(CloudNotice),
    /// A host's power or network link changed. The network table has the new state.
    HostChanged(NodeId),
    /// A notification about a control-plane static pod whose manifest was replaced.
    StaticPod(StaticPodNotice),
    /// A notification from a control-plane node that is joining the cluster.
    Joining(JoinNotice),
}

impl<'a> Ctx<'a> {
    /// The settings of the template that the pod was created from.
    #[inline]
    pub(crate) fn settings(&self, pod: crate::world::ids::PodId) -> &'a crate::world::spec::app::AppSpec {
        &self.spec.apps[self.store.pods().template(pod)]
    }
}

impl Ctx<'_> {
    /// Whether the workload must wait with `step`, because one that it needs cannot serve. That is then traced.
    #[inline]
    pub(crate) fn waits(&mut self, app: AppId, step: NeedStep) -> bool {
        let Some(lack) = self.serving.lack(&self.spec.needs, app, step) else { return false };
        self.note(Fact::AppWaits { app, step, target: lack.target });
        true
    }
    /// Schedules `event` to occur after `span`.
    pub fn after(&mut self, span: Span, event: Event) {
        self.out.queue.push(self.now + span, event);
    }
    /// Schedules `event` at `at`, or now if `at` is in the past.
    pub fn at(&mut self, at: Time, event: Event) {
        self.out.queue.push(at.max(self.now), event);
    }
    /// Emits a trace event to observers.
    pub fn note(&mut self, fact: Fact) {
        self.out.facts.push(fact);
    }
    /// Notifies other components, with no simulated delay.
    #[inline]
    pub fn notify(&mut self, notice: Notice) {
        self.out.notices.push(notice);
    }
    /// Returns the deterministic random stream keyed by `purpose`, `name` and `ordinal`.
    #[inline]
    pub fn draw(&self, purpose: Purpose, name: Name, ordinal: u64) -> Draw {
        self.draws.at(purpose as u16, name, ordinal)
    }
    /// Sends a write to the API, through the client's rate limiter, connection and API server.
    pub fn write(&mut self, client: ClientId, change: Change, reply: ReplyPolicy) {
        self.out.requests.push(Request { client, change, reply });
    }
    /// Returns the latest store revision that the client's watch has delivered.
    pub fn cursor(&self, client: ClientId) -> Revision {
        self.watches.cursor(client)
    }
}
