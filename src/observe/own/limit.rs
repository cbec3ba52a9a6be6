//! Limits on measures, and the readings that a run keeps to judge them.
//!
//! The readings do not depend on the bounds. A proof forks one run, and judges the copies by their numbers of faults.

use std::sync::Arc;

use super::directory::Directory;
use super::measure::{Measure, Scope, Subject, View, changed_node, changed_pod};
use crate::base::{IdVec, IntOrPercent, Ratio, Time};
use crate::observe::ObservedEvent;
use crate::world::ids::AppId;
use crate::world::messages::Fact;
use crate::world::spec::{Spec, SpecExtension};

/// Which end of a measure's range is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Min,
    Max,
}

impl Side {
    pub(crate) const fn key(self) -> &'static str {
        match self {
            Side::Min => "min",
            Side::Max => "max",
        }
    }

    /// Orders values so that the worse one is greater.
    const fn badness(self, value: i64) -> i64 {
        match self {
            Side::Min => -value,
            Side::Max => value,
        }
    }

    /// How far `value` is beyond `limit`, or 0.
    pub(crate) const fn excess(self, value: u32, limit: u32) -> u32 {
        match self {
            Side::Min => limit.saturating_sub(value),
            Side::Max => value.saturating_sub(limit),
        }
    }
}

/// `None` allows any value.
pub(crate) type Bound = Option<IntOrPercent>;

/// An entry of `[invariant]`.
#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) name: String,
    pub(crate) measure: Measure,
    pub(crate) side: Side,
    /// The bound from each number of faults on, in ascending order from 0.
    pub(crate) bounds: Vec<(u32, Bound)>,
    /// Whether only the value at the end of the run counts.
    pub(crate) is_at_end: bool,
}

impl Limit {
    pub(crate) fn bound(&self, faults: u32) -> Bound {
        self.bounds.iter().rfind(|(from, _)| *from <= faults)?.1
    }

    /// The bound as a count. A percentage is never rounded in the plan's favor.
    pub(crate) fn count(&self, faults: u32, total: u32) -> Option<u32> {
        let bound = self.bound(faults)?;
        Some(match self.side {
            Side::Min => bound.of_rounding_up(total),
            Side::Max => bound.of_rounding_down(total),
        })
    }

    fn is_relative(&self) -> bool {
        self.bounds.iter().any(|(_, bound)| matches!(bound, Some(IntOrPercent::Percent(_))))
    }

    /// Orders the readings of all objects and runs, so that the worst is the greatest.
    pub(crate) fn rank(&self, reading: &Reading) -> i64 {
        let share = i64::from(reading.value) * i64::from(Ratio::ONE.ppm()) / i64::from(reading.total.max(1));
        self.side.badness(share)
    }
}

/// The key of a limit among the locations of workloads, whose names have no dot.
pub(crate) fn location_key(name: &str) -> String {
    format!("invariant.{name}")
}

/// Names an invariant for the one object with this label, or for the cluster if that is empty.
pub(crate) fn claim_key(name: &str, label: &str) -> String {
    if label.is_empty() { name.to_owned() } else { format!("{name}@{label}") }
}

/// One of the objects or zones to which a limit applies.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gauge {
    /// An index into [`LimitSet::limits`].
    pub(crate) limit: usize,
    pub(crate) subject: Subject,
}

/// The limits of a scenario, with the gauges that each kind of event can change.
#[derive(Debug, Default)]
pub(crate) struct LimitSet {
    /// Sorted by name.
    pub(crate) limits: Vec<Limit>,
    pub(crate) gauges: Vec<Gauge>,
    pub(crate) directory: Directory,
    on_workload: IdVec<AppId, Vec<usize>>,
    /// The sums over all workloads.
    on_any_workload: Vec<usize>,
    on_nodes: Vec<usize>,
    on_etcd: Vec<usize>,
}

impl LimitSet {
    pub(crate) fn new(directory: Directory) -> LimitSet {
        LimitSet { directory, ..LimitSet::default() }
    }

