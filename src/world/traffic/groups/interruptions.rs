//! Fails or resends the requests that are in flight when a pod or connection fails.
//!
//! A request is first counted as answered as soon as it is sent. On a failure, the service time distribution gives the
//! number of recently sent requests that are still in flight, and the totals are corrected for them.

use super::ClientGroup;
use crate::base::{Span, Time};
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::purpose::Purpose;
use crate::world::spec::traffic::ClientPlacement;
use crate::world::tables::targets::{Departures, LbTarget};
use crate::world::traffic::changes::load_balancers::LbTargetRequestFilter;
use crate::world::traffic::clients::client::ClientLocation;
use crate::world::traffic::numeric::bisect;
use crate::world::traffic::requests::batches::{InFlightRequestBatch, RequestBatch};
use crate::world::traffic::requests::in_flight_outcome::ConnectionInterruption::{
    AnnounceClose, BlackHole, CloseAnnounced, CloseListener, FailRequests, ResetConnections,
};
use crate::world::traffic::requests::in_flight_outcome::{
    ConnectionInterruption, InFlightOutcome, RequestStage, in_flight_outcome,
};
use crate::world::traffic::requests::ledger::{Latency, RequestTotals};
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::requests::service_time::{ServiceTime, ServiceTimeByCpuLoad};
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::shares::request_shares::RequestDistribution;

/// Selects the in-flight requests that a failure affects, and says how long they stay in flight.
#[derive(Clone, Copy)]
struct AffectedInFlightRequests<'a> {
    /// Returns the fraction of a batch of in-flight requests that the failure affects.
    affected_fraction: &'a dyn Fn(&InFlightRequestBatch) -> f64,
    /// The time that a request takes to reach the pod.
    delay_to_pod: Span,
    service_times: ServiceTimeByCpuLoad,
    /// The earlier failures of the same kind that this one also stands for.
    departures: Departures,
}

impl ClientGroup {
    /// Applies a pod's shutdown step or failure to in-flight requests. Call this after assigning outcomes to all
    /// requests sent so far, and before updating `backends`.
    pub(crate) fn interrupt_pod_requests(
        &mut self,
        pod: PodId,
        interruption: ConnectionInterruption,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if self.mode == RequestMode::Streams {
            return self.interrupt_streams(pod, interruption, ledger, ctx);
        }
        if self.fails_over(backends, ctx) {
            return;
        }
        let is_behind_proxy = self.proxy_tier.is_some() && self.has_backend(backends.workload_of(pod));
        let (service_times, delay) = self.request_timing(pod, backends, ctx);
        let periods = self.endpoint_periods_of(pod);
        let fraction = move |past: &InFlightRequestBatch| past.request_fraction_at_pod(pod, &periods);
        let departures = Departures::default();
        let selection =
            AffectedInFlightRequests { affected_fraction: &fraction, delay_to_pod: delay, service_times, departures };
        let closes = matches!(interruption, CloseListener | CloseAnnounced);
        let backlog = RequestStage::ListenBacklog(self.accept_backlog_delay(ctx));
        for stage in [RequestStage::InTransit, RequestStage::Processing].into_iter().chain(closes.then_some(backlog)) {
            let spec = &ctx.spec.groups[self.id];
            let outcome = match &self.proxy_tier {
                Some(tier) if is_behind_proxy => tier.outcome_of_backend_failure(interruption, stage, spec.idempotent),
                Some(_) | None => in_flight_outcome(interruption, stage, spec.connections, spec.idempotent),
            };
            let outcome = if stage == RequestStage::InTransit && !is_behind_proxy {
                self.after_lb_retry(outcome, ctx)
            } else {
                outcome
            };
            self.apply_in_flight_outcome(Some(pod), outcome, stage, selection, ledger, ctx);
        }
        self.interrupt_singles_to(pod, interruption, ledger, ctx);
        if matches!(interruption, ResetConnections | FailRequests | BlackHole) {
            // Forget the pod's recent requests: none is in flight now, and a later failure must not count them.
            self.forget_requests_to(pod, ctx.now);
        }
        if !is_behind_proxy && !matches!(interruption, BlackHole | AnnounceClose | FailRequests) {
            self.clients.iter_mut().for_each(|client| client.pool.open_mut().close_to(pod, backends));
        }
    }

