//! Interrupts in-flight requests that were already counted as answered.
//!
//! A request belongs to the interval in which it was sent. An interruption (a "cut") samples the requests of each
//! recent interval that are still in flight, based on the service time distribution. It never resamples the interval
//! itself.

use super::backends::Backends;
use super::balanced::ThroughTarget;
use super::crowd::Shares;
use super::exposure::Peril;
use super::groups::{Group, Manner, Seat};
use super::ledger::{Latency, Ledger};
use super::service_time::{ServiceTime, ServiceTimes};
use super::settle::{Flow, Past};
use crate::base::{Span, Time};
use crate::engine::Draw;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::{Fact, Loss};
use crate::world::purpose::Purpose;
use crate::world::spec::{Connections, Place};
use crate::world::tables::targets::Target;

/// What a pod's shutdown step or failure does to its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Blow {
    /// The process has exited, so all connections are reset.
    Cut,
    /// The process keeps serving but tells clients to reconnect elsewhere: streams immediately, others in their next
    /// response.
    Announce,
    /// The process stops accepting connections, closes idle ones and finishes in-flight requests.
    Close,
    /// The process stops accepting connections, after all keep-alive clients have been told to reconnect.
    CloseTold,
    /// The pod becomes unreachable, and its packets are dropped.
    Vanish,
}

/// The stage that an in-flight request has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Zone {
    /// In transit to the pod: sent less than one network delay ago.
    Wire,
    /// Being processed by the pod.
    Service,
    /// In the listen backlog: arrived less than this long ago and not yet accepted, because the shared CPUs are
    /// contended.
    Backlog(Span),
}

/// The outcome for in-flight requests when their pod shuts down or fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Spared,
    /// The client library transparently resends the request on a new connection.
    Repeated,
    Lost(Loss),
}

/// Returns the outcome of `blow` for requests at stage `zone`. Closing a connection with a request in transit is the
/// idle-close race, after which only idempotent requests are resent (Go `net/http` Transport `shouldRetryRequest`, RFC
/// 9110 section 9.2.2).
pub(super) fn fate(blow: Blow, zone: Zone, connections: Connections, idempotent: bool) -> Fate {
    let kept = match connections {
        Connections::New => false,
        Connections::KeptAlive { .. } | Connections::LastUsed | Connections::Stream { .. } => true,
    };
    match (blow, zone) {
        (Blow::Vanish, Zone::Wire | Zone::Service | Zone::Backlog(_)) => Fate::Lost(Loss::BlackHole),
        (Blow::Cut, Zone::Service | Zone::Backlog(_)) => Fate::Lost(Loss::Reset),
        (Blow::Announce, Zone::Wire | Zone::Service | Zone::Backlog(_)) => Fate::Spared,
        // Closing a listening socket resets connections that it has not yet accepted: tcp(7), listen(2).
        (Blow::Close | Blow::CloseTold, Zone::Backlog(_)) if !kept => Fate::Lost(Loss::Reset),
        (Blow::Close | Blow::CloseTold, Zone::Backlog(_)) => Fate::Spared,
        (Blow::Close | Blow::CloseTold, Zone::Service) => Fate::Spared,
        (Blow::Cut | Blow::Close | Blow::CloseTold, Zone::Wire) if !kept => Fate::Lost(Loss::Refused),
        (Blow::CloseTold, Zone::Wire) => Fate::Spared,
        (Blow::Cut | Blow::Close, Zone::Wire) if idempotent => Fate::Repeated,
        (Blow::Cut | Blow::Close, Zone::Wire) => Fate::Lost(Loss::Reset),
    }
}

