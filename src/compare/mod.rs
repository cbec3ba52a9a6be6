//! Compares variants of a scenario on the same seeds, so that all of them see the same random events, and ranks them.

mod allowed;
pub(crate) mod break_even;
pub(crate) mod differences;
mod downtime;
mod duration;
mod etcd;
mod interim;
pub(crate) mod ranking;
pub(crate) mod risk;
pub(crate) mod row;
mod seeds;
mod start_up;
mod summary;
mod surveys;
mod tuning;
mod upsets;

use serde::Serialize;

use self::break_even::{BreakEven, End};
use self::differences::SettingDifference;
use self::risk::RiskOptions;
use self::row::VariantResult;
use self::summary::VariantRuns;
use self::surveys::{Surveyed, VariantSurvey};
use crate::advise::AdviseOptions;
use crate::advise::result::AdvisedChange;
use crate::base::{Collect, VecSet, Version};
use crate::scenario::grid::range::KeyRange;
use crate::scenario::grid::{Cell, Factor, Grid};
use crate::scenario::loading::load::Scenario;
use crate::scenario::upgrade::rollback::RollbackSpec;
use crate::search::decision::Waive;
use crate::search::fault_harm::risk::FailureRate;
use crate::search::options::{ENUMERATED_SEED, Shard};
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure, catch_enumerated_failure};
use crate::search::runs::cases::{self, Cases};
use crate::search::runs::metrics::RunMetrics;
use crate::search::runs::progress::SearchStage;
use crate::search::sensitivity::Inquiry;
use crate::search::sensitivity::capacity::AssumptionReview;
use crate::search::sensitivity::monitor::Monitor;
use crate::search::sensitivity::trial::Trial;
use crate::sim::MODEL_VERSION;
use crate::sim::drivers::complete;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::gate::Gate;
use crate::sim::result::outcome::{ScenarioId, Verdict};
use crate::strategy::entry::TargetVersionUse;
use ranking::{Difference, NoWinner, Tie};

/// One of the upgrade plans that are compared.
#[derive(Clone, Debug)]
pub struct Variant {
    /// The variant's name in reports.
    pub name: String,
    /// The variant's scenario.
    pub(crate) plan: Scenario,
    /// The advised changes that `plan` has.
    changes: Vec<AdvisedChange>,
    /// Those changes in words.
    takes: String,
}

impl Variant {
    /// Gives a scenario the name of its row in a comparison.
    pub fn new(name: &str, scenario: Scenario) -> Variant {
        Variant { name: name.to_owned(), plan: scenario, changes: Vec::new(), takes: String::new() }
    }

    /// Names the variant in the message of a run that broke.
    fn blame(&self, mut failure: SearchFailure) -> SearchFailure {
        if let SearchFailure::Broken { why, .. } = &mut failure {
            *why = format!("variant `{}`: {why}", self.name);
        }
        failure
    }
}

