//! Keyed random sampling: each value depends only on (seed, purpose, name, ordinal, count).
//!
//! ChaCha8 expands the seed into one 128-bit key for each purpose (a category of random decision). Philox2x64 maps that
//! key, the entity's name and the decision's ordinal to a 128-bit block. A decision's first value is the first word of
//! its block; further values come from a SplitMix64 stream seeded with the second word.

use std::convert::Infallible;
use std::sync::Arc;

use rand::{Rng, RngExt, SeedableRng, TryRng};
use rand_chacha::ChaCha8Rng;

use super::philox;
use crate::base::{Name, Ratio, Span, name::mix};

/// Domain separator that keeps these keys distinct from any other use of ChaCha8 with the same seed.
const RNG_DOMAIN_SEPARATOR: &[u8; 24] = b"rollproof draws, keys v1";
/// The SplitMix64 increment: the fractional part of the golden ratio, in 64 bits.
const SPLITMIX64_INCREMENT: u64 = 0x9e37_79b9_7f4a_7c15;
/// Size of a Philox key in 32-bit words, the unit of ChaCha's stream position.
const CHACHA_WORDS_PER_PHILOX_KEY: u128 = 4;

/// The source of all random values for one seed. It holds only keys and no generator state, so results do not depend on
/// the order of calls.
///
/// Clones share the keys.
#[derive(Clone, Debug)]
pub struct Draws {
    seed: u64,
    keys: Arc<[PhiloxKey]>,
}

type PhiloxKey = [u64; 2];

/// A short stream of random values for a single decision, determined by the seed and the decision's key.
///
/// It implements [`rand::Rng`], so a custom strategy or fault can use the samplers of `rand` and `rand_distr`. Their
/// results may change with those crates' versions, whereas the methods below never change.
///
/// ```
/// use rand::seq::SliceRandom;
/// use rollproof::extend::Draw;
///
/// fn drain_order(draw: &mut Draw) -> Vec<u32> {
///     let mut nodes: Vec<u32> = (0..20).collect();
///     nodes.shuffle(draw);
///     nodes
/// }
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Draw {
    /// The Philox key, until the first value is needed. Many random streams, as for a fixed delay, are never read.
    key: Option<u64>,
    /// Before the first value is drawn, the input counter of the Philox generator. Afterwards, its 128 random output
    /// bits.
    counter_or_output: [u64; 2],
    values_drawn: u64,
}

impl Draws {
    /// Creates the random source for `seed` and precomputes a key for each of `purposes` categories of random decision,
    /// numbered from 0.
    ///
    /// The values do not depend on `purposes`. A higher purpose number still works, but is slower.
    pub fn new(seed: u64, purposes: usize) -> Draws {
        let mut stream = key_generator_for_seed(seed);
        Draws { seed, keys: (0..purposes).map(|_| next_philox_key(&mut stream)).collect() }
    }

    /// Returns the random stream for one decision: the `ordinal`-th one in the category `purpose` for the entity
    /// `name`.
    #[inline]
    pub fn at(&self, purpose: u16, name: Name, ordinal: u64) -> Draw {
        let key = match self.keys.get(usize::from(purpose)) {
            Some(&key) => key,
            None => self.derive_uncached_key(purpose),
        };
        Draw { key: Some(key[0]), counter_or_output: [name.0, ordinal ^ key[1]], values_drawn: 0 }
    }

    #[cold]
    fn derive_uncached_key(&self, purpose_index: u16) -> PhiloxKey {
        let mut stream = key_generator_for_seed(self.seed);
        stream.set_word_pos(u128::from(purpose_index) * CHACHA_WORDS_PER_PHILOX_KEY);
        next_philox_key(&mut stream)
    }
}

fn key_generator_for_seed(seed: u64) -> ChaCha8Rng {
    let mut input = [0; 32];
    input[..8].copy_from_slice(&seed.to_le_bytes());
    input[8..].copy_from_slice(RNG_DOMAIN_SEPARATOR);
    ChaCha8Rng::from_seed(input)
}

fn next_philox_key(stream: &mut ChaCha8Rng) -> PhiloxKey {
    [stream.next_u64(), stream.next_u64()]
}

