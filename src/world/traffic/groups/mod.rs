//! Client groups: their clients, the pods that those can reach, and their open connections.

mod affected_groups;
pub(crate) mod downstream;
mod even_shares;
pub(super) mod idle_groups;
mod interruptions;
mod interval_outcomes;
mod reroute;
mod shared_front;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use crate::base::{IdSet, Name, Rate, Span, Time};
use crate::engine::timer::{Generation, Timer};
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::traffic::{ClientPlacement, Connections};
use crate::world::traffic::TrafficEvent;
use crate::world::traffic::clients::addressing::ClientDnsState;
use crate::world::traffic::clients::busy_connections::BusyConnectionCountDistribution;
use crate::world::traffic::clients::client::{Client, ClientLocation, ClientRequestOutcomeProbabilities};
use crate::world::traffic::clients::conntrack::StaleConntrack;
use crate::world::traffic::clients::pool::ConnectionPool;
use crate::world::traffic::requests::arrivals::ArrivalProcess;
use crate::world::traffic::requests::batches::{InFlightRequestBatch, RequestBatch};
use crate::world::traffic::requests::downtime::GroupDowntime;
use crate::world::traffic::requests::ledger::RequestTotals;
use crate::world::traffic::requests::mode::{RequestMode, request_simulation_mode};
use crate::world::traffic::requests::request_table::PendingRequestTable;
use crate::world::traffic::requests::service_time::ServiceTimeByCpuLoad;
use crate::world::traffic::requests::time_at_risk::{PeriodsAtRiskOfRequestLoss, PodAndLossCause};
use crate::world::traffic::routing::backends::{Backends, ProcessStage};
use crate::world::traffic::routing::connect_outcomes::ConnectOutcomes;
use crate::world::traffic::routing::proxy_tier::ReverseProxyWorkload;
use crate::world::traffic::routing::routing_tables::RoutingTables;
use crate::world::traffic::routing::target_classes::EquivalentLbNodeSetSnapshot;
use crate::world::traffic::shares::endpoint_history::ClientEndpointHistory;
use crate::world::traffic::shares::outcome_totals::ClientOutcomeTotals;
use crate::world::traffic::shares::request_shares::RequestDistribution;

