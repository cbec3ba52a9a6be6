//! Client connections to API servers, made through the load balancer or locally, and pinned to one server until they
//! break.

use super::client::{
    API_DIAL_TIMEOUT, API_UNREACHABLE_THRESHOLD, ConnectionState, DeferredReconnect, Route, dead_connection_timeout_of,
};
use super::{Api, ApiEvent, skew};
use crate::base::{Span, Time, Version};
use crate::world::ids::{ClientId, MasterId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::store::ApiError;
use crate::world::tables::watch::ClientKind;

impl Api {
    /// Starts a client's process at `version` and connects it to an API server.
    pub fn client_starts(&mut self, client: ClientId, version: Version, ctx: &mut Ctx<'_>) {
        self.count_deferred_reconnects(client, ctx);
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.apply_version(version);
        who.running = true;
        who.consecutive_dial_failures = 0;
        who.closed_dead_connection = false;
        who.generation += 1;
        who.connection = ConnectionState::Disconnected;
        who.writes_failing_since = ctx.now;
        self.reconnect(client, ctx);
        self.trace_client_access(client, ctx);
    }

    /// Sets up a client that is already running and connected at the start of a run.
    pub fn client_began(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.clients[client].running = true;
        if let Ok(master) = self.pick_server(client, ctx) {
            self.clients[client].connection = ConnectionState::Connected(master);
            self.clients[client].can_write = true;
        }
        self.trace_client_access(client, ctx);
    }

    /// Emits a trace event if the client has gained or lost API service. Upgrade tools are skipped, because they
    /// connect only on demand.
    fn trace_client_access(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let who = &mut self.clients[client];
        let served = who.can_write && who.is_connected();
        if who.last_traced_can_write != served && !matches!(who.kind, ClientKind::Operator(_)) {
            who.last_traced_can_write = served;
            ctx.note(Fact::ClientServed { client: who.kind, served });
        }
    }

    /// Stops a client's process and closes its connection.
    pub fn client_stops(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.count_deferred_reconnects(client, ctx);
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.running = false;
        who.can_write = false;
        who.generation += 1;
        let connection = std::mem::replace(&mut who.connection, ConnectionState::Disconnected);
        if let ConnectionState::Connected(master) = connection {
            self.exit_if_drained(master, ctx);
        }
    }

    /// Returns the API server that a new connection from this client reaches, or the connection error. The time that a
    /// load balancer spends on an unresponsive target before trying another is ignored, as it is too short to affect
    /// any component.
    fn pick_server(&mut self, client: ClientId, ctx: &Ctx<'_>) -> Result<MasterId, ApiError> {
        let who = &mut self.clients[client];
        who.dial_count += 1;
        let master = match who.route {
            Route::Local(master) => master,
            Route::Balanced if ctx.net.api_cut || !who.is_node_reachable(ctx) => return Err(ApiError::Timeout),
            Route::Balanced => {
                let (name, ordinal) = (who.name, u64::from(who.dial_count));
                return self.route_connection(name, ordinal, ctx).map(|(master, _)| master).map_err(|(error, _)| error);
            }
        };
        if self.servers[master].accepts_connections() { Ok(master) } else { Err(ApiError::Refused) }
    }

    /// Connects the client to an API server. On failure, returns the error and how long the attempt took.
    pub(super) fn dial(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> Result<MasterId, (ApiError, Span)> {
        self.count_deferred_reconnects(client, ctx);
        match self.pick_server(client, ctx) {
            Ok(master) => {
                self.on_connected(client, master, ctx);
                Ok(master)
            }
            Err(ApiError::Timeout) => Err((ApiError::Timeout, API_DIAL_TIMEOUT)),
            Err(error) => {
                let retries = match self.clients[client].route {
                    Route::Local(_) => Span::ZERO,
                    Route::Balanced => ctx.spec.control_plane.load_balancer.connect_retry,
                };
                Err((error, retries + self.sample_network_delay(client, ctx) * 2))
            }
        }
    }

    fn on_connected(&mut self, client: ClientId, server_id: MasterId, ctx: &mut Ctx<'_>) {
        let who = &mut self.clients[client];
        who.connection = ConnectionState::Connected(server_id);
        who.exited_since_connect = false;
        who.consecutive_dial_failures = 0;
        who.generation += 1;
        let (client_version, server) = (who.version, self.servers[server_id].version);
        // A terminating API server without etcd accepts connections but serves nothing, so it cannot violate version
        // skew.
        if self.servers[server_id].etcd_available && !skew::is_client_skew_allowed(who.kind, client_version, server) {
            ctx.note(Fact::SkewBroken { master: server_id, server, client: client_version });
        }
        self.update_client_access(client, ctx);
        self.resume_watch(client, ctx);
    }

    /// Tries to reconnect a disconnected client, and arranges another attempt if that fails.
    pub(super) fn reconnect(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let who = &self.clients[client];
        if !who.running || who.connection != ConnectionState::Disconnected {
            return;
        }
        let Err((_, dial_time)) = self.dial(client, ctx) else { return };
        let who = &mut self.clients[client];
        who.consecutive_dial_failures += 1;
        if ctx.now.since(who.writes_failing_since) >= API_UNREACHABLE_THRESHOLD {
            self.set_client_access(client, false, ctx);
        }
        let next_attempt_at = ctx.now + self.sample_reconnect_delay(client, dial_time, ctx);
        let who = &mut self.clients[client];
        let generation = who.generation;
        match who.route {
            Route::Local(master) if !who.can_write && !self.servers[master].accepts_connections() => {
                who.deferred_reconnect = Some(DeferredReconnect { next_attempt_at, generation });
            }
            Route::Local(_) | Route::Balanced => {
                ctx.at(next_attempt_at, Event::Api(ApiEvent::Redials { client, generation }))
            }
        }
    }

    fn sample_reconnect_delay(&self, client: ClientId, attempt_time: Span, ctx: &Ctx<'_>) -> Span {
        let who = &self.clients[client];
        let mut draw = ctx.draw(Purpose::Backoff, who.name, u64::from(who.dial_count));
        let retry = ctx.spec.control_plane.controllers.retry_period;
        who.reconnect_delay(attempt_time, retry, |base| draw.span_below(base))
    }

    /// Counts the failed connection attempts so far of a client whose local API server is down. The attempts are
    /// counted afterwards, because they are not scheduled as events (see `DeferredReconnect`).
    #[inline]
    pub(super) fn count_deferred_reconnects(&mut self, client: ClientId, ctx: &Ctx<'_>) {
        if let Some(parked) = self.clients[client].deferred_reconnect.filter(|parked| parked.next_attempt_at < ctx.now)
        {
            let is_current = parked.generation == self.clients[client].generation;
            self.clients[client].deferred_reconnect = is_current.then(|| DeferredReconnect {
                next_attempt_at: self.count_failed_dials_until_now(client, parked.next_attempt_at, ctx),
                ..parked
            });
        }
    }

    /// Counts the client's failed connection attempts from `next_attempt` until now, and returns the time of the
    /// following attempt.
    fn count_failed_dials_until_now(&mut self, client: ClientId, mut next_attempt: Time, ctx: &Ctx<'_>) -> Time {
        let wasted = self.sample_network_delay(client, ctx) * 2;
        while next_attempt < ctx.now {
            let who = &mut self.clients[client];
            (who.dial_count, who.consecutive_dial_failures) = (who.dial_count + 1, who.consecutive_dial_failures + 1);
            next_attempt += self.sample_reconnect_delay(client, wasted, ctx);
        }
        next_attempt
    }

    /// Schedules the next connection attempt of each client that was waiting for this local API server to listen.
    pub(super) fn resume_deferred_reconnects(&mut self, server_id: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            if self.clients[client].route != Route::Local(server_id) {
                continue;
            }
            self.count_deferred_reconnects(client, ctx);
            let who = &mut self.clients[client];
            let (parked, generation) = (who.deferred_reconnect.take(), who.generation);
            if let Some(parked) = parked.filter(|parked| parked.generation == generation && who.running) {
                ctx.at(parked.next_attempt_at, Event::Api(ApiEvent::Redials { client, generation }));
            }
        }
    }

    /// Moves a load-balanced client off an API server that accepts no more requests. The client connects to another
    /// server or keeps retrying. Its requests in flight are still answered.
    pub(super) fn move_to_another_server(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        match self.pick_server(client, ctx) {
            Ok(other) => self.on_connected(client, other, ctx),
            Err(_) => self.mark_disconnected(client, false, ctx),
        }
    }

    /// Moves every connected, load-balanced client to one API server, as a series of reconnections can.
    pub(crate) fn pin_clients_to(&mut self, server_id: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            let who = &self.clients[client];
            if who.route == Route::Balanced && who.is_connected() && self.servers[server_id].accepts_connections() {
                self.on_connected(client, server_id, ctx);
            }
        }
    }

    /// Closes the client's connection. The client notices and re-establishes its watch immediately, and backs off only
    /// if that fails. Source: client-go `tools/cache/reflector.go`, the watch loop.
    pub(super) fn close_connection(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        if self.clients[client].connection != ConnectionState::Disconnected {
            self.mark_disconnected(client, true, ctx);
        }
    }

    /// Marks the client as disconnected and schedules a reconnect if it has watches. If `fail_in_flight` is set, its
    /// requests in flight fail.
    fn mark_disconnected(&mut self, client: ClientId, fail_in_flight: bool, ctx: &mut Ctx<'_>) {
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        if who.is_connected() && who.can_write {
            who.writes_failing_since = ctx.now;
        }
        who.connection = ConnectionState::Disconnected;
        who.generation += 1;
        if !who.running {
            return;
        }
        self.trace_client_access(client, ctx);
        if fail_in_flight {
            for request in self.requests.ids_matching(|pending| pending.client == client && pending.taken) {
                self.fail_request(request, ApiError::Reset, ctx);
            }
        }
        let who = &self.clients[client];
        if matches!(who.kind, ClientKind::Elected(..)) {
            self.set_client_access(client, false, ctx);
        }
        if self.clients[client].keeps_watch_open() {
            let (soon, generation) = (self.sample_network_delay(client, ctx), self.clients[client].generation);
            ctx.after(soon, Event::Api(ApiEvent::Redials { client, generation }));
        }
    }

    /// Ends all connections to an API server. If `clients_see_close` is set the clients see the close; otherwise their
    /// connections hang.
    pub(super) fn cut_connections_to(&mut self, server_id: MasterId, clients_see_close: bool, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            match self.clients[client].connection {
                ConnectionState::Connected(server) | ConnectionState::Hung(server)
                    if server == server_id && clients_see_close =>
                {
                    self.close_connection(client, ctx)
                }
                ConnectionState::Connected(server) if server == server_id => self.hang_connection(client, ctx),
                ConnectionState::Connected(_) | ConnectionState::Hung(_) | ConnectionState::Disconnected => {}
            }
        }
    }

    /// Makes the client's connection hang. The client detects this through HTTP/2 pings, failed heartbeats or the TCP
    /// timeout.
    pub(super) fn hang_connection(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let ConnectionState::Connected(master) = self.clients[client].connection else { return };
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.connection = ConnectionState::Hung(master);
        who.generation += 1;
        if who.can_write {
            who.writes_failing_since = ctx.now;
        }
        let (generation, silent) = (who.generation, ctx.now + dead_connection_timeout_of(who.version));
        let at = self.clients[client].failed_heartbeat_disconnect_at(ctx).map_or(silent, |at| at.min(silent));
        ctx.at(at, Event::Api(ApiEvent::FindsSilence { client, generation }));
        self.set_client_access(client, false, ctx);
        self.trace_client_access(client, ctx);
    }

    /// Recovers a hung connection if the network path is restored before the client has given up on it.
    fn recover_hung_connection(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let ConnectionState::Hung(master) = self.clients[client].connection else { return };
        let server = &self.servers[master];
        if !ctx.net.api_cut && ctx.net.reaches(server.node) && self.clients[client].is_node_reachable(ctx) {
            match server.accepts_connections() {
                true => self.on_connected(client, master, ctx),
                false => self.close_connection(client, ctx),
            }
        }
    }

    /// Recomputes whether the API client's writes succeed, and notifies the process that owns it if that changed.
    pub(super) fn update_client_access(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let who = &self.clients[client];
        let served = match who.connection {
            ConnectionState::Connected(master) => {
                who.running && self.is_serving_requests(master, ctx) && !self.etcd_full
            }
            ConnectionState::Hung(_) | ConnectionState::Disconnected => false,
        };
        let who = &mut self.clients[client];
        if who.is_connected() && who.running {
            // Cancel the client's dead-connection timeout (`FindsSilence`), if one was scheduled for an earlier outage.
            who.generation += 1;
            who.closed_dead_connection &= !served;
            let generation = who.generation;
            if !served && let Some(at) = who.failed_heartbeat_disconnect_at(ctx) {
                ctx.at(at, Event::Api(ApiEvent::FindsSilence { client, generation }));
            }
        }
        self.set_client_access(client, served, ctx);
        self.trace_client_access(client, ctx);
    }

    /// Closes a connection that the client has found to be unresponsive.
    pub(super) fn close_dead_connection(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.clients[client].closed_dead_connection = true;
        self.close_connection(client, ctx);
    }

    /// Recomputes, for each client connected to this API server, whether the client's API writes succeed.
    pub(super) fn update_clients_api_access(&mut self, server_id: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            if self.clients[client].connection == ConnectionState::Connected(server_id) {
                self.update_client_access(client, ctx);
            }
        }
    }

    /// Notifies only the leader-elected clients of this API server whether their writes succeed. They notice an outage
    /// early because they renew their Lease every two seconds.
    pub(super) fn update_leader_election_client_access(&mut self, server_id: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            let who = &self.clients[client];
            if who.connection == ConnectionState::Connected(server_id) && matches!(who.kind, ClientKind::Elected(..)) {
                self.update_client_access(client, ctx);
            }
        }
    }

    /// Updates connections and health checks after the network path to the API servers was cut or restored
    /// (`ctx.net.api_cut`).
    pub fn path_changed(&mut self, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            if self.clients[client].route != Route::Balanced {
                continue;
            }
            match ctx.net.api_cut {
                true => self.hang_connection(client, ctx),
                false => self.recover_hung_connection(client, ctx),
            }
        }
        for master in self.servers.ids() {
            self.check_lb_health(master, ctx);
        }
    }

    /// Updates the connections from and to a host after its power or network link has changed.
    pub fn host_changed(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let reaches = ctx.net.reaches(node);
        // If the host runs an API server, clients on any host can be affected.
        let concerned: Vec<ClientId> = match self.servers.iter().any(|server| server.node == node) {
            true => self.clients.ids().collect(),
            false => self.watchers.clients_on(node).collect(),
        };
        for client in concerned {
            let on_host = self.clients[client].node() == Some(node);
            let to_host = self.connected_to(client).is_some_and(|master| self.servers[master].node == node);
            if self.clients[client].route == Route::Balanced && (on_host || to_host) {
                match reaches {
                    true => self.recover_hung_connection(client, ctx),
                    false => self.hang_connection(client, ctx),
                }
            }
        }
        for master in self.servers.ids() {
            if self.servers[master].node == node {
                self.check_lb_health(master, ctx);
            }
        }
    }

    /// Whether retrying a failed request could succeed without any other change in the cluster, because reconnecting
    /// could reach a healthy API server.
    pub fn may_answer(&self, client: ClientId, ctx: &Ctx<'_>) -> bool {
        let can_serve = |master| self.load_balancer.backends[master].in_rotation && self.is_responsive(master, ctx);
        self.clients[client].running && !ctx.net.api_cut && self.servers.ids().any(can_serve)
    }

    /// Checks whether a request from an upgrade tool would be answered now, connecting first if necessary.
    ///
    /// # Errors
    /// Returns the error with which the request would fail.
    pub fn probe(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> Result<(), ApiError> {
        let master = match self.clients[client].connection {
            ConnectionState::Connected(master) => master,
            ConnectionState::Hung(_) => return Err(ApiError::Timeout),
            ConnectionState::Disconnected => self.dial(client, ctx).map_err(|(error, _)| error)?,
        };
        match self.servers[master].etcd_available && !ctx.net.etcd_cut {
            true => Ok(()),
            false => Err(ApiError::Unavailable),
        }
    }
}
