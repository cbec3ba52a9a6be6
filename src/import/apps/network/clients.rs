//! Gives each workload its simulated clients and the path that their requests take. Manifests do not specify request
//! rates, so the import has to guess every group of clients.

use super::announcements::L2Announcers;
use super::aws_controller::{self, AwsController};
use super::balancers::{self, LoadBalancer};
use super::calls::{CalleeAddressing, Caller};
use super::client_exemptions::no_clients_reason;
use super::clouds::Cloud;
use super::routers::{ProxyWorkload, ProxyWorkloads};
use super::routes::{ExternalRoute, RouteFrontend, RouteResolver};
use super::services::{PortPurpose, Service};
use super::shared::Backends;
use super::{
    addons, calls, client_exemptions, hazards, nginx_retries, pod_addresses, static_upstreams, unexposed_ports,
};
use crate::base::{Collect, VecMap};
use crate::import::apps::scheduling::live;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{LineValue, ScenarioTable, ValueWithOrigin, toml_table};
use crate::import::profiles::ProductProfiles;
use crate::scenario::guesses::row::Guess;

/// The assumed requests per second of a group of simulated clients. The rate affects how many requests fail, but not
/// how long an outage lasts.
pub(crate) const ASSUMED_CLIENT_RPS: u32 = 10;

/// How long DNS may still answer with the address of a pod that is no longer Ready. Source: `ttl 30` and `cache 30` in
/// kubeadm's Corefile, `cmd/kubeadm/app/phases/addons/dns/manifests.go`.
const DNS_TTL: &str = "30s";

pub(crate) struct ClientImportContext<'c, 'a> {
    pub(crate) objects: &'c [Object<'a>],
    pub(crate) object_index: &'c ObjectIndex<'a>,
    pub(crate) profiles: &'c ProductProfiles,
    pub(crate) cloud: Option<ValueWithOrigin<Cloud>>,
    /// The index of the file that has the objects which a runbook has created.
    pub(crate) runbook_file: Option<u32>,
}

struct LoadBalancerResolver<'c, 'a> {
    context: &'c ClientImportContext<'c, 'a>,
    announcers: L2Announcers<'c, 'a>,
    aws: AwsController<'c, 'a>,
}

impl LoadBalancerResolver<'_, '_> {
    fn load_balancer_for(&self, service: &Service<'_>) -> LoadBalancer {
        let l2_settings = self.announcers.l2_settings_for_service(&service.object);
        match l2_settings.filter(|_| service.service_type() == "LoadBalancer") {
            Some(keys) => LoadBalancer::for_l2_announced_service(service, keys),
            None => LoadBalancer::for_service(service, self.context.cloud.as_ref(), &self.aws),
        }
    }
}

/// The ways in which requests reach one workload. Rates are in requests per second.
#[derive(Clone, Debug, Default)]
struct TrafficSources {
    balancers: Vec<LoadBalancer>,
    /// The requests per second of external clients that come through one of the workload's load balancers.
    external_rps: Option<u32>,
    /// Maps each ingress proxy's name to the requests per second that external clients send through that proxy.
    rps_by_proxy: VecMap<String, u32>,
    callers: Vec<(String, CalleeAddressing)>,
    /// How the workloads that load its address from a shared ConfigMap reach it.
    unknown_callers: Option<CalleeAddressing>,
    /// The requests per second of the simulated in-cluster clients that represent unknown callers.
    internal_rps: Option<u32>,
    /// How those clients reach the pods: through a Service's address if any of the workload's Services has one.
    internal_addressing: Option<CalleeAddressing>,
    /// Whether the simulated in-cluster clients send DNS queries over UDP.
    are_dns_queries: bool,
    /// Set if the workload is an ingress controller or gateway, so that other workloads' requests pass through it.
    proxy_workload: Option<ProxyWorkload>,
    /// The workloads that all of its clients can reach.
    backends: Backends,
}