/// The result of a comparison. `rollproof compare` prints it as JSON, field by field.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Comparison {
    /// The version of the comparison's JSON format.
    pub schema: u32,
    /// The scenario before it was varied.
    pub scenario: ScenarioId,
    #[serde(skip)]
    pub(crate) input_title: Option<String>,
    /// Version of the simulation model.
    pub model_version: String,
    /// The number of seeds of each variant, starting at 1. It is higher than requested if a variant passes those, but
    /// fails on a later seed that `rollproof run` tries.
    pub seeds: u64,
    /// Confidence level of the intervals.
    pub confidence: f64,
    /// The name of the top-ranked variant, if it passes on every seed, completes the upgrade, was hit by every
    /// scheduled fault and is significantly better than every other variant.
    pub winner: Option<String>,
    /// Why the top-ranked variant is not declared the winner. `None` if it is the winner.
    pub no_winner: Option<NoWinner>,
    /// The estimates whose other end makes another variant better than the winner.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) upsets: Vec<upsets::Upset>,
    /// The unstated `start_up` keys, with a slow value of which the top-ranked variant is refuted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) needs_fast_start: Vec<String>,
    /// With `objective.max_duration`, the name of the variant that passes with the fewest extra nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smallest_fit: Option<String>,
    /// An estimate at whose other end that variant no longer fits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) fit_upset: Option<upsets::Upset>,
    /// The decision of `--fail-on` on all variants, which then sets the exit code. Omitted without it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) gate: Option<Gate>,
    /// The metric that ranks the second-best upgrade variant behind the best. `None` if all metrics are equal.
    pub lead: Option<Difference>,
    /// The settings that differ between the variants, with their values. Empty if the variants were listed one by one.
    pub factors: Vec<Factor>,
    /// For a range of values, where the verdict changes: one entry for each combination of the other factors. `rows`
    /// has the ends of the range.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub break_even: Vec<BreakEven>,
    /// Whether each variant got its advised changes first.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub advised: bool,
    /// The keys that no advised change could touch, apart from the strategy's name.
    #[serde(skip)]
    pub(crate) varied_keys: Vec<String>,
    /// The overrides that apply to all variants (`--set`).
    pub settings: Vec<String>,
    /// The component failure rate from which each variant's chance of harm is computed. `None` unless the variants were
    /// ranked by their risk under one fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_rate: Option<FailureRate>,
    /// The fault kinds that each variant's chance of harm covers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fault_kinds: Vec<&'static str>,
    /// The invariants that each variant's chance of harm covers. `None` means the scenario's own invariants.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault_invariants: Option<Vec<&'static str>>,
    /// The variants in the order of the ranking.
    pub rows: Vec<VariantResult>,
    /// Comparisons of each other variant with the top-ranked variant, on the same seeds.
    pub pairs: Vec<PairedComparison>,
    /// The variants that are not significantly worse than the top-ranked variant, in the order of the ranking.
    pub ties: Vec<Tie>,
    /// The names of the variants that have the same run as the top-ranked one on every seed. They are not in `ties`,
    /// and share its win.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub no_effect: Vec<String>,
    /// The settings that differ between variants although the user did not vary them, such as a strategy's defaults.
    pub differences: Vec<SettingDifference>,
    /// Notes for the reader, one sentence each, on the infrastructure settings that were made equal for all variants
    /// although their strategies have different defaults.
    pub shared_infrastructure: Vec<String>,
    /// Limits of the top-ranked variant's result: manifest contents that could not be simulated, and settings that were
    /// guessed because the manifests omit them.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Problems that the cluster had before the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    /// Hash of all runs' digests, in the order of the ranking.
    pub digest: String,
    /// The words of the command that reproduces the comparison, for reports. Empty unless the caller sets it.
    #[serde(skip)]
    pub command: Vec<String>,
    /// The scenario's description, from its `about` key.
    #[serde(skip)]
    pub about: String,
    /// The Kubernetes versions before and after the upgrade, if all variants have the same.
    #[serde(skip)]
    pub(crate) versions: Option<(Version, Version)>,
    /// The `[rollback]` of each variant that has one.
    #[serde(skip)]
    pub(crate) rollbacks: Vec<RollbackSpec>,
}

impl Comparison {
    /// `Refuted` if every variant is refuted. `Holds` if some variant holds, and nothing that was left untested could
    /// change the ranking. Otherwise `Undecided`.
    ///
    /// Other variants may be refuted although this is `Holds`. To judge one of them, use [`variant`](Self::variant).
    pub fn verdict(&self) -> Verdict {
        if self.rows.iter().all(|row| row.verdict == Verdict::Refuted) {
            Verdict::Refuted
        } else if self.rows.iter().any(|row| row.verdict == Verdict::Holds) {
            self.ranking_verdict()
        } else {
            Verdict::Undecided
        }
    }

    /// The results of the variant with this name.
    pub fn variant(&self, name: &str) -> Option<&VariantResult> {
        self.rows.iter().find(|row| row.name == name)
    }

    /// `holds` if the ranking can be relied on. `undecided` if it could change: a run of some variant has no verdict,
    /// some manifest contents were not simulated, or a variant that wins or ties is itself undecided. An open
    /// assumption does not count: it is listed in `caveats`, and makes only the variant's own verdict `undecided`.
    pub(crate) fn ranking_verdict(&self) -> Verdict {
        let is_open =
            self.contenders().any(|row| row.verdict == Verdict::Undecided && !row.holds_on_guesses && !row.fails());
        match is_open || self.is_cut_short() || self.caveats.has_open_input() {
            true => Verdict::Undecided,
            false => Verdict::Holds,
        }
    }

