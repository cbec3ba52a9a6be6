//! Runs a whole upgrade plan: sequences its stages and node groups, collects errors and applies the maintenance window.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::arrival::UpgradeGroup;
use super::group::NodeGroupUpgrade;
use super::options::ToolOptions;
use super::plan::{Drain, Groups, Plan, Stage, Step};
use super::rollout::RunningWorkloadRolloutRestart;
use super::select::leftover_surge_nodes;
use super::waits;
use crate::base::{Collect, DynSort, Name, Span, Time};
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::turn::{ActorTurn, CommandIds};
use crate::strategy::actor::wait::{WaitReason, Wakeups};
use crate::strategy::actor::{Actor, Window};
use crate::strategy::checks::annotations::DoNotDisruptAnnotationPolicy;
use crate::strategy::entry::start::waits_for_start;
use crate::strategy::layers::rollback::RollbackNote;
use crate::world::ids::{NodeId, PoolId};
use crate::world::messages::command::CommandResponse;
use crate::world::messages::reported::ReportedState;
use crate::world::order::Order;
use crate::world::spec::Spec;

/// An upgrade tool that executes a `Plan`: an upgrade procedure described as stages of per-node steps.
#[derive(Clone, Debug)]
pub struct PlanExecutor {
    config: Arc<PlanRunConfig>,
    command_ids: CommandIds,
    stage: usize,
    /// When the first node group in the upgrade plan's current stage may start.
    first_group_start_at: Time,
    /// The node groups in the upgrade plan's current stage that have not started yet, in order.
    pending_groups: Vec<UpgradeGroup>,
    running_groups: Vec<NodeGroupUpgrade>,
    /// Surge nodes that the upgrade tool launched before it was interrupted and that no node group has reused yet.
    leftover_surge_nodes: Vec<NodeId>,
    /// When the first node group's upgrade started.
    started_at: Option<Time>,
    /// The workload rollout that the current stage is waiting for.
    rollout: Option<RunningWorkloadRolloutRestart>,
    errors: Vec<String>,
    state: PlanState,
}

#[derive(Clone, Debug)]
struct PlanRunConfig {
    plan: Plan,
    /// For each node pool with its own upgrade settings, the stage that replaces the plan's last.
    pool_stages: BTreeMap<PoolId, Stage>,
}

impl PlanRunConfig {
    /// The stage with this index, as it applies to `group`.
    fn stage_for(&self, index: usize, group: UpgradeGroup) -> &Stage {
        let stage = &self.plan.stages[index];
        match group {
            UpgradeGroup::Workers(pool) if index + 1 == self.plan.stages.len() => {
                self.pool_stages.get(&pool).unwrap_or(stage)
            }
            UpgradeGroup::Workers(_) | UpgradeGroup::Masters | UpgradeGroup::AllWorkers | UpgradeGroup::Everything => {
                stage
            }
        }
    }
}

impl Plan {
    pub(crate) fn boots_workers(&self) -> bool {
        self.stages.iter().any(|stage| stage.groups != Groups::Masters && boots_nodes(stage))
    }
}

