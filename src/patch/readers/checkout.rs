//! Lists the entry points of a checkout, each with the files that it leads to.

use std::path::{Path, PathBuf};

use super::footprint::Footprint;
use super::references::{Reference, Resolver, mentions_deployer};
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::import::sources::disk::{list, read_text};
use crate::import::sources::kustomize::KUSTOMIZATION_FILE_NAMES;
use crate::import::sources::walk::{WalkEntry, walk_directory};
use crate::import::syntax::pattern::GlobPattern;

/// All paths are canonical.
#[derive(Default)]
pub(super) struct Checkout {
    /// The YAML and JSON files outside charts, and the facts files.
    pub(super) files: Vec<PathBuf>,
    pub(super) charts: Vec<PathBuf>,
    kustomizations: Vec<PathBuf>,
    /// What the objects of Argo CD and Flux in each file name.
    pub(super) references: VecMap<PathBuf, Vec<Reference>>,
}

/// A kustomization, a chart or a file with objects of Argo CD or Flux.
#[derive(Default)]
pub(super) struct EntryPoint {
    pub(super) path: PathBuf,
    /// What it is known to read.
    pub(super) footprint: Footprint,
    /// The part of that which Argo CD or Flux deploys.
    deployed: Footprint,
    /// What else it may read.
    pub(super) patterns: Vec<GlobPattern>,
    /// The directory of each source.
    pub(super) sources: Vec<PathBuf>,
    /// The directory that the paths of its sources start from.
    pub(super) root: Option<PathBuf>,
}

fn is_component(kustomization: &Path) -> bool {
    read_text(kustomization).is_some_and(|text| text.lines().any(|line| line.trim_end() == "kind: Component"))
}

/// Whether the chart is an app of apps.
pub(super) fn deploys_applications(chart: &Path) -> bool {
    let templates = list(&chart.join("templates"));
    let nested = templates.iter().flat_map(|entry| list(entry)).collect_vec();
    templates.iter().chain(&nested).filter_map(|file| read_text(file)).any(|text| mentions_deployer(&text))
}

impl Checkout {
    /// `None` if `top` has too many files to search. `own_charts` are the user's charts in the input.
    pub(super) fn read(top: &Path, own_charts: &[PathBuf]) -> Option<Checkout> {
        let mut checkout = Checkout::default();
        for entry in walk_directory(top, &[]).ok()? {
            match entry {
                WalkEntry::File(path, _) | WalkEntry::Facts(path) => checkout.files.push(path),
                WalkEntry::HelmChart(path) => checkout.charts.push(path),
                WalkEntry::Detour(_) | WalkEntry::UnreadablePath { .. } | WalkEntry::UnreadableDirectory(..) => {}
            }
        }
        let is_git = top.join(".git").exists();
        for file in &checkout.files {
            if KUSTOMIZATION_FILE_NAMES.iter().any(|name| file.ends_with(name)) && !is_component(file) {
                checkout.kustomizations.extend(file.parent().map(Path::to_owned));
            }
            // Without Git, any directory around the file may be the top of its repository.
            let roots = file.ancestors().skip(1).filter(|it| if is_git { *it == top } else { it.starts_with(top) });
            let references = Resolver { roots: roots.collect_vec(), charts: own_charts }.references(file);
            checkout.references.extend((!references.is_empty()).then(|| (file.clone(), references)));
        }
        Some(checkout)
    }

    /// Whether an object of Argo CD or Flux names the values file, perhaps by a template.
    pub(super) fn names(&self, file: &Path) -> bool {
        let text = file.to_string_lossy();
        let mut references = self.references.values().flatten();
        references.any(|it| it.footprint.paths.contains(file) || it.values_patterns.iter().any(|own| own.fits(&text)))
    }

    /// The entry points whose path `is_wanted`, without those that another one deploys.
    pub(super) fn entry_points(&self, is_wanted: &dyn Fn(&Path) -> bool) -> Vec<EntryPoint> {
        let paths = self.references.keys().chain(&self.kustomizations).filter(|path| is_wanted(path));
        let mut all = paths.map(|path| self.entry_point(path)).collect_vec();
        all.dyn_sort_by_key(|entry| std::cmp::Reverse(entry.footprint.paths.len()));
        let mut kept: Vec<EntryPoint> = Vec::new();
        for entry in all {
            let is_part = |other: &EntryPoint| {
                let whole = if entry.path.is_dir() { &other.deployed } else { &other.footprint };
                whole.paths.contains(&entry.path)
            };
            if !kept.iter().any(is_part) {
                kept.push(entry);
            }
        }
        kept.dyn_sort_by_key(|entry| entry.path.clone());
        kept
    }

    fn entry_point(&self, path: &Path) -> EntryPoint {
        let mut entry = EntryPoint { path: path.to_owned(), ..EntryPoint::default() };
        entry.footprint.add_file(path);
        entry.footprint.add_kustomization(path);
        let mut followed = VecSet::new();
        loop {
            let is_new = |(file, _): &(&PathBuf, _)| entry.footprint.paths.contains(*file) && !followed.contains(file);
            let reached = self.references.iter().filter(is_new).collect_vec();
            if reached.is_empty() {
                return entry;
            }
            for (file, references) in reached {
                followed.insert(file);
                references.iter().for_each(|reference| self.follow(&mut entry, reference));
            }
            entry.footprint.extend(&entry.deployed);
        }
    }

    fn follow(&self, entry: &mut EntryPoint, reference: &Reference) {
        entry.deployed.extend(&self.footprint(reference));
        entry.patterns.extend(reference.pattern.iter().chain(&reference.values_patterns).cloned());
        entry.sources.extend(reference.directory.clone());
        if entry.root.is_none() {
            entry.root.clone_from(&reference.root);
        }
        if reference.footprint.charts.iter().any(|chart| deploys_applications(chart)) {
            entry.patterns.push(GlobPattern::new("*"));
        }
    }

    /// What a source reads. That may be too much for a plain directory, of which Argo CD can read a part.
    pub(super) fn footprint(&self, reference: &Reference) -> Footprint {
        let mut footprint = reference.footprint.clone();
        let Some(directory) = reference.directory.as_ref().filter(|_| reference.is_plain) else { return footprint };
        footprint.paths.extend(self.files.iter().filter(|file| file.starts_with(directory)).cloned());
        for kustomization in self.kustomizations.iter().filter(|it| it.starts_with(directory)) {
            footprint.add_kustomization(kustomization);
        }
        footprint
    }
}
