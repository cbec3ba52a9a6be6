//! Workload configuration: a Deployment, StatefulSet or DaemonSet, with its pod behaviour, PodDisruptionBudget and
//! Service.

use super::cluster::OnDown;
use super::containers::Container;
use super::network::{L2Announcement, Lameduck};
use crate::base::{IntOrPercent, Rate, Ratio, Span, first_some};
use crate::engine::dist::Dist;
use crate::world::behaviour::removed_apis::RemovedApi;
use crate::world::ids::{AppId, PoolId};

/// How a workload's process reacts to SIGTERM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnSigterm {
    /// Exits immediately, cutting in-flight requests and open connections.
    Exit,
    /// Stops accepting connections, closes idle keep-alive connections and finishes in-flight requests (Go's
    /// `Server.Shutdown`).
    CloseIdle,
    /// First announces the close on each connection (`Connection: close`, GOAWAY), then behaves like `CloseIdle`.
    Drain,
    /// Ignores SIGTERM and keeps serving until SIGKILL, as when PID 1 is a shell.
    Ignore,
}

/// How a preStop hook waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PreStopKind {
    /// An `exec` hook that runs `sleep`. Starting that process adds to the delay.
    Exec,
    /// The kubelet's own `sleep` action (from 1.30).
    Sleep,
}

/// A kubelet probe (readiness, liveness or startup). Source of the defaults: core/v1 `SetDefaults_Probe`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeSpec {
    /// `initialDelaySeconds`.
    pub initial_delay: Span,
    /// `periodSeconds`; above zero.
    pub period: Span,
    /// `timeoutSeconds`.
    pub timeout: Span,
    /// `successThreshold`.
    pub successes: u32,
    /// `failureThreshold`.
    pub failures: u32,
}

/// How a workload's pods are distributed over nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spread {
    /// The scheduler's default soft topology spread constraints.
    Default,
    /// No spreading preference: the scheduler may put several pods on one node.
    None,
    /// All pods run on the same node as the first (pod affinity to the workload itself).
    Together,
    /// `topologySpreadConstraints` over hosts, DoNotSchedule, with this `maxSkew`.
    Hosts(u32),
    /// `topologySpreadConstraints` over zones, DoNotSchedule, with this `maxSkew`.
    Zones(u32),
    /// Required anti-affinity on hosts.
    OnePerHost,
}

/// A PodDisruptionBudget's `unhealthyPodEvictionPolicy` (beta and enabled by default from 1.27).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnhealthyEviction {
    /// A pod that is not Ready can be evicted only while the PodDisruptionBudget has enough healthy pods.
    IfHealthyBudget,
    /// A pod that is not Ready can always be evicted.
    AlwaysAllow,
}

/// The availability requirement of a PodDisruptionBudget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PdbRule {
    /// `minAvailable`.
    MinAvailable(IntOrPercent),
    /// `maxUnavailable`.
    MaxUnavailable(IntOrPercent),
}

/// A PodDisruptionBudget.
#[derive(Clone, Debug, PartialEq)]
pub struct PdbSpec {
    /// The PodDisruptionBudget's unique name.
    pub name: String,
    /// The workloads whose pods the PodDisruptionBudget selects.
    pub apps: Vec<AppId>,
    /// `minAvailable` or `maxUnavailable`.
    pub rule: PdbRule,
    /// `unhealthyPodEvictionPolicy`.
    pub unhealthy: UnhealthyEviction,
}

/// The type of a workload's Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceKind {
    /// Reachable at its cluster IP, through the kube-proxy rules on the client's node.
    ClusterIp,
    /// Also reachable through an external load balancer.
    LoadBalancer,
}

/// `externalTrafficPolicy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExternalPolicy {
    /// Any node forwards to any endpoint.
    Cluster,
    /// A node forwards to its own endpoints only.
    Local,
}

