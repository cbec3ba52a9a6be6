//! The upgrade of a single node: runs the upgrade plan's per-node steps in order.

mod etcd_leader;
mod pace;
mod wakeups;

use self::etcd_leader::pick_next_etcd_leader;
use self::pace::StepTimes;
use super::arrival::{BootProgress, InstanceRef, NodeSlot, UpgradeGroup};
use super::condition::{HealthCheckScope, free_ordinal, launched_instance_count};
use super::draining::RunningNodeDrain;
use super::health_check::RunningHealthCheck;
use super::kubeadm::KubeadmUpgrade;
use super::node_context::NodeGroupUpgradeContext;
use super::plan::{Amount, Drain, ErrorAction, ErrorClass, Gate, Step, Transition};
use super::select::has_left_etcd;
use super::static_pods::StaticPodUpgrade;
use crate::base::{Collect, Name, Span, Time};
use crate::strategy::actor::turn::ActorTurn;
use crate::strategy::actor::wait::Poll;
use crate::strategy::drain::settings::DrainSettings;
use crate::world::ids::NodeId;
use crate::world::messages::command::{Command, NodeProcess};
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::purpose::Purpose;
use crate::world::spec::app::{ServiceBalancerSpec, slowest};
use crate::world::store::change::ApiError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NodeUpgradeFailure {
    pub(super) error_class: ErrorClass,
    pub(super) message: String,
    /// Whether retrying the failed step is pointless until the cluster changes.
    retry_is_futile: bool,
}

impl NodeUpgradeFailure {
    fn new(error_class: ErrorClass, message: String) -> NodeUpgradeFailure {
        NodeUpgradeFailure { error_class, message, retry_is_futile: false }
    }
}

#[derive(Clone, Debug)]
pub(super) struct NodeUpgrade {
    node: NodeId,
    /// The instance that the steps currently apply to: the original or its replacement.
    instance: InstanceRef,
    replacement: Option<InstanceRef>,
    /// Whether the replacement was launched although the surge was used up, so that nothing waits for it.
    is_beyond_surge: bool,
    skips_replacement: bool,
    holds_quorum_guard: bool,
    /// Whether the instance's deletion is already handled: this upgrade deleted it, or has reported that something else
    /// did.
    is_instance_deleted: bool,
    start_time: Time,
    step_times: StepTimes,
    current_step: usize,
    step_state: NodeStepState,
    phase: Option<StepPhase>,
    result: Option<Result<(), NodeUpgradeFailure>>,
}

#[derive(Clone, Debug)]
enum NodeStepState {
    /// The current step has not started. A step that waits for nothing ends from here.
    Begin,
    /// The step's request with this ID is in flight. The response ends the step.
    AwaitingResponse(u32),
    /// The node is being drained.
    Drain(RunningNodeDrain),
    /// The control plane's static pods are being replaced.
    UpgradingStaticPods(StaticPodUpgrade),
    /// `kubeadm upgrade` is running on the node.
    Kubeadm(KubeadmUpgrade),
    /// Waiting for the health check of a gate, or of a surge node, to pass or fail.
    HealthCheck(RunningHealthCheck),
    /// The step is a pause that ends at this time.
    WaitingUntil(Time),
    /// Waiting for another control-plane node to finish its upgrade, so that etcd keeps its quorum.
    WaitingAtQuorumGuard,
    /// The step failed with this message, and the node is left as it is indefinitely (`ErrorAction::Hold`).
    HeldAfterFailure(String),
    /// The step failed at `failed_at` and is retried every `interval`. If `awaits_cluster_change` is set, a retry
    /// waits for a cluster change.
    Retrying { failed_at: Time, interval: Span, awaits_cluster_change: bool, reason: String },
}

