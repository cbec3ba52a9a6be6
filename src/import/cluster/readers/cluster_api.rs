//! Reads Cluster API objects: a control plane with MachineDeployments and MachinePools, or a Cluster with a topology.
//! Source: cluster-api `api/core/v1beta1`, `v1beta2` and `api/controlplane/kubeadm`.

use super::bare_metal::Machines;
use super::class_patches::{INSTANCE_TYPE_PATHS, Target};
use super::cluster_class::{BOOTSTRAP, Class, INFRASTRUCTURE, Template, find_template};
use super::{flags, to_owned_pairs};
use crate::base::{Collect, first_some};
use crate::config::taint::Taint;
use crate::import::cluster::pool::{Format, Limits, Machine, NodePool, RESERVED_NODE_POOL_NAMES};
use crate::import::cluster::upgrade_tools::{toml_duration, toml_percentage};
use crate::import::cluster::{Cluster, ControlPlaneNodes, UpgradeTool};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::basis::Basis;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{Origin, TomlLine, UnsupportedField, ValueWithOrigin, toml_int_or_percent};
use crate::import::syntax::tree::{Location, YamlRef};
use crate::import::syntax::versions::parse_partial_version;

/// Prefixes of the kinds with which Cluster API drives a managed service, each with that service's strategy.
const MANAGED_KINDS: [(&str, &str); 4] = [
    ("AWSManaged", "eks-managed"),
    ("GCPManaged", "gke-surge"),
    ("AzureManaged", "aks-rolling"),
    ("AzureASOManaged", "aks-rolling"),
];

/// Where a MachineDeployment or MachinePool names the template of its machines.
const GROUP_MACHINES: &str = "spec.template.spec.infrastructureRef";
/// Where a control plane does, in v1beta2, in v1beta1, and with older providers.
const PLANE_MACHINES: [&str; 3] = [
    "spec.machineTemplate.spec.infrastructureRef",
    "spec.machineTemplate.infrastructureRef",
    "spec.infrastructureTemplate",
];

