//! Tracks when the container runtime is busy, which slows down components that share its disk or CPUs.

use super::worker::Stage;
use super::{KubeletNotice, Kubelets};
use crate::base::{Span, Time};
use crate::world::ids::NodeId;
use crate::world::messages::effects::{Ctx, Notice};

/// How long the container runtime is busy killing a container, excluding the workload's own shutdown time.
/// Estimate: one run of `runc kill` and one of `runc delete`.
pub(super) const KILL: Span = Span::millis(50);

/// Whether the container runtime writes to disk (sandboxes, snapshots, layers, container state) throughout `stage`.
/// `Reclaiming` does so only in part (`Kubelets::reclaim_after`). A preStop hook writes almost nothing, and a signal
/// only a little (`KILL`).
fn operates(stage: Stage) -> bool {
    match stage {
        Stage::Sandbox | Stage::Pulling | Stage::Starting | Stage::Removing => true,
        Stage::Waiting
        | Stage::Running
        | Stage::Exited
        | Stage::Backoff
        | Stage::Told
        | Stage::Hook
        | Stage::Stopping
        | Stage::Reclaiming
        | Stage::Done => false,
    }
}

impl Kubelets {
    /// Records the disk and CPU load caused by a pod worker that is in `stage` until `until`.
    pub(super) fn stage_operates(&mut self, node: NodeId, stage: Stage, until: Time, ctx: &mut Ctx<'_>) {
        if operates(stage) {
            self.runtime_works(node, until, ctx);
        }
        if self.share_processors && stage == Stage::Told {
            ctx.notify(Notice::Kubelet(KubeletNotice::ProcessorsWork(until)));
        }
    }

    /// Marks the node's container runtime busy until `until`. The runtime completes an operation even if the pod is
    /// deleted or the kubelet exits in the meantime.
    pub(super) fn runtime_works(&mut self, node: NodeId, until: Time, ctx: &mut Ctx<'_>) {
        if self.share_processors {
            ctx.notify(Notice::Kubelet(KubeletNotice::ProcessorsWork(until)));
        }
        let kubelet = &mut self.nodes[node];
        if ctx.spec.control_plane.etcd.fsync_busy.is_some() && until > kubelet.works_until {
            kubelet.works_until = until;
            ctx.notify(Notice::Kubelet(KubeletNotice::RuntimeWorks(node, until)));
        }
    }

    /// Ends the container runtime's busy period because the machine is off.
    pub(super) fn runtime_ends(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.works_until > ctx.now {
            kubelet.works_until = ctx.now;
            ctx.notify(Notice::Kubelet(KubeletNotice::RuntimeWorks(node, ctx.now)));
        }
    }
}
