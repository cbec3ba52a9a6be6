//! Finds upsets: estimates whose other plausible extreme changes the winner, or makes a variant miss its window.

use serde::Serialize;

use super::Variant;
use super::row::VariantResult;
use crate::base::Collect;
use crate::compare::ranking::{is_clearly_longer, is_clearly_slower, is_same_contender};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::estimates::{End, Estimate};
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{BatchRunner, SearchFailure, catch_enumerated_failure, run_seed_with_detail};
use crate::search::runs::cases::{Cases, MIN_CASES, none_if_unhealthy};
use crate::search::runs::metrics::{RunMetrics, nanos_to_seconds};
use crate::search::sensitivity::estimates;
use crate::search::sensitivity::trial::Trial;
use crate::sim::drivers::complete::OutcomeDetailLevel;
use crate::sim::simulation::RunOptions;

/// The most variants that are tried against the winner. An estimate of how many can be close to it.
const MAX_RIVALS: usize = 3;
/// The most seeds on which a refuted variant is compared again, once an estimate clears it. An estimate.
const MAX_RETRIED_SEEDS: usize = 20;

/// A plausible value of an estimate, with which the answer of a comparison changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct Upset {
    /// The scenario key that states the real value.
    pub(crate) key: String,
    /// The value, as a clause that follows "if".
    pub(crate) condition: String,
    /// The name of the variant that is then better, or that then misses its window.
    pub(crate) variant: String,
    /// The value that the ranking assumes, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default: Option<String>,
}

impl Upset {
    fn new(estimate: &Estimate, row: &VariantResult) -> Upset {
        Upset {
            key: estimate.key.clone(),
            condition: estimate.phrase.clone(),
            variant: row.name.clone(),
            default: estimate.default.clone(),
        }
    }
}

/// Whether `one` is better than `other` in the ranking criteria that a run has.
fn is_ahead(one: &RunMetrics, other: &RunMetrics) -> bool {
    let score = |run: &RunMetrics, rival: &RunMetrics| {
        let has_more_downtime = is_clearly_longer(run.downtime_s(), rival.downtime_s());
        let durations = run.duration.zip(rival.duration);
        let is_slower =
            durations.is_some_and(|(own, other)| is_clearly_slower(nanos_to_seconds(own), nanos_to_seconds(other)));
        let way_back = run.rollback.map(|way| way.nanos);
        let room = (run.disruption.pending_pods, run.peak_extra_nodes);
        (!run.holds, !run.is_completed(), has_more_downtime, way_back, is_slower, room)
    };
    score(one, other) < score(other, one)
}

/// `ranked` starts with the winner.
pub(super) fn find(
    ranked: &[(&VariantResult, &Variant)],
    runner: &BatchRunner<'_, '_>,
) -> Result<Vec<Upset>, SearchFailure> {
    let Some(((best, winner), others)) = ranked.split_first() else { return Ok(Vec::new()) };
    let of_winner = estimates::all(&winner.plan);
    let mut upsets: Vec<Upset> = Vec::new();
    let mut rivals = others.iter().filter(|(row, _)| may_lose_on_timing(row, best)).collect_vec();
    rivals.dedup_by(|(next, _), (row, _)| is_same_contender(row, next));
    let rivals = rivals.into_iter().map(|(row, rival)| (row, rival, estimates::all(&rival.plan)));
    let rivals = rivals.filter(|(row, _, of_rival)| !row.fails() || of_rival.iter().any(|it| may_clear(it, row)));
    for (row, rival, of_rival) in rivals.take(MAX_RIVALS) {
        let only_of_rival = of_rival.iter().filter(|estimate| counterpart(&of_winner, estimate).is_none());
        for estimate in of_winner.iter().chain(only_of_rival) {
            let first = counterpart(&of_winner, estimate).map_or(&winner.plan, |it| &it.scenario);
            let varied = counterpart(&of_rival, estimate);
            let second = varied.map_or(&rival.plan, |it| &it.scenario);
            if upsets.iter().any(|known| known.key == estimate.key) {
                continue;
            }
            let is_upset = match row.fails() {
                true => varied.is_some_and(|it| may_clear(it, row)) && recovers(second, first, row, runner)?,
                false => beats(second, first, runner)?,
            };
            if is_upset {
                upsets.push(Upset::new(estimate, row));
            }
        }
    }
    Ok(upsets)
}

