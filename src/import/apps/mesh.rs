//! The proxy of a service mesh beside an app: all of the app's requests pass it, and end with the one that stops first.

use super::hooks::hook;
use super::{App, Shape};
use crate::base::Version;
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::{Origin, seconds};

/// A mesh, and how its proxy is found.
struct Mesh {
    /// Name of the proxy's container.
    proxy: &'static str,
    /// Annotations and labels that ask for a proxy, a pod's own before those of its namespace.
    marks: &'static [&'static str],
    /// Annotations that ask for a native sidecar.
    native: &'static [&'static str],
    /// The first minor of Kubernetes on which it is a native sidecar without being asked for.
    native_from: Option<u16>,
    /// How long the proxy goes on accepting after SIGTERM, seconds.
    accepts: u64,
    /// Annotation that has it wait in a preStop hook, seconds.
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

/// Notes the proxy, of the pod itself or as its mesh will put it in.
pub(in crate::import) fn rows(app: &mut App<'_>, objects: &[Object<'_>], version: Option<Version>) {
    let serves = matches!(app.shape, Shape::Deployment | Shape::StatefulSet | Shape::DaemonSet);
    // A gateway is a proxy and nothing else, and the host's network has none.
    if !serves || app.containers().all(|container| is_proxy(&container)) || app.pod.is_set("hostNetwork") {
        return;
    }
    for mesh in &MESHES {
        if let Some((value, origin)) = inside(app, mesh).or_else(|| injected(app, objects, mesh, version)) {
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

/// One that stands in the pod, as in a live cluster's.
fn inside(app: &App<'_>, mesh: &Mesh) -> Option<(String, Origin)> {
    let proxy = app.containers().find(|container| container.text_at("name") == Some(mesh.proxy))?;
    let waits = proxy.get("lifecycle.preStop").map_or(0, |at| hook(at).millis().div_ceil(1000));
    let native = proxy.text_at("restartPolicy") == Some("Always");
    Some((value(native, waits + mesh.accepts), Origin::Taken(proxy.spot())))
}

/// One that the mesh puts into each new pod, because the pod or its namespace asks for it.
fn injected(app: &App<'_>, objects: &[Object<'_>], mesh: &Mesh, version: Option<Version>) -> Option<(String, Origin)> {
    let space = objects.iter().find(|object| object.kind == Kind::Namespace && object.name == app.object.namespace);
    let told = [app.object.at.get("spec.template.metadata"), space.and_then(|space| space.at.key("metadata"))];
    let said = |name: &str| {
        let tables = told.into_iter().flatten().flat_map(|at| ["annotations", "labels"].map(|table| at.key(table)));
        tables.flatten().find_map(|table| table.key(name)?.text())
    };
    let (mark, word) = mesh.marks.iter().find_map(|name| Some((*name, said(name)?)))?;
    if matches!(word, "false" | "disabled") {
        return None;
    }
    let by_version =
        || mesh.native_from.zip(version).is_some_and(|(from, version)| (version.major, version.minor) >= (1, from));
    let native = mesh.native.iter().find_map(|name| said(name)).map_or_else(by_version, |word| word == "true");
    let waits = mesh.waits.and_then(|name| said(name)?.parse::<u64>().ok()).unwrap_or(0);
    let kind = if native { "a native sidecar" } else { "a regular container" };
    let reason = format!("`{mark}` makes the service mesh inject {} into each pod; simulated as {kind}", mesh.proxy);
    Some((value(native, waits.saturating_add(mesh.accepts)), Origin::guess(reason)))
}
