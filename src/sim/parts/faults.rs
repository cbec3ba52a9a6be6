//! Schedules the scenario's faults, resolves their targets, injects them and repairs them.
//!
//! Each rate-based fault has its own random stream, and its next arrival is sampled when the previous occurrence ends.
//! Intervals are exponential and therefore memoryless, so resampling a pending interval does not change its
//! distribution.

use std::sync::Arc;

use super::node_positions::{current_replica, nodes_by_position};
use super::progress::UpgradeProgress;
use crate::base::{Collect, Id, Name, Span, Time};
use crate::engine::draws::Draws;
use crate::fault::entry::FaultActions;
use crate::fault::spec::FaultSpec;
use crate::fault::target::{FaultTarget, FaultTargetKind, ResolvedTarget};
use crate::fault::trigger::{Trigger, UpgradeUnitRef};
use crate::observe::ObservedEvent;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::outcome::FiredFault;
use crate::world::cluster::World;
use crate::world::ids::{FaultId, MasterId, NodeId, PodId};
use crate::world::messages::disturbance::Disturbance;
use crate::world::messages::event::Event;
use crate::world::messages::fact::{Fact, UpgradeUnit};
use crate::world::purpose::Purpose;
use crate::world::store::objects::Component;

#[derive(Clone, Debug)]
pub(in crate::sim) struct FaultInjector {
    specs: Arc<[FaultSpec]>,
    states: Vec<FaultState>,
    /// For each fault that was injected, the time of the first injection and the number of injections.
    first_injection_and_count: Vec<Option<(Time, u64)>>,
    /// Upgrade progress. Tracked only if some fault is triggered by it.
    progress: UpgradeProgress,
    /// The random source for the intervals between injections of randomly recurring faults.
    random_source: Draws,
    /// The random stream of each fault. Only randomly recurring faults use theirs.
    random_streams: Vec<RecurringFaultRngStream>,
    /// Number of scheduled fault injections and repairs. Injections of randomly recurring faults are not counted,
    /// because they never end, but their pending repairs are.
    scheduled_count: u32,
    last_activity_at: Time,
    /// The repairs that are still due, each with its time.
    due_repairs: Vec<(FaultId, Time, Disturbance)>,
    endless_flaps: Vec<NodeId>,
    last_repaired_at: Option<Time>,
    /// The pod that the latest fault with such a target has hit.
    pub(in crate::sim) hit_pod: Option<PodId>,
    /// A fault kind that had no action for its target.
    pub(in crate::sim) misaimed: Option<&'static str>,
    /// The end of the upgrade's tail. No fault recurs after it, so that a run can wait for all its faults to end.
    pub(in crate::sim) closes_at: Time,
    /// Cluster changes that are scheduled like faults but are not reported as faults. Their `FaultId`s count down from
    /// `u32::MAX`.
    scripted_changes: Vec<ReplayedFailoverChange>,
    /// Preset times for the first injections of randomly recurring faults. They are used to estimate the probability of
    /// failures that are too rare to find by plain random sampling.
    fixed_times: Option<Arc<PredeterminedFaultInjectionTimes>>,
}

/// A scheduled cluster change that is not reported as a fault. A no-upgrade run, which serves as a baseline, uses such
/// changes to replay the control-plane failovers of the run with the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplayedFailoverChange {
    ApplyDisturbance(Disturbance),
    /// Connects all load-balanced API clients to this API server.
    MoveClientsToApiServer(MasterId),
    /// Deletes the pod that a fault has just hit.
    DeleteHitPod,
}

/// Predetermined times for all injections of randomly recurring faults before `until`. Later ones stay random.
#[derive(Clone, Debug)]
pub(crate) struct PredeterminedFaultInjectionTimes {
    pub(crate) until: Time,
    /// The time of each injection and the index of its fault in the scenario, in time order.
    pub(crate) times: Vec<(Time, usize)>,
}

