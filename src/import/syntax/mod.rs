//! Parses text into trees of YAML or JSON values, and parses scalars such as quantities and versions.

pub(crate) mod comments;
pub(super) mod encrypted;
pub(crate) mod file_names;
pub(super) mod fingerprint;
pub(super) mod internal_format;
mod json;
pub(super) mod parse;
pub(crate) mod pattern;
pub(crate) mod private;
pub(super) mod quantity;
mod segments;
pub(crate) mod sniff;
#[cfg(feature = "cli")]
pub(crate) mod spans;
pub(super) mod stand_ins;
pub(crate) mod tree;
pub(crate) mod unrendered;
pub(crate) mod versions;
pub(crate) mod yaml;
