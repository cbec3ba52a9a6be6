//! Floor 6: one run. The loop, its limits, its outcome, its digest.

mod actors;
mod branch;
pub mod caveats;
#[cfg(test)]
mod controller_limits_tests;
#[cfg(test)]
mod elisions;
mod end_state;
pub(crate) mod evidence;
mod existing;
mod faults;
pub mod findings;
mod follow;
pub(crate) mod impact;
#[cfg(test)]
mod initial_nodes_tests;
mod judge;
mod occupants;
pub mod outcome;
mod progress;
mod record;
pub mod scene;
mod simulation;
mod state;
pub mod sweep;

pub use branch::{Begun, Held};
pub(crate) use existing::existing_problems;
pub(crate) use faults::{Arrivals, Scripted};
pub use follow::Calm;
pub use outcome::Outcome;
pub use simulation::{Finished, InternalError, Simulation, Watch, run, settles_within};
pub(crate) use simulation::{Needs, run_for};
pub(crate) use state::Grain;
pub use sweep::{Sweep, sweep};

/// Version of the model: equal versions, scenarios and seeds give equal digests.
pub const MODEL_VERSION: &str = "10";
