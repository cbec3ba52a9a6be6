//! Recognizes ingress controllers and gateway proxies among the workloads.

use super::{App, live, mesh, roles};
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::selector::Selector;

/// An ingress controller or gateway proxy that is recognized by its name or image.
#[derive(Debug)]
struct Product {
    /// Parts of the workload's name or of its main container's image.
    names: &'static [&'static str],
    /// The word that identifies the product in an ingress class, gateway class or controller name.
    class: &'static str,
    /// The closest `router` preset.
    preset: &'static str,
}

const ISTIO: Product = Product { names: &["istio-ingress", "istio/proxyv2"], class: "istio", preset: "envoy" };
const ENVOY: Product = Product { names: &["envoy"], class: "envoy", preset: "envoy" };
static PRODUCTS: [Product; 7] = [
    Product { names: &["ingress-nginx", "nginx-ingress"], class: "nginx", preset: "nginx" },
    Product { names: &["traefik"], class: "traefik", preset: "nginx" },
    Product { names: &["haproxy-ingress", "haproxytech/kubernetes-ingress"], class: "haproxy", preset: "nginx" },
    Product { names: &["kong"], class: "kong", preset: "nginx" },
    Product { names: &["contour"], class: "contour", preset: "envoy" },
    ISTIO,
    ENVOY,
];
/// Parts of the names of workloads that are installed with a controller but proxy no requests.
const COMPANIONS: [&str; 8] =
    ["admission", "default", "operator", "cert", "patch", "forward-auth", "migrations", "postgres"];
/// Pod labels that name the Gateway which a proxy was created for.
const GATEWAY_LABELS: [&str; 2] =
    ["gateway.networking.k8s.io/gateway-name", "gateway.envoyproxy.io/owning-gateway-name"];

/// A workload that can proxy requests to other workloads.
#[derive(Clone, Copy, Debug)]
pub(super) struct Router {
    /// Index of the workload.
    pub(super) app: usize,
    product: &'static Product,
}

impl Router {
    /// Sets `router` in the workload's table to the preset for this proxy.
    pub(super) fn row(self, app: &mut App<'_>) {
        let reason = match self.product.preset == "envoy" || self.product.class == "nginx" {
            true => "ingress controller detected from the workload's name or image",
            false => "closest available preset for this ingress controller",
        };
        app.table.guessed("router", format!("\"{}\"", self.product.preset), reason);
    }
}

/// The running proxies in the input.
pub(super) struct Routers<'r, 'a> {
    apps: &'r [App<'a>],
    all: Vec<Router>,
}

impl<'r, 'a> Routers<'r, 'a> {
    pub(super) fn new(apps: &'r [App<'a>]) -> Routers<'r, 'a> {
        let router = |(index, app)| Some(Router { app: index, product: product(app)? });
        Routers { apps, all: apps.iter().enumerate().filter_map(router).collect() }
    }

    /// Finds the controller of an Ingress. `names` are its class and that class's controller, if known.
    pub(super) fn of_ingress(&self, names: &[&str]) -> Option<Router> {
        let is_class_flag = |word: &str| {
            word.split_once('=').is_some_and(|(flag, value)| flag.contains("class") && names.contains(&value))
        };
        let has_flag = |router: &&Router| {
            let words = self.apps[router.app].containers().flat_map(|it| it.list("args").chain(it.list("command")));
            words.filter_map(At::text).any(is_class_flag)
        };
        let is_named = |product: &Product| names.iter().any(|name| name.contains(product.class));
        // A class that names no product is probably served by whichever ingress controller is installed.
        let serves_any = |router: &&Router| {
            !PRODUCTS.iter().any(is_named) && ![ISTIO.class, ENVOY.class].contains(&router.product.class)
        };
        let all = || self.all.iter();
        all()
            .find(has_flag)
            .or_else(|| all().find(|it| is_named(it.product)))
            .or_else(|| all().find(serves_any))
            .copied()
    }

    /// Finds the proxy of a Gateway API Gateway. `names` are its class and that class's controller.
    pub(super) fn of_gateway(&self, gateway: &str, names: &[&str]) -> Option<Router> {
        let is_created_for_it = |router: &&Router| {
            self.apps[router.app].labels.iter().any(|(key, value)| GATEWAY_LABELS.contains(key) && *value == gateway)
        };
        // Istio and Envoy Gateway create a proxy for each Gateway; the other products share one proxy among Gateways.
        let is_shared = |router: &&Router| {
            let class = router.product.class;
            ![ISTIO.class, ENVOY.class].contains(&class) && names.iter().any(|name| name.contains(class))
        };
        self.all.iter().find(is_created_for_it).or_else(|| self.all.iter().find(is_shared)).copied()
    }

    /// The proxy that an Istio Gateway selects, or any Istio gateway if that object is not in the input.
    pub(super) fn of_istio(&self, gateway: Option<Object<'_>>) -> Option<Router> {
        let selector = Selector::plain(gateway.and_then(|it| it.at.get("spec.selector")));
        let selects = |it: &&Router| it.product.class == ISTIO.class && selector.fits(&self.apps[it.app].labels);
        self.all.iter().find(selects).copied()
    }
}

/// Identifies the proxy that a workload runs. Only the main container counts: an application with an Envoy sidecar is
/// not an ingress controller.
fn product(app: &App<'_>) -> Option<&'static Product> {
    let name = app.object.name;
    if !live::has_ready_pod(app) || roles::is_control_plane(app) || COMPANIONS.iter().any(|word| name.contains(word)) {
        return None;
    }
    let Some(main) = app.pod.list("containers").find(|container| !mesh::is_proxy(container)) else {
        let is_istio = app.pod.list("containers").any(|container| container.text_at("name") == Some("istio-proxy"));
        return PRODUCTS.iter().find(|product| is_istio && product.class == ISTIO.class);
    };
    let image = main.text_at("image").unwrap_or_default();
    PRODUCTS.iter().find(|product| product.names.iter().any(|word| name.contains(word) || image.contains(word)))
}
