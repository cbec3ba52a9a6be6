//! Setting definitions for `[app.NAME]`, its container probes, and its `volume`, `sidecar`, `hpa` and `flaw` tables.

use super::containers::{APPLICATION_TABLE, CONTAINER_TABLE};
use super::network_records::{L2_ANNOUNCEMENT_PRESETS, SERVE_AFTER_SIGTERM_TABLE, SERVICE_OPTIONS_TABLE};
use super::operators::{REPLICATION_TOML_TABLE, WORKLOAD_OPERATOR_TOML_TABLE};
use super::pdb::PDB_TABLE;
use super::rollout_records::rollout_schema;
use super::router_records::INGRESS_CONTROLLER_PRESETS;
use super::service_balancer_records::SERVICE_LOAD_BALANCER_PRESETS;
use super::traffic_records::CLIENT_GROUP_TABLE;
use crate::base::{Rate, Ratio, Span};
use crate::config::constructors::{
    MIN_UNITLESS_REQUEST, bool_setting, count_setting, define_table, dist_setting, duration_setting, estimate,
    interval_setting, resource_setting, setting,
};
use crate::config::quantity::MAX_DURATION;
use crate::config::{Resource, SettingKind, settings};
use crate::engine::dist::Dist;
use crate::scenario::platform::layout::pods::PLACEMENT_KEYS;
use crate::scenario::settings::key::{
    Nested, Presets, Shape, TableKey, keys, names, optional, preset, preset_or_none, table, table_or_none,
};
use crate::scenario::settings::section::{Optional, TomlTableDefinition};
use crate::world::behaviour::removed_apis::ALL_REMOVED_APIS;
use crate::world::spec::needs::NeedStep;
use crate::world::spec::role::WorkloadRole;

const APPS_V1_API_DEFAULTS_CITATION: &str = "kubernetes pkg/apis/apps/v1/defaults.go";
const CORE_V1_API_DEFAULTS_CITATION: &str = "kubernetes pkg/apis/core/v1/defaults.go";
/// The values of `restart_policy`, and whether each lets a pod complete.
pub(super) const RESTART_POLICIES: [(&str, bool); 3] = [("Always", false), ("OnFailure", true), ("Never", true)];

