//! The objects in the sources of an Application or a Kustomization that the controller does not apply.

use crate::base::{VecMap, VecSet};
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::gitops_resource::{Resource, Role};
use crate::import::syntax::tree::{YamlNode, YamlValue};

/// Source: Argo CD, docs/user-guide/sync-waves.md.
const HOOK_ANNOTATION: &str = "argocd.argoproj.io/hook";
/// The hooks whose objects do not exist while an Application is healthy.
const IDLE_HOOKS: [&str; 4] = ["Skip", "SyncFail", "PreDelete", "PostDelete"];
pub(super) const SSA_KEY: &str = "kustomize.toolkit.fluxcd.io/ssa";
/// Source: fluxcd/kustomize-controller, `ExclusionSelector`.
const FLUX_EXCLUSIONS: [(&str, &str); 2] = [(SSA_KEY, "Ignore"), ("kustomize.toolkit.fluxcd.io/reconcile", "disabled")];
const READ_LIVE_OBJECT: &str =
    "if the cluster has it, add the output of `kubectl get -o yaml` for it to the input; then accept this gap";

/// Whether a label or an annotation has the value, in any case. Source: fluxcd/pkg, `AnyInMetadata`.
pub(super) fn has_mark(object: &Object<'_>, key: &str, value: &str) -> bool {
    [object.label(key), object.annotation(key)].into_iter().flatten().any(|own| own.eq_ignore_ascii_case(value))
}

/// Why an object is not applied.
enum Skip {
    /// It is not in the cluster. Holds a clause.
    Absent(String),
    /// The cluster may have it in any state, from before it was marked. Holds the mark.
    Unmanaged(String),
}

fn skipped_by_flux(object: &Object<'_>) -> Option<Skip> {
    let (key, value) = FLUX_EXCLUSIONS.iter().find(|(key, value)| has_mark(object, key, value))?;
    Some(Skip::Unmanaged(format!("{key}: {value}")))
}

fn skipped_by_hook(object: &Object<'_>) -> Option<Skip> {
    let hooks = object.annotation(HOOK_ANNOTATION)?.trim();
    let is_idle = hooks.split(',').all(|hook| IDLE_HOOKS.contains(&hook.trim()));
    is_idle.then(|| Skip::Absent(format!("it has the hook `{hooks}`")))
}

impl Skip {
    fn message(&self, object: &Object<'_>, files: &InputFiles) -> Message {
        let place = files.format_location(object.yaml);
        let name = object.display_name();
        match self {
            Skip::Absent(reason) => {
                Message::warning(code::DOUBTFUL, place, format!("Argo CD does not apply {name}, because {reason}"))
            }
            Skip::Unmanaged(mark) => {
                let text = format!("Flux does not apply {name}, which has `{mark}`, so it is left out");
                Message::warning(code::NOT_RENDERED, place, text).with_help(READ_LIVE_OBJECT)
            }
        }
    }
}

/// Removes the objects from `first_document` on that are marked to be skipped, or that a later source of an Application
/// defines again. `source_starts` has the first file index of each source. Source: Argo CD,
/// docs/user-guide/multiple_sources.md.
pub(super) fn remove(files: &mut InputFiles, deployer: &Resource, first_document: usize, source_starts: &[u32]) {
    let source_of = |it: &Object<'_>| source_starts.partition_point(|start| *start <= it.yaml.file_index);
    let objects = FlattenedObjects::from_documents(&files.documents[first_document..]).objects;
    let key = |it: &Object<'_>| format!("{} {}/{}", it.qualified_kind(), it.namespace, it.name);
    let mut last_source = VecMap::new();
    for object in &objects {
        last_source.insert(key(object), source_of(object));
    }
    let mut unapplied = VecSet::new();
    let mut locations = VecSet::new();
    let mut messages = Vec::new();
    for object in &objects {
        let is_redefined = !object.name.is_empty() && last_source.get(&key(object)) != Some(&source_of(object));
        let skip = if deployer.role == Role::Kustomization {
            skipped_by_flux(object)
        } else if is_redefined {
            Some(Skip::Absent("a later source defines it again".to_owned()))
        } else {
            skipped_by_hook(object).filter(|_| deployer.role == Role::Application)
        };
        let Some(skip) = skip else { continue };
        unapplied.insert(object.definition());
        locations.insert((object.yaml.file_index, object.yaml.node.line));
        messages.extend((object.kind != Kind::Irrelevant).then(|| skip.message(object, files)));
    }
    files.messages.extend(messages);
    for resource in &mut files.gitops_resources {
        resource.is_left_out |= locations.contains(&(resource.file_index, resource.node.line));
    }
    // An empty list stands for no object, whether it is a document or an item of a list.
    let clear = |node: &mut YamlNode| {
        if unapplied.contains(&Definition::of(node)) {
            node.value = YamlValue::List(Vec::new());
        }
    };
    for document in files.documents[first_document..].iter_mut().filter(|_| !unapplied.is_empty()) {
        document.node.edit_recursively(&clear);
    }
}
