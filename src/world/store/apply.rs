//! Applies API writes to the store: checks preconditions against the current state, then creates one new revision.

use super::change::{ApiError, Change, DeliveryChange};
use super::history::Revision;
use super::objects::*;
use super::{ModifiedObject, Store};
use crate::base::vec_growth::push_grow_slowly;
use crate::base::{Span, Time, Version};
use crate::world::ids::{AppId, MasterId, NodeId, PodId, SetId, VolumeId};

impl Store {
    /// Applies a committed write at `now`. A rejected write changes nothing, not even the revision.
    ///
    /// # Errors
    /// The error that the API server would return.
    pub fn apply(&mut self, change: &Change, now: Time) -> Result<Revision, ApiError> {
        let before = self.revision;
        self.revision = Revision(before.0 + 1);
        let done = self.try_apply(change, now);
        if done.is_err() {
            self.revision = before;
        }
        done.map(|()| self.revision)
    }

    fn try_apply(&mut self, change: &Change, now: Time) -> Result<(), ApiError> {
        match *change {
            Change::CreatePod { set } => self.create_pod(set, None, now),
            Change::CreatePodAt { set, index } => self.create_pod(set, Some(index), now),
            Change::Preempt { pod, .. } => self.delete_pod(pod, None, now),
            Change::AttachVolume { volume, node } => self.set_volume_attachment(volume, Some(node)),
            Change::DetachVolume { volume } => self.set_volume_attachment(volume, None),
            Change::UnmountVolume { volume } => {
                self.volumes[volume].mounted = false;
                self.record_change(ModifiedObject::Volume(volume));
                Ok(())
            }
            Change::RolloutStalls { app, stalls } => {
                self.update_deployment(app, |deployment| deployment.stalls = stalls)
            }
            Change::Bind { pod, node } => self.bind_pod(pod, node, now),
            Change::PodStatus { pod, phase, ready } => self.set_pod_status(pod, phase, ready, now),
            Change::DeletePod { pod, grace } => self.delete_pod(pod, grace, now),
            Change::RemovePod { pod } => self.remove_pod(pod),
            Change::Evict { pod, grace } => self.evict(pod, grace, now),
            Change::Endpoints { ref pods, .. } => self.set_endpoints(pods),
            Change::BudgetStatus { .. } => self.update_pdb_status(change),
            Change::CreateSet { app, template } => self.create_replica_set(app, template),
            Change::ScaleSet { set, replicas } => self.scale_replica_set(set, replicas),
            Change::Scale { app, replicas } => self.update_deployment(app, |deployment| deployment.replicas = replicas),
            Change::NewTemplate { app } => {
                let number = self.copy_template(app);
                self.update_deployment(app, |deployment| deployment.set_template(number))
            }
            Change::Deliver { app, delivery } => self.apply_progressive_delivery(app, delivery),
            Change::Lease { component, holder, known } => self.set_lease_holder(component, holder, known),
            // A node Lease renewal changes no stored object, because renewal times are tracked separately.
            Change::Renew { .. } => Ok(()),
            Change::RegisterNode { node, version } => {
                self.nodes.change(node, self.revision, |object| object.register(version, now));
                self.record_change(ModifiedObject::Node(node));
                Ok(())
            }
            Change::NodeStatus { node, ready } => self.update_node(node, |object| object.set_ready(ready, now)),
            Change::NodeTaints { node, no_schedule, no_execute } => self.update_node(node, |object| {
                object.no_schedule = no_schedule;
                object.no_execute = no_execute.then(|| object.no_execute.unwrap_or(now));
            }),
            Change::Cordon { node, unschedulable } => {
                self.update_node(node, |object| object.unschedulable = unschedulable)
            }
            Change::PreferNoSchedule { node, tainted } => {
                self.update_node(node, |object| object.prefer_no_schedule = tainted)
            }
            Change::ExcludeFromBalancers { node, excluded } => {
                self.update_node(node, |object| object.excluded_from_balancers = excluded)
            }
            Change::OutOfService { node, tainted } => self.update_node(node, |object| object.out_of_service = tainted),
            Change::DeleteNode { node } => self.update_node(node, |object| object.exists = false),
        }
    }

    fn update_deployment(&mut self, app: AppId, change: impl FnOnce(&mut DeploymentObject)) -> Result<(), ApiError> {
        self.deployments.change(app, self.revision, change);
        self.record_change(ModifiedObject::Deployment(app));
        Ok(())
    }

