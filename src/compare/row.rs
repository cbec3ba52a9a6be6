//! The results of one variant.

use std::collections::BTreeMap;

use serde::Serialize;

use super::allowed::Clients;
use super::duration::DurationRange;
use super::risk::VariantRisk;
use crate::advise::result::AdvisedChange;
use crate::base::{Collect, DynSort, Ratio};
use crate::compare::ranking::ComparedMetric;
use crate::observe::chain::ChainLine;
use crate::scenario::workload::objects::ObjectName;
use crate::search::options::policy::Policy;
use crate::search::runs::metrics::{RunEnding, RunMetrics, nanos_to_seconds};
use crate::search::runs::sweep::SeedHistograms;
use crate::search::table::Table;
use crate::sim::result::caveats::Assumption;
use crate::sim::result::disruption::Disruption;
use crate::sim::result::gate::GateResult;
use crate::sim::result::outcome::{NodeCount, Verdict};
use crate::sim::result::pools::PoolTime;
use crate::sim::result::replay::Replay;
use crate::statistics::quantiles;

const P5_QUANTILE: Ratio = Ratio::from_ppm(50_000);
pub(super) const MEDIAN_QUANTILE: Ratio = Ratio::from_ppm(500_000);
pub(super) const P95_QUANTILE: Ratio = Ratio::from_ppm(950_000);

/// The distribution of a metric over seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MetricSpread {
    /// The median of the metric over all seeds.
    pub median: f64,
    /// The 5th percentile of the metric over all seeds.
    pub low: f64,
    /// The 95th percentile of the metric over all seeds.
    pub high: f64,
}

/// A variant's way back, over the seeds on which the scenario's `[rollback]` finished.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VariantRollback {
    /// The time until all workers run the old version again, in seconds.
    pub seconds: MetricSpread,
    /// The workers that had the new image.
    pub nodes: MetricSpread,
    /// Requests lost from the start of the rollback on.
    pub lost: MetricSpread,
}

