//! Cluster DNS: outages that affect in-cluster clients, and queries that stale UDP conntrack entries misroute.
//!
//! Resolvers retry failed queries, so clients of other workloads fail only while no DNS pod answers. Moving a DNS pod
//! therefore costs no simulation work for those clients. Shorter and partial DNS failures are measured by the clients
//! that query the DNS workload directly.

use super::Traffic;
use super::backends::{Backends, ConnectResponse};
use super::groups::{Client, ClientGroup, ClientLocation};
use super::routing_tables::EndpointView;
use crate::base::{Span, Time};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::LossCause;
use crate::world::spec::{ClientPlacement, DnsQueries, Spec, UDP_CONNTRACK_TIMEOUT};
use crate::world::store::Endpoint;

/// Number of source ports from which a UDP socket gets a random one: `ip_local_port_range` 32768 to 60999, Linux.
const UDP_SOURCE_PORT_COUNT: f64 = 28_232.0;

#[derive(Clone, Debug, Default)]
pub(super) struct TimeIntervals {
    open_since: Option<Time>,
    closed: Vec<(Time, Time)>,
}

impl TimeIntervals {
    fn record_condition(&mut self, holds: bool, now: Time) {
        match (self.open_since, holds) {
            (None, true) => self.open_since = Some(now),
            (Some(since), false) => {
                self.closed.push((since, now));
                self.open_since = None;
            }
            (None, false) | (Some(_), true) => {}
        }
    }

    /// The start and end of each period, in order. A period that still lasts ends `now`.
    fn periods_until(&self, now: Time) -> impl Iterator<Item = (Time, Time)> + '_ {
        self.closed.iter().copied().chain(self.open_since.map(|since| (since, now)))
    }
}

/// The state of a client group that sends DNS queries over UDP.
#[derive(Clone, Debug)]
pub(super) struct DnsQueryState {
    spec: DnsQueries,
    /// The clients whose queries are delayed by stale conntrack entries, sorted.
    delayed_clients: Vec<ClientLocation>,
    delay_periods: TimeIntervals,
}

impl DnsQueryState {
    pub(super) fn new(spec: DnsQueries) -> DnsQueryState {
        DnsQueryState { spec, delayed_clients: Vec::new(), delay_periods: TimeIntervals::default() }
    }

    /// Applies the effect of the node's stale conntrack entries to a client that sends `queries_per_sec` DNS queries.
    pub(super) fn apply_stale_conntrack(
        &mut self,
        client: &mut Client,
        rules: &EndpointView,
        queries_per_sec: f64,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) {
        let stale = client
            .location
            .node()
            .map_or_else(Vec::new, |node| self.pods_with_stale_conntrack(node, rules, backends, ctx));
        if self.spec.tolerates_stale_entries {
            match (self.delayed_clients.binary_search(&client.location), stale.is_empty()) {
                (Err(place), false) => self.delayed_clients.insert(place, client.location),
                (Ok(place), true) => drop(self.delayed_clients.remove(place)),
                (Ok(_), false) | (Err(_), true) => {}
            }
            return;
        }
        let with_entry = match self.spec.reuses_ports {
            true => 1.0,
            false => (queries_per_sec * UDP_CONNTRACK_TIMEOUT.as_secs_f64() / UDP_SOURCE_PORT_COUNT).min(1.0),
        };
        let share = with_entry / rules.endpoint_count() as f64;
        client.connect_outcomes.inject_failures(stale.iter().map(|pod| ((Some(*pod), LossCause::Dns), share)));
    }

