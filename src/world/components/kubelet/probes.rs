//! Computes when a probe reaches its threshold from its phase and period, without simulating each probe attempt.

use crate::base::{Span, Time};

/// The times at which a container probe runs: `first_probe_at + k * period`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProbeSchedule {
    pub(super) first_probe_at: Time,
    /// Interval between probe attempts. Must be greater than zero.
    pub(super) period: Span,
}

impl ProbeSchedule {
    /// Returns the number of probe attempts in `[from, to)`.
    fn attempts_between(self, from: Time, to: Time) -> u64 {
        let before = |t: Time| match t <= self.first_probe_at {
            true => 0,
            false => t.since(self.first_probe_at).as_nanos().div_ceil(self.period.as_nanos().max(1)),
        };
        before(to).saturating_sub(before(from))
    }
    /// Returns the time of the `n`-th probe attempt at or after `from`, counting from 1.
    fn nth_attempt_time(self, from: Time, n: u32) -> Time {
        from.next_tick(self.first_probe_at, self.period) + self.period * u64::from(n.saturating_sub(1))
    }
}

/// The result history of one probe, stored as the length of the current run of equal results.
///
/// Like the kubelet's probe worker, this counts consecutive equal results to compare with the threshold (`resultRun` of
/// `pkg/kubelet/prober/worker.go`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProbeState {
    /// `consecutive_results` includes the probe attempts before this time. Later attempts are added on demand.
    counted_until: Time,
    /// Number of consecutive probe attempts with the same result.
    consecutive_results: u32,
    /// The result of the current run of consecutive equal probe results: `true` for success.
    last_succeeded: bool,
    /// The result of the probe attempts that have not been counted yet: `true` for success.
    next_succeeds: bool,
}

impl ProbeState {
    pub(super) const fn not_probing() -> ProbeState {
        ProbeState { counted_until: Time::NEVER, consecutive_results: 0, last_succeeded: false, next_succeeds: false }
    }
    /// Returns a probe state whose attempts start at `start_time`, and succeed if `attempts_succeed` is set.
    pub(super) const fn new_probing_since(start_time: Time, attempts_succeed: bool) -> ProbeState {
        Self { counted_until: start_time, next_succeeds: attempts_succeed, ..Self::not_probing() }
    }
    /// Returns a probe that has been succeeding for a long time.
    pub(super) const fn succeeding() -> ProbeState {
        Self { counted_until: Time::ZERO, consecutive_results: u32::MAX, last_succeeded: true, next_succeeds: true }
    }
    /// Whether the probe has succeeded at least `successes` times in a row and is still succeeding.
    pub(super) fn is_stably_succeeding(self, successes: u32, now: Time) -> bool {
        let reached_threshold = self.last_succeeded && self.consecutive_results >= successes
            || successes == 0 && self.consecutive_results == 0;
        self.next_succeeds && reached_threshold && self.counted_until <= now
    }
    pub(super) const fn next_attempt_would_succeed(self) -> bool {
        self.next_succeeds
    }
    /// Counts the probe attempts before `to` that have not been counted yet.
    pub(super) fn count_attempts_until(&mut self, to: Time, schedule: ProbeSchedule) {
        if to > self.counted_until {
            let passed = u32::try_from(schedule.attempts_between(self.counted_until, to)).unwrap_or(u32::MAX);
            self.record_attempts(passed);
            self.counted_until = to;
        }
    }
    /// Sets the result of the probe attempts that have not been counted yet. Call `count_attempts_until` first.
    pub(super) fn set_result(&mut self, succeeds: bool) {
        self.next_succeeds = succeeds;
    }
    pub(super) fn count_extra_probe_attempt(&mut self) {
        self.record_attempts(1);
    }
    /// Returns when the current result will have occurred `threshold` times in a row, assuming it does not change.
    /// Returns `Time::ZERO` if it already has.
    pub(super) fn threshold_reached_at(self, threshold: u32, schedule: ProbeSchedule) -> Time {
        match threshold.max(1).saturating_sub(self.current_result_streak()) {
            0 => Time::ZERO,
            need => schedule.nth_attempt_time(self.counted_until, need),
        }
    }

    /// Returns the length of the streak of equal probe results that the next attempt will extend, or 0 if the next
    /// attempt will have the opposite result.
    fn current_result_streak(self) -> u32 {
        if self.last_succeeded == self.next_succeeds { self.consecutive_results } else { 0 }
    }

