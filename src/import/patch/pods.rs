//! Changes to how pods start and stop: preStop hooks, the grace period, probes and mesh proxies.

use super::change::Fields;
use super::edit::{Edit, Path};
use super::planner::{Obstacle, Planner, Steps, Subject};
use super::yaml::{Entry, Yaml};
use crate::base::ColdSort;
use crate::import::apps::hooks::{self, Hook};
use crate::import::apps::termination::{DEFAULT_GRACE, SLEEP_ACTION_MINOR, servers};
use crate::import::apps::{App, mesh};
use crate::import::node::At;

/// The least time that a server gets to shut down after its hook, in seconds; an estimate.
const SHUTDOWN_MARGIN: u64 = 5;
/// The first minor version that enables native sidecars by default. Source: KEP-753.
const NATIVE_SIDECAR_MINOR: u16 = 29;
/// Parts of the names of images that contain neither a shell nor `sleep`.
const BARE_IMAGES: [&str; 2] = ["distroless", "coredns"];
/// Words that suggest a credential. Text that contains one is not copied into a patch, which may be committed.
const SECRET_WORDS: [&str; 7] = ["authorization", "bearer", "passw", "secret", "token", "apikey", "api-key"];
/// The port on which Istio's proxy reports its readiness. Source: istio.io, Application Requirements.
const ISTIO_STATUS_PORT: u64 = 15021;

const HOOK_REASON: &str = "Keeps the pod serving until kube-proxy and load balancers stop routing to it.";
const PROBE_REASON: &str = "The pod gets requests, and a drain continues, only once the server is ready.";

/// A container that serves requests, and its position in the pod template.
#[derive(Clone, Copy)]
struct Server<'a> {
    index: usize,
    at: At<'a>,
}

impl<'a> Subject<'_, 'a> {
    fn client_ports(&self) -> Vec<&'a str> {
        self.services.iter().flat_map(|service| &service.client_ports).copied().collect()
    }

    fn servers(&self) -> Vec<Server<'a>> {
        let serving = servers(self.app, &self.client_ports());
        let all = self.app.pod.list("containers").enumerate().map(|(index, at)| Server { index, at });
        all.filter(|server| serving.iter().any(|it| std::ptr::eq(it.node, server.at.node))).collect()
    }

    /// The TCP port on which a container serves, as a number or a name.
    fn tcp_port(&self, container: At<'a>) -> Option<Yaml> {
        let is_tcp = |port: &At<'_>| matches!(port.text_at("protocol"), None | Some("TCP"));
        let clients = self.client_ports();
        let ports = self.services.iter().flat_map(|service| service.object.at.list("spec.ports")).filter(is_tcp);
        let mut targets: Vec<At<'_>> = ports.filter_map(|port| port.key("targetPort").or(port.key("port"))).collect();
        targets.cold_sort_by_key(|target| !target.text().is_some_and(|it| clients.contains(&it)));
        let declared = container.list("ports").filter(is_tcp);
        let is_declared = |target: &&At<'_>| {
            declared.clone().any(|port| ["containerPort", "name"].iter().any(|key| port.text_at(key) == target.text()))
        };
        let port = targets.iter().find(is_declared).or(targets.iter().find(|target| target.whole().is_some()));
        port.map(|port| port.whole().map_or_else(|| Yaml::of(*port), Yaml::Integer))
    }
}

fn lacks_sleep(container: At<'_>) -> bool {
    let image = container.text_at("image").unwrap_or_default();
    BARE_IMAGES.iter().any(|part| image.contains(part)) && !image.contains("debug")
}

fn may_hold_secret(text: &str) -> bool {
    let text = text.to_lowercase();
    SECRET_WORDS.iter().any(|word| text.contains(word))
}

/// The edits to one container's preStop hook.
#[derive(Default)]
struct HookEdits {
    edits: Vec<Edit>,
    /// Seconds of sleep inserted before the hook's other commands. The grace period must grow by as much.
    inserted: u64,
    /// Whether the hook starts to depend on the image's `sleep` program.
    needs_program: bool,
}

