//! An upgrade plan as plain data. A plan is a list of stages over node groups. Each stage has a node order, a
//! concurrency, a list of steps to apply to each node, and an action for each class of error. The sibling modules run
//! it.
//!
//! The steps are a list rather than a fixed pipeline because tools differ in their order too: kubeadm upgrades a
//! control-plane node's static pods before it drains the node, Talos upgrades one component on all control-plane nodes
//! before the next, and AKS reimages the node that it has drained.

use super::condition::Condition;
use crate::base::{IntOrPercent, Span, Version};
pub use crate::strategy::actor::Window;
use crate::strategy::drain::settings::DrainSettings;
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::fact::StepPhase;
pub use crate::world::order::Order;

/// A cluster upgrade procedure as plain data: a start time, a maintenance window and a list of stages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// When the upgrade starts, measured from the start of the simulation.
    pub start: Span,
    /// QPS and burst of the upgrade tool's Kubernetes API client.
    pub api_rate: (u32, u32),
    /// The stages of the upgrade plan, which run one after another.
    pub stages: Vec<Stage>,
    /// The maintenance window in which node upgrades may start. `None` means any time.
    pub window: Option<Window>,
}

/// One stage of a plan: a set of node groups that are upgraded in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stage {
    /// The name of this stage of the upgrade plan, for messages.
    pub name: String,
    /// A workload to restart and wait for. A stage that sets this touches no nodes.
    pub rollout: Option<Rollout>,
    /// The node groups that this stage of the upgrade plan upgrades.
    pub groups: Groups,
    /// Whether the node groups of this upgrade stage are upgraded in parallel rather than sequentially.
    pub together: bool,
    /// Which nodes of each node group this stage of the upgrade plan upgrades.
    pub select: NodeSelection,
    /// Whether a group's instance template is set to the target version when the group's upgrade starts.
    pub template: bool,
    /// Delay before the first node group in this stage of the upgrade plan starts.
    pub delay: Span,
    /// Health check that must pass before a group's upgrade starts.
    pub before: Option<Gate>,
    /// Surge nodes to launch before the group's first node is upgraded.
    pub surge: Option<Surge>,
    /// What to do if the cloud provider lacks capacity for all surge nodes.
    pub on_shortage: OnSurgeShortage,
    /// How to taint or cordon all selected nodes before the first one is upgraded.
    pub premark: Premark,
    /// Whether the old nodes are tainted or cordoned (`premark`) before the surge nodes are launched, not after.
    pub marks_first: bool,
    /// The order in which this stage of the upgrade plan upgrades a node group's nodes.
    pub order: Order,
    /// How many nodes of a node group are upgraded concurrently in this stage of the upgrade plan.
    pub pace: Concurrency,
    /// Which pending nodes may start their upgrade: any, or only those whose pods can all be evicted.
    pub admits: NodeAdmission,
    /// The upgrade steps, such as cordon and drain, that are applied to each node in order.
    pub steps: Vec<Step>,
    /// Whether concurrent node upgrades run in lockstep: none starts the next step until all have finished the current
    /// one.
    pub lockstep: bool,
    /// Time limit for one node's whole upgrade.
    pub limit: Option<NodeTimeLimit>,
    /// Whether a node counts as done if something else deletes its instance. If false, that is a provisioning error.
    pub skips_gone: bool,
    /// Whether this upgrade stage may run outside the maintenance window. Set if the real tool starts it together with
    /// the previous stage, such as K3s agent Jobs that only wait for the server Jobs.
    pub any_time: bool,
    /// Steps to run after all of a group's nodes are upgraded.
    pub finish: Vec<FinalStep>,
    /// How a node group rolls back to its old nodes in this stage of the upgrade plan.
    pub rollback: Rollback,
    /// What the upgrade tool does after each class of error, such as a failed drain.
    pub on_error: OnError,
    /// The settings that only built-in strategies change. [`Stage::of`] sets their defaults.
    pub options: super::options::ToolOptions,
}

/// What to do if the cloud provider lacks capacity for all surge nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnSurgeShortage {
    /// Keeps waiting until the cloud provider has capacity for the surge nodes.
    Waits,
    /// Fails immediately with an `ErrorClass::Provision` error if there is no capacity for the surge nodes.
    Fails,
    /// Falls back to upgrading one node at a time with a single surge node, if one could be launched. The fallback
    /// needs all nodes to be at this Kubernetes version or newer; otherwise the upgrade fails.
    OneFrom(Version),
}

