//! Runs a proof (a search over seeds and faults), from fault-free runs to injected faults, and derives its verdict.

use std::sync::atomic::AtomicBool;

use super::alike::{InjectionCoverage, SearchOptions};
use super::forks::SingleFaultContext;
use super::placement::TargetedFault;
use super::sampled::{FaultedRunSimulator, SamplingOptions, SeedSampler};
use super::screening::{self, FAULT_SAMPLE_BATCH_PREFIX, FaultSampleScreening};
use super::shortcuts::{EARLY_STOPPED_RUN_BATCH_PREFIX, EQUIVALENT_FAULTS_BATCH_PREFIX, FULL_FAULT_RUN_BATCH_PREFIX};
use super::summary::{fault_search_scope, summary_sentence, unfired_fault_hints};
use super::windows::{self, VulnerableWindows};
use super::{pairs, singles};
use crate::base::{Collect, Time};
use crate::engine::fingerprint;
use crate::fault::{FaultEntry, FaultSet};
use crate::observe::laws;
use crate::prove::ask::ProveOptions;
use crate::prove::assess::classify::{HarmClassifier, scenario_limits_time_at_risk};
use crate::prove::assess::levels::verdicts_by_fault_count;
use crate::prove::assess::objective::{describe_pass_criteria, with_objective_for};
use crate::prove::assess::outage::{self, OutageDelay};
use crate::prove::assess::risk::{FailureRate, RiskPlotData, Risks};
use crate::prove::assess::violations::Violations;
use crate::prove::assess::weighing::{self, FailureProbability};
use crate::prove::checks::{self, StaticFinding};
use crate::prove::explore::flaws;
use crate::prove::findings;
use crate::prove::minimize::counterexample::{self, Counterexample};
use crate::prove::report::{ControlRunComparison, PassCriteria, Proof, ProofStage, count_phrase};
use crate::prove::review::{AssumptionReview, ProgressAndCancellation};
use crate::prove::stored::batch::{BatchRunner, ExecOptions, SearchFailure, catch_run_failure, none_if_timed_out};
use crate::scenario::Scenario;
use crate::sim::caveats::Caveats;
use crate::sim::outcome::{ScenarioId, Verdict};
use crate::sim::{self, MODEL_VERSION, RunError, RunOptions};
use crate::statistics::sequential::RateTest;

// The names of earlier releases.
pub use self::SearchVersion as Course;

/// The seed of the runs in which faults are enumerated.
pub const ENUMERATED_SEED: u64 = 1;

/// About how many fault-free seeds run before the first faults if faults are injected early. That happens with
/// `--fail-fast`, and when a large cluster is first tested with a sample of faults.
const INITIAL_FAULT_FREE_SEEDS: u64 = 32;

/// The fault search's simulation events divided by this number may be spent on finding when faults do harm.
const VULNERABLE_WINDOW_BUDGET_DIVISOR: u64 = 12;

/// The version of the procedure that searches seeds and faults; it sets the order and length of runs. It affects the
/// digests in a stored result (a proof certificate), but not the verdict. Only the newest version is run. A certificate
/// with another version is from an older simulation model, so its search is redone from scratch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchVersion {
    /// Search version 1: all fault-free seeds run first, and every refuting run continues to its end.
    First = 1,
    /// Search version 2: with `--fail-fast`, single faults come after the first few fault-free seeds. A run that fails
    /// because of lost requests stops when its fault ends.
    Second = 2,
    /// Search version 3: like version 2, but a run ends when the cluster has recovered from all its faults.
    Third = 3,
}

impl SearchVersion {
    /// The version of the procedure for searching seeds and faults that new searches use.
    pub const NEWEST: SearchVersion = SearchVersion::Third;
}

/// How much analysis a search does beyond its verdict. Each level includes the previous levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::prove) enum FaultAnalysisDepth {
    /// The fault search only finds the harm from faults, and classifies it as avoidable or unavoidable.
    ClassifyHarm,
    /// The fault search also measures for how long during the upgrade a fault can cause each kind of harm.
    VulnerableWindows,
    /// The fault search also builds a counterexample and diagnoses the causes of avoidable harm from faults.
    Counterexample,
    /// The fault search also tests scenario changes that remove avoidable harm from faults.
    Fixes,
}

