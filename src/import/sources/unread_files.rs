//! Reports the files that stand for manifests, but from which no object is read. Each is the gap `unread:PATH`.

use std::path::Path;

use super::disk::read_text;
use super::files::InputFiles;
use crate::base::Collect;
use crate::config::escape::shell_quote;
use crate::import::message::{Message, code};
use crate::import::objects::FlattenedObjects;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::sniff::looks_like_manifest;
use crate::import::syntax::stand_ins::{StandIn, is_failure};
use crate::import::syntax::tree::{YamlNode, YamlRef};
use crate::import::syntax::unrendered::literal_kinds;
use crate::import::syntax::yaml::parse_whole;

/// How a string that is a manifest starts. A script that only contains one starts otherwise.
const MANIFEST_STARTS: [&str; 4] = ["apiVersion:", "kind:", "metadata:", "{"];
/// The arguments of Ansible's `k8s` module that have an object, whose `kind` may be another argument.
const ANSIBLE_DEFINITIONS: [&str; 3] = ["definition", "resource_definition", "inline"];

impl InputFiles {
    /// Reports a stand-in: as an error if the user named the file, and otherwise as a gap.
    pub(super) fn report_stand_in(&mut self, name: &str, stand_in: StandIn, named_by_user: bool) {
        self.messages.push(match named_by_user {
            true => Message::error(code::NO_OBJECT, name, stand_in.problem())
                .with_help(format!("{}, or leave it out", stand_in.remedy())),
            false => unread(name, name, stand_in.problem(), stand_in.remedy()),
        });
    }

    /// Reports a resource of a kustomization if it is empty. kustomize builds without it.
    pub(super) fn check_resource(&mut self, file: &Path) {
        if read_text(file).is_some_and(|text| text.trim().is_empty()) {
            let help = "write it again, or remove it from the kustomization";
            let warning = Message::warning(code::UNREAD_FILE, file.display().to_string(), StandIn::Empty.problem());
            self.messages.push(warning.with_help(help));
        }
    }

    /// Reports a document among a file's objects that is an error message, or in which objects are nested. `first` is
    /// the index of the file's first document.
    pub(super) fn check_other_documents(&mut self, name: &str, first: usize) {
        let documents = &self.documents[first..];
        let failure = documents.iter().find(|it| is_failure(it.node.root())).map(|it| {
            let place = format!("{name}:{}", it.node.line);
            unread(&place, name, StandIn::Message.problem(), StandIn::Message.remedy())
        });
        let others = FlattenedObjects::from_documents(documents).untyped_documents;
        let warning = failure.or_else(|| nested_warning(name, &others));
        self.messages.extend(warning);
    }
}

/// The gap for a file without objects of its own in which some are nested, as in the output of Jsonnet or in an Ansible
/// task.
pub(super) fn nested_objects(name: &str, text: &str, documents: &[YamlRef<'_>]) -> Option<Message> {
    if !looks_like_manifest(text) && !text.contains("definition") {
        return None;
    }
    // The first parse has dropped long strings, which may be manifests.
    let whole = parse_whole(text).map(|(whole, _)| whole).unwrap_or_default();
    let roots = whole.iter().map(YamlNode::root).chain(documents.iter().copied());
    nested_warning(name, &roots.collect_vec())
}

fn nested_warning(name: &str, documents: &[YamlRef<'_>]) -> Option<Message> {
    let line = documents.iter().find_map(|document| nested_line(*document))?;
    let problem = "this Kubernetes object is nested in other data, so it is not read";
    Some(unread(&format!("{name}:{line}"), name, problem, "pass the objects as documents or a List"))
}

fn unread(place: &str, name: &str, problem: &str, remedy: &str) -> Message {
    let help = format!("{remedy}, or leave the file out with --exclude {}", shell_quote(name));
    Message::warning(code::UNREAD_FILE, place, problem).with_help(help)
}

/// The line of the first object at or below `yaml` that could affect an upgrade.
fn nested_line(yaml: YamlRef<'_>) -> Option<u32> {
    if let Some(text) = yaml.text() {
        return is_embedded_manifest(text).then_some(yaml.node.line);
    }
    if is_relevant_object(yaml) {
        return Some(yaml.node.line);
    }
    yaml.list_items().chain(yaml.map_entries().map(|(_, value)| value)).find_map(nested_line)
}

/// A reference to an object has no `spec`, and neither has a Secret or a ConfigMap.
fn is_relevant_object(yaml: YamlRef<'_>) -> bool {
    let Some(kind) = yaml.text_at("kind") else { return false };
    if let Some(definition) = ANSIBLE_DEFINITIONS.iter().find_map(|key| yaml.field(key)) {
        return definition.field("spec").is_some() && !is_irrelevant(yaml.text_at("api_version").unwrap_or("v1"), kind);
    }
    let Some(api_version) = yaml.text_at("apiVersion") else { return false };
    let has_body = ["spec", "webhooks", "nodeGroups", "managedNodeGroups"].iter().any(|key| yaml.field(key).is_some());
    has_body && !api_version.starts_with(|c: char| c.is_ascii_digit()) && !is_irrelevant(api_version, kind)
}

fn is_embedded_manifest(text: &str) -> bool {
    let mut code = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#') && !line.starts_with("---"));
    let starts_so = code.next().is_some_and(|line| MANIFEST_STARTS.iter().any(|start| line.starts_with(start)));
    if !starts_so || !looks_like_manifest(text) {
        return false;
    }
    match parse_whole(text) {
        Some((documents, _)) => documents.iter().any(|document| is_relevant_object(document.root())),
        None => text.contains("\nspec:") && !has_only_irrelevant_kinds(text),
    }
}

/// Whether all kinds of a template are readable, and cannot affect an upgrade.
pub(super) fn has_only_irrelevant_kinds(template: &str) -> bool {
    literal_kinds(template).is_some_and(|kinds| kinds.iter().all(|(api, kind)| is_irrelevant(api, kind)))
}

pub(super) fn is_irrelevant(api_version: &str, kind: &str) -> bool {
    let group = api_version.rsplit_once('/').map_or("", |(group, _)| group);
    Kind::classify(group, kind) == Kind::Irrelevant
}
