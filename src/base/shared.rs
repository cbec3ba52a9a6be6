//! What copies of a run have in common until one of them changes it. A proof copies a run for each fault, and most copies
//! end before a machine comes or goes.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// A value that is copied when it is first changed, not when it is cloned.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shared<T>(Arc<T>);

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Shared<T> {
        Shared(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;
    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}
