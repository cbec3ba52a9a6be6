//! Individual nodes, scheduling constraints and the initial state of a cluster.
//!
//! The default layout describes a healthy cluster whose nodes differ only by node pool and zone. Labels, selectors and
//! taints are resolved when the scenario is read, so the scheduler compares no strings.

use std::collections::BTreeMap;

use super::Spec;
use super::app::{AppSpec, WorkloadKind};
use super::cluster::MASTER_MAX_PODS;
use super::pod_rules::PodSchedulingRules;
use crate::base::{Collect, Id, Span, Version};
use crate::config::selector::{KARPENTER_POOL_LABEL, Selector};
use crate::config::taint::{Taint, Toleration};
use crate::world::ids::{AppId, MasterId, NodeId, PoolId, ZoneId};
use crate::world::order::{NodeOrder, Order};

/// Individual nodes, scheduling constraints and the initial state of a cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ClusterLayout {
    /// The names that the input gives to zones, in the order of their ids.
    pub(crate) zone_names: Vec<String>,
    pub(crate) control_plane: NodeGroupLayout,
    /// The nodes of each node pool, indexed by pool. Empty by default, when nodes differ only by pool and zone.
    pub(crate) pools: Vec<NodeGroupLayout>,
    /// Each workload's scheduling constraints and initial pods, indexed by workload. Empty by default.
    pub(crate) apps: Vec<WorkloadSchedulingProfile>,
    pub(crate) quotas: Vec<QuotaLimit>,
    pub(crate) subnets: Vec<super::subnet::Subnet>,
    /// Whether a pod that fits on no node at the start stays Pending. Otherwise the scenario is rejected.
    pub(crate) allows_pending: bool,
    /// Whether each workload's replicas start on as few nodes as its required constraints allow.
    pub(crate) packed: bool,
    pub(crate) node_order: NodeOrder,
    /// The order in which the tool takes the nodes of each pool. Only packing reads it.
    pub(crate) tool_orders: BTreeMap<PoolId, Order>,
    /// Whether one of the cluster's tools fails a drain if a pod that tolerates the cordon returns to the node.
    pub(crate) awaits_empty_nodes: bool,
    /// The hidden pool whose machines run the members of external etcd, one each. `None` if etcd is stacked.
    pub(crate) etcd_pool: Option<PoolId>,
    /// For each workload that describes a later pod template, the Deployment whose template it is.
    pub(crate) owners: BTreeMap<AppId, AppId>,
    /// Indexed by [`WorkloadSchedulingProfile::eligibility_class`].
    pub(crate) classes: Vec<NodeConstraints>,
    /// The labels by which pods are spread or grouped, apart from the host name.
    pub(crate) topology_keys: Vec<String>,
    /// Whether the nodes have the role labels of kOps from before the `control-plane` role.
    pub(crate) has_old_roles: bool,
    /// The nodes whose labels or taints a command has changed.
    pub(crate) edited: BTreeMap<NodeId, EditedNode>,
}

/// The node selector and tolerations that a class of workloads shares.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NodeConstraints {
    pub(crate) selectors: Vec<Selector>,
    pub(crate) tolerations: Vec<Toleration>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EditedNode {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) profile: NodeSchedulingProfile,
}

/// The nodes of one node pool, or of the control plane.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NodeGroupLayout {
    /// The id of the node group's first node. The other initial nodes have consecutive ids.
    pub(crate) first_node: u32,
    /// The labels of every node in the group, for the selectors in a runbook.
    pub(crate) labels: BTreeMap<String, String>,
    /// The nodes that the scenario file declares individually. The node group may start with more.
    pub(crate) nodes: Vec<InitialNode>,
    /// The node group's zones, each with the capacity, labels and taints of a new node in that zone.
    pub(crate) zones: Vec<(ZoneId, NodeSchedulingProfile)>,
    /// If new nodes join a second pool with other labels: the first id after the group's initial nodes, and what
    /// replaces `zones` for the nodes from that id on.
    pub(crate) replacements: Option<(NodeId, Vec<(ZoneId, NodeSchedulingProfile)>)>,
    /// Whether the node group has no Node objects in the real cluster, so that the scheduler must ignore it.
    pub(crate) hidden_from_scheduler: bool,
}

/// A node as it is before the upgrade.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct InitialNode {
    pub(crate) name: String,
    /// The labels that the scenario gives the node and its group, for the selectors in a runbook.
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) zone: ZoneId,
    /// The kubelet's version, if it is not the cluster's.
    pub(crate) version: Option<Version>,
    pub(crate) cordoned: bool,
    pub(crate) state: NodeState,
    /// Whether etcd, the API server, the controller manager and the scheduler are down on this node, and stay down.
    pub(crate) down: [bool; 4],
    /// The node has the annotation `karpenter.sh/do-not-disrupt`.
    pub(crate) do_not_disrupt: bool,
    pub(crate) profile: NodeSchedulingProfile,
}

