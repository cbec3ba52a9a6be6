//! Classifies Kubernetes kinds by the role that they play in an import.

use super::unmodelled;
use crate::import::syntax::unrendered::deploys_objects;

/// The API group of the documents that stand for Terraform resources. Their `kind` is the resource type.
pub(crate) const TERRAFORM_PSEUDO_API_GROUP: &str = "terraform-show";

/// The API groups of the reports in which policy engines list what violates their policies.
pub(crate) const POLICY_REPORT_GROUPS: [&str; 2] = ["wgpolicyk8s.io", "openreports.io"];

pub(crate) const TARGET_GROUP_BINDING: &str = "TargetGroupBinding";
pub(crate) const INGRESS_ROUTE: &str = "IngressRoute";

pub(crate) const EKS_CLUSTER_TF_TYPE: &str = "aws_eks_cluster";
pub(crate) const EKS_NODE_GROUP_TF_TYPE: &str = "aws_eks_node_group";
pub(crate) const EKS_ADDON_TF_TYPE: &str = "aws_eks_addon";
pub(crate) const HELM_RELEASE_TF_TYPE: &str = "helm_release";
pub(crate) const GKE_CLUSTER_TF_TYPE: &str = "google_container_cluster";
pub(crate) const GKE_NODE_POOL_TF_TYPE: &str = "google_container_node_pool";
pub(crate) const AKS_CLUSTER_TF_TYPE: &str = "azurerm_kubernetes_cluster";
pub(crate) const AKS_NODE_POOL_TF_TYPE: &str = "azurerm_kubernetes_cluster_node_pool";

/// The built-in API groups whose names contain a dot, and which would otherwise be mistaken for custom resource groups.
/// Source: `kubectl api-resources` on Kubernetes 1.34, and its alpha groups.
pub(crate) const BUILT_IN_API_GROUPS: [&str; 17] = [
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "certificates.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "internal.apiserver.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "rbac.authorization.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
];

/// The category of a Kubernetes object, which determines how the import reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// Deployment, Argo Rollout or OpenShift DeploymentConfig.
    Deployment,
    ReplicaSet,
    StatefulSet,
    DaemonSet,
    Job,
    CronJob,
    Pod,
    Pdb,
    Service,
    Ingress,
    /// A Gateway API route, an Istio VirtualService, a Traefik IngressRoute or an AWS TargetGroupBinding.
    Route,
    /// A class, gateway or policy that determines how requests from outside reach a Service.
    RoutingConfig,
    Hpa,
    ScaledObject,
    WebhookConfig,
    ApiService,
    PriorityClass,
    Node,
    Pvc,
    PersistentVolume,
    StorageClass,
    Namespace,
    LimitRange,
    Quota,
    ConfigMap,
    KopsCluster,
    KopsInstanceGroup,
    CapiCluster,
    CapiControlPlane,
    CapiMachineGroup,
    /// A Cluster API object that others refer to: a ClusterClass, a template, or the description of a network.
    MachineTemplate,
    MachineHealthCheck,
    Eksctl,
    /// A cluster in the output of `terraform show -json`.
    TerraformCluster,
    /// A node pool in the output of `terraform show -json`.
    TerraformPool,
    KarpenterNodePool,
    Kubeadm,
    LocalKindConfig,
    /// A Plan of the system-upgrade-controller.
    UpgradePlan,
    MachineConfigPool,
    /// A kind that is known not to affect upgrades.
    Irrelevant,
    /// A resource from which a tool generates other objects, such as a Flux HelmRelease.
    ManifestGenerator,
    /// A custom resource that is described by a product profile.
    KnownCustomResource,
    /// An unrecognized kind, which is unsupported. An operator may run pods for it.
    Other,
}

