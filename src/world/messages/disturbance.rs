//! Injected faults and their repairs. Combines each component's own fault enum with the faults that affect several
//! components.

use crate::base::Span;
use crate::world::components::api::ApiDisturbance;
use crate::world::components::cloud::CloudDisturbance;
use crate::world::components::etcd::EtcdDisturbance;
use crate::world::components::kubelet::KubeletDisturbance;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId, ZoneId};
use crate::world::traffic::TrafficDisturbance;

pub use crate::world::components::cloud::{InstanceDefect, LaunchProblem};
pub use crate::world::components::kubelet::{CrashTarget, Registry};

/// A termination signal sent to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGTERM: the process may shut down gracefully.
    Term,
    /// SIGKILL: the process exits immediately and its sockets close.
    Kill,
}

/// A control-plane process. Variants are in the order in which kubeadm upgrades them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlPlaneProcess {
    /// The etcd member.
    Etcd,
    /// The API server.
    ApiServer,
    /// The controller manager.
    ControllerManager,
    /// The scheduler.
    Scheduler,
}

impl ControlPlaneProcess {
    /// All control-plane processes, in kubeadm's upgrade order.
    pub const ALL: [ControlPlaneProcess; 4] = [
        ControlPlaneProcess::Etcd,
        ControlPlaneProcess::ApiServer,
        ControlPlaneProcess::ControllerManager,
        ControlPlaneProcess::Scheduler,
    ];

    /// The name of the process's static pod, as shown in reports.
    pub const fn name(self) -> &'static str {
        match self {
            ControlPlaneProcess::Etcd => "etcd",
            ControlPlaneProcess::ApiServer => "kube-apiserver",
            ControlPlaneProcess::ControllerManager => "kube-controller-manager",
            ControlPlaneProcess::Scheduler => "kube-scheduler",
        }
    }
}

/// A fault injected into the cluster, or the repair of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(
    missing_docs,
    reason = "the variants from the first release refer to the newer variants that document their fields"
)]
pub enum Disturbance {
    /// A fault or repair that affects etcd members.
    Etcd(EtcdDisturbance),
    /// A fault or repair that affects the API servers or their load balancer.
    Api(ApiDisturbance),
    /// A fault or repair that affects kubelets or containers.
    Kubelet(KubeletDisturbance),
    /// A fault or repair that affects instances or node groups.
    Cloud(CloudDisturbance),
    /// A fault or repair that affects workload processes or their clients.
    Traffic(TrafficDisturbance),
    /// Signals a control-plane process, which stays down until `StartProcess`.
    StopProcess {
        /// The control-plane node that runs the process.
        master: MasterId,
        /// The process to stop.
        process: ControlPlaneProcess,
        /// The signal to send.
        signal: Signal,
    },
    /// Restarts a control-plane process after `StopProcess`.
    StartProcess {
        /// The control-plane node on which the process starts.
        master: MasterId,
        /// The process to start.
        process: ControlPlaneProcess,
    },
    /// Cuts a node's power. Everything on it stops responding, and no socket is closed.
    PowerOff(NodeId),
    /// Restores a node's power, and the node boots.
    PowerOn(NodeId),
    /// Cuts the power of every node in a zone.
    ZoneOff(ZoneId),
    /// Boots the powered-off nodes of a zone.
    ZoneOn(ZoneId),
    /// Takes a node's network link down. Its processes keep running.
    CutLink(NodeId),
    /// Restores a node's network link.
    MendLink(NodeId),
    /// Partitions all API servers, either from etcd or from their clients.
    CutApi {
        /// If true, the API servers cannot reach etcd. If false, clients of the load balancer cannot reach the API
        /// servers.
        from_etcd: bool,
    },
    /// Heals the partition caused by `CutApi`.
    MendApi {
        /// Which partition to heal: between API servers and etcd (true), or between clients and API servers (false).
        from_etcd: bool,
    },
    /// Destroys the data of all etcd members.
    LoseEtcd,
    /// Restores etcd from its latest snapshot. Does nothing if there is no snapshot.
    RestoreEtcd,
    /// Makes kOps-style cluster validation pass whenever the API is reachable, or makes it accurate again.
    Flatter {
        /// Whether the upgrade tool's cluster validation falsely reports a healthy cluster.
        false_health: bool,
    },
    /// Restarts kube-proxy on a node. Its kernel rules remain.
    RestartProxy(NodeId),
    /// Crashes a pod's container.
    CrashPod(PodId),
    /// Deletes a pod, independently of the upgrade.
    DeletePod(PodId),
    /// Partitions one etcd member from its peers, or heals that partition. The node's other traffic is unaffected.
    EtcdPeers {
        /// The control-plane node that runs the member.
        master: MasterId,
        /// Whether the etcd member and its peers can reach each other.
        linked: bool,
    },
    /// Takes the network links of all nodes in a zone down, or restores them.
    ZoneLinked {
        /// The zone whose network links are affected.
        zone: ZoneId,
        /// Whether the network links of the zone's nodes are up.
        linked: bool,
    },
    /// Makes the cloud hang when detaching a node's volumes, or ends that fault.
    VolumesHang {
        /// The node whose volumes are affected.
        node: NodeId,
        /// Whether detaching the node's volumes hangs.
        hang: bool,
    },
    /// Makes a control-plane node's clock run fast or slow.
    ClockPace {
        /// The control-plane node whose clock is affected.
        master: MasterId,
        /// Clock rate as a percentage of the true rate. 100 repairs the fault.
        pace: u32,
    },
    /// Kills the upgrade tool.
    StopPlan,
    /// Restarts the upgrade tool after `StopPlan`.
    StartPlan,
    /// Stops a node's kubelet and makes every restart fail.
    FailKubelet(NodeId),
    /// Ends `FailKubelet` and starts the kubelet again.
    MendKubelet(NodeId),
    /// Starves a node of CPU and disk. Its kubelet and container runtime take `factor` times as long, and its pods take
    /// twice as long per request.
    SlowNode {
        /// The node to slow down.
        node: NodeId,
        /// How many times slower the node's kubelet and container runtime become. 1 repairs the fault.
        factor: u32,
    },
    /// Removes a workload's image from the registry, or puts it back. Nodes that have the image keep it.
    ImageMissing {
        /// The workload whose image is affected.
        app: AppId,
        /// Whether pulls of the image fail.
        missing: bool,
    },
    /// Makes API servers crash at start if they are newer than the cluster was, or ends that fault.
    BadControlPlaneImage {
        /// Whether the new image is broken.
        is_bad: bool,
    },

