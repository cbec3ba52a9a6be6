//! Changes to how pods start and stop: preStop hooks, the grace period, probes and mesh proxies.

use super::change::FieldValues;
use super::edit::{Edit, FieldPath};
use super::harmless;
use super::obstacles::ManualChangeReason;
use super::planner::{PatchPlanner, PlanResult, PlannedEdits, WorkloadWithServices};
use super::yaml::{CommentedMapEntry, Yaml};
use crate::base::{Collect, DynSort};
use crate::import::apps::lifecycle::hooks::{self, PreStopEffect};
use crate::import::apps::lifecycle::images;
use crate::import::apps::lifecycle::mesh::{self, ISTIO_PROXY_CONFIG_ANNOTATION};
use crate::import::apps::lifecycle::termination::{DEFAULT_GRACE_PERIOD_SECONDS, SLEEP_ACTION_SINCE_K8S_MINOR};
use crate::import::apps::{App, PodContainer};
use crate::import::syntax::tree::YamlRef;

/// The path of the preStop hook with which Envoy Gateway drains its proxies.
const ENVOY_GATEWAY_SHUTDOWN_PATH: &str = "/shutdown/ready";

/// The least time that a container gets to shut down after its preStop hook, in seconds; an estimate.
const MIN_SHUTDOWN_SECONDS: u64 = 5;
/// The first Kubernetes minor version that enables native sidecars by default. Source: KEP-753.
const NATIVE_SIDECAR_SINCE_K8S_MINOR: u16 = 29;
/// The port on which Istio's proxy reports its readiness. Source: istio.io, Application Requirements.
const ISTIO_STATUS_PORT: u64 = 15021;
/// The default `drainDuration`, after which Istio's proxy stops listening. Source: istio `pkg/config/mesh/mesh.go`.
const ISTIO_DRAIN_SECONDS: u64 = 45;

const PRE_STOP_PATCH_COMMENT: &str = "Keeps the pod serving until kube-proxy and load balancers stop routing to it.";
const READINESS_PROBE_PATCH_COMMENT: &str =
    "The pod gets requests, and a drain continues, only once the server is ready.";

impl<'r, 'a> WorkloadWithServices<'r, 'a> {
    fn client_facing_ports(&self) -> Vec<&'a str> {
        self.services.iter().flat_map(|service| &service.client_ports).copied().collect_vec()
    }

    /// The container with this name in the scenario, or for `None` the application's container.
    pub(super) fn container(&self, name: Option<&str>) -> Result<&'r PodContainer<'a>, ManualChangeReason> {
        let found = name.map_or(self.app.application(), |name| self.app.parts.iter().find(|part| part.name == name));
        found.ok_or_else(|| "The manifests do not show that container.".to_owned())
    }

    fn serving_containers(&self) -> Vec<&'r PodContainer<'a>> {
        self.app.parts.iter().filter(|part| part.needed).collect_vec()
    }

    /// The TCP port on which a container serves, as a number or a name. A port that only a Service names does not
    /// count, because nothing may listen on it.
    fn serving_tcp_port(&self, container: YamlRef<'a>) -> Option<Yaml> {
        let is_tcp = |port: &YamlRef<'_>| matches!(port.text_at("protocol"), None | Some("TCP"));
        let clients = self.client_facing_ports();
        let ports = self.services.iter().flat_map(|service| service.object.yaml.items_at("spec.ports")).filter(is_tcp);
        let mut targets = ports.filter_map(|port| port.field("targetPort").or(port.field("port"))).collect_vec();
        targets.dyn_sort_by_key(|target| !target.text().is_some_and(|it| clients.contains(&it)));
        let declared = container.items_at("ports").filter(is_tcp);
        let probes = ["startupProbe", "livenessProbe"].into_iter().filter_map(|probe| container.field(probe));
        let probed = probes.flat_map(|probe| ["httpGet.port", "grpc.port", "tcpSocket.port"].map(|it| probe.get(it)));
        let known = declared.flat_map(|port| [port.field("containerPort"), port.field("name")]).chain(probed);
        let known = known.flatten().filter_map(YamlRef::text).collect_vec();
        let port = targets.iter().find(|target| target.text().is_some_and(|port| known.contains(&port)));
        port.map(|port| port.as_int().map_or_else(|| Yaml::from_parsed(*port), Yaml::Integer))
    }
}

