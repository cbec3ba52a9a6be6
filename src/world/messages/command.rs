//! Commands that an upgrade tool or an external controller can issue to the cluster.

use crate::base::{Span, Version};
use crate::world::ids::{AppId, FaultId, MasterId, NodeId, PodId, PoolId};
use crate::world::messages::disturbance::{ControlPlaneProcess, Signal};
use crate::world::store::{ApiError, DeliveryChange};

// Backward compatibility: programs written for earlier releases use the name after `as`.
pub use self::CommandResponse as Answer;

/// A node-level process that can be stopped and started in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeProcess {
    /// The kubelet together with the container runtime. They are one unit here because container shims outlive both,
    /// and the kubelet is the runtime's only client.
    Kubelet,
    /// kube-proxy. Its kernel rules remain when it stops.
    Proxy,
}

/// A command from an external agent, such as the upgrade tool. API commands go through the simulated API servers and
/// can fail. Cloud and shell commands are always delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Command {
    /// API: sets the node's `spec.unschedulable` to true.
    Cordon(NodeId),
    /// API: sets the node's `spec.unschedulable` to false.
    Uncordon(NodeId),
    /// API: adds the PreferNoSchedule taint that marks a node for replacement.
    TaintForUpdate(NodeId),
    /// API: adds the label that excludes a node from external load balancers.
    ExcludeFromBalancers(NodeId),
    /// API: adds the `node.kubernetes.io/out-of-service` taint, which declares that the node is shut down.
    TaintOutOfService(NodeId),
    /// API: removes the `node.kubernetes.io/out-of-service` taint.
    UntaintOutOfService(NodeId),
    /// API: evicts a pod through the Eviction API.
    Evict {
        /// The pod to evict.
        pod: PodId,
        /// Overrides the pod's termination grace period, if set.
        grace: Option<Span>,
    },
    /// API: deletes a pod, bypassing PodDisruptionBudgets.
    Delete {
        /// The pod to delete.
        pod: PodId,
        /// Overrides the pod's termination grace period, if set.
        grace: Option<Span>,
    },
    /// API: deletes a Node object.
    DeleteNode(NodeId),
    /// API: `kubectl rollout restart`.
    RestartRollout(AppId),
    /// API: applies a progressive delivery controller's change to a workload.
    Deliver(AppId, DeliveryChange),
    /// Cloud: deregisters a control-plane node from the API load balancer.
    DeregisterServer(MasterId),
    /// Cloud: deregisters a node from the workloads' external load balancers.
    DeregisterNode(NodeId),
    /// Cloud: terminates an instance. Unless it was detached, its node group launches a replacement from the current
    /// template.
    Terminate(NodeId),
    /// Cloud: detaches an instance from its node group, which launches a replacement. The detached instance keeps
    /// running.
    Detach(NodeId),
    /// Cloud: sets a node group's launch template.
    SetTemplate {
        /// The node pool, or `None` for the control plane.
        pool: Option<PoolId>,
        /// Kubernetes version of instances launched from now on.
        version: Version,
    },
    /// Shell: signals a control-plane process, which then stays down.
    StopMasterProcess {
        /// The control-plane node that runs the process.
        master: MasterId,
        /// The process to stop.
        process: ControlPlaneProcess,
        /// The signal to send.
        signal: Signal,
    },
    /// Shell: starts a control-plane process at the installed version.
    StartMasterProcess {
        /// The control-plane node on which the process starts.
        master: MasterId,
        /// The process to start.
        process: ControlPlaneProcess,
    },
    /// Shell: stops a node-level process. Containers keep running.
    StopNodeProcess {
        /// The node on which the process runs.
        node: NodeId,
        /// The process to stop.
        process: NodeProcess,
    },
    /// Shell: starts a node-level process at the installed version.
    StartNodeProcess {
        /// The node on which the process runs.
        node: NodeId,
        /// The process to start.
        process: NodeProcess,
    },
    /// Shell: installs packages of a Kubernetes version on a node. Running processes keep their version until they are
    /// restarted.
    Install {
        /// The node to install the packages on.
        node: NodeId,
        /// Kubernetes version of the node's processes that start from now on.
        version: Version,
    },
    /// Shell: reboots a node. Its processes get SIGTERM, and its disk is preserved.
    Reboot(NodeId),
    /// Shell: replaces a static pod's manifest. The kubelet stops the old pod and starts the new one.
    SwapStaticPod {
        /// The control-plane node that runs the static pod.
        master: MasterId,
        /// The process whose manifest is replaced.
        process: ControlPlaneProcess,
        /// Kubernetes version of the new manifest. For etcd, it selects the etcd version bundled with that release.
        version: Version,
    },
    /// Cloud: launches an additional instance in a node pool, from the pool's current template.
    Grow {
        /// The node pool that gets the new instance.
        pool: PoolId,
        /// Position of the new instance in the pool. No running instance may occupy it.
        slot: u32,
    },
    /// Cloud: cancels a `Grow` that has not been fulfilled yet, restoring the pool's previous size.
    Forgo {
        /// The node pool whose pending launch is cancelled.
        pool: PoolId,
        /// The position in the node pool that the cancelled launch (`Grow`) was to fill.
        slot: u32,
    },
    /// Cloud: terminates an instance without replacement, shrinking its node group by one.
    Retire(NodeId),
    /// Cloud: wipes a worker's disk and boots it from its node group's current template, under the same name.
    Reimage(NodeId),
    /// etcd: transfers leadership. Has no effect unless `from` is the leader.
    MoveLeader {
        /// The etcd member that gives up leadership.
        from: MasterId,
        /// The new etcd leader. `None` picks the follower that has been connected to the leader the longest.
        to: Option<MasterId>,
    },
    /// Cloud: launches an additional control-plane node from the control plane's template. It joins automatically, as
    /// with `kubeadm join`.
    GrowMasters {
        /// Position of the new node in the control plane's node group. No running node may occupy it.
        slot: u32,
    },
    /// Cloud: cancels the launch of an additional control-plane node, if that node has not been launched yet.
    ForgoMaster {
        /// The position in the control plane's node group that the cancelled launch (`GrowMasters`) was to fill.
        slot: u32,
    },
    /// etcd: removes a control-plane node's member from the etcd cluster. Completes when etcd has done so.
    RemoveMember(MasterId),
    /// etcd: takes a snapshot, replacing the previous one.
    Snapshot,
    /// Shell, on all control-plane nodes: restores etcd from the latest snapshot. Completes when the members start.
    Restore,
    /// API: removes the PreferNoSchedule taint that marks a node for replacement.
    UntaintForUpdate(NodeId),
    /// API: removes the label that excludes a node from external load balancers.
    IncludeInBalancers(NodeId),
    /// Cloud: puts the node pool's future instances in a separate node group, so that zone rebalancing treats old and
    /// new instances independently.
    SeparateGroup(PoolId),
    /// Shell: connects to a node. Fails with a timeout if the node is powered off or cut off from the network.
    Connect(NodeId),
    /// Shell: installs a kubelet package, failing if the node is unreachable. Unlike after `Install`, the node's static
    /// pods keep their version even if it reboots.
    InstallKubelet {
        /// The node to install the package on.
        node: NodeId,
        /// Version of the kubelet from its next start.
        version: Version,
    },
    /// Injects the fault that a `fault` command in a runbook (a custom upgrade procedure) refers to. Has no effect on
    /// any other fault.
    InjectFault(FaultId),
}

/// The result of a command, delivered to the tool or controller that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandResponse {
    /// The sequence number that the issuing tool or controller gave the command.
    pub order: u32,
    /// Success, or the reason for the failure.
    pub result: Result<(), ApiError>,
}
