//! The upgrade of one node group: node selection, surge, tainting or cordoning, the per-node upgrades, and the
//! finishing steps.

mod concurrency;
mod prepare;
mod rollback;
mod spare_room;
mod state;

use std::borrow::Cow;
use std::collections::VecDeque;

use super::arrival::{InstanceRef, UpgradeGroup};
use super::condition::HealthCheckScope;
use super::health_check::RunningHealthCheck;
use super::node_context::NodeGroupUpgradeContext;
use super::node_upgrade::{NodeUpgrade, NodeUpgradeFailure};
use super::options::ToolOptions;
use super::plan::*;
use super::rollback_steps;
use super::select::{NodesToUpgrade, select_nodes_to_upgrade, surplus_instance_count};
use crate::base::{Collect, Time};
use crate::strategy::actor::step_failure::StepFailure;
use crate::strategy::actor::turn::ActorTurn;
use crate::world::ids::{NodeId, ZoneId};
use crate::world::messages::command::Command;
use crate::world::messages::fact::StepPhase;
use state::NodeGroupState::{self, *};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupUpgradeAbortReason {
    pub(super) message: String,
    /// Whether the node group's error also stops the whole upgrade plan.
    pub(super) stops_plan: bool,
}

#[derive(Clone, Debug)]
pub(super) struct NodeGroupUpgrade {
    group: UpgradeGroup,
    options: ToolOptions,
    nodes_to_upgrade: Vec<NodeId>,
    initial_size: usize,
    pending_nodes: VecDeque<NodeId>,
    /// Why the node group is rolling back. Empty if it is not, or if it only removes the surge nodes of an earlier run.
    rollback_reason: String,
    /// Nodes that the tool upgraded or removed from etcd before it was interrupted, each with the step to resume at.
    partly_upgraded: Vec<(NodeId, usize)>,
    running_node_upgrades: Vec<NodeUpgrade>,
    /// When the upgrade of this group's first node started.
    start_time: Option<Time>,
    /// When that of the latest one did.
    latest_start: Time,
    /// The zone of the node whose upgrade started last.
    zone: Option<ZoneId>,
    /// When the cluster upgrade began. Some tools count a node's upgrade timeout from then, not from the node's start.
    waiting_since: Time,
    surge_nodes: Vec<InstanceRef>,
    /// Whether the cloud provider lacked capacity for the full surge, so that nodes are upgraded one at a time with a
    /// single surge node.
    lacks_surge_capacity: bool,
    /// Surge nodes that the upgrade tool launched but did not use before it was interrupted.
    leftover_surge_nodes: Vec<NodeId>,
    /// Number of instances above the node group's size that the upgrade tool added before it was interrupted.
    surplus_instances: usize,
    claimed_slots: Vec<u32>,
    /// The latest node that was launched for an unschedulable pod.
    provisioned: Option<InstanceRef>,
    quarantined_nodes: usize,
    /// Whether the old nodes have been deleted, which makes a rollback impossible.
    old_nodes_deleted: bool,
    /// Whether the tool goes back on an upgrade of this group that was not complete.
    was_canceled: bool,
    state: NodeGroupState,
}

impl NodeGroupUpgrade {
    /// Creates a node group's upgrade, or returns `None` if there is nothing to do. `plan_start` is when the cluster
    /// upgrade first started. `leftover_surge_nodes` lists the surge nodes launched before the upgrade tool was
    /// interrupted; those of this group are removed from the list and reused.
    pub(super) fn new(
        group: UpgradeGroup,
        stage: &Stage,
        plan_start: Time,
        leftover_surge_nodes: &mut Vec<NodeId>,
        turn: &ActorTurn<'_, '_>,
    ) -> Option<NodeGroupUpgrade> {
        let cluster = turn.seen;
        let NodesToUpgrade { nodes, partly_upgraded, group_size } =
            select_nodes_to_upgrade(group, stage, plan_start, turn);
        // Only a single node pool or the control plane can have surge nodes.
        let can_surge = matches!(group, UpgradeGroup::Masters | UpgradeGroup::Workers(_));
        let (own, others): (Vec<NodeId>, Vec<NodeId>) =
            leftover_surge_nodes.iter().partition(|node| can_surge && group.has(cluster.instance(**node), cluster));
        *leftover_surge_nodes = others;
        let surplus_instances = if own.is_empty() { 0 } else { surplus_instance_count(group, cluster) };
        // A crashed upgrade tool may have upgraded every node but left its surge nodes, which must still be removed.
        let removes_surge_nodes =
            |step: &FinalStep| matches!(step, FinalStep::RemoveExtras(_) | FinalStep::ShrinkGroup(_));
        let has_surge_to_remove = !own.is_empty() && stage.finish.iter().any(removes_surge_nodes);
        (!nodes.is_empty() || has_surge_to_remove).then(|| NodeGroupUpgrade {
            surplus_instances,
            initial_size: group_size.saturating_sub(own.len()),
            partly_upgraded,
            was_canceled: rollback::was_canceled(group, nodes.len() < group_size, cluster),
            waiting_since: plan_start,
            leftover_surge_nodes: own,
            ..NodeGroupUpgrade::of(group, nodes)
        })
    }

