//! Orders fault kinds for `--fail-fast`, which first injects the kinds that most often make an upgrade fail.
//!
//! The injection time matters far less than the kind: 3% to 9% of runs fail in each class of injection times. The times
//! therefore stay in order, so that one fault-free run serves all of them.

use crate::fault::FaultEntry;
use crate::fault::catalog::MOST_DAMAGING_FAULT_KINDS;

/// The fault kinds to inject in one pass over the fault-free upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKindSubset {
    All,
    MostDamaging,
    Remaining,
}

impl FaultKindSubset {
    /// The passes over the upgrade in which faults are injected. Together they cover every fault kind once.
    pub(crate) const fn fault_kind_subsets_in_order(fail_fast: bool) -> &'static [FaultKindSubset] {
        if fail_fast { &[FaultKindSubset::MostDamaging, FaultKindSubset::Remaining] } else { &[FaultKindSubset::All] }
    }

    pub(crate) fn includes(self, kind: &FaultEntry) -> bool {
        let is_worst = MOST_DAMAGING_FAULT_KINDS.iter().any(|worst| worst.entry.name == kind.entry.name);
        match self {
            FaultKindSubset::All => true,
            FaultKindSubset::MostDamaging => is_worst,
            FaultKindSubset::Remaining => !is_worst,
        }
    }
}