impl Group {
    /// Applies a pod's shutdown step or failure to in-flight requests. Call this after settling up to now and before
    /// updating `backends`.
    pub(super) fn strike(
        &mut self,
        pod: PodId,
        blow: Blow,
        backends: &Backends,
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        if self.manner == Manner::Streams {
            return self.strike_streams(pod, blow, ledger, ctx);
        }
        let at_end = self.tier.is_some() && backends.app(pod) == self.end();
        let (time, delay) = self.times_at(pod, backends, ctx);
        let stays = self.stays_of(pod);
        let part = move |past: &Past| past.part_at(pod, &stays);
        let closes = matches!(blow, Blow::Close | Blow::CloseTold);
        let backlog = Zone::Backlog(self.waits_to_be_accepted(ctx));
        for zone in [Zone::Wire, Zone::Service].into_iter().chain(closes.then_some(backlog)) {
            let spec = &ctx.spec.groups[self.id];
            let fate = match &self.tier {
                Some(tier) if at_end => tier.fate(blow, zone, spec.idempotent),
                Some(_) | None => fate(blow, zone, spec.connections, spec.idempotent),
            };
            let fate = if zone == Zone::Wire && !at_end { self.made_elsewhere(fate, ctx) } else { fate };
            self.befall(Some(pod), fate, (zone, delay), time, &part, ledger, ctx);
        }
        self.strike_calls(pod, blow, ledger, ctx);
        if matches!(blow, Blow::Cut | Blow::Vanish) {
            // The pod has no in-flight requests left, so a later failure must not count them again.
            self.is_cut_off(pod, ctx.now);
        }
        if !at_end && !matches!(blow, Blow::Vanish | Blow::Announce) {
            self.clients.iter_mut().for_each(|client| client.pool.close(pod, backends));
        }
    }

    /// Returns how long a new connection waits in the listen backlog under CPU contention. This is half of the latency
    /// that contention adds; the other half is spent processing.
    fn waits_to_be_accepted(&self, ctx: &Ctx<'_>) -> Span {
        let app = &ctx.spec.apps[self.end()];
        app.latency_busy.map_or(Span::ZERO, |busy| busy.median().saturating_sub(app.latency.median()) / 2)
    }

    /// Returns the pod's service times and the time that a request takes to reach the pod.
    fn times_at(&self, pod: PodId, backends: &Backends, ctx: &Ctx<'_>) -> (ServiceTimes, Span) {
        let delay = Group::delay(ctx);
        match &self.tier {
            Some(tier) if backends.app(pod) == tier.end => {
                (self.service_times(pod, backends, ctx).after(tier.adds(delay)), tier.reaches_after)
            }
            Some(_) => {
                let passes = self.shares.listed().iter().find(|share| share.front == Some(pod));
                let behind = passes.map_or(pod, |share| share.pod);
                (self.whole_times(behind, backends, ctx), delay)
            }
            None => (self.service_times(pod, backends, ctx), delay),
        }
    }

    /// Interrupts the in-flight requests through a load balancer target, because its node became unreachable or the
    /// load balancer closed its connections.
    pub(super) fn strike_target(
        &mut self,
        target: Target,
        blow: Blow,
        backends: &Backends,
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        self.strike_calls_by(target, blow, ledger, ctx);
        if matches!(target, Target::Node(_)) && ctx.spec.groups[self.id].place != Place::Outside {
            return;
        }
        let through = ThroughTarget::new(target, self.app, backends, ctx.now);
        // Equal shares (`Shares::Even`) are never used behind a load balancer, so the explicit lists are complete.
        let before = self.past.iter().flat_map(|past| through.among(&past.shares, past.flow.from));
        let Some(pod) = through.among(&self.shares, ctx.now).chain(before).next().map(|share| share.pod) else {
            return;
        };
        let time = self.whole_times(pod, backends, ctx);
        let part = |past: &Past| through.part_of(past);
        let spec = &ctx.spec.groups[self.id];
        let of = |zone| fate(blow, zone, spec.connections, spec.idempotent);
        for (zone, fate) in [(Zone::Wire, self.made_elsewhere(of(Zone::Wire), ctx)), (Zone::Service, of(Zone::Service))]
        {
            self.befall(None, fate, (zone, Group::delay(ctx)), time, &part, ledger, ctx);
        }
        self.past.iter_mut().for_each(|past| through.remove_from(past));
    }

    /// Fails the in-flight requests of clients on a node that has lost its network link.
    pub(super) fn strike_client(&mut self, node: NodeId, backends: &Backends, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let on_node = self.clients.iter().filter(|client| client.seat.node() == Some(node)).count();
        if on_node == 0 || self.manner == Manner::Streams {
            return;
        }
        let Some(time) = self.first_pod().map(|pod| self.whole_times(pod, backends, ctx)) else { return };
        let part = move |past: &Past| (on_node as f64 / past.clients as f64).min(1.0);
        for zone in [Zone::Wire, Zone::Service] {
            self.befall(None, Fate::Lost(Loss::BlackHole), (zone, Group::delay(ctx)), time, &part, ledger, ctx);
        }
        self.silence_calls(node, ledger, ctx);
    }

