//! For the surge and the parallel drains of each node pool, the values with which the advised scenario holds.

use serde::Serialize;

use super::bisection::{self, Interval, REJECTED, RangeLimit, Sample, Setting};
use super::result::Advice;
use crate::base::{Collect, IntOrPercent, VecMap};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::problems::DiagnosedProblem;
use crate::search::diagnosis::wording::describe_problem;
use crate::search::fixes::confirm::SHORT_RUN;
use crate::search::fixes::pace::{Screening, Setup};
use crate::search::fixes::search::{CandidateFixWithResults, FixSearch};
use crate::search::fixes::trials::{MultiSeedResults, NormalAndSlowPodStartResults, ScenarioFixStep};
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::pace::Pace;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::SearchFailure;
use crate::search::runs::progress::SearchStage;
use crate::sim::result::outcome::{LIMIT, Verdict};

/// The budget of all ranges, in the unit of `cases::weight`. An estimate of half a minute of CPU time at most.
const BUDGET: u64 = 40_000_000;
/// The part of that budget for confirming values that are not at an end of a range. An estimate.
const INNER_BUDGET: u64 = 8_000_000;

/// The values of one setting with which the scenario holds, if all other settings are as advised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SettingRange {
    /// The scenario key, such as `strategy.max_surge`.
    pub path: String,
    /// The key's value with the advised changes, such as `3` or `33%`.
    pub value: String,
    /// The number of nodes that the key applies to, which is the highest value that was considered.
    pub nodes: u32,
    /// The intervals that hold, lowest first. Usually there is at most one.
    pub holds: Vec<Interval>,
    /// The lowest value of each sequence of values that fail for the same cause.
    pub fails: Vec<RangeLimit>,
    /// The value above which the first seed's run no longer changes. Null if there is none.
    pub saturates_at: Option<u32>,
    /// The number of values inside the intervals that were simulated on one seed only, or not at all.
    pub unconfirmed: u32,
}

impl SettingRange {
    fn nearest(&self, value: u32) -> Option<u32> {
        let candidates = self.holds.iter().map(|interval| value.clamp(interval.min, interval.max));
        candidates.min_by_key(|candidate| candidate.abs_diff(value))
    }

    fn new(pace: &Pace, samples: &[Sample]) -> SettingRange {
        let holds = bisection::intervals(samples);
        let causes = samples.chunk_by(|one, other| cause_of(one) == cause_of(other));
        let fails = causes.filter_map(|alike| alike[0].failure.clone()).collect_vec();
        let confirmed = samples.iter().filter(|it| it.is_confirmed && it.holds());
        let confirmed: u32 = confirmed.map(|it| it.max - it.min + 1).sum();
        let unconfirmed = holds.iter().map(|it| it.max - it.min + 1).sum::<u32>() - confirmed;
        let saturates_at = samples.last().filter(|it| it.min < it.max && !it.digest.is_empty()).map(|it| it.min);
        let value = pace.stated.to_string();
        SettingRange { path: pace.path(), value, nodes: pace.nodes, holds, fails, saturates_at, unconfirmed }
    }
}

fn cause_of(sample: &Sample) -> Option<&'static str> {
    sample.failure.as_ref().map(|failure| failure.cause)
}

/// The values of one pace, with all other settings as advised.
struct PaceValues<'a, 'p, 'w> {
    search: &'a FixSearch<'p, 'w>,
    setup: &'a Setup<'a>,
    pace: &'a Pace,
    /// A value that has been confirmed already.
    known: Option<u32>,
}

impl PaceValues<'_, '_, '_> {
    /// Confirms the ends of each interval, and then other values while `inner_runs` last.
    fn confirm_all(&mut self, samples: &mut Vec<Sample>, inner_runs: &mut u64) -> Result<(), SearchFailure> {
        loop {
            bisection::settle(samples, self)?;
            let inner = samples.iter_mut().find(|sample| !sample.is_confirmed);
            let left = inner_runs.checked_sub(self.search.trial_runner.runs_per_search());
            let Some((sample, left)) = inner.zip(left) else { return Ok(()) };
            *inner_runs = left;
            if !self.confirm(sample)? {
                return Ok(());
            }
        }
    }
}

