//! Restarts a workload and waits for its rollout to finish.
//!
//! Source: kubectl `pkg/polymorphichelpers/rollout_status.go`. kubectl watches the status; the model polls it every
//! second. A Deployment that exceeds its progress deadline fails immediately. With the OnDelete update strategy there
//! is nothing to wait for.

use super::parts::WATCHES;
use super::plan::Rollout;
use crate::base::{Span, Time};
use crate::strategy::actor::{NotYet, Poll};
use crate::strategy::turn::Turn;
use crate::world::ids::AppId;
use crate::world::messages::command::Command;
use crate::world::messages::reported::{Reported, Sight};
use crate::world::spec::{Keeper, RolloutKind};

/// Delay before a failed restart request is retried, as if the operator reran the command. Estimate.
const RETRY_DELAY: Span = Span::secs(5);

/// A workload rollout in progress.
#[derive(Clone, Debug)]
pub(super) struct RolloutRun {
    app: AppId,
    deadline: Option<Span>,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Before(Time),
    Asked(u32),
    Waits { since: Time },
}

impl RolloutRun {
    /// Prepares the rollout. Fails if the workload does not exist or has no controller that can roll it out.
    pub(super) fn new(asked: &Rollout, seen: &Reported<'_>) -> Result<RolloutRun, String> {
        let found = seen.spec.apps.entries().find(|(_, app)| app.name == asked.app);
        let (app, known) =
            found.ok_or_else(|| format!("cannot roll out `{}`: the scenario has no such workload", asked.app))?;
        if known.keeper != Keeper::Controller {
            return Err(format!("cannot roll out `{}`: its pods have no controller or belong to a Job", asked.app));
        }
        Ok(RolloutRun { app, deadline: asked.deadline, state: State::Before(seen.now) })
    }

    /// Advances the rollout as far as possible. Returns the result once it has finished.
    pub(super) fn step(&mut self, turn: &mut Turn<'_, '_>) -> Option<Result<(), String>> {
        let now = turn.now();
        match self.state {
            State::Before(at) if now < at => None,
            State::Before(_) => {
                self.state = State::Asked(turn.give(Command::RestartRollout(self.app)));
                None
            }
            State::Asked(order) => {
                match turn.answer(order)? {
                    Ok(()) => self.state = State::Waits { since: now },
                    Err(_) => self.state = State::Before(now + RETRY_DELAY),
                }
                None
            }
            State::Waits { since } => {
                let name = &turn.seen.spec.apps[self.app].name;
                let why = rollout_status(self.app, turn.seen)?;
                match why {
                    RolloutStatus::Complete => Some(Ok(())),
                    RolloutStatus::Stalls => Some(Err(format!("the rollout of {name} exceeded its progress deadline"))),
                    RolloutStatus::Waits(why) if self.deadline.is_some_and(|deadline| now >= since + deadline) => {
                        Some(Err(format!("the rollout of {name} timed out: {why}")))
                    }
                    RolloutStatus::Waits(_) => None,
                }
            }
        }
    }

    /// Registers the next wake-up conditions on `turn` and reports what blocks progress.
    pub(super) fn register_wakeups(&self, turn: &mut Turn<'_, '_>) {
        match self.state {
            State::Before(at) => turn.until(at),
            State::Asked(_) => {}
            State::Waits { since } => {
                let poll = Poll { phase: since, period: WATCHES };
                turn.poll(poll, Sight::Anything);
                turn.until(self.deadline.map_or(Time::NEVER, |deadline| poll.from(since + deadline)));
                if let Some(RolloutStatus::Waits(why)) = rollout_status(self.app, turn.seen) {
                    turn.blocked(NotYet::Gate(why));
                }
            }
        }
    }
}

enum RolloutStatus {
    Complete,
    /// The Deployment's Progressing condition is False.
    Stalls,
    Waits(String),
}

/// Returns the rollout's progress, or `None` while the API server is not responding.
fn rollout_status(app: AppId, seen: &Reported<'_>) -> Option<RolloutStatus> {
    seen.api.ok()?;
    let (store, asked) = (seen.store(), &seen.spec.apps[app]);
    let object = store.deployments().now(app);
    if asked.rollout.kind == RolloutKind::OnDelete {
        return Some(RolloutStatus::Complete);
    }
    let (mut updated, mut available, mut old) = (0, 0, 0);
    for pod in store.pods_of(app).iter().map(|pod| store.pods().now(*pod)).filter(|pod| pod.is_live()) {
        let newest = store.sets().now(pod.set).template == object.template;
        updated += u32::from(newest);
        old += u32::from(!newest);
        let since = pod.ready_since + asked.rollout.min_ready;
        available += u32::from(newest && pod.ready && since <= seen.now);
    }
    let held = if asked.is_stateful() { asked.rollout.partition.min(object.replicas) } else { 0 };
    let wanted = seen.pods_wanted(app) - held;
    Some(match (updated, available) {
        _ if object.stalls => RolloutStatus::Stalls,
        (updated, _) if updated < wanted => {
            RolloutStatus::Waits(format!("rollout of {}: {updated} of {wanted} pods are updated", asked.name))
        }
        _ if old > held => RolloutStatus::Waits(format!("rollout of {}: {old} old pod(s) still running", asked.name)),
        (_, available) if available < wanted => RolloutStatus::Waits(format!(
            "rollout of {}: {available} of {wanted} updated pods are available",
            asked.name
        )),
        _ => RolloutStatus::Complete,
    })
}
