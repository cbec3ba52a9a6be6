//! Edits of the values and templates that releases are rendered from.

use std::fs;
use std::path::{Path, PathBuf};

use super::keys::Key;
use crate::base::{Collect, VecMap, VecSet};
use crate::patch::diff::editor::with_merged;
use crate::patch::yaml::Yaml;

/// The new text of files, by canonical path.
pub(super) type Texts = VecMap<PathBuf, String>;

/// Where a value is written.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Home {
    File(PathBuf),
    /// The HelmRelease or Application of the release with this file index, or else a values file of the patch.
    Release(u32),
}

/// A replacement of bytes in a template, which may be new. The text has LF line ends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Splice {
    pub(super) file: PathBuf,
    pub(super) start: usize,
    pub(super) end: usize,
    pub(super) text: String,
}

/// One way to make a fix.
#[derive(Clone, Debug, Default)]
pub(super) struct Candidate {
    pub(super) key: Key,
    /// The values to set, each with its path below `key`. A null removes its key.
    pub(super) assignments: Vec<(Key, Yaml)>,
    pub(super) splice: Option<Splice>,
    /// The chart's `values.yaml` and the default of `key`, if the splice reads a new value.
    pub(super) declaration: Option<(PathBuf, Yaml)>,
}

impl Candidate {
    /// The files that it edits if its values go to `home`.
    pub(super) fn files(&self, home: Option<Home>) -> Vec<PathBuf> {
        let values = if let Some(Home::File(path)) = home { Some(path) } else { None };
        let template = self.splice.as_ref().map(|splice| splice.file.clone());
        let defaults = self.declaration.as_ref().map(|(file, _)| file.clone());
        [values, template, defaults].into_iter().flatten().collect_vec()
    }

    /// Whether both cannot be tried at once, because one would overwrite the other.
    pub(super) fn excludes(&self, other: &Candidate) -> bool {
        let sets_values = !self.assignments.is_empty() && !other.assignments.is_empty();
        let overlaps = self.key.starts_with(&other.key) || other.key.starts_with(&self.key);
        sets_values && overlaps && (self.key != other.key || self.assignments != other.assignments)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Draft {
    pub(super) values: VecMap<Home, Yaml>,
    splices: VecSet<Splice>,
}

impl Draft {
    /// `home` is `None` for a candidate without values.
    pub(super) fn add(&mut self, candidate: &Candidate, home: Option<Home>) {
        self.splices.extend(candidate.splice.clone());
        let Some(home) = home else { return };
        if let Some((file, empty)) = candidate.declaration.clone() {
            let defaults = Home::File(file);
            if defaults != home {
                self.values.entry(defaults).or_insert(Yaml::Map(Vec::new())).set(&candidate.key, empty);
            }
        }
        let values = self.values.entry(home).or_insert(Yaml::Map(Vec::new()));
        for (below, value) in &candidate.assignments {
            values.set(&[&candidate.key[..], below].concat(), value.clone());
        }
    }

    pub(super) fn without_splices(&self) -> Draft {
        Draft { values: self.values.clone(), splices: VecSet::new() }
    }

    /// `None` if two splices overlap, or if the layout of a values file prevents its edit.
    pub(super) fn texts(&self) -> Option<Texts> {
        let mut texts = Texts::new();
        for (home, values) in &self.values {
            if let Home::File(path) = home {
                texts.insert(path.clone(), with_merged(&original_text(path)?, values)?);
            }
        }
        for splices in self.splices.iter().collect_vec().chunk_by(|a, b| a.file == b.file) {
            let file = &splices[0].file;
            texts.insert(file.clone(), spliced(&original_text(file)?, splices)?);
        }
        Some(texts)
    }
}

/// Empty if there is no such file yet. It is not decoded, because a diff must match its bytes.
pub(super) fn original_text(path: &Path) -> Option<String> {
    if path.exists() { fs::read_to_string(path).ok() } else { Some(String::new()) }
}

fn spliced(old: &str, splices: &[&Splice]) -> Option<String> {
    let line_end = if old.contains("\r\n") { "\r\n" } else { "\n" };
    let mut new = String::new();
    let mut copied = 0;
    for splice in splices {
        new += old.get(copied..splice.start)?;
        new += &splice.text.replace('\n', line_end);
        copied = splice.end;
    }
    Some(new + &old[copied..])
}
