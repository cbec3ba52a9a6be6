//! Client groups: their clients, the pods that those can reach, and their open connections.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use super::TrafficEvent;
use super::arrivals::Clock;
use super::backends::{Backends, Life};
use super::busy::Busy;
use super::calls::Calls;
use super::connections::Pool;
use super::conntrack::Stale;
use super::crowd::{Crowd, Shares};
use super::exposure::{Exposure, Peril};
use super::fronts::Tier;
use super::ledger::Ledger;
use super::picks::Picks;
use super::service_time::{ServiceTimes, law, longest};
use super::settle::{Flow, Past};
use super::tally::{Part, Tally};
use super::target_classes::{ClassSnapshot, Via};
use super::view::Views;
use crate::base::{Name, Rate, Span, Time};
use crate::engine::Timer;
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::{Connections, GroupSpec, Place, Settling, Spec};

/// The runtime state of a client group.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) id: GroupId,
    pub(super) name: Name,
    /// The workload that the clients connect to: the front tier if there is one, otherwise the backend itself.
    pub(super) app: AppId,
    /// The front tier (such as an ingress controller) that requests pass through, if any.
    pub(super) tier: Option<Box<Tier>>,
    pub(super) manner: Manner,
    /// The clients, sorted by location. Each sends an equal share of the group's requests.
    pub(super) clients: Vec<Client>,
    pub(super) clock: Clock,
    /// All requests sent before this time have been assigned an outcome.
    pub(super) settled: Time,
    /// Number of intervals settled so far. Keys their random samples.
    pub(super) interval: u64,
    /// Number of times that in-flight requests were sampled. Keys those random samples.
    pub(super) cuts: u64,
    /// The current distribution of answered requests over pods.
    pub(super) shares: Shares,
    /// The classes of load balancer targets that `shares` refers to.
    pub(super) classes: Option<Arc<[ClassSnapshot]>>,
    /// Each client's endpoints while the optimization for large, healthy workloads is in use. Otherwise empty.
    pub(super) crowds: Vec<Crowd>,
    /// Causes of failure after connecting, each with its fraction of the requests that reach a pod.
    pub(super) beyond: Arc<[(Peril, f64)]>,
    /// The outcome probabilities of all clients, summed.
    pub(super) tally: Tally,
    /// Whether any client's contribution to `tally` was recomputed since the last `refresh`.
    pub(super) has_moved: bool,
    /// Whether the connections that existed before the run have been opened.
    stood: bool,
    /// Cached distribution of busy connections for unbounded pools, keyed by request rate, client count and CPU
    /// contention.
    need: Option<((Rate, usize, bool), Arc<Busy>)>,
    /// Total requests sent over keep-alive connections, as `(count, expected count)`.
    pub(super) sent: (u64, f64),
    /// Recent intervals whose requests are counted as answered but may still be in flight.
    pub(super) past: VecDeque<Past>,
    /// Whether `past` may be out of time order, which only retries cause.
    pub(super) is_past_unordered: bool,
    /// Failed attempts that are waiting for their retry.
    pub(super) retries: Vec<Flow>,
    /// The longest possible time from sending a request to its response.
    pub(super) reach: Span,
    /// The fraction of requests that exceed the client timeout, indexed by `[CPUs contended][pod at full speed]`.
    pub(super) given_up: [[f64; 2]; 2],
    pub(super) exposure: Exposure,
    /// Start of the current total outage, in which every request fails.
    outage: Option<Time>,
    pub(super) calls: Calls,
    stale_alarm: Timer,
}

/// How a client group's requests are simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    /// As counts per interval, without individual requests.
    Counts,
    /// Individually, with events for each request.
    Calls,
    /// As long-lived streams.
    Streams,
}

/// Where a client runs: on a node, in a pod or outside the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Seat {
    Node(NodeId),
    Pod(PodId, NodeId),
    Outside,
}

