//! The manual's pages about the library. `rollproof guide` prints these and all others.
//!
//! Links between pages are relative file paths, so they work in `docs/` but not in the API reference.

// Only rustdoc reads the pages, so editing one does not rebuild the library. Their Rust examples are doctests.
#![cfg_attr(not(doc), allow(missing_docs))]

#[cfg(any(not(doctest), feature = "proptest"))]
#[cfg_attr(any(doc, doctest), doc = include_str!("../docs/library.md"))]
pub mod library {}

#[cfg_attr(any(doc, doctest), doc = include_str!("../docs/reference/invariant-reference.md"))]
pub mod invariant_reference {}

#[cfg_attr(any(doc, doctest), doc = include_str!("../docs/reference/library-reference.md"))]
pub mod library_reference {}

#[cfg_attr(any(doc, doctest), doc = include_str!("../docs/architecture.md"))]
pub mod architecture {}
