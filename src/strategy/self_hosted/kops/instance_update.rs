//! The replacement of one instance by kOps: cordon, remove from load balancers, drain, terminate and wait for the
//! interval.
//!
//! Source: kops `pkg/instancegroups/instancegroups.go`, `drainTerminateAndWait` and `drainNode`.

use std::fmt;

use super::settings::KopsSettings;
use crate::base::{Collect, Span, Time};
use crate::strategy::actor::step_failure::StepFailure;
use crate::strategy::actor::turn::ActorTurn;
use crate::strategy::actor::wait::{Poll, WaitReason};
use crate::strategy::drain::settings::DrainSettings;
use crate::strategy::drain::{Drain, DrainResult};
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::store::change::ApiError;

/// Polling interval while waiting for a load balancer to deregister an instance. kOps drains the node only once the
/// target is unused. Source: kops `upup/pkg/fi/cloudup/awsup/aws_cloud.go`, `deregisterInstanceFromTargetGroup`.
const DEREGISTER_POLL_INTERVAL: Span = Span::secs(5);

/// Why an instance group's rolling update failed. The variant determines whether kOps continues with other groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RollingUpdateError {
    /// A drain, cordon, taint or label request failed; kOps abandons the instance group.
    Drain(String),
    Validation(String),
}

impl RollingUpdateError {
    /// Whether this error stops the whole update even when it occurs in a worker group, in releases with
    /// `exits_on_timeout` (kops `isExitableError`).
    pub(super) fn stops_whole_update(&self) -> bool {
        match self {
            RollingUpdateError::Drain(_) => false,
            RollingUpdateError::Validation(_) => true,
        }
    }
}

impl fmt::Display for RollingUpdateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RollingUpdateError::Drain(text) | RollingUpdateError::Validation(text) => f.write_str(text),
        }
    }
}

/// An instance that kOps will replace, as it was when kOps listed the instance groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InstanceToReplace {
    pub(super) node: NodeId,
    pub(super) node_name: String,
    /// Whether the instance had a Node object. Without one, the drain is skipped.
    pub(super) has_node_object: bool,
}

/// The state machine that drains and terminates one instance.
#[derive(Clone, Debug)]
pub(super) struct InstanceUpdate {
    instance: InstanceToReplace,
    post_terminate_delay: Span,
    phase: Option<StepPhase>,
    terminated: bool,
    state: InstanceUpdateState,
}

#[derive(Clone, Debug)]
enum InstanceUpdateState {
    /// Nothing has happened yet. An instance without a Node, or any with `--cloudonly`, skips to `Terminate`.
    Begin,
    /// Waiting for the response to the cordon request with this ID.
    Cordon(u32),
    /// Waiting for the response to the request that labels the node as excluded from load balancers.
    ExcludeFromBalancers(u32),
    /// Waiting for the API load balancer to deregister the control-plane node.
    Deregister { control_plane_node: MasterId, since: Time },
    /// The node's pods are being evicted, until all are gone or the drain fails.
    Drain(Drain),
    /// The drain has succeeded, and kOps sleeps for `--post-drain-delay`.
    PostDrainDelay { until: Time },
    /// About to terminate the instance.
    Terminate,
    /// The instance was terminated, and kOps sleeps for the group's interval.
    PostTerminateDelay { until: Time },
    /// The update has ended. It does not wait for the replacement, which the group's validation does.
    Finished(Result<(), RollingUpdateError>),
}

impl InstanceUpdate {
    pub(super) fn new(instance: InstanceToReplace, interval: Span) -> InstanceUpdate {
        InstanceUpdate {
            instance,
            post_terminate_delay: interval,
            phase: None,
            terminated: false,
            state: InstanceUpdateState::Begin,
        }
    }

    pub(super) fn node(&self) -> NodeId {
        self.instance.node
    }

    pub(super) fn result(&self) -> Option<&Result<(), RollingUpdateError>> {
        if let InstanceUpdateState::Finished(result) = &self.state { Some(result) } else { None }
    }