fn boots_nodes(stage: &Stage) -> bool {
    stage.surge.is_some() || stage.steps.iter().any(Step::boots_node)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlanState {
    NotStarted,
    RunningStages,
    Finished,
}

impl Actor for PlanExecutor {
    fn act(&mut self, cluster: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let mut command_ids = self.command_ids;
        let mut turn = ActorTurn::new(cluster, answers, orders, &mut command_ids);
        self.advance_plan(&mut turn);
        turn.finish(&mut self.command_ids)
    }

    fn api_rate(&self) -> (u32, u32) {
        self.config.plan.api_rate
    }

    fn maintenance_window(&self) -> Option<Window> {
        self.config.plan.window
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }

    fn as_plan(&self) -> Option<&PlanExecutor> {
        Some(self)
    }
}

impl PlanExecutor {
    /// Creates an upgrade tool that will execute the upgrade plan `plan` from its first stage.
    pub fn new(plan: Plan) -> Self {
        let window = plan.window.filter(|window| window.lasts < window.every && window.opens <= plan.start);
        let lock_origin = window.map_or(Time::ZERO, |window| Time::ZERO + window.opens);
        let config = PlanRunConfig { plan, pool_stages: BTreeMap::new() };
        let executor = Self {
            config: Arc::new(config),
            command_ids: CommandIds::default(),
            stage: 0,
            first_group_start_at: Time::ZERO,
            pending_groups: Vec::new(),
            running_groups: Vec::new(),
            leftover_surge_nodes: Vec::new(),
            started_at: None,
            rollout: None,
            errors: Vec::new(),
            state: PlanState::NotStarted,
        };
        executor.with_options(|options| options.lock_origin = lock_origin)
    }

    /// Whether the plan launches or reboots any worker.
    pub(crate) fn boots_workers(&self) -> bool {
        self.config.plan.boots_workers()
    }

    /// Estimates how long the plan spends in the waits that it states, such as soaks.
    pub(crate) fn stated_waits(&self, spec: &Spec) -> Span {
        let pools = upgraded_pools(spec);
        let mut total = Span::ZERO;
        for (index, stage) in self.config.plan.stages.iter().enumerate() {
            let groups = select_groups(&stage.groups, &pools, spec, false).unwrap_or_default();
            let times = groups.iter().map(|&group| waits::of_group(self.config.stage_for(index, group), group, spec));
            total += stage.delay;
            total += if stage.together { times.max().unwrap_or_default() } else { times.sum::<Span>() };
        }
        total
    }

    /// The order in which the plan takes the nodes of a pool. `None` if no stage upgrades it.
    pub(crate) fn order_of(&self, pool: PoolId, spec: &Spec) -> Option<Order> {
        let pools = upgraded_pools(spec);
        let has_pool = |group: &UpgradeGroup| match group {
            UpgradeGroup::Masters => false,
            UpgradeGroup::Workers(own) => *own == pool,
            UpgradeGroup::AllWorkers | UpgradeGroup::Everything => true,
        };
        self.config.plan.stages.iter().enumerate().rev().find_map(|(index, stage)| {
            let groups = select_groups(&stage.groups, &pools, spec, false).unwrap_or_default();
            let group = groups.into_iter().find(has_pool)?;
            Some(self.config.stage_for(index, group).order)
        })
    }

    /// Changes the options of every stage.
    fn with_options(mut self, change: impl Fn(&mut ToolOptions)) -> Self {
        for stage in &mut Arc::make_mut(&mut self.config).plan.stages {
            change(&mut stage.options);
        }
        self
    }

    /// Makes the upgrade respect these annotations on worker nodes and their pods, such as Karpenter's `do-not-disrupt`
    /// or GKE Autopilot's `safe-to-evict`.
    pub(in crate::strategy) fn honoring_annotations(self, annotations: DoNotDisruptAnnotationPolicy) -> Self {
        self.with_options(|options| options.honored_annotations = annotations)
    }

    pub(in crate::strategy) fn with_drain_end(self, end: super::options::DrainEnd) -> Self {
        self.with_options(|options| options.drain_end = end)
    }

    /// Makes the drain timeout apply to all nodes of a node group together, rather than to each node.
    pub(in crate::strategy) fn with_group_drain_timeout(self) -> Self {
        self.with_options(|options| options.timeout_spans_node_group = true)
    }

    /// Makes `Step::Deregister` wait until the load balancers have drained a worker's connections.
    pub(in crate::strategy) fn awaiting_balancers(self) -> Self {
        self.with_options(|options| options.awaits_balancers = true)
    }

    /// Makes kubeadm replace the static pods' manifests.
    pub(in crate::strategy) fn with_kubeadm(self) -> Self {
        self.with_options(|options| options.runs_kubeadm = true)
    }

    /// Finishes all of a pool's nodes in one zone before it starts on the next.
    pub(in crate::strategy) fn zone_by_zone(self) -> Self {
        self.with_options(|options| options.zone_by_zone = true)
    }

    /// Rolls all zones of a pool at once, each with its share of the surge and of the unavailable nodes.
    pub(in crate::strategy) fn divided_among_zones(self) -> Self {
        self.with_options(|options| options.divides_among_zones = true)
    }

    /// Launches the replacement of a node that gets no surge node as its drain starts, and not once it has stopped.
    pub(in crate::strategy) fn launching_with_drain(self) -> Self {
        self.with_options(|options| options.launches_with_drain = true)
    }

    /// Suspends the zone rebalancing of each node group while it has old nodes.
    pub(in crate::strategy) fn keeping_zones(self) -> Self {
        self.with_options(|options| options.keeps_zones = true)
    }

    /// Counts the soak of each batch from its start.
    pub(in crate::strategy) fn soaking_from_start(self) -> Self {
        self.with_options(|options| options.soaks_from_start = true)
    }

    /// Makes `FinalStep::RetireOld` first drain all old nodes that still have pods, at the same time.
    pub(in crate::strategy) fn with_final_drain(self, drain: Drain) -> Self {
        self.with_options(|options| options.final_drain = Some(drain))
    }

    /// Removes a node without a replacement if its pods fit on other nodes.
    pub(in crate::strategy) fn using_spare_room(self) -> Self {
        self.with_options(|options| options.uses_spare_room = true)
    }

    /// Makes the tool stop and go back as `note` says.
    pub(in crate::strategy) fn with_rollback(self, note: &RollbackNote) -> Self {
        let Some(rule) = note.rule else { return self };
        self.with_options(|options| options.rollback = rule)
    }

    /// Makes `pool` use the node upgrade steps and options of another upgrade tool, `pool_executor`.
    pub(in crate::strategy) fn with_pool_executor(mut self, pool: PoolId, pool_executor: &Self) -> Self {
        let config = &pool_executor.config;
        let group_stage = config.plan.stages.last().map(|stage| (pool, stage.clone()));
        Arc::make_mut(&mut self.config).pool_stages.extend(group_stage);
        self
    }

    fn advance_plan(&mut self, turn: &mut ActorTurn<'_, '_>) {
        let config = Arc::clone(&self.config);
        let plan = &config.plan;
        if self.state == PlanState::NotStarted {
            if waits_for_start(plan.start, turn) {
                return;
            }
            self.state = PlanState::RunningStages;
            match turn.is_rolling_back() {
                true => self.turn_back(&config, turn),
                false => self.leftover_surge_nodes = leftover_surge_nodes(turn),
            }
            if let Err(error) = self.begin_stage(plan, turn) {
                return self.finish(Err(error), turn);
            }
        }
        let window = plan.window.filter(|_| !turn.is_rolling_back());
        let closed_until = window.and_then(|window| window.next_opening_if_closed(turn.now()));
        let finishes = plan.window.is_some_and(|window| window.finishes);
        while self.state == PlanState::RunningStages
            && self.advance_current_stage(&config, closed_until.is_none(), turn)
        {}
        if self.state == PlanState::RunningStages
            && let Some(stage) = plan.stages.get(self.stage)
        {
            if turn.now() < self.first_group_start_at {
                turn.pause_until(self.first_group_start_at);
            }
            if let Some(rollout) = &self.rollout {
                rollout.register_wakeups(turn);
            }
            for group in &mut self.running_groups {
                let group_stage = config.stage_for(self.stage, group.group());
                group.register_wakeups(group_stage, finishes || stage.any_time || closed_until.is_none(), turn);
            }
            if let Some(opens) = closed_until.filter(|_| !stage.any_time) {
                turn.until(opens);
                turn.blocked(WaitReason::WindowClosed { opens });
            }
        }
    }

    /// Skips to the stage of the workers, and first removes the surge nodes of the canceled upgrade.
    fn turn_back(&mut self, config: &PlanRunConfig, turn: &mut ActorTurn<'_, '_>) {
        let Some(last) = config.plan.stages.len().checked_sub(1) else { return };
        self.stage = last;
        let pools = &turn.seen.spec.pools;
        for pool in pools.ids().filter(|pool| pools[*pool].upgrade) {
            let options = config.stage_for(last, UpgradeGroup::Workers(pool)).options;
            let group = NodeGroupUpgrade::shrinking(pool, turn);
            self.running_groups.extend(group.map(|group| group.with_options(options)));
        }
    }

    /// Advances the upgrade plan's current stage. Returns true if calling again may make more progress: a node group's
    /// upgrade or a new stage started, or a group failed while others are still rolling back.
    fn advance_current_stage(
        &mut self,
        config: &PlanRunConfig,
        window_open: bool,
        turn: &mut ActorTurn<'_, '_>,
    ) -> bool {
        let plan = &config.plan;
        let Some(stage) = plan.stages.get(self.stage) else {
            self.finish_with_errors(turn);
            return false;
        };
        let finishes = plan.window.is_some_and(|window| window.finishes);
        let window_open = window_open || stage.any_time;
        for group in &mut self.running_groups {
            let group_stage = config.stage_for(self.stage, group.group());
            group.advance_upgrade(group_stage, window_open || finishes, turn);
        }
        let (mut stops, mut rolled_back) = (false, false);
        self.running_groups.retain(|group| {
            let Some(result) = group.result() else { return true };
            if let Err(reason) = result {
                self.errors.push(reason.message.clone());
                stops |= reason.stops_plan;
                rolled_back |= group.has_rolled_back();
            }
            false
        });
        if stops {
            return self.fail_after_rollbacks(rolled_back, turn);
        }
        if turn.workers_left() == 0 {
            if self.can_stop(config, turn) {
                self.finish_with_errors(turn);
            }
            return false;
        }
        let is_shrinking = turn.is_rolling_back() && self.running_groups.iter().any(NodeGroupUpgrade::is_rolling_back);
        if is_shrinking || turn.now() < self.first_group_start_at {
            return false;
        }
        if let Some(rollout) = &mut self.rollout {
            match rollout.advance_to_result(turn) {
                None => return false,
                Some(Ok(())) => self.rollout = None,
                Some(Err(why)) => {
                    self.finish(Err(why), turn);
                    return false;
                }
            }
        }
        let mut began = false;
        while window_open && let Some(next) = self.next_startable_group_index(config) {
            let (group, start) = (self.pending_groups.remove(next), Time::ZERO + plan.start);
            let since = *self.started_at.get_or_insert(turn.now());
            let group_stage = config.stage_for(self.stage, group);
            let options = group_stage.options.of(group);
            let group = NodeGroupUpgrade::new(group, group_stage, start, &mut self.leftover_surge_nodes, turn);
            self.running_groups.extend(group.map(|group| group.with_upgrade_start(since).with_options(options)));
            began = true;
        }
        if self.running_groups.is_empty() && self.pending_groups.is_empty() {
            self.stage += 1;
            if let Err(error) = self.begin_stage(plan, turn) {
                self.finish(Err(error), turn);
                return false;
            }
            return true;
        }
        began
    }

    fn can_stop(&self, config: &PlanRunConfig, turn: &ActorTurn<'_, '_>) -> bool {
        self.running_groups.iter().all(|group| group.can_stop(config.stage_for(self.stage, group.group()), turn))
    }

    /// Fails the upgrade after a node group has failed, once no group is rolling back any more. Returns true while a
    /// rollback is still in progress. If the failed group rolled back (`failed_group_rolled_back`), the other running
    /// groups are rolled back too where possible.
    fn fail_after_rollbacks(&mut self, failed_group_rolled_back: bool, turn: &mut ActorTurn<'_, '_>) -> bool {
        self.pending_groups.clear();
        if failed_group_rolled_back {
            self.running_groups.iter_mut().for_each(|group| group.join_rollback(turn));
        }
        self.running_groups.retain(NodeGroupUpgrade::is_rolling_back);
        if self.running_groups.is_empty() {
            self.finish(Err(self.errors.join("; ")), turn);
        }
        !self.running_groups.is_empty()
    }

    /// Returns the index in `pending_groups` of the first node group whose upgrade may start now. Node groups are
    /// upgraded one at a time, unless their upgrade stage sets `together`.
    fn next_startable_group_index(&self, config: &PlanRunConfig) -> Option<usize> {
        let takes_turns = |group: UpgradeGroup| !config.stage_for(self.stage, group).together;
        let is_busy = self.running_groups.iter().any(|running| takes_turns(running.group()));
        self.pending_groups.iter().position(|group| !is_busy || !takes_turns(*group))
    }

    fn begin_stage(&mut self, plan: &Plan, turn: &ActorTurn<'_, '_>) -> Result<(), String> {
        let Some(stage) = plan.stages.get(self.stage) else { return Ok(()) };
        self.first_group_start_at = turn.now() + stage.delay;
        self.rollout =
            stage.rollout.as_ref().map(|rollout| RunningWorkloadRolloutRestart::new(rollout, turn.seen)).transpose()?;
        self.pending_groups = groups_of_stage(stage, turn.seen)?;
        Ok(())
    }

    /// Ends the plan, which fails if any node group has.
    fn finish_with_errors(&mut self, turn: &mut ActorTurn<'_, '_>) {
        let failed = (!self.errors.is_empty()).then(|| self.errors.join("; "));
        self.finish(failed.map_or(Ok(()), Err), turn);
    }

    fn finish(&mut self, result: Result<(), String>, turn: &mut ActorTurn<'_, '_>) {
        self.state = PlanState::Finished;
        self.running_groups.clear();
        self.pending_groups.clear();
        turn.orders.ended = Some(result);
    }
}

impl Window {
    /// Returns when the window next opens, or `None` if it is open at `now`.
    pub(crate) fn next_opening_if_closed(self, now: Time) -> Option<Time> {
        if self.closing_time_if_open(now).is_some() {
            return None;
        }
        let first = Time::ZERO + self.opens;
        Some(now.last_tick(first, self.every).map_or(first, |opened| opened + self.every))
    }
    /// Returns when the window closes, or `None` if it is closed at `now`. A window that opened before the simulation
    /// started, such as 22:00 to 04:00, counts as open.
    pub(crate) fn closing_time_if_open(self, now: Time) -> Option<Time> {
        let first = Time::ZERO + self.opens;
        let closes = match now.last_tick(first, self.every) {
            Some(opened) => opened + self.lasts,
            None => Time::ZERO + (self.opens + self.lasts).saturating_sub(self.every),
        };
        Some(closes).filter(|closes| now < *closes)
    }
}

/// Returns an upgrade stage's node groups in upgrade order. Fails if the stage names an unknown node pool.
fn groups_of_stage(stage: &Stage, cluster: &ReportedState<'_>) -> Result<Vec<UpgradeGroup>, String> {
    let mut pools = upgraded_pools(cluster.spec);
    pools.dyn_sort_by(|one, other| cluster.spec.pools[*one].name.cmp(&cluster.spec.pools[*other].name));
    cluster.reorder(&mut pools, |pool| Name::new(&cluster.spec.pools[*pool].name));
    select_groups(&stage.groups, &pools, cluster.spec, cluster.workers_only)
}

fn upgraded_pools(spec: &Spec) -> Vec<PoolId> {
    spec.pools.ids().filter(|pool| spec.pools[*pool].upgrade).collect_vec()
}

/// `pools` are the upgraded pools, in their order.
fn select_groups(
    groups: &Groups,
    pools: &[PoolId],
    spec: &Spec,
    workers_only: bool,
) -> Result<Vec<UpgradeGroup>, String> {
    let workers = pools.iter().map(|pool| UpgradeGroup::Workers(*pool));
    Ok(match groups {
        Groups::Masters if workers_only => Vec::new(),
        Groups::Everything if workers_only => vec![UpgradeGroup::AllWorkers],
        Groups::All if workers_only => workers.collect_vec(),
        Groups::Masters => vec![UpgradeGroup::Masters],
        Groups::Everything => vec![UpgradeGroup::Everything],
        Groups::Workers => workers.collect_vec(),
        Groups::WorkersAsOne => vec![UpgradeGroup::AllWorkers],
        Groups::All => std::iter::once(UpgradeGroup::Masters).chain(workers).collect_vec(),
        Groups::Named(names) => {
            let named = |name: &String| {
                let found = spec.pools.ids().find(|pool| spec.pools[*pool].name == *name);
                found.map(UpgradeGroup::Workers).ok_or_else(|| format!("unknown node pool `{name}`"))
            };
            names.iter().map(named).collect::<Result<Vec<UpgradeGroup>, String>>()?
        }
    })
}