impl Kind {
    /// Classifies an object by API group and kind. The group is needed because many projects define a `Cluster`.
    pub(crate) fn classify(group: &str, kind: &str) -> Kind {
        match (group, kind) {
            ("apps" | "extensions", "Deployment") | ("argoproj.io", "Rollout") => Kind::Deployment,
            ("apps.openshift.io" | "", "DeploymentConfig") => Kind::Deployment,
            ("apps" | "extensions", "ReplicaSet") | ("", "ReplicationController") => Kind::ReplicaSet,
            ("apps", "StatefulSet") => Kind::StatefulSet,
            ("apps" | "extensions", "DaemonSet") => Kind::DaemonSet,
            ("batch", "Job") => Kind::Job,
            ("batch", "CronJob") => Kind::CronJob,
            ("", "ResourceQuota") => Kind::Quota,
            ("", "Pod") => Kind::Pod,
            ("policy", "PodDisruptionBudget") => Kind::Pdb,
            ("", "Service") => Kind::Service,
            ("networking.k8s.io" | "extensions", "Ingress") | ("route.openshift.io", "Route") => Kind::Ingress,
            ("gateway.networking.k8s.io", "HTTPRoute" | "GRPCRoute" | "TCPRoute" | "TLSRoute")
            | ("elbv2.k8s.aws" | "eks.amazonaws.com", TARGET_GROUP_BINDING)
            | ("traefik.io" | "traefik.containo.us", INGRESS_ROUTE)
            | ("networking.istio.io", "VirtualService") => Kind::Route,
            ("networking.k8s.io", "IngressClass")
            | ("gateway.networking.k8s.io", "Gateway" | "GatewayClass" | "ListenerSet")
            | ("gateway.networking.x-k8s.io", "XListenerSet")
            | ("networking.istio.io", "Gateway")
            | ("gateway.envoyproxy.io", "EnvoyProxy")
            | ("gateway.nginx.org", "NginxProxy")
            | ("metallb.io", "L2Advertisement")
            | ("cilium.io", "CiliumL2AnnouncementPolicy" | "CiliumGatewayClassConfig")
            | ("elbv2.k8s.aws" | "eks.amazonaws.com", "IngressClassParams")
            | ("gateway.k8s.aws", "TargetGroupConfiguration")
            | ("cloud.google.com", "BackendConfig")
            | ("networking.gke.io", "GCPBackendPolicy" | "HealthCheckPolicy") => Kind::RoutingConfig,
            ("autoscaling", "HorizontalPodAutoscaler") => Kind::Hpa,
            ("keda.sh", "ScaledObject") => Kind::ScaledObject,
            ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration") => {
                Kind::WebhookConfig
            }
            ("apiregistration.k8s.io", "APIService") => Kind::ApiService,
            ("scheduling.k8s.io", "PriorityClass") => Kind::PriorityClass,
            ("", "Node") => Kind::Node,
            ("", "PersistentVolumeClaim") => Kind::Pvc,
            ("", "PersistentVolume") => Kind::PersistentVolume,
            ("storage.k8s.io", "StorageClass") => Kind::StorageClass,
            ("", "Namespace") => Kind::Namespace,
            ("", "LimitRange") => Kind::LimitRange,
            ("", "ConfigMap") => Kind::ConfigMap,
            _ => Kind::classify_infrastructure(group, kind),
        }
    }

    /// The second half of [`Kind::classify`]: recognizes cluster and node group definitions, and all remaining kinds.
    fn classify_infrastructure(api_group: &str, kind: &str) -> Kind {
        match (api_group, kind) {
            ("kops.k8s.io" | "kops", "Cluster") => Kind::KopsCluster,
            ("kops.k8s.io" | "kops", "InstanceGroup") => Kind::KopsInstanceGroup,
            ("cluster.x-k8s.io", "Cluster") => Kind::CapiCluster,
            ("controlplane.cluster.x-k8s.io", _) if kind.ends_with("ControlPlane") => Kind::CapiControlPlane,
            ("controlplane.cluster.x-k8s.io", _) if kind.ends_with("ControlPlaneTemplate") => Kind::MachineTemplate,
            ("cluster.x-k8s.io", "ClusterClass") => Kind::MachineTemplate,
            ("cluster.x-k8s.io", "MachineDeployment" | "MachinePool") => Kind::CapiMachineGroup,
            ("cluster.x-k8s.io", "MachineHealthCheck") => Kind::MachineHealthCheck,
            ("infrastructure.cluster.x-k8s.io", _) if kind.ends_with("Template") || kind.ends_with("Pool") => {
                Kind::MachineTemplate
            }
            ("infrastructure.cluster.x-k8s.io", "AzureManagedControlPlane") | ("bootstrap.cluster.x-k8s.io", _) => {
                Kind::MachineTemplate
            }
            ("eksctl.io", "ClusterConfig") => Kind::Eksctl,
            (TERRAFORM_PSEUDO_API_GROUP, EKS_CLUSTER_TF_TYPE | GKE_CLUSTER_TF_TYPE | AKS_CLUSTER_TF_TYPE) => {
                Kind::TerraformCluster
            }
            (TERRAFORM_PSEUDO_API_GROUP, EKS_NODE_GROUP_TF_TYPE | GKE_NODE_POOL_TF_TYPE | AKS_NODE_POOL_TF_TYPE) => {
                Kind::TerraformPool
            }
            ("karpenter.sh", "NodePool" | "Provisioner") => Kind::KarpenterNodePool,
            ("kubeadm.k8s.io", "ClusterConfiguration" | "MasterConfiguration" | "InitConfiguration") => Kind::Kubeadm,
            ("helm.toolkit.fluxcd.io", "HelmRelease")
            | ("kustomize.toolkit.fluxcd.io", "Kustomization")
            | ("argoproj.io", "Application" | "ApplicationSet") => Kind::ManifestGenerator,
            _ if deploys_objects(api_group, kind) => Kind::ManifestGenerator,
            ("upgrade.cattle.io", "Plan") => Kind::UpgradePlan,
            ("machineconfiguration.openshift.io", "MachineConfigPool") => Kind::MachineConfigPool,
            ("kind.x-k8s.io", "Cluster") => Kind::LocalKindConfig,
            _ if unmodelled::is_irrelevant_kind(api_group, kind) => Kind::Irrelevant,
            _ => Kind::Other,
        }
    }

    /// Whether objects of this kind define pods or nodes, so that one such object is enough to build a scenario.
    pub(crate) const fn defines_pods_or_nodes(self) -> bool {
        match self {
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::Job
            | Kind::Pod
            | Kind::Node
            | Kind::KopsCluster
            | Kind::KopsInstanceGroup
            | Kind::CapiCluster
            | Kind::CapiControlPlane
            | Kind::CapiMachineGroup
            | Kind::Eksctl
            | Kind::TerraformCluster
            | Kind::TerraformPool
            | Kind::KarpenterNodePool
            | Kind::Kubeadm
            | Kind::LocalKindConfig => true,
            Kind::Pdb
            | Kind::Service
            | Kind::Ingress
            | Kind::Route
            | Kind::RoutingConfig
            | Kind::Hpa
            | Kind::ScaledObject
            | Kind::WebhookConfig
            | Kind::ApiService
            | Kind::PriorityClass
            | Kind::Pvc
            | Kind::PersistentVolume
            | Kind::StorageClass
            | Kind::Namespace
            | Kind::LimitRange
            | Kind::CronJob
            | Kind::Quota
            | Kind::ConfigMap
            | Kind::MachineTemplate
            | Kind::MachineHealthCheck
            | Kind::UpgradePlan
            | Kind::MachineConfigPool
            | Kind::Irrelevant
            | Kind::ManifestGenerator
            | Kind::KnownCustomResource
            | Kind::Other => false,
        }
    }

    /// Whether objects of this kind describe nodes, the control plane or their upgrade.
    pub(crate) const fn describes_cluster(self) -> bool {
        use Kind::{DaemonSet, Deployment, Job, MachineHealthCheck, MachineTemplate, Pod, ReplicaSet, StatefulSet};
        let defines_pods = matches!(self, Deployment | ReplicaSet | StatefulSet | DaemonSet | Job | Pod);
        let configures =
            matches!(self, MachineTemplate | MachineHealthCheck | Kind::UpgradePlan | Kind::MachineConfigPool);
        self.defines_pods_or_nodes() && !defines_pods || configures
    }

    /// Describes how the import treats this kind, for the summary.
    pub(crate) fn describe_how_imported(self) -> &'static str {
        match self {
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::Pod
            | Kind::Pdb
            | Kind::Service
            | Kind::Ingress
            | Kind::Route
            | Kind::RoutingConfig
            | Kind::Hpa
            | Kind::ScaledObject
            | Kind::WebhookConfig
            | Kind::ApiService
            | Kind::PriorityClass
            | Kind::Node
            | Kind::Pvc
            | Kind::PersistentVolume
            | Kind::StorageClass
            | Kind::Namespace
            | Kind::LimitRange
            | Kind::ConfigMap
            | Kind::KopsCluster
            | Kind::KopsInstanceGroup
            | Kind::CapiCluster
            | Kind::CapiControlPlane
            | Kind::CapiMachineGroup
            | Kind::MachineTemplate
            | Kind::MachineHealthCheck
            | Kind::Eksctl
            | Kind::TerraformCluster
            | Kind::TerraformPool
            | Kind::KarpenterNodePool
            | Kind::Kubeadm
            | Kind::UpgradePlan
            | Kind::MachineConfigPool
            | Kind::LocalKindConfig => "read",
            Kind::Job => "read only if it has active pods",
            Kind::CronJob => "read as one Job if it has a task_time; schedules are not simulated",
            Kind::Quota => "limits on pods, CPU and memory of a namespace",
            Kind::Irrelevant => "skipped: does not affect an upgrade",
            Kind::ManifestGenerator => "followed with --render, or else a gap",
            Kind::KnownCustomResource => "read by a product profile",
            Kind::Other => "not simulated: unknown kind",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_kind_name_is_classified_by_its_api_group() {
        let cluster = |group: &str| Kind::classify(group, "Cluster");
        assert_eq!(cluster("kops.k8s.io"), Kind::KopsCluster);
        assert_eq!(cluster("cluster.x-k8s.io"), Kind::CapiCluster);
        assert_eq!(cluster("postgresql.cnpg.io"), Kind::Other);
        assert_eq!(Kind::classify("rbac.authorization.k8s.io", "ClusterRole"), Kind::Irrelevant);
        assert_eq!(Kind::classify("node.k8s.io", "RuntimeClass"), Kind::Other);
        assert_eq!(Kind::classify("apps", "PodDisruptionBudget"), Kind::Other);
        assert_eq!(Kind::classify("extensions", "Deployment"), Kind::Deployment);
    }
}
