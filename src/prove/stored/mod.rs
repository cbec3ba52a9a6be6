//! Results that are stored and read again: batches, their totals, certificates and baselines.

pub mod baseline;
pub mod batch;
pub mod certificate;
pub mod tally;
