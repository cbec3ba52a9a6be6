//! Recognizes ingress controllers and gateway proxies among the workloads.

use super::client_exemptions;
use super::gateways::Gateway;
use super::nginx_retries;
use crate::import::apps::lifecycle::mesh;
use crate::import::apps::scheduling::live;
use crate::import::apps::{App, ISTIO_PROXY_CONTAINER, is_mesh_proxy};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::selector::Selector;
use crate::import::output::tables::toml_table;
use crate::import::profiles::ProductProfiles;
use crate::import::profiles::network::{GatewayDataPlaneKind, ProxyPreset};
use crate::import::syntax::tree::YamlRef;

/// An ingress controller or gateway proxy that is recognized by its name or image.
#[derive(Debug)]
struct KnownProxyProduct {
    /// Substrings of a workload's name or main container image that identify the proxy product.
    name_keywords: &'static [&'static str],
    /// The word that identifies the proxy in an ingress class, gateway class or controller name.
    class_keyword: &'static str,
    /// The name of the simulator's ingress controller model (scenario key `router`) that is closest to this proxy.
    preset: &'static str,
}

const ISTIO_PROXY_PRODUCT: KnownProxyProduct =
    KnownProxyProduct { name_keywords: &["istio-ingress", "istio/proxyv2"], class_keyword: "istio", preset: "envoy" };
const ENVOY_PROXY_PRODUCT: KnownProxyProduct =
    KnownProxyProduct { name_keywords: &["envoy"], class_keyword: "envoy", preset: "envoy" };
static PROXY_PRODUCTS: [KnownProxyProduct; 7] = [
    KnownProxyProduct { name_keywords: &["ingress-nginx", "nginx-ingress"], class_keyword: "nginx", preset: "nginx" },
    KnownProxyProduct { name_keywords: &["traefik"], class_keyword: "traefik", preset: "nginx" },
    KnownProxyProduct {
        name_keywords: &["haproxy-ingress", "haproxytech/kubernetes-ingress"],
        class_keyword: "haproxy",
        preset: "nginx",
    },
    KnownProxyProduct { name_keywords: &["kong"], class_keyword: "kong", preset: "nginx" },
    KnownProxyProduct { name_keywords: &["contour"], class_keyword: "contour", preset: "envoy" },
    ISTIO_PROXY_PRODUCT,
    ENVOY_PROXY_PRODUCT,
];
/// Parts of the names of workloads that are installed with a controller but proxy no requests.
const NON_PROXY_KEYWORDS: [&str; 8] =
    ["admission", "default", "operator", "cert", "patch", "forward-auth", "migrations", "postgres"];
/// Describes a Gateway API proxy that a profile file declares to behave like nginx (`router = "nginx"`).
static NGINX_LIKE_GATEWAY_PROXY: KnownProxyProduct =
    KnownProxyProduct { name_keywords: &[], class_keyword: "nginx", preset: "nginx" };
static ENVOY_LIKE_GATEWAY_PROXY: KnownProxyProduct = ENVOY_PROXY_PRODUCT;
/// The highest value of the scenario key `router.next_tries`.
const MAX_NEXT_TRIES: u32 = 100;
/// Pod labels that name the Gateway which a proxy was created for.
const GATEWAY_NAME_POD_LABELS: [&str; 2] =
    ["gateway.networking.k8s.io/gateway-name", "gateway.envoyproxy.io/owning-gateway-name"];
/// The pod label with the Gateway's namespace, if the proxy runs in another one.
const GATEWAY_NAMESPACE_LABEL: &str = "gateway.envoyproxy.io/owning-gateway-namespace";
/// The pod label of a proxy that serves all Gateways of a class.
const GATEWAY_CLASS_LABEL: &str = "gateway.envoyproxy.io/owning-gatewayclass";

#[derive(Clone, Copy, Debug)]
pub(crate) struct ProxyWorkload {
    pub(crate) app_index: usize,
    product: &'static KnownProxyProduct,
}

impl ProxyWorkload {
    pub(super) fn is_nginx(self) -> bool {
        self.product.class_keyword == "nginx"
    }

