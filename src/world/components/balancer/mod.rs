//! The external load balancers of Services: which nodes or pods receive new connections from outside the cluster.
//!
//! The service controller registers and deregisters targets, and health checks take targets in and out of service.
//! Neither needs an event while nothing changes.

pub(crate) mod aggregate;
mod followed;
mod l2_announcements;
mod leaders;
mod nodes;
mod target_group;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use crate::base::{Collect, CopyOnWrite, Id, IdVec, Name, Span, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, ClientId, NodeId, PodId, PoolId};
use crate::world::messages::effects::{Ctx, Notice, ReplyPolicy};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::app::{AppSpec, ExternalPolicy, ServiceBalancerSpec};
use crate::world::spec::cluster::OnDown;
use crate::world::spec::needs::{Need, NeedStep};
use crate::world::store::change::Change;
use crate::world::store::history::Revision;
use crate::world::store::objects::{Endpoint, Phase, PodObject};
use crate::world::tables::serving::Serving;
use crate::world::tables::targets::{LbTarget, TargetListChange};
use l2_announcements::L2AnnouncementState;
use leaders::{ELECTION, Leaders};
use nodes::{LbTargetChange, LoadBalancerNodeTargets};
use target_group::{LbTargetState, TargetGroup};

/// The period of the service controller's node sync. Source: `nodeSyncPeriod`, service controller.
const LB_NODE_SYNC_PERIOD: Span = Span::secs(100);

/// How often the load balancer controller polls the health of a target whose pod waits at a readiness gate.
/// Source: aws-load-balancer-controller `pkg/targetgroupbinding/resource_manager.go`, the target health's requeue.
const LB_TARGET_HEALTH_POLL_PERIOD: Span = Span::secs(15);

/// An event of an external load balancer or its controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerEvent {
    /// The service controller reconciles the load balancers' targets with the cluster's nodes.
    SyncsNodes,
    /// A target's registration, deregistration or change of health takes effect. For a Service with a layer 2 address,
    /// the election of its announcing node takes effect.
    Settles {
        /// The workload behind the load balancer.
        app: AppId,
        /// The target's index in the load balancer.
        target: u32,
        /// The load balancer target's count of registration and health changes. The event is ignored if the count has
        /// changed since the event was scheduled.
        generation: u32,
    },
    /// The connection draining timeout of a deregistered target expires.
    Severs {
        /// The workload behind the load balancer.
        app: AppId,
        /// The target's index in the load balancer.
        target: u32,
        /// The load balancer target's count of registration and health changes. The event is ignored if the count has
        /// changed since the event was scheduled.
        generation: u32,
    },
    /// The load balancer controller polls the health of a target whose pod waits at a readiness gate. Services with a
    /// layer 2 address (such as MetalLB's) reuse this event to signal that the pod network of node `target` now works.
    AsksHealth {
        /// The workload behind the load balancer.
        app: AppId,
        /// The target's index in the load balancer.
        target: u32,
    },
}

