//! Cluster networking beyond kube-proxy and cloud load balancers: cluster DNS, clients that resolve pod addresses, and
//! Service addresses that one node announces.

use super::Spec;
use super::traffic::ClientGroupSpec;
use crate::base::Span;
use crate::engine::dist::Dist;
use crate::world::ids::AppId;

/// Lifetime of an idle UDP conntrack entry: `nf_conntrack_udp_timeout`, Linux.
pub(crate) const UDP_CONNTRACK_TIMEOUT: Span = Span::secs(30);
/// How long a load balancer controller has no leader after losing one, once another pod runs. An estimate: the usual
/// Lease of 15 s, and one retry period. The AWS Load Balancer Controller does not release its Lease when it exits
/// (`pkg/config/runtime_config.go`).
pub(crate) const CONTROLLER_TAKEOVER: Span = Span::secs(17);

/// The optional networking features of a scenario, such as cluster DNS or an eBPF proxy. None by default.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NetworkSpec {
    /// The workloads that serve cluster DNS. If there are none, DNS fails only when a fault is injected.
    pub(crate) dns_apps: Vec<AppId>,
    /// Whether the CNI plugin implements Services with eBPF, in place of kube-proxy.
    pub(crate) has_ebpf_proxy: bool,
    /// For tests: simulates a large cluster like a small one.
    pub(crate) follows_every_node: bool,
}

impl Spec {
    /// Whether a node announces the address of any Service.
    pub(crate) fn has_announcements(&self) -> bool {
        self.apps.iter().any(|app| app.announcement.is_some())
    }
}

impl ClientGroupSpec {
    /// The settings of the clients' DNS address cache, if they connect to pods directly.
    pub(crate) fn dns_cache_settings(&self) -> Option<DnsCacheSettings> {
        match self.addressing? {
            ClientDnsUsage::Cached(cache) => Some(cache),
            ClientDnsUsage::DnsQueries(_) => None,
        }
    }
}

/// A period after SIGTERM in which a process keeps serving, such as CoreDNS's `lameduck`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lameduck {
    /// How long the process keeps serving after SIGTERM. Greater than zero.
    pub(crate) duration: Span,
    pub(crate) fails_readiness: bool,
}

/// How a client group reaches a workload's pods, other than by TCP connections to its Service's cluster IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientDnsUsage {
    DnsQueries(DnsClientSettings),
    Cached(DnsCacheSettings),
}

/// Settings of clients that send DNS queries over UDP. A conntrack entry sends all queries from one source port to the
/// same pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DnsClientSettings {
    /// Whether clients keep their UDP sockets. Otherwise each DNS query has a random source port.
    pub(crate) reuses_ports: bool,
    /// Whether a query that a stale conntrack entry misroutes is only delayed, because the resolver sends it again.
    pub(crate) tolerates_stale_entries: bool,
}

/// The pod addresses that each client of a headless Service keeps between DNS lookups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DnsCacheSettings {
    pub(crate) refresh: DnsCacheRefresh,
    /// The time between two DNS lookups: the minimum for [`DnsCacheRefresh::OnDisconnect`], otherwise the period.
    pub(crate) interval: Span,
}

/// When a client looks up the pod addresses of a headless Service again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DnsCacheRefresh {
    /// The client repeats the DNS lookup after a connection has ended. Until then, requests use the remaining
    /// connections.
    OnDisconnect,
    /// The client repeats the DNS lookup periodically. In between, requests go to every cached address, even a dead
    /// one.
    Periodic,
}

/// The address of a LoadBalancer Service that one node at a time announces by ARP or NDP.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct L2Announcement {
    /// The DaemonSet whose pods announce the Service's address. If `None`, any node that has Service rules can announce
    /// it.
    pub(crate) speaker: Option<AppId>,
    pub(crate) election: L2AnnouncerElection,
    /// Time from the loss of the node that announces the Service's address until another node announces it.
    pub(crate) failover: Dist,
    /// Time to move the Service's address away from an announcing node that is still reachable.
    pub(crate) handover: Dist,
    /// Whether `externalTrafficPolicy: Local` allows only nodes with a serving pod to announce the Service's address.
    pub(crate) requires_local_endpoint: bool,
    /// Whether a node can announce the Service's address only once its pod network works.
    pub(crate) waits_for_network: bool,
    /// Whether the label `node.kubernetes.io/exclude-from-external-load-balancers` stops a node from announcing the
    /// address.
    pub(crate) honors_exclude_label: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum L2AnnouncerElection {
    /// The first eligible node in a fixed order announces the address, so the address returns to a node that has
    /// restarted.
    Hash,
    /// The node that acquires a Lease through the API announces the address, and keeps it for as long as it is
    /// eligible.
    Lease,
}
