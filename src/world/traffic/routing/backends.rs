//! The traffic model's own copy of pod and node state. It changes only after all requests sent so far have been
//! assigned an outcome.

use std::collections::BTreeMap;

use super::target_classes::{BalancerTargets, ClassId};
use crate::base::vec_growth::push_grow_slowly;
use crate::base::{CopyOnWrite, Id, IdSet, IdVec, Name, VecSet};
use crate::world::ids::{AppId, NodeId, PodId, PoolId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::LossCause;
use crate::world::spec::app::TemplateDefects;
use crate::world::spec::traffic::ClientPlacement;
use crate::world::tables::app_availability::ReplicatedAppServingState;
use crate::world::tables::network::Host;
use crate::world::tables::serving::Serving;

/// The state of every pod's process and every node, as the traffic model sees it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Backends {
    pub(crate) pods: IdVec<PodId, PodServerProcessState>,
    serving_profiles: IdVec<SetId, ReplicaSetServingBehaviour>,
    nodes: IdVec<NodeId, NodeConnectivityAndPods>,
    nodes_by_pool: IdVec<PoolId, IdSet<NodeId>>,
    connected_nodes: IdSet<NodeId>,
    /// For each workload whose pods act as clients, the pods that accept connections, in the order that they began to.
    accepting_pods: IdVec<AppId, Option<Vec<PodId>>>,
    /// The targets of each load balancer that has clients.
    balancers: IdVec<AppId, Option<CopyOnWrite<BalancerTargets>>>,
    /// Whether the cluster has enough nodes for the fast paths that change random draws.
    pub(crate) is_large: bool,
    /// The workloads whose load balancer keeps no state for most nodes, and only counts them.
    pub(crate) aggregated: IdSet<AppId>,
    /// The targets that stand for the counted nodes, each with the number of nodes that it stands for.
    pub(crate) representatives: Vec<(NodeId, u32)>,
    /// Whether processes compete for CPU, in a cluster whose nodes all run on one physical machine.
    pub(crate) cpus_contended: bool,
    pub(crate) dns_down: bool,
    /// The workloads that serve cluster DNS, if none of their pods currently answers. Empty while DNS works.
    pub(crate) stopped_dns: Vec<AppId>,
    /// Whether any pod may answer with an error: its template is faulty, it belongs to a replicated application, it
    /// has been degraded or has lacked another workload, or new nodes are faulty.
    pub(crate) may_return_errors: bool,
    /// The share of requests that pods on `new_nodes` fail.
    pub(crate) new_node_errors: f64,
    pub(crate) new_nodes: IdSet<NodeId>,
    /// The pods that answer every request with an error, because a needed container is down.
    pub(crate) degraded: IdSet<PodId>,
    /// The workloads whose pods do so, because another that they need to serve is down.
    pub(crate) failing: VecSet<AppId>,
    /// The workloads whose Service has `internalTrafficPolicy: Local`.
    pub(crate) node_local_apps: IdSet<AppId>,
    /// For each workload of a replicated application, which of its pods can currently serve requests.
    pub(crate) availability: BTreeMap<AppId, ReplicatedAppServingState>,
    /// Whether any pod has been created from a faulty template that slows its responses.
    pub(crate) has_slow_replica_set: bool,
    pub(crate) has_had_slow_pod: bool,
    /// For tests: turns off `even_shares`, `idle_groups` and `reroute` in `groups`. Results must not change.
    pub(crate) disables_shortcuts: bool,
}

/// The state of a pod's process. Kept to 12 bytes, because entries of deleted pods stay for the whole run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PodServerProcessState {
    pub(crate) replica_set: SetId,
    /// Packed field: the `ServingSpeed` in the top two bits and the node ID in the rest.
    speed_and_node: u32,
    generation: u16,
    pub(crate) serving: Serving,
    pub(crate) stage: ProcessStage,
}

const PACKED_NODE_ID_BIT_WIDTH: u32 = 30;
/// Sentinel node ID for an unbound pod. No run has this many nodes.
const UNBOUND_NODE_ID: u32 = (1 << PACKED_NODE_ID_BIT_WIDTH) - 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServingSpeed {
    /// Still in its warm-up period, so requests take twice as long.
    WarmingUp = 0,
    /// On a CPU-starved node, so requests take twice as long.
    CpuStarved = 1,
    Full = 2,
}

