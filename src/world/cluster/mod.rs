//! The simulated cluster as a whole: all components, their shared tables, and the routing of messages between them.

pub(crate) mod begin;
mod bookkeeping;
mod commands;
mod commits;
mod damage;
mod etcd_hosts;
mod etcd_members;
mod faults;
mod inert_faults;
mod initial_pods;
mod instances;
mod needs;
mod notices;
mod operators;
mod processes;
mod proxies;
mod restore;
mod revisions;
mod routing;
mod synthetic_probes;
mod targets;

use std::sync::Arc;

use crate::base::{CopyOnWrite, IdVec, Time};
use crate::engine::draws::Draws;
use crate::engine::queue::PoppedEvent;
use crate::world::cluster::etcd_members::PendingEtcdMemberChanges;
use crate::world::cluster::proxies::LastReplay;
use crate::world::cluster::restore::EtcdBackups;
use crate::world::components::api::{Api, ApiEvent};
use crate::world::components::balancer::Balancers;
use crate::world::components::balancer::aggregate::TargetAggregate;
use crate::world::components::cloud::Cloud;
use crate::world::components::controllers::{Controllers, ControllersEvent};
use crate::world::components::etcd::Etcd;
use crate::world::components::joining::Joins;
use crate::world::components::kubelet::{KubeletEvent, Kubelets};
use crate::world::components::operators::Operators;
use crate::world::components::probe::Probes;
use crate::world::components::proxy::Proxies;
use crate::world::components::proxy::users::RuleUsers;
use crate::world::components::routers::Routers;
use crate::world::components::scheduler::unschedulable::Unschedulable;
use crate::world::components::scheduler::{SchedulerEvent, Schedulers};
use crate::world::components::static_pods::StaticPods;
use crate::world::ids::{ActorId, AppId, ClientId, FaultId, GroupId, MasterId, NodeId, PodId};
use crate::world::lease::LeaseEvent;
use crate::world::messages::effects::{ApiResult, Effects, ReplyTo};
use crate::world::messages::event::Event;
use crate::world::messages::reported::VisibleChanges;
use crate::world::spec::Spec;
use crate::world::store::Store;
use crate::world::store::history::Revision;
use crate::world::store::objects::Component;
use crate::world::tables::event_log::EventLog;
use crate::world::tables::heartbeats::Heartbeats;
use crate::world::tables::network::Network;
use crate::world::tables::rules::ProxyRules;
use crate::world::tables::runtimes::Runtimes;
use crate::world::tables::serving::ServingTable;
use crate::world::tables::targets::LbTargets;
use crate::world::tables::watch::{ClientKind, Watches};
use crate::world::traffic::Traffic;
use crate::world::traffic::requests::ledger::RequestTotals;

/// The current instance and API clients of one control-plane replica.
#[derive(Clone, Debug)]
struct ControlPlaneReplica {
    /// The instance that currently hosts the replica.
    node: NodeId,
    /// The API clients of the replica's controller manager and scheduler.
    leader_election_clients: [ClientId; 2],
}

/// The complete state of a simulated cluster. It is plain data, so cloning it forks the simulation.
#[derive(Clone, Debug)]
pub struct World {
    now: Time,
    spec: Arc<Spec>,
    random_source: Draws,
    store: Store,
    watches: Watches,
    pub(super) net: Network,
    serving: ServingTable,
    node_heartbeats: Heartbeats,
    proxy_rules: ProxyRules,
    container_runtimes: Runtimes,
    balancer_targets: LbTargets,
    effects: Effects,
    etcd: Etcd,
    /// The instance of each member of external etcd. Empty if etcd is stacked.
    etcd_hosts: Vec<NodeId>,
    pub(super) api: Api,
    controllers: Controllers,
    schedulers: Schedulers,
    kubelets: Kubelets,
    proxies: Proxies,
    /// Whether kube-proxy is modelled as a workload.
    has_proxy_pods: bool,
    rule_users: RuleUsers,
    last_replay: LastReplay,
    ingress_controllers: Routers,
    balancers: Balancers,
    /// `None` unless the cluster is large and has a load balancer whose node targets can be aggregated.
    aggregate: Option<Box<TargetAggregate>>,
    cloud: CopyOnWrite<Cloud>,
    static_pods: CopyOnWrite<StaticPods>,
    control_plane_joins: Joins,
    etcd_member_changes: PendingEtcdMemberChanges,
    backups: EtcdBackups,
    /// The workloads whose Service a runbook has created, and whose clients have yet to start.
    awaited: Vec<crate::world::ids::AppId>,
    traffic: Traffic,
    probes: Probes,
    /// State of the in-cluster operators. `None` without a replicated application or a webhook that acts on evictions.
    operators: Option<Box<Operators>>,
    control_plane: CopyOnWrite<IdVec<MasterId, ControlPlaneReplica>>,
    kubelet_clients: CopyOnWrite<IdVec<NodeId, ClientId>>,
    client_kinds: CopyOnWrite<IdVec<ClientId, ClientKind>>,
    /// Whether an injected fault makes cluster validation pass regardless of the cluster's health.
    validation_always_passes: bool,
    /// Whether an injected fault makes upgraded API servers crash at start.
    has_bad_image: bool,
    /// Changes that upgrade tools and autoscalers can see, accumulated since the last `take_changes`.
    changes: VisibleChanges,
    /// Counts changes to instances, Node objects and static pods.
    node_change_count: u64,
    /// `None` unless a runbook could ask for events.
    events: Option<EventLog>,
    /// The pods whose process or node has changed since `take_disturbed_pods`. `None` unless an invariant could ask.
    disturbed_pods: Option<Vec<PodId>>,
}

