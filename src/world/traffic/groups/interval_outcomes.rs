//! Decides which requests are answered or lost during a time interval in which nothing changed for their clients.
//!
//! The number of requests is sampled first. One binomial sample per loss cause, in a fixed order, then gives the lost
//! ones, and the rest are answered. This is exact for Poisson arrivals if requests do not influence endpoint selection.
//! Missing or broken keep-alive connections are few, so each is simulated individually.

use super::ClientGroup;
use crate::base::{Rate, Time};
use crate::engine::draws::Draw;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::purpose::Purpose;
use crate::world::spec::traffic::Connections;
use crate::world::traffic::clients::connections::SampledAndExpectedRequestCount;
use crate::world::traffic::clients::pool::ConnectionPool;
use crate::world::traffic::numeric::sum_adjacent_duplicates;
use crate::world::traffic::requests::batches::{InFlightRequestBatch, RequestBatch, sample_losses_by_cause};
use crate::world::traffic::requests::downtime::{DowntimePart, gap_s};
use crate::world::traffic::requests::in_flight_outcome::failure_detection_delay;
use crate::world::traffic::requests::ledger::RequestTotals;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::requests::service_time::ServiceTimeByCpuLoad;
use crate::world::traffic::requests::time_at_risk::{PodAndLossCause, loss_sort_key};
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::shares::request_shares::{PodRequestFraction, RequestDistribution};

/// The random streams used to assign outcomes to the requests of one time interval.
struct RequestOutcomeRngsAndChangedNode {
    outcomes: Draw,
    connections: Draw,
    /// If set, only the clients on this node are affected by the cluster change that is about to be applied.
    changed_node: Option<NodeId>,
}

impl ClientGroup {
    /// Counts the requests sent up to `to` as answered, lost or abandoned, before a cluster change is applied. If
    /// `changed_node` is set, that change affects only the clients on that node.
    pub(crate) fn count_requests_until(
        &mut self,
        to: Time,
        changed_node: Option<NodeId>,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let from = self.counted_until;
        if to <= from {
            return;
        }
        self.open_initial_connections(backends, ctx);
        self.counted_until = to;
        self.drop_completed_batches(to);
        if self.clients.is_empty() || self.mode == RequestMode::Streams {
            return;
        }
        let (retries_left, is_cpu_contended) = (ctx.spec.groups[self.id].retries, backends.cpus_contended);
        let mut fresh = RequestBatch { from, to, retries_left, is_cpu_contended, ..RequestBatch::default() };
        if self.mode == RequestMode::PerRequest {
            if self.integrates_failures(ctx) {
                self.integrate_failures(from, to, backends, ctx);
            }
            self.shrink_pools(from, to, backends, ctx);
            // Requests that are simulated one by one are counted when each completes. Here, record only which pods were
            // getting requests.
            return self.record_answered_batch(fresh);
        }
        self.interval_count += 1;
        let mut rngs = RequestOutcomeRngsAndChangedNode {
            outcomes: ctx.draw(Purpose::Outcomes, self.name, self.interval_count),
            connections: ctx.draw(Purpose::Connections, self.name, self.interval_count),
            changed_node,
        };
        let mut arrivals = ctx.draw(Purpose::Arrivals, self.name, self.interval_count);
        fresh.count =
            self.arrival_process.sample_request_count(ctx.spec.groups[self.id].arrivals, from, to, &mut arrivals);
        fresh.expected_count = self.arrival_process.expected_request_count(from, to);
        fresh.gap_s = gap_s(self.arrival_process.rate);
        ledger.sent += fresh.count;
        ledger.attempts += fresh.count;
        self.count_batch_outcomes(fresh, &mut rngs, backends, ledger, ctx);
        while let Some(retried) = self.take_due_retries(from, to, &mut rngs.outcomes) {
            ledger.attempts += if retried.is_resend { 0 } else { retried.count };
            ledger.in_flight -= retried.count;
            self.count_batch_outcomes(retried, &mut rngs, backends, ledger, ctx);
        }
    }

    /// Whether the chance that a request fails when it is sent is known without simulating it. Downtime then does not
    /// depend on when individually simulated requests arrive.
    pub(crate) fn integrates_failures(&self, ctx: &Ctx<'_>) -> bool {
        let spec = &ctx.spec.groups[self.id];
        spec.connections == Connections::New && spec.retries == 0
    }

    /// Adds the downtime from the requests that fail when they are sent between `from` and `to`.
    fn integrate_failures(&mut self, from: Time, to: Time, backends: &Backends, ctx: &Ctx<'_>) {
        if self.arrival_process.rate == Rate::ZERO {
            return;
        }
        let mut failures = self.connect_failures(from, to, backends);
        let connected = 1.0 - failures.iter().map(|(_, share)| share).sum::<f64>().min(1.0);
        failures.extend(self.downstream_losses.iter().map(|(risk, share)| (*risk, share * connected)));
        for (risk, share) in failures {
            self.add_downtime(risk, share * to.since(from).as_secs_f64(), ctx);
        }
    }

