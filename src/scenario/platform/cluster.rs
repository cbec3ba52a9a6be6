//! `[cluster]`: Kubernetes versions, the control plane, etcd and component latencies.

use super::balancer_records::{self as balancer};
use super::control_plane_records::{self as keys, CONTROL_PLANE_TABLE};
use super::etcd::{self, EtcdOptions};
use super::layout::nodes::ParsedNodeGroup;
use super::pool::{build_machine_spec, build_node_group_spec};
use super::pool_records::{self};
use super::{cluster_keys, managed};
use crate::base::{Collect, Span, Version};
use crate::config::{Diagnostic, InputLocation, Item, Key, Reader, Table, code};
use crate::engine::dist::Dist;
use crate::scenario::defaults::stress::StatedStress;
use crate::scenario::derived::focus;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::section::{PresetNameAndCitation, SelectedPreset, TableValues};
use crate::strategy::entry::descriptor::Descriptor;
use crate::world::ids::MasterId;
use crate::world::spec::cluster::{
    ApiBalancerSpec, ApiServerSpec, BalancingPolicy, ControlPlaneSpec, ControllersSpec, EtcdSpec, Eviction,
    HealthCheck, NodeGroupSpec, OnDown, Timings,
};
use crate::world::spec::controller_limits::ControllerLimits;

pub(crate) struct ParsedCluster {
    pub(crate) control_plane: ControlPlaneSpec,
    /// Whether the target version has a patch release.
    pub(crate) states_patch: bool,
    pub(crate) etcd: EtcdOptions,
    pub(crate) timings: Timings,
    pub(crate) zone_network: Option<Dist>,
    pub(crate) distant_zones: Vec<(Key, Dist)>,
    /// The maximum number of instances that the cloud account may run.
    pub(crate) instance_quota: Option<u32>,
    pub(crate) source_locations: ClusterTomlKeyLocations,
    pub(crate) control_plane_options: ParsedControlPlaneOptions,
    pub(crate) allows_pending_pods: bool,
    pub(crate) stress: StatedStress,
}

/// The keys of `[cluster.control_plane]` that `ControlPlaneSpec` does not hold, such as node labels and taints.
pub(crate) struct ParsedControlPlaneOptions {
    pub(crate) node_group: ParsedNodeGroup,
    pub(crate) is_hidden: bool,
    /// Whether the scenario says which API server the kubelets use.
    pub(crate) states_kubelet_to: bool,
    /// Whether the API load balancer is kubeadm's default, because the scenario describes none.
    pub(crate) assumes_balancer: bool,
    pub(crate) leader: Option<MasterId>,
    pub(crate) controller_limits: ControllerLimits,
    pub(crate) managed: Option<managed::ParsedControlPlaneProvider>,
}

/// The source locations of `[cluster]` values, for messages from later checks.
pub(crate) struct ClusterTomlKeyLocations {
    pub(crate) replicas: InputLocation,
    pub(crate) target_version: InputLocation,
    pub(crate) has_valid_versions: bool,
    pub(crate) is_target_assumed: bool,
}

/// The default `shutdown_grace` with kOps 1.23 and later: 30 s, minus the 10 s reserved for critical pods.
const KOPS_SHUTDOWN_GRACE: Span = Span::secs(20);

/// Placeholder for a missing or invalid version, so that parsing can continue after the error is reported.
const PLACEHOLDER_VERSION: Version = Version::new(1, 14, 0);

