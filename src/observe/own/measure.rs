//! The numbers that an invariant can limit. Each is defined here once, for files, programs and reports.

use crate::base::words::counted;
use crate::base::{IdSet, IdVec};
use crate::observe::applications::QuorumAndLeaderHistory;
use crate::observe::figures::RunStatistics;
use crate::world::fact::Fact;
use crate::world::ids::{AppId, NodeId, PodId, PoolId, ZoneId};
use crate::world::instance::Instance;
use crate::world::spec::{Spec, SpecExtension};
use crate::world::store::{NodeObject, NodeReady, PodObject, Store};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    ReadyPods,
    UnavailablePods,
    PodMoves,
    LeaderChanges,
    CordonedNodes,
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
    pub(crate) const ALL: [Measure; 9] = [
        Measure::ReadyPods,
        Measure::UnavailablePods,
        Measure::PodMoves,
        Measure::LeaderChanges,
        Measure::CordonedNodes,
        Measure::UnreadyNodes,
        Measure::ExtraNodes,
        Measure::EtcdMembersUp,
        Measure::EtcdLeaderChanges,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Measure::ReadyPods => "ready-pods",
            Measure::UnavailablePods => "unavailable-pods",
            Measure::PodMoves => "pod-moves",
            Measure::LeaderChanges => "leader-changes",
            Measure::CordonedNodes => "cordoned-nodes",
            Measure::UnreadyNodes => "unready-nodes",
            Measure::ExtraNodes => "extra-nodes",
            Measure::EtcdMembersUp => "etcd-members-up",
            Measure::EtcdLeaderChanges => "etcd-leader-changes",
        }
    }

    #[cfg(feature = "cli")]
    pub(crate) const fn about(self) -> &'static str {
        match self {
            Measure::ReadyPods => "A workload's pods that the API reports as Ready and not terminating.",
            Measure::UnavailablePods => "A workload's desired pods, minus its Ready ones.",
            Measure::PodMoves => "The pods that have been created since the run began.",
            Measure::LeaderChanges => "The times that a member of a replicated application has become its leader.",
            Measure::CordonedNodes => "The registered nodes that are unschedulable.",
            Measure::UnreadyNodes => "The registered nodes that are not Ready, including those that are joining.",
            Measure::ExtraNodes => "The instances above their node pool's initial size, such as surge nodes.",
            Measure::EtcdMembersUp => "The voting etcd members that are running and connected.",
            Measure::EtcdLeaderChanges => "The times that etcd has elected a leader.",
        }
    }

    pub(crate) const fn scope(self) -> Scope {
        match self {
            Measure::ReadyPods | Measure::UnavailablePods | Measure::PodMoves | Measure::LeaderChanges => {
                Scope::Workloads
            }
            Measure::CordonedNodes | Measure::UnreadyNodes | Measure::ExtraNodes => Scope::Nodes,
            Measure::EtcdMembersUp | Measure::EtcdLeaderChanges => Scope::Etcd,
        }
    }

    /// Whether the measure has no value for the whole cluster.
    pub(crate) const fn needs_workload(self) -> bool {
        matches!(self, Measure::ReadyPods | Measure::UnavailablePods | Measure::LeaderChanges)
    }

    pub(crate) const fn has_zones(self) -> bool {
        matches!(self, Measure::ReadyPods | Measure::CordonedNodes | Measure::UnreadyNodes)
    }

    /// Whether a limit can be a percentage of [`View::total`].
    pub(crate) const fn has_total(self) -> bool {
        !matches!(self, Measure::LeaderChanges | Measure::EtcdLeaderChanges)
    }

    /// Such as `2 unavailable pods`.
    pub(crate) fn phrase(self, value: u32) -> String {
        let noun = match self {
            Measure::ReadyPods => "Ready pod",
            Measure::UnavailablePods => "unavailable pod",
            Measure::PodMoves => "pod move",
            Measure::LeaderChanges => "leader change",
            Measure::CordonedNodes => "cordoned node",
            Measure::UnreadyNodes => "unready node",
            Measure::ExtraNodes => "extra node",
            Measure::EtcdMembersUp => "running etcd member",
            Measure::EtcdLeaderChanges => "etcd leader change",
        };
        counted(value.into(), noun)
    }

    /// Why the simulation has no value for `target`, and the remedy.
    pub(crate) fn obstacle(self, target: Target, spec: &Spec, ext: &SpecExtension) -> Option<[&'static str; 2]> {
        let is_providers = self.scope() == Scope::Etcd || target == Target::Group(None);
        if is_providers && spec.control_plane.managed {
            return Some(["a provider runs the control plane", "remove the invariant for this cluster"]);
        }
        let application = ext.operators.replicated_app_of(target.workload()?);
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
    pub(super) fn groups(self, spec: &Spec) -> impl Iterator<Item = Option<PoolId>> {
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
    fn covers(self, zone: ZoneId) -> bool {
        self.zone.is_none_or(|own| own == zone)
    }
}

impl From<Target> for Subject {
    fn from(target: Target) -> Subject {
        Subject { target, zone: None }
    }
}

/// The parts of a run from which the measures are read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct View<'a> {
    pub(crate) statistics: &'a RunStatistics,
    pub(crate) store: &'a Store,
    pub(crate) spec: &'a Spec,
    pub(crate) instances: &'a IdVec<NodeId, Instance>,
    /// The later facts of the current event. The store already has their changes, but a watcher gets the writes of one
    /// commit in turn, so the states between them count.
    pub(crate) pending: &'a [Fact],
}

