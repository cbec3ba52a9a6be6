//! Pods that wait to start or to stop until a workload that they need serves.

use super::{KubeletEvent, Kubelets};
use crate::world::ids::PodId;
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::needs::NeedStep;

impl Kubelets {
    /// Leaves the pod in its present stage, whose end [`Kubelets::resume_pods`] repeats.
    pub(super) fn suspend(&mut self, pod: PodId, step: NeedStep) {
        if let Some(worker) = self.workers.get(pod) {
            self.suspended.insert(pod, (step, worker.generation));
        }
    }

    /// Resumes the pods whose needs are met now.
    pub(crate) fn resume_pods(&mut self, ctx: &mut Ctx<'_>) {
        for (pod, (step, generation)) in std::mem::take(&mut self.suspended) {
            let is_current = self.workers.get(pod).is_some_and(|worker| worker.generation == generation);
            if is_current && ctx.waits(ctx.store.pods().app(pod), step) {
                self.suspended.insert(pod, (step, generation));
            } else if is_current {
                ctx.at(ctx.now, Event::Kubelet(KubeletEvent::Worker { pod, generation }));
            }
        }
    }
}