#[derive(Clone, Debug)]
struct ServiceBalancer {
    group: TargetGroup,
    /// The load balancer target index of each pod that has ever been a target.
    pod_indices: BTreeMap<PodId, u32>,
    /// The pods that the load balancer controller wants to have registered as targets.
    desired_pods: BTreeSet<PodId>,
    /// The changes of node targets that wait for the controller to have a leader.
    held: Vec<LbTargetChange>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Balancers {
    apps: IdVec<AppId, Option<CopyOnWrite<ServiceBalancer>>>,
    /// The workloads that have a load balancer, sorted.
    apps_with_balancer: CopyOnWrite<Vec<AppId>>,
    /// The workloads whose load balancer has every node as a target, sorted.
    of_nodes: CopyOnWrite<Vec<AppId>>,
    /// The workloads whose load balancer has only the followed nodes (see [`aggregate`]) as targets, sorted.
    aggregated: CopyOnWrite<Vec<AppId>>,
    /// The registrations and deregistrations that have not been applied to the aggregated load balancers.
    node_changes: Vec<(NodeId, bool)>,
    nodes: LoadBalancerNodeTargets,
    /// The Services whose address a node announces on the local network (layer 2), in place of a load balancer.
    announced_addresses: CopyOnWrite<L2AnnouncementState>,
    leaders: Leaders,
    is_sync_scheduled: bool,
    /// The version-specific behaviour and the API client of the leading controller manager, if there is one.
    service_controller: Option<(Behaviour, ClientId)>,
    /// The service controller's periodic node syncs run at `sync_phase + k * period`, for any integer `k`.
    sync_phase: Time,
    /// Number of service controller node syncs that node changes have triggered. Seeds each sync's random delay.
    triggered_syncs: u64,
}

impl Balancers {
    /// Creates a load balancer without targets for each workload whose Service has one.
    pub(crate) fn new(ctx: &Ctx<'_>) -> Balancers {
        let empty = |spec: &ServiceBalancerSpec| {
            let group = TargetGroup::new(spec.fail_open);
            CopyOnWrite::from(ServiceBalancer {
                group,
                pod_indices: BTreeMap::new(),
                desired_pods: BTreeSet::new(),
                held: Vec::new(),
            })
        };
        let apps = &ctx.spec.apps;
        let phase = ctx.draw(Purpose::Phase, Name::new("service-controller"), 0).span_below(LB_NODE_SYNC_PERIOD);
        let announced = L2AnnouncementState::new(ctx);
        let balancer = |app: AppId| apps[app].balancer.as_ref().filter(|_| !announced.has_address_for(app));
        let of_nodes = apps.ids().filter(|app| balancer(*app).is_some_and(|spec| !spec.to_pods));
        Balancers {
            of_nodes: CopyOnWrite::from(Vec::from_iter(of_nodes)),
            apps: apps.ids().map(|app| balancer(app).map(empty)).collect(),
            apps_with_balancer: CopyOnWrite::from(Vec::from_iter(apps.ids().filter(|app| balancer(*app).is_some()))),
            announced_addresses: announced.into(),
            sync_phase: Time::ZERO + phase,
            ..Balancers::default()
        }
    }

    /// Adds an instance that may register as a node.
    pub(crate) fn add(&mut self, node: NodeId, name: Name, pool: Option<PoolId>) {
        self.nodes.add_node(node, name, pool);
        if let Some(announced) = self.l2_announcements_mut() {
            announced.add_node(node, name, pool);
        }
    }

    /// The targets (nodes or pods) to which the workload's load balancer sends new connections.
    pub(crate) fn used(&self, app: AppId) -> Vec<LbTarget> {
        let announced = || self.announced_addresses.traffic_target_of(app).into_iter().collect();
        self.apps[app].as_ref().map_or_else(announced, |balancer| balancer.group.active_targets())
    }

    /// Brings the caller's list `targets` up to date with the nodes or pods to which `app`'s load balancer sends new
    /// connections ([`Balancers::used`]). Pass the same list on every call. Returns the range that was replaced.
    pub(crate) fn publish_targets(&mut self, app: AppId, targets: &mut Vec<LbTarget>) -> TargetListChange {
        if let Some(group) = self.target_group_mut(app) {
            return group.publish_active_targets(targets);
        }
        let removed = 0..std::mem::replace(targets, self.used(app)).len();
        TargetListChange { removed, added_count: targets.len() }
    }

    /// Returns the state of layer 2 Service addresses, or `None` if no Service has one.
    fn l2_announcements_mut(&mut self) -> Option<&mut L2AnnouncementState> {
        (!self.announced_addresses.is_empty()).then(|| &mut *self.announced_addresses)
    }