impl NodeUpgrade {
    pub(super) fn new(node: NodeId, now: Time) -> NodeUpgrade {
        NodeUpgrade::resume_at_step(node, 0, now)
    }
    /// Starts a node's upgrade at step `step_index`, which is 0 unless an interrupted run left the node partly
    /// upgraded. The node's time limit counts from `started_at`.
    pub(super) fn resume_at_step(node: NodeId, step_index: usize, started_at: Time) -> NodeUpgrade {
        NodeUpgrade {
            node,
            instance: InstanceRef::Here(node),
            replacement: None,
            is_beyond_surge: false,
            skips_replacement: false,
            holds_quorum_guard: false,
            is_instance_deleted: false,
            start_time: started_at,
            step_times: StepTimes::new(started_at),
            current_step: step_index,
            step_state: NodeStepState::Begin,
            phase: None,
            result: None,
        }
    }
    pub(super) fn started_at(&self) -> Time {
        self.start_time
    }
    pub(super) fn step_index(&self) -> usize {
        self.current_step
    }
    /// Whether this node has passed the step that lets only one control-plane node be down ([`Step::QuorumGuard`]).
    pub(super) fn passed_etcd_quorum_check(&self) -> bool {
        self.holds_quorum_guard
    }
    pub(super) fn original_node(&self) -> NodeId {
        self.node
    }
    /// Returns the original node and its replacement, if one has been launched. May contain duplicates.
    pub(super) fn own_nodes(&self, turn: &ActorTurn<'_, '_>) -> impl Iterator<Item = NodeId> {
        let own = [Some(self.instance), self.replacement].into_iter().flatten();
        let own = own.filter_map(|machine| machine.node(turn.seen)).collect_vec();
        std::iter::once(self.node).chain(own)
    }
    pub(super) fn has_surge_node(&self) -> bool {
        self.replacement.is_some() && !self.is_beyond_surge
    }
    /// Removes the node without a replacement: the steps that launch or await one are skipped.
    pub(super) fn skip_replacement(&mut self) {
        self.skips_replacement = true;
    }
    pub(super) fn skips_replacement(&self) -> bool {
        self.skips_replacement
    }
    /// Whether the node is yet to be removed from its group, which then launches nothing in its place.
    pub(super) fn will_retire_node(&self) -> bool {
        self.instance == InstanceRef::Here(self.node) && (self.skips_replacement || self.replacement.is_some())
    }
    pub(super) fn result(&self) -> Option<&Result<(), NodeUpgradeFailure>> {
        self.result.as_ref()
    }

    pub(super) fn run_steps_until_blocked(
        &mut self,
        steps: &[Step],
        ctx: &mut NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) {
        while self.result.is_none() {
            if ctx.lockstep_step_index.is_some_and(|at| self.current_step > at) {
                return;
            }
            let Some(step) = steps.get(self.current_step) else { return self.finish_at_pace(steps, turn) };
            if self.was_deleted_externally(turn) {
                self.on_external_deletion(ctx, turn);
                continue;
            }
            match self.advance_current_step(step, ctx, turn) {
                None => return,
                Some(Ok(())) => {
                    self.step_times.record(step, turn.now());
                    self.current_step += 1;
                    self.step_state = NodeStepState::Begin;
                }
                Some(Err(failure)) => self.handle_step_failure(failure, ctx, turn),
            }
        }
    }

