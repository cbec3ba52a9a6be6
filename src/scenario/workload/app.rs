//! `[app.NAME]`: Deployments, StatefulSets and DaemonSets, and their Services.

use super::app_records::{self as keys, OPT_IN_CITATION, WORKLOAD_TABLE};
use super::network::KUBE_PROXY_REPLACING_CNI;
use super::parsed::{ParsedAnnouncement, ParsedPdb, ParsedWorkload};
use super::rollout_records::{
    self as rollout, DAEMON_SET_ROLLOUT_TABLE, DEPLOYMENT_ROLLOUT_TABLE, STATEFUL_SET_ROLLOUT_TABLE,
};
use super::service_balancer_records::{GENERIC_LB_PRESET_TABLE, under_local_policy};
use super::{apis, containers, pdb, router_records as router, service_balancer_settings as balancer};
use crate::base::{Collect, DynSort, Id, Rate};
use crate::config::printed::printed_key;
use crate::config::quantity::is_label;
use crate::config::{Diagnostic, InputLocation, Item, Key, Reader, SettingValues, code};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::platform::layout::pods::ParsedPodPlacement;
use crate::scenario::platform::pool::ParsedPool;
use crate::scenario::settings::key::{NONE, Nested, TableKey, is_off};
use crate::scenario::settings::section::{TableValues, resolve_name};
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::app::{
    AppSpec, ExternalPolicy, HpaSpec, NewImage, PodController, PreStopKind, ProbeSpec, RolloutKind, RolloutSpec,
    RouterSpec, ServiceBalancerSpec, ServiceKind, Spread, TemplateDefects, VolumeSpec, WorkloadKind,
};
use crate::world::spec::cluster::{ControlPlaneSpec, OnDown};
use crate::world::spec::containers::ContainerRole;

/// Value of the system-cluster-critical PriorityClass. Source: kubernetes `pkg/apis/scheduling/types.go`.
const CLUSTER_CRITICAL_PRIORITY: u32 = 2_000_000_000;

pub(crate) fn read_workloads<'a>(
    ctx: &mut ReadContext<'_>,
    item: &Item<'a>,
    pools: &[ParsedPool],
    control_plane: &ControlPlaneSpec,
) -> Vec<ParsedWorkload<'a>> {
    let mut apps = Vec::new();
    for (key, value) in item.entries() {
        if !is_label(&key.name) {
            let help = "use at most 63 lower-case letters, digits and `-`, starting and ending with a letter or digit";
            let message = format!("invalid workload name \"{}\"", key.name);
            ctx.problems.report(Diagnostic::error(code::VALUE, message, key.place).help(help));
        }
        if let Some(reader) = value.table() {
            apps.push(read_workload_table(ctx, key, reader, pools, control_plane));
        }
    }
    resolve_metrics_servers(ctx, &mut apps);
    apps
}

fn resolve_metrics_servers(ctx: &ReadContext<'_>, apps: &mut [ParsedWorkload<'_>]) {
    let names = apps.iter().map(|app| app.spec.name.clone()).collect_vec();
    for app in apps {
        let Some((name, place)) = &app.hpa_metrics_provider else { continue };
        let found = names.iter().position(|known| known == name).map(AppId::from_index);
        if found.is_none() {
            let message = format!("`{}.hpa.metrics`: there is no workload `{name}`", app.table_header);
            ctx.problems.report(Diagnostic::error(code::UNKNOWN_CHOICE, message, *place));
        }
        app.spec.hpa = app.spec.hpa.map(|hpa| HpaSpec { metrics: found, ..hpa });
    }
}

