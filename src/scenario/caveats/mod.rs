//! What a verdict does not cover or takes for granted, and what the user accepts.

pub(super) mod accepted;
pub(super) mod accepting;
pub(crate) mod assumed;
pub(super) mod blockers;
pub(super) mod cutover;
pub(crate) mod gaps;
pub(crate) mod ids;
pub(crate) mod preflight;
pub(super) mod spare_connections;
pub(super) mod warnings;
