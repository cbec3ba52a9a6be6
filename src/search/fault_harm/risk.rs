//! The avoidable and unavoidable harm that a fault search found, grouped by failure mechanism. Each mechanism has a
//! probability, and the length of time in the upgrade during which a fault triggers it.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::budget::Budget;
use super::fix::FlawFix;
use super::standing::StandingRisk;
use super::titles::{MANAGED_EXPLANATION, flaw_title, residual_title, why_harm_is_unavoidable};
use super::violations::{
    FaultKeys, HarmAvoidability, HarmMetric, HarmVsFaultTimePlotPoint, UNNAMED_APPLICATION, ViolatingRun,
    ViolationGroup, ViolationGroupingKey, Violations,
};
use crate::base::{Collect, DynSort, Span, Time, VecMap};
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::statistics::binomial::clopper_pearson;
use crate::statistics::probability;

/// The default mean time between failures of one kind on one node, process or pod: 90 days. An estimate.
pub(crate) const DEFAULT_MTBF: Span = Span::mins(90 * 24 * 60);

/// One mechanism by which faults do more harm during the upgrade than without it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Risk {
    /// A stable ID of the failure mechanism, such as `total-outage/web` or `unavoidable/node-power-off`.
    pub id: String,
    /// The number of injected faults needed to trigger the risk.
    pub faults: u32,
    /// A short title for the risk, such as `etcd loses quorum after a control-plane fault`.
    pub title: String,
    /// For a flaw, the name of its cause, as in the findings of a run. `None` if it was not diagnosed.
    pub cause: Option<&'static str>,
    /// Why the faults do more harm during the upgrade than without it.
    pub explanation: String,
    /// Where the harmed workload is defined, as `FILE:LINE`. `None` for harm to the whole cluster.
    pub location: Option<String>,
    /// The last disruptive runbook command before the avoidable harm in the worst run. `None` without a runbook.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runbook: Option<crate::sim::result::commands::RunbookLine>,
    /// For how many seconds of the upgrade a fault would cause this harm, summed over the nodes or pods that it can
    /// hit. With several fault kinds, the largest such sum. `None` if it was not measured.
    pub window_s: Option<f64>,
    /// The probability per upgrade that a fault of any kind causes this harm, given how often components fail.
    #[serde(flatten)]
    pub chance: Option<Chance>,
    /// The fault kinds that trigger the risk, starting with the kind to which the upgrade is vulnerable for longest.
    pub by_fault: Vec<TriggeringFault>,
    /// The run in which the upgrade added the most harm to what the same faults do without an upgrade.
    pub worst: WorstFaultRun,
    /// A scenario change that removes this harm. `None` if the harm is unavoidable or was not diagnosed.
    pub fix: Option<FlawFix>,
    /// The `id` of the worst flaw with the same mechanism and fix, if there are several. Reports merge these flaws.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// If set, the flaw was not observed in this workload but in the named one, which is configured alike. The search
    /// injects faults into only a few such workloads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_in: Option<String>,
    /// The workload that a flaw harms.
    #[serde(skip)]
    pub(crate) object: Option<ObjectName>,
    /// For `app-quorum`, the application that loses its quorum in the worst run.
    #[serde(skip)]
    pub(crate) application: Option<String>,
    /// The faults of a flaw's worst run, with the step of the upgrade at which they occur.
    #[serde(skip)]
    pub(crate) moment: Option<String>,
    /// In an entry of [`Risks::merged_flaws`] for several flaws, the harmed workloads.
    #[serde(skip)]
    pub(crate) workloads: Vec<String>,
    #[serde(skip)]
    pub(crate) example: ViolatingRun,
    #[serde(skip)]
    pub(crate) control_plane: bool,
    /// Whether this risk appeared only with randomly timed faults, and never with systematically injected ones. A fix
    /// must then be tested with randomly timed faults too.
    #[serde(skip)]
    pub(crate) needs_sampling: bool,
}

/// An estimated probability per upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Chance {
    /// The point estimate of the probability.
    #[serde(serialize_with = "probability::serialize_f32")]
    pub chance: f64,
    /// The confidence interval of the estimate.
    #[serde(serialize_with = "probability::serialize_interval_as_f32")]
    pub chance_interval: [f64; 2],
}

