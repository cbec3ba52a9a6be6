//! The scheduler's counts of a workload's pods, by node and by zone.

use crate::base::Id;
use crate::base::id_set::{IDS_PER_BITSET_WORD, word_index_and_bit_mask};
use crate::world::ids::{NodeId, ZoneId};

/// The most common values of a workload's pod counts on one node, as (all pods, non-terminating pods). Each node stores
/// a 2-bit index into this array. Index 3 means that the node has other counts.
const COMMON_PER_NODE_POD_COUNTS: [(u32, u32); 3] = [(0, 0), (1, 1), (1, 0)];

#[derive(Clone, Debug, Default)]
pub(super) struct WorkloadPodCounts {
    /// Each node's 2-bit index into [`COMMON_PER_NODE_POD_COUNTS`], as [low bits, high bits] per 64 nodes. Bitmasks are
    /// fast because scheduling a pod reads hundreds of nodes, most with at most one pod of the workload.
    common_count_indices: Vec<[u64; 2]>,
    /// The pod counts of the nodes that `COMMON_PER_NODE_POD_COUNTS` cannot represent, sorted by node.
    overflow_list: Vec<(NodeId, (u32, u32))>,
    /// Number of non-terminating pods in each zone.
    count_by_zone: Vec<u32>,
    /// The highest number of the workload's pods that any node has had.
    max_pods_per_node: u32,
}

impl WorkloadPodCounts {
    #[inline]
    pub(super) fn total_and_non_terminating_on(&self, node: NodeId) -> (u32, u32) {
        let (word, bit) = word_index_and_bit_mask(node);
        let [low, high] = self.common_count_indices.get(word).copied().unwrap_or_default();
        let mark = usize::from(low & bit != 0) + 2 * usize::from(high & bit != 0);
        COMMON_PER_NODE_POD_COUNTS.get(mark).copied().unwrap_or_else(|| self.pod_counts_from_overflow_list(node))
    }
    /// Groups the nodes in `node_mask` by their number of non-terminating pods, and calls `visit` with each group.
    #[inline]
    pub(super) fn group_nodes_by_pod_count(&self, block_index: usize, node_mask: u64, mut visit: impl FnMut(u64, u32)) {
        let [low, high] = self.common_count_indices.get(block_index).copied().unwrap_or_default();
        if node_mask & !low != 0 {
            visit(node_mask & !low, 0);
        }
        if node_mask & low & !high != 0 {
            visit(node_mask & low & !high, 1);
        }
        if node_mask & low & high != 0 {
            let first =
                self.overflow_list.partition_point(|(node, _)| node.index() < block_index * IDS_PER_BITSET_WORD);
            let several = &self.overflow_list[first..first + (low & high).count_ones() as usize];
            for alike in several.chunk_by(|(_, (_, one)), (_, (_, other))| one == other) {
                let part = node_mask & alike.iter().map(|(node, _)| word_index_and_bit_mask(*node).1).sum::<u64>();
                if part != 0 {
                    visit(part, alike[0].1.1);
                }
            }
        }
    }
    #[inline(never)]
    fn pod_counts_from_overflow_list(&self, node: NodeId) -> (u32, u32) {
        self.search_overflow_list(node).map_or((0, 0), |place| self.overflow_list[place].1)
    }
    pub(super) fn count_in_zone(&self, zone: ZoneId) -> u32 {
        self.count_by_zone.get(zone.index()).copied().unwrap_or(0)
    }
    /// The number of possible values of a node's pod count: from zero to the highest count so far.
    pub(super) fn distinct_pod_count_values(&self) -> usize {
        self.max_pods_per_node as usize + 1
    }

    /// Counts a pod that was added to a node. `non_terminating` is false if it is terminating.
    pub(super) fn add_pod(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, 1, i32::from(non_terminating));
    }
    /// Stops counting a pod that was removed from a node. `non_terminating` is false if it was terminating.
    pub(super) fn remove_pod(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, -1, -i32::from(non_terminating));
    }
    /// Records that a pod on a node is now terminating or, if `non_terminating`, no longer is.
    pub(super) fn set_pod_non_terminating(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, 0, if non_terminating { 1 } else { -1 });
    }

    /// Adjusts a node's pod count by `total_delta` and its non-terminating count by `non_terminating_delta`.
    fn adjust_pod_counts(&mut self, node: NodeId, zone: ZoneId, total_delta: i32, non_terminating_delta: i32) {
        let before = self.total_and_non_terminating_on(node);
        let here = (before.0.saturating_add_signed(total_delta), before.1.saturating_add_signed(non_terminating_delta));
        let mark = COMMON_PER_NODE_POD_COUNTS.iter().position(|few| *few == here);
        if mark.is_none() || !COMMON_PER_NODE_POD_COUNTS.contains(&before) {
            match (self.search_overflow_list(node), mark) {
                (Ok(place), Some(_)) => drop(self.overflow_list.remove(place)),
                (Ok(place), None) => self.overflow_list[place].1 = here,
                (Err(place), _) => self.overflow_list.insert(place, (node, here)),
            }
        }
        let (word, bit) = word_index_and_bit_mask(node);
        let stored_index = mark.unwrap_or(COMMON_PER_NODE_POD_COUNTS.len());
        for (digit, bits) in get_or_grow(&mut self.common_count_indices, word).iter_mut().enumerate() {
            *bits = if stored_index >> digit & 1 == 1 { *bits | bit } else { *bits & !bit };
        }
        let in_zone = get_or_grow(&mut self.count_by_zone, zone.index());
        *in_zone = in_zone.saturating_add_signed(non_terminating_delta);
        self.max_pods_per_node = self.max_pods_per_node.max(here.0);
    }

    fn search_overflow_list(&self, node: NodeId) -> Result<usize, usize> {
        self.overflow_list.binary_search_by_key(&node, |(node, _)| *node)
    }
}

/// Returns the item at `index`, growing the vector if needed. It grows by an eighth instead of doubling, because
/// every workload has such vectors.
fn get_or_grow<T: Clone + Default>(items: &mut Vec<T>, index: usize) -> &mut T {
    if items.len() <= index {
        let length = index + 1 + index / 8;
        items.reserve_exact(length - items.len());
        items.resize(length, T::default());
    }
    &mut items[index]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminating_pods_count_on_their_node_but_not_in_their_zone() {
        let mut spots = WorkloadPodCounts::default();
        let (here, there) = (NodeId(70), NodeId(3));
        spots.add_pod(here, ZoneId(1), true);
        spots.add_pod(here, ZoneId(1), true);
        spots.add_pod(there, ZoneId(0), false);
        spots.set_pod_non_terminating(here, ZoneId(1), false);
        let per_node = [here, there, NodeId(999)].map(|node| spots.total_and_non_terminating_on(node));
        assert_eq!(per_node, [(2, 1), (1, 0), (0, 0)]);
        assert_eq!([1, 0, 7].map(|zone| spots.count_in_zone(ZoneId(zone))), [1, 0, 0]);
        spots.remove_pod(here, ZoneId(1), false);
        spots.remove_pod(here, ZoneId(1), true);
        spots.remove_pod(there, ZoneId(0), false);
        assert!(spots.count_in_zone(ZoneId(1)) == 0 && spots.total_and_non_terminating_on(here) == (0, 0));
        assert_eq!(spots.distinct_pod_count_values(), 3);
    }
}
