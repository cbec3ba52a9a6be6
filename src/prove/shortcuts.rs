//! What a proof's sample of single faults says of its shortcuts. Each of the sample is run twice: to the end, and until
//! the fault is over.

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

use super::tally::Tally;

/// How the names of batches begin: of faults that stand for their classes, and of the sample, both ways.
pub(super) const STANDING: &str = "singles/";
pub(super) const SAMPLE_WHOLE: &str = "singles-alike/";
pub(super) const SAMPLE_FOLLOWED: &str = "singles-followed/";

/// What the sample came to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Shortcuts {
    /// Placements that were run both ways.
    pub both_ways: u64,
    /// Those of them that refute the plan when they are run to the end.
    pub refuted_to_the_end: u64,
    /// And when they are followed until the fault is over.
    pub refuted_until_over: u64,
    /// Kinds of faults with which the sample refutes the plan, and no run that stands for a class does.
    pub missed_kinds: Vec<String>,
}

impl Shortcuts {
    /// Of the batches of a proof.
    pub fn of(batches: &[(String, Tally)]) -> Shortcuts {
        let refuting = |sort: &str| -> BTreeSet<&String> {
            let kinds = batches.iter().filter(|(name, _)| name.starts_with(sort)).flat_map(|(_, tally)| &tally.by_kind);
            kinds.filter(|(_, counts)| counts.refuted > 0).map(|(kind, _)| kind).collect()
        };
        let missed_kinds = refuting(SAMPLE_WHOLE).difference(&refuting(STANDING)).map(|kind| (*kind).clone()).collect();
        let mut found = Shortcuts { missed_kinds, ..Shortcuts::default() };
        for ((_, whole), (name, followed)) in batches.iter().zip(batches.iter().skip(1)) {
            if name.starts_with(SAMPLE_FOLLOWED) {
                found.both_ways += followed.runs;
                found.refuted_to_the_end += whole.refuted;
                found.refuted_until_over += followed.refuted;
            }
        }
        found
    }
}

/// Writes what a proof's JSON has of its batches; a certificate has them whole.
pub(super) fn written<S: Serializer>(batches: &[(String, Tally)], to: S) -> Result<S::Ok, S::Error> {
    Shortcuts::of(batches).serialize(to)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prove::tally::Counts;

    #[test]
    fn what_only_whole_runs_find_is_counted_and_named() {
        let batch = |name: &str, kind: &str, refuted| {
            let by_kind = [(kind.to_owned(), Counts { runs: 5, refuted })].into();
            (name.to_owned(), Tally { runs: 5, refuted, by_kind, ..Tally::default() })
        };
        let found = Shortcuts::of(&[
            batch("singles/0", "pod-crash", 1),
            batch("singles-alike/0", "slow-node", 2),
            batch("singles-followed/0", "slow-node", 1),
            batch("singles/1", "slow-node", 0),
            batch("singles-alike/1", "pod-crash", 3),
        ]);
        let missed_kinds = vec!["slow-node".to_owned()];
        assert_eq!(found, Shortcuts { both_ways: 5, refuted_to_the_end: 2, refuted_until_over: 1, missed_kinds });
    }
}
