//! Finds the remote charts that releases and their dependencies name, in the directories of `--source` and `--charts`.

use std::cell::OnceCell;
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::plan::ChartFiles;
use super::refusal::Refusal;
use super::releases::{DEFAULT_VALUES_KEY, check_replacement};
use crate::base::Collect;
use crate::import::sources::archive::PackedChart;
use crate::import::sources::chart::{Chart, Dependency, nearby_charts};
use crate::import::sources::chart_store::{ChartStore, RemoteChart};
use crate::import::sources::disk::read_text;
use crate::import::sources::helm::Release;
use crate::import::sources::input::Input;
use crate::import::sources::kustomize::normalize_path;
use crate::import::sources::mapping::{Fit, StatedSources, source_option};
use crate::import::sources::values;
use crate::import::sources::version_range::is_in_range;
use crate::import::syntax::tree::Lists;
use crate::import::syntax::unrendered::SUPPLY_CHART;

const CHOOSE_VERSION: &str =
    "pass --render --charts DIR, and put a version of that range there as NAME-VERSION.tgz or unpacked as NAME/";
const ADD_CHART: &str = "put the chart into the directory of --charts, as NAME-VERSION.tgz or unpacked as NAME/";

/// A chart's directory or archive.
pub(super) struct FoundChart {
    pub(super) path: PathBuf,
    /// Whether it is a copy of what a repository serves, as opposed to the files from which the user publishes that.
    pub(super) is_copy: bool,
}

pub(super) struct ChartFinder<'a> {
    input: &'a Input,
    stop: &'a AtomicBool,
    store: Option<ChartStore<'a>>,
    /// The charts below the working directory, once a message has needed them.
    nearby: OnceCell<Vec<Chart>>,
}

