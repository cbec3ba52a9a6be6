//! Derives other scenarios from one that is loaded.

mod accepting;
pub(crate) mod focus;
mod inherit;
pub(crate) mod scale_traffic;
mod settings;
