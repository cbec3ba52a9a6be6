//! PodDisruptionBudget (PDB) checks that some tools run before they disrupt a node.

use super::annotations::DoNotDisruptAnnotationPolicy;
use crate::base::Id;
use crate::strategy::actor::wait::WaitReason;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::reported::ReportedState;
use crate::world::spec::Spec;
use crate::world::spec::app::UnhealthyEviction;
use crate::world::store::change::ApiError;

/// Returns a wait reason for the first pod on `node` whose eviction a PDB would block now, based on
/// `status.disruptionsAllowed`. As in the real tools, each pod is checked on its own, although two pods of one workload
/// may not be evictable together. DaemonSet pods and finished or terminating pods are skipped.
///
/// Sources: karpenter `pkg/utils/pdb/pdb.go`, `isEvictable`; autoscaler `simulator/drainability/rules/pdb/rule.go`.
pub(crate) fn first_pdb_blocked_eviction(
    node: NodeId,
    tool: DoNotDisruptAnnotationPolicy,
    cluster: &ReportedState<'_>,
) -> Option<WaitReason> {
    let is_moved = |pod: PodId| {
        let is_running = cluster.pod(pod).is_some_and(|object| object.is_live() && object.deleting.is_none());
        is_running && !cluster.is_of_daemon_set(pod) && !tool.ignores(pod, cluster)
    };
    cluster.pods_on(node).iter().find_map(|pod| pdb_eviction_block_reason(*pod, cluster).filter(|_| is_moved(*pod)))
}

fn pdb_eviction_block_reason(pod: PodId, cluster: &ReportedState<'_>) -> Option<WaitReason> {
    let store = cluster.store();
    if let Err(error) = store.check_operator_pdb(pod) {
        let overlaps = error == ApiError::SeveralBudgets;
        return Some(if overlaps { WaitReason::SeveralBudgets { pod } } else { WaitReason::BudgetSpent { pod } });
    }
    match *store.budgets_of(store.pods().app(pod)) {
        [] => None,
        [budget] if store.budgets().now(budget).allowed > 0 => None,
        [budget] => {
            let allows_unhealthy = cluster.spec.budgets[budget.index()].unhealthy == UnhealthyEviction::AlwaysAllow;
            let is_exempt = allows_unhealthy && !cluster.pod(pod)?.ready;
            (!is_exempt).then_some(WaitReason::BudgetSpent { pod })
        }
        [_, _, ..] => Some(WaitReason::SeveralBudgets { pod }),
    }
}

/// Returns an error message for the first PDB that can never allow an eviction because its `maxUnavailable` is zero.
pub(crate) fn unsatisfiable_pdb_error(spec: &Spec) -> Option<String> {
    let budget = spec.budgets.iter().find(|budget| budget.has_zero_max_unavailable())?;
    Some(format!("PodDisruptionBudget {} has maxUnavailable = 0", spec.pdb_name(budget)))
}
