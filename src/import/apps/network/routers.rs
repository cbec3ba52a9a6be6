//! Recognizes ingress controllers and gateway proxies among the workloads.

use super::gateways::Gateway;
use super::{client_exemptions, nginx_retries};
use crate::base::Collect;
use crate::config::selector::Selector;
use crate::import::apps::App;
use crate::import::apps::lifecycle::mesh;
use crate::import::apps::scheduling::live;
use crate::import::apps::settings::configured_duration;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::output::tables::toml_table;
use crate::import::profiles::network::GatewayDataPlaneKind;
use crate::import::profiles::proxy::ProxyRule;
use crate::import::profiles::{ProductProfile, ProductProfiles};
use crate::import::syntax::tree::YamlRef;

/// Parts of the names of workloads that are installed with a controller but proxy no requests.
const NON_PROXY_KEYWORDS: [&str; 10] =
    ["admission", "default", "operator", "cert", "patch", "forward-auth", "migrations", "postgres", "svclb", "ztunnel"];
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
    preset: &'static str,
    /// Whether it reads the settings of ingress-nginx.
    pub(super) is_nginx: bool,
}

impl ProxyWorkload {
    /// Sets `router` in the workload's table to the preset for this proxy.
    pub(crate) fn write_ingress_proxy_preset<'a>(
        self,
        app: &mut App<'a>,
        lookup: &ObjectIndex<'a>,
        profiles: &ProductProfiles,
    ) {
        let reason = match self.preset == "envoy" || self.is_nginx {
            true => "ingress controller detected from the workload's name or image",
            false => "closest available preset for this ingress controller",
        };
        let ready_early = profiles.find_network_setting(app, |rule| rule.is_ready_early.then_some(true));
        let mesh_retries = mesh::gateway(app, lookup, profiles).and_then(|gateway| gateway.retries());
        let retries = mesh_retries.or_else(|| Some(*profiles.find_network_setting(app, |it| it.retries.as_ref())?.1));
        let mut settings = vec![("preset", self.preset.into())];
        if let Some((_, (setting, default))) = profiles.find_network_setting(app, |rule| rule.sync_gap.as_ref()) {
            let gap = configured_duration(app, setting, lookup).map_or(*default, |(gap, _)| gap);
            settings.push(("sync_gap", gap.to_string().into()));
        }
        let apply = profiles.find_network_setting(app, |rule| rule.apply);
        settings.extend(apply.map(|(_, time)| ("apply", time.to_string().into())));
        settings.extend(ready_early.map(|_| ("ready_early", true.into())));
        let ignores_spare = profiles.find_network_setting(app, |rule| rule.ignores_spare.then_some(true));
        settings.extend(ignores_spare.map(|_| ("ignores_spare", true.into())));
        settings.extend(retries.map(|count| ("next_tries", count.min(MAX_NEXT_TRIES).into())));
        // Source: istio `pilot/pkg/networking/core/route/retry/retry.go`, where `defaultRetryOn` lacks `reset`.
        settings.extend(mesh_retries.map(|_| ("resends", false.into())));
        let value = if settings.len() == 1 { self.preset.into() } else { toml_table(settings) };
        app.table.add_assumed(Basis::Default, "router", value, reason);
        if self.is_nginx {
            let gaps = nginx_retries::config_map_gaps(app, lookup);
            app.table.unsimulated_inputs.extend(gaps);
        }
    }
}

/// A proxy, with the profiles' rules that recognize it. The first one decides what it is.
struct Recognized<'r> {
    proxy: ProxyWorkload,
    rules: Vec<(&'r ProductProfile, &'r ProxyRule)>,
}

impl<'r> Recognized<'r> {
    fn new(app_index: usize, app: &App<'_>, profiles: &'r ProductProfiles) -> Option<Recognized<'r>> {
        let mut rules = profiles.proxy_rules_for(app);
        let (_, first) = *rules.first()?;
        if first.skips_helpers && is_helper(app) {
            return None;
        }
        // A user's profile adds its class to that of the built-in one, whose product it describes too.
        if first.skips_helpers || first.classes.is_empty() {
            rules.truncate(1);
        }
        let is_nginx = rules.iter().any(|(_, rule)| rule.is_named_in(&["nginx"]));
        Some(Recognized { proxy: ProxyWorkload { app_index, preset: first.preset, is_nginx }, rules })
    }

    fn is_named_in(&self, names: &[&str]) -> bool {
        self.rules.iter().any(|(_, rule)| rule.is_named_in(names))
    }

    fn is_shared(&self) -> bool {
        self.rules[0].1.is_shared
    }

    fn serves_ingresses(&self) -> bool {
        !self.rules[0].1.classes.is_empty()
    }
}

pub(crate) struct ProxyWorkloads<'r, 'a> {
    apps: &'r [App<'a>],
    profiles: &'r ProductProfiles,
    all: Vec<Recognized<'r>>,
}

