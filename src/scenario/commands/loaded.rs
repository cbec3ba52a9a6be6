//! A runbook that can be simulated without loading a scenario for its exact text.

use std::sync::Arc;

use super::prepared::PREPARED_KEY;
use crate::base::Collect;
use crate::config::Table;
use crate::scenario::loading::load::Scenario;
use crate::scenario::upgrade::horizon;
use crate::strategy::runbook::prepared::{Prepared, PreparedStep};
use crate::strategy::runbook::syntax::Runbook;
use crate::strategy::runbook::tools::kubectl::edit::Action;

/// A runbook and its prepared results, with a scenario that has their model of the cluster.
#[derive(Clone, Debug)]
pub(crate) struct LoadedRunbook {
    /// May have been loaded for another runbook. Use it only to simulate: its hash, gaps and guesses are that one's.
    pub(crate) scenario: Arc<Scenario>,
    pub(crate) runbook: Arc<Runbook>,
    pub(crate) prepared: Arc<Prepared>,
    /// A hash of all that the runbook of `scenario` has added to it, apart from its faults.
    changes: [u8; 16],
}

impl LoadedRunbook {
    /// The runbook of a prepared scenario.
    pub(crate) fn new(scenario: Scenario) -> LoadedRunbook {
        let node_edits = format!("{:?}", scenario.spec.revisions.node_edits);
        let mut added = Table::of([("node_edits", node_edits.into())]);
        added.entries.extend(scenario.origin.table.entry(PREPARED_KEY).cloned());
        LoadedRunbook {
            runbook: scenario.runbook().cloned().unwrap_or_default(),
            prepared: Arc::clone(&scenario.plan.prepared),
            changes: added.fingerprint(),
            scenario: Arc::new(scenario),
        }
    }

    /// Whether loading `other` would succeed and give the same model, apart from the results of its commands. This
    /// must compare all that the loader takes from a runbook and that a simulation reads.
    pub(crate) fn is_alike(&self, other: &Runbook) -> bool {
        let own = &*self.runbook;
        let scenario = &*self.scenario;
        let is_within_horizon = horizon::covers(scenario, own) && horizon::covers(scenario, other);
        // `cluster.slow_start` chooses workloads by the replica counts that they get.
        let slows_same = !scenario.stress.slows_any() || scale_commands(own) == scale_commands(other);
        other.errors.is_empty()
            && own.faults == other.faults
            && own.node_edits() == other.node_edits()
            && (is_within_horizon || own.sleep_time() == other.sleep_time())
            && slows_same
    }

    /// Replaces the runbook with one that [is alike](Self::is_alike), and has these further results.
    pub(crate) fn continued(&self, runbook: Runbook, steps: Vec<PreparedStep>) -> LoadedRunbook {
        let mut next = LoadedRunbook { runbook: Arc::new(runbook), ..self.clone() };
        if !steps.is_empty() {
            Arc::make_mut(&mut next.prepared).steps.extend(steps);
        }
        next
    }

    /// Whether a run that was started for this runbook knows all of `other`'s changes of the model.
    pub(crate) fn has_same_changes(&self, other: &LoadedRunbook) -> bool {
        let is_equal = self.changes == other.changes && self.prepared.steps.len() == other.prepared.steps.len();
        is_equal || Arc::ptr_eq(&self.scenario, &other.scenario)
    }
}

fn scale_commands(runbook: &Runbook) -> Vec<&str> {
    let steps = runbook.steps.iter();
    let scaling = steps.filter(|step| step.action.as_edit().is_some_and(|it| matches!(it.action, Action::Scale(_))));
    scaling.map(|step| step.text.as_str()).collect_vec()
}
