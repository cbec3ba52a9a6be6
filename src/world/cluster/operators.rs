//! Connects replicated applications and their Kubernetes operators to the rest of the cluster, if it has any.

use crate::world::cluster::{World, ctx};
use crate::world::components::api::ApiEvent;
use crate::world::components::operators::{Operators, initial_leader_pod};
use crate::world::ids::{AppId, PodId, RequestId, WebhookId};
use crate::world::messages::fact::Fact;
use crate::world::store::ModifiedObject;
use crate::world::store::change::Change;
use crate::world::store::objects::Endpoint;
use crate::world::store::operators::ReplicatedAppStatus;

impl World {
    /// Labels the initial leader pod of each replicated application, and removes the endpoints of pods whose role their
    /// Service does not select.
    pub(super) fn label_initial_leader_pods(&mut self) {
        for index in 0..self.spec.operators.applications.len() {
            let application = &self.spec.operators.applications[index];
            let (members, leader) = (application.members.clone(), initial_leader_pod(application, &ctx!(self)));
            self.store.set_replicated_app_status(index, ReplicatedAppStatus { leader, pdb_decisions: Vec::new() });
            for app in members {
                let others = self.store.pods_of(app).iter().filter(|pod| !self.store.has_selected_role(app, **pod));
                let pods = others.map(|pod| (*pod, Endpoint::Absent)).collect();
                self.apply_initial_write(Change::Endpoints { app, pods });
            }
        }
    }

    /// Starts the Kubernetes operators of replicated applications. Called once the initial pods are serving.
    pub(super) fn start_kubernetes_operators(&mut self) {
        if !self.spec.operators.is_empty() {
            self.operators = Some(Box::new(Operators::new(&mut ctx!(self))));
            self.reconcile_all_apps();
            self.flush_effects();
        }
    }

    /// Reconciles every operator-managed replicated application, after a change to a node or to the API's availability.
    #[inline]
    pub(super) fn reconcile_all_apps(&mut self) {
        for index in 0..self.operators.as_ref().map_or(0, |operators| operators.applications.len()) {
            self.reconcile_app(index);
        }
    }

    /// Reconciles the replicated application of `member_workload`, after one of its processes changed.
    #[inline]
    pub(super) fn reconcile_app_of(&mut self, member_workload: AppId) {
        if let Some(index) = self.spec.operators.application_index.get(&member_workload) {
            self.reconcile_app(*index);
        }
    }

    #[inline(never)]
    pub(super) fn reconcile_affected_apps(&mut self) {
        use ModifiedObject::{Budget, Deployment, Endpoint, Lease, Node, Pod, Set, Volume};
        let operators = &self.spec.operators;
        let watchers = self.operators.as_ref().map_or(&[][..], |running| &running.watchers);
        let mut affected: Vec<usize> = Vec::new();
        for touched in self.store.objects_in_last_write() {
            match touched {
                Node(_) => affected.extend(watchers),
                Pod(pod) => {
                    let app = self.store.pods().app(pod);
                    let mounts_storage = |index: &usize| {
                        operators.applications[*index]
                            .node_storage
                            .as_ref()
                            .is_some_and(|it| it.mounted_by.contains(&app))
                    };
                    affected.extend(operators.application_index.get(&app));
                    affected.extend(watchers.iter().copied().filter(mounts_storage));
                }
                Endpoint(_) | Budget(_) | Set(_) | Deployment(_) | Lease(_) | Volume(_) => {}
            }
        }
        affected.into_iter().for_each(|index| self.reconcile_app(index));
    }

    /// Sends SIGTERM to a pod's process. For a member of a replicated application, the shutdown may be delayed while
    /// the member hands over its role.
    pub(super) fn terminate_pod_process(&mut self, pod: PodId) {
        let index = self.spec.operators.application_index.get(&self.store.pods().app(pod));
        let (Some(&index), Some(operators)) = (index, &mut self.operators) else {
            return self.traffic.sigterm(pod, &mut ctx!(self));
        };
        operators.applications[index].queue_pod_for_sigterm(pod);
        self.reconcile_app(index);
    }

    #[inline(never)]
    fn reconcile_app(&mut self, managed_app_index: usize) {
        let has_api = self.can_commit_writes();
        let Some(operators) = &mut self.operators else { return };
        let (application, mut ctx) = (&self.spec.operators.applications[managed_app_index], ctx!(self));
        let state = &mut operators.applications[managed_app_index];
        for pod in state.reconcile(application, has_api, &mut ctx) {
            self.traffic.sigterm(pod, &mut ctx);
        }
        for &app in &application.members {
            self.traffic.set_workload_availability(app, state.app_availability(application, app, ctx.now), &mut ctx);
        }
        let status = state.status(application, &ctx);
        operators.schedule_app_update(managed_app_index, &mut ctx);
        if has_api && self.store.replicated_app_status(application.app) != Some(&status) {
            self.changes.any = true;
            if self.store.set_replicated_app_status(managed_app_index, status) {
                self.notify_watchers_of_write();
            }
        }
        self.recheck_needs_for(self.spec.operators.applications[managed_app_index].app);
    }

    fn can_commit_writes(&self) -> bool {
        let can_commit = |master| self.api.is_ready(master) && self.has_etcd(master);
        self.control_plane.ids().any(can_commit)
    }

    /// Handles an in-cluster operator's timer: reconciles its replicated application or its reaction to evictions.
    #[inline(never)]
    pub(super) fn on_operator_timer(&mut self, timer_index: usize) {
        let has_api = self.can_commit_writes();
        let Some(operators) = &mut self.operators else { return };
        let Some(hook) = timer_index.checked_sub(operators.applications.len()) else {
            return self.reconcile_app(timer_index);
        };
        if let Some(pod) = operators.reconcile_evictions(hook, &mut ctx!(self)).filter(|_| has_api) {
            self.effects.facts.push(Fact::OperatorDeletes { pod });
            let deleted = self.commit_to_store(&Change::DeletePod { pod, grace: None });
            debug_assert!(deleted.is_ok(), "an operator deletes only pods that exist");
        }
    }

    /// Completes the admission of a write, which an eviction webhook may deny.
    #[inline(never)]
    pub(super) fn finish_request_admission(&mut self, request: RequestId) {
        let eviction = self.api.admitted_eviction(request);
        let denial = eviction
            .zip(self.operators.as_mut())
            .and_then(|((pod, failed), operators)| operators.review_eviction(pod, &failed, &mut ctx!(self)).err());
        match denial {
            Some(error) => self.api.fail_request(request, error, &mut ctx!(self)),
            None => self.api.step(ApiEvent::Admitted(request), &mut ctx!(self)),
        }
    }

    /// Returns the webhook and pod of each eviction that an admission webhook has denied so far.
    pub(crate) fn denied_evictions(&self) -> impl Iterator<Item = (WebhookId, PodId)> {
        self.operators.iter().flat_map(|operators| &operators.denied_evictions).copied()
    }
}
