//! Suggested changes to the node pools and the control plane.

use super::Remedy;
use super::change::{Change, SettingChange};
use super::scenario_index::ScenarioIndex;
use super::tolerance::FAULT_TOLERANT_ETCD_SIZE;
use super::tool::ToolAdjustment;
use crate::sim::result::findings::ACCEPT_OUTAGE_ADVICE;
use crate::strategy::self_hosted::kubespray::KUBESPRAY;
use crate::world::ids::AppId;

/// Spare capacity to aim for when adding nodes, as a percentage of the pods' requests. An estimate.
const NODE_CAPACITY_HEADROOM_PERCENT: u64 = 20;
/// The fewest control-plane nodes with which etcd keeps its quorum while one node is upgraded.
const CONTROL_PLANE_NODES_MIN: u32 = 3;
/// The fewest zones with which no zone holds a majority of the etcd members.
const ETCD_ZONES_MIN: u32 = 3;

impl ScenarioIndex<'_> {
    pub(crate) fn control_plane_remedy(&self) -> Remedy {
        let more_nodes = self.control_plane_size_change(CONTROL_PLANE_NODES_MIN);
        let is_small = more_nodes.is_some() && self.scenario.spec.layout.etcd_pool.is_none();
        let words = "run at least three control-plane nodes, so that a majority stays up while one is upgraded";
        Remedy::default()
            .in_words(if is_small { words } else { "" })
            .with_best_practice_changes(more_nodes)
            .with_best_practice_changes(self.tool_setting_changes_for(ToolAdjustment::OneControlPlaneNodeAtATime))
    }

    pub(crate) fn single_plane_remedy(&self) -> Remedy {
        if self.scenario.spec.control_plane.managed {
            return Remedy::with_only_manual_steps(format!("use a regional control plane, or {ACCEPT_OUTAGE_ADVICE}"));
        }
        self.control_plane_remedy().in_words("")
    }

    /// The remedy for etcd losing quorum with a zone. More members help only if each has a zone of its own.
    pub(crate) fn etcd_zones_remedy(&self) -> Remedy {
        let spec = &self.scenario.spec;
        let pool = self.scenario.spec.layout.etcd_pool.map(|pool| &spec.pools[pool]);
        let zones = pool.map_or(spec.control_plane.zones.min(spec.control_plane.replicas), |it| it.zones.min(it.count));
        let is_own = pool.is_none() && !spec.control_plane.managed;
        if zones >= ETCD_ZONES_MIN {
            let words = "run five etcd members in five zones. With fewer zones, any number of members can lose quorum \
                         if a zone fails while a member in another is upgraded";
            let more_nodes = self.control_plane_size_change(FAULT_TOLERANT_ETCD_SIZE);
            return Remedy::with_only_manual_steps(words).with_alternative(more_nodes.filter(|_| is_own));
        }
        let summary = format!("{ETCD_ZONES_MIN} zones for the control plane");
        let more_zones = Change::ControlPlaneZones(ETCD_ZONES_MIN).described(summary);
        let changes = self.control_plane_size_change(CONTROL_PLANE_NODES_MIN).into_iter().chain([more_zones]);
        Remedy::default().with_alternative(changes.filter(|_| is_own))
    }

    pub(crate) fn fewer_nodes_remedy(&self) -> Remedy {
        Remedy::default().with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }

    /// Keeps more nodes in service during the upgrade.
    pub(crate) fn surge_remedy(&self) -> Remedy {
        self.fewer_nodes_remedy().with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
    }

    /// Makes room for the replacements of a workload's pods, or of any pods.
    pub(crate) fn room_remedy(&self, app: Option<AppId>) -> Remedy {
        self.surge_remedy()
            .with_alternative(app.and_then(|app| self.taints_policy_change(app)))
            .with_alternative(self.grow_node_pool_change(app))
    }

    /// Lets a workload lose fewer pods at a time, or get them back sooner.
    pub(crate) fn recovery_remedy(&self, app: AppId) -> Remedy {
        let mut remedy = self.pod_limit_remedy(app);
        remedy.alternatives.extend(self.room_remedy(Some(app)).alternatives);
        remedy
    }

    pub(crate) fn stopped_upgrade_remedy(&self) -> Remedy {
        Remedy::with_only_manual_steps("resolve this error, then run the upgrade again")
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::IgnoreDaemonSets))
    }

    pub(crate) fn version_skew_remedy(&self) -> Remedy {
        let strategy = &self.scenario.plan.strategy;
        if std::ptr::eq(strategy.entry, &KUBESPRAY) && !self.scenario.spec.control_plane.managed {
            return Remedy::with_only_manual_steps(
                "Kubespray's own order causes this: it restarts a control-plane node's kubelet at the new version \
                 before its API server, and no setting of the strategy changes that. Accept it with --accept \
                 violation:version-skew, or upgrade with the strategy kubeadm",
            );
        }
        let plane = &self.scenario.spec.control_plane;
        if plane.to.minor > plane.from.minor + 1 {
            return Remedy::default();
        }
        Remedy::with_only_manual_steps("upgrade every API server before any node starts with the new version")
    }

    /// Raises the control plane to this many nodes. `None` if it has that many already or is managed.
    pub(super) fn control_plane_size_change(&self, nodes: u32) -> Option<SettingChange> {
        let (plane, summary) = (&self.scenario.spec.control_plane, format!("{nodes} control-plane nodes"));
        (plane.replicas < nodes && !plane.managed).then(|| Change::ControlPlaneNodes(nodes).described(summary))
    }

    /// Suggests adding enough nodes (at least one) for all pods to fit during a drain. They go in the first node pool
    /// on which the workload can run.
    pub(crate) fn grow_node_pool_change(&self, app: Option<AppId>) -> Option<SettingChange> {
        let spec = &self.scenario.spec;
        let allows =
            |pool| app.is_none_or(|app| self.scenario.spec.layout.node_group_allows_workload(spec, app, Some(pool)));
        let (_, pool) = spec.pools.entries().find(|(id, pool)| (pool.runs_apps || app.is_some()) && allows(*id))?;
        let shortfall = |requested: &dyn Fn(AppId) -> u32,
                         of_node: &dyn Fn(&crate::world::spec::cluster::PoolSpec) -> u32| {
            let pods = spec.apps.entries().map(|(id, app)| u64::from(app.replicas) * u64::from(requested(id)));
            let nodes = spec.pools.iter().filter(|pool| pool.runs_apps);
            let supply: u64 = nodes.map(|pool| u64::from(pool.count) * u64::from(of_node(pool))).sum();
            let demand = pods.sum::<u64>() * (100 + NODE_CAPACITY_HEADROOM_PERCENT) / 100;
            demand.saturating_sub(supply).div_ceil(u64::from(of_node(pool)).max(1))
        };
        let cpu = shortfall(&|app| spec.apps[app].cpu, &|pool| pool.cpu);
        let memory = shortfall(&|app| spec.apps[app].memory, &|pool| pool.memory);
        let pods = shortfall(&|_| 1, &|pool| pool.max_pods);
        let count = u64::from(pool.count) + cpu.max(memory).max(pods) + 1;
        let summary = format!("{count} nodes in node pool {}", pool.name);
        Some(Change::NodeCount(pool.name.to_string(), count).described(summary))
    }
}
