//! The view of the cluster that upgrade tools and autoscalers get: what the Kubernetes API and the cloud API would
//! return now.

use crate::base::{Id, Name, Time, Version};
use crate::engine::draws::{Draw, Draws};
use crate::world::components::etcd::Etcd;
use crate::world::components::kubelet::Kubelets;
use crate::world::components::scheduler::Schedulers;
use crate::world::components::scheduler::unschedulable::Unschedulable;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId, SetId};
use crate::world::instance::{Instance, RefusedLaunch};
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::membership::Membership;
use crate::world::order::{NodeOrder, Order};
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;
use crate::world::spec::app::PodController;
use crate::world::spec::cluster::ControlPlaneSpec;
use crate::world::store::Store;
use crate::world::store::change::ApiError;
use crate::world::store::objects::{NodeObject, PodObject};
use crate::world::tables::event_log::EventLog;
use crate::world::tables::instance_index::CloudInstancesByNodeGroup;
use crate::world::tables::old_images::OldImages;
use crate::world::traffic::Traffic;
use crate::world::traffic::groups::downstream::PodRequestMetrics;

/// A control-plane static pod, as its mirror pod reports it. For etcd, this includes the health endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StaticPod {
    /// Version of the manifest that the pod was started from.
    pub version: Version,
    /// Whether the pod is Ready. For etcd, whether the member can serve requests through a leader that has quorum.
    pub ready: bool,
    /// Whether the process is running, as seen from a shell on the node.
    pub runs: bool,
}

/// etcd's members, as `etcdctl member list` and `endpoint status` show them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberList {
    /// The current etcd leader, if any.
    pub leader: Option<MasterId>,
    /// Bitmask of voting members, indexed by `MasterId`.
    pub voters: u64,
    /// Bitmask of learners, indexed by `MasterId`.
    pub learners: u64,
}

impl MemberList {
    /// The status of a control-plane node's etcd member, or `None` if the node has no member.
    pub fn standing(self, master: MasterId) -> Option<Membership> {
        let bit = 1_u64.checked_shl(master.0).unwrap_or(0);
        match (self.voters & bit != 0, self.learners & bit != 0) {
            (true, _) => Some(Membership::Voter),
            (false, true) => Some(Membership::Learner),
            (false, false) => None,
        }
    }
    /// All etcd members, both voters and learners.
    pub fn members(self) -> impl Iterator<Item = MasterId> {
        let all = self.voters | self.learners;
        (0..u64::BITS).filter(move |member| all & (1 << member) != 0).map(MasterId)
    }
}

/// The target versions of an upgrade step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TargetVersions {
    /// Target version of the control plane.
    pub plane: Version,
    /// Target version of the workers.
    pub nodes: Version,
    /// The control plane's version before this upgrade step, which a rollback returns to.
    pub before: Version,
}

impl TargetVersions {
    /// The target versions for upgrading both control plane and workers to the final version in one step.
    pub(crate) fn of(plane: &ControlPlaneSpec) -> TargetVersions {
        TargetVersions { plane: plane.to, nodes: plane.to, before: plane.from }
    }
}

/// How far the operator lets an upgrade tool go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Forward,
    /// The tool starts this many workers, and then ends as soon as it can, without cleaning up.
    UpTo(u32),
    /// Like `UpTo(0)`, but a tool that can be interrupted abandons the nodes in progress.
    Stop,
    /// The tool returns the workers to the old image. It skips maintenance windows and the final soak. Holds the node
    /// pool that it worked on last, if it was stopped.
    Back(Option<PoolId>),
}

/// The cluster state that a polling tool or controller is waiting to see change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WatchedState {
    /// The tool or controller is waiting for this Pod object to be removed.
    End(PodId),
    /// The tool or controller is waiting for a change to instances or Node objects.
    Machines,
    /// The tool or controller is waiting for a change to anything that the Kubernetes API or the cloud API reports.
    Anything,
    /// The tool or controller is waiting for a change to the control plane's static pods, including etcd members.
    ControlPlane,
}

/// Which kinds of cluster state have changed, among those that upgrade tools and autoscalers can see.
#[derive(Clone, Debug, Default)]
pub struct VisibleChanges {
    /// Something that the Kubernetes API or the cloud API reports has changed.
    pub any: bool,
    /// Instances or Node objects have changed.
    pub machines: bool,
    /// API availability has changed, which affects every view of the API.
    pub api: bool,
    /// Pods whose objects were removed from the API.
    pub ended: Vec<PodId>,
    /// Control-plane static pods, or the health of etcd members, have changed.
    pub control_plane: bool,
}

