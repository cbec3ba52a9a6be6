//! The ways to drive a run: to its end, to a pause for forking, or until it has recovered from a fault.

pub(super) mod complete;
pub(super) mod early_stop;
pub(super) mod fork;
pub(super) mod state;
