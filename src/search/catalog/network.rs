//! Rules for cluster DNS, pod addresses that clients cache, and addresses that are announced over layer 2.

use super::rule::Check::Served;
use super::rule::Signal::Failure;
use super::rule::{Fix, Property, rules};
use crate::observe::figures::harm::RequestFailureSymptom;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting;
use crate::world::ids::AppId;
use crate::world::spec::app::AppSpec;
use crate::world::spec::network::{ClientDnsUsage, L2AnnouncerElection, UDP_CONNTRACK_TIMEOUT};
use crate::world::spec::traffic::ClientGroupSpec;

const METALLB: &str = "metallb speaker/layer2_controller.go";
const CLUSTER_POLICY: &str = "set externalTrafficPolicy: Cluster, or run the pods as a DaemonSet";

rules! {
    DnsResolutionFailure "dns" Errors {
        explanation: "Clients cannot resolve the Service's name.",
        fix: "run two or more cluster DNS pods on different nodes with a PodDisruptionBudget, and enable NodeLocal \
              DNSCache",
        source: "Kubernetes documentation, \"DNS for Services and Pods\"",
        remaining_fix: |index, app| {
            let fix = "enable NodeLocal DNSCache, or make clients retry a failed lookup";
            index.pdb_protects_a_pod(app?).then_some(fix)
        },
    }
    ShortLameduck "short-lameduck" Errors {
        explanation: "Terminating DNS pods exit before kube-proxy stops routing queries to them.",
        fix: "set or lengthen `lameduck` in the `health` block of the Corefile",
        source: "coredns plugin/health/README.md",
        checks: &[("no-lameduck", Served(no_lameduck))],
        signal: Failure(|index, app, symptom| {
            exits_early(index, app, symptom) && index.is_cluster_dns(app) && index.app(app).pre_stop.is_zero()
        }),
        remedy: Fix::Workload(|index, app| index.short_lameduck_remedy(app)),
        derives: setting::SHUTDOWN_SETTINGS,
        properties: &[Property::ShortShutdown],
        keys: &["lameduck"],
    }
    StaleDnsConntrack "stale-dns-conntrack" Errors {
        explanation: "Pods exit while still Ready, so conntrack keeps sending queries to them.",
        fix: "use a readiness probe that fails within the lameduck period, such as CoreDNS's /ready, or run NodeLocal \
              DNSCache",
        source: "kubernetes pkg/proxy/conntrack/cleanup.go",
        checks: &[("stale-dns-conntrack", Served(stale_conntrack))],
        remedy: Fix::Workload(|index, app| index.stale_conntrack_remedy(app)),
        derives: &[setting::READINESS_PERIOD_SETTING, setting::READINESS_THRESHOLD_SETTING,
            setting::COREDNS_LAMEDUCK_SETTING, setting::GRACE_PERIOD_SETTING],
    }
    CachedAddresses "cached-addresses" Errors {
        explanation: "Clients of the headless Service keep the addresses of pods that are gone.",
        fix: "make clients look up the pods more often, or call them through a Service with a cluster IP",
        source: "grpc-go internal/resolver/dns/dns_resolver.go",
        checks: &[("cached-addresses", Served(cached_addresses))],
        remedy: Fix::Workload(|index, app| index.stale_pod_ip_cache_remedy(app)),
        derives: setting::SHUTDOWN_SETTINGS,
        properties: &[Property::CallsOldPod],
    }
    L2AnnouncedWithoutPod "l2-without-pod" Errors {
        explanation: "With externalTrafficPolicy: Local, a node without a pod announces the address.",
        fix: CLUSTER_POLICY,
        source: "cilium Documentation/network/l2-announcements.rst",
        checks: &[("l2-without-pod", Served(without_pod))],
        signal: Failure(|index, app, symptom| {
            symptom == RequestFailureSymptom::NodeOrLoadBalancer && without_pod(index, app).is_some()
        }),
        remedy: Fix::Workload(|index, app| index.local_vip_remedy(app)),
    }
    L2MovesAfterPodExit "l2-follows-pod" Errors {
        explanation: "With externalTrafficPolicy: Local, the address moves only after its pod exits.",
        fix: CLUSTER_POLICY,
        source: METALLB,
        signal: Failure(|index, app, symptom| {
            let follows = index.vip_announcement(app).is_some_and(|it| it.requires_local_endpoint);
            exits_early(index, app, symptom) && follows && index.has_local_traffic_policy(app)
        }),
        remedy: Fix::Workload(|index, app| index.local_vip_remedy(app)),
    }
    L2EarlyFailback "l2-early-fail-back" Outage {
        explanation: "A restarted node announces the Service's address before its pod network works.",
        fix: "use a speaker that waits for the pod network, such as MetalLB 0.13.10 or later",
        source: METALLB,
        checks: &[("l2-early-fail-back", Served(early_failback))],
        signal: Failure(|index, app, symptom| {
            let is_early = index.vip_announcement(app).is_some_and(|it| !it.waits_for_network);
            symptom == RequestFailureSymptom::NoHealthyTargets && is_early
        }),
        remedy: Fix::Workload(|index, app| index.early_vip_remedy(app)),
    }
    L2Failover "l2-failover" Errors {
        explanation: "One node announces the Service's address, so traffic stops until another takes over.",
        fix: "announce the address from several nodes with BGP or a load balancer",
        source: METALLB,
        signal: Failure(|index, app, symptom| {
            matches!(symptom, RequestFailureSymptom::NodeOrLoadBalancer | RequestFailureSymptom::NoHealthyTargets)
                && index.vip_announcement(app).is_some()
        }),
        remedy: Fix::Workload(|index, app| index.virtual_ip_failover_remedy(app)),
    }
}

