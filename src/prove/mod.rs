//! Searches over many runs: proofs, counterexamples, certificates, comparisons and advice.
//!
//! [`search::prove`] produces a [`report::Proof`]. It samples seeds without faults, enumerates single faults and pairs
//! of faults, and samples faults at random times until a sequential test decides. The proof states its scope, and
//! separates flaws (avoidable harm) from residual [risks](risk) (unavoidable harm).
//!
//! No result depends on the number of threads, because batches have fixed sizes and are summed in order.

pub mod advise;
pub mod ask;
mod assess;
pub mod checks;
mod comparison;
pub mod explain;
mod explore;
mod findings;
mod minimize;
pub mod patch;
mod probability;
pub mod progress;
pub mod rare;
pub mod reference;
mod remedies;
pub mod report;
pub mod review;
mod stored;

pub use assess::{cost, levels, objective, outage, risk, weighing};
pub use comparison::{compare, drawn, ranking, sweep};
pub use explore::{alike, instants, pairs, placement, sampled, search, shortcuts, singles};
pub use minimize::counterexample;
pub use stored::{baseline, batch, certificate, tally};

pub use ask::{
    ProveOptions, ProveOptions as Ask, UnknownFaultKind, UnknownFaultKind as UnknownKind, UnknownInvariant,
    UnknownInvariant as UnknownLaw,
};
pub use assess::violations::Violations;
pub use explore::alike::{
    InjectionCoverage, InjectionCoverage as Reach, SearchOptions, SearchOptions as Manner, Shard, Shard as Part,
};
pub(crate) use explore::screening::FaultSampleScreening;
pub(crate) use explore::search::prove_with_screening;
pub use explore::search::{prove, prove_within};
pub use report::Proof;
pub use stored::batch::{ExecOptions, ExecOptions as Work, Journal, NoJournal, SearchFailure, SearchFailure as Failed};
