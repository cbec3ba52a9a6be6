//! Runs the stages of a search: runs without faults, with one fault, with two faults and with random faults. Settings
//! that were guessed because the manifests omit them are not varied here.

mod interim;
mod standing_risks;
mod undecided;

use std::sync::atomic::AtomicBool;

use super::config::{FaultAnalysisDepth, FaultSearchConfig};
use super::summary::summary_sentence;
use crate::base::{Collect, Time, first_some};
use crate::fault::entry::{FaultEntry, FaultSet};
use crate::prove::explore::forks::{FaultSearchInputs, SingleFaultSearchContext};
use crate::prove::explore::sampled::{Branches, RandomFaultSamplingOptions, SeedSampler};
use crate::prove::explore::screening::{self, FaultScreening, SCREENING_PREFIX};
use crate::prove::explore::shortcuts::{DEDUPLICATED_PREFIX, TRUNCATED_PREFIX, UNTRUNCATED_PREFIX};
use crate::prove::explore::simulator::FaultedRunSimulator;
use crate::prove::explore::stressed::Stressed;
use crate::prove::explore::{pairs, singles, windows};
use crate::prove::minimize::counterexample::{self, Counterexample};
use crate::prove::report::{NoUpgradeComparison, PassCriteria, Proof, ProofStage, Scope, rng_output_fingerprint};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::checks::{self, Note};
use crate::search::fault_harm::classify::{HarmClassifier, limits_time_at_risk};
use crate::search::fault_harm::objective::{describe_pass_criteria, ignores_requests, with_objective_for};
use crate::search::fault_harm::outage;
use crate::search::fault_harm::risk::{FailureRate, FaultVulnerabilityMeasurements, RiskPlotData, Risks};
use crate::search::fault_harm::violations::Violations;
use crate::search::fault_harm::weighing::{self, FailureProbability};
use crate::search::options::SearchOptions;
use crate::search::options::policy::Policy;
use crate::search::options::proof::ProveOptions;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure, none_if_timed_out};
use crate::search::runs::placement::TargetedFault;
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::RunTotals;
use crate::search::table::Table;
use crate::sim::MODEL_VERSION;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::outcome::{ScenarioId, Verdict};
use crate::sim::result::verdict::Evidence;
use crate::statistics::sequential::{RateTest, TrialCounts};

/// About how many seeds run without faults before the search starts to inject faults, and how many with `--fail-fast`
/// or before an initial sample of faults. The remaining seeds follow the faults. Estimates.
const SEEDS_BEFORE_FAULTS: u64 = 256;
const FIRST_SEEDS: u64 = 32;
/// The number of seeds that `--fail-fast` runs first if the cluster is large. An estimate.
const FIRST_SEEDS_IF_LARGE: u64 = 8;

/// Limits the cost of measuring for how long a fault is harmful. Those runs get a budget of the simulation events that
/// the search has used so far, divided by this number.
const WINDOW_BUDGET_DIVISOR: u64 = 12;

struct ScenarioAndClassifierForFaultCount {
    scenario: Scenario,
    classifier: HarmClassifier,
}

impl ScenarioAndClassifierForFaultCount {
    /// The simulator for runs with any seed. They stop once they have recovered, if `context` can tell.
    fn simulator<'s>(
        &'s self,
        context: Option<&'s SingleFaultSearchContext<'_>>,
        stop: &'s AtomicBool,
    ) -> FaultedRunSimulator<'s> {
        let reference = context.and_then(SingleFaultSearchContext::reference_for_any_seed);
        FaultedRunSimulator { scenario: &self.scenario, classifier: Some(&self.classifier), reference, stop }
    }
}

