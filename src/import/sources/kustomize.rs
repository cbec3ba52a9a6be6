//! Determines which input files are patches or overlay files of a kustomization, so that they are not mistaken for
//! complete or conflicting objects. This module does not run `kustomize build`.

use std::path::{Component, Path, PathBuf};

use super::disk::read_text;
use crate::base::{Collect, VecSet};
use crate::import::message::Message;
use crate::import::syntax::parse::parse_manifest_file;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::import::syntax::unrendered;
use crate::import::syntax::yaml::parse_whole;

/// The first line of the kustomization that `advise --patch` writes.
pub(crate) const PATCH_KUSTOMIZATION_HEADER: &str = "# Add this folder to `components` in your kustomization.yaml.";
/// The first line of the other YAML files that `advise --patch` writes for Helm.
pub(crate) const ADVICE_HEADER: &str = "# Written by `rollproof advise --patch`.";
/// The first line of the kustomization that `advise --patch` wrote in version 0.1.0.
const LEGACY_GENERATED_HEADER: &str = "# Name this folder under `components` of your kustomization.";

/// The file names that kustomize looks for in a directory.
pub(crate) const KUSTOMIZATION_FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Kustomization fields that list files or directories with complete objects.
const KUSTOMIZE_RESOURCE_LIST_FIELDS: [&str; 3] = ["resources", "bases", "components"];
/// Kustomization fields that list patch files, either as a path or as a mapping with `path`.
const KUSTOMIZE_PATCH_LIST_FIELDS: [&str; 3] = ["patches", "patchesStrategicMerge", "patchesJson6902"];

/// Kustomization fields that list the configurations of built-in or external plugins.
const PLUGIN_FIELDS: [&str; 3] = ["generators", "transformers", "validators"];
/// The keys under which a kustomization or a built-in plugin names files.
const FILE_KEYS: [&str; 6] = ["path", "paths", "files", "env", "envs", "targetFilePath"];

/// A parsed kustomization file. Paths are normalized and relative to the working directory.
#[derive(Clone, Debug)]
pub(crate) struct Kustomization {
    file: PathBuf,
    resources: Vec<PathBuf>,
    patches: Vec<PathBuf>,
    /// Whether the kustomization has no field that changes or generates objects.
    only_lists_resources: bool,
    is_written_by_advise: bool,
    /// The warning to report if the kustomization needs `kustomize build`.
    warning: Message,
}

impl Kustomization {
    /// Interprets a document as a kustomization, if it is one. `name` and `text` are those of its file.
    pub(crate) fn from_document(document: YamlRef<'_>, name: &str, text: &str) -> Option<Kustomization> {
        let YamlValue::Map(_) = document.node.value else { return None };
        let file = normalize_path(Path::new(name));
        let is_kustomization = match (document.text_at("apiVersion"), document.text_at("kind")) {
            (Some(api), _) => api.starts_with("kustomize.config.k8s.io/"),
            (None, Some(kind)) => matches!(kind, "Kustomization" | "Component"),
            (None, None) => KUSTOMIZATION_FILE_NAMES.iter().any(|known| file.ends_with(known)),
        };
        if !is_kustomization {
            return None;
        }
        let folder = Path::new(name).parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let paths = |fields: &[&str]| {
            let entries = fields.iter().flat_map(|field| document.items_at(field));
            let paths = entries.filter_map(|entry| entry.text().or_else(|| entry.text_at("path")));
            paths.map(|path| normalize_path(&folder.join(path))).collect_vec()
        };
        let is_neutral = |key: &str| matches!(key, "apiVersion" | "kind" | "metadata" | "resources");
        let line = document.node.line;
        let generated_headers = [PATCH_KUSTOMIZATION_HEADER, LEGACY_GENERATED_HEADER];
        Some(Kustomization {
            file,
            resources: paths(&KUSTOMIZE_RESOURCE_LIST_FIELDS),
            patches: paths(&KUSTOMIZE_PATCH_LIST_FIELDS),
            only_lists_resources: document.map_entries().all(|(key, _)| is_neutral(key)),
            is_written_by_advise: generated_headers.iter().any(|header| text.starts_with(header)),
            warning: unrendered::kustomization_warning(&format!("{name}:{line}"), &folder.display().to_string()),
        })
    }

    pub(super) fn into_resources(self) -> Vec<PathBuf> {
        self.resources
    }

    pub(in crate::import) fn resources(&self) -> &[PathBuf] {
        &self.resources
    }

    pub(super) fn file(&self) -> &Path {
        &self.file
    }

