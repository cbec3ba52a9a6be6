//! A scenario's runbook, and the prepared results of its commands.

pub(crate) mod loaded;
pub(crate) mod manifests;
pub(crate) mod prepared;
pub(crate) mod runbook;
