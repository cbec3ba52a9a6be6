//! Setting definitions for `[cluster.control_plane]`, `[cluster.etcd]` and `[cluster.timings]`.

use super::cluster_keys::{CONTROL_PLANE_KEYS, ETCD_KEYS};
use super::layout::nodes::NODE_GROUP_KEYS;
use super::pool_records::{MACHINE_KEYS, SPARE_HOSTS};
use crate::base::Span;
use crate::config::constructors::{
    MIN_UNITLESS_CAPACITY, bool_setting, count_setting, define_table, dist_setting, duration_setting, estimate,
    interval_setting, resource_setting, setting,
};
use crate::config::{CatalogEntry, Resource, SettingKind, settings};
use crate::engine::dist::Dist;
use crate::scenario::settings::section::{Optional, TomlTableDefinition};
use crate::world::spec::controller_limits::MAX_CONTROLLER_LIMIT;

const LEADER_ELECTION_CITATION: &str = "kubernetes component-base/config/v1alpha1/defaults.go";
const NODE_LIFECYCLE_CITATION: &str = "kubernetes pkg/controller/nodelifecycle/config/v1alpha1/defaults.go";
const API_CLIENT_LIMITS_CITATION: &str =
    "kube-controller-manager flag defaults, as listed in kops pkg/apis/kops/componentconfig.go";
const CONTROLLER_WORKERS_CITATION: &str = "kubernetes pkg/controller/*/config/v1alpha1/defaults.go";
const ETCD_DEFAULTS_CITATION: &str = "etcd embed/config.go";

pub(crate) static CONTROL_PLANE_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "control-plane",
    "The control-plane nodes.",
    CONTROL_PLANE_SETTINGS,
    &["kops docs/operations/high_availability.md"],
))
.with_optional_keys(&[&KUBELET_TO.setting, &LEADER.setting, &SPARE_HOSTS.setting])
.with_keys(&[CONTROL_PLANE_KEYS, NODE_GROUP_KEYS, MACHINE_KEYS]);
pub(super) const KUBELET_TO: Optional<&str> = setting(
    "kubelet_to",
    SettingKind::Choice(&["own", "load-balancer"]),
    "\"own\"",
    "Which API server the kubelet on a control-plane node uses. `own`: the local one, whose shutdown then waits for \
     that kubelet's watches; `load-balancer`: any, through the load balancer. `by-tool` means `own`, except that in a \
     kubeadm cluster older than 1.33 a kubelet uses the load balancer until it is upgraded.",
    "kOps, and kubeadm since 1.33 (ControlPlaneKubeletLocalMode), use the local API server; older kubeadm uses the \
     load balancer",
)
.disabled_by_default("by-tool");
pub(super) const LEADER: Optional<u32> = count_setting(
    "leader",
    "node",
    1..=9,
    "1",
    "The control-plane node whose controller manager and scheduler lead at the start, counted from 1. With `any`, \
     each run draws the leaders.",
    "the holders of the Leases in kube-system",
)
.disabled_by_default("any");
settings! { pub(super) static CONTROL_PLANE_SETTINGS = [
    REPLICAS: u32 = count_setting(
        "replicas",
        "nodes",
        1..=9,
        "3",
        "Number of control-plane nodes. Each runs a voting etcd member, unless etcd is external.",
        "kops docs/operations/high_availability.md: three control-plane nodes",
    ),
    ZONES: u32 = count_setting(
        "zones",
        "zones",
        1..=9,
        "3",
        "Number of availability zones that control-plane nodes are spread over, round-robin.",
        "kops docs/operations/high_availability.md: one zone per control-plane node",
    ),
    SCHEDULABLE: bool = bool_setting(
        "schedulable",
        "false",
        "Whether workload pods can be scheduled on control-plane nodes (no NoSchedule taint).",
        "kops: control-plane nodes have the taint node-role.kubernetes.io/master:NoSchedule",
    ),
    CPU: u32 = resource_setting(
        "cpu",
        Resource::Cpu,
        MIN_UNITLESS_CAPACITY,
        1..=1_000_000,
        "1000",
        "Allocatable CPU of each control-plane node.",
        "kops upup/pkg/fi/cloudup/populateinstancegroup_spec.go: m3.medium, one core",
    ),
    MEMORY: u32 = resource_setting(
        "memory",
        Resource::Memory,
        MIN_UNITLESS_CAPACITY,
        1..=100_000_000,
        "3700",
        "Allocatable memory of each control-plane node.",
        "AWS: an m3.medium has 3.75 GiB; the kubelet's eviction threshold is 100 MiB",
    ),
    HIDDEN: bool = bool_setting(
        "hidden",
        "false",
        "Whether the control-plane nodes are invisible to the scheduler, so that they are not topology domains and run \
         no workloads. A managed control plane is always invisible.",
        "kubeadm and kOps register control-plane nodes as Node objects",
    ),
]}