    /// Sets the initial steady state: every wanted target is registered, and is in service if its health check passes.
    /// Under the Local policy, that excludes nodes without a local endpoint.
    /// Source: kubernetes `pkg/proxy/healthcheck/service_health.go`, which answers 503 there.
    pub(crate) fn begin(&mut self, version: Version, client: ClientId, ctx: &mut Ctx<'_>) {
        let behaviour = Behaviour::of(version);
        self.service_controller = Some((behaviour, client));
        self.leaders.begin(ctx);
        if let Some(announced) = self.l2_announcements_mut() {
            announced.elect_initial_nodes(ctx);
        }
        let nodes = self.sync_nodes(&behaviour, ctx);
        for &app in self.apps_with_balancer.iter().filter(|app| self.aggregated.binary_search(app).is_err()) {
            let (Some(spec), Some(balancer)) = (&ctx.spec.apps[app].balancer, &mut self.apps[app]) else { continue };
            let wanted = if spec.to_pods { balancer.sync_pods(app, spec, ctx) } else { nodes.clone() };
            for change in wanted {
                let mut backend = new_lb_target_state(&change, app, spec, ctx);
                let passes = passes_health_check(change.target, app, spec, ctx);
                (backend.should_register, backend.passes_health_check, backend.will_be_in_service) =
                    (true, passes, passes);
                balancer.group.backends.push(backend);
                balancer.group.set_registered(change.index, true);
                balancer.group.set_in_service(change.index, passes);
            }
            ctx.notify(Notice::TargetsChanged(app));
        }
    }

    /// Records which controller manager leads, and therefore runs the service controller.
    pub(crate) fn controller_is(&mut self, leader: Option<(Version, ClientId)>, ctx: &mut Ctx<'_>) {
        self.service_controller = leader.map(|(version, client)| (Behaviour::of(version), client));
        self.nodes.force_full_node_sync();
        self.nodes_changed(ctx);
    }

    /// Schedules the service controller's sync of load balancer targets after a change to a Node object.
    pub(crate) fn nodes_changed(&mut self, ctx: &mut Ctx<'_>) {
        let Some((behaviour, _)) = self.service_controller else { return };
        if self.is_sync_scheduled || self.apps_with_balancer.is_empty() {
            return;
        }
        self.is_sync_scheduled = true;
        let at = match behaviour.balancer_sync_on_change {
            true => {
                self.triggered_syncs += 1;
                let mut draw = ctx.draw(Purpose::Balancer, Name::new("sync"), self.triggered_syncs);
                ctx.now + ctx.spec.timings.watch.sample(&mut draw)
            }
            false => ctx.now.next_tick(self.sync_phase, LB_NODE_SYNC_PERIOD),
        };
        ctx.at(at, Event::Balancer(BalancerEvent::SyncsNodes));
    }

    /// Handles a change to a workload's EndpointSlices: immediately updates the pods that its load balancer targets, or
    /// rechecks which node announces its layer 2 address.
    pub(crate) fn endpoints_changed(&mut self, app: AppId, ctx: &mut Ctx<'_>) {
        if self.announced_addresses.has_address_for(app) {
            self.announced_addresses.on_endpoints_changed(app, ctx);
        } else if self.service_controller.is_some() {
            self.sync_lb_targets(app, &[], ctx);
        }
    }

    /// Moves layer 2 Service addresses to or from `node` if a change to its host or its Node object requires it.
    pub(crate) fn recheck_l2_announcements(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        if let Some(announced) = self.l2_announcements_mut() {
            announced.on_node_changed(node, ctx);
        }
    }

