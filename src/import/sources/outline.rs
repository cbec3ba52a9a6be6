//! Converts the parsed objects to one TOML table, so that the fields of two inputs can be compared.

use super::files::InputFiles;
use crate::base::Collect;
use crate::config::{InputLocation, Key, Table, Value, ValueKind};
use crate::import::syntax::tree::{YamlNode, YamlValue};

impl InputFiles {
    /// Returns all Kubernetes objects as one TOML table, with a separate `KIND.NAME` entry for each, so a `KIND` key
    /// can occur several times. Scalars become strings, and null fields are omitted.
    pub(crate) fn objects_as_toml_table(&self) -> Table {
        let entry = |object: &YamlNode| {
            let [kind, name] = ["kind", "metadata.name"].map(|path| object.root().text_at(path).unwrap_or_default());
            let named = vec![(toml_key_without_location(name), yaml_to_toml_value(object))];
            (toml_key_without_location(kind), toml_table_from_entries(named))
        };
        let entries = self.documents.iter().map(|document| entry(&document.node)).collect_vec();
        Table { entries, place: InputLocation::Nowhere }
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
