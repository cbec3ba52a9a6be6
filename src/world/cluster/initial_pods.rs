//! Creates and places the pods that exist before the upgrade.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::{Id, IdVec};
use crate::world::cluster::begin::{StartObstacle, UnschedulableAtStart};
use crate::world::cluster::{World, ctx};
use crate::world::components::scheduler::unschedulable::{Filter, Unschedulable};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::order::{NodeOrder, Order};
use crate::world::spec::app::{ExternalPolicy, WorkloadKind};
use crate::world::spec::layout::{InitialPod, NodeState, PodHealth};
use crate::world::store::change::Change;
use crate::world::store::objects::{Endpoint, Phase};

/// The node of each initial pod that is scheduled.
type Placement = BTreeMap<PodId, NodeId>;

/// Why an initial pod gets no node.
enum Rejection {
    Scheduler(Unschedulable),
    /// The packed placement has no node for it.
    Unplanned,
    SharedVolume,
}

impl Rejection {
    fn describe(&self) -> String {
        match self {
            Rejection::Scheduler(why) => why.to_string(),
            Rejection::Unplanned => "it fits on no node".to_owned(),
            Rejection::SharedVolume => {
                "the pods share one ReadWriteOnce volume, which is attached to another node".to_owned()
            }
        }
    }

    fn obstacle(&self) -> StartObstacle {
        match self {
            Rejection::Scheduler(why) if why.by(Filter::Spread) > 0 => StartObstacle::Spread,
            Rejection::Scheduler(_) | Rejection::Unplanned => StartObstacle::NoNode,
            Rejection::SharedVolume => StartObstacle::SharedVolume,
        }
    }
}

impl World {
    /// Creates the initial pods. Binds those for which the scenario names a node, and lets the scheduler place all
    /// others.
    pub(super) fn place_initial_pods(&mut self) -> Result<(), UnschedulableAtStart> {
        let packed = self.store.layout().packed.then(|| self.clone().packed_placement()).transpose()?;
        self.place_pods(packed.as_ref())
    }

    /// The search's worst start: places the pods as usual, and then moves those of each Service together. Packing while
    /// placing could leave no room for a later workload, and would put all volumes of a StatefulSet into one zone.
    fn packed_placement(mut self) -> Result<Placement, UnschedulableAtStart> {
        self.place_pods(None)?;
        // Moving these would leave other pods without the neighbor that their affinity requires.
        let affinity_targets = |app: AppId| {
            let terms = self.store.layout().workload_layout(app).rules.affinity.iter();
            terms.flat_map(|term| &term.apps).copied().filter(move |other| *other != app)
        };
        let anchored: BTreeSet<AppId> = self.spec.apps.ids().flat_map(affinity_targets).collect();
        let can_move = |app: &AppId| self.spec.can_pack(*app) && !anchored.contains(app);
        let mut unpacked: BTreeSet<AppId> = self.spec.apps.ids().filter(can_move).collect();
        let mut placement: Placement = self.spec.apps.ids().flat_map(|app| self.bound_pods(app)).collect();
        let turns = self.upgrade_turns();
        while let Some(&app) = unpacked.first() {
            let peers = self.spec.packed_with(app).into_iter().filter(|peer| unpacked.remove(peer));
            let mut bound: Vec<_> = peers.flat_map(|peer| self.bound_pods(peer)).collect();
            self.schedulers.pack(&mut bound, &turns, &mut ctx!(self));
            self.keep_reachable(app, &mut bound);
            placement.extend(bound);
        }
        Ok(placement)
    }

    /// Numbers the nodes so that those of a pool have close numbers if this run upgrades them one after the other.
    fn upgrade_turns(&self) -> IdVec<NodeId, u32> {
        let nodes = self.cloud.instances();
        let layout = self.store.layout();
        // Reversing changes no distance.
        let stated = if layout.node_order == NodeOrder::Shuffled { NodeOrder::Shuffled } else { NodeOrder::Listed };
        let mut turns: IdVec<NodeId, u32> = nodes.ids().map(|node| node.0).collect();
        for pool in self.spec.pools.ids() {
            let listed: Vec<NodeId> = nodes.ids().filter(|node| nodes[*node].pool == Some(pool)).collect();
            let mut sorted = listed.clone();
            let order = layout.tool_orders.get(&pool).unwrap_or(&Order::List);
            order.sort(&mut sorted, stated, &self.random_source, nodes);
            for (node, place) in sorted.into_iter().zip(listed) {
                turns[node] = place.0;
            }
        }
        turns
    }

