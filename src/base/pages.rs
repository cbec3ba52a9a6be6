//! The name that released programs know long tables by.

/// A table indexed by `I` alone.
pub type Pages<I, T> = super::IdVec<I, T>;
