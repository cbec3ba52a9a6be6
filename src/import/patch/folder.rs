//! The files of a patch folder: one for each object, a kustomize component that lists them, and a kubectl script.

use std::collections::BTreeMap;

use super::edit::EditedObject;
use super::is_live;
use super::planner::{NewPdb, PatchPlanner};
use super::yaml::{Entry, Yaml, format_comment};
use crate::base::ColdSort;
use crate::config::escape::shell_quote;
use crate::import::kinds::Kind;
use crate::import::kustomize::PATCH_HEADER;
use crate::import::naming::UniqueNames;
use crate::import::objects::{Object, is_workload_kind};

/// The name of the script that applies the patch to a cluster.
pub(crate) const SCRIPT: &str = "apply.sh";

/// A new object, or the patch of an existing one.
#[derive(Clone, Debug)]
pub(crate) struct ObjectFile {
    pub(crate) name: String,
    pub(crate) text: String,
    /// The kind and name of the object.
    pub(crate) title: String,
    /// The arguments with which kubectl applies the file. The file's path comes after these arguments.
    pub(crate) kubectl: Vec<String>,
    /// Whether applying the file replaces running pods.
    pub(crate) restarts_pods: bool,
    /// The file's entry in the kustomize component's `patches`. `None` for a new object.
    entry: Option<Yaml>,
}

/// Returns the patch files in the order of application. Workloads come last, so that their new pods see the other
/// changes.
pub(super) fn object_files(planner: &PatchPlanner<'_, '_>) -> Vec<ObjectFile> {
    let mut namesakes: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    planner.input.objects.iter().for_each(|object| *namesakes.entry((object.word, object.name)).or_default() += 1);
    let mut edited: Vec<&EditedObject<'_>> = planner.edited.values().collect();
    edited.cold_sort_by_key(|edited| is_workload_kind(edited.object.kind));
    let mut names = UniqueNames::with_reserved(&["kustomization"]);
    let mut files: Vec<ObjectFile> = planner.new_budgets.iter().map(|it| new_pdb_file(it, &mut names)).collect();
    files.extend(
        edited.into_iter().map(|it| patch_file(it, namesakes[&(it.object.word, it.object.name)] == 1, &mut names)),
    );
    files
}

/// A unique file name. The kind is part of it, so it is never a reserved name such as `con` on Windows.
fn file_name(names: &mut UniqueNames, object: &Object<'_>, kind: &str) -> String {
    let candidates = [format!("{kind}-{}", object.name), format!("{kind}-{}-{}", object.namespace, object.name)];
    names.allocate(&[&candidates[0], &candidates[1]]) + ".yaml"
}

fn new_pdb_file(budget: &NewPdb<'_>, names: &mut UniqueNames) -> ObjectFile {
    let workload = Object { word: "PodDisruptionBudget", name: &budget.name, ..budget.workload };
    ObjectFile {
        name: file_name(names, &workload, "pdb"),
        text: budget.manifest.render(),
        title: workload.display_name(),
        kubectl: vec!["apply".to_owned(), "-f".to_owned()],
        restarts_pods: false,
        entry: None,
    }
}

/// Builds the patch file for an edited object. `is_unique` is true if no other object has the same kind and name.
fn patch_file(edited: &EditedObject<'_>, is_unique: bool, names: &mut UniqueNames) -> ObjectFile {
    let object = &edited.object;
    let kind = match object.kind {
        Kind::Budget => "pdb".to_owned(),
        Kind::Autoscaler => "hpa".to_owned(),
        _ => object.word.to_lowercase(),
    };
    let name = file_name(names, object, &kind);
    let namespace = object.at.text_at("metadata.namespace");
    let merge_patch = edited.merge_patch();
    let mut entry = vec![Entry::new("path", name.as_str())];
    // A kustomization sets its `namespace` after it applies components, so the object may not have that namespace yet.
    if merge_patch.is_none() || is_unique && namespace.is_some() && !is_live(object) {
        entry.push(Entry::new("target", kustomize_target(object, is_unique)));
    }
    let mut kubectl = vec!["patch".to_owned(), format!("{}/{}", kubectl_resource_type(edited), object.name)];
    kubectl.extend(namespace.into_iter().flat_map(|name| ["-n".to_owned(), name.to_owned()]));
    kubectl.extend(merge_patch.is_none().then(|| "--type=json".to_owned()));
    kubectl.push("--patch-file".to_owned());
    let text = match merge_patch {
        Some(fields) => with_object_header(object, fields).render(),
        None => {
            format_comment(&format!("JSON patch (RFC 6902) for {}.", object.display_name()), 0)
                + "\n"
                + &edited.json_patch().render()
        }
    };
    let (title, restarts_pods) = (object.display_name(), edited.restarts_pods());
    ObjectFile { name, text, title, kubectl, restarts_pods, entry: Some(Yaml::Map(entry)) }
}

