//! What it takes for a run to show some harm.

use crate::base::Span;
use crate::base::words::{counted, format_count, format_duration};
use crate::scenario::stress::Stress;

/// The runs of a search that reach some harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// Only runs with forced conditions do. Their number is the search's choice, and no probability.
    Forced {
        conditions: Stress,
        /// How long the workload's pods take to start, if it is they that start slowly.
        start_up: Option<Span>,
    },
    /// `hits` of the `runs` without a forced condition do.
    Chance {
        hits: u64,
        runs: u64,
        /// The least downtime of those hits.
        least: Span,
    },
}

impl Trigger {
    /// Such as `if replicas share a node`, or `in 3 of 40 runs`.
    pub(crate) fn phrase(self) -> String {
        match self {
            Trigger::Forced { conditions, start_up } => conditions.phrase_with(start_up).unwrap_or_default(),
            Trigger::Chance { hits, runs, .. } => format!("in {} of {}", format_count(hits), counted(runs, "run")),
        }
    }

    /// The number of hits among the runs without a forced condition.
    pub(crate) const fn hits(self) -> u64 {
        match self {
            Trigger::Forced { .. } => 0,
            Trigger::Chance { hits, .. } => hits,
        }
    }

    /// Whether every run without a forced condition is a hit.
    pub(crate) const fn is_certain(self) -> bool {
        match self {
            Trigger::Forced { .. } => false,
            Trigger::Chance { hits, runs, .. } => hits >= runs,
        }
    }

    /// Words the worst downtime, of which this is the reason.
    pub(crate) fn explain(self, worst: &str) -> String {
        let Trigger::Chance { hits, runs, least } = self else { return format!("{worst}, {}", self.phrase()) };
        let least = format_duration(least.as_secs_f64());
        if least == worst {
            return format!("{worst}, {}", self.phrase());
        }
        format!("{worst}; {} of {} had {least} or more", format_count(hits), counted(runs, "run"))
    }
}