/// One client of a group.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) seat: Seat,
    name: Name,
    pub(super) picks: Picks,
    /// The unresponsive pods that the client can select, each with its fraction of new connections.
    pub(super) holes: Arc<[(PodId, f64)]>,
    pub(super) pool: Pool,
    pub(super) stale: Stale,
    /// The version of `stale` when `part` was last computed.
    counted: u64,
    /// The client's contribution to the group's `Tally`.
    part: Part,
    /// The group's `sent` total when this client's pool was last updated. Used while the pool is reconnecting.
    mark: (u64, f64),
}

/// The fraction of a client group's answered requests that goes to a pod, optionally through a load balancer target.
#[derive(Clone, Copy, Debug)]
pub(super) struct Share {
    pub(super) via: Via,
    /// The front-tier pod that these requests pass through, if any.
    pub(super) front: Option<PodId>,
    pub(super) pod: PodId,
    pub(super) part: f64,
}

impl Share {
    /// Whether these requests go to or through the pod.
    pub(super) fn passes(&self, pod: PodId) -> bool {
        self.pod == pod || self.front == Some(pod)
    }
}

impl Seat {
    /// Whether a change on node `at` (`None`: anywhere in the cluster) affects a client at this location.
    pub(super) fn minds(self, at: Option<NodeId>) -> bool {
        at.is_none() || self.node().is_none() || self.node() == at
    }
    pub(super) fn node(self) -> Option<NodeId> {
        match self {
            Seat::Node(node) | Seat::Pod(_, node) => Some(node),
            Seat::Outside => None,
        }
    }
}

impl Client {
    /// Whether the client's pool is reopening connections with no risk of losing a request.
    pub(super) fn refills(&self) -> bool {
        self.part.refills
    }
    /// Returns the group's requests since the last call as `(count, expected count)`, given its running total `sent`.
    pub(super) fn since_mark(&mut self, sent: (u64, f64)) -> (u64, f64) {
        let (count, mean) = std::mem::replace(&mut self.mark, sent);
        (sent.0 - count, sent.1 - mean)
    }
    /// Returns the outcome probabilities of connections opened between `from` and `to`, including stale conntrack
    /// entries.
    pub(super) fn picks_between(&self, from: Time, to: Time, backends: &Backends) -> Cow<'_, Picks> {
        let Some(node) = self.seat.node() else { return Cow::Borrowed(&self.picks) };
        let met = self.stale.shares(from, to);
        match met.is_empty() {
            true => Cow::Borrowed(&self.picks),
            false => Cow::Owned(self.picks.with_stale(&met, node, backends)),
        }
    }
}

impl Group {
    pub(super) fn new(id: GroupId, ctx: &mut Ctx<'_>) -> Group {
        let spec = &ctx.spec.groups[id];
        let app = &ctx.spec.apps[spec.app];
        let name = Name::new(&app.name).with(Name::new(&spec.name));
        let tier = spec.via.map(|front| Box::new(Tier::new(front, spec.app, spec.timeout, ctx)));
        let delay = Group::delay(ctx);
        let head = tier.as_ref().map_or(Span::ZERO, |tier| tier.adds(delay));
        let time = |warm| ServiceTimes::new(app, warm, spec.timeout).delayed(head);
        let group = Group {
            id,
            name,
            app: spec.via.unwrap_or(spec.app),
            tier,
            manner: manner(spec, queues(spec.app, ctx.spec)),
            clients: Vec::new(),
            clock: Clock::new(spec, name, ctx.draws, ctx.now),
            settled: ctx.now,
            interval: 0,
            cuts: 0,
            shares: Shares::Listed(Arc::new([])),
            classes: None,
            crowds: Vec::new(),
            beyond: Arc::new([]),
            tally: Tally::default(),
            has_moved: false,
            stood: false,
            need: None,
            sent: (0, 0.0),
            past: VecDeque::new(),
            is_past_unordered: false,
            retries: Vec::new(),
            reach: time(app.warm_up.is_zero()).slowed(app.flaw.slower).longest() + delay,
            given_up: [false, true].map(|work| [false, true].map(|warm| time(warm).when(work).too_long())),
            exposure: Exposure::default(),
            outage: None,
            calls: Calls::default(),
            stale_alarm: Timer::default(),
        };
        if let Some(at) = spec.next_change(ctx.now) {
            ctx.at(at, Event::Traffic(TrafficEvent::RateTurns { group: id }));
        }
        group
    }

