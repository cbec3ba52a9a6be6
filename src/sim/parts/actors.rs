//! Runs the actors (the upgrade tool, rollouts and autoscalers): wakes them, executes their commands and records why
//! they wait. The upgrade tool is actor 0.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::rollback_log::{RollbackLog, Signals};
use crate::base::{Collect, DynSort, Id, Time, VecSet};
use crate::observe::figures::RunStatistics;
use crate::scenario::commands::loaded::LoadedRunbook;
use crate::scenario::loading::load::Scenario;
use crate::sim::readings::blocker::{
    append_root_causes, describe_wait_reason, describe_webhook_rejection, find_causes,
};
use crate::sim::readings::end_state;
use crate::sim::readings::pool_times::Waits;
use crate::sim::result::outcome::StopCauses;
use crate::strategy::actor::Actor;
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::step_failure::StepFailure;
use crate::strategy::actor::wait::{WaitReason, Wakeups};
use crate::strategy::beside::rebalancing::ZoneRebalancer;
use crate::strategy::machinery::Window;
use crate::strategy::manual::rollout_restart::RolloutRestart;
use crate::strategy::runbook::run::RunbookRun;
use crate::world::cluster::World;
use crate::world::ids::{ActorId, ClientId, NodeId, PoolId};
use crate::world::messages::command::{Command, CommandResponse};
use crate::world::messages::disturbance::Disturbance;
use crate::world::messages::effects::ApiResult;
use crate::world::messages::event::Event;
use crate::world::messages::fact::{Fact, StepPhase, UpgradeUnit};
use crate::world::messages::reported::{StaticPod, VisibleChanges};

/// The runtime state of one actor (an upgrade tool, rollout or autoscaler), including the condition that it waits for.
#[derive(Clone, Debug)]
struct ActorRunner {
    actor: Box<dyn Actor>,
    /// The upgrade tool's initial state, restored when it restarts after a crash. Always kept, because `rollproof
    /// prove` can add a crash to a run in progress.
    initial_state: Option<Arc<dyn Actor>>,
    is_crashed: bool,
    /// Number of commands issued so far, across all restarts of the upgrade tool.
    commands_issued: u32,
    /// Number of commands that the upgrade tool issued before its last restart. Responses to them are dropped.
    commands_before_restart: u32,
    client: ClientId,
    wait: Wakeups,
    /// Whether any cluster change should wake this tool or controller at its next poll. Cleared by the first such
    /// change, because later changes cannot wake it any sooner.
    polls_any_change: bool,
    /// Generation of the current wake-up timer. Timers of older generations are ignored.
    timer_generation: u32,
    wakeup_at: Option<Time>,
    /// When this tool or controller last acted. Cluster changes at that same instant wake it only at its next poll.
    last_acted_at: Option<Time>,
    pending_commands: u32,
    wait_reasons: Vec<WaitReason>,
    log_messages: Vec<(Time, String)>,
    result: Option<Result<(), String>>,
    ended_at: Option<Time>,
    /// The name of a background controller, such as the cluster-autoscaler. `None` for the upgrade tool and rollouts.
    background_name: Option<&'static str>,
}

/// The upgrade tool, rollouts and autoscalers of a run. The upgrade tool comes first.
#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct ToolAndControllerRunners {
    runners: Vec<ActorRunner>,
    /// Reusable buffer for the static pod status of each control-plane node.
    static_pods: Vec<[StaticPod; 4]>,
    /// Reusable buffer for the commands that a tool or controller issues in one step. Empty between calls.
    command_buffer: Orders,
    /// Whether the upgrade counts as failed if the upgrade tool finishes with nodes still below the target version.
    must_reach_target_version: bool,
    /// The nodes that a custom tool has cordoned, and not uncordoned. `None` for a built-in tool.
    cordoned: Option<VecSet<NodeId>>,
    /// The actor that rebalances node groups across zones. It joins `runners` only once rebalancing removes a node,
    /// which most runs never do.
    zone_rebalancer: Option<ZoneRebalancer>,
    /// `None` unless the tool obeys a `[rollback]`.
    pub(in crate::sim) rollback: Option<RollbackLog>,
    /// `None` if the run needs no times by node pool.
    pub(in crate::sim) waits: Option<Waits>,
    /// The failures that the upgrade tool has not overcome.
    setbacks: Vec<StepFailure>,
    /// Whether the tool has taken a node down although an API error had ended its drain.
    pub(in crate::sim) has_aborted_drain: bool,
    /// What held the upgrade up when the tool failed. The cluster can recover afterwards.
    failure: Option<StopCauses>,
}