impl InitialNode {
    pub(crate) fn is_damaged(&self) -> bool {
        self.state != NodeState::Ready || self.down.contains(&true)
    }
}

/// The health of a node before the upgrade. Only replacing the node repairs it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NodeState {
    #[default]
    Ready,
    /// The kubelet does not work, but the machine and its containers do.
    NotReady,
    /// Nothing on the machine responds.
    Unreachable,
}

/// The name of an initial node that the scenario does not declare individually.
pub(crate) fn default_node_name(spec: &Spec, pool: Option<PoolId>, slot: u32) -> String {
    format!("{}-{}", pool.map_or("master", |pool| &spec.pools[pool].name), slot + 1)
}

/// A node's capacity and topology domains, and whether its labels and taints allow each class of workloads.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NodeSchedulingProfile {
    pub(crate) capacity: NodeCapacity,
    pub(crate) taints: Vec<Taint>,
    /// The node's topology domain for each `TopologyKey::Label`, if it has that label.
    pub(crate) topology_domains: Vec<Option<u32>>,
    /// Whether each class of workloads may run on the node, indexed by
    /// [`WorkloadSchedulingProfile::eligibility_class`].
    pub(crate) eligibility_by_class: Vec<NodeEligibility>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeCapacity {
    /// Allocatable CPU, in millicores.
    pub(crate) cpu: u32,
    /// Allocatable memory, in MiB.
    pub(crate) memory: u32,
    pub(crate) pods: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeEligibility {
    /// The node matches the pods' node selector and required node affinity.
    pub(crate) selected: bool,
    /// The pods tolerate the node's taints.
    pub(crate) tolerated: bool,
}

/// Identifies a node, or one that an autoscaler considers launching.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeLocation {
    /// The node's id, or `None` for a node that does not exist yet.
    pub(crate) node: Option<NodeId>,
    /// The node's pool, or `None` for the control plane.
    pub(crate) pool: Option<PoolId>,
    pub(crate) zone: ZoneId,
}

/// A workload's scheduling constraints and initial pods.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct WorkloadSchedulingProfile {
    /// Index into each node's `eligibility_by_class`, shared by workloads with the same node selector and tolerations.
    pub(crate) eligibility_class: usize,
    /// The pods tolerate `node.kubernetes.io/unschedulable`, so they can be scheduled on a cordoned node.
    pub(crate) tolerates_cordon: bool,
    /// A tool that waits for an empty node also waits for such a pod. False if the user moves the pods by hand.
    pub(crate) keeps_node_occupied: bool,
    /// The pods tolerate `node.kubernetes.io/not-ready:NoSchedule`.
    pub(crate) tolerates_not_ready: bool,
    /// The pods tolerate `node.kubernetes.io/unreachable:NoExecute` indefinitely.
    pub(crate) tolerates_unreachable: bool,
    /// The pods tolerate `karpenter.sh/disrupted`, so Karpenter leaves them on a node until it stops.
    pub(crate) tolerates_karpenter: bool,
    /// `preemptionPolicy: Never`.
    pub(crate) never_preempts: bool,
    /// Whether anti-affinity among its own pods also applies to those of other revisions.
    pub(crate) repels_revisions: bool,
    /// Whether `spread` and the preferences count the pods of other revisions.
    pub(crate) spreads_revisions: bool,
    pub(crate) do_not_disrupt: Option<DoNotDisrupt>,
    /// The annotation `cluster-autoscaler.kubernetes.io/safe-to-evict`.
    pub(crate) safe_to_evict: Option<bool>,
    /// For a Job, the number of pod failures that it survives. `None` means no limit.
    pub(crate) backoff_limit: Option<u32>,
    pub(crate) rules: PodSchedulingRules,
    pub(crate) preferences: Vec<super::pod_rules::SpreadPreference>,
    /// Whether binding a pod of this workload can make a Pending pod schedulable, through affinity or topology spread.
    pub(crate) may_unblock_pending_pods: bool,
    /// The pods that exist at the start: by ordinal for a StatefulSet, otherwise the unhealthy ones first.
    pub(crate) pods: Vec<InitialPod>,
}

impl WorkloadSchedulingProfile {
    /// Whether the workload is a Job that fails for good when this many of its pods have failed or been deleted.
    pub(crate) fn fails_job(&self, failed_pods: u32) -> bool {
        self.backoff_limit.is_some_and(|limit| failed_pods > limit)
    }
}