    /// Whether the group's requests go to or through this workload.
    pub(super) fn asks(&self, app: AppId) -> bool {
        self.app == app || self.end() == app
    }
    /// Returns the backend workload that finally answers the requests.
    pub(super) fn end(&self) -> AppId {
        self.tier.as_ref().map_or(self.app, |tier| tier.end)
    }
    /// Returns the latency that the front tier adds to a request, or zero without one.
    pub(super) fn head(&self, ctx: &Ctx<'_>) -> Span {
        self.tier.as_ref().map_or(Span::ZERO, |tier| tier.adds(Group::delay(ctx)))
    }
    /// Recomputes the group's clients and their outcome probabilities from the cluster state. Settle up to now first.
    /// If `at` is set, only that node or its rules changed, so clients on other nodes are skipped.
    pub(super) fn refresh(
        &mut self,
        at: Option<NodeId>,
        backends: &Backends,
        views: &mut Views,
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        // Per-client lists are not maintained while equal shares are in use, so refresh every client.
        let at = if self.disperse() { None } else { at };
        match at {
            Some(node) => self.enlist_at(node, backends, views, ledger, ctx),
            None => self.enlist(backends, views, ledger, ctx),
        }
        let at = if self.stood && self.learn_need(backends, ctx) { None } else { at };
        let (places, app) = (self.places_at(at), self.app);
        for place in places.clone() {
            let client = &mut self.clients[place];
            if !client.seat.minds(at) {
                continue;
            }
            match client.seat {
                Seat::Node(node) | Seat::Pod(_, node) => client.picks.follow_node(node, app, views, backends),
                Seat::Outside => {
                    client.picks = Picks::from_outside(app, ctx.spec.groups[self.id].timeout, backends, ctx);
                    self.classes = client.picks.classes();
                }
            }
            if !client.holes.is_empty() || !client.picks.bad.is_empty() {
                client.holes = client.picks.holes();
            }
            if ctx.now == Time::ZERO && self.manner != Manner::Streams {
                let mut draw = ctx.draws.at(Purpose::Placement as u16, self.name.with(client.name), 0);
                client.pool.stand(&client.picks, backends, &mut draw);
            }
        }
        if self.manner == Manner::Streams {
            self.reopen_streams(backends, ledger, ctx);
        }
        for place in places {
            if self.clients[place].seat.minds(at) {
                self.count(place, backends, ctx);
            }
        }
        self.arm_stale(ctx);
        self.count_restless(backends, ctx);
        if let Some(tier) = &mut self.tier {
            tier.look(&self.clients, self.id, backends, views, ctx);
        }
        self.share_out(backends);
        self.exposure.set(self.id, self.perils(), ctx.now, &mut ctx.out.facts);
        self.set_outage(ledger, ctx.now);
        self.start_calls(ctx);
        self.gather(views, backends, ctx);
        self.has_moved = false;
    }
    /// Updates the distribution of busy connections for unbounded pools. Returns whether it changed.
    fn learn_need(&mut self, backends: &Backends, ctx: &Ctx<'_>) -> bool {
        let spec = &ctx.spec.groups[self.id];
        if spec.connections != Connections::LastUsed {
            return false;
        }
        let of = (self.clock.rate, self.clients.len(), backends.works);
        if self.need.as_ref().is_some_and(|(known, _)| *known == of) {
            return false;
        }
        let time = ServiceTimes::new(&ctx.spec.apps[self.end()], true, spec.timeout).when(backends.works);
        let time = time.delayed(self.head(ctx));
        let busy = Arc::new(Busy::new(spec.arrivals, of.0, of.1, time, Group::delay(ctx)));
        self.clients.iter_mut().for_each(|client| client.pool.busy = Some(busy.clone()));
        self.need = Some((of, busy));
        true
    }
    /// Opens the initial connections of unbounded pools. Runs once, after all clients are known.
    pub(super) fn stand(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        if std::mem::replace(&mut self.stood, true) || !self.learn_need(backends, ctx) {
            return;
        }
        for client in &mut self.clients {
            let mut draw = ctx.draws.at(Purpose::Placement as u16, self.name.with(client.name), 0);
            client.pool.stand(&client.picks, backends, &mut draw);
        }
        for place in 0..self.clients.len() {
            self.count(place, backends, ctx);
        }
        self.share_out(backends);
    }
    /// Updates unbounded pools after the request rate or the service time has changed.
    pub(super) fn follow_need(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        if self.stood && self.learn_need(backends, ctx) {
            for place in 0..self.clients.len() {
                self.count(place, backends, ctx);
            }
            self.share_out(backends);
        }
    }
    /// Returns the index range of the clients that a change on node `at` (`None`: anywhere) may affect.
    fn places_at(&self, at: Option<NodeId>) -> Range<usize> {
        match (at, self.clients.first().map(|client| client.seat)) {
            (Some(node), Some(Seat::Node(_))) => self.place_of(Seat::Node(node)).map_or(0..0, |place| place..place + 1),
            _ => 0..self.clients.len(),
        }
    }
    /// Returns the index of the client at `seat`, or its insertion point.
    pub(super) fn place_of(&self, seat: Seat) -> Result<usize, usize> {
        self.clients.binary_search_by_key(&seat, |client| client.seat)
    }
    /// Recomputes the contribution of the client at index `place` to the group's tally.
    pub(super) fn count(&mut self, place: usize, backends: &Backends, ctx: &Ctx<'_>) {
        let client = &mut self.clients[place];
        let part = Part::of(client, self.manner, ctx.spec.groups[self.id].idempotent, ctx.now, backends);
        self.tally.replace(client.seat, &client.part, &part);
        if part.refills && !client.part.refills {
            client.mark = self.sent;
        }
        self.has_moved = true;
        client.part = part;
        client.counted = client.stale.version();
    }
    /// Recomputes the contributions of clients whose stale conntrack entries have changed. With individually simulated
    /// requests, it recomputes all unstable clients, because their pool changes are not counted during settling.
    fn count_restless(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        for seat in self.tally.restless() {
            let Ok(place) = self.place_of(seat) else { continue };
            let client = &self.clients[place];
            if self.manner == Manner::Calls || client.counted != client.stale.version() {
                self.count(place, backends, ctx);
            }
        }
    }

