//! The [`Interim`] result of a search over seeds and faults.

use super::ProofSearch;
use crate::base::Collect;
use crate::base::words::counted;
use crate::prove::explore::shortcuts::TRUNCATED_PREFIX;
use crate::search::fault_harm::risk::Risks;
use crate::search::runs::interim::{Interim, Subject};
use crate::search::runs::tally::RefutingRun;

impl ProofSearch<'_, '_> {
    /// `is_weighed` says that the chances in `risks` are measured, without which no risk budget can refute the plan.
    pub(super) fn keep_interim(&self, risks: &Risks, is_weighed: bool) {
        self.runner.journal().keep_interim(&|| self.interim(risks, is_weighed));
    }

    fn interim(&self, risks: &Risks, is_weighed: bool) -> Interim {
        let batches = self.runner.batches.iter().filter(|(name, _)| !name.starts_with(TRUNCATED_PREFIX));
        let tallies = batches.map(|(_, batch)| &batch.tally).collect_vec();
        let failing = tallies.iter().filter_map(|tally| tally.first.as_ref()).min_by_key(|run| run.faults.len());
        let may_be_accepted = self.has_risk_budget() && (!is_weighed || risks.are_accepted());
        let flaws = risks.merged_flaws();
        Interim {
            subject: Subject::Faults,
            is_refuted: failing.is_some_and(|run| run.faults.is_empty() || !may_be_accepted),
            runs: tallies.iter().map(|tally| tally.runs).sum(),
            unexamined: failing.filter(|_| flaws.is_empty()).map(describe).into_iter().collect_vec(),
            flaws,
            ..Interim::default()
        }
    }
}

fn describe(run: &RefutingRun) -> String {
    format!("seed {} with {}: {}", run.seed, counted(run.faults.len() as u64, "injected fault"), run.message)
}