#[derive(Clone, Copy, Debug)]
struct RecurringFaultRngStream {
    /// The name that identifies this fault's random number stream. It is built from the fault's kind and target, plus a
    /// number if several faults share both.
    name: Name,
    /// Number of intervals between injections that have been sampled so far.
    sample_count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultState {
    AwaitingTrigger,
    /// The fault is scheduled for the given time. Queued events for any other time are ignored.
    Scheduled(Time),
    /// The fault has been injected. Holds the action that will repair it, if there is one.
    Injected(Option<Disturbance>),
    /// The fault was repaired, or ended without needing a repair.
    Finished,
}

impl FaultInjector {
    pub(in crate::sim) fn new(scenario: &Scenario, world: &mut World) -> FaultInjector {
        let specs: Arc<[FaultSpec]> = scenario.faults.clone().into();
        let tracks_progress = specs.iter().any(|spec| matches!(spec.trigger, Trigger::Progress { .. }));
        let stream = |index: usize| new_fault_random_stream(&specs[..index], &specs[index], world);
        let mut faults = FaultInjector {
            random_streams: (0..specs.len()).map(stream).collect_vec(),
            states: vec![FaultState::AwaitingTrigger; specs.len()],
            first_injection_and_count: vec![None; specs.len()],
            progress: if tracks_progress { UpgradeProgress::new(world) } else { UpgradeProgress::default() },
            specs,
            random_source: world.draws().clone(),
            scheduled_count: 0,
            last_activity_at: Time::ZERO,
            due_repairs: Vec::new(),
            endless_flaps: Vec::new(),
            last_repaired_at: None,
            hit_pod: None,
            misaimed: None,
            closes_at: Time::NEVER,
            scripted_changes: Vec::new(),
            fixed_times: None,
        };
        (0..faults.specs.len()).for_each(|index| faults.arm(index, world));
        faults
    }

    /// Schedules a fault by its own trigger. One that waits for the upgrade is scheduled once that gets there.
    fn arm(&mut self, index: usize, world: &mut World) {
        match self.specs[index].trigger {
            Trigger::At(at) => self.schedule_injection(index, at.max(world.now()), world),
            Trigger::Every(mean) => self.schedule_next_recurrence(index, mean, world),
            Trigger::Phase { .. } | Trigger::Progress { .. } | Trigger::Runbook => {}
        }
    }

    pub(in crate::sim) fn fault_labels(&self, world: &World) -> Vec<String> {
        self.specs.iter().map(|spec| fault_label(spec, world)).collect_vec()
    }

    /// Describes the faults that were never injected, with their triggers. Recurring faults need not fire.
    pub(in crate::sim) fn describe_unfired_faults(&self, world: &World) -> Vec<String> {
        let describe = |index: usize| {
            let spec = &self.specs[index];
            let trigger = match spec.trigger {
                Trigger::Every(_) => return None,
                Trigger::Runbook => "a line of the runbook".to_owned(),
                Trigger::Progress { share, .. } => format!("{share} of the upgrade"),
                Trigger::At(_) | Trigger::Phase { .. } => spec.trigger.keys(world.spec()).into_iter().next()?.1,
            };
            Some(format!("{}, scheduled for {trigger}", fault_label(spec, world)))
        };
        self.unfired().filter_map(describe).collect_vec()
    }

    pub(in crate::sim) fn unfired(&self) -> impl Iterator<Item = usize> {
        (0..self.specs.len()).filter(|index| self.first_injection_and_count[*index].is_none())
    }

    /// The faults that were injected, in the scenario's order. `upgrade_end` is when the upgrade tool ended, if it has.
    pub(in crate::sim) fn fired_faults(&self, world: &World, upgrade_end: Option<Time>) -> Vec<FiredFault> {
        let describe = |(index, spec): (usize, &FaultSpec)| {
            let (first, times) = self.first_injection_and_count[index]?;
            let during_upgrade = upgrade_end.is_none_or(|upgrade_end| first < upgrade_end);
            let is_recurring = matches!(spec.trigger, Trigger::Every(_));
            let (fault, at_s) = (fault_label(spec, world), first.secs_f64());
            let is_zonal = spec.kind.aim == FaultTargetKind::Zone;
            let erases_etcd = std::ptr::eq(spec.kind, &crate::fault::etcd::ETCD_DATA_LOSS);
            Some(FiredFault { fault, at_s, times, during_upgrade, index, is_recurring, is_zonal, erases_etcd })
        };
        self.specs.iter().enumerate().filter_map(describe).collect_vec()
    }