impl<'r, 'a> ProxyWorkloads<'r, 'a> {
    pub(crate) fn new(apps: &'r [App<'a>], profiles: &'r ProductProfiles) -> ProxyWorkloads<'r, 'a> {
        let running = apps.iter().enumerate().filter(|(_, app)| live::has_ready_pod(app));
        let recognized = running.filter_map(|(index, app)| Recognized::new(index, app, profiles));
        let is_egress = |it: &Recognized<'_>| apps[it.proxy.app_index].object.name.contains("egress");
        // An egress gateway is found only by a selector that fits no other proxy.
        let (egress, mut all): (Vec<_>, Vec<_>) = recognized.partition(is_egress);
        all.extend(egress);
        ProxyWorkloads { apps, profiles, all }
    }

    fn find(&self, is_wanted: impl Fn(&Recognized<'_>, &App<'_>) -> bool) -> Option<ProxyWorkload> {
        self.all.iter().find(|it| is_wanted(it, &self.apps[it.proxy.app_index])).map(|it| it.proxy)
    }

    /// Finds the controller that an Ingress names. `class_names` are its class and that class's controller, if known.
    pub(crate) fn find_named_controller(&self, class_names: &[&str]) -> Option<ProxyWorkload> {
        let is_class_flag = |word: &str| {
            let (flag, value) = word.split_once('=').unwrap_or((word, "true"));
            let flag = flag.to_ascii_lowercase();
            // Traefik's `--providers.kubernetesIngressNGINX` serves the class `nginx`.
            let provided = flag.rsplit_once("kubernetesingress").filter(|_| value == "true").map(|(_, class)| class);
            flag.contains("class") && class_names.contains(&value)
                || provided.is_some_and(|it| class_names.contains(&it))
        };
        let has_flag = |app: &App<'_>| {
            app.containers().flat_map(YamlRef::command_and_args).filter_map(YamlRef::text).any(is_class_flag)
        };
        let by_flag = self.find(|it, app| it.serves_ingresses() && has_flag(app));
        by_flag.or_else(|| self.find(|it, _| it.is_named_in(class_names)))
    }

    /// Like [`Self::find_named_controller`]. If the class names no known proxy, any shared one is assumed to serve it.
    pub(crate) fn find_ingress_controller(&self, class_names: &[&str]) -> Option<ProxyWorkload> {
        let is_unknown_class = self.profiles.proxy_named_in(class_names).is_none();
        let any = || self.find(|it, _| is_unknown_class && it.is_shared() && it.serves_ingresses());
        self.find_named_controller(class_names).or_else(any)
    }

    pub(crate) fn find_dedicated_proxy(&self, namespace: &str, name: &str) -> Option<ProxyWorkload> {
        self.find(|_, app| {
            gateway_name(app) == Some(name)
                && app.pod_label(GATEWAY_NAMESPACE_LABEL).unwrap_or(app.object.namespace) == namespace
        })
    }

    /// Finds the proxy of a Gateway API Gateway: its own, or one that it shares with other Gateways.
    pub(crate) fn find_gateway_proxy(&self, gateway: &Gateway<'_, '_>) -> Option<ProxyWorkload> {
        let is_of_controller = |it: &Recognized<'_>| {
            let profile = gateway.controller.map(|(profile, _)| &profile.name);
            it.rules.iter().any(|(own, _)| Some(&own.name) == profile)
        };
        let is_shared_by_profile = |it: &Recognized<'_>, app: &App<'_>| {
            it.is_shared()
                && is_of_controller(it)
                && gateway_name(app).is_none()
                && app.pod_label(GATEWAY_CLASS_LABEL).is_none_or(|class| class == gateway.class_name)
        };
        let names = [gateway.class_name].into_iter().chain(gateway.controller_name()).collect_vec();
        let has_own = gateway.data_plane() == Some(GatewayDataPlaneKind::Deployment);
        self.find_dedicated_proxy(gateway.object.namespace, gateway.object.name)
            .or_else(|| self.find(is_shared_by_profile))
            .or_else(|| self.find(|it, _| !has_own && it.is_shared() && it.is_named_in(&names)))
    }

    /// The proxy that an Istio Gateway selects, or any Istio gateway if that object is not in the input.
    pub(crate) fn find_istio_gateway_proxy(&self, gateway: Option<Object<'_>>) -> Option<ProxyWorkload> {
        let selector = Selector::from_label_map(gateway.and_then(|it| it.yaml.get("spec.selector")));
        self.find(|it, app| it.is_named_in(&["istio"]) && selector.fits(&app.labels))
    }
}

fn gateway_name<'a>(app: &App<'a>) -> Option<&'a str> {
    GATEWAY_NAME_POD_LABELS.iter().find_map(|name| app.pod_label(name))
}

/// Whether the workload is a proxy's control plane or accompanies it, as ingress-nginx's default backend does. The name
/// of a Gateway's proxy does not count, because a Gateway may be named `default`.
fn is_helper(app: &App<'_>) -> bool {
    let is_named = NON_PROXY_KEYWORDS.iter().any(|word| app.object.name.contains(word));
    client_exemptions::is_proxy_control_plane(app) || is_named && gateway_name(app).is_none()
}
