//! The numbers that an invariant can limit, and the objects that have them.

use crate::base::words::counted;
use crate::world::ids::{AppId, PoolId, ZoneId};
use crate::world::spec::Spec;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    ReadyPods,
    ServingPods,
    UnavailablePods,
    PendingPods,
    PodsPerNode,
    PodMoves,
    ReplicaMoves,
    KilledTasks,
    LeaderChanges,
    ReadyNodes,
    CordonedNodes,
    CordonedZones,
    UnreadyNodes,
    ExtraNodes,
    EtcdMembersUp,
    EtcdLeaderChanges,
}

/// The kind of object that a measure describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Workloads,
    Nodes,
    Etcd,
}

impl Measure {
    pub(crate) const ALL: [Measure; 16] = [
        Measure::ReadyPods,
        Measure::ServingPods,
        Measure::UnavailablePods,
        Measure::PendingPods,
        Measure::PodsPerNode,
        Measure::PodMoves,
        Measure::ReplicaMoves,
        Measure::KilledTasks,
        Measure::LeaderChanges,
        Measure::ReadyNodes,
        Measure::CordonedNodes,
        Measure::CordonedZones,
        Measure::UnreadyNodes,
        Measure::ExtraNodes,
        Measure::EtcdMembersUp,
        Measure::EtcdLeaderChanges,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Measure::ReadyPods => "ready-pods",
            Measure::ServingPods => "serving-pods",
            Measure::UnavailablePods => "unavailable-pods",
            Measure::PendingPods => "pending-pods",
            Measure::PodsPerNode => "pods-per-node",
            Measure::PodMoves => "pod-moves",
            Measure::ReplicaMoves => "replica-moves",
            Measure::KilledTasks => "killed-tasks",
            Measure::LeaderChanges => "leader-changes",
            Measure::ReadyNodes => "ready-nodes",
            Measure::CordonedNodes => "cordoned-nodes",
            Measure::CordonedZones => "cordoned-zones",
            Measure::UnreadyNodes => "unready-nodes",
            Measure::ExtraNodes => "extra-nodes",
            Measure::EtcdMembersUp => "etcd-members-up",
            Measure::EtcdLeaderChanges => "etcd-leader-changes",
        }
    }

    pub(crate) const fn about(self) -> &'static str {
        match self {
            Measure::ReadyPods => "A workload's pods that the API reports as Ready and not terminating.",
            Measure::ServingPods => "A workload's Ready pods that accept connections, on a node that can be reached.",
            Measure::UnavailablePods => "A workload's desired pods, minus its Ready ones.",
            Measure::PendingPods => "The pods that wait for the scheduler to find them a node.",
            Measure::PodsPerNode => "The most pods of a workload on one node, without terminating ones.",
            Measure::PodMoves => "The pods that have been created since the run began.",
            Measure::ReplicaMoves => "The most times that one replica has been replaced.",
            Measure::KilledTasks => "The tasks that the upgrade has killed, and the shutdowns that it has cut short.",
            Measure::LeaderChanges => "The times that a member of a replicated application has become its leader.",
            Measure::ReadyNodes => "The registered nodes that are Ready, including cordoned ones.",
            Measure::CordonedNodes => "The registered nodes that are unschedulable, or that Karpenter is disrupting.",
            Measure::CordonedZones => "The zones that have a cordoned node.",
            Measure::UnreadyNodes => "The registered nodes that are not Ready, including those that are joining.",
            Measure::ExtraNodes => "The instances above their node pool's initial size, such as surge nodes.",
            Measure::EtcdMembersUp => "The voting etcd members that are running and connected.",
            Measure::EtcdLeaderChanges => "The times that etcd has elected a leader.",
        }
    }

    pub(crate) const fn scope(self) -> Scope {
        match self {
            Measure::ReadyPods
            | Measure::ServingPods
            | Measure::UnavailablePods
            | Measure::PendingPods
            | Measure::PodsPerNode
            | Measure::PodMoves
            | Measure::ReplicaMoves
            | Measure::KilledTasks
            | Measure::LeaderChanges => Scope::Workloads,
            Measure::ReadyNodes
            | Measure::CordonedNodes
            | Measure::CordonedZones
            | Measure::UnreadyNodes
            | Measure::ExtraNodes => Scope::Nodes,
            Measure::EtcdMembersUp | Measure::EtcdLeaderChanges => Scope::Etcd,
        }
    }

    /// Whether the measure has no value for the whole cluster.
    pub(crate) const fn needs_workload(self) -> bool {
        matches!(
            self,
            Measure::ReadyPods
                | Measure::ServingPods
                | Measure::UnavailablePods
                | Measure::PodsPerNode
                | Measure::LeaderChanges
        )
    }

    pub(crate) const fn has_zones(self) -> bool {
        matches!(
            self,
            Measure::ReadyPods
                | Measure::ServingPods
                | Measure::ReadyNodes
                | Measure::CordonedNodes
                | Measure::UnreadyNodes
        )
    }

    pub(crate) const fn counts_available_pods(self) -> bool {
        matches!(self, Measure::ReadyPods | Measure::ServingPods | Measure::UnavailablePods)
    }

    /// Whether a limit can be a percentage.
    pub(crate) const fn has_total(self) -> bool {
        !matches!(
            self,
            Measure::ReplicaMoves | Measure::LeaderChanges | Measure::CordonedZones | Measure::EtcdLeaderChanges
        )
    }

    /// Such as `2 unavailable pods`.
    pub(crate) fn phrase(self, value: u32) -> String {
        let count = u64::from(value);
        match self {
            Measure::ReadyPods => counted(count, "Ready pod"),
            Measure::ServingPods => counted(count, "serving pod"),
            Measure::UnavailablePods => counted(count, "unavailable pod"),
            Measure::PendingPods => counted(count, "Pending pod"),
            Measure::PodsPerNode => counted(count, "pod") + " on one node",
            Measure::PodMoves => counted(count, "pod move"),
            Measure::ReplicaMoves => counted(count, "move") + " of one replica",
            Measure::KilledTasks => counted(count, "killed task"),
            Measure::LeaderChanges => counted(count, "leader change"),
            Measure::ReadyNodes => counted(count, "Ready node"),
            Measure::CordonedNodes => counted(count, "cordoned node"),
            Measure::CordonedZones => counted(count, "zone") + " with a cordoned node",
            Measure::UnreadyNodes => counted(count, "unready node"),
            Measure::ExtraNodes => counted(count, "extra node"),
            Measure::EtcdMembersUp => counted(count, "running etcd member"),
            Measure::EtcdLeaderChanges => counted(count, "etcd leader change"),
        }
    }

    /// Why the simulation has no value for `target`, and the remedy.
    pub(crate) fn obstacle(self, target: Target, spec: &Spec) -> Option<[&'static str; 2]> {
        let is_providers = self.scope() == Scope::Etcd || target == Target::Group(None);
        if is_providers && spec.control_plane.managed {
            return Some(["a provider runs the control plane", "remove the invariant for this cluster"]);
        }
        let application = spec.operators.replicated_app_of(target.workload()?);
        let lacks_leader = self == Measure::LeaderChanges && application.is_none_or(|it| it.leader.is_none());
        lacks_leader.then_some([
            "it has no leader",
            "set `replication.leader = true` for the workload, or name only workloads that have a leader",
        ])
    }
}