impl ToolAndControllerRunners {
    pub(in crate::sim) fn new(scenario: &Scenario, world: &mut World) -> ToolAndControllerRunners {
        let mut actors = Self {
            must_reach_target_version: end_state::must_reach_target(scenario),
            cordoned: scenario.own.has_strategy(scenario.plan.strategy.entry).then(VecSet::new),
            zone_rebalancer: Some(scenario.plan.rebalancing.clone()),
            rollback: scenario.effective_rollback().map(|_| RollbackLog::default()),
            waits: Some(Waits::default()),
            ..Self::default()
        };
        actors.add_actor(scenario.build_upgrade_tool(), None, world);
        actors.runners[0].initial_state = Some(scenario.build_upgrade_tool().into());
        for (app, asked) in scenario.spec.apps.entries() {
            if let Some(at) = asked.restart_at {
                actors.add_actor(Box::new(RolloutRestart::new(app, Time::ZERO + at)), None, world);
            }
        }
        for rollout in &scenario.plan.rollouts {
            actors.add_actor(rollout.actor(), None, world);
        }
        for beside in &scenario.plan.beside {
            actors.add_actor(beside.actor(), Some(beside.entry.entry.name), world);
        }
        actors
    }

    fn add_actor(&mut self, actor: Box<dyn Actor>, background_name: Option<&'static str>, world: &mut World) {
        let index = self.runners.len();
        let client = world.add_operator(ActorId::from_index(index), actor.api_rate());
        self.runners.push(ActorRunner {
            actor,
            initial_state: None,
            is_crashed: false,
            commands_issued: 0,
            commands_before_restart: 0,
            client,
            wait: Wakeups::until(Time::ZERO),
            polls_any_change: false,
            timer_generation: 0,
            wakeup_at: None,
            last_acted_at: None,
            pending_commands: 0,
            wait_reasons: Vec::new(),
            log_messages: Vec::new(),
            result: None,
            ended_at: None,
            background_name,
        });
        self.reset_wakeup_timer(index, world);
    }

    pub(in crate::sim) fn upgrade_result(&self) -> Option<&Result<(), String>> {
        self.runners.first()?.result.as_ref()
    }

    pub(in crate::sim) fn upgrade_ended_at(&self) -> Option<Time> {
        self.runners.first()?.ended_at
    }

    pub(in crate::sim) fn maintenance_window(&self) -> Option<Window> {
        self.runners.first()?.actor.maintenance_window()
    }

    /// The upgrade tool's waits, including the one that it is still in.
    pub(in crate::sim) fn take_waits(&mut self, world: &World) -> Option<Waits> {
        let mut waits = self.waits.take()?;
        if let Some(tool) = self.runners.first().filter(|tool| tool.result.is_none()) {
            waits.count(&tool.wait_reasons, world);
        }
        Some(waits)
    }

    /// The runbook that the upgrade tool is executing, if the strategy is a runbook.
    pub(in crate::sim) fn runbook(&self) -> Option<&RunbookRun> {
        self.runners.first()?.actor.as_runbook()
    }

    pub(in crate::sim) fn retired_pools(&self) -> &[PoolId] {
        self.runbook().map_or(&[], RunbookRun::retired_pools)
    }

    /// See [`RunbookRun::extend`].
    pub(in crate::sim) fn extend_runbook(&mut self, loaded: &LoadedRunbook) {
        if let Some(run) = self.runners.first_mut().and_then(|tool| tool.actor.as_runbook_mut()) {
            run.extend(Arc::clone(&loaded.runbook), Arc::clone(&loaded.prepared));
        }
    }

    /// Whether the upgrade tool or a rollout has a timer set or a command awaiting a response.
    pub(in crate::sim) fn has_foreground_work(&self) -> bool {
        let mut tools = self.runners.iter().filter(|runner| runner.background_name.is_none());
        tools.any(|runner| runner.wakeup_at.is_some() || runner.pending_commands > 0)
    }

