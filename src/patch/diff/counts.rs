//! Finds the comment on a replica count that a kustomization or one of its patches sets.

use std::path::Path;

use crate::base::first_some;
use crate::import::objects::Object;
use crate::import::sources::disk::read_text;
use crate::import::sources::kustomize::KUSTOMIZATION_FILE_NAMES;
use crate::import::syntax::comments;
use crate::import::syntax::tree::{YamlNode, YamlRef};
use crate::import::syntax::yaml::parse_whole;

const PATCH_LISTS: [&str; 3] = ["patches", "patchesJson6902", "patchesStrategicMerge"];

/// Whether `patched` has another count than `object`.
pub(super) fn differs(object: &Object<'_>, patched: &YamlNode) -> bool {
    let mut counts = patched.root().entries_at("spec").filter(|(name, _)| comments::names_count(name));
    counts.any(|(name, count)| object.yaml.text_at(&format!("spec.{name}")) != count.text())
}

/// The comment on a count that the kustomization in `folder` sets for `object`.
pub(super) fn comment(folder: &Path, object: &Object<'_>) -> Option<String> {
    let text = KUSTOMIZATION_FILE_NAMES.iter().find_map(|name| read_text(&folder.join(name)))?;
    let (documents, _) = parse_whole(&text)?;
    let root = documents.first()?.root();
    let entries = root.items_at("replicas").filter(|entry| may_name(entry.text_at("name"), object));
    if let Some(comment) = first_comment(&text, entries.filter_map(|entry| entry.field("count"))) {
        return Some(comment);
    }
    let mut patches = PATCH_LISTS.iter().flat_map(|list| root.items_at(list));
    patches.find_map(|entry| patch_comment(folder, entry, object))
}

fn patch_comment(folder: &Path, entry: YamlRef<'_>, object: &Object<'_>) -> Option<String> {
    if !may_name(entry.text_at("target.name"), object) {
        return None;
    }
    let source = first_some([entry.text_at("patch"), entry.text_at("path"), entry.text()])?;
    let text = read_text(&folder.join(source)).unwrap_or_else(|| source.to_owned());
    let (documents, _) = parse_whole(&text)?;
    let mut counts = Vec::new();
    for patch in documents.iter().map(YamlNode::root) {
        if entry.field("target").is_some() || may_name(patch.text_at("metadata.name"), object) {
            let fields = patch.entries_at("spec").filter(|(name, _)| comments::names_count(name));
            counts.extend(fields.map(|(_, count)| count));
            let operations = patch.list_items().filter(|it| it.text_at("path").is_some_and(comments::names_count));
            counts.extend(operations.filter_map(|operation| operation.field("value")));
        }
    }
    first_comment(&text, counts.into_iter())
}

/// An overlay may add a prefix or a suffix to a name, and a target without a plain name may select any object.
fn may_name(name: Option<&str>, object: &Object<'_>) -> bool {
    name.is_none_or(|name| object.name.contains(name) || name.contains(['*', '+', '|', '[', '^']))
}

fn first_comment<'a>(text: &str, mut counts: impl Iterator<Item = YamlRef<'a>>) -> Option<String> {
    let comments = comments::trailing(text);
    counts.find_map(|count| comments.get(&count.node.line)).map(|comment| (*comment).to_owned())
}
