//! Totals over many runs. All figures are integers and are aggregated in run order, so the result is reproducible.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use serde::{Deserialize, Serialize};

use crate::base::{Collect, Time};
use crate::fault::spec::FaultSpec;
use crate::observe::invariants;
use crate::scenario::defaults::stress::Stress;
use crate::search::fault_harm::classify::{HarmClassifier, ViolationsAndNoUpgradeHarm};
use crate::search::fault_harm::cost::{FaultTimeAtRisk, NoUpgradeHarm, to_nanos};
use crate::search::fault_harm::peaks::{NOTABLE_API_GAP, Peak, Peaks};
use crate::search::fault_harm::risk::format_fault_as_toml;
use crate::search::fault_harm::violations::{FaultKeys, Violation, ViolationGroupingKey, Violations};
use crate::search::runs::sweep::{HistogramSample, SeedHistograms};
use crate::sim::result::invariants::Margins;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::RunError;
use crate::world::spec::Spec;

/// Totals over a set of simulation runs, such as the number of failing runs and the most requests lost.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RunTotals {
    /// The number of simulation runs.
    pub runs: u64,
    /// The number of runs that show the upgrade plan to be unsafe.
    pub refuted: u64,
    /// The number of runs that reached a simulation limit without a verdict.
    pub undecided: u64,
    /// The number of runs that were stopped early, once the cluster had recovered from the fault.
    #[serde(rename = "followed", default, skip_serializing_if = "is_zero")]
    pub stopped_early: u64,
    /// The total number of simulation events.
    pub events: u64,
    /// For each combination of injected fault kinds, the number of runs and of runs that show the upgrade unsafe.
    pub by_kind: BTreeMap<String, Counts>,
    /// The number of failing runs, by the name of the first invariant that each violated.
    #[serde(rename = "by_law")]
    pub by_invariant: BTreeMap<String, u64>,
    /// The time at risk of dropping requests without and with the upgrade, for fault kinds that were run both ways.
    #[serde(rename = "ordinary", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) without_upgrade: BTreeMap<String, FaultTimeAtRisk>,
    /// The longest time at risk of dropping requests in any run, in nanoseconds.
    pub exposed_max: u64,
    /// The most requests lost in any run.
    pub lost_max: u64,
    /// The lowest etcd failure tolerance in any run. `None` if etcd is not observable.
    pub margin_min: Option<i64>,
    /// The failing run to show in reports, if any run failed. It is the one whose violated invariant comes first in the
    /// list of built-in invariants. Ties go to the run in which the upgrade adds the most time at risk of dropping
    /// requests, and then to the earlier run.
    pub(crate) first: Option<RefutingRun>,
    /// Histograms of the runs' lost requests and durations.
    #[serde(default)]
    pub(crate) sweep: SeedHistograms,
    /// One hash over the digests of all counted simulation runs in order, as 32 hexadecimal digits.
    pub digest: String,
}

/// The number of simulation runs, and how many of them show the upgrade plan to be unsafe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Counts {
    /// The number of simulation runs.
    pub runs: u64,
    /// The number of runs that show the upgrade plan to be unsafe.
    pub refuted: u64,
}

/// A run that shows the upgrade plan to be unsafe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct RefutingRun {
    /// The random seed that reproduces this failing simulation run.
    pub seed: u64,
    /// The injected faults, as the keys of `[[fault]]` tables.
    pub faults: Vec<FaultKeys>,
    /// The name of the first invariant that this failing simulation run violated.
    #[serde(rename = "law")]
    pub invariant: String,
    /// The time of the invariant violation in nanoseconds. An integer, so that serialization does not round it.
    pub at_ns: u64,
    /// A human-readable description of the violation. Verification ignores this text.
    pub message: String,
    /// Hash of all trace events of the run, to check that a replay reproduces it.
    pub digest: String,
    /// The run's time at risk of dropping requests, without that of accepted findings, in nanoseconds.
    #[serde(default)]
    pub exposed_ns: u64,
    /// The harm that the same faults do without an upgrade, if it was measured.
    #[serde(rename = "ordinary", default, skip_serializing_if = "Option::is_none")]
    pub without_upgrade: Option<NoUpgradeHarm>,
}

