//! The tables that describe a run: the upgrade strategy, other actors, faults, probes and the objective.

pub(super) mod actors;
pub(super) mod fault;
pub(super) mod intermediate_versions;
pub(super) mod objective;
pub(super) mod pool_strategy;
pub(super) mod probe;
pub(super) mod strategy;
