//! Preemption: chooses a node, and the lower-priority pods to delete from it, so that a Pending pod fits.
//!
//! Source: `pkg/scheduler/framework/preemption/preemption.go`, `plugins/defaultpreemption/default_preemption.go`. On
//! each node that lacks capacity or has a pod in the way, all lower-priority pods are hypothetically removed. As many
//! as possible are then added back in priority order, starting with those whose PodDisruptionBudget would be violated.
//! Those budgets are violated if there is no alternative. Victims are deleted gracefully, not evicted.

use super::cached_node::insufficient_resource;
use super::filters::{CacheSnapshot, PodSchedulingFilters};
use super::unschedulable::Filter;
use crate::base::{Collect, DynSort, Id, Time};
use crate::world::ids::{BudgetId, NodeId, PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::app::AppSpec;
use crate::world::spec::pod_rules::ClusterView;
use crate::world::store::history::Revision;
use crate::world::store::objects::PodObject;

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

/// Whether a pod may preempt: no lower-priority pod is still terminating on its nominated node. Source:
/// `PodEligibleToPreemptOthers`.
pub(super) fn may_preempt(pod: PodId, nominated: Option<NodeId>, cursor: Revision, ctx: &Ctx<'_>) -> bool {
    let priority = pod_priority(pod, ctx);
    let is_terminating = |other: &PodId| {
        let object = ctx.store.pods().at(*other, cursor);
        object.is_some_and(|object| !object.gone && object.deleting.is_some())
    };
    let waits = |node| {
        ctx.store.pods_on(node).iter().any(|other| pod_priority(*other, ctx) < priority && is_terminating(other))
    };
    !nominated.is_some_and(waits)
}

/// Picks the cheapest preemption for the pod that is being placed.
pub(super) fn pick_preemption_target(
    attempt: u32,
    snapshot: CacheSnapshot<'_>,
    cursor: Revision,
    ctx: &Ctx<'_>,
) -> Option<PreemptionCandidate> {
    let pod = snapshot.pod;
    let rules = snapshot.pod_rules(ctx.spec);
    let filters = PodSchedulingFilters::new(&rules, snapshot, ctx);
    let mut nodes = match ctx.store.daemon_node(pod, ctx.spec) {
        Some(node) => vec![node],
        None => snapshot.hosts().filter(|node| is_candidate(*node, &filters, snapshot, cursor, ctx)).collect_vec(),
    };
    if nodes.is_empty() {
        return None;
    }
    let draw = ctx.draw(Purpose::Preemption, ctx.store.pods().name(pod), u64::from(attempt)).below(nodes.len() as u64);
    let enough = (nodes.len() * MIN_CANDIDATES_PERCENT / 100).max(MIN_PREEMPTION_CANDIDATES);
    nodes.rotate_left(draw as usize);
    let candidates = nodes.into_iter().filter_map(|node| select_victims(node, &filters, snapshot, cursor, ctx));
    candidates.take(enough).min_by_key(|(cost, _)| *cost).map(|(_, found)| found)
}

/// Whether the node would pass every filter but capacity without its pods of lower priority.
fn is_candidate(
    node: NodeId,
    filters: &PodSchedulingFilters<'_>,
    snapshot: CacheSnapshot<'_>,
    cursor: Revision,
    ctx: &Ctx<'_>,
) -> bool {
    let Some(filter) = filters.rejecting_filter_with_room(node) else { return true };
    if !matches!(filter, Filter::Ports | Filter::AntiAffinity) {
        return false;
    }
    let pods = lower_priority_pods(node, snapshot, cursor, ctx);
    let templates = pods.iter().map(|(pod, _)| ctx.store.pods().template(*pod)).collect_vec();
    filters.pod_filter.admits_without(node, &templates)
}

fn lower_priority_pods(node: NodeId, snapshot: CacheSnapshot<'_>, cursor: Revision, ctx: &Ctx<'_>) -> PodList {
    let priority = pod_priority(snapshot.pod, ctx);
    let known = |pod: &PodId| {
        let object = ctx.store.pods().at(*pod, cursor)?;
        let is_lower = settings(object.set, ctx).priority < priority;
        (is_lower && snapshot.cache.node_of(*pod) == Some(node)).then_some((*pod, object))
    };
    ctx.store.pods_on(node).iter().filter_map(known).collect()
}

/// Selects the pods to preempt on a node. Returns `None` if preemption would not make the pod fit, or if it already
/// fits.
fn select_victims(
    node: NodeId,
    filters: &PodSchedulingFilters<'_>,
    snapshot: CacheSnapshot<'_>,
    cursor: Revision,
    ctx: &Ctx<'_>,
) -> Option<(PreemptionCost, PreemptionCandidate)> {
    let preemptor = ctx.settings(snapshot.pod);
    let mut cached_node = *snapshot.cache.nodes.get(node.index())?;
    let node_info = &snapshot.node_infos[node];
    let has_conflict = filters.pod_filter.first_violated_rule(node).is_some();
    let mut lower_priority = lower_priority_pods(node, snapshot, cursor, ctx);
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
            let is_in_the_way = has_conflict && filters.pod_filter.repels(ctx.store.pods().template(pod));
            if is_in_the_way || insufficient_resource(preemptor, &cached_node, node_info).is_some() {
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