/// Reads `hpa`. Also returns the unresolved name of the workload that serves its metrics.
fn read_hpa(
    ctx: &mut ReadContext<'_>,
    header: &str,
    item: &Item<'_>,
    cpu_request: u32,
) -> (Option<HpaSpec>, Option<(String, InputLocation)>) {
    let defaults = "kubernetes pkg/apis/autoscaling/v2";
    let Some(fields) = read_inline_table(ctx, item, keys::HPA, Some(defaults)) else { return (None, None) };
    let values = &fields.values;
    let (min, max) = (values.get(keys::HPA_MIN), values.get(keys::HPA_MAX));
    if min > max {
        let message = format!("`{header}.hpa`: `min` ({min}) must not be greater than `max` ({max})");
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()));
    }
    // The request rate at which one pod reaches the HPA's target CPU utilization, in millionths of a request per
    // second.
    let rate_at_target_cpu = u128::from(cpu_request) * u128::from(values.get(keys::HPA_TARGET_CPU).ppm()) * 1_000_000
        / u128::from(values.get(keys::HPA_CPU_TIME).as_nanos().max(1));
    let rate_at_target_cpu = Rate::from_micros(u64::try_from(rate_at_target_cpu).unwrap_or(u64::MAX));
    let target = fields.optional(keys::HPA_TARGET).unwrap_or(rate_at_target_cpu);
    if target == Rate::ZERO {
        let message = format!(
            "`{header}.hpa`: the scaling target is 0 requests per second per pod; set `target`, or both `target_cpu` \
             and the workload's `cpu`, above 0"
        );
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()));
    }
    let metrics = fields.optional(keys::HPA_METRICS);
    let metrics = metrics.map(|name| (name, fields.location_if_set(keys::HPA_METRICS.key).unwrap_or(item.place())));
    (Some(HpaSpec { min, max: max.max(min), target, metrics: None }), metrics)
}

fn read_workload_table<'a>(
    ctx: &mut ReadContext<'_>,
    key: &Key,
    mut reader: Reader<'a>,
    pools: &[ParsedPool],
    control_plane: &ControlPlaneSpec,
) -> ParsedWorkload<'a> {
    let header = format!("app.{}", printed_key(&key.name));
    let fields = TableValues::read(&WORKLOAD_TABLE, &mut reader);
    write_resolved(ctx, &header, &fields, reader.optional(containers::TASK_TIME.key).is_string());
    let pods = ParsedPodPlacement::read(&mut reader);
    ctx.resolved_toml.write_lines(&pods.toml_lines);
    let role = super::role::read_workload_role(ctx, &mut reader);
    // The expansion has removed this key. The lookup lets the reader suggest it for a misspelled one.
    let _ = reader.get(keys::COUNT);
    let mut spec = build_workload_spec(key.name.clone(), &fields);
    spec.runs_once = read_restart_policy(ctx, &mut reader, &fields);
    let (object, pdb_name) = read_names(ctx, &mut reader, &mut spec);
    let limits = super::workload_limit::read(ctx, &mut reader);
    let mut network = ParsedAnnouncement::read(ctx, &mut reader, &mut spec);
    let probed = containers::read_application(ctx, &mut reader, &fields, &mut spec);
    let probes = [keys::READINESS, keys::LIVENESS, keys::STARTUP]
        .map(|probe| read_container_probe(ctx, probe, &reader.get(probe)));
    let uses_apis = apis::read_used_api_versions(ctx, &reader.get(keys::USES_APIS));
    let own_pools = read_eligible_pools(ctx, &fields, &reader.optional(keys::POOL.key), pools);
    let (hpa, metrics) = read_hpa(ctx, &header, &reader.get(keys::HPA), fields.get(keys::CPU));
    let kind = read_workload_kind(&fields);
    let volume = read_volume(ctx, &header, kind, &reader.get(keys::VOLUME));
    let pdb = read_pdb(ctx, &reader.get(keys::PDB));
    let rollout = read_rollout(ctx, &header, kind, read_pod_owner(&fields), &reader.get(keys::ROLLOUT));
    let router = read_proxy_settings(ctx, &header, &reader.get(keys::ROUTER));
    let flaw = ctx.read_table(&header, &reader.get(keys::FLAW), keys::FLAW);
    let is_announced = network.read_l2_announcement(ctx, &header);
    let balancer = read_load_balancer(ctx, &header, &fields, is_announced, &reader.get(keys::LOAD_BALANCER));
    let [replication, operator] = [keys::REPLICATION, keys::OPERATOR].map(|key| reader.get(key));
    let operators = super::operators::read_operator_settings(ctx, &header, &replication, &operator);
    spec.containers = containers::read(ctx, &header, &mut reader, probed);
    let traffic = reader.get(keys::TRAFFIC);
    reader.finish();
    spec.sidecar_goes_first = spec.gate().is_some_and(|gate| gate.role == ContainerRole::Mesh);
    (spec.pool, spec.more_pools) = (own_pools.first().copied(), own_pools.into_iter().skip(1).collect_vec());
    (spec.balancer, spec.rollout) = (balancer, rollout);
    (spec.flaw, spec.router) = (read_bad_release_settings(&flaw), router);
    spec.volume = volume;
    if spec.is_daemon() {
        spec.replicas = daemon_set_node_count(&spec, pools, control_plane);
    }
    spec.hpa = hpa;
    [spec.readiness, spec.liveness, spec.startup] = probes;
    spec.uses_apis = uses_apis;
    let object = object.unwrap_or_else(|| crate::scenario::workload::objects::ObjectName::default_for(&spec));
    ParsedWorkload {
        spec,
        table_header: header,
        traffic,
        pdb,
        pdb_name,
        fields,
        pods,
        operators,
        network,
        role,
        object_name: object,
        limits,
        place: key.place,
        hpa_metrics_provider: metrics,
    }
}