    /// Whether a background controller, such as an autoscaler, has a timer set or a command awaiting a response. Its
    /// work may unblock the upgrade.
    pub(in crate::sim) fn has_background_work(&self) -> bool {
        let mut controllers = self.runners.iter().filter(|runner| runner.background_name.is_some());
        controllers.any(|runner| runner.wakeup_at.is_some() || runner.pending_commands > 0)
    }

    /// The log messages of the upgrade tool, rollouts and background controllers, in time order. Those of background
    /// controllers are prefixed with the controller's name.
    pub(in crate::sim) fn log_messages(&self) -> Vec<(Time, String)> {
        let describe = |runner: &ActorRunner| {
            let by = runner.background_name.map_or(String::new(), |name| format!("{name}: "));
            runner.log_messages.iter().map(|(at, text)| (*at, format!("{by}{text}"))).collect_vec()
        };
        let mut all = self.runners.iter().flat_map(describe).collect_vec();
        all.dyn_sort_by_key(|(at, _)| *at);
        all
    }

    pub(in crate::sim) fn describe_upgrade_blocker(&self, world: &World) -> String {
        let Some(runner) = self.runners.first() else { return String::new() };
        if runner.is_crashed {
            return "the upgrade tool crashed and has not been restarted".to_owned();
        }
        let mut seen = BTreeSet::new();
        let webhooks = world.api().refusing().map(|refusing| describe_webhook_rejection(refusing, world));
        let reasons = webhooks
            .chain(runner.wait_reasons.iter().flat_map(WaitReason::each).map(|why| describe_wait_reason(why, world)));
        let mut reasons = reasons.filter(|reason| seen.insert(reason.clone())).collect_vec();
        if reasons.is_empty() && self.runbook().is_none() {
            reasons.push("the upgrade tool has not ended, and gives no reason for waiting".to_owned());
        }
        let more = reasons.len().saturating_sub(3);
        reasons.truncate(3);
        let more = if more > 0 { format!("; and {more} more") } else { String::new() };
        let command =
            self.runbook().and_then(RunbookRun::describe_running_command).map(|command| format!("{command} waits: "));
        let message = format!("{}{}{more}", command.unwrap_or_default(), reasons.join("; "));
        append_root_causes(message, &self.stop_causes(world), world)
    }

    /// The conditions that the upgrade tool was last waiting for.
    pub(in crate::sim) fn wait_reasons(&self) -> impl Iterator<Item = &WaitReason> {
        let alive = self.runners.first().filter(|runner| !runner.is_crashed);
        alive.into_iter().flat_map(|runner| &runner.wait_reasons).flat_map(WaitReason::each)
    }

    /// Why the upgrade tool has failed, or what it waits for.
    pub(in crate::sim) fn stop_causes(&self, world: &World) -> StopCauses {
        // A requested rollback is the cause only once it is over.
        let so_far = || StopCauses { is_requested: false, ..find_causes(&self.setbacks, world) };
        let mut causes = self.failure.clone().unwrap_or_else(so_far);
        let is_pdb = |it: &WaitReason| matches!(it, WaitReason::BudgetSpent { .. } | WaitReason::SeveralBudgets { .. });
        causes.has_pdb |= self.wait_reasons().any(is_pdb);
        causes
    }

    pub(in crate::sim) fn on_timer(&mut self, actor: ActorId, timer_generation: u32, world: &mut World) {
        let runner = &mut self.runners[actor.index()];
        if runner.timer_generation == timer_generation {
            runner.wakeup_at = None;
            self.run_actor(actor.index(), &[], world);
        }
    }

    pub(in crate::sim) fn on_response(
        &mut self,
        actor: ActorId,
        command_id: u32,
        result: ApiResult,
        world: &mut World,
    ) {
        let runner = &mut self.runners[actor.index()];
        runner.pending_commands = runner.pending_commands.saturating_sub(1);
        // Drop responses to commands that the upgrade tool issued before it restarted. Their ids are below
        // `commands_before_restart`.
        if let Some(command_id) = command_id.checked_sub(runner.commands_before_restart) {
            self.run_actor(actor.index(), &[CommandResponse { order: command_id, result }], world);
        }
    }

