//! Evidence from a live cluster's Events that a preStop hook fails, for example because the image has no `sleep`.
//!
//! The kubelet emits `Killing` before it runs the hook, and `FailedPreStopHook` whenever the hook returns an error.
//! That includes a working hook whose container is stopped at the end of the grace period. Source: kubernetes
//! `pkg/kubelet/kuberuntime/kuberuntime_container.go`, `killContainer` and `executePreStopHook`.

use super::hooks::{PreStopEffect, analyze_pre_stop_hook};
use super::termination::DEFAULT_GRACE_PERIOD_SECONDS;
use crate::base::{Collect, VecMap};
use crate::import::apps::{App, WorkloadKind, image_name, parse_unix_seconds};
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;

/// The length of the random suffix of a generated pod name. Source: kubernetes `k8s.io/apiserver/pkg/storage/names`.
const POD_NAME_RANDOM_SUFFIX_LENGTH: usize = 5;
/// The longest time from `Killing` to the failure of a hook that cannot start, in seconds. An estimate, which allows
/// for a busy runtime and for timestamps in whole seconds.
const MAX_FAILED_START_SECONDS: u64 = 2;

/// What a `FailedPreStopHook` Event shows about the current hook, from the least to the most serious.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum HookFailure {
    /// The hook ran for its whole duration, or for the whole grace period.
    Harmless,
    /// The grace period may have cut the hook off, or the pod may have had another hook.
    Unclear,
    Early,
}

/// A `Killing` or `FailedPreStopHook` Event.
#[derive(Clone, Copy, Debug)]
struct ContainerStopEvent<'a> {
    pod: &'a str,
    /// Distinguishes the successive pods of a StatefulSet, which have the same name.
    pod_uid: Option<&'a str>,
    container: Option<&'a str>,
    failed: bool,
    unix_seconds: Option<u64>,
    yaml: YamlRef<'a>,
}

#[derive(Debug)]
pub(crate) struct PreStopHookEvents<'a> {
    stops_by_namespace: VecMap<&'a str, Vec<ContainerStopEvent<'a>>>,
}

impl<'a> PreStopHookEvents<'a> {
    pub(crate) fn new(lookup: &ObjectIndex<'a>) -> PreStopHookEvents<'a> {
        let mut stops: VecMap<&str, Vec<ContainerStopEvent<'a>>> = VecMap::new();
        for event in lookup.all_of_kind("Event") {
            if let Some(stop) = parse_stop_event(&event) {
                stops.entry(event.namespace).or_default().push(stop);
            }
        }
        stops.retain(|_, stops| stops.iter().any(|stop| stop.failed));
        PreStopHookEvents { stops_by_namespace: stops }
    }

    /// Returns the real effect of `hook`, the preStop hook of `container`, if Events show that it fails or may fail.
    /// The latest such Event comes with it.
    ///
    /// A working hook also fails when its pod is deleted with a short grace period. So this returns `None` if the hook
    /// succeeded more often than it failed, and succeeded at least once after the last failure.
    pub(crate) fn observed_effect(
        &self,
        app: &App<'_>,
        container: YamlRef<'_>,
        hook: PreStopEffect,
        lookup: &ObjectIndex<'_>,
    ) -> Option<(PreStopEffect, YamlRef<'a>)> {
        let name = container.text_at("name");
        let concerns = |stop: &&ContainerStopEvent<'_>| {
            (stop.container.is_none() || stop.container == name)
                && is_pod_of_workload(app, stop.pod)
                && !replica_set_pod_spec(app, stop.pod, lookup).is_some_and(|spec| has_other_hook(spec, container))
        };
        let stops = self.stops_by_namespace.get(app.object.namespace)?.iter().filter(concerns).collect_vec();
        let failures = stops.iter().filter(|stop| stop.failed);
        let failures = failures.map(|stop| (stop.classify_failure(&stops, app, hook, lookup), *stop)).collect_vec();
        let failures = || failures.iter().filter(|(failure, _)| *failure != HookFailure::Harmless);
        let (failure, latest) = failures().max_by_key(|(failure, stop)| (*failure, stop.unix_seconds))?;
        let failed = failures().map(|(_, stop)| stop.pod).collect_set();
        let succeeded = stops.iter().filter(|stop| !stop.failed && !failed.contains(stop.pod)).collect_vec();
        let works =
            succeeded.len() > failed.len() && succeeded.iter().any(|stop| stop.unix_seconds > latest.unix_seconds);
        let effect = match failure {
            HookFailure::Early => PreStopEffect::NoDelay { reason: "fails, according to a FailedPreStopHook event" },
            HookFailure::Harmless | HookFailure::Unclear => PreStopEffect::Estimated {
                millis: hook.sigterm_delay_millis(),
                reason: "a FailedPreStopHook event is taken to come from a grace period that cut the hook off",
            },
        };
        (!works).then_some((effect, latest.yaml))
    }
}

