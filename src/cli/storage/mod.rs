//! The files that commands write: results, journals, shards and baselines.

pub(super) mod baseline;
pub(super) mod files;
pub(super) mod index;
pub(super) mod journal;
pub(super) mod shard;
