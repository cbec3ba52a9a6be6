//! Finds the port on which a workload is assumed to serve although no Service selects it. Manifests are often checked
//! without their Services, and a server that gets no requests could never lose one.

use super::client_exemptions::{is_proxy_control_plane, is_system_add_on};
use super::services::{is_monitoring_name, is_monitoring_port_name, is_webhook_name};
use crate::base::Collect;
use crate::import::apps::scheduling::live;
use crate::import::apps::software::{self, is_auxiliary, is_bystander, is_reverse_proxy, name_contains_listed_word};
use crate::import::apps::{App, WorkloadKind, flag_value, is_mesh_proxy, queue_workers};
use crate::import::objects::Object;
use crate::import::syntax::tree::YamlRef;

/// Further words in the names of container ports that no client uses; an estimate.
const PROBE_PORT_WORDS: &str = "probe probes liveness readiness debug";
/// The flag with which aggregated APIs and other extensions of the API server set their port; an estimate.
const API_EXTENSION_FLAG: &str = "--secure-port";

/// The port on which the workload is assumed to serve, if any.
pub(super) fn serving_port<'a>(app: &App<'a>) -> Option<YamlRef<'a>> {
    if !may_serve(app) {
        return None;
    }
    let name = app.object.name;
    let mut servers = app.containers().filter(|it| !is_auxiliary(*it, name)).collect_vec();
    if servers.is_empty() {
        // A database or a cache counts only if it is not the helper of an application.
        servers = app.containers().filter(|it| !is_bystander(*it, name) && !is_mesh_proxy(it)).collect_vec();
    }
    let front = servers.iter().filter(|it| is_reverse_proxy(**it)).find_map(|it| client_port(*it));
    front.or_else(|| servers.into_iter().find_map(client_port))
}

fn may_serve(app: &App<'_>) -> bool {
    let is_server_kind = match app.workload_kind {
        WorkloadKind::Deployment | WorkloadKind::StatefulSet | WorkloadKind::Pod => true,
        WorkloadKind::DaemonSet | WorkloadKind::Job => false,
    };
    // A dump shows every Service, so there a missing one is a fact.
    let is_dump = is_live(&app.object) || app.pods.iter().any(is_live);
    is_server_kind && !app.has_service && !is_dump && live::has_ready_pod(app) && !works_in_background(app)
}

fn is_live(object: &Object<'_>) -> bool {
    object.is_exported_from_cluster() || object.yaml.get("status.observedGeneration").is_some()
}

fn works_in_background(app: &App<'_>) -> bool {
    software::is_controller(app)
        || software::leader_election_enabled(app).is_some()
        || queue_workers::command(app).is_some()
        || is_proxy_control_plane(app)
        || is_system_add_on(app)
        || is_monitoring_name(app.object.name)
        || app.containers().any(|container| flag_value(container, API_EXTENSION_FLAG).is_some())
}

fn client_port(container: YamlRef<'_>) -> Option<YamlRef<'_>> {
    if container.items_at("ports").next().is_none() {
        return readiness_port(container);
    }
    let mut ports = container.items_at("ports").filter(|port| is_for_clients(*port));
    ports.find_map(|port| port.field("containerPort"))
}

/// A server need not list its ports, and a readiness probe says when it can take requests.
fn readiness_port(container: YamlRef<'_>) -> Option<YamlRef<'_>> {
    let probe = container.field("readinessProbe")?;
    ["httpGet.port", "grpc.port", "tcpSocket.port"].into_iter().find_map(|path| probe.get(path))
}

fn is_for_clients(port: YamlRef<'_>) -> bool {
    let name = port.text_at("name").unwrap_or_default();
    !is_monitoring_port_name(name) && !is_webhook_name(name) && !name_contains_listed_word(name, PROBE_PORT_WORDS)
}
