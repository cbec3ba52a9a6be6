//! The event loop: dispatches events in order to the cluster model or an actor, and passes the resulting trace events
//! to the observers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::actors::{Drivers, with_causes};
use super::existing;
use super::faults::Faults;
use super::judge;
use super::outcome::Outcome;
use super::record::{self, Recorder};
use crate::base::{IdVec, Name, Ratio, Span, Time};
use crate::engine::Dist;
use crate::observe::Heard;
use crate::observe::availability;
use crate::observe::digest::{Digest, Named};
use crate::observe::figures::{Demand, Figures};
use crate::observe::harm::{Harms, State};
use crate::observe::identities::Identities;
use crate::observe::invariants::{Broken, Invariants};
use crate::observe::laws::Ending;
use crate::observe::own::{Truth, Watched};
use crate::observe::trace::Trace;
use crate::scenario::Scenario;
use crate::world::cluster::begin::NeverHealthy;
use crate::world::cluster::{Outside, World};
use crate::world::ids::{AppId, GroupId, NodeId, PodId, PoolId, ProbeId};
use crate::world::messages::fact::Fact;
use crate::world::spec::{AppSpec, BudgetSpec, MachineSpec, NodeGroupSpec, Spec};

/// More events than this at one simulated instant indicate an infinite loop in the model.
const EVENTS_AT_ONCE_MAX: u64 = 1_000_000;

/// Number of events between progress reports, typically a few milliseconds of wall-clock time.
const LOOK_UP: u64 = 16_384;

/// Twice the longest wait of any recurring process, which is the kubelet's restart back-off (`MaxContainerBackOff`).
const CYCLE_MAX: Span = Span::mins(10);
/// Upper bound on one cycle of a background actor. The cluster-autoscaler gives up on a node after 15 min and backs off
/// from its group for up to 30 min. Node auto-repair drains for an hour.
const BESIDE_CYCLE: Span = Span::mins(60);

/// The event number given to trace events that occur before the first or after the last simulation event.
const OUTSIDE: u64 = u32::MAX as u64;

/// Options for tracing, monitoring and cancelling a run.
#[derive(Clone, Copy, Default)]
pub struct Watch<'a> {
    /// Whether to record the full trace, which charts and explanations need.
    pub trace: bool,
    /// Called periodically with the elapsed simulated time, in seconds.
    pub progress: Option<&'a dyn Fn(f64)>,
    /// Cancellation flag, checked before and during the run. Once it is set, the run ends without an outcome.
    pub stop: Option<&'a AtomicBool>,
}

impl Watch<'_> {
    fn is_stopped(&self) -> bool {
        self.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    }
}

/// A run that has ended.
#[derive(Clone, Debug)]
pub struct Finished {
    /// The verdict and statistics of the run.
    pub outcome: Outcome,
    /// The full trace, if it was requested.
    pub trace: Option<Trace>,
}

/// Why a run produced no outcome.
#[derive(Clone, Debug, thiserror::Error)]
pub enum InternalError {
    /// The scenario's cluster never became healthy, so its upgrade cannot be evaluated.
    #[error("the cluster never became healthy: {0}")]
    NeverHealthy(#[from] NeverHealthy),
    /// A simulator self-check failed. This is a bug in the simulator.
    #[error("simulator self-check failed: {broken} (seed {seed})")]
    Broken {
        /// The self-check that failed.
        broken: Broken,
        /// The seed that reproduces the failure.
        seed: u64,
    },
    /// The run was cancelled through [`Watch::stop`].
    #[error("the simulation was stopped at simulated time {at}")]
    Stopped {
        /// The simulated time at which the run was cancelled.
        at: Time,
    },
}

/// The simulation limit that ended a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    /// The run ended without reaching a limit.
    None,
    /// The simulated time limit.
    Horizon,
    /// The limit on the number of events.
    Events,
}

/// A run in progress. It can be cloned, so that a proof can fork it.
#[derive(Clone, Debug)]
pub struct Simulation {
    pub(super) world: World,
    /// What was wrong with the cluster at time zero.
    pub(super) existing_problems: Arc<[String]>,
    pub(super) drivers: Drivers,
    pub(super) faults: Faults,
    pub(super) figures: Figures,
    /// The harm attributed to each workload. `None` if only totals are needed, unless the verdict depends on which
    /// workload is harmed.
    pub(super) harms: Option<Box<Harms>>,
    accepts_findings: bool,
    pub(super) own: Watched,
    invariants: Invariants,
    digest: Digest,
    recorder: Option<Recorder>,
    demands: Arc<[Demand]>,
    /// An upgrade that only waits for a change counts as stalled after this long without progress.
    stall_after: Span,
    /// Whether to compute only the parts of the outcome that a proof aggregates.
    pub(super) brief: bool,
    names: Arc<Names>,
    pub(super) events: u64,
    pub(super) seed: u64,
    /// The current instant and the number of events processed at it, to detect infinite loops.
    at_once: (Time, u64),
}

