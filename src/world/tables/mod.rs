//! Shared state that components read directly, without messages: network links, pod serving state, watch cursors and
//! more.

pub(crate) mod app_availability;
pub(crate) mod instance_index;
pub mod network;
pub mod pulse;
pub mod rules;
pub mod runtimes;
pub mod serving;
pub mod targets;
pub mod watch;
