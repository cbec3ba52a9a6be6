//! Simulates the cases of a survey, adds them up, and repeats those that a report quotes.

use std::sync::atomic::AtomicBool;

use super::{Failures, Request};
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::{
    Examination, MAX_UNBLOCKED_RERUNS, add_findings, ensure_recurs, examine, violated_closures,
};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::{BatchRunner, SearchFailure, catch_run_failure};
use crate::search::runs::cases::{Cases, Condition, none_if_unhealthy};
use crate::search::runs::seeds::SeedResults;
use crate::search::runs::tally::{RunAggregator, RunSummary};
use crate::search::sensitivity;
use crate::search::table::harm::Key;
use crate::search::table::sample::{Case, Sample};
use crate::search::table::series::Exposure;
use crate::search::table::{Column, MEASURED_CASES, Table};
use crate::sim::drivers::complete::{self, FinishedRun, OutcomeDetailLevel};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::result::replay::Replay;
use crate::sim::result::scene;
use crate::sim::result::worst::Worst;
use crate::sim::simulation::RunOptions;
use crate::world::ids::AppId;
use crate::world::spec::app::slowest;

/// The number of runs in a batch, which keeps memory from growing with their total. An estimate.
const BATCH: usize = 256;

/// What a survey keeps of one case.
pub(super) struct Summary {
    case: Case,
    verdict: Verdict,
    events: u64,
    sample: Sample,
    totals: RunSummary,
    figures: SeedResults,
    /// The figures of this run of which the survey keeps the worst.
    lows: Worst,
    replay: Replay,
    affected: VecSet<String>,
    lacked_nodes: bool,
    violated: VecSet<String>,
    kept: Option<Vec<Finding>>,
}

/// The findings of the runs that were simulated in full, by seed.
type Kept = VecMap<u64, Vec<Finding>>;

/// By seed, the names of the violated invariants that a program has given as Rust closures.
type Violated = VecMap<u64, VecSet<String>>;

pub(super) struct Tally {
    pub(super) table: Table,
    pub(super) totals: RunAggregator,
    pub(super) failures: Failures,
    pub(super) worst: Worst,
    /// The number of events of the first case.
    pub(super) events: Option<u64>,
    /// The seed of the latest case, whether or not it could be simulated.
    pub(super) last_seed: u64,
    kept: Kept,
    violated: Violated,
}

impl Tally {
    pub(super) fn add(&mut self, run: Summary) {
        self.events.get_or_insert(run.events);
        self.last_seed = run.case.seed;
        self.table.add_sample(run.sample);
        self.totals.add(run.totals);
        self.kept.extend(run.kept.map(|kept| (run.case.seed, kept)));
        if !run.violated.is_empty() {
            self.violated.insert(run.case.seed, run.violated);
        }
        self.worst.add(run.lows, &run.replay);
        let failures = &mut self.failures;
        failures.figures.add_seeds(run.figures);
        let mildest = match run.verdict {
            Verdict::Holds => return,
            Verdict::Refuted => &mut failures.mildest_refuted,
            Verdict::Undecided => &mut failures.mildest_undecided,
        };
        *mildest = Some(mildest.map_or(run.case, |case| case.min(run.case)));
        failures.first.get_or_insert(run.case.seed);
        failures.affected.extend(run.affected);
        failures.lacked_nodes |= run.lacked_nodes;
    }
}