/// Reads `[cluster]`. If it is absent, the caller has already reported that.
pub(crate) fn read_cluster_table(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> ParsedCluster {
    let empty = Table::empty(item.place());
    let mut cluster = item.table().unwrap_or_else(|| Reader::new(&empty, ctx.problems));
    let version =
        if item.is_table() { cluster.get(cluster_keys::VERSION) } else { cluster.optional(cluster_keys::VERSION.name) };
    let Versions { from, to, target, are_valid, states_patch, is_assumed } = read_versions(ctx, &version);
    if ctx.is_kops && from.at_least(1, 23) {
        ctx.shutdown_grace = KOPS_SHUTDOWN_GRACE;
    }
    let (etcd, etcd_options) = etcd::read_etcd(ctx, &cluster.get(cluster_keys::ETCD), from, to);
    let plane = read_control_plane(ctx, &cluster.get(cluster_keys::CONTROL_PLANE), from, to, etcd);
    let (control_plane, options, replicas) = plane;
    let [timings, cloud] =
        [cluster_keys::TIMINGS, cluster_keys::CLOUD].map(|key| ctx.read_table("cluster", &cluster.get(key), key));
    etcd::check_distance(&control_plane.etcd, &timings, ctx.problems);
    let quota = cloud.optional(pool_records::QUOTA);
    let allows_pending = cluster.flag(cluster_keys::ALLOW_PENDING_PODS);
    let stress = StatedStress::read(&mut cluster);
    ctx.slows_defaults = stress.slows_defaults();
    let pending = allows_pending.then(|| format!("{} = true", cluster_keys::ALLOW_PENDING_PODS.name));
    let lines = pending.into_iter().chain(stress.toml_lines()).chain(focus::toml_line(&mut cluster)).collect_vec();
    if !lines.is_empty() {
        ctx.resolved_toml.write_table("[cluster]", &lines);
    }
    cluster.finish();
    ParsedCluster {
        control_plane,
        states_patch,
        etcd: etcd_options,
        zone_network: timings.optional(keys::ZONE_NETWORK),
        distant_zones: timings.by_zone(keys::ZONE_NETWORK.key).to_vec(),
        control_plane_options: options,
        allows_pending_pods: allows_pending,
        stress,
        instance_quota: quota,
        timings: build_component_latencies(&timings),
        source_locations: ClusterTomlKeyLocations {
            replicas,
            target_version: target,
            has_valid_versions: are_valid,
            is_target_assumed: is_assumed,
        },
    }
}

/// `cluster.version`.
struct Versions {
    from: Version,
    to: Version,
    /// The location of `to`.
    target: InputLocation,
    are_valid: bool,
    states_patch: bool,
    /// Whether nobody asked for `to`.
    is_assumed: bool,
}

fn read_versions(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> Versions {
    let Some(mut version) = item.table() else {
        let from = PLACEHOLDER_VERSION;
        return Versions {
            from,
            to: from,
            target: item.place(),
            are_valid: false,
            states_patch: true,
            is_assumed: false,
        };
    };
    let from = version.get(cluster_keys::FROM).version();
    let target = version.get(cluster_keys::TO);
    let (to, place) = (target.version(), target.place());
    let states_patch = target.states_patch();
    let is_assumed = version.flag(cluster_keys::TO_IS_ASSUMED);
    version.finish();
    let are_valid = from.is_some() && to.is_some();
    let from = from.unwrap_or(PLACEHOLDER_VERSION);
    let to = to.unwrap_or(from);
    let mut lines = vec![format!("from = \"{from}\""), format!("to = \"{}\"", to.to_text(states_patch))];
    lines.extend(is_assumed.then(|| format!("{} = true", cluster_keys::TO_IS_ASSUMED.name)));
    ctx.resolved_toml.write_table("[cluster.version]", &lines);
    Versions { from, to, target: place, are_valid, states_patch, is_assumed }
}

fn read_control_plane(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    from: Version,
    to: Version,
    etcd: EtcdSpec,
) -> (ControlPlaneSpec, ParsedControlPlaneOptions, InputLocation) {
    let empty = Table::empty(item.place());
    let mut reader = item.table().unwrap_or_else(|| Reader::new(&empty, ctx.problems));
    let own = TableValues::read(&CONTROL_PLANE_TABLE, &mut reader);
    let (node_group, header) = (ParsedNodeGroup::read(&mut reader), "cluster.control_plane");
    ctx.resolved_toml.write_table(&format!("[{header}]"), &own.to_toml_lines());
    let managed = managed::read_managed(&ctx.read_and_record(&mut reader, cluster_keys::MANAGED));
    ctx.resolved_toml.write_lines(&node_group.toml_lines);
    let stated = reader.get(cluster_keys::LOAD_BALANCER);
    let default = default_balancer(ctx).filter(|_| stated.value().is_none() && from != to);
    let balancer = ctx.read_preset(header, &stated, cluster_keys::LOAD_BALANCER, default);
    let server = read_api_server(ctx, header, &reader.get(cluster_keys::API_SERVER), own.get(keys::REPLICAS));
    let controllers = ctx.read_table(header, &reader.get(cluster_keys::CONTROLLERS), cluster_keys::CONTROLLERS);
    let [machines, groups] =
        [pool_records::MACHINE, pool_records::GROUP].map(|key| ctx.read_preset(header, &reader.get(key), key, None));
    reader.finish();
    let options = ParsedControlPlaneOptions {
        node_group,
        is_hidden: own.get(keys::HIDDEN),
        assumes_balancer: default.is_some(),
        states_kubelet_to: own.optional(keys::KUBELET_TO).is_some(),
        leader: read_leader(ctx, &own, item),
        managed,
        controller_limits: build_controller_limits(&controllers),
    };
    check_leader_election(ctx, &controllers, item);
    let spec = ControlPlaneSpec {
        from,
        to,
        hops: Vec::new(),
        replicas: own.get(keys::REPLICAS),
        zones: own.get(keys::ZONES),
        // Placeholder: whether the control plane is managed depends on `[strategy]`, which is read later.
        managed: false,
        schedulable: own.get(keys::SCHEDULABLE),
        kubelets_balanced: own.optional(keys::KUBELET_TO) == Some("load-balancer"),
        cpu: own.get(keys::CPU),
        memory: own.get(keys::MEMORY),
        etcd,
        api_server: build_api_server_spec(&server, default_liveness_threshold(ctx.is_kops, from)),
        load_balancer: build_api_balancer_spec(&balancer),
        controllers: build_controllers_spec(&controllers),
        machine: build_machine_spec(&machines, ctx.shutdown_grace),
        // A control-plane node cannot change zones, because its etcd volume is zonal.
        group: NodeGroupSpec { zone_fallback: false, rebalance: false, ..build_node_group_spec(&groups) },
        spare_hosts: own.optional(pool_records::SPARE_HOSTS),
        // These are set once `[strategy]` and the other tables have been read.
        packaging: Default::default(),
        restart_delay: Span::ZERO,
        renews_etcd: false,
        open_versions: Vec::new(),
        kubelets_turn_local: false,
        leader: None,
        system_guards: Vec::new(),
        zone_network: None,
        distant_zones: Vec::new(),
    };
    (spec, options, own.location_if_set(keys::REPLICAS.key).unwrap_or(item.place()))
}

fn read_leader(ctx: &mut ReadContext<'_>, fields: &TableValues, item: &Item<'_>) -> Option<MasterId> {
    let (number, replicas) = (fields.optional(keys::LEADER)?, fields.get(keys::REPLICAS));
    if number > replicas {
        let place = fields.location_if_set(keys::LEADER.key).unwrap_or(item.place());
        let message = format!("`leader` ({number}) must not exceed the control plane's `replicas` ({replicas})");
        ctx.problems.report(Diagnostic::error(code::VALUE, message, place));
    }
    Some(MasterId(number - 1))
}

/// Reads `api_server`, with the defaults of the tool that sets up the control plane.
fn read_api_server(ctx: &mut ReadContext<'_>, parent: &str, item: &Item<'_>, replicas: u32) -> TableValues {
    let key = cluster_keys::API_SERVER;
    let mut fields = TableValues::read_or_defaults(key.of, item);
    if let Some(tool) = ctx.strategy.as_deref().and_then(Descriptor::find)
        && replicas > 1
        && ctx.cloud.is_none()
    {
        for (setting, default) in tool.graceful_api_server {
            fields.values.set_default(setting, default);
        }
    }
    ctx.resolved_toml.write_table(&format!("[{parent}.{}]", key.name), &fields.to_toml_lines());
    fields
}

/// Validates the leader election timings. Source: client-go tools/leaderelection/leaderelection.go, NewLeaderElector.
fn check_leader_election(ctx: &mut ReadContext<'_>, fields: &TableValues, item: &Item<'_>) {
    let (lease, renew) = (fields.get(keys::LEASE_DURATION), fields.get(keys::RENEW_DEADLINE));
    let retry = fields.get(keys::RETRY_PERIOD);
    let place = |key: &str| fields.location_if_set(key).unwrap_or(item.place());
    if lease <= renew {
        let message =
            format!("leader election: `lease_duration` ({lease}) must be longer than `renew_deadline` ({renew})");
        ctx.problems.report(Diagnostic::error(code::VALUE, message, place(keys::LEASE_DURATION.key)));
    }
    // client-go requires the renew deadline to exceed 1.2 times the retry period (its jitter factor).
    if renew <= retry + retry / 5 {
        let message = format!(
            "leader election: `renew_deadline` ({renew}) must be longer than 1.2 times `retry_period` ({retry})"
        );
        ctx.problems.report(Diagnostic::error(code::VALUE, message, place(keys::RENEW_DEADLINE.key)));
    }
}

/// The default failureThreshold of kube-apiserver's liveness probe. Sources: kops `upup/models/nodeup` manifest of
/// kube-apiserver: 3, and 8 since kops 1.31; kubeadm `cmd/kubeadm/app/util/staticpod`: 8.
fn default_liveness_threshold(is_kops: bool, start_version: Version) -> u32 {
    if is_kops && !start_version.at_least(1, 31) { 3 } else { 8 }
}

fn build_api_server_spec(fields: &TableValues, default_liveness_failures: u32) -> ApiServerSpec {
    let values = &fields.values;
    let liveness_failures = fields.optional(keys::API_SERVER_LIVENESS_FAILURES);
    ApiServerSpec {
        shutdown_delay: values.get(keys::API_SERVER_SHUTDOWN_DELAY),
        listen: values.get(keys::API_SERVER_LISTEN),
        ready: values.get(keys::API_SERVER_READY),
        grace: values.get(keys::API_SERVER_GRACE),
        liveness: values.get(keys::API_SERVER_LIVENESS),
        liveness_failures: liveness_failures.unwrap_or(default_liveness_failures),
        etcd_of_all: values.get(keys::API_SERVER_ETCD_SERVERS) == "all",
    }
}

/// The default API load balancer of a cluster that kubeadm or OpenShift upgrades in place. `None` for other tools.
fn default_balancer(ctx: &ReadContext<'_>) -> Option<PresetNameAndCitation> {
    let tool = Descriptor::find(ctx.strategy.as_deref()?)?;
    if !tool.graceful_api_server.is_empty() && ctx.cloud.is_none() {
        return Some(("haproxy", "rollproof's choice: OpenShift's installation guide requires a /readyz health check"));
    }
    let is_in_place = !tool.replaces_nodes || tool.keeps_control_plane_nodes;
    let is_kubeadm = tool.uses_kubeadm && is_in_place && !ctx.is_kops && ctx.cloud.is_none();
    is_kubeadm.then_some(("haproxy", "rollproof's choice: kubeadm's guide to high availability uses HAProxy"))
}

fn build_api_balancer_spec(preset: &SelectedPreset) -> ApiBalancerSpec {
    let values = &preset.fields.values;
    ApiBalancerSpec {
        balance: match values.get(balancer::BALANCE) {
            "round-robin" => BalancingPolicy::RoundRobin,
            "held" => BalancingPolicy::Held { preferred: false },
            "preferred" => BalancingPolicy::Held { preferred: true },
            _ => BalancingPolicy::Random,
        },
        check: match values.get(balancer::CHECK) {
            "healthz" => HealthCheck::Healthz,
            "readyz" => HealthCheck::Readyz,
            _ => HealthCheck::Tcp,
        },
        interval: values.get(balancer::INTERVAL),
        timeout: values.get(balancer::TIMEOUT),
        unhealthy: values.get(balancer::UNHEALTHY_THRESHOLD),
        healthy: values.get(balancer::HEALTHY_THRESHOLD),
        connect_retry: values.get(balancer::CONNECT_RETRY),
        next_tries: values.get(balancer::NEXT_TRIES),
        connect_timeout: values.get(balancer::CONNECT_TIMEOUT),
        propagation: values.get(balancer::PROPAGATION),
        deregistration: values.get(balancer::DEREGISTRATION),
        lease: values.get(balancer::LEASE),
        on_down: if values.get(balancer::ON_DOWN) == "cut" { OnDown::Cut } else { OnDown::Keep },
        fail_open: values.get(balancer::FAIL_OPEN),
    }
}

fn build_controller_limits(fields: &TableValues) -> ControllerLimits {
    ControllerLimits {
        qps: fields.get(keys::KUBE_API_QPS),
        burst: fields.get(keys::KUBE_API_BURST),
        deployment_workers: fields.get(keys::CONCURRENT_DEPLOYMENT_SYNCS),
        stateful_set_workers: fields.get(keys::CONCURRENT_STATEFULSET_SYNCS),
        daemon_set_workers: fields.get(keys::CONCURRENT_DAEMONSET_SYNCS),
        replica_set_workers: fields.get(keys::CONCURRENT_REPLICASET_SYNCS),
        job_workers: fields.get(keys::CONCURRENT_JOB_SYNCS),
        endpoint_slice_workers: fields.get(keys::CONCURRENT_SERVICE_ENDPOINT_SYNCS),
    }
}

fn build_controllers_spec(fields: &TableValues) -> ControllersSpec {
    let values = &fields.values;
    ControllersSpec {
        node_monitor_grace: fields.optional(keys::NODE_MONITOR_GRACE),
        node_monitor_period: values.get(keys::NODE_MONITOR_PERIOD),
        lease_duration: values.get(keys::LEASE_DURATION),
        renew_deadline: values.get(keys::RENEW_DEADLINE),
        retry_period: values.get(keys::RETRY_PERIOD),
        toleration: values.get(keys::TOLERATION),
        eviction: fields.optional(keys::EVICTION).map(|eviction| match eviction {
            "timeout" => Eviction::Timeout,
            _ => Eviction::Taints,
        }),
        pod_eviction_timeout: values.get(keys::POD_EVICTION_TIMEOUT),
        cache_sync: values.get(keys::CACHE_SYNC),
        restart: fields.optional(keys::RESTART),
    }
}

fn build_component_latencies(fields: &TableValues) -> Timings {
    Timings {
        network: fields.get(keys::NETWORK),
        watch: fields.get(keys::WATCH),
        reconcile: fields.get(keys::RECONCILE),
        scheduling: fields.get(keys::SCHEDULING),
        pod_worker: fields.get(keys::POD_WORKER),
        sandbox: fields.get(keys::SANDBOX),
        container_start: fields.get(keys::CONTAINER_START),
        sandbox_removal: fields.get(keys::SANDBOX_REMOVAL),
        kubelets_together: fields.get(keys::KUBELETS_STARTED) == "together",
        reclaim: fields.optional(keys::RECLAIM),
        proxy_sync: fields.get(keys::PROXY_SYNC),
        proxy_start: fields.get(keys::PROXY_START),
        kubelet_start: fields.get(keys::KUBELET_START),
        proxy_min_sync: fields.optional(keys::PROXY_MIN_SYNC),
    }
}
