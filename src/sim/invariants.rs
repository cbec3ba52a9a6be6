//! Follows and judges the invariants that a user states.

use super::result::invariants::{Breach, Claim, Extreme, Margin, Series, Standing, Stated};
use super::result::outcome::Reason;
use crate::base::words::clock;
use crate::base::{Collect, Time, VecMap, VecSet};
use crate::observe::figures::RunStatistics;
use crate::observe::own::{
    ClusterState, InvariantFailure, InvariantMonitor, LimitMonitor, Reading, Side, Target, View, When,
};
use crate::observe::trace::Trace;
use crate::observe::{ObservedEvent, tell};
use crate::scenario::Scenario;
use crate::world::cluster::World;
use crate::world::fact::Fact;

/// The monitors of a run whose scenario states invariants.
#[derive(Clone, Debug)]
pub(super) struct Monitors {
    limits: LimitMonitor,
    conditions: InvariantMonitor,
    /// Whether an invariant is about the end of the run.
    pub(super) awaits_end: bool,
}

pub(super) fn view<'a>(world: &'a World, statistics: &'a RunStatistics) -> View<'a> {
    View { statistics, store: world.store(), spec: world.spec(), instances: world.cloud().instances(), pending: &[] }
}

impl Monitors {
    /// Starts with the state before the upgrade.
    pub(super) fn new(scenario: &Scenario, world: &World, statistics: &RunStatistics, trace: bool) -> Monitors {
        let conditions = scenario.own.invariants();
        let mut monitors = Monitors {
            limits: LimitMonitor::new(scenario.limit_set(), view(world, statistics), trace),
            conditions: InvariantMonitor::new(conditions),
            awaits_end: scenario.invariants.limits.iter().any(|limit| limit.is_at_end)
                || conditions.iter().any(|condition| condition.when == When::AtEnd),
        };
        monitors.evaluate(None, false, world, view(world, statistics));
        monitors
    }

    #[inline(never)]
    pub(super) fn observe(
        &mut self,
        event: &ObservedEvent,
        pending: &[Fact],
        world: &World,
        statistics: &RunStatistics,
    ) {
        let view = View { pending, ..view(world, statistics) };
        self.limits.observe(event, view);
        if !self.conditions.is_empty() {
            self.evaluate(Some(*event), false, world, view);
        }
    }

    pub(super) fn observe_end(&mut self, world: &World, statistics: &RunStatistics) {
        self.evaluate(None, true, world, view(world, statistics));
    }

    fn evaluate(&mut self, cause: Option<ObservedEvent>, is_end: bool, world: &World, view: View<'_>) {
        let leader = world.etcd().leader().and_then(|(member, _)| world.etcd_host(member));
        let state = ClusterState::of_run(world.now(), view, &self.limits.set().directory, leader);
        self.conditions.evaluate(&state, cause.map_or(u64::MAX, |cause| cause.event), cause, is_end);
    }

    /// Why a condition could not be evaluated.
    pub(super) fn error(&self) -> Option<&str> {
        self.conditions.error.as_deref()
    }
}

/// Judges the invariants of a run that has ended.
pub(super) struct Judge<'a> {
    pub(super) monitors: &'a Monitors,
    pub(super) scenario: &'a Scenario,
    pub(super) seed: u64,
    pub(super) end: Time,
    /// False if a simulation limit has cut the run short.
    pub(super) has_settled: bool,
}

