//! Writes a result into a baseline. Entries that the result does not bear on stay as they are, so that nothing untested
//! is forgotten, and so that the updates of two branches for different workloads can be merged.

use super::baseline::BaselineFile;
use super::comparison::Comparison;
use super::open_harms;
use super::snapshot::{Figures, Snapshot, stored_key};
use crate::base::{Collect, DynSort, VecSet};
use crate::search::fault_harm::risk::{Risk, Risks, StoredRisk};
use crate::search::table::Table;
use crate::search::table::harm::Key;
use crate::sim::result::gate::Status;

/// The stored keys for which an update does not write what the table has.
struct Kept(VecSet<String>);

impl Kept {
    fn find(table: &Table, old: &BaselineFile) -> Kept {
        let comparison = Comparison::new(table, old);
        let mut keys = comparison.untested_keys().map(str::to_owned).collect_set();
        for harm in open_harms(table).filter(|harm| comparison.is_settled(harm)) {
            let is_kept = match comparison.compare(harm).0 {
                Status::Known => comparison.has_entry(harm) || table.is_complete() && comparison.is_untouched(harm),
                Status::Rare => true,
                Status::Open | Status::New | Status::Worse | Status::Fixed | Status::Unseen => false,
            };
            if is_kept {
                keys.insert(stored_key(&harm.key));
                keys.extend(comparison.absorbed_key(harm).map(str::to_owned));
            }
        }
        Kept(keys)
    }

    fn restore_findings(&self, new: &mut Snapshot, old: &Snapshot) {
        for key in &self.0 {
            match old.findings.get(key) {
                Some(figures) => new.findings.insert(key.clone(), figures.clone()),
                None => new.findings.remove(key),
            };
        }
    }

    fn merge_risks(&self, new: &[Risk], old: Option<&Vec<StoredRisk>>) -> Vec<StoredRisk> {
        let is_kept = |risk: &StoredRisk| self.0.contains(risk.key.as_ref().unwrap_or(&risk.id));
        let mut risks = stored_risks(new);
        risks.retain(|risk| !is_kept(risk));
        risks.extend(old.into_iter().flatten().filter(|risk| is_kept(risk)).cloned());
        risks.dyn_sort_by(|one, other| one.id.cmp(&other.id));
        risks
    }
}

impl BaselineFile {
    /// Adds or replaces a plan's findings, gaps, flaws and residual risks.
    pub(crate) fn record_with_risks(&mut self, table: &Table, risks: &Risks) {
        let plan = &table.plan;
        let kept = self.record_findings(table);
        // A flaw within the risk budget is not stored as known, so that it is new once it is over budget.
        let flaws = if risks.are_accepted() { &[] } else { risks.flaws.as_slice() };
        let flaws = kept.merge_risks(flaws, self.flaws.get(plan));
        let residual_risks = kept.merge_risks(&risks.residual_risks, self.residual_risks.get(plan));
        self.flaws.insert(plan.clone(), flaws);
        self.residual_risks.insert(plan.clone(), residual_risks);
    }

    /// Adds or replaces a plan's findings and gaps. Its flaws and residual risks stay.
    pub(crate) fn record(&mut self, table: &Table) {
        self.record_findings(table);
    }

    fn record_findings(&mut self, table: &Table) -> Kept {
        *self = self.adapted_to(table);
        let kept = Kept::find(table, self);
        let mut snapshot = Snapshot::new(table);
        if let Some(old) = self.findings.get(&table.plan) {
            snapshot.keep_figures_of(old);
            kept.restore_findings(&mut snapshot, old);
            if !table.is_complete() {
                snapshot.keep_topics_of(old);
                snapshot.etcd_tolerance = snapshot.etcd_tolerance.into_iter().chain(old.etcd_tolerance).min();
            }
        }
        self.findings.insert(table.plan.clone(), snapshot);
        self.replace_outgrown(table);
        kept
    }

    /// Replaces the kept figures that the table would fail against. Growth that a fix has uncovered passes only while
    /// the file still has the fixed finding.
    fn replace_outgrown(&mut self, table: &Table) {
        let comparison = Comparison::new(table, self);
        let findings = open_harms(table).filter(|harm| !harm.origin.is_under_faults());
        let outgrown = findings.filter(|harm| comparison.compare(harm).0.counts()).collect_vec();
        let Some(snapshot) = self.findings.get_mut(&table.plan) else { return };
        for harm in outgrown {
            snapshot.findings.insert(stored_key(&harm.key), Figures::new(harm, table));
        }
    }
}

fn stored_risks(risks: &[Risk]) -> Vec<StoredRisk> {
    let mut stored = StoredRisk::from_risks(risks);
    for (stored, risk) in stored.iter_mut().zip(risks).filter(|(_, risk)| risk.object.is_some()) {
        stored.key = Some(stored_key(&Key::of_flaw(risk)));
    }
    stored
}
