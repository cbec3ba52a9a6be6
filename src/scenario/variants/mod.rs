//! Derives other scenarios from one, for comparisons and searches.

pub(super) mod infrastructure;
pub(super) mod inherit;
pub(super) mod scale_traffic;
pub(crate) mod stress;
pub(super) mod variant;
