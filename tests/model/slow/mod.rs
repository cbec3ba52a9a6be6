//! The modules that are slow as a whole. `cargo test-slow` runs them, with optimisation.

mod advised_proofs;
mod closed_forms;
mod comparisons;
mod coverage;
mod flaws;
mod kubeadm_recording;
mod large_proofs;
mod planted;
mod progress;
pub mod properties;
mod recording;
mod scorecard;
mod services;
mod shortcuts;
mod splitting;
mod stack_recording;
mod tally;
mod traffic_recording;