    fn of(group: UpgradeGroup, nodes: Vec<NodeId>) -> NodeGroupUpgrade {
        NodeGroupUpgrade {
            group,
            options: ToolOptions::DEFAULT,
            surplus_instances: 0,
            initial_size: nodes.len(),
            pending_nodes: nodes.iter().copied().collect(),
            rollback_reason: String::new(),
            nodes_to_upgrade: nodes,
            partly_upgraded: Vec::new(),
            running_node_upgrades: Vec::new(),
            start_time: None,
            latest_start: Time::ZERO,
            zone: None,
            waiting_since: Time::ZERO,
            surge_nodes: Vec::new(),
            lacks_surge_capacity: false,
            leftover_surge_nodes: Vec::new(),
            claimed_slots: Vec::new(),
            provisioned: None,
            quarantined_nodes: 0,
            old_nodes_deleted: false,
            was_canceled: false,
            state: Begin,
        }
    }

    /// Sets when the cluster upgrade began. Some tools count a node's upgrade timeout from then, not from the node's
    /// start.
    pub(super) fn with_upgrade_start(self, since: Time) -> NodeGroupUpgrade {
        NodeGroupUpgrade { waiting_since: since, ..self }
    }

    pub(super) fn with_options(self, options: ToolOptions) -> NodeGroupUpgrade {
        NodeGroupUpgrade { options, ..self }
    }

    pub(super) fn group(&self) -> UpgradeGroup {
        self.group
    }

    pub(super) fn result(&self) -> Option<&Result<(), GroupUpgradeAbortReason>> {
        if let Finished(result) = &self.state { Some(result) } else { None }
    }

    /// Advances the group's upgrade as far as possible. `window_open` is whether the maintenance window lets a node
    /// upgrade start.
    pub(super) fn advance_upgrade(&mut self, stage: &Stage, window_open: bool, turn: &mut ActorTurn<'_, '_>) {
        self.advance_node_upgrades(stage, turn);
        while let Some(next) = self.next_state(stage, window_open, turn) {
            self.state = next;
            self.advance_node_upgrades(stage, turn);
        }
    }

    fn advance_node_upgrades(&mut self, stage: &Stage, turn: &mut ActorTurn<'_, '_>) {
        let on_error = if let RollbackRemoveNewNodes = self.state {
            rollback_steps::rollback_error_policy(self.group)
        } else {
            stage.on_error
        };
        let slowest_step = |running: &[NodeUpgrade]| {
            let unfinished = running.iter().filter(|upgrade| upgrade.result().is_none());
            unfinished.map(NodeUpgrade::step_index).min().filter(|_| stage.lockstep)
        };
        let steps = self.current_node_steps(stage);
        let (running, mut context) = self.split_borrow(stage, &on_error);
        let cluster = turn.seen;
        let zone_of = |upgrade: &NodeUpgrade| cluster.instance(upgrade.original_node()).zone;
        context.surged_zones.extend(running.iter().filter(|upgrade| upgrade.has_surge_node()).map(zone_of));
        context.is_quorum_guard_held =
            running.iter().any(|upgrade| upgrade.passed_etcd_quorum_check() && upgrade.result().is_none());
        context.lockstep_step_index = slowest_step(running);
        let mut released_quorum_guard = false;
        for upgrade in running.iter_mut() {
            let (had_surge_node, had_guard) = (upgrade.has_surge_node(), upgrade.passed_etcd_quorum_check());
            let was_running = upgrade.result().is_none();
            upgrade.run_steps_until_blocked(&steps, &mut context, turn);
            if !had_surge_node && upgrade.has_surge_node() {
                context.surged_zones.push(zone_of(upgrade));
            }
            context.is_quorum_guard_held |= !had_guard && upgrade.passed_etcd_quorum_check();
            released_quorum_guard |= upgrade.passed_etcd_quorum_check() && was_running && upgrade.result().is_some();
        }
        // A node may be waiting for another control-plane node to finish (to keep etcd quorum), or for the slowest node
        // to finish its step. If the loop above has ended either wait, advance all nodes again.
        if released_quorum_guard || slowest_step(running) != context.lockstep_step_index {
            self.advance_node_upgrades(stage, turn);
        }
    }

