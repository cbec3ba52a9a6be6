//! Setting definitions for `[[node_pool]]`, instances, node groups and `[cluster.cloud]`.

use serde_json::json;

use super::layout::nodes::NODE_GROUP_KEYS;
use crate::base::Span;
use crate::config::constructors::{
    MIN_UNITLESS_CAPACITY, bool_setting, count_setting, define_table, dist_setting, duration_setting, estimate,
    interval_setting, resource_setting, setting,
};
use crate::config::{Resource, Setting, SettingKind, settings};
use crate::engine::dist::Dist;
use crate::scenario::settings::key::{Presets, Shape, keys, optional, preset, required};
use crate::scenario::settings::section::{Optional, SettingPresetCatalog, TomlTableDefinition};
use crate::scenario::upgrade::pool_strategy::pool_strategy_json_schema;
use crate::world::spec::cluster::{SPARE_HOSTS_KEY, UNLIMITED_HOSTS};
use crate::world::spec::pace::{NODE_TIME_RANGE, STOP_DELAY_RANGE};

const KOPS_INSTANCE_CITATION: &str =
    "kops upup/pkg/fi/cloudup/populateinstancegroup_spec.go: t2.medium, two cores and 4 GiB";

/// The basic settings of `[[node_pool]]`, without its name and nested tables.
pub(crate) static NODE_POOL_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "node-pool",
    "A pool of identical worker nodes.",
    NODE_POOL_SETTINGS,
    &[KOPS_INSTANCE_CITATION],
))
.with_optional_keys(&[
    &MIN_SIZE.setting,
    &MAX_SIZE.setting,
    &SPARE_HOSTS.setting,
    &NODE_TIME.setting,
    &STOP_DELAY.setting,
])
.with_keys(&[NODE_POOL_KEYS, NODE_GROUP_KEYS, MACHINE_KEYS]);
keys! { pub(super) static NODE_POOL_KEYS = [
    NAME = required("name", Shape::Label),
    STRATEGY = optional("strategy", Shape::Schema(pool_strategy_json_schema)),
    PRICE_PER_HOUR = optional("price_per_hour", PRICE)
        .about("Price of one of the pool's nodes for one hour, in any currency. It gives the cost of extra nodes."),
    REPLACEMENT_NAME = optional("replacement_name", Shape::Text).about(
        "Name of the second pool that eksctl and blue-green-manual create. New nodes have it in labels such as \
         eks.amazonaws.com/nodegroup. The default is NAME-new.",
    ),
]}
keys! { pub(super) static MACHINE_KEYS = [
    MACHINE: Presets = preset("machine", &INSTANCE_PRESETS),
    GROUP: Presets = preset("group", &NODE_GROUP_PRESETS),
]}
/// The upper limit of a node's hourly price, high enough for any currency.
pub(super) const MAX_NODE_PRICE_PER_HOUR: f64 = 1e9;
const PRICE: Shape = Shape::Schema(|| json!({ "type": "number", "minimum": 0, "maximum": MAX_NODE_PRICE_PER_HOUR }));
settings! { pub(super) static NODE_POOL_SETTINGS = [
    COUNT: u32 = count_setting(
        "count",
        "nodes",
        1..=u32::MAX as u64,
        "2",
        "Number of nodes in the pool. The whole cluster, including the control plane, can have at most 100,000.",
        "`kops create cluster` creates two worker nodes by default",
    ),
    ZONES: u32 = count_setting(
        "zones",
        "zones",
        1..=100,
        "3",
        "Number of availability zones that the pool's nodes are spread over, round-robin.",
        "kops docs/operations/high_availability.md",
    ),
    CPU: u32 = resource_setting(
        "cpu",
        Resource::Cpu,
        MIN_UNITLESS_CAPACITY,
        1..=1_000_000,
        "2000",
        "Allocatable CPU of each node in the pool.",
        KOPS_INSTANCE_CITATION,
    ),
    MEMORY: u32 = resource_setting(
        "memory",
        Resource::Memory,
        MIN_UNITLESS_CAPACITY,
        1..=100_000_000,
        "3800",
        "Allocatable memory of each node in the pool.",
        "allocatable memory is the 4 GiB of a t2.medium, minus memory used by Linux and the kubelet's 100 MiB eviction \
         threshold",
    ),
    MAX_PODS: u32 = count_setting(
        "max_pods",
        "pods",
        1..=10_000,
        "110",
        "Maximum number of pods per node (the kubelet's maxPods).",
        "kubernetes pkg/kubelet/apis/config/v1beta1/defaults.go",
    ),
    UPGRADE: bool = bool_setting(
        "upgrade",
        "true",
        "Whether the upgrade includes this node pool. Set it to false for a pool that only hosts simulated clients.",
        "rollproof's choice: every node pool is upgraded by default, because an upgrade normally covers the whole \
         cluster",
    ),
    RUNS_APPS: bool = bool_setting(
        "runs_apps",
        "true",
        "Whether workloads that do not set `pool` can be scheduled in this node pool.",
        "kubernetes: a pod without a nodeSelector can run on any node",
    ),
    IN_LOAD_BALANCER: bool = bool_setting(
        "in_load_balancer",
        "true",
        "Whether the pool's nodes are registered as targets of external load balancers.",
        "kubernetes cloud-provider controllers/service: all worker nodes are targets",
    ),
]}

