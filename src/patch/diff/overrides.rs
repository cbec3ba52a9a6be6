//! Edits the overlay where it overrides its base: a replica count, or the values of a HelmRelease.

use super::editor::Rewrite;
use super::merge::same;
use super::obstacle::Obstacle;
use super::releases::entry;
use super::{SourceEdit, Workspace};
use crate::import::objects::Object;
use crate::import::syntax::tree::{Lists, YamlNode, YamlRef, YamlValue};
use crate::patch::yaml::Yaml;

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
        let edit = self.plan_in_overlay(change, copy, &|document| rewrite_count(document, object, key, &new))?;
        let mut rest = patched.clone();
        rest.merge(&nested(&["spec", key], old), Lists::Replace);
        Some((edit, rest))
    }

    /// Adds a HelmRelease's new values to its overlay's patch of it, where they reach no other environment. `None`
    /// without such a patch, or if another overlay builds on this one.
    pub(super) fn plan_values(&self, change: usize, copy: usize) -> Option<SourceEdit<'_>> {
        let release = Some(&self.objects[copy]).filter(|object| object.kind_name == "HelmRelease")?;
        let patched = &self.changes[change].patched;
        let edit = self.plan_in_overlay(change, copy, &|document| rewrite_release(document, release, patched));
        edit.filter(|edit| !edit.is_in_base)
    }

    /// Edits the first document of the overlay's own files that `rewrite` accepts. The edit of a count with a comment
    /// is returned too, so that the caller reports it and does not edit the base instead.
    fn plan_in_overlay(
        &self,
        change: usize,
        copy: usize,
        rewrite: &dyn Fn(&YamlNode) -> Option<Rewrite<'_>>,
    ) -> Option<SourceEdit<'_>> {
        let overlay = self.origins.get(&self.objects[copy].yaml.file_index)?.overlay()?;
        let mut others = self.neighbors.iter().chain(&self.overlays).filter(|other| other.root != overlay.root);
        let is_in_base = others.any(|other| other.folders.contains(&overlay.root));
        overlay.own_patches.iter().find_map(|path| {
            let (path, source) = self.sources.get_key_value(path)?;
            let rewrite = source.documents.iter().find_map(|document| rewrite(&document.node))?;
            let checked = source.check(&rewrite);
            let has_comment = matches!(checked, Err(Obstacle::Remark(_)));
            let is_editable = checked.is_ok() && !source.is_generated() && self.directory.name(path).is_ok();
            (is_editable || has_comment).then_some(SourceEdit { change, copy, path, rewrite, is_in_base })
        })
    }
}

/// The patch `document` once it turns `release` into `patched`. `None` if it is for another object.
fn rewrite_release<'s>(document: &'s YamlNode, release: &Object<'_>, patched: &YamlNode) -> Option<Rewrite<'s>> {
    let root = document.root();
    if root.text_at("kind") != Some(release.kind_name) || root.text_at("metadata.name") != Some(release.name) {
        return None;
    }
    let mut new = document.clone();
    extend_patch(&mut new, release.yaml.node, patched);
    Some(Rewrite { old: document, new, added: None })
}

/// Adds the differences between `old` and `new` to a strategic merge patch. A removed key leaves the patch if it is
/// there, and otherwise gets a null, which removes it from the base.
fn extend_patch(patch: &mut YamlNode, old: &YamlNode, new: &YamlNode) {
    let (YamlValue::Map(entries), YamlValue::Map(_), YamlValue::Map(_)) = (&mut patch.value, &old.value, &new.value)
    else {
        return patch.value.clone_from(&new.value);
    };
    for (key, _) in old.root().map_entries().filter(|(key, _)| new.child(key).is_none()) {
        match entries.iter().position(|(own, _)| **own == *key) {
            Some(index) => drop(entries.remove(index)),
            None => entries.push((key.into(), Yaml::Null.to_node(new.line))),
        }
    }
    let absent = Yaml::Null.to_node(new.line);
    for (key, value) in new.root().map_entries() {
        let before = old.child(key).unwrap_or(&absent);
        if !same(before, value.node)
            && let Some(own) = entry(patch, key)
        {
            extend_patch(own, before, value.node);
        }
    }
}

/// The kustomization or patch `document` with `count`, if it sets the field `key` of `object`.
fn rewrite_count<'s>(document: &'s YamlNode, object: &Object<'_>, key: &str, count: &YamlNode) -> Option<Rewrite<'s>> {
    let root = document.root();
    let mut new = document.clone();
    if root.text_at("kind") == Some(object.kind_name) {
        root.field("spec")?.field(key).filter(|_| is_named(root, "metadata.name", object))?;
        new.merge(&nested(&["spec", key], count.clone()), Lists::Replace);
    } else {
        let mut entries = root.items_at("replicas").filter(|_| key == "replicas");
        let index = entries.position(|entry| is_named(entry, "name", object))?;
        let mut list = root.field("replicas")?.node.clone();
        let YamlValue::List(items) = &mut list.value else { return None };
        items[index].merge(&nested(&["count"], count.clone()), Lists::Replace);
        new.merge(&nested(&["replicas"], list), Lists::Replace);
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
