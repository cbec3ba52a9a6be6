//! Follows the invariants that a user states during a run.

use crate::base::{Time, Version};
use crate::observe::ObservedEvent;
use crate::observe::figures::RunStatistics;
use crate::observe::own::{ClusterState, InvariantMonitor, LimitMonitor, Measure, Plane, View, When};
use crate::scenario::Scenario;
use crate::world::cluster::World;
use crate::world::fact::Fact;
use crate::world::ids::PoolId;

/// The monitors of a run whose scenario states invariants.
#[derive(Clone, Debug)]
pub(super) struct Monitors {
    pub(super) limits: LimitMonitor,
    pub(super) conditions: InvariantMonitor,
    /// Whether an invariant is about the end of the run.
    pub(super) awaits_end: bool,
    /// Whether one limits the Ready nodes at that time.
    pub(super) awaits_nodes: bool,
    karpenter_pools: Vec<PoolId>,
    /// A buffer, to spare each evaluation an allocation.
    api_versions: Vec<Version>,
}

/// A view in which Karpenter's taint counts as a cordon until the node is gone.
pub(super) fn view<'a>(world: &'a World, statistics: &'a RunStatistics) -> View<'a> {
    View {
        statistics,
        store: world.store(),
        spec: world.spec(),
        instances: world.cloud().instances(),
        pending: &[],
        karpenter_pools: &[],
    }
}

impl Monitors {
    /// Starts with the state before the upgrade.
    pub(super) fn new(scenario: &Scenario, world: &World, statistics: &RunStatistics, trace: bool) -> Monitors {
        let conditions = scenario.own.invariants();
        let limits = &scenario.invariants.limits;
        let mut monitors = Monitors {
            limits: LimitMonitor::new(scenario.limit_set(), view(world, statistics), trace),
            conditions: InvariantMonitor::new(conditions),
            awaits_end: limits.iter().any(|limit| limit.is_at_end)
                || conditions.iter().any(|condition| condition.when == When::AtEnd),
            awaits_nodes: limits.iter().any(|limit| limit.is_at_end && limit.measure == Measure::ReadyNodes),
            karpenter_pools: scenario.spec.pools.ids().filter(|pool| uses_karpenter(scenario, *pool)).collect(),
            api_versions: Vec::new(),
        };
        monitors.evaluate(None, false, world, view(world, statistics));
        monitors
    }

    #[inline(never)]
    pub(super) fn observe(
        &mut self,
        event: &ObservedEvent,
        pending: &[Fact],
        world: &World,
        statistics: &RunStatistics,
    ) {
        let view = View { pending, ..view(world, statistics) };
        self.limits.observe(event, View { karpenter_pools: &self.karpenter_pools, ..view });
        if !self.conditions.is_empty() {
            self.evaluate(Some(*event), false, world, view);
        }
    }

    pub(super) fn observe_end(&mut self, world: &World, statistics: &RunStatistics) {
        self.evaluate(None, true, world, view(world, statistics));
    }

    fn evaluate(&mut self, cause: Option<ObservedEvent>, is_end: bool, world: &World, view: View<'_>) {
        let servers = world.api().installations().filter(|&(node, _, is_up)| is_up || view.instances[node].running);
        self.api_versions.clear();
        self.api_versions.extend(servers.map(|(_, version, _)| version));
        let plane = Plane {
            etcd_leader: world.etcd().leader().and_then(|(member, _)| world.etcd_host(member)),
            api_versions: &self.api_versions,
        };
        let view = View { karpenter_pools: &self.karpenter_pools, ..view };
        let state = ClusterState::of_run(world.now(), view, &self.limits.set().directory, plane);
        self.conditions.evaluate(&state, cause.map_or(u64::MAX, |cause| cause.event), cause, is_end);
    }

    /// When the last of the open stretches runs out of time.
    pub(super) fn deadline(&self, scenario: &Scenario) -> Option<Time> {
        self.limits.deadline(scenario.injected_faults).max(self.conditions.deadline())
    }

    /// Why a condition could not be evaluated.
    pub(super) fn error(&self) -> Option<&str> {
        self.conditions.error.as_deref()
    }
}

fn uses_karpenter(scenario: &Scenario, pool: PoolId) -> bool {
    match scenario.pool_strategies().iter().find(|own| own.pool == pool) {
        Some(own) => own.tool.is_karpenter,
        None => scenario.strategy.descriptor().is_karpenter,
    }
}
