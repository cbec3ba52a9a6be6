//! Builds a run's initial state: a cluster in steady state at time zero, with pods placed by the simulated scheduler.

use std::sync::Arc;

use crate::base::{CopyOnWrite, Name, Time, Version};
use crate::engine::draws::Draws;
use crate::world::cluster::etcd_members::PendingEtcdMemberChanges;
use crate::world::cluster::proxies::LastReplay;
use crate::world::cluster::restore::EtcdBackups;
use crate::world::cluster::{ControlPlaneReplica, World, ctx};
use crate::world::components::api::Api;
use crate::world::components::api::client::Route;
use crate::world::components::balancer::Balancers;
use crate::world::components::balancer::aggregate::TargetAggregate;
use crate::world::components::cloud::Cloud;
use crate::world::components::controllers::Controllers;
use crate::world::components::controllers::manager::initial_pdb_statuses;
use crate::world::components::etcd::Etcd;
use crate::world::components::joining::Joins;
use crate::world::components::kubelet::{KubeletNotice, Kubelets};
use crate::world::components::probe::Probes;
use crate::world::components::proxy::Proxies;
use crate::world::components::proxy::users::{Caller, RuleUsers};
use crate::world::components::routers::Routers;
use crate::world::components::scheduler::Schedulers;
use crate::world::components::static_pods::StaticPods;
use crate::world::ids::{ClientId, MasterId, NodeId, PoolId, ZoneId};
use crate::world::instance::Instance;
use crate::world::messages::effects::{Ctx, Effects, Notice};
use crate::world::messages::fact::Fact;
use crate::world::messages::reported::VisibleChanges;
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;
use crate::world::spec::app::{AppSpec, ServiceKind};
use crate::world::spec::layout::NodeState;
use crate::world::spec::traffic::ClientPlacement;
use crate::world::store::Store;
use crate::world::store::change::Change;
use crate::world::store::history::Revision;
use crate::world::store::objects::{Component, NodeObject, NodeReady, Phase};
use crate::world::tables::heartbeats::{Heartbeats, LEASE_RENEW};
use crate::world::tables::network::Network;
use crate::world::tables::rules::ProxyRules;
use crate::world::tables::runtimes::Runtimes;
use crate::world::tables::serving::ServingTable;
use crate::world::tables::targets::LbTargets;
use crate::world::tables::watch::{ClientKind, Watches};
use crate::world::traffic::Traffic;
use crate::world::traffic::routing::aggregated::aggregated_balancers;

/// Error: some pods cannot be scheduled even before the upgrade starts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("only {placed} of the {replicas} pods of workload {app} can be scheduled: {why}")]
#[non_exhaustive]
pub struct UnschedulableAtStart {
    /// Name of the workload with unschedulable pods.
    pub app: String,
    /// Number of the workload's pods that could be scheduled.
    pub placed: u32,
    /// The workload's desired number of pods.
    pub replicas: u32,
    /// The scheduler's reason for the first pod that could not be scheduled.
    pub why: String,
    /// What kept that pod from being scheduled.
    pub obstacle: StartObstacle,
}

/// What keeps a pod from being scheduled before the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StartObstacle {
    /// A topology spread constraint rejects at least one node.
    Spread,
    /// Its ReadWriteOnce volume is attached to another node.
    SharedVolume,
    /// No node has room for it, or admits it.
    NoNode,
}

impl StartObstacle {
    /// A suggestion for the user.
    pub(crate) const fn fix(self) -> &'static str {
        match self {
            StartObstacle::Spread => {
                "tainted control-plane nodes count as topology domains too: raise `max_skew`, or set \
                 `node_taints_policy = \"Honor\"` (nodeTaintsPolicy in topologySpreadConstraints)"
            }
            StartObstacle::SharedVolume => "run one replica, or use a StatefulSet so that each pod has its own volume",
            StartObstacle::NoNode => "add node capacity, or lower the pods' resource requests",
        }
    }
}