/// The top-level settings of `[app.NAME]`.
pub(crate) static WORKLOAD_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "app",
    "A workload and its Service.",
    WORKLOAD_SETTINGS,
    &[APPS_V1_API_DEFAULTS_CITATION, CORE_V1_API_DEFAULTS_CITATION],
))
.with_optional_keys(&[&POOL.setting, &CONCURRENCY.setting, &LATENCY_BUSY.setting, &RESTART_AT.setting])
.with_keys(&[WORKLOAD_KEYS, PLACEMENT_KEYS])
.with_parts(&[&SERVE_AFTER_SIGTERM_TABLE, &SERVICE_OPTIONS_TABLE, &APPLICATION_TABLE]);
keys! { pub(crate) static WORKLOAD_KEYS = [
    ROLE = optional("role", Shape::Choice(|| names(&WorkloadRole::roles_with_names()))).about(
        "What the workload is for. It does not affect the simulation, but advice never adds replicas to a data-store, \
         quorum-member or singleton. If omitted, a workload with a volume or a one-pod StatefulSet is a data-store, \
         one pod with the Recreate strategy is a singleton, a webhook's backend is a webhook, a DaemonSet is an \
         add-on, and any other workload is stateless.",
    ),
    COUNT = optional("count", Shape::AtLeast(1)).about(
        "Makes the table stand for this many equal workloads, called NAME-1, NAME-2 and so on. A scenario may have \
         25,000 workloads.",
    ),
    OBJECT = optional("object", Shape::Text).about(
        "The Kubernetes object that the workload stands for, such as \"Deployment shop/web\". Findings use this name. \
         It does not affect the simulation.",
    ),
    MAX_DOWNTIME = optional("max_downtime", Shape::Text).about(
        "The downtime that this workload may have, such as \"60s\". It replaces `objective.max_downtime`. The \
         downtime of every workload that it calls, directly or through others, counts against it too.",
    ),
    MAX_EXPOSED = optional("max_exposed", Shape::Text).about(
        "How long this workload may be at risk of dropping requests, such as \"60s\". Within that time its finding is \
         accepted. Beyond it, all of its harm counts against `[objective]`.",
    ),
    ALSO_SELECTS = optional("also_selects", Shape::List(&Shape::Text)).about(
        "The other workloads whose pods this one's Service selects, such as a canary. Its clients use the Ready pods \
         of all of them. It has no effect for a proxy, a replicated application, a progressive rollout or a \
         workload with `concurrency`.",
    ),
    L2_SPEAKER = optional("l2_speaker", Shape::Text).about(
        "The DaemonSet whose pods announce the address of `l2_announcement`, such as MetalLB's speaker. If omitted, \
         any node that has its Service rules can announce it.",
    ),
    BALANCER_CONTROLLER = optional("balancer_controller", Shape::Text).about(
        "The workload whose leader changes the targets of `load_balancer` and opens readiness gates, such as the AWS \
         Load Balancer Controller. If omitted, there always is a leader.",
    ),
    NEEDS = optional("needs", Shape::Keys(NEED_KEYS)).about(
        "The workloads that this one needs without calling them, such as its storage. `pull`, `start`, `serve`, \
         `stop` and `fail_over` each have a list of names. While one of those has no serving pod, that step waits, \
         or for `serve`, requests fail.",
    ),
    L2_ANNOUNCEMENT: Presets = preset_or_none("l2_announcement", &L2_ANNOUNCEMENT_PRESETS),
    READINESS: Nested = table_or_none("readiness", &CONTAINER_PROBE_TABLE),
    LIVENESS: Nested = table_or_none("liveness", &CONTAINER_PROBE_TABLE),
    STARTUP: Nested = table_or_none("startup", &CONTAINER_PROBE_TABLE),
    HPA: Nested = table_or_none("hpa", &HPA_TABLE),
    VOLUME: Nested = table_or_none("volume", &VOLUME_TABLE),
    PDB: Nested = table_or_none("pdb", &PDB_TABLE),
    PDB_NAME = optional("pdb_name", Shape::Text).about(
        "The name of the PodDisruptionBudget in `pdb`, if it is not the workload's. Findings use this name. It does \
         not affect the simulation.",
    ),
    RESTART_POLICY = optional("restart_policy", Shape::Choice(|| names(&RESTART_POLICIES))).about(
        "The restartPolicy of a bare pod. Unless it is `Always`, the default, the pod ends after its `task_time`.",
    ),
    PDB_JOBS = optional("pdb_jobs", Shape::List(&Shape::Text)).about(
        "The Jobs and CronJobs whose finished pods the workload's PodDisruptionBudget also selects, such as \
         [\"CronJob shop/cleanup\"]. It then allows no eviction, unless `min_available` is a whole number.",
    ),
    USES_APIS = optional("uses_apis", Shape::List(&REMOVED_API)),
    ROLLOUT = optional("rollout", Shape::Schema(rollout_schema)),
    ROUTER: Presets = preset_or_none("router", &INGRESS_CONTROLLER_PRESETS),
    FLAW: Nested = table("flaw", &BAD_APP_VERSION_TABLE),
    LOAD_BALANCER: Presets = preset("load_balancer", &SERVICE_LOAD_BALANCER_PRESETS),
    REPLICATION: Nested = table("replication", &REPLICATION_TOML_TABLE),
    OPERATOR: Nested = table("operator", &WORKLOAD_OPERATOR_TOML_TABLE),
    CONTAINER = optional("container", Shape::Map(&const { Shape::Table(&CONTAINER_TABLE) })),
    SIDECAR: Nested = table("sidecar", &SIDECAR_TABLE),
    TRAFFIC = optional("traffic", Shape::Named(&CLIENT_GROUP_TABLE)),
]}
const REMOVED_API: Shape = Shape::Choice(|| ALL_REMOVED_APIS.iter().map(|api| api.name).collect());
settings! { pub(crate) static WORKLOAD_SETTINGS = [
    KIND: &str = setting(
        "kind",
        SettingKind::Choice(&["Deployment", "StatefulSet", "DaemonSet", "Pod", "Job"]),
        "\"Deployment\"",
        "Workload kind. A Deployment runs `replicas` interchangeable pods; a StatefulSet runs at most one pod per \
         ordinal (`web-0`, `web-1`); a DaemonSet runs one pod on each eligible node, even if cordoned. `Pod` means \
         bare pods, which are never replaced. A Job's pods run throughout the upgrade and start over when replaced.",
        "rollproof's choice: the default workload kind is Deployment, because it is the simplest in kubernetes apps/v1",
    ),
    REPLICAS: u32 = count_setting(
        "replicas",
        "pods",
        0..=u32::MAX as u64,
        "1",
        "Number of pods (spec.replicas); at most 3,000,000 across all workloads. Ignored for a DaemonSet.",
        APPS_V1_API_DEFAULTS_CITATION,
    ),
    POD_MANAGEMENT: &str = setting(
        "pod_management",
        SettingKind::Choice(&["OrderedReady", "Parallel"]),
        "\"OrderedReady\"",
        "podManagementPolicy of a StatefulSet: `OrderedReady` creates each pod once the previous one is Ready; \
         `Parallel` creates all pods at once.",
        APPS_V1_API_DEFAULTS_CITATION,
    ),
    TOLERATE_ALL: bool = bool_setting(
        "tolerate_all",
        "false",
        "Whether a DaemonSet tolerates every taint, so that it also runs on control-plane nodes and in other node \
         pools.",
        "kubernetes: by default a DaemonSet tolerates only the taints of not-ready or cordoned nodes",
    ),
    LOCAL_DATA: bool = bool_setting(
        "local_data",
        "false",
        "Whether the pods keep data in an emptyDir volume. The data is lost with the pod, and `kubectl drain` fails on \
         such a node without --delete-emptydir-data.",
        "kubernetes: a pod has no emptyDir volume unless its manifest declares one",
    ),
    CRITICAL: bool = bool_setting(
        "critical",
        "false",
        "Whether the pods have priorityClassName system-cluster-critical. Cluster validation, as in kOps, checks such \
         pods.",
        "kubernetes: a pod has no PriorityClass unless its manifest sets one",
    ),
    PRIORITY: u32 = count_setting(
        "priority",
        "",
        0..=2_000_001_000,
        "0",
        "Value of the pods' PriorityClass. Pods with a higher priority are scheduled first and can preempt others. \
         system-cluster-critical (set by `critical`) is 2000000000; system-node-critical is 2000001000.",
        "kubernetes pkg/apis/scheduling/types.go: DefaultPriorityWhenNoDefaultClassExists",
    ),
    CPU: u32 = resource_setting(
        "cpu",
        Resource::Cpu,
        MIN_UNITLESS_REQUEST,
        0..=1_000_000,
        "100",
        "CPU request of each pod (resources.requests.cpu).",
        "kubernetes pkg/scheduler/util/non_zero.go: the value that scoring assumes for a pod without a CPU request",
    ),
    MEMORY: u32 = resource_setting(
        "memory",
        Resource::Memory,
        MIN_UNITLESS_REQUEST,
        0..=100_000_000,
        "200",
        "Memory request of each pod (resources.requests.memory).",
        "kubernetes pkg/scheduler/util/non_zero.go: the value that scoring assumes for a pod without a memory request",
    ),
    SPREAD: &str = setting(
        "spread",
        SettingKind::Choice(&["default", "none", "together", "hosts", "zones", "one-per-host"]),
        "\"default\"",
        "How pods are spread over nodes. `default`: the scheduler's best-effort spreading; `none`: no spreading; \
         `together`: required podAffinity by hostname, which keeps all pods on one node at all times, so that a drain \
         cannot finish if a PodDisruptionBudget keeps one of them running; `hosts`, `zones`: topologySpreadConstraints \
         with DoNotSchedule; `one-per-host`: required podAntiAffinity by hostname.",
        "kubernetes pkg/scheduler: SelectorSpread, or default PodTopologySpread constraints since 1.20",
    ),
    MAX_SKEW: u32 = count_setting(
        "max_skew",
        "pods",
        1..=1_000_000,
        "1",
        "maxSkew of the topology spread constraint, when `spread` is \"hosts\" or \"zones\".",
        "rollproof's choice: maxSkew is 1, the strictest value, because it has no default in Kubernetes",
    ),
    NODE_TAINTS_POLICY: &str = setting(
        "node_taints_policy",
        SettingKind::Choice(&["Ignore", "Honor"]),
        "\"Ignore\"",
        "nodeTaintsPolicy of the topology spread constraint. `Honor` excludes nodes whose taints the pods do not \
         tolerate. With `Ignore`, a tainted control-plane node counts as an empty domain, which limits every other \
         node to `max_skew` pods.",
        "kubernetes pkg/scheduler/framework/plugins/podtopologyspread/common.go",
    ),
    PRE_STOP: Span = duration_setting(
        "pre_stop",
        "\"0s\"",
        "How long the preStop hook sleeps before the container receives SIGTERM; 0s means no hook.",
        "kubernetes: no preStop hook by default",
    ),
    PRE_STOP_KIND: &str = setting(
        "pre_stop_kind",
        SettingKind::Choice(&["exec", "sleep"]),
        "\"exec\"",
        "Handler of the preStop hook: `exec` runs a sleep command in the container; `sleep` uses the kubelet's \
         built-in sleep action (Kubernetes 1.30 and later).",
        "kubernetes: exec hooks work in all versions; the sleep action is KEP-3960",
    ),
    GRACE: Span = duration_setting(
        "grace",
        "\"30s\"",
        "Time that a pod has to shut down, including its preStop hook, before SIGKILL (terminationGracePeriodSeconds).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    ON_SIGTERM: &str = setting(
        "on_sigterm",
        SettingKind::Choice(&["exit", "close-idle", "drain", "ignore"]),
        "\"exit\"",
        "How the process handles SIGTERM. `exit`: exits immediately; `close-idle`: stops accepting, closes idle \
         connections and finishes in-flight requests; `drain`: the same, after sending Connection: close or GOAWAY; \
         `ignore`: keeps serving until SIGKILL.",
        "POSIX signal(7): by default SIGTERM terminates the process",
    ),
    UNREADY_AT_STOP: bool = bool_setting(
        "unready_at_stop",
        "false",
        "Whether the readiness probe fails as soon as the preStop hook starts or SIGTERM arrives, while the pod keeps \
         serving. Routing that depends on readiness then stops sending traffic to the pod.",
        "kubernetes: the application decides the probe result; Envoy and some frameworks fail it at shutdown",
    ),
    REACTION: Dist = dist_setting(
        "reaction",
        "{ uniform = [\"1ms\", \"10ms\"] }",
        "Delay between SIGTERM and the moment the process starts to handle it.",
        estimate!("a process reacts to SIGTERM in the time that it takes to wake up a thread"),
    ),
    START_UP: Dist = dist_setting(
        "start_up",
        "{ uniform = [\"500ms\", \"2s\"] }",
        "Time from the start of the container's process until it accepts connections.",
        estimate!("a small web server typically starts listening within 2 s"),
    ),
    IMAGE_PULL: Dist = dist_setting(
        "image_pull",
        "{ uniform = [\"2s\", \"6s\"] }",
        "Time to pull the container image on a node that does not have it cached.",
        estimate!("pulling a 200 MB image runs at 50 to 100 MB/s, plus 1 to 2 s of overhead"),
    ),
    SERVICE: &str = setting(
        "service",
        SettingKind::Choice(&["ClusterIP", "LoadBalancer"]),
        "\"ClusterIP\"",
        "Type of the workload's Service: `ClusterIP` is reachable only inside the cluster; `LoadBalancer` adds an \
         external load balancer.",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    ADDON: &str = setting(
        "addon",
        SettingKind::Choice(&["none", "kube-proxy", "cni", "cni-proxy", "dns"]),
        "\"none\"",
        "Marks a workload as a cluster add-on. `kube-proxy`: while its pod is down, the node's Service rules are not \
         updated. `cni`: a new node is Ready only after its pod has started (`join` then covers only the container \
         runtime); while the pod is down, running pods keep their network but no new pod sandbox can be created. \
         `cni-proxy`: a CNI plugin that also replaces kube-proxy with eBPF, as Cilium can. `dns`: while none of its \
         pods answers, clients inside the cluster cannot open new connections.",
        "kubeadm, EKS and GKE run kube-proxy as a DaemonSet; kOps runs it as a static pod, which rollproof assumes by \
         default; for cni, kubernetes pkg/kubelet/nodestatus (ReadyCondition)",
    ),
    HOST_PORT: bool = bool_setting(
        "host_port",
        "false",
        "Whether the containers use a hostPort, which allows at most one of the workload's pods per node.",
        "kubernetes: no hostPort by default",
    ),
    HOST_NETWORK: bool = bool_setting(
        "host_network",
        "false",
        "Whether the pods use hostNetwork, which implies `host_port`. On a new node they can start before the pod \
         network is ready.",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    LATENCY: Dist = dist_setting(
        "latency",
        "{ lognormal = { median = \"5ms\", p99 = \"20ms\" } }",
        "Time that a pod takes to process one request.",
        estimate!("request latency is that of a small web server; rollproof's measurements on real clusters used 5 ms"),
    ),
    WARM_UP: Span = duration_setting(
        "warm_up",
        "\"0s\"",
        "Warm-up period after a pod starts listening, during which requests take twice as long.",
        "rollproof's choice: pods have no warm-up period unless the scenario sets one",
    ),
]}
/// The node pools that a workload's pods may be scheduled in. Source: kubernetes: nodeSelector.
pub(crate) const POOL: Optional<Vec<String>> = setting(
    "pool",
    SettingKind::Names,
    "\"workers\"",
    "Node pools that the pods may be scheduled in, as with a nodeSelector. `any` means every pool with `runs_apps \
     = true`.",
    "kubernetes: a pod without a nodeSelector can run on any node",
)
.disabled_by_default("any");
pub(crate) const CONCURRENCY: Optional<u32> = count_setting(
    "concurrency",
    "requests",
    1..=1_000_000,
    "100",
    "Maximum number of requests that one pod processes at a time; further requests wait in a queue. `none` means \
     no limit.",
    "Go net/http: one goroutine per connection, with no limit",
)
.disabled_by_default("none");
pub(crate) const LATENCY_BUSY: Optional<Dist> = dist_setting(
    "latency_busy",
    "{ uniform = [\"10ms\", \"50ms\"] }",
    "Time to process a request while the container runtime on any node is creating, starting, stopping or cleaning \
     up containers. Set it only if the nodes share CPUs.",
    "Linux sched(7): a runnable thread waits for other threads on its CPU; nodes have dedicated CPUs unless this \
     is set",
)
.disabled_by_default("none");
pub(crate) const RESTART_AT: Optional<Span> = duration_setting(
    "restart_at",
    "\"1m\"",
    "Time, from the start of the run, at which the workload gets a new pod template, as with `kubectl rollout \
     restart`.",
    "rollproof's choice: a workload is not restarted unless the scenario schedules it",
)
.disabled_by_default("never");

/// The settings of a workload's `readiness`, `liveness` and `startup` probes.
pub(crate) static CONTAINER_PROBE_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "probe",
    "A readiness, liveness or startup probe that the kubelet runs.",
    CONTAINER_PROBE_SETTINGS,
    &[CORE_V1_API_DEFAULTS_CITATION],
));
const DURATION_MIN_1S_SETTING_KIND: SettingKind = SettingKind::Duration { min: Span::secs(1), max: MAX_DURATION };
settings! { pub(crate) static CONTAINER_PROBE_SETTINGS = [
    PROBE_INITIAL_DELAY: Span = duration_setting(
        "initial_delay",
        "\"0s\"",
        "Delay between the container's start and the first probe (initialDelaySeconds).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    PROBE_PERIOD: Span = setting(
        "period",
        DURATION_MIN_1S_SETTING_KIND,
        "\"10s\"",
        "Interval between probes (periodSeconds).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    PROBE_TIMEOUT: Span = setting(
        "timeout",
        DURATION_MIN_1S_SETTING_KIND,
        "\"1s\"",
        "Time after which an unanswered probe counts as failed (timeoutSeconds).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    PROBE_SUCCESS_THRESHOLD: u32 = count_setting(
        "success_threshold",
        "successes",
        1..=1000,
        "1",
        "Consecutive successes needed for the probe to pass (successThreshold).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
    PROBE_FAILURE_THRESHOLD: u32 = count_setting(
        "failure_threshold",
        "failures",
        1..=1000,
        "3",
        "Consecutive failures needed for the probe to fail (failureThreshold).",
        CORE_V1_API_DEFAULTS_CITATION,
    ),
]}
pub(crate) const OPT_IN_CITATION: &str = "kubernetes: a workload has this feature only if its manifests define it";

pub(crate) static VOLUME_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "volume",
    "A ReadWriteOnce PersistentVolume: one per pod of a StatefulSet, or one shared by all pods of a Deployment.",
    VOLUME_SETTINGS,
    &["kubernetes pkg/controller/volume/attachdetach", "Kubernetes documentation, \"Volumes\", local"],
));
settings! { pub(crate) static VOLUME_SETTINGS = [
    VOLUME_BINDS: &str = setting(
        "binds",
        SettingKind::Choice(&["zone", "node", "region"]),
        "\"zone\"",
        "Node affinity of the volume. `zone`: attaches to one node at a time within its zone; `node`: a local \
         PersistentVolume, which is lost when its node is replaced or wiped; `region`: attaches to one node at a \
         time in any zone.",
        "kubernetes: the node affinity that cloud provisioners set on a PersistentVolume",
    ),
    VOLUME_ATTACH: Dist = dist_setting(
        "attach",
        "{ lognormal = { median = \"8s\", p99 = \"40s\" } }",
        "Time to attach the volume to a node and mount it.",
        estimate!("cloud block volumes usually attach in a few seconds, occasionally in 30 s"),
    ),
    VOLUME_DETACH: Dist = dist_setting(
        "detach",
        "{ lognormal = { median = \"5s\", p99 = \"30s\" } }",
        "Time to detach the volume, after which another node can attach it.",
        estimate!("cloud block volumes usually detach in a few seconds, occasionally in 30 s"),
    ),
]}
pub(crate) static SIDECAR_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "sidecar",
    "A service mesh proxy that the workload's requests pass through.",
    SIDECAR_SETTINGS,
    &["kubernetes pkg/kubelet/kuberuntime/kuberuntime_container.go", "KEP-753", "istio issue 11682"],
))
.with_optional_keys(&[&super::containers::SHUTDOWN_TIMEOUT.setting]);
settings! { pub(crate) static SIDECAR_SETTINGS = [
    SIDECAR_NATIVE: bool = bool_setting(
        "native",
        "false",
        "Whether this is a native sidecar (an init container with restartPolicy Always, since 1.29), which starts \
         before the main container and stops after it. A regular sidecar stops in parallel with the main container, \
         using its own preStop hook.",
        "KEP-753: most service meshes run their sidecars as regular containers",
    ),
    SIDECAR_PRE_STOP: Span = duration_setting(
        "pre_stop",
        "\"0s\"",
        "How long the sidecar's own preStop hook sleeps; 0s means no hook.",
        "kubernetes: no preStop hook by default",
    ),
    SIDECAR_ON_SIGTERM: &str = setting(
        "on_sigterm",
        SettingKind::Choice(&["exit", "close-idle", "drain"]),
        "\"close-idle\"",
        "How the sidecar handles SIGTERM. The values mean the same as in the workload's `on_sigterm`.",
        "Envoy and linkerd2-proxy stop accepting connections and take a few seconds to finish in-flight requests",
    ),
]}