/// The state of a proof (a search over seeds and faults) in progress.
struct ProofSearch<'s, 'a, 'w> {
    plan: &'s Scenario,
    options: &'s ProveOptions,
    search_mode: SearchOptions,
    screening: FaultSampleScreening,
    /// Whether the cluster was large enough to try a sample of single faults before the full search.
    was_screened: bool,
    /// Whether the search ended early because an initial sample of single faults made the upgrade plan fail.
    stopped_after_screening: bool,
    outage_delays: Vec<OutageDelay>,
    /// For each number of faults from 1, the scenario with its pass criteria, and the classifier for failing runs.
    scenarios_by_fault_count: Vec<(Scenario, HarmClassifier)>,
    stages: Vec<ProofStage>,
    /// When the fault-free upgrade starts and ends, once that is known.
    upgrade_period: Option<(Time, Time)>,
    /// The fault kinds and the periods of the fault-free upgrade that the risk plot shows, once they are known.
    risk_plot: RiskPlotData,
    windows: Option<VulnerableWindows>,
    /// Why no fault could be injected, if one was requested.
    no_injection_reason: Option<&'static str>,
    runner: BatchRunner<'a, 'w>,
}

/// Searches seeds and faults for a run in which the upgrade plan violates an invariant.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn prove(plan: &Scenario, ask: &ProveOptions, work: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
    prove_within(plan, ask, SearchOptions::default(), work)
}

/// Searches seeds and faults like [`prove`], with options for coverage, early termination and sharding.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn prove_within(
    plan: &Scenario,
    ask: &ProveOptions,
    manner: SearchOptions,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_with_screening(plan, ask, manner, FaultSampleScreening::Disabled, work)
}

/// Searches seeds and faults like [`prove_within`], but may stop if a large cluster fails on a sample of faults.
pub(crate) fn prove_with_screening(
    plan: &Scenario,
    request: &ProveOptions,
    search_mode: SearchOptions,
    screening: FaultSampleScreening,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_to_depth(plan, request, search_mode, screening, FaultAnalysisDepth::Fixes, work)
}

/// Searches seeds and faults like [`prove`], with the same verdict, but builds no counterexample.
pub(crate) fn prove_without_counterexample(
    plan: &Scenario,
    options: &ProveOptions,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    prove_to_depth(
        plan,
        options,
        SearchOptions::default(),
        FaultSampleScreening::Disabled,
        FaultAnalysisDepth::ClassifyHarm,
        work,
    )
}

/// Searches seeds and faults like [`prove_with_screening`], but does only the analysis that `depth` asks for.
pub(in crate::prove) fn prove_to_depth(
    plan: &Scenario,
    request: &ProveOptions,
    search_mode: SearchOptions,
    screening: FaultSampleScreening,
    depth: FaultAnalysisDepth,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let (stop, over) = (work.stop, work.over);
    let without_faults = |plan: &Scenario| with_objective_for(plan, request, 0, &[]);
    let review = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        AssumptionReview::new(&without_faults(plan), ENUMERATED_SEED, stop)
    })?;
    let basis = review.scenario_to_simulate(plan);
    let mut proof = search_for_violation(&basis, request, search_mode, screening, depth, work)?;
    // A shard runs only part of the search and has no verdict, so skip testing whether assumed values affect it.
    if search_mode.part.is_some() {
        return Ok(proof);
    }
    let simulated = proof.verdict;
    proof.caveats = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        review.caveats(&without_faults(&basis), simulated, ProgressAndCancellation::new(stop, work.progress))
    })?;
    proof.existing_problems = sim::pre_upgrade_problems(&basis, ENUMERATED_SEED);
    proof.verdict = proof.caveats.caveat_adjusted_verdict(simulated);
    if let (Verdict::Holds, Some(objection)) = (simulated, proof.caveats.objection()) {
        proof.finding = objection;
    }
    proof.levels = verdicts_by_fault_count(&proof);
    if let Some(witness) = proof.stages.first().and_then(|stage| stage.tally.first.as_ref()) {
        proof.findings = review_assumptions_even_if_out_of_time(stop, over, |stop| {
            let (held, watch) = (without_faults(&basis), RunOptions { stop, ..RunOptions::default() });
            let mut finished = sim::run(&held, witness.seed, watch)?;
            findings::add_findings(&mut finished, &held, plan, watch)?;
            Ok(finished.outcome.findings)
        })?;
    }
    proof.risks.add_workload_locations(plan);
    let found = &mut proof.risks.flaws;
    let problems = review_assumptions_even_if_out_of_time(stop, over, |stop| {
        flaws::diagnose_each_fault_harm(&basis, request, found, stop)
    })?;
    let is_cut_short = search_mode.fail_fast || proof.stopped_after_screening || proof.over_after.is_some();
    let tests_fixes = depth == FaultAnalysisDepth::Fixes && !is_cut_short;
    match flaws::add_causes_and_fixes(&basis, request, found, &problems, tests_fixes.then_some(&*work)) {
        Err(SearchFailure::Stopped) if over() => flaws::add_causes_and_fixes(&basis, request, found, &problems, None)?,
        explained => explained?,
    }
    Ok(proof)
}

