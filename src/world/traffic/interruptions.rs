//! Interrupts in-flight requests that were already counted as answered.
//!
//! Requests are counted per time interval, by send time. When a pod or connection fails, the service time distribution
//! determines how many of each recent interval's requests are still in flight. The intervals are not counted again.

use super::backends::Backends;
use super::batches::{InFlightRequestBatch, RequestBatch};
use super::client::ClientLocation;
use super::groups::ClientGroup;
use super::in_flight_outcome::{InFlightOutcome, Interruption, RequestStage, in_flight_outcome};
use super::ledger::{Latency, RequestTotals};
use super::load_balancers::LbTargetRequestFilter;
use super::mode::RequestMode;
use super::request_shares::TrafficSplit;
use super::service_time::{ServiceTime, ServiceTimes};
use super::time_at_risk::LossRisk;
use crate::base::{Span, Time};
use crate::engine::Draw;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::purpose::Purpose;
use crate::world::spec::ClientPlacement;
use crate::world::tables::targets::LbTarget;

/// A stage of a request's progress, such as in transit or being processed, by which in-flight requests are selected.
#[derive(Clone, Copy)]
struct RequestProgress {
    stage: RequestStage,
    /// The time that a request takes to reach the pod.
    network_delay: Span,
}

impl ClientGroup {
    /// Applies a pod's shutdown step or failure to in-flight requests. Call this after assigning outcomes to all
    /// requests sent so far, and before updating `backends`.
    pub(super) fn interrupt_pod_requests(
        &mut self,
        pod: PodId,
        interruption: Interruption,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if self.mode == RequestMode::Streams {
            return self.interrupt_streams(pod, interruption, ledger, ctx);
        }
        if self.resends_requests_to_another_pod(backends, ctx) {
            return;
        }
        let at_end = self.proxy_tier.is_some() && backends.workload_of(pod) == self.backend_workload();
        let (time, delay) = self.service_times_and_delay(pod, backends, ctx);
        let periods = self.endpoint_periods_of(pod);
        let part = move |past: &InFlightRequestBatch| past.request_fraction_at_pod(pod, &periods);
        let closes = matches!(interruption, Interruption::CloseListener | Interruption::CloseAnnounced);
        let backlog = RequestStage::ListenBacklog(self.accept_backlog_delay(ctx));
        for stage in [RequestStage::InTransit, RequestStage::Processing].into_iter().chain(closes.then_some(backlog)) {
            let spec = &ctx.spec.groups[self.id];
            let outcome = match &self.proxy_tier {
                Some(tier) if at_end => tier.outcome_of_backend_failure(interruption, stage, spec.idempotent),
                Some(_) | None => in_flight_outcome(interruption, stage, spec.connections, spec.idempotent),
            };
            let outcome = if stage == RequestStage::InTransit && !at_end {
                self.outcome_after_balancer_retry(outcome, ctx)
            } else {
                outcome
            };
            self.apply_in_flight_outcome(
                Some(pod),
                outcome,
                RequestProgress { stage, network_delay: delay },
                time,
                &part,
                ledger,
                ctx,
            );
        }
        self.interrupt_single_requests_to(pod, interruption, ledger, ctx);
        if matches!(interruption, Interruption::ResetConnections | Interruption::BlackHole) {
            // Forget the pod's recent requests: none is in flight now, and a later failure must not count them.
            self.remove_pod_from_request_history(pod, ctx.now);
        }
        if !at_end && !matches!(interruption, Interruption::BlackHole | Interruption::AnnounceClose) {
            self.clients.iter_mut().for_each(|client| client.pool.close_connections_to(pod, backends));
        }
    }

    /// Returns how long a new connection waits in the listen backlog under CPU contention. This is half of the latency
    /// that contention adds; the other half is spent processing.
    fn accept_backlog_delay(&self, ctx: &Ctx<'_>) -> Span {
        let app = &ctx.spec.apps[self.backend_workload()];
        app.latency_busy.map_or(Span::ZERO, |busy| busy.median().saturating_sub(app.latency.median()) / 2)
    }