    /// The `objective.max_duration` of all variants, in seconds. `None` if they differ in it.
    pub(crate) fn max_duration_s(&self) -> Option<f64> {
        let first = self.rows.first()?.max_duration_s;
        first.filter(|_| self.rows.iter().all(|row| row.max_duration_s == first))
    }

    /// The `objective.max_lost` of all variants, if that is one number above zero.
    pub(crate) fn max_lost(&self) -> Option<u64> {
        let first = self.rows.first()?.clients.max_lost.filter(|limit| *limit > 0);
        first.filter(|_| self.rows.iter().all(|row| row.clients.max_lost == first))
    }

    pub(crate) fn is_cut_short(&self) -> bool {
        self.rows.iter().any(|row| row.is_cut_short() || row.table.is_halted)
    }

    /// The variants that the comparison may recommend: the first, those that equal it, and the smallest that fits.
    pub(crate) fn contenders(&self) -> impl Iterator<Item = &VariantResult> {
        let named = |row: &&VariantResult| {
            let is_equal = self.no_effect.contains(&row.name) || self.ties.iter().any(|tie| tie.name == row.name);
            is_equal || self.smallest_fit.as_ref() == Some(&row.name)
        };
        self.rows.iter().take(1).chain(self.rows.iter().skip(1).filter(named))
    }
}

/// A comparison of two upgrade variants on the same seeds. Differences are the second's metric minus the first's.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PairedComparison {
    /// The name of the first variant.
    pub first: String,
    /// The name of the second variant.
    pub second: String,
    /// The number of seeds on which only the first variant fails, and the number on which only the second fails.
    pub only: (u64, u64),
    /// The p-value of the difference in the variants' failing seeds (exact McNemar test). It is Holm-corrected for all
    /// pairs of variants, because the same runs decide which variant comes first.
    pub p: f64,
    /// The confidence interval of the median difference in time at risk of dropping requests (second variant minus
    /// first), in seconds. Not corrected for multiple comparisons.
    pub exposed_s: Option<(f64, f64)>,
    /// Confidence interval of the median difference in duration, over the seeds on which both variants completed.
    pub seconds: Option<(f64, f64)>,
}

/// The number of seeds that are simulated before their results are saved, so that an interrupted comparison can resume.
const SEEDS_BETWEEN_PROGRESS_SAVES: usize = 64;

/// How the variants are tested.
#[derive(Clone, Copy)]
pub struct ComparisonSetup<'a> {
    /// If `None`, a budget of events sets their number.
    pub seeds: Option<u64>,
    /// The level of the confidence intervals, such as 0.95.
    pub confidence: f64,
    /// Given if the risk of one injected fault is to be estimated.
    pub risk: Option<&'a RiskOptions>,
    /// Given if a gate is to judge each variant.
    pub waive: Option<Waive<'a>>,
    /// Given if the variants come in pairs, with the two ends of this range.
    pub(crate) range: Option<&'a KeyRange>,
    /// Given if each variant first gets its advised changes.
    pub(crate) advise: Option<&'a AdviseOptions>,
}