#[derive(Default)]
struct PreStopHookEdits {
    edits: Vec<Edit>,
    /// Seconds of sleep inserted before the hook's other commands. The grace period must grow by as much.
    inserted_sleep_seconds: u64,
    /// Whether the edits make the preStop hook depend on a `sleep` program in the container image.
    needs_sleep_binary: bool,
}

impl<'a> PatchPlanner<'_, 'a> {
    fn current_grace_period(&self, app: &App<'a>) -> u64 {
        self.object_with_planned_edits(&app.object)
            .u64_at("spec.template.spec.terminationGracePeriodSeconds")
            .unwrap_or(DEFAULT_GRACE_PERIOD_SECONDS)
    }

    /// Raises the termination grace period to at least `seconds`. Fails if that is necessary and the user forbids it.
    pub(super) fn raise_grace_period(&self, app: &App<'a>, seconds: u64) -> Result<Option<Edit>, ManualChangeReason> {
        if self.current_grace_period(app) >= seconds {
            return Ok(None);
        }
        if self.kept.contains(&format!("app.{}.grace", app.name)) {
            return Err(format!("That needs a grace period of {seconds} s, which --keep rules out."));
        }
        let reason = "Covers the preStop hook and the time that the server needs to shut down.";
        Ok(Some(Edit::set(FieldPath::in_pod_spec("terminationGracePeriodSeconds"), seconds, reason)))
    }

    /// Makes a container's preStop hook sleep for `seconds`. Also raises the grace period if necessary, because the API
    /// server rejects a `sleep` action that exceeds it.
    pub(super) fn plan_pre_stop_sleep(
        &self,
        app: &App<'a>,
        container: &PodContainer<'a>,
        seconds: u64,
    ) -> PlanResult<'a> {
        let hook = self.pre_stop_sleep_edits(container, seconds)?;
        let before = app.pod_spec.u64_at("terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE_PERIOD_SECONDS);
        let inserted = Some(hook.inserted_sleep_seconds).filter(|inserted| *inserted > 0);
        let grace = inserted.map_or(0, |inserted| before + inserted).max(seconds + MIN_SHUTDOWN_SECONDS);
        let note = hook.needs_sleep_binary.then_some(
            "the preStop hook runs `sleep` in the container. Check that the image has it; distroless and scratch \
             images do not, and the hook then has no effect.",
        );
        let edits = self.raise_grace_period(app, grace)?.into_iter().chain(hook.edits);
        Ok(PlannedEdits::for_object(app.object, edits).with_note_for_reviewer(note))
    }

    fn pre_stop_sleep_edits(
        &self,
        server: &PodContainer<'a>,
        seconds: u64,
    ) -> Result<PreStopHookEdits, ManualChangeReason> {
        let path = FieldPath::in_container(server, "lifecycle.preStop");
        let name = server.yaml.text_at("name").unwrap_or_default();
        let existing = server.yaml.get("lifecycle.preStop").filter(|at| at.map_entries().next().is_some());
        // Keep an existing hook that does more than sleep, unless it is a `tcpSocket` hook, which always fails.
        if let Some(at) = existing.filter(|at| !hooks::hook_only_sleeps(*at) && at.field("tcpSocket").is_none()) {
            if at.text_at("httpGet.path") == Some(ENVOY_GATEWAY_SHUTDOWN_PATH) {
                return Err(format!(
                    "Keep the hook. In the EnvoyProxy, set `spec.shutdown.minDrainDuration` to {seconds}s, and \
                     `drainTimeout` to at least that."
                ));
            }
            return prepend_sleep_to_hook(server, at, seconds).ok_or_else(|| {
                format!("Container `{name}` has a hook that does other work, so add the sleep at its start by hand.")
            });
        }
        let seconds = seconds
            .max(existing.map_or(0, |at| hooks::analyze_pre_stop_hook(at).sigterm_delay_millis().div_ceil(1000)));
        let is_native = self.oldest_version.at_least(1, SLEEP_ACTION_SINCE_K8S_MINOR);
        if !is_native && images::lacks(server.yaml, "sleep").is_some() {
            return Err(format!(
                "The image of container `{name}` has no `sleep` program, and the `sleep` action needs Kubernetes 1.30, \
                 so delay the shutdown in the application."
            ));
        }
        let (handler, edit) = if is_native {
            let reason = format!("{PRE_STOP_PATCH_COMMENT} Needs Kubernetes 1.30 or later.");
            ("sleep", Edit::set(path.join("sleep.seconds"), seconds, &reason))
        } else {
            let reason = format!("{PRE_STOP_PATCH_COMMENT} The image must contain `sleep`.");
            ("exec", Edit::set(path.join("exec.command"), Yaml::string_list(["sleep", &seconds.to_string()]), &reason))
        };
        let others = existing.into_iter().flat_map(YamlRef::map_entries).filter(|(key, _)| *key != handler);
        let removals =
            others.map(|(key, _)| Edit::remove(path.with_key_appended(key), "A hook can have only one handler."));
        let edits = [edit].into_iter().chain(removals).collect_vec();
        Ok(PreStopHookEdits { edits, inserted_sleep_seconds: 0, needs_sleep_binary: !is_native })
    }

    pub(super) fn plan_readiness_probe(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        timing: &FieldValues,
    ) -> PlanResult<'a> {
        let (object, servers) = (subject.app.object, subject.serving_containers());
        let path = |server: &PodContainer<'_>| FieldPath::in_container(server, "readinessProbe");
        let edited = self.object_with_planned_edits(&object);
        if let Some(probed) = servers.iter().find(|server| path(server).find_value_in(edited).is_some()) {
            let reason = "Changes how quickly the pod becomes Ready or not Ready.";
            return Ok(PlannedEdits::for_object(object, probe_timing_edits(&path(probed), timing, reason)));
        }
        self.plan_new_probe(subject, subject.container(None)?, timing)
    }

    /// Gives a container a readiness probe, unless it has one.
    pub(super) fn plan_new_probe(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        server: &PodContainer<'a>,
        timing: &FieldValues,
    ) -> PlanResult<'a> {
        let (object, path) = (subject.app.object, FieldPath::in_container(server, "readinessProbe"));
        if path.find_value_in(self.object_with_planned_edits(&object)).is_some() {
            return Ok(PlannedEdits::default());
        }
        if self.unprobed.contains(&object.definition()) {
            return Err(
                "A value of its chart turns probes off. Turn them on there, if the pod really serves.".to_owned()
            );
        }
        let served = || {
            let port = subject.serving_tcp_port(server.yaml)?;
            Some(probe_from_health_endpoint(server, &subject.app.parts).unwrap_or_else(|| tcp_probe(port)))
        };
        let NewReadinessProbe { fields, caveat, review_note: note } = istio_probe(server)
            .or_else(served)
            .ok_or("No Service targets a port that the container declares. Probe only a port that it listens on.")?;
        let reason = format!("{READINESS_PROBE_PATCH_COMMENT} {caveat}");
        let edit = Edit::set(path, probe_with_timing(fields, timing), &reason);
        Ok(PlannedEdits::for_object(object, [edit]).with_note_for_reviewer(note))
    }

    /// Sets the timing of each serving container's startup probe. A container without one gets a new startup probe with
    /// the same check as its liveness probe, if it has one.
    pub(super) fn plan_startup_probe(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        timing: &FieldValues,
    ) -> PlanResult<'a> {
        let reason = "Suspends the liveness probe, which would kill a container that starts slowly on a new node.";
        let mut edits = Vec::new();
        for server in subject.serving_containers() {
            let path = FieldPath::in_container(server, "startupProbe");
            if server.yaml.field("startupProbe").is_some() {
                edits.extend(probe_timing_edits(&path, timing, reason));
            } else if let Some(liveness) = server.yaml.field("livenessProbe") {
                let fields = copy_probe_handler(liveness, &["httpGet", "grpc", "tcpSocket", "exec"])
                    .ok_or("Copy the check of its livenessProbe, which may contain a credential.")?;
                edits.push(Edit::set(path, probe_with_timing(fields, timing), reason));
            }
        }
        match edits.is_empty() {
            true => Err("The livenessProbe is in another container, so copy its check there.".to_owned()),
            false => Ok(PlannedEdits::for_object(subject.app.object, edits)),
        }
    }

    fn mesh_proxy_annotations(&self, app: &App<'a>) -> Result<mesh::MeshProxyAnnotationNames, ManualChangeReason> {
        mesh::proxy_annotation_names(app, self.input.object_index)
            .ok_or_else(|| "No service mesh injects the proxy into these pods.".to_owned())
    }

    pub(super) fn plan_native_sidecar(&self, app: &App<'a>) -> PlanResult<'a> {
        self.require_minor_version(NATIVE_SIDECAR_SINCE_K8S_MINOR)?;
        let reason = "Makes the proxy a native sidecar, which stops only after the application has exited.";
        let edit = Edit::set(pod_annotation_path(self.mesh_proxy_annotations(app)?.native_sidecar), "true", reason);
        Ok(PlannedEdits::for_object(app.object, [edit])
            .with_note_for_reviewer(Some("check that your version of the mesh supports native sidecars.")))
    }

    pub(super) fn plan_sidecar_drain(&self, app: &App<'a>, seconds: u64) -> PlanResult<'a> {
        let reason = "Keeps the proxy forwarding requests until the application has stopped serving.";
        let istio_config = pod_annotation_path(ISTIO_PROXY_CONFIG_ANNOTATION);
        let edit = match self.mesh_proxy_annotations(app)?.exit_delay {
            Some(annotation) => Edit::set(pod_annotation_path(annotation), seconds.to_string(), reason),
            None if istio_config.find_value_in(app.object.yaml).is_some() => {
                return Err(format!(
                    "Set terminationDrainDuration in its pod annotation {ISTIO_PROXY_CONFIG_ANNOTATION}."
                ));
            }
            None if seconds > ISTIO_DRAIN_SECONDS => {
                let config = format!("{{terminationDrainDuration: {seconds}s, drainDuration: {seconds}s}}");
                Edit::set(istio_config, config, reason)
            }
            None => Edit::set(istio_config, format!("terminationDrainDuration: {seconds}s"), reason),
        };
        let edits = self.raise_grace_period(app, seconds + MIN_SHUTDOWN_SECONDS)?.into_iter().chain([edit]);
        Ok(PlannedEdits::for_object(app.object, edits))
    }
}

fn probe_timing_edits(probe: &FieldPath, timing: &FieldValues, reason: &str) -> Vec<Edit> {
    timing.iter().map(|(field, value)| Edit::set(probe.with_key_appended(field), value.clone(), reason)).collect_vec()
}

fn probe_with_timing(mut fields: Vec<CommentedMapEntry>, timing: &FieldValues) -> Yaml {
    fields.retain(|entry| timing.iter().all(|(field, _)| entry.key != *field));
    fields.extend(timing.iter().map(|(field, value)| CommentedMapEntry::new(field, value.clone())));
    Yaml::Map(fields)
}

fn pod_annotation_path(name: &str) -> FieldPath {
    FieldPath::new("spec.template.metadata.annotations").with_key_appended(name)
}

/// Inserts a sleep at the start of a preStop hook of the form `sh -c SCRIPT`. At the end of the script, the sleep could
/// run after the server has stopped.
fn prepend_sleep_to_hook(server: &PodContainer<'_>, hook: YamlRef<'_>, seconds: u64) -> Option<PreStopHookEdits> {
    let slept = match hooks::analyze_pre_stop_hook(hook) {
        PreStopEffect::Sleeps { millis, .. } => millis / 1000,
        PreStopEffect::Estimated { .. } | PreStopEffect::NoDelay { .. } => 0,
    };
    let command: Vec<&str> = hook.items_at("exec.command").map(YamlRef::text).collect::<Option<_>>()?;
    let [shell, flag, script] = command[..] else { return (slept >= seconds).then(PreStopHookEdits::default) };
    // Give up unless the hook is a shell script without secrets, in an image that has `sleep`. Also give up on an empty
    // script, because the YAML parser replaces very long strings with empty ones.
    let is_script = hooks::is_shell_script_flag(shell, flag) && !script.is_empty();
    if !is_script || !harmless::script(script) || images::lacks(server.yaml, shell).is_some() {
        return None;
    }
    let Some(inserted @ 1..) = seconds.checked_sub(slept) else { return Some(PreStopHookEdits::default()) };
    let leading = script.strip_prefix("sleep ").and_then(|rest| {
        let (number, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        let ends = [";", "\n", " &&"].iter().any(|separator| rest.starts_with(separator));
        Some((number.parse::<u64>().ok().filter(|_| ends)?, rest))
    });
    let script = match leading {
        Some((before, rest)) => format!("sleep {}{rest}", before + inserted),
        None => format!("sleep {inserted}{}{script}", if script.contains('\n') { "\n" } else { "; " }),
    };
    let path = FieldPath::in_container(server, "lifecycle.preStop.exec.command");
    let reason = format!("{PRE_STOP_PATCH_COMMENT} The rest of the hook is unchanged.");
    let edit = Edit::set(path, Yaml::string_list([shell, flag, &script]), &reason);
    Some(PreStopHookEdits { edits: vec![edit], inserted_sleep_seconds: inserted, needs_sleep_binary: false })
}

struct NewReadinessProbe {
    fields: Vec<CommentedMapEntry>,
    /// A sentence that is appended to the YAML comment above the probe.
    caveat: &'static str,
    review_note: Option<&'static str>,
}

/// Copies a probe's handler (such as `httpGet`) and timeout for use in a new probe. `None` if the handler type is not
/// in `handlers`, or if the handler may contain a secret or has an empty argument.
fn copy_probe_handler(probe: YamlRef<'_>, handlers: &[&str]) -> Option<Vec<CommentedMapEntry>> {
    let found = handlers.iter().find_map(|key| Some((key, probe.field(key)?)));
    let (key, handler) = found.filter(|(_, handler)| harmless::handler(*handler))?;
    // Copy an `exec` probe's arguments as strings, even those that look like numbers. Give up on an empty argument,
    // because the YAML parser replaces very long strings with empty ones.
    let command: Vec<&str> =
        handler.items_at("command").map(|word| word.text().filter(|it| !it.is_empty())).collect::<Option<_>>()?;
    let handler = if command.is_empty() {
        Yaml::from_parsed(handler)
    } else {
        Yaml::map([("command", Yaml::string_list(command))])
    };
    let timeout = probe.u64_at("timeoutSeconds").map(|seconds| CommentedMapEntry::new("timeoutSeconds", seconds));
    Some([CommentedMapEntry::new(key, handler)].into_iter().chain(timeout).collect_vec())
}

fn istio_probe(server: &PodContainer<'_>) -> Option<NewReadinessProbe> {
    let request = Yaml::map([("path", "/healthz/ready".into()), ("port", ISTIO_STATUS_PORT.into())]);
    (server.yaml.text_at("name") == Some("istio-proxy")).then(|| NewReadinessProbe {
        fields: vec![CommentedMapEntry::new("httpGet", request)],
        caveat: "Istio injects the same check.",
        review_note: None,
    })
}

/// A probe of an HTTP or gRPC health endpoint that the container is known to have.
fn probe_from_health_endpoint(server: &PodContainer<'_>, parts: &[PodContainer<'_>]) -> Option<NewReadinessProbe> {
    let container = server.yaml;
    let probes = ["startupProbe", "livenessProbe"].into_iter().filter_map(|field| container.field(field));
    let fields = probes
        .filter(|probe| server.answering(*probe, parts).name == server.name)
        .find_map(|probe| copy_probe_handler(probe, &["httpGet", "grpc"]))?;
    Some(NewReadinessProbe {
        fields,
        caveat: "Uses the endpoint of the startup or liveness probe. Check that it fails until the server can serve.",
        review_note: Some(
            "the new readiness probe uses the endpoint of the startup or liveness probe. Check that it fails until the \
             server can serve.",
        ),
    })
}

fn tcp_probe(port: Yaml) -> NewReadinessProbe {
    NewReadinessProbe {
        fields: vec![CommentedMapEntry::new("tcpSocket", Yaml::map([("port", port)]))],
        caveat: "A TCP check also passes while the server answers 503, so point it at a real readiness endpoint.",
        review_note: Some(
            "the new readiness probe only checks that the port is open, so it also passes while the server answers \
             503. Point it at a real readiness endpoint (httpGet or grpc). It never passes if the server listens only \
             on loopback.",
        ),
    }
}
