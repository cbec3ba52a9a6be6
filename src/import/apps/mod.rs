//! Workloads to apps: one file for each thing that an app's table says.

pub(super) mod affinity;
pub(super) mod balancers;
pub(super) mod budgets;
pub(super) mod calls;
pub(super) mod entries;
pub(super) mod hooks;
mod limit_ranges;
pub(super) mod live;
pub(super) mod mesh;
pub(super) mod operated;
pub(super) mod placement;
pub(super) mod pod;
pub(super) mod protection;
pub(super) mod quotas;
pub(super) mod rollout;
pub(super) mod routers;
pub(super) mod scaling;
pub(super) mod services;
pub(super) mod unsaid;
pub(super) mod volumes;
pub(super) mod webhooks;
pub(super) mod workloads;

use super::node::At;
use super::objects::{Labels, Object};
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

    /// Whether it is in this namespace and has pods with these labels.
    pub(super) fn is_selected(&self, namespace: &str, selector: &super::selector::Selector) -> bool {
        self.object.namespace == namespace && selector.fits(&self.labels)
    }
}
