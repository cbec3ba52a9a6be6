//! Chooses the file for each change: the one that the fewest other environments read, and of those the nearest to the
//! object's source.

use std::path::Path;

use super::editor::Rewrite;
use super::merge::Merge;
use super::obstacle::Obstacle;
use super::origin::Origin;
use super::overlays::{Layer, Overlay};
use super::{ObjectChange, Refused, Requests, Texts, Workspace, counts, is_authored};
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::syntax::tree::YamlNode;
use crate::patch::edit::Edit;
use crate::patch::obstacles::variable_in;
use crate::patch::yaml::Yaml;

/// An edit for one definition of an object.
pub(super) struct SourceEdit<'w> {
    pub(super) change: usize,
    /// The definition's index in the flattened input, which may define one object several times.
    pub(super) copy: usize,
    pub(super) path: &'w Path,
    pub(super) action: Action<'w>,
}

pub(super) enum Action<'w> {
    Rewrite(Rewrite<'w>),
    /// Creates a file beside the kustomization at `path`, and lists it there.
    Add(NewFile),
}

pub(super) struct NewFile {
    /// Its name without the extension.
    pub(super) stem: String,
    pub(super) text: String,
    pub(super) listing: Listing,
}

pub(super) enum Listing {
    Resource,
    /// Has the `target`, if the patch does not name its object.
    Patch(Option<Yaml>),
}

/// One definition of an object, with the file that it is written in.
pub(super) struct Subject<'w> {
    pub(super) change: usize,
    pub(super) copy: usize,
    /// As it was imported.
    pub(super) object: Object<'w>,
    /// As it is written.
    pub(super) source: Object<'w>,
    path: &'w Path,
    origin: &'w Origin,
    /// The kustomizations that lead to `path`, the outermost first.
    pub(super) layers: Vec<Layer>,
}

impl Subject<'_> {
    /// Whether a JSON patch may set its namespace, which kustomize then does not do for a new object.
    pub(super) fn is_moved(&self) -> bool {
        self.origin.overlay().is_some_and(|overlay| overlay.may_override(self.source.name, "/metadata/namespace"))
    }
}

/// The edits that yield the tested objects.
pub(super) struct Placed {
    pub(super) texts: Texts,
    pub(super) requests: Requests,
    pub(super) refused: Refused,
    /// The titles of the new objects that follow their workload in its file.
    pub(super) appended: VecSet<String>,
}

/// The places that have failed for one change.
struct Failures {
    count: usize,
    first: Obstacle,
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

impl<'a> Workspace<'a> {
    /// Tries the places of each change in turn, until a build confirms all edits.
    pub(super) fn place(&self) -> Placed {
        let mut failures: VecMap<usize, Failures> = VecMap::new();
        let mut refused = Refused::new();
        loop {
            let mut edits = Vec::new();
            let mut failed = Refused::new();
            for index in (0..self.changes.len()).filter(|index| !refused.contains_key(index)).collect_vec() {
                let earlier = failures.get(&index);
                match self.plan(index, earlier.map_or(0, |it| it.count)) {
                    Ok(Some(planned)) => edits.extend(planned),
                    Ok(None) => refused.extend(earlier.map(|it| (index, it.first.clone()))),
                    Err(obstacle @ (Obstacle::Remark(_) | Obstacle::Variable { .. })) => {
                        refused.extend([(index, obstacle)])
                    }
                    Err(obstacle) => failed.extend([(index, obstacle)]),
                }
            }
            refuse_dependents(self.changes, &mut refused);
            edits.retain(|edit| !refused.contains_key(&edit.change));
            if failed.is_empty() {
                match self.apply(&edits) {
                    Ok(texts) => return self.placed(&edits, texts, refused),
                    Err(more) => failed = more,
                }
            }
            for (index, first) in failed {
                failures.entry(index).or_insert(Failures { count: 0, first }).count += 1;
            }
        }
    }

    fn placed(&self, edits: &[SourceEdit<'_>], texts: Texts, refused: Refused) -> Placed {
        let mut placed = Placed { texts, requests: Requests::new(), refused, appended: VecSet::new() };
        for edit in edits {
            let change = &self.changes[edit.change];
            placed
                .requests
                .entry(edit.path.to_owned())
                .or_default()
                .extend(change.requests.iter().map(|request| request.index));
            if matches!(&edit.action, Action::Rewrite(rewrite) if !rewrite.added.is_empty()) {
                placed.appended.extend(change.pdbs.iter().map(|(title, _)| title.clone()));
            }
        }
        placed
    }

    /// The edits for the place with the index `attempt`. `None` if no place is left.
    fn plan(&self, index: usize, attempt: usize) -> Result<Option<Vec<SourceEdit<'_>>>, Obstacle> {
        let change = &self.changes[index];
        // A comment also rules out the patch files, so no other obstacle may hide it.
        if let Some(comment) = change.copies.iter().find_map(|copy| self.comment(&self.objects[*copy], &change.patched))
        {
            return Err(Obstacle::Remark(comment));
        }
        let subjects = change.copies.iter().map(|copy| self.subject(index, *copy)).collect::<Result<Vec<_>, _>>();
        let subjects = match subjects {
            Ok(subjects) if !subjects.is_empty() => subjects,
            Ok(_) | Err(_) if attempt > 0 => return Ok(None),
            Ok(_) => return Err(Obstacle::NoFile),
            Err(obstacle) => return Err(obstacle),
        };
        if subjects.iter().all(|subject| subject.layers.len() < attempt) {
            return Ok(None);
        }
        let mut edits = Vec::new();
        for subject in &subjects {
            self.require_literal(subject, &change.patched)?;
            edits.extend(self.plan_place(subject, attempt.min(subject.layers.len()))?);
        }
        Ok(Some(edits))
    }