pub(super) struct Runs<'a> {
    /// The unmodified input, which has the file and line of each workload.
    pub(super) original: &'a Scenario,
    cases: Cases<'a>,
    /// The `--set` arguments that turn `original` into the plain case.
    overrides: Vec<String>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(original: &'a Scenario, plain: &'a Scenario, overrides: Vec<String>) -> Runs<'a> {
        Runs { original, cases: Cases::new(plain), overrides }
    }

    /// A tally without any run.
    pub(super) fn tally(&self) -> Tally {
        let mut table = Table::new(self.cases.plain());
        table.overrides.clone_from(&self.overrides);
        table.exposures = exposures(self.cases.most_stressed());
        Tally {
            table,
            totals: RunAggregator::default(),
            failures: Failures::default(),
            worst: Worst::default(),
            events: None,
            last_seed: 0,
            kept: Kept::new(),
            violated: Violated::new(),
        }
    }

    /// Simulates the further cases up to seed `last`. With `keeps_runs`, it does so in full, and keeps their findings for quoting.
    pub(super) fn add(
        &self,
        tally: &mut Tally,
        last: u64,
        request: Request<'_>,
        keeps_runs: bool,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<(), SearchFailure> {
        let stop = runner.stop_flag();
        let is_out_of_time = runner.is_out_of_time_callback();
        let seeds = (tally.last_seed + 1..=last).collect_vec();
        for seeds in seeds.chunks(BATCH) {
            let results = runner.map_parallel(seeds, |seed| match request.is_timed && is_out_of_time() {
                true => Err(SearchFailure::Over),
                false if keeps_runs => none_if_unhealthy(self.keep(*seed, request.options.trace, stop)),
                false => none_if_unhealthy(self.summarize_seed(*seed, stop)),
            });
            for (seed, result) in seeds.iter().zip(results) {
                let column = Column::Cases(Condition::of(*seed));
                tally.last_seed = *seed;
                match result {
                    Ok(Some(summary)) => tally.add(summary),
                    Ok(None) => tally.table.rule_out(column, "the pods do not fit on the nodes"),
                    Err(SearchFailure::Over) => tally.table.leave_untested(column, "the time budget ran out"),
                    Err(failure) => return Err(failure),
                }
            }
        }
        Ok(())
    }

    fn summarize_seed(&self, seed: u64, stop: &AtomicBool) -> Result<Summary, SearchFailure> {
        let scenario = self.cases.scenario(seed);
        let options = RunOptions::cancellable(stop);
        catch_run_failure(seed, Vec::new, || {
            let mut finished = complete::run_with_detail_level(OutcomeDetailLevel::Findings, scenario, seed, options)?;
            let examination = add_findings(&mut finished, scenario, self.original, MAX_UNBLOCKED_RERUNS, options)?;
            Ok(self.summarize(&finished.outcome, examination))
        })
    }

    fn keep(&self, seed: u64, trace: bool, stop: &AtomicBool) -> Result<Summary, SearchFailure> {
        let options = RunOptions { trace, ..RunOptions::cancellable(stop) };
        let (finished, examination) = self.in_full(seed, options)?;
        let summary = self.summarize(&finished.outcome, examination);
        Ok(Summary { kept: Some(into_quotes(finished)), ..summary })
    }

    pub(super) fn summarize(&self, outcome: &Outcome, examination: Examination) -> Summary {
        let seed = outcome.seed;
        let case = Case { stress: self.cases.stress(seed), seed };
        let column = Column::Cases(Condition::of(seed));
        Summary {
            case,
            verdict: outcome.verdict,
            events: examination.events,
            sample: Sample::new(column, case, seed <= MEASURED_CASES, outcome, examination.safe),
            totals: RunSummary::of(outcome, &[], &self.original.spec),
            figures: SeedResults { exposed_s: examination.exposed_s, ..SeedResults::from_run(outcome) },
            lows: outcome.lows(&self.original.spec),
            replay: Replay::new(seed, &self.overrides_of(seed)),
            affected: sensitivity::workloads_at_risk(self.cases.plain(), outcome),
            lacked_nodes: outcome.disruption.pending_pods > 0,
            violated: violated_closures(outcome),
            kept: None,
        }
    }

    fn overrides_of(&self, seed: u64) -> Vec<String> {
        [self.overrides.clone(), self.cases.stress(seed).overrides()].concat()
    }

    /// Simulates a case as its replay would.
    pub(super) fn in_full(
        &self,
        seed: u64,
        options: RunOptions<'_>,
    ) -> Result<(FinishedRun, Examination), SearchFailure> {
        let scenario = self.cases.scenario(seed);
        let (mut finished, examination) =
            catch_run_failure(seed, Vec::new, || examine(scenario, self.original, seed, options))?;
        let outcome = &mut finished.outcome;
        outcome.overrides = self.overrides_of(seed);
        let replay = Replay::new(seed, &outcome.overrides);
        outcome.findings.iter_mut().for_each(|finding| finding.replay = Some(replay.clone()));
        Ok((finished, examination))
    }

    /// Simulates a case again in full. Fails if a violation in [`Violated`] does not recur: its closure has state.
    pub(super) fn repeat(
        &self,
        seed: u64,
        tally: &Tally,
        options: RunOptions<'_>,
    ) -> Result<FinishedRun, SearchFailure> {
        let (again, _) = self.in_full(seed, options)?;
        if let Some(names) = tally.violated.get(&seed) {
            catch_run_failure(seed, Vec::new, || ensure_recurs(names, &again.outcome))?;
        }
        Ok(again)
    }

    /// Quotes each harm from a run that has its figure: `shown`, whose findings move into the table, or another.
    pub(super) fn quote(
        &self,
        tally: &mut Tally,
        shown: Option<&mut Outcome>,
        options: RunOptions<'_>,
    ) -> Result<(), SearchFailure> {
        let shown_seed = shown.as_ref().map(|outcome| outcome.seed);
        let mut findings = shown.map(|outcome| std::mem::take(&mut outcome.findings)).unwrap_or_default();
        let shown_keys = findings.iter().map(Key::of_finding).collect_set();
        let case_to_quote = tally.table.cases_to_quote(shown_seed, &shown_keys);
        let cases = case_to_quote.values().copied().collect_set();
        findings.retain(|finding| !case_to_quote.contains_key(&Key::of_finding(finding)));
        findings.into_iter().for_each(|finding| tally.table.quote(finding));
        for case in cases {
            let mut findings = match tally.kept.remove(&case.seed) {
                Some(findings) => findings,
                None => into_quotes(self.repeat(case.seed, tally, options)?),
            };
            let mut seen = VecSet::new();
            findings.retain(|finding| case_to_quote.get(&Key::of_finding(finding)) == Some(&case));
            findings.retain(|finding| seen.insert(Key::of_finding(finding)));
            findings.into_iter().for_each(|finding| tally.table.quote(finding));
        }
        Ok(())
    }
}

