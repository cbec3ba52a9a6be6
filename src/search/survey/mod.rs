//! The one loop over the [cases](super::runs::cases) without faults. Every command with a verdict starts here, so all
//! of them list the same findings.
//!
//! Most runs are reduced to a [`Sample`]. The few that a report quotes are simulated again in full.

pub(crate) mod blockers;
mod interim;
pub(crate) mod one_seed;

use std::sync::atomic::AtomicBool;

use super::decision::Waive;
use super::diagnosis::{Examination, add_findings, ensure_recurs, examine, violated_closures};
use super::options::ENUMERATED_SEED;
use super::options::policy::Policy;
use super::remedies::scenario_index::ScenarioIndex;
use super::runs::batch::{BatchRunner, Journal, NoJournal, SearchFailure, catch_enumerated_failure, catch_run_failure};
use super::runs::cases::{self, Cases, Condition, FIRST_ROUND_END, MIN_CASES, none_if_unhealthy};
use super::runs::seeds::SeedResults;
use super::runs::tally::{RunAggregator, RunSummary, RunTotals};
use super::sensitivity::monitor::Monitor;
use super::sensitivity::trial::Trial;
use super::sensitivity::{self, AssumptionReview};
use super::table::harm::Key;
use super::table::sample::{Case, Sample};
use super::table::series::Exposure;
use super::table::{Column, MEASURED_CASES, Table};
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::{self, FinishedRun, OutcomeDetailLevel};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::measured::Measured;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::result::replay::Replay;
use crate::sim::result::scene;
use crate::sim::result::worst::Worst;
use crate::sim::simulation::RunOptions;
use crate::strategy::entry::TargetVersionUse;
use crate::world::ids::AppId;
use crate::world::spec::app::slowest;

/// The number of runs in a batch, which keeps memory from growing with their total. An estimate.
const BATCH: usize = 256;
/// With at most this many cases for each finding of the first, so many get quoted that it costs less to simulate all in
/// full than to repeat those. An estimate.
const CASES_PER_FINDING: u64 = 4;

/// How many cases a survey simulates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    /// As many as fit into the budget of a default `run`.
    Default,
    AtLeast(u64),
    Exactly(u64),
}

#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) extent: Extent,
    /// The options of the runs that a report quotes.
    pub(crate) options: RunOptions<'a>,
    /// Whether the cases after the first are skipped once the time budget has run out.
    pub(crate) is_timed: bool,
    /// Receives the findings before the survey ends. A survey that only tests a change has none.
    pub(crate) journal: &'a dyn Journal,
}

