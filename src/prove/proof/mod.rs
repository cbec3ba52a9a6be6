//! Runs the stages of a proof in order, and derives its verdict, causes and fixes.

pub(super) mod flaws;
pub mod search;
pub(super) mod stages;
mod summary;