    /// Advances one step and returns its result once it has finished.
    fn advance_current_step(
        &mut self,
        step: &Step,
        ctx: &mut NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<Result<(), NodeUpgradeFailure>> {
        let now = turn.now();
        if let NodeStepState::Begin = self.step_state {
            if self.current_step == 0 && self.time_left(ctx, now) == Some(Span::ZERO) {
                let text =
                    format!("node {} timed out waiting for its upgrade to start", turn.seen.instance(self.node).label);
                return Some(Err(NodeUpgradeFailure::new(ErrorClass::Gate, text)));
            }
            let Some(started) = self.begin_step(step, ctx, turn) else { return Some(Ok(())) };
            self.step_state = started;
        }
        let node = self.node;
        match &mut self.step_state {
            NodeStepState::Begin => None,
            NodeStepState::AwaitingResponse(command_id) => match turn.answer(*command_id)? {
                // A node that no longer exists needs no cordon, taint or label, so NotFound counts as a success.
                Ok(()) | Err(ApiError::NotFound) => Some(Ok(())),
                Err(error) => {
                    let text = format!("request for node {} failed: {}", turn.seen.instance(node).label, error.name());
                    let class = if let Step::RemoveMember = step { ErrorClass::Quorum } else { ErrorClass::Api };
                    Some(Err(NodeUpgradeFailure::new(class, text)))
                }
            },
            NodeStepState::Drain(run) => {
                let Step::Drain(config) = step else { return Some(Ok(())) };
                let result = run.advance_to_result(node, *config, turn)?;
                Some(result.map_err(|why| NodeUpgradeFailure {
                    error_class: ErrorClass::Drain,
                    message: why.message,
                    retry_is_futile: why.retry_is_futile,
                }))
            }
            NodeStepState::UpgradingStaticPods(run) => {
                let Step::Swap(config) = step else { return Some(Ok(())) };
                let result = run.advance_to_result(config, turn)?;
                Some(result.map_err(|text| NodeUpgradeFailure::new(ErrorClass::Swap, text)))
            }
            NodeStepState::Kubeadm(run) => {
                Some(run.advance(turn)?.map_err(|text| NodeUpgradeFailure::new(ErrorClass::Swap, text)))
            }
            NodeStepState::HealthCheck(run) => {
                let mut run = *run;
                let (Step::Gate(gate) | Step::Surge { until: gate, .. }) = step else { return Some(Ok(())) };
                let result = run.evaluate_if_due(gate, self.health_check_scope(step, ctx), turn);
                self.step_state = NodeStepState::HealthCheck(run);
                self.report_health_check_phase(step, gate, turn);
                Some(result?.map_err(|text| NodeUpgradeFailure::new(gate.class, text)))
            }
            NodeStepState::WaitingUntil(until) => (now >= *until).then_some(Ok(())),
            NodeStepState::WaitingAtQuorumGuard => {
                self.holds_quorum_guard = !ctx.is_quorum_guard_held;
                self.holds_quorum_guard.then_some(Ok(()))
            }
            NodeStepState::HeldAfterFailure(_) => None,
            &mut NodeStepState::Retrying { failed_at, interval, .. } => {
                let is_retry_due = now > failed_at && Poll { phase: failed_at, period: interval }.ticks_at(now);
                if !is_retry_due || turn.seen.api.is_err() {
                    return None;
                }
                self.step_state = NodeStepState::Begin;
                self.advance_current_step(step, ctx, turn)
            }
        }
    }

    /// Starts a step of the node's upgrade. Returns `None` if it completes immediately.
    fn begin_step(
        &mut self,
        step: &Step,
        ctx: &mut NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeStepState> {
        let now = turn.now();
        let current = self.instance.node(turn.seen).unwrap_or(self.node);
        match step {
            Step::Surge { .. } | Step::Gate(_) if self.skips_replacement => None,
            Step::Surge { most, until } => self.surge(*most, until, ctx, turn),
            Step::Taint => Some(self.send_phase_command(StepPhase::Premarked, Command::TaintForUpdate(current), turn)),
            Step::Untaint => Some(NodeStepState::AwaitingResponse(turn.give(Command::UntaintForUpdate(current)))),
            Step::Cordon => Some(self.send_phase_command(StepPhase::Cordoned, Command::Cordon(current), turn)),
            Step::Uncordon => Some(NodeStepState::AwaitingResponse(turn.give(Command::Uncordon(current)))),
            Step::Exclude => {
                Some(self.send_phase_command(StepPhase::Detaching, Command::ExcludeFromBalancers(current), turn))
            }
            Step::Include => Some(NodeStepState::AwaitingResponse(turn.give(Command::IncludeInBalancers(current)))),
            Step::Deregister => self.deregister(current, ctx.options.awaits_balancers, turn),
            Step::MoveLeader => {
                let from = turn.seen.instance(current).master?;
                turn.give(Command::MoveLeader { from, to: pick_next_etcd_leader(from, turn) });
                None
            }
            Step::QuorumGuard => turn.seen.instance(current).master.map(|_| NodeStepState::WaitingAtQuorumGuard),
            Step::RemoveMember => self.remove_etcd_member(current, turn),
            Step::Snapshot => Some(self.send_phase_command(StepPhase::Premarked, Command::Snapshot, turn)),
            Step::Restore => Some(self.send_phase_command(StepPhase::Transition, Command::Restore, turn)),
            Step::Drain(config) => {
                turn.seen.node(current)?;
                self.enter_phase(Some(StepPhase::Draining), turn);
                let config = self.cap_drain_timeout(*config, ctx, now);
                Some(NodeStepState::Drain(RunningNodeDrain::begin(current, config, ctx.options, now)))
            }
            Step::Wait(phase, span) => {
                self.enter_phase(Some(*phase), turn);
                Some(NodeStepState::WaitingUntil(now + *span))
            }
            Step::Delay(phase, least, most) => {
                self.enter_phase(Some(*phase), turn);
                Some(NodeStepState::WaitingUntil(now + self.sample_step_delay(*least, *most, turn)))
            }
            Step::Swap(config) => {
                let master = turn.seen.instance(current).master?;
                self.enter_phase(Some(StepPhase::Transition), turn);
                Some(if ctx.options.runs_kubeadm && config.processes.contains(&ControlPlaneProcess::ApiServer) {
                    NodeStepState::Kubeadm(KubeadmUpgrade::begin(config, current, master, turn))
                } else {
                    NodeStepState::UpgradingStaticPods(StaticPodUpgrade::begin(config, master, turn))
                })
            }
            Step::Transition(how) => {
                self.start_transition(*how, current, ctx, turn);
                None
            }
            Step::Gate(gate) => {
                self.report_health_check_phase(step, gate, turn);
                let deadline = gate.deadline.into_iter().chain(self.time_left(ctx, now)).min();
                Some(NodeStepState::HealthCheck(RunningHealthCheck::begin(&Gate { deadline, ..gate.clone() }, now)))
            }
        }
    }

    /// Caps the drain's timeout at the time left for the node's whole upgrade. If one timeout covers all drains of the
    /// group, the time since the group's first node upgrade started is deducted first.
    fn cap_drain_timeout(&self, drain_config: Drain, ctx: &NodeGroupUpgradeContext<'_>, now: Time) -> Drain {
        let used = ctx.group_drain_timeout_start.map_or(Span::ZERO, |since| now.since(since));
        let drain_time_left = drain_config.how.timeout.map(|timeout| timeout.saturating_sub(used));
        let timeout = drain_time_left.into_iter().chain(self.time_left(ctx, now)).min();
        Drain { how: DrainSettings { timeout, ..drain_config.how }, ..drain_config }
    }

    /// Samples a duration between `min` and `max`, independently for each node and step.
    fn sample_step_delay(&self, min: Span, max: Span, turn: &ActorTurn<'_, '_>) -> Span {
        let name = Name::new("delay").with(Name::new(&turn.seen.instance(self.node).label));
        let mut draw = turn.seen.draw(Purpose::Operator, name, self.current_step as u64);
        min + draw.span_below(max.saturating_sub(min))
    }

    fn send_phase_command(
        &mut self,
        phase: StepPhase,
        command: Command,
        turn: &mut ActorTurn<'_, '_>,
    ) -> NodeStepState {
        self.enter_phase(Some(phase), turn);
        NodeStepState::AwaitingResponse(turn.give(command))
    }

    fn surge(
        &mut self,
        most: Amount,
        until: &Gate,
        ctx: &mut NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<NodeStepState> {
        if !self.has_surge_node() && ctx.is_surge_full(most, self.node, turn) {
            if ctx.options.launches_with_drain {
                self.is_beyond_surge = true;
                self.launch_replacement(ctx, turn);
            }
            return None;
        }
        self.enter_phase(Some(StepPhase::SurgeWait), turn);
        self.launch_replacement(ctx, turn);
        Some(NodeStepState::HealthCheck(RunningHealthCheck::begin(until, turn.now())))
    }

    /// Launches this node's replacement, or reuses a leftover surge node. Does nothing if the node already has a
    /// replacement.
    fn launch_replacement(&mut self, ctx: &mut NodeGroupUpgradeContext<'_>, turn: &mut ActorTurn<'_, '_>) {
        self.replacement = self.replacement.or_else(|| ctx.take_leftover(self.node, turn).map(InstanceRef::Here));
        if self.replacement.is_some() {
            return;
        }
        let slot_in_zone = turn.seen.slot_in_zone_of(self.node);
        let slot = free_ordinal(ctx.group, slot_in_zone, ctx.claimed_slots, turn.seen);
        let (place, command) = match ctx.group {
            UpgradeGroup::Workers(pool) => {
                ctx.claimed_slots.push(slot);
                (NodeSlot::in_pool(pool, slot), Command::Grow { pool, slot })
            }
            UpgradeGroup::Masters => (NodeSlot::of_new_master(slot), Command::GrowMasters { slot }),
            UpgradeGroup::AllWorkers | UpgradeGroup::Everything => return,
        };
        self.replacement = Some(InstanceRef::Coming(place, launched_instance_count(turn.seen)));
        turn.give(command);
    }

    fn deregister(&mut self, node: NodeId, waits: bool, turn: &mut ActorTurn<'_, '_>) -> Option<NodeStepState> {
        match turn.seen.instance(node).master {
            None if waits => {
                let balancers = turn.seen.spec.apps.iter().filter_map(|app| app.balancer.as_ref());
                let drain_time = |it: &ServiceBalancerSpec| Some(slowest(&it.deregistration) + it.draining?);
                let wait = balancers.filter(|it| !it.to_pods).filter_map(drain_time).max()?;
                turn.give(Command::DeregisterNode(node));
                self.enter_phase(Some(StepPhase::Detaching), turn);
                return Some(NodeStepState::WaitingUntil(turn.now() + wait));
            }
            None => {
                turn.give(Command::DeregisterNode(node));
            }
            // A cluster's only API server must stay in the load balancer, so deregister one only if there are several.
            Some(master) if turn.seen.spec.control_plane.replicas > 1 => {
                turn.give(Command::DeregisterServer(master));
            }
            Some(_) => {}
        }
        None
    }

    /// Replaces or restarts the instance.
    fn start_transition(
        &mut self,
        transition: Transition,
        node: NodeId,
        ctx: &mut NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) {
        if transition == Transition::Replace && self.replacement.is_none() && has_left_etcd(node, turn.seen) {
            // The upgrade tool launched this node's replacement and removed the node's etcd member before it was
            // interrupted, so reuse that replacement.
            self.replacement = ctx.leftover_surge_nodes.pop().map(InstanceRef::Here);
        }
        let (now, cluster) = (turn.now(), turn.seen);
        let machine = cluster.instance(node);
        let version = cluster.target(machine.pool);
        let coming = InstanceRef::Coming(NodeSlot::of(machine), launched_instance_count(cluster));
        self.enter_phase(Some(StepPhase::Transition), turn);
        let transition = if self.skips_replacement { Transition::Retire } else { transition };
        match (transition, self.replacement) {
            (Transition::Terminate, _) | (Transition::Replace, None) => {
                turn.give(Command::Terminate(node));
                self.instance = coming;
            }
            (Transition::Replace, Some(replacement)) => {
                turn.give(Command::Retire(node));
                self.instance = replacement;
            }
            (Transition::Retire, _) => {
                turn.give(Command::Retire(node));
                self.is_instance_deleted = true;
            }
            (Transition::Reimage, _) => {
                turn.give(Command::Reimage(node));
                self.instance = InstanceRef::Restarted(node, now);
            }
            (Transition::Upgrade, _) => {
                turn.give(Command::Install { node, version });
                turn.give(Command::Reboot(node));
                self.instance = InstanceRef::Restarted(node, now);
            }
            (Transition::Reboot, _) => {
                turn.give(Command::Reboot(node));
                self.instance = InstanceRef::Restarted(node, now);
            }
            (Transition::Kubelet, _) if !cluster.is_upgraded(node) => {
                turn.give(Command::Install { node, version });
                restart_node_processes(node, &[NodeProcess::Kubelet, NodeProcess::Proxy], turn);
                self.instance = InstanceRef::Restarted(node, now);
            }
            (Transition::Kubelet, _) => {}
        }
    }

    fn health_check_scope<'c>(&self, step: &Step, ctx: &'c NodeGroupUpgradeContext<'_>) -> HealthCheckScope<'c> {
        let machine = if let Step::Surge { .. } = step { self.replacement } else { Some(self.instance) };
        HealthCheckScope { group: ctx.group, instance: machine, surge_nodes: ctx.surge_nodes }
    }

    /// Reports the node's upgrade phase during a health check. If the check waits for the node to be Ready, the phase
    /// follows the instance's boot progress.
    fn report_health_check_phase(&mut self, step: &Step, check: &Gate, turn: &mut ActorTurn<'_, '_>) {
        if matches!(step, Step::Surge { .. }) {
            return;
        }
        let awaits_ready = check.conditions.contains(&super::condition::Condition::NodeReady);
        let progress = if awaits_ready { self.instance.standing(turn.seen) } else { BootProgress::Ready };
        self.enter_phase(Some(progress.phase()), turn);
    }

    fn handle_step_failure(
        &mut self,
        failure: NodeUpgradeFailure,
        ctx: &NodeGroupUpgradeContext<'_>,
        turn: &mut ActorTurn<'_, '_>,
    ) {
        match ctx.on_error.of(failure.error_class) {
            ErrorAction::Retry(interval) => {
                if failure.error_class != ErrorClass::Api {
                    // Restart the node's upgrade time limit from the time of the retry.
                    self.start_time = turn.now() + interval;
                }
                let failed_replacement = self.replacement.take_if(|_| failure.error_class == ErrorClass::Provision);
                if let Some(node) = failed_replacement.and_then(|replacement| replacement.node(turn.seen)) {
                    turn.give(Command::Retire(node));
                }
                turn.remark(format!("will retry: {}", failure.message));
                self.step_state = NodeStepState::Retrying {
                    failed_at: turn.now(),
                    interval,
                    awaits_cluster_change: failure.retry_is_futile,
                    reason: failure.message,
                };
            }
            ErrorAction::Hold => {
                turn.remark(failure.message.clone());
                self.enter_phase(None, turn);
                self.step_state = NodeStepState::HeldAfterFailure(failure.message);
            }
            ErrorAction::Ignore => {
                turn.remark(format!("ignoring error: {}", failure.message));
                (self.current_step, self.step_state) = (self.current_step + 1, NodeStepState::Begin);
            }
            ErrorAction::RollBack => {
                self.abandon_upgrade(ctx.group, turn);
                self.finish(Err(failure), turn);
            }
            ErrorAction::StopRun | ErrorAction::StopGroup | ErrorAction::Quarantine(_) | ErrorAction::PutBack => {
                self.finish(Err(failure), turn);
            }
        }
    }

    fn finish(&mut self, result: Result<(), NodeUpgradeFailure>, turn: &mut ActorTurn<'_, '_>) {
        self.enter_phase(None, turn);
        self.result = Some(result);
    }

    /// Abandons the node's upgrade in its current state. A control-plane replacement is removed again, or its pending
    /// launch is canceled.
    pub(super) fn abandon_upgrade(&mut self, group: UpgradeGroup, turn: &mut ActorTurn<'_, '_>) {
        self.enter_phase(None, turn);
        let Some(replacement) = self.replacement.filter(|_| group == UpgradeGroup::Masters) else { return };
        let Some(node) = replacement.node(turn.seen) else {
            if let Some(place) = replacement.place() {
                turn.give(Command::CancelGrowMasters { slot: place.slot() });
            }
            return;
        };
        let joined = turn.seen.instance(node).master.filter(|master| turn.seen.members.standing(*master).is_some());
        if let Some(member) = joined {
            turn.give(Command::RemoveMember(member));
        }
        turn.give(Command::Retire(node));
    }

    /// Returns how much of the time limit for the node's whole upgrade is left, if the upgrade plan sets one.
    fn time_left(&self, ctx: &NodeGroupUpgradeContext<'_>, now: Time) -> Option<Span> {
        ctx.stage.limit.map(|limit| limit.span.saturating_sub(now.since(self.start_time)))
    }

    /// Whether the instance was deleted by something other than this upgrade, and the deletion is not handled yet.
    fn was_deleted_externally(&self, turn: &ActorTurn<'_, '_>) -> bool {
        let own = match self.instance {
            InstanceRef::Here(node) | InstanceRef::Restarted(node, _) => Some(node),
            InstanceRef::Coming(..) => None,
        };
        !self.is_instance_deleted && own.is_some_and(|node| !turn.seen.instance(node).running)
    }

    fn on_external_deletion(&mut self, ctx: &NodeGroupUpgradeContext<'_>, turn: &mut ActorTurn<'_, '_>) {
        self.is_instance_deleted = true;
        let label = &turn.seen.instance(self.node).label;
        let message = format!("instance {label} was deleted by something other than the upgrade tool");
        if ctx.stage.skips_gone {
            turn.remark(message);
            self.finish(Ok(()), turn);
        } else {
            let failure = NodeUpgradeFailure { error_class: ErrorClass::Provision, message, retry_is_futile: true };
            self.handle_step_failure(failure, ctx, turn);
        }
    }

    fn enter_phase(&mut self, phase: Option<StepPhase>, turn: &mut ActorTurn<'_, '_>) {
        if self.phase != phase {
            turn.change_phase(UpgradeUnit::Node(self.node), &mut self.phase, phase);
        }
    }
}

/// Restarts processes of a node at the installed version. Containers keep running.
pub(in crate::strategy) fn restart_node_processes(
    node: NodeId,
    processes: &[NodeProcess],
    turn: &mut ActorTurn<'_, '_>,
) {
    for &process in processes {
        turn.give(Command::StopNodeProcess { node, process });
        turn.give(Command::StartNodeProcess { node, process });
    }
}
