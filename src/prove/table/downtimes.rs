//! The downtime of each workload over the runs without faults.

use crate::base::{DynSort, Span, VecMap};
use crate::sim::result::downtime::{Downtime, RunDowntime, raise};
use crate::world::ids::AppId;

/// One workload's downtime in many runs.
#[derive(Clone, Debug, Default, PartialEq)]
struct Series {
    /// The values above zero of the runs without an unfavorable condition.
    usual: Vec<Span>,
    worst: Span,
}

impl Series {
    /// The median of `runs` runs, of which those that are not stored had no downtime.
    fn median(&self, runs: usize) -> Span {
        let mut values = self.usual.clone();
        values.dyn_sort();
        let zeros = runs - values.len();
        let at = |rank: usize| rank.checked_sub(zeros).and_then(|index| values.get(index)).copied().unwrap_or_default();
        (at(runs.saturating_sub(1) / 2) + at(runs / 2)) / 2
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Downtimes {
    usual_runs: usize,
    suffered: VecMap<AppId, Series>,
    caused: VecMap<AppId, Series>,
    /// The largest value of [`RunDowntime::overdrawn`] in any run.
    pub(super) overdrawn: VecMap<AppId, Span>,
}

impl Downtimes {
    /// `is_usual` says that the run has no unfavorable condition.
    pub(super) fn add(&mut self, run: &RunDowntime, is_usual: bool) {
        self.usual_runs += usize::from(is_usual);
        for (app, downtime) in &run.overdrawn {
            raise(&mut self.overdrawn, *app, *downtime);
        }
        for (all, run) in [(&mut self.suffered, &run.suffered), (&mut self.caused, &run.caused)] {
            for (app, downtime) in run {
                let series = all.entry(*app).or_default();
                series.usual.extend(is_usual.then_some(*downtime));
                series.worst = series.worst.max(*downtime);
            }
        }
    }

    /// The downtime of the workload's clients. `None` if they had none.
    pub(super) fn suffered(&self, app: AppId) -> Option<Downtime> {
        let series = self.suffered.get(&app)?;
        Some(Downtime { usual: series.median(self.usual_runs).as_secs_f64(), worst: series.worst.as_secs_f64() })
    }

    pub(super) fn usually_caused(&self, app: AppId) -> Span {
        self.caused.get(&app).map_or(Span::ZERO, |series| series.median(self.usual_runs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_without_downtime_count_towards_the_median() {
        let series = Series { usual: [9, 1, 5].map(Span::secs).to_vec(), worst: Span::secs(9) };
        assert_eq!([3, 4, 5, 7].map(|runs| series.median(runs)), [5, 3, 1, 0].map(Span::secs));
    }
}
