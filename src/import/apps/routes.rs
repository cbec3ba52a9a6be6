//! Ingresses and routes: the Services that each leads to, and what carries its requests there.

use std::collections::{BTreeMap, BTreeSet};

use super::clouds::Cloud;
use super::lookup::Lookup;
use super::routers::{Router, Routers};
use super::services::Service;
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::Lost;

const DEFAULT_INGRESS_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";

/// What carries a route's requests to its backends.
#[derive(Clone, Copy, Debug)]
pub(super) enum Carrier {
    /// An AWS Application Load Balancer. EKS Auto Mode has other defaults than the AWS Load Balancer Controller.
    Alb { auto_mode: bool },
    /// A Google Cloud Application Load Balancer.
    GoogleHttp,
    /// A proxy among the workloads.
    Router(Router),
    /// A controller that is not in the input.
    Unknown,
}

/// A path from outside the cluster to a Service.
#[derive(Clone, Copy, Debug)]
pub(super) struct Route<'s, 'a> {
    pub(super) object: Object<'a>,
    pub(super) carrier: Carrier,
    pub(super) backend: &'s Service<'a>,
}

/// Resolves routes against the rest of the input.
pub(super) struct Resolver<'r, 'a> {
    pub(super) lookup: &'r Lookup<'a>,
    pub(super) routers: Routers<'r, 'a>,
    pub(super) cloud: Option<Cloud>,
}

impl<'a> Resolver<'_, 'a> {
    /// All paths from outside. A backend that leads to no pod is added to `lost`.
    pub(super) fn routes<'s>(
        &self,
        objects: &[Object<'a>],
        services: &'s [Service<'a>],
        lost: &mut Vec<Lost>,
    ) -> Vec<Route<'s, 'a>> {
        let by_name: BTreeMap<_, _> = services.iter().map(|it| ((it.object.namespace, it.object.name), it)).collect();
        let mut routes = Vec::new();
        for object in objects.iter().filter(|object| matches!(object.kind, Kind::Ingress | Kind::Route)) {
            let mut backends = BTreeSet::new();
            object.at.key("spec").into_iter().for_each(|spec| collect_backends(spec, object.namespace, &mut backends));
            let carriers = self.carriers(object);
            for key @ (_, name) in backends {
                let problem = match by_name.get(&key) {
                    None => "is not in the input or has no selector",
                    Some(backend) if backend.apps.is_empty() => "selects no pod in the input",
                    Some(backend) => {
                        routes.extend(carriers.iter().map(|it| Route { object: *object, carrier: *it, backend }));
                        continue;
                    }
                };
                let reason = format!("the backend Service `{name}` {problem}");
                lost.push(Lost { field: format!("{} {}", object.word, object.name), reason, spot: object.at.spot() });
            }
        }
        routes
    }

    /// Empty for a route that applies only inside a service mesh.
    fn carriers(&self, route: &Object<'a>) -> Vec<Carrier> {
        if route.kind == Kind::Ingress {
            vec![self.of_ingress(route)]
        } else if route.word == "VirtualService" {
            let gateways = route.at.list("spec.gateways").filter_map(At::text).filter(|name| *name != "mesh");
            let carrier = |reference: &str| {
                let (namespace, name) = reference.split_once('/').unwrap_or((route.namespace, reference));
                self.routers
                    .of_istio(self.lookup.get("Gateway", namespace, name))
                    .map_or(Carrier::Unknown, Carrier::Router)
            };
            gateways.map(carrier).collect()
        } else {
            let parents = route.at.list("spec.parentRefs").filter(|parent| parent.text_at("kind") != Some("Service"));
            parents.map(|parent| self.of_gateway(parent, route.namespace)).collect()
        }
    }

    fn of_ingress(&self, ingress: &Object<'a>) -> Carrier {
        let named = ingress.at.text_at("spec.ingressClassName").or(ingress.annotation("kubernetes.io/ingress.class"));
        let class = match named {
            Some(name) => self.lookup.global("IngressClass", name),
            None => self.lookup.default_class("IngressClass", &[DEFAULT_INGRESS_CLASS]),
        };
        let name = named.or(class.map(|class| class.name));
        let controller = class.and_then(|class| class.at.text_at("spec.controller"));
        let is_annotated = |prefix: &str| {
            ingress.at.get("metadata.annotations").into_iter().flat_map(At::entries).any(|it| it.0.starts_with(prefix))
        };
        let auto_mode = self.cloud == Some(Cloud::AwsAutoMode);
        match (controller, name) {
            (Some("eks.amazonaws.com/alb"), _) => Carrier::Alb { auto_mode: true },
            (Some("ingress.k8s.aws/alb"), _) => Carrier::Alb { auto_mode: false },
            (None, Some("alb")) => Carrier::Alb { auto_mode },
            (None, None) if is_annotated("alb.ingress.kubernetes.io/") => Carrier::Alb { auto_mode },
            // Source: kubernetes/ingress-gce `pkg/utils/utils.go`, `IsGCEIngress`.
            (None, Some("gce" | "gce-internal" | "gce-regional-external")) => Carrier::GoogleHttp,
            (None, None) if self.cloud == Some(Cloud::Google) || is_annotated("networking.gke.io/") => {
                Carrier::GoogleHttp
            }
            // Application Gateway sends requests straight to pods, past any ingress controller.
            (_, Some("azure-application-gateway" | "azure/application-gateway")) => Carrier::Unknown,
            _ => {
                let names: Vec<&str> = name.into_iter().chain(controller).collect();
                self.routers.of_ingress(&names).map_or(Carrier::Unknown, Carrier::Router)
            }
        }
    }

    fn of_gateway(&self, parent: At<'a>, namespace: &str) -> Carrier {
        let name = parent.text_at("name").unwrap_or_default();
        let gateway = self.lookup.get("Gateway", parent.text_at("namespace").unwrap_or(namespace), name);
        let class = gateway.and_then(|gateway| gateway.at.text_at("spec.gatewayClassName"));
        let controller = class.and_then(|it| self.lookup.global("GatewayClass", it)?.at.text_at("spec.controllerName"));
        if class.is_some_and(|class| class.starts_with("gke-l7-")) {
            return Carrier::GoogleHttp;
        }
        let names: Vec<&str> = class.into_iter().chain(controller).collect();
        self.routers.of_gateway(name, &names).map_or(Carrier::Unknown, Carrier::Router)
    }
}

/// Collects the namespace and name of each Service that a route refers to: `backend.service.name`,
/// `backend.serviceName`, `backendRefs[]`, `destination.host` and `to.name`.
fn collect_backends<'a>(at: At<'a>, namespace: &'a str, backends: &mut BTreeSet<(&'a str, &'a str)>) {
    for (key, value) in at.entries() {
        let reference = |at: At<'a>| Some((at.text_at("namespace").unwrap_or(namespace), at.text_at("name")?));
        match key {
            "serviceName" => backends.extend(value.text().map(|name| (namespace, name))),
            "service" | "to" => backends.extend(reference(value)),
            "backendRefs" => backends.extend(value.items().filter_map(reference)),
            "destination" => backends.extend(value.text_at("host").and_then(|host| {
                let mut labels = host.split('.');
                labels.next().map(|name| (labels.next().unwrap_or(namespace), name))
            })),
            _ => collect_backends(value, namespace, backends),
        }
    }
    at.items().for_each(|item| collect_backends(item, namespace, backends));
}
