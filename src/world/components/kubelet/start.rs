//! Pod startup: pod worker, sandbox, image pull (`pulls`), container.
//!
//! The order follows `pkg/kubelet/kuberuntime/kuberuntime_manager.go` (SyncPod, startContainer). The sandbox is created
//! before the image is pulled, so pods queued for an image pull already have their sandboxes.

use super::worker::{PodWorker, PodWorkerStage};
use super::{KubeletEvent, KubeletNotice, Kubelets};
use crate::base::Span;
use crate::base::vec_growth::push_grow_slowly;
use crate::world::ids::{NodeId, PodId, VolumeId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::layout::PodHealth;
use crate::world::spec::needs::NeedStep;
use crate::world::store::objects::PodObject;

impl Kubelets {
    pub(super) fn create_pod_worker(&mut self, node: NodeId, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let balancer = ctx.spec.apps[object.app].balancer.as_ref();
        let mut worker = PodWorker::new(node, object, ctx.now);
        worker.blocked_by_readiness_gate = balancer.is_some_and(|balancer| balancer.readiness_gate) && !object.ready;
        worker.never_ready = ctx.store.pod_health(pod) != PodHealth::Ready;
        self.workers.insert(pod, worker);
        push_grow_slowly(&mut self.nodes[node].pods, pod);
        self.enter_sync_stage(pod, PodWorkerStage::Waiting { cni_failed_at: None }, ctx);
    }

    /// Handles a pod that is already terminating when first observed: nothing is started, and the Pod object is removed
    /// immediately.
    pub(super) fn discard_terminating_pod(&mut self, node: NodeId, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let mut worker = PodWorker::new(node, object, ctx.now);
        worker.deleting = true;
        self.workers.insert(pod, worker);
        push_grow_slowly(&mut self.nodes[node].pods, pod);
        self.finish_unstarted_pod(pod, ctx);
    }

    /// Runs the pod worker's first sync: reports the ContainerCreating status (one API write) and begins creating the
    /// sandbox.
    ///
    /// Until the node's pod network is ready, only `hostNetwork` pods start (`pkg/kubelet/kubelet.go` syncPod,
    /// NetworkNotReadyErrorMsg). Other pods are retried once it is ready.
    pub(super) fn create_sandbox(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let app = ctx.settings(pod);
        if self.nodes[worker.node].shutting_down || ctx.store.pod_health(pod) == PodHealth::NotStarting {
            return;
        }
        if !self.nodes[worker.node].pod_network_ready && !app.host_network {
            return;
        }
        if !app.host_network && !self.is_cni_available(worker.node, ctx) {
            if let Some(worker) = self.workers.get_mut(pod)
                && let PodWorkerStage::Waiting { cni_failed_at } = &mut worker.stage
            {
                *cni_failed_at = Some(ctx.now);
            }
            return;
        }
        // A pod cannot start until its volume is attached to the node. `pkg/kubelet/volumemanager`
        // WaitForAttachAndMount retries forever, at intervals of just over two minutes.
        if ctx.store.volume_of(pod).is_some_and(|volume| ctx.store.volume(volume).attached != Some(worker.node)) {
            return;
        }
        // A pod cannot start if the node's disk was wiped after its local volume was created, because the volume's path
        // no longer exists (`pkg/volume/local` SetUpAt).
        if ctx.store.local_volume(pod).is_some_and(|volume| self.nodes[worker.node].disk_wiped_at >= Some(volume.made))
        {
            return;
        }
        self.send_pod_status(pod, ctx);
        self.enter_timed_stage(pod, PodWorkerStage::CreatingSandbox, ctx.spec.timings.sandbox, Purpose::Sandbox, ctx);
    }

    /// Resumes the startup of pods that were waiting for `volume` to be attached to the node.
    pub(super) fn on_volume_attached(&mut self, node: NodeId, volume: VolumeId, ctx: &mut Ctx<'_>) {
        let store = ctx.store;
        self.retry_waiting_pods(node, |pod| store.volume_of(pod) == Some(volume), ctx);
    }

    /// Schedules another attempt to create the sandbox of each pod on the node that is waiting to create one and passes
    /// `filter`.
    pub(super) fn retry_waiting_pods(&mut self, node: NodeId, filter: impl Fn(PodId) -> bool, ctx: &mut Ctx<'_>) {
        for pod in self.nodes[node].pods.clone() {
            let Some(worker) = self.workers.get(pod) else { continue };
            if matches!(worker.stage, PodWorkerStage::Waiting { .. }) && filter(pod) {
                self.enter_sync_stage(pod, worker.stage, ctx);
            }
        }
    }

    /// Records that the sandbox exists and the pod has an IP address, then proceeds to the image pull.
    pub(super) fn on_sandbox_created(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.has_sandbox = true;
        ctx.notify(Notice::Kubelet(KubeletNotice::SandboxReady(pod)));
        self.ensure_image(pod, ctx);
    }

    pub(super) fn start_container(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let app = ctx.store.pods().app(pod);
        if ctx.spec.needs.always_pulls(app) && ctx.waits(app, NeedStep::Pull) {
            return self.on_pull_failed(pod, ctx);
        }
        if ctx.waits(app, NeedStep::Start) {
            if let Some(worker) = self.workers.get_mut(pod) {
                worker.enter_stage(PodWorkerStage::Backoff);
            }
            return self.suspend(pod, NeedStep::Start);
        }
        let duration = ctx.spec.timings.container_start;
        let Some(duration) = self.sample_duration(pod, duration, Purpose::ContainerStart, ctx) else { return };
        // The kubelet starts one container after another.
        let containers = ctx.settings(pod).containers.len().max(1) as u64;
        let started = ctx.now + self.init_duration(pod, ctx) + duration * containers;
        self.enter_stage_until(pod, PodWorkerStage::Starting, started, ctx);
    }

    /// Records that the container is running. The kubelet detects this at the next PLEG relist.
    pub(super) fn on_container_started(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.enter_stage(PodWorkerStage::Running);
        (worker.process_running, worker.seen_by_pleg, worker.ready) = (true, false, false);
        worker.started_at = ctx.now;
        worker.cancel_pending_events();
        ctx.note(if worker.restarts > 0 { Fact::PodRestarted { pod } } else { Fact::PodStarted { pod } });
        ctx.notify(Notice::Kubelet(KubeletNotice::ContainerStarted(pod)));
        self.on_cni_started(pod, ctx);
        self.schedule_crash(pod, ctx);
        self.begin_job(pod, Span::ZERO, ctx);
        self.schedule_pleg_check(pod, ctx);
    }

    /// Schedules a check of this pod's container state at the next PLEG relist.
    pub(super) fn schedule_pleg_check(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let kubelet = &self.nodes[worker.node];
        let (at, incarnation) = (kubelet.next_pleg_relist(ctx.now), kubelet.incarnation);
        ctx.at(at, Event::Kubelet(KubeletEvent::Relisted { pod, incarnation }));
    }
}