    fn subject(&self, change: usize, copy: usize) -> Result<Subject<'_>, Obstacle> {
        let object = self.objects[copy];
        let origin = self.origins.get(&object.yaml.file_index).filter(|_| is_authored(&object, self.files));
        let origin = origin.ok_or(Obstacle::NoFile)?;
        let (path, source) = self.locate(&object, origin)?;
        let layers = origin.overlay().map(|overlay| overlay.layers(path)).unwrap_or_default();
        Ok(Subject { change, copy, object, source, path, origin, layers })
    }

    /// Fails if the source, or a patch of it, gets a changed field from a variable.
    fn require_literal(&self, subject: &Subject<'_>, patched: &YamlNode) -> Result<(), Obstacle> {
        let patches = subject.layers.iter().flat_map(|layer| self.patches_in(subject, layer)).map(|(_, patch)| patch);
        let written = patches.map(YamlNode::root).chain([subject.source.yaml]).collect_vec();
        for edit in Edit::between(subject.object.yaml.node, patched) {
            if let Some(name) = written.iter().find_map(|it| edit.path.find_value_in(*it)).and_then(variable_in) {
                let keys = edit.path.keys().into_iter().map(str::to_owned).collect_vec();
                return Err(Obstacle::Variable { name: name.to_owned(), keys });
            }
        }
        Ok(())
    }

    fn plan_place<'w>(&'w self, subject: &Subject<'w>, attempt: usize) -> Result<Vec<SourceEdit<'w>>, Obstacle> {
        let change = &self.changes[subject.change];
        // `None` is the source. A patch that the object already has is where its settings are kept.
        let mut places = [None].into_iter().chain((0..subject.layers.len()).rev().map(Some)).collect_vec();
        let readers =
            |place: &Option<usize>| self.readers.count(place.map_or(subject.path, |at| &subject.layers[at].file));
        let has_values = |place: &Option<usize>| {
            let is_patched = place.is_some_and(|at| !self.patches_in(subject, &subject.layers[at]).is_empty());
            is_patched && subject.object.kind_name == "HelmRelease"
        };
        places.dyn_sort_by_key(|place| (readers(place), !has_values(place)));
        let place = places[attempt];
        let mut edits = Vec::new();
        let mut patched = change.patched.clone();
        if let Some((count, rest)) = self.plan_count(subject, readers(&place)) {
            edits.push(count?);
            patched = rest;
        }
        match place {
            Some(layer) => edits.extend(self.plan_in_layer(subject, layer, &patched)?),
            None => edits.push(self.plan_in_source(subject, change, &patched)?),
        }
        Ok(edits)
    }

    /// Plans the edit of an object's source that turns the object into `patched`.
    fn plan_in_source<'w>(
        &'w self,
        subject: &Subject<'w>,
        change: &ObjectChange,
        patched: &YamlNode,
    ) -> Result<SourceEdit<'w>, Obstacle> {
        let Subject { object, source, path, origin, .. } = subject;
        let overrides = |it: &Overlay| it.uses(path) && change.keys.iter().any(|key| it.may_override(object.name, key));
        if origin.overlay().is_none() && self.overlays.iter().any(overrides) {
            return Err(Obstacle::Overridden);
        }
        let conflict = || if origin.overlay().is_some() { Obstacle::Overridden } else { Obstacle::Mismatch };
        let merge = Merge { imported: object.yaml, source: source.yaml };
        let new = merge.edited(patched).ok_or_else(conflict)?;
        let added = change.pdbs.iter().map(|(_, pdb)| merge.pdb(pdb)).collect::<Option<_>>().ok_or_else(conflict)?;
        self.checked(subject, path, Action::Rewrite(Rewrite { old: source.yaml.node, new, added }))
    }

    /// The edit, if the file at `path` allows it.
    pub(super) fn checked<'w>(
        &'w self,
        subject: &Subject<'_>,
        path: &Path,
        action: Action<'w>,
    ) -> Result<SourceEdit<'w>, Obstacle> {
        let (path, source) = self.sources.get_key_value(path).ok_or(Obstacle::Format)?;
        self.directory.name(path)?;
        if source.is_generated() && !self.files.is_pasted {
            return Err(Obstacle::Generated);
        }
        if let Action::Rewrite(rewrite) = &action {
            source.check(rewrite)?;
        }
        Ok(SourceEdit { change: subject.change, copy: subject.copy, path, action })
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
}

/// Whether `namePrefix` and `nameSuffix` can turn `source` into `built`.
fn may_become(source: &Object<'_>, built: &Object<'_>) -> bool {
    source.kind_name == built.kind_name && built.name.contains(source.name)
}