#[derive(Clone, Debug)]
pub(crate) struct ClientGroup {
    pub(crate) id: GroupId,
    pub(crate) name: Name,
    /// The workload that the clients connect to: an ingress controller or frontend if there is one, otherwise the
    /// backend itself.
    pub(crate) app: AppId,
    /// The proxying workload (such as an ingress controller) that requests pass through, if any.
    pub(crate) proxy_tier: Option<Box<ReverseProxyWorkload>>,
    pub(crate) mode: RequestMode,
    /// The clients, sorted by location. Each sends an equal share of the group's requests.
    pub(crate) clients: Vec<Client>,
    pub(crate) arrival_process: ArrivalProcess,
    /// All requests sent before this time have been assigned an outcome.
    pub(crate) counted_until: Time,
    /// How many time intervals have had their requests counted. Seeds the random samples of the next interval.
    pub(crate) interval_count: u64,
    /// How many times in-flight requests have been interrupted. Seeds the random samples of the next interruption.
    pub(crate) interruption_count: u64,
    /// The current distribution of answered requests over pods.
    pub(crate) shares: RequestDistribution,
    /// The load balancer's target nodes, grouped by the pods that they forward to. Entries of the `shares` field name
    /// one of these groups instead of a single node.
    pub(crate) target_classes: Option<Arc<[EquivalentLbNodeSetSnapshot]>>,
    /// Each client's current and recent endpoints. Filled only while hundreds of healthy pods get equal shares of the
    /// requests, so that no share is stored per pod (see `even_shares`).
    pub(crate) endpoint_sets: Vec<ClientEndpointHistory>,
    /// Causes of failure after connecting, each with its fraction of the requests that reach a pod.
    pub(crate) downstream_losses: Arc<[(PodAndLossCause, f64)]>,
    /// The probabilities that connections succeed or fail, summed over all clients.
    pub(crate) outcome_totals: ClientOutcomeTotals,
    /// Whether `outcome_totals` has been updated since `refresh` last ran.
    pub(crate) outcome_totals_changed: bool,
    initial_connections_opened: bool,
    /// Cached distribution of busy connections for unbounded pools, keyed by request rate, client count and CPU
    /// contention.
    cached_busy_distribution: Option<((Rate, usize, bool), Arc<BusyConnectionCountDistribution>)>,
    /// Total requests sent over keep-alive connections: the randomly sampled number, and its statistical mean.
    pub(crate) keep_alive_sent: (u64, f64),
    /// Recent intervals whose requests are counted as answered but may still be in flight.
    pub(crate) in_flight_intervals: VecDeque<InFlightRequestBatch>,
    /// Whether `in_flight_intervals` may be out of order by send time. Only retried requests cause that.
    pub(crate) is_in_flight_unsorted: bool,
    /// Failed attempts that are waiting for their retry.
    pub(crate) retries: Vec<RequestBatch>,
    pub(crate) max_time_in_flight: Span,
    /// The fraction of requests that time out, indexed by whether CPUs are contended and whether the pod is at full
    /// speed.
    pub(crate) timeout_fractions: [[f64; 2]; 2],
    pub(crate) time_at_risk: PeriodsAtRiskOfRequestLoss,
    pub(crate) downtime: GroupDowntime,
    /// Start of the current total outage, in which every request fails.
    outage_start: Option<Time>,
    pub(crate) single_requests: PendingRequestTable,
    /// State for clients that send DNS queries or cache pod addresses. `None` if they open TCP connections to a Service
    /// address.
    pub(crate) addressing: Option<Box<ClientDnsState>>,
    dns_or_conntrack_timer: Timer,
    /// The other workloads whose pods the backend's Service selects.
    other_backends: Vec<AppId>,
    /// Whether the group has no clients, because a runbook has not created its Service yet or has deleted it.
    pub(crate) is_dormant: bool,
}

impl ClientGroup {
    pub(crate) fn new(id: GroupId, ctx: &mut Ctx<'_>) -> ClientGroup {
        let spec = &ctx.spec.groups[id];
        let app = &ctx.spec.apps[spec.app];
        let name = Name::new(&app.name).with(Name::new(&spec.name));
        let tier = spec.via.map(|front| Box::new(ReverseProxyWorkload::new(front, spec.app, spec.timeout, ctx)));
        let delay = ClientGroup::network_delay(ctx);
        let proxy_latency = tier.as_ref().map_or(Span::ZERO, |tier| tier.added_latency(delay));
        let time = |warm| ServiceTimeByCpuLoad::new(app, warm, spec.timeout).with_added_delay(proxy_latency);
        let group = ClientGroup {
            id,
            name,
            app: spec.via.unwrap_or(spec.app),
            proxy_tier: tier,
            mode: request_simulation_mode(spec, ctx.spec),
            clients: Vec::new(),
            arrival_process: ArrivalProcess::new(spec, name, ctx.draws, ctx.now),
            counted_until: ctx.now,
            interval_count: 0,
            interruption_count: 0,
            shares: RequestDistribution::PerPod(Arc::new([])),
            target_classes: None,
            endpoint_sets: Vec::new(),
            downstream_losses: Arc::new([]),
            outcome_totals: ClientOutcomeTotals::default(),
            outcome_totals_changed: false,
            initial_connections_opened: false,
            cached_busy_distribution: None,
            keep_alive_sent: (0, 0.0),
            in_flight_intervals: VecDeque::new(),
            is_in_flight_unsorted: false,
            retries: Vec::new(),
            max_time_in_flight: time(app.warm_up.is_zero()).slowed_by(app.flaw.slower).max_time_in_flight() + delay,
            timeout_fractions: [false, true]
                .map(|contended| [false, true].map(|warm| time(warm).for_cpu_contention(contended).timeout_fraction())),
            time_at_risk: PeriodsAtRiskOfRequestLoss::default(),
            downtime: GroupDowntime::default(),
            outage_start: None,
            single_requests: PendingRequestTable::default(),
            addressing: spec.addressing.map(|addressing| Box::new(ClientDnsState::new(addressing))),
            dns_or_conntrack_timer: Timer::default(),
            other_backends: ctx.spec.apps[spec.app].also_selects.clone(),
            is_dormant: ctx.spec.revisions.unserved.contains(&spec.app),
        };
        if let Some(at) = spec.next_change(ctx.now) {
            ctx.at(at, Event::Traffic(TrafficEvent::RateTurns { group: id }));
        }
        group
    }

