//! Bit-sliced scores of 64 nodes. Finding the best of any subset takes one step per bit of the score.
//!
//! Based on the bit-sliced index of O'Neil and Quass, "Improved query performance with variant indexes", SIGMOD 1997.

/// Bits per node score. The maximum score is 500: 100 for each of two resource plugins, and 100 at weight 3 for taints.
const NODE_SCORE_BITS: usize = 9;

/// The scheduler's scores of 64 nodes. Each node is identified by one bit of a `u64`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeBlockScores {
    /// Bitmask of the feasible nodes. Infeasible nodes have no score.
    feasible_nodes: u64,
    score_bit_slices: [u64; NODE_SCORE_BITS],
}

impl NodeBlockScores {
    pub(super) const fn feasible_mask(&self) -> u64 {
        self.feasible_nodes
    }

    pub(super) fn score_of(&self, node_bit: u64) -> Option<i32> {
        (self.feasible_nodes & node_bit != 0).then(|| self.best_score_and_nodes(node_bit).0)
    }

    pub(super) fn set_score(&mut self, node_bit: u64, score: Option<i32>) {
        debug_assert!(
            score.is_none_or(|score| score >> NODE_SCORE_BITS == 0),
            "the simulated scheduler computed a node score that is too large to store"
        );
        let with = |nodes: u64, inside: bool| nodes & !node_bit | (node_bit * u64::from(inside));
        self.feasible_nodes = with(self.feasible_nodes, score.is_some());
        for (place, digit) in self.score_bit_slices.iter_mut().enumerate() {
            *digit = with(*digit, score.unwrap_or(0) >> place & 1 == 1);
        }
    }

    /// The highest score among the feasible nodes in the bitmask `node_mask`, and the bitmask of those that have it.
    #[inline]
    pub(super) fn best_score_and_nodes(&self, node_mask: u64) -> (i32, u64) {
        self.score_bit_slices.iter().rev().fold((0, node_mask), |(score, node_mask), digit| {
            let with_bit_set = node_mask & digit;
            let best_nodes = std::hint::select_unpredictable(with_bit_set != 0, with_bit_set, node_mask);
            (2 * score + i32::from(with_bit_set != 0), best_nodes)
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bit_sliced_best_score_matches_a_linear_scan(
            node_scores in
                prop::collection::vec((0..64_usize, prop::option::of(prop_oneof![0..=500, 499..=500])), 1..200),
            subset: u64,
        ) {
            let (mut scores, mut expected) = (NodeBlockScores::default(), [None; 64]);
            for (node, score) in node_scores {
                scores.set_score(1 << node, score);
                expected[node] = score;
            }
            let among = || (0..64).filter(|node| subset >> node & 1 == 1);
            let best = among().filter_map(|node| expected[node]).max().unwrap_or(0);
            let ties = among().filter(|node| expected[*node] == Some(best)).map(|node| 1 << node).sum();
            prop_assert_eq!(scores.best_score_and_nodes(subset & scores.feasible_mask()), (best, ties));
        }
    }
}
