//! Trace events (`Fact`): the ordered record of a run. Each is emitted by the component that would know about it in a
//! real cluster.

use crate::base::{Span, Time, Version};
use crate::world::ids::{ActorId, AppId, FaultId, GroupId, MasterId, NodeId, PodId, PoolId, ProbeId, WebhookId};
use crate::world::instance::LaunchFailure;
use crate::world::messages::membership::Membership;
use crate::world::spec::needs::NeedStep;
use crate::world::store::change::ApiError;
use crate::world::store::objects::{Component, Endpoint, NodeReady};
use crate::world::tables::watch::ClientKind;

/// Why a client request was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LossCause {
    /// The connection was refused because nothing was listening at the address.
    Refused,
    /// The connection was closed mid-request (reset or EOF).
    Reset,
    /// The client timed out because the destination address did not respond.
    BlackHole,
    /// The Service had no endpoints, so the request was rejected immediately.
    NoEndpoint,
    /// The workload received more requests than it could serve in time.
    Overload,
    /// A long-lived stream was cut.
    StreamDropped,
    /// The external load balancer had no target.
    NoTarget,
    /// The workload itself returned an error, as a replicated application does without a quorum or a leader.
    ServerError,
    /// DNS lookup of the Service's name failed.
    Dns,
}

impl LossCause {
    /// All causes of loss, in declaration order.
    pub const ALL: [LossCause; 9] = [
        LossCause::Refused,
        LossCause::Reset,
        LossCause::BlackHole,
        LossCause::NoEndpoint,
        LossCause::Overload,
        LossCause::StreamDropped,
        LossCause::NoTarget,
        LossCause::ServerError,
        LossCause::Dns,
    ];

    /// The name of this cause of request loss, as shown in reports.
    pub const fn name(self) -> &'static str {
        match self {
            LossCause::Refused => "refused",
            LossCause::Reset => "reset",
            LossCause::BlackHole => "black-hole",
            LossCause::NoEndpoint => "no-endpoint",
            LossCause::Overload => "overload",
            LossCause::StreamDropped => "stream-dropped",
            LossCause::NoTarget => "no-target",
            LossCause::ServerError => "server-error",
            LossCause::Dns => "dns",
        }
    }

    /// Describes what happened to a request with this loss cause. At most 33 characters, to fit the report's table of
    /// losses.
    pub(crate) const fn description(self) -> &'static str {
        match self {
            LossCause::Refused => "pod was not listening on its port",
            LossCause::Reset => "connection closed mid-request",
            LossCause::BlackHole => "timed out, destination was gone",
            LossCause::NoEndpoint => "Service had no ready endpoints",
            LossCause::Overload => "remaining pods were overloaded",
            LossCause::StreamDropped => "long-lived stream was cut",
            LossCause::NoTarget => "no healthy load balancer target",
            LossCause::ServerError => "pod returned a 5xx error",
            LossCause::Dns => "DNS lookup failed",
        }
    }
}

/// The phase that a node, node group or cluster is in during an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepPhase {
    /// The node is marked for a later upgrade.
    Premarked,
    /// Waiting for surge capacity.
    SurgeWait,
    /// The node is cordoned.
    Cordoned,
    /// Pods are being evicted.
    Draining,
    /// The node is being removed from its load balancers, or waits before it is shut down.
    Detaching,
    /// The node is being replaced, or upgraded in place.
    Transition,
    /// The new instance is booting.
    Booting,
    /// The new node is joining the cluster.
    Joining,
    /// Waiting for a cluster health check to pass before the upgrade continues.
    Gate,
    /// Pausing after the upgrade step (soak time).
    Soak,
    /// A node group is returning to its old nodes or its old version.
    Rollback,
    /// Zone rebalancing is removing the node, independently of the upgrade tool.
    Rebalancing,
}

impl StepPhase {
    /// All upgrade phases, in the order of declaration.
    pub(crate) const ALL: [StepPhase; 12] = [
        StepPhase::Premarked,
        StepPhase::SurgeWait,
        StepPhase::Cordoned,
        StepPhase::Draining,
        StepPhase::Detaching,
        StepPhase::Transition,
        StepPhase::Booting,
        StepPhase::Joining,
        StepPhase::Gate,
        StepPhase::Soak,
        StepPhase::Rollback,
        StepPhase::Rebalancing,
    ];

    /// The name of this upgrade phase, as shown in reports.
    pub const fn name(self) -> &'static str {
        match self {
            StepPhase::Premarked => "premarked",
            StepPhase::SurgeWait => "surge-wait",
            StepPhase::Cordoned => "cordoned",
            StepPhase::Draining => "draining",
            StepPhase::Detaching => "detaching",
            StepPhase::Transition => "transition",
            StepPhase::Booting => "booting",
            StepPhase::Joining => "joining",
            StepPhase::Gate => "gate",
            StepPhase::Soak => "soak",
            StepPhase::Rollback => "rollback",
            StepPhase::Rebalancing => "rebalancing",
        }
    }
}

