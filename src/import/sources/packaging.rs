//! Keeps a new facts file out of Helm charts. `helm package` would publish it, with the cluster's name and its accepted
//! outages.

use std::path::{Path, PathBuf};

use super::disk::{CHART_FILE, read_text};
use crate::scenario::guesses::FACTS_FILE;

/// Another place for the facts file `path`, if a chart would include it: the working directory, or the nearest one
/// above it that is in no chart.
pub(crate) fn unpackaged_place(path: &Path) -> Option<PathBuf> {
    packaging_height(path.parent()?)?;
    let height = packaging_height(Path::new("")).map_or(0, |height| height + 1);
    Some(std::iter::repeat_n("..", height).chain([FACTS_FILE]).collect())
}

/// How many levels above `folder` the outermost chart is that would include a facts file in it.
fn packaging_height(folder: &Path) -> Option<usize> {
    let folder = Path::new(".").join(folder).canonicalize().ok()?;
    let charts = folder.ancestors().enumerate().filter(|(_, it)| it.join(CHART_FILE).is_file() && !ignores_facts(it));
    charts.map(|(height, _)| height).last()
}

fn ignores_facts(chart: &Path) -> bool {
    let patterns = read_text(&chart.join(".helmignore")).unwrap_or_default();
    patterns.lines().any(|line| [FACTS_FILE, "*.toml"].contains(&line.trim()))
}
