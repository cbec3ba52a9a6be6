//! The values that an input leaves open: guessed, unfavorable, or those of its cloud.

pub(crate) mod assumed;
pub(super) mod cloud;
pub(super) mod infrastructure;
pub(crate) mod stress;
