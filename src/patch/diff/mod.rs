//! A patch as a unified diff of the files that the objects were read from.
//!
//! An edit is in the diff only if the edited input, read or built again, has exactly the objects that were simulated.
//! The edits for one workload are included together or not at all: a PDB without its second replica blocks a drain.

pub(super) mod changes;
mod counts;
pub(super) mod editor;
mod merge;
mod neighbors;
mod obstacle;
mod overlays;
mod overrides;
mod releases;
pub(super) mod unified;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::PlannedPatches;
use super::withheld::Remarks;
use super::yaml::format_yaml_comment;
use crate::base::{Collect, VecMap};
use crate::import::checks::duplicates::{are_equal_values, is_same_definition};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_build::FluxBuild;
use crate::import::sources::render::RENDERED_SUFFIX;
use crate::import::syntax::tree::YamlNode;
use changes::ObjectChange;
use editor::{Rewrite, Source};
use merge::Merge;
use obstacle::Obstacle;
use overlays::Overlay;
use unified::WorkDir;

pub(crate) const DIFF_FILE: &str = "fixes.diff";

const BASE_NOTE: &str = "the diff edits a kustomize base, so check the other overlays that use it.";
const NEW_OBJECT_NOTE: &str = "the diff appends this new object to its workload's file, so check that your pipeline \
    applies every document of that file.";
