//! Exact tests for paired samples, such as two upgrade plans simulated with the same seeds.

use super::{Tails, binomial};

/// Largest sample size for which the Wilcoxon signed-rank distribution is exact. It costs `n^3 / 3` additions.
pub const EXACT_UP_TO: usize = 500;

/// Runs McNemar's exact test for paired pass/fail outcomes. Only pairs whose outcomes differ count.
///
/// `only_first` pairs failed only under the first plan, and `only_second` only under the second. The p-value `low` is
/// small if the first plan fails significantly less often, and `high` if it fails significantly more often. Q. McNemar,
/// Psychometrika 12, 1947, using the binomial distribution.
pub fn mcnemar(only_first: u64, only_second: u64) -> Tails {
    let pairs = only_first + only_second;
    if pairs == 0 {
        return Tails::CERTAIN;
    }
    Tails { low: binomial::at_most(only_first, pairs, 0.5), high: binomial::at_least(only_first, pairs, 0.5) }
}

/// Runs the exact sign test of whether positive and negative differences are equally likely, ignoring zeros.
pub fn sign(differences: &[i64]) -> Tails {
    let positive = differences.iter().filter(|difference| **difference > 0).count();
    let negative = differences.iter().filter(|difference| **difference < 0).count();
    mcnemar(positive as u64, negative as u64)
}

/// Runs the Wilcoxon signed-rank test, with mid-ranks, of whether the differences are symmetric about 0. Zero
/// differences are ignored.
///
/// The test is exact, including ties, for up to [`EXACT_UP_TO`] differences. Larger samples use the normal
/// approximation with tie and continuity corrections, which is accurate to three digits. The p-value `high` is small if
/// positive differences dominate. F. Wilcoxon, Biometrics Bulletin 1, 1945.
pub fn signed_rank(differences: &[i64]) -> Tails {
    let (ranks, positive) = signed_ranks(differences);
    if ranks.is_empty() {
        return Tails::CERTAIN;
    }
    if ranks.len() > EXACT_UP_TO {
        return signed_rank_normal_tails(&ranks, positive);
    }
    let max_sum: usize = ranks.iter().sum();
    // Holds the probability of each rank sum. Counting the sign assignments as integers instead would overflow.
    let mut sum_probabilities = vec![0.0; max_sum + 1];
    sum_probabilities[0] = 1.0;
    let mut reached = 0;
    for rank in ranks {
        reached += rank;
        for sum in (0..=reached).rev() {
            let with = if sum >= rank { sum_probabilities[sum - rank] } else { 0.0 };
            sum_probabilities[sum] = 0.5 * (sum_probabilities[sum] + with);
        }
    }
    Tails::from_unnormalized_pmf(positive, &sum_probabilities)
}

/// Returns the doubled mid-ranks of the absolute non-zero differences, and the sum of those ranks over the positive
/// differences.
fn signed_ranks(differences: &[i64]) -> (Vec<usize>, usize) {
    let mut sizes: Vec<(u64, bool)> =
        differences.iter().filter(|one| **one != 0).map(|one| (one.unsigned_abs(), *one > 0)).collect();
    sizes.sort_unstable();
    let (mut ranks, mut positive) = (Vec::with_capacity(sizes.len()), 0);
    for tied in sizes.chunk_by(|one, other| one.0 == other.0) {
        let doubled = 2 * ranks.len() + tied.len() + 1;
        positive += doubled * tied.iter().filter(|(_, is_positive)| *is_positive).count();
        ranks.extend(tied.iter().map(|_| doubled));
    }
    (ranks, positive)
}

fn signed_rank_normal_tails(ranks: &[usize], positive_rank_sum: usize) -> Tails {
    let middle = ranks.iter().sum::<usize>() as f64 / 2.0;
    let squares: f64 = ranks.iter().map(|rank| (rank * rank) as f64).sum();
    let deviation = libm::sqrt(squares) / 2.0;
    // The CDF of the normal approximation. Without ties, sums of doubled ranks are 2 apart, so the continuity
    // correction (half a step) is 1.
    let normal_cdf = |bound: f64| 0.5 * libm::erfc((middle - bound) / deviation / std::f64::consts::SQRT_2);
    Tails {
        low: normal_cdf(positive_rank_sum as f64 + 1.0).min(1.0),
        high: (1.0 - normal_cdf(positive_rank_sum as f64 - 1.0)).max(0.0),
    }
}

/// Returns the inclusive bounds of a confidence interval for the median difference.
///
/// The bounds are order statistics chosen with the binomial distribution, so the interval has at least the requested
/// confidence for any distribution, even an asymmetric one or one with ties. Returns `None` if there are too few
/// differences for that confidence.
pub fn median_interval(differences: &[i64], confidence: f64) -> Option<(i64, i64)> {
    let mut ascending = differences.to_vec();
    ascending.sort_unstable();
    let count = ascending.len() as u64;
    let risk = (1.0 - confidence) / 2.0;
    // Find the most values that can be trimmed from each end of the sample. Trimming k values excludes the true median
    // only if at most k values are below it, which has a binomial probability.
    let trimmed = (0..count / 2 + 1).take_while(|trimmed| binomial::at_most(*trimmed, count, 0.5) <= risk).last()?;
    let last = ascending.len().checked_sub(1)?;
    let trimmed = trimmed as usize;
    (2 * trimmed <= last).then(|| (ascending[trimmed], ascending[last - trimmed]))
}

