//! Helpers shared by the parsers of all scenario tables: table definitions, presets, key hints and the resolved TOML.

pub(crate) mod aliases;
pub(crate) mod json_schema;
pub(crate) mod key;
pub(super) mod key_hints;
pub(super) mod presets;
pub(super) mod resolved_toml;
pub(super) mod section;
