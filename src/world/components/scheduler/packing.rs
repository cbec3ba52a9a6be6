//! Moves a workload's pods together, as earlier drains and scale-downs can leave them. Kubernetes never spreads running
//! pods again, and it applies preferred constraints only if it can.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::cache::SchedulerCache;
use super::cached_node::NodeInfos;
use super::filters::{CacheSnapshot, PodSchedulingFilters};
use super::volume_affinity::VolumeAffinity;
use crate::base::{Collect, DynSort};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::Ctx;

/// Ranks the pods' nodes, fullest first, and moves each pod to the best-ranked one that passes the filters.
pub(super) fn pack(
    app: AppId,
    pods: &mut [(PodId, NodeId)],
    cache: &mut SchedulerCache,
    node_infos: &NodeInfos,
    ctx: &Ctx<'_>,
) {
    let mut by_node: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    pods.iter().enumerate().for_each(|(index, (_, node))| by_node.entry(*node).or_default().push(index));
    let mut ranked = by_node.into_iter().collect_vec();
    // The scheduler's choice for the first pod breaks ties, so the node varies with the seed and the workload.
    ranked.dyn_sort_by_key(|(_, own)| (Reverse(own.len()), own[0]));
    let rules = ctx.store.layout().pod_rules(ctx.spec, app);
    for (rank, (home, own)) in ranked.iter().enumerate().skip(1).rev() {
        for &index in own {
            let pod = pods[index].0;
            cache.remove_pod(pod, app, ctx);
            let (volume, snapshot) = (VolumeAffinity::for_pod(pod, ctx), CacheSnapshot { cache, node_infos });
            let filters = PodSchedulingFilters::new(app, volume, &rules, snapshot, ctx);
            let mut better = ranked[..rank].iter().map(|(node, _)| *node);
            let target = better.find(|node| filters.rejecting_filter(*node).is_none()).unwrap_or(*home);
            cache.assume_pod(pod, app, target, ctx);
            pods[index].1 = target;
        }
    }
}
