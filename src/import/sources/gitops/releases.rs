//! The chart and the values of a Flux HelmRelease. Source: fluxcd/helm-controller, `docs/spec/v2/helmreleases.md`.

use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::locator::Locator;
use super::plan::{ChartFiles, ChartSource, Deployment, Part, Plan, check_fields};
use super::refusal::Refusal;
use super::repository::{Repository, relative};
use super::source::{Located, Sources};
use crate::base::{Collect, first_some};
use crate::import::objects::Object;
use crate::import::sources::chart_store::RemoteChart;
use crate::import::sources::disk::read_text;
use crate::import::sources::flux_variables::SecretKeys;
use crate::import::sources::gitops_resource::{Resource, Role};
use crate::import::sources::helm::{Release, SKIP_SCHEMA_FLAG};
use crate::import::sources::{post_renderers, values};
use crate::import::syntax::tree::{Lists, YamlNode, YamlRef};

const RELEASE_FIELDS: &str = "chart chartRef interval releaseName targetNamespace storageNamespace dependsOn timeout \
    maxHistory serviceAccountName persistentClient driftDetection install upgrade test rollback uninstall valuesFrom \
    values commonMetadata postRenderers postRenderStrategy waitStrategy healthCheckExprs";
const CHART_FIELDS: &str = "chart version sourceRef interval reconcileStrategy valuesFiles ignoreMissingValuesFiles \
    verify";
/// The fields of `spec.chart.spec` if `spec.chart.kind` is `OCIRepository`.
const OCI_CHART_FIELDS: &str = "url ref interval timeout layerSelector provider secretRef serviceAccountName \
    certSecretRef proxySecretRef insecure verify";
/// The longest name that helm accepts for a release, and the part of a shortened one that is a hash.
const MAX_NAME_BYTES: usize = 53;
const HASH_DIGITS: usize = 12;
pub(super) const DEFAULT_VALUES_KEY: &str = "values.yaml";
/// The endings of the values that hold a credential, in lower case. No simulated field depends on one.
const CREDENTIALS: [&str; 7] = ["password", "token", "secret", "key", "crt", "username", "clientid"];

/// What a HelmRelease or a Kustomization can refer to.
pub(super) struct Context<'a> {
    pub(super) resources: Vec<&'a Resource>,
    pub(super) config_maps: Vec<Object<'a>>,
    pub(super) secrets: Vec<&'a SecretKeys>,
}

/// Where the chart of a HelmRelease is.
enum Origin {
    Local(Located),
    Remote(RemoteChart),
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
    if let Some(spec) = inline_oci_source(release) {
        return oci_chart(spec).ok();
    }
    let name = release.text("spec.chart.spec.chart")?.to_owned();
    let version = release.text("spec.chart.spec.version").unwrap_or_default().to_owned();
    Some(RemoteChart { name, version, repository: None, flux_source: None })
}

/// The `spec` of the OCIRepository that a HelmRelease creates for its chart.
fn inline_oci_source(release: &Resource) -> Option<YamlRef<'_>> {
    release.node.root().get("spec.chart.spec").filter(|_| release.text("spec.chart.kind") == Some("OCIRepository"))
}

