//! Limits on measures, and the objects to which they apply.

use super::directory::Directory;
use super::measure::{Measure, Scope, Subject};
use super::members::{MemberKind, Status};
use super::view::{View, affected_node, changed_pod};
use crate::base::{IdVec, IntOrPercent, Ratio, Span};
use crate::world::ids::AppId;
use crate::world::messages::fact::Fact;
use crate::world::spec::Spec;

/// Which end of a measure's range is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Min,
    Max,
}

impl Side {
    pub(crate) const fn key(self) -> &'static str {
        match self {
            Side::Min => "min",
            Side::Max => "max",
        }
    }

    /// The words before a limit that describe the values beyond it.
    pub(crate) const fn beyond(self) -> &'static str {
        match self {
            Side::Min => "fewer than",
            Side::Max => "more than",
        }
    }

    /// Orders values so that the worse one is greater.
    const fn badness(self, value: i64) -> i64 {
        match self {
            Side::Min => -value,
            Side::Max => value,
        }
    }

    /// How far `value` is beyond `limit`, or 0.
    pub(crate) const fn excess(self, value: u32, limit: u32) -> u32 {
        match self {
            Side::Min => limit.saturating_sub(value),
            Side::Max => value.saturating_sub(limit),
        }
    }
}

/// `None` allows any value.
pub(crate) type Bound = Option<IntOrPercent>;

/// The state that a limit with `per = "node"` or `per = "pod"` forbids. Each object has the value 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lapse {
    pub(crate) kind: MemberKind,
    pub(crate) status: Status,
    pub(crate) side: Side,
}

impl Lapse {
    /// The state that a limit on each node or pod forbids, and the side on which the measure shows it. `None` if the
    /// measure has no value for a single one.
    pub(crate) const fn of(measure: Measure) -> Option<Lapse> {
        let (kind, status, side) = match measure {
            Measure::ReadyPods => (MemberKind::Pod, Status::Unready, Side::Min),
            Measure::ServingPods => (MemberKind::Pod, Status::NotServing, Side::Min),
            Measure::UnavailablePods => (MemberKind::Pod, Status::Unready, Side::Max),
            Measure::PendingPods => (MemberKind::Pod, Status::Pending, Side::Max),
            Measure::ReadyNodes => (MemberKind::Node, Status::Unready, Side::Min),
            Measure::CordonedNodes => (MemberKind::Node, Status::Cordoned, Side::Max),
            Measure::UnreadyNodes => (MemberKind::Node, Status::Unready, Side::Max),
            Measure::PodsPerNode
            | Measure::PodMoves
            | Measure::ReplicaMoves
            | Measure::KilledTasks
            | Measure::LeaderChanges
            | Measure::CordonedZones
            | Measure::ExtraNodes
            | Measure::EtcdMembersUp
            | Measure::EtcdLeaderChanges => return None,
        };
        Some(Lapse { kind, status, side })
    }

    /// The value of an object that is in the state, or is not.
    pub(crate) const fn value(self, has_lapsed: bool) -> u32 {
        match self.side {
            Side::Min => !has_lapsed as u32,
            Side::Max => has_lapsed as u32,
        }
    }
}

/// An entry of `[invariant]`.
#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) name: String,
    pub(crate) measure: Measure,
    pub(crate) side: Side,
    /// The bound from each number of faults on, in ascending order from 0.
    pub(crate) bounds: Vec<(u32, Bound)>,
    /// Whether only the value at the end of the run counts.
    pub(crate) is_at_end: bool,
    /// The key `for`: how long the bound may be exceeded at a stretch.
    pub(crate) grace: Option<Span>,
    /// Set if the limit applies to each node or pod by itself.
    pub(crate) lapse: Option<Lapse>,
}

impl Limit {
    pub(crate) fn bound(&self, faults: u32) -> Bound {
        self.bounds.iter().rfind(|(from, _)| *from <= faults)?.1
    }

    /// The bound as a count. A percentage is never rounded in the plan's favor.
    pub(crate) fn count(&self, faults: u32, total: u32) -> Option<u32> {
        let bound = self.bound(faults)?;
        Some(match self.side {
            Side::Min => bound.of_rounding_up(total),
            Side::Max => bound.of_rounding_down(total),
        })
    }

    /// Whether a recovery counts, so that the worst value alone does not decide.
    pub(crate) const fn allows_recovery(&self) -> bool {
        self.is_at_end || self.grace.is_some()
    }

    pub(super) fn is_relative(&self) -> bool {
        self.bounds.iter().any(|(_, bound)| matches!(bound, Some(IntOrPercent::Percent(_))))
    }

