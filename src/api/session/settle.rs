//! The pause in which the cluster reacts to a change, as it would while a person types the next command.

use std::sync::atomic::AtomicBool;

use super::{Session, SessionError};
use crate::base::Span;
use crate::sim::drivers::runbook::{ClusterStatus, settling_time};
use crate::sim::simulation::RunOptions;
use crate::strategy::runbook::syntax::typed::Typed;

/// The longest pause. An estimate of how long a person waits for a change to take effect.
const MAX_PAUSE: Span = Span::mins(2);
/// Ends the line of a pause in a saved session, so that `undo` takes it back together with its change.
pub(super) const PAUSE_COMMENT: &str = " # the cluster settles\n";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Pause {
    pub(crate) length: Span,
    /// The cluster after the pause.
    pub(crate) status: ClusterStatus,
}

impl Session {
    /// Whether `statements` need a pause: their first command that concerns the cluster does not wait for it by itself.
    pub(super) fn needs_pause(&self, statements: &[Typed]) -> bool {
        let input: String = statements.iter().map(Typed::text).collect();
        let parsed = self.parse(&(self.runbook() + &input));
        let steps = parsed.steps.get(self.kept.runbook.steps.len()..).unwrap_or_default();
        match steps.iter().find(|step| step.concerns_cluster()) {
            Some(step) => !step.waits(),
            None => statements.iter().any(|statement| !statement.lookups().is_empty()),
        }
    }

    /// Appends a `sleep` to the last change, if that has returned before its effect.
    pub(crate) fn settle(&mut self, stop: &AtomicBool) -> Result<Option<Pause>, SessionError> {
        let steps = &self.kept.runbook.steps;
        let last = steps.iter().rfind(|step| step.concerns_cluster() && !step.is_read_only());
        if !self.settles || !last.is_some_and(|step| step.action.returns_early()) {
            return Ok(None);
        }
        let loaded = self.prepare("", &mut self.kept.planner.clone())?;
        let options = RunOptions::cancellable(stop);
        let length = settling_time(&loaded, self.seed, &mut self.checkpoint, MAX_PAUSE, options)?;
        if length.is_zero() {
            return Ok(None);
        }
        let line = format!("sleep {}{PAUSE_COMMENT}", length.as_secs_f64());
        let trial = self.simulate(&line, self.kept.planner.clone(), stop)?;
        // The node of an open `ssh` session may be down, or the run at its time limit.
        if trial.failed_or_hung_command().is_some() {
            return Ok(None);
        }
        let status = trial.status;
        let change = self.runbook_entries.pop().unwrap_or_default();
        self.runbook_entries.push(change + &line);
        self.accept(trial);
        Ok(Some(Pause { length, status }))
    }
}
