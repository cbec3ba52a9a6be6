//! What a chart asks of `.Capabilities.APIVersions`. `helm template` answers without a cluster: it denies every custom
//! API, and claims the built-in groups that Kubernetes has removed.

use std::path::{Path, PathBuf};

use super::archive::PackedChart;
use super::disk::{list, read_text};
use crate::base::{Collect, VecSet, Version};
use crate::import::objects::FlattenedObjects;
use crate::import::objects::kinds::{BUILT_IN_API_GROUPS, Kind};
use crate::import::syntax::tree::{Document, YamlNode, YamlValue};
use crate::world::behaviour::removed_apis::removed_api;

/// How a template asks, directly or through a helper such as Bitnami's `common.capabilities.apiVersions.has`.
const QUESTIONS: [&str; 2] = ["APIVersions.Has", "apiVersions.has"];
const RELEASE_STATES: [&str; 2] = ["Release.IsInstall", "Release.IsUpgrade"];
/// The APIs that are tried for a packed chart, whose templates are not read. An estimate of those that charts ask for.
const USUAL_APIS: [&str; 7] = [
    "autoscaling.k8s.io/v1",
    "cert-manager.io/v1",
    "elbv2.k8s.aws/v1beta1",
    "gateway.networking.k8s.io/v1",
    "keda.sh/v1alpha1",
    "monitoring.coreos.com/v1",
    "networking.istio.io/v1",
];

/// The stable APIs that a chart may ask for: each group and version, the first minor version that serves it, and its
/// kinds. `helm template` knows no kind, and not every group. Source: Kubernetes documentation, "Deprecated API
/// Migration Guide". A 0 is an estimate for an API that is older than any which that page names.
const SERVED_APIS: [(&str, u16, &str); 22] = [
    ("admissionregistration.k8s.io/v1", 16, "MutatingWebhookConfiguration ValidatingWebhookConfiguration"),
    ("apiextensions.k8s.io/v1", 16, "CustomResourceDefinition"),
    ("apiregistration.k8s.io/v1", 10, "APIService"),
    ("apps/v1", 9, "DaemonSet Deployment ReplicaSet StatefulSet"),
    ("autoscaling/v1", 0, "HorizontalPodAutoscaler"),
    ("autoscaling/v2", 23, "HorizontalPodAutoscaler"),
    ("batch/v1", 0, "Job"),
    ("batch/v1", 21, "CronJob"),
    ("certificates.k8s.io/v1", 19, "CertificateSigningRequest"),
    ("coordination.k8s.io/v1", 14, "Lease"),
    ("discovery.k8s.io/v1", 21, "EndpointSlice"),
    ("flowcontrol.apiserver.k8s.io/v1", 29, "FlowSchema PriorityLevelConfiguration"),
    ("networking.k8s.io/v1", 8, "NetworkPolicy"),
    ("networking.k8s.io/v1", 19, "Ingress IngressClass"),
    ("node.k8s.io/v1", 20, "RuntimeClass"),
    ("policy/v1", 21, "PodDisruptionBudget"),
    ("rbac.authorization.k8s.io/v1", 8, "ClusterRole ClusterRoleBinding Role RoleBinding"),
    ("scheduling.k8s.io/v1", 14, "PriorityClass"),
    ("storage.k8s.io/v1", 6, "StorageClass"),
    ("storage.k8s.io/v1", 19, "CSIDriver"),
    ("v1", 0, "ConfigMap Endpoints LimitRange Namespace PersistentVolume PersistentVolumeClaim Pod"),
    ("v1", 0, "ResourceQuota Secret Service ServiceAccount"),
];

/// What a cluster at `version` answers to `APIVersions.Has`, in the forms `GROUP/VERSION` and `GROUP/VERSION/KIND`.
pub(super) fn served_apis(version: Version) -> Vec<String> {
    let mut served = VecSet::new();
    for (api, _, kinds) in SERVED_APIS.iter().filter(|(_, since, _)| version.at_least(1, *since)) {
        served.insert((*api).to_owned());
        served.extend(kinds.split(' ').map(|kind| format!("{api}/{kind}")));
    }
    Vec::from_iter(served)
}

/// What the templates of a chart and of its dependencies ask.
pub(super) struct Questions {
    /// The texts of the unpacked templates that ask for an API.
    templates: Vec<String>,
    has_packed_chart: bool,
    /// Whether the template of a workload or PodDisruptionBudget depends on the objects in the cluster.
    pub(super) looks_up_workloads: bool,
    /// Whether a template can tell the first installation from an upgrade.
    pub(super) tells_upgrades: bool,
}

/// A `lookup` of a Secret does not count, because charts use it to keep a password.
fn calls_lookup(text: &str) -> bool {
    text.lines().any(|line| line.contains("{{") && line.contains("lookup \"") && !line.contains("\"Secret\""))
}