    /// Samples the time until the pod has answered the requests that it got earlier, for a group that sends it none
    /// now. `uniform` is a sample in [0, 1). The time's CDF at x is exp(-E[requests still in progress at x]).
    pub(crate) fn sample_time_to_finish(&self, pod: PodId, uniform: f64, backends: &Backends, ctx: &Ctx<'_>) -> Span {
        let periods = self.endpoint_periods_of(pod);
        let shares = self.in_flight_intervals.iter().map(|past| (past, past.request_fraction_at_pod(pod, &periods)));
        let batches: Vec<_> = shares.filter(|(_, share)| *share > 0.0).collect();
        if batches.is_empty() {
            return Span::ZERO;
        }
        let (times, delay) = self.request_timing(pod, backends, ctx);
        let in_progress = |after: Span| {
            let of_batch = |(past, share): &(&InFlightRequestBatch, f64)| {
                let (batch, at) = (past.requests, ctx.now + after);
                let time = times.for_cpu_contention(batch.is_cpu_contended);
                let part = fraction_at_stage(RequestStage::Processing, batch, at, delay, time);
                batch.expected_count * share * part
            };
            batches.iter().map(of_batch).sum::<f64>()
        };
        let limit = -libm::log(uniform.max(f64::MIN_POSITIVE));
        if in_progress(Span::ZERO) <= limit {
            return Span::ZERO;
        }
        Span::nanos(bisect(0, self.max_time_in_flight.as_nanos(), |nanos| in_progress(Span::nanos(nanos)) > limit))
    }

    /// Returns how long a new connection waits in the listen backlog under CPU contention. This is half of the latency
    /// that contention adds; the other half is spent processing.
    fn accept_backlog_delay(&self, ctx: &Ctx<'_>) -> Span {
        let app = &ctx.spec.apps[self.backend_workload()];
        app.latency_busy.map_or(Span::ZERO, |busy| busy.median().saturating_sub(app.latency.median()) / 2)
    }

    /// Returns the pod's service times and the time that a request takes to reach the pod.
    fn request_timing(&self, pod: PodId, backends: &Backends, ctx: &Ctx<'_>) -> (ServiceTimeByCpuLoad, Span) {
        let delay = ClientGroup::network_delay(ctx);
        match &self.proxy_tier {
            Some(tier) if self.has_backend(backends.workload_of(pod)) => {
                let times = self.service_times(pod, backends, ctx);
                (times.with_timeout_reduced_by(tier.added_latency(delay)), tier.delay_to_backend)
            }
            Some(_) => {
                let via_pod = self.shares.per_pod_request_shares().iter().find(|share| share.proxy_pod == Some(pod));
                let backend = via_pod.map_or(pod, |share| share.pod);
                (self.end_to_end_latencies(backend, backends, ctx), delay)
            }
            None => (self.service_times(pod, backends, ctx), delay),
        }
    }

