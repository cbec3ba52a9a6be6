//! The results of a focus, within the table of all workloads.
//!
//! Harm belongs to the runs with all workloads if they show it. The focus adds what they have missed, with the figures
//! of its own runs.

use super::Table;
use super::harm::{Harm, Key, Origin, Row};
use crate::base::VecSet;
use crate::scenario::caveats::accepted::Severity;
use crate::sim::result::downtime::raise;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::{InvariantResult, Standing};
use crate::world::ids::AppId;

#[derive(Clone, Debug, PartialEq)]
pub(in crate::search) struct FocusTable {
    pub(in crate::search) subjects: VecSet<AppId>,
    pub(in crate::search) table: Table,
}

impl Table {
    /// Whether a run has shown harm to the workload that refutes the plan, and is at least as bad as `severity`.
    pub(in crate::search) fn is_refuted_for(&self, workload: &str, severity: Severity) -> bool {
        let mut own =
            self.harms().filter(|harm| harm.workload.as_deref() == Some(workload) && harm.severity <= severity);
        own.any(|harm| harm.is_open() && harm.origin == Origin::Run && !harm.is_of_tasks)
    }

    /// Whether this table of a focus says something about the cluster of `whole`. It does not if the upgrade fails in a
    /// way of its own, as a runbook does that looks for the missing workloads.
    pub(in crate::search) fn can_stand_for(&self, whole: &Table) -> bool {
        let is_own = |harm: &Harm| harm.key.row == Row::Procedure && harm.is_open() && !whole.has_harm(&harm.key);
        self.totals.cases > 0 && self.is_covered() && !self.has_unexplained_failure && !self.harms().any(is_own)
    }

    /// Keeps the harm that `whole` lacks, or that it has at a smaller size where the size matters: within an allowance,
    /// or in a minor result.
    pub(in crate::search) fn keep_missed_by(&mut self, whole: &Table) {
        let is_minor = whole.is_minor();
        self.harms.retain(|key, harm| {
            let is_missed = match whole.harms.get(key) {
                Some(known) => (key.is_accepted || is_minor) && harm.worst_downtime_s > known.worst_downtime_s,
                None => true,
            };
            is_missed && !whole.has_unaccepted_twin(key) && harm.origin == Origin::Run && harm.is_real()
        });
    }

    /// Takes over the harm of a focus, which must be quoted.
    pub(in crate::search) fn add_focus(&mut self, mut focus: FocusTable) {
        for harm in focus.table.harms() {
            let accepted = Key { is_accepted: true, ..harm.key.clone() };
            self.examples.retain(|finding| ![&accepted, &harm.key].contains(&&Key::of_finding(finding)));
            let mut harm = harm.clone();
            harm.is_focused = true;
            self.harms.insert(harm.key.clone(), harm);
        }
        let examples = std::mem::take(&mut focus.table.examples);
        self.examples.extend(examples.into_iter().map(|finding| Finding { focused: true, ..finding }));
        if focus.table.has_open_harm() {
            self.is_mild &= focus.table.is_mild;
        }
        for (app, downtime) in &focus.table.downtimes.overdrawn {
            raise(&mut self.downtimes.overdrawn, *app, *downtime);
        }
        self.focus = Some(Box::new(focus));
    }

    /// Whether the plan is refuted in the focus, and in no run with all workloads.
    pub(crate) fn is_refuted_only_in_focus(&self) -> bool {
        self.has_open_harm() && self.harms().filter(|harm| harm.is_open()).all(|harm| harm.is_focused)
    }

    /// The table whose runs have measured the harm.
    pub(super) fn source(&self, harm: &Harm) -> &Table {
        self.focus.as_ref().filter(|_| harm.is_focused).map_or(self, |focus| &focus.table)
    }

    /// The table whose runs have the workload's worst downtime.
    pub(super) fn worst_source(&self, app: AppId) -> &Table {
        let Some(focus) = &self.focus else { return self };
        let is_harmed = |harm: &Harm| harm.workload.as_ref().and_then(|name| self.apps.get(name)) == Some(&app);
        let is_worse = focus.table.worst_downtime(app) > self.worst_downtime(app);
        let is_tested = || focus.subjects.contains(&app) || focus.table.harms().any(is_harmed);
        if is_worse && is_tested() { &focus.table } else { self }
    }

    /// Gives the invariants that only the focus violates its results. `in_focus` finds those of a table.
    pub(super) fn add_focus_violations(
        &self,
        results: &mut [InvariantResult],
        in_focus: &dyn Fn(&Table) -> Vec<InvariantResult>,
    ) {
        let Some(focus) = &self.focus else { return };
        let breaches = self.examples.iter().filter(|it| it.focused).filter_map(|finding| finding.breach.as_ref());
        for found in in_focus(&focus.table) {
            let is_violated = breaches.clone().any(|breach| breach.claim.name == found.name);
            let own = results.iter_mut().find(|own| own.name == found.name && own.standing != Standing::Violated);
            if let Some(own) = own.filter(|_| is_violated) {
                *own = found;
            }
        }
    }
}
