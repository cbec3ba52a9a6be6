//! Typed integer IDs, and vectors that can be indexed only by the matching ID type.

use std::marker::PhantomData;
use std::ops::{Index, IndexMut};

use super::vec_growth::push_grow_fast;

/// A typed index into a vector. IDs are dense: they are assigned consecutively from 0.
pub trait Id: Copy {
    /// Creates the ID that refers to position `index`.
    fn from_index(index: usize) -> Self;
    /// Returns the vector position that this ID refers to.
    fn index(self) -> usize;
}

/// Declares `u32` newtypes that implement `Id`, so that a node ID cannot be passed where a pod ID is expected.
macro_rules! ids {
    ($($(#[$doc:meta])* $vis:vis $name:ident),+ $(,)?) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        $vis struct $name(pub u32);

        impl $crate::base::Id for $name {
            #[inline]
            fn from_index(index: usize) -> Self {
                debug_assert!(index < u32::MAX as usize, "an id is too large to fit in 32 bits");
                $name(index as u32)
            }
            #[inline]
            fn index(self) -> usize {
                self.0 as usize
            }
        }
    )+};
}
pub(crate) use ids;

/// A vector that can be indexed only by the ID type `I`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdVec<I, T> {
    items: Vec<T>,
    id: PhantomData<fn(I)>,
}

impl<I: Id, T> IdVec<I, T> {
    /// Creates an empty vector.
    pub const fn new() -> Self {
        IdVec { items: Vec::new(), id: PhantomData }
    }
    /// Appends an item and returns its ID.
    pub fn push(&mut self, item: T) -> I {
        let id = I::from_index(self.items.len());
        push_grow_fast(&mut self.items, item);
        id
    }
    /// Returns the number of items.
    pub fn len(&self) -> usize {
        self.items.len()
    }
    /// Returns whether the vector has no items.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }
    /// Returns the item with this ID, or `None` if the ID is out of range.
    pub fn get(&self, id: I) -> Option<&T> {
        self.items.get(id.index())
    }
    /// Returns two items mutably, or `None` if the IDs are equal or out of range.
    pub(crate) fn pair_mut(&mut self, one: I, other: I) -> Option<[&mut T; 2]> {
        self.items.get_disjoint_mut([one.index(), other.index()]).ok()
    }
    /// Iterates over all IDs in ascending order.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = I> + ExactSizeIterator + use<I, T> {
        (0..self.items.len()).map(I::from_index)
    }
    /// Iterates over all items in ID order.
    pub fn iter(&self) -> std::slice::Iter<'_, T> {
        self.items.iter()
    }
    /// Iterates mutably over all items in ID order.
    pub fn iter_mut(&mut self) -> std::slice::IterMut<'_, T> {
        self.items.iter_mut()
    }
    /// Iterates over all (ID, item) pairs in ID order.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = (I, &T)> {
        self.items.iter().enumerate().map(|(index, item)| (I::from_index(index), item))
    }
}

impl<I: Id, T: Clone> IdVec<I, T> {
    /// Returns the item at `id` mutably, first extending the vector with clones of `unknown` if it is too short.
    #[inline]
    pub fn entry(&mut self, id: I, unknown: T) -> &mut T {
        while self.items.len() <= id.index() {
            self.push(unknown.clone());
        }
        &mut self[id]
    }
}

impl<I: Id, T> Default for IdVec<I, T> {
    fn default() -> Self {
        IdVec::new()
    }
}
impl<I: Id, T> Index<I> for IdVec<I, T> {
    type Output = T;
    #[inline]
    fn index(&self, id: I) -> &T {
        &self.items[id.index()]
    }
}
impl<I: Id, T> IndexMut<I> for IdVec<I, T> {
    #[inline]
    fn index_mut(&mut self, id: I) -> &mut T {
        &mut self.items[id.index()]
    }
}
impl<I: Id, T> FromIterator<T> for IdVec<I, T> {
    fn from_iter<S: IntoIterator<Item = T>>(items: S) -> Self {
        IdVec { items: items.into_iter().collect(), id: PhantomData }
    }
}
