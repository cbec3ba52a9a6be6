//! Delivers patches to Helm releases: as values, as edits of the user's own templates, or else as a post-renderer.

mod counts;
mod delivery;
mod draft;
mod flux;
mod hooks;
mod installed;
mod keys;
mod output;
mod pdb_template;
mod rendering;
mod scopes;
mod search;
mod sites;
mod template;
mod values;

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::diff::Requests;
use super::edit::{Edit, FieldPath, Request};
use super::folder::PatchFile;
use super::planner::{NewPdb, PatchPlanner};
use super::yaml::Yaml;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::objects::Object;
use crate::import::sources::files::InputFiles;
use crate::import::sources::gitops_resource::ValuesField;
use crate::import::sources::helm::Release;
use crate::import::syntax::file_names::TemplatePath;
use crate::import::syntax::tree::YamlNode;

/// The name that `helm template` gives a release without one.
const PLACEHOLDER_NAME: &str = "release-name";

/// Says when to give up the search for values.
#[derive(Clone, Copy)]
pub(crate) struct Limits<'a> {
    pub(crate) stop: &'a AtomicBool,
    pub(crate) is_out_of_time: &'a dyn Fn() -> bool,
}

/// The part of a patch that goes through helm.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct HelmPatch {
    /// `None` if the user rendered the chart.
    #[serde(skip)]
    pub(crate) release: Option<Release>,
    /// The fixes that the values make, such as `Deployment shop/web: replicas`.
    pub(crate) by_values: Vec<String>,
    pub(crate) by_post_renderer: Vec<String>,
    /// The contents of the values file. Empty if no fix is a value.
    pub(crate) values: String,
    #[serde(skip)]
    tree: Yaml,
    #[serde(skip)]
    patches: Vec<PatchFile>,
}

/// The part of a patch that the diff makes in the sources of releases.
#[derive(Clone, Debug, Default)]
pub(super) struct ChartEdits {
    /// The new text of values files and templates, by canonical path.
    pub(super) texts: VecMap<PathBuf, String>,
    pub(super) requests: Requests,
    pub(super) values: Vec<ValuesEdit>,
    pub(super) fixes: Vec<Fix>,
    /// The directory of each edited chart that Flux deploys only with a new version, and one of its releases.
    pub(super) versioned: VecMap<PathBuf, String>,
}

/// The values to add to a HelmRelease or an Application.
#[derive(Clone, Debug)]
pub(super) struct ValuesEdit {
    pub(super) field: ValuesField,
    pub(super) values: Yaml,
    pub(super) has_parameters: bool,
    /// The patches for a post-renderer of a HelmRelease, and the new PDBs that it cannot add, each with its title.
    pub(super) patches: Vec<Yaml>,
    pub(super) pdbs: Vec<(String, YamlNode)>,
    /// Their keys start at the top of the values.
    pub(super) requests: Vec<Request>,
    /// The titles of the workloads for whose sake the release changes.
    pub(super) subjects: VecSet<String>,
}

/// A change of one field, or a new PDB, that an edit of a release makes either whole or not at all.
#[derive(Clone, Debug)]
pub(super) struct Fix {
    /// The edited object, or the workload that gets the PDB.
    kind: String,
    name: String,
    namespace: String,
    pub(super) title: String,
    /// The titles of the workloads for whose sake the object is edited.
    pub(super) subjects: VecSet<String>,
    /// The indexes of the requests that need it.
    pub(super) requests: Vec<usize>,
    /// The index of the file that has the object.
    pub(super) file_index: u32,
    /// `None` if helm did not render the object.
    template: Option<TemplatePath>,
    goal: Goal,
}

#[derive(Clone, Debug)]
enum Goal {
    Edits(Vec<Edit>),
    Pdb { name: String, manifest: Yaml },
}

impl Fix {
    fn is_for(&self, object: &Object<'_>) -> bool {
        (object.kind_name, object.name, object.namespace) == (&self.kind, &self.name, &self.namespace)
    }

    fn describe(&self) -> String {
        format!("{}: {}", self.title, self.field())
    }

    fn field(&self) -> String {
        match &self.goal {
            Goal::Edits(edits) => edits[0].path.setting().join("."),
            Goal::Pdb { .. } => "PodDisruptionBudget".to_owned(),
        }
    }

    /// Empty for a new PDB.
    fn edits(&self) -> &[Edit] {
        match &self.goal {
            Goal::Edits(edits) => edits,
            Goal::Pdb { .. } => &[],
        }
    }

    fn sets_replicas(&self) -> bool {
        self.edits().first().is_some_and(|edit| edit.path == FieldPath::new("spec.replicas"))
    }
}

pub(super) fn fixes(planner: &PatchPlanner<'_, '_>, files: &InputFiles) -> Vec<Fix> {
    let fix = |object: &Object<'_>, goal: Goal| Fix {
        kind: object.kind_name.to_owned(),
        name: object.name.to_owned(),
        namespace: object.namespace.to_owned(),
        title: object.display_name(),
        subjects: [object.display_name()].into_iter().collect_set(),
        requests: Vec::new(),
        file_index: object.yaml.file_index,
        template: files.file_names.origin(object.yaml.location()).map(|origin| origin.template.clone()),
        goal,
    };
    let mut fixes = Vec::new();
    for edited in planner.edited_objects.values() {
        for edits in edited.edits.chunk_by(|a, b| b.belongs_with(a)) {
            let requests = edited.requests.iter().filter(|(path, _)| edits.iter().any(|edit| edit.path == *path));
            let requests = requests.map(|(_, request)| *request).collect_vec();
            let subjects = edited.subjects.clone();
            fixes.push(Fix { subjects, requests, ..fix(&edited.object, Goal::Edits(edits.to_vec())) });
        }
    }
    for NewPdb { workload, name, manifest, request } in &planner.new_pdbs {
        let goal = Goal::Pdb { name: name.clone(), manifest: manifest.clone() };
        fixes.push(Fix { requests: Vec::from_iter(*request), ..fix(workload, goal) });
    }
    fixes
}
