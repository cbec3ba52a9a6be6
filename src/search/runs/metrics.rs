//! The metrics of one run of a comparison, stored as integers so that they round-trip exactly through a shard's file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::sweep::HistogramSample;
use crate::base::{Collect, DynSort, Span};
use crate::scenario::defaults::stress::Stress;
use crate::search::fault_harm::cost::to_nanos;
use crate::sim::result::disruption::Disruption;
use crate::sim::result::outcome::{FiredFault, LIMIT, Outcome, UpgradeResult, Verdict};
use crate::sim::result::rollback::RollbackFigures;
use crate::world::ids::AppId;

/// How an upgrade ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RunEnding {
    /// The upgrade completed.
    Completed,
    /// The upgrade tool gave up and restored the previous nodes.
    RolledBack,
    /// The upgrade tool gave up, or left nodes on the old version.
    Failed,
    /// The upgrade is permanently blocked.
    Stalled,
    /// A simulation limit was reached before the upgrade ended.
    Unfinished,
}

impl RunEnding {
    pub(crate) fn from_outcome(outcome: &Outcome) -> RunEnding {
        match outcome.upgrade.result {
            UpgradeResult::Completed => RunEnding::Completed,
            UpgradeResult::Failed if outcome.upgrade.rolled_back => RunEnding::RolledBack,
            UpgradeResult::Failed => RunEnding::Failed,
            UpgradeResult::Stalled => RunEnding::Stalled,
            UpgradeResult::Horizon => RunEnding::Unfinished,
        }
    }

    /// The name of this upgrade outcome in reports.
    pub const fn name(self) -> &'static str {
        match self {
            RunEnding::Completed => "completed",
            RunEnding::RolledBack => "rolled back",
            RunEnding::Failed => "failed",
            RunEnding::Stalled => "stalled",
            RunEnding::Unfinished => "unfinished",
        }
    }

    /// Whether the upgrade tool exited, with or without success. False if it was still active when the run ended.
    pub(crate) const fn is_final(self) -> bool {
        match self {
            RunEnding::Completed | RunEnding::RolledBack | RunEnding::Failed => true,
            RunEnding::Stalled | RunEnding::Unfinished => false,
        }
    }
}

/// The metrics of one run in a comparison of upgrade variants. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunMetrics {
    pub(crate) refuted: bool,
    /// Whether the run met the scenario's limits and invariants. False for refuted and for undecided runs.
    pub(crate) holds: bool,
    /// The names of the violated invariants.
    pub(crate) violated: Vec<String>,
    pub(crate) ending: RunEnding,
    pub(crate) lost: u64,
    pub(crate) exposed: u64,
    /// The duration of the upgrade. `None` unless it completed.
    pub(crate) duration: Option<u64>,
    pub(crate) windows: Option<u64>,
    pub(crate) margin: Option<i64>,
    pub(crate) api_gap: u64,
    pub(crate) moves: u64,
    /// The lowest number of Ready pods of each workload, in the order of their names.
    pub(crate) ready: Vec<u64>,
    pub(crate) peak_extra_nodes: u64,
    node_hours_bits: u64,
    cost_bits: Option<u64>,
    /// The faults that fired during the upgrade.
    pub(crate) fired: Vec<String>,
    /// The scheduled faults that fired after the upgrade had ended.
    pub(crate) late: Vec<String>,
    /// The scheduled faults that never fired.
    pub(crate) unfired: Vec<String>,
    pub(crate) no_return: Option<u64>,
    pub(crate) causes: BTreeMap<String, u64>,
    pub(crate) digest: String,
    pub(crate) point: HistogramSample,
    /// The conditions of the run, if the seed fails only with them.
    #[serde(default, skip_serializing_if = "Stress::is_none")]
    pub(crate) stress: Stress,
    #[serde(default)]
    pub(crate) sent: u64,
    #[serde(default)]
    pub(crate) api_degraded: u64,
    /// The most times that one replica was replaced.
    #[serde(default)]
    pub(crate) most_moves: u64,
    /// `None` unless the scenario's rollback finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rollback: Option<WayBack>,
    /// `None` in the shards of releases before model 35.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expected_lost_bits: Option<u64>,
    #[serde(default, skip_serializing_if = "Disruption::is_none")]
    pub(crate) disruption: Disruption,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) window_overrun: Option<u64>,
    /// Whether the upgrade completed without restarting an etcd member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) spares_etcd: bool,
    /// The index and the downtime of each workload that has some.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    downtimes: Vec<(u32, u64)>,
}

/// [`RollbackFigures`] in integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WayBack {
    pub(crate) nanos: u64,
    pub(crate) nodes: u64,
    pub(crate) lost: u64,
}

