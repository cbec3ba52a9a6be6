//! Estimates the time left in a stage from its rate of progress so far.

use std::collections::VecDeque;
use std::time::Duration;

/// The age of a stage before which it has no estimate. An estimate.
const MIN_AGE: Duration = Duration::from_secs(3);
/// The fewest finished tasks that give a rate, and the fewest forecasts that must agree. An estimate.
const MIN_SAMPLES: usize = 3;
/// A stage has no estimate before one in this many of its tasks is done, unless it is [`LONG_STAGE`] old. The first
/// tasks are often slower than the rest. Estimates.
const FIRST_SHARE_DIVISOR: u64 = 20;
const LONG_STAGE: Duration = Duration::from_secs(60);
/// Forecasts agree if they differ by at most the stage's whole length divided by this. An estimate.
const TOLERANCE_DIVISOR: u32 = 8;
/// Samples are the stage's age divided by this apart, so that a few dozen cover any duration. An estimate.
const SPACING_DIVISOR: u32 = 32;

/// The recent progress of one stage. All times are ages of the stage.
///
/// Only the later half of its time counts, because early work may be slower, or loaded from saved results.
#[derive(Debug, Default)]
pub(super) struct Eta {
    samples: VecDeque<Sample>,
    total: u64,
}

#[derive(Debug)]
struct Sample {
    at: Duration,
    done: u64,
    /// When the stage ends at the rate that was known then.
    forecast: Option<Duration>,
}

impl Eta {
    pub(super) fn record(&mut self, at: Duration, done: u64, total: u64) {
        self.total = total;
        let is_news = |last: &Sample| done > last.done && at >= last.at + last.at / SPACING_DIVISOR;
        if !self.samples.back().is_none_or(is_news) {
            return;
        }
        while self.samples.get(1).is_some_and(|next| next.at <= at / 2) {
            self.samples.pop_front();
        }
        let forecast = self.forecast(at, done);
        self.samples.push_back(Sample { at, done, forecast });
    }

    fn forecast(&self, at: Duration, done: u64) -> Option<Duration> {
        let first = self.samples.front()?;
        let finished = done.checked_sub(first.done).filter(|finished| *finished >= MIN_SAMPLES as u64)?;
        let remaining = self.total.checked_sub(done)?;
        let task_seconds = at.checked_sub(first.at)?.as_secs_f64() / finished as f64;
        at.checked_add(Duration::try_from_secs_f64(task_seconds * remaining as f64).ok()?)
    }

    /// `None` unless the forecasts of the last quarter of the time agree, and progress has not stalled since.
    pub(super) fn time_left(&self, now: Duration) -> Option<Duration> {
        let last = self.samples.back()?;
        let end = last.forecast.filter(|end| *end > now)?;
        let is_under_way = last.done >= self.total / FIRST_SHARE_DIVISOR || now >= LONG_STAGE;
        let tolerance = end / TOLERANCE_DIVISOR;
        let is_moving = now.saturating_sub(last.at) <= tolerance.min(now / 4);
        let recent = self.samples.iter().filter(|sample| sample.at >= now - now / 4).count();
        let mut compared = self.samples.iter().rev().take(recent.max(MIN_SAMPLES));
        let is_stable = compared.all(|sample| sample.forecast.is_some_and(|other| other.abs_diff(end) <= tolerance));
        (now >= MIN_AGE && is_under_way && is_moving && is_stable).then(|| end - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The estimate at second `now`, if `done` gives the finished tasks at each second.
    fn seconds_left(now: u64, total: u64, done: impl Fn(u64) -> u64) -> Option<u64> {
        let mut eta = Eta::default();
        for second in 0..=now {
            eta.record(Duration::from_secs(second), done(second), total);
        }
        eta.time_left(Duration::from_secs(now)).map(|left| left.as_secs_f64().round() as u64)
    }

    #[test]
    fn a_steady_rate_gives_an_estimate_after_a_few_tasks() {
        assert_eq!(seconds_left(100, 2000, |second| second * 10), Some(100));
        assert_eq!(seconds_left(8, 40, |second| second), Some(32));
    }

    #[test]
    fn work_from_an_earlier_command_does_not_count_toward_the_rate() {
        assert_eq!(seconds_left(100, 100_300, |second| second.min(1) * 100_000 + second), Some(200));
    }

    #[test]
    fn the_first_hundredth_of_a_young_stage_gives_no_estimate() {
        assert_eq!(seconds_left(12, 3046, |second| second * 29 / 12), None);
        assert_eq!(seconds_left(100, 10_000, |second| second), Some(9900));
    }

    #[test]
    fn a_change_of_rate_or_a_stall_withdraws_the_estimate() {
        assert_eq!(seconds_left(22, 200, |second| second + second.saturating_sub(20) * 20), None);
        assert_eq!(seconds_left(30, 200, |second| second.min(20)), None);
    }

    #[test]
    fn finished_work_and_an_unknown_total_have_no_estimate() {
        assert_eq!(seconds_left(20, 20, |second| second), None);
        assert_eq!(seconds_left(20, 0, |second| second), None);
    }
}
