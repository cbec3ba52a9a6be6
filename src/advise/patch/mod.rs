//! Advice as a patch of the imported manifests.

mod by_hand;
mod readers;
pub(crate) mod search;
pub(crate) mod trial;

use serde::Serialize;

use super::result::Advice;
use crate::base::{Collect, DynSort, VecMap};
use crate::import::message::UnusableInput;
use crate::import::sources::files::InputFiles;
use crate::import::summary::Imported;
use crate::import::{Options, import};
use crate::patch::diff::{Builds, DIFF_FILE, SourceDiff};
use crate::patch::folder::{APPLY_SCRIPT_FILE_NAME, patch_folder_files};
use crate::patch::helm::{HelmPatch, Limits};
use crate::patch::readers::Readers;
use crate::patch::withheld::Withheld;
use crate::patch::{PatchOutcome, PlannedPatches, plan_patches};
use crate::scenario::loading::load::Scenario;
use crate::search::remedies::change::SettingChange;
use crate::search::runs::batch::ExecOptions;
use crate::sim::result::verdict::Evidence;

/// The changes of an [`Advice`] as Kubernetes patches.
#[derive(Clone, Debug, Serialize)]
pub struct Patch {
    /// The paths of the changes that the patch makes, such as `app.web.pre_stop`.
    pub included: Vec<String>,
    /// The suggested fixes that this patch cannot make, which the user must apply by hand.
    pub manual: Vec<ManualChange>,
    /// Reminders of what the user should check before merging the manifest patch.
    pub notes: Vec<Note>,
    /// The workloads whose pods are replaced when the patch is applied, such as `Deployment shop/web`.
    pub restarts: Vec<String>,
    /// The number of the last of `manual` that would do harm before the others.
    #[serde(skip)]
    pub(crate) deferred: usize,
    /// The changes of `manual`.
    #[serde(skip)]
    left_out: Vec<SettingChange>,
    /// That of the advice, for all its changes.
    #[serde(skip)]
    under_faults: Option<Evidence>,
    #[serde(skip)]
    draft: PlannedPatches,
}

/// A suggested fix that the manifest patch cannot make, so the user must apply it by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ManualChange {
    /// The scenario key, as in [`AdvisedChange::path`](super::result::AdvisedChange::path).
    pub path: String,
    /// The value to which the user should set the scenario key, as TOML.
    pub value: String,
    /// The instruction for making the change by hand. The wording may change between releases.
    pub instruction: String,
}

/// A reminder of what the user should check about some patched objects before merging the patch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Note {
    /// The Kubernetes objects that the note is about, such as `Deployment shop/web`.
    pub objects: Vec<String>,
    /// What the user should check before merging the patch. The wording may change between releases.
    pub message: String,
}

impl Patch {
    /// Builds manifest patches from the fixes suggested for `scenario`. Leaves what is `withheld` to the user,
    /// and the changes with the indexes `deferred` until the other steps by hand are done.
    pub fn new(
        advice: &Advice,
        scenario: &Scenario,
        files: &InputFiles,
        options: &Options,
        withheld: &Withheld,
        deferred: &[usize],
    ) -> Result<Patch, UnusableInput> {
        let mut withheld = withheld.clone();
        withheld.unplaced.extend(deferred.iter().map(|index| (*index, "Do this after the other steps.".to_owned())));
        let changes = &advice.setting_changes;
        let draft = plan_patches(files, options, scenario.spec.control_plane.from, changes, &advice.kept, &withheld)?;
        let mut included = Vec::new();
        let mut by_hand = Vec::new();
        for (index, (change, outcome)) in changes.iter().zip(&draft.outcomes).enumerate() {
            match outcome {
                PatchOutcome::Patched => included.push(change.path()),
                PatchOutcome::Manual(instruction) => by_hand.push((index, instruction.clone())),
                PatchOutcome::NoField => by_hand.push((index, by_hand::instruction(change, advice))),
            }
        }
        by_hand.dyn_sort_by_key(|(index, _)| deferred.contains(index));
        let left_out = by_hand.iter().map(|(index, _)| changes[*index].clone()).collect_vec();
        let manual = |(index, instruction): (usize, String)| ManualChange {
            path: changes[index].path(),
            value: changes[index].value(),
            instruction,
        };
        let manual = by_hand.into_iter().map(manual).collect_vec();
        let restarts =
            draft.files.iter().filter(|file| file.restarts_pods).map(|file| file.title.clone()).collect_vec();
        Ok(Patch {
            included,
            manual,
            notes: review_notes(&draft),
            restarts,
            deferred: deferred.len(),
            left_out,
            under_faults: advice.fault_evidence(),
            draft,
        })
    }

    /// The files of the patch folder, as names and contents: a kustomize component, and a script that runs kubectl.
    pub fn files(&self) -> Vec<(String, String)> {
        let manual = self.manual.iter().map(|change| change.instruction.as_str()).collect_vec();
        patch_folder_files(&self.draft.files, &manual)
    }