pub(super) fn read_capi_cluster(objects: &[Object<'_>]) -> Cluster {
    let of = |kind: Kind| objects.iter().filter(move |object| object.kind == kind);
    let mut cluster = Cluster::default();
    let definition = of(Kind::CapiCluster).next();
    let mut names = UniqueNameAllocator::with_reserved(RESERVED_NODE_POOL_NAMES);
    let mut rows: Vec<TomlLine> = Vec::new();
    let class = definition.and_then(|it| Class::of(it, objects));
    if let Some(object) = definition {
        let at = object.yaml;
        cluster.name = Some(ValueWithOrigin::from_input(object.name.to_owned(), at.location_of("metadata.name")));
        if let Some(topology) = at.get("spec.topology") {
            record_lowest_k8s_version(&mut cluster, topology.field("version"));
            cluster.control_plane = read_control_plane_nodes(topology.get("controlPlane"));
            let groups =
                topology.items_at("workers.machineDeployments").chain(topology.items_at("workers.machinePools"));
            for group in groups {
                let defaults = class.and_then(|it| it.defaults(group));
                let mut pool =
                    read_capi_node_pool(group, defaults, group.text_at("name").unwrap_or("workers"), &mut names);
                read_autoscaling(&mut pool, group);
                class.iter().for_each(|class| read_class_templates(&mut pool, group, *class, objects));
                cluster.pools.push(pool);
            }
        }
    }
    for plane in of(Kind::CapiControlPlane) {
        record_lowest_k8s_version(&mut cluster, plane.yaml.get("spec.version"));
        // Managed control planes (EKS, GKE, AKS) have no `replicas`; KubeadmControlPlane and similar kinds do.
        cluster.control_plane = cluster.control_plane.or(read_control_plane_nodes(plane.yaml.get("spec")));
        plane.yaml.field("spec").into_iter().for_each(|spec| read_plane_settings(&mut cluster, spec, &mut rows));
    }
    let template = class.and_then(|it| it.control_plane(objects).found());
    if let Some(spec) = template.and_then(|it| it.yaml.get("spec.template.spec")) {
        read_plane_settings(&mut cluster, spec, &mut rows);
        if spec.field("kubeadmConfigSpec").is_some() {
            let count =
                ValueWithOrigin::assumed(Basis::Worst, 1, "the topology does not set the control plane's `replicas`");
            cluster.control_plane.get_or_insert(ControlPlaneNodes { count, zone_count: None, allocatable: None });
        }
    }
    for group in of(Kind::CapiMachineGroup) {
        record_lowest_k8s_version(&mut cluster, group.yaml.get("spec.template.spec.version"));
        let mut pool = read_capi_node_pool(group.yaml.get("spec").unwrap_or(group.yaml), None, group.name, &mut names);
        read_autoscaling(&mut pool, group.yaml);
        read_infrastructure(&mut pool, group, objects);
        let bootstrap = group.yaml.get("spec.template.spec.bootstrap.configRef");
        if let Some(config) = bootstrap.and_then(|it| find_template(it, group, objects)) {
            read_registration(&mut pool, "", config.yaml.field("spec").unwrap_or(config.yaml));
        }
        cluster.pools.push(pool);
    }
    read_spare_hosts(&mut cluster, definition, class, objects);
    if let Some(check) = of(Kind::MachineHealthCheck).next().map(|it| it.yaml).or_else(|| class?.health_check()) {
        cluster.add_actor("machine-health-check", check.location());
    }
    if definition.is_some() || !cluster.pools.is_empty() {
        let of_pools = cluster.pools.iter().find_map(|pool| pool.upgrade_tool.clone().filter(is_managed));
        let plane = definition.and_then(|it| it.yaml.text_at("spec.controlPlaneRef.kind"));
        let of_plane = plane.and_then(managed_tool).filter(|_| cluster.pools.is_empty());
        let name = first_some([of_pools, of_plane]).unwrap_or_else(cluster_api_strategy).name;
        let tool = UpgradeTool { name, setting_lines: rows };
        cluster.defining_tool = definition.map(|object| tool.defined_by(object));
        cluster.strategy = Some(tool);
    }
    cluster
}

/// Limits the groups on bare metal to their hosts. The pools must be those of the topology, and then of the objects.
fn read_spare_hosts<'a>(
    cluster: &mut Cluster,
    definition: Option<&Object<'a>>,
    class: Option<Class<'a>>,
    objects: &[Object<'a>],
) {
    let mut templates = Vec::new();
    if let Some((definition, class)) = definition.zip(class) {
        templates.push((None, definition, class.plane_machines(objects)));
        for (pool, group) in class.groups().enumerate() {
            templates.push((Some(pool), definition, class.worker(group, INFRASTRUCTURE, objects)));
        }
    }
    if let Some(plane) = objects.iter().find(|it| it.kind == Kind::CapiControlPlane) {
        let reference = PLANE_MACHINES.iter().find_map(|path| plane.yaml.get(path));
        // It replaces that of the class, from which it was generated.
        templates.retain(|(pool, ..)| pool.is_some());
        templates.push((None, plane, Template::referenced(reference, plane, objects)));
    }
    let groups = objects.iter().filter(|it| it.kind == Kind::CapiMachineGroup).collect_vec();
    for (pool, group) in (cluster.pools.len() - groups.len()..).zip(groups) {
        templates.push((Some(pool), group, Template::referenced(group.yaml.get(GROUP_MACHINES), group, objects)));
    }
    let describe = |(pool, owner, template): (Option<usize>, &Object<'a>, Template<'a>)| {
        let count = match pool {
            Some(pool) => cluster.pools[pool].count.as_ref(),
            None => cluster.control_plane.as_ref().map(|plane| &plane.count),
        };
        let kind = template.kind()?;
        let unpatched = template.found().filter(|_| class.is_none_or(|class| !class.may_patch(kind)));
        Some(Machines {
            pool,
            count: count.map_or(1, |count| count.value),
            namespace: owner.yaml.text_at("metadata.namespace"),
            kind,
            template: unpatched.map(|it| it.yaml),
        })
    };
    let all = templates.into_iter().filter_map(describe).collect_vec();
    for machines in &all {
        let lines = machines.pool.map_or(&mut cluster.settings, |pool| &mut cluster.pools[pool].lines);
        lines.extend(machines.spare_hosts(&all, objects));
    }
}

/// Reads the `spec` of a control plane or of its template. `rows` are the settings of the strategy.
fn read_plane_settings(cluster: &mut Cluster, spec: YamlRef<'_>, rows: &mut Vec<TomlLine>) {
    let config = spec.get("kubeadmConfigSpec.clusterConfiguration");
    for component in ["controllerManager", "apiServer"] {
        flags::record(cluster, component, flags::of_extra_args(config.and_then(|it| it.field(component))));
    }
    let surge = ["rollout.strategy.rollingUpdate.maxSurge", "rolloutStrategy.rollingUpdate.maxSurge"];
    let given = surge.iter().find_map(|path| spec.get(path)).filter(|_| rows.is_empty());
    let line = given.and_then(toml_int_or_percent).zip(given.map(|at| Origin::Taken(at.location())));
    rows.extend(line.map(|(value, origin)| TomlLine::new("control_plane_max_surge", value, origin)));
}

/// Reads the taints, labels and machine type that the class gives to `group`, an entry of the topology.
fn read_class_templates<'a>(pool: &mut NodePool, group: YamlRef<'a>, class: Class<'a>, objects: &[Object<'a>]) {
    if let Some(spec) = class.worker(group, BOOTSTRAP, objects).found().and_then(|it| it.yaml.field("spec")) {
        read_registration(pool, "", spec);
    }
    if let Some(template) = class.worker(group, INFRASTRUCTURE, objects).found() {
        // The check of the procedure reports a patch that cannot be applied.
        let machine_type = Target { class, template, group: Some(group) }.machine_type();
        pool.machine = Machine::read(machine_type.ok().flatten());
    }
}

