//! The runs in which another value of a guess is tested.

use std::ops::RangeInclusive;

use crate::scenario::loading::load::Scenario;
use crate::search::runs::cases::{Cases, FIRST_ROUND_END, SECOND_ROUND_END, SECOND_ROUND_START};
use crate::search::table::MEASURED_CASES;
use crate::sim::drivers::complete::{self, FinishedRun, OutcomeDetailLevel};
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::{RunError, RunOptions};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trial {
    /// This seed, without unfavorable conditions.
    Seed(u64),
    /// The first so many [cases](Cases), which may be none.
    Cases(u64),
    /// The cases from the first of these seeds to the second.
    Between(u64, u64),
}

impl Trial {
    pub(super) fn at_most(self, runs: u64) -> Trial {
        if let Trial::Cases(count) = self { Trial::Cases(count.min(runs)) } else { self }
    }

    /// Each condition once, which is enough for a remark that cannot change the verdict.
    pub(in crate::search) fn for_remark(self) -> Trial {
        self.at_most(FIRST_ROUND_END)
    }

    /// The cases after this trial's, among the `searched` ones, for a guess that moves pods. If the verdict `is_open`
    /// anyway, the second round of conditions finds most of what is still to ask.
    pub(super) fn extended(self, searched: u64, is_open: bool) -> Trial {
        let (first, last) = match is_open {
            true => (SECOND_ROUND_START, SECOND_ROUND_END),
            false => (1, MEASURED_CASES),
        };
        Trial::Between(first.max(self.seeds().end() + 1), last.min(searched))
    }

    /// The cases after this trial's, among the `searched` ones, that have each remaining condition once.
    pub(super) fn rest_of_first_round(self, searched: u64) -> Trial {
        match self {
            Trial::Cases(last) | Trial::Between(_, last) => Trial::Between(last + 1, FIRST_ROUND_END.min(searched)),
            Trial::Seed(_) => Trial::Cases(0),
        }
    }

    pub(super) const fn seeds(self) -> RangeInclusive<u64> {
        match self {
            Trial::Seed(seed) => seed..=seed,
            Trial::Cases(count) => 1..=count,
            Trial::Between(first, last) => first..=last,
        }
    }

    pub(super) fn cases(self, scenario: &Scenario) -> Option<Cases<'_>> {
        (!matches!(self, Trial::Seed(_))).then(|| Cases::new(scenario))
    }

    /// Passes each run that can be simulated to `is_enough`, and returns whether that has ended the trial.
    pub(super) fn run_until(
        self,
        scenario: &Scenario,
        options: RunOptions<'_>,
        is_enough: &mut dyn FnMut(&Scenario, Outcome) -> bool,
    ) -> Result<bool, RunError> {
        let cases = self.cases(scenario);
        for seed in self.seeds() {
            let scenario = cases.as_ref().map_or(scenario, |cases| cases.scenario(seed));
            if run_if_simulable(scenario, seed, options)?.is_some_and(|run| is_enough(scenario, run.outcome)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Simulates a variant of the user's scenario. Returns `None` if its cluster never becomes healthy or a simulator
/// self-check fails, so that the verdict on the user's own scenario is kept. Fails only on cancellation.
pub(super) fn run_if_simulable(
    scenario: &Scenario,
    seed: u64,
    run_options: RunOptions<'_>,
) -> Result<Option<FinishedRun>, RunError> {
    match complete::run_with_detail_level(OutcomeDetailLevel::Findings, scenario, seed, run_options) {
        Ok(finished) => Ok(Some(finished)),
        Err(stopped @ RunError::Stopped { .. }) => Err(stopped),
        Err(RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_) | RunError::Broken { .. }) => {
            Ok(None)
        }
    }
}
