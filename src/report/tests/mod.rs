//! Test data that the reports share.

pub(super) mod fixtures;
