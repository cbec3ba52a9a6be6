//! Decides which workloads get no simulated clients.
//!
//! Every workload behind a Service gets clients, unless no request to it can be lost, as with a metrics exporter. An
//! exempt workload must still be available after the upgrade, and webhooks are called by the simulated API server.

use super::services::{PortPurpose, Service};
use crate::import::apps::scheduling::live;
use crate::import::apps::{App, WorkloadKind, image_name, pdbs, queue_workers};
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::profiles::recognized::Trait;

/// Labels with which distributions mark the add-ons that they manage.
const MANAGED_ADD_ON_LABELS: [&str; 4] = [
    "addonmanager.kubernetes.io/mode",
    "kubernetes.io/cluster-service",
    "eks.amazonaws.com/component",
    "kubernetes.azure.com/managedby",
];

/// How the names of operators and of their images end.
const OPERATOR_SUFFIXES: [&str; 2] = ["-operator", "controller-manager"];
/// The images of proxies that can have a container of their control plane in the same pod.
const DATA_PLANE_IMAGES: [&str; 3] = ["envoy", "kong", "kong-gateway"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoClientsReason {
    NotRunning,
    Webhook,
    AggregatedApi,
    Monitoring,
    ControlPlane,
    Reconciler,
    Operator,
    NodeAgent,
    AddOn,
    ReplicatedStore,
    QueueWorker,
}

impl NoClientsReason {
    pub(crate) const fn explanation(self) -> &'static str {
        match self {
            NoClientsReason::NotRunning => "the workload has no Ready pod before the upgrade",
            NoClientsReason::Webhook => "only the API server calls this webhook",
            NoClientsReason::AggregatedApi => "only the API server calls this aggregated API",
            NoClientsReason::Monitoring => "its Service has only metrics and health ports",
            NoClientsReason::ControlPlane => "the proxies and agents that it configures keep working without it",
            NoClientsReason::Reconciler => "applications keep running while this controller restarts",
            NoClientsReason::Operator => "no route or caller in the input leads to this operator",
            NoClientsReason::NodeAgent => "this DaemonSet serves only its own node",
            NoClientsReason::AddOn => "this cluster add-on does not serve application requests",
            NoClientsReason::QueueWorker => "this queue worker declares and probes no port",
            NoClientsReason::ReplicatedStore => {
                "clients of a headless StatefulSet fail over, and its PodDisruptionBudget keeps a pod Ready"
            }
        }
    }

    /// Whether other workloads' calls to `service` are not simulated either. Unless the Service is local, a call can
    /// reach the agent of any node.
    pub(crate) fn skips_calls(self, service: &Service<'_>) -> bool {
        use NoClientsReason::{AddOn, NodeAgent, Operator, QueueWorker, ReplicatedStore};
        !matches!(self, AddOn | Operator | ReplicatedStore | QueueWorker) && (self != NodeAgent || is_local(service))
    }
}

pub(crate) fn no_clients_reason(app: &App<'_>, service: &Service<'_>) -> Option<NoClientsReason> {
    let by_purpose = match service.purpose {
        PortPurpose::Clients => None,
        PortPurpose::Webhook => Some(NoClientsReason::Webhook),
        PortPurpose::AggregatedApi => Some(NoClientsReason::AggregatedApi),
        PortPurpose::Monitoring => Some(NoClientsReason::Monitoring),
    };
    if !live::has_ready_pod(app) {
        Some(NoClientsReason::NotRunning)
    } else if by_purpose.is_some() {
        by_purpose
    } else if is_proxy_control_plane(app) {
        Some(NoClientsReason::ControlPlane)
    } else if service.service_type() == "LoadBalancer" {
        None
    } else if service.service_type() == "ClusterIP" && has_trait(app, Trait::Reconciler) {
        Some(NoClientsReason::Reconciler)
    } else if service.service_type() == "ClusterIP" && is_operator(app) {
        Some(NoClientsReason::Operator)
    } else if is_node_agent(app, service) {
        Some(NoClientsReason::NodeAgent)
    } else if service.service_type() == "ClusterIP" && queue_workers::command(app).is_some() && !may_listen(app) {
        Some(NoClientsReason::QueueWorker)
    } else if is_system_add_on(app) {
        Some(NoClientsReason::AddOn)
    } else {
        let is_store = app.workload_kind == WorkloadKind::StatefulSet && service.is_headless();
        (is_store && pdbs::pdb_keeps_a_pod_ready(app)).then_some(NoClientsReason::ReplicatedStore)
    }
}

