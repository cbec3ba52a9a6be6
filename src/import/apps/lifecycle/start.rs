//! How the containers of a pod start: how long init containers run, and which containers the pod's probes wait for.

use super::hooks::sleep_millis;
use crate::base::{Collect, DynSort};
use crate::import::apps::settings::mounted_config_maps;
use crate::import::apps::{App, PodContainer, parse_unix_seconds};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{LineValue, Origin, toml_millis, toml_seconds};
use crate::import::syntax::tree::{Location, YamlRef};
use crate::scenario::guesses::row::Guess;
use crate::world::spec::containers::{ContainerKind, ContainerRole};

/// The run time of an init container that nothing in the input shows, in milliseconds. An estimate.
const ASSUMED_INIT_MILLIS: u64 = 1_000;

/// Sets `probed` and `start_up` for the containers of a pod that has several.
pub(crate) fn import_container_starts<'a>(app: &mut App<'a>, lookup: &ObjectIndex<'a>) {
    for part in app.parts.clone().iter().filter(|_| app.parts.len() > 1).collect_vec() {
        let line = match (part.kind, part.role, part.probe) {
            (ContainerKind::Init, ..) => Some(("start_up", init_time(app, part))),
            (_, ContainerRole::Application, Some(_)) | (_, ContainerRole::Proxy, None) => None,
            (_, ContainerRole::Application, None) => {
                indirect_probe(app, lookup).map(|(probed, origin)| ("probed", (probed.into(), origin)))
            }
            (_, _, Some(probe)) => Some(("probed", (true.into(), Origin::Taken(probe.location())))),
            (_, _, None) => {
                let reason = "it has no probe, and manifests do not specify start-up times";
                part.needed.then(|| ("start_up", (toml_seconds(0), Origin::assumed(Guess::ContainerStart, reason))))
            }
        };
        if let Some((key, (value, origin))) = line {
            app.table.add_line(&part.setting(key), value, origin);
        }
    }
}

/// Whether another container's probe waits for an application that has none. `None` if the pod has no probe.
fn indirect_probe<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Option<(bool, Origin)> {
    let first = app.parts.iter().find_map(|part| part.probe)?;
    let proxy = app.parts.iter().find(|part| part.role == ContainerRole::Proxy).and_then(|part| part.probe);
    let proxy_answers = |path: &str| {
        let mut configs = mounted_config_maps(app, lookup).flat_map(|config| config.yaml.entries_at("data"));
        configs.any(|(_, text)| nginx_answers(text.text().unwrap_or_default(), path))
    };
    let may_pass =
        |it: &YamlRef<'_>| it.field("tcpSocket").is_none() && !it.text_at("httpGet.path").is_some_and(proxy_answers);
    Some(match proxy.filter(may_pass) {
        Some(_) => (true, Origin::assumed(Guess::Probed, "the proxy passes its probe on to the application")),
        None => (false, Origin::Taken(proxy.unwrap_or(first).location())),
    })
}

/// Whether an nginx configuration has a `location` for `path` that nginx answers itself.
fn nginx_answers(config: &str, path: &str) -> bool {
    config.split("location").skip(1).filter_map(|rest| rest.split_once('{')).any(|(pattern, rest)| {
        let mut words = rest.split('}').next().unwrap_or_default().split([' ', '\t', '\n', ';']);
        pattern.split_whitespace().last() == Some(path) && words.any(|word| matches!(word, "return" | "stub_status"))
    })
}

/// The run time of an init container: that in the median live pod, or else what its command sleeps.
fn init_time(app: &App<'_>, init: &PodContainer<'_>) -> (LineValue, Origin) {
    let mut samples = app.pods.iter().filter_map(|pod| init_seconds(pod, init.yaml.text_at("name")?)).collect_vec();
    samples.dyn_sort();
    if let Some((seconds, location)) = samples.get(samples.len() / 2) {
        return (toml_seconds(*seconds), Origin::Taken(*location));
    }
    let command = init.yaml.command_and_args().filter_map(YamlRef::text).collect_vec();
    let reason = "manifests do not specify how long an init container runs; live pods show it";
    (toml_millis(sleep_millis(&command).max(ASSUMED_INIT_MILLIS)), Origin::assumed(Guess::ContainerStart, reason))
}

/// The seconds for which an init container or native sidecar of a live pod delayed the next container.
pub(super) fn init_seconds(pod: &Object<'_>, name: &str) -> Option<(u64, Location)> {
    let time = |status: YamlRef<'_>, path: &str| parse_unix_seconds(status.get(path)?);
    let started =
        |status| time(status, "state.terminated.startedAt").or_else(|| time(status, "state.running.startedAt"));
    let mut statuses =
        pod.yaml.items_at("status.initContainerStatuses").skip_while(|it| it.text_at("name") != Some(name));
    let own = statuses.next()?;
    let initialized = || {
        let condition = pod.yaml.items_at("status.conditions").find(|it| it.text_at("type") == Some("Initialized"))?;
        time(condition, "lastTransitionTime").filter(|_| condition.text_at("status") == Some("True"))
    };
    // A sidecar that has restarted shows its latest start.
    let next = statuses
        .next()
        .map_or_else(initialized, |next| started(next).filter(|_| next.u64_at("restartCount") < Some(1)));
    let end = next.max(time(own, "state.terminated.finishedAt"))?;
    Some((end.checked_sub(started(own)?)?, own.location()))
}
