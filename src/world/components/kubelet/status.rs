//! Pod status updates to the API server: sent immediately on a change, and retried in the status manager's periodic
//! sync.

use super::registration::NODE_STATUS_TAG;
use super::worker::PodWorkerStage;
use super::{KubeletEvent, Kubelets};
use crate::base::Id;
use crate::world::ids::{NodeId, PodId, VolumeId};
use crate::world::messages::effects::{Ctx, ReplyPolicy, ReplyTo};
use crate::world::messages::event::Event;
use crate::world::store::change::Change;
use crate::world::store::objects::{Phase, PodObject};

impl Kubelets {
    /// Handles a PLEG relist that finds the pod's container started or exited, and reports the new status.
    pub(super) fn on_pleg_relist(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if worker.sandbox_dead && worker.stage == PodWorkerStage::Running {
            return self.replace_sandbox(pod, ctx);
        }
        if !worker.process_running {
            (worker.seen_by_pleg, worker.ready) = (false, false);
            return self.send_status_if_changed(pod, ctx);
        }
        if worker.stage == PodWorkerStage::Running && !worker.seen_by_pleg {
            (worker.seen_by_pleg, worker.reached_running) = (true, true);
            self.begin_probes(pod, ctx);
            self.send_status_if_changed(pod, ctx);
        }
    }

    /// Sends the pod's status if it differs from the last one sent (the status manager's immediate channel,
    /// `pkg/kubelet/status/status_manager.go`).
    pub(super) fn send_status_if_changed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        if self.workers.get(pod).is_some_and(|worker| worker.last_sent_status != worker.status_to_report()) {
            self.send_pod_status(pod, ctx);
        }
    }

    /// Sends the pod's status to the API server, or marks it as pending if API writes currently fail.
    pub(super) fn send_pod_status(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod).filter(|worker| !worker.object_removed) else { return };
        // The status manager first gets the Pod object, and keeps the conditions that it does not own (`mergePodStatus`).
        if worker.blocked_by_readiness_gate && self.nodes[worker.node].has_api_access {
            let object = ctx.store.pods().now(pod);
            worker.blocked_by_readiness_gate = !worker.has_passed_gate(&object);
        }
        let (node, (phase, ready)) = (worker.node, worker.status_to_report());
        worker.last_sent_status = (phase, ready);
        worker.status_confirmed = false;
        worker.status_needs_resend = !self.nodes[node].has_api_access;
        if !worker.status_needs_resend {
            let reply = ReplyPolicy::OnFailure(ReplyTo::Kubelet { node, token: pod.0 });
            ctx.write(self.nodes[node].client, Change::PodStatus { pod, phase, ready }, reply);
        }
    }

    pub(crate) fn last_sent_status(&self, pod: PodId) -> Option<(Phase, bool)> {
        Some(self.workers.get(pod)?.last_sent_status)
    }

    pub(super) fn delete_pod_object(&mut self, node: NodeId, pod: PodId, ctx: &mut Ctx<'_>) {
        if !self.nodes[node].has_api_access {
            return self.schedule_status_sync(node, ctx);
        }
        let reply = ReplyPolicy::OnFailure(ReplyTo::Kubelet { node, token: pod.0 });
        ctx.write(self.nodes[node].client, Change::RemovePod { pod }, reply);
    }

    /// Compares the observed pod status with the last one sent. If another client changed it (the node lifecycle
    /// controller marks all pods of a lost node not Ready), the next periodic sync corrects it (`needsReconcile` of the
    /// status manager).
    pub(super) fn check_observed_pod_status(&mut self, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod).filter(|_| !object.gone) else { return };
        if worker.blocked_by_readiness_gate && worker.has_passed_gate(object) {
            return self.on_readiness_gate_met(pod, object, ctx);
        }
        if (object.phase, object.ready) != worker.last_sent_status {
            if worker.status_confirmed {
                self.schedule_status_sync(worker.node, ctx);
            }
        } else if !worker.status_confirmed
            && let Some(worker) = self.workers.get_mut(pod)
        {
            worker.status_confirmed = true;
            self.workers.compact_if_idle(pod, ctx.settings(pod), ctx.now);
        }
    }

    /// Records that the pod's readiness gate has been satisfied and the Pod object is now Ready.
    fn on_readiness_gate_met(&mut self, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        (worker.blocked_by_readiness_gate, worker.last_sent_status, worker.status_confirmed) =
            (false, (object.phase, object.ready), true);
        self.send_status_if_changed(pod, ctx);
        self.workers.compact_if_idle(pod, ctx.settings(pod), ctx.now);
    }

    /// Schedules the status manager's next periodic sync, unless it is already scheduled or the kubelet cannot write to
    /// the API server.
    pub(super) fn schedule_status_sync(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.is_initialized()
            && kubelet.has_api_access
            && !std::mem::replace(&mut kubelet.status_sync_scheduled, true)
        {
            let (at, incarnation) = (kubelet.next_status_sync(ctx.now), kubelet.incarnation);
            ctx.at(at, Event::Kubelet(KubeletEvent::StatusTick { node, incarnation }));
        }
    }

    /// Removes volumes that no pod uses any longer from the Node's `volumesInUse`, which allows them to be detached.
    /// Source: `pkg/kubelet/nodestatus/setters.go` VolumesInUse.
    fn release_unused_volumes(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let any_uses = |pods: &[PodId], volume| pods.iter().any(|pod| ctx.store.volume_of(*pod) == Some(volume));
        let volumes = (0..ctx.store.volumes()).map(VolumeId::from_index);
        let is_unused = |volume: &VolumeId| {
            let object = ctx.store.volume(*volume);
            let in_use = || any_uses(&self.nodes[node].pods, *volume) || any_uses(ctx.store.pods_on(node), *volume);
            object.attached == Some(node) && object.mounted && !in_use()
        };
        for volume in volumes.filter(is_unused).collect::<Vec<_>>() {
            let reply = ReplyPolicy::OnFailure(ReplyTo::Kubelet { node, token: NODE_STATUS_TAG });
            ctx.write(self.nodes[node].client, Change::UnmountVolume { volume }, reply);
        }
    }

    /// Runs the status manager's periodic sync: sends statuses that the API server lacks, and removes the Pod objects
    /// of fully terminated pods.
    pub(super) fn sync_pod_statuses(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.nodes[node].status_sync_scheduled = false;
        if !self.nodes[node].has_api_access {
            return;
        }
        self.reconcile_node_status(node, ctx);
        if !self.nodes[node].has_listed_pods() {
            return;
        }
        self.release_unused_volumes(node, ctx);
        let at = ctx.cursor(self.nodes[node].client);
        for pod in self.nodes[node].pods.clone() {
            let Some(worker) = self.workers.get(pod) else { continue };
            let differs = ctx.store.pods().at(pod, at).is_some_and(|object| {
                !object.gone && worker.status_confirmed && (object.phase, object.ready) != worker.last_sent_status
            });
            if worker.stage == PodWorkerStage::Done {
                self.delete_pod_object(node, pod, ctx);
            } else if worker.status_needs_resend || differs {
                self.send_pod_status(pod, ctx);
            }
        }
    }
}
