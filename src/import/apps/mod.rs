//! Workloads to apps: one file for each thing that an app's table says.

pub(super) mod affinity;
pub(super) mod balancers;
pub(super) mod budgets;
mod calls;
pub(super) mod clouds;
pub(super) mod custom;
pub(super) mod entries;
mod hook_events;
pub(super) mod hooks;
mod label_index;
mod limit_ranges;
pub(super) mod live;
pub(super) mod lookup;
pub(super) mod mesh;
pub(super) mod operated;
pub(super) mod placement;
pub(super) mod pod;
pub(super) mod probes;
pub(super) mod protection;
pub(super) mod quotas;
mod requests;
pub(super) mod role_evidence;
mod roles;
pub(super) mod rollout;
mod routers;
pub(super) mod routes;
pub(super) mod scaling;
pub(super) mod services;
mod sigterm;
pub(super) mod termination;
mod unreached;
pub(super) mod volumes;
pub(super) mod webhooks;
pub(super) mod workloads;

use super::kinds::Kind;
use super::node::At;
use super::objects::{Labels, Object};
use super::selector::Selector;
use super::sheet::{Known, Table};

/// What runs an app's pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    /// Nobody: a pod on its own.
    Pod,
}

impl Shape {
    /// The word in a scenario.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Shape::Deployment => "Deployment",
            Shape::StatefulSet => "StatefulSet",
            Shape::DaemonSet => "DaemonSet",
            Shape::Job => "Job",
            Shape::Pod => "Pod",
        }
    }
}

/// A workload on its way to be an app.
#[derive(Clone, Debug)]
pub(super) struct App<'a> {
    /// Its name in the scenario.
    pub(super) name: String,
    /// The object that says so.
    pub(super) object: Object<'a>,
    pub(super) shape: Shape,
    /// The pods' `spec`; of a custom resource its own.
    pub(super) pod: At<'a>,
    /// The pods' labels.
    pub(super) labels: Labels<'a>,
    pub(super) replicas: Known<u32>,
    /// The PodDisruptionBudget that selects its pods and no others.
    pub(super) budget: Option<Object<'a>>,
    /// Its Pod objects in the input, without terminating and finished ones.
    pub(super) pods: Vec<Object<'a>>,
    pub(super) table: Table,
}

impl<'a> App<'a> {
    /// Its containers, those that start first left out.
    pub(super) fn containers(&self) -> impl Iterator<Item = At<'a>> + Clone + use<'a> {
        // From 1.29 an init container that always restarts runs beside the others.
        let sidecar = |at: &At<'a>| at.text_at("restartPolicy") == Some("Always");
        self.pod.list("containers").chain(self.pod.list("initContainers").filter(sidecar))
    }

    /// Which of its pods a selector in `namespace` matches. Live pods can have labels that their template lacks.
    fn selection(&self, namespace: &str, selector: &Selector) -> Selection {
        if self.object.namespace != namespace {
            return Selection::None;
        }
        // The labels of a workload that is known only by its pods are those of the first pod.
        if self.object.kind != Kind::Pod && selector.fits(&self.labels) {
            return Selection::All;
        }
        match self.pods.iter().filter(|pod| selector.fits(&pod.labels())).count() {
            0 => Selection::None,
            count if count == self.pods.len() => Selection::All,
            count => Selection::Some(count),
        }
    }

    /// Whether simulated requests reach its pods.
    pub(super) fn has_clients(&self) -> bool {
        self.table.rows.iter().any(|row| row.key.starts_with("traffic.") || row.key == "router")
    }
}

/// How many of a workload's pods a selector matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Selection {
    None,
    Some(usize),
    All,
}

/// The name of a container's image, without registry, path, tag and digest.
fn image_name(container: At<'_>) -> &str {
    let reference = container.text_at("image").unwrap_or_default().split('@').next().unwrap_or_default();
    reference.rsplit('/').next().and_then(|name| name.split(':').next()).unwrap_or_default()
}

/// An RFC 3339 timestamp in seconds since the Unix epoch.
fn timestamp(at: At<'_>) -> Option<u64> {
    let time = humantime::parse_rfc3339_weak(at.text()?).ok()?;
    Some(time.duration_since(std::time::UNIX_EPOCH).ok()?.as_secs())
}
