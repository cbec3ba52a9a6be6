//! The event loop: dispatches events in order to the cluster model or to the upgrade tool and other external agents,
//! and passes the resulting trace events to the observers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::{Ratio, Span, Time, debug_as_display};
use crate::engine::dist::Dist;
use crate::observe::ObservedEvent;
use crate::observe::digest::Digest;
use crate::observe::figures::RunStatistics;
use crate::observe::figures::harm::{RunState, WorkloadImpactTracker};
use crate::observe::figures::identities::StatefulIdentities;
use crate::observe::figures::pdb_demand::PdbDemand;
use crate::observe::invariants::UpgradeEnding;
use crate::observe::occurrence::Occurrence;
use crate::observe::self_checks::{SelfCheckFailure, SelfChecks};
use crate::scenario::loading::load::Scenario;
use crate::sim::parts::actors::ToolAndControllerRunners;
use crate::sim::parts::cutover::CutoverLosses;
use crate::sim::parts::faults::FaultInjector;
use crate::sim::parts::monitors::Monitors;
use crate::sim::parts::record::{self, TraceRecorder};
use crate::sim::parts::stable_names::ObjectNameHashes;
use crate::sim::readings::blocker::append_root_causes;
use crate::sim::readings::pre_upgrade_problems;
use crate::strategy::manual::none::NONE;
use crate::strategy::runbook::run::RunbookRun;
use crate::world::cluster::begin::UnschedulableAtStart;
use crate::world::cluster::{ExternalEvent, World};
use crate::world::ids::ActorId;
use crate::world::messages::disturbance::Disturbance;
use crate::world::messages::fact::Fact;
use crate::world::spec::Spec;
use crate::world::spec::app::{AppSpec, PdbSpec};
use crate::world::spec::cluster::{MachineSpec, NodeGroupSpec};

/// More events than this at one simulated instant indicate an infinite loop in the model.
const MAX_EVENTS_PER_INSTANT: u64 = 1_000_000;

/// Number of events between progress reports, typically a few milliseconds of wall-clock time.
const EVENTS_PER_PROGRESS_REPORT: u64 = 16_384;

/// Minimum time without progress after which an upgrade counts as stalled: twice the longest wait of any recurring
/// process, which is the kubelet's restart back-off (`MaxContainerBackOff`).
const MIN_UPGRADE_STALL_TIMEOUT: Span = Span::mins(10);
/// Upper bound on one cycle of a background controller. The cluster-autoscaler gives up on a node after 15 min and
/// backs off from its group for up to 30 min. Node auto-repair drains for an hour.
const MAX_BACKGROUND_CYCLE: Span = Span::mins(60);

/// A placeholder simulation event ID, for trace records that no event caused: those of the initial state and the run's
/// end.
const NO_EVENT_ID: u64 = u32::MAX as u64;

/// Options for tracing, monitoring and cancelling a run.
#[derive(Clone, Copy, Default)]
pub struct RunOptions<'a> {
    /// Whether to record the full trace, which charts and explanations need.
    pub trace: bool,
    /// Called periodically with the elapsed simulated time, in seconds.
    pub progress: Option<&'a dyn Fn(f64)>,
    /// Cancellation flag, checked before and during the run. Once it is set, the run ends without an outcome.
    pub stop: Option<&'a AtomicBool>,
}

