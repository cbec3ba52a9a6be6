//! Objects to the tables of a scenario: the cluster, its pools, its apps and who upgrades it.

use super::apps::lookup::Lookup;
use super::apps::{
    App, Shape, affinity, budgets, clouds, entries, live, mesh, operated, placement, pod, probes, quotas, rollout,
    scaling, services, termination, unsaid, volumes, webhooks, workloads,
};
use super::inventory::Inventory;
use super::machines::{self, Cluster, Pool};
use super::message::{Message, code};
use super::node::At;
use super::objects::Object;
use super::plan::{self, Plan};
use super::room;
use super::sheet::{Known, Lost, Origin, Table, quoted};
use super::workload::{Workload, workload};

/// A scenario in tables, and what is to be said of the objects.
pub(super) struct Composed {
    pub(super) tables: Vec<Table>,
    pub(super) messages: Vec<Message>,
    pub(super) apps: usize,
    pub(super) machines: u32,
    pub(super) workloads: Vec<Workload>,
    pub(super) places: Vec<(String, String)>,
}

/// Puts a scenario together.
pub(super) fn compose(objects: &[Object<'_>], plan: &Plan<'_>, place: &dyn Fn(At<'_>) -> String) -> Composed {
    let mut cluster = machines::cluster(objects);
    let (mut apps, mut messages) = workloads::workloads(objects, place);
    let mut lost = std::mem::take(&mut cluster.lost);
    let operated = operated::operated(objects, &apps);
    add(&mut apps, operated);
    let lookup = Lookup::new(objects);
    for app in &mut apps {
        head(app);
        pod::rows(app, objects, &lookup);
        mesh::rows(app, objects, cluster.version.as_ref().map(|version| version.value));
        rollout::rows(app);
        volumes::rows(app, &lookup);
        unsaid::rows(app);
    }
    let services = services::services(objects, &mut apps, &lookup);
    scaling::rows(&mut apps, &services, objects, &mut lost);
    unsaid::services(&mut apps, &services);
    let budgets = budgets::rows(&mut apps, objects, &mut lost);
    let context = entries::Context { objects, lookup: &lookup, cloud: clouds::detect(&lookup, plan.strategy) };
    let needs_clients = entries::rows(&mut apps, &services, &context, &mut lost);
    apps.iter_mut().for_each(probes::rows);
    let context = termination::Context { lookup: &lookup, version: plan::from(&cluster, plan).value, place };
    messages.extend(termination::rows(&mut apps, &services, &context));
    let webhooks = webhooks::tables(objects, &apps, &services, &mut lost);
    let runs_on_masters = cluster.masters.as_ref().is_some_and(|masters| masters.schedulable.is_some());
    room::fill(&mut cluster.pools, &apps, runs_on_masters);
    let inventory = Inventory::of(&cluster, &apps);
    let quotas = quotas::tables(objects, &apps, &mut lost);
    affinity::rows(&mut apps, objects, &inventory);
    for app in &mut apps {
        placement::rows(app, &inventory);
        live::rows(app, &inventory, quotas.iter().any(|(namespace, _)| *namespace == app.object.namespace));
        replicas(app);
    }
    if !apps.is_empty() && !apps.iter().any(|app| app.table.rows.iter().any(|row| row.key.starts_with("traffic."))) {
        let text = "no workload receives traffic from a load balancer, an Ingress or another workload, so the \
             simulation cannot detect dropped requests";
        let help =
            "include your Service and Ingress manifests, or add `traffic` to an `[app.NAME]` table in the scenario";
        messages.push(Message::warning(code::DOUBTFUL, "", text).help(help));
    }
    let workers = cluster.pools.iter().filter_map(|pool| Some(pool.count.as_ref()?.value)).sum::<u32>();
    let machines = workers + cluster.masters.as_ref().map_or(0, |masters| masters.count.value);
    let mut tables = vec![plan::head(&cluster), whole(&cluster, plan, &inventory, lost)];
    tables.extend(cluster.pools.iter().map(|pool| pool_table(pool, &inventory, !cluster.actors.is_empty())));
    tables.extend(needs_clients.then(clients));
    let count = apps.len();
    let workloads = apps.iter().filter_map(workload).collect();
    let places = apps.iter().map(|app| (app.name.clone(), place(app.object.at))).collect();
    tables.extend(apps.into_iter().map(|app| app.table));
    tables.extend(budgets.into_iter().chain(quotas.into_iter().map(|(_, table)| table)).chain(webhooks));
    tables.append(&mut cluster.actors);
    tables.push(plan::strategy(&cluster, plan));
    Composed { tables, messages, apps: count, machines, workloads, places }
}

/// Puts apps of operators among the others, each with a name of its own.
fn add<'a>(apps: &mut Vec<App<'a>>, more: Vec<App<'a>>) {
    for mut app in more {
        let taken: Vec<&str> = apps.iter().map(|app| app.name.as_str()).collect();
        let kind = format!("{}-{}", app.object.word.to_lowercase(), app.object.name);
        app.name = super::naming::Names::without(&taken).give(&[&kind]);
        app.table = Table::new(format!("[app.{}]", app.name));
        app.table.about = Some(format!(
            "Pods that an operator creates for {} {}/{}",
            app.object.word, app.object.namespace, app.object.name
        ));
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

/// Pods that a node's own network hangs on, by the names that their projects give them.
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

/// The number is set last, because an autoscaler may have a say, and stands first.
fn replicas(app: &mut App<'_>) {
    if app.shape == Shape::DaemonSet {
        return;
    }
    let (after, mut table) = (usize::from(app.table.has("kind")), Table::new(""));
    table.known("replicas", &app.replicas);
    app.table.rows.splice(after..after, table.rows);
}

fn whole(cluster: &Cluster, plan: &Plan<'_>, inventory: &Inventory, lost: Vec<Lost>) -> Table {
    let mut table = Table::new("[cluster]");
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
            if let Some((spot, cpu, memory)) = masters.schedulable {
                table.taken("control_plane.schedulable", true, spot);
                table.taken("control_plane.cpu", cpu.max(1), spot);
                table.taken("control_plane.memory", memory.max(1), spot);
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
    table.lost = lost;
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
    table.lost.clone_from(&pool.lost);
    table
}

/// Machines for clients inside the cluster, which the plan leaves alone.
fn clients() -> Table {
    let mut table = Table::new("[[node_pool]]");
    let reason = "extra node pool for simulated in-cluster clients";
    for (key, value) in [
        ("name", "\"clients\""),
        ("count", "2"),
        ("upgrade", "false"),
        ("runs_apps", "false"),
        ("in_load_balancer", "false"),
    ] {
        table.guessed(key, value, reason);
    }
    table
}
