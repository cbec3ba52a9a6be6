//! Which workloads get simulated clients.
//!
//! Every workload behind a Service gets clients, unless its role shows that no request to it can be lost. An exempt
//! workload must still be available after the upgrade, and webhooks are called by the simulated API server.

use super::services::{Purpose, Service};
use super::{App, Shape, budgets, image_name, live};
use crate::import::node::At;

/// Images of control planes whose proxies and agents keep working on their last configuration.
const CONTROL_PLANE_IMAGES: [&str; 6] =
    ["istio/pilot", "istio-release/pilot", "envoyproxy/gateway", "/contour", "calico/typha", "linkerd/controller"];
/// Labels with which distributions mark the add-ons that they manage.
const ADD_ON_LABELS: [&str; 4] = [
    "addonmanager.kubernetes.io/mode",
    "kubernetes.io/cluster-service",
    "eks.amazonaws.com/component",
    "kubernetes.azure.com/managedby",
];

/// Why a Service gives a workload no simulated clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exemption {
    NotRunning,
    Webhook,
    AggregatedApi,
    Monitoring,
    ControlPlane,
    NodeAgent,
    AddOn,
    ReplicatedStore,
}

impl Exemption {
    pub(super) const fn reason(self) -> &'static str {
        match self {
            Exemption::NotRunning => "the workload has no Ready pod before the upgrade",
            Exemption::Webhook => "only the API server calls this webhook",
            Exemption::AggregatedApi => "only the API server calls this aggregated API",
            Exemption::Monitoring => "its Service has only metrics and health ports",
            Exemption::ControlPlane => "the proxies and agents that it configures keep working without it",
            Exemption::NodeAgent => "this DaemonSet serves only its own node",
            Exemption::AddOn => "this cluster add-on does not serve application requests",
            Exemption::ReplicatedStore => {
                "clients of a headless StatefulSet fail over, and its PodDisruptionBudget keeps a pod Ready"
            }
        }
    }

    /// Whether the exemption also applies to workloads that are configured with the Service's address.
    pub(super) const fn excludes_known_callers(self) -> bool {
        !matches!(self, Exemption::AddOn | Exemption::ReplicatedStore)
    }
}

/// Why `service` gives `app` no clients, if there is a reason.
pub(super) fn exemption(app: &App<'_>, service: &Service<'_>) -> Option<Exemption> {
    let by_purpose = match service.purpose {
        Purpose::Clients => None,
        Purpose::Webhook => Some(Exemption::Webhook),
        Purpose::AggregatedApi => Some(Exemption::AggregatedApi),
        Purpose::Monitoring => Some(Exemption::Monitoring),
    };
    if !live::has_ready_pod(app) {
        Some(Exemption::NotRunning)
    } else if by_purpose.is_some() {
        by_purpose
    } else if is_control_plane(app) {
        Some(Exemption::ControlPlane)
    } else if service.kind() == "LoadBalancer" {
        None
    } else if is_node_agent(app, service) {
        Some(Exemption::NodeAgent)
    } else if is_add_on(app) {
        Some(Exemption::AddOn)
    } else {
        let is_store = app.shape == Shape::StatefulSet && service.is_headless();
        (is_store && budgets::keeps_a_pod(app)).then_some(Exemption::ReplicatedStore)
    }
}

/// Whether the workload only configures proxies or agents, so that no request passes through it.
pub(super) fn is_control_plane(app: &App<'_>) -> bool {
    let is_known = |container: At<'_>| {
        let image = container.text_at("image").unwrap_or_default();
        CONTROL_PLANE_IMAGES.iter().any(|name| image.contains(&format!("{name}:")) || image.ends_with(name))
    };
    // The pods of Contour's and Envoy Gateway's proxies have a helper container with the control plane's image.
    app.containers().any(is_known) && !app.containers().any(|container| image_name(container) == "envoy")
}

/// Whether the workload is a DaemonSet that serves only its own node. A drain evicts its clients before it stops.
fn is_node_agent(app: &App<'_>, service: &Service<'_>) -> bool {
    let is_local = service.object.at.text_at("spec.internalTrafficPolicy") == Some("Local");
    let uses_host = app.pod.is_set("hostNetwork")
        || app.pod.is_set("hostPID")
        || app.pod.list("volumes").any(|volume| volume.key("hostPath").is_some());
    app.shape == Shape::DaemonSet && (is_local || service.kind() == "ClusterIP" && (uses_host || service.is_headless()))
}

/// Whether the workload is a managed or critical add-on in `kube-system`. CoreDNS is excluded, because every
/// application depends on it.
pub(super) fn is_add_on(app: &App<'_>) -> bool {
    let is_managed = app.object.labels().iter().chain(&app.labels).any(|(key, _)| ADD_ON_LABELS.contains(key));
    let is_critical = app.pod.text_at("priorityClassName").is_some_and(|class| class.starts_with("system-"));
    let is_coredns = app.containers().any(|container| image_name(container).contains("coredns"));
    app.object.namespace == "kube-system" && (is_managed || is_critical) && !is_coredns
}
