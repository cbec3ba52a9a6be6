//! Container exits, restarts and restart backoff (CrashLoopBackOff).

use super::Kubelets;
use super::worker::{PodWorker, PodWorkerStage};
use crate::base::{Span, Time};
use crate::world::ids::PodId;
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;

/// Initial and maximum restart backoff, which doubles after each failure. Source: `pkg/kubelet/kubelet.go`
/// backOffPeriod, MaxContainerBackOff. The first restart is immediate (`kuberuntime_manager.go` doBackOff).
const CONTAINER_RESTART_BACKOFF: (Span, Span) = (Span::secs(10), Span::secs(300));
/// Number of backoff steps after which the restart backoff has reached its maximum.
const MAX_RESTART_BACKOFF_STEPS: u8 = 6;
/// The restart backoff resets after this long without a failure (twice the maximum backoff). Source: client-go
/// `util/flowcontrol/backoff.go` hasExpired.
const RESTART_BACKOFF_RESET_AFTER: Span = Span::secs(600);
/// Interval at which a pod worker retries during a backoff, plus up to 50% jitter.
/// Source: `pkg/kubelet/pod_workers.go` backOffPeriod, workerBackOffPeriodJitterFactor.
const POD_WORKER_RETRY_INTERVAL: Span = Span::secs(10);

impl Kubelets {
    /// Records that the pod's container process has exited without being killed by the kubelet.
    pub fn container_exited(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod).filter(|worker| worker.process_running) else { return };
        worker.process_running = false;
        ctx.note(Fact::PodExited { pod });
        if self.nodes[worker.node].has_listed_pods() {
            self.advance_after_exit(pod, ctx);
        }
    }

    /// Records that the pod's sandbox (pause) process has died. The container keeps its network namespace and continues
    /// to run until the next PLEG relist detects the dead sandbox.
    pub fn sandbox_died(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if worker.stage == PodWorkerStage::Running && !worker.is_deleted() {
            worker.sandbox_dead = true;
            self.schedule_pleg_check(pod, ctx);
        }
    }

    /// Begins replacing a dead sandbox: reports the pod not Ready and stops its container, with preStop hook and grace
    /// period. Source: `kuberuntime_manager.go` podSandboxChanged, SyncPod.
    pub(super) fn replace_sandbox(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.stop_to_restart(pod, ctx);
        self.send_status_if_changed(pod, ctx);
    }

    /// Advances the pod worker after the container has exited or been killed.
    pub(super) fn advance_after_exit(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let ends = worker.is_deleted();
        match worker.stage {
            PodWorkerStage::Running => {
                worker.stage_timestamp = ctx.now;
                let at = self.nodes[worker.node].next_pleg_relist(ctx.now);
                self.enter_stage_until(pod, PodWorkerStage::Exited, at, ctx);
            }
            PodWorkerStage::PreStopHook | PodWorkerStage::Stopping if ends => self.on_container_stopped(pod, ctx),
            PodWorkerStage::PreStopHook | PodWorkerStage::Stopping if worker.sandbox_dead => {
                self.remove_sandbox(pod, ctx)
            }
            // The pod sync that stopped the container also restarts it.
            PodWorkerStage::PreStopHook | PodWorkerStage::Stopping => {
                worker.stage_timestamp = ctx.now;
                self.schedule_pleg_check(pod, ctx);
                self.restart_container(pod, ctx);
            }
            PodWorkerStage::DeletionObserved
            | PodWorkerStage::Waiting
            | PodWorkerStage::CreatingSandbox
            | PodWorkerStage::Pulling
            | PodWorkerStage::Starting
            | PodWorkerStage::Exited
            | PodWorkerStage::Backoff
            | PodWorkerStage::RemovingSandbox
            | PodWorkerStage::CleaningUp
            | PodWorkerStage::Done => {}
        }
    }

    /// Handles the PLEG relist that detects a container exit: reports the pod not Ready and restarts the container.
    pub(super) fn on_exit_detected(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        (worker.seen_by_pleg, worker.ready) = (false, false);
        self.send_status_if_changed(pod, ctx);
        self.restart_container(pod, ctx);
    }

    /// Restarts the container: immediately after the first failure, and with exponential backoff after later ones.
    fn restart_container(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.restarts = worker.restarts.saturating_add(1);
        let name = ctx.store.pods().name(pod);
        let at = container_restart_time(worker, ctx.now, |look| {
            let ordinal = u64::from(worker.restarts) << 8 | look;
            POD_WORKER_RETRY_INTERVAL
                + ctx.draw(Purpose::Backoff, name, ordinal).span_below(POD_WORKER_RETRY_INTERVAL / 2)
        });
        let forgotten = worker.stage_timestamp.since(worker.backoff_used_at) > RESTART_BACKOFF_RESET_AFTER;
        worker.backoff_step = if forgotten { 1 } else { (worker.backoff_step + 1).min(MAX_RESTART_BACKOFF_STEPS) };
        worker.backoff_used_at = at;
        if at > ctx.now {
            self.enter_stage_until(pod, PodWorkerStage::Backoff, at, ctx);
        } else {
            self.start_container(pod, ctx);
        }
    }
}

impl Kubelets {
    pub(super) fn next_pull_retry(&self, pod: PodId, ctx: &Ctx<'_>) -> Time {
        let Some(worker) = self.workers.get(pod) else { return ctx.now };
        let name = ctx.store.pods().name(pod);
        first_retry_after_backoff(worker.failed_pulls, ctx.now, ctx.now, |look| {
            let ordinal = 1 << 32 | u64::from(worker.failed_pulls) << 8 | look;
            POD_WORKER_RETRY_INTERVAL
                + ctx.draw(Purpose::Backoff, name, ordinal).span_below(POD_WORKER_RETRY_INTERVAL / 2)
        })
    }
}

/// Returns when to restart an exited container: at the pod worker's first retry after the backoff has expired.
/// `retry_interval(n)` is the interval between retry `n` and the next.
fn container_restart_time(worker: &PodWorker, now: Time, retry_interval: impl Fn(u64) -> Span) -> Time {
    if worker.backoff_step == 0 || worker.stage_timestamp.since(worker.backoff_used_at) > RESTART_BACKOFF_RESET_AFTER {
        return now;
    }
    first_retry_after_backoff(worker.backoff_step, worker.stage_timestamp, now, retry_interval)
}

/// Returns when the pod worker first retries once the backoff has expired. The backoff began at `backoff_start`, and
/// its length doubles with each `backoff_step`, up to a maximum.
fn first_retry_after_backoff(
    backoff_step: u8,
    backoff_start: Time,
    now: Time,
    retry_interval: impl Fn(u64) -> Span,
) -> Time {
    let doubled = CONTAINER_RESTART_BACKOFF.0 * (1 << (backoff_step.clamp(1, MAX_RESTART_BACKOFF_STEPS) - 1));
    let allowed = backoff_start + doubled.min(CONTAINER_RESTART_BACKOFF.1);
    let mut look = now;
    let mut looks = 0;
    while look < allowed {
        look += retry_interval(looks);
        looks += 1;
    }
    look
}
