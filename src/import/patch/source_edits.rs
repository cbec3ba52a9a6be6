//! A patch as edits of the manifests themselves, which the playground's editor applies without losing comments.

use serde::Serialize;

use super::yaml::Yaml;
use crate::base::Collect;
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::{Document, YamlRef, YamlValue};

#[derive(Debug, Serialize)]
pub(crate) struct SourceEdits {
    changed: Vec<ChangedDocument>,
    /// The YAML of each new object.
    added: Vec<String>,
}

#[derive(Debug, Serialize)]
struct ChangedDocument {
    file: String,
    /// The line on which the YAML document's value starts.
    line: u32,
    fields: Vec<ChangedField>,
}

#[derive(Debug, Serialize)]
struct ChangedField {
    path: Vec<Step>,
    /// The new value as YAML. `None` removes the field.
    value: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
enum Step {
    Key(String),
    Index(usize),
}

impl SourceEdits {
    /// `patched` has the documents of `original` in the same order, and then the new ones.
    pub(crate) fn between(original: &InputFiles, patched: &InputFiles) -> SourceEdits {
        let change = |(old, new): (&Document, &Document)| {
            let mut fields = Vec::new();
            diff(Some(old.node.root()), new.node.root(), &[], &mut fields);
            let file = original.file_names[old.file_index as usize].clone();
            (!fields.is_empty()).then_some(ChangedDocument { file, line: old.node.line, fields })
        };
        let added = patched.documents.iter().skip(original.documents.len());
        SourceEdits {
            changed: original.documents.iter().zip(&patched.documents).filter_map(change).collect_vec(),
            added: added.map(|document| typed(document.node.root()).render()).collect_vec(),
        }
    }
}

fn diff(old: Option<YamlRef<'_>>, new: YamlRef<'_>, path: &[Step], fields: &mut Vec<ChangedField>) {
    let below = |step| [path, &[step]].concat();
    match (old, old.map(|old| &old.node.value), &new.node.value) {
        (_, Some(before), after) if before == after => {}
        (Some(old), Some(YamlValue::Map(_)), YamlValue::Map(_)) => {
            let child = |of: YamlRef<'_>, key| of.node.child(key).is_some();
            for (key, _) in old.map_entries().filter(|(key, _)| !child(new, key)) {
                fields.push(ChangedField { path: below(Step::Key(key.to_owned())), value: None });
            }
            for (key, value) in new.map_entries() {
                let before = old.map_entries().find(|(other, _)| *other == key).map(|(_, before)| before);
                diff(before, value, &below(Step::Key(key.to_owned())), fields);
            }
        }
        (Some(old), Some(YamlValue::List(before)), YamlValue::List(after)) if before.len() <= after.len() => {
            for (index, item) in new.list_items().enumerate() {
                diff(old.list_items().nth(index), item, &below(Step::Index(index)), fields);
            }
        }
        _ => fields.push(ChangedField { path: path.to_vec(), value: Some(typed(new).render()) }),
    }
}

/// Like [`Yaml::from_parsed`], but keeps booleans.
fn typed(yaml: YamlRef<'_>) -> Yaml {
    match &yaml.node.value {
        YamlValue::Scalar { quoted, .. } => {
            yaml.as_bool().filter(|_| !quoted).map_or_else(|| Yaml::from_parsed(yaml), Yaml::Bool)
        }
        YamlValue::List(_) => Yaml::List(yaml.list_items().map(typed).collect_vec()),
        YamlValue::Map(_) => Yaml::map(yaml.map_entries().map(|(key, value)| (key, typed(value)))),
    }
}
