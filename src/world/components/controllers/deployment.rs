//! Deployment controller: creates a ReplicaSet for each pod template and performs rollouts between them.
//!
//! Source: `pkg/controller/deployment/deployment_controller.go`, `sync.go`, `rolling.go`, `recreate.go`.

use super::Key;
use super::cache::{Cache, has_ended};
use super::desk::Desk;
use super::rolling::{self, Part, Step};
use super::workqueue::Workqueue;
use crate::base::{Id, Time};
use crate::world::ids::{AppId, PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::{AppSpec, Keeper, RolloutKind, RolloutSpec};
use crate::world::store::Change;

/// The state of the Deployment controller.
#[derive(Clone, Debug, Default)]
pub(super) struct Deployments {
    /// For each workload, the replica count that its ReplicaSets were last scaled for (annotation `desired-replicas`).
    scaled_for: Vec<Option<u32>>,
}

/// A Deployment's observed spec and its ReplicaSets, oldest first, each as (id, template, `spec.replicas`).
struct Sets {
    replicas: u32,
    template: u32,
    sets: Vec<(SetId, u32, u32)>,
}

impl Sets {
    fn heard(app: AppId, desk: &Desk<'_>, ctx: &Ctx<'_>) -> Option<Sets> {
        let deployment = ctx.store.deployments().at(app, desk.cursor)?;
        let read = |set: &SetId| {
            let object = ctx.store.sets().at(*set, desk.cursor)?;
            Some((*set, object.template, object.replicas))
        };
        let sets = deployment.sets.iter().filter_map(read).collect();
        Some(Sets { replicas: deployment.replicas, template: deployment.template, sets })
    }
}

/// Whether the Deployment controller manages this workload. False for Jobs, bare pods and workloads managed by a
/// progressive delivery tool.
fn rolls_out(app: &AppSpec) -> bool {
    !app.delivered && app.keeper == Keeper::Controller
}

/// Whether the Deployment's ReplicaSets are not yet at their final sizes. Pod changes matter to the controller only
/// then.
pub(super) fn is_rolling(app: AppId, desk: &Desk<'_>, ctx: &Ctx<'_>) -> bool {
    if !rolls_out(&ctx.spec.apps[app]) {
        return false;
    }
    let Some(deployment) = ctx.store.deployments().at(app, desk.cursor) else { return false };
    let replicas_of = |set: &SetId| {
        let object = ctx.store.sets().at(*set, desk.cursor)?;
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

impl Deployments {
    /// Runs one sync of a Deployment: creates the new ReplicaSet, or takes the next scaling or rollout step.
    pub(super) fn reconcile(
        &mut self,
        app: AppId,
        cache: &Cache,
        queue: &mut Workqueue,
        desk: &Desk<'_>,
        ctx: &mut Ctx<'_>,
    ) {
        let key = Key::Deployment(app);
        if !rolls_out(&ctx.spec.apps[app]) {
            return;
        }
        let Some(heard) = Sets::heard(app, desk, ctx) else { return };
        if ctx.spec.apps[app].rollout.kind == RolloutKind::Recreate && recreates(app, &heard, queue, desk, ctx) {
            return;
        }
        if !heard.sets.iter().any(|(_, template, _)| *template == heard.template) {
            queue.sent(key);
            return desk.write(key, Change::CreateSet { app, template: heard.template }, ctx);
        }
        let fenceposts = rolling::fenceposts(&ctx.spec.apps[app].rollout, heard.replicas);
        if let Some(targets) = self.rescaled(app, &heard, &ctx.spec.apps[app].rollout) {
            return scale(key, &heard.sets, &targets, queue, desk, ctx);
        }
        let mut old = Vec::new();
        let mut new = None;
        for (set, template, spec) in &heard.sets {
            let part = Part { spec: *spec, available: self.available(app, *set, cache, desk, ctx) };
            if *template == heard.template {
                new = Some((*set, part));
            } else {
                old.push((*set, part));
            }
        }
        let Some((new_set, new)) = new else { return };
        let parts: Vec<Part> = old.iter().map(|(_, part)| *part).collect();
        match rolling::step(heard.replicas, fenceposts, new, &parts) {
            Step::New(replicas) => {
                queue.sent(key);
                desk.write(key, Change::ScaleSet { set: new_set, replicas }, ctx);
            }
            Step::Old(targets) => {
                let sets: Vec<_> = old.iter().map(|(set, part)| (*set, 0, part.spec)).collect();
                scale(key, &sets, &targets, queue, desk, ctx);
            }
            Step::Wait => {}
        }
    }

    /// Returns the proportionally scaled size of each ReplicaSet if `spec.replicas` changed while several are active,
    /// and `None` otherwise.
    fn rescaled(&mut self, app: AppId, heard: &Sets, rollout: &RolloutSpec) -> Option<Vec<u32>> {
        if self.scaled_for.len() <= app.index() {
            self.scaled_for.resize(app.index() + 1, None);
        }
        let was = self.scaled_for[app.index()].replace(heard.replicas)?;
        let specs: Vec<u32> = heard.sets.iter().map(|(_, _, replicas)| *replicas).collect();
        let active = specs.iter().filter(|replicas| **replicas > 0).count();
        if was == heard.replicas || active < 2 {
            return None;
        }
        // The old and new totals each include their own `maxSurge`, as recorded in the `max-replicas` annotation.
        let most = |replicas| replicas + rolling::fenceposts(rollout, replicas).0;
        Some(rolling::proportional(&specs, most(was), most(heard.replicas)))
    }

    /// Returns the number of the ReplicaSet's pods that have been Ready for at least `minReadySeconds`, and schedules a
    /// recheck for when the next pod qualifies.
    fn available(&self, app: AppId, set: SetId, cache: &Cache, desk: &Desk<'_>, ctx: &mut Ctx<'_>) -> u32 {
        let wait = ctx.spec.apps[app].rollout.min_ready;
        if wait.is_zero() {
            return cache.set(set).ready;
        }
        let mut available = 0;
        let mut next = Time::NEVER;
        for pod in ctx.store.pods_of(app) {
            let Some(object) = desk.pod(*pod, ctx).filter(|object| object.set == set && object.is_healthy()) else {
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
            let recheck = super::ControllersEvent::RolloutRecheck { master: desk.master, app };
            ctx.at(next, Event::Controllers(recheck));
        }
        available
    }
}

/// First phase of the Recreate strategy: scales old ReplicaSets to 0. Returns true while the rollout must wait for old
/// pods, including terminating ones. Source: `recreate.go` `rolloutRecreate`, `oldPodsRunning`.
fn recreates(app: AppId, heard: &Sets, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) -> bool {
    let old: Vec<_> = heard.sets.iter().filter(|(_, template, _)| *template != heard.template).copied().collect();
    if old.iter().any(|(_, _, replicas)| *replicas > 0) {
        scale(Key::Deployment(app), &old, &vec![0; old.len()], queue, desk, ctx);
        return true;
    }
    let is_old = |set: SetId| old.iter().any(|(other, ..)| *other == set);
    let runs = |pod: &PodId| desk.pod(*pod, ctx).is_some_and(|pod| is_old(pod.set) && !has_ended(pod.phase));
    ctx.store.pods_of(app).iter().any(runs)
}

fn scale(
    key: Key,
    sets: &[(SetId, u32, u32)],
    targets: &[u32],
    queue: &mut Workqueue,
    desk: &Desk<'_>,
    ctx: &mut Ctx<'_>,
) {
    for ((set, _, spec), target) in sets.iter().zip(targets) {
        if spec != target {
            queue.sent(key);
            desk.write(key, Change::ScaleSet { set: *set, replicas: *target }, ctx);
        }
    }
}
