//! Takes the objects from the import's input, and puts changed ones back.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::json::{annotate, annotation, from_yaml, to_yaml};
use super::store::namespace;
use crate::base::json::{at, entries, entry, fill, place, remove, set, text};
use crate::base::{Collect, VecSet};
use crate::import::Options;
use crate::import::checks::{damaged_objects, duplicates};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, FlattenedObjects, Object, ObjectFilter};
use crate::import::sources::files::InputFiles;
use crate::import::sources::read::filtered_sorted_objects;
use crate::import::syntax::tree::{Document, YamlNode, YamlValue};
use crate::import::syntax::yaml::LAST_APPLIED;
use crate::scenario::commands::manifests::{Background, RunbookMarks};
use crate::strategy::runbook::objects::{ObjectKey, Objects};
use crate::strategy::runbook::print;
use crate::strategy::runbook::tools::kubectl::kinds::ResourceKind;

/// The file name in the location of an object that a command has created.
const CREATED_BY: &str = "<kubectl>";
/// The endings of the kinds that allow or route requests by pod labels.
const POLICY_KINDS: [&str; 3] = ["NetworkPolicy", "AuthorizationPolicy", "DestinationRule"];

impl Background {
    fn new(files: &InputFiles, objects: &[Object<'_>]) -> Background {
        let mut residents = BTreeMap::new();
        let mut digests = BTreeMap::new();
        let mut data_keys = BTreeSet::new();
        let mut policy_labels = BTreeSet::new();
        let writable: BTreeSet<_> = objects.iter().filter(|it| is_writable(it)).map(key_of).collect_plain();
        for object in objects.iter().filter(|object| !is_writable(object)) {
            let is_owned = deployment_of(object).is_some_and(|owner| writable.contains(&owner));
            let is_derived = is_owned || matches!(object.kind_name, "Endpoints" | "EndpointSlice" | "Event");
            if !is_derived && !matches!(object.kind, Kind::Irrelevant | Kind::ConfigMap) {
                residents.entry(object.namespace.to_owned()).or_insert_with(|| object.display_name());
            }
            data_keys.extend(object.yaml.entries_at("data").map(|(key, _)| (key_of(object), key.to_owned())));
            if POLICY_KINDS.iter().any(|kind| object.kind_name.ends_with(kind)) {
                policy_labels.extend(selected_labels(object).into_iter().map(|key| (key_of(object), key.to_owned())));
            }
            if !object.is_exported_from_cluster() {
                let mut hashes = vec![digest(from_yaml(object.yaml))];
                if !files.edited.contains(&key_of(object)) {
                    hashes.extend(files.digests.get(&object.yaml.file_index));
                }
                digests.insert(key_of(object), hashes);
            } else if !is_derived {
                digests.insert(key_of(object), Vec::new());
            }
        }
        let has_nodes = objects.iter().any(|object| object.kind == Kind::Node);
        Background {
            namespace: files.assumed_namespace.clone(),
            has_nodes,
            residents,
            digests,
            data_keys,
            autoscaled: objects.iter().filter_map(scale_target).collect_plain(),
            policy_labels,
        }
    }

    pub(super) fn has_manifest(&self, key: &ObjectKey) -> bool {
        self.digests.get(key).is_some_and(|hashes| !hashes.is_empty())
    }

    /// Whether the input has this manifest. If the import dropped a part of it, only the same file proves that.
    pub(super) fn has_same(&self, manifest: &Json, file: blake3::Hash) -> bool {
        let Some(known) = self.digests.get(&ObjectKey::of(manifest)) else { return false };
        known.contains(&file) || known.contains(&digest(manifest.clone()))
    }
}

fn scale_target(scaler: &Object<'_>) -> Option<ObjectKey> {
    let is_scaler = matches!(scaler.kind, Kind::Hpa | Kind::ScaledObject);
    let target = scaler.yaml.get("spec.scaleTargetRef").filter(|_| is_scaler)?;
    Some(ObjectKey::new(target.text_at("kind").unwrap_or("Deployment"), scaler.namespace, target.text_at("name")?))
}

fn selected_labels<'a>(policy: &Object<'a>) -> Vec<&'a str> {
    let mut keys = Vec::new();
    let mut open = Vec::from_iter(policy.yaml.get("spec"));
    while let Some(yaml) = open.pop() {
        keys.extend(yaml.entries_at("matchLabels").chain(yaml.entries_at("labels")).map(|(key, _)| key));
        keys.extend(yaml.items_at("matchExpressions").filter_map(|term| term.text_at("key")));
        open.extend(yaml.map_entries().filter(|(key, _)| *key != "namespaceSelector").map(|(_, value)| value));
        open.extend(yaml.list_items());
    }
    keys
}

fn digest(mut manifest: Json) -> blake3::Hash {
    remove(entry(&mut manifest, "metadata"), "namespace");
    blake3::hash(manifest.to_string().as_bytes())
}

/// `None` for a kind that is not stored. A custom resource may reuse the name of one, but its group has a dot.
pub(super) fn stored_kind(api_version: &str, kind: &str) -> Option<ResourceKind> {
    ResourceKind::find(kind).filter(|kind| kind.is_stored() && !api_version.contains('.'))
}

fn is_writable(object: &Object<'_>) -> bool {
    stored_kind(object.api_version, object.kind_name).is_some_and(ResourceKind::is_writable)
}

pub(crate) fn key_of(object: &Object<'_>) -> ObjectKey {
    let namespace = if object.kind == Kind::Namespace { "" } else { object.namespace };
    ObjectKey::new(object.kind_name, namespace, object.name)
}

