//! The files of a patch folder: one for each object, a kustomize component that lists them, and a kubectl script.

use super::edit::EditedObject;
use super::planner::{NewPdb, PatchPlanner};
use super::yaml::{CommentedMapEntry, Yaml, format_yaml_comment};
use crate::base::{Collect, DynSort, VecMap};
use crate::config::escape::shell_quote;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, is_workload_kind};
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::sources::kustomize::PATCH_KUSTOMIZATION_HEADER;
use crate::import::syntax::tree::Location;

pub(crate) const APPLY_SCRIPT_FILE_NAME: &str = "apply.sh";

/// A file that holds a new Kubernetes object or the patch of an existing one.
#[derive(Clone, Debug)]
pub(crate) struct PatchFile {
    pub(crate) name: String,
    pub(crate) text: String,
    /// The kind and name of the Kubernetes object that this file patches or creates.
    pub(crate) title: String,
    /// The arguments with which kubectl applies the file. The file's path comes after these arguments.
    pub(crate) kubectl_args: Vec<String>,
    pub(crate) restarts_pods: bool,
    /// The file's entry in the kustomize component's `patches`. `None` for a new object.
    kustomize_entry: Option<Yaml>,
    /// Selects the patched object in a kustomization. `None` for a new object.
    pub(super) target: Option<Yaml>,
    /// The name of the patched object, or of the workload that gets the new one.
    pub(super) subject: String,
    pub(super) location: Location,
}

/// Returns the patch files in the order of application. Workloads come last, so that their new pods see the other
/// changes.
pub(super) fn patch_files_in_apply_order(planner: &PatchPlanner<'_, '_>) -> Vec<PatchFile> {
    let mut namesakes: VecMap<(&str, &str), usize> = VecMap::new();
    planner.input.objects.iter().for_each(|object| *namesakes.entry((object.kind_name, object.name)).or_default() += 1);
    let mut edited = planner.edited_objects.values().collect_vec();
    edited.dyn_sort_by_key(|edited| is_workload_kind(edited.object.kind));
    let mut names = UniqueNameAllocator::with_reserved(&["kustomization"]);
    let mut files = planner.new_pdbs.iter().map(|it| new_pdb_file(it, &mut names)).collect_vec();
    for edited in edited {
        let name_is_unique = namesakes[&(edited.object.kind_name, edited.object.name)] == 1;
        files.push(build_patch_file(edited, name_is_unique, &mut names));
    }
    files
}

/// A unique file name. The kind is part of it, so it is never a reserved name such as `con` on Windows.
fn allocate_patch_file_name(names: &mut UniqueNameAllocator, object: &Object<'_>, kind: &str) -> String {
    let candidates = [format!("{kind}-{}", object.name), format!("{kind}-{}-{}", object.namespace, object.name)];
    names.allocate_first_unused(&[&candidates[0], &candidates[1]]) + ".yaml"
}

fn new_pdb_file(pdb: &NewPdb<'_>, names: &mut UniqueNameAllocator) -> PatchFile {
    let workload = Object { kind_name: "PodDisruptionBudget", name: &pdb.name, ..pdb.workload };
    PatchFile {
        name: allocate_patch_file_name(names, &workload, "pdb"),
        text: pdb.manifest.render(),
        title: pdb.title(),
        kubectl_args: vec!["apply".to_owned(), "-f".to_owned()],
        restarts_pods: false,
        kustomize_entry: None,
        target: None,
        subject: pdb.workload.name.to_owned(),
        location: pdb.workload.yaml.location(),
    }
}

/// Builds the patch file for an edited object. `name_is_unique` is true if no other object has the same kind and name.
fn build_patch_file(edited: &EditedObject<'_>, name_is_unique: bool, names: &mut UniqueNameAllocator) -> PatchFile {
    let object = &edited.object;
    let kind = match object.kind {
        Kind::Pdb => "pdb".to_owned(),
        Kind::Hpa => "hpa".to_owned(),
        _ => object.kind_name.to_lowercase(),
    };
    let name = allocate_patch_file_name(names, object, &kind);
    let namespace = object.yaml.text_at("metadata.namespace");
    let merge_patch = edited.to_strategic_merge_patch().filter(|_| edited.is_built_in_kind());
    let mut entry = vec![CommentedMapEntry::new("path", name.as_str())];
    // kustomize needs an explicit `target` in two cases: a JSON patch does not name its object, and a namespace may not
    // match yet, because a kustomization sets `namespace` only after it has applied its components.
    if merge_patch.is_none() || name_is_unique && namespace.is_some() && !object.is_exported_from_cluster() {
        entry.push(CommentedMapEntry::new("target", kustomize_patch_target(object, name_is_unique)));
    }
    let mut kubectl = vec!["patch".to_owned(), format!("{}/{}", kubectl_resource_type(edited), object.name)];
    kubectl.extend(namespace.into_iter().flat_map(|name| ["-n".to_owned(), name.to_owned()]));
    kubectl.extend(merge_patch.is_none().then(|| "--type=json".to_owned()));
    kubectl.push("--patch-file".to_owned());
    let text = match merge_patch {
        Some(fields) => with_object_identity(object, fields).render(),
        None => {
            format_yaml_comment(&format!("JSON patch (RFC 6902) for {}.", object.display_name()), 0)
                + "\n"
                + &edited.to_json_patch().render()
        }
    };
    let (title, restarts_pods) = (object.display_name(), edited.restarts_pods());
    PatchFile {
        name,
        text,
        title,
        kubectl_args: kubectl,
        restarts_pods,
        kustomize_entry: Some(Yaml::Map(entry)),
        target: Some(kustomize_patch_target(object, name_is_unique)),
        subject: object.name.to_owned(),
        location: object.yaml.location(),
    }
}