/// The findings of a run, for the report of another.
fn into_quotes(mut run: FinishedRun) -> Vec<Finding> {
    let mut findings = std::mem::take(&mut run.outcome.findings);
    scene::attach(&mut findings, run.outcome, run.trace);
    findings
}

/// The conditions that act on each workload of a scenario that has them all.
fn exposures(scenario: &Scenario) -> VecMap<AppId, Exposure> {
    let index = ScenarioIndex::new(scenario);
    let slowed = scenario.slowed().into_iter().collect_set();
    let unproxied = unproxied_workloads(scenario);
    let detaching = scenario.detaching_workloads().into_iter().collect_set();
    let mut exposures = VecMap::new();
    for (app, spec) in scenario.spec.apps.entries() {
        let conditions = Stress {
            packed: index.may_share_a_node(app),
            slow_start: slowed.contains(&app),
            busy_proxy: scenario.is_imported(app) && !unproxied.contains(&app),
            abrupt_stop: detaching.contains(&app),
            ..Stress::SHUFFLED
        };
        let start_up = conditions.slow_start.then(|| slowest(&spec.start_up));
        exposures.insert(app, Exposure { conditions, start_up });
    }
    exposures
}

/// The workloads whose clients all call the pods of a headless Service, and so bypass kube-proxy.
fn unproxied_workloads(scenario: &Scenario) -> VecSet<AppId> {
    let groups = scenario.spec.groups.entries();
    let (direct, proxied): (Vec<_>, Vec<_>) = groups.partition(|(_, group)| group.dns_cache_settings().is_some());
    let proxied = proxied.into_iter().map(|(_, group)| group.app).collect_set();
    direct.into_iter().map(|(_, group)| group.app).filter(|app| !proxied.contains(app)).collect_set()
}
