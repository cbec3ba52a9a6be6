//! Resolves overlapping upgrade phases for display.

use super::series::Interval;
use crate::base::{Collect, DynSort};

/// Removes the overlaps from upgrade phases, and returns the remaining intervals in time order. Where two phases
/// overlap, the one that started later is kept.
pub(crate) fn visible_phases<P: Copy>(phases: &[(Interval, P)]) -> Vec<(Interval, P)> {
    let mut sorted = phases.to_vec();
    sorted.dyn_sort_by(|((a, _), _), ((b, _), _)| a.total_cmp(b));
    let mut shown = Vec::new();
    for (index, &(interval, phase)) in sorted.iter().enumerate() {
        let mut parts = vec![interval];
        for &((from, to), _) in &sorted[index + 1..] {
            let left = parts.iter().map(|&(a, b)| (a, b.min(from)));
            let right = parts.iter().map(|&(a, b)| (a.max(to), b));
            parts = left.chain(right).filter(|(a, b)| b > a).collect_vec();
        }
        shown.extend(parts.into_iter().map(|part| (part, phase)));
    }
    shown.dyn_sort_by(|((a, _), _), ((b, _), _)| a.total_cmp(b));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_phase_hides_the_earlier_one_where_they_overlap() {
        let phases = [((0.0, 10.0), "gate"), ((3.0, 7.0), "booting")];
        assert_eq!(visible_phases(&phases), [((0.0, 3.0), "gate"), ((3.0, 7.0), "booting"), ((7.0, 10.0), "gate")]);
    }
}
