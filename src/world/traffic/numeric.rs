//! Small numeric routines that several parts of the traffic model share.

/// Replaces each run of adjacent entries that have the same key by one entry with the sum of their values.
pub(super) fn sum_adjacent_duplicates<K: PartialEq>(entries: &mut Vec<(K, f64)>) {
    entries.dedup_by(|later, first| {
        let is_duplicate = later.0 == first.0;
        if is_duplicate {
            first.1 += later.1;
        }
        is_duplicate
    });
}

/// Finds by bisection the first number in `low..high` that is not too low. Returns `high` if all are.
pub(super) fn bisect(mut low: u64, mut high: u64, is_too_low: impl Fn(u64) -> bool) -> u64 {
    while low < high {
        let middle = low + (high - low) / 2;
        if is_too_low(middle) { low = middle + 1 } else { high = middle }
    }
    low
}

/// Samples the number of failures before the first success, capped at `max_failures`. `uniform` samples from (0, 1].
pub(super) fn failures_before_success(
    success_probability: f64,
    max_failures: u64,
    uniform: impl FnOnce() -> f64,
) -> u64 {
    if success_probability >= 1.0 {
        return 0;
    }
    if success_probability <= 0.0 {
        return max_failures;
    }
    ((libm::log(uniform()) / libm::log1p(-success_probability)) as u64).min(max_failures)
}