/// Returns the resource type for `kubectl patch`, such as `deployment`. For a built-in kind outside `v1`, `apps/v1` and
/// `policy/v1` it includes the API version, because a merge patch depends on the version.
fn kubectl_resource_type(edited: &EditedObject<'_>) -> String {
    let (object, kind) = (&edited.object, edited.object.kind_name.to_lowercase());
    match object.api_version.split_once('/') {
        Some(("apps" | "policy", "v1")) | None => kind,
        Some((group, version)) if edited.is_built_in_kind() => format!("{kind}.{version}.{group}"),
        Some((group, _)) => format!("{kind}.{group}"),
    }
}

/// Builds the `target` of a kustomize patch. The name is escaped, because kustomize reads it as a regular expression.
pub(super) fn kustomize_patch_target(object: &Object<'_>, name_is_unique: bool) -> Yaml {
    let escape = |c: char| if c.is_alphanumeric() || c == '-' { c.to_string() } else { format!("\\{c}") };
    let mut fields = Vec::new();
    fields.extend((!object.api_group().is_empty()).then(|| CommentedMapEntry::new("group", object.api_group())));
    fields.push(CommentedMapEntry::new("kind", object.kind_name));
    fields.push(CommentedMapEntry::new("name", object.name.chars().map(escape).collect::<String>()));
    fields.extend((!name_is_unique).then(|| CommentedMapEntry::new("namespace", object.namespace)));
    Yaml::Map(fields)
}

/// Adds the fields that identify the object to a merge patch.
pub(super) fn with_object_identity(object: &Object<'_>, fields: Vec<CommentedMapEntry>) -> Yaml {
    let mut metadata = vec![CommentedMapEntry::new("name", object.name)];
    metadata.extend(object.yaml.text_at("metadata.namespace").map(|name| CommentedMapEntry::new("namespace", name)));
    let mut rest = Vec::new();
    for field in fields {
        match field.value {
            Yaml::Map(entries) if field.key == "metadata" => metadata.extend(entries),
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) | Yaml::Map(_) => {
                rest.push(field)
            }
        }
    }
    let header = [
        CommentedMapEntry::new("apiVersion", object.api_version),
        CommentedMapEntry::new("kind", object.kind_name),
        CommentedMapEntry::new("metadata", Yaml::Map(metadata)),
    ];
    Yaml::Map(header.into_iter().chain(rest).collect_vec())
}

/// Returns the name and contents of each file in the directory that `advise --patch` writes. `manual_instructions`
/// describe the changes that the user must make by hand.
pub(crate) fn patch_folder_files(objects: &[PatchFile], manual_instructions: &[&str]) -> Vec<(String, String)> {
    let mut files = component_files(objects, manual_instructions);
    files.extend((!objects.is_empty()).then(|| (APPLY_SCRIPT_FILE_NAME.to_owned(), render_apply_script(objects))));
    files
}

pub(super) fn component_files(objects: &[PatchFile], manual_instructions: &[&str]) -> Vec<(String, String)> {
    let mut files = vec![("kustomization.yaml".to_owned(), render_kustomize_component(objects, manual_instructions))];
    files.extend(objects.iter().map(|file| (file.name.clone(), file.text.clone())));
    files
}

fn render_kustomize_component(objects: &[PatchFile], manual_instructions: &[&str]) -> String {
    let resources = objects.iter().filter(|file| file.kustomize_entry.is_none()).map(|file| file.name.as_str());
    let patches = objects.iter().filter_map(|file| file.kustomize_entry.clone()).collect_vec();
    let mut fields = vec![
        CommentedMapEntry::new("apiVersion", "kustomize.config.k8s.io/v1alpha1"),
        CommentedMapEntry::new("kind", "Component"),
    ];
    // Write `resources` even if it is empty when there are no patches: kustomize rejects a component that has neither.
    if patches.is_empty() || patches.len() < objects.len() {
        fields.push(CommentedMapEntry::new("resources", Yaml::string_list(resources)));
    }
    fields.extend((!patches.is_empty()).then(|| CommentedMapEntry::new("patches", Yaml::List(patches))));
    let comment = |instruction| format!("#\n{}", format_yaml_comment(&format!("By hand: {instruction}"), 0));
    let manual_instructions: String = manual_instructions.iter().map(comment).collect();
    format!("{PATCH_KUSTOMIZATION_HEADER}\n{manual_instructions}{}", Yaml::Map(fields).render())
}

fn render_apply_script(objects: &[PatchFile]) -> String {
    let about = "Applies the patch to objects that are already in the cluster. Arguments, such as --context NAME or \
                 --dry-run=server, are passed to kubectl.";
    let mut text = format!("#!/bin/sh\n{}set -eu\nfolder=$(dirname -- \"$0\")\n\n", format_yaml_comment(about, 0));
    for file in objects {
        let words = file.kubectl_args.iter().map(|word| shell_quote(word)).collect_vec();
        // Pass the file on standard input: kubectl splits the value of `-f` at commas, which a path may contain.
        let redirect = if words.last().is_some_and(|flag| flag == "-f") { "- <" } else { "" };
        text += &format!("kubectl {} {redirect}\"$folder/{}\" \"$@\"\n", words.join(" "), file.name);
    }
    text
}
