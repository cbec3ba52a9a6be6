//! A choice among optional values that Rust 1.100.1 compiles correctly.

/// The first candidate that is `Some`. Use it instead of `a.or(b)` if a further fallback follows.
///
/// The optimiser turns `a.or(b).unwrap_or(c)` into one load from the address of `a`, `b` or `c`, and LLVM 23.1.5 can
/// then use the value of `c` for `b`. Only builds that read `.cargo/config.toml` have the option that prevents it. A
/// call that is not inlined keeps the addresses apart.
#[inline(never)]
pub(crate) fn first_some<T, const N: usize>(candidates: [Option<T>; N]) -> Option<T> {
    candidates.into_iter().flatten().next()
}

#[cfg(test)]
mod tests {
    use super::first_some;

    #[test]
    fn the_earliest_present_candidate_wins() {
        assert_eq!(first_some([Some(1), Some(2)]), Some(1));
        assert_eq!(first_some([None, Some(2), Some(3)]), Some(2));
        assert_eq!(first_some::<u8, 2>([None, None]), None);
    }
}
