//! Finds damaged, conflicting, missing or invalid objects in the input.

pub(super) mod damaged_objects;
pub(super) mod duplicates;
pub(super) mod incomplete_dump;
pub(super) mod lints;
pub(super) mod single_cluster;
pub(super) mod sleep_action;
pub(super) mod values;