    pub(super) fn advance_update(&mut self, settings: &KopsSettings, turn: &mut ActorTurn<'_, '_>) {
        while let Some(next) = self.next_state(settings, turn) {
            self.state = next;
        }
    }

    fn next_state(&mut self, settings: &KopsSettings, turn: &mut ActorTurn<'_, '_>) -> Option<InstanceUpdateState> {
        let now = turn.now();
        match &mut self.state {
            InstanceUpdateState::Begin => Some(self.begin_removal(settings, turn)),
            InstanceUpdateState::Cordon(id) => turn.answer(*id).map(|result| self.on_cordoned(result, settings, turn)),
            InstanceUpdateState::ExcludeFromBalancers(id) => {
                turn.answer(*id).map(|result| self.on_excluded_from_lb(result, settings, turn))
            }
            InstanceUpdateState::Deregister { control_plane_node: master, since } => {
                let is_poll_due = Poll { phase: *since, period: DEREGISTER_POLL_INTERVAL }.ticks_at(now);
                (is_poll_due && !turn.seen.is_balanced(*master)).then(|| self.start_drain(settings, turn))
            }
            InstanceUpdateState::Drain(drain) => {
                drain.step(turn).map(|drained| self.on_drained(&drained, settings, turn))
            }
            InstanceUpdateState::PostDrainDelay { until } => (now >= *until).then_some(InstanceUpdateState::Terminate),
            InstanceUpdateState::Terminate => Some(self.terminate_instance(turn)),
            InstanceUpdateState::PostTerminateDelay { until } => (now >= *until).then(|| {
                self.enter_phase(None, turn);
                InstanceUpdateState::Finished(Ok(()))
            }),
            InstanceUpdateState::Finished(_) => None,
        }
    }

    /// Cordons the node, or goes straight to termination with `cloudonly` or without a Node object.
    fn begin_removal(&mut self, settings: &KopsSettings, turn: &mut ActorTurn<'_, '_>) -> InstanceUpdateState {
        if settings.cloudonly || !self.instance.has_node_object {
            return InstanceUpdateState::Terminate;
        }
        self.enter_phase(Some(StepPhase::Cordoned), turn);
        InstanceUpdateState::Cordon(turn.give(Command::Cordon(self.instance.node)))
    }

    fn on_cordoned(
        &mut self,
        result: Result<(), ApiError>,
        settings: &KopsSettings,
        turn: &mut ActorTurn<'_, '_>,
    ) -> InstanceUpdateState {
        match result {
            // The Node object is already gone, so skip the drain and terminate the instance.
            Err(ApiError::NotFound) => InstanceUpdateState::Terminate,
            Err(error) => {
                turn.blame(StepFailure::Api(self.instance.node));
                self.on_drain_failed(&format!("error cordoning node: {}", error.name()), settings, turn)
            }
            Ok(()) if settings.release.deregisters_before_drain => {
                InstanceUpdateState::ExcludeFromBalancers(turn.give(Command::ExcludeFromBalancers(self.instance.node)))
            }
            Ok(()) => self.start_drain(settings, turn),
        }
    }

    fn on_excluded_from_lb(
        &mut self,
        result: Result<(), ApiError>,
        settings: &KopsSettings,
        turn: &mut ActorTurn<'_, '_>,
    ) -> InstanceUpdateState {
        if let Err(error) = result
            && error != ApiError::NotFound
        {
            turn.blame(StepFailure::Api(self.instance.node));
            let reason = format!("error excluding node from load balancer: {}", error.name());
            return self.on_drain_failed(&reason, settings, turn);
        }
        // Only control-plane nodes are deregistered here; workers leave Service load balancers by the exclusion label.
        // A sole API server stays registered, or its own node could not be drained (kops issue 14172).
        let deregisters = settings.deregister_control_plane && turn.seen.spec.control_plane.replicas > 1;
        if let Some(master) = turn.seen.instance(self.instance.node).master.filter(|_| deregisters) {
            self.enter_phase(Some(StepPhase::Detaching), turn);
            turn.give(Command::DeregisterServer(master));
            return InstanceUpdateState::Deregister { control_plane_node: master, since: turn.now() };
        }
        self.start_drain(settings, turn)
    }

