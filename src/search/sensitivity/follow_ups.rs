//! Finds the questions that an answer to an open one would raise, so that all are asked in one round.
//!
//! A question offers only values up to the tested worse one. That value fails, and so raises nothing but the guesses
//! that may cause the failure. The exception is a habit of the clients: a server that stops gracefully survives it,
//! and every other guess about requests then has more to lose. So has each under an allowance, if the way in which a
//! server stops uses up a part of it.

use super::failure::{Failure, Known};
use super::trial::Trial;
use super::variants::{self, Editor, Selection};
use super::varied::Stakes;
use super::worse::WorseRuns;
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::guesses::edit::Edit;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::Scenario;
use crate::sim::simulation::RunError;

/// `entries` are the guesses of `scenario`, of which `causing` have their better value in it. `is_partial` says that
/// those which move pods have not had all their runs.
pub(super) fn find(
    scenario: &Scenario,
    entries: &[Assumed],
    causing: &Selection,
    worse: &WorseRuns<'_, '_, '_>,
    trial: Trial,
    is_partial: bool,
) -> Result<Selection, RunError> {
    let mut raised = worse.unharmed(|guess| is_partial && guess.row().moves_pods);
    raised.retain(|_, subjects| !subjects.is_empty());
    add_suspects(&mut raised, entries, worse);
    let answering = Answering { scenario, entries, worse, trial };
    let mut tried: Vec<Vec<Guess>> = Vec::new();
    loop {
        add_habits(&mut raised, causing, worse);
        let asked = worse.open().map(|(guess, _)| guess).chain(raised.keys().copied());
        let habits = Vec::from_iter(asked.filter(|guess| guess.row().is_habit).collect_set());
        let Some(answered) = combinations(&habits).into_iter().find(|it| !tried.contains(it)) else { break };
        let is_survived = answering.add_raised_by(&answered, variants::make_better, &mut raised)?;
        tried.extend(if is_survived { combinations(&answered) } else { vec![answered] });
    }
    if scenario.criteria.allowances.is_set() && !questioned_servers(&raised, causing, worse).is_empty() {
        for habits in tried.iter().chain([&Vec::new()]) {
            answering.add_raised_by(habits, close_idle, &mut raised)?;
        }
    }
    raised.retain(|guess, _| !worse.policy.accepts(*guess));
    Ok(raised)
}

/// The workloads for which the user is asked how they stop.
fn questioned_servers(raised: &Selection, causing: &Selection, worse: &WorseRuns<'_, '_, '_>) -> VecSet<String> {
    let open = worse.runs.get(&Guess::Sigterm).filter(|_| !worse.policy.accepts(Guess::Sigterm));
    let open = open.into_iter().flat_map(|run| run.culprits.keys());
    let others = [raised.get(&Guess::Sigterm), causing.get(&Guess::Sigterm)].into_iter().flatten().flatten();
    open.chain(others).cloned().collect_set()
}

/// How much the habits harm a server depends on how it stops, so a question about that comes with them.
fn add_habits(raised: &mut Selection, causing: &Selection, worse: &WorseRuns<'_, '_, '_>) {
    let servers = questioned_servers(raised, causing, worse);
    for (habit, mut subjects) in worse.unharmed(|guess| guess.row().is_habit) {
        subjects.retain(|subject| servers.contains(workload_of(subject)));
        if !subjects.is_empty() {
            raised.entry(habit).or_default().extend(subjects);
        }
    }
}

/// All `habits` together, and then each alone.
fn combinations(habits: &[Guess]) -> Vec<Vec<Guess>> {
    let together = (habits.len() > 1).then_some(habits);
    together.into_iter().chain(habits.chunks(1)).map(<[Guess]>::to_vec).collect_vec()
}

