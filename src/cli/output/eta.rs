//! Estimates a long command's remaining time from its rate of progress so far.

use std::collections::VecDeque;
use std::time::Duration;

/// The remaining time is estimated only from a period of at least this length.
const MIN_TIME_FOR_ETA: Duration = Duration::from_secs(3);
/// The remaining time is estimated only from at least this many completed units of work, such as simulation runs.
const MIN_DONE_COUNT_FOR_ETA: u64 = 16;

/// Estimates a task's remaining time from how many units of work, such as simulation runs, it has completed over time.
///
/// Only the later half of the elapsed time counts, because early work may be slower, or loaded from saved results.
#[derive(Debug, Default)]
pub(crate) struct EtaEstimator {
    /// Samples of (elapsed time, units of work completed), covering about the later half of the elapsed time.
    samples: VecDeque<(Duration, u64)>,
    latest_sample: (Duration, u64),
}

impl EtaEstimator {
    pub(crate) fn record(&mut self, elapsed: Duration, done: u64) {
        self.latest_sample = (elapsed, done);
        // Store a sample only after the elapsed time has grown by about 1/32, so that a few dozen samples cover any
        // duration.
        if self.samples.back().is_none_or(|(last, _)| elapsed >= *last + *last / 32 + MIN_TIME_FOR_ETA / 32) {
            self.samples.push_back(self.latest_sample);
        }
        while self.samples.get(1).is_some_and(|(next, _)| *next <= elapsed / 2) {
            self.samples.pop_front();
        }
    }

    /// Estimates the time until `total` units of work are done. `None` if there is too little data or no work remains.
    pub(crate) fn time_left(&self, total: u64) -> Option<Duration> {
        let (since, before) = self.samples.front()?;
        let (elapsed, done) = self.latest_sample;
        let (time, items_done) = (elapsed.checked_sub(*since)?, done.checked_sub(*before)?);
        let items_left = total.checked_sub(done)?;
        let has_enough_data = time >= MIN_TIME_FOR_ETA && items_done >= MIN_DONE_COUNT_FOR_ETA && items_left > 0;
        has_enough_data
            .then(|| Duration::from_secs_f64((time.as_secs_f64() * items_left as f64 / items_done as f64).min(1e9)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds `(elapsed seconds, units of work completed)` samples to an `EtaEstimator`, and returns its estimate of the
    /// seconds left.
    fn estimated_seconds_left(samples: impl IntoIterator<Item = (u64, u64)>, total: u64) -> Option<u64> {
        let mut estimator = EtaEstimator::default();
        samples.into_iter().for_each(|(second, done)| estimator.record(Duration::from_secs(second), done));
        estimator.time_left(total).map(|left| left.as_secs())
    }

    #[test]
    fn eta_uses_the_rate_of_the_later_half_of_the_elapsed_time() {
        assert_eq!(estimated_seconds_left((0..=100).map(|second| (second, second * 10)), 2000), Some(100));
        let known_before = |second| if second == 0 { 0 } else { 100_000 + second };
        let after = estimated_seconds_left((0..=100).map(|second| (second, known_before(second))), 100_300);
        assert_eq!(after, Some(200), "progress from an earlier proof must not count toward the rate");
    }

    #[test]
    fn no_eta_with_too_little_data_or_an_unknown_total() {
        assert_eq!(estimated_seconds_left([(0, 0), (1, 1000)], 2000), None);
        assert_eq!(estimated_seconds_left([(0, 0), (100, 3)], 2000), None);
        assert_eq!(estimated_seconds_left([(0, 0), (100, 3000)], 0), None);
        assert_eq!(estimated_seconds_left([(0, 0), (100, 2000)], 2000), None, "finished work has no time estimate");
    }
}
