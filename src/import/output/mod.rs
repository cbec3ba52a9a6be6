//! The scenario that an import writes: its tables, names and gaps, and their TOML form.

pub(super) mod assumed;
pub(crate) mod basis;
pub(crate) mod gaps;
pub(crate) mod naming;
pub(crate) mod tables;
pub(super) mod toml_output;