struct ProofSearch<'a, 'w> {
    scenario: &'a Scenario,
    options: &'a ProveOptions,
    mode: FaultSearchConfig,
    policy: Policy,
    /// The stage for the cases of a default `run`, if they do not pass. They are no random sample, so they are left out
    /// otherwise.
    failed_cases: Option<ProofStage>,
    /// Why the runbook cannot be simulated to its end.
    unfinished: Option<String>,
    /// The scenario and harm classifier for each number of faults per run. Index 0 is for one fault, index 1 for two.
    setups: &'a [ScenarioAndClassifierForFaultCount],
    targeted_faults: &'a [TargetedFault],
    /// Whether the cluster was large enough to try a sample of single faults before the full search.
    was_screened: bool,
    /// Whether the search ended early because an initial sample of single faults made the upgrade plan fail.
    stopped_after_screening: bool,
    stages: Vec<ProofStage>,
    /// The injection points and the reference from the fault-free upgrade, once they are known.
    context: Option<SingleFaultSearchContext<'a>>,
    branches: Branches,
    windows: Option<FaultVulnerabilityMeasurements>,
    /// Why no fault could be injected, if one was requested.
    no_injection_reason: Option<&'static str>,
    runner: BatchRunner<'a, 'w>,
}

/// Searches seeds and faults for an invariant violation. Does not test other values for settings that were guessed.
/// `cases` has the results of a survey of the scenario, if they count.
pub(crate) fn search_for_violation(
    scenario: &Scenario,
    options: &ProveOptions,
    mode: FaultSearchConfig,
    cases: Option<&RunTotals>,
    exec: &mut ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let notes = if options.statics { checks::notes_outside_verdict(scenario) } else { Vec::new() };
    let setup = |faults| {
        let scenario = with_objective_for(scenario, options, faults);
        ScenarioAndClassifierForFaultCount { classifier: HarmClassifier::new(&scenario, faults), scenario }
    };
    let setups = (1..=options.faults).map(setup).collect_vec();
    let targeted_faults = TargetedFault::sparing_clients(&options.kinds, scenario);
    let stop = exec.stop;
    let has_undecided_case = cases.map(ProofStage::cases).is_some_and(|stage| stage.tally.undecided > 0);
    let unfinished = if has_undecided_case { undecided::unfinished_command(scenario, stop)? } else { None };
    let mut search = ProofSearch {
        scenario,
        options,
        mode,
        policy: Policy::of(scenario),
        failed_cases: cases.map(ProofStage::cases).filter(|stage| stage.evidence() != Evidence::default()),
        unfinished,
        setups: &setups,
        targeted_faults: &targeted_faults,
        was_screened: false,
        stopped_after_screening: false,
        stages: Vec::new(),
        context: None,
        branches: Branches::default(),
        windows: None,
        no_injection_reason: None,
        runner: BatchRunner::new(exec)?.with_shard(mode.options.part),
    };
    if let Err(failure) = search.run().and_then(|()| search.measure_vulnerable_windows()) {
        search.keep_interim(&search.fault_risks(), false);
        return Err(failure);
    }
    // A shard runs only part of the search, so the counterexample is built later, when the shards are merged.
    let needs_counterexample = mode.options.part.is_none() && mode.depth >= FaultAnalysisDepth::Counterexample;
    let mut risks = search.fault_risks();
    search.keep_interim(&risks, mode.options.part.is_none());
    if mode.covers_run && mode.options.part.is_none() {
        search.add_standing_risks(&mut risks)?;
    }
    let counterexample =
        if needs_counterexample && !risks.are_accepted() { search.first_counterexample()? } else { None };
    let hint = search.unfinished.as_ref().map(|_| "Change the command named above, or the limit that it reaches.");
    let mut proof = search.into_proof(notes, risks, counterexample);
    proof.next.extend(hint.map(str::to_owned));
    Ok(proof)
}