    pub(in crate::import) fn folder(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    /// Whether the kustomization changes or generates objects, or lists a resource that is outside its directory or not
    /// in `files_already_read`.
    fn needs_kustomize_build(&self, files_already_read: &VecSet<&Path>) -> bool {
        let is_local =
            |resource: &PathBuf| resource.starts_with(self.folder()) && files_already_read.contains(resource.as_path());
        !(self.only_lists_resources && self.resources.iter().all(is_local))
    }
}

/// How the kustomizations in the input use a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KustomizeRole {
    /// The file is not part of any kustomization that still needs `kustomize build`.
    Standalone,
    /// The input file is below a kustomization that has not been rendered. `kustomize build` may rename or change the
    /// file's objects.
    Overlaid {
        /// The innermost of the file's parent directories that has a kustomization which still needs a build.
        folder: PathBuf,
        /// Whether a kustomization lists the input file under `resources`, so that the file cannot be a patch.
        is_resource: bool,
    },
    Patch,
    WrittenByAdvise,
}

pub(crate) struct KustomizeFileRoles {
    /// How the kustomizations use each input file, by file index.
    pub(crate) roles: Vec<KustomizeRole>,
    /// One warning for each kustomization that needs a build.
    pub(crate) warnings: Vec<Message>,
}

pub(crate) fn assign_kustomize_roles(kustomizations: &[Kustomization], file_names: &[String]) -> KustomizeFileRoles {
    let files = file_names.iter().map(|name| normalize_path(Path::new(name))).collect_vec();
    let read = files.iter().map(PathBuf::as_path).collect_set();
    let [mut advice, mut patches, mut resources, mut folders] = [const { VecSet::<&Path>::new() }; 4];
    let mut warnings = Vec::new();
    for kustomization in kustomizations {
        let listed = kustomization.resources.iter().map(PathBuf::as_path);
        let own_patches = kustomization.patches.iter().map(PathBuf::as_path);
        if kustomization.is_written_by_advise {
            let own_files = listed.chain(own_patches).chain([kustomization.file.as_path()]);
            advice.extend(own_files.filter(|file| file.parent() == Some(kustomization.folder())));
            continue;
        }
        resources.extend(listed.clone());
        if kustomization.needs_kustomize_build(&read) {
            patches.extend(own_patches);
            folders.extend(listed.filter(|path| !read.contains(path)).chain([kustomization.folder()]));
            warnings.push(kustomization.warning.clone());
        }
    }
    let role = |file: &PathBuf| {
        let is_resource = resources.contains(file.as_path());
        match file.ancestors().find(|folder| folders.contains(folder)) {
            _ if advice.contains(file.as_path()) && !is_resource => KustomizeRole::WrittenByAdvise,
            _ if patches.contains(file.as_path()) && !is_resource => KustomizeRole::Patch,
            Some(folder) => KustomizeRole::Overlaid { folder: folder.to_owned(), is_resource },
            None => KustomizeRole::Standalone,
        }
    };
    KustomizeFileRoles { roles: files.iter().map(role).collect_vec(), warnings }
}

/// The local directories that the kustomization in `folder` builds on, directly or through others.
pub(crate) fn local_bases(folder: &Path) -> Vec<PathBuf> {
    let read = |file: PathBuf| {
        let (name, text) = (file.display().to_string(), read_text(&file)?);
        let parsed = parse_manifest_file(&name, &text).ok()?;
        Kustomization::from_document(parsed.documents.first()?.root(), &name, &text)
    };
    let (mut bases, mut seen, mut pending) = (Vec::new(), VecSet::new(), vec![folder.to_owned()]);
    while let Some(folder) = pending.pop() {
        let kustomization = KUSTOMIZATION_FILE_NAMES.iter().find_map(|name| read(folder.join(name)));
        for base in kustomization.into_iter().flat_map(|it| it.resources).filter(|path| path.is_dir()) {
            if base.canonicalize().is_ok_and(|path| seen.insert(path)) {
                bases.push(base.clone());
                pending.push(base);
            }
        }
    }
    bases
}

/// What kustomize reads to build a kustomization.
#[derive(Clone, Debug, Default)]
pub(crate) struct BuildInputs {
    /// The canonical paths of the kustomization, of its bases, and of every file that they name.
    pub(crate) paths: VecSet<PathBuf>,
    /// Whether a file is named by a URL, or a resource is missing and may be the name of a repository.
    pub(crate) has_remote: bool,
    /// The configurations of plugins that only generate Secrets.
    pub(super) secret_generators: VecSet<PathBuf>,
    /// The files of a `secretGenerator` that do not exist, usually because Git ignores them.
    pub(super) missing_secrets: VecSet<PathBuf>,
    /// Whether a file is outside the directory of the kustomization that names it.
    reaches_out: bool,
    /// Whether something that can name more files was not read.
    is_incomplete: bool,
}

impl BuildInputs {
    pub(crate) fn of(folder: &Path) -> BuildInputs {
        let mut inputs = BuildInputs::default();
        let mut pending = Vec::from_iter(folder.canonicalize().ok());
        while let Some(folder) = pending.pop() {
            let file = KUSTOMIZATION_FILE_NAMES.iter().map(|name| folder.join(name)).find(|file| file.is_file());
            let Some(file) = file.filter(|_| !inputs.paths.contains(&folder)) else { continue };
            inputs.paths.insert(folder.clone());
            let names = inputs.names_in(&file, &folder);
            inputs.has_remote |= names.iter().any(|name| name.contains("://"));
            // A generator's file may be written as `KEY=FILE`.
            let keyed = names.iter().filter_map(|name| Some(name.split_once('=')?.1));
            let named = names.iter().map(String::as_str).chain(keyed).map(|name| folder.join(name));
            for path in named.chain([file]).filter_map(|path| path.canonicalize().ok()) {
                if path.is_dir() {
                    pending.push(path);
                } else {
                    inputs.reaches_out |= !path.starts_with(&folder);
                    inputs.paths.insert(path);
                }
            }
        }
        inputs
    }

