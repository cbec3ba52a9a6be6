//! A single simulation run: the event loop, its limits, its outcome and its digest.
//!
//! Each layer uses only those before it: the result types (`result`), `readings` of the cluster, the `parts` of a run,
//! the event loop (`simulation`), the evaluation of a run (`judge`), and the ways to run a simulation (`drivers`).

pub(crate) mod drivers;
mod judge;
pub(crate) mod parts;
pub(crate) mod readings;
pub(crate) mod result;
pub(crate) mod simulation;
#[cfg(test)]
mod tests;

/// Version of the simulation model. The same version, scenario and seed always give the same trace hash.
pub const MODEL_VERSION: &str = "57";
/// The first model in which an open assumption is a gap. The files of earlier ones do not record assumptions.
const FIRST_MODEL_WITH_TOPICS: u32 = 51;

/// Whether a file of this model version let a pass rest on guesses.
pub(crate) fn predates_topics(model: &str) -> bool {
    model.parse().is_ok_and(|model: u32| model < FIRST_MODEL_WITH_TOPICS)
}
