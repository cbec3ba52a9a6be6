//! Reads manifests from memory, for callers that compare their fields or import them without a file system.

use super::files::InputFiles;
use crate::base::Collect;
use crate::config::{InputLocation, Key, Table, Value, ValueKind};
use crate::import::message::UnusableInput;
use crate::import::syntax::tree::{YamlNode, YamlValue};

impl InputFiles {
    /// Parses several texts in memory, by file name.
    pub(crate) fn from_named_texts<'a>(
        texts: impl Iterator<Item = (String, &'a str)>,
    ) -> Result<InputFiles, UnusableInput> {
        let mut files = InputFiles::default();
        texts.for_each(|(name, text)| files.parse_file_contents(name, text.as_bytes().to_vec(), true));
        files.run_cross_file_checks()
    }

    /// Returns all objects as one table, in which each is at the path `KIND.NAME`. Scalars become strings, and null
    /// fields are omitted. A kind appears once for each of its objects.
    pub(crate) fn objects_as_toml_table(&self) -> Table {
        let entry = |object: &YamlNode| {
            let kind = object.child("kind").and_then(YamlNode::text);
            let name = object.child("metadata").and_then(|metadata| metadata.child("name")?.text());
            let named = vec![(toml_key_without_location(name.unwrap_or_default()), yaml_to_toml_value(object))];
            (toml_key_without_location(kind.unwrap_or_default()), toml_table_from_entries(named))
        };
        Table {
            entries: self.documents.iter().map(|document| entry(&document.node)).collect_vec(),
            place: InputLocation::Nowhere,
        }
    }
}

fn toml_key_without_location(name: &str) -> Key {
    Key { name: name.to_owned(), place: InputLocation::Nowhere }
}

fn toml_table_from_entries(entries: Vec<(Key, Value)>) -> Value {
    Value { kind: ValueKind::Table(Table { entries, place: InputLocation::Nowhere }), place: InputLocation::Nowhere }
}

/// Converts a YAML tree to a TOML value. The YAML parser's depth limit bounds the recursion.
fn yaml_to_toml_value(node: &YamlNode) -> Value {
    let kind = match &node.value {
        YamlValue::Scalar { text, .. } => ValueKind::String(text.to_string()),
        YamlValue::List(items) => ValueKind::Array(items.iter().map(yaml_to_toml_value).collect_vec()),
        YamlValue::Map(entries) => {
            let present = entries.iter().filter(|(_, child)| !child.is_null());
            return toml_table_from_entries(
                present.map(|(name, child)| (toml_key_without_location(name), yaml_to_toml_value(child))).collect_vec(),
            );
        }
    };
    Value { kind, place: InputLocation::Nowhere }
}
