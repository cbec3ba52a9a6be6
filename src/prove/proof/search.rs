//! The entry points of `rollproof prove`. They run the search, check whether the verdict depends on settings that were
//! guessed, and add the causes and fixes of the harm found.

use std::sync::atomic::AtomicBool;

use super::beyond::{self, FurtherJournal};
use super::config::{FaultAnalysisDepth, FaultSearchConfig};
use super::stages::search_for_violation;
use super::summary::verdicts_by_fault_count;
use super::{flaws, record};
use crate::prove::explore::screening::FaultScreening;
use crate::prove::report::{Proof, ProofStage, SearchMethod};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::decision::{self, Waive};
use crate::search::diagnosis::examine;
use crate::search::fault_harm::objective::with_objective_for;
use crate::search::options::proof::ProveOptions;
use crate::search::options::{ENUMERATED_SEED, SearchOptions};
use crate::search::runs::batch::{BatchRunner, ExecOptions, NoJournal, SearchFailure, catch_enumerated_failure};
use crate::search::survey::extent::Extent;
use crate::search::survey::{Request, Survey};
use crate::search::table::MEASURED_CASES;
use crate::search::table::harm::Key;
use crate::search::table::sample::Case;
use crate::search::worst_case;
use crate::sim::drivers::complete;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::replay::Replay;
use crate::sim::simulation::RunOptions;

/// The version of the procedure that searches seeds and faults; it sets the order and length of runs. It affects the
/// digests in a stored result (a proof certificate), but not the verdict. Only the newest version is run. A certificate
/// with an older version is from an older simulation model, so its search is redone from scratch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchVersion {
    /// Search version 1: all fault-free seeds run first, and every failing run is simulated to its end.
    First = 1,
    /// Search version 3: with `--fail-fast`, single faults are injected after only a few fault-free seeds. A run ends
    /// when the cluster has recovered from all its faults.
    Third = 3,
}

impl SearchVersion {
    pub(crate) const NEWEST: SearchVersion = SearchVersion::Third;
}

/// Searches seeds and faults for a run in which the upgrade plan violates an invariant. If `screening` allows it, a
/// large cluster is first tested with a sample of single faults, and the search ends if one of them makes the upgrade
/// fail. `waive` is given if a gate is to judge the result.
pub fn prove_screened(
    scenario: &Scenario,
    options: &ProveOptions,
    search_options: SearchOptions,
    screening: FaultScreening,
    waive: Option<Waive<'_>>,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let mode = FaultSearchConfig::full(FaultAnalysisDepth::Fixes);
    let mode = FaultSearchConfig { options: search_options, screening, covers_run: true, ..mode };
    prove_in_mode(scenario, options, mode, waive, exec)
}

/// Searches seeds and faults. `mode` selects which faults are tried and how far failures are analyzed.
pub(in crate::prove) fn prove_in_mode(
    scenario: &Scenario,
    options: &ProveOptions,
    mode: FaultSearchConfig,
    waive: Option<Waive<'_>>,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let mode = FaultSearchConfig { past_flaws: waive.is_some(), ..mode };
    let scenario = &scenario.for_search();
    let mut prover = Prover::new(scenario, options, mode, exec)?;
    // A shard has no verdict of its own, so the cases count only once the shards are merged.
    if mode.options.part.is_some() {
        return search_for_violation(&prover.simulated, options, mode, None, exec);
    }
    let mut proof = prover.search(waive, exec)?;
    prover.explain_flaws(&mut proof, exec)?;
    prover.conclude(proof, waive, exec)
}

/// Fills the table of one proof.
struct Prover<'a> {
    original: &'a Scenario,
    /// `original` with the objective for runs without faults.
    fault_free: Scenario,
    /// The scenario of the latest search.
    simulated: Scenario,
    options: &'a ProveOptions,
    mode: FaultSearchConfig,
    survey: Survey,
}

