//! Configuration of nodes, the control plane and their timings.

use super::pace::PoolPace;
use super::plane::Packaging;
use crate::base::{Span, Version, first_some};
use crate::engine::dist::Dist;
use crate::world::ids::{AppId, MasterId, ZoneId};

/// Maximum number of pods on a control-plane node (kubelet `--max-pods`).
pub(crate) const MASTER_MAX_PODS: u32 = 110;

/// The control plane. Each of its nodes runs an etcd member, an API server, a controller manager and a scheduler.
#[derive(Clone, Debug, PartialEq)]
pub struct ControlPlaneSpec {
    /// The control plane's Kubernetes version before the upgrade.
    pub from: Version,
    /// The control plane's Kubernetes version after the upgrade.
    pub to: Version,
    /// The versions that the control plane passes through before its final one, as (Kubernetes, etcd) pairs.
    pub hops: Vec<(Version, Version)>,
    /// Number of control-plane nodes, each with a voting etcd member. 1 to 9.
    pub replicas: u32,
    /// Number of zones that the nodes are spread over, round-robin. At least 1.
    pub zones: u32,
    /// Whether a cloud provider manages the control plane, so that its instances are not Nodes of the cluster.
    pub managed: bool,
    /// Whether control-plane nodes also run workload pods (no NoSchedule taint).
    pub schedulable: bool,
    /// Whether kubelets on control-plane nodes use the API load balancer instead of the local API server.
    pub kubelets_balanced: bool,
    /// Allocatable CPU of a control-plane node, in millicores. Relevant if `schedulable`.
    pub cpu: u32,
    /// Allocatable memory of a control-plane node, in MiB.
    pub memory: u32,
    /// etcd settings.
    pub etcd: EtcdSpec,
    /// API server settings.
    pub api_server: ApiServerSpec,
    /// The API load balancer, used by all clients except processes on control-plane nodes.
    pub load_balancer: ApiBalancerSpec,
    /// Settings of the controller manager.
    pub controllers: ControllersSpec,
    /// Start-up and shutdown behaviour of control-plane instances.
    pub machine: MachineSpec,
    /// Settings of the control plane's node group.
    pub group: NodeGroupSpec,
    /// See [`PoolSpec::spare_hosts`].
    pub(crate) spare_hosts: Option<u32>,
    pub(crate) packaging: Packaging,
    /// How long the service manager waits before it starts a process again.
    pub(crate) restart_delay: Span,
    /// Whether the upgrade brings another etcd, even if both Kubernetes versions have the same.
    pub(crate) renews_etcd: bool,
    /// The target and the intermediate versions whose patch release is not stated.
    pub(crate) open_versions: Vec<Version>,
    /// Whether a control-plane node's kubelet moves from the load balancer to the local API server when it is upgraded.
    pub(crate) kubelets_turn_local: bool,
    /// The node whose controller manager and scheduler lead at the start. `None` lets each run draw them.
    pub(crate) leader: Option<MasterId>,
    /// The workloads of the webhooks without which no pod can be created in `kube-system`.
    pub(crate) system_guards: Vec<AppId>,
    /// One-way delay between zones. `None` means the same as within a zone.
    pub(crate) zone_network: Option<Dist>,
    /// The zones with a one-way delay of their own to every other zone, slowest first. Replaces `zone_network`.
    pub(crate) distant_zones: Vec<(ZoneId, Dist)>,
}

impl ControlPlaneSpec {
    /// The etcd version installed on a control-plane node of this Kubernetes version.
    pub fn etcd_of(&self, version: Version) -> Version {
        let mut planned = self.hops.iter().copied().chain([(self.to, self.etcd.to)]);
        // A custom upgrade may install an unplanned patch release, so fall back to a release of the same minor version.
        let same_minor =
            planned.clone().find(|(known, _)| known.minor == version.minor && version.minor != self.from.minor);
        first_some([planned.find(|(known, _)| *known == version), same_minor]).map_or(self.etcd.from, |(_, etcd)| etcd)
    }
}

/// Settings of etcd.
#[derive(Clone, Debug, PartialEq)]
pub struct EtcdSpec {
    /// The etcd version before the upgrade.
    pub from: Version,
    /// The etcd version after the upgrade.
    pub to: Version,
    /// `--heartbeat-interval`, which is also the length of a Raft tick.
    pub heartbeat: Span,
    /// `--election-timeout`; at least five heartbeats.
    pub election: Span,
    /// `--pre-vote`. `None` uses the version's default: off up to 3.4, on from 3.5.
    pub pre_vote: Option<bool>,
    /// Time for etcd to make a Raft log entry durable.
    pub fsync: Dist,
    /// fsync time while any node's container runtime is busy, for clusters in which etcd shares a disk with the
    /// runtimes. An fsync then waits for the file system's running transaction, which includes the runtimes' writes
    /// (ext4 with `data=ordered`; etcd op-guide/hardware and tuning). Each member is sampled independently. `None`
    /// means that etcd has dedicated disks.
    pub fsync_busy: Option<Dist>,
}