/// The instance presets for the `machine` key of the control plane and of node pools.
pub(crate) static INSTANCE_PRESETS: SettingPresetCatalog = SettingPresetCatalog {
    description: "Start-up and shutdown behaviour of the instances (VMs) that the nodes run on.",
    presets: &[
        &EC2_PRESET_TABLE,
        &EC2_PREBUILT_IMAGE_PRESET_TABLE,
        &GCE_PRESET_TABLE,
        &AZURE_VM_PRESET_TABLE,
        &IN_PLACE_HOST_PRESET_TABLE,
    ],
    default_citation: "rollproof's choice: by default, instances behave like those of kOps on AWS, which download \
        their binaries at boot",
};

pub(super) struct MachineLifecycleTimeDefaults {
    source: &'static str,
    shutdown_time: &'static str,
    launch_delay: &'static str,
    boot_time: &'static str,
    join_time: &'static str,
    volume_attach_time: &'static str,
}

settings! { pub(super) const fn machine_settings(defaults: &MachineLifecycleTimeDefaults) = [
    SHUTDOWN: Dist = dist_setting(
        "shutdown",
        defaults.shutdown_time,
        "Time from the request to terminate an instance until it is powered off.",
        defaults.source,
    ),
    LAUNCH: Dist = dist_setting(
        "launch",
        defaults.launch_delay,
        "Time from an instance's termination until its node group launches a replacement.",
        defaults.source,
    ),
    BOOT: Dist = dist_setting(
        "boot",
        defaults.boot_time,
        "Time from an instance's launch until its kubelet is running.",
        defaults.source,
    ),
    JOIN: Dist = dist_setting(
        "join",
        defaults.join_time,
        "Time from the kubelet's start until the node is registered and Ready.",
        defaults.source,
    ),
    VOLUME_ATTACH: Dist = dist_setting(
        "volume_attach",
        defaults.volume_attach_time,
        "Time from the launch of a control-plane instance until its etcd volume is attached.",
        defaults.source,
    ),
    CLOSES_SOCKETS: bool = bool_setting(
        "closes_sockets",
        "true",
        "Whether an instance closes its TCP connections when it shuts down. If false, peers get no response and time \
         out.",
        "systemd stops services, which closes their sockets, before it stops the network",
    ),
]}

static EC2_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "ec2",
    "An EC2 instance that kOps runs in an Auto Scaling group and that downloads its binaries at boot.",
    EC2_SETTINGS,
    &["kubernetes/kops issue 6349: control-plane nodes returned after 2 to 3 minutes", "kops nodeup"],
))
.with_optional_keys(&[&SHUTDOWN_GRACE.setting]);
static EC2_SETTINGS: &[Setting] = &machine_settings(&MachineLifecycleTimeDefaults {
    source: estimate!(
        "all start-up steps of a kOps node on EC2 add up to 2 to 3 minutes (kops issue 6349), of which boot is 20 to \
         60 s and nodeup 60 to 150 s"
    ),
    shutdown_time: "{ uniform = [\"5s\", \"30s\"] }",
    launch_delay: "{ uniform = [\"10s\", \"40s\"] }",
    boot_time: "{ lognormal = { median = \"110s\", p99 = \"3m20s\" } }",
    join_time: "{ uniform = [\"5s\", \"40s\"] }",
    volume_attach_time: "{ uniform = [\"15s\", \"60s\"] }",
});

