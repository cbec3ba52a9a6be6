//! When each pod was among a client's endpoints. Recorded only while thousands of healthy pods get equal shares of the
//! requests (see `even_shares`).

use std::collections::BTreeMap;

use crate::base::Time;
use crate::world::ids::PodId;

/// The healthy endpoints that one client chooses from evenly, with their recent history.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientEndpointHistory {
    /// Maps a pod and the time it became an endpoint to the time it was removed, or [`Time::NEVER`] if it is still
    /// present.
    periods: BTreeMap<(PodId, Time), Time>,
    pub(crate) count: usize,
}

/// The time during which a pod was an endpoint. `until` is `Time::NEVER` if it still is one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EndpointPeriod {
    from: Time,
    until: Time,
}

impl EndpointPeriod {
    pub(crate) fn contains(self, at: Time) -> bool {
        self.from <= at && at < self.until
    }
    pub(crate) fn is_ongoing(self) -> bool {
        self.until == Time::NEVER
    }
}

/// For each client, the periods during which one pod was among its endpoints.
pub(crate) struct EndpointPeriods(pub(crate) Vec<Vec<EndpointPeriod>>);

impl ClientEndpointHistory {
    pub(crate) fn from_pods(pods: impl Iterator<Item = PodId>, now: Time) -> ClientEndpointHistory {
        let periods: BTreeMap<(PodId, Time), Time> = pods.map(|pod| ((pod, now), Time::NEVER)).collect();
        ClientEndpointHistory { count: periods.len(), periods }
    }
    pub(crate) fn periods_of(&self, pod: PodId) -> impl DoubleEndedIterator<Item = EndpointPeriod> + '_ {
        let periods = self.periods.range((pod, Time::ZERO)..=(pod, Time::NEVER));
        periods.map(|(&(_, from), &until)| EndpointPeriod { from, until })
    }
    /// Returns the pod of each period that `includes_period` accepts, in pod order.
    pub(crate) fn pods_where(&self, includes_period: impl Fn(EndpointPeriod) -> bool) -> impl Iterator<Item = PodId> {
        let periods = self.periods.iter();
        periods.filter_map(move |(&(pod, from), &until)| includes_period(EndpointPeriod { from, until }).then_some(pod))
    }
    pub(crate) fn contains(&self, pod: PodId) -> bool {
        self.periods_of(pod).next_back().is_some_and(EndpointPeriod::is_ongoing)
    }
    pub(crate) fn insert(&mut self, pod: PodId, now: Time) {
        if !self.contains(pod) {
            self.periods.insert((pod, now), Time::NEVER);
            self.count += 1;
        }
    }
    pub(crate) fn remove(&mut self, pod: PodId, now: Time) {
        let last = self.periods.range_mut((pod, Time::ZERO)..=(pod, Time::NEVER)).next_back();
        if let Some((_, until)) = last.filter(|(_, until)| **until == Time::NEVER) {
            *until = now;
            self.count -= 1;
        }
    }
    /// Forgets when the pod was an endpoint before `now`. Call this when no earlier request to it is in flight.
    pub(crate) fn clear_history_of(&mut self, pod: PodId, now: Time) {
        let is_endpoint = self.contains(pod);
        let periods: Vec<Time> = self.periods_of(pod).map(|period| period.from).collect();
        for from in periods {
            self.periods.remove(&(pod, from));
        }
        if is_endpoint {
            self.periods.insert((pod, now), Time::NEVER);
        }
    }
    pub(crate) fn audit(&self) {
        debug_assert_eq!(
            self.count,
            self.pods_where(EndpointPeriod::is_ongoing).count(),
            "a client's endpoint count leaves out the removed endpoints that its history keeps"
        );
    }
    /// Forgets endpoints that were removed by `before`. Does nothing until removed endpoints outnumber current ones.
    pub(crate) fn prune_history(&mut self, before: Time) {
        if self.periods.len() > 2 * self.count {
            self.periods.retain(|_, until| *until > before);
        }
    }
}