    /// Stops the upgrade tool if `disturbance` crashes it, and restarts the tool if `disturbance` repairs that crash.
    /// Ignores any other disturbance.
    pub(in crate::sim) fn apply_tool_fault(
        &mut self,
        disturbance: Option<Disturbance>,
        figures: &RunStatistics,
        world: &mut World,
    ) {
        let Some(runner) = self.runners.first_mut().filter(|runner| runner.result.is_none()) else { return };
        match disturbance {
            Some(Disturbance::StopPlan) => {
                let actor = ActorId::from_index(0);
                let open = figures.upgrade_steps_in_progress().filter(|step| step.actor == actor);
                world.effects().facts.extend(open.map(|step| Fact::StepEnded {
                    actor,
                    unit: step.unit,
                    phase: step.phase,
                }));
                runner.is_crashed = true;
                runner.wait = Wakeups::default();
                runner.wait_reasons.clear();
                runner.log_messages.push((world.now(), "the upgrade tool crashed".to_owned()));
                self.reset_wakeup_timer(0, world);
            }
            Some(Disturbance::StartPlan) if runner.is_crashed => {
                runner.is_crashed = false;
                let from_scratch = || Some(runner.initial_state.as_ref()?.boxed_clone());
                if let Some(restarted) = runner.actor.resumed().or_else(from_scratch) {
                    runner.actor = restarted;
                }
                runner.commands_before_restart = runner.commands_issued;
                runner.log_messages.push((world.now(), "the upgrade tool was restarted".to_owned()));
                self.run_actor(0, &[], world);
            }
            Some(_) | None => {}
        }
    }

    /// Schedules a wake-up at the next poll of each tool or controller that watches the changed cluster state.
    pub(in crate::sim) fn on_cluster_change(&mut self, changes: &VisibleChanges, world: &mut World) {
        if let Some(rebalancing) = self.zone_rebalancer.take_if(|_| !world.cloud().removed_by_rebalancing().is_empty())
        {
            self.add_actor(Box::new(rebalancing), Some(ZoneRebalancer::DISPLAY_NAME), world);
        }
        for index in 0..self.runners.len() {
            let runner = &mut self.runners[index];
            if runner.result.is_some() || !runner.wait.polls_anything() {
                continue;
            }
            let idle = !(changes.machines || changes.api || changes.control_plane || !changes.ended.is_empty());
            if idle && !runner.polls_any_change {
                continue;
            }
            runner.polls_any_change &= !changes.any;
            let now = world.now();
            let from = if runner.last_acted_at == Some(now) { now + crate::base::Span::nanos(1) } else { now };
            if let Some(tick) = runner.wait.tick(changes, from)
                && runner.wakeup_at.is_none_or(|scheduled| tick < scheduled)
            {
                self.schedule_wakeup(index, tick, world);
            }
        }
    }

    fn schedule_wakeup(&mut self, actor_index: usize, at: Time, world: &mut World) {
        let runner = &mut self.runners[actor_index];
        runner.timer_generation += 1;
        runner.wakeup_at = Some(at);
        let event = Event::Actor { actor: ActorId::from_index(actor_index), alarm: runner.timer_generation };
        world.effects().queue.push(at, event);
    }

    fn reset_wakeup_timer(&mut self, actor_index: usize, world: &mut World) {
        let runner = &mut self.runners[actor_index];
        if runner.wakeup_at == runner.wait.alarm && runner.wakeup_at.is_some() {
            return;
        }
        runner.timer_generation += 1;
        runner.wakeup_at = None;
        if let Some(at) = runner.wait.alarm {
            self.schedule_wakeup(actor_index, at.max(world.now()), world);
        }
    }

