//! Decides which API resources are fetched from a live cluster with `kubectl get`.

use crate::base::{Collect, VecSet};
use crate::import::objects::FlattenedObjects;
use crate::import::objects::kinds::{BUILT_IN_API_GROUPS, Kind, POLICY_REPORT_GROUPS};
use crate::import::syntax::tree::{Document, YamlRef};

/// The built-in resources that an import reads. A macro, because `concat!` accepts only literals.
macro_rules! built_in_resources {
    () => {
        "nodes,namespaces,deployments,statefulsets,daemonsets,replicasets,replicationcontrollers,jobs,cronjobs,pods,\
         poddisruptionbudgets,horizontalpodautoscalers,services,ingresses,ingressclasses,configmaps,limitranges,\
         resourcequotas,persistentvolumeclaims,persistentvolumes,storageclasses,priorityclasses,\
         validatingwebhookconfigurations,mutatingwebhookconfigurations,apiservices,endpointslices,events"
    };
}

/// The command that exports every built-in kind that an import reads from a live cluster. It cannot name custom
/// resources, because kubectl fails on a resource that the cluster does not serve.
pub(crate) const EXPORT_COMMAND: &str = concat!("kubectl get ", built_in_resources!(), " -A -o yaml");

/// Built-in API groups that serve the same objects as another API group.
const DUPLICATE_API_GROUPS: [&str; 2] = ["events.k8s.io", "extensions"];

/// Custom resources whose lower-case kind or group contains one of these words may hold credentials, and are not
/// fetched.
const SECRET_KIND_KEYWORDS: [&str; 6] = ["secret", "credential", "password", "token", "oauth", "kubeconfig"];

/// Kind name suffixes of custom resources that hold keys or node bootstrap data, and are therefore not fetched.
const SECRET_KIND_SUFFIXES: [&str; 6] =
    ["Key", "KeyPair", "KubeadmConfig", "KubeadmConfigTemplate", "MachineConfig", "ControllerConfig"];

/// Kind name suffixes of custom resources that are too numerous to fetch: one object per pod, image, scan or job run.
const HIGH_VOLUME_CRD_KIND_SUFFIXES: [&str; 8] =
    ["Report", "Metrics", "Event", "Run", "Workflow", "CiliumEndpoint", "CiliumEndpointSlice", "CiliumIdentity"];

/// API groups that are never listed, nor are their subgroups: they hold only login state (Dex), metrics, scan results
/// or catalogs.
const SKIPPED_API_GROUPS: [&str; 6] = [
    "dex.coreos.com",
    "metrics.k8s.io",
    "softwarecomposition.kubescape.io",
    "packages.operators.coreos.com",
    "image.openshift.io",
    "template.openshift.io",
];

/// A resource that the cluster can list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ApiResource {
    /// The API group. Empty for the core group.
    pub(super) group: String,
    /// The plural that RBAC rules use, such as `deployments`.
    pub(super) name: String,
    pub(super) kind: String,
}

impl ApiResource {
    /// Parses an output line of `kubectl api-resources`: NAME, optional SHORTNAMES, APIVERSION, NAMESPACED and KIND.
    fn parse_api_resources_row(row: &str) -> Option<ApiResource> {
        let columns = row.split_whitespace().collect_vec();
        let [name, .., api_version, "true" | "false", kind] = columns[..] else { return None };
        let group = api_version.rsplit_once('/').map_or("", |(group, _)| group);
        Some(ApiResource { group: group.to_owned(), name: name.to_owned(), kind: kind.to_owned() })
    }

    pub(super) fn is_built_in(&self) -> bool {
        !self.group.contains('.') || BUILT_IN_API_GROUPS.contains(&self.group.as_str())
    }

    /// The name that identifies the resource to kubectl, such as `deployments.apps`.
    pub(super) fn qualified_name(&self) -> String {
        if self.group.is_empty() { self.name.clone() } else { format!("{}.{}", self.name, self.group) }
    }

    /// The kind, as `Kind.group` if it is a custom resource, because many API groups define a kind such as `Cluster`.
    pub(super) fn qualified_kind(&self) -> String {
        if self.is_built_in() { self.kind.clone() } else { format!("{}.{}", self.kind, self.group) }
    }

    pub(super) fn classify_kind(&self) -> Kind {
        Kind::classify(&self.group, &self.kind)
    }

    fn should_list(&self) -> bool {
        if self.is_built_in() {
            let is_read = built_in_resources!().split(',').any(|name| name == self.name);
            return is_read && !DUPLICATE_API_GROUPS.contains(&self.group.as_str());
        }
        // Do not list Argo CD and Flux resources: the objects that they deploy are listed anyway, and their Helm values
        // may be secret.
        if self.classify_kind() == Kind::ManifestGenerator {
            return false;
        }
        // A policy's results for pods are in the namespaced reports.
        if POLICY_REPORT_GROUPS.contains(&self.group.as_str()) {
            return !self.kind.starts_with("Cluster");
        }
        let name = self.qualified_kind().to_lowercase();
        let mut suffixes = SECRET_KIND_SUFFIXES.iter().chain(&HIGH_VOLUME_CRD_KIND_SUFFIXES);
        !(SECRET_KIND_KEYWORDS.iter().any(|word| name.contains(word))
            || suffixes.any(|ending| self.kind.ends_with(ending))
            || is_skipped_api_group(&self.group))
    }
}

