//! An exact two-sample rank test, with ties, for comparing a few measured values with many simulated ones.
//!
//! Under the null hypothesis that all values come from one distribution, every subset of the pooled values of the right
//! size is equally likely to be the measured sample. The test computes the distribution of the sum of ranks over
//! all such subsets, conditional on the observed ties, so it keeps its significance level for any distribution and
//! sample size.
//!
//! The generating function of that sum is the elementary symmetric polynomial `e_n(z^s1, z^s2, ...)`. It is evaluated
//! at the roots of unity by applying Newton's identities to power sums, which one Fourier transform yields. A second
//! transform converts the result into probabilities. This takes `n^3 N` steps instead of the `n^2 N^2` of plain dynamic
//! programming. Testing two values against a thousand takes about 0.2 ms; sixteen take a few milliseconds.

use super::fourier::{Complex, fft_in_place};
use super::tails::Tails;

/// The precision limit of the Fourier transforms. Smaller p-values are reported as this value.
const MIN_P_VALUE: f64 = 1e-11;

/// Runs the Mann-Whitney-Wilcoxon test for a difference in location, using mid-ranks.
///
/// The p-value `low` is small if the values in `few` tend to be smaller than those in `many`, and `high` if they tend
/// to be larger. Both are 1 if either sample is empty. H. B. Mann and D. R. Whitney, Annals of Mathematical Statistics
/// 18, 1947.
pub(crate) fn location<T: Ord + Copy>(few: &[T], many: &[T]) -> Tails {
    if few.is_empty() || many.is_empty() {
        return Tails::CERTAIN;
    }
    let (ranks, ranks_of_few) = tie_average_ranks(few, many);
    let observed: usize = ranks_of_few.iter().sum();
    let total: usize = ranks.iter().sum();
    // Either sample's rank sum determines the other's, so compute the distribution for the smaller sample.
    let tails = match few.len() <= many.len() {
        true => subset_sum_tails(&ranks, few.len(), observed),
        false => {
            let of_rest = subset_sum_tails(&ranks, many.len(), total - observed);
            Tails { low: of_rest.high, high: of_rest.low }
        }
    };
    Tails { low: tails.low.max(MIN_P_VALUE), high: tails.high.max(MIN_P_VALUE) }
}

/// Returns the doubled mid-ranks of the pooled sample in ascending order, and those of `sample` alone. Ranks
/// start at 1.
fn tie_average_ranks<T: Ord + Copy>(sample: &[T], other_sample: &[T]) -> (Vec<usize>, Vec<usize>) {
    let mut pooled: Vec<(T, bool)> = sample.iter().map(|value| (*value, true)).collect();
    pooled.extend(other_sample.iter().map(|value| (*value, false)));
    pooled.sort_unstable();
    let (mut ranks, mut ranks_of_sample) = (Vec::with_capacity(pooled.len()), Vec::with_capacity(sample.len()));
    for tied in pooled.chunk_by(|one, other| one.0 == other.0) {
        let doubled = 2 * ranks.len() + tied.len() + 1;
        ranks.extend(tied.iter().map(|_| doubled));
        ranks_of_sample.extend(tied.iter().filter(|(_, is_few)| *is_few).map(|_| doubled));
    }
    (ranks, ranks_of_sample)
}

/// Returns the tail probabilities of `observed_sum` among the sums of all subsets of `subset_size` scores.
fn subset_sum_tails(scores: &[usize], subset_size: usize, observed_sum: usize) -> Tails {
    let mut scores = scores.to_vec();
    scores.sort_unstable();
    // Subtract the minimum score from every score and divide by their GCD, to minimize the range of possible sums.
    let min_score = scores[0];
    let step = scores.iter().fold(0, |step, score| greatest_common_divisor(step, score - min_score)).max(1);
    let observed_sum = (observed_sum - subset_size * min_score) / step;
    scores.iter_mut().for_each(|score| *score = (*score - min_score) / step);
    let lowest: usize = scores[..subset_size].iter().sum();
    let highest: usize = scores[scores.len() - subset_size..].iter().sum();
    let weights = subset_sum_distribution(&scores, subset_size, lowest, highest);
    Tails::from_unnormalized_pmf(observed_sum - lowest, &weights)
}

