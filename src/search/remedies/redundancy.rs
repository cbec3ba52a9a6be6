//! Suggests the replicas and PodDisruptionBudgets that keep a Service available.

use super::Remedy;
use super::change::SettingChange;
use super::scenario_index::ScenarioIndex;
use super::workload_change::ManifestChange;
use crate::base::Collect;
use crate::base::words::listed;
use crate::world::ids::AppId;
use crate::world::spec::app::{PdbSpec, PodController};
use crate::world::spec::needs::NeedStep;

impl ScenarioIndex<'_> {
    /// The changes to replica counts and PDBs with which a drain leaves a pod of the workload's Service Ready.
    pub(super) fn redundancy_changes(&self, app: AppId) -> Vec<SettingChange> {
        let larger = self.scenario.spec.backends(app).find(|backend| self.fewest_pods(*backend) > 1);
        let Some(larger) = larger.filter(|larger| *larger != app) else { return self.own_redundancy_changes(app) };
        let mut changes = self.for_peer(larger, self.own_redundancy_changes(larger));
        if let [own] = *self.pdbs(app)
            && self.is_inline_pdb(app, own)
            && self.scenario.evictions_allowed(own) == 0
        {
            changes.extend(self.inline_pdb_change(app, Some(own)));
        }
        changes
    }

    /// Keeps a pod serving of each workload that `app` needs.
    pub(crate) fn need_remedy(&self, app: AppId) -> Remedy {
        let needs = self.scenario.spec.needs.of(app).iter().filter(|need| need.step != NeedStep::Register);
        let targets = needs.clone().map(|need| need.target).collect_set();
        let mut remedy = Remedy::default();
        for &target in targets.iter().filter(|target| self.can_lose_all_pods(**target)) {
            let own = Remedy::default().with_best_practice_changes(self.redundancy_changes(target));
            let own = self.adapt_to_operator(target, self.adapt_to_gaps(target, own, false));
            remedy = remedy.with_best_practice_changes(self.for_peer(target, own.best_practices));
        }
        let names = targets.iter().map(|target| self.scenario.workload_object_name(*target).qualified()).collect_vec();
        let has = |step| needs.clone().any(|need| need.step == step);
        let registry = if has(NeedStep::Pull) { ", or pull the image from outside the cluster" } else { "" };
        let storage = if has(NeedStep::Stop) { ", or use a storage class from outside the cluster" } else { "" };
        remedy.in_words(format!("keep a pod of {} serving{registry}{storage}", listed(&names)))
    }

    /// Raises the workload to at least `replicas`. The workloads that share a Service with it split the traffic by
    /// their replicas, so all of them double, or none does.
    pub(super) fn scaling_changes(&self, app: AppId, replicas: u32) -> Vec<SettingChange> {
        let mut peers = self.scenario.spec.peers(app).into_iter().collect_vec();
        peers.retain(|peer| *peer != app && self.app(*peer).replicas > 0);
        if !self.can_add_replica(app) || !peers.iter().all(|peer| self.can_add_replica(*peer)) {
            return Vec::new();
        }
        if peers.is_empty() {
            return self.own_scaling_changes(app, replicas);
        }
        let double = |part| self.own_scaling_changes(part, self.fewest_pods(part).saturating_mul(2));
        let others = peers.into_iter().flat_map(|peer| self.for_peer(peer, double(peer)));
        double(app).into_iter().chain(others).collect_vec()
    }

    fn own_scaling_changes(&self, app: AppId, replicas: u32) -> Vec<SettingChange> {
        let spec = self.app(app);
        let set = |change: ManifestChange, summary: String| self.workload_change(app, change, summary);
        let count = set(ManifestChange::Replicas(replicas.max(spec.replicas)), format!("{replicas} replicas"));
        let Some(hpa) = spec.hpa else { return vec![count] };
        let min = set(ManifestChange::MinReplicas(replicas), format!("minReplicas: {replicas} in the autoscaler"));
        let max = set(ManifestChange::MaxReplicas(replicas), format!("maxReplicas: {replicas}"));
        let count = SettingChange { summary: String::new(), ..count };
        [count, min].into_iter().chain((hpa.max < replicas).then_some(max)).collect_vec()
    }

    /// Names the workload in changes that fix a finding of another.
    fn for_peer(&self, peer: AppId, mut changes: Vec<SettingChange>) -> Vec<SettingChange> {
        for change in changes.iter_mut().filter(|change| !change.summary.is_empty()) {
            change.summary += &format!(" for {}", self.scenario.workload_object_name(peer).name);
        }
        changes
    }

    fn fewest_pods(&self, app: AppId) -> u32 {
        let spec = self.app(app);
        spec.hpa.map_or(spec.replicas, |hpa| hpa.min.min(spec.replicas))
    }

    fn own_redundancy_changes(&self, app: AppId) -> Vec<SettingChange> {
        let spec = self.app(app);
        let mut changes = if self.fewest_pods(app) == 1 { self.scaling_changes(app, 2) } else { Vec::new() };
        let replicas = if changes.is_empty() { spec.replicas } else { spec.replicas.max(2) };
        let takes_pdb = replicas > 1 && spec.controller == PodController::Controller && !spec.is_daemon();
        let takes_pdb = takes_pdb && !self.shares_volume(app);
        let allows_none_or_all = |pdb: &PdbSpec| !(1..replicas).contains(&pdb.rule.counts(replicas).evictable);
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
