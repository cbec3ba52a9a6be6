//! Reads the input from files, directories, Helm, kustomize, Terraform output or a live cluster.

mod archive;
mod capabilities;
pub(crate) mod chart;
mod chart_store;
mod declaration;
mod detours;
mod discovery;
pub(crate) mod disk;
#[cfg(feature = "cli")]
pub(crate) mod environments;
pub(crate) mod files;
pub(crate) mod flux_build;
mod flux_variables;
pub(super) mod gitops;
pub(crate) mod gitops_resource;
pub(crate) mod helm;
pub(crate) mod input;
pub(crate) mod kustomize;
pub(crate) mod live;
pub(crate) mod mapping;
#[cfg(feature = "cli")]
mod outline;
#[cfg(feature = "cli")]
pub(crate) mod packaging;
mod post_renderers;
pub(super) mod read;
pub(crate) mod render;
mod staging;
pub(crate) mod subprocess;
mod terraform;
mod title;
mod unread_files;
pub(crate) mod values;
mod version_range;
pub(crate) mod walk;
