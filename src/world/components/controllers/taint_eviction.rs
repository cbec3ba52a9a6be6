//! NoExecute taint manager: deletes the pods of a tainted node when their tolerations expire, ignoring
//! PodDisruptionBudgets.
//!
//! Source: `pkg/controller/nodelifecycle/scheduler/taint_manager.go`. The tolerations are those added by the
//! DefaultTolerationSeconds admission plugin. A new leader starts its timer when it first observes the taint.

use super::ControllersEvent;
use super::cache::has_ended;
use super::desk::{Desk, Errand};
use super::node_lifecycle::pods_on;
use crate::base::{Id, Span, Time};
use crate::world::ids::NodeId;
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::store::Change;

/// Delay before a failed pod deletion is retried. Source: `taint_manager.go` `retries` (5 attempts, 10 ms apart); the
/// simulation retries without limit.
const RETRY: Span = Span::millis(10);

/// The taint eviction controller's state: for each tainted node, when its pods are deleted.
#[derive(Clone, Debug, Default)]
pub(super) struct TaintEviction {
    due: Vec<Option<Time>>,
}

impl TaintEviction {
    /// Starts or cancels a node's eviction timer according to its observed taints.
    pub(super) fn node_changed(&mut self, node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let object = desk.node(node, ctx);
        // No pod tolerates the `out-of-service` taint.
        let abandoned = object.is_some_and(|object| object.out_of_service);
        let tainted = abandoned || object.is_some_and(|object| object.no_execute.is_some());
        let toleration = if abandoned { Span::ZERO } else { ctx.spec.control_plane.controllers.toleration };
        let due = self.due(node);
        match (tainted, *due) {
            (true, None) => self.arm(node, ctx.now + toleration, desk, ctx),
            (true, Some(due)) if abandoned && due > ctx.now => self.arm(node, ctx.now, desk, ctx),
            (false, Some(_)) => *due = None,
            (true, Some(_)) | (false, None) => {}
        }
    }
    /// Deletes the node's pods whose tolerations have expired. Does nothing if the timer was cancelled or moved.
    pub(super) fn evict(&mut self, node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        if *self.due(node) != Some(ctx.now) {
            return;
        }
        let out_of_service = desk.node(node, ctx).is_some_and(|object| object.out_of_service);
        for (pod, object) in pods_on(node, desk, ctx) {
            if ctx.store.layout().app(object.app).tolerates_unreachable && !out_of_service {
                continue;
            }
            // DaemonSet pods tolerate these taints indefinitely (`util/daemonset_util.go`).
            if object.is_live() && !has_ended(object.phase) && !ctx.spec.apps[object.app].is_daemon() {
                desk.run(Errand::TaintEviction, node, Change::DeletePod { pod, grace: None }, ctx);
            }
        }
    }
    /// Schedules a retry after deleting a pod from the node failed.
    pub(super) fn failed(&mut self, node: NodeId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let at = ctx.now + RETRY;
        if self.due(node).is_some_and(|due| due <= ctx.now) {
            self.arm(node, at, desk, ctx);
        }
    }
    fn arm(&mut self, node: NodeId, at: Time, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        *self.due(node) = Some(at);
        ctx.at(at, Event::Controllers(ControllersEvent::EvictFrom { master: desk.master, node }));
    }
    fn due(&mut self, node: NodeId) -> &mut Option<Time> {
        if self.due.len() <= node.index() {
            self.due.resize(node.index() + 1, None);
        }
        &mut self.due[node.index()]
    }
}
