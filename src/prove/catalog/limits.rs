//! Rules for the invariants that a user states.

use super::rule::{Fix, RootCause, rules};
use crate::observe::own::{Limit, Measure};
use crate::sim::result::invariants::Breach;
use crate::world::fact::Fact;

const GUIDE: &str = "rollproof guide invariants";

rules! {
    PodLimit "pod-limit" Violation {
        explanation: "The number of Ready pods leaves the range that an invariant states.",
        fix: "allow fewer disruptions in the PodDisruptionBudget, spread the pods, or add replicas",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.pod_limit_remedy(app)),
    }
    NodeLimit "node-limit" Violation {
        explanation: "The upgrade changes more nodes at a time than an invariant allows.",
        fix: "upgrade fewer nodes at a time, or choose another strategy with `rollproof compare`",
        source: GUIDE,
        remedy: Fix::Cluster(|index| index.fewer_nodes_remedy()),
    }
    ChangeLimit "change-limit" Violation {
        explanation: "A pod or leader that moves to a node that is not yet upgraded has to move again.",
        fix: "cordon all old nodes before the first drain, upgrade the leader's node last, or raise the limit",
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
pub(in crate::prove) fn cause_of_breach(breach: &Breach, limit: Option<&Limit>) -> RootCause {
    let Some(limit) = limit.filter(|limit| !limit.is_at_end) else { return RootCause::OtherInvariant };
    let Some(cause) = breach.cause else { return RootCause::UnmetLimit };
    let is_scaled = matches!(cause.fact, Fact::AppScaled { .. });
    match limit.measure {
        Measure::ReadyPods | Measure::UnavailablePods if is_scaled => RootCause::ScaledLimit,
        Measure::ReadyPods | Measure::UnavailablePods => RootCause::PodLimit,
        Measure::CordonedNodes | Measure::UnreadyNodes | Measure::ExtraNodes => RootCause::NodeLimit,
        Measure::PodMoves | Measure::LeaderChanges | Measure::EtcdLeaderChanges => RootCause::ChangeLimit,
        Measure::EtcdMembersUp => RootCause::OtherInvariant,
    }
}
