//! Says which runs a result covers, and which of them its figures describe.

use crate::base::words::{counted, format_count};
use crate::sim::result::outcome::Outcome;

/// The runs behind the verdict, such as `40 runs`.
pub(crate) fn scope(outcome: &Outcome) -> String {
    let whole = match outcome.runs {
        1 => format!("seed {} (one sample)", outcome.seed),
        runs => counted(runs, "run"),
    };
    whole + &focus(outcome)
}

/// The further runs of a large cluster, as a continuation of a phrase about those with all workloads.
fn focus(outcome: &Outcome) -> String {
    let Some(focus) = &outcome.focus else { return String::new() };
    let workloads = counted(focus.workloads.len() as u64, "workload");
    format!(", and {} more for {workloads} at risk", format_count(focus.runs))
}

/// Like [`scope`], with the number that failed. That includes forced conditions, so it is no probability.
pub(crate) fn failures(outcome: &Outcome) -> String {
    match outcome.runs_refuted {
        refuted @ 1.. if outcome.runs > 1 => {
            format!("{} of {} failed{}", format_count(refuted), counted(outcome.runs, "run"), focus(outcome))
        }
        _ => scope(outcome),
    }
}

/// The run that the figures describe, such as `seed 2 with cluster.placement=packed`.
pub(crate) fn name(outcome: &Outcome) -> String {
    match outcome.overrides.is_empty() {
        true => format!("seed {}", outcome.seed),
        false => format!("seed {} with {}", outcome.seed, outcome.overrides.join(", ")),
    }
}
