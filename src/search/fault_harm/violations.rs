//! The flaws and residual risks that a batch of runs found. All values are integers, so they round-trip exactly through
//! a file.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::control::InjectedFault;
use super::peaks::Peaks;
use crate::base::words::format_duration;
use crate::base::{Collect, DynSort, Span};
use crate::fault::spec::FaultSpec;
use crate::fault::target::FaultTarget;
use crate::observe::invariants;
use crate::scenario::defaults::stress::Stress;
use crate::sim::result::invariants::Margins;

/// Stands for a replicated application, or a workload with killed tasks, until its flaw is diagnosed.
pub(crate) const UNNAMED_APPLICATION: &str = "an application";

/// The keys of a `[[fault]]`, each with its value as TOML.
pub(crate) type FaultKeys = Vec<(String, String)>;

/// Why a run did more harm than the same faults without an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum HarmAvoidability {
    /// Harm that a different upgrade plan could avoid.
    Flaw,
    /// Harm from a leader failover, an API reconnection or the eviction of the failed pod, which no upgrade plan avoids.
    Unavoidable,
    /// Harm from a fault in a control plane that a cloud provider manages. It counts as unavoidable.
    Provider,
}

/// The metric on which a run is worse than the same faults without an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HarmMetric {
    /// The total time at risk of dropping requests.
    TimeAtRisk,
    /// The longest period in which every request of a client group failed.
    TotalOutage,
    /// An invariant other than `no-exposure` (the limit on time at risk of dropping requests) was violated.
    Invariant,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ViolatingRun {
    pub(crate) seed: u64,
    /// The conditions that the search added to the scenario.
    #[serde(default, skip_serializing_if = "Stress::is_none")]
    pub(crate) stress: Stress,
    pub(crate) faults: Vec<FaultKeys>,
    /// When the first fault was injected.
    pub(crate) at_ns: u64,
    pub(crate) invariant: String,
    pub(crate) measure: HarmMetric,
    pub(crate) workload: Option<String>,
    /// The duration of this run's harm: its time at risk, its total outage, its time without a quorum, or the
    /// longest stretch of an invariant with a duration.
    pub(crate) observed_ns: u64,
    /// How long the harm lasted with the same faults but no upgrade, in nanoseconds. `None` if it was not measured.
    pub(crate) control_ns: Option<u64>,
    /// How long the harm lasted, in nanoseconds, with the same faults and no upgrade, but with the upgrade's leader
    /// failovers and API reconnections. `None` if none of them overlapped the harm, or if it was not measured.
    pub(crate) replayed_ns: Option<u64>,
    /// Whether kube-controller-manager was changing leader while the fault did harm.
    pub(crate) failover: bool,
    /// Whether an API server's clients had to reconnect while the fault did harm.
    pub(crate) reconnection: bool,
    /// Whether the pod that the fault hit was evicted before it had recovered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) eviction: bool,
    pub(crate) lost: u64,
    /// For a limit that the user states, the worst value and the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reading: Option<[u32; 2]>,
}

impl ViolatingRun {
    pub(crate) fn harm_added_by_upgrade_ns(&self) -> u64 {
        self.observed_ns.saturating_sub(self.control_ns.unwrap_or(0))
    }

    /// A run that needs fewer conditions ranks higher, so that harm is shown with no more of them than it needs.
    pub(crate) fn severity_sort_key(&self) -> (Reverse<Stress>, HarmMetric, Option<u32>, u64) {
        (Reverse(self.stress), self.measure, self.excess(), self.harm_added_by_upgrade_ns())
    }

    pub(crate) fn excess(&self) -> Option<u32> {
        self.reading.map(|[value, limit]| value.abs_diff(limit))
    }

