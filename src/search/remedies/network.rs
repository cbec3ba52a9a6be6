//! Suggested fixes for request failures that involve cluster DNS, pod IPs cached by clients, or a
//! Service's virtual IP that is announced over layer 2, as by MetalLB.

use super::Remedy;
use super::change::SettingChange;
use super::scenario_index::ScenarioIndex;
use super::tool::ToolAdjustment;
use super::workload::{seconds_rounded_up, sleep_outlasting};
use super::workload_change::{ManifestChange, ProgramChange};
use crate::base::Span;
use crate::world::ids::AppId;
use crate::world::spec::app::ExternalPolicy;
use crate::world::spec::network::L2Announcement;

/// The shortest lameduck period to suggest, in seconds. Source: kubernetes
/// `cmd/kubeadm/app/phases/addons/dns/manifests.go`.
const MIN_DNS_LAMEDUCK_S: u64 = 5;
/// The readiness probe period to suggest for a DNS server such as CoreDNS. With a failure threshold of 1, a terminating
/// pod then becomes unready at least 3 s before its 5 s shutdown delay (`lameduck`) ends. An estimate.
const DNS_PROBE_PERIOD: Span = Span::secs(2);
/// If clients cache pod IPs from DNS for at most this long, the suggested fix is a preStop sleep longer than the cache
/// time. For longer cache times, no such sleep is suggested. An estimate.
const MAX_DNS_CACHE_TTL: Span = Span::mins(2);

