//! Makes the fixes of another's chart in its HelmRelease: as a post-renderer, and as PDBs beside it.

use super::installed::Installed;
use super::{Fix, Goal, ValuesEdit};
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::sources::gitops_resource::ValuesField;
use crate::patch::edit::EditedObject;
use crate::patch::folder::{kustomize_patch_target, with_object_identity};
use crate::patch::yaml::Yaml;

/// The HelmRelease that installs the chart, if that is from a chart repository.
pub(super) fn release<'o, 'a>(installed: &Installed<'_>, objects: &'o [Object<'a>]) -> Option<&'o Object<'a>> {
    let field = installed.chart.release.values_field.as_ref().filter(|field| field.is_chart_remote)?;
    owner(field, objects)
}

pub(super) fn is_release(installed: &Installed<'_>, objects: &[Object<'_>]) -> bool {
    installed.chart.release.values_field.as_ref().is_some_and(|field| owner(field, objects).is_some())
}

fn owner<'o, 'a>(field: &ValuesField, objects: &'o [Object<'a>]) -> Option<&'o Object<'a>> {
    objects.iter().find(|it| it.kind_name == "HelmRelease" && Some(it.yaml.location()) == field.location)
}

impl Fix {
    /// A PDB is deployed with the HelmRelease, and so to its namespace.
    pub(super) fn fits_in(&self, release: &Object<'_>) -> bool {
        match self.goal {
            Goal::Edits(_) => true,
            Goal::Pdb { .. } => self.namespace == release.namespace,
        }
    }
}

impl ValuesEdit {
    pub(super) fn add_post_rendered(&mut self, fixes: &[Fix], objects: &[Object<'_>]) {
        for object in objects {
            let own = fixes.iter().filter(|fix| fix.file_index == object.yaml.file_index && fix.is_for(object));
            let mut edited = EditedObject::new(*object);
            edited.edits = own.flat_map(Fix::edits).cloned().collect_vec();
            if edited.edits.is_empty() {
                continue;
            }
            let merged = edited.to_strategic_merge_patch().filter(|_| edited.is_mergeable());
            let patch = merged.map_or_else(|| edited.to_json_patch(), |fields| with_object_identity(object, fields));
            let target = kustomize_patch_target(object, true);
            self.patches.push(Yaml::map([("target", target), ("patch", patch.render().into())]));
        }
        for fix in fixes {
            if let Goal::Pdb { name, manifest } = &fix.goal {
                self.pdbs.push((format!("PodDisruptionBudget {}/{name}", fix.namespace), manifest.to_node(1)));
            }
        }
    }
}