impl Draw {
    /// Returns the next 64 random bits.
    #[inline(always)]
    pub fn bits(&mut self) -> u64 {
        let count = self.values_drawn;
        self.values_drawn += 1;
        if self.key.is_some() {
            self.prime_without_inlining();
        }
        match count {
            0 => self.counter_or_output[0],
            _ => mix(self.counter_or_output[1].wrapping_add(count.wrapping_mul(SPLITMIX64_INCREMENT))),
        }
    }

    #[inline(never)]
    fn prime_without_inlining(&mut self) {
        self.prime();
    }

    /// Computes the stream's Philox block now, which changes no value. Inlined into a loop over streams, this lets the
    /// processor compute several blocks at once.
    #[inline(always)]
    pub(crate) fn prime(&mut self) {
        if let Some(key) = self.key.take() {
            self.counter_or_output = philox::philox_random_block(key, self.counter_or_output);
        }
    }

    /// Returns a uniformly distributed integer in `0..n`, or 0 if `n` is 0.
    ///
    /// Uses the unbiased multiply-and-reject method (Lemire, ACM TOMACS 29(1), 2019).
    #[inline(always)]
    pub fn below(&mut self, n: u64) -> u64 {
        let mut product = u128::from(self.bits()) * u128::from(n);
        if (product as u64) < n {
            (*self, product) = self.redraw_if_biased(product, n);
        }
        (product >> 64) as u64
    }

    /// Takes the stream by value, so that the callers of [`Draw::below`] can keep it in registers.
    #[cold]
    #[inline(never)]
    fn redraw_if_biased(mut self, mut product: u128, n: u64) -> (Draw, u128) {
        let too_low = n.wrapping_neg() % n;
        while (product as u64) < too_low {
            product = u128::from(self.bits()) * u128::from(n);
        }
        (self, product)
    }

    /// Returns a uniformly distributed float in `[0, 1)` with 53 random bits.
    #[inline]
    pub fn unit(&mut self) -> f64 {
        self.random()
    }

    /// Returns a uniformly distributed float in the open interval `(0, 1)` with 52 random bits.
    #[inline]
    pub fn open_unit(&mut self) -> f64 {
        self.sample(rand::distr::Open01)
    }

    /// Returns a uniformly distributed duration in `[0, limit)` with nanosecond resolution, or zero if `limit` is zero.
    #[inline(always)]
    pub fn span_below(&mut self, limit: Span) -> Span {
        Span::nanos(self.below(limit.as_nanos()))
    }

    /// Returns `true` with the given probability.
    #[inline]
    pub fn chance(&mut self, probability: Ratio) -> bool {
        self.below(u64::from(Ratio::ONE.ppm())) < u64::from(probability.ppm())
    }

    /// Samples the exponential distribution with mean 1 by inverse transform. The result is between 1e-16 and 37.
    pub fn exponential(&mut self) -> f64 {
        -libm::log(self.open_unit())
    }

    /// Samples the standard normal distribution by inverse transform of one uniform value, giving -8.3 to 8.3.
    pub fn normal(&mut self) -> f64 {
        super::normal::quantile(self.open_unit())
    }
}

