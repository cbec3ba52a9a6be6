//! Objects that the input defines more than once. Identical copies are merged. Different definitions are an error,
//! because the simulation's result would depend on which one is deployed.

use std::path::Path;

use crate::base::{Collect, VecMap};
use crate::config::code as config_code;
use crate::import::message::{Message, code};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::sources::files::InputFiles;
use crate::import::sources::kustomize::KustomizeRole;
use crate::import::syntax::tree::{YamlRef, YamlValue};

/// Fields that change between two exports of the same live object although the object does not.
const VOLATILE_FIELDS: [&str; 3] = ["resourceVersion", "lastHeartbeatTime", "managedFields"];

/// Keeps one definition of each object. Objects with the same [`Object::identity`] must be adjacent.
pub(crate) fn merge_duplicate_objects(objects: &mut Vec<Object<'_>>, files: &InputFiles) -> Vec<Message> {
    let (mut kept, mut messages) = (Vec::new(), Vec::new());
    for copies in objects.chunk_by(|a, b| a.identity() == b.identity()) {
        // Objects without a name are distinct, except that a cluster has only one kubeadm ClusterConfiguration.
        if copies[0].name.is_empty() && copies[0].kind_name != "ClusterConfiguration" {
            kept.extend(copies);
            continue;
        }
        // Irrelevant kinds do not get the namespace of their GitOps Application, so these are probably distinct.
        let lacks_namespace = copies[0].yaml.get("metadata.namespace").is_none();
        if copies[0].kind == Kind::Irrelevant && lacks_namespace && files.follows_gitops() {
            kept.extend(copies);
            continue;
        }
        // `kustomize build` may rename objects, so compare only the definitions that are in the same overlay directory.
        let mut by_overlay: VecMap<Option<&Path>, &Object<'_>> = VecMap::new();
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
                files.format_location(used.yaml)
            );
            messages.push(Message::warning(code::DOUBTFUL, files.format_location(other.yaml), text));
        }
        kept.push(*used);
    }
    *objects = kept;
    messages
}

/// The pairs of files, by index, whose definitions [`merge_duplicate_objects`] rejects.
pub(in crate::import) fn conflicting_files(objects: &[Object<'_>], files: &InputFiles) -> Vec<[u32; 2]> {
    let mut pairs = Vec::new();
    let groups = objects.chunk_by(|a, b| a.identity() == b.identity());
    for copies in groups.filter(|it| it[0].kind != Kind::Irrelevant && !it[0].name.is_empty()) {
        for (index, copy) in copies.iter().enumerate() {
            let rivals =
                copies[..index].iter().filter(|it| overlay_directory(it, files) == overlay_directory(copy, files));
            // The files are in name order, so the nearest rival shares the deepest directory.
            let rival = rivals.rev().find(|it| !is_same_definition(it, copy));
            pairs.extend(rival.map(|it| [it.yaml.file_index, copy.yaml.file_index]));
        }
    }
    pairs
}

fn overlay_directory<'f>(object: &Object<'_>, files: &'f InputFiles) -> Option<&'f Path> {
    match files.kustomize_role(object.yaml) {
        KustomizeRole::Overlaid { folder, .. } => Some(folder),
        KustomizeRole::Standalone | KustomizeRole::Patch | KustomizeRole::WrittenByAdvise => None,
    }
}

fn conflict_message(first: &Object<'_>, second: &Object<'_>, files: &InputFiles) -> Message {
    let place = files.format_location(second.yaml);
    let text = format!("{} has a different definition at {}", second.display_name(), files.format_location(first.yaml));
    if second.kind == Kind::Irrelevant {
        return Message::warning(config_code::DUPLICATE, place, format!("{text}; neither affects an upgrade"));
    }
    Message::error(config_code::DUPLICATE, place, text)
        .with_help("pass the files of only one cluster or environment, or remove the outdated definition")
}

/// Whether two objects with the same identity agree, regardless of format, key order and quoting.
pub(crate) fn is_same_definition(a: &Object<'_>, b: &Object<'_>) -> bool {
    // Ignore fields that a duplicate may omit: `apiVersion` and `kind` in a typed list, and the default namespace.
    let same_metadata = match (a.yaml.field("metadata"), b.yaml.field("metadata")) {
        (Some(a), Some(b)) => have_equal_fields(a, b, &["namespace"]),
        (a, b) => a.is_none() && b.is_none(),
    };
    std::ptr::eq(a.yaml.node, b.yaml.node)
        || a.api_version == b.api_version
            && same_metadata
            && have_equal_fields(a.yaml, b.yaml, &["apiVersion", "kind", "metadata"])
}

fn have_equal_fields(a: YamlRef<'_>, b: YamlRef<'_>, ignored_keys: &[&str]) -> bool {
    let (a, b) = (non_null_fields_to_compare(a, ignored_keys), non_null_fields_to_compare(b, ignored_keys));
    a.len() == b.len() && a.iter().zip(&b).all(|(a, b)| a.0 == b.0 && are_equal_values(*a.1, *b.1))
}

fn non_null_fields_to_compare<'a>(yaml: YamlRef<'a>, ignored_keys: &[&str]) -> VecMap<&'a str, YamlRef<'a>> {
    let is_compared = |key: &str| !ignored_keys.contains(&key) && !VOLATILE_FIELDS.contains(&key);
    yaml.map_entries().filter(|(key, value)| is_compared(key) && !value.node.is_null()).collect_map()
}

pub(crate) fn are_equal_values(a: YamlRef<'_>, b: YamlRef<'_>) -> bool {
    match (&a.node.value, &b.node.value) {
        (YamlValue::Scalar { .. }, YamlValue::Scalar { .. }) => a.text() == b.text(),
        (YamlValue::List(left), YamlValue::List(right)) => {
            left.len() == right.len() && a.list_items().zip(b.list_items()).all(|(a, b)| are_equal_values(a, b))
        }
        (YamlValue::Map(_), YamlValue::Map(_)) => have_equal_fields(a, b, &[]),
        (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => false,
    }
}
