//! Building blocks shared by many upgrade plans.

use super::condition::Condition;
use super::plan::*;
use crate::base::{IntOrPercent, Span};
use crate::config::Values;
use crate::strategy::drain::{Attempts, DrainSettings};
use crate::strategy::shell::typed_drain;
use crate::world::messages::disturbance::MasterProcess;
use crate::world::messages::fact::StepPhase;

/// client-go's default QPS and burst. Source: client-go `rest/config.go`.
pub const CLIENT_GO_RATE: (u32, u32) = (5, 10);
/// Polling interval that approximates a controller's watch. Estimate: it sees a change within a second.
pub const WATCHES: Span = Span::secs(1);
/// Polling interval of an operator or a script that runs `kubectl get`. Estimate.
pub const SCRIPT_LOOKS: Span = Span::secs(10);

impl Plan {
    /// Creates a plan that starts at `start`, has no maintenance window and uses client-go's default rate limit.
    pub fn of(start: Span, stages: Vec<Stage>) -> Plan {
        Plan { start, api_rate: CLIENT_GO_RATE, stages, window: None }
    }
}

impl Stage {
    /// Creates an upgrade plan's stage that applies `steps` to the outdated nodes of `groups`, one at a time in list
    /// order. The first error stops the plan.
    pub fn of(name: &str, groups: Groups, steps: Vec<Step>) -> Stage {
        Stage {
            name: name.to_owned(),
            rollout: None,
            groups,
            together: false,
            select: Select::Outdated,
            template: true,
            delay: Span::ZERO,
            before: None,
            surge: None,
            scarce: Scarce::Waits,
            premark: Premark::None,
            marks_first: false,
            order: Order::List,
            pace: Pace::Window { most: Amount::count(1), brake: false },
            admits: Admits::Any,
            steps,
            in_step: false,
            limit: None,
            skips_gone: false,
            any_time: false,
            finish: Vec::new(),
            rollback: Rollback { after: None, drain: evicts() },
            on_error: OnError::all(Action::StopRun),
        }
    }
    /// Creates an upgrade plan's stage that only restarts the workload `app` and waits for its rollout to finish.
    pub fn rollout(name: &str, app: &str, deadline: Option<Span>) -> Stage {
        let rollout = Rollout { app: app.to_owned(), deadline };
        Stage { rollout: Some(rollout), ..Stage::of(name, Groups::Named(Vec::new()), Vec::new()) }
    }
    /// Sets the maximum number of nodes to upgrade concurrently.
    pub fn at_once(self, most: Amount) -> Stage {
        Stage { pace: Pace::Window { most, brake: false }, ..self }
    }
}

/// Interval between eviction retries when the drain library's retry delay is zero. Its API client allows 5 requests per
/// second.
pub const NO_DELAY: Span = Span::millis(200);

/// Returns drain attempts of duration `length` for a controller whose backoff doubles from 5 ms to 1000 s with each
/// failure. Estimate: pauses of one second at first, and the maximum after half an hour. Source: client-go
/// `util/workqueue`, DefaultTypedControllerRateLimiter, which controller-runtime also uses.
pub const fn controllers_attempts(length: Span) -> Attempts {
    Attempts { length, pause: Span::secs(1), slow_after: Span::mins(30), slow_pause: Span::secs(1000) }
}

/// Returns a kubectl-style drain without a timeout.
pub const fn evicts() -> Drain {
    Drain { how: DrainSettings::new(), on_deadline: OnDeadline::Fail }
}

/// Returns a drain step that fails after `timeout`. Zero means no timeout.
pub fn drain_within(timeout: Span) -> Step {
    let timeout = Some(timeout).filter(|timeout| !timeout.is_zero());
    Step::Drain(Drain { how: DrainSettings { timeout, ..DrainSettings::new() }, on_deadline: OnDeadline::Fail })
}

/// Returns a `kubectl drain` step that uses the `drain_timeout` setting and the flags configured in `values`.
pub(in crate::strategy) fn kubectl_drain_step(values: &Values) -> Step {
    let timeout = Some(values.span("drain_timeout")).filter(|timeout| !timeout.is_zero());
    let how = DrainSettings { timeout, ..typed_drain(values).unwrap_or_default() };
    Step::Drain(Drain { how, on_deadline: OnDeadline::Fail })
}

/// Returns a drain step that deletes the remaining pods after `timeout`, then waits at most `FORCED` for them to
/// terminate.
pub fn drain_then_force(timeout: Span) -> Step {
    let how = DrainSettings { timeout: Some(timeout), ..DrainSettings::new() };
    Step::Drain(Drain { how, on_deadline: OnDeadline::Force(FORCED) })
}

/// How long to wait for force-deleted pods. Estimate: longer than a typical termination grace period.
pub const FORCED: Span = Span::mins(1);

/// Returns a health check that waits for the upgraded node to be Ready, polling at interval `every`.
pub fn node_ready(every: Span) -> Gate {
    Gate::of(vec![Condition::NodeReady], every)
}

/// Returns an upgrade of control-plane components that run as a single binary and therefore restart together.
pub fn swap_as_one() -> Swap {
    Swap {
        processes: MasterProcess::ALL.to_vec(),
        together: true,
        one_process: true,
        every: WATCHES,
        deadline: None,
        rollback: false,
    }
}

