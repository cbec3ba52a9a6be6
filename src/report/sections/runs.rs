//! Says which runs a result covers, and which of them its figures describe.

use crate::report::figures::{counted, format_count};
use crate::sim::Outcome;

/// The runs behind the verdict, such as `3 of 40 runs failed`.
pub(crate) fn scope(outcome: &Outcome) -> String {
    let runs = counted(outcome.runs, "run");
    match (outcome.runs, outcome.runs_refuted) {
        (1, _) => format!("seed {} (one sample)", outcome.seed),
        (_, 0) => runs,
        (_, refuted) => format!("{} of {runs} failed", format_count(refuted)),
    }
}

/// The run that the figures describe, such as `seed 2 with cluster.placement=packed`.
pub(crate) fn name(outcome: &Outcome) -> String {
    match outcome.overrides.is_empty() {
        true => format!("seed {}", outcome.seed),
        false => format!("seed {} with {}", outcome.seed, outcome.overrides.join(", ")),
    }
}
