//! Records what a condition reads. That finds unknown names, explains a violation, and directs a proof's faults.

use super::directory::{Directory, UnknownName};
use super::limit::LimitSet;
use super::measure::{Measure, Subject};
use crate::base::words::listed;
use crate::base::{Collect, VecSet};
use crate::world::ids::AppId;

/// The most values that the message of a violation quotes. The last ones decide a condition that stops early.
const MAX_QUOTED_VALUES: usize = 4;

/// What the invariants of a scenario depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watch {
    workloads: VecSet<AppId>,
    /// Whether they depend on every workload.
    pub(crate) has_all_workloads: bool,
    /// Whether a condition iterates over pods or nodes, so that no two of them are alike.
    pub(crate) iterates: bool,
}

impl Watch {
    pub(crate) fn contains(&self, app: AppId) -> bool {
        self.has_all_workloads || self.workloads.contains(&app)
    }

    pub(super) fn add(&mut self, app: AppId) {
        self.workloads.insert(app);
    }

    pub(crate) fn add_limits(&mut self, set: &LimitSet) {
        for gauge in &set.gauges {
            self.add_measure(set.limits[gauge.limit].measure, gauge.subject);
        }
    }

    pub(super) fn add_measure(&mut self, measure: Measure, subject: Subject) {
        match subject.target.workload() {
            Some(app) => self.add(app),
            None => self.has_all_workloads |= measure == Measure::PodMoves,
        }
    }
}

/// A value that a condition has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    Measure(Measure, Subject, u32),
    /// Another figure of the cluster, by the name of its accessor.
    Figure(&'static str, i64),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Lookups {
    /// Those of the current evaluation.
    pub(super) values: Vec<Lookup>,
    /// The names in the current evaluation for which an accessor returned `None`.
    pub(super) absent: Vec<String>,
    pub(super) error: Option<UnknownName>,
    pub(super) watch: Watch,
}

impl Lookups {
    /// The values as a clause. Empty if there are none.
    pub(super) fn describe(&self, directory: &Directory) -> String {
        let describe = |lookup: &Lookup| match *lookup {
            Lookup::Measure(measure, subject, value) => {
                format!("{} had {}", directory.title(subject.target), directory.phrase(measure, subject, value))
            }
            Lookup::Figure(name, value) => format!("{name}() was {value}"),
        };
        let first = self.values.len().saturating_sub(MAX_QUOTED_VALUES);
        let mut clauses = self.values[first..].iter().map(describe).collect_vec();
        clauses.dedup();
        listed(&clauses)
    }
}