impl World {
    /// Creates a cluster in steady state at time zero.
    ///
    /// # Errors
    /// Fails if a pod cannot be scheduled, because a cluster that starts unhealthy proves nothing about the upgrade.
    pub fn begin(spec: Arc<Spec>, seed: u64) -> Result<World, UnschedulableAtStart> {
        let mut world = World::new_without_nodes(spec, seed);
        world.init_proxy_tracking();
        world.add_control_plane_nodes();
        world.add_node_pools();
        world.register_nodes();
        world.place_initial_pods()?;
        world.label_initial_leader_pods();
        world.init_pdb_statuses();
        world.elect_initial_leaders();
        world.add_ingress_controllers();
        world.connect_clients();
        world.start_components();
        world.start_kubernetes_operators();
        world.recheck_needs();
        world.apply_damage();
        Ok(world)
    }

    /// Creates a cluster with its shared state and components, but without nodes or pods.
    fn new_without_nodes(spec: Arc<Spec>, seed: u64) -> World {
        let draws = Draws::new(seed, Purpose::COUNT);
        let store = Store::new(&spec);
        let (watches, net, serving) = (Watches::default(), Network::default(), ServingTable::default());
        let (heartbeats, rules, targets) =
            (Heartbeats::default(), ProxyRules::default(), LbTargets::new(spec.apps.len()));
        let (runtimes, mut out) = (Runtimes::default(), Effects::default());
        let mut ctx = Ctx {
            now: Time::ZERO,
            spec: &spec,
            draws: &draws,
            store: &store,
            watches: &watches,
            net: &net,
            serving: &serving,
            heartbeats: &heartbeats,
            rules: &rules,
            runtimes: &runtimes,
            targets: &targets,
            out: &mut out,
        };
        let plane = &spec.control_plane;
        let etcd = Etcd::new(&plane.etcd, store.layout().etcd_size(&spec), &mut ctx);
        let api = Api::new(&Vec::from_iter((0..plane.replicas).map(NodeId)), plane.from, &ctx);
        World {
            balancers: Balancers::new(&ctx),
            traffic: Traffic::begin(&mut ctx),
            now: Time::ZERO,
            cloud: Cloud::new(plane.from, spec.pools.len()).into(),
            static_pods: StaticPods::new(plane.replicas, plane.from).into(),
            controllers: Controllers::new(Vec::new()),
            schedulers: Schedulers::new(Vec::new()),
            kubelets: Kubelets::new(),
            proxies: Proxies::default(),
            has_proxy_pods: spec.apps.iter().any(|app| app.is_kube_proxy),
            rule_users: RuleUsers::default(),
            aggregate: None,
            last_replay: LastReplay::default(),
            ingress_controllers: Routers::default(),
            control_plane: CopyOnWrite::default(),
            kubelet_clients: CopyOnWrite::default(),
            client_kinds: CopyOnWrite::default(),
            validation_always_passes: false,
            has_bad_image: false,
            etcd_hosts: Vec::new(),
            changes: VisibleChanges::default(),
            node_change_count: 0,
            events: None,
            disturbed_pods: None,
            spec,
            random_source: draws,
            store,
            watches,
            net,
            serving,
            node_heartbeats: heartbeats,
            proxy_rules: rules,
            container_runtimes: runtimes,
            balancer_targets: targets,
            effects: out,
            etcd,
            api,
            control_plane_joins: Joins::default(),
            etcd_member_changes: PendingEtcdMemberChanges::default(),
            backups: EtcdBackups::default(),
            awaited: Vec::new(),
            probes: Probes::default(),
            operators: None,
        }
    }

    /// Decides which kube-proxies need each sync of a Service as an event, and which load balancers are aggregated.
    fn init_proxy_tracking(&mut self) {
        if self.spec.is_large() {
            self.api.start_log(self.spec.longest_propagation());
        }
        let aggregated = aggregated_balancers(&self.spec);
        self.rule_users = RuleUsers::new(&self.spec, &aggregated);
        if !aggregated.is_empty() {
            self.balancers.aggregate(&aggregated);
            self.aggregate = Some(Box::new(TargetAggregate::new(aggregated, &self.spec)));
        }
    }

