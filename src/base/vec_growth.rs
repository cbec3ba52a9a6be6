//! Capacity growth policies for vectors. The default doubling reallocates a long vector too often and wastes memory
//! across thousands of short ones.

use std::collections::VecDeque;
use std::ops::Range;

/// A full vector whose length is in this range grows by a factor of [`FAST_VEC_GROWTH_FACTOR`], up to the end of the
/// range. Capacity that is never written uses no physical memory, but each reallocation leaves behind a freed block
/// that does.
const FAST_GROWTH_LENGTHS: Range<usize> = 1 << 10..1 << 20;
const FAST_VEC_GROWTH_FACTOR: usize = 32;
const SHORT_VEC_CAPACITY_INCREMENT: usize = 8;

#[inline]
pub(crate) fn push_grow_fast<T>(items: &mut Vec<T>, item: T) {
    if items.len() == items.capacity() {
        items.reserve(growth_step(items.len()));
    }
    items.push(item);
}

/// Appends to a queue that holds at most `max_len` items, growing its capacity in large steps up to that limit.
#[inline]
pub(crate) fn push_to_bounded_queue<T>(items: &mut VecDeque<T>, max_len: usize, item: T) {
    if items.len() == items.capacity() {
        items.reserve(growth_step(items.len()).min(max_len - items.len()));
    }
    items.push_back(item);
}

/// Appends to a short vector, growing its capacity in small steps. Intended for vectors that exist once per node.
#[inline]
pub(crate) fn push_grow_slowly<T>(items: &mut Vec<T>, item: T) {
    if items.len() == items.capacity() {
        items.reserve_exact(SHORT_VEC_CAPACITY_INCREMENT);
    }
    items.push(item);
}

#[cold]
fn growth_step(len: usize) -> usize {
    if FAST_GROWTH_LENGTHS.contains(&len) {
        FAST_GROWTH_LENGTHS.end.min(len * FAST_VEC_GROWTH_FACTOR) - len
    } else {
        2 * SHORT_VEC_CAPACITY_INCREMENT
    }
}
