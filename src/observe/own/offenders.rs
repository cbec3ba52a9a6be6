//! The nodes or pods for which the condition of `for_each_node` or `for_each_pod` has been false.

use super::members::Member;
use super::stretch::Stretch;
use crate::base::{Time, VecMap, VecSet};
use crate::observe::ObservedEvent;
use crate::observe::occurrence::Occurrence;
use crate::world::ids::AppId;

/// The moment at which a condition became false.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    pub(crate) first: Occurrence,
    /// The trace event that made it false, or that began the state whose age did.
    pub(crate) cause: Option<ObservedEvent>,
    /// What the condition read, as a clause.
    pub(super) values: String,
    /// The workloads whose Ready or serving pods it counted.
    pub(crate) counted: Vec<AppId>,
}

/// A stretch in which the condition was false for one node or pod.
#[derive(Clone, Debug)]
pub(crate) struct Offense {
    pub(super) member: Member,
    pub(crate) name: String,
    pub(super) evidence: Evidence,
    /// `None` while it goes on.
    ended: Option<Time>,
}

impl Offense {
    pub(super) const fn new(member: Member, name: String, evidence: Evidence) -> Offense {
        Offense { member, name, evidence, ended: None }
    }

    /// The stretch in a run that ends at `end`.
    pub(crate) fn stretch(&self, end: Time) -> Stretch {
        Stretch { start: self.evidence.first.at, end: self.ended.unwrap_or(end), is_open: self.ended.is_none() }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Offenders {
    open: VecMap<Member, Offense>,
    /// The first of the longest offenses that have ended.
    record: Option<Offense>,
    all: VecSet<Member>,
}

impl Offenders {
    pub(super) fn is_open(&self, member: Member) -> bool {
        self.open.contains_key(&member)
    }

    pub(super) fn begin(&mut self, offense: Offense) {
        self.all.insert(offense.member);
        self.open.insert(offense.member, offense);
    }

    /// Ends the offenses of all members but the `failing` ones.
    pub(super) fn end_others(&mut self, failing: &[Member], now: Time) {
        let record = &mut self.record;
        self.open.retain(|member, offense| {
            if failing.contains(member) {
                return true;
            }
            offense.ended = Some(now);
            if record.as_ref().is_none_or(|record| offense.stretch(now).outlasts(record.stretch(now))) {
                *record = Some(offense.clone());
            }
            false
        });
    }

    /// The number of nodes or pods that have offended.
    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// The longest offense of a run that ends at `end`.
    pub(crate) fn worst(&self, end: Time) -> Option<&Offense> {
        let offenses = self.record.iter().chain(self.open.values());
        offenses.reduce(|worst, next| if next.stretch(end).outlasts(worst.stretch(end)) { next } else { worst })
    }
}
