//! What an upgrade disturbs besides requests.

use serde::{Deserialize, Serialize};

/// The counts of one run, or their medians. A session is a stream of a client group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(default)]
pub(crate) struct Disruption {
    /// The tasks that the upgrade killed, even if their finding is accepted.
    pub(crate) killed_tasks: u64,
    /// The most pods at one time that waited for a node for longer than scheduling takes.
    pub(crate) pending_pods: u64,
    /// All sessions, including those that were open at the start. The run's `requests.sent` counts them too.
    pub(crate) opened_sessions: u64,
    /// The sessions that ended with an error. The run's `requests.lost` counts them too.
    pub(crate) cut_sessions: u64,
    /// The sessions that ended gracefully.
    pub(crate) closed_sessions: u64,
    /// The leader changes of all replicated applications.
    pub(crate) failovers: u64,
    /// How often the cloud had no quota, addresses or capacity for a new node.
    pub(crate) refused_launches: u64,
}

impl Disruption {
    pub(crate) fn is_none(&self) -> bool {
        *self == Disruption::default()
    }
}
