//! The operator of `[rollback]`, who cancels an upgrade and runs the same tool again with the old node image.

use super::arrival::{InstanceRef, NodeSlot, UpgradeGroup};
use super::command_batch::NodeApiRequestBatch;
use super::select::just_terminated_instances;
use crate::base::{Collect, Span, Time};
use crate::strategy::actor::{Actor, Orders, Wakeups, Window};
use crate::strategy::actor_sequence::UpgradeToolSequence;
use crate::strategy::rollback::RollbackTrigger;
use crate::strategy::turn::{ActorTurn, CommandIds};
use crate::world::ids::{NodeId, PoolId};
use crate::world::messages::{Command, CommandResponse, Course, ReportedState, StepPhase, TargetVersions, UpgradeUnit};

/// The time to cancel a tool, in which its last requests arrive. An estimate.
const CANCEL_TIME: Span = Span::secs(5);

/// Runs an upgrade tool until its trigger, and then returns all workers to their old version.
#[derive(Clone, Debug)]
pub(crate) struct Reverting {
    /// The tool in its initial state.
    tool: Box<dyn Actor>,
    sequence: UpgradeToolSequence,
    trigger: RollbackTrigger,
    /// When the upgrade starts.
    start: Time,
    state: State,
    /// Whether the tool has reached the workers. An upgrade of the control plane is never interrupted.
    has_begun: bool,
    /// The tool's unfinished phases.
    phases: Vec<(UpgradeUnit, StepPhase)>,
    /// The nodes that the tool has requested, and that are not launched yet.
    launches: Vec<Launch>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The tool has not acted since it was started.
    Starting,
    Upgrading(Course),
    /// The tool has finished before the time of the rollback.
    Waiting,
    Canceling,
    Restoring,
    Returning,
}

#[derive(Clone, Copy, Debug)]
struct Launch {
    pool: PoolId,
    slot: u32,
    instance: InstanceRef,
}

impl Reverting {
    pub(crate) fn new(tool: Box<dyn Actor>, trigger: RollbackTrigger, start: Span) -> Reverting {
        Reverting {
            sequence: UpgradeToolSequence::new(tool.clone()),
            tool,
            trigger,
            start: Time::ZERO + start,
            state: State::Starting,
            has_begun: false,
            phases: Vec::new(),
            launches: Vec::new(),
        }
    }

    fn due_at(&self) -> Option<Time> {
        match self.trigger {
            RollbackTrigger::After(delay) => Some(self.start + delay),
            RollbackTrigger::Share(_) => None,
        }
    }

    /// How far the tool may go. After a crash, the workers that it had upgraded count too.
    fn course(&self, seen: &ReportedState<'_>) -> Course {
        let RollbackTrigger::Share(share) = self.trigger else { return Course::Forward };
        let pools = seen.spec.pools.iter().filter(|pool| pool.upgrade);
        let workers = pools.map(|pool| pool.count).sum();
        let limit = RollbackTrigger::workers(share, workers);
        Course::UpTo(limit.saturating_sub(new_workers(seen).count() as u32))
    }

    /// Runs the tool, and notes what it would leave behind if it were canceled now.
    fn upgrade(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let first_phase = orders.phases.len();
        let first_command = orders.commands.len();
        self.launches.retain(|launch| launch.instance.node(seen).is_none());
        let wait = self.sequence.run_current_actor(seen, answers, orders);
        for &(unit, phase, begins) in &orders.phases[first_phase..] {
            self.phases.retain(|open| *open != (unit, phase));
            self.phases.extend(begins.then_some((unit, phase)));
            self.has_begun |= is_of_workers(unit, seen);
        }
        for (_, command) in &orders.commands[first_command..] {
            if let Command::Grow { pool, slot } = *command {
                let instance = InstanceRef::Coming(NodeSlot::in_pool(pool, slot), seen.machines());
                self.launches.push(Launch { pool, slot, instance });
            } else if let Command::Forgo { pool, slot } = *command {
                self.launches.retain(|launch| (launch.pool, launch.slot) != (pool, slot));
            }
        }
        wait
    }

    /// Abandons the tool. The simulation reverts the launch templates when it sees the phase begin.
    fn cancel(&mut self, seen: &ReportedState<'_>, orders: &mut Orders) {
        for (unit, phase) in self.phases.drain(..) {
            orders.end(unit, phase);
        }
        orders.blocked.clear();
        orders.begin(UpgradeUnit::Cluster, StepPhase::Rollback);
        orders.remarks.push("rolling back: the operator returns the workers to the old node image".to_owned());
        let launches = self.launches.drain(..).map(|Launch { pool, slot, .. }| Command::Forgo { pool, slot });
        let restore = Restore::new(launches.collect_vec(), seen.now + CANCEL_TIME);
        self.sequence.switch_to(Box::new(restore), orders);
        self.state = State::Restoring;
    }

    fn go_back(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let goal = TargetVersions { nodes: seen.spec.control_plane.from, ..seen.goal };
        let seen = &ReportedState { goal, course: Course::Back, workers_only: true, ..*seen };
        let wait = self.sequence.run_current_actor(seen, answers, orders);
        if let Some(result) = orders.ended.take() {
            let result = result.and_then(|()| check_all_old(seen, orders));
            if result.is_ok() {
                orders.end(UpgradeUnit::Cluster, StepPhase::Rollback);
            }
            orders.ended = Some(result.map_err(|why| format!("the rollback failed: {why}")));
        }
        wait
    }
}

