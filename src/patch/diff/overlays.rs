//! What the kustomizations around a file do with it.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::merge::POD_LABELS;
use crate::base::{Collect, VecMap};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{FlattenedObjects, Object, labels_at};
use crate::import::sources::disk::read_text;
use crate::import::sources::files::InputFiles;
use crate::import::sources::kustomize::{BuildInputs, KUSTOMIZATION_FILE_NAMES, local_bases};
use crate::import::sources::render::build_copy;
use crate::import::sources::walk::{WalkEntry, walk_directory};
use crate::import::syntax::tree::{YamlNode, YamlRef};
use crate::import::syntax::yaml::parse_whole;

/// The fields of a kustomization whose entries can set any field of an object.
const OVERRIDING_FIELDS: [&str; 5] =
    ["patches", "patchesStrategicMerge", "patchesJson6902", "replacements", "transformers"];

/// A kustomization with its local bases and components.
#[derive(Debug)]
pub(super) struct Overlay {
    /// Canonical, like all paths here.
    pub(super) root: PathBuf,
    /// The directories of its bases and components, and `root`.
    pub(super) folders: Vec<PathBuf>,
    /// The files that are listed as resources.
    pub(super) resources: Vec<PathBuf>,
    /// Its own kustomization file, and the patch files that this names.
    pub(super) own_patches: Vec<PathBuf>,
    overrides: Vec<Override>,
}

/// An entry of a kustomization that changes objects.
#[derive(Debug)]
struct Override {
    /// Its words, with those of the files that it names.
    text: String,
    /// Whether it selects objects by anything but a name in `text`.
    is_broad: bool,
}

impl Overlay {
    /// `None` if `root` has no kustomization.
    pub(super) fn read(root: &Path) -> Option<Overlay> {
        Overlay::with_listed(root, &[])
    }

    /// The kustomization in `root`, if any, with the files and kustomizations that Flux adds to it.
    pub(super) fn with_listed(root: &Path, listed: &[PathBuf]) -> Option<Overlay> {
        let root = root.canonicalize().ok()?;
        if listed.is_empty() {
            read_kustomization(&root)?;
        }
        let tops = listed.iter().filter(|path| path.is_dir()).chain([&root]).collect_vec();
        let patches_of = |top: &&PathBuf| Some(own_patches(top, read_kustomization(top)?.root()));
        let own_patches =
            tops.iter().filter(|top| top.starts_with(&root)).filter_map(patches_of).flatten().collect_vec();
        let bases = tops.iter().flat_map(|top| local_bases(top)).filter_map(|base| base.canonicalize().ok());
        let folders = bases.chain(tops.iter().copied().cloned()).collect_vec();
        let resources = listed.iter().filter(|path| path.is_file()).cloned().collect_vec();
        let mut overlay = Overlay { root, folders: folders.clone(), resources, own_patches, overrides: Vec::new() };
        for folder in folders {
            let Some(node) = read_kustomization(&folder) else { continue };
            let fields = node.root();
            let resources = fields.items_at("resources").filter_map(|it| folder.join(it.text()?).canonicalize().ok());
            overlay.resources.extend(resources.filter(|path| path.is_file()));
            let count = |entry| Override { text: format!("replicas {}", words(entry)), is_broad: false };
            overlay.overrides.extend(fields.items_at("replicas").map(count));
            let entries = OVERRIDING_FIELDS.iter().flat_map(|field| fields.items_at(field));
            overlay.overrides.extend(entries.map(|entry| Override::read(entry, &folder)));
        }
        overlay.resources = Vec::from_iter(overlay.resources.into_iter().collect_set());
        Some(overlay)
    }

    /// All kustomizations below a directory. Empty if it is too large to search.
    pub(super) fn find_all(directory: &Path) -> Vec<Overlay> {
        let read = |entry: &WalkEntry| {
            let WalkEntry::File(file, _) = entry else { return None };
            let is_kustomization = KUSTOMIZATION_FILE_NAMES.iter().any(|name| file.ends_with(name));
            Overlay::read(file.parent().filter(|_| is_kustomization)?)
        };
        walk_directory(directory, &[]).unwrap_or_default().iter().filter_map(read).collect_vec()
    }

