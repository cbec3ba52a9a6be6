//! No-upgrade runs: the faults of a run, injected into the same cluster without an upgrade.
//!
//! Every fault gets a standard set of these runs. They cover the versions before and after the upgrade, several seeds
//! and injection times, and every equivalent fault target, because the upgrade plan does not control pod placement. A
//! run with the upgrade may do as much harm as the worst of these runs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::cost::{NoUpgradeHarm, to_nanos};
use super::outage;
use super::unavoidable::FailoverReplay;
use crate::base::{Collect, Ratio, Span, Time, VecMap, Version};
use crate::fault::spec::FaultSpec;
use crate::fault::target::FaultTarget;
use crate::fault::trigger::Trigger;
use crate::scenario::loading::load::Scenario;
use crate::scenario::upgrade::strategy::SelectedStrategy;
use crate::search::runs::placement::TargetedFault;
use crate::sim::parts::faults::ReplayedFailoverChange;
use crate::sim::result::workloads::ClientDisruption;
use crate::sim::simulation::{RunError, RunOptions, Simulation, settles_within};
use crate::strategy::manual::none::NONE;
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::traffic::{ClientGroupSpec, ClientPlacement};

/// The fewest runs per Kubernetes version that measure a fault's harm without an upgrade. A fault with more possible
/// targets than this gets one run per target, up to `MAX_NO_UPGRADE_RUNS`.
const MIN_NO_UPGRADE_RUNS: usize = 6;
/// The most runs that measure a fault's harm without an upgrade, for each of the old and the new Kubernetes version. A
/// few extra runs may follow that fail the nodes of a harmed workload.
const MAX_NO_UPGRADE_RUNS: usize = 48;
/// The most extra runs without an upgrade for one harmed workload. Each fails the node of one of the workload's pods,
/// because in a large cluster the other runs without an upgrade may never hit those nodes.
const MAX_RUNS_PER_WORKLOAD: u32 = 4;
/// The number of control runs with fresh seeds that a flaw must also exceed. An estimate: it triples the fewest
/// standard runs of one version.
const CONFIRMATION_RUNS: u32 = 12;
/// The first of those seeds, which no standard control run has.
const FIRST_FRESH_SEED: u64 = 1 << 32;
/// How long a run without an upgrade proceeds before its first fault is injected.
const NO_UPGRADE_RUN_WARM_UP: Span = Span::mins(2);
/// Each successive run without an upgrade injects its faults this much later. The value is not a multiple of any
/// component's period, so the faults hit different points of heartbeat and sync cycles.
const FAULT_DELAY_STEP: Span = Span::millis(7_300);

/// A fault and the time at which the run under test injected it.
pub(crate) type InjectedFault<'f> = (&'f FaultSpec, Time);

#[derive(Clone, Debug)]
pub(crate) struct NoUpgradeRunSpec {
    /// 0 selects the cluster at its version before the upgrade, and 1 the cluster at its version after it.
    cluster_index: usize,
    seed: u64,
    /// Delays this run's faults by this many times [`FAULT_DELAY_STEP`], to vary their timing
    /// between runs.
    injection_delay_steps: u64,
    targets: Vec<FaultTarget>,
    /// Whether the pod that the fault hits is deleted at the same moment.
    evicts: bool,
}

