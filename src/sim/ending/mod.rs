//! When a run ends, and why its upgrade has not completed.

pub(super) mod aftermath;
pub(super) mod blocker;
pub(super) mod deadlock;
pub(super) mod end_state;
pub(super) mod undecided;