    /// Keeps a fault that has not fired from ever doing so. The others keep their ids and their random times.
    pub(in crate::sim) fn disarm(&mut self, index: usize) {
        self.replace_fault_state(index, FaultState::Finished);
    }

    pub(in crate::sim) fn add_fault(&mut self, fault: FaultSpec, at: Option<Time>, world: &mut World) {
        let index = self.register(fault, world);
        match at {
            Some(at) => self.schedule_injection(index, at, world),
            None => self.arm(index, world),
        }
    }

    fn register(&mut self, fault: FaultSpec, world: &World) -> usize {
        self.random_streams.push(new_fault_random_stream(&self.specs, &fault, world));
        self.specs = self.specs.iter().cloned().chain([fault]).collect();
        self.states.push(FaultState::AwaitingTrigger);
        self.first_injection_and_count.push(None);
        self.states.len() - 1
    }

    pub(in crate::sim) fn add_backdated_fault(
        &mut self,
        scheduled_event_count: u64,
        fault: FaultSpec,
        at: Time,
        world: &mut World,
    ) {
        let index = self.register(fault, world);
        self.replace_fault_state(index, FaultState::Scheduled(at));
        let event = Event::Fault(FaultId::from_index(index));
        world.effects().queue.push_backdated(scheduled_event_count, at, event);
    }

    fn schedule_injection(&mut self, fault_index: usize, at: Time, world: &mut World) {
        self.replace_fault_state(fault_index, FaultState::Scheduled(at));
        world.effects().queue.push(at, Event::Fault(FaultId::from_index(fault_index)));
    }

    /// Sets a fault's state, updates the count of scheduled injections and repairs, and returns the previous state.
    fn replace_fault_state(&mut self, fault_index: usize, state: FaultState) -> FaultState {
        let is_recurring = matches!(self.specs[fault_index].trigger, Trigger::Every(_));
        let due = |state: FaultState| match state {
            FaultState::Scheduled(_) => !is_recurring,
            FaultState::Injected(repair) => repair.is_some(),
            FaultState::AwaitingTrigger | FaultState::Finished => false,
        };
        let before = std::mem::replace(&mut self.states[fault_index], state);
        self.scheduled_count = self.scheduled_count + u32::from(due(state)) - u32::from(due(before));
        before
    }

    fn schedule_next_recurrence(&mut self, fault_index: usize, mean_interval: Span, world: &mut World) {
        let stream = &mut self.random_streams[fault_index];
        let mut draw = self.random_source.at(Purpose::FaultArrival as u16, stream.name, stream.sample_count);
        stream.sample_count += 1;
        let wait = Span::nanos((draw.exponential() * mean_interval.as_nanos() as f64) as u64).max(Span::nanos(1));
        let now = world.now();
        let at = self.fixed_times.as_ref().map_or(now + wait, |fixed| {
            let next = fixed.times.iter().find(|(at, fault)| *fault == fault_index && *at > now);
            next.map_or(now.max(fixed.until) + wait, |(at, _)| *at)
        });
        self.schedule_injection(fault_index, at, world);
    }

    pub(in crate::sim) fn set_fixed_injection_times(
        &mut self,
        arrivals: PredeterminedFaultInjectionTimes,
        world: &mut World,
    ) {
        self.fixed_times = Some(Arc::new(arrivals));
        self.resample_recurrences(world);
    }

    pub(in crate::sim) fn schedule_change(&mut self, at: Time, change: ReplayedFailoverChange, world: &mut World) {
        world.effects().queue.push(at, Event::Fault(FaultId(u32::MAX - self.scripted_changes.len() as u32)));
        self.scripted_changes.push(change);
    }

    pub(in crate::sim) fn reseed(&mut self, seed: u64, world: &mut World) {
        self.random_source = Draws::new(seed, Purpose::COUNT);
        self.resample_recurrences(world);
    }