/// The pod annotation `karpenter.sh/do-not-disrupt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DoNotDisrupt {
    Always,
    /// Karpenter does not disrupt the pod until it reaches this age.
    For(Span),
}

/// A pod as it is before the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InitialPod {
    /// The node that the pod is bound to. `None` leaves the choice to the scheduler.
    pub(crate) node: Option<NodeId>,
    pub(crate) health: PodHealth,
    /// Whether the pod was Pending in the real cluster because the scheduler found no node for it.
    pub(crate) is_pending: bool,
}

/// Whether a scheduled pod becomes Ready, runs unready or never starts. The replacement of an unhealthy pod is assumed
/// to be just as unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PodHealth {
    Ready,
    /// Running but never Ready, as in CrashLoopBackOff. A PodDisruptionBudget can block its eviction.
    Unready,
    /// Stays in phase Pending, as in ImagePullBackOff. The Eviction API ignores PodDisruptionBudgets for it.
    NotStarting,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct QuotaLimit {
    /// The kind of Kubernetes object that sets this quota limit, as shown in messages.
    pub(crate) kind: &'static str,
    pub(crate) name: String,
    pub(crate) hard: u64,
    /// The amount of the quota that one pod of each workload uses, in the same unit as the limit `hard`.
    pub(crate) per_pod: Vec<(AppId, u64)>,
}

/// The fewest zones in which a control plane keeps its etcd quorum after losing any one of them.
const REGIONAL_ZONES: usize = 3;

static UNCONSTRAINED_WORKLOAD: WorkloadSchedulingProfile = WorkloadSchedulingProfile {
    eligibility_class: 0,
    tolerates_cordon: false,
    keeps_node_occupied: false,
    tolerates_not_ready: false,
    tolerates_unreachable: false,
    tolerates_karpenter: false,
    never_preempts: false,
    repels_revisions: true,
    spreads_revisions: true,
    do_not_disrupt: None,
    safe_to_evict: None,
    backoff_limit: None,
    rules: PodSchedulingRules::NONE,
    preferences: Vec::new(),
    may_unblock_pending_pods: false,
    pods: Vec::new(),
};

impl ClusterLayout {
    /// The workload to which the pods of a template belong.
    #[inline]
    pub(crate) fn owner(&self, template: AppId) -> AppId {
        self.owners.get(&template).copied().unwrap_or(template)
    }

    /// The workload, and those that describe its later pod templates.
    pub(crate) fn templates(&self, app: AppId) -> impl Iterator<Item = AppId> {
        let later = self.owners.iter().filter(move |(_, owner)| **owner == app);
        std::iter::once(app).chain(later.map(|(template, _)| *template))
    }

    pub(crate) fn workload_layout(&self, app: AppId) -> &WorkloadSchedulingProfile {
        self.apps.get(app.index()).unwrap_or(&UNCONSTRAINED_WORKLOAD)
    }

    /// The workload's first pod that is scheduled but not Ready before the upgrade.
    pub(crate) fn unready_pod(&self, app: AppId) -> Option<&InitialPod> {
        self.workload_layout(app).pods.iter().find(|pod| pod.health != PodHealth::Ready)
    }

    /// Whether a pod that tolerates the cordon is scheduled on the node that its predecessor was evicted from, if it
    /// fits. The scheduler may or may not choose that node, and the worse case is simulated where it fails the upgrade.
    pub(crate) fn returns_to_drained_node(&self, app: AppId) -> bool {
        self.awaits_empty_nodes && self.workload_layout(app).keeps_node_occupied
    }

    /// Whether the input leaves open how many of a workload's pods share a node at the start, or whether they are in
    /// a node pool that is upgraded. `pods` is the number of pods behind its Service.
    pub(super) fn can_pack(&self, spec: &Spec, app: AppId, pods: u32) -> bool {
        let workload = &spec.apps[app];
        let is_tied_to_node = workload.volume.is_some_and(|volume| volume.on_node || !workload.is_stateful());
        let has_pool = |upgrade: bool| {
            let mut pools = spec.pools.ids().filter(|pool| spec.pools[*pool].upgrade == upgrade);
            pools.any(|pool| self.node_group_allows_workload(spec, app, Some(pool)))
        };
        !is_tied_to_node
            && (pods > 1 || has_pool(false) && has_pool(true))
            && !workload.is_daemon()
            && self.workload_layout(app).pods.iter().all(|pod| pod.node.is_none())
    }

