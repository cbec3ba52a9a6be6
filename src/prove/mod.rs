//! Searches over many runs: proofs, counterexamples, certificates, comparisons and advice.
//!
//! [`search::prove`] produces a [`report::Proof`]. It samples seeds without faults, enumerates single faults and pairs
//! of faults, and samples faults at random times until a sequential test decides. The proof states its scope, and
//! separates flaws (avoidable harm) from residual [risks](risk) (unavoidable harm).
//!
//! No result depends on the number of threads, because batches have fixed sizes and are summed in order.

pub mod advise;
pub mod alike;
pub mod ask;
pub mod baseline;
pub mod batch;
pub mod certificate;
pub mod checks;
mod classify;
pub mod compare;
mod control;
pub mod cost;
pub mod counterexample;
pub mod drawn;
mod edit;
pub mod explain;
mod fault_order;
mod findings;
mod flaws;
mod forks;
pub mod instants;
pub mod levels;
pub mod objective;
pub mod outage;
pub mod pairs;
pub mod patch;
pub mod placement;
mod probability;
pub mod progress;
pub mod ranking;
pub mod rare;
pub mod reference;
mod remedies;
pub mod report;
pub mod review;
pub mod risk;
pub mod sampled;
pub mod search;
pub mod shortcuts;
mod shrink;
pub mod singles;
pub mod sweep;
pub mod tally;
mod unavoidable;
mod violations;
pub mod weighing;
mod windows;

pub use alike::{Manner, Part, Reach};
pub use ask::{Ask, UnknownKind, UnknownLaw};
pub use batch::{Failed, Journal, NoJournal, Work};
pub use report::Proof;
pub use search::{prove, prove_within};
pub use violations::Violations;