    /// Interrupts the in-flight requests through a load balancer target, because its node became unreachable or the
    /// load balancer closed its connections.
    pub(crate) fn interrupt_lb_target(
        &mut self,
        target: LbTarget,
        departures: Departures,
        interruption: ConnectionInterruption,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        self.interrupt_singles_via(target, interruption, ledger, ctx);
        if matches!(target, LbTarget::Node(_)) && ctx.spec.groups[self.id].place != ClientPlacement::Outside {
            return;
        }
        let filter = LbTargetRequestFilter::new(target, self.app, backends, ctx.now);
        let batches = self.in_flight_intervals.iter();
        let before = batches.flat_map(|past| filter.matching_shares(&past.shares, past.requests.from));
        let first = filter.matching_shares(&self.shares, ctx.now).chain(before).next();
        let Some(pod) = first.map(|share| share.pod) else { return };
        let fraction = |past: &InFlightRequestBatch| filter.matching_fraction(past) * f64::from(departures.earlier + 1);
        let selection = AffectedInFlightRequests { departures, ..self.select_in_flight(pod, &fraction, backends, ctx) };
        let spec = &ctx.spec.groups[self.id];
        let outcome_at = |stage| in_flight_outcome(interruption, stage, spec.connections, spec.idempotent);
        let in_transit = self.after_lb_retry(outcome_at(RequestStage::InTransit), ctx);
        let processing = outcome_at(RequestStage::Processing);
        self.apply_in_flight_outcome(None, in_transit, RequestStage::InTransit, selection, ledger, ctx);
        self.apply_in_flight_outcome(None, processing, RequestStage::Processing, selection, ledger, ctx);
        self.in_flight_intervals.iter_mut().for_each(|past| filter.remove_matching(past));
    }

    /// Fails the in-flight requests of clients on a node that has lost its network link.
    pub(crate) fn fail_requests_from_node(
        &mut self,
        node: NodeId,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let on_node = self.clients.iter().filter(|client| client.location.node() == Some(node)).count();
        if on_node == 0 || self.mode == RequestMode::Streams {
            return;
        }
        let Some(pod) = self.first_serving_pod() else { return };
        let part = move |past: &InFlightRequestBatch| (on_node as f64 / past.client_count as f64).min(1.0);
        let (selection, lost) =
            (self.select_in_flight(pod, &part, backends, ctx), InFlightOutcome::Lost(LossCause::BlackHole));
        for stage in [RequestStage::InTransit, RequestStage::Processing] {
            self.apply_in_flight_outcome(None, lost, stage, selection, ledger, ctx);
        }
        self.fail_singles_from(node, ledger, ctx);
    }

    pub(crate) fn abandon_requests_of(
        &mut self,
        location: ClientLocation,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(pod) = self.first_serving_pod() else { return };
        let part = |past: &InFlightRequestBatch| (1.0 / past.client_count as f64).min(1.0);
        let interrupted = self.remove_in_flight(self.select_in_flight(pod, &part, backends, ctx), ctx);
        ledger.ok -= interrupted;
        ledger.abandoned += interrupted;
        let gone = self.single_requests.drop_requests_of_client(location);
        ledger.in_flight -= gone;
        ledger.abandoned += gone;
    }

    /// At the end of the run, moves the requests that are still in flight from `ok` to `in_flight`.
    pub(crate) fn record_unfinished(&mut self, backends: &Backends, ledger: &mut RequestTotals, ctx: &Ctx<'_>) {
        let shares = self.in_flight_intervals.iter().flat_map(|past| past.shares.per_pod_request_shares());
        let listed = shares.map(|share| share.pod);
        let mut pods: Vec<PodId> = listed.chain(self.even_pods_in_flight()).collect();
        pods.sort_unstable();
        pods.dedup();
        for pod in pods {
            let periods = self.endpoint_periods_of(pod);
            let part = move |past: &InFlightRequestBatch| match &past.shares {
                RequestDistribution::PerPod(shares) => {
                    shares.iter().filter(|share| share.pod == pod).map(|share| share.fraction).sum::<f64>()
                }
                RequestDistribution::Even(_) => past.request_fraction_at_pod(pod, &periods),
            };
            let in_flight = self.remove_in_flight(self.select_in_flight(pod, &part, backends, ctx), ctx);
            ledger.ok -= in_flight;
            ledger.in_flight += in_flight;
        }
        self.in_flight_intervals.clear();
    }

    /// Records the longest outage and the total time at risk of dropping requests, at the end of the run.
    pub(crate) fn finalize_request_totals(&mut self, ledger: &mut RequestTotals, ctx: &Ctx<'_>) {
        self.track_longest_outage(ledger, ctx.now);
        ledger.exposed = self.time_at_risk.total_duration(ctx.now);
    }