/// Fields that another overlay can set to its own value, whatever the base has.
const INDEPENDENT_KEYS: [&str; 2] = ["replicas", "terminationGracePeriodSeconds"];

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct SourceDiff {
    /// The edited files, relative to the current directory. If there are none, no diff is written.
    pub(crate) files: Vec<String>,
    /// Whether the diff makes every change of the patch, and so has its verdict.
    pub(crate) complete: bool,
    /// The edits that the diff lacks, apart from those of a post-renderer.
    pub(crate) manual: Vec<ManualEdit>,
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
    pub(crate) fn deliver_as_diff(&mut self, files: &InputFiles, stop: &AtomicBool) {
        releases::move_into_values(&mut self.changes, &self.charts, files);
        let Some(workspace) = Workspace::open(files, &self.changes, stop) else { return };
        let mut refused = VecMap::new();
        let mut edits = Vec::new();
        for (index, change) in self.changes.iter().enumerate() {
            match workspace.plan(index, change) {
                Ok(planned) => edits.extend(planned),
                Err(obstacle) => drop(refused.insert(index, obstacle)),
            }
        }
        if edits.is_empty() && !self.edits_charts() && refused.values().all(|obstacle| *obstacle == Obstacle::NoFile) {
            return;
        }
        let texts = loop {
            refuse_dependents(&self.changes, &mut refused);
            edits.retain(|edit| !refused.contains_key(&edit.change));
            match workspace.apply(&edits) {
                Ok(texts) => break texts,
                Err(more) => refused.extend(more),
            }
        };
        self.withheld.remarks.extend(remarks(&self.changes, &refused));
        let in_bases = edits.iter().filter(|edit| edit.is_in_base).map(|edit| self.changes[edit.change].title.clone());
        let in_bases = Vec::from_iter(in_bases.collect_set());
        let manual = refused.iter().filter_map(|(index, it)| self.manual_edit(*index, workspace.explain(it), files));
        let manual = manual.chain(self.charts.versioned.iter().map(|(chart, release)| new_version(chart, release)));
        let complete = refused.is_empty() && self.helm.as_ref().is_none_or(|helm| helm.release.is_none());
        let diff = SourceDiff { complete, manual: manual.collect_vec(), ..workspace.diff(&texts, &self.charts.texts) };
        let added = edits.iter().filter_map(|edit| Some(self.changes[edit.change].pdb.as_ref()?.0.clone()));
        let notes = [(BASE_NOTE, in_bases), (NEW_OBJECT_NOTE, Vec::from_iter(added.collect_set()))];
        for (note, objects) in notes.into_iter().filter(|(_, objects)| !objects.is_empty()) {
            self.objects_by_review_note.insert(note.to_owned(), objects);
        }
        self.leave_dependents_by_hand(&refused);
        if self.needs_diff() {
            let is_missing = |title: &String| refused.keys().any(|index| self.changes[*index].has_object(title));
            self.files.retain(|file| is_missing(&file.title));
        }
        self.diff = Some(diff);
    }

    /// Whether the diff is the only form that fits the input. Patch files then only show the edits that it lacks.
    pub(crate) fn needs_diff(&self) -> bool {
        self.patched_input.follows_gitops() || self.edits_charts()
    }

    pub(crate) const fn edits_charts(&self) -> bool {
        !self.charts.fixes.is_empty()
    }

    /// An edit of a chart's files was tested together with the other changes for its workload.
    fn leave_dependents_by_hand(&mut self, refused: &Refused) {
        let subjects = refused.keys().flat_map(|index| self.changes[*index].subjects.iter().cloned()).collect_set();
        let mut fixes = self.charts.fixes.clone();
        fixes.retain(|fix| self.charts.readers.contains(&fix.file_index) && !fix.subjects.is_disjoint(&subjects));
        fixes.iter().for_each(|fix| self.leave_by_hand(fix, &Obstacle::Dependent.to_string()));
    }

    /// `None` if the change is delivered through helm.
    fn manual_edit(&self, index: usize, reason: String, files: &InputFiles) -> Option<ManualEdit> {
        let change = &self.changes[index];
        let step = change.instruction.clone().or_else(|| self.copy_instruction(change, files))?;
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
    let reason = "Flux deploys an edited chart only with a new version.".to_owned();
    let instruction = format!("Raise `version` in {}. {reason}", chart.join("Chart.yaml").display());
    ManualEdit { object: release.to_owned(), instruction, reason }
}

/// Why each change is left out of the diff, by its index in `Workspace::changes`.
type Refused = VecMap<usize, Obstacle>;

fn remarks(changes: &[ObjectChange], refused: &Refused) -> Remarks {
    let mut remarks = Remarks::new();
    for (index, obstacle) in refused.iter().filter(|(_, it)| matches!(it, Obstacle::Remark(_))) {
        for subject in &changes[*index].subjects {
            remarks.insert(subject.clone(), obstacle.to_string());
        }
    }
    remarks
}

fn refuse_dependents(changes: &[ObjectChange], refused: &mut Refused) {
    let mut pending = refused.keys().copied().collect_vec();
    while let Some(failed) = pending.pop() {
        for (index, change) in changes.iter().enumerate() {
            if !refused.contains_key(&index) && !change.subjects.is_disjoint(&changes[failed].subjects) {
                refused.insert(index, Obstacle::Dependent);
                pending.push(index);
            }
        }
    }
}

/// Where a file of the input came from.
#[derive(Debug)]
enum Origin {
    /// A canonical path.
    File(PathBuf),
    Built(Overlay),
}

impl Origin {
    fn of(files: &InputFiles, index: u32) -> Option<Origin> {
        let name = &files.file_names[index as usize];
        let listed = files.flux_builds.get(&index).map(FluxBuild::listed).unwrap_or_default();
        match name.strip_suffix(RENDERED_SUFFIX) {
            Some(directory) => Overlay::with_listed(Path::new(directory), listed).map(Origin::Built),
            None => Path::new(name).canonicalize().ok().filter(|path| path.is_file()).map(Origin::File),
        }
    }

    const fn overlay(&self) -> Option<&Overlay> {
        match self {
            Origin::File(_) => None,
            Origin::Built(overlay) => Some(overlay),
        }
    }

    fn paths(&self) -> &[PathBuf] {
        match self {
            Origin::File(path) => std::slice::from_ref(path),
            Origin::Built(overlay) => &overlay.resources,
        }
    }

    /// The files that an edit may change: those of [`Origin::paths`], and an overlay's own patches.
    fn editable_paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.paths().iter().chain(self.overlay().into_iter().flat_map(|overlay| &overlay.own_patches))
    }
}

/// The edit of the source of one definition of an object.
struct SourceEdit<'w> {
    change: usize,
    /// The definition's index in the flattened input, which may define one object several times.
    copy: usize,
    path: &'w Path,
    rewrite: Rewrite<'w>,
    is_in_base: bool,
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
    /// The other kustomizations of the checkout. They were not simulated, but an edit of a base reaches them.
    neighbors: Vec<Overlay>,
    stop: &'a AtomicBool,
}