    fn resample_recurrences(&mut self, world: &mut World) {
        for index in 0..self.specs.len() {
            if let (Trigger::Every(mean), FaultState::Scheduled(_)) = (self.specs[index].trigger, self.states[index]) {
                self.schedule_next_recurrence(index, mean, world);
            }
        }
    }

    /// Whether a fault injection or repair is still scheduled, not counting injections of randomly recurring faults.
    pub(in crate::sim) fn has_pending(&self) -> bool {
        self.scheduled_count > 0
    }

    /// Whether a fault injection or repair is still scheduled, ignoring repairs for which `is_noop_repair` is true.
    pub(in crate::sim) fn has_pending_except(&self, is_noop_repair: impl Fn(Disturbance) -> bool) -> bool {
        let is_noop =
            |state: &&FaultState| matches!(state, FaultState::Injected(Some(repair)) if is_noop_repair(*repair));
        self.scheduled_count > 0 && self.states.iter().filter(is_noop).count() < self.scheduled_count as usize
    }

    /// If the run has exactly one fault and it has yet to fire: its time, and its effect on the current cluster state.
    pub(in crate::sim) fn sole_scheduled_fault(&self, world: &World) -> Option<(Time, FaultActions)> {
        let ([spec], [FaultState::Scheduled(at)]) = (&self.specs[..], &self.states[..]) else { return None };
        let (disturbance, repair) = spec.actions(resolve_fault_target(spec.target, spec.kind.aim, world)?)?;
        Some((*at, FaultActions { disturbance, repair: repair.map(|(_, recovery)| recovery) }))
    }

    /// The time of the latest injection or repair. Stall detection counts from here, because a fault may have blocked
    /// the upgrade until then.
    pub(in crate::sim) const fn last_activity_at(&self) -> Time {
        self.last_activity_at
    }

    pub(in crate::sim) fn has_injected(&self) -> bool {
        self.first_injection_and_count.iter().any(Option::is_some)
    }

    pub(in crate::sim) fn has_permanent(&self) -> bool {
        self.states.contains(&FaultState::Injected(None))
    }

    /// Whether a node's link keeps going down and up, and is never repaired.
    pub(in crate::sim) fn flaps_forever(&self, world: &World) -> bool {
        self.endless_flaps.iter().any(|node| !world.is_fault_inert(Disturbance::StopFlap(*node), world))
    }

    /// The time of the last repair. One that is still due counts if its fault can have an effect and `is_awaited`.
    pub(in crate::sim) fn last_repair(&self, world: &World, is_awaited: impl Fn(Time) -> bool) -> Option<Time> {
        let due =
            self.due_repairs.iter().filter(|(_, at, repair)| is_awaited(*at) && !world.is_fault_inert(*repair, world));
        due.map(|(_, at, _)| *at).chain(self.last_repaired_at).max()
    }

    /// Marks a fault as finished and, if it recurs randomly, schedules its next injection.
    fn finish_fault(&mut self, fault_index: usize, world: &mut World) {
        self.replace_fault_state(fault_index, FaultState::Finished);
        if let Trigger::Every(mean) = self.specs[fault_index].trigger {
            self.schedule_next_recurrence(fault_index, mean, world);
        }
    }

    /// Schedules the faults that this trace event triggers: the start of an upgrade phase, or reaching a percentage of
    /// the upgrade.
    pub(in crate::sim) fn on_trace_event(&mut self, event: &ObservedEvent, world: &mut World) {
        if self.progress.count_worker(&event.fact, world) {
            for index in 0..self.specs.len() {
                if self.states[index] == FaultState::AwaitingTrigger
                    && let Trigger::Progress { share, offset } = self.specs[index].trigger
                    && self.progress.has_reached(share)
                {
                    self.schedule_injection(index, event.at + offset, world);
                }
            }
        }
        let Fact::StepBegan { unit, phase, .. } = event.fact else { return };
        for index in 0..self.specs.len() {
            if self.states[index] == FaultState::AwaitingTrigger
                && let Trigger::Phase { unit: wanted, phase: at, offset } = self.specs[index].trigger
                && phase == at
                && unit_matches(wanted, unit, world)
            {
                self.schedule_injection(index, event.at + offset, world);
            }
        }
    }

