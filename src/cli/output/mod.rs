//! Command output: results, messages and progress indicators.

mod eta;
pub(super) mod markdown;
pub(super) mod pager;
pub(super) mod progress;
pub(super) mod regions;
pub(super) mod result;
pub(super) mod stages;
pub(super) mod terminal;