/// `kube-apiserver` flags and start-up.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiServerSpec {
    /// `--shutdown-delay-duration`: how long the API server keeps serving after SIGTERM.
    pub shutdown_delay: Span,
    /// Time from process start until the server listens.
    pub listen: Dist,
    /// Time from listening until `/readyz` returns 200, provided that etcd is available.
    pub ready: Dist,
    /// Longest time from SIGTERM to SIGKILL (the static pod's grace period).
    pub grace: Span,
    /// Whether the kubelet's liveness probe restarts a server whose etcd is unreachable too long.
    pub liveness: bool,
    /// Number of failed liveness probes after which the kubelet restarts the server.
    pub liveness_failures: u32,
    /// Whether `--etcd-servers` lists all etcd members rather than only the local one.
    pub etcd_of_all: bool,
}

/// The kind of health check that the API load balancer performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheck {
    /// Passes if the server accepts a TCP connection.
    Tcp,
    /// `/healthz`: also requires that etcd responds. Still passes during shutdown.
    Healthz,
    /// `/readyz`: also requires that the server has finished starting and is not shutting down.
    Readyz,
}

/// What happens to a target's existing connections when a load balancer marks it unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDown {
    /// Connections to the unhealthy target stay open until either end closes them.
    Keep,
    /// The load balancer closes its existing connections to the unhealthy target.
    Cut,
}

/// How a load balancer picks the target for a new connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancingPolicy {
    /// A random healthy target, as with connection hashing or several independent load balancers.
    Random,
    /// The healthy targets in round-robin order.
    RoundRobin,
    /// Active-passive: connections go to the one control-plane node that holds the API's virtual IP.
    Held {
        /// Whether the first healthy control-plane node takes the virtual IP back. Otherwise the current holder keeps
        /// it.
        preferred: bool,
    },
}

/// The load balancer in front of the API servers.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiBalancerSpec {
    /// How the target for a new connection is picked.
    pub balance: BalancingPolicy,
    /// The kind of health check that the load balancer runs on the API servers.
    pub check: HealthCheck,
    /// Time between health checks of one target.
    pub interval: Span,
    /// Timeout of a health check.
    pub timeout: Span,
    /// Consecutive failed health checks that mark a target unhealthy.
    pub unhealthy: u32,
    /// Consecutive successful health checks that mark a target healthy.
    pub healthy: u32,
    /// How long a refused connection to a target is retried before the client gets the error (HAProxy: three retries,
    /// one second apart). Zero for pass-through load balancers.
    pub connect_retry: Span,
    /// How many other API servers are tried when a connection is refused or times out.
    pub next_tries: u32,
    /// Timeout of a connection attempt to a target. Applies only if `next_tries` is not zero.
    pub connect_timeout: Span,
    /// Delay until a change in a target's health affects new connections.
    pub propagation: Dist,
    /// Delay from a deregistration request until new connections avoid the target. With a virtual IP, the failover time
    /// after its holder shuts down gracefully.
    pub deregistration: Dist,
    /// How long an unresponsive control-plane node keeps the virtual IP before another can take it over.
    pub lease: Dist,
    /// What happens to existing connections to a target that is marked unhealthy.
    pub on_down: OnDown,
    /// Whether new connections go to any target when all are unhealthy. Otherwise they are refused.
    pub fail_open: bool,
}

/// The mechanism that evicts pods from an unreachable node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Eviction {
    /// The node lifecycle controller deletes the pods `pod_eviction_timeout` after the node's last heartbeat.
    Timeout,
    /// Taint-based eviction: pods are deleted when their toleration of the NoExecute taint expires.
    Taints,
}

/// `kube-controller-manager` flags. A field that is `None` uses the version's default.
#[derive(Clone, Debug, PartialEq)]
pub struct ControllersSpec {
    /// `--node-monitor-grace-period`: how long a node may send no heartbeat before it is marked Unknown.
    pub node_monitor_grace: Option<Span>,
    /// `--node-monitor-period`.
    pub node_monitor_period: Span,
    /// `--leader-elect-lease-duration`. Also applies to the scheduler.
    pub lease_duration: Span,
    /// `--leader-elect-renew-deadline`.
    pub renew_deadline: Span,
    /// `--leader-elect-retry-period`.
    pub retry_period: Span,
    /// How long pods tolerate the NoExecute taint of an unreachable node (`tolerationSeconds`).
    pub toleration: Span,
    /// The mechanism that evicts pods from an unreachable node. `None` uses the version's default.
    pub eviction: Option<Eviction>,
    /// `--pod-eviction-timeout`, for `Eviction::Timeout`.
    pub pod_eviction_timeout: Span,
    /// Time for a new leader to fill its caches before controllers act.
    pub cache_sync: Dist,
    /// Delay before an exited process is restarted. `None` means that it stays down.
    pub restart: Option<Dist>,
}

