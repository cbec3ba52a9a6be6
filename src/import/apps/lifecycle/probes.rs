//! Imports a workload's probes, and measures its start-up time from its live pods.

use super::hooks::{is_shell_script_flag, path_base_name};
use super::start::init_seconds;
use crate::base::{Collect, DynSort};
use crate::import::apps::{App, parse_unix_seconds, running_containers};
use crate::import::objects::Object;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, toml_seconds, toml_table, toml_uniform};
use crate::import::syntax::tree::{Location, YamlRef};
use crate::scenario::guesses::row::Guess;

/// Live pods that took longer than this many seconds to become Ready, on top of their probes' delays, are ignored when
/// estimating start-up time. Such a pod probably recovered from a failure. An estimate.
const MAX_STARTUP_SECONDS: u64 = 600;
/// The container start-up time to assume if it is unknown; an estimate for a small web server.
const ASSUMED_START_UP_RANGE: [&str; 2] = ["500ms", "2s"];

#[derive(Clone, Copy, Debug)]
struct Probe<'a> {
    yaml: YamlRef<'a>,
    initial_delay_seconds: u64,
    period_seconds: u64,
    success_threshold: u64,
    failure_threshold: u64,
}

impl<'a> Probe<'a> {
    /// Returns the slowest probe named `probe_field` among the containers. A pod is Ready only once all its containers
    /// are.
    fn slowest_among_containers(app: &App<'a>, probe_field: &str) -> Option<Probe<'a>> {
        let probes = app.containers().filter_map(|container| container.field(probe_field)).map(Probe::new);
        probes.max_by_key(|probe| probe.initial_delay_seconds + probe.period_seconds * probe.success_threshold)
    }

    /// Reads a probe. Source of the defaults: kubernetes `pkg/apis/core/v1/defaults.go`, `SetDefaults_Probe`.
    fn new(yaml: YamlRef<'a>) -> Probe<'a> {
        let number = |field, default| nonzero_probe_field(yaml, field).unwrap_or(default).min(i32::MAX as u64);
        Probe {
            yaml,
            initial_delay_seconds: number("initialDelaySeconds", 0),
            period_seconds: number("periodSeconds", 10),
            success_threshold: number("successThreshold", 1),
            failure_threshold: number("failureThreshold", 3),
        }
    }

    /// The earliest time after the container's start at which the probe can reach its failure threshold.
    const fn seconds_until_failure(self) -> u64 {
        self.initial_delay_seconds + self.period_seconds * (self.failure_threshold - 1)
    }

    /// Converts the probe's timing to a TOML inline table, omitting the fields that are unset or zero.
    fn to_toml(self) -> LineValue {
        let time = |field| nonzero_probe_field(self.yaml, field).map(toml_seconds);
        let count = |field| nonzero_probe_field(self.yaml, field).map(|count| count.min(1000).into());
        let keys = [
            ("initial_delay", (self.initial_delay_seconds > 0).then(|| toml_seconds(self.initial_delay_seconds))),
            ("period", time("periodSeconds")),
            ("timeout", time("timeoutSeconds")),
            ("success_threshold", count("successThreshold")),
            ("failure_threshold", count("failureThreshold")),
        ];
        toml_table(keys.into_iter().filter_map(|(key, value)| Some((key, value?))))
    }
}

/// Reads a numeric field of a probe. Zero means the default, so it gives `None`.
fn nonzero_probe_field(probe: YamlRef<'_>, field: &str) -> Option<u64> {
    probe.u64_at(field).filter(|count| *count > 0)
}

/// Bounds on the time from a container's start until it serves, in seconds.
#[derive(Clone, Copy, Debug)]
struct StartUpTimeBounds {
    min_seconds: u64,
    max_seconds: u64,
    /// The pod condition that the start-up time bounds come from.
    location: Location,
}

impl StartUpTimeBounds {
    fn to_toml(self) -> LineValue {
        toml_uniform([self.min_seconds, self.max_seconds].map(toml_seconds))
    }
}

/// Sets the workload's `readiness`, `liveness`, `startup` and `start_up` keys. Call this after its containers have
/// been classified.
pub(crate) fn import_probe_settings(app: &mut App<'_>) {
    let [readiness, liveness, startup] =
        ["readinessProbe", "livenessProbe", "startupProbe"].map(|field| Probe::slowest_among_containers(app, field));
    app.table.unsimulated_inputs.extend(undefined_port_gap(app));
    app.table.unsimulated_inputs.extend(other_host_gap(app));
    app.table.unsimulated_inputs.extend(vacuous_probe_gap(app));
    let measured = estimate_start_up(&app.pods, readiness, startup);
    // A startup probe suspends the liveness probe until the container has started.
    let killing_probe = if startup.is_some() { "startup" } else { "liveness" };
    for (key, probe) in [("readiness", readiness), ("liveness", liveness), ("startup", startup)] {
        let Some(probe) = probe else { continue };
        // If the simulated startup or liveness probe would kill a container that starts as slowly as the live pods did,
        // raise its initial delay: the real probe let those pods start.
        match measured.filter(|start_up| key == killing_probe && start_up.max_seconds > probe.seconds_until_failure()) {
            Some(start_up) => app.table.add_assumed(
                Basis::Derived,
                key,
                Probe { initial_delay_seconds: start_up.max_seconds, ..probe }.to_toml(),
                "initial delay raised to `start_up`, because the live pods pass this probe before they are Ready",
            ),
            None => app.table.add_from_input(key, probe.to_toml(), probe.yaml.location()),
        }
    }
    let is_probed = app.application().is_none_or(|application| application.probe.is_some());
    match measured {
        Some(bounds) if is_probed => app.table.add_from_input("start_up", bounds.to_toml(), bounds.location),
        Some(bounds) if bounds.min_seconds > 0 => {
            let reason = "the live pods took this long to become Ready, but the application has no probe of its own";
            app.table.add_assumed(Guess::StartUp, "start_up", bounds.to_toml(), reason);
        }
        Some(_) | None => {
            let reason = "manifests do not specify start-up times; live pods with a readiness probe show them";
            app.table.add_assumed(Guess::StartUp, "start_up", toml_uniform(ASSUMED_START_UP_RANGE), reason);
        }
    }
}

/// The port name of a readiness or startup probe that its own container does not define. The kubelet discards every
/// result of such a probe.
///
/// Sources: kubernetes `pkg/probe/util.go`, `ResolveContainerPort`; `pkg/kubelet/prober/worker.go`, `doProbe`.
fn undefined_port(pod_spec: YamlRef<'_>) -> Option<YamlRef<'_>> {
    const PROBE_PORT_PATHS: [&str; 4] = [
        "readinessProbe.httpGet.port",
        "readinessProbe.tcpSocket.port",
        "startupProbe.httpGet.port",
        "startupProbe.tcpSocket.port",
    ];
    running_containers(pod_spec).find_map(|container| {
        let is_defined = |port: &YamlRef<'_>| container.items_at("ports").any(|it| it.text_at("name") == port.text());
        let is_name =
            |port: &YamlRef<'_>| port.as_int().is_none() && port.text().is_some_and(|it| !it.contains(['$', '{']));
        PROBE_PORT_PATHS.iter().filter_map(|path| container.get(path)).find(|port| is_name(port) && !is_defined(port))
    })
}

/// Reports an [undefined port](undefined_port), unless the live pods have it too, and so show whether they are Ready.
fn undefined_port_gap(app: &App<'_>) -> Option<UnsimulatedInput> {
    let mut live_specs = app.pods.iter().map(|pod| pod.yaml.field("status").and(pod.yaml.field("spec")));
    let is_shown = !app.pods.is_empty() && live_specs.all(|spec| spec.and_then(undefined_port).is_some());
    if is_shown || app.replicas.value == 0 {
        return None;
    }
    let port = undefined_port(app.pod_spec)?;
    let message = format!(
        "a probe of {} uses the port name `{}`, which its container does not define, so the pods never become Ready; \
         they are simulated as healthy",
        app.object.display_name(),
        port.text()?
    );
    let fix = "give one of the container's `ports` that name, or use the port number in the probe";
    let gap = UnsimulatedInput::for_unsupported_field("port", &app.object, message, fix);
    Some(gap.with_location(port.location()).restricting(&app.name))
}

/// Reports a probe that has a `host`. The kubelet connects from the node, so the probe need not reach the pod at all,
/// and `localhost` is the node unless the pod uses its network.
fn other_host_gap(app: &App<'_>) -> Option<UnsimulatedInput> {
    let probes = |container: YamlRef<'_>| {
        let kinds = ["readinessProbe", "startupProbe", "livenessProbe"];
        let probes = kinds.into_iter().filter_map(|it| container.field(it));
        let mut hosts = probes.filter_map(|probe| probe.get("httpGet.host").or(probe.get("tcpSocket.host")));
        hosts.find(|host| host.text().is_some_and(|text| !text.is_empty())).map(YamlRef::location)
    };
    if app.pod_spec.is_true_at("hostNetwork") || app.replicas.value == 0 {
        return None;
    }
    let location = app.containers().find_map(probes)?;
    let message = format!(
        "a probe of {} sets `host`, so the kubelet does not probe the pod; it is simulated as if it did",
        app.object.display_name()
    );
    let fix = "remove `host`, which then defaults to the pod's address";
    let gap = UnsimulatedInput::for_unsupported_field("host", &app.object, message, fix);
    Some(gap.with_location(location).restricting(&app.name))
}

/// Reports a server's probe that succeeds whether or not it listens, so that a new pod gets requests too early.
fn vacuous_probe_gap(app: &App<'_>) -> Option<UnsimulatedInput> {
    let is_server = app.has_service || app.unexposed_port.is_some();
    let probe = app.application()?.probe.filter(|_| is_server && app.replicas.value > 0)?;
    let command = probe.items_at("exec.command").filter_map(YamlRef::text).collect_vec();
    if !ignores_server(&command) {
        return None;
    }
    let message = format!(
        "a probe of {} does not ask its server, so a pod can be Ready before it serves; it is simulated as a real check",
        app.object.display_name()
    );
    let fix = "probe the server itself, with `httpGet`, `tcpSocket` or `grpc`";
    Some(UnsimulatedInput::for_unsupported_field("exec", &app.object, message, fix).with_location(probe.location()))
}

fn ignores_server(command: &[&str]) -> bool {
    match command {
        [shell, flag, script, ..] if is_shell_script_flag(shell, flag) => {
            // A filter, a redirection or an exit code does not make `ps` or `pgrep` ask the server.
            let script = script.trim().trim_end_matches("|| exit 1");
            let is_simple = !script.trim().contains([';', '<', '$', '`', '\n']) && !script.contains("&&");
            let mut stages = script.split('|').map(|stage| stage.split_whitespace().collect_vec());
            is_simple
                && stages.next().is_some_and(|first| ignores_server(&first) && !first.iter().any(is_bash_socket))
                && stages.all(|stage| stage.first() == Some(&"grep"))
        }
        ["exit", "0"] => true,
        [program, ..] => matches!(path_base_name(program), "true" | ":" | "echo" | "pgrep" | "pidof" | "ps"),
        [] => false,
    }
}

fn is_bash_socket(word: &&str) -> bool {
    word.contains("/dev/tcp") || word.contains("/dev/udp")
}

/// Estimates the start-up time from the median live pod. `None` without a readiness or startup probe, because the pod
/// is then Ready before it serves.
fn estimate_start_up(
    pods: &[Object<'_>],
    readiness: Option<Probe<'_>>,
    startup: Option<Probe<'_>>,
) -> Option<StartUpTimeBounds> {
    let probe = readiness.or(startup)?;
    let allowed = probe.initial_delay_seconds + startup.map_or(0, Probe::seconds_until_failure);
    let probed_pods = pods.iter().filter(|pod| !lacks_probes(pod));
    let mut samples = probed_pods.filter_map(seconds_to_ready).collect_vec();
    samples.retain(|(time, _)| *time <= MAX_STARTUP_SECONDS + allowed);
    samples.dyn_sort();
    let (time, location) = *samples.get(samples.len() / 2)?;
    // The container was serving by the first of the `successThreshold` probes that made it Ready, which gives the upper
    // bound on its start-up time. Use at least 1 s, because timestamps have whole seconds.
    let max_seconds = time.saturating_sub(probe.period_seconds * (probe.success_threshold - 1)).max(1);
    let previous_probe_time = max_seconds.saturating_sub(probe.period_seconds);
    // The lower bound on the start-up time is the time of the last failed probe, or 0 if the first probe passed.
    let min_seconds = if previous_probe_time < probe.initial_delay_seconds { 0 } else { previous_probe_time };
    Some(StartUpTimeBounds { min_seconds, max_seconds, location })
}

/// Whether a live pod has neither a readiness nor a startup probe, for example because it predates their addition to
/// the pod template.
fn lacks_probes(pod: &Object<'_>) -> bool {
    let mut containers = pod.yaml.items_at("spec.containers").chain(pod.yaml.items_at("spec.initContainers"));
    pod.is_exported_from_cluster()
        && containers.all(|it| it.field("readinessProbe").or(it.field("startupProbe")).is_none())
}

/// Seconds from the start of a pod's containers until all containers were ready, and the location of that condition.
fn seconds_to_ready(pod: &Object<'_>) -> Option<(u64, Location)> {
    // Prefer the `ContainersReady` condition, because `Ready` also waits for readiness gates.
    let condition = |kind| pod.yaml.items_at("status.conditions").find(|it| it.text_at("type") == Some(kind));
    let ready = condition("ContainersReady").or_else(|| condition("Ready"));
    let ready = ready.filter(|it| it.text_at("status") == Some("True"))?.field("lastTransitionTime")?;
    let containers = pod.yaml.items_at("status.containerStatuses");
    let starts = containers.clone().filter_map(|it| parse_unix_seconds(it.get("state.running.startedAt")?));
    let has_restarted = containers.filter_map(|it| it.u64_at("restartCount")).any(|count| count > 0);
    let started = if has_restarted { starts.max() } else { starts.min() }?;
    // The regular containers wait for the startup probes of native sidecars.
    let waited = pod.yaml.items_at("spec.initContainers").filter(|it| it.field("startupProbe").is_some());
    let waited: u64 = waited.filter_map(|it| Some(init_seconds(pod, it.text_at("name")?)?.0)).sum();
    Some((parse_unix_seconds(ready)?.checked_sub(started)? + waited, ready.location()))
}
