//! The verdict of a proof for each number of injected faults.

use serde::Serialize;

use crate::sim::result::outcome::Verdict;

/// The verdict for one number of injected faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FaultCountVerdict {
    /// The number of injected faults.
    pub faults: u32,
    /// The verdict, or `None` if this number of faults was not tested.
    pub verdict: Option<Verdict>,
    /// The result for this number of faults in a few words, such as `zero downtime without faults`.
    pub summary: String,
    /// The number of simulation runs with this number of faults.
    pub runs: u64,
    /// Whether some fault injections were skipped, as equivalent to others or because only every n-th time was used.
    pub reduced: bool,
}
