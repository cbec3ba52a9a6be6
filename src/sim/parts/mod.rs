//! The parts of a run that act or observe beside the cluster.

pub(super) mod actors;
pub(super) mod cutover;
pub(crate) mod faults;
pub(super) mod monitors;
pub(super) mod node_positions;
mod progress;
pub(super) mod record;
pub(super) mod rollback_log;
pub(super) mod stable_names;