/// The gap for a Service that selects a server and also a queue worker, whose pods refuse their share of requests.
pub(super) fn idle_endpoints_gap(service: &Service<'_>, apps: &[App<'_>]) -> Option<UnsimulatedInput> {
    let mut selected = service.apps.iter().map(|index| &apps[*index]);
    let reason = |app: &App<'_>| no_clients_reason(app, service);
    let worker = selected.clone().find(|app| reason(app) == Some(NoClientsReason::QueueWorker))?;
    selected.find(|app| reason(app).is_none())?;
    let (name, worker) = (service.object.display_name(), worker.object.display_name());
    let message = format!("{name} also selects {worker}, a queue worker; requests that it refuses are not simulated");
    let fix = "narrow the Service's selector, or use a named targetPort that only the server declares";
    Some(UnsimulatedInput::for_unsupported_field("selector", &service.object, message, fix))
}

/// Whether the workload only configures proxies or agents, so that no request passes through it.
pub(crate) fn is_proxy_control_plane(app: &App<'_>) -> bool {
    let has_proxy = app.containers().any(|container| DATA_PLANE_IMAGES.contains(&image_name(container)));
    has_trait(app, Trait::ProxyControlPlane) && !has_proxy
}

/// Whether the workload has the name of an operator, and the credentials without which it could not be one.
fn is_operator(app: &App<'_>) -> bool {
    let mut names = app.containers().take(1).map(image_name).chain([app.object.name]);
    let account = app.pod_spec.text_at("serviceAccountName").or(app.pod_spec.text_at("serviceAccount"));
    app.workload_kind == WorkloadKind::Deployment
        && account.is_some_and(|account| account != "default")
        && names.any(|name| OPERATOR_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)))
}

fn has_trait(app: &App<'_>, wanted: Trait) -> bool {
    app.containers().filter_map(|container| container.text_at("image")).any(|image| wanted.has_image(image))
}

/// Whether a container declares a port, or has a probe that connects to one.
fn may_listen(app: &App<'_>) -> bool {
    app.containers().any(|container| {
        let mut probes = ["startupProbe", "readinessProbe", "livenessProbe"].into_iter().map(|it| container.field(it));
        container.items_at("ports").next().is_some() || probes.any(|it| it.is_some_and(|it| it.field("exec").is_none()))
    })
}

fn is_local(service: &Service<'_>) -> bool {
    service.object.yaml.text_at("spec.internalTrafficPolicy") == Some("Local")
}

/// Whether the workload is a DaemonSet that serves only the pods on its own node. A drain evicts those pods before the
/// DaemonSet's pod stops.
fn is_node_agent(app: &App<'_>, service: &Service<'_>) -> bool {
    let uses_host = app.pod_spec.is_true_at("hostNetwork")
        || app.pod_spec.is_true_at("hostPID")
        || app.pod_spec.items_at("volumes").any(|volume| volume.field("hostPath").is_some());
    app.workload_kind == WorkloadKind::DaemonSet
        && (is_local(service) || service.service_type() == "ClusterIP" && (uses_host || service.is_headless()))
}

/// Whether the workload is a managed or critical add-on in `kube-system`. CoreDNS is excluded, because every
/// application depends on it.
pub(crate) fn is_system_add_on(app: &App<'_>) -> bool {
    let is_managed = app.object.labels().iter().chain(&app.labels).any(|(key, _)| MANAGED_ADD_ON_LABELS.contains(key));
    let is_critical = app.pod_spec.text_at("priorityClassName").is_some_and(|class| class.starts_with("system-"));
    let is_coredns = app.containers().any(|container| image_name(container).contains("coredns"));
    app.object.namespace == "kube-system" && (is_managed || is_critical) && !is_coredns
}