/// The part of the cluster that an upgrade step applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UpgradeUnit {
    /// One node.
    Node(NodeId),
    /// A whole node pool.
    Pool(PoolId),
    /// All control-plane nodes.
    Masters,
    /// The whole cluster.
    Cluster,
}

/// The stage that a workload's progressive delivery has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RolloutStage {
    /// The new version's ReplicaSet is created.
    Began,
    /// The new version's share of the traffic changed.
    Weighted,
    /// The rollout made no progress within its deadline.
    Late,
    /// The new version passed and is promoted to stable.
    Promoted,
    /// The rollout is aborted, and all requests go back to the stable version.
    Aborted,
    /// The rollout is complete: only pods of the new version are left.
    Completed,
}

/// Why a pod could not finish its task or its shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KillCause {
    /// The pod's own grace period was over.
    GraceExpired,
    /// The pod was deleted with less than its own grace period.
    GraceShortened,
    /// Its node was shut down.
    NodeStopped,
    /// The process exited on SIGTERM.
    Exited,
}

/// A trace event. Trace events are hashed into the run's digest (a fingerprint of the run) in the order in which they
/// are emitted.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(missing_docs, reason = "each field is named after the id that it holds, so it needs no documentation")]
pub enum Fact {
    /// A pod object was created.
    PodCreated { pod: PodId },
    /// A pod was bound to a node.
    PodBound { pod: PodId, node: NodeId },
    /// A pod's container started.
    PodStarted { pod: PodId },
    /// A pod's process needs an API version that its API server no longer serves, so the pod never becomes ready.
    ApiMissed { pod: PodId },
    /// A pod's image pull failed because the registry returns errors.
    PullFailed { pod: PodId },
    /// A pod began or finished an image pull that takes long enough to explain a delay. This is not part of the digest.
    SlowPull { pod: PodId, is_done: bool },
    /// A pod's process started listening on its port.
    PodListens { pod: PodId },
    /// A pod's Ready condition changed in the API.
    PodReady { pod: PodId, ready: bool },
    /// Deletion of a pod was requested.
    PodDeleting { pod: PodId },
    /// A pod's process got SIGTERM.
    PodTerminating { pod: PodId },
    /// A pod's process was killed at the end of its termination grace period.
    PodKilled { pod: PodId },
    /// A pod's process has exited.
    PodExited { pod: PodId },
    /// A pod's sandbox was removed, so its IP address no longer responds.
    PodSilent { pod: PodId },
    /// A pod's container is restarted by the kubelet.
    PodRestarted { pod: PodId },
    /// A Pod object was removed from the API.
    PodGone { pod: PodId },
    /// A pod's state in its Service's EndpointSlices changed.
    EndpointSet { pod: PodId, endpoint: Endpoint },
    /// kube-proxy programmed a workload's EndpointSlice changes into a node's kernel rules.
    RulesProgrammed { node: NodeId, app: AppId },
    /// The cloud refused to launch an instance at position `slot` of a node group. The group will retry.
    LaunchRefused { pool: Option<PoolId>, slot: u32, why: LaunchFailure },
    /// An instance was launched.
    MachineLaunched { node: NodeId },
    /// An instance began to shut down.
    MachineStopping { node: NodeId },
    /// An instance has powered off.
    MachineOff { node: NodeId },
    /// An instance has booted and its kubelet is running.
    MachineUp { node: NodeId },
    /// An autoscaler or `kubectl scale` set a workload's `spec.replicas`.
    AppScaled { app: AppId, replicas: u32 },
    /// A Node object was created.
    NodeRegistered { node: NodeId, version: Version },
    /// A node's Ready condition changed.
    NodeReadyIs { node: NodeId, ready: NodeReady },
    /// A node was cordoned or uncordoned.
    NodeCordoned { node: NodeId, unschedulable: bool },
    /// A Node object was deleted.
    NodeDeleted { node: NodeId },
    /// An eviction was granted.
    Evicted { pod: PodId },
    /// The scheduler preempted `pod` to free capacity for the pod `by`.
    PodPreempted { pod: PodId, by: PodId },
    /// A rollout made no progress for its `progressDeadlineSeconds`.
    RolloutStalled { app: AppId },
    /// An eviction was refused.
    EvictionRefused { pod: PodId, error: ApiError },
    /// An etcd member started.
    MemberStarted { member: MasterId },
    /// An etcd member has stopped.
    MemberStopped { member: MasterId },
    /// An etcd member won an election.
    MemberLeads { member: MasterId, term: u64 },
    /// An etcd leader stepped down, stopped, or lost its quorum.
    MemberYields { member: MasterId, term: u64 },
    /// An etcd member became a voter or a learner, or was removed.
    MemberIs { member: MasterId, standing: Membership },
    /// An etcd member refused to start because its `version` is incompatible with the `cluster` version.
    MemberRefused { member: MasterId, version: Version, cluster: Version },
    /// An etcd member has found its data corrupt and does not start.
    MemberCorrupt { member: MasterId },
    /// A snapshot of etcd was taken.
    SnapshotTaken,
    /// etcd was restored from a snapshot that was `age` old. The other fields count lost writes, pods that disappeared
    /// (`gone`), deleted pods that reappeared (`back`) and nodes that disappeared.
    Restored { age: Span, writes: u64, gone: u32, back: u32, nodes: u32 },
    /// `up` of etcd's `voters` voting members are running and connected.
    QuorumIs { up: u32, voters: u32 },
    /// An API server became ready.
    ServerReady { master: MasterId },
    /// An API server got SIGTERM.
    ServerStopping { master: MasterId },
    /// An API server's process exited.
    ServerStopped { master: MasterId },
    /// The API load balancer started (`used`) or stopped sending new connections to a server.
    ServerInRotation { master: MasterId, used: bool },
    /// Of the `in_rotation` servers behind the API load balancer, `answering` would serve a new request. Servers that
    /// the load balancer would skip by retrying on another server are not counted.
    ApiServes { answering: u32, in_rotation: u32 },
    /// A long-lived API client became able (`served`) or unable to use the API: to connect and have its writes stored.
    /// An etcd outage of less than 5 s does not count for kubelets and kube-proxies, which it does not affect.
    ClientServed { client: ClientKind, served: bool },
    /// A client's request to the API failed.
    ApiFailed { error: ApiError },
    /// An API server and one of its clients, or another API server, violated the Kubernetes version skew policy.
    SkewBroken { master: MasterId, server: Version, client: Version },
    /// A control-plane component acquired its leader-election lease.
    LeaseTaken { component: Component, master: MasterId },
    /// A control-plane component lost or released its leader-election lease.
    LeaseLost { component: Component, master: MasterId },
    /// An upgrade step entered a phase.
    StepBegan { actor: ActorId, unit: UpgradeUnit, phase: StepPhase },
    /// An upgrade step finished a phase.
    StepEnded { actor: ActorId, unit: UpgradeUnit, phase: StepPhase },
    /// An upgrade tool, rollout or other external agent ended, with or without completing its work.
    PlanEnded { actor: ActorId, completed: bool },
    /// Requests were lost. `since` is when the first of them was sent.
    RequestsLost { group: GroupId, pod: Option<PodId>, loss: LossCause, count: u64, since: Time },
    /// During the last `lasting`, any request from the clients in `group` to `pod` could have been dropped, whether or
    /// not one was actually sent.
    Exposed { group: GroupId, pod: Option<PodId>, loss: LossCause, lasting: Span },
    /// A client group is now at risk of dropping requests.
    ExposureBegan { group: GroupId, pod: Option<PodId>, loss: LossCause },
    /// A client group's risk of dropping requests, which `ExposureBegan` reported, has ended.
    ExposureEnded { group: GroupId, pod: Option<PodId>, loss: LossCause },
    /// A fault was injected.
    FaultInjected { fault: FaultId },
    /// A fault was repaired.
    FaultRepaired { fault: FaultId },
    /// An ingress controller applied a workload's EndpointSlice changes to its routes.
    RouterFollows { pod: PodId, app: AppId },
    /// An admission webhook call failed. The write was admitted anyway if `ignored`, and rejected otherwise.
    WebhookFailed { webhook: WebhookId, master: MasterId, loss: LossCause, ignored: bool },
    /// A workload's rollout reached `stage`, with `percent` of the traffic going to the new version.
    RolloutIs { app: AppId, stage: RolloutStage, percent: u32 },
    /// A synthetic probe's request finished `took` after it was `sent`. A `target` of `None` means the API load
    /// balancer.
    Probed { probe: ProbeId, target: Option<MasterId>, sent: Time, result: Result<(), ApiError>, took: Span },
    /// `up` members or copies of a replicated application count towards its quorum, which takes `needed`. `lagging` of
    /// its pods are Ready but not in sync.
    AppQuorumIs { app: AppId, up: u32, needed: u32, lagging: u32 },
    /// A replicated application has a new leader, or none.
    AppLeaderIs { app: AppId, leader: Option<PodId> },
    /// A workload that others need has begun or ceased to serve.
    AppServes { app: AppId, serves: bool },
    /// A workload cannot take `step` until `target` serves.
    AppWaits { app: AppId, step: NeedStep, target: AppId },
    /// A member of a replicated application has caught up with the others.
    PodInSync { pod: PodId },
    /// An admission webhook denied an eviction.
    EvictionDenied { pod: PodId, webhook: WebhookId },
    /// An operator deletes one of its pods to move it off a node that is being drained.
    OperatorDeletes { pod: PodId },
    /// The pod of a Job has succeeded.
    PodCompleted { pod: PodId },
    /// A pod was stopped within a task, or during its shutdown before its own grace period was over. This follows
    /// from other events, and is not part of the digest.
    TaskKilled { pod: PodId, cause: KillCause },
}