    pub(crate) fn step(&mut self, event: BalancerEvent, ctx: &mut Ctx<'_>) {
        match event {
            BalancerEvent::SyncsNodes => {
                self.is_sync_scheduled = false;
                let Some((behaviour, _)) = self.service_controller else { return };
                // Pod targets are out of date only after a time without a service controller.
                let apps = if self.nodes.needs_full_sync() { &self.apps_with_balancer } else { &self.of_nodes }.clone();
                let nodes = self.sync_nodes(&behaviour, ctx);
                for &app in apps.iter() {
                    if self.aggregated.binary_search(&app).is_err() {
                        self.sync_lb_targets(app, &nodes, ctx);
                    }
                }
            }
            BalancerEvent::Settles { app, target: ELECTION, .. } => self.end_election(app, ctx),
            BalancerEvent::Settles { app, .. } if self.announced_addresses.has_address_for(app) => {
                self.announced_addresses.elect_address_holder(app, ctx)
            }
            BalancerEvent::AsksHealth { app, target } if self.announced_addresses.has_address_for(app) => {
                self.announced_addresses.maybe_schedule_election(app, Some(NodeId(target)), ctx)
            }
            BalancerEvent::Settles { app, target, generation } => {
                self.complete_registration(app, target, ctx);
                if self.target_state(app, target).is_some_and(|backend| backend.generation == generation) {
                    self.apply_target_health_change(app, target, ctx);
                }
            }
            BalancerEvent::Severs { app, target, generation } => {
                if let Some(backend) = self.target_state(app, target).filter(|backend| backend.generation == generation)
                {
                    ctx.notify(Notice::Severed(app, backend.target));
                }
            }
            BalancerEvent::AsksHealth { app, target } => self.poll_readiness_gate(app, target, ctx),
        }
    }

    /// Lets a controller's new leader make the changes that have waited for it.
    fn end_election(&mut self, controller: AppId, ctx: &mut Ctx<'_>) {
        self.leaders.elect(controller, ctx);
        for Need { app, .. } in ctx.spec.needs.with_step(NeedStep::Register).filter(|it| it.target == controller) {
            let held = self.apps[app].as_mut().map(|balancer| std::mem::take(&mut balancer.held));
            self.sync_lb_targets(app, &held.unwrap_or_default(), ctx);
        }
    }

    fn sync_nodes(&mut self, behaviour: &Behaviour, ctx: &Ctx<'_>) -> Vec<LbTargetChange> {
        let changes = self.nodes.recompute_lb_target_nodes(behaviour, ctx);
        for change in changes.iter().filter(|_| !self.aggregated.is_empty()) {
            if let LbTarget::Node(node) = change.target {
                self.node_changes.push((node, change.should_register));
            }
        }
        changes
    }

    pub(crate) fn audit(&self) {
        for balancer in self.apps.iter().flatten() {
            balancer.group.audit();
        }
    }

    fn target_state(&self, app: AppId, target_index: u32) -> Option<&LbTargetState> {
        self.apps[app].as_ref()?.group.backends.get(target_index as usize)
    }

    fn target_group_mut(&mut self, app: AppId) -> Option<&mut TargetGroup> {
        self.apps[app].as_mut().map(|balancer| &mut balancer.group)
    }

    /// Marks a load balancer target as registered once its registration delay has passed. This happens even if the
    /// target's health has changed since the registration event was scheduled.
    fn complete_registration(&mut self, app: AppId, target_index: u32, ctx: &mut Ctx<'_>) {
        let is_due = |backend: &LbTargetState| {
            backend.should_register && !backend.is_registered() && backend.registered_at <= ctx.now
        };
        if self.target_state(app, target_index).is_some_and(is_due)
            && let Some(group) = self.target_group_mut(app)
        {
            group.set_registered(target_index, true);
            if group.is_failing_open() {
                ctx.notify(Notice::TargetsChanged(app));
            }
        }
    }

    /// Takes a target in or out of service, and closes its connections if the load balancer does so.
    fn apply_target_health_change(&mut self, app: AppId, target_index: u32, ctx: &mut Ctx<'_>) {
        let (Some(spec), Some(group)) = (&ctx.spec.apps[app].balancer, self.target_group_mut(app)) else { return };
        let backend = group.backends[target_index as usize].clone();
        group.set_in_service(target_index, backend.will_be_in_service);
        if backend.is_in_service() != backend.will_be_in_service {
            ctx.notify(Notice::TargetsChanged(app));
        }
        let has_failed = backend.is_in_service() && !backend.will_be_in_service;
        match (backend.should_register, spec.draining) {
            (false, Some(timeout)) => {
                let event = BalancerEvent::Severs { app, target: target_index, generation: backend.generation };
                ctx.after(timeout, Event::Balancer(event));
            }
            (true, _) if has_failed && spec.on_down == OnDown::Cut => ctx.notify(Notice::Severed(app, backend.target)),
            (true, _) | (false, None) => {}
        }
    }