    // The variants below duplicate the components' own fault enums, and are kept for library users.
    /// Sets a minimum fsync latency for an etcd member's disk. Same as [`EtcdDisturbance::SlowDisk`].
    SlowDisk { master: MasterId, fsync: Span },
    /// Cuts the network path between an etcd member and the leader. Same as [`EtcdDisturbance::CutFromLeader`].
    CutFromLeader(MasterId),
    /// Reconnects an etcd member that was cut off from the leader. Same as [`EtcdDisturbance::MendPaths`].
    MendPaths(MasterId),
    /// Corrupts or repairs an etcd member's data. Same as [`EtcdDisturbance::CorruptMember`].
    CorruptMember { master: MasterId, corrupt: bool },
    /// Raises or disarms etcd's NOSPACE alarm. Same as [`ApiDisturbance::EtcdFull`].
    EtcdFull { full: bool },
    /// Delays the API load balancer's target changes. Same as [`ApiDisturbance::BalancerLags`].
    BalancerLags(Span),
    /// Makes each write to an API server wait. Same as [`ApiDisturbance::Overload`].
    Overload { master: MasterId, wait: Span },
    /// Makes the load balancer's health checks of an API server flap. Same as [`ApiDisturbance::BalancerFlaps`].
    BalancerFlaps { master: MasterId, turns: Option<(Span, Span)> },
    /// Restarts a node's kubelet. Same as [`KubeletDisturbance::Restart`].
    RestartKubelet(NodeId),
    /// Kills a pod's sandbox (pause) process. Same as [`KubeletDisturbance::CrashSandbox`].
    CrashSandbox(PodId),
    /// Makes containers crash after each start. Same as [`KubeletDisturbance::ContainersEnd`].
    ContainersEnd { whom: CrashTarget, after: Span, at_once: bool },
    /// Stops containers from crashing after each start. Same as [`KubeletDisturbance::ContainersLive`].
    ContainersLive(CrashTarget),
    /// Makes the image registry slow, unavailable or healthy. Same as [`KubeletDisturbance::RegistryIs`].
    RegistryIs(Registry),
    /// Starts a cloud problem that prevents instance launches. Same as [`CloudDisturbance::Trouble`].
    CloudTrouble(LaunchProblem),
    /// Ends a cloud problem that prevents instance launches. Same as [`CloudDisturbance::Mends`].
    CloudMends(LaunchProblem),
    /// Adds or removes a defect in a node group's machine image. Same as [`CloudDisturbance::FlawedImage`].
    FlawedImage { pool: Option<PoolId>, flaw: InstanceDefect, is: bool },
    /// Makes an instance's current or next boot hang. Same as [`CloudDisturbance::HangBoot`].
    HangBoot(NodeId),
    /// Ends the fault that makes an instance's boot hang. Same as [`CloudDisturbance::MendBoot`].
    MendBoot(NodeId),
    /// Makes a node's network link go down and up repeatedly. Same as [`CloudDisturbance::Flap`].
    Flap { node: NodeId, down: Span, up: Span },
    /// Stops a node's network link from flapping. Same as [`CloudDisturbance::MendFlap`].
    MendFlap(NodeId),
    /// Starts or ends a fault in which a workload's new processes do not listen. Same as [`TrafficDisturbance::Deaf`].
    Deaf { app: AppId, is: bool },
    /// Starts or ends a cluster DNS outage. Same as [`TrafficDisturbance::Dns`].
    Dns { answers: bool },
}

// Names from earlier releases.
pub use self::{
    ControlPlaneProcess as MasterProcess, CrashTarget as Doomed, InstanceDefect as Flaw, LaunchProblem as Trouble,
};
