//! The result of comparing the chance of flaws with the risk budget.

use serde::Serialize;

use super::risk::{Chance, Risk, Risks};

/// The result of comparing the flaws with `--max-chance`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Budget {
    /// The highest acceptable chance per upgrade.
    pub max_chance: f64,
    /// The chance that counts against the budget: that of the flaws and, with `--strict`, of the residual risks. `None`
    /// if there are none, or if some were not measured.
    pub spent: Option<Chance>,
    /// Whether there is such harm, and the upper confidence limit of its chance is below `max_chance`.
    pub accepted: bool,
}

impl Risk {
    /// Whether only runs under an unfavorable condition showed it. Chances are measured without those conditions, so
    /// its own is then too low.
    pub(crate) fn is_conditional(&self) -> bool {
        !self.example.stress.is_none()
    }
}

impl Risks {
    pub(crate) fn conditional_flaw(&self) -> Option<&Risk> {
        self.flaws.iter().find(|flaw| flaw.is_conditional())
    }

    /// Whether the budget accepts the harm from single faults, which would refute the plan otherwise.
    pub(crate) fn are_accepted(&self) -> bool {
        self.budget.is_some_and(|budget| budget.accepted)
    }
}