/// An event that the simulated cluster (`World`) returns to its caller to handle, such as an upgrade tool's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExternalEvent {
    /// The timer of an upgrade tool, rollout or autoscaler fired.
    Alarm {
        /// The upgrade tool, rollout or autoscaler to wake.
        actor: ActorId,
        /// Sequence number of the upgrade tool's, rollout's or autoscaler's timer.
        alarm: u32,
    },
    /// A command from an upgrade tool, rollout or autoscaler has completed or failed.
    Answer {
        /// The upgrade tool, rollout or autoscaler that issued the command.
        actor: ActorId,
        /// The command's sequence number.
        order: u32,
        /// The result of the command.
        result: ApiResult,
    },
    /// A fault is due to be injected.
    Inject(FaultId),
    /// A fault's repair is due.
    Repair(FaultId),
}

/// Builds a `Ctx` from a world's tables. As a macro it borrows only those fields, so components can still be borrowed
/// mutably.
macro_rules! ctx {
    ($world:expr) => {
        $crate::world::messages::effects::Ctx {
            now: $world.now,
            spec: &$world.spec,
            draws: &$world.random_source,
            store: &$world.store,
            watches: &$world.watches,
            net: &$world.net,
            serving: &$world.serving,
            heartbeats: &$world.node_heartbeats,
            rules: &$world.proxy_rules,
            runtimes: &$world.container_runtimes,
            targets: &$world.balancer_targets,
            out: &mut $world.effects,
        }
    };
}
use ctx;

impl World {
    /// Processes one simulation event, or returns it if the caller must handle it (such as an upgrade tool's timer).
    pub fn step(&mut self, popped: PoppedEvent<Event>) -> Option<ExternalEvent> {
        debug_assert!(self.now <= popped.at, "simulated time moved backwards: the next event is in the past");
        self.now = popped.at;
        match popped.event {
            Event::Etcd(event) => self.etcd.step(event, &mut ctx!(self)),
            Event::Api(ApiEvent::Delivers { client, revision }) => self.deliver_watch_events(client, revision),
            Event::Api(ApiEvent::Admitted(request)) if self.operators.is_some() => {
                self.finish_request_admission(request)
            }
            Event::Api(event @ (ApiEvent::Marked { .. } | ApiEvent::Deregistered { .. })) => {
                self.changes.all();
                self.api.step(event, &mut ctx!(self));
            }
            Event::Api(event) => self.api.step(event, &mut ctx!(self)),
            Event::Controllers(event @ ControllersEvent::Lease(LeaseEvent::Returns { .. })) => {
                self.changes.all();
                self.controllers.step(event, &mut ctx!(self));
            }
            Event::Controllers(event) => self.controllers.step(event, &mut ctx!(self)),
            Event::Scheduler(event @ SchedulerEvent::Lease(LeaseEvent::Returns { .. })) => {
                self.changes.all();
                self.schedulers.step(event, &mut ctx!(self));
            }
            Event::Scheduler(event) => self.schedulers.step(event, &mut ctx!(self)),
            Event::Kubelet(event) => self.kubelets.step(event, &mut ctx!(self)),
            Event::Proxy(event) => self.step_proxy(event.node()),
            Event::Router(event) => self.ingress_controllers.step(event, &mut ctx!(self)),
            Event::Balancer(event) => {
                self.balancers.step(event, &mut ctx!(self));
                self.apply_node_changes();
            }
            Event::Cloud(event) => {
                self.changes.all();
                self.cloud.step(event, &mut ctx!(self));
            }
            Event::Traffic(event) => self.traffic.step(event, &mut ctx!(self)),
            Event::Operator { timer } => self.on_operator_timer(timer as usize),
            Event::Actor { actor, alarm } => return Some(ExternalEvent::Alarm { actor, alarm }),
            Event::Answer { to, result } => {
                if let ReplyTo::Actor { actor, order } = to {
                    return Some(ExternalEvent::Answer { actor, order, result });
                }
                self.deliver_response(to, result);
            }
            Event::Fault(fault) => return Some(ExternalEvent::Inject(fault)),
            Event::Repair(fault) => return Some(ExternalEvent::Repair(fault)),
            Event::StaticPod(event) => self.step_static_pod(event),
            Event::Probe(event) => self.on_synthetic_probe_event(event),
            Event::Restored => self.finish_etcd_restore(),
            Event::Joining(event) => self.control_plane_joins.step(event, &mut ctx!(self)),
        }
        if !self.effects.notices.is_empty() || !self.effects.requests.is_empty() {
            self.flush_effects();
        }
        if !self.awaited.is_empty() {
            self.start_clients();
        }
        None
    }

