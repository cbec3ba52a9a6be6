//! Reports the annotations and settings with which a proxy routes differently from the simulation.

use super::classes::class_names;
use super::routes::{ExternalRoute, RouteFrontend};
use crate::base::Collect;
use crate::import::apps::App;
use crate::import::apps::settings::settings_of;
use crate::import::objects::Object;
use crate::import::objects::kinds::{INGRESS_ROUTE, Kind};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::profiles::proxy::{Hazard, Routing};
use crate::import::profiles::{ProductProfile, ProductProfiles};
use crate::import::syntax::tree::{Location, YamlRef};

const UNKNOWN_EFFECT: &str = "may choose or retry pods differently";
const UNKNOWN_FIX: &str = "check what it does while a pod terminates, and accept this gap";

/// The gaps for the annotations of a route and its Service.
pub(super) fn route_gaps(
    route: &ExternalRoute<'_, '_>,
    apps: &[App<'_>],
    lookup: &ObjectIndex<'_>,
    profiles: &ProductProfiles,
) -> Vec<UnsimulatedInput> {
    // An IngressRoute has fields for the same settings.
    if route.object.kind_name == INGRESS_ROUTE {
        return Vec::new();
    }
    let (products, proxy) = match route.frontend {
        RouteFrontend::Proxy(proxy) => (profiles_of(&apps[proxy.app_index], profiles), Some(&apps[proxy.app_index])),
        RouteFrontend::AbsentProxy | RouteFrontend::Unknown => {
            (possible_proxies(&route.object, lookup, profiles), None)
        }
        RouteFrontend::Alb { .. }
        | RouteFrontend::GoogleHttp
        | RouteFrontend::GoogleByDefault
        | RouteFrontend::AzureHttp
        | RouteFrontend::Nlb
        | RouteFrontend::TargetGroup
        | RouteFrontend::PerNodeProxy(_) => return Vec::new(),
    };
    let mut gaps = Vec::new();
    for object in [&route.object, &route.backend.object] {
        let found = products.iter().find_map(|product| annotation_gap(object, product, proxy));
        gaps.extend(found);
    }
    let backends = route.backend.apps.iter().map(|index| apps[*index].name.clone()).collect_vec();
    gaps.iter_mut().for_each(|gap| gap.concerns.clone_from(&backends));
    gaps
}

/// The gaps for a proxy's own arguments, environment and ConfigMaps.
pub(super) fn proxy_gaps<'a>(
    proxy: &App<'a>,
    lookup: &ObjectIndex<'a>,
    profiles: &ProductProfiles,
) -> Vec<UnsimulatedInput> {
    let settings = settings_of(proxy, lookup).into_iter().chain(named_config(proxy, lookup)).collect_vec();
    let mut gaps = Vec::new();
    for product in profiles_of(proxy, profiles) {
        for hazard in product.routing.iter().flat_map(|routing| &routing.hazards) {
            let found = settings.iter().find_map(|(name, at)| Some((hazard.find_setting(name, at.text()?)?, at)));
            if let Some((name, at)) = found {
                gaps.push(gap(&proxy.object, name, product, Some(hazard), at.location()));
            }
            gaps.extend(field_gaps(product, hazard, proxy, lookup));
        }
    }
    gaps
}

/// The gaps for objects that may configure the proxy.
fn field_gaps(
    product: &ProductProfile,
    hazard: &Hazard,
    proxy: &App<'_>,
    lookup: &ObjectIndex<'_>,
) -> Vec<UnsimulatedInput> {
    let mut gaps = Vec::new();
    for (kind, path) in hazard.fields.iter().filter_map(|field| field.split_once('.')) {
        for object in lookup.all_of_kind(kind) {
            let value = object.yaml.get(path).filter(|value| value.text().is_some_and(|text| hazard.is_on(text)));
            let name = path.rsplit('.').next().unwrap_or(path);
            gaps.extend(value.map(|value| gap(&object, name, product, Some(hazard), value.location())));
        }
    }
    gaps.iter_mut().for_each(|gap| gap.concerns.push(proxy.name.clone()));
    gaps
}

fn profiles_of<'p>(proxy: &App<'_>, profiles: &'p ProductProfiles) -> Vec<&'p ProductProfile> {
    profiles.proxy_rules_for(proxy).into_iter().map(|(profile, _)| profile).collect_vec()
}

/// The products that may serve a route whose proxy is not in the input. Unless its class names one, any may.
fn possible_proxies<'p>(
    route: &Object<'_>,
    lookup: &ObjectIndex<'_>,
    profiles: &'p ProductProfiles,
) -> Vec<&'p ProductProfile> {
    let names = if route.kind == Kind::Ingress { class_names(route, lookup) } else { Vec::new() };
    match profiles.proxy_named_in(&names) {
        Some(profile) => vec![profile],
        None => profiles.iter().collect_vec(),
    }
}

/// An unknown annotation is a gap only for a simulated proxy, whose retries and timing could otherwise hide a failure.
fn annotation_gap(object: &Object<'_>, product: &ProductProfile, proxy: Option<&App<'_>>) -> Option<UnsimulatedInput> {
    let routing: &Routing = product.routing.as_ref()?;
    object.yaml.entries_at("metadata.annotations").find_map(|(name, value)| {
        let hazard = routing.hazards.iter().find(|hazard| hazard.has_annotation(name) && is_enabled(hazard, proxy));
        let is_reported = match hazard {
            Some(hazard) => hazard.is_on(value.text()?),
            None => proxy.is_some() && routing.is_unknown(name),
        };
        is_reported.then(|| gap(object, name, product, hazard, value.location()))
    })
}

fn is_enabled(hazard: &Hazard, proxy: Option<&App<'_>>) -> bool {
    let Some(needed) = &hazard.needs else { return true };
    let mut words = proxy.into_iter().flat_map(App::containers).flat_map(YamlRef::command_and_args);
    words.any(|word| word.text().is_some_and(|text| text.to_ascii_lowercase().contains(needed)))
}

/// The entries of the ConfigMap that a controller watches, as in `--configmap=NAMESPACE/NAME`.
fn named_config<'a>(proxy: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, YamlRef<'a>)> {
    let mut words = proxy.containers().flat_map(YamlRef::command_and_args).filter_map(YamlRef::text);
    let name = words.find_map(|word| word.strip_prefix("--configmap=")?.rsplit('/').next());
    let config = name.and_then(|name| lookup.get("ConfigMap", proxy.object.namespace, name));
    config.iter().flat_map(|config| config.yaml.entries_at("data")).collect_vec()
}

fn gap(
    object: &Object<'_>,
    setting: &str,
    product: &ProductProfile,
    hazard: Option<&Hazard>,
    location: Location,
) -> UnsimulatedInput {
    let (effect, fix) = hazard.map_or((UNKNOWN_EFFECT, UNKNOWN_FIX), |it| (&it.effect, &it.fix));
    let field = setting.rsplit('/').next().unwrap_or(setting);
    let message =
        format!("{} sets `{field}`, which is not simulated: {} {effect}", object.display_name(), product.product_name);
    UnsimulatedInput::for_unsupported_field(field, object, message, fix).with_location(location)
}