/// The results of one variant.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VariantResult {
    /// The variant's name.
    pub name: String,
    /// A shorter name of the variant.
    pub label: String,
    /// The variant in words, as reports name it.
    #[serde(skip)]
    pub(crate) title: String,
    /// The name of the variant's strategy.
    pub strategy: String,
    /// What the model of the strategy rests on.
    pub strategy_evidence: crate::strategy::entry::descriptor::StrategyEvidence,
    /// The hash of the variant's scenario.
    pub hash: String,
    /// The variant's strategy settings and the other keys that it changes, as `PATH=VALUE`.
    pub settings: Vec<String>,
    /// The advised changes with which the variant was simulated. Empty unless they were asked for.
    pub changes: Vec<AdvisedChange>,
    /// Those changes in words.
    #[serde(skip)]
    pub(crate) takes: String,
    /// Warnings about the variant's scenario.
    pub warnings: Vec<String>,
    /// The verdict of `rollproof run` on the variant, or a worse one if a further seed does not hold.
    pub verdict: Verdict,
    /// Why the runs do not decide the variant. Omitted if they do, or if only a gap or an assumption is in the way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why_undecided: Option<String>,
    /// Whether the verdict is `refuted` only by a few requests, which `--max-downtime 5s` would allow.
    pub minor: bool,
    /// The first seed that refutes the variant, or else the first that is undecided.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "cli", schemars(with = "Option<String>"))]
    pub replay: Option<Replay>,
    /// Whether the variant passes `--fail-on`. Omitted without it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) gate: Option<GateResult>,
    /// The number of runs that `rollproof run` makes, however few seeds are compared.
    pub search_runs: u64,
    /// The hash of those runs, which include the forced conditions.
    #[serde(skip)]
    pub(super) search_digest: String,
    /// The values that were assumed for the variant, each tested as `rollproof run` does.
    pub assumptions: Vec<Assumption>,
    /// Whether only open assumptions make `verdict` undecided. They never affect a rank.
    #[serde(skip)]
    pub(crate) holds_on_guesses: bool,
    /// The findings, warnings and accepted findings behind the verdict.
    pub findings: Vec<crate::sim::result::findings::Finding>,
    /// The result of each workload in that `run`.
    pub workloads: Vec<crate::sim::result::status::Workload>,
    /// The workloads that pass although no PodDisruptionBudget keeps one of their pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) protected_by_timing: Vec<ObjectName>,
    /// The result of each stated invariant in that `run`.
    pub invariants: Vec<crate::sim::result::invariants::InvariantResult>,
    /// The number of seeds on which the variant met the scenario's limits and invariants.
    pub holds: u64,
    /// The number of seeds on which this upgrade variant violates the scenario's limits or invariants.
    pub refuted: u64,
    /// The number of seeds on which each invariant was violated.
    pub violations: BTreeMap<String, u64>,
    /// The number of seeds on which the upgrade completed.
    pub completed: u64,
    /// The number of seeds by how the upgrade ended.
    pub endings: BTreeMap<RunEnding, u64>,
    /// Whether the strategy leaves the Kubernetes version unchanged although other variants upgrade it.
    pub skips_upgrade: bool,
    /// The number of faults that fired during the upgrade, summed over seeds. A recurring fault counts once per seed.
    pub faults_fired: u64,
    /// For each scheduled fault, the number of seeds on which it did not fire during the upgrade, if there are any.
    pub faults_missed: BTreeMap<String, u64>,
    /// Requests lost in a run.
    pub lost: MetricSpread,
    /// The mean number of requests that a run is expected to lose: each client group's downtime times its rate.
    pub expected_lost: f64,
    /// Lost requests of all runs, by cause.
    pub by_cause: BTreeMap<String, u64>,
    /// Time at risk of dropping requests in a run, in seconds.
    pub exposed_s: MetricSpread,
    /// Duration of the completed upgrades, in seconds. Infinite, and `null` in JSON, if none completed.
    pub seconds: MetricSpread,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) estimated_s: Option<DurationRange>,
    /// The median of each count.
    pub(crate) disruption: Disruption,
    /// The variant's `objective.max_duration`, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_duration_s: Option<f64>,
    /// The elapsed time by node pool, on the first seed that refutes the variant or else on seed 1.
    pub pools: Vec<PoolTime>,
    /// `None` unless the scenario's `[rollback]` finished on some seed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<VariantRollback>,
    /// Whether the variant does not make a rollback that the comparison asks for.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignores_rollback: bool,
    /// The number of maintenance windows that the upgrade needs at the 95th percentile. The window is the strategy's,
    /// or else `objective.max_duration`. `None` if there is neither, or if no upgrade completed.
    pub maintenance_windows: Option<u64>,
    /// The longest time for which any run went on after the strategy's window had closed, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub window_overrun_s: Option<f64>,
    /// The lowest etcd failure tolerance in any run. `None` if etcd is not observable.
    pub quorum_margin: Option<i64>,
    /// The longest API outage in any run, in seconds. `None` if there is no run.
    pub api_gap_s: Option<f64>,
    /// The mean number of replacement pods per pod.
    pub moves_per_pod: f64,
    /// The workload with the lowest share of Ready pods in any run, and that share.
    pub min_ready: Option<(String, f64)>,
    /// The highest number of nodes above the cluster's normal size in any run.
    pub peak_extra_nodes: u64,
    /// The mean node-hours above the cluster's normal size. A run that never ends counts until the simulation stops.
    pub extra_node_hours: f64,
    /// The mean price of the extra node-hours. `None` if no node pool has a price.
    pub extra_cost: Option<f64>,
    /// The median time until a control-plane node runs the new version and cannot be rolled back, in seconds. `None` if
    /// no such node is upgraded, or for a managed control plane.
    pub no_return_s: Option<f64>,
    /// The risk that one fault does harm during this variant's upgrade. `None` if it was not requested, if the variant
    /// fails without faults, or if its fault search was undecided.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub risk: Option<VariantRisk>,
    /// The state of the cluster after the first seed on which the upgrade did not complete.
    pub final_state: Option<FinalState>,
    /// Histograms of the variant's runs.
    pub(crate) sweep: SeedHistograms,
    /// Whether the variant is on the Pareto front: no other variant is at least as good in both median time at risk and
    /// median duration, and better in one. Variants that never complete the upgrade are excluded.
    #[serde(rename = "front")]
    pub pareto_optimal: bool,
    /// Lines that explain why the variant failed on its first failing seed. If no seed failed, they name the upgrade
    /// phases that took longest.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub mechanism: Vec<ChainLine>,
    /// The variant's scenario as TOML.
    #[serde(skip)]
    pub document: String,
    /// For each setting that the comparison varies, the index of this variant's value.
    #[serde(skip)]
    pub(crate) levels: Vec<usize>,
    #[serde(skip)]
    pub(crate) standing: Standing,
    #[serde(skip)]
    pub(crate) clients: Clients,
    #[serde(skip)]
    pub(crate) policy: Policy,
    /// What was established without faults and, if requested, with one.
    #[serde(skip)]
    pub(crate) table: Table,
    /// The variant's runs, starting with seed 1.
    #[serde(skip)]
    pub(crate) runs: Vec<RunMetrics>,
}