/// Which pending nodes may start their upgrade: any, or only those whose pods can all be evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeAdmission {
    /// Any node may start its upgrade, even if a PodDisruptionBudget would block its drain.
    Any,
    /// A node may start its upgrade only if PodDisruptionBudgets allow all its pods to be evicted. The upgrade tool
    /// checks this at the given interval.
    Evictable(Span),
}

/// Time limit for one node's whole upgrade, like a Job's `activeDeadlineSeconds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeTimeLimit {
    /// The longest time that one node's upgrade may take.
    pub span: Span,
    /// Whether the time limit counts from the start of the cluster upgrade rather than from the node's own start.
    /// Applies only to the first nodes that a node group starts upgrading.
    pub waited: bool,
}

/// How a group rolls back: the old nodes return to service, and the new ones are cordoned, drained and removed.
/// Control-plane nodes are instead replaced again from the old template. A rollback is impossible once the old workers
/// have been deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rollback {
    /// Time after the first node's upgrade starts at which the operator cancels and rolls back. `None` means never.
    pub after: Option<Span>,
    /// How a rollback drains the new nodes before it removes them.
    pub drain: Drain,
}

/// A restart of a workload, such as an add-on (CNI, cluster DNS, kube-proxy), as with `kubectl rollout restart`
/// followed by `kubectl rollout status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rollout {
    /// Name of the workload to restart.
    pub app: String,
    /// How long to wait for the restarted workload's rollout to finish. `None` means waiting indefinitely.
    pub deadline: Option<Span>,
}

/// The node groups that one stage of an upgrade plan upgrades.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Groups {
    /// The control-plane nodes, as one group.
    Masters,
    /// Every worker node pool that the scenario upgrades, sorted by name.
    Workers,
    /// All workers that the scenario upgrades, as one group.
    WorkersAsOne,
    /// The control-plane nodes, then each worker node pool that the scenario upgrades.
    All,
    /// The control-plane nodes and all workers that the scenario upgrades, as one group.
    Everything,
    /// The named worker node pools, in this order.
    Named(Vec<String>),
}

impl Groups {
    /// Whether the selected node groups contain only worker nodes.
    pub fn are_workers(&self) -> bool {
        matches!(self, Groups::Workers | Groups::WorkersAsOne | Groups::Named(_))
    }
}

/// Which nodes of a group to upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeSelection {
    /// Nodes that are not at the target version, and nodes that an interrupted upgrade left cordoned.
    Outdated,
    /// Nodes at an older minor version.
    OlderMinor,
    /// Nodes at an older patch release of the target minor version.
    OlderPatch,
    /// Every node, once, regardless of its version.
    All,
    /// Only the first outdated nodes, as a canary: up to this count or percentage, and at least one.
    First(Amount),
}

/// A number of nodes, as a count or a percentage of the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Amount {
    /// The number of nodes as configured: a count, or a percentage of the node group.
    pub of: IntOrPercent,
    /// Whether a percentage rounds up rather than down.
    pub up: bool,
}

impl Amount {
    /// Creates an absolute number of nodes, as opposed to a percentage.
    pub const fn count(count: u32) -> Amount {
        Amount { of: IntOrPercent::Int(count), up: true }
    }
    /// Creates a number of nodes from a count or a percentage of the node group. A percentage is rounded up.
    pub const fn up(of: IntOrPercent) -> Amount {
        Amount { of, up: true }
    }
    /// Creates a number of nodes from a count or a percentage of the node group. A percentage is rounded down.
    pub const fn down(of: IntOrPercent) -> Amount {
        Amount { of, up: false }
    }
    /// Resolves this count or percentage to a number of nodes, for a node group of `size` nodes. May be zero.
    pub fn of(self, size: usize) -> usize {
        let size = u32::try_from(size).unwrap_or(u32::MAX);
        let count = if self.up { self.of.of_rounding_up(size) } else { self.of.of_rounding_down(size) };
        count as usize
    }
}

/// Extra nodes that are launched before a group's first node is upgraded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Surge {
    /// How many surge nodes to launch.
    pub by: SurgeBy,
    /// Health check to wait for after launching the surge nodes.
    pub until: Gate,
}