/// The object that is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    Cluster,
    Workload(AppId),
    /// A node pool, or `None` for the control plane.
    Group(Option<PoolId>),
}

impl Target {
    pub(crate) const fn workload(self) -> Option<AppId> {
        match self {
            Target::Workload(app) => Some(app),
            Target::Cluster | Target::Group(_) => None,
        }
    }

    /// Whether the nodes of a group count. Those of a managed control plane never do.
    pub(super) fn includes(self, group: Option<PoolId>, spec: &Spec) -> bool {
        match self {
            Target::Group(own) => own == group,
            Target::Cluster | Target::Workload(_) => group.is_some() || !spec.control_plane.managed,
        }
    }

    /// The node groups that count, without the pools that only host simulated clients unless one is the target.
    pub(crate) fn groups(self, spec: &Spec) -> impl Iterator<Item = Option<PoolId>> {
        let all = std::iter::once(None).chain(spec.pools.ids().map(Some));
        all.filter(move |group| {
            self == Target::Group(*group) || self.includes(*group, spec) && !spec.is_scaffolding(*group)
        })
    }
}

/// A target, or its part in one zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subject {
    pub(crate) target: Target,
    pub(crate) zone: Option<ZoneId>,
}

impl Subject {
    pub(super) fn covers(self, zone: ZoneId) -> bool {
        self.zone.is_none_or(|own| own == zone)
    }
}

impl From<Target> for Subject {
    fn from(target: Target) -> Subject {
        Subject { target, zone: None }
    }
}
