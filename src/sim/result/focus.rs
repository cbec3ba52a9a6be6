//! The further runs of a large cluster.

use serde::Serialize;

use crate::scenario::workload::objects::ObjectName;

/// The runs that a search made with only some workloads, and what those depend on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FocusRuns {
    /// The number of runs.
    pub runs: u64,
    /// The workloads that they tested.
    pub workloads: Vec<ObjectName>,
}
