//! How lists grow. Twice the room each time is too little for a long one and too much for thousands of short ones.

use std::collections::VecDeque;
use std::ops::Range;

/// A list of so many items takes room for [`LEAP`] times as many, up to the end of this range. Room that is never written
/// costs no memory, but each move to a larger one leaves a hole that does.
const LONG: Range<usize> = 1 << 10..1 << 20;
const LEAP: usize = 32;
/// So many items more is what a short list takes room for.
const STEP: usize = 8;

/// Appends to a list that may grow long.
#[inline]
pub(crate) fn push_long<T>(items: &mut Vec<T>, item: T) {
    if items.len() == items.capacity() {
        items.reserve(more_than(items.len()));
    }
    items.push(item);
}

/// The same for a queue that keeps no more than `window` items.
#[inline]
pub(crate) fn push_within<T>(items: &mut VecDeque<T>, window: usize, item: T) {
    if items.len() == items.capacity() {
        items.reserve(more_than(items.len()).min(window - items.len()));
    }
    items.push_back(item);
}

/// Appends to a list of which each machine has one.
#[inline]
pub(crate) fn push_short<T>(items: &mut Vec<T>, item: T) {
    if items.len() == items.capacity() {
        items.reserve_exact(STEP);
    }
    items.push(item);
}

#[cold]
fn more_than(len: usize) -> usize {
    if LONG.contains(&len) { LONG.end.min(len * LEAP) - len } else { 2 * STEP }
}
