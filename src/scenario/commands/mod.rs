//! A scenario's runbook, and the prepared results of its commands.

pub(super) mod manifests;
pub(crate) mod prepared;
pub(super) mod runbook;
