//! Blind spots: cases in which a measure cannot see what it counts, so that a limit that holds proves nothing.

use serde::{Deserialize, Serialize};

use super::measure::{Measure, Subject};
use super::view::View;
use crate::base::VecSet;
use crate::world::ids::{AppId, NodeId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum BlindSpot {
    /// No workload whose killed tasks are read has a `task_time`.
    Tasks,
    /// A node whose readiness is read was off while no control plane could mark it.
    Nodes,
    /// A condition reads the lost requests, and no workload has clients.
    Requests,
}

impl BlindSpot {
    pub(super) const fn can_affect(measure: Measure) -> bool {
        matches!(measure, Measure::KilledTasks | Measure::ReadyNodes | Measure::UnreadyNodes)
    }

    /// The blind spot of an invariant that has made these `reads`. The `unmarked` nodes were off but still Ready while
    /// the control plane was down.
    pub(crate) fn find(reads: &[(Measure, Subject)], unmarked: &VecSet<NodeId>, view: View<'_>) -> Option<BlindSpot> {
        let subjects = |measure| reads.iter().filter(move |(read, _)| *read == measure).map(|(_, subject)| *subject);
        let has_task = |app: AppId| view.spec.apps[app].task_time.is_some();
        let sees_tasks = |subject: Subject| match subject.target.workload() {
            Some(app) => has_task(app),
            None => view.spec.apps.ids().any(has_task),
        };
        if subjects(Measure::KilledTasks).next().is_some() && !subjects(Measure::KilledTasks).any(sees_tasks) {
            return Some(BlindSpot::Tasks);
        }
        let mut of_nodes = subjects(Measure::ReadyNodes).chain(subjects(Measure::UnreadyNodes));
        let has_unmarked = |subject| unmarked.iter().any(|node| view.includes(subject, *node));
        of_nodes.any(has_unmarked).then_some(BlindSpot::Nodes)
    }

    /// The problem and its remedy, as they follow an invariant's name.
    pub(crate) const fn describe(self) -> &'static str {
        match self {
            BlindSpot::Tasks => {
                "cannot see killed tasks, because no workload that it reads has a `task_time`; state one"
            }
            BlindSpot::Requests => "cannot see lost requests, because no workload has clients; give one `traffic`",
            BlindSpot::Nodes => {
                "cannot see that a node was off, because no control plane was left to mark it; keep the API available"
            }
        }
    }
}
