//! Converts workloads into `[app.NAME]` tables. Each submodule handles one aspect, such as probes or volumes.

pub(super) mod cron_jobs;
pub(super) mod custom_resources;
pub(super) mod eviction_annotations;
pub(super) mod injectors;
pub(super) mod job_pods;
pub(super) mod jobs;
mod label_index;
pub(crate) mod lifecycle;
pub(super) mod namespaces;
pub(super) mod needs;
pub(crate) mod network;
pub(super) mod operator_workloads;
mod pdb_jobs;
pub(crate) mod pdbs;
pub(super) mod proportional_scaling;
mod queue_workers;
pub(super) mod role_evidence;
pub(super) mod rollout;
pub(super) mod scaling;
pub(crate) mod scheduling;
pub(crate) mod settings;
pub(crate) mod software;
pub(super) mod stores;
pub(super) mod unknown_counts;
pub(super) mod webhooks;
pub(super) mod workloads;

use super::objects::kinds::Kind;
use super::objects::lookup::ObjectIndex;
use super::objects::{Labels, Object};
use super::output::tables::{Header, ScenarioTable, ValueWithOrigin};
use super::syntax::tree::{Location, YamlRef};
use crate::config::selector::Selector;
use crate::import::output::basis::Basis;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::containers::{ContainerKind, ContainerRole};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkloadKind {
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    /// A bare pod without a controller.
    Pod,
}

impl WorkloadKind {
    /// Returns the kind's name as it is written in a scenario's `kind` key.
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            WorkloadKind::Deployment => "Deployment",
            WorkloadKind::StatefulSet => "StatefulSet",
            WorkloadKind::DaemonSet => "DaemonSet",
            WorkloadKind::Job => "Job",
            WorkloadKind::Pod => "Pod",
        }
    }
}

/// A workload that is being converted into an `[app.NAME]` table.
#[derive(Clone, Debug)]
pub(crate) struct App<'a> {
    /// The workload's unique name in the scenario.
    pub(crate) name: String,
    pub(crate) object: Object<'a>,
    pub(crate) workload_kind: WorkloadKind,
    /// The pod spec. For a custom resource, its own `spec`.
    pub(crate) pod_spec: YamlRef<'a>,
    pub(crate) labels: Labels<'a>,
    pub(crate) replicas: ValueWithOrigin<u32>,
    /// The PodDisruptionBudget that selects the workload's pods and no others.
    pub(crate) pdb: Option<Object<'a>>,
    /// The workload's Pod objects in the input, except terminating and finished ones.
    pub(crate) pods: Vec<Object<'a>>,
    /// Whether another workload of the input calls this one.
    pub(super) has_callers: bool,
    /// Whether the selector of a Service matches the workload's pods.
    pub(super) has_service: bool,
    pub(super) backends: network::shared::Backends,
    /// Whether it is a DaemonSet that selects nodes by name, and is simulated on all because the input lacks those.
    pub(super) names_unknown_nodes: bool,
    /// The port on which the workload is assumed to serve, because no Service selects it.
    pub(super) unexposed_port: Option<YamlRef<'a>>,
    /// The Namespace label that makes the controller of the workload's load balancer inject a readiness gate.
    pub(crate) gate_label: Option<&'static str>,
    /// Where the Service behind the workload's load balancer sets `externalTrafficPolicy: Local`.
    pub(super) local_policy: Option<Location>,
    /// The containers other than a mesh proxy, once they are classified. Exactly one is the application, if any runs.
    pub(crate) parts: Vec<PodContainer<'a>>,
    pub(crate) table: ScenarioTable,
}

/// A container of a workload's pods, and what it is for.
#[derive(Clone, Debug)]
pub(crate) struct PodContainer<'a> {
    /// The name in the scenario, which is a bare TOML key.
    pub(crate) name: String,
    pub(crate) yaml: YamlRef<'a>,
    /// The position in `containers` or `initContainers`.
    pub(crate) index: usize,
    pub(crate) kind: ContainerKind,
    pub(super) role: ContainerRole,
    pub(crate) needed: bool,
    /// Whether a Service sends its clients to this container.
    pub(super) is_target: bool,
    /// The readiness or startup probe that this container answers, which may be declared in another.
    pub(super) probe: Option<YamlRef<'a>>,
}