/// How many surge nodes to launch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SurgeBy {
    /// A number of surge nodes, as a count or a percentage of the node group's size.
    Amount(Amount),
    /// A number of surge nodes, as a count or a percentage of the group's size, capped at the number of nodes to
    /// replace.
    UpTo(Amount),
    /// The larger of `each` surge nodes per zone and `least` surge nodes in total (EKS).
    PerZone {
        /// Number of surge nodes to launch in each availability zone.
        each: u32,
        /// Minimum total number of surge nodes.
        least: Amount,
    },
}

/// How all selected nodes are tainted or cordoned before the first one is upgraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Premark {
    /// Neither taints nor cordons the nodes before their upgrade.
    None,
    /// Adds a soft taint, so that the scheduler prefers other nodes.
    SoftTaint,
    /// Cordons the nodes, so that evicted pods land only on new nodes and never move twice.
    Cordon,
    /// Cordons the nodes and labels them for exclusion from external load balancers.
    CordonAndExclude,
}

/// How many nodes are upgraded concurrently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Concurrency {
    /// Upgrades up to `most` nodes at a time, and starts the next node as soon as one finishes.
    Window {
        /// Maximum number of concurrent node upgrades. Zero is treated as one.
        most: Amount,
        /// Whether the node group's other NotReady nodes also count against the concurrency limit `most`.
        counts_unready: bool,
    },
    /// A node disruption budget (Karpenter), which may be zero. Nodes of the group that are not Ready also count
    /// against it.
    Budget {
        /// How many nodes may be disrupted at once, at any time of day (a Karpenter budget without a schedule).
        most: Amount,
        /// An additional node disruption budget that applies only during the given time window.
        during: Option<(Window, Amount)>,
    },
    /// Up to `surge` plus `unavailable` nodes at a time, like a Deployment's `maxSurge` and `maxUnavailable`.
    Surge {
        /// Number of concurrent node upgrades that launch the replacement node first (`maxSurge`).
        surge: Amount,
        /// Number of concurrent node upgrades without a surge node (`maxUnavailable`). One if both amounts are zero.
        unavailable: Amount,
    },
    /// Upgrades nodes in batches. The next batch starts after the whole previous batch has finished and `soak` has
    /// passed.
    Batches {
        /// Nodes per batch. Zero is treated as one.
        size: Amount,
        /// Delay between two batches of node upgrades.
        soak: Span,
    },
    /// An agent on each node, such as kured, tries every `period` (from a random offset) to take a cluster-wide reboot
    /// lock, and upgrades its node once it holds the lock.
    Lock {
        /// Number of nodes that can hold the cluster-wide reboot lock at once.
        capacity: u32,
        /// Interval at which each node's agent tries to take the reboot lock.
        period: Span,
        /// Time after which a node's reboot lock expires, even if its upgrade has not finished. `None` means never.
        ttl: Option<Span>,
    },
}

/// One step of a node's upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Launches the node's replacement and waits for the health check `until` to pass. The step is skipped if `most`
    /// other nodes already have a replacement.
    Surge {
        /// Maximum number of nodes that have a surge replacement at the same time.
        most: Amount,
        /// Health check to wait for after launching the replacement.
        until: Gate,
    },
    /// Adds a soft taint, so that the scheduler prefers other nodes.
    Taint,
    /// Removes the soft taint that makes the scheduler prefer other nodes.
    Untaint,
    /// Marks the node unschedulable.
    Cordon,
    /// Marks the node schedulable again.
    Uncordon,
    /// Adds the label that excludes the node from external load balancers.
    Exclude,
    /// Removes the label that excludes the node from external load balancers.
    Include,
    /// Deregisters the node from its cloud load balancers (a control-plane node from the API load balancer), without
    /// waiting for completion.
    Deregister,
    /// If this node's etcd member is the leader, transfers leadership, preferably to the newest control-plane node at
    /// the target version.
    MoveLeader,
    /// Lets only one control-plane node at a time continue its upgrade, so that etcd keeps its quorum. OpenShift
    /// enforces this with a PodDisruptionBudget. Workers skip this step.
    QuorumGuard,
    /// Removes the node's etcd member from the etcd cluster. A leader transfers leadership first.
    RemoveMember,
    /// Drains the node.
    Drain(Drain),
    /// Takes an etcd snapshot.
    Snapshot,
    /// Restores etcd from its newest snapshot.
    Restore,
    /// Waits for a fixed duration, reported as the given phase.
    Wait(StepPhase, Span),
    /// Waits for a random duration between the two bounds, reported as the given phase.
    Delay(StepPhase, Span, Span),
    /// Replaces the static pod manifests on a control-plane node.
    Swap(StaticPodSwap),
    /// Replaces, upgrades or restarts the instance.
    Transition(Transition),
    /// Waits for a health check to pass.
    Gate(Gate),
}

