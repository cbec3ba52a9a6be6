//! Imports the proxy of a service mesh, from the `[mesh]` table of its profile. All requests pass through a sidecar
//! proxy, so they fail once either the proxy or the application stops.

use super::hooks::analyze_pre_stop_hook;
use crate::base::{Collect, Span, Version};
use crate::import::apps::{App, WorkloadKind, live_containers};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{Origin, ValueWithOrigin, toml_seconds, toml_table};
use crate::import::profiles::ProductProfiles;
use crate::import::profiles::mesh::{NativeInjection, ProxySettings, ServiceMesh, built_in_meshes};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

/// The pod annotation that overrides Istio's proxy configuration.
pub(crate) const ISTIO_PROXY_CONFIG_ANNOTATION: &str = "proxy.istio.io/config";
/// The longest preStop hook of a proxy that is read: a day. An estimate that exceeds any real grace period, and keeps
/// the sum with the drain from overflowing.
const MAX_HOOK_MILLIS: u64 = 86_400_000;

/// The settings of the proxy if the workload is a gateway of a mesh, whose pods consist only of that proxy.
pub(crate) fn gateway<'a>(
    app: &App<'a>,
    lookup: &ObjectIndex<'a>,
    profiles: &'a ProductProfiles,
) -> Option<ProxySettings<'a>> {
    let mesh = profiles.meshes().find(|mesh| is_gateway(app, mesh))?;
    Some(mesh.settings(app, app.containers().next(), lookup))
}

fn is_gateway(app: &App<'_>, mesh: &ServiceMesh) -> bool {
    app.containers().next().is_some() && app.containers().all(|container| is_proxy(container, mesh))
}

fn is_proxy(container: YamlRef<'_>, mesh: &ServiceMesh) -> bool {
    container.text_at("name") == Some(&mesh.container)
}

/// Sets the workload's `sidecar` setting if its pods have a service mesh proxy, or the mesh will inject one. `version`
/// is the Kubernetes version before the upgrade. The setting counts as assumed if the input does not show whether the
/// proxy is injected, or whether it is a native sidecar.
pub(crate) fn import_mesh_sidecar(
    app: &mut App<'_>,
    lookup: &ObjectIndex<'_>,
    profiles: &ProductProfiles,
    version: &ValueWithOrigin<Version>,
) {
    let is_long_running =
        matches!(app.workload_kind, WorkloadKind::Deployment | WorkloadKind::StatefulSet | WorkloadKind::DaemonSet);
    // Pods on the host network get no proxy.
    if !is_long_running || app.pod_spec.is_true_at("hostNetwork") || app.containers().next().is_none() {
        return;
    }
    let Some(sidecar) = profiles.meshes().find_map(|mesh| Sidecar::find(app, mesh, lookup)) else { return };
    let mut native_setting = sidecar.is_native(version);
    // A proxy that is known to be a native sidecar outlives the application, so no finding depends on that guess.
    if sidecar.injection == Injection::Possible && !(native_setting.value && native_setting.is_read()) {
        let proxy = &sidecar.settings.mesh.container;
        native_setting.origin = Origin::assumed(
            Guess::NativeSidecar,
            format!("the Namespace is not in the input, and may enable injection of {proxy}"),
        );
    }
    let ValueWithOrigin { value: is_native, origin } = native_setting;
    let is_assumed = matches!(origin, Origin::Guessed(..));
    let seconds = sidecar.time_serving().as_secs_f64() as u64;
    let native = (is_native || is_assumed).then(|| ("native", is_native.into()));
    // An assumed native sidecar is also tested as a regular container, so it needs its delay.
    let pre_stop = (seconds > 0 && (is_assumed || !is_native)).then(|| ("pre_stop", toml_seconds(seconds)));
    let timeout = sidecar.settings.shutdown_timeout().filter(|_| is_assumed || !is_native);
    let timeout = timeout.map(|(timeout, _)| ("shutdown_timeout", timeout.to_string().into()));
    app.table.add_line("sidecar", toml_table(native.into_iter().chain(pre_stop).chain(timeout)), origin);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Injection {
    Certain,
    /// The pods have a marker that does not suffice, and their Namespace is not in the input.
    Possible,
}

/// What the input shows of the proxy in a workload's pods.
struct Sidecar<'a> {
    settings: ProxySettings<'a>,
    injection: Injection,
    /// The proxy's container in the pod template, which may be a placeholder.
    declared: Option<YamlRef<'a>>,
    /// The proxy's container in each live pod.
    live: Vec<YamlRef<'a>>,
}

impl<'a> Sidecar<'a> {
    fn find(app: &App<'a>, mesh: &'a ServiceMesh, lookup: &ObjectIndex<'a>) -> Option<Sidecar<'a>> {
        let declared = app.containers().find(|container| is_proxy(*container, mesh));
        // A change of the template's annotation replaces the pods, so those with another value do not count.
        let is_current = |pod: &&Object<'a>| {
            let wanted = |name: &str| app.pod_metadata()?.field("annotations")?.field(name)?.text();
            mesh.native_annotations.iter().all(|name| wanted(name).is_none_or(|it| pod.annotation(name) == Some(it)))
        };
        let runs_proxy = app.pods.iter().flat_map(live_containers).any(|container| is_proxy(container, mesh));
        if is_gateway(app, mesh) {
            return None;
        }
        let injection =
            if declared.is_some() || runs_proxy { Injection::Certain } else { requested_injection(app, lookup, mesh)? };
        let containers = app.pods.iter().filter(is_current).flat_map(live_containers);
        let live = containers.filter(|container| is_proxy(*container, mesh)).collect_vec();
        let settings = mesh.settings(app, declared.or(live.first().copied()), lookup);
        Some(Sidecar { settings, injection, declared, live })
    }