impl<'a> Planner<'_, 'a> {
    fn current_grace(&self, app: &App<'a>) -> u64 {
        self.current(&app.object).count_at("spec.template.spec.terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE)
    }

    /// Raises the termination grace period to at least `seconds`.
    pub(super) fn grace(&self, app: &App<'a>, seconds: u64) -> Option<Edit> {
        let reason = "Covers the preStop hook and the time that the server needs to shut down.";
        (self.current_grace(app) < seconds)
            .then(|| Edit::set(Path::pod("terminationGracePeriodSeconds"), seconds, reason))
    }

    /// Makes the serving containers' preStop hooks sleep for `seconds`. Also raises the grace period if necessary,
    /// because the API server rejects a `sleep` action that exceeds it.
    pub(super) fn pre_stop(&self, subject: &Subject<'_, 'a>, seconds: u64) -> Result<Steps<'a>, Obstacle> {
        let app = subject.app;
        let hooks = subject.servers().into_iter().map(|server| self.hook(server, seconds));
        let hooks: Vec<HookEdits> = hooks.collect::<Result<_, _>>()?;
        let before = app.pod.count_at("terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE);
        let inserted = hooks.iter().map(|hook| hook.inserted).max().filter(|inserted| *inserted > 0);
        let grace = inserted.map_or(0, |inserted| before + inserted).max(seconds + SHUTDOWN_MARGIN);
        let note = hooks.iter().any(|hook| hook.needs_program).then_some(
            "the preStop hook runs `sleep` in the container. Check that the image has it; distroless and scratch \
             images do not, and the hook then has no effect.",
        );
        let edits = self.grace(app, grace).into_iter().chain(hooks.into_iter().flat_map(|hook| hook.edits));
        Ok(Steps::of(app.object, edits).noting(note))
    }

    /// [`Planner::pre_stop`] chooses the handler, so this only checks that the hooks were written.
    pub(super) fn pre_stop_kind(&self, subject: &Subject<'_, 'a>) -> Result<Steps<'a>, Obstacle> {
        let (before, after) = (subject.app.object.at, self.current(&subject.app.object));
        let hook = |server: &Server<'_>, at| Path::container(server.index, "lifecycle.preStop").find(at).map(Yaml::of);
        match subject.servers().iter().any(|server| hook(server, before) != hook(server, after)) {
            true => Ok(Steps::default()),
            false => Err("The patch does not change the hook.".to_owned()),
        }
    }

    fn hook(&self, server: Server<'a>, seconds: u64) -> Result<HookEdits, Obstacle> {
        let path = Path::container(server.index, "lifecycle.preStop");
        let name = server.at.text_at("name").unwrap_or_default();
        let existing = server.at.get("lifecycle.preStop").filter(|at| at.entries().next().is_some());
        // A tcpSocket handler always fails, so nothing is lost by replacing it.
        if let Some(at) = existing.filter(|at| !hooks::only_waits(*at) && at.key("tcpSocket").is_none()) {
            return extend_hook(server, at, seconds).ok_or_else(|| {
                format!("Container `{name}` has a hook that does other work, so add the sleep at its start.")
            });
        }
        let seconds = seconds.max(existing.map_or(0, |at| hooks::hook(at).millis().div_ceil(1000)));
        let is_native = self.version.at_least(1, SLEEP_ACTION_MINOR);
        if !is_native && lacks_sleep(server.at) {
            return Err(format!(
                "The image of container `{name}` has no `sleep` program, and the `sleep` action needs Kubernetes 1.30, \
                 so delay the shutdown in the application."
            ));
        }
        let (handler, edit) = if is_native {
            let reason = format!("{HOOK_REASON} Needs Kubernetes 1.30 or later.");
            ("sleep", Edit::set(path.join("sleep.seconds"), seconds, &reason))
        } else {
            let reason = format!("{HOOK_REASON} The image must contain `sleep`.");
            ("exec", Edit::set(path.join("exec.command"), Yaml::texts(["sleep", &seconds.to_string()]), &reason))
        };
        let others = existing.into_iter().flat_map(At::entries).filter(|(key, _)| *key != handler);
        let removals = others.map(|(key, _)| Edit::remove(path.key(key), "A hook can have only one handler."));
        Ok(HookEdits { edits: [edit].into_iter().chain(removals).collect(), inserted: 0, needs_program: !is_native })
    }

    pub(super) fn readiness(&self, subject: &Subject<'_, 'a>, timing: &Fields) -> Result<Steps<'a>, Obstacle> {
        let (object, servers) = (subject.app.object, subject.servers());
        let path = |server: &Server<'_>| Path::container(server.index, "readinessProbe");
        if let Some(probed) = servers.iter().find(|server| path(server).find(self.current(&object)).is_some()) {
            let reason = "Changes how quickly the pod becomes Ready or not Ready.";
            let edits = timing.iter().map(|(field, value)| Edit::set(path(probed).key(field), value.to_yaml(), reason));
            return Ok(Steps::of(object, edits));
        }
        // A pod is Ready once all its containers are, so one probe is enough.
        let reused = servers.iter().find_map(|server| Some((server, reused_probe(server.at)?)));
        let tcp = || servers.iter().find_map(|server| Some((server, tcp_probe(subject.tcp_port(server.at)?))));
        let (server, Probe { mut fields, caveat, note }) =
            reused.or_else(tcp).ok_or("The manifests show no TCP port or health endpoint to probe.")?;
        fields.retain(|entry| timing.iter().all(|(field, _)| entry.key != *field));
        fields.extend(timing.iter().map(|(field, value)| Entry::new(field, value.to_yaml())));
        let edit = Edit::set(path(server), Yaml::Map(fields), &format!("{PROBE_REASON} {caveat}"));
        Ok(Steps::of(object, [edit]).noting(note))
    }

    /// Gives each server that has a liveness probe a startup probe with the same check.
    pub(super) fn startup(&self, subject: &Subject<'_, 'a>, timing: &Fields) -> Result<Steps<'a>, Obstacle> {
        let reason = "Suspends the liveness probe, which would kill a container that starts slowly on a new node.";
        let mut edits = Vec::new();
        for server in subject.servers() {
            let path = Path::container(server.index, "startupProbe");
            if server.at.key("startupProbe").is_some() {
                edits.extend(timing.iter().map(|(field, value)| Edit::set(path.key(field), value.to_yaml(), reason)));
            } else if let Some(liveness) = server.at.key("livenessProbe") {
                let mut fields = copied_check(liveness, &["httpGet", "grpc", "tcpSocket", "exec"])
                    .ok_or("Copy the check of its livenessProbe, which may contain a credential.")?;
                fields.retain(|entry| timing.iter().all(|(field, _)| entry.key != *field));
                fields.extend(timing.iter().map(|(field, value)| Entry::new(field, value.to_yaml())));
                edits.push(Edit::set(path, Yaml::Map(fields), reason));
            }
        }
        match edits.is_empty() {
            true => Err("The livenessProbe is in another container, so copy its check there.".to_owned()),
            false => Ok(Steps::of(subject.app.object, edits)),
        }
    }

    fn injector(&self, app: &App<'a>) -> Result<mesh::Injector, Obstacle> {
        mesh::injector(app, self.input.lookup)
            .ok_or_else(|| "No service mesh injects the proxy into these pods.".to_owned())
    }

    pub(super) fn native_sidecar(&self, app: &App<'a>) -> Result<Steps<'a>, Obstacle> {
        self.requires(NATIVE_SIDECAR_MINOR)?;
        let reason = "Makes the proxy a native sidecar, which stops only after the application has exited.";
        let edit = Edit::set(pod_annotation(self.injector(app)?.native), "true", reason);
        Ok(Steps::of(app.object, [edit]).noting(Some("check that your version of the mesh supports native sidecars.")))
    }

    pub(super) fn sidecar_drain(&self, app: &App<'a>, seconds: u64) -> Result<Steps<'a>, Obstacle> {
        let reason = "Keeps the proxy forwarding requests until the application has stopped serving.";
        let edit = match self.injector(app)?.waits {
            Some(annotation) => Edit::set(pod_annotation(annotation), seconds.to_string(), reason),
            None if pod_annotation(mesh::ISTIO_CONFIG).find(app.object.at).is_some() => {
                return Err(format!("Set terminationDrainDuration in its pod annotation {}.", mesh::ISTIO_CONFIG));
            }
            None => {
                Edit::set(pod_annotation(mesh::ISTIO_CONFIG), format!("terminationDrainDuration: {seconds}s"), reason)
            }
        };
        Ok(Steps::of(app.object, self.grace(app, seconds + SHUTDOWN_MARGIN).into_iter().chain([edit])))
    }
}

fn pod_annotation(name: &str) -> Path {
    Path::new("spec.template.metadata.annotations").key(name)
}

/// Makes a hook of the form `sh -c SCRIPT` sleep first. A sleep at the script's end could run after the server has
/// stopped.
fn extend_hook(server: Server<'_>, hook: At<'_>, seconds: u64) -> Option<HookEdits> {
    let slept = match hooks::hook(hook) {
        Hook::Sleeps { millis, .. } => millis / 1000,
        Hook::Estimated { .. } | Hook::NoDelay { .. } => 0,
    };
    let command: Vec<&str> = hook.list("exec.command").map(At::text).collect::<Option<_>>()?;
    let [shell, flag, script] = command[..] else { return (slept >= seconds).then(HookEdits::default) };
    // The parser replaces a very long script with an empty string.
    if !hooks::runs_script(shell, flag) || script.is_empty() || may_hold_secret(script) || lacks_sleep(server.at) {
        return None;
    }
    let Some(inserted @ 1..) = seconds.checked_sub(slept) else { return Some(HookEdits::default()) };
    let leading = script.strip_prefix("sleep ").and_then(|rest| {
        let (number, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        let ends = [";", "\n", " &&"].iter().any(|separator| rest.starts_with(separator));
        Some((number.parse::<u64>().ok().filter(|_| ends)?, rest))
    });
    let script = match leading {
        Some((before, rest)) => format!("sleep {}{rest}", before + inserted),
        None => format!("sleep {inserted}{}{script}", if script.contains('\n') { "\n" } else { "; " }),
    };
    let path = Path::container(server.index, "lifecycle.preStop.exec.command");
    let edit = Edit::set(
        path,
        Yaml::texts([shell, flag, &script]),
        &format!("{HOOK_REASON} The rest of the hook is unchanged."),
    );
    Some(HookEdits { edits: vec![edit], inserted, needs_program: false })
}

/// A new readiness probe.
struct Probe {
    fields: Vec<Entry>,
    /// A sentence that is appended to the YAML comment above the probe.
    caveat: &'static str,
    note: Option<&'static str>,
}

/// The handler and timeout of a probe, if it has one of these handlers and can be copied.
fn copied_check(probe: At<'_>, handlers: &[&str]) -> Option<Vec<Entry>> {
    let (key, handler) = handlers.iter().find_map(|key| Some((key, probe.key(key)?)))?;
    // Command arguments stay strings even if they look like numbers. An empty argument was too long for the parser to
    // keep.
    let command: Vec<&str> =
        handler.list("command").map(|word| word.text().filter(|it| !it.is_empty())).collect::<Option<_>>()?;
    let handler = if command.is_empty() { Yaml::of(handler) } else { Yaml::map([("command", Yaml::texts(command))]) };
    let timeout = probe.count_at("timeoutSeconds").map(|seconds| Entry::new("timeoutSeconds", seconds));
    (!may_hold_secret(&handler.render())).then(|| [Entry::new(key, handler)].into_iter().chain(timeout).collect())
}

/// A probe of an HTTP or gRPC health endpoint that the container is known to have.
fn reused_probe(container: At<'_>) -> Option<Probe> {
    if container.text_at("name") == Some("istio-proxy") {
        let request = Yaml::map([("path", "/healthz/ready".into()), ("port", ISTIO_STATUS_PORT.into())]);
        return Some(Probe {
            fields: vec![Entry::new("httpGet", request)],
            caveat: "Istio injects the same check.",
            note: None,
        });
    }
    let mut probes = ["startupProbe", "livenessProbe"].into_iter().filter_map(|field| container.key(field));
    let fields = probes.find_map(|probe| copied_check(probe, &["httpGet", "grpc"]))?;
    Some(Probe {
        fields,
        caveat: "Uses the endpoint of the startup or liveness probe. Check that it fails until the server can serve.",
        note: Some(
            "the new readiness probe uses the endpoint of the startup or liveness probe. Check that it fails until the \
             server can serve.",
        ),
    })
}

fn tcp_probe(port: Yaml) -> Probe {
    Probe {
        fields: vec![Entry::new("tcpSocket", Yaml::map([("port", port)]))],
        caveat: "A TCP check also passes while the server answers 503, so point it at a real readiness endpoint.",
        note: Some(
            "the new readiness probe only checks that the port is open, so it also passes while the server answers \
             503. Point it at a real readiness endpoint (httpGet or grpc).",
        ),
    }
}
