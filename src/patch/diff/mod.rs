//! A patch as a unified diff of the files that the objects were read from.
//!
//! An edit is in the diff only if the edited input, read or built again, has exactly the objects that were simulated.
//! The edits for one workload are included together or not at all: a PDB without its second replica blocks a drain.

pub(super) mod changes;
mod counts;
pub(super) mod editor;
mod merge;
mod obstacle;
mod origin;
mod overlays;
mod overrides;
mod places;
mod releases;
mod values_maps;
mod verify;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::PlannedPatches;
use super::withheld::Remarks;
use super::yaml::format_yaml_comment;
use crate::base::{Collect, VecMap, VecSet};

use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;

use super::edit::Request;
use super::readers::Readers;
use super::readers::effect::Texts;
use crate::import::syntax::comments::names_count;
use changes::ObjectChange;
use editor::Source;
use origin::Origin;
use places::Placed;
pub(crate) use verify::Builds;

use super::unified::WorkDir;
use obstacle::Obstacle;
use overlays::Overlay;

pub(crate) const DIFF_FILE: &str = "fixes.diff";

const NEW_OBJECT_NOTE: &str = "the diff appends this new object to its workload's file, so check that your pipeline \
    applies every document of that file.";

/// The indexes of the requests for whose sake each file is edited.
pub(crate) type Requests = VecMap<PathBuf, VecSet<usize>>;

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct SourceDiff {
    /// The edited files, relative to the current directory. If there are none, no diff is written.
    pub(crate) files: Vec<String>,
    /// Whether the diff makes every change of the patch, and so has its verdict.
    pub(crate) complete: bool,
    /// The edits that the diff lacks, apart from those of a post-renderer.
    pub(crate) manual: Vec<ManualEdit>,
    /// The other environments of the checkout that the diff changes. Each was simulated, and is no worse.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) readers: Vec<String>,
    #[serde(skip)]
    pub(crate) texts: Texts,
    #[serde(skip)]
    pub(crate) requests: Requests,
    /// The new text of each of `files`.
    #[serde(skip)]
    #[cfg_attr(not(feature = "playground"), allow(dead_code, reason = "only the playground's editor needs it"))]
    pub(crate) edited: Vec<String>,
    #[serde(skip)]
    hunks: String,
    /// The current directory's path in the checkout, if git must apply the diff from the checkout's top.
    #[serde(skip)]
    prefix: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct ManualEdit {
    pub(crate) object: String,
    pub(crate) instruction: String,
    /// Why the diff lacks the edit.
    #[serde(skip)]
    pub(crate) reason: String,
}

impl SourceDiff {
    /// The command that applies the diff in `folder`.
    pub(crate) fn command(&self, folder: &Path) -> Vec<String> {
        let file = Path::new(self.prefix.as_deref().unwrap_or_default()).join(folder).join(DIFF_FILE);
        let file = file.display().to_string();
        let top = self.prefix.as_ref().map(|prefix| vec![".."; prefix.matches('/').count()].join("/"));
        let mut words = vec!["git".to_owned()];
        words.extend(top.into_iter().flat_map(|top| ["-C".to_owned(), top]));
        words.extend(["apply".to_owned(), if file.starts_with('-') { format!("./{file}") } else { file }]);
        words
    }

    /// The contents of [`DIFF_FILE`], which starts with `remarks` as comments. `None` if it would edit nothing.
    pub(crate) fn render(&self, remarks: &[String]) -> Option<String> {
        // From a directory below, git would apply a part of it without a word.
        let place = self.prefix.as_ref().map(|_| "Apply this at the top of the checkout.".to_owned());
        let comments: String = place.iter().chain(remarks).map(|remark| format_yaml_comment(remark, 0)).collect();
        (!self.files.is_empty()).then(|| comments + &self.hunks)
    }
}

impl PlannedPatches {
    /// Plans the diff of `files`, from which the patches were made, unless no patched object comes from a file.
    pub(crate) fn deliver_as_diff(
        &mut self,
        files: &InputFiles,
        readers: &Readers<'_>,
        builds: &Builds,
        stop: &AtomicBool,
    ) {
        let maps = releases::move_into_values(&mut self.changes, &self.charts, files, readers);
        if let Some(helm) = self.helm.as_ref().filter(|helm| helm.release.is_some()) {
            self.changes.retain(|change| !helm.patched_objects().any(|title| change.has_object(title)));
        }
        let Some(workspace) = Workspace::open(files, &self.changes, readers, builds, stop) else { return };
        let Placed { mut texts, mut requests, refused, appended } = workspace.place();
        if texts.is_empty() && !self.edits_charts() && refused.values().all(|obstacle| *obstacle == Obstacle::NoFile) {
            return;
        }
        texts.extend(self.charts.texts.clone());
        requests.extend(self.charts.requests.clone());
        let mut unplaced = Vec::new();
        for map in &maps {
            requests.entry(map.file.clone()).or_default().extend(map.requests.iter().map(|request| request.index));
            if let Err(obstacle) = map.apply(&mut texts) {
                unplaced.extend(reasons(&map.requests, &obstacle, None));
            }
        }
        // Patch files can stand in for the diff only if kubectl or kustomize deploys the objects.
        let has_no_other_way = |obstacle: &Obstacle| self.needs_diff() || matches!(obstacle, Obstacle::Variable { .. });
        for (index, obstacle) in refused.iter().filter(|(_, obstacle)| has_no_other_way(obstacle)) {
            let change = &self.changes[*index];
            unplaced.extend(reasons(&change.requests, obstacle, change.instruction.as_deref()));
        }
        let manual = refused.iter().filter_map(|(index, obstacle)| self.manual_edit(*index, obstacle, files));
        let manual = manual.chain(self.charts.versioned.iter().map(|(chart, release)| new_version(chart, release)));
        let complete = refused.is_empty() && self.helm.as_ref().is_none_or(|helm| helm.release.is_none());
        self.diff = Some(SourceDiff { complete, manual: manual.collect_vec(), ..workspace.diff(texts, requests) });
        self.withheld.remarks.extend(remarks(&self.changes, &refused));
        self.withheld.unplaced.extend(unplaced);
        if !appended.is_empty() {
            self.objects_by_review_note.insert(NEW_OBJECT_NOTE.to_owned(), Vec::from_iter(appended));
        }
        if self.needs_diff() {
            self.files.clear();
        }
    }

    /// Whether the diff is the only form that fits the input.
    pub(crate) fn needs_diff(&self) -> bool {
        self.patched_input.follows_gitops() || self.edits_charts()
    }

    pub(crate) const fn edits_charts(&self) -> bool {
        !self.charts.fixes.is_empty()
    }

    /// `None` if the change is delivered through helm.
    fn manual_edit(&self, index: usize, obstacle: &Obstacle, files: &InputFiles) -> Option<ManualEdit> {
        let reason = obstacle.to_string();
        let change = &self.changes[index];
        let step = self.copy_instruction(change, files)?;
        Some(ManualEdit { object: change.title.clone(), instruction: format!("{step}. {reason}"), reason })
    }

    fn copy_instruction(&self, change: &ObjectChange, files: &InputFiles) -> Option<String> {
        let patches = self.files.iter().filter(|file| change.has_object(&file.title)).collect_vec();
        let place = patches.first()?.location.format(&files.file_names);
        let names = patches.iter().map(|file| file.name.as_str()).collect_vec().join(" and ");
        Some(format!("{} ({place}): copy the changes from {names}", change.title))
    }
}

/// The diff leaves this to the user, because most charts put their version into labels.
fn new_version(chart: &Path, release: &str) -> ManualEdit {
    let reason = "An edited chart is deployed only with a new version.".to_owned();
    let instruction = format!("Raise `version` in {}. {reason}", chart.join("Chart.yaml").display());
    ManualEdit { object: release.to_owned(), instruction, reason }
}

/// Why each change is left out of the diff, by its index in `Workspace::changes`.
type Refused = VecMap<usize, Obstacle>;

/// The requests that an obstacle rules out, each with the reason. A variable concerns only those that set its field,
/// and what overrides a field is most often a count. The others are then tried again.
fn reasons(requests: &[Request], obstacle: &Obstacle, instruction: Option<&str>) -> Vec<(usize, String)> {
    let is_suspect = |request: &&Request| match obstacle {
        Obstacle::Variable { keys, .. } => request.concerns(keys),
        Obstacle::Overridden => request.keys.last().is_some_and(|key| names_count(key)),
        Obstacle::NoFile
        | Obstacle::Path(_)
        | Obstacle::Generated
        | Obstacle::Format
        | Obstacle::Encrypted
        | Obstacle::Anchor
        | Obstacle::Flow
        | Obstacle::Comment
        | Obstacle::Remark(_)
        | Obstacle::Layout
        | Obstacle::Build
        | Obstacle::Mismatch
        | Obstacle::Dependent => false,
    };
    let suspects =
        requests.iter().filter(is_suspect).map(|request| (request.index, obstacle.to_string())).collect_vec();
    if !suspects.is_empty() {
        return suspects;
    }
    let step = instruction.map(|step| format!(" To do it, {step}.")).unwrap_or_default();
    requests.iter().map(|request| (request.index, format!("{obstacle}{step}"))).collect_vec()
}

fn remarks(changes: &[ObjectChange], refused: &Refused) -> Remarks {
    let mut remarks = Remarks::new();
    for (index, obstacle) in refused.iter().filter(|(_, it)| matches!(it, Obstacle::Remark(_))) {
        for subject in &changes[*index].subjects {
            remarks.insert(subject.clone(), obstacle.to_string());
        }
    }
    remarks
}

/// The input, with the files behind its changed objects.
struct Workspace<'a> {
    files: &'a InputFiles,
    objects: Vec<Object<'a>>,
    changes: &'a [ObjectChange],
    directory: WorkDir,
    /// By file index. Standard input, a live cluster and a Helm chart have no entry.
    origins: VecMap<u32, Origin>,
    /// A file that is not plain YAML has no entry.
    sources: VecMap<PathBuf, Source>,
    /// The kustomizations of the input that were not built, and those beside its files.
    overlays: Vec<Overlay>,
    readers: &'a Readers<'a>,
    builds: &'a Builds,
    stop: &'a AtomicBool,
}

