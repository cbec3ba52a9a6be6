//! Describes a finished search: its scope, its result in one sentence, and the faults that it never injected.

use std::sync::atomic::AtomicBool;

use super::alike::{InjectionCoverage, SearchOptions};
use super::placement::TargetedFault;
use super::search::ENUMERATED_SEED;
use crate::base::Collect;
use crate::prove::ask::ProveOptions;
use crate::prove::assess::risk::Risks;
use crate::prove::minimize::counterexample::Counterexample;
use crate::prove::report::{ProofStage, Scope, count_phrase};
use crate::prove::stored::batch::{SearchFailure, catch_run_failure};
use crate::scenario::Scenario;
use crate::sim::outcome::Verdict;
use crate::sim::{self, RunOptions};

pub(super) fn fault_search_scope(plan: &Scenario, request: &ProveOptions, search_mode: SearchOptions) -> Scope {
    Scope {
        faults: request.faults,
        kinds: request.kinds.iter().map(|kind| kind.entry.name).collect_vec(),
        without_target: fault_kinds_without_target(plan, request),
        laws: request.laws.clone(),
        seeds: request.seeds,
        bound: request.bound,
        confidence: request.confidence,
        enumerated_seed: ENUMERATED_SEED,
        static_checks: request.statics,
        every_placement: search_mode.reach == InjectionCoverage::Every,
        fail_fast: search_mode.fail_fast,
    }
}

/// A hint for each fault in the scenario that was never injected, because a passing verdict does not cover it.
pub(super) fn unfired_fault_hints(plan: &Scenario, stop: &AtomicBool) -> Result<Vec<String>, SearchFailure> {
    let run = || sim::run(plan, ENUMERATED_SEED, RunOptions { stop: Some(stop), ..RunOptions::default() });
    let told = |fault: &String| {
        format!(
            "With seed {ENUMERATED_SEED}, this fault in the scenario was never injected: {fault}. Set its `at` to a \
             time or phase that occurs in the upgrade's timeline."
        )
    };
    Ok(catch_run_failure(ENUMERATED_SEED, Vec::new, run)?.outcome.never_struck.iter().map(told).collect_vec())
}

fn fault_kinds_without_target(plan: &Scenario, request: &ProveOptions) -> Vec<&'static str> {
    let without =
        request.kinds.iter().filter(|kind| TargetedFault::excluding_client_nodes(&[**kind], &plan.spec).is_empty());
    without.map(|kind| kind.entry.name).collect_vec()
}

/// Summarizes the result of a proof (a search over seeds and faults) in one sentence.
pub(super) fn summary_sentence(
    verdict: Verdict,
    plan: &Scenario,
    request: &ProveOptions,
    stages: &[ProofStage],
    counterexample: Option<&Counterexample>,
    risks: &Risks,
) -> String {
    let runs = stages.iter().fold(0_u64, |runs, stage| runs.saturating_add(stage.tally.runs));
    match (verdict, counterexample) {
        (Verdict::Refuted, Some(found)) => {
            let with = match found.faults {
                0 if plan.faults.is_empty() => "with no fault injected".to_owned(),
                0 => "with only the scenario's own faults".to_owned(),
                n => format!("with {} injected", count_phrase(n as u32, "fault")),
            };
            format!("{with}, {}", found.plans_own.message)
        }
        (Verdict::Refuted, None) => "at least one run violates an invariant".to_owned(),
        (Verdict::Holds, _) if request.faults == 0 => {
            format!("no invariant was violated in {runs} runs without injected faults")
        }
        (Verdict::Holds, _) if !risks.residual_risks.is_empty() => format!(
            "no flaw was found in {runs} runs with up to {}, but {}",
            count_phrase(request.faults, "injected fault"),
            count_phrase(risks.residual_risks.len() as u32, "residual risk")
        ),
        (Verdict::Holds, _) => {
            format!(
                "no invariant was violated in {runs} runs with up to {}",
                count_phrase(request.faults, "injected fault")
            )
        }
        (Verdict::Undecided, _) => format!("no verdict after {runs} runs"),
    }
}