fn is_skipped_api_group(group: &str) -> bool {
    let prefix = |skipped: &&str| group.strip_suffix(*skipped);
    SKIPPED_API_GROUPS.iter().filter_map(prefix).any(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

pub(super) fn kubectl_get_argument(resources: &[&ApiResource]) -> String {
    resources.iter().map(|resource| resource.qualified_name()).collect_vec().join(",")
}

#[derive(Debug)]
pub(super) struct DiscoveredResources {
    served: VecSet<ApiResource>,
    /// The API groups whose aggregated API server did not answer discovery, except groups that the import never reads.
    pub(super) unavailable_groups: VecSet<String>,
}

impl DiscoveredResources {
    /// Adds the groups whose APIService is down. With aggregated discovery, kubectl omits them without an error.
    /// Source: client-go `discovery/aggregated_discovery.go`.
    pub(super) fn add_unavailable_groups(&mut self, documents: &[Document]) {
        let is_down = |condition: YamlRef<'_>| {
            condition.text_at("type") == Some("Available") && condition.text_at("status") == Some("False")
        };
        let objects = FlattenedObjects::from_documents(documents).objects;
        let services = objects.iter().filter(|object| object.kind == Kind::ApiService);
        let down = services.filter(|service| service.yaml.items_at("status.conditions").any(is_down));
        let groups = down.filter_map(|service| service.yaml.text_at("spec.group"));
        let is_listed = |group: &str| self.served.iter().any(|resource| resource.group == group);
        let missing = groups.filter(|group| !is_skipped_api_group(group) && !is_listed(group)).collect_vec();
        self.unavailable_groups.extend(missing.into_iter().map(str::to_owned));
    }

    /// Parses the output of `kubectl api-resources`. `None` if a line is malformed or pods are not listed.
    pub(super) fn parse_api_resources_output<'a>(
        rows: &str,
        unavailable_groups: impl Iterator<Item = &'a str>,
    ) -> Option<DiscoveredResources> {
        let served: VecSet<ApiResource> =
            rows.lines().map(ApiResource::parse_api_resources_row).collect::<Option<_>>()?;
        let unavailable_groups = unavailable_groups.filter(|group| !is_skipped_api_group(group)).map(str::to_owned);
        let has_pods = served.iter().any(|resource| resource.qualified_name() == "pods");
        has_pods.then(|| DiscoveredResources { served, unavailable_groups: unavailable_groups.collect_set() })
    }

    /// The resources to list, ordered by group and name.
    pub(super) fn resources_to_list(&self) -> impl Iterator<Item = &ApiResource> {
        self.served.iter().filter(|resource| resource.should_list())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `kubectl api-resources --verbs=list --no-headers` on a Kubernetes 1.34 control plane.
    const BUILT_IN_API_RESOURCES: &str = include_str!("../../../../tests/command/stand_in/api-resources.txt");

    fn parse_built_in_and_extra_resources(rows: &str) -> DiscoveredResources {
        DiscoveredResources::parse_api_resources_output(&format!("{BUILT_IN_API_RESOURCES}{rows}"), std::iter::empty())
            .unwrap()
    }

    #[test]
    fn every_built_in_kind_that_the_import_reads_is_listed_once() {
        let all = parse_built_in_and_extra_resources("");
        assert!(all.served.len() > 50 && all.served.iter().all(ApiResource::is_built_in));
        let gathered: Vec<&str> = EXPORT_COMMAND.split(' ').nth(2).unwrap().split(',').collect();
        for resource in
            all.served.iter().filter(|resource| !matches!(resource.classify_kind(), Kind::Irrelevant | Kind::Other))
        {
            assert!(gathered.contains(&resource.name.as_str()), "add {} to built_in_resources!", resource.name);
        }
        let mut listed: Vec<&str> = all.resources_to_list().map(|resource| resource.name.as_str()).collect();
        listed.sort_by_key(|name| gathered.iter().position(|gathered| gathered == name));
        assert_eq!(listed, gathered, "--context and --print-command list the same resources");
        assert!(!gathered.contains(&"secrets"));
    }

    #[test]
    fn custom_resources_are_listed_unless_they_hold_secrets_or_reports() {
        for (api_version, kind, is_listed) in [
            ("gateway.networking.k8s.io/v1", "HTTPRoute", true),
            ("networking.istio.io/v1", "VirtualService", true),
            ("karpenter.sh/v1", "NodePool", true),
            ("argoproj.io/v1alpha1", "Rollout", true),
            ("keda.sh/v1alpha1", "ScaledObject", true),
            ("postgresql.cnpg.io/v1", "Cluster", true),
            ("k8s.keycloak.org/v2alpha1", "Keycloak", true),
            ("operator.victoriametrics.k8s.io/v1", "VMCluster", true),
            ("wgpolicyk8s.io/v1alpha2", "PolicyReport", true),
            ("bitnami.com/v1alpha1", "SealedSecret", false),
            ("generators.external-secrets.io/v1alpha1", "Fake", false),
            ("management.cattle.io/v3", "Token", false),
            ("iam.aws.upbound.io/v1beta1", "AccessKey", false),
            ("aquasecurity.github.io/v1alpha1", "VulnerabilityReport", false),
            ("custom.metrics.k8s.io/v1beta2", "MetricValueList", false),
            ("argoproj.io/v1alpha1", "Application", false),
        ] {
            let all = parse_built_in_and_extra_resources(&format!("things  th,ts  {api_version}  true  {kind}\n"));
            assert_eq!(all.resources_to_list().any(|resource| resource.name == "things"), is_listed, "{kind}");
        }
    }

    #[test]
    fn output_that_is_not_a_complete_table_is_rejected() {
        for rows in ["", "nodes no v1 false Node\n", "pods po v1 true Pod\nnodes no v1 fal"] {
            assert!(DiscoveredResources::parse_api_resources_output(rows, std::iter::empty()).is_none(), "{rows}");
        }
    }
}
