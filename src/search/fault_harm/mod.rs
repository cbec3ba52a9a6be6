//! Evaluates runs with faults: pass criteria, comparison with runs without an upgrade, and risk classification.

mod brief;
pub(crate) mod budget;
pub(crate) mod classify;
pub(crate) mod control;
pub(crate) mod cost;
#[cfg(feature = "proptest")]
pub(crate) mod excuse;
pub(crate) mod fix;
pub(crate) mod lengths;
pub(crate) mod levels;
mod merged;
pub(crate) mod objective;
pub(crate) mod outage;
pub(crate) mod peaks;
mod provider;
pub(crate) mod risk;
pub(crate) mod standing;
mod titles;
mod unavoidable;
pub(crate) mod violations;
pub(crate) mod weighing;
