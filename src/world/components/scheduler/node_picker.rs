//! One scheduling decision: filters the nodes, scores the feasible ones and picks the best.
//!
//! Source: `pkg/scheduler/core/generic_scheduler.go` (1.20), plugins under `pkg/scheduler/framework/plugins`.

use std::ops::Range;

use super::cache::SchedulerCache;
use super::cached_node::NodeInfos;
use super::classes::{MAX_NODE_SCORE, NodeScoresForEquivalentPods};
use super::filters::{CacheSnapshot, PodSchedulingFilters};
use super::pod_counts::WorkloadPodCounts;
use super::search_order::{NodeBitmask, NodeSearchOrder};
use super::unschedulable::Unschedulable;
use crate::base::Id;
use crate::base::id_set::bit_position;
use crate::world::ids::{AppId, NodeId, PodId, ZoneId};
use crate::world::messages::effects::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::app::Spread;

/// Clusters with fewer nodes are searched completely. In larger ones, the search looks for at least this many feasible
/// nodes. Source: `minFeasibleNodesToFind`.
const MIN_FEASIBLE_NODES_TO_FIND: usize = 100;
/// Base of the adaptive `percentageOfNodesToScore`, which is 50 - nodes/125, at least 5. Source:
/// `numFeasibleNodesToFind`.
const BASE_PERCENT_TO_SCORE: usize = 50;
const MIN_FEASIBLE_NODES_PERCENT: usize = 5;
/// `percentageOfNodesToScore` drops by one for each this many nodes.
const NODES_PER_PERCENT_DROP: usize = 125;
/// Weight of the topology spread score. Source: `algorithmprovider/registry.go`.
const TOPOLOGY_SPREAD_WEIGHT: i32 = 2;
/// Weight of the pod affinity score. Source: `apis/config/v1/default_plugins.go`.
const POD_AFFINITY_WEIGHT: i32 = 2;
/// `maxSkew` over nodes in kube-scheduler's default topology spread constraints. Source: `podtopologyspread/plugin.go`.
const DEFAULT_HOST_MAX_SKEW: u32 = 3;
const DEFAULT_ZONE_MAX_SKEW: u32 = 5;

/// The number of feasible nodes at which the search stops, in a cluster of `nodes` nodes.
fn feasible_nodes_to_find(nodes: usize) -> usize {
    if nodes < MIN_FEASIBLE_NODES_TO_FIND {
        return nodes;
    }
    let percent = BASE_PERCENT_TO_SCORE.saturating_sub(nodes / NODES_PER_PERCENT_DROP).max(MIN_FEASIBLE_NODES_PERCENT);
    (nodes * percent / 100).max(MIN_FEASIBLE_NODES_TO_FIND)
}

/// Picks a node for a pod. Holds reusable buffers and the position at which the next node search starts.
#[derive(Debug, Default)]
pub(super) struct NodePicker {
    /// Position in the node list at which the next search for feasible nodes starts. Rotates to cover every node.
    next_start_index: usize,
    /// The feasible nodes, narrowed to the best-scoring ones at the end of a scheduling decision.
    feasible: Vec<NodeBitmask>,
    /// The pod affinity score of each entry of `feasible`. Empty if no pod has an affinity to the workload.
    affinity_scores: Vec<i32>,
    /// Reusable buffer of the nodes that may get the highest total score. Feasible nodes are grouped by block of 64
    /// node ids and by topology spread score, and only each group's best-scoring nodes are kept.
    candidates: Vec<EqualScoreNodes>,
    /// Topology spread scores, indexed by zone and by the number of the workload's non-terminating pods on the node.
    spread_scores: Vec<TopologySpreadScore>,
}

impl Clone for NodePicker {
    fn clone(&self) -> NodePicker {
        NodePicker { next_start_index: self.next_start_index, ..NodePicker::default() }
    }
}

#[derive(Clone, Copy, Debug)]
struct EqualScoreNodes {
    nodes: NodeBitmask,
    /// The scheduler score that these nodes share, excluding topology spread.
    score: i32,
    spread_score_index: usize,
}

/// The topology spread score shared by the nodes of one zone that have the same number of the workload's
/// non-terminating pods.
#[derive(Clone, Copy, Debug, Default)]
struct TopologySpreadScore {
    /// Whether any node with this zone and pod count can take the pod. If not, the score is not computed.
    fits: bool,
    cost: f64,
    score: i32,
}