    /// Returns the pod's service times and the time that a request takes to reach the pod.
    fn service_times_and_delay(&self, pod: PodId, backends: &Backends, ctx: &Ctx<'_>) -> (ServiceTimes, Span) {
        let delay = ClientGroup::network_delay(ctx);
        match &self.proxy_tier {
            Some(tier) if backends.workload_of(pod) == tier.backend_app => (
                self.service_times(pod, backends, ctx).with_timeout_reduced_by(tier.added_latency(delay)),
                tier.delay_to_backend,
            ),
            Some(_) => {
                let passes = self.shares.per_pod_request_shares().iter().find(|share| share.proxy_pod == Some(pod));
                let behind = passes.map_or(pod, |share| share.pod);
                (self.end_to_end_times(behind, backends, ctx), delay)
            }
            None => (self.service_times(pod, backends, ctx), delay),
        }
    }

    /// Interrupts the in-flight requests through a load balancer target, because its node became unreachable or the
    /// load balancer closed its connections.
    pub(super) fn interrupt_lb_target_requests(
        &mut self,
        target: LbTarget,
        interruption: Interruption,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        self.interrupt_single_requests_via(target, interruption, ledger, ctx);
        if matches!(target, LbTarget::Node(_)) && ctx.spec.groups[self.id].place != ClientPlacement::Outside {
            return;
        }
        let through = LbTargetRequestFilter::new(target, self.app, backends, ctx.now);
        // Search only the per-pod request lists: traffic through a load balancer never uses `TrafficSplit::Even`.
        let before = self
            .in_flight_intervals
            .iter()
            .flat_map(|past| through.request_shares_via_target(&past.shares, past.requests.from));
        let Some(pod) =
            through.request_shares_via_target(&self.shares, ctx.now).chain(before).next().map(|share| share.pod)
        else {
            return;
        };
        let time = self.end_to_end_times(pod, backends, ctx);
        let part = |past: &InFlightRequestBatch| through.request_fraction_via_target(past);
        let spec = &ctx.spec.groups[self.id];
        let of = |stage| in_flight_outcome(interruption, stage, spec.connections, spec.idempotent);
        for (stage, outcome) in [
            (RequestStage::InTransit, self.outcome_after_balancer_retry(of(RequestStage::InTransit), ctx)),
            (RequestStage::Processing, of(RequestStage::Processing)),
        ] {
            self.apply_in_flight_outcome(
                None,
                outcome,
                RequestProgress { stage, network_delay: ClientGroup::network_delay(ctx) },
                time,
                &part,
                ledger,
                ctx,
            );
        }
        self.in_flight_intervals.iter_mut().for_each(|past| through.remove_target_requests_from(past));
    }

    /// Fails the in-flight requests of clients on a node that has lost its network link.
    pub(super) fn fail_requests_from_node(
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
        let Some(time) = self.first_serving_pod().map(|pod| self.end_to_end_times(pod, backends, ctx)) else { return };
        let part = move |past: &InFlightRequestBatch| (on_node as f64 / past.client_count as f64).min(1.0);
        for stage in [RequestStage::InTransit, RequestStage::Processing] {
            self.apply_in_flight_outcome(
                None,
                InFlightOutcome::Lost(LossCause::BlackHole),
                RequestProgress { stage, network_delay: ClientGroup::network_delay(ctx) },
                time,
                &part,
                ledger,
                ctx,
            );
        }
        self.fail_single_requests_from(node, ledger, ctx);
    }

    /// Counts a removed client's in-flight requests as abandoned.
    pub(super) fn abandon_requests_of(
        &mut self,
        location: ClientLocation,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(time) = self.first_serving_pod().map(|pod| self.end_to_end_times(pod, backends, ctx)) else { return };
        let part = |past: &InFlightRequestBatch| (1.0 / past.client_count as f64).min(1.0);
        for stage in [RequestStage::InTransit, RequestStage::Processing] {
            let progress = RequestProgress { stage, network_delay: ClientGroup::network_delay(ctx) };
            let gone: u64 =
                self.take_in_flight_requests(progress, time, &part, ctx).iter().map(|flow| flow.count).sum();
            ledger.ok -= gone;
            ledger.abandoned += gone;
        }
        let gone = self.single_requests.drop_requests_of_client(location);
        ledger.in_flight -= gone;
        ledger.abandoned += gone;
    }