impl TrafficSources {
    fn has_external_clients(&self) -> bool {
        self.external_rps.is_some() || !self.rps_by_proxy.is_empty()
    }

    fn is_called(&self) -> bool {
        !self.callers.is_empty() || self.unknown_callers.is_some()
    }

    fn has_clients(&self) -> bool {
        self.has_external_clients() || self.is_called() || self.internal_rps.is_some() || self.proxy_workload.is_some()
    }

    /// `source` is the Service or route that creates the load balancer.
    fn add_load_balancer(&mut self, balancer: LoadBalancer, source: &Object<'_>, service: &Service<'_>) {
        self.balancers.push(balancer.created_by(source));
        self.external_rps = self.external_rps.max(Some(rps_per_workload(service)));
        self.backends.narrow(service, &service.apps);
    }
}

/// Sets each workload's load balancer, ingress proxy (`router`) and clients. Returns whether the scenario needs the
/// `clients` node pool, which hosts simulated in-cluster clients.
pub(crate) fn import_traffic<'a>(
    apps: &mut [App<'a>],
    services: &[Service<'a>],
    context: &ClientImportContext<'_, 'a>,
    cluster: &mut ScenarioTable,
) -> bool {
    let mut entries = vec![TrafficSources::default(); apps.len()];
    let (lookup, profiles, cloud) = (context.object_index, context.profiles, context.cloud.as_ref().map(|it| it.value));
    let (announcers, aws) = (L2Announcers::new(apps, lookup, profiles), AwsController::new(apps, lookup));
    let chooser = LoadBalancerResolver { context, announcers, aws };
    let resolver =
        RouteResolver { object_index: lookup, proxies: ProxyWorkloads::new(apps, profiles), profiles, cloud };
    let routes = resolver.resolve_routes(context.objects, services, cluster);
    for route in &routes {
        add_clients_for_route(route, apps, &chooser, &mut entries);
    }
    cluster.unsimulated_inputs.extend(routing_gaps(&routes, apps, context));
    add_standalone_negs(apps, services, &routes, &mut entries);
    for ((caller, called), path) in calls::find_caller_callee_pairs(apps, services, lookup) {
        match caller {
            Caller::Workload(caller) => entries[called].callers.push((apps[caller].name.clone(), path)),
            Caller::Unknown => entries[called].unknown_callers = Some(path),
        }
    }
    add_dns_clients(apps, services, profiles, &mut entries);
    let pairs = || services.iter().flat_map(|service| service.apps.iter().map(move |index| (service, *index)));
    let exemption = |index: usize, service| no_clients_reason(&apps[index], service);
    let served = pairs().filter(|&(service, index)| exemption(index, service).is_none()).collect_vec();
    // Process the most exposed Services first. Add simulated clients to a NodePort Service only if its workload has no
    // external clients yet, and to a ClusterIP Service only if its workload has no clients at all.
    for service_type in ["LoadBalancer", "NodePort", "ClusterIP"] {
        for &(service, index) in served.iter().filter(|(service, _)| service.service_type() == service_type) {
            let own = &mut entries[index];
            let addressing = calls::default_addressing(service, &apps[index]);
            own.internal_addressing = Some(own.internal_addressing.map_or(addressing, |other| other.min(addressing)));
            match service_type {
                "ClusterIP" if !own.has_clients() => own.internal_rps = Some(rps_per_workload(service)),
                "LoadBalancer" => own.add_load_balancer(chooser.load_balancer_for(service), &service.object, service),
                "NodePort" if !own.has_external_clients() || balancers::asks_for_controller(&service.object) => {
                    own.add_load_balancer(chooser.load_balancer_for(service), &service.object, service)
                }
                _ => {}
            }
        }
    }
    for (service, index) in pairs().filter(|(_, index)| !entries[*index].has_clients()) {
        if let Some(exemption) = no_clients_reason(&apps[index], service) {
            let reason = format!("No clients are simulated: {}. To add a caller:", exemption.explanation());
            apps[index].table.hint =
                Some((reason, format!("traffic.users = {{ from = \"app:NAME\", rps = {ASSUMED_CLIENT_RPS} }}")));
        }
    }
    for (service, index) in pairs().filter(|(service, _)| service.purpose != PortPurpose::Monitoring) {
        let own = &mut entries[index];
        if own.internal_rps.is_some() || own.is_called() || !own.has_external_clients() {
            own.backends.narrow(service, &service.apps);
        }
    }
    add_unexposed_clients(apps, context, &mut entries);
    cluster.unsimulated_inputs.extend(services.iter().filter_map(|it| client_exemptions::idle_endpoints_gap(it, apps)));
    cluster.unsimulated_inputs.extend(static_upstreams::gaps(context.objects, services));
    cluster.unsimulated_inputs.extend(pod_addresses::gaps(context.objects, apps, lookup));
    apps.iter_mut().for_each(|app| aws_controller::report_unserved_pods(app, lookup));
    let needs_pool = entries.iter().any(|own| own.internal_rps.is_some() || own.unknown_callers.is_some());
    apps.iter_mut().zip(entries).for_each(|(app, own)| write_client_traffic(app, own, &chooser));
    needs_pool
}

/// The gaps for annotations with which a proxy routes or retries differently from the simulation.
fn routing_gaps(
    routes: &[ExternalRoute<'_, '_>],
    apps: &[App<'_>],
    context: &ClientImportContext<'_, '_>,
) -> Vec<UnsimulatedInput> {
    let mut gaps = Vec::new();
    for route in routes {
        gaps.extend(hazards::route_gaps(route, apps, context.object_index, context.profiles));
        if let RouteFrontend::Proxy(proxy) = route.frontend
            && proxy.is_nginx
        {
            gaps.extend(nginx_retries::ingress_gap(&route.object, &apps[proxy.app_index]));
        }
    }
    gaps.dedup();
    gaps
}

/// Adds the load balancers of standalone NEGs. The backend of a route that a GKE Gateway may serve gets none, because
/// its NEG is taken to be the Gateway's.
fn add_standalone_negs(
    apps: &[App<'_>],
    services: &[Service<'_>],
    routes: &[ExternalRoute<'_, '_>],
    entries: &mut [TrafficSources],
) {
    let may_be_gke_gateway = |route: &&ExternalRoute<'_, '_>| {
        route.object.kind_name == "HTTPRoute"
            && matches!(route.frontend, RouteFrontend::GoogleHttp | RouteFrontend::Unknown)
    };
    let behind_gateway = routes.iter().filter(may_be_gke_gateway).map(|it| it.backend.object.identity()).collect_set();
    for service in services.iter().filter(|service| !behind_gateway.contains(&service.object.identity())) {
        let Some(balancer) = LoadBalancer::for_standalone_neg(&service.object) else { continue };
        for &index in service.apps.iter().filter(|index| live::has_ready_pod(&apps[**index])) {
            entries[index].add_load_balancer(balancer.clone(), &service.object, service);
        }
    }
}

/// Adds simulated clients to each server that has neither clients nor a Service. A runbook creates all the
/// Services of its own workloads, so those get none.
fn add_unexposed_clients(apps: &mut [App<'_>], context: &ClientImportContext<'_, '_>, entries: &mut [TrafficSources]) {
    for (app, sources) in apps.iter_mut().zip(entries).filter(|(_, sources)| !sources.has_clients()) {
        if Some(app.object.yaml.file_index) == context.runbook_file {
            continue;
        }
        app.unexposed_port = unexposed_ports::serving_port(app);
        if let Some(port) = app.unexposed_port {
            if let Some(port) = port.as_u32().map(LineValue::from).or(port.text().map(LineValue::from)) {
                app.table.imply(Guess::ServingPort, "port", port);
            }
            sources.internal_rps = Some(ASSUMED_CLIENT_RPS);
        }
    }
}

/// Adds simulated clients for cluster DNS. A DNS DaemonSet gets none, because it serves its own node first.
fn add_dns_clients(
    apps: &[App<'_>],
    services: &[Service<'_>],
    profiles: &ProductProfiles,
    entries: &mut [TrafficSources],
) {
    let gets_clients =
        |index: &&usize| apps[**index].workload_kind != WorkloadKind::DaemonSet && live::has_ready_pod(&apps[**index]);
    for service in services.iter().filter(|service| addons::is_cluster_dns(service)) {
        for &index in service.apps.iter().filter(gets_clients) {
            entries[index].internal_rps = Some(rps_per_workload(service));
            entries[index].are_dns_queries = !addons::has_node_local_dns(apps, profiles);
        }
    }
}

pub(crate) fn has_grpc_clients(app: &App<'_>) -> bool {
    let is_grpc = |cache: &LineValue| cache.get("refresh").is_none();
    let mut lines = app.table.lines.iter();
    lines.any(|row| row.key.ends_with(".address_cache") || row.value.get("address_cache").is_some_and(is_grpc))
}

/// The keys of clients that use the pod addresses of a headless Service for as long as DNS allows.
fn dns_cache_keys() -> Vec<(&'static str, LineValue)> {
    vec![("address_cache", toml_table([("refresh", "periodic".into()), ("interval", DNS_TTL.into())]))]
}

/// Adds simulated clients to the backend of an Ingress or route. Even a workload that would otherwise get no clients
/// gets them, because the route shows that it receives requests.
fn add_clients_for_route(
    route: &ExternalRoute<'_, '_>,
    apps: &[App<'_>],
    chooser: &LoadBalancerResolver<'_, '_>,
    traffic_sources: &mut [TrafficSources],
) {
    let ExternalRoute { object, frontend, backend } = route;
    let endpoints = route.endpoint_workloads(apps);
    for &index in endpoints.iter().filter(|index| live::has_ready_pod(&apps[**index])) {
        traffic_sources[index].backends.narrow(backend, &endpoints);
        let balancer = match *frontend {
            RouteFrontend::Proxy(router) if router.app_index != index => {
                traffic_sources[router.app_index].proxy_workload = Some(router);
                let proxy_name = apps[router.app_index].name.clone();
                traffic_sources[index].rps_by_proxy.insert(proxy_name, rps_per_workload(backend));
                continue;
            }
            RouteFrontend::Alb { auto_mode } => LoadBalancer::alb_for_ingress(object, backend, auto_mode, &chooser.aws),
            RouteFrontend::GoogleHttp => LoadBalancer::gke_for_route(object, backend, chooser.context.object_index),
            RouteFrontend::GoogleByDefault => LoadBalancer::gke_by_default(object),
            RouteFrontend::AbsentProxy => {
                let Object { kind_name, name, .. } = object;
                let note = format!("the controller of {kind_name} {name} is not in the input");
                LoadBalancer::absent_proxy(&note, object.yaml.location())
            }
            RouteFrontend::AzureHttp => LoadBalancer::azure_for_ingress(object),
            RouteFrontend::Nlb => LoadBalancer::gateway_nlb(object, backend, &chooser.aws),
            RouteFrontend::TargetGroup => LoadBalancer::for_target_group_binding(object, backend),
            RouteFrontend::PerNodeProxy(object) => {
                let service = Service {
                    object,
                    apps: Vec::new(),
                    purpose: PortPurpose::Clients,
                    client_ports: Vec::new(),
                    lacks_tcp: false,
                };
                chooser.load_balancer_for(&service).with_proxy_on_every_node()
            }
            RouteFrontend::Proxy(_) | RouteFrontend::Unknown => {
                let Object { kind_name, name, .. } = object;
                let reason = format!("the input does not show which load balancer or proxy serves {kind_name} {name}");
                LoadBalancer::assumed_of_unknown_type(&reason, object.yaml.location())
            }
        };
        traffic_sources[index].add_load_balancer(balancer, object, backend);
    }
}

/// Returns the request rate of each workload behind a Service, which splits its requests evenly.
fn rps_per_workload(service: &Service<'_>) -> u32 {
    (ASSUMED_CLIENT_RPS / service.apps.len().max(1) as u32).max(1)
}

fn write_client_traffic<'a>(
    app: &mut App<'a>,
    mut traffic_sources: TrafficSources,
    chooser: &LoadBalancerResolver<'_, 'a>,
) {
    let context = chooser.context;
    if let Some(router) = traffic_sources.proxy_workload {
        router.write_ingress_proxy_preset(app, context.object_index, context.profiles);
        let gaps = hazards::proxy_gaps(app, context.object_index, context.profiles);
        app.table.unsimulated_inputs.extend(gaps);
        let reason = "external clients reach the ingress controller through a load balancer";
        traffic_sources.balancers.push(LoadBalancer::assumed_of_unknown_type(reason, app.object.yaml.location()));
        traffic_sources.external_rps = None;
    }
    balancers::write_load_balancer(app, &traffic_sources.balancers, &chooser.aws);
    app.backends = traffic_sources.backends;
    app.has_callers = !traffic_sources.callers.is_empty();
    let mut names = UniqueNameAllocator::default();
    let mut group = |name: &str, from: &str, keys: Vec<(&str, LineValue)>, rps: u32, reason: &str| {
        let key = format!("traffic.{}", names.allocate_first_unused(&[name]));
        let keys = [("from", from.into())].into_iter().chain(keys).chain([("rps", rps.into())]);
        app.table.add_assumed(Guess::RequestRate, &key, toml_table(keys), reason);
    };
    let unknown_rate = "manifests do not specify request rates";
    if let Some(rps) = traffic_sources.external_rps {
        group("users", "outside", vec![], rps, unknown_rate);
    }
    for (router, rps) in &traffic_sources.rps_by_proxy {
        group("users", "outside", vec![("via", router.into())], *rps, unknown_rate);
    }
    if let Some(rps) = traffic_sources.internal_rps {
        let dns = vec![("dns_queries", toml_table([]))];
        let (keys, reason) = match traffic_sources.are_dns_queries {
            true => (dns, "pods send DNS queries from random source ports, and send lost ones again"),
            false if app.unexposed_port.is_some() => (vec![], "it declares a port, although no Service selects it"),
            false if traffic_sources.internal_addressing == Some(CalleeAddressing::ResolvedAddresses) => {
                (dns_cache_keys(), "unknown clients of this headless Service get pod addresses from cached DNS answers")
            }
            false => (vec![], "the input does not show which clients call this Service, or how often"),
        };
        group("users", "pool:clients", keys, rps, reason);
    }
    let known = traffic_sources.callers.iter().map(|(name, path)| (Some(name), *path));
    for (caller, path) in known.chain(traffic_sources.unknown_callers.map(|path| (None, path))) {
        let (keys, how) = match path {
            CalleeAddressing::Service => (vec![], "with this Service's address"),
            CalleeAddressing::ResolvedAddresses => {
                (dns_cache_keys(), "with this headless Service's name, whose DNS answers are cached")
            }
            CalleeAddressing::CachedAddresses => {
                let keys = vec![("connections", "kept-alive".into()), ("address_cache", toml_table([]))];
                (keys, "as a gRPC client of this headless Service")
            }
        };
        let (name, from, who) = match caller {
            Some(caller) => (caller.as_str(), format!("app:{caller}"), caller.as_str()),
            None => ("users", "pool:clients".to_owned(), "whoever loads a shared ConfigMap"),
        };
        group(name, &from, keys, ASSUMED_CLIENT_RPS, &format!("{who} is configured {how}; {unknown_rate}"));
    }
}
