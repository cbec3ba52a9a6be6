//! Worst first: who waits for the first refutation is shown the kinds of faults that refute most, over the whole plan, before
//! any other.
//!
//! Sorts of moments differ far less than kinds do (3 to 9 % of their runs refute), so they keep their order, in which one
//! run without a fault serves all.

use crate::fault::FaultEntry;
use crate::fault::catalog::WORST;

/// The kinds of one pass over the plan's moments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Round {
    All,
    Worst,
    Others,
}

impl Round {
    /// Those of a search; together they have every kind once.
    pub(super) const fn of(fail_fast: bool) -> &'static [Round] {
        if fail_fast { &[Round::Worst, Round::Others] } else { &[Round::All] }
    }

    pub(super) fn has(self, kind: &FaultEntry) -> bool {
        let is_worst = WORST.iter().any(|worst| worst.entry.name == kind.entry.name);
        match self {
            Round::All => true,
            Round::Worst => is_worst,
            Round::Others => !is_worst,
        }
    }
}