    /// Injects a fault, and returns its effect so that the caller can also apply it to the upgrade tool.
    pub(in crate::sim) fn inject_fault(&mut self, fault: FaultId, world: &mut World) -> Option<Disturbance> {
        if let Some(change) = self.scripted_changes.get((u32::MAX - fault.0) as usize) {
            match *change {
                ReplayedFailoverChange::ApplyDisturbance(disturbance) => world.disturb(disturbance),
                ReplayedFailoverChange::MoveClientsToApiServer(master) => world.pin_clients_to_api_server(master),
                ReplayedFailoverChange::DeleteHitPod => world.disturb(Disturbance::DeletePod(self.hit_pod?)),
            }
            return None;
        }
        let state = *self.states.get(fault.index())?;
        let is_requested =
            state == FaultState::AwaitingTrigger && self.specs[fault.index()].trigger == Trigger::Runbook;
        let is_late = world.now() > self.closes_at && matches!(self.specs[fault.index()].trigger, Trigger::Every(_));
        if is_late || state != FaultState::Scheduled(world.now()) && !is_requested {
            return None;
        }
        self.last_activity_at = world.now();
        let spec = &self.specs[fault.index()];
        let target = resolve_fault_target(spec.target, spec.kind.aim, world);
        let Some((disturbance, repair)) = target.and_then(|target| spec.actions(target)) else {
            self.misaimed = self.misaimed.or(target.map(|_| spec.kind.entry.name));
            self.finish_fault(fault.index(), world);
            return None;
        };
        if let Some(ResolvedTarget::Pod(pod)) = target {
            self.hit_pod = Some(pod);
        }
        self.first_injection_and_count[fault.index()].get_or_insert((world.now(), 0)).1 += 1;
        world.effects().facts.push(Fact::FaultInjected { fault });
        world.disturb(disturbance);
        let needs_repair = spec.kind.lasting.is_some();
        self.replace_fault_state(fault.index(), FaultState::Injected(repair.map(|(_, recovery)| recovery)));
        match repair {
            Some((lasting, recovery)) => {
                let at = world.now() + lasting;
                self.due_repairs.push((fault, at, recovery));
                world.effects().queue.push(at, Event::Repair(fault));
            }
            // The fault has no repair event. If the cluster recovers from it unaided, as from a crashed process, it is
            // over and may recur. Otherwise it is permanent and never recurs.
            None if !needs_repair => self.finish_fault(fault.index(), world),
            None => {
                if let Disturbance::Flap { node, .. } = disturbance {
                    self.endless_flaps.push(node);
                }
            }
        }
        Some(disturbance)
    }