/// Precomputed name hashes of workloads, client groups, node pools and synthetic probes, for the digest.
#[derive(Clone, Debug)]
struct Names {
    apps: IdVec<AppId, Name>,
    groups: IdVec<GroupId, Name>,
    pools: IdVec<PoolId, Name>,
    probes: IdVec<ProbeId, Name>,
}

/// Resolves object ids to stable names for the digest.
struct NamedWorld<'a>(&'a World, &'a Names);

impl Named for NamedWorld<'_> {
    fn pod(&self, pod: PodId) -> Name {
        self.0.store().pods().name(pod)
    }
    fn node(&self, node: NodeId) -> Name {
        self.0.cloud().name(node)
    }
    fn app(&self, app: AppId) -> Name {
        self.1.apps[app]
    }
    fn group(&self, group: GroupId) -> Name {
        self.1.groups[group]
    }
    fn pool(&self, pool: PoolId) -> Name {
        self.1.pools[pool]
    }
    fn probe(&self, probe: ProbeId) -> Name {
        self.1.probes[probe]
    }
}

/// Runs a scenario with one seed, exactly as written. Unlike [`Scenario::run`], it ignores unsimulated input and does
/// not test assumed values.
///
/// # Errors
/// If the cluster cannot become healthy, a simulator self-check fails, or the run is cancelled.
pub fn run(scenario: &Scenario, seed: u64, watch: Watch<'_>) -> Result<Finished, InternalError> {
    // Check first: scheduling the initial pods of a large cluster is slow and cannot be cancelled.
    if watch.is_stopped() {
        return Err(InternalError::Stopped { at: Time::ZERO });
    }
    Simulation::new(scenario, seed, watch.trace)?.complete(scenario, watch)
}

/// What a caller reads from an outcome that is not itself reported. It never reads latencies or requests in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// The verdict and the figures.
    Totals,
    /// Also the evidence from which findings are derived.
    Findings,
}

/// Like [`run`], but skips the work that the caller does not need. The verdict, losses and digest are the same.
pub(crate) fn run_for(needs: Needs, plan: &Scenario, seed: u64, watch: Watch<'_>) -> Result<Finished, InternalError> {
    if watch.is_stopped() {
        return Err(InternalError::Stopped { at: Time::ZERO });
    }
    Simulation::new(plan, seed, watch.trace)?.limited_to(needs).complete(plan, watch)
}

impl Simulation {
    /// Creates a run at time zero.
    ///
    /// # Errors
    /// If the cluster cannot become healthy.
    pub fn new(scenario: &Scenario, seed: u64, trace: bool) -> Result<Simulation, InternalError> {
        let spec = Arc::clone(&scenario.spec);
        let mut world = World::begin_with(Arc::clone(&spec), Arc::clone(&scenario.layout), seed)?;
        let drivers = Drivers::new(scenario, &mut world);
        let faults = Faults::new(scenario, &mut world);
        let mut figures = Figures::new(
            spec.control_plane.replicas,
            world.etcd().leader().map_or(0, |(_, term)| term),
            spec.apps.ids().map(|app| existing::ready_pods(world.store(), app)),
        );
        figures.identities = Identities::begin(world.store(), &spec);
        let group =
            |group: &crate::world::spec::GroupSpec| Name::new(&spec.apps[group.app].name).with(Name::new(&group.name));
        let names = Names {
            apps: spec.apps.iter().map(|app| Name::new(&app.name)).collect(),
            groups: spec.groups.iter().map(group).collect(),
            pools: spec.pools.iter().map(|pool| Name::new(&pool.name)).collect(),
            probes: spec.probes.iter().map(|probe| Name::new(&probe.name)).collect(),
        };
        let mut simulation = Simulation {
            demands: demands(&spec),
            existing_problems: existing::problems(&world).into(),
            stall_after: settles_within(&spec),
            world,
            drivers,
            faults,
            figures,
            harms: Some(Box::default()),
            accepts_findings: scenario.accepted_findings().next().is_some() || !scenario.workload_limits().is_empty(),
            own: Watched::new(scenario.own.laws()),
            invariants: Invariants::new(&spec),
            digest: Digest::default(),
            recorder: trace.then(Recorder::default),
            brief: false,
            names: Arc::new(names),
            events: 0,
            seed,
            at_once: (Time::ZERO, 0),
        };
        // Pass the trace events that describe the initial state to the observers.
        let pushed = simulation.world.effects().queue.pushed();
        simulation.hear(OUTSIDE, pushed)?;
        simulation.ask_own(OUTSIDE);
        Ok(simulation)
    }