impl Actor for Reverting {
    fn act(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let due_at = self.due_at();
        let is_due = due_at.is_some_and(|at| seen.now >= at);
        loop {
            match self.state {
                State::Starting => self.state = State::Upgrading(self.course(seen)),
                State::Upgrading(course) => {
                    let mut wait = self.upgrade(&ReportedState { course, ..*seen }, answers, orders);
                    match orders.ended {
                        Some(Err(_)) => return wait,
                        Some(Ok(())) => self.state = State::Waiting,
                        None if is_due && self.has_begun => self.state = State::Canceling,
                        None => {
                            wait.alarm = wait.alarm.into_iter().chain(due_at.filter(|_| !is_due)).min();
                            return wait;
                        }
                    }
                }
                State::Waiting => {
                    orders.ended = None;
                    match due_at {
                        Some(at) if !is_due => return Wakeups::until(at),
                        Some(_) | None => self.state = State::Canceling,
                    }
                }
                State::Canceling => self.cancel(seen, orders),
                State::Restoring => {
                    let wait = self.sequence.run_current_actor(seen, answers, orders);
                    if orders.ended.is_none() {
                        return wait;
                    }
                    self.sequence.switch_to(self.tool.clone(), orders);
                    self.state = State::Returning;
                }
                State::Returning => return self.go_back(seen, answers, orders),
            }
        }
    }

    fn api_rate(&self) -> (u32, u32) {
        self.tool.api_rate()
    }

    fn maintenance_window(&self) -> Option<Window> {
        self.tool.maintenance_window()
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }

    /// An operator who has decided to roll back does not upgrade again.
    fn resumed(&self) -> Option<Box<dyn Actor>> {
        let state = match self.state {
            State::Starting | State::Upgrading(_) => State::Starting,
            State::Waiting => State::Waiting,
            State::Canceling | State::Restoring | State::Returning => State::Canceling,
        };
        let fresh = Reverting::new(self.tool.clone(), self.trigger, self.start.since(Time::ZERO));
        Some(Box::new(Reverting { state, has_begun: self.has_begun, ..fresh }))
    }
}

fn is_of_workers(unit: UpgradeUnit, seen: &ReportedState<'_>) -> bool {
    match unit {
        UpgradeUnit::Pool(_) => true,
        UpgradeUnit::Node(node) => seen.instance(node).pool.is_some(),
        UpgradeUnit::Masters | UpgradeUnit::Cluster => false,
    }
}

fn new_workers<'s>(seen: &'s ReportedState<'_>) -> impl Iterator<Item = NodeId> + 's {
    let workers = UpgradeGroup::AllWorkers.machines(seen).map(|(node, _)| node);
    workers.filter(|node| !seen.old_images.contains(*node))
}

fn check_all_old(seen: &ReportedState<'_>, orders: &Orders) -> Result<(), String> {
    let terminated = just_terminated_instances(orders);
    match new_workers(seen).find(|node| !terminated.contains(node)) {
        Some(node) => Err(format!("node {} still has the new image", seen.instance(node).label)),
        None => Ok(()),
    }
}

/// Withdraws a canceled tool's requests for nodes, and returns the workers that it had marked to service.
#[derive(Clone, Debug)]
struct Restore {
    withdrawals: Vec<Command>,
    /// When the tool's last requests have arrived.
    settled_at: Time,
    batch: Option<NodeApiRequestBatch>,
    command_ids: CommandIds,
}

impl Restore {
    fn new(withdrawals: Vec<Command>, settled_at: Time) -> Restore {
        Restore { withdrawals, settled_at, batch: None, command_ids: CommandIds::default() }
    }

    fn advance(&mut self, turn: &mut ActorTurn<'_, '_>) {
        for command in self.withdrawals.drain(..) {
            turn.give(command);
        }
        if turn.now() < self.settled_at {
            return turn.pause_until(self.settled_at);
        }
        let batch = self.batch.get_or_insert_with(|| NodeApiRequestBatch::new(unmark_commands(turn.seen), turn));
        match batch.advance_to_result(true, turn) {
            Some(_) => turn.orders.ended = Some(Ok(())),
            None => batch.register_wakeups(turn),
        }
    }
}

impl Actor for Restore {
    fn act(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let mut command_ids = self.command_ids;
        let mut turn = ActorTurn::new(seen, answers, orders, &mut command_ids);
        self.advance(&mut turn);
        turn.finish(&mut self.command_ids)
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }
}

fn unmark_commands(seen: &ReportedState<'_>) -> Vec<Command> {
    let mut commands = Vec::new();
    for (node, _) in UpgradeGroup::AllWorkers.machines(seen) {
        let Some(object) = seen.node(node) else { continue };
        commands.extend(object.unschedulable.then_some(Command::Uncordon(node)));
        commands.extend(object.excluded_from_balancers.then_some(Command::IncludeInBalancers(node)));
        commands.extend(object.prefer_no_schedule.then_some(Command::UntaintForUpdate(node)));
    }
    commands
}
