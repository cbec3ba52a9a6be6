//! Preemption: chooses a node, and the lower-priority pods to delete from it, so that a Pending pod fits.
//!
//! Source: `pkg/scheduler/framework/preemption/preemption.go`, `plugins/defaultpreemption/default_preemption.go`. On
//! each node that only lacks capacity, all lower-priority pods are hypothetically removed. As many as possible are then
//! added back in priority order, starting with those whose PodDisruptionBudget would be violated. PodDisruptionBudgets
//! are best effort here, and are violated if there is no alternative. Victims are deleted gracefully, not evicted.

use super::cache::SchedulerCache;
use super::cached_node::{NodeInfos, StaticNodeInfo, insufficient_resource};
use crate::base::{DynSort, Id, Time};
use crate::world::ids::{BudgetId, NodeId, PodId, SetId};
use crate::world::messages::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::AppSpec;
use crate::world::store::{PodObject, Revision};

/// The preemption search stops once it has found candidates on 10% of the nodes, and at least 100. Source:
/// `pkg/scheduler/apis/config/v1/defaults.go` MinCandidateNodesPercentage, MinCandidateNodesAbsolute.
const MIN_CANDIDATES_PERCENT: usize = 10;
const MIN_PREEMPTION_CANDIDATES: usize = 100;
/// Added to each victim's priority before summing, so that no term is negative: math.MaxInt32 + 1.
const PRIORITY_OFFSET: u64 = 1 << 31;

#[derive(Clone, Debug)]
pub(super) struct PreemptionCandidate {
    pub(super) node: NodeId,
    pub(super) victims: Vec<PodId>,
}

/// The cost of a preemption candidate; lower is better. The criteria follow `pickOneNodeForPreemption`:
/// PodDisruptionBudget violations, highest victim priority, sum of priorities, number of victims, and age of the
/// highest-priority victims.
type PreemptionCost = (usize, u32, u64, usize, std::cmp::Reverse<Time>);

/// Whether a pod may preempt: some workload has a lower priority, and no lower-priority pod is still terminating on its
/// nominated node. Source: `PodEligibleToPreemptOthers`.
pub(super) fn may_preempt(pod: PodId, nominated: Option<NodeId>, cursor: Revision, ctx: &Ctx<'_>) -> bool {
    let priority = pod_priority(pod, ctx);
    let is_terminating = |other: &PodId| {
        let object = ctx.store.pods().at(*other, cursor);
        object.is_some_and(|object| !object.gone && object.deleting.is_some())
    };
    let waits = |node| {
        ctx.store.pods_on(node).iter().any(|other| pod_priority(*other, ctx) < priority && is_terminating(other))
    };
    ctx.spec.apps.iter().any(|app| app.priority < priority) && !nominated.is_some_and(waits)
}

/// Picks the cheapest preemption among `nodes`, which must pass every filter except capacity.
pub(super) fn pick_preemption_target(
    pod: PodId,
    attempt: u32,
    mut nodes: Vec<NodeId>,
    cache: &SchedulerCache,
    node_infos: &NodeInfos,
    cursor: Revision,
    ctx: &Ctx<'_>,
) -> Option<PreemptionCandidate> {
    if nodes.is_empty() {
        return None;
    }
    let object = ctx.store.pods().now(pod);
    let draw = ctx.draw(Purpose::Preemption, ctx.store.pods().name(pod), u64::from(attempt)).below(nodes.len() as u64);
    let enough = (nodes.len() * MIN_CANDIDATES_PERCENT / 100).max(MIN_PREEMPTION_CANDIDATES);
    nodes.rotate_left(draw as usize);
    let preemptor = settings(object.set, ctx);
    let candidates =
        nodes.into_iter().filter_map(|node| select_victims(preemptor, node, cache, &node_infos[node], cursor, ctx));
    candidates.take(enough).min_by_key(|(cost, _)| *cost).map(|(_, found)| found)
}

/// Selects the pods to preempt on a node. Returns `None` if preemption would not make the pod fit, or if it already
/// fits.
fn select_victims(
    preemptor: &AppSpec,
    node: NodeId,
    cache: &SchedulerCache,
    node_info: &StaticNodeInfo,
    cursor: Revision,
    ctx: &Ctx<'_>,
) -> Option<(PreemptionCost, PreemptionCandidate)> {
    let mut cached_node = *cache.nodes.get(node.index())?;
    let known = |pod: &PodId| {
        let object = ctx.store.pods().at(*pod, cursor)?;
        let is_lower = settings(object.set, ctx).priority < preemptor.priority;
        (is_lower && cache.node_of(*pod) == Some(node)).then_some((*pod, object))
    };
    let mut lower_priority: PodList = ctx.store.pods_on(node).iter().filter_map(known).collect();
    lower_priority
        .dyn_sort_by_key(|(pod, object)| (std::cmp::Reverse(settings(object.set, ctx).priority), object.created, *pod));
    lower_priority.iter().for_each(|(_, object)| cached_node.remove_pod(settings(object.set, ctx)));
    if lower_priority.is_empty() || insufficient_resource(preemptor, &cached_node, node_info).is_some() {
        return None;
    }
    let (violating, others) = split_by_pdb_violation(&lower_priority, cursor, ctx);
    let mut found = PreemptionCandidate { node, victims: Vec::new() };
    let mut violations = 0;
    for (violates, pods) in [(true, violating), (false, others)] {
        for (pod, object) in pods {
            let app = settings(object.set, ctx);
            cached_node.add_pod(app);
            if insufficient_resource(preemptor, &cached_node, node_info).is_some() {
                cached_node.remove_pod(app);
                found.victims.push(pod);
                violations += usize::from(violates);
            }
        }
    }
    let priorities = found.victims.iter().map(|pod| pod_priority(*pod, ctx));
    let highest = priorities.clone().max()?;
    let sum = priorities.map(|priority| u64::from(priority) + PRIORITY_OFFSET).sum();
    let top = found.victims.iter().filter(|pod| pod_priority(**pod, ctx) == highest);
    let since = top.map(|pod| ctx.store.pods().now(*pod).created).min().unwrap_or(Time::ZERO);
    Some(((violations, highest, sum, found.victims.len(), std::cmp::Reverse(since)), found))
}

type PodList = Vec<(PodId, PodObject)>;

/// Splits pods into those whose removal would violate a PodDisruptionBudget, and the rest. Source:
/// `filterPodsWithPDBViolation`.
fn split_by_pdb_violation(pods: &[(PodId, PodObject)], cursor: Revision, ctx: &Ctx<'_>) -> (PodList, PodList) {
    let mut removals: Vec<(BudgetId, u32)> = Vec::new();
    pods.iter().copied().partition(|(_, object)| {
        let mut violates = false;
        for budget in ctx.store.budgets_of(object.app) {
            let index = removals.iter().position(|(other, _)| other == budget).unwrap_or_else(|| {
                removals.push((*budget, 0));
                removals.len() - 1
            });
            removals[index].1 += 1;
            let allowed = ctx.store.budgets().at(*budget, cursor).map_or(0, |status| status.allowed);
            violates |= removals[index].1 > allowed;
        }
        violates
    })
}

pub(super) fn pod_priority(pod: PodId, ctx: &Ctx<'_>) -> u32 {
    ctx.settings(pod).priority
}

fn settings<'a>(set: SetId, ctx: &Ctx<'a>) -> &'a AppSpec {
    &ctx.spec.apps[ctx.store.pods().template_of_set(set)]
}
