//! Raises a replica count where an overlay sets it: in its `replicas` field, or in one of its patch files.

use super::editor::Rewrite;
use super::{SourceEdit, Workspace};
use crate::import::objects::Object;
use crate::import::sources::values;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};

/// The fields of a spec that hold a count.
const COUNTS: [&str; 2] = ["replicas", "minReplicas"];

impl Workspace<'_> {
    /// The edit of the overlay, and the patched object with its old count. `None` unless the change raises a count that
    /// the object's overlay sets.
    pub(super) fn plan_count(&self, change: usize, copy: usize) -> Option<(SourceEdit<'_>, YamlNode)> {
        let object = &self.objects[copy];
        let patched = &self.changes[change].patched;
        let count_of = |yaml: YamlRef<'_>, key: &str| Some(yaml.field("spec")?.field(key)?.node.clone());
        let (key, old, new) = COUNTS.into_iter().find_map(|key| {
            let (old, new) = count_of(object.yaml, key).zip(count_of(patched.root(), key))?;
            (old.text() != new.text()).then_some((key, old, new))
        })?;
        let overlay = self.origins.get(&object.yaml.file_index)?.overlay()?;
        let (path, rewrite) = overlay.own_patches.iter().find_map(|path| {
            let (path, source) = self.sources.get_key_value(path)?;
            let rewrite = source.documents.iter().find_map(|it| rewrite_count(&it.node, object, key, &new))?;
            (source.check(&rewrite).is_ok() && self.directory.name(path).is_ok()).then_some((path, rewrite))
        })?;
        let mut rest = patched.clone();
        values::merge(&mut rest, &nested(&["spec", key], old));
        Some((SourceEdit { change, copy, path, rewrite, is_in_base: false }, rest))
    }
}

/// The kustomization or patch `document` with `count`, if it sets the field `key` of `object`.
fn rewrite_count<'s>(document: &'s YamlNode, object: &Object<'_>, key: &str, count: &YamlNode) -> Option<Rewrite<'s>> {
    let root = document.root();
    let mut new = document.clone();
    if root.text_at("kind") == Some(object.kind_name) {
        root.field("spec")?.field(key).filter(|_| is_named(root, "metadata.name", object))?;
        values::merge(&mut new, &nested(&["spec", key], count.clone()));
    } else {
        let mut entries = root.items_at("replicas").filter(|_| key == "replicas");
        let index = entries.position(|entry| is_named(entry, "name", object))?;
        let mut list = root.field("replicas")?.node.clone();
        let YamlValue::List(items) = &mut list.value else { return None };
        values::merge(&mut items[index], &nested(&["count"], count.clone()));
        values::merge(&mut new, &nested(&["replicas"], list));
    }
    Some(Rewrite { old: document, new, added: None })
}

/// The overlay may add a prefix or a suffix to the name. The next build confirms the guess.
fn is_named(yaml: YamlRef<'_>, path: &str, object: &Object<'_>) -> bool {
    yaml.text_at(path).is_some_and(|name| object.name.contains(name))
}

/// Mappings with only `value`, below `keys`.
fn nested(keys: &[&str], value: YamlNode) -> YamlNode {
    let wrap = |inner: YamlNode, key: &&str| YamlNode {
        line: inner.line,
        value: YamlValue::Map(vec![((*key).into(), inner)]),
    };
    keys.iter().rfold(value, wrap)
}
