//! Pod termination: preStop hook, SIGTERM, SIGKILL and sandbox removal.
//!
//! Source: `pkg/kubelet/kuberuntime/kuberuntime_container.go` (killContainer), `pkg/kubelet/status/status_manager.go`.

use super::runtime::KILL;
use super::worker::Stage;
use super::{KubeletNotice, Kubelets};
use crate::base::{Span, Time};
use crate::engine::Dist;
use crate::world::ids::PodId;
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::PreStopKind;
use crate::world::store::PodObject;

/// Minimum time from SIGTERM to SIGKILL, even if the preStop hook used up the whole grace period.
/// Source: `kuberuntime_container.go` minimumGracePeriodInSeconds.
const MIN_GRACE: Span = Span::secs(2);
/// Effective grace period of a pod whose grace period is zero.
/// Source: `pkg/kubelet/pod_workers.go` calculateEffectiveGracePeriod.
const LEAST_GRACE: Span = Span::secs(1);
/// Time for the container runtime to start the process of an exec preStop hook. Estimate.
const HOOK_START: Dist = Dist::Uniform { low: Span::millis(30), high: Span::millis(150) };
/// Delay from a process's exit until the runtime reports the container as exited: containerd first has the shim delete
/// the task (`pkg/cri/server/events.go` handleContainerExit, containerd 1.6). Estimate: one run of `runc delete`.
const EXIT_REPORT: Dist = Dist::Uniform { low: Span::millis(20), high: Span::millis(80) };

impl Kubelets {
    /// Handles an observed `deletionTimestamp`: begins terminating the pod, or shortens a termination in progress.
    pub(super) fn deletion_heard(&mut self, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if worker.ends() {
            if object.grace < worker.grace() {
                self.shorten(pod, object.grace, ctx);
            }
            return;
        }
        worker.deleting = true;
        worker.set_grace(object.grace);
        let (node, stage) = (worker.node, worker.stage);
        match stage {
            // Nothing has been created for the pod yet.
            Stage::Waiting => self.done(pod, ctx),
            Stage::Sandbox | Stage::Starting => self.remove_sandbox(pod, ctx),
            Stage::Pulling => {
                self.remove_sandbox(pod, ctx);
                self.leave_pulls(node, pod, ctx);
            }
            Stage::Running | Stage::Exited | Stage::Backoff => self.tell_worker(pod, ctx),
            // The container is already stopping for a restart, such as after a probe failure. It will not be restarted
            // now.
            Stage::Hook | Stage::Stopping => self.probe_readiness_only(pod, ctx),
            Stage::Told | Stage::Removing | Stage::Reclaiming | Stage::Done => {}
        }
    }

    /// Handles the removal of the Pod object. A container can still be running if the pod was force-deleted (grace
    /// period 0, or pod garbage collection) or is missing from a restored etcd backup. It is terminated as after a
    /// normal deletion or, up to 1.21, with the minimum grace period and no preStop hook.
    pub(super) fn object_gone(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if worker.gone {
            return;
        }
        worker.gone = true;
        let (node, stage) = (worker.node, worker.stage);
        if ctx.store.volume_of(pod).is_some() {
            self.tick_later(node, ctx);
        }
        let keeps = self.nodes[node].behaviour().gone_pods_keep_grace;
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if !keeps {
            worker.set_grace(Span::ZERO);
        } else if !worker.deleting {
            worker.set_grace(ctx.spec.apps[ctx.store.pods().app(pod)].grace.max(LEAST_GRACE));
        }
        match stage {
            Stage::Hook | Stage::Stopping if keeps => {}
            Stage::Waiting | Stage::Done => self.forget(pod),
            Stage::Sandbox | Stage::Starting => self.remove_sandbox(pod, ctx),
            Stage::Pulling => {
                self.remove_sandbox(pod, ctx);
                self.leave_pulls(node, pod, ctx);
            }
            Stage::Running | Stage::Exited | Stage::Backoff => self.tell_worker(pod, ctx),
            Stage::Hook => self.terminate(pod, MIN_GRACE, ctx),
            Stage::Stopping => self.shorten(pod, Span::ZERO, ctx),
            Stage::Told | Stage::Removing | Stage::Reclaiming => {}
        }
    }

    /// Shortens the grace period after a second deletion. Once the container is stopping, this takes effect only if the
    /// kubelet version supports it or the Pod object was removed by force.
    fn shorten(&mut self, pod: PodId, grace: Span, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let heard =
            worker.gone || worker.stage == Stage::Told || self.nodes[worker.node].behaviour().shortens_grace_under_way;
        if !heard {
            return;
        }
        worker.set_grace(grace);
        match worker.stage {
            Stage::Hook => {
                let at = (worker.mark + self.hook(pod, ctx)).min(ctx.now + grace);
                self.enter_until(pod, Stage::Hook, at, ctx);
            }
            Stage::Stopping => {
                let at = worker.mark.min(ctx.now + grace.max(MIN_GRACE));
                worker.mark = at;
                self.enter_until(pod, Stage::Stopping, at, ctx);
            }
            Stage::Waiting
            | Stage::Sandbox
            | Stage::Pulling
            | Stage::Starting
            | Stage::Running
            | Stage::Exited
            | Stage::Backoff
            | Stage::Told
            | Stage::Removing
            | Stage::Reclaiming
            | Stage::Done => {}
        }
    }

    /// Schedules the pod worker to begin terminating the pod, and stops its liveness and startup probes.
    pub(super) fn tell_worker(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.enter_for(pod, Stage::Told, ctx.spec.timings.pod_worker, Purpose::PodWorker, ctx);
        self.probe_readiness_only(pod, ctx);
    }

