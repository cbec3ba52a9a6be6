//! The files of the checkout that an environment is made from.

use std::path::{Path, PathBuf};

use crate::base::{Collect, VecSet};
use crate::import::sources::files::InputFiles;
use crate::import::sources::kustomize::BuildInputs;
use crate::import::sources::render::RENDERED_SUFFIX;
use crate::import::sources::{disk, values};

/// All paths are canonical.
#[derive(Clone, Debug, Default)]
pub(super) struct Footprint {
    /// Files, and the directories of kustomizations.
    pub(super) paths: VecSet<PathBuf>,
    pub(super) charts: VecSet<PathBuf>,
}

impl Footprint {
    /// What an import has read.
    pub(super) fn of(files: &InputFiles) -> Footprint {
        let mut footprint = Footprint::default();
        for chart in &files.charts {
            footprint.add_chart(&chart.release.chart);
            chart.release.values_files.iter().for_each(|file| footprint.add_file(file));
        }
        for index in files.documents.iter().map(|document| document.file_index).collect_set() {
            let name = &files.file_names[index as usize];
            match name.strip_suffix(RENDERED_SUFFIX) {
                Some(directory) => footprint.add_kustomization(Path::new(directory)),
                None => footprint.add_file(Path::new(name)),
            }
            for listed in files.flux_builds.get(&index).into_iter().flat_map(|build| build.listed()) {
                footprint.add_file(listed);
                footprint.add_kustomization(listed);
            }
        }
        footprint
    }

    pub(super) fn add_file(&mut self, file: &Path) {
        self.paths.extend(file.canonicalize());
    }

    pub(super) fn add_kustomization(&mut self, directory: &Path) {
        self.paths.extend(BuildInputs::of(directory).paths);
    }

    /// Also adds its `file://` dependencies.
    pub(super) fn add_chart(&mut self, directory: &Path) {
        let Ok(chart) = directory.canonicalize() else { return };
        if !self.charts.insert(chart.clone()) {
            return;
        }
        let Some(metadata) = disk::read_text(&chart.join(disk::CHART_FILE)).and_then(|it| values::parse(&it)) else {
            return;
        };
        for dependency in metadata.root().items_at("dependencies") {
            if let Some(path) = dependency.text_at("repository").and_then(|it| it.strip_prefix("file://")) {
                self.add_chart(&chart.join(path));
            }
        }
        // A chart can link to another's templates, or to a whole subchart.
        disk::list(&chart.join("charts")).iter().filter(|it| it.is_dir()).for_each(|it| self.add_chart(it));
        disk::list(&chart.join("templates")).iter().filter(|it| it.is_symlink()).for_each(|it| self.add_file(it));
    }

    pub(super) fn extend(&mut self, other: &Footprint) {
        self.paths.extend(other.paths.iter().cloned());
        self.charts.extend(other.charts.iter().cloned());
    }

    /// Whether the file, which may be new, is a part of it. Further values files in a chart's directory are not.
    pub(super) fn has(&self, file: &Path) -> bool {
        let is_of_chart =
            |chart: &PathBuf| file == chart.join("values.yaml") || file.starts_with(chart.join("templates"));
        self.paths.contains(file) || self.charts.iter().any(is_of_chart)
    }
}
