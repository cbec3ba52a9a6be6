//! What edited files do to another environment. It is rendered from a private copy of the checkout that has the edits.

use std::fs;
use std::path::{Path, PathBuf};

use super::footprint::Footprint;
use super::{Reader, Readers};
use crate::base::{Collect, VecMap, VecSet, temporary};
use crate::import::checks::duplicates::are_equal_values;
use crate::import::message::code;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::disk::{list, read_text};
use crate::import::sources::files::InputFiles;
use crate::import::sources::input::Input;
use crate::import::sources::kustomize::BuildInputs;
use crate::import::sources::walk::MAX_LEVELS;
use crate::patch::obstacles::variable_in;

/// The new text of files, by canonical path.
pub(crate) type Texts = VecMap<PathBuf, String>;

pub(crate) enum Effect<'r> {
    Unchanged,
    /// It cannot be rendered, or not the part that the edits concern.
    Unknown,
    Changed(Box<Changed<'r>>),
}

pub(crate) struct Changed<'r> {
    pub(crate) before: &'r InputFiles,
    pub(crate) after: InputFiles,
    /// Those of the new and the changed objects.
    pub(crate) namespaces: Vec<String>,
    /// The name of a workload that gets a new `replicas` although an autoscaler sets its count.
    pub(crate) overscaled: Option<String>,
}

fn gap_count(files: &InputFiles) -> usize {
    files.messages.iter().filter(|message| message.code == code::NOT_RENDERED).count()
}

/// Whether the change of the object has consequences that the input does not show.
fn is_opaque(object: &Object<'_>, files: &InputFiles) -> bool {
    let mut releases = files.charts.iter().filter_map(|chart| chart.release.values_field.as_ref());
    let is_unrendered = object.kind == Kind::ManifestGenerator && !releases.any(|it| it.owner == object.display_name());
    is_unrendered || object.yaml.get("spec.replicas").and_then(variable_in).is_some()
}

fn has_autoscaler(workload: &Object<'_>, objects: &[Object<'_>]) -> bool {
    let mut autoscalers = objects.iter().filter(|it| matches!(it.kind, Kind::Hpa | Kind::ScaledObject));
    autoscalers.any(|it| {
        it.namespace == workload.namespace && it.yaml.text_at("spec.scaleTargetRef.name") == Some(workload.name)
    })
}

fn compare(before: &InputFiles, after: InputFiles) -> Effect<'_> {
    let old = FlattenedObjects::from_documents(&before.documents).objects;
    let old = old.iter().map(|object| (object.identity(), object)).collect_map();
    let new = FlattenedObjects::from_documents(&after.documents).objects;
    let original = |object: &Object<'_>| old.get(&object.identity()).map(|it| it.yaml);
    // A chart may generate the data of a Secret anew for each rendering.
    let differs =
        |it: &&Object<'_>| it.kind_name != "Secret" && original(it).is_none_or(|old| !are_equal_values(old, it.yaml));
    let changed = new.iter().filter(differs).collect_vec();
    if gap_count(&after) > gap_count(before) || changed.iter().any(|object| is_opaque(object, &after)) {
        return Effect::Unknown;
    }
    let kept = new.iter().map(Object::identity).collect_set();
    let removed = old.values().copied().filter(|object| !kept.contains(&object.identity()));
    let namespaces: VecSet<String> =
        changed.iter().copied().chain(removed).map(|it| it.namespace.to_owned()).collect_set();
    let has_new_count = |it: &Object<'_>| {
        original(it).is_some_and(|old| old.text_at("spec.replicas") != it.yaml.text_at("spec.replicas"))
    };
    let overscaled =
        changed.iter().find(|it| has_new_count(it) && has_autoscaler(it, &new)).map(|it| it.name.to_owned());
    match namespaces.is_empty() {
        true => Effect::Unchanged,
        false => {
            Effect::Changed(Box::new(Changed { before, after, namespaces: Vec::from_iter(namespaces), overscaled }))
        }
    }
}