static EC2_PREBUILT_IMAGE_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "ec2-image",
    "An EC2 instance that boots from an image with all binaries preinstalled.",
    EC2_PREBUILT_IMAGE_SETTINGS,
    &[EC2_BOOT_TIME_CITATION],
))
.with_optional_keys(&[&SHUTDOWN_GRACE.setting]);
const EC2_BOOT_TIME_CITATION: &str = "awslabs/amazon-eks-ami issue 1099: nodes register 28 to 39 s after the launch \
    request; aws/karpenter-provider-aws issues 3102 and 6128: Ready after 70 to 100 s";
static EC2_PREBUILT_IMAGE_SETTINGS: &[Setting] = &machine_settings(&MachineLifecycleTimeDefaults {
    source: EC2_BOOT_TIME_CITATION,
    shutdown_time: "{ uniform = [\"5s\", \"30s\"] }",
    launch_delay: "{ uniform = [\"10s\", \"40s\"] }",
    boot_time: "{ lognormal = { median = \"50s\", p99 = \"1m40s\" } }",
    join_time: "{ uniform = [\"5s\", \"20s\"] }",
    volume_attach_time: "{ uniform = [\"15s\", \"60s\"] }",
});

static GCE_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "gce",
    "A Compute Engine instance, as provisioned by GKE.",
    GCE_SETTINGS,
    &[GCE_BOOT_TIME_CITATION],
))
.with_optional_keys(&[&SHUTDOWN_GRACE.setting]);
const GCE_BOOT_TIME_CITATION: &str = "kubernetes/autoscaler cluster-autoscaler/FAQ.md: on GCE, usually 3 to 4 minutes \
    from a scale-up request until pods run";
static GCE_SETTINGS: &[Setting] = &machine_settings(&MachineLifecycleTimeDefaults {
    source: GCE_BOOT_TIME_CITATION,
    shutdown_time: "{ uniform = [\"5s\", \"30s\"] }",
    launch_delay: "{ uniform = [\"10s\", \"40s\"] }",
    boot_time: "{ lognormal = { median = \"2m15s\", p99 = \"4m\" } }",
    join_time: "{ uniform = [\"10s\", \"40s\"] }",
    volume_attach_time: "{ uniform = [\"15s\", \"60s\"] }",
});

static AZURE_VM_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "azure",
    "An instance in an Azure Virtual Machine Scale Set, as provisioned by AKS.",
    AZURE_VM_SETTINGS,
    &[AZURE_BOOT_TIME_CITATION],
))
.with_optional_keys(&[&SHUTDOWN_GRACE.setting]);
const AZURE_BOOT_TIME_CITATION: &str = "Azure/AKS issue 1898: adding a node takes about 5 minutes; AKS documentation \
    gives the same time for pods that wait for a new node";
static AZURE_VM_SETTINGS: &[Setting] = &machine_settings(&MachineLifecycleTimeDefaults {
    source: AZURE_BOOT_TIME_CITATION,
    shutdown_time: "{ uniform = [\"5s\", \"30s\"] }",
    launch_delay: "{ uniform = [\"10s\", \"40s\"] }",
    boot_time: "{ lognormal = { median = \"3m\", p99 = \"8m\" } }",
    join_time: "{ uniform = [\"10s\", \"40s\"] }",
    volume_attach_time: "{ uniform = [\"15s\", \"60s\"] }",
});

static IN_PLACE_HOST_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "in-place",
    "A host that is not replaced: its Kubernetes processes are stopped and restarted in place. Even a reboot \
     takes only seconds, so set `boot` if the procedure reboots real machines.",
    IN_PLACE_NODE_RESTART_SETTINGS,
    &["rollproof's estimate of in-place restart times: based on Kubernetes 1.20.2 processes on a 2-core Linux \
         host"],
))
.with_optional_keys(&[&SHUTDOWN_GRACE.setting]);
static IN_PLACE_NODE_RESTART_SETTINGS: &[Setting] = &machine_settings(&MachineLifecycleTimeDefaults {
    source: "rollproof's estimate of in-place restart times: based on stopping Kubernetes 1.20.2 processes for 5 s on \
             a 2-core Linux host",
    shutdown_time: "{ uniform = [\"200ms\", \"2s\"] }",
    launch_delay: "\"5s\"",
    boot_time: "{ uniform = [\"1s\", \"3s\"] }",
    join_time: "{ uniform = [\"10ms\", \"2s\"] }",
    volume_attach_time: "\"0s\"",
});

