//! Converts Kubernetes objects into the tables of a scenario: cluster, node pools, workloads and upgrade strategy.

use super::apps::lookup::Lookup;
use super::apps::{
    App, Shape, affinity, budgets, clouds, custom, entries, live, mesh, operated, placement, pod, probes, protection,
    quotas, role_evidence, rollout, scaling, services, termination, volumes, webhooks, workloads,
};
use super::facts::Matched;
use super::fields;
use super::inventory::Inventory;
use super::machines::{self, Cluster, Pool};
use super::message::{Message, code};
use super::node::At;
use super::objects::Object;
use super::patch::{Inspect, Resolved};
use super::plan::{self, Plan};
use super::room;
use super::sheet::{Known, Origin, Table, quoted};
use super::workload::{self, Workload};

/// The tables of a scenario, with the warnings and counts that were collected while building them.
pub(super) struct Composed {
    pub(super) tables: Vec<Table>,
    pub(super) messages: Vec<Message>,
    pub(super) apps: usize,
    pub(super) machines: u32,
    pub(super) workloads: Vec<Workload>,
    pub(super) places: Vec<(String, String)>,
    /// `NAMESPACE/NAME` of each workload.
    pub(super) names: Vec<String>,
    /// The Kubernetes version before the upgrade.
    pub(super) version: crate::base::Version,
}