impl NodePicker {
    /// Picks the node for a pod of `app`. `pod` and `attempt` seed the random tie-break.
    pub(super) fn pick_node(
        &mut self,
        app: AppId,
        pod: PodId,
        attempt: u64,
        cache: &mut SchedulerCache,
        node_infos: &NodeInfos,
        ctx: &Ctx<'_>,
    ) -> Result<NodeId, Unschedulable> {
        let name = ctx.store.pods().name(pod);
        cache.refresh_scores(app, node_infos, ctx);
        let snapshot = CacheSnapshot { cache, node_infos, store: ctx.store, pod };
        let rules = snapshot.pod_rules(ctx.spec);
        let filters = PodSchedulingFilters::new(&rules, snapshot, ctx);
        let class = cache.node_scores_for_workload(app);
        let layout = ctx.store.layout();
        let of_revision = snapshot.revision_counts().filter(|_| layout.spreads_by_revision(ctx.spec, app));
        let pod_counts = of_revision.unwrap_or_else(|| cache.pod_counts(layout.owner(app)));
        let (start, cache_suffices) =
            (self.next_start_index % cache.search_order.len().max(1), filters.depends_only_on_node_state());
        let fits = |node: &NodeId| filters.passes_uncached(*node);
        let feasible_in_block = |block: NodeBitmask| {
            if !filters.allows_zone(block.zone) {
                return 0;
            }
            let feasible_mask = class.scores_of_node_block(block.block_index).feasible_mask();
            let open = NodeBitmask { bits: block.bits & feasible_mask, ..block };
            if cache_suffices { open.bits } else { open.nodes().filter(fits).map(|node| bit_position(node).1).sum() }
        };
        let feasible = self.find_feasible_nodes(start, &cache.search_order, feasible_in_block);
        self.affinity_scores.clear();
        if !rules.attractions.is_empty() {
            self.score_pod_affinity(|nodes| filters.pod_filter.count_attracting_pods(&rules.attractions, nodes));
        }
        self.score_nodes(pod_counts, class, cache.search_order.zone_count());
        // Like kube-scheduler, apply the default topology spread constraints only to pods that define none.
        if rules.spreads.is_empty() && ctx.spec.apps[app].spread != Spread::None {
            self.score_default_spread(pod_counts, feasible);
        }
        let total =
            |candidate: &EqualScoreNodes| candidate.score + self.spread_scores[candidate.spread_score_index].score;
        let best = self.candidates.iter().map(total).max();
        self.candidates.retain(|candidate| Some(total(candidate)) == best);
        self.feasible.clear();
        self.feasible.extend(self.candidates.iter().map(|candidate| candidate.nodes));
        let break_tie = |ties: usize| ctx.draw(Purpose::SchedulerTie, name, attempt).below(ties as u64) as usize;
        let picked = cache.search_order.pick_node_in_search_order(&mut self.feasible, start, break_tie);
        picked.ok_or_else(|| filters.unschedulable_reasons())
    }

    /// Collects feasible nodes from search position `start`, wrapping around, until enough are found. Returns the
    /// count.
    fn find_feasible_nodes(
        &mut self,
        start: usize,
        order: &NodeSearchOrder,
        feasible_mask: impl Fn(NodeBitmask) -> u64,
    ) -> usize {
        self.feasible.clear();
        let (enough, mut found) = (feasible_nodes_to_find(order.len()), 0);
        for mut positions in [start..order.len(), 0..start] {
            let mut step = 0;
            while !positions.is_empty() {
                // The search must stop at exactly `enough` feasible nodes. Checking `still_needed` nodes at once cannot
                // overshoot. A larger batch is faster when few nodes fit, but if it finds enough, it is discarded and
                // retried smaller.
                let (still_needed, len_before) = (enough - found, self.feasible.len());
                step = step.max(still_needed).min(positions.len());
                let newly_found =
                    self.collect_feasible_in_range(positions.start..positions.start + step, order, &feasible_mask);
                if newly_found >= still_needed && step > still_needed {
                    self.feasible.truncate(len_before);
                    step /= 4;
                    continue;
                }
                (found, positions.start) = (found + newly_found, positions.start + step);
                if found == enough {
                    self.next_start_index = positions.start % order.len();
                    return found;
                }
                step = if newly_found * 4 < still_needed { step * 2 } else { 0 };
            }
        }
        found
    }

    /// Adds the feasible nodes at `positions` of the node search order to `self.feasible`. Returns their number.
    fn collect_feasible_in_range(
        &mut self,
        positions: Range<usize>,
        order: &NodeSearchOrder,
        feasible_mask: impl Fn(NodeBitmask) -> u64,
    ) -> usize {
        let mut found = 0;
        order.for_each_bitmask(positions, |block| {
            let fit = NodeBitmask { bits: feasible_mask(block), ..block };
            if fit.bits != 0 {
                found += fit.len();
                self.feasible.push(fit);
            }
        });
        found
    }

