//! An unbounded connection pool that reuses the most recently used connection and opens one only if none is idle.
//!
//! This matches Go (net/http `Transport.idleConn`, most recently used last) and Apache HttpAsyncClient (HTTPCORE-424).
//! The client notices immediately when an idle connection closes (Go: the connection's read loop). A request that is
//! waiting for a new connection takes any that becomes idle first (Go: `idleConnWait`), so black-holed connection
//! attempts lose requests only if the client has no connection left.
//!
//! When requests are counted per interval, the number of busy connections follows its steady-state distribution
//! ([`BusyConnectionCountDistribution`]), even right after connections were reset, and connections keep their order of
//! use. Each request finds an independent number, which overstates how many need a new connection. In both modes, an
//! oversized pool shrinks at the end of an interval.

use std::sync::Arc;

use super::busy_connections::BusyConnectionCountDistribution;
use super::connections::{
    Checkout, ConnectAttempts, ConnectionCheckoutResult, ConnectionHealth, ConnectionPoolLosses, OpenConnectionGroup,
    OpenConnections, PoolLoss, SampledAndExpectedRequestCount, assign_failure_causes,
};
use crate::engine::draws::Draw;
use crate::world::messages::fact::LossCause;
use crate::world::traffic::numeric::failures_before_success;
use crate::world::traffic::requests::time_at_risk::PodAndLossCause;
use crate::world::traffic::routing::backends::{Backends, ConnectResponse};
use crate::world::traffic::routing::connect_outcomes::{ConnectOutcomes, ConnectionPath};

/// Maximum number of missing connections that are opened one at a time. Any further ones are opened in bulk.
const MAX_SINGLE_OPENS: u64 = 256;
/// Many new connections are assigned to pods in up to this many rounds. With one round, each pod's connections would be
/// adjacent in the pool's order of last use.
const MAX_ASSIGNMENT_ROUNDS: u64 = 32;
/// Maximum number of entries (connections that share a route to a pod) that a connection pool keeps in order of last
/// use. Older entries with the same destination are merged.
const MAX_ORDERED_ENTRIES: usize = 256;

#[derive(Clone, Debug)]
pub(crate) struct MruPool {
    pub(super) busy: Arc<BusyConnectionCountDistribution>,
    /// Most recently used first.
    pub(super) open: OpenConnections,
}

impl MruPool {
    /// The fraction of requests on the `count` connections that come after the `newer` most recently used.
    pub(super) fn fraction_on(&self, newer: u64, count: u64) -> f64 {
        self.busy.fraction_on_newest(newer + count) - self.busy.fraction_on_newest(newer)
    }

    /// Gives an empty pool the connections that it has in the steady state.
    pub(super) fn fill(&mut self, connect_odds: &ConnectOutcomes, backends: &Backends, draw: &mut Draw) {
        if self.open.groups.is_empty() {
            let size = self.busy.sample_pool_size(draw.unit());
            self.open_as_newest(size, connect_odds, backends, draw);
        }
    }

    pub(super) fn send_requests(
        &mut self,
        requests: SampledAndExpectedRequestCount,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        draw: &mut Draw,
    ) -> ConnectionPoolLosses {
        let SampledAndExpectedRequestCount { sent, expected: mean } = requests;
        let mut losses = ConnectionPoolLosses::default();
        let mut left = sent;
        let mut newer = 0;
        for index in 0..self.open.groups.len() {
            let open = self.open.groups[index];
            let share = self.fraction_on(newer, open.count) / open.count.max(1) as f64;
            newer += open.count;
            let health = open.health(backends);
            if health == ConnectionHealth::Live {
                continue;
            }
            // The probability that at least one of `requests` requests uses a given unhealthy connection, which closes
            // it.
            let chance_of_use = |requests: f64| -libm::expm1(-requests * share);
            let count = draw.binomial(open.count, chance_of_use(sent as f64)).min(left);
            let expected = open.count as f64 * chance_of_use(mean);
            self.open.groups[index].count -= count;
            if let Some(loss) = health.loss_cause(idempotent) {
                left -= count;
                losses.lost.push(PoolLoss { cause: (Some(open.path.pod), loss), count, expected });
            }
        }
        self.open.remove_empty_groups();
        self.open_needed_connections(left, connect_odds, backends, draw, &mut losses);
        self.close_idle_connections(mean, draw);
        losses
    }