    /// Begins stopping the container: runs the preStop hook if there is one, and otherwise sends SIGTERM.
    pub(super) fn begin_stop(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if !worker.alive {
            return self.remove_sandbox(pod, ctx);
        }
        worker.mark = ctx.now;
        let grace = worker.grace();
        let hook = self.hook(pod, ctx);
        if hook.is_zero() || grace.is_zero() {
            return self.terminate(pod, grace.max(MIN_GRACE), ctx);
        }
        self.enter_until(pod, Stage::Hook, ctx.now + hook.min(grace), ctx);
        if ctx.spec.apps[ctx.store.pods().app(pod)].unready_at_stop {
            self.serving_changed(pod, ctx);
        }
    }

    /// Stops the container, with preStop hook and grace period, in order to restart it (for example after a failed
    /// probe).
    pub(super) fn stop_to_restart(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let app = ctx.store.pods().app(pod);
        if let Some(worker) = self.workers.get_mut(pod) {
            worker.set_grace(ctx.spec.apps[app].grace);
        }
        self.begin_stop(pod, ctx);
        self.probe_readiness_only(pod, ctx);
    }

    /// Sends SIGTERM after the preStop hook has finished or used up the grace period. The hook's duration, rounded down
    /// to whole seconds, is deducted from the grace period.
    pub(super) fn hook_over(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let used = ctx.now.since(worker.mark);
        let used = Span::secs(used.as_nanos() / Span::secs(1).as_nanos());
        self.terminate(pod, worker.grace().saturating_sub(used).max(MIN_GRACE), ctx);
    }

    /// Sends SIGTERM to the container and schedules SIGKILL for after the remaining grace period `left`.
    fn terminate(&mut self, pod: PodId, left: Span, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.mark = ctx.now + left;
        let node = worker.node;
        ctx.note(Fact::PodTerminating { pod });
        ctx.notify(Notice::Kubelet(KubeletNotice::Sigterm(pod)));
        self.runtime_works(node, ctx.now + KILL, ctx);
        self.enter_until(pod, Stage::Stopping, ctx.now + left, ctx);
    }

    /// Sends SIGKILL because the grace period has expired.
    pub(super) fn grace_over(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.alive = false;
        ctx.note(Fact::PodKilled { pod });
        ctx.notify(Notice::Kubelet(KubeletNotice::Sigkill(pod)));
        self.exited(pod, ctx);
    }

    /// Handles the exit of a terminating pod's container: the sandbox is removed in the same pod worker sync.
    pub(super) fn stopped(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.remove_sandbox(pod, ctx);
        let Some(worker) = self.workers.get(pod) else { return };
        let ordinal = self.nodes[worker.node].ordinal(&worker);
        let name = ctx.store.pods().name(pod);
        let lasting = EXIT_REPORT.sample(&mut ctx.draw(Purpose::ExitReport, name, ordinal));
        if let Some(worker) = self.workers.get_mut(pod) {
            worker.mark = ctx.now + lasting;
        }
    }

    /// Begins removing the sandbox of a pod that has no running container.
    pub(super) fn remove_sandbox(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        if let Some(worker) = self.workers.get_mut(pod) {
            worker.mark = Time::NEVER;
        }
        self.enter_for(pod, Stage::Removing, ctx.spec.timings.sandbox_removal, Purpose::SandboxRemoval, ctx);
    }

    /// Handles the end of sandbox removal, after which the pod's IP address no longer responds.
    ///
    /// The status update follows up to a second later, because the pod worker's next sync needs a PLEG relist that
    /// began after the removal (`podCache.GetNewerThan`, `pkg/kubelet/pod_workers.go`). From 1.27 the pod worker
    /// queries the runtime directly and reports immediately (SyncTerminatingPod, kubernetes PR 115331).
    pub(super) fn sandbox_removed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if std::mem::take(&mut worker.sandbox) {
            ctx.notify(Notice::Kubelet(KubeletNotice::SandboxRemoved(pod)));
            ctx.note(Fact::PodSilent { pod });
        }
        let exit = worker.mark;
        if std::mem::take(&mut worker.sandbox_dead) && !worker.ends() {
            (worker.seen, worker.ready) = (false, false);
            worker.restarts = worker.restarts.saturating_add(1);
            return self.make_sandbox(pod, ctx);
        }
        let node = worker.node;
        match self.nodes[node].behaviour().posts_end_at_once {
            true => self.relisted(pod, ctx),
            false => self.see_later(pod, ctx),
        }
        self.reclaim_after(pod, exit, ctx);
        self.may_go(node, ctx);
    }

    /// Finishes a deleted pod for which nothing was created, and removes its Pod object immediately.
    pub(super) fn done(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.enter(Stage::Done);
        let node = worker.node;
        self.remove_object(node, pod, ctx);
    }

    /// Drops all of the kubelet's state for the pod.
    pub(super) fn forget(&mut self, pod: PodId) {
        if let Some(worker) = self.workers.get(pod) {
            self.nodes[worker.node].pods.retain(|other| *other != pod);
            self.workers.remove(pod);
        }
    }

    /// Returns how long the preStop hook runs if the grace period does not cut it short.
    fn hook(&self, pod: PodId, ctx: &Ctx<'_>) -> Span {
        let (pods, name) = (ctx.store.pods(), ctx.store.pods().name(pod));
        let app = &ctx.spec.apps[pods.app(pod)];
        let ordinal = self.workers.get(pod).map_or(0, |worker| self.nodes[worker.node].ordinal(&worker));
        match app.pre_stop_kind {
            _ if app.pre_stop.is_zero() => Span::ZERO,
            PreStopKind::Exec => app.pre_stop + HOOK_START.sample(&mut ctx.draw(Purpose::PreStop, name, ordinal)),
            PreStopKind::Sleep => app.pre_stop,
        }
    }
}
