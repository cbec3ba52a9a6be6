//! Declarations of the keys that are not plain settings: lists, nested tables, references and keys without a default.
//!
//! The parser looks a key up through its declaration, from which the JSON Schema is also derived.

use super::section::{SettingPresetCatalog, TomlTableDefinition};
use crate::config::{Item, Reader};

/// Declares a [`TableKey`] constant for each entry, and the list of them all.
macro_rules! keys {
    ($vis:vis static $list:ident = [$($name:ident $(: $type:ty)? = $key:expr,)*]) => {
        $($vis const $name: $crate::scenario::settings::key::TableKey<$($type)?> = $key;)*
        $vis static $list: &[$crate::scenario::settings::key::TableKey] = &[$($name.untyped()),*];
    };
}
pub(crate) use keys;

/// The keyword that turns a nested table off.
pub(crate) const NONE: &str = "none";

pub(crate) type Nested = &'static TomlTableDefinition;
pub(crate) type Presets = &'static SettingPresetCatalog;

/// The form of a key's value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    Bool,
    Text,
    /// A DNS label.
    Label,
    Version,
    Duration,
    IntOrPercent,
    /// A string that matches a regular expression.
    Pattern(&'static str),
    Choice(fn() -> Vec<&'static str>),
    /// A whole number with this minimum.
    AtLeast(u64),
    /// A whole number from 0 to this maximum.
    AtMost(u64),
    /// CPU or memory up to this maximum.
    Quantity(u64),
    TextOrList,
    List(&'static Shape),
    NonEmptyList(&'static Shape),
    /// A table whose keys the user chooses.
    Map(&'static Shape),
    /// Tables that are named with DNS labels, such as `[app.NAME]`.
    Named(Nested),
    /// A table that has only these keys.
    Keys(&'static [TableKey]),
    /// An array of tables that have only these keys.
    Rows(&'static [TableKey]),
    Table(Nested),
    /// An array of tables, such as `[[node_pool]]`.
    Tables(Nested),
    TableOrNone(Nested),
    Preset(Presets),
    PresetOrNone(Presets),
    /// Any other form, as a JSON Schema.
    Schema(fn() -> serde_json::Value),
}

/// A key of a scenario table. `T` is what its reader needs: a nested table's definition, presets or a flag's default.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableKey<T = ()> {
    pub(crate) name: &'static str,
    pub(crate) shape: Shape,
    pub(super) about: Option<&'static str>,
    /// The default, as JSON.
    pub(super) default: Option<&'static str>,
    pub(super) is_required: bool,
    pub(in crate::scenario) of: T,
}

const fn new<T>(name: &'static str, shape: Shape, of: T) -> TableKey<T> {
    TableKey { name, shape, about: None, default: None, is_required: false, of }
}

pub(crate) const fn optional(name: &'static str, shape: Shape) -> TableKey {
    new(name, shape, ())
}

pub(crate) const fn required(name: &'static str, shape: Shape) -> TableKey {
    TableKey { is_required: true, ..optional(name, shape) }
}

pub(crate) const fn flag(name: &'static str, default: bool) -> TableKey<bool> {
    new(name, Shape::Bool, default).default(if default { "true" } else { "false" })
}

pub(crate) const fn table(name: &'static str, table: Nested) -> TableKey<Nested> {
    new(name, Shape::Table(table), table)
}

pub(crate) const fn table_or_none(name: &'static str, table: Nested) -> TableKey<Nested> {
    new(name, Shape::TableOrNone(table), table)
}

pub(crate) const fn preset(name: &'static str, presets: Presets) -> TableKey<Presets> {
    new(name, Shape::Preset(presets), presets)
}

pub(crate) const fn preset_or_none(name: &'static str, presets: Presets) -> TableKey<Presets> {
    new(name, Shape::PresetOrNone(presets), presets)
}

impl<T: Copy> TableKey<T> {
    pub(crate) const fn about(self, about: &'static str) -> Self {
        TableKey { about: Some(about), ..self }
    }

    pub(crate) const fn default(self, json: &'static str) -> Self {
        TableKey { default: Some(json), ..self }
    }

    pub(crate) const fn untyped(self) -> TableKey {
        let TableKey { name, shape, about, default, is_required, .. } = self;
        TableKey { name, shape, about, default, is_required, of: () }
    }
}

impl<'a> Reader<'a> {
    /// Looks up a declared key. [`Reader::finish`] reports it if it is required and absent.
    pub(crate) fn get<T>(&mut self, key: TableKey<T>) -> Item<'a> {
        if key.is_required { self.required(key.name) } else { self.optional(key.name) }
    }

    pub(crate) fn flag(&mut self, key: TableKey<bool>) -> bool {
        self.get(key).bool().unwrap_or(key.of)
    }
}

/// Whether a key that can be turned off is absent or `"none"`.
pub(crate) fn is_off(item: &Item<'_>) -> bool {
    !item.is_given() || item.is_keyword(NONE)
}

/// The names of a list of choices, for [`Shape::Choice`].
pub(crate) fn names<T>(choices: &[(&'static str, T)]) -> Vec<&'static str> {
    choices.iter().map(|(name, _)| *name).collect()
}