impl Step {
    /// Whether the node is replaced or rebooted, which takes its pool's `node_time`.
    pub(super) const fn renews_node(&self) -> bool {
        matches!(self, Step::Transition(how) if !matches!(how, Transition::Retire | Transition::Kubelet))
    }

    /// Whether the node or its replacement boots.
    pub(super) const fn boots_node(&self) -> bool {
        self.renews_node() || matches!(self, Step::Surge { .. })
    }
}

/// Configuration of a drain step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drain {
    /// The drain's settings.
    pub how: DrainSettings,
    /// What to do if the drain times out.
    pub on_deadline: OnDeadline,
}

/// What to do if a drain times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnDeadline {
    /// Fails the timed-out drain with an `ErrorClass::Drain` error.
    Fail,
    /// Deletes the remaining pods, bypassing PodDisruptionBudgets, and continues after waiting at most this long for
    /// them.
    Force(Span),
    /// Continues the node's upgrade as if the timed-out drain had succeeded.
    GoOn,
    /// Uncordons the node and fails with an `ErrorClass::Drain` error. Applies to any failed drain, not only a timeout.
    Uncordon,
}

/// An upgrade of control-plane static pods by replacing their manifests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaticPodSwap {
    /// The control-plane components to upgrade, in order. Those already at the target version are skipped.
    pub processes: Vec<ControlPlaneProcess>,
    /// Whether all static pod manifests are replaced at once rather than one at a time.
    pub together: bool,
    /// Whether the control-plane components run in one process, so that upgrading any of them restarts all.
    pub one_process: bool,
    /// Polling interval while waiting for the upgraded static pod to be Ready.
    pub every: Span,
    /// Timeout for the upgraded static pod to become Ready. `None` means no limit.
    pub deadline: Option<Span>,
    /// Whether a failure restores the manifests replaced so far. The etcd manifest is restored only if etcd itself
    /// failed.
    pub rollback: bool,
}

/// How an instance is replaced, upgraded or restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Transition {
    /// Terminates the instance; its node group launches a replacement.
    Terminate,
    /// Terminates the instance. Its surge replacement takes over if it has one; otherwise the node group launches a
    /// replacement.
    Replace,
    /// Terminates the instance without a replacement.
    Retire,
    /// Wipes the instance and boots it from the group's template, under the same name.
    Reimage,
    /// Installs the new packages and reboots the instance.
    Upgrade,
    /// Reboots the instance without changing it.
    Reboot,
    /// Installs the new packages and restarts the kubelet and kube-proxy (as if its DaemonSet were updated at the same
    /// time). Containers keep running. Does nothing if the node is already at the target version.
    Kubelet,
}

/// A health check that must pass before the upgrade continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gate {
    /// The health check's conditions, all of which must be met.
    pub conditions: Vec<Condition>,
    /// Polling interval while the health check fails.
    pub every: Span,
    /// Number of consecutive successful polls that the health check needs to pass; at least one.
    pub times: u32,
    /// Interval between consecutive successful polls of the health check.
    pub again: Span,
    /// The health check fails at the first unsuccessful poll after this timeout. `None` means waiting indefinitely.
    pub deadline: Option<Span>,
    /// The error class reported if the check times out.
    pub class: ErrorClass,
}

impl Gate {
    /// Creates a health check that polls at interval `every`, passes on the first success and has no timeout.
    pub fn of(conditions: Vec<Condition>, every: Span) -> Gate {
        Gate { conditions, every, times: 1, again: Span::ZERO, deadline: None, class: ErrorClass::Gate }
    }
    /// Sets the health check's timeout. Zero means no timeout.
    pub fn within(self, deadline: Span) -> Gate {
        Gate { deadline: Some(deadline).filter(|deadline| !deadline.is_zero()), ..self }
    }
    /// Makes a failure of this health check count as a provisioning error (`ErrorClass::Provision`).
    pub fn provisions(self) -> Gate {
        Gate { class: ErrorClass::Provision, ..self }
    }
}

