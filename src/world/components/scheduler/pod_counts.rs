//! The scheduler's counts of a workload's pods, by node and by zone.

use crate::base::Id;
use crate::base::id_set::{IDS_PER_BITSET_WORD, bit_position};
use crate::world::ids::{NodeId, ZoneId};

/// The three most common (total, non-terminating) pod counts of a workload on a node: no pod, one non-terminating pod,
/// and one terminating pod. Each node stores a 2-bit index into this array; 3 means that it has several pods.
const COMMON_COUNTS: [(u32, u32); 3] = [(0, 0), (1, 1), (1, 0)];

#[derive(Clone, Debug, Default)]
pub(super) struct WorkloadPodCounts {
    /// The workload's pod count on each node, as a 2-bit index into [`COMMON_COUNTS`]. Each
    /// element covers 64 nodes: one word holds their low bits and the other their high bits. This lets the scheduler
    /// process 64 nodes at a time, since most have at most one of the workload's pods.
    common_count_indices: Vec<[u64; 2]>,
    /// The workload's (total, non-terminating) pod counts on each node that has more than one of its pods, sorted by
    /// node.
    overflow_list: Vec<(NodeId, (u32, u32))>,
    count_by_zone: Vec<u32>,
    /// The highest number of the workload's pods that any node has had.
    max_pods_per_node: u32,
}

impl WorkloadPodCounts {
    /// Returns the (total, non-terminating) pod counts on `node`.
    #[inline]
    pub(super) fn counts_on(&self, node: NodeId) -> (u32, u32) {
        let (word, bit) = bit_position(node);
        let [low, high] = self.common_count_indices.get(word).copied().unwrap_or_default();
        let common_index = usize::from(low & bit != 0) + 2 * usize::from(high & bit != 0);
        let common = COMMON_COUNTS.get(common_index).copied();
        common.unwrap_or_else(|| self.overflow_counts(node))
    }
    /// Groups up to 64 nodes by how many non-terminating pods of the workload they run, and calls `visit` with each
    /// group's bitmask and pod count. Bit `i` of `node_mask` selects the node with id `64 * block_index + i`.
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
            let overflow = &self.overflow_list[first..first + (low & high).count_ones() as usize];
            for same_count in overflow.chunk_by(|(_, (_, one)), (_, (_, other))| one == other) {
                let part = node_mask & same_count.iter().map(|(node, _)| bit_position(*node).1).sum::<u64>();
                if part != 0 {
                    visit(part, same_count[0].1.1);
                }
            }
        }
    }
    #[inline(never)]
    fn overflow_counts(&self, node: NodeId) -> (u32, u32) {
        self.search_overflow(node).map_or((0, 0), |index| self.overflow_list[index].1)
    }
    pub(super) fn count_in_zone(&self, zone: ZoneId) -> u32 {
        self.count_by_zone.get(zone.index()).copied().unwrap_or(0)
    }
    /// Returns one more than the most pods of this workload that any node has had, which is the size of a table indexed
    /// by a node's pod count.
    pub(super) fn pod_count_table_len(&self) -> usize {
        self.max_pods_per_node as usize + 1
    }

    pub(super) fn add_pod(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, 1, i32::from(non_terminating));
    }
    pub(super) fn remove_pod(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, -1, -i32::from(non_terminating));
    }
    /// Updates the counts when a pod on `node` starts terminating (`non_terminating` is false), or the reverse.
    pub(super) fn set_pod_non_terminating(&mut self, node: NodeId, zone: ZoneId, non_terminating: bool) {
        self.adjust_pod_counts(node, zone, 0, if non_terminating { 1 } else { -1 });
    }

    fn adjust_pod_counts(&mut self, node: NodeId, zone: ZoneId, total_delta: i32, non_terminating_delta: i32) {
        let before = self.counts_on(node);
        debug_assert!(before.0.checked_add_signed(total_delta).is_some(), "a pod leaves only the node that counts it");
        debug_assert!(
            before.1.checked_add_signed(non_terminating_delta).is_some(),
            "a pod is subtracted from its node's non-terminating pods only once"
        );
        let after =
            (before.0.saturating_add_signed(total_delta), before.1.saturating_add_signed(non_terminating_delta));
        let common_index = COMMON_COUNTS.iter().position(|common| *common == after);
        if common_index.is_none() || !COMMON_COUNTS.contains(&before) {
            match (self.search_overflow(node), common_index) {
                (Ok(index), Some(_)) => drop(self.overflow_list.remove(index)),
                (Ok(index), None) => self.overflow_list[index].1 = after,
                (Err(index), _) => self.overflow_list.insert(index, (node, after)),
            }
        }
        let (word, bit) = bit_position(node);
        let stored_index = common_index.unwrap_or(COMMON_COUNTS.len());
        for (digit, bits) in get_or_grow(&mut self.common_count_indices, word).iter_mut().enumerate() {
            *bits = if stored_index >> digit & 1 == 1 { *bits | bit } else { *bits & !bit };
        }
        let in_zone = get_or_grow(&mut self.count_by_zone, zone.index());
        debug_assert!(*in_zone >= before.1, "a zone's count includes the non-terminating pods of each of its nodes");
        *in_zone = in_zone.saturating_add_signed(non_terminating_delta);
        self.max_pods_per_node = self.max_pods_per_node.max(after.0);
    }

    fn search_overflow(&self, node: NodeId) -> Result<usize, usize> {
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
        let mut counts = WorkloadPodCounts::default();
        let (here, there) = (NodeId(70), NodeId(3));
        counts.add_pod(here, ZoneId(1), true);
        counts.add_pod(here, ZoneId(1), true);
        counts.add_pod(there, ZoneId(0), false);
        counts.set_pod_non_terminating(here, ZoneId(1), false);
        let per_node = [here, there, NodeId(999)].map(|node| counts.counts_on(node));
        assert_eq!(per_node, [(2, 1), (1, 0), (0, 0)]);
        assert_eq!([1, 0, 7].map(|zone| counts.count_in_zone(ZoneId(zone))), [1, 0, 0]);
        counts.remove_pod(here, ZoneId(1), false);
        counts.remove_pod(here, ZoneId(1), true);
        counts.remove_pod(there, ZoneId(0), false);
        assert!(counts.count_in_zone(ZoneId(1)) == 0 && counts.counts_on(here) == (0, 0));
        assert_eq!(counts.pod_count_table_len(), 3);
    }
}
