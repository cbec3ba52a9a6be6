//! The root causes that findings name, and for which there are remedies.

/// The stable name of a root cause, and an explanation that reads correctly for one workload or several.
pub(crate) struct CauseDescription {
    pub(crate) name: &'static str,
    pub(crate) explanation: &'static str,
}

/// Defines `RootCause` and its `description` from a table with one row per cause: variant, stable name and explanation.
macro_rules! causes {
    ($($cause:ident $name:literal $explanation:literal)*) => {
        /// Why a workload or the cluster has a problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum RootCause {
            $($cause,)*
        }

        impl RootCause {
            pub(crate) const fn description(self) -> CauseDescription {
                match self {
                    $(RootCause::$cause => CauseDescription { name: $name, explanation: $explanation },)*
                }
            }
        }
    };
}

causes! {
    PdbAllowsNoEviction "pdb-allows-none" "The PodDisruptionBudget allows no eviction, even when all pods are Ready."
    PdbOverlap "pdb-overlap" "The Eviction API rejects a pod that more than one PodDisruptionBudget selects."
    PdbAwaitsPending "pdb-awaits-pending" "The PodDisruptionBudget waits for a pod that cannot be scheduled."
    PdbAwaitsReady "pdb-awaits-ready" "The PodDisruptionBudget waits for a pod that does not become Ready."
    DrainTimeout "drain-timeout" "The drain times out while the PodDisruptionBudget paces the evictions."
    EmptyDir "empty-dir" "`kubectl drain` refuses pods with an emptyDir volume."
    BarePod "bare-pod" "`kubectl drain` refuses pods that have no controller."
    DoNotDisrupt "do-not-disrupt" "An annotation forbids the upgrade tool to evict the pods."
    WebhookDown "webhook-down" "An admission webhook with failurePolicy: Fail has no backend, so API writes fail."
    EvictionDenied "eviction-denied" "An admission webhook denies an eviction, and the upgrade tool gives up."
    OperatorPdbLeader "operator-pdb-leader" "The operator's PDB protects the leader, and no other member can take over."
    OperatorPdbWaits "operator-pdb-waits" "The operator's PDB waits for other members to be Ready and in sync."
    LastVolumeCopy "last-copy" "The operator's PDB protects the node that holds the last healthy copy of a volume."
    ManualEviction "manual-eviction" "The simulation assumes that you move the pods by hand, one at a time."
    SingleReplica "single-replica" "There is only one replica."
    NoPdb "no-pdb" "No PodDisruptionBudget keeps drains from evicting all pods at once."
    PdbBypassed "pdb-bypassed" "Pods are deleted in violation of their PodDisruptionBudget."
    AllPodsOnOneNode "same-node" "Pod affinity keeps all pods on one node."
    NotEvicted "not-evicted" "Pods stop without being evicted, because they or their nodes fail or are not drained."
    DaemonSetPod "daemon-set" "Drains skip DaemonSet pods, so each pod still gets traffic when its node stops."
    Recreate "recreate" "The Recreate strategy deletes all old pods before it creates new ones."
    NotRecreated "not-recreated" "No controller recreates the pods after eviction."
    LocalVolume "local-volume" "A local volume ties each pod to one node."
    Unschedulable "unschedulable" "Replacement pods cannot be created or scheduled."
    NeverReady "never-ready" "Replacement pods do not become Ready."
    NoPreStop "no-pre-stop" "Terminating pods exit before kube-proxy and load balancers stop routing to them."
    ShortPreStop "short-pre-stop" "The preStop hook ends while traffic is still routed to the terminating pod."
    PreStopUsesUpGracePeriod "pre-stop-fills-grace"
        "The preStop hook uses up the termination grace period, so pods are killed."
    SidecarStopsFirst "sidecar-first" "The sidecar proxy stops before the application container."
    CutConnections "cut-connections" "Terminating pods close connections that clients are still using."
    IgnoresSigterm "ignores-sigterm" "The process ignores SIGTERM, so SIGKILL cuts its open connections."
    NoReadinessProbe "no-readiness" "Without a readiness probe, new pods get traffic before they listen."
    EarlyReadiness "early-readiness" "Pods get traffic while they are starting or restarting."
    TransitNodeDown "node-in-path" "Traffic is still routed through a node that has stopped or cannot forward it."
    NoLoadBalancerTargets "no-targets" "The load balancer loses its old targets before the new ones are healthy."
    Overload "overload" "The remaining pods cannot handle the load while others are replaced."
    DnsResolutionFailure "dns" "Clients cannot resolve the Service's name."
    ShortLameduck "short-lameduck" "Terminating DNS pods exit before kube-proxy stops routing queries to them."
    StaleDnsConntrack "stale-dns-conntrack" "Pods exit while still Ready, so conntrack keeps sending queries to them."
    CachedAddresses "cached-addresses" "Clients of the headless Service keep the addresses of pods that are gone."
    L2AnnouncedWithoutPod "l2-without-pod"
        "With externalTrafficPolicy: Local, a node without a pod announces the address."
    L2MovesAfterPodExit "l2-follows-pod"
        "With externalTrafficPolicy: Local, the address moves only after its pod exits."
    L2EarlyFailback "l2-early-fail-back"
        "A restarted node announces the Service's address before its pod network works."
    L2Failover "l2-failover" "One node announces the Service's address, so traffic stops until another takes over."
    BadVersion "bad-version" "Pods of the new version return errors."
    QuorumTooSmall "quorum-too-small" "The application has too few members or copies to do without one."
    QuorumUnprotected "quorum-unprotected" "Drains may evict more members at once than the quorum tolerates."
    ReadyBeforeInSync "ready-before-in-sync" "A member is Ready before it is in sync, so the next one goes too early."
    LeaderChange "leader-change" "Requests fail while another member takes over from the leader."
    NoSpareAppMember "no-spare-app-member" "While a drain moves one member, the quorum cannot tolerate another failure."
    NoSpareReplica "no-spare-replica" "Drains leave so few pods, or so few nodes with pods, that one fault stops all."
    SlowEndpointUpdate "slow-endpoint-update" "A fault delays endpoint updates beyond a drained pod's preStop hook."
    KubeletsOnFailedApiServer "stranded-kubelets"
        "Kubelets stay connected to a failed API server, so their pods become unready."
    SlowRecovery "slow-recovery" "The upgrade delays the detection of a fault, or the recovery from it."
    NoSpareEtcdMember "no-spare-member" "While a control-plane node is upgraded, etcd cannot tolerate another failure."
    QuorumLost "quorum-lost" "Without quorum, etcd commits no writes: no pod is scheduled and no endpoint changes."
    VersionSkew "version-skew" "Components with incompatible versions connect to each other."
    ApiDown "api-down" "Controllers and kubelets cannot act while the Kubernetes API is unavailable."
    SubnetFull "subnet-full" "The upgrade adds nodes before it removes any, and they get no IP addresses."
    UpgradeStopped "upgrade-stopped" "The upgrade tool cannot continue."
    OtherInvariant "invariant" "The scenario's objective requires this invariant."
}