/// What the ranking has found by comparing a variant with the others.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Standing {
    /// The measures of availability in which another variant is clearly better.
    pub(crate) shortfalls: Vec<ComparedMetric>,
    /// The ids of the variant's open gaps that another variant does not have.
    pub(crate) own_gaps: Vec<String>,
    /// The median duration, or that of a variant which is not clearly faster.
    pub(super) ranked_s: f64,
}

/// The state in which an incomplete upgrade left the cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FinalState {
    /// The seed of the run.
    pub seed: u64,
    /// How the upgrade ended.
    pub ending: RunEnding,
    /// The time from the start of the upgrade until its last progress, in seconds.
    pub after_s: f64,
    /// The error with which the upgrade failed, or the condition that blocks it.
    pub blocker: Option<String>,
    /// Whether the upgrade tool rolled back.
    pub rolled_back: bool,
    /// The duration of the rollback, in seconds.
    pub rollback_s: Option<f64>,
    /// The nodes of the upgraded node groups, by group and version.
    pub nodes: Vec<NodeCount>,
}

impl VariantResult {
    /// Whether the variant is refuted if its guesses are right.
    pub(crate) fn fails(&self) -> bool {
        self.verdict == Verdict::Refuted || self.table.fails_on_guesses()
    }

    /// The number of seeds on which the variant actually upgraded the cluster.
    pub(crate) const fn upgraded_seeds(&self) -> u64 {
        if self.skips_upgrade { 0 } else { self.completed }
    }

    /// Whether a search with one injected fault found harm that the variant could avoid (a flaw).
    pub fn has_flaws(&self) -> bool {
        self.risk.as_ref().is_some_and(|risk| !risk.flaws.is_empty())
    }

    /// The usual downtime of the workload that has the most, in seconds. `None` if no workload gets requests.
    pub(crate) fn usual_downtime(&self) -> Option<f64> {
        self.workloads.iter().filter_map(|workload| Some(workload.downtime_s?.usual)).reduce(f64::max)
    }

    /// The median number of lost requests, without cut sessions.
    pub(crate) fn usual_lost_requests(&self) -> u64 {
        self.median(|run| run.lost.saturating_sub(run.disruption.cut_sessions)) as u64
    }

    /// `maintenance_windows`, if the strategy has such a window. `None` if the upgrade overruns its only one.
    pub(crate) fn used_windows(&self) -> Option<u64> {
        let windows = self.maintenance_windows.filter(|windows| *windows > 1 || self.window_overrun_s.is_none());
        windows.filter(|_| self.runs.iter().any(|run| run.windows.is_some()))
    }

