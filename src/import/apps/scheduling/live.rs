//! Imports the pods of a live cluster as the initial state: the node of each pod, and whether it is Ready.

use crate::base::words::counted;
use crate::base::{Collect, DynSort, first_some};
use crate::import::apps::scheduling::inventory::NodeInventory;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, toml_array, toml_table};
use crate::import::syntax::tree::YamlRef;

/// The `state.waiting.reason` values of a container whose pod is starting normally.
const NORMAL_STARTUP_WAITING_REASONS: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// A pod's `state` in a scenario, from the healthiest to the least healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PodState {
    Ready,
    Unready,
    NotStarting,
    Pending,
}

#[derive(Clone, Copy, Debug)]
struct InitialPod<'a> {
    /// The name of the pod's node. `None` if the pod is not scheduled, or if its node is not in the input.
    node: Option<&'a str>,
    state: PodState,
}

impl InitialPod<'_> {
    fn to_toml(self) -> LineValue {
        let state = match self.state {
            PodState::Ready => "ready",
            PodState::Unready => "unready",
            PodState::NotStarting => "not-starting",
            PodState::Pending => "pending",
        };
        match self.node {
            Some(node) if self.state == PodState::Ready => node.into(),
            Some(node) => toml_table([("node", node.into()), ("state", state.into())]),
            None => toml_table([("state", state.into())]),
        }
    }
}

/// Sets the workload's `pods` key: the node and state of each pod. `has_quota` is true if a simulated ResourceQuota can
/// explain missing pods.
pub(crate) fn add_initial_pods(app: &mut App<'_>, inventory: &NodeInventory, has_quota: bool) {
    if app.workload_kind == WorkloadKind::DaemonSet {
        return report_unready_daemons(app);
    }
    let wanted = app.replicas.value as usize;
    let is_live = app.object.yaml.get("status.observedGeneration").is_some();
    let mut pods = app.pods.iter().map(|pod| initial_pod_from_live_pod(pod, inventory)).collect_vec();
    // If a live workload has fewer pods than replicas, their creation may have failed. In that case the missing pods
    // must not count as healthy for its PodDisruptionBudget.
    let creation_failed = is_live && !has_quota && !all_replicas_available(app);
    let missing =
        InitialPod { node: None, state: if creation_failed { PodState::NotStarting } else { PodState::Ready } };
    if let Some(by_ordinal) = order_pods_by_ordinal(app, &pods, missing) {
        pods = by_ordinal;
    } else {
        // During a rollout there are more pods than replicas. Keep the healthiest pods.
        pods.dyn_sort_by_key(|pod| pod.state);
        report_surplus_pods(app, &pods);
    }
    if pods.is_empty() && is_live {
        let count = |path: &str| app.object.yaml.u64_at(path).unwrap_or(0) as usize;
        pods = vec![InitialPod { node: None, state: PodState::Ready }; count("status.readyReplicas").min(wanted)];
        let existing_count = count("status.replicas").clamp(pods.len(), wanted);
        pods.resize(existing_count, InitialPod { node: None, state: PodState::Unready });
    }
    let waits_in_order = app.workload_kind == WorkloadKind::StatefulSet
        && app.object.yaml.text_at("spec.podManagementPolicy") != Some("Parallel")
        && pods.iter().any(|pod| pod.state != PodState::Ready);
    let declared = app.object.yaml.u64_at("spec.replicas").map_or(wanted, |count| wanted.min(count as usize));
    if missing.state != PodState::Ready && !waits_in_order {
        pods.resize(pods.len().max(declared), missing);
    }
    pods.truncate(wanted);
    if pods.iter().any(|pod| pod.node.is_some() || pod.state != PodState::Ready) {
        let at = first_some([app.pods.first().map(|pod| pod.yaml), app.object.yaml.field("status")])
            .unwrap_or(app.object.yaml);
        app.table.add_from_input("pods", toml_array(pods.iter().map(|pod| pod.to_toml())), at.location());
    }
}

/// A scenario has no state for a DaemonSet's pods. No drain evicts them, but a tool that validates the cluster waits
/// for the critical ones.
fn report_unready_daemons(app: &mut App<'_>) {
    let is_critical = app.pod_spec.text_at("priorityClassName").is_some_and(|name| name.starts_with("system-"));
    let Some(pod) = app.pods.iter().find(|pod| is_critical && pod_state(pod) != PodState::Ready) else { return };
    let message = format!(
        "the critical pod {} of {} is not Ready, which can block the upgrade; it is simulated as healthy",
        pod.name,
        app.object.display_name()
    );
    let fix = "repair the pod, and dump the cluster again";
    let gap = UnsimulatedInput::for_unsupported_field("status", &app.object, message, fix);
    app.table.unsimulated_inputs.push(gap);
}

