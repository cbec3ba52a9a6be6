//! Evaluates the invariants that a user states, after each change during a run.

use crate::base::{Time, VecSet, Version};
use crate::observe::ObservedEvent;
use crate::observe::figures::RunStatistics;
use crate::observe::own::blind_spots::BlindSpot;
use crate::observe::own::condition::When;
use crate::observe::own::measure::{Measure, Subject};
use crate::observe::own::members::Ages;
use crate::observe::own::readings::LimitMonitor;
use crate::observe::own::state::{ClusterState, ControlPlaneState};
use crate::observe::own::tracked::{InvariantMonitor, Occasion};
use crate::observe::own::view::View;
use crate::scenario::loading::load::Scenario;
use crate::world::cluster::World;
use crate::world::ids::{NodeId, PodId, PoolId};
use crate::world::messages::fact::Fact;

/// The monitors of a run whose scenario states invariants.
#[derive(Clone, Debug)]
pub(in crate::sim) struct Monitors {
    pub(in crate::sim) limits: LimitMonitor,
    pub(in crate::sim) conditions: InvariantMonitor,
    /// Empty without conditions.
    ages: Ages,
    /// Whether an invariant is about the end of the run.
    pub(in crate::sim) awaits_end: bool,
    /// Whether one limits the Ready nodes at that time.
    pub(in crate::sim) awaits_nodes: bool,
    /// Whether one limits the serving pods at that time.
    pub(in crate::sim) awaits_serving: bool,
    /// The pods that the current simulation event may have made begin or cease to serve.
    disturbed: Vec<PodId>,
    /// The nodes that were off but still Ready, because the control plane was down and could not mark them NotReady.
    unmarked: VecSet<NodeId>,
    karpenter_pools: Vec<PoolId>,
    /// A buffer, to spare each evaluation an allocation.
    api_versions: Vec<Version>,
}

/// A view in which Karpenter's taint counts as a cordon until the node is gone.
pub(in crate::sim) fn view<'a>(world: &'a World, statistics: &'a RunStatistics) -> View<'a> {
    View {
        statistics,
        store: world.store(),
        spec: world.spec(),
        instances: world.cloud().instances(),
        serving: world.serving(),
        network: world.network(),
        pending: &[],
        karpenter_pools: &[],
    }
}

impl Monitors {
    /// Starts with the state before the upgrade.
    pub(in crate::sim) fn new(
        scenario: &Scenario,
        world: &mut World,
        statistics: &RunStatistics,
        trace: bool,
    ) -> Monitors {
        let conditions = scenario.own.invariants();
        let limits = &scenario.criteria.invariants.limits;
        let mut monitors = Monitors {
            limits: LimitMonitor::new(scenario.limit_set(), view(world, statistics), trace),
            conditions: InvariantMonitor::new(conditions),
            ages: if conditions.is_empty() { Ages::default() } else { Ages::new(view(world, statistics)) },
            awaits_end: limits.iter().any(|limit| limit.is_at_end)
                || conditions.iter().any(|condition| condition.when == When::AtEnd),
            awaits_nodes: limits.iter().any(|limit| limit.is_at_end && limit.measure == Measure::ReadyNodes),
            awaits_serving: limits.iter().any(|limit| limit.is_at_end && limit.measure == Measure::ServingPods),
            disturbed: world.take_disturbed_pods(),
            karpenter_pools: scenario.spec.pools.ids().filter(|pool| uses_karpenter(scenario, *pool)).collect(),
            api_versions: Vec::new(),
            unmarked: VecSet::new(),
        };
        monitors.evaluate(world.now(), Occasion::Change(None), world, view(world, statistics));
        monitors
    }

    /// Evaluates the conditions that read the clock, at the times before `limit`. Nothing may have changed since the
    /// last evaluation.
    #[inline(never)]
    pub(in crate::sim) fn pass_time(&mut self, limit: Time, world: &World, statistics: &RunStatistics) {
        while let Some(time) = self.conditions.next_tick(limit) {
            self.evaluate(time, Occasion::Tick, world, view(world, statistics));
        }
    }