    /// Opens a pod's readiness gate once the pod is a healthy target.
    /// Source: aws-load-balancer-controller `docs/deploy/pod_readiness_gate.md`.
    fn poll_readiness_gate(&self, app: AppId, target_index: u32, ctx: &mut Ctx<'_>) {
        let Some(backend) = self.target_state(app, target_index) else { return };
        let LbTarget::Pod(pod) = backend.target else { return };
        let object = ctx.store.pods().now(pod);
        if object.app != app || object.gone || object.deleting.is_some() || object.phase != Phase::Gated {
            return;
        }
        let opens = backend.is_in_service() && self.leaders.serve(app, ctx);
        if let Some((_, client)) = self.service_controller.filter(|_| opens) {
            ctx.write(client, Change::PodStatus { pod, phase: Phase::Running, ready: true }, ReplyPolicy::Never);
        }
        let next_poll = BalancerEvent::AsksHealth { app, target: target_index };
        ctx.after(LB_TARGET_HEALTH_POLL_PERIOD, Event::Balancer(next_poll));
    }

    /// Reconciles the pod targets of the workload's load balancer, or applies `node_changes` if its targets are nodes.
    fn sync_lb_targets(&mut self, app: AppId, node_changes: &[LbTargetChange], ctx: &mut Ctx<'_>) {
        let (Some(spec), Some(balancer)) = (&ctx.spec.apps[app].balancer, &mut self.apps[app]) else { return };
        if !self.leaders.serve(app, ctx) {
            return balancer.held.extend_from_slice(node_changes);
        }
        let pods = spec.to_pods.then(|| balancer.sync_pods(app, spec, ctx));
        for change in pods.as_deref().unwrap_or(node_changes) {
            if change.index as usize == balancer.group.backends.len() {
                balancer.group.backends.push(new_lb_target_state(change, app, spec, ctx));
            }
            set_lb_target_registration(&mut balancer.group, app, change.index, change.should_register, ctx);
        }
    }

    /// Manually deregisters a node from all load balancers, as an administrator or upgrade tool would.
    pub(crate) fn deregister(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let Some(index) = self.nodes.deregister(node) else { return };
        if !self.aggregated.is_empty() {
            self.node_changes.push((node, false));
        }
        for &app in self.of_nodes.iter() {
            // A node whose registration still waits for a leader is no target yet.
            if let Some(balancer) = self.apps[app].as_mut().filter(|it| (index as usize) < it.group.backends.len()) {
                set_lb_target_registration(&mut balancer.group, app, index, false, ctx);
            }
        }
    }

    /// Re-evaluates a node's load balancer health checks after its kube-proxy rules, power or network link changed.
    pub(crate) fn node_changed(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.recheck_l2_announcements(node, ctx);
        self.leaders.recheck(ctx);
        let Some(index) = self.nodes.target_index(node) else { return };
        for &app in self.of_nodes.clone().iter() {
            self.check_health(app, index, ctx);
        }
        let Some(index) = self.nodes.followed_index(node) else { return };
        for &app in self.aggregated.clone().iter() {
            self.check_health(app, index, ctx);
        }
    }