impl WayBack {
    fn of(figures: RollbackFigures) -> Option<WayBack> {
        Some(WayBack { nanos: to_nanos(figures.seconds?), nodes: figures.nodes, lost: figures.lost })
    }
}

pub(crate) fn nanos_to_seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}

impl RunMetrics {
    /// Extracts the metrics that are compared from a run's outcome.
    pub fn of(outcome: &Outcome) -> RunMetrics {
        let (refuted, ending) = (outcome.verdict == Verdict::Refuted, RunEnding::from_outcome(outcome));
        let reasons = outcome.reasons.iter().filter(|reason| refuted && reason.invariant != LIMIT);
        let mut violated = reasons.map(|reason| reason.invariant.clone()).collect_vec();
        violated.dyn_sort();
        violated.dedup();
        let faults = |keep: fn(&FiredFault) -> bool| {
            outcome.faults_fired.iter().filter(|fired| keep(fired)).map(|fired| fired.fault.clone()).collect_vec()
        };
        RunMetrics {
            refuted,
            holds: outcome.verdict == Verdict::Holds,
            violated,
            ending,
            lost: outcome.requests.lost,
            exposed: to_nanos(outcome.requests.exposed_s),
            duration: (ending == RunEnding::Completed).then(|| to_nanos(outcome.upgrade.seconds)),
            windows: outcome.upgrade.maintenance_windows,
            margin: outcome.etcd.as_ref().map(|etcd| etcd.min_margin),
            api_gap: to_nanos(outcome.api.longest_gap_s),
            moves: outcome.pods.moves,
            ready: outcome.pods.min_ready.values().copied().collect_vec(),
            peak_extra_nodes: outcome.peak_extra_nodes,
            node_hours_bits: outcome.cost.extra_node_hours.to_bits(),
            cost_bits: outcome.extra_cost.map(f64::to_bits),
            fired: faults(|fault| fault.during_upgrade),
            late: faults(|fault| !fault.during_upgrade && !fault.is_recurring),
            unfired: outcome.faults_not_fired.clone(),
            no_return: time_to_control_plane(outcome),
            causes: outcome.requests.by_cause.clone(),
            digest: outcome.digest.clone(),
            point: HistogramSample::of(outcome),
            stress: Stress::NONE,
            sent: outcome.requests.sent,
            api_degraded: to_nanos(outcome.api.degraded_s),
            most_moves: outcome.pods.max_moves_of_one,
            rollback: outcome.rollback.and_then(WayBack::of),
            expected_lost_bits: Some(outcome.requests.expected_lost.to_bits()),
            disruption: outcome.disruption,
            spares_etcd: outcome.upgrade.spares_etcd,
            downtimes: outcome.downtime.suffered.iter().map(|(app, time)| (app.0, time.as_nanos())).collect_vec(),
            window_overrun: outcome.upgrade.window_overrun_s.map(to_nanos),
        }
    }

    pub(crate) fn of_case((outcome, stress): (Outcome, Stress)) -> RunMetrics {
        RunMetrics { stress, ..RunMetrics::of(&outcome) }
    }

    pub(crate) fn is_completed(&self) -> bool {
        self.ending == RunEnding::Completed
    }

    /// The lost requests, averaged over the times at which requests could have arrived.
    pub(crate) fn expected_lost(&self) -> f64 {
        self.expected_lost_bits.map_or(self.lost as f64, f64::from_bits)
    }

    pub(crate) fn downtimes(&self) -> impl Iterator<Item = (AppId, Span)> {
        self.downtimes.iter().map(|(app, nanos)| (AppId(*app), Span::nanos(*nanos)))
    }

    /// The downtime of the workload that has the most, in seconds.
    pub(crate) fn downtime_s(&self) -> f64 {
        self.downtimes().map(|(_, time)| time).max().unwrap_or_default().as_secs_f64()
    }

    pub(crate) fn extra_node_hours(&self) -> f64 {
        f64::from_bits(self.node_hours_bits)
    }

    /// The price of the node-hours above the cluster's normal size. `None` if no node pool has a price.
    pub(crate) fn cost_of_extra_node_hours(&self) -> Option<f64> {
        self.cost_bits.map(f64::from_bits)
    }
}

/// The time from the first upgrade step until the first control-plane node starts to change.
fn time_to_control_plane(outcome: &Outcome) -> Option<u64> {
    let steps = &outcome.upgrade.steps;
    let start = steps.first().map(|step| step.start_s)?;
    let is_control_plane = |unit: &str| unit == "masters" || unit.starts_with("master-");
    let first = steps.iter().find(|step| is_control_plane(&step.unit) && step.phase == "transition")?;
    Some(to_nanos(first.start_s - start))
}