impl<'a> Workspace<'a> {
    fn open(
        files: &'a InputFiles,
        changes: &'a [ObjectChange],
        readers: &'a Readers<'a>,
        builds: &'a Builds,
        stop: &'a AtomicBool,
    ) -> Option<Workspace<'a>> {
        let objects = FlattenedObjects::from_documents(&files.documents).objects;
        let indexes = objects.iter().map(|object| object.yaml.file_index).collect_set();
        let origin = |index: u32| Some((index, Origin::of(files, index)?));
        let origins = indexes.into_iter().filter_map(origin).collect_map();
        let changed =
            changes.iter().flat_map(|it| &it.copies).map(|copy| &objects[*copy]).filter(|it| is_authored(it, files));
        let changed = changed.filter_map(|object| origins.get(&object.yaml.file_index));
        let paths = changed.flat_map(Origin::editable_paths).collect_set();
        // Not decoded: a patch must match the file's bytes, with any byte order mark.
        let read = |path: &&PathBuf| {
            let mut source = Source::parse(fs::read_to_string(path).ok()?)?;
            source.heeds_remarks = !files.is_pasted;
            Some(((*path).clone(), source))
        };
        let sources = paths.iter().filter_map(read).collect_map();
        let folders = paths.iter().filter_map(|path| path.parent()).chain(files.kustomization_folders());
        let overlays = folders.collect_set().into_iter().filter_map(|it| Overlay::read(&Path::new(".").join(it)));
        let overlays = overlays.collect_vec();
        let directory = WorkDir::current()?;
        Some(Workspace { files, objects, changes, directory, origins, sources, overlays, readers, builds, stop })
    }

    fn diff(&self, mut texts: Texts, requests: Requests) -> SourceDiff {
        let mut originals = texts.keys().map(|path| (path.clone(), fs::read_to_string(path).ok())).collect_map();
        texts.retain(|path, new| originals[path].as_ref() != Some(new));
        originals.retain(|path, _| texts.contains_key(path));
        let mut files = Vec::new();
        for ((path, old), new) in originals.iter().zip(texts.values()) {
            files.extend(self.directory.name(path).ok().map(|name| (name, old.as_deref(), new.as_str())));
        }
        let names = files.iter().map(|(name, ..)| name.clone()).collect_vec();
        let edited = files.iter().map(|(.., new)| (*new).to_owned()).collect_vec();
        let hunks = self.directory.diff(&files);
        SourceDiff {
            prefix: self.directory.prefix_for(&names),
            files: names,
            edited,
            hunks,
            texts,
            requests,
            ..SourceDiff::default()
        }
    }
}

/// Whether the object is maintained as YAML, as opposed to being the output of a cluster or of helm.
fn is_authored(object: &Object<'_>, files: &InputFiles) -> bool {
    files.is_pasted || !object.is_exported_from_cluster() && files.file_names.origin(object.yaml.location()).is_none()
}