    /// Whether the proxy is a native sidecar, both in the current pods and in those that replace them.
    fn is_native(&self, version: &ValueWithOrigin<Version>) -> ValueWithOrigin<bool> {
        let observe = |container: &YamlRef<'_>| {
            ValueWithOrigin::from_input(container.text_at("restartPolicy") == Some("Always"), container.location())
        };
        if let Some(container) = self.declared.filter(|container| !is_placeholder(*container, self.settings.mesh)) {
            return observe(&container);
        }
        let is_version_known = !matches!(version.origin, Origin::Guessed(..));
        let assume = |is_native| {
            let proxy = &self.settings.mesh.container;
            ValueWithOrigin::assumed(
                Guess::NativeSidecar,
                is_native,
                format!("the input does not show whether {proxy} is a native sidecar"),
            )
        };
        let live = self.live.iter().map(observe).min_by_key(|observed| observed.value);
        match (self.settings.native_injection(), live) {
            (_, Some(live)) if !live.value => live,
            (NativeInjection::Configured(is_native, location), _) => ValueWithOrigin::from_input(is_native, location),
            (NativeInjection::FromKubernetes(..) | NativeInjection::Unknown, Some(live)) => live,
            (NativeInjection::FromKubernetes(since, mesh_version), None) => match (mesh_version, is_version_known) {
                (Some(location), true) => ValueWithOrigin::from_input(version.value >= since, location),
                (Some(_), false) | (None, true) => assume(version.value >= since),
                (None, false) => assume(false),
            },
            (NativeInjection::Unknown, None) => assume(false),
        }
    }

    /// How long the proxy accepts connections in a terminating pod, if it is a regular container.
    fn time_serving(&self) -> Span {
        let hook = |container: &YamlRef<'_>| {
            // The hook of a native sidecar starts the drain, and a regular container would not have it.
            let hook = container.get("lifecycle.preStop").filter(|_| container.get("restartPolicy").is_none())?;
            Some(Span::millis(analyze_pre_stop_hook(hook).sigterm_delay_millis().min(MAX_HOOK_MILLIS)))
        };
        let injected = || self.settings.pre_stop().or_else(|| self.live.iter().map(hook).min()?);
        let pre_stop = match self.declared {
            Some(container) if !is_placeholder(container, self.settings.mesh) => hook(&container),
            placeholder => placeholder.as_ref().and_then(hook).or_else(injected),
        };
        pre_stop.unwrap_or_default() + self.settings.drain().0
    }
}

fn is_placeholder(container: YamlRef<'_>, mesh: &ServiceMesh) -> bool {
    mesh.placeholder_image.as_deref().is_some_and(|image| container.text_at("image") == Some(image))
}

/// An annotation or label of the workload's pods, or else of their namespace.
fn metadata_value<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>, name: &str) -> Option<&'a str> {
    let owners = [app.pod_metadata(), app.namespace_metadata(lookup)].into_iter().flatten();
    let tables = owners.flat_map(|at| ["labels", "annotations"].map(|table| at.field(table)));
    tables.flatten().find_map(|table| table.field(name)?.text())
}

/// The injection that the markers of the pods and their namespace request. `None` if the pods get no proxy.
fn requested_injection<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>, mesh: &'a ServiceMesh) -> Option<Injection> {
    let marker = mesh.injection_markers.iter().find_map(|name| metadata_value(app, lookup, name))?;
    let is_on = !matches!(marker, "false" | "disabled");
    match mesh.settings(app, None, lookup).is_injected() {
        Some(is_injected) => is_injected.then_some(Injection::Certain),
        None if !mesh.has_injection_rules() => is_on.then_some(Injection::Certain),
        None => (is_on && app.namespace_metadata(lookup).is_none()).then_some(Injection::Possible),
    }
}

pub(crate) struct MeshProxyAnnotationNames {
    pub(crate) native_sidecar: &'static str,
    /// The annotation that delays the proxy's shutdown, in seconds. `None` for Istio, which uses
    /// [`ISTIO_PROXY_CONFIG_ANNOTATION`].
    pub(crate) exit_delay: Option<&'static str>,
}

/// Returns the annotations that configure the injected proxy, or `None` if no built-in mesh injects one.
pub(crate) fn proxy_annotation_names<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Option<MeshProxyAnnotationNames> {
    let is_injected = |mesh: &&'static ServiceMesh| {
        Sidecar::find(app, mesh, lookup).is_some_and(|it| it.declared.is_none_or(|proxy| is_placeholder(proxy, mesh)))
    };
    let mesh = built_in_meshes().find(is_injected)?;
    // Prefer the native-sidecar annotation that the pods already use. Otherwise use the last in the list, which is the
    // oldest, so that most versions of the mesh support it.
    let names = &mesh.native_annotations;
    let in_use = names.iter().find(|name| metadata_value(app, lookup, name).is_some());
    let exit_delay = mesh.pre_stop_annotation.as_deref();
    Some(MeshProxyAnnotationNames { native_sidecar: in_use.or(names.last())?, exit_delay })
}
