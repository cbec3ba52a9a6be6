//! The moments at which a fault can matter: the start, middle and end of each phase of each step of the fault-free
//! run, and just before and after each change of a leader and of an endpoint.

use std::collections::BTreeMap;

use crate::base::{Span, Time};
use crate::observe::trace::Trace;
use crate::sim::Outcome;
use crate::world::ids::PodId;
use crate::world::messages::fact::Fact;

/// How long before and after a change a fault strikes.
pub(super) const BESIDE: Span = Span::millis(1);
/// A phase that is shorter has neither a middle nor an end worth telling from its start.
const SHORT: Span = Span::millis(100);

/// What changes right beside a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Beside {
    /// An etcd member leads anew.
    pub leader: bool,
    /// A controller manager or a scheduler takes its lease.
    pub lease: bool,
    /// Pods whose endpoints change.
    pub pods: Vec<PodId>,
    /// The moment is after the change, not before it.
    pub after: bool,
}

/// The moments of a fault-free run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Instants {
    /// For each phase of each step, in order of their start: how long after its start faults strike.
    pub offsets: Vec<Vec<Span>>,
    /// Moments beside changes, in order.
    pub changes: Vec<Time>,
    /// What changes beside each of them.
    pub beside: Vec<Beside>,
    /// The plan's first and last phase: from, to.
    pub during: (Time, Time),
}

impl Instants {
    /// Of the fault-free run.
    pub fn of(outcome: &Outcome, trace: &Trace) -> Instants {
        let nanos = |seconds: f64| (seconds * 1e9).round() as u64;
        let steps = &outcome.upgrade.steps;
        let offsets = steps.iter().map(|step| match step.end_s {
            Some(end) => within(Span::nanos(nanos(end).saturating_sub(nanos(step.start_s)))),
            None => vec![Span::ZERO],
        });
        let from = steps.first().map_or(0, |step| nanos(step.start_s));
        let ends = steps.iter().map(|step| nanos(step.end_s.unwrap_or(step.start_s)));
        let to = ends.max().unwrap_or(from).max(from);
        let during = (Time::from_nanos(from), Time::from_nanos(to));
        let (changes, beside) = changes(trace, during).into_iter().unzip();
        Instants { offsets: offsets.collect(), changes, beside, during }
    }

    /// How many there are.
    pub fn count(&self) -> u64 {
        self.offsets.iter().map(|of| of.len() as u64).sum::<u64>() + self.changes.len() as u64
    }
}

/// Start, middle and end of a phase of this length, in whole milliseconds.
fn within(length: Span) -> Vec<Span> {
    if length < SHORT {
        return vec![Span::ZERO];
    }
    let millis = length.as_nanos() / 1_000_000;
    vec![Span::ZERO, Span::millis(millis / 2), Span::millis(millis.saturating_sub(1))]
}

fn changes(trace: &Trace, during: (Time, Time)) -> BTreeMap<Time, Beside> {
    let millis = |at: Time| Time::from_nanos(at.nanos() / 1_000_000 * 1_000_000);
    let beside = |at: Time| {
        let at = millis(at);
        [at.since(Time::ZERO + BESIDE), at.since(Time::ZERO) + BESIDE].map(|span| Time::ZERO + span)
    };
    let mut all: BTreeMap<Time, Beside> = BTreeMap::new();
    for record in trace.records.iter().filter(|record| (during.0..=during.1).contains(&record.at)) {
        let (leader, lease, pod) = match record.fact {
            Fact::MemberLeads { .. } => (true, false, None),
            Fact::LeaseTaken { .. } => (false, true, None),
            Fact::EndpointSet { pod, .. } => (false, false, Some(pod)),
            _ => continue,
        };
        for (after, at) in [false, true].into_iter().zip(beside(record.at)) {
            let known = all.entry(at).or_default();
            known.leader |= leader;
            known.lease |= lease;
            known.after |= after;
            known.pods.extend(pod);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_phase_has_three_moments_and_a_short_one_only_its_start() {
        assert_eq!(within(Span::secs(10)), [Span::ZERO, Span::secs(5), Span::millis(9_999)]);
        assert_eq!(within(Span::millis(20)), [Span::ZERO]);
    }
}