    pub(super) fn add_api_client(&mut self, kind: ClientKind, name: Name, route: Route, version: Version) -> ClientId {
        self.client_kinds.push(kind);
        self.watches.add(self.store.revision());
        let client = self.api.add_client(kind, name, route, version);
        if matches!(kind, ClientKind::Elected(Component::ControllerManager, _)) {
            let limits = self.spec.controller_limits;
            self.api.set_rate(client, (limits.qps, limits.burst));
        }
        client
    }

    fn add_control_plane_nodes(&mut self) {
        let (replicas, from) = (self.spec.control_plane.replicas, self.spec.control_plane.from);
        let mut elected: [Vec<ClientId>; 2] = Default::default();
        for master in (0..replicas).map(MasterId) {
            let clients = self.add_election_clients(master, from);
            for component in [Component::ControllerManager, Component::Scheduler] {
                elected[component as usize].push(clients[component as usize]);
            }
            self.control_plane.push(ControlPlaneReplica { node: NodeId(master.0), leader_election_clients: clients });
        }
        let [managers, schedulers] = elected;
        self.controllers = Controllers::new(managers);
        self.schedulers = Schedulers::new(schedulers);
        for slot in 0..replicas {
            let (label, master) = (format!("master-{}", slot + 1), Some(MasterId(slot)));
            // Reports and fault targets identify a control-plane node by its `master-N` label, so its real node name is
            // not used.
            self.add_instance(Instance { master, label, ..self.initial_instance(None, slot) }, 0, true);
        }
    }

    /// Creates the API clients of a control-plane node's controller manager and scheduler.
    pub(super) fn add_election_clients(&mut self, replica: MasterId, version: Version) -> [ClientId; 2] {
        [Component::ControllerManager, Component::Scheduler].map(|component| {
            let name = Name::new("elected").part(component as u64).part(u64::from(replica.0));
            self.add_api_client(ClientKind::Elected(component, replica), name, Route::Local(replica), version)
        })
    }

    fn add_node_pools(&mut self) {
        for pool in self.spec.pools.ids() {
            for slot in 0..self.spec.pools[pool].count {
                let node = self.add_instance(self.initial_instance(Some(pool), slot), 0, true);
                if self.store.layout().etcd_pool == Some(pool) {
                    self.etcd_hosts.push(node);
                }
            }
        }
    }

    /// Describes the initial instance at position `slot` of a node pool, or of the control plane if `pool` is `None`.
    fn initial_instance(&self, pool: Option<PoolId>, slot: u32) -> Instance {
        let layout = self.store.layout();
        let listed = layout.initial_node_at(pool, slot);
        Instance {
            pool,
            master: None,
            slot,
            zone: layout.initial_zone(&self.spec, pool, slot),
            version: listed.and_then(|node| node.version).unwrap_or(self.spec.control_plane.from),
            detached: false,
            running: true,
            label: listed.map_or_else(
                || crate::world::spec::layout::default_node_name(&self.spec, pool, slot),
                |node| node.name.clone(),
            ),
        }
    }

    /// Adds a cloud instance to the shared cluster state and to every simulated component. Returns its node id.
    pub(super) fn add_instance(&mut self, instance: Instance, incarnation: u32, is_powered: bool) -> NodeId {
        let (pool, slot, version, master) = (instance.pool, instance.slot, instance.version, instance.master);
        let group = pool.map_or("masters", |pool| &self.spec.pools[pool].name);
        let name = Name::new(group).part(u64::from(slot)).part(u64::from(incarnation));
        let node = self.cloud.add(instance, name);
        self.net.add(is_powered);
        let phase = self.random_source.at(Purpose::Phase as u16, name, 0).span_below(LEASE_RENEW);
        self.node_heartbeats.add(Time::ZERO + phase);
        self.proxy_rules.add();
        self.container_runtimes.add();
        let added = self.store.add_machine(NodeObject::unregistered());
        self.store.set_zone(added, self.cloud.instances()[added].zone);
        let local_server = master.filter(|_| !self.spec.control_plane.kubelets_balanced);
        let route = local_server.map_or(Route::Balanced, Route::Local);
        let client = self.add_api_client(ClientKind::Kubelet(node), name.part(1), route, version);
        if self.spec.is_scaffolding(pool) {
            self.api.ignore_skew(client);
        }
        self.kubelet_clients.push(client);
        self.kubelets.add(node, name, client, pool, &mut ctx!(self));
        let proxy = self
            .node_pool_needs_kube_proxy(pool)
            .then(|| self.add_api_client(ClientKind::Proxy(node), name.part(2), route, version));
        self.proxies.add(name, proxy);
        pool.into_iter().for_each(|pool| self.add_caller(node, Caller::Pool(pool)));
        self.balancers.add(node, name, pool);
        if let Some(aggregate) = &mut self.aggregate {
            aggregate.add_node(node, self.random_source.at(Purpose::Balancer as u16, name, 0).bits());
        }
        let ZoneId(zone) = self.cloud.instances()[node].zone;
        self.schedulers.add_node(node, pool, zone, &mut ctx!(self));
        self.controllers.add_node(node, name, pool, zone);
        self.traffic.name_node(node, name, pool, &mut ctx!(self));
        node
    }