    /// Creates a pod. StatefulSet pod names are unique, so reusing an ordinal fails (AlreadyExists) until the old Pod
    /// object is removed.
    fn create_pod(&mut self, set: SetId, index: Option<u32>, now: Time) -> Result<(), ApiError> {
        let app = self.workload_revisions.now(set).app;
        if self.workload_infos[app].stateful && self.pods_by_app[app].iter().any(|pod| self.index_of(*pod) == index) {
            return Err(ApiError::Conflict);
        }
        if self.exceeded_quota(app).is_some() {
            return Err(ApiError::Forbidden);
        }
        let workload = &mut self.workload_infos[app];
        let ordinal = workload.pods_created;
        workload.pods_created += 1;
        let id = self.pods.create_pod(set, ordinal, now, self.revision);
        *self.pod_ordinals_or_nodes.entry(id, None) = index;
        self.pods_by_app[app].push(id);
        self.inherit_predecessor_health(id, app, index);
        self.record_change(ModifiedObject::Pod(id));
        Ok(())
    }

    #[inline(always)]
    pub(super) fn existing_pod(&self, pod: PodId) -> Result<PodObject, ApiError> {
        let object = self.pods.now(pod);
        if object.gone { Err(ApiError::NotFound) } else { Ok(object) }
    }

    /// Binds a pod to a node. Fails if the pod is already bound or is terminating.
    fn bind_pod(&mut self, pod: PodId, node: NodeId, now: Time) -> Result<(), ApiError> {
        let object = self.existing_pod(pod)?;
        if object.node.is_some() || object.deleting.is_some() {
            return Err(ApiError::Conflict);
        }
        self.update_pod(pod, |pod| pod.node = Some(node));
        push_grow_slowly(&mut self.pods_by_node[node], pod);
        self.provision_local_volume(pod, node, now);
        if let Some(volume) = self.volume_of(pod).filter(|_| self.spec.apps[object.app].has_zonal_volume()) {
            let zone = self.zones[node];
            self.volumes[volume].zone.get_or_insert(zone);
        }
        Ok(())
    }

    fn set_pod_status(&mut self, pod: PodId, phase: Phase, ready: bool, now: Time) -> Result<(), ApiError> {
        let object = self.existing_pod(pod)?;
        if phase == Phase::Succeeded && object.is_live() && self.spec.apps[object.app].task_time.is_some() {
            return self.complete_pod(pod, object);
        }
        self.update_pod(pod, |pod| {
            pod.phase = phase;
            if pod.ready != ready {
                pod.ready = ready;
                pod.ready_since = now;
            }
        });
        Ok(())
    }

    /// Removes the finished pod of a Job, which then needs one pod less. A real one stays, but delays no drain.
    fn complete_pod(&mut self, pod: PodId, object: PodObject) -> Result<(), ApiError> {
        self.remove_pod_in(pod, Phase::Succeeded)?;
        // A pod can finish after its Job was scaled to zero, before the controller has deleted it.
        let replicas = self.workload_revisions.now(object.set).replicas.saturating_sub(1);
        self.scale_replica_set(object.set, replicas)?;
        self.update_deployment(object.app, |job| job.replicas = replicas)
    }

    /// Deletes a pod gracefully. Removes it immediately if it is unbound or finished, or if the grace period is zero
    /// (`kubectl delete --force`). A later request can only shorten the grace period. Source: apiserver
    /// `pkg/registry/rest/delete.go` BeforeDelete.
    pub(super) fn delete_pod(&mut self, pod: PodId, grace: Option<Span>, now: Time) -> Result<(), ApiError> {
        let object = self.existing_pod(pod)?;
        let ended = matches!(object.phase, Phase::Succeeded | Phase::Failed);
        if object.node.is_none() || ended || grace.unwrap_or(object.grace).is_zero() {
            return self.remove_pod(pod);
        }
        self.update_pod(pod, |pod| {
            if let Some(grace) = grace {
                pod.grace = if pod.deleting.is_some() { pod.grace.min(grace) } else { grace };
            }
            pod.deleting = pod.deleting.or(Some(now));
        });
        Ok(())
    }

    fn remove_pod(&mut self, pod: PodId) -> Result<(), ApiError> {
        self.remove_pod_in(pod, self.pods.now(pod).phase)
    }

    fn remove_pod_in(&mut self, pod: PodId, phase: Phase) -> Result<(), ApiError> {
        let object = self.existing_pod(pod)?;
        let (app, node) = (object.app, object.node);
        debug_assert!(
            self.pods_by_app[app].binary_search(&pod).is_ok(),
            "a workload's index lists its existing pods in the order of their ids"
        );
        if let Ok(at) = self.pods_by_app[app].binary_search(&pod) {
            self.pods_by_app[app].remove(at);
        }
        if let Some(node) = node {
            let on_node = &mut self.pods_by_node[node];
            debug_assert!(on_node.contains(&pod), "a node's index lists a pod from its binding until its removal");
            on_node.retain(|other| *other != pod);
            // Free the allocation: a drained node is usually never used again.
            if on_node.is_empty() {
                *on_node = Vec::new();
            }
        }
        self.update_pod(pod, |pod| {
            pod.phase = phase;
            pod.gone = true;
            pod.ready = false;
        });
        Ok(())
    }

    pub(super) fn update_pod(&mut self, pod: PodId, change: impl FnOnce(&mut PodObject)) {
        self.pods.update_pod(pod, self.revision, change);
        self.record_change(ModifiedObject::Pod(pod));
    }