/// Builds all tables of a scenario from the objects.
pub(super) fn compose(
    objects: &[Object<'_>],
    plan: &Plan<'_>,
    place: &dyn Fn(At<'_>) -> String,
    inspect: Inspect<'_>,
) -> Composed {
    let mut cluster = machines::cluster(objects);
    let (mut apps, mut messages) = workloads::workloads(objects, place);
    // Collects the unsupported fields and other unsimulated input that belong to no workload.
    let mut general = Table { lost: std::mem::take(&mut cluster.lost), ..Table::new("[cluster]") };
    general.gaps = custom::gaps(objects, &apps);
    let operated = operated::operated(objects, &apps);
    add(&mut apps, operated);
    let lookup = Lookup::new(objects);
    for app in &mut apps {
        head(app);
        pod::rows(app, &lookup);
        mesh::rows(app, &lookup, cluster.version.as_ref().map(|version| version.value));
        rollout::rows(app);
        volumes::rows(app, &lookup);
        protection::rows(app);
    }
    let services = services::services(objects, &mut apps, &lookup);
    scaling::rows(&mut apps, &services, objects, &mut general.lost);
    let budgets = budgets::rows(&mut apps, objects, &mut general, &mut |at, text| {
        messages.push(Message::warning(code::DOUBTFUL, place(at), text))
    });
    let context = entries::Context { objects, lookup: &lookup, cloud: clouds::detect(&lookup, plan.strategy) };
    let mut needs_clients = entries::rows(&mut apps, &services, &context, &mut general);
    let facts = plan.facts.map(|facts| Matched::new(facts, &apps, &mut messages));
    needs_clients |= facts.as_ref().is_some_and(|facts| facts.client_rows(&mut apps, &mut messages));
    fields::report(objects, &mut apps, &services, &mut general);
    apps.iter_mut().for_each(probes::rows);
    role_evidence::rows(&mut apps, &services, &lookup);
    let context = termination::Context { lookup: &lookup, version: plan::from(&cluster, plan).value, place };
    messages.extend(termination::rows(&mut apps, &services, &context));
    facts.iter().for_each(|facts| facts.process_rows(&mut apps, &mut messages));
    let webhooks = webhooks::tables(objects, &apps, &services, &mut general.lost);
    let runs_on_masters = cluster.masters.as_ref().is_some_and(|masters| masters.schedulable.is_some());
    room::fill(&mut cluster.pools, &apps, runs_on_masters);
    machines::karpenter_settings(&mut cluster.pools, objects);
    let strategy = plan::strategy(&mut cluster, plan);
    let inventory = Inventory::of(&cluster, &apps, plan::from(&cluster, plan).value);
    let quotas = quotas::tables(objects, &apps, &mut general.gaps);
    affinity::rows(&mut apps, objects, &inventory);
    for app in &mut apps {
        placement::rows(app, &inventory);
        let has_quota = quotas.binary_search_by_key(&app.object.namespace, |(namespace, _)| namespace).is_ok();
        live::rows(app, &inventory, has_quota);
        replicas(app);
    }
    messages.extend(without_traffic(&apps));
    let workers = cluster.pools.iter().filter_map(|pool| Some(pool.count.as_ref()?.value)).sum::<u32>();
    let machines = workers + cluster.masters.as_ref().map_or(0, |masters| masters.count.value);
    let mut tables = vec![plan::head(&cluster), whole(&cluster, plan, &inventory, general)];
    tables.extend(cluster.pools.iter().map(|pool| pool_table(pool, &inventory, !cluster.actors.is_empty())));
    tables.extend(needs_clients.then(clients));
    let count = apps.len();
    let version = plan::from(&cluster, plan).value;
    inspect(&Resolved { objects, lookup: &lookup, apps: &apps, services: &services, budgets: &budgets, version });
    let workloads = workload::records(&apps, &services);
    let places = apps.iter().map(|app| (app.name.clone(), place(app.object.at))).collect();
    let names = apps.iter().map(|app| format!("{}/{}", app.object.namespace, app.object.name)).collect();
    tables.extend(apps.into_iter().map(|app| app.table));
    tables.extend(budgets.into_iter().chain(quotas.into_iter().map(|(_, table)| table)).chain(webhooks));
    tables.append(&mut cluster.actors);
    tables.push(strategy);
    Composed { tables, messages, apps: count, machines, workloads, places, names, version }
}

/// Returns a warning if there are workloads but no workload has simulated clients.
fn without_traffic(apps: &[App<'_>]) -> Option<Message> {
    let has_traffic = apps.iter().any(|app| app.table.rows.iter().any(|row| row.key.starts_with("traffic.")));
    let text = "no workload receives traffic from a load balancer, an Ingress or another workload, so the simulation \
        cannot detect dropped requests";
    let help = "include your Service and Ingress manifests, or add `traffic` to an `[app.NAME]` table in the scenario";
    (!apps.is_empty() && !has_traffic).then(|| Message::warning(code::DOUBTFUL, "", text).help(help))
}

/// Appends the workloads that stand for operators' custom resources, and gives each a unique name.
fn add<'a>(apps: &mut Vec<App<'a>>, more: Vec<App<'a>>) {
    let mut names = super::naming::Names::without(&apps.iter().map(|app| app.name.as_str()).collect::<Vec<_>>());
    for mut app in more {
        let kind = format!("{}-{}", app.object.word.to_lowercase(), app.object.name);
        app.name = names.give(&[&kind]);
        app.table = Table::new(format!("[app.{}]", app.name));
        app.table.object = Some(format!("{} {}/{}", app.object.word, app.object.namespace, app.object.name));
        apps.push(app);
    }
}

fn head(app: &mut App<'_>) {
    if app.shape != Shape::Deployment {
        let spot = app.object.at.get("kind").unwrap_or(app.object.at).spot();
        app.table.taken("kind", quoted(app.shape.word()), spot);
    }
    addon(app);
}

/// Sets `addon` on the DaemonSets that a node's networking depends on: kube-proxy and well-known CNI plugins.
fn addon(app: &mut App<'_>) {
    const PLUGINS: [&str; 11] = [
        "calico-node",
        "canal",
        "cilium",
        "aws-node",
        "kube-flannel",
        "kube-flannel-ds",
        "azure-cni",
        "weave-net",
        "antrea-agent",
        "kindnet",
        "ovnkube-node",
    ];
    let (name, is_daemon) = (app.object.name, app.shape == Shape::DaemonSet);
    let on_host = app.pod.is_set("hostNetwork");
    let spot = app.object.at.get("metadata.name").unwrap_or(app.object.at).spot();
    let everywhere =
        app.pod.list("tolerations").any(|at| at.text_at("operator") == Some("Exists") && at.key("key").is_none());
    if is_daemon && on_host && name == "kube-proxy" {
        app.table.taken("addon", "\"kube-proxy\"", spot);
    } else if is_daemon && on_host && everywhere && PLUGINS.contains(&name) {
        app.table.taken("addon", "\"cni\"", spot);
    }
}

/// Inserts `replicas` at the top of the workload's table. Call this function last, because an autoscaler can change the
/// count.
fn replicas(app: &mut App<'_>) {
    if app.shape == Shape::DaemonSet {
        return;
    }
    let (after, mut table) = (usize::from(app.table.has("kind")), Table::new(""));
    table.known("replicas", &app.replicas);
    app.table.rows.splice(after..after, table.rows);
}

fn whole(cluster: &Cluster, plan: &Plan<'_>, inventory: &Inventory, mut table: Table) -> Table {
    plan::versions(&mut table, cluster, plan);
    match &cluster.masters {
        Some(masters) => {
            table.known(
                "control_plane.replicas",
                &Known { value: masters.count.value.clamp(1, 9), origin: masters.count.origin.clone() },
            );
            if let Some(zones) = &masters.zones {
                table.known(
                    "control_plane.zones",
                    &Known { value: zones.value.clamp(1, 9), origin: zones.origin.clone() },
                );
            }
            if let Some(size) = &masters.schedulable {
                table.taken("control_plane.schedulable", true, size.spot);
                table.known("control_plane.cpu", &size.cpu);
                table.known("control_plane.memory", &size.memory);
            }
        }
        None => table.guessed(
            "control_plane.replicas",
            3,
            "managed control plane (no control-plane nodes found in the input)",
        ),
    }
    inventory.control_plane_rows(cluster, &mut table);
    table.guessed("allow_pending_pods", true, "a pod that fits on no node stays Pending, as in Kubernetes");
    table.rows.extend(cluster.settings.iter().cloned());
    table
}

fn pool_table(pool: &Pool, inventory: &Inventory, scales: bool) -> Table {
    let mut table = Table::new("[[node_pool]]");
    table.row(
        "name",
        quoted(&pool.name),
        pool.named.map_or_else(|| Origin::guess("no node pool found in the input"), Origin::Taken),
    );
    let rows = [
        ("count", &pool.count),
        ("zones", &pool.zones),
        ("cpu", &pool.cpu),
        ("memory", &pool.memory),
        ("max_pods", &pool.max_pods),
    ];
    for (key, known) in rows {
        if let Some(known) = known {
            table.known(key, known);
        }
    }
    if let Some((least, most, spot)) = pool.range.filter(|_| scales) {
        table.taken("min_size", least, spot);
        table.taken("max_size", most, spot);
    }
    inventory.pool_rows(pool, &mut table);
    if let Some(spot) = pool.unbalanced {
        table.taken("in_load_balancer", false, spot);
    }
    table.rows.extend(pool.rows.iter().cloned());
    table.lost.clone_from(&pool.lost);
    table.gaps.clone_from(&pool.gaps);
    table
}

/// Builds the node pool that hosts the simulated in-cluster clients. The upgrade does not touch this pool.
fn clients() -> Table {
    let mut table = Table::new("[[node_pool]]");
    for (key, value, reason) in [
        ("name", "\"clients\"", "an extra node pool hosts the simulated in-cluster clients"),
        ("count", "2", "two extra nodes host the simulated in-cluster clients"),
        ("upgrade", "false", "the nodes that host simulated clients are not upgraded"),
        ("runs_apps", "false", "the nodes that host simulated clients run no workloads"),
        ("in_load_balancer", "false", "the nodes that host simulated clients are not load balancer targets"),
    ] {
        table.guessed(key, value, reason);
    }
    table
}
