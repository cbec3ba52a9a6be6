//! Turns changes of scenario settings into patches of the Kubernetes objects that the settings were imported from.

mod alone;
mod availability;
mod balancers;
mod change;
mod corefile;
pub(crate) mod diff;
mod edit;
pub(crate) mod folder;
mod harmless;
pub(crate) mod helm;
mod notes;
mod obstacles;
mod planner;
mod pods;
mod probe_switches;
pub(crate) mod readers;
mod selectors;
mod unified;
pub(crate) mod withheld;
mod yaml;

use crate::base::{Collect, VecMap, Version};
use crate::import::message::UnusableInput;
use crate::import::objects::kinds::{Kind, TERRAFORM_PSEUDO_API_GROUP};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::preflight::found::ImportedObjects;
use crate::import::runbook::apiserver::input::key_of;
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::{Document, YamlNode, YamlValue};
use crate::import::{Options, import_with};
use crate::search::remedies::change::SettingChange;
use diff::changes::{self, ObjectChange};
use edit::{Edit, EditedObject, FieldPath};
use folder::PatchFile;
use planner::PatchPlanner;
use withheld::Withheld;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PatchOutcome {
    Patched,
    /// A patch cannot make the change safely. The text says what to do, and why.
    Manual(String),
    /// No workload, Service, autoscaler or PodDisruptionBudget of the input has a field for the change.
    NoField,
}

/// The Kubernetes patches planned for a list of requested scenario changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PlannedPatches {
    /// The result of planning each requested setting change, in request order.
    pub(crate) outcomes: Vec<PatchOutcome>,
    /// The patch files, in the order in which they are applied.
    pub(crate) files: Vec<PatchFile>,
    /// Notes on what the user should check before applying the patches, each with the objects that it concerns.
    pub(crate) objects_by_review_note: VecMap<String, Vec<String>>,
    pub(crate) patched_input: InputFiles,
    /// The names of the manifest files that the objects came from, without cluster definitions. Empty if any
    /// object was exported from a cluster, because the files from which it is deployed are then unknown.
    pub(crate) source_files: Vec<String>,
    /// The new replica count of each workload that had one replica, by title.
    pub(crate) scaled_from_one: VecMap<String, u64>,
    pub(crate) helm: Option<helm::HelmPatch>,
    fixes: Vec<helm::Fix>,
    charts: helm::ChartEdits,
    pub(crate) diff: Option<diff::SourceDiff>,
    changes: Vec<ObjectChange>,
    /// What these patches leave alone, and what their delivery has found that they should.
    pub(crate) withheld: Withheld,
}

/// Plans the patches for `requests`. The patches use no field that is newer than Kubernetes `version`.
///
/// A patch does not extend a grace period whose scenario key is in `kept`. The caller must leave requests for kept
/// keys out of `requests`. A workload that needs more replicas gets no patch if its count has a comment, in `files` or
/// in `withheld`.
///
/// # Errors
/// If the input cannot be imported.
pub(crate) fn plan_patches(
    files: &InputFiles,
    options: &Options,
    version: Version,
    requests: &[SettingChange],
    kept: &[String],
    withheld: &Withheld,
) -> Result<PlannedPatches, UnusableInput> {
    let mut draft = PlannedPatches::default();
    import_with(files, options, &mut |input| {
        let mut planner = PatchPlanner::new(input, files, version, kept, withheld.clone());
        let outcomes = planner.plan_all(requests);
        draft = PlannedPatches {
            outcomes,
            helm: None,
            fixes: helm::fixes(&planner, files),
            charts: helm::ChartEdits::default(),
            diff: None,
            changes: changes::object_changes(&planner, files),
            withheld: planner.withheld.clone(),
            files: folder::patch_files_in_apply_order(&planner),
            patched_input: apply_patches_to_input(files, &planner),
            source_files: source_file_names(files, input.objects),
            objects_by_review_note: planner.objects_by_review_note,
            scaled_from_one: planner.scaled_from_one,
        };
    })?;
    if files.follows_gitops() {
        // The diff makes the changes in Git, which is what these notes ask for.
        for (_, note) in notes::DEPLOY_TOOL_MARKERS {
            draft.objects_by_review_note.remove(note);
        }
    }
    Ok(draft)
}

