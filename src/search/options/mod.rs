//! Options that select the runs of a search: its seed, whether similar faults are skipped, and its shard. `proof` has
//! the options of a proof, and `policy` what a scenario lets pass.

pub(crate) mod policy;
pub(crate) mod proof;

use crate::base::Name;

/// The random seed of all runs that inject faults systematically by kind, target and time, rather than at random.
pub(crate) const ENUMERATED_SEED: u64 = 1;

/// Whether a search simulates every possible fault injection in full, or takes shortcuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectionCoverage {
    /// Skip most fault injections that are equivalent to others, and stop each run once the cluster has recovered. A
    /// random sample is still run to the end, as a cross-check.
    Classes,
    /// As `Classes`, but skip equivalent injections even if there are only a few. For a search that a proof follows.
    Screening,
    /// Run every fault injection to the end of the upgrade.
    Every,
}

/// Options of a fault search: whether to skip similar faults, whether to stop at the first failure, and which shard to
/// run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchOptions {
    /// Whether every fault injection is simulated, or equivalent ones are skipped.
    pub reach: InjectionCoverage,
    /// Whether to stop after the first batch of runs in which the upgrade fails, and report that run unminimized.
    pub fail_fast: bool,
    /// The shard of the search to run. Runs of other shards count as passing, so the result is no verdict: it only
    /// stores results for merging the shards.
    pub part: Option<Shard>,
}

impl Default for SearchOptions {
    fn default() -> SearchOptions {
        SearchOptions { reach: InjectionCoverage::Classes, fail_fast: false, part: None }
    }
}

/// One of several equal shards of a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The shard's number, starting at 1.
    pub number: u32,
    /// The total number of shards into which the search is split.
    pub of: u32,
}

impl Shard {
    /// Whether a batch belongs to this shard. Decided by the hash of its name, so that all processes agree.
    pub(super) fn owns_batch(self, batch_name: &str) -> bool {
        self.owns_round_robin_index(Name::new(batch_name).0)
    }

    /// Whether a seed of a comparison belongs to this shard. Seeds are assigned round-robin to balance the load.
    pub(crate) fn owns_seed(self, seed: u64) -> bool {
        self.owns_round_robin_index(seed.saturating_sub(1))
    }

    fn owns_round_robin_index(self, number: u64) -> bool {
        number % u64::from(self.of.max(1)) == u64::from(self.number.saturating_sub(1))
    }
}