/// Completes the few runs that test assumed values even if the time budget runs out, so that `verify` reaches the same
/// verdict.
fn review_assumptions_even_if_out_of_time<T>(
    stop: &AtomicBool,
    is_out_of_time: &dyn Fn() -> bool,
    review: impl Fn(Option<&AtomicBool>) -> Result<T, RunError>,
) -> Result<T, SearchFailure> {
    match catch_run_failure(ENUMERATED_SEED, Vec::new, || review(Some(stop))) {
        Err(SearchFailure::Stopped) if is_out_of_time() => {
            catch_run_failure(ENUMERATED_SEED, Vec::new, || review(None))
        }
        result => result,
    }
}

/// Searches seeds and faults for an invariant violation, without varying the scenario's assumed values.
pub(in crate::prove) fn search_for_violation(
    plan: &Scenario,
    request: &ProveOptions,
    search_mode: SearchOptions,
    screening: FaultSampleScreening,
    depth: FaultAnalysisDepth,
    work: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let checks = if request.statics { checks::all(plan) } else { Vec::new() };
    let terms = outage::terms(plan);
    let level = |faults| {
        let held = with_objective_for(plan, request, faults, &terms);
        let classifier = HarmClassifier::new(&held, faults);
        (held, classifier)
    };
    let levels = (1..=request.faults).map(level).collect_vec();
    let runner = BatchRunner::new(work)?.with_shard(search_mode.part);
    let mut search = ProofSearch {
        plan,
        options: request,
        search_mode,
        screening,
        was_screened: false,
        stopped_after_screening: false,
        outage_delays: terms,
        scenarios_by_fault_count: levels,
        stages: Vec::new(),
        upgrade_period: None,
        risk_plot: RiskPlotData::default(),
        windows: None,
        no_injection_reason: None,
        runner,
    };
    search.run()?;
    if depth >= FaultAnalysisDepth::VulnerableWindows {
        search.measure_vulnerable_windows()?;
    }
    let witness = search.stages.iter().find_map(|stage| stage.tally.first.as_ref().map(|first| (stage.faults, first)));
    let counterexample = match witness {
        None => None,
        // One shard of a distributed search builds no counterexample; the merge of the shards does.
        Some(_) if search_mode.part.is_some() || depth < FaultAnalysisDepth::Counterexample => None,
        Some((faults, witness)) => {
            let small = !search.runner.has_timed_out() && !search_mode.fail_fast;
            if small {
                search.runner.report_progress("minimizing the counterexample", 0, 0);
            }
            let level = scenario_and_classifier_for(&search.scenarios_by_fault_count, faults);
            let held = level
                .map_or_else(|| with_objective_for(plan, request, 0, &search.outage_delays), |(held, _)| held.clone());
            let classifier = level.map(|(_, classifier)| classifier);
            let (stop, over) = (search.runner.stop_flag(), search.runner.timeout_callback());
            Some(counterexample::build_counterexample(plan, held, classifier, witness, small, stop, over)?)
        }
    };
    let (stop, over) = (search.runner.stop_flag(), search.runner.timeout_callback());
    let mut proof = search.into_proof(checks, counterexample);
    if proof.verdict == Verdict::Holds && !plan.faults.is_empty() {
        proof.next = match unfired_fault_hints(plan, stop) {
            Err(SearchFailure::Stopped) if over() => Vec::new(),
            next => next?,
        };
    }
    Ok(proof)
}

