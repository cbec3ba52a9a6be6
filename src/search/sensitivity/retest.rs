//! The further runs of the assumptions whose worse value has done no harm in the first ones.

use super::monitor::Monitor;
use super::trial::Trial;
use super::varied::Stakes;
use super::{AssumptionReview, wording};
use crate::base::Collect;
use crate::scenario::guesses::row::Assumed;
use crate::scenario::loading::load::Scenario;
use crate::search::options::policy::Policy;
use crate::search::runs::cases::FIRST_ROUND_END;
use crate::search::table::focus::FocusTable;
use crate::sim::result::caveats::Assumption;
use crate::sim::simulation::RunError;

pub(super) struct Retest<'a, 'm, 'w> {
    pub(super) review: &'a AssumptionReview,
    pub(super) stakes: &'a Stakes,
    pub(super) policy: &'a Policy,
    /// Whether the result passes without an allowance that the user has not given.
    pub(super) is_pass: bool,
    pub(super) monitor: Monitor<'m, 'w>,
}

impl Retest<'_, '_, '_> {
    /// Tests the guesses about the subjects of a focus as a search of only those workloads would.
    pub(super) fn in_focus(
        &self,
        scenario: &Scenario,
        focus: &FocusTable,
        entries: &[Assumed],
        assumptions: &mut [Assumption],
    ) -> Result<(), RunError> {
        if !self.stakes.has_pass {
            return Ok(());
        }
        let names = focus.subjects.iter().map(|app| scenario.spec.apps[*app].name.as_str()).collect_set();
        let is_about_focus = |entry: &&Assumed| {
            let mut workloads = entry.applies_to.iter().map(|subject| wording::workload_name_prefix(subject));
            entry.topic.row().subject.is_of_workload() && workloads.any(|name| names.contains(name))
        };
        let topics = entries.iter().filter(is_about_focus).map(|entry| entry.topic).collect_vec();
        let entries = entries.iter().filter(|entry| topics.contains(&entry.topic)).cloned().collect_vec();
        let focused = scenario.focused(&focus.subjects);
        let trial = Trial::Cases(FIRST_ROUND_END);
        self.run(&focused, entries.clone(), assumptions, trial)?;
        self.further(&focused, entries, assumptions, trial, focus.table.cases_to_vary())
    }

    /// Continues after the runs of `done`, within the first `cases` cases.
    pub(super) fn further(
        &self,
        scenario: &Scenario,
        entries: Vec<Assumed>,
        assumptions: &mut [Assumption],
        done: Trial,
        cases: u64,
    ) -> Result<(), RunError> {
        let is_open = assumptions.iter().any(|it| it.consequence.is_some() && !self.policy.accepts(it.topic));
        let (moving, others): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.topic.row().moves_pods);
        self.run(scenario, moving, assumptions, done.extended(cases, is_open))?;
        // One case is enough to ask a question, but not to let a plan hold.
        if self.is_pass && !is_open {
            self.run(scenario, others, assumptions, done.rest_of_first_round(cases))?;
        }
        Ok(())
    }

    /// Gives the topics of `entries` that have done no harm so far the runs of `trial` too.
    fn run(
        &self,
        scenario: &Scenario,
        mut entries: Vec<Assumed>,
        assumptions: &mut [Assumption],
        trial: Trial,
    ) -> Result<(), RunError> {
        if trial.seeds().is_empty() {
            return Ok(());
        }
        entries.retain(|entry| assumptions.iter().all(|it| it.topic != entry.topic || it.flips_verdict == Some(false)));
        let own = assumptions.iter_mut().filter(|it| entries.iter().any(|entry| entry.topic == it.topic));
        for (earlier, later) in own.zip(self.review.test(scenario, &entries, self.stakes, trial, self.monitor)?) {
            if later.flips_verdict == Some(true) {
                *earlier = later;
            }
        }
        Ok(())
    }
}