    /// Delivers pending notifications between components and submits pending API requests, including those that they
    /// trigger, until none is left.
    fn flush_effects(&mut self) {
        loop {
            let mut next = 0;
            while let Some(notice) = self.effects.notices.get(next).copied() {
                next += 1;
                self.dispatch_notice(notice);
            }
            self.effects.notices.clear();
            if self.effects.requests.is_empty() {
                return;
            }
            self.submit_api_requests();
        }
    }

    #[inline(never)]
    fn submit_api_requests(&mut self) {
        // Reverse the API requests so that `pop` submits them in order. Submitting one never adds another.
        self.effects.requests.reverse();
        while let Some(request) = self.effects.requests.pop() {
            self.api.submit(request, &mut ctx!(self));
        }
    }

    fn deliver_response(&mut self, to: ReplyTo, result: ApiResult) {
        let mut ctx = ctx!(self);
        match to {
            ReplyTo::Kubelet { node, token } => {
                self.kubelets.step(KubeletEvent::Answer { node, token, result }, &mut ctx);
            }
            ReplyTo::Controllers { master, token } => {
                self.controllers.step(ControllersEvent::Answer { master, token, result }, &mut ctx);
            }
            ReplyTo::Scheduler { master, token } => {
                self.schedulers.step(SchedulerEvent::Answer { master, token, result }, &mut ctx);
            }
            ReplyTo::Actor { .. } => {}
        }
    }

    /// Advances a client's watch cursor to `revision` and notifies its component.
    #[inline(never)]
    fn deliver_watch_events(&mut self, client: ClientId, revision: Revision) {
        if let ClientKind::Proxy(node) = self.client_kinds[client] {
            self.step_proxy(node);
        }
        let from = self.watches.cursor(client);
        if !self.api.is_delivered(client) || revision <= from {
            return;
        }
        let can_resume = self.store.reaches_back(from);
        self.watches.cursor_mut(client).revision = revision;
        let (kind, mut ctx) = (self.client_kinds[client], ctx!(self));
        match kind {
            ClientKind::Kubelet(node) => self.kubelets.on_watch_events(node, from, revision, &mut ctx),
            ClientKind::Proxy(node) => {
                self.proxies.on_watch_events(node, &mut ctx);
                self.schedule_proxy(node);
            }
            ClientKind::Router(pod, _) => self.ingress_controllers.on_watch_events(pod, &mut ctx),
            ClientKind::Elected(component, master) => match (component, can_resume) {
                (Component::ControllerManager, true) => {
                    self.controllers.on_watch_events(master, from, revision, &mut ctx)
                }
                (Component::ControllerManager, false) => self.controllers.listed(master, revision, &mut ctx),
                (Component::Scheduler, true) => self.schedulers.on_watch_events(master, from, revision, &mut ctx),
                (Component::Scheduler, false) => self.schedulers.listed(master, revision, &mut ctx),
            },
            ClientKind::Operator(_) => {}
        }
    }

    fn control_plane_replica_on(&self, node: NodeId) -> Option<MasterId> {
        self.cloud.instances()[node].master.filter(|master| self.control_plane[*master].node == node)
    }