    pub(crate) fn node_group(&self, pool: Option<PoolId>) -> Option<&NodeGroupLayout> {
        pool.map_or(Some(&self.control_plane), |pool| self.pools.get(pool.index()))
    }

    /// Whether Karpenter launches the pool's nodes, and drains one whose Node is deleted.
    pub(crate) fn is_karpenter_pool(&self, pool: PoolId) -> bool {
        self.node_group(Some(pool)).is_some_and(|group| group.labels.contains_key(KARPENTER_POOL_LABEL))
    }

    /// The node that the scenario file declares at this position of a node group, as it is before the upgrade.
    pub(crate) fn initial_node_at(&self, pool: Option<PoolId>, slot: u32) -> Option<&InitialNode> {
        self.node_group(pool)?.nodes.get(slot as usize)
    }

    /// The node with this id, if the scenario file declares it individually. A replacement node is never declared.
    #[inline]
    pub(crate) fn initial_node_by_id(&self, pool: Option<PoolId>, node: NodeId) -> Option<&InitialNode> {
        self.initial_node_at(pool, node.0.checked_sub(self.node_group(pool)?.first_node)?)
    }

    /// The control-plane nodes that start out healthy, or all of them if none does.
    pub(crate) fn sound_masters(&self, count: u32) -> Vec<MasterId> {
        let is_sound = |slot: &u32| self.initial_node_at(None, *slot).is_none_or(|node| !node.is_damaged());
        let sound = (0..count).filter(is_sound).map(MasterId).collect_vec();
        if sound.is_empty() { (0..count).map(MasterId).collect_vec() } else { sound }
    }

