//! Orders fault kinds for `--fail-fast`, which first injects the kinds that most often make an upgrade fail.
//!
//! The injection time matters far less than the kind: 3% to 9% of runs fail in each class of injection times. The times
//! therefore stay in order, so that one fault-free run serves all of them.

use crate::fault::FaultEntry;
use crate::fault::catalog::MOST_DAMAGING_FAULT_KINDS;

/// The fault kinds to inject in one pass over the fault-free upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKindPass {
    All,
    MostDamaging,
    Remaining,
}

impl FaultKindPass {
    /// The passes over the upgrade in which faults are injected. Together they cover every fault kind once.
    pub(crate) const fn passes_in_order(fail_fast: bool) -> &'static [FaultKindPass] {
        if fail_fast { &[FaultKindPass::MostDamaging, FaultKindPass::Remaining] } else { &[FaultKindPass::All] }
    }

    pub(crate) fn includes(self, kind: &FaultEntry) -> bool {
        let is_worst = MOST_DAMAGING_FAULT_KINDS.iter().any(|worst| worst.entry.name == kind.entry.name);
        match self {
            FaultKindPass::All => true,
            FaultKindPass::MostDamaging => is_worst,
            FaultKindPass::Remaining => !is_worst,
        }
    }
}