    pub(crate) fn add(&mut self, limit: Limit, subjects: &[Subject], spec: &Spec, ext: &SpecExtension) {
        for &subject in subjects {
            let gauge = self.gauges.len();
            self.gauges.push(Gauge { limit: self.limits.len(), subject });
            match (limit.measure.scope(), subject.target.workload()) {
                (Scope::Etcd, _) => self.on_etcd.push(gauge),
                (Scope::Nodes, _) => self.on_nodes.push(gauge),
                (Scope::Workloads, None) => self.on_any_workload.push(gauge),
                (Scope::Workloads, Some(app)) => {
                    // An application reports its leader under its main workload.
                    let led = ext.operators.replicated_app_of(app).filter(|_| limit.measure == Measure::LeaderChanges);
                    self.on_workload.entry(led.map_or(app, |it| it.app), Vec::new()).push(gauge);
                    self.on_nodes.extend(spec.apps[app].is_daemon().then_some(gauge));
                }
            }
        }
        self.limits.push(limit);
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Limit> {
        self.limits.binary_search_by(|limit| limit.name.as_str().cmp(name)).ok().map(|index| &self.limits[index])
    }

    /// The [`claim_key`] of each gauge.
    pub(crate) fn claim_keys(&self) -> impl Iterator<Item = String> {
        self.gauges.iter().map(|it| claim_key(&self.limits[it.limit].name, self.directory.label(it.subject.target)))
    }

    pub(crate) fn limit_of(&self, gauge: usize) -> &Limit {
        &self.limits[self.gauges[gauge].limit]
    }

    fn changed_by(&self, fact: Fact, view: View<'_>) -> [&[usize]; 2] {
        let of = |app| self.on_workload.get(app).map_or(&[][..], Vec::as_slice);
        if let Fact::PodCreated { pod } = fact {
            [of(view.store.pods().app(pod)), &self.on_any_workload]
        } else if let Some(pod) = changed_pod(&fact) {
            [of(view.store.pods().app(pod)), &[]]
        } else if let Fact::AppScaled { app, .. } | Fact::AppLeaderIs { app, .. } = fact {
            [of(app), &[]]
        } else if matches!(fact, Fact::QuorumIs { .. } | Fact::MemberLeads { .. }) {
            [&self.on_etcd, &[]]
        } else if changes_nodes(fact) {
            [&self.on_nodes, &[]]
        } else {
            [&[], &[]]
        }
    }
}

const fn changes_nodes(fact: Fact) -> bool {
    changed_node(&fact).is_some() || matches!(fact, Fact::MachineLaunched { .. } | Fact::MachineStopping { .. })
}

/// The value that a gauge has from some event on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub(crate) gauge: usize,
    pub(crate) value: u32,
    /// What a percentage refers to. 0 if the limit has none.
    pub(crate) total: u32,
    /// `None` for the value before the upgrade.
    pub(crate) cause: Option<ObservedEvent>,
}

impl Reading {
    pub(crate) fn at(&self) -> Time {
        self.cause.map_or(Time::ZERO, |cause| cause.at)
    }
}

/// Follows the gauges during a run.
#[derive(Clone, Debug)]
pub(crate) struct LimitMonitor {
    set: Arc<LimitSet>,
    /// In time order. Has every reading that is worse than the earlier ones of its gauge.
    pub(crate) readings: Vec<Reading>,
    /// For each gauge, the index of its last entry in `readings`.
    latest: Vec<usize>,
    /// Whether improvements are kept too, as a chart needs them.
    keeps_all: bool,
}

impl LimitMonitor {
    /// Takes the readings before the upgrade.
    pub(crate) fn new(set: Arc<LimitSet>, view: View<'_>, keeps_all: bool) -> LimitMonitor {
        let latest = Vec::from_iter(0..set.gauges.len());
        let readings = latest.iter().map(|gauge| read(&set, *gauge, view, None)).collect();
        LimitMonitor { set, readings, latest, keeps_all }
    }

    pub(crate) fn set(&self) -> &LimitSet {
        &self.set
    }

    pub(crate) fn observe(&mut self, event: &ObservedEvent, view: View<'_>) {
        // A restore also rewinds the desired replicas, without an event for each workload.
        let restored = if matches!(event.fact, Fact::Restored { .. }) { self.latest.len() } else { 0 };
        let changed = self.set.changed_by(event.fact, view).into_iter().flatten().copied();
        for gauge in changed.chain(0..restored) {
            let limit = self.set.limit_of(gauge);
            let last = self.readings[self.latest[gauge]];
            let now = read(&self.set, gauge, view, Some(*event));
            let is_kept = match self.keeps_all || limit.is_at_end {
                true => now.value != last.value,
                false => limit.side.excess(now.value, last.value) > 0,
            };
            if is_kept || now.total != last.total {
                self.latest[gauge] = self.readings.len();
                self.readings.push(now);
            }
        }
    }

    /// The readings that count. Those at the end do only if the run `has_settled`.
    pub(crate) fn judged(&self, has_settled: bool) -> impl Iterator<Item = &Reading> {
        let counts = move |index: usize, gauge: usize| {
            !self.set.limit_of(gauge).is_at_end || has_settled && self.latest[gauge] == index
        };
        self.readings.iter().enumerate().filter(move |(index, it)| counts(*index, it.gauge)).map(|(_, it)| it)
    }

    /// The last event that made a gauge worse.
    pub(crate) fn last_setback(&self, gauge: usize) -> Option<ObservedEvent> {
        let side = self.set.limit_of(gauge).side;
        let later = self.readings.iter().rev().filter(|reading| reading.gauge == gauge);
        let mut steps = later.clone().zip(later.skip(1));
        steps.find(|(now, before)| side.excess(now.value, before.value) > 0)?.0.cause
    }
}

fn read(set: &LimitSet, gauge: usize, view: View<'_>, cause: Option<ObservedEvent>) -> Reading {
    let limit = set.limit_of(gauge);
    let subject = set.gauges[gauge].subject;
    let total = if limit.is_relative() { view.total(limit.measure, subject) } else { 0 };
    Reading { gauge, value: view.read(limit.measure, subject), total, cause }
}
