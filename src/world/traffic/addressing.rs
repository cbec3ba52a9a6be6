//! Clients that do not open TCP connections to a Service's cluster IP: they send DNS queries over UDP, or connect to
//! the pod addresses of a headless Service.

use super::address_cache::AddressCaches;
use super::backends::Backends;
use super::client::Client;
use super::dns_queries::DnsQueryState;
use super::routing_tables::RoutingTables;
use crate::base::Time;
use crate::world::ids::AppId;
use crate::world::messages::effects::Ctx;
use crate::world::spec::ClientAddressing;

/// Run-time state of clients that send DNS queries or cache pod addresses, as set by [`ClientAddressing`].
#[derive(Clone, Debug)]
pub(super) enum ClientAddressingState {
    DnsQueries(DnsQueryState),
    Cached(AddressCaches),
}

impl ClientAddressingState {
    pub(super) fn new(spec: ClientAddressing) -> ClientAddressingState {
        match spec {
            ClientAddressing::DnsQueries(queries) => ClientAddressingState::DnsQueries(DnsQueryState::new(queries)),
            ClientAddressing::Cached(cache) => ClientAddressingState::Cached(AddressCaches::new(cache)),
        }
    }

    pub(super) fn dns_query_state(&self) -> Option<&DnsQueryState> {
        match self {
            ClientAddressingState::DnsQueries(flows) => Some(flows),
            ClientAddressingState::Cached(_) => None,
        }
    }

    /// Recomputes the connection outcomes of a client that sends `requests_per_sec` requests to `app`.
    #[inline(never)]
    pub(super) fn recompute_connect_outcomes(
        &mut self,
        client: &mut Client,
        app: AppId,
        requests_per_sec: f64,
        backends: &Backends,
        routing: &RoutingTables,
        ctx: &Ctx<'_>,
    ) {
        let Some(node) = client.location.node() else { return };
        match self {
            ClientAddressingState::DnsQueries(queries) => {
                client.connect_outcomes.recompute_from_node(node, app, routing, backends);
                if let Some(rules) = routing.node_endpoint_view(node, app) {
                    queries.apply_stale_conntrack(client, rules, requests_per_sec, backends, ctx);
                }
            }
            ClientAddressingState::Cached(caches) => caches.refresh_client_addresses(client, node, app, backends, ctx),
        }
    }

    /// Drops the state of clients that no longer exist. Returns the next DNS lookup time if a timer must be set for it.
    #[inline(never)]
    pub(super) fn retain_clients(&mut self, clients: &[Client], now: Time) -> Option<Time> {
        match self {
            ClientAddressingState::DnsQueries(queries) => {
                queries.update_delayed_clients(clients, now);
                None
            }
            ClientAddressingState::Cached(caches) => caches.prune_and_get_next_lookup_time(clients),
        }
    }
}