    /// Re-evaluates a node's health checks after a kube-proxy sync from revision `from` to `to`. Unlike
    /// [`Balancers::node_changed`], skips the load balancers whose endpoints and pods are unchanged.
    pub(crate) fn on_proxy_rules_changed(&mut self, node: NodeId, from: Revision, to: Revision, ctx: &mut Ctx<'_>) {
        if from == Revision(0) {
            return self.node_changed(node, ctx);
        }
        let Some(index) = self.nodes.target_index(node).filter(|_| !self.apps_with_balancer.is_empty()) else { return };
        let touched = ctx.store.service_changes(from, to).map(|(service, _)| service);
        let mut apps: Vec<AppId> =
            touched.filter(|app| self.apps[*app].is_some() && lb_targets_are_nodes(&ctx.spec.apps[*app])).collect();
        apps.extend(self.nodes.take_pod_removals(node));
        apps.sort_unstable();
        apps.dedup();
        for app in apps {
            let is_aggregated = self.aggregated.binary_search(&app).is_ok();
            let index = if is_aggregated { self.nodes.followed_index(node) } else { Some(index) };
            if let Some(index) = index {
                self.check_health(app, index, ctx);
            }
        }
    }

    /// Records that one of the workload's Pod objects was removed. The load balancer's health check of each node takes
    /// this into account after that node's next kube-proxy sync. An aggregated one waits for the endpoint change.
    pub(crate) fn on_pod_removed(&mut self, app: AppId) {
        if self.of_nodes.binary_search(&app).is_ok() {
            self.nodes.record_pod_removal(app);
        }
    }

    /// Re-evaluates a pod's health check after its serving state changed.
    pub(crate) fn pod_changed(&mut self, pod: PodId, app: AppId, ctx: &mut Ctx<'_>) {
        self.leaders.recheck(ctx);
        if let Some(announced) = self.l2_announcements_mut() {
            announced.on_pod_changed(pod, app, ctx);
        }
        for service in ctx.spec.services(app) {
            if let Some(&index) = self.apps[service].as_ref().and_then(|balancer| balancer.pod_indices.get(&pod)) {
                self.check_health(service, index, ctx);
            }
        }
    }

