//! Finds the value of a varied key at which the verdict changes.

use serde::Serialize;

use super::Variant;
use super::surveys::VariantSurvey;
use crate::advise::bisection::{self, Interval, REJECTED, RangeLimit, Sample, Setting};
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::grid::range::{KeyRange, RangeUnit};
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{BatchRunner, NoJournal, SearchFailure};
use crate::search::runs::cases::{Cases, none_if_unhealthy};
use crate::search::runs::progress::SearchStage;
use crate::sim::result::outcome::{LIMIT, Verdict};

/// The range is first screened in this many parts, so that a verdict that is not monotonic can show. An estimate.
const PARTS: u64 = 4;
/// A duration is found to one second, or to one part in this many.
const RESOLUTION: u32 = 50;
/// From this many seconds on, only whole minutes are tried.
const HOUR: u32 = 3600;
const MINUTE: u32 = 60;

/// How the verdict depends on the value of a key, as far as the tried values show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum BreakEvenShape {
    /// The plan holds from one value up to the end of the range.
    HoldsFrom,
    /// The plan holds from the start of the range up to one value.
    HoldsUpTo,
    /// Both ends hold, and so does every value that was tried.
    AlwaysHolds,
    /// Neither end holds, nor does any value that was tried.
    NeverHolds,
    /// The verdict changes more than once.
    NotMonotonic,
}

/// Where the verdict changes within the range of one key.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BreakEven {
    /// The scenario key.
    pub path: String,
    /// The name of the variant without that key. `None` if nothing else is varied.
    pub variant: Option<String>,
    /// That variant in words.
    #[serde(skip)]
    pub(crate) title: Option<String>,
    /// The unit of all values.
    pub unit: RangeUnit,
    /// The lowest and the highest value of the range.
    pub range: [u32; 2],
    /// How the verdict depends on the value.
    pub shape: BreakEvenShape,
    /// The last value that holds, if the verdict changes once. The nearest value that fails is in `holds`.
    pub value: Option<u32>,
    /// The intervals that hold if the assumed values are right, lowest first.
    pub holds: Vec<Interval>,
    /// The worst verdict of `rollproof run` at the ends of those intervals. It is `undecided` if one has a gap or an
    /// open assumption, and `refuted` if there is none.
    pub verdict: Verdict,
    /// Every value that was simulated, lowest first.
    pub tried: Vec<u32>,
}

/// One end of a range, with the results of its `run`.
pub(super) struct End<'a> {
    pub(super) variant: &'a Variant,
    pub(super) survey: &'a VariantSurvey,
    pub(super) title: &'a str,
}

pub(super) fn find(
    range: &KeyRange,
    ends: [End<'_>; 2],
    runner: &BatchRunner<'_, '_>,
) -> Result<BreakEven, SearchFailure> {
    let plan = &ends[0].variant.plan;
    let mut values =
        KeyValues { range, plan, runner, seeds: VecSet::from([1]), verdicts: VecMap::new(), misleads: false };
    let mut samples = Vec::new();
    for (value, end) in range.ends.into_iter().zip(&ends) {
        samples.push(values.learn(value, &end.variant.plan, end.survey)?);
    }
    for value in inner_values(range).into_iter().rev() {
        samples.splice(1..1, values.screen(value)?);
    }
    bisection::settle(&mut samples, &mut values)?;
    let holds = bisection::intervals(&samples);
    let (shape, value) = shape_of(&holds);
    let mut verdicts = holds.iter().flat_map(|it| [it.min, it.max]).map(|end| values.verdicts.get(&end));
    let is_decided = verdicts.all(|verdict| verdict == Some(&Verdict::Holds));
    let verdict = match (holds.is_empty(), is_decided) {
        (true, _) => Verdict::Refuted,
        (false, true) => Verdict::Holds,
        (false, false) => Verdict::Undecided,
    };
    let without_key = |name: &str| name.rsplit_once(", ").map(|(rest, _)| rest.to_owned());
    Ok(BreakEven {
        path: range.path.clone(),
        variant: without_key(&ends[0].variant.name),
        title: without_key(ends[0].title),
        unit: range.unit,
        range: range.ends,
        shape,
        value,
        holds,
        verdict,
        tried: samples.iter().map(|sample| sample.min).collect_vec(),
    })
}

fn inner_values(range: &KeyRange) -> Vec<u32> {
    let [low, high] = range.ends;
    let at = |part: u64| rounded(range.unit, low + (u64::from(high - low) * part / PARTS) as u32);
    // Zero often turns a limit off, so it says nothing about the values above it.
    let values = (1..PARTS).map(at).chain([1]);
    Vec::from_iter(values.filter(|value| low < *value && *value < high).collect_set())
}

fn rounded(unit: RangeUnit, value: u32) -> u32 {
    match unit {
        RangeUnit::Seconds if value >= HOUR => (value + MINUTE / 2) / MINUTE * MINUTE,
        RangeUnit::Seconds | RangeUnit::Count | RangeUnit::Percent => value,
    }
}

fn shape_of(holds: &[Interval]) -> (BreakEvenShape, Option<u32>) {
    match holds {
        [] => (BreakEvenShape::NeverHolds, None),
        [Interval { below: None, above: None, .. }] => (BreakEvenShape::AlwaysHolds, None),
        [Interval { above: None, min, .. }] => (BreakEvenShape::HoldsFrom, Some(*min)),
        [Interval { below: None, max, .. }] => (BreakEvenShape::HoldsUpTo, Some(*max)),
        [_, ..] => (BreakEvenShape::NotMonotonic, None),
    }
}

/// The values of the key in one variant.
struct KeyValues<'a, 'r, 'w> {
    range: &'a KeyRange,
    plan: &'a Scenario,
    runner: &'a BatchRunner<'r, 'w>,
    /// The cases of a screening: the first, and those that were the worst for some value.
    seeds: VecSet<u64>,
    /// The verdict of `run` for each confirmed value.
    verdicts: VecMap<u32, Verdict>,
    /// Whether a screening can differ from `run` even with its worst cases, so that each value needs all runs.
    misleads: bool,
}