    /// The number of etcd members before the upgrade.
    pub(crate) fn etcd_size(&self, spec: &Spec) -> u32 {
        self.etcd_pool.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count)
    }

    /// The zone of the node that starts out at this position of a node group.
    pub(crate) fn initial_zone(&self, spec: &Spec, pool: Option<PoolId>, slot: u32) -> ZoneId {
        let listed = self.initial_node_at(pool, slot);
        listed.map_or_else(|| self.zone_for_node_group_index(spec, pool, slot), |node| node.zone)
    }

    /// The zones in which a node group launches nodes. There is at least one.
    pub(crate) fn launch_zones(
        &self,
        spec: &Spec,
        pool: Option<PoolId>,
    ) -> impl ExactSizeIterator<Item = ZoneId> + Clone {
        let listed = self.node_group(pool).map_or(&[][..], |group| &group.zones);
        let count = match listed.len() {
            0 => pool.map_or(spec.control_plane.zones, |pool| spec.pools[pool].zones).max(1),
            count => count as u32,
        };
        (0..count).map(move |index| listed.get(index as usize).map_or(ZoneId(index), |(zone, _)| *zone))
    }

    /// Whether a provider keeps the control plane available when a zone fails, even during an upgrade. A zonal GKE
    /// cluster has one replica, and no such guarantee.
    ///
    /// Source: Amazon EKS user guide, "Understand resilience in Amazon EKS clusters"; GKE documentation, "Regional
    /// clusters"; AKS documentation, "Use availability zones in Azure Kubernetes Service".
    pub(crate) fn has_regional_plane(&self, spec: &Spec) -> bool {
        let plane = &spec.control_plane;
        plane.managed && self.launch_zones(spec, None).len().min(plane.replicas as usize) >= REGIONAL_ZONES
    }

    /// The zone of a new node at this position of a node group. Positions are assigned to the group's zones
    /// round-robin.
    pub(crate) fn zone_for_node_group_index(&self, spec: &Spec, pool: Option<PoolId>, slot: u32) -> ZoneId {
        let mut zones = self.launch_zones(spec, pool);
        zones.nth(slot as usize % zones.len()).unwrap_or(ZoneId(0))
    }

    #[inline]
    pub(super) fn scheduling_profile(&self, location: NodeLocation) -> Option<&NodeSchedulingProfile> {
        if let Some(edited) = location.node.and_then(|node| self.edited.get(&node)) {
            return Some(&edited.profile);
        }
        let group = self.node_group(location.pool)?;
        let listed = location.node.and_then(|node| self.initial_node_by_id(location.pool, node));
        let launched = || {
            let replacements = group.replacements.as_ref().filter(|(first, _)| location.node >= Some(*first));
            let zones = replacements.map_or(&group.zones, |(_, zones)| zones);
            zones.iter().find(|(zone, _)| *zone == location.zone).map(|(_, profile)| profile)
        };
        listed.map(|node| &node.profile).or_else(launched)
    }

    pub(crate) fn node_capacity(&self, spec: &Spec, location: NodeLocation) -> NodeCapacity {
        self.scheduling_profile(location)
            .map_or_else(|| NodeCapacity::of_node_group(spec, location.pool), |profile| profile.capacity)
    }

    /// Whether the scheduler sees a node group. It does not see a managed control plane or a pool that only hosts
    /// clients.
    pub(crate) fn is_visible_to_scheduler(&self, spec: &Spec, pool: Option<PoolId>) -> bool {
        let plane = &spec.control_plane;
        match pool {
            Some(pool) => spec.pools[pool].runs_apps || spec.pools[pool].upgrade,
            None => plane.schedulable || !(plane.managed || self.control_plane.hidden_from_scheduler),
        }
    }

    /// Whether a workload's pods may run on a node, based on the node's labels and taints and the workload's `pool`
    /// setting.
    #[inline]
    pub(crate) fn node_eligibility(&self, spec: &Spec, app: AppId, location: NodeLocation) -> NodeEligibility {
        let workload: &AppSpec = &spec.apps[app];
        let everywhere = workload.kind == WorkloadKind::DaemonSet { everywhere: true };
        let open =
            location.pool.map_or_else(|| self.is_visible_to_scheduler(spec, None), |pool| spec.pools[pool].runs_apps);
        let untainted = location.pool.is_some() || spec.control_plane.schedulable;
        let declared = self
            .scheduling_profile(location)
            .and_then(|profile| profile.eligibility_by_class.get(self.workload_layout(app).eligibility_class));
        let declared = declared.copied().unwrap_or(NodeEligibility { selected: true, tolerated: untainted });
        // A node group that has no Node objects in the real cluster has no labels to match, but still needs its network
        // plugin and kube-proxy. So DaemonSets that run on every node select it regardless.
        let selected = declared.selected || everywhere && !self.is_visible_to_scheduler(spec, location.pool);
        NodeEligibility {
            selected: selected && workload.suits(location.pool, open),
            tolerated: declared.tolerated || everywhere,
        }
    }

    pub(crate) fn node_allows_workload(&self, spec: &Spec, app: AppId, location: NodeLocation) -> bool {
        self.node_eligibility(spec, app, location) == NodeEligibility { selected: true, tolerated: true }
    }

    /// Every node of a node group at the start of a run.
    pub(crate) fn initial_node_locations(
        &self,
        spec: &Spec,
        pool: Option<PoolId>,
    ) -> impl Iterator<Item = NodeLocation> {
        let count = pool.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count);
        let first = self.node_group(pool).map_or(0, |group| group.first_node);
        (0..count).map(move |slot| match self.initial_node_at(pool, slot) {
            Some(node) => NodeLocation { node: Some(NodeId(first + slot)), pool, zone: node.zone },
            None => NodeLocation { node: None, pool, zone: self.zone_for_node_group_index(spec, pool, slot) },
        })
    }

    /// Whether a workload's pods fit some node pool now, but none once the upgrade has replaced pools with ones that
    /// have other names.
    pub(crate) fn requires_old_pool_name(&self, spec: &Spec, app: AppId) -> bool {
        let fits_now = |pool: PoolId| self.node_group_allows_workload(spec, app, Some(pool));
        let fits_later = |pool: PoolId| match self.node_group(Some(pool)).and_then(|it| it.replacements.as_ref()) {
            Some((first, zones)) => zones.iter().any(|(zone, _)| {
                self.node_allows_workload(spec, app, NodeLocation { node: Some(*first), pool: Some(pool), zone: *zone })
            }),
            None => fits_now(pool),
        };
        spec.pools.ids().any(fits_now) && !spec.pools.ids().any(fits_later)
    }

    /// Whether any present or future node of a node group allows a workload's pods.
    pub(crate) fn node_group_allows_workload(&self, spec: &Spec, app: AppId, pool: Option<PoolId>) -> bool {
        let listed = self.node_group(pool).map_or(0, |group| group.nodes.len());
        let launched = self.launch_zones(spec, pool).map(|zone| NodeLocation { node: None, pool, zone });
        launched
            .chain(self.initial_node_locations(spec, pool).take(listed))
            .any(|site| self.node_allows_workload(spec, app, site))
    }
}

impl NodeCapacity {
    /// The allocatable resources that the scenario sets for every node of a node group.
    pub(crate) fn of_node_group(spec: &Spec, pool: Option<PoolId>) -> Self {
        match pool.map(|pool| &spec.pools[pool]) {
            Some(pool) => Self { cpu: pool.cpu, memory: pool.memory, pods: pool.max_pods },
            None => Self { cpu: spec.control_plane.cpu, memory: spec.control_plane.memory, pods: MASTER_MAX_PODS },
        }
    }
}
