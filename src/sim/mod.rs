//! A single simulation run: the event loop, its limits, its outcome and its digest.

mod actors;
pub mod caveats;
mod early_stop;
mod end_state;
mod evaluate;
pub(crate) mod evidence;
mod faults;
pub mod findings;
mod fork;
pub(crate) mod impact;
mod node_positions;
pub mod outcome;
mod pre_upgrade_problems;
mod progress;
mod record;
pub mod runbook;
pub mod scene;
mod simulation;
mod state;
pub mod sweep;
#[cfg(test)]
mod tests;

pub use early_stop::{FaultFreeReference, FaultFreeReference as Calm};
pub(crate) use faults::{FixedInjectionTimes, ScriptedClusterChange};
pub use fork::{PauseReason, PauseReason as Held, StartedPhase, StartedPhase as Begun};
pub use outcome::Outcome;
pub(crate) use pre_upgrade_problems::pre_upgrade_problems;
pub use simulation::{
    FinishedRun, FinishedRun as Finished, RunError, RunError as InternalError, RunOptions, RunOptions as Watch,
    Simulation, run, settles_within,
};
pub(crate) use simulation::{OutcomeDetailLevel, run_with_detail_level};
pub(crate) use state::RecoveryCheckGranularity;
pub use sweep::{Sweep, sweep};

/// Version of the simulation model. The same version, scenario and seed always give the same trace hash.
pub const MODEL_VERSION: &str = "12";
