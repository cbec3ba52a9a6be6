//! The chart and the values of a Flux HelmRelease. Source: fluxcd/helm-controller, `docs/spec/v2/helmreleases.md`.

use std::path::{Component, Path, PathBuf};

use sha2::{Digest, Sha256};

use super::plan::{ChartSource, Deployment, Part, Plan, check_fields};
use super::repository::{Refusal, Repository, relative};
use super::source::Sources;
use crate::base::first_some;
use crate::import::objects::Object;
use crate::import::sources::chart_store::RemoteChart;
use crate::import::sources::disk::read_text;
use crate::import::sources::gitops_resource::{Resource, Role};
use crate::import::sources::helm::Release;
use crate::import::sources::values;
use crate::import::syntax::tree::{Lists, YamlNode, YamlRef};

const RELEASE_FIELDS: &str = "chart chartRef interval releaseName targetNamespace storageNamespace dependsOn timeout \
    maxHistory serviceAccountName persistentClient driftDetection install upgrade test rollback uninstall valuesFrom \
    values commonMetadata postRenderStrategy waitStrategy healthCheckExprs";
const CHART_FIELDS: &str = "chart version sourceRef interval reconcileStrategy valuesFiles ignoreMissingValuesFiles \
    verify";
/// The longest name that helm accepts for a release, and the part of a shortened one that is a hash.
const MAX_NAME_BYTES: usize = 53;
const HASH_DIGITS: usize = 12;
const DEFAULT_VALUES_KEY: &str = "values.yaml";
/// The endings of the values that hold a credential, in lower case. No simulated field depends on one.
const CREDENTIALS: [&str; 7] = ["password", "token", "secret", "key", "crt", "username", "clientid"];

/// What a HelmRelease can refer to.
pub(super) struct Context<'a> {
    pub(super) resources: &'a [&'a Resource],
    pub(super) config_maps: &'a [Object<'a>],
}

/// An entry of `valuesFrom` with a `targetPath`, and the flag of helm that sets it.
struct Target {
    path: String,
    flag: String,
}

/// The name and the namespace under which a HelmRelease installs its chart.
pub(super) fn identity(release: &Resource) -> Release {
    let target = release.text("spec.targetNamespace");
    let default = || target.map_or_else(|| release.name().to_owned(), |it| format!("{it}-{}", release.name()));
    Release {
        name: Some(release.text("spec.releaseName").map_or_else(|| shorten(default()), str::to_owned)),
        namespace: Some(target.unwrap_or(release.namespace()).to_owned()),
        ..Release::default()
    }
}

/// The chart that a HelmRelease names itself, without its repository.
pub(super) fn named_chart(release: &Resource) -> Option<RemoteChart> {
    let version = release.text("spec.chart.spec.version").unwrap_or_default().to_owned();
    Some(RemoteChart { name: release.text("spec.chart.spec.chart")?.to_owned(), version, repository: None })
}

impl Context<'_> {
    pub(super) fn plan(&self, release: &Resource, repository: Result<Repository, Refusal>) -> Result<Plan, Refusal> {
        let root = release.node.root();
        check_fields(root, "spec", RELEASE_FIELDS)?;
        check_fields(root, "spec.chart.spec", CHART_FIELDS)?;
        let source = self.chart(release, &repository)?;
        let mut installed = identity(release);
        if root.items_at("spec.chart.spec.valuesFiles").next().is_some() {
            installed.values_files = values_files(release, &source, &repository?)?;
        }
        let mut merged = values::empty();
        let mut targets = Vec::new();
        for reference in root.items_at("spec.valuesFrom") {
            let text = self.add_values(reference, release.namespace(), &mut merged, &mut targets)?;
            installed.merged_values.extend(text.map(str::to_owned));
        }
        if let Some(own) = root.get("spec.values") {
            merged.merge(own.node, Lists::Replace);
            // Flux merges these last, but a nested target has changed them in place. Source: fluxcd/pkg,
            // `chartutil/values.go`.
            targets.retain(|target| own.field(&target.path).is_none());
        }
        installed.parameters.extend(targets.into_iter().map(|target| target.flag));
        installed.inline_values = Some(values::flow_style(&merged));
        let values_path = vec!["spec".to_owned(), "values".to_owned()];
        Ok(Plan::of_release(Part::Chart(Box::new(Deployment { source, release: installed, values_path }))))
    }

    fn chart(&self, release: &Resource, repository: &Result<Repository, Refusal>) -> Result<ChartSource, Refusal> {
        let root = release.node.root();
        let reference = root.get("spec.chartRef").or(root.get("spec.chart.spec.sourceRef"));
        let reference = reference.ok_or("it names no source of its chart")?;
        let missing = || format!("its source `{}` is not in the input", reference.text_at("name").unwrap_or_default());
        let source = |role| self.find(role, reference, release.namespace());
        match (reference.text_at("kind"), named_chart(release)) {
            (Some("HelmRepository"), Some(chart)) => {
                let repository = source(Role::HelmRepository).and_then(|it| it.text("spec.url")).map(str::to_owned);
                Ok(ChartSource::Remote(RemoteChart { repository, ..chart }))
            }
            (Some("OCIRepository"), None) => oci_chart(source(Role::OciRepository).ok_or_else(missing)?),
            (Some("GitRepository" | "Bucket"), Some(chart)) => {
                let sources = Sources { resources: self.resources, repository: repository.as_ref()? };
                Ok(ChartSource::Local(sources.locate(release, reference, &chart.name)?.directory))
            }
            _ => Err("its chart is not from a HelmRepository, an OCIRepository or a GitRepository".to_owned()),
        }
    }

    fn find(&self, role: Role, reference: YamlRef<'_>, namespace: &str) -> Option<&Resource> {
        let namespace = reference.text_at("namespace").unwrap_or(namespace);
        let is_named = |it: &&Resource| it.role == role && Some(it.name()) == reference.text_at("name");
        self.resources
            .iter()
            .copied()
            .filter(is_named)
            .find(|it| it.namespace.as_ref().is_none_or(|own| own == namespace))
    }

    /// Applies one entry of `valuesFrom`. It overrides the earlier ones. Returns its text.
    fn add_values(
        &self,
        reference: YamlRef<'_>,
        namespace: &str,
        merged: &mut YamlNode,
        targets: &mut Vec<Target>,
    ) -> Result<Option<&str>, Refusal> {
        let [kind, name] = ["kind", "name"].map(|key| reference.text_at(key).unwrap_or_default());
        let is_meant = |it: &&Object<'_>| kind == "ConfigMap" && it.name == name && it.namespace == namespace;
        let key = reference.text_at("valuesKey").unwrap_or(DEFAULT_VALUES_KEY);
        let data = self.config_maps.iter().find(is_meant).and_then(|it| it.yaml.field("data")?.field(key)?.text());
        // A long value under another key was dropped when the file was read.
        let data = data.filter(|text| !text.is_empty() || key == DEFAULT_VALUES_KEY);
        match (data, reference.text_at("targetPath")) {
            (Some(text), None) => {
                let parsed = values::parse(text).ok_or_else(|| format!("the values in `{name}` are not a mapping"))?;
                merged.merge(&parsed, Lists::Replace);
                targets.retain(|target| parsed.root().get(&target.path).is_none());
            }
            (Some(text), Some(path)) if !reference.is_true_at("literal") => {
                targets.push(Target { path: path.to_owned(), flag: format!("--set={path}={text}") })
            }
            (_, Some(path)) if CREDENTIALS.iter().any(|word| path.to_lowercase().ends_with(word)) => {
                targets.push(Target { path: path.to_owned(), flag: format!("--set-string={path}=placeholder") });
            }
            (None, _) | (Some(_), Some(_)) => return Err(format!("it cannot read the values in the {kind} `{name}`")),
        }
        Ok(data)
    }
}

