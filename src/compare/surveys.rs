//! What a default `run` finds in each variant, and the verdict that follows.

use super::interim::VariantJournal;
use super::row::VariantResult;
use super::{Variant, seeds};
use crate::base::{Collect, VecSet};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::search::decision::{self, Waive};
use crate::search::fixes::findings::test_fixes;
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{BatchRunner, Journal, SearchFailure};
use crate::search::sensitivity::capacity::AssumptionReview;
use crate::search::survey::extent::Extent;
use crate::search::survey::one_seed::protected_by_timing;
use crate::search::survey::{Request, Survey, without_replays};
use crate::search::table::Table;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::{InvariantResult, Standing};
use crate::sim::result::outcome::{LIMIT, Verdict};
use crate::sim::result::replay::Replay;
use crate::sim::result::worst::Worst;
use crate::world::spec::cluster::PoolSpec;

/// The most findings, and the most workloads, whose worst case screens other values of a key. An estimate.
const WORST_SEEDS: usize = 2;

pub(super) struct Surveyed {
    /// The variants to simulate. If one fails only because of a guessed node capacity, all of them have more, so
    /// that they stay comparable.
    pub(super) variants: Vec<Variant>,
    pub(super) review: AssumptionReview,
    pub(super) surveys: Vec<VariantSurvey>,
}

pub(super) struct VariantSurvey {
    table: Table,
    pub(super) caveats: Caveats,
    invariants: Vec<InvariantResult>,
    worst: Worst,
    runs: u64,
    digest: String,
    /// The number of events of the first run.
    pub(super) events: u64,
    /// The lowest seed that does not hold.
    pub(super) first_failure: Option<u64>,
    pub(super) cases_per_assumption: u64,
}

impl Surveyed {
    pub(super) fn new(
        variants: &[Variant],
        waive: Option<Waive<'_>>,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Surveyed, SearchFailure> {
        let mut variants = variants.to_vec();
        state_varied_capacity(&mut variants);
        let mut surveys = Vec::new();
        let mut blaming = Vec::new();
        for variant in &variants {
            let journal = VariantJournal { journal: runner.journal(), name: &variant.name, count: variants.len() };
            let (survey, review) =
                VariantSurvey::take(&variant.plan, waive, &journal, runner).map_err(|it| variant.blame(it))?;
            surveys.push(survey);
            if review.blames_capacity() {
                blaming.push((&variant.plan.hash, review));
            }
        }
        // The order in which the variants were given must not affect the result.
        let review = blaming.into_iter().min_by_key(|(hash, _)| *hash).map(|(_, review)| review).unwrap_or_default();
        for (variant, found) in variants.iter_mut().zip(&mut surveys).filter(|_| review.blames_capacity()) {
            let survey = Survey::under(review.clone(), &variant.plan, Request::new(runner.stop_flag()), runner)?;
            found.first_failure = survey.failures.first.or(found.first_failure);
        }
        for (variant, found) in variants.iter_mut().zip(&surveys) {
            variant.plan = review.scenario_to_simulate(&variant.plan).into_owned();
            if found.invariants.iter().all(|result| result.standing != Standing::Unreached) {
                variant.plan = variant.plan.for_search().into_owned();
            }
        }
        Ok(Surveyed { variants, review, surveys })
    }
}

