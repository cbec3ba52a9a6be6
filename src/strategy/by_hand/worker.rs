//! Restarts one worker: drains it, stops its processes, waits, starts them, waits for Ready, uncordons it and pauses.

use super::Settings;
use crate::base::{Span, Time};
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::drain::Drain;
use crate::strategy::shell::Launch;
use crate::strategy::turn::Turn;
use crate::world::ids::NodeId;
use crate::world::messages::command::{Command, NodeProcess};
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::messages::reported::Sight;
use crate::world::store::NodeReady;

/// Polling interval while waiting for the node to be Ready. The first check is immediate. Estimate.
const READY_POLL: Span = Span::secs(1);

/// A worker's processes in stop order. `None` is the container runtime; stopping it has no simulated effect, because
/// its containers keep running.
const STOPPED: [Option<NodeProcess>; 3] = [Some(NodeProcess::Proxy), Some(NodeProcess::Kubelet), None];

/// The state machine that restarts or upgrades one worker.
#[derive(Clone, Debug)]
pub(super) struct WorkerTurn {
    node: NodeId,
    label: String,
    phase: Option<StepPhase>,
    /// Startup delay of the current shell command.
    launch: Launch,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    Begin,
    Drain(Drain),
    /// Stopping the processes; this many entries of [`STOPPED`] are done.
    Stop(usize),
    /// Waiting until `at`, then continuing with `then`.
    Until {
        at: Time,
        then: Then,
    },
    /// Polling until the node is Ready.
    Ready {
        looks: Poll,
    },
    Uncordon,
    Uncordoning(u32),
    Settle,
    Over,
}

/// The action that follows a fixed wait in a worker's restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Then {
    /// Installs the new version, if any, and starts the container runtime.
    Runtime,
    /// Starts the kubelet.
    Kubelet,
    /// Starts kube-proxy.
    Proxy,
    /// Starts polling for the node to be Ready.
    Look,
    /// Finishes this worker.
    Over,
}

impl Then {
    /// Whether the action runs a shell command and therefore has a startup delay.
    fn is_command(self) -> bool {
        match self {
            Then::Runtime | Then::Kubelet | Then::Proxy | Then::Look => true,
            Then::Over => false,
        }
    }
}

impl WorkerTurn {
    pub(super) fn new(node: NodeId, label: String) -> WorkerTurn {
        WorkerTurn { node, label, phase: None, launch: Launch::default(), stage: Stage::Begin }
    }

