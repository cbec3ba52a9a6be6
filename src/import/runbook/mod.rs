//! The part of kubectl that runs before the simulation, because it reads the user's files or needs an import.

pub(crate) mod apiserver;
pub(crate) mod changes;
mod workspace;
