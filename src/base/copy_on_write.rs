//! Copy-on-write state shared between clones of a simulation. `rollproof prove` clones the simulation for each injected
//! fault, and most clones finish before any node is added or removed.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// A copy-on-write value: clones share the data until one of them mutates it.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyOnWrite<T>(Arc<T>);

impl<T> From<T> for CopyOnWrite<T> {
    fn from(value: T) -> CopyOnWrite<T> {
        CopyOnWrite(Arc::new(value))
    }
}

impl<T> Deref for CopyOnWrite<T> {
    type Target = T;
    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnWrite<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}