/// The load balancer of a Service of type LoadBalancer.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceBalancerSpec {
    /// `externalTrafficPolicy`.
    pub policy: ExternalPolicy,
    /// Time between health checks of one target.
    pub interval: Span,
    /// Timeout of a health check.
    pub timeout: Span,
    /// Consecutive failed health checks that mark a target unhealthy. Zero disables health checks.
    pub unhealthy: u32,
    /// Consecutive successful health checks that mark a target healthy.
    pub healthy: u32,
    /// Delay until a change in a target's health affects new connections.
    pub propagation: Dist,
    /// Delay from the service controller's deregistration call until new connections avoid the target.
    pub deregistration: Dist,
    /// Delay from the service controller's registration call until the target receives connections, including health
    /// checks.
    pub registration: Dist,
    /// Whether targets are pods (true) or nodes.
    pub to_pods: bool,
    /// How many other targets are tried when a connection is refused or times out. Zero for pass-through load
    /// balancers.
    pub next_tries: u32,
    /// Timeout of a connection attempt to a target. Applies only if `next_tries` is not zero.
    pub connect_timeout: Span,
    /// Whether new connections go to all registered targets when none is healthy. Otherwise they fail.
    pub fail_open: bool,
    /// Whether the load balancer routes each request over its own backend connections (layer 7), rather than each
    /// connection (layer 4).
    pub per_request: bool,
    /// Connection draining timeout for a deregistered target. `None` keeps connections until either end closes them.
    pub draining: Option<Span>,
    /// What happens to existing connections to a target that is marked unhealthy.
    pub on_down: OnDown,
    /// Whether a new pod is Ready only once it is a healthy target (`readinessGates`).
    pub readiness_gate: bool,
}

impl ServiceBalancerSpec {
    /// Returns how many connect timeouts of the load balancer fit into a client's request timeout (`timeout`). Zero if
    /// the load balancer does not retry.
    pub fn connect_timeouts_in(&self, timeout: Span) -> u64 {
        match self.next_tries {
            0 => 0,
            _ => timeout.as_nanos().saturating_sub(1) / self.connect_timeout.as_nanos().max(1),
        }
    }
}

/// The kind of controller that manages a workload's pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkloadKind {
    /// A requested number of interchangeable pods.
    Deployment,
    /// Pods with stable identities (`web-0`, `web-1`, ...). At most one pod at a time has a given name and its volume.
    StatefulSet {
        /// Whether `podManagementPolicy` is Parallel rather than OrderedReady.
        parallel: bool,
    },
    /// One pod on each eligible node, including cordoned and unreachable nodes.
    DaemonSet {
        /// Whether the pods tolerate every taint, so that they also run on control-plane nodes and dedicated node
        /// pools.
        everywhere: bool,
    },
}

/// Which controller, if any, replaces a deleted pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodController {
    /// The workload's Deployment, StatefulSet or DaemonSet controller replaces a deleted pod.
    Controller,
    /// The Job controller replaces the pod after a delay, and the replacement starts from scratch. A pod finishes only
    /// if its workload has a `task_time`.
    Job,
    /// Bare pods, which are not replaced.
    Unmanaged,
}

/// A Deployment's `strategy.type`, or a StatefulSet's or DaemonSet's `updateStrategy.type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RolloutKind {
    /// Replaces a few pods at a time.
    RollingUpdate,
    /// Deployments only: deletes all old pods before creating new ones.
    Recreate,
    /// StatefulSets and DaemonSets only: a pod gets the new template only after it is deleted by other means.
    OnDelete,
}

/// How the pods of a new pod template behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewImage {
    /// The new pods work like the old ones.
    Good,
    /// The new pods' process starts but never listens on its port.
    NeverReady,
}

/// How a workload's pods are replaced when its pod template changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RolloutSpec {
    /// The update strategy type.
    pub kind: RolloutKind,
    /// `maxSurge`, rounded up. Does not apply to StatefulSets.
    pub max_surge: IntOrPercent,
    /// `maxUnavailable`: rounded down for a Deployment and a StatefulSet, up for a DaemonSet.
    pub max_unavailable: IntOrPercent,
    /// `minReadySeconds`.
    pub min_ready: Span,
    /// A Deployment's `progressDeadlineSeconds`. After this long without progress, its Progressing condition becomes
    /// False.
    pub progress_deadline: Span,
    /// A StatefulSet's `partition`. Pods with a lower ordinal keep the old template.
    pub partition: u32,
    /// How the pods of the first new pod template behave.
    pub image: NewImage,
}