impl Context<'_> {
    pub(super) fn plan(&self, release: &Resource, locator: &Locator<'_>) -> Result<Plan, Refusal> {
        let root = release.node.root();
        let mut installed = identity(release);
        let mut chart_files = ChartFiles {
            names: root
                .items_at("spec.chart.spec.valuesFiles")
                .filter_map(YamlRef::text)
                .map(str::to_owned)
                .collect_vec(),
            may_be_missing: root.is_true_at("spec.chart.spec.ignoreMissingValuesFiles"),
            replace_defaults: true,
        };
        let source = match self.chart(release, locator)? {
            Origin::Remote(chart) => {
                locator.stated.find(&chart.names(), &chart.version);
                ChartSource::Remote(chart)
            }
            Origin::Local(Located { directory, repository }) => {
                installed.values_files = values_files(&std::mem::take(&mut chart_files), &directory, &repository)?;
                ChartSource::Local(directory)
            }
        };
        check_fields(root, "spec", RELEASE_FIELDS)?;
        let known = if inline_oci_source(release).is_some() { OCI_CHART_FIELDS } else { CHART_FIELDS };
        check_fields(root, "spec.chart.spec", known)?;
        if ["install", "upgrade"]
            .iter()
            .any(|action| root.is_true_at(&format!("spec.{action}.disableSchemaValidation")))
        {
            installed.parameters.push(SKIP_SCHEMA_FLAG.to_owned());
        }
        installed.post_renderers = root.items_at("spec.postRenderers").map(kustomization).collect::<Result<_, _>>()?;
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
        Ok(Plan::of_release(Part::Chart(Box::new(Deployment { source, release: installed, values_path, chart_files }))))
    }

    fn chart(&self, release: &Resource, locator: &Locator<'_>) -> Result<Origin, Refusal> {
        if let Some(spec) = inline_oci_source(release) {
            return oci_chart(spec).map(Origin::Remote);
        }
        let root = release.node.root();
        let reference = root.get("spec.chartRef").or(root.get("spec.chart.spec.sourceRef"));
        let reference = reference.ok_or("it names no source of its chart")?;
        let kind = reference.text_at("kind").unwrap_or_default();
        let name = reference.text_at("name").unwrap_or_default();
        let flux_source = Some(format!("{kind}/{name}"));
        let source = |role| self.find(role, reference, release.namespace());
        match (kind, named_chart(release)) {
            ("HelmRepository", Some(chart)) => {
                let repository = source(Role::HelmRepository).and_then(|it| it.text("spec.url")).map(str::to_owned);
                Ok(Origin::Remote(RemoteChart { repository, flux_source, ..chart }))
            }
            ("OCIRepository", None) => match source(Role::OciRepository).and_then(|it| it.node.root().get("spec")) {
                Some(spec) => Ok(Origin::Remote(RemoteChart { flux_source, ..oci_chart(spec)? })),
                None => Ok(Origin::Local(self.sources(locator).locate(release, reference, "")?)),
            },
            ("GitRepository" | "Bucket", Some(chart)) => {
                self.sources(locator).locate(release, reference, &chart.name).map(Origin::Local)
            }
            _ => Err("its chart is not from a HelmRepository, an OCIRepository or a GitRepository".into()),
        }
    }

    pub(super) fn sources<'s>(&'s self, locator: &'s Locator<'s>) -> Sources<'s> {
        Sources { resources: &self.resources, locator }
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
            (None, _) | (Some(_), Some(_)) => {
                return Err(format!("it cannot read the values in the {kind} `{name}`").into());
            }
        }
        Ok(data)
    }
}

/// The `valuesFiles` of the unpacked `chart`, whose paths start at the root of its repository.
fn values_files(wanted: &ChartFiles, chart: &Path, repository: &Repository) -> Result<Vec<PathBuf>, Refusal> {
    let mut files = Vec::new();
    let mut merged = values::empty();
    for name in &wanted.names {
        let file = match repository.resolve(&repository.root.join(name.trim_start_matches('/'))) {
            Err(_) if wanted.may_be_missing => continue,
            resolved => resolved?,
        };
        let parsed = read_text(&file).and_then(|text| values::parse(&text));
        merged.merge(&parsed.ok_or_else(|| format!("`{name}` is not a values file"))?, Lists::Replace);
        files.push(relative(&file));
    }
    if !files.is_empty() {
        check_replacement(&merged, read_text(&chart.join(DEFAULT_VALUES_KEY)).as_deref())?;
    }
    Ok(files)
}

/// Flux uses the `merged` files in place of the chart's `values.yaml`. helm cannot leave that out, so they must set all
/// that it does. Source: fluxcd/source-controller, `internal/helm/chart/builder_local.go`.
pub(super) fn check_replacement(merged: &YamlNode, defaults: Option<&str>) -> Result<(), Refusal> {
    match defaults.and_then(values::parse).is_none_or(|defaults| sets_all(merged, &defaults)) {
        true => Ok(()),
        false => Err("its `valuesFiles` leave out values that the chart's `values.yaml` sets".into()),
    }
}

fn sets_all(values: &YamlNode, defaults: &YamlNode) -> bool {
    defaults.root().map_entries().all(|(key, default)| values.child(key).is_some_and(|own| sets_all(own, default.node)))
}

/// The chart in the `spec` of an OCIRepository.
fn oci_chart(spec: YamlRef<'_>) -> Result<RemoteChart, Refusal> {
    // A digest beside a tag is taken to pin that tag.
    let known = if spec.text_at("ref.tag").is_some() { "tag semver digest" } else { "semver" };
    check_fields(spec, "ref", known).map_err(|refusal| refusal.of_source("OCIRepository"))?;
    let version = first_some([spec.text_at("ref.semver"), spec.text_at("ref.tag")]).unwrap_or_default().to_owned();
    let chart = spec.text_at("url").and_then(|url| RemoteChart::in_registry(url, version));
    Ok(chart.ok_or("its OCIRepository has no URL")?)
}

/// The text of the kustomization for an entry of `postRenderers`.
fn kustomization(renderer: YamlRef<'_>) -> Result<String, Refusal> {
    check_fields(renderer, "kustomize", "patches images")?;
    let mut fields = values::parse(&format!("resources: [{}]", post_renderers::RESOURCE)).unwrap_or_else(values::empty);
    fields.merge(
        renderer.field("kustomize").ok_or("it has a post-renderer other than `kustomize`")?.node,
        Lists::Replace,
    );
    Ok(values::flow_style(&fields))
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
