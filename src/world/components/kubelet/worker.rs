//! The kubelet's per-pod state (the pod worker).

use super::probes::ProbeState;
use crate::base::{Span, Time};
use crate::world::ids::NodeId;
use crate::world::store::objects::{Phase, PodObject};

/// The lifecycle stage of a pod worker. `PodWorker::process_running` and `PodWorker::has_sandbox` track separately
/// whether the container process and the sandbox exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PodWorkerStage {
    /// The kubelet has observed the pod but has not begun to create its sandbox.
    Waiting {
        /// When the last attempt failed because the CNI plugin was not running.
        cni_failed_at: Option<Time>,
    },
    CreatingSandbox,
    /// The image is being pulled, or the pull is queued.
    Pulling,
    /// The container runtime is creating and starting the container.
    Starting,
    Running,
    /// The container has exited, but the kubelet has not detected it yet.
    Exited {
        at: Time,
    },
    /// The container restart or image pull is in backoff, or the start waits for another workload.
    Backoff,
    /// The kubelet has observed the pod's deletion, and the pod worker is about to stop the container.
    DeletionObserved,
    PreStopHook {
        since: Time,
    },
    /// SIGTERM has been sent, and a container still runs.
    Stopping {
        /// When SIGKILL is due or, if only other containers still run, when the last of them exits.
        deadline: Time,
    },
    /// No container is running, and the sandbox is being removed.
    RemovingSandbox {
        /// When the runtime reports the container's exit. `None` if no report is pending.
        exit_reported_at: Option<Time>,
    },
    /// The sandbox is gone, and volumes and dead containers are being cleaned up.
    CleaningUp,
    /// Cleanup is complete; only the Pod object remains to be removed.
    Done,
}

/// The kubelet's state for one pod. At most 120 bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PodWorker {
    pub(super) node: NodeId,
    /// Incremented when the pod worker changes stage, so that events scheduled for an earlier stage are ignored.
    pub(super) generation: u32,
    /// Incremented when the pod's probes are rescheduled or cancelled, so that earlier probe events are ignored.
    pub(super) probe_generation: u32,
    pub(super) grace_ms: u32,
    /// When the current kubelet process first handled the pod. Probe timers start at this time.
    pub(super) added_at: Time,
    pub(super) started_at: Time,
    /// When the restart backoff was last applied. Used to decide whether the backoff has expired.
    pub(super) backoff_used_at: Time,
    /// State of the startup probe until it has passed, and of the readiness probe after that.
    pub(super) readiness: ProbeState,
    pub(super) liveness: ProbeState,
    /// Restart backoff step: the delay is the initial backoff times `2^(backoff_step - 1)`. 0 before any failure.
    pub(super) backoff_step: u8,
    pub(super) failed_pulls: u8,
    pub(super) restarts: u16,
    pub(super) stage: PodWorkerStage,
    /// The pod phase and readiness last sent to the API server. Initially the values read from the Pod object.
    pub(super) last_sent_status: (Phase, bool),
    /// Whether the last status update did not reach the API server and must be sent again.
    pub(super) status_needs_resend: bool,
    /// Whether the kubelet's watch has confirmed its last update of the pod's status.
    pub(super) status_confirmed: bool,
    pub(super) process_running: bool,
    pub(super) has_sandbox: bool,
    /// Whether a PLEG relist has observed the container running.
    pub(super) seen_by_pleg: bool,
    /// Whether the startup probe has passed. Also true if there is no startup probe.
    pub(super) startup_passed: bool,
    pub(super) ready: bool,
    /// Whether the pod has reached the Running phase. It never returns to Pending.
    pub(super) reached_running: bool,
    /// Whether the kubelet has observed the pod's `deletionTimestamp`.
    pub(super) deleting: bool,
    pub(super) object_removed: bool,
    /// Whether the sandbox has died. It is recreated after the container has stopped.
    pub(super) sandbox_dead: bool,
    pub(super) blocked_by_readiness_gate: bool,
    /// Whether the scenario specifies that this pod never becomes Ready.
    pub(super) never_ready: bool,
    /// Whether this pod of a Job has completed its task.
    pub(super) succeeded: bool,
    /// Whether its shutdown has been reported as cut short.
    pub(super) is_cut_short: bool,
}

impl PodWorker {
    pub(super) fn new(node: NodeId, object: &PodObject, now: Time) -> PodWorker {
        let (status, reached_running) = ((object.phase, object.ready), object.phase == Phase::Running);
        PodWorker { last_sent_status: status, reached_running, ..PodWorker::not_started(node, now) }
    }

