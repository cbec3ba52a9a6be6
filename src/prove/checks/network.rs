//! Checks, without simulating, for problems with cluster DNS, pod IPs cached by clients, and Service virtual IPs that
//! are announced over layer 2, as by MetalLB.

use super::{MessagesWithFixes, check_workloads_with_clients};
use crate::base::Collect;
use crate::prove::remedies::{RootCause, ScenarioIndex};
use crate::world::ids::GroupId;
use crate::world::spec::{ClientDnsUsage, L2AnnouncerElection, UDP_CONNTRACK_TIMEOUT};

pub(super) fn check_no_lameduck(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::ShortLameduck, |id, app| {
        (index.is_cluster_dns(id) && index.shutdown_delay(id).is_zero()).then(|| {
            format!(
                "DNS server `{}` has no lameduck period, so a terminating pod exits while kube-proxy still routes \
                 queries to it",
                app.name
            )
        })
    })
}

pub(super) fn check_stale_dns_conntrack(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let (spec, network) = (&index.scenario.spec, &index.scenario.layout.network);
    let with_entries = |(group, addressing): (&GroupId, &ClientDnsUsage)| match addressing {
        ClientDnsUsage::DnsQueries(queries) => {
            let app = spec.groups[*group].app;
            let have_expired = network.has_ebpf_proxy || index.shutdown_delay(app) >= UDP_CONNTRACK_TIMEOUT;
            (queries.reuses_ports || !have_expired).then_some(app)
        }
        ClientDnsUsage::Cached(_) => None,
    };
    let queried = network.addressing.iter().filter_map(with_entries).collect_vec();
    check_workloads_with_clients(index, RootCause::StaleDnsConntrack, |id, app| {
        let lameduck = network.lameduck_duration(id);
        let probe = app.readiness.filter(|_| network.is_unready_in_lameduck(id));
        let is_slow = probe.is_none_or(|probe| probe.period * u64::from(probe.failures) >= lameduck);
        (queried.contains(&id) && !lameduck.is_zero() && is_slow).then(|| {
            format!(
                "the readiness probe of DNS server `{}` does not fail within its lameduck period ({lameduck}), so \
                 conntrack entries send queries to a pod that has exited",
                app.name
            )
        })
    })
}

pub(super) fn check_cached_pod_addresses(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::CachedAddresses, |id, app| {
        let interval = index.client_dns_cache_interval(id).filter(|interval| *interval > index.shutdown_delay(id))?;
        Some(format!(
            "clients keep the pod addresses of workload `{}` for up to {interval}, which is longer than a terminating \
             pod keeps serving",
            app.name
        ))
    })
}

pub(super) fn check_vip_on_node_without_pod(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::L2AnnouncedWithoutPod, |id, app| {
        index.can_node_without_pod_announce_vip(id).then(|| {
            format!(
                "the Service of workload `{}` has externalTrafficPolicy: Local, but a node without one of its pods can \
                 announce its address and then drops all traffic",
                app.name
            )
        })
    })
}

pub(super) fn check_vip_failback_before_cni_ready(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::L2EarlyFailback, |id, app| {
        let announcement = index.vip_announcement(id)?;
        (announcement.election == L2AnnouncerElection::Hash && !announcement.waits_for_network).then(|| {
            format!("the address of workload `{}` returns to a restarted node before its pod network works", app.name)
        })
    })
}
