//! What the kustomizations around a file do with it.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use crate::base::{Collect, VecMap};

use crate::import::sources::disk::read_text;

use crate::import::sources::kustomize::{BuildInputs, KUSTOMIZATION_FILE_NAMES, local_bases};
use crate::import::sources::render::build_copy;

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
    /// The kustomizations that the build starts from: that in `root`, and those that Flux adds.
    tops: Vec<PathBuf>,
    /// The files that are listed as resources.
    pub(super) resources: Vec<PathBuf>,
    /// The kustomization file of each folder, and the patch files that these name.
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
        let bases = tops.iter().flat_map(|top| local_bases(top)).filter_map(|base| base.canonicalize().ok());
        let folders = bases.chain(tops.iter().copied().cloned()).collect_vec();
        let tops = tops.into_iter().cloned().collect_vec();
        let resources = listed.iter().filter(|path| path.is_file()).cloned().collect_vec();
        let mut overlay =
            Overlay { root, folders: folders.clone(), tops, resources, own_patches: Vec::new(), overrides: Vec::new() };
        for folder in folders {
            let Some(node) = read_kustomization(&folder) else { continue };
            let fields = node.root();
            overlay.own_patches.extend(own_patches(&folder, fields));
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

    pub(super) fn uses(&self, file: &Path) -> bool {
        self.resources.iter().any(|resource| resource == file)
    }

    /// The kustomizations through which it includes `file`, from its own to the one that lists the file.
    pub(super) fn layers(&self, file: &Path) -> Vec<Layer> {
        let mut pending = self.tops.iter().filter_map(|top| Layer::read(top)).map(|layer| vec![layer]).collect_vec();
        while let Some(layers) = pending.pop() {
            let resources = layers.last().map(Layer::resources).unwrap_or_default();
            if resources.iter().any(|resource| resource == file) {
                return layers;
            }
            let bases = resources.iter().filter(|it| layers.iter().all(|layer| layer.folder != **it));
            pending
                .extend(bases.filter_map(|base| Layer::read(base)).map(|base| [layers.clone(), vec![base]].concat()));
        }
        Vec::new()
    }

    /// Whether the overlay may set the field `key` of the object `name`. It is not built, so any mention counts.
    pub(super) fn may_override(&self, name: &str, key: &str) -> bool {
        self.overrides.iter().any(|it| it.text.contains(key) && (it.is_broad || it.text.contains(name)))
    }

    /// The edited files that it reads.
    pub(super) fn relevant<'p>(&self, edited: &VecMap<&'p Path, String>) -> VecMap<&'p Path, String> {
        let is_beside = |path: &Path| self.folders.iter().any(|folder| path.parent() == Some(folder));
        let is_own = |path: &Path| is_beside(path) || self.uses(path) || self.own_patches.iter().any(|own| own == path);
        edited.iter().filter(|(path, _)| is_own(path)).map(|(path, text)| (*path, text.clone())).collect_map()
    }

    /// Builds a temporary copy of the kustomization, in which the files of `edited` have that text.
    pub(super) fn build(&self, edited: &VecMap<&Path, String>, stop: &AtomicBool) -> Option<Vec<u8>> {
        let inputs = BuildInputs::of(&self.root);
        build_copy(&self.root, &inputs, edited, stop)?.ok()
    }
}

/// One kustomization of an [`Overlay`].
#[derive(Clone, Debug)]
pub(super) struct Layer {
    pub(super) folder: PathBuf,
    pub(super) file: PathBuf,
    fields: YamlNode,
}

impl Layer {
    fn read(folder: &Path) -> Option<Layer> {
        let file = KUSTOMIZATION_FILE_NAMES.iter().find_map(|name| folder.join(name).canonicalize().ok())?;
        Some(Layer { folder: folder.to_owned(), file, fields: read_kustomization(folder)? })
    }

    fn resources(&self) -> Vec<PathBuf> {
        let entries = ["resources", "bases"].into_iter().flat_map(|field| self.fields.root().items_at(field));
        entries.filter_map(|entry| self.folder.join(entry.text()?).canonicalize().ok()).collect_vec()
    }

    pub(super) fn text(&self, field: &str) -> Option<&str> {
        self.fields.root().text_at(field)
    }

    pub(super) fn own_patches(&self) -> Vec<PathBuf> {
        own_patches(&self.folder, self.fields.root())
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