    /// At the end of the run, moves the requests that are still in flight from `ok` to `in_flight`.
    pub(super) fn count_requests_left_in_flight(
        &mut self,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &Ctx<'_>,
    ) {
        let listed = self
            .in_flight_intervals
            .iter()
            .flat_map(|past| past.shares.per_pod_request_shares().iter().map(|share| share.pod));
        let mut pods: Vec<PodId> = listed.chain(self.pods_in_even_traffic_split()).collect();
        pods.sort_unstable();
        pods.dedup();
        for pod in pods {
            let time = self.end_to_end_times(pod, backends, ctx);
            let periods = self.endpoint_periods_of(pod);
            let part = move |past: &InFlightRequestBatch| match &past.shares {
                TrafficSplit::PerPod(shares) => {
                    shares.iter().filter(|share| share.pod == pod).map(|share| share.fraction).sum::<f64>()
                }
                TrafficSplit::Even(_) => past.request_fraction_at_pod(pod, &periods),
            };
            for stage in [RequestStage::InTransit, RequestStage::Processing] {
                let progress = RequestProgress { stage, network_delay: ClientGroup::network_delay(ctx) };
                let open: u64 =
                    self.take_in_flight_requests(progress, time, &part, ctx).iter().map(|flow| flow.count).sum();
                ledger.ok -= open;
                ledger.in_flight += open;
            }
        }
        self.in_flight_intervals.clear();
    }

    /// Records the longest outage and the total time at risk of dropping requests, at the end of the run.
    pub(super) fn finalize_request_totals(&mut self, ledger: &mut RequestTotals, ctx: &Ctx<'_>) {
        self.track_longest_outage(ledger, ctx.now);
        ledger.exposed = self.time_at_risk.total_duration(ctx.now);
    }

    pub(super) fn compute_latency_percentiles(&self, ledger: &mut RequestTotals, ctx: &Ctx<'_>) {
        let time =
            ServiceTime::new(ctx.spec.apps[self.backend_workload()].latency, true, ctx.spec.groups[self.id].timeout);
        let time = time.with_added_delay(self.proxy_tier_latency(ctx));
        if self.mode != RequestMode::Streams && ledger.ok > 0 {
            let max = time.quantile(1.0 - 1.0 / ledger.ok as f64);
            ledger.latency = Latency { p50: time.quantile(0.5), p99: time.quantile(0.99), max };
        }
    }

    /// Applies `outcome` (lost, resent or unaffected) to requests at the stage `position`, such as in transit.
    /// `affected_fraction` returns which fraction of a past time interval's requests is affected.
    #[allow(clippy::too_many_arguments)]
    fn apply_in_flight_outcome(
        &mut self,
        pod: Option<PodId>,
        outcome: InFlightOutcome,
        position: RequestProgress,
        service_times: ServiceTimes,
        affected_fraction: &dyn Fn(&InFlightRequestBatch) -> f64,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if outcome == InFlightOutcome::Unaffected {
            return;
        }
        let RequestProgress { stage, network_delay: delay } = position;
        let flows = self.take_in_flight_requests(position, service_times, affected_fraction, ctx);
        let began = flows.iter().map(|flow| flow.from).min();
        let busy = flows.iter().any(|flow| flow.is_cpu_contended);
        for flow in flows {
            ledger.ok -= flow.count;
            match outcome {
                InFlightOutcome::Unaffected => ledger.ok += flow.count,
                InFlightOutcome::Resent => {
                    ledger.in_flight += flow.count;
                    self.retries.push(RequestBatch { from: ctx.now, to: ctx.now, is_resend: true, ..flow });
                }
                InFlightOutcome::Lost(loss) => {
                    let since = match stage {
                        RequestStage::InTransit => delay,
                        RequestStage::ListenBacklog(waits) => delay + waits,
                        RequestStage::Processing => {
                            service_times.for_cpu_contention(flow.is_cpu_contended).max_time_in_flight() + delay
                        }
                    };
                    let from = flow.from.max(ctx.now - since);
                    self.retry_or_count_as_lost(
                        (pod, loss),
                        RequestBatch { from, ..flow }.resent_now_if_retries_left(ctx.now),
                        ledger,
                        ctx,
                    );
                }
            }
        }
        if let (InFlightOutcome::Lost(loss), Some(began)) = (outcome, began) {
            self.record_time_at_risk((pod, loss), began, position, service_times.for_cpu_contention(busy), ctx);
        }
    }

    /// Records the past period in which a request could have been sent and then lost to this interruption.
    fn record_time_at_risk(
        &mut self,
        risk: LossRisk,
        earliest_send_time: Time,
        position: RequestProgress,
        service_time: ServiceTime,
        ctx: &mut Ctx<'_>,
    ) {
        let RequestProgress { stage, network_delay: delay } = position;
        let reach = match stage {
            RequestStage::InTransit => delay,
            RequestStage::ListenBacklog(waits) => delay + waits,
            RequestStage::Processing => delay + service_time.median(),
        };
        let from = earliest_send_time.max(ctx.now - reach);
        if from < ctx.now {
            self.time_at_risk.add_period_at_risk(from, ctx.now);
            let (pod, loss) = risk;
            ctx.note(Fact::Exposed { group: self.id, pod, loss, lasting: ctx.now.since(from) });
        }
    }

