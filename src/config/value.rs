//! The parsed TOML tree, with a source location for every key and value.

use super::diagnostic::InputLocation;
use crate::base::{Collect, DynSort};

/// A table key and its source location.
#[derive(Clone, Debug, PartialEq)]
pub struct Key {
    /// The name, unquoted.
    pub name: String,
    /// The key's source location.
    pub place: InputLocation,
}

/// A TOML table, with its entries in source order.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    /// The key-value pairs. Keys are unique.
    pub entries: Vec<(Key, Value)>,
    /// The location of the table's header or braces, or the start of the text for the root table.
    pub place: InputLocation,
}

/// A TOML value and its source location.
#[derive(Clone, Debug, PartialEq)]
pub struct Value {
    /// The value's type and contents.
    pub kind: ValueKind,
    /// The value's source location.
    pub place: InputLocation,
}

/// The type and contents of a TOML value.
#[derive(Clone, Debug, PartialEq)]
pub enum ValueKind {
    /// A string.
    String(String),
    /// A 64-bit signed integer.
    Integer(i64),
    /// A finite floating-point number; never negative zero.
    Float(f64),
    /// A boolean.
    Bool(bool),
    /// A date, a time, or both, in RFC 3339 format.
    Datetime(String),
    /// An array of values.
    Array(Vec<Value>),
    /// A nested table.
    Table(Table),
    /// A value that failed to parse. The error has been reported, so readers should not report another.
    Invalid,
}

impl Value {
    pub(crate) fn as_str(&self) -> Option<&str> {
        if let ValueKind::String(text) = &self.kind { Some(text) } else { None }
    }

    pub(crate) fn as_array(&self) -> Option<&Vec<Value>> {
        if let ValueKind::Array(items) = &self.kind { Some(items) } else { None }
    }

    pub(crate) fn as_array_mut(&mut self) -> Option<&mut Vec<Value>> {
        if let ValueKind::Array(items) = &mut self.kind { Some(items) } else { None }
    }

    pub(crate) fn as_table(&self) -> Option<&Table> {
        if let ValueKind::Table(table) = &self.kind { Some(table) } else { None }
    }

    pub(crate) fn as_table_mut(&mut self) -> Option<&mut Table> {
        if let ValueKind::Table(table) = &mut self.kind { Some(table) } else { None }
    }

    /// Describes the value and its type for messages, such as `the string "a"` or `a table`.
    pub fn described(&self) -> String {
        match &self.kind {
            ValueKind::String(text) => format!("the string \"{}\"", truncate_with_ellipsis(text)),
            ValueKind::Integer(number) => format!("the integer {number}"),
            ValueKind::Float(number) => format!("the float {number:?}"),
            ValueKind::Bool(flag) => format!("the boolean {flag}"),
            ValueKind::Datetime(text) => format!("the date {text}"),
            ValueKind::Array(_) => "an array".to_owned(),
            ValueKind::Table(_) => "a table".to_owned(),
            ValueKind::Invalid => "an invalid value".to_owned(),
        }
    }
}

