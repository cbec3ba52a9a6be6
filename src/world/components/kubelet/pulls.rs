//! Image pulls, which run one at a time on each node. The registry can be slow or down.

use super::Kubelets;
use super::faults::Registry;
use super::restart::retry_after_backoff;
use super::worker::PodWorkerStage;
use crate::base::{Name, Span};
use crate::engine::dist::Dist;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::app::{ORDINARY_WAIT, slowest};
use crate::world::spec::needs::NeedStep;

impl Kubelets {
    /// Sets the state of the image registry. A new slowdown factor does not affect pulls already in progress.
    pub(crate) fn set_registry(&mut self, registry: Registry) {
        self.registry = registry;
    }

    /// Removes a workload's image from the registry, or puts it back.
    pub(crate) fn set_image_missing(&mut self, app: AppId, missing: bool) {
        self.missing_images.retain(|other| *other != app);
        self.missing_images.extend(missing.then_some(app));
    }

    /// Returns the image registry's state for this workload. A missing image counts as the registry being down.
    fn registry_for(&self, app: AppId, ctx: &mut Ctx<'_>) -> Registry {
        let is_down = self.missing_images.contains(&app) || ctx.waits(app, NeedStep::Pull);
        if is_down { Registry::Down } else { self.registry }
    }

    fn trace_slow_pull(&self, pod: PodId, is_done: bool, ctx: &mut Ctx<'_>) {
        let usual = &ctx.spec.apps[ctx.store.pods().app(pod)].image_pull;
        if self.registry != Registry::Slower(1) || slowest(usual) > ORDINARY_WAIT {
            ctx.note(Fact::SlowPull { pod, is_done });
        }
    }

    /// Starts the pod's container if its image is on the node, and otherwise queues an image pull.
    pub(super) fn ensure_image(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let node = worker.node;
        let app = ctx.store.pods().app(pod);
        if self.is_image_present(node, app, ctx) {
            return self.start_container(pod, ctx);
        }
        if let Some(worker) = self.workers.get_mut(pod) {
            worker.enter_stage(PodWorkerStage::Pulling);
        }
        if self.workers.get(pod).is_some_and(|worker| worker.failed_pulls == 0) {
            self.trace_slow_pull(pod, false, ctx);
        }
        self.nodes[node].image_pull_queue.push_back(pod);
        if self.nodes[node].image_pull_queue.len() == 1 {
            self.start_next_pull(node, ctx);
        }
    }

    /// Starts the next queued image pull. Pulls run one at a time, because `serializeImagePulls` defaults to true in
    /// the kubelet configuration.
    fn start_next_pull(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        while let Some(pod) = self.nodes[node].image_pull_queue.front().copied() {
            let app = ctx.store.pods().app(pod);
            if !self.is_image_present(node, app, ctx) {
                let workload = &ctx.spec.apps[app];
                let name = self.nodes[node].name.with(Name::new(&workload.name));
                let ordinal = u64::from(self.nodes[node].incarnation);
                let duration = workload.image_pull.sample(&mut ctx.draw(Purpose::ImagePull, name, ordinal));
                let Registry::Slower(factor) = self.registry_for(app, ctx) else {
                    self.nodes[node].image_pull_queue.pop_front();
                    self.on_pull_failed(pod, ctx);
                    continue;
                };
                let duration = duration * u64::from(factor);
                return self.enter_stage_until(pod, PodWorkerStage::Pulling, ctx.now + duration, ctx);
            }
            self.nodes[node].image_pull_queue.pop_front();
            self.start_container(pod, ctx);
        }
    }

    /// Completes the pod's image pull, or fails it if the registry is down, and starts the next queued pull.
    pub(super) fn finish_pull(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let node = worker.node;
        if self.registry_for(ctx.store.pods().app(pod), ctx) == Registry::Down {
            self.nodes[node].image_pull_queue.pop_front();
            self.on_pull_failed(pod, ctx);
        } else {
            self.nodes[node].mark_image_cached(ctx.store.pods().app(pod));
            self.trace_slow_pull(pod, true, ctx);
        }
        self.start_next_pull(node, ctx);
    }

    pub(super) fn cancel_pull(&mut self, node: NodeId, pod: PodId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        let first = kubelet.image_pull_queue.front() == Some(&pod);
        kubelet.image_pull_queue.retain(|other| *other != pod);
        if first {
            self.start_next_pull(node, ctx);
        }
    }

    fn is_image_present(&self, node: NodeId, app: AppId, ctx: &Ctx<'_>) -> bool {
        ctx.spec.apps[app].image_pull == Dist::Fixed(Span::ZERO) || self.nodes[node].has_image(app)
    }

    /// Handles a failed image pull (ErrImagePull) by retrying with exponential backoff (ImagePullBackOff). Source:
    /// `pkg/kubelet/images/image_manager.go` EnsureImageExists. The backoff has the same bounds as the restart backoff,
    /// but already applies after the first failure.
    pub(super) fn on_pull_failed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        ctx.note(Fact::PullFailed { pod });
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.failed_pulls = worker.failed_pulls.saturating_add(1);
        let jitter_key = 1 << 32 | u64::from(worker.failed_pulls) << 8;
        let at = retry_after_backoff(pod, worker.failed_pulls, ctx.now, jitter_key, ctx);
        self.enter_stage_until(pod, PodWorkerStage::Backoff, at, ctx);
    }
}