    /// Counts a removed client's in-flight requests as abandoned.
    pub(super) fn abandon(&mut self, seat: Seat, backends: &Backends, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let Some(time) = self.first_pod().map(|pod| self.whole_times(pod, backends, ctx)) else { return };
        let part = |past: &Past| (1.0 / past.clients as f64).min(1.0);
        for zone in [Zone::Wire, Zone::Service] {
            let gone: u64 = self.thin((zone, Group::delay(ctx)), time, &part, ctx).iter().map(|flow| flow.count).sum();
            ledger.ok -= gone;
            ledger.abandoned += gone;
        }
        let gone = self.calls.abandon(seat);
        ledger.in_flight -= gone;
        ledger.abandoned += gone;
    }

    /// At the end of the run, moves the requests that are still in flight from `ok` to `in_flight`.
    pub(super) fn leave_open(&mut self, backends: &Backends, ledger: &mut Ledger, ctx: &Ctx<'_>) {
        let listed = self.past.iter().flat_map(|past| past.shares.listed().iter().map(|share| share.pod));
        let mut pods: Vec<PodId> = listed.chain(self.crowded_pods()).collect();
        pods.sort_unstable();
        pods.dedup();
        for pod in pods {
            let time = self.whole_times(pod, backends, ctx);
            let stays = self.stays_of(pod);
            let part = move |past: &Past| match &past.shares {
                Shares::Listed(shares) => {
                    shares.iter().filter(|share| share.pod == pod).map(|share| share.part).sum::<f64>()
                }
                Shares::Even(_) => past.part_at(pod, &stays),
            };
            for zone in [Zone::Wire, Zone::Service] {
                let open: u64 =
                    self.thin((zone, Group::delay(ctx)), time, &part, ctx).iter().map(|flow| flow.count).sum();
                ledger.ok -= open;
                ledger.in_flight += open;
            }
        }
        self.past.clear();
    }

    /// Records the longest outage and the total time at risk at the end of the run.
    pub(super) fn close_books(&mut self, ledger: &mut Ledger, ctx: &Ctx<'_>) {
        self.set_outage(ledger, ctx.now);
        ledger.exposed = self.exposure.length(ctx.now);
    }

    /// Computes the ledger's latency percentiles from the service time distribution.
    pub(super) fn sum_latencies(&self, ledger: &mut Ledger, ctx: &Ctx<'_>) {
        let time = ServiceTime::new(ctx.spec.apps[self.end()].latency, true, ctx.spec.groups[self.id].timeout);
        let time = time.delayed(self.head(ctx));
        if self.manner != Manner::Streams && ledger.ok > 0 {
            let max = time.quantile(1.0 - 1.0 / ledger.ok as f64);
            ledger.latency = Latency { p50: time.quantile(0.5), p99: time.quantile(0.99), max };
        }
    }

    /// Applies `fate` to the in-flight requests at stage `zone`. `part` gives the affected fraction of each past
    /// interval.
    #[allow(clippy::too_many_arguments)]
    fn befall(
        &mut self,
        pod: Option<PodId>,
        fate: Fate,
        (zone, delay): (Zone, Span),
        time: ServiceTimes,
        part: &dyn Fn(&Past) -> f64,
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        if fate == Fate::Spared {
            return;
        }
        let flows = self.thin((zone, delay), time, part, ctx);
        let began = flows.iter().map(|flow| flow.from).min();
        let busy = flows.iter().any(|flow| flow.busy);
        for flow in flows {
            ledger.ok -= flow.count;
            match fate {
                Fate::Spared => ledger.ok += flow.count,
                Fate::Repeated => {
                    ledger.in_flight += flow.count;
                    self.retries.push(Flow { from: ctx.now, to: ctx.now, repeat: true, ..flow });
                }
                Fate::Lost(loss) => {
                    let since = match zone {
                        Zone::Wire => delay,
                        Zone::Backlog(waits) => delay + waits,
                        Zone::Service => time.when(flow.busy).longest() + delay,
                    };
                    let from = flow.from.max(ctx.now - since);
                    self.fail((pod, loss), Flow { from, ..flow }.as_noticed(ctx.now), ledger, ctx);
                }
            }
        }
        if let (Fate::Lost(loss), Some(began)) = (fate, began) {
            self.expose((pod, loss), began, (zone, delay), time.when(busy), ctx);
        }
    }

