//! Decides when a run ends, and turns it into its violations and verdict.

pub(super) mod aftermath;
pub(super) mod deadlock;
pub(super) mod downtime;
pub(super) mod evaluate;
pub(super) mod evidence;
pub(super) mod impact;
pub(super) mod invariants;
pub(super) mod preflight;
pub(super) mod revised;
pub(super) mod rollback;
pub(super) mod undecided;
