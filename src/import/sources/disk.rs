//! Looks at files that describe the input, such as those of charts and kustomizations.

use std::fs;
use std::path::{Path, PathBuf};

use crate::base::{Collect, DynSort};
use crate::config::encoding::decode;

/// The maximum total size of the input: 1 GiB. A dump of 5,000 nodes has 300 MB.
pub(crate) const MAX_BYTES: u64 = 1 << 30;
pub(crate) const CHART_FILE: &str = "Chart.yaml";

/// Reads a regular file of moderate size.
pub(crate) fn read_text(file: &Path) -> Option<String> {
    let is_readable = file.metadata().is_ok_and(|it| it.is_file() && it.len() <= crate::config::source::MAX_BYTES);
    let bytes = is_readable.then(|| fs::read(file))?.ok()?;
    Some(decode(&bytes).ok()?.into_owned())
}

/// The entries of a directory, in name order. Empty if it cannot be read.
pub(crate) fn list(directory: &Path) -> Vec<PathBuf> {
    let mut paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect_vec();
    paths.dyn_sort();
    paths
}
