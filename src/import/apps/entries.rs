//! Where users come in, and what reaches which app. No file says how many requests there are; they are given to what
//! users can reach, and to what that calls.

use std::collections::{BTreeMap, BTreeSet};

use super::App;
use super::balancers;
use super::routers::{self, Router};
use super::services::Service;
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::Object;
use crate::import::sheet::{Lost, quoted};

/// Requests a second of a group whose rate no file tells.
const RPS: u32 = 10;
/// Why a group has that rate.
const RATE: &str = "manifests do not specify request rates";

/// Gives apps their Services, balancers, routers and users. True if some users need a pool of clients.
pub(in crate::import) fn rows(
    apps: &mut [App<'_>],
    services: &[Service<'_>],
    objects: &[Object<'_>],
    calls: &BTreeMap<(usize, usize), Spot>,
) -> bool {
    let controllers = routers::routers(apps);
    let mut reached: BTreeSet<usize> = BTreeSet::new();
    for service in services.iter().filter(|service| matches!(service.door(), "LoadBalancer" | "NodePort")) {
        for index in &service.apps {
            balancers::of_service(&mut apps[*index], service);
            let is_controller = controllers.iter().any(|router| router.app == *index);
            if !is_controller && service.is_for_users() && reached.insert(*index) {
                users(&mut apps[*index], "outside", None, share(service));
            }
        }
    }
    controllers.iter().for_each(|router| passes(&mut apps[router.app], *router));
    for (route, backend) in backends(objects, services) {
        let class = class(&route);
        let router = routers::of_class(&controllers, apps, class).filter(|router| !backend.apps.contains(&router.app));
        for index in &backend.apps {
            if !reached.insert(*index) {
                continue;
            }
            let via = router.map(|router| apps[router.app].name.clone());
            if via.is_none() {
                direct(&mut apps[*index], class);
            }
            users(&mut apps[*index], "outside", via.as_deref(), share(backend));
        }
    }
    for ((caller, called), spot) in calls {
        let from = apps[*caller].name.clone();
        let key = format!("traffic.{from}");
        let value = format!("{{ from = {}, rps = {RPS} }}", quoted(&format!("app:{from}")));
        if !apps[*called].table.has(&key) {
            apps[*called].table.taken(&key, value, *spot);
        }
    }
    if !reached.is_empty() {
        suggest(apps, services, &reached);
        return false;
    }
    let door = controllers.first().map(|router| apps[router.app].name.clone());
    let doors: BTreeSet<usize> = controllers.iter().map(|router| router.app).collect();
    unnamed(apps, services, door.as_deref(), (&doors, calls))
}

/// Where no file says how users come in, they reach what no other app calls: through the ingress controller, if there is
/// one, else from within the cluster.
fn unnamed(
    apps: &mut [App<'_>],
    services: &[Service<'_>],
    door: Option<&str>,
    (doors, calls): (&BTreeSet<usize>, &BTreeMap<(usize, usize), Spot>),
) -> bool {
    let called: BTreeSet<usize> = calls.keys().map(|(_, called)| *called).collect();
    let mut needs_clients = false;
    for service in services.iter().filter(|service| service.is_for_users() && service.object.namespace != "kube-system")
    {
        for index in service.apps.iter().filter(|index| !called.contains(index) && !doors.contains(index)) {
            let app = &mut apps[*index];
            if !app.table.has("traffic.users") && app.replicas.value > 0 {
                users(app, if door.is_some() { "outside" } else { "pool:clients" }, door, share(service));
                needs_clients |= door.is_none();
            }
        }
    }
    // A controller without anything behind it is what users reach.
    if !apps.iter().any(|app| app.table.has("traffic.users")) {
        doors.iter().for_each(|index| users(&mut apps[*index], "outside", None, RPS));
    }
    needs_clients
}

/// A ready line for apps with a Service of which no file tells who calls it.
fn suggest(apps: &mut [App<'_>], services: &[Service<'_>], reached: &BTreeSet<usize>) {
    let Some(caller) = reached.first().map(|index| apps[*index].name.clone()) else { return };
    for index in services.iter().filter(|service| service.is_for_users()).flat_map(|service| &service.apps) {
        let app = &mut apps[*index];
        let told = app.table.rows.iter().any(|row| row.key.starts_with("traffic.") || row.key == "router");
        if !told && app.name != caller && app.object.namespace != "kube-system" {
            let line = format!("traffic.{caller} = {{ from = {}, rps = {RPS} }}", quoted(&format!("app:{caller}")));
            app.table.hint = Some((
                "No clients of this workload were found. If the workload below calls it, uncomment this line:"
                    .to_owned(),
                line,
            ));
        }
    }
}

/// Each of several versions behind one Service gets its part of the requests.
fn share(service: &Service<'_>) -> u32 {
    (RPS / service.apps.len().max(1) as u32).max(1)
}

fn users(app: &mut App<'_>, from: &str, via: Option<&str>, rps: u32) {
    let via = via.map_or(String::new(), |via| format!("via = {}, ", quoted(via)));
    app.table.guessed("traffic.users", format!("{{ from = {}, {via}rps = {rps} }}", quoted(from)), RATE);
}

/// An app behind a balancer of the cloud, or behind a controller that is in no file.
fn direct(app: &mut App<'_>, class: Option<&str>) {
    if app.table.has("service") {
        return;
    }
    let cloud = class.is_some_and(routers::is_clouds);
    let reason = if cloud {
        "the Ingress for this workload uses a cloud load balancer"
    } else {
        "the ingress controller is not in the input, so a load balancer is simulated instead"
    };
    app.table.guessed("service", "\"LoadBalancer\"", reason);
    let preset = match class {
        Some("alb") => "\"alb-ip\"",
        Some("gce" | "gce-internal") => "\"google-http\"",
        Some(_) | None => return,
    };
    app.table.guessed("load_balancer.preset", preset, "based on the ingress class of this workload's Ingress");
}

fn passes(app: &mut App<'_>, router: Router) {
    if app.table.has("router") {
        return;
    }
    let reason = if router.is_own {
        "ingress controller detected from the workload's name or image"
    } else {
        "closest available preset for this ingress controller"
    };
    app.table.guessed("router", quoted(router.preset), reason);
    if !app.table.has("service") {
        app.table.guessed(
            "service",
            "\"LoadBalancer\"",
            "external clients reach the ingress controller through a load balancer",
        );
    }
}

fn class<'a>(route: &Object<'a>) -> Option<&'a str> {
    route.at.text_at("spec.ingressClassName").or_else(|| route.annotation("kubernetes.io/ingress.class"))
}

/// Each Service that a route from outside leads to.
fn backends<'s, 'a>(objects: &[Object<'a>], services: &'s [Service<'a>]) -> Vec<(Object<'a>, &'s Service<'a>)> {
    let mut found = Vec::new();
    for route in objects.iter().filter(|object| matches!(object.kind, Kind::Ingress | Kind::Route)) {
        let mut names: BTreeSet<&str> = BTreeSet::new();
        referred(route.at.key("spec"), &mut names);
        let fits = |service: &&Service<'a>| {
            let (name, namespace) = (service.object.name, service.object.namespace);
            let full = |word: &&str| {
                word.split_once('.').is_some_and(|(first, rest)| first == name && rest.starts_with(namespace))
            };
            (names.contains(name) && namespace == route.namespace) || names.iter().any(full)
        };
        found.extend(services.iter().filter(fits).map(|service| (*route, service)));
    }
    found
}

/// Services that a route leads to and no file has: nobody reaches the pods behind them here.
pub(in crate::import) fn missing(objects: &[Object<'_>], services: &[Service<'_>], lost: &mut Vec<Lost>) {
    for route in objects.iter().filter(|object| matches!(object.kind, Kind::Ingress | Kind::Route)) {
        let mut names: BTreeSet<&str> = BTreeSet::new();
        referred(route.at.key("spec"), &mut names);
        let known = |name: &&str| services.iter().any(|service| name.split('.').next() == Some(service.object.name));
        for name in names.iter().filter(|name| !known(name)) {
            let reason = format!("the backend Service `{name}` is not in the input or has no selector");
            lost.push(Lost { field: format!("{} {}", route.word, route.name), reason, spot: route.at.spot() });
        }
    }
}

/// Names of Services, wherever a route has them: `backend.service.name`, `backend.serviceName`, `backendRefs[].name`,
/// `destination.host`, `to.name`.
fn referred<'a>(at: Option<At<'a>>, names: &mut BTreeSet<&'a str>) {
    let Some(at) = at else { return };
    for (key, value) in at.entries() {
        let name = match key {
            "serviceName" => value.text(),
            "service" | "to" => value.text_at("name"),
            "destination" => value.text_at("host"),
            _ => None,
        };
        names.extend(name);
        if key == "backendRefs" {
            names.extend(value.items().filter_map(|reference| reference.text_at("name")));
        }
        referred(Some(value), names);
    }
    at.items().for_each(|item| referred(Some(item), names));
}
