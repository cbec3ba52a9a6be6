//! Runs the variants of a scenario on the same seeds, and ranks them.

pub mod compare;
pub mod ranking;
