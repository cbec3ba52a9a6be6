//! Watches: which clients watch which objects, and when a committed write is delivered to them.

use std::collections::{BTreeSet, VecDeque};

use super::client::ConnectionState;
use super::{Api, ApiEvent};
use crate::base::{IdVec, Time};
use crate::world::ids::{ClientId, NodeId};
use crate::world::messages::{Ctx, Event};
use crate::world::purpose::Purpose;
use crate::world::store::{Component, ModifiedObject, PodObject, Revision};
use crate::world::tables::ClientKind;

/// The clients that receive watch events, and the state of deliveries to them.
#[derive(Clone, Debug, Default)]
pub(super) struct Watchers {
    /// The API client of each node's kubelet.
    kubelets: IdVec<NodeId, Option<ClientId>>,
    /// The clients that run on each node, sorted by node.
    clients_by_node: BTreeSet<(NodeId, ClientId)>,
    /// The API clients that watch EndpointSlices: ingress controllers, and the kube-proxies of nodes that the
    /// workloads' request traffic passes through.
    endpoint_watchers: Vec<ClientId>,
    /// The current leader of each leader-elected component, indexed by `Component`.
    leader_clients: [Option<ClientId>; 2],
    /// For each client, the arrival time of its latest watch delivery (to keep events in order) and its number of
    /// deliveries.
    last_delivery_and_count: IdVec<ClientId, (Time, u64)>,
    /// The watch events for each kube-proxy, with their arrival times. It reads them when it replays its syncs, so no
    /// simulation event is scheduled for them.
    buffered_deliveries: IdVec<ClientId, VecDeque<(Time, Revision)>>,
    /// Test switch: schedules a simulation event for every watch delivery, even to a kube-proxy, to
    /// check that buffering does not change results.
    buffering_disabled: bool,
}

impl Watchers {
    pub(super) fn add_client(&mut self, kind: ClientKind, client: ClientId) {
        self.last_delivery_and_count.push((Time::ZERO, 0));
        self.buffered_deliveries.push(VecDeque::new());
        if let ClientKind::Kubelet(node) | ClientKind::Proxy(node) | ClientKind::Router(_, node) = kind {
            self.clients_by_node.insert((node, client));
        }
        match kind {
            ClientKind::Kubelet(node) => *self.kubelets.entry(node, None) = Some(client),
            ClientKind::Proxy(_) | ClientKind::Router(..) => self.endpoint_watchers.push(client),
            ClientKind::Elected(..) | ClientKind::Operator(_) => {}
        }
    }

    pub(super) fn clients_on(&self, node: NodeId) -> impl Iterator<Item = ClientId> + '_ {
        let first = (node, ClientId(0));
        self.clients_by_node.range(first..).take_while(move |(host, _)| *host == node).map(|(_, client)| *client)
    }

    pub(super) fn is_leader(&self, client: ClientId) -> bool {
        self.leader_clients.contains(&Some(client))
    }
}

impl Api {
    /// Records that `client` became or stopped being the leader of `component`. Only the leader receives watch events.
    pub fn leads(&mut self, component: Component, client: ClientId, leads: bool) {
        let leading = &mut self.watchers.leader_clients[component as usize];
        if leads {
            *leading = Some(client);
        } else if *leading == Some(client) {
            *leading = None;
        }
    }

    /// Stops watch deliveries to the kube-proxy of a node that was permanently removed.
    pub fn forget_proxy(&mut self, client: ClientId) {
        self.watchers.endpoint_watchers.retain(|other| *other != client);
        self.watchers.buffered_deliveries[client] = VecDeque::new();
    }

    /// Sends a watch event for the latest committed write to every API client that watches a changed object. The event
    /// of a client for which `at_work` is true is buffered until [`Api::looks_up`] takes it.
    pub fn publish(&mut self, at_work: impl Fn(ClientId) -> bool, ctx: &mut Ctx<'_>) {
        let revision = ctx.store.revision();
        let before = Revision(revision.0 - 1);
        let (mut controllers, mut scheduler, mut proxies, mut kubelet) = (false, false, false, None);
        for touched in ctx.store.objects_in_last_write() {
            match touched {
                ModifiedObject::Pod(pod) => {
                    controllers = true;
                    let (old, current) = (ctx.store.pods().at(pod, before), ctx.store.pods().now(pod));
                    let status_only = old.is_some_and(|old| is_status_only_update(&old, &current));
                    scheduler |= !status_only;
                    // Skip the kubelet's watch event for a status-only pod change, because it normally wrote that
                    // status itself. Send the event if a webhook can reject Lease renewals: the node lifecycle
                    // controller may then mark a connected node's pods not Ready, and the kubelet must see that.
                    if !status_only || ctx.spec.asks_about_leases() {
                        kubelet = kubelet.or(current.node);
                    }
                }
                ModifiedObject::Endpoint(_) => proxies = true,
                ModifiedObject::Node(_) => (controllers, scheduler) = (true, true),
                ModifiedObject::Budget(_) | ModifiedObject::Set(_) | ModifiedObject::Deployment(_) => {
                    controllers = true
                }
                ModifiedObject::Volume(volume) => {
                    controllers = true;
                    kubelet = kubelet.or(ctx.store.volume(volume).attached);
                }
                ModifiedObject::Lease(_) => {}
            }
        }
        let [manager, scheduling] = self.watchers.leader_clients;
        let kubelet = kubelet.and_then(|node| self.watchers.kubelets.get(node).copied().flatten());
        for client in [manager.filter(|_| controllers), scheduling.filter(|_| scheduler), kubelet].into_iter().flatten()
        {
            self.schedule_watch_delivery(client, revision, false, ctx);
        }
        if proxies {
            for index in 0..self.watchers.endpoint_watchers.len() {
                let client = self.watchers.endpoint_watchers[index];
                self.schedule_watch_delivery(client, revision, at_work(client), ctx);
            }
        }
    }