    /// Advances the worker's restart as far as possible. Returns the result once it has finished.
    pub(super) fn step(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<Result<(), String>> {
        loop {
            match self.next(settings, turn) {
                None => return None,
                Some(Ok(Stage::Over)) => {
                    self.enter(None, turn);
                    return Some(Ok(()));
                }
                Some(Ok(stage)) => self.stage = stage,
                Some(Err(why)) => {
                    self.enter(None, turn);
                    return Some(Err(why));
                }
            }
        }
    }

    /// Returns the next stage or the script's error, or `None` if the script has to wait.
    fn next(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<Result<Stage, String>> {
        let (now, ready) = (turn.now(), self.is_ready(turn));
        let stage = match &mut self.stage {
            Stage::Begin => match settings.drain {
                Some(how) => {
                    self.enter(Some(StepPhase::Draining), turn);
                    if !self.launch.is_through(settings.command_time, turn) {
                        return None;
                    }
                    Stage::Drain(Drain::cordon_first(self.node, how))
                }
                None => Stage::Stop(0),
            },
            Stage::Drain(drain) => {
                let drained = drain.step(turn)?;
                turn.remark(drained.told(&self.label));
                match drained.failure(&self.label, turn.seen) {
                    None => Stage::Stop(0),
                    Some(why) => return Some(Err(why)),
                }
            }
            Stage::Stop(stopped) => {
                let stopped = *stopped;
                self.stop(stopped, settings, turn)?
            }
            Stage::Until { at, then } if now >= *at => {
                let then = *then;
                if then == Then::Look {
                    self.enter(Some(StepPhase::Joining), turn);
                }
                if then.is_command() && !self.launch.is_through(settings.command_time, turn) {
                    return None;
                }
                self.waited(then, settings, turn)
            }
            Stage::Ready { looks } if looks.ticks_at(now) && ready => match settings.drain {
                Some(_) => {
                    self.enter(None, turn);
                    Stage::Uncordon
                }
                None => Stage::Settle,
            },
            Stage::Uncordon => {
                if !self.launch.is_through(settings.command_time, turn) {
                    return None;
                }
                Stage::Uncordoning(turn.give(Command::Uncordon(self.node)))
            }
            Stage::Uncordoning(order) => match turn.answer(*order)? {
                Ok(()) => Stage::Settle,
                Err(error) => return Some(Err(format!("unable to uncordon node {}: {}", self.label, error.name()))),
            },
            Stage::Settle => {
                self.enter(Some(StepPhase::Soak), turn);
                Stage::Until { at: now + settings.worker_pause, then: Then::Over }
            }
            Stage::Until { .. } | Stage::Ready { .. } | Stage::Over => return None,
        };
        Some(Ok(stage))
    }

    /// Performs the action `then` after a fixed wait and returns the next stage.
    fn waited(&self, then: Then, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        let start = |process| Command::StartNodeProcess { node: self.node, process };
        let at = turn.now() + settings.service_start;
        match then {
            Then::Runtime => {
                self.install(turn);
                Stage::Until { at, then: Then::Kubelet }
            }
            Then::Kubelet => {
                turn.give(start(NodeProcess::Kubelet));
                Stage::Until { at, then: Then::Proxy }
            }
            Then::Proxy => {
                turn.give(start(NodeProcess::Proxy));
                Stage::Until { at, then: Then::Look }
            }
            Then::Look => Stage::Ready { looks: Poll { phase: turn.now(), period: READY_POLL } },
            Then::Over => Stage::Over,
        }
    }

    /// Stops the next process once its shell command's startup delay has passed, and returns the next stage.
    fn stop(&mut self, stopped: usize, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<Stage> {
        self.enter(Some(StepPhase::Transition), turn);
        let Some(process) = STOPPED.get(stopped) else {
            return Some(Stage::Until { at: turn.now() + settings.worker_down, then: Then::Runtime });
        };
        if !self.launch.is_through(settings.command_time, turn) {
            return None;
        }
        if let Some(process) = *process {
            turn.give(Command::StopNodeProcess { node: self.node, process });
        }
        Some(Stage::Stop(stopped + 1))
    }

    fn install(&self, turn: &mut Turn<'_, '_>) {
        let version = turn.seen.goal.nodes;
        if turn.seen.instance(self.node).version != version {
            turn.give(Command::Install { node: self.node, version });
        }
    }

    /// Whether the API server reports the node as Ready. The node stays Ready if its kubelet is down for less than the
    /// node monitor grace period.
    fn is_ready(&self, turn: &Turn<'_, '_>) -> bool {
        turn.seen.api.is_ok() && turn.seen.node(self.node).is_some_and(|node| node.ready == NodeReady::True)
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn arm(&self, turn: &mut Turn<'_, '_>) {
        if self.launch.arm(turn) {
            return;
        }
        match &self.stage {
            Stage::Drain(drain) => drain.arm(turn),
            Stage::Until { at, .. } => {
                turn.until(*at);
                turn.blocked(NotYet::Pause);
            }
            Stage::Ready { looks } => {
                turn.blocked(NotYet::Gate(format!("node {} is not Ready", self.label)));
                turn.poll(*looks, Sight::Machines);
                // A change already seen between two polls is not notified again, so set a timer for the next poll.
                if self.is_ready(turn) {
                    turn.until(looks.after(turn.now()));
                }
            }
            Stage::Begin | Stage::Stop(_) | Stage::Uncordon | Stage::Uncordoning(_) | Stage::Settle | Stage::Over => {
                if turn.seen.api.is_err() {
                    turn.blocked(NotYet::ApiSilent);
                }
            }
        }
    }

    fn enter(&mut self, phase: Option<StepPhase>, turn: &mut Turn<'_, '_>) {
        if self.phase == phase {
            return;
        }
        let unit = Unit::Node(self.node);
        if let Some(left) = std::mem::replace(&mut self.phase, phase) {
            turn.end(unit, left);
        }
        if let Some(phase) = phase {
            turn.begin(unit, phase);
        }
    }
}