/// Adds a gap if pods that are not Ready are left out of the simulation, because a tool that validates the cluster
/// would wait for them, and an evicted pod may be replaced by one like them. `pods` has the healthiest first.
fn report_surplus_pods(app: &mut App<'_>, pods: &[InitialPod<'_>]) {
    let declared = app.object.yaml.u64_at("spec.replicas").unwrap_or(0) as usize;
    let surplus = pods.iter().skip(declared.max(app.replicas.value as usize));
    let unready = surplus.filter(|pod| pod.state != PodState::Ready).count();
    if unready == 0 {
        return;
    }
    let message = format!(
        "{} has an unfinished rollout: beyond its replicas it has {} Pending or not Ready, which can block the upgrade",
        app.object.display_name(),
        if unready == 1 { "1 pod that is".to_owned() } else { format!("{} that are", counted(unready as u64, "pod")) }
    );
    let fix = "finish or undo the rollout, and dump the cluster again";
    let gap = UnsimulatedInput::for_unsupported_field("rollout", &app.object, message, fix);
    app.table.unsimulated_inputs.push(gap);
}

/// Whether the workload's `status` shows all its replicas as available. Only a Deployment counts those that it lacks.
/// Source: kubernetes `pkg/controller/deployment/sync.go`, `calculateStatus`.
fn all_replicas_available(app: &App<'_>) -> bool {
    let count = |field| app.object.yaml.field("status")?.u64_at(field);
    let Some(available) = count("availableReplicas") else { return false };
    let lacks_none = match app.object.kind_name == "Deployment" {
        true => count("unavailableReplicas").is_none_or(|unavailable| unavailable == 0),
        false => app.object.yaml.u64_at("spec.replicas") == Some(available),
    };
    lacks_none && count("replicas") == Some(available)
}

/// Orders a StatefulSet's pods by ordinal and fills unused ordinals with `placeholder`. `None` unless every name has a
/// valid ordinal.
fn order_pods_by_ordinal<'a>(
    app: &App<'_>,
    pods: &[InitialPod<'a>],
    placeholder: InitialPod<'a>,
) -> Option<Vec<InitialPod<'a>>> {
    if app.workload_kind != WorkloadKind::StatefulSet {
        return None;
    }
    let first = app.object.yaml.u64_at("spec.ordinals.start").unwrap_or(0) as usize;
    let mut ordered = Vec::new();
    for (object, pod) in app.pods.iter().zip(pods) {
        let ordinal = object.name.strip_prefix(app.object.name)?.strip_prefix('-')?.parse::<usize>().ok()?;
        let index = ordinal.checked_sub(first).filter(|index| *index < app.replicas.value as usize)?;
        ordered.resize(ordered.len().max(index + 1), placeholder);
        ordered[index] = *pod;
    }
    Some(ordered)
}

/// Whether the workload has a Ready pod when the simulation starts.
pub(crate) fn has_ready_pod(app: &App<'_>) -> bool {
    let status = app.object.yaml.field("status").filter(|status| status.field("observedGeneration").is_some());
    if app.workload_kind != WorkloadKind::DaemonSet && app.replicas.value == 0 {
        false
    } else if app.pods.is_empty() {
        status.is_none_or(|status| status.u64_at("readyReplicas").or(status.u64_at("numberReady")) > Some(0))
    } else {
        app.pods.iter().any(|pod| pod_state(pod) == PodState::Ready)
    }
}

fn initial_pod_from_live_pod<'a>(pod: &Object<'a>, inventory: &NodeInventory) -> InitialPod<'a> {
    let node = pod.yaml.text_at("spec.nodeName").filter(|name| inventory.names.contains(*name));
    InitialPod { node, state: pod_state(pod) }
}

/// Classifies a live pod. One that is still starting normally counts as Ready.
fn pod_state(pod: &Object<'_>) -> PodState {
    let is_false = |kind: &str| {
        let matches = |at: YamlRef<'_>| at.text_at("type") == Some(kind) && at.text_at("status") != Some("True");
        pod.yaml.items_at("status.conditions").any(matches)
    };
    let statuses =
        || pod.yaml.items_at("status.containerStatuses").chain(pod.yaml.items_at("status.initContainerStatuses"));
    let is_stuck = |at: YamlRef<'_>| {
        at.text_at("state.waiting.reason").is_some_and(|reason| !NORMAL_STARTUP_WAITING_REASONS.contains(&reason))
    };
    let node = pod.yaml.text_at("spec.nodeName").filter(|name| !name.is_empty());
    match pod.yaml.text_at("status.phase") {
        _ if node.is_none() && is_false("PodScheduled") => PodState::Pending,
        Some("Pending") if statuses().any(is_stuck) => PodState::NotStarting,
        Some("Pending") => PodState::Ready,
        _ if is_false("Ready") => PodState::Unready,
        _ => PodState::Ready,
    }
}
