//! Resolves Ingresses and routes to their backend Services and to the load balancer or proxy that serves them.

use super::alb_actions::{self, ACTION_PORT};
use super::aws_controller::is_made_by_controller;
use super::classes::{class_names, ingress_class, ingress_class_name};
use super::clouds::Cloud;
use super::frontends;
use super::gateways::Gateway;
use super::podless_services::{PodlessBackend, PodlessServiceReporter};
use super::routers::{ProxyWorkload, ProxyWorkloads};
use super::services::{Service, is_endpoint};
use crate::base::{Collect, VecMap, VecSet};
use crate::import::apps::App;
use crate::import::objects::Object;
use crate::import::objects::kinds::{INGRESS_ROUTE, Kind, TARGET_GROUP_BINDING};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind};
use crate::import::output::tables::ScenarioTable;
use crate::import::profiles::ProductProfiles;
use crate::import::profiles::network::GatewayDataPlaneKind;
use crate::import::syntax::tree::YamlRef;

/// The keys of an IngressRoute's backend that leave it equal to that of an Ingress. Source: Traefik's CRD reference.
const PLAIN_TRAEFIK_KEYS: [&str; 8] =
    ["name", "namespace", "kind", "port", "scheme", "weight", "passHostHeader", "serversTransport"];

#[derive(Clone, Copy, Debug)]
pub(crate) enum RouteFrontend<'a> {
    /// An AWS Application Load Balancer. The defaults of EKS Auto Mode and the AWS Load Balancer Controller differ.
    Alb {
        auto_mode: bool,
    },
    GoogleHttp,
    /// GKE's load balancer, unless a default IngressClass outside the input takes the Ingress.
    GoogleByDefault,
    /// An Azure Application Gateway, which sends requests directly to pods.
    AzureHttp,
    Nlb,
    /// An AWS load balancer that exists outside Kubernetes, and whose target group the route binds.
    TargetGroup,
    /// A proxy on every node, which receives connections through this Service.
    PerNodeProxy(Object<'a>),
    /// An ingress controller or gateway proxy that is one of the imported workloads.
    Proxy(ProxyWorkload),
    /// A known proxy that runs in the cluster, but is not in the input.
    AbsentProxy,
    /// A load balancer or ingress controller that is not in the input or has no built-in model.
    Unknown,
}

/// A path from outside the cluster to a Service, defined by the Ingress or route `object`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExternalRoute<'s, 'a> {
    pub(crate) object: Object<'a>,
    pub(crate) frontend: RouteFrontend<'a>,
    pub(crate) backend: &'s Service<'a>,
}

impl ExternalRoute<'_, '_> {
    /// The indices of the backend's workloads that are endpoints for a Service port which the route uses. All of them
    /// if the input does not show that.
    pub(crate) fn endpoint_workloads(&self, apps: &[App<'_>]) -> Vec<usize> {
        let (service, all) = (self.backend.object, &self.backend.apps);
        if all.len() == 1 {
            return all.clone();
        }
        let mut references = backends(&self.object, self.object.namespace);
        references.retain(|(other, _)| *other == (service.namespace, service.name));
        let is_used = |port: &YamlRef<'_>| {
            let names = [port.text_at("port"), port.text_at("name")];
            references.iter().any(|(_, used)| used.is_none() || names.contains(used))
        };
        let ports = service.yaml.items_at("spec.ports").filter(is_used).collect_vec();
        let serves = |index: &usize| ports.iter().any(|port| is_endpoint(&apps[*index], *port));
        let endpoints = all.iter().copied().filter(serves).collect_vec();
        if endpoints.is_empty() { all.clone() } else { endpoints }
    }
}

pub(crate) struct RouteResolver<'r, 'a> {
    pub(crate) object_index: &'r ObjectIndex<'a>,
    pub(crate) proxies: ProxyWorkloads<'r, 'a>,
    pub(crate) profiles: &'r ProductProfiles,
    pub(crate) cloud: Option<Cloud>,
}

