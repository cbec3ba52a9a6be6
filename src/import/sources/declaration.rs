//! Finds the file that declares an object of a rendered kustomization, whose output does not name it.

use std::path::{Path, PathBuf};

use super::files::InputFiles;
use super::kustomize::{KUSTOMIZATION_FILE_NAMES, Kustomization, local_bases};
use super::render::rendered_label;
use crate::base::{Collect, VecSet};
use crate::config::encoding::decode;
use crate::import::syntax::file_names::Declared;
use crate::import::syntax::parse::parse_manifest_file;
use crate::import::syntax::tree::YamlRef;

impl InputFiles {
    /// Adds the `manifests` that kustomize built from `folder`. Locations then name the file that declares each object.
    /// `listed` has the files and kustomizations that were built in addition to those that `folder` names.
    pub(super) fn add_built(&mut self, folder: &Path, listed: &[PathBuf], manifests: Vec<u8>) {
        let file_index = self.file_names.len() as u32;
        let first = self.documents.len();
        self.parse_file_contents(rendered_label(folder), manifests, true);
        let resources = resource_files(folder, listed);
        resources.iter().for_each(|file| self.check_resource(file));
        let declarations = Declarations::of_files(&resources);
        let documents = self.documents[first..].iter();
        let declared = documents.map(|it| Declared { line: it.node.line, place: declarations.place(it.node.root()) });
        self.file_names.declare(file_index, declared.collect_vec());
    }
}

/// What the kustomization in `folder` and its local bases list as resources. It includes `listed`.
fn resource_files(folder: &Path, listed: &[PathBuf]) -> VecSet<PathBuf> {
    let tops = listed.iter().map(PathBuf::as_path).filter(|path| path.is_dir()).chain([folder]);
    let folders = tops.flat_map(|top| local_bases(top).into_iter().chain([top.to_owned()]));
    let lists = folders.flat_map(|folder| KUSTOMIZATION_FILE_NAMES.map(|name| folder.join(name)));
    let kustomizations = lists.flat_map(|file| read_documents(&file, Kustomization::from_document));
    kustomizations.flat_map(Kustomization::into_resources).chain(listed.iter().cloned()).collect_set()
}

/// The objects in the resources of a kustomization.
#[derive(Debug)]
struct Declarations(Vec<Declaration>);

#[derive(Debug)]
struct Declaration {
    kind: String,
    name: String,
    namespace: Option<String>,
    file: String,
    line: u32,
}

impl Declarations {
    /// Files that cannot be read are skipped.
    fn of_files(files: &VecSet<PathBuf>) -> Declarations {
        Declarations(files.iter().flat_map(|file| read_documents(file, Declaration::read)).collect_vec())
    }

    /// The file and line of an object, unless several fit equally well. kustomize can add a prefix and a suffix to the
    /// name, and replace the namespace.
    fn place(&self, object: YamlRef<'_>) -> Option<(String, u32)> {
        let kind = object.text_at("kind")?;
        let name = object.text_at("metadata.name")?;
        let namespace = object.text_at("metadata.namespace");
        let candidates = self.0.iter().filter(|it| it.kind == kind && name.contains(&it.name));
        let fit = |it: &Declaration| (it.name.len(), it.namespace.as_deref() == namespace);
        let best = candidates.clone().map(fit).max()?;
        match candidates.filter(|it| fit(it) == best).collect_vec().as_slice() {
            [only] => Some((only.file.clone(), only.line)),
            _ => None,
        }
    }
}

impl Declaration {
    fn read(document: YamlRef<'_>, file: &str, _text: &str) -> Option<Declaration> {
        let text = |path| document.text_at(path).map(str::to_owned);
        Some(Declaration {
            kind: text("kind")?,
            name: text("metadata.name")?,
            namespace: text("metadata.namespace"),
            file: file.into(),
            line: document.node.line,
        })
    }
}

/// Calls `read` with each document of a file, and with the file's name and text.
fn read_documents<T>(file: &Path, read: fn(YamlRef<'_>, &str, &str) -> Option<T>) -> Vec<T> {
    let is_readable = file.metadata().is_ok_and(|it| it.is_file() && it.len() <= super::disk::MAX_BYTES);
    let Some(Ok(bytes)) = is_readable.then(|| std::fs::read(file)) else { return Vec::new() };
    let Ok(text) = decode(&bytes) else { return Vec::new() };
    let name = file.display().to_string();
    let Ok(parsed) = parse_manifest_file(&name, &text) else { return Vec::new() };
    parsed.documents.iter().filter_map(|document| read(document.root(), &name, &text)).collect_vec()
}