/// The files that Flux merges in place of the chart's `values.yaml`. helm cannot leave that out, so the files must set
/// all that it does. Source: fluxcd/source-controller, `internal/helm/chart/builder_local.go`.
fn values_files(release: &Resource, source: &ChartSource, repository: &Repository) -> Result<Vec<PathBuf>, Refusal> {
    let ChartSource::Local(chart) = source else {
        return Err("it does not apply the `valuesFiles` inside a remote chart".to_owned());
    };
    let root = release.node.root();
    let path = Path::new(release.text("spec.chart.spec.chart").unwrap_or_default());
    let depth = path.components().filter(|it| matches!(it, Component::Normal(_))).count();
    let base = chart.ancestors().nth(depth).unwrap_or(&repository.root);
    let mut files = Vec::new();
    let mut merged = values::empty();
    for name in root.items_at("spec.chart.spec.valuesFiles").filter_map(YamlRef::text) {
        let file = match repository.resolve(&base.join(name.trim_start_matches('/'))) {
            Err(_) if root.is_true_at("spec.chart.spec.ignoreMissingValuesFiles") => continue,
            resolved => resolved?,
        };
        merged.merge(&read_values(&file).ok_or_else(|| format!("`{name}` is not a values file"))?, Lists::Replace);
        files.push(relative(&file));
    }
    let defaults = read_values(&chart.join(DEFAULT_VALUES_KEY)).unwrap_or_else(values::empty);
    match files.is_empty() || sets_all(&merged, &defaults) {
        true => Ok(files),
        false => Err("its `valuesFiles` leave out values that the chart's `values.yaml` sets".to_owned()),
    }
}

fn read_values(file: &Path) -> Option<YamlNode> {
    values::parse(&read_text(file)?)
}

fn sets_all(values: &YamlNode, defaults: &YamlNode) -> bool {
    defaults.root().map_entries().all(|(key, default)| values.child(key).is_some_and(|own| sets_all(own, default.node)))
}

fn oci_chart(source: &Resource) -> Result<ChartSource, Refusal> {
    // A digest beside a tag is taken to pin that tag.
    let known = if source.text("spec.ref.tag").is_some() { "tag semver digest" } else { "semver" };
    check_fields(source.node.root(), "spec.ref", known).map_err(|it| format!("{it} of the OCIRepository"))?;
    let version =
        first_some([source.text("spec.ref.semver"), source.text("spec.ref.tag")]).unwrap_or_default().to_owned();
    let chart = source.text("spec.url").and_then(|url| RemoteChart::in_registry(url, version));
    Ok(ChartSource::Remote(chart.ok_or("its OCIRepository has no URL")?))
}

/// Source: fluxcd/helm-controller, `ShortenName`.
fn shorten(name: String) -> String {
    if name.len() <= MAX_NAME_BYTES {
        return name;
    }
    let hash: String = Sha256::digest(&name).iter().map(|byte| format!("{byte:02x}")).collect();
    let start = name.get(..MAX_NAME_BYTES - HASH_DIGITS - 1).unwrap_or(&name);
    format!("{start}-{}", &hash[..HASH_DIGITS])
}