    pub(crate) fn record_latency(&self, ledger: &mut RequestTotals, ctx: &Ctx<'_>) {
        let time =
            ServiceTime::new(ctx.spec.apps[self.backend_workload()].latency, true, ctx.spec.groups[self.id].timeout);
        let time = time.with_added_delay(self.proxy_pod_latency(ctx));
        if self.mode != RequestMode::Streams && ledger.ok > 0 {
            let max = time.quantile(1.0 - 1.0 / ledger.ok as f64);
            ledger.latency = Latency { p50: time.quantile(0.5), p99: time.quantile(0.99), max };
        }
    }

    /// Describes the in-flight requests that a failure affects. They are assumed to have the latency of requests to
    /// `pod`.
    fn select_in_flight<'a>(
        &self,
        pod: PodId,
        affected_fraction: &'a dyn Fn(&InFlightRequestBatch) -> f64,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> AffectedInFlightRequests<'a> {
        let service_times = self.end_to_end_latencies(pod, backends, ctx);
        let delay_to_pod = ClientGroup::network_delay(ctx);
        AffectedInFlightRequests { affected_fraction, delay_to_pod, service_times, departures: Departures::default() }
    }

    /// Removes the selected requests that are in transit or being processed, and returns their number.
    fn remove_in_flight(&mut self, selection: AffectedInFlightRequests<'_>, ctx: &Ctx<'_>) -> u64 {
        let stages = [RequestStage::InTransit, RequestStage::Processing].into_iter();
        stages.flat_map(|stage| self.take_in_flight_requests(stage, selection, ctx)).map(|batch| batch.count).sum()
    }

