//! Formats parsed values as TOML.

use std::fmt::Write;

use super::escape::{is_unsafe, push_escaped_char};
use super::value::{Table, Value, ValueKind};

/// Formats the table with one line per entry, using inline tables for nested ones. Parsing the output gives an equal
/// table.
#[cfg(test)]
pub(crate) fn printed(table: &Table) -> String {
    let mut text = String::new();
    for (key, value) in &table.entries {
        push_toml_key(&mut text, &key.name);
        text.push_str(" = ");
        push_toml_value(&mut text, value);
        text.push('\n');
    }
    text
}

/// Formats the table as a readable TOML file, with section headers for nested tables and small tables inline. Parsing
/// the output gives an equal table, apart from key order.
pub(crate) fn document(table: &Table) -> String {
    let mut text = String::new();
    push_toml_section(&mut text, &[], table);
    text
}

/// The table with its own entries in the order in which [`document`] prints them.
pub(crate) fn in_printed_order(mut table: Table) -> Table {
    table.entries.sort_by_key(|(_, value)| needs_toml_section_header(value, 0));
    table
}

/// Maximum number of entries in a table that is printed inline. Tables in the top two levels are never inline.
const MAX_INLINE_TABLE_ENTRIES: usize = 4;

/// Returns whether a value in a table at `depth` is printed under its own section header instead of inline.
fn needs_toml_section_header(value: &Value, depth: usize) -> bool {
    if let Some(table) = value.as_table() {
        let small =
            table.entries.len() <= MAX_INLINE_TABLE_ENTRIES && !table.entries.iter().any(|(_, inner)| is_table(inner));
        return depth < 2 || !small;
    }
    matches!(&value.kind, ValueKind::Array(items) if depth == 0 && !items.is_empty() && items.iter().all(is_table))
}

fn is_table(value: &Value) -> bool {
    matches!(value.kind, ValueKind::Table(_))
}

/// Whether `text` ends with a newline and can be written between `'''` quotes without any escaping.
fn fits_multiline_literal(text: &str) -> bool {
    text.ends_with('\n') && !text.contains("'''") && text.chars().all(|c| matches!(c, '\n' | '\t') || !is_unsafe(c))
}

fn push_toml_section(text: &mut String, path: &[&str], table: &Table) {
    let (below, plain): (Vec<_>, Vec<_>) =
        table.entries.iter().partition(|(_, value)| needs_toml_section_header(value, path.len()));
    for (key, value) in plain {
        push_toml_key(text, &key.name);
        text.push_str(" = ");
        match &value.kind {
            ValueKind::String(lines) if fits_multiline_literal(lines) => text.extend(["'''\n", lines, "'''"]),
            _ => push_toml_value(text, value),
        }
        text.push('\n');
    }
    for (key, value) in below {
        let mut inner = path.to_vec();
        inner.push(&key.name);
        if let ValueKind::Table(table) = &value.kind {
            // A table needs no `[header]` line if it contains only sub-tables that get their own.
            if table.entries.is_empty()
                || table.entries.iter().any(|(_, value)| !needs_toml_section_header(value, inner.len()))
            {
                push_table_header(text, &inner, "[", "]");
            }
            push_toml_section(text, &inner, table);
        } else if let ValueKind::Array(items) = &value.kind {
            for item in items {
                push_table_header(text, &inner, "[[", "]]");
                if let ValueKind::Table(table) = &item.kind {
                    push_toml_section(text, &inner, table);
                }
            }
        }
    }
}

fn push_table_header(text: &mut String, path: &[&str], open_bracket: &str, close_bracket: &str) {
    if !text.is_empty() {
        text.push('\n');
    }
    text.push_str(open_bracket);
    for (index, key) in path.iter().enumerate() {
        text.push_str(if index == 0 { "" } else { "." });
        push_toml_key(text, key);
    }
    text.push_str(close_bracket);
    text.push('\n');
}

/// Formats the value on one line. A value that failed to parse is printed as `"?"`.
pub(crate) fn printed_value(value: &Value) -> String {
    let mut text = String::new();
    push_toml_value(&mut text, value);
    text
}

/// Formats text as a TOML string, with its quotes.
pub(crate) fn printed_string(text: &str) -> String {
    printed_value(&text.into())
}

/// Formats a key, quoting it if TOML requires that.
pub(crate) fn printed_key(name: &str) -> String {
    let mut text = String::new();
    push_toml_key(&mut text, name);
    text
}

fn push_toml_key(text: &mut String, name: &str) {
    let bare = !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-');
    if bare { text.push_str(name) } else { push_toml_string(text, name) }
}

fn push_toml_value(text: &mut String, value: &Value) {
    match &value.kind {
        ValueKind::String(string) => push_toml_string(text, string),
        ValueKind::Integer(number) => {
            let _ = write!(text, "{number}");
        }
        ValueKind::Float(number) => {
            // The `Debug` format of a float has the shortest digits that round-trip, and a `.` or an exponent, as TOML
            // requires.
            let _ = write!(text, "{number:?}");
        }
        ValueKind::Bool(flag) => text.push_str(if *flag { "true" } else { "false" }),
        ValueKind::Datetime(date) => text.push_str(date),
        ValueKind::Array(items) => {
            text.push('[');
            for (index, item) in items.iter().enumerate() {
                text.push_str(if index == 0 { "" } else { ", " });
                push_toml_value(text, item);
            }
            text.push(']');
        }
        ValueKind::Table(table) => {
            text.push('{');
            for (index, (key, item)) in table.entries.iter().enumerate() {
                text.push_str(if index == 0 { " " } else { ", " });
                push_toml_key(text, &key.name);
                text.push_str(" = ");
                push_toml_value(text, item);
            }
            text.push_str(if table.entries.is_empty() { "}" } else { " }" });
        }
        ValueKind::Invalid => text.push_str("\"?\""),
    }
}

fn push_toml_string(text: &mut String, string: &str) {
    text.push('"');
    for c in string.chars() {
        let mut escaped_char = String::new();
        push_escaped_char(&mut escaped_char, c);
        match c {
            '"' => text.push_str("\\\""),
            '\\' => text.push_str("\\\\"),
            '\n' | '\t' | '\r' => text.push_str(&escaped_char),
            // TOML has no `\u{..}` escape, so write the character in the eight-digit `\U` form.
            _ if escaped_char.starts_with("\\u") => {
                let _ = write!(text, "\\U{:08X}", u32::from(c));
            }
            _ => text.push(c),
        }
    }
    text.push('"');
}