fn is_managed(tool: &UpgradeTool) -> bool {
    MANAGED_KINDS.iter().any(|(_, name)| *name == tool.name.value)
}

fn cluster_api_strategy() -> UpgradeTool {
    UpgradeTool::from_assumed_name("cluster-api", "the input contains Cluster API objects")
}

/// Sets the cluster's Kubernetes version to the one in `version_field`, if that is the lowest seen so far. The upgrade
/// starts from the lowest version of any component.
fn record_lowest_k8s_version(cluster: &mut Cluster, version_field: Option<YamlRef<'_>>) {
    let Some(version_field) = version_field else { return };
    let Some((found, _)) = version_field.text().and_then(parse_partial_version) else {
        return cluster.unsupported_fields.push(unsubstituted_variable("version", version_field.location()));
    };
    if cluster.version.as_ref().is_none_or(|known| found < known.value) {
        cluster.version = Some(ValueWithOrigin::from_input(found, version_field.location()));
    }
}

fn unsubstituted_variable(field: &str, location: Location) -> UnsupportedField {
    let reason = "the value looks like an unsubstituted variable; run `clusterctl generate` or `envsubst` first";
    UnsupportedField::new(field, reason, location)
}

fn read_control_plane_nodes(yaml: Option<YamlRef<'_>>) -> Option<ControlPlaneNodes> {
    let replicas = yaml?.field("replicas")?;
    let count = ValueWithOrigin::from_input(replicas.as_u32()?.clamp(1, 9), replicas.location());
    Some(ControlPlaneNodes { count, zone_count: None, allocatable: None })
}

/// Builds a node pool from the `spec` of a MachineDeployment or MachinePool, or from an entry of a Cluster topology.
/// Such an entry overrides the `defaults` of its class.
fn read_capi_node_pool<'a>(
    pool_spec: YamlRef<'a>,
    defaults: Option<YamlRef<'a>>,
    name: &str,
    names: &mut UniqueNameAllocator,
) -> NodePool {
    let mut pool =
        NodePool::from_definition(Format::ClusterApi, name, pool_spec.location(), cluster_api_strategy(), names);
    let get = |path: &str| pool_spec.get(path).or_else(|| defaults?.get(path));
    read_capi_rolling_update(&mut pool, &get);
    if let Some(replicas) = pool_spec.field("replicas") {
        pool.count = super::read_count(Some(replicas))
            .or_else(|| Some(ValueWithOrigin::assumed(Basis::Worst, 1, "`replicas` is an unsubstituted variable")));
    }
    let mut domains = ["failureDomains", "template.spec.failureDomain", "failureDomain"].into_iter();
    if let Some(domains) = domains.find_map(get) {
        pool.set_zones(domains.one_or_many().filter_map(YamlRef::text), domains.location());
    }
    let paths = ["template.metadata.labels", "metadata.labels"];
    let layers = defaults.into_iter().chain([pool_spec]);
    let own = layers.flat_map(|layer| paths.map(|path| labels_at(layer, path))).flatten();
    let copied = to_owned_pairs(own.filter(|(key, _)| is_copied(key)));
    pool.labels = paths.into_iter().find_map(get).and(Some(copied));
    let taints = get("template.spec.taints").or(get("taints"));
    pool.taints = taints.into_iter().flat_map(YamlRef::list_items).map(Taint::read).collect_vec();
    pool
}

/// Source: kubernetes/autoscaler `cluster-autoscaler/cloudprovider/clusterapi/README.md`.
fn read_autoscaling(pool: &mut NodePool, group: YamlRef<'_>) {
    let key = |bound| format!("cluster.x-k8s.io/cluster-api-autoscaler-node-group-{bound}-size");
    let [min, max] = ["min", "max"].map(|bound| group.get("metadata.annotations")?.field(&key(bound)));
    pool.limits = Limits::read(min, max);
    pool.is_autoscaled = pool.limits.map(|_| true);
}

/// Whether Cluster API copies a label of a Machine to its Node. Source: cluster-api `util/labels/helpers.go`.
fn is_copied(key: &str) -> bool {
    let domain = key.split('/').next().unwrap_or_default();
    let is_below =
        |parent: &str| domain.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    domain == "node-role.kubernetes.io"
        || is_below("node-restriction.kubernetes.io")
        || is_below("node.cluster.x-k8s.io")
}

