//! The invariants that users state, which are checked in addition to the built-in ones.
//!
//! A file states a limit on a measure, and a program a condition on the `ClusterState`. Both read the same measures.

pub(crate) mod blind_spots;
pub(crate) mod condition;
pub(crate) mod directory;
pub(crate) mod limit;
pub(crate) mod lookups;
pub(crate) mod measure;
pub(crate) mod members;
pub(crate) mod objects;
pub(crate) mod offenders;
pub(crate) mod readings;
pub(crate) mod state;
pub(crate) mod stretch;
pub(crate) mod tracked;
pub(crate) mod view;
