//! What nature does to a cluster, and how it is mended: one closed enum per component, composed here beside what befalls
//! several of them.

use crate::base::Span;
use crate::world::components::api::ApiDisturbance;
use crate::world::components::cloud::CloudDisturbance;
use crate::world::components::etcd::EtcdDisturbance;
use crate::world::components::kubelet::KubeletDisturbance;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId, ZoneId};
use crate::world::traffic::TrafficDisturbance;

pub use crate::world::components::cloud::{Flaw, Trouble};
pub use crate::world::components::kubelet::{Doomed, Registry};

/// A signal to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGTERM: it may take leave.
    Term,
    /// SIGKILL: it is gone at once; its sockets close.
    Kill,
}

/// A process of a master, in the order in which kubeadm upgrades them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MasterProcess {
    /// The etcd member.
    Etcd,
    /// The API server.
    ApiServer,
    /// The controller manager.
    ControllerManager,
    /// The scheduler.
    Scheduler,
}

impl MasterProcess {
    /// All of them, in order.
    pub const ALL: [MasterProcess; 4] =
        [MasterProcess::Etcd, MasterProcess::ApiServer, MasterProcess::ControllerManager, MasterProcess::Scheduler];

    /// The name in reports: that of its static pod.
    pub const fn name(self) -> &'static str {
        match self {
            MasterProcess::Etcd => "etcd",
            MasterProcess::ApiServer => "kube-apiserver",
            MasterProcess::ControllerManager => "kube-controller-manager",
            MasterProcess::Scheduler => "kube-scheduler",
        }
    }
}

/// Something that happens to the cluster from outside any plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(
    missing_docs,
    reason = "the variants from the first release refer to the newer variants that document their fields"
)]
pub enum Disturbance {
    /// To etcd members.
    Etcd(EtcdDisturbance),
    /// To the API path.
    Api(ApiDisturbance),
    /// To kubelets and containers.
    Kubelet(KubeletDisturbance),
    /// To machines and their groups.
    Cloud(CloudDisturbance),
    /// To apps' processes and to who calls them.
    Traffic(TrafficDisturbance),
    /// A process of a master gets a signal and stays down until `StartProcess`.
    StopProcess {
        /// Which master.
        master: MasterId,
        /// Which of its processes.
        process: MasterProcess,
        /// The signal.
        signal: Signal,
    },
    /// The process is started again.
    StartProcess {
        /// Which master.
        master: MasterId,
        /// Which of its processes.
        process: MasterProcess,
    },
    /// A machine loses power: everything on it falls silent, no socket closes.
    PowerOff(NodeId),
    /// A machine comes back and boots.
    PowerOn(NodeId),
    /// Every machine of a failure domain loses power.
    ZoneOff(ZoneId),
    /// The machines of a failure domain that are without power boot.
    ZoneOn(ZoneId),
    /// The machine's network link goes down; what runs on it runs on.
    CutLink(NodeId),
    /// The link comes back.
    MendLink(NodeId),
    /// The API path is cut in two for everybody.
    CutApi {
        /// Whether the servers lose etcd (true), or the clients behind the load balancer lose the servers (false).
        from_etcd: bool,
    },
    /// The path is whole again.
    MendApi {
        /// As in `CutApi`.
        from_etcd: bool,
    },
    /// The data of all etcd members is gone.
    LoseEtcd,
    /// etcd is put back to its newest snapshot; without one, nothing happens.
    RestoreEtcd,
    /// Tools that validate the cluster find nothing wrong with it, or see it as it is again.
    Flatter {
        /// Whether they are deceived.
        false_health: bool,
    },
    /// kube-proxy's process restarts; kernel rules stay.
    RestartProxy(NodeId),
    /// A pod's container dies.
    CrashPod(PodId),
    /// Somebody deletes a pod.
    DeletePod(PodId),
    /// A master's etcd member and the others do not reach each other, or do again; all else of the machine is reached.
    EtcdPeers {
        /// Which master.
        master: MasterId,
        /// Whether they reach each other.
        linked: bool,
    },
    /// The links of all machines of a failure domain go down, or come back.
    ZoneLinked {
        /// The zone.
        zone: ZoneId,
        /// Whether they are up.
        linked: bool,
    },
    /// The cloud's detaching of a machine's volumes hangs, or no longer.
    VolumesHang {
        /// Which machine.
        node: NodeId,
        /// Whether it hangs.
        hang: bool,
    },
    /// The clock of a master's machine runs at this pace, in percent of time; 100 mends it.
    ClockPace {
        /// Which master.
        master: MasterId,
        /// The pace.
        pace: u32,
    },
    /// The tool that runs the plan dies.
    StopPlan,
    /// It is started again.
    StartPlan,
    /// A kubelet's process ends, and each start of it fails.
    FailKubelet(NodeId),
    /// It starts again.
    MendKubelet(NodeId),
    /// A machine is short of processor and disk: its kubelet and runtime take so many times as long, its pods twice as
    /// long for a request. A factor of 1 mends it.
    SlowNode {
        /// The machine.
        node: NodeId,
        /// How many times as long.
        factor: u32,
    },

    // The names of the first release for what components own today. Programs use them.
    /// [`EtcdDisturbance::SlowDisk`].
    SlowDisk { master: MasterId, fsync: Span },
    /// [`EtcdDisturbance::CutFromLeader`].
    CutFromLeader(MasterId),
    /// [`EtcdDisturbance::MendPaths`].
    MendPaths(MasterId),
    /// [`EtcdDisturbance::CorruptMember`].
    CorruptMember { master: MasterId, corrupt: bool },
    /// [`ApiDisturbance::EtcdFull`].
    EtcdFull { full: bool },
    /// [`ApiDisturbance::BalancerLags`].
    BalancerLags(Span),
    /// [`ApiDisturbance::Overload`].
    Overload { master: MasterId, wait: Span },
    /// [`ApiDisturbance::BalancerFlaps`].
    BalancerFlaps { master: MasterId, turns: Option<(Span, Span)> },
    /// [`KubeletDisturbance::Restart`].
    RestartKubelet(NodeId),
    /// [`KubeletDisturbance::CrashSandbox`].
    CrashSandbox(PodId),
    /// [`KubeletDisturbance::ContainersEnd`].
    ContainersEnd { whom: Doomed, after: Span, at_once: bool },
    /// [`KubeletDisturbance::ContainersLive`].
    ContainersLive(Doomed),
    /// [`KubeletDisturbance::RegistryIs`].
    RegistryIs(Registry),
    /// [`CloudDisturbance::Trouble`].
    CloudTrouble(Trouble),
    /// [`CloudDisturbance::Mends`].
    CloudMends(Trouble),
    /// [`CloudDisturbance::FlawedImage`].
    FlawedImage { pool: Option<PoolId>, flaw: Flaw, is: bool },
    /// [`CloudDisturbance::HangBoot`].
    HangBoot(NodeId),
    /// [`CloudDisturbance::MendBoot`].
    MendBoot(NodeId),
    /// [`CloudDisturbance::Flap`].
    Flap { node: NodeId, down: Span, up: Span },
    /// [`CloudDisturbance::MendFlap`].
    MendFlap(NodeId),
    /// [`TrafficDisturbance::Deaf`].
    Deaf { app: AppId, is: bool },
    /// [`TrafficDisturbance::Dns`].
    Dns { answers: bool },
}
