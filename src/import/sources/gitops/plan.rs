//! What is read for a GitOps object, and what an Application deploys. Settings are checked against lists of those that
//! are applied or harmless, so one that is added upstream leaves a gap.

use std::path::{Path, PathBuf};

use super::directory::Selection;
use super::locator::Locator;
use super::refusal::Refusal;
use super::repository::{Address, Repository, relative};
use crate::base::Collect;
use crate::import::sources::chart_store::RemoteChart;
use crate::import::sources::disk::{CHART_FILE, list, read_text};
use crate::import::sources::flux_build::Extended;
use crate::import::sources::flux_variables::Variables;
use crate::import::sources::helm::{Release, SKIP_SCHEMA_FLAG};
use crate::import::sources::kustomize::{BuildInputs, KUSTOMIZATION_FILE_NAMES};
use crate::import::sources::values::flow_style;
use crate::import::sources::walk::MAX_LEVELS;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{YamlRef, YamlValue};

const APPLICATION_FIELDS: &str =
    "source sources destination project syncPolicy ignoreDifferences info revisionHistoryLimit";
const SYNC_POLICY_FIELDS: &str = "automated syncOptions retry managedNamespaceMetadata";
/// Words in the labels and annotations of a Namespace that change its pods.
pub(super) const NAMESPACE_MARKERS: [&str; 5] = ["istio", "linkerd", "pod-security", "elbv2", "scheduler"];
const SOURCE_FIELDS: &str = "repoURL targetRevision chart path ref name directory helm kustomize";
const HELM_FIELDS: &str = "valueFiles ignoreMissingValueFiles values valuesObject parameters releaseName version \
                           passCredentials skipCrds skipTests skipSchemaValidation namespace";
/// Source: Argo CD, docs/user-guide/directory.md.
const SKIP_DIRECTIVE: &str = "+argocd:skip-file-rendering";

/// One thing to read. Paths are canonical, except those of values files.
pub(super) enum Part {
    File(PathBuf),
    Kustomization {
        directory: PathBuf,
        /// All that it is built from.
        paths: Vec<PathBuf>,
        /// The root of its repository.
        root: PathBuf,
    },
    Extended(Box<Extended>),
    Chart(Box<Deployment>),
    /// A source that cannot be read, beside others that can.
    Unread(Refusal),
}

impl Part {
    pub(super) fn path(&self) -> Option<&Path> {
        match self {
            Part::File(path) | Part::Kustomization { directory: path, .. } => Some(path),
            Part::Extended(extended) => Some(&extended.directory),
            Part::Chart(deployment) => match &deployment.source {
                ChartSource::Local(path) => Some(path),
                ChartSource::Remote(_) => None,
            },
            Part::Unread(_) => None,
        }
    }

    pub(super) fn is_excluded(&self, exclude: &[GlobPattern]) -> bool {
        let Some(path) = self.path().filter(|_| !exclude.is_empty()).map(relative) else { return false };
        let name = format!("{}{}", path.display(), if path.is_dir() { "/" } else { "" });
        exclude.iter().any(|pattern| pattern.fits_path(&name))
    }

    pub(super) fn covered_paths(&self) -> Vec<PathBuf> {
        match self {
            Part::Kustomization { paths, .. } => paths.clone(),
            Part::Extended(extended) => extended.inputs.paths.iter().cloned().collect_vec(),
            Part::File(_) | Part::Chart(_) | Part::Unread(_) => Vec::from_iter(self.path().map(Path::to_owned)),
        }
    }
}

/// A release, whose `chart` is yet to be set from `source`.
pub(super) struct Deployment {
    pub(super) source: ChartSource,
    pub(super) release: Release,
    /// The keys and list indexes that lead to the release's own values in its object.
    pub(super) values_path: Vec<String>,
    pub(super) chart_files: ChartFiles,
}

/// The values files inside a remote chart. They come before all other values.
#[derive(Default)]
pub(super) struct ChartFiles {
    /// Paths from the chart's root.
    pub(super) names: Vec<String>,
    pub(super) may_be_missing: bool,
    /// Whether they take the place of the chart's `values.yaml`, as in Flux.
    pub(super) replace_defaults: bool,
}

