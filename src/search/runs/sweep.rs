//! Histograms of the results of many runs, for charts of their distributions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::sim::result::outcome::{Outcome, UpgradeResult};

/// Histograms of the results of many runs. Runs are counted by value, so the size does not grow with their number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct SeedHistograms {
    /// Histogram of runs by their number of lost requests, rounded down to three significant digits.
    pub lost: BTreeMap<u64, u64>,
    /// Histogram of completed upgrades by their duration in whole seconds, rounded up.
    pub seconds: BTreeMap<u64, u64>,
    /// Histogram of the runs that lost a request, by the time of the first loss in whole seconds, rounded up.
    pub first_lost: BTreeMap<u64, u64>,
}

/// The values that one run adds to the histograms of a [`SeedHistograms`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HistogramSample {
    lost: u64,
    seconds: Option<u64>,
    first_lost: Option<u64>,
}

impl HistogramSample {
    /// Extracts the values that a run adds to the histograms: lost requests, duration and time of the first loss.
    pub(crate) fn of(outcome: &Outcome) -> HistogramSample {
        let whole = |seconds: f64| libm::ceil(seconds.max(0.0)) as u64;
        let completed = outcome.upgrade.result == UpgradeResult::Completed;
        HistogramSample {
            lost: three_significant_digits(outcome.requests.lost),
            seconds: completed.then(|| whole(outcome.upgrade.seconds)),
            first_lost: outcome.requests.first_lost_s.map(whole),
        }
    }

    /// Drops the duration, for a run that was cut short before its upgrade ended.
    pub(super) fn without_duration(self) -> HistogramSample {
        HistogramSample { seconds: None, ..self }
    }
}

fn three_significant_digits(value: u64) -> u64 {
    let mut scale = 1;
    while value / scale > 999 {
        scale *= 10;
    }
    value / scale * scale
}

impl SeedHistograms {
    /// Adds one run to the histograms.
    pub(crate) fn add(&mut self, point: HistogramSample) {
        *self.lost.entry(point.lost).or_default() += 1;
        for (counts, value) in [(&mut self.seconds, point.seconds), (&mut self.first_lost, point.first_lost)] {
            if let Some(value) = value {
                *counts.entry(value).or_default() += 1;
            }
        }
    }
    /// Adds the counts of another set of histograms.
    pub(crate) fn add_sweep(&mut self, other: &SeedHistograms) {
        let mine = [&mut self.lost, &mut self.seconds, &mut self.first_lost];
        for (mine, theirs) in mine.into_iter().zip([&other.lost, &other.seconds, &other.first_lost]) {
            for (value, count) in theirs {
                let sum = mine.entry(*value).or_default();
                // Use saturating addition, because the counts may come from a hand-edited file.
                *sum = sum.saturating_add(*count);
            }
        }
    }
    /// The number of simulation runs in the histograms.
    pub(crate) fn runs(&self) -> u64 {
        self.lost.values().fold(0, |sum, count| sum.saturating_add(*count))
    }
    /// The number of runs that lost a request.
    pub(crate) fn losing(&self) -> u64 {
        self.runs().saturating_sub(self.lost.get(&0).copied().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_histograms_equal_one_histogram_of_all_runs() {
        let point =
            |lost, first_lost| HistogramSample { lost: three_significant_digits(lost), seconds: Some(60), first_lost };
        let points = [point(0, None), point(7, Some(12)), point(123_456, Some(12)), point(0, None)];
        let mut all = SeedHistograms::default();
        points.iter().for_each(|point| all.add(*point));
        assert_eq!((all.runs(), all.losing()), (4, 2));
        assert_eq!(all.lost, BTreeMap::from([(0, 2), (7, 1), (123_000, 1)]));
        assert_eq!((&all.seconds, &all.first_lost), (&BTreeMap::from([(60, 4)]), &BTreeMap::from([(12, 2)])));
        let (mut first, mut second) = (SeedHistograms::default(), SeedHistograms::default());
        points[..1].iter().for_each(|point| first.add(*point));
        points[1..].iter().for_each(|point| second.add(*point));
        first.add_sweep(&second);
        assert_eq!(first, all);
    }
}