    pub(crate) fn sends_requests_to(&self, app: AppId) -> bool {
        self.app == app || self.has_backend(app)
    }
    pub(crate) fn sends_requests_to_any(&self, apps: &IdSet<AppId>) -> bool {
        apps.contains(self.app)
            || apps.contains(self.backend_workload())
            || self.other_backends.iter().any(|app| apps.contains(*app))
    }
    /// Whether the clients' own connections end at the workload's pods.
    pub(crate) fn connects_to(&self, app: AppId) -> bool {
        if self.proxy_tier.is_some() { self.app == app } else { self.has_backend(app) }
    }
    /// Whether the workload's pods answer the requests.
    pub(crate) fn has_backend(&self, app: AppId) -> bool {
        self.backend_workload() == app || self.other_backends.contains(&app)
    }
    pub(crate) fn backend_workload(&self) -> AppId {
        self.proxy_tier.as_ref().map_or(self.app, |tier| tier.backend_app)
    }
    pub(crate) fn proxy_pod_latency(&self, ctx: &Ctx<'_>) -> Span {
        self.proxy_tier.as_ref().map_or(Span::ZERO, |tier| tier.added_latency(ClientGroup::network_delay(ctx)))
    }
    /// Recomputes the group's clients and their connection outcome probabilities. Call `count_requests_until` first. If
    /// `changed_node` is set, only that node or its kube-proxy rules changed, so clients on other nodes are skipped.
    pub(crate) fn refresh(
        &mut self,
        changed_node: Option<NodeId>,
        backends: &Backends,
        routing: &mut RoutingTables,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        // If one equal request share was stored for all pods, going back to a share per pod requires recomputing all
        // clients, not only one node's.
        let changed_node = if self.expand_shares() { None } else { changed_node };
        match changed_node {
            Some(node) => self.sync_node_client(node, backends, routing, ledger, ctx),
            None => self.add_and_remove_clients(backends, routing, ledger, ctx),
        }
        let affects_all_clients = self.initial_connections_opened && self.update_busy_distribution(backends, ctx);
        let changed_node = if affects_all_clients { None } else { changed_node };
        let (indices, app, client_count) = (self.affected_client_range(changed_node), self.app, self.clients.len());
        for index in indices.clone() {
            let client = &mut self.clients[index];
            if !client.location.is_affected_by(changed_node) {
                continue;
            }
            match (client.location.node(), &mut self.addressing) {
                (Some(_), Some(addressing)) => {
                    let rate = ctx.spec.groups[self.id].highest_rate().as_f64() / client_count as f64;
                    addressing.recompute_connect_outcomes(client, app, rate, backends, routing, ctx);
                }
                (Some(node), None) => client.connect_outcomes.recompute_on_node(node, app, routing, backends),
                (None, _) => {
                    client.connect_outcomes =
                        ConnectOutcomes::for_external_clients(app, ctx.spec.groups[self.id].timeout, backends, ctx);
                    self.target_classes = client.connect_outcomes.equivalent_lb_node_sets();
                }
            }
            // An unanswered connection leaves a conntrack entry only if it is TCP and goes through kube-proxy.
            let uses_conntrack = || self.addressing.is_none() && !ctx.spec.network.has_ebpf_proxy;
            if (!client.black_holed_pods.is_empty() || !client.connect_outcomes.failures.is_empty()) && uses_conntrack()
            {
                client.black_holed_pods = client.connect_outcomes.black_holed_pods();
            }
            if ctx.now == Time::ZERO && self.mode != RequestMode::Streams {
                let mut draw = ctx.draws.at(Purpose::Placement as u16, self.name.with(client.name), 0);
                client.pool.open_initial_connections(&client.connect_outcomes, backends, &mut draw);
            }
        }
        if self.mode == RequestMode::Streams {
            self.reopen_streams(backends, ledger, ctx);
        }
        for index in indices {
            if self.clients[index].location.is_affected_by(changed_node) {
                self.update_client_outcomes(index, backends, ctx);
            }
        }
        self.arm_dns_or_conntrack_timer(ctx);
        self.update_changed_outcomes(backends, ctx);
        if let Some(tier) = &mut self.proxy_tier {
            tier.refresh_connect_outcomes(&self.clients, self.id, backends, routing, ctx);
        }
        self.update_distribution(backends);
        self.time_at_risk.set_possible_loss_causes(self.id, self.possible_loss_causes(), ctx.now, &mut ctx.out.facts);
        self.track_longest_outage(ledger, ctx.now);
        self.start_request_arrivals(ctx);
        self.try_compress_shares(routing, backends, ctx);
        self.outcome_totals_changed = false;
    }
    /// Updates the distribution of busy connections for unbounded connection pools. Returns whether it changed.
    fn update_busy_distribution(&mut self, backends: &Backends, ctx: &Ctx<'_>) -> bool {
        let spec = &ctx.spec.groups[self.id];
        if spec.connections != Connections::LastUsed {
            return false;
        }
        let key = (self.arrival_process.rate, self.clients.len(), backends.cpus_contended);
        if self.cached_busy_distribution.as_ref().is_some_and(|(known, _)| *known == key) {
            return false;
        }
        let time = ServiceTimeByCpuLoad::new(&ctx.spec.apps[self.backend_workload()], true, spec.timeout)
            .for_cpu_contention(backends.cpus_contended);
        let time = time.with_added_delay(self.proxy_pod_latency(ctx));
        let (rate, clients, delay) = (self.arrival_process.rate, self.clients.len(), Self::network_delay(ctx));
        let busy = Arc::new(BusyConnectionCountDistribution::new(spec.arrivals, rate, clients, time, delay));
        self.clients.iter_mut().for_each(|client| client.pool.make_unbounded(busy.clone()));
        self.cached_busy_distribution = Some((key, busy));
        true
    }
    /// Opens the initial connections of unbounded connection pools. Runs once, after all clients are known.
    pub(crate) fn open_initial_connections(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        let were_opened = std::mem::replace(&mut self.initial_connections_opened, true);
        if were_opened || !self.update_busy_distribution(backends, ctx) {
            return;
        }
        for client in &mut self.clients {
            let mut draw = ctx.draws.at(Purpose::Placement as u16, self.name.with(client.name), 0);
            client.pool.open_initial_connections(&client.connect_outcomes, backends, &mut draw);
        }
        self.update_all_outcomes(backends, ctx);
    }
    /// Updates unbounded connection pools after the request rate or the service time has changed.
    pub(crate) fn update_unbounded_pools(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        if self.initial_connections_opened && self.update_busy_distribution(backends, ctx) {
            self.update_all_outcomes(backends, ctx);
        }
    }
    fn update_all_outcomes(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        (0..self.clients.len()).for_each(|index| self.update_client_outcomes(index, backends, ctx));
        self.update_distribution(backends);
    }
    /// Returns the index range of the clients that a change on node `changed_node` (`None`: anywhere) may affect.
    fn affected_client_range(&self, changed_node: Option<NodeId>) -> Range<usize> {
        match (changed_node, self.clients.first().map(|client| client.location)) {
            (Some(node), Some(ClientLocation::Node(_))) => {
                self.find_client(ClientLocation::Node(node)).map_or(0..0, |index| index..index + 1)
            }
            _ => 0..self.clients.len(),
        }
    }
    /// Returns the index of the client at `location`, or its insertion point.
    #[inline]
    pub(crate) fn find_client(&self, location: ClientLocation) -> Result<usize, usize> {
        self.clients.binary_search_by_key(&location, |client| client.location)
    }
    /// Recomputes one client's probabilities of request success and loss, and updates their sum over the client group.
    pub(crate) fn update_client_outcomes(&mut self, client_index: usize, backends: &Backends, ctx: &Ctx<'_>) {
        let client = &mut self.clients[client_index];
        let idempotent = ctx.spec.groups[self.id].idempotent;
        let outcomes = ClientRequestOutcomeProbabilities::from_client(client, self.mode, idempotent, ctx.now, backends);
        self.outcome_totals.replace_client(client.location, &client.contribution, &outcomes);
        if outcomes.is_refilling_pool && !client.contribution.is_refilling_pool {
            client.sent_at_last_pool_update = self.keep_alive_sent;
        }
        self.outcome_totals_changed = true;
        client.contribution = outcomes;
        client.counted_conntrack_version = client.stale_conntrack.modification_count();
    }
    /// Recomputes the loss probabilities of clients whose stale conntrack entries have changed. If requests are
    /// simulated individually, pool changes are not tracked, so every client with varying outcomes is recomputed.
    fn update_changed_outcomes(&mut self, backends: &Backends, ctx: &Ctx<'_>) {
        for location in self.outcome_totals.changing_clients() {
            let Ok(index) = self.find_client(location) else { continue };
            let client = &self.clients[index];
            let has_conntrack_changed = client.counted_conntrack_version != client.stale_conntrack.modification_count();
            if self.mode == RequestMode::PerRequest || has_conntrack_changed {
                self.update_client_outcomes(index, backends, ctx);
            }
        }
    }