/// How an ingress controller syncs EndpointSlices and retries requests to failing pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouterSpec {
    /// Minimum time between two of the ingress controller's EndpointSlice syncs. Zero means no limit.
    pub sync_gap: Span,
    /// Delay from the start of the ingress controller's sync until requests use the new endpoints.
    pub apply: Dist,
    /// How many other pods are tried when a pod is unreachable or, for idempotent requests, fails mid-request.
    pub next_tries: u32,
    /// Timeout of a connection attempt to a pod.
    pub connect_timeout: Span,
    /// Whether the ingress controller uses keep-alive connections to pods.
    pub keeps: bool,
    /// Whether its readiness probe passes before its first endpoint sync.
    pub ready_early: bool,
    /// Whether, after SIGTERM, it never answers a connection that has sent no request yet.
    pub ignores_spare: bool,
    /// Whether it also retries an idempotent request that it has already sent.
    pub resends: bool,
}

/// Simulated defects of a workload's new pod templates. The initial template has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TemplateDefects {
    /// The process never listens on its port, so pods with a readiness probe never become Ready.
    pub never_ready: bool,
    /// The fraction of requests that get a 5xx response.
    pub errors: Ratio,
    /// Multiplier for the time that a pod of the defective template takes to serve a request.
    pub slower: u32,
}

impl TemplateDefects {
    /// No defects.
    pub const NONE: TemplateDefects = TemplateDefects { never_ready: false, errors: Ratio::ZERO, slower: 1 };
}

/// A workload's HorizontalPodAutoscaler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HpaSpec {
    /// `minReplicas`.
    pub min: u32,
    /// `maxReplicas`.
    pub max: u32,
    /// Target request rate per pod. Must be above zero.
    pub target: Rate,
    /// The workload whose Ready pods serve the metrics. `None` means that metrics are always available.
    pub metrics: Option<AppId>,
}

impl RolloutSpec {
    /// A Deployment's default rollout settings. Source: kubernetes `pkg/apis/apps/v1/defaults.go`.
    pub const DEFAULT: RolloutSpec = RolloutSpec {
        kind: RolloutKind::RollingUpdate,
        max_surge: IntOrPercent::Percent(25),
        max_unavailable: IntOrPercent::Percent(25),
        min_ready: Span::ZERO,
        progress_deadline: Span::secs(600),
        partition: 0,
        image: NewImage::Good,
    };

    /// Whether pods of this template revision (0 is the initial one) never listen on their port.
    pub fn never_listens(&self, template: u32) -> bool {
        self.image == NewImage::NeverReady && template == 1
    }
}

/// A ReadWriteOnce volume: one per StatefulSet ordinal, or one shared by all pods of a Deployment. It is provisioned
/// when its first pod is scheduled (WaitForFirstConsumer). From then on, a cloud block volume is tied to that zone and
/// a local volume to that node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct VolumeSpec {
    /// Whether this is a local volume, which is never attached or detached and is available on only one node.
    pub on_node: bool,
    /// Whether the volume can be attached in any zone.
    pub is_regional: bool,
    /// Time from the attach-detach controller's attach call until the volume is mounted on the node.
    pub attach: Dist,
    /// Time from the attach-detach controller's detach call until the volume can be attached to another node.
    pub detach: Dist,
}