    /// Adds and removes clients to match the cluster state.
    fn enlist(&mut self, backends: &Backends, views: &mut Views, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let mut seats = self.seats(backends, views, ctx);
        seats.sort_unstable();
        let here = self.clients.iter().map(|client| client.seat);
        if here.clone().eq(seats.iter().copied()) {
            return;
        }
        let gone: Vec<Seat> = here.filter(|seat| seats.binary_search(seat).is_err()).collect();
        for seat in gone {
            self.dismiss(seat, backends, ledger, ctx);
        }
        for seat in seats {
            self.admit(seat, backends, ctx);
        }
    }
    /// Adds or removes the client on one node to match the node's state.
    fn enlist_at(
        &mut self,
        node: NodeId,
        backends: &Backends,
        views: &mut Views,
        ledger: &mut Ledger,
        ctx: &mut Ctx<'_>,
    ) {
        match ctx.spec.groups[self.id].place {
            Place::Pool(pool) => {
                if backends.runs_in(node, pool) && self.has_rules(node, views, ctx) {
                    self.admit(Seat::Node(node), backends, ctx);
                } else {
                    self.dismiss(Seat::Node(node), backends, ledger, ctx);
                }
            }
            // Whether clients in pods or outside the cluster exist does not depend on a node's rules.
            Place::App(_) | Place::Outside => {}
        }
    }
    fn admit(&mut self, seat: Seat, backends: &Backends, ctx: &Ctx<'_>) {
        let Err(place) = self.place_of(seat) else { return };
        let name = match seat {
            Seat::Node(node) => backends.machine_name(node),
            Seat::Pod(pod, _) => ctx.store.pods().name(pod),
            Seat::Outside => Name::new("outside"),
        };
        let size = match ctx.spec.groups[self.id].connections {
            Connections::KeptAlive { pool } => u64::from(pool.max(1)),
            Connections::New | Connections::LastUsed | Connections::Stream { .. } => 0,
        };
        let (picks, mut pool, stale, part) = (Picks::default(), Pool::new(size), Stale::default(), Part::default());
        let holes = Arc::new([]);
        pool.busy = self.need.as_ref().map(|(_, busy)| busy.clone());
        self.clients.insert(place, Client { seat, name, picks, holes, pool, stale, counted: 0, part, mark: self.sent });
    }
    /// Whether kube-proxy has programmed the node. Also subscribes the group to the node's rules for its workload.
    fn has_rules(&self, node: NodeId, views: &mut Views, ctx: &Ctx<'_>) -> bool {
        views.want(node, self.app, self.id, ctx).is_synced()
    }
    fn seats(&self, backends: &Backends, views: &mut Views, ctx: &Ctx<'_>) -> Vec<Seat> {
        match ctx.spec.groups[self.id].place {
            Place::Pool(pool) => {
                backends.running(pool).filter(|node| self.has_rules(*node, views, ctx)).map(Seat::Node).collect()
            }
            Place::App(app) => {
                let seat = |pod: &PodId| backends.pods[*pod].node().map(|node| Seat::Pod(*pod, node));
                let seats: Vec<Seat> = backends.open_pods(app).iter().filter_map(seat).collect();
                for node in seats.iter().filter_map(|seat| seat.node()) {
                    self.has_rules(node, views, ctx);
                }
                seats
            }
            Place::Outside => vec![Seat::Outside],
        }
    }
    /// Removes a client. Its in-flight requests are abandoned unless its pod is shutting down gracefully.
    fn dismiss(&mut self, seat: Seat, backends: &Backends, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let finishes = match seat {
            Seat::Pod(pod, node) => {
                backends.host(node).powered && matches!(backends.pods[pod].life, Life::Announcing | Life::Closing)
            }
            Seat::Node(_) | Seat::Outside => false,
        };
        let Ok(place) = self.place_of(seat) else { return };
        if !finishes {
            self.abandon(seat, backends, ledger, ctx);
        }
        let client = self.clients.remove(place);
        self.tally.remove(seat, &client.part);
        if self.manner == Manner::Streams {
            let streams: u64 = client.pool.open.iter().map(|open| open.count).sum();
            ledger.in_flight -= streams;
            if finishes { ledger.ok += streams } else { ledger.abandoned += streams }
        }
    }

