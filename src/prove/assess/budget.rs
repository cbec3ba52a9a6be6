//! The risk budget: flaws are accepted if their total chance per upgrade is shown to be low enough.

use std::collections::BTreeMap;

use serde::Serialize;

use super::risk::{Chance, FaultKindAndNodeRole, Risks, TriggeringFault};
use crate::base::{Collect, Span};

/// The number of hits that a fault kind would get if it used up its share of the budget exactly. With this many runs, a
/// total of half the budget is usually shown to be below it. An estimate.
const HITS_AT_BUDGET: f64 = 20.0;

/// The result of comparing the flaws with `--max-chance`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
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

impl Budget {
    /// Whether the chance may lie on either side of the budget.
    pub(crate) fn is_open(&self) -> bool {
        !self.accepted && self.spent.is_some_and(|spent| spent.chance_interval[0] < self.max_chance)
    }
}

impl Risks {
    /// Whether the budget accepts the harm from single faults, which would refute the plan otherwise.
    pub(crate) fn are_accepted(&self) -> bool {
        self.budget.is_some_and(|budget| budget.accepted)
    }

    pub(in crate::prove) fn weigh(&self, max_chance: f64, strict: bool) -> Budget {
        let counted = self.flaws.iter().chain(self.residual_risks.iter().filter(|_| strict));
        let is_measured = counted.into_iter().all(|risk| risk.chance.is_some());
        let spent = self.chance(&self.counted_windows(strict)).filter(|_| is_measured);
        Budget { max_chance, spent, accepted: spent.is_some_and(|spent| spent.chance_interval[1] < max_chance) }
    }

    /// For each fault kind that counts against the budget, the number of runs that can show the total to be below it.
    /// `period` is the time over which the faults are spread.
    pub(in crate::prove) fn runs_to_decide(
        &self,
        max_chance: f64,
        strict: bool,
        period: Span,
    ) -> BTreeMap<FaultKindAndNodeRole, u64> {
        let windows = self.counted_windows(strict);
        let share = max_chance / windows.len() as f64;
        let runs = |it: &TriggeringFault| {
            let faults = it.window?.targets as f64 * period.as_secs_f64() * self.faults_per_second(&it.kind);
            let stratum = FaultKindAndNodeRole { kind: it.kind.clone(), control_plane: it.control_plane };
            Some((stratum, libm::ceil(HITS_AT_BUDGET * faults / share) as u64))
        };
        windows.iter().filter_map(runs).collect_map()
    }

    fn counted_windows(&self, strict: bool) -> Vec<TriggeringFault> {
        self.flaw_windows.iter().chain(self.residual_windows.iter().filter(|_| strict)).cloned().collect_vec()
    }
}
