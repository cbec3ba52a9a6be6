//! Variants of `collect` that compile faster, for code outside the event loop.
//!
//! `collect` into a `Vec` inlines the iterator's closures through eight layers of specialisation, and LLVM optimises
//! them again in each layer.

use super::{VecMap, VecSet};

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

    /// Collects into any collection, such as a `BTreeMap`, for which `collect` would compile a sort.
    #[inline(never)]
    fn collect_plain<C: Default + Extend<Self::Item>>(self) -> C {
        let mut collection = C::default();
        collection.extend(self);
        collection
    }

    #[inline(never)]
    fn collect_set(self) -> VecSet<Self::Item>
    where
        Self::Item: Ord,
    {
        self.collect()
    }

    /// Collects pairs into a map, in which the last value of a key wins.
    #[inline(never)]
    fn collect_map<K: Ord, V>(self) -> VecMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        self.collect()
    }
}

impl<I: Iterator> Collect for I {}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    proptest::proptest! {
        #[test]
        fn loop_collect_matches_the_standard_collect(keys in proptest::collection::vec(0..8_u8, 0..60)) {
            let pairs = || keys.iter().copied().zip(0_u32..);
            proptest::prop_assert_eq!(pairs().collect_vec(), Vec::from_iter(pairs()));
            proptest::prop_assert!(keys.iter().collect_set().into_iter().eq(BTreeSet::from_iter(&keys)));
            proptest::prop_assert!(pairs().collect_map().into_iter().eq(BTreeMap::from_iter(pairs())));
        }
    }
}
