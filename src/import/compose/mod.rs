//! Converts Kubernetes objects into the tables of a scenario: cluster, node pools, workloads and upgrade strategy.

mod standby;
pub(crate) mod upgrade_plan;

use super::apps::job_pods::JobPodIndex;
use super::apps::lifecycle::termination::PreStopHookCheckContext;
use super::apps::lifecycle::{containers, mesh, probes, pulls, start, termination, unsimulated};
use super::apps::network::clients::ClientImportContext;
use super::apps::network::{addons, clients, clouds, service_options, services, shared};
use super::apps::scheduling::inventory::NodeInventory;
use super::apps::scheduling::{affinity, live, node_sizing, placement, pod, quotas, volumes};
use super::apps::{
    App, WorkloadKind, cron_jobs, custom_resources, eviction_annotations, injectors, jobs, needs, operator_workloads,
    pdbs, proportional_scaling, role_evidence, rollout, scaling, stores, unknown_counts, webhooks, workloads,
};
use super::cluster::pool::NodePool;
use super::cluster::procedure::reader::Procedure;
use super::cluster::readers::karpenter;
use super::cluster::{self, Cluster, procedure, subnets};
use super::facts::cluster::CLIENT_POOL;
use super::facts::workloads::UserOverridesByWorkload;
use super::fields;
use super::ledger::Usage;
use super::message::{Message, code};
use super::objects::Object;
use super::objects::lookup::ObjectIndex;
use super::output::naming::UniqueNameAllocator;
use super::output::tables::{Header, LineValue, Origin, ScenarioTable, ValueWithOrigin};
use super::output::toml_output::render_values;
use super::preflight::found::{ImportedObjects, ImportedObjectsCallback};
use super::profiles::ProductProfiles;
use super::profiles::products::DetectedInstallations;
use super::syntax::tree::{Location, YamlRef};
use crate::base::{Collect, Version};
use crate::import::apps::network::requests;
use crate::import::output::basis::Basis;
use crate::scenario::guesses::row::Guess;
use upgrade_plan::{UpgradeRequest, start_version};

/// The warning for an input without clients, which a report says by itself.
pub(crate) const NO_CLIENTS: &str = "no workload receives traffic from a load balancer, an Ingress or another \
    workload, so the simulation cannot detect dropped requests";

/// The tables of a scenario, with the warnings and counts that were collected while building them.
pub(super) struct ScenarioDraft {
    pub(super) tables: Vec<ScenarioTable>,
    pub(super) messages: Vec<Message>,
    pub(super) workload_count: usize,
    pub(super) node_count: u32,
    pub(super) workload_locations: Vec<(String, String)>,
    /// The Kubernetes version before the upgrade.
    pub(super) version: Version,
    pub(super) usage: Usage,
    /// The error for a pool that is too large, and its location.
    pub(super) oversized_pool: Option<(String, Location)>,
}

/// The imported workloads with their Services, PDBs and webhooks, before node placement is imported.
struct ImportedWorkloadsAndServices<'p, 'a> {
    apps: Vec<App<'a>>,
    services: Vec<services::Service<'a>>,
    products: DetectedInstallations<'p, 'a>,
    /// The unsupported fields and other unsimulated input that belong to no workload.
    cluster_wide_table: ScenarioTable,
    pdb_tables: Vec<ScenarioTable>,
    webhooks: Vec<ScenarioTable>,
    messages: Vec<Message>,
    needs_client_node_pool: bool,
}