    /// Opens a connection for each of `requests` that finds no idle one.
    ///
    /// Expected losses are computed from the sampled number of attempts. That is unbiased, because whether an attempt
    /// is made does not depend on its own outcome.
    fn open_needed_connections(
        &mut self,
        requests: u64,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        draw: &mut Draw,
        outcome: &mut ConnectionPoolLosses,
    ) {
        let stays_open = connect_odds.stay_open_probability(backends);
        let mut attempts = ConnectAttempts::default();
        let mut open: u64 = self.open.count();
        let had_no_connection = open == 0;
        let mut left = self.open_connections_in_bulk(requests, stays_open, &mut open, draw, &mut attempts);
        while left > 0 && self.busy.new_connection_fraction(open) > 0.0 {
            let all_busy_chance = self.busy.new_connection_fraction(open);
            let (succeeds, fails) = (all_busy_chance * stays_open, all_busy_chance * (1.0 - stays_open));
            let until_success = failures_before_success(succeeds, left, || draw.open_unit());
            attempts.not_added_to_pool +=
                draw.binomial(until_success, if succeeds < 1.0 { fails / (1.0 - succeeds) } else { 0.0 });
            left -= until_success;
            if left > 0 {
                left -= 1;
                attempts.added_to_pool += 1;
                open += 1;
            }
        }
        attempts.expected_total = (attempts.added_to_pool + attempts.not_added_to_pool) as f64;
        let first_new_loss = outcome.lost.len();
        assign_failure_causes(&attempts, connect_odds, 1.0 - stays_open, draw, outcome);
        if !had_no_connection {
            // If the client has an open connection, a request whose new connection gets no response is not lost. It
            // waits for the open one to become idle.
            let tried = outcome.lost.split_off(first_new_loss);
            outcome.lost.extend(tried.into_iter().filter(|loss| loss.cause.1 != LossCause::BlackHole));
        }
        outcome.expected_attempts = attempts.expected_total;
        self.open_as_newest(attempts.added_to_pool, connect_odds, backends, draw);
    }
    /// Opens many connections in one step if the pool is far too small, because nearly every request then opens one.
    /// Returns how many of `requests` remain to be sent.
    fn open_connections_in_bulk(
        &mut self,
        requests: u64,
        success_probability: f64,
        open_count: &mut u64,
        draw: &mut Draw,
        attempts: &mut ConnectAttempts,
    ) -> u64 {
        let missing = self.busy.sample_pool_size(0.0).saturating_sub(*open_count + MAX_SINGLE_OPENS);
        if missing == 0 || success_probability <= 0.0 || requests == 0 {
            return requests;
        }
        let fails = draw.poisson(missing as f64 * (1.0 - success_probability) / success_probability);
        if missing + fails > requests {
            let filled = draw.binomial(requests, success_probability);
            (attempts.added_to_pool, attempts.not_added_to_pool, *open_count) =
                (filled, requests - filled, *open_count + filled);
            return 0;
        }
        (attempts.added_to_pool, attempts.not_added_to_pool, *open_count) = (missing, fails, *open_count + missing);
        requests - missing - fails
    }
    fn open_as_newest(&mut self, count: u64, connect_odds: &ConnectOutcomes, backends: &Backends, draw: &mut Draw) {
        if count == 0 {
            return;
        }
        let connect_odds = &connect_odds.per_lb_node(backends);
        // Open the connections in small portions, so that every pod appears among the most recently used ones.
        let portion = count.div_ceil(MAX_ASSIGNMENT_ROUNDS);
        let mut mixed: Vec<OpenConnectionGroup> = Vec::new();
        let mut left = count;
        while left > 0 {
            let mut opened = OpenConnections::default();
            opened.connect(portion.min(left), connect_odds, backends, draw);
            left -= portion.min(left);
            mixed.append(&mut opened.groups);
        }
        mixed.append(&mut self.open.groups);
        let rest = mixed.split_off(mixed.len().min(MAX_ORDERED_ENTRIES));
        self.open.groups = mixed;
        for OpenConnectionGroup { path, count, is_half_open } in rest {
            match self.open.groups.iter_mut().rfind(|open| (open.path, open.is_half_open) == (path, is_half_open)) {
                Some(open) => open.count += count,
                None => self.open.groups.push(OpenConnectionGroup { path, count, is_half_open }),
            }
        }
    }
    /// Closes connections that reached the idle timeout during an interval with `expected_requests` expected requests.
    pub(crate) fn close_idle_connections(&mut self, expected_requests: f64, draw: &mut Draw) {
        let mut open: u64 = self.open.count();
        if open < 2 || draw.unit() >= self.busy.idle_timeouts_to_send(expected_requests) {
            return;
        }
        let enough = self.busy.sample_pool_size(draw.unit()).max(1);
        while open > enough
            && let Some(last) = self.open.groups.last_mut()
        {
            let closed = last.count.min(open - enough);
            (last.count, open) = (last.count - closed, open - closed);
            self.open.remove_empty_groups();
        }
    }

    /// Takes a connection for one request, which holds it until the response.
    pub(super) fn check_out(
        &mut self,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        others_hold_connections: bool,
        draw: &mut Draw,
    ) -> Checkout {
        while let Some(health) = self.open.groups.first().map(|open| open.health(backends))
            && let Some(path) = self.pop_most_recent()
        {
            if health.answers_next_request() {
                return Checkout { result: ConnectionCheckoutResult::Acquired(path), loss_chance: 0.0 };
            }
            if let Some(loss) = health.loss_cause(idempotent) {
                return Checkout { result: ConnectionCheckoutResult::Failed((Some(path.pod), loss)), loss_chance: 1.0 };
            }
        }
        let waits = |(_, loss): PodAndLossCause| others_hold_connections && loss == LossCause::BlackHole;
        let loss_chance = connect_odds.failures.iter().filter(|(risk, _)| !waits(*risk)).map(|(_, share)| share).sum();
        let result = match connect_odds.sample_outcome(draw.unit()) {
            Ok(path) => ConnectionCheckoutResult::Acquired(path),
            Err(risk) if waits(risk) => ConnectionCheckoutResult::WaitsForIdle(risk),
            Err(risk) => ConnectionCheckoutResult::Failed(risk),
        };
        Checkout { result, loss_chance }
    }
    /// Returns a connection to the pool after a response. Returns `false` if the connection closes instead.
    pub(crate) fn try_return_to_pool(&mut self, path: ConnectionPath, backends: &Backends) -> bool {
        let accepts = backends.connect_response(path.via, path.pod) == ConnectResponse::Accept;
        if !accepts || backends.is_announcing_shutdown(path.pod) {
            return false;
        }
        match self.open.groups.first_mut() {
            Some(open) if open.path == path && !open.is_half_open => open.count += 1,
            Some(_) | None => self.open.groups.insert(0, OpenConnectionGroup { path, count: 1, is_half_open: false }),
        }
        true
    }
    pub(crate) fn pop_most_recent(&mut self) -> Option<ConnectionPath> {
        let open = self.open.groups.first_mut()?;
        let path = open.path;
        open.count -= 1;
        self.open.remove_empty_groups();
        Some(path)
    }
}
