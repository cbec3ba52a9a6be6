//! How many cases a survey simulates.

use crate::base::VecSet;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::cases::{self, MIN_SEARCH_CASES};
use crate::search::table::MEASURED_CASES;
use crate::world::ids::AppId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent<'a> {
    /// As many as fit into the budget of a default `run`.
    Default,
    /// Like `Default`, for a command that goes on to simulate more seeds. Once the plan is refuted, the budget decides.
    Preliminary,
    /// Enough to tell a new finding from a rare one, at least for these workloads, which a change has touched.
    Gate(&'a VecSet<AppId>),
    AtLeast(u64),
    Exactly(u64),
}

/// What an [`Extent`] comes to for one scenario.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allotment {
    /// The number of cases with all workloads.
    pub(super) cases: u64,
    /// How many of them suffice if they refute the plan.
    pub(super) if_refuted: u64,
    /// How many of them may be repeated with the worse value of an assumption.
    pub(super) varied: u64,
    /// Whether each assumption gets several runs, because they are cheap or the caller has asked for a longer search.
    pub(super) is_thorough: bool,
    /// Whether some workloads need more runs than they get among all others.
    pub(super) needs_focus: bool,
}

impl Extent<'_> {
    /// `events` are those of the first case.
    pub(super) fn allot(self, scenario: &Scenario, events: u64) -> Allotment {
        let affordable = cases::affordable(scenario, events);
        let with_at_least = |least: u64| {
            let cases = affordable.max(least).max(MIN_SEARCH_CASES);
            // A request for few cases adds nothing to those of a default search.
            let is_longer = least > MIN_SEARCH_CASES;
            Allotment {
                cases,
                if_refuted: cases,
                varied: if is_longer { cases } else { affordable },
                is_thorough: is_longer || cases::has_cheap_runs(scenario, events),
                needs_focus: affordable < MEASURED_CASES && !scenario.plan.strategy.is_calculated(),
            }
        };
        let default = with_at_least(0);
        match self {
            Extent::Default => default,
            Extent::Preliminary => Allotment { if_refuted: affordable, ..default },
            Extent::Gate(_) => match cases::affordable_for_gate(scenario, events) {
                MEASURED_CASES.. => with_at_least(MEASURED_CASES),
                count => Allotment { varied: affordable, is_thorough: default.is_thorough, ..with_at_least(count) },
            },
            Extent::AtLeast(least) => with_at_least(least),
            Extent::Exactly(count) => {
                Allotment { cases: count, if_refuted: count, varied: count, is_thorough: true, needs_focus: false }
            }
        }
    }
}