/// Returns the probability of each sum in `min_sum..=max_sum` for a random subset of `subset_size` rank scores.
fn subset_sum_distribution(scores: &[usize], subset_size: usize, min_sum: usize, max_sum: usize) -> Vec<f64> {
    let length = (max_sum - min_sum + 1).next_power_of_two();
    let mut powers = vec![Complex::default(); length];
    for score in scores {
        powers[score & (length - 1)].re += 1.0;
    }
    fft_in_place(&mut powers);
    let ratios = newton_coefficients(scores.len(), subset_size);
    let mut image = vec![Complex::default(); length];
    let mut power_sums_here = vec![Complex::default(); subset_size];
    let mut sums = vec![Complex::ONE; subset_size + 1];
    for frequency in 0..=length / 2 {
        // The Fourier transform already holds every power sum: the k-th one is its value at k times this frequency.
        let mut multiple = 0;
        for power in &mut power_sums_here {
            multiple = (multiple + frequency) & (length - 1);
            *power = powers[multiple];
        }
        for (size, ratios) in (1..=subset_size).zip(&ratios) {
            let (mut re, mut im) = (0.0, 0.0);
            for ((power, ratio), sum) in power_sums_here.iter().zip(ratios).zip(sums[..size].iter().rev()) {
                re += (power.re * sum.re - power.im * sum.im) * ratio;
                im += (power.re * sum.im + power.im * sum.re) * ratio;
            }
            sums[size] = Complex { re, im };
        }
        image[frequency] = sums[subset_size].conjugate();
        image[(length - frequency) & (length - 1)] = sums[subset_size];
    }
    fft_in_place(&mut image);
    (min_sum..=max_sum).map(|sum| (image[sum & (length - 1)].re / length as f64).max(0.0)).collect()
}

/// Returns the coefficients of Newton's identities for each subset size from 1 to `subset_size`, out of `score_count`
/// scores.
///
/// The identity is `e_m = 1/m sum (-1)^(k-1) e_(m-k) p_k`. Each `e_m` is divided by the number of subsets of size `m`
/// to prevent overflow.
fn newton_coefficients(score_count: usize, subset_size: usize) -> Vec<Vec<f64>> {
    let of_size = |size: usize| {
        let mut choices = -1.0 / size as f64;
        let terms = (0..size).map(|i| {
            choices *= -((size - i) as f64) / (score_count - size + 1 + i) as f64;
            choices
        });
        terms.collect()
    };
    (1..=subset_size).map(of_size).collect()
}

