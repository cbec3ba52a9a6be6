//! Proof results that are saved and read again: run totals, verifiable certificates and regression baselines.

pub mod baseline;
pub mod batch;
pub mod certificate;
pub mod tally;
