//! The API object store: the state committed to etcd, plus recent history for watchers that lag behind.
//!
//! Watchers read it at their own watch cursor ([`VersionedObjects::at`]). Writes (this module's `apply`), upgrade tools
//! and operators use the latest state.

mod apply;
pub(crate) mod change;
mod evict;
mod health;
pub(crate) mod history;
mod local_volumes;
mod log;
pub(crate) mod objects;
pub(super) mod operators;
pub(super) mod pods;
mod revisions;
mod services;

use history::{Revision, VersionedObjects};
use local_volumes::LocalVolume;
use objects::{
    Component, DeploymentObject, LeaseObject, NodeObject, PdbObject, Phase, ReplicaSetObject, RouteObject, VolumeObject,
};
use operators::ReplicatedAppStatus;
use pods::Pods;

use std::sync::Arc;

use crate::base::{CopyOnWrite, Id, IdVec, Name};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, BudgetId, NodeId, PodId, PoolId, SetId, VolumeId, ZoneId};
use crate::world::spec::Spec;
use crate::world::spec::app::UnhealthyEviction;
use crate::world::spec::layout::{ClusterLayout, NodeLocation};
use log::ChangeLog;

/// The object that a committed write modified. Watchers are notified according to its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModifiedObject {
    /// A pod was created, bound, changed, marked for deletion or removed.
    Pod(PodId),
    /// A pod's entry in its Service's EndpointSlices changed.
    Endpoint(PodId),
    /// A Node object changed.
    Node(NodeId),
    /// A PodDisruptionBudget's status changed.
    Budget(BudgetId),
    /// A ReplicaSet changed.
    Set(SetId),
    /// A workload, its Service's selector or its leader label changed.
    Deployment(AppId),
    /// A leader-election lease changed its holder.
    Lease(Component),
    /// A volume was attached, unmounted or detached.
    Volume(VolumeId),
}

#[derive(Clone, Debug)]
struct WorkloadVolumesAndPdbs {
    stateful: bool,
    /// The id of the workload's first volume. The others have consecutive ids.
    first_volume: Option<VolumeId>,
    pdbs: Arc<[BudgetId]>,
    pods_created: u32,
}

/// All API objects of the simulated cluster.
#[derive(Clone, Debug)]
pub struct Store {
    revision: Revision,
    log: ChangeLog,
    pods: Pods,
    /// Node objects, indexed by instance.
    nodes: CopyOnWrite<VersionedObjects<NodeId, NodeObject>>,
    pdbs: VersionedObjects<BudgetId, PdbObject>,
    workload_revisions: CopyOnWrite<VersionedObjects<SetId, ReplicaSetObject>>,
    deployments: CopyOnWrite<VersionedObjects<AppId, DeploymentObject>>,
    /// The selector and traffic weights of each workload's Service.
    routes: CopyOnWrite<VersionedObjects<AppId, RouteObject>>,
    leases: [LeaseObject; 2],
    lease_revisions: [Revision; 2],
    /// Volumes are not versioned: their watchers are notified of each change and read the latest state.
    volumes: IdVec<VolumeId, VolumeObject>,
    volume_owners: CopyOnWrite<IdVec<VolumeId, AppId>>,
    local_volumes: IdVec<AppId, Vec<Option<LocalVolume>>>,
    zones: CopyOnWrite<IdVec<NodeId, ZoneId>>,
    /// The ordinal of each StatefulSet pod and the node id of each DaemonSet pod.
    pod_ordinals_or_nodes: IdVec<PodId, Option<u32>>,
    pods_by_app: IdVec<AppId, Vec<PodId>>,
    pods_by_node: IdVec<NodeId, Vec<PodId>>,
    workload_infos: IdVec<AppId, WorkloadVolumesAndPdbs>,
    unhealthy_eviction_policies: IdVec<BudgetId, UnhealthyEviction>,
    /// Eviction rules of the API server version that handles the current request.
    pdb_bypass_rules: evict::PdbBypassRules,
    /// The spec at the start, for what no command changes, such as the selectors of Services.
    spec: Arc<Spec>,
    layout: Arc<ClusterLayout>,
    /// Pods that never become Ready, in order of creation.
    unhealthy_pods: Vec<health::UnhealthyPod>,
    /// What operators have published about each replicated application.
    applications: Vec<ReplicatedAppStatus>,
    revised: revisions::Revised,
}