impl<'a> Prover<'a> {
    /// Simulates the *cases*: the runs without faults that `rollproof run` would make.
    fn new(
        original: &'a Scenario,
        options: &'a ProveOptions,
        mode: FaultSearchConfig,
        exec: &ExecOptions<'_>,
    ) -> Result<Prover<'a>, SearchFailure> {
        let extent = match (mode.covers_run, mode.past_flaws) {
            (false, _) => Extent::Exactly(1),
            (true, false) => Extent::Default,
            (true, true) => Extent::AtLeast(MEASURED_CASES),
        };
        let fault_free = with_objective_for(original, options, 0);
        let mut survey = past_deadline(exec, |stop| {
            let request = Request { extent, journal: &*exec.journal, ..Request::new(stop) };
            let mut exec = ExecOptions { stop, journal: &mut NoJournal, ..*exec };
            Survey::take(&fault_free, request, &BatchRunner::new(&mut exec)?)
        })?;
        survey.keep_interim(&*exec.journal);
        survey.table.describe_input(original);
        (0..=options.faults).for_each(|faults| survey.table.promise(record::column(faults)));
        let mut simulated = survey.review.scenario_to_simulate(original).into_owned();
        // The counterexample must come from runs that fail.
        if let Some(focus) = survey.refuting_focus() {
            simulated = simulated.focused(&focus.subjects);
        }
        Ok(Prover { original, fault_free, simulated, options, mode, survey })
    }

    /// Searches seeds and faults, and again for as long as `waive` lets the findings without faults pass.
    fn search(&mut self, waive: Option<Waive<'_>>, exec: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
        let totals = self.survey.refuting_focus().map_or(&self.survey.totals, |focus| &focus.totals);
        let cases = self.mode.covers_run.then_some(totals);
        let mut latest = search_for_violation(&self.simulated, self.options, self.mode, cases, exec)?;
        let mut earlier = Vec::new();
        let mut waivers: Vec<Vec<String>> = Vec::new();
        while self.add_failing_seed(&latest, !waivers.is_empty(), exec)? && latest.over_after.is_none() {
            let ids = waive.and_then(|waive| waive(&self.survey.table));
            let Some(ids) = ids.filter(|ids| waivers.last() != Some(ids)) else { break };
            let Some(waived) = self.survey.review.waiving(self.original, &ids) else { break };
            self.simulated = waived;
            let further = self.search_further(&ids, exec)?;
            earlier.push(std::mem::replace(&mut latest, further));
            waivers.push(ids);
        }
        record::add_coverage(&mut self.survey.table, &latest);
        self.survey.table.is_waived = !waivers.is_empty();
        let proof = earlier.into_iter().rfold(latest, |further, first| beyond::join(first, further));
        Ok(Proof { waivers: waive.map(|_| waivers), ..proof })
    }

    fn search_further(&self, waivers: &[String], exec: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
        let ExecOptions { jobs, progress, stop, is_out_of_time: over, .. } = *exec;
        let mut journal = FurtherJournal::new(exec.journal, waivers);
        let mut exec = ExecOptions { jobs, progress, stop, is_out_of_time: over, journal: &mut journal };
        let mut proof = search_for_violation(&self.simulated, self.options, self.mode, None, &mut exec)?;
        journal.rename_batches(&mut proof);
        Ok(proof)
    }

    /// Returns whether the search failed without faults. If a sampled seed did, adds the findings that no case has.
    /// `is_waived` says that the search has accepted findings, so that its runs differ from the cases.
    fn add_failing_seed(
        &mut self,
        proof: &Proof,
        is_waived: bool,
        exec: &ExecOptions<'_>,
    ) -> Result<bool, SearchFailure> {
        let Some(stage) = proof.stages.iter().find(|stage| stage.faults == 0 && stage.tally.refuted > 0) else {
            return Ok(false);
        };
        let Some(failing) = stage.tally.first.as_ref().filter(|_| stage.method == SearchMethod::Sampled) else {
            return Ok(true);
        };
        let stress = stage.stress(failing.seed, &self.simulated).unwrap_or(Stress::NONE);
        let is_surveyed =
            self.survey.refuting_focus().is_some() || self.survey.has_case(Case { stress, seed: failing.seed });
        if !is_waived && is_surveyed {
            return Ok(true);
        }
        let scenario = with_objective_for(&self.simulated, self.options, 0).stressed(stress);
        let (run, _) = past_deadline(exec, |stop| {
            catch_enumerated_failure(|| examine(&scenario, self.original, failing.seed, RunOptions::cancellable(stop)))
        })?;
        let overrides = [self.survey.review.overrides(&self.simulated), stress.overrides()].concat();
        let replay = Replay::new(failing.seed, &overrides);
        let table = &mut self.survey.table;
        table.is_mild &= run.outcome.minor;
        table.has_unexplained_failure |= run.outcome.findings.iter().all(|finding| finding.accepted);
        for finding in run.outcome.findings {
            if !finding.accepted && !table.has_harm(&Key::of_finding(&finding)) {
                table.quote_seed(
                    Finding { replay: Some(replay.clone()), ..finding },
                    Case { stress, seed: failing.seed },
                );
            }
        }
        Ok(true)
    }

    /// Adds the cause and the fix of each flaw, and copies the flaws to the like workloads that the search skipped.
    fn explain_flaws(&self, proof: &mut Proof, exec: &ExecOptions<'_>) -> Result<(), SearchFailure> {
        let is_reduced = verdicts_by_fault_count(proof).iter().any(|level| level.reduced);
        let is_cut_short = self.mode.options.fail_fast || proof.stopped_after_screening || proof.over_after.is_some();
        let tests_fixes = self.mode.depth == FaultAnalysisDepth::Fixes && !is_cut_short;
        let scenario = &self.simulated;
        let found = &mut proof.risks.flaws;
        let problems = past_deadline(exec, |stop| {
            catch_enumerated_failure(|| flaws::diagnose_each(scenario, self.options, found, Some(stop)))
        })?;
        let coverage = self.mode.options.reach;
        let mut explain =
            |exec| flaws::add_causes_and_fixes(scenario, self.options, found, &problems, coverage, is_reduced, exec);
        match explain(tests_fixes.then_some(exec)) {
            Err(SearchFailure::Stopped) if (exec.is_out_of_time)() => explain(None)?,
            explained => explained?,
        }
        if is_reduced {
            record::share_with_classes(&mut proof.risks, scenario);
        }
        proof.risks.add_workload_locations(self.original);
        Ok(())
    }

    /// Completes the table, and gives the proof its verdict and its views of the table.
    fn conclude(
        self,
        mut proof: Proof,
        waive: Option<Waive<'_>>,
        exec: &ExecOptions<'_>,
    ) -> Result<Proof, SearchFailure> {
        let Prover { mut survey, fault_free, mode, .. } = self;
        record::add_risks(&mut survey.table, &proof);
        proof.caveats = past_deadline(exec, |stop| {
            let mut exec = ExecOptions { stop, journal: &mut NoJournal, ..*exec };
            survey.test_assumptions(&fault_free, waive, &BatchRunner::new(&mut exec)?)
        })?;
        if let Some(objection) =
            proof.caveats.objection().filter(|_| proof.verdict == Verdict::Holds || proof.caveats.fails_on_guesses)
        {
            proof.finding = objection;
        }
        proof.verdict = decision::verdict(&survey.table, &proof.policy);
        if let Some(reason) = survey.why_idle().filter(|_| proof.verdict == Verdict::Undecided) {
            proof.undecided = vec![reason.to_owned()];
        }
        if proof.verdict == Verdict::Undecided {
            proof.undecided.extend(survey.table.margins.unproven().map(|(_, why)| why));
        }
        proof.minor = survey.table.is_minor() && has_finished(&proof);
        proof.invariants = survey.invariants();
        proof.existing_problems = complete::pre_upgrade_problems(&survey.scenario, ENUMERATED_SEED);
        proof.findings = survey.table.findings();
        if mode.depth == FaultAnalysisDepth::Fixes && proof.over_after.is_none() {
            explain_findings(&mut proof, &survey, exec)?;
        }
        proof.levels = verdicts_by_fault_count(&proof);
        proof.measured = Some(survey.measured());
        proof.workloads = survey.table.workloads();
        proof.table = survey.table;
        Ok(proof)
    }
}

