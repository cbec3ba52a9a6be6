//! What the PodDisruptionBudgets of a run require of its workloads.

use crate::base::IdVec;
use crate::world::ids::AppId;
use crate::world::spec::app::PdbRule;
use crate::world::store::Store;

/// The number of healthy pods that a PodDisruptionBudget requires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PdbDemand {
    /// The workloads that the PodDisruptionBudget selects. Their pods are counted together.
    pub apps: Vec<AppId>,
    /// The required number of healthy pods, used if `rule` is `None`.
    pub healthy: u32,
    /// The PodDisruptionBudget's `minAvailable` or `maxUnavailable`, set if any of its workloads can be scaled. The
    /// required number of healthy pods then follows the current replica count.
    pub rule: Option<PdbRule>,
}

impl PdbDemand {
    pub(super) fn required_healthy_pods(&self, store: &Store) -> u32 {
        let wanted = || self.apps.iter().map(|app| store.deployments().now(*app).replicas).sum();
        self.rule.map_or(self.healthy, |rule| rule.counts(wanted()).required.min(wanted()))
    }
}

/// Returns, for each workload, the indices of the PodDisruptionBudget requirements (`demands`) that apply to it.
pub(super) fn pdb_indices_by_workload(workload_count: usize, demands: &[PdbDemand]) -> IdVec<AppId, Vec<usize>> {
    let mut on: IdVec<AppId, Vec<usize>> = (0..workload_count).map(|_| Vec::new()).collect();
    for (index, demand) in demands.iter().enumerate() {
        demand.apps.iter().for_each(|app| on[*app].push(index));
    }
    on
}
