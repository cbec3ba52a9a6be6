//! Summary statistics over the runs of one scenario variant that reproduces a published report.

use crate::base::Collect;

/// The numbers (figures) extracted from each simulated run of one scenario variant, in seed order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunFigures {
    /// The name of the scenario variant that was simulated.
    pub variant: &'static str,
    /// The numbers extracted from each run. A number is NaN if the event that it measures never happened.
    pub runs: Vec<Vec<f64>>,
}

impl RunFigures {
    /// Returns the finite values of the metric at index `metric_index` across all runs, in ascending order.
    pub(super) fn sorted_values(&self, metric_index: usize) -> Vec<f64> {
        let mut values = self.runs.iter().filter_map(|run| run.get(metric_index).copied()).collect_vec();
        values.retain(|value| value.is_finite());
        values.sort_by(f64::total_cmp);
        values
    }

    /// Returns the median over all runs of the metric at index `metric_index` (the lower middle value for an even
    /// count), or NaN if there are no values.
    pub(super) fn median(&self, metric_index: usize) -> f64 {
        let values = self.sorted_values(metric_index);
        let middle = values.len().saturating_sub(1) / 2;
        values.get(middle).copied().unwrap_or(f64::NAN)
    }

    /// Returns the minimum and maximum over all runs of the metric at index `metric_index`, or NaNs if there are no
    /// values.
    pub(super) fn min_and_max_over_runs(&self, metric_index: usize) -> (f64, f64) {
        let values = self.sorted_values(metric_index);
        let end = |value: Option<&f64>| value.copied().unwrap_or(f64::NAN);
        (end(values.first()), end(values.last()))
    }

    pub(super) fn sum_over_runs(&self, metric_index: usize) -> f64 {
        self.sorted_values(metric_index).iter().sum()
    }

    /// Returns whether there is at least one run, and the metric at index `metric_index` is within `low..=high` in
    /// every run.
    pub(super) fn all_within(&self, metric_index: usize, low: f64, high: f64) -> bool {
        let values = self.sorted_values(metric_index);
        values.len() == self.runs.len() && !values.is_empty() && values.iter().all(|v| (low..=high).contains(v))
    }

    pub(super) fn count_above(&self, metric_index: usize, threshold: f64) -> usize {
        self.sorted_values(metric_index).iter().filter(|value| **value > threshold).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_that_never_occurred_has_no_value_and_is_never_within_bounds() {
        let runs = vec![vec![3.0], vec![f64::NAN], vec![1.0], vec![2.0]];
        let sample = RunFigures { variant: "a", runs };
        assert_eq!(
            (sample.median(0), sample.min_and_max_over_runs(0), sample.sum_over_runs(0)),
            (2.0, (1.0, 3.0), 6.0)
        );
        assert!(!sample.all_within(0, 0.0, 9.0));
        assert_eq!(sample.count_above(0, 1.5), 2);
        assert!(RunFigures::default().median(0).is_nan() && !RunFigures::default().all_within(0, 0.0, 1.0));
    }
}