impl<'a> Request<'a> {
    /// The cases of a default `run`, without traces.
    pub(crate) fn new(stop: &'a AtomicBool) -> Request<'a> {
        Request {
            extent: Extent::Default,
            options: RunOptions::cancellable(stop),
            is_timed: false,
            journal: &NoJournal,
        }
    }
}

/// The results of a scenario's cases.
pub(crate) struct Survey {
    pub(crate) table: Table,
    /// The run that a report describes: the mildest that fails, or else the first.
    pub(crate) shown: FinishedRun,
    /// The guesses about the infrastructure that the survey has replaced.
    pub(crate) review: AssumptionReview,
    /// The scenario with those replacements.
    pub(crate) scenario: Scenario,
    /// The number of events of the first case.
    pub(crate) events: u64,
    /// Whether each assumption gets several runs, because they are cheap or the caller has asked for a longer search.
    is_thorough: bool,
    pub(crate) totals: RunTotals,
    pub(crate) failures: Failures,
}

/// What the commands need of the cases besides the table.
#[derive(Default)]
pub(crate) struct Failures {
    pub(crate) figures: SeedResults,
    /// The lowest seed that does not hold.
    pub(crate) first: Option<u64>,
    /// The workloads whose clients were at risk in a run that does not hold.
    pub(crate) affected: VecSet<String>,
    /// Whether a pod waited for a node in such a run.
    lacked_nodes: bool,
    mildest_refuted: Option<Case>,
    mildest_undecided: Option<Case>,
}

impl Survey {
    /// Surveys the scenario. If all its harm is due to a guessed node capacity or load balancer, the result is that of
    /// more capacity or of connection draining.
    pub(crate) fn take(
        scenario: &Scenario,
        request: Request<'_>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Survey, SearchFailure> {
        let mut as_guessed = Survey::under(AssumptionReview::default(), scenario, request, runner)?;
        let mut improved: Option<Survey> = None;
        // Each pass replaces another guess, and there are only two: the capacity and the load balancer.
        while let Some(review) = improved.as_ref().unwrap_or(&as_guessed).next_review(runner)? {
            improved = Some(Survey::under(review, scenario, request, runner)?);
        }
        let to_pin = match improved {
            // More nodes also hide harm by chance, so they must remove all of it.
            Some(survey) if !survey.table.has_harm_without_faults() => return Ok(survey),
            Some(survey) => survey.review,
            None => as_guessed.review_of_replays(request, runner)?,
        };
        // The guesses stay. But a replay judges them by its one seed, so it could replace one and then not show its
        // finding. A pin prevents that: it is a `--set` argument that states the guessed value.
        as_guessed.table.pins = to_pin.pins(scenario);
        for replay in as_guessed.shown.outcome.worst.replays.iter_mut() {
            as_guessed.table.pin(replay);
        }
        Ok(as_guessed)
    }

    /// The guesses that a replay would replace, because it judges them by its own seed.
    fn review_of_replays(
        &self,
        request: Request<'_>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<AssumptionReview, SearchFailure> {
        let mut review = AssumptionReview::default();
        if !sensitivity::guesses_infrastructure(&self.scenario) {
            return Ok(review);
        }
        // With harm in every run, stating all suspects costs less than trying them on each quoted seed.
        if self.table.harms().any(|harm| harm.is_real() && harm.total_hits() == self.totals.runs) {
            return Ok(AssumptionReview::of_suspects(&self.scenario, self.failures.lacked_nodes));
        }
        let monitor = Monitor::new(runner);
        let mut seeds = self.table.findings().into_iter().filter_map(|it| Some(it.replay?.seed)).collect_set();
        seeds.extend(self.table.worst_seeds());
        if !self.table.has_accepted_harm() {
            seeds.remove(&self.shown.outcome.seed);
        }
        for seed in seeds {
            let scenario = self.scenario.stressed(Cases::stress_of(&self.scenario, seed));
            catch_run_failure(seed, Vec::new, || {
                let run = complete::run(&scenario, seed, request.options)?;
                review.blame(&scenario, &run, &VecSet::new(), monitor)
            })?;
        }
        Ok(review)
    }

