//! Finds the facts file of an input, and reports any other that the user may expect to apply.

use std::path::{Path, PathBuf};

use super::kustomize;
use crate::base::{Collect, VecSet};
use crate::config::escape::shell_quote;
use crate::import::message::{Message, UnusableInput, code};
use crate::import::syntax::pattern::GlobPattern;
use crate::scenario::guesses::FACTS_FILE;

/// Whether a path has the default name of the facts file.
pub(crate) fn is_facts_file(path: &Path) -> bool {
    path.ends_with(FACTS_FILE)
}

#[derive(Debug, Default)]
pub(crate) struct Discovered {
    pub(crate) file: Option<PathBuf>,
    /// Whether the file lies beside an argument, and so may also describe manifests that are not in the input.
    pub(crate) covers_more: bool,
    /// A warning for each facts file that is not used.
    pub(crate) warnings: Vec<Message>,
}

/// Chooses the facts file for the arguments `paths`. `nested` has the facts files that were met in their directories.
pub(crate) fn discover(
    paths: &[PathBuf],
    nested: &[PathBuf],
    exclude: &[GlobPattern],
) -> Result<Discovered, UnusableInput> {
    let existing = |files: &mut dyn Iterator<Item = PathBuf>| {
        let is_wanted = |file: &PathBuf| !exclude.iter().any(|pattern| pattern.fits(&file.to_string_lossy()));
        distinct(files.filter(|file| is_wanted(file) && (paths.contains(file) || file.symlink_metadata().is_ok())))
    };
    let folders = || paths.iter().filter(|path| path.is_dir());
    let named = paths.iter().filter(|path| is_facts_file(path)).cloned();
    let direct = existing(&mut named.chain(folders().map(|folder| folder.join(FACTS_FILE))));
    if let [first, second, ..] = &direct[..] {
        let text = format!("the input has a second facts file, besides {}", first.display());
        let error = Message::error(code::OPTION, second.display().to_string(), text);
        return Err(UnusableInput {
            messages: vec![error.with_help("merge the files, or choose one with --facts FILE")],
        });
    }
    let beside = existing(&mut paths.iter().filter(|path| path.is_file()).map(|path| path.with_file_name(FACTS_FILE)));
    let nested_or_beside = distinct(nested.iter().chain(&beside).cloned());
    let file = direct.first().or(nested_or_beside.first().filter(|_| nested_or_beside.len() == 1)).cloned();
    let covers_more = direct.is_empty() && nested.is_empty();
    // An overlay may rename the workloads of its bases, and the working directory may belong to other manifests, so
    // their facts are reported and not applied. They are no surprise if the input has facts of its own.
    let bases = folders().flat_map(|folder| kustomize::local_bases(folder));
    let working = paths.iter().all(|path| path.is_relative()).then(PathBuf::new);
    let of_bases_or_cwd =
        if file.is_some() { Vec::new() } else { existing(&mut bases.chain(working).map(|it| it.join(FACTS_FILE))) };
    let all = distinct(file.iter().chain(&nested_or_beside).chain(&of_bases_or_cwd).cloned());
    let warnings = all.iter().skip(usize::from(file.is_some())).map(|path| unused_warning(path)).collect_vec();
    Ok(Discovered { file, covers_more, warnings })
}

/// Keeps the first of the paths that lead to the same file.
fn distinct(paths: impl Iterator<Item = PathBuf>) -> Vec<PathBuf> {
    let mut seen = VecSet::new();
    paths.filter(|path| seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone()))).collect_vec()
}

fn unused_warning(path: &Path) -> Message {
    let name = path.display().to_string();
    let help = format!("pass --facts {}, or name another facts file with --facts", shell_quote(&name));
    Message::warning(code::UNREAD_FILE, name, "this facts file may describe the input, but is not used").with_help(help)
}
