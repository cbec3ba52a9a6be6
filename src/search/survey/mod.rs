//! The one loop over the [cases](super::runs::cases) without faults. Every command with a verdict starts here, so all
//! of them list the same findings.
//!
//! Most runs are reduced to a [`Sample`](super::table::sample::Sample). The few that a report quotes are simulated
//! again in full. If runs are long, a [focus] gives further ones to the workloads that need them.

pub(crate) mod blockers;
pub(crate) mod extent;
pub(crate) mod focus;
mod interim;
pub(crate) mod one_seed;
mod runs;

use std::sync::atomic::AtomicBool;

use self::extent::{Allotment, Extent};
use self::focus::{Focus, Focusing};
use self::runs::{Runs, Tally};
use super::decision::Waive;
use super::options::ENUMERATED_SEED;
use super::options::policy::Policy;
use super::runs::batch::{BatchRunner, Journal, NoJournal, SearchFailure, catch_enumerated_failure, catch_run_failure};
use super::runs::cases::{Cases, Condition, FIRST_ROUND_END, MIN_CASES};
use super::runs::seeds::SeedResults;
use super::runs::tally::RunTotals;
use super::sensitivity::capacity::{self, AssumptionReview};
use super::sensitivity::monitor::Monitor;
use super::sensitivity::trial::Trial;
use super::sensitivity::{Inquiry, causes};
use super::table::sample::Case;
use super::table::{Column, MEASURED_CASES, Table};
use crate::base::{Collect, VecSet};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::{self, FinishedRun};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::measured::Measured;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::replay::Replay;
use crate::sim::simulation::RunOptions;
use crate::strategy::entry::TargetVersionUse;

/// With at most this many cases for each finding of the first, so many get quoted that it costs less to simulate all in
/// full than to repeat those. An estimate.
const CASES_PER_FINDING: u64 = 4;