    const fn not_started(node: NodeId, now: Time) -> PodWorker {
        PodWorker {
            node,
            generation: 0,
            probe_generation: 0,
            grace_ms: 0,
            added_at: now,
            started_at: now,
            backoff_used_at: Time::ZERO,
            readiness: ProbeState::not_probing(),
            liveness: ProbeState::not_probing(),
            backoff_step: 0,
            failed_pulls: 0,
            restarts: 0,
            stage: PodWorkerStage::Waiting { cni_failed_at: None },
            last_sent_status: (Phase::Pending, false),
            status_needs_resend: false,
            status_confirmed: true,
            process_running: false,
            has_sandbox: false,
            seen_by_pleg: false,
            startup_passed: false,
            ready: false,
            reached_running: false,
            deleting: false,
            object_removed: false,
            sandbox_dead: false,
            blocked_by_readiness_gate: false,
            never_ready: false,
            succeeded: false,
            is_cut_short: false,
        }
    }

    /// Creates the worker for a pod that has been running and Ready since long before the run began.
    pub(super) const fn already_ready(node: NodeId) -> PodWorker {
        PodWorker {
            stage: PodWorkerStage::Running,
            last_sent_status: (Phase::Running, true),
            readiness: ProbeState::succeeding(),
            liveness: ProbeState::succeeding(),
            process_running: true,
            has_sandbox: true,
            seen_by_pleg: true,
            startup_passed: true,
            ready: true,
            reached_running: true,
            ..PodWorker::not_started(node, Time::ZERO)
        }
    }

    /// Returns the pod phase and readiness that the kubelet should report to the API server.
    pub(super) fn status_to_report(&self) -> (Phase, bool) {
        if self.succeeded {
            return (Phase::Succeeded, false);
        }
        let phase = if self.reached_running { Phase::Running } else { Phase::Pending };
        match self.ready && self.seen_by_pleg && !self.is_replacing_sandbox() && !self.never_ready {
            true if self.blocked_by_readiness_gate => (Phase::Gated, false),
            ready => (phase, ready),
        }
    }
    /// Whether `object` shows that the pod's readiness gate has opened, even if its node was lost since.
    pub(super) fn has_passed_gate(&self, object: &PodObject) -> bool {
        let was_gated = self.status_confirmed && self.last_sent_status.0 == Phase::Gated;
        object.ready || was_gated && object.phase == Phase::Running
    }
    /// Whether the pod is being stopped because its sandbox died. Without a sandbox the pod has no IP address, so it is
    /// not an endpoint. Source: `pkg/kubelet/kubelet_pods.go`, generateAPIPodStatus.
    fn is_replacing_sandbox(&self) -> bool {
        use PodWorkerStage::{PreStopHook, RemovingSandbox, Stopping};
        self.sandbox_dead && matches!(self.stage, PreStopHook { .. } | Stopping { .. } | RemovingSandbox { .. })
    }
    /// Whether the pod is being deleted or its Pod object is already removed.
    pub(super) fn is_deleted(&self) -> bool {
        self.deleting || self.object_removed
    }
    pub(super) fn grace_period(&self) -> Span {
        Span::millis(u64::from(self.grace_ms))
    }
    /// Sets the termination grace period, rounded down to milliseconds. The API itself uses whole seconds.
    pub(super) fn set_grace_period(&mut self, grace: Span) {
        self.grace_ms = grace.as_millis_u32();
    }
    /// Moves the pod worker to `stage` and cancels the event that would have ended the previous stage. Returns the
    /// counter value that the new stage's event must carry to be accepted.
    pub(super) fn enter_stage(&mut self, stage: PodWorkerStage) -> u32 {
        self.stage = stage;
        self.generation = self.generation.wrapping_add(1);
        self.generation
    }
    /// Clears the grace period if the container is running and the pod is not being deleted, because it is not read
    /// in that state.
    pub(super) fn clear_unused_fields(&mut self) {
        if self.stage == PodWorkerStage::Running && !self.is_deleted() {
            self.grace_ms = 0;
        }
    }
    pub(super) fn cancel_pending_events(&mut self) {
        self.generation = self.generation.wrapping_add(1);
        self.probe_generation = self.probe_generation.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_worker_has_its_documented_size() {
        assert!(size_of::<PodWorker>() <= 120, "{}", size_of::<PodWorker>());
    }
}