/// Returns the Pearson correlation (-1 to 1) of two paired samples, or `None` if either is constant or their lengths
/// differ.
///
/// With equal variances and correlation `rho`, a comparison on shared seeds needs `1 - rho` times as many runs as one
/// on independent seeds.
pub fn correlation(first: &[f64], second: &[f64]) -> Option<f64> {
    let count = first.len() as f64;
    if first.len() != second.len() || first.len() < 2 {
        return None;
    }
    let mean = |values: &[f64]| values.iter().sum::<f64>() / count;
    let (one, other) = (mean(first), mean(second));
    let products = |a: &[f64], x: f64, b: &[f64], y: f64| a.iter().zip(b).map(|(i, j)| (i - x) * (j - y)).sum::<f64>();
    let scale = libm::sqrt(products(first, one, first, one)) * libm::sqrt(products(second, other, second, other));
    (scale > 0.0).then(|| (products(first, one, second, other) / scale).clamp(-1.0, 1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mcnemar_is_the_binomial_test_of_the_pairs_that_differ() {
        // With 1 versus 9 discordant pairs, the one-sided p-value is 11 / 1024.
        let tails = mcnemar(1, 9);
        assert!((tails.low - 11.0 / 1024.0).abs() < 1e-14);
        assert!((tails.two_sided() - 22.0 / 1024.0).abs() < 1e-14);
        assert_eq!(mcnemar(0, 0), Tails::CERTAIN);
        assert!((sign(&[5, 0, 3, -1, 9]).high - 5.0 / 16.0).abs() < 1e-14);
    }

    #[test]
    fn signed_rank_test_matches_enumeration_of_all_signs() {
        for sizes in [vec![1, 2, 3, 4, 5, 6, 7, 8], vec![3, 3, 1, 7, 7, 7, 0, 2], vec![5; 6], vec![0, 4]] {
            for signs in 0_u32..1 << sizes.len() {
                let signed = |signs: u32| -> Vec<i64> {
                    sizes.iter().enumerate().map(|(i, size)| if signs >> i & 1 == 1 { *size } else { -size }).collect()
                };
                let observed = signed_ranks(&signed(signs)).1;
                let sums: Vec<usize> = (0..1 << sizes.len()).map(|signs| signed_ranks(&signed(signs)).1).collect();
                let share = |holds: &dyn Fn(usize) -> bool| {
                    sums.iter().filter(|sum| holds(**sum)).count() as f64 / sums.len() as f64
                };
                let tails = signed_rank(&signed(signs));
                assert!((tails.low - share(&|sum| sum <= observed)).abs() < 1e-12);
                assert!((tails.high - share(&|sum| sum >= observed)).abs() < 1e-12);
            }
        }
    }

    #[test]
    fn signed_rank_critical_values_match_wilcoxons_table() {
        // At the two-sided 5% level, the signed-rank test rejects a rank sum of 8 but not 9 for 10 differences, and of
        // 52 but not 53 for 20 differences.
        let with_rank_sum = |n: i64, mut negative: i64| {
            let mut differences: Vec<i64> = (1..=n).collect();
            for difference in differences.iter_mut().rev() {
                if *difference <= negative {
                    negative -= *difference;
                    *difference = -*difference;
                }
            }
            signed_rank(&differences).two_sided()
        };
        assert!(with_rank_sum(10, 8) <= 0.05 && with_rank_sum(10, 9) > 0.05);
        assert!(with_rank_sum(20, 52) <= 0.05 && with_rank_sum(20, 53) > 0.05);
    }

    #[test]
    fn the_normal_approximation_agrees_with_the_exact_distribution() {
        for shift in [-40, -10, 0, 25] {
            let differences: Vec<i64> = (0..300).map(|i| (i * 7919 % 601) - 300 + shift).collect();
            let (ranks, positive) = signed_ranks(&differences);
            let (exact, near) = (signed_rank(&differences), signed_rank_normal_tails(&ranks, positive));
            assert!((exact.low - near.low).abs() < 1e-3 && (exact.high - near.high).abs() < 1e-3, "{exact:?} {near:?}");
        }
    }

    #[test]
    fn the_median_confidence_interval_matches_the_published_table() {
        // The median's 95% confidence interval spans the 2nd to 9th of 10 values, and the 6th to 15th of 20. Five
        // values are too few for an interval.
        let ten: Vec<i64> = (1..=10).collect();
        assert_eq!(median_interval(&ten, 0.95), Some((2, 9)));
        let twenty: Vec<i64> = (1..=20).rev().collect();
        assert_eq!(median_interval(&twenty, 0.95), Some((6, 15)));
        assert_eq!(median_interval(&ten[..5], 0.95), None);
        assert_eq!(median_interval(&[], 0.5), None);
    }

    #[test]
    fn correlation_matches_known_values() {
        let near = |ours: Option<f64>, expected: f64| ours.is_some_and(|rho| (rho - expected).abs() < 1e-12);
        assert!(near(correlation(&[1.0, 2.0, 3.0], &[2.0, 4.0, 6.0]), 1.0));
        assert!(near(correlation(&[1.0, 2.0, 3.0], &[3.0, 2.0, 1.0]), -1.0));
        assert!(near(correlation(&[1.0, 2.0, 3.0, 4.0], &[2.0, 1.0, 4.0, 3.0]), 0.6));
        assert_eq!(correlation(&[1.0, 1.0], &[3.0, 2.0]), None);
    }
}