/// Adds the guesses whose better value may remove the harm of a worse answer.
fn add_suspects(raised: &mut Selection, entries: &[Assumed], worse: &WorseRuns<'_, '_, '_>) {
    let failures = worse.open().filter(|(guess, _)| !guess.row().is_habit).filter_map(|(_, run)| run.failure.as_ref());
    for (guess, workload) in failures.flat_map(|failure| &failure.suspects) {
        let subjects = super::causes::subjects_for(entries, *guess, workload);
        if !subjects.is_empty() {
            raised.entry(*guess).or_default().extend(subjects);
        }
    }
}

/// Tries answers on a scenario whose guesses are `entries`.
struct Answering<'a, 's, 'm, 'w> {
    scenario: &'a Scenario,
    entries: &'a [Assumed],
    worse: &'a WorseRuns<'s, 'm, 'w>,
    trial: Trial,
}

impl Answering<'_, '_, '_, '_> {
    /// Adds the guesses that matter once `habits` have their worse value, and servers stop as `stop` sets it. Returns
    /// whether all workloads survive that.
    fn add_raised_by(&self, habits: &[Guess], stop: Editor, raised: &mut Selection) -> Result<bool, RunError> {
        let Answering { scenario, entries, worse, trial } = *self;
        let is_candidate = |guess: Guess| guess.row().meets_habits && !habits.contains(&guess);
        let Some(answered) = with_answers(scenario, habits, stop) else { return Ok(true) };
        let harmed = harm_of(&answered, worse, trial)?;
        let is_survived = harmed.workloads.is_empty();
        let mut selection = Selection::new();
        for entry in entries.iter().filter(|entry| is_candidate(entry.topic) && !worse.policy.accepts(entry.topic)) {
            let is_asked = |subject: &String| {
                let is_open = worse.runs.get(&entry.topic).is_some_and(|run| run.culprits.contains_key(subject));
                is_open || raised.get(&entry.topic).is_some_and(|subjects| subjects.contains(subject))
            };
            let subjects =
                entry.applies_to.iter().filter(|it| !is_asked(it) && !harmed.workloads.contains(workload_of(it)));
            selection.entry(entry.topic).or_default().extend(subjects.cloned());
        }
        let stakes = Stakes { has_pass: true, known: harmed, ..Stakes::default() };
        let mut further =
            WorseRuns { stakes: &stakes, policy: worse.policy, monitor: worse.monitor, runs: VecMap::new() };
        further.test(&answered, selection, trial)?;
        for (guess, run) in further.runs.into_iter().filter(|(_, run)| !run.culprits.is_empty()) {
            raised.entry(guess).or_default().extend(run.culprits.into_keys());
        }
        Ok(is_survived)
    }
}

/// `None` if the answers change nothing.
fn with_answers(scenario: &Scenario, habits: &[Guess], stop: Editor) -> Option<Scenario> {
    let varied = |scenario: &Scenario, topics: &[Guess], edit: Editor| {
        let variant = variants::vary(scenario, &variants::select(scenario, topics), edit)?;
        variant.scenario.ok()
    };
    let with_habits = varied(scenario, habits, variants::make_worse);
    varied(with_habits.as_ref().unwrap_or(scenario), &[Guess::Sigterm], stop).or(with_habits)
}

/// Gives the less graceful of the two good reactions to each server that may have the other.
fn close_idle(guess: Guess, edit: &mut Edit<'_>) -> bool {
    variants::make_better(guess, edit);
    edit.text("on_sigterm") == Some("drain") && edit.set_text("on_sigterm", "close-idle")
}

/// The harm that `scenario` has in the runs of `trial`, with what was known before.
fn harm_of(scenario: &Scenario, worse: &WorseRuns<'_, '_, '_>, trial: Trial) -> Result<Known, RunError> {
    let mut known = worse.stakes.known.clone();
    trial.run_until(scenario, worse.monitor.run_options, &mut |scenario, outcome| {
        if let Some(failure) = Failure::of(scenario, outcome, &known) {
            known.workloads.extend(failure.at_fault.into_keys());
        }
        false
    })?;
    Ok(known)
}