impl VisibleChanges {
    /// Marks every kind of cluster state as possibly changed.
    pub fn all(&mut self) {
        (self.any, self.machines, self.api, self.control_plane) = (true, true, true, true);
    }
    /// Whether instances, Node objects, static pods or API availability have changed.
    pub fn are_of_machines(&self) -> bool {
        self.machines || self.api || self.control_plane
    }
    /// Whether any change is visible to an upgrade tool or autoscaler.
    pub fn is_something(&self) -> bool {
        self.any || self.control_plane
    }
    /// Whether these changes affect the part of the cluster state (`sight`) that a tool or controller polls.
    pub fn concern(&self, sight: WatchedState) -> bool {
        self.api
            || match sight {
                WatchedState::End(pod) => self.ended.contains(&pod),
                WatchedState::Machines => self.machines,
                WatchedState::Anything => self.is_something(),
                WatchedState::ControlPlane => self.control_plane,
            }
    }
}

/// What the Kubernetes API and the cloud API report at one point in time.
#[derive(Clone, Copy)]
pub struct ReportedState<'a> {
    /// The current simulated time.
    pub now: Time,
    /// Whether the tool that reads this view can reach the API. On an error, it must not rely on any API data in this
    /// view.
    pub api: Result<(), ApiError>,
    /// The scenario, with defaults filled in and values validated.
    pub(crate) spec: &'a Spec,
    /// The target versions of the upgrade.
    pub target_versions: TargetVersions,
    /// Whether an injected fault makes the upgrade tool's cluster health check pass regardless of the real health.
    pub false_health: bool,
    /// etcd's members. Tools do not manage external etcd, so each control-plane node then counts as one voter, which is
    /// ready while its API server can use etcd.
    pub members: MemberList,
    /// A counter that changes whenever instances, Node objects or static pods change. `None` if it is not available.
    pub machine_generation: Option<u64>,
    /// A counter that changes whenever a node group gains or loses an instance. `None` if it is not available.
    pub group_generation: Option<u64>,
    pub(crate) store: &'a Store,
    pub(crate) instances: &'a crate::base::IdVec<NodeId, Instance>,
    pub(crate) instance_index: &'a CloudInstancesByNodeGroup,
    /// The static pods of each control-plane node, in the order of [`ControlPlaneProcess`].
    pub(crate) static_pods: &'a [[StaticPod; 4]],
    pub(crate) refused_launches: &'a [RefusedLaunch],
    /// Each node pool's desired size minus its size in the scenario.
    pub(crate) pool_size_deltas: &'a crate::base::IdVec<PoolId, i32>,
    /// Running instances that zone rebalancing has taken out of their node groups.
    pub(crate) rebalanced_out: &'a [NodeId],
    pub(crate) old_images: &'a OldImages,
    /// Whether the upgrade tool must leave the control plane to its cloud provider.
    pub(crate) workers_only: bool,
    pub(crate) direction: Direction,
    /// Whether the controller manager would create a Job's pod now, and the scheduler would bind it.
    pub(crate) runs_jobs: bool,
    /// Bitmask of the API load balancer's targets, indexed by `MasterId`.
    pub(crate) api_lb_target_mask: u64,
    pub(crate) random_source: &'a Draws,
    /// The source of workload metrics. `None` if traffic is not simulated.
    pub(crate) traffic: Option<&'a Traffic>,
    /// The source of the reasons for which pods are unschedulable. `None` if scheduling is not simulated.
    pub(crate) schedulers: Option<&'a Schedulers>,
    /// `None` if etcd is stacked.
    pub(crate) external_etcd: Option<&'a Etcd>,
    /// `None` if kubelets are not simulated.
    pub(crate) kubelets: Option<&'a Kubelets>,
    /// `None` unless the strategy is a runbook.
    pub(crate) events: Option<&'a EventLog>,
}