/// Returns `object` and `pdb_name`, and reads `pdb_jobs` into `spec`. The last two are outside `pdb`, so that a fix
/// that replaces that table keeps them.
fn read_names(
    ctx: &mut ReadContext<'_>,
    reader: &mut Reader<'_>,
    spec: &mut AppSpec,
) -> (Option<super::objects::ObjectName>, Option<String>) {
    let object = ctx.read_and_record(reader, keys::OBJECT);
    let pdb_name = ctx.read_and_record(reader, keys::PDB_NAME);
    let jobs = ctx.read_and_record(reader, keys::PDB_JOBS).items();
    spec.pdb_jobs = jobs.iter().filter_map(Item::string).map(str::to_owned).collect_vec();
    (super::objects::read_kubernetes_object_ref(ctx, &object), pdb_name.string().map(str::to_owned))
}

/// Whether `restart_policy` lets the pod complete.
fn read_restart_policy(ctx: &mut ReadContext<'_>, reader: &mut Reader<'_>, fields: &TableValues) -> bool {
    let item = ctx.read_and_record(reader, keys::RESTART_POLICY);
    if item.is_given() && read_pod_owner(fields) != PodController::Unmanaged {
        let message = format!("`{}` is only for bare pods: a workload's kind decides it for its pods", item.path());
        let help = "set `kind = \"Pod\"`, or remove `restart_policy`";
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()).help(help));
    }
    item.choice(&keys::RESTART_POLICIES).unwrap_or(false)
}

/// Writes a workload's own keys. Omits the default `start_up` if stating it would turn off `cluster.slow_start`.
fn write_resolved(ctx: &mut ReadContext<'_>, header: &str, fields: &TableValues, has_task: bool) {
    let mut lines = fields.to_toml_lines();
    if has_task && fields.location_if_set(keys::ON_SIGTERM.key).is_none() {
        lines.retain(|line| line.split(' ').next() != Some(keys::ON_SIGTERM.key));
    }
    if ctx.slows_defaults && fields.location_if_set(keys::START_UP.key).is_none() {
        lines.retain(|line| line.split(' ').next() != Some(keys::START_UP.key));
    }
    ctx.resolved_toml.write_table(&format!("[{header}]"), &lines);
}

