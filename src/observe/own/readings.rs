//! The readings that a run keeps to judge its limits. A *gauge* is one limit applied to one object or zone.
//!
//! They do not depend on the bounds. A proof forks one run, and judges the copies by their numbers of faults.

use std::iter::successors;
use std::sync::Arc;

use super::limit::LimitSet;
use super::measure::Measure;
use super::members::Member;
use super::stretch::Stretch;
use super::view::{View, affected_node, changed_pod};
use crate::base::{Collect, Span, Time, VecMap};
use crate::observe::ObservedEvent;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::fact::Fact;

/// The value that a gauge has from some event on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub(crate) gauge: usize,
    pub(crate) value: u32,
    /// What a percentage refers to. 0 if the limit has none.
    pub(crate) total: u32,
    /// `None` for the value before the upgrade.
    pub(crate) cause: Option<ObservedEvent>,
    /// For `pods-per-node`, the node that has the value.
    pub(crate) host: Option<NodeId>,
    /// The node or pod that has the value, if the limit applies to each. The gauge's first reading is for all others.
    pub(crate) member: Option<Member>,
    /// The index of the gauge's reading before this one.
    previous: Option<usize>,
}

impl Reading {
    pub(crate) fn at(&self) -> Time {
        self.cause.map_or(Time::ZERO, |cause| cause.at)
    }

    /// The pod or node whose change led to the reading.
    fn object(&self) -> Option<(Option<PodId>, Option<NodeId>)> {
        self.cause.map(|cause| (changed_pod(&cause.fact), affected_node(&cause.fact)))
    }
}

/// A stretch in which a gauge is beyond its bound.
#[derive(Debug)]
pub(crate) struct Excursion<'a> {
    pub(crate) stretch: Stretch,
    /// Each reading with its distance from the bound. Never empty.
    steps: Vec<(&'a Reading, u32)>,
}

impl<'a> Excursion<'a> {
    pub(crate) fn first(&self) -> &'a Reading {
        self.steps[0].0
    }

    /// The reading that is in force at `time`.
    pub(crate) fn reading_at(&self, time: Time) -> &'a Reading {
        self.until(time).last().map_or(self.first(), |(reading, _)| reading)
    }

    /// The first of the readings that are furthest from the bound.
    pub(crate) fn peak(&self) -> &'a Reading {
        self.steps.iter().rev().max_by_key(|(_, excess)| *excess).map_or(self.first(), |(reading, _)| reading)
    }

    fn until(&self, time: Time) -> &[(&'a Reading, u32)] {
        &self.steps[..self.steps.partition_point(|(reading, _)| reading.at() <= time)]
    }

    /// The earliest setback (a reading worse than the one before) that still stands at `time`. A recovery cancels the
    /// setback of the same pod or node, or else the latest.
    pub(crate) fn culprit(&self, time: Time) -> &'a Reading {
        let mut setbacks = Vec::new();
        let mut before = 0;
        for &(reading, excess) in self.until(time) {
            if excess > before {
                setbacks.push(reading);
            } else if excess < before && setbacks.len() > 1 {
                let same = setbacks.iter().rposition(|setback| setback.object() == reading.object());
                setbacks.remove(same.unwrap_or(setbacks.len() - 1));
            }
            before = excess;
        }
        setbacks.first().copied().unwrap_or(self.first())
    }

    /// The worst reading that the gauge keeps, or exceeds, for longer than `grace`. A brief peak does not count.
    pub(crate) fn sustained(&self, grace: Span) -> Option<&'a Reading> {
        let mut worst: Option<(&Reading, u32)> = None;
        for (index, &(first, excess)) in self.steps.iter().enumerate() {
            let Some(deadline) = Stretch { start: first.at(), ..self.stretch }.overdue_at(grace) else { break };
            if worst.is_some_and(|(_, known)| known >= excess) {
                continue;
            }
            let mildest = self.until(deadline)[index..].iter().copied().min_by_key(|(_, excess)| *excess);
            worst = mildest.into_iter().chain(worst).max_by_key(|(_, excess)| *excess);
        }
        worst.map(|(reading, _)| reading)
    }
}

