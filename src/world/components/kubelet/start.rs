//! Pod startup: pod worker, sandbox, image pull (`pulls`), container.
//!
//! The order follows `pkg/kubelet/kuberuntime/kuberuntime_manager.go` (SyncPod, startContainer). The sandbox is created
//! before the image is pulled, so pods queued for an image pull already have their sandboxes.

use super::worker::{Stage, Worker};
use super::{KubeletEvent, KubeletNotice, Kubelets};
use crate::base::room::push_short;
use crate::world::ids::{NodeId, PodId, VolumeId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::Health;
use crate::world::store::PodObject;

impl Kubelets {
    /// Creates a pod worker for a newly observed pod that is bound to this node.
    pub(super) fn adopt(&mut self, node: NodeId, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let balancer = ctx.spec.apps[object.app].balancer.as_ref();
        let gated = balancer.is_some_and(|balancer| balancer.readiness_gate) && !object.ready;
        let unhealthy = ctx.store.health(pod) != Health::Ready;
        self.workers.insert(pod, Worker { gated, unhealthy, ..Worker::new(node, object, ctx.now) });
        push_short(&mut self.nodes[node].pods, pod);
        self.enter_for(pod, Stage::Waiting, ctx.spec.timings.pod_worker, Purpose::PodWorker, ctx);
    }

    /// Handles a pod that is already terminating when first observed: nothing is started, and the Pod object is removed
    /// immediately.
    pub(super) fn refuse(&mut self, node: NodeId, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let mut worker = Worker::new(node, object, ctx.now);
        worker.deleting = true;
        self.workers.insert(pod, worker);
        push_short(&mut self.nodes[node].pods, pod);
        self.done(pod, ctx);
    }

    /// Runs the pod worker's first sync: reports the ContainerCreating status (one API write) and begins creating the
    /// sandbox.
    ///
    /// Until the node's pod network is ready, only `hostNetwork` pods start (`pkg/kubelet/kubelet.go` syncPod,
    /// NetworkNotReadyErrorMsg). Other pods are retried once it is ready.
    pub(super) fn make_sandbox(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let app = &ctx.spec.apps[ctx.store.pods().app(pod)];
        if self.nodes[worker.node].leaving || ctx.store.health(pod) == Health::NotStarting {
            return;
        }
        if !self.nodes[worker.node].has_network() && !app.host_network {
            return;
        }
        if !app.host_network && !self.plugs(worker.node, ctx) {
            if let Some(worker) = self.workers.get_mut(pod) {
                worker.mark = ctx.now;
            }
            return;
        }
        // Wait for the volume to be attached. `pkg/kubelet/volumemanager` WaitForAttachAndMount retries forever, at
        // intervals of just over two minutes.
        if ctx.store.volume_of(pod).is_some_and(|volume| ctx.store.volume(volume).attached != Some(worker.node)) {
            return;
        }
        // A local volume's path no longer exists after a disk wipe, so every mount attempt fails (`pkg/volume/local`
        // SetUpAt).
        if ctx.store.local_volume(pod).is_some_and(|volume| self.nodes[worker.node].wiped >= Some(volume.made)) {
            return;
        }
        self.post(pod, ctx);
        self.enter_for(pod, Stage::Sandbox, ctx.spec.timings.sandbox, Purpose::Sandbox, ctx);
    }

    /// Resumes the startup of pods that were waiting for `volume` to be attached to the node.
    pub(super) fn volume_came(&mut self, node: NodeId, volume: VolumeId, ctx: &mut Ctx<'_>) {
        let waits = |pod: &PodId| {
            let waiting = self.workers.get(*pod).is_some_and(|worker| worker.stage == Stage::Waiting);
            waiting && ctx.store.volume_of(*pod) == Some(volume)
        };
        let waiting: Vec<PodId> = self.nodes[node].pods.iter().copied().filter(waits).collect();
        for pod in waiting {
            self.enter_for(pod, Stage::Waiting, ctx.spec.timings.pod_worker, Purpose::PodWorker, ctx);
        }
    }

    /// Records that the sandbox exists and the pod has an IP address, then proceeds to the image pull.
    pub(super) fn sandbox_made(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.sandbox = true;
        ctx.notify(Notice::Kubelet(KubeletNotice::SandboxReady(pod)));
        self.get_image(pod, ctx);
    }

    /// Begins creating the pod's container.
    pub(super) fn start_container(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.enter_for(pod, Stage::Starting, ctx.spec.timings.container_start, Purpose::ContainerStart, ctx);
    }

    /// Records that the container is running. The kubelet detects this at the next PLEG relist.
    pub(super) fn container_started(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.enter(Stage::Running);
        (worker.alive, worker.seen, worker.ready) = (true, false, false);
        worker.started = ctx.now;
        worker.forget_events();
        ctx.note(if worker.restarts > 0 { Fact::PodRestarted { pod } } else { Fact::PodStarted { pod } });
        ctx.notify(Notice::Kubelet(KubeletNotice::ContainerStarted(pod)));
        self.plugin_started(pod, ctx);
        self.starts_to_die(pod, ctx);
        self.see_later(pod, ctx);
    }

    /// Schedules a check of this pod's container state at the next PLEG relist.
    pub(super) fn see_later(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let kubelet = &self.nodes[worker.node];
        let (at, incarnation) = (kubelet.next_relist(ctx.now), kubelet.incarnation);
        ctx.at(at, Event::Kubelet(KubeletEvent::Relisted { pod, incarnation }));
    }
}
