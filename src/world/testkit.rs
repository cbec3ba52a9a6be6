//! A fake cluster for testing one component in isolation: the shared state, without the other components.

use crate::base::{IdVec, IntOrPercent, Rate, Span, Time, Version};
use crate::engine::dist::Dist;
use crate::engine::draws::Draws;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId};
use crate::world::messages::effects::{ApiResult, Ctx, Effects, ReplyPolicy, ReplyTo, Request};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;
use crate::world::spec::app::{
    AppSpec, ExternalPolicy, OnSigterm, PdbRule, PdbSpec, PodController, PreStopKind, ProbeSpec, RolloutSpec,
    ServiceBalancerSpec, ServiceKind, Spread, TemplateDefects, UnhealthyEviction, WorkloadKind,
};
use crate::world::spec::cluster::{
    ApiBalancerSpec, ApiServerSpec, BalancingPolicy, ControlPlaneSpec, ControllersSpec, EtcdSpec, HealthCheck,
    HealthCheckKind, MachineSpec, NodeGroupSpec, OnDown, PoolSpec, ScaleIn, Timings,
};
use crate::world::spec::traffic::{Arrivals, ClientGroupSpec, ClientPlacement, Connections, RequestModel};
use crate::world::store::Store;
use crate::world::store::change::{ApiError, Change};
use crate::world::store::objects::{Component, NodeObject, NodeReady, Phase};
use crate::world::tables::heartbeats::Heartbeats;
use crate::world::tables::network::Network;
use crate::world::tables::rules::ProxyRules;
use crate::world::tables::runtimes::Runtimes;
use crate::world::tables::serving::ServingTable;
use crate::world::tables::targets::LbTargets;
use crate::world::tables::watch::Watches;

/// A test cluster without components, which owns the shared state that a simulation step's `Ctx` borrows.
pub(crate) struct FakeCluster {
    pub(crate) now: Time,
    pub(crate) spec: Spec,
    pub(crate) random_source: Draws,
    pub(crate) store: Store,
    pub(crate) watches: Watches,
    pub(crate) net: Network,
    pub(crate) serving: ServingTable,
    pub(crate) node_heartbeats: Heartbeats,
    pub(crate) proxy_rules: ProxyRules,
    pub(crate) runtimes: Runtimes,
    pub(crate) targets: LbTargets,
    pub(crate) effects: Effects,
}