    pub(crate) fn add_and_remove_clients(
        &mut self,
        backends: &Backends,
        routing: &mut RoutingTables,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let mut locations = self.client_locations(backends, routing, ctx);
        if self.is_dormant {
            locations.clear();
        }
        locations.sort_unstable();
        let here = self.clients.iter().map(|client| client.location);
        if here.clone().eq(locations.iter().copied()) {
            return;
        }
        let gone: Vec<ClientLocation> = here.filter(|location| locations.binary_search(location).is_err()).collect();
        for location in gone {
            self.remove_client(location, backends, ledger, ctx);
        }
        for (index, location) in locations.into_iter().enumerate() {
            if self.clients.get(index).is_none_or(|client| client.location != location) {
                self.add_client(location, backends, ctx);
            }
        }
    }
    /// Adds or removes the node's client, according to the node's power and kube-proxy rules.
    fn sync_node_client(
        &mut self,
        node: NodeId,
        backends: &Backends,
        routing: &mut RoutingTables,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        // Only clients that run directly on a node, not in a pod, appear and disappear with the node's power and its
        // kube-proxy rules.
        let ClientPlacement::Pool(pool) = ctx.spec.groups[self.id].place else { return };
        let is_powered = backends.is_powered_in_pool(node, pool);
        if is_powered && self.track_rules(node, routing, ctx) && !self.is_dormant {
            self.add_client(ClientLocation::Node(node), backends, ctx);
        } else {
            self.remove_client(ClientLocation::Node(node), backends, ledger, ctx);
        }
    }
    fn add_client(&mut self, location: ClientLocation, backends: &Backends, ctx: &Ctx<'_>) {
        let Err(index) = self.find_client(location) else { return };
        let name = match location {
            ClientLocation::Node(node) => backends.node_name(node),
            ClientLocation::Pod(pod, _) => ctx.store.pods().name(pod),
            ClientLocation::Outside => Name::new("outside"),
        };
        let size = match ctx.spec.groups[self.id].connections {
            Connections::KeptAlive { pool } => u64::from(pool.max(1)),
            Connections::New | Connections::LastUsed | Connections::Stream { .. } => 0,
        };
        let mut pool = ConnectionPool::fixed(size);
        if let Some((_, busy)) = &self.cached_busy_distribution {
            pool.make_unbounded(busy.clone());
        }
        let client = Client {
            location,
            name,
            connect_outcomes: ConnectOutcomes::default(),
            black_holed_pods: Arc::new([]),
            pool,
            stale_conntrack: StaleConntrack::default(),
            counted_conntrack_version: 0,
            contribution: ClientRequestOutcomeProbabilities::default(),
            sent_at_last_pool_update: self.keep_alive_sent,
        };
        self.clients.insert(index, client);
    }
    /// Whether kube-proxy has programmed the node. Also subscribes the client group to changes in those rules.
    fn track_rules(&self, node: NodeId, routing: &mut RoutingTables, ctx: &Ctx<'_>) -> bool {
        routing.track_proxy_rules(node, self.app, self.id, ctx).has_synced_endpoints()
    }
    fn client_locations(&self, backends: &Backends, routing: &mut RoutingTables, ctx: &Ctx<'_>) -> Vec<ClientLocation> {
        match ctx.spec.groups[self.id].place {
            ClientPlacement::Pool(pool) => {
                let is_synced = |node: &NodeId| self.track_rules(*node, routing, ctx);
                backends.powered_on_nodes(pool).filter(is_synced).map(ClientLocation::Node).collect()
            }
            ClientPlacement::App(app) => {
                let location = |pod: &PodId| backends.pods[*pod].node().map(|node| ClientLocation::Pod(*pod, node));
                let locations: Vec<ClientLocation> = backends.accepting_pods(app).iter().filter_map(location).collect();
                for node in locations.iter().filter_map(|location| location.node()) {
                    self.track_rules(node, routing, ctx);
                }
                locations
            }
            ClientPlacement::Outside => vec![ClientLocation::Outside],
        }
    }
    /// Whether a new connection would succeed from wherever the group can have a client.
    pub(crate) fn could_connect(&self, backends: &Backends, routing: &mut RoutingTables, ctx: &Ctx<'_>) -> bool {
        let timeout = ctx.spec.groups[self.id].timeout;
        self.client_locations(backends, routing, ctx).into_iter().all(|location| {
            let mut outcomes = ConnectOutcomes::default();
            match location.node() {
                Some(node) => outcomes.recompute_on_node(node, self.app, routing, backends),
                None => outcomes = ConnectOutcomes::for_external_clients(self.app, timeout, backends, ctx),
            }
            outcomes.failures.is_empty()
        })
    }

