//! Objects that the input defines more than once. Identical copies are merged. Different definitions are an error,
//! because the verdict would depend on which one is deployed.

use std::collections::BTreeMap;
use std::path::Path;

use super::kinds::Kind;
use super::kustomize::FileRole;
use super::message::{Message, code};
use super::objects::Object;
use super::read::Files;
use super::tree::{YamlRef, YamlValue};
use crate::base::CollectMap;
use crate::config::code as config_code;

/// Fields that change between two exports of the same live object although the object does not.
const VOLATILE_FIELDS: [&str; 3] = ["resourceVersion", "lastHeartbeatTime", "managedFields"];

/// Keeps one definition of each object. Objects with the same [`Object::identity`] must be adjacent.
pub(super) fn merge_duplicates(objects: &mut Vec<Object<'_>>, files: &Files) -> Vec<Message> {
    let (mut kept, mut messages) = (Vec::new(), Vec::new());
    for copies in objects.chunk_by(|a, b| a.identity() == b.identity()) {
        // Objects without a name are distinct, except that a cluster has only one kubeadm ClusterConfiguration.
        if copies[0].name.is_empty() && copies[0].word != "ClusterConfiguration" {
            kept.extend(copies);
            continue;
        }
        // An unbuilt kustomization may rename its objects, so definitions conflict only within one overlay.
        let mut by_overlay: BTreeMap<Option<&Path>, &Object<'_>> = BTreeMap::new();
        for copy in copies {
            let first = *by_overlay.entry(overlay_directory(copy, files)).or_insert(copy);
            if !is_same_definition(first, copy) {
                messages.push(conflict_message(first, copy, files));
            }
        }
        let mut definitions = by_overlay.into_values();
        let Some(used) = definitions.next() else { continue };
        for other in definitions.filter(|other| !is_same_definition(used, other)) {
            let text = format!(
                "skipped this kustomize variant of {}; using the definition at {}",
                other.display_name(),
                files.format_location(used.at)
            );
            messages.push(Message::warning(code::DOUBTFUL, files.format_location(other.at), text));
        }
        kept.push(*used);
    }
    *objects = kept;
    messages
}

fn overlay_directory<'f>(object: &Object<'_>, files: &'f Files) -> Option<&'f Path> {
    match files.kustomize_role(object.at) {
        FileRole::Overlaid { folder, .. } => Some(folder),
        FileRole::Standalone | FileRole::Patch | FileRole::Advice => None,
    }
}

fn conflict_message(first: &Object<'_>, second: &Object<'_>, files: &Files) -> Message {
    let place = files.format_location(second.at);
    let text = format!("{} has a different definition at {}", second.display_name(), files.format_location(first.at));
    if second.kind == Kind::Idle {
        return Message::warning(config_code::DUPLICATE, place, format!("{text}; neither affects an upgrade"));
    }
    Message::error(config_code::DUPLICATE, place, text)
        .with_help("pass the files of only one cluster or environment, or remove the outdated definition")
}

/// Whether two objects with the same identity agree, regardless of format, key order and quoting.
fn is_same_definition(a: &Object<'_>, b: &Object<'_>) -> bool {
    // The items of a typed list omit `apiVersion` and `kind`, and a manifest may omit the default namespace.
    let same_metadata = match (a.at.field("metadata"), b.at.field("metadata")) {
        (Some(a), Some(b)) => same_fields(a, b, &["namespace"]),
        (a, b) => a.is_none() && b.is_none(),
    };
    std::ptr::eq(a.at.node, b.at.node)
        || a.api == b.api && same_metadata && same_fields(a.at, b.at, &["apiVersion", "kind", "metadata"])
}

fn same_fields(a: YamlRef<'_>, b: YamlRef<'_>, ignored: &[&str]) -> bool {
    let (a, b) = (sorted_fields(a, ignored), sorted_fields(b, ignored));
    a.len() == b.len() && a.iter().zip(&b).all(|(a, b)| a.0 == b.0 && same_value(*a.1, *b.1))
}

fn sorted_fields<'a>(at: YamlRef<'a>, ignored: &[&str]) -> BTreeMap<&'a str, YamlRef<'a>> {
    let is_compared = |key: &str| !ignored.contains(&key) && !VOLATILE_FIELDS.contains(&key);
    at.entries().filter(|(key, value)| is_compared(key) && !value.node.is_null()).collect_map()
}

fn same_value(a: YamlRef<'_>, b: YamlRef<'_>) -> bool {
    match (&a.node.value, &b.node.value) {
        (YamlValue::Scalar { .. }, YamlValue::Scalar { .. }) => a.text() == b.text(),
        (YamlValue::List(left), YamlValue::List(right)) => {
            left.len() == right.len() && a.items().zip(b.items()).all(|(a, b)| same_value(a, b))
        }
        (YamlValue::Map(_), YamlValue::Map(_)) => same_fields(a, b, &[]),
        (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => false,
    }
}