impl NoUpgradeRunSpec {
    pub(crate) fn with_eviction(self) -> NoUpgradeRunSpec {
        NoUpgradeRunSpec { evicts: true, ..self }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct NoUpgradeRunResult {
    pub(crate) parameters: NoUpgradeRunSpec,
    pub(crate) harm: WorstHarmWithoutUpgrade,
}

/// The worst harm among several runs that have the same faults and no upgrade.
#[derive(Clone, Debug, Default)]
pub(crate) struct WorstHarmWithoutUpgrade {
    pub(crate) cluster_harm: NoUpgradeHarm,
    workload_harm: VecMap<AppId, ClientDisruption>,
    /// The longest API outage, in nanoseconds.
    pub(crate) api_gap_ns: u64,
}

impl WorstHarmWithoutUpgrade {
    pub(crate) fn harm_to_workload(&self, app: AppId) -> ClientDisruption {
        self.workload_harm.get(&app).copied().unwrap_or_default()
    }

    /// Raises the durations to those of `other`, a run with a fresh seed. Ignores a run with a kind of harm that these
    /// runs do not have, such as an outage from an unlucky placement, so that it cannot excuse a flaw of that kind.
    pub(crate) fn lengthen(&mut self, other: &WorstHarmWithoutUpgrade) {
        if self.lacks_an_outage_of(other) {
            return;
        }
        self.cluster_harm.exposed = self.cluster_harm.exposed.max(other.cluster_harm.exposed);
        for (app, harm) in self.workload_harm.iter_mut() {
            harm.merge_max(other.harm_to_workload(*app));
        }
    }

    /// As [`Self::lengthen`], but also for the workloads that only `other` puts at risk.
    pub(crate) fn widen(&mut self, other: &WorstHarmWithoutUpgrade) {
        if !self.lacks_an_outage_of(other) {
            for app in other.workload_harm.keys() {
                self.workload_harm.entry(*app).or_default();
            }
            self.lengthen(other);
        }
    }

    fn lacks_an_outage_of(&self, other: &WorstHarmWithoutUpgrade) -> bool {
        let is_new = |(app, harm): (&AppId, &ClientDisruption)| {
            !harm.longest_outage.is_zero() && self.harm_to_workload(*app).longest_outage.is_zero()
        };
        other.cluster_harm.lasts || other.workload_harm.iter().any(is_new)
    }

    pub(crate) fn merge_max(&mut self, other: &WorstHarmWithoutUpgrade) {
        self.cluster_harm.exposed = self.cluster_harm.exposed.max(other.cluster_harm.exposed);
        self.api_gap_ns = self.api_gap_ns.max(other.api_gap_ns);
        self.cluster_harm.lasts |= other.cluster_harm.lasts;
        self.cluster_harm.invariants.extend(other.cluster_harm.invariants.iter().cloned());
        for (app, harm) in &other.workload_harm {
            self.workload_harm.entry(*app).or_default().merge_max(*harm);
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NoUpgradeRunSample {
    pub(crate) runs: Vec<Arc<NoUpgradeRunResult>>,
    pub(crate) worst: WorstHarmWithoutUpgrade,
}

impl NoUpgradeRunSample {
    pub(crate) fn add(&mut self, run: Arc<NoUpgradeRunResult>) {
        self.worst.merge_max(&run.harm);
        self.runs.push(run);
    }
}

/// Simulates and caches runs of one scenario with faults but no upgrade, to measure what the faults do on their own.
pub(crate) struct NoUpgradeBaselineSimulator {
    /// The cluster before the upgrade and, if the version changes, after it.
    clusters: Vec<ClusterWithoutUpgrade>,
    /// Cached runs with one fault and no upgrade. Keyed by fault kind and by group of interchangeable targets, such as
    /// all worker nodes. The group's first target identifies it.
    standard_run_cache: Mutex<VecMap<String, Arc<NoUpgradeRunSample>>>,
    /// Cached extra runs with one fault and no upgrade, such as those that fail one workload's nodes. Keyed by fault
    /// kind and run parameters.
    additional_run_cache: Mutex<VecMap<String, Option<Arc<NoUpgradeRunResult>>>>,
}

struct ClusterWithoutUpgrade {
    scenario: Scenario,
    /// The cached initial cluster states for seeds 1, 2 and so on. Placing all pods takes longer than the run itself.
    initial_states: [OnceLock<Result<Simulation, RunError>>; MIN_NO_UPGRADE_RUNS],
}

impl NoUpgradeBaselineSimulator {
    pub(crate) fn new(scenario: &Scenario) -> NoUpgradeBaselineSimulator {
        let plane = &scenario.spec.control_plane;
        let mut versions = vec![plane.from, plane.to];
        versions.dedup();
        let clusters = versions.into_iter().map(|version| ClusterWithoutUpgrade::new(scenario, version)).collect_vec();
        Self { clusters, standard_run_cache: Mutex::default(), additional_run_cache: Mutex::default() }
    }

    pub(crate) fn cluster_spec(&self) -> &Spec {
        &self.clusters[0].scenario.spec
    }

    /// The runs without an upgrade that every run with these faults is compared with. They vary the Kubernetes version,
    /// seed, fault targets and start time, but keep the intervals between the faults.
    pub(crate) fn standard_runs(
        &self,
        faults: &[InjectedFault<'_>],
        stop: &AtomicBool,
    ) -> Result<Arc<NoUpgradeRunSample>, RunError> {
        let scenario = &self.clusters[0].scenario;
        let interchangeable =
            |fault: &FaultSpec| TargetedFault::interchangeable_targets(fault.kind, fault.target, scenario);
        let alike = faults.iter().map(|(fault, _)| interchangeable(fault)).collect_vec();
        let key = match faults {
            [(fault, _)] => Some(format!("{} {:?}", fault.kind.entry.name, alike[0][0])),
            _ => None,
        };
        get_cached_or_compute(&self.standard_run_cache, key, || {
            let targets = alike.iter().map(Vec::len).max().unwrap_or(1);
            let mut sample = NoUpgradeRunSample::default();
            let runs = 0..targets.clamp(MIN_NO_UPGRADE_RUNS, MAX_NO_UPGRADE_RUNS);
            let all_runs = (0..self.clusters.len()).flat_map(|cluster| runs.clone().map(move |run| (cluster, run)));
            for (cluster_index, index) in all_runs {
                // Advance through each fault's list of targets by a different step (1 for the first fault, 2 for the
                // second), so that the runs cover different combinations of targets.
                let target = |(fault, all): (usize, &Vec<FaultTarget>)| all[(index * (fault + 1) + fault) % all.len()];
                // The seed decides pod placement. Keep it the same until the fault has been tried on every target.
                let seed = (index / targets) as u64 + 1;
                let targets = alike.iter().enumerate().map(target).collect_vec();
                let trial = NoUpgradeRunSpec {
                    cluster_index,
                    seed,
                    injection_delay_steps: index as u64,
                    targets,
                    evicts: false,
                };
                if let Some(run) = self.simulate_without_upgrade(trial, faults, None, stop)? {
                    sample.add(Arc::new(run));
                }
            }
            Ok(Arc::new(sample))
        })
    }

    /// The parameters of a run without an upgrade that has the same seed, and therefore initial pod placement, and the
    /// same fault targets as the run under test.
    pub(crate) fn same_seed_run(faults: &[InjectedFault<'_>], seed: u64) -> NoUpgradeRunSpec {
        let targets = faults.iter().map(|(fault, _)| fault.target).collect_vec();
        NoUpgradeRunSpec { cluster_index: 0, seed, injection_delay_steps: 0, targets, evicts: false }
    }

    /// The parameters of extra runs without an upgrade, in which the node faults hit the nodes that host `app` or
    /// its callers. Empty if no fault targets a node, or if there is one fault and the standard runs try every node.
    pub(crate) fn runs_targeting(&self, app: AppId, faults: &[InjectedFault<'_>]) -> Vec<NoUpgradeRunSpec> {
        let etcd_pool = self.clusters[0].scenario.spec.layout.etcd_pool;
        let is_node = |target| matches!(target, FaultTarget::Machine { pool, .. } if Some(pool) != etcd_pool);
        let nodes: u32 = self.cluster_spec().pools.iter().map(|pool| pool.count).sum();
        if !faults.iter().any(|(fault, _)| is_node(fault.target))
            || faults.len() == 1 && nodes as usize <= MAX_NO_UPGRADE_RUNS
        {
            return Vec::new();
        }
        let trial = |(app, first): (AppId, u32)| {
            let replicas = self.cluster_spec().apps[app].replicas.max(1);
            let target = |(ordinal, (fault, _)): (u32, &InjectedFault<'_>)| match is_node(fault.target) {
                true => FaultTarget::HostOf { app, ordinal: ordinal % replicas },
                false => fault.target,
            };
            let targets = (first..).zip(faults).map(target).collect_vec();
            let cluster_index = self.clusters.len() - 1;
            NoUpgradeRunSpec { cluster_index, seed: 1, injection_delay_steps: u64::from(first), targets, evicts: false }
        };
        self.pods_around(app).into_iter().map(trial).collect_vec()
    }

    /// A few pods of `app` and of its callers, as workload and ordinal. A fault on any of their nodes can harm `app`.
    fn pods_around(&self, app: AppId) -> Vec<(AppId, u32)> {
        let (spec, most) = (self.cluster_spec(), MAX_RUNS_PER_WORKLOAD);
        let caller = |group: &ClientGroupSpec| match group.place {
            ClientPlacement::App(caller) if group.app == app => Some((caller, 0)),
            ClientPlacement::App(_) | ClientPlacement::Pool(_) | ClientPlacement::Outside => None,
        };
        let own = (0..spec.apps[app].replicas.min(most)).map(|ordinal| (app, ordinal));
        own.chain(spec.groups.iter().filter_map(caller).take(most as usize)).collect_vec()
    }

    /// The control runs with fresh seeds that confirm harm to `app`, or to the whole cluster.
    pub(crate) fn fresh_runs(&self, app: Option<AppId>, faults: &[InjectedFault<'_>]) -> Vec<NoUpgradeRunSpec> {
        let hosts = app.map(|app| self.pods_around(app)).unwrap_or_default();
        let scenario = &self.clusters[0].scenario;
        let candidates = |(fault, _): &InjectedFault<'_>| match fault.target {
            FaultTarget::Machine { pool, .. } if !hosts.is_empty() && scenario.spec.layout.etcd_pool != Some(pool) => {
                hosts.iter().map(|&(app, ordinal)| FaultTarget::HostOf { app, ordinal }).collect_vec()
            }
            target => TargetedFault::interchangeable_targets(fault.kind, target, scenario),
        };
        let candidates = faults.iter().map(candidates).collect_vec();
        let trial = |run: usize| NoUpgradeRunSpec {
            cluster_index: run % self.clusters.len(),
            seed: FIRST_FRESH_SEED + run as u64,
            injection_delay_steps: run as u64,
            targets: candidates.iter().enumerate().map(|(nth, all)| all[(run + nth) % all.len()]).collect_vec(),
            evicts: false,
        };
        (0..CONFIRMATION_RUNS as usize).map(trial).collect_vec()
    }

    /// Simulates one more run with these faults and no upgrade, or returns it from the cache. `None` if the cluster
    /// cannot become healthy.
    pub(crate) fn simulate_extra(
        &self,
        parameters: NoUpgradeRunSpec,
        faults: &[InjectedFault<'_>],
        stop: &AtomicBool,
    ) -> Result<Option<Arc<NoUpgradeRunResult>>, RunError> {
        let key = match faults {
            [(fault, _)] if parameters.seed == 1 || parameters.seed >= FIRST_FRESH_SEED => {
                Some(format!("{} {parameters:?}", fault.kind.entry.name))
            }
            _ => None,
        };
        get_cached_or_compute(&self.additional_run_cache, key, || {
            Ok(self.simulate_without_upgrade(parameters, faults, None, stop)?.map(Arc::new))
        })
    }

    /// Simulates one run with these faults and no upgrade, adding the leader failovers and API reconnections of
    /// `failover_replay`. `None` if the cluster cannot become healthy.
    pub(crate) fn simulate_without_upgrade(
        &self,
        run_spec: NoUpgradeRunSpec,
        faults: &[InjectedFault<'_>],
        failover_replay: Option<FailoverReplay<'_>>,
        stop: &AtomicBool,
    ) -> Result<Option<NoUpgradeRunResult>, RunError> {
        let first = faults.iter().map(|(_, at)| *at).min().unwrap_or_default();
        let begin = Time::ZERO + NO_UPGRADE_RUN_WARM_UP + FAULT_DELAY_STEP * run_spec.injection_delay_steps;
        let shifted = |at: Time| Time::from_nanos((begin.nanos() + at.nanos()).saturating_sub(first.nanos()));
        let faults_end = faults.iter().map(|(fault, at)| shifted(*at) + fault.lasting.unwrap_or_default()).max();
        let cluster = &self.clusters[run_spec.cluster_index];
        let scenario = cluster.extended_scenario(faults_end.unwrap_or(begin));
        let mut run = match cluster.start_simulation(&scenario, run_spec.seed) {
            Err(RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_)) => return Ok(None),
            run => run?,
        };
        for ((fault, at), target) in faults.iter().zip(&run_spec.targets) {
            let (at, target) = (shifted(*at), *target);
            run.add_fault(FaultSpec { target, trigger: Trigger::At(at), ..(*fault).clone() }, Some(at));
        }
        if run_spec.evicts {
            run.schedule_change(begin, ReplayedFailoverChange::DeleteHitPod);
        }
        if let Some(replay) = failover_replay {
            let master = |it: &FaultTarget| if let FaultTarget::Master(master) = it { Some(*master) } else { None };
            let failing = run_spec.targets.iter().find_map(master);
            for (at, change) in replay.cluster_changes_to_replay(&scenario, failing) {
                run.schedule_change(shifted(at), change);
            }
        }
        if run.reach(&scenario, |_| stop.load(Ordering::Relaxed))? == Some(true) {
            return Err(RunError::Stopped { at: run.now() });
        }
        // If requests still fail when this run ends, the same faults may do unlimited harm during the upgrade. Exempt
        // runs with a replayed leader failover or API reconnection, because those are only temporary.
        let lasts = run.is_exposed() && failover_replay.is_none();
        let outcome = run.with_totals_only().complete(&scenario, RunOptions::default())?.outcome;
        let invariants = outcome.reasons.into_iter().map(|reason| reason.invariant).collect_plain();
        let cost = NoUpgradeHarm { exposed: to_nanos(outcome.requests.exposed_s), lasts, invariants };
        let api_gap_ns = to_nanos(outcome.api.longest_gap_s);
        let harm = WorstHarmWithoutUpgrade { cluster_harm: cost, workload_harm: outcome.impact.workloads, api_gap_ns };
        Ok(Some(NoUpgradeRunResult { parameters: run_spec, harm }))
    }
}

impl ClusterWithoutUpgrade {
    fn new(scenario: &Scenario, version: Version) -> ClusterWithoutUpgrade {
        let mut scenario = scenario.clone();
        let spec = Arc::make_mut(&mut scenario.spec);
        (spec.control_plane.from, spec.control_plane.to) = (version, version);
        scenario.plan.strategy = SelectedStrategy::plain(&NONE);
        scenario.plan.pool_strategies.clear();
        scenario.plan.rollback = None;
        Arc::make_mut(&mut scenario.spec).new_node_errors = Ratio::ZERO;
        scenario.plan.rollouts.clear();
        scenario.faults.clear();
        scenario.criteria.invariants = Arc::default();
        // Clear the scenario's parsed TOML, which is needed only for printing. Otherwise every run would clone it.
        scenario.origin.table.entries.clear();
        ClusterWithoutUpgrade { scenario, initial_states: Default::default() }
    }

    /// The scenario, with a time limit long enough for the cluster to recover from faults that end at `faults_end`.
    fn extended_scenario(&self, faults_end: Time) -> Scenario {
        let mut scenario = self.scenario.clone();
        let spec = Arc::make_mut(&mut scenario.spec);
        let recovery = settles_within(spec) + outage::dead_connection_timeout(spec);
        spec.horizon = faults_end.since(Time::ZERO) + recovery + spec.tail;
        scenario
    }

    fn start_simulation(&self, scenario: &Scenario, seed: u64) -> Result<Simulation, RunError> {
        let new = || Simulation::new(scenario, seed, false);
        let cached = usize::try_from(seed.wrapping_sub(1)).ok().and_then(|index| self.initial_states.get(index));
        let Some(start) = cached else { return new() };
        Ok(start.get_or_init(new).as_ref().map_err(Clone::clone)?.clone_with_time_limit_from(scenario))
    }
}

/// Looks `key` up, or computes the value. The lock is not held meanwhile, so two threads may compute the same value.
fn get_cached_or_compute<T: Clone>(
    cache: &Mutex<VecMap<String, T>>,
    key: Option<String>,
    compute: impl FnOnce() -> Result<T, RunError>,
) -> Result<T, RunError> {
    let Some(key) = key else { return compute() };
    let lock = || cache.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = lock().get(&key) {
        return Ok(known.clone());
    }
    let value = compute()?;
    lock().insert(key, value.clone());
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::loading::{load, shipped};

    #[test]
    fn interrupted_no_upgrade_runs_end_at_once_and_are_not_cached() {
        let crash = ["fault=[{ kind = 'pod-crash', target = 'web-0', at = '10s' }]".to_owned()];
        let scenario = load::parse("book.toml", shipped::find("book-ch18").unwrap().text, &crash, None).unwrap();
        let controls = NoUpgradeBaselineSimulator::new(&scenario);
        let sample = |stop| controls.standard_runs(&[(&scenario.faults[0], Time::ZERO)], &AtomicBool::new(stop));
        assert!(matches!(sample(true), Err(RunError::Stopped { at }) if at == Time::ZERO));
        assert!(sample(false).unwrap().worst.cluster_harm.exposed > 0);
    }
}