/// Records the readings of the gauges during a run.
#[derive(Clone, Debug)]
pub(crate) struct LimitMonitor {
    set: Arc<LimitSet>,
    /// In time order. Has every reading that is worse than the earlier ones of its gauge, and every change if the limit
    /// allows a recovery.
    pub(crate) readings: Vec<Reading>,
    /// For each gauge, the index of its last entry in `readings`.
    latest: Vec<usize>,
    /// For each gauge and each of its nodes or pods that is in the forbidden state, the index of that reading.
    lapsed: VecMap<(usize, Member), usize>,
    /// Whether all improvements are kept, as a chart needs them.
    keeps_all: bool,
}

impl LimitMonitor {
    /// Takes the readings before the upgrade.
    pub(crate) fn new(set: Arc<LimitSet>, view: View<'_>, keeps_all: bool) -> LimitMonitor {
        let latest = Vec::from_iter(0..set.gauges.len());
        let readings = latest.iter().map(|gauge| read(&set, *gauge, view)).collect();
        let mut monitor = LimitMonitor { set, readings, latest, lapsed: VecMap::new(), keeps_all };
        let set = Arc::clone(&monitor.set);
        for gauge in (0..set.gauges.len()).filter(|gauge| set.limit_of(*gauge).lapse.is_some()) {
            monitor.observe_members(gauge, &Member::all(view), None, view);
        }
        monitor
    }

    pub(crate) fn set(&self) -> &LimitSet {
        &self.set
    }

    /// `disturbed` are the pods that may have begun or ceased to serve without a change in the API.
    pub(crate) fn observe(&mut self, event: &ObservedEvent, disturbed: &[PodId], view: View<'_>) {
        // A restore also rewinds the desired replicas, without an event for each workload.
        let restored = if matches!(event.fact, Fact::Restored { .. }) { self.latest.len() } else { 0 };
        let set = Arc::clone(&self.set);
        let changed = set.changed_by(event.fact, view).into_iter().flatten().copied();
        let serving = disturbed.iter().flat_map(|pod| set.serving_gauges(view.store.pods().app(*pod)));
        for gauge in changed.chain(serving.copied()).chain(0..restored) {
            let limit = set.limit_of(gauge);
            if limit.lapse.is_some() {
                self.observe_members(gauge, &touched_members(event.fact, disturbed, view), Some(*event), view);
                continue;
            }
            let last = &self.readings[self.latest[gauge]];
            let now = read(&self.set, gauge, view);
            let is_kept = match self.keeps_all || limit.allows_recovery() {
                true => now.value != last.value || now.host != last.host,
                false => limit.side.excess(now.value, last.value) > 0,
            };
            if is_kept || now.total != last.total {
                let previous = std::mem::replace(&mut self.latest[gauge], self.readings.len());
                self.readings.push(Reading { cause: Some(*event), previous: Some(previous), ..now });
            }
        }
    }

    /// Adds a reading for each of the `members` that has entered or left the state which the gauge forbids.
    fn observe_members(&mut self, gauge: usize, members: &[Member], cause: Option<ObservedEvent>, view: View<'_>) {
        let Some(lapse) = self.set.limit_of(gauge).lapse else { return };
        let subject = self.set.gauges[gauge].subject;
        for &member in members.iter().filter(|member| member.kind() == lapse.kind) {
            let has_lapsed = member.belongs_to(subject, view) && member.is(lapse.status, view);
            if has_lapsed == self.lapsed.contains_key(&(gauge, member)) {
                continue;
            }
            match has_lapsed {
                true => self.lapsed.insert((gauge, member), self.readings.len()),
                false => self.lapsed.remove(&(gauge, member)),
            };
            let value = lapse.value(has_lapsed);
            self.readings.push(Reading { value, cause, member: Some(member), ..self.readings[gauge] });
        }
    }