    /// Omits the results that a proof does not aggregate: latencies, requests in flight at the end, per-workload
    /// statistics and upgrade steps.
    pub(crate) fn briefly(mut self) -> Simulation {
        self.brief = true;
        self.limited_to(Needs::Totals)
    }

    fn limited_to(mut self, needs: Needs) -> Simulation {
        self.harms = self.harms.filter(|_| needs == Needs::Findings || self.accepts_findings);
        self.world.forgo_latencies();
        self
    }

    pub(super) fn go(&mut self, scenario: &Scenario, watch: Watch<'_>) -> Result<(Ending, Limit), InternalError> {
        let horizon = Time::ZERO + scenario.spec.horizon;
        let mut end = Time::NEVER;
        let mut ending = None;
        loop {
            let next = self.world.effects().queue.next_time().unwrap_or(Time::NEVER);
            if ending.is_none()
                && let Some((at, found)) = self.ending(next)
            {
                end = at + scenario.spec.tail;
                ending = Some((at, found));
            }
            if next > end.min(horizon) || next == Time::NEVER {
                let last = self.last_moment(ending.as_ref().map(|(at, _)| *at), end);
                if next > last.min(horizon) || next == Time::NEVER {
                    let (ending, limit) = match ending {
                        Some((_, ending)) => (ending, Limit::None),
                        None => (Ending::Horizon(self.drivers.blocker(&self.world)), Limit::Horizon),
                    };
                    self.close(last.min(horizon))?;
                    return Ok((ending, limit));
                }
            }
            if self.events >= scenario.limits.events {
                let ending = ending.map(|(_, ending)| ending);
                let ending = ending.unwrap_or_else(|| Ending::Horizon(self.drivers.blocker(&self.world)));
                self.close(self.world.now())?;
                return Ok((ending, Limit::Events));
            }
            self.step_next()?;
            if watch.is_stopped() || self.events.is_multiple_of(LOOK_UP) {
                self.look_up(watch)?;
            }
        }
    }

    /// When to stop a run whose upgrade finished at `ended` and whose observation period lasts until `end`. The run is
    /// extended while an unavailable workload can still recover. The result does not depend on client traffic.
    fn last_moment(&self, ended: Option<Time>, end: Time) -> Time {
        let is_down = || availability::down(&self.figures, self.world.spec()).next().is_some();
        match ended {
            Some(at) if is_down() => end.max(at + self.stall_after),
            Some(_) => end.max(self.figures.last_ready),
            None => end,
        }
    }

    /// Reports progress, and returns an error if the run was cancelled.
    pub(super) fn look_up(&self, watch: Watch<'_>) -> Result<(), InternalError> {
        if let Some(progress) = watch.progress {
            progress(self.world.now().secs_f64());
        }
        match watch.is_stopped() {
            true => Err(InternalError::Stopped { at: self.world.now() }),
            false => Ok(()),
        }
    }

    /// When and how the upgrade ended, if it does so before the event at `next`. Unrelated events, such as client
    /// traffic, do not affect the time of a stall.
    #[inline]
    pub(super) fn ending(&mut self, next: Time) -> Option<(Time, Ending)> {
        let goes_on = self.drivers.ended().is_none() && next <= self.figures.last_progress + self.stall_after;
        if goes_on { None } else { self.end_or_stall(next) }
    }

    fn end_or_stall(&self, next: Time) -> Option<(Time, Ending)> {
        let now = self.world.now();
        if let Some(ended) = self.drivers.ended() {
            let ending = match ended {
                Ok(()) => Ending::Completed,
                Err(why) => Ending::Failed(with_causes(why.clone(), &self.world)),
            };
            return Some((now, ending));
        }
        let others = if self.drivers.has_alarm_beside() { BESIDE_CYCLE } else { Span::ZERO };
        let given_up = self.figures.last_progress.max(self.faults.acted()) + self.stall_after + others;
        let waits = !self.drivers.has_alarm() && !self.faults.pending() && self.drivers.has_plan();
        (waits && next > given_up).then(|| (now.max(given_up), Ending::Stalled(self.drivers.blocker(&self.world))))
    }