    /// `mechanism` without the line on the longest phases, which only a variant without a failing seed has.
    pub(crate) fn causes(&self) -> &[ChainLine] {
        let lines = if self.refuted > 0 { self.mechanism.len() } else { usize::from(!self.by_cause.is_empty()) };
        self.mechanism.get(..lines).unwrap_or_default()
    }

    /// The median of the runs' longest API outages, in seconds.
    pub(crate) fn usual_api_gap(&self) -> f64 {
        percentiles(self.runs.iter().map(|run| run.api_gap), nanos_to_seconds).median
    }

    /// The median time for which some API requests failed, in seconds.
    pub(crate) fn usual_api_degraded(&self) -> f64 {
        percentiles(self.runs.iter().map(|run| run.api_degraded), nanos_to_seconds).median
    }

    /// Whether a run has no verdict, and none refutes the variant.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.refuted == 0 && !self.passes_on_every_seed()
    }

    /// Whether a seed hit a limit, and the search does not refute the variant either.
    pub(crate) fn is_left_open(&self) -> bool {
        self.is_cut_short() && !self.fails()
    }

    /// Whether the variant did what the comparison asks for, and nothing refutes it.
    pub(crate) fn could_win(&self) -> bool {
        self.is_comparable() && self.is_within_limits()
    }

    /// Whether the variant upgrades the cluster, and was tested as fully as the others.
    pub(crate) fn is_comparable(&self) -> bool {
        self.faults_missed.is_empty() && !self.ignores_rollback && !self.has_own_gap() && self.upgraded_seeds() > 0
    }

    /// Whether the variant could win, always completes, and is as available as any other.
    pub(crate) fn is_sound(&self) -> bool {
        let completes = self.upgraded_seeds() == self.runs.len() as u64;
        self.could_win() && completes && self.standing.shortfalls.is_empty() && !self.has_flaws()
    }

    pub(crate) const fn has_own_gap(&self) -> bool {
        !self.standing.own_gaps.is_empty()
    }

    pub(crate) fn open_gaps(&self) -> impl Iterator<Item = &str> {
        self.table.gaps.iter().filter(|gap| !gap.accepted).map(|gap| gap.id.as_str())
    }

    /// Whether the variant meets a percentage in `max_lost`, but would not with the fewer requests of `faster`.
    pub(crate) fn needs_more_traffic_than(&self, faster: &VariantResult) -> bool {
        let Some(share) = self.clients.lost_share else { return false };
        let allowed = |row: &VariantResult| row.median(|run| run.sent) * share.as_f64();
        let is_faster = faster.upgraded_seeds() > 0 && faster.seconds.median < self.seconds.median;
        is_faster && allowed(faster) < self.lost.median && self.lost.median <= allowed(self)
    }

    pub(crate) fn median(&self, count: fn(&RunMetrics) -> u64) -> f64 {
        percentiles(self.runs.iter().map(count), |count| count as f64).median
    }

    /// Whether the variant met the scenario's limits and invariants on every seed.
    pub(crate) fn passes_on_every_seed(&self) -> bool {
        self.holds == self.runs.len() as u64
    }
}

pub(super) fn collect_ascending(values: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut ascending = values.collect_vec();
    ascending.dyn_sort();
    ascending
}

/// The median and the 5th and 95th percentiles. All are infinite if there are no values.
pub(super) fn percentiles(values: impl Iterator<Item = u64>, convert: fn(u64) -> f64) -> MetricSpread {
    let ascending = collect_ascending(values);
    let at = |share| quantiles::of_integers(&ascending, share).map_or(f64::INFINITY, convert);
    MetricSpread { median: at(MEDIAN_QUANTILE), low: at(P5_QUANTILE), high: at(P95_QUANTILE) }
}
