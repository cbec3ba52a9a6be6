//! Orders fault kinds for `--fail-fast`: the kinds that most often refute a plan are injected first, over the whole
//! upgrade.
//!
//! Classes of injection points differ far less than kinds do (3% to 9% of their runs refute). Injection points stay in
//! time order, so that one fault-free run serves every point.

use crate::fault::FaultEntry;
use crate::fault::catalog::WORST;

/// The fault kinds to inject in one pass over the injection points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Round {
    All,
    Worst,
    Others,
}

impl Round {
    /// The passes of a search. Together they cover every fault kind once.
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
