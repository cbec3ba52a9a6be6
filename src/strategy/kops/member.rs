//! The replacement of one instance by kOps: cordon, remove from load balancers, drain, terminate and wait for the
//! interval.
//!
//! Source: kops `pkg/instancegroups/instancegroups.go`, `drainTerminateAndWait` and `drainNode`.

use std::fmt;

use super::settings::Settings;
use crate::base::{Span, Time};
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::drain::{Drain, DrainSettings, Drained};
use crate::strategy::turn::Turn;
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::store::ApiError;

/// Polling interval while waiting for a load balancer to deregister an instance. kOps drains the node only once the
/// target is unused. Source: kops `upup/pkg/fi/cloudup/awsup/aws_cloud.go`, `deregisterInstanceFromTargetGroup`.
const TARGET_LOOKS: Span = Span::secs(5);

/// Why an instance group's rolling update failed. The variant determines whether kOps continues with other groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RollError {
    /// A drain, cordon, taint or label request failed; kOps abandons the instance group.
    Drain(String),
    /// Cluster validation failed.
    Validation(String),
}

impl RollError {
    /// Whether this error stops the whole update even when it occurs in a worker group (kops `exitableError`).
    pub(super) fn is_exitable(&self) -> bool {
        match self {
            RollError::Drain(_) => false,
            RollError::Validation(_) => true,
        }
    }
}

impl fmt::Display for RollError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RollError::Drain(text) | RollError::Validation(text) => f.write_str(text),
        }
    }
}

/// An instance to replace, as it was when kOps listed the instance groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Selected {
    pub(super) node: NodeId,
    pub(super) label: String,
    /// Whether the instance had a Node object. Without one, the drain is skipped.
    pub(super) registered: bool,
}

/// The state machine that drains and terminates one instance.
#[derive(Clone, Debug)]
pub(super) struct Member {
    machine: Selected,
    interval: Span,
    phase: Option<StepPhase>,
    terminated: bool,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    Begin,
    Cordon(u32),
    Exclude(u32),
    /// Waiting for the API load balancer to deregister the control-plane node.
    Deregister {
        master: MasterId,
        since: Time,
    },
    Drain(Drain),
    Settle {
        until: Time,
    },
    Terminate,
    Interval {
        until: Time,
    },
    Over(Result<(), RollError>),
}

impl Member {
    pub(super) fn new(machine: Selected, interval: Span) -> Member {
        Member { machine, interval, phase: None, terminated: false, stage: Stage::Begin }
    }

    /// Returns the instance being replaced.
    pub(super) fn node(&self) -> NodeId {
        self.machine.node
    }

    /// Returns the result once the instance has been processed.
    pub(super) fn result(&self) -> Option<&Result<(), RollError>> {
        match &self.stage {
            Stage::Over(result) => Some(result),
            Stage::Begin
            | Stage::Cordon(_)
            | Stage::Exclude(_)
            | Stage::Deregister { .. }
            | Stage::Drain(_)
            | Stage::Settle { .. }
            | Stage::Terminate
            | Stage::Interval { .. } => None,
        }
    }

    /// Advances the instance's drain and termination as far as possible.
    pub(super) fn step(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) {
        while let Some(next) = self.next(settings, turn) {
            self.stage = next;
        }
    }

