//! Estimates the probability that an upgrade fails under random faults, as a weighted sum over the number of faults.
//!
//! Faults arrive independently at a given hourly rate, so their number is Poisson distributed. The failure rate with
//! `k` faults is measured in runs that each have `k` random faults. The upper confidence limit assumes that the upgrade
//! always fails with a number of faults that was not tested.

use serde::Serialize;

use crate::base::{Collect, Span};
use crate::statistics::sequential::{TrialCounts, confidence_sequence};

/// The fewest seeds for each number of faults when estimating a failure probability. If many runs fail, the sequential
/// test would stop after a handful, which says little about the rate.
pub(crate) const MIN_SEEDS: u64 = 1_000;

/// The probability that an upgrade has a given number of faults, and its failure rate with that many faults.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FaultCountTerm {
    /// The number of faults during one upgrade.
    pub faults: u32,
    /// The probability that exactly this many faults occur during an upgrade.
    pub chance: f64,
    /// The lower and upper limit of the probability that an upgrade with this many faults fails.
    pub fails: [f64; 2],
}

/// The probability that an upgrade fails under random faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FailureProbability {
    /// The expected number of faults per hour.
    pub faults_per_hour: f64,
    /// The duration of the fault-free upgrade, in hours.
    pub hours: f64,
    /// For each number of faults, its probability and the upgrade's failure rate with that many faults.
    pub parts: Vec<FaultCountTerm>,
    /// The probability of more faults than were tested.
    pub more: f64,
    /// The confidence interval of the probability that an upgrade fails.
    pub fails: [f64; 2],
}

/// Combines the failure rates of runs with 0 to `faults` faults into the probability that an upgrade fails.
/// `sampled_runs` has the run counts by number of faults. A Bonferroni correction makes the confidence intervals of all
/// rates hold together.
pub(crate) fn failure_probability(
    sampled_runs: &[(u32, TrialCounts)],
    faults: u32,
    faults_per_hour: f64,
    confidence: f64,
    upgrade_duration: Span,
) -> FailureProbability {
    let hours = upgrade_duration.as_secs_f64() / 3600.0;
    let mean = faults_per_hour * hours;
    let confidence_per_rate = 1.0 - (1.0 - confidence) / f64::from(faults + 1);
    let fails = |number: u32| {
        sampled_runs.iter().find(|(faults, _)| *faults == number).map_or([0.0, 1.0], |(_, counts)| {
            let interval = confidence_sequence(*counts, confidence_per_rate);
            [interval.low, interval.high]
        })
    };
    let part = |faults| FaultCountTerm { faults, chance: poisson_pmf(mean, faults), fails: fails(faults) };
    let parts = (0..=faults).map(part).collect_vec();
    let more = (1.0 - parts.iter().map(|part| part.chance).sum::<f64>()).max(0.0);
    let sum = |end: usize| parts.iter().map(|part| part.chance * part.fails[end]).sum::<f64>();
    let fails = [sum(0), (sum(1) + more).min(1.0)];
    FailureProbability { faults_per_hour, hours, parts, more, fails }
}

pub(crate) fn poisson_pmf(mean: f64, count: u32) -> f64 {
    (1..=count).fold(libm::exp(-mean), |chance, k| chance * mean / f64::from(k))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poisson_probabilities_sum_to_one_and_match_a_known_value() {
        let chances: Vec<f64> = (0..40).map(|count| poisson_pmf(2.5, count)).collect();
        assert!((chances.iter().sum::<f64>() - 1.0).abs() < 1e-12);
        assert!((chances[3] - 0.213_763).abs() < 1e-6, "{}", chances[3]);
    }

    #[test]
    fn untested_fault_counts_are_assumed_to_fail_in_the_upper_limit() {
        let found = failure_probability(&[], 1, 1.0, 0.95, Span::mins(60));
        assert_eq!((found.fails, found.hours), ([0.0, 1.0], 1.0));
        assert!((found.more - (1.0 - 2.0 * libm::exp(-1.0))).abs() < 1e-12);
    }
}