    /// Applies the idle timeout to unbounded pools whose requests are simulated individually. A connection that is
    /// rarely needed would otherwise stay a risk long after its pod has gone.
    fn shrink_pools(&mut self, from: Time, to: Time, backends: &Backends, ctx: &Ctx<'_>) {
        if !self.clients.first().is_some_and(|client| matches!(client.pool, ConnectionPool::Mru(_))) {
            return;
        }
        self.interval_count += 1;
        let mut draw = ctx.draw(Purpose::Connections, self.name, self.interval_count);
        let requests = self.arrival_process.expected_request_count(from, to) / self.clients.len() as f64;
        for index in 0..self.clients.len() {
            let before = self.clients[index].pool.open().count();
            if let ConnectionPool::Mru(pool) = &mut self.clients[index].pool {
                pool.close_idle_connections(requests, &mut draw);
            }
            if self.clients[index].pool.open().count() < before {
                self.update_client_outcomes(index, backends, ctx);
            }
        }
        self.update_distribution(backends);
    }

    pub(crate) fn add_downtime(&mut self, (pod, loss): PodAndLossCause, seconds: f64, ctx: &Ctx<'_>) {
        if seconds > 0.0 {
            let owner = pod.map(|pod| ctx.store.pods().app(pod));
            let failing = owner.filter(|_| loss == LossCause::ServerError);
            let lacked = failing.and_then(|app| ctx.serving.lacked_by(&ctx.spec.needs, &ctx.spec.groups[self.id], app));
            self.downtime.add(DowntimePart { owner: lacked.or(owner), loss, seconds });
        }
    }

    /// Removes and returns the next batch of retries that is due before `to`, splitting a batch if necessary.
    fn take_due_retries(&mut self, from: Time, to: Time, draw: &mut Draw) -> Option<RequestBatch> {
        let index = self.retries.iter().position(|batch| batch.from < to)?;
        let whole = self.retries[index];
        if whole.to <= to {
            self.retries.remove(index);
            return Some(RequestBatch { from: whole.from.max(from), to: whole.to.max(from), ..whole });
        }
        let share = to.since(whole.from).as_secs_f64() / whole.to.since(whole.from).as_secs_f64();
        let count = draw.binomial(whole.count, share);
        let mean = whole.expected_count * share;
        self.retries[index] =
            RequestBatch { from: to, count: whole.count - count, expected_count: whole.expected_count - mean, ..whole };
        Some(RequestBatch { from: whole.from.max(from), to, count, expected_count: mean, ..whole })
    }

    /// Splits the requests in `batch` into lost, abandoned and answered, and updates the client group's totals.
    fn count_batch_outcomes(
        &mut self,
        batch: RequestBatch,
        rngs: &mut RequestOutcomeRngsAndChangedNode,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let lost = match ctx.spec.groups[self.id].connections {
            Connections::New if self.outcome_totals.connections_always_succeed() => Vec::new(),
            Connections::New => self.new_connection_losses(&batch, rngs, backends),
            Connections::KeptAlive { .. } | Connections::LastUsed => {
                self.keep_alive_losses(&batch, rngs, backends, ctx)
            }
            Connections::Stream { .. } => Vec::new(),
        };
        let mut rest = RequestBatch { is_cpu_contended: backends.cpus_contended, ..batch };
        let mut fail = |group: &mut Self, rest: &mut RequestBatch, losses: Vec<(PodAndLossCause, u64, f64)>| {
            for (risk, count, expected_count) in losses {
                rest.count -= count;
                rest.expected_count -= expected_count;
                let failed = RequestBatch { count, expected_count, ..batch };
                group.on_batch_failed(risk, failed, ledger, ctx);
            }
        };
        fail(self, &mut rest, lost);
        let lost = self.sample_downstream_losses(rest.count, rest.expected_count, &mut rngs.outcomes);
        fail(self, &mut rest, lost);
        let timeout_fraction = self.request_timeout_fraction(backends, ctx);
        if timeout_fraction > 0.0 {
            let given_up = rngs.outcomes.binomial(rest.count, timeout_fraction);
            ledger.abandoned += given_up;
            rest.count -= given_up;
            rest.expected_count *= 1.0 - timeout_fraction;
        }
        ledger.ok += rest.count;
        self.record_answered_batch(rest);
    }