    /// Reopens missing streams from the clients that can reach a serving pod.
    fn reopen_streams(&mut self, backends: &Backends, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let Connections::Stream { count } = ctx.spec.groups[self.id].connections else { return };
        let open = |client: &Client| client.pool.open.iter().map(|open| open.count).sum::<u64>();
        let missing = u64::from(count).saturating_sub(self.clients.iter().map(open).sum());
        let places: Vec<(usize, f64)> =
            self.clients.iter().enumerate().map(|(i, c)| (i, c.picks.keeping(backends))).collect();
        let mut willing = places.iter().filter(|(_, keeps)| *keeps > 0.0).count() as u64;
        if missing == 0 || willing == 0 {
            return;
        }
        let mut draw = ctx.draw(Purpose::Connections, self.name, self.interval);
        self.interval += 1;
        let mut left = missing;
        for (place, _) in places.into_iter().filter(|(_, keeps)| *keeps > 0.0) {
            let part = draw.binomial(left, 1.0 / willing as f64);
            (left, willing) = (left - part, willing - 1);
            let client = &mut self.clients[place];
            client.pool.size = open(client) + part;
            client.pool.stand(&client.picks, backends, &mut draw);
        }
        ledger.sent += missing;
        ledger.attempts += missing;
        ledger.in_flight += missing;
    }

