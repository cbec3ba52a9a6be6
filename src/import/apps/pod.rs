//! What a pod asks for, when it is Ready, and how it ends.

use super::hooks::{self, Hook};
use super::{App, Shape, mesh};
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::Object;
use crate::import::quantity::{cpu_and_memory, mebibytes, millicores};
use crate::import::sheet::seconds;

/// Everything that the pod's own table says.
pub(in crate::import) fn rows(app: &mut App<'_>, objects: &[Object<'_>]) {
    requests(app, objects);
    for (field, key) in [("readinessProbe", "readiness"), ("livenessProbe", "liveness"), ("startupProbe", "startup")] {
        probe(app, field, key);
    }
    ending(app);
    network(app);
    priority(app, objects);
    let own = || app.containers().filter(|container| !mesh::is_proxy(container));
    let others = own().count().saturating_sub(1);
    if let Some(second) = own().nth(1).filter(|_| app.shape != Shape::DaemonSet) {
        let reason = format!(
            "each pod is simulated as one process; its other containers ({others}) serve and stop with the first"
        );
        app.table.lose("containers", reason, second.spot());
    }
}

/// The sum over containers, or the largest of those that run before them. Source: kubernetes
/// `staging/src/k8s.io/component-helpers/resource/helpers.go`, PodRequests.
fn requests(app: &mut App<'_>, objects: &[Object<'_>]) {
    let default = |request: &str| {
        let limits =
            objects.iter().filter(|object| object.kind == Kind::LimitRange && object.namespace == app.object.namespace);
        let all = limits.flat_map(|limit| limit.at.list("spec.limits"));
        let mut containers = all.filter(|limit| limit.text_at("type") == Some("Container"));
        containers.find_map(|limit| {
            Some(limit.get("defaultRequest").or(limit.get("default"))?.key(request)?.text()?.to_owned())
        })
    };
    let (cpu_default, memory_default) = (default("cpu"), default("memory"));
    let asked = |container: At<'_>| {
        let (requests, limits) =
            (cpu_and_memory(container.get("resources.requests")), cpu_and_memory(container.get("resources.limits")));
        let cpu = requests.0.or(limits.0).or(cpu_default.as_deref().and_then(millicores));
        let memory = requests.1.or(limits.1).or(memory_default.as_deref().and_then(mebibytes));
        (cpu.unwrap_or(0), memory.unwrap_or(0))
    };
    let sum = app
        .containers()
        .map(asked)
        .fold((0_u32, 0_u32), |all, one| (all.0.saturating_add(one.0), all.1.saturating_add(one.1)));
    let first =
        app.pod.list("initContainers").map(asked).fold((0, 0), |most, one| (most.0.max(one.0), most.1.max(one.1)));
    let overhead = cpu_and_memory(app.pod.key("overhead"));
    let (cpu, memory) = (sum.0.max(first.0) + overhead.0.unwrap_or(0), sum.1.max(first.1) + overhead.1.unwrap_or(0));
    if app.containers().next().is_none() {
        return own_requests(app);
    }
    let spot = app.containers().find_map(|container| container.get("resources")).map_or(app.pod.spot(), At::spot);
    app.table.taken("cpu", cpu, spot);
    app.table.taken("memory", memory, spot);
}

/// Those of a custom resource, which stand in it where its operator has them.
fn own_requests(app: &mut App<'_>) {
    let Some(at) = app.pod.get("resources") else { return };
    let (requests, limits) = (cpu_and_memory(at.key("requests")), cpu_and_memory(at.key("limits")));
    for (key, value) in [("cpu", requests.0.or(limits.0)), ("memory", requests.1.or(limits.1))] {
        if let Some(value) = value {
            app.table.taken(key, value, at.spot());
        }
    }
}