/// The strategy of the managed service behind a control plane or machine pool of this kind.
fn managed_tool(kind: &str) -> Option<UpgradeTool> {
    let (_, name) = MANAGED_KINDS.iter().find(|(prefix, _)| kind.starts_with(prefix))?;
    Some(UpgradeTool::from_assumed_name(name, &format!("the input has the kind {kind}")))
}

/// Reads the settings of a managed node group. Source: cluster-api-provider-aws `exp/api/v1beta2`.
fn read_managed_pool(pool: &mut NodePool, template: &Object<'_>) {
    let limit = |key: &str| template.yaml.get("spec.updateConfig")?.field(key);
    match limit("maxUnavailablePercentage") {
        Some(share) => pool.add_upgrade_tool_setting("max_unavailable", Some(share), toml_percentage),
        None => pool.add_upgrade_tool_setting("max_unavailable", limit("maxUnavailable"), toml_int_or_percent),
    }
    if let Some(at) = ["spec.upgradeSettings", "spec.resources"].iter().find_map(|path| template.yaml.get(path)) {
        let reason = format!("the upgrade settings of {} are not read", template.display_name());
        let setting = UnsupportedField::new("rolling update settings", reason, at.location());
        pool.report_unsimulated_setting(setting, "give them with --set strategy.KEY=VALUE, then accept this gap");
    }
}

/// Reads the taints and labels with which nodes register from `yaml`, the field `key` of a bootstrap configuration.
/// Each bootstrap provider has its own place for them, as a list or as a flag of the kubelet.
fn read_registration(pool: &mut NodePool, key: &str, yaml: YamlRef<'_>) {
    let name = key.to_ascii_lowercase().replace('-', "");
    let items = yaml.list_items().chain([yaml]).filter_map(YamlRef::text).flat_map(|text| text.split(','));
    if name.ends_with("taints") {
        let objects = yaml.list_items().filter(|it| it.text().is_none()).map(Taint::read);
        for taint in items.filter(|it| !it.is_empty()).map(Taint::parse).chain(objects) {
            pool.add_taint(&taint);
        }
    } else if name == "nodelabels" {
        pool.labels.get_or_insert_default().extend(to_owned_pairs(items.filter_map(|it| it.split_once('='))));
    } else if let (Some(flag), Some(value)) = (yaml.text_at("name"), yaml.field("value")) {
        read_registration(pool, flag, value);
    } else {
        for (key, value) in yaml.map_entries().chain(yaml.list_items().map(|item| ("", item))) {
            read_registration(pool, key, value);
        }
    }
}

/// Reads the infrastructure object that `group` refers to: who replaces the nodes, and their instance type.
fn read_infrastructure<'a>(pool: &mut NodePool, group: &Object<'a>, objects: &[Object<'a>]) {
    let managed = group.yaml.get(GROUP_MACHINES).and_then(|at| at.text_at("kind")).and_then(managed_tool);
    pool.upgrade_tool = managed.or(pool.upgrade_tool.take());
    let Some(template) = group.yaml.get(GROUP_MACHINES).and_then(|it| find_template(it, group, objects)) else {
        return;
    };
    if pool.upgrade_tool.as_ref().is_some_and(is_managed) {
        read_managed_pool(pool, &template);
    }
    let instance_type = INSTANCE_TYPE_PATHS.iter().find_map(|path| template.yaml.get(path));
    pool.machine = Machine::read(instance_type);
}

/// Reads rolling update settings from a MachineDeployment's `spec` or a topology entry, in v1beta2 or v1beta1.
/// `get` returns its field at a path.
fn read_capi_rolling_update<'a>(pool: &mut NodePool, get: &dyn Fn(&str) -> Option<YamlRef<'a>>) {
    let strategy = get("rollout.strategy").or(get("strategy"));
    let rolling = |field: &str| strategy?.field("rollingUpdate")?.field(field);
    pool.add_upgrade_tool_setting("max_surge", rolling("maxSurge"), toml_int_or_percent);
    pool.add_upgrade_tool_setting("max_unavailable", rolling("maxUnavailable"), toml_int_or_percent);
    let of_machine = |path: &str| get(&format!("template.spec.{path}")).or(get(path));
    pool.add_upgrade_tool_setting("min_ready_seconds", of_machine("minReadySeconds"), toml_duration);
    let timeout = of_machine("deletion.nodeDrainTimeoutSeconds").or(of_machine("nodeDrainTimeout"));
    pool.add_upgrade_tool_setting("node_drain_timeout", timeout, toml_duration);
    if let Some(kind) = strategy.and_then(|it| it.field("type")).filter(|at| at.text() == Some("OnDelete")) {
        let reason = "with OnDelete you choose the order and pace, but a rolling update is simulated";
        let setting = UnsupportedField::new("rolling update type OnDelete", reason, kind.location());
        pool.report_unsimulated_setting(setting, "describe your steps with --runbook; then accept this gap");
    }
}
