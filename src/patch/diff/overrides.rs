//! Makes a change in an overlay: where it already overrides its base, or else with a new patch.

use std::path::Path;

use super::Workspace;
use super::editor::Rewrite;
use super::obstacle::Obstacle;
use super::overlays::Layer;
use super::places::{Action, Listing, NewFile, SourceEdit, Subject};
use super::releases::entry;
use crate::base::{Collect, DynSort};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::naming::to_dns_label;
use crate::import::syntax::tree::{Lists, YamlNode, YamlRef, YamlValue};
use crate::patch::edit::{Edit, EditedObject, FieldPath};
use crate::patch::folder::{kustomize_patch_target, with_object_identity};
use crate::patch::yaml::{Yaml, same};

/// The fields of a spec that hold a count.
const COUNTS: [&str; 2] = ["replicas", "minReplicas"];

impl Workspace<'_> {
    /// The edit of an overlay that sets the count which the change raises, and the patched object with its old count.
    /// `None` if there is no such overlay, or if its file has more than `readers` other readers.
    pub(super) fn plan_count<'w>(
        &'w self,
        subject: &Subject<'_>,
        readers: usize,
    ) -> Option<(Result<SourceEdit<'w>, Obstacle>, YamlNode)> {
        let object = &subject.object;
        let patched = &self.changes[subject.change].patched;
        let count_of = |yaml: YamlRef<'_>, key: &str| Some(yaml.field("spec")?.field(key)?.node.clone());
        let (key, old, new) = COUNTS.into_iter().find_map(|key| {
            let (old, new) = count_of(object.yaml, key).zip(count_of(patched.root(), key))?;
            (old.text() != new.text()).then_some((key, old, new))
        })?;
        let in_file = |path: &Path| {
            let (path, source) = self.sources.get_key_value(path)?;
            Some((path, source.documents.iter().find_map(|it| rewrite_count(&it.node, object, key, &new))?))
        };
        let (path, rewrite) = subject.layers.iter().flat_map(Layer::own_patches).find_map(|path| in_file(&path))?;
        if self.readers.count(path) > readers {
            return None;
        }
        let mut rest = patched.clone();
        rest.merge(&nested(&["spec", key], old), Lists::Replace);
        Some((self.checked(subject, path, Action::Rewrite(rewrite)), rest))
    }

    /// The strategic merge patches of the subject among the files of a kustomization.
    pub(super) fn patches_in(&self, subject: &Subject<'_>, layer: &Layer) -> Vec<(&Path, &YamlNode)> {
        let is_for_subject = |patch: &YamlNode| {
            let name = patch.root().text_at("metadata.name");
            let is_named = [subject.source.name, subject.object.name].iter().any(|own| name == Some(own));
            is_named && patch.root().text_at("kind") == Some(subject.object.kind_name)
        };
        let files = layer.own_patches().into_iter().filter_map(|path| self.sources.get_key_value(&path));
        let documents = files.flat_map(|(path, source)| source.documents.iter().map(|it| (path.as_path(), &it.node)));
        documents.filter(|(_, patch)| is_for_subject(patch)).collect_vec()
    }

    /// The edits with which the kustomization at this index of the subject's layers turns the object into `patched`.
    pub(super) fn plan_in_layer<'w>(
        &'w self,
        subject: &Subject<'_>,
        index: usize,
        patched: &YamlNode,
    ) -> Result<Vec<SourceEdit<'w>>, Obstacle> {
        let layer = &subject.layers[index];
        let mut edits = Vec::new();
        let mut edited = EditedObject::new(subject.object);
        edited.edits = Edit::between(subject.object.yaml.node, patched);
        // By convention, `replicas` is the first field of a spec.
        edited.edits.dyn_sort_by_key(|edit| edit.path != FieldPath::new("spec.replicas"));
        if !edited.edits.is_empty() {
            let extended = self.extend_existing(subject, layer, &edited, patched);
            edits.push(extended.map_or_else(|| self.checked(subject, &layer.file, new_patch(subject, &edited)), Ok)?);
        }
        for (_, pdb) in &self.changes[subject.change].pdbs {
            edits.push(self.checked(subject, &layer.file, new_pdb(subject, index, pdb))?);
        }
        Ok(edits)
    }

    /// Adds the edits to the layer's last patch of the object. `None` if it has none that can take them.
    fn extend_existing<'w>(
        &'w self,
        subject: &Subject<'_>,
        layer: &Layer,
        edited: &EditedObject<'_>,
        patched: &YamlNode,
    ) -> Option<SourceEdit<'w>> {
        let (path, old) = self.patches_in(subject, layer).pop()?;
        if self.readers.count(path) > self.readers.count(&layer.file) {
            return None;
        }
        let mut new = old.clone();
        if subject.object.kind_name == "HelmRelease" {
            extend_patch(&mut new, subject.object.yaml.node, patched);
        } else {
            let fields = edited.to_strategic_merge_patch().filter(|_| edited.is_mergeable())?;
            new.merge(&Yaml::Map(fields).to_node(old.line), Lists::ByName);
        }
        self.checked(subject, path, Action::Rewrite(Rewrite { old, new, added: Vec::new() })).ok()
    }
}

/// kustomize also finds an object by the name and the namespace that it had in its source.
fn new_patch<'w>(subject: &Subject<'_>, edited: &EditedObject<'_>) -> Action<'w> {
    let source = &subject.source;
    let (patch, target) = match edited.to_strategic_merge_patch().filter(|_| edited.is_mergeable()) {
        Some(fields) => {
            (with_object_identity(source, fields), subject.is_moved().then(|| kustomize_patch_target(source, true)))
        }
        None => (edited.to_json_patch(), Some(kustomize_patch_target(source, true))),
    };
    let kind = if source.kind == Kind::Pdb { "pdb" } else { source.kind_name };
    let stem = to_dns_label(&format!("{}-{kind}-patch", source.name));
    Action::Add(NewFile { stem, text: patch.render(), listing: Listing::Patch(target) })
}

/// The PDB as the layer at `index` must list it. That layer and those around it still add their prefixes and their
/// namespace, and those below do not.
fn new_pdb<'w>(subject: &Subject<'_>, index: usize, planned: &YamlNode) -> Action<'w> {
    let (outer, inner) = subject.layers.split_at(index + 1);
    let mut name = planned.root().text_at("metadata.name").unwrap_or_default();
    for layer in outer {
        name = layer.text("namePrefix").and_then(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        name = layer.text("nameSuffix").and_then(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
    }
    let from_below = subject
        .is_moved()
        .then_some(subject.object.namespace)
        .or_else(|| inner.iter().find_map(|layer| layer.text("namespace")));
    let namespace = from_below.or_else(|| subject.source.yaml.text_at("metadata.namespace"));
    let namespace = namespace.filter(|_| outer.iter().all(|layer| layer.text("namespace").is_none()));
    let metadata = Yaml::map([("name", name.into())].into_iter().chain(namespace.map(|it| ("namespace", it.into()))));
    let mut pdb = Yaml::typed(planned.root());
    pdb.set(&["metadata".to_owned()], metadata);
    Action::Add(NewFile { stem: to_dns_label(&format!("{name}-pdb")), text: pdb.render(), listing: Listing::Resource })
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
    Some(Rewrite { old: document, new, added: Vec::new() })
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