    /// Retroactively records time at risk for the period in which the interrupted requests could have been sent.
    fn expose(&mut self, peril: Peril, began: Time, (zone, delay): (Zone, Span), time: ServiceTime, ctx: &mut Ctx<'_>) {
        let reach = match zone {
            Zone::Wire => delay,
            Zone::Backlog(waits) => delay + waits,
            Zone::Service => delay + time.typical(),
        };
        let from = began.max(ctx.now - reach);
        if from < ctx.now {
            self.exposure.add(from, ctx.now);
            let (pod, loss) = peril;
            ctx.note(Fact::Exposed { group: self.id, pod, loss, lasting: ctx.now.since(from) });
        }
    }

    /// Removes and returns the requests of recent intervals that are now at stage `zone`. `part` gives the affected
    /// fraction of each interval.
    fn thin(
        &mut self,
        (zone, delay): (Zone, Span),
        time: ServiceTimes,
        part: &dyn Fn(&Past) -> f64,
        ctx: &Ctx<'_>,
    ) -> Vec<Flow> {
        let mut draw: Draw = ctx.draw(Purpose::InFlight, self.name, self.cuts);
        self.cuts += 1;
        let mut taken = Vec::new();
        for past in self.past.iter_mut().rev() {
            let share = part(past) * share_in(zone, past.flow, ctx.now, delay, time.when(past.flow.busy));
            if share <= 0.0 {
                continue;
            }
            let of_left = if past.left > 0.0 { (share / past.left).min(1.0) } else { 0.0 };
            past.left = (past.left - share).max(0.0);
            let count = draw.binomial(past.flow.count, of_left);
            let mean = past.flow.mean * of_left;
            past.flow.count -= count;
            past.flow.mean -= mean;
            taken.push(Flow { count, mean, ..past.flow });
        }
        taken
    }

    fn strike_streams(&mut self, pod: PodId, blow: Blow, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let streams = self.streams(pod);
        let lost = match blow {
            Blow::Close => return,
            Blow::Cut | Blow::Vanish => streams,
            Blow::Announce | Blow::CloseTold => 0,
        };
        for client in &mut self.clients {
            client.pool.open.retain(|open| open.path.pod != pod);
        }
        self.end_streams(Some(pod), (streams, lost), ledger, ctx);
    }

    /// Records that `streams` streams have ended, of which `lost` were dropped.
    pub(super) fn end_streams(
        &mut self,
        pod: Option<PodId>,
        (streams, lost): (u64, u64),
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        ledger.in_flight -= streams;
        ledger.ok += streams - lost;
        if lost > 0 {
            let flow = Flow {
                from: ctx.now,
                to: ctx.now,
                count: lost,
                mean: lost as f64,
                tries: 0,
                repeat: false,
                busy: false,
            };
            self.fail((pod, Loss::StreamDropped), flow, ledger, ctx);
            let lasting = Group::delay(ctx).max(Span::nanos(1));
            self.exposure.add(ctx.now - lasting, ctx.now);
            ctx.note(Fact::Exposed { group: self.id, pod, loss: Loss::StreamDropped, lasting });
        }
    }
}

impl Flow {
    /// Moves requests that have retries left to `now`, the time at which their clients notice the failure.
    fn as_noticed(self, now: Time) -> Flow {
        if self.tries > 0 { Flow { from: now, to: now, ..self } } else { self }
    }
}

/// Returns the fraction of the flow's requests that are at stage `zone` at `now`.
fn share_in(zone: Zone, flow: Flow, now: Time, delay: Span, time: ServiceTime) -> f64 {
    let young = now.since(flow.to);
    let old = now.since(flow.from).max(young + Span::nanos(1));
    let length = (old - young).as_secs_f64();
    match zone {
        Zone::Wire => (old.min(delay) - young.min(delay)).as_secs_f64() / length,
        Zone::Service => time.under_way(young - delay, old - delay) / length,
        Zone::Backlog(waits) if flow.busy => {
            let arrived = |age: Span| (age.max(delay) - delay).min(waits);
            (arrived(old) - arrived(young)).as_secs_f64() / length
        }
        Zone::Backlog(_) => 0.0,
    }
}