impl<'a> Workspace<'a> {
    fn open(files: &'a InputFiles, changes: &'a [ObjectChange], stop: &'a AtomicBool) -> Option<Workspace<'a>> {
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
        let built = origins.values().filter_map(Origin::overlay);
        let known = built.chain(&overlays).flat_map(|overlay| &overlay.folders).collect_set();
        let mut neighbors = if known.is_empty() { Vec::new() } else { Overlay::find_all(&directory.top) };
        neighbors.retain(|overlay| !known.contains(&overlay.root));
        Some(Workspace { files, objects, changes, directory, origins, sources, overlays, neighbors, stop })
    }

    fn plan(&self, index: usize, change: &ObjectChange) -> Result<Vec<SourceEdit<'_>>, Obstacle> {
        if change.copies.is_empty() {
            return Err(Obstacle::NoFile);
        }
        let mut edits = Vec::new();
        for &copy in &change.copies {
            // A comment also rules out the patch files, so no other obstacle may hide it.
            if let Some(comment) = self.comment(&self.objects[copy], &change.patched) {
                return Err(Obstacle::Remark(comment));
            }
            if let Some(edit) = self.plan_values(index, copy) {
                self.sources[edit.path].check(&edit.rewrite)?;
                edits.push(edit);
                continue;
            }
            match self.plan_count(index, copy) {
                Some((count, rest)) => {
                    self.sources[count.path].check(&count.rewrite)?;
                    edits.extend([self.plan_copy(index, copy, &rest)?, count]);
                }
                None => edits.push(self.plan_copy(index, copy, &change.patched)?),
            }
        }
        Ok(edits)
    }

    /// The comment on a count that `patched` changes, in the object's file or in a kustomization that builds it.
    fn comment(&self, object: &Object<'a>, patched: &YamlNode) -> Option<String> {
        let origin = self.origins.get(&object.yaml.file_index).filter(|_| counts::differs(object, patched))?;
        let mut folders = origin.overlay().into_iter().flat_map(|overlay| &overlay.folders);
        if let Some(comment) = folders.find_map(|folder| counts::comment(folder, object)) {
            return Some(comment);
        }
        if self.files.is_pasted || !is_authored(object, self.files) {
            return None;
        }
        let (path, own) = self.locate(object, origin).ok()?;
        self.sources[path].remark(own.yaml.node, object.yaml.node, patched).map(str::to_owned)
    }

