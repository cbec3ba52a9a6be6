//! The result of a scenario's `[rollback]`.

use serde::Serialize;

/// The way back to the old node image.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RollbackFigures {
    /// When the operator decided to roll back, in seconds since the start of the run.
    pub at_s: f64,
    /// The time from then until all workers ran the old version again, in seconds. Null if they never did.
    pub seconds: Option<f64>,
    /// The part of that time in which the upgrade went on, in seconds. Null if the tool never stopped.
    pub stopping_s: Option<f64>,
    /// Number of workers that had the new image when the tool stopped, including surge nodes. Each is replaced or
    /// removed.
    pub nodes: u64,
    /// Number of requests lost from the decision on. `requests.lost` also has those before.
    pub lost: u64,
}
