//! Sets of time intervals.

use crate::base::{DynSort, Span, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::sim) struct Period {
    pub(in crate::sim) from: Time,
    pub(in crate::sim) to: Time,
}

/// Disjoint periods, in order of time. None is empty.
#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct Periods(Vec<Period>);

impl Periods {
    pub(in crate::sim) fn union(mut periods: Vec<Period>) -> Periods {
        periods.dyn_sort();
        let mut union = Periods::default();
        for period in periods {
            union.push(period);
        }
        union
    }

    /// Adds a period that starts no earlier than any other.
    pub(in crate::sim) fn push(&mut self, period: Period) {
        if let Some(last) = self.0.last_mut().filter(|last| last.to >= period.from) {
            last.to = last.to.max(period.to);
        } else if period.from < period.to {
            self.0.push(period);
        }
    }

    pub(in crate::sim) fn as_slice(&self) -> &[Period] {
        &self.0
    }

    pub(in crate::sim) fn total(&self) -> Span {
        self.0.iter().map(|period| period.to.since(period.from)).sum()
    }

    pub(in crate::sim) fn overlapping(&self, period: Period) -> &[Period] {
        let later = &self.0[self.0.partition_point(|own| own.to <= period.from)..];
        &later[..later.partition_point(|own| own.from < period.to)]
    }

    pub(in crate::sim) fn with(&self, more: &[Period]) -> Periods {
        Periods::union([&self.0, more].concat())
    }

    pub(in crate::sim) fn without(&self, other: &Periods) -> Periods {
        let mut rest = Periods::default();
        for period in &self.0 {
            let mut from = period.from;
            for hole in other.overlapping(*period) {
                rest.push(Period { from, to: hole.from });
                from = hole.to;
            }
            rest.push(Period { from, to: period.to });
        }
        rest
    }

    pub(in crate::sim) fn within(&self, other: &Periods) -> Periods {
        self.without(&self.without(other))
    }

    pub(in crate::sim) fn gaps(&self) -> impl Iterator<Item = Period> {
        self.0.windows(2).map(|pair| Period { from: pair[0].to, to: pair[1].from })
    }
}
