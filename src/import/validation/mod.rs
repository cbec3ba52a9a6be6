//! Finds what a Kubernetes API server would reject in a strict `kubectl apply`. The objects are still imported.
//!
//! A rejection is a warning, unless it leaves open what a simulated field will be once it is corrected. That is a gap.
//! No message of the import quotes a value, which may be a password.

mod relations;
mod requests;
pub(super) mod scalars;
pub(super) mod schema;
mod walk;

use serde_json::Value as Json;

use self::schema::SCHEMA;
use self::walk::Walk;
use super::checks::lints::{RemovedApiUse, removed_apis};
use super::fields;
use super::message::{Message, code};
use super::objects::kinds::Kind;
use super::objects::{FlattenedObjects, Object};
use super::output::gaps::UnsimulatedInput;
use super::output::tables::ScenarioTable;
use super::sources::files::InputFiles;
use super::sources::kustomize::KustomizeRole;
use super::syntax::file_names::FileNames;
use super::syntax::tree::{Document, Location, YamlNode};
use crate::base::{Collect, Version};

/// How much of the schema applies to an object. The order matters: each variant reports all that earlier ones do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    /// Another kind with the same fields, such as an Argo Rollout.
    Lookalike,
    /// A kustomization may still change the object, or it is a patch.
    Fragment,
    /// The object has another API version than the schema, or a cluster has exported it.
    Whole,
    /// A complete manifest with the API version of the schema.
    Current,
    /// kubectl sends the object, decoded and with its defaults, to a cluster.
    Request,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    Type,
    /// A misspelt field, or a malformed name.
    Syntax,
    /// A field that is missing, or that no known field resembles.
    Omission,
    /// A value that is out of range, or not one of the choices.
    Value,
    Conflict,
}

#[derive(Clone, Debug)]
struct Rejection<'a> {
    object: Object<'a>,
    /// The keys that lead to the field.
    path: Vec<&'a str>,
    location: Location,
    flaw: Flaw,
    /// Completes a sentence whose subject is the field.
    problem: String,
    help: String,
    /// The path with list indexes, such as `spec.ports[0].name`.
    indexed: String,
    /// The API server's words, in which `{}` stands for the value.
    answer: Option<String>,
}

/// Adds the gaps to `tables` and the warnings to `messages`. Returns all that a cluster of `version` would reject.
pub(super) fn report(
    objects: &[Object<'_>],
    files: &InputFiles,
    version: Version,
    tables: &mut [ScenarioTable],
    messages: &mut Vec<Message>,
) -> Vec<Message> {
    let names = &files.file_names;
    let known_gaps = tables.iter().flat_map(|table| &table.unsimulated_inputs).map(|gap| gap.id.clone()).collect_set();
    let manifests = objects.iter().filter(|_| files.live_cluster.is_none());
    let mut rejected = Vec::new();
    for rejection in manifests.filter_map(|object| validate(*object, files, version)).flatten() {
        rejected.push(rejection.warning(names));
        match (rejection.gap().filter(|gap| !known_gaps.contains(&gap.id)), tables.first_mut()) {
            (Some(gap), Some(table)) => table.unsimulated_inputs.push(gap),
            _ => messages.push(rejection.warning(names)),
        }
    }
    for RemovedApiUse { warning, is_gone } in removed_apis(objects, names, version) {
        rejected.extend(is_gone.then(|| warning.clone()));
        messages.push(warning);
    }
    rejected
}

/// The errors with which an API server answers a request. `node` and `json` are the same object.
pub(super) fn field_errors(node: YamlNode, json: &Json, minor: u16) -> Vec<String> {
    let documents = [Document { file_index: 0, node }];
    let Some(object) = FlattenedObjects::from_documents(&documents).objects.pop() else { return Vec::new() };
    let Some(kind) = SCHEMA.kinds.iter().find(|kind| kind.name == object.kind_name) else { return Vec::new() };
    Walk::run(object, kind.type_name, Scope::Request, minor).iter().map(|it| it.field_error(json)).collect_vec()
}

fn validate<'a>(object: Object<'a>, files: &InputFiles, version: Version) -> Option<Vec<Rejection<'a>>> {
    if matches!(object.kind, Kind::Irrelevant | Kind::Other | Kind::KnownCustomResource | Kind::RoutingConfig) {
        return None;
    }
    let name = if object.kind == Kind::Deployment { "Deployment" } else { object.kind_name };
    let kind = SCHEMA.kinds.iter().find(|kind| kind.name == name)?;
    let is_current = kind.api_version == object.api_version;
    // The backends of an older Ingress have other fields.
    if !is_current && object.kind == Kind::Ingress {
        return None;
    }
    let scope = if name != object.kind_name {
        Scope::Lookalike
    } else if *files.kustomize_role(object.yaml) != KustomizeRole::Standalone {
        Scope::Fragment
    } else if !is_current || object.is_exported_from_cluster() {
        Scope::Whole
    } else {
        Scope::Current
    };
    Some(Walk::run(object, kind.type_name, scope, version.minor))
}

impl Rejection<'_> {
    fn field(&self) -> &str {
        self.path.last().copied().unwrap_or_default()
    }

    fn field_error(&self, object: &Json) -> String {
        let path = self.indexed.trim_end_matches('.');
        let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
        let value = object.pointer(&pointer).unwrap_or(&Json::Null);
        // A container or a list of them may hold a password.
        let is_shown = value.as_array().is_none_or(|items| items.iter().all(Json::is_string));
        match &self.answer {
            Some(words) => format!("{path}: {}", words.replacen("{}", &value.to_string(), 1)),
            None if value.is_null() || !is_shown => format!("{path}: Invalid value: {}", self.problem),
            None => format!("{path}: Invalid value: {value}: {}", self.problem),
        }
    }

    fn warning(&self, names: &FileNames) -> Message {
        let text = format!("`{}` {}, which the API server rejects", self.field(), self.problem);
        Message::warning(code::DOUBTFUL, self.location.format(names), text).with_help(&self.help)
    }

    fn gap(&self) -> Option<UnsimulatedInput> {
        if !matches!(self.flaw, Flaw::Value | Flaw::Conflict) || !fields::is_simulated(&self.object, &self.path) {
            return None;
        }
        let owner = self.object.display_name();
        let message = format!("`{}` of {owner} {}, which the API server rejects", self.field(), self.problem);
        let gap = UnsimulatedInput::for_unsupported_field(self.field(), &self.object, message, &self.help);
        Some(gap.with_location(self.location))
    }
}