impl FakeCluster {
    /// Creates a fake cluster at time zero, with no nodes.
    pub(crate) fn new(spec: Spec, seed: u64) -> FakeCluster {
        FakeCluster {
            now: Time::ZERO,
            random_source: Draws::new(seed, Purpose::COUNT),
            store: Store::new(&spec.clone().into()),
            watches: Watches::default(),
            net: Network::default(),
            serving: ServingTable::default(),
            node_heartbeats: Heartbeats::default(),
            proxy_rules: ProxyRules::default(),
            runtimes: Runtimes::default(),
            targets: LbTargets::new(spec.apps.len()),
            effects: Effects::default(),
            spec,
        }
    }
    /// Returns the context for stepping a component at the current time.
    pub(crate) fn ctx(&mut self) -> Ctx<'_> {
        Ctx {
            now: self.now,
            spec: &self.spec,
            draws: &self.random_source,
            store: &self.store,
            watches: &self.watches,
            net: &self.net,
            serving: &self.serving,
            heartbeats: &self.node_heartbeats,
            rules: &self.proxy_rules,
            runtimes: &self.runtimes,
            targets: &self.targets,
            out: &mut self.effects,
        }
    }

    /// Applies a write directly to the store, which must accept it.
    pub(crate) fn apply(&mut self, change: Change) {
        self.store.apply(&change, self.now).expect("the test's own write is admitted");
    }
    /// Adds a registered, Ready and untainted node to the store.
    pub(crate) fn add_ready_node(&mut self, version: Version) -> NodeId {
        let node = self.store.add_machine(NodeObject::unregistered());
        self.apply(Change::RegisterNode { node, version });
        self.apply(Change::NodeStatus { node, ready: NodeReady::True });
        self.apply(Change::NodeTaints { node, no_schedule: false, no_execute: false });
        node
    }
    /// Creates a Pending pod in the workload's first ReplicaSet.
    pub(crate) fn create_pod(&mut self, app: AppId) -> PodId {
        self.apply(Change::CreatePod { set: self.store.deployments().now(app).sets[0] });
        *self.store.pods_of(app).last().expect("the pod was just created")
    }
    /// Binds a pod to `node` and marks it Running and Ready.
    pub(crate) fn start_pod(&mut self, pod: PodId, node: NodeId) {
        self.apply(Change::Bind { pod, node });
        self.apply(Change::PodStatus { pod, phase: Phase::Running, ready: true });
    }
    /// Gives the component's leader-election Lease to its first process on control-plane node `leader`.
    pub(crate) fn grant_lease(&mut self, component: Component, leader: MasterId) {
        self.apply(Change::Lease { component, holder: Some((leader, 0)), known: self.store.lease(component).1 });
    }
    /// Advances the clock to the next scheduled event and returns that event. If no event is due by `deadline`,
    /// advances the clock to `deadline` and returns `None`.
    pub(crate) fn advance_to_next_event(&mut self, deadline: Time) -> Option<Event> {
        self.now = deadline;
        self.effects.queue.next_time().filter(|at| *at <= deadline)?;
        let next = self.effects.queue.pop()?;
        self.now = next.at;
        Some(next.event)
    }
    /// Applies an API request to the store, or fails it with `injected_error`. Returns the response and its recipient,
    /// if the sender asked for one.
    pub(crate) fn serve(
        &mut self,
        request: &Request,
        injected_error: Option<ApiError>,
    ) -> Option<(ReplyTo, ApiResult)> {
        let result = injected_error.map_or_else(|| self.store.apply(&request.change, self.now).map(|_| ()), Err);
        match (request.reply, result) {
            (ReplyPolicy::Always(to), _) | (ReplyPolicy::OnFailure(to), Err(_)) => Some((to, result)),
            (ReplyPolicy::Never, _) | (ReplyPolicy::OnFailure(_), Ok(())) => None,
        }
    }
}

pub(crate) fn at_secs(secs: u64) -> Time {
    Time::ZERO + Span::secs(secs)
}

pub(crate) fn at_ms(millis: u64) -> Time {
    Time::ZERO + Span::millis(millis)
}

pub(crate) const fn fixed_ms(millis: u64) -> Dist {
    Dist::Fixed(Span::millis(millis))
}

/// Three control-plane nodes, three workers, one client node and a three-pod workload `web`, with short fixed timings.
pub(crate) fn small_spec() -> Spec {
    let machine = MachineSpec {
        shutdown: fixed_ms(10_000),
        launch: fixed_ms(5_000),
        boot: fixed_ms(60_000),
        join: fixed_ms(10_000),
        volume_attach: fixed_ms(20_000),
        shutdown_grace: Span::ZERO,
        closes_sockets: true,
    };
    let groups = [client_group("new", Connections::New), client_group("kept", Connections::KeptAlive { pool: 10 })];
    Spec {
        pools: [node_pool("workers", 3, true, &machine), node_pool("clients", 1, false, &machine)]
            .into_iter()
            .collect(),
        control_plane: control_plane_spec(machine),
        apps: [web_workload()].into_iter().collect(),
        budgets: vec![PdbSpec {
            name: "web".to_owned(),
            apps: vec![AppId(0)],
            rule: PdbRule::MaxUnavailable(IntOrPercent::Int(1)),
            unhealthy: UnhealthyEviction::IfHealthyBudget,
        }],
        groups: groups.into_iter().collect::<IdVec<_, _>>(),
        quota: None,
        probes: IdVec::new(),
        webhooks: IdVec::new(),
        timings: test_timings(),
        horizon: Span::mins(600),
        tail: Span::mins(1),
        layout: Default::default(),
        controller_limits: Default::default(),
        counted: Default::default(),
        operators: Default::default(),
        network: Default::default(),
        needs: Default::default(),
        revisions: Default::default(),
        new_node_errors: Default::default(),
        has_window: false,
        pdb_names: Default::default(),
    }
}