impl Store {
    /// Creates a store with the scenario's workloads and PodDisruptionBudgets, but no pods or nodes.
    pub fn new(spec: &Arc<Spec>) -> Store {
        let mut store = Store {
            applications: vec![ReplicatedAppStatus::default(); spec.operators.applications.len()],
            spec: Arc::clone(spec),
            layout: Arc::clone(&spec.layout),
            revised: revisions::Revised::default(),
            unhealthy_pods: Vec::new(),
            revision: Revision(1),
            log: ChangeLog::new(Revision(1)),
            pods: Pods::default(),
            nodes: CopyOnWrite::default(),
            pdbs: VersionedObjects::new(),
            workload_revisions: CopyOnWrite::default(),
            deployments: CopyOnWrite::default(),
            routes: CopyOnWrite::default(),
            leases: [LeaseObject::default(); 2],
            lease_revisions: [Revision(1); 2],
            volumes: IdVec::new(),
            volume_owners: CopyOnWrite::default(),
            local_volumes: spec.apps.iter().map(local_volumes::unprovisioned_volumes).collect(),
            zones: CopyOnWrite::default(),
            pod_ordinals_or_nodes: IdVec::new(),
            pods_by_app: IdVec::new(),
            pods_by_node: IdVec::new(),
            workload_infos: IdVec::new(),
            unhealthy_eviction_policies: IdVec::new(),
            pdb_bypass_rules: evict::PdbBypassRules::for_version(&Behaviour::of(spec.control_plane.from)),
        };
        let mut budgets_of: IdVec<AppId, Vec<BudgetId>> = spec.apps.ids().map(|_| Vec::new()).collect();
        for (index, budget) in spec.budgets.iter().enumerate() {
            budget.apps.iter().for_each(|app| budgets_of[*app].push(BudgetId::from_index(index)));
        }
        budgets_of.iter_mut().for_each(Vec::dedup);
        for (app, workload) in spec.apps.entries() {
            let name = Name::new(&workload.name);
            store.pods.add_workload(name, workload.grace);
            let set = store.add_replica_set(ReplicaSetObject { app, template: 0, replicas: workload.replicas });
            let deployment =
                DeploymentObject { replicas: workload.replicas, template: 0, sets: vec![set], stalls: false };
            store.deployments.create(deployment, Revision(1));
            store.routes.create(RouteObject::default(), Revision(1));
            store.pods_by_app.push(Vec::new());
            let pdbs = budgets_of[app].as_slice().into();
            let stateful = workload.is_stateful();
            let of_zone = workload.volume.filter(|volume| !volume.on_node);
            let count = of_zone.map_or(0, |_| if stateful { workload.replicas } else { 1 });
            let first_volume = (0..count).map(|_| store.add_volume(app)).min();
            store.workload_infos.push(WorkloadVolumesAndPdbs { stateful, first_volume, pdbs, pods_created: 0 });
        }
        for budget in &spec.budgets {
            store.pdbs.create(PdbObject::default(), Revision(1));
            store.unhealthy_eviction_policies.push(budget.unhealthy);
        }
        store
    }

    fn add_volume(&mut self, owner: AppId) -> VolumeId {
        self.volume_owners.push(owner);
        self.volumes.push(VolumeObject::default())
    }

