//! Philox2x64, a stateless counter-based random number generator: each output block is a function of a key and a
//! counter.
//!
//! Salmon, Moraes, Dror, Shaw, "Parallel random numbers: as easy as 1, 2, 3", SC '11. According to the paper, six
//! rounds are the minimum at this width to pass the BigCrush test suite. For a fixed key, different counters never
//! produce the same block.

/// The minimum number of rounds that passes the statistical tests in the Philox paper.
const PHILOX_ROUND_COUNT: u32 = 6;
/// The multiplier that the Philox paper specifies for two 64-bit words.
const PHILOX_MULTIPLIER: u64 = 0xd2b7_4407_b1ce_6e93;
/// The increment between round keys: the fractional part of the golden ratio, in 64 bits.
const PHILOX_ROUND_KEY_INCREMENT: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns the 128-bit pseudo-random block for `counter` under `key`.
#[inline]
pub(super) fn philox_random_block(key: u64, counter: [u64; 2]) -> [u64; 2] {
    apply_philox_rounds::<PHILOX_ROUND_COUNT>(key, counter)
}

#[inline]
fn apply_philox_rounds<const N: u32>(mut key: u64, [mut left, mut right]: [u64; 2]) -> [u64; 2] {
    for _ in 0..N {
        let product = u128::from(left) * u128::from(PHILOX_MULTIPLIER);
        left = (product >> 64) as u64 ^ key ^ right;
        right = product as u64;
        key = key.wrapping_add(PHILOX_ROUND_KEY_INCREMENT);
    }
    [left, right]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_philox_rounds_match_the_published_test_vectors() {
        // Known-answer vectors from Random123, tests/kat_vectors, lines "philox2x64 10".
        assert_eq!(apply_philox_rounds::<10>(0, [0, 0]), [0xca00_a045_9843_d731, 0x66c2_4222_c9a8_45b5]);
        assert_eq!(
            apply_philox_rounds::<10>(u64::MAX, [u64::MAX, u64::MAX]),
            [0x65b0_21d6_0cd8_310f, 0x4d02_f322_2f86_df20]
        );
        let pi = [0x243f_6a88_85a3_08d3, 0x1319_8a2e_0370_7344];
        assert_eq!(
            apply_philox_rounds::<10>(0xa409_3822_299f_31d0, pi),
            [0x0a5e_742c_2997_341c, 0xb0f8_83d3_8000_de5d]
        );
    }
}
