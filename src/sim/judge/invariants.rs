//! Judges the invariants that a user states, once a run has ended. An *excursion* is a period in which a measure is
//! beyond its limit, a *breach* is a violation by one object, and a *margin* is the worst result of one invariant.

use crate::base::words::{clock, format_duration};
use crate::base::{Collect, Span, Time, VecMap, VecSet};
use crate::observe::ObservedEvent;
use crate::observe::causes::text;
use crate::observe::own::blind_spots::BlindSpot;
use crate::observe::own::condition::When;
use crate::observe::own::limit::{Limit, Side};
use crate::observe::own::measure::Target;
use crate::observe::own::readings::{Excursion, Reading};
use crate::observe::own::stretch::Stretch;
use crate::observe::own::tracked::{InvariantFailure, Tracked};
use crate::observe::own::view::{View, affected_node, changed_pod};
use crate::observe::trace::Trace;
use crate::scenario::loading::load::Scenario;
use crate::sim::parts::monitors::Monitors;
use crate::sim::result::invariants::{Breach, Claim, Extreme, Longest, Margin, Series, Standing, Stated};
use crate::sim::result::outcome::{LIMIT, Reason};
use crate::world::cluster::World;
use crate::world::ids::NodeId;
use crate::world::messages::fact::Fact;

pub(in crate::sim) struct Judge<'a> {
    pub(in crate::sim) monitors: &'a Monitors,
    pub(in crate::sim) scenario: &'a Scenario,
    pub(in crate::sim) world: &'a World,
    pub(in crate::sim) view: View<'a>,
    pub(in crate::sim) seed: u64,
    pub(in crate::sim) end: Time,
    /// False if a simulation limit has cut the run short.
    pub(in crate::sim) has_settled: bool,
}

/// The excursions by which one object violates a limit.
struct Violation<'a> {
    first: &'a Excursion<'a>,
    at: Time,
    worst: &'a Reading,
    longest: Span,
}