    #[inline(never)]
    fn new_connection_losses(
        &mut self,
        batch: &RequestBatch,
        rngs: &mut RequestOutcomeRngsAndChangedNode,
        backends: &Backends,
    ) -> Vec<(PodAndLossCause, u64, f64)> {
        let weight = 1.0 / self.clients.len() as f64;
        // Record stale conntrack entries first: those created in this time interval already affect its own requests.
        for location in self.outcome_totals.changing_clients() {
            let Ok(index) = self.find_client(location) else { continue };
            self.clients[index].record_black_holed(batch, batch.expected_count * weight);
        }
        let mut failures = self.connect_failures(batch.from, batch.to, backends);
        if batch.count == 0 {
            return expected_losses_by_cause(&failures, batch.expected_count);
        }
        failures.sort_by_key(|(risk, _)| loss_sort_key(risk));
        sum_adjacent_duplicates(&mut failures);
        let all_fail = !self.outcome_totals.any_client_can_connect();
        sample_losses_by_cause(&failures, batch.count, batch.expected_count, all_fail, &mut rngs.outcomes)
    }

    /// The ways in which a new connection between `from` and `to` fails, each with its share of all connections.
    fn connect_failures(&self, from: Time, to: Time, backends: &Backends) -> Vec<(PodAndLossCause, f64)> {
        let weight = 1.0 / self.clients.len() as f64;
        let mut failures: Vec<(PodAndLossCause, f64)> =
            self.outcome_totals.connect_failures().map(|(risk, part)| (risk, part * weight)).collect();
        for location in self.outcome_totals.changing_clients() {
            let Ok(index) = self.find_client(location) else { continue };
            let outcomes = self.clients[index].connect_outcomes_between(from, to, backends);
            failures.extend(outcomes.failures.iter().map(|(risk, part)| (*risk, part * weight)));
        }
        failures
    }