    /// Splits `feasible` into single nodes, and favors those near pods that require the workload. Source:
    /// `interpodaffinity/scoring.go`, `HardPodAffinityWeight` and `NormalizeScore`.
    fn score_pod_affinity(&mut self, count_pods: impl FnOnce(&[NodeId]) -> Vec<u32>) {
        let nodes: Vec<NodeId> = self.feasible.iter().flat_map(|block| block.nodes()).collect();
        let split = |block: &NodeBitmask| {
            let block = *block;
            block.nodes().map(move |node| NodeBitmask { bits: bit_position(node).1, ..block })
        };
        self.feasible = self.feasible.iter().flat_map(split).collect();
        let counts = count_pods(&nodes);
        let (Some(&least), Some(&most)) = (counts.iter().min(), counts.iter().max()) else { return };
        let normalized = |count: &u32| MAX_NODE_SCORE as i32 * (count - least) as i32 / (most - least).max(1) as i32;
        self.affinity_scores.extend(counts.iter().map(|count| POD_AFFINITY_WEIGHT * normalized(count)));
    }

    /// Computes the scheduler's score of each feasible node, excluding topology spread.
    fn score_nodes(&mut self, pod_counts: &WorkloadPodCounts, class: &NodeScoresForEquivalentPods, zones: usize) {
        let count_values = pod_counts.pod_count_table_len();
        self.candidates.clear();
        self.spread_scores.clear();
        self.spread_scores.resize(zones * count_values, TopologySpreadScore::default());
        for (index, block) in self.feasible.iter().enumerate() {
            let affinity = self.affinity_scores.get(index).unwrap_or(&0);
            pod_counts.group_nodes_by_pod_count(block.block_index, block.bits, |same_count, live| {
                let spread_score_index = block.zone.index() * count_values + live as usize;
                let (score, bits) = class.scores_of_node_block(block.block_index).best_score_and_nodes(same_count);
                self.spread_scores[spread_score_index].fits = true;
                let nodes = NodeBitmask { bits, ..*block };
                self.candidates.push(EqualScoreNodes { nodes, score: score + affinity, spread_score_index });
            });
        }
    }

    /// Scores the default soft topology spread constraints. Fewer of the workload's pods on the node and in the zone
    /// are better, and each count is weighted by the logarithm of the number of domains. Source:
    /// `podtopologyspread/scoring.go`.
    fn score_default_spread(&mut self, pod_counts: &WorkloadPodCounts, feasible_node_count: usize) {
        let count_values = pod_counts.pod_count_table_len();
        let zones =
            self.spread_scores.chunks(count_values).filter(|zone| zone.iter().any(|spread| spread.fits)).count();
        let host_weight = libm::log(feasible_node_count as f64 + 2.0);
        let zone_weight = libm::log(zones as f64 + 2.0);
        let (mut least, mut most) = (f64::MAX, 0.0_f64);
        for (index, spread) in self.spread_scores.iter_mut().enumerate().filter(|(_, spread)| spread.fits) {
            let cost = (index % count_values) as f64 * host_weight
                + f64::from(DEFAULT_HOST_MAX_SKEW - 1)
                + f64::from(pod_counts.count_in_zone(ZoneId::from_index(index / count_values))) * zone_weight
                + f64::from(DEFAULT_ZONE_MAX_SKEW - 1);
            spread.cost = libm::floor(cost + 0.5);
            (least, most) = (least.min(spread.cost), most.max(spread.cost));
        }
        for spread in self.spread_scores.iter_mut().filter(|spread| spread.fits) {
            let share = MAX_NODE_SCORE as f64 * (most + least - spread.cost) / most;
            spread.score = TOPOLOGY_SPREAD_WEIGHT * if most > 0.0 { share as i32 } else { MAX_NODE_SCORE as i32 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// kube-scheduler's `numFeasibleNodesToFind` looks for (50 - nodes/125) percent of the nodes, but at least 5% and
    /// at least 100 nodes. Below 100 nodes, it searches all of them.
    #[test]
    fn the_number_of_feasible_nodes_to_find_matches_kube_scheduler() {
        for (nodes, want) in [(0, 0), (99, 99), (100, 100), (200, 100), (500, 230), (1000, 420), (6000, 300)] {
            assert_eq!(feasible_nodes_to_find(nodes), want, "{nodes}");
        }
    }
}