    fn start_drain(&mut self, settings: &KopsSettings, turn: &mut ActorTurn<'_, '_>) -> InstanceUpdateState {
        self.enter_phase(Some(StepPhase::Draining), turn);
        let how = DrainSettings { timeout: settings.drain_timeout, ..DrainSettings::new() };
        InstanceUpdateState::Drain(Drain::of_cordoned(self.instance.node, how))
    }

    fn on_drained(
        &mut self,
        drained: &DrainResult,
        settings: &KopsSettings,
        turn: &mut ActorTurn<'_, '_>,
    ) -> InstanceUpdateState {
        if drained.retries429 > 0 {
            let (label, times) = (&self.instance.node_name, drained.retries429);
            let times = if times == 1 { "once".to_owned() } else { format!("{times} times") };
            turn.remark(format!("drain of node {label}: blocked evictions were retried {times}"));
        }
        if !drained.errors.is_empty() {
            let errors = drained.errors.iter().map(|error| error.described(turn.seen)).collect_vec();
            return self.on_drain_failed(&errors.join(", "), settings, turn);
        }
        self.enter_phase(Some(StepPhase::Detaching), turn);
        InstanceUpdateState::PostDrainDelay { until: turn.now() + settings.post_drain_delay }
    }

    /// Fails the instance's update if `fail_on_drain_error` is set. Otherwise terminates the instance anyway.
    fn on_drain_failed(
        &mut self,
        reason: &str,
        settings: &KopsSettings,
        turn: &mut ActorTurn<'_, '_>,
    ) -> InstanceUpdateState {
        let error = RollingUpdateError::Drain(format!("failed to drain node {}: {reason}", self.instance.node_name));
        self.enter_phase(None, turn);
        if settings.fail_on_drain_error {
            return InstanceUpdateState::Finished(Err(error));
        }
        turn.remark(format!("ignoring error: {error}"));
        InstanceUpdateState::Terminate
    }

    fn terminate_instance(&mut self, turn: &mut ActorTurn<'_, '_>) -> InstanceUpdateState {
        // kOps does not fail if something else has already deleted the instance, so terminate it only if it runs.
        if turn.seen.instance(self.instance.node).running {
            turn.give(Command::Terminate(self.instance.node));
        }
        self.terminated = true;
        self.enter_phase(Some(StepPhase::Soak), turn);
        InstanceUpdateState::PostTerminateDelay { until: turn.now() + self.post_terminate_delay }
    }

    fn enter_phase(&mut self, phase: Option<StepPhase>, turn: &mut ActorTurn<'_, '_>) {
        turn.change_phase(UpgradeUnit::Node(self.instance.node), &mut self.phase, phase);
    }

    pub(super) fn has_terminated(&self) -> bool {
        self.terminated
    }

    pub(super) fn register_wakeups(&self, turn: &mut ActorTurn<'_, '_>) {
        match &self.state {
            InstanceUpdateState::Drain(drain) => drain.arm(turn),
            InstanceUpdateState::PostDrainDelay { until } | InstanceUpdateState::PostTerminateDelay { until } => {
                turn.pause_until(*until)
            }
            InstanceUpdateState::Deregister { since, .. } => {
                turn.pause_until(Poll { phase: *since, period: DEREGISTER_POLL_INTERVAL }.after(turn.now()))
            }
            InstanceUpdateState::Begin
            | InstanceUpdateState::Cordon(_)
            | InstanceUpdateState::ExcludeFromBalancers(_)
            | InstanceUpdateState::Terminate
            | InstanceUpdateState::Finished(_) => {
                if turn.seen.api.is_err() {
                    turn.blocked(WaitReason::ApiSilent);
                }
            }
        }
    }
}