/// Truncates the text to 40 characters, adding an ellipsis if it was longer.
pub(super) fn truncate_with_ellipsis(text: &str) -> String {
    const MAX_CHARS_BEFORE_ELLIPSIS: usize = 40;
    match text.char_indices().nth(MAX_CHARS_BEFORE_ELLIPSIS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

impl Table {
    /// Creates an empty table at this location.
    pub const fn empty(place: InputLocation) -> Table {
        Table { entries: Vec::new(), place }
    }

    /// Returns the key and value of the entry called `name`.
    pub fn entry(&self, name: &str) -> Option<&(Key, Value)> {
        self.entries.iter().find(|(key, _)| key.name == name)
    }

    /// Returns the value of the key `name`.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.entry(name).map(|(_, value)| value)
    }

    /// Returns a mutable reference to the value of the key `name`.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut Value> {
        self.entries.iter_mut().find(|(key, _)| key.name == name).map(|(_, value)| value)
    }

    pub(crate) fn child_table(&self, name: &str) -> Option<&Table> {
        self.get(name)?.as_table()
    }

    pub(crate) fn child_table_mut(&mut self, name: &str) -> Option<&mut Table> {
        self.get_mut(name)?.as_table_mut()
    }

    /// Returns the elements of the array `name` that are tables. Empty if `name` is absent or not an array.
    pub(crate) fn tables_in_array(&self, name: &str) -> impl Iterator<Item = &Table> {
        self.get(name).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_table)
    }

    pub(crate) fn tables_in_array_mut(&mut self, name: &str) -> impl Iterator<Item = &mut Table> {
        self.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten().filter_map(Value::as_table_mut)
    }

    /// Returns all key names, in source order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|(key, _)| key.name.as_str())
    }

    /// Returns a 128-bit hash of the table's contents. It depends on every key, value and type, but not on line
    /// endings, comments, whitespace, key order or TOML notation, such as `0x10` for `16`.
    pub fn fingerprint(&self) -> [u8; 16] {
        let mut hasher = blake3::Hasher::new();
        hash_table(&mut hasher, self);
        let mut short = [0; 16];
        short.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        short
    }
}

// Each value is hashed as a type tag, a length if it has one, and its contents, so no two trees produce the same bytes.
// The parser's depth limit bounds the recursion.
fn hash_table(hasher: &mut blake3::Hasher, table: &Table) {
    let mut entries = table.entries.iter().collect_vec();
    entries.dyn_sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
    hasher.update(b"t").update(&(entries.len() as u64).to_le_bytes());
    for (key, value) in entries {
        hash_text(hasher, &key.name);
        hash_value(hasher, value);
    }
}

fn hash_text(hasher: &mut blake3::Hasher, text: &str) {
    hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
}

fn hash_value(hasher: &mut blake3::Hasher, value: &Value) {
    match &value.kind {
        ValueKind::String(text) => {
            hasher.update(b"s");
            hash_text(hasher, text);
        }
        ValueKind::Integer(number) => {
            hasher.update(b"i").update(&number.to_le_bytes());
        }
        ValueKind::Float(number) => {
            hasher.update(b"f").update(&number.to_bits().to_le_bytes());
        }
        ValueKind::Bool(flag) => {
            hasher.update(if *flag { b"1" } else { b"0" });
        }
        ValueKind::Datetime(text) => {
            hasher.update(b"d");
            hash_text(hasher, text);
        }
        ValueKind::Array(items) => {
            hasher.update(b"a").update(&(items.len() as u64).to_le_bytes());
            for item in items {
                hash_value(hasher, item);
            }
        }
        ValueKind::Table(table) => hash_table(hasher, table),
        ValueKind::Invalid => {
            hasher.update(b"x");
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Diagnostics, Sources, parse};

    fn hash_of_toml_text(text: &str) -> [u8; 16] {
        let (mut sources, problems) = (Sources::new(), Diagnostics::new());
        let id = sources.add("x", text);
        let table = parse(&sources, id, &problems);
        assert!(problems.is_empty(), "{text}");
        table.fingerprint()
    }

    #[test]
    fn the_toml_hash_depends_on_values_not_on_formatting() {
        let plain = hash_of_toml_text("[a]\nb = 1000\nc = \"x\"\n[d]\ne = [0.0, true]\n");
        for same in [
            "[a]\r\nb = 1000\r\nc = \"x\"\r\n[d]\r\ne = [0.0, true]\r\n",
            "\u{feff}d.e = [ -0.0, # zero\n true ]\na = { c = 'x', b = 1_000 }",
        ] {
            assert_eq!(hash_of_toml_text(same), plain, "{same}");
        }
        for other in [
            "[a]\nb = 1000\nc = \"y\"\n[d]\ne = [0.0, true]\n",
            "[a]\nb = 1000.0\nc = \"x\"\n[d]\ne = [0.0, true]\n",
            "[a]\nb = 1000\nc = \"x\"\n[d]\ne = [true, 0.0]\n",
            "[a]\nb = 1000\nc = \"x\"\n",
        ] {
            assert_ne!(hash_of_toml_text(other), plain, "{other}");
        }
    }
}