impl<'a> ComparisonSetup<'a> {
    /// A comparison of the variants as they are.
    pub const fn new(seeds: Option<u64>, confidence: f64, risk: Option<&'a RiskOptions>) -> ComparisonSetup<'a> {
        ComparisonSetup { seeds, confidence, risk, waive: None, range: None, advise: None }
    }
}

/// Simulates every variant on the same seeds, and ranks the variants. Runs that [`ExecOptions::journal`] has stored
/// are not repeated. With `risk`, the probability that one injected fault does harm is an additional criterion, which
/// takes precedence over duration.
pub fn compare_seeds(
    base: &Scenario,
    variants: &[Variant],
    grid: &Grid,
    setup: ComparisonSetup<'_>,
    exec: &mut ExecOptions<'_>,
) -> Result<Comparison, SearchFailure> {
    let varied_keys = setup.advise.map(|_| tuning::varied_keys(base, variants)).unwrap_or_default();
    let tuned = setup.advise.map(|options| tuning::tune(variants, &varied_keys, options, exec)).transpose()?;
    let variants = tuned.as_deref().unwrap_or(variants);
    let mut runner = BatchRunner::new(exec)?;
    let surveyed = Surveyed::new(variants, setup.waive, &runner)?;
    let break_even = search_range(setup.range, variants, grid, &surveyed.surveys, &runner)?;
    let comparison = rank(base, &surveyed, grid, setup, &mut runner)?;
    Ok(Comparison { break_even, advised: tuned.is_some(), varied_keys, ..comparison })
}

fn rank(
    base: &Scenario,
    Surveyed { variants, review, surveys }: &Surveyed,
    grid: &Grid,
    ComparisonSetup { seeds, confidence, risk, range, .. }: ComparisonSetup<'_>,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<Comparison, SearchFailure> {
    let (seeds, all_runs) = simulate_until_run_agrees(variants, surveys, seeds, runner)?;
    let fired = all_runs.iter().flatten().flat_map(|run| &run.fired).map(String::as_str).collect_set();
    let mut cells = grid.cells.clone();
    cells.resize_with(variants.len(), Cell::default);
    let inputs = group_runs(variants, &cells, &all_runs, &fired);
    let mut rows = summarize(&inputs, surveys, risk, runner)?;
    let mut ranking = ranking::rank_variants(&mut rows, confidence, risk.is_some());
    ranking.no_winner = range.map(|_| NoWinner::Range).or(ranking.no_winner);
    let best = rows.first().and_then(|row| inputs.iter().position(|it| it.is_same_variant_as(row)));
    let scenario = best.map_or(base, |index| &variants[index].plan);
    if let Some(index) = best {
        surveys[index].add_fixes(&mut rows[0], scenario, runner)?;
    }
    let first = rows.first();
    let caveats = best.map(|index| best_caveats(scenario, &rows[0], &surveys[index], review, runner)).transpose()?;
    let ranked = with_variants(&rows, &inputs);
    let upsets = if ranking.no_winner.is_none() { upsets::find(&ranked, runner)? } else { Vec::new() };
    let smallest_fit = ranking::smallest_fit(&rows).filter(|_| range.is_none()).map(|row| row.name.clone());
    Ok(Comparison {
        versions: common_versions(scenario, variants),
        rollbacks: variants.iter().filter_map(|variant| variant.plan.plan.rollback).collect_vec(),
        caveats: caveats.unwrap_or_default(),
        digest: digest_of_runs(&rows),
        fit_upset: upsets::find_miss(&ranked, smallest_fit.as_deref(), runner)?,
        smallest_fit,
        gate: None,
        upsets,
        needs_fast_start: first
            .map(|row| start_up::decisive_keys(row, scenario, runner))
            .transpose()?
            .unwrap_or_default(),
        existing_problems: complete::pre_upgrade_problems(scenario, ENUMERATED_SEED),
        schema: 1,
        scenario: ScenarioId { name: base.name.clone(), hash: base.hash.clone() },
        input_title: base.origin.input_title.clone(),
        model_version: MODEL_VERSION.to_owned(),
        seeds,
        confidence,
        winner: first.filter(|_| ranking.no_winner.is_none()).map(|row| row.name.clone()),
        no_winner: ranking.no_winner,
        lead: ranking.lead_over_second,
        factors: grid.factors.clone(),
        break_even: Vec::new(),
        advised: false,
        varied_keys: Vec::new(),
        settings: Vec::new(),
        failure_rate: risk.map(|options| options.failure_rate),
        fault_invariants: risk.and_then(|options| options.proof.invariants.clone()),
        fault_kinds: risk.iter().flat_map(|options| &options.proof.kinds).map(|kind| kind.entry.name).collect_vec(),
        rows,
        pairs: ranking.pairs,
        ties: ranking.ties,
        no_effect: ranking.no_effect,
        differences: differences::unintended_differences(&inputs),
        shared_infrastructure: grid.shared_infrastructure.clone(),
        command: Vec::new(),
        about: base.about.clone(),
    })
}

fn search_range(
    range: Option<&KeyRange>,
    variants: &[Variant],
    grid: &Grid,
    surveys: &[VariantSurvey],
    runner: &BatchRunner<'_, '_>,
) -> Result<Vec<BreakEven>, SearchFailure> {
    let Some(range) = range else { return Ok(Vec::new()) };
    let end = |index: usize| {
        let variant = &variants[index];
        let title = grid.cells.get(index).map_or(&variant.name, |cell| &cell.title);
        End { variant, survey: &surveys[index], title }
    };
    (0..variants.len() / 2).map(|pair| break_even::find(range, [end(2 * pair), end(2 * pair + 1)], runner)).collect()
}

fn summarize(
    inputs: &[VariantRuns<'_>],
    surveys: &[VariantSurvey],
    risk: Option<&RiskOptions>,
    runner: &BatchRunner<'_, '_>,
) -> Result<Vec<VariantResult>, SearchFailure> {
    let stop = runner.stop_flag();
    let mut rows: Vec<VariantResult> =
        runner.map_parallel(inputs, |runs| runs.summarize(stop)).into_iter().collect::<Result<_, _>>()?;
    for ((row, survey), input) in rows.iter_mut().zip(surveys).zip(inputs) {
        survey.decide(row, &input.variant.plan, runner)?;
        if let Some(options) = risk {
            risk::add_single_faults(input.variant, &survey.caveats, row, options, runner)?;
        }
    }
    Ok(rows)
}

/// `fired` are the faults that fired in any variant.
fn group_runs<'a>(
    variants: &'a [Variant],
    cells: &'a [Cell],
    all_runs: &'a [Vec<RunMetrics>],
    fired: &'a VecSet<&'a str>,
) -> Vec<VariantRuns<'a>> {
    let any_upgrades = variants.iter().any(|variant| upgrades_nodes(&variant.plan));
    let any_rolls_back = variants.iter().any(|variant| variant.plan.plan.strategy.rolls_back());
    let mut groups = Vec::new();
    for ((variant, grid_cell), runs) in variants.iter().zip(cells).zip(all_runs) {
        groups.push(VariantRuns {
            variant,
            grid_cell,
            runs,
            faults_fired_in_any_variant: fired,
            skips_upgrade: any_upgrades && variant.plan.plan.strategy.entry.target == TargetVersionUse::Ignored,
            any_rolls_back,
        });
    }
    groups
}