    #[inline(never)]
    fn keep_alive_losses(
        &mut self,
        batch: &RequestBatch,
        rngs: &mut RequestOutcomeRngsAndChangedNode,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> Vec<(PodAndLossCause, u64, f64)> {
        let clients = self.clients.len();
        let idempotent = ctx.spec.groups[self.id].idempotent;
        self.keep_alive_sent = (self.keep_alive_sent.0 + batch.count, self.keep_alive_sent.1 + batch.expected_count);
        let (mut left, mut clients_left) = (batch.count, clients);
        let mut lost = Vec::new();
        if self.outcome_totals.is_stable() {
            return lost;
        }
        let mut locations = self.outcome_totals.changing_clients();
        locations.extend(self.outcome_totals.refilling_clients(rngs.changed_node));
        locations.sort_unstable();
        for location in locations.iter().copied() {
            let Ok(index) = self.find_client(location) else { continue };
            let client = &mut self.clients[index];
            if client.pool.is_full_and_healthy(backends) {
                continue;
            }
            let (sent, mean) = if client.is_refilling_pool() {
                let (count, mean) = client.take_request_counts(self.keep_alive_sent);
                (rngs.outcomes.binomial(count, 1.0 / clients as f64), mean / clients as f64)
            } else {
                let sent = rngs.outcomes.binomial(left, 1.0 / clients_left as f64);
                (left, clients_left) = (left - sent, clients_left - 1);
                (sent, batch.expected_count / clients as f64)
            };
            let misrouted = (!client.stale_conntrack.is_empty())
                .then(|| client.connect_outcomes_between(batch.from, batch.to, backends).into_owned());
            let losses = client.pool.send_requests(
                SampledAndExpectedRequestCount { sent, expected: mean },
                misrouted.as_ref().unwrap_or(&client.connect_outcomes),
                backends,
                idempotent,
                &mut rngs.connections,
            );
            lost.extend(losses.lost.iter().map(|loss| (loss.cause, loss.count, loss.expected)));
            client.record_black_holed(batch, losses.expected_attempts);
            self.update_client_outcomes(index, backends, ctx);
        }
        if !locations.is_empty() {
            self.update_distribution(backends);
        }
        lost
    }

    /// Handles failed attempts: schedules a retry if any are left, and otherwise counts the requests as lost.
    pub(crate) fn on_batch_failed(
        &mut self,
        pod_and_cause: PodAndLossCause,
        batch: RequestBatch,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let (spec, (pod, loss)) = (&ctx.spec.groups[self.id], pod_and_cause);
        if batch.retries_left > 0 {
            let wait = failure_detection_delay(loss, spec.timeout) + spec.retry_backoff;
            ledger.in_flight += batch.count;
            let again = RequestBatch {
                from: batch.from + wait,
                to: batch.to + wait,
                retries_left: batch.retries_left - 1,
                is_resend: false,
                ..batch
            };
            // If a batch of retries with the same send times and retries left is already waiting, add these to it, even
            // if it failed for another reason.
            let can_merge = |batch: &&mut RequestBatch| {
                (batch.from, batch.to, batch.retries_left, batch.is_resend)
                    == (again.from, again.to, again.retries_left, again.is_resend)
            };
            match self.retries.iter_mut().find(can_merge) {
                Some(batch) => batch.merge(&again),
                None => self.retries.push(again),
            }
            return;
        }
        ledger.expected_lost += batch.expected_count;
        self.add_downtime(pod_and_cause, batch.expected_count * batch.gap_s, ctx);
        if batch.count > 0 {
            ledger.lost[loss as usize] += batch.count;
            let (group, count, since) = (self.id, batch.count, batch.from);
            ctx.note(Fact::RequestsLost { group, pod, loss, count, since });
        }
    }

    /// Records an answered batch of requests, which stays in `in_flight_intervals` while any of them may be in flight.
    #[inline]
    fn record_answered_batch(&mut self, batch: RequestBatch) {
        self.is_in_flight_unsorted |= self.in_flight_intervals.back().is_some_and(|last| last.requests.to > batch.to);
        self.in_flight_intervals.push_back(InFlightRequestBatch {
            requests: batch,
            shares: self.shares.clone(),
            target_classes: self.target_classes.clone(),
            client_count: self.clients.len(),
            uninterrupted_fraction: 1.0,
        });
    }
    fn drop_completed_batches(&mut self, now: Time) {
        let max_time_in_flight = self.max_time_in_flight;
        let is_over = |past: &InFlightRequestBatch| past.requests.to + max_time_in_flight <= now;
        while self.in_flight_intervals.front().is_some_and(is_over) {
            self.in_flight_intervals.pop_front();
        }
        if self.is_in_flight_unsorted {
            self.in_flight_intervals.retain(|past| !is_over(past));
            self.is_in_flight_unsorted = !self.in_flight_intervals.iter().is_sorted_by_key(|past| past.requests.to);
        }
        if !self.endpoint_sets.is_empty() {
            self.prune_endpoint_history(now);
        }
    }
    /// Returns the latency distributions of this group's requests to a backend pod, including any ingress or frontend.
    pub(crate) fn end_to_end_latencies(&self, pod: PodId, backends: &Backends, ctx: &Ctx<'_>) -> ServiceTimeByCpuLoad {
        self.service_times(pod, backends, ctx).with_added_delay(self.proxy_pod_latency(ctx))
    }
    /// Returns the pod's service time distributions, truncated at this group's timeout.
    pub(crate) fn service_times(&self, pod: PodId, backends: &Backends, ctx: &Ctx<'_>) -> ServiceTimeByCpuLoad {
        let (warm, slower) =
            (backends.pods[pod].is_at_full_speed(), backends.serving_behaviour_of(pod).slowdown_factor);
        ServiceTimeByCpuLoad::new(&ctx.spec.apps[self.backend_workload()], warm, ctx.spec.groups[self.id].timeout)
            .slowed_by(slower)
    }
    /// Returns the fraction of served requests that exceed the client's timeout.
    fn request_timeout_fraction(&self, backends: &Backends, ctx: &Ctx<'_>) -> f64 {
        let timed_out = self.timeout_fractions[usize::from(backends.cpus_contended)];
        let timed_out_at_pod = |share: &PodRequestFraction| {
            if backends.serving_behaviour_of(share.pod).slowdown_factor == 1 {
                let warm = backends.pods[share.pod].is_at_full_speed();
                return share.fraction * timed_out[usize::from(warm)];
            }
            let times = self.end_to_end_latencies(share.pod, backends, ctx);
            share.fraction * times.for_cpu_contention(backends.cpus_contended).timeout_fraction()
        };
        match &self.shares {
            RequestDistribution::PerPod(shares) if shares.is_empty() => 0.0,
            // Fast path: if no pod has ever been slowed down, the same fraction of requests times out on every pod.
            RequestDistribution::PerPod(_) | RequestDistribution::Even(_)
                if !backends.has_slow_replica_set && !backends.has_had_slow_pod =>
            {
                timed_out[usize::from(true)]
            }
            RequestDistribution::PerPod(shares) => shares.iter().map(timed_out_at_pod).sum::<f64>().min(1.0),
            RequestDistribution::Even(_) => self.pod_fractions().iter().map(timed_out_at_pod).sum::<f64>().min(1.0),
        }
    }
}

/// Handles a time interval in which no request happened to be sent. Returns each cause of loss, summed over pods, with
/// 0 lost requests and the number that would be lost on average.
fn expected_losses_by_cause(
    loss_probabilities: &[(PodAndLossCause, f64)],
    expected_requests: f64,
) -> Vec<(PodAndLossCause, u64, f64)> {
    let mut sums = [0.0; LossCause::ALL.len()];
    for ((_, loss), part) in loss_probabilities {
        sums[*loss as usize] += part;
    }
    let lost = LossCause::ALL.into_iter().zip(sums).filter(|(_, sum)| *sum > 0.0);
    lost.map(|(loss, sum)| ((None, loss), 0, expected_requests * sum)).collect()
}
