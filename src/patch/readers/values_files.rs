//! Finds the values files of a chart's other releases. Nothing in a checkout says which chart such a file is for, so
//! this goes by its keys and its place.

use std::path::{Path, PathBuf};

use super::names;
use crate::base::{Collect, VecSet};
use crate::import::sources::disk::{CHART_FILE, list, read_text};
use crate::import::sources::values;
use crate::import::syntax::tree::YamlNode;

/// The directories and files of a chart that hold no values of a release. `ci` is chart-testing's.
const CHART_PARTS: [&str; 8] = ["templates", "charts", "crds", "files", "ci", "tests", "values.yaml", CHART_FILE];

/// The top-level keys of a file. Empty unless it may be a values file.
fn keys(file: &Path) -> VecSet<String> {
    let is_yaml = file.extension().is_some_and(|it| it == "yaml" || it == "yml");
    let values = is_yaml.then(|| read_text(file)).flatten().and_then(|text| values::parse(&text));
    let is_manifest = |it: &&YamlNode| it.child("apiVersion").is_some() && it.child("metadata").is_some();
    let entries = values.iter().filter(|it| !is_manifest(it)).flat_map(|it| it.root().map_entries());
    entries.map(|(key, _)| key.to_owned()).collect_set()
}

/// The files in the directory of a chart and two levels below, apart from the chart's own parts.
fn inside(chart: &Path) -> Vec<PathBuf> {
    let mut entries = list(chart);
    entries.retain(|entry| !CHART_PARTS.iter().any(|part| entry.ends_with(part)));
    let below = entries.iter().flat_map(|entry| list(entry)).collect_vec();
    let deeper = below.iter().flat_map(|entry| list(entry)).collect_vec();
    [entries, below, deeper].concat()
}

/// How closely the place of a file ties it to a chart: whether its path names the chart, and the directories that they
/// share.
fn closeness(file: &Path, chart: &Path) -> (bool, usize) {
    let shared = file.components().zip(chart.components()).take_while(|(a, b)| a == b).count();
    let rest: PathBuf = file.components().skip(shared).collect();
    let is_named = chart.file_name().is_some_and(|name| rest.to_string_lossy().contains(&*name.to_string_lossy()));
    (is_named, shared)
}

/// The values files that `chart` may be installed with. `given` are those of the input, `files` are those outside the
/// checkout's `charts`, and all are canonical.
pub(super) fn of_chart(chart: &Path, given: &[PathBuf], files: &[PathBuf], charts: &[PathBuf]) -> Vec<PathBuf> {
    let mut known = keys(&chart.join("values.yaml"));
    known.extend(given.iter().flat_map(|file| keys(file)));
    let is_nearest = |file: &&PathBuf| charts.iter().all(|other| closeness(file, other) <= closeness(file, chart));
    let fits = |file: &&PathBuf| {
        let own = keys(file);
        let shared = own.iter().filter(|key| known.contains(*key)).count();
        let is_named = file.file_name().is_some_and(|name| name.to_string_lossy().contains("values"));
        !own.is_empty() && (2 * shared >= own.len() || is_named && (shared > 0 || file.starts_with(chart)))
    };
    let inside = inside(chart);
    let candidates = inside.iter().chain(files.iter().filter(is_nearest));
    candidates.filter(|file| !given.contains(file)).filter(fits).cloned().collect_vec()
}

/// The lists of values files that the environment of the file `other` may be installed with, if the input has `given`.
pub(super) fn releases(given: &[PathBuf], other: &Path) -> Vec<Vec<PathBuf>> {
    let top = names::shared_directory(other, given);
    let named = given.iter().rposition(|file| !names::environments(file, top).is_empty());
    let unnamed = (0..given.len()).filter(|index| !names::is_common(&given[*index], top));
    // The places at which the input may have its own file.
    let places = named.map_or_else(|| unnamed.collect_vec(), |index| vec![index]);
    let mut releases = Vec::new();
    for &index in &places {
        let kept = if extends(other, &given[index]) { index + 1 } else { index };
        releases.push([&given[..kept], &[other.to_owned()], &given[index + 1..]].concat());
    }
    releases.extend(places.is_empty().then(|| [given, &[other.to_owned()]].concat()));
    releases
}

/// Whether `file` is named as a layer on `base`, as `values-prod-eu.yaml` is on `values-prod.yaml`.
fn extends(file: &Path, base: &Path) -> bool {
    let stem = |path: &Path| path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    file.parent() == base.parent()
        && stem(file).strip_prefix(&stem(base)).is_some_and(|rest| rest.starts_with(['-', '_', '.']))
}
