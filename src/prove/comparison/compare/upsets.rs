//! Finds the estimates whose other end gives a comparison another winner, or make a variant miss its window.

use serde::Serialize;

use super::{Variant, VariantResult};
use crate::base::Collect;
use crate::prove::runs::batch::{BatchRunner, SearchFailure, catch_enumerated_failure, run_seed_with_detail};
use crate::prove::runs::cases::{MIN_CASES, none_if_unhealthy};
use crate::prove::runs::drawn::RunMetrics;
use crate::prove::sensitivity::{Trial, estimates};
use crate::scenario::Scenario;
use crate::scenario::guesses::{End, Estimate};
use crate::sim::outcome::DURATION;
use crate::sim::{OutcomeDetailLevel, RunOptions};

/// The most variants that are tried against the winner. An estimate of how many can be close to it.
const MAX_RIVALS: usize = 3;

/// A plausible value of an estimate, with which the answer of a comparison changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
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

/// The ranking criteria that a run has, the most important first. Less is better.
type Score = (bool, bool, u64, Option<u64>, Option<u64>);

fn score(run: &RunMetrics) -> Score {
    (!run.holds, !run.is_completed(), run.exposed, run.rollback.map(|way| way.nanos), run.duration)
}

/// `ranked` starts with the winner.
pub(super) fn find(
    ranked: &[(&VariantResult, &Variant)],
    runner: &BatchRunner<'_, '_>,
) -> Result<Vec<Upset>, SearchFailure> {
    let Some(((best, winner), others)) = ranked.split_first() else { return Ok(Vec::new()) };
    let own = estimates::all(&winner.plan);
    let mut upsets: Vec<Upset> = Vec::new();
    for (row, rival) in others.iter().filter(|(row, _)| loses_on_timing(row, best)).take(MAX_RIVALS) {
        let theirs = estimates::all(&rival.plan);
        let only_theirs = theirs.iter().filter(|estimate| counterpart(&own, estimate).is_none());
        for estimate in own.iter().chain(only_theirs) {
            let first = counterpart(&own, estimate).unwrap_or(&winner.plan);
            let second = counterpart(&theirs, estimate).unwrap_or(&rival.plan);
            if upsets.iter().all(|known| known.key != estimate.key) && beats(second, first, runner)? {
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

/// Whether nothing but its times puts `row` behind `best`.
fn loses_on_timing(row: &VariantResult, best: &VariantResult) -> bool {
    let is_only_late = row.violations.keys().all(|name| name == DURATION) && row.shortfalls.is_empty();
    let is_behind =
        row.runs.iter().zip(&best.runs).take(MIN_CASES as usize).any(|(own, other)| score(own) > score(other));
    row.is_comparable() && is_only_late && is_behind && !row.has_flaws()
}

fn counterpart<'e>(all: &'e [Estimate], estimate: &Estimate) -> Option<&'e Scenario> {
    let same = all.iter().find(|other| other.key == estimate.key && other.end == estimate.end);
    same.map(|other| &other.scenario)
}

/// Whether `rival` holds, and is better than `winner`, on each of a few seeds.
fn beats(rival: &Scenario, winner: &Scenario, runner: &BatchRunner<'_, '_>) -> Result<bool, SearchFailure> {
    let stop = runner.stop_flag();
    for seed in 1..=MIN_CASES {
        let simulate = |scenario: &&Scenario| {
            let outcome = none_if_unhealthy(run_seed_with_detail(scenario, seed, OutcomeDetailLevel::Totals, stop))?;
            Ok(outcome.as_ref().map(RunMetrics::of))
        };
        let runs =
            runner.map_parallel(&[rival, winner], simulate).into_iter().collect::<Result<Vec<_>, SearchFailure>>()?;
        let [one, other] = &runs.into_iter().flatten().collect_vec()[..] else { return Ok(false) };
        if !one.holds || score(one) >= score(other) {
            return Ok(false);
        }
    }
    Ok(true)
}