    /// Resends or fails the selected in-flight requests that are at `stage`, as `outcome` says.
    fn apply_in_flight_outcome(
        &mut self,
        pod: Option<PodId>,
        outcome: InFlightOutcome,
        stage: RequestStage,
        selection: AffectedInFlightRequests<'_>,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if outcome == InFlightOutcome::Unaffected {
            return;
        }
        let (now, batches) = (ctx.now, self.take_in_flight_requests(stage, selection, ctx));
        let count: u64 = batches.iter().map(|batch| batch.count).sum();
        ledger.ok -= count;
        let InFlightOutcome::Lost(loss) = outcome else {
            ledger.in_flight += count;
            let resent = |batch| RequestBatch { from: now, to: now, is_resend: true, ..batch };
            return self.retries.extend(batches.into_iter().map(resent));
        };
        let AffectedInFlightRequests { delay_to_pod: delay, service_times, .. } = selection;
        let age_at_stage = |processing_time: Span| match stage {
            RequestStage::InTransit => delay,
            RequestStage::ListenBacklog(wait) => delay + wait,
            RequestStage::Processing => delay + processing_time,
        };
        for &batch in &batches {
            let longest = service_times.for_cpu_contention(batch.is_cpu_contended).max_time_in_flight();
            // Retries are timed from now, when the client notices the failure. Lost requests keep their send time.
            let failed = match batch.retries_left {
                0 => RequestBatch { from: batch.from.max(now - age_at_stage(longest)), ..batch },
                _ => RequestBatch { from: now, to: now, ..batch },
            };
            self.on_batch_failed((pod, loss), failed, ledger, ctx);
        }
        // Record the time just before this failure as a period of risk: a request sent then could have been lost.
        let Some(earliest_send_time) = batches.iter().map(|batch| batch.from).min() else { return };
        let median = service_times.for_cpu_contention(batches.iter().any(|batch| batch.is_cpu_contended)).median();
        let from = earliest_send_time.max(now - age_at_stage(median));
        let from = now - selection.departures.total(now.since(from));
        if from < now {
            self.time_at_risk.add_request_loss_window(from, now);
            ctx.note(Fact::Exposed { group: self.id, pod, loss, lasting: now.since(from) });
        }
    }

    /// Removes and returns the selected in-flight requests that are at `stage`.
    fn take_in_flight_requests(
        &mut self,
        stage: RequestStage,
        selection: AffectedInFlightRequests<'_>,
        ctx: &Ctx<'_>,
    ) -> Vec<RequestBatch> {
        let AffectedInFlightRequests { affected_fraction, delay_to_pod: delay, service_times, .. } = selection;
        let mut draw = ctx.draw(Purpose::InFlight, self.name, self.interruption_count);
        self.interruption_count += 1;
        let mut taken = Vec::new();
        for past in self.in_flight_intervals.iter_mut().rev() {
            let service_time = service_times.for_cpu_contention(past.requests.is_cpu_contended);
            let share = affected_fraction(past) * fraction_at_stage(stage, past.requests, ctx.now, delay, service_time);
            if share <= 0.0 {
                continue;
            }
            let chance =
                if past.uninterrupted_fraction > 0.0 { (share / past.uninterrupted_fraction).min(1.0) } else { 0.0 };
            // The shares of several failures are estimated separately, so together they can exceed the whole batch.
            past.uninterrupted_fraction = (past.uninterrupted_fraction - share).max(0.0);
            let count = draw.binomial(past.requests.count, chance);
            let mean = past.requests.expected_count * chance;
            past.requests.count -= count;
            past.requests.expected_count -= mean;
            taken.push(RequestBatch { count, expected_count: mean, ..past.requests });
        }
        taken
    }

    fn interrupt_streams(
        &mut self,
        pod: PodId,
        interruption: ConnectionInterruption,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let streams = self.streams_to(pod);
        let lost = match interruption {
            CloseListener => return,
            ResetConnections | FailRequests | BlackHole => streams,
            AnnounceClose | CloseAnnounced => 0,
        };
        for client in &mut self.clients {
            client.pool.open_mut().groups.retain(|open| open.path.pod != pod);
        }
        self.end_streams(Some(pod), streams, lost, ledger, ctx);
    }

    pub(crate) fn end_streams(
        &mut self,
        pod: Option<PodId>,
        streams: u64,
        lost: u64,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        ledger.in_flight -= streams;
        ledger.ok += streams - lost;
        if lost > 0 {
            let (from, to) = (ctx.now, ctx.now);
            let dropped =
                RequestBatch { from, to, count: lost, expected_count: lost as f64, ..RequestBatch::default() };
            self.on_batch_failed((pod, LossCause::StreamDropped), dropped, ledger, ctx);
            let lasting = ClientGroup::network_delay(ctx).max(Span::nanos(1));
            // Subtraction stops at the start of the run, and the window must keep its length there too.
            let start = ctx.now - lasting;
            self.time_at_risk.add_request_loss_window(start, start + lasting);
            ctx.note(Fact::Exposed { group: self.id, pod, loss: LossCause::StreamDropped, lasting });
        }
    }
}

/// Returns the fraction of the requests in `batch` that are at `stage` (in transit, in the listen backlog or being
/// processed) at `now`.
fn fraction_at_stage(
    stage: RequestStage,
    batch: RequestBatch,
    now: Time,
    delay_to_pod: Span,
    service_time: ServiceTime,
) -> f64 {
    let young = now.since(batch.to);
    let old = now.since(batch.from).max(young + Span::nanos(1));
    let length = (old - young).as_secs_f64();
    match stage {
        RequestStage::InTransit => (old.min(delay_to_pod) - young.min(delay_to_pod)).as_secs_f64() / length,
        RequestStage::Processing => service_time.mean_secs_in_flight(young - delay_to_pod, old - delay_to_pod) / length,
        RequestStage::ListenBacklog(waits) if batch.is_cpu_contended => {
            let arrived = |age: Span| (age.max(delay_to_pod) - delay_to_pod).min(waits);
            (arrived(old) - arrived(young)).as_secs_f64() / length
        }
        RequestStage::ListenBacklog(_) => 0.0,
    }
}