/// A fault kind that does more harm during the upgrade than without it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct TriggeringFault {
    /// The fault kind. Several kinds in one run are joined by ` + `.
    pub kind: String,
    /// Whether a fault targets the control plane.
    pub control_plane: bool,
    /// The number of simulation runs in which this fault kind triggered the risk.
    pub runs: u64,
    /// The time in which this fault kind triggers the risk, summed over its targets. `None` if it was not measured.
    #[serde(flatten)]
    pub window: Option<RiskWindow>,
}

/// For how long during the upgrade a single fault would violate an invariant, summed over its possible targets.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RiskWindow {
    /// The estimated number of seconds of the upgrade in which a fault would cause the violation.
    pub window_s: f64,
    /// The confidence interval of the estimate `window_s`, in seconds.
    pub window_interval_s: [f64; 2],
    /// The number of nodes or pods that the fault can hit.
    pub targets: u64,
    /// The number of runs with a randomly timed fault on which the estimate is based.
    pub sampled: u64,
    /// How many of the `sampled` runs violated the invariant. If none did, `window_s` is only a lower bound.
    pub hits: u64,
}

/// Among the runs that show a risk, the one in which the upgrade added the most harm to what the faults do alone.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct WorstFaultRun {
    /// The seed of the run.
    pub seed: u64,
    /// The injected faults, each as the keys of a `[[fault]]` table.
    pub faults: Vec<String>,
    /// The scenario keys that the search set for the run, each as `PATH=VALUE`. Omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// The violated invariant.
    pub invariant: String,
    /// The metric on which the run is worse than the same faults without an upgrade.
    pub measure: HarmMetric,
    /// The harmed workload, if the harm is specific to one.
    pub workload: Option<String>,
    /// How long the harm lasted, in seconds: the time at risk, the total outage or, for `etcd-quorum` and `app-quorum`,
    /// the time without quorum.
    pub harm_s: f64,
    /// How long the harm lasted in the worst run with the same faults but no upgrade, in seconds. `None` if not
    /// measured.
    pub control_s: Option<f64>,
    /// How long the harm lasted, in seconds, in a run with the same faults and unavoidable events, but no upgrade.
    /// `None` if no such event overlapped the harm.
    pub unavoidable_s: Option<f64>,
    /// The number of lost requests.
    pub lost: u64,
    /// One sentence that describes this run's outage, risk of dropped requests or invariant violation.
    pub message: String,
}

/// The flaws and residual risks that a proof found.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Risks {
    /// Harm from faults that a different upgrade plan could avoid. Any entry refutes the plan, unless `budget` accepts
    /// it.
    pub flaws: Vec<Risk>,
    /// Harm from faults that no upgrade plan avoids. It makes the plan fail only with `--strict`.
    pub residual_risks: Vec<Risk>,
    /// The component failure rate from which the chances of harm are computed.
    pub failure_rate: FailureRate,
    /// The chance per upgrade that a single fault causes avoidable harm (a flaw). `None` if it was not measured.
    pub flaw_total: Option<Chance>,
    /// The chance per upgrade that a single fault causes harm that is a residual risk. `None` if not measured.
    pub residual_total: Option<Chance>,
    /// The chance per upgrade that a single fault causes a flaw or a residual risk. `None` if it was not measured.
    pub total_chance: Option<Chance>,
    /// What one fault violates even without an upgrade. The verdict and the other chances leave it out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub standing_risks: Vec<StandingRisk>,
    /// The result of `--max-chance`. Omitted without it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    #[serde(skip)]
    pub(in crate::search) flaw_windows: Vec<TriggeringFault>,
    #[serde(skip)]
    pub(in crate::search) residual_windows: Vec<TriggeringFault>,
    #[serde(skip)]
    pub(crate) map: RiskPlotData,
}

/// How often faults occur.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FailureRate {
    /// The mean time between failures of each kind on each node, process or pod, in seconds.
    MtbfS(f64),
    /// Faults per hour in the whole cluster, with all kinds equally likely.
    FaultsPerHour(f64),
}

impl Default for FailureRate {
    fn default() -> FailureRate {
        FailureRate::MtbfS(DEFAULT_MTBF.as_secs_f64())
    }
}

