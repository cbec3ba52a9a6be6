//! What a verdict does not cover, and what the user accepts.

pub(crate) mod accepted;
pub(super) mod blockers;
mod cutover;
mod etcd;
pub(crate) mod gaps;
pub(crate) mod idle;
pub(crate) mod ids;
pub(crate) mod preflight;
mod spare_connections;
pub(super) mod unread_pdbs;
mod version;
pub(super) mod warnings;
