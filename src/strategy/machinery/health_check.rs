//! Runs a health check: polls its conditions, counts consecutive successes, and fails at the first unsuccessful poll
//! after the deadline.

use super::condition::{HealthCheckScope, unmet_condition_reason};
use super::plan::Gate;
use crate::base::Time;
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::turn::Turn;

#[derive(Clone, Copy, Debug)]
pub(super) struct HealthCheckInProgress {
    consecutive_successes: u32,
    deadline: Time,
    next_poll: NextPoll,
}

#[derive(Clone, Copy, Debug)]
enum NextPoll {
    /// The next check is at this time.
    At(Time),
    /// A check failed at this time; retries follow at multiples of the polling interval from then.
    RetryAfterFailureAt(Time),
}

impl HealthCheckInProgress {
    /// Starts the health check. The first poll is at `now`.
    pub(super) fn begin(check: &Gate, now: Time) -> HealthCheckInProgress {
        let deadline = check.deadline.map_or(Time::NEVER, |deadline| now + deadline);
        HealthCheckInProgress { consecutive_successes: 0, deadline, next_poll: NextPoll::At(now) }
    }

    /// Evaluates the conditions if a poll is due. Returns the result once the health check has passed or timed out.
    pub(super) fn evaluate_if_due(
        &mut self,
        check: &Gate,
        scope: HealthCheckScope<'_>,
        turn: &mut Turn<'_, '_>,
    ) -> Option<Result<(), String>> {
        let now = turn.now();
        let due = match self.next_poll {
            NextPoll::At(at) => now >= at,
            NextPoll::RetryAfterFailureAt(since) => now > since && poll_schedule(check, since).ticks_at(now),
        };
        if !due {
            return None;
        }
        let Some(why) = first_unmet_condition(check, scope, turn) else {
            self.consecutive_successes += 1;
            self.next_poll = NextPoll::At(now + check.again);
            return (self.consecutive_successes >= check.times).then_some(Ok(()));
        };
        self.consecutive_successes = 0;
        self.next_poll = match self.next_poll {
            // Keep retries aligned to the first failure.
            NextPoll::RetryAfterFailureAt(since) => NextPoll::RetryAfterFailureAt(since),
            NextPoll::At(_) => NextPoll::RetryAfterFailureAt(now),
        };
        (now >= self.deadline).then_some(Err(why))
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn register_wakeups(&self, check: &Gate, scope: HealthCheckScope<'_>, turn: &mut Turn<'_, '_>) {
        let now = turn.now();
        match self.next_poll {
            NextPoll::At(at) => {
                turn.until(at);
                turn.blocked(NotYet::Pause);
            }
            NextPoll::RetryAfterFailureAt(since) => {
                let tick = poll_schedule(check, since);
                for condition in &check.conditions {
                    turn.poll(tick, condition.relevant_change_kind());
                }
                turn.until(tick.from(self.deadline).max(tick.after(now)));
                match first_unmet_condition(check, scope, turn) {
                    Some(why) => turn.blocked(NotYet::Gate(why)),
                    // The conditions became true between two polls, so wake up for the next poll to recheck them.
                    None => turn.until(tick.after(now)),
                }
            }
        }
    }
}

fn poll_schedule(check: &Gate, since: Time) -> Poll {
    Poll { phase: since, period: check.every }
}

fn first_unmet_condition(check: &Gate, scope: HealthCheckScope<'_>, turn: &Turn<'_, '_>) -> Option<String> {
    check.conditions.iter().find_map(|condition| unmet_condition_reason(*condition, scope, turn.seen))
}
