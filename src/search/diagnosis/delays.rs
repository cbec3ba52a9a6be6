//! Explains why an invariant with a duration was not met again in time.

use super::wording::{describe_wait, sentences};
use crate::base::words::format_duration;
use crate::base::{Span, Time, VecMap};
use crate::observe::ObservedEvent;
use crate::observe::causes::text;
use crate::observe::figures::harm::{PodStartupStage, completed_startup_stage};
use crate::observe::own::measure::Measure;
use crate::observe::own::view::{affected_node, changed_pod};
use crate::observe::trace::Trace;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::invariants::Breach;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::fact::{Fact, UpgradeUnit};
use crate::world::store::objects::NodeReady;

/// A wait explains a breach only if this many of them would fill the time until the deadline. An estimate.
const MAX_WAITS: u64 = 4;

/// The part of a run from the event that broke an invariant.
struct Overdue<'a> {
    trace: &'a Trace,
    start: Time,
    /// When the invariant had to be met again.
    deadline: Time,
}

/// The time that a new pod spent in one stage.
#[derive(Clone, Copy)]
struct Wait {
    pod: PodId,
    stage: PodStartupStage,
    from: Time,
    to: Time,
}

/// The longest wait of the pods or the node that broke the invariant. `None` if no single wait explains the breach.
pub(super) fn describe(index: &ScenarioIndex<'_>, breach: &Breach, trace: &Trace) -> Option<String> {
    let cause = breach.cause.filter(|_| breach.longest.is_some())?;
    let deadline = Time::ZERO + Span::from_secs_f64(breach.at_s);
    let overdue = Overdue { trace, start: cause.at, deadline: deadline.max(cause.at) };
    let Some(pod) = changed_pod(&cause.fact) else {
        return overdue.describe_node(affected_node(&cause.fact)?);
    };
    let app = *trace.names.app_of.get(pod)?;
    let waits = overdue.waits(app).into_iter().filter(|wait| overdue.is_explained_by(wait.from, wait.to));
    let wait = waits.filter(|wait| prolongs(wait.stage, breach.measure)).max_by_key(|wait| wait.length())?;
    sentences([Some(describe_wait(index, app, wait.stage, wait.length())), overdue.describe_pending(wait)])
}

/// Whether the measure counts a pod in this stage. A program's condition may count any.
fn prolongs(stage: PodStartupStage, measure: Option<Measure>) -> bool {
    let Some(measure) = measure else { return true };
    measure.counts_available_pods() || measure == Measure::PendingPods && stage == PodStartupStage::Scheduling
}

const fn next_stage(stage: PodStartupStage) -> Option<PodStartupStage> {
    match stage {
        PodStartupStage::Creation => Some(PodStartupStage::Scheduling),
        PodStartupStage::Scheduling | PodStartupStage::Pull => Some(PodStartupStage::VolumesAndImage),
        PodStartupStage::VolumesAndImage => Some(PodStartupStage::ProcessStartup),
        PodStartupStage::ProcessStartup => Some(PodStartupStage::Readiness),
        PodStartupStage::Readiness => None,
    }
}

impl Wait {
    const fn length(self) -> Span {
        self.to.since(self.from)
    }
}

impl Overdue<'_> {
    fn events(&self) -> &[ObservedEvent] {
        let records = &self.trace.records;
        &records[records.partition_point(|record| record.at < self.start)..]
    }

    /// Whether a period takes up enough of the time until the deadline.
    fn is_explained_by(&self, from: Time, to: Time) -> bool {
        let overlap = to.min(self.deadline).since(from.min(self.deadline));
        !overlap.is_zero() && overlap * MAX_WAITS >= self.deadline.since(self.start)
    }

    /// The stages of the workload's new pods. One that never ended lasts as long as the run.
    fn waits(&self, app: AppId) -> Vec<Wait> {
        let mut ended = Vec::new();
        let mut ongoing: VecMap<PodId, Wait> = VecMap::new();
        // Only the first new pod is known to have been missing since the start.
        let mut missing_since = Some(self.start);
        for event in self.events() {
            if let Fact::PodDeleting { pod } | Fact::PodGone { pod } = event.fact {
                ended.extend(ongoing.remove(&pod).map(|wait| Wait { to: event.at, ..wait }));
            }
            let Some((pod, stage)) = completed_startup_stage(event.fact) else { continue };
            if self.trace.names.app_of.get(pod) != Some(&app) {
                continue;
            }
            let from = if stage == PodStartupStage::Creation {
                missing_since.take().unwrap_or(event.at)
            } else {
                let Some(wait) = ongoing.remove(&pod) else { continue };
                wait.from
            };
            ended.push(Wait { pod, stage, from, to: event.at });
            if let Some(stage) = next_stage(stage) {
                ongoing.insert(pod, Wait { pod, stage, from: event.at, to: self.trace.end });
            }
        }
        ended.extend(ongoing.into_values());
        ended
    }

    /// What ended a wait for a node, if the node itself was not available before.
    fn describe_pending(&self, wait: Wait) -> Option<String> {
        if wait.stage != PodStartupStage::Scheduling {
            return None;
        }
        let Some(host) = *self.trace.hosts.get(wait.pod)? else {
            return Some("It was never scheduled.".to_owned());
        };
        let mut meanwhile = self.events().iter().filter(|event| (wait.from..=wait.to).contains(&event.at));
        let opening = meanwhile.rfind(|event| node_made_schedulable(event.fact) == Some(host))?;
        Some(format!("It was Pending until {}.", text::fact(&opening.fact, &self.trace.names)))
    }

    /// The longest phase of the node's upgrade.
    fn describe_node(&self, node: NodeId) -> Option<String> {
        let mut phases = Vec::new();
        for (index, event) in self.events().iter().enumerate() {
            let Fact::StepBegan { actor, unit, phase } = event.fact else { continue };
            if unit != UpgradeUnit::Node(node) {
                continue;
            }
            let ending = Fact::StepEnded { actor, unit, phase };
            let end = self.events()[index..].iter().find(|later| later.fact == ending);
            let to = end.map_or(self.trace.end, |end| end.at);
            if self.is_explained_by(event.at, to) {
                phases.push((phase, to.since(event.at)));
            }
        }
        let (phase, length) = phases.into_iter().max_by_key(|(_, length)| *length)?;
        let name = self.trace.names.nodes.get(node)?;
        Some(format!("Node {name} spent {} in the {} phase.", format_duration(length.as_secs_f64()), phase.name()))
    }
}

/// The node that the fact makes available to the scheduler.
const fn node_made_schedulable(fact: Fact) -> Option<NodeId> {
    let (Fact::NodeReadyIs { node, ready: NodeReady::True } | Fact::NodeCordoned { node, unschedulable: false }) = fact
    else {
        return None;
    };
    Some(node)
}