/// Resolves the node pools in a workload's `pool` key, sorted so that their written order does not matter.
fn read_eligible_pools(
    ctx: &ReadContext<'_>,
    fields: &TableValues,
    item: &Item<'_>,
    pools: &[ParsedPool],
) -> Vec<PoolId> {
    let Some(names) = fields.stated(keys::POOL) else { return Vec::new() };
    let items = if item.is_string() { vec![item.clone()] } else { item.items() };
    let known = pools.iter().map(|pool| pool.spec.name.as_str());
    let find = |(name, item): (&String, &Item<'_>)| resolve_name(ctx.problems, item, name, "node pool", known.clone());
    let mut found = names.iter().zip(&items).filter_map(find).map(PoolId::from_index).collect_vec();
    found.dyn_sort();
    found
}

/// Reads a table that is off by default, and writes it on one line. `defaults` cites the source of omitted keys.
fn read_inline_table(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    key: TableKey<Nested>,
    defaults: Option<&str>,
) -> Option<TableValues> {
    if read_disabled(ctx, key.name, item) {
        return None;
    }
    let fields = TableValues::read_strict(key.of, item.table_or(NONE)?);
    if let Some(source) = defaults {
        ctx.resolved_toml.write_line(&format!("# {}: omitted keys use the defaults of {source}", item.path()));
    }
    ctx.resolved_toml.write_line(&format!("{} = {}", key.name, fields.to_inline_table()));
    Some(fields)
}

fn read_container_probe(ctx: &mut ReadContext<'_>, key: TableKey<Nested>, item: &Item<'_>) -> Option<ProbeSpec> {
    let fields = read_inline_table(ctx, item, key, Some("kubernetes pkg/apis/core/v1/defaults.go"));
    // An invalid value still counts as a probe in later checks.
    let values = fields.or_else(|| (!is_off(item)).then(|| TableValues::defaults(key.of)))?;
    Some(ProbeSpec {
        initial_delay: values.get(keys::PROBE_INITIAL_DELAY),
        period: values.get(keys::PROBE_PERIOD),
        timeout: values.get(keys::PROBE_TIMEOUT),
        successes: values.get(keys::PROBE_SUCCESS_THRESHOLD),
        failures: values.get(keys::PROBE_FAILURE_THRESHOLD),
    })
}

/// Returns whether the workload's `key` is absent or `"none"`. If so, writes `key = "none"` to the resolved scenario.
fn read_disabled(ctx: &mut ReadContext<'_>, key: &str, item: &Item<'_>) -> bool {
    if !is_off(item) {
        return false;
    }
    let comment = if item.is_given() { String::new() } else { format!("  # default: {OPT_IN_CITATION}") };
    ctx.resolved_toml.write_line(&format!("{key} = \"{NONE}\"{comment}"));
    true
}

fn read_pdb(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> Option<ParsedPdb> {
    if read_disabled(ctx, keys::PDB.name, item) {
        return None;
    }
    let mut reader = item.table_or(NONE)?;
    let parsed = pdb::read_pdb(&mut reader);
    reader.finish();
    let parsed = parsed?;
    ctx.resolved_toml.write_table(&format!("[{}]", item.path()), &parsed.toml_lines);
    Some(parsed)
}

fn read_volume(ctx: &mut ReadContext<'_>, header: &str, kind: WorkloadKind, item: &Item<'_>) -> Option<VolumeSpec> {
    let fields = read_inline_table(ctx, item, keys::VOLUME, None)?;
    if matches!(kind, WorkloadKind::DaemonSet { .. }) {
        let message = format!(
            "`{header}.volume`: a DaemonSet cannot have a volume, because its pods on different nodes cannot share a \
             ReadWriteOnce volume"
        );
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()));
    }
    let is_regional = fields.get(keys::VOLUME_BINDS) == "region";
    let on_node = fields.get(keys::VOLUME_BINDS) == "node";
    Some(VolumeSpec {
        on_node,
        is_regional,
        attach: fields.get(keys::VOLUME_ATTACH),
        detach: fields.get(keys::VOLUME_DETACH),
    })
}