impl<'a> ReportedState<'a> {
    /// The target version for a node pool, or for the control plane if `pool` is `None`.
    pub fn target(&self, pool: Option<PoolId>) -> Version {
        if pool.is_some() { self.target_versions.nodes } else { self.target_versions.plane }
    }
    /// Whether an instance has both its target version and the wanted node image.
    pub(crate) fn is_upgraded(&self, node: NodeId) -> bool {
        let instance = self.instance(node);
        let wants_old = matches!(self.direction, Direction::Back(_)) && instance.pool.is_some();
        instance.version == self.target(instance.pool) && self.old_images.contains(node) == wants_old
    }
    /// All instances ever launched, in launch order. Check `running` to exclude terminated ones.
    pub fn instances(&self) -> impl Iterator<Item = (NodeId, &'a Instance)> + use<'a> {
        self.instances.entries()
    }
    /// The number of instances ever launched. Their ids are consecutive from 0.
    pub fn machines(&self) -> usize {
        self.instances.len()
    }
    /// Failed instance launches that their node groups will retry.
    pub fn refused(&self) -> &'a [RefusedLaunch] {
        self.refused_launches
    }
    /// A node pool's current desired size in the cloud API. Other tools, such as an autoscaler, may have resized the
    /// pool.
    pub fn size(&self, pool: PoolId) -> u32 {
        // Cancelling a launch lowers the size even if the instance exists, and retiring that instance lowers it again.
        self.spec.pools[pool].count.saturating_add_signed(self.pool_size_deltas[pool])
    }
    /// Whether a control-plane node is a target of the API load balancer, including while it is being deregistered.
    pub fn is_balanced(&self, master: MasterId) -> bool {
        self.api_lb_target_mask & 1_u64.checked_shl(master.0).unwrap_or(0) != 0
    }
    /// The instances that a node pool would terminate, in order, if it scaled in by `count`.
    pub fn scale_in(&self, pool: PoolId, count: usize) -> Vec<NodeId> {
        crate::world::scale_in::instances_to_terminate(
            self.instances,
            pool,
            self.spec.pools[pool].group.scale_in,
            count,
        )
    }
    /// The instance with this id.
    pub fn instance(&self, node: NodeId) -> &'a Instance {
        &self.instances[node]
    }
    /// The name of an instance's Node. For a control-plane node, it can differ from the label in reports.
    pub(crate) fn node_name(&self, node: NodeId) -> &'a str {
        let instance = self.instance(node);
        self.store.layout().initial_node_by_id(instance.pool, node).map_or(&instance.label, |listed| &listed.name)
    }
    /// Whether the process runs on the control-plane nodes, which external etcd does not.
    pub(crate) fn runs_on_masters(&self, process: ControlPlaneProcess) -> bool {
        process != ControlPlaneProcess::Etcd || self.external_etcd.is_none()
    }
    /// Whether the API shows the present state of a node's static pods.
    pub(crate) fn shows_static_pods(&self, node: NodeId) -> bool {
        self.api.is_ok() && self.kubelets.is_none_or(|kubelets| kubelets.reports(node))
    }
    /// How often the pod's container has restarted during the run, if that is known.
    pub(crate) fn restarts(&self, pod: PodId) -> Option<u16> {
        self.kubelets?.restarts(pod, &self.store.pods().now(pod))
    }
    /// The instance's Node object, if it has one.
    pub fn node(&self, node: NodeId) -> Option<&'a NodeObject> {
        let object = self.store.nodes().now(node);
        object.exists.then_some(object)
    }
    /// The existing pods bound to a node.
    pub fn pods_on(&self, node: NodeId) -> &'a [PodId] {
        self.store.pods_on(node)
    }
    /// Whether the pod belongs to a DaemonSet, so that drains leave it alone. False for per-node pods whose
    /// PodDisruptionBudgets an operator manages, because drains evict those.
    pub fn is_of_daemon_set(&self, pod: PodId) -> bool {
        let app = self.store.pods().app(pod);
        self.spec.apps[app].is_daemon() && !self.store.is_evictable_daemon_set(app)
    }
    /// Fails if a webhook with `failurePolicy: Fail` matches the write, and has no Ready pod.
    pub(crate) fn admission(&self, operation: &str, resource: &str) -> Result<(), ApiError> {
        let is_served = |app| self.store.pods_behind(app).iter().any(|pod| self.store.pods().now(*pod).is_healthy());
        let down = self.spec.webhooks.iter().filter(|webhook| webhook.fails && !is_served(webhook.app));
        let mut rules = down.flat_map(|webhook| &webhook.rules);
        if rules.any(|rule| rule.matches(operation, resource)) { Err(ApiError::Webhook) } else { Ok(()) }
    }
    /// The desired number of pods of a workload.
    pub fn pods_wanted(&self, app: AppId) -> u32 {
        let workload = &self.spec.apps[app];
        if workload.controller == PodController::Unmanaged {
            // Bare pods have no controller with a desired replica count, so count their live pods instead.
            let live = |pod: &&PodId| self.store.pods().now(**pod).is_live();
            return self.store.pods_of(app).iter().filter(live).count() as u32;
        }
        if !workload.is_daemon() {
            return self.store.deployments().now(app).replicas;
        }
        let suits = |(node, machine): &(NodeId, &Instance)| {
            self.node(*node).is_some() && self.store.node_allows_workload(self.spec, app, *node, machine.pool)
        };
        self.instances().filter(suits).count() as u32
    }
    /// Returns a position in `node`'s node group at which a new node would be launched in the same zone as `node`. The
    /// position determines the zone.
    pub(crate) fn slot_in_zone_of(&self, node: NodeId) -> u32 {
        let (instance, layout) = (self.instance(node), self.store.layout());
        let is_listed = layout.initial_node_at(instance.pool, 0).is_some();
        let zone_index = || layout.launch_zones(self.spec, instance.pool).position(|zone| zone == instance.zone);
        is_listed.then(zone_index).flatten().map_or(instance.slot, |zone_index| zone_index as u32)
    }
    /// How many pods a drain of the node has to move.
    pub fn pods_to_move(&self, node: NodeId) -> usize {
        self.pods_on(node).iter().filter(|pod| !self.is_of_daemon_set(**pod)).count()
    }
    /// A pod, unless its object is gone.
    pub fn pod(&self, pod: PodId) -> Option<PodObject> {
        let object = self.store.pods().now(pod);
        (!object.gone).then_some(object)
    }
    /// Why the scheduler has found no node for a pod that is still unbound.
    pub(crate) fn why_unschedulable(&self, pod: PodId) -> Option<Unschedulable> {
        self.pod(pod).filter(|object| object.node.is_none()).and(self.schedulers)?.why_pending(pod)
    }
    /// All existing pods of workloads with a critical priority class.
    pub fn critical_pods(&self) -> impl Iterator<Item = PodId> + use<'a> {
        let store = self.store;
        self.spec
            .apps
            .entries()
            .filter(|(_, app)| app.critical)
            .flat_map(move |(app, _)| store.pods_of(app).iter().copied())
    }
    /// Whether a control-plane node's API server, controller manager and scheduler pods are all Ready.
    pub fn static_pods_ready(&self, master: MasterId) -> bool {
        let [_, server, manager, scheduler] = self.static_pods[master.index()];
        server.ready && manager.ready && scheduler.ready
    }
    /// The state of one static pod on a control-plane node.
    pub fn static_pod(&self, master: MasterId, process: ControlPlaneProcess) -> StaticPod {
        self.static_pods[master.index()][process as usize]
    }
    /// Returns the random stream for a decision of an upgrade tool or controller, such as the time of its first poll,
    /// the next node to upgrade or the duration of a command.
    pub fn draw(&self, purpose: Purpose, name: Name, ordinal: u64) -> Draw {
        self.random_source.at(purpose as u16, name, ordinal)
    }
    /// Puts node pools or workers into the order that the scenario asks for. `name` identifies each of them.
    pub(crate) fn reorder<T>(&self, items: &mut [T], name: impl Fn(&T) -> Name) {
        self.store().layout().node_order.apply(items, self.random_source, name);
    }
    /// Sorts nodes as a tool with this `order` does. The scenario's own order applies only to workers.
    pub(crate) fn sort_nodes(&self, nodes: &mut [NodeId], order: Order, are_workers: bool) {
        let stated = if are_workers { self.store().layout().node_order } else { NodeOrder::Listed };
        order.sort(nodes, stated, self.random_source, self.instances);
    }
    /// The current request metrics of a ReplicaSet's pods, or `None` if they receive no requests.
    pub(crate) fn served_by(&self, app: AppId, set: SetId) -> Option<PodRequestMetrics> {
        self.traffic.and_then(|traffic| traffic.served_by(app, set, self.spec))
    }
    /// The API object store, for reading PodDisruptionBudgets and other objects.
    pub(crate) fn store(&self) -> &'a Store {
        self.store
    }
}