/// How long a node delays its shutdown so that pods can terminate. Source: kubernetes pkg/kubelet/nodeshutdown.
pub(super) const SHUTDOWN_GRACE: Optional<Span> = duration_setting(
    "shutdown_grace",
    "\"20s\"",
    "How long a node delays its shutdown for pods to terminate (shutdownGracePeriod minus \
     shutdownGracePeriodCriticalPods); 0s disables the wait. `by-tool` uses the upgrade tool's default.",
    "graceful node shutdown is off by default; since 1.23, kOps sets 30 s, of which 10 s is for critical pods \
     (pkg/model/components/kubelet.go; not with the AWS VPC CNI)",
)
.disabled_by_default("by-tool");

pub(super) const NODE_TIME: Optional<Span> = setting(
    "node_time",
    SettingKind::Duration { min: NODE_TIME_RANGE.0, max: NODE_TIME_RANGE.1 },
    "\"5m\"",
    "Your own time to replace one empty node, without any soak. It sets how long a new or rebooted node takes to \
     become Ready, and an automated tool spends at least this long on each such node, plus its drain.",
    estimate!("the time to replace a node follows from `machine` and from the upgrade tool's own waits"),
)
.disabled_by_default("estimated");
pub(super) const STOP_DELAY: Optional<Span> = setting(
    "stop_delay",
    SettingKind::Duration { min: STOP_DELAY_RANGE.0, max: STOP_DELAY_RANGE.1 },
    "\"0s\"",
    "How long a node keeps running after the request to terminate or reboot it. If it stops before its kubelet has \
     reported a volume as unmounted, the volume is detached only after 6 minutes.",
    estimate!(
        "a node stops at once, except that one with a mounted volume usually runs on for 15 s; no provider documents \
         this delay"
    ),
)
.disabled_by_default("estimated");

pub(super) const MIN_SIZE: Optional<u32> = count_setting(
    "min_size",
    "nodes",
    0..=100_000,
    "1",
    "Minimum number of nodes that the Cluster Autoscaler keeps in the pool. Requires `max_size`.",
    POOL_LIMITS_CITATION,
)
.disabled_by_default("none");
pub(super) const MAX_SIZE: Optional<u32> = count_setting(
    "max_size",
    "nodes",
    1..=100_000,
    "10",
    "Maximum number of nodes that the Cluster Autoscaler can scale the pool to. If unset, the pool is not \
     autoscaled.",
    POOL_LIMITS_CITATION,
)
.disabled_by_default("none");
pub(super) const SPARE_HOSTS: Optional<u32> = count_setting(
    SPARE_HOSTS_KEY,
    "hosts",
    0..=100_000,
    "1",
    "On bare metal, the free hosts that the group can use beside those of its nodes. A new node waits for a host, and \
     an old node frees its host once it is off.",
    "cluster-api-provider-metal3 baremetal/metal3machine_manager.go, chooseHost",
)
.disabled_by_default(UNLIMITED_HOSTS);
const POOL_LIMITS_CITATION: &str = "kubernetes/autoscaler cluster-autoscaler/FAQ.md: --nodes=min:max:group";

/// The node group presets for the `group` key of the control plane and of node pools.
pub(crate) static NODE_GROUP_PRESETS: SettingPresetCatalog = SettingPresetCatalog {
    description: "How the cloud's node group launches, health-checks and scales in its instances.",
    presets: &[
        &AUTO_SCALING_GROUP_PRESET_TABLE,
        &MANAGED_NODE_GROUP_PRESET_TABLE,
        &GCE_INSTANCE_GROUP_PRESET_TABLE,
        &AZURE_SCALE_SET_PRESET_TABLE,
    ],
    default_citation: "rollproof's choice: by default, a node group behaves like those of kOps on AWS",
};

pub(super) struct CloudNodeGroupDefaults {
    zone_fallback: (&'static str, &'static str),
    launch_retry: &'static str,
    retry_source: &'static str,
    scale_in_policy: (&'static str, &'static str),
    health_source: &'static str,
    rebalances_zones: (&'static str, &'static str),
    rebalance_drain_timeout: (&'static str, &'static str),
}