fn read_load_balancer(
    ctx: &mut ReadContext<'_>,
    header: &str,
    fields: &TableValues,
    has_l2_announcement: bool,
    item: &Item<'_>,
) -> Option<ServiceBalancerSpec> {
    if fields.get(keys::SERVICE) != "LoadBalancer" {
        if item.is_given() {
            let message = format!("`{header}.load_balancer` has no effect: the Service is of type ClusterIP");
            let help = "set `service = \"LoadBalancer\"`, or remove `load_balancer`";
            ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()).help(help));
        }
        return None;
    }
    if has_l2_announcement {
        return Some(read_l2_load_balancer(ctx, header, item));
    }
    let is_local = has_local_traffic_policy(item);
    let default = ctx.cloud.map(|cloud| cloud.default_balancer_preset(is_local));
    let presets = keys::LOAD_BALANCER.of;
    let chosen =
        if is_local { presets.read_adapted(item, default, under_local_policy) } else { presets.read(item, default) };
    ctx.resolved_toml.write_table(&format!("[{header}.{}]", keys::LOAD_BALANCER.name), &chosen.to_toml_lines());
    ctx.record_cloud_default("load balancers for Services", &chosen);
    let spec = build_load_balancer_spec(&chosen.fields.values);
    if let Some(place) = chosen.fields.location_if_set(balancer::READINESS_GATE.key)
        && chosen.fields.get(balancer::READINESS_GATE) != spec.readiness_gate
    {
        let message = format!("`{header}.load_balancer.readiness_gate` has no effect: the targets are nodes");
        let help = "set `to_pods = true`, or remove `readiness_gate`";
        ctx.problems.report(Diagnostic::warning(code::VALUE, message, place).help(help));
    }
    Some(spec)
}

/// Reads `load_balancer` for a Service whose IP is announced on layer 2, as by MetalLB. Such a Service has no real load
/// balancer, so only `external_traffic_policy` may be set.
fn read_l2_load_balancer(ctx: &mut ReadContext<'_>, header: &str, item: &Item<'_>) -> ServiceBalancerSpec {
    let source = "rollproof's choice: an announced address has no load balancer in front of it";
    let chosen = ctx.read_preset(header, item, keys::LOAD_BALANCER, Some((GENERIC_LB_PRESET_TABLE.entry.name, source)));
    let given = build_load_balancer_spec(&chosen.fields.values);
    let neutral = ServiceBalancerSpec {
        policy: given.policy,
        ..build_load_balancer_spec(&TableValues::defaults(&GENERIC_LB_PRESET_TABLE).values)
    };
    if given != neutral {
        let message = format!("`{header}.load_balancer` describes a load balancer, but `l2_announcement` replaces it");
        let help = "keep only `external_traffic_policy` in `load_balancer`, or set `l2_announcement = \"none\"`";
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()).help(help));
    }
    ServiceBalancerSpec { to_pods: false, ..neutral }
}

fn build_load_balancer_spec(values: &SettingValues) -> ServiceBalancerSpec {
    ServiceBalancerSpec {
        policy: match values.get(balancer::EXTERNAL_TRAFFIC_POLICY) {
            "Local" => ExternalPolicy::Local,
            _ => ExternalPolicy::Cluster,
        },
        interval: values.get(balancer::INTERVAL),
        timeout: values.get(balancer::TIMEOUT),
        unhealthy: values.get(balancer::UNHEALTHY_THRESHOLD),
        healthy: values.get(balancer::HEALTHY_THRESHOLD),
        propagation: values.get(balancer::PROPAGATION),
        deregistration: values.get(balancer::DEREGISTRATION),
        registration: values.get(balancer::REGISTRATION),
        to_pods: values.get(balancer::TO_PODS),
        next_tries: values.get(balancer::NEXT_TRIES),
        connect_timeout: values.get(balancer::CONNECT_TIMEOUT),
        fail_open: values.get(balancer::FAIL_OPEN),
        per_request: values.get(balancer::PER_REQUEST),
        draining: (values.get(balancer::ON_DEREGISTERED) == "cut").then(|| values.get(balancer::DRAINING)),
        on_down: if values.get(balancer::ON_DOWN) == "cut" { OnDown::Cut } else { OnDown::Keep },
        readiness_gate: values.get(balancer::READINESS_GATE) && values.get(balancer::TO_PODS),
    }
}

/// Whether a `load_balancer` table sets externalTrafficPolicy Local, for which some clouds use other health checks.
fn has_local_traffic_policy(item: &Item<'_>) -> bool {
    item.value().and_then(|value| value.as_table()?.get(balancer::EXTERNAL_TRAFFIC_POLICY.key)?.as_str())
        == Some("Local")
}