    fn is_istio_or_envoy(self) -> bool {
        [ISTIO_PROXY_PRODUCT.class_keyword, ENVOY_PROXY_PRODUCT.class_keyword].contains(&self.product.class_keyword)
    }

    /// Sets `router` in the workload's table to the preset for this proxy.
    pub(crate) fn write_ingress_proxy_preset(
        self,
        app: &mut App<'_>,
        lookup: &ObjectIndex<'_>,
        profiles: &ProductProfiles,
    ) {
        let reason = match self.product.preset == "envoy" || self.is_nginx() {
            true => "ingress controller detected from the workload's name or image",
            false => "closest available preset for this ingress controller",
        };
        let ready_early = profiles.find_network_setting(app, |rule| rule.is_ready_early.then_some(true));
        let mesh_retries = mesh::gateway(app, lookup, profiles).and_then(|gateway| gateway.retries());
        let retries = mesh_retries.or_else(|| Some(*profiles.find_network_setting(app, |it| it.retries.as_ref())?.1));
        let mut settings = vec![("preset", self.product.preset.into())];
        settings.extend(ready_early.map(|_| ("ready_early", true.into())));
        settings.extend(retries.map(|count| ("next_tries", count.min(MAX_NEXT_TRIES).into())));
        // Source: istio `pilot/pkg/networking/core/route/retry/retry.go`, where `defaultRetryOn` lacks `reset`.
        settings.extend(mesh_retries.map(|_| ("resends", false.into())));
        let value = if settings.len() == 1 { self.product.preset.into() } else { toml_table(settings) };
        app.table.add_assumed("router", value, reason);
        if self.is_nginx() {
            let gaps = nginx_retries::config_map_gaps(app, lookup);
            app.table.unsimulated_inputs.extend(gaps);
        }
    }
}

pub(crate) struct ProxyWorkloads<'r, 'a> {
    apps: &'r [App<'a>],
    recognized: Vec<ProxyWorkload>,
    /// The proxies that a profile file declares with its `router` key, as opposed to those in [`PROXY_PRODUCTS`].
    profile_defined: Vec<ProxyWorkload>,
}

