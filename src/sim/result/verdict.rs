//! The verdict of a single run, or of one step of a search. A whole result gets its verdict from `search::decision`.

use super::caveats::Caveats;
use super::outcome::Verdict;

/// What a run or a search has established.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Evidence {
    /// A violation was found that the user has not accepted.
    pub(crate) violated: bool,
    /// Some of the work was not done, because of a simulation limit, a time budget or too few seeds.
    pub(crate) incomplete: bool,
}

impl Evidence {
    /// A violation refutes the plan whatever else is open. Without one, the plan holds only if the work is complete
    /// and no gap could hide one.
    pub(crate) fn verdict(self, caveats: &Caveats) -> Verdict {
        if self.violated {
            Verdict::Refuted
        } else if self.incomplete || caveats.objection().is_some() {
            Verdict::Undecided
        } else {
            Verdict::Holds
        }
    }

    /// The verdict on the scenario as it was simulated, before its gaps and assumptions are considered.
    pub(crate) fn simulated(self) -> Verdict {
        self.verdict(&Caveats::default())
    }

    /// The evidence of both parts of a search.
    pub(crate) fn and(self, other: impl Into<Evidence>) -> Evidence {
        let other = other.into();
        Evidence { violated: self.violated || other.violated, incomplete: self.incomplete || other.incomplete }
    }
}

impl From<Verdict> for Evidence {
    fn from(verdict: Verdict) -> Evidence {
        Evidence { violated: verdict == Verdict::Refuted, incomplete: verdict == Verdict::Undecided }
    }
}

impl FromIterator<Verdict> for Evidence {
    fn from_iter<I: IntoIterator<Item = Verdict>>(verdicts: I) -> Evidence {
        verdicts.into_iter().fold(Evidence::default(), Evidence::and)
    }
}