    /// The pods that no longer answer but that conntrack entries on the node still point to. kube-proxy keeps the
    /// entries of a terminating endpoint until that endpoint is no longer serving. Source: kubernetes
    /// `pkg/proxy/conntrack/cleanup.go`.
    fn pods_with_stale_conntrack(
        &self,
        node: NodeId,
        rules: &EndpointView,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> Vec<PodId> {
        // Whether conntrack still sends queries to the pod. With an eBPF proxy, only sockets that stay open do so.
        let has_entries = |pod: &PodId| {
            let is_recent = |deleted: Time| ctx.now < deleted + UDP_CONNTRACK_TIMEOUT;
            self.spec.reuses_ports
                || !ctx.store.layout().network.has_ebpf_proxy
                    && ctx.store.pods().now(*pod).deleting.is_none_or(is_recent)
        };
        let is_stopped = |pod: &PodId| backends.connect_response(Some(node), *pod) != ConnectResponse::Accept;
        rules.unused_terminating_pods().filter(is_stopped).filter(has_entries).collect()
    }

    /// Records whether any of the group's current clients has delayed queries.
    pub(super) fn update_delayed_clients(&mut self, clients: &[Client], now: Time) {
        self.delayed_clients.retain(|location| clients.binary_search_by_key(location, |it| it.location).is_ok());
        self.delay_periods.record_condition(!self.delayed_clients.is_empty(), now);
    }
}

impl ClientGroup {
    /// Whether the clients' new connections need cluster DNS. They do if the clients are in the cluster, or if they go
    /// through a frontend that calls a Service by name (not an ingress controller).
    fn resolves_service_names(&self, spec: &Spec) -> bool {
        let clients = &spec.groups[self.id];
        clients.place != ClientPlacement::Outside || clients.via.is_some_and(|front| spec.apps[front].router.is_none())
    }
}

impl Traffic {
    /// Starts or ends a DNS outage if necessary, after a change to the pods or endpoints of `app`.
    #[inline]
    pub(crate) fn update_dns_after_app_change(&mut self, app: AppId, ctx: &mut Ctx<'_>) {
        if ctx.store.layout().network.dns_apps.contains(&app) {
            self.update_cluster_dns(ctx);
        }
    }

    /// Starts or ends a DNS outage, depending on whether any DNS pod is an endpoint and answers.
    pub(super) fn update_cluster_dns(&mut self, ctx: &mut Ctx<'_>) {
        let servers = &ctx.store.layout().network.dns_apps;
        if servers.is_empty() {
            return;
        }
        let uses_terminating = Behaviour::of(ctx.spec.control_plane.from).terminating_endpoints;
        let answers = |pod: &PodId| {
            let is_endpoint = match ctx.store.pods().endpoint(*pod) {
                Endpoint::Ready => true,
                Endpoint::Terminating => uses_terminating,
                Endpoint::Absent => false,
            };
            is_endpoint && self.backends.connect_response(None, *pod) == ConnectResponse::Accept
        };
        let is_down = !servers.iter().flat_map(|app| ctx.store.pods_of(*app)).any(answers);
        if is_down != self.backends.stopped_dns.is_empty() {
            return;
        }
        let groups: Vec<GroupId> =
            self.groups.ids().filter(|id| self.groups[*id].resolves_service_names(ctx.spec)).collect();
        self.count_requests_until_now(&groups, ctx);
        self.backends.stopped_dns = if is_down { servers.clone() } else { Vec::new() };
        self.dns_outages.record_condition(is_down, ctx.now);
        self.recompute_connect_outcomes(&groups, ctx);
    }

    /// Returns the duration of each cluster DNS outage that affected the client group up to `now`.
    pub(crate) fn dns_outages_of(&self, group: GroupId, spec: &Spec, now: Time) -> impl Iterator<Item = Span> + '_ {
        let clients = &self.groups[group];
        let is_affected = clients.addressing.is_none() && clients.resolves_service_names(spec);
        self.dns_outages.periods_until(now).filter(move |_| is_affected).map(|(from, to)| to.since(from))
    }

    /// The periods in which stale conntrack entries delayed a client group's DNS queries without failing them.
    pub(crate) fn dns_delay_periods(&self, group: GroupId, now: Time) -> impl Iterator<Item = (Time, Time)> + '_ {
        let flows = self.groups[group].addressing.as_deref().and_then(|addressing| addressing.dns_query_state());
        flows.into_iter().flat_map(move |flows| flows.delay_periods.periods_until(now))
    }
}
