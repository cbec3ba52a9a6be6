//! The planned changes of each object, in a form that outlives the import.

use crate::base::{Collect, VecMap, VecSet};
use crate::import::checks::duplicates::is_same_definition;
use crate::import::objects::{FlattenedObjects, Object, ObjectId};
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::YamlNode;
use crate::patch::edit::Request;
use crate::patch::planner::PatchPlanner;

#[derive(Clone, Debug)]
pub(in crate::patch) struct ObjectChange {
    pub(super) title: String,
    /// The object's definitions, as indexes of the flattened input. Empty if the import generated the object.
    pub(super) copies: Vec<usize>,
    pub(super) patched: YamlNode,
    /// The outermost key of each edited setting, such as `replicas` or `lifecycle`.
    pub(super) keys: Vec<String>,
    /// The title and the manifest of each new PDB: that of a workload, or those of a release.
    pub(super) pdbs: Vec<(String, YamlNode)>,
    /// The titles, such as `Deployment shop/web`, of the workloads for whose sake the object changes.
    pub(super) subjects: VecSet<String>,
    pub(super) requests: Vec<Request>,
    /// How to make the change by hand, if no patch file has it.
    pub(super) instruction: Option<String>,
}

impl ObjectChange {
    /// Whether it edits or creates the object with this title.
    pub(super) fn has_object(&self, title: &str) -> bool {
        self.title == title || self.pdbs.iter().any(|(pdb, _)| pdb == title)
    }
}

pub(in crate::patch) fn object_changes(planner: &PatchPlanner<'_, '_>, files: &InputFiles) -> Vec<ObjectChange> {
    let objects = FlattenedObjects::from_documents(&files.documents).objects;
    let mut definitions: VecMap<ObjectId<'_>, Vec<usize>> = VecMap::new();
    for (index, object) in objects.iter().enumerate() {
        definitions.entry(object.identity()).or_default().push(index);
    }
    let unchanged = |object: &Object<'_>| {
        let copies = definitions.get(&object.identity()).into_iter().flatten().copied();
        ObjectChange {
            title: object.display_name(),
            copies: copies.filter(|index| is_same_definition(&objects[*index], object)).collect_vec(),
            patched: object.yaml.node.clone(),
            keys: Vec::new(),
            pdbs: Vec::new(),
            subjects: VecSet::new(),
            requests: Vec::new(),
            instruction: None,
        }
    };
    let mut changes = VecMap::new();
    for (identity, edited) in &planner.edited_objects {
        let keys = edited.edits.iter().filter_map(|edit| edit.path.setting().into_iter().next()).collect_vec();
        let subjects = edited.subjects.clone();
        let requests = edited.requests.iter().map(|(path, index)| Request::new(*index, &path.keys())).collect_vec();
        changes.insert(
            *identity,
            ObjectChange { patched: edited.node.clone(), keys, subjects, requests, ..unchanged(&edited.object) },
        );
    }
    for pdb in &planner.new_pdbs {
        let change = changes.entry(pdb.workload.identity()).or_insert_with(|| unchanged(&pdb.workload));
        change.pdbs.push((pdb.title(), pdb.manifest.to_node(1)));
        change.requests.extend(pdb.request.map(|index| Request::new(index, &[])));
        change.subjects.insert(pdb.workload.display_name());
    }
    changes.into_values().collect_vec()
}