/// The data for the plot of fault kind against upgrade time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RiskPlotData {
    pub(crate) target_counts_by_kind: Vec<(&'static str, u64)>,
    pub(crate) points: Vec<HarmVsFaultTimePlotPoint>,
    /// The periods of the fault-free upgrade to highlight, such as drains and leader failovers, by label.
    pub(crate) notable_periods: Vec<(&'static str, Vec<(Time, Time)>)>,
    pub(crate) end: Time,
}

/// A flaw or residual risk as stored in result files (certificates and baselines). The record does not depend on the
/// failure rate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoredRisk {
    /// The stable ID of the risk, such as `total-outage/web`. See [`Risk::id`].
    pub id: String,
    /// The time in which a fault triggers this risk, in seconds. See [`Risk::window_s`].
    pub window_s: Option<f64>,
    /// How long the harm lasted in the worst run, in seconds. See [`WorstFaultRun::harm_s`].
    pub harm_s: f64,
    /// In a baseline, the key of a workload's flaw, with its kind and namespace. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) key: Option<String>,
    /// How far the worst run was beyond a limit that the user states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) excess: Option<u32>,
}

impl StoredRisk {
    pub(crate) fn from_risks(risks: &[Risk]) -> Vec<StoredRisk> {
        // Round to whole milliseconds, which round-trip exactly through JSON.
        let rounded = |seconds: f64| (seconds * 1e3).round() / 1e3;
        let stored = |risk: &Risk| StoredRisk {
            id: risk.id.clone(),
            window_s: risk.window_s.map(rounded),
            harm_s: rounded(risk.worst.harm_s),
            key: None,
            excess: risk.example.excess(),
        };
        risks.iter().map(stored).collect_vec()
    }
}

/// A sampling stratum: one fault kind, on either control-plane nodes or all other targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FaultKindAndNodeRole {
    pub(crate) kind: String,
    pub(crate) control_plane: bool,
}

impl FaultKindAndNodeRole {
    pub(crate) fn of_violation(key: &ViolationGroupingKey) -> FaultKindAndNodeRole {
        FaultKindAndNodeRole { kind: key.kinds.clone(), control_plane: key.control_plane }
    }
}

/// The runs with randomly timed faults of one kind, on either control-plane nodes or all other targets.
#[derive(Debug, Default)]
pub(crate) struct FaultCategoryRuns {
    pub(crate) targets: u64,
    pub(crate) runs: u64,
    pub(crate) violations: Violations,
}

/// The measured vulnerable windows: the periods of the upgrade in which a single fault causes a violation.
#[derive(Debug, Default)]
pub(crate) struct FaultVulnerabilityMeasurements {
    /// The length of the period over which the randomly timed faults were spread. It begins at the start of the run.
    pub(crate) injection_period: Span,
    pub(crate) runs_by_fault_kind_and_node_role: VecMap<FaultKindAndNodeRole, FaultCategoryRuns>,
    /// For how long a fault on one target causes each violation, found by moving a known harmful fault earlier and
    /// later. Only for violations that none of the randomly timed faults reproduced.
    pub(crate) searched_durations: VecMap<ViolationGroupingKey, Span>,
}

