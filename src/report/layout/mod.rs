//! Lays out text for a terminal: width, colour, wrapped paragraphs and quoted command lines.

pub(crate) mod command;
pub(super) mod figures;
pub(crate) mod look;
pub(super) mod page;
pub(super) mod parts;
pub(crate) mod safe;