    /// Turns the changes of a Helm release into values, edits of templates or a post-renderer.
    pub(crate) fn deliver_through_helm(
        &mut self,
        files: &InputFiles,
        options: &Options,
        readers: &Readers<'_>,
        exec: &ExecOptions<'_>,
    ) -> Result<(), UnusableInput> {
        self.draft.deliver_through_helm(
            files,
            options,
            readers,
            Limits { stop: exec.stop, is_out_of_time: exec.is_out_of_time },
        )?;
        self.notes = review_notes(&self.draft);
        Ok(())
    }

    pub(crate) const fn helm(&self) -> Option<&HelmPatch> {
        self.draft.helm.as_ref()
    }

    /// The files that `advise --patch` writes. Unlike [`Patch::files`], they have no component without a patch.
    pub(crate) fn files_to_write(&self) -> Vec<(String, String)> {
        let patches = match self.has_component() {
            true => self.files(),
            false => self.draft.files.iter().map(|file| (file.name.clone(), file.text.clone())).collect_vec(),
        };
        let for_helm = self.helm().into_iter().flat_map(HelmPatch::files);
        patches.into_iter().chain(for_helm).chain(self.diff_file()).collect_vec()
    }

    /// Whether kustomize and kubectl are ways to apply the patch.
    pub(crate) fn has_component(&self) -> bool {
        !self.draft.files.is_empty() && !self.draft.needs_diff()
    }

    /// Whether the diff edits the values or templates of a release.
    pub(crate) const fn edits_charts(&self) -> bool {
        self.draft.edits_charts()
    }

    /// Turns the changes into a diff of the files that the objects were read from, as far as that is safe.
    pub(crate) fn deliver_as_diff(
        &mut self,
        files: &InputFiles,
        readers: &Readers<'_>,
        builds: &Builds,
        exec: &ExecOptions<'_>,
    ) {
        self.draft.deliver_as_diff(files, readers, builds, exec.stop);
        self.notes = review_notes(&self.draft);
    }

    pub(crate) const fn withheld(&self) -> &Withheld {
        &self.draft.withheld
    }

    pub(crate) const fn diff(&self) -> Option<&SourceDiff> {
        self.draft.diff.as_ref()
    }

    /// The new replica count of each workload that had one replica, by title. The first of `notes` names them.
    pub(crate) const fn scaled_from_one(&self) -> &VecMap<String, u64> {
        &self.draft.scaled_from_one
    }

    /// The instructions for everything that the user has to do besides applying the diff, or else the patch.
    pub(crate) fn steps_by_hand(&self) -> Vec<&str> {
        let edits = self.diff().filter(|diff| !diff.files.is_empty()).into_iter().flat_map(|diff| &diff.manual);
        let changes = self.manual.iter().map(|change| change.instruction.as_str());
        changes.chain(edits.map(|edit| edit.instruction.as_str())).collect_vec()
    }

    fn diff_file(&self) -> Option<(String, String)> {
        let by_hand = self.steps_by_hand().into_iter().map(|step| format!("By hand: {step}"));
        let check = |note: &Note| format!("Check before you merge: {}: {}", note.objects.join(", "), note.message);
        let readers = self
            .diff()?
            .readers
            .iter()
            .map(|name| format!("This also changes the environment {name}, which was simulated and is no worse."));
        let remarks = readers.chain(by_hand).chain(self.notes.iter().map(check)).collect_vec();
        Some((DIFF_FILE.to_owned(), self.diff()?.render(&remarks)?))
    }

    /// The file name of the script in [`Patch::files`] that applies the patch with kubectl.
    pub const SCRIPT: &'static str = APPLY_SCRIPT_FILE_NAME;

    /// The kubectl commands that apply the patch, as argument lists. `folder` is where [`Patch::files`] were written.
    pub fn kubectl_commands(&self, folder: &std::path::Path) -> Vec<Vec<String>> {
        let command = |file: &crate::patch::folder::PatchFile| {
            let path = folder.join(&file.name).to_string_lossy().into_owned();
            ["kubectl".to_owned()].into_iter().chain(file.kubectl_args.iter().cloned()).chain([path]).collect_vec()
        };
        self.draft.files.iter().map(command).collect_vec()
    }

    /// The paths of the imported manifest files. Empty if the objects came from a live cluster or a dump of one.
    pub fn sources(&self) -> &[String] {
        &self.draft.source_files
    }

    pub(crate) const fn patched_input(&self) -> &InputFiles {
        &self.draft.patched_input
    }

    /// Imports the manifests again, with the patch applied.
    ///
    /// # Errors
    /// If `options` differ from those that the patch was built with and do not match the manifests.
    pub fn import(&self, options: &Options) -> Result<Imported, UnusableInput> {
        import(&self.draft.patched_input, options)
    }
}

fn review_notes(draft: &PlannedPatches) -> Vec<Note> {
    let note =
        |(message, objects): (&String, &Vec<String>)| Note { objects: objects.clone(), message: message.clone() };
    let scaled = &draft.scaled_from_one;
    let count = if scaled.values().all(|count| *count == 2) { "two" } else { "two or more" };
    let message = format!(
        "from one replica to {count}. Check that the pods can run side by side: they must keep no local state, and do \
         no work that may happen only once."
    );
    let scaled = (!scaled.is_empty()).then(|| Note { objects: scaled.keys().cloned().collect_vec(), message });
    scaled.into_iter().chain(draft.objects_by_review_note.iter().map(note)).collect_vec()
}