    /// Brings the client's watch up to date, by delivering every store revision that it has not seen yet.
    pub(crate) fn resume_watch(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let has_watch = match self.clients[client].kind {
            ClientKind::Kubelet(_) | ClientKind::Proxy(_) | ClientKind::Router(..) => true,
            ClientKind::Elected(component, _) => self.watchers.leader_clients[component as usize] == Some(client),
            ClientKind::Operator(_) => false,
        };
        let revision = ctx.store.revision();
        let buffered = self.watchers.buffered_deliveries[client].iter();
        let arrived = buffered.take_while(|(at, _)| *at <= ctx.now).last().map(|(_, revision)| *revision);
        if has_watch && ctx.cursor(client).max(arrived.unwrap_or_default()) < revision {
            self.schedule_watch_delivery(client, revision, false, ctx);
        }
    }

    fn schedule_watch_delivery(&mut self, client: ClientId, revision: Revision, is_busy: bool, ctx: &mut Ctx<'_>) {
        let api_client = &self.clients[client];
        let ConnectionState::Connected(master) = api_client.connection else { return };
        if !api_client.running {
            return;
        }
        let from = self.watch_ready_at(client, master, ctx);
        let (last_arrival, deliveries) = self.watchers.last_delivery_and_count[client];
        let delay = ctx.spec.timings.watch.sample(&mut ctx.draw(Purpose::WatchDelay, api_client.name, deliveries));
        let at = last_arrival.max(from + delay);
        self.watchers.last_delivery_and_count[client] = (at, deliveries + 1);
        match is_busy && !self.watchers.buffering_disabled {
            true => self.watchers.buffered_deliveries[client].push_back((at, revision)),
            false => ctx.at(at, Event::Api(ApiEvent::Delivers { client, revision })),
        }
    }

    pub(crate) fn buffered(&self, client: ClientId) -> &VecDeque<(Time, Revision)> {
        &self.watchers.buffered_deliveries[client]
    }

    /// Consumes the buffered watch events that have arrived by `now`. Returns the latest store revision among them.
    pub fn looks_up(&mut self, client: ClientId, now: Time) -> Option<Revision> {
        let buffered = &mut self.watchers.buffered_deliveries[client];
        buffered.front().filter(|(at, _)| *at <= now)?;
        let arrived = buffered.partition_point(|(at, _)| *at <= now);
        buffered.drain(..arrived).next_back().map(|(_, revision)| revision)
    }

    /// Schedules an event for each buffered watch update that has not reached the client yet. Called when the client
    /// loses its connection.
    pub fn awaits(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        let buffered = &mut self.watchers.buffered_deliveries[client];
        if buffered.is_empty() {
            return;
        }
        let arrived = buffered.partition_point(|(at, _)| *at <= ctx.now);
        for (at, revision) in buffered.drain(arrived..) {
            ctx.at(at, Event::Api(ApiEvent::Delivers { client, revision }));
        }
    }

    /// Disables buffering, so that every watch delivery is a scheduled event. For tests.
    #[cfg(test)]
    pub fn delivers_eagerly(&mut self) {
        self.watchers.buffering_disabled = true;
    }

    /// Whether a watch delivery can reach the client, that is, whether it is running and connected.
    pub fn is_delivered(&self, client: ClientId) -> bool {
        self.clients[client].running && self.clients[client].is_connected()
    }
}

/// Whether an update left the pod's node, deletion state and grace period unchanged. Neither its kubelet nor the
/// scheduler acts on such an update.
fn is_status_only_update(old: &PodObject, new: &PodObject) -> bool {
    old.node == new.node && old.deleting == new.deleting && old.grace == new.grace && old.gone == new.gone
}
