//! What a component's version makes it do, resolved once when its process starts.
//!
//! Every field names the version in which it changed and the source. A cluster in mid-upgrade mixes versions, and so
//! it mixes behaviours.

pub mod etcd;
pub mod host;
pub mod removed_apis;

use crate::base::{Span, Version};

/// The newest minor whose behaviour is known; later ones are taken for it.
pub const NEWEST_MINOR: u16 = 36;

/// Behaviour of one process of a Kubernetes component, by its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Behaviour {
    /// `--node-monitor-grace-period`: 40 s, from 1.32 50 s. Source: kubernetes PR 126287.
    pub node_monitor_grace: Span,
    /// A lost node gets a NoExecute taint, from 1.13 (TaintBasedEvictions beta); before, its pods are deleted when
    /// nothing was heard of it for `--pod-eviction-timeout`. Source: `pkg/features/kube_features.go`, KEP-166.
    pub taint_eviction: bool,
    /// A scheduler releases its lease on SIGTERM, from 1.22. Source: kubernetes PR 100305.
    pub scheduler_releases_lease: bool,
    /// A silently dead API connection is found by HTTP/2 pings within 30 s + 15 s, from 1.20, 1.19.5 and 1.18.18
    /// on; before, TCP gives up after about 15 minutes. Source: apimachinery `net/http.go`, kubernetes PRs 95981, 96778
    /// and 100376.
    pub http2_ping: bool,
    /// A reflector waits longer after each failure, up to 30 s and as much jitter; before 1.18 it tries every second.
    /// Source: kubernetes PR 87795 (client-go `tools/cache/reflector.go`).
    pub reflector_backoff: bool,
    /// A kubelet closes all its connections when a heartbeat has failed twice in a row, from 1.11 up to 1.23; later
    /// ones leave that to HTTP/2 pings. Source: kubernetes PRs 63492 and 108107.
    pub heartbeat_closes: bool,
    /// Writes a second and burst of a kubelet's API client: 5/10, from 1.27 50/100. Source: kubelet config defaults.
    pub kubelet_qps: (u32, u32),
    /// A kubelet's status update is a GET and a PATCH (true) or the PATCH alone, from 1.27 (KEP-3960 era status
    /// manager). Source: `pkg/kubelet/status/status_manager.go`.
    pub status_needs_get: bool,
    /// Probes start after a random part of their period always (true, up to 1.21), or only within the first period of
    /// the kubelet's own life. Source: `pkg/kubelet/prober/worker.go`.
    pub probe_jitter_always: bool,
    /// A kubelet that finds a container not ready probes it at once on each sync, from 1.22 on.
    /// Source: `pkg/kubelet/prober/worker.go`, manual trigger.
    pub probe_on_sync: bool,
    /// kube-proxy (iptables) waits at least this long between two syncs: 1 s, 0 before 1.20.
    /// Source: kubernetes PR 92836.
    pub proxy_min_sync: Span,
    /// How many syncs kube-proxy's gate lets pass in a burst: 2; from 1.34 the gap runs from the end of the last sync
    /// and there is no burst. Source: `pkg/util/async`, `pkg/proxy/runner`.
    pub proxy_burst: u32,
    /// kube-proxy falls back to terminating endpoints that still serve when no ready one is left, from 1.26.
    /// Source: KEP-1669.
    pub terminating_endpoints: bool,
    /// A cordoned node leaves external load balancers' targets, up to 1.18.
    /// Source: `pkg/controller/service`, ServiceNodeExclusion and LegacyNodeRoleBehavior, 1.19 changelog.
    pub cordon_leaves_balancer: bool,
    /// A node that is not Ready leaves external load balancers' targets, up to 1.26. Source: KEP-3458.
    pub unready_leaves_balancer: bool,
    /// The label `node.kubernetes.io/exclude-from-external-load-balancers` is honoured, from 1.19 (beta-on).
    pub exclude_label: bool,
    /// The service controller acts on node changes at once (true, from 1.19 for node additions and label changes; the
    /// full loop runs every 100 s in all versions). Source: `pkg/controller/service/controller.go` nodeSyncPeriod.
    pub balancer_sync_on_change: bool,
    /// `unhealthyPodEvictionPolicy` is honoured, from 1.27. Source: KEP-3017.
    pub unhealthy_eviction_policy: bool,
    /// Scheduler: longest time in the unschedulable queue: 60 s, from 1.24 300 s. Source: kubernetes PR 108761.
    pub unschedulable_flush: Span,
    /// `kubeadm join` adds a control plane's etcd member as a learner first, from 1.29. Source: kubeadm feature gate
    /// EtcdLearnerMode (alpha and off in 1.27, beta and on in 1.29).
    pub join_as_learner: bool,
    /// How many minors a kubelet may be older than an API server: 2, from kubelet 1.25 on 3. Source: KEP-3935.
    pub kubelet_skew: u16,
    /// A kubelet posts the end of a pod's worker at once, and lets the pod's object go at once, from 1.27; before, both
    /// wait for the next relist or batch. Source: kubernetes PR 115331 (`podIsFinished` of the status manager).
    pub posts_end_at_once: bool,
    /// A pod's object waits until its sandbox is deleted, not only stopped: 1.20.0 to 1.20.2.
    /// Source: kubernetes PRs 92817 (came with 1.20.0) and 97980 (reverted in 1.20.3), issue 97288.
    pub object_awaits_sandbox: bool,
    /// A shortened grace reaches a stop under way, from 1.22, the pod workers' rewrite. Source: kubernetes PR 102344.
    pub shortens_grace_under_way: bool,
    /// A restarted kubelet leaves containers' readiness as it was until a probe says otherwise, from 1.35.
    /// Source: KEP-4781, gate ChangeContainerStatusOnKubeletRestart.
    pub keeps_readiness: bool,
    /// Which form of a container's hash its kubelet computes. One that finds another form takes the container for a
    /// changed one and restarts it, whatever budgets say: every container of the node, static pods too. The form
    /// changed in 1.14, 1.16 and 1.31. Sources: `pkg/kubelet/container/helpers.go` HashContainer, kubernetes PRs 57741
    /// and 124220, issues 63814, 84443 and 129385.
    pub container_hash: u8,
    /// An eviction of a pod that is still Pending asks no budget, from 1.19. Source: kubernetes PR 83906.
    pub pending_passes_budgets: bool,
    /// An eviction of a pod that is being deleted asks no budget, and one of an unready pod none while its app is healthy
    /// enough, from 1.20. Sources: kubernetes PRs 91342 and 94381.
    pub unready_passes_budgets: bool,
    /// A pod whose object is gone is stopped as it would be by a deletion, hook and grace included, from 1.22; before, a
    /// forced removal leaves it two seconds. Source: `pkg/kubelet/pod_workers.go` calculateEffectiveGracePeriod,
    /// kubernetes PR 102344.
    pub gone_pods_keep_grace: bool,
    /// A pod's own worker reclaims what is left of it, after the next relist, from 1.22; before, housekeeping came by every
    /// 2 s. Source: `pkg/kubelet/kubelet.go` SyncTerminatedPod, kubernetes PR 102344.
    pub worker_reclaims: bool,
    /// kube-proxy follows EndpointSlices, from 1.19. Their controller does not write a slice again before it has heard of
    /// its own last write: up to 1.20 the API refuses that as a conflict, later it sees so itself; either way it tries
    /// again a second later. Sources: `pkg/controller/endpointslice/endpointslice_controller.go` defaultSyncBackOff,
    /// kubernetes PRs 92736 and 99345.
    pub slices_wait_for_their_echo: bool,
    /// Pods of a missing Node object go after a quarantine of 40 s, from 1.17; before, at the next look.
    /// Source: kubernetes PR 82365.
    pub orphan_quarantine: bool,
    /// Weight of the scheduler's score for tainted nodes: 1, from 1.23 3.
    /// Source: `pkg/scheduler/apis/config/v1beta3/default_plugins.go`.
    pub taint_weight: i32,
    /// A scheduler without other work takes pods out of their back-off, from 1.33.
    /// Source: `pkg/features/kube_features.go` SchedulerPopFromBackoffQ.
    pub takes_backed_off: bool,
    /// An API server that stops keeps its process while somebody still watches, from 1.21.
    /// Source: apiserver `pkg/server/secure_serving.go` RunServer, kubernetes PR 103296 and issue 131052.
    pub watches_hold_server: bool,
    /// The taint `out-of-service` is honoured: pods of a node that is down are removed by force, and its volumes detached at
    /// once, from 1.26 (beta). Source: KEP-2268, NodeOutOfServiceVolumeDetach.
    pub out_of_service: bool,
    /// An API server that stops keeps its port until its address is out of the `kubernetes` Service, from 1.24.
    /// Source: apiserver `pkg/server/genericapiserver.go` Run, kubernetes PR 108033.
    pub deregisters_first: bool,
    /// A StatefulSet rolls on only while all of its pods are available, so that one that is broken under the old template
    /// holds it: 1.35.0 to 1.35.3. Source: `pkg/controller/statefulset/stateful_set_control.go`
    /// updateStatefulSetAfterInvariantEstablished, kubernetes PR 137926 (gate MaxUnavailableStatefulSet off again).
    pub broken_pods_hold_sets: bool,
    /// A StatefulSet's roll waits until a new pod is available, not only Ready, from 1.36. Only where pods are managed in
    /// parallel does it matter. Source: `stateful_set_control.go` isUnavailable.
    pub sets_await_availability: bool,
    /// An API server refuses watches until their cache is filled, from 1.31; before, it lets them wait.
    /// Source: `pkg/features/kube_features.go` ResilientWatchCacheInitialization.
    pub refuses_until_cached: bool,
    /// An API server with too much to do lets requests wait instead of refusing them, and keeps seats for the renewal of
    /// leases, from 1.20. Source: KEP-1040.
    pub queues_requests: bool,
    /// When a ReplicaSet shrinks, ages of pods compare by power of two, and ties by UID, from 1.22. Source: KEP-2185.
    pub logarithmic_scale_down: bool,
}

