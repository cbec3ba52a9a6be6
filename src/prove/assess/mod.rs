//! Evaluates runs with faults: pass criteria, comparison with runs without an upgrade, and risk classification.

pub(super) mod classify;
mod control;
pub mod cost;
pub mod levels;
pub mod objective;
pub mod outage;
mod provider;
pub mod risk;
mod unavoidable;
pub(super) mod violations;
pub mod weighing;
