//! Imports the pods of a live cluster as the initial state: the node of each pod, and whether it is Ready.

use super::{App, Shape};
use crate::base::ColdSort;
use crate::import::inventory::Inventory;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::{list, quoted};

/// The `state.waiting.reason` values of a container whose pod is starting normally.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// A pod's `state` in a scenario, from the healthiest to the least healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Ready,
    Unready,
    NotStarting,
    Pending,
}

#[derive(Clone, Copy, Debug)]
struct InitialPod<'a> {
    /// `None` if the pod is not scheduled, or if its node is not in the input.
    node: Option<&'a str>,
    state: State,
}

impl InitialPod<'_> {
    fn to_toml(self) -> String {
        let state = match self.state {
            State::Ready => "ready",
            State::Unready => "unready",
            State::NotStarting => "not-starting",
            State::Pending => "pending",
        };
        match self.node {
            Some(node) if self.state == State::Ready => quoted(node),
            Some(node) => format!("{{ node = {}, state = \"{state}\" }}", quoted(node)),
            None => format!("{{ state = \"{state}\" }}"),
        }
    }
}

/// Sets the workload's `pods` key: the node and state of each pod. `has_quota` is true if a simulated ResourceQuota can
/// explain missing pods.
pub(in crate::import) fn rows(app: &mut App<'_>, inventory: &Inventory, has_quota: bool) {
    if app.shape == Shape::DaemonSet {
        return;
    }
    let wanted = app.replicas.value as usize;
    let is_live = app.object.at.get("status.observedGeneration").is_some();
    let mut pods: Vec<InitialPod<'_>> = app.pods.iter().map(|pod| initial(pod, inventory)).collect();
    // Pods that a live workload failed to create must not count as healthy for its PodDisruptionBudget.
    let has_failed = is_live && !has_quota && !is_satisfied(app);
    let missing = InitialPod { node: None, state: if has_failed { State::NotStarting } else { State::Ready } };
    if let Some(by_ordinal) = by_ordinal(app, &pods, missing) {
        pods = by_ordinal;
    } else {
        // During a rollout there are more pods than replicas. Keep the healthiest pods.
        pods.cold_sort_by_key(|pod| pod.state);
    }
    if pods.is_empty() && is_live {
        let count = |path: &str| app.object.at.count_at(path).unwrap_or(0) as usize;
        pods = vec![InitialPod { node: None, state: State::Ready }; count("status.readyReplicas").min(wanted)];
        pods.resize(
            count("status.replicas").clamp(pods.len(), wanted),
            InitialPod { node: None, state: State::Unready },
        );
    }
    let waits_in_order = app.shape == Shape::StatefulSet
        && app.object.at.text_at("spec.podManagementPolicy") != Some("Parallel")
        && pods.iter().any(|pod| pod.state != State::Ready);
    let declared = app.object.at.count_at("spec.replicas").map_or(wanted, |count| wanted.min(count as usize));
    if missing.state != State::Ready && !waits_in_order {
        pods.resize(pods.len().max(declared), missing);
    }
    pods.truncate(wanted);
    if pods.iter().any(|pod| pod.node.is_some() || pod.state != State::Ready) {
        let at = app.pods.first().map(|pod| pod.at).or(app.object.at.key("status")).unwrap_or(app.object.at);
        app.table.taken("pods", list(pods.iter().map(|pod| pod.to_toml())), at.spot());
    }
}

/// Whether the Deployment's status shows all its replicas as available, so that a higher `spec.replicas` must be a
/// later change. Source: kubernetes `pkg/controller/deployment/sync.go`, `calculateStatus`.
fn is_satisfied(app: &App<'_>) -> bool {
    let count = |field| app.object.at.key("status")?.count_at(field);
    app.object.word == "Deployment"
        && count("availableReplicas").is_some_and(|available| count("replicas") == Some(available))
        && count("unavailableReplicas").is_none_or(|unavailable| unavailable == 0)
}

/// Orders a StatefulSet's pods by ordinal and fills unused ordinals with `missing`. `None` unless every name has a
/// valid ordinal.
fn by_ordinal<'a>(app: &App<'_>, pods: &[InitialPod<'a>], missing: InitialPod<'a>) -> Option<Vec<InitialPod<'a>>> {
    if app.shape != Shape::StatefulSet {
        return None;
    }
    let first = app.object.at.count_at("spec.ordinals.start").unwrap_or(0) as usize;
    let mut ordered = Vec::new();
    for (object, pod) in app.pods.iter().zip(pods) {
        let ordinal = object.name.strip_prefix(app.object.name)?.strip_prefix('-')?.parse::<usize>().ok()?;
        let index = ordinal.checked_sub(first).filter(|index| *index < app.replicas.value as usize)?;
        ordered.resize(ordered.len().max(index + 1), missing);
        ordered[index] = *pod;
    }
    Some(ordered)
}

/// Whether the workload has a Ready pod when the simulation starts.
pub(in crate::import) fn has_ready_pod(app: &App<'_>) -> bool {
    let status = app.object.at.key("status").filter(|status| status.key("observedGeneration").is_some());
    if app.shape != Shape::DaemonSet && app.replicas.value == 0 {
        false
    } else if app.pods.is_empty() {
        status.is_none_or(|status| status.count_at("readyReplicas").or(status.count_at("numberReady")) > Some(0))
    } else {
        app.pods.iter().any(|pod| state(pod) == State::Ready)
    }
}

fn initial<'a>(pod: &Object<'a>, inventory: &Inventory) -> InitialPod<'a> {
    let node = pod.at.text_at("spec.nodeName").filter(|name| inventory.names.contains(*name));
    InitialPod { node, state: state(pod) }
}

/// Classifies a live pod. One that is still starting normally counts as Ready.
fn state(pod: &Object<'_>) -> State {
    let is_false = |kind: &str| {
        let matches = |at: At<'_>| at.text_at("type") == Some(kind) && at.text_at("status") != Some("True");
        pod.at.list("status.conditions").any(matches)
    };
    let statuses = || pod.at.list("status.containerStatuses").chain(pod.at.list("status.initContainerStatuses"));
    let is_stuck = |at: At<'_>| at.text_at("state.waiting.reason").is_some_and(|reason| !STARTING.contains(&reason));
    let node = pod.at.text_at("spec.nodeName").filter(|name| !name.is_empty());
    match pod.at.text_at("status.phase") {
        _ if node.is_none() && is_false("PodScheduled") => State::Pending,
        Some("Pending") if statuses().any(is_stuck) => State::NotStarting,
        Some("Pending") => State::Ready,
        _ if is_false("Ready") => State::Unready,
        _ => State::Ready,
    }
}