    /// Borrows the node upgrades in progress together with the state that they share.
    fn split_borrow<'a>(
        &'a mut self,
        stage: &'a Stage,
        on_error: &'a OnError,
    ) -> (&'a mut [NodeUpgrade], NodeGroupUpgradeContext<'a>) {
        let context = NodeGroupUpgradeContext {
            group: self.group,
            stage,
            options: &self.options,
            group_drain_timeout_start: self.start_time.filter(|_| self.options.timeout_spans_node_group),
            on_error,
            claimed_slots: &mut self.claimed_slots,
            surge_nodes: &self.surge_nodes,
            surged_zones: Vec::new(),
            group_size: self.initial_size,
            is_quorum_guard_held: false,
            leftover_surge_nodes: &mut self.leftover_surge_nodes,
            pending_nodes: &self.pending_nodes,
            lockstep_step_index: None,
        };
        (&mut self.running_node_upgrades, context)
    }

    /// Returns the steps that each node runs now: those of its upgrade, of a surge node's removal or of a rollback.
    fn current_node_steps<'s>(&self, stage: &'s Stage) -> Cow<'s, [Step]> {
        if let RollbackRemoveNewNodes = self.state {
            return self.removal_steps(stage).into();
        }
        if let FinalDrain(_) = self.state {
            return self.options.final_drain.map(Step::Drain).into_iter().collect();
        }
        let RemovingSurgeNodes(step_index) = self.state else { return self.rolling_steps(stage) };
        Cow::Borrowed(match stage.finish.get(step_index) {
            Some(FinalStep::RemoveExtras(steps) | FinalStep::ShrinkGroup(steps)) => steps.as_slice(),
            Some(FinalStep::Soak { .. } | FinalStep::Gate(_) | FinalStep::RetireOld) | None => &[],
        })
    }

    fn next_state(&mut self, stage: &Stage, window_open: bool, turn: &mut ActorTurn<'_, '_>) -> Option<NodeGroupState> {
        if self.manual_rollback_time(stage, turn).is_some_and(|at| turn.now() >= at) {
            turn.blame(StepFailure::RequestedRollback);
            return Some(self.cancel_and_roll_back("the operator canceled the upgrade", turn));
        }
        match &mut self.state {
            Begin => Some(self.begin_group_upgrade(stage, turn)),
            &mut PreUpgradeCheck(check) => self.run_pre_upgrade_check(check, stage, turn),
            &mut AwaitingSurgeNodes(check) => self.await_surge_nodes(check, stage, turn),
            MarkingOldNodes(batch) => {
                let result = batch.advance_to_result(matches!(stage.on_error.api, ErrorAction::Retry(_)), turn)?;
                turn.end(self.group.unit(), StepPhase::Premarked);
                let why = result.err().map(|error| {
                    format!("failed to taint or cordon the old nodes before replacing them: {}", error.name())
                });
                let failed = why.map(|why| self.fail_group(ErrorClass::Api, why, stage, turn));
                Some(failed.unwrap_or_else(|| self.after_marking(stage, turn)))
            }
            Rolling => self.roll_nodes(stage, window_open, turn),
            Paused(until) => (turn.now() >= *until).then_some(Rolling),
            &mut StartFinishStep(index) => Some(self.run_post_upgrade_step(index, stage, turn)),
            &mut FinishSoak { step_index, until, rolls_back } => (turn.now() >= until).then(|| {
                turn.end(self.group.unit(), StepPhase::Soak);
                if !rolls_back {
                    return StartFinishStep(step_index + 1);
                }
                turn.blame(StepFailure::RequestedRollback);
                self.start_rollback("the operator found a problem during the soak period", turn)
            }),
            &mut PostUpgradeCheck(index, check) => self.run_post_upgrade_check(index, check, stage, turn),
            &mut RemovingSurgeNodes(index) => self.remove_surge_nodes(index, stage, turn),
            &mut FinalDrain(index) => {
                self.running_node_upgrades.retain(|upgrade| upgrade.result().is_none());
                self.running_node_upgrades.is_empty().then(|| self.retire_old_nodes(index, turn))
            }
            Abort(reason) => {
                self.running_node_upgrades.retain(|upgrade| upgrade.result().is_none());
                self.running_node_upgrades.is_empty().then(|| Finished(Err(reason.clone())))
            }
            // A rollback retries its uncordon and cordon requests until they all succeed.
            RollbackUncordon(batch) => batch.advance_to_result(true, turn).map(|_| RollbackRemoveNewNodes),
            RollbackRemoveNewNodes => self.roll_back_next_node(turn),
            Finished(_) => None,
        }
    }

    fn run_pre_upgrade_check(
        &mut self,
        mut check: RunningHealthCheck,
        stage: &Stage,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeGroupState> {
        let gate = stage.before.as_ref()?;
        let result = check.evaluate_if_due(gate, self.health_check_scope(), turn);
        self.state = PreUpgradeCheck(check);
        let failed = self.state_after_health_check(result?, gate.class, stage, turn);
        failed.or_else(|| Some(self.start_preparing(stage, turn)))
    }

    fn run_post_upgrade_check(
        &mut self,
        step_index: usize,
        mut check: RunningHealthCheck,
        stage: &Stage,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeGroupState> {
        let Some(FinalStep::Gate(gate)) = stage.finish.get(step_index) else {
            return Some(StartFinishStep(step_index + 1));
        };
        let result = check.evaluate_if_due(gate, self.health_check_scope(), turn);
        self.state = PostUpgradeCheck(step_index, check);
        let failed = self.state_after_health_check(result?, gate.class, stage, turn);
        failed.or(Some(StartFinishStep(step_index + 1)))
    }

    fn health_check_scope(&self) -> HealthCheckScope<'_> {
        HealthCheckScope { group: self.group, instance: None, surge_nodes: &self.surge_nodes }
    }

    /// Returns the state to enter after a failed health check, or `None` if the check passed or its failure is ignored.
    fn state_after_health_check(
        &mut self,
        result: Result<(), String>,
        class: ErrorClass,
        stage: &Stage,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeGroupState> {
        let why = result.err()?;
        if let ErrorAction::Ignore = stage.on_error.of(class) {
            turn.remark(format!("ignoring error: {why}"));
            return None;
        }
        Some(self.fail_group(class, why, stage, turn))
    }

    fn begin_group_upgrade(&mut self, stage: &Stage, turn: &mut ActorTurn<'_, '_>) -> NodeGroupState {
        if stage.template {
            for pool in self.group.templates(turn.seen) {
                turn.give(Command::SetTemplate { pool, version: turn.seen.target(pool) });
            }
        }
        // Exempt the new nodes from the cloud provider's zone rebalancing if they do not join the old node group: a
        // blue-green upgrade puts them in a second group, and Karpenter launches them without one.
        let is_separate =
            stage.finish.contains(&FinalStep::RetireOld) || self.options.honored_annotations.is_karpenter();
        if let UpgradeGroup::Workers(pool) = self.group
            && turn.seen.spec.pools[pool].group.rebalance
            && (is_separate || self.options.keeps_zones)
        {
            turn.give(Command::SeparateGroup(pool));
        }
        match &stage.before {
            Some(gate) => PreUpgradeCheck(RunningHealthCheck::begin(gate, turn.now())),
            None => self.start_preparing(stage, turn),
        }
    }

    /// Collects the finished node upgrades and starts the next ones.
    fn roll_nodes(
        &mut self,
        stage: &Stage,
        is_maintenance_window_open: bool,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeGroupState> {
        let before = self.running_node_upgrades.len();
        if let Some(next_state) = self.collect_finished(stage, turn) {
            return Some(next_state);
        }
        let finished_count = before - self.running_node_upgrades.len();
        if self.workers_left(turn) == 0 && self.is_idle() {
            return None;
        }
        if self.pending_nodes.is_empty() && self.running_node_upgrades.is_empty() {
            self.restore_size(turn);
            return Some(StartFinishStep(0));
        }
        self.provision(turn);
        if self.pending_nodes.is_empty() {
            return None;
        }
        if let Concurrency::Batches { soak, .. } = stage.pace
            && finished_count > 0
            && self.running_node_upgrades.is_empty()
            && !soak.is_zero()
        {
            let since = if self.options.soaks_from_start { self.latest_start } else { turn.now() };
            return Some(Paused(since + soak));
        }
        let startable_count = if is_maintenance_window_open { self.startable_count(stage, turn) } else { 0 };
        let waited = stage.limit.is_some_and(|limit| limit.waited) && self.start_time.is_none();
        let since = if waited { self.waiting_since } else { turn.now() };
        let running_count = self.running_node_upgrades.len();
        for _ in 0..startable_count.min(self.workers_left(turn)) {
            let next = self.next_pending_node_index(stage, turn).and_then(|next| self.pending_nodes.remove(next));
            let Some(node) = next else { break };
            let step_index = self.partly_upgraded.iter().find(|(other, _)| *other == node).map_or(0, |(_, at)| *at);
            let mut upgrade = NodeUpgrade::resume_at_step(node, step_index, since);
            if self.options.uses_spare_room && self.fits_elsewhere(node, turn) {
                upgrade.skip_replacement();
            } else if self.group != UpgradeGroup::Masters {
                turn.count_worker();
            }
            self.running_node_upgrades.push(upgrade);
            self.zone = Some(turn.seen.instance(node).zone);
            self.start_time.get_or_insert(turn.now());
            self.latest_start = turn.now();
        }
        (self.running_node_upgrades.len() > running_count).then_some(Rolling)
    }

    /// Removes finished node upgrades from `running_node_upgrades` and handles their failures. Returns the next state
    /// if a failure ends or pauses the group's upgrade.
    fn collect_finished(&mut self, stage: &Stage, turn: &mut ActorTurn<'_, '_>) -> Option<NodeGroupState> {
        let mut failed: Vec<(NodeId, NodeUpgradeFailure)> = Vec::new();
        for upgrade in &self.running_node_upgrades {
            if let Some(Err(failure)) = upgrade.result() {
                failed.push((upgrade.original_node(), failure.clone()));
            }
        }
        self.running_node_upgrades.retain(|upgrade| upgrade.result().is_none());
        let mut needs_pause = false;
        for (node, failure) in failed {
            // Another attempt at a deleted instance would fail at once, unless the stage skips such nodes.
            let can_retry = turn.seen.instance(node).running || stage.skips_gone;
            match stage.on_error.of(failure.error_class) {
                ErrorAction::Quarantine(most) if self.quarantined_nodes < most.of(self.initial_size).max(1) => {
                    self.quarantined_nodes += 1;
                    let why = failure.message;
                    turn.remark(format!("skipping (quarantining) the failed node and continuing the upgrade: {why}"));
                }
                ErrorAction::PutBack if can_retry => {
                    turn.remark(format!("uncordoning the node to retry it later: {}", failure.message));
                    turn.give(Command::Uncordon(node));
                    if stage.steps.iter().any(|step| matches!(step, Step::Exclude)) {
                        turn.give(Command::IncludeInBalancers(node));
                    }
                    self.pending_nodes.push_back(node);
                    // A launch takes time to fail, but the API can reject an eviction at once.
                    needs_pause |= failure.error_class != ErrorClass::Provision && !concurrency::has_own_pause(stage);
                }
                ErrorAction::StopRun
                | ErrorAction::StopGroup
                | ErrorAction::Quarantine(_)
                | ErrorAction::Retry(_)
                | ErrorAction::PutBack
                | ErrorAction::Hold
                | ErrorAction::Ignore
                | ErrorAction::RollBack => {
                    return Some(self.fail_group(failure.error_class, failure.message, stage, turn));
                }
            }
        }
        needs_pause.then(|| Paused(turn.now() + RETRY_DELAY))
    }

    fn run_post_upgrade_step(
        &mut self,
        step_index: usize,
        stage: &Stage,
        turn: &mut ActorTurn<'_, '_>,
    ) -> NodeGroupState {
        match stage.finish.get(step_index) {
            None => Finished(Ok(())),
            Some(FinalStep::Soak { .. }) if turn.is_rolling_back() => StartFinishStep(step_index + 1),
            Some(FinalStep::Soak { span, rollback_after }) => {
                turn.begin(self.group.unit(), StepPhase::Soak);
                let (until, rolls_back) = match rollback_after {
                    Some(after) if after < span => (turn.now() + *after, true),
                    Some(_) | None => (turn.now() + *span, false),
                };
                FinishSoak { step_index, until, rolls_back }
            }
            // Start the final health check one interval from now, so that it sees the effect of the preceding steps.
            Some(FinalStep::Gate(gate)) => {
                PostUpgradeCheck(step_index, RunningHealthCheck::begin(gate, turn.now() + gate.every))
            }
            Some(FinalStep::RemoveExtras(_)) => {
                let nodes = self.surge_nodes.iter().filter_map(|machine| machine.node(turn.seen)).collect_vec();
                // Keep one surge node to make up for each node that was skipped (quarantined) after a failure.
                let kept_count = self.quarantined_nodes.min(nodes.len());
                self.pending_nodes = nodes[..nodes.len() - kept_count].iter().copied().collect();
                RemovingSurgeNodes(step_index)
            }
            Some(FinalStep::ShrinkGroup(_)) => {
                let launched = self.surge_nodes.iter().filter(|machine| machine.node(turn.seen).is_some()).count();
                let count = launched.saturating_sub(self.quarantined_nodes);
                if let UpgradeGroup::Workers(pool) = self.group {
                    self.pending_nodes = turn.seen.scale_in(pool, count).into();
                }
                RemovingSurgeNodes(step_index)
            }
            Some(FinalStep::RetireOld) => {
                self.old_nodes_deleted = true;
                if self.options.final_drain.is_none() {
                    return self.retire_old_nodes(step_index, turn);
                }
                let occupied = self.nodes_to_upgrade.iter().filter(|node| turn.seen.pods_to_move(**node) > 0);
                self.running_node_upgrades = occupied.map(|node| NodeUpgrade::new(*node, turn.now())).collect();
                FinalDrain(step_index)
            }
        }
    }

    fn retire_old_nodes(&self, step_index: usize, turn: &mut ActorTurn<'_, '_>) -> NodeGroupState {
        for node in &self.nodes_to_upgrade {
            turn.give(Command::Retire(*node));
        }
        StartFinishStep(step_index + 1)
    }

    fn remove_surge_nodes(
        &mut self,
        step_index: usize,
        stage: &Stage,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeGroupState> {
        if let Some(next_state) = self.collect_finished(stage, turn) {
            return Some(next_state);
        }
        if !self.running_node_upgrades.is_empty() {
            return None;
        }
        let Some(node) = self.pending_nodes.pop_front() else { return Some(StartFinishStep(step_index + 1)) };
        self.running_node_upgrades.push(NodeUpgrade::new(node, turn.now()));
        Some(RemovingSurgeNodes(step_index))
    }

    pub(super) fn register_wakeups(&mut self, stage: &Stage, window_open: bool, turn: &mut ActorTurn<'_, '_>) {
        if let Some(at) = self.manual_rollback_time(stage, turn) {
            turn.until(at);
        }
        self.watch_pending_pods(turn);
        self.watch_unready_nodes(turn);
        let steps = self.current_node_steps(stage);
        let (running, context) = self.split_borrow(stage, &stage.on_error);
        for upgrade in running {
            upgrade.register_wakeups(&steps, &context, turn);
        }
        let scope = self.health_check_scope();
        match &self.state {
            PreUpgradeCheck(check) => stage.before.iter().for_each(|gate| check.register_wakeups(gate, scope, turn)),
            AwaitingSurgeNodes(check) => {
                stage.surge.iter().for_each(|surge| check.register_wakeups(&surge.until, scope, turn))
            }
            MarkingOldNodes(batch) | RollbackUncordon(batch) => batch.register_wakeups(turn),
            Rolling if window_open => self.register_pending_wakeups(stage, turn),
            Paused(until) | FinishSoak { until, .. } => turn.pause_until(*until),
            PostUpgradeCheck(at, check) => {
                if let Some(FinalStep::Gate(gate)) = stage.finish.get(*at) {
                    check.register_wakeups(gate, scope, turn);
                }
            }
            Rolling
            | Begin
            | StartFinishStep(_)
            | RemovingSurgeNodes(_)
            | FinalDrain(_)
            | Abort(_)
            | RollbackRemoveNewNodes
            | Finished(_) => {}
        }
    }
}