/// A step that runs after all of a group's nodes are upgraded.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FinalStep {
    /// A soak period in which the operator observes the new nodes.
    Soak {
        /// Length of the soak period.
        span: Span,
        /// Time into the soak period at which the operator finds a problem and rolls back.
        rollback_after: Option<Span>,
    },
    /// Waits for a health check to pass.
    Gate(Gate),
    /// Removes the surge nodes one at a time, using these steps.
    RemoveExtras(Vec<Step>),
    /// Shrinks the group by the number of surge nodes, one node at a time, using these steps. The group's scale-in
    /// policy picks the nodes.
    ShrinkGroup(Vec<Step>),
    /// Deletes all the old, drained nodes at once. A rollback is impossible afterwards.
    RetireOld,
}

/// The class of an upgrade error, which selects the `ErrorAction` to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ErrorClass {
    /// A drain failed.
    Drain,
    /// A new instance did not come up, or an instance was deleted unexpectedly.
    Provision,
    /// A health check did not pass in time.
    Gate,
    /// An upgraded static pod did not become Ready in time.
    Swap,
    /// An API request was rejected or got no response.
    Api,
    /// The removal of an etcd member failed.
    Quorum,
}

/// How long a custom plan waits after an error whose action is "retry" or "put-back". An estimate.
pub(super) const RETRY_DELAY: Span = Span::secs(10);

/// What the upgrade tool does after an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorAction {
    /// Lets node upgrades in progress finish, then fails the plan without undoing anything.
    StopRun,
    /// Lets node upgrades in progress finish and abandons this group. The remaining groups are still upgraded before
    /// the plan fails.
    StopGroup,
    /// Skips the failed node and continues. Up to this many nodes per group (at least one) are skipped; the next
    /// failure stops the plan.
    Quarantine(Amount),
    /// Retries the step after this delay. A surge node that did not come up is terminated and another one launched.
    Retry(Span),
    /// Uncordons the failed node and moves it to the back of the queue of nodes to upgrade. If its instance was
    /// deleted, this stops the run, unless the stage skips such nodes ([`Stage::skips_gone`]).
    PutBack,
    /// Leaves the failed node as it is and keeps counting it as being upgraded, so the upgrade never finishes.
    Hold,
    /// Ignores the error and continues with the node's next upgrade step.
    Ignore,
    /// Rolls the group back to its old nodes and fails the plan.
    RollBack,
}

/// What the upgrade tool does after each class of error, such as a failed drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OnError {
    /// What the upgrade tool does after a failed drain ([`ErrorClass::Drain`]).
    pub drain: ErrorAction,
    /// What the upgrade tool does if an instance does not come up or disappears ([`ErrorClass::Provision`]).
    pub provision: ErrorAction,
    /// What the upgrade tool does if a health check times out ([`ErrorClass::Gate`]).
    pub gate: ErrorAction,
    /// What the upgrade tool does if an upgraded static pod does not become Ready ([`ErrorClass::Swap`]).
    pub swap: ErrorAction,
    /// What the upgrade tool does after a failed API request ([`ErrorClass::Api`]).
    pub api: ErrorAction,
    /// What the upgrade tool does if it cannot remove an etcd member ([`ErrorClass::Quorum`]).
    pub quorum: ErrorAction,
}

impl OnError {
    /// Uses `action` for every class of error.
    pub const fn all(action: ErrorAction) -> OnError {
        OnError { drain: action, provision: action, gate: action, swap: action, api: action, quorum: action }
    }
    /// Retries every error indefinitely at interval `every`, like a reconciling controller.
    pub const fn retries(every: Span) -> OnError {
        OnError::all(ErrorAction::Retry(every))
    }
    /// Whether any class of error triggers a rollback.
    pub fn rolls_back(&self) -> bool {
        [self.drain, self.provision, self.gate, self.swap, self.api, self.quorum].contains(&ErrorAction::RollBack)
    }
    /// Returns the action for errors of `class`.
    pub const fn of(&self, class: ErrorClass) -> ErrorAction {
        match class {
            ErrorClass::Drain => self.drain,
            ErrorClass::Provision => self.provision,
            ErrorClass::Gate => self.gate,
            ErrorClass::Swap => self.swap,
            ErrorClass::Api => self.api,
            ErrorClass::Quorum => self.quorum,
        }
    }
}