    /// The scenario's layout, with the current labels and taints of nodes.
    pub(crate) fn layout(&self) -> &ClusterLayout {
        &self.layout
    }
    pub(crate) fn zone(&self, node: NodeId) -> ZoneId {
        self.zones[node]
    }
    pub(crate) fn node_allows_workload(&self, spec: &Spec, app: AppId, node: NodeId, pool: Option<PoolId>) -> bool {
        self.layout.node_allows_workload(spec, app, NodeLocation { node: Some(node), pool, zone: self.zones[node] })
    }
    /// The newest revision.
    pub fn revision(&self) -> Revision {
        self.revision
    }
    /// All Pod objects.
    pub fn pods(&self) -> &Pods {
        &self.pods
    }
    /// All Node objects.
    pub fn nodes(&self) -> &VersionedObjects<NodeId, NodeObject> {
        &self.nodes
    }
    /// The status of all PodDisruptionBudgets.
    pub fn budgets(&self) -> &VersionedObjects<BudgetId, PdbObject> {
        &self.pdbs
    }
    /// All ReplicaSets.
    pub fn sets(&self) -> &VersionedObjects<SetId, ReplicaSetObject> {
        &self.workload_revisions
    }
    /// All Deployments, StatefulSets and DaemonSets.
    pub fn deployments(&self) -> &VersionedObjects<AppId, DeploymentObject> {
        &self.deployments
    }
    /// The selector and traffic weights of each workload's Service.
    pub fn routes(&self) -> &VersionedObjects<AppId, RouteObject> {
        &self.routes
    }
    /// The newest ReplicaSet of a workload that its Deployment does not own, such as a canary.
    pub fn set_beside(&self, app: AppId) -> Option<SetId> {
        let own = &self.deployments.now(app).sets;
        let sets = &self.workload_revisions;
        sets.ids().rev().find(|set| sets.now(*set).app == app && !own.contains(set))
    }
    /// A leader-election lease and the revision that last changed its holder.
    pub fn lease(&self, component: Component) -> (LeaseObject, Revision) {
        (self.leases[component as usize], self.lease_revisions[component as usize])
    }
    /// A workload's existing pods, including terminating ones, in order of creation.
    pub fn pods_of(&self, app: AppId) -> &[PodId] {
        &self.pods_by_app[app]
    }
    /// The volume that a pod needs attached.
    pub fn volume_of(&self, pod: PodId) -> Option<VolumeId> {
        let first = self.workload_infos[self.pods.app(pod)].first_volume?;
        let volume = VolumeId(first.0 + self.index_of(pod).unwrap_or(0));
        self.volumes.get(volume).map(|_| volume)
    }
    /// The workload that a volume belongs to.
    pub(crate) fn volume_owner(&self, volume: VolumeId) -> AppId {
        self.volume_owners[volume]
    }
    /// The current state of a volume.
    pub fn volume(&self, volume: VolumeId) -> &VolumeObject {
        &self.volumes[volume]
    }
    /// How many volumes there are.
    pub fn volumes(&self) -> usize {
        self.volumes.len()
    }
    /// Sets the zone of a newly added node. The default is zone 0.
    pub fn set_zone(&mut self, node: NodeId, zone: ZoneId) {
        self.zones[node] = zone;
    }
    /// A StatefulSet pod's ordinal or a DaemonSet pod's node id. `None` for other pods.
    pub fn index_of(&self, pod: PodId) -> Option<u32> {
        *self.pod_ordinals_or_nodes.get(pod)?
    }
    /// The node that a DaemonSet's pod is for.
    pub fn daemon_node(&self, pod: PodId, spec: &Spec) -> Option<NodeId> {
        let app = self.pods.app(pod);
        self.index_of(pod).filter(|_| spec.apps[app].is_daemon()).map(NodeId)
    }
    /// A pod's name in reports: the workload's name followed by the StatefulSet ordinal or a sequence number.
    pub fn pod_label(&self, pod: PodId, spec: &Spec) -> String {
        let object = self.pods.now(pod);
        let app = &spec.apps[object.app];
        let number = self.index_of(pod).filter(|_| app.is_stateful()).unwrap_or(object.ordinal);
        format!("{}-{number}", app.name)
    }
    /// The existing pods bound to a node, including terminating ones.
    pub fn pods_on(&self, node: NodeId) -> &[PodId] {
        &self.pods_by_node[node]
    }
    /// The PodDisruptionBudgets that select a workload's pods.
    pub fn budgets_of(&self, app: AppId) -> &[BudgetId] {
        &self.workload_infos[app].pdbs
    }
    /// Whether the Eviction API refuses a workload's pods although their PodDisruptionBudget has more healthy ones than
    /// it needs: because several select them, or because its status cannot be computed.
    pub(crate) fn refuses_spare_pods(&self, app: AppId) -> bool {
        match *self.budgets_of(app) {
            [] => false,
            [budget] => {
                let status = self.budgets().now(budget);
                status.allowed == 0 && status.disrupted.is_empty() && status.healthy > status.desired
            }
            [_, _, ..] => true,
        }
    }
    /// Whether a watch can resume from revision `from`. If not, the watcher must relist.
    pub fn reaches_back(&self, from: Revision) -> bool {
        self.log.can_resume_from(from)
    }
    /// The objects modified after `from`, up to and including `to`, oldest first. Returns `None` if `from` is too old,
    /// in which case the watcher must relist (410 Gone).
    #[inline]
    pub fn touched(&self, from: Revision, to: Revision) -> Option<impl Iterator<Item = ModifiedObject> + '_> {
        self.reaches_back(from).then(|| self.log.changes_between(from, to))
    }

    /// The objects that the latest write modified, limited to those that fit in the change log.
    #[inline]
    pub(crate) fn objects_in_last_write(&self) -> impl Iterator<Item = ModifiedObject> + '_ {
        self.log.changes_of_latest(self.revision)
    }

    /// Pods whose endpoint changed after `from`, up to and including `to`, oldest first and possibly with duplicates.
    /// Read their endpoints at `to`. Covers the same history as `touched`.
    pub fn endpoints_touched(&self, from: Revision, to: Revision) -> impl Iterator<Item = PodId> + '_ {
        self.log.endpoint_changes_between(from, to)
    }

    /// Applies the eviction rules of this API server version to subsequent evictions.
    pub fn evicts_as(&mut self, behaviour: &Behaviour) {
        self.pdb_bypass_rules = evict::PdbBypassRules::for_version(behaviour);
    }

    /// The changes to a node and its pods after `from`, up to and including `to`, oldest first. Returns `None` only if
    /// some of those changes were dropped from the log: unrelated writes never make an open watch too old.
    pub fn touched_on(&self, node: NodeId, from: Revision, to: Revision) -> Option<Vec<ModifiedObject>> {
        self.log.node_changes_between(node, from, to)
    }

    /// Reserves an entry for an instance that may register as a Node later. An instance and its Node object have the
    /// same id.
    pub fn add_machine(&mut self, node: NodeObject) -> NodeId {
        self.pods_by_node.push(Vec::new());
        self.log.add_node();
        self.zones.push(ZoneId(0));
        self.nodes.create(node, self.revision)
    }

    /// Compacts the change log, which forces all watchers to relist.
    pub fn compact(&mut self) {
        self.log.compact(self.revision);
    }

    /// Resets a Deployment and its ReplicaSets to their state in `saved`. Newer ReplicaSets are scaled to zero.
    pub fn rewind_deployment(&mut self, app: AppId, saved: &Store) {
        let then = saved.deployments.now(app).clone();
        self.revision.0 += 1;
        let at = self.revision;
        for set in self.deployments.now(app).sets.clone() {
            let replicas = if then.sets.contains(&set) { saved.workload_revisions.now(set).replicas } else { 0 };
            self.workload_revisions.change(set, at, |object| object.replicas = replicas);
        }
        self.deployments.change(app, at, |object| *object = then);
    }

    pub(crate) fn audit(&self) {
        for &pod in self.pods_by_app.iter().flatten() {
            let object = self.pods.now(pod);
            debug_assert!(!object.gone, "a workload's index lists no removed pod");
            debug_assert_eq!(
                self.pods.is_running_and_ready(pod),
                object.phase == Phase::Running && object.is_healthy(),
                "the set of healthy pods follows every write to a pod"
            );
        }
    }

    fn add_replica_set(&mut self, set: ReplicaSetObject) -> SetId {
        self.pods.add_replica_set(set.app, self.template(set.app, set.template));
        self.workload_revisions.create(set, self.revision)
    }

    fn record_change(&mut self, modified_object: ModifiedObject) {
        use ModifiedObject::{Budget, Deployment, Endpoint, Lease, Node, Pod, Set, Volume};
        let node = match modified_object {
            Pod(pod) => self.pods.now(pod).node,
            Node(node) => Some(node),
            Volume(volume) => self.volumes[volume].attached,
            Endpoint(_) | Budget(_) | Set(_) | Deployment(_) | Lease(_) => None,
        };
        self.log.push(self.revision, modified_object, node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Time;
    use crate::world::store::change::Change;
    use crate::world::store::objects::Endpoint;
    use crate::world::testkit::small_spec;

    #[test]
    fn a_write_larger_than_the_change_log_still_reports_modified_objects() {
        let mut store = Store::new(&Arc::new(small_spec()));
        for _ in 0..=history::MAX_OLD_OBJECT_VERSIONS {
            store.apply(&Change::CreatePod { set: SetId(0) }, Time::ZERO).unwrap();
        }
        let (before, pods) = (store.revision(), store.pods().ids().map(|pod| (pod, Endpoint::Ready)).collect());
        store.apply(&Change::Endpoints { app: AppId(0), pods }, Time::ZERO).unwrap();
        assert!(store.touched(before, store.revision()).is_none(), "watchers must relist");
        assert!(matches!(store.objects_in_last_write().next(), Some(ModifiedObject::Endpoint(_))));
    }
}
