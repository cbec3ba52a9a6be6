//! Charts on disk: their names and subcharts, and the template that a `# Source:` comment names.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};

use super::archive::PackedChart;
use super::disk::{CHART_FILE, list, read_text};
use super::files::InputFiles;
use super::kustomize::normalize_path;
use super::version_range::is_in_range;
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::import::syntax::file_names::{Origin, TemplatePath};
use crate::import::syntax::tree::YamlNode;
use crate::import::syntax::yaml::parse_documents;

/// How far the working directory is searched for the chart of a rendering, in levels and in directories. Estimates:
/// enough for `deploy/helm/charts/NAME` in a large repository, and too few to be noticed elsewhere.
const MAX_SEARCH_LEVELS: usize = 5;
const MAX_SEARCHED_DIRECTORIES: usize = 5000;

/// An unpacked chart.
#[derive(Clone, Debug)]
pub(crate) struct Chart {
    pub(crate) directory: PathBuf,
    metadata: YamlNode,
}

/// An entry of a chart's `dependencies`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dependency {
    pub(super) name: String,
    /// The locked version, or else the range.
    pub(super) version: String,
    pub(super) repository: String,
}

fn read_yaml(file: &Path) -> Option<YamlNode> {
    parse_documents(&read_text(file)?, 1, &mut Vec::new()).ok()?.into_iter().next()
}

impl Chart {
    pub(crate) fn open(directory: &Path) -> Option<Chart> {
        Some(Chart { directory: directory.to_owned(), metadata: read_yaml(&directory.join(CHART_FILE))? })
    }

    pub(super) fn name(&self) -> &str {
        self.metadata.root().text_at("name").unwrap_or_default()
    }

    pub(super) fn version(&self) -> &str {
        self.metadata.root().text_at("version").unwrap_or_default()
    }

    /// Whether it has neither templates nor dependencies, and so deploys nothing.
    pub(super) fn is_empty(&self) -> bool {
        let has_files = ["templates", "charts"].iter().any(|name| !list(&self.directory.join(name)).is_empty());
        !has_files && self.metadata.root().items_at("dependencies").next().is_none()
    }

    pub(super) fn depends_on(&self, name: &str) -> bool {
        self.metadata.root().items_at("dependencies").any(|it| it.text_at("name") == Some(name))
    }

    /// The dependencies that `helm dependency build` would have to add to `charts/`.
    pub(super) fn missing_dependencies(&self) -> VecSet<Dependency> {
        let read = |names: &[&str]| names.iter().find_map(|name| read_yaml(&self.directory.join(name)));
        let requirements = read(&["requirements.yaml"]);
        let listed = requirements.as_ref().unwrap_or(&self.metadata).root().items_at("dependencies").collect_vec();
        if listed.is_empty() {
            return VecSet::new();
        }
        let name_of = |path: &PathBuf| {
            Chart::open(path).map(|it| it.name().to_owned()).or_else(|| PackedChart::read(path)?.name())
        };
        let present = list(&self.directory.join("charts")).iter().filter_map(name_of).collect_set();
        let lock = read(&["Chart.lock", "requirements.lock"]);
        let locked = lock.iter().flat_map(|it| it.root().items_at("dependencies")).collect_vec();
        let mut missing = VecSet::new();
        for entry in listed {
            let text = |key| entry.text_at(key).unwrap_or_default().to_owned();
            let mut dependency =
                Dependency { name: text("name"), version: text("version"), repository: text("repository") };
            let own = locked.iter().filter(|it| it.text_at("name") == entry.text_at("name"));
            let mut versions = own.filter_map(|it| it.text_at("version"));
            if let Some(version) = versions.find(|it| is_in_range(it.trim_start_matches('v'), &dependency.version)) {
                version.clone_into(&mut dependency.version);
            }
            missing.extend(
                (!present.contains(&dependency.name) && !dependency.repository.is_empty()).then_some(dependency),
            );
        }
        missing
    }