    /// Removes a client. Its in-flight requests are abandoned unless its pod is shutting down gracefully.
    fn remove_client(
        &mut self,
        location: ClientLocation,
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let is_graceful = match location {
            ClientLocation::Pod(pod, node) => {
                backends.host_state(node).powered
                    && matches!(backends.pods[pod].stage, ProcessStage::Draining | ProcessStage::Closing)
            }
            ClientLocation::Node(_) | ClientLocation::Outside => false,
        };
        let Ok(index) = self.find_client(location) else { return };
        if !is_graceful {
            self.abandon_requests_of(location, backends, ledger, ctx);
        }
        let client = self.clients.remove(index);
        self.outcome_totals.remove_client(location, &client.contribution);
        if self.mode == RequestMode::Streams {
            let streams: u64 = client.pool.open().count();
            ledger.in_flight -= streams;
            if is_graceful { ledger.ok += streams } else { ledger.abandoned += streams }
        }
    }

    /// Reopens missing streams from the clients that can reach a serving pod.
    fn reopen_streams(&mut self, backends: &Backends, ledger: &mut RequestTotals, ctx: &mut Ctx<'_>) {
        let Connections::Stream { count } = ctx.spec.groups[self.id].connections else { return };
        let open = self.open_connection_count();
        debug_assert!(open <= u64::from(count), "a client group opens a stream only in place of one that has ended");
        let missing = u64::from(count).saturating_sub(open);
        let can_keep_stream =
            |index: &usize| self.clients[*index].connect_outcomes.stay_open_probability(backends) > 0.0;
        let indices: Vec<usize> = (0..self.clients.len()).filter(can_keep_stream).collect();
        let mut clients_left = indices.len() as u64;
        if missing == 0 || clients_left == 0 {
            return;
        }
        let mut draw = ctx.draw(Purpose::Connections, self.name, self.interval_count);
        self.interval_count += 1;
        let mut left = missing;
        for index in indices {
            let opened = draw.binomial(left, 1.0 / clients_left as f64);
            (left, clients_left) = (left - opened, clients_left - 1);
            let client = &mut self.clients[index];
            client.pool.make_room(opened);
            client.pool.open_initial_connections(&client.connect_outcomes, backends, &mut draw);
        }
        ledger.sent += missing;
        ledger.attempts += missing;
        ledger.in_flight += missing;
    }