    /// The instance that currently hosts a control-plane replica.
    pub fn machine_of(&self, master: MasterId) -> NodeId {
        self.control_plane[master].node
    }
    pub(crate) fn is_powered(&self, node: NodeId) -> bool {
        self.net.host(node).powered
    }
    pub(crate) const fn network(&self) -> &Network {
        &self.net
    }
    pub(crate) const fn serving(&self) -> &ServingTable {
        &self.serving
    }
    /// The pods that may have begun or ceased to accept connections since the last call. The first call starts to
    /// keep them.
    pub(crate) fn take_disturbed_pods(&mut self) -> Vec<PodId> {
        self.disturbed_pods.replace(Vec::new()).unwrap_or_default()
    }
    /// The control-plane replicas, including those that an upgrade has added or removed.
    pub(crate) fn control_plane_replicas(&self) -> impl Iterator<Item = MasterId> {
        self.control_plane.ids()
    }
    /// The simulated time of the last processed event.
    pub fn now(&self) -> Time {
        self.now
    }
    /// The run's seeded source of random samples.
    pub fn draws(&self) -> &Draws {
        &self.random_source
    }
    /// Returns the resolved scenario: the full description of the simulated cluster and its upgrade.
    pub fn spec(&self) -> &Spec {
        &self.spec
    }
    /// The API object store.
    pub fn store(&self) -> &Store {
        &self.store
    }
    /// The instances and node groups.
    pub fn cloud(&self) -> &Cloud {
        &self.cloud
    }
    /// The number of a workload's EndpointSlice changes that kube-proxy has not programmed on `node` yet.
    pub fn slices_missed(&self, node: NodeId, app: AppId) -> u32 {
        let missed = self.store.endpoints_touched(self.proxy_rules.revision(node), self.store.revision());
        missed.filter(|pod| self.store.pods().app(*pod) == app).count() as u32
    }

    /// The etcd cluster.
    pub fn etcd(&self) -> &Etcd {
        &self.etcd
    }
    /// The API servers, their load balancer and their clients.
    pub fn api(&self) -> &Api {
        &self.api
    }
    /// Why a Pending pod's last scheduling attempt failed.
    pub fn why_pending(&self, pod: PodId) -> Option<Unschedulable> {
        self.schedulers.why_pending(pod)
    }
    /// The client traffic model.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }
    /// Returns the state of the synthetic probes, which send test requests to the API or etcd.
    pub fn probes(&self) -> &Probes {
        &self.probes
    }
    /// The event queue, and the trace events that observers have not consumed yet.
    pub fn effects(&mut self) -> &mut Effects {
        &mut self.effects
    }
    /// For tests: makes every watch delivery a separate event.
    #[cfg(test)]
    pub fn delivers_eagerly(&mut self) {
        self.api.delivers_eagerly();
    }
    /// For tests: disables the optimisation that lets idle kubelet pod workers sleep. Outcomes must not change.
    #[cfg(test)]
    pub fn wakes_workers(&mut self) {
        self.kubelets.wake_workers();
    }
    /// For tests: recomputes the outcomes of requests in full after every change. Results must not change.
    #[cfg(test)]
    pub fn disable_traffic_shortcuts(&mut self) {
        self.traffic.disable_shortcuts(&mut ctx!(self));
    }
    /// Whether the cluster has changed in a way that upgrade tools can see since the last [`World::take_changes`].
    pub(crate) fn has_unseen_changes(&self) -> bool {
        self.changes.any || self.changes.are_of_machines()
    }
    /// Returns and clears the cluster changes since the last call. Covers only what upgrade tools and autoscalers see.
    pub fn take_changes(&mut self) -> VisibleChanges {
        self.node_change_count += u64::from(self.changes.are_of_machines());
        std::mem::take(&mut self.changes)
    }
    /// Replaces the scenario with `spec`, which must differ from it only in the simulated time limit.
    pub(crate) fn replace_spec(&mut self, spec: Arc<Spec>) {
        self.spec = spec;
    }
    /// Stops recording request latencies, for runs whose latencies will not be read.
    pub(crate) fn disable_latency_recording(&mut self) {
        self.traffic.disable_latency_recording();
    }
    /// Ends the run at `at`, accounting for all traffic up to that time.
    pub fn finish(&mut self, at: Time) {
        self.now = self.now.max(at);
        if cfg!(debug_assertions) {
            self.audit();
        }
        self.traffic.finish(&mut ctx!(self));
        self.flush_effects();
    }
    /// The totals of a client group, for losses that are calculated after [`World::finish`].
    pub(crate) fn ledger_mut(&mut self, group: GroupId) -> &mut RequestTotals {
        self.traffic.ledger_mut(group)
    }
    /// Like [`World::ledger_mut`].
    pub(crate) fn downtime_mut(
        &mut self,
        group: GroupId,
    ) -> &mut crate::world::traffic::requests::downtime::GroupDowntime {
        self.traffic.downtime_mut(group)
    }
    /// Returns the shared state and output buffers that a component needs to handle an event.
    #[cfg(test)]
    pub(crate) fn ctx(&mut self) -> crate::world::messages::effects::Ctx<'_> {
        ctx!(self)
    }
}
