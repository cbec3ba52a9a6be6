//! The `Pages` alias of `IdVec`, kept for compatibility with code written against earlier releases.

/// A vector that can be indexed only by the ID type `I`. An alias of `IdVec`.
pub type Pages<I, T> = super::IdVec<I, T>;
