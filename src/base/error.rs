//! Formatting that the public error types share.

/// Implements `Debug` as `Display`, because a test or `main` that returns an error prints its `Debug` form.
///
/// The second argument names a field with an optional suggestion, which `Display` leaves to the caller.
macro_rules! debug_as_display {
    ($error:ty $(, $suggestion:ident)?) => {
        impl std::fmt::Debug for $error {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{self}")?;
                $(if let Some(meant) = &self.$suggestion {
                    write!(f, "; did you mean `{meant}`?")?;
                })?
                Ok(())
            }
        }
    };
}

pub(crate) use debug_as_display;