impl ContainerStopEvent<'_> {
    /// Interprets this `FailedPreStopHook` Event by the time since its pod's `Killing` Event, which may be in `stops`.
    fn classify_failure(
        &self,
        stops: &[&ContainerStopEvent<'_>],
        app: &App<'_>,
        hook: PreStopEffect,
        lookup: &ObjectIndex<'_>,
    ) -> HookFailure {
        let pod_spec = replica_set_pod_spec(app, self.pod, lookup);
        let grace = pod_spec.unwrap_or(app.pod_spec).u64_at("terminationGracePeriodSeconds");
        let (grace, duration) =
            (grace.unwrap_or(DEFAULT_GRACE_PERIOD_SECONDS), hook.sigterm_delay_millis().div_ceil(1000));
        let killings = stops.iter().filter(|stop| !stop.failed && (stop.pod, stop.pod_uid) == (self.pod, self.pod_uid));
        let ran_for = killings.filter_map(|start| self.unix_seconds?.checked_sub(start.unix_seconds?)).min();
        match ran_for {
            Some(seconds) if seconds >= duration.min(grace).max(1) => HookFailure::Harmless,
            // Without its ReplicaSet, the pod may have had a shorter grace period than the current template.
            Some(seconds) if seconds > MAX_FAILED_START_SECONDS && pod_spec.is_none() => HookFailure::Unclear,
            None if duration >= grace => HookFailure::Unclear,
            _ if pod_spec.is_none() && is_from_old_replica_set(app, self.pod) => HookFailure::Unclear,
            _ => HookFailure::Early,
        }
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
    let time = times.iter().find_map(|path| parse_unix_seconds(event.yaml.get(path)?));
    let (pod, pod_uid) = (subject.text_at("name")?, subject.text_at("uid"));
    Some(ContainerStopEvent { pod, pod_uid, container, failed, unix_seconds: time, yaml: reason })
}

/// Whether a pod belongs to the workload. A deleted pod is not in the input, so the pod's name decides.
pub(in crate::import) fn is_pod_of_workload(app: &App<'_>, pod_name: &str) -> bool {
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

/// The name of the ReplicaSet of a Deployment's pod.
fn replica_set_name(pod_name: &str) -> Option<&str> {
    pod_name.rsplit_once('-').map(|(set, _)| set)
}

/// The pod spec from which a pod was created, if its ReplicaSet is in the input.
fn replica_set_pod_spec<'a>(app: &App<'_>, pod_name: &str, lookup: &ObjectIndex<'a>) -> Option<YamlRef<'a>> {
    lookup.get("ReplicaSet", app.object.namespace, replica_set_name(pod_name)?)?.yaml.get("spec.template.spec")
}

/// Whether the workload has live pods, and all of them come from another ReplicaSet than this pod.
fn is_from_old_replica_set(app: &App<'_>, pod_name: &str) -> bool {
    let own = replica_set_name(pod_name);
    let is_newer = |pod: &Object<'_>| {
        pod.owner_kind_and_name().is_some_and(|(kind, name)| kind == "ReplicaSet" && Some(name) != own)
    };
    !app.pods.is_empty() && app.pods.iter().all(is_newer)
}

/// Whether `container` has another preStop hook in an earlier pod spec, or runs it in another image. A new tag does not
/// count, because it rarely adds a program.
fn has_other_hook(earlier_spec: YamlRef<'_>, container: YamlRef<'_>) -> bool {
    let is_same = |earlier: &YamlRef<'_>| earlier.text_at("name") == container.text_at("name");
    earlier_spec.items_at("containers").filter(is_same).any(|earlier| {
        earlier.get("lifecycle.preStop").map(analyze_pre_stop_hook)
            != container.get("lifecycle.preStop").map(analyze_pre_stop_hook)
            || !pre_stop_command(earlier).eq(pre_stop_command(container))
            || image_name(earlier) != image_name(container)
    })
}

fn pre_stop_command(container: YamlRef<'_>) -> impl Iterator<Item = &str> {
    container.items_at("lifecycle.preStop.exec.command").filter_map(YamlRef::text)
}
