//! Sorting for code that is not hot, with one compiled copy of the algorithm.
//!
//! The standard library compiles its whole sort, about 9 kB of machine code, again for every closure.

use std::cmp::Ordering;

/// Stable sorts with the same results as `sort`, `sort_by` and `sort_by_key`, but less machine code. They allocate and
/// call the comparator through a pointer.
pub(crate) trait DynSort<T> {
    fn dyn_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn dyn_sort(&mut self)
    where
        T: Ord,
    {
        self.dyn_sort_by(T::cmp);
    }

    fn dyn_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.dyn_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> DynSort<T> for [T] {
    fn dyn_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() < 2 {
            return;
        }
        for (a, b) in swaps_to_sort(self.len(), &mut |a, b| compare(&self[a], &self[b])) {
            self.swap(a, b);
        }
    }
}

/// The swaps that sort `len` elements, which `compare` identifies by their original index.
#[inline(never)]
fn swaps_to_sort(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources: Vec<u32> = (0..len as u32).collect();
    sources.sort_by(|a, b| compare(*a as usize, *b as usize));
    let mut swaps = Vec::new();
    apply_permutation(&mut sources, &mut |a, b| swaps.push((a, b)));
    swaps
}

/// Calls `swap` so that each position gets the element whose index `sources` has there. Leaves `sources` counting from
/// 0.
#[inline(never)]
pub(super) fn apply_permutation(sources: &mut [u32], swap: &mut dyn FnMut(usize, usize)) {
    // Follow each cycle of the permutation. A finished position is marked by setting `sources[at] = at`.
    for start in 0..sources.len() {
        let mut at = start;
        loop {
            let source = std::mem::replace(&mut sources[at], at as u32) as usize;
            if source == start {
                break;
            }
            swap(at, source);
            at = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn dyn_sort_is_stable_like_the_standard_sort(keys in proptest::collection::vec(0..8_u8, 0..60)) {
            let pairs: Vec<(u8, usize)> = keys.into_iter().zip(0..).collect();
            let (mut cold, mut standard) = (pairs.clone(), pairs.clone());
            cold.dyn_sort_by_key(|(key, _)| *key);
            standard.sort_by_key(|(key, _)| *key);
            proptest::prop_assert_eq!(cold, standard);
        }
    }
}
