//! Computes when a probe reaches its threshold from its phase and period, without simulating each probe attempt.

use crate::base::{Span, Time};

/// The times at which a probe runs: `phase + k * period`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticks {
    /// Time of the first probe attempt.
    pub(super) phase: Time,
    /// Interval between probe attempts. Must be greater than zero.
    pub(super) period: Span,
}

impl Ticks {
    /// Returns the number of probe attempts in `[from, to)`.
    fn count(self, from: Time, to: Time) -> u64 {
        let before = |t: Time| match t <= self.phase {
            true => 0,
            false => t.since(self.phase).as_nanos().div_ceil(self.period.as_nanos().max(1)),
        };
        before(to).saturating_sub(before(from))
    }
    /// Returns the time of the `n`-th probe attempt at or after `from`, counting from 1.
    fn nth(self, from: Time, n: u32) -> Time {
        from.next_tick(self.phase, self.period) + self.period * u64::from(n.saturating_sub(1))
    }
}

/// The result history of one probe, stored as the length of the current run of equal results.
///
/// Like the kubelet's probe worker, this counts consecutive equal results to compare with the threshold (`resultRun` of
/// `pkg/kubelet/prober/worker.go`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    /// Probe attempts before this time are counted in `run`. Later attempts have the result `sees`.
    as_of: Time,
    /// Number of consecutive equal results.
    run: u32,
    /// The result that `run` counts: `true` for success.
    last: bool,
    /// The result of probe attempts from `as_of` on: `true` for success.
    sees: bool,
}

impl Probe {
    /// Returns a probe that is not running.
    pub(super) const fn idle() -> Probe {
        Probe { as_of: Time::NEVER, run: 0, last: false, sees: false }
    }
    /// Returns a probe whose attempts count from `from` on and have the result `sees`.
    pub(super) const fn begin(from: Time, sees: bool) -> Probe {
        Probe { as_of: from, run: 0, last: false, sees }
    }
    /// Returns a probe that has been succeeding for a long time.
    pub(super) const fn succeeding() -> Probe {
        Probe { as_of: Time::ZERO, run: u32::MAX, last: true, sees: true }
    }
    /// Whether the probe has succeeded at least `successes` times in a row and is still succeeding.
    pub(super) fn is_settled(self, successes: u32, now: Time) -> bool {
        let often = self.last && self.run >= successes || successes == 0 && self.run == 0;
        self.sees && often && self.as_of <= now
    }
    /// Whether a probe attempt would succeed now.
    pub(super) const fn sees(self) -> bool {
        self.sees
    }
    /// Counts the probe attempts before `to` that have not been counted yet.
    pub(super) fn advance(&mut self, to: Time, ticks: Ticks) {
        if to > self.as_of {
            let passed = u32::try_from(ticks.count(self.as_of, to)).unwrap_or(u32::MAX);
            self.add(passed);
            self.as_of = to;
        }
    }
    /// Sets the result of probe attempts from `as_of` on. Call `advance` first.
    pub(super) fn see(&mut self, sees: bool) {
        self.sees = sees;
    }
    /// Counts one additional probe attempt outside the regular schedule.
    pub(super) fn extra(&mut self) {
        self.add(1);
    }
    /// Returns when the current result will have occurred `threshold` times in a row, assuming it does not change.
    /// Returns `Time::ZERO` if it already has.
    pub(super) fn crossing(self, threshold: u32, ticks: Ticks) -> Time {
        let have = if self.last == self.sees { self.run } else { 0 };
        match threshold.max(1).saturating_sub(have) {
            0 => Time::ZERO,
            need => ticks.nth(self.as_of, need),
        }
    }

    fn add(&mut self, results: u32) {
        if results > 0 {
            self.run = if self.last == self.sees { self.run.saturating_add(results) } else { results };
            self.last = self.sees;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TICKS: Ticks = Ticks { phase: Time::from_nanos(7), period: Span::nanos(10) };

    /// Reference implementation that runs every probe attempt. Returns the time and new value of each change of
    /// outcome.
    fn tick_by_tick(flips: &[u64], first: u64, ticks: Ticks, thresholds: (u32, u32), until: u64) -> Vec<(Time, bool)> {
        let (mut outcome, mut last, mut run) = (false, None, 0);
        let mut heard = Vec::new();
        let mut at = Time::from_nanos(first).next_tick(ticks.phase, ticks.period);
        while at.nanos() < until {
            let sees = flips.iter().filter(|flip| **flip <= at.nanos()).count() % 2 == 1;
            run = if last == Some(sees) { run + 1 } else { 1 };
            last = Some(sees);
            let threshold = if sees { thresholds.0 } else { thresholds.1 };
            if run >= threshold && outcome != sees {
                outcome = sees;
                heard.push((at, sees));
            }
            at += ticks.period;
        }
        heard
    }

    /// Computes the same changes as `tick_by_tick` using `Probe`, with one step per change of the probe's result.
    fn computed(flips: &[u64], first: u64, ticks: Ticks, thresholds: (u32, u32), until: u64) -> Vec<(Time, bool)> {
        let mut heard = Vec::new();
        let mut outcome = false;
        let early = flips.iter().filter(|flip| **flip <= first).count();
        let mut probe = Probe::begin(Time::from_nanos(first), early % 2 == 1);
        for next in flips[early..].iter().copied().chain([until]) {
            if probe.sees() != outcome {
                let threshold = if probe.sees() { thresholds.0 } else { thresholds.1 };
                let at = probe.crossing(threshold, ticks);
                if at.nanos() < next {
                    probe.advance(at + Span::nanos(1), ticks);
                    outcome = probe.sees();
                    heard.push((at, outcome));
                }
            }
            probe.advance(Time::from_nanos(next), ticks);
            probe.see(!probe.sees());
        }
        heard
    }

    proptest! {
        #[test]
        fn computed_thresholds_are_those_of_probing_tick_by_tick(
            mut flips in proptest::collection::vec(0_u64..2_000, 0..40),
            first in 0_u64..200,
            phase in 0_u64..300,
            period in 1_u64..60,
            successes in 1_u32..4,
            failures in 1_u32..6,
        ) {
            flips.sort_unstable();
            flips.dedup();
            let ticks = Ticks { phase: Time::from_nanos(phase), period: Span::nanos(period) };
            let eager = tick_by_tick(&flips, first, ticks, (successes, failures), 2_500);
            prop_assert_eq!(computed(&flips, first, ticks, (successes, failures), 2_500), eager);
        }
    }

    /// Kubernetes `pkg/kubelet/prober/worker.go`: a container is not ready after `failureThreshold` consecutive
    /// failures.
    #[test]
    fn the_third_failed_tick_is_the_crossing() {
        let mut probe = Probe::succeeding();
        probe.advance(Time::from_nanos(20), TICKS);
        probe.see(false);
        assert_eq!(probe.crossing(3, TICKS), Time::from_nanos(47));
    }

    #[test]
    fn a_success_between_failures_starts_the_count_again() {
        let mut probe = Probe::begin(Time::ZERO, false);
        probe.advance(Time::from_nanos(20), TICKS);
        probe.see(true);
        probe.advance(Time::from_nanos(30), TICKS);
        probe.see(false);
        assert_eq!(probe.crossing(3, TICKS), Time::from_nanos(57));
    }

    #[test]
    fn the_first_tick_that_counts_is_not_before_the_initial_delay() {
        let probe = Probe::begin(Time::from_nanos(18), true);
        assert_eq!(probe.crossing(1, TICKS), Time::from_nanos(27));
    }
}
