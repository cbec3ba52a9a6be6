//! Cleanup of a terminated pod: its volumes, dead containers and sandbox, and finally the Pod object.
//!
//! Source: `PodResourcesAreReclaimed` of `pkg/kubelet/kubelet_pods.go`, `pkg/kubelet/status/status_manager.go`.

use super::Kubelets;
use super::lifecycle::{Kubelet, PLEG_RELIST_PERIOD};
use super::worker::PodWorkerStage;
use crate::base::{Span, Time};
use crate::engine::dist::Dist;
use crate::world::behaviour::Behaviour;
use crate::world::ids::PodId;
use crate::world::messages::effects::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::needs::NeedStep;

/// Time for the pod worker to reclaim a pod's resources, counted from the PLEG relist that it waits for. Volumes are
/// unmounted during that wait. Source: `pkg/kubelet/pod_workers.go` (podCache.GetNewerThan), `pkg/kubelet/kubelet.go`
/// SyncTerminatedPod.
const WORKER_CLEANUP_TIME: Dist = Dist::Uniform { low: Span::millis(10), high: Span::millis(100) };
/// Time to reclaim a pod's resources in versions where the housekeeping loop does it, volumes and cgroups first.
/// Source: `pkg/kubelet/kubelet.go` housekeepingPeriod, 2 s.
const HOUSEKEEPING_CLEANUP_TIME: Dist = Dist::Uniform { low: Span::millis(500), high: Span::secs(3) };

impl Kubelets {
    /// Begins unmounting the pod's volumes and deleting its dead containers.
    pub(super) fn begin_pod_cleanup(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.begin_cleanup(pod, None, ctx);
    }

    /// Begins reclaiming the resources of a pod whose sandbox has just been stopped. `exit_reported_at` is when the
    /// runtime reported the container's exit.
    pub(super) fn begin_cleanup(&mut self, pod: PodId, exit_reported_at: Option<Time>, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let (node, kubelet) = (worker.node, &self.nodes[worker.node]);
        let name = ctx.store.pods().name(pod);
        let (from, default_duration) = match kubelet.version_behaviour().worker_reclaims {
            true => (kubelet.next_pleg_relist(ctx.now), WORKER_CLEANUP_TIME),
            false => (ctx.now, HOUSEKEEPING_CLEANUP_TIME),
        };
        let (from, duration) =
            ctx.spec.timings.reclaim.map_or((from, default_duration), |configured| (ctx.now, configured));
        let duration = duration.sample(&mut ctx.draw(Purpose::Reclaim, name, kubelet.delay_seed(&worker)));
        let mut at = from + duration;
        // Kubelets 1.20.0 to 1.20.2 keep the Pod object until they see that its sandbox is deleted, unless the object
        // is already gone.
        let release = ctx.spec.control_plane.release(kubelet.version);
        if Behaviour::of(release).object_awaits_sandbox && !worker.object_removed {
            at = at.max(sandbox_deletion_seen_at(kubelet, exit_reported_at, ctx.now));
        }
        self.enter_stage_until(pod, PodWorkerStage::CleaningUp, at, ctx);
        // The container runtime is busy only for the cleanup itself, not while the kubelet waits for garbage collection
        // or later PLEG relists.
        self.mark_runtime_busy(node, from + duration, ctx);
    }

    /// Handles the end of resource cleanup, after which the Pod object can be removed.
    ///
    /// Up to 1.26 the status manager checks this in its sync every 10 s (`canBeDeleted` in `syncBatch`), so Pod objects
    /// outlive their containers by up to 12 s. From 1.27 the pod worker triggers the removal when it finishes
    /// (`podIsFinished`, kubernetes PR 115331).
    pub(super) fn on_resources_reclaimed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        if worker.object_removed {
            return self.forget_pod(pod);
        }
        if ctx.waits(ctx.store.pods().app(pod), NeedStep::Stop) {
            return self.suspend(pod, NeedStep::Stop);
        }
        let node = worker.node;
        worker.enter_stage(PodWorkerStage::Done);
        match self.nodes[node].version_behaviour().posts_end_at_once {
            true => self.delete_pod_object(node, pod, ctx),
            false => self.schedule_status_sync(node, ctx),
        }
    }
}

/// Returns when a kubelet of version 1.20.0 to 1.20.2 observes that a pod's sandbox is deleted. `exit_reported_at` is
/// when the runtime reported the container's exit, and `sandbox_stopped_at` is when the sandbox was stopped.
///
/// Normally this takes three PLEG relists. The first finds the container dead and triggers its deletion. The second
/// finds it removed, and that event deletes the sandbox, provided that the status manager already shows the pod as
/// terminated. The third finds the sandbox gone (`syncLoopIteration`, `deletePodSandbox` and `IsPodDeleted` of
/// `pkg/kubelet/kubelet.go`).
///
/// The terminated status comes from the pod worker, whose next sync needs a relist that began after the sandbox was
/// stopped (`podCache.GetNewerThan`). If a relist falls between `exit_reported_at` and `sandbox_stopped_at`, the
/// removal event comes too early and still sees a running pod. The sandbox is then left to garbage collection, which
/// runs once a minute (kubernetes issue 97288; changelog of 1.20.3: "up to one minute").
fn sandbox_deletion_seen_at(kubelet: &Kubelet, exit_reported_at: Option<Time>, sandbox_stopped_at: Time) -> Time {
    let dead_since = exit_reported_at.map_or(sandbox_stopped_at, |at| at.min(sandbox_stopped_at));
    let death_seen_at = kubelet.next_pleg_relist(dead_since);
    let removal_seen_at = death_seen_at + PLEG_RELIST_PERIOD;
    if death_seen_at >= sandbox_stopped_at {
        return removal_seen_at + PLEG_RELIST_PERIOD;
    }
    kubelet.next_pleg_relist(kubelet.next_container_gc(removal_seen_at.max(sandbox_stopped_at)))
}
