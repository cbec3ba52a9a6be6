//! The drain step of a node upgrade, and its handling of the drain timeout.

use super::plan::{Drain, OnDeadline};
use crate::base::Span;
use crate::strategy::checks::annotations::DoNotDisruptAnnotationPolicy;
use crate::strategy::drain::{self, DrainError, DrainResult, DrainSettings};
use crate::strategy::turn::ActorTurn;
use crate::world::ids::NodeId;
use crate::world::messages::Command;
use crate::world::store::ApiError;

#[derive(Clone, Debug)]
pub(super) struct RunningNodeDrain {
    drain: drain::Drain,
    /// Whether the drain has timed out and is now deleting the remaining pods, bypassing PodDisruptionBudgets.
    is_force_deleting: bool,
    /// Set while the node is being uncordoned after a failed drain: the uncordon command's ID and the failure.
    uncordon_after_failure: Option<(u32, DrainFailure)>,
}

#[derive(Clone, Debug)]
pub(super) struct DrainFailure {
    /// The error message, worded as the upgrade tool would print it.
    pub(super) message: String,
    /// Whether retrying the drain is pointless until the cluster changes.
    pub(super) retry_is_futile: bool,
}

impl RunningNodeDrain {
    /// Starts to drain a node, without cordoning it.
    pub(super) fn begin(node: NodeId, drain_config: Drain, annotations: DoNotDisruptAnnotationPolicy) -> Self {
        Self {
            drain: drain::Drain::of_cordoned(node, drain_config.how).honoring_annotations(annotations),
            is_force_deleting: false,
            uncordon_after_failure: None,
        }
    }

    /// Advances the drain as far as possible. Returns the result once it has finished.
    pub(super) fn advance_to_result(
        &mut self,
        node: NodeId,
        drain_config: Drain,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<Result<(), DrainFailure>> {
        if let Some((order, failure)) = &self.uncordon_after_failure {
            let _ = turn.answer(*order)?;
            return Some(Err(failure.clone()));
        }
        let drained = self.drain.step(turn)?;
        let label = &turn.seen.instance(node).label;
        if drained.retries429 > 0 {
            turn.remark(drained.told(label));
        }
        let Some(text) = drained.failure(label, turn.seen) else { return Some(Ok(())) };
        if self.is_force_deleting || (failed_only_by_timeout(&drained) && drain_config.on_deadline == OnDeadline::GoOn)
        {
            turn.remark(format!("continuing despite an incomplete drain: {text}"));
            return Some(Ok(()));
        }
        match drain_config.on_deadline {
            OnDeadline::Force(wait) if failed_only_by_timeout(&drained) => {
                turn.remark(format!("deleting the remaining pods, bypassing PodDisruptionBudgets: {text}"));
                self.force_delete_pods(node, drain_config.how, wait);
                // Send the delete requests for the remaining pods now, rather than at the drain's next wake-up.
                self.drain.step(turn).map(|_| Ok(()))
            }
            OnDeadline::Uncordon => {
                self.uncordon_after_failure =
                    Some((turn.give(Command::Uncordon(node)), classify_drain_failure(text, &drained)));
                None
            }
            OnDeadline::Fail | OnDeadline::Force(_) | OnDeadline::GoOn => {
                Some(Err(classify_drain_failure(text, &drained)))
            }
        }
    }

    fn force_delete_pods(&mut self, node: NodeId, settings: DrainSettings, wait: Span) {
        self.is_force_deleting = true;
        let settings = DrainSettings { past_budgets: true, timeout: Some(wait), attempts: None, ..settings };
        self.drain = drain::Drain::of_cordoned(node, settings);
    }

    pub(super) fn register_wakeups(&self, turn: &mut ActorTurn<'_, '_>) {
        if self.uncordon_after_failure.is_none() {
            self.drain.arm(turn);
        }
    }
}

fn classify_drain_failure(text: String, drained: &DrainResult) -> DrainFailure {
    let is_permanent = |error: &DrainError| {
        error.is_filter_rejection() || matches!(error, DrainError::Evict(_, ApiError::SeveralBudgets))
    };
    DrainFailure { message: text, retry_is_futile: drained.errors.iter().all(is_permanent) }
}

fn failed_only_by_timeout(drained: &DrainResult) -> bool {
    let is_timeout = |error: &DrainError| matches!(error, DrainError::Refused(_) | DrainError::Terminating(_));
    !drained.errors.is_empty() && drained.errors.iter().all(is_timeout)
}
