//! Imports the sidecar proxy of a service mesh. All requests pass through the proxy, so they fail once either the proxy
//! or the application stops.

use super::hooks::analyze_pre_stop_hook;
use crate::base::Version;
use crate::config::quantity::span;
use crate::import::apps::{App, ISTIO_PROXY_CONTAINER, LINKERD_PROXY_CONTAINER, WorkloadKind, is_mesh_proxy};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{Origin, toml_seconds};
use crate::import::syntax::yaml::parse_documents;

/// The pod annotation that overrides Istio's proxy configuration.
pub(crate) const ISTIO_PROXY_CONFIG_ANNOTATION: &str = "proxy.istio.io/config";

struct ServiceMeshSidecarSpec {
    container_name: &'static str,
    /// The annotations and labels that enable injection, in order of precedence: the pod's, then the namespace's.
    injection_markers: &'static [&'static str],
    native_sidecar_annotations: &'static [&'static str],
    /// The first Kubernetes minor version on which the proxy is a native sidecar by default.
    native_since_k8s_minor: Option<u16>,
    /// How long the proxy keeps accepting connections after SIGTERM, in seconds.
    accept_seconds_after_sigterm: u64,
    /// The annotation that makes the proxy wait in a preStop hook for a number of seconds.
    exit_delay_annotation: Option<&'static str>,
}

const KNOWN_SERVICE_MESHES: [ServiceMeshSidecarSpec; 2] = [
    // Istio. Sources: istio `pkg/envoy/agent.go` terminate (terminationDrainDuration, 5 s); upgrade notes of Istio
    // 1.27.
    ServiceMeshSidecarSpec {
        container_name: ISTIO_PROXY_CONTAINER,
        injection_markers: &["sidecar.istio.io/inject", "istio-injection", "istio.io/rev"],
        native_sidecar_annotations: &["sidecar.istio.io/nativeSidecar"],
        native_since_k8s_minor: Some(33),
        accept_seconds_after_sigterm: 5,
        exit_delay_annotation: None,
    },
    // Linkerd's sidecar proxy. Source: linkerd.io, proxy configuration reference.
    ServiceMeshSidecarSpec {
        container_name: LINKERD_PROXY_CONTAINER,
        injection_markers: &["linkerd.io/inject"],
        native_sidecar_annotations: &[
            "config.linkerd.io/proxy-enable-native-sidecar",
            "config.beta.linkerd.io/proxy-enable-native-sidecar",
            "config.alpha.linkerd.io/proxy-enable-native-sidecar",
        ],
        native_since_k8s_minor: None,
        accept_seconds_after_sigterm: 0,
        exit_delay_annotation: Some("config.alpha.linkerd.io/proxy-wait-before-exit-seconds"),
    },
];

/// Sets the workload's `sidecar` setting if its pods have a service mesh proxy, or the mesh will inject one.
pub(crate) fn import_mesh_sidecar<'a>(app: &mut App<'a>, lookup: &ObjectIndex<'a>, version: Option<Version>) {
    let is_long_running =
        matches!(app.workload_kind, WorkloadKind::Deployment | WorkloadKind::StatefulSet | WorkloadKind::DaemonSet);
    // Skip workloads that have no sidecar: a mesh gateway consists only of the proxy, and pods on the host network get
    // no proxy.
    let is_gateway = app.containers().all(|container| is_mesh_proxy(&container));
    if !is_long_running || is_gateway || app.pod_spec.is_true_at("hostNetwork") {
        return;
    }
    let sidecar = KNOWN_SERVICE_MESHES.iter().find_map(|mesh| {
        existing_sidecar_toml_value(app, mesh).or_else(|| injected_sidecar_toml_value(app, lookup, mesh, version))
    });
    if let Some((value, origin)) = sidecar {
        app.table.add_line("sidecar", value, origin);
    }
}

fn sidecar_toml_value(is_native: bool, pre_stop_seconds: u64) -> String {
    match (is_native, pre_stop_seconds) {
        (true, _) => "{ native = true }".to_owned(),
        (false, 0) => "{}".to_owned(),
        (false, count) => format!("{{ pre_stop = {} }}", toml_seconds(count)),
    }
}

/// Returns the scenario's `sidecar` setting for a service mesh proxy that is already in the pod spec.
fn existing_sidecar_toml_value(app: &App<'_>, mesh: &ServiceMeshSidecarSpec) -> Option<(String, Origin)> {
    let proxy = app.containers().find(|container| container.text_at("name") == Some(mesh.container_name))?;
    let waits =
        proxy.get("lifecycle.preStop").map_or(0, |at| analyze_pre_stop_hook(at).sigterm_delay_millis().div_ceil(1000));
    let native = proxy.text_at("restartPolicy") == Some("Always");
    Some((sidecar_toml_value(native, waits + mesh.accept_seconds_after_sigterm), Origin::Taken(proxy.location())))
}

