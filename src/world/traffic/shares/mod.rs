//! Sums over a group's clients, which are updated one client at a time.

pub(super) mod endpoint_history;
pub(super) mod outcome_totals;
pub(super) mod request_shares;