impl RefutingRun {
    /// The sort key for choosing which failing run to report; the lowest wins. Orders by the violated invariant's
    /// position among the built-in invariants, then by the most time at risk of dropping requests that the upgrade
    /// added.
    fn sort_key(&self) -> (usize, std::cmp::Reverse<u64>) {
        let invariant =
            invariants::CATALOG.iter().position(|invariant| invariant.name() == self.invariant).unwrap_or(usize::MAX);
        let ordinary = self.without_upgrade.as_ref().map_or(0, |cost| cost.exposed);
        (invariant, std::cmp::Reverse(self.exposed_ns.saturating_sub(ordinary)))
    }
}

impl RunTotals {
    /// Whether two totals are equal, ignoring their example run's message, whose wording may change between releases.
    pub(crate) fn has_same_results(&self, other: &RunTotals) -> bool {
        let without_message = |tally: &RunTotals| {
            let first = tally.first.clone().map(|witness| RefutingRun { message: String::new(), ..witness });
            RunTotals { first, ..tally.clone() }
        };
        without_message(self) == without_message(other)
    }

    /// Whether any run may have done more harm than its faults do without an upgrade.
    pub(super) fn may_have_violations(&self) -> bool {
        !self.by_kind.is_empty() && (self.refuted > 0 || !self.without_upgrade.is_empty())
    }

    fn update_example_run(&mut self, witness: &RefutingRun) {
        let rank = RefutingRun::sort_key;
        if self.first.as_ref().is_none_or(|shown| rank(witness) < rank(shown)) {
            self.first = Some(witness.clone());
        }
    }
}

/// The summary of one simulation run, from which the totals over many runs are computed.
#[derive(Clone, Debug)]
pub(crate) struct RunSummary {
    verdict: Verdict,
    events: u64,
    time_at_risk_ns: u64,
    lost_requests: u64,
    min_etcd_margin: Option<i64>,
    api_gap_ns: u64,
    faults: u32,
    digest: String,
    /// The injected fault kinds, joined by a plus sign. Empty without faults.
    fault_kinds: String,
    witness: Option<RefutingRun>,
    baseline_comparison: Option<FaultTimeAtRisk>,
    stopped_early: bool,
    sweep_point: HistogramSample,
    violations: Vec<Violation>,
    margins: Margins,
    peaks: Peaks,
}

impl RunSummary {
    pub(crate) fn of(outcome: &Outcome, faults: &[&FaultSpec], spec: &Spec) -> RunSummary {
        let reason = outcome.reasons.first().filter(|_| outcome.verdict == Verdict::Refuted);
        let witness = reason.map(|reason| RefutingRun {
            seed: outcome.seed,
            faults: faults.iter().map(|fault| fault.keys(spec)).collect_vec(),
            invariant: reason.invariant.clone(),
            at_ns: to_nanos(reason.at_s),
            message: reason.message.clone(),
            digest: outcome.digest.clone(),
            exposed_ns: to_nanos(outcome.requests.exposed_s).saturating_sub(outcome.accepted.time_at_risk.as_nanos()),
            without_upgrade: None,
        });
        RunSummary {
            verdict: outcome.verdict,
            events: outcome.events,
            time_at_risk_ns: to_nanos(outcome.requests.exposed_s),
            lost_requests: outcome.requests.lost,
            min_etcd_margin: outcome.etcd.as_ref().map(|etcd| etcd.min_margin),
            api_gap_ns: to_nanos(outcome.api.longest_gap_s),
            faults: faults.len() as u32,
            digest: outcome.digest.clone(),
            fault_kinds: faults.iter().map(|fault| fault.kind.entry.name).collect_vec().join(" + "),
            witness,
            baseline_comparison: None,
            stopped_early: false,
            sweep_point: HistogramSample::of(outcome),
            violations: Vec::new(),
            margins: margins_with(outcome, faults, spec),
            peaks: Peaks::default(),
        }
    }