/// The first estimate at whose slow end the variant called `name` exceeds `objective.max_duration`.
pub(super) fn find_miss(
    ranked: &[(&VariantResult, &Variant)],
    name: Option<&str>,
    runner: &BatchRunner<'_, '_>,
) -> Result<Option<Upset>, SearchFailure> {
    let Some((row, variant)) = ranked.iter().find(|(row, _)| Some(row.name.as_str()) == name) else { return Ok(None) };
    let options = RunOptions::cancellable(runner.stop_flag());
    for estimate in estimates::all(&variant.plan).into_iter().filter(|estimate| estimate.end == End::Slower) {
        if catch_enumerated_failure(|| estimates::misses_window(&estimate, Trial::Cases(MIN_CASES), options))? {
            return Ok(Some(Upset::new(&estimate, row)));
        }
    }
    Ok(None)
}

fn may_lose_on_timing(row: &VariantResult, best: &VariantResult) -> bool {
    let mut pairs = row.runs.iter().zip(&best.runs).take(MIN_CASES as usize);
    let is_behind = row.fails() || pairs.any(|(own, other)| is_ahead(other, own));
    let is_available = row.standing.shortfalls.iter().all(|metric| metric.is_of_requests());
    row.is_comparable() && is_available && is_behind && !row.has_flaws()
}

/// Whether the estimate could remove every finding that refutes `row`.
fn may_clear(estimate: &Estimate, row: &VariantResult) -> bool {
    let mut open = row.findings.iter().filter(|finding| !finding.accepted && finding.severity != Severity::Warning);
    open.all(|finding| estimates::is_in_scope(estimate, finding))
}

fn counterpart<'e>(all: &'e [Estimate], estimate: &Estimate) -> Option<&'e Estimate> {
    all.iter().find(|other| other.key == estimate.key && other.end == estimate.end)
}

/// Whether `rival`, whose `row` was refuted, is better than `winner` in total, and passes a default search. Such a
/// variant has downtime, which varies too much for it to be better on every seed.
fn recovers(
    rival: &Scenario,
    winner: &Scenario,
    row: &VariantResult,
    runner: &BatchRunner<'_, '_>,
) -> Result<bool, SearchFailure> {
    let rivals = Cases::new(rival);
    let winners = Cases::new(winner);
    let mut pairs = Vec::new();
    for seed in 1..=row.runs.len().min(MAX_RETRIED_SEEDS) as u64 {
        match run_both(rivals.scenario(seed), winners.scenario(seed), seed, runner)? {
            Some(pair) if pair[0].holds => pairs.push(pair),
            Some(_) | None => return Ok(false),
        }
    }
    let downtime = |side: usize| pairs.iter().map(|pair| pair[side].downtime_s()).sum::<f64>() / pairs.len() as f64;
    let duration =
        |side: usize| nanos_to_seconds(pairs.iter().filter_map(|pair| pair[side].duration).sum()) / pairs.len() as f64;
    let score = |side: usize| {
        (is_clearly_longer(downtime(side), downtime(1 - side)), is_clearly_slower(duration(side), duration(1 - side)))
    };
    Ok(score(0) < score(1) && rivals.first_failure(0, runner)?.is_none())
}

/// Whether `rival` holds, and is better than `winner`, on each of a few seeds.
fn beats(rival: &Scenario, winner: &Scenario, runner: &BatchRunner<'_, '_>) -> Result<bool, SearchFailure> {
    for seed in 1..=MIN_CASES {
        let Some([one, other]) = run_both(rival, winner, seed, runner)? else { return Ok(false) };
        if !one.holds || !is_ahead(&one, &other) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// `None` if a cluster never becomes healthy.
fn run_both(
    one: &Scenario,
    other: &Scenario,
    seed: u64,
    runner: &BatchRunner<'_, '_>,
) -> Result<Option<[RunMetrics; 2]>, SearchFailure> {
    let stop = runner.stop_flag();
    let simulate = |scenario: &&Scenario| {
        let outcome = none_if_unhealthy(run_seed_with_detail(scenario, seed, OutcomeDetailLevel::Findings, stop))?;
        Ok(outcome.as_ref().map(RunMetrics::of))
    };
    let runs = runner.map_parallel(&[one, other], simulate).into_iter().collect::<Result<Vec<_>, SearchFailure>>()?;
    Ok(runs.into_iter().flatten().collect_vec().try_into().ok())
}