    /// The name and repository of the dependency that this chart calls `alias`.
    fn dependency<'a>(&'a self, alias: &'a str) -> (&'a str, Option<&'a str>) {
        let mut dependencies = self.metadata.root().items_at("dependencies");
        let found = dependencies.find(|it| it.text_at("alias").or(it.text_at("name")) == Some(alias));
        (found.and_then(|it| it.text_at("name")).unwrap_or(alias), found.and_then(|it| it.text_at("repository")))
    }

    /// The subchart called `alias`, if it is unpacked in `charts/` or comes from a `file://` repository.
    pub(crate) fn subchart(&self, alias: &str) -> Option<Chart> {
        let (name, repository) = self.dependency(alias);
        let local = repository.and_then(|url| url.strip_prefix("file://")).map(|path| self.directory.join(path));
        let directories = list(&self.directory.join("charts")).into_iter().chain(local);
        directories.filter_map(|directory| Chart::open(&directory)).find(|chart| chart.name() == name)
    }

    /// The chart or subchart that holds a template.
    pub(crate) fn owner_of(&self, template: &TemplatePath) -> Option<Chart> {
        template.subcharts.iter().try_fold(self.clone(), |chart, alias| chart.subchart(alias))
    }

    /// Whether helm reads the template from a file below this chart that `helm dependency build` does not replace.
    pub(crate) fn has_source_of(&self, template: &TemplatePath) -> bool {
        let unpacked = |chart: Chart, alias: &String| {
            let is_downloaded =
                chart.dependency(alias).1.is_some_and(|url| !url.is_empty() && !url.starts_with("file://"));
            let subchart = chart.subchart(alias).filter(|_| !is_downloaded)?;
            (subchart.directory.parent() == Some(&chart.directory.join("charts"))).then_some(subchart)
        };
        let owner = template.subcharts.iter().try_fold(self.clone(), unpacked);
        owner.is_some_and(|owner| owner.directory.join(&template.file).is_file())
    }

    /// The subchart at the end of `aliases`, if it or one of its parents is an archive.
    fn packed_subchart(&self, aliases: &[String]) -> Option<PackedChart> {
        let (alias, rest) = aliases.split_first()?;
        if let Some(unpacked) = self.subchart(alias) {
            return unpacked.packed_subchart(rest);
        }
        let name = self.dependency(alias).0;
        let mut archives = list(&self.directory.join("charts"));
        archives.retain(|path| path.file_name().is_some_and(|it| it.to_string_lossy().starts_with(name)));
        let packed =
            archives.iter().filter_map(|it| PackedChart::read(it)).find(|it| it.name().as_deref() == Some(name));
        rest.iter().try_fold(packed?, |chart, alias| chart.subchart(alias))
    }

    fn file_of(&self, template: &TemplatePath) -> Option<PathBuf> {
        Some(self.owner_of(template)?.directory.join(&template.file)).filter(|file| file.is_file())
    }
}

/// The chart or subchart of the release at `chart` that holds a template, if that is in an archive.
pub(crate) fn packed_owner(chart: &Path, template: &TemplatePath) -> Option<PackedChart> {
    match Chart::open(chart) {
        Some(unpacked) => unpacked.packed_subchart(&template.subcharts),
        None => template.subcharts.iter().try_fold(PackedChart::read(chart)?, |chart, alias| chart.subchart(alias)),
    }
}

/// The templates of the library charts in a chart's `charts/`, and in those of its unpacked subcharts.
/// Their helpers read the values of their caller.
pub(crate) fn library_templates(directory: &Path) -> Vec<String> {
    let is_library = |metadata: &YamlNode| metadata.root().text_at("type") == Some("library");
    let mut texts = Vec::new();
    let direct = list(&directory.join("charts"));
    let nested = direct.iter().flat_map(|subchart| list(&subchart.join("charts"))).collect_vec();
    for path in direct.into_iter().chain(nested) {
        if Chart::open(&path).is_some_and(|chart| is_library(&chart.metadata)) {
            texts.extend(list(&path.join("templates")).iter().filter_map(|file| read_text(file)));
        } else if let Some(packed) =
            PackedChart::read(&path).filter(|it| it.yaml(CHART_FILE).is_some_and(|it| is_library(&it)))
        {
            texts.extend(packed.templates(false).map(str::to_owned));
        }
    }
    texts
}