impl<'a> RouteResolver<'_, 'a> {
    /// Returns all paths from outside the cluster to Services. Services and Gateways without pods are reported in
    /// `cluster`.
    pub(crate) fn resolve_routes<'s>(
        &self,
        objects: &[Object<'a>],
        services: &'s [Service<'a>],
        cluster: &mut ScenarioTable,
    ) -> Vec<ExternalRoute<'s, 'a>> {
        let by_name = services.iter().map(|it| ((it.object.namespace, it.object.name), it)).collect_map();
        let (mut routes, mut podless, mut gateways) = (Vec::new(), PodlessServiceReporter::new(objects), VecMap::new());
        for object in objects.iter().filter(|object| matches!(object.kind, Kind::Ingress | Kind::Route)) {
            let frontends = self.frontends_serving_route(object);
            cluster.unsimulated_inputs.extend(traefik_backend_gap(object));
            cluster.unsimulated_inputs.extend(alb_actions::gap(object));
            let absent = self.istio_gateways(object).filter(|(_, proxy)| proxy.is_none());
            cluster
                .left_out
                .extend(absent.map(|(name, _)| format!("the pods of Istio Gateway {name} are not in the input")));
            gateways.extend(self.gateways_without_proxies(object).into_iter().map(|it| ((it.namespace, it.name), it)));
            for ((namespace, name), port) in backends(object, object.namespace).into_iter().collect_map() {
                if let Some(backend) = by_name.get(&(namespace, name)).filter(|it| !it.apps.is_empty()) {
                    let refined = frontends.iter().map(|frontend| self.refine(*frontend, object, &backend.object));
                    routes.extend(refined.map(|frontend| ExternalRoute { object: *object, frontend, backend }));
                } else if port != Some(ACTION_PORT) {
                    let service = self.object_index.get("Service", namespace, name);
                    let backend =
                        PodlessBackend { namespace, name, object: service, is_exposed: !frontends.is_empty() };
                    podless.report_podless_backend(object, backend, cluster);
                }
            }
        }
        podless.report_podless_services(services, cluster);
        gateways.extend(self.undeployed_gateways().into_iter().map(|it| ((it.namespace, it.name), it)));
        cluster.unsimulated_inputs.extend(gateways.values().map(missing_proxy_gap));
        routes
    }

    /// Returns the load balancers and proxies that serve a route. Empty if it applies only inside a service mesh.
    fn frontends_serving_route(&self, route: &Object<'a>) -> Vec<RouteFrontend<'a>> {
        if route.kind == Kind::Ingress {
            vec![self.ingress_frontend(route)]
        } else if route.kind_name == INGRESS_ROUTE {
            vec![self.proxy_frontend(&["traefik"])]
        } else if route.kind_name == TARGET_GROUP_BINDING {
            // A binding that the controller made only repeats an Ingress, a route or a Service.
            Vec::from_iter((!is_made_by_controller(route)).then_some(RouteFrontend::TargetGroup))
        } else if route.kind_name == "VirtualService" {
            let proxies = self.istio_gateways(route).map(|(_, proxy)| proxy);
            proxies.map(|proxy| proxy.map_or(RouteFrontend::Unknown, RouteFrontend::Proxy)).collect_vec()
        } else {
            let parents =
                route.yaml.items_at("spec.parentRefs").filter(|parent| parent.text_at("kind") != Some("Service"));
            parents.map(|parent| self.gateway_frontend(parent, route.namespace)).collect_vec()
        }
    }

    /// The Gateways of a VirtualService, each as `NAMESPACE/NAME` with its proxy.
    fn istio_gateways(&self, route: &Object<'a>) -> impl Iterator<Item = (String, Option<ProxyWorkload>)> {
        let references = route.yaml.items_at("spec.gateways").filter(|_| route.kind_name == "VirtualService");
        references.filter_map(YamlRef::text).filter(|name| *name != "mesh").map(|reference| {
            let (namespace, name) = reference.split_once('/').unwrap_or((route.namespace, reference));
            let gateway = self.object_index.get("Gateway", namespace, name);
            (format!("{namespace}/{name}"), self.proxies.find_istio_gateway_proxy(gateway))
        })
    }

    fn ingress_frontend(&self, ingress: &Object<'a>) -> RouteFrontend<'a> {
        let class = ingress_class(ingress, self.object_index);
        let name = ingress_class_name(ingress).or(class.map(|class| class.name));
        let controller = class.and_then(|class| class.yaml.text_at("spec.controller"));
        let auto_mode = self.cloud == Some(Cloud::AwsAutoMode);
        let annotated = frontends::of_annotations(ingress, name.is_some(), auto_mode);
        if let Some(frontend) = annotated.filter(|_| self.has_unknown_class(ingress)) {
            return frontend;
        }
        match (controller, name) {
            (Some("eks.amazonaws.com/alb"), _) => RouteFrontend::Alb { auto_mode: true },
            (Some("ingress.k8s.aws/alb"), _) => RouteFrontend::Alb { auto_mode: false },
            (None, Some(name)) if name.split('-').next() == Some("alb") && self.has_unknown_class(ingress) => {
                RouteFrontend::Alb { auto_mode }
            }
            // These ingress classes select GKE's load balancer. Source: kubernetes/ingress-gce `pkg/utils/utils.go`,
            // `IsGCEIngress`.
            (None, Some("gce" | "gce-internal" | "gce-regional-external")) => RouteFrontend::GoogleHttp,
            (None, None) if self.cloud == Some(Cloud::Google) => self.classless_on_gke(ingress),
            (Some("azure/application-gateway"), _)
            | (_, Some("azure-application-gateway" | "azure/application-gateway")) => RouteFrontend::AzureHttp,
            _ => self.proxy_frontend(&class_names(ingress, self.object_index)),
        }
    }

    /// `names` are those of an ingress class and its controller.
    fn proxy_frontend(&self, names: &[&str]) -> RouteFrontend<'a> {
        match self.proxies.find_ingress_controller(names) {
            Some(proxy) => RouteFrontend::Proxy(proxy),
            None if self.profiles.proxy_named_in(names).is_some() => RouteFrontend::AbsentProxy,
            None => RouteFrontend::Unknown,
        }
    }

    /// Admission gives an Ingress the default class, so a live one without a class is GKE's. Source: kubernetes
    /// `plugin/pkg/admission/network/defaultingressclass`.
    fn classless_on_gke(&self, ingress: &Object<'a>) -> RouteFrontend<'a> {
        let annotations = ingress.yaml.entries_at("metadata.annotations");
        let domains = annotations.filter_map(|(key, _)| Some(key.split_once('/')?.0)).collect_vec();
        if self.profiles.proxy_named_in(&domains).is_some() {
            self.proxy_frontend(&domains)
        } else if ingress.is_exported_from_cluster() {
            RouteFrontend::GoogleHttp
        } else {
            RouteFrontend::GoogleByDefault
        }
    }

    /// Replaces an unknown frontend with what the annotations and policies of the backend Service show.
    fn refine(&self, frontend: RouteFrontend<'a>, route: &Object<'a>, service: &Object<'a>) -> RouteFrontend<'a> {
        if !matches!(frontend, RouteFrontend::Unknown | RouteFrontend::GoogleByDefault) {
            return frontend;
        }
        let shown = if route.kind_name == "Ingress" {
            let names = class_names(route, self.object_index);
            let auto_mode = self.cloud == Some(Cloud::AwsAutoMode);
            frontends::of_annotations(service, !names.is_empty(), auto_mode).filter(|_| self.has_unknown_class(route))
        } else {
            let is_gateway_api = route.yaml.get("spec.parentRefs").is_some();
            frontends::of_policies(route, service, self.object_index).filter(|_| is_gateway_api)
        };
        shown.unwrap_or(frontend)
    }

    /// Whether the class identifies no controller. Only then do annotations count, since they may be left over.
    fn has_unknown_class(&self, ingress: &Object<'a>) -> bool {
        let names = class_names(ingress, self.object_index);
        ingress_class(ingress, self.object_index).is_none()
            && self.profiles.proxy_named_in(&names).is_none()
            && self.proxies.find_named_controller(&names).is_none()
    }

    fn gateway_frontend(&self, parent_ref: YamlRef<'a>, namespace: &str) -> RouteFrontend<'a> {
        let Some(gateway) = Gateway::from_route_parent_ref(parent_ref, namespace, self.object_index, self.profiles)
        else {
            let namespace = parent_ref.text_at("namespace").unwrap_or(namespace);
            let name = parent_ref.text_at("name");
            let router = name.and_then(|name| self.proxies.find_dedicated_proxy(namespace, name));
            return router.map_or(RouteFrontend::Unknown, RouteFrontend::Proxy);
        };
        self.frontend_of(&gateway)
    }

    fn frontend_of(&self, gateway: &Gateway<'_, 'a>) -> RouteFrontend<'a> {
        match gateway.data_plane() {
            Some(GatewayDataPlaneKind::GoogleHttpLoadBalancer) => RouteFrontend::GoogleHttp,
            Some(GatewayDataPlaneKind::Alb) => RouteFrontend::Alb { auto_mode: false },
            Some(GatewayDataPlaneKind::Nlb) => RouteFrontend::Nlb,
            Some(GatewayDataPlaneKind::External) => RouteFrontend::Unknown,
            Some(GatewayDataPlaneKind::AnyNode) => {
                gateway.node_port_service(self.object_index).map_or(RouteFrontend::Unknown, RouteFrontend::PerNodeProxy)
            }
            Some(GatewayDataPlaneKind::Deployment) | None => {
                self.proxies.find_gateway_proxy(gateway).map_or(RouteFrontend::Unknown, RouteFrontend::Proxy)
            }
        }
    }

    /// The Gateways in manifests whose proxies are unknown. Other repositories may have their routes.
    fn undeployed_gateways(&self) -> Vec<Object<'a>> {
        let mut gateways = Gateway::all(self.object_index, self.profiles);
        gateways.retain(|it| !it.object.is_exported_from_cluster());
        gateways.retain(|it| it.data_plane() != Some(GatewayDataPlaneKind::External));
        gateways.retain(|it| matches!(self.frontend_of(it), RouteFrontend::Unknown));
        gateways.into_iter().map(|it| it.object).collect_vec()
    }

    /// Returns a route's Gateways that need an in-cluster proxy, but have none among the imported workloads.
    fn gateways_without_proxies(&self, route: &Object<'a>) -> Vec<Object<'a>> {
        let is_unknown =
            |parent: &YamlRef<'a>| matches!(self.gateway_frontend(*parent, route.namespace), RouteFrontend::Unknown);
        let parents = route.yaml.items_at("spec.parentRefs").filter(is_unknown);
        let gateways = parents
            .filter_map(|it| Gateway::from_route_parent_ref(it, route.namespace, self.object_index, self.profiles));
        gateways.filter(|it| it.data_plane() != Some(GatewayDataPlaneKind::External)).map(|it| it.object).collect_vec()
    }
}

fn is_traefik_service(backend: &YamlRef<'_>) -> bool {
    backend.text_at("kind") == Some("TraefikService") || backend.text_at("name").is_some_and(|it| it.contains('@'))
}

/// The gap for an IngressRoute that does more than send requests to the pods of Services.
fn traefik_backend_gap(route: &Object<'_>) -> Option<UnsimulatedInput> {
    let rules = route.yaml.items_at("spec.routes").filter(|_| route.kind_name == INGRESS_ROUTE);
    let setting = rules.flat_map(|rule| rule.items_at("services")).find_map(|backend| {
        // Traefik's own handlers, such as its dashboard, have no other pods.
        let is_internal = backend.text_at("name").is_some_and(|name| name.ends_with("@internal"));
        if is_traefik_service(&backend) && !is_internal {
            return Some("TraefikService");
        }
        let mut settings = backend.map_entries().filter(|(_, value)| value.as_bool() != Some(false));
        settings.find(|(key, _)| !PLAIN_TRAEFIK_KEYS.contains(key)).map(|(key, _)| key)
    })?;
    let message = format!("{} has a backend with `{setting}`, which is not simulated", route.display_name());
    let fix = "check how Traefik then finds the backend's pods, and accept this gap";
    Some(UnsimulatedInput::for_unsupported_field("services", route, message, fix))
}

fn missing_proxy_gap(gateway: &Object<'_>) -> UnsimulatedInput {
    let message = format!(
        "the proxy pods of {} were not found in the input, so requests lost while they move are not simulated",
        gateway.display_name()
    );
    let fix = "read the cluster with --context NAME, which includes the proxies that the gateway controller creates";
    UnsimulatedInput::for_object(UnsimulatedInputKind::GatewayProxies, gateway, message, fix)
}

/// The namespace and name of each Service that a route in `namespace` refers to.
pub(crate) fn backend_names<'a>(route: &Object<'a>, namespace: &'a str) -> VecSet<(&'a str, &'a str)> {
    backends(route, namespace).into_iter().map(|(service, _)| service).collect_set()
}

/// A Service's namespace and name, and the number or name of its port if the route gives one.
type BackendReference<'a> = ((&'a str, &'a str), Option<&'a str>);