    fn next(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Option<Stage> {
        let now = turn.now();
        match &mut self.stage {
            Stage::Begin => Some(self.begin(settings, turn)),
            Stage::Cordon(order) => {
                let result = turn.answer(*order)?;
                Some(self.cordoned(result, settings, turn))
            }
            Stage::Exclude(order) => {
                let result = turn.answer(*order)?;
                Some(self.excluded(result, settings, turn))
            }
            Stage::Deregister { master, since } => {
                let looks = Poll { phase: *since, period: TARGET_LOOKS }.ticks_at(now);
                (looks && !turn.seen.is_balanced(*master)).then(|| self.drain(settings, turn))
            }
            Stage::Drain(drain) => {
                let drained = drain.step(turn)?;
                Some(self.drained(&drained, settings, turn))
            }
            Stage::Settle { until } => (now >= *until).then_some(Stage::Terminate),
            Stage::Terminate => Some(self.terminate(turn)),
            Stage::Interval { until } => {
                let over = now >= *until;
                over.then(|| {
                    self.enter(None, turn);
                    Stage::Over(Ok(()))
                })
            }
            Stage::Over(_) => None,
        }
    }

    fn begin(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        if settings.cloudonly || !self.machine.registered {
            return Stage::Terminate;
        }
        self.enter(Some(StepPhase::Cordoned), turn);
        Stage::Cordon(turn.give(Command::Cordon(self.machine.node)))
    }

    fn cordoned(&mut self, result: Result<(), ApiError>, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        match result {
            // A node that no longer exists needs no drain.
            Err(ApiError::NotFound) => Stage::Terminate,
            Err(error) => self.drain_failed(&format!("error cordoning node: {}", error.name()), settings, turn),
            Ok(()) if settings.era.deregisters => {
                Stage::Exclude(turn.give(Command::ExcludeFromBalancers(self.machine.node)))
            }
            Ok(()) => self.drain(settings, turn),
        }
    }

    fn excluded(&mut self, result: Result<(), ApiError>, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        if let Err(error) = result
            && error != ApiError::NotFound
        {
            return self.drain_failed(
                &format!("error excluding node from load balancer: {}", error.name()),
                settings,
                turn,
            );
        }
        // Worker groups have no load balancer of their own; Service load balancers honor the exclusion label. A single
        // API server must stay reachable, or its own node could not be drained (kops issue 14172).
        let deregisters = settings.deregister_control_plane && turn.seen.spec.control_plane.replicas > 1;
        if let Some(master) = turn.seen.instance(self.machine.node).master.filter(|_| deregisters) {
            self.enter(Some(StepPhase::Detaching), turn);
            turn.give(Command::DeregisterServer(master));
            return Stage::Deregister { master, since: turn.now() };
        }
        self.drain(settings, turn)
    }

    fn drain(&mut self, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        self.enter(Some(StepPhase::Draining), turn);
        let how = DrainSettings { timeout: settings.drain_timeout, ..DrainSettings::new() };
        Stage::Drain(Drain::of_cordoned(self.machine.node, how))
    }

    fn drained(&mut self, drained: &Drained, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        if drained.retries429 > 0 {
            let (label, times) = (&self.machine.label, drained.retries429);
            let times = if times == 1 { "once".to_owned() } else { format!("{times} times") };
            turn.remark(format!("drain of node {label}: blocked evictions were retried {times}"));
        }
        if !drained.errors.is_empty() {
            let errors: Vec<String> = drained.errors.iter().map(|error| error.described(turn.seen)).collect();
            return self.drain_failed(&errors.join(", "), settings, turn);
        }
        self.enter(Some(StepPhase::Detaching), turn);
        Stage::Settle { until: turn.now() + settings.post_drain_delay }
    }

    fn drain_failed(&mut self, why: &str, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        let text = format!("failed to drain node {}: {why}", self.machine.label);
        self.fail(RollError::Drain(text), settings, turn)
    }

    /// Handles a drain error. With `fail_on_drain_error`, stops and leaves the node as it is; otherwise proceeds to
    /// terminate it.
    fn fail(&mut self, error: RollError, settings: &Settings, turn: &mut Turn<'_, '_>) -> Stage {
        self.enter(None, turn);
        if settings.fail_on_drain_error {
            return Stage::Over(Err(error));
        }
        turn.remark(format!("ignoring error: {error}"));
        Stage::Terminate
    }

    fn terminate(&mut self, turn: &mut Turn<'_, '_>) -> Stage {
        // Terminating an instance that is already gone has no effect.
        if turn.seen.instance(self.machine.node).running {
            turn.give(Command::Terminate(self.machine.node));
        }
        self.terminated = true;
        self.enter(Some(StepPhase::Soak), turn);
        Stage::Interval { until: turn.now() + self.interval }
    }

    fn enter(&mut self, phase: Option<StepPhase>, turn: &mut Turn<'_, '_>) {
        let unit = Unit::Node(self.machine.node);
        if let Some(left) = std::mem::replace(&mut self.phase, phase) {
            turn.end(unit, left);
        }
        if let Some(phase) = phase {
            turn.begin(unit, phase);
        }
    }

    /// Whether the instance has been terminated, so that tracking of its replacement can start.
    pub(super) fn has_terminated(&self) -> bool {
        self.terminated
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn arm(&self, turn: &mut Turn<'_, '_>) {
        match &self.stage {
            Stage::Drain(drain) => drain.arm(turn),
            Stage::Settle { until } | Stage::Interval { until } => {
                turn.until(*until);
                turn.blocked(NotYet::Pause);
            }
            Stage::Deregister { since, .. } => {
                turn.until(Poll { phase: *since, period: TARGET_LOOKS }.after(turn.now()));
                turn.blocked(NotYet::Pause);
            }
            Stage::Begin | Stage::Cordon(_) | Stage::Exclude(_) | Stage::Terminate | Stage::Over(_) => {
                if turn.seen.api.is_err() {
                    turn.blocked(NotYet::ApiSilent);
                }
            }
        }
    }
}