pub(crate) static API_SERVER_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "api-server",
    "The kube-apiserver on each control-plane node.",
    API_SERVER_SETTINGS,
    &["kubernetes apiserver pkg/server/config.go"],
))
.with_optional_keys(&[&API_SERVER_LIVENESS_FAILURES.setting]);
/// The failureThreshold of kube-apiserver's liveness probe. Source: kops upup/models/nodeup.
pub(super) const API_SERVER_LIVENESS_FAILURES: Optional<u32> = count_setting(
    "liveness_failures",
    "probes",
    1..=1000,
    "8",
    "Failed liveness probes, 10 s apart, after which the kubelet restarts an API server that cannot reach etcd \
     (failureThreshold). `by-tool` uses the upgrade tool's default.",
    "kubeadm, and kOps since 1.31, set failureThreshold to 8; older kOps sets 3",
)
.disabled_by_default("by-tool");
settings! { pub(super) static API_SERVER_SETTINGS = [
    API_SERVER_SHUTDOWN_DELAY: Span = duration_setting(
        "shutdown_delay",
        "\"0s\"",
        "How long an API server keeps serving after SIGTERM (--shutdown-delay-duration).",
        "kubernetes apiserver pkg/server/config.go; OpenShift's cluster-kube-apiserver-operator sets 70 s",
    ),
    API_SERVER_LISTEN: Dist = dist_setting(
        "listen",
        "{ uniform = [\"1s\", \"3s\"] }",
        "Time from the start of kube-apiserver until it accepts connections.",
        estimate!("kube-apiserver 1.20 took about 2 s to restart on a 2-core host"),
    ),
    API_SERVER_READY: Dist = dist_setting(
        "ready",
        "{ uniform = [\"5s\", \"15s\"] }",
        "Time from kube-apiserver accepting connections until /readyz succeeds, provided that etcd is available.",
        estimate!("post-start hooks and informer syncs take 5 to 20 s in a small cluster"),
    ),
    API_SERVER_GRACE: Span = duration_setting(
        "grace",
        "\"30s\"",
        "Termination grace period of kube-apiserver: the maximum time from SIGTERM to SIGKILL.",
        "kubernetes pkg/apis/core/v1/defaults.go: the default termination grace period, also used for static pods; \
         OpenShift sets 135 s",
    ),
    API_SERVER_LIVENESS: bool = bool_setting(
        "liveness",
        "true",
        "Whether kube-apiserver has a liveness probe, so that the kubelet restarts it when etcd stays unreachable.",
        "kubeadm and kops, kube-apiserver manifest: a liveness probe every 10 s",
    ),
    API_SERVER_ETCD_SERVERS: &str = setting(
        "etcd_servers",
        SettingKind::Choice(&["own", "all"]),
        "\"own\"",
        "etcd members that each API server uses (--etcd-servers). `own`: only the local member; `all`: every member, \
         so the API server keeps working while its local member is down. External etcd implies `all`.",
        "kubeadm and kOps list only the local etcd member; Kubespray, OpenShift and external etcd setups list all \
         members",
    ),
]}