fn read_workload_kind(fields: &TableValues) -> WorkloadKind {
    match fields.get(keys::KIND) {
        "StatefulSet" => WorkloadKind::StatefulSet { parallel: fields.get(keys::POD_MANAGEMENT) == "Parallel" },
        "DaemonSet" => WorkloadKind::DaemonSet { everywhere: fields.get(keys::TOLERATE_ALL) },
        _ => WorkloadKind::Deployment,
    }
}

fn read_pod_owner(fields: &TableValues) -> PodController {
    match fields.get(keys::KIND) {
        "Pod" => PodController::Unmanaged,
        "Job" => PodController::Job,
        _ => PodController::Controller,
    }
}

/// The number of nodes that a DaemonSet initially runs on.
fn daemon_set_node_count(spec: &AppSpec, pools: &[ParsedPool], control_plane: &ControlPlaneSpec) -> u32 {
    let pools = pools.iter().enumerate();
    let suited = pools.filter(|(index, pool)| spec.suits(Some(PoolId::from_index(*index)), pool.spec.runs_apps));
    let workers: u32 = suited.map(|(_, pool)| pool.spec.count).fold(0, u32::saturating_add);
    let masters = if spec.suits(None, control_plane.schedulable) { control_plane.replicas } else { 0 };
    workers.saturating_add(masters)
}

/// Reads a workload's update strategy from `rollout`. Bare pods and Jobs cannot have one.
pub(in crate::scenario) fn read_rollout(
    ctx: &mut ReadContext<'_>,
    header: &str,
    kind: WorkloadKind,
    pod_owner: PodController,
    item: &Item<'_>,
) -> RolloutSpec {
    if pod_owner != PodController::Controller {
        if item.is_given() {
            let message = format!("`{header}.rollout` is not allowed: bare pods and Jobs have no update strategy");
            ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()));
        }
        return RolloutSpec::DEFAULT;
    }
    let section = match kind {
        WorkloadKind::Deployment => &DEPLOYMENT_ROLLOUT_TABLE,
        WorkloadKind::StatefulSet { .. } => &STATEFUL_SET_ROLLOUT_TABLE,
        WorkloadKind::DaemonSet { .. } => &DAEMON_SET_ROLLOUT_TABLE,
    };
    let fields = TableValues::read_or_defaults(section, item);
    ctx.resolved_toml.write_table(&format!("[{header}.rollout]"), &fields.to_toml_lines());
    let values = &fields.values;
    let common = RolloutSpec {
        kind: match values.get(rollout::TYPE) {
            "Recreate" => RolloutKind::Recreate,
            "OnDelete" => RolloutKind::OnDelete,
            _ => RolloutKind::RollingUpdate,
        },
        min_ready: values.get(rollout::MIN_READY),
        image: match values.get(rollout::IMAGE) {
            "never-ready" => NewImage::NeverReady,
            _ => NewImage::Good,
        },
        ..RolloutSpec::DEFAULT
    };
    match kind {
        WorkloadKind::Deployment => RolloutSpec {
            max_surge: values.get(rollout::MAX_SURGE),
            max_unavailable: values.get(rollout::MAX_UNAVAILABLE),
            progress_deadline: values.get(rollout::PROGRESS_DEADLINE),
            ..common
        },
        WorkloadKind::DaemonSet { .. } => RolloutSpec {
            max_surge: values.get(rollout::MAX_SURGE),
            max_unavailable: values.get(rollout::MAX_UNAVAILABLE),
            ..common
        },
        WorkloadKind::StatefulSet { .. } => RolloutSpec {
            partition: values.get(rollout::PARTITION),
            max_unavailable: values.get(rollout::MAX_UNAVAILABLE),
            ..common
        },
    }
}

fn read_proxy_settings(ctx: &mut ReadContext<'_>, header: &str, item: &Item<'_>) -> Option<RouterSpec> {
    if is_off(item) {
        return None;
    }
    let chosen = ctx.read_preset(header, item, keys::ROUTER, None);
    let values = &chosen.fields.values;
    Some(RouterSpec {
        sync_gap: values.get(router::SYNC_GAP),
        apply: values.get(router::APPLY),
        next_tries: values.get(router::NEXT_TRIES),
        connect_timeout: values.get(router::CONNECT_TIMEOUT),
        keeps: values.get(router::KEEPS),
        ready_early: values.get(router::READY_EARLY),
        ignores_spare: values.get(router::IGNORES_SPARE),
        resends: values.get(router::RESENDS),
    })
}