fn with_variants<'a>(rows: &'a [VariantResult], inputs: &[VariantRuns<'a>]) -> Vec<(&'a VariantResult, &'a Variant)> {
    let variant_of = |row| inputs.iter().find(|input| input.is_same_variant_as(row)).map(|input| input.variant);
    rows.iter().filter_map(|row| Some((row, variant_of(row)?))).collect_vec()
}

/// The caveats of the top-ranked variant. They also name the guesses that were replaced for another variant's sake.
fn best_caveats(
    scenario: &Scenario,
    row: &VariantResult,
    survey: &VariantSurvey,
    review: &AssumptionReview,
    runner: &BatchRunner<'_, '_>,
) -> Result<Caveats, SearchFailure> {
    if !review.blames_capacity() {
        return Ok(survey.caveats.clone());
    }
    let trial = Trial::Cases(survey.cases_per_assumption);
    let searched = Trial::Cases(row.search_runs);
    let monitor = Monitor::new(runner);
    let inquiry = Inquiry {
        original: scenario,
        effective: scenario,
        review,
        waive: None,
        searched,
        trial,
        is_cheap: false,
        monitor,
    };
    catch_enumerated_failure(|| inquiry.caveats(&mut row.table.clone()))
}

/// The versions before and after the upgrade, if all variants have those of `scenario`.
fn common_versions(scenario: &Scenario, variants: &[Variant]) -> Option<(Version, Version)> {
    let versions = |it: &Scenario| (it.spec.control_plane.from, it.spec.control_plane.to);
    Some(versions(scenario)).filter(|first| variants.iter().all(|it| versions(&it.plan) == *first))
}

fn digest_of_runs(rows: &[VariantResult]) -> String {
    let mut digest = blake3::Hasher::new();
    for run in rows.iter().flat_map(|row| &row.runs) {
        digest.update(run.digest.as_bytes());
    }
    digest.finalize().to_hex()[..32].to_owned()
}

