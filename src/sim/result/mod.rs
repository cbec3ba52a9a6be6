//! The types that describe the result of a run. Nothing here depends on the simulation that produces them.

pub(crate) mod answers;
pub(crate) mod backdrop;
pub(crate) mod caveats;
pub(crate) mod commands;
pub(crate) mod disruption;
pub(crate) mod downtime;
pub(crate) mod findings;
pub(crate) mod focus;
pub(crate) mod gate;
pub(crate) mod invariants;
pub(crate) mod magnitude;
pub(crate) mod measured;
pub(crate) mod outcome;
pub(crate) mod pools;
pub(crate) mod replay;
pub(crate) mod requests;
pub(crate) mod rollback;
pub(crate) mod scene;
pub(crate) mod status;
pub(crate) mod trigger;
pub(crate) mod verdict;
pub(crate) mod workloads;
pub(crate) mod worst;