    fn set_endpoints(&mut self, pods: &[(PodId, Endpoint)]) -> Result<(), ApiError> {
        for (pod, endpoint) in pods {
            self.pods.set_endpoint(*pod, self.revision, *endpoint);
            self.record_change(ModifiedObject::Endpoint(*pod));
        }
        Ok(())
    }

    fn create_replica_set(&mut self, app: AppId, template: u32) -> Result<(), ApiError> {
        let exists =
            self.deployments.now(app).sets.iter().any(|set| self.workload_revisions.now(*set).template == template);
        if exists {
            return Err(ApiError::Conflict);
        }
        let set = self.add_replica_set(ReplicaSetObject { app, template, replicas: 0 });
        self.deployments.change(app, self.revision, |deployment| deployment.sets.push(set));
        self.record_change(ModifiedObject::Set(set));
        self.record_change(ModifiedObject::Deployment(app));
        Ok(())
    }

    fn scale_replica_set(&mut self, set: SetId, replicas: u32) -> Result<(), ApiError> {
        self.workload_revisions.change(set, self.revision, |set| set.replicas = replicas);
        self.record_change(ModifiedObject::Set(set));
        Ok(())
    }

    fn apply_progressive_delivery(&mut self, app: AppId, delivery: DeliveryChange) -> Result<(), ApiError> {
        let at = self.revision;
        match delivery {
            DeliveryChange::Create { template } => {
                let set = self.add_replica_set(ReplicaSetObject { app, template, replicas: 0 });
                self.record_change(ModifiedObject::Set(set));
            }
            DeliveryChange::Scale { set, replicas } => return self.scale_replica_set(set, replicas),
            DeliveryChange::Select(selected) => {
                self.routes.change(app, at, |route| route.selected = selected);
                self.record_change(ModifiedObject::Deployment(app));
            }
            DeliveryChange::Weigh { set, percent } => {
                self.routes.change(app, at, |route| route.weight = Some((set, percent)));
                // Report each of the workload's endpoints as changed, so that proxies also pick up the new traffic
                // weights.
                for pod in self.pods_by_app[app].clone() {
                    self.record_change(ModifiedObject::Endpoint(pod));
                }
            }
        }
        Ok(())
    }

    /// Attaches a volume to `node`, or detaches it if `node` is `None`. Volumes are ReadWriteOnce, so a second node
    /// gets a conflict.
    fn set_volume_attachment(&mut self, volume: VolumeId, node: Option<NodeId>) -> Result<(), ApiError> {
        let object = &mut self.volumes[volume];
        if node.is_some() && object.attached.is_some_and(|other| Some(other) != node) {
            return Err(ApiError::Conflict);
        }
        (object.attached, object.mounted) = (node, node.is_some());
        self.record_change(ModifiedObject::Volume(volume));
        Ok(())
    }

    fn set_lease_holder(
        &mut self,
        component: Component,
        holder: Option<(MasterId, u32)>,
        expected_revision: Revision,
    ) -> Result<(), ApiError> {
        if self.lease_revisions[component as usize] != expected_revision {
            return Err(ApiError::Conflict);
        }
        self.leases[component as usize].holder = holder;
        self.lease_revisions[component as usize] = self.revision;
        self.record_change(ModifiedObject::Lease(component));
        Ok(())
    }

    /// Modifies a Node object. Fails with `NotFound` if it does not exist.
    fn update_node(&mut self, node: NodeId, change: impl FnOnce(&mut NodeObject)) -> Result<(), ApiError> {
        if !self.nodes.now(node).exists {
            return Err(ApiError::NotFound);
        }
        self.nodes.change(node, self.revision, change);
        self.record_change(ModifiedObject::Node(node));
        Ok(())
    }
}

impl DeploymentObject {
    pub(super) fn set_template(&mut self, number: u32) {
        self.template = number;
        self.stalls = false;
    }
}

impl NodeObject {
    /// The placeholder for an instance whose kubelet has not registered a Node object yet.
    pub fn unregistered() -> NodeObject {
        NodeObject {
            exists: false,
            ready: NodeReady::False,
            ready_since: Time::ZERO,
            unschedulable: false,
            no_schedule: true,
            no_execute: None,
            prefer_no_schedule: false,
            excluded_from_balancers: false,
            out_of_service: false,
            version: Version::default(),
            registered: Time::ZERO,
        }
    }

    /// Records a kubelet's registration, which creates the Node object or reuses an existing one.
    fn register(&mut self, version: Version, now: Time) {
        if !self.exists {
            *self = NodeObject { exists: true, ready_since: now, ..NodeObject::unregistered() };
        }
        (self.version, self.registered) = (version, now);
    }

    fn set_ready(&mut self, ready: NodeReady, now: Time) {
        if self.ready != ready {
            (self.ready, self.ready_since) = (ready, now);
        }
    }
}