    pub(super) fn uses(&self, file: &Path) -> bool {
        self.resources.iter().any(|resource| resource == file)
    }

    /// Whether a resource has a PDB that may be for `workload`. Files for which `is_known` holds are not read.
    pub(super) fn may_have_pdb(&self, workload: &Object<'_>, is_known: &dyn Fn(&Path) -> bool) -> bool {
        let labels = labels_at(workload.yaml, POD_LABELS);
        // If kustomize supplies the selector, the source does not show which pods are the workload's.
        let lacks_selector = workload.yaml.get("spec.selector").is_none();
        let may_select = |pdb: &Object<'_>| {
            let wanted = labels_at(pdb.yaml, "spec.selector.matchLabels");
            // The overlay may add the labels that the source lacks.
            let known = wanted.iter().filter(|(key, _)| labels.iter().any(|(own, _)| own == key)).collect_vec();
            let fits = !known.is_empty() && known.iter().all(|label| labels.contains(label));
            pdb.kind == Kind::Pdb && (lacks_selector || fits || wanted.is_empty() || pdb.name == workload.name)
        };
        let has_pdb = |path: &PathBuf| {
            let files = read_text(path).and_then(|text| InputFiles::of_text("", &text).ok()).unwrap_or_default();
            FlattenedObjects::from_documents(&files.documents).objects.iter().any(may_select)
        };
        self.resources.iter().filter(|path| !is_known(path)).any(has_pdb)
    }

    /// Whether the overlay may set the field `key` of the object `name`. It is not built, so any mention counts.
    pub(super) fn may_override(&self, name: &str, key: &str) -> bool {
        self.overrides.iter().any(|it| it.text.contains(key) && (it.is_broad || it.text.contains(name)))
    }

    /// Builds a temporary copy of the kustomization, in which the files of `edited` have that text.
    pub(super) fn build(&self, edited: &VecMap<&Path, String>, stop: &AtomicBool) -> Option<Vec<u8>> {
        let inputs = BuildInputs::of(&self.root);
        build_copy(&self.root, &inputs, edited, stop)?.ok()
    }
}

impl Override {
    fn read(entry: YamlRef<'_>, folder: &Path) -> Override {
        let path = entry.text().or_else(|| entry.text_at("path"));
        let file = path.and_then(|path| read_text(&folder.join(path))).unwrap_or_default();
        let text = format!("{} {file}", words(entry));
        let is_literal = |name: &str| name.chars().all(|it| it.is_ascii_alphanumeric() || it == '-');
        let is_broad = match entry.get("target") {
            Some(target) => !target.text_at("name").is_some_and(is_literal),
            // A replacement, or the configuration of a transformer.
            None => ["target", "fieldSpecs"].iter().any(|word| text.contains(&format!("{word}:"))),
        };
        Override { is_broad: is_broad || text.contains("fieldPaths"), text }
    }
}

fn own_patches(root: &Path, kustomization: YamlRef<'_>) -> Vec<PathBuf> {
    let entries = ["patches", "patchesStrategicMerge"].into_iter().flat_map(|field| kustomization.items_at(field));
    let patches = entries.filter_map(|entry| entry.text().or_else(|| entry.text_at("path")));
    let paths = KUSTOMIZATION_FILE_NAMES.into_iter().chain(patches).filter_map(|it| root.join(it).canonicalize().ok());
    paths.filter(|path| path.starts_with(root)).collect_vec()
}

fn read_kustomization(folder: &Path) -> Option<YamlNode> {
    let text = KUSTOMIZATION_FILE_NAMES.iter().find_map(|name| read_text(&folder.join(name)))?;
    let (documents, _) = parse_whole(&text)?;
    documents.into_iter().next()
}

/// All keys and scalars of a value.
fn words(yaml: YamlRef<'_>) -> String {
    let entries = yaml.map_entries().map(|(key, value)| format!("{key} {}", words(value)));
    let own = yaml.text().map(str::to_owned);
    own.into_iter().chain(yaml.list_items().map(words)).chain(entries).collect_vec().join(" ")
}
