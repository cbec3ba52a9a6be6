//! The kOps validation loop: validates the cluster again 10 s after a success or 30 s after a failure, until enough
//! consecutive validations pass or it times out.
//!
//! Source: kops `pkg/instancegroups/instancegroups.go`, `validateClusterWithTimeout`. Its 2018 and 2019 predecessor,
//! `ValidateClusterWithDuration`, uses a ticker that starts at the first attempt, and gives up exactly at the timeout.

use super::settings::{Settings, VALIDATE_AGAIN, VALIDATE_TICK};
use crate::base::Time;
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::turn::Turn;
use crate::strategy::validation::{GroupKey, Invalid, Looked, Relevant};
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::messages::reported::Sight;

/// A cluster validation loop in progress.
#[derive(Clone, Debug)]
pub(super) struct Gate {
    unit: Unit,
    relevant: Relevant,
    /// Number of consecutive successes required.
    count: u64,
    deadline: Time,
    exact: bool,
    /// Whether a validation at or after the deadline fails even if the cluster is healthy.
    firm: bool,
    /// Whether the first failure ends the loop, without retries.
    single: bool,
    passed: u64,
    next: Next,
    looked: Looked,
    /// The most recent failure and its message, cached to avoid formatting it again.
    told: Option<(Invalid, String)>,
}

#[derive(Clone, Copy, Debug)]
enum Next {
    /// The next validation is at this time.
    At(Time),
    /// A validation failed at `since`; retries follow at multiples of the retry interval from then.
    Retry { since: Time },
}

impl Gate {
    /// Starts the validation that precedes an instance group's update, which needs only one success.
    pub(super) fn before_group(settings: &Settings, group: GroupKey, unit: Unit, turn: &mut Turn<'_, '_>) -> Gate {
        let single = !settings.era.retries_first_validation;
        Gate { single, count: 1, ..Gate::between(settings, group, unit, turn) }
    }

    /// Starts the validation that follows the detachment or termination of an instance.
    pub(super) fn between(settings: &Settings, group: GroupKey, unit: Unit, turn: &mut Turn<'_, '_>) -> Gate {
        turn.begin(unit, StepPhase::Gate);
        Gate {
            unit,
            relevant: if settings.era.ignores_other_groups { Relevant::To(group) } else { Relevant::All },
            count: settings.validate_count,
            deadline: turn.now() + settings.validation_timeout,
            exact: settings.era.exact_timeout,
            firm: settings.era.firm_timeout,
            single: false,
            passed: 0,
            next: Next::At(turn.now()),
            looked: Looked::default(),
            told: None,
        }
    }

    /// Validates the cluster if a validation is due. Returns the result once the loop has passed or failed.
    pub(super) fn step(&mut self, turn: &mut Turn<'_, '_>) -> Option<Result<(), String>> {
        let now = turn.now();
        let due = match self.next {
            Next::At(at) => now >= at,
            Next::Retry { since } => now > since && tick(since).ticks_at(now),
        };
        let result = if self.count == 0 {
            Some(Ok(()))
        } else if due {
            self.validate(turn)
        } else {
            None
        };
        let result = result.or_else(|| self.timed_out(turn));
        if result.is_some() {
            turn.end(self.unit, StepPhase::Gate);
        }
        result
    }

    fn validate(&mut self, turn: &mut Turn<'_, '_>) -> Option<Result<(), String>> {
        let now = turn.now();
        let found = self.looked.invalid(turn.seen, self.relevant);
        if self.firm && now >= self.deadline {
            let why = found.map_or_else(
                || "the cluster became healthy only after the validation timeout".to_owned(),
                |failure| failure.described(turn.seen),
            );
            return Some(Err(format!("cluster validation failed: {why}")));
        }
        let Some(failure) = found else {
            self.passed += 1;
            self.next = Next::At(now + VALIDATE_AGAIN);
            return (self.passed >= self.count).then_some(Ok(()));
        };
        self.passed = 0;
        self.next = Next::Retry { since: now };
        let late = !self.exact && now >= self.deadline;
        (self.single || late).then(|| Err(format!("cluster validation failed: {}", failure.described(turn.seen))))
    }

    /// Applies the exact timeout of older kOps releases, which can also expire between two attempts.
    fn timed_out(&mut self, turn: &Turn<'_, '_>) -> Option<Result<(), String>> {
        let Next::Retry { .. } = self.next else { return None };
        let over = self.exact && turn.now() >= self.deadline;
        over.then(|| {
            let why = self.looked.invalid(turn.seen, self.relevant).map(|failure| failure.described(turn.seen));
            Err(format!(
                "cluster validation timed out: {}",
                why.unwrap_or_else(|| "the cluster became healthy only after the timeout".into())
            ))
        })
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn arm(&mut self, turn: &mut Turn<'_, '_>) {
        let now = turn.now();
        match self.next {
            Next::At(at) => {
                turn.until(at);
                turn.blocked(NotYet::Pause);
            }
            Next::Retry { since } => {
                let tick = tick(since);
                turn.poll(tick, Sight::Anything);
                turn.until(if self.exact { self.deadline } else { tick.from(self.deadline).max(tick.after(now)) });
                match self.looked.still_invalid(turn.seen, self.relevant) {
                    Some(failure) => {
                        self.told.take_if(|(told, _)| *told != failure);
                        let (_, words) = self.told.get_or_insert_with(|| (failure, failure.described(turn.seen)));
                        turn.blocked(NotYet::Gate(words.clone()));
                    }
                    // The cluster became valid between two attempts, so wake up for the next attempt to recheck it.
                    None => turn.until(tick.after(now)),
                }
            }
        }
    }
}

fn tick(since: Time) -> Poll {
    Poll { phase: since, period: VALIDATE_TICK }
}
