//! Searches for changes that let an upgrade tolerate one injected fault (`advise --faults 1`).
//!
//! It first injects every kind of fault, one per run, to find the outages and lost requests that a better upgrade plan
//! could avoid. Each candidate fix is then tested only against the fault kinds that caused them. Finally, all fault
//! kinds are injected again to confirm the result.

use serde::Serialize;

use super::result::{Advice, RemainingProblem};
use crate::base::Collect;
use crate::prove::proof::flaws;
use crate::prove::report::Proof;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::fault_harm::risk::{Risk, StoredRisk};
use crate::search::fixes::search::{CandidateFixWithResults, FixSearch};
use crate::search::fixes::trials::{MultiSeedResults, ScenarioFixStep};
use crate::search::options::InjectionCoverage;
use crate::search::options::proof::ProveOptions;
use crate::search::runs::batch::SearchFailure;
use crate::search::runs::progress::SearchStage;
use crate::sim::result::outcome::Verdict;

/// The maximum number of rounds of fixing the problems that injected faults cause and then injecting faults again. Each
/// round can reveal problems that the ones just fixed had hidden.
const MAX_FAULT_TOLERANCE_FIX_ROUNDS: usize = 4;
/// Continues "no safe change, because".
const USELESS: &str = "the usual one leaves this harm as it is";

/// How the scenario with the advised changes fares when one fault is injected per run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SingleFaultResults {
    /// Whether the upgrade, with all advised changes applied, passes when one fault is injected per run.
    pub verdict: Verdict,
    /// The number of simulation runs that tested the advised changes against single injected faults.
    pub runs: u64,
    /// The avoidable harm that injected faults cause when only the fixes for fault-free upgrades are applied.
    pub flaws_before: Vec<StoredRisk>,
    /// The harm from injected faults that remains with all advised changes, although a better upgrade plan could avoid
    /// it.
    pub flaws: Vec<StoredRisk>,
    /// The harm from injected faults that remains with all advised changes, and that no upgrade plan could avoid.
    pub residual_risks: Vec<StoredRisk>,
    /// The number of entries that the report of a proof has for `flaws_before`, and for `flaws`.
    #[serde(skip)]
    pub(crate) merged_counts: [usize; 2],
}

pub(crate) struct ResultsAfterFaultToleranceFixes {
    pub(crate) results: SingleFaultResults,
    /// The diagnosed problems, such as a workload's outage, that injected faults still cause after the fixes, and that
    /// a better upgrade plan could avoid.
    problems: Vec<DiagnosedProblem>,
}

/// A proof, and the problem behind each of its flaws.
#[derive(Clone)]
struct Diagnosed {
    proof: Proof,
    problems: Vec<Option<DiagnosedProblem>>,
}

impl Diagnosed {
    fn flaws(&self) -> &[Risk] {
        &self.proof.risks.flaws
    }

    fn problems(&self) -> impl Iterator<Item = &DiagnosedProblem> {
        self.problems.iter().flatten()
    }

    /// Whether this proof lacks `flaw`, which is of another, or has it with clearly less harm.
    fn reduces(&self, flaw: &Risk) -> bool {
        let mut same = self.flaws().iter().filter(|own| own.id == flaw.id);
        same.all(|own| flaw.example.is_reduced_in(&own.example))
    }

    /// Whether `subject` has flaws in `earlier`, and this proof reduces none of them.
    fn has_as_bad(&self, earlier: &Diagnosed, subject: &AffectedObject) -> bool {
        let diagnosed = earlier.flaws().iter().zip(&earlier.problems);
        let own = diagnosed.filter(|(_, problem)| problem.as_ref().is_some_and(|it| it.subject == *subject));
        own.clone().next().is_some() && !own.into_iter().any(|(flaw, _)| self.reduces(flaw))
    }
}

impl FixSearch<'_, '_> {
    /// Adds fixes to `state` until the upgrade survives any one injected fault, no fix helps, or time or retries run
    /// out. The upgrade in `state` must already pass when no fault is injected.
    pub(super) fn add_fault_tolerance_fixes(
        &mut self,
        state: &mut CandidateFixWithResults,
    ) -> Result<ResultsAfterFaultToleranceFixes, SearchFailure> {
        let options = ProveOptions { statics: false, ..ProveOptions::default() };
        let unchanged = state.clone();
        let before = self.test_against_single_faults(state, &options)?;
        let mut after = before.clone();
        for _ in 0..MAX_FAULT_TOLERANCE_FIX_ROUNDS {
            if after.problems().next().is_none() || self.is_out_of_time() {
                break;
            }
            for kind in after.flaws().iter().flat_map(|flaw| flaws::fault_kinds_of_worst_run(flaw, &options)) {
                if !self.fault_kinds.iter().any(|known| std::ptr::eq(*known, kind)) {
                    self.fault_kinds.push(kind);
                }
            }
            let screened = self.problems_under_faults(&state.scenario)?;
            let is_rare = |problem: &&DiagnosedProblem| screened.iter().all(|seen| seen.subject != problem.subject);
            self.with_rare_flaws.extend(after.problems().filter(is_rare).map(|problem| problem.subject.clone()));
            let mut flawed = MultiSeedResults { problems: state.problems.clone(), ..MultiSeedResults::default() };
            flawed.add_problems(after.problems().cloned());
            let improved = self.apply_fixes(CandidateFixWithResults { problems: flawed.problems, ..state.clone() })?;
            if improved.scenario.hash == state.scenario.hash || !improved.normal_start.failing_seeds.is_empty() {
                break;
            }
            *state = improved;
            after = self.test_against_single_faults(state, &options)?;
        }
        self.fault_kinds.clear();
        let after = self.withdraw_useless(state, &unchanged, &before, after, &options)?;
        let results = SingleFaultResults {
            verdict: after.proof.verdict,
            runs: after.proof.stages.iter().map(|stage| stage.tally.runs).sum(),
            flaws_before: StoredRisk::from_risks(before.flaws()),
            flaws: StoredRisk::from_risks(after.flaws()),
            residual_risks: StoredRisk::from_risks(&after.proof.risks.residual_risks),
            merged_counts: [&before, &after].map(|it| it.proof.risks.merged_flaws().len()),
        };
        Ok(ResultsAfterFaultToleranceFixes { results, problems: after.problems().cloned().collect_vec() })
    }