fn read_bad_release_settings(fields: &TableValues) -> TemplateDefects {
    TemplateDefects {
        never_ready: fields.get(keys::FLAW_NEVER_READY),
        errors: fields.get(keys::FLAW_ERRORS),
        slower: fields.get(keys::FLAW_SLOWER),
    }
}

fn read_topology_spread_mode(fields: &TableValues) -> Spread {
    let skew = fields.get(keys::MAX_SKEW);
    match fields.get(keys::SPREAD) {
        "none" => Spread::None,
        "together" => Spread::Together,
        "hosts" => Spread::Hosts(skew),
        "zones" => Spread::Zones(skew),
        "one-per-host" => Spread::OnePerHost,
        _ => Spread::Default,
    }
}

/// Builds a workload's spec from its top-level settings. The caller fills in references, probes and nested tables.
fn build_workload_spec(name: String, fields: &TableValues) -> AppSpec {
    let values = &fields.values;
    AppSpec {
        name,
        kind: read_workload_kind(fields),
        controller: read_pod_owner(fields),
        replicas: values.get(keys::REPLICAS),
        critical: values.get(keys::CRITICAL),
        priority: match values.get(keys::CRITICAL) {
            true => (values.get(keys::PRIORITY)).max(CLUSTER_CRITICAL_PRIORITY),
            false => values.get(keys::PRIORITY),
        },
        pool: None,
        more_pools: Vec::new(),
        cpu: values.get(keys::CPU),
        memory: values.get(keys::MEMORY),
        spread: read_topology_spread_mode(fields),
        spread_honours_taints: values.get(keys::NODE_TAINTS_POLICY) == "Honor",
        pre_stop: values.get(keys::PRE_STOP),
        pre_stop_kind: match values.get(keys::PRE_STOP_KIND) {
            "sleep" => PreStopKind::Sleep,
            _ => PreStopKind::Exec,
        },
        grace: values.get(keys::GRACE),
        on_sigterm: containers::read_on_sigterm(fields),
        unready_at_stop: values.get(keys::UNREADY_AT_STOP),
        sidecar_goes_first: false,
        reaction: values.get(keys::REACTION),
        start_up: values.get(keys::START_UP),
        readiness: None,
        liveness: None,
        startup: None,
        image_pull: values.get(keys::IMAGE_PULL),
        host_port: values.get(keys::HOST_PORT) || values.get(keys::HOST_NETWORK),
        host_network: values.get(keys::HOST_NETWORK),
        is_kube_proxy: matches!(values.get(keys::ADDON), "kube-proxy" | KUBE_PROXY_REPLACING_CNI),
        is_cni: matches!(values.get(keys::ADDON), "cni" | KUBE_PROXY_REPLACING_CNI),
        volume: None,
        local_data: values.get(keys::LOCAL_DATA),
        rollout: RolloutSpec::DEFAULT,
        service: match values.get(keys::SERVICE) {
            "LoadBalancer" => ServiceKind::LoadBalancer,
            _ => ServiceKind::ClusterIp,
        },
        balancer: None,
        latency: values.get(keys::LATENCY),
        concurrency: fields.optional(keys::CONCURRENCY),
        latency_busy: fields.optional(keys::LATENCY_BUSY),
        warm_up: values.get(keys::WARM_UP),
        router: None,
        delivered: false,
        flaw: TemplateDefects::NONE,
        hpa: None,
        uses_apis: Vec::new(),
        restart_at: fields.optional(keys::RESTART_AT),
        lameduck: None,
        shutdown_timeout: None,
        task_time: None,
        runs_once: false,
        states_sigterm: false,
        containers: Vec::new(),
        publishes_unready: false,
        is_node_local: false,
        also_selects: Vec::new(),
        selected_by: Vec::new(),
        pdb_jobs: Vec::new(),
        announcement: None,
    }
}