    /// Repairs a fault, and returns the repair so that it can also be applied to the upgrade tool.
    pub(in crate::sim) fn repair_fault(&mut self, fault: FaultId, world: &mut World) -> Option<Disturbance> {
        let before = self.replace_fault_state(fault.index(), FaultState::Finished);
        let FaultState::Injected(Some(repair)) = before else { return None };
        self.last_activity_at = world.now();
        self.last_repaired_at = Some(world.now());
        self.due_repairs.retain(|(other, ..)| *other != fault);
        world.effects().facts.push(Fact::FaultRepaired { fault });
        world.disturb(repair);
        self.finish_fault(fault.index(), world);
        Some(repair)
    }
}

/// A fault's kind and target, such as `bad-image at workers`.
fn fault_label(spec: &FaultSpec, world: &World) -> String {
    match spec.target.label(world.spec()) {
        none if none.is_empty() => spec.kind.entry.name.to_owned(),
        target => format!("{} at {target}", spec.kind.entry.name),
    }
}

/// Creates the random number stream for a fault's injection times, named after its kind and target. If an earlier fault
/// has the same kind and target, a number is added to the name, so that the two streams are independent.
fn new_fault_random_stream(earlier_faults: &[FaultSpec], spec: &FaultSpec, world: &World) -> RecurringFaultRngStream {
    let alike = |other: &&FaultSpec| other.kind.entry.name == spec.kind.entry.name && other.target == spec.target;
    let name = Name::new(spec.kind.entry.name).with(Name::new(&spec.target.label(world.spec())));
    let name = match earlier_faults.iter().filter(alike).count() {
        0 => name,
        ordinal => name.with(Name::new(&ordinal.to_string())),
    };
    RecurringFaultRngStream { name, sample_count: 0 }
}

/// Whether `unit`, the node or node group being upgraded, is the one that a fault's trigger waits for (`wanted`).
fn unit_matches(wanted: UpgradeUnitRef, unit: UpgradeUnit, world: &World) -> bool {
    let instance = match unit {
        UpgradeUnit::Pool(pool) => return wanted == UpgradeUnitRef::Pool(pool),
        UpgradeUnit::Masters => return wanted == UpgradeUnitRef::Masters,
        UpgradeUnit::Cluster => return wanted == UpgradeUnitRef::Cluster,
        UpgradeUnit::Node(node) => &world.cloud().instances()[node],
    };
    match wanted {
        UpgradeUnitRef::Master(master) => instance.master == Some(master),
        UpgradeUnitRef::Machine { pool, slot } => instance.pool == Some(pool) && instance.slot == slot,
        UpgradeUnitRef::Pool(_) | UpgradeUnitRef::Masters | UpgradeUnitRef::Cluster => false,
    }
}

/// Resolves a fault's target to a concrete object. `None` if there is none now, such as no leader or no such pod.
fn resolve_fault_target(target: FaultTarget, target_kind: FaultTargetKind, world: &World) -> Option<ResolvedTarget> {
    use FaultTargetKind::{Account, Api, App, Cluster, Group, Master, Node, Plan, Pod, VolumeHost, Webhook, Zone};
    let master = |master: MasterId| match target_kind {
        Node | VolumeHost => ResolvedTarget::Node(world.machine_of(master)),
        Master | Pod | Api | Zone | Group | Account | Plan | App | Webhook | Cluster => ResolvedTarget::Master(master),
    };
    let pod_at = |app, ordinal: u32| world.store().pods_of(app).get(ordinal as usize).copied();
    let holder = |component| world.store().lease(component).0.holder.map(|(holder, _)| master(holder));
    match target {
        FaultTarget::Master(of) => Some(master(current_replica(world, of))),
        // Only a member of external etcd is a process on a pool's machine.
        FaultTarget::Machine { slot, .. } if target_kind == Master => Some(ResolvedTarget::Master(MasterId(slot))),
        FaultTarget::Machine { pool, slot } => {
            nodes_by_position(world, Some(pool)).get(slot as usize)?.map(ResolvedTarget::Node)
        }
        FaultTarget::Pod { app, ordinal } => pod_at(app, ordinal).map(ResolvedTarget::Pod),
        FaultTarget::EtcdLeader if target_kind == Master => Some(ResolvedTarget::Master(world.etcd().leader()?.0)),
        FaultTarget::EtcdLeader => world.etcd_host(world.etcd().leader()?.0).map(ResolvedTarget::Node),
        FaultTarget::ControllerManagerLeader => holder(Component::ControllerManager),
        FaultTarget::SchedulerLeader => holder(Component::Scheduler),
        FaultTarget::Api => Some(ResolvedTarget::Api),
        FaultTarget::Plan => Some(ResolvedTarget::Plan),
        FaultTarget::Zone(zone) => Some(ResolvedTarget::Zone(zone)),
        FaultTarget::Group(pool) => Some(ResolvedTarget::Group(pool)),
        FaultTarget::Account => Some(ResolvedTarget::Account),
        FaultTarget::App(app) => Some(ResolvedTarget::App(app)),
        FaultTarget::Webhook(webhook) => Some(ResolvedTarget::Backend(world.spec().webhooks[webhook].app)),
        FaultTarget::Cluster => Some(ResolvedTarget::Cluster),
        FaultTarget::HostOf { app, ordinal } => {
            world.store().pods().now(pod_at(app, ordinal)?).node.map(ResolvedTarget::Node)
        }
    }
}