    /// Adds a file, or what a kustomization is built from. `path` is canonical.
    pub(super) fn add(&mut self, path: &Path) {
        let other = BuildInputs::of(path);
        self.paths.insert(path.to_owned());
        self.paths.extend(other.paths);
        self.has_remote |= other.has_remote;
        self.secret_generators.extend(other.secret_generators);
        self.missing_secrets.extend(other.missing_secrets);
    }

    pub(super) fn is_within(&self, root: &Path) -> bool {
        !self.has_remote && self.paths.iter().all(|path| path.starts_with(root))
    }

    /// Whether the build needs kustomize's load restrictions lifted, and is known to stay within `root` without them.
    pub(super) fn may_lift_restrictions(&self, root: &Path) -> bool {
        self.reaches_out && !self.is_incomplete && self.is_within(root)
    }

    fn parse(&mut self, file: &Path) -> Vec<YamlNode> {
        let parsed = read_text(file).and_then(|text| parse_whole(&text));
        self.is_incomplete |= parsed.is_none();
        parsed.map(|(documents, _)| documents).unwrap_or_default()
    }

    fn read_plugins(&mut self, folder: &Path, name: &str, names: &mut Vec<String>) {
        let file = folder.join(name);
        let plugins = self.parse(&file);
        for plugin in &plugins {
            collect_file_names(plugin.root(), names);
        }
        if !plugins.is_empty() && plugins.iter().all(|it| only_decrypts_secrets(it, folder)) {
            self.secret_generators.extend(file.canonicalize());
        }
    }

    /// The texts that may name a file or a base, in a kustomization and in the configurations of its plugins.
    fn names_in(&mut self, file: &Path, folder: &Path) -> Vec<String> {
        let mut names = Vec::new();
        for document in self.parse(file) {
            collect_file_names(document.root(), &mut names);
            self.missing_secrets.extend(missing_secrets(document.root(), folder));
            for (key, field) in document.root().map_entries() {
                for name in field.list_items().filter_map(YamlRef::text) {
                    self.has_remote |= is_among(key, &KUSTOMIZE_RESOURCE_LIST_FIELDS) && !folder.join(name).exists();
                    names.push(name.to_owned());
                    if is_among(key, &PLUGIN_FIELDS) {
                        self.read_plugins(folder, name, &mut names);
                    }
                }
            }
        }
        names.retain(|name| !name.contains('\n'));
        names
    }
}

/// kustomize ignores the case of keys.
fn is_among(key: &str, known: &[&str]) -> bool {
    known.iter().any(|it| it.eq_ignore_ascii_case(key))
}

fn collect_file_names(yaml: YamlRef<'_>, names: &mut Vec<String>) {
    for (key, value) in yaml.map_entries() {
        if is_among(key, &FILE_KEYS) {
            names.extend(value.one_or_many().filter_map(YamlRef::text).map(str::to_owned));
        }
        if !is_among(key, &["helmCharts"]) {
            collect_file_names(value, names);
        }
    }
    yaml.list_items().for_each(|item| collect_file_names(item, names));
}

fn missing_secrets(kustomization: YamlRef<'_>, folder: &Path) -> Vec<PathBuf> {
    let mut names = Vec::new();
    kustomization.items_at("secretGenerator").for_each(|generator| collect_file_names(generator, &mut names));
    let files = names.iter().filter_map(|name| name.rsplit('=').next());
    files.map(|file| normalize_path(&folder.join(file))).filter(|path| !path.exists()).collect_vec()
}

/// Whether a plugin configuration only has KSOPS decrypt Secrets. Source: viaduct-ai/kustomize-sops, `ksops.go`.
fn only_decrypts_secrets(plugin: &YamlNode, folder: &Path) -> bool {
    let holds_secrets = |name: YamlRef<'_>| {
        let text = name.text().and_then(|name| read_text(&folder.join(name)));
        let documents = text.and_then(|text| parse_whole(&text)).map(|(documents, _)| documents);
        documents.is_some_and(|all| all.iter().all(|it| it.is_null() || it.root().text_at("kind") == Some("Secret")))
    };
    plugin.root().text_at("apiVersion") == Some("viaduct.ai/v1")
        && plugin.root().text_at("kind") == Some("ksops")
        && plugin.root().items_at("files").all(holds_secrets)
}

/// Removes `.` and resolves `..` without consulting the file system.
pub(in crate::import) fn normalize_path(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if result.file_name().is_some() => {
                result.pop();
            }
            other => result.push(other),
        }
    }
    result
}
