//! Evaluates the runs of a proof: objectives, control runs and the classification of risks.

pub(super) mod classify;
mod control;
pub mod cost;
pub mod levels;
pub mod objective;
pub mod outage;
pub mod risk;
mod unavoidable;
pub(super) mod violations;
pub mod weighing;