/// An annotation or label of the workload's pods, or else of their namespace.
fn pod_or_namespace_metadata_value<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>, name: &str) -> Option<&'a str> {
    let namespace =
        lookup.get_cluster_scoped("Namespace", app.object.namespace).and_then(|it| it.yaml.field("metadata"));
    let owners = [app.object.yaml.get("spec.template.metadata"), namespace].into_iter().flatten();
    let tables = owners.flat_map(|at| ["annotations", "labels"].map(|table| at.field(table)));
    tables.flatten().find_map(|table| table.field(name)?.text())
}

/// The annotation or label that makes the mesh inject its proxy into the workload's pods.
fn label_or_annotation_injecting_sidecar<'a>(
    app: &App<'a>,
    lookup: &ObjectIndex<'a>,
    mesh: &ServiceMeshSidecarSpec,
) -> Option<&'static str> {
    let mut markers = mesh.injection_markers.iter();
    let (marker, value) =
        markers.find_map(|name| Some((*name, pod_or_namespace_metadata_value(app, lookup, name)?)))?;
    (!matches!(value, "false" | "disabled")).then_some(marker)
}

/// Returns the scenario's `sidecar` setting for a proxy that the service mesh injects into each new pod.
fn injected_sidecar_toml_value<'a>(
    app: &App<'a>,
    lookup: &ObjectIndex<'a>,
    mesh: &ServiceMeshSidecarSpec,
    version: Option<Version>,
) -> Option<(String, Origin)> {
    let mark = label_or_annotation_injecting_sidecar(app, lookup, mesh)?;
    let by_version =
        || mesh.native_since_k8s_minor.zip(version).is_some_and(|(from, version)| version.at_least(1, from));
    let metadata = |name: &str| pod_or_namespace_metadata_value(app, lookup, name);
    let annotated = mesh.native_sidecar_annotations.iter().find_map(|name| metadata(name));
    let native = annotated.map_or_else(by_version, |it| it == "true");
    let configured = match mesh.exit_delay_annotation {
        Some(name) => metadata(name).and_then(|seconds| seconds.parse().ok()),
        None => istio_drain_seconds(app),
    };
    let kind = if native { "a native sidecar" } else { "a regular container" };
    let reason =
        format!("`{mark}` makes the service mesh inject {} into each pod; simulated as {kind}", mesh.container_name);
    Some((sidecar_toml_value(native, configured.unwrap_or(mesh.accept_seconds_after_sigterm)), Origin::assumed(reason)))
}

/// `terminationDrainDuration` in the pods' [`ISTIO_PROXY_CONFIG_ANNOTATION`], which is YAML or JSON, in whole seconds.
fn istio_drain_seconds(app: &App<'_>) -> Option<u64> {
    let config =
        app.object.yaml.get("spec.template.metadata.annotations")?.field(ISTIO_PROXY_CONFIG_ANNOTATION)?.text()?;
    let config = parse_documents(config, 1, &mut Vec::new()).ok()?;
    let duration = span(config.first()?.child("terminationDrainDuration")?.text()?).ok()?;
    Some(duration.as_secs_f64() as u64)
}

pub(crate) struct MeshProxyAnnotationNames {
    pub(crate) native_sidecar: &'static str,
    /// The annotation that delays the proxy's shutdown, in seconds. `None` for Istio, which uses
    /// [`ISTIO_PROXY_CONFIG_ANNOTATION`].
    pub(crate) exit_delay: Option<&'static str>,
}

/// Returns the annotations that configure the injected proxy, or `None` if no mesh injects one.
pub(crate) fn mesh_proxy_annotation_names<'a>(
    app: &App<'a>,
    lookup: &ObjectIndex<'a>,
) -> Option<MeshProxyAnnotationNames> {
    let mesh = KNOWN_SERVICE_MESHES.iter().find(|mesh| {
        existing_sidecar_toml_value(app, mesh).is_none()
            && label_or_annotation_injecting_sidecar(app, lookup, mesh).is_some()
    })?;
    // Prefer the native-sidecar annotation that the pods already use. Otherwise use the last in the list, which is the
    // oldest, so that most versions of the mesh support it.
    let names = mesh.native_sidecar_annotations;
    let in_use = names.iter().find(|name| pod_or_namespace_metadata_value(app, lookup, name).is_some());
    Some(MeshProxyAnnotationNames { native_sidecar: in_use.or(names.last())?, exit_delay: mesh.exit_delay_annotation })
}
