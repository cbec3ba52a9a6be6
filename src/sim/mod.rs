//! A single simulation run: the event loop, its limits, its outcome and its digest.
//!
//! Each layer uses only those before it: the result types (`result`), the parts of a run (`actors`, `faults`,
//! `record`), the event loop (`simulation`, `fork`), the evaluation of a finished run (`evaluate`), and the ways to run
//! a simulation (`complete`, `early_stop`, `runbook`, `sweep`).

mod actors;
mod aftermath;
mod blocker;
mod complete;
mod cutover;
mod deadlock;
mod disruption;
mod downtime;
mod early_stop;
mod end_state;
mod evaluate;
mod evidence;
mod faults;
mod fork;
mod impact;
mod invariants;
pub(crate) mod likeness;
mod monitors;
mod node_positions;
mod periods;
mod pool_times;
mod pre_upgrade_problems;
mod preflight;
mod progress;
mod record;
pub(crate) mod result;
mod revised;
mod rollback;
mod rollback_log;
pub mod runbook;
pub mod scene;
mod simulation;
mod state;
pub mod sweep;
#[cfg(test)]
mod tests;
mod undecided;

pub use complete::{FinishedRun, run};
pub(crate) use complete::{OutcomeDetailLevel, pre_upgrade_problems, run_with_detail_level};
pub use early_stop::FaultFreeReference;
pub(crate) use end_state::SKIPPED_POOL_REMEDY;
pub(crate) use faults::{PredeterminedFaultInjectionTimes, ReplayedFailoverChange};
pub use fork::{PauseReason, StartedPhase};
pub use result::outcome::Outcome;
pub(crate) use result::verdict::Evidence;
pub use result::{caveats, findings, outcome};
pub use simulation::{RunError, RunOptions, Simulation, settles_within};
pub(crate) use state::RecoveryCheckGranularity;
pub use sweep::{Sweep, sweep};

/// Version of the simulation model. The same version, scenario and seed always give the same trace hash.
pub const MODEL_VERSION: &str = "47";

// Names from earlier releases.
pub use self::{
    FaultFreeReference as Calm, FinishedRun as Finished, PauseReason as Held, RunError as InternalError,
    RunOptions as Watch, StartedPhase as Begun,
};
