//! Finds the runbook command that caused an invariant violation. Also simulates a runbook only until its last command
//! returns, without waiting for the cluster to settle.

use std::sync::Arc;

use crate::base::{Collect, Span};
use crate::observe::invariants;
use crate::scenario::commands::loaded::LoadedRunbook;
use crate::sim::result::commands::{CommandResult, RunbookLine, command_results};
use crate::sim::result::invariants::Breach;
use crate::sim::result::outcome::{LIMIT, Outcome, Reason, Upgrade, UpgradeResult};
use crate::sim::simulation::{RunError, RunOptions, Simulation};
use crate::strategy::runbook::run::RunbookRun;
use crate::strategy::runbook::syntax::Runbook;
use crate::world::messages::fact::Fact;

impl Upgrade {
    /// The last disruptive runbook command that started before `at_s`. The command running at `at_s`, such as a
    /// `sleep`, is often not the cause: an outage usually begins after the responsible command has returned.
    pub(crate) fn runbook_line_at(&self, at_s: f64) -> Option<RunbookLine> {
        let started = &self.commands[..self.commands.partition_point(|command| command.start_s < at_s)];
        started.iter().rfind(|command| command.is_disruptive).map(CommandResult::runbook_line)
    }

    /// The command that kept the runbook from completing the upgrade, if there is one.
    pub(crate) fn blocking_runbook_line(&self) -> Option<RunbookLine> {
        let running = self.commands.iter().find(|command| command.exit_code.is_none() && command.name != "wait");
        let command = match &self.runbook_stop {
            Some(stop) => self.commands.get(stop.command_index),
            // The runbook has reached its end and left nodes behind, for which no command is to blame.
            None if self.result == UpgradeResult::Failed => running,
            None => running.or(self.commands.last()),
        };
        command.filter(|_| self.result != UpgradeResult::Completed).map(CommandResult::runbook_line)
    }

    /// Whether the runbook stopped at a command that cannot be simulated.
    pub(crate) fn is_halted(&self) -> bool {
        self.runbook_stop.as_ref().is_some_and(|stop| stop.is_unsimulated)
    }

    /// Describes each command that failed without stopping the runbook.
    pub(crate) fn tolerated_failures(&self) -> Vec<String> {
        let stop = self.runbook_stop.as_ref().map(|stop| stop.command_index);
        let others = self.commands.iter().enumerate().filter(|(index, _)| Some(*index) != stop);
        let describe = |(_, command): (usize, &CommandResult)| {
            let code = command.exit_code.filter(|code| *code != 0)?;
            Some(format!("{} exited {code}", command.runbook_line()))
        };
        others.filter_map(describe).collect_vec()
    }

    /// Returns the first successful `kubectl drain` whose node was not uncordoned afterwards, with that node's name.
    pub(crate) fn drain_left_cordoned(&self) -> Option<(RunbookLine, &str)> {
        self.commands.iter().enumerate().find_map(|(index, drain)| {
            let is_uncordoned = |node: &String| {
                self.commands[index..].iter().any(|it| it.name == "kubectl uncordon" && it.nodes.contains(node))
            };
            (drain.name == "kubectl drain" && drain.exit_code == Some(0)).then_some(())?;
            drain.nodes.iter().find(|node| !is_uncordoned(node)).map(|node| (drain.runbook_line(), node.as_str()))
        })
    }

    pub(crate) fn runbook_line_of_violation(&self, reason: &Reason) -> Option<RunbookLine> {
        if reason.invariant == invariants::COMPLETION {
            self.blocking_runbook_line()
        } else {
            self.runbook_line_at(reason.at_s)
        }
    }

    /// The command that led to the event behind a breach. That event can be much earlier than the violation.
    pub(crate) fn runbook_line_of_breach(&self, breach: &Breach) -> Option<RunbookLine> {
        let cause = breach.cause?;
        let at_s = cause.at.secs_f64();
        let started = self.commands.iter().filter(|command| command.start_s < at_s);
        let mut reaching = started.filter(|command| breach.node.as_ref().is_none_or(|node| command.can_reach(node)));
        let command = if matches!(cause.fact, Fact::NodeCordoned { .. }) {
            reaching.rfind(|command| command.is_running_at(at_s) && command.can_cordon())
        } else {
            reaching.rfind(|command| command.is_disruptive)
        };
        command.map(CommandResult::runbook_line)
    }
}

impl Outcome {
    /// Names the command at which the runbook stopped or still waited, if that left the run undecided.
    pub(crate) fn unfinished_command(&self) -> Option<&str> {
        let upgrade = &self.upgrade;
        let is_waiting = upgrade.result == UpgradeResult::Horizon && !upgrade.commands.is_empty();
        let reason = self.reasons.iter().find(|reason| reason.invariant == LIMIT);
        reason.filter(|_| is_waiting || upgrade.is_halted()).map(|reason| reason.message.as_str())
    }

    /// The command that led to one of the run's violations.
    pub(crate) fn runbook_line_of(&self, reason: &Reason) -> Option<RunbookLine> {
        match self.stated.open(&reason.invariant).next() {
            Some(breach) => self.upgrade.runbook_line_of_breach(breach),
            None => self.upgrade.runbook_line_of_violation(reason),
        }
    }
}