impl<'a> View<'a> {
    pub(crate) fn read(self, measure: Measure, subject: Subject) -> u32 {
        match measure {
            Measure::ReadyPods => self.sum(subject, |app| self.ready_pods(app, subject)),
            Measure::UnavailablePods => self.sum(subject, |app| self.unavailable_pods(app)),
            Measure::PodMoves => self.sum(subject, |app| self.pod_moves(app)),
            Measure::LeaderChanges => self.sum(subject, |app| self.leader_changes(app)),
            Measure::CordonedNodes => self.count_nodes(subject, |node| node.unschedulable),
            Measure::UnreadyNodes => self.count_nodes(subject, |node| node.ready != NodeReady::True),
            Measure::ExtraNodes => subject.target.groups(self.spec).map(|group| self.extra_nodes(group)).sum(),
            Measure::EtcdMembersUp => self.statistics.etcd_members_up,
            Measure::EtcdLeaderChanges => self.statistics.quorum.leader_changes as u32,
        }
    }

    /// What a percentage refers to: the desired pods, the initial nodes, or the size of etcd.
    pub(crate) fn total(self, measure: Measure, subject: Subject) -> u32 {
        let layout = self.store.layout();
        match measure.scope() {
            Scope::Workloads => self.sum(subject, |app| self.desired_pods(app)),
            Scope::Nodes => {
                let groups = subject.target.groups(self.spec);
                let nodes = groups.flat_map(|group| layout.initial_node_locations(self.spec, group));
                nodes.filter(|node| subject.covers(node.zone)).count() as u32
            }
            Scope::Etcd => layout.etcd_size(self.spec),
        }
    }

    fn sum(self, subject: Subject, of: impl Fn(AppId) -> u32) -> u32 {
        match subject.target.workload() {
            Some(app) => of(app),
            None => self.spec.apps.ids().map(of).sum(),
        }
    }

    /// Whether the user's cluster has this node. The simulation adds others, on which some DaemonSets run too.
    pub(super) fn is_real(self, node: NodeId) -> bool {
        !self.spec.is_scaffolding(self.instances[node].pool)
    }

    pub(super) fn desired_pods(self, app: AppId) -> u32 {
        match self.spec.apps[app].is_daemon() {
            true => self.daemon_nodes(app).count() as u32,
            false => self.store.deployments().now(app).replicas,
        }
    }

    fn daemon_nodes(self, app: AppId) -> impl Iterator<Item = NodeId> {
        let nodes = self.instances.ids().filter(move |node| self.is_real(*node) && self.node(*node).exists);
        nodes.filter(move |node| self.store.node_allows_workload(self.spec, app, *node, self.instances[*node].pool))
    }

    /// A pod without its [pending](Self::pending) change.
    pub(super) fn pod(self, id: PodId) -> PodObject {
        let is_pending = self.pending.iter().any(|fact| changed_pod(fact) == Some(id));
        let earlier = if is_pending { self.store.pods().before(id) } else { None };
        earlier.unwrap_or_else(|| self.store.pods().now(id))
    }

