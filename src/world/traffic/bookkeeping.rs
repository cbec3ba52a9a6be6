//! Compares the traffic model's totals and shortcuts with a recount, at the end of a run with debug assertions.

use super::Traffic;
use super::groups::ClientGroup;
use super::requests::mode::RequestMode;

impl Traffic {
    /// Call this before [`Traffic::finish`], which also counts unfinished requests of past intervals as in flight.
    pub(crate) fn audit(&self) {
        for (id, group) in self.groups.entries() {
            debug_assert_eq!(
                self.ledgers[id].in_flight,
                count_pending(group),
                "a request in flight is simulated individually, waits for a retry or is an open stream"
            );
            debug_assert!(!self.idle_groups.contains(id) || group.is_healthy(), "an idle group cannot lose a request");
            group.outcome_totals.audit(&group.clients);
            group.endpoint_sets.iter().for_each(|endpoints| endpoints.audit());
        }
    }
}

fn count_pending(group: &ClientGroup) -> u64 {
    match group.mode {
        RequestMode::Aggregated => group.retries.iter().map(|batch| batch.count).sum(),
        RequestMode::PerRequest => group.single_requests.count() as u64,
        RequestMode::Streams => group.open_connection_count(),
    }
}