impl KeyValues<'_, '_, '_> {
    fn scenario(&self, value: u32) -> Result<Scenario, RangeLimit> {
        self.plan.with_settings(&[self.range.assignment(value)]).map_err(|error| {
            let problem = error.records().into_iter().next().map(|record| record.message).unwrap_or_default();
            RangeLimit { value, cause: REJECTED, problem }
        })
    }

    fn passes_screening(&self, scenario: &Scenario) -> Result<bool, SearchFailure> {
        let seeds = self.seeds.iter().copied().collect_vec();
        Cases::new(&scenario.for_search()).passes(&seeds, self.runner)
    }

    fn search(&mut self, value: u32) -> Result<Sample, SearchFailure> {
        let scenario = match self.scenario(value) {
            Ok(scenario) => scenario,
            Err(rejected) => return Ok(Sample::new(value, Some(rejected), true)),
        };
        self.runner.report_progress(&SearchStage::BreakEven, self.verdicts.len() as u64, 0);
        match none_if_unhealthy(VariantSurvey::take(&scenario, None, &NoJournal, self.runner))? {
            Some((survey, _)) => self.learn(value, &scenario, &survey),
            None => {
                let problem = "the cluster does not become healthy before the upgrade".to_owned();
                Ok(Sample::new(value, Some(RangeLimit { value, cause: REJECTED, problem }), true))
            }
        }
    }

    fn learn(&mut self, value: u32, scenario: &Scenario, survey: &VariantSurvey) -> Result<Sample, SearchFailure> {
        let failure = survey.failure(scenario).map(|(cause, problem)| RangeLimit { value, cause, problem });
        self.verdicts.insert(value, survey.verdict(scenario));
        if failure.is_some() {
            self.seeds.extend(survey.worst_seeds());
        }
        self.misleads |= self.passes_screening(scenario)? != failure.is_none();
        Ok(Sample::new(value, failure, true))
    }
}

impl Setting for KeyValues<'_, '_, '_> {
    fn between(&self, low: u32, high: u32) -> Option<u32> {
        let close = match self.range.unit {
            RangeUnit::Seconds => (low / RESOLUTION).max(1),
            RangeUnit::Count | RangeUnit::Percent => 1,
        };
        let middle = rounded(self.range.unit, low.midpoint(high));
        (high - low > close && low < middle && middle < high).then_some(middle)
    }

    fn screen(&mut self, value: u32) -> Result<Option<Sample>, SearchFailure> {
        let Some(scenario) = self.scenario(value).ok().filter(|_| !self.misleads) else {
            return self.search(value).map(Some);
        };
        // Only a confirmed failure is reported, so this one needs no cause.
        let failure = RangeLimit { value, cause: LIMIT, problem: String::new() };
        Ok(Some(Sample::new(value, (!self.passes_screening(&scenario)?).then_some(failure), false)))
    }

    fn confirm(&mut self, sample: &mut Sample) -> Result<bool, SearchFailure> {
        *sample = self.search(sample.min)?;
        Ok(true)
    }
}