pub(crate) static HPA_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "hpa",
    "A HorizontalPodAutoscaler (HPA) for the workload.",
    HPA_SETTINGS,
    &[HPA_DEFAULTS_CITATION, "metrics-server README.md"],
))
.with_optional_keys(&[&HPA_TARGET.setting, &HPA_METRICS.setting]);
const HPA_DEFAULTS_CITATION: &str = "kubernetes pkg/apis/autoscaling/v2/defaults.go";
settings! { pub(crate) static HPA_SETTINGS = [
    HPA_MIN: u32 = count_setting(
        "min",
        "pods",
        1..=1_000_000,
        "1",
        "Lowest number of replicas that the HPA scales down to (minReplicas).",
        HPA_DEFAULTS_CITATION,
    ),
    HPA_MAX: u32 = count_setting(
        "max",
        "pods",
        1..=1_000_000,
        "10",
        "Highest number of replicas that the HPA scales up to (maxReplicas).",
        "rollproof's choice: an HPA scales up to 10 replicas, because maxReplicas has no default in Kubernetes",
    ),
    HPA_TARGET_CPU: Ratio = setting(
        "target_cpu",
        SettingKind::Ratio,
        "0.8",
        "The HPA's target CPU usage, as a fraction of each pod's CPU request (averageUtilization).",
        HPA_DEFAULTS_CITATION,
    ),
    HPA_CPU_TIME: Span = interval_setting(
        "cpu_time",
        "\"5ms\"",
        "CPU time that one request consumes. With `target_cpu`, it determines the HPA's target request rate per pod.",
        estimate!("a request uses as much CPU time as a small web server takes to answer it"),
    ),
]}
/// The HPA's target in requests per second per pod. Source: kubernetes pkg/apis/autoscaling/v2/defaults.go.
pub(crate) const HPA_TARGET: Optional<Rate> = setting(
    "target",
    SettingKind::Rate,
    "100",
    "The HPA's target in requests per second per pod (averageValue). `cpu` uses `target_cpu` instead.",
    "kubernetes: a per-pod request rate is a custom metric and needs a metrics adapter",
)
.disabled_by_default("cpu");
pub(crate) const HPA_METRICS: Optional<String> = setting(
    "metrics",
    SettingKind::Text,
    "\"metrics-server\"",
    "Name of the workload that serves the HPA's metrics. The HPA cannot scale while that workload has no Ready \
     pod. `always` means metrics are always available.",
    "metrics-server README.md: a single-replica Deployment unless configured for high availability",
)
.disabled_by_default("always");