    /// Describes the harm with and without the upgrade, as a clause.
    pub(crate) fn describe_fault_harm(&self) -> String {
        let subject = self.workload.as_ref().map_or_else(|| "the cluster".to_owned(), |app| format!("workload {app}"));
        let (observed, lost) = (format_nanos(self.observed_ns), self.lost);
        let (harm, control) = match self.measure {
            HarmMetric::TimeAtRisk => ("is at risk of dropping requests", "puts requests at risk"),
            HarmMetric::TotalOutage => ("has a total outage", "causes a total outage"),
            HarmMetric::Invariant if self.invariant == invariants::ETCD_QUORUM => {
                return format!("etcd loses quorum for {observed}");
            }
            HarmMetric::Invariant if self.invariant == invariants::APP_QUORUM => {
                return format!("{UNNAMED_APPLICATION} loses quorum for {observed}");
            }
            HarmMetric::Invariant if self.invariant == invariants::TASKS => {
                return format!("pods of {UNNAMED_APPLICATION} are killed before they finish");
            }
            HarmMetric::Invariant => {
                let reading =
                    self.reading.map(|[value, limit]| format!(": its measure is {value}, and its limit {limit}"));
                let stretch = if self.observed_ns > 0 { format!(" by a stretch of {observed}") } else { String::new() };
                return format!("invariant {} is violated{stretch}{}", self.invariant, reading.unwrap_or_default());
            }
        };
        let fault = if self.faults.len() == 1 { "the same fault" } else { "the same combination of faults" };
        let control = match (self.control_ns, self.measure) {
            (None, _) => String::new(),
            (Some(0), HarmMetric::TotalOutage) => format!("; without an upgrade, {fault} causes no total outage"),
            (Some(0), _) => format!("; without an upgrade, {fault} puts no request at risk"),
            (Some(most), _) => format!("; without an upgrade, {fault} {control} for up to {}", format_nanos(most)),
        };
        format!("{subject} {harm} for {observed} ({lost} lost in this run){control}")
    }
}

fn format_nanos(nanos: u64) -> String {
    format_duration(Span::nanos(nanos).as_secs_f64())
}

/// Identifies a kind of violation. Runs that differ only in seed, fault target and injection time share a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ViolationGroupingKey {
    pub(crate) class: HarmAvoidability,
    pub(crate) faults: u32,
    /// The violated invariant and the metric of the harm. `None` if no upgrade plan can avoid the harm.
    pub(crate) harm: Option<(String, HarmMetric)>,
    /// The harmed workload. `None` for harm to the whole cluster, and for harm that no upgrade plan can avoid.
    pub(crate) workload: Option<String>,
    pub(crate) control_plane: bool,
    /// The fault kinds, joined by ` + `.
    pub(crate) kinds: String,
}

#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) key: ViolationGroupingKey,
    pub(crate) example: ViolatingRun,
}

impl Violation {
    pub(crate) fn new(class: HarmAvoidability, faults: &[InjectedFault<'_>], example: ViolatingRun) -> Violation {
        let flaw = (class == HarmAvoidability::Flaw).then_some(&example);
        let mut kinds = faults.iter().map(|(fault, _)| fault.kind.entry.name).collect_vec();
        kinds.dyn_sort();
        let key = ViolationGroupingKey {
            class,
            faults: faults.len() as u32,
            harm: flaw.map(|flaw| (flaw.invariant.clone(), flaw.measure)),
            workload: flaw.and_then(|flaw| flaw.workload.clone()),
            control_plane: faults.iter().any(|(fault, _)| is_on_control_plane(fault)),
            kinds: kinds.join(" + "),
        };
        Violation { key, example }
    }
}

fn is_on_control_plane(fault: &FaultSpec) -> bool {
    matches!(fault.target, FaultTarget::Master(_))
        || matches!(fault.target, FaultTarget::Machine { .. }) && fault.kind.hits_etcd_member()
}

/// The violations that share a [`ViolationGroupingKey`]. Their runs differ only in seed, fault target and injection
/// time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ViolationGroup {
    pub(crate) key: ViolationGroupingKey,
    pub(crate) runs: u64,
    /// The earliest and latest time at which a fault was injected in the runs with this violation, in nanoseconds.
    pub(crate) between_ns: [u64; 2],
    /// The worst run, or the first of several equally bad runs.
    pub(crate) worst: ViolatingRun,
}

/// A point of the risk plot: the worst violation for one fault kind and one second of injection time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HarmVsFaultTimePlotPoint {
    pub(crate) kind: String,
    pub(crate) second: u64,
    pub(crate) is_flaw: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) loses_quorum: bool,
    /// The harm beyond what the same fault does without an upgrade. Zero for invariants that have no duration.
    pub(crate) extra_ms: u64,
}

impl HarmVsFaultTimePlotPoint {
    fn of(key: &ViolationGroupingKey, run: &ViolatingRun) -> Self {
        Self {
            kind: key.kinds.clone(),
            second: run.at_ns / 1_000_000_000,
            is_flaw: key.class == HarmAvoidability::Flaw,
            loses_quorum: run.invariant == invariants::ETCD_QUORUM,
            extra_ms: run.harm_added_by_upgrade_ns().div_ceil(1_000_000),
        }
    }