    fn record_attempts(&mut self, attempt_count: u32) {
        if attempt_count > 0 {
            self.consecutive_results = self.current_result_streak().saturating_add(attempt_count);
            self.last_succeeded = self.next_succeeds;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TEST_PROBE_SCHEDULE: ProbeSchedule =
        ProbeSchedule { first_probe_at: Time::from_nanos(7), period: Span::nanos(10) };

    /// Reference implementation that runs every probe attempt. Returns the time and new value of each change of
    /// outcome.
    fn probe_transitions_by_brute_force(
        change_times: &[u64],
        start_nanos: u64,
        schedule: ProbeSchedule,
        success_and_failure_thresholds: (u32, u32),
        end_nanos: u64,
    ) -> Vec<(Time, bool)> {
        let (mut outcome, mut last, mut run) = (false, None, 0);
        let mut changes = Vec::new();
        let mut at = Time::from_nanos(start_nanos).next_tick(schedule.first_probe_at, schedule.period);
        while at.nanos() < end_nanos {
            let succeeds = change_times.iter().filter(|flip| **flip <= at.nanos()).count() % 2 == 1;
            run = if last == Some(succeeds) { run + 1 } else { 1 };
            last = Some(succeeds);
            let threshold = if succeeds { success_and_failure_thresholds.0 } else { success_and_failure_thresholds.1 };
            if run >= threshold && outcome != succeeds {
                outcome = succeeds;
                changes.push((at, succeeds));
            }
            at += schedule.period;
        }
        changes
    }

    /// Computes the same changes as `probe_transitions_by_brute_force` using `ProbeState`, with one step per change of
    /// the probe's result.
    fn probe_transitions_using_probe_state(
        change_times: &[u64],
        start_nanos: u64,
        schedule: ProbeSchedule,
        success_and_failure_thresholds: (u32, u32),
        end_nanos: u64,
    ) -> Vec<(Time, bool)> {
        let mut changes = Vec::new();
        let mut outcome = false;
        let early = change_times.iter().filter(|flip| **flip <= start_nanos).count();
        let mut probe = ProbeState::new_probing_since(Time::from_nanos(start_nanos), early % 2 == 1);
        for next in change_times[early..].iter().copied().chain([end_nanos]) {
            if probe.next_attempt_would_succeed() != outcome {
                let threshold = if probe.next_attempt_would_succeed() {
                    success_and_failure_thresholds.0
                } else {
                    success_and_failure_thresholds.1
                };
                let at = probe.threshold_reached_at(threshold, schedule);
                if at.nanos() < next {
                    probe.count_attempts_until(at + Span::nanos(1), schedule);
                    outcome = probe.next_attempt_would_succeed();
                    changes.push((at, outcome));
                }
            }
            probe.count_attempts_until(Time::from_nanos(next), schedule);
            probe.set_result(!probe.next_attempt_would_succeed());
        }
        changes
    }

    proptest! {
        #[test]
        fn computed_thresholds_match_running_every_probe_attempt(
            mut change_times in proptest::collection::vec(0_u64..2_000, 0..40),
            first in 0_u64..200,
            phase in 0_u64..300,
            period in 1_u64..60,
            successes in 1_u32..4,
            failures in 1_u32..6,
        ) {
            change_times.sort_unstable();
            change_times.dedup();
            let ticks = ProbeSchedule { first_probe_at: Time::from_nanos(phase), period: Span::nanos(period) };
            let eager = probe_transitions_by_brute_force(&change_times, first, ticks, (successes, failures), 2_500);
            let computed = probe_transitions_using_probe_state(&change_times, first, ticks, (successes, failures), 2_500);
            prop_assert_eq!(computed, eager);
        }
    }

    /// Kubernetes `pkg/kubelet/prober/worker.go`: a container is not ready after `failureThreshold` consecutive
    /// failures.
    #[test]
    fn the_failure_threshold_is_reached_at_the_third_failed_attempt() {
        let mut probe = ProbeState::succeeding();
        probe.count_attempts_until(Time::from_nanos(20), TEST_PROBE_SCHEDULE);
        probe.set_result(false);
        assert_eq!(probe.threshold_reached_at(3, TEST_PROBE_SCHEDULE), Time::from_nanos(47));
    }

    #[test]
    fn a_probe_success_between_failures_resets_the_failure_count() {
        let mut probe = ProbeState::new_probing_since(Time::ZERO, false);
        probe.count_attempts_until(Time::from_nanos(20), TEST_PROBE_SCHEDULE);
        probe.set_result(true);
        probe.count_attempts_until(Time::from_nanos(30), TEST_PROBE_SCHEDULE);
        probe.set_result(false);
        assert_eq!(probe.threshold_reached_at(3, TEST_PROBE_SCHEDULE), Time::from_nanos(57));
    }

    #[test]
    fn no_probe_attempt_counts_before_the_initial_delay() {
        let probe = ProbeState::new_probing_since(Time::from_nanos(18), true);
        assert_eq!(probe.threshold_reached_at(1, TEST_PROBE_SCHEDULE), Time::from_nanos(27));
    }
}
