//! The invariants that users state, which are checked in addition to the built-in ones.
//!
//! A file states a limit on a measure, and a program a condition on the [`ClusterState`]. Both read the same measures.

mod condition;
mod directory;
mod limit;
mod lookups;
mod measure;
mod state;

pub(crate) use condition::When;
pub use condition::{Invariant, InvariantFailure, InvariantMonitor};
pub(crate) use directory::{Directory, UnknownName};
pub(crate) use limit::{Bound, Limit, LimitMonitor, LimitSet, Reading, Side, claim_key, location_key};
pub(crate) use lookups::Watch;
pub(crate) use measure::{Measure, Scope, Subject, Target, View};
pub use state::{ClusterState, NodeState, PodState, PoolState, WorkloadState};

// Names from earlier releases.
pub use self::{ClusterState as Truth, Invariant as Law, InvariantFailure as Shown, InvariantMonitor as Watched};