fn scenario_and_classifier_for(
    levels: &[(Scenario, HarmClassifier)],
    fault_count: u32,
) -> Option<&(Scenario, HarmClassifier)> {
    levels.get(fault_count.checked_sub(1)? as usize)
}

impl ProofSearch<'_, '_, '_> {
    fn run(&mut self) -> Result<(), SearchFailure> {
        let weighs = self.options.faults_per_hour.is_some();
        let hurries = self.search_mode.fail_fast && self.options.faults > 0 && !weighs;
        let mut calm = SeedSampler::default();
        if hurries {
            self.sample_seeds(&mut calm, 0, INITIAL_FAULT_FREE_SEEDS)?;
            if !calm.has_failing_seed() && !self.runner.poll_is_out_of_time() {
                self.inject_single_faults()?;
            }
        } else if self.screening == FaultSampleScreening::Allowed
            && self.search_mode == SearchOptions::default()
            && !weighs
        {
            self.sample_seeds(&mut calm, 0, INITIAL_FAULT_FREE_SEEDS)?;
            let is_open = !calm.has_failing_seed() && !self.runner.has_timed_out();
            if self.options.faults > 0 && is_open && screening::has_many_events(calm.totals()) {
                self.screen_single_faults()?;
            }
        }
        if !self.is_refuted() {
            self.sample_seeds(&mut calm, 0, u64::MAX)?;
        }
        self.stages.insert(0, ProofStage::sampled(calm.finish(0), 0, self.options.confidence));
        if self.is_refuted() && !weighs || self.options.faults == 0 || self.runner.poll_is_out_of_time() {
            return Ok(());
        }
        if !hurries {
            self.inject_single_faults()?;
        }
        if self.no_injection_reason.is_some() {
            return Ok(());
        }
        for faults in 1..=self.options.faults {
            if faults == 2 && !self.is_refuted() {
                self.inject_fault_pairs()?;
            }
            if self.is_refuted() && !weighs || self.runner.poll_is_out_of_time() {
                return Ok(());
            }
            let mut sampling = SeedSampler::default();
            self.sample_seeds(&mut sampling, faults, u64::MAX)?;
            let aimed = self.targets_by_kind().iter().map(Vec::len).sum::<usize>() as u64;
            self.stages.push(ProofStage::sampled(sampling.finish(faults), aimed, self.options.confidence));
        }
        Ok(())
    }

    /// Injects a sample of the single faults, and keeps the result only if it makes the upgrade plan fail.
    fn screen_single_faults(&mut self) -> Result<(), SearchFailure> {
        self.was_screened = true;
        let (one, classifier) = &self.scenarios_by_fault_count[0];
        let aimed = TargetedFault::excluding_client_nodes(&self.options.kinds, &self.plan.spec);
        let stop = self.runner.stop_flag();
        let context = SingleFaultContext::from_fault_free_run(
            one,
            classifier,
            ENUMERATED_SEED,
            &aimed,
            InjectionCoverage::Classes,
            stop,
        );
        let Some(context) = none_if_timed_out(self.runner.fail_if_cancelled(context))? else { return Ok(()) };
        if let Some(found) = screening::run_fault_sample_for_failure(&context, &mut self.runner)? {
            self.upgrade_period = Some(context.injection_points.during);
            self.risk_plot.notable_periods = context.notable_periods.clone();
            self.stopped_after_screening = true;
            self.stages.push(ProofStage::singles(found));
        }
        Ok(())
    }

    /// Injects one fault per run, at each candidate time of the fault-free upgrade.
    fn inject_single_faults(&mut self) -> Result<(), SearchFailure> {
        let (one, classifier) = &self.scenarios_by_fault_count[0];
        let aimed = TargetedFault::excluding_client_nodes(&self.options.kinds, &self.plan.spec);
        let context = SingleFaultContext::from_fault_free_run(
            one,
            classifier,
            ENUMERATED_SEED,
            &aimed,
            self.search_mode.reach,
            self.runner.stop_flag(),
        );
        let Some(context) = none_if_timed_out(self.runner.fail_if_cancelled(context))? else { return Ok(()) };
        self.upgrade_period = Some(context.injection_points.during);
        self.risk_plot.notable_periods = context.notable_periods.clone();
        let found = singles::enumerate_single_faults(&context, self.search_mode, &mut self.runner)?;
        if found.complete && found.tally.runs == 0 {
            self.no_injection_reason = Some(match aimed.is_empty() {
                true => "none of the requested fault kinds has a target in this cluster",
                false => {
                    "the upgrade has no phases and changes nothing, so there is no point at which to inject a fault"
                }
            });
            return Ok(());
        }
        self.stages.push(ProofStage::singles(found));
        Ok(())
    }

    /// Injects pairs of faults. Only the core fault kinds are used, because they are few enough to enumerate.
    fn inject_fault_pairs(&mut self) -> Result<(), SearchFailure> {
        let core = |kind: &&'static FaultEntry| kind.set == FaultSet::Core;
        let kinds = self.options.kinds.iter().copied().filter(core).collect_vec();
        let aimed = TargetedFault::excluding_client_nodes(&kinds, &self.plan.spec);
        if aimed.is_empty() {
            return Ok(());
        }
        let (two, classifier) = &self.scenarios_by_fault_count[1];
        let found = pairs::enumerate_fault_pairs(
            two,
            ENUMERATED_SEED,
            classifier,
            &aimed,
            self.search_mode.reach,
            &mut self.runner,
        )?;
        self.stages.push(ProofStage::pairs(found));
        Ok(())
    }

    fn targets_by_kind(&self) -> Vec<Vec<TargetedFault>> {
        let kinds =
            self.options.kinds.iter().map(|kind| TargetedFault::excluding_client_nodes(&[*kind], &self.plan.spec));
        kinds.filter(|aimed| !aimed.is_empty()).collect_vec()
    }

    /// Continues sampling seeds with this number of faults, up to about seed `last_seed`.
    fn sample_seeds(
        &mut self,
        sampling: &mut SeedSampler,
        fault_count: u32,
        last_seed: u64,
    ) -> Result<(), SearchFailure> {
        let least = if self.options.faults_per_hour.is_some() { weighing::MIN_SEEDS } else { 0 };
        let question = SamplingOptions {
            runner: FaultedRunSimulator {
                plan: &with_objective_for(self.plan, self.options, fault_count, &self.outage_delays),
                classifier: scenario_and_classifier_for(&self.scenarios_by_fault_count, fault_count)
                    .map(|(_, classifier)| classifier),
                stop: self.runner.stop_flag(),
            },
            fault_count,
            test: RateTest { bound: self.options.bound, risk: 1.0 - self.options.confidence },
            targets_by_kind: &self.targets_by_kind(),
            injection_period: self.upgrade_period.unwrap_or_default(),
            seed_count_range: least.min(self.options.seeds)..=self.options.seeds,
        };
        sampling.run_seeds_until_decided(&question, last_seed, &mut self.runner)
    }

    /// For each violation that single faults have caused, measures for how long during the upgrade a fault causes it.
    fn measure_vulnerable_windows(&mut self) -> Result<(), SearchFailure> {
        let (Some((_, end)), Some((plan, classifier))) = (self.upgrade_period, self.scenarios_by_fault_count.first())
        else {
            return Ok(());
        };
        let is_cut_short = self.stopped_after_screening || self.search_mode.fail_fast && self.is_refuted();
        // Skip this in a shard, which sees only some violations. When faults do harm is measured after shards merge.
        if self.search_mode.part.is_some() || is_cut_short || self.stages[0].tally.refuted > 0 {
            return Ok(());
        }
        let events = self.stages.iter().fold(0_u64, |events, stage| events.saturating_add(stage.tally.events));
        let per_run = self.stages[0].tally.events / self.stages[0].tally.runs.max(1);
        let aimed = TargetedFault::excluding_client_nodes(&self.options.kinds, &self.plan.spec);
        let question = windows::VulnerableWindowOptions {
            runner: FaultedRunSimulator { plan, classifier: Some(classifier), stop: self.runner.stop_flag() },
            targeted_faults: &aimed,
            known_violations: &self.violations_so_far(),
            upgrade_end: end,
            total_runs: events / VULNERABLE_WINDOW_BUDGET_DIVISOR / per_run.max(1),
            max_runs_per_stratum: self.options.seeds,
        };
        let windows = windows::measure_vulnerable_windows(&question, &mut self.runner)?;
        if windows.tally.refuted > 0 && self.stages.iter().all(|stage| stage.faults != 1 || stage.tally.refuted == 0) {
            let position = self.stages.partition_point(|stage| stage.faults <= 1);
            self.stages
                .insert(position, ProofStage::from_vulnerable_window_runs(windows.tally.clone(), aimed.len() as u64));
        }
        self.windows = Some(windows);
        Ok(())
    }

    /// The violations found so far, without duplicates. Excludes the runs that only validate early stopping, and the
    /// initial sample of faults if the full search repeats it.
    fn violations_so_far(&self) -> Violations {
        let is_repeated = |batch: &str| batch.starts_with(FAULT_SAMPLE_BATCH_PREFIX) && !self.stopped_after_screening;
        self.runner
            .violations_of_batches(|batch| !batch.starts_with(EARLY_STOPPED_RUN_BATCH_PREFIX) && !is_repeated(batch))
    }

    fn fault_risks(&self) -> Risks {
        let found = self.violations_so_far();
        // The risk plot shows the timeline of the seed on which faults are injected systematically. Add points from
        // other seeds only for fault kinds that would otherwise be missing.
        let enumerated = self.runner.violations_of_batches(|batch| match self.stopped_after_screening {
            true => batch.starts_with(FAULT_SAMPLE_BATCH_PREFIX),
            false => {
                batch.starts_with(EQUIVALENT_FAULTS_BATCH_PREFIX) || batch.starts_with(FULL_FAULT_RUN_BATCH_PREFIX)
            }
        });
        let plotted = enumerated.marks.iter().map(|mark| &mark.kind).collect_set();
        let sampled = found.marks.iter().filter(|mark| !plotted.contains(&mark.kind));
        let marks = enumerated.marks.iter().chain(sampled).cloned().collect_vec();
        let kinds =
            self.targets_by_kind().iter().map(|aimed| (aimed[0].kind.entry.name, aimed.len() as u64)).collect_vec();
        let map = RiskPlotData {
            target_counts_by_kind: kinds,
            points: marks,
            end: self.upgrade_period.unwrap_or_default().1,
            ..self.risk_plot.clone()
        };
        let mut risks = Risks::new(&found, &enumerated, self.windows.as_ref(), map, self.options.confidence);
        risks.assume(self.options.faults_per_hour.map(FailureRate::FaultsPerHour).unwrap_or_default());
        risks
    }

    /// The probability that an upgrade fails, if a fault rate was given and the upgrade's duration is known.
    fn failure_probability(&self) -> Option<FailureProbability> {
        let (from, to) = self.upgrade_period?;
        let rate = self.options.faults_per_hour?;
        Some(weighing::failure_probability(
            &self.stages,
            self.options.faults,
            rate,
            self.options.confidence,
            to.since(from),
        ))
    }

    fn is_refuted(&self) -> bool {
        self.stages.iter().any(|stage| stage.tally.refuted > 0)
    }

    fn into_proof(self, checks: Vec<StaticFinding>, counterexample: Option<Counterexample>) -> Proof {
        let (plan, ask) = (self.plan, self.options);
        let undecided = self.undecided_reasons();
        let verdict = match (self.is_refuted(), undecided.is_empty()) {
            (true, _) => Verdict::Refuted,
            (false, true) => Verdict::Holds,
            (false, false) => Verdict::Undecided,
        };
        let objectives = (0..=ask.faults).map(|faults| PassCriteria {
            faults,
            own: faults == 0 || plan.objective_with_faults.iter().any(|(number, _)| *number <= faults),
            says: describe_pass_criteria(
                &with_objective_for(plan, ask, faults, &self.outage_delays),
                faults > 0 && !scenario_limits_time_at_risk(plan, faults),
            ),
        });
        let (weighed, risks) = (self.failure_probability(), self.fault_risks());
        let violations = self.runner.batches.iter().map(|(name, batch)| (name.clone(), batch.violations.clone()));
        let mut digest = blake3::Hasher::new();
        self.stages.iter().for_each(|stage| {
            digest.update(stage.tally.digest.as_bytes());
        });
        Proof {
            schema: 1,
            scenario: ScenarioId { name: plan.name.clone(), hash: plan.hash.clone() },
            model_version: MODEL_VERSION.to_owned(),
            samplers: fingerprint().iter().map(|byte| format!("{byte:02x}")).collect(),
            strategy: plan.strategy.name().to_owned(),
            verdict,
            finding: summary_sentence(verdict, plan, ask, &self.stages, counterexample.as_ref(), &risks),
            levels: Vec::new(),
            findings: Vec::new(),
            risks,
            quiet_day: ControlRunComparison::from_stages(&self.stages),
            next: Vec::new(),
            undecided: if verdict == Verdict::Undecided { undecided } else { Vec::new() },
            caveats: Caveats::default(),
            existing_problems: Vec::new(),
            scope: fault_search_scope(plan, ask, self.search_mode),
            objectives: objectives.collect_vec(),
            outage_s: outage::sum(&self.outage_delays).as_secs_f64(),
            outage: self.outage_delays,
            checks,
            stages: self.stages,
            stopped_after_screening: self.stopped_after_screening,
            was_screened: self.was_screened,
            counterexample,
            weighed,
            digest: digest.finalize().to_hex()[..32].to_owned(),
            over_after: self.runner.time_checks_before_timeout(),
            violations: violations.filter(|(_, found)| !found.groups.is_empty()).collect_map(),
            batches: self.runner.batches.into_iter().map(|(name, batch)| (name, batch.tally)).collect_vec(),
        }
    }

    /// The reasons why the search over seeds and faults reached no verdict, one per line.
    fn undecided_reasons(&self) -> Vec<String> {
        let mut missing =
            self.no_injection_reason.iter().map(|why| format!("no fault was injected: {why}")).collect_vec();
        for stage in self.stages.iter().filter(|stage| !stage.complete || stage.tally.undecided > 0) {
            let faults = count_phrase(stage.faults, "fault");
            let all = stage.tally.runs >= self.options.seeds;
            missing.push(match (stage.tally.undecided, stage.decision, stage.rate) {
                (0, None, Some(rate)) if all => format!(
                    "{} runs with {faults} are too few to show a failure rate below {} (it may be up to {:.4}); \
                     raise --seeds or --bound",
                    stage.tally.runs, self.options.bound, rate[1]
                ),
                (0, ..) => format!("the time budget ran out after {} runs with {faults}", stage.tally.runs),
                (limited, ..) => format!(
                    "{limited} runs with {faults} hit a simulation limit (see [limits]) before reaching a verdict"
                ),
            });
        }
        let expected = self.options.faults as usize + 1;
        if self.stages.iter().filter(|stage| stage.rate.is_some()).count() < expected && missing.is_empty() {
            missing.push("the time budget ran out before all stages of the proof had run".to_owned());
        }
        let hidden = self.plan.spec.control_plane.managed;
        if hidden && self.options.laws.as_ref().is_some_and(|asked| asked.contains(&laws::ETCD_QUORUM)) {
            missing.push(
                "the etcd-quorum invariant cannot be checked: etcd is not observable in this managed control plane"
                    .to_owned(),
            );
        }
        missing
    }
}
