//! Test support that the strategies share.

pub(super) mod external_events;
pub(super) mod harness;
