//! Writes a unified diff whose paths `git apply` resolves from the current directory.

use std::path::{Path, PathBuf};

use similar::udiff::UnifiedDiffHunk;
use similar::{DiffOp, TextDiff};

use crate::base::Collect;
use crate::config::is_unsafe;
use crate::config::private::LineScanner;

/// The most unchanged lines on each side of a change. Source: the default of `git diff`.
const CONTEXT_LINES: usize = 3;

/// Why a diff cannot name a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unreachable {
    #[error("Its file is outside the Git checkout or, without one, the current directory.")]
    Outside,
    #[error("The name of its file needs quoting in a diff.")]
    FileName,
}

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

    /// Whether the diff can edit a canonical path.
    pub(super) fn reaches(&self, path: &Path) -> bool {
        self.name(path).is_ok()
    }

    /// The name of a canonical path in the checkout, relative to this directory.
    pub(super) fn name(&self, file: &Path) -> Result<String, Unreachable> {
        let mut parents = self.path.ancestors().take_while(|it| it.starts_with(&self.top)).enumerate();
        let below = |(levels, parent)| Some(PathBuf::from("../".repeat(levels)).join(file.strip_prefix(parent).ok()?));
        let relative = parents.find_map(below).ok_or(Unreachable::Outside)?;
        let parts = relative.iter().map(|part| part.to_str()).collect::<Option<Vec<_>>>();
        let name = parts.ok_or(Unreachable::FileName)?.join("/");
        let needs_quotes = name.contains(|it| is_unsafe(it) || matches!(it, '"' | '\\'));
        if needs_quotes { Err(Unreachable::FileName) } else { Ok(name) }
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

    /// The diff of files, each with its name, its old text unless it is new, and its new text.
    ///
    /// Without a `diff --git` line, git resolves paths from the current directory, unless one starts with that
    /// directory's own prefix. Then the diff needs the line, and paths from the top of the checkout.
    /// Source: git `apply.c`, `guess_p_value` and `prefix_patch`.
    pub(super) fn diff(&self, files: &[(String, Option<&str>, &str)]) -> String {
        let has_prefix = |name: &str| ["", "a/", "b/"].iter().any(|it| format!("{it}{name}").starts_with(&self.prefix));
        let is_from_top =
            !self.prefix.is_empty() && files.iter().any(|(name, ..)| has_prefix(name) || name.starts_with("../"));
        let section = |(name, old, new): &(String, Option<&str>, &str)| {
            let name = if is_from_top { self.name_from_top(name) } else { name.clone() };
            let mode = if old.is_none() { "new file mode 100644\n" } else { "" };
            let header = if is_from_top { format!("diff --git a/{name} b/{name}\n{mode}") } else { String::new() };
            // A tab marks the end of a name that has spaces.
            let name = if name.contains(' ') { name + "\t" } else { name };
            let before = if old.is_some() { format!("a/{name}") } else { "/dev/null".to_owned() };
            format!("{header}--- {before}\n+++ b/{name}\n{}", hunks(old.unwrap_or_default(), new))
        };
        files.iter().map(section).collect_vec().concat()
    }
}

/// The context of a hunk ends at a line that may have a credential. It has at least one line after the change, because
/// git applies a hunk without any only at the end of the file. Source: git `apply.c`, `apply_one_fragment`.
fn hunks(old: &str, new: &str) -> String {
    let diff = TextDiff::from_lines(old, new);
    let mut scanner = LineScanner::default();
    let is_public = diff.iter_old_slices().map(|line| scanner.private_start(line).is_none()).collect_vec();
    let mut groups = Vec::new();
    let mut group = Vec::new();
    for (position, op) in diff.ops().iter().enumerate() {
        let DiffOp::Equal { old_index, new_index, len } = *op else {
            group.push(*op);
            continue;
        };
        let part = |skipped, len| DiffOp::Equal { old_index: old_index + skipped, new_index: new_index + skipped, len };
        let lines = is_public[old_index..old_index + len].iter();
        let trailing = lines.clone().take(CONTEXT_LINES).take_while(|it| **it).count().max(1);
        let leading = lines.rev().take(CONTEXT_LINES).take_while(|it| **it).count();
        let is_last = position + 1 == diff.ops().len();
        if position > 0 && !is_last && trailing + leading >= len {
            group.push(*op);
            continue;
        }
        if position > 0 {
            group.push(part(0, trailing));
            groups.push(std::mem::take(&mut group));
        }
        group.extend((!is_last && leading > 0).then(|| part(len - leading, leading)));
    }
    groups.extend((!group.is_empty()).then_some(group));
    groups.into_iter().map(|ops| UnifiedDiffHunk::new(ops, &diff, true).to_string()).collect()
}