    /// Surveys the scenario with the guesses that `review` has replaced.
    pub(crate) fn under(
        review: AssumptionReview,
        original: &Scenario,
        request: Request<'_>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Survey, SearchFailure> {
        let scenario = review.scenario_to_simulate(original).for_search().into_owned();
        let runs = Runs { original, cases: Cases::new(&scenario), overrides: review.overrides(&scenario) };
        let mut tally = Tally::new(&scenario);
        let (first, examination) = runs.in_full(ENUMERATED_SEED, request.options)?;
        let events = examination.events;
        tally.add(runs.summarize(&first.outcome, examination));
        let affordable = cases::affordable(original, events);
        let is_cheap = cases::has_cheap_runs(original, events);
        let (count, is_thorough) = match request.extent {
            Extent::Default => (affordable, is_cheap),
            Extent::AtLeast(least) => (affordable.max(least), least > MIN_CASES || is_cheap),
            Extent::Exactly(count) => (count, true),
        };
        let most_kept = MEASURED_CASES.min(CASES_PER_FINDING * first.outcome.findings.len() as u64);
        let keeps_runs = count <= most_kept && first.outcome.verdict == Verdict::Refuted;
        let added = runs.add_remaining(&mut tally, count, request, keeps_runs, runner);
        let Tally { mut table, totals, failures, mut worst, kept, violated } = tally;
        table.overrides.clone_from(&runs.overrides);
        table.exposures = exposures(runs.cases.most_stressed());
        let so_far = || interim::of_cases(&table, &first.outcome.findings, failures.lacked_nodes, original);
        request.journal.keep_interim(&so_far);
        added?;
        worst.closest_trigger = worst.closest.as_ref().and_then(|usage| table.usage_trigger(usage));
        let mut shown = match failures.mildest_refuted.or(failures.mildest_undecided) {
            Some(case) if case.seed != ENUMERATED_SEED => {
                drop(first);
                runs.repeat(case.seed, &violated, request.options)?
            }
            Some(_) | None => first,
        };
        shown.outcome.worst = worst;
        runs.quote(&mut table, &mut shown.outcome, kept, &violated, request.options)?;
        table.add_ambiguities(&Policy::of(original));
        Ok(Survey { table, shown, review, scenario, events, is_thorough, totals: totals.finish(), failures })
    }

    /// The review with one more guess replaced, if that lets the shown run pass.
    fn next_review(&self, runner: &BatchRunner<'_, '_>) -> Result<Option<AssumptionReview>, SearchFailure> {
        if self.shown.outcome.verdict != Verdict::Refuted || self.table.has_accepted_harm() {
            return Ok(None);
        }
        let monitor = Monitor::new(runner);
        let scenario = self.scenario.stressed(self.stress());
        let mut review = self.review.clone();
        let replace_guess = || review.blame(&scenario, &self.shown, &self.failures.affected, monitor);
        let is_replaced = catch_run_failure(self.shown.outcome.seed, Vec::new, replace_guess)?;
        Ok(is_replaced.then_some(review))
    }

    pub(crate) fn keep_interim(&self, journal: &dyn Journal) {
        journal.keep_interim(&|| interim::of_table(&self.table, &self.scenario));
    }

    /// Why nothing was tested, if the upgrade touched no node.
    pub(crate) fn why_idle(&self) -> Option<&str> {
        let reason = self.table.why_untested(Column::Cases(Condition::Plain));
        reason.filter(|_| self.shown.outcome.upgrade.is_idle)
    }

    pub(crate) fn measured(&self) -> Measured {
        let plane = &self.scenario.spec.control_plane;
        let changes = plane.from != plane.to && self.scenario.plan.strategy.entry.target != TargetVersionUse::Ignored;
        Measured { versions: changes.then_some((plane.from, plane.to)), ..Measured::of(&self.shown.outcome) }
    }

    /// Whether the table has the findings of this run.
    pub(crate) fn has_case(&self, case: Case) -> bool {
        case.seed <= self.totals.runs && case.stress == Cases::stress_of(&self.scenario, case.seed)
    }

    /// The conditions of the shown run.
    pub(crate) fn stress(&self) -> Stress {
        Cases::stress_of(&self.scenario, self.shown.outcome.seed)
    }

    /// Tests the worse value of each assumption against whatever holds, and returns the caveats. `original` is the
    /// surveyed scenario. `waive` names the findings that a gate lets pass.
    pub(crate) fn test_assumptions(
        &mut self,
        original: &Scenario,
        waive: Option<Waive<'_>>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Caveats, SearchFailure> {
        let monitor = Monitor::new(runner);
        let pass = self.review.pass(original, &self.scenario, &self.table, waive);
        let trial = Trial::Cases(self.cases_per_assumption(&Policy::of(original)));
        catch_enumerated_failure(|| self.review.caveats(&self.scenario, pass.as_ref(), &mut self.table, trial, monitor))
    }

