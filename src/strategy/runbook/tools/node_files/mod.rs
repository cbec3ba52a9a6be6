//! The few files of a node that an upgrade or a restore touches: etcd's manifest, the certificates, snapshots and the
//! package source. This is no file system, so a command for any other file is not simulated.

pub(crate) mod certificates;
pub(crate) mod edit;
pub(crate) mod manifest;
pub(crate) mod package_source;
pub(crate) mod paths;
