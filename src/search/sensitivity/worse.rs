//! The runs that test the worse value of each guess against a pass.

use super::monitor::Monitor;
use super::trial::Trial;
use super::variants::Selection;
use super::varied::{Stakes, VariedRun};
use crate::base::{Collect, VecMap};
use crate::scenario::guesses::row::Guess;
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::Scenario;
use crate::search::options::policy::Policy;
use crate::search::runs::cases::FIRST_ROUND_END;
use crate::search::runs::progress::SearchStage;
use crate::search::table::focus::FocusTable;
use crate::sim::simulation::RunError;

pub(super) struct WorseRuns<'a, 'm, 'w> {
    pub(super) stakes: &'a Stakes,
    pub(super) policy: &'a Policy,
    pub(super) monitor: Monitor<'m, 'w>,
    pub(super) runs: VecMap<Guess, VariedRun>,
}

/// How far the search of a scenario has gone.
#[derive(Clone, Copy)]
pub(super) struct Depth {
    /// The runs that each guess has had.
    pub(super) done: Trial,
    /// The most cases that it may get.
    pub(super) cases: u64,
    /// Whether runs cost so little that an open question saves none of them.
    pub(super) is_cheap: bool,
    /// Whether the result passes without an allowance that the user has not given.
    pub(super) is_pass: bool,
}

impl WorseRuns<'_, '_, '_> {
    /// Gives each guess of `selection` the runs of `trial`.
    pub(super) fn test(&mut self, scenario: &Scenario, selection: Selection, trial: Trial) -> Result<(), RunError> {
        if trial.seeds().is_empty() {
            return Ok(());
        }
        let topics = selection.into_iter().filter(|(_, subjects)| !subjects.is_empty()).collect_vec();
        let stakes = self.stakes;
        let runs = self.monitor.map(&SearchStage::Assumptions, &topics, |(guess, subjects), options| {
            VariedRun::worsen(scenario, *guess, subjects, stakes, trial, options)
        });
        for ((guess, _), run) in topics.iter().zip(runs) {
            self.runs.entry(*guess).or_default().merge(run?);
        }
        Ok(())
    }

    /// The guesses that keep the result from passing.
    pub(super) fn open(&self) -> impl Iterator<Item = (Guess, &VariedRun)> {
        let open = self.runs.iter().filter(|(guess, run)| run.is_open() && !self.policy.accepts(**guess));
        open.map(|(guess, run)| (*guess, run))
    }

    /// The subjects that have done no harm so far, of the guesses that count and are `wanted`.
    pub(super) fn unharmed(&self, wanted: impl Fn(Guess) -> bool) -> Selection {
        let counted = self.runs.iter().filter(|(guess, _)| wanted(**guess) && !self.policy.accepts(**guess));
        counted.map(|(guess, run)| (*guess, run.unharmed())).collect_map()
    }

    /// Tests the guesses about the subjects of a focus as a search of only those workloads would.
    pub(super) fn in_focus(&mut self, scenario: &Scenario, focus: &FocusTable, depth: Depth) -> Result<(), RunError> {
        let names = focus.subjects.iter().map(|app| scenario.spec.apps[*app].name.as_str()).collect_set();
        let mut selection = self.unharmed(|guess| guess.row().subject.is_of_workload());
        selection.retain(|_, subjects| subjects.iter().any(|subject| names.contains(workload_of(subject))));
        if selection.is_empty() {
            return Ok(());
        }
        let topics = selection.keys().copied().collect_vec();
        let focused = scenario.focused(&focus.subjects);
        let done = Trial::Cases(FIRST_ROUND_END);
        self.test(&focused, selection, done)?;
        let depth = Depth { done, cases: focus.table.cases_to_vary(), ..depth };
        self.further(&focused, depth, |guess| topics.contains(&guess)).map(drop)
    }

    /// Continues the tests of the `wanted` guesses. Returns whether it has left out runs because a question is open.
    pub(super) fn further(
        &mut self,
        scenario: &Scenario,
        Depth { done, cases, is_cheap, is_pass }: Depth,
        wanted: impl Fn(Guess) -> bool,
    ) -> Result<bool, RunError> {
        let is_brief = self.open().next().is_some() && !(is_cheap && is_pass);
        let trial = done.extended(cases, is_brief);
        self.test(scenario, self.unharmed(|guess| wanted(guess) && guess.row().moves_pods), trial)?;
        // One case is enough to ask a question, but not to let a plan hold.
        if is_pass && !is_brief {
            let selection = self.unharmed(|guess| wanted(guess) && !guess.row().moves_pods);
            self.test(scenario, selection, done.rest_of_first_round(cases))?;
        }
        Ok(trial.seeds().count() < done.extended(cases, false).seeds().count())
    }
}
