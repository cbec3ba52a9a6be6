//! Restarts one control-plane node: stops its four processes, waits, starts them again and pauses.

use super::Settings;
use crate::base::{Id, Span, Time};
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::shell::Launch;
use crate::strategy::turn::Turn;
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::{Command, NodeProcess};
use crate::world::messages::disturbance::{MasterProcess, Signal};
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::messages::reported::Sight;

/// The control-plane processes in stop order: clients before their servers.
const PROCESSES: [MasterProcess; 4] =
    [MasterProcess::ControllerManager, MasterProcess::Scheduler, MasterProcess::ApiServer, MasterProcess::Etcd];
/// Number of entries in `PROCESSES` that are stopped before etcd.
const BEFORE_ETCD: usize = PROCESSES.len() - 1;

/// The state machine that restarts or upgrades one control-plane node.
#[derive(Clone, Debug)]
pub(super) struct MasterTurn {
    master: MasterId,
    node: NodeId,
    /// Whether the node's version changes, in which case its kubelet is restarted too.
    upgraded: bool,
    /// When the node's first process was stopped.
    stopped: Time,
    /// Startup delay of the current shell command.
    launch: Launch,
    stage: Stage,
}

/// Polling interval while waiting for processes to exit. Estimate.
const EXIT_POLL: Span = Span::millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Begin,
    /// Stopping the processes; this many have been signaled so far.
    Stop(usize),
    /// Waiting for the first `stopped` processes to exit. The last was signaled at `since`.
    Exit {
        stopped: usize,
        since: Time,
    },
    Down,
    /// Starting the processes; this many have been started so far.
    Start(usize),
    Pause {
        until: Time,
    },
    Over,
}

impl MasterTurn {
    pub(super) fn new(master: MasterId, node: NodeId) -> MasterTurn {
        MasterTurn {
            master,
            node,
            upgraded: false,
            stopped: Time::ZERO,
            launch: Launch::default(),
            stage: Stage::Begin,
        }
    }

    /// Advances the restart as far as possible. Returns whether it has finished.
    pub(super) fn step(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> bool {
        while let Some(stage) = self.next(settings, turn) {
            self.stage = stage;
        }
        self.stage == Stage::Over
    }

    /// Returns the next stage, or `None` if the script has to wait.
    fn next(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<Stage> {
        let (now, unit) = (turn.now(), Unit::Node(self.node));
        Some(match self.stage {
            Stage::Begin => {
                turn.begin(unit, StepPhase::Transition);
                self.upgraded = turn.seen.instance(self.node).version != turn.seen.goal.plane;
                Stage::Stop(0)
            }
            Stage::Stop(stopped) if stopped < PROCESSES.len() => {
                self.launched(settings, turn)?;
                let (master, process, signal) = (self.master, PROCESSES[stopped], settings.signal);
                turn.give(Command::StopMasterProcess { master, process, signal });
                if stopped == 0 {
                    self.stopped = now;
                }
                let stopped = stopped + 1;
                match settings.etcd_last && stopped == BEFORE_ETCD {
                    true => Stage::Exit { stopped, since: now },
                    false => Stage::Stop(stopped),
                }
            }
            Stage::Stop(stopped) => {
                if self.upgraded {
                    turn.give(Command::StopNodeProcess { node: self.node, process: NodeProcess::Kubelet });
                }
                Stage::Exit { stopped, since: now }
            }
            Stage::Exit { stopped, since } => {
                let rest: Vec<MasterProcess> = self.running(stopped, turn).collect();
                if !rest.is_empty() && now < since + settings.master_exit {
                    return None;
                }
                if settings.master_exit > Span::ZERO {
                    for process in rest {
                        turn.give(Command::StopMasterProcess { master: self.master, process, signal: Signal::Kill });
                    }
                }
                if stopped == BEFORE_ETCD { Stage::Stop(stopped) } else { Stage::Down }
            }
            Stage::Down if now >= self.stopped + settings.master_down => Stage::Start(0),
            Stage::Start(started) if started < PROCESSES.len() => {
                self.launched(settings, turn)?;
                self.start(started, turn);
                Stage::Start(started + 1)
            }
            Stage::Start(_) => {
                turn.end(unit, StepPhase::Transition);
                turn.begin(unit, StepPhase::Soak);
                Stage::Pause { until: now + settings.master_pause }
            }
            Stage::Pause { until } if now >= until => {
                turn.end(unit, StepPhase::Soak);
                Stage::Over
            }
            Stage::Down | Stage::Pause { .. } | Stage::Over => return None,
        })
    }

    /// Returns those of the first `stopped` processes that are still running.
    fn running<'t>(&self, stopped: usize, turn: &'t Turn<'_, '_>) -> impl Iterator<Item = MasterProcess> + use<'t> {
        let pods = turn.seen.static_pods[self.master.index()];
        PROCESSES[..stopped].iter().copied().filter(move |process| pods[*process as usize].runs)
    }

    /// Returns `None` until the current shell command's startup delay has passed.
    fn launched(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<()> {
        self.launch.is_through(settings.command_time, turn).then_some(())
    }

    /// Starts the next process, in reverse stop order. In an upgrade, installs the new version before the first process
    /// and starts the kubelet after the last.
    fn start(&self, started: usize, turn: &mut Turn<'_, '_>) {
        let (master, node) = (self.master, self.node);
        let (first, last) = (started == 0, started + 1 == PROCESSES.len());
        if first && self.upgraded {
            turn.give(Command::Install { node, version: turn.seen.goal.plane });
        }
        turn.give(Command::StartMasterProcess { master, process: PROCESSES[PROCESSES.len() - 1 - started] });
        if last && self.upgraded {
            turn.give(Command::StartNodeProcess { node, process: NodeProcess::Kubelet });
        }
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn arm(&self, settings: &Settings, turn: &mut Turn<'_, '_>) {
        if self.launch.arm(turn) {
            return;
        }
        let until = match self.stage {
            Stage::Exit { since, .. } => {
                turn.poll(Poll { phase: since, period: EXIT_POLL }, Sight::ControlPlane);
                since + settings.master_exit
            }
            Stage::Down => self.stopped + settings.master_down,
            Stage::Pause { until } => until,
            Stage::Begin | Stage::Stop(_) | Stage::Start(_) | Stage::Over => return,
        };
        turn.until(until);
        turn.blocked(NotYet::Pause);
    }
}
