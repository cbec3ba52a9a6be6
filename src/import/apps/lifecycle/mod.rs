//! How a workload's pods start and stop: probes, preStop hooks, signals and mesh sidecars.

pub(crate) mod containers;
pub(in crate::import) mod hook_events;
pub(crate) mod hooks;
pub(crate) mod images;
pub(crate) mod mesh;
pub(crate) mod probes;
pub(crate) mod pulls;
mod shutdown;
pub(crate) mod sigterm;
pub(crate) mod start;
pub(crate) mod termination;
pub(crate) mod unsimulated;
