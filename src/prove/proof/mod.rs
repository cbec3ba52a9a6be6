//! Runs the stages of a proof (a search over seeds and faults) in order, and derives its verdict, causes and fixes.

pub(super) mod flaws;
pub mod search;
pub(super) mod stages;
mod summary;
