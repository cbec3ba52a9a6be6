//! Evidence from a live cluster's Events that a preStop hook fails, for example because the image has no `sleep`.

use std::collections::BTreeMap;

use super::hooks::analyze_pre_stop_hook;
use crate::base::Collect;
use crate::import::apps::{App, WorkloadKind, parse_timestamp_to_unix_seconds};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;

/// The length of the random suffix of a generated pod name. Source: kubernetes `k8s.io/apiserver/pkg/storage/names`.
const POD_NAME_RANDOM_SUFFIX_LENGTH: usize = 5;

/// A `Killing` or `FailedPreStopHook` Event.
#[derive(Clone, Copy, Debug)]
struct ContainerStopEvent<'a> {
    pod: &'a str,
    container: Option<&'a str>,
    failed: bool,
    unix_seconds: Option<u64>,
    yaml: YamlRef<'a>,
}

#[derive(Debug)]
pub(crate) struct PreStopHookEvents<'a> {
    stops_by_namespace: BTreeMap<&'a str, Vec<ContainerStopEvent<'a>>>,
}

impl<'a> PreStopHookEvents<'a> {
    pub(crate) fn new(lookup: &ObjectIndex<'a>) -> PreStopHookEvents<'a> {
        let mut stops: BTreeMap<&str, Vec<ContainerStopEvent<'a>>> = BTreeMap::new();
        for event in lookup.all_of_kind("Event") {
            if let Some(stop) = parse_stop_event(&event) {
                stops.entry(event.namespace).or_default().push(stop);
            }
        }
        stops.retain(|_, stops| stops.iter().any(|stop| stop.failed));
        PreStopHookEvents { stops_by_namespace: stops }
    }

    /// Returns the latest Event that shows the preStop hook of `container` failing.
    ///
    /// A working hook also fails when its pod is deleted with a short grace period. So this returns `None` if the hook
    /// succeeded more often than it failed, and succeeded at least once after the last failure.
    pub(crate) fn latest_pre_stop_failure_event(
        &self,
        app: &App<'_>,
        container: YamlRef<'_>,
        lookup: &ObjectIndex<'_>,
    ) -> Option<YamlRef<'a>> {
        let name = container.text_at("name");
        let concerns = |stop: &&ContainerStopEvent<'_>| {
            (stop.container.is_none() || stop.container == name)
                && is_pod_of_workload(app, stop.pod)
                && !pod_has_outdated_pre_stop_hook(app, stop.pod, container, lookup)
        };
        let stops = self.stops_by_namespace.get(app.object.namespace)?.iter().filter(concerns).collect_vec();
        let latest = stops.iter().filter(|stop| stop.failed).max_by_key(|stop| stop.unix_seconds)?;
        let failed = stops.iter().filter(|stop| stop.failed).map(|stop| stop.pod).collect_set();
        let succeeded = stops.iter().filter(|stop| !failed.contains(stop.pod)).collect_vec();
        let works =
            succeeded.len() > failed.len() && succeeded.iter().any(|stop| stop.unix_seconds > latest.unix_seconds);
        (!works).then_some(latest.yaml)
    }
}

/// Parses a `Killing` or `FailedPreStopHook` Event of the core API or of `events.k8s.io`.
fn parse_stop_event<'a>(event: &Object<'a>) -> Option<ContainerStopEvent<'a>> {
    let reason = event.yaml.field("reason")?;
    let failed = match reason.text()? {
        "FailedPreStopHook" => true,
        "Killing" => false,
        _ => return None,
    };
    let subject = event.yaml.field("involvedObject").or(event.yaml.field("regarding"))?;
    let container = subject.text_at("fieldPath").and_then(|path| path.split_once('{')?.1.strip_suffix('}'));
    let times = ["lastTimestamp", "deprecatedLastTimestamp", "eventTime", "metadata.creationTimestamp"];
    let time = times.iter().find_map(|path| parse_timestamp_to_unix_seconds(event.yaml.get(path)?));
    Some(ContainerStopEvent { pod: subject.text_at("name")?, container, failed, unix_seconds: time, yaml: reason })
}

/// Whether a pod belongs to the workload. A deleted pod is not in the input, so the pod's name decides.
fn is_pod_of_workload(app: &App<'_>, pod_name: &str) -> bool {
    let Some(rest) = pod_name.strip_prefix(app.object.name) else { return false };
    // Generated pod name suffixes have no vowels. This distinguishes `web-x7k2p` from a pod of `web-api`.
    let is_generated = |part: &str| !part.is_empty() && !part.contains(['a', 'e', 'i', 'o', 'u', '-']);
    let is_suffix = |part: &str| part.len() == POD_NAME_RANDOM_SUFFIX_LENGTH && is_generated(part);
    let Some(rest) = rest.strip_prefix('-') else { return rest.is_empty() && app.workload_kind == WorkloadKind::Pod };
    match app.workload_kind {
        WorkloadKind::Deployment => {
            rest.split_once('-').map_or(is_suffix(rest), |(hash, suffix)| is_generated(hash) && is_suffix(suffix))
        }
        WorkloadKind::StatefulSet => rest.parse::<u32>().is_ok(),
        WorkloadKind::DaemonSet | WorkloadKind::Job => is_suffix(rest),
        WorkloadKind::Pod => false,
    }
}

/// Whether the pod came from a ReplicaSet whose preStop hook differs from the current one.
fn pod_has_outdated_pre_stop_hook(
    app: &App<'_>,
    pod_name: &str,
    container: YamlRef<'_>,
    lookup: &ObjectIndex<'_>,
) -> bool {
    let set = pod_name.rsplit_once('-').and_then(|(set, _)| lookup.get("ReplicaSet", app.object.namespace, set));
    let containers = set.into_iter().flat_map(|set| set.yaml.items_at("spec.template.spec.containers"));
    let mut earlier = containers.filter(|earlier| earlier.text_at("name") == container.text_at("name"));
    earlier.any(|earlier| {
        earlier.get("lifecycle.preStop").map(analyze_pre_stop_hook)
            != container.get("lifecycle.preStop").map(analyze_pre_stop_hook)
            || !pre_stop_command(earlier).eq(pre_stop_command(container))
    })
}

fn pre_stop_command(container: YamlRef<'_>) -> impl Iterator<Item = &str> {
    container.items_at("lifecycle.preStop.exec.command").filter_map(YamlRef::text)
}