/// Returns the stage for a provider-managed control plane. Replicas are deregistered from the load balancer and
/// replaced one at a time, with no drain and no visible etcd ordering. Each replica is unavailable until its new
/// instance is up.
pub fn managed_control_plane() -> Stage {
    let steps = vec![
        Step::Deregister,
        Step::Wait(StepPhase::Detaching, MANAGED_LB_DEREGISTRATION_DELAY),
        Step::Transition(Transition::Terminate),
        Step::Gate(Gate::of(vec![Condition::NodeReady, Condition::ControlPlane], MANAGED_CONTROL_PLANE_POLL_INTERVAL)),
    ];
    Stage { order: Order::Random, ..Stage::of("control plane", Groups::Masters, steps) }
}

/// Returns the stage for a managed control plane that launches each new replica before removing the old one. A replica
/// that is not healthy within `deadline` is removed, and those already replaced are rolled back the same way.
pub fn reverting_control_plane(deadline: Span) -> Stage {
    let steps = master_behind_its_successor(Some(deadline));
    let on_error = OnError {
        gate: Action::RollBack,
        provision: Action::RollBack,
        ..OnError::retries(MANAGED_CONTROL_PLANE_POLL_INTERVAL)
    };
    Stage { order: Order::Random, on_error, ..Stage::of("control plane", Groups::Masters, steps) }
}

/// Returns the steps that launch a new control-plane node, wait until it serves, and then remove the old one from the
/// load balancer and etcd and terminate it.
pub fn master_behind_its_successor(deadline: Option<Span>) -> Vec<Step> {
    let serves = Gate::of(vec![Condition::NodeReady, Condition::ControlPlane], MANAGED_CONTROL_PLANE_POLL_INTERVAL);
    vec![
        Step::Surge { most: Amount::count(1), until: Gate { deadline, ..serves } },
        Step::MoveLeader,
        Step::Deregister,
        Step::Wait(StepPhase::Detaching, MANAGED_LB_DEREGISTRATION_DELAY),
        Step::Gate(Gate::of(vec![Condition::MemberRemovable], MANAGED_CONTROL_PLANE_POLL_INTERVAL)),
        Step::RemoveMember,
        Step::Transition(Transition::Replace),
    ]
}

/// Time for a managed load balancer to deregister a replica. Estimate: longer than a typical deregistration.
const MANAGED_LB_DEREGISTRATION_DELAY: Span = Span::secs(30);
/// Polling interval of health checks on a managed control plane. Estimate.
const MANAGED_CONTROL_PLANE_POLL_INTERVAL: Span = Span::secs(10);

/// Returns a step that launches a node's replacement first, for at most `surge` nodes at a time. Further nodes proceed
/// without one.
pub fn surge_first(surge: IntOrPercent, ready: Gate) -> Step {
    Step::Surge { most: Amount::up(surge), until: ready }
}

/// Returns a concurrency of `surge` (rounded up) plus `unavailable` (rounded down) nodes, like a Deployment's
/// `maxSurge` and `maxUnavailable`.
pub fn surge_and(surge: IntOrPercent, unavailable: IntOrPercent) -> Pace {
    Pace::Surge { surge: Amount::up(surge), unavailable: Amount::down(unavailable) }
}

/// The control-plane static pods other than etcd, in the order that kubeadm upgrades them.
pub const SERVERS: [MasterProcess; 3] =
    [MasterProcess::ApiServer, MasterProcess::ControllerManager, MasterProcess::Scheduler];

/// Returns a blue-green stage: launches `green` new nodes (a count or a percentage of the group), and cordons all old
/// nodes once `ready` passes.
pub fn blue_green(name: &str, green: IntOrPercent, ready: Gate, steps: Vec<Step>) -> Stage {
    let surge = Surge { by: SurgeBy::Amount(Amount::up(green)), until: ready };
    Stage { surge: Some(surge), premark: Premark::Cordon, ..Stage::of(name, Groups::Workers, steps) }
}

/// Returns a stage that replaces up to `most` control-plane nodes at a time. Each is cordoned, drained for at most 15
/// minutes and terminated; the next starts when the replacement and its static pods are Ready.
pub fn replaced_masters(most: Amount) -> Stage {
    let drain = drain_within(CONTROL_PLANE_DRAIN_TIMEOUT);
    Stage::of("masters", Groups::Masters, replaced(drain, POST_DRAIN_DELAY)).at_once(most)
}

/// Drain timeout for a control-plane node, as in kOps (`cmd/kops/rolling-update_cluster.go`, DrainTimeout).
const CONTROL_PLANE_DRAIN_TIMEOUT: Span = Span::mins(15);
/// Delay after draining a control-plane node, as in kOps (PostDrainDelay).
const POST_DRAIN_DELAY: Span = Span::secs(5);

/// Returns the steps that cordon, drain and terminate a node, then wait for its replacement to be Ready. `settle` is
/// the delay after the drain.
pub fn replaced(drain: Step, settle: Span) -> Vec<Step> {
    vec![
        Step::Cordon,
        drain,
        Step::Wait(StepPhase::Detaching, settle),
        Step::Transition(Transition::Terminate),
        Step::Gate(Gate::of(vec![Condition::NodeReady, Condition::StaticPods], SCRIPT_LOOKS)),
    ]
}