    /// Removes and returns the in-flight requests that are at the stage `position`, such as in transit.
    /// `affected_fraction` returns which fraction of a past time interval's requests is affected.
    fn take_in_flight_requests(
        &mut self,
        position: RequestProgress,
        service_times: ServiceTimes,
        affected_fraction: &dyn Fn(&InFlightRequestBatch) -> f64,
        ctx: &Ctx<'_>,
    ) -> Vec<RequestBatch> {
        let RequestProgress { stage, network_delay: delay } = position;
        let mut draw: Draw = ctx.draw(Purpose::InFlight, self.name, self.interruption_count);
        self.interruption_count += 1;
        let mut taken = Vec::new();
        for past in self.in_flight_intervals.iter_mut().rev() {
            let share = affected_fraction(past)
                * request_fraction_at_stage(
                    stage,
                    past.requests,
                    ctx.now,
                    delay,
                    service_times.for_cpu_contention(past.requests.is_cpu_contended),
                );
            if share <= 0.0 {
                continue;
            }
            let of_left =
                if past.uninterrupted_fraction > 0.0 { (share / past.uninterrupted_fraction).min(1.0) } else { 0.0 };
            past.uninterrupted_fraction = (past.uninterrupted_fraction - share).max(0.0);
            let count = draw.binomial(past.requests.count, of_left);
            let mean = past.requests.expected_count * of_left;
            past.requests.count -= count;
            past.requests.expected_count -= mean;
            taken.push(RequestBatch { count, expected_count: mean, ..past.requests });
        }
        taken
    }

    fn interrupt_streams(
        &mut self,
        pod: PodId,
        interruption: Interruption,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let streams = self.streams_to(pod);
        let lost = match interruption {
            Interruption::CloseListener => return,
            Interruption::ResetConnections | Interruption::BlackHole => streams,
            Interruption::AnnounceClose | Interruption::CloseAnnounced => 0,
        };
        for client in &mut self.clients {
            client.pool.open.retain(|open| open.path.pod != pod);
        }
        self.end_streams(Some(pod), streams, lost, ledger, ctx);
    }

    pub(super) fn end_streams(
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
            let flow = RequestBatch {
                from: ctx.now,
                to: ctx.now,
                count: lost,
                expected_count: lost as f64,
                retries_left: 0,
                is_resend: false,
                is_cpu_contended: false,
            };
            self.retry_or_count_as_lost((pod, LossCause::StreamDropped), flow, ledger, ctx);
            let lasting = ClientGroup::network_delay(ctx).max(Span::nanos(1));
            self.time_at_risk.add_period_at_risk(ctx.now - lasting, ctx.now);
            ctx.note(Fact::Exposed { group: self.id, pod, loss: LossCause::StreamDropped, lasting });
        }
    }
}

impl RequestBatch {
    /// Moves requests that have retries left to `now`, the time at which their clients notice the failure.
    fn resent_now_if_retries_left(self, now: Time) -> RequestBatch {
        if self.retries_left > 0 { RequestBatch { from: now, to: now, ..self } } else { self }
    }
}

/// Returns the fraction of the requests in `batch` that are at `stage` (in transit, in the listen backlog or being
/// processed) at `now`.
fn request_fraction_at_stage(
    stage: RequestStage,
    batch: RequestBatch,
    now: Time,
    delay: Span,
    service_time: ServiceTime,
) -> f64 {
    let young = now.since(batch.to);
    let old = now.since(batch.from).max(young + Span::nanos(1));
    let length = (old - young).as_secs_f64();
    match stage {
        RequestStage::InTransit => (old.min(delay) - young.min(delay)).as_secs_f64() / length,
        RequestStage::Processing => service_time.mean_secs_in_flight_between(young - delay, old - delay) / length,
        RequestStage::ListenBacklog(waits) if batch.is_cpu_contended => {
            let arrived = |age: Span| (age.max(delay) - delay).min(waits);
            (arrived(old) - arrived(young)).as_secs_f64() / length
        }
        RequestStage::ListenBacklog(_) => 0.0,
    }
}
