//! Classifies the harm in a run with faults by comparing it with runs that have the same faults but no upgrade.
//!
//! Harm is *ordinary* if such a run does as much. It is a *residual risk* (unavoidable) if such a run does as much once
//! the upgrade's unavoidable events are added. Otherwise it is a *flaw* (avoidable). Each workload
//! is compared on its time at risk of dropping requests and on its longest total outage.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::sync::atomic::AtomicBool;

use super::brief::BriefOutages;
use super::control::{
    InjectedFault, NoUpgradeBaselineSimulator, NoUpgradeRunSample, NoUpgradeRunSpec, WorstHarmWithoutUpgrade,
};
use super::cost::{NoUpgradeHarm, to_nanos, with_tolerance_ns};
use super::provider::ProviderPlane;
use super::unavoidable::{self, FailoverReplay};
use super::violations::{HarmAvoidability, HarmMetric, ViolatingRun, Violation};
use crate::base::{Collect, DynSort, Span, VecMap, VecSet};
use crate::observe::figures::failovers::{ControlPlaneFailover, ControlPlaneFailoverKind};
use crate::observe::invariants::{self, Objective};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::scenario::upgrade::calls::SharedAllowance;
use crate::search::options::policy::Policy;
use crate::sim::result::outcome::{LIMIT, Outcome, Verdict};
use crate::sim::simulation::RunError;
use crate::world::ids::AppId;

/// The most runs without an upgrade that are repeated with the upgrade's leader failovers and API reconnections added,
/// to see whether those explain the harm. The most harmful runs are chosen.
const MAX_FAILOVER_REPLAYS: usize = 3;

/// The workload's downtime in the control runs. Their tolerance is a duration, in which as many requests fail.
fn ordinary_downtime(app: AppId, controls: &WorstHarmWithoutUpgrade) -> Span {
    let control = controls.harm_to_workload(app);
    let share = control.downtime.as_secs_f64() / control.time_at_risk.as_secs_f64().max(f64::MIN_POSITIVE);
    Span::from_secs_f64(with_tolerance(control.time_at_risk).as_secs_f64() * share.min(1.0))
}

/// Whether the scenario sets its own limit on the time at risk for this number of faults.
pub(crate) fn limits_time_at_risk(scenario: &Scenario, fault_count: u32) -> bool {
    limited_invariants(scenario, fault_count).contains(invariants::NO_EXPOSURE)
}

/// Compares failing runs with their control runs (the same faults, no upgrade), for one scenario and number of faults.
pub(crate) struct HarmClassifier {
    no_upgrade_runs: NoUpgradeBaselineSimulator,
    objective: Objective,
    /// The invariants for which `[objective.faults.N]` sets a limit. Violating one fails the plan even if the same
    /// faults also violate it without an upgrade.
    explicitly_limited_invariants: VecSet<&'static str>,
    policy: Policy,
    /// Per-workload limits on the time at risk of dropping requests, for the workloads that set one.
    at_risk_time_limits: VecMap<AppId, Span>,
    /// The downtime that the upgrade may add to that of the control runs, for the workloads with an allowance.
    allowances: VecMap<AppId, Span>,
    shared_allowances: Vec<SharedAllowance>,
    provider: Option<ProviderPlane>,
    brief_outages: Option<BriefOutages>,
    /// The conditions that the search added to the scenario.
    pub(crate) stress: Stress,
}

#[derive(Debug, Default)]
pub(crate) struct ViolationsAndNoUpgradeHarm {
    /// The harm that the same faults do without an upgrade, if that had to be measured.
    pub(crate) harm_without_upgrade: Option<NoUpgradeHarm>,
    /// The run's flaws or, if it has none, its worst residual risk.
    pub(crate) violations: Vec<Violation>,
}

/// One way in which a run is worse than the same faults without an upgrade.
#[derive(Clone, Debug, PartialEq)]
struct HarmBeyondNoUpgradeRuns {
    invariant: String,
    app: Option<AppId>,
    measure: HarmMetric,
    observed: Span,
    /// The downtime of the clients of this workload, and of those that share an allowance with it.
    downtimes: VecMap<AppId, Span>,
}