settings! { pub(super) const fn node_group_settings(defaults: &CloudNodeGroupDefaults) = [
    ZONE_FALLBACK: bool = bool_setting(
        "zone_fallback",
        defaults.zone_fallback.0,
        "Whether an instance is launched in another zone when its own zone has no capacity. Never applies to \
         control-plane nodes, whose etcd volumes are zonal.",
        defaults.zone_fallback.1,
    ),
    RETRY: Span = interval_setting(
        "retry",
        defaults.launch_retry,
        "Initial delay before the node group retries a failed instance launch. The delay doubles with each attempt.",
        defaults.retry_source,
    ),
    RETRY_LONGEST: Span = interval_setting(
        "retry_longest",
        "\"5m\"",
        "Maximum delay between retries of a failed instance launch.",
        estimate!("node groups retry a failed launch every few minutes, indefinitely"),
    ),
    HEALTH_CHECK: &str = setting(
        "health_check",
        SettingKind::Choice(&["none", "boot"]),
        "\"none\"",
        "The node group's instance health check. With `boot`, an instance that is not running `health_grace` after a \
         launch, restart or power loss is terminated and replaced. Kubelet health is not checked.",
        defaults.health_source,
    ),
    HEALTH_GRACE: Span = interval_setting(
        "health_grace",
        "\"5m\"",
        "Time after an instance's launch, restart or power loss before the node group checks its health.",
        "Amazon EC2 Auto Scaling, health check grace period: 300 s in the console",
    ),
    SCALE_IN: &str = setting(
        "scale_in",
        SettingKind::Choice(&["oldest-template", "oldest", "newest"]),
        defaults.scale_in_policy.0,
        "Which instance the node group terminates when it scales in: the one with the oldest launch template, the \
         oldest or the newest, from the zone with the most instances.",
        defaults.scale_in_policy.1,
    ),
    REBALANCE: bool = bool_setting(
        "rebalance",
        defaults.rebalances_zones.0,
        "Whether the node group rebalances zones. If one zone has two instances fewer than another, the group launches \
         one there and removes one from the largest zone.",
        defaults.rebalances_zones.1,
    ),
    REBALANCE_DRAIN: Span = duration_setting(
        "rebalance_drain",
        defaults.rebalance_drain_timeout.0,
        "Maximum time to drain a node that zone rebalancing removes. The node is then terminated even if \
         PodDisruptionBudgets still block evictions. 0s terminates it without a drain.",
        defaults.rebalance_drain_timeout.1,
    ),
]}

const NO_HEALTH_CHECKS_CITATION: &str = "rollproof's choice: instance health checks are off, so that \
    automatic replacement does not shorten injected faults; real Auto Scaling groups enable them";

static AUTO_SCALING_GROUP_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "auto-scaling-group",
    "An AWS Auto Scaling group. It uses other zones when one has no capacity, and first terminates instances \
     with the oldest launch template.",
    AUTO_SCALING_GROUP_SETTINGS,
    &[
        "Amazon EC2 Auto Scaling, Availability Zone distribution",
        "Amazon EC2 Auto Scaling, Control which instances terminate during scale in",
    ],
))
.with_optional_keys(&[&ZONE_CAPACITY.setting]);
static AUTO_SCALING_GROUP_SETTINGS: &[Setting] = &node_group_settings(&AUTO_SCALING_GROUP_DEFAULTS);
static MANAGED_NODE_GROUP_SETTINGS: &[Setting] = &node_group_settings(&CloudNodeGroupDefaults {
    rebalances_zones: ("true", ZONE_REBALANCE_CITATION),
    rebalance_drain_timeout: (
        "\"15m\"",
        "EKS user guide, \"Simplify node lifecycle with managed node groups\": AZRebalance",
    ),
    ..AUTO_SCALING_GROUP_DEFAULTS
});
const AUTO_SCALING_GROUP_DEFAULTS: CloudNodeGroupDefaults = CloudNodeGroupDefaults {
    zone_fallback: (
        "true",
        "Amazon EC2 Auto Scaling, Availability Zone distribution: a failed launch is retried in another zone",
    ),
    launch_retry: "\"30s\"",
    retry_source: estimate!("Auto Scaling activity histories show failed launches from about 30 s to minutes apart"),
    scale_in_policy: ("\"oldest-template\"", "Amazon EC2 Auto Scaling, default termination policy"),
    health_source: NO_HEALTH_CHECKS_CITATION,
    rebalances_zones: (
        "false",
        "rollproof's choice: zone rebalancing is off, because this preset also models other tools' node groups; real \
         Auto Scaling groups rebalance zones",
    ),
    rebalance_drain_timeout: NO_REBALANCE_DRAIN,
};
/// The default value and its citation.
const NO_REBALANCE_DRAIN: (&str, &str) =
    ("\"0s\"", "rollproof's choice: a cloud's node group does not drain nodes unless a lifecycle hook is installed");

