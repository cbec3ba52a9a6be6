//! Client groups that reach pods other than by TCP connections to a Service's cluster IP.

use super::address_cache::AddressCaches;
use super::backends::Backends;
use super::dns::DnsQueryState;
use super::groups::ClientGroup;
use super::routing_tables::RoutingTables;
use crate::base::Time;
use crate::world::ids::NodeId;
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
}

impl ClientGroup {
    /// Recomputes the connection outcomes of a client on `node` that sends DNS queries or caches pod addresses.
    #[inline(never)]
    pub(super) fn recompute_dns_based_outcomes(
        &mut self,
        client_index: usize,
        node: NodeId,
        backends: &Backends,
        views: &RoutingTables,
        ctx: &Ctx<'_>,
    ) {
        let rate = ctx.spec.groups[self.id].highest_rate().as_f64() / self.clients.len() as f64;
        let client = &mut self.clients[client_index];
        match self.addressing.as_deref_mut() {
            Some(ClientAddressingState::DnsQueries(flows)) => {
                client.connect_outcomes.recompute_from_node(node, self.app, views, backends);
                if let Some(rules) = views.node_endpoint_view(node, self.app) {
                    flows.apply_stale_conntrack(client, rules, rate, backends, ctx);
                }
            }
            Some(ClientAddressingState::Cached(caches)) => {
                caches.refresh_client_addresses(client, node, self.app, backends, ctx)
            }
            None => {}
        }
    }

    /// Finishes recomputing clients that use DNS. Returns the next DNS lookup time if a timer must be set for it.
    #[inline(never)]
    pub(super) fn finish_dns_client_refresh(&mut self, now: Time) -> Option<Time> {
        match self.addressing.as_deref_mut()? {
            ClientAddressingState::DnsQueries(flows) => {
                flows.update_delayed_clients(&self.clients, now);
                None
            }
            ClientAddressingState::Cached(caches) => caches.prune_and_get_next_lookup_time(&self.clients),
        }
    }
}