    fn run_actor(&mut self, actor_index: usize, answers: &[CommandResponse], world: &mut World) {
        let runner = &mut self.runners[actor_index];
        if runner.result.is_some() || runner.is_crashed {
            return;
        }
        if let Some(waits) = self.waits.as_mut().filter(|_| actor_index == 0) {
            waits.count(&runner.wait_reasons, world);
        }
        let orders = &mut self.command_buffer;
        let api = world.reported(runner.client, &mut self.static_pods);
        runner.wait = runner.actor.act(&world.view(api, &self.static_pods), answers, orders);
        if api.is_err() && world.may_answer(runner.client) {
            // The API request failed, but a new connection may succeed. Wake the actor at its next poll to retry.
            let again = runner.wait.all_polls().map(|(poll, _)| poll.after(world.now()));
            runner.wait.alarm = again.chain(runner.wait.alarm).min();
        }
        runner.polls_any_change = runner.wait.watches_anything();
        runner.last_acted_at = Some(world.now());
        let actor = ActorId::from_index(actor_index);
        if actor_index == 0 {
            self.has_aborted_drain |= update_setbacks(&mut self.setbacks, orders);
        }
        if !orders.blocked.is_empty() || !orders.commands.is_empty() || !orders.setbacks.is_empty() {
            orders.setbacks.clear();
            runner.wait_reasons.clear();
            std::mem::swap(&mut runner.wait_reasons, &mut orders.blocked);
        }
        if !orders.remarks.is_empty() {
            runner.log_messages.extend(orders.remarks.drain(..).map(|remark| (world.now(), remark)));
        }
        let signals = (actor_index == 0 && self.rollback.is_some()).then(|| Signals::of(orders));
        let facts = &mut world.effects().facts;
        for (unit, phase, begins) in orders.phases.drain(..) {
            facts.push(if begins {
                Fact::StepBegan { actor, unit, phase }
            } else {
                Fact::StepEnded { actor, unit, phase }
            });
        }
        for (app, stage, percent) in orders.rollouts.drain(..) {
            facts.push(Fact::RolloutIs { app, stage, percent });
        }
        let end_of_facts = facts.len();
        runner.pending_commands += orders.commands.len() as u32;
        if let Some(cordoned) = self.cordoned.as_mut().filter(|_| actor_index == 0) {
            update_cordons(cordoned, orders);
        }
        for (order, command) in orders.commands.drain(..) {
            let number = runner.commands_before_restart + order;
            runner.commands_issued = number + 1;
            world.order(actor, runner.client, number, command);
        }
        if let Some(ended) = orders.ended.take() {
            self.end_actor(actor_index, ended, end_of_facts, world);
        }
        self.reset_wakeup_timer(actor_index, world);
        if let Some((log, signals)) = self.rollback.as_mut().zip(signals) {
            log.update(signals, world);
        }
    }

    /// Records how an actor has ended, as the fact at `fact_index`. This must follow its last commands, because they
    /// may remove outdated nodes.
    fn end_actor(&mut self, actor_index: usize, ended: Result<(), String>, fact_index: usize, world: &mut World) {
        let is_tool = actor_index == 0;
        let ended = if is_tool { ended.and_then(|()| self.check_end_state(world)) } else { ended };
        let actor = ActorId::from_index(actor_index);
        world.effects().facts.insert(fact_index, Fact::PlanEnded { actor, completed: ended.is_ok() });
        if is_tool && ended.is_err() {
            self.failure = Some(find_causes(&self.setbacks, world));
        }
        let runner = &mut self.runners[actor_index];
        runner.result = Some(ended);
        runner.ended_at = Some(world.now());
    }

    /// Checks what a tool that reports success has left behind.
    fn check_end_state(&self, world: &World) -> Result<(), String> {
        if self.must_reach_target_version {
            let retired = self.runners[0].actor.as_runbook().map_or(&[][..], RunbookRun::retired_pools);
            end_state::check_all_nodes_upgraded(world, retired)?;
        }
        self.cordoned.as_ref().map_or(Ok(()), |cordoned| end_state::check_uncordoned(cordoned, world))
    }
}

fn update_cordons(cordoned: &mut VecSet<NodeId>, orders: &Orders) {
    for (_, command) in &orders.commands {
        if let Command::Cordon(node) = command {
            cordoned.insert(*node);
        } else if let Command::Uncordon(node) = command {
            cordoned.remove(node);
        }
    }
}

/// Moves the new setbacks out of `orders`, and forgets the failed drain of a node that the tool now takes down.
/// Returns whether an API error had ended such a drain.
fn update_setbacks(setbacks: &mut Vec<StepFailure>, orders: &mut Orders) -> bool {
    for step_failure in orders.setbacks.drain(..) {
        if !setbacks.contains(&step_failure) {
            setbacks.push(step_failure);
        }
    }
    let takes_down = |node| orders.phases.contains(&(UpgradeUnit::Node(node), StepPhase::Transition, true));
    let is_aborted =
        setbacks.iter().any(|step_failure| matches!(step_failure, StepFailure::Api(node) if takes_down(*node)));
    setbacks.retain(|step_failure| !step_failure.drained_node().is_some_and(takes_down));
    is_aborted
}
