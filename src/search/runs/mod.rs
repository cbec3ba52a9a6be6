//! Runs many simulations in parallel, and adds up their results. Every search is built on it.

pub(crate) mod batch;
pub(crate) mod cases;
pub(crate) mod interim;
pub(crate) mod metrics;
pub(crate) mod placement;
pub(crate) mod progress;
pub(crate) mod seeds;
pub(crate) mod sweep;
pub(crate) mod tally;
