//! Variants of `collect` that compile faster, for code outside the event loop.
//!
//! `collect` into a `Vec` inlines the iterator's closures through eight layers of specialisation, and LLVM optimises
//! them again in each layer. Into a `BTreeMap` or `BTreeSet`, it also compiles a sort for each iterator type.

use std::collections::{BTreeMap, BTreeSet};

/// Collects an iterator with a plain loop. The results equal those of `collect`.
pub(crate) trait Collect: Iterator + Sized {
    #[inline(never)]
    fn collect_vec(self) -> Vec<Self::Item> {
        let mut items = Vec::with_capacity(self.size_hint().0);
        for item in self {
            items.push(item);
        }
        items
    }

    #[inline(never)]
    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        for item in self {
            set.insert(item);
        }
        set
    }

    /// Collects pairs into a map, in which the last value of a key wins.
    #[inline(never)]
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<I: Iterator> Collect for I {}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn loop_collect_matches_the_standard_collect(keys in proptest::collection::vec(0..8_u8, 0..60)) {
            let pairs = || keys.iter().copied().zip(0_u32..);
            proptest::prop_assert_eq!(pairs().collect_vec(), Vec::from_iter(pairs()));
            proptest::prop_assert_eq!(keys.iter().collect_set(), BTreeSet::from_iter(&keys));
            proptest::prop_assert_eq!(pairs().collect_map(), BTreeMap::from_iter(pairs()));
        }
    }
}