/// Node group settings: a failed launch is first retried after 30 s; no health checks and no zone rebalancing.
const TEST_NODE_GROUP_SPEC: NodeGroupSpec = NodeGroupSpec {
    zone_fallback: true,
    zone_capacity: None,
    retry: (Span::secs(30), Span::mins(5)),
    health_check: HealthCheckKind::None,
    health_grace: Span::mins(5),
    scale_in: ScaleIn::OldestTemplate,
    rebalance: false,
};

fn node_pool(name: &str, count: u32, upgrade: bool, instance_spec: &MachineSpec) -> PoolSpec {
    PoolSpec {
        name: name.to_owned(),
        count,
        zones: 1,
        cpu: 4000,
        memory: 16_384,
        max_pods: 110,
        upgrade,
        runs_apps: upgrade,
        in_load_balancer: upgrade,
        machine: instance_spec.clone(),
        group: TEST_NODE_GROUP_SPEC,
        size: None,
        spare_hosts: None,
        pace: Default::default(),
    }
}

fn web_workload() -> AppSpec {
    let readiness = ProbeSpec {
        initial_delay: Span::ZERO,
        period: Span::secs(5),
        timeout: Span::secs(1),
        successes: 1,
        failures: 3,
    };
    AppSpec {
        name: "web".to_owned(),
        kind: WorkloadKind::Deployment,
        controller: PodController::Controller,
        replicas: 3,
        critical: false,
        priority: 0,
        pool: None,
        more_pools: Vec::new(),
        cpu: 100,
        memory: 128,
        spread: Spread::Default,
        spread_honours_taints: false,
        unready_at_stop: false,
        sidecar_goes_first: false,
        pre_stop: Span::secs(10),
        pre_stop_kind: PreStopKind::Exec,
        grace: Span::secs(30),
        on_sigterm: OnSigterm::Drain,
        reaction: fixed_ms(5),
        start_up: fixed_ms(500),
        readiness: Some(readiness),
        liveness: None,
        startup: None,
        image_pull: Dist::Fixed(Span::ZERO),
        host_port: false,
        host_network: false,
        is_kube_proxy: false,
        is_cni: false,
        volume: None,
        local_data: false,
        rollout: RolloutSpec::DEFAULT,
        service: ServiceKind::ClusterIp,
        balancer: None,
        latency: fixed_ms(5),
        concurrency: None,
        latency_busy: None,
        warm_up: Span::ZERO,
        router: None,
        delivered: false,
        flaw: TemplateDefects::NONE,
        hpa: None,
        uses_apis: Vec::new(),
        restart_at: None,
        lameduck: None,
        shutdown_timeout: None,
        task_time: None,
        runs_once: false,
        states_sigterm: false,
        containers: Vec::new(),
        publishes_unready: false,
        is_node_local: false,
        also_selects: Vec::new(),
        selected_by: Vec::new(),
        pdb_jobs: Vec::new(),
        announcement: None,
    }
}

fn client_group(name: &str, connections: Connections) -> ClientGroupSpec {
    ClientGroupSpec {
        name: name.to_owned(),
        app: AppId(0),
        via: None,
        connections,
        place: ClientPlacement::Pool(PoolId(1)),
        rate: Rate::per_sec(100),
        steps: Vec::new(),
        wave: None,
        arrivals: Arrivals::Poisson,
        timeout: Span::secs(2),
        retries: 0,
        retry_backoff: Span::ZERO,
        retry_budget: None,
        idempotent: true,
        settling: RequestModel::Interval,
        addressing: None,
        is_rate_assumed: false,
    }
}