    /// Each condition once if the survey is thorough, and otherwise only the first case.
    pub(crate) fn cases_per_assumption(&self, policy: &Policy) -> u64 {
        match self.totals.runs {
            runs if policy.tests_assumptions_fully() => runs,
            runs if runs > MIN_CASES && self.is_thorough => FIRST_ROUND_END,
            _ => 1,
        }
    }

    /// The findings, for a scenario that no command line names.
    pub(crate) fn findings_without_replays(&self) -> Vec<Finding> {
        self.table.findings().into_iter().map(|finding| Finding { replay: None, ..finding }).collect_vec()
    }

    pub(crate) fn invariants(&self) -> Vec<InvariantResult> {
        self.table.invariants(&self.scenario)
    }

    /// Turns the shown run into the result of the whole survey.
    pub(crate) fn conclude(mut self, findings: Vec<Finding>, caveats: Caveats) -> one_seed::Concluded {
        self.shown.outcome.invariants = self.invariants();
        let outcome = &mut self.shown.outcome;
        outcome.findings = findings;
        outcome.runs = self.totals.runs;
        outcome.runs_refuted = self.totals.refuted;
        one_seed::conclude(self.shown, self.table, &self.scenario, caveats)
    }
}

/// Like [`Survey::findings_without_replays`].
pub(crate) fn without_replays(invariants: Vec<InvariantResult>) -> Vec<InvariantResult> {
    invariants.into_iter().map(|result| InvariantResult { replay: None, ..result }).collect_vec()
}

/// What a survey keeps of one case.
struct Summary {
    case: Case,
    verdict: Verdict,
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

struct Tally {
    table: Table,
    totals: RunAggregator,
    failures: Failures,
    worst: Worst,
    kept: Kept,
    violated: Violated,
}

impl Tally {
    fn new(scenario: &Scenario) -> Tally {
        Tally {
            table: Table::new(scenario),
            totals: RunAggregator::default(),
            failures: Failures::default(),
            worst: Worst::default(),
            kept: Kept::new(),
            violated: Violated::new(),
        }
    }

