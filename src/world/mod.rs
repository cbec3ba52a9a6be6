//! The simulated cluster. [`cluster`] drives the [`components`], which share [`tables`] and the API object [`store`]
//! and communicate through [`messages`]. [`behaviour`] holds the differences between versions.

pub(crate) mod behaviour;
mod bucket;
pub(crate) mod cluster;
pub(crate) mod components;
pub(crate) mod ids;
pub(crate) mod instance;
mod lease;
pub(crate) mod messages;
pub(crate) mod order;
pub(crate) mod purpose;
mod scale_in;
pub(crate) mod spec;
pub(crate) mod store;
pub(crate) mod tables;
#[cfg(test)]
pub(crate) mod testkit;
pub(crate) mod traffic;