fn greatest_common_divisor(one: usize, other: usize) -> usize {
    if other == 0 { one } else { greatest_common_divisor(other, one % other) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::effort::scaled;

    /// Computes a rank test's two one-sided p-values by enumerating every subset of the pooled ranks.
    fn brute_force_rank_p_values(sample: &[u32], other_sample: &[u32]) -> Tails {
        let (ranks, ranks_of_sample) = tie_average_ranks(sample, other_sample);
        let count = ranks.len();
        let observed: usize = ranks_of_sample.iter().sum();
        let (mut low, mut high, mut all) = (0.0, 0.0, 0.0);
        for choice in (0_u32..1 << count).filter(|choice| choice.count_ones() as usize == sample.len()) {
            let sum: usize = (0..count).filter(|i| choice >> i & 1 == 1).map(|i| ranks[i]).sum();
            all += 1.0;
            low += f64::from(u8::from(sum <= observed));
            high += f64::from(u8::from(sum >= observed));
        }
        Tails { low: low / all, high: high / all }
    }

    /// Counts the subsets of `subset_size` scores that have each sum, by plain dynamic programming.
    fn count_subset_sums(scores: &[usize], subset_size: usize) -> Vec<f64> {
        let most: usize = scores.iter().sum();
        let mut ways = vec![vec![0.0; most + 1]; subset_size + 1];
        ways[0][0] = 1.0;
        for score in scores {
            for size in (1..=subset_size).rev() {
                for sum in (*score..=most).rev() {
                    ways[size][sum] += ways[size - 1][sum - score];
                }
            }
        }
        ways.swap_remove(subset_size)
    }

    fn assert_close(actual: Tails, expected: Tails, case_name: &str) {
        let apart = (actual.low - expected.low).abs().max((actual.high - expected.high).abs());
        assert!(apart < 1e-11, "{case_name}: {actual:?} instead of {expected:?}");
    }

    fn seeded_random_integers(count: usize, distinct_values: u64, seed: u64) -> Vec<u32> {
        let draws = crate::engine::draws::Draws::new(seed, 1);
        (0..count).map(|i| draws.at(0, crate::base::Name(seed), i as u64).below(distinct_values) as u32).collect()
    }

    #[test]
    fn the_rank_test_matches_brute_force_enumeration() {
        for salt in 0..60 {
            let (n, m) = (1 + salt as usize % 7, 1 + salt as usize / 7);
            for kinds in [2, 4, 1_000] {
                let (few, many) =
                    (seeded_random_integers(n, kinds, salt), seeded_random_integers(m, kinds, salt + 1_000));
                let what = format!("{few:?} against {many:?}");
                assert_close(location(&few, &many), brute_force_rank_p_values(&few, &many), &what);
            }
        }
    }

    #[test]
    fn the_fft_method_matches_plain_dynamic_programming() {
        let samples = [(16, 60, 9), (30, 30, 50), (3, 150, 1_000_000), (40, 45, 1_000_000), (40, 90, 5)];
        for (n, m, kinds) in samples.into_iter().take(scaled(3, 5)) {
            let (few, many) = (seeded_random_integers(n, kinds, 5), seeded_random_integers(m, kinds, 6));
            let (ranks, ranks_of_sample) = tie_average_ranks(&few, &many);
            let theirs = Tails::from_unnormalized_pmf(ranks_of_sample.iter().sum(), &count_subset_sums(&ranks, n));
            assert_close(location(&few, &many), theirs, &format!("{n} against {m}"));
        }
    }

    #[test]
    fn mann_whitney_critical_values_match_published_tables() {
        // At the two-sided 5% level, Mann-Whitney rejects U = 2 but not 3 for sample sizes 5 and 5, and U = 17 but not
        // 18 for sizes 8 and 10.
        let p_value_for_u = |n: u32, m: u32, u: u32| {
            // Build two samples with Mann-Whitney statistic `u`: the first has the larger value in all but `u` pairs.
            let few: Vec<u32> = (0..n).map(|i| 1_000 + i * 100).collect();
            let above = (0..m).map(|i| (i, u.saturating_sub(i * n).min(n)));
            let many: Vec<u32> = above.map(|(i, few_below)| 950 + few_below * 100 + i).collect();
            location(&few, &many).two_sided()
        };
        assert!(p_value_for_u(5, 5, 2) <= 0.05 && p_value_for_u(5, 5, 3) > 0.05);
        assert!(p_value_for_u(8, 10, 17) <= 0.05 && p_value_for_u(8, 10, 18) > 0.05);
        // With U = 0 and two samples of 5, the samples do not overlap, and the two-sided p-value is 2 / C(10, 5).
        assert!((p_value_for_u(5, 5, 0) - 2.0 / 252.0).abs() < 1e-12);
    }

    #[test]
    fn location_test_detects_a_shift_but_not_a_narrower_spread() {
        let many: Vec<u32> = (0..1_000).collect();
        let shifted = [900, 910, 940, 960, 990];
        assert!(location(&shifted, &many).high < 1e-4);
        let narrow = [480, 490, 500, 505, 510, 520];
        assert!(location(&narrow, &many).two_sided() > 0.5);
    }

    #[test]
    fn rank_tests_never_reject_identical_samples() {
        let tails = location(&[0; 16], &[0; 1_000]);
        assert_eq!(tails.two_sided(), 1.0);
        assert_eq!(location::<u32>(&[], &[1, 2]), Tails::CERTAIN);
    }

    #[test]
    fn rank_tests_give_accurate_tiny_p_values() {
        let many: Vec<u32> = (10..1_010).collect();
        let tails = location(&[1, 2], &many);
        // The p-value is 1 / 501,501: only one of the C(1002, 2) possible pairs of ranks is this extreme.
        assert!((tails.low * 501_501.0 - 1.0).abs() < 1e-6, "{tails:?}");
        assert!((tails.high - 1.0).abs() < 1e-12);
        let sixteen: Vec<u32> = (2_000..2_016).collect();
        assert_eq!(location(&sixteen, &many).high, MIN_P_VALUE);
    }
}