    fn add(&mut self, run: Summary) {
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

struct Runs<'a> {
    /// The unmodified input, which has the file and line of each workload.
    original: &'a Scenario,
    cases: Cases<'a>,
    /// The `--set` arguments that turn `original` into the plain case.
    overrides: Vec<String>,
}

impl Runs<'_> {
    /// Adds the cases after the first, up to `count`.
    fn add_remaining(
        &self,
        tally: &mut Tally,
        count: u64,
        request: Request<'_>,
        keeps_runs: bool,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<(), SearchFailure> {
        let stop = runner.stop_flag();
        let is_out_of_time = runner.is_out_of_time_callback();
        runner.report_progress(&SearchStage::WorstCase, 1, count);
        for seeds in (ENUMERATED_SEED + 1..=count).collect_vec().chunks(BATCH) {
            let results = runner.map_parallel(seeds, |seed| match request.is_timed && is_out_of_time() {
                true => Err(SearchFailure::Over),
                false if keeps_runs => none_if_unhealthy(self.keep(*seed, request.options.trace, stop)),
                false => none_if_unhealthy(self.summarize_seed(*seed, stop)),
            });
            for (seed, result) in seeds.iter().zip(results) {
                let column = Column::Cases(Condition::of(*seed));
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
            let examination = add_findings(&mut finished, scenario, self.original, options)?;
            Ok(self.summarize(&finished.outcome, examination))
        })
    }

    fn keep(&self, seed: u64, trace: bool, stop: &AtomicBool) -> Result<Summary, SearchFailure> {
        let options = RunOptions { trace, ..RunOptions::cancellable(stop) };
        let (finished, examination) = self.in_full(seed, options)?;
        let summary = self.summarize(&finished.outcome, examination);
        Ok(Summary { kept: Some(into_quotes(finished)), ..summary })
    }

    fn summarize(&self, outcome: &Outcome, examination: Examination) -> Summary {
        let seed = outcome.seed;
        let case = Case { stress: self.cases.stress(seed), seed };
        let column = Column::Cases(Condition::of(seed));
        Summary {
            case,
            verdict: outcome.verdict,
            sample: Sample::new(column, case, seed <= MEASURED_CASES, outcome, examination.safe),
            totals: RunSummary::of(outcome, &[], &self.original.spec),
            figures: SeedResults { exposed_s: examination.exposed_s, ..SeedResults::from_run(outcome) },
            lows: outcome.lows(&self.original.spec),
            replay: Replay::new(seed, &self.overrides_of(seed)),
            affected: sensitivity::workloads_at_risk(self.original, outcome),
            lacked_nodes: outcome.disruption.pending_pods > 0,
            violated: violated_closures(outcome),
            kept: None,
        }
    }

    fn overrides_of(&self, seed: u64) -> Vec<String> {
        [self.overrides.clone(), self.cases.stress(seed).overrides()].concat()
    }

    /// Simulates a case as its replay would.
    fn in_full(&self, seed: u64, options: RunOptions<'_>) -> Result<(FinishedRun, Examination), SearchFailure> {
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
    fn repeat(&self, seed: u64, violated: &Violated, options: RunOptions<'_>) -> Result<FinishedRun, SearchFailure> {
        let (again, _) = self.in_full(seed, options)?;
        if let Some(names) = violated.get(&seed) {
            catch_run_failure(seed, Vec::new, || ensure_recurs(names, &again.outcome))?;
        }
        Ok(again)
    }

    /// Quotes each finding from a run that has its figure: `shown`, whose findings move into the table, or another.
    fn quote(
        &self,
        table: &mut Table,
        shown: &mut Outcome,
        mut kept: Kept,
        violated: &Violated,
        options: RunOptions<'_>,
    ) -> Result<(), SearchFailure> {
        let mut findings = std::mem::take(&mut shown.findings);
        let shown_keys = findings.iter().map(Key::of_finding).collect_set();
        let case_to_quote = table.cases_to_quote(shown.seed, &shown_keys);
        let cases = case_to_quote.values().copied().collect_set();
        findings.retain(|finding| !case_to_quote.contains_key(&Key::of_finding(finding)));
        findings.into_iter().for_each(|finding| table.quote(finding));
        for case in cases {
            let mut findings = match kept.remove(&case.seed) {
                Some(findings) => findings,
                None => into_quotes(self.repeat(case.seed, violated, options)?),
            };
            let mut seen = VecSet::new();
            findings.retain(|finding| case_to_quote.get(&Key::of_finding(finding)) == Some(&case));
            findings.retain(|finding| seen.insert(Key::of_finding(finding)));
            findings.into_iter().for_each(|finding| table.quote(finding));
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::loading::load;
    use crate::search::runs::batch::ExecOptions;

    #[test]
    fn a_longer_search_tests_the_assumptions_of_a_large_cluster_under_each_condition() {
        let text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\nstrategy.name = 'gke-surge'\n\
                    node_pool = [{ name = 'workers', count = 12 }]\n\
                    app.web = { count = 160, replicas = 1, traffic.users = { from = 'pool:workers', rps = 1 } }";
        let scenario = load::parse("plan.toml", text, &[], None).unwrap();
        let stop = AtomicBool::new(false);
        let mut exec = ExecOptions {
            jobs: 1,
            progress: &|_, _, _| {},
            stop: &stop,
            is_out_of_time: &|| false,
            journal: &mut NoJournal,
        };
        let request = Request { extent: Extent::AtLeast(FIRST_ROUND_END), ..Request::new(&stop) };
        let survey = Survey::take(&scenario, request, &BatchRunner::new(&mut exec).unwrap()).unwrap();
        assert!(!cases::has_cheap_runs(&scenario, survey.events));
        assert_eq!(survey.cases_per_assumption(&Policy::of(&scenario)), FIRST_ROUND_END);
    }
}