/// Explains the findings without faults as `run` does. They stay as they are if the time runs out meanwhile.
fn explain_findings(proof: &mut Proof, survey: &Survey, exec: &ExecOptions<'_>) -> Result<(), SearchFailure> {
    let mut findings = proof.findings.clone();
    let mut caveats = proof.caveats.clone();
    let mut own_exec = ExecOptions { journal: &mut NoJournal, ..*exec };
    let options = RunOptions::cancellable(exec.stop);
    let explained =
        worst_case::explain(survey, &mut findings, &mut caveats, options, &BatchRunner::new(&mut own_exec)?);
    // The fixes may not have been confirmed on all seeds.
    if matches!(explained, Ok(()) | Err(SearchFailure::Stopped)) && (exec.is_out_of_time)() {
        return Ok(());
    }
    explained?;
    proof.findings = findings;
    proof.caveats = caveats;
    Ok(())
}

/// Whether the proof got through its last stage, which samples seeds with the most faults.
fn has_finished(proof: &Proof) -> bool {
    let is_last = |stage: &&ProofStage| stage.faults == proof.scope.faults && stage.method == SearchMethod::Sampled;
    proof.stages.iter().rfind(is_last).is_some_and(|stage| stage.complete && stage.tally.refuted == 0)
}

/// Calls `run` so that the user can cancel it but the time limit cannot: after a timeout, it is called again with a
/// flag that is never set. These few runs must finish, so that `rollproof verify` reaches the same verdict.
fn past_deadline<T>(
    exec: &ExecOptions<'_>,
    mut run: impl FnMut(&AtomicBool) -> Result<T, SearchFailure>,
) -> Result<T, SearchFailure> {
    match run(exec.stop) {
        Err(SearchFailure::Stopped) if (exec.is_out_of_time)() => run(&AtomicBool::new(false)),
        result => result,
    }
}