impl PodServerProcessState {
    fn not_started(set: SetId) -> Self {
        let speed_and_node = (ServingSpeed::Full as u32) << PACKED_NODE_ID_BIT_WIDTH | UNBOUND_NODE_ID;
        Self { replica_set: set, speed_and_node, generation: 0, serving: Serving::Silent, stage: ProcessStage::None }
    }
    pub(crate) fn node(self) -> Option<NodeId> {
        let node = self.speed_and_node & UNBOUND_NODE_ID;
        (node != UNBOUND_NODE_ID).then_some(NodeId(node))
    }
    fn bind(&mut self, node: Option<NodeId>) {
        let node = node.map_or(UNBOUND_NODE_ID, |node| node.0.min(UNBOUND_NODE_ID));
        self.speed_and_node = self.speed_and_node & !UNBOUND_NODE_ID | node;
    }
    pub(crate) fn serving_speed(self) -> ServingSpeed {
        match self.speed_and_node >> PACKED_NODE_ID_BIT_WIDTH {
            0 => ServingSpeed::WarmingUp,
            1 => ServingSpeed::CpuStarved,
            _ => ServingSpeed::Full,
        }
    }
    pub(crate) fn set_serving_speed(&mut self, speed: ServingSpeed) {
        self.speed_and_node = self.speed_and_node & UNBOUND_NODE_ID | (speed as u32) << PACKED_NODE_ID_BIT_WIDTH;
    }
    /// Whether the process is warmed up and not starved of CPU.
    pub(crate) fn is_at_full_speed(self) -> bool {
        self.serving_speed() == ServingSpeed::Full
    }
    /// Returns the process generation, which increases on every start and exit. Events for older generations are
    /// ignored.
    pub(crate) fn generation(self) -> u32 {
        u32::from(self.generation)
    }
    /// Increments the process generation, which invalidates the process's pending events.
    pub(crate) fn bump_generation(&mut self) {
        self.generation = self.generation.wrapping_add(1);
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaSetServingBehaviour {
    pub(crate) app: AppId,
    pub(crate) error_fraction: f64,
    /// Multiplier on the workload's service time; 1 is normal.
    pub(crate) slowdown_factor: u32,
    pub(crate) never_listens: bool,
}

impl ReplicaSetServingBehaviour {
    fn for_replica_set(set: SetId, ctx: &Ctx<'_>) -> ReplicaSetServingBehaviour {
        let object = ctx.store.sets().now(set);
        let app = &ctx.spec.apps[object.app];
        let flaw = if object.template > 0 { app.flaw } else { TemplateDefects::NONE };
        ReplicaSetServingBehaviour {
            app: object.app,
            error_fraction: flaw.errors.as_f64(),
            slowdown_factor: flaw.slower.max(1),
            never_listens: flaw.never_ready || app.rollout.never_listens(object.template),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessStage {
    None,
    /// The process is running but not yet listening.
    Starting,
    Running,
    /// The process is draining: the next response on each connection announces that the connection will close.
    Draining,
    /// The process has stopped accepting connections and is finishing in-flight requests.
    Closing,
}

#[derive(Clone, Debug)]
struct NodeConnectivityAndPods {
    name: Name,
    pool: Option<PoolId>,
    host: Host,
    /// Pods that have a sandbox on this node.
    pods: Vec<PodId>,
}

impl NodeConnectivityAndPods {
    /// Removes a pod whose sandbox is gone, and frees the list's memory once it is empty.
    fn remove_pod(&mut self, pod: PodId) {
        self.pods.retain(|other| *other != pod);
        if self.pods.is_empty() {
            self.pods = Vec::new();
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectResponse {
    Accept,
    Refuse,
    DropPackets,
}

impl ConnectResponse {
    pub(crate) fn loss_cause(self) -> Option<LossCause> {
        match self {
            ConnectResponse::Accept => None,
            ConnectResponse::Refuse => Some(LossCause::Refused),
            ConnectResponse::DropPackets => Some(LossCause::BlackHole),
        }
    }
}

impl Backends {
    pub(crate) fn new(ctx: &Ctx<'_>) -> Backends {
        let mut backends = Self { accepting_pods: ctx.spec.apps.iter().map(|_| None).collect(), ..Self::default() };
        for group in ctx.spec.groups.iter() {
            if let ClientPlacement::App(app) = group.place {
                backends.accepting_pods[app] = Some(Vec::new());
            }
        }
        for app in ctx.spec.apps.ids().filter(|app| ctx.spec.apps[*app].is_node_local) {
            backends.node_local_apps.set_membership(app, true);
        }
        backends.is_large = ctx.spec.is_large();
        backends.new_node_errors = ctx.spec.new_node_errors.as_f64();
        backends.may_return_errors = backends.new_node_errors > 0.0;
        backends.add_new_nodes(ctx);
        backends
    }
    /// Adds entries for new nodes. They have no name until `set_node_identity` is called.
    pub(crate) fn add_new_nodes(&mut self, ctx: &Ctx<'_>) {
        while self.nodes.len() < ctx.net.len() {
            let node = NodeId::from_index(self.nodes.len());
            let host = ctx.net.host(node);
            self.nodes.push(NodeConnectivityAndPods { name: Name::default(), pool: None, host, pods: Vec::new() });
            self.set_host_state(node, host);
        }
    }
    pub(crate) fn set_node_identity(&mut self, node: NodeId, name: Name, pool: Option<PoolId>) {
        let state = &mut self.nodes[node];
        (state.name, state.pool) = (name, pool);
        if let Some(pool) = pool {
            self.nodes_by_pool.entry(pool, IdSet::default()).set_membership(node, true);
        }
    }
    pub(crate) fn node_name(&self, node: NodeId) -> Name {
        self.nodes[node].name
    }
    /// Adds an entry for the pod if needed, and records the node that it is bound to.
    pub(crate) fn track_pod(&mut self, pod: PodId, ctx: &Ctx<'_>) {
        self.add_new_nodes(ctx);
        // A pod that already has a sandbox and a recorded node needs no update.
        if self.pods.get(pod).is_some_and(|known| known.serving != Serving::Silent && known.node().is_some()) {
            return;
        }
        while self.pods.len() <= pod.index() {
            let object = ctx.store.pods().now(PodId::from_index(self.pods.len()));
            self.track_replica_set(object.set, ctx);
            let mut process = PodServerProcessState::not_started(object.set);
            process.bind(object.node);
            self.pods.push(process);
        }
        let node = ctx.store.pods().now(pod).node;
        self.pods[pod].bind(node);
        if let Some(node) = node
            && !self.nodes[node].pods.contains(&pod)
        {
            push_grow_slowly(&mut self.nodes[node].pods, pod);
        }
    }
    fn track_replica_set(&mut self, set: SetId, ctx: &Ctx<'_>) {
        while self.serving_profiles.len() <= set.index() {
            let next = SetId::from_index(self.serving_profiles.len());
            self.serving_profiles.push(ReplicaSetServingBehaviour::for_replica_set(next, ctx));
        }
        self.may_return_errors |= self.serving_profiles[set].error_fraction > 0.0;
        self.has_slow_replica_set |= self.serving_profiles[set].slowdown_factor > 1;
    }
    pub(crate) fn serving_behaviour_of(&self, pod: PodId) -> ReplicaSetServingBehaviour {
        self.serving_profiles[self.pods[pod].replica_set]
    }
    pub(crate) fn workload_of(&self, pod: PodId) -> AppId {
        self.serving_behaviour_of(pod).app
    }
    pub(crate) fn set_serving(&mut self, pod: PodId, serving: Serving) {
        let app = self.workload_of(pod);
        let process = &mut self.pods[pod];
        let before = std::mem::replace(&mut process.serving, serving);
        if let Some(open) = &mut self.accepting_pods[app] {
            if before == Serving::Open {
                open.retain(|other| *other != pod);
            }
            open.extend((serving == Serving::Open).then_some(pod));
        }
        if let (Serving::Silent, Some(node)) = (serving, process.node()) {
            self.nodes[node].remove_pod(pod);
        }
    }
    /// Returns the workload's pods that accept connections and are not shutting down. Empty unless its pods act as
    /// clients.
    pub(crate) fn accepting_pods(&self, app: AppId) -> &[PodId] {
        self.accepting_pods[app].as_deref().unwrap_or_default()
    }
    pub(crate) fn add_balancer(&mut self, app: AppId, targets: BalancerTargets) {
        *self.balancers.entry(app, None) = Some(targets.into());
    }
    /// Returns the targets of the workload's load balancer, if it has clients.
    pub(crate) fn balancer_targets(&self, app: AppId) -> Option<&BalancerTargets> {
        self.balancers.get(app)?.as_deref()
    }
    pub(crate) fn balancer_targets_mut(&mut self, app: AppId) -> Option<&mut BalancerTargets> {
        self.balancer_targets(app)?;
        self.balancers[app].as_deref_mut()
    }
    /// Returns how many counted nodes forward connections to `app` like `class`.
    pub(crate) fn counted_in(&self, app: AppId, class: ClassId) -> u32 {
        let Some(targets) = self.balancer_targets(app).filter(|_| self.aggregated.contains(app)) else { return 0 };
        let is_member = |(node, _): &&(NodeId, u32)| targets.equivalent_node_set_of(*node) == Some(class);
        self.representatives.iter().filter(is_member).map(|(_, weight)| weight).sum()
    }
    /// Returns the pods that have a sandbox on the node.
    pub(crate) fn pods_on(&self, node: NodeId) -> &[PodId] {
        &self.nodes[node].pods
    }
    pub(crate) fn host_state(&self, node: NodeId) -> Host {
        self.nodes[node].host
    }
    pub(crate) fn set_host_state(&mut self, node: NodeId, host: Host) {
        self.nodes[node].host = host;
        self.connected_nodes.set_membership(node, host.powered && host.linked);
    }
    pub(crate) fn powered_on_nodes(&self, pool: PoolId) -> impl Iterator<Item = NodeId> + '_ {
        let nodes = self.nodes_by_pool.get(pool).into_iter().flat_map(IdSet::iter);
        nodes.filter(move |node| self.is_powered_in_pool(*node, pool))
    }
    pub(crate) fn pool_of(&self, node: NodeId) -> Option<PoolId> {
        self.nodes[node].pool
    }
    pub(crate) fn is_in_pool(&self, node: NodeId, pool: PoolId) -> bool {
        self.nodes[node].pool == Some(pool)
    }
    pub(crate) fn is_powered_in_pool(&self, node: NodeId, pool: PoolId) -> bool {
        self.is_in_pool(node, pool) && self.nodes[node].host.powered
    }
    #[inline]
    pub(crate) fn is_node_reachable(&self, node: NodeId) -> bool {
        self.connected_nodes.contains(node)
    }
    /// Returns how the pod responds to a connection from or through node `source_node` (`None`: directly from outside
    /// the cluster). Traffic within one node needs no network link.
    #[inline(always)]
    pub(crate) fn connect_response(&self, source_node: Option<NodeId>, pod: PodId) -> ConnectResponse {
        let Some(process) = self.pods.get(pod) else { return ConnectResponse::DropPackets };
        let Some(node) = process.node() else { return ConnectResponse::DropPackets };
        let reached = match source_node {
            Some(source_node) if source_node == node => self.nodes[node].host.powered,
            Some(source_node) => self.is_node_reachable(source_node) && self.is_node_reachable(node),
            None => self.is_node_reachable(node),
        };
        match process.serving {
            _ if !reached => ConnectResponse::DropPackets,
            Serving::Silent => ConnectResponse::DropPackets,
            Serving::Refusing | Serving::Closing => ConnectResponse::Refuse,
            Serving::Open | Serving::Leaving => ConnectResponse::Accept,
        }
    }
    /// Whether clients cannot resolve the name of the workload's Service. The DNS Service itself is reached by address.
    #[inline]
    pub(crate) fn is_name_unresolvable(&self, app: AppId) -> bool {
        self.dns_down || !self.stopped_dns.is_empty() && !self.stopped_dns.contains(&app)
    }
    pub(crate) fn is_announcing_shutdown(&self, pod: PodId) -> bool {
        self.pods[pod].stage == ProcessStage::Draining
    }
}