impl HarmBeyondNoUpgradeRuns {
    /// The worst value of this metric (such as outage length) in the runs with the same faults but no upgrade.
    fn worst_in(&self, controls: &WorstHarmWithoutUpgrade) -> Span {
        match (self.measure, self.app) {
            (HarmMetric::TotalOutage, Some(app)) => controls.harm_to_workload(app).longest_outage,
            (HarmMetric::TimeAtRisk, Some(app)) => controls.harm_to_workload(app).time_at_risk,
            (HarmMetric::TimeAtRisk, None) => Span::nanos(controls.cluster_harm.exposed),
            (HarmMetric::TotalOutage, None) | (HarmMetric::Invariant, _) => Span::ZERO,
        }
    }
}

#[derive(Clone, Copy)]
struct RunToClassify<'r> {
    outcome: &'r Outcome,
    faults: &'r [InjectedFault<'r>],
    stop: &'r AtomicBool,
}

/// The worst harm that a run's faults do without an upgrade, with which that run is compared.
struct HarmInNoUpgradeRuns {
    without_upgrade: WorstHarmWithoutUpgrade,
    /// The worst harm that the faults do without an upgrade, if the upgrade's leader failovers and API reconnections
    /// are also simulated. At least as bad as `without_upgrade`.
    with_replayed_failovers: WorstHarmWithoutUpgrade,
    failovers: Vec<ControlPlaneFailover>,
    /// Whether `with_replayed_failovers` also has the eviction of the pod that the fault hit.
    has_eviction: bool,
}

impl HarmClassifier {
    /// Creates a classifier of fault harm. `scenario` must already have the pass criteria for this number of faults.
    pub(crate) fn new(scenario: &Scenario, faults: u32) -> HarmClassifier {
        HarmClassifier {
            no_upgrade_runs: NoUpgradeBaselineSimulator::new(scenario),
            objective: scenario.criteria.objective.clone(),
            explicitly_limited_invariants: limited_invariants(scenario, faults),
            policy: Policy::of(scenario),
            at_risk_time_limits: scenario.time_at_risk_limits().clone(),
            allowances: scenario.tightest_allowances(),
            shared_allowances: scenario.shared_allowances(),
            provider: ProviderPlane::of(scenario),
            brief_outages: BriefOutages::new(scenario),
            stress: Stress::NONE,
        }
    }

    pub(crate) const fn controls(&self) -> &NoUpgradeBaselineSimulator {
        &self.no_upgrade_runs
    }

    /// Marks the violations as found under `stress`, which the scenario must already have.
    pub(crate) fn under(self, stress: Stress) -> HarmClassifier {
        HarmClassifier { stress, ..self }
    }

    /// Creates a classifier with the same pass criteria for `scenario`, a smaller version of the failing scenario.
    pub(crate) fn for_minimized_scenario(&self, scenario: &Scenario) -> HarmClassifier {
        HarmClassifier {
            no_upgrade_runs: NoUpgradeBaselineSimulator::new(scenario),
            objective: self.objective.clone(),
            explicitly_limited_invariants: self.explicitly_limited_invariants.clone(),
            policy: Policy::of(scenario),
            at_risk_time_limits: scenario.time_at_risk_limits().clone(),
            allowances: scenario.tightest_allowances(),
            shared_allowances: scenario.shared_allowances(),
            provider: self.provider.clone(),
            // A smaller scenario must fail by itself, and has no run without its faults.
            brief_outages: None,
            ..*self
        }
    }