    pub(super) fn set_outage(&mut self, ledger: &mut Ledger, now: Time) {
        if let Some(since) = self.outage {
            ledger.longest_outage = ledger.longest_outage.max(now.since(since));
        }
        let all_fail = self.tally.all_fail(self.clients.len()) || self.all_lost_beyond();
        self.outage = if all_fail { self.outage.or(Some(now)) } else { None };
    }

    /// Drops expired conntrack entries and sets a timer for when requests next start or stop hitting the remaining
    /// ones.
    fn arm_stale(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now;
        let restless = self.tally.restless();
        if restless.is_empty() {
            return;
        }
        let places: Vec<usize> = restless.into_iter().filter_map(|seat| self.place_of(seat).ok()).collect();
        let last = places.iter().filter_map(|place| self.clients[*place].stale.expire(now)).max();
        let next = places.iter().filter_map(|place| self.clients[*place].stale.next_turn(now)).min();
        let Some(end) = next.or(last) else { return };
        let generation = self.stale_alarm.arm();
        ctx.at(end, Event::Traffic(TrafficEvent::StaleEnds { group: self.id, generation }));
    }
    pub(super) fn awaits_stale(&self, generation: crate::engine::Generation) -> bool {
        self.stale_alarm.is_current(generation)
    }

    /// Returns the requests per second that go to or through the pod.
    pub(super) fn rate_to(&self, pod: PodId) -> f64 {
        if self.manner == Manner::Streams {
            return 0.0;
        }
        self.part_now(pod) * self.clock.rate.as_f64()
    }
    /// Returns the keep-alive connections to the pod as `(count, requests per second on each)`.
    pub(super) fn held(&self, pod: PodId) -> impl Iterator<Item = (u64, f64)> + '_ {
        let rate = self.clock.rate.as_f64() / self.clients.len().max(1) as f64;
        let kept = self.clients.iter().filter(|_| self.manner != Manner::Streams);
        kept.flat_map(move |client| client.pool.held(pod)).map(move |(count, share)| (count, share * rate))
    }
    /// Returns the number of open streams to the pod.
    pub(super) fn streams(&self, pod: PodId) -> u64 {
        if self.manner != Manner::Streams { 0 } else { self.clients.iter().map(|client| client.pool.to(pod)).sum() }
    }
    /// Returns the one-way network delay between a client and a pod.
    pub(super) fn delay(ctx: &Ctx<'_>) -> Span {
        ctx.spec.timings.network.median()
    }
}

/// Whether the workload's concurrency limit can ever be reached, assuming that all in-flight requests go to one pod. A
/// limit that is never reached needs no queue simulation.
fn queues(app: AppId, spec: &Spec) -> bool {
    let asked = &spec.apps[app];
    let Some(limit) = asked.concurrency else { return false };
    let longest = |work| longest(law(asked, work)) * (2 * u64::from(asked.flaw.slower.max(1)));
    let longest = longest(false).max(longest(true)).as_secs_f64();
    let groups = spec.groups.iter().filter(|group| group.app == app);
    let under_way: f64 = groups
        .map(|group| {
            let sent = group.highest_rate().as_f64() * f64::from(group.retries + 1);
            sent * (group.timeout.as_secs_f64() + longest)
        })
        .sum();
    // Poisson arrivals are bursty, so add ten standard deviations, which are practically never exceeded.
    f64::from(limit) < under_way + 10.0 * libm::sqrt(under_way) + 10.0
}

/// Selects the simulation mode. Requests that affect each other, through a queue or retry budget, are simulated
/// individually.
fn manner(spec: &GroupSpec, queues: bool) -> Manner {
    match (spec.connections, spec.settling) {
        (Connections::Stream { .. }, _) => Manner::Streams,
        (Connections::New | Connections::KeptAlive { .. } | Connections::LastUsed, Settling::PerRequest) => {
            Manner::Calls
        }
        (Connections::New | Connections::KeptAlive { .. } | Connections::LastUsed, Settling::Interval) => {
            let budget = spec.retries > 0 && spec.retry_budget.is_some();
            if queues || budget { Manner::Calls } else { Manner::Counts }
        }
    }
}