impl TryRng for Draw {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.bits() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.bits())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        rand::rand_core::utils::fill_bytes_via_next_word(bytes, || self.try_next_u64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every simulation result would change if a new version of `rand` converted bits to floats differently.
    #[test]
    fn random_floats_come_from_the_high_bits_of_one_u64() {
        let mut draw = Draws::new(7, 1).at(0, Name(1), 2);
        let mut same = draw;
        for _ in 0..1000 {
            assert_eq!(draw.unit(), (same.bits() >> 11) as f64 / (1_u64 << 53) as f64);
            assert_eq!(draw.open_unit(), ((same.bits() >> 12) as f64 + 0.5) / (1_u64 << 52) as f64);
        }
    }

    #[test]
    fn the_rng_trait_yields_the_same_stream_as_the_bits_method() {
        let mut draw = Draws::new(7, 1).at(0, Name(1), 2);
        let mut rng = draw;
        assert_eq!(rng.next_u64(), draw.bits());
        assert_eq!(u64::from(rng.next_u32()), draw.bits() >> 32);
        let mut bytes = [0; 11];
        rng.fill_bytes(&mut bytes);
        assert_eq!(bytes, [draw.bits().to_le_bytes(), draw.bits().to_le_bytes()].concat()[..11]);
    }

    #[test]
    fn random_values_match_pinned_values() {
        let mut draw = Draws::new(7, 8).at(3, Name::new("web").part(2), 5);
        let values: [u64; 4] = std::array::from_fn(|_| draw.bits());
        assert_eq!(
            values,
            [
                2_361_208_242_746_460_647,
                3_169_522_408_912_778_248,
                15_244_916_051_002_201_527,
                5_289_175_018_659_103_571
            ]
        );
        assert_eq!(Draws::new(0, 1).at(0, Name(0), 0).bits(), 3_560_321_399_694_633_488);
        assert_eq!(Draws::new(u64::MAX, 1).at(0, Name(u64::MAX), u64::MAX).bits(), 1_946_881_442_042_479_879);
    }

    #[test]
    fn a_derived_rng_key_does_not_depend_on_key_count_or_request_order() {
        let (few, many) = (Draws::new(9, 3), Draws::new(9, 200));
        for purpose in [2, 199, 0, 77, 3] {
            let [mut one, mut other] = [&few, &many].map(|draws| draws.at(purpose, Name(1), 2));
            assert_eq!(one.bits(), other.bits(), "purpose {purpose}");
        }
    }

    #[test]
    fn bounded_integers_are_unbiased_and_in_range() {
        // Without rejection, a bound of three quarters of 2^64 would make every third value twice as likely.
        let bound = 3 << 62;
        let draws = Draws::new(1, 1);
        let mut thirds = [0_u32; 3];
        for i in 0..30_000 {
            let value = draws.at(0, Name(0), i).below(bound);
            thirds[(value % 3) as usize] += 1;
        }
        // Each of the three counts is binomial(30000, 1/3), so a tolerance of 490 is 6 standard deviations.
        assert!(thirds.iter().all(|third| third.abs_diff(10_000) < 490), "{thirds:?}");
        let mut draw = draws.at(0, Name(0), 0);
        assert_eq!([draw.below(0), draw.below(1)], [0, 0]);
        assert!((0..1000).all(|_| draw.below(7) < 7));
        assert_eq!(draw.span_below(Span::ZERO), Span::ZERO);
    }

    #[test]
    fn probability_zero_never_occurs_and_probability_one_always_does() {
        let mut draw = Draws::new(1, 1).at(0, Name(0), 0);
        assert!((0..1000).all(|_| !draw.chance(Ratio::ZERO) && draw.chance(Ratio::ONE)));
        let hits = (0..10_000).filter(|_| draw.chance(Ratio::from_ppm(250_000))).count();
        assert!(hits.abs_diff(2_500) < 260, "{hits}");
    }

    #[test]
    fn random_floats_stay_within_their_bounds() {
        let mut highest = Draw { key: None, counter_or_output: [u64::MAX, 0], values_drawn: 0 };
        let mut lowest = Draw { key: None, counter_or_output: [0, 0], values_drawn: 0 };
        let (mut highest_open, mut lowest_open) = (highest, lowest);
        assert!(highest.unit() < 1.0 && lowest.unit() == 0.0);
        assert!(highest_open.open_unit() < 1.0 && lowest_open.open_unit() > 0.0);
        let normals =
            [u64::MAX, 0].map(|word| Draw { key: None, counter_or_output: [word, 0], values_drawn: 0 }.normal());
        assert!(normals[0] > 8.0 && normals[0] < 8.3 && normals[1] > -8.3 && normals[1] < -8.0, "{normals:?}");
        let waits =
            [u64::MAX, 0].map(|word| Draw { key: None, counter_or_output: [word, 0], values_drawn: 0 }.exponential());
        assert!(waits[0] > 0.0 && waits[1] < 37.0, "{waits:?}");
    }

    #[test]
    fn normal_and_exponential_samples_have_the_expected_moments() {
        const NUM_RANDOM_SAMPLES: u64 = 100_000;
        let draws = Draws::new(5, 2);
        let moments = |f: &dyn Fn(u64) -> f64| {
            let mean_of =
                |power: usize| (0..NUM_RANDOM_SAMPLES).map(|i| [f(i); 4][..power].iter().product::<f64>()).sum::<f64>();
            [1, 2, 3, 4].map(|power| mean_of(power) / NUM_RANDOM_SAMPLES as f64)
        };
        let normal = moments(&|i| draws.at(0, Name(1), i).normal());
        let exponential = moments(&|i| draws.at(1, Name(1), i).exponential());
        // Each tolerance is five standard errors of the k-th sample moment: 5 sqrt(E x^2k - (E x^k)^2) / sqrt(100,000).
        for (value, expected, error) in [
            (normal[0], 0.0, 0.016),
            (normal[1], 1.0, 0.023),
            (normal[2], 0.0, 0.062),
            (normal[3], 3.0, 0.16),
            (exponential[0], 1.0, 0.016),
            (exponential[1], 2.0, 0.071),
            (exponential[2], 6.0, 0.42),
        ] {
            assert!((value - expected).abs() < error, "{value} for {expected}");
        }
    }
}