    /// A node without its [pending](Self::pending) change.
    pub(super) fn node(self, id: NodeId) -> &'a NodeObject {
        let is_pending = self.pending.iter().any(|fact| changed_node(fact) == Some(id));
        let earlier = if is_pending { self.store.nodes().before(id) } else { None };
        earlier.unwrap_or_else(|| self.store.nodes().now(id))
    }

    /// A workload's pods, including those whose removal is pending.
    pub(super) fn pods_of(self, app: AppId) -> impl Iterator<Item = PodId> + use<'a> {
        let removed = self.pending.iter().filter(|fact| matches!(fact, Fact::PodGone { .. })).filter_map(changed_pod);
        let own = removed.filter(move |pod| self.store.pods().app(*pod) == app);
        self.store.pods_of(app).iter().copied().chain(own)
    }

    /// The node of each Ready pod.
    fn ready_hosts(self, app: AppId) -> impl Iterator<Item = NodeId> {
        let pods = self.pods_of(app).map(move |pod| self.pod(pod));
        pods.filter(|pod| pod.is_healthy()).filter_map(|pod| pod.node)
    }

    fn ready_pods(self, app: AppId, subject: Subject) -> u32 {
        let is_daemon = self.spec.apps[app].is_daemon();
        if !is_daemon && subject.zone.is_none() {
            return self.statistics.apps[app].healthy;
        }
        let hosts = self.ready_hosts(app).filter(|node| !is_daemon || self.is_real(*node));
        hosts.filter(|node| subject.covers(self.instances[*node].zone)).count() as u32
    }

    fn unavailable_pods(self, app: AppId) -> u32 {
        if !self.spec.apps[app].is_daemon() {
            return self.desired_pods(app).saturating_sub(self.statistics.apps[app].healthy);
        }
        let mut served = IdSet::default();
        self.ready_hosts(app).for_each(|node| served.set_membership(node, true));
        self.daemon_nodes(app).filter(|node| !served.contains(*node)).count() as u32
    }

    fn pod_moves(self, app: AppId) -> u32 {
        self.statistics.apps[app].created as u32
    }

    /// Whether a pod is one of the user's, and not a DaemonSet's on a node that the simulation has added.
    pub(super) fn has_pod(self, pod: PodObject) -> bool {
        !self.spec.apps[pod.app].is_daemon() || pod.node.is_none_or(|node| self.is_real(node))
    }

    fn leader_changes(self, app: AppId) -> u32 {
        self.history(app).map_or(0, |history| history.leader_changes as u32)
    }

    /// The history of the replicated application to which the workload belongs.
    pub(super) fn history(self, app: AppId) -> Option<&'a QuorumAndLeaderHistory> {
        let application = self.store.ext().operators.replicated_app_of(app)?;
        self.statistics.replicated_apps.0.get(&application.app)
    }

    fn count_nodes(self, subject: Subject, matches: fn(&NodeObject) -> bool) -> u32 {
        let instances = self.instances.entries();
        let own = instances.filter(|(_, it)| subject.target.includes(it.pool, self.spec) && subject.covers(it.zone));
        own.map(|(node, _)| self.node(node)).filter(|node| node.exists && matches(node)).count() as u32
    }

    fn extra_nodes(self, group: Option<PoolId>) -> u32 {
        let initial = group.map_or(self.spec.control_plane.replicas, |pool| self.spec.pools[pool].count);
        let running = self.instances.iter().filter(|instance| instance.running && instance.pool == group).count();
        (running as u32).saturating_sub(initial)
    }
}

/// The pod whose health the fact changes.
pub(super) const fn changed_pod(fact: &Fact) -> Option<PodId> {
    let (Fact::PodReady { pod, .. } | Fact::PodDeleting { pod } | Fact::PodGone { pod }) = *fact else { return None };
    Some(pod)
}

/// The Node object that the fact changes.
pub(super) const fn changed_node(fact: &Fact) -> Option<NodeId> {
    let (Fact::NodeRegistered { node, .. }
    | Fact::NodeReadyIs { node, .. }
    | Fact::NodeCordoned { node, .. }
    | Fact::NodeDeleted { node }) = *fact
    else {
        return None;
    };
    Some(node)
}
