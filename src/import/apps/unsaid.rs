//! Fields that change what an upgrade does and that a scenario has no key for: each is noted in the app's table.

use super::services::Service;
use super::{App, Shape};
use crate::import::node::At;

/// Of a pod: the path, and what is missing without it.
const POD: [(&str, &str); 3] = [
    (
        "affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution",
        "preferred node affinity is ignored when pods are scheduled",
    ),
    ("runtimeClassName", "pods may take longer to start with a custom container runtime"),
    ("schedulerName", "the pods are scheduled by the rules of the default scheduler instead"),
];

/// Of a workload.
const SPEC: [(&str, &str); 2] = [
    ("paused", "rollouts of this workload are simulated as if it were not paused"),
    ("updateStrategy.rollingUpdate.maxUnavailable", "a simulated StatefulSet rollout replaces one pod at a time"),
];

/// Of a Service.
const SERVICE: [(&str, &str); 4] = [
    ("publishNotReadyAddresses", "the real Service also sends traffic to pods that are not Ready"),
    ("sessionAffinity", "to approximate clients that stay on one pod, set `connections = \"kept-alive\"`"),
    ("internalTrafficPolicy", "the real Service sends in-cluster traffic only to pods on the client's node"),
    ("trafficDistribution", "the real Service prefers endpoints that are close to the client"),
];

/// Notes them.
pub(in crate::import) fn rows(app: &mut App<'_>) {
    for (path, reason) in POD {
        if let Some(at) = app.pod.get(path).filter(|at| !is_usual(*at)) {
            app.table.lose(path.rsplit('.').next().unwrap_or(path), reason, at.spot());
        }
    }
    for (path, reason) in SPEC {
        let of_kind = app.shape == Shape::StatefulSet || !path.starts_with("updateStrategy");
        let field = app.object.at.get("spec").and_then(|spec| spec.get(path));
        if let Some(at) = field.filter(|at| of_kind && !is_usual(*at)) {
            app.table.lose(path, reason, at.spot());
        }
    }
    containers(app);
    injected(app);
}

/// Whether it says what holds without it, or nothing.
fn is_usual(at: At<'_>) -> bool {
    match at.text() {
        Some(text) => matches!(text, "default-scheduler" | "false" | ""),
        None => at.items().next().is_none(),
    }
}

fn containers(app: &mut App<'_>) {
    // One that restarts is a sidecar: it does not hold the start up until it ends.
    let runs_first = |at: &At<'_>| at.text_at("restartPolicy") != Some("Always");
    if let Some(at) = app.pod.list("initContainers").find(runs_first).filter(|_| app.shape != Shape::DaemonSet) {
        let reason = "init containers delay pod startup by an unknown time; add that time to `start_up`";
        app.table.lose("initContainers", reason, at.spot());
    }
    let patience = app.pod.list("tolerations").find_map(|at| at.key("tolerationSeconds"));
    if let Some(at) = patience.filter(|at| at.whole() != Some(300)) {
        let reason = "all pods share one value; set it with `cluster.control_plane.controllers.toleration`";
        app.table.lose("tolerationSeconds", reason, at.spot());
    }
    let limits = app.containers().filter_map(|container| container.get("resources.limits"));
    let device = limits.flat_map(At::entries).find(|(name, _)| name.contains('/')).map(|(_, at)| at.spot());
    if let Some(spot) = device {
        app.table.lose(
            "resources",
            "extended resources such as GPUs are ignored; set `pool` to the node pool that provides them",
            spot,
        );
    }
}

/// Dapr's proxy: calls between apps pass it, users' requests do not.
fn injected(app: &mut App<'_>) {
    let mark = app.object.at.get("spec.template.metadata.annotations").and_then(|at| at.key("dapr.io/enabled"));
    if let Some(at) = mark.filter(|at| at.text() != Some("false")) {
        app.table.lose(
            "injected sidecar",
            "the Dapr sidecar starts before the application container and stops with it",
            at.spot(),
        );
    }
}

/// Notes what the Services of apps say beyond their type.
pub(in crate::import) fn services(apps: &mut [App<'_>], services: &[Service<'_>]) {
    for service in services {
        let Some(spec) = service.object.at.key("spec") else { continue };
        for index in &service.apps {
            let table = &mut apps[*index].table;
            for (field, reason) in SERVICE {
                let Some(at) = spec.key(field).filter(|at| !matches!(at.text(), Some("None" | "Cluster" | "false")))
                else {
                    continue;
                };
                table.lose(field, reason, at.spot());
            }
            if let Some(at) = spec.key("clusterIP").filter(|at| at.text() == Some("None")) {
                table.lose(
                    "clusterIP: None",
                    "clients of a headless Service resolve pods through DNS and may keep using a terminated pod for \
                     longer",
                    at.spot(),
                );
            }
        }
    }
}