impl Risks {
    /// Builds the lists of avoidable and unavoidable harm. `enumerated` is the part of `violations` that came from
    /// systematic fault injection rather than from randomly timed faults.
    pub(crate) fn new(
        violations: &Violations,
        enumerated: &Violations,
        windows: Option<&FaultVulnerabilityMeasurements>,
        plot_data: RiskPlotData,
        confidence: f64,
    ) -> Risks {
        let mut risks = Risks { map: plot_data, ..Risks::default() };
        let measured = |key: &ViolationGroupingKey| {
            let windows = windows.filter(|_| key.faults == 1)?;
            let sampled = windows.runs_by_fault_kind_and_node_role.get(&FaultKindAndNodeRole::of_violation(key))?;
            let hits = sampled.violations.violation_group_for_key(key).map_or(0, |group| group.runs);
            let window = RiskWindow::new(hits, sampled, windows.injection_period, confidence);
            let searched = windows.searched_durations.get(key);
            Some(searched.map_or(window, |length| window.with_fallback(*length)))
        };
        for (id, groups) in group_by_failure_mechanism(violations) {
            let trigger = |group: &&ViolationGroup| TriggeringFault {
                kind: group.key.kinds.clone(),
                control_plane: group.key.control_plane,
                runs: group.runs,
                window: measured(&group.key),
            };
            let is_flaw = groups[0].key.class == HarmAvoidability::Flaw;
            let list = if is_flaw { &mut risks.flaws } else { &mut risks.residual_risks };
            let stress = groups[0].worst.stress;
            let may_be_sampled = stress.is_none() || stress.shuffle_order;
            let needs_sampling = may_be_sampled && enumerated.violation_group_for_key(&groups[0].key).is_none();
            list.push(Risk { needs_sampling, ..Risk::new(id, groups[0], groups.iter().map(trigger).collect_vec()) });
        }
        let Some(windows) = windows else { return risks };
        for (stratum, sampled) in &windows.runs_by_fault_kind_and_node_role {
            let total = |hits, is_flaw: bool| {
                let belongs = |key: &ViolationGroupingKey| {
                    FaultKindAndNodeRole::of_violation(key) == *stratum
                        && (key.class == HarmAvoidability::Flaw) == is_flaw
                };
                let runs: u64 =
                    violations.groups.iter().filter(|group| belongs(&group.key)).map(|group| group.runs).sum();
                let searched =
                    windows.searched_durations.iter().filter(|(key, _)| belongs(key)).map(|(_, length)| *length).max();
                let window = RiskWindow::new(hits, sampled, windows.injection_period, confidence)
                    .with_fallback(searched.unwrap_or_default());
                let FaultKindAndNodeRole { kind, control_plane } = stratum.clone();
                (runs > 0).then_some(TriggeringFault { kind, control_plane, runs, window: Some(window) })
            };
            risks.flaw_windows.extend(total(sampled.violations.flawed, true));
            risks.residual_windows.extend(total(sampled.violations.residual, false));
        }
        risks
    }

    /// Adds the harmed objects to the flaws, and gives these ids that do not depend on workloads without a flaw. Two
    /// flawed workloads of the same name keep their names in the scenario.
    pub(crate) fn name_flaws(&mut self, scenario: &Scenario) {
        let apps = scenario.spec.apps.entries().map(|(id, app)| (&app.name, id)).collect_map();
        let app_of = |flaw: &Risk| apps.get(flaw.worst.workload.as_ref()?).copied();
        let mut uses: VecMap<String, u32> = VecMap::new();
        for flaw in &self.flaws {
            if let Some(app) = app_of(flaw) {
                *uses.entry(flaw.id_for(scenario.unprefixed_name(app))).or_default() += 1;
            }
        }
        let mut renamed = VecMap::new();
        for flaw in &mut self.flaws {
            let Some(app) = app_of(flaw) else { continue };
            let short = flaw.id_for(scenario.unprefixed_name(app));
            let id = if uses[&short] == 1 { short } else { flaw.id_for(&scenario.spec.apps[app].name) };
            flaw.object = Some(scenario.workload_object_name(app).clone());
            renamed.entry(std::mem::replace(&mut flaw.id, id.clone())).or_insert(id);
        }
        for group in self.flaws.iter_mut().filter_map(|flaw| flaw.group.as_mut()) {
            if let Some(id) = renamed.get(group) {
                group.clone_from(id);
            }
        }
    }

    /// Adds the locations of the harmed workloads. `original_scenario` is the scenario as it was read.
    pub(crate) fn add_workload_locations(&mut self, original_scenario: &Scenario) {
        let apps = original_scenario.spec.apps.entries().map(|(id, app)| (&app.name, id)).collect_map();
        for risk in self.flaws.iter_mut().chain(&mut self.residual_risks) {
            let app = risk.worst.workload.as_ref().or(risk.application.as_ref()).and_then(|name| apps.get(name));
            let stated = original_scenario.invariant_location(&risk.worst.invariant);
            risk.location = stated.or_else(|| original_scenario.workload_source_location(*app?));
        }
    }

