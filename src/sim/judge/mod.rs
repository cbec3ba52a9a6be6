//! Turns a finished run into its figures, violations and verdict.

pub(super) mod disruption;
pub(super) mod downtime;
pub(super) mod evaluate;
pub(super) mod evidence;
pub(super) mod impact;
pub(super) mod invariants;
pub(super) mod periods;
pub(super) mod pool_times;
pub(super) mod preflight;
pub(super) mod revised;
pub(super) mod rollback;