    /// Removes the changes from `state` that the proof `after` shows to have left their flaws as they were. The quick
    /// search that chose them can miss a rare flaw. Returns the proof of what remains.
    fn withdraw_useless(
        &mut self,
        state: &mut CandidateFixWithResults,
        unchanged: &CandidateFixWithResults,
        before: &Diagnosed,
        after: Diagnosed,
        options: &ProveOptions,
    ) -> Result<Diagnosed, SearchFailure> {
        let is_useless = |step: &ScenarioFixStep| {
            let is_new = unchanged.steps.iter().all(|old| old.subject != step.subject || old.changes != step.changes);
            is_new && after.has_as_bad(before, &step.subject)
        };
        let (useless, steps): (Vec<_>, Vec<_>) = state.steps.iter().cloned().partition(is_useless);
        if useless.is_empty() || self.is_out_of_time() {
            return Ok(after);
        }
        let Some(pruned) = self.evaluate_candidate(steps, &state.unfixed_drain_blockers)? else { return Ok(after) };
        let proof = match pruned.scenario.hash == unchanged.scenario.hash {
            true => before.clone(),
            false => self.test_against_single_faults(&pruned, options)?,
        };
        // A change may help another workload than the one for which it was made.
        if !pruned.normal_start.failing_seeds.is_empty() || proof.flaws().iter().any(|flaw| after.reduces(flaw)) {
            return Ok(after);
        }
        for step in useless {
            self.withdrawal_reasons.insert(step.subject, USELESS.to_owned());
        }
        *state = pruned;
        Ok(proof)
    }

    fn test_against_single_faults(
        &self,
        state: &CandidateFixWithResults,
        options: &ProveOptions,
    ) -> Result<Diagnosed, SearchFailure> {
        self.runner.report_progress(&SearchStage::ProvingFixes, 0, 0);
        self.diagnose_under_faults(&state.scenario, options, InjectionCoverage::Classes)
    }

    fn diagnose_under_faults(
        &self,
        scenario: &Scenario,
        options: &ProveOptions,
        coverage: InjectionCoverage,
    ) -> Result<Diagnosed, SearchFailure> {
        let mut proof = flaws::search_flaws(scenario, options, coverage, self.runner.exec_options())?;
        let problems = flaws::diagnose_flaws(scenario, options, &mut proof, self.runner.stop_flag())?;
        Ok(Diagnosed { proof, problems })
    }

    /// Simulates `scenario` with injected faults of the kinds in `self.fault_kinds`, and returns the avoidable problems
    /// that they cause. Empty if that list is empty.
    pub(crate) fn problems_under_faults(&self, scenario: &Scenario) -> Result<Vec<DiagnosedProblem>, SearchFailure> {
        if self.fault_kinds.is_empty() {
            return Ok(Vec::new());
        }
        let options = flaws::quick_proof_options(self.fault_kinds.clone());
        let screened = self.diagnose_under_faults(scenario, &options, InjectionCoverage::Screening)?;
        Ok(screened.problems().cloned().collect_vec())
    }

    /// Adds to `advice` the verdict under one injected fault, and the problems that remain under it.
    pub(super) fn add_fault_results(
        &self,
        advice: &mut Advice,
        original_scenario: &Scenario,
        state: &CandidateFixWithResults,
        fault_fixes: ResultsAfterFaultToleranceFixes,
    ) {
        let mut left = MultiSeedResults::default();
        left.add_problems(fault_fixes.problems);
        for finding in self.remaining_findings(original_scenario, state, &left) {
            let of = finding.workload.clone().unwrap_or_else(|| finding.invariant.clone());
            let why = format!("after one fault: {}. {} Fix: {}", finding.problem, finding.description(), finding.fix);
            advice.remains.push(RemainingProblem { of, why });
            advice.findings.push(finding);
        }
        advice.under_faults = fault_fixes.results.verdict.into();
        advice.with_faults = Some(fault_fixes.results);
    }
}
