//! The per-pod task of a drain: evict the pod, retry while a PodDisruptionBudget blocks it, and wait until it is gone.

use super::DrainError;
use super::settings::DrainSettings;
use crate::base::{Id, Span, Time, first_some};
use crate::strategy::actor::turn::ActorTurn;
use crate::strategy::actor::wait::{Poll, TaskWakeupConditions, WaitReason};
use crate::strategy::checks::annotations::ActiveDoNotDisruptAnnotation;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::command::Command;
use crate::world::messages::reported::{ReportedState, WatchedState};
use crate::world::store::change::ApiError;
use crate::world::store::history::Revision;
use crate::world::store::objects::NodeReady;
use EvictionState::*;

/// How often kubectl checks its timeout while a PodDisruptionBudget has the status `SyncFailed`: after ten answers with
/// `Retry-After: 10`, and its own pause. Source: "Task suite" in `tests/measured/RESULTS.md`.
const UNSYNCED_ATTEMPT: Span = Span::secs(105);

#[derive(Clone, Debug)]
pub(super) struct EvictionTask {
    pub(super) pod: PodId,
    /// Time of the pod's first eviction attempt. Retries are due at multiples of the retry interval from then. If a
    /// script sends the evictions, each is further delayed by the startup time of its shell command.
    pub(super) first_attempt_at: Time,
    /// Number of rejected retries, including those that the simulator skipped because nothing had changed.
    pub(super) retries: u64,
    /// Time at which the pod is deleted directly if its eviction is still blocked.
    pub(super) bypass_pdb_at: Time,
    pub(super) state: EvictionState,
    pub(super) is_pod_gone: bool,
    pub(super) poll_times: CachedEvictionPollTimes,
}

/// The upcoming poll times of one pod's eviction task. They are cached because a drain checks all of its tasks whenever
/// one of them wakes it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CachedEvictionPollTimes {
    /// Time of the eviction task's next poll, computed when the task last ran.
    next_poll_at: Time,
    /// Time of the eviction task's first poll at or after the drain's deadline.
    first_poll_from_deadline: Time,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum EvictionState {
    /// A critical pod that waits until the other pods are gone.
    AwaitingNonCriticalPods,
    /// An annotation delays the pod's eviction until the annotation expires or the pod is deleted directly.
    ProtectedByAnnotation(ActiveDoNotDisruptAnnotation),
    /// A script is starting the kubectl command that evicts the pod. The eviction request is sent at `send_at`.
    StartingCommand { send_at: Time },
    /// An eviction request is in flight. `seen_revision` is the API store's revision when it was sent.
    RequestInFlight { command_id: u32, sent_at: Time, seen_revision: Revision },
    /// The eviction got a 429. It is retried until it succeeds, the drain times out or the PDB is bypassed.
    BlockedByPdb { sent_at: Time, seen_revision: Revision },
    /// The eviction was accepted at `since`; the task polls until the pod is gone.
    Terminating { since: Time },
    /// The pod's eviction has finished, with its error if it failed.
    Finished(Option<DrainError>),
}

impl EvictionTask {
    pub(super) fn retry_schedule(&self, settings: &DrainSettings) -> Poll {
        Poll { phase: self.first_attempt_at, period: settings.retry }
    }

    /// When the drain notices that `deadline` has passed. kubectl can be late, which matters for a pod that completes.
    pub(super) fn noticed_deadline(&self, deadline: Time, is_kubectl: bool, cluster: &ReportedState<'_>) -> Time {
        if !is_kubectl || deadline == Time::NEVER {
            return deadline;
        }
        let store = cluster.store();
        let app = store.pods().app(self.pod);
        let needs_scale = store.budgets_of(app).iter().any(|pdb| cluster.spec.budgets[pdb.index()].rule.needs_scale());
        let is_late = needs_scale && cluster.spec.apps[app].completes();
        if is_late { deadline.next_tick(self.first_attempt_at, UNSYNCED_ATTEMPT) } else { deadline }
    }

    /// Whether `now` falls within a drain attempt rather than a pause between attempts.
    fn is_drain_attempt_active_at(&self, settings: &DrainSettings, now: Time) -> bool {
        settings.attempts.is_none_or(|attempts| attempts.open_from(self.first_attempt_at, now) == now)
    }

    /// Returns the first poll time at or after `poll_time` that falls within a drain attempt. Attempts start at poll
    /// times.
    fn skip_pause(&self, settings: &DrainSettings, poll_time: Time) -> Time {
        settings.attempts.map_or(poll_time, |attempts| attempts.open_from(self.first_attempt_at, poll_time))
    }

