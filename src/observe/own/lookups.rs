//! Records what a condition reads. That finds unknown names, explains a violation, and directs a proof's faults.

use super::directory::{Directory, UnknownName};
use super::limit::LimitSet;
use super::measure::{Measure, Scope, Subject};
use super::members::Member;
use super::view::View;
use crate::base::words::{format_duration, listed};
use crate::base::{Collect, Span, VecSet, Version};
use crate::observe::ObservedEvent;
use crate::world::ids::{AppId, NodeId, PodId};

/// The most values that the message of a violation quotes. The last ones decide a condition that stops early.
const MAX_QUOTED_VALUES: usize = 4;
/// The most unusual nodes, and the most unusual pods, that it quotes. An estimate of what stays readable.
const MAX_QUOTED_OBJECTS: usize = 3;

/// What the invariants of a scenario depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watch {
    workloads: VecSet<AppId>,
    /// Whether they depend on every workload.
    pub(crate) has_all_workloads: bool,
    /// Whether a condition iterates over pods or nodes, so that no two of them are alike.
    pub(crate) iterates: bool,
    /// Whether they depend on which Ready pods really serve.
    pub(crate) reads_serving: bool,
}

impl Watch {
    pub(crate) fn contains(&self, app: AppId) -> bool {
        self.has_all_workloads || self.workloads.contains(&app)
    }

    pub(super) fn add(&mut self, app: AppId) {
        self.workloads.insert(app);
    }

    pub(crate) fn add_limits(&mut self, set: &LimitSet) {
        for gauge in &set.gauges {
            self.add_measure(set.limits[gauge.limit].measure, gauge.subject);
        }
    }

    pub(super) fn add_measure(&mut self, measure: Measure, subject: Subject) {
        self.reads_serving |= measure == Measure::ServingPods;
        match subject.target.workload() {
            Some(app) => self.add(app),
            None => self.has_all_workloads |= measure.scope() == Scope::Workloads,
        }
    }
}

/// A value that a condition has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    Measure(Measure, Subject, u32),
    /// Another figure of the cluster, by the name of its accessor.
    Figure(&'static str, i64),
    ApiServer(Version),
    /// How long a node or pod has been in a state, by the name of its accessor.
    Age(Member, &'static str, Span),
}

/// Of the nodes or pods that a condition has read, those that most likely decided it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Suspects<I> {
    /// The first ones with a value that an upgraded, healthy cluster does not have. They decide a count.
    unusual: Vec<I>,
    /// It decides a condition that stops early, such as `all`.
    last: Option<I>,
}

impl<I> Default for Suspects<I> {
    fn default() -> Self {
        Suspects { unusual: Vec::new(), last: None }
    }
}

impl<I: Copy + PartialEq> Suspects<I> {
    pub(super) fn add(&mut self, id: I, is_unusual: bool) {
        self.last = Some(id);
        if is_unusual && self.unusual.len() < MAX_QUOTED_OBJECTS && !self.unusual.contains(&id) {
            self.unusual.push(id);
        }
    }

    /// Records that an iteration has reached its end, and so did not stop because of the last object.
    pub(super) fn exhaust(&mut self) {
        self.last = None;
    }

    fn clear(&mut self) {
        self.unusual.clear();
        self.last = None;
    }

    fn iter(&self) -> impl Iterator<Item = I> {
        let earlier = self.unusual.iter().copied().filter(|id| Some(*id) != self.last);
        earlier.chain(self.last)
    }
}

/// What one evaluation has read.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Reads {
    pub(super) values: Vec<Lookup>,
    pub(super) nodes: Suspects<NodeId>,
    pub(super) pods: Suspects<PodId>,
    /// Whether it has read the time, or an age that grows.
    pub(super) has_clock: bool,
    /// Whether one of those ages is that of a state which should end.
    pub(super) has_transient_age: bool,
    /// The event from which the last of them counts.
    pub(super) onset: Option<ObservedEvent>,
    pub(super) has_losses: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Lookups {
    /// What the current evaluation has read.
    pub(super) reads: Reads,
    /// The measures in the current evaluation that can have a blind spot.
    pub(super) fallible: Vec<(Measure, Subject)>,
    pub(super) error: Option<UnknownName>,
    pub(super) watch: Watch,
}

impl Reads {
    pub(super) fn clear(&mut self) {
        self.values.clear();
        self.nodes.clear();
        self.pods.clear();
        self.has_clock = false;
        self.has_transient_age = false;
        self.onset = None;
        self.has_losses = false;
    }

    /// The last workloads whose Ready or serving pods it has counted.
    pub(super) fn counted_workloads(&self) -> Vec<AppId> {
        let mut apps = Vec::new();
        for lookup in &self.values[self.values.len().saturating_sub(MAX_QUOTED_VALUES)..] {
            if let Lookup::Measure(measure, subject, _) = lookup
                && let Some(app) = subject.target.workload().filter(|app| !apps.contains(app))
                && measure.counts_available_pods()
            {
                apps.push(app);
            }
        }
        apps
    }

    /// The values as a clause. Empty if there are none.
    pub(super) fn describe(&self, view: View<'_>, directory: &Directory) -> String {
        let first = self.values.len().saturating_sub(MAX_QUOTED_VALUES);
        let mut clauses = self.values[first..].iter().map(|lookup| lookup.describe(view, directory)).collect_vec();
        clauses.dedup();
        let mut objects = self.pods.iter().map(|pod| describe_pod(pod, view)).collect_vec();
        objects.extend(self.nodes.iter().map(|node| describe_node(node, view, directory)));
        if !objects.is_empty() {
            clauses.push(format!("it read {}", listed(&objects)));
        }
        listed(&clauses)
    }
}

impl Lookup {
    fn describe(self, view: View<'_>, directory: &Directory) -> String {
        match self {
            Lookup::Measure(measure, subject, value) => {
                format!("{} had {}", directory.title(subject.target), directory.phrase(measure, subject, value))
            }
            Lookup::Figure(name, value) => format!("{name}() was {value}"),
            Lookup::Age(member, name, age) => {
                format!("{name}() of {} was {}", member.name(view), format_duration(age.as_secs_f64()))
            }
            Lookup::ApiServer(version) => format!("an API server ran {version}"),
        }
    }
}

/// Such as `node workers-3 (1.35.4, Ready, cordoned, in zone-3)`.
pub(super) fn describe_node(id: NodeId, view: View<'_>, directory: &Directory) -> String {
    let instance = &view.instances[id];
    let status = if view.is_ready(id) { "Ready" } else { "not Ready" };
    let cordon = if view.is_cordoned(id) { ", cordoned" } else { "" };
    let zone = directory.zone_name(instance.zone);
    format!("node {} ({}, {status}{cordon}, in {zone})", instance.label, view.node(id).version)
}

/// Such as `pod web-2 (not Ready, on workers-1)`.
pub(super) fn describe_pod(id: PodId, view: View<'_>) -> String {
    let pod = view.pod(id);
    let status = match (pod.is_live(), pod.node, pod.ready) {
        (false, _, _) => "terminating",
        (true, None, _) => "Pending",
        (true, Some(_), true) if view.is_serving(id) => "Ready",
        (true, Some(_), true) => "Ready but not serving",
        (true, Some(_), false) => "not Ready",
    };
    let host = pod.node.and_then(|node| view.instances.get(node));
    let place = host.map(|host| format!(", on {}", host.label)).unwrap_or_default();
    format!("pod {} ({status}{place})", view.store.pod_label(id, view.spec))
}
