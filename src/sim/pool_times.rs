//! Measures the elapsed time of an upgrade by node pool.

use super::result::pools::PoolTime;
use crate::base::{Collect, DynSort, Id, Span, Time, VecMap};
use crate::observe::figures::StepSpan;
use crate::strategy::WaitReason;
use crate::world::cluster::World;
use crate::world::ids::{AppId, PoolId};
use crate::world::messages::{StepPhase, UpgradeUnit};

/// The shortest interval between two looks at what a tool waits for. An estimate of what is too short to matter.
const SAMPLE_INTERVAL: Span = Span::secs(1);

/// A node pool, or the control plane.
type Group = Option<PoolId>;

/// The time in which the drains of each node group waited for each workload's PodDisruptionBudget.
#[derive(Clone, Debug, Default)]
pub(super) struct PdbWaits {
    totals: VecMap<(Group, AppId), Span>,
    counted_until: Time,
}

impl PdbWaits {
    /// Counts the time up to now, in which the tool has waited for `reasons`.
    pub(super) fn count(&mut self, reasons: &[WaitReason], world: &World) {
        let elapsed = world.now().since(self.counted_until);
        if elapsed < SAMPLE_INTERVAL {
            return;
        }
        self.counted_until = world.now();
        let awaited = reasons.iter().flat_map(WaitReason::each).filter_map(|reason| {
            let WaitReason::BudgetSpent { pod } = reason else { return None };
            let pod = world.store().pods().now(*pod);
            Some((world.cloud().instances()[pod.node?].pool, pod.app))
        });
        for key in awaited.collect_set() {
            let total = self.totals.entry(key).or_default();
            *total += elapsed;
        }
    }
}

/// The time of each node group that the upgrade tool worked on, in the order of their starts. A phase that never
/// ended lasts until `end`.
pub(super) fn measure(steps: &[StepSpan], waits: &PdbWaits, end: Time, world: &World) -> Vec<PoolTime> {
    let mut by_group: VecMap<Group, Vec<&StepSpan>> = VecMap::new();
    for step in steps.iter().filter(|step| step.actor.index() == 0) {
        let group = match step.unit {
            UpgradeUnit::Node(node) => world.cloud().instances()[node].pool,
            UpgradeUnit::Pool(pool) => Some(pool),
            UpgradeUnit::Masters => None,
            UpgradeUnit::Cluster => continue,
        };
        by_group.entry(group).or_default().push(step);
    }
    let spec = world.spec();
    let mut pools = Vec::new();
    for (group, steps) in by_group {
        let phases = share_time(&steps, end);
        let own_waits = waits.totals.iter().filter(|((of, _), _)| *of == group);
        pools.push(PoolTime {
            pool: group.map(|pool| spec.pools[pool].name.clone()),
            start_s: steps[0].start.secs_f64(),
            seconds: phases.values().copied().sum::<Span>().as_secs_f64(),
            phases: phases.iter().map(|(phase, time)| ((*phase).to_owned(), time.as_secs_f64())).collect_plain(),
            pdb_waits: own_waits
                .map(|((_, app), time)| (spec.apps[*app].name.clone(), time.as_secs_f64()))
                .collect_plain(),
        });
    }
    pools.dyn_sort_by(|one, other| one.start_s.total_cmp(&other.start_s));
    pools
}

/// Divides each instant among the phases that run in it. Nodes that only await their turn count if no other does.
fn share_time(steps: &[&StepSpan], end: Time) -> VecMap<&'static str, Span> {
    let mut changes = Vec::new();
    for step in steps {
        changes.push((step.start, step.phase.name(), 1));
        changes.push((step.end.unwrap_or(end).max(step.start), step.phase.name(), -1));
    }
    changes.dyn_sort();
    let queued = StepPhase::Premarked.name();
    let mut running: VecMap<&str, i64> = VecMap::new();
    let mut times: VecMap<&str, Span> = VecMap::new();
    let mut since = Time::ZERO;
    for (at, changed, delta) in changes {
        let is_busy = running.iter().any(|(phase, count)| *phase != queued && *count > 0);
        let active = running.iter().filter(|(phase, count)| **count > 0 && (**phase != queued || !is_busy));
        let total: i64 = active.clone().map(|(_, count)| count).sum();
        for (phase, count) in active {
            let time = times.entry(*phase).or_default();
            *time += at.since(since) / total as u64 * *count as u64;
        }
        *running.entry(changed).or_default() += delta;
        since = at;
    }
    times
}