/// The files below a directory, with links followed as helm does.
fn files_below(directory: &Path, levels: usize) -> Vec<PathBuf> {
    let entries = list(directory).into_iter().filter(|entry| !entry.ends_with(".git"));
    let expand =
        |entry: PathBuf| if levels > 0 && entry.is_dir() { files_below(&entry, levels - 1) } else { vec![entry] };
    entries.flat_map(expand).collect_vec()
}

/// A copy of some files of the checkout at `top`.
struct Mirror<'a> {
    top: &'a Path,
    copy: PathBuf,
}

impl Mirror<'_> {
    /// Where a path is in the copy. One outside the checkout stays as it is.
    fn path(&self, path: &Path) -> PathBuf {
        let whole = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        whole.strip_prefix(self.top).map_or_else(|_| path.to_owned(), |rest| self.copy.join(rest))
    }

    fn write(&self, file: &Path, bytes: &[u8]) -> std::io::Result<()> {
        let Ok(rest) = file.strip_prefix(self.top) else { return Ok(()) };
        let target = self.copy.join(rest);
        fs::create_dir_all(target.parent().unwrap_or(&self.copy))?;
        fs::write(target, bytes)
    }

    fn fill(&self, files: &VecSet<PathBuf>, texts: &Texts) -> std::io::Result<()> {
        for file in files.iter().filter(|file| file.is_file()) {
            match texts.get(&file.canonicalize()?) {
                Some(text) => self.write(file, text.as_bytes())?,
                None => self.write(file, &fs::read(file)?)?,
            }
        }
        texts.iter().try_for_each(|(file, text)| self.write(file, text.as_bytes()))
    }

    /// Makes the copy a checkout with the original's remotes and branch. Without Git, `root` stands for its top.
    fn mark(&self, root: &Path) -> std::io::Result<()> {
        let git = self.top.join(".git");
        if !git.exists() {
            return fs::create_dir_all(self.path(root).join(".git"));
        }
        // In a worktree or a submodule, `.git` is itself such a file.
        let pointer = read_text(&git).and_then(|text| Some(self.top.join(text.strip_prefix("gitdir:")?.trim())));
        fs::write(self.copy.join(".git"), format!("gitdir: {}\n", pointer.unwrap_or(git).display()))
    }

    fn input(&self, original: &Input) -> Input {
        let mut input = original.clone();
        input.paths.iter_mut().chain(&mut input.values).for_each(|path| *path = self.path(path));
        input.sources.iter_mut().for_each(|source| source.directory = self.path(&source.directory));
        input
    }
}

impl Readers<'_> {
    pub(crate) fn effect<'r>(&self, reader: &'r Reader, texts: &Texts) -> Effect<'r> {
        // kustomize would download a remote base, which the user has not asked for.
        if reader.input.paths.iter().any(|path| BuildInputs::of(path).has_remote) {
            return Effect::Unknown;
        }
        let Some((before, footprint)) = self.render(reader) else { return Effect::Unknown };
        let is_missed = |file: &PathBuf| reader.footprint.has(file) && !footprint.has(file);
        if gap_count(before) > 0 && texts.keys().any(is_missed) {
            return Effect::Unknown;
        }
        self.render_edited(reader, footprint, texts).map_or(Effect::Unknown, |after| compare(before, after))
    }

    fn render_edited(&self, reader: &Reader, footprint: &Footprint, texts: &Texts) -> Option<InputFiles> {
        let top = &self.directory.as_ref()?.top;
        let (checkout, _) = self.found()?;
        // Generators and plain directories list files, and a chart can read any of its own.
        let mut files = checkout.files.iter().chain(&footprint.paths).cloned().collect_set();
        let apps_of_apps = checkout.charts.iter().filter(|chart| super::deploys_applications(chart));
        files.extend(footprint.charts.iter().chain(apps_of_apps).flat_map(|chart| files_below(chart, MAX_LEVELS)));
        // Values may hold secrets.
        let directory = temporary::private_directory().ok()?;
        let mirror = Mirror { top, copy: directory.path().canonicalize().ok()? };
        mirror.fill(&files, texts).ok()?;
        mirror.mark(reader.root.as_deref().unwrap_or(top)).ok()?;
        mirror.input(&reader.input).read(&mut std::io::empty(), self.stop).ok()
    }
}
