//! Test support that the strategies share.

pub(super) mod harness;
