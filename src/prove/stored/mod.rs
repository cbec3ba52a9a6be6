//! Proof results that are saved and read again: verifiable certificates and regression baselines.

pub mod baseline;
pub mod certificate;
