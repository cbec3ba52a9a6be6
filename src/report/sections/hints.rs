//! Suggested next steps after a run. The fixes themselves are part of the run's findings.

use super::{caveats, reasons};
use crate::scenario::guesses::row::Guess;
use crate::scenario::upgrade::allowance::MINOR_DOWNTIME;
use crate::sim::result::outcome::{LIMIT, Outcome, PREFLIGHT, Verdict};

/// The next step after a pass without requests, if a workload has no pods.
pub(crate) const SET_REPLICAS: &str =
    "A workload with 0 replicas gets no requests. To test for lost requests, set the replicas that you deploy.";

/// Suggests what the user should do after a simulation run, most helpful first. Returns at least one suggestion.
pub(crate) fn suggested_next_steps(outcome: &Outcome) -> Vec<String> {
    if !outcome.next.is_empty() {
        return outcome.next.clone();
    }
    if outcome.minor {
        return vec![format!("{} {}", hint_for_verdict(outcome), allow_minor())];
    }
    let caveat =
        caveats::undecided_advice(&outcome.caveats).filter(|_| reasons::reasons_without_caveats(outcome).is_empty());
    vec![caveat.unwrap_or_else(|| hint_for_verdict(outcome)).to_owned()]
}

/// The words that lead to the `advise` command.
pub(crate) fn before_advice(is_minor: bool) -> String {
    match is_minor {
        true => format!("Pass --max-downtime {MINOR_DOWNTIME}, or write the fixes:"),
        false => "Test and write the fixes:".to_owned(),
    }
}

/// The step that tolerates a minor result.
pub(crate) fn allow_minor() -> String {
    format!("To allow these few requests, pass --max-downtime {MINOR_DOWNTIME}.")
}

fn hint_for_verdict(outcome: &Outcome) -> &'static str {
    let assumptions = &outcome.caveats.assumptions;
    // An input without nodes does not give the size of its control plane either.
    let has_nodes = assumptions.iter().all(|assumed| assumed.id != Guess::NodeCount.id());
    match outcome.verdict {
        Verdict::Undecided if outcome.upgrade.is_idle => {
            "Change the upgrade as described above, so that it has work to do."
        }
        Verdict::Undecided if outcome.upgrade.is_halted() => {
            "Change or remove the command named above. The rest of the runbook is not tested."
        }
        Verdict::Undecided if outcome.upgrade.has_hit_limit => {
            "Raise the simulation limit named above, as with --set limits.horizon=30d, or make the scenario smaller."
        }
        Verdict::Undecided if outcome.reasons.iter().any(|reason| reason.invariant == LIMIT) => {
            "Change the scenario as described above, or choose another strategy."
        }
        Verdict::Undecided => "Change the scenario so that the invariant named above can be checked.",
        Verdict::Refuted if outcome.reasons.iter().all(|reason| reason.invariant == PREFLIGHT) => {
            "Apply the fixes above, and run the command again."
        }
        Verdict::Refuted => "Run `rollproof advise` on the same input to test fixes on many seeds.",
        Verdict::Holds if !outcome.faults_not_fired.is_empty() => {
            "The run passed, but a fault listed above was never injected. Set its `at` to a time or phase that \
             occurs in this upgrade, and check that its target exists then."
        }
        Verdict::Holds if outcome.requests.sent == 0 && outcome.caveats.coverage.has_empty_workload => SET_REPLICAS,
        Verdict::Holds if outcome.requests.sent == 0 && outcome.caveats.has_imported_guess() => {
            "To test for lost requests, include your Services, or state a workload's `rps`; see `rollproof guide facts`."
        }
        Verdict::Holds if outcome.requests.sent == 0 => {
            "To test for lost requests, add traffic under [app.NAME.traffic.users] with `from` and `rps`."
        }
        Verdict::Holds if outcome.upgrade.calculated => {
            "Check the TTL and the age of connections against your real clients; see `rollproof show second-cluster`."
        }
        Verdict::Holds if assumptions.iter().any(|assumed| assumed.consequence.is_some()) => {
            "Check the accepted assumptions, and state the real values; see `rollproof guide facts`."
        }
        Verdict::Holds if outcome.etcd.as_ref().is_some_and(|etcd| etcd.quorum_breaks > 0) => {
            "The upgrade passed only because the objective allows etcd to lose quorum. Check that this is intended."
        }
        Verdict::Holds if has_nodes && has_used_up_tolerance(outcome) && has_few_members(outcome) => {
            "At times etcd had no failure tolerance. Five members, upgraded one at a time, tolerate a failure."
        }
        Verdict::Holds if has_nodes && has_used_up_tolerance(outcome) => {
            "At times etcd had no failure tolerance: one more failure would have broken its quorum."
        }
        Verdict::Holds if outcome.runs == 1 => "Run without --seed to look for the worst case.",
        Verdict::Holds => "Run `rollproof prove` to test more seeds, and faults.",
    }
}

fn has_used_up_tolerance(outcome: &Outcome) -> bool {
    !outcome.upgrade.spares_etcd && outcome.etcd.as_ref().is_some_and(|etcd| etcd.min_margin <= 0)
}

/// Whether etcd kept its quorum with fewer members than five need.
fn has_few_members(outcome: &Outcome) -> bool {
    const QUORUM_OF_FIVE: u64 = 3;
    outcome.etcd.as_ref().is_some_and(|etcd| etcd.min_members < QUORUM_OF_FIVE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::tests::fixtures;

    #[test]
    fn refuted_run_suggests_the_advise_command() {
        assert!(suggested_next_steps(&fixtures::refuted_outcome())[0].contains("rollproof advise"));
    }

    #[test]
    fn hint_for_a_passing_run_mentions_zero_etcd_failure_tolerance() {
        assert!(suggested_next_steps(&fixtures::passing_outcome())[0].contains("no failure tolerance"));
    }
}