/// The settings of `[app.NAME.flaw]`: defects of a workload's new version.
pub(crate) static BAD_APP_VERSION_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "flaw",
    "Defects to simulate in each new version (pod template) of the workload.",
    BAD_APP_VERSION_SETTINGS,
    &[NO_RELEASE_DEFECTS_CITATION],
));
const NO_RELEASE_DEFECTS_CITATION: &str =
    "rollproof's choice: a workload's new version has no defects unless the scenario sets them";
settings! { pub(crate) static BAD_APP_VERSION_SETTINGS = [
    FLAW_NEVER_READY: bool = bool_setting(
        "never_ready",
        "false",
        "Whether the new version never opens its port, so that its pods never pass a readiness probe.",
        NO_RELEASE_DEFECTS_CITATION,
    ),
    FLAW_ERRORS: Ratio = setting(
        "errors",
        SettingKind::Ratio,
        "0",
        "Fraction of requests that pods of the new version answer with a 5xx error.",
        NO_RELEASE_DEFECTS_CITATION,
    ),
    FLAW_SLOWER: u32 = count_setting(
        "slower",
        "times",
        1..=1000,
        "1",
        "Factor by which the new version's request latency exceeds the old version's.",
        NO_RELEASE_DEFECTS_CITATION,
    ),
]}

static NEED_KEYS: &[TableKey] = &[
    need_list(NeedStep::Pull).about("Without these, a node that lacks the image cannot pull it."),
    need_list(NeedStep::Start).about("Without these, no container starts."),
    need_list(NeedStep::Serve).about("Without these, all requests fail."),
    need_list(NeedStep::Stop).about("Without these, a deleted pod stays Terminating."),
    need_list(NeedStep::FailOver).about("Without these, a replicated application gets no new leader."),
];

const fn need_list(step: NeedStep) -> TableKey {
    optional(step.key(), Shape::List(&Shape::Text))
}