    #[inline(always)]
    pub(super) fn step_next(&mut self) -> Result<(), InternalError> {
        let Some(popped) = self.world.effects().queue.pop() else { return Ok(()) };
        let (seq, pushed) = (popped.seq, self.world.effects().queue.pushed());
        self.events += 1;
        self.count_at_once(popped.at)?;
        if let Some(outside) = self.world.step(popped) {
            self.step_outside(outside);
        }
        if self.world.has_changes() {
            let changes = self.world.take_changes();
            if changes.is_something() {
                self.drivers.something_changed(&changes, &mut self.world);
            }
        }
        if self.recorder.is_none() && self.world.effects().facts.is_empty() {
            return Ok(());
        }
        self.hear(seq, pushed)
    }

    #[inline(never)]
    fn step_outside(&mut self, outside: Outside) {
        match outside {
            Outside::Alarm { actor, alarm } => self.drivers.alarm(actor, alarm, &mut self.world),
            Outside::Answer { actor, order, result } => {
                self.drivers.answer(actor, order, result, &mut self.world);
            }
            Outside::Strike(fault) => {
                let happens = self.faults.strike(fault, &mut self.world);
                self.drivers.disturb(happens, &self.figures, &mut self.world);
            }
            Outside::Repair(fault) => {
                let mends = self.faults.repair(fault, &mut self.world);
                self.drivers.disturb(mends, &self.figures, &mut self.world);
            }
        }
    }

    fn count_at_once(&mut self, at: Time) -> Result<(), InternalError> {
        self.at_once = if self.at_once.0 == at { (at, self.at_once.1 + 1) } else { (at, 1) };
        match self.at_once.1 > EVENTS_AT_ONCE_MAX {
            true => Err(self.broken(Broken::ZeroTimeLoop { at, events: EVENTS_AT_ONCE_MAX })),
            false => Ok(()),
        }
    }

    fn broken(&self, broken: Broken) -> InternalError {
        InternalError::Broken { broken, seed: self.seed }
    }

    /// Passes the trace events of one simulation event to the observers.
    fn hear(&mut self, event: u64, pushed: u64) -> Result<(), InternalError> {
        let now = self.world.now();
        let scheduled = self.world.effects().queue.pushed();
        if let Some(recorder) = &mut self.recorder {
            recorder.scheduled(event, pushed, scheduled);
            recorder.look(now, self.world.etcd());
        }
        if self.world.effects().facts.is_empty() {
            return Ok(());
        }
        let mut facts = std::mem::take(&mut self.world.effects().facts);
        let mut raft = false;
        let is_recorded = self.recorder.is_some() && !record::is_routine(&facts, &self.world);
        for fact in &facts {
            let heard = Heard { at: now, event, fact: *fact };
            self.digest.hear(&heard, &NamedWorld(&self.world, &self.names));
            self.invariants.hear(&heard, self.world.store()).map_err(|broken| self.broken(broken))?;
            self.figures.hear(&heard, self.world.store(), &self.demands);
            if let Some(harms) = &mut self.harms {
                let state = State { spec: self.world.spec(), store: self.world.store(), figures: &self.figures };
                harms.observe(&heard, state);
            }
            if !self.own.is_empty() {
                self.ask_own(event);
            }
            self.faults.hear(&heard, &mut self.world);
            raft |= matches!(fact, Fact::MemberLeads { .. } | Fact::MemberStarted { .. } | Fact::MemberStopped { .. });
            if let Some(recorder) = self.recorder.as_mut().filter(|_| is_recorded) {
                recorder.hear(heard, &self.world);
            }
        }
        facts.clear();
        if self.world.effects().facts.is_empty() {
            self.world.effects().facts = facts;
        }
        match raft {
            true => self.world.etcd().check().map_err(|broken| self.broken(Broken::Raft(broken.to_string()))),
            false => Ok(()),
        }
    }

    /// Evaluates the user-defined invariants.
    fn ask_own(&mut self, event: u64) {
        let truth = Truth::new(self.world.now(), &self.figures, self.world.store(), self.world.spec());
        self.own.ask(&truth, event);
    }