/// Whether an evicted pod exited while it still got traffic.
fn exits_early(index: &ScenarioIndex<'_>, app: AppId, symptom: RequestFailureSymptom) -> bool {
    matches!(symptom, RequestFailureSymptom::DeletedPodStopped | RequestFailureSymptom::ConnectionsClosed)
        && !index.app(app).is_daemon()
}

fn no_lameduck(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    (index.is_cluster_dns(app) && index.shutdown_delay(app).is_zero()).then(|| {
        format!(
            "DNS server `{}` has no lameduck period, so a terminating pod exits while kube-proxy still routes queries \
             to it",
            index.app(app).name
        )
    })
}

fn stale_conntrack(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let (spec, network) = (index.app(app), &index.scenario.spec.network);
    let lameduck = spec.lameduck_duration();
    let expire = network.has_ebpf_proxy || index.shutdown_delay(app) >= UDP_CONNTRACK_TIMEOUT;
    let keeps_entries = |group: &ClientGroupSpec| match group.addressing {
        Some(ClientDnsUsage::DnsQueries(queries)) => group.app == app && (queries.reuses_ports || !expire),
        Some(ClientDnsUsage::Cached(_)) | None => false,
    };
    let probe = spec.readiness.filter(|_| spec.is_unready_in_lameduck());
    let is_slow = probe.is_none_or(|probe| probe.period * u64::from(probe.failures) >= lameduck);
    (!lameduck.is_zero() && is_slow && index.scenario.spec.groups.iter().any(keeps_entries)).then(|| {
        format!(
            "the readiness probe of DNS server `{}` does not fail within its lameduck period ({lameduck}), so \
             conntrack entries send queries to a pod that has exited",
            spec.name
        )
    })
}

fn cached_addresses(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let interval = index.client_dns_cache_interval(app).filter(|interval| *interval > index.shutdown_delay(app))?;
    Some(format!(
        "clients keep the pod addresses of workload `{}` for up to {interval}, which is longer than a terminating pod \
         keeps serving",
        index.app(app).name
    ))
}

fn without_pod(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let (spec @ AppSpec { name, .. }, announcement) = (index.app(app), index.vip_announcement(app)?);
    (!announcement.requires_local_endpoint && index.has_local_traffic_policy(app) && !spec.is_daemon()).then(|| {
        format!(
            "the Service of workload `{name}` has externalTrafficPolicy: Local, but a node without one of its pods can \
             announce its address and then drops all traffic"
        )
    })
}

fn early_failback(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let (name, announcement) = (&index.app(app).name, index.vip_announcement(app)?);
    (announcement.election == L2AnnouncerElection::Hash && !announcement.waits_for_network)
        .then(|| format!("the address of workload `{name}` returns to a restarted node before its pod network works"))
}
