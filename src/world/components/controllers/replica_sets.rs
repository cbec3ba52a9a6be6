//! ReplicaSet controller: keeps the number of active pods at `spec.replicas`. It waits to observe its own creations and
//! deletions (expectations) before it syncs again.
//!
//! Source: `pkg/controller/replicaset/replica_set.go` `manageReplicas`, `slowStartBatch`; expectations:
//! `pkg/controller/controller_utils.go`.
//!
//! The same code manages the pods of a Job, with the Job controller's backoff after each pod failure. A pod that is
//! being deleted counts as failed (`pkg/controller/job/job_controller.go` `isPodFailed`, `backoff_utils.go`). Not
//! modelled: `backoffLimit`, after which a Job fails.

use super::cache::{Cache, Mark};
use super::desk::Desk;
use super::victims;
use super::workqueue::{Settled, Workqueue};
use super::{ControllersEvent, Key};
use crate::base::{Id, Span, Time};
use crate::world::ids::{PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::{Keeper, WorkloadKind};
use crate::world::store::Change;

/// Maximum number of pods that one sync creates or deletes. Source: `replica_set.go` `BurstReplicas`.
const BURST: u32 = 500;
/// Size of the first batch of pod creations. Each successful batch doubles the size of the next.
/// Source: `controller_utils.go` `SlowStartInitialBatchSize`.
const FIRST_BATCH: u32 = 1;
/// Initial and maximum backoff of a Job after a pod failure. The backoff doubles with each failure.
/// Source: `job_controller.go` DefaultJobPodFailureBackOff, MaxJobPodFailureBackOff.
const JOB_PAUSE: (Span, Span) = (Span::secs(10), Span::mins(10));

/// The controller's expectations and pending work for one ReplicaSet.
#[derive(Clone, Debug, Default)]
struct Work {
    /// Number of pod creations that the watch has not confirmed yet.
    creations: u32,
    /// Pods whose deletion the watch has not confirmed yet.
    deletions: Vec<PodId>,
    /// Number of pod creations in this sync that have not been sent yet. `batch` is the size of the next batch.
    to_create: u32,
    batch: u32,
    /// Number of a Job's pods that have failed so far. No replacement is created before `rests_until`.
    lost: u32,
    rests_until: Time,
}

/// The state of the ReplicaSet controller.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaSets {
    sets: Vec<Work>,
}

impl ReplicaSets {
    fn work(&mut self, set: SetId) -> &mut Work {
        if self.sets.len() <= set.index() {
            self.sets.resize(set.index() + 1, Work::default());
        }
        &mut self.sets[set.index()]
    }

    /// Handles an observed pod change: updates the ReplicaSet's expectations, and queues it if its pod count is wrong.
    pub(super) fn pod_changed(
        &mut self,
        set: SetId,
        pod: PodId,
        (old, new): (Mark, Mark),
        cache: &Cache,
        (queue, desk): (&mut Workqueue, &Desk<'_>),
        ctx: &mut Ctx<'_>,
    ) {
        let work = self.work(set);
        if !old.known {
            work.creations = work.creations.saturating_sub(1);
        }
        if !new.active {
            work.deletions.retain(|other| *other != pod);
        }
        if old.active && !new.active && ctx.spec.apps[ctx.store.pods().app(pod)].keeper == Keeper::Job {
            work.lose_one(set, desk, ctx);
        }
        self.check(set, cache, queue, desk, ctx);
    }

    /// Queues the ReplicaSet if its pod count differs from `spec.replicas` and no expectations or backoff are pending.
    pub(super) fn check(
        &mut self,
        set: SetId,
        cache: &Cache,
        queue: &mut Workqueue,
        desk: &Desk<'_>,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(asked) = ctx.store.sets().at(set, desk.cursor) else { return };
        let app = &ctx.spec.apps[asked.app];
        if app.kind != WorkloadKind::Deployment || app.keeper == Keeper::Nobody {
            return;
        }
        let off = asked.replicas != cache.set(set).active;
        let work = self.work(set);
        if off && work.creations == 0 && work.deletions.is_empty() && work.rests_until <= ctx.now {
            queue.add(Key::Set(set), desk, ctx);
        }
    }

    /// Creates or deletes pods to bring the ReplicaSet to `spec.replicas`.
    pub(super) fn reconcile(
        &mut self,
        set: SetId,
        cache: &Cache,
        queue: &mut Workqueue,
        desk: &Desk<'_>,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(asked) = ctx.store.sets().at(set, desk.cursor) else { return };
        let (replicas, active) = (asked.replicas, cache.set(set).active);
        let work = self.work(set);
        if work.creations > 0 || !work.deletions.is_empty() || work.rests_until > ctx.now {
            return;
        }
        if active < replicas {
            let missing = (replicas - active).min(BURST);
            (work.creations, work.to_create, work.batch) = (missing, missing, FIRST_BATCH);
            work.create_batch(set, queue, desk, ctx);
        } else if active > replicas {
            let surplus = (active - replicas).min(BURST);
            work.deletions = victims::choose(set, surplus as usize, desk, ctx);
            for pod in work.deletions.clone() {
                queue.sent(Key::Set(set));
                desk.write(Key::Set(set), Change::DeletePod { pod, grace: None }, ctx);
            }
        }
    }

    /// Called when all writes of a batch are answered. Sends the next batch of creations, or cancels the remaining
    /// batches if a write failed. Returns whether the sync is finished.
    pub(super) fn settled(
        &mut self,
        set: SetId,
        settled: Settled,
        queue: &mut Workqueue,
        desk: &Desk<'_>,
        ctx: &mut Ctx<'_>,
    ) -> bool {
        let work = self.work(set);
        if settled.failed {
            work.creations = work.creations.saturating_sub(work.to_create);
            work.to_create = 0;
            return true;
        }
        if work.to_create == 0 {
            return true;
        }
        work.create_batch(set, queue, desk, ctx);
        false
    }

    /// Drops the expectations for a failed write. After a failed deletion, the next sync selects pods again and picks
    /// the same ones if they still exist.
    pub(super) fn failed(&mut self, set: SetId) {
        let work = self.work(set);
        if work.deletions.is_empty() {
            work.creations = work.creations.saturating_sub(1);
        } else {
            work.deletions.clear();
        }
    }
}

impl Work {
    /// Records the failure or deletion of a Job's pod, and starts the backoff before its replacement.
    fn lose_one(&mut self, set: SetId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let doubled = (0..self.lost).try_fold(JOB_PAUSE.0, |pause, _| (pause < JOB_PAUSE.1).then_some(pause * 2));
        self.lost += 1;
        self.rests_until = ctx.now + doubled.unwrap_or(JOB_PAUSE.1).min(JOB_PAUSE.1);
        ctx.at(self.rests_until, Event::Controllers(ControllersEvent::JobGoesOn { master: desk.master, set }));
    }

    fn create_batch(&mut self, set: SetId, queue: &mut Workqueue, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let batch = self.batch.min(self.to_create);
        self.to_create -= batch;
        self.batch *= 2;
        for _ in 0..batch {
            queue.sent(Key::Set(set));
            desk.write(Key::Set(set), Change::CreatePod { set }, ctx);
        }
    }
}