    /// Recomputes the per-upgrade probability of each risk for another component failure rate. The verdict stays.
    pub fn assume(&mut self, rate: FailureRate) {
        self.failure_rate = rate;
        let chances = self.flaws.iter().chain(&self.residual_risks).map(|it| self.chance(&it.by_fault)).collect_vec();
        for (risk, chance) in self.flaws.iter_mut().chain(&mut self.residual_risks).zip(chances) {
            risk.chance = chance;
        }
        (self.flaw_total, self.residual_total) = (self.chance(&self.flaw_windows), self.chance(&self.residual_windows));
        self.total_chance = self.chance(&[&self.flaw_windows[..], &self.residual_windows].concat());
        for index in 0..self.standing_risks.len() {
            let StandingRisk { kind, window_s, .. } = self.standing_risks[index];
            self.standing_risks[index].chance = -libm::expm1(-window_s * self.faults_per_second(kind));
        }
    }

    /// How often a fault of this kind hits one target, per second.
    pub(in crate::search) fn faults_per_second(&self, kind: &str) -> f64 {
        let kinds = &self.map.target_counts_by_kind;
        match self.failure_rate {
            FailureRate::MtbfS(mtbf) => 1.0 / mtbf,
            FailureRate::FaultsPerHour(faults) => {
                let targets = kinds.iter().find(|(name, _)| *name == kind).map_or(1, |(_, targets)| *targets);
                faults / 3600.0 / kinds.len() as f64 / targets as f64
            }
        }
    }

    /// The chance of a fault in one of these windows, for Poisson arrivals. `None` if a window was not measured.
    pub(crate) fn chance(&self, triggers: &[TriggeringFault]) -> Option<Chance> {
        let over = |seconds: fn(&RiskWindow) -> f64| {
            let expected =
                triggers.iter().map(|it| Some(seconds(it.window.as_ref()?) * self.faults_per_second(&it.kind)));
            expected.sum::<Option<f64>>().filter(|_| !triggers.is_empty()).map(|expected| -libm::expm1(-expected))
        };
        let chance_interval = [over(|it| it.window_interval_s[0])?, over(|it| it.window_interval_s[1])?];
        Some(Chance { chance: over(|it| it.window_s)?, chance_interval })
    }
}

impl RiskWindow {
    fn new(violating_runs: u64, sampled: &FaultCategoryRuns, period: Span, confidence: f64) -> RiskWindow {
        let whole = period.as_secs_f64() * sampled.targets as f64;
        let share = clopper_pearson(violating_runs.min(sampled.runs), sampled.runs, confidence);
        RiskWindow {
            window_s: whole * violating_runs as f64 / sampled.runs as f64,
            window_interval_s: [whole * share.low, whole * share.high],
            targets: sampled.targets,
            sampled: sampled.runs,
            hits: violating_runs,
        }
    }

    /// Sets the estimate to `known_duration` if none of the randomly timed faults caused the harm. The estimate would
    /// otherwise be zero, although a fault is known to be harmful for at least that long.
    fn with_fallback(self, known_duration: Span) -> RiskWindow {
        let window_s = if self.hits == 0 { known_duration.as_secs_f64() } else { self.window_s };
        let [low, high] = self.window_interval_s;
        RiskWindow { window_s, window_interval_s: [low, high.max(window_s)], ..self }
    }
}

impl Risk {
    fn new(id: String, worst: &ViolationGroup, mut by_fault: Vec<TriggeringFault>) -> Risk {
        let length = |trigger: &TriggeringFault| trigger.window.map_or(0.0, |window| window.window_s);
        by_fault.dyn_sort_by(|one, other| length(other).total_cmp(&length(one)).then(other.runs.cmp(&one.runs)));
        let (key, example) = (&worst.key, &worst.worst);
        let (title, explanation) = match key.class {
            HarmAvoidability::Flaw => {
                (flaw_title(key.workload.as_slice(), key.faults, key.control_plane, example), String::new())
            }
            HarmAvoidability::Unavoidable => {
                (residual_title(&key.kinds, example), why_harm_is_unavoidable(example).to_owned())
            }
            HarmAvoidability::Provider => {
                ("fault in the provider's control plane".to_owned(), MANAGED_EXPLANATION.to_owned())
            }
        };
        Risk {
            id,
            faults: key.faults,
            title,
            cause: None,
            explanation,
            location: None,
            runbook: None,
            window_s: by_fault.first().map(length).filter(|length| *length > 0.0),
            chance: None,
            by_fault,
            worst: WorstFaultRun::new(example),
            fix: None,
            group: None,
            observed_in: None,
            object: None,
            application: None,
            moment: None,
            workloads: Vec::new(),
            example: example.clone(),
            control_plane: key.control_plane,
            needs_sampling: false,
        }
    }