/// Statistical tests that neighbouring RNG keys give independent values, the likeliest weakness of a keyed RNG.
#[cfg(test)]
mod independence {
    use super::*;

    /// Returns the chi-square statistic of `bucket_counts` against a uniform distribution, as a z-score.
    fn chi_square_z_score(bucket_counts: &[u64]) -> f64 {
        let expected = bucket_counts.iter().sum::<u64>() as f64 / bucket_counts.len() as f64;
        let sum: f64 = bucket_counts.iter().map(|&n| (n as f64 - expected) * (n as f64 - expected) / expected).sum();
        let freedom = bucket_counts.len() as f64 - 1.0;
        (sum - freedom) / libm::sqrt(2.0 * freedom)
    }

    /// Asserts that `values` are statistically indistinguishable from independent, uniformly distributed 64-bit words.
    fn assert_independent_uniform(label: &str, values: &[u64]) {
        let count = values.len() as f64;
        let mut worst: Vec<(String, f64)> = Vec::new();
        for shift in (0..64).step_by(8) {
            let mut cells = [0; 256];
            values.iter().for_each(|value| cells[(value >> shift) as usize % 256] += 1);
            worst.push((format!("byte at bit {shift}"), chi_square_z_score(&cells)));
        }
        for shift in [0, 20, 60] {
            for lag in [1, 2, 16] {
                let mut pairs = [0; 256];
                for (one, other) in values.iter().zip(&values[lag..]) {
                    pairs[((one >> shift) % 16 * 16 + (other >> shift) % 16) as usize] += 1;
                }
                worst.push((format!("pairs at bit {shift}, lag {lag}"), chi_square_z_score(&pairs)));
            }
        }
        let mut lattice = [0; 512];
        values.windows(3).for_each(|w| lattice[((w[0] >> 61) * 64 + (w[1] >> 61) * 8 + (w[2] >> 61)) as usize] += 1);
        worst.push(("lattice of triples".to_owned(), chi_square_z_score(&lattice)));
        let centred = |value: u64| (value >> 11) as f64 / (1_u64 << 53) as f64 - 0.5;
        for lag in [1, 2, 3, 7, 64] {
            let sum: f64 = values.iter().zip(&values[lag..]).map(|(a, b)| centred(*a) * centred(*b)).sum();
            worst.push((format!("correlation at lag {lag}"), sum * 12.0 / libm::sqrt(count)));
        }
        let ones: u64 = values.iter().map(|value| u64::from(value.count_ones())).sum();
        worst.push(("ones".to_owned(), (ones as f64 - 32.0 * count) / libm::sqrt(16.0 * count)));
        for (test, deviations) in worst {
            // Allow 6 standard deviations, because 650 statistics are tested and chi-square has a longer right tail
            // than the normal distribution.
            assert!(deviations.abs() < 6.0, "{label}: {test} is {deviations} deviations off");
        }
    }

