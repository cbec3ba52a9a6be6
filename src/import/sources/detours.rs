//! Looks into the paths that a walk of a directory does not enter, to tell whether they have manifests.

use std::path::{Path, PathBuf};

use super::disk::{list, read_text};
use super::kustomize::{self, normalize_path};
use crate::base::Collect;
use crate::import::syntax::sniff::looks_like_manifest;
use crate::import::syntax::stand_ins::{MAX_LINK_BYTES, StandIn};

/// The most entries that are searched in a directory that is not read. An estimate.
const MAX_SEARCHED_ENTRIES: usize = 1000;
/// The hidden directories in which tools keep their own files.
const TOOL_DIRECTORIES: [&str; 6] = [".cache", ".git", ".terraform", ".terragrunt-cache", ".tox", ".venv"];
const DEPLOYING_KINDS: [&str; 6] =
    ["Application", "DaemonSet", "Deployment", "HelmRelease", "PodDisruptionBudget", "StatefulSet"];

/// A path with manifests that a walk does not enter. A hidden name often means that they are not deployed, and a link
/// may form a cycle.
#[derive(Clone, Debug)]
pub(crate) struct Detour {
    pub(super) path: PathBuf,
    /// The argument that reads its manifests.
    pub(super) target: PathBuf,
    /// What it is, such as `linked directory`.
    pub(super) kind: &'static str,
    /// The canonical paths of the first manifests.
    pub(super) manifests: Vec<PathBuf>,
}

impl Detour {
    /// `None` if no manifest in `path` `matters`.
    fn find(path: PathBuf, kind: &'static str, matters: fn(&str) -> bool) -> Option<Detour> {
        let is_manifest = |text: &str| looks_like_manifest(text) || StandIn::of_checkout(text).is_some();
        let found = manifest_texts(&path).filter(|(_, text)| is_manifest(text) && matters(text));
        let manifests = found.filter_map(|(file, _)| file.canonicalize().ok()).collect_vec();
        (!manifests.is_empty()).then_some(Detour { target: path.clone(), path, kind, manifests })
    }

    pub(super) fn of_link(path: PathBuf) -> Option<Detour> {
        Detour::find(path, "linked directory", |_| true)
    }

    /// `target` is what [`text_link_target`] has found for `path`.
    pub(super) fn of_text_link(path: PathBuf, target: PathBuf) -> Option<Detour> {
        Some(Detour { path, ..Detour::find(target, "symbolic link, written as text,", |_| true)? })
    }

    pub(super) fn of_hidden(path: PathBuf) -> Option<Detour> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // A mounted ConfigMap has its files in `..data`.
        if name.starts_with("..") || TOOL_DIRECTORIES.contains(&&*name) {
            return None;
        }
        let kind = if path.is_dir() { "hidden directory" } else { "hidden file" };
        Detour::find(path, kind, deploys_pods)
    }
}

/// The path that a file of `size` bytes names, if it may be a symbolic link that Git checked out as text, with
/// `core.symlinks=false`. Git writes the target without a final newline.
pub(super) fn text_link_target(file: &Path, size: u64) -> Option<PathBuf> {
    let text = (1..=MAX_LINK_BYTES as u64).contains(&size).then(|| read_text(file))??;
    let is_one_path = !text.contains('\n') && Path::new(&text).is_relative();
    is_one_path.then(|| normalize_path(&file.with_file_name(&text)))
}

/// Whether a manifest has a workload or what deploys one. A line of a script that a pipeline runs is indented.
fn deploys_pods(text: &str) -> bool {
    let is_embedded = |line: &&str| line.starts_with("   ") && line.trim_start().starts_with("kind:");
    let is_list = text.lines().any(|line| line.starts_with("items:"));
    let lines = text.lines().filter(|line| is_list || !is_embedded(line));
    let mut kinds = lines.flat_map(|line| line.split("kind").skip(1));
    kinds
        .any(|rest| DEPLOYING_KINDS.iter().any(|kind| rest.trim_start_matches([':', ' ', '"', '\'']).starts_with(kind)))
}

/// The YAML and JSON files among the first entries at or below `path`, with their texts. No link below it is followed.
pub(super) fn manifest_texts(path: &Path) -> impl Iterator<Item = (PathBuf, String)> + use<> {
    let mut pending = list(path);
    pending.push(path.to_owned());
    let top = path.to_owned();
    let entries = std::iter::from_fn(move || {
        let next = pending.pop()?;
        pending.extend((next != top && !next.is_symlink()).then(|| list(&next)).into_iter().flatten());
        Some(next)
    });
    let files = entries.take(MAX_SEARCHED_ENTRIES).filter(|file| has_manifest_file_name(file));
    files.filter_map(|file| read_text(&file).map(|text| (file, text)))
}

pub(super) fn has_manifest_file_name(path: &Path) -> bool {
    let ending = path.extension().map(|ending| ending.to_string_lossy().to_lowercase());
    ending.is_some_and(|ending| matches!(ending.as_str(), "yaml" | "yml" | "json"))
        || kustomize::KUSTOMIZATION_FILE_NAMES.iter().any(|name| path.ends_with(name))
}
