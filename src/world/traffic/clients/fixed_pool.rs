//! A connection pool with a fixed number of slots, of which each request picks one at random.
//!
//! A request that picks a slot without a connection tries to open one. For streaming clients, each connection is one
//! stream and the pool is always full.

use super::connections::{
    Checkout, ConnectAttempts, ConnectionCheckoutResult, ConnectionHealth, ConnectionPoolLosses, OpenConnectionGroup,
    OpenConnections, PoolLoss, SampledAndExpectedRequestCount, assign_failure_causes,
};
use crate::engine::draws::Draw;
use crate::world::traffic::numeric::failures_before_success;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::connect_outcomes::ConnectOutcomes;

#[derive(Clone, Debug)]
pub(crate) struct FixedPool {
    /// The number of slots. Without any, each request opens its own connection.
    pub(super) size: u64,
    pub(super) open: OpenConnections,
}

impl FixedPool {
    pub(super) fn empty_slots(&self) -> u64 {
        let open = self.open.count();
        debug_assert!(open <= self.size, "a pool of fixed size opens a connection only in place of a missing one");
        self.size.saturating_sub(open)
    }

    pub(super) fn new_connection_fraction(&self) -> f64 {
        if self.size == 0 { 1.0 } else { self.fraction_on(self.empty_slots()) }
    }

    /// The fraction of requests that pick one of this many slots.
    pub(super) fn fraction_on(&self, slots: u64) -> f64 {
        slots as f64 / self.size as f64
    }

    pub(super) fn fill(&mut self, connect_odds: &ConnectOutcomes, backends: &Backends, draw: &mut Draw) {
        self.open.connect(self.empty_slots(), connect_odds, backends, draw);
    }

    pub(super) fn send_requests(
        &mut self,
        requests: SampledAndExpectedRequestCount,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        draw: &mut Draw,
    ) -> ConnectionPoolLosses {
        let mut losses = ConnectionPoolLosses::default();
        let mut attempts = ConnectAttempts::default();
        let per_slot = if self.size == 0 { 0.0 } else { requests.expected / self.size as f64 };
        let stays_open = connect_odds.stay_open_probability(backends);
        let means = SlotMeans { requests: per_slot, stays_open };
        let empty = self.empty_slots();
        let mut unassigned = Unassigned { requests: requests.sent, slots: self.size };
        for open in &mut self.open.groups {
            let health = open.health(backends);
            if health == ConnectionHealth::Live {
                continue;
            }
            // The first request on such a connection closes it. It is answered, lost, or sent again.
            let is_resent = health == ConnectionHealth::Reset && idempotent;
            let cause = health.loss_cause(idempotent).map(|loss| (Some(open.path.pod), loss));
            let slots = open.count;
            let mut group = unassigned.split_off(slots, draw);
            while let Some(hits) = group.next_slot(draw) {
                if hits == 0 {
                    continue;
                }
                open.count -= 1;
                losses.lost.extend(cause.map(|cause| PoolLoss { cause, count: 1, expected: 0.0 }));
                attempts.try_until_connected(if is_resent { hits } else { hits - 1 }, stays_open, draw);
            }
            let mean_attempts = if is_resent { means.attempts_if_empty() } else { means.attempts_after_first() };
            attempts.expected_total += slots as f64 * mean_attempts;
            let expected = slots as f64 * means.chance_of_use();
            losses.lost.extend(cause.map(|cause| PoolLoss { cause, count: 0, expected }));
        }
        let mut group = unassigned.split_off(empty, draw);
        while let Some(hits) = group.next_slot(draw) {
            attempts.try_until_connected(hits, stays_open, draw);
        }
        attempts.expected_total += empty as f64 * means.attempts_if_empty();
        self.open.remove_empty_groups();
        assign_failure_causes(&attempts, connect_odds, 1.0 - stays_open, draw, &mut losses);
        self.open.connect(attempts.added_to_pool, connect_odds, backends, draw);
        losses.expected_attempts = attempts.expected_total;
        losses
    }

    pub(super) fn check_out(
        &mut self,
        connect_odds: &ConnectOutcomes,
        backends: &Backends,
        idempotent: bool,
        draw: &mut Draw,
    ) -> Checkout {
        let mut loss_chance = 1.0 - connect_odds.success_probability();
        if self.size > 0 {
            loss_chance = self.request_loss_probability(loss_chance, backends, idempotent);
            if let Some(result) = self.use_slot(draw.below(self.size), backends, idempotent) {
                return Checkout { result, loss_chance };
            }
        }
        let path = match connect_odds.sample_outcome(draw.unit()) {
            Ok(path) => path,
            Err(cause) => return Checkout { result: ConnectionCheckoutResult::Failed(cause), loss_chance },
        };
        if self.size > 0 && !backends.is_announcing_shutdown(path.pod) {
            self.open.add(path, 1);
        }
        Checkout { result: ConnectionCheckoutResult::Acquired(path), loss_chance }
    }

    /// Sends a request over the connection in `slot`. Returns `None` if the request needs a new connection.
    fn use_slot(&mut self, mut slot: u64, backends: &Backends, idempotent: bool) -> Option<ConnectionCheckoutResult> {
        for open in &mut self.open.groups {
            if slot >= open.count {
                slot -= open.count;
                continue;
            }
            let path = open.path;
            let health = open.health(backends);
            if health != ConnectionHealth::Live {
                open.count -= 1;
                self.open.remove_empty_groups();
            }
            if health.answers_next_request() {
                return Some(ConnectionCheckoutResult::Acquired(path));
            }
            let loss = health.loss_cause(idempotent)?;
            return Some(ConnectionCheckoutResult::Failed((Some(path.pod), loss)));
        }
        None
    }