    pub(crate) fn track_longest_outage(&mut self, ledger: &mut RequestTotals, now: Time) {
        if let Some(since) = self.outage_start {
            ledger.longest_outage = ledger.longest_outage.max(now.since(since));
        }
        let all_fail = self.outcome_totals.all_clients_fail(self.clients.len()) || self.all_fail_downstream();
        self.outage_start = if all_fail { self.outage_start.or(Some(now)) } else { None };
    }

    /// Sets a timer for the next DNS lookup of a client, or for when requests next start or stop hitting stale
    /// conntrack entries.
    fn arm_dns_or_conntrack_timer(&mut self, ctx: &mut Ctx<'_>) {
        let next = match &mut self.addressing {
            Some(addressing) => addressing.retain_clients(&self.clients, ctx.now),
            None => self.expire_conntrack_entries(ctx.now),
        };
        if let Some(at) = next {
            let generation = self.dns_or_conntrack_timer.arm();
            ctx.at(at, Event::Traffic(TrafficEvent::StaleEnds { group: self.id, generation }));
        }
    }
    /// Drops expired conntrack entries. Returns when requests next start or stop hitting the remaining ones, or else
    /// when the last one expires.
    fn expire_conntrack_entries(&mut self, now: Time) -> Option<Time> {
        let varying = self.outcome_totals.changing_clients();
        if varying.is_empty() {
            return None;
        }
        let indices: Vec<usize> = varying.into_iter().filter_map(|location| self.find_client(location).ok()).collect();
        let last = indices.iter().filter_map(|index| self.clients[*index].stale_conntrack.expire(now)).max();
        let conntracks = indices.iter().map(|index| &self.clients[*index].stale_conntrack);
        conntracks.filter_map(|conntrack| conntrack.next_misrouting_change(now)).min().or(last)
    }
    pub(crate) fn is_stale_timer_current(&self, generation: Generation) -> bool {
        self.dns_or_conntrack_timer.is_current(generation)
    }

