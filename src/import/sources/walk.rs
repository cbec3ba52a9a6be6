//! Lists a directory tree before any file is opened, so that a tree that is too large or too deep is rejected early.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::detours::{Detour, has_manifest_file_name, text_link_target};
use super::discovery::is_facts_file;
use super::disk::read_text;
use super::terraform::has_terraform_extension;
use crate::base::DynSort;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::unrendered::has_template_extension;

/// The maximum number of files and subdirectories below one directory. A large company's repository has tens of
/// thousands; a home directory or a whole disk has more.
pub(crate) const MAX_ENTRIES: usize = 100_000;
/// The maximum nesting depth of directories.
pub(crate) const MAX_LEVELS: usize = 32;

/// A file to read or a problem to report, found while listing a directory.
#[derive(Debug)]
pub(crate) enum WalkEntry {
    /// A regular file whose name says YAML, JSON, a YAML or JSON template, or Terraform, with its size.
    File(PathBuf, u64),
    Facts(PathBuf),
    /// The directory of a Helm chart, whose files are templates.
    HelmChart(PathBuf),
    Detour(Detour),
    /// A path whose metadata cannot be read, usually a dangling symbolic link.
    UnreadablePath {
        path: PathBuf,
        error: io::Error,
        is_manifest: bool,
    },
    UnreadableDirectory(PathBuf, io::Error),
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DirWalkLimitError {
    TooManyEntries,
    TooDeep(PathBuf),
}

/// Lists a directory recursively. Skips hidden and excluded paths, and does not follow links to directories.
pub(crate) fn walk_directory(folder: &Path, exclude: &[GlobPattern]) -> Result<Vec<WalkEntry>, DirWalkLimitError> {
    let mut walk = DirectoryWalker { entries: Vec::new(), remaining_entries: MAX_ENTRIES, exclude };
    walk.visit_directory(folder, MAX_LEVELS)?;
    Ok(walk.entries)
}

struct DirectoryWalker<'p> {
    exclude: &'p [GlobPattern],
    entries: Vec<WalkEntry>,
    remaining_entries: usize,
}

impl DirectoryWalker<'_> {
    /// Whether the path matches an exclude pattern. A directory also does with a trailing slash, so `*/docs/*`
    /// excludes it without listing its contents.
    fn is_excluded(&self, path: &Path) -> bool {
        let fits = |name: &str| self.exclude.iter().any(|pattern| pattern.fits_path(name));
        let name = path.display().to_string();
        !self.exclude.is_empty() && (fits(&name) || path.is_dir() && fits(&format!("{name}/")))
    }

    fn visit_directory(&mut self, folder: &Path, remaining_depth: usize) -> Result<(), DirWalkLimitError> {
        let remaining_depth =
            remaining_depth.checked_sub(1).ok_or_else(|| DirWalkLimitError::TooDeep(folder.to_owned()))?;
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) => {
                self.entries.push(WalkEntry::UnreadableDirectory(folder.to_owned(), error));
                return Ok(());
            }
        };
        let mut inside = Vec::new();
        for entry in entries {
            match entry.map(|entry| entry.path()) {
                Ok(path) if self.is_excluded(&path) => {}
                Ok(path) => {
                    self.remaining_entries =
                        self.remaining_entries.checked_sub(1).ok_or(DirWalkLimitError::TooManyEntries)?;
                    inside.push(path);
                }
                Err(error) => {
                    self.entries.push(WalkEntry::UnreadableDirectory(folder.to_owned(), error));
                    return Ok(());
                }
            }
        }
        inside.dyn_sort();
        if inside.iter().any(|path| path.ends_with("Chart.yaml")) {
            self.entries.push(WalkEntry::HelmChart(folder.to_owned()));
            return Ok(());
        }
        for path in inside {
            if is_hidden(&path) {
                self.entries.extend(Detour::of_hidden(path).map(WalkEntry::Detour));
                continue;
            }
            // `fs::metadata` follows symbolic links, which is needed because the files of a mounted ConfigMap are
            // links.
            let metadata = match fs::metadata(&path) {
                Ok(metadata) => metadata,
                Err(error) => {
                    let is_manifest = has_manifest_file_name(&path);
                    self.entries.push(WalkEntry::UnreadablePath { path, error, is_manifest });
                    continue;
                }
            };
            if metadata.is_dir() && path.is_symlink() {
                self.entries.extend(Detour::of_link(path).map(WalkEntry::Detour));
            } else if metadata.is_dir() {
                self.visit_directory(&path, remaining_depth)?;
            } else if is_facts_file(&path) {
                self.entries.push(WalkEntry::Facts(path));
            } else if metadata.is_file() {
                self.entries.extend(entry_of_file(path, metadata.len()));
            }
        }
        Ok(())
    }
}

