//! Client connections to API servers, made through the load balancer or locally, and pinned to one server until they
//! break.

use super::client::{DIAL_TIMEOUT, Link, Parked, Route, SILENCE_NOTICED};
use super::{Api, ApiEvent, skew};
use crate::base::{Span, Time, Version};
use crate::world::ids::{ClientId, MasterId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::store::ApiError;
use crate::world::tables::watch::ClientKind;

impl Api {
    /// Starts a client's process at `version` and connects it to an API server.
    pub fn client_starts(&mut self, client: ClientId, version: Version, ctx: &mut Ctx<'_>) {
        self.catch_up(client, ctx);
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.adopt(version);
        who.running = true;
        who.failures = 0;
        who.gave_up = false;
        who.generation += 1;
        who.link = Link::Broken;
        who.unserved_since = ctx.now;
        self.redials(client, ctx);
        self.tell_observers(client, ctx);
    }

    /// Sets up a client that is already running and connected at the start of a run.
    pub fn client_began(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.clients[client].running = true;
        if let Ok(master) = self.pick(client, ctx) {
            self.clients[client].link = Link::To(master);
            self.clients[client].served = true;
        }
        self.tell_observers(client, ctx);
    }

    /// Emits a trace event if the client has gained or lost API service. Upgrade tools are skipped, because they
    /// connect only on demand.
    fn tell_observers(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let served = self.clients[client].served && matches!(self.clients[client].link, Link::To(_));
        let who = &mut self.clients[client];
        if who.told != served && !matches!(who.kind, ClientKind::Operator(_)) {
            who.told = served;
            ctx.note(Fact::ClientServed { client: who.kind, served });
        }
    }

    /// Stops a client's process and closes its connection.
    pub fn client_stops(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.catch_up(client, ctx);
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.running = false;
        who.served = false;
        who.generation += 1;
        if let Link::To(master) = std::mem::replace(&mut who.link, Link::Broken) {
            self.may_exit(master, ctx);
        }
    }

    /// Returns the API server that a new connection from this client reaches, or the connection error. The time that a
    /// load balancer spends on an unresponsive target before trying another is ignored, as it is too short to affect
    /// any component.
    fn pick(&mut self, client: ClientId, ctx: &Ctx<'_>) -> Result<MasterId, ApiError> {
        let who = &mut self.clients[client];
        who.dials += 1;
        let master = match who.route {
            Route::Local(master) => master,
            Route::Balanced if ctx.net.api_cut || !is_linked(who.kind, ctx) => return Err(ApiError::Timeout),
            Route::Balanced => {
                let key = (who.name, u64::from(who.dials));
                return self.reach(key, ctx).map(|(master, _)| master).map_err(|(error, _)| error);
            }
        };
        if self.servers[master].accepts() { Ok(master) } else { Err(ApiError::Refused) }
    }

    /// Connects the client to an API server. On failure, returns the error and how long the attempt took.
    pub(super) fn dial(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> Result<MasterId, (ApiError, Span)> {
        self.catch_up(client, ctx);
        match self.pick(client, ctx) {
            Ok(master) => {
                self.connected(client, master, ctx);
                Ok(master)
            }
            Err(ApiError::Timeout) => Err((ApiError::Timeout, DIAL_TIMEOUT)),
            Err(error) => {
                let retries = match self.clients[client].route {
                    Route::Local(_) => Span::ZERO,
                    Route::Balanced => ctx.spec.control_plane.load_balancer.connect_retry,
                };
                Err((error, retries + self.one_way(client, ctx) * 2))
            }
        }
    }

    fn connected(&mut self, client: ClientId, master: MasterId, ctx: &mut Ctx<'_>) {
        let who = &mut self.clients[client];
        who.link = Link::To(master);
        who.ended = false;
        who.failures = 0;
        who.generation += 1;
        let (client_version, server) = (who.version, self.servers[master].version);
        // A terminating API server without etcd accepts connections but serves nothing, so it cannot violate version
        // skew.
        if self.servers[master].etcd && !skew::allows(who.kind, client_version, server) {
            ctx.note(Fact::SkewBroken { master, server, client: client_version });
        }
        self.tell_clients_state(client, ctx);
        self.resume_watch(client, ctx);
    }

    /// Tries to reconnect a disconnected client, and arranges another attempt if that fails.
    pub(super) fn redials(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let who = &self.clients[client];
        if !who.running || who.link != Link::Broken {
            return;
        }
        if let Err((_, wasted)) = self.dial(client, ctx) {
            let who = &mut self.clients[client];
            who.failures += 1;
            let long = ctx.now.since(who.unserved_since) >= SILENCE_NOTICED;
            if long {
                self.tell_served(client, false, ctx);
            }
            let who = &self.clients[client];
            match who.route {
                Route::Local(master) if !who.served && !self.servers[master].accepts() => {
                    let (next, generation) = (ctx.now + self.wait_to_redial(client, wasted, ctx), who.generation);
                    self.clients[client].parked = Some(Parked { next, generation });
                }
                Route::Local(_) | Route::Balanced => self.redial_later(client, wasted, ctx),
            }
        }
    }

    fn redial_later(&mut self, client: ClientId, wasted: Span, ctx: &mut Ctx<'_>) {
        let (wait, generation) = (self.wait_to_redial(client, wasted, ctx), self.clients[client].generation);
        ctx.after(wait, Event::Api(ApiEvent::Redials { client, generation }));
    }

    fn wait_to_redial(&self, client: ClientId, wasted: Span, ctx: &Ctx<'_>) -> Span {
        let who = &self.clients[client];
        let mut draw = ctx.draw(Purpose::Backoff, who.name, u64::from(who.dials));
        let retry = ctx.spec.control_plane.controllers.retry_period;
        who.redial_wait(wasted, retry, |base| draw.span_below(base))
    }

    /// Accounts for the connection attempts that a parked client (see `Parked`) would have made up to now.
    #[inline]
    pub(super) fn catch_up(&mut self, client: ClientId, ctx: &Ctx<'_>) {
        if let Some(parked) = self.clients[client].parked.filter(|parked| parked.next < ctx.now) {
            let is_current = parked.generation == self.clients[client].generation;
            self.clients[client].parked =
                is_current.then(|| Parked { next: self.attempts(client, parked.next, ctx), ..parked });
        }
    }

    /// Counts the client's failed connection attempts from `next` until now, and returns the time of the following
    /// attempt.
    fn attempts(&mut self, client: ClientId, mut next: Time, ctx: &Ctx<'_>) -> Time {
        let wasted = self.one_way(client, ctx) * 2;
        while next < ctx.now {
            let who = &mut self.clients[client];
            (who.dials, who.failures) = (who.dials + 1, who.failures + 1);
            next += self.wait_to_redial(client, wasted, ctx);
        }
        next
    }

    /// Schedules the next connection attempt of each parked local client, now that its API server is listening.
    pub(super) fn unpark(&mut self, master: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            if self.clients[client].route != Route::Local(master) {
                continue;
            }
            self.catch_up(client, ctx);
            let who = &mut self.clients[client];
            let (parked, generation) = (who.parked.take(), who.generation);
            if let Some(parked) = parked.filter(|parked| parked.generation == generation && who.running) {
                ctx.at(parked.next, Event::Api(ApiEvent::Redials { client, generation }));
            }
        }
    }

    /// Moves a load-balanced client off an API server that accepts no more requests. The client connects to another
    /// server or keeps retrying. Its requests in flight are still answered.
    pub(super) fn moves_on(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        match self.pick(client, ctx) {
            Ok(other) => self.connected(client, other, ctx),
            Err(_) => self.is_without_connection(client, false, ctx),
        }
    }

    /// Moves every connected, load-balanced client to one API server, as a series of reconnections can.
    pub(crate) fn gather(&mut self, master: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            let who = &self.clients[client];
            if who.route == Route::Balanced && matches!(who.link, Link::To(_)) && self.servers[master].accepts() {
                self.connected(client, master, ctx);
            }
        }
    }

    /// Closes the client's connection. The client notices and re-establishes its watch immediately, and backs off only
    /// if that fails. Source: client-go `tools/cache/reflector.go`, the watch loop.
    pub(super) fn breaks(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        if self.clients[client].link != Link::Broken {
            self.is_without_connection(client, true, ctx);
        }
    }

    /// Marks the client as disconnected and schedules a reconnect if it has watches. If `cuts` is set, its requests in
    /// flight fail.
    fn is_without_connection(&mut self, client: ClientId, cuts: bool, ctx: &mut Ctx<'_>) {
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        if matches!(who.link, Link::To(_)) && who.served {
            who.unserved_since = ctx.now;
        }
        who.link = Link::Broken;
        who.generation += 1;
        if !who.running {
            return;
        }
        self.tell_observers(client, ctx);
        if cuts {
            for request in self.requests.matching(|pending| pending.client == client && pending.taken) {
                self.fails(request, ApiError::Reset, ctx);
            }
        }
        let who = &self.clients[client];
        if matches!(who.kind, ClientKind::Elected(..)) {
            self.tell_served(client, false, ctx);
        }
        if self.clients[client].watches() {
            let (soon, generation) = (self.one_way(client, ctx), self.clients[client].generation);
            ctx.after(soon, Event::Api(ApiEvent::Redials { client, generation }));
        }
    }

    /// Ends all connections to an API server. If `closed` is set the clients see the close; otherwise their connections
    /// hang.
    pub(super) fn cut_clients_of(&mut self, master: MasterId, closed: bool, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            match self.clients[client].link {
                Link::To(server) | Link::Hung(server) if server == master && closed => self.breaks(client, ctx),
                Link::To(server) if server == master => self.hangs(client, ctx),
                Link::To(_) | Link::Hung(_) | Link::Broken => {}
            }
        }
    }

    /// Makes the client's connection hang. The client detects this through HTTP/2 pings, failed heartbeats or the TCP
    /// timeout.
    pub(super) fn hangs(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let Link::To(master) = self.clients[client].link else { return };
        self.awaits(client, ctx);
        let who = &mut self.clients[client];
        who.link = Link::Hung(master);
        who.generation += 1;
        if who.served {
            who.unserved_since = ctx.now;
        }
        let (generation, silent) = (who.generation, ctx.now + who.notices_silence_after());
        let at = self.clients[client].heartbeat_gives_up(ctx).map_or(silent, |at| at.min(silent));
        ctx.at(at, Event::Api(ApiEvent::FindsSilence { client, generation }));
        self.tell_served(client, false, ctx);
        self.tell_observers(client, ctx);
    }

    /// Recovers a hung connection if the network path is restored before the client has given up on it.
    fn thaws(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        if let Link::Hung(master) = self.clients[client].link {
            let node = self.servers[master].node;
            let whole = !ctx.net.api_cut && ctx.net.reaches(node) && is_linked(self.clients[client].kind, ctx);
            if !whole {
                return;
            }
            match self.servers[master].accepts() {
                true => self.connected(client, master, ctx),
                false => self.breaks(client, ctx),
            }
        }
    }

    /// Recomputes whether the client's writes succeed, and notifies its component of any change.
    pub(super) fn tell_clients_state(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let who = &self.clients[client];
        let served = match who.link {
            Link::To(master) => {
                let server = &self.servers[master];
                who.running && server.accepts() && server.etcd && !ctx.net.etcd_cut && !self.etcd_full
            }
            Link::Hung(_) | Link::Broken => false,
        };
        let who = &mut self.clients[client];
        if matches!(who.link, Link::To(_)) && who.running {
            // Cancel any `FindsSilence` event scheduled for an earlier outage.
            who.generation += 1;
            who.gave_up &= !served;
            let generation = who.generation;
            if !served && let Some(at) = who.heartbeat_gives_up(ctx) {
                ctx.at(at, Event::Api(ApiEvent::FindsSilence { client, generation }));
            }
        }
        self.tell_served(client, served, ctx);
        self.tell_observers(client, ctx);
    }

    /// Closes a connection that the client has found to be unresponsive.
    pub(super) fn finds_silence(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.clients[client].gave_up = true;
        self.breaks(client, ctx);
    }

    /// Notifies all clients of this API server whether their writes succeed.
    pub(super) fn tell_clients_of(&mut self, master: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            if self.clients[client].link == Link::To(master) {
                self.tell_clients_state(client, ctx);
            }
        }
    }

    /// Notifies only the leader-elected clients of this API server whether their writes succeed. They notice an outage
    /// early because they renew their Lease every two seconds.
    pub(super) fn tell_elected_of(&mut self, master: MasterId, ctx: &mut Ctx<'_>) {
        for client in self.clients.ids() {
            let who = &self.clients[client];
            if who.link == Link::To(master) && matches!(who.kind, ClientKind::Elected(..)) {
                self.tell_clients_state(client, ctx);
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
                true => self.hangs(client, ctx),
                false => self.thaws(client, ctx),
            }
        }
        for master in self.servers.ids() {
            self.check_health(master, ctx);
        }
    }

    /// Updates the connections from and to a host after its power or network link has changed.
    pub fn host_changed(&mut self, node: crate::world::ids::NodeId, ctx: &mut Ctx<'_>) {
        let reaches = ctx.net.reaches(node);
        // If the host runs an API server, clients on any host can be affected.
        let concerned: Vec<ClientId> = match self.servers.iter().any(|server| server.node == node) {
            true => self.clients.ids().collect(),
            false => self.followers.on_host(node).collect(),
        };
        for client in concerned {
            let on_host = match self.clients[client].kind {
                ClientKind::Kubelet(at) | ClientKind::Proxy(at) | ClientKind::Router(_, at) => at == node,
                ClientKind::Elected(..) | ClientKind::Operator(_) => false,
            };
            let to_host = match self.clients[client].link {
                Link::To(master) | Link::Hung(master) => {
                    self.servers[master].node == node && self.clients[client].route == Route::Balanced
                }
                Link::Broken => false,
            };
            if (on_host && self.clients[client].route == Route::Balanced) || to_host {
                match reaches {
                    true => self.thaws(client, ctx),
                    false => self.hangs(client, ctx),
                }
            }
        }
        for master in self.servers.ids() {
            if self.servers[master].node == node {
                self.check_health(master, ctx);
            }
        }
    }

    /// Whether retrying a failed request could succeed without any other change in the cluster, because reconnecting
    /// could reach a healthy API server.
    pub fn may_answer(&self, client: ClientId, ctx: &Ctx<'_>) -> bool {
        let takes = |master: MasterId| {
            let server = &self.servers[master];
            self.rotation.backends[master].used && server.accepts() && server.etcd && ctx.net.reaches(server.node)
        };
        let goes_on = self.clients[client].running && !ctx.net.etcd_cut && !ctx.net.api_cut;
        goes_on && self.servers.ids().any(takes)
    }

    /// Checks whether a request from an upgrade tool would be answered now, connecting first if necessary.
    ///
    /// # Errors
    /// Returns the error with which the request would fail.
    pub fn probe(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> Result<(), ApiError> {
        let master = match self.clients[client].link {
            Link::To(master) => master,
            Link::Hung(_) => return Err(ApiError::Timeout),
            Link::Broken => self.dial(client, ctx).map_err(|(error, _)| error)?,
        };
        match self.servers[master].etcd && !ctx.net.etcd_cut {
            true => Ok(()),
            false => Err(ApiError::Unavailable),
        }
    }
}

/// Whether the client's host is connected to the network.
fn is_linked(kind: ClientKind, ctx: &Ctx<'_>) -> bool {
    match kind {
        ClientKind::Kubelet(node) | ClientKind::Proxy(node) | ClientKind::Router(_, node) => ctx.net.reaches(node),
        ClientKind::Elected(..) | ClientKind::Operator(_) => true,
    }
}
