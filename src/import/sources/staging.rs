//! A temporary copy of what helm needs on disk for a release: its chart with the dependencies that `charts/` lacks, and
//! the values that come from inside an archive. The user's files stay as they are.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tempfile::TempDir;

use super::disk::list;
use crate::base::temporary;

/// The most levels of directories in a chart. An estimate, which ends a cycle of links.
const MAX_LEVELS: usize = 16;

pub(super) struct Staging(TempDir);

impl Staging {
    pub(super) fn new() -> io::Result<Staging> {
        temporary::private_directory().map(Staging)
    }

    /// Copies an unpacked chart, and adds `dependencies`, which are directories or archives. Returns the copy.
    pub(super) fn chart(&self, chart: &Path, dependencies: &[PathBuf]) -> io::Result<PathBuf> {
        let target = self.0.path().join("chart");
        copy(chart, &target, MAX_LEVELS)?;
        fs::create_dir_all(target.join("charts"))?;
        for (index, dependency) in dependencies.iter().enumerate() {
            let ending = if dependency.is_dir() { "" } else { ".tgz" };
            copy(dependency, &target.join(format!("charts/dependency-{index}{ending}")), MAX_LEVELS)?;
        }
        Ok(target)
    }

    /// Writes a values file, and returns its path.
    pub(super) fn values(&self, text: &str) -> io::Result<PathBuf> {
        let file = self.0.path().join("values.yaml");
        fs::write(&file, text).map(|()| file)
    }
}

/// Follows links, as helm does.
fn copy(from: &Path, to: &Path, levels: usize) -> io::Result<()> {
    if from.is_file() {
        return fs::copy(from, to).map(drop);
    }
    let levels = levels.checked_sub(1).ok_or_else(|| io::Error::other("its directories are nested too deeply"))?;
    fs::create_dir_all(to)?;
    for path in list(from).iter().filter(|path| !path.ends_with(".git") && (path.is_file() || path.is_dir())) {
        copy(path, &to.join(path.file_name().unwrap_or_default()), levels)?;
    }
    Ok(())
}
