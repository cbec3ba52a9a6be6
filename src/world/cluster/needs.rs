//! Follows whether the workloads that others need can serve, and tells those others.

use crate::base::Collect;
use crate::world::cluster::{World, ctx};
use crate::world::ids::{AppId, PodId};
use crate::world::messages::fact::Fact;
use crate::world::spec::needs::NeedStep;
use crate::world::store::objects::Endpoint;
use crate::world::tables::serving::Lack;

impl World {
    /// Reacts to a change of the workload's pods or endpoints.
    #[inline]
    pub(super) fn recheck_needs_for(&mut self, app: AppId) {
        if self.spec.needs.watched().iter().any(|target| self.providers(*target).any(|own| own == app)) {
            self.recheck_needs();
        }
    }

    #[inline(never)]
    pub(super) fn recheck_needs(&mut self) {
        let lacks = self.find_lacks();
        if lacks == self.serving.lacks {
            return;
        }
        let spec = self.spec.clone();
        let is_among = |lacks: &[Lack], app| lacks.iter().any(|lack| lack.target == app);
        for &app in spec.needs.watched() {
            let serves = !is_among(&lacks, app);
            if serves == is_among(&self.serving.lacks, app) {
                self.effects.facts.push(Fact::AppServes { app, serves });
            }
        }
        // The requests so far are counted first, and so are blamed on what was lacking until now.
        let failing = spec.needs.with_step(NeedStep::Serve).filter(|need| is_among(&lacks, need.target));
        let failing = failing.map(|need| need.app).collect_set();
        self.traffic.set_failing(failing, &mut ctx!(self));
        self.serving.lacks = lacks;
        self.kubelets.resume_pods(&mut ctx!(self));
        self.reconcile_all_apps();
    }

    fn find_lacks(&self) -> Vec<Lack> {
        let needs = &self.spec.needs;
        let stopped = needs.watched().iter().filter(|app| !self.has_serving_pod(**app));
        let mut lacks = stopped.map(|&target| Lack { target, cause: target }).collect_vec();
        let mut next = 0;
        while let Some(&Lack { target: lacking, cause }) = lacks.get(next) {
            for &target in needs.watched() {
                let is_new = lacks.iter().all(|lack| lack.target != target);
                if is_new && needs.targets(target, NeedStep::Serve).any(|needed| needed == lacking) {
                    lacks.push(Lack { target, cause });
                }
            }
            next += 1;
        }
        lacks
    }

    /// The workloads whose pods can stand in for those of `target`.
    fn providers(&self, target: AppId) -> impl Iterator<Item = AppId> {
        let application = self.spec.operators.replicated_app_of(target);
        self.spec.backends(target).chain(application.into_iter().flat_map(|it| it.workloads()))
    }

    fn has_serving_pod(&self, target: AppId) -> bool {
        let index = self.spec.operators.application_index.get(&target);
        let application = index.zip(self.operators.as_ref()).map(|(index, running)| &running.applications[*index]);
        let serves = |pod: &PodId| {
            let is_reachable = self.store.pods().now(*pod).node.is_some_and(|node| self.net.reaches(node));
            is_reachable && self.serving.answers(*pod) && self.store.pods().endpoint(*pod) != Endpoint::Absent
        };
        let mut pods = self.providers(target).flat_map(|app| self.store.pods_of(app));
        pods.any(serves) && application.is_none_or(|it| !it.is_interrupted())
    }
}