    /// Whether requests pass through the nodes of `pool` (`None` is the control plane). Only then is their kube-proxy
    /// simulated.
    fn node_pool_needs_kube_proxy(&self, pool: Option<PoolId>) -> bool {
        let has_balancer = |app: &AppSpec| app.service == ServiceKind::LoadBalancer;
        let has_external_traffic = match pool {
            Some(pool) => self.spec.pools[pool].in_load_balancer && self.spec.apps.iter().any(has_balancer),
            None => self.spec.control_plane.schedulable && self.spec.has_announcements(),
        };
        // API servers call admission webhooks through kube-proxy's rules, so control-plane nodes then need kube-proxy.
        let calls_webhooks = pool.is_none() && !self.spec.webhooks.is_empty();
        has_external_traffic
            || calls_webhooks
            || self.spec.groups.iter().any(|group| {
                let hosts = |app| self.store.layout().node_group_allows_workload(&self.spec, app, pool);
                let has_clients = match group.place {
                    ClientPlacement::Pool(place) => pool == Some(place),
                    ClientPlacement::App(app) => hosts(app),
                    ClientPlacement::Outside => false,
                };
                has_clients || group.via.is_some_and(hosts)
            })
    }

    fn register_nodes(&mut self) {
        for node in self.cloud.instances().ids() {
            let Instance { version, pool, slot, .. } = self.cloud.instances()[node];
            self.apply_initial_write(Change::RegisterNode { node, version });
            let ready = match self.initial_state(node) {
                NodeState::Ready => NodeReady::True,
                NodeState::NotReady => NodeReady::False,
                NodeState::Unreachable => NodeReady::Unknown,
            };
            self.net.host_mut(node).linked = ready != NodeReady::Unknown;
            self.apply_initial_write(Change::NodeStatus { node, ready });
            let no_schedule = ready != NodeReady::True;
            self.apply_initial_write(Change::NodeTaints { node, no_schedule, no_execute: false });
            if self.store.layout().initial_node_at(pool, slot).is_some_and(|node| node.cordoned) {
                self.apply_initial_write(Change::Cordon { node, unschedulable: true });
            }
        }
    }

    /// Applies a write that is part of the initial state, without notifying watchers.
    pub(super) fn apply_initial_write(&mut self, change: Change) {
        let done = self.store.apply(&change, Time::ZERO);
        debug_assert!(
            done.is_ok(),
            "the simulated API server rejected an object while the initial cluster was being created: {change:?}"
        );
    }

    fn init_pdb_statuses(&mut self) {
        for change in initial_pdb_statuses(&ctx!(self)) {
            self.apply_initial_write(change);
        }
    }

    /// Gives the controller manager's and the scheduler's leases to their initial leaders.
    fn elect_initial_leaders(&mut self) {
        for component in [Component::ControllerManager, Component::Scheduler] {
            let master = self.initial_leader(component);
            let (_, known) = self.store.lease(component);
            self.apply_initial_write(Change::Lease { component, holder: Some((master, 0)), known });
        }
    }