    /// Summarizes a run with these faults, excluding the harm that the same faults also do without an upgrade.
    pub(crate) fn from_classified_outcome(
        mut outcome: Outcome,
        faults: &[(&FaultSpec, Time)],
        classifier: &HarmClassifier,
        spec: &Spec,
        stop: &AtomicBool,
    ) -> Result<RunSummary, RunError> {
        let ViolationsAndNoUpgradeHarm { harm_without_upgrade: control_harm, violations } =
            classifier.classify(&mut outcome, faults, stop)?;
        let specs = faults.iter().map(|(fault, _)| *fault).collect_vec();
        let mut summary = RunSummary { violations, ..RunSummary::of(&outcome, &specs, spec) };
        summary.margins = summary.margins.under(classifier.stress);
        summary.baseline_comparison = control_harm.as_ref().map(|control_harm| FaultTimeAtRisk {
            exposed: control_harm.exposed,
            lasts: control_harm.lasts,
            in_upgrade: summary.time_at_risk_ns,
        });
        if let Some(witness) = &mut summary.witness {
            witness.without_upgrade = control_harm;
        }
        summary.peaks = summary.find_peaks(faults, classifier, stop)?;
        Ok(summary)
    }

    fn find_peaks(
        &self,
        faults: &[(&FaultSpec, Time)],
        classifier: &HarmClassifier,
        stop: &AtomicBool,
    ) -> Result<Peaks, RunError> {
        let mut peaks = Peaks::default();
        if faults.is_empty() {
            return Ok(peaks);
        }
        let kinds = faults.iter().map(|(fault, _)| fault.kind.entry.name.to_owned()).collect_vec();
        if self.time_at_risk_ns > 0 {
            let control_ns = self.baseline_comparison.filter(|control| !control.lasts).map(|control| control.exposed);
            peaks.at_risk.insert(self.faults, Peak { harm_ns: self.time_at_risk_ns, kinds: kinds.clone(), control_ns });
        }
        if self.api_gap_ns >= NOTABLE_API_GAP.as_nanos() {
            let mut peak = Peak { harm_ns: self.api_gap_ns, kinds, control_ns: None };
            // Only the control runs of a single fault are cached.
            if faults.len() == 1 {
                peak.control_ns = Some(classifier.controls().standard_runs(faults, stop)?.worst.api_gap_ns);
            }
            peaks.api_gap.insert(self.faults, peak);
        }
        Ok(peaks)
    }

    /// Marks the run as stopped early after recovery, which leaves the duration of its upgrade unknown.
    pub(crate) fn mark_stopped_early(self) -> RunSummary {
        RunSummary { stopped_early: true, sweep_point: self.sweep_point.without_duration(), ..self }
    }

    /// Marks the run's violations as found under `stress`.
    pub(crate) fn under(mut self, stress: Stress) -> RunSummary {
        for violation in &mut self.violations {
            violation.example.stress = stress;
        }
        self.margins = self.margins.under(stress);
        self
    }

    /// Whether the run has a violation with this key. The key ignores the seed and the fault's target and time.
    pub(crate) fn has_violation(&self, key: &ViolationGroupingKey) -> bool {
        self.violations.iter().any(|violation| violation.key == *key)
    }

    /// Whether the run holds and has no residual risk.
    pub(crate) fn is_ordinary(&self) -> bool {
        self.verdict == Verdict::Holds && self.violations.is_empty()
    }

