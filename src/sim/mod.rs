//! A single simulation run: the event loop, its limits, its outcome and its digest.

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

/// Version of the simulation model. The same version, scenario and seed always give the same digest.
pub const MODEL_VERSION: &str = "11";