/// A workload and its Service.
#[derive(Clone, Debug, PartialEq)]
pub struct AppSpec {
    /// The workload's unique name.
    pub name: String,
    /// The kind of controller that manages the pods.
    pub kind: WorkloadKind,
    /// Which controller replaces deleted pods. Jobs and bare pods use `kind` Deployment and have no rollouts.
    pub controller: PodController,
    /// `spec.replicas`. For a DaemonSet, the number of nodes that it runs on initially.
    pub replicas: u32,
    /// Whether the priority class is system-cluster-critical. kOps cluster validation checks such pods.
    pub critical: bool,
    /// `spec.priority`. Pods with a higher priority are scheduled first and can preempt pods with a lower one.
    pub priority: u32,
    /// The node pool in which the pods may run. `None` allows every pool that runs workloads.
    pub pool: Option<PoolId>,
    /// Additional node pools in which the pods may run, in scenario order. Empty if `pool` is `None`.
    pub more_pools: Vec<PoolId>,
    /// Requested CPU, millicores.
    pub cpu: u32,
    /// Requested memory, MiB.
    pub memory: u32,
    /// How the pods are distributed over nodes.
    pub spread: Spread,
    /// `nodeTaintsPolicy: Honor`: nodes with taints that the pods do not tolerate are excluded from topology spread.
    pub spread_honours_taints: bool,
    /// Duration of the preStop hook. Zero means no hook.
    pub pre_stop: Span,
    /// How the preStop hook waits.
    pub pre_stop_kind: PreStopKind,
    /// `terminationGracePeriodSeconds`.
    pub grace: Span,
    /// How the process reacts to SIGTERM.
    pub on_sigterm: OnSigterm,
    /// Whether the readiness probe fails as soon as the pod starts terminating, although the pod keeps serving.
    pub unready_at_stop: bool,
    /// Whether requests pass through a service mesh proxy that stops before the main container.
    pub sidecar_goes_first: bool,
    /// Delay from SIGTERM until the process reacts.
    pub reaction: Dist,
    /// Time from process start until it listens on its port.
    pub start_up: Dist,
    /// Readiness probe; without one a running container is Ready.
    pub readiness: Option<ProbeSpec>,
    /// Liveness probe.
    pub liveness: Option<ProbeSpec>,
    /// Startup probe.
    pub startup: Option<ProbeSpec>,
    /// Time to pull the image onto a node that lacks it. Zero if every node already has the image.
    pub image_pull: Dist,
    /// Whether the pods use a `hostPort`, which limits them to one per node.
    pub host_port: bool,
    /// `hostNetwork`. Such pods need no pod network, so they can start before the node's network plugin is ready.
    pub host_network: bool,
    /// Whether this workload is kube-proxy. A node's kernel rules remain when its kube-proxy pod stops.
    pub is_kube_proxy: bool,
    /// Whether this workload is the CNI plugin. A new node becomes Ready only after its plugin pod has run, and cannot
    /// create sandboxes while that pod is down.
    pub is_cni: bool,
    /// The workload's persistent volume. A StatefulSet has one per ordinal.
    pub volume: Option<VolumeSpec>,
    /// Whether the pods keep data in an emptyDir, which is lost when a pod is deleted.
    pub local_data: bool,
    /// How the pods are replaced when the pod template changes.
    pub rollout: RolloutSpec,
    /// The type of the workload's Service.
    pub service: ServiceKind,
    /// The Service's load balancer, for `ServiceKind::LoadBalancer`.
    pub balancer: Option<ServiceBalancerSpec>,
    /// Service time of a request.
    pub latency: Dist,
    /// Maximum concurrent requests per pod. Further requests queue. `None` means no limit.
    pub concurrency: Option<u32>,
    /// Service time of a request sent while a container runtime is busy, for clusters whose nodes share physical CPUs.
    /// A runnable thread then waits behind the runtime's threads (Linux, sched(7)). `None` means that each node has its
    /// own CPUs.
    pub latency_busy: Option<Dist>,
    /// Warm-up period after the pod starts listening, during which requests take twice the `latency`.
    pub warm_up: Span,
    /// Set if the pods are ingress controllers, which watch EndpointSlices and route directly to other workloads' pods.
    pub router: Option<RouterSpec>,
    /// Whether a progressive delivery controller, rather than a Deployment, owns the ReplicaSets.
    pub delivered: bool,
    /// Simulated defects of the workload's new pod templates, such as errors or slow responses.
    pub flaw: TemplateDefects,
    /// The workload's HorizontalPodAutoscaler, if any.
    pub hpa: Option<HpaSpec>,
    /// API versions that the process needs at start-up and that some Kubernetes release removes.
    pub uses_apis: Vec<&'static RemovedApi>,
    /// When to roll out a new pod template, measured from the start of the run.
    pub restart_at: Option<Span>,
    pub(crate) lameduck: Option<Lameduck>,
    /// See [`Process::shutdown_timeout`](crate::world::spec::containers::Process::shutdown_timeout).
    pub(crate) shutdown_timeout: Option<Span>,
    /// How long one piece of work takes.
    pub(crate) task_time: Option<Span>,
    /// Whether a bare pod's `restartPolicy` lets it complete.
    pub(crate) runs_once: bool,
    /// Whether the user states `on_sigterm`. A `task_time` overrides an `exit` that is only a default or a guess.
    pub(crate) states_sigterm: bool,
    /// Sorted by name. Includes the application, unless the list is empty.
    pub(crate) containers: Vec<Container>,
    /// The Service's `publishNotReadyAddresses`.
    pub(crate) publishes_unready: bool,
    /// Whether the Service has `internalTrafficPolicy: Local`.
    pub(crate) is_node_local: bool,
    /// The other workloads whose pods the Service selects, sorted.
    pub(crate) also_selects: Vec<AppId>,
    /// The other workloads whose Services select this one's pods, sorted.
    pub(crate) selected_by: Vec<AppId>,
    /// The Jobs and CronJobs whose finished pods the workload's PodDisruptionBudget selects too.
    pub(crate) pdb_jobs: Vec<String>,
    pub(crate) announcement: Option<L2Announcement>,
}