static MANAGED_NODE_GROUP_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "managed-node-group",
    "The Auto Scaling group of an EKS managed node group, in which zone rebalancing cannot be disabled.",
    MANAGED_NODE_GROUP_SETTINGS,
    &["Amazon EC2 Auto Scaling, Availability Zone distribution", ZONE_REBALANCE_CITATION],
))
.with_optional_keys(&[&ZONE_CAPACITY.setting]);
const ZONE_REBALANCE_CITATION: &str = "aws/containers-roadmap issue 1453";

static GCE_INSTANCE_GROUP_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "instance-group",
    "A Compute Engine managed instance group. GKE creates one per zone.",
    GCE_INSTANCE_GROUP_SETTINGS,
    &["Compute Engine, Working with managed instances", "GKE, Regional clusters: one instance group per zone"],
))
.with_optional_keys(&[&ZONE_CAPACITY.setting]);
static GCE_INSTANCE_GROUP_SETTINGS: &[Setting] = &node_group_settings(&CloudNodeGroupDefaults {
    zone_fallback: ("false", "GKE: each instance group launches instances only in its own zone"),
    launch_retry: "\"15s\"",
    retry_source: estimate!(
        "managed instance groups retry a failed launch with exponential backoff, starting with short delays"
    ),
    scale_in_policy: (
        "\"newest\"",
        estimate!("the scale-in order of managed instance groups is not documented; GKE selects the instance itself"),
    ),
    health_source: "Compute Engine, autohealing: off unless a health check is configured; GKE repairs nodes itself",
    rebalances_zones: ("false", "GKE, Regional clusters: each zone has its own instance group"),
    rebalance_drain_timeout: NO_REBALANCE_DRAIN,
});

static AZURE_SCALE_SET_PRESET_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "scale-set",
    "An Azure Virtual Machine Scale Set that spans a fixed set of zones.",
    AZURE_SCALE_SET_SETTINGS,
    &["Azure, Custom scale-in policies of scale sets", "AKS troubleshooting, ZonalAllocationFailed"],
))
.with_optional_keys(&[&ZONE_CAPACITY.setting]);
static AZURE_SCALE_SET_SETTINGS: &[Setting] = &node_group_settings(&CloudNodeGroupDefaults {
    zone_fallback: ("false", "AKS troubleshooting, ZonalAllocationFailed and AllocationFailed: the request fails"),
    launch_retry: "\"60s\"",
    retry_source: estimate!("a scale set fails the launch request, and AKS retries it"),
    scale_in_policy: ("\"newest\"", "Azure, scale-in policy Default: balance the zones, then the highest instance id"),
    health_source: "Azure, automatic instance repairs: off by default",
    rebalances_zones: ("false", "Azure, scale sets over zones: automatic zone balance is off by default"),
    rebalance_drain_timeout: NO_REBALANCE_DRAIN,
});

pub(super) const ZONE_CAPACITY: Optional<u32> = count_setting(
    "zone_capacity",
    "instances",
    1..=100_000,
    "10",
    "Maximum number of the node group's instances that the cloud has capacity for in each zone.",
    "rollproof's choice: a zone's capacity is unlimited unless configured, because clouds publish no figure for it",
)
.disabled_by_default("unlimited");

pub(crate) static CLOUD_SETTINGS_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "cloud",
    "The cloud account that the cluster's instances run in.",
    &[],
    &["AWS Service Quotas; Compute Engine quotas"],
))
.with_optional_keys(&[&QUOTA.setting]);
/// How many instances the cloud account may run at once. Source: AWS Service Quotas; Compute Engine quotas.
pub(super) const QUOTA: Optional<u32> = count_setting(
    "quota",
    "instances",
    1..=200_000,
    "10",
    "Maximum number of instances that the cloud account can run at once, including control-plane nodes and \
     instances that are still shutting down. A managed control plane and nodes that only host simulated clients do \
     not count.",
    "rollproof's choice: there is no instance quota unless configured, because quotas differ between cloud \
     accounts",
)
.disabled_by_default("unlimited");