/// A pod is Ready once all its containers are: the slowest one's probe stands for them.
fn probe(app: &mut App<'_>, field: &str, key: &str) {
    let number = |at: At<'_>, field: &str, default: u64| at.count_at(field).unwrap_or(default);
    let slowness = |at: &At<'_>| {
        number(*at, "initialDelaySeconds", 0) + number(*at, "periodSeconds", 10) * number(*at, "successThreshold", 1)
    };
    let Some(at) = app.containers().filter_map(|container| container.key(field)).max_by_key(slowness) else { return };
    let fields = [
        ("initialDelaySeconds", "initial_delay", true),
        ("periodSeconds", "period", true),
        ("timeoutSeconds", "timeout", true),
        ("successThreshold", "success_threshold", false),
        ("failureThreshold", "failure_threshold", false),
    ];
    let mut parts = Vec::new();
    for (field, key, is_time) in fields {
        // Nought stands for the default. Source: kubernetes `pkg/apis/core/v1/defaults.go`, SetDefaults_Probe.
        let Some(count) = at.count_at(field).filter(|count| *count > 0) else { continue };
        let value = if is_time { seconds(count) } else { count.min(1000).to_string() };
        parts.push(format!("{key} = {value}"));
    }
    let value = if parts.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", parts.join(", ")) };
    app.table.taken(key, value, at.spot());
}

/// The grace period and what happens within it.
fn ending(app: &mut App<'_>) {
    let grace =
        app.pod.get("terminationGracePeriodSeconds").and_then(|at| Some((u64::try_from(at.whole()?).ok()?, at.spot())));
    let own = app.containers().filter(|container| !mesh::is_proxy(container));
    let hooks = own.filter_map(|container| container.get("lifecycle.preStop"));
    let longest = hooks.map(|at| (hooks::hook(at), at.spot())).max_by_key(|(hook, _)| hook.millis());
    match longest {
        Some((_, spot)) if grace.is_some_and(|(count, _)| count == 0) => {
            app.table.lose(
                "lifecycle.preStop",
                "terminationGracePeriodSeconds is 0, so the hook has no time to run",
                spot,
            );
        }
        Some((Hook::Sleeps { seconds: count, native }, spot)) => {
            app.table.taken("pre_stop", seconds(count), spot);
            if native {
                app.table.taken("pre_stop_kind", "\"sleep\"", spot);
            }
        }
        Some((hook, _)) => {
            // An estimate stays within what the author has given it.
            let most = grace.map_or(u64::MAX, |(count, _)| count * 500);
            let millis = hook.millis().min(most);
            let value = if millis % 1000 == 0 { seconds(millis / 1000) } else { format!("\"{millis}ms\"") };
            app.table.guessed("pre_stop", value, hook.reason());
        }
        None => {}
    }
    if let Some((count, spot)) = grace {
        app.table.taken("grace", seconds(count), spot);
    }
}

fn network(app: &mut App<'_>) {
    if let Some(at) = app.pod.get("hostNetwork").filter(|at| at.flag() == Some(true)) {
        app.table.taken("host_network", true, at.spot());
        return;
    }
    let ports = app.containers().flat_map(|container| container.list("ports"));
    let port = ports.filter_map(|port| port.key("hostPort")).find(|port| port.whole().is_some_and(|number| number > 0));
    if let Some(at) = port {
        app.table.taken("host_port", true, at.spot());
    }
}

/// Classes of the system. Source: kubernetes `pkg/apis/scheduling/types.go`.
fn priority(app: &mut App<'_>, objects: &[Object<'_>]) {
    let classes = || objects.iter().filter(|object| object.kind == Kind::PriorityClass);
    let value = |class: &Object<'_>| class.at.get("value").and_then(At::whole).unwrap_or(0);
    let put = |app: &mut App<'_>, value: i64, spot: Spot| match u32::try_from(value) {
        Ok(0) => {}
        Ok(value) => app.table.taken("priority", value.min(2_000_001_000), spot),
        Err(_) => app.table.lose(
            "priorityClassName",
            "negative priorities are not supported, so the pods get priority 0",
            spot,
        ),
    };
    let Some(at) = app.pod.get("priorityClassName").filter(|at| at.text() != Some("")) else {
        if let Some(class) = classes().find(|class| class.at.is_set("globalDefault")) {
            put(app, value(class), class.at.spot());
        }
        return;
    };
    match at.text() {
        Some("system-cluster-critical") => app.table.taken("critical", true, at.spot()),
        Some("system-node-critical") => app.table.taken("priority", 2_000_001_000, at.spot()),
        Some(name) => match classes().find(|class| class.name == name) {
            Some(class) => put(app, value(class), at.spot()),
            None => app.table.lose(
                "priorityClassName",
                "the PriorityClass is not in the input, so the pods get priority 0",
                at.spot(),
            ),
        },
        None => {}
    }
}