#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) extent: Extent<'a>,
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
    /// The run that a report describes: the mildest with all workloads that fails, or else the first.
    pub(crate) shown: FinishedRun,
    /// The guesses about the capacity that the survey has replaced.
    pub(crate) review: AssumptionReview,
    /// The scenario with those replacements.
    pub(crate) scenario: Scenario,
    /// The number of events of the first case.
    pub(crate) events: u64,
    allotment: Allotment,
    pub(crate) focus: Option<Focus>,
    /// Those of the cases with all workloads.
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
    /// Surveys the scenario. If all its harm is due to an estimated node capacity, the result is that of more capacity.
    pub(crate) fn take(
        scenario: &Scenario,
        request: Request<'_>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Survey, SearchFailure> {
        let mut as_guessed = Survey::under(AssumptionReview::default(), scenario, request, runner)?;
        let review = as_guessed.blame_capacity(runner)?;
        let improved = review.map(|review| Survey::under(review, scenario, request, runner)).transpose()?;
        let to_pin = match improved {
            // More nodes also hide harm by chance, so they must remove all of it.
            Some(survey) if !survey.table.has_harm_without_faults() => return Ok(survey),
            Some(survey) => survey.review,
            None => as_guessed.review_of_replays(request, runner)?,
        };
        // The guesses stay. But a replay judges them by its one seed, so it could replace one and then not show its
        // finding. A pin prevents that: it is a `--set` argument that states the guessed value.
        as_guessed.table.pins = to_pin.overrides(scenario);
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
        if !capacity::guesses_capacity(&self.scenario) {
            return Ok(AssumptionReview::default());
        }
        // With harm in every run or in a focus, stating all suspects costs less than trying them on each quoted seed.
        if self.table.harms().any(|harm| harm.is_focused || harm.is_real() && harm.total_hits() == self.totals.runs) {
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
            let review = catch_run_failure(seed, Vec::new, || {
                let run = complete::run(&scenario, seed, request.options)?;
                AssumptionReview::blame(&scenario, &run, &VecSet::new(), monitor)
            })?;
            if let Some(review) = review {
                return Ok(review);
            }
        }
        Ok(AssumptionReview::default())
    }

    /// Surveys the scenario with the guesses that `review` has replaced.
    pub(crate) fn under(
        review: AssumptionReview,
        original: &Scenario,
        request: Request<'_>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Survey, SearchFailure> {
        let scenario = review.scenario_to_simulate(original).for_search().into_owned();
        let overrides = review.overrides(&scenario);
        let runs = Runs::new(original, &scenario, overrides);
        let mut tally = runs.tally();
        let (first, examination) = runs.in_full(ENUMERATED_SEED, request.options)?;
        let events = examination.events;
        tally.add(runs.summarize(&first.outcome, examination));
        let allotment = request.extent.allot(original, events);
        let most_kept = MEASURED_CASES.min(CASES_PER_FINDING * first.outcome.findings.len() as u64);
        let keeps_runs = allotment.if_refuted <= most_kept && first.outcome.verdict == Verdict::Refuted;
        let extend = |tally: &mut Tally, last: u64| {
            runner.report_progress(&SearchStage::WorstCase, tally.last_seed.min(last), last);
            runs.add(tally, last, request, keeps_runs, runner)
        };
        let mut added = extend(&mut tally, allotment.if_refuted);
        if added.is_ok() && !tally.table.has_open_harm() && allotment.cases > allotment.if_refuted {
            added = extend(&mut tally, allotment.cases);
        }
        let so_far = || interim::of_cases(&tally.table, &first.outcome.findings, tally.failures.lacked_nodes, original);
        request.journal.keep_interim(&so_far);
        added?;
        let focusing = match allotment.needs_focus {
            true => focus::search(&tally.table, &scenario, original, request, runner)?,
            false => Focusing::Needless,
        };
        if matches!(focusing, Focusing::Impossible) {
            extend(&mut tally, MEASURED_CASES)?;
        }
        let mut shown = match tally.failures.mildest_refuted.or(tally.failures.mildest_undecided) {
            Some(case) if case.seed != ENUMERATED_SEED => {
                drop(first);
                runs.repeat(case.seed, &tally, request.options)?
            }
            Some(_) | None => first,
        };
        runs.quote(&mut tally, Some(&mut shown.outcome), request.options)?;
        tally.worst.closest_trigger = tally.worst.closest.as_ref().and_then(|usage| tally.table.usage_trigger(usage));
        let focus = focusing.add_to(&mut tally);
        let Tally { mut table, totals, failures, worst, .. } = tally;
        shown.outcome.worst = worst;
        table.varied_cases = Some(allotment.varied);
        table.add_ambiguities(&Policy::of(original));
        Ok(Survey { table, shown, review, scenario, events, allotment, focus, totals: totals.finish(), failures })
    }

    /// The review that enlarges the capacity, if that lets the shown run pass.
    fn blame_capacity(&self, runner: &BatchRunner<'_, '_>) -> Result<Option<AssumptionReview>, SearchFailure> {
        if self.shown.outcome.verdict != Verdict::Refuted || self.table.has_accepted_harm() {
            return Ok(None);
        }
        let monitor = Monitor::new(runner);
        let scenario = self.scenario.stressed(self.stress());
        let blame = || AssumptionReview::blame(&scenario, &self.shown, &self.failures.affected, monitor);
        catch_run_failure(self.shown.outcome.seed, Vec::new, blame)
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

    /// The focus, if only its runs refute the plan.
    pub(crate) fn refuting_focus(&self) -> Option<&Focus> {
        self.focus.as_ref().filter(|_| self.table.is_refuted_only_in_focus())
    }

    /// A failing run of the [refuting focus](Self::refuting_focus).
    pub(crate) fn focus_replay(&self) -> Option<Replay> {
        self.refuting_focus()?;
        self.table.findings().into_iter().find(|finding| finding.focused && !finding.accepted)?.replay
    }

    /// The conditions of the shown run.
    pub(crate) fn stress(&self) -> Stress {
        Cases::stress_of(&self.scenario, self.shown.outcome.seed)
    }

    /// Tests the other values of each assumption, and returns the caveats. `original` is the
    /// surveyed scenario. `waive` names the findings that a gate lets pass.
    pub(crate) fn test_assumptions(
        &mut self,
        original: &Scenario,
        waive: Option<Waive<'_>>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Caveats, SearchFailure> {
        let mut table = std::mem::take(&mut self.table);
        let caveats = self.test_assumptions_in(&mut table, original, waive, runner);
        self.table = table;
        caveats
    }

    /// Like [`Survey::test_assumptions`], for a table to which the caller has added results of its own.
    pub(crate) fn test_assumptions_in(
        &self,
        table: &mut Table,
        original: &Scenario,
        waive: Option<Waive<'_>>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Caveats, SearchFailure> {
        let inquiry = Inquiry {
            original,
            effective: &self.scenario,
            review: &self.review,
            waive,
            searched: Trial::Cases(self.totals.runs),
            trial: Trial::Cases(self.cases_per_assumption(&Policy::of(original))),
            is_cheap: !self.allotment.needs_focus,
            monitor: Monitor::new(runner),
        };
        catch_enumerated_failure(|| inquiry.caveats(table))
    }

    /// The findings, each with the guesses that it rests on.
    pub(crate) fn findings_with_causes(&self, runner: &BatchRunner<'_, '_>) -> Result<Vec<Finding>, SearchFailure> {
        let mut table = self.table.clone();
        let options = RunOptions::cancellable(runner.stop_flag());
        let trial = Trial::Cases(self.totals.runs).for_remark();
        catch_enumerated_failure(|| causes::doubt(&self.scenario, &mut table, trial, options))?;
        Ok(table.findings())
    }

    /// Each condition once if the survey is thorough, and otherwise only the first case.
    pub(crate) fn cases_per_assumption(&self, policy: &Policy) -> u64 {
        match self.allotment.varied {
            _ if policy.tests_assumptions_fully() => self.totals.runs,
            runs if runs > MIN_CASES && self.allotment.is_thorough => FIRST_ROUND_END,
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
        outcome.focus = self.focus.as_ref().map(Focus::runs);
        one_seed::conclude(self.shown, self.table, &self.scenario, caveats)
    }
}

/// Like [`Survey::findings_without_replays`].
pub(crate) fn without_replays(invariants: Vec<InvariantResult>) -> Vec<InvariantResult> {
    invariants.into_iter().map(|result| InvariantResult { replay: None, ..result }).collect_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::loading::load;
    use crate::search::runs::batch::ExecOptions;
    use crate::search::runs::cases;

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
        let request = Request { extent: Extent::AtLeast(cases::MIN_SEARCH_CASES + 1), ..Request::new(&stop) };
        let survey = Survey::take(&scenario, request, &BatchRunner::new(&mut exec).unwrap()).unwrap();
        assert!(!cases::has_cheap_runs(&scenario, survey.events));
        assert_eq!(survey.cases_per_assumption(&Policy::of(&scenario)), FIRST_ROUND_END);
    }
}