/// Start-up and shutdown behaviour of an instance.
#[derive(Clone, Debug, PartialEq)]
pub struct MachineSpec {
    /// Time from the termination request until the instance is off. Its processes get SIGTERM at the start.
    pub shutdown: Dist,
    /// Time from the old instance's power-off until the node group launches the replacement.
    pub launch: Dist,
    /// Time from launch until the kubelet runs (boot, downloads).
    pub boot: Dist,
    /// Time from kubelet start until the registered node is Ready (CNI, container runtime).
    pub join: Dist,
    /// Control-plane nodes only: time from launch until the etcd volume is attached.
    pub volume_attach: Dist,
    /// How long shutdown waits for the kubelet to stop its pods (graceful node shutdown). Zero disables the wait.
    pub shutdown_grace: Span,
    /// Whether an instance closes its sockets when it shuts down. Otherwise it just stops responding.
    pub closes_sockets: bool,
}

/// A node pool: a group of identical worker nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct PoolSpec {
    /// The node pool's unique name.
    pub name: String,
    /// Initial number of nodes.
    pub count: u32,
    /// Number of zones that the nodes are spread over, round-robin.
    pub zones: u32,
    /// Allocatable CPU per node, in millicores.
    pub cpu: u32,
    /// Allocatable memory per node, in MiB.
    pub memory: u32,
    /// Maximum number of pods per node.
    pub max_pods: u32,
    /// Whether the node pool is upgraded. A pool that only hosts traffic-generating clients is not.
    pub upgrade: bool,
    /// Whether workloads that select no pool may run here.
    pub runs_apps: bool,
    /// Whether the nodes are targets of external load balancers.
    pub in_load_balancer: bool,
    /// Start-up and shutdown behaviour of the pool's instances.
    pub machine: MachineSpec,
    /// How the cloud launches, checks and scales in the pool's instances.
    pub group: NodeGroupSpec,
    /// Minimum and maximum size for an autoscaler. `None` if the pool is not autoscaled.
    pub size: Option<(u32, u32)>,
    /// The free bare-metal hosts at the start. `None` if instances are created on demand.
    pub(crate) spare_hosts: Option<u32>,
    pub(crate) pace: PoolPace,
}

/// The scenario key of [`PoolSpec::spare_hosts`].
pub(crate) const SPARE_HOSTS_KEY: &str = "spare_hosts";
/// Its value for no limit.
pub(crate) const UNLIMITED_HOSTS: &str = "unlimited";

/// The health check that a node group runs on its instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheckKind {
    /// The node group runs no health check on its instances.
    None,
    /// Replaces an instance that is not up one grace period after a launch, restart or power loss. The check does not
    /// detect a failed kubelet.
    Boot,
}

/// Which instance a node group terminates when it scales in. Every policy picks from the zone with the most instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScaleIn {
    /// The instance with the oldest launch template; among those, the oldest instance.
    OldestTemplate,
    /// The oldest instance.
    Oldest,
    /// The newest instance.
    Newest,
}

/// How a cloud node group launches, checks and scales in its instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeGroupSpec {
    /// Whether a launch falls back to another zone when its own zone has no capacity.
    pub zone_fallback: bool,
    /// Maximum number of the group's instances per zone. `None` means no limit.
    pub zone_capacity: Option<u32>,
    /// Initial and maximum back-off before a failed launch is retried. The back-off doubles after each failure.
    pub retry: (Span, Span),
    /// The health check run on the group's instances.
    pub health_check: HealthCheckKind,
    /// Delay from an instance's launch, restart or power loss until the node group checks its health.
    pub health_grace: Span,
    /// Which instance is terminated when the group scales in.
    pub scale_in: ScaleIn,
    /// Whether the group automatically rebalances its instances across zones.
    pub rebalance: bool,
}

/// Timings of networks, disks and processes that depend on the environment rather than on the Kubernetes version.
#[derive(Clone, Debug, PartialEq)]
pub struct Timings {
    /// One-way delay between two hosts.
    pub network: Dist,
    /// Delay from a commit until a watcher receives the event, excluding network delay.
    pub watch: Dist,
    /// A controller's time for one reconcile.
    pub reconcile: Dist,
    /// Duration of one scheduling cycle.
    pub scheduling: Dist,
    /// Delay from a kubelet's watch event until its pod worker acts.
    pub pod_worker: Dist,
    /// Time to create a pod sandbox and set up its network.
    pub sandbox: Dist,
    /// Time to create and start a container whose image is present.
    pub container_start: Dist,
    /// Time from the exit of a pod's last container until its sandbox network is removed.
    pub sandbox_removal: Dist,
    /// Time from sandbox removal until the kubelet has reclaimed the pod's resources. `None` uses the version's
    /// default.
    pub reclaim: Option<Dist>,
    /// Whether the initial kubelets were started at the same time, so that their periodic status batches and garbage
    /// collections are in phase.
    pub kubelets_together: bool,
    /// Duration of one kube-proxy sync.
    pub proxy_sync: Dist,
    /// Time from kube-proxy's start until its first sync begins.
    pub proxy_start: Dist,
    /// Time from a kubelet's restart until it runs its pod workers.
    pub kubelet_start: Dist,
    /// kube-proxy's `--iptables-min-sync-period`. `None` uses the version's default.
    pub proxy_min_sync: Option<Span>,
}
