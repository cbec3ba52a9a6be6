//! The simulated cluster. [`cluster`] drives the [`components`], which share [`tables`] and the API object [`store`]
//! and communicate through [`messages`]. [`behaviour`] holds the differences between versions.

pub mod behaviour;
pub mod bucket;
pub mod cluster;
pub mod components;
pub mod ids;
pub(crate) mod instance;
pub mod lease;
pub mod messages;
pub mod purpose;
pub mod scale_in;
pub mod spec;
pub mod store;
pub mod tables;
#[cfg(test)]
pub(crate) mod testkit;
pub mod traffic;

// Re-exported to keep the paths that library users rely on.
pub use behaviour::removed_apis;
pub use cluster::begin;
pub use messages::{command, disturbance, effects, event, fact, membership, reported};
pub use tables::{network, pulse, rules, runtimes, serving, targets, watch};
