//! Simulates requests one by one. Used for pod request queues and retry budgets, and as the reference for the faster
//! mode that only counts requests per time interval.

use std::collections::{BTreeMap, VecDeque};

use super::downtime::gap_s;
use super::in_flight_outcome::{
    ConnectionInterruption, InFlightOutcome, RequestStage, failure_detection_delay, in_flight_outcome,
};
use super::ledger::RequestTotals;
use super::mode::RequestMode;
use super::request_table::{IndividualRequest, IndividualRequestState};
use super::service_time::service_time_dist;
use super::time_at_risk::PodAndLossCause;
use crate::base::{Ratio, Span};
use crate::engine::timer::Generation;
use crate::world::ids::{GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::purpose::Purpose;
use crate::world::spec::traffic::Connections;
use crate::world::tables::targets::LbTarget;
use crate::world::traffic::TrafficEvent;
use crate::world::traffic::clients::client::ClientLocation;
use crate::world::traffic::clients::connections::{Checkout, ConnectionCheckoutResult};
use crate::world::traffic::clients::pool::ConnectionPool;
use crate::world::traffic::groups::ClientGroup;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::routing::connect_outcomes::ConnectionPath;

/// The connection that a request uses and the pod that finally serves it.
#[derive(Clone, Copy)]
struct RoutedConnection {
    path: ConnectionPath,
    /// The pod that serves the request. Differs from `path.pod` if that pod proxies the request to a backend.
    serving_pod: PodId,
}

/// Identifies an unfinished request by its client group, its index in that group's `PendingRequestTable`, and a counter
/// that tells it apart from later requests that reuse the index.
pub(crate) type IndividualRequestId = (GroupId, u32, u32);

#[derive(Clone, Debug, Default)]
pub(crate) struct PodRequestQueue {
    pub(crate) busy_workers: u32,
    pub(crate) waiting: VecDeque<IndividualRequestId>,
}

/// The request queues of all pods with a concurrency limit.
pub(crate) type PodQueues = BTreeMap<PodId, PodRequestQueue>;

impl ClientGroup {
    /// Schedules the next arrival if the group's requests are simulated individually and none is scheduled.
    pub(crate) fn start_request_arrivals(&mut self, ctx: &mut Ctx<'_>) {
        if self.mode == RequestMode::PerRequest && !self.single_requests.arrival_scheduled {
            self.schedule_next_arrival(ctx);
        }
    }
    pub(crate) fn reschedule_arrival(&mut self, ctx: &mut Ctx<'_>) {
        if self.mode == RequestMode::PerRequest {
            self.single_requests.sent_since_rate_change = 0;
            self.schedule_next_arrival(ctx);
        }
    }
    fn schedule_next_arrival(&mut self, ctx: &mut Ctx<'_>) {
        let mut draw = ctx.draw(Purpose::Arrivals, self.name, self.single_requests.sent + 1);
        let (arrivals, sent) = (ctx.spec.groups[self.id].arrivals, self.single_requests.sent_since_rate_change);
        let next = self.arrival_process.next_arrival(arrivals, ctx.now, sent, &mut draw);
        self.single_requests.arrival_scheduled = next.is_some();
        let generation = self.single_requests.arrival_timer.arm();
        if let Some(at) = next {
            ctx.at(at, Event::Traffic(TrafficEvent::Arrives { group: self.id, generation }));
        }
    }

    /// Sends one client request and schedules the next one.
    pub(crate) fn on_arrival(
        &mut self,
        generation: Generation,
        backends: &Backends,
        queues: &mut PodQueues,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if !self.single_requests.arrival_timer.is_current(generation) {
            return;
        }
        self.single_requests.sent += 1;
        self.single_requests.sent_since_rate_change += 1;
        let number = self.single_requests.sent;
        self.schedule_next_arrival(ctx);
        if self.clients.is_empty() {
            return;
        }
        ledger.sent += 1;
        ledger.in_flight += 1;
        self.attempt_request(number, ctx.spec.groups[self.id].retries, backends, queues, ledger, ctx);
    }

    /// Makes one attempt at a request that is already counted as in flight.
    fn attempt_request(
        &mut self,
        request_number: u64,
        retries_left: u32,
        backends: &Backends,
        queues: &mut PodQueues,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        self.open_initial_connections(backends, ctx);
        ledger.attempts += 1;
        let mut draw = ctx.draw(Purpose::Outcomes, self.name.part(u64::from(retries_left)), request_number);
        let index = draw.below(self.clients.len() as u64) as usize;
        let idempotent = ctx.spec.groups[self.id].idempotent;
        let connects_per_sec = self.client_connects_per_sec(ctx);
        let client = &mut self.clients[index];
        let outcomes = client
            .connect_outcomes_between(ctx.now, ctx.now + CONNTRACK_ODDS_WINDOW, backends)
            .per_lb_node(backends)
            .into_owned();
        let location = client.location;
        // Only requests on unbounded connection pools hold a connection, so skip the search for other pools.
        let is_unbounded = ctx.spec.groups[self.id].connections == Connections::LastUsed;
        let others_hold = is_unbounded && self.single_requests.holds_connection(location);
        let Checkout { result: checkout, loss_chance } =
            client.pool.check_out(&outcomes, backends, idempotent, others_hold, &mut draw);
        // Only attempts that the current rules send to an unreachable pod create a conntrack entry. An attempt that a
        // stale entry misroutes reuses that entry.
        if let ConnectionCheckoutResult::Failed(failure) | ConnectionCheckoutResult::WaitsForIdle(failure) = checkout
            && let (Some(pod), LossCause::BlackHole) = failure
            && location.node().is_some()
            && client.black_holed_pods.iter().any(|(black_holed, _)| *black_holed == pod)
        {
            client.stale_conntrack.record_attempt(pod, ctx.now, connects_per_sec);
        }
        self.update_client_outcomes(index, backends, ctx);
        self.update_distribution(backends);
        if retries_left == 0 {
            ledger.expected_lost += loss_chance + (1.0 - loss_chance) * self.post_connect_loss_fraction();
        }
        let call = IndividualRequest {
            sequence_number: request_number,
            location,
            started_at: ctx.now,
            retries_left,
            state: IndividualRequestState::Failed,
            is_resend: false,
            proxy_pod: None,
            routing_node: None,
            path: None,
        };
        match checkout {
            ConnectionCheckoutResult::Failed(risk) => self.on_attempt_failed(risk, call, ledger, ctx),
            ConnectionCheckoutResult::Acquired(path) => {
                match self.sample_answering_pod(path.pod, backends, &mut draw) {
                    Err(risk) => self.on_attempt_failed(risk, call, ledger, ctx),
                    Ok(serving_pod) => {
                        let connection = RoutedConnection { path, serving_pod };
                        self.process_or_enqueue(connection, call, backends, queues, ledger, ctx);
                    }
                }
            }
            ConnectionCheckoutResult::WaitsForIdle((pod, _)) => self.wait_for_idle_connection(pod, call, ctx),
        }
    }

    fn wait_for_idle_connection(&mut self, pod: Option<PodId>, call: IndividualRequest, ctx: &mut Ctx<'_>) {
        let (index, generation) =
            self.single_requests.insert(IndividualRequest { state: IndividualRequestState::Connecting(pod), ..call });
        let timeout = ctx.spec.groups[self.id].timeout;
        let gives_up = TrafficEvent::GivesUp { group: self.id, call: index, generation };
        ctx.after(timeout, Event::Traffic(gives_up));
    }

    /// Returns how many connections each client opens per second. Clients that reuse connections open so few that this
    /// returns zero for them.
    fn client_connects_per_sec(&self, ctx: &Ctx<'_>) -> f64 {
        match ctx.spec.groups[self.id].connections {
            Connections::New => self.arrival_process.rate.as_f64() / self.clients.len() as f64,
            Connections::KeptAlive { .. } | Connections::LastUsed | Connections::Stream { .. } => 0.0,
        }
    }

    fn process_or_enqueue(
        &mut self,
        route: RoutedConnection,
        request: IndividualRequest,
        backends: &Backends,
        queues: &mut PodQueues,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let RoutedConnection { path, serving_pod: pod } = route;
        let spec = &ctx.spec.groups[self.id];
        let timeout = spec.timeout;
        let front = self.proxy_tier.is_some().then_some(path.pod);
        let held = (spec.connections == Connections::LastUsed).then_some(path);
        let request = IndividualRequest { path: held, proxy_pod: front, routing_node: path.via, ..request };
        let Some(limit) = ctx.spec.apps[self.backend_workload()].concurrency else {
            let latency = self.sample_service_time(pod, request, backends, ctx) + self.proxy_pod_latency(ctx);
            if latency > timeout {
                ledger.in_flight -= 1;
                ledger.abandoned += 1;
                return;
            }
            let (index, generation) = self
                .single_requests
                .insert(IndividualRequest { state: IndividualRequestState::Processing(pod), ..request });
            let answered = TrafficEvent::Answered { group: self.id, call: index, generation };
            return ctx.after(latency + ClientGroup::network_delay(ctx), Event::Traffic(answered));
        };
        let (index, generation) =
            self.single_requests.insert(IndividualRequest { state: IndividualRequestState::Queued(pod), ..request });
        ctx.after(timeout, Event::Traffic(TrafficEvent::GivesUp { group: self.id, call: index, generation }));
        let queue = queues.entry(pod).or_default();
        if queue.busy_workers < limit.max(1) {
            queue.busy_workers += 1;
            self.start_processing(pod, index, generation, backends, ctx);
        } else {
            queue.waiting.push_back((self.id, index, generation));
        }
    }
    fn sample_service_time(&self, pod: PodId, request: IndividualRequest, backends: &Backends, ctx: &Ctx<'_>) -> Span {
        let name = self.name.part(u64::from(request.retries_left));
        let mut draw = ctx.draw(Purpose::ServiceTime, name, request.sequence_number);
        let service_time =
            service_time_dist(&ctx.spec.apps[self.backend_workload()], backends.cpus_contended).sample(&mut draw);
        let warm_up_factor = if backends.pods[pod].is_at_full_speed() { 1 } else { 2 };
        service_time * (u64::from(backends.serving_behaviour_of(pod).slowdown_factor) * warm_up_factor)
    }
    /// Starts processing a request on the pod. Returns `false` if the client is no longer waiting for it.
    pub(crate) fn start_processing(
        &mut self,
        pod: PodId,
        slot_index: u32,
        generation: u32,
        backends: &Backends,
        ctx: &mut Ctx<'_>,
    ) -> bool {
        let Some(call) = self.single_requests.get(slot_index, generation) else { return false };
        let service_time = self.sample_service_time(pod, call, backends, ctx);
        let answered_in = service_time + self.proxy_pod_latency(ctx);
        let gives_up_at = call.started_at + ctx.spec.groups[self.id].timeout;
        let in_time = ctx.now + answered_in <= gives_up_at;
        if in_time || call.started_at == ctx.now {
            self.single_requests
                .update(slot_index, IndividualRequest { state: IndividualRequestState::Processing(pod), ..call });
        }
        if in_time {
            let answered = TrafficEvent::Answered { group: self.id, call: slot_index, generation };
            // A request that the pod finishes in time counts as answered, so deliver its response before the timeout.
            let response_at = ctx.now + answered_in + ClientGroup::network_delay(ctx);
            ctx.at(response_at.min(gives_up_at - Span::nanos(1)), Event::Traffic(answered));
        }
        let process = backends.pods[pod].generation();
        ctx.after(service_time, Event::Traffic(TrafficEvent::Frees { pod, process }));
        true
    }

    /// Completes a request. Its connection returns to the pool or goes to a request that is waiting for one.
    pub(crate) fn complete_request(
        &mut self,
        slot_index: u32,
        generation: u32,
        backends: &Backends,
        queues: &mut PodQueues,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(call) = self.single_requests.take(slot_index, generation) else { return };
        ledger.in_flight -= 1;
        ledger.ok += 1;
        let (Some(path), Ok(client)) = (call.path, self.find_client(call.location)) else { return };
        let ConnectionPool::Mru(pool) = &mut self.clients[client].pool else { return };
        if !pool.try_return_to_pool(path, backends) {
            return;
        }
        if let Some(waiting) = self.single_requests.take_oldest_connecting(call.location)
            && let Some(path) = pool.pop_most_recent()
        {
            let name = self.name.part(u64::from(waiting.retries_left)).part(1);
            let mut draw = ctx.draw(Purpose::Outcomes, name, waiting.sequence_number);
            return match self.sample_answering_pod(path.pod, backends, &mut draw) {
                Ok(pod) => self.process_or_enqueue(
                    RoutedConnection { path, serving_pod: pod },
                    waiting,
                    backends,
                    queues,
                    ledger,
                    ctx,
                ),
                Err(risk) => self.on_attempt_failed(risk, waiting, ledger, ctx),
            };
        }
        self.update_client_outcomes(client, backends, ctx);
    }
    /// Handles a client timeout: the request queued too long, never got a connection, or was processed too slowly.
    pub(crate) fn on_client_timeout(
        &mut self,
        slot_index: u32,
        generation: u32,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(call) = self.single_requests.take(slot_index, generation) else { return };
        match call.state {
            IndividualRequestState::Queued(pod) => {
                // Only the time that this request waited in the pod's queue counts as time at risk.
                self.time_at_risk.add_request_loss_window(call.started_at, ctx.now);
                let (group, lasting) = (self.id, ctx.now.since(call.started_at));
                ctx.note(Fact::Exposed { group, pod: Some(pod), loss: LossCause::Overload, lasting });
                self.on_attempt_interrupted((Some(pod), LossCause::Overload), call, ledger, ctx);
            }
            IndividualRequestState::Connecting(pod) => {
                self.on_attempt_interrupted((pod, LossCause::BlackHole), call, ledger, ctx);
            }
            IndividualRequestState::Processing(_) | IndividualRequestState::Failed => {
                ledger.in_flight -= 1;
                ledger.abandoned += 1;
            }
        }
    }
    pub(crate) fn retry_request(
        &mut self,
        slot_index: u32,
        generation: u32,
        backends: &Backends,
        queues: &mut PodQueues,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if self.clients.is_empty() {
            return;
        }
        let Some(call) = self.single_requests.take(slot_index, generation) else { return };
        ledger.attempts -= u64::from(call.is_resend);
        self.attempt_request(call.sequence_number, call.retries_left, backends, queues, ledger, ctx);
    }

    /// Fails a request that was already sent. If it has no retries left, also adds 1 to `expected_lost`, the
    /// statistical mean of lost requests, because `attempt_request` could not foresee this loss.
    fn on_attempt_interrupted(
        &mut self,
        risk: PodAndLossCause,
        request: IndividualRequest,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        if request.retries_left == 0 {
            ledger.expected_lost += 1.0;
        }
        self.on_attempt_failed(risk, request, ledger, ctx);
    }

    /// Handles a failed attempt: schedules a retry if one is allowed, and otherwise counts the request as lost.
    fn on_attempt_failed(
        &mut self,
        risk: PodAndLossCause,
        request: IndividualRequest,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let spec = &ctx.spec.groups[self.id];
        let (pod, loss) = risk;
        if request.retries_left > 0
            && within_retry_budget(spec.retry_budget, self.single_requests.retried, self.single_requests.sent)
        {
            self.single_requests.retried += 1;
            // The client's timeout has been running since the attempt began.
            let waited = ctx.now.since(request.started_at);
            let wait = failure_detection_delay(loss, spec.timeout).saturating_sub(waited) + spec.retry_backoff;
            let again = IndividualRequest {
                retries_left: request.retries_left - 1,
                state: IndividualRequestState::Failed,
                ..request
            };
            let (index, generation) = self.single_requests.insert(again);
            let retries = TrafficEvent::Retries { group: self.id, call: index, generation };
            return ctx.after(wait, Event::Traffic(retries));
        }
        if request.retries_left > 0 {
            ledger.expected_lost += 1.0;
        }
        let is_integrated = self.integrates_failures(ctx) && request.state == IndividualRequestState::Failed;
        if !is_integrated {
            self.add_downtime(risk, gap_s(spec.rate_at(request.started_at)), ctx);
        }
        ledger.in_flight -= 1;
        ledger.lost[loss as usize] += 1;
        ctx.note(Fact::RequestsLost { group: self.id, pod, loss, count: 1, since: request.started_at });
    }

    /// Applies a pod's shutdown or failure to the requests to it that are simulated one by one. Each lost request also
    /// adds 1 to `expected_lost`, the statistical mean of lost requests.
    pub(crate) fn interrupt_singles_to(
        &mut self,
        pod: PodId,
        interruption: ConnectionInterruption,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let spec = &ctx.spec.groups[self.id];
        let (delay, now, tier) = (ClientGroup::network_delay(ctx), ctx.now, self.proxy_tier.clone());
        let outcome_of = |request: &IndividualRequest| {
            let stage = |delay| {
                if now.since(request.started_at) < delay { RequestStage::InTransit } else { RequestStage::Processing }
            };
            match &tier {
                Some(tier) if request.proxy_pod != Some(pod) => {
                    tier.outcome_of_backend_failure(interruption, stage(tier.delay_to_backend), spec.idempotent)
                }
                Some(_) | None => in_flight_outcome(interruption, stage(delay), spec.connections, spec.idempotent),
            }
        };
        let is_via_pod = |request: &IndividualRequest| {
            request.proxy_pod == Some(pod) && request.state != IndividualRequestState::Failed
        };
        let is_at_pod = |request: &IndividualRequest| match request.state {
            IndividualRequestState::Processing(on) | IndividualRequestState::Queued(on) => on == pod,
            IndividualRequestState::Connecting(_) | IndividualRequestState::Failed => false,
        };
        let hit = self.single_requests.take_where(|request| {
            (is_at_pod(request) || is_via_pod(request)) && outcome_of(request) != InFlightOutcome::Unaffected
        });
        let hit = hit.into_iter().map(|request| (outcome_of(&request), request)).collect();
        self.resolve_interrupted(Some(pod), hit, ledger, ctx);
    }
    /// Applies a load balancer target's failure to the individually simulated requests that went through it.
    pub(crate) fn interrupt_singles_via(
        &mut self,
        target: LbTarget,
        interruption: ConnectionInterruption,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let spec = &ctx.spec.groups[self.id];
        let (delay, now) = (ClientGroup::network_delay(ctx), ctx.now);
        let outcome_of = |request: &IndividualRequest| {
            let stage =
                if now.since(request.started_at) < delay { RequestStage::InTransit } else { RequestStage::Processing };
            in_flight_outcome(interruption, stage, spec.connections, spec.idempotent)
        };
        let hit = self.single_requests.take_where(|request| {
            request.location == ClientLocation::Outside && request.goes_through_lb_target(target)
        });
        let hit = hit.into_iter().map(|request| (outcome_of(&request), request)).collect();
        self.resolve_interrupted(None, hit, ledger, ctx);
    }
    fn resolve_interrupted(
        &mut self,
        pod: Option<PodId>,
        interrupted_requests: Vec<(InFlightOutcome, IndividualRequest)>,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        for (outcome, call) in interrupted_requests {
            match outcome {
                InFlightOutcome::Unaffected => {}
                InFlightOutcome::Resent => {
                    let resend = IndividualRequest { state: IndividualRequestState::Failed, is_resend: true, ..call };
                    let (index, generation) = self.single_requests.insert(resend);
                    let again = TrafficEvent::Retries { group: self.id, call: index, generation };
                    ctx.after(Span::ZERO, Event::Traffic(again));
                }
                InFlightOutcome::Lost(loss) => {
                    self.on_attempt_interrupted((pod, loss), call, ledger, ctx);
                }
            }
        }
    }
    /// Fails the in-flight requests of clients on a node that has lost its network link.
    pub(crate) fn fail_singles_from(&mut self, node: NodeId, ledger: &mut RequestTotals, ctx: &mut Ctx<'_>) {
        let is_from_node = |call: &IndividualRequest| {
            call.location.node() == Some(node) && call.state != IndividualRequestState::Failed
        };
        for call in self.single_requests.take_where(is_from_node) {
            self.on_attempt_interrupted((None, LossCause::BlackHole), call, ledger, ctx);
        }
    }
}

/// To find one request's chance of hitting a stale conntrack entry, that chance is averaged over this long after the
/// request is sent.
const CONNTRACK_ODDS_WINDOW: Span = Span::millis(10);

fn within_retry_budget(budget: Option<Ratio>, retried: u64, sent: u64) -> bool {
    budget.is_none_or(|share| u128::from(retried + 1) * 1_000_000 <= u128::from(sent) * u128::from(share.ppm()))
}