pub(super) enum ChartSource {
    Local(PathBuf),
    Remote(RemoteChart),
}

#[derive(Default)]
pub(super) struct Plan {
    /// The canonical directories of the sources.
    pub(super) directories: Vec<PathBuf>,
    pub(super) parts: Vec<Part>,
    /// The index in `parts` at which each source of an Application starts. Empty for Flux.
    pub(super) source_starts: Vec<usize>,
    /// The namespace of the objects that have none.
    pub(super) namespace: Option<String>,
    pub(super) variables: Variables,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scan<'a> {
    Argo(&'a Selection<'a>),
    Flux,
}

impl Scan<'_> {
    fn selects(self, file: &Path) -> bool {
        match self {
            Scan::Argo(selection) => selection.selects(file),
            Scan::Flux => true,
        }
    }
}

/// Refuses the settings in the mapping at `path` that are not among the words of `known`.
pub(super) fn check_fields(parent: YamlRef<'_>, path: &str, known: &str) -> Result<(), Refusal> {
    let mapping = if path.is_empty() { Some(parent) } else { parent.get(path) };
    let entries = mapping.into_iter().flat_map(YamlRef::map_entries);
    let unknown = entries.filter(|(key, value)| is_set(*value) && !known.split(' ').any(|it| it == *key));
    let names = unknown.map(|(key, _)| format!("`{}`", format!("{path}.{key}").trim_start_matches('.'))).collect_vec();
    if names.is_empty() { Ok(()) } else { Err(format!("it does not apply {}", names.join(", ")).into()) }
}

fn is_set(value: YamlRef<'_>) -> bool {
    match &value.node.value {
        YamlValue::Scalar { .. } => {
            value.text().is_some_and(|text| !text.is_empty() && (value.is_quoted() || text != "false"))
        }
        YamlValue::List(items) => !items.is_empty(),
        YamlValue::Map(entries) => !entries.is_empty(),
    }
}

fn text_of(parent: YamlRef<'_>, path: &str) -> Option<String> {
    parent.text_at(path).filter(|text| !text.is_empty()).map(str::to_owned)
}

fn is_kustomization(directory: &Path) -> bool {
    KUSTOMIZATION_FILE_NAMES.iter().any(|name| directory.join(name).is_file())
}

impl Plan {
    pub(super) fn of_application(application: YamlRef<'_>, locator: &Locator<'_>) -> Result<Plan, Refusal> {
        // All sources are looked up first, so that no `--source` is reported as unused because another is missing.
        let located = all_sources(application).into_iter().map(|it| locate(it, locator).map(|found| (it, found)));
        let located = located.collect_vec().into_iter().collect::<Result<Vec<_>, _>>()?;
        check_fields(application, "spec", APPLICATION_FIELDS)?;
        check_fields(application, "spec.syncPolicy", SYNC_POLICY_FIELDS)?;
        let mut references = Vec::new();
        for (source, found) in &located {
            if let Found::Repository(repository) = found {
                check_source(*source)?;
                references.extend(source.text_at("ref").map(|name| (name, repository)));
            }
        }
        let mut plan = Plan { namespace: text_of(application, "spec.destination.namespace"), ..Plan::default() };
        for (source, found) in located.iter().filter(|(source, _)| deploys(*source)) {
            plan.source_starts.push(plan.parts.len());
            let source = Source { application, yaml: *source, references: &references };
            match found {
                Found::Chart(chart) => {
                    let part =
                        check_source(source.yaml).and_then(|()| source.chart(ChartSource::Remote(chart.clone()), None));
                    plan.parts.push(part.unwrap_or_else(Part::Unread));
                }
                Found::Repository(repository) => plan.add_source(source, repository)?,
            }
        }
        plan.parts.extend(namespace_marker(application).map(Part::Unread));
        plan.unless_empty()
    }

    /// A HelmRelease is installed in the cluster that has it.
    pub(super) fn of_release(part: Part) -> Plan {
        Plan { parts: vec![part], ..Plan::default() }
    }