impl VariantSurvey {
    /// Also returns the guesses that the survey has replaced.
    pub(super) fn take(
        scenario: &Scenario,
        waive: Option<Waive<'_>>,
        journal: &dyn Journal,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<(Self, AssumptionReview), SearchFailure> {
        let stop = runner.stop_flag();
        let mut survey =
            Survey::take(scenario, Request { extent: Extent::Preliminary, journal, ..Request::new(stop) }, runner)?;
        survey.keep_interim(journal);
        let caveats = survey.test_assumptions(scenario, waive, runner)?;
        let invariants = without_replays(survey.invariants());
        let found = VariantSurvey {
            caveats,
            invariants,
            runs: survey.totals.runs,
            digest: survey.totals.digest.clone(),
            events: survey.events,
            first_failure: survey.failures.first,
            cases_per_assumption: survey.cases_per_assumption(&Policy::of(scenario)),
            worst: survey.shown.outcome.worst,
            table: survey.table,
        };
        Ok((found, survey.review))
    }

    pub(super) fn verdict(&self, scenario: &Scenario) -> Verdict {
        decision::verdict(&self.table, &Policy::of(scenario))
    }

    /// The rule and the words of what keeps the runs from passing, even if all guesses are right.
    pub(super) fn failure(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        if self.verdict(scenario) != Verdict::Refuted && !self.table.fails_on_guesses() {
            return open_question(&self.table).map(|why| (LIMIT, why));
        }
        let worst = self.table.findings().into_iter().find(|finding| !finding.accepted);
        Some(worst.map_or((LIMIT, "a run fails".to_owned()), |finding| (finding.cause, finding.brief())))
    }

    /// The first case that fails, and a few that do the most harm.
    pub(super) fn worst_seeds(&self) -> impl Iterator<Item = u64> {
        let open = self.table.findings().into_iter().filter(|finding| !finding.accepted);
        let quoted = open.filter_map(|finding| Some(finding.replay?.seed)).take(WORST_SEEDS);
        quoted.chain(self.table.worst_seeds().take(WORST_SEEDS)).chain(self.first_failure)
    }

    /// Gives `row` the verdict of this survey and of its own seeds together.
    pub(super) fn decide(
        &self,
        row: &mut VariantResult,
        scenario: &Scenario,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<(), SearchFailure> {
        let mut table = self.table.clone();
        let policy = Policy::of(scenario);
        let refuted = row.runs.iter().position(|run| run.refuted);
        if let Some(index) = refuted.or_else(|| row.runs.iter().position(|run| !run.holds)) {
            row.replay = Some(Replay::new(index as u64 + 1, &row.runs[index].stress.overrides()));
        }
        seeds::add(&mut table, scenario, &row.runs, runner)?;
        row.verdict = decision::verdict(&table, &policy);
        row.holds_on_guesses = decision::holds_on_guesses(&table, &policy);
        if row.verdict == Verdict::Undecided && !table.fails_on_guesses() || row.is_left_open() {
            row.why_undecided = open_question(&table);
        }
        row.findings = for_comparison(table.findings());
        row.minor = table.is_minor();
        row.workloads = table.workloads_without_replays();
        row.protected_by_timing = protected_by_timing(scenario, &row.workloads);
        row.invariants.clone_from(&self.invariants);
        row.assumptions.clone_from(&self.caveats.assumptions);
        row.search_runs = self.runs;
        row.search_digest.clone_from(&self.digest);
        row.table = table;
        self.add_least_ready(row, scenario);
        Ok(())
    }

    /// Tests the fixes of the variant's findings, as `run` does.
    pub(super) fn add_fixes(
        &self,
        row: &mut VariantResult,
        scenario: &Scenario,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<(), SearchFailure> {
        let mut findings = row.table.findings();
        test_fixes(&mut findings, scenario, &row.table, self.events, runner)?;
        row.findings = for_comparison(findings);
        Ok(())
    }

    fn add_least_ready(&self, row: &mut VariantResult, scenario: &Scenario) {
        for app in scenario.spec.apps.iter().filter(|app| app.replicas > 0) {
            let Some(ready) = self.worst.min_ready.get(&app.name) else { continue };
            let share = *ready as f64 / f64::from(app.replicas);
            if row.min_ready.as_ref().is_none_or(|(_, least)| share < *least) {
                row.min_ready = Some((app.name.clone(), share));
            }
        }
    }
}

/// The first reason why the runs in `table` could hide harm.
fn open_question(table: &Table) -> Option<String> {
    let untested = table.untested().map(str::to_owned);
    let unproven = table.margins.unproven().map(|(_, why)| why);
    untested.chain(unproven).next()
}

/// Removes what refers to the runs of the search, which a comparison does not report.
fn for_comparison(mut findings: Vec<Finding>) -> Vec<Finding> {
    drop_namesakes(&mut findings);
    for finding in &mut findings {
        finding.replay = None;
        finding.magnitude.omits_runs = true;
    }
    findings
}

/// Keeps one finding per name of an invariant that is a Rust closure. A scenario and its variant may both state it.
fn drop_namesakes(findings: &mut Vec<Finding>) {
    let mut ids = VecSet::new();
    findings.retain(|finding| {
        let is_closure = finding.breach.as_ref().is_some_and(|breach| breach.measure.is_none());
        !is_closure || ids.insert(finding.id.clone())
    });
}

/// Treats a node count or size that differs between the variants as stated in all of them, so that none is enlarged.
fn state_varied_capacity(variants: &mut [Variant]) {
    let varies = |of: fn(&PoolSpec) -> [u32; 2]| {
        variants.iter().map(|variant| variant.plan.spec.pools.iter().map(of).collect_vec()).collect_set().len() > 1
    };
    let count = varies(|pool| [pool.count, 0]).then_some(Guess::NodeCount);
    let size = varies(|pool| [pool.cpu, pool.memory]).then_some(Guess::NodeSize);
    for variant in variants {
        variant.plan.origin.assumed.retain(|assumed| ![count, size].contains(&Some(assumed.topic)));
    }
}