/// The start-up time of a slow server, such as a JVM with a warm-up. An estimate.
pub(crate) const SLOW_START_UP: Span = Span::secs(60);

/// A wait up to this long is part of any start, and explains nothing. An estimate.
pub(crate) const ORDINARY_WAIT: Span = Span::secs(15);

/// The quantile (p99.9) that is taken as the worst case of a random delay that has no maximum.
const WORST_CASE_QUANTILE: Ratio = Ratio::from_ppm(999_000);

pub(crate) fn slowest(delay: &Dist) -> Span {
    delay.max().unwrap_or_else(|| delay.quantile(WORST_CASE_QUANTILE))
}

/// The quantile that limits a delay which every node of a large cluster draws many times. An estimate.
const UPPER_BOUND_QUANTILE: Ratio = Ratio::from_ppm(999_999);

pub(crate) fn upper_bound(delay: &Dist) -> Span {
    delay.max().unwrap_or_else(|| delay.quantile(UPPER_BOUND_QUANTILE))
}

impl AppSpec {
    pub(crate) fn slow_request(&self) -> Span {
        slowest(&self.latency)
    }
    /// Whether the workload's volumes can be attached to any node of one zone.
    pub(crate) fn has_zonal_volume(&self) -> bool {
        self.volume.is_some_and(|volume| !volume.on_node && !volume.is_regional)
    }
    /// Whether the workload is a StatefulSet.
    pub const fn is_stateful(&self) -> bool {
        matches!(self.kind, WorkloadKind::StatefulSet { .. })
    }
    /// Whether the pods may run in `pool` (`None` is the control plane). `open` says whether that node group accepts
    /// pods that select no pool.
    pub fn suits(&self, pool: Option<PoolId>, open: bool) -> bool {
        match self.pool {
            Some(own) => pool.is_some_and(|pool| pool == own || self.more_pools.contains(&pool)),
            None => open || self.kind == WorkloadKind::DaemonSet { everywhere: true },
        }
    }
    /// Whether the workload is a DaemonSet.
    pub const fn is_daemon(&self) -> bool {
        matches!(self.kind, WorkloadKind::DaemonSet { .. })
    }
    /// A slow start-up: [`SLOW_START_UP`], unless a probe would restart the container sooner.
    pub(crate) fn slow_start_up(&self) -> Span {
        self.within_probe_limit(SLOW_START_UP)
    }
    /// The slowest plausible start-up. A startup probe shows how long its authors expect it to take.
    pub(crate) fn slowest_start_up(&self) -> Span {
        if self.startup.is_some() { self.within_probe_limit(Span::FOREVER) } else { self.slow_start_up() }
    }
    /// Limits a start-up time to one second less than the time after which a probe would restart the container.
    pub(crate) fn within_probe_limit(&self, start_up: Span) -> Span {
        first_some([self.startup, self.liveness]).map_or(start_up, |probe| {
            let retries = probe.period.as_nanos().saturating_mul(probe.failures.saturating_sub(1).into());
            let restart = Span::nanos(probe.initial_delay.as_nanos().saturating_add(retries));
            start_up.min(restart.saturating_sub(Span::secs(1)))
        })
    }
}