    const fn severity(&self) -> (bool, bool, u64) {
        (self.is_flaw, self.loses_quorum, self.extra_ms)
    }
}

/// The avoidable and unavoidable harm that faults did in a batch of runs. A `Journal` stores
/// it with the batch's totals, so that a search can resume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violations {
    /// The number of runs with avoidable harm (a flaw).
    pub(crate) flawed: u64,
    /// The number of runs with only a residual risk.
    pub(crate) residual: u64,
    /// The violations, grouped by kind of harm and by fault kinds, and sorted by [`ViolationGroupingKey`].
    pub(crate) groups: Vec<ViolationGroup>,
    /// The worst violation for each fault kind and second of injection time, in that order, for charts.
    pub(crate) marks: Vec<HarmVsFaultTimePlotPoint>,
    /// The worst that the runs did to each invariant that the user states, even if they kept it.
    #[serde(default, skip_serializing_if = "Margins::is_empty")]
    pub(crate) margins: Margins,
    /// The longest API outage in nanoseconds, by the number of faults. By default it violates no invariant.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) api_gaps: BTreeMap<u32, u64>,
    /// Only reports use these, and older files lack them.
    #[serde(default, skip_serializing_if = "Peaks::is_empty")]
    pub(crate) peaks: Peaks,
}

impl Violations {
    pub(crate) fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.margins.is_empty() && self.api_gaps.is_empty()
    }

    /// Whether `stored`, from a file, has the same results.
    pub(crate) fn confirms(&self, stored: &Violations) -> bool {
        let mut own = self.clone();
        if stored.peaks.is_empty() {
            own.peaks = Peaks::default();
        }
        own == *stored
    }

    pub(crate) fn add_api_gap(&mut self, faults: u32, nanos: u64) {
        let longest = self.api_gaps.entry(faults).or_default();
        *longest = nanos.max(*longest);
    }

    pub(crate) fn add_run(&mut self, run: Vec<Violation>) {
        let Some(first) = run.first() else { return };
        let is_flaw = first.key.class == HarmAvoidability::Flaw;
        *(if is_flaw { &mut self.flawed } else { &mut self.residual }) += 1;
        for Violation { key, example } in run {
            if key.faults == 1 {
                self.add_plot_point(&HarmVsFaultTimePlotPoint::of(&key, &example));
            }
            let between_ns = [example.at_ns; 2];
            self.merge_violation_group(&ViolationGroup { key, runs: 1, between_ns, worst: example });
        }
    }

    /// Adds the violations of another batch of runs. Its counts may come from an edited file, so sums saturate.
    pub(crate) fn add(&mut self, other: &Violations) {
        self.flawed = self.flawed.saturating_add(other.flawed);
        self.residual = self.residual.saturating_add(other.residual);
        other.groups.iter().for_each(|group| self.merge_violation_group(group));
        self.margins.add(&other.margins);
        self.peaks.add(&other.peaks);
        other.api_gaps.iter().for_each(|(faults, nanos)| self.add_api_gap(*faults, *nanos));
        other.marks.iter().for_each(|mark| self.add_plot_point(mark));
    }

    pub(crate) fn violation_group_for_key(&self, key: &ViolationGroupingKey) -> Option<&ViolationGroup> {
        self.groups.binary_search_by(|group| group.key.cmp(key)).ok().map(|index| &self.groups[index])
    }

    fn merge_violation_group(&mut self, other: &ViolationGroup) {
        match self.groups.binary_search_by(|group| group.key.cmp(&other.key)) {
            Err(index) => self.groups.insert(index, other.clone()),
            Ok(index) => {
                let group = &mut self.groups[index];
                group.runs = group.runs.saturating_add(other.runs);
                let ([first, last], [other_first, other_last]) = (group.between_ns, other.between_ns);
                group.between_ns = [first.min(other_first), last.max(other_last)];
                if other.worst.severity_sort_key() > group.worst.severity_sort_key() {
                    group.worst = other.worst.clone();
                }
            }
        }
    }

    fn add_plot_point(&mut self, other: &HarmVsFaultTimePlotPoint) {
        match self.marks.binary_search_by(|mark| (&mark.kind, mark.second).cmp(&(&other.kind, other.second))) {
            Err(index) => self.marks.insert(index, other.clone()),
            Ok(index) if other.severity() > self.marks[index].severity() => self.marks[index] = other.clone(),
            Ok(_) => {}
        }
    }
}