    /// Source: `GetAppSourceType` and `mergeSourceParameters` in Argo CD's repository server.
    fn add_source(&mut self, whole: Source<'_>, repository: &Repository) -> Result<(), Refusal> {
        let name = whole.application.text_at("metadata.name").unwrap_or_default();
        let source = whole.yaml;
        let directory = repository.directory(source.text_at("path").unwrap_or_default())?;
        let names = list(&directory).into_iter().filter_map(|it| Some(it.file_name()?.to_str()?.to_owned()));
        let is_own = |file: &str| file.starts_with(".argocd-source-") && file.ends_with(&format!("{name}.yaml"));
        if let Some(file) = names.into_iter().find(|file| file == ".argocd-source.yaml" || is_own(file)) {
            return Err(format!("it does not apply the overrides in `{file}`").into());
        }
        let stated = ["helm", "kustomize", "directory"].into_iter().filter(|key| source.get(key).is_some_and(is_set));
        match (&stated.collect_vec()[..], directory.join(CHART_FILE).is_file(), is_kustomization(&directory)) {
            (["helm"], true, _) | ([], true, false) => {
                self.parts.push(whole.chart(ChartSource::Local(directory.clone()), Some(repository))?);
            }
            ([], false, true) => self.add_kustomization(&directory, repository)?,
            ([] | ["directory"], false, false) => {
                let selection = Selection::read(source, &directory)?;
                self.scan(&directory, Scan::Argo(&selection), repository, MAX_LEVELS)?;
            }
            _ => return Err("its settings and its directory do not agree on Helm, kustomize or plain files".into()),
        }
        self.directories.push(directory);
        Ok(())
    }

    fn add_kustomization(&mut self, directory: &Path, repository: &Repository) -> Result<(), Refusal> {
        let inputs = BuildInputs::of(directory);
        if !inputs.is_within(&repository.root) {
            let what = if inputs.has_remote { ", such as a remote base" } else { "" };
            let shown = relative(directory);
            return Err(format!("`{}` needs files that are not in this repository{what}", shown.display()).into());
        }
        let paths = inputs.paths.into_iter().collect_vec();
        self.parts.push(Part::Kustomization { directory: directory.to_owned(), paths, root: repository.root.clone() });
        Ok(())
    }

    pub(super) fn unless_empty(self) -> Result<Plan, Refusal> {
        if self.parts.is_empty() { Err("its source has no manifests".into()) } else { Ok(self) }
    }

    /// Adds the manifests in a directory. Sources: Argo CD, docs/user-guide/directory.md, and `generateKustomization`
    /// in fluxcd/pkg.
    pub(super) fn scan(
        &mut self,
        directory: &Path,
        scan: Scan<'_>,
        repository: &Repository,
        levels: usize,
    ) -> Result<(), Refusal> {
        let refuse = |path: &Path, what: &str| Err(format!("`{}` {what}", relative(path).display()).into());
        let is_flux = scan == Scan::Flux;
        let inside = directory.ancestors().take_while(|it| it.starts_with(&repository.root));
        let mut markers = KUSTOMIZATION_FILE_NAMES.iter().chain([&CHART_FILE]).map(|name| directory.join(name));
        if is_flux && is_kustomization(directory) {
            return self.add_kustomization(directory, repository);
        } else if markers.any(|file| file.is_file() && scan.selects(&file)) {
            return refuse(directory, "is a chart or a kustomization among plain manifests");
        } else if let Some(file) = inside.map(|it| it.join(".sourceignore")).find(|it| is_flux && it.is_file()) {
            return refuse(&file, "may leave out files, and is not applied");
        }
        let is_read = |path: &PathBuf| !path.ends_with(".git") && (path.is_dir() || scan.selects(path));
        for path in list(directory).into_iter().filter(is_read) {
            let extension = path.extension().and_then(|it| it.to_str()).unwrap_or_default();
            if path.is_dir() {
                match (scan, levels.checked_sub(1)) {
                    (Scan::Argo(Selection { recurse: false, .. }), _) => {}
                    (_, Some(levels)) if !path.is_symlink() => self.scan(&path, scan, repository, levels)?,
                    (_, Some(_) | None) => return refuse(&path, "is a link to a directory, or nested too deeply"),
                }
            } else if extension == "jsonnet" && !is_flux {
                return refuse(&path, "is Jsonnet");
            } else if matches!(extension, "yaml" | "yml") || extension == "json" && !is_flux {
                let file = repository.resolve(&path)?;
                if file.is_file() && (is_flux || !read_text(&file).is_some_and(|it| it.contains(SKIP_DIRECTIVE))) {
                    self.parts.push(Part::File(file));
                }
            }
        }
        Ok(())
    }
}

