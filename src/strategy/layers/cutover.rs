//! The schedule of a cut-over to a second cluster, and the share of requests that reach each cluster meanwhile.
//!
//! DNS caches and keep-alive connections are taken to have uniformly distributed ages.

use super::rollback::{RollbackTrigger, first_request};
use crate::base::{Span, Time};
use crate::world::ids::PoolId;
use crate::world::spec::Spec;
use crate::world::spec::app::slowest;
use crate::world::spec::traffic::{ClientGroupSpec, ClientPlacement, Connections};

/// How soon clients follow a change of the weights.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Lag {
    pub(crate) propagation: Span,
    /// Zero with a load balancer.
    pub(crate) ttl: Span,
    /// How long a keep-alive connection stays with its cluster. `None` if nothing closes it.
    pub(crate) connection_age: Option<Span>,
    /// The share of clients that keep the first address for ever.
    pub(crate) stale_share: f64,
}

impl Lag {
    /// The time until all new connections follow a change.
    pub(crate) fn of_lookups(self) -> Span {
        self.propagation + self.ttl
    }

    /// The time until all connections that ever close have followed a change.
    fn of_connections(self) -> Span {
        self.of_lookups() + self.connection_age.unwrap_or_default()
    }

    /// The share of connections that have followed a change after `elapsed`, if each lasts for `age`.
    fn moved(self, elapsed: Span, age: Span) -> f64 {
        if elapsed >= self.of_lookups() + age {
            return 1.0;
        }
        let visible = elapsed.saturating_sub(self.propagation);
        if visible.is_zero() {
            return 0.0;
        }
        if age.is_zero() {
            return visible.as_secs_f64() / self.ttl.as_secs_f64();
        }
        // A connection has moved if its last reconnect, which is anywhere within `age`, found a fresh cache.
        (self.fresh_time(visible) - self.fresh_time(visible.saturating_sub(age))) / age.as_secs_f64()
    }

    /// For how many of the first `visible` seconds of a change the average cache has had the new address.
    fn fresh_time(self, visible: Span) -> f64 {
        let seconds = visible.as_secs_f64();
        let ttl = self.ttl.as_secs_f64();
        if visible >= self.ttl { seconds - ttl / 2.0 } else { seconds * seconds / (2.0 * ttl) }
    }
}

/// A change of the weights.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Shift {
    pub(crate) at: Time,
    /// The new cluster's weight from then on, from 0 to 1.
    pub(crate) weight: f64,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Cutover {
    pub(crate) start: Time,
    /// The shifts towards the new cluster, in order of time.
    pub(crate) shifts: Vec<Shift>,
    /// When all the weight returns to the old cluster.
    pub(crate) rollback_at: Option<Time>,
    /// When the old cluster is deleted or, after a rollback, the new one.
    pub(crate) retired_at: Time,
    pub(crate) lag: Lag,
}

impl Cutover {
    /// The same cut-over with a rollback, which ends when the new cluster has answered its last request. `None` if the
    /// old cluster is gone by then, or the trigger never fires.
    pub(crate) fn rolled_back(mut self, trigger: RollbackTrigger, spec: &Spec) -> Option<Cutover> {
        let at = match trigger {
            RollbackTrigger::SinceStart(delay) => self.start + delay,
            RollbackTrigger::SinceServing(delay) => self.first_served(spec)? + delay,
            RollbackTrigger::Share(share) => {
                let last = self.shifts.iter().position(|shift| shift.weight >= share.as_f64())?;
                self.shifts.truncate(last + 1);
                self.shifts[last].weight = share.as_f64();
                self.shifts[last].at + self.lag.of_lookups()
            }
        };
        // The soak only begins with the last step.
        if at >= self.retired_at && self.weight() >= 1.0 {
            return None;
        }
        self.shifts.retain(|shift| shift.at <= at);
        self.rollback_at = Some(at);
        let latencies = spec.groups.iter().filter(|group| is_shifted(group)).map(|group| latency(spec, group));
        self.retired_at = at + self.lag.of_connections() + latencies.max().unwrap_or_default();
        Some(self)
    }

    /// When the new cluster can first receive a client's request.
    pub(crate) fn first_served(&self, spec: &Spec) -> Option<Time> {
        let shift = self.shifts.first().filter(|_| self.lag.stale_share < 1.0)?;
        let groups = spec.groups.iter().filter(|group| is_shifted(group));
        groups.filter_map(|group| first_request(group, shift.at + self.lag.propagation)).min()
    }