    /// Plans the edit of an object's source that turns the object into `patched`.
    fn plan_copy(&self, index: usize, copy: usize, patched: &YamlNode) -> Result<SourceEdit<'_>, Obstacle> {
        let change = &self.changes[index];
        let object = &self.objects[copy];
        let origin = self.origins.get(&object.yaml.file_index).filter(|_| is_authored(object, self.files));
        let origin = origin.ok_or(Obstacle::NoFile)?;
        let (path, own) = self.locate(object, origin)?;
        self.directory.name(path)?;
        if self.sources[path].is_generated() && !self.files.is_pasted {
            return Err(Obstacle::Generated);
        }
        let overrides = |it: &Overlay| it.uses(path) && change.keys.iter().any(|key| it.may_override(object.name, key));
        if origin.overlay().is_none() && self.overlays.iter().any(overrides) {
            return Err(Obstacle::Overridden);
        }
        if self.neighbors.iter().any(|overlay| overlay.uses(path) && self.may_break(overlay, change, &own)) {
            return Err(Obstacle::OtherOverlay);
        }
        let mut overlays = origin.overlay().into_iter().chain(&self.overlays).chain(&self.neighbors);
        let is_in_base = overlays.any(|overlay| overlay.uses(path) && !path.starts_with(&overlay.root));
        let conflict = || if origin.overlay().is_some() { Obstacle::Overridden } else { Obstacle::Mismatch };
        let merge = Merge { imported: object.yaml, source: own.yaml };
        let new = merge.edited(patched).ok_or_else(conflict)?;
        let added = change.pdb.as_ref().map(|(_, pdb)| merge.pdb(pdb).ok_or_else(conflict)).transpose()?;
        let rewrite = Rewrite { old: own.yaml.node, new, added };
        self.sources[path].check(&rewrite)?;
        Ok(SourceEdit { change: index, copy, path, rewrite, is_in_base })
    }

    /// Whether the change could give the pods of another overlay two PDBs, or a hook or probe two handlers.
    fn may_break(&self, neighbor: &Overlay, change: &ObjectChange, source: &Object<'_>) -> bool {
        let mut keys = change.keys.iter().filter(|key| !INDEPENDENT_KEYS.contains(&key.as_str()));
        let is_input = |path: &Path| self.origins.values().flat_map(Origin::paths).any(|known| known == path);
        keys.any(|key| neighbor.may_override(source.name, key))
            || change.pdb.is_some() && neighbor.may_have_pdb(source, &is_input)
    }

    /// Finds the source of an imported object. After kustomize, that is a guess, which the next build confirms.
    fn locate<'s>(&'s self, object: &Object<'_>, origin: &'s Origin) -> Result<(&'s Path, Object<'s>), Obstacle> {
        let mut candidates = Vec::new();
        for (path, source) in origin.paths().iter().filter_map(|path| self.sources.get_key_value(path)) {
            let objects = FlattenedObjects::from_documents(&source.documents).objects.into_iter();
            candidates.extend(objects.filter(|it| may_become(it, object)).map(|it| (path.as_path(), it)));
        }
        match origin {
            Origin::File(_) => {
                let is_it = |it: &Object<'_>| it.name == object.name && it.yaml.node.line == object.yaml.node.line;
                candidates.into_iter().find(|(_, it)| is_it(it)).ok_or(Obstacle::Format)
            }
            Origin::Built(_) => {
                let rank = |it: &Object<'_>| (it.name.len(), it.namespace == object.namespace);
                candidates.into_iter().max_by_key(|(_, it)| rank(it)).ok_or(Obstacle::Build)
            }
        }
    }

    /// Returns the new text of each edited file, or at least one more change to refuse.
    fn apply<'e>(&self, edits: &[SourceEdit<'e>]) -> Result<VecMap<&'e Path, String>, Refused> {
        let texts = self.edit_files(&edits.iter().collect_vec())?;
        let mut refused = Refused::new();
        for (index, origin) in &self.origins {
            let affects = |edit: &&SourceEdit<'_>| origin.editable_paths().any(|path| path == edit.path);
            let affecting = edits.iter().filter(affects).collect_vec();
            if !affecting.is_empty() {
                refused.extend(self.verify(*index, origin, &texts, &affecting));
            }
        }
        if refused.is_empty() {
            refused = self.check_neighbors(edits, &texts);
        }
        if refused.is_empty() { Ok(texts) } else { Err(refused) }
    }

    fn edit_files<'e>(&self, edits: &[&SourceEdit<'e>]) -> Result<VecMap<&'e Path, String>, Refused> {
        let mut texts = VecMap::new();
        for path in edits.iter().map(|edit| edit.path).collect_set() {
            let own = edits.iter().copied().filter(|edit| edit.path == path).collect_vec();
            texts.insert(path, self.edit_file(&self.sources[path], &own)?);
        }
        Ok(texts)
    }

    fn edit_file(&self, source: &Source, edits: &[&SourceEdit<'_>]) -> Result<String, Refused> {
        // Two overlays may build on one object. If they need different edits, `verify` notices.
        let rewrites = edits.iter().map(|edit| (edit.rewrite.old.line, &edit.rewrite)).collect_map();
        source.edit(&rewrites.into_values().collect_vec()).map_err(|obstacle| {
            let alone = |edit: &&SourceEdit<'_>| Some((edit.change, source.edit(&[&edit.rewrite]).err()?));
            let culprits = edits.iter().filter_map(alone).collect_map();
            if culprits.is_empty() { refuse_all(edits, &obstacle) } else { culprits }
        })
    }

    /// Reads or builds one file of the input again, and refuses the edits that keep it from having the tested objects.
    fn verify(&self, file: u32, origin: &Origin, texts: &VecMap<&Path, String>, edits: &[&SourceEdit<'_>]) -> Refused {
        let plain = || match origin {
            Origin::File(path) => texts.get(path.as_path()).map(|text| text.clone().into_bytes()),
            Origin::Built(overlay) => overlay.build(texts, self.stop),
        };
        let bytes = self.files.flux_builds.get(&file).map_or_else(plain, |flux| flux.repeat(texts, &plain, self.stop));
        let obstacle = if origin.overlay().is_some() { Obstacle::Build } else { Obstacle::Mismatch };
        let mut read = InputFiles::default();
        read.parse_file_contents(self.files.file_names[file as usize].clone(), bytes.unwrap_or_default(), true);
        let mut found = FlattenedObjects::from_documents(&read.documents).objects;
        let mut refused = Refused::new();
        for (index, object) in self.objects.iter().enumerate().filter(|(_, it)| it.yaml.file_index == file) {
            let edit = edits.iter().find(|edit| edit.copy == index);
            let change = edit.map(|edit| &self.changes[edit.change]);
            if take_tested(&mut found, object, change).is_some() {
                continue;
            }
            let is_suspect = |it: &&&SourceEdit<'_>| {
                let name = it.rewrite.old.root().text_at("metadata.name").unwrap_or_default();
                self.objects[it.copy].kind_name == object.kind_name && object.name.contains(name)
            };
            let suspects = edit.map_or_else(|| edits.iter().filter(is_suspect).copied().collect_vec(), |it| vec![*it]);
            refused.extend(refuse_all(if suspects.is_empty() { edits } else { &suspects }, &obstacle));
        }
        if refused.is_empty() && !found.is_empty() { refuse_all(edits, &obstacle) } else { refused }
    }

    /// `of_charts` are the new texts of values files and templates.
    fn diff(&self, texts: &VecMap<&Path, String>, of_charts: &VecMap<PathBuf, String>) -> SourceDiff {
        let manifests = texts.iter().map(|(path, new)| (*path, Some(self.sources[*path].original.clone()), new));
        let charts = of_charts.iter().map(|(path, new)| (path.as_path(), fs::read_to_string(path).ok(), new));
        let all = manifests.chain(charts).filter(|(_, old, new)| old.as_ref() != Some(*new)).collect_vec();
        let mut files = Vec::new();
        for (path, old, new) in &all {
            files.extend(self.directory.name(path).ok().map(|name| (name, old.as_deref(), new.as_str())));
        }
        let names = files.iter().map(|(name, ..)| name.clone()).collect_vec();
        SourceDiff {
            prefix: self.directory.prefix_for(&names),
            files: names,
            edited: files.iter().map(|(.., new)| (*new).to_owned()).collect_vec(),
            hunks: self.directory.diff(&files),
            ..SourceDiff::default()
        }
    }
}