    fn initial_leader(&self, component: Component) -> MasterId {
        let mut draw = self.random_source.at(Purpose::Placement as u16, Name::new("lease").part(component as u64), 0);
        let healthy = self.store.layout().sound_masters(self.spec.control_plane.replicas);
        let stated = self.spec.control_plane.leader.filter(|leader| healthy.contains(leader));
        stated.unwrap_or_else(|| healthy[draw.below(healthy.len() as u64) as usize])
    }

    /// Creates the ingress controllers for the initial running pods.
    fn add_ingress_controllers(&mut self) {
        for pod in self.store.pods().ids() {
            let object = self.store.pods().now(pod);
            if let Some(node) = object.node
                && self.spec.apps[object.app].router.is_some()
                && object.phase == Phase::Running
            {
                self.add_ingress_controller(pod, node);
            }
        }
    }

    /// Connects all API clients, with their watches at the latest revision.
    fn connect_clients(&mut self) {
        self.api.begin(&mut ctx!(self));
        let revision: Revision = self.store.revision();
        for client in self.client_kinds.ids() {
            self.watches.cursor_mut(client).revision = revision;
            self.watches.cursor_mut(client).connected = true;
            self.api.client_began(client, &mut ctx!(self));
        }
    }

    fn start_components(&mut self) {
        let from = self.spec.control_plane.from;
        for node in self.cloud.instances().ids() {
            if self.spec.asks_about_leases() {
                let first = self.node_heartbeats.next(node, Time::ZERO);
                self.kubelets.renews(node, first, &mut ctx!(self));
            } else {
                self.node_heartbeats.set(node, true, Time::ZERO);
            }
            let pods = self.store.pods_on(node).to_vec();
            for pod in pods.iter().filter(|pod| self.store.pods().now(**pod).phase == Phase::Running) {
                self.serving.set(*pod, crate::world::tables::serving::Serving::Open);
            }
            self.kubelets.begin(node, &pods, &mut ctx!(self));
            pods.iter().for_each(|pod| self.add_caller(node, Caller::Pod(self.store.pods().app(*pod))));
            if self.proxies.client(node).is_some() {
                self.proxy_rules.set(node, self.store.revision());
                self.proxies.begin(node, self.cloud.instances()[node].version, &mut ctx!(self));
            }
        }
        for pod in self.store.pods().ids() {
            self.ingress_controllers.begin(pod, &mut ctx!(self));
        }
        let (manager, scheduler) =
            (self.initial_leader(Component::ControllerManager), self.initial_leader(Component::Scheduler));
        self.api.set_leader(Component::ControllerManager, self.control_plane[manager].leader_election_clients[0], true);
        self.api.set_leader(Component::Scheduler, self.control_plane[scheduler].leader_election_clients[1], true);
        self.controllers.begin(manager, &mut ctx!(self));
        self.schedulers.begin(scheduler, &mut ctx!(self));
        self.balancers.begin(from, self.control_plane[manager].leader_election_clients[0], &mut ctx!(self));
        // During setup the cluster had no pods or load balancer targets yet. Discard the resulting trace events, which
        // say that client requests were at risk of being lost.
        self.effects.facts.retain(|fact| !matches!(fact, Fact::ExposureBegan { .. }));
        self.begin_traffic();
        for node in self.cloud.instances().ids() {
            let (name, pool) = (self.cloud.name(node), self.cloud.instances()[node].pool);
            self.traffic.name_node(node, name, pool, &mut ctx!(self));
        }
        self.probes = Probes::begin(&mut ctx!(self));
        self.effects.notices.retain(|notice| !repeats_initial_state(notice));
        self.flush_effects();
        // Free the notification buffer's spare capacity: only start-up emits one notification per pod.
        self.effects.notices.shrink_to_fit();
    }
}

/// Whether a notification sent while building the initial cluster only repeats its initial state and can be dropped.
fn repeats_initial_state(notice: &Notice) -> bool {
    use Notice::{Kubelet, Leads, Rules, Serves, TargetsChanged};
    matches!(notice, Rules(..) | TargetsChanged(_) | Serves(..) | Kubelet(KubeletNotice::Heartbeat(..)) | Leads(..))
}
