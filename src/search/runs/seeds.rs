//! The figures by which advice and patches sum up several seeds.

use serde::Serialize;

use crate::sim::result::outcome::{Outcome, Verdict};

/// A scenario's results over several seeds: how many failed, the requests lost, and the worst duration and cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SeedResults {
    /// The number of seeds that were simulated.
    pub seeds: u64,
    /// The number of seeds on which the upgrade does not pass.
    pub failing: u64,
    /// Requests lost, summed over all seeds.
    pub lost: u64,
    /// The longest time at risk of dropping requests on any seed, in seconds.
    pub exposed_s: f64,
    /// The longest upgrade on any seed, in seconds.
    pub seconds: f64,
    /// The highest use of extra nodes, such as surge nodes, in any one seed's run, in node-hours.
    pub extra_node_hours: f64,
}

impl SeedResults {
    pub(in crate::search) fn from_run(outcome: &Outcome) -> SeedResults {
        SeedResults {
            seeds: 1,
            failing: u64::from(outcome.verdict != Verdict::Holds),
            lost: outcome.requests.lost,
            exposed_s: outcome.requests.exposed_s,
            seconds: outcome.upgrade.seconds,
            extra_node_hours: outcome.cost.extra_node_hours,
        }
    }

    pub(crate) fn add_seeds(&mut self, more: SeedResults) {
        self.seeds += more.seeds;
        self.failing += more.failing;
        self.lost += more.lost;
        self.exposed_s = self.exposed_s.max(more.exposed_s);
        self.seconds = self.seconds.max(more.seconds);
        self.extra_node_hours = self.extra_node_hours.max(more.extra_node_hours);
    }
}
