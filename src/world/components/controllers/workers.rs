//! Concurrency limits of the controllers. Each has a few workers, and a worker holds its object until all writes for it
//! are answered.
//!
//! When a controller reaches its client rate limit, objects therefore wait in the queue instead of writes, so each
//! write reflects the latest observed state.

use std::collections::VecDeque;

use super::Key;
use crate::world::messages::effects::Ctx;
use crate::world::spec::{ControllerLimits, Keeper, WorkloadKind};

/// A controller that has its own work queue and workers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Controller {
    Deployment,
    StatefulSet,
    DaemonSet,
    ReplicaSet,
    Job,
    EndpointSlice,
    Disruption,
    NodeLifecycle,
}

impl Controller {
    const COUNT: usize = Controller::NodeLifecycle as usize + 1;

    /// Returns the controller responsible for the work queue key.
    pub(super) fn of(key: Key, ctx: &Ctx<'_>) -> Controller {
        match key {
            Key::Deployment(app) => match ctx.spec.apps[app].kind {
                WorkloadKind::Deployment => Controller::Deployment,
                WorkloadKind::StatefulSet { .. } => Controller::StatefulSet,
                WorkloadKind::DaemonSet { .. } => Controller::DaemonSet,
            },
            Key::Set(set) if ctx.spec.apps[ctx.store.sets().now(set).app].keeper == Keeper::Job => Controller::Job,
            Key::Set(_) => Controller::ReplicaSet,
            Key::Endpoints(_) => Controller::EndpointSlice,
            Key::Budget(_) => Controller::Disruption,
            Key::Taints(_) => Controller::NodeLifecycle,
        }
    }

    /// Maximum number of objects that the controller reconciles concurrently. Two controllers have no flag for that.
    /// Source, the same in 1.25 and 1.36: `Run` in `disruption.go` and in `node_lifecycle_controller.go`.
    const fn workers(self, limits: &ControllerLimits) -> u32 {
        match self {
            Controller::Deployment => limits.deployment_workers,
            Controller::StatefulSet => limits.stateful_set_workers,
            Controller::DaemonSet => limits.daemon_set_workers,
            Controller::ReplicaSet => limits.replica_set_workers,
            Controller::Job => limits.job_workers,
            Controller::EndpointSlice => limits.endpoint_slice_workers,
            Controller::Disruption => 1,
            Controller::NodeLifecycle => 8,
        }
    }
}

/// The worker pools of all controllers in one controller manager process.
#[derive(Clone, Debug, Default)]
pub(super) struct Workers {
    at_work: [u32; Controller::COUNT],
    /// For each controller, the keys waiting for a free worker, oldest first.
    lines: [VecDeque<Key>; Controller::COUNT],
}

impl Workers {
    /// Assigns `key` to a free worker and returns true, or queues it and returns false if all workers are busy.
    pub(super) fn take_up(&mut self, controller: Controller, key: Key, limits: &ControllerLimits) -> bool {
        let is_free = self.at_work[controller as usize] < controller.workers(limits);
        match is_free {
            true => self.at_work[controller as usize] += 1,
            false => self.lines[controller as usize].push_back(key),
        }
        is_free
    }

    /// Called when a worker finishes an object. Returns the next waiting key for it, or frees the worker if there is
    /// none.
    pub(super) fn go_on(&mut self, controller: Controller) -> Option<Key> {
        let next = self.lines[controller as usize].pop_front();
        self.at_work[controller as usize] -= u32::from(next.is_none());
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::ids::{AppId, BudgetId};

    #[test]
    fn objects_wait_in_order_for_a_worker_of_their_own_controller() {
        let (mut workers, budgets) = (Workers::default(), [0, 1, 2].map(|budget| Key::Budget(BudgetId(budget))));
        let limits = &ControllerLimits::default();
        assert_eq!(budgets.map(|key| workers.take_up(Controller::Disruption, key, limits)), [true, false, false]);
        assert!(workers.take_up(Controller::EndpointSlice, Key::Endpoints(AppId(0)), limits));
        assert_eq!([(); 3].map(|()| workers.go_on(Controller::Disruption)), [Some(budgets[1]), Some(budgets[2]), None]);
        assert!(workers.take_up(Controller::Disruption, budgets[0], limits));
    }
}
