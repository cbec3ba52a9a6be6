//! Imports how long known software keeps serving once its pod is terminating, such as CoreDNS's `lameduck` period.

use super::mesh;
use crate::import::apps::App;
use crate::import::apps::settings::{configured_duration, nonempty_config_map_values};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::Origin;
use crate::import::profiles::ProductProfiles;
use crate::scenario::guesses::row::Guess;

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
            let guess = if shutdown.is_in_pre_stop { Guess::PreStop } else { Guess::Lameduck };
            (assumed, Origin::assumed(guess, reason))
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
    app.table.add_assumed(Guess::Sigterm, "on_sigterm", "drain", reason);
}

fn has_readiness_path(app: &App<'_>, path: Option<&str>) -> bool {
    path.is_some() && app.containers().find_map(|container| container.text_at("readinessProbe.httpGet.path")) == path
}
