//! The per-pod task of a drain: evict the pod, retry while a PodDisruptionBudget blocks it, and wait until it is gone.

use super::DrainError;
use super::settings::DrainSettings;
use crate::base::{Span, Time};
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::annotations::Protection;
use crate::strategy::turn::Turn;
use crate::strategy::wait::Held;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::command::Command;
use crate::world::messages::reported::{Reported, Sight};
use crate::world::store::{ApiError, NodeReady, Revision};

#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) pod: PodId,
    /// Time of the first eviction attempt, to which retries are aligned. A retry that runs as a separate command is
    /// sent that command's duration after its tick.
    pub(super) first: Time,
    /// Number of rejected retries, including those that the simulator skipped because nothing had changed.
    pub(super) retries: u64,
    /// Time at which the pod is deleted directly if its eviction is still blocked.
    pub(super) bypass: Time,
    pub(super) state: TaskState,
    /// Whether the pod is no longer on the node.
    pub(super) gone: bool,
    pub(super) ticks: Ticks,
}

/// Cached poll times of a task. A drain wakes up for each of its pods, and the cache saves the other tasks from
/// recomputing theirs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ticks {
    /// First poll time since the task last ran.
    next: Time,
    /// First poll time at or after the drain's deadline.
    last: Time,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum TaskState {
    /// A critical pod that waits until the other pods are gone.
    Held,
    /// An annotation protects the pod until the annotation expires or the pod is deleted at `bypass`.
    Spared(Protection),
    /// The eviction command has started and sends its request at `at`.
    Launching { at: Time },
    /// An eviction request is in flight. `known` is the store's revision when it was sent.
    Asking { order: u32, asked: Time, known: Revision },
    /// A PodDisruptionBudget blocked the eviction.
    Refused { asked: Time, known: Revision },
    /// The eviction was accepted at `since`; the task polls until the pod is gone.
    Leaving { since: Time },
    /// The task has finished, with its error if it failed.
    Over(Option<DrainError>),
}

impl Task {
    pub(super) fn retries(&self, settings: &DrainSettings) -> Poll {
        Poll { phase: self.first, period: settings.retry }
    }

    /// Whether `now` falls within a drain attempt rather than a pause between attempts.
    fn is_open(&self, settings: &DrainSettings, now: Time) -> bool {
        settings.attempts.is_none_or(|attempts| attempts.open_from(self.first, now) == now)
    }

    /// Returns the first poll time from `tick` on that falls within a drain attempt. Attempts start at poll times.
    fn next_open(&self, settings: &DrainSettings, tick: Time) -> Time {
        settings.attempts.map_or(tick, |attempts| attempts.open_from(self.first, tick))
    }

    /// Whether the task has work to do in this turn.
    #[inline]
    pub(super) fn is_due(&self, turn: &Turn<'_, '_>) -> bool {
        match self.state {
            TaskState::Held | TaskState::Over(_) => false,
            TaskState::Spared(protection) => self.gone || protection.until.min(self.bypass) <= turn.now(),
            TaskState::Launching { at } => at <= turn.now(),
            TaskState::Asking { order, .. } => turn.answers_any(order, order),
            TaskState::Refused { .. } => self.ticks.next.min(self.bypass) <= turn.now(),
            TaskState::Leaving { .. } => self.ticks.next <= turn.now(),
        }
    }

    pub(super) fn step(&mut self, node: NodeId, settings: &DrainSettings, deadline: Time, turn: &mut Turn<'_, '_>) {
        self.go_on(node, settings, deadline, turn);
        let poll = match self.state {
            TaskState::Refused { .. } => self.retries(settings),
            TaskState::Leaving { since } => gone_poll(since, settings),
            TaskState::Held
            | TaskState::Spared(_)
            | TaskState::Launching { .. }
            | TaskState::Asking { .. }
            | TaskState::Over(_) => return,
        };
        self.ticks = Ticks { next: poll.from(turn.now()), last: poll.from(deadline) };
    }

    fn go_on(&mut self, node: NodeId, settings: &DrainSettings, deadline: Time, turn: &mut Turn<'_, '_>) {
        let now = turn.now();
        if let TaskState::Asking { order, asked, known } = self.state
            && let Some(result) = turn.answer(order)
        {
            self.state = self.answered(result, asked, known, now);
        }
        match self.state {
            TaskState::Spared(_) if self.gone => self.state = TaskState::Over(None),
            TaskState::Spared(protection) if now >= protection.until.min(self.bypass) => {
                self.first = now;
                self.state = ask(self.pod, now >= self.bypass, settings, turn);
            }
            TaskState::Launching { at } if now >= at => {
                self.state = ask(self.pod, settings.past_budgets, settings, turn);
            }
            TaskState::Held
            | TaskState::Spared(_)
            | TaskState::Launching { .. }
            | TaskState::Asking { .. }
            | TaskState::Over(_) => {}
            TaskState::Refused { .. } if now >= self.bypass => self.state = ask(self.pod, true, settings, turn),
            TaskState::Refused { asked, known } => {
                let poll = self.retries(settings);
                if now > asked && poll.ticks_at(now) && self.is_open(settings, now) {
                    self.retries = poll.passed(now);
                    if now >= deadline {
                        self.retries = self.retries.saturating_sub(1);
                        self.state = TaskState::Over(Some(DrainError::Refused(self.pod)));
                    } else if may_differ(turn.seen, known) {
                        let script = turn.command_time(settings.retry_time);
                        self.state = match turn.command_time(settings.command_time) + script {
                            Span::ZERO => ask(self.pod, settings.past_budgets, settings, turn),
                            time => TaskState::Launching { at: now + time },
                        };
                    }
                }
            }
            TaskState::Leaving { since } if gone_poll(since, settings).ticks_at(now) && self.is_open(settings, now) => {
                let skipped = self.skipped_from(node, settings, turn.seen) <= now;
                self.state = match self.left(turn.seen) {
                    Some(state) => state,
                    None if skipped => TaskState::Over(None),
                    None if now >= deadline => TaskState::Over(Some(DrainError::Terminating(self.pod))),
                    None => self.state,
                };
            }
            TaskState::Leaving { .. } => {}
        }
    }

