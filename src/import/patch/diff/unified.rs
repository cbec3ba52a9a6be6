//! Writes a unified diff whose paths `git apply` resolves from the current directory.

use std::path::{Path, PathBuf};

use similar::TextDiff;

use super::obstacle::Obstacle;
use crate::base::Collect;
use crate::config::is_unsafe;

/// The directory in which the diff is applied.
#[derive(Debug)]
pub(super) struct WorkDir {
    path: PathBuf,
    /// The top of its Git checkout, or else `path`.
    pub(super) top: PathBuf,
    /// Its path below `top`, with a final slash unless it is empty.
    prefix: String,
}

impl WorkDir {
    pub(super) fn current() -> Option<WorkDir> {
        let path = Path::new(".").canonicalize().ok()?;
        let top = path.ancestors().find(|it| it.join(".git").exists()).unwrap_or(&path).to_owned();
        let prefix = path.strip_prefix(&top).ok()?.iter().map(|part| format!("{}/", part.display())).collect();
        Some(WorkDir { path, top, prefix })
    }

    /// The name of a canonical path in the checkout, relative to this directory.
    pub(super) fn name(&self, file: &Path) -> Result<String, Obstacle> {
        let mut parents = self.path.ancestors().take_while(|it| it.starts_with(&self.top)).enumerate();
        let below = |(levels, parent)| Some(PathBuf::from("../".repeat(levels)).join(file.strip_prefix(parent).ok()?));
        let relative = parents.find_map(below).ok_or(Obstacle::Outside)?;
        let parts = relative.iter().map(|part| part.to_str()).collect::<Option<Vec<_>>>();
        let name = parts.ok_or(Obstacle::FileName)?.join("/");
        let needs_quotes = name.contains(|it| is_unsafe(it) || matches!(it, '"' | '\\'));
        if needs_quotes { Err(Obstacle::FileName) } else { Ok(name) }
    }

    /// This directory's path below the top of the checkout, if git must run there. It skips the files outside its own
    /// directory without a word.
    pub(super) fn prefix_for(&self, names: &[String]) -> Option<String> {
        names.iter().any(|name| name.starts_with("../")).then(|| self.prefix.clone())
    }

    fn name_from_top(&self, name: &str) -> String {
        let rest = name.trim_start_matches("../");
        let levels = (name.len() - rest.len()) / "../".len();
        let folders = self.prefix.split_inclusive('/').collect_vec();
        folders[..folders.len().saturating_sub(levels)].concat() + rest
    }

    /// The diff of files, each with its name, old text and new text.
    ///
    /// Without a `diff --git` line, git resolves paths from the current directory, unless one starts with that
    /// directory's own prefix. Then the diff needs the line, and paths from the top of the checkout.
    /// Source: git `apply.c`, `guess_p_value` and `prefix_patch`.
    pub(super) fn diff(&self, files: &[(String, &str, &str)]) -> String {
        let misleads = |name: &str| ["", "a/", "b/"].iter().any(|it| format!("{it}{name}").starts_with(&self.prefix));
        let is_from_top =
            !self.prefix.is_empty() && files.iter().any(|(name, ..)| misleads(name) || name.starts_with("../"));
        let section = |(name, old, new): &(String, &str, &str)| {
            let name = if is_from_top { self.name_from_top(name) } else { name.clone() };
            let header = if is_from_top { format!("diff --git a/{name} b/{name}\n") } else { String::new() };
            // A tab marks the end of a name that has spaces.
            let name = if name.contains(' ') { name + "\t" } else { name };
            let lines = TextDiff::from_lines(*old, *new);
            format!("{header}--- a/{name}\n+++ b/{name}\n{}", lines.unified_diff())
        };
        files.iter().map(section).collect_vec().concat()
    }
}
