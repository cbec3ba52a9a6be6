//! The result of each runbook command, and the attribution of invariant violations to commands.

use serde::Serialize;

use super::fork::PauseReason;
use super::outcome::{Reason, Upgrade, UpgradeResult};
use super::simulation::{RunError, RunOptions, Simulation, SimulationLimitReached};
use crate::base::{Collect, Time};
use crate::observe::laws::{self, UpgradeEnding};
use crate::scenario::Scenario;
use crate::strategy::drain::DrainSettings;
use crate::strategy::runbook::RunbookRun;

/// One simulated command of a runbook.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct CommandResult {
    /// Where the command is in the runbook, as `FILE:LINE`.
    pub location: String,
    /// The 1-based number of the line on which the command starts.
    pub line: usize,
    /// The program and its subcommands, such as `kubectl drain` or `etcdctl snapshot save`.
    pub name: String,
    /// The whole command, with its variables expanded and without `sudo`.
    pub command: String,
    /// The nodes that `kubectl cordon`, `uncordon` or `drain` names, or else the node on which `ssh` runs the command.
    pub nodes: Vec<String>,
    /// When the command started, in seconds since the start of the run.
    pub start_s: f64,
    /// When the command returned, in seconds since the start of the run. Null if it never did.
    pub end_s: Option<f64>,
    /// The command's exit code. Null if it never returned.
    pub exit_code: Option<u8>,
    /// What the real tool would have printed on stdout and stderr, shortened. The wording may change between releases.
    pub output: String,
    /// The index of the command among the runbook's steps.
    #[serde(skip)]
    pub(crate) step: usize,
    /// Whether the command failed because its effect cannot be simulated. `|| true` does not skip such a command.
    #[serde(skip)]
    pub(crate) is_unsimulated: bool,
    /// Whether the command can cause an outage, for example by evicting pods or replacing nodes.
    #[serde(skip)]
    is_disruptive: bool,
}

/// The line of a runbook that led to a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RunbookLine {
    /// Where the command is in the runbook, as `FILE:LINE`.
    pub location: String,
    /// The command, with its variables expanded.
    pub command: String,
}

impl std::fmt::Display for RunbookLine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: `{}`", self.location, self.command)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RunbookFailureCause {
    /// The index in [`Upgrade::commands`] of the command that caused the failure.
    pub(crate) command_index: usize,
    /// Suggested change to the runbook, if one follows from the error.
    pub(crate) fix: Option<String>,
    /// The settings of the runbook's failed drain, if a drain failed.
    pub(crate) drain: Option<DrainSettings>,
}

impl RunbookFailureCause {
    pub(super) fn from_runbook(run: &RunbookRun) -> Option<RunbookFailureCause> {
        let stop = run.failure()?;
        let (fix, drain) = (stop.failure.fix.clone(), stop.failure.drain.as_deref().copied());
        Some(RunbookFailureCause { command_index: stop.command_index, fix, drain })
    }
}

pub(super) fn command_results(run: &RunbookRun) -> Vec<CommandResult> {
    let results = run.command_log().iter().map(|entry| {
        let step = run.step_of(entry);
        let named = step.action.named_nodes();
        CommandResult {
            location: run.command_location(entry),
            line: step.line,
            name: step.name.clone(),
            command: step.text.clone(),
            nodes: if named.is_empty() { step.host.as_slice() } else { named }.to_vec(),
            start_s: entry.start.secs_f64(),
            end_s: entry.exit_time_and_code.map(|(at, _)| at.secs_f64()),
            exit_code: entry.exit_time_and_code.map(|(_, code)| code),
            output: entry.output.to_string(),
            step: entry.step,
            is_unsimulated: entry.is_unsimulated,
            is_disruptive: step.action.is_disruptive(),
        }
    });
    results.collect_vec()
}

impl CommandResult {
    fn runbook_line(&self) -> RunbookLine {
        RunbookLine { location: self.location.clone(), command: self.command.clone() }
    }
}

impl Upgrade {
    /// The last disruptive runbook command that started before `at_s`. The command running at `at_s`, such as a
    /// `sleep`, is often not the cause: an outage usually begins after the responsible command has returned.
    pub(crate) fn runbook_line_at(&self, at_s: f64) -> Option<RunbookLine> {
        let started = &self.commands[..self.commands.partition_point(|command| command.start_s < at_s)];
        started.iter().rfind(|command| command.is_disruptive).map(CommandResult::runbook_line)
    }

    /// The command that kept the runbook from completing the upgrade, if there is one.
    pub(crate) fn blocking_runbook_line(&self) -> Option<RunbookLine> {
        let command =
            self.runbook_stop.as_ref().map_or(self.commands.last(), |stop| self.commands.get(stop.command_index));
        command.filter(|_| self.result != UpgradeResult::Completed).map(CommandResult::runbook_line)
    }

    /// Returns the first successful `kubectl drain` whose node was not uncordoned afterwards, with that node's name.
    pub(crate) fn drain_without_uncordon(&self) -> Option<(RunbookLine, &str)> {
        self.commands.iter().enumerate().find_map(|(index, drain)| {
            let is_uncordoned = |node: &String| {
                self.commands[index..].iter().any(|it| it.name == "kubectl uncordon" && it.nodes.contains(node))
            };
            (drain.name == "kubectl drain" && drain.exit_code == Some(0)).then_some(())?;
            drain.nodes.iter().find(|node| !is_uncordoned(node)).map(|node| (drain.runbook_line(), node.as_str()))
        })
    }

    /// Returns the runbook line to which the invariant violation `reason` is attributed.
    pub(crate) fn runbook_line_of_violation(&self, reason: &Reason) -> Option<RunbookLine> {
        if reason.law == laws::COMPLETION { self.blocking_runbook_line() } else { self.runbook_line_at(reason.at_s) }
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

/// Simulates a runbook until its last command returns or can never return, without waiting for the cluster to settle.
pub(crate) fn simulate_runbook_commands(
    scenario: &Scenario,
    seed: u64,
    watch: RunOptions<'_>,
) -> Result<(Upgrade, ClusterStatus), RunError> {
    let mut run = Simulation::new(scenario, seed, false)?;
    while run.advance(scenario, Time::NEVER)? != PauseReason::Ended {
        run.report_progress(watch)?;
    }
    let members = run.world.etcd().member_list().voters.count_ones();
    let up = u32::try_from(run.statistics.quorum.margin + i64::from(members / 2 + 1)).unwrap_or(0);
    let etcd = (!scenario.spec.control_plane.managed).then_some(EtcdStatus { members, up });
    run.end_run_at(run.now())?;
    let outcome = run.finish(scenario, &UpgradeEnding::Completed, SimulationLimitReached::None)?.outcome;
    Ok((outcome.upgrade, ClusterStatus { at_s: outcome.sim_seconds, lost: outcome.requests.lost, etcd }))
}