impl<'r, 'a> ProxyWorkloads<'r, 'a> {
    pub(crate) fn new(apps: &'r [App<'a>], profiles: &ProductProfiles) -> ProxyWorkloads<'r, 'a> {
        let mut routers = ProxyWorkloads { apps, recognized: Vec::new(), profile_defined: Vec::new() };
        for (index, app) in apps.iter().enumerate().filter(|(_, app)| live::has_ready_pod(app)) {
            let router = |product| ProxyWorkload { app_index: index, product };
            match profiles.find_network_setting(app, |rule| rule.router) {
                Some((_, ProxyPreset::Nginx)) => routers.profile_defined.push(router(&NGINX_LIKE_GATEWAY_PROXY)),
                Some((_, ProxyPreset::Envoy)) => routers.profile_defined.push(router(&ENVOY_LIKE_GATEWAY_PROXY)),
                None => routers.recognized.extend(detect_proxy_product(app).map(router)),
            }
        }
        routers
    }

    /// Finds the controller of an Ingress. `class_names` are its class and that class's controller, if known.
    pub(crate) fn find_ingress_controller(&self, class_names: &[&str]) -> Option<ProxyWorkload> {
        let is_class_flag = |word: &str| {
            word.split_once('=').is_some_and(|(flag, value)| flag.contains("class") && class_names.contains(&value))
        };
        let has_flag = |router: &&ProxyWorkload| {
            let words = self.apps[router.app_index].containers().flat_map(YamlRef::command_and_args);
            words.filter_map(YamlRef::text).any(is_class_flag)
        };
        let is_named =
            |product: &KnownProxyProduct| class_names.iter().any(|name| name.contains(product.class_keyword));
        // If the ingress class names no known proxy, assume that any installed ingress controller other than Istio or a
        // plain Envoy serves it.
        let serves_any_class =
            |router: &&ProxyWorkload| !PROXY_PRODUCTS.iter().any(is_named) && !router.is_istio_or_envoy();
        let all = || self.recognized.iter();
        let by_class = all().find(has_flag).or_else(|| all().find(|it| is_named(it.product)));
        by_class.or_else(|| all().find(serves_any_class)).copied()
    }

    pub(crate) fn find_dedicated_proxy(&self, namespace: &str, name: &str) -> Option<ProxyWorkload> {
        let is_for_it = |router: &&ProxyWorkload| {
            let app = &self.apps[router.app_index];
            gateway_name(app) == Some(name)
                && app.pod_label(GATEWAY_NAMESPACE_LABEL).unwrap_or(app.object.namespace) == namespace
        };
        self.profile_defined.iter().chain(&self.recognized).find(is_for_it).copied()
    }

    /// Finds the proxy of a Gateway API Gateway: its own, or one that it shares with other Gateways.
    pub(crate) fn find_gateway_proxy(&self, gateway: &Gateway<'_, '_>) -> Option<ProxyWorkload> {
        let is_shared_by_profile = |router: &&ProxyWorkload| {
            let app = &self.apps[router.app_index];
            gateway_name(app).is_none()
                && app.pod_label(GATEWAY_CLASS_LABEL).is_none_or(|class| class == gateway.class_name)
                && gateway.controller.is_some_and(|(it, _)| it.has_network_rule_for(app, |rule| rule.router.is_some()))
        };
        // Whether the Gateway's class or controller name mentions this proxy product, such as `nginx`, so that the
        // proxy probably serves it. Istio and Envoy Gateway are excluded, because they create a proxy for each Gateway.
        let is_shared_by_name = |router: &&ProxyWorkload| {
            let (class, names) = (router.product.class_keyword, [Some(gateway.class_name), gateway.controller_name()]);
            gateway.data_plane() != Some(GatewayDataPlaneKind::Deployment)
                && !router.is_istio_or_envoy()
                && names.iter().flatten().any(|name| name.contains(class))
        };
        self.find_dedicated_proxy(gateway.object.namespace, gateway.object.name)
            .or_else(|| self.profile_defined.iter().find(is_shared_by_profile).copied())
            .or_else(|| self.recognized.iter().find(is_shared_by_name).copied())
    }

    /// The proxy that an Istio Gateway selects, or any Istio gateway if that object is not in the input.
    pub(crate) fn find_istio_gateway_proxy(&self, gateway: Option<Object<'_>>) -> Option<ProxyWorkload> {
        let selector = Selector::from_label_map(gateway.and_then(|it| it.yaml.get("spec.selector")));
        let selects = |it: &&ProxyWorkload| {
            it.product.class_keyword == ISTIO_PROXY_PRODUCT.class_keyword
                && selector.fits(&self.apps[it.app_index].labels)
        };
        self.recognized.iter().find(selects).copied()
    }
}

fn gateway_name<'a>(app: &App<'a>) -> Option<&'a str> {
    GATEWAY_NAME_POD_LABELS.iter().find_map(|name| app.pod_label(name))
}

/// Identifies the proxy that a workload runs. Only the main container counts: an application with an Envoy sidecar is
/// not an ingress controller.
fn detect_proxy_product(app: &App<'_>) -> Option<&'static KnownProxyProduct> {
    let name = app.object.name;
    // Skip a proxy's control plane and auxiliary workloads, such as ingress-nginx's default backend. Do not apply the
    // name check to a proxy that was created for a Gateway, because a Gateway may be named `default`.
    if client_exemptions::is_proxy_control_plane(app)
        || gateway_name(app).is_none() && NON_PROXY_KEYWORDS.iter().any(|word| name.contains(word))
    {
        return None;
    }
    let (containers, mut products) = (app.pod_spec.items_at("containers"), PROXY_PRODUCTS.iter());
    let Some(main) = containers.clone().find(|container| !is_mesh_proxy(container)) else {
        let is_istio = containers.clone().any(|container| container.text_at("name") == Some(ISTIO_PROXY_CONTAINER));
        return products.find(|product| is_istio && product.class_keyword == ISTIO_PROXY_PRODUCT.class_keyword);
    };
    let image = main.text_at("image").unwrap_or_default();
    products.find(|product| product.name_keywords.iter().any(|word| name.contains(word) || image.contains(word)))
}