pub(crate) static CONTROLLER_MANAGER_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "controllers",
    "Settings of kube-controller-manager. The leader election settings also apply to kube-scheduler.",
    CONTROLLER_MANAGER_SETTINGS,
    &[LEADER_ELECTION_CITATION, NODE_LIFECYCLE_CITATION],
))
.with_optional_keys(&[&NODE_MONITOR_GRACE.setting, &EVICTION.setting, &RESTART.setting]);
settings! { pub(super) static CONTROLLER_MANAGER_SETTINGS = [
    NODE_MONITOR_PERIOD: Span = interval_setting(
        "node_monitor_period",
        "\"5s\"",
        "How often the node lifecycle controller checks node health (--node-monitor-period).",
        NODE_LIFECYCLE_CITATION,
    ),
    LEASE_DURATION: Span = interval_setting(
        "lease_duration",
        "\"15s\"",
        "Time without renewal after which another candidate can take over the leader's Lease \
         (--leader-elect-lease-duration).",
        LEADER_ELECTION_CITATION,
    ),
    RENEW_DEADLINE: Span = interval_setting(
        "renew_deadline",
        "\"10s\"",
        "Time after which a leader that cannot renew its Lease exits (--leader-elect-renew-deadline).",
        LEADER_ELECTION_CITATION,
    ),
    RETRY_PERIOD: Span = interval_setting(
        "retry_period",
        "\"2s\"",
        "Interval between attempts to acquire or renew the leader Lease (--leader-elect-retry-period).",
        LEADER_ELECTION_CITATION,
    ),
    TOLERATION: Span = duration_setting(
        "toleration",
        "\"5m\"",
        "How long pods stay on a not-ready or unreachable node before they are evicted (default tolerationSeconds).",
        "kubernetes plugin/pkg/admission/defaulttolerationseconds/admission.go",
    ),
    POD_EVICTION_TIMEOUT: Span = duration_setting(
        "pod_eviction_timeout",
        "\"5m\"",
        "Time after a node's last heartbeat at which its pods are deleted (--pod-eviction-timeout). Used with \
         `eviction = \"timeout\"`.",
        NODE_LIFECYCLE_CITATION,
    ),
    CACHE_SYNC: Dist = dist_setting(
        "cache_sync",
        "{ uniform = [\"1s\", \"3s\"] }",
        "Time that a newly elected leader needs to sync its informer caches before its controllers start.",
        estimate!(
            "a new kube-controller-manager leader syncs its caches in 1 to 3 s in a small cluster, and in 10 to 30 s \
             at 5,000 nodes"
        ),
    ),
    KUBE_API_QPS: u32 = count_setting(
        "kube_api_qps",
        "requests/s",
        1..=MAX_CONTROLLER_LIMIT,
        "20",
        "Sustained rate of API requests of each controller (--kube-api-qps). When many pods are evicted at once, it \
         limits how soon they leave the endpoints and are replaced.",
        API_CLIENT_LIMITS_CITATION,
    ),
    KUBE_API_BURST: u32 = count_setting(
        "kube_api_burst",
        "requests",
        1..=MAX_CONTROLLER_LIMIT,
        "30",
        "API requests that each controller can send at once before `kube_api_qps` applies (--kube-api-burst).",
        API_CLIENT_LIMITS_CITATION,
    ),
    CONCURRENT_DEPLOYMENT_SYNCS: u32 = count_setting(
        "concurrent_deployment_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "5",
        "Number of Deployments that are reconciled at the same time (--concurrent-deployment-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
    CONCURRENT_STATEFULSET_SYNCS: u32 = count_setting(
        "concurrent_statefulset_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "5",
        "Number of StatefulSets that are reconciled at the same time (--concurrent-statefulset-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
    CONCURRENT_DAEMONSET_SYNCS: u32 = count_setting(
        "concurrent_daemonset_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "2",
        "Number of DaemonSets that are reconciled at the same time (--concurrent-daemonset-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
    CONCURRENT_REPLICASET_SYNCS: u32 = count_setting(
        "concurrent_replicaset_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "5",
        "Number of ReplicaSets that are reconciled at the same time (--concurrent-replicaset-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
    CONCURRENT_JOB_SYNCS: u32 = count_setting(
        "concurrent_job_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "5",
        "Number of Jobs that are reconciled at the same time (--concurrent-job-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
    CONCURRENT_SERVICE_ENDPOINT_SYNCS: u32 = count_setting(
        "concurrent_service_endpoint_syncs",
        "workers",
        1..=MAX_CONTROLLER_LIMIT,
        "5",
        "Number of Services whose EndpointSlices are reconciled at the same time \
         (--concurrent-service-endpoint-syncs).",
        CONTROLLER_WORKERS_CITATION,
    ),
]}
/// kube-controller-manager's `--node-monitor-grace-period`. Source: kubernetes
/// pkg/controller/nodelifecycle/config/v1alpha1/defaults.go.
pub(super) const NODE_MONITOR_GRACE: Optional<Span> = interval_setting(
    "node_monitor_grace",
    "\"40s\"",
    "Time without a heartbeat after which a node's Ready condition becomes Unknown (--node-monitor-grace-period).",
    "kubernetes PR 126287: the node monitor grace period is 40 s before 1.32, and 50 s since",
)
.disabled_by_default("by-version");
/// Whether pods are evicted from a failed node by a NoExecute taint or after `--pod-eviction-timeout`. Source:
/// kubernetes pkg/controller/nodelifecycle/config/v1alpha1/defaults.go.
pub(super) const EVICTION: Optional<&str> = setting(
    "eviction",
    SettingKind::Choice(&["taints", "timeout"]),
    "\"taints\"",
    "How pods are evicted from a failed node. `taints`: by a NoExecute taint, once their toleration expires; \
     `timeout`: after --pod-eviction-timeout.",
    "kubernetes pkg/features/kube_features.go: TaintBasedEvictions is enabled by default since 1.13",
)
.disabled_by_default("by-version");
pub(super) const RESTART: Optional<Dist> = dist_setting(
    "restart",
    "{ uniform = [\"1s\", \"3s\"] }",
    "Time until kube-controller-manager or kube-scheduler is restarted after it exits.",
    "kubernetes pkg/kubelet/kuberuntime: after its first exit, a container is restarted at the kubelet's next sync",
)
.enabled_by_default("never");

pub(crate) static ETCD_TABLE: TomlTableDefinition =
    TomlTableDefinition::new(&define_table("etcd", "The etcd cluster.", ETCD_SETTINGS, &[ETCD_DEFAULTS_CITATION]))
        .with_optional_keys(&[
            &ETCD_REPLICAS.setting,
            &ETCD_ZONES.setting,
            &ETCD_PRE_VOTE.setting,
            &ETCD_FSYNC_BUSY.setting,
        ])
        .with_keys(&[ETCD_KEYS]);
/// The longest election timeout that etcd accepts. Source: etcd embed/config.go, maxElectionMs.
const MAX_ELECTION_TIMEOUT: Span = Span::secs(50);
settings! { pub(super) static ETCD_SETTINGS = [
    ETCD_TOPOLOGY: &str = setting(
        "topology",
        SettingKind::Choice(&["stacked", "external"]),
        "\"stacked\"",
        "Where the members run. `stacked`: one on each control-plane node; `external`: on their own machines, \
         `etcd-1`, `etcd-2` and so on, which no strategy upgrades.",
        "Kubernetes documentation, \"Options for Highly Available Topology\": stacked etcd is kubeadm's default",
    ),
    ETCD_HEARTBEAT: Span = setting(
        "heartbeat",
        SettingKind::Duration { min: Span::millis(1), max: Span::secs(10) },
        "\"100ms\"",
        "Interval between the etcd leader's heartbeats (--heartbeat-interval).",
        ETCD_DEFAULTS_CITATION,
    ),
    ETCD_ELECTION: Span = setting(
        "election",
        SettingKind::Duration { min: Span::millis(5), max: MAX_ELECTION_TIMEOUT },
        "\"1s\"",
        "Time without a heartbeat after which an etcd follower starts an election (--election-timeout). Must be at \
         least five times `heartbeat`.",
        ETCD_DEFAULTS_CITATION,
    ),
    ETCD_FSYNC: Dist = dist_setting(
        "fsync",
        "{ lognormal = { median = \"1500us\", p99 = \"10ms\" } }",
        "Time for an etcd member to write a log entry to disk (WAL fsync latency).",
        "etcd op-guide/performance and hardware pages: under 10 ms at the 99th percentile on SSDs",
    ),
]}
pub(super) const ETCD_REPLICAS: Optional<u32> = count_setting(
    "replicas",
    "members",
    1..=9,
    "3",
    "Number of members of external etcd.",
    "rollproof's choice: by default, etcd has as many members as the control plane has nodes",
)
.disabled_by_default("as-control-plane");
pub(super) const ETCD_ZONES: Optional<u32> = count_setting(
    "zones",
    "zones",
    1..=9,
    "3",
    "Number of availability zones that the members of external etcd are spread over, round-robin.",
    "rollproof's choice: by default, etcd spans as many zones as the control plane",
)
.disabled_by_default("as-control-plane");
/// Whether etcd runs a Raft pre-vote before each election (`--pre-vote`). Source: etcd embed/config.go.
pub(super) const ETCD_PRE_VOTE: Optional<bool> = bool_setting(
    "pre_vote",
    "true",
    "Whether etcd runs a Raft pre-vote phase before each election (--pre-vote).",
    "etcd embed/config.go: pre-vote is disabled up to 3.4, and enabled since 3.5",
)
.disabled_by_default("by-version");

pub(super) const ETCD_FSYNC_BUSY: Optional<Dist> = dist_setting(
    "fsync_busy",
    "{ uniform = [\"10ms\", \"100ms\"] }",
    "etcd's fsync latency while the container runtime on any node is creating, starting or cleaning up containers. \
     Set it only if etcd shares a disk with the container runtimes.",
    "etcd op-guide/hardware and tuning: disk writes by other processes delay etcd, because with ext4 data=ordered \
     an fsync waits for the running transaction. rollproof assumes dedicated etcd disks unless this is set",
)
.disabled_by_default("none");

pub(crate) static CLUSTER_TIMINGS_TABLE: TomlTableDefinition = TomlTableDefinition::new(&TIMINGS_ENTRY)
    .with_optional_keys(&[&ZONE_NETWORK.setting, &PROXY_MIN_SYNC.setting, &RECLAIM.setting]);
pub(super) const ZONE_NETWORK: Optional<Dist> = dist_setting(
    "zone_network",
    "\"1ms\"",
    "One-way network latency between zones, for etcd's members and for the nodes' API requests. Requests to workloads \
     are not delayed. A table such as { zone-3 = \"40ms\" } gives each zone its own; the larger one applies to a pair.",
    "rollproof's choice: by default, zones are as close to each other as the nodes within one",
)
.disabled_by_default("as-network")
.or_by_zone();
pub(super) const PROXY_MIN_SYNC: Optional<Span> = duration_setting(
    "proxy_min_sync",
    "\"1s\"",
    "Minimum interval between kube-proxy's rule syncs (--iptables-min-sync-period).",
    "kubernetes PR 92836: kube-proxy's minimum sync period is 0 s before 1.20, and 1 s since; kube-up and GKE set \
     10 s (cluster/gce/gci/configure-helper.sh)",
)
.disabled_by_default("by-version");
/// How long the kubelet takes to reclaim a terminated pod's resources. Source: kubernetes pkg/kubelet/kubelet.go.
pub(super) const RECLAIM: Optional<Dist> = dist_setting(
    "reclaim",
    "{ uniform = [\"500ms\", \"3s\"] }",
    "Time from the removal of a pod's sandbox until the kubelet has reclaimed the pod's resources.",
    "kubernetes pkg/kubelet: a pod's resources are reclaimed in 0.5 to 3 s by housekeeping; since 1.22, in up to \
     1.1 s by the pod worker",
)
.disabled_by_default("by-version");
static TIMINGS_ENTRY: CatalogEntry = define_table(
    "timings",
    "Network and component latencies that depend on the environment rather than on the Kubernetes version.",
    COMPONENT_LATENCY_SETTINGS,
    &["kubernetes issue 124272", "kubernetes community sig-scalability/slos/pod_startup_latency.md"],
);
settings! { pub(super) static COMPONENT_LATENCY_SETTINGS = [
    NETWORK: Dist = dist_setting(
        "network",
        "{ uniform = [\"100us\", \"900us\"] }",
        "One-way network latency between two nodes.",
        estimate!("network latency is about 0.5 ms between availability zones in one region"),
    ),
    WATCH: Dist = dist_setting(
        "watch",
        "{ uniform = [\"2ms\", \"20ms\"] }",
        "Time from an etcd commit until a watcher receives the event, excluding network latency.",
        estimate!("a watcher reacts 5 to 50 ms after an API write"),
    ),
    RECONCILE: Dist = dist_setting(
        "reconcile",
        "{ uniform = [\"5ms\", \"50ms\"] }",
        "Time that a controller needs to reconcile one object.",
        estimate!("an EndpointSlice is updated 10 to 100 ms after a pod changes"),
    ),
    SCHEDULING: Dist = dist_setting(
        "scheduling",
        "{ uniform = [\"1ms\", \"5ms\"] }",
        "Time that kube-scheduler needs to schedule one pod.",
        "kubernetes PR 115422: kube-scheduler schedules about 300 to 1,000 pods per second",
    ),
    POD_WORKER: Dist = dist_setting(
        "pod_worker",
        "{ uniform = [\"2ms\", \"50ms\"] }",
        "Time from the kubelet receiving a pod update until its pod worker acts on it.",
        estimate!("a container gets SIGTERM 10 to 100 ms after its pod is deleted"),
    ),
    SANDBOX: Dist = dist_setting(
        "sandbox",
        "{ uniform = [\"300ms\", \"1s\"] }",
        "Time to create a pod sandbox and set up its network.",
        "kubernetes issue 42000: 200 to 731 ms from scheduled to running, measured with kubemark",
    ),
    CONTAINER_START: Dist = dist_setting(
        "container_start",
        "{ uniform = [\"100ms\", \"500ms\"] }",
        "Time to create and start a container whose image is already on the node.",
        "kubernetes community sig-scalability/slos/pod_startup_latency.md",
    ),
    SANDBOX_REMOVAL: Dist = dist_setting(
        "sandbox_removal",
        "{ uniform = [\"50ms\", \"500ms\"] }",
        "Time from the exit of a pod's last container until its network is torn down.",
        "kubernetes pkg/kubelet/kuberuntime: the sandbox is stopped right after its containers",
    ),
    PROXY_SYNC: Dist = dist_setting(
        "proxy_sync",
        "{ uniform = [\"30ms\", \"150ms\"] }",
        "Time that kube-proxy needs for one sync of its rules.",
        estimate!(
            "the sync time is that of kube-proxy in iptables mode with few Services; kubernetes issue 138073 reports \
             2.8 s with 139,000 endpoints"
        ),
    ),
    PROXY_START: Dist = dist_setting(
        "proxy_start",
        "{ uniform = [\"2s\", \"5s\"] }",
        "Time from the start of kube-proxy until it begins its first rule sync.",
        "kubernetes issues 75360 and 76376: kube-proxy's first sync takes about 3 s",
    ),
    KUBELET_START: Dist = dist_setting(
        "kubelet_start",
        "{ uniform = [\"1s\", \"4s\"] }",
        "Time from a kubelet restart until its pod workers are running.",
        estimate!("a kubelet takes 1 to 5 s to register its node"),
    ),
    KUBELETS_STARTED: &str = setting(
        "kubelets_started",
        SettingKind::Choice(&["apart", "together"]),
        "\"apart\"",
        "Whether the cluster's initial kubelets were started at different times (`apart`) or at once (`together`). If \
         together, their status syncs (every 10 s) and garbage collections (every minute) coincide.",
        "kubernetes pkg/kubelet: the status sync and garbage collection periods are measured from the start of the \
         kubelet process",
    ),
]}

pub(crate) const ETCD_VERSION_CITATION: &str =
    "kubernetes cmd/kubeadm/app/constants/constants.go: kubeadm's etcd version for this Kubernetes version";