    /// Whether the run shows the upgrade plan to be unsafe.
    pub(crate) fn refutes(&self) -> bool {
        self.verdict == Verdict::Refuted
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct BatchResult {
    pub(crate) tally: RunTotals,
    pub(crate) violations: Violations,
}

/// Adds up the results of simulation runs, in order, into one set of totals (`RunTotals`).
#[derive(Debug, Default)]
pub(crate) struct RunAggregator {
    tally: RunTotals,
    digest: blake3::Hasher,
    violations: Violations,
}

impl RunAggregator {
    pub(crate) fn add(&mut self, summary: RunSummary) {
        let tally = &mut self.tally;
        tally.runs += 1;
        tally.events += summary.events;
        tally.stopped_early += u64::from(summary.stopped_early);
        tally.refuted += u64::from(summary.verdict == Verdict::Refuted);
        tally.undecided += u64::from(summary.verdict == Verdict::Undecided);
        tally.exposed_max = tally.exposed_max.max(summary.time_at_risk_ns);
        tally.lost_max = tally.lost_max.max(summary.lost_requests);
        tally.margin_min = min_ignoring_none(tally.margin_min, summary.min_etcd_margin);
        tally.sweep.add(summary.sweep_point);
        if let Some(ordinary) = summary.baseline_comparison {
            tally.without_upgrade.entry(summary.fault_kinds.clone()).or_default().merge_keeping_worst(ordinary);
        }
        if !summary.fault_kinds.is_empty() {
            let counts = tally.by_kind.entry(summary.fault_kinds).or_default();
            counts.runs += 1;
            counts.refuted += u64::from(summary.verdict == Verdict::Refuted);
        }
        if let Some(witness) = summary.witness {
            *tally.by_invariant.entry(witness.invariant.clone()).or_default() += 1;
            tally.update_example_run(&witness);
        }
        self.violations.add_run(summary.violations);
        self.violations.margins.add(&summary.margins);
        self.violations.peaks.add(&summary.peaks);
        self.violations.add_api_gap(summary.faults, summary.api_gap_ns);
        self.digest.update(summary.digest.as_bytes());
    }

    pub(crate) fn add_tally(&mut self, other: &RunTotals) {
        let tally = &mut self.tally;
        // Use saturating addition, because the counts may come from a hand-edited file.
        tally.runs = tally.runs.saturating_add(other.runs);
        tally.events = tally.events.saturating_add(other.events);
        tally.stopped_early = tally.stopped_early.saturating_add(other.stopped_early);
        tally.refuted = tally.refuted.saturating_add(other.refuted);
        tally.undecided = tally.undecided.saturating_add(other.undecided);
        tally.exposed_max = tally.exposed_max.max(other.exposed_max);
        tally.lost_max = tally.lost_max.max(other.lost_max);
        tally.margin_min = min_ignoring_none(tally.margin_min, other.margin_min);
        tally.sweep.add_sweep(&other.sweep);
        for (kinds, counts) in &other.by_kind {
            let sum = tally.by_kind.entry(kinds.clone()).or_default();
            sum.runs = sum.runs.saturating_add(counts.runs);
            sum.refuted = sum.refuted.saturating_add(counts.refuted);
        }
        for (kinds, ordinary) in &other.without_upgrade {
            tally.without_upgrade.entry(kinds.clone()).or_default().merge_keeping_worst(*ordinary);
        }
        for (invariant, count) in &other.by_invariant {
            let sum = tally.by_invariant.entry(invariant.clone()).or_default();
            *sum = sum.saturating_add(*count);
        }
        if let Some(witness) = &other.first {
            tally.update_example_run(witness);
        }
        self.digest.update(other.digest.as_bytes());
    }

    /// The totals over the simulation runs added so far. Their combined hash, `digest`, is not yet computed.
    pub(crate) const fn so_far(&self) -> &RunTotals {
        &self.tally
    }

    /// Returns the totals over all added runs, together with the violations of the runs that [`Self::add`] added.
    pub(crate) fn into_batch_result(mut self) -> BatchResult {
        BatchResult { violations: std::mem::take(&mut self.violations), tally: self.finish() }
    }

    /// Returns the totals over all added runs, including the hash of their digests.
    pub(crate) fn finish(mut self) -> RunTotals {
        self.tally.digest = self.digest.finalize().to_hex()[..32].to_owned();
        self.tally
    }
}

/// The margins of a run, with the faults that repeat it.
fn margins_with(outcome: &Outcome, faults: &[&FaultSpec], spec: &Spec) -> Margins {
    let mut margins = outcome.stated.margins.clone();
    if !margins.is_empty() {
        let tables =
            faults.iter().map(|fault| format!("{{ {} }}", format_fault_as_toml(&fault.keys(spec)))).collect_vec();
        margins.0.values_mut().for_each(|margin| margin.faults.clone_from(&tables));
    }
    margins
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

fn min_ignoring_none(one: Option<i64>, other: Option<i64>) -> Option<i64> {
    one.into_iter().chain(other).min()
}
