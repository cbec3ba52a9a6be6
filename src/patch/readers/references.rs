//! The paths that the objects of Argo CD and Flux name, as far as their text shows without rendering.

use std::path::{Path, PathBuf};

use super::footprint::Footprint;
use crate::base::Collect;
use crate::import::objects::FlattenedObjects;
use crate::import::sources::disk::{CHART_FILE, read_text};
use crate::import::sources::kustomize::KUSTOMIZATION_FILE_NAMES;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{Document, YamlRef};
use crate::import::syntax::yaml::parse_whole;

const API_GROUPS: [&str; 3] = ["argoproj.io", "kustomize.toolkit.fluxcd.io", "helm.toolkit.fluxcd.io"];

/// Whether the text may have such an object, or be a template of one.
pub(super) fn mentions_deployer(text: &str) -> bool {
    let has_kind = ["Application", "Kustomization", "HelmRelease"].iter().any(|kind| text.contains(kind));
    has_kind && API_GROUPS.iter().any(|group| text.contains(group))
}

/// What one source of an Application, an ApplicationSet, a Kustomization or a HelmRelease deploys.
#[derive(Debug, Default)]
pub(super) struct Reference {
    /// The canonical directory.
    pub(super) directory: Option<PathBuf>,
    /// The directory that its path starts from.
    pub(super) root: Option<PathBuf>,
    /// Whether the directory is neither a kustomization nor a chart, so that its subdirectories may be read too.
    pub(super) is_plain: bool,
    /// Whether an ApplicationSet has it, so that it may stand for several.
    pub(super) is_template: bool,
    pub(super) footprint: Footprint,
    /// The files of a directory whose path has a variable.
    pub(super) pattern: Option<GlobPattern>,
    /// The values files with a variable.
    pub(super) values_patterns: Vec<GlobPattern>,
}

/// Where the paths of one file's objects lead.
pub(super) struct Resolver<'a> {
    /// The directories that a path may start from, the likeliest first.
    pub(super) roots: Vec<&'a Path>,
    /// The user's own charts, which a release can also name through the repository that they are published to.
    pub(super) charts: &'a [PathBuf],
}

/// A path in which each `{{ template }}` and `${VARIABLE}` is a wildcard. `None` if it has neither.
fn with_wildcards(path: &str) -> Option<String> {
    let start = [path.find("{{"), path.find("${"), path.find('*')].into_iter().flatten().min()?;
    let end = path.rfind(['}', '*']).map_or(path.len(), |at| at + 1).max(start);
    Some(format!("{}*{}", &path[..start], &path[end..]))
}

fn without_dots(path: &str) -> String {
    path.split('/').filter(|part| !matches!(*part, "" | "." | "..")).collect_vec().join("/")
}

impl Resolver<'_> {
    pub(super) fn references(&self, file: &Path) -> Vec<Reference> {
        let text = read_text(file).filter(|text| mentions_deployer(text));
        let nodes = text.and_then(|text| parse_whole(&text)).into_iter().flat_map(|(nodes, _)| nodes);
        let documents = nodes.map(|node| Document { file_index: 0, node }).collect_vec();
        let mut references = Vec::new();
        for object in FlattenedObjects::from_documents(&documents).objects {
            let is_template = object.kind_name == "ApplicationSet";
            let spec = object.yaml.get(if is_template { "spec.template.spec" } else { "spec" });
            let Some(spec) = spec.filter(|_| API_GROUPS.contains(&object.api_group())) else { continue };
            let sources = match object.kind_name {
                "Kustomization" => vec![spec],
                "HelmRelease" => Vec::from_iter(spec.get("chart.spec")),
                _ => spec.field("source").into_iter().chain(spec.items_at("sources")).collect_vec(),
            };
            references.extend(sources.into_iter().map(|source| Reference { is_template, ..self.resolve(source) }));
        }
        references
    }

    fn resolve(&self, source: YamlRef<'_>) -> Reference {
        let mut reference = Reference::default();
        let is_from_git = source.text_at("sourceRef.kind") == Some("GitRepository");
        let chart = source.text_at("chart");
        if let Some(path) = source.text_at("path").or(chart.filter(|_| is_from_git)) {
            self.add_directory(&mut reference, path);
        } else if let Some(own) = chart.and_then(|name| self.charts.iter().find(|it| it.ends_with(name))) {
            reference.footprint.add_chart(own);
            reference.directory = Some(own.clone());
        }
        let starts = reference.directory.iter().map(PathBuf::as_path).chain(self.roots.iter().copied()).collect_vec();
        let mut named = Footprint::default();
        for name in source.items_at("helm.valueFiles").chain(source.items_at("valuesFiles")).filter_map(YamlRef::text) {
            // `$name/` is the top of another source.
            let is_of_source = name.starts_with('$') && !name.starts_with("${");
            let name = if is_of_source { name.split_once('/').map_or(name, |(_, rest)| rest) } else { name };
            match with_wildcards(name) {
                Some(pattern) => {
                    reference.values_patterns.push(GlobPattern::new(&format!("*{}", without_dots(&pattern))))
                }
                None => starts.iter().for_each(|start| named.add_file(&start.join(name.trim_start_matches('/')))),
            }
        }
        let components = source.items_at("components").chain(source.items_at("kustomize.components"));
        for (directory, component) in reference.directory.iter().cycle().zip(components.filter_map(YamlRef::text)) {
            named.add_kustomization(&directory.join(component));
        }
        reference.footprint.extend(&named);
        reference
    }

    fn add_directory(&self, reference: &mut Reference, path: &str) {
        if let Some(pattern) = with_wildcards(path) {
            reference.pattern = Some(GlobPattern::new(&format!("*{}/*", without_dots(&pattern))));
            return;
        }
        let below =
            |root: &&Path| Some((root.to_path_buf(), root.join(path.trim_start_matches('/')).canonicalize().ok()?));
        let Some((root, directory)) = self.roots.iter().find_map(below) else { return };
        if KUSTOMIZATION_FILE_NAMES.iter().any(|name| directory.join(name).is_file()) {
            reference.footprint.add_kustomization(&directory);
        } else if directory.join(CHART_FILE).is_file() {
            reference.footprint.add_chart(&directory);
        } else {
            reference.is_plain = true;
        }
        reference.root = Some(root);
        reference.directory = Some(directory);
    }
}
