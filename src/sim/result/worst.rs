//! The worst value of each figure in all runs of a search.

use std::collections::BTreeMap;

use serde::Serialize;

use super::downtime::Usage;
use super::replay::Replay;
use super::trigger::Trigger;

/// The worst figures of all runs, each with the first run that had it.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Worst {
    /// The fewest Ready pods, by workload name.
    pub min_ready: BTreeMap<String, u64>,
    /// The most leader changes of each replicated application, by workload name.
    pub leader_changes: BTreeMap<String, u64>,
    /// The most downtime in seconds, by the name of each workload that had some.
    #[serde(default)]
    pub downtime_s: BTreeMap<String, f64>,
    /// The downtime that came closest to its allowance without exceeding it.
    #[serde(skip)]
    pub(crate) closest: Option<Usage>,
    /// What it takes to come close to that downtime.
    #[serde(skip)]
    pub(crate) closest_trigger: Option<Trigger>,
    /// The longest API outage, in seconds.
    pub api_gap_s: f64,
    /// The lowest etcd failure tolerance. Null if a managed control plane hides etcd.
    pub etcd_margin: Option<i64>,
    /// The commands that repeat those runs.
    pub replays: WorstReplays,
}

/// For each figure of [`Worst`], the run that had it.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct WorstReplays {
    /// The run with the fewest Ready pods, by workload name.
    #[cfg_attr(feature = "cli", schemars(with = "BTreeMap<String, String>"))]
    pub min_ready: BTreeMap<String, Replay>,
    /// The run with the most leader changes, by workload name.
    #[cfg_attr(feature = "cli", schemars(with = "BTreeMap<String, String>"))]
    pub leader_changes: BTreeMap<String, Replay>,
    /// The run with the most downtime, by workload name.
    #[serde(default)]
    #[cfg_attr(feature = "cli", schemars(with = "BTreeMap<String, String>"))]
    pub downtime_s: BTreeMap<String, Replay>,
    /// The run with the longest API outage.
    #[cfg_attr(feature = "cli", schemars(with = "Option<String>"))]
    pub api_gap_s: Option<Replay>,
    /// The run with the lowest etcd failure tolerance.
    #[cfg_attr(feature = "cli", schemars(with = "Option<String>"))]
    pub etcd_margin: Option<Replay>,
}

impl Worst {
    /// Adds the figures of one run, whose own replays are ignored.
    pub(crate) fn add(&mut self, run: Worst, replay: &Replay) {
        for (name, ready) in run.min_ready {
            if self.min_ready.get(&name).is_none_or(|known| ready < *known) {
                self.replays.min_ready.insert(name.clone(), replay.clone());
                self.min_ready.insert(name, ready);
            }
        }
        for (name, changes) in run.leader_changes {
            if self.leader_changes.get(&name).is_none_or(|known| changes > *known) {
                self.replays.leader_changes.insert(name.clone(), replay.clone());
                self.leader_changes.insert(name, changes);
            }
        }
        for (name, downtime) in run.downtime_s {
            if self.downtime_s.get(&name).is_none_or(|known| downtime > *known) {
                self.replays.downtime_s.insert(name.clone(), replay.clone());
                self.downtime_s.insert(name, downtime);
            }
        }
        self.closest = Usage::closer(self.closest.take(), run.closest);
        if self.replays.api_gap_s.is_none() || run.api_gap_s > self.api_gap_s {
            self.replays.api_gap_s = Some(replay.clone());
            self.api_gap_s = run.api_gap_s;
        }
        if run.etcd_margin.is_some_and(|margin| self.etcd_margin.is_none_or(|known| margin < known)) {
            self.replays.etcd_margin = Some(replay.clone());
            self.etcd_margin = run.etcd_margin;
        }
    }

    /// Adds the figures of some workloads in another search.
    pub(crate) fn add_workloads(&mut self, other: Worst, includes: &dyn Fn(&String) -> bool) {
        for (name, replay) in other.replays.min_ready.iter().filter(|(name, _)| includes(name)) {
            let min_ready = BTreeMap::from([(name.clone(), other.min_ready[name])]);
            self.add(Worst { min_ready, ..Worst::default() }, replay);
        }
        for (name, replay) in other.replays.downtime_s.iter().filter(|(name, _)| includes(name)) {
            let downtime_s = BTreeMap::from([(name.clone(), other.downtime_s[name])]);
            self.add(Worst { downtime_s, ..Worst::default() }, replay);
        }
    }
}

impl WorstReplays {
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Replay> {
        let by_workload = self.min_ready.values_mut().chain(self.leader_changes.values_mut());
        by_workload.chain(self.downtime_s.values_mut()).chain(&mut self.api_gap_s).chain(&mut self.etcd_margin)
    }
}
