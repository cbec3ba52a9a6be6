//! How much work the unit tests do.

/// Chooses the seeds or cases of a test: `usual` by default, and `thorough` if `THOROUGH` is set, as in `.ci/soak`.
pub(crate) fn scaled<T>(usual: T, thorough: T) -> T {
    if std::env::var_os("THOROUGH").is_some() { thorough } else { usual }
}
