//! Helpers shared by the parsers of all scenario tables: setting definitions, presets, key hints and the resolved TOML.

pub(super) mod key_hints;
pub(super) mod presets;
pub(super) mod record;
pub(super) mod resolved_toml;
pub(super) mod section;