    /// The readings that count. Those at the end do only if the run `has_settled`.
    pub(crate) fn judged(&self, has_settled: bool) -> impl Iterator<Item = &Reading> {
        let counts = move |index: usize, reading: &Reading| {
            !self.set.limit_of(reading.gauge).is_at_end || has_settled && self.is_current(index, reading)
        };
        self.readings.iter().enumerate().filter(move |(index, it)| counts(*index, it)).map(|(_, it)| it)
    }

    fn is_current(&self, index: usize, reading: &Reading) -> bool {
        match reading.member {
            Some(member) => self.lapsed.get(&(reading.gauge, member)) == Some(&index),
            None => self.latest[reading.gauge] == index,
        }
    }

    /// The bound of a reading, as a count, in a run with this number of injected faults.
    pub(crate) fn allowed(&self, reading: &Reading, faults: u32) -> Option<u32> {
        self.set.limit_of(reading.gauge).count(faults, reading.total)
    }

    /// How far a reading is beyond that bound, or 0.
    pub(crate) fn excess(&self, reading: &Reading, faults: u32) -> u32 {
        let side = self.set.limit_of(reading.gauge).side;
        self.allowed(reading, faults).map_or(0, |allowed| side.excess(reading.value, allowed))
    }

    /// The excursions of a run that ends at `end`, by their start. Only for a limit that allows a recovery are their
    /// ends exact.
    pub(crate) fn excursions(&self, faults: u32, end: Time) -> Vec<Excursion<'_>> {
        let mut all: Vec<Excursion<'_>> = Vec::new();
        let mut open = VecMap::new();
        for reading in &self.readings {
            let key = (reading.gauge, reading.member);
            match (open.get(&key).copied(), self.excess(reading, faults)) {
                (None, 0) => {}
                (None, excess) => {
                    open.insert(key, all.len());
                    let stretch = Stretch { start: reading.at(), end, is_open: true };
                    all.push(Excursion { stretch, steps: vec![(reading, excess)] });
                }
                (Some(index), 0) => {
                    open.remove(&key);
                    all[index].stretch.end = reading.at();
                    all[index].stretch.is_open = false;
                }
                (Some(index), excess) => all[index].steps.push((reading, excess)),
            }
        }
        all
    }

    /// When the last of the current excursions reaches its `for`.
    pub(crate) fn deadline(&self, faults: u32) -> Option<Time> {
        let current = self.latest.iter().chain(self.lapsed.values());
        current.filter_map(|index| self.deadline_of(&self.readings[*index], faults)).max()
    }

    fn deadline_of(&self, latest: &Reading, faults: u32) -> Option<Time> {
        let grace = self.set.limit_of(latest.gauge).grace?;
        let history = successors(Some(latest), |reading| Some(&self.readings[reading.previous?]));
        let first = history.take_while(|reading| self.excess(reading, faults) > 0).last()?;
        Some(first.at() + grace)
    }
}

/// The nodes and pods whose state the fact may have changed.
fn touched_members(fact: Fact, disturbed: &[PodId], view: View<'_>) -> Vec<Member> {
    if let Fact::Restored { .. } = fact {
        return Member::all(view);
    }
    Member::changed_by(&fact).into_iter().chain(disturbed.iter().copied().map(Member::Pod)).collect_vec()
}

fn read(set: &LimitSet, gauge: usize, view: View<'_>) -> Reading {
    let limit = set.limit_of(gauge);
    let subject = set.gauges[gauge].subject;
    let spread = subject.target.workload().filter(|_| limit.measure == Measure::PodsPerNode);
    let (value, total) = match limit.lapse {
        Some(lapse) => (lapse.value(false), 1),
        None if limit.is_relative() => (view.read(limit.measure, subject), view.total(limit.measure, subject)),
        None => (view.read(limit.measure, subject), 0),
    };
    Reading {
        gauge,
        value,
        total,
        member: None,
        cause: None,
        host: spread.and_then(|app| view.fullest_node(app)).map(|(node, _)| node),
        previous: None,
    }
}
