//! What a command prints: results, messages and progress.

mod eta;
pub(super) mod progress;
pub(super) mod result;
pub(super) mod stages;
pub(super) mod terminal;