/// The refusal for a label or annotation that Argo CD gives the Namespace, if it matters.
fn namespace_marker(application: YamlRef<'_>) -> Option<Refusal> {
    let metadata = application.get("spec.syncPolicy.managedNamespaceMetadata")?;
    let mut keys = metadata.entries_at("labels").chain(metadata.entries_at("annotations")).map(|(key, _)| key);
    let key = keys.find(|key| NAMESPACE_MARKERS.iter().any(|word| key.contains(word)))?;
    Some(format!("it does not apply `{key}` of `managedNamespaceMetadata`").into())
}

/// Where a source of an Application is.
enum Found {
    Repository(Repository),
    Chart(RemoteChart),
}

fn locate(source: YamlRef<'_>, locator: &Locator<'_>) -> Result<Found, Refusal> {
    let Some(chart) = remote_chart(source) else {
        let address = Address::new(source.text_at("repoURL"), source.text_at("targetRevision"));
        return locator.git(&address).map(Found::Repository);
    };
    locator.stated.find(&chart.names(), &chart.version);
    Ok(Found::Chart(chart))
}

fn all_sources(application: YamlRef<'_>) -> Vec<YamlRef<'_>> {
    let mut sources = application.items_at("spec.sources").collect_vec();
    if sources.is_empty() {
        sources.extend(application.get("spec.source"));
    }
    sources
}

/// Whether a source deploys something, as opposed to only supplying values files.
fn deploys(source: YamlRef<'_>) -> bool {
    text_of(source, "path").is_some() || source.get("ref").is_none()
}

/// The sources of an Application that deploy something.
pub(super) fn sources_of(application: YamlRef<'_>) -> Vec<YamlRef<'_>> {
    all_sources(application).into_iter().filter(|source| deploys(*source)).collect_vec()
}

fn check_source(source: YamlRef<'_>) -> Result<(), Refusal> {
    check_fields(source, "", SOURCE_FIELDS)?;
    if source.get("plugin").is_some() {
        return Err("it does not apply `plugin`".into());
    }
    check_fields(source, "kustomize", "")?;
    check_fields(source, "directory", "recurse include exclude")?;
    check_fields(source, "helm", HELM_FIELDS)
}

/// An address without a scheme is that of an OCI registry. Source: Argo CD, docs/user-guide/helm.md.
pub(super) fn remote_chart(source: YamlRef<'_>) -> Option<RemoteChart> {
    let with_scheme = |url: String| if url.contains("://") { url } else { format!("oci://{url}") };
    let version = text_of(source, "targetRevision").unwrap_or_default();
    match text_of(source, "chart") {
        Some(name) => {
            let repository = text_of(source, "repoURL").map(with_scheme);
            Some(RemoteChart { name, version, repository, flux_source: None })
        }
        None if is_whole_artifact(source) => RemoteChart::in_registry(source.text_at("repoURL")?, version),
        None => None,
    }
}

/// Source: Argo CD, docs/user-guide/oci.md.
fn is_whole_artifact(source: YamlRef<'_>) -> bool {
    source.text_at("repoURL").is_some_and(|url| url.starts_with("oci://")) && source.text_at("path") == Some(".")
}

/// The name and the namespace under which an Application renders the chart of `source`.
pub(super) fn application_release(application: YamlRef<'_>, source: YamlRef<'_>) -> Release {
    Release {
        name: text_of(source, "helm.releaseName").or_else(|| text_of(application, "metadata.name")),
        namespace: text_of(source, "helm.namespace").or_else(|| text_of(application, "spec.destination.namespace")),
        // `helm.namespace` only sets `.Release.Namespace`. Source: `helmTemplate` in Argo CD's repository server.
        object_namespace: text_of(application, "spec.destination.namespace"),
        is_always_installed: true,
        ..Release::default()
    }
}

/// One source of an Application.
#[derive(Clone, Copy)]
struct Source<'a> {
    application: YamlRef<'a>,
    yaml: YamlRef<'a>,
    /// The repositories of the Application's sources, by their `ref`.
    references: &'a [(&'a str, &'a Repository)],
}

impl Source<'_> {
    /// `repository` is the one that holds a local chart.
    fn chart(self, chart: ChartSource, repository: Option<&Repository>) -> Result<Part, Refusal> {
        let source = self.yaml;
        let (chart_files, values_files) = self.values_files(&chart, repository)?;
        let mut release = Release {
            values_files,
            inline_values: inline_values(source),
            parameters: source.items_at("helm.parameters").map(parameter).collect::<Result<_, _>>()?,
            ..application_release(self.application, source)
        };
        if source.is_true_at("helm.skipSchemaValidation") {
            release.parameters.push(SKIP_SCHEMA_FLAG.to_owned());
        }
        let index = self.application.items_at("spec.sources").position(|it| std::ptr::eq(it.node, source.node));
        let own = index.map_or_else(|| "source".to_owned(), |index| format!("sources.{index}"));
        let is_text = source.get("helm.valuesObject").is_none() && text_of(source, "helm.values").is_some();
        let path = format!("spec.{own}.helm.{}", if is_text { "values" } else { "valuesObject" });
        let values_path = path.split('.').map(str::to_owned).collect_vec();
        Ok(Part::Chart(Box::new(Deployment { source: chart, release, values_path, chart_files })))
    }

    /// A path is relative to the chart, unless it starts with `/` or with `$` and the `ref` of another source.
    fn values_files(
        self,
        chart: &ChartSource,
        own: Option<&Repository>,
    ) -> Result<(ChartFiles, Vec<PathBuf>), Refusal> {
        let may_be_missing = self.yaml.is_true_at("helm.ignoreMissingValueFiles");
        let mut inner = ChartFiles { may_be_missing, ..ChartFiles::default() };
        let mut files = Vec::new();
        for name in self.yaml.items_at("helm.valueFiles").filter_map(YamlRef::text) {
            let (first, rest) = name.split_once('/').unwrap_or((name, ""));
            let referenced = self.references.iter().find(|(reference, _)| first.strip_prefix('$') == Some(reference));
            if referenced.map_or(name, |_| rest).contains(['$', '*', '?', '[', ':']) {
                return Err("it does not apply a URL, a variable or a pattern in `helm.valueFiles`".into());
            }
            let (repository, file) = match (referenced, own, chart) {
                (Some((_, repository)), ..) => (*repository, repository.root.join(rest)),
                (None, Some(own), _) if first.is_empty() => (own, own.root.join(rest)),
                (None, Some(own), ChartSource::Local(directory)) => (own, directory.join(name)),
                (None, ..) if files.is_empty() => {
                    inner.names.push(name.to_owned());
                    continue;
                }
                (None, ..) => {
                    return Err("a file of its remote chart follows another source's in `helm.valueFiles`".into());
                }
            };
            if file.exists() || !may_be_missing {
                files.push(relative(&repository.resolve(&file)?));
            }
        }
        Ok((inner, files))
    }
}

/// `valuesObject` replaces `values`; they are not merged. Source: `ValuesYAML` in Argo CD's API types.
fn inline_values(source: YamlRef<'_>) -> Option<String> {
    source.get("helm.valuesObject").map(|it| flow_style(it.node)).or_else(|| text_of(source, "helm.values"))
}

/// The flag of helm for a parameter. Source: `cleanSetParameters` in Argo CD.
fn parameter(parameter: YamlRef<'_>) -> Result<String, Refusal> {
    let [name, value] = ["name", "value"].map(|key| parameter.text_at(key).unwrap_or_default());
    if value.contains('$') {
        return Err("it does not substitute variables in `helm.parameters`".into());
    }
    let is_list = value.starts_with('{') && value.ends_with('}');
    let value = if is_list { value.to_owned() } else { value.replace("\\,", ",").replace(',', "\\,") };
    Ok(format!("--set{}={name}={value}", if parameter.is_true_at("forceString") { "-string" } else { "" }))
}