/// The charts in the working directory and below it, without their subcharts.
pub(super) fn nearby_charts() -> Vec<Chart> {
    let (mut charts, mut pending) = (Vec::new(), VecDeque::from([(PathBuf::from("."), 0)]));
    for _ in 0..MAX_SEARCHED_DIRECTORIES {
        let Some((directory, level)) = pending.pop_front() else { break };
        if let Some(chart) = Chart::open(&directory) {
            charts.push(chart);
        } else if level < MAX_SEARCH_LEVELS {
            let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
            let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
            let directories = visible.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            let mut below = directories.map(|entry| (entry.path(), level + 1)).collect_vec();
            below.dyn_sort();
            pending.extend(below);
        }
    }
    charts
}

/// The numbers of the lines of a template that start an object of this kind.
fn kind_lines(template: &str, kind: &str) -> Vec<u32> {
    let kinds = template.lines().zip(1..).filter_map(|(line, number)| Some((line.strip_prefix("kind:")?, number)));
    let is_literal = |text: &str| text.split_whitespace().next().map(|it| it.trim_matches(['"', '\''])) == Some(kind);
    let literal = kinds.clone().filter(|(text, _)| is_literal(text)).map(|(_, number)| number).collect_vec();
    let computed = kinds.filter(|(text, _)| text.contains("{{")).map(|(_, number)| number);
    if literal.is_empty() { computed.collect_vec() } else { literal }
}

/// Points each origin at its template. `file_of` returns the template's file if it is on disk.
fn point_at_templates(origins: &mut [Origin], file_of: &dyn Fn(&TemplatePath) -> Option<PathBuf>) {
    let mut alike: VecMap<(TemplatePath, String), Vec<&mut Origin>> = VecMap::new();
    for origin in origins {
        alike.entry((origin.template.clone(), origin.kind.clone())).or_default().push(origin);
    }
    for ((template, kind), origins) in alike {
        let Some(file) = file_of(&template) else { continue };
        let lines = kind_lines(&read_text(&file).unwrap_or_default(), &kind);
        // With a loop or a condition in the template, the objects cannot be matched to their lines by counting.
        let is_one_each = lines.len() == origins.len();
        for (index, origin) in origins.into_iter().enumerate() {
            let line = lines.get(if is_one_each { index } else { 0 }).copied().unwrap_or(1);
            origin.place = Some((normalize_path(&file).display().to_string(), line));
        }
    }
}

impl InputFiles {
    /// Makes the locations in the rendering of `chart` point at its templates. A template in an archive gets the path
    /// that it would have if it were unpacked.
    pub(super) fn locate_templates(&mut self, file_index: u32, directory: &Path) {
        let chart = Chart::open(directory);
        let file_of = |template: &TemplatePath| {
            let unpacked = chart.as_ref().and_then(|chart| chart.file_of(template));
            Some(unpacked.unwrap_or_else(|| template.below(directory)))
        };
        point_at_templates(self.file_names.origins_mut(file_index), &file_of);
    }

    /// Makes the locations in renderings that the user made point at their templates. A `# Source:` comment has only
    /// the chart's name, so a chart counts if it is the only one of that name nearby. Without one, a saved rendering
    /// keeps its own lines, which can be opened, and a pipe gets the path in the comment.
    pub(super) fn locate_templates_nearby(&mut self) {
        let renderings = self.file_names.renderings();
        let charts = if renderings.is_empty() { Vec::new() } else { nearby_charts() };
        for file_index in renderings {
            let is_saved = Path::new(&self.file_names[file_index as usize]).is_file();
            let file_of = |template: &TemplatePath| {
                let named = charts.iter().filter(|chart| chart.name() == template.chart);
                match &named.filter_map(|chart| chart.file_of(template)).collect_vec()[..] {
                    [only] => Some(only.clone()),
                    _ => (!is_saved).then(|| template.below(Path::new(&template.chart))),
                }
            };
            point_at_templates(self.file_names.origins_mut(file_index), &file_of);
        }
    }
}
