//! Finds damaged, conflicting, missing or invalid objects in the input.

pub(super) mod damaged_objects;
pub(crate) mod duplicates;
pub(super) mod incomplete_dump;
pub(crate) mod lints;
pub(super) mod single_cluster;
pub(super) mod sleep_action;
pub(super) mod values;