    #[inline]
    pub(super) fn has_work_due(&self, turn: &ActorTurn<'_, '_>) -> bool {
        match self.state {
            AwaitingNonCriticalPods | Finished(_) => false,
            ProtectedByAnnotation(protection) => {
                self.is_pod_gone || protection.expires_at.min(self.bypass_pdb_at) <= turn.now()
            }
            StartingCommand { send_at: at } => at <= turn.now(),
            RequestInFlight { command_id, .. } => turn.answers_any(command_id, command_id),
            BlockedByPdb { .. } => self.poll_times.next_poll_at.min(self.bypass_pdb_at) <= turn.now(),
            Terminating { .. } => self.poll_times.next_poll_at <= turn.now(),
        }
    }

    /// Advances the eviction and updates its poll times.
    pub(super) fn advance(
        &mut self,
        node: NodeId,
        settings: &DrainSettings,
        deadline: Time,
        turn: &mut ActorTurn<'_, '_>,
    ) {
        self.advance_eviction(node, settings, deadline, turn);
        let poll = match self.state {
            BlockedByPdb { .. } => self.retry_schedule(settings),
            Terminating { since } => deletion_poll_schedule(since, settings),
            AwaitingNonCriticalPods
            | ProtectedByAnnotation(_)
            | StartingCommand { .. }
            | RequestInFlight { .. }
            | Finished(_) => return,
        };
        self.poll_times = CachedEvictionPollTimes {
            next_poll_at: poll.from(turn.now()),
            first_poll_from_deadline: poll.from(deadline),
        };
    }

    fn advance_eviction(
        &mut self,
        node: NodeId,
        settings: &DrainSettings,
        deadline: Time,
        turn: &mut ActorTurn<'_, '_>,
    ) {
        let now = turn.now();
        // Take the response first, so that the state that it leads to is advanced in the same turn.
        if let RequestInFlight { command_id, sent_at, seen_revision } = self.state
            && let Some(result) = turn.answer(command_id)
        {
            self.state = self.state_after_response(result, sent_at, seen_revision, now);
        }
        match self.state {
            ProtectedByAnnotation(_) if self.is_pod_gone => self.state = Finished(None),
            ProtectedByAnnotation(protection) if now >= protection.expires_at.min(self.bypass_pdb_at) => {
                self.first_attempt_at = now;
                self.state = evict_or_delete_pod(self.pod, now >= self.bypass_pdb_at, settings, turn);
            }
            StartingCommand { send_at: at } if now >= at => {
                self.state = evict_or_delete_pod(self.pod, settings.disable_eviction, settings, turn);
            }
            AwaitingNonCriticalPods
            | ProtectedByAnnotation(_)
            | StartingCommand { .. }
            | RequestInFlight { .. }
            | Finished(_) => {}
            BlockedByPdb { .. } if now >= self.bypass_pdb_at => {
                self.state = evict_or_delete_pod(self.pod, true, settings, turn)
            }
            BlockedByPdb { sent_at, seen_revision } => {
                let poll = self.retry_schedule(settings);
                // Count every retry, but send one only if the cluster has changed enough to alter the response.
                if now > sent_at && poll.ticks_at(now) && self.is_drain_attempt_active_at(settings, now) {
                    self.retries = poll.passed(now);
                    if now >= deadline {
                        self.retries = self.retries.saturating_sub(1);
                        self.state = Finished(Some(DrainError::Refused(self.pod)));
                    } else if response_may_differ(turn.seen, seen_revision) {
                        let script_delay = turn.command_time(settings.retry_time);
                        self.state = match turn.command_time(settings.command_time) + script_delay {
                            Span::ZERO => evict_or_delete_pod(self.pod, settings.disable_eviction, settings, turn),
                            time => StartingCommand { send_at: now + time },
                        };
                    }
                }
            }
            Terminating { since }
                if deletion_poll_schedule(since, settings).ticks_at(now)
                    && self.is_drain_attempt_active_at(settings, now) =>
            {
                let stops_waiting = self.pod_deletion_wait_deadline(node, settings, turn.seen) <= now;
                self.state = match self.poll_result(turn.seen) {
                    Some(state) => state,
                    None if stops_waiting => Finished(None),
                    None if now >= deadline => Finished(Some(DrainError::Terminating(self.pod))),
                    None => self.state,
                };
            }
            Terminating { .. } => {}
        }
    }

