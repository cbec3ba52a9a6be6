//! Attach/detach controller: attaches each volume to the node of the pod that uses it.
//!
//! Source: `pkg/controller/volume/attachdetach/reconciler/reconciler.go`. A volume is needed on a node as long as a Pod
//! object that uses it is bound there, even if the pod is terminating or the node is unreachable. Volumes are
//! ReadWriteOnce, so they must be detached before another node can attach them (Multi-Attach error).
//!
//! A volume is detached once no pod on the node needs it and the node no longer reports it as mounted, or by force
//! after `maxWaitForUnmountDuration`. If the Node object was deleted, its last report stands, so mounted volumes wait
//! for that timeout. Out-of-service nodes are not waited for. Not modelled: per-node volume limits.

use super::ControllersEvent;
use super::cache::is_terminal_phase;
use super::context::{ControllerContext, NonWorkqueueWrite};
use crate::base::{IdVec, Name, Span, Time};
use crate::world::ids::{NodeId, PodId, VolumeId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::pace::FORCED_DETACH_TIMEOUT;
use crate::world::store::change::Change;
use crate::world::store::objects::PodObject;
use VolumeOperation::{Attaching, AwaitingUnmount, DetachStuck, Detaching};

/// Period of the attach/detach reconciler, which delays each operation and retry.
/// Source: `attach_detach_controller.go` ReconcilerLoopPeriod.
const ATTACH_DETACH_LOOP_PERIOD: Span = Span::millis(100);

/// Initial and maximum backoff after a failed detach. The backoff doubles after each failure.
/// Source: `pkg/util/goroutinemap/exponentialbackoff/exponential_backoff.go`.
const DETACH_BACKOFF_BASE_AND_MAX: (Span, Span) = (Span::millis(500), Span::secs(122));

/// Returns the first retry at or after `now` of a detach that first failed at `first_attempt_at`.
fn next_detach_retry_time(first_attempt_at: Time, now: Time) -> Time {
    let (mut at, mut pause) = (first_attempt_at, DETACH_BACKOFF_BASE_AND_MAX.0);
    while at < now {
        at += pause;
        pause = (pause * 2).min(DETACH_BACKOFF_BASE_AND_MAX.1);
    }
    at
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum VolumeOperation {
    #[default]
    None,
    /// The cloud provider is attaching the volume to this node, and finishes at this time.
    Attaching(NodeId, Time),
    /// The cloud provider is detaching the volume, and finishes at this time.
    Detaching(Time),
    /// The cloud provider has been failing to detach the volume since this time.
    DetachStuck(Time),
    /// Waiting for the node to report the volume unmounted. It is force-detached at this time.
    AwaitingUnmount(Time),
}

#[derive(Clone, Debug, Default)]
pub(super) struct AttachDetachController {
    current_operations: IdVec<VolumeId, VolumeOperation>,
    /// Number of attach and detach operations so far for each volume. Seeds the random sample of each duration.
    operation_counts: IdVec<VolumeId, u64>,
}

impl AttachDetachController {
    /// Starts attaching or detaching the volume if necessary, after a change to the volume or to a pod that uses it,
    /// or after a failed write.
    pub(super) fn reconcile(&mut self, volume: VolumeId, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        let object = *ctx.store.volume(volume);
        let operation = *self.current_operations.entry(volume, VolumeOperation::None);
        let users = nodes_of_pods_using_volume(volume, manager, ctx);
        let keeps_mounted = |node| object.mounted && !manager.is_out_of_service(node, ctx);
        match (object.attached, operation) {
            (_, Attaching(..) | Detaching(_) | DetachStuck(_)) => {}
            (Some(node), _) if users.iter().any(|(on, _)| *on == node) => {
                self.current_operations[volume] = VolumeOperation::None
            }
            (Some(node), AwaitingUnmount(until)) if until > ctx.now && keeps_mounted(node) => {}
            (Some(node), VolumeOperation::None) if keeps_mounted(node) => {
                let force_detach_at = ctx.now + FORCED_DETACH_TIMEOUT;
                self.start_operation(volume, AwaitingUnmount(force_detach_at), manager, ctx);
            }
            (Some(_), _) => {
                let at = ctx.now + ATTACH_DETACH_LOOP_PERIOD + self.sample_operation_duration(volume, false, ctx);
                self.start_operation(volume, Detaching(at), manager, ctx);
            }
            (None, _) => {
                self.current_operations[volume] = VolumeOperation::None;
                // Attach the volume only for a pod that is not being deleted (`DetermineVolumeAction`).
                if let Some((node, _)) = users.iter().find(|(_, not_terminating)| *not_terminating) {
                    let at = ctx.now + ATTACH_DETACH_LOOP_PERIOD + self.sample_operation_duration(volume, true, ctx);
                    self.start_operation(volume, Attaching(*node, at), manager, ctx);
                }
            }
        }
    }

    /// Handles the end of the volume's attach, detach or wait for unmount, and writes the result to the API server.
    pub(super) fn finish_operation(&mut self, volume: VolumeId, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        let Some(operation) = self.current_operations.get(volume).copied() else { return };
        let change = match operation {
            Attaching(node, at) if at == ctx.now => Change::AttachVolume { volume, node },
            Detaching(at) if at == ctx.now => {
                let node = ctx.store.volume(volume).attached;
                if node.is_some_and(|node| manager.instances[node].volume_detach_hangs) {
                    self.current_operations[volume] = DetachStuck(at);
                    return;
                }
                Change::DetachVolume { volume }
            }
            AwaitingUnmount(at) if at == ctx.now => return self.reconcile(volume, manager, ctx),
            VolumeOperation::None | Attaching(..) | Detaching(_) | AwaitingUnmount(_) | DetachStuck(_) => return,
        };
        self.current_operations[volume] = VolumeOperation::None;
        let write_kind = NonWorkqueueWrite::VolumeAttachDetach;
        manager.send_unqueued_write(write_kind, NodeId(volume.0), change, ctx);
    }

    /// Resumes the node's hanging detach operations, each at its next retry.
    pub(super) fn resume_detaches(&mut self, node: NodeId, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        for volume in self.current_operations.ids() {
            let DetachStuck(since) = self.current_operations[volume] else { continue };
            if ctx.store.volume(volume).attached == Some(node) {
                let retry_at = next_detach_retry_time(since, ctx.now);
                self.start_operation(volume, Detaching(retry_at), manager, ctx);
            }
        }
    }

    fn start_operation(
        &mut self,
        volume: VolumeId,
        operation: VolumeOperation,
        manager: &ControllerContext<'_>,
        ctx: &mut Ctx<'_>,
    ) {
        self.current_operations[volume] = operation;
        let (Attaching(_, at) | Detaching(at) | AwaitingUnmount(at)) = operation else { return };
        ctx.at(at, Event::Controllers(ControllersEvent::Volume { master: manager.process.master, volume }));
    }

    fn sample_operation_duration(&mut self, volume: VolumeId, is_attach: bool, ctx: &Ctx<'_>) -> Span {
        let count = self.operation_counts.entry(volume, 0);
        *count += 1;
        let owner = &ctx.spec.apps[ctx.store.volume_owner(volume)];
        let Some(volume_spec) = owner.volume else { return Span::ZERO };
        let name = Name::new(&owner.name);
        let time = if is_attach { volume_spec.attach } else { volume_spec.detach };
        time.sample(&mut ctx.draw(Purpose::VolumeAttach, name.part(u64::from(volume.0)), *count))
    }
}

/// Returns the node of each bound, unfinished pod that uses the volume, with a flag that is false if the pod is being
/// deleted.
fn nodes_of_pods_using_volume(volume: VolumeId, manager: &ControllerContext<'_>, ctx: &Ctx<'_>) -> Vec<(NodeId, bool)> {
    let pods = ctx.store.pods_of(ctx.store.volume_owner(volume)).iter().copied();
    let needs = |pod: &PodId| ctx.store.volume_of(*pod) == Some(volume);
    let bound = |object: PodObject| Some((object.node?, object.deleting.is_none()));
    pods.filter(needs)
        .filter_map(|pod| manager.cached_pod(pod, ctx))
        .filter(|object| !is_terminal_phase(object.phase))
        .filter_map(bound)
        .collect()
}
