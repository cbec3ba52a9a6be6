//! A client's pool of keep-alive connections, in either of its two models.

use std::mem::take;
use std::sync::Arc;

use super::busy_connections::BusyConnectionCountDistribution;
use super::connections::{
    Checkout, ConnectionHealth, ConnectionPoolLosses, OpenConnectionGroup, OpenConnections,
    SampledAndExpectedRequestCount,
};
use super::fixed_pool::FixedPool;
use super::mru_pool::MruPool;
use crate::engine::draws::Draw;
use crate::world::ids::PodId;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::connect_outcomes::ConnectOutcomes;

#[derive(Clone, Debug)]
pub(crate) enum ConnectionPool {
    Fixed(FixedPool),
    Mru(MruPool),
}

impl ConnectionPool {
    pub(crate) fn fixed(size: u64) -> Self {
        Self::Fixed(FixedPool { size, open: OpenConnections::default() })
    }

    /// Makes this a pool of fixed size with room for `count` more connections.
    pub(crate) fn make_room(&mut self, count: u64) {
        let open = take(self.open_mut());
        *self = Self::Fixed(FixedPool { size: open.count() + count, open });
    }

    /// Makes this an unbounded pool with the same connections.
    pub(crate) fn make_unbounded(&mut self, busy: Arc<BusyConnectionCountDistribution>) {
        let open = take(self.open_mut());
        *self = Self::Mru(MruPool { busy, open });
    }

    pub(crate) fn open(&self) -> &OpenConnections {
        match self {
            Self::Fixed(pool) => &pool.open,
            Self::Mru(pool) => &pool.open,
        }
    }

    pub(crate) fn open_mut(&mut self) -> &mut OpenConnections {
        match self {
            Self::Fixed(pool) => &mut pool.open,
            Self::Mru(pool) => &mut pool.open,
        }
    }

    /// The fraction of requests that find no open connection.
    pub(crate) fn new_connection_fraction(&self) -> f64 {
        match self {
            Self::Fixed(pool) => pool.new_connection_fraction(),
            Self::Mru(pool) => 1.0 - pool.busy.fraction_on_newest(pool.open.count()),
        }
    }

    /// Returns each group of open connections with the fraction of requests that it carries.
    pub(crate) fn request_fractions(&self) -> impl Iterator<Item = (&OpenConnectionGroup, f64)> {
        let mut newer = 0;
        self.open().groups.iter().map(move |open| {
            let fraction = match self {
                Self::Fixed(pool) => pool.fraction_on(open.count),
                Self::Mru(pool) => pool.fraction_on(newer, open.count),
            };
            newer += open.count;
            (open, fraction)
        })
    }

    /// Returns the connections to the pod's current process as `(count, fraction of requests per connection)`.
    pub(crate) fn connection_shares_to(&self, pod: PodId) -> impl Iterator<Item = (u64, f64)> {
        let parts = self.request_fractions().filter(move |(open, _)| open.path.pod == pod && !open.is_half_open);
        parts.map(|(open, part)| (open.count, part / open.count as f64))
    }

    /// Whether every request finds a healthy connection that stays open, so that requests cannot change the pool.
    pub(crate) fn is_full_and_healthy(&self, backends: &Backends) -> bool {
        let is_full = match self {
            Self::Fixed(pool) => pool.empty_slots() == 0,
            Self::Mru(pool) => pool.busy.new_connection_fraction(pool.open.count()) <= 0.0,
        };
        is_full && self.open().groups.iter().all(|open| open.health(backends) == ConnectionHealth::Live)
    }

    /// Opens all of the pool's missing connections at once, to model connections that existed before the run.
    pub(crate) fn open_initial_connections(
        &mut self,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        draw: &mut Draw,
    ) {
        match self {
            Self::Fixed(pool) => pool.fill(connect_odds, backends, draw),
            Self::Mru(pool) => pool.fill(connect_odds, backends, draw),
        }
    }

    /// Sends the requests of one interval.
    pub(crate) fn send_requests(
        &mut self,
        requests: SampledAndExpectedRequestCount,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        draw: &mut Draw,
    ) -> ConnectionPoolLosses {
        match self {
            Self::Fixed(pool) => pool.send_requests(requests, connect_odds, backends, idempotent, draw),
            Self::Mru(pool) => pool.send_requests(requests, connect_odds, backends, idempotent, draw),
        }
    }

    /// Finds a connection for one request. `others_hold_connections` says whether other requests of the client hold
    /// connections.
    pub(crate) fn check_out(
        &mut self,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        others_hold_connections: bool,
        draw: &mut Draw,
    ) -> Checkout {
        match self {
            Self::Fixed(pool) => pool.check_out(connect_odds, backends, idempotent, draw),
            Self::Mru(pool) => pool.check_out(connect_odds, backends, idempotent, others_hold_connections, draw),
        }
    }
}