    /// An upper bound on the duration, with any rollback, apart from the requests in flight at its end.
    pub(crate) fn longest_duration(&self) -> Span {
        self.retired_at.max(self.settled_at()).since(self.start) + self.lag.of_connections()
    }

    /// Whether some clients still use the old cluster's address after it is deleted, and for ever.
    pub(crate) fn strands_clients(&self) -> bool {
        self.lag.stale_share > 0.0 && self.rollback_at.is_none()
    }

    /// The highest weight that the new cluster gets.
    pub(crate) fn weight(&self) -> f64 {
        self.shifts.last().map_or(0.0, |shift| shift.weight)
    }

    /// From when on every new connection goes to the cluster that stays.
    pub(crate) fn settled_at(&self) -> Time {
        let changes = self.shifts.iter().map(|shift| shift.at).chain(self.rollback_at);
        changes.fold(self.start, Time::max) + self.lag.of_lookups()
    }

    /// The share of requests that go to the new cluster at `at`, for clients whose connections last for `age`.
    pub(crate) fn new_share(&self, at: Time, age: Span) -> f64 {
        let back = self.rollback_at.map(|at| Shift { at, weight: 0.0 });
        let mut weight = 0.0;
        let mut share = 0.0;
        for shift in self.shifts.iter().chain(&back).filter(|shift| shift.at <= at) {
            share += (shift.weight - weight) * self.lag.moved(at.since(shift.at), age);
            weight = shift.weight;
        }
        share.clamp(0.0, 1.0)
    }
}

/// Whether the cut-over moves these clients. Those in pods move with their cluster.
pub(crate) const fn is_shifted(group: &ClientGroupSpec) -> bool {
    !matches!(group.place, ClientPlacement::App(_))
}

/// How long the slowest request is in flight.
pub(crate) fn latency(spec: &Spec, group: &ClientGroupSpec) -> Span {
    slowest(&spec.apps[group.app].latency).min(group.timeout)
}

/// How long the group's connections stay with their cluster. `None` if they never leave it.
pub(crate) const fn connection_age(cutover: &Cutover, group: &ClientGroupSpec) -> Option<Span> {
    match group.connections {
        Connections::New => Some(Span::ZERO),
        Connections::KeptAlive { .. } | Connections::LastUsed => cutover.lag.connection_age,
        Connections::Stream { .. } => None,
    }
}

/// The retries that every request can count on.
pub(crate) const fn retries(group: &ClientGroupSpec) -> u32 {
    if group.retry_budget.is_some() { 0 } else { group.retries }
}

/// The node pools that the second cluster needs too, each with its size.
pub(crate) fn copied_pools(spec: &Spec) -> impl Iterator<Item = (PoolId, u32)> {
    let pools = spec.pools.entries().filter(|(id, _)| !spec.is_scaffolding(Some(*id)));
    pools.map(|(id, pool)| (id, pool.count))
}

/// The instances of the second cluster, without a managed control plane.
pub(crate) fn node_count(spec: &Spec) -> u64 {
    let plane = if spec.control_plane.managed { 0 } else { spec.control_plane.replicas };
    u64::from(plane) + worker_count(spec)
}

pub(crate) fn worker_count(spec: &Spec) -> u64 {
    copied_pools(spec).map(|(_, count)| u64::from(count)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_of_moved_connections_is_that_of_evenly_spread_caches_and_connections() {
        const GRID: u64 = 200;
        let (ttl, age) = (Span::secs(300), Span::secs(120));
        let lag = Lag { propagation: Span::secs(60), ttl, connection_age: Some(age), stale_share: 0.0 };
        let spread = |whole: Span| (0..GRID).map(move |index| whole * (2 * index + 1) / (2 * GRID));
        for elapsed in (0..=500).step_by(20).map(Span::secs) {
            let waits = spread(ttl).flat_map(|cache| spread(age).map(move |connection| cache + connection));
            let moved = waits.filter(|wait| lag.propagation + *wait <= elapsed).count() as f64;
            let counted = moved / (GRID * GRID) as f64;
            assert!((lag.moved(elapsed, age) - counted).abs() < 0.002, "{elapsed}: {counted}");
        }
    }
}
