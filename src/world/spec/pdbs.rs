//! What a PodDisruptionBudget (PDB) allows when all of its pods are Ready.
//!
//! Source: kubernetes `pkg/controller/disruption/disruption.go`, `getExpectedPodCount` and `failSafe`.

use super::Spec;
use super::app::{PdbRule, PdbSpec, PodController};
use crate::base::IntOrPercent;
use crate::world::ids::AppId;

/// A [`PdbRule`] in numbers of pods. The number that the rule states can exceed the replica count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PdbCounts {
    /// The pods that must stay healthy: the status field `desiredHealthy`.
    pub(crate) required: u32,
    /// The pods that may be evicted at once.
    pub(crate) evictable: u32,
}

impl PdbRule {
    /// Applies the rule to this many Ready pods. A percentage rounds up, for either field.
    pub(crate) fn counts(self, replicas: u32) -> PdbCounts {
        match self {
            PdbRule::MinAvailable(least) => {
                let required = least.of_rounding_up(replicas);
                PdbCounts { required, evictable: replicas.saturating_sub(required) }
            }
            PdbRule::MaxUnavailable(most) => {
                let evictable = most.of_rounding_up(replicas);
                PdbCounts { required: replicas.saturating_sub(evictable), evictable }
            }
        }
    }

    /// Whether the rule refers to the replica counts of the pods' controllers.
    pub(crate) const fn needs_scale(self) -> bool {
        !matches!(self, PdbRule::MinAvailable(IntOrPercent::Int(_)))
    }
}

impl PdbSpec {
    pub(crate) const fn has_zero_max_unavailable(&self) -> bool {
        matches!(self.rule, PdbRule::MaxUnavailable(IntOrPercent::Int(0) | IntOrPercent::Percent(0)))
    }

    /// The workload in whose own table the scenario defines this PDB.
    pub(crate) fn owner(&self, spec: &Spec) -> Option<AppId> {
        let &[app] = self.apps.as_slice() else { return None };
        (self.name == spec.apps[app].name).then_some(app)
    }
}

impl Spec {
    pub(crate) fn evictions_allowed(&self, pdb: &PdbSpec) -> u32 {
        if pdb.rule.needs_scale() && !self.has_expected_pods(pdb) {
            return 0;
        }
        let replicas = pdb.apps.iter().map(|app| self.apps[*app].replicas).sum();
        pdb.rule.counts(replicas).evictable
    }

    /// Whether the disruption controller can compute `expectedPods` from replica counts. Bare pods count as zero.
    pub(crate) fn has_expected_pods(&self, pdb: &PdbSpec) -> bool {
        !self.lacks_scale(pdb) && pdb.apps.iter().any(|app| self.apps[*app].controller != PodController::Unmanaged)
    }

    /// Whether the PDB selects a pod of a DaemonSet or Job, which have no scale subresource.
    pub(crate) fn lacks_scale(&self, pdb: &PdbSpec) -> bool {
        pdb.apps.iter().any(|app| self.apps[*app].lacks_scale() || !self.apps[*app].pdb_jobs.is_empty())
    }

    /// The name of the PDB's Kubernetes object.
    pub(crate) fn pdb_name<'a>(&'a self, pdb: &'a PdbSpec) -> &'a str {
        self.pdb_names.get(&pdb.name).unwrap_or(&pdb.name)
    }
}

impl super::app::AppSpec {
    pub(crate) fn lacks_scale(&self) -> bool {
        self.is_daemon() || self.controller == PodController::Job
    }
}
