//! Names an input for the titles of reports.

use std::path::{Path, PathBuf};

use super::discovery::is_facts_file;
use super::gitops::repository::checkout_root;
use super::input::Input;
use super::render::HelmOrKustomizeDir;
use crate::base::Collect;
use crate::base::words::listed;

impl Input {
    /// The name of the context, of the only file, chart or directory, or of the directory that holds all paths.
    /// `None` for standard input. The entry point of Argo CD or Flux gets its path in the checkout, because the last
    /// part of `clusters/prod/apps.yaml` does not name the environment.
    pub(super) fn title(&self, is_entry_point: bool) -> Option<String> {
        if self.context.is_some() {
            return self.context.clone();
        }
        let is_manifest = |path: &&PathBuf| *path != Path::new("-") && !is_facts_file(path);
        let resolve = |path: &PathBuf| {
            let directory = HelmOrKustomizeDir::detect(path).map(|it| it.directory);
            // `.` and `..` have no name of their own.
            let path = directory.as_ref().unwrap_or(path);
            if path.file_name().is_some() { std::path::absolute(path).ok() } else { path.canonicalize().ok() }
        };
        let paths = self.paths.iter().filter(is_manifest).filter_map(resolve).collect_vec();
        let shared = paths.first()?.ancestors().find(|shared| paths.iter().all(|path| path.starts_with(shared)))?;
        let name = match shared.metadata() {
            Ok(found) if found.is_file() => shared.file_stem(),
            // A pipe, such as `<(helm template)`, has no meaningful name.
            Ok(found) if !found.is_dir() => None,
            Ok(_) | Err(_) => shared.file_name(),
        };
        let name = Path::new(name?);
        let parent = shared.parent().filter(|_| is_entry_point).and_then(path_in_checkout).unwrap_or_default();
        let title = parent.join(name).to_string_lossy().into_owned();
        // The values files stand for the environment of a chart.
        let values = self.values.iter().map(|file| file.display().to_string()).collect_vec();
        Some(if values.is_empty() { title } else { format!("{title} with {}", listed(&values)) })
    }
}

fn path_in_checkout(directory: &Path) -> Option<PathBuf> {
    let directory = directory.canonicalize().ok()?;
    directory.strip_prefix(checkout_root(&directory)).ok().map(Path::to_owned)
}