    /// Removes from `outcome` the invariant violations that the upgrade plan is not responsible for, and updates its
    /// verdict. Those are violations that the same faults also cause without an upgrade and, unless the policy counts
    /// them, violations that no upgrade plan can avoid.
    pub(crate) fn classify(
        &self,
        outcome: &mut Outcome,
        faults: &[InjectedFault<'_>],
        stop: &AtomicBool,
    ) -> Result<ViolationsAndNoUpgradeHarm, RunError> {
        self.charge_brief_outages(outcome, faults, stop)?;
        if outcome.verdict != Verdict::Refuted || faults.is_empty() {
            return Ok(ViolationsAndNoUpgradeHarm::default());
        }
        let run = RunToClassify { outcome, faults, stop };
        if !outcome.reasons.iter().any(|reason| self.uses_controls(&reason.invariant)) {
            let flaws = self.excess_harm(outcome, &WorstHarmWithoutUpgrade::default());
            let violations = self.build_violations(run, HarmAvoidability::Flaw, &flaws, None);
            return Ok(ViolationsAndNoUpgradeHarm { harm_without_upgrade: None, violations });
        }
        let sample = self.no_upgrade_runs.standard_runs(faults, stop)?;
        let (mut violations, mut refuting) = (Vec::new(), Vec::new());
        if !self.excess_harm(outcome, &sample.worst).is_empty() {
            let compared = self.compare_with_controls(run, &sample)?;
            let beyond = self.excess_harm(outcome, &compared.without_upgrade);
            let mut flaws = self.excess_harm(outcome, &compared.with_replayed_failovers);
            let is_provider_fault = !flaws.is_empty() && self.hit_provider_plane(faults);
            if is_provider_fault {
                flaws.retain(|flaw| !self.uses_controls(&flaw.invariant));
            }
            let (class, excesses) = match (flaws.is_empty(), is_provider_fault) {
                (false, _) => (HarmAvoidability::Flaw, &flaws),
                (true, false) => (HarmAvoidability::Unavoidable, &beyond),
                (true, true) => (HarmAvoidability::Provider, &beyond),
            };
            violations = self.build_violations(run, class, excesses, Some(&compared));
            refuting = if self.policy.counts_residual_risks() && flaws.is_empty() { beyond } else { flaws };
        }
        let refutes = |invariant: &str| {
            !self.uses_controls(invariant) || refuting.iter().any(|excess| excess.invariant == invariant)
        };
        outcome.reasons.retain(|reason| refutes(&reason.invariant));
        let harms = violations.iter().map(|violation| &violation.example);
        let timed_harms = harms.filter(|example| example.measure != HarmMetric::Invariant);
        if let Some(worst) = timed_harms.max_by_key(|it| it.severity_sort_key()) {
            let exposure = outcome.reasons.iter_mut().filter(|reason| reason.invariant == invariants::NO_EXPOSURE);
            exposure.for_each(|reason| reason.message = worst.describe_fault_harm());
        }
        outcome.verdict = match outcome.reasons.first() {
            None => Verdict::Holds,
            Some(reason) if reason.invariant == LIMIT => Verdict::Undecided,
            Some(_) => Verdict::Refuted,
        };
        Ok(ViolationsAndNoUpgradeHarm { harm_without_upgrade: Some(sample.worst.cluster_harm.clone()), violations })
    }

    fn charge_brief_outages(
        &self,
        outcome: &mut Outcome,
        faults: &[InjectedFault<'_>],
        stop: &AtomicBool,
    ) -> Result<(), RunError> {
        let Some(brief) = &self.brief_outages else { return Ok(()) };
        if faults.is_empty() || !self.uses_controls(invariants::NO_EXPOSURE) || brief.find(outcome).is_empty() {
            return Ok(());
        }
        let controls = self.no_upgrade_runs.standard_runs(faults, stop)?;
        brief.charge(outcome, &controls.worst, stop)
    }

    /// Builds the pass criteria for a counterexample file. Its replay is not compared with runs that have no upgrade,
    /// so the harm in those runs, `harm_without_upgrade`, becomes a fixed allowance. `time_at_risk` is the failing
    /// run's time at risk of dropping requests, which must still exceed the limit.
    pub(crate) fn replay_objective(
        &self,
        harm_without_upgrade: &NoUpgradeHarm,
        time_at_risk: Option<Span>,
    ) -> Objective {
        let mut objective = self.objective.clone();
        if self.uses_controls(invariants::NO_EXPOSURE) {
            let tolerated = harm_without_upgrade.tolerated_ns().map(Span::nanos);
            let limit = objective.max_exposed.zip(tolerated).map(|(allowed, tolerated)| allowed + tolerated);
            // Raise the limit on time at risk of dropping requests only if the failing run still exceeds it, so that
            // the counterexample still fails. The limit is cluster-wide, and the run may have failed because of just
            // one workload.
            if time_at_risk.is_none_or(|time_at_risk| limit.is_some_and(|limit| time_at_risk > limit)) {
                objective.max_exposed = limit;
            }
        }
        let is_ordinary = |invariant: &str| {
            invariant != invariants::NO_EXPOSURE
                && harm_without_upgrade.invariants.contains(invariant)
                && self.uses_controls(invariant)
        };
        objective.invariants.retain(|invariant| !is_ordinary(invariant));
        objective
    }

    /// Whether a violation counts only beyond the control runs. A stated invariant or limit counts regardless.
    fn uses_controls(&self, invariant: &str) -> bool {
        invariants::find(invariant).is_some() && !self.explicitly_limited_invariants.contains(invariant)
    }

    /// Whether all `faults` hit a control plane that a provider runs.
    fn hit_provider_plane(&self, faults: &[InjectedFault<'_>]) -> bool {
        self.provider.as_ref().is_some_and(|plane| faults.iter().all(|(fault, _)| plane.is_hit_by(fault)))
    }

    /// The ways in which `outcome` is worse than `controls`, the runs with the same faults but no upgrade.
    fn excess_harm(&self, outcome: &Outcome, controls: &WorstHarmWithoutUpgrade) -> Vec<HarmBeyondNoUpgradeRuns> {
        let mut all: Vec<HarmBeyondNoUpgradeRuns> = Vec::new();
        for invariant in outcome.reasons.iter().map(|reason| &reason.invariant).filter(|invariant| *invariant != LIMIT)
        {
            let excess = |app: Option<AppId>, measure, observed| {
                let downtimes = app.map(|app| self.downtimes(app, outcome)).unwrap_or_default();
                HarmBeyondNoUpgradeRuns { invariant: invariant.clone(), app, measure, observed, downtimes }
            };
            let at_risk = Span::nanos(to_nanos(outcome.requests.exposed_s));
            if invariant == invariants::NO_EXPOSURE && self.uses_controls(invariant) {
                let exceeds = |excess: &HarmBeyondNoUpgradeRuns| self.exceeds_controls(excess, controls);
                let before = all.len();
                all.extend(outcome.impact.workloads.iter().filter_map(|(app, harm)| {
                    let measures =
                        [(HarmMetric::TotalOutage, harm.longest_outage), (HarmMetric::TimeAtRisk, harm.time_at_risk)];
                    measures.into_iter().map(|(measure, span)| excess(Some(*app), measure, span)).find(exceeds)
                }));
                let overall = Some(excess(None, HarmMetric::TimeAtRisk, at_risk));
                all.extend(overall.filter(|overall| all.len() == before && exceeds(overall)));
            } else if invariant == invariants::NO_EXPOSURE {
                all.push(excess(None, HarmMetric::TimeAtRisk, at_risk));
            } else if !self.uses_controls(invariant) && outcome.stated.open(invariant).next().is_some() {
                let apps = outcome.stated.open(invariant).map(|breach| breach.claim.target.workload()).collect_set();
                all.extend(apps.into_iter().map(|app| excess(app, HarmMetric::Invariant, Span::ZERO)));
            } else if !(self.uses_controls(invariant) && controls.cluster_harm.invariants.contains(invariant))
                && all.iter().all(|known| known.invariant != *invariant)
            {
                all.push(excess(None, HarmMetric::Invariant, time_without_quorum(outcome, invariant)));
            }
        }
        all
    }

    fn exceeds_controls(
        &self,
        harm_with_upgrade: &HarmBeyondNoUpgradeRuns,
        worst_without_upgrade: &WorstHarmWithoutUpgrade,
    ) -> bool {
        let HarmBeyondNoUpgradeRuns { ref invariant, app, measure, observed, ref downtimes } = *harm_with_upgrade;
        if measure == HarmMetric::Invariant {
            return !worst_without_upgrade.cluster_harm.invariants.contains(invariant);
        }
        if self.is_exempt(app, measure) {
            return false;
        }
        let control = harm_with_upgrade.worst_in(worst_without_upgrade);
        let never_recovers = worst_without_upgrade.cluster_harm.lasts && !control.is_zero();
        let own = app.and_then(|app| self.at_risk_time_limits.get(&app).copied());
        let ordinary = with_tolerance(control);
        let is_too_long = own.or(self.objective.max_exposed).is_some_and(|limit| observed > limit + ordinary);
        let is_too_large = app.is_some_and(|app| self.exceeds_allowance(app, downtimes, worst_without_upgrade));
        !never_recovers && (is_too_long || observed > ordinary && is_too_large)
    }

    fn allowances_shared_by(&self, app: AppId) -> impl Iterator<Item = &SharedAllowance> {
        self.shared_allowances.iter().filter(move |shared| shared.workloads.contains(&app))
    }

    /// The downtimes that count against the allowances of `app`.
    fn downtimes(&self, app: AppId, outcome: &Outcome) -> VecMap<AppId, Span> {
        let others = self.allowances_shared_by(app).flat_map(|shared| shared.workloads.iter());
        let others = others.filter(|other| !self.policy.exempts(**other, Severity::Errors));
        others.chain([&app]).filter_map(|app| Some((*app, outcome.impact.workloads.get(app)?.downtime))).collect_map()
    }

    fn exceeds_allowance(
        &self,
        app: AppId,
        downtimes: &VecMap<AppId, Span>,
        controls: &WorstHarmWithoutUpgrade,
    ) -> bool {
        let added = |app: &AppId| {
            let downtime = downtimes.get(app).copied().unwrap_or_default();
            downtime.saturating_sub(ordinary_downtime(*app, controls))
        };
        let is_overdrawn = |shared: &SharedAllowance| shared.workloads.iter().map(added).sum::<Span>() > shared.allowed;
        self.allowances.get(&app).is_some_and(|allowed| allowed.is_zero() || added(&app) > *allowed)
            || !added(&app).is_zero() && self.allowances_shared_by(app).any(is_overdrawn)
    }

    /// The time at risk of the whole cluster is exempt if it includes a workload that is, or that has its own limit.
    fn is_exempt(&self, app: Option<AppId>, measure: HarmMetric) -> bool {
        let severity = if measure == HarmMetric::TimeAtRisk { Severity::Errors } else { Severity::Outage };
        match app {
            Some(app) => self.policy.exempts(app, severity),
            None => {
                self.policy.exempts_traffic() || !self.at_risk_time_limits.is_empty() || !self.allowances.is_empty()
            }
        }
    }

    /// Simulates more runs with the same faults but no upgrade, to see whether any does as much harm as `run`. Called
    /// when `run` is worse than all of `standard_controls`, the initial set of such runs.
    fn compare_with_controls(
        &self,
        run: RunToClassify<'_>,
        standard_controls: &NoUpgradeRunSample,
    ) -> Result<HarmInNoUpgradeRuns, RunError> {
        let unexplained = |controls: &WorstHarmWithoutUpgrade| {
            let all = self.excess_harm(run.outcome, controls);
            // If etcd lost quorum only during the upgrade, all harm is blamed on the upgrade, so compare no further
            // runs.
            let lost_quorum = all.iter().any(|excess| excess.invariant == invariants::ETCD_QUORUM);
            all.into_iter().filter(move |excess| !lost_quorum && self.uses_controls(&excess.invariant))
        };
        let RunToClassify { outcome, faults, stop } = run;
        let (controls, mut sample) = (&self.no_upgrade_runs, Cow::Borrowed(standard_controls));
        let mut same_seed = Some(NoUpgradeBaselineSimulator::same_seed_run(faults, outcome.seed));
        for excess in unexplained(&standard_controls.worst) {
            let on_hosts = excess.app.map(|app| controls.runs_targeting(app, faults)).unwrap_or_default();
            for trial in same_seed.take().into_iter().chain(on_hosts) {
                if self.exceeds_controls(&excess, &sample.worst)
                    && let Some(measured) = controls.simulate_extra(trial, faults, stop)?
                {
                    sample.to_mut().add(measured);
                }
            }
        }
        let injected = faults.iter().map(|(_, at)| *at).min().unwrap_or_default();
        let overlapping = unavoidable::overlapping_failovers(&outcome.impact, injected);
        let mut replayed = sample.worst.clone();
        for excess in unexplained(&sample.worst).filter(|_| !overlapping.is_empty()) {
            let trials = worst_controls(&sample, &excess).into_iter().cycle();
            for (replay, trial) in FailoverReplay::at_each_offset(&overlapping).zip(trials) {
                if self.exceeds_controls(&excess, &replayed)
                    && let Some(measured) =
                        controls.simulate_without_upgrade(trial.clone(), faults, Some(replay), stop)?
                {
                    replayed.merge_max(&measured.harm);
                }
            }
        }
        // Among many injection points, some exceed a few control runs by chance. So harm that only lasts longer than
        // in those runs must also exceed control runs with fresh seeds.
        let mut without_upgrade = sample.worst.clone();
        for excess in unexplained(&replayed).filter(|it| !it.worst_in(&sample.worst).is_zero()) {
            for trial in controls.fresh_runs(excess.app, faults) {
                if self.exceeds_controls(&excess, &replayed)
                    && let Some(measured) = controls.simulate_extra(trial, faults, stop)?
                {
                    without_upgrade.lengthen(&measured.harm);
                    replayed.merge_max(&without_upgrade);
                }
            }
        }
        let mut has_eviction = false;
        for excess in unexplained(&replayed).filter(|it| is_evicted_meanwhile(run, it, it.worst_in(&without_upgrade))) {
            for trial in controls.fresh_runs(excess.app, faults) {
                if self.exceeds_controls(&excess, &replayed)
                    && let Some(measured) = controls.simulate_extra(trial.with_eviction(), faults, stop)?
                {
                    replayed.widen(&measured.harm);
                    has_eviction = true;
                }
            }
        }
        let failovers = overlapping;
        Ok(HarmInNoUpgradeRuns { without_upgrade, with_replayed_failovers: replayed, failovers, has_eviction })
    }

    fn build_violations(
        &self,
        run: RunToClassify<'_>,
        class: HarmAvoidability,
        excesses: &[HarmBeyondNoUpgradeRuns],
        compared: Option<&HarmInNoUpgradeRuns>,
    ) -> Vec<Violation> {
        let spec = self.no_upgrade_runs.cluster_spec();
        let had = |kind| compared.is_some_and(|compared| compared.failovers.iter().any(|other| other.kind == kind));
        let violation = |excess: &HarmBeyondNoUpgradeRuns| {
            let compared =
                compared.filter(|_| self.uses_controls(&excess.invariant) && excess.measure != HarmMetric::Invariant);
            let replayed = compared.filter(|compared| compared.has_eviction || !compared.failovers.is_empty());
            let worst_ns = |controls: &WorstHarmWithoutUpgrade| excess.worst_in(controls).as_nanos();
            let breach = run.outcome.stated.open(&excess.invariant).find(|it| it.claim.target.workload() == excess.app);
            let example = ViolatingRun {
                seed: run.outcome.seed,
                stress: self.stress,
                faults: run.faults.iter().map(|(fault, _)| fault.keys(spec)).collect_vec(),
                at_ns: run.faults.first().map_or(0, |(_, at)| at.nanos()),
                invariant: excess.invariant.clone(),
                measure: excess.measure,
                workload: excess.app.map(|app| spec.apps[app].name.clone()),
                observed_ns: breach.and_then(|breach| breach.longest).unwrap_or(excess.observed).as_nanos(),
                control_ns: compared.map(|compared| worst_ns(&compared.without_upgrade)),
                replayed_ns: replayed.map(|compared| worst_ns(&compared.with_replayed_failovers)),
                failover: had(ControlPlaneFailoverKind::LeaderFailover),
                reconnection: had(ControlPlaneFailoverKind::ApiReconnection),
                eviction: compared.is_some_and(|compared| compared.has_eviction),
                lost: run.outcome.requests.lost,
                reading: breach.and_then(|breach| breach.worst),
            };
            Violation::new(class, run.faults, example)
        };
        let lost_quorum = excesses.iter().find(|excess| excess.invariant == invariants::ETCD_QUORUM);
        match (class, lost_quorum) {
            (HarmAvoidability::Flaw, Some(cause)) => {
                let stated = excesses.iter().filter(|excess| invariants::find(&excess.invariant).is_none());
                std::iter::once(cause).chain(stated).map(violation).collect_vec()
            }
            (HarmAvoidability::Flaw, None) => excesses.iter().map(violation).collect_vec(),
            (HarmAvoidability::Unavoidable | HarmAvoidability::Provider, _) => {
                excesses.iter().map(violation).max_by_key(|it| it.example.severity_sort_key()).into_iter().collect_vec()
            }
        }
    }
}

/// Whether the only fault hit a pod that began to terminate before its `ordinary` harm would have ended, or just before
/// the harm of this run.
fn is_evicted_meanwhile(run: RunToClassify<'_>, excess: &HarmBeyondNoUpgradeRuns, ordinary: Span) -> bool {
    let impact = &run.outcome.impact;
    let ([(_, injected)], Some(deleted)) = (run.faults, impact.hit_pod_deleted) else { return false };
    let precedes_harm = (deleted..=deleted + with_tolerance(excess.observed)).contains(&impact.at_risk_until);
    precedes_harm || !ordinary.is_zero() && deleted <= *injected + with_tolerance(ordinary)
}

/// Zero if `invariant` is not about a quorum. Among several applications, the longest time counts.
fn time_without_quorum(outcome: &Outcome, invariant: &str) -> Span {
    let seconds = match invariant {
        invariants::ETCD_QUORUM => outcome.etcd.as_ref().map(|etcd| etcd.quorum_lost_s),
        invariants::APP_QUORUM => outcome.applications.values().map(|it| it.quorum_lost_s).reduce(f64::max),
        _ => None,
    };
    Span::nanos(seconds.map_or(0, to_nanos))
}

fn with_tolerance(control: Span) -> Span {
    Span::nanos(with_tolerance_ns(control.as_nanos()))
}

/// Selects, from the runs with the same faults but no upgrade, those that harmed the workload most. They are then
/// repeated with the upgrade's unavoidable leader failovers and API reconnections.
fn worst_controls<'s>(sample: &'s NoUpgradeRunSample, excess: &HarmBeyondNoUpgradeRuns) -> Vec<&'s NoUpgradeRunSpec> {
    let at_risk = HarmBeyondNoUpgradeRuns { measure: HarmMetric::TimeAtRisk, ..excess.clone() };

    let was_harmed = |harm: &WorstHarmWithoutUpgrade| !at_risk.worst_in(harm).is_zero();
    let mut runs = sample.runs.iter().filter(|run| !was_harmed(&sample.worst) || was_harmed(&run.harm)).collect_vec();
    runs.dyn_sort_by_key(|run| Reverse((excess.worst_in(&run.harm), at_risk.worst_in(&run.harm))));
    runs.into_iter().take(MAX_FAILOVER_REPLAYS).map(|run| &run.parameters).collect_vec()
}

/// The invariants for which the scenario's `[objective.faults.N]` table sets a limit. Uses the table with the highest N
/// that does not exceed `fault_count`.
fn limited_invariants(scenario: &Scenario, fault_count: u32) -> VecSet<&'static str> {
    const INVARIANTS_BY_OBJECTIVE_KEY: [(&str, &str); 7] = [
        ("max_lost", invariants::NO_LOSS),
        ("max_exposed", invariants::NO_EXPOSURE),
        ("quorum_breaks", invariants::ETCD_QUORUM),
        ("quorum_breaks", invariants::APP_QUORUM),
        ("max_api_gap", invariants::API_PATH),
        ("max_api_degraded", invariants::API_PATH),
        ("completion", invariants::COMPLETION),
    ];
    let tables = scenario.origin.table.child_table("objective").and_then(|objective| objective.child_table("faults"));
    let number = scenario
        .criteria
        .objective_with_faults
        .iter()
        .rev()
        .map(|(number, _)| *number)
        .find(|number| *number <= fault_count);
    let own = tables.zip(number).and_then(|(tables, number)| tables.child_table(&number.to_string()));
    let given = |(key, _): &&(&str, &'static str)| own.is_some_and(|own| own.get(key).is_some());
    INVARIANTS_BY_OBJECTIVE_KEY.iter().filter(given).map(|(_, invariant)| *invariant).collect_set()
}
