//! Deployment controller: creates a ReplicaSet for each pod template and performs rollouts between them.
//!
//! Source: `pkg/controller/deployment/deployment_controller.go`, `sync.go`, `rolling.go`, `recreate.go`.

use super::ReconcileKey;
use super::cache::{PodCache, is_terminal_phase};
use super::context::ControllerContext;
use super::rolling::{self, ReplicaCounts, RolloutStep};
use super::workqueue::Workqueue;
use crate::base::{Id, Time};
use crate::world::ids::{AppId, PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::{AppSpec, PodController, RolloutKind, RolloutSpec};
use crate::world::store::Change;

#[derive(Clone, Debug, Default)]
pub(super) struct DeploymentController {
    /// For each workload, the replica count that its ReplicaSets were last scaled for (annotation `desired-replicas`).
    last_desired_replicas: Vec<Option<u32>>,
}

/// A Deployment's observed spec and its ReplicaSets, oldest first, each as (id, template revision, `spec.replicas`).
struct ObservedDeployment {
    replicas: u32,
    template_revision: u32,
    replica_sets: Vec<(SetId, u32, u32)>,
}

impl ObservedDeployment {
    fn from_cache(app: AppId, manager: &ControllerContext<'_>, ctx: &Ctx<'_>) -> Option<ObservedDeployment> {
        let deployment = ctx.store.deployments().at(app, manager.watch_revision)?;
        let read = |set: &SetId| {
            let object = ctx.store.sets().at(*set, manager.watch_revision)?;
            Some((*set, object.template, object.replicas))
        };
        let sets = deployment.sets.iter().filter_map(read).collect();
        Some(ObservedDeployment {
            replicas: deployment.replicas,
            template_revision: deployment.template,
            replica_sets: sets,
        })
    }
}

/// Whether the Deployment controller manages this workload. False for Jobs, bare pods and workloads managed by a
/// progressive delivery tool.
fn is_managed_by_deployment_controller(app: &AppSpec) -> bool {
    !app.delivered && app.keeper == PodController::Controller
}

/// Whether the Deployment's ReplicaSets are not yet at their final sizes. Pod changes matter to the controller only
/// then.
pub(super) fn is_rolling_out(app: AppId, manager: &ControllerContext<'_>, ctx: &Ctx<'_>) -> bool {
    if !is_managed_by_deployment_controller(&ctx.spec.apps[app]) {
        return false;
    }
    let Some(deployment) = ctx.store.deployments().at(app, manager.watch_revision) else { return false };
    let replicas_of = |set: &SetId| {
        let object = ctx.store.sets().at(*set, manager.watch_revision)?;
        Some((object.template == deployment.template, object.replicas))
    };
    let mut complete = false;
    for (new, replicas) in deployment.sets.iter().filter_map(replicas_of) {
        if new {
            complete = replicas == deployment.replicas;
        } else if replicas > 0 {
            return true;
        }
    }
    !complete
}

impl DeploymentController {
    /// Runs one sync of a Deployment: creates the new ReplicaSet, or takes the next scaling or rollout step.
    pub(super) fn reconcile(
        &mut self,
        app: AppId,
        cache: &PodCache,
        queue: &mut Workqueue,
        manager: &ControllerContext<'_>,
        ctx: &mut Ctx<'_>,
    ) {
        let key = ReconcileKey::Deployment(app);
        if !is_managed_by_deployment_controller(&ctx.spec.apps[app]) {
            return;
        }
        let Some(heard) = ObservedDeployment::from_cache(app, manager, ctx) else { return };
        if ctx.spec.apps[app].rollout.kind == RolloutKind::Recreate
            && scale_down_for_recreate(app, &heard, queue, manager, ctx)
        {
            return;
        }
        if !heard.replica_sets.iter().any(|(_, template, _)| *template == heard.template_revision) {
            queue.record_write_sent(key);
            return manager.write_for_queue_key(key, Change::CreateSet { app, template: heard.template_revision }, ctx);
        }
        let (surge, unavailable) = rolling::resolve_surge_and_unavailable(&ctx.spec.apps[app].rollout, heard.replicas);
        if let Some(targets) = self.proportional_sizes(app, &heard, &ctx.spec.apps[app].rollout) {
            return scale_replica_sets(key, &heard.replica_sets, &targets, queue, manager, ctx);
        }
        let mut old = Vec::new();
        let mut new = None;
        for (set, template, spec) in &heard.replica_sets {
            let part =
                ReplicaCounts { desired: *spec, available: self.available_replicas(app, *set, cache, manager, ctx) };
            if *template == heard.template_revision {
                new = Some((*set, part));
            } else {
                old.push((*set, part));
            }
        }
        let Some((new_set, new)) = new else { return };
        let parts: Vec<ReplicaCounts> = old.iter().map(|(_, part)| *part).collect();
        match rolling::next_rollout_step(heard.replicas, surge, unavailable, new, &parts) {
            RolloutStep::ScaleNew(replicas) => {
                queue.record_write_sent(key);
                manager.write_for_queue_key(key, Change::ScaleSet { set: new_set, replicas }, ctx);
            }
            RolloutStep::ScaleOld(targets) => {
                let sets: Vec<_> = old.iter().map(|(set, part)| (*set, 0, part.desired)).collect();
                scale_replica_sets(key, &sets, &targets, queue, manager, ctx);
            }
            RolloutStep::Wait => {}
        }
    }

    /// Returns the proportionally scaled size of each ReplicaSet if `spec.replicas` changed while several are active,
    /// and `None` otherwise.
    fn proportional_sizes(
        &mut self,
        app: AppId,
        deployment: &ObservedDeployment,
        rollout: &RolloutSpec,
    ) -> Option<Vec<u32>> {
        if self.last_desired_replicas.len() <= app.index() {
            self.last_desired_replicas.resize(app.index() + 1, None);
        }
        let was = self.last_desired_replicas[app.index()].replace(deployment.replicas)?;
        let specs: Vec<u32> = deployment.replica_sets.iter().map(|(_, _, replicas)| *replicas).collect();
        let active = specs.iter().filter(|replicas| **replicas > 0).count();
        if was == deployment.replicas || active < 2 {
            return None;
        }
        // The old and new replica totals each include their own `maxSurge`, as in the `max-replicas` annotation.
        let most = |replicas| replicas + rolling::resolve_surge_and_unavailable(rollout, replicas).0;
        Some(rolling::scale_proportionally(&specs, most(was), most(deployment.replicas)))
    }

    /// Returns the number of the ReplicaSet's pods that have been Ready for at least `minReadySeconds`, and schedules a
    /// recheck for when the next pod qualifies.
    fn available_replicas(
        &self,
        app: AppId,
        set: SetId,
        cache: &PodCache,
        manager: &ControllerContext<'_>,
        ctx: &mut Ctx<'_>,
    ) -> u32 {
        let wait = ctx.spec.apps[app].rollout.min_ready;
        if wait.is_zero() {
            return cache.replica_set_counts(set).ready;
        }
        let mut available = 0;
        let mut next = Time::NEVER;
        for pod in ctx.store.pods_of(app) {
            let Some(object) = manager.cached_pod(*pod, ctx).filter(|object| object.set == set && object.is_healthy())
            else {
                continue;
            };
            let at = object.ready_since + wait;
            if at <= ctx.now {
                available += 1;
            } else {
                next = next.min(at);
            }
        }
        if next != Time::NEVER {
            let recheck = super::ControllersEvent::RolloutRecheck { master: manager.process.master, app };
            ctx.at(next, Event::Controllers(recheck));
        }
        available
    }
}

/// First phase of the Recreate strategy: scales old ReplicaSets to 0. Returns true while the rollout must wait for old
/// pods, including terminating ones. Source: `recreate.go` `rolloutRecreate`, `oldPodsRunning`.
fn scale_down_for_recreate(
    app: AppId,
    deployment: &ObservedDeployment,
    queue: &mut Workqueue,
    manager: &ControllerContext<'_>,
    ctx: &mut Ctx<'_>,
) -> bool {
    let old: Vec<_> = deployment
        .replica_sets
        .iter()
        .filter(|(_, template, _)| *template != deployment.template_revision)
        .copied()
        .collect();
    if old.iter().any(|(_, _, replicas)| *replicas > 0) {
        scale_replica_sets(ReconcileKey::Deployment(app), &old, &vec![0; old.len()], queue, manager, ctx);
        return true;
    }
    let is_old = |set: SetId| old.iter().any(|(other, ..)| *other == set);
    let runs =
        |pod: &PodId| manager.cached_pod(*pod, ctx).is_some_and(|pod| is_old(pod.set) && !is_terminal_phase(pod.phase));
    ctx.store.pods_of(app).iter().any(runs)
}

fn scale_replica_sets(
    key: ReconcileKey,
    sets: &[(SetId, u32, u32)],
    target_sizes: &[u32],
    queue: &mut Workqueue,
    manager: &ControllerContext<'_>,
    ctx: &mut Ctx<'_>,
) {
    for ((set, _, spec), target) in sets.iter().zip(target_sizes) {
        if spec != target {
            queue.record_write_sent(key);
            manager.write_for_queue_key(key, Change::ScaleSet { set: *set, replicas: *target }, ctx);
        }
    }
}
