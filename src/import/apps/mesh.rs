//! Imports the sidecar proxy of a service mesh. All requests pass through the proxy, so they fail once either the proxy
//! or the application stops.

use super::hooks::hook;
use super::lookup::Lookup;
use super::{App, Shape};
use crate::base::Version;
use crate::config::quantity::span;
use crate::import::node::At;
use crate::import::sheet::{Origin, seconds};
use crate::import::yaml::documents;

/// The pod annotation that overrides Istio's proxy configuration.
pub(in crate::import) const ISTIO_CONFIG: &str = "proxy.istio.io/config";

/// How to recognize a service mesh's sidecar proxy, and how that proxy shuts down.
struct Mesh {
    /// The name of the proxy's container.
    proxy: &'static str,
    /// The annotations and labels that enable injection, in order of precedence: the pod's, then the namespace's.
    marks: &'static [&'static str],
    /// The annotations that make the proxy a native sidecar.
    native: &'static [&'static str],
    /// The first Kubernetes minor version on which the proxy is a native sidecar by default.
    native_from: Option<u16>,
    /// How long the proxy keeps accepting connections after SIGTERM, in seconds.
    accepts: u64,
    /// The annotation that makes the proxy wait in a preStop hook for a number of seconds.
    waits: Option<&'static str>,
}

const MESHES: [Mesh; 2] = [
    // Sources: istio `pkg/envoy/agent.go` terminate (terminationDrainDuration, 5 s); upgrade notes of Istio 1.27.
    Mesh {
        proxy: "istio-proxy",
        marks: &["sidecar.istio.io/inject", "istio-injection", "istio.io/rev"],
        native: &["sidecar.istio.io/nativeSidecar"],
        native_from: Some(33),
        accepts: 5,
        waits: None,
    },
    // Source: linkerd.io, proxy configuration reference.
    Mesh {
        proxy: "linkerd-proxy",
        marks: &["linkerd.io/inject"],
        native: &[
            "config.linkerd.io/proxy-enable-native-sidecar",
            "config.beta.linkerd.io/proxy-enable-native-sidecar",
            "config.alpha.linkerd.io/proxy-enable-native-sidecar",
        ],
        native_from: None,
        accepts: 0,
        waits: Some("config.alpha.linkerd.io/proxy-wait-before-exit-seconds"),
    },
];

/// Whether a container is the proxy of a mesh.
pub(in crate::import) fn is_proxy(container: &At<'_>) -> bool {
    MESHES.iter().any(|mesh| container.text_at("name") == Some(mesh.proxy))
}

/// Sets `sidecar` if the pod spec contains a mesh proxy or the mesh will inject one.
pub(in crate::import) fn rows<'a>(app: &mut App<'a>, lookup: &Lookup<'a>, version: Option<Version>) {
    let serves = matches!(app.shape, Shape::Deployment | Shape::StatefulSet | Shape::DaemonSet);
    // A mesh gateway consists only of the proxy, and pods on the host network get no sidecar.
    if !serves || app.containers().all(|container| is_proxy(&container)) || app.pod.is_set("hostNetwork") {
        return;
    }
    for mesh in &MESHES {
        if let Some((value, origin)) = inside(app, mesh).or_else(|| injected(app, lookup, mesh, version)) {
            app.table.row("sidecar", value, origin);
            return;
        }
    }
}

fn value(native: bool, pre_stop: u64) -> String {
    match (native, pre_stop) {
        (true, _) => "{ native = true }".to_owned(),
        (false, 0) => "{}".to_owned(),
        (false, count) => format!("{{ pre_stop = {} }}", seconds(count)),
    }
}

/// Returns the `sidecar` value for a proxy that is already in the pod spec, as in a live pod.
fn inside(app: &App<'_>, mesh: &Mesh) -> Option<(String, Origin)> {
    let proxy = app.containers().find(|container| container.text_at("name") == Some(mesh.proxy))?;
    let waits = proxy.get("lifecycle.preStop").map_or(0, |at| hook(at).millis().div_ceil(1000));
    let native = proxy.text_at("restartPolicy") == Some("Always");
    Some((value(native, waits + mesh.accepts), Origin::Taken(proxy.spot())))
}

/// An annotation or label of the workload's pods, or else of their namespace.
fn setting<'a>(app: &App<'a>, lookup: &Lookup<'a>, name: &str) -> Option<&'a str> {
    let namespace = lookup.global("Namespace", app.object.namespace).and_then(|it| it.at.key("metadata"));
    let owners = [app.object.at.get("spec.template.metadata"), namespace].into_iter().flatten();
    let tables = owners.flat_map(|at| ["annotations", "labels"].map(|table| at.key(table)));
    tables.flatten().find_map(|table| table.key(name)?.text())
}

/// The annotation or label that makes the mesh inject its proxy into the workload's pods.
fn injection_mark<'a>(app: &App<'a>, lookup: &Lookup<'a>, mesh: &Mesh) -> Option<&'static str> {
    let (mark, word) = mesh.marks.iter().find_map(|name| Some((*name, setting(app, lookup, name)?)))?;
    (!matches!(word, "false" | "disabled")).then_some(mark)
}

/// Returns the `sidecar` value for a proxy that the mesh injects into each new pod.
fn injected<'a>(app: &App<'a>, lookup: &Lookup<'a>, mesh: &Mesh, version: Option<Version>) -> Option<(String, Origin)> {
    let mark = injection_mark(app, lookup, mesh)?;
    let by_version = || mesh.native_from.zip(version).is_some_and(|(from, version)| version.at_least(1, from));
    let native =
        mesh.native.iter().find_map(|name| setting(app, lookup, name)).map_or_else(by_version, |it| it == "true");
    let configured = match mesh.waits {
        Some(name) => setting(app, lookup, name).and_then(|seconds| seconds.parse().ok()),
        None => istio_drain(app),
    };
    let kind = if native { "a native sidecar" } else { "a regular container" };
    let reason = format!("`{mark}` makes the service mesh inject {} into each pod; simulated as {kind}", mesh.proxy);
    Some((value(native, configured.unwrap_or(mesh.accepts)), Origin::guess(reason)))
}

/// `terminationDrainDuration` in the pods' [`ISTIO_CONFIG`], which is YAML or JSON, in whole seconds.
fn istio_drain(app: &App<'_>) -> Option<u64> {
    let config = app.object.at.get("spec.template.metadata.annotations")?.key(ISTIO_CONFIG)?.text()?;
    let config = documents(config, 1, &mut Vec::new()).ok()?;
    let duration = span(config.first()?.child("terminationDrainDuration")?.text()?).ok()?;
    Some(duration.as_secs_f64() as u64)
}

/// The pod annotations that configure an injected proxy.
pub(in crate::import) struct Injector {
    /// The annotation that makes the proxy a native sidecar.
    pub(in crate::import) native: &'static str,
    /// The annotation that delays the proxy's shutdown, in seconds. `None` for Istio, which uses [`ISTIO_CONFIG`].
    pub(in crate::import) waits: Option<&'static str>,
}

/// Returns the annotations that configure the injected proxy, or `None` if no mesh injects one.
pub(in crate::import) fn injector<'a>(app: &App<'a>, lookup: &Lookup<'a>) -> Option<Injector> {
    let mesh = MESHES.iter().find(|mesh| inside(app, mesh).is_none() && injection_mark(app, lookup, mesh).is_some())?;
    // The last annotation in the list is the oldest, so most versions of the mesh support it.
    let native = mesh.native.iter().find(|name| setting(app, lookup, name).is_some()).or(mesh.native.last())?;
    Some(Injector { native, waits: mesh.waits })
}
