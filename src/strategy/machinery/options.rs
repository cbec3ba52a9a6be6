//! The settings of a [`Stage`](super::Stage) that only built-in strategies change.

use super::arrival::UpgradeGroup;
use super::plan::Drain;
use crate::base::Time;
use crate::strategy::checks::annotations::DoNotDisruptAnnotationPolicy;
use crate::strategy::layers::rollback::RollbackRule;

/// What a tool waits for once the pods that it has evicted are gone. The drain's timeout also limits this wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::strategy) enum DrainEnd {
    Evicted,
    /// Their volumes are detached.
    Detached,
    /// No pod that tolerates the cordon has been scheduled on the node since.
    Empty,
}

/// The settings of a stage that only built-in strategies change. [`Stage::of`](super::Stage::of) sets their defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ToolOptions {
    pub(super) honored_annotations: DoNotDisruptAnnotationPolicy,
    pub(super) drain_end: DrainEnd,
    /// Whether one timeout covers the drains of all the group's nodes, rather than each.
    pub(super) timeout_spans_node_group: bool,
    /// Whether `Step::Deregister` waits until the load balancers have drained a worker's connections.
    pub(super) awaits_balancers: bool,
    /// Whether kubeadm replaces the manifests in each `Step::Swap` that includes the API server's.
    pub(super) runs_kubeadm: bool,
    /// Whether all nodes of a zone are finished before one of another zone starts.
    pub(super) zone_by_zone: bool,
    /// Whether each zone rolls by itself, with its share of a [`Concurrency::Surge`](super::Concurrency::Surge).
    pub(super) divides_among_zones: bool,
    /// Whether a node that gets no surge node has its replacement launched before its drain, without a wait.
    pub(super) launches_with_drain: bool,
    /// Whether the node group does not rebalance its zones while old nodes remain.
    pub(super) keeps_zones: bool,
    /// Whether the soak of a batch counts from its start rather than from its end.
    pub(super) soaks_from_start: bool,
    /// How `FinalStep::RetireOld` first removes the pods that are still on the old nodes.
    pub(super) final_drain: Option<Drain>,
    /// Whether a node gets no replacement if its pods fit on other nodes.
    pub(super) uses_spare_room: bool,
    /// The time from which the nodes' agents poll the reboot lock.
    pub(super) lock_origin: Time,
    pub(super) rollback: RollbackRule,
}

impl ToolOptions {
    pub(super) const DEFAULT: Self = Self {
        honored_annotations: DoNotDisruptAnnotationPolicy::Nothing,
        drain_end: DrainEnd::Evicted,
        timeout_spans_node_group: false,
        awaits_balancers: false,
        runs_kubeadm: false,
        zone_by_zone: false,
        divides_among_zones: false,
        launches_with_drain: false,
        keeps_zones: false,
        soaks_from_start: false,
        final_drain: None,
        uses_spare_room: false,
        lock_origin: Time::ZERO,
        rollback: RollbackRule::BY_HAND,
    };

    /// The options that apply to `group`. Most concern only the upgrade of a single node pool.
    pub(super) const fn of(self, group: UpgradeGroup) -> Self {
        match group {
            UpgradeGroup::Workers(_) => self,
            UpgradeGroup::Masters | UpgradeGroup::AllWorkers | UpgradeGroup::Everything => {
                Self { runs_kubeadm: self.runs_kubeadm, lock_origin: self.lock_origin, ..Self::DEFAULT }
            }
        }
    }
}
