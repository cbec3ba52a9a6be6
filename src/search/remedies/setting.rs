//! The scenario keys that suggested fixes change, each with its effect and its cost.

/// A scenario setting that a suggested fix may change, such as `replicas`, with the change's benefit and drawback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TunableSetting {
    /// The name of the scenario key, without the path of its TOML table.
    pub(crate) key: &'static str,
    pub(crate) effect: &'static str,
    pub(crate) cost: &'static str,
    /// The Kubernetes manifest field that corresponds to the scenario key. Empty if there is none.
    pub(crate) manifest_field: &'static str,
}

/// The text reported in place of a manifest field path when a fix must be made in an operator's custom resource. The
/// fix's summary names the actual field.
pub(crate) const CUSTOM_RESOURCE_FIELD: &str = "a field of the operator's custom resource";

pub(crate) const REPLICAS_SETTING: TunableSetting = TunableSetting {
    key: "replicas",
    effect: "keeps a pod serving while another is replaced",
    cost: "more pods to run",
    manifest_field: "spec.replicas",
};
pub(crate) const HPA_MIN_SETTING: TunableSetting = TunableSetting {
    key: "hpa.min",
    effect: "keeps the autoscaler from removing the added replica",
    cost: "more pods to run at low load",
    manifest_field: "HorizontalPodAutoscaler spec.minReplicas",
};
pub(crate) const HPA_MAX_SETTING: TunableSetting = TunableSetting {
    key: "hpa.max",
    effect: "lets the autoscaler run the added replica",
    cost: "more pods to run",
    manifest_field: "HorizontalPodAutoscaler spec.maxReplicas",
};
pub(crate) const PDB_SETTING: TunableSetting = TunableSetting {
    key: "pdb",
    effect: "allows one eviction at a time, so that each waits until the previous replacement pod is Ready",
    cost: "node drains may take longer",
    manifest_field: "PodDisruptionBudget spec.maxUnavailable",
};
/// The `maxUnavailable` setting of a PodDisruptionBudget that selects several workloads (a `[[budget]]` table).
pub(crate) const STANDALONE_PDB_SETTING: TunableSetting = TunableSetting { key: "max_unavailable", ..PDB_SETTING };
pub(crate) const PRE_STOP_SETTING: TunableSetting = TunableSetting {
    key: "pre_stop",
    effect: "keeps the pod serving until kube-proxy and load balancers stop routing to it",
    cost: "each pod takes that much longer to terminate",
    manifest_field: "spec.template.spec.containers[].lifecycle.preStop",
};
pub(crate) const TASK_GRACE_SETTING: TunableSetting = TunableSetting {
    effect: "leaves the process time to finish its task",
    cost: "drains and rollouts wait for the task",
    ..GRACE_PERIOD_SETTING
};
pub(crate) const JOB_PDB_SETTING: TunableSetting = TunableSetting {
    effect: "makes a drain wait until the Job's pods have completed",
    cost: "the upgrade takes longer",
    ..PDB_SETTING
};
pub(crate) const GRACE_PERIOD_SETTING: TunableSetting = TunableSetting {
    key: "grace",
    effect: "leaves the process time to shut down after the preStop hook",
    cost: "a pod that ignores SIGTERM takes longer to terminate",
    manifest_field: "spec.template.spec.terminationGracePeriodSeconds",
};
pub(crate) const READINESS_PROBE_SETTING: TunableSetting = TunableSetting {
    key: "readiness",
    effect: "keeps traffic away from a new pod until it can serve",
    cost: "the probe must fail until the application is really ready",
    manifest_field: "spec.template.spec.containers[].readinessProbe",
};
pub(crate) const PROBED_SETTING: TunableSetting = TunableSetting { key: "probed", ..READINESS_PROBE_SETTING };
pub(crate) const PUBLISH_UNREADY_SETTING: TunableSetting = TunableSetting {
    key: "publish_not_ready",
    effect: "keeps requests away from pods that are starting or stopping",
    cost: "peers can no longer find an unready pod through this Service",
    manifest_field: "Service spec.publishNotReadyAddresses",
};
pub(crate) const INTERNAL_POLICY_SETTING: TunableSetting = TunableSetting {
    key: "internal_traffic_policy",
    effect: "lets clients reach pods on other nodes",
    cost: "requests may cross nodes and zones",
    manifest_field: "Service spec.internalTrafficPolicy",
};
pub(crate) const READINESS_PERIOD_SETTING: TunableSetting = TunableSetting {
    key: "readiness.period",
    effect: "makes a terminating pod unready within its lameduck period, so that kube-proxy flushes its conntrack \
        entries",
    cost: "more probes",
    manifest_field: "spec.template.spec.containers[].readinessProbe.periodSeconds",
};
pub(crate) const READINESS_THRESHOLD_SETTING: TunableSetting = TunableSetting {
    key: "readiness.failure_threshold",
    effect: "makes a terminating pod unready at its first failed probe",
    cost: "a single failed probe also removes a healthy pod from the Service until its next probe",
    manifest_field: "spec.template.spec.containers[].readinessProbe.failureThreshold",
};
pub(crate) const COREDNS_LAMEDUCK_SETTING: TunableSetting = TunableSetting {
    key: "lameduck",
    effect: "keeps a DNS pod answering after SIGTERM until kube-proxy stops routing to it",
    cost: "each pod takes that much longer to terminate",
    manifest_field: "`lameduck` in the `health` block of the Corefile",
};
pub(crate) const VIP_WAIT_SETTING: TunableSetting = TunableSetting {
    key: "l2_announcement.waits_for_network",
    effect: "keeps the address away from a node with the condition NetworkUnavailable",
    cost: "an upgrade of MetalLB to 0.13.10 or later, and a CNI plugin that sets the condition after a reboot",
    manifest_field: "",
};
pub(crate) const STARTUP_PROBE_SETTING: TunableSetting = TunableSetting {
    key: "startup",
    effect: "keeps the liveness probe from killing a pod that starts slowly on a new node, which would block the drain",
    cost: "a container that hangs while starting is restarted later",
    manifest_field: "spec.template.spec.containers[].startupProbe",
};
pub(crate) const TOPOLOGY_SPREAD_SETTING: TunableSetting = TunableSetting {
    key: "spread",
    effect: "puts the replicas on different nodes",
    cost: "a pod stays Pending if no suitable node has capacity",
    manifest_field: "spec.template.spec.topologySpreadConstraints",
};
pub(crate) const TAINTS_POLICY_SETTING: TunableSetting = TunableSetting {
    key: "node_taints_policy",
    effect: "keeps a cordoned node from counting as an empty topology domain",
    cost: "the pods can be spread unevenly after a drain",
    manifest_field: "spec.template.spec.topologySpreadConstraints[].nodeTaintsPolicy",
};
pub(crate) const NATIVE_SIDECAR_SETTING: TunableSetting = TunableSetting {
    key: "sidecar.native",
    effect: "stops the proxy only after the application container has exited",
    cost: "requires a service mesh that supports native sidecars",
    manifest_field: "spec.template.spec.initContainers, restartPolicy: Always",
};
pub(crate) const SIDECAR_PRE_STOP_SETTING: TunableSetting = TunableSetting {
    key: "sidecar.pre_stop",
    effect: "keeps the proxy running as long as the application container",
    cost: "each pod takes that much longer to terminate",
    manifest_field: "the proxy's lifecycle.preStop, or Istio's terminationDrainDuration",
};
pub(crate) const SIGTERM_HANDLING_SETTING: TunableSetting = TunableSetting {
    key: "on_sigterm",
    effect: "on SIGTERM, the server finishes in-flight requests and sends Connection: close or GOAWAY before it closes \
             a keep-alive connection",
    cost: "a change to the application's shutdown code",
    manifest_field: "",
};
pub(crate) const TRAFFIC_POLICY_SETTING: TunableSetting = TunableSetting {
    key: "load_balancer.external_traffic_policy",
    effect: "lets every node forward load balancer traffic, even a node without a local pod",
    cost: "the client source IP is no longer preserved",
    manifest_field: "Service spec.externalTrafficPolicy",
};
pub(crate) const LOCAL_POLICY_SETTING: TunableSetting = TunableSetting {
    effect: "makes a node fail the load balancer's health check once its pods are evicted, and so before it stops",
    cost: "traffic is balanced by node, so it is uneven unless the pods are spread",
    ..TRAFFIC_POLICY_SETTING
};
pub(crate) const POD_TARGETS_SETTING: TunableSetting = TunableSetting {
    key: "load_balancer.preset",
    effect: "sends traffic straight to the pods, so that it passes through no other node",
    cost: "new target groups, the AWS Load Balancer Controller, and pod IPs that the VPC can route",
    manifest_field: "the target type annotation of the Service or Ingress",
};
pub(crate) const CONNECTION_DRAINING_SETTING: TunableSetting = TunableSetting {
    key: "load_balancer.draining",
    effect: "lets in-flight requests finish after their target is deregistered",
    cost: "deregistration takes longer",
    manifest_field: "the connection draining annotations of the Service or Ingress",
};
pub(crate) const UNHEALTHY_CONNECTIONS_SETTING: TunableSetting = TunableSetting {
    key: "load_balancer.on_down",
    effect: "lets in-flight requests finish after their target fails its health check",
    cost: "requests to a target that hangs fail later",
    manifest_field: "the connection draining or target group annotations of the Service",
};
pub(crate) const READINESS_GATE_SETTING: TunableSetting = TunableSetting {
    key: "load_balancer.readiness_gate",
    effect: "makes the next eviction wait until the load balancer routes to the replacement pod",
    cost: "node drains and rollouts take longer",
    manifest_field: "Namespace label elbv2.k8s.aws/pod-readiness-gate-inject",
};
pub(crate) const READINESS_DELAY_SETTING: TunableSetting = TunableSetting {
    key: "readiness.initial_delay",
    effect: "makes the next eviction wait until the restarted member has caught up",
    cost: "each restart takes that long, and a slower catch-up still breaks the quorum",
    manifest_field: "spec.template.spec.containers[].readinessProbe.initialDelaySeconds",
};
pub(crate) const DATA_COPIES_SETTING: TunableSetting = TunableSetting {
    key: "replication.copies",
    effect: "keeps the data available while one copy is down",
    cost: "more storage, and existing data must be copied before the upgrade",
    manifest_field: "",
};
pub(crate) const CLIENT_RETRY_SETTING: TunableSetting = TunableSetting {
    key: "replication.client_retry",
    effect: "lets clients wait for the new leader instead of failing",
    cost: "requests are slow during a leader change, and must be safe to repeat",
    manifest_field: "",
};
pub(crate) const SWITCHOVER_SETTING: TunableSetting = TunableSetting {
    key: "replication.switchover",
    effect: "moves the leadership before the pod stops, so that nobody waits for a failure to be detected",
    cost: "the hook must run the command only on the leader, and then wait for its successor",
    manifest_field: "",
};
pub(crate) const RESTORED_PDB_SETTING: TunableSetting = TunableSetting { key: "operator.pdb", ..PDB_SETTING };
pub(crate) const OPERATOR_PDB_SETTING: TunableSetting = TunableSetting {
    key: "operator.pdb",
    effect: "lets drains evict the leader",
    cost: "the application is down until that pod runs again",
    manifest_field: "",
};
pub(crate) const LAST_COPY_SETTING: TunableSetting = TunableSetting {
    key: "operator.last_copy",
    effect: "copies a volume to another node before its last copy is drained",
    cost: "drains wait for the copy, which needs a node with free space",
    manifest_field: "",
};
pub(crate) const NODE_COUNT_SETTING: TunableSetting = TunableSetting {
    key: "count",
    effect: "gives added and replacement pods a node to run on",
    cost: "more nodes to run",
    manifest_field: "",
};
pub(crate) const SUBNET_SIZE_SETTING: TunableSetting = TunableSetting {
    key: "addresses",
    effect: "gives the nodes that the upgrade adds their IP addresses",
    cost: "the node pools may have to be recreated in the larger subnet",
    manifest_field: "",
};
pub(crate) const CONTROL_PLANE_NODES_SETTING: TunableSetting = TunableSetting {
    key: "control_plane.replicas",
    effect: "lets etcd keep its quorum while members are down",
    cost: "more control-plane nodes to run",
    manifest_field: "",
};
pub(crate) const CONTROL_PLANE_ZONES_SETTING: TunableSetting = TunableSetting {
    key: "control_plane.zones",
    effect: "keeps a majority of the etcd members outside any one zone",
    cost: "a control-plane node must move to another zone",
    manifest_field: "",
};
pub(crate) const API_LB_CHECK_SETTING: TunableSetting = TunableSetting {
    key: "control_plane.load_balancer.check",
    effect: "takes an API server out of rotation when it cannot reach etcd or is shutting down",
    cost: "the load balancer must be able to make HTTPS health checks",
    manifest_field: "",
};
pub(crate) const API_LB_ON_DOWN_SETTING: TunableSetting = TunableSetting {
    key: "control_plane.load_balancer.on_down",
    effect: "makes the clients of an unhealthy API server reconnect to another one",
    cost: "a health check that fails by mistake also interrupts their watches",
    manifest_field: "",
};