fn defines_workload(template: &str) -> bool {
    let kinds = ["DaemonSet", "Deployment", "PodDisruptionBudget", "StatefulSet"];
    kinds.iter().any(|kind| template.contains(&format!("kind: {kind}")))
}

/// The name of each helper that a template defines, and the text up to the next one.
fn helpers(template: &str) -> impl Iterator<Item = (&str, &str)> {
    template.split("define \"").skip(1).filter_map(|rest| rest.split_once('"'))
}

/// Whether the template of a workload or a PodDisruptionBudget calls `lookup`, itself or through helpers.
fn looks_up_workload(templates: &[String]) -> bool {
    let mut unvisited = templates.iter().flat_map(|it| helpers(it)).collect_vec();
    let mut pending = templates.iter().map(String::as_str).filter(|it| defines_workload(it)).collect_vec();
    while let Some(text) = pending.pop() {
        if calls_lookup(text) {
            return true;
        }
        let included = unvisited.extract_if(.., |(name, _)| text.contains(&format!("\"{name}\"")));
        pending.extend(included.map(|(_, body)| body));
    }
    false
}

/// The quoted texts that follow a question in the same action.
fn asked_apis(template: &str) -> impl Iterator<Item = &str> {
    let rests = QUESTIONS.into_iter().flat_map(|question| template.split(question).skip(1));
    let actions = rests.filter_map(|rest| rest.trim_start_matches('"').split("}}").next());
    actions.flat_map(|action| action.split('"').skip(1).step_by(2))
}

impl Questions {
    /// `dependencies` are those that its `charts/` lacks.
    pub(super) fn of_chart(chart: &Path, dependencies: &[PathBuf]) -> Questions {
        let charts = || dependencies.iter().map(PathBuf::as_path).chain([chart]);
        let packed = charts().filter_map(PackedChart::read).collect_vec();
        let mut templates = packed.iter().flat_map(|it| it.templates(true)).map(str::to_owned).collect_vec();
        let mut has_packed_chart = false;
        let mut pending = charts().flat_map(list).collect_vec();
        while let Some(path) = pending.pop() {
            if !path.is_symlink() {
                pending.extend(list(&path));
            }
            has_packed_chart |= path.extension().is_some_and(|it| it == "tgz");
            if path.components().any(|it| it.as_os_str() == "templates") {
                templates.extend(read_text(&path));
            }
        }
        let looks_up_workloads = looks_up_workload(&templates);
        let tells_upgrades = templates.iter().any(|text| RELEASE_STATES.iter().any(|state| text.contains(state)));
        templates.retain(|text| asked_apis(text).next().is_some());
        Questions { templates, has_packed_chart, looks_up_workloads, tells_upgrades }
    }

    /// The APIs that only a CustomResourceDefinition or an extension can provide.
    pub(super) fn custom_apis(&self) -> VecSet<&str> {
        let is_custom = |api: &&str| {
            let group = api.split('/').next().unwrap_or_default();
            let is_name = api.chars().all(|c| c.is_ascii_alphanumeric() || "./-".contains(c));
            is_name && group.contains('.') && !BUILT_IN_API_GROUPS.contains(&group)
        };
        self.templates.iter().flat_map(|it| asked_apis(it)).filter(is_custom).collect_set()
    }

    /// The APIs that a packed dependency may ask for.
    pub(super) fn possible_apis(&self) -> &'static [&'static str] {
        if self.has_packed_chart { &USUAL_APIS } else { &[] }
    }

    /// If the object has a removed API only because helm claimed to serve it, gives it the successor that its template
    /// also names. Returns that removed API if the template names no successor.
    pub(super) fn correct_version(&self, object: &mut YamlNode, version: Version) -> Option<String> {
        let written = object.root().text_at("apiVersion")?.to_owned();
        let api = removed_api(&format!("{written}/{}", object.root().text_at("kind")?))?;
        let asking = self.templates.iter().filter(|it| asked_apis(it).any(|asked| asked == written)).collect_vec();
        if asking.is_empty() || !version.at_least(1, api.minor) {
            return None;
        }
        let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"./".contains(c);
        if !asking.iter().all(|template| template.split(is_separator).any(|word| word == api.instead)) {
            return Some(written);
        }
        let YamlValue::Map(fields) = &mut object.value else { return None };
        let (_, value) = fields.iter_mut().find(|(key, _)| &**key == "apiVersion")?;
        *value = YamlNode::string(api.instead, value.line);
        None
    }
}

/// The kinds and names of the objects that can affect an upgrade, with the limits of their replicas and evictions.
pub(super) fn relevant_objects(documents: &[Document]) -> VecSet<(&str, &str, [Option<&str>; 3])> {
    let objects = FlattenedObjects::from_documents(documents).objects;
    let relevant = objects.iter().filter(|it| it.kind != Kind::Irrelevant);
    let limits = ["spec.replicas", "spec.minAvailable", "spec.maxUnavailable"];
    relevant.map(|it| (it.kind_name, it.name, limits.map(|path| it.yaml.text_at(path)))).collect_set()
}