/// Whether the object is maintained as YAML, as opposed to being the output of a cluster or of helm.
fn is_authored(object: &Object<'_>, files: &InputFiles) -> bool {
    files.is_pasted || !object.is_exported_from_cluster() && files.file_names.origin(object.yaml.location()).is_none()
}

/// Whether `namePrefix` and `nameSuffix` can turn `source` into `built`.
fn may_become(source: &Object<'_>, built: &Object<'_>) -> bool {
    source.kind_name == built.kind_name && built.name.contains(source.name)
}

fn refuse_all(edits: &[&SourceEdit<'_>], obstacle: &Obstacle) -> Refused {
    edits.iter().map(|edit| (edit.change, obstacle.clone())).collect_map()
}

/// Removes the object as it was simulated from `found`, with its new PDB. `None` if one of them is missing.
fn take_tested(found: &mut Vec<Object<'_>>, object: &Object<'_>, change: Option<&ObjectChange>) -> Option<()> {
    let tested = Object { yaml: change.map_or(object.yaml, |it| it.patched.root()), ..*object };
    // The import may have replaced the namespace, so it only decides between namesakes.
    let is_tested = |it: &Object<'_>| it.kind_name == tested.kind_name && it.name == tested.name;
    let equal = found.iter().enumerate().filter(|(_, it)| is_tested(it) && is_same_definition(it, &tested));
    let (index, _) = equal.min_by_key(|(_, it)| it.namespace != object.namespace)?;
    let namespace = found.swap_remove(index).namespace;
    if let Some((_, pdb)) = change.and_then(|it| it.pdb.as_ref()) {
        found.swap_remove(found.iter().position(|it| it.namespace == namespace && is_same_pdb(it, pdb))?);
    }
    Some(())
}

/// Ignores the PDB's own labels and annotations, which kustomize may add.
fn is_same_pdb(found: &Object<'_>, planned: &YamlNode) -> bool {
    let has = |path| found.yaml.text_at(path) == planned.root().text_at(path);
    let specs = || found.yaml.field("spec").zip(planned.root().field("spec"));
    ["kind", "apiVersion", "metadata.name"].into_iter().all(has) && specs().is_some_and(|(a, b)| are_equal_values(a, b))
}