/// The owner of a ReplicaSet or of its Pod. A ReplicaSet's name is its Deployment's plus a hash.
fn deployment_of(object: &Object<'_>) -> Option<ObjectKey> {
    let name = match (object.kind_name, object.owner_kind_and_name()?) {
        ("ReplicaSet", ("Deployment", name)) => name,
        ("Pod", ("ReplicaSet", name)) => name.rsplit_once('-')?.0,
        _ => return None,
    };
    Some(ObjectKey::new("Deployment", object.namespace, name))
}

/// The definition of each object that the import uses.
fn imported<'a>(files: &'a InputFiles, filter: &ObjectFilter) -> Vec<Object<'a>> {
    let mut objects = filtered_sorted_objects(files, filter);
    damaged_objects::remove_incomplete_objects(&mut objects, files);
    duplicates::merge_duplicate_objects(&mut objects, files);
    objects
}

/// Stores the manifest in its own annotation, as `kubectl apply` does.
pub(super) fn save_config(manifest: &mut Json) {
    let annotations = place(manifest, "metadata.annotations");
    // This leaves an empty mapping, which kubectl also records.
    entry(annotations, LAST_APPLIED);
    remove(annotations, LAST_APPLIED);
    let text = print::compact_json(manifest) + "\n";
    annotate(manifest, LAST_APPLIED, text);
}

fn to_json(object: &Object<'_>) -> Json {
    let mut json = from_yaml(object.yaml);
    fill(&mut json, "apiVersion", object.api_version.into());
    fill(&mut json, "kind", object.kind_name.into());
    let metadata = entry(&mut json, "metadata");
    set(metadata, "name", object.name.into());
    set(metadata, "namespace", (object.kind != Kind::Namespace).then_some(object.namespace).into());
    // A manifest is taken to be deployed with `kubectl apply`. An exported object shows whether it was.
    if !object.is_exported_from_cluster() && annotation(&json, LAST_APPLIED).is_none() {
        save_config(&mut json);
    }
    json
}

/// The input's workloads, PDBs and Services, and a Namespace for each one in use. A manifest counts as applied.
pub(crate) fn objects_of(files: &InputFiles, options: &Options) -> (Vec<Json>, Background) {
    let objects = imported(files, &options.filter);
    let stated = objects.iter().filter(|it| it.kind == Kind::Namespace).map(|it| it.name).collect_set();
    let used = objects.iter().map(|it| it.namespace).filter(|name| !stated.contains(name)).collect_set();
    let stored = objects.iter().filter(|it| stored_kind(it.api_version, it.kind_name).is_some());
    let stored = stored.map(to_json).chain(used.into_iter().map(namespace));
    (stored.collect_vec(), Background::new(files, &objects))
}

/// For each file of a patched input, the manifests that the patch has changed or that kubectl can change.
pub(crate) fn patched_files(files: &InputFiles) -> BTreeMap<String, String> {
    let mut texts = BTreeMap::<_, String>::new();
    if files.edited.is_empty() {
        return texts;
    }
    let objects = FlattenedObjects::from_documents(&files.documents).objects;
    for object in objects.iter().filter(|it| is_writable(it) || files.edited.contains(&key_of(it))) {
        let text = texts.entry(files.file_names[object.yaml.file_index as usize].to_owned()).or_default();
        text.extend(["---\n", &print::compact_json(&from_yaml(object.yaml)), "\n"]);
    }
    texts
}

/// A copy of the input in which `objects` replace all Deployments, PDBs and Services. Other kinds are added if absent.
pub(crate) fn with_objects(files: &InputFiles, objects: &Objects, marks: &RunbookMarks) -> InputFiles {
    let mut copy = files.clone();
    let given = FlattenedObjects::from_documents(&copy.documents).objects;
    let mut sources = BTreeMap::new();
    let mut kept = BTreeSet::new();
    let mut dropped = Vec::new();
    for object in given.iter().filter(|it| stored_kind(it.api_version, it.kind_name).is_some()) {
        let key = key_of(object);
        // An unchanged object is replaced too, or its defaults would count as a part of its first change.
        if !is_writable(object) || object.kind == Kind::Namespace {
            kept.insert(key);
        } else {
            dropped.push(object.definition());
            sources.entry(key).or_insert(object.yaml);
        }
    }
    let is_deleted = |owner: ObjectKey| sources.contains_key(&owner) && !objects.contains_key(&owner);
    dropped.extend(given.iter().filter(|it| deployment_of(it).is_some_and(is_deleted)).map(Object::definition));
    let created = copy.file_names.len() as u32;
    copy.marks = RunbookMarks { own_file: Some(created), ..marks.clone() };
    let mut added = Vec::new();
    for (key, object) in objects.iter().filter(|(key, object)| !kept.contains(*key) && !is_bare_namespace(object)) {
        let source = sources.get(key);
        let node = to_yaml(object, source.map(|it| it.node), added.len() as u32 + 1);
        added.push(Document { file_index: source.map_or(created, |it| it.file_index), node });
    }
    erase(&mut copy.documents, &dropped.into_iter().collect_set());
    if added.iter().any(|document| document.file_index == created) {
        copy.file_names.push(CREATED_BY.to_owned());
    }
    copy.documents.extend(added);
    copy
}

/// Whether a Namespace has only its automatic name label. Its real labels may be unknown, so the import skips it.
fn is_bare_namespace(object: &Json) -> bool {
    text(object, "kind") == "Namespace" && entries(at(object, "metadata.labels")).count() <= 1
}

/// Turns each of the objects into an empty list.
fn erase(documents: &mut [Document], objects: &VecSet<Definition>) {
    for document in documents {
        document.node.edit_recursively(&|node: &mut YamlNode| {
            if objects.contains(&Definition::of(node)) {
                node.value = YamlValue::List(Vec::new());
            }
        });
    }
}