/// The state of a cluster when the last command of a runbook returns.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// The simulated time, in seconds since the start of the run.
    pub at_s: f64,
    /// The number of requests that have been lost so far.
    pub lost: u64,
    /// The health of etcd. `None` if the control plane is managed.
    pub etcd: Option<EtcdStatus>,
}

/// The health of an etcd cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct EtcdStatus {
    /// The number of voting etcd members.
    pub members: u32,
    /// The number of voting members that are running and connected.
    pub up: u32,
}

impl EtcdStatus {
    /// Whether a majority of the members is up.
    pub const fn has_quorum(self) -> bool {
        self.up > self.members / 2
    }
}

/// A run that is paused within the first steps of a runbook, so that runbooks which begin with the same steps need not
/// simulate them again.
#[derive(Clone, Debug, Default)]
pub(crate) struct Checkpoint {
    shared_steps: usize,
    /// The number of `fault` commands among those steps. A run must know all its faults from the start.
    faults: usize,
    /// What `run` was started for. It must know its changes of the model from the start too.
    origin: Option<LoadedRunbook>,
    run: Option<Arc<Simulation>>,
}

impl Checkpoint {
    /// Declares that all later runbooks begin with `runbook`, which begins with the one that was declared before.
    pub(crate) fn share(&mut self, runbook: &Runbook) {
        self.run.take_if(|_| self.faults != runbook.faults.len());
        (self.shared_steps, self.faults) = (runbook.steps.len(), runbook.faults.len());
    }

    /// Returns a run of the runbook that has passed as many shared steps as possible, and keeps a copy of it.
    fn resume(&mut self, loaded: &LoadedRunbook, seed: u64, options: RunOptions<'_>) -> Result<Simulation, RunError> {
        if loaded.runbook.faults.len() != self.faults {
            return start(loaded, seed);
        }
        if !self.origin.as_ref().is_some_and(|origin| origin.has_same_changes(loaded)) {
            self.run = None;
        }
        let mut run = match self.run.as_deref() {
            Some(run) => run.clone(),
            None => start(self.origin.insert(loaded.clone()), seed)?,
        };
        run.actors.extend_runbook(loaded);
        // The event in which a step returns also starts the next, so the copy must be made during the last shared step.
        let step = |run: &Simulation| run.actors.runbook().map_or(usize::MAX, RunbookRun::step);
        let is_last =
            |run: &Simulation| step(run) >= self.shared_steps.saturating_sub(1) || options.is_stop_requested();
        if run.reach(&loaded.scenario, is_last)? == Some(true) && step(&run) < self.shared_steps {
            self.run = Some(Arc::new(run.clone()));
        }
        Ok(run)
    }
}

fn start(loaded: &LoadedRunbook, seed: u64) -> Result<Simulation, RunError> {
    Ok(Simulation::new(&loaded.scenario, seed, false)?.with_totals_only())
}

/// The run at the moment when the runbook's last command returns, or can never return.
fn run_commands(
    loaded: &LoadedRunbook,
    seed: u64,
    checkpoint: &mut Checkpoint,
    options: RunOptions<'_>,
) -> Result<Simulation, RunError> {
    let mut run = checkpoint.resume(loaded, seed, options)?;
    let has_returned = |run: &Simulation| run.actors.runbook().is_some_and(RunbookRun::awaits_placement);
    run.reach(&loaded.scenario, |run| has_returned(run) || options.is_stop_requested())?;
    run.report_progress(options)?;
    Ok(run)
}

/// For how many whole seconds the cluster goes on changing after the runbook's last command, up to `most`.
pub(crate) fn settling_time(
    loaded: &LoadedRunbook,
    seed: u64,
    checkpoint: &mut Checkpoint,
    most: Span,
    options: RunOptions<'_>,
) -> Result<Span, RunError> {
    let mut run = run_commands(loaded, seed, checkpoint, options)?;
    let start = run.now();
    while run.event_count < loaded.scenario.limits.events
        && run.world.effects().queue.next_time().is_some_and(|next| next <= start + most)
    {
        run.process_next_event()?;
        run.report_progress(options)?;
    }
    let active = run.last_traced_at.max(start).since(start);
    Ok(Span::secs(active.as_nanos().div_ceil(Span::secs(1).as_nanos())))
}

/// Simulates a runbook until its last command returns or can never return, without waiting for the cluster to settle.
pub(crate) fn simulate_runbook_commands(
    loaded: &LoadedRunbook,
    seed: u64,
    checkpoint: &mut Checkpoint,
    options: RunOptions<'_>,
) -> Result<(Vec<CommandResult>, ClusterStatus), RunError> {
    let mut run = run_commands(loaded, seed, checkpoint, options)?;
    let members = run.world.etcd().member_list().voters.count_ones();
    let up = u32::try_from(run.statistics.quorum.margin + i64::from(members / 2 + 1)).unwrap_or(0);
    let etcd = (!loaded.scenario.spec.control_plane.managed).then_some(EtcdStatus { members, up });
    run.end_run_at(run.now())?;
    let commands = run.actors.runbook().map(command_results).unwrap_or_default();
    let lost = run.world.traffic().ledgers().entries().map(|(_, ledger)| ledger.lost_in_all()).sum();
    Ok((commands, ClusterStatus { at_s: run.now().secs_f64(), lost, etcd }))
}
