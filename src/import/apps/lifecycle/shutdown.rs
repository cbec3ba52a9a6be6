//! Imports how long known software keeps serving once its pod is terminating, such as CoreDNS's `lameduck` period.

use super::mesh;
use crate::base::Span;
use crate::config::quantity::span;
use crate::import::apps::App;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::Origin;
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::tree::{Location, YamlRef};

/// Adds the shutdown settings of known software, such as CoreDNS's `lameduck` period. Returns whether those settings
/// describe the workload's preStop hook.
pub(crate) fn import_shutdown_settings<'a>(
    app: &mut App<'a>,
    lookup: &ObjectIndex<'a>,
    profiles: &ProductProfiles,
) -> bool {
    if let Some((_, (setting, default))) = profiles.find_network_setting(app, |rule| rule.shutdown_timeout.as_ref()) {
        let (timeout, at) = configured_duration(app, setting, lookup).unwrap_or((*default, app.pod_spec.location()));
        app.table.add_from_input("shutdown_timeout", timeout.to_string(), at);
    }
    let Some((profile, shutdown)) = profiles.find_network_setting(app, |rule| rule.shutdown.as_ref()) else {
        import_gateway_drain(app, lookup, profiles);
        return false;
    };
    let location = app.containers().next().unwrap_or(app.pod_spec).location();
    // Whether the input has no data for any non-optional ConfigMap that the pod mounts. Optional ones, such as AKS's
    // coredns-custom, are ignored because they only extend the configuration.
    let lacks_config = || {
        let required = app.pod_spec.items_at("volumes").filter(|volume| !volume.is_true_at("configMap.optional"));
        required
            .filter_map(|volume| lookup.get("ConfigMap", app.object.namespace, volume.text_at("configMap.name")?))
            .all(|config| nonempty_config_map_values(&config).next().is_none())
    };
    let configured = shutdown.duration_setting_name.as_ref().and_then(|name| configured_duration(app, name, lookup));
    let (duration, origin) = match (configured, shutdown.duration_without_config_map) {
        (Some((duration, location)), _) => (duration, Origin::Taken(location)),
        (None, Some(assumed)) if lacks_config() => {
            let product = &profile.product_name;
            let reason = format!("{product}'s configuration is not in the input, and this is the usual value");
            (assumed, Origin::assumed(reason))
        }
        (None, _) => (shutdown.default_duration, Origin::Taken(location)),
    };
    let limit = shutdown.limit.as_ref();
    let limit = limit.map(|(name, default)| configured_duration(app, name, lookup).map_or(*default, |(set, _)| set));
    let duration = limit.map_or(duration, |limit| duration.min(limit));
    if duration.is_zero() {
        return false;
    }
    let fails_readiness = has_readiness_path(app, shutdown.failing_probe_path.as_deref());
    let [key, readiness_key] = match shutdown.is_in_pre_stop {
        true => ["pre_stop", "unready_at_stop"],
        false => ["lameduck", "lameduck_fails_readiness"],
    };
    app.table.add_line(key, duration.to_string(), origin);
    app.table.add_from_input(readiness_key, fails_readiness, location);
    if shutdown.drains_connections {
        app.table.add_from_input("on_sigterm", "drain", location);
    }
    shutdown.is_in_pre_stop
}

/// Adds the time for which the gateway of a service mesh keeps serving after SIGTERM.
fn import_gateway_drain(app: &mut App<'_>, lookup: &ObjectIndex<'_>, profiles: &ProductProfiles) {
    let Some(gateway) = mesh::gateway(app, lookup, profiles) else { return };
    if let Some((timeout, location)) = gateway.shutdown_timeout() {
        app.table.add_from_input("shutdown_timeout", timeout.to_string(), location);
    }
    let (duration, location) = gateway.drain();
    if duration.is_zero() {
        return;
    }
    let fails_readiness = has_readiness_path(app, gateway.mesh.failing_probe_path.as_deref());
    app.table.add_from_input("lameduck", duration.to_string(), location);
    app.table.add_from_input("lameduck_fails_readiness", fails_readiness, location);
    let reason = "the gateway asks clients to close their connections, and requests end within its drain duration";
    app.table.add_assumed("on_sigterm", "drain", reason);
}

fn has_readiness_path(app: &App<'_>, path: Option<&str>) -> bool {
    path.is_some() && app.containers().find_map(|container| container.text_at("readinessProbe.httpGet.path")) == path
}

pub(crate) fn mounted_config_maps<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> impl Iterator<Item = Object<'a>> {
    let names = app.pod_spec.items_at("volumes").filter_map(|volume| volume.text_at("configMap.name"));
    names.filter_map(|name| lookup.get("ConfigMap", app.object.namespace, name))
}

/// The values of a ConfigMap, except those that were too long to keep.
fn nonempty_config_map_values<'a>(config: &Object<'a>) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
    let values = config.yaml.entries_at("data").map(|(_, value)| value);
    values.filter(|value| value.text().is_some_and(|text| !text.is_empty()))
}

/// The texts that configure a workload, each with the name of the flag, variable or annotation whose value it is.
pub(crate) fn settings_of<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, YamlRef<'a>)> {
    let mut texts: Vec<(&str, YamlRef<'a>)> = Vec::new();
    for container in app.containers() {
        let words = ["command", "args", "lifecycle.preStop.exec.command"].map(|path| container.items_at(path));
        // The value of a flag without `=` is the next word.
        let mut flag = "";
        for word in words.into_iter().flatten() {
            texts.push((flag, word));
            flag = word.text().filter(|text| text.starts_with("--") && !text.contains('=')).unwrap_or_default();
        }
        texts.extend(container.items_at("env").filter_map(|it| Some((it.text_at("name")?, it.field("value")?))));
    }
    texts.extend(app.object.yaml.entries_at("spec.template.metadata.annotations"));
    let config_values = mounted_config_maps(app, lookup).flat_map(|config| nonempty_config_map_values(&config));
    texts.extend(config_values.map(|text| ("", text)));
    texts
}

/// The shortest duration that the workload's configuration gives `setting`, and its location in the input.
pub(crate) fn configured_duration<'a>(
    app: &App<'a>,
    setting: &str,
    lookup: &ObjectIndex<'a>,
) -> Option<(Span, Location)> {
    let duration = |(name, at): (&str, YamlRef<'a>)| {
        Some((shortest_duration(&format!("{name} {}", at.text()?), setting)?, at.location()))
    };
    settings_of(app, lookup).into_iter().filter_map(duration).min()
}

/// The shortest duration that follows `setting_name` in `config_text`, outside comments and ignoring case. A number
/// means seconds.
fn shortest_duration(config_text: &str, setting_name: &str) -> Option<Span> {
    let (config_text, setting_name) = (config_text.to_ascii_lowercase(), setting_name.to_ascii_lowercase());
    let duration = |line: &str| {
        let (_, rest) = line.split('#').next()?.split_once(&setting_name)?;
        let value = rest.trim_start_matches([' ', '\t', '=', ':', '"', '\'']);
        let value = value.split(|c: char| !c.is_ascii_alphanumeric() && c != '.').next()?;
        span(value).or_else(|_| span(&format!("{value}s"))).ok()
    };
    config_text.lines().filter_map(duration).min()
}