impl<'a> PodContainer<'a> {
    /// The dotted path of `key` in the container's own table.
    pub(super) fn key(&self, key: &str) -> String {
        format!("container.{}.{key}", self.name)
    }

    /// The dotted path of a setting such as `pre_stop`. The application's settings are in the workload's own table.
    pub(super) fn setting(&self, key: &str) -> String {
        if self.role == ContainerRole::Application { key.to_owned() } else { self.key(key) }
    }

    /// The basis of a guessed [setting](Self::setting): `own` for the application, and `other` for a further container.
    /// Nothing rests on one that requests do not need, which is a guess of its own.
    pub(super) fn basis(&self, own: Guess, other: Guess) -> Basis {
        match self.role == ContainerRole::Application {
            true => own.into(),
            false if self.needed => other.into(),
            false => Basis::Derived,
        }
    }

    /// Whether the container declares a port with this number or name.
    pub(super) fn declares(&self, port: &str) -> bool {
        self.yaml.items_at("ports").any(|it| ["containerPort", "name"].iter().any(|key| it.text_at(key) == Some(port)))
    }

    /// The container that answers one of this container's probes. All of a pod's `parts` share one address.
    pub(crate) fn answering<'p>(&'p self, probe: YamlRef<'_>, parts: &'p [PodContainer<'a>]) -> &'p PodContainer<'a> {
        let number = ["httpGet.port", "tcpSocket.port", "grpc.port"].iter().find_map(|path| probe.u64_at(path));
        let port = number.map(|number| number.to_string()).filter(|port| !self.declares(port));
        let is_server = |part: &&PodContainer<'a>| {
            part.kind != ContainerKind::Init && port.as_ref().is_some_and(|port| part.declares(port))
        };
        parts.iter().find(is_server).unwrap_or(self)
    }
}

impl<'a> App<'a> {
    /// Whether a profile has described how the workload's pods replicate data.
    pub(crate) fn is_replicated(&self) -> bool {
        self.table.lines.iter().any(|line| line.key.split('.').next() == Some("replication"))
    }

