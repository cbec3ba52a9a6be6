//! A session's runbook with the results of its commands, from which the session decides what to keep.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use super::{Session, SessionError};
use crate::base::Collect;
use crate::import::runbook::changes::Planner;
use crate::scenario::commands::loaded::LoadedRunbook;
use crate::sim::drivers::runbook::{Checkpoint, ClusterStatus, simulate_runbook_commands};
use crate::sim::result::commands::CommandResult;
use crate::sim::simulation::RunOptions;
use crate::strategy::runbook::syntax::RunbookStep;

/// The result of simulating a script of upgrade commands. The simulation stops as soon as the last command returns or
/// hangs, without waiting for the cluster to settle.
pub(super) struct SimulatedRunbook {
    pub(super) loaded: LoadedRunbook,
    pub(super) planner: Planner,
    pub(super) commands: Vec<CommandResult>,
    pub(super) status: ClusterStatus,
    /// The index of the first step that the session does not have yet.
    pub(super) first: usize,
    pub(super) timed_out: bool,
}

impl SimulatedRunbook {
    pub(super) fn new(
        loaded: LoadedRunbook,
        planner: Planner,
        seed: u64,
        checkpoint: &mut Checkpoint,
        stop: &AtomicBool,
    ) -> Result<SimulatedRunbook, SessionError> {
        let (commands, status) = simulate_runbook_commands(&loaded, seed, checkpoint, RunOptions::cancellable(stop))?;
        Ok(SimulatedRunbook { loaded, planner, commands, status, first: 0, timed_out: false })
    }

    pub(super) fn steps(&self) -> &[Arc<RunbookStep>] {
        &self.loaded.runbook.steps
    }

    pub(super) fn new_commands(&self) -> impl Iterator<Item = &CommandResult> {
        self.commands.iter().filter(|command| command.step >= self.first)
    }

    /// Whether a change failed without an effect.
    fn is_rejected(&self, command: &CommandResult) -> bool {
        let step = &self.steps()[command.step];
        step.is_prepared() && step.repeat.is_none() && command.exit_code != Some(0) && !command.has_effect
    }

    /// How many of the new commands changed something, or waited.
    pub(super) fn count_actions(&self) -> usize {
        let simulated = self.new_commands().filter(|command| !command.is_fatal && !self.is_rejected(command));
        simulated.filter(|command| !self.steps()[command.step].is_read_only()).count()
    }

    pub(super) fn can_be_kept(&self) -> bool {
        let is_void = self.steps().len() > self.first && self.new_commands().all(|command| self.is_rejected(command));
        self.failed_or_hung_command().is_none() && !is_void && !self.skips_change()
    }

    /// Whether later results would assume a new change that did not take place.
    fn skips_change(&self) -> bool {
        let done = self.new_commands().filter(|command| command.exit_code == Some(0) || command.has_effect);
        let done = done.map(|command| command.step).collect_vec();
        let prepared = self.steps().iter().enumerate().filter(|(_, step)| step.is_prepared());
        prepared.enumerate().any(|(slot, (at, _))| {
            // A command such as `kubectl scale` is planned only once another one needs the objects.
            let has_effect = self.loaded.prepared.steps.get(slot).is_none_or(|step| step.has_effect);
            at >= self.first && has_effect && done.binary_search(&at).is_err()
        })
    }

    /// The command that kept the runbook from reaching its end, because it failed or never returned.
    pub(super) fn failed_or_hung_command(&self) -> Option<&CommandResult> {
        let last = self.commands.last()?;
        let is_tolerated =
            last.exit_code.is_some() && !last.is_fatal && self.steps()[last.step].next_step_on_failure.is_some();
        (last.exit_code != Some(0) && !is_tolerated).then_some(last)
    }

    /// If a new command would wait forever, or watches for too long, returns the byte offset in the runbook at which to
    /// insert its timeout flag, and the flag's name.
    pub(super) fn missing_timeout_flag(&self) -> Option<(usize, &'static str)> {
        let endless = self.new_commands().find(|command| {
            let step = &self.steps()[command.step];
            let is_limited =
                !step.action.is_watch() || step.action.timeout_flag().is_some_and(|it| step.text.contains(it));
            command.end_s.is_none_or(|end_s| !is_limited && end_s - command.start_s > Session::TIMEOUT.as_secs_f64())
        })?;
        let step = &self.steps()[endless.step];
        Some((step.end_offset, step.action.timeout_flag()?))
    }
}
