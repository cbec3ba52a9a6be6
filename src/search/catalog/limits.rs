//! Rules for the invariants that a user states.

use super::rule::{Fix, Property, RootCause, rules};
use crate::observe::own::limit::{Limit, Side};
use crate::observe::own::measure::Measure;
use crate::sim::result::invariants::Breach;
use crate::world::messages::fact::Fact;
use crate::world::spec::app::Spread;

const GUIDE: &str = "rollproof guide invariants";

rules! {
    PodLimit "pod-limit" Violation {
        explanation: "The number of Ready pods leaves the range that an invariant states.",
        fix: "allow fewer disruptions in the PodDisruptionBudget, spread the pods, or add replicas",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.pod_limit_remedy(app)),
    }
    RecoveryLimit "recovery-limit" Violation {
        explanation: "A replacement pod needs a node and time to start, and a drain evicts the next pod once it may.",
        fix: "keep room for the replacements, shorten their shutdown and start-up, or allow more time",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.recovery_remedy(app)),
    }
    PendingLimit "pending-limit" Violation {
        explanation: "A new pod is Pending until a node that it may use has room for it.",
        fix: "add a node before each drain, keep spare capacity, or relax the pod's placement rules",
        source: GUIDE,
        remedy: Fix::Either(|index, app| index.room_remedy(app)),
    }
    BriefPending "brief-pending" Violation {
        explanation: "Every new pod is Pending until the scheduler has placed it, if only for a moment.",
        fix: "state how long pods may wait, as in for = \"2m\", or evict fewer pods at a time",
        source: GUIDE,
    }
    SpreadLimit "spread-limit" Violation {
        explanation: "The scheduler may put several replicas on one node, unless a rule forbids it.",
        fix: "require pod anti-affinity or a spread over kubernetes.io/hostname, and keep a spare node",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.spread_remedy(app)),
        remaining_fix: |index, app| {
            let is_spread = matches!(index.app(app?).spread, Spread::Hosts(_));
            is_spread.then_some("require pod anti-affinity, and keep a spare node")
        },
    }
    CapacityLimit "capacity-limit" Violation {
        explanation: "Nodes leave before their replacements are Ready.",
        fix: "add a node before each drain, or upgrade fewer nodes at a time",
        source: GUIDE,
        remedy: Fix::Cluster(|index| index.surge_remedy()),
        remaining_fix: |index, _| {
            let fix = "keep a spare node in the pool during the upgrade, or lower the limit";
            index.upgrades_one_at_a_time().then_some(fix)
        },
    }
    SlowNodeLimit "slow-node-limit" Violation {
        explanation: "Nodes stay cordoned, unready or extra for too long. Those that overlap in time count together.",
        fix: "shorten the drains and the time until a node is back in service, or allow more time",
        source: GUIDE,
        remedy: Fix::Cluster(|index| index.fewer_nodes_remedy()),
    }
    NodeRecoveryLimit "node-recovery-limit" Violation {
        explanation: "One node stays cordoned or unready for longer than an invariant allows.",
        fix: "shorten the drain, restart or repair that keeps it out of service, or allow more time",
        source: GUIDE,
    }
    NodeLimit "node-limit" Violation {
        explanation: "The upgrade changes more nodes at a time than an invariant allows.",
        fix: "upgrade fewer nodes at a time, or choose another strategy with `rollproof compare`",
        source: GUIDE,
        remedy: Fix::Cluster(|index| index.fewer_nodes_remedy()),
        remaining_fix: |index, _| {
            let fix = "choose another strategy with `rollproof compare`, or raise the limit";
            index.upgrades_one_at_a_time().then_some(fix)
        },
        properties: &[Property::DependsOnPace],
    }
    ChangeLimit "change-limit" Violation {
        explanation: "A pod or leader that moves to a node that is not yet upgraded has to move again.",
        fix: "cordon all old nodes before the first drain, upgrade the leader's node last, or raise the limit",
        source: GUIDE,
    }
    EtcdLimit "etcd-limit" Violation {
        explanation: "An etcd member is down while its node is upgraded, and after a fault.",
        fix: "run more etcd members, or upgrade fewer control-plane nodes at a time",
        source: GUIDE,
    }
    TaskLimit "task-limit" Violation {
        explanation: "The upgrade kills more tasks than an invariant allows.",
        fix: "apply the fix of the workload's own finding for killed tasks",
        source: GUIDE,
    }
    ScaledLimit "scaled-limit" Violation {
        explanation: "A scale-up raises the desired pods at once, and they count as unavailable until they are Ready.",
        fix: "state the invariant as a number of ready-pods, which a scale-up does not lower",
        source: GUIDE,
    }
    UnmetLimit "unmet-limit" Violation {
        explanation: "The cluster violates the invariant even before the upgrade.",
        fix: "add replicas or nodes, require the spread with DoNotSchedule, or correct the invariant",
        source: GUIDE,
    }
}

/// The rule that explains a breach. `limit` is `None` for a program's condition.
pub(in crate::search) fn cause_of_breach(breach: &Breach, limit: Option<&Limit>) -> RootCause {
    let Some(limit) = limit.filter(|limit| !limit.is_at_end) else { return RootCause::OtherInvariant };
    if breach.cause.is_none() && limit.measure != Measure::PodsPerNode {
        return RootCause::UnmetLimit;
    }
    let is_scaled = breach.cause.is_some_and(|cause| matches!(cause.fact, Fact::AppScaled { .. }));
    let is_timed = limit.grace.is_some();
    match limit.measure {
        Measure::ReadyPods | Measure::ServingPods | Measure::UnavailablePods if is_scaled => RootCause::ScaledLimit,
        Measure::ReadyPods | Measure::ServingPods | Measure::UnavailablePods if is_timed => RootCause::RecoveryLimit,
        Measure::ReadyPods | Measure::ServingPods | Measure::UnavailablePods => RootCause::PodLimit,
        Measure::PendingPods if is_timed => RootCause::PendingLimit,
        Measure::PendingPods => RootCause::BriefPending,
        Measure::PodsPerNode => RootCause::SpreadLimit,
        Measure::ReadyNodes | Measure::CordonedNodes | Measure::UnreadyNodes if is_timed && limit.lapse.is_some() => {
            RootCause::NodeRecoveryLimit
        }
        Measure::ReadyNodes if limit.side == Side::Min => RootCause::CapacityLimit,
        Measure::ReadyNodes
        | Measure::CordonedNodes
        | Measure::CordonedZones
        | Measure::UnreadyNodes
        | Measure::ExtraNodes => {
            if is_timed {
                RootCause::SlowNodeLimit
            } else {
                RootCause::NodeLimit
            }
        }
        Measure::PodMoves | Measure::ReplicaMoves | Measure::LeaderChanges | Measure::EtcdLeaderChanges => {
            RootCause::ChangeLimit
        }
        Measure::KilledTasks => RootCause::TaskLimit,
        Measure::EtcdMembersUp => RootCause::EtcdLimit,
    }
}