impl<'a> ChartFinder<'a> {
    pub(super) fn new(input: &'a Input, stop: &'a AtomicBool) -> ChartFinder<'a> {
        let store = input.charts.as_deref().map(|directory| ChartStore::new(directory, input.pull_charts));
        ChartFinder { input, stop, store, nearby: OnceCell::new() }
    }

    /// Announces a chart that will be asked for, so that the order of the releases decides nothing.
    pub(super) fn expect(&mut self, chart: &RemoteChart) {
        if let Some(store) = &mut self.store {
            store.expect(chart);
        }
    }

    pub(super) fn find(&mut self, chart: &RemoteChart, stated: &StatedSources<'_>) -> Result<FoundChart, Refusal> {
        let mut misfit = None;
        for (fit, directory) in stated.find(&chart.names(), &chart.version) {
            let unpacked = [directory.to_owned(), directory.join(&chart.name)];
            match unpacked.iter().filter_map(|it| Chart::open(it)).find(|it| it.name() == chart.name) {
                Some(own) if fit == Fit::SameRevision || has_version(&own, chart) => {
                    return Ok(FoundChart { path: own.directory, is_copy: false });
                }
                other => misfit = misfit.or(other),
            }
            if let Ok(path) = ChartStore::new(directory, false).get(chart, self.stop) {
                return Ok(FoundChart { path, is_copy: true });
            }
        }
        let stored = match &mut self.store {
            Some(store) => store.get(chart, self.stop),
            None => Err("its chart is in a remote repository".to_owned()),
        };
        match (stored, misfit) {
            (Ok(path), _) => Ok(FoundChart { path, is_copy: true }),
            (Err(_), Some(own)) => {
                let reason = format!("`{}` has another version than `{}`", own.directory.display(), chart.version);
                Err(self.refuse(reason, chart, Some(&own)))
            }
            (Err(reason), None) => Err(self.refuse(reason, chart, self.namesake(chart))),
        }
    }

    /// The only chart of that name below the working directory, apart from those of `--charts`.
    fn namesake(&self, chart: &RemoteChart) -> Option<&Chart> {
        let store = self.input.charts.as_deref().map(normalize_path);
        let is_stored =
            |it: &Chart| store.as_ref().is_some_and(|store| normalize_path(&it.directory).starts_with(store));
        let nearby = self.nearby.get_or_init(nearby_charts).iter();
        let is_meant = |it: &&Chart| it.name() == chart.name && !is_stored(it) && !it.depends_on(&chart.name);
        match nearby.filter(is_meant).collect_vec()[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Says how to supply a chart, which may be published from `own`.
    fn refuse(&self, reason: String, chart: &RemoteChart, own: Option<&Chart>) -> Refusal {
        let usual = match (chart.pinned(), self.input.pull_charts) {
            (None, _) => CHOOSE_VERSION,
            (Some(_), true) => ADD_CHART,
            (Some(_), false) => SUPPLY_CHART,
        };
        let Some((own, name)) = own.zip(chart.names().into_iter().next()) else {
            return Refusal::with_help(reason, usual);
        };
        let directory = normalize_path(&own.directory);
        let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { &directory };
        let revision = (!has_version(own, chart)).then_some(chart.version.as_str());
        let before = format!("if it is published from `{}`,", directory.display());
        Refusal::with_option(reason, &before, source_option(&name, revision, directory)).or(usual)
    }

    /// Adds the dependencies that the chart's `charts/` lacks, as Argo CD and Flux do. Returns why the first that is
    /// not at hand is not. Source: `IsMissingDependencyErr` in Argo CD's repository server.
    pub(super) fn add_dependencies(&mut self, release: &mut Release, stated: &StatedSources<'_>) -> Option<Refusal> {
        let chart = Chart::open(&release.chart)?;
        let mut refusals = Vec::new();
        for Dependency { name, version, repository } in chart.missing_dependencies() {
            let found = match repository.strip_prefix("file://") {
                Some(path) => local_dependency(&chart.directory.join(path), &name, &version),
                None => {
                    let remote =
                        RemoteChart { name: name.clone(), version, repository: Some(repository), flux_source: None };
                    self.expect(&remote);
                    self.find(&remote, stated).map(|found| found.path)
                }
            };
            match found {
                Ok(path) => release.dependencies.push(path),
                Err(refusal) => {
                    let reason = format!("the dependency `{name}` is not at hand: {}", refusal.reason);
                    refusals.push(Refusal { reason, ..refusal });
                }
            }
        }
        refusals.into_iter().next()
    }
}

fn has_version(own: &Chart, wanted: &RemoteChart) -> bool {
    let version = own.version().trim_start_matches('v');
    wanted.pinned().map_or_else(|| is_in_range(version, &wanted.version), |pinned| pinned == version)
}

fn local_dependency(directory: &Path, name: &str, range: &str) -> Result<PathBuf, Refusal> {
    let path = normalize_path(directory);
    match Chart::open(directory).filter(|chart| chart.name() == name) {
        Some(chart) if chart.version() == range || is_in_range(chart.version().trim_start_matches('v'), range) => {
            Ok(chart.directory)
        }
        Some(_) => Err(format!("`{}` has another version than `{range}`", path.display()).into()),
        None => Err(format!("`{}` is not that chart", path.display()).into()),
    }
}

impl ChartFiles {
    /// Puts the files before the other values of a release of `chart`. Those of a copy are passed as one text, so that
    /// no fix goes into them.
    pub(super) fn add_to(&self, release: &mut Release, chart: &FoundChart) -> Result<(), Refusal> {
        if self.names.iter().all(|name| name == DEFAULT_VALUES_KEY) {
            return Ok(());
        }
        let packed = PackedChart::read(&chart.path);
        let read = |path: &Path| match &packed {
            Some(packed) => packed.file(path.to_str()?).map(str::to_owned),
            None => read_text(&chart.path.join(path)),
        };
        let mut merged = values::empty();
        let mut files = Vec::new();
        for name in &self.names {
            let path = normalize_path(Path::new(name.trim_start_matches('/')));
            let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
            let text = match is_inside.then(|| read(&path)).flatten() {
                None if self.may_be_missing => continue,
                text => text.ok_or_else(|| format!("its chart has no file `{name}`"))?,
            };
            merged
                .merge(&values::parse(&text).ok_or_else(|| format!("`{name}` is not a values file"))?, Lists::Replace);
            files.push(chart.path.join(path));
        }
        if self.replace_defaults && !files.is_empty() {
            check_replacement(&merged, read(Path::new(DEFAULT_VALUES_KEY)).as_deref())?;
        }
        match chart.is_copy {
            true => release.chart_values = Some(values::flow_style(&merged)),
            false => release.values_files = [files, std::mem::take(&mut release.values_files)].concat(),
        }
        Ok(())
    }
}