    /// Schedules marking a load balancer target healthy or unhealthy if the result of its health check has changed.
    fn check_health(&mut self, app: AppId, target_index: u32, ctx: &mut Ctx<'_>) {
        let Some(spec) = &ctx.spec.apps[app].balancer else { return };
        let has_changed = |backend: &LbTargetState| {
            backend.should_register
                && backend.passes_health_check != passes_health_check(backend.target, app, spec, ctx)
        };
        if !self.target_state(app, target_index).is_some_and(has_changed) {
            return;
        }
        let Some(group) = self.target_group_mut(app) else { return };
        let backend = &mut group.backends[target_index as usize];
        let passes = !backend.passes_health_check;
        (backend.passes_health_check, backend.will_be_in_service) = (passes, passes);
        backend.generation += 1;
        if backend.is_in_service() == passes {
            return;
        }
        let threshold = if passes { spec.healthy } else { spec.unhealthy };
        let mut at = backend.last_check(ctx.now, threshold, spec.interval);
        if !passes && health_check_times_out(backend.target, ctx) {
            at += spec.timeout;
        }
        at += spec.propagation.sample(&mut ctx.draw(Purpose::Balancer, backend.name, u64::from(backend.generation)));
        let at = if passes { at.max(backend.registered_at) } else { at };
        let event = BalancerEvent::Settles { app, target: target_index, generation: backend.generation };
        ctx.at(at, Event::Balancer(event));
    }
}

impl ServiceBalancer {
    /// Updates which pods the load balancer should have as targets. Returns the target changes, sorted by target index.
    fn sync_pods(&mut self, app: AppId, spec: &ServiceBalancerSpec, ctx: &Ctx<'_>) -> Vec<LbTargetChange> {
        let pods = ctx.store.pods();
        // A pod with a readiness gate must be registered as a target before it can become a ready endpoint.
        let is_gated =
            |pod: &PodObject| spec.readiness_gate && pod.deleting.is_none() && (pod.ready || pod.phase == Phase::Gated);
        let is_wanted = |pod: &PodId| pods.endpoint(*pod) == Endpoint::Ready || is_gated(&pods.now(*pod));
        let wanted: BTreeSet<_> = ctx.store.pods_behind(app).iter().copied().filter(is_wanted).collect_plain();
        let mut changes = Vec::new();
        for &pod in wanted.symmetric_difference(&self.desired_pods) {
            let next_index = self.pod_indices.len() as u32;
            let index = *self.pod_indices.entry(pod).or_insert(next_index);
            let (target, name) = (LbTarget::Pod(pod), pods.name(pod));
            changes.push(LbTargetChange { index, target, name, should_register: wanted.contains(&pod) });
        }
        self.desired_pods = wanted;
        changes.sort_unstable_by_key(|change| change.index);
        changes
    }
}

fn lb_targets_are_nodes(app: &AppSpec) -> bool {
    app.balancer.as_ref().is_some_and(|spec| !spec.to_pods)
}

fn new_lb_target_state(
    change: &LbTargetChange,
    app: AppId,
    spec: &ServiceBalancerSpec,
    ctx: &Ctx<'_>,
) -> LbTargetState {
    let name = change.name.with(Name::new("target").part(ctx.spec.first_backend(app).index() as u64));
    LbTargetState::new(change.target, name, Time::ZERO + ctx.draw(Purpose::Phase, name, 1).span_below(spec.interval))
}

/// Starts the registration or deregistration of a target.
fn set_lb_target_registration(group: &mut TargetGroup, app: AppId, index: u32, register: bool, ctx: &mut Ctx<'_>) {
    let Some(spec) = &ctx.spec.apps[app].balancer else { return };
    group.set_registered(index, false);
    let backend = &mut group.backends[index as usize];
    backend.should_register = register;
    backend.passes_health_check = passes_health_check(backend.target, app, spec, ctx);
    backend.will_be_in_service = register && backend.passes_health_check;
    backend.generation += 1;
    let delay = if register { &spec.registration } else { &spec.deregistration };
    let delay = delay.sample(&mut ctx.draw(Purpose::Balancer, backend.name, u64::from(backend.generation)));
    if register {
        backend.registered_at = ctx.now + delay;
    }
    ctx.after(delay, Event::Balancer(BalancerEvent::Settles { app, target: index, generation: backend.generation }));
    if register && spec.readiness_gate {
        ctx.after(LB_TARGET_HEALTH_POLL_PERIOD, Event::Balancer(BalancerEvent::AsksHealth { app, target: index }));
    }
    if group.is_failing_open() {
        ctx.notify(Notice::TargetsChanged(app));
    }
}

/// Whether a health check of this target passes. A node passes if it is reachable and its kube-proxy rules contain a
/// ready endpoint, which must be on that node under the Local policy. Every target passes if health checks are
/// disabled.
fn passes_health_check(target: LbTarget, app: AppId, spec: &ServiceBalancerSpec, ctx: &Ctx<'_>) -> bool {
    match target {
        LbTarget::Pod(_) | LbTarget::Node(_) if spec.unhealthy == 0 => true,
        LbTarget::Pod(pod) => is_pod_up(pod, ctx),
        LbTarget::Node(node) => {
            let revision = ctx.rules.revision(node);
            let is_ready_endpoint = |pod: &&PodId| ctx.store.pods().endpoint_at(**pod, revision) == Endpoint::Ready;
            let policy_allows =
                |pod: &&PodId| spec.policy == ExternalPolicy::Cluster || ctx.store.pods().now(**pod).node == Some(node);
            let has_rules = revision > Revision(0) && ctx.net.reaches(node);
            has_rules && ctx.store.pods_behind(app).iter().filter(is_ready_endpoint).any(|pod| policy_allows(&pod))
        }
    }
}

fn is_pod_up(pod: PodId, ctx: &Ctx<'_>) -> bool {
    let node = ctx.store.pods().now(pod).node;
    node.is_some_and(|node| ctx.net.reaches(node)) && ctx.serving.answers(pod)
}

/// Whether a health check of this target times out, rather than failing immediately.
fn health_check_times_out(target: LbTarget, ctx: &Ctx<'_>) -> bool {
    match target {
        LbTarget::Node(node) => !ctx.net.reaches(node),
        LbTarget::Pod(pod) => ctx.serving.of(pod) == Serving::Silent,
    }
}
