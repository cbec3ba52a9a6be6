//! What budgets would say of a node's pods: tools that ask before they touch a node.

use super::actor::NotYet;
use crate::base::{Id, IntOrPercent};
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::reported::Reported;
use crate::world::spec::{BudgetRule, Spec, UnhealthyEviction};

/// The first of a node's pods that a budget would not let go now, as `status.disruptionsAllowed` says. Each pod is
/// asked for alone, as the tools do it: two of one app may not be able to go together. DaemonSets' pods, and those that
/// have ended or are leaving, are not asked for.
///
/// Sources: karpenter `pkg/utils/pdb/pdb.go`, `isEvictable`; autoscaler `simulator/drainability/rules/pdb/rule.go`.
pub(super) fn keeper(node: NodeId, seen: &Reported<'_>) -> Option<NotYet> {
    seen.pods_on(node).iter().find_map(|pod| keeps(*pod, seen))
}

fn keeps(pod: PodId, seen: &Reported<'_>) -> Option<NotYet> {
    let object = seen.pod(pod).filter(|object| object.is_live() && object.deleting.is_none())?;
    if seen.is_of_daemon_set(pod) {
        return None;
    }
    match *seen.store().budgets_of(object.app) {
        [] => None,
        [budget] => {
            let goes = !object.ready && seen.spec.budgets[budget.index()].unhealthy == UnhealthyEviction::AlwaysAllow;
            let spent = seen.store().budgets().now(budget).allowed == 0;
            (spent && !goes).then_some(NotYet::BudgetSpent { pod })
        }
        [_, _, ..] => Some(NotYet::SeveralBudgets { pod }),
    }
}

/// A budget whose own words allow nothing, ever: `maxUnavailable` of zero.
pub(crate) fn never_allows(spec: &Spec) -> Option<String> {
    let nothing =
        |rule: BudgetRule| matches!(rule, BudgetRule::MaxUnavailable(IntOrPercent::Int(0) | IntOrPercent::Percent(0)));
    let budget = spec.budgets.iter().find(|budget| nothing(budget.rule))?;
    Some(format!("PodDisruptionBudget {} has maxUnavailable = 0", budget.name))
}
