//! How far a variant's duration depends on estimates.

use std::sync::atomic::AtomicBool;

use serde::Serialize;

use crate::scenario::guesses::estimates::End;
use crate::scenario::loading::load::Scenario;
use crate::search::options::ENUMERATED_SEED;
use crate::search::runs::batch::{SearchFailure, run_seed_with_detail};
use crate::search::runs::cases::none_if_unhealthy;
use crate::search::runs::metrics::{RunMetrics, nanos_to_seconds};
use crate::search::sensitivity::estimates;
use crate::sim::drivers::complete::OutcomeDetailLevel;

/// The shortest and the longest upgrade, in seconds, of all seeds and of each estimate at either end of its range.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct DurationRange {
    pub(crate) low: f64,
    /// Infinite, and `null` in JSON, if the upgrade does not complete at the slower end of an estimate.
    pub(crate) high: f64,
}

impl DurationRange {
    /// `None` if the scenario leaves no time to an estimate, or none of its `runs` completes.
    pub(super) fn find(
        scenario: &Scenario,
        runs: &[RunMetrics],
        stop: &AtomicBool,
    ) -> Result<Option<DurationRange>, SearchFailure> {
        let estimates = estimates::all(scenario);
        if estimates.is_empty() || !runs.iter().any(RunMetrics::is_completed) {
            return Ok(None);
        }
        let mut range = DurationRange { low: f64::INFINITY, high: 0.0 };
        for nanos in runs.iter().filter_map(|run| run.duration) {
            range.include(nanos_to_seconds(nanos));
        }
        for estimate in estimates {
            let run = run_seed_with_detail(&estimate.scenario, ENUMERATED_SEED, OutcomeDetailLevel::Totals, stop);
            let Some(outcome) = none_if_unhealthy(run)? else { continue };
            match (RunMetrics::of(&outcome).duration, estimate.end) {
                (Some(nanos), End::Faster | End::Slower) => range.include(nanos_to_seconds(nanos)),
                (None, End::Slower) => range.include(f64::INFINITY),
                (None, End::Faster) => {}
            }
        }
        Ok(Some(range))
    }

    const fn include(&mut self, seconds: f64) {
        self.low = self.low.min(seconds);
        self.high = self.high.max(seconds);
    }
}
