//! Suggests the replicas and PodDisruptionBudgets that keep a Service available.

use super::ScenarioIndex;
use super::change::SettingChange;
use crate::base::Collect;
use crate::world::ids::AppId;
use crate::world::spec::{PdbSpec, PodController};

impl ScenarioIndex<'_> {
    /// The changes to replica counts and PDBs with which a drain leaves a pod of the workload's Service Ready. They
    /// keep the ratio of the workloads behind that Service, because it splits the traffic.
    pub(super) fn redundancy_changes(&self, app: AppId) -> Vec<SettingChange> {
        let backends = || self.scenario.ext.backends(app);
        let Some(larger) = backends().find(|backend| self.fewest_pods(*backend) > 1) else {
            let peers = backends().filter(|peer| *peer != app && self.fewest_pods(*peer) == 1);
            let scaled = peers.flat_map(|peer| self.for_peer(peer, self.scaling_changes(peer, 2)));
            return self.own_redundancy_changes(app).into_iter().chain(scaled).collect_vec();
        };
        if larger == app {
            return self.own_redundancy_changes(app);
        }
        let mut changes = self.for_peer(larger, self.own_redundancy_changes(larger));
        if let [own] = *self.pdbs(app)
            && self.is_inline_pdb(app, own)
            && self.scenario.evictions_allowed(own) == 0
        {
            changes.extend(self.inline_pdb_change(app, Some(own)));
        }
        changes
    }

    /// Names the workload in changes that fix a finding of another.
    fn for_peer(&self, peer: AppId, mut changes: Vec<SettingChange>) -> Vec<SettingChange> {
        for change in &mut changes {
            change.summary += &format!(" for {}", self.scenario.workload_object_name(peer).name);
        }
        changes
    }

    fn fewest_pods(&self, app: AppId) -> u32 {
        let spec = self.app(app);
        spec.hpa.map_or(spec.replicas, |hpa| hpa.min.min(spec.replicas))
    }

    /// The changes to the workload's replica count and PDB.
    fn own_redundancy_changes(&self, app: AppId) -> Vec<SettingChange> {
        let spec = self.app(app);
        let mut changes = if self.fewest_pods(app) == 1 { self.scaling_changes(app, 2) } else { Vec::new() };
        let replicas = if changes.is_empty() { spec.replicas } else { spec.replicas.max(2) };
        let takes_pdb = replicas > 1 && spec.keeper == PodController::Controller && !spec.is_daemon();
        let takes_pdb = takes_pdb && !self.shares_volume(app);
        let allows_none_or_all = |pdb: &PdbSpec| !(1..replicas).contains(&pdb.max_disruptions(replicas));
        match *self.pdbs(app) {
            [] if takes_pdb => changes.extend(self.inline_pdb_change(app, None)),
            [own] if takes_pdb && self.is_inline_pdb(app, own) && allows_none_or_all(own) => {
                changes.extend(self.inline_pdb_change(app, Some(own)));
            }
            _ => {}
        }
        changes
    }
}