    fn state_after_response(
        &self,
        result: Result<(), ApiError>,
        sent_at: Time,
        seen_revision: Revision,
        now: Time,
    ) -> EvictionState {
        match result {
            Ok(()) => Terminating { since: now },
            Err(ApiError::NotFound) => Finished(None),
            Err(ApiError::TooManyRequests) => BlockedByPdb { sent_at, seen_revision },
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
            ) => Finished(Some(DrainError::Evict(self.pod, error))),
        }
    }

    /// Returns the time from which the drain stops waiting for the pod, even if its object still exists.
    fn pod_deletion_wait_deadline(&self, node: NodeId, settings: &DrainSettings, cluster: &ReportedState<'_>) -> Time {
        let Some(skip) = settings.skip_wait else { return Time::NEVER };
        let is_unreachable = cluster.node(node).is_some_and(|object| object.ready == NodeReady::Unknown);
        let deleting = cluster.pod(self.pod).and_then(|object| object.deleting);
        deleting.filter(|_| is_unreachable || !skip.unreachable).map_or(Time::NEVER, |since| since + skip.after)
    }

    /// Returns how the pod's eviction would end if the pod were checked now: success if it is gone, an error if the API
    /// server is down. `None` if the drain must keep waiting.
    fn poll_result(&self, cluster: &ReportedState<'_>) -> Option<EvictionState> {
        match cluster.api {
            Err(error) => Some(Finished(Some(DrainError::Poll(self.pod, error)))),
            Ok(()) => self.is_pod_gone.then_some(Finished(None)),
        }
    }

    /// Schedules when this pod's eviction is next retried or checked: normally at the first poll after a cluster
    /// change. If the cluster has already changed, that is the next poll. Also sets a timer for the first poll after
    /// `deadline`, to detect the drain's timeout.
    #[inline]
    pub(super) fn register_wakeups(
        &self,
        node: NodeId,
        settings: &DrainSettings,
        deadline: Time,
        cluster: &ReportedState<'_>,
        wakeups: &mut TaskWakeupConditions,
    ) {
        let (poll, has_changed) = match self.state {
            StartingCommand { send_at: at } => return wakeups.wake_no_later_than(at),
            ProtectedByAnnotation(protection) => {
                wakeups.add_wait_reason(protection.wait_reason(cluster));
                let poll = deletion_poll_schedule(self.first_attempt_at, settings);
                wakeups.wake_on_change(poll, WatchedState::End(self.pod));
                return wakeups.wake_no_later_than(protection.expires_at.min(self.bypass_pdb_at));
            }
            Finished(Some(DrainError::Evict(pod, ApiError::SeveralBudgets))) => {
                return wakeups.add_wait_reason(WaitReason::SeveralBudgets { pod });
            }
            AwaitingNonCriticalPods | RequestInFlight { .. } | Finished(_) => return,
            BlockedByPdb { seen_revision, .. } => {
                wakeups.add_wait_reason(WaitReason::BudgetSpent { pod: self.pod });
                wakeups.wake_no_later_than(self.bypass_pdb_at);
                wakeups.wake_on_change(self.retry_schedule(settings), WatchedState::Anything);
                (self.retry_schedule(settings), response_may_differ(cluster, seen_revision))
            }
            Terminating { since } => {
                let poll = deletion_poll_schedule(since, settings);
                wakeups.add_wait_reason(WaitReason::Terminating { pod: self.pod });
                wakeups.wake_on_change(poll, WatchedState::End(self.pod));
                if let Some(skip) = settings.skip_wait {
                    let gives_up_at = self.pod_deletion_wait_deadline(node, settings, cluster);
                    wakeups.wake_no_later_than(poll.from(gives_up_at).max(poll.after(cluster.now)));
                    if skip.unreachable {
                        wakeups.wake_on_change(poll, WatchedState::Machines);
                    }
                }
                (poll, self.poll_result(cluster).is_some())
            }
        };
        let cached_poll = self.poll_times.next_poll_at;
        let next = || if cached_poll > cluster.now { cached_poll } else { poll.after(cluster.now) };
        let timeout_poll = if deadline > cluster.now { self.poll_times.first_poll_from_deadline } else { next() };
        wakeups.wake_no_later_than(timeout_poll);
        if has_changed {
            wakeups.wake_no_later_than(self.skip_pause(settings, next()));
        }
    }
}

pub(super) fn evict_or_delete_pod(
    pod: PodId,
    bypass_pdbs: bool,
    settings: &DrainSettings,
    turn: &mut ActorTurn<'_, '_>,
) -> EvictionState {
    let forced = settings.forced_grace.filter(|_| bypass_pdbs);
    let own = turn.seen.spec.apps[turn.seen.store().pods().template(pod)].grace;
    let shorter = settings.grace_max.filter(|most| own > *most);
    let grace = first_some([forced, settings.grace, shorter]);
    let command_id =
        turn.give(if bypass_pdbs { Command::Delete { pod, grace } } else { Command::Evict { pod, grace } });
    let seen_revision = turn.seen.store().revision();
    RequestInFlight { command_id, sent_at: turn.now(), seen_revision }
}

fn deletion_poll_schedule(since: Time, settings: &DrainSettings) -> Poll {
    Poll { phase: since, period: settings.poll_interval }
}

/// Whether retrying a rejected eviction could get another response: the API is failing or an object has changed.
fn response_may_differ(cluster: &ReportedState<'_>, rejected_at_revision: Revision) -> bool {
    cluster.api.is_err() || cluster.store().revision() != rejected_at_revision
}