    /// Places each pod where `plan` says, or without one, where the scheduler does.
    fn place_pods(&mut self, plan: Option<&Placement>) -> Result<(), UnschedulableAtStart> {
        let unbound = self.create_listed_pods();
        self.schedulers.prepare(&mut ctx!(self));
        // Place DaemonSet pods first, because in a real cluster they start as soon as their node joins.
        let (daemons, others): (Vec<AppId>, Vec<AppId>) =
            self.spec.apps.ids().partition(|app| self.spec.apps[*app].is_daemon());
        let mut rejected = Vec::new();
        for app in daemons.into_iter().chain(others) {
            // Skip a workload that a runbook creates later. Writing it now would change all random values until then.
            if !self.store.exists(app) {
                continue;
            }
            let listed_pods = self.store.pods_of(app).to_vec();
            for pod in listed_pods.iter().filter(|pod| unbound.get(pod).is_some_and(|(_, initial)| !initial.is_pending))
            {
                rejected.extend(self.schedule_pod(*pod, plan).err().map(|why| (*pod, why)));
            }
            for index in self.initial_pod_slots(app).into_iter().skip(listed_pods.len()) {
                if !self.may_create_pod(app) {
                    break;
                }
                let pod = self.create_initial_pod(app, index);
                rejected.extend(self.schedule_pod(pod, plan).err().map(|why| (pod, why)));
            }
            self.add_initial_endpoints(app);
        }
        if plan.is_none() {
            self.retry_pending_pods(&mut rejected);
        }
        for (pod, (listed, _)) in unbound.into_iter().filter(|(_, (_, initial))| initial.is_pending) {
            // The pod was Pending in the real cluster. If it fits on a simulated node, something that is not simulated
            // kept it Pending. Bind it, but never let it start, so that it does not count as Ready.
            if let Ok(node) = self.schedulers.place(pod, &mut ctx!(self)) {
                self.store.mark_pod_stuck_pending(pod, listed);
                self.bind_and_start_pod(pod, node);
            }
        }
        match rejected.into_iter().next() {
            Some((pod, rejection)) if !self.store.layout().allows_pending => {
                let app = self.store.pods().app(pod);
                let pods = self.store.pods_of(app);
                let placed = pods.iter().filter(|pod| self.store.pods().now(**pod).node.is_some()).count() as u32;
                let (app, replicas) = (self.spec.apps[app].name.clone(), pods.len() as u32);
                Err(UnschedulableAtStart {
                    app,
                    placed,
                    replicas,
                    why: rejection.describe(),
                    obstacle: rejection.obstacle(),
                })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Creates the pods that the scenario lists, and binds those that name a node. Returns the unbound pods, each with
    /// its index in the scenario's pod list.
    fn create_listed_pods(&mut self) -> BTreeMap<PodId, (usize, InitialPod)> {
        let mut unbound = BTreeMap::new();
        for app in self.spec.apps.ids() {
            let pods = self.store.layout().workload_layout(app).pods.clone();
            let is_stateful = self.spec.apps[app].is_stateful();
            for (listed, initial) in pods.into_iter().enumerate() {
                let pod = self.create_initial_pod(app, is_stateful.then_some(listed as u32));
                match initial.node {
                    Some(node) => self.bind_and_start_pod(pod, node),
                    None => drop(unbound.insert(pod, (listed, initial))),
                }
            }
        }
        unbound
    }

    /// Whether a workload's controller would have created one more pod before the run. An OrderedReady StatefulSet
    /// waits for its earlier pods to be Ready.
    fn may_create_pod(&self, app: AppId) -> bool {
        let is_ordered = self.spec.apps[app].kind == WorkloadKind::StatefulSet { parallel: false };
        let is_blocked = || {
            let mut listed = self.store.layout().workload_layout(app).pods.iter();
            listed.any(|pod| pod.is_pending || pod.health != PodHealth::Ready)
        };
        self.store.exceeded_quota(app).is_none() && !(is_ordered && is_blocked())
    }

    /// Tries the pending pods again until none fits: pod affinity may have been waiting for a later workload.
    fn retry_pending_pods(&mut self, pending: &mut Vec<(PodId, Rejection)>) {
        let mut before = usize::MAX;
        while pending.len() < before {
            before = pending.len();
            pending.retain(|(pod, _)| {
                let app = self.store.pods().app(*pod);
                let rules = &self.store.layout().workload_layout(app).rules;
                let may_fit_now = !rules.affinity.is_empty() || !rules.spreads.is_empty();
                let is_placed = may_fit_now && self.schedule_pod(*pod, None).is_ok();
                if is_placed {
                    self.add_initial_endpoints(app);
                }
                !is_placed
            });
        }
    }

    fn schedule_pod(&mut self, pod: PodId, plan: Option<&Placement>) -> Result<(), Rejection> {
        let node = match plan {
            Some(plan) => *plan.get(&pod).ok_or(Rejection::Unplanned)?,
            None => self.choose_node(pod)?,
        };
        if self.is_volume_on_other_node(pod, node) && !self.store.layout().allows_pending {
            return Err(Rejection::SharedVolume);
        }
        self.bind_and_start_pod(pod, node);
        Ok(())
    }

    fn choose_node(&mut self, pod: PodId) -> Result<NodeId, Rejection> {
        let node = self.schedulers.place(pod, &mut ctx!(self)).map_err(Rejection::Scheduler)?;
        let app = self.store.pods().app(pod);
        if !self.needs_pod_on_target(app) {
            return Ok(node);
        }
        let mut pods = self.bound_pods(app);
        let position = pods.len();
        pods.push((pod, node));
        // If the pods must stay together, the first decides where all of them run.
        let rules = self.store.layout().pod_rules(&self.spec, app);
        let attracts_itself = rules.affinity.iter().any(|term| term.apps.contains(&app));
        if attracts_itself || pods.len() == self.spec.apps[app].replicas as usize {
            self.keep_reachable(app, &mut pods);
        }
        Ok(pods[position].1)
    }

    fn bound_pods(&self, app: AppId) -> Vec<(PodId, NodeId)> {
        let pods = self.store.pods_of(app).iter();
        pods.filter_map(|pod| Some((*pod, self.store.pods().now(*pod).node?))).collect()
    }

    /// Whether the workload's load balancer reaches only the pods that run on its own targets.
    fn needs_pod_on_target(&self, app: AppId) -> bool {
        let workload = &self.spec.apps[app];
        let is_local = workload.balancer.as_ref().is_some_and(|it| !it.to_pods && it.policy == ExternalPolicy::Local);
        is_local && !workload.is_daemon() && workload.announcement.is_none()
    }

    /// Moves the last of `pods` if the load balancer would reach none, because a cluster works before its upgrade.
    fn keep_reachable(&mut self, app: AppId, pods: &mut [(PodId, NodeId)]) {
        if !self.needs_pod_on_target(app) {
            return;
        }
        let nodes = self.cloud.instances();
        let is_target = |node: &NodeId| nodes[*node].pool.is_some_and(|pool| self.spec.pools[pool].in_load_balancer);
        if pods.iter().any(|(_, node)| is_target(node)) {
            return;
        }
        let targets: Vec<NodeId> = nodes.ids().filter(is_target).collect();
        if let Some(last) = pods.last_mut() {
            self.schedulers.relocate(last, &targets, &ctx!(self));
        }
    }

    fn is_volume_on_other_node(&self, pod: PodId, node: NodeId) -> bool {
        let attached = self.store.volume_of(pod).and_then(|volume| self.store.volume(volume).attached);
        attached.is_some_and(|other| other != node)
    }

    /// Binds a pod to `node` and starts it, unless the pod is marked as never starting or its volume is attached
    /// elsewhere.
    fn bind_and_start_pod(&mut self, pod: PodId, node: NodeId) {
        self.apply_initial_write(Change::Bind { pod, node });
        if self.is_volume_on_other_node(pod, node) {
            return;
        }
        match self.store.pod_health(pod) {
            PodHealth::Ready => {
                let ready = self.initial_state(node) == NodeState::Ready;
                self.apply_initial_write(Change::PodStatus { pod, phase: Phase::Running, ready });
            }
            PodHealth::Unready => {
                self.apply_initial_write(Change::PodStatus { pod, phase: Phase::Running, ready: false })
            }
            PodHealth::NotStarting => {}
        }
        if let Some(volume) = self.store.volume_of(pod) {
            self.apply_initial_write(Change::AttachVolume { volume, node });
        }
    }

    fn add_initial_endpoints(&mut self, app: AppId) {
        let ready = self.store.pods_of(app).iter().filter(|pod| self.store.pods().now(**pod).ready);
        let pods = ready.map(|pod| (*pod, Endpoint::Ready)).collect();
        self.apply_initial_write(Change::Endpoints { app, pods });
    }

    /// One entry for each initial pod: its ordinal in a StatefulSet, its node in a DaemonSet, otherwise `None`.
    fn initial_pod_slots(&self, app: AppId) -> Vec<Option<u32>> {
        let workload = &self.spec.apps[app];
        match workload.kind {
            WorkloadKind::Deployment => vec![None; workload.replicas as usize],
            WorkloadKind::StatefulSet { .. } => (0..workload.replicas).map(Some).collect(),
            WorkloadKind::DaemonSet { .. } => {
                let nodes = self.cloud.instances().entries();
                let suited =
                    nodes.filter(|(node, at)| self.store.node_allows_workload(&self.spec, app, *node, at.pool));
                suited.map(|(node, _)| Some(node.0)).collect()
            }
        }
    }

    fn create_initial_pod(&mut self, app: AppId, ordinal_or_node: Option<u32>) -> PodId {
        let set = self.store.deployments().now(app).sets[0];
        let change = ordinal_or_node.map_or(Change::CreatePod { set }, |index| Change::CreatePodAt { set, index });
        self.apply_initial_write(change);
        PodId::from_index(self.store.pods().len() - 1)
    }
}
