//! A downtime in many runs, and the conditions that its larger values need.

use super::Case;
use crate::base::{Collect, DynSort, Span, VecMap};
use crate::scenario::stress::Stress;
use crate::sim::result::trigger::Trigger;

/// The conditions of a search that act on one workload's own pods.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(in crate::prove) struct Exposure {
    pub(in crate::prove) conditions: Stress,
    /// How long its pods take to start in a run that slows them.
    pub(in crate::prove) start_up: Option<Span>,
}

/// The downtimes of the runs that had some harm, by their conditions.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Series {
    values: VecMap<Stress, Vec<Span>>,
    pub(super) worst: Span,
    /// The mildest run with the worst value.
    pub(super) worst_case: Case,
}

impl Series {
    pub(super) fn of(case: Case, downtime: Span) -> Series {
        Series { values: VecMap::from([(case.stress, vec![downtime])]), worst: downtime, worst_case: case }
    }

    pub(super) fn add(&mut self, case: Case, downtime: Span) {
        self.raise(case, downtime);
        self.values.entry(case.stress).or_default().push(downtime);
    }

    pub(super) fn merge(&mut self, other: Series) {
        self.raise(other.worst_case, other.worst);
        for (stress, values) in other.values {
            self.values.entry(stress).or_default().extend(values);
        }
    }

    fn raise(&mut self, case: Case, downtime: Span) {
        if downtime > self.worst || downtime == self.worst && case < self.worst_case {
            self.worst = downtime;
            self.worst_case = case;
        }
    }

    /// The median of the `runs` runs without any condition, of which those that are not stored had no downtime.
    pub(super) fn median(&self, runs: usize) -> Span {
        let mut values = self.values.get(&Stress::NONE).cloned().unwrap_or_default();
        values.dyn_sort();
        let zeros = runs - values.len();
        let at = |rank: usize| rank.checked_sub(zeros).and_then(|index| values.get(index)).copied().unwrap_or_default();
        (at(runs.saturating_sub(1) / 2) + at(runs / 2)) / 2
    }

    /// The value from which a run counts as close to the worst: half of that, unless the usual run has as much.
    pub(super) fn near_worst(&self, usual: Span) -> Span {
        if usual * 2 < self.worst { self.worst / 2 } else { (usual.min(self.worst) + self.worst) / 2 }
    }

    /// What it takes to reach `target`. `runs` is the number of runs without a forced condition. `None` if no run does.
    pub(super) fn trigger(&self, target: Span, runs: u64, exposure: Exposure) -> Option<Trigger> {
        let mut forced = Vec::new();
        let mut hits = Vec::new();
        for (stress, values) in &self.values {
            let mut reaching = values.iter().copied().filter(|value| *value >= target);
            if stress.is_forced() {
                forced.extend(reaching.next().map(|_| *stress));
            } else {
                hits.extend(reaching);
            }
        }
        if let Some(least) = hits.iter().copied().min() {
            return Some(Trigger::Chance { hits: hits.len() as u64, runs, least });
        }
        let own = forced.iter().map(|stress| stress.and(exposure.conditions)).collect_vec();
        // The conditions of other workloads can be the reason too, because they change how long drains take.
        let conditions = fewest(own).or_else(|| fewest(forced))?;
        Some(Trigger::Forced { conditions, start_up: exposure.start_up })
    }
}

/// The smallest set of conditions that is not empty. It includes the order of the nodes only if all of them do.
fn fewest(mut sets: Vec<Stress>) -> Option<Stress> {
    sets.retain(|set| !set.is_none());
    let reverse_order = sets.iter().all(|set| set.reverse_order);
    let sets = sets.into_iter().map(|set| Stress { reverse_order, ..set });
    sets.filter(|set| !set.is_none()).min_by_key(|set| (set.names().len(), *set))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACKED: Stress = Stress { packed: true, ..Stress::NONE };
    const SLOW: Stress = Stress { slow_start: true, ..Stress::NONE };
    const BOTH: Stress = Stress { packed: true, ..SLOW };

    fn series(runs: &[(Stress, u64)]) -> Series {
        let mut series = Series::default();
        for (seed, (stress, seconds)) in (1..).zip(runs) {
            series.add(Case { stress: *stress, seed }, Span::secs(*seconds));
        }
        series
    }

    fn reason(runs: &[(Stress, u64)], conditions: Stress) -> String {
        let series = series(runs);
        let exposure = Exposure { conditions, start_up: conditions.slow_start.then_some(Span::secs(60)) };
        series.trigger(series.near_worst(Span::ZERO), 20, exposure).map(Trigger::phrase).unwrap_or_default()
    }

    #[test]
    fn runs_without_downtime_count_towards_the_median() {
        let series = series(&[(Stress::NONE, 9), (Stress::NONE, 1), (SLOW, 70), (Stress::NONE, 5)]);
        assert_eq!([3, 4, 5, 7].map(|runs| series.median(runs)), [5, 3, 1, 0].map(Span::secs));
    }

    #[test]
    fn the_reason_for_the_worst_is_the_fewest_conditions_that_reach_half_of_it() {
        assert_eq!(reason(&[(PACKED, 7), (BOTH, 70)], BOTH), "if replicas share a node and take 60 s to start");
        assert_eq!(reason(&[(PACKED, 40), (BOTH, 70)], BOTH), "if replicas share a node");
        assert_eq!(reason(&[(Stress::NONE, 7), (BOTH, 70)], SLOW), "if pods take 60 s to start");
        assert_eq!(reason(&[(Stress::NONE, 40), (Stress::SHUFFLED, 50), (BOTH, 70)], BOTH), "in 2 of 20 runs");
    }
}
