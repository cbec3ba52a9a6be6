//! Withholds the changes that a gap could make harmful. A gap is input that is not simulated, such as the PDBs that
//! RBAC kept the import from reading. A second PDB could then block the drain, and no test would show it.

use super::Remedy;
use super::change::SettingChange;
use super::scenario_index::ScenarioIndex;
use super::setting::{self, TunableSetting};
use crate::scenario::caveats::gaps::Gap;
use crate::world::ids::AppId;

/// The settings that need more pods to be scheduled and Ready, or make a drain wait for that.
const DRAIN_BLOCKING_SETTINGS: [TunableSetting; 6] = [
    setting::REPLICAS_SETTING,
    setting::HPA_MIN_SETTING,
    setting::HPA_MAX_SETTING,
    setting::PDB_SETTING,
    setting::STANDALONE_PDB_SETTING,
    setting::TOPOLOGY_SPREAD_SETTING,
];

/// Why a workload gets no more replicas, and what to do first.
pub(super) fn obstacle(gap: &Gap) -> String {
    let message = gap.message.trim_end_matches('.');
    let fix = gap.fix.trim_end_matches('.');
    format!("{message}. More replicas or a stricter PodDisruptionBudget could block the drain. First {fix}")
}

impl<'p> ScenarioIndex<'p> {
    /// Drops the changes that a gap forbids. `is_essential` says that the remedy is useless without them, so that it
    /// explains the gap instead. That is false for dropped requests, which a preStop hook or a probe still reduces.
    pub(crate) fn adapt_to_gaps(&self, app: AppId, mut remedy: Remedy, is_essential: bool) -> Remedy {
        let Some(gap) = remedy.changes().find_map(|change| self.gap_against(app, change)) else { return remedy };
        let is_safe = |change: &SettingChange| self.gap_against(app, change).is_none();
        remedy.alternatives.retain(|changes| changes.iter().all(is_safe));
        if is_essential && !remedy.best_practices.iter().all(is_safe) {
            let words = format!("no safe manifest change, because {}", obstacle(gap));
            return Remedy { alternatives: remedy.alternatives, ..Remedy::with_only_manual_steps(words) };
        }
        remedy.best_practices.retain(is_safe);
        remedy
    }

    /// The gap that forbids `change`. A setting of the upgrade tool belongs to no workload, so none forbids that.
    fn gap_against(&self, app: AppId, change: &SettingChange) -> Option<&'p Gap> {
        let is_pdb = [setting::PDB_SETTING, setting::STANDALONE_PDB_SETTING].contains(&change.setting);
        // A PDB that allows no eviction cannot get stricter.
        let relaxes_pdb = is_pdb && self.pdbs(app).iter().any(|pdb| self.scenario.evictions_allowed(pdb) == 0);
        if relaxes_pdb || change.tool_key().is_some() || !DRAIN_BLOCKING_SETTINGS.contains(&change.setting) {
            return None;
        }
        self.restricting_gap(change.workload().unwrap_or(&self.app(app).name))
    }
}
