//! Parses TOML into values with source locations and reports all problems in one pass. This layer knows no scenario
//! keys.
//!
//! [`Sources`] holds the text, [`parse`] turns it into a [`Table`], [`Override`]s modify the table, a [`Reader`]
//! extracts typed values, and [`Diagnostics`] collects the errors. When a plug-in declares its settings as a
//! [`CatalogEntry`], its reader, JSON Schema and manual are all derived from that declaration.

mod cascading;
pub(crate) mod constructors;
pub(crate) mod diagnostic;
pub(crate) mod encoding;
pub(crate) mod escape;
mod file_kind;
mod grouping;
mod handle;
mod item;
pub(crate) mod labels;
pub(crate) mod manual;
pub(crate) mod nearest;
mod nesting;
mod overrides;
pub(crate) mod printed;
pub(crate) mod private;
pub(crate) mod quantity;
mod reader;
pub(crate) mod records;
pub(crate) mod render;
pub(crate) mod resource;
pub(crate) mod selector;
pub(crate) mod settings;
pub(crate) mod source;
mod syntax;
pub(crate) mod table;
pub(crate) mod taint;
#[cfg(test)]
mod tests;
mod value;
mod wildcard;

pub(crate) use diagnostic::{Diagnostic, Diagnostics, InputLocation, Severity, code};
pub(crate) use escape::{escaped, is_unsafe};
pub(crate) use file_kind::FileKind;
pub(crate) use handle::{Handle, SettingType, settings};
pub(crate) use item::Item;
pub(crate) use manual::json_schema_for_kind;
pub(crate) use manual::{resolved, schema};
pub(crate) use nearest::nearest;
pub(crate) use overrides::Override;
pub(crate) use reader::Reader;
pub(crate) use records::{DiagnosticRecord, records};
pub(crate) use render::{count_distinct_errors, render, render_wrapped};
pub(crate) use resource::Resource;
pub(crate) use settings::{CatalogEntry, Setting, SettingKind, SettingValues, read};
pub(crate) use source::Origin;
pub(crate) use source::{SourceId, Sources, TextSpan};
pub(crate) use table::parse;
pub(crate) use value::{Key, Table, Value, ValueKind};
pub(crate) use wildcard::matches_wildcard;