pub(crate) fn load_balancer_spec(policy: ExternalPolicy) -> ServiceBalancerSpec {
    ServiceBalancerSpec {
        policy,
        interval: Span::secs(10),
        timeout: Span::secs(5),
        unhealthy: 2,
        healthy: 2,
        propagation: fixed_ms(0),
        deregistration: fixed_ms(0),
        registration: fixed_ms(0),
        to_pods: false,
        next_tries: 0,
        connect_timeout: Span::millis(1_500),
        fail_open: false,
        per_request: false,
        draining: None,
        on_down: OnDown::Keep,
        readiness_gate: false,
    }
}

fn test_timings() -> Timings {
    Timings {
        network: Dist::Fixed(Span::micros(500)),
        watch: fixed_ms(3),
        reconcile: fixed_ms(2),
        scheduling: fixed_ms(2),
        pod_worker: fixed_ms(10),
        sandbox: fixed_ms(500),
        container_start: fixed_ms(200),
        sandbox_removal: fixed_ms(200),
        kubelets_together: false,
        reclaim: Some(fixed_ms(500)),
        proxy_sync: fixed_ms(50),
        proxy_start: fixed_ms(3_000),
        kubelet_start: fixed_ms(2_000),
        proxy_min_sync: None,
    }
}

fn control_plane_spec(instance_spec: MachineSpec) -> ControlPlaneSpec {
    ControlPlaneSpec {
        from: Version::new(1, 14, 10),
        to: Version::new(1, 15, 7),
        hops: Vec::new(),
        spare_hosts: None,
        packaging: Default::default(),
        restart_delay: Span::ZERO,
        renews_etcd: false,
        open_versions: Vec::new(),
        kubelets_turn_local: false,
        leader: None,
        system_guards: Vec::new(),
        zone_network: None,
        distant_zones: Vec::new(),
        replicas: 3,
        zones: 3,
        managed: false,
        schedulable: false,
        kubelets_balanced: false,
        cpu: 2000,
        memory: 4096,
        etcd: EtcdSpec {
            from: Version::new(3, 3, 10),
            to: Version::new(3, 3, 10),
            heartbeat: Span::millis(100),
            election: Span::millis(1000),
            pre_vote: None,
            fsync: fixed_ms(3),
            fsync_busy: None,
        },
        api_server: ApiServerSpec {
            shutdown_delay: Span::ZERO,
            listen: fixed_ms(2_000),
            ready: fixed_ms(8_000),
            grace: Span::secs(30),
            liveness: true,
            liveness_failures: 8,
            etcd_of_all: false,
        },
        load_balancer: ApiBalancerSpec {
            balance: BalancingPolicy::Random,
            check: HealthCheck::Tcp,
            interval: Span::secs(10),
            timeout: Span::secs(5),
            unhealthy: 2,
            healthy: 2,
            connect_retry: Span::ZERO,
            next_tries: 0,
            connect_timeout: Span::secs(4),
            propagation: fixed_ms(1_000),
            deregistration: fixed_ms(5_000),
            lease: fixed_ms(0),
            on_down: OnDown::Keep,
            fail_open: false,
        },
        controllers: controllers_spec(),
        machine: instance_spec,
        group: TEST_NODE_GROUP_SPEC,
    }
}

fn controllers_spec() -> ControllersSpec {
    ControllersSpec {
        node_monitor_grace: None,
        node_monitor_period: Span::secs(5),
        lease_duration: Span::secs(15),
        renew_deadline: Span::secs(10),
        retry_period: Span::secs(2),
        toleration: Span::secs(300),
        eviction: None,
        pod_eviction_timeout: Span::secs(300),
        cache_sync: fixed_ms(2_000),
        restart: Some(fixed_ms(5_000)),
    }
}