    fn answered(&self, result: Result<(), ApiError>, asked: Time, known: Revision, now: Time) -> TaskState {
        match result {
            Ok(()) => TaskState::Leaving { since: now },
            Err(ApiError::NotFound) => TaskState::Over(None),
            Err(ApiError::TooManyRequests) => TaskState::Refused { asked, known },
            Err(
                error @ (ApiError::Refused
                | ApiError::Reset
                | ApiError::Timeout
                | ApiError::Unavailable
                | ApiError::Conflict
                | ApiError::SeveralBudgets
                | ApiError::Forbidden
                | ApiError::Members
                | ApiError::Webhook),
            ) => TaskState::Over(Some(DrainError::Evict(self.pod, error))),
        }
    }

    /// Returns the time from which the drain stops waiting for the pod, even if its object still exists.
    fn skipped_from(&self, node: NodeId, settings: &DrainSettings, seen: &Reported<'_>) -> Time {
        let Some(skip) = settings.skip_wait else { return Time::NEVER };
        let silent = seen.node(node).is_some_and(|object| object.ready == NodeReady::Unknown);
        let deleting = seen.pod(self.pod).and_then(|object| object.deleting);
        match (deleting, silent || !skip.unreachable) {
            (Some(since), true) => since + skip.after,
            (Some(_) | None, _) => Time::NEVER,
        }
    }

    /// Returns the task's final state if polling the terminating pod now would end the task.
    fn left(&self, seen: &Reported<'_>) -> Option<TaskState> {
        match seen.api {
            Err(error) => Some(TaskState::Over(Some(DrainError::Poll(self.pod, error)))),
            Ok(()) => self.gone.then_some(TaskState::Over(None)),
        }
    }

    /// Registers the task's wake-up conditions: normally the first poll after a change. A change already seen between
    /// two polls is not notified again, so the task then sets a timer for the next poll. It also sets one for the poll
    /// that detects the deadline.
    #[inline]
    pub(super) fn arm(
        &self,
        node: NodeId,
        settings: &DrainSettings,
        deadline: Time,
        seen: &Reported<'_>,
        held: &mut Held,
    ) {
        let (poll, has_changed) = match self.state {
            TaskState::Launching { at } => return held.until(at),
            TaskState::Spared(protection) => {
                held.blocked(protection.reason(seen));
                held.poll(gone_poll(self.first, settings), Sight::End(self.pod));
                return held.until(protection.until.min(self.bypass));
            }
            TaskState::Over(Some(DrainError::Evict(pod, ApiError::SeveralBudgets))) => {
                return held.blocked(NotYet::SeveralBudgets { pod });
            }
            TaskState::Held | TaskState::Asking { .. } | TaskState::Over(_) => return,
            TaskState::Refused { known, .. } => {
                held.blocked(NotYet::BudgetSpent { pod: self.pod });
                held.until(self.bypass);
                held.poll(self.retries(settings), Sight::Anything);
                (self.retries(settings), may_differ(seen, known))
            }
            TaskState::Leaving { since } => {
                let poll = gone_poll(since, settings);
                held.blocked(NotYet::Terminating { pod: self.pod });
                held.poll(poll, Sight::End(self.pod));
                if let Some(skip) = settings.skip_wait {
                    held.until(poll.from(self.skipped_from(node, settings, seen)).max(poll.after(seen.now)));
                    if skip.unreachable {
                        held.poll(poll, Sight::Machines);
                    }
                }
                (poll, self.left(seen).is_some())
            }
        };
        let next = || if self.ticks.next > seen.now { self.ticks.next } else { poll.after(seen.now) };
        held.until(if deadline > seen.now { self.ticks.last } else { next() });
        if has_changed {
            held.until(self.next_open(settings, next()));
        }
    }
}

pub(super) fn ask(pod: PodId, past_budgets: bool, settings: &DrainSettings, turn: &mut Turn<'_, '_>) -> TaskState {
    let forced = settings.forced_grace.filter(|_| past_budgets);
    let own = turn.seen.spec.apps[turn.seen.store().pods().app(pod)].grace;
    let shorter = settings.grace_max.filter(|most| own > *most);
    let grace = forced.or(settings.grace).or(shorter);
    let order = turn.give(if past_budgets { Command::Delete { pod, grace } } else { Command::Evict { pod, grace } });
    TaskState::Asking { order, asked: turn.now(), known: turn.seen.store().revision() }
}

fn gone_poll(since: Time, settings: &DrainSettings) -> Poll {
    Poll { phase: since, period: settings.look }
}

/// Whether an eviction that was rejected at revision `known` could get a different response now.
fn may_differ(seen: &Reported<'_>, known: Revision) -> bool {
    seen.api.is_err() || seen.store().revision() != known
}