/// A route's references to Services. An ALB action that no annotation defines stays as it is, because Argo Rollouts
/// names it after a Service and writes the annotation at run time.
pub(crate) fn backends<'a>(route: &Object<'a>, namespace: &'a str) -> Vec<BackendReference<'a>> {
    let mut written = Vec::new();
    if let Some(spec) = route.yaml.field("spec") {
        collect_backends(spec, namespace, &mut written);
    }
    let mut references = Vec::new();
    for reference @ ((_, name), port) in written {
        match alb_actions::targets(route, name).filter(|_| port == Some(ACTION_PORT)) {
            Some(targets) => references.extend(targets.into_iter().map(|target| ((namespace, target), None))),
            None => references.push(reference),
        }
    }
    references
}

/// The namespace and name of each Service that one rule of a route in `namespace` refers to.
pub(crate) fn backends_in<'a>(rule: YamlRef<'a>, namespace: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let mut references = Vec::new();
    collect_backends(rule, namespace, &mut references);
    references.into_iter().map(|(service, _)| service)
}

/// Collects a route's references to Services: `backend.service.name`, `backend.serviceName`, `backendRefs[]`,
/// `services[]`, `serviceRef`, `destination.host` and `to.name`.
fn collect_backends<'a>(yaml: YamlRef<'a>, namespace: &'a str, backends: &mut Vec<BackendReference<'a>>) {
    let port = |yaml: YamlRef<'a>| ["port.number", "port.name", "port"].iter().find_map(|path| yaml.text_at(path));
    let reference =
        |yaml: YamlRef<'a>| Some(((yaml.text_at("namespace").unwrap_or(namespace), yaml.text_at("name")?), port(yaml)));
    for (key, value) in yaml.map_entries() {
        match key {
            "serviceName" => backends.extend(value.text().map(|name| ((namespace, name), yaml.text_at("servicePort")))),
            "service" | "serviceRef" | "to" => backends.extend(reference(value)),
            "backendRefs" => backends.extend(value.list_items().filter_map(reference)),
            "services" => {
                backends.extend(value.list_items().filter(|it| !is_traefik_service(it)).filter_map(reference))
            }
            "destination" => backends.extend(value.text_at("host").and_then(|host| {
                let mut labels = host.split('.');
                labels.next().map(|name| ((labels.next().unwrap_or(namespace), name), port(value)))
            })),
            _ => collect_backends(value, namespace, backends),
        }
    }
    yaml.list_items().for_each(|item| collect_backends(item, namespace, backends));
}