/// Simulates each variant on seeds 1 to `seeds`. If one passes them but a default `run` would not, continues for all
/// variants up to the seed that shows it. Returns the number of seeds with the runs.
fn simulate_until_run_agrees(
    variants: &[Variant],
    surveys: &[VariantSurvey],
    seeds: Option<u64>,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<(u64, Vec<Vec<RunMetrics>>), SearchFailure> {
    let costs = variants.iter().zip(surveys).map(|(variant, survey)| (&variant.plan, survey.events));
    let seeds = seeds.unwrap_or_else(|| cases::affordable_seeds(costs));
    let mut all_runs = simulate_variants_on_seeds(variants, &Vec::from_iter(1..=seeds), runner)?;
    let mut last = seeds;
    for (found, _) in surveys.iter().zip(&all_runs).filter(|(_, runs)| runs.iter().all(|run| run.holds)) {
        last = last.max(found.first_failure.unwrap_or(last));
    }
    let more = simulate_variants_on_seeds(variants, &Vec::from_iter(seeds + 1..=last), runner)?;
    all_runs.iter_mut().zip(more).for_each(|(runs, more)| runs.extend(more));
    Ok((last, all_runs))
}

fn upgrades_nodes(scenario: &Scenario) -> bool {
    let plane = &scenario.spec.control_plane;
    let has_work = plane.from != plane.to || scenario.plan.strategy.rolls_node_image(plane);
    has_work && scenario.plan.strategy.entry.target != TargetVersionUse::Ignored
}

/// Simulates one shard's seeds of all variants and stores the results, from which [`compare_seeds`] can continue.
/// Returns the number of runs.
///
/// # Errors
/// If a run could not finish.
pub(crate) fn run_shard(
    variants: &[Variant],
    seeds: u64,
    part: Shard,
    exec: &mut ExecOptions<'_>,
) -> Result<u64, SearchFailure> {
    let own = (1..=seeds).filter(|seed| part.owns_seed(*seed)).collect_vec();
    let mut runner = BatchRunner::new(exec)?;
    let variants = Surveyed::new(variants, None, &runner)?.variants;
    let all_runs = simulate_variants_on_seeds(&variants, &own, &mut runner)?;
    Ok(all_runs.iter().map(|runs| runs.len() as u64).sum())
}

struct PendingRun {
    variant_index: usize,
    seed: u64,
    /// The name under which the run's result is stored, such as `2/17` for seed 17 of the second variant.
    storage_key: String,
    stored_result: Option<RunMetrics>,
}

/// Simulates each variant on these seeds and stores the results. Runs that are already stored are not repeated.
fn simulate_variants_on_seeds(
    variants: &[Variant],
    seeds: &[u64],
    runner: &mut BatchRunner<'_, '_>,
) -> Result<Vec<Vec<RunMetrics>>, SearchFailure> {
    let stop = runner.stop_flag();
    let total = (seeds.len() * variants.len()) as u64;
    let stage = SearchStage::Variants(variants.len());
    let mut all_runs: Vec<Vec<RunMetrics>> = vec![Vec::new(); variants.len()];
    let cases = variants.iter().map(|variant| Cases::new(&variant.plan)).collect_vec();
    for round in seeds.chunks(SEEDS_BETWEEN_PROGRESS_SAVES) {
        runner.report_progress(&stage, all_runs.iter().map(|runs| runs.len() as u64).sum(), total);
        let job = |(variant_index, seed): (usize, u64)| {
            let storage_key = format!("{}/{seed}", variant_index + 1);
            PendingRun { variant_index, seed, stored_result: runner.stored_variant_run(&storage_key), storage_key }
        };
        let due = (0..variants.len()).flat_map(|variant| round.iter().map(move |seed| (variant, *seed)));
        let jobs = due.map(job).collect_vec();
        let runs = runner.map_parallel(&jobs, |job| match &job.stored_result {
            Some(run) => Ok(run.clone()),
            None => cases[job.variant_index].worst(job.seed, stop).map(RunMetrics::of_case),
        });
        for (job, run) in jobs.iter().zip(runs) {
            let run = run.map_err(|it| variants[job.variant_index].blame(it))?;
            runner.store_variant_run(&job.storage_key, &run)?;
            all_runs[job.variant_index].push(run);
        }
    }
    Ok(all_runs)
}
