//! Files that commands write: results, journals for resuming, partial results (shards) and accepted results
//! (baselines).

pub(super) mod baseline;
mod conflict;
pub(super) mod earlier;
pub(super) mod files;
pub(super) mod folder;
pub(super) mod index;
pub(super) mod journal;
pub(super) mod shard;