    /// Creates a workload without a name, labels or pods.
    fn new(
        object: Object<'a>,
        workload_kind: WorkloadKind,
        pod_spec: YamlRef<'a>,
        replicas: ValueWithOrigin<u32>,
    ) -> App<'a> {
        let (name, table) = (String::new(), ScenarioTable::default());
        App {
            name,
            object,
            workload_kind,
            pod_spec,
            labels: Vec::new(),
            replicas,
            pdb: None,
            pods: Vec::new(),
            has_callers: false,
            has_service: false,
            backends: Default::default(),
            names_unknown_nodes: false,
            unexposed_port: None,
            gate_label: None,
            local_policy: None,
            parts: Vec::new(),
            table,
        }
    }

    /// Names the workload, and starts its `[app.NAME]` table.
    pub(super) fn set_name(&mut self, name: String) {
        self.table = ScenarioTable::new(Header::App(name.clone()));
        self.table.object = Some(self.qualified_name());
        self.table.program = Some(self.program());
        self.name = name;
    }

    fn program(&self) -> String {
        let images =
            self.containers().filter_map(|it| it.text_at("image")).map(crate::import::profiles::recognized::repository);
        let ports = self.containers().flat_map(|it| it.items_at("ports")).filter_map(|it| it.text_at("containerPort"));
        Vec::from_iter(images.chain(ports)).join(" ")
    }

    /// Formats the workload as `KIND NAMESPACE/NAME`.
    pub(super) fn qualified_name(&self) -> String {
        format!("{} {}/{}", self.object.kind_name, self.object.namespace, self.object.name)
    }

    /// The `metadata` of the pod template, or of the first pod if the template is not in the input.
    pub(super) fn pod_metadata(&self) -> Option<YamlRef<'a>> {
        self.object.yaml.get(if self.object.kind == Kind::Pod { "metadata" } else { "spec.template.metadata" })
    }

    pub(super) fn namespace_metadata(&self, index: &ObjectIndex<'a>) -> Option<YamlRef<'a>> {
        index.get_cluster_scoped("Namespace", self.object.namespace)?.yaml.field("metadata")
    }

    fn pod_label(&self, key: &str) -> Option<&'a str> {
        self.labels.iter().find(|(name, _)| *name == key).map(|(_, value)| *value)
    }

    /// Iterates over the regular containers and native sidecars, but not the other init containers.
    pub(super) fn containers(&self) -> impl Iterator<Item = YamlRef<'a>> + Clone + use<'a> {
        running_containers(self.pod_spec)
    }

    /// The first regular container that is no mesh proxy, or else the first.
    pub(super) fn main_container(&self) -> Option<YamlRef<'a>> {
        let mut containers = self.pod_spec.items_at("containers");
        containers.clone().find(|container| !is_mesh_proxy(container)).or_else(|| containers.next())
    }

    pub(crate) fn application(&self) -> Option<&PodContainer<'a>> {
        self.parts.iter().find(|part| part.role == ContainerRole::Application)
    }

    /// Which of the workload's pods a selector in `namespace` matches. Live pods can have labels that their template
    /// lacks.
    pub(crate) fn pods_matching_selector(&self, namespace: &str, selector: &Selector) -> SelectedPodCount {
        if self.object.namespace != namespace {
            return SelectedPodCount::None;
        }
        // All pods match if the pod template's labels do. A workload that was derived from Pod objects has no template
        // (`labels` are its first pod's), so each of its pods is tested below.
        if self.object.kind != Kind::Pod && selector.fits(&self.labels) {
            return SelectedPodCount::All;
        }
        if self.object.kind == Kind::StatefulSet && self.pods.is_empty() && label_index::selects_by_ordinal(selector) {
            // Never `All`, because a fix or a fact may add replicas.
            let count = label_index::count_by_ordinal(self, selector);
            return if count == 0 { SelectedPodCount::None } else { SelectedPodCount::Some(count) };
        }
        match self.pods.iter().filter(|pod| selector.fits(&pod.labels())).count() {
            0 => SelectedPodCount::None,
            count if count == self.pods.len() => SelectedPodCount::All,
            count => SelectedPodCount::Some(count),
        }
    }

    /// Whether the workload receives simulated requests, from its own clients or as a proxy.
    pub(super) fn has_clients(&self) -> bool {
        self.table.lines.iter().any(|row| row.key.starts_with("traffic.") || row.key == "router")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SelectedPodCount {
    None,
    Some(usize),
    All,
}

fn running_containers(pod_spec: YamlRef<'_>) -> impl Iterator<Item = YamlRef<'_>> + Clone {
    // Since Kubernetes 1.29, an init container with `restartPolicy: Always` runs alongside the regular containers.
    let is_native_sidecar = |at: &YamlRef<'_>| at.text_at("restartPolicy") == Some("Always");
    pod_spec.items_at("containers").chain(pod_spec.items_at("initContainers").filter(is_native_sidecar))
}

/// The regular containers and native sidecars of a Pod object.
fn live_containers<'a>(pod: &Object<'a>) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
    pod.yaml.field("spec").into_iter().flat_map(running_containers)
}

const ISTIO_PROXY_CONTAINER: &str = "istio-proxy";
const LINKERD_PROXY_CONTAINER: &str = "linkerd-proxy";

fn is_mesh_proxy(container: &YamlRef<'_>) -> bool {
    matches!(container.text_at("name"), Some(ISTIO_PROXY_CONTAINER | LINKERD_PROXY_CONTAINER))
}

/// The name of a container's image, without registry, path, tag and digest.
pub(super) fn image_name(container: YamlRef<'_>) -> &str {
    let reference = container.text_at("image").unwrap_or_default().split('@').next().unwrap_or_default();
    reference.rsplit('/').next().and_then(|name| name.split(':').next()).unwrap_or_default()
}

/// The value of a flag in a container's command or arguments, and the argument that has it. It follows `=` or is the
/// next word, which may be within a shell's command line.
fn flag_value<'a>(container: YamlRef<'a>, flag: &str) -> Option<(&'a str, YamlRef<'a>)> {
    let words = |at: YamlRef<'a>| at.text().unwrap_or_default().split(['=', ' ']).map(move |word| (word, at));
    container.command_and_args().flat_map(words).skip_while(|(word, _)| *word != flag).nth(1)
}

/// An RFC 3339 timestamp in seconds since the Unix epoch.
fn parse_unix_seconds(yaml: YamlRef<'_>) -> Option<u64> {
    let time = humantime::parse_rfc3339_weak(yaml.text()?).ok()?;
    Some(time.duration_since(std::time::UNIX_EPOCH).ok()?.as_secs())
}
