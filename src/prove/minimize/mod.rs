//! Reduces a failing run to a small counterexample.

pub mod counterexample;
pub(super) mod edit;
mod shrink;