    fn request_loss_probability(&self, connect_failure_chance: f64, backends: &Backends, idempotent: bool) -> f64 {
        let loss_chance = |open: &OpenConnectionGroup| {
            let share = self.fraction_on(open.count);
            match open.health(backends) {
                ConnectionHealth::Live | ConnectionHealth::CloseAnnounced => 0.0,
                ConnectionHealth::Reset if idempotent => share * connect_failure_chance,
                ConnectionHealth::Unresponsive | ConnectionHealth::Reset => share,
            }
        };
        self.open.groups.iter().map(loss_chance).sum::<f64>()
            + connect_failure_chance * self.empty_slots() as f64 / self.size as f64
    }
}

/// Requests that are spread evenly at random over some slots.
struct Unassigned {
    requests: u64,
    slots: u64,
}

impl Unassigned {
    /// Removes this many slots, with the requests that pick them.
    fn split_off(&mut self, slots: u64, draw: &mut Draw) -> Unassigned {
        let requests = if self.slots == 0 { 0 } else { draw.binomial(self.requests, slots as f64 / self.slots as f64) };
        self.requests -= requests;
        self.slots -= slots;
        Unassigned { requests, slots }
    }

    /// Removes one slot, and returns the number of its requests.
    fn next_slot(&mut self, draw: &mut Draw) -> Option<u64> {
        (self.slots > 0).then(|| self.split_off(1, draw).requests)
    }
}

impl ConnectAttempts {
    /// Lets up to `requests` requests try, one after another, to replace one missing pooled connection. Each succeeds
    /// with probability `success_probability`.
    fn try_until_connected(&mut self, requests: u64, success_probability: f64, draw: &mut Draw) {
        if requests == 0 {
            return;
        }
        let before = failures_before_success(success_probability, requests, || 1.0 - draw.unit());
        self.not_added_to_pool += before;
        self.added_to_pool += u64::from(before < requests);
    }
}

/// The expected outcomes of one slot in an interval.
///
/// The slot gets N requests, where N is Poisson with mean m, so E[x^N] = e^(-m(1 - x)). Each attempt to connect fills
/// the slot with probability p, and q = 1 - p. Of n requests that find the slot empty, the one after k failures makes
/// an attempt with probability q^k, so they make A(n) = 1 + q + ... + q^(n-1) = (1 - q^n) / p attempts on average.
struct SlotMeans {
    /// m.
    requests: f64,
    /// p.
    stays_open: f64,
}

impl SlotMeans {
    /// P(N > 0) = 1 - e^(-m).
    fn chance_of_use(&self) -> f64 {
        -libm::expm1(-self.requests)
    }

    /// E[A(N)] = (1 - e^(-mp)) / p. For p = 0, every request makes an attempt.
    fn attempts_if_empty(&self) -> f64 {
        if self.stays_open <= 0.0 {
            return self.requests;
        }
        -libm::expm1(-self.requests * self.stays_open) / self.stays_open
    }

    /// The attempts if the first request closes the slot's connection and makes none: the mean of A(N - 1), or of 0
    /// if N = 0.
    ///
    /// Over N > 0, the terms q^(N-1) sum to (e^(-mp) - e^(-m)) / q = -e^(-mp) (e^(-mq) - 1) / q. Subtracting that from
    /// P(N > 0) and dividing by p gives the result. Its limits are m - P(N > 0) for p = 0, and P(N > 1) for p = 1.
    fn attempts_after_first(&self) -> f64 {
        let fails = 1.0 - self.stays_open;
        if self.stays_open <= 0.0 {
            return self.requests - self.chance_of_use();
        }
        if fails <= 0.0 {
            return self.chance_of_use() - self.requests * libm::exp(-self.requests);
        }
        let never_connects = libm::exp(-self.requests * self.stays_open);
        (self.chance_of_use() + never_connects * libm::expm1(-self.requests * fails) / fails) / self.stays_open
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The mean of `value(N)` for a Poisson N, summed term by term.
    fn poisson_mean(mean: f64, value: impl Fn(u32) -> f64) -> f64 {
        let mut probability = libm::exp(-mean);
        let mut sum = 0.0;
        for count in 0..200 {
            sum += probability * value(count);
            probability *= mean / f64::from(count + 1);
        }
        sum
    }

    #[test]
    fn the_closed_forms_equal_their_series() {
        for requests in [0.0, 0.01, 1.0, 30.0] {
            for stays_open in [0.0, 0.001, 0.5, 0.999, 1.0] {
                let means = SlotMeans { requests, stays_open };
                let attempts = |count: u32| (0..count).map(|k| libm::pow(1.0 - stays_open, k.into())).sum::<f64>();
                for (closed, series) in [
                    (means.chance_of_use(), poisson_mean(requests, |count| f64::from(count > 0))),
                    (means.attempts_if_empty(), poisson_mean(requests, attempts)),
                    (means.attempts_after_first(), poisson_mean(requests, |count| attempts(count.saturating_sub(1)))),
                ] {
                    assert!((closed - series).abs() < 1e-9, "m = {requests}, p = {stays_open}: {closed}, {series}");
                }
            }
        }
    }
}