/// The settings that keep a terminating pod serving.
pub(crate) const SHUTDOWN_SETTINGS: &[TunableSetting] = &[
    PRE_STOP_SETTING,
    GRACE_PERIOD_SETTING,
    COREDNS_LAMEDUCK_SETTING,
    NATIVE_SIDECAR_SETTING,
    SIDECAR_PRE_STOP_SETTING,
    CONNECTION_DRAINING_SETTING,
    UNHEALTHY_CONNECTIONS_SETTING,
];
pub(crate) const PROBE_SETTINGS: &[TunableSetting] = &[READINESS_PROBE_SETTING, PROBED_SETTING];

/// The workload settings (keys of a scenario's `[app.NAME]` table) that suggested fixes can change.
pub(crate) const TUNABLE_WORKLOAD_SETTINGS: &[TunableSetting] = &[
    REPLICAS_SETTING,
    HPA_MIN_SETTING,
    HPA_MAX_SETTING,
    PDB_SETTING,
    PRE_STOP_SETTING,
    GRACE_PERIOD_SETTING,
    READINESS_PROBE_SETTING,
    PROBED_SETTING,
    PUBLISH_UNREADY_SETTING,
    INTERNAL_POLICY_SETTING,
    READINESS_PERIOD_SETTING,
    READINESS_THRESHOLD_SETTING,
    COREDNS_LAMEDUCK_SETTING,
    VIP_WAIT_SETTING,
    STARTUP_PROBE_SETTING,
    TOPOLOGY_SPREAD_SETTING,
    NATIVE_SIDECAR_SETTING,
    SIDECAR_PRE_STOP_SETTING,
    SIGTERM_HANDLING_SETTING,
    TRAFFIC_POLICY_SETTING,
    POD_TARGETS_SETTING,
    CONNECTION_DRAINING_SETTING,
    UNHEALTHY_CONNECTIONS_SETTING,
    READINESS_GATE_SETTING,
    READINESS_DELAY_SETTING,
];