    /// Ends the run at `at`: settles the traffic, flushes the remaining trace events and runs the final self-checks.
    pub(super) fn close(&mut self, at: Time) -> Result<(), InternalError> {
        let at = if at == Time::NEVER { self.world.now() } else { at };
        let pushed = self.world.effects().queue.pushed();
        self.world.finish(at);
        self.hear(OUTSIDE, pushed)?;
        self.world.etcd().check().map_err(|broken| self.broken(Broken::Raft(broken.to_string())))?;
        for (group, ledger) in self.world.traffic().ledgers().entries() {
            let accounted = ledger.ok + ledger.lost_in_all() + ledger.abandoned + ledger.in_flight;
            if ledger.sent != accounted {
                let group = self.world.spec().groups[group].name.clone();
                return Err(self.broken(Broken::Conservation { group, sent: ledger.sent, accounted }));
            }
            let (lost, told) = (ledger.lost_in_all(), self.invariants.told(group));
            if lost != told {
                let group = self.world.spec().groups[group].name.clone();
                return Err(self.broken(Broken::Told { group, lost, told }));
            }
        }
        Ok(())
    }

    pub(super) fn finish(
        mut self,
        scenario: &Scenario,
        ending: &Ending,
        limit: Limit,
    ) -> Result<Finished, InternalError> {
        let digest = self.digest.hex();
        let recorder = self.recorder.take();
        let trace = recorder.map(|recorder| recorder.trace(&self.world, self.faults.labels(&self.world)));
        let mut outcome = judge::outcome(scenario, &self, ending, limit, digest, self.seed, trace.as_ref());
        if self.brief {
            return Ok(Finished { outcome, trace });
        }
        // A large cluster has many steps. To limit peak memory, copy the node names into one string and drop the world
        // first.
        let labels: Vec<&str> = self.world.cloud().instances().iter().map(|instance| instance.label.as_str()).collect();
        let labels = labels.join("\n");
        let steps = self.figures.steps;
        drop(self.world);
        outcome.upgrade.steps = judge::steps(&steps, &labels.lines().collect::<Vec<&str>>(), &scenario.spec);
        Ok(Finished { outcome, trace })
    }
}

/// The healthy pods that each PodDisruptionBudget requires at the full replica count. Percentages round up.
fn demands(spec: &Spec) -> Arc<[Demand]> {
    let demand = |budget: &BudgetSpec| {
        let replicas: u32 = budget.apps.iter().map(|app| spec.apps[*app].replicas).sum();
        let scaled = budget.apps.iter().any(|app| spec.apps[*app].hpa.is_some());
        let healthy = Demand::of(budget.rule, replicas);
        Demand { apps: budget.apps.clone(), healthy, rule: scaled.then_some(budget.rule) }
    };
    spec.budgets.iter().map(demand).collect()
}

/// An upper bound on how long the cluster takes to settle: to detect a lost node, replace it and replace its pods.
pub fn settles_within(spec: &Spec) -> Span {
    let most = |dist: &Dist| dist.max().unwrap_or_else(|| dist.quantile(Ratio::from_ppm(999_999)));
    let machine = |machine: &MachineSpec, group: &NodeGroupSpec| {
        // A node group retries a failed launch after a back-off.
        group.retry.1
            + most(&machine.shutdown)
            + most(&machine.launch)
            + most(&machine.boot)
            + most(&machine.join)
            + most(&machine.volume_attach)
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
    CYCLE_MAX.max((slowest + spec.control_plane.controllers.toleration) * 2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{self, shipped};

    #[test]
    fn skipping_unneeded_work_changes_no_verdict_or_loss() {
        let plan = scenario::parse("plan.toml", shipped::find("no-prestop").unwrap().text, &[], None).unwrap();
        let whole = run(&plan, 2, Watch::default()).unwrap().outcome;
        assert!(whole.requests.lost > 0 && !whole.workloads.is_empty());
        for needs in [Needs::Totals, Needs::Findings] {
            let part = run_for(needs, &plan, 2, Watch::default()).unwrap().outcome;
            assert_eq!((&part.digest, &part.reasons), (&whole.digest, &whole.reasons));
            assert_eq!((part.requests.lost, part.requests.exposed_s), (whole.requests.lost, whole.requests.exposed_s));
            assert_eq!(part.workloads == whole.workloads, needs == Needs::Findings);
        }
    }
}
