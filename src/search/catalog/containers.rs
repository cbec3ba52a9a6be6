//! Rules for pods with several containers.

use super::rule::Check::Served;
use super::rule::Signal::Failure;
use super::rule::{Fix, rules};
use crate::observe::figures::harm::RequestFailureSymptom::{ConnectionsClosed, DeletedPodStopped, PodNotListening};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting;
use crate::world::ids::AppId;
use crate::world::spec::app::OnSigterm;
use crate::world::spec::containers::{Container, ContainerKind, ContainerRole};
use crate::world::spec::traffic::Connections;

rules! {
    ShutdownTimeout "shutdown-timeout" Errors {
        explanation: "A server or proxy stops waiting for requests sooner than they finish.",
        fix: "raise its shutdown timeout above the slowest request, or make its preStop sleep that much longer",
        source: "istio pkg/envoy/agent.go; gunicorn documentation, graceful_timeout",
        signal: Failure(|index, app, symptom| {
            matches!(symptom, DeletedPodStopped | ConnectionsClosed) && times_out(index, app)
        }),
        remedy: Fix::Workload(|index, app| index.early_exit_remedy(app)),
        derives: setting::SHUTDOWN_SETTINGS,
        keys: &["shutdown_timeout"],
    }
    ContainerStopsFirst "container-first" Errors {
        explanation: "One container stops while the pod still gets requests that need it.",
        fix: "give every container that requests need a preStop sleep, at least as long as that of the proxy",
        source: "kubernetes pkg/kubelet/kuberuntime/kuberuntime_container.go",
        checks: &[("container-first", Served(stops_first))],
        signal: Failure(|index, app, symptom| {
            matches!(symptom, DeletedPodStopped | ConnectionsClosed) && first_to_stop(index, app).is_some()
        }),
        remedy: Fix::Workload(|index, app| index.early_exit_remedy(app)),
        derives: setting::SHUTDOWN_SETTINGS,
        details: first_to_stop_details,
    }
    SidecarOutlivesApplication "sidecar-outlives" Errors {
        explanation: "A native sidecar keeps its connections open after the application has exited, and answers them \
                      with errors.",
        fix: "make the proxy close its connections in its own preStop hook, or run it as a regular container with \
              the same preStop sleep as the application",
        source: "kubernetes pkg/kubelet/kuberuntime/kuberuntime_termination_order.go",
        signal: Failure(|index, app, symptom| symptom == DeletedPodStopped && outlives(index, app)),
        remedy: Fix::Workload(|index, app| index.shutdown_delay_remedy(app)),
    }
    UnprobedContainer "unprobed-container" Errors {
        explanation: "Pods become Ready while a container that requests need is still starting.",
        fix: "give every container that requests need a readiness probe",
        source: "kubernetes pkg/kubelet/status/generate.go",
        signal: Failure(|index, app, symptom| {
            symptom == PodNotListening && index.app(app).readiness.is_some() && !index.unprobed(app).is_empty()
        }),
        remedy: Fix::Workload(|index, app| index.readiness_remedy(app)),
        derives: setting::PROBE_SETTINGS,
    }
}

fn times_out(index: &ScenarioIndex<'_>, app: AppId) -> bool {
    let pod = index.app(app);
    let regular = pod.needed().filter(|it| it.kind == ContainerKind::Regular).map(|it| pod.process(it));
    let mut graceful = regular.chain([pod.application()]).filter(|it| it.on_sigterm != OnSigterm::Exit);
    graceful.any(|process| process.cuts_after(index.slow_request(app)).is_some())
}

/// The needed container that stops before the one that holds the clients' connections, or else a proxy that stops
/// before its application and has no hook.
fn first_to_stop<'a>(index: &ScenarioIndex<'a>, app: AppId) -> Option<&'a Container> {
    let pod = index.app(app);
    let mut stops = pod.usual_stops();
    stops.retain(|stop| stop.container.needed && stop.container.role != ContainerRole::Mesh);
    stops.retain(|stop| stop.container.kind == ContainerKind::Regular);
    let (first, last) = (stops.iter().min_by_key(|stop| stop.closes)?, stops.iter().max_by_key(|stop| stop.closes)?);
    let front = stops.iter().find(|stop| Some(stop.container) == pod.front()).unwrap_or(last);
    let is_early = first.closes < front.closes || first.closes.is_zero() && !last.closes.is_zero();
    (is_early && !pod.sidecar_goes_first).then_some(first.container)
}

fn stops_first(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let (container, name) = (first_to_stop(index, app)?, &index.app(app).name);
    let container = if container.name.is_empty() {
        "the application".to_owned()
    } else {
        format!("container `{}`", container.name)
    };
    Some(format!("in the pods of workload `{name}`, {container} stops before the other containers that requests need"))
}

fn first_to_stop_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let Container { name, role, .. } = first_to_stop(index, app).filter(|container| !container.name.is_empty())?;
    let way_out =
        if *role == ContainerRole::Helper { " If requests do not need it, state the fact needed = false." } else { "" };
    Some(format!("Container {name} stops first.{way_out}"))
}

fn outlives(index: &ScenarioIndex<'_>, app: AppId) -> bool {
    let is_sidecar =
        index.app(app).find(ContainerRole::Proxy).is_some_and(|proxy| proxy.kind == ContainerKind::Sidecar);
    let mut groups = index.scenario.spec.groups.iter();
    is_sidecar
        && !index.shutdown_delay(app).is_zero()
        && groups.any(|it| it.app == app && it.connections != Connections::New)
}