    pub(crate) fn request_rate_to(&self, pod: PodId) -> f64 {
        if self.mode == RequestMode::Streams {
            return 0.0;
        }
        self.request_fraction_at_pod(pod) * self.arrival_process.rate.as_f64()
    }
    /// Returns the keep-alive connections to the pod as `(count, requests per second on each)`.
    pub(crate) fn keep_alive_rates_to(&self, pod: PodId) -> impl Iterator<Item = (u64, f64)> + '_ {
        let rate = self.arrival_process.rate.as_f64() / self.clients.len().max(1) as f64;
        let kept = self.clients.iter().filter(|_| self.mode != RequestMode::Streams);
        kept.flat_map(move |client| client.pool.connection_shares_to(pod))
            .map(move |(count, share)| (count, share * rate))
    }
    pub(crate) fn streams_to(&self, pod: PodId) -> u64 {
        if self.mode != RequestMode::Streams {
            return 0;
        }
        self.clients.iter().map(|client| client.pool.open().count_to(pod)).sum()
    }
    pub(crate) fn open_connection_count(&self) -> u64 {
        self.clients.iter().map(|client| client.pool.open().count()).sum()
    }
    pub(crate) fn network_delay(ctx: &Ctx<'_>) -> Span {
        ctx.spec.timings.network.median()
    }
}