impl Judge<'_> {
    pub(super) fn stated(&self) -> Stated {
        let mut stated = Stated { watch: self.monitors.conditions.watch().clone(), ..Stated::default() };
        stated.watch.add_limits(self.monitors.limits.set());
        for (limit, worst) in self.monitors.limits.set().limits.iter().zip(self.worst_readings()) {
            stated.margins.insert(&limit.name, &self.margin(worst));
        }
        stated.breaches = self.limit_breaches();
        self.add_conditions(&mut stated);
        stated
    }

    /// One reason for each violated invariant: its first breach that is not accepted.
    pub(super) fn violations(&self, stated: &Stated, trace: Option<&Trace>) -> Vec<Reason> {
        let mut names = VecSet::new();
        let mut reasons = Vec::new();
        for breach in stated.breaches.iter().filter(|it| !it.is_accepted && names.insert(&it.claim.name)) {
            let title = self.monitors.limits.set().directory.title(breach.claim.target);
            let subject = breach.measure.map(|_| format!("{title} had ")).unwrap_or_default();
            let chain = trace.zip(breach.cause).map(|(trace, cause)| tell::causal_chain_to(trace, &cause));
            reasons.push(Reason {
                law: breach.claim.name.clone(),
                at_s: breach.at_s,
                message: subject + &breach.problem,
                cause: chain.unwrap_or_default(),
            });
        }
        reasons
    }

    /// The `sometimes` invariants that this run had to satisfy by itself, and did not.
    pub(super) fn open_questions(&self) -> impl Iterator<Item = Reason> {
        self.monitors.conditions.shown(self.end).filter_map(|(name, failure)| {
            let InvariantFailure::NotExercised(open) = failure else { return None };
            Some(Reason { law: name.to_owned(), at_s: self.end.secs_f64(), message: open.message, cause: Vec::new() })
        })
    }

    pub(super) fn series(&self) -> Vec<Series> {
        let set = self.monitors.limits.set();
        let mut all = VecMap::new();
        for worst in self.worst_readings().into_iter().flatten() {
            let limit = set.limit_of(worst.gauge);
            let Extreme { object, zone, .. } = self.extreme(worst);
            let series = Series {
                name: limit.name.clone(),
                measure: limit.measure,
                subject: object.into_iter().chain(zone).collect_vec().join(" in "),
                side: limit.side,
                is_at_end: limit.is_at_end,
                is_violated: self.excess(worst) > 0,
                steps: Vec::new(),
            };
            all.insert(worst.gauge, series);
        }
        for reading in &self.monitors.limits.readings {
            if let Some(series) = all.get_mut(&reading.gauge) {
                series.steps.push((reading.at().secs_f64(), (reading.value, self.allowed(reading))));
            }
        }
        all.into_values().collect_vec()
    }

    fn allowed(&self, reading: &Reading) -> Option<u32> {
        self.monitors.limits.set().limit_of(reading.gauge).count(self.scenario.injected_faults, reading.total)
    }

    fn excess(&self, reading: &Reading) -> u32 {
        let side = self.monitors.limits.set().limit_of(reading.gauge).side;
        self.allowed(reading).map_or(0, |allowed| side.excess(reading.value, allowed))
    }

    fn time(&self, reading: &Reading) -> Time {
        if self.monitors.limits.set().limit_of(reading.gauge).is_at_end { self.end } else { reading.at() }
    }

    /// For each limit, the first of its worst readings.
    fn worst_readings(&self) -> Vec<Option<&Reading>> {
        let set = self.monitors.limits.set();
        let badness = |reading: &Reading| (self.excess(reading) > 0, set.limit_of(reading.gauge).rank(reading));
        let mut all = vec![None; set.limits.len()];
        for reading in self.monitors.limits.judged(self.has_settled) {
            let worst = &mut all[set.gauges[reading.gauge].limit];
            if worst.is_none_or(|worst| badness(reading) > badness(worst)) {
                *worst = Some(reading);
            }
        }
        all
    }

    fn margin(&self, worst: Option<&Reading>) -> Margin {
        let standing = match worst.map(|worst| self.excess(worst)) {
            None => Standing::Untested,
            Some(0) => Standing::Kept,
            Some(1..) => Standing::Violated,
        };
        let at_ns = worst.map(|worst| self.time(worst).nanos());
        Margin {
            standing,
            extreme: worst.map(|worst| self.extreme(worst)),
            at_ns,
            seed: self.seed,
            ..Margin::default()
        }
    }

    fn extreme(&self, reading: &Reading) -> Extreme {
        let set = self.monitors.limits.set();
        let subject = set.gauges[reading.gauge].subject;
        Extreme {
            rank: set.limit_of(reading.gauge).rank(reading),
            value: reading.value,
            limit: self.allowed(reading),
            object: (subject.target != Target::Cluster).then(|| set.directory.label(subject.target).to_owned()),
            zone: subject.zone.map(|zone| set.directory.zone_name(zone).to_owned()),
        }
    }

    fn limit_breaches(&self) -> Vec<Breach> {
        let mut places = VecMap::new();
        let mut first_and_worst = Vec::new();
        for reading in self.monitors.limits.judged(self.has_settled).filter(|reading| self.excess(reading) > 0) {
            let gauge = self.monitors.limits.set().gauges[reading.gauge];
            let place = *places.entry((gauge.limit, gauge.subject.target)).or_insert(first_and_worst.len());
            match first_and_worst.get_mut(place) {
                None => first_and_worst.push((reading, reading)),
                Some((_, worst)) if self.excess(reading) > self.excess(worst) => *worst = reading,
                Some(_) => {}
            }
        }
        first_and_worst.into_iter().map(|(first, worst)| self.breach(first, worst)).collect_vec()
    }

    fn breach(&self, first: &Reading, worst: &Reading) -> Breach {
        let set = self.monitors.limits.set();
        let limit = set.limit_of(first.gauge);
        let target = set.gauges[first.gauge].subject.target;
        let claim = Claim { name: limit.name.clone(), target, label: set.directory.label(target).to_owned() };
        Breach {
            is_accepted: self.is_accepted(&claim),
            claim,
            measure: Some(limit.measure),
            worst: self.allowed(worst).map(|allowed| [worst.value, allowed]),
            at_s: self.time(first).secs_f64(),
            cause: if limit.is_at_end { self.monitors.limits.last_setback(first.gauge) } else { first.cause },
            problem: self.describe(first, worst),
        }
    }

    /// Such as `2 unavailable pods at 12:43; one-broker-down allows 1`.
    fn describe(&self, first: &Reading, worst: &Reading) -> String {
        let set = self.monitors.limits.set();
        let limit = set.limit_of(first.gauge);
        let value = set.directory.phrase(limit.measure, set.gauges[first.gauge].subject, first.value);
        let time = match first.cause {
            _ if limit.is_at_end => "at the end".to_owned(),
            Some(cause) => format!("at {}", clock(cause.at.secs_f64())),
            None => "before the upgrade".to_owned(),
        };
        let peak = if worst.value == first.value { String::new() } else { format!(", and {} at worst", worst.value) };
        let verb = match limit.side {
            Side::Min => "requires",
            Side::Max => "allows",
        };
        format!("{value} {time}{peak}; {} {verb} {}", limit.name, self.allowed(first).unwrap_or_default())
    }

    fn is_accepted(&self, claim: &Claim) -> bool {
        let list = &self.scenario.accept_list;
        list.covers_invariant(&claim.name) || list.covers_invariant(&claim.key())
    }

    fn add_conditions(&self, stated: &mut Stated) {
        for tracked in &self.monitors.conditions.tracked {
            let name = tracked.invariant.name();
            let mut at = tracked.settled.map(|settled| settled.at);
            let standing = match (tracked.invariant.when, tracked.failure(self.end)) {
                (When::Sometimes | When::InSomeRun, _) if at.is_none() => Standing::Unreached,
                (When::AtEnd, _) | (When::Eventually, Some(_)) if !self.has_settled => Standing::Untested,
                (_, None | Some(InvariantFailure::NotExercised(_))) => Standing::Kept,
                (_, Some(InvariantFailure::Broken(violation))) => {
                    at = Some(violation.first.at);
                    let claim = Claim { name: name.to_owned(), target: Target::Cluster, label: String::new() };
                    stated.breaches.push(Breach {
                        is_accepted: self.is_accepted(&claim),
                        claim,
                        measure: None,
                        worst: None,
                        at_s: violation.first.at.secs_f64(),
                        cause: tracked.cause,
                        problem: violation.message,
                    });
                    Standing::Violated
                }
            };
            let absent = tracked.absent.clone();
            let margin = Margin { standing, at_ns: at.map(Time::nanos), seed: self.seed, absent, ..Margin::default() };
            stated.margins.insert(name, &margin);
        }
    }
}
