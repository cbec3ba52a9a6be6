//! Reduces a failing run to a small counterexample.

pub mod counterexample;
mod shrink;