impl Behaviour {
    /// The behaviour of this version of Kubernetes.
    ///
    /// Always inlined: most callers ask for one field.
    #[inline(always)]
    pub fn of(version: Version) -> Behaviour {
        let since = |minor| version.at_least(1, minor);
        // Fixes that older minors got in a patch.
        let patched = |minor, patch| (Version::new(1, minor, patch)..Version::new(1, minor + 1, 0)).contains(&version);
        Behaviour {
            node_monitor_grace: Span::secs(if since(32) { 50 } else { 40 }),
            taint_eviction: since(13),
            scheduler_releases_lease: since(22),
            http2_ping: since(20) || patched(19, 5) || patched(18, 18),
            reflector_backoff: since(18),
            heartbeat_closes: since(11) && !since(24),
            kubelet_qps: if since(27) { (50, 100) } else { (5, 10) },
            status_needs_get: !since(27),
            probe_jitter_always: !since(22),
            probe_on_sync: since(22),
            proxy_min_sync: if since(20) { Span::secs(1) } else { Span::ZERO },
            proxy_burst: if since(34) { 1 } else { 2 },
            terminating_endpoints: since(26),
            cordon_leaves_balancer: !since(19),
            unready_leaves_balancer: !since(27),
            exclude_label: since(19),
            balancer_sync_on_change: since(19),
            unhealthy_eviction_policy: since(27),
            unschedulable_flush: Span::secs(if since(24) { 300 } else { 60 }),
            join_as_learner: since(29),
            kubelet_skew: if since(25) { 3 } else { 2 },
            posts_end_at_once: since(27),
            object_awaits_sandbox: (Version::new(1, 20, 0)..Version::new(1, 20, 3)).contains(&version),
            shortens_grace_under_way: since(22),
            keeps_readiness: since(35),
            container_hash: [14, 16, 31].into_iter().map(|minor| u8::from(since(minor))).sum(),
            pending_passes_budgets: since(19),
            unready_passes_budgets: since(20),
            gone_pods_keep_grace: since(22),
            worker_reclaims: since(22),
            slices_wait_for_their_echo: since(19),
            orphan_quarantine: since(17),
            taint_weight: if since(23) { 3 } else { 1 },
            takes_backed_off: since(33),
            watches_hold_server: since(21),
            out_of_service: since(26),
            deregisters_first: since(24),
            broken_pods_hold_sets: (Version::new(1, 35, 0)..Version::new(1, 35, 4)).contains(&version),
            sets_await_availability: since(36),
            refuses_until_cached: since(31),
            queues_requests: since(20),
            logarithmic_scale_down: since(22),
        }
    }
}

/// Whether etcd of this version asks for pre-votes by default: from 3.5. Source: etcd `embed/config.go`.
pub fn etcd_pre_vote(version: Version) -> bool {
    version.at_least(3, 5)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_grace_grew_in_1_32() {
        assert_eq!(Behaviour::of(Version::new(1, 31, 9)).node_monitor_grace, Span::secs(40));
        assert_eq!(Behaviour::of(Version::new(1, 32, 0)).node_monitor_grace, Span::secs(50));
    }

    #[test]
    fn pre_vote_came_with_etcd_3_5() {
        assert!(!etcd_pre_vote(Version::new(3, 4, 23)));
        assert!(etcd_pre_vote(Version::new(3, 5, 0)));
    }
}
