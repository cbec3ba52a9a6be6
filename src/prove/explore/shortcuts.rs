//! Validates two shortcuts of the fault search: skipping equivalent faults, and stopping runs early. A sample of single
//! faults is run twice: to the end of the upgrade, and only until the cluster has recovered.

use serde::{Serialize, Serializer};

use crate::base::{Collect, VecSet};
use crate::search::runs::tally::RunTotals;

/// The name prefix of stored batches of single-fault runs. Each of these runs stands for a group of equivalent fault
/// injections.
pub(in crate::prove) const DEDUPLICATED_PREFIX: &str = "singles/";
/// The name prefix of batches whose runs continue to the end of the upgrade.
pub(in crate::prove) const UNTRUNCATED_PREFIX: &str = "singles-alike/";
/// The name prefix of batches whose runs stop early.
pub(in crate::prove) const TRUNCATED_PREFIX: &str = "singles-followed/";

/// The result of validating two search shortcuts on sampled faults: skipping equivalent faults and stopping early.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub struct ShortcutChecks {
    /// The size of the sample: fault injections that were simulated twice, once to the end of the upgrade and once only
    /// until the cluster had recovered.
    pub both_ways: u64,
    /// How many of the sampled fault injections made the upgrade fail when the run continued to the end of the upgrade.
    pub refuted_to_the_end: u64,
    /// How many of the sampled fault injections made the upgrade fail when the run was stopped early, at recovery.
    pub refuted_until_over: u64,
    /// The fault kinds that made the upgrade fail only in the random sample of full-length runs. The main search, which
    /// skips similar fault injections, would have missed them.
    pub missed_kinds: Vec<String>,
}

impl ShortcutChecks {
    /// Compares the sampled full-length runs with the runs that were stopped early. `batches` has each batch's name and
    /// totals.
    pub fn of(batches: &[(String, RunTotals)]) -> ShortcutChecks {
        let refuting = |prefix: &str| -> VecSet<&String> {
            let kinds =
                batches.iter().filter(|(name, _)| name.starts_with(prefix)).flat_map(|(_, tally)| &tally.by_kind);
            kinds.filter(|(_, counts)| counts.refuted > 0).map(|(kind, _)| kind).collect_set()
        };
        let deduplicated = refuting(DEDUPLICATED_PREFIX);
        let untruncated = refuting(UNTRUNCATED_PREFIX);
        let missed_kinds = untruncated.difference(&deduplicated).copied().cloned().collect_vec();
        let mut found = ShortcutChecks { missed_kinds, ..ShortcutChecks::default() };
        // A batch that stops early directly follows the batch that ran the same injections to the end.
        for ((_, full), (name, stopped_early)) in batches.iter().zip(batches.iter().skip(1)) {
            if name.starts_with(TRUNCATED_PREFIX) {
                found.both_ways += stopped_early.runs;
                found.refuted_to_the_end += full.refuted;
                found.refuted_until_over += stopped_early.refuted;
            }
        }
        found
    }
}

/// Serializes only a summary of the batches of runs, [`ShortcutChecks`]. The full list is in `certificate.json`.
pub(in crate::prove) fn serialize_checks<S: Serializer>(
    batches: &[(String, RunTotals)],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    ShortcutChecks::of(batches).serialize(serializer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::runs::tally::Counts;

    #[test]
    fn failures_found_only_by_sampled_full_runs_are_counted_and_named() {
        let batch = |name: &str, kind: &str, refuted| {
            let by_kind = [(kind.to_owned(), Counts { runs: 5, refuted })].into();
            (name.to_owned(), RunTotals { runs: 5, refuted, by_kind, ..RunTotals::default() })
        };
        let found = ShortcutChecks::of(&[
            batch("singles/0", "pod-crash", 1),
            batch("singles-alike/0", "slow-node", 2),
            batch("singles-followed/0", "slow-node", 1),
            batch("singles/1", "slow-node", 0),
            batch("singles-alike/1", "pod-crash", 3),
        ]);
        let missed_kinds = vec!["slow-node".to_owned()];
        assert_eq!(found, ShortcutChecks { both_ways: 5, refuted_to_the_end: 2, refuted_until_over: 1, missed_kinds });
    }
}