/// A copy of `files` with the edited and the new objects.
fn apply_patches_to_input(files: &InputFiles, planner: &PatchPlanner<'_, '_>) -> InputFiles {
    // The input may define an object several times, so patch every copy to keep them identical.
    let copies = FlattenedObjects::from_documents(&files.documents).objects;
    let nodes = planner.edited_objects.iter().map(|(identity, it)| (*identity, object_after_rollout(it))).collect_map();
    let replacements = copies
        .iter()
        .filter_map(|copy| Some((std::ptr::from_ref(copy.yaml.node), nodes.get(&copy.identity())?)))
        .collect_map();
    let mut patched = files.clone();
    patched.edited = copies.iter().filter(|copy| nodes.contains_key(&copy.identity())).map(key_of).collect_set();
    for (original, copy) in files.documents.iter().zip(&mut patched.documents) {
        replace_yaml_objects(&original.node, &mut copy.node, &replacements);
    }
    for budget in &planner.new_pdbs {
        let file_index = patched.file_names.len() as u32;
        patched.documents.push(Document { file_index, node: budget.manifest.to_node(1) });
        patched.file_names.push(format!("<patch>/PodDisruptionBudget/{}", budget.name));
    }
    patched
}

/// Returns the edited object as it would be after its rollout. If the edit adds replicas to a healthy workload, removes
/// the outdated `status`, which would make the new pods look as if their creation had failed.
fn object_after_rollout(edited: &EditedObject<'_>) -> YamlNode {
    let mut node = edited.node.clone();
    let (before, after) = (edited.object.yaml, edited.node.root());
    let replicas = before.u64_at("spec.replicas");
    if after.u64_at("spec.replicas") > replicas && before.u64_at("status.readyReplicas") >= replicas {
        Edit::remove(FieldPath::new("status"), "").apply(&mut node);
    }
    node
}

/// Replaces the objects in `copy`, a clone of `original`. Objects are identified by their address in `original`.
fn replace_yaml_objects(original: &YamlNode, copy: &mut YamlNode, replacements: &VecMap<*const YamlNode, &YamlNode>) {
    if let Some(replacement) = replacements.get(&std::ptr::from_ref(original)) {
        return copy.clone_from(replacement);
    }
    let original = original.root();
    match &mut copy.value {
        YamlValue::List(items) => {
            original.list_items().zip(items).for_each(|(at, item)| replace_yaml_objects(at.node, item, replacements))
        }
        YamlValue::Map(entries) => {
            let list = original.field("items").zip(entries.iter_mut().find(|(key, _)| &**key == "items"));
            list.into_iter().for_each(|(at, (_, items))| replace_yaml_objects(at.node, items, replacements));
        }
        YamlValue::Scalar { .. } => {}
    }
}

fn source_file_names(files: &InputFiles, objects: &[Object<'_>]) -> Vec<String> {
    if files.live_cluster.is_some() || files.follows_gitops() || objects.iter().any(Object::is_exported_from_cluster) {
        return Vec::new();
    }
    let defines_cluster = |object: &&Object<'_>| {
        let kinds = [Kind::Eksctl, Kind::Kubeadm, Kind::LocalKindConfig, Kind::KopsCluster, Kind::KopsInstanceGroup];
        kinds.contains(&object.kind) || object.api_group() == TERRAFORM_PSEUDO_API_GROUP
    };
    let (definitions, manifests): (Vec<&Object<'_>>, Vec<_>) = objects.iter().partition(defines_cluster);
    let [definitions, indexes] =
        [definitions, manifests].map(|all| all.iter().map(|it| it.yaml.file_index).collect_set());
    if !indexes.is_disjoint(&definitions) {
        // kubectl cannot apply a file that holds both.
        return Vec::new();
    }
    indexes.into_iter().map(|index| files.file_names[index as usize].clone()).collect_vec()
}