impl ScenarioIndex<'_> {
    pub(crate) fn is_cluster_dns(&self, app: AppId) -> bool {
        self.scenario.spec.network.dns_apps.contains(&app)
    }

    pub(crate) fn vip_announcement(&self, app: AppId) -> Option<&L2Announcement> {
        self.app(app).announcement.as_ref()
    }

    /// The remedy for `publishNotReadyAddresses`. The members of a StatefulSet may need it to find each other.
    pub(crate) fn ready_only_remedy(&self, app: AppId) -> Remedy {
        let change = self.workload_change(app, ManifestChange::ReadyEndpointsOnly, "publishNotReadyAddresses: false");
        let changes = self.missing_best_practices(app).into_iter().chain([change]);
        Remedy::default().with_best_practice_changes(changes.filter(|_| !self.app(app).is_stateful()))
    }

    /// The remedy for `internalTrafficPolicy: Local`.
    pub(crate) fn cluster_wide_remedy(&self, app: AppId) -> Remedy {
        let change = self.workload_change(app, ManifestChange::ClusterWideTraffic, "internalTrafficPolicy: Cluster");
        Remedy::default().with_best_practice_changes(self.missing_best_practices(app).into_iter().chain([change]))
    }

    pub(crate) fn has_local_traffic_policy(&self, app: AppId) -> bool {
        self.app(app).balancer.as_ref().is_some_and(|balancer| balancer.policy == ExternalPolicy::Local)
    }

    /// The longest time for which a client keeps the addresses of the workload's pods.
    pub(crate) fn client_dns_cache_interval(&self, app: AppId) -> Option<Span> {
        self.address_caches.get(&app).copied()
    }

    /// Returns the changes that set CoreDNS's shutdown delay (`lameduck`) to at least `seconds`, and raise the
    /// termination grace period to fit it. Empty if the delay is already that long.
    pub(super) fn lameduck_changes(&self, app: AppId, seconds: u64) -> Vec<SettingChange> {
        let seconds = seconds.max(MIN_DNS_LAMEDUCK_S);
        if self.scenario.spec.apps[app].lameduck_duration() >= Span::secs(seconds) {
            return Vec::new();
        }

        let grace = seconds_rounded_up(self.app(app).pre_stop) + seconds + MIN_DNS_LAMEDUCK_S;

        let mut changes = vec![self.duration_change(app, ManifestChange::CoreDnsLameduck, seconds, "lameduck period")];
        if self.app(app).grace < Span::secs(grace) {
            changes.push(self.duration_change(app, ManifestChange::GracePeriod, grace, "grace period"));
        }
        changes
    }

    /// The remedy for a DNS pod that exits while kube-proxy still routes queries to it.
    pub(crate) fn short_lameduck_remedy(&self, app: AppId) -> Remedy {
        let doubled = seconds_rounded_up(self.scenario.spec.apps[app].lameduck_duration()) * 2;
        Remedy::or_else("keep terminating DNS pods answering until kube-proxy stops routing to them")
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_best_practice_changes(self.lameduck_changes(app, MIN_DNS_LAMEDUCK_S))
            .with_alternative(self.lameduck_changes(app, doubled))
    }

    /// The fix for DNS queries that stale conntrack entries keep sending to a DNS pod after it has exited.
    pub(crate) fn stale_conntrack_remedy(&self, app: AppId) -> Remedy {
        let can_fail = self.scenario.spec.apps[app].lameduck.is_none_or(|lameduck| lameduck.fails_readiness);
        let Some(probe) = self.app(app).readiness.filter(|_| can_fail) else { return Remedy::default() };
        let seconds = seconds_rounded_up(DNS_PROBE_PERIOD);
        let summary = format!("periodSeconds: {seconds} in the readiness probe");
        let period = self.workload_change(app, ManifestChange::ReadinessPeriod(seconds), summary);
        let summary = "failureThreshold: 1 in the readiness probe";
        let threshold = self.workload_change(app, ManifestChange::ReadinessThreshold(1), summary);
        Remedy::default()
            .with_best_practice_changes((probe.period > DNS_PROBE_PERIOD).then_some(period))
            .with_best_practice_changes((probe.failures > 1).then_some(threshold))
            .with_best_practice_changes(self.lameduck_changes(app, MIN_DNS_LAMEDUCK_S))
    }

    /// The fix for clients that cache pod IPs from DNS and keep using them after all those pods have stopped. It adds a
    /// preStop sleep, so that a pod keeps serving until every cached copy of its IP has expired.
    pub(crate) fn stale_pod_ip_cache_remedy(&self, app: AppId) -> Remedy {
        let interval = self.client_dns_cache_interval(app).filter(|interval| *interval <= MAX_DNS_CACHE_TTL);
        let sleep = interval.map(sleep_outlasting);
        Remedy::default()
            .with_best_practice_changes(sleep.into_iter().flat_map(|seconds| self.pre_stop_changes(app, seconds)))
            .with_best_practice_changes(self.missing_best_practices(app))
    }

    /// The remedy for a Service with `externalTrafficPolicy: Local` whose virtual IP is announced by a node without a
    /// serving pod.
    pub(crate) fn local_vip_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_best_practice_changes(self.traffic_policy_change(app))
            .with_best_practice_changes(self.missing_best_practices(app))
    }

    /// The remedy for a Service's virtual IP that returns to a restarted node before that node has a pod network.
    pub(crate) fn early_vip_remedy(&self, app: AppId) -> Remedy {
        let summary = "a speaker that waits for the pod network (MetalLB 0.13.10 or later)";
        let is_early = self.vip_announcement(app).is_some_and(|announcement| !announcement.waits_for_network);
        let waiting_speaker = self.workload_change(app, ProgramChange::WaitForNetwork, summary);
        Remedy::or_else("keep a speaker running on at least one other node that has a pod network")
            .with_best_practice_changes(is_early.then_some(waiting_speaker))
    }

    /// The remedy for the requests that are lost whenever a Service's virtual IP moves to another node.
    pub(crate) fn virtual_ip_failover_remedy(&self, app: AppId) -> Remedy {
        let accept = crate::sim::result::findings::ACCEPT_OUTAGE_ADVICE;
        let honors_label = self.vip_announcement(app).is_some_and(|announcement| announcement.honors_exclude_label);
        let manual = format!("announce the address from several nodes with BGP or a load balancer, or {accept}");
        let delays = self.tool_setting_changes_for(ToolAdjustment::PostDrainDelay);
        Remedy::with_only_manual_steps(manual).with_each_as_alternative(delays.into_iter().filter(|_| honors_label))
    }
}
