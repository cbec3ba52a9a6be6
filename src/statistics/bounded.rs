//! Confidence intervals for the mean of independent values in `[0, 1]`, such as loss probabilities averaged over seeds.
//!
//! Both intervals are valid for any distribution on `[0, 1]` and any sample size fixed in advance; neither is a normal
//! approximation. Values outside `[0, 1]` are clamped.

use super::Interval;

/// Accumulates the count, sum and sum of squares of a sample, to compute its mean and confidence intervals.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Mean {
    count: u64,
    sum: f64,
    sum_of_squares: f64,
}

impl Mean {
    /// Adds a value, clamped to `[0, 1]`. Push in seed order, because floating-point sums depend on the order.
    pub fn push(&mut self, value: f64) {
        let value = value.clamp(0.0, 1.0);
        self.count += 1;
        self.sum += value;
        self.sum_of_squares += value * value;
    }

    /// Returns the sample size.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the sample mean, or 0 if the sample is empty.
    pub fn mean(&self) -> f64 {
        if self.count == 0 { 0.0 } else { self.sum / self.count as f64 }
    }

    /// Returns the unbiased sample variance (divided by `n - 1`), or 0 for fewer than two values.
    pub fn variance(&self) -> f64 {
        match self.count {
            0 | 1 => 0.0,
            n => ((self.sum_of_squares - self.sum * self.mean()) / (n - 1) as f64).max(0.0),
        }
    }

    /// Returns Hoeffding's confidence interval for the true mean. Its width depends only on the sample size and the
    /// confidence.
    ///
    /// The half-width is `sqrt(ln(2 / risk) / 2n)`, where `risk = 1 - confidence`. W. Hoeffding, Journal of the
    /// American Statistical Association 58, 1963. Returns `[0, 1]` for an empty sample.
    pub fn hoeffding(&self, confidence: f64) -> Interval {
        let half = libm::sqrt(libm::log(2.0 / (1.0 - confidence)) / (2.0 * self.count as f64));
        self.interval_with_half_width(half)
    }

    /// Returns the empirical Bernstein confidence interval for the true mean. It is much narrower than Hoeffding's when
    /// the sample variance `V` is small.
    ///
    /// The half-width is `sqrt(2 V ln(4 / risk) / n) + 7 ln(4 / risk) / 3(n - 1)`, where `risk = 1 - confidence`. A.
    /// Maurer and M. Pontil, "Empirical Bernstein bounds and sample variance penalization", COLT 2009, theorem 4
    /// applied to both sides. Returns `[0, 1]` for fewer than two values.
    pub fn empirical_bernstein(&self, confidence: f64) -> Interval {
        if self.count < 2 {
            return Interval { low: 0.0, high: 1.0 };
        }
        let (n, risk) = (self.count as f64, libm::log(4.0 / (1.0 - confidence)));
        self.interval_with_half_width(libm::sqrt(2.0 * self.variance() * risk / n) + 7.0 * risk / (3.0 * (n - 1.0)))
    }

    fn interval_with_half_width(&self, half_width: f64) -> Interval {
        Interval { low: self.mean() - half_width, high: self.mean() + half_width }.clamp_to_unit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Name;
    use crate::engine::Draws;

    fn mean_of(values: impl IntoIterator<Item = f64>) -> Mean {
        let mut mean = Mean::default();
        values.into_iter().for_each(|value| mean.push(value));
        mean
    }

    #[test]
    fn hoeffding_needs_738_samples_for_a_5_percent_half_width_at_95_percent_confidence() {
        // Hoeffding's half-width is at most 0.05 for n >= ln(40) / (2 x 0.0025) = 737.8, as in the UPPAAL manual.
        let half_width = |n: usize| mean_of(vec![0.5; n]).hoeffding(0.95).width() / 2.0;
        assert!(half_width(738) <= 0.05 && half_width(737) > 0.05);
    }

    #[test]
    fn variance_matches_a_worked_example() {
        let mean = mean_of([0.0, 0.5, 1.0]);
        assert_eq!((mean.mean(), mean.variance(), mean.count()), (0.5, 0.25, 3));
        let bound = mean.empirical_bernstein(0.95);
        assert_eq!((bound.low, bound.high), (0.0, 1.0), "three values are too few to narrow the interval");
    }

    #[test]
    fn empirical_bernstein_is_much_tighter_than_hoeffding_at_low_variance() {
        let rare = mean_of((0..10_000).map(|i| if i % 1_000 == 0 { 0.1 } else { 0.0 }));
        assert!(rare.empirical_bernstein(0.99).high < 0.0019, "{:?}", rare.empirical_bernstein(0.99));
        assert!(rare.hoeffding(0.99).high > 0.016);
    }

    #[test]
    fn mean_intervals_achieve_their_nominal_coverage() {
        // Take 500 samples of 200 squared uniform values, whose true mean is 1/3. Hoeffding's and Bernstein's 90%
        // intervals are conservative, so they should rarely miss it.
        let draws = Draws::new(3, 1);
        let misses = (0..500).filter(|sample| {
            let values = (0..200).map(|i| draws.at(0, Name(*sample), i).unit()).map(|unit| unit * unit);
            let mean = mean_of(values);
            !mean.hoeffding(0.9).contains(1.0 / 3.0) || !mean.empirical_bernstein(0.9).contains(1.0 / 3.0)
        });
        assert!(misses.count() <= 50);
    }

    #[test]
    fn an_empty_sample_gives_the_widest_mean_interval() {
        assert_eq!(Mean::default().hoeffding(0.9), Interval { low: 0.0, high: 1.0 });
        assert_eq!(mean_of([0.4]).empirical_bernstein(0.9), Interval { low: 0.0, high: 1.0 });
    }
}