    /// Must precede the trace events of each simulation event. A listener that closes, or a link that flaps, has none,
    /// so the invariants are then evaluated here.
    #[inline(never)]
    pub(in crate::sim) fn begin_event(&mut self, event: u64, world: &mut World, statistics: &RunStatistics) {
        self.disturbed = world.take_disturbed_pods();
        let Some(&pod) = self.disturbed.first().filter(|_| world.effects().facts.is_empty()) else { return };
        let view = view(world, statistics);
        let fact = if view.is_serving(pod) { Fact::PodListens { pod } } else { Fact::PodSilent { pod } };
        let untraced = ObservedEvent { at: world.now(), event, fact };
        self.limits.observe(&untraced, &self.disturbed, view);
        if self.conditions.watch().reads_serving {
            self.evaluate(world.now(), Occasion::Change(Some(untraced)), world, view);
        }
    }

    #[inline(never)]
    pub(in crate::sim) fn observe(
        &mut self,
        event: &ObservedEvent,
        pending: &[Fact],
        world: &World,
        statistics: &RunStatistics,
    ) {
        let view = View { pending, ..view(world, statistics) };
        self.limits.observe(event, &self.disturbed, View { karpenter_pools: &self.karpenter_pools, ..view });
        if !self.conditions.is_empty() {
            self.ages.observe(event, View { karpenter_pools: &self.karpenter_pools, ..view });
            self.evaluate(world.now(), Occasion::Change(Some(*event)), world, view);
        }
        let is_relevant =
            matches!(event.fact, Fact::MachineOff { .. } | Fact::ApiServes { .. } | Fact::QuorumIs { .. });
        if is_relevant && is_plane_down(world, statistics) {
            self.unmarked.extend(view.instances.ids().filter(|node| view.is_ready(*node) && !world.is_powered(*node)));
        }
    }

    /// The blind spot of an invariant that has made these `reads`. At the end of a run, all nodes have been marked.
    pub(in crate::sim) fn blind_spot(
        &self,
        reads: &[(Measure, Subject)],
        is_at_end: bool,
        view: View<'_>,
    ) -> Option<BlindSpot> {
        let none = VecSet::new();
        BlindSpot::find(reads, if is_at_end { &none } else { &self.unmarked }, view)
    }

    pub(in crate::sim) fn observe_end(&mut self, world: &World, statistics: &RunStatistics) {
        self.evaluate(world.now(), Occasion::End, world, view(world, statistics));
    }

    fn evaluate(&mut self, time: Time, occasion: Occasion, world: &World, view: View<'_>) {
        let servers = world.api().installations().filter(|&(node, _, is_up)| is_up || view.instances[node].running);
        self.api_versions.clear();
        self.api_versions.extend(servers.map(|(_, version, _)| version));
        let view = View { karpenter_pools: &self.karpenter_pools, ..view };
        let plane = control_plane(world, &self.api_versions);
        let state = ClusterState::of_run(time, view, &self.limits.set().directory, plane, &self.ages);
        self.conditions.evaluate(&state, occasion);
    }

    /// Until when the run must go on to judge what lasts now: the time at which the last invariant with a duration
    /// runs out of it, or the time limit if a condition would become false with age.
    pub(in crate::sim) fn deadline(
        &self,
        scenario: &Scenario,
        world: &World,
        statistics: &RunStatistics,
    ) -> Option<Time> {
        let horizon = Time::ZERO + scenario.spec.horizon;
        let view = View { karpenter_pools: &self.karpenter_pools, ..view(world, statistics) };
        let plane = control_plane(world, &self.api_versions);
        let later = ClusterState::of_run(horizon, view, &self.limits.set().directory, plane, &self.ages);
        let aging = self.conditions.would_fail(&later).then_some(horizon);
        self.limits.deadline(scenario.criteria.injected_faults).max(self.conditions.deadline()).max(aging)
    }

    /// Why a condition could not be evaluated.
    pub(in crate::sim) fn error(&self) -> Option<&str> {
        self.conditions.error.as_deref()
    }
}

fn control_plane<'a>(world: &World, api_versions: &'a [Version]) -> ControlPlaneState<'a> {
    let etcd_leader = world.etcd().leader().and_then(|(member, _)| world.etcd_host(member));
    ControlPlaneState { etcd_leader, api_versions }
}

/// A leader election does not count, because it is over long before a node would be marked.
fn is_plane_down(world: &World, statistics: &RunStatistics) -> bool {
    statistics.quorum.margin < 0 || !world.api().installations().any(|(_, _, is_up)| is_up)
}

fn uses_karpenter(scenario: &Scenario, pool: PoolId) -> bool {
    match scenario.plan.pool_strategies.iter().find(|own| own.pool == pool) {
        Some(own) => own.tool.is_karpenter,
        None => scenario.plan.strategy.descriptor().is_karpenter,
    }
}