impl Judge<'_> {
    pub(in crate::sim) fn stated(&self) -> Stated {
        let set = self.monitors.limits.set();
        let excursions = self.excursions();
        let mut stated = Stated { watch: self.monitors.conditions.watch().clone(), ..Stated::default() };
        stated.watch.add_limits(set);
        for (index, (limit, mut margin)) in set.limits.iter().zip(self.margins(&excursions)).enumerate() {
            let gauges = set.gauges.iter().filter(|gauge| gauge.limit == index);
            let reads = gauges.map(|gauge| (limit.measure, gauge.subject)).collect_vec();
            margin.blind_spot = self.monitors.blind_spot(&reads, limit.is_at_end, self.view);
            stated.margins.insert(&limit.name, &margin);
        }
        stated.breaches = self.limit_breaches(&excursions);
        for tracked in &self.monitors.conditions.tracked {
            self.add_condition(tracked, &mut stated);
        }
        stated
    }

    /// One reason for each violated invariant: its first breach that is not accepted.
    pub(in crate::sim) fn violations(&self, stated: &Stated, trace: Option<&Trace>) -> Vec<Reason> {
        let mut names = VecSet::new();
        let mut reasons = Vec::new();
        for breach in stated.breaches.iter().filter(|it| !it.is_accepted && names.insert(&it.claim.name)) {
            let title = self.monitors.limits.set().directory.title(breach.claim.target);
            let subject = breach.measure.map(|_| format!("{title} had ")).unwrap_or_default();
            let chain = trace.zip(breach.cause).map(|(trace, cause)| text::causal_chain_to(trace, &cause));
            reasons.push(Reason {
                invariant: breach.claim.name.clone(),
                at_s: breach.at_s,
                message: subject + &breach.problem,
                cause: chain.unwrap_or_default(),
            });
        }
        reasons
    }

    /// The `sometimes` invariants that this run had to satisfy by itself, and did not.
    pub(in crate::sim) fn open_questions(&self) -> impl Iterator<Item = Reason> {
        self.monitors.conditions.shown(self.end).filter_map(|(name, failure)| {
            let InvariantFailure::NotExercised(open) = failure else { return None };
            Some(Reason {
                invariant: name.to_owned(),
                at_s: self.end.secs_f64(),
                message: open.message,
                cause: Vec::new(),
            })
        })
    }

    /// Names an invariant that had neither recovered nor run out of time when a simulation limit ended the run.
    pub(in crate::sim) fn unfinished_stretch(&self, stated: &Stated) -> Option<Reason> {
        let (name, _) = stated.margins.0.iter().find(|(_, margin)| margin.is_cut_short)?;
        let is_out_of_time = self.end >= Time::ZERO + self.scenario.spec.horizon;
        let key = if is_out_of_time { "limits.horizon" } else { "limits.events" };
        let message =
            format!("the run ended before invariant `{name}` had recovered or used up its time; raise `{key}`");
        Some(Reason { invariant: LIMIT.to_owned(), at_s: self.end.secs_f64(), message, cause: Vec::new() })
    }

    pub(in crate::sim) fn series(&self) -> Vec<Series> {
        let excursions = self.excursions();
        let mut all = VecMap::new();
        for (worst, longest) in self.worst_readings().into_iter().zip(self.longest_excursions(&excursions)) {
            let Some(shown) = longest.map(Excursion::first).or(worst) else { continue };
            let limit = self.limit(shown);
            let Extreme { object, zone, .. } = self.extreme(shown);
            let series = Series {
                name: limit.name.clone(),
                measure: limit.measure,
                subject: object.into_iter().chain(zone).collect_vec().join(" in "),
                side: limit.side,
                is_at_end: limit.is_at_end,
                grace: limit.grace,
                violations: Vec::new(),
                steps: Vec::new(),
            };
            all.insert(shown.gauge, (shown.member, series));
        }
        for reading in &self.monitors.limits.readings {
            if let Some((member, series)) = all.get_mut(&reading.gauge)
                && (reading.member.is_none() || reading.member == *member)
            {
                series.steps.push((reading.at().secs_f64(), (reading.value, self.allowed(reading))));
            }
        }
        for excursion in &excursions {
            if let Some((member, series)) = all.get_mut(&excursion.first().gauge)
                && excursion.first().member == *member
                && let Some(at) = self.violated_at(excursion)
            {
                let start = if series.is_at_end { excursion.stretch.start } else { at };
                series.violations.push((start.secs_f64(), excursion.stretch.end.secs_f64()));
            }
        }
        all.into_values().map(|(_, series)| series).collect_vec()
    }

    fn limit(&self, reading: &Reading) -> &Limit {
        self.monitors.limits.set().limit_of(reading.gauge)
    }

    fn allowed(&self, reading: &Reading) -> Option<u32> {
        self.monitors.limits.allowed(reading, self.scenario.criteria.injected_faults)
    }

    fn excess(&self, reading: &Reading) -> u32 {
        self.monitors.limits.excess(reading, self.scenario.criteria.injected_faults)
    }

    fn rank(&self, reading: &Reading) -> i64 {
        self.limit(reading).rank(reading.value, reading.total)
    }

    fn excursions(&self) -> Vec<Excursion<'_>> {
        self.monitors.limits.excursions(self.scenario.criteria.injected_faults, self.end)
    }

    /// When an excursion violates its limit, if it does.
    fn violated_at(&self, excursion: &Excursion<'_>) -> Option<Time> {
        let limit = self.limit(excursion.first());
        match limit.grace {
            Some(grace) => excursion.stretch.overdue_at(grace),
            None if limit.is_at_end => (excursion.stretch.is_open && self.has_settled).then_some(self.end),
            None => Some(excursion.stretch.start),
        }
    }

    /// For each limit, the first of its worst readings.
    fn worst_readings(&self) -> Vec<Option<&Reading>> {
        let set = self.monitors.limits.set();
        let badness = |reading: &Reading| (self.excess(reading) > 0, self.rank(reading));
        let mut all = vec![None; set.limits.len()];
        for reading in self.monitors.limits.judged(self.has_settled) {
            let worst = &mut all[set.gauges[reading.gauge].limit];
            if worst.is_none_or(|worst| badness(reading) > badness(worst)) {
                *worst = Some(reading);
            }
        }
        all
    }

    /// For each limit with `for`, the first of its longest excursions.
    fn longest_excursions<'e>(&self, excursions: &'e [Excursion<'e>]) -> Vec<Option<&'e Excursion<'e>>> {
        let set = self.monitors.limits.set();
        let mut all: Vec<Option<&Excursion<'_>>> = vec![None; set.limits.len()];
        for excursion in excursions.iter().filter(|it| self.limit(it.first()).grace.is_some()) {
            let longest = &mut all[set.gauges[excursion.first().gauge].limit];
            if longest.is_none_or(|longest| excursion.stretch.outlasts(longest.stretch)) {
                *longest = Some(excursion);
            }
        }
        all
    }

    fn margins(&self, excursions: &[Excursion<'_>]) -> Vec<Margin> {
        let set = self.monitors.limits.set();
        let mut margins = self.worst_readings().into_iter().map(|worst| self.margin(worst)).collect_vec();
        let mut stretches = vec![Vec::new(); set.limits.len()];
        for excursion in excursions {
            stretches[set.gauges[excursion.first().gauge].limit].push(excursion.stretch);
        }
        for (index, excursion) in self.longest_excursions(excursions).into_iter().enumerate() {
            let Some(grace) = set.limits[index].grace else { continue };
            let peak = excursion.map(|excursion| self.extreme(excursion.peak()));
            judge_stretches(&mut margins[index], &stretches[index], grace, peak);
        }
        margins
    }

    fn margin(&self, worst: Option<&Reading>) -> Margin {
        let Some(worst) = worst else { return Margin { seed: self.seed, ..Margin::default() } };
        let at = if self.limit(worst).is_at_end { self.end } else { worst.at() };
        Margin {
            standing: if self.excess(worst) > 0 { Standing::Violated } else { Standing::Kept },
            extreme: Some(self.extreme(worst)),
            at_ns: Some(at.nanos()),
            seed: self.seed,
            ..Margin::default()
        }
    }

    fn extreme(&self, reading: &Reading) -> Extreme {
        let set = self.monitors.limits.set();
        let subject = set.gauges[reading.gauge].subject;
        let target = (subject.target != Target::Cluster).then(|| set.directory.label(subject.target).to_owned());
        Extreme {
            rank: self.rank(reading),
            value: reading.value,
            limit: self.allowed(reading),
            object: reading.member.map(|member| member.name(self.view)).or(target),
            zone: subject.zone.map(|zone| set.directory.zone_name(zone).to_owned()),
        }
    }

    fn limit_breaches(&self, excursions: &[Excursion<'_>]) -> Vec<Breach> {
        let mut indices = VecMap::new();
        let mut all: Vec<Violation<'_>> = Vec::new();
        for found in excursions.iter().filter_map(|excursion| self.violation(excursion)) {
            let gauge = self.monitors.limits.set().gauges[found.worst.gauge];
            let index = *indices.entry((gauge.limit, gauge.subject.target)).or_insert(all.len());
            let Some(known) = all.get_mut(index) else {
                all.push(found);
                continue;
            };
            // Of several nodes or pods, the finding names the one with the longest stretch.
            if found.worst.member.is_some() && found.longest > known.longest {
                *known = found;
                continue;
            }
            known.longest = known.longest.max(found.longest);
            if self.excess(found.worst) > self.excess(known.worst) {
                known.worst = found.worst;
            }
        }
        all.iter().map(|violation| self.breach(violation)).collect_vec()
    }

    fn violation<'e>(&self, excursion: &'e Excursion<'e>) -> Option<Violation<'e>> {
        let at = self.violated_at(excursion)?;
        let limit = self.limit(excursion.first());
        let worst = match limit.grace {
            Some(grace) => excursion.sustained(grace)?,
            None if limit.is_at_end => excursion.reading_at(at),
            None => excursion.peak(),
        };
        Some(Violation { first: excursion, at, worst, longest: excursion.stretch.length() })
    }

    fn breach(&self, violation: &Violation<'_>) -> Breach {
        let set = self.monitors.limits.set();
        let Violation { first, at, worst, longest } = *violation;
        let limit = self.limit(worst);
        let target = set.gauges[worst.gauge].subject.target;
        let claim = Claim { name: limit.name.clone(), target, label: set.directory.label(target).to_owned() };
        let culprit = if limit.allows_recovery() { first.culprit(at) } else { first.first() };
        let is_count = limit.measure.counts_available_pods() && limit.lapse.is_none();
        Breach {
            is_accepted: self.is_accepted(&claim),
            claim,
            measure: Some(limit.measure),
            worst: self.allowed(worst).map(|allowed| [worst.value, allowed]),
            longest: limit.grace.map(|_| longest),
            at_s: at.secs_f64(),
            cause: culprit.cause,
            node: self.origin(culprit.cause),
            problem: self.describe(violation),
            counted: target.workload().filter(|_| is_count).into_iter().collect_vec(),
            circumstances: None,
        }
    }

    /// Such as `2 unavailable pods at 12:43; one-broker-down allows 1`.
    fn describe(&self, violation: &Violation<'_>) -> String {
        let set = self.monitors.limits.set();
        let Violation { first, at, worst, .. } = *violation;
        let limit = self.limit(worst);
        let reading = if limit.allows_recovery() { first.reading_at(at) } else { first.first() };
        if let Some(text) = self.describe_lapse(first) {
            return text;
        }
        let value = set.directory.phrase(limit.measure, set.gauges[reading.gauge].subject, reading.value);
        let host = reading.host.map(|node| format!(" ({})", self.label(node))).unwrap_or_default();
        let name = &limit.name;
        let allowed = self.allowed(reading).unwrap_or_default();
        let now = clock(at.secs_f64());
        if let Some(grace) = limit.grace {
            let beyond = limit.side.beyond();
            let grace = format_duration(grace.as_secs_f64());
            return format!(
                "{value}{host} at {now}; {name} allows {beyond} {allowed} for {grace}, but that lasted {}",
                first.stretch.describe()
            );
        }
        let time = match reading.cause {
            _ if limit.is_at_end => "at the end".to_owned(),
            Some(_) => format!("at {now}"),
            None => "before the upgrade".to_owned(),
        };
        let peak = if worst.value == reading.value { String::new() } else { format!(", and {} at worst", worst.value) };
        let verb = match limit.side {
            Side::Min => "requires",
            Side::Max => "allows",
        };
        format!("{value}{host} {time}{peak}; {name} {verb} {allowed}")
    }

    /// Such as `node workers-1 cordoned for 40 min from 13:56; short-cordons allows 12 min`. `None` unless the limit
    /// applies to each node or pod.
    fn describe_lapse(&self, excursion: &Excursion<'_>) -> Option<String> {
        let limit = self.limit(excursion.first());
        let lapse = limit.lapse?;
        let object = format!("{} {}", lapse.kind.noun(), excursion.first().member?.name(self.view));
        let rule = match limit.grace {
            Some(grace) => format!("allows {}", format_duration(grace.as_secs_f64())),
            None => "forbids that".to_owned(),
        };
        Some(format!("{object} {} {}; {} {rule}", lapse.status.phrase(), excursion.stretch.describe(), limit.name))
    }

    /// The name of the node that an event changed, or on which it took a pod away.
    fn origin(&self, cause: Option<ObservedEvent>) -> Option<String> {
        let fact = cause?.fact;
        let is_loss =
            matches!(fact, Fact::PodReady { ready: false, .. } | Fact::PodDeleting { .. } | Fact::PodGone { .. });
        let lost = changed_pod(&fact).filter(|_| is_loss);
        let host = lost.and_then(|pod| self.world.store().pods().now(pod).node);
        affected_node(&fact).or(host).map(|node| self.label(node).to_owned())
    }

    fn label(&self, node: NodeId) -> &str {
        &self.world.cloud().instances()[node].label
    }

    fn is_accepted(&self, claim: &Claim) -> bool {
        let list = &self.scenario.criteria.accept_list;
        list.covers_invariant(&claim.name) || list.covers_invariant(&claim.key())
    }

    fn add_condition(&self, tracked: &Tracked, stated: &mut Stated) {
        let name = tracked.invariant.name();
        let offense = tracked.offenders.worst(self.end);
        let stretches = tracked.stretches(self.end).chain(offense.map(|it| it.stretch(self.end))).collect_vec();
        let evidence = tracked.evidence(self.end);
        let cause = evidence.and_then(|evidence| evidence.cause);
        let mut at = tracked.settled.map(|settled| settled.at);
        let standing = match (tracked.invariant.when, tracked.failure(self.end)) {
            (When::InSomeRun, _) if at.is_none() && self.scenario.own.defers(name) => Standing::Untested,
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
                    longest: stretches.iter().map(|stretch| stretch.length()).max(),
                    at_s: violation.first.at.secs_f64(),
                    cause,
                    node: self.origin(cause),
                    problem: violation.message,
                    counted: evidence.map(|evidence| evidence.counted.clone()).unwrap_or_default(),
                    circumstances: None,
                });
                Standing::Violated
            }
        };
        let mut margin = Margin { standing, at_ns: at.map(Time::nanos), seed: self.seed, ..Margin::default() };
        let reads = tracked.fallible.iter().copied().collect_vec();
        margin.blind_spot = self.monitors.blind_spot(&reads, tracked.invariant.when == When::AtEnd, self.view);
        if tracked.reads_losses && self.view.spec.groups.is_empty() {
            margin.blind_spot = Some(BlindSpot::Requests);
        }
        if let Some(offense) = offense {
            margin.offender = Some(offense.name.clone());
            margin.longest = Some(Longest { nanos: offense.stretch(self.end).length().as_nanos(), peak: None });
        }
        if let Some(grace) = tracked.invariant.grace() {
            judge_stretches(&mut margin, &stretches, grace, None);
        }
        stated.margins.insert(name, &margin);
    }
}

/// Judges an invariant with a duration, and updates its `margin`. `peak` is the worst reading of the longest stretch.
fn judge_stretches(margin: &mut Margin, stretches: &[Stretch], grace: Span, peak: Option<Extreme>) {
    let overdue = stretches.iter().find_map(|stretch| stretch.overdue_at(grace));
    let longest = stretches.iter().copied().reduce(|longest, next| if next.outlasts(longest) { next } else { longest });
    margin.standing = if overdue.is_some() { Standing::Violated } else { Standing::Kept };
    margin.at_ns = overdue.or(longest.map(|stretch| stretch.start)).map(Time::nanos);
    margin.longest = Some(Longest { nanos: longest.map_or(0, |stretch| stretch.length().as_nanos()), peak });
    margin.is_cut_short = stretches.iter().any(|stretch| stretch.is_undecided(grace));
}