/// `None` for a file that has no manifests, and leads to none.
fn entry_of_file(path: PathBuf, size: u64) -> Option<WalkEntry> {
    let is_importable = has_importable_file_name(&path);
    // A name without an extension may be that of a link to a directory.
    let may_be_link = is_importable || path.extension().is_none();
    let target = may_be_link.then(|| text_link_target(&path, size)).flatten();
    match target {
        Some(target) if target.is_dir() || target.is_file() && has_manifest_file_name(&target) => {
            Detour::of_text_link(path, target).map(WalkEntry::Detour)
        }
        // It is read in order to be reported.
        Some(target) if !target.exists() && read_text(&path).is_some_and(|text| text.starts_with("../")) => {
            Some(WalkEntry::File(path, size))
        }
        Some(_) | None => is_importable.then_some(WalkEntry::File(path, size)),
    }
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'))
}

fn has_importable_file_name(path: &Path) -> bool {
    has_manifest_file_name(path) || has_terraform_extension(path) || has_template_extension(&path.to_string_lossy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_are_read_up_to_the_depth_limit_and_rejected_beyond_it() {
        let home = tempfile::tempdir().expect("the test path is created");
        let nested = |levels: usize| (1..levels).fold(home.path().to_owned(), |path, _| path.join("in"));
        fs::create_dir_all(nested(MAX_LEVELS)).expect("the test path is created");
        fs::write(nested(MAX_LEVELS).join("a.yaml"), "").expect("the test path is created");
        let entries = walk_directory(home.path(), &[]).expect("the depth is within the limit");
        assert!(matches!(&entries[..],
            [WalkEntry::File(path, 0)] if path.ends_with("a.yaml")
        ));
        fs::create_dir_all(nested(MAX_LEVELS + 1)).expect("the test path is created");
        let error = walk_directory(home.path(), &[]).expect_err("the depth exceeds the limit");
        assert_eq!(error, DirWalkLimitError::TooDeep(nested(MAX_LEVELS + 1)));
    }

    #[test]
    fn directory_with_too_many_entries_is_rejected() {
        let home = tempfile::tempdir().expect("the test path is created");
        for name in ["a", "b", "c"] {
            fs::write(home.path().join(name), "").expect("the test path is created");
        }
        let with = |left| {
            DirectoryWalker { entries: Vec::new(), remaining_entries: left, exclude: &[] }
                .visit_directory(home.path(), MAX_LEVELS)
        };
        assert_eq!((with(3), with(2)), (Ok(()), Err(DirWalkLimitError::TooManyEntries)));
    }

    #[test]
    #[cfg(unix)]
    fn a_link_to_a_directory_without_manifests_and_devices_are_skipped() {
        let home = tempfile::tempdir().expect("the test path is created");
        std::os::unix::fs::symlink(home.path(), home.path().join("back")).expect("the symlink is created");
        std::os::unix::fs::symlink("/dev/zero", home.path().join("endless.yaml")).expect("the symlink is created");
        let entries = walk_directory(home.path(), &[]).expect("the link is not followed");
        assert!(entries.is_empty(), "{entries:?}");
    }
}
