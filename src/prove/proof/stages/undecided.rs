//! Why a search has reached no verdict.

use std::sync::atomic::AtomicBool;

use super::ProofSearch;
use crate::base::Collect;
use crate::observe::invariants;
use crate::prove::report::format_count_with_noun;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{SearchFailure, run_seed};
use crate::sim::result::outcome::Verdict;

/// Names the command that keeps the scenario's runbook from being simulated to its end. No seed gets past that.
pub(super) fn unfinished_command(scenario: &Scenario, stop: &AtomicBool) -> Result<Option<String>, SearchFailure> {
    if scenario.runbook().is_none() {
        return Ok(None);
    }
    let outcome = run_seed(scenario, 1, false, stop)?.outcome;
    Ok(outcome.unfinished_command().filter(|_| outcome.verdict == Verdict::Undecided).map(str::to_owned))
}

impl ProofSearch<'_, '_> {
    /// The reasons why the search reached no verdict, one per line.
    pub(super) fn undecided_reasons(&self) -> Vec<String> {
        if let Some(why) = &self.unfinished {
            return vec![why.clone()];
        }
        let mut reasons =
            self.no_injection_reason.iter().map(|why| format!("no fault was injected: {why}")).collect_vec();
        for stage in self.stages.iter().filter(|stage| !stage.complete || stage.tally.undecided > 0) {
            let faults = format_count_with_noun(stage.faults, "fault");
            let ran_all_seeds = stage.tally.runs >= self.options.seeds;
            reasons.push(match (stage.tally.undecided, stage.decision, stage.rate) {
                (0, None, Some([_, highest_rate])) if ran_all_seeds => format!(
                    "{} runs with {faults} are too few to show a failure rate below {} (it may be up to {:.4}); \
                     raise the number of seeds or the bound",
                    stage.tally.runs, self.options.bound, highest_rate
                ),
                (0, ..) => format!("the time budget ran out after {} runs with {faults}", stage.tally.runs),
                (limited, ..) => format!(
                    "{limited} runs with {faults} hit a simulation limit (see [limits]) before reaching a verdict"
                ),
            });
        }
        // Each number of faults, from zero on, has one sampled stage. Only those have a `rate`.
        let expected_stages = self.options.faults as usize + 1;
        if self.stages.iter().filter(|stage| stage.rate.is_some()).count() < expected_stages && reasons.is_empty() {
            reasons.push("the time budget ran out before all stages of the proof had run".to_owned());
        }
        let managed = self.scenario.spec.control_plane.managed;
        if managed && self.options.invariants.as_ref().is_some_and(|asked| asked.contains(&invariants::ETCD_QUORUM)) {
            let why =
                "the etcd-quorum invariant cannot be checked: etcd is not observable in this managed control plane";
            reasons.push(why.to_owned());
        }
        reasons
    }
}