impl Setting for PaceValues<'_, '_, '_> {
    fn screen(&mut self, value: u32) -> Result<Option<Sample>, SearchFailure> {
        self.search.sample_at(self.setup, self.pace, value)
    }

    fn confirm(&mut self, sample: &mut Sample) -> Result<bool, SearchFailure> {
        if self.search.is_out_of_time() {
            return Ok(false);
        }
        for value in [sample.min, sample.max].into_iter().filter(|value| Some(*value) != self.known) {
            if sample.holds() {
                let results = self.search.confirm(&self.setup.with(self.pace.change(value)))?;
                sample.failure = self.search.worst_problem(value, &results);
            }
        }
        sample.is_confirmed = true;
        Ok(true)
    }
}

impl Scenario {
    /// Whether a window or a quota bounds the number of nodes at a time.
    pub(crate) fn limits_pace(&self) -> bool {
        self.criteria.max_duration.is_some() || self.spec.quota.is_some()
    }
}

impl FixSearch<'_, '_> {
    /// Whether ranges can be right, and are worth their runs.
    fn needs_ranges(&self, advice: &Advice) -> bool {
        let scenario = self.index.scenario;
        // No value holds while a gap keeps the verdict open, whatever its runs show.
        if scenario.gaps.iter().any(|gap| !gap.accepted) {
            return false;
        }
        let changes_pace = |pace: &Pace| advice.changes.iter().any(|change| change.path == pace.path());
        let is_limited = scenario.limits_pace() || self.index.paces().iter().any(changes_pace);
        let is_cheap = self.trial_runner.run_weight() <= SHORT_RUN;
        let states_node_count = !scenario.assumes(Guess::NodeCount);
        match advice.verdict {
            Verdict::Holds => is_limited || is_cheap && states_node_count,
            Verdict::Refuted => advice.fails_only_by_pace(),
            Verdict::Undecided => false,
        }
    }

    /// Adds the range of each pace that `--keep` leaves open.
    pub(super) fn add_ranges(&self, state: &CandidateFixWithResults, advice: &mut Advice) -> Result<(), SearchFailure> {
        let advised = self.trial_runner.scenario_with_steps(&state.steps);
        let Some(advised) = advised.filter(|_| self.needs_ranges(advice)) else { return Ok(()) };
        let setup = Setup { steps: state.steps.clone(), base: &advised, blockers: &VecMap::new() };
        let mut paces = ScenarioIndex::new(&advised).paces();
        paces.retain(|pace| pace.least < pace.nodes && !self.changes_protected_key(&pace.change(pace.value)));
        let weight = self.trial_runner.run_weight();
        self.pace.allow(BUDGET / weight);
        let mut inner_runs = INNER_BUDGET / weight;
        for (index, pace) in paces.iter().enumerate() {
            self.runner.report_progress(&SearchStage::Ranges, index as u64 + 1, 0);
            // The first setting is the one that most users vary, so it may use half of the runs.
            let shares = if index == 0 { 2 } else { (paces.len() - index).max(2) };
            let mut samples = self.sample(&setup, pace, self.pace.runs_left() / shares as u64)?;
            let known =
                (advice.passes_its_runs() && pace.stated == IntOrPercent::Int(pace.value)).then_some(pace.value);
            PaceValues { search: self, setup: &setup, pace, known }.confirm_all(&mut samples, &mut inner_runs)?;
            if samples.last().is_none_or(|last| last.max < pace.nodes) || self.is_out_of_time() {
                advice.unsearched.push(pace.path());
                continue;
            }
            let ran = samples.iter().filter(|sample| !sample.digest.is_empty()).collect_vec();
            let has_no_effect = matches!(ran[..], [only] if only.min == only.max || only.min == 0);
            if !ran.is_empty() && !has_no_effect {
                advice.ranges.push(SettingRange::new(pace, &samples));
            }
        }
        Ok(())
    }