impl<'a> ProofSearch<'a, '_> {
    fn run(&mut self) -> Result<(), SearchFailure> {
        let has_fault_rate = self.options.faults_per_hour.is_some();
        let mut fault_free = SeedSampler::default();
        if self.unfinished.is_some() {
            self.sample_seeds(&mut fault_free, 0, FIRST_SEEDS_IF_LARGE)?;
        } else if self.options.faults > 0 && !has_fault_rate {
            self.interleave(&mut fault_free)?;
        } else {
            if self.options.faults > 0 && self.passes_seeds(&mut fault_free, FIRST_SEEDS)? {
                self.find_injection_points()?;
            }
            self.sample_seeds(&mut fault_free, 0, u64::MAX)?;
        }
        self.stages.insert(0, ProofStage::sampled(fault_free.into_sampling_result(0), 0, self.options.confidence));
        if let Some(cases) = self.failed_cases.take().filter(|_| !self.is_refuted_without_faults()) {
            self.stages.insert(1, cases);
        }
        let is_decided = self.is_refuted_without_faults() || self.is_cut_short();
        let needs_no_faults = self.options.faults == 0 || self.unfinished.is_some();
        if is_decided && !has_fault_rate || needs_no_faults || self.runner.poll_is_out_of_time() {
            return Ok(());
        }
        if has_fault_rate {
            self.inject_single_faults()?;
        }
        if self.no_injection_reason.is_some() {
            return Ok(());
        }
        for faults in 1..=self.options.faults {
            if faults == 2 && (!self.is_refuted() || self.mode.past_flaws) {
                self.inject_fault_pairs()?;
            }
            let needs_sample = has_fault_rate || self.has_risk_budget() || self.mode.past_flaws;
            if self.is_refuted() && !needs_sample || self.runner.poll_is_out_of_time() {
                return Ok(());
            }
            let mut sampling = SeedSampler::default();
            self.sample_seeds(&mut sampling, faults, u64::MAX)?;
            let target_count = self.targeted_faults.len() as u64;
            self.stages.push(ProofStage::sampled(
                sampling.into_sampling_result(faults),
                target_count,
                self.options.confidence,
            ));
        }
        Ok(())
    }

    /// Runs some seeds without faults, then the single faults, and then the remaining seeds, so that a flaw shows
    /// early.
    fn interleave(&mut self, fault_free: &mut SeedSampler) -> Result<(), SearchFailure> {
        let has_passed = self.run_first_seeds(fault_free)?;
        let before_faults = self.runner.batches.len();
        if has_passed {
            self.inject_single_faults()?;
        }
        if self.is_cut_short() || self.was_screened && self.is_refuted() {
            return Ok(());
        }
        let fault_batches = before_faults..self.runner.batches.len();
        self.sample_seeds(fault_free, 0, u64::MAX)?;
        // Faults say little about a plan that fails without them.
        if fault_free.has_failing_seed() && !self.mode.options.fail_fast {
            self.runner.batches.drain(fault_batches);
            self.stages.clear();
            self.no_injection_reason = None;
        }
        Ok(())
    }

    /// Runs the seeds that precede the single faults, and the initial sample of faults if there is one. Returns whether
    /// all passed in time.
    fn run_first_seeds(&mut self, fault_free: &mut SeedSampler) -> Result<bool, SearchFailure> {
        let passes = self.passes_seeds(fault_free, FIRST_SEEDS_IF_LARGE)?;
        let is_large = screening::is_large_cluster(fault_free.totals());
        if self.mode.options.fail_fast {
            return Ok(passes && (is_large || self.passes_seeds(fault_free, FIRST_SEEDS)?));
        }
        if !self.passes_seeds(fault_free, FIRST_SEEDS)? {
            return Ok(false);
        }
        self.find_injection_points()?;
        let may_screen = self.mode.screening == FaultScreening::Allowed
            && self.mode.options == SearchOptions::default()
            && !self.has_risk_budget();
        if may_screen && is_large {
            self.screen_faults()?;
        }
        Ok(!self.stopped_after_screening && self.passes_seeds(fault_free, SEEDS_BEFORE_FAULTS)?)
    }

    /// Samples seeds without faults up to about `last_seed`. Returns whether none has failed, and time is left.
    fn passes_seeds(&mut self, fault_free: &mut SeedSampler, last_seed: u64) -> Result<bool, SearchFailure> {
        self.sample_seeds(fault_free, 0, last_seed)?;
        let cases_pass = self.failed_cases.as_ref().is_none_or(|cases| cases.tally.refuted == 0);
        Ok(cases_pass && !fault_free.has_failing_seed() && !self.runner.poll_is_out_of_time())
    }

    /// Whether a failure has ended the search before it tried all single faults.
    fn is_cut_short(&self) -> bool {
        self.stopped_after_screening || self.mode.options.fail_fast && self.is_refuted()
    }

    /// Whether a risk budget applies. Chances are measured for single faults, and only after a whole search.
    fn has_risk_budget(&self) -> bool {
        let is_whole = !self.mode.options.fail_fast && self.mode.depth >= FaultAnalysisDepth::VulnerableWindows;
        self.policy.tolerated_chance().is_some() && self.options.faults == 1 && is_whole
    }

    /// When the fault-free upgrade starts and ends, once that is known.
    fn upgrade_period(&self) -> Option<(Time, Time)> {
        self.context.as_ref().map(|context| context.injection_points.during)
    }

    fn setup_for(&self, fault_count: u32) -> Option<&'a ScenarioAndClassifierForFaultCount> {
        self.setups.get(fault_count.checked_sub(1)? as usize)
    }

    fn fault_search_inputs<'f>(&self, fault_count: usize, targeted_faults: &'f [TargetedFault]) -> FaultSearchInputs<'f>
    where
        'a: 'f,
    {
        let (ScenarioAndClassifierForFaultCount { scenario, classifier }, stop) =
            (&self.setups[fault_count - 1], self.runner.stop_flag());
        FaultSearchInputs { scenario, classifier, targeted_faults, coverage: self.mode.options.reach, stop }
    }

    /// Runs the fault-free upgrade to find when to inject single faults, unless the time budget runs out first.
    fn find_injection_points(&mut self) -> Result<(), SearchFailure> {
        if self.context.is_none() && !self.scenario.plan.strategy.is_calculated() {
            let found =
                SingleFaultSearchContext::from_fault_free_run(self.fault_search_inputs(1, self.targeted_faults));
            self.context = none_if_timed_out(self.runner.fail_if_cancelled(found))?;
        }
        Ok(())
    }

    /// Injects a sample of the single faults, and keeps the result only if it makes the upgrade plan fail.
    fn screen_faults(&mut self) -> Result<(), SearchFailure> {
        self.was_screened = true;
        let Some(context) = &self.context else { return Ok(()) };
        if let Some(found) = screening::screen(context, &mut self.runner)? {
            self.stopped_after_screening = true;
            self.stages.push(ProofStage::singles(found));
        }
        Ok(())
    }

    /// Injects one fault per run, at each candidate time of the fault-free upgrade.
    fn inject_single_faults(&mut self) -> Result<(), SearchFailure> {
        if self.scenario.plan.strategy.is_calculated() {
            self.no_injection_reason = Some("faults are not tested with a second cluster; use --faults 0");
            return Ok(());
        }
        self.find_injection_points()?;
        let Some(context) = &self.context else { return Ok(()) };
        let found = singles::search_single_faults(context, self.mode.options.fail_fast, &mut self.runner)?;
        if found.complete && found.tally.runs == 0 {
            self.no_injection_reason = Some(match self.targeted_faults.is_empty() {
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

    /// Injects pairs of faults. Uses only the few kinds in [`FaultSet::Core`], to keep the number of pairs manageable.
    fn inject_fault_pairs(&mut self) -> Result<(), SearchFailure> {
        let core_faults = self.targeted_faults.iter().filter(|it| it.kind.set == FaultSet::Core).copied().collect_vec();
        if !core_faults.is_empty() {
            let inputs = self.fault_search_inputs(2, &core_faults);
            let results = pairs::search_fault_pairs(inputs, self.mode.past_flaws, &mut self.runner)?;
            self.stages.push(ProofStage::pairs(results));
        }
        Ok(())
    }

    fn targets_of(&self, kind: &'static FaultEntry) -> Vec<TargetedFault> {
        TargetedFault::sparing_clients(&[kind], self.scenario)
    }

    fn fault_targets_by_kind(&self) -> Vec<Vec<TargetedFault>> {
        self.options.kinds.iter().map(|kind| self.targets_of(kind)).filter(|targets| !targets.is_empty()).collect_vec()
    }

    /// Continues sampling seeds with this number of faults, up to about seed `last_seed`.
    fn sample_seeds(
        &mut self,
        sampling: &mut SeedSampler,
        fault_count: u32,
        last_seed: u64,
    ) -> Result<(), SearchFailure> {
        let min_seeds = if self.options.faults_per_hour.is_some() {
            weighing::MIN_SEEDS
        } else if fault_count > 0 && (self.has_risk_budget() || self.mode.past_flaws) {
            // Flaws that may pass must not end the sample. So take the n for which (1 - bound)^n <= 1 - confidence.
            libm::ceil(libm::log1p(-self.options.confidence) / libm::log1p(-self.options.bound)) as u64
        } else {
            0
        };
        let stop = self.runner.stop_flag();
        let one_fault = self.setups.first().map(|setup| setup.simulator(self.context.as_ref(), stop));
        let scenario = &with_objective_for(self.scenario, self.options, fault_count);
        let classifier = self.setup_for(fault_count).map(|setup| &setup.classifier);
        // A shard does not run the same seeds in both stages, and a flaw ends the search, so both would waste the
        // branches.
        let keeps_branches = fault_count == 0 && self.mode.options.part.is_none() && !self.is_refuted();
        let shuffled = scenario.open_stress().shuffle_order.then(|| scenario.stressed(Stress::SHUFFLED));
        let stage_options = RandomFaultSamplingOptions {
            simulator: (one_fault.filter(|_| fault_count == 1)).unwrap_or(FaultedRunSimulator {
                scenario,
                classifier,
                reference: None,
                stop,
            }),
            shuffled: shuffled.as_ref(),
            fault_count,
            failure_rate_test: RateTest { bound: self.options.bound, risk: 1.0 - self.options.confidence },
            targets_by_kind: &self.fault_targets_by_kind(),
            injection_period: self.upgrade_period().unwrap_or_default(),
            seed_count_range: min_seeds.min(self.options.seeds)..=self.options.seeds,
            branches: &self.branches,
            branch_simulator: one_fault.filter(|it| keeps_branches && it.reference.is_some()),
        };
        sampling.run_seeds_until_decided(&stage_options, last_seed, &mut self.runner)
    }

    /// For each violation that single faults have caused, measures for how long during the upgrade a fault causes it.
    fn measure_vulnerable_windows(&mut self) -> Result<(), SearchFailure> {
        let (Some((_, end)), Some(setup)) = (self.upgrade_period(), self.setups.first()) else { return Ok(()) };
        if self.mode.depth < FaultAnalysisDepth::VulnerableWindows {
            return Ok(());
        }
        // Skip this in a shard, which sees only some violations. The harmful periods are measured when shards are
        // merged.
        if self.mode.options.part.is_some() || self.is_cut_short() || self.is_refuted_without_faults() {
            return Ok(());
        }
        let events = self.stages.iter().fold(0_u64, |events, stage| events.saturating_add(stage.tally.events));
        let per_run = self.stages[0].tally.events / self.stages[0].tally.runs.max(1);
        let stage_options = windows::VulnerableWindowOptions {
            simulator: setup.simulator(self.context.as_ref(), self.runner.stop_flag()),
            targeted_faults: self.targeted_faults,
            known_violations: &self.violations_so_far(),
            upgrade_end: end,
            total_runs: events / WINDOW_BUDGET_DIVISOR / per_run.max(1),
            max_runs_per_stratum: self.options.seeds,
        };
        let (windows, tally) = windows::measure_vulnerable_windows(&stage_options, &mut self.runner)?;
        if tally.refuted > 0 && self.stages.iter().all(|stage| stage.faults != 1 || stage.tally.refuted == 0) {
            let position = self.stages.partition_point(|stage| stage.faults <= 1);
            let target_count = self.targeted_faults.len() as u64;
            self.stages.insert(position, ProofStage::randomly_timed(tally, target_count));
        }
        self.windows = Some(windows);
        let risks = self.fault_risks();
        if let Some(windows) = &mut self.windows
            && let Some(wanted) = self.policy.runs_to_decide(&risks, windows.injection_period)
        {
            none_if_timed_out(windows::remeasure(windows, &wanted, &stage_options, &mut self.runner))?;
        }
        Ok(())
    }

    /// The counterexample from the first stage that has a failing run, if there is one.
    fn first_counterexample(&self) -> Result<Option<Counterexample>, SearchFailure> {
        let first_failure = self.stages.iter().find_map(|stage| Some((stage, stage.tally.first.as_ref()?)));
        let Some((stage, run)) = first_failure else { return Ok(None) };
        // Unless the seed decides, all runs of a batch have the same conditions.
        let batch = self.runner.batches.iter().find(|(_, batch)| batch.tally.first.as_ref() == Some(run));
        let violation = batch.and_then(|(_, batch)| batch.violations.groups.first());
        let stress = first_some([stage.stress(run.seed, self.scenario), violation.map(|it| it.worst.stress)])
            .unwrap_or(Stress::NONE);
        let faults = stage.faults;
        let minimize = !self.runner.has_timed_out() && !self.mode.options.fail_fast;
        if minimize {
            self.runner.report_progress(&SearchStage::Minimizing, 0, 0);
        }
        let adjusted = with_objective_for(self.scenario, self.options, faults).stressed(stress);
        let setup = self.setup_for(faults);
        let stressed = setup.and_then(|setup| Stressed::new(&setup.scenario, stress));
        let classifier = stressed.as_ref().map(|it| &it.classifier).or(setup.map(|it| &it.classifier));
        let mut found =
            counterexample::build_counterexample(self.scenario, adjusted, classifier, run, minimize, &self.runner)?;
        found.plans_own.message = stress.qualify(&found.plans_own.message);
        found.overrides = stress.overrides();
        Ok(Some(found))
    }

    /// The invariant violations found so far. To count each only once, omits the runs that repeat a fault injection:
    /// the re-runs that test early stopping, and the initial sample of faults if the full search followed it.
    fn violations_so_far(&self) -> Violations {
        let is_repeated = |batch: &str| batch.starts_with(SCREENING_PREFIX) && !self.stopped_after_screening;
        self.runner.violations_of_batches(|batch| !batch.starts_with(TRUNCATED_PREFIX) && !is_repeated(batch))
    }

    fn fault_risks(&self) -> Risks {
        let found = self.violations_so_far();
        // The chart of harm over time should show one seed: the one on which faults were injected systematically. Add
        // points from other seeds only for fault kinds that did no harm on that seed.
        let enumerated = self.runner.violations_of_batches(|batch| match self.stopped_after_screening {
            true => batch.starts_with(SCREENING_PREFIX),
            false => batch.starts_with(DEDUPLICATED_PREFIX) || batch.starts_with(UNTRUNCATED_PREFIX),
        });
        let plotted = enumerated.marks.iter().map(|mark| &mark.kind).collect_set();
        let sampled = found.marks.iter().filter(|mark| !plotted.contains(&mark.kind));
        let count_targets = |targets: &Vec<TargetedFault>| (targets[0].kind.entry.name, targets.len() as u64);
        let map = RiskPlotData {
            target_counts_by_kind: self.fault_targets_by_kind().iter().map(count_targets).collect_vec(),
            points: enumerated.marks.iter().chain(sampled).cloned().collect_vec(),
            end: self.upgrade_period().unwrap_or_default().1,
            notable_periods: self.context.as_ref().map(|it| it.notable_periods.clone()).unwrap_or_default(),
        };
        let mut risks = Risks::new(&found, &enumerated, self.windows.as_ref(), map, self.options.confidence);
        let mtbf = self.scenario.criteria.risk_budget.mtbf.map(|mtbf| FailureRate::MtbfS(mtbf.as_secs_f64()));
        risks.assume(
            first_some([self.options.faults_per_hour.map(FailureRate::FaultsPerHour), mtbf]).unwrap_or_default(),
        );
        let is_complete = !self.is_refuted_without_faults() && !self.runner.has_timed_out();
        if self.has_risk_budget() && is_complete {
            risks.budget = self.policy.weigh(&risks);
        }
        risks.name_flaws(self.scenario);
        risks
    }

    /// The probability that an upgrade fails, if a fault rate was given and the upgrade's duration is known.
    fn failure_probability(&self) -> Option<FailureProbability> {
        let (from, to) = self.upgrade_period()?;
        let rate = self.options.faults_per_hour?;
        let counts =
            |stage: &ProofStage| (stage.faults, TrialCounts { failed: stage.tally.refuted, runs: stage.tally.runs });
        let sampled = self.stages.iter().filter(|stage| stage.rate.is_some()).map(counts).collect_vec();
        let ProveOptions { faults, confidence, .. } = *self.options;
        Some(weighing::failure_probability(&sampled, faults, rate, confidence, to.since(from)))
    }

    fn is_refuted(&self) -> bool {
        self.stages.iter().any(|stage| stage.tally.refuted > 0)
    }

    fn is_refuted_without_faults(&self) -> bool {
        self.stages.iter().any(|stage| stage.faults == 0 && stage.tally.refuted > 0)
    }

    fn into_proof(self, notes: Vec<Note>, risks: Risks, counterexample: Option<Counterexample>) -> Proof {
        let (scenario, options) = (self.scenario, self.options);
        let undecided = self.undecided_reasons();
        let violated = self.is_refuted() && !risks.are_accepted();
        let verdict = Evidence { violated, incomplete: !undecided.is_empty() }.simulated();
        let objectives = (0..=options.faults).map(|faults| PassCriteria {
            faults,
            own: faults == 0 || scenario.criteria.objective_with_faults.iter().any(|(number, _)| *number <= faults),
            says: describe_pass_criteria(
                &with_objective_for(scenario, options, faults),
                faults > 0 && !limits_time_at_risk(scenario, faults),
            ),
        });
        let failure_probability = self.failure_probability();
        let violations = self.runner.batches.iter().map(|(name, batch)| (name.clone(), batch.violations.clone()));
        let mut digest = blake3::Hasher::new();
        for stage in &self.stages {
            digest.update(stage.tally.digest.as_bytes());
        }
        let without_target = options.kinds.iter().filter(|kind| self.targets_of(kind).is_empty());
        let without_target = without_target.map(|kind| kind.entry.name).collect_vec();
        let outage = outage::terms(scenario);
        Proof {
            minor: false,
            schema: 1,
            scenario: ScenarioId { name: scenario.name.clone(), hash: scenario.hash.clone() },
            input_title: scenario.origin.input_title.clone(),
            document: crate::scenario::loading::load::document(scenario),
            ignores_requests: self.setups.first().is_some_and(|setup| ignores_requests(scenario, &setup.scenario)),
            open_stress: scenario.open_stress(),
            model_version: MODEL_VERSION.to_owned(),
            samplers: rng_output_fingerprint(),
            strategy: scenario.plan.strategy.name().to_owned(),
            strategy_evidence: scenario.strategy_evidence(),
            measured: None,
            verdict,
            finding: summary_sentence(verdict, scenario, options, &self.stages, counterexample.as_ref(), &risks),
            gate: None,
            levels: Vec::new(),
            findings: Vec::new(),
            workloads: Vec::new(),
            invariants: Vec::new(),
            table: Table::new(scenario),
            policy: self.policy,
            waivers: None,
            risks,
            without_upgrade: NoUpgradeComparison::per_combination(&self.stages),
            next: Vec::new(),
            next_command: Vec::new(),
            undecided: if verdict == Verdict::Undecided { undecided } else { Vec::new() },
            caveats: Caveats::default(),
            existing_problems: Vec::new(),
            scope: Scope { without_target, ..Scope::new(options, self.mode.options) },
            objectives: objectives.collect_vec(),
            outage_s: outage::sum(&outage).as_secs_f64(),
            outage,
            checks: notes.iter().map(|note| note.finding.clone()).collect_vec(),
            notes,
            stages: self.stages,
            stopped_after_screening: self.stopped_after_screening,
            was_screened: self.was_screened,
            counterexample,
            failure_probability,
            digest: digest.finalize().to_hex()[..32].to_owned(),
            over_after: self.runner.time_checks_before_timeout(),
            time_checks: self.runner.time_checks(),
            violations: violations.filter(|(_, found)| !found.is_empty()).collect_plain(),
            batches: self.runner.batches.into_iter().map(|(name, batch)| (name, batch.tally)).collect_vec(),
        }
    }
}