impl<'a> RunOptions<'a> {
    /// The options of an untraced run that ends when `stop` is set.
    pub(crate) fn cancellable(stop: &'a AtomicBool) -> RunOptions<'a> {
        RunOptions { stop: Some(stop), ..RunOptions::default() }
    }

    pub(crate) fn is_stop_requested(&self) -> bool {
        self.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    }
}

/// Why a run produced no outcome.
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The scenario cannot be evaluated, because some of its pods cannot be scheduled before the upgrade.
    #[error("the cluster never became healthy: {0}")]
    NeverHealthy(#[from] UnschedulableAtStart),
    /// A custom invariant has state, or asked for something that the cluster does not have. Holds the message.
    #[error("{0}")]
    Invariant(String),
    /// A custom fault kind has no action for a target of the type that it aims at. Holds the kind's name.
    #[error("fault kind `{0}` was not injected: its `strike` returns `None` for the target that its `aim` selects")]
    Misaimed(&'static str),
    /// A simulator self-check failed. This is a bug in the simulator.
    #[error("simulator self-check failed: {broken} (seed {seed})")]
    Broken {
        /// What the simulator's internal consistency check found.
        broken: String,
        /// The seed that reproduces the failure.
        seed: u64,
    },
    /// The run was cancelled through its stop flag.
    #[error("the simulation was stopped at simulated time {at}")]
    Stopped {
        /// The simulated time at which the run was cancelled.
        at: Time,
    },
}

impl RunError {
    /// The error for a custom invariant whose violation did not recur.
    pub(crate) fn stateful(invariant: &str) -> RunError {
        let why = format!(
            "invariant `{invariant}` was violated, but not when the same run was repeated, so its closure has state; \
             let it read only the cluster, and use `Invariant::recovers_within` for a duration"
        );
        RunError::Invariant(why)
    }
}

debug_as_display!(RunError);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SimulationLimitReached {
    None,
    SimulatedTime,
    EventCount,
    /// The runbook has reached a command that cannot be simulated.
    Command,
}

impl SimulationLimitReached {
    /// Whether the run stopped before the cluster reached its final state, so that this state cannot be judged.
    pub(super) fn cuts_run_short(self) -> bool {
        self != SimulationLimitReached::None
    }
}

/// When and why the event loop has stopped.
pub(super) struct Stop {
    pub(super) at: Time,
    pub(super) ending: UpgradeEnding,
    /// `None` if the upgrade was still running.
    pub(super) upgrade_end: Option<Time>,
    pub(super) limit: SimulationLimitReached,
}

/// A simulation run in progress. Cloning it forks the run, so that alternative faults can be explored.
#[derive(Clone, Debug)]
pub struct Simulation {
    pub(super) world: World,
    pub(super) existing_problems: Arc<[String]>,
    pub(super) last_traced_at: Time,
    pub(super) actors: ToolAndControllerRunners,
    pub(super) faults: FaultInjector,
    pub(super) statistics: RunStatistics,
    /// Tracks request failures and outages per workload. `None` if the run needs only totals and its verdict does not
    /// depend on which workload is affected.
    pub(super) impact_tracker: Option<Box<WorkloadImpactTracker>>,
    pub(super) accepts_findings: bool,
    /// `None` if the scenario states no invariant.
    pub(super) monitors: Option<Box<Monitors>>,
    /// `None` unless the strategy builds a second cluster.
    pub(super) cutover: Option<Box<CutoverLosses>>,
    self_checks: SelfChecks,
    pub(super) digest: Digest,
    pub(super) recorder: Option<TraceRecorder>,
    pdb_requirements: Arc<[PdbDemand]>,
    /// The number of revisions that `pdb_requirements` reflects.
    revisions_seen: usize,
    /// An upgrade that only waits for a cluster change counts as stalled after this long without progress.
    pub(super) stall_timeout: Span,
    /// Whether to compute only the totals that `rollproof prove` aggregates.
    pub(super) totals_only: bool,
    /// Whether this is a copy that goes on after the run's end, to measure the rest of its downtime.
    pub(super) is_sequel: bool,
    name_hashes: Arc<ObjectNameHashes>,
    pub(super) event_count: u64,
    pub(super) seed: u64,
    /// The current instant and the number of events processed at it, to detect infinite loops.
    events_at_instant: (Time, u64),
}

impl Simulation {
    /// Creates a run at time zero.
    ///
    /// # Errors
    /// If the cluster cannot become healthy.
    pub fn new(scenario: &Scenario, seed: u64, trace: bool) -> Result<Simulation, RunError> {
        let spec = Arc::clone(&scenario.spec);
        let mut world = World::begin(Arc::clone(&spec), seed)?;
        publish_node_image(scenario, &mut world);
        world.begin_jobs(scenario.plan.strategy.start());
        let actors = ToolAndControllerRunners::new(scenario, &mut world);
        let faults = FaultInjector::new(scenario, &mut world);
        let mut figures = RunStatistics::new(
            scenario.spec.layout.etcd_size(&spec),
            world.etcd().leader().map_or(0, |(_, term)| term),
            spec.apps.ids().map(|app| pre_upgrade_problems::ready_pod_count(world.store(), app)),
        );
        figures.identities = StatefulIdentities::begin(world.store(), &spec);
        let mut simulation = Simulation {
            pdb_requirements: pdb_demands(&spec, scenario.runbook().is_some()),
            revisions_seen: 0,
            last_traced_at: Time::ZERO,
            existing_problems: pre_upgrade_problems::describe_problems(&world).into(),
            stall_timeout: settles_within(&spec)
                + scenario.spec.longest_task()
                + (scenario.spec.operators.max_drain_delay() + scenario.spec.longest_container_start()) * 2,
            recorder: trace.then(|| TraceRecorder::new(&world)),
            world,
            actors,
            faults,
            statistics: figures,
            impact_tracker: Some(Box::default()),
            accepts_findings: scenario.criteria.accept_list.names_workloads() || scenario.limits_workloads(),
            monitors: None,
            cutover: CutoverLosses::new(scenario).map(Box::new),
            self_checks: SelfChecks::new(&spec),
            digest: Digest::default(),
            totals_only: false,
            is_sequel: false,
            name_hashes: Arc::new(ObjectNameHashes::new(&spec)),
            event_count: 0,
            seed,
            events_at_instant: (Time::ZERO, 0),
        };
        // Creating the cluster emitted trace events for its initial state. Pass them to the statistics and the trace.
        let pushed = simulation.world.effects().queue.pushed();
        simulation.notify_observers(NO_EVENT_ID, pushed)?;
        if scenario.states_invariants() && simulation.cutover.is_none() {
            simulation.monitors =
                Some(Box::new(Monitors::new(scenario, &mut simulation.world, &simulation.statistics, trace)));
            simulation.check_invariant_names()?;
        }
        if scenario.runbook().is_some() {
            simulation.world.keep_events();
        }
        Ok(simulation)
    }

    pub(super) fn run_event_loop(
        &mut self,
        scenario: &Scenario,
        options: RunOptions<'_>,
    ) -> Result<(UpgradeEnding, SimulationLimitReached), RunError> {
        let stop = self.run_to_stop(scenario, None, options)?;
        self.end_run_at(stop.at)?;
        Ok((stop.ending, stop.limit))
    }

    /// Processes events until the run is over. `ending` is when and how the upgrade ended, if it already has.
    pub(super) fn run_to_stop(
        &mut self,
        scenario: &Scenario,
        mut ending: Option<(Time, UpgradeEnding)>,
        options: RunOptions<'_>,
    ) -> Result<Stop, RunError> {
        let horizon = Time::ZERO + scenario.spec.horizon;
        let mut end = ending.as_ref().map_or(Time::NEVER, |(at, _)| *at + scenario.spec.tail);
        loop {
            let next = self.world.effects().queue.next_time().unwrap_or(Time::NEVER);
            if ending.is_none()
                && let Some((at, found)) = self.ending_before(next)
            {
                // What happens later depends on commands that have not run.
                if self.actors.runbook().is_some_and(RunbookRun::is_halted) {
                    return Ok(self.stop(at, Some((at, found)), SimulationLimitReached::Command));
                }
                end = at + scenario.spec.tail;
                self.faults.closes_at = end;
                ending = Some((at, found));
            }
            if next > end.min(horizon) || next == Time::NEVER {
                let last = ending.as_ref().map_or(end, |(at, _)| self.stop_time(scenario, *at));
                if next > last.min(horizon) || next == Time::NEVER {
                    // Nothing would change before `last`, so the state is final even at the time limit.
                    let is_final = next > last && !self.has_harm_after(last);
                    let limit = match ending.is_some() && (is_final || observes_until_limit(scenario)) {
                        true => SimulationLimitReached::None,
                        false => SimulationLimitReached::SimulatedTime,
                    };
                    return Ok(self.stop(last.min(horizon), ending, limit));
                }
            }
            if self.event_count >= scenario.limits.events {
                return Ok(self.stop(self.world.now(), ending, SimulationLimitReached::EventCount));
            }
            self.process_next_event()?;
            if options.is_stop_requested() || self.event_count.is_multiple_of(EVENTS_PER_PROGRESS_REPORT) {
                self.report_progress(options)?;
            }
        }
    }

    fn stop(&self, at: Time, ending: Option<(Time, UpgradeEnding)>, limit: SimulationLimitReached) -> Stop {
        let (upgrade_end, ending) = ending.unzip();
        let ending =
            ending.unwrap_or_else(|| UpgradeEnding::Horizon(self.actors.describe_upgrade_blocker(&self.world)));
        Stop { at, ending, upgrade_end, limit }
    }

    /// Reports the simulated time to the progress callback, and returns an error if the run was cancelled.
    pub(super) fn report_progress(&self, options: RunOptions<'_>) -> Result<(), RunError> {
        if let Some(progress) = options.progress {
            progress(self.world.now().secs_f64());
        }
        match options.is_stop_requested() {
            true => Err(RunError::Stopped { at: self.world.now() }),
            false => Ok(()),
        }
    }

    /// When and how the upgrade ended, if it does so before the event at `next_event_time`. Unrelated events, such as
    /// client traffic, do not affect the time of a stall.
    #[inline]
    pub(super) fn ending_before(&mut self, next_event_time: Time) -> Option<(Time, UpgradeEnding)> {
        let is_running = self.actors.upgrade_result().is_none()
            && next_event_time <= self.statistics.last_progress + self.stall_timeout;
        if is_running { None } else { self.detect_ending(next_event_time) }
    }

    fn detect_ending(&self, next_event_time: Time) -> Option<(Time, UpgradeEnding)> {
        let now = self.world.now();
        if let Some(ended) = self.actors.upgrade_result() {
            let ending = match ended {
                Ok(()) => UpgradeEnding::Completed,
                Err(why) => {
                    let causes = self.actors.stop_causes(&self.world);
                    UpgradeEnding::Failed(append_root_causes(why.clone(), &causes, &self.world))
                }
            };
            return Some((now, ending));
        }
        let others = if self.actors.has_background_work() { MAX_BACKGROUND_CYCLE } else { Span::ZERO };
        let stalls_at = self.statistics.last_progress.max(self.faults.last_activity_at()) + self.stall_timeout + others;
        let is_only_waiting = !self.actors.has_foreground_work() && !self.faults.has_pending();
        (is_only_waiting && next_event_time > stalls_at)
            .then(|| (now.max(stalls_at), UpgradeEnding::Stalled(self.actors.describe_upgrade_blocker(&self.world))))
    }

    #[inline(always)]
    pub(super) fn process_next_event(&mut self) -> Result<(), RunError> {
        let Some(popped) = self.world.effects().queue.pop() else { return Ok(()) };
        let (seq, pushed) = (popped.seq, self.world.effects().queue.pushed());
        self.event_count += 1;
        self.check_zero_time_loop(popped.at)?;
        if let Some(monitors) = &mut self.monitors {
            monitors.pass_time(popped.at, &self.world, &self.statistics);
        }
        if let Some(outside) = self.world.step(popped) {
            self.handle_external(outside, seq);
        }
        if self.world.has_unseen_changes() {
            let changes = self.world.take_changes();
            if changes.is_something() {
                self.actors.on_cluster_change(&changes, &mut self.world);
            }
        }
        if self.recorder.is_none() && self.monitors.is_none() && self.world.effects().facts.is_empty() {
            return Ok(());
        }
        self.notify_observers(seq, pushed)
    }

    #[inline(never)]
    fn handle_external(&mut self, event: ExternalEvent, seq: u64) {
        match event {
            ExternalEvent::Alarm { actor, alarm } => self.on_alarm(actor, alarm),
            ExternalEvent::Answer { actor, order, result } => {
                self.actors.on_response(actor, order, result, &mut self.world);
            }
            ExternalEvent::Inject(fault) => {
                let disturbance = self.faults.inject_fault(fault, &mut self.world);
                self.on_disturbance(disturbance, seq);
            }
            ExternalEvent::Repair(fault) => {
                let repair = self.faults.repair_fault(fault, &mut self.world);
                self.on_disturbance(repair, seq);
            }
        }
    }

    fn on_alarm(&mut self, actor: ActorId, alarm: u32) {
        self.actors.on_timer(actor, alarm, &mut self.world);
        if self.actors.upgrade_result().is_some_and(Result::is_err) {
            self.cutover = None;
        }
        if let Some(losses) = &mut self.cutover {
            losses.report_due(&mut self.world);
        }
    }

    fn on_disturbance(&mut self, disturbance: Option<Disturbance>, event: u64) {
        if let Some(Disturbance::EtcdFull { full }) = disturbance {
            self.statistics.set_read_only(full, Occurrence { at: self.world.now(), event });
        }
        self.actors.apply_tool_fault(disturbance, &self.statistics, &mut self.world);
    }

    /// Counts an event, and fails if too many have had the same time.
    fn check_zero_time_loop(&mut self, at: Time) -> Result<(), RunError> {
        self.events_at_instant =
            if self.events_at_instant.0 == at { (at, self.events_at_instant.1 + 1) } else { (at, 1) };
        match self.events_at_instant.1 > MAX_EVENTS_PER_INSTANT {
            true => Err(self.self_check_error(SelfCheckFailure::ZeroTimeLoop { at, events: MAX_EVENTS_PER_INSTANT })),
            false => Ok(()),
        }
    }

    fn self_check_error(&self, violation: SelfCheckFailure) -> RunError {
        RunError::Broken { broken: violation.to_string(), seed: self.seed }
    }

    /// Passes the trace events of one simulation event to the observers that collect statistics and record the run.
    #[inline]
    fn notify_observers(&mut self, event_id: u64, scheduled_before: u64) -> Result<(), RunError> {
        let now = self.world.now();
        let scheduled = self.world.effects().queue.pushed();
        if let Some(recorder) = &mut self.recorder {
            recorder.record_event_parent(event_id, scheduled_before, scheduled);
            recorder.sample_etcd_logs(now, self.world.etcd());
        }
        if let Some(monitors) = &mut self.monitors {
            monitors.begin_event(event_id, &mut self.world, &self.statistics);
        }
        if self.world.effects().facts.is_empty() { Ok(()) } else { self.dispatch_trace_events(event_id) }
    }

    /// Passes the pending trace events of simulation event number `event` to each observer and to the fault injector.
    #[inline(never)]
    fn dispatch_trace_events(&mut self, event: u64) -> Result<(), RunError> {
        let now = self.world.now();
        let mut facts = std::mem::take(&mut self.world.effects().facts);
        self.last_traced_at = now;
        let revisions = self.world.store().revision_log().len();
        if std::mem::replace(&mut self.revisions_seen, revisions) != revisions {
            self.pdb_requirements = pdb_demands(self.world.spec(), true);
            self.statistics.forget_demands();
        }
        let mut etcd_changed = false;
        let is_recorded = self.recorder.is_some() && !record::is_omitted_sync(&facts, &self.world);
        for (index, fact) in facts.iter().enumerate() {
            let observed = ObservedEvent { at: now, event, fact: *fact };
            self.digest.observe(&observed, &self.name_hashes.in_world(&self.world));
            self.self_checks.observe(&observed, self.world.store()).map_err(|broken| self.self_check_error(broken))?;
            self.statistics.observe(&observed, self.world.store(), &self.pdb_requirements);
            if let Some(harms) = &mut self.impact_tracker {
                harms.observe(&observed, RunState::new(&self.world, &self.statistics));
            }
            if let Some(monitors) = &mut self.monitors {
                monitors.observe(&observed, &facts[index + 1..], &self.world, &self.statistics);
            }
            self.faults.on_trace_event(&observed, &mut self.world);
            etcd_changed |=
                matches!(fact, Fact::MemberLeads { .. } | Fact::MemberStarted { .. } | Fact::MemberStopped { .. });
            if let Some(recorder) = self.recorder.as_mut().filter(|_| is_recorded) {
                recorder.record_trace_event(observed, &self.world);
            }
        }
        self.world.log_events(&facts);
        facts.clear();
        if self.world.effects().facts.is_empty() {
            self.world.effects().facts = facts;
        }
        if etcd_changed { self.check_raft_invariants() } else { Ok(()) }
    }

    fn check_raft_invariants(&self) -> Result<(), RunError> {
        self.world.etcd().check().map_err(|broken| self.self_check_error(SelfCheckFailure::Raft(broken.to_string())))
    }

    /// Fails if a custom invariant has used a name that the cluster does not have.
    fn check_invariant_names(&self) -> Result<(), RunError> {
        let error = self.monitors.as_ref().and_then(|monitors| monitors.error());
        error.map_or(Ok(()), |why| Err(RunError::Invariant(why.to_owned())))
    }

    /// Ends the run at `at`: counts the remaining client requests, flushes the remaining trace events and runs the
    /// final self-checks.
    pub(super) fn end_run_at(&mut self, at: Time) -> Result<(), RunError> {
        let at = if at == Time::NEVER { self.world.now() } else { at };
        let pushed = self.world.effects().queue.pushed();
        if let Some(monitors) = &mut self.monitors {
            monitors.pass_time(at + Span::nanos(1), &self.world, &self.statistics);
        }
        self.world.finish(at);
        if let Some(losses) = &mut self.cutover {
            losses.close(&mut self.world);
        }
        self.notify_observers(NO_EVENT_ID, pushed)?;
        self.check_raft_invariants()?;
        if let Some(monitors) = &mut self.monitors {
            monitors.observe_end(&self.world, &self.statistics);
        }
        self.check_invariant_names()?;
        if let Some(kind) = self.faults.misaimed {
            return Err(RunError::Misaimed(kind));
        }
        for (group, ledger) in self.world.traffic().ledgers().entries() {
            let (sent, lost, reported) = (ledger.sent, ledger.lost_in_all(), self.self_checks.reported_losses(group));
            let accounted = ledger.ok + lost + ledger.abandoned + ledger.in_flight;
            if sent != accounted {
                let group = self.world.spec().groups[group].name.clone();
                return Err(self.self_check_error(SelfCheckFailure::Conservation { group, sent, accounted }));
            }
            if lost != reported {
                let group = self.world.spec().groups[group].name.clone();
                return Err(self.self_check_error(SelfCheckFailure::LossCount { group, lost, reported }));
            }
        }
        Ok(())
    }
}

/// Tells old nodes from new ones by their image, if their version does not suffice.
fn publish_node_image(scenario: &Scenario, world: &mut World) {
    let plane = &scenario.spec.control_plane;
    if scenario.plan.strategy.rolls_node_image(plane) {
        let keeps_plane = plane.managed || scenario.plan.strategy.descriptor().keeps_control_plane_nodes;
        world.publish_node_image(!keeps_plane);
    } else if scenario.effective_rollback().is_some() {
        world.publish_node_image(false);
    }
}

/// Whether the time limit is the duration that the scenario asks for, and so cuts nothing short.
pub(super) fn observes_until_limit(scenario: &Scenario) -> bool {
    std::ptr::eq(scenario.plan.strategy.entry, &NONE)
}

/// The healthy pods that each PodDisruptionBudget requires at the full replica count. Percentages round up. A runbook
/// can change that count, but scaling below a whole-number `minAvailable` violates the PDB as deleting pods does.
fn pdb_demands(spec: &Spec, has_runbook: bool) -> Arc<[PdbDemand]> {
    let demand = |budget: &PdbSpec| {
        let replicas: u32 = budget.apps.iter().map(|app| spec.apps[*app].replicas).sum();
        let scaled =
            has_runbook && budget.rule.needs_scale() || budget.apps.iter().any(|app| spec.apps[*app].hpa.is_some());
        let healthy = budget.rule.counts(replicas).required;
        PdbDemand { apps: budget.apps.clone(), healthy, rule: scaled.then_some(budget.rule) }
    };
    spec.budgets.iter().map(demand).collect()
}

/// An upper bound on how long the cluster takes to settle: to detect a lost node, replace it and replace its pods.
pub(crate) fn settles_within(spec: &Spec) -> Span {
    let most = |dist: &Dist| dist.max().unwrap_or_else(|| dist.quantile(Ratio::from_ppm(999_999)));
    let machine = |machine: &MachineSpec, group: &NodeGroupSpec| {
        let steps = [&machine.shutdown, &machine.launch, &machine.boot, &machine.join, &machine.volume_attach];
        // The worst-case time to replace a node. The first term is the node group's longest back-off after a failed
        // launch.
        group.retry.1 + steps.into_iter().map(most).sum()
    };
    let app = |app: &AppSpec| {
        let probes = [app.readiness, app.startup].into_iter().flatten();
        let probing =
            probes.map(|probe| probe.initial_delay + probe.period * u64::from(probe.failures + probe.successes));
        app.grace + most(&app.start_up) + most(&app.image_pull) + app.rollout.min_ready + probing.sum()
    };
    let plane = &spec.control_plane;
    let pools = spec.pools.iter().map(|pool| machine(&pool.machine, &pool.group));
    let machines = pools.chain([machine(&plane.machine, &plane.group)]);
    let slowest = machines.max().unwrap_or_default() + spec.apps.iter().map(app).max().unwrap_or_default();
    MIN_UPGRADE_STALL_TIMEOUT.max((slowest + spec.control_plane.controllers.toleration) * 2)
}