/// The object's type as kubectl names it. A merge patch is valid only for the API version that it names.
fn kubectl_resource_type(edited: &EditedObject<'_>) -> String {
    let (object, kind) = (&edited.object, edited.object.word.to_lowercase());
    match object.api.split_once('/') {
        Some(("apps" | "policy", "v1")) | None => kind,
        Some((group, version)) if edited.is_built_in() => format!("{kind}.{version}.{group}"),
        Some((group, _)) => format!("{kind}.{group}"),
    }
}

/// Builds the `target` of a kustomize patch. The name is escaped, because kustomize reads it as a regular expression.
fn kustomize_target(object: &Object<'_>, is_unique: bool) -> Yaml {
    let escape = |c: char| if c.is_alphanumeric() || c == '-' { c.to_string() } else { format!("\\{c}") };
    let mut fields = Vec::new();
    fields.extend((!object.group().is_empty()).then(|| Entry::new("group", object.group())));
    fields.push(Entry::new("kind", object.word));
    fields.push(Entry::new("name", object.name.chars().map(escape).collect::<String>()));
    fields.extend((!is_unique).then(|| Entry::new("namespace", object.namespace)));
    Yaml::Map(fields)
}

/// Adds the fields that identify the object to a merge patch.
fn with_object_header(object: &Object<'_>, fields: Vec<Entry>) -> Yaml {
    let mut metadata = vec![Entry::new("name", object.name)];
    metadata.extend(object.at.text_at("metadata.namespace").map(|name| Entry::new("namespace", name)));
    let mut rest = Vec::new();
    for field in fields {
        match field.value {
            Yaml::Map(entries) if field.key == "metadata" => metadata.extend(entries),
            Yaml::Null | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) | Yaml::Map(_) => rest.push(field),
        }
    }
    let header = [
        Entry::new("apiVersion", object.api),
        Entry::new("kind", object.word),
        Entry::new("metadata", Yaml::Map(metadata)),
    ];
    Yaml::Map(header.into_iter().chain(rest).collect())
}

/// Returns the name and contents of each file in the patch folder. `manual` are instructions for the changes that must
/// be made by hand.
pub(crate) fn folder(objects: &[ObjectFile], manual: &[&str]) -> Vec<(String, String)> {
    let mut files = vec![("kustomization.yaml".to_owned(), render_component(objects, manual))];
    files.extend(objects.iter().map(|file| (file.name.clone(), file.text.clone())));
    files.extend((!objects.is_empty()).then(|| (SCRIPT.to_owned(), render_apply_script(objects))));
    files
}

fn render_component(objects: &[ObjectFile], manual: &[&str]) -> String {
    let resources = objects.iter().filter(|file| file.entry.is_none()).map(|file| file.name.as_str());
    let patches: Vec<Yaml> = objects.iter().filter_map(|file| file.entry.clone()).collect();
    let mut fields =
        vec![Entry::new("apiVersion", "kustomize.config.k8s.io/v1alpha1"), Entry::new("kind", "Component")];
    // kustomize rejects a component that has neither `resources` nor `patches`.
    if patches.is_empty() || patches.len() < objects.len() {
        fields.push(Entry::new("resources", Yaml::string_list(resources)));
    }
    fields.extend((!patches.is_empty()).then(|| Entry::new("patches", Yaml::List(patches))));
    let manual: String =
        manual.iter().map(|it| format!("#\n{}", format_comment(&format!("By hand: {it}"), 0))).collect();
    format!("{PATCH_HEADER}\n{manual}{}", Yaml::Map(fields).render())
}

fn render_apply_script(objects: &[ObjectFile]) -> String {
    let about = "Applies the patch to objects that are already in the cluster. Arguments, such as --context NAME or \
                 --dry-run=server, are passed to kubectl.";
    let mut text = format!("#!/bin/sh\n{}set -eu\nfolder=$(dirname -- \"$0\")\n\n", format_comment(about, 0));
    for file in objects {
        let words: Vec<String> = file.kubectl.iter().map(|word| shell_quote(word)).collect();
        // kubectl splits the value of -f at commas, which the folder's path may contain.
        let redirect = if words.last().is_some_and(|flag| flag == "-f") { "- <" } else { "" };
        text += &format!("kubectl {} {redirect}\"$folder/{}\" \"$@\"\n", words.join(" "), file.name);
    }
    text
}
