//! What components share as it is now, without a message: who is linked, what an address answers, who has heard what.

pub(crate) mod census;
pub mod network;
pub mod pulse;
pub mod rules;
pub mod runtimes;
pub mod serving;
pub mod targets;
pub mod watch;
