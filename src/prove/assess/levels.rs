//! The verdict of a proof (a search over seeds and faults) for each number of injected faults.

use serde::Serialize;

use super::risk::Risk;
use crate::base::Collect;
use crate::prove::report::{Proof, ProofStage, SearchMethod, count_phrase};
use crate::sim::outcome::Verdict;

// The names of earlier releases.
pub use self::FaultCountVerdict as Level;

/// Reports always list the verdicts for up to this number of faults, even if they were not requested.
const MAX_ALWAYS_LISTED_FAULT_COUNT: u32 = 2;

/// The verdict for one number of injected faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FaultCountVerdict {
    /// The number of injected faults.
    pub faults: u32,
    /// The verdict, or `None` if this number of faults was not tested.
    pub verdict: Option<Verdict>,
    /// The verdict's summary in a few words, such as `zero downtime without faults`.
    pub summary: String,
    /// The number of simulation runs with this number of faults.
    pub runs: u64,
    /// Whether some fault injections were skipped, as equivalent to others or because only every n-th time was used.
    pub reduced: bool,
}

/// The search's verdict for each number of injected faults. All other fields of `proof` must be final.
pub(in crate::prove) fn verdicts_by_fault_count(proof: &Proof) -> Vec<FaultCountVerdict> {
    (0..=proof.scope.faults.max(MAX_ALWAYS_LISTED_FAULT_COUNT))
        .map(|faults| verdict_for_fault_count(proof, faults))
        .collect_vec()
}

fn verdict_for_fault_count(proof: &Proof, faults: u32) -> FaultCountVerdict {
    let stages = proof.stages.iter().filter(|stage| stage.faults == faults).collect_vec();
    let is_reduced = |stage: &&ProofStage| match stage.firsts {
        Some(_) => !proof.scope.every_placement,
        None => stage.every > 1 || stage.alike.is_some_and(|alike| alike.left_out > 0),
    };
    let is_decided = |stage: &&ProofStage| stage.complete && stage.tally.undecided == 0;
    let verdict = if stages.is_empty() {
        None
    } else if stages.iter().any(|stage| stage.tally.refuted > 0) {
        Some(Verdict::Refuted)
    } else if stages.iter().all(is_decided) && stages.iter().any(|stage| stage.method == SearchMethod::Sampled) {
        Some(proof.caveats.caveat_adjusted_verdict(Verdict::Holds))
    } else {
        Some(Verdict::Undecided)
    };
    let summary = match verdict {
        None if faults > proof.scope.faults => format!("not tested (use --faults {faults})"),
        None if proof.verdict == Verdict::Refuted => "not tested, because fewer faults refute the plan".to_owned(),
        None => "not tested".to_owned(),
        Some(verdict) if faults == 0 => fault_free_verdict_text(proof, verdict, &stages),
        Some(verdict) => summary_with_faults(proof, verdict, faults),
    };
    let runs = stages.iter().fold(0_u64, |runs, stage| runs.saturating_add(stage.tally.runs));
    FaultCountVerdict { faults, verdict, summary, runs, reduced: stages.iter().any(is_reduced) }
}

fn fault_free_verdict_text(proof: &Proof, verdict: Verdict, stages: &[&ProofStage]) -> String {
    let is_lossless = stages.iter().all(|stage| stage.tally.lost_max == 0 && stage.tally.exposed_max == 0);
    let has_clients = proof.caveats.coverage.with_clients > 0;
    match verdict {
        Verdict::Holds if is_lossless && has_clients => "zero downtime without faults",
        Verdict::Holds => "meets the objective without faults",
        Verdict::Refuted => "violates the objective even without faults",
        Verdict::Undecided => "no violation found, but not proven",
    }
    .to_owned()
}

fn summary_with_faults(proof: &Proof, verdict: Verdict, faults: u32) -> String {
    let count = |risks: &[Risk]| risks.iter().filter(|risk| risk.faults == faults).count() as u32;
    let (flaws, residual) = (count(&proof.risks.flaws), count(&proof.risks.residual_risks));
    let found = format!("{}, {}", count_phrase(flaws, "flaw"), count_phrase(residual, "residual risk"));
    match verdict {
        Verdict::Refuted if flaws == 0 && proof.caveats.strict => format!("{found}, which --strict rejects"),
        Verdict::Undecided => format!("{found}, but not proven"),
        Verdict::Holds | Verdict::Refuted => found,
    }
}