    /// Orders the readings of all objects and runs, so that the worst is the greatest.
    pub(crate) fn rank(&self, value: u32, total: u32) -> i64 {
        let share = i64::from(value) * i64::from(Ratio::ONE.ppm()) / i64::from(total.max(1));
        self.side.badness(share)
    }
}

/// The key of a limit among the locations of workloads, whose names have no dot.
pub(crate) fn location_key(name: &str) -> String {
    format!("invariant.{name}")
}

/// Names an invariant for the one object with this label, or for the cluster if that is empty.
pub(crate) fn claim_key(name: &str, label: &str) -> String {
    if label.is_empty() { name.to_owned() } else { format!("{name}@{label}") }
}

/// One of the objects or zones to which a limit applies.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gauge {
    /// An index into [`LimitSet::limits`].
    pub(crate) limit: usize,
    pub(crate) subject: Subject,
}

/// The limits of a scenario, with the gauges that each kind of event can change.
#[derive(Debug, Default)]
pub(crate) struct LimitSet {
    /// Sorted by name.
    pub(crate) limits: Vec<Limit>,
    pub(crate) gauges: Vec<Gauge>,
    pub(crate) directory: Directory,
    on_workload: IdVec<AppId, Vec<usize>>,
    /// The gauges of `on_workload` that count serving pods.
    on_serving: IdVec<AppId, Vec<usize>>,
    /// The gauges that measure all workloads together, as indices into `gauges`.
    on_new_pod: Vec<usize>,
    /// The gauges of `on_new_pod` that the later changes of a pod affect too.
    on_any_pod: Vec<usize>,
    on_nodes: Vec<usize>,
    on_etcd: Vec<usize>,
}

impl LimitSet {
    pub(crate) fn new(directory: Directory) -> LimitSet {
        LimitSet { directory, ..LimitSet::default() }
    }

    pub(crate) fn add(&mut self, limit: Limit, subjects: &[Subject], spec: &Spec) {
        for &subject in subjects {
            let gauge = self.gauges.len();
            self.gauges.push(Gauge { limit: self.limits.len(), subject });
            match (limit.measure.scope(), subject.target.workload()) {
                (Scope::Etcd, _) => self.on_etcd.push(gauge),
                (Scope::Nodes, _) => self.on_nodes.push(gauge),
                (Scope::Workloads, None) => {
                    self.on_new_pod.push(gauge);
                    self.on_any_pod.extend((limit.measure != Measure::PodMoves).then_some(gauge));
                }
                (Scope::Workloads, Some(app)) => {
                    // An application reports its leader under its main workload.
                    let led = spec.operators.replicated_app_of(app).filter(|_| limit.measure == Measure::LeaderChanges);
                    self.on_workload.entry(led.map_or(app, |it| it.app), Vec::new()).push(gauge);
                    self.on_nodes.extend(spec.apps[app].is_daemon().then_some(gauge));
                    if limit.measure == Measure::ServingPods {
                        self.on_serving.entry(app, Vec::new()).push(gauge);
                    }
                }
            }
        }
        self.limits.push(limit);
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Limit> {
        self.limits.binary_search_by(|limit| limit.name.as_str().cmp(name)).ok().map(|index| &self.limits[index])
    }

    /// The [`claim_key`] of each gauge.
    pub(crate) fn claim_keys(&self) -> impl Iterator<Item = String> {
        self.gauges.iter().map(|it| claim_key(&self.limits[it.limit].name, self.directory.label(it.subject.target)))
    }

    pub(crate) fn limit_of(&self, gauge: usize) -> &Limit {
        &self.limits[self.gauges[gauge].limit]
    }

    pub(super) fn serving_gauges(&self, app: AppId) -> &[usize] {
        self.on_serving.get(app).map_or(&[], Vec::as_slice)
    }

    pub(super) fn changed_by(&self, fact: Fact, view: View<'_>) -> [&[usize]; 2] {
        let of = |app| self.on_workload.get(app).map_or(&[][..], Vec::as_slice);
        if let Fact::PodCreated { pod } | Fact::TaskKilled { pod, .. } = fact {
            [of(view.store.pods().app(pod)), &self.on_new_pod]
        } else if let Some(pod) = changed_pod(&fact) {
            [of(view.store.pods().app(pod)), &self.on_any_pod]
        } else if let Fact::AppScaled { app, .. } | Fact::AppLeaderIs { app, .. } = fact {
            [of(app), &[]]
        } else if matches!(fact, Fact::QuorumIs { .. } | Fact::MemberLeads { .. }) {
            [&self.on_etcd, &[]]
        } else if affected_node(&fact).is_some() {
            [&self.on_nodes, &[]]
        } else {
            [&[], &[]]
        }
    }
}