pub(super) fn build_scenario(
    objects: &[Object<'_>],
    request: &UpgradeRequest<'_>,
    profiles: &ProductProfiles,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
    inspect: ImportedObjectsCallback<'_>,
) -> ScenarioDraft {
    let (mut cluster, procedure) = read_platform(objects, request, format_location);
    let lookup = ObjectIndex::new(objects);
    let converted = convert_workloads(objects, &lookup, &cluster, request, profiles, format_location);
    let ImportedWorkloadsAndServices { mut apps, services, products, webhooks, mut messages, .. } = converted;
    let (mut general, mut budgets) = (converted.cluster_wide_table, converted.pdb_tables);
    let needs_pool = converted.needs_client_node_pool;
    messages.splice(0..0, procedure.messages);
    general.idle_objects.extend(procedure.idle_objects);
    size_pools(&mut cluster, &apps, objects);
    let strategy = upgrade_plan::build_strategy_table(&mut cluster, request, procedure.settings);
    let version = start_version(&cluster, request).value;
    let inventory = NodeInventory::from_cluster(&cluster, &apps, version, request.runbook_labels, request.marks);
    let quotas = quotas::quota_tables_by_namespace(objects, &apps, &mut general.unsimulated_inputs);
    products.add_initial_leader_nodes(&mut apps, &inventory);
    messages.extend(no_traffic_warning(&apps));
    general.unsimulated_inputs.extend(unknown_counts::gaps(objects, &apps, &lookup, format_location));
    general.unsimulated_inputs.extend(procedure.concurrency_gap.filter(|_| has_unprotected(&apps, &budgets)));
    unknown_counts::add_stand_ins(&mut apps, &mut budgets, cluster.host_count());
    place_workloads(&mut apps, objects, &inventory, &quotas);
    apps.iter_mut().for_each(|app| cron_jobs::review_gaps(app, &lookup));
    general.unsimulated_inputs.extend(pdbs::unread_pod_gaps(objects, &general, request.unread_namespaces));
    let usage = Usage::new(objects, &apps, profiles, &mut general);
    let bare_cluster = build_cluster_table(&cluster, request, &inventory, ScenarioTable::new(Header::Cluster));
    let stranded = standby::settle_pools(&mut cluster, &apps, &|pools| {
        let pools = pool_tables(pools, &inventory, needs_pool);
        let apps = apps.iter().map(|app| &app.table).chain(quotas.iter().map(|(_, table)| table));
        render_values([&bare_cluster, &strategy].into_iter().chain(&pools).chain(apps).chain(&budgets).chain(&webhooks))
    });
    standby::add_stand_in(&mut cluster, &mut apps, &stranded);
    let cluster_table = build_cluster_table(&cluster, request, &inventory, general);
    let mut tables = vec![upgrade_plan::top_level_scenario_table(&cluster), cluster_table];
    tables.extend(pool_tables(&cluster.pools, &inventory, needs_pool));
    tables.extend(subnets::build_subnet_toml_tables(&cluster));
    inspect(&ImportedObjects {
        objects,
        object_index: &lookup,
        apps: &apps,
        services: &services,
        shared_pdb_tables: &budgets,
        current_version: version,
        assumed_target: upgrade_plan::assumed_target(&cluster, request),
        hosts: cluster.host_count(),
        zones: cluster.zone_count(),
    });
    let workload_count = apps.len();
    let workload_locations = apps.iter().map(|app| (app.name.clone(), format_location(app.object.yaml))).collect_vec();
    tables.extend(apps.into_iter().map(|app| app.table));
    tables.extend(budgets.into_iter().chain(quotas.into_iter().map(|(_, table)| table)).chain(webhooks));
    tables.extend(std::mem::take(&mut cluster.actor_tables).into_iter().chain([strategy]));
    ScenarioDraft {
        tables,
        messages,
        workload_count,
        node_count: node_count(&cluster),
        workload_locations,
        version,
        usage,
        oversized_pool: cluster.oversized_pool(),
    }
}

/// Whether a workload has clients and no PodDisruptionBudget, so that it matters how many nodes are drained at once.
fn has_unprotected(apps: &[App<'_>], budgets: &[ScenarioTable]) -> bool {
    let lists = budgets.iter().filter_map(|budget| budget.value("apps")?.plain()?.as_array());
    let covered = lists.flatten().filter_map(|name| name.as_str()).collect_set();
    let mut served = apps.iter().filter(|app| app.has_clients() && app.workload_kind != WorkloadKind::DaemonSet);
    served.any(|app| app.pdb.is_none() && !covered.contains(app.name.as_str()))
}

/// Whether the workload's pods stay Pending unless they are spread over the zones.
fn must_spread_over_zones(app: &App<'_>) -> bool {
    let constraints = app.pod_spec.items_at("topologySpreadConstraints");
    let mut required = constraints.filter(|it| it.text_at("whenUnsatisfiable") != Some("ScheduleAnyway"));
    required.any(|it| it.text_at("topologyKey").is_some_and(|key| key.ends_with("kubernetes.io/zone")))
}

/// Sizes the node pools from the workloads' requests, and then applies the settings of Karpenter's NodePools. Also
/// settles the zones of the control plane, if scheduling depends on them.
fn size_pools(cluster: &mut Cluster, apps: &[App<'_>], objects: &[Object<'_>]) {
    let is_schedulable = cluster.has_schedulable_plane();
    node_sizing::estimate_node_pools(&mut cluster.pools, apps, is_schedulable);
    karpenter::apply_node_pool_settings(&mut cluster.pools, objects, node_sizing::total_requests(apps));
    if apps.iter().any(must_spread_over_zones) {
        cluster.confine_control_plane();
    }
}

/// Adds the settings that depend on the nodes. `quotas` is sorted by namespace.
fn place_workloads<'a>(
    apps: &mut [App<'a>],
    objects: &[Object<'a>],
    inventory: &NodeInventory,
    quotas: &[(&str, ScenarioTable)],
) {
    affinity::import_pod_affinity_rules(apps, objects, inventory);
    for app in apps {
        placement::import_node_placement(app, inventory);
        let has_quota = quotas.binary_search_by_key(&app.object.namespace, |(namespace, _)| namespace).is_ok();
        live::add_initial_pods(app, inventory, has_quota);
        insert_replicas_key(app);
    }
}

/// Settles the cluster, its provider and its upgrade tool, on which the import of the workloads depends.
fn read_platform(
    objects: &[Object<'_>],
    request: &UpgradeRequest<'_>,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> (Cluster, Procedure) {
    let (mut cluster, plan_messages) = cluster::read_cluster(objects, &request.statements(), format_location);
    let chosen = upgrade_plan::choose_strategy(&cluster, request);
    let mut procedure = procedure::read(&mut cluster, objects, &chosen, format_location);
    procedure.messages.splice(0..0, plan_messages);
    (cluster, procedure)
}

fn pool_tables(pools: &[NodePool], inventory: &NodeInventory, has_client_pool: bool) -> Vec<ScenarioTable> {
    let pools = pools.iter().map(|pool| build_node_pool_table(pool, inventory));
    pools.chain(has_client_pool.then(client_node_pool_table)).collect_vec()
}

/// Finds the workloads, and adds to their scenario tables the settings that do not depend on the nodes.
fn convert_workloads<'p, 'a>(
    objects: &[Object<'a>],
    lookup: &ObjectIndex<'a>,
    cluster: &Cluster,
    request: &UpgradeRequest<'_>,
    profiles: &'p ProductProfiles,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> ImportedWorkloadsAndServices<'p, 'a> {
    let has_task = |object: &Object<'_>| states_task(request, object, lookup);
    let (mut apps, mut messages) = workloads::find_workloads(objects, &has_task, format_location);
    let mut general = ScenarioTable::new(Header::Cluster);
    general.unsimulated_inputs = custom_resources::operator_pod_gaps(objects, &apps);
    let operated = operator_workloads::find_operator_workloads(objects, &apps);
    add_operator_workloads(&mut apps, operated);
    messages.extend(profiles.warn_about_unused_entries(&apps, objects));
    add_per_workload_settings(&mut apps, lookup, profiles, &start_version(cluster, request));
    let mut products = profiles.detect_installations(objects, &apps, lookup, format_location);
    messages.append(&mut products.warnings);
    let services = services::resolve_services(objects, &mut apps, lookup, &products.workloads_by_role_service);
    addons::mark_addons(&mut apps, &services, lookup, profiles);
    proportional_scaling::apply(&mut apps, lookup);
    let shrinking = scaling::apply_autoscalers(&mut apps, &services, objects, &mut general);
    volumes::import_volumes(&mut apps, lookup);
    let mut warn = |at: YamlRef<'_>, text| messages.push(Message::warning(code::DOUBTFUL, format_location(at), text));
    let (unmanaged, jobs) = (products.unmanaged_pdbs(objects), JobPodIndex::new(objects, &apps));
    let budgets = pdbs::import_pdbs(&mut apps, &unmanaged, &jobs, profiles, &mut general, &mut warn);
    general.unsimulated_inputs.extend(shrinking.iter().filter_map(|it| it.gap(&apps)));
    let provider = request.facts.and_then(|facts| facts.cluster.provider);
    let cloud = clouds::detect_cloud(lookup, upgrade_plan::choose_strategy(cluster, request), provider);
    let context =
        ClientImportContext { objects, object_index: lookup, profiles, cloud, runbook_file: request.marks.own_file };
    let mut needs_pool = clients::import_traffic(&mut apps, &services, &context, &mut general);
    let facts = request.facts.map(|facts| UserOverridesByWorkload::new(facts, &apps, &mut general, &mut messages));
    needs_pool |= facts.as_ref().is_some_and(|facts| facts.apply_client_overrides(&mut apps, &mut messages));
    fields::report_unsupported_fields(objects, &mut apps, &services, &mut general);
    service_options::import_service_options(&mut apps, &services);
    containers::classify(&mut apps, &services, profiles);
    apps.iter_mut().for_each(probes::import_probe_settings);
    role_evidence::add_inferred_roles(&mut apps, &services, lookup);
    let version = start_version(cluster, request).value;
    let context = PreStopHookCheckContext { object_index: lookup, profiles, version, format_location };
    messages.extend(termination::import_pod_termination(&mut apps, &context));
    apps.iter_mut().for_each(|app| start::import_container_starts(app, lookup));
    pulls::estimate_pull_times(&mut apps, lookup);
    products.add_replication_settings(&mut apps);
    apps.iter_mut().for_each(|app| requests::assume_request_times(&mut app.table));
    facts.iter().for_each(|facts| facts.apply_process_facts(&mut apps, &mut messages));
    facts.iter().for_each(|facts| facts.apply_balancer_facts(&mut apps, &mut messages));
    apps.iter_mut().filter(|app| request.has_task(&app.object, &app.name)).for_each(jobs::report_later_pods);
    add_stores(&mut apps, &products, lookup);
    facts.iter().for_each(|facts| facts.apply_store_facts(&mut apps, &mut messages));
    find_needs(&needs::Input::new(&apps, &services, lookup), profiles).write(&mut apps);
    facts.iter().for_each(|facts| facts.apply_need_facts(&mut apps, &mut messages));
    apps.iter_mut().for_each(unsimulated::report);
    shared::import_shared_services(&mut apps, &services, lookup);
    products.report_lone_followers(&mut apps, &services, lookup);
    injectors::report(&mut apps, &services, objects);
    let mut webhooks = webhooks::build_webhook_tables(objects, &apps, &services, &mut general);
    products.configure_webhooks(&mut webhooks, &mut apps, &mut general);
    ImportedWorkloadsAndServices {
        apps,
        services,
        products,
        cluster_wide_table: general,
        pdb_tables: budgets,
        webhooks,
        messages,
        needs_client_node_pool: needs_pool,
    }
}

fn find_needs(input: &needs::Input<'_, '_>, profiles: &ProductProfiles) -> needs::Links {
    let mut links = needs::Links::find(input);
    profiles.add_needs(&mut links, input);
    links.check_registries(input);
    links
}

fn states_task(request: &UpgradeRequest<'_>, object: &Object<'_>, lookup: &ObjectIndex<'_>) -> bool {
    match cron_jobs::is_shadowed(object, lookup) {
        true => request.has_qualified_task(object),
        false => request.has_task(object, object.name),
    }
}

fn add_stores<'a>(apps: &mut [App<'a>], products: &DetectedInstallations<'_, '_>, lookup: &ObjectIndex<'a>) {
    let described = products.workloads();
    for (_, app) in apps.iter_mut().enumerate().filter(|(index, _)| !described.contains(index)) {
        stores::import_replication(app, lookup);
    }
}

fn node_count(cluster: &Cluster) -> u32 {
    cluster.worker_count() + cluster.control_plane.as_ref().map_or(0, |control_plane| control_plane.count.value)
}

/// Adds the scenario settings that each workload determines on its own, such as its requests and rollout strategy.
/// `version` is the Kubernetes version before the upgrade.
fn add_per_workload_settings<'a>(
    apps: &mut [App<'a>],
    lookup: &ObjectIndex<'a>,
    profiles: &ProductProfiles,
    version: &ValueWithOrigin<Version>,
) {
    for app in apps {
        write_workload_kind(app);
        pod::import_pod_spec_settings(app, lookup);
        mesh::import_mesh_sidecar(app, lookup, profiles, version);
        rollout::import_rollout_strategy(app);
        jobs::import_backoff_limit(app);
        jobs::import_restart_policy(app);
        eviction_annotations::import_annotations(app);
    }
}

fn no_traffic_warning(apps: &[App<'_>]) -> Option<Message> {
    let has_traffic = apps.iter().any(|app| app.table.lines.iter().any(|row| row.key.starts_with("traffic.")));
    let help = "include your Service and Ingress manifests, or add `traffic` to an `[app.NAME]` table in the scenario";
    let has_pods = apps.iter().any(|app| app.replicas.value > 0 || app.workload_kind == WorkloadKind::DaemonSet);
    (has_pods && !has_traffic).then(|| Message::warning(code::DOUBTFUL, "", NO_CLIENTS).with_help(help))
}

/// Appends the workloads that stand for operators' custom resources, and gives each a unique name.
fn add_operator_workloads<'a>(apps: &mut Vec<App<'a>>, operator_workloads: Vec<App<'a>>) {
    let mut names = UniqueNameAllocator::with_reserved(&apps.iter().map(|app| app.name.as_str()).collect_vec());
    for mut app in operator_workloads {
        let name = format!("{}-{}", app.object.kind_name.to_lowercase(), app.object.name);
        app.set_name(names.allocate_first_unused(&[&name]));
        apps.push(app);
    }
}

fn write_workload_kind(app: &mut App<'_>) {
    if app.workload_kind != WorkloadKind::Deployment {
        let location = app.object.yaml.location_of("kind");
        app.table.add_from_input("kind", app.workload_kind.as_str(), location);
    }
}

/// Inserts `replicas` at the top of the workload's table. Call this function last, because an autoscaler can change the
/// count.
fn insert_replicas_key(app: &mut App<'_>) {
    if app.workload_kind == WorkloadKind::DaemonSet {
        return;
    }
    let (after, mut table) = (usize::from(app.table.has_key("kind")), ScenarioTable::default());
    table.add_sourced_number("replicas", &app.replicas);
    app.table.lines.splice(after..after, table.lines);
}

fn build_cluster_table(
    cluster: &Cluster,
    request: &UpgradeRequest<'_>,
    inventory: &NodeInventory,
    mut table: ScenarioTable,
) -> ScenarioTable {
    upgrade_plan::add_version_keys(&mut table, cluster, request);
    match &cluster.control_plane {
        Some(control_plane) => {
            let counts = [("replicas", Some(&control_plane.count)), ("zones", control_plane.zone_count.as_ref())];
            for (key, number) in counts {
                if let Some(ValueWithOrigin { value, origin }) = number {
                    table.add_line(&format!("control_plane.{key}"), (*value).clamp(1, 9), origin.clone());
                }
            }
            if let Some(size) = &control_plane.allocatable {
                table.add_from_input("control_plane.schedulable", true, size.location);
                table.add_sourced_number("control_plane.cpu", &size.millicores);
                table.add_sourced_number("control_plane.memory", &size.memory_mib);
            }
        }
        None if cluster.settings.iter().any(|line| line.key == "control_plane.replicas") => {}
        None => {
            let reason = "managed control plane (no control-plane nodes found in the input)";
            table.add_assumed(Guess::PlaneCount, "control_plane.replicas", 3, reason);
        }
    }
    inventory.write_control_plane(cluster, &mut table);
    let reason = "a pod that fits on no node stays Pending, as in Kubernetes";
    table.add_assumed(Basis::Default, "allow_pending_pods", true, reason);
    table.lines.extend(cluster.settings.iter().cloned());
    table.unsupported_fields.splice(0..0, cluster.unsupported_fields.iter().cloned());
    table.unused.splice(0..0, cluster.unused.iter().cloned());
    table.unsimulated_inputs.extend(cluster.unsimulated_inputs.iter().cloned());
    table
}

fn build_node_pool_table(pool: &NodePool, inventory: &NodeInventory) -> ScenarioTable {
    let mut table = ScenarioTable::new(Header::NodePool);
    let origin = pool
        .defined_at
        .map_or_else(|| Origin::assumed(Basis::Scaffold, "no node pool found in the input"), Origin::Taken);
    table.add_line("name", &pool.name, origin);
    let rows = [
        ("count", &pool.count),
        ("zones", &pool.zone_count),
        ("cpu", &pool.cpu),
        ("memory", &pool.memory),
        ("max_pods", &pool.max_pods),
    ];
    for (key, known) in rows {
        if let Some(known) = known {
            table.add_sourced_number(key, known);
        }
    }
    if let Some((min, max, location)) = pool.autoscaling_range() {
        table.add_from_input("min_size", min, location);
        table.add_from_input("max_size", max, location);
    }
    inventory.write_pool(pool, &mut table);
    if let Some(location) = pool.lb_exclusion_location {
        table.add_from_input("in_load_balancer", false, location);
    }
    if let Some(location) = pool.left_out_at {
        table.add_from_input("upgrade", false, location);
    }
    table.lines.extend(pool.lines.iter().cloned());
    table.unsupported_fields.clone_from(&pool.unsupported_fields);
    table.unused =
        pool.unsupported_fields.iter().map(|it| format!("{} of node pool {}", it.field, pool.name)).collect_vec();
    table.unsimulated_inputs.clone_from(&pool.unsimulated_inputs);
    table
}

/// Builds the node pool that hosts the simulated in-cluster clients. The upgrade does not touch this pool.
fn client_node_pool_table() -> ScenarioTable {
    let mut table = ScenarioTable::new(Header::NodePool);
    for (key, value, reason) in [
        ("name", LineValue::from(CLIENT_POOL), "an extra node pool hosts the simulated in-cluster clients"),
        ("count", 2.into(), "two extra nodes host the simulated in-cluster clients"),
        ("upgrade", false.into(), "the nodes that host simulated clients are not upgraded"),
        ("runs_apps", false.into(), "the nodes that host simulated clients run no workloads"),
        ("in_load_balancer", false.into(), "the nodes that host simulated clients are not load balancer targets"),
    ] {
        table.add_assumed(Basis::Scaffold, key, value, reason);
    }
    table
}
