//! Moves a workload's pods together, as earlier drains and scale-downs can leave them. Kubernetes never spreads running
//! pods again, and it applies preferred constraints only if it can.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::cache::SchedulerCache;
use super::cached_node::NodeInfos;
use super::filters::{CacheSnapshot, PodSchedulingFilters};
use crate::base::{Collect, DynSort, IdVec};
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::effects::Ctx;

/// Moves each pod to the fullest of the workload's nodes that passes the filters. A pod that must stay alone then moves
/// to the node whose turn is closest to that of the fullest. Before that, pods leave the node pools that are not
/// upgraded.
pub(super) fn pack(
    pods: &mut [(PodId, NodeId)],
    turns: &IdVec<NodeId, u32>,
    cache: &mut SchedulerCache,
    node_infos: &NodeInfos,
    ctx: &Ctx<'_>,
) {
    let mut nodes = cache.search_order.nodes().collect_vec();
    let mut relocate = |pod: &mut (PodId, NodeId), targets: &[NodeId]| relocate(pod, targets, cache, node_infos, ctx);
    let is_upgraded = |node: NodeId| node_infos[node].location.pool.is_none_or(|pool| ctx.spec.pools[pool].upgrade);
    if pods.iter().any(|(_, node)| !is_upgraded(*node)) {
        let upgraded = nodes.iter().copied().filter(|node| is_upgraded(*node)).collect_vec();
        pods.iter_mut().filter(|(_, node)| !is_upgraded(*node)).for_each(|pod| relocate(pod, &upgraded));
    }
    let ranked = rank(pods);
    let fullest = ranked.iter().map(|(node, _)| *node).collect_vec();
    let fullest_upgraded = fullest.iter().copied().filter(|node| is_upgraded(*node)).collect_vec();
    ranked.iter().skip(1).rev().flat_map(|(_, pod_indexes)| pod_indexes).for_each(|index| {
        let pod = &mut pods[*index];
        relocate(pod, if is_upgraded(pod.1) { &fullest_upgraded } else { &fullest });
    });

    let ranked = rank(pods);
    let Some(((anchor, _), others)) = ranked.split_first() else { return };
    let distance = |node: NodeId| (turns[node].abs_diff(turns[*anchor]), node);
    let mut alone = others.iter().filter(|(_, pod_indexes)| pod_indexes.len() == 1).collect_vec();
    if !alone.is_empty() {
        nodes.dyn_sort_by_key(|node| (!is_upgraded(*node), distance(*node)));
        alone.dyn_sort_by_key(|(node, _)| distance(*node));
        alone.into_iter().for_each(|(_, pod_indexes)| relocate(&mut pods[pod_indexes[0]], &nodes));
    }
}

/// Moves a pod to the first of `targets` that admits it, unless its own node comes earlier.
pub(super) fn relocate(
    (pod, home): &mut (PodId, NodeId),
    targets: &[NodeId],
    cache: &mut SchedulerCache,
    node_infos: &NodeInfos,
    ctx: &Ctx<'_>,
) {
    let app = ctx.store.pods().app(*pod);
    cache.remove_pod(*pod, app, ctx);
    let snapshot = CacheSnapshot { cache, node_infos, store: ctx.store, pod: *pod };
    let rules = snapshot.pod_rules(ctx.spec);
    let filters = PodSchedulingFilters::new(&rules, snapshot, ctx);
    let mut better = targets.iter().take_while(|node| *node != home);
    *home = *better.find(|node| filters.rejecting_filter(**node).is_none()).unwrap_or(home);
    cache.assume_pod(*pod, app, *home, ctx);
}

/// The nodes of `pods`, fullest first, each with the indexes of its pods.
fn rank(pods: &[(PodId, NodeId)]) -> Vec<(NodeId, Vec<usize>)> {
    let mut by_node: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    pods.iter().enumerate().for_each(|(index, (_, node))| by_node.entry(*node).or_default().push(index));
    let mut ranked = by_node.into_iter().collect_vec();
    // The scheduler's choice for the first pod breaks ties, so the node varies with the seed and the workload.
    ranked.dyn_sort_by_key(|(_, pod_indexes)| (Reverse(pod_indexes.len()), pod_indexes[0]));
    ranked
}