    /// Adds a value from the ranges of a refuted `advice` to `state`, as the fix of its `problems`, and confirms it on
    /// `seeds`. A seed on which the value fails narrows the ranges. `None` if none is left.
    pub(super) fn move_into_range(
        &mut self,
        state: &CandidateFixWithResults,
        problems: &[DiagnosedProblem],
        seeds: &[u64],
        advice: &mut Advice,
    ) -> Result<Option<(CandidateFixWithResults, NormalAndSlowPodStartResults)>, SearchFailure> {
        for _ in 0..=self.retries {
            let Some(change) = self.nearest_in_range(state, advice).filter(|_| !problems.is_empty()) else { break };
            let mut steps = state.steps.clone();
            for problem in problems {
                let subject = problem.subject.clone();
                self.original_problems.entry(subject.clone()).or_insert_with(|| problem.clone());
                steps.push(ScenarioFixStep { changes: vec![change.clone()], is_standard_practice: false, subject });
            }
            let Some(moved) = self.evaluate_candidate(steps, &VecMap::new())? else { break };
            let (confirmed, _) = self.confirm_on_unused_seeds(&moved, seeds, false)?;
            let Some(&(seed, _)) = confirmed.normal_start.failing_seeds.first() else {
                return Ok(Some((moved, confirmed)));
            };
            self.seeds.push(seed);
            advice.ranges.clear();
            advice.unsearched.clear();
            self.add_ranges(state, advice)?;
        }
        let unconfirmed = advice.ranges.extract_if(.., |range| !range.holds.is_empty());
        advice.unsearched.extend(unconfirmed.map(|range| range.path));
        Ok(None)
    }

    /// The value nearest to the user's own, of the first setting that has one that holds.
    fn nearest_in_range(&self, state: &CandidateFixWithResults, advice: &Advice) -> Option<SettingChange> {
        let mut paces = self.index.paces();
        paces.extend(ScenarioIndex::new(&state.scenario).paces());
        advice.ranges.iter().find_map(|range| {
            let own = paces.iter().find(|pace| pace.path() == range.path)?;
            Some(own.change(range.nearest(own.value)?))
        })
    }

    /// Screens the values in ascending order. After `runs` of them, it doubles the value in each step.
    fn sample(&self, setup: &Setup<'_>, pace: &Pace, runs: u64) -> Result<Vec<Sample>, SearchFailure> {
        let mut samples: Vec<Sample> = Vec::new();
        let mut value = pace.least;
        loop {
            let Some(sample) = self.sample_at(setup, pace, value)? else { return Ok(Vec::new()) };
            // A limit that changes no event when it is raised, even to its highest value, is never reached.
            if let Some(last) = samples.last_mut().filter(|last| last.digest == sample.digest)
                && (!sample.digest.is_empty() || value > pace.value)
                && self.sample_at(setup, pace, pace.nodes)?.is_some_and(|top| top.digest == sample.digest)
            {
                last.max = pace.nodes;
                return Ok(samples);
            }
            samples.push(sample);
            if value == pace.nodes {
                return Ok(samples);
            }
            let next = if samples.len() as u64 >= runs { (2 * value).max(1) } else { value + 1 };
            value = next.min(if value < pace.value { pace.value } else { pace.nodes });
        }
    }

    /// `None` if the budget or the time has run out.
    fn sample_at(&self, setup: &Setup<'_>, pace: &Pace, value: u32) -> Result<Option<Sample>, SearchFailure> {
        let Some(screening) = self.screen(&setup.with(pace.change(value)))? else { return Ok(None) };
        let (digest, failure) = match screening {
            Screening::Ran(results) => (results.digest.clone(), self.worst_problem(value, &results)),
            Screening::Rejected(problem) => (String::new(), Some(RangeLimit { value, cause: REJECTED, problem })),
        };
        let is_final = failure.is_some();
        Ok(Some(Sample { digest, ..Sample::new(value, failure, is_final) }))
    }

    /// The worst problem of a value's runs. `None` if they hold.
    fn worst_problem(&self, value: u32, results: &MultiSeedResults) -> Option<RangeLimit> {
        results.failing_seeds.first()?;
        let Some(worst) = results.problems.values().min_by_key(|problem| problem.severity) else {
            return Some(RangeLimit { value, cause: LIMIT, problem: "a simulation limit is reached".to_owned() });
        };
        let finding = describe_problem(&self.index, self.index.scenario, worst, None);
        let problem = if finding.has_object() { finding.title() } else { finding.problem };
        Some(RangeLimit { value, cause: finding.cause, problem })
    }
}