    /// Puts the name of `application` into the texts of a loss of quorum or of killed tasks.
    pub(crate) fn name_application(&mut self) {
        let Some(name) = &self.application else { return };
        self.title = self.title.replacen(UNNAMED_APPLICATION, name, 1);
        self.worst.message = self.worst.message.replacen(UNNAMED_APPLICATION, name, 1);
    }

    /// The id that this flaw has if its workload has this name.
    pub(crate) fn id_for(&self, workload: &str) -> String {
        failure_mechanism_id(&ViolationGroupingKey {
            class: HarmAvoidability::Flaw,
            faults: self.faults,
            harm: Some((self.worst.invariant.clone(), self.worst.measure)),
            workload: Some(workload.to_owned()),
            control_plane: self.control_plane,
            kinds: String::new(),
        })
    }

    /// This flaw in a workload that is configured like the harmed one.
    pub(crate) fn inferred_for(&self, workload: &str) -> Risk {
        let mut flaw = self.clone();
        flaw.id = self.id_for(workload);
        flaw.title = flaw_title(&[workload.to_owned()], self.faults, self.control_plane, &self.example);
        flaw.observed_in = flaw.worst.workload.replace(workload.to_owned());
        flaw
    }
}

impl WorstFaultRun {
    pub(crate) fn new(example: &ViolatingRun) -> WorstFaultRun {
        let seconds = |nanos: u64| Span::nanos(nanos).as_secs_f64();
        WorstFaultRun {
            seed: example.seed,
            faults: example.faults.iter().map(format_fault_as_toml).collect_vec(),
            overrides: example.stress.overrides(),
            invariant: example.invariant.clone(),
            measure: example.measure,
            workload: example.workload.clone(),
            harm_s: seconds(example.observed_ns),
            control_s: example.control_ns.map(seconds),
            unavoidable_s: example.replayed_ns.map(seconds),
            lost: example.lost,
            message: example.stress.qualify(&example.describe_fault_harm()),
        }
    }
}

/// The keys of a `[[fault]]` table on one line.
pub(crate) fn format_fault_as_toml(keys: &FaultKeys) -> String {
    keys.iter().map(|(key, value)| format!("{key} = {value}")).collect_vec().join(", ")
}

/// Groups the violations by [`Risk::id`], such as `total-outage/web`. Avoidable harm comes first. Within one id, the
/// most harmful group comes first.
pub(crate) fn group_by_failure_mechanism(violations: &Violations) -> Vec<(String, Vec<&ViolationGroup>)> {
    let mut by_id: VecMap<String, Vec<&ViolationGroup>> = VecMap::new();
    for group in &violations.groups {
        by_id.entry(failure_mechanism_id(&group.key)).or_default().push(group);
    }
    let mut all = by_id.into_iter().collect_vec();
    all.iter_mut().for_each(|(_, groups)| groups.dyn_sort_by_key(|group| Reverse(group.worst.severity_sort_key())));
    all.dyn_sort_by_key(|(_, groups)| {
        (groups[0].key.class, groups[0].key.faults, Reverse(groups[0].worst.severity_sort_key()))
    });
    all
}

fn failure_mechanism_id(key: &ViolationGroupingKey) -> String {
    let harm = key.harm.as_ref().map(|(invariant, measure)| match measure {
        HarmMetric::TimeAtRisk => "time-at-risk",
        HarmMetric::TotalOutage => "total-outage",
        HarmMetric::Invariant => invariant,
    });
    let parts = match key.class {
        HarmAvoidability::Flaw => [harm, key.workload.as_deref(), key.control_plane.then_some("control-plane")],
        HarmAvoidability::Unavoidable => [Some("unavoidable"), Some(&*key.kinds), None],
        HarmAvoidability::Provider => [Some("provider"), None, None],
    };
    let faults = if key.faults > 1 { format!("/{}-faults", key.faults) } else { String::new() };
    parts.into_iter().flatten().collect_vec().join("/").replace(' ', "") + &faults
}