    /// Asserts that random values look independent while one input of the generator, such as the seed, name or ordinal,
    /// runs through `count` consecutive values.
    fn assert_rng_keys_independent(count: u64) {
        let draws = Draws::new(1, 16);
        let purposes = Draws::new(3, 1 << 16);
        let mut long = draws.at(7, Name(7), 7);
        let axes: [(&str, Vec<u64>); 6] = [
            ("ordinals", (0..count).map(|i| draws.at(2, Name(5), i).bits()).collect()),
            ("names", (0..count).map(|i| draws.at(2, Name(i), 5).bits()).collect()),
            ("lineages", (0..count).map(|i| draws.at(2, Name::new("web").part(i), 0).bits()).collect()),
            ("purposes", (0..count.min(1 << 16)).map(|i| purposes.at(i as u16, Name(5), 5).bits()).collect()),
            ("seeds", (0..count).map(|i| Draws::new(i, 1).at(0, Name(5), 5).bits()).collect()),
            ("counts", (0..count).map(|_| long.bits()).collect()),
        ];
        for (axis, values) in &axes {
            assert_independent_uniform(axis, values);
            let differences: Vec<u64> = values.windows(2).step_by(2).map(|w| w[1].wrapping_sub(w[0])).collect();
            assert_independent_uniform(&format!("differences of {axis}"), &differences);
            let flips: Vec<u64> = values.windows(2).step_by(2).map(|w| w[1] ^ w[0]).collect();
            assert_independent_uniform(&format!("flips of {axis}"), &flips);
        }
        for (one, (axis, values)) in axes.iter().enumerate() {
            for (other, others) in &axes[..one] {
                let mixed: Vec<u64> = values.iter().zip(others).flat_map(|(a, b)| [*a, *b]).collect();
                assert_independent_uniform(&format!("{axis} between {other}"), &mixed);
            }
        }
        let few: Vec<u64> = (0..count).map(|i| draws.at(i as u16 % 4, Name(i / 4 % 4), i / 16).bits()).collect();
        assert_independent_uniform("a grid of purposes, names, ordinals", &few);
        let short: Vec<u64> = (0..count / 4)
            .flat_map(|i| {
                let mut draw = draws.at(1, Name(1), i);
                [draw.bits(), draw.bits(), draw.bits(), draw.bits()]
            })
            .collect();
        assert_independent_uniform("four counts of each ordinal", &short);
    }

    #[test]
    fn neighbouring_rng_keys_give_independent_values() {
        assert_rng_keys_independent(1 << 15);
    }

    #[test]
    #[ignore = "takes ten seconds; run with --ignored"]
    fn neighbouring_rng_keys_stay_independent_over_millions_of_values() {
        assert_rng_keys_independent(1 << 22);
    }

    #[test]
    fn flipping_an_rng_key_bit_flips_each_output_bit_half_the_time() {
        const TRIALS_PER_RNG_KEY_BIT: u64 = 1024;
        type RngOutputFromIndexAndXorMask = fn(u64, u64) -> u64;
        let change: [(&str, RngOutputFromIndexAndXorMask); 4] = [
            ("ordinal", |i, flip| Draws::new(1, 1).at(0, Name(3), i ^ flip).bits()),
            ("name", |i, flip| Draws::new(1, 1).at(0, Name(i ^ flip), 3).bits()),
            ("seed", |i, flip| Draws::new(i ^ flip, 1).at(0, Name(3), 3).bits()),
            ("later value", |i, flip| {
                let mut draw = Draws::new(1, 1).at(0, Name(i ^ flip), 3);
                draw.bits();
                draw.bits()
            }),
        ];
        for (what, value) in change {
            for bit in (0..64).step_by(crate::base::effort::scaled(7, 1)) {
                let mut flipped = [0_u64; 64];
                for i in 0..TRIALS_PER_RNG_KEY_BIT {
                    let flips = value(i, 0) ^ value(i, 1 << bit);
                    flipped.iter_mut().enumerate().for_each(|(to, n)| *n += flips >> to & 1);
                }
                // Each output bit should flip in half of the 1,024 trials. The test allows a deviation of 104 (6.5
                // standard deviations), because it checks 16,384 pairs of input and output bits.
                let worst_deviation =
                    flipped.iter().map(|n| n.abs_diff(TRIALS_PER_RNG_KEY_BIT / 2)).max().unwrap_or(u64::MAX);
                assert!(
                    worst_deviation < 104,
                    "bit {bit} of the {what}: count is {worst_deviation} away from half of {TRIALS_PER_RNG_KEY_BIT}"
                );
            }
        }
    }

    #[test]
    fn distinct_rng_keys_give_distinct_random_values() {
        let mut seen = Vec::new();
        for seed in 0..8 {
            let draws = Draws::new(seed, 8);
            for purpose in 0..8 {
                for name in 0..16 {
                    for ordinal in 0..32 {
                        let mut draw = draws.at(purpose, Name(name), ordinal);
                        seen.extend([draw.bits(), draw.bits()]);
                    }
                }
            }
        }
        let count = seen.len();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), count);
        seen.iter_mut().for_each(|value| *value >>= 32);
        seen.sort_unstable();
        seen.dedup();
        // Among 65,536 random 32-bit values, 0.5 collisions are expected; more than 8 have a probability of about 1e-9.
        assert!(count - seen.len() <= 8, "{} collisions", count - seen.len());
    }
}
