//! Finds the guesses that cause a finding: those with whose better value no run shows it.

use super::estimates::removed_findings;
use super::trial::Trial;
use super::variants::{self, Selection};
use super::varied::reopen;
use super::wording::format_name_list;
use crate::base::{Collect, VecSet};
use crate::scenario::caveats::gaps::Doubt;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::Scenario;
use crate::search::options::policy::Policy;
use crate::search::table::harm::Key;
use crate::search::table::{MEASURED_CASES, Table};
use crate::sim::result::caveats::{Assumption, DecisiveEstimate};
use crate::sim::result::findings::Finding;
use crate::sim::simulation::{RunError, RunOptions};

/// A finding, and the guesses whose better values together remove it.
pub(super) struct Cause {
    pub(super) key: Key,
    pub(super) guesses: Vec<Guess>,
}

impl Cause {
    /// What a report says beside the finding.
    pub(super) fn clause(&self) -> String {
        let condition = |guess: &Guess| format!("{} ({})", phrase(*guess), guess.row().keys[0]);
        let conditions = self.guesses.iter().map(condition).collect_vec();
        format!("that rests on a guess, and does not happen if {}", conditions.join(", and "))
    }
}

fn phrase(guess: Guess) -> &'static str {
    guess.row().better.map_or("", |better| better.phrase)
}

/// The subjects of `guess` that concern the workload.
pub(super) fn subjects_for(entries: &[Assumed], guess: Guess, workload: &str) -> Vec<String> {
    let is_own = |subject: &&String| !guess.row().subject.is_of_workload() || workload_of(subject) == workload;
    let own = entries.iter().filter(|entry| entry.topic == guess).flat_map(|entry| &entry.applies_to).filter(is_own);
    own.cloned().collect_vec()
}

/// Tests the better values of the `wanted` suspects of all findings, in the runs of `trial`. A finding that one of them
/// removes alone gets only that.
pub(super) fn find(
    scenario: &Scenario,
    findings: &[&Finding],
    wanted: &dyn Fn(Guess) -> bool,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<Cause>, RunError> {
    let mut causes = find_together(scenario, findings, wanted, trial, options)?;
    let joint = causes.iter().filter(|cause| cause.guesses.len() > 1);
    for guess in joint.flat_map(|cause| cause.guesses.clone()).collect_set() {
        for alone in find_together(scenario, findings, &|other| other == guess, trial, options)? {
            if let Some(cause) = causes.iter_mut().find(|cause| cause.key == alone.key && cause.guesses.len() > 1) {
                *cause = alone;
            }
        }
    }
    Ok(causes)
}

fn find_together(
    scenario: &Scenario,
    findings: &[&Finding],
    wanted: &dyn Fn(Guess) -> bool,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<Cause>, RunError> {
    let open = findings.iter().filter(|finding| !finding.accepted);
    let suspected = open.filter(|finding| finding.suspects.iter().any(|guess| wanted(*guess))).collect_vec();
    if suspected.is_empty() {
        return Ok(Vec::new());
    }
    let entries = scenario.guesses();
    let mut selection = Selection::new();
    let mut candidates = Vec::new();
    let mut causes = Vec::new();
    for finding in suspected {
        let mut guesses = Vec::new();
        for &guess in finding.suspects.iter().filter(|guess| wanted(**guess)) {
            let subjects = subjects_for(&entries, guess, finding.workload.as_deref().unwrap_or_default());
            guesses.extend(subjects.first().map(|_| guess));
            selection.entry(guess).or_default().extend(subjects);
        }
        if !guesses.is_empty() {
            candidates.push(*finding);
            causes.push(Cause { key: Key::of_finding(finding), guesses });
        }
    }
    let Some(better) = improved(scenario, &selection) else { return Ok(Vec::new()) };
    let removed = removed_findings(&better, candidates, findings, trial.at_most(MEASURED_CASES), options)?;
    let removed = removed.into_iter().map(Key::of_finding).collect_set();
    causes.retain(|cause| removed.contains(&cause.key));
    Ok(causes)
}

fn improved(scenario: &Scenario, selection: &Selection) -> Option<Scenario> {
    variants::vary(scenario, selection, variants::make_better)?.scenario.ok()
}

/// Marks the harm in `table` that rests on guesses which the user has not accepted. `trial` has the table's runs.
pub(in crate::search) fn doubt(
    scenario: &Scenario,
    table: &mut Table,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    if !table.has_suspects() {
        return Ok(());
    }
    let policy = Policy::of(scenario);
    let is_open = |guess| !policy.accepts(guess);
    let findings = table.findings();
    let (focused, others): (Vec<&Finding>, Vec<&Finding>) = findings.iter().partition(|finding| finding.focused);
    let mut causes = find(scenario, &others, &is_open, trial, options)?;
    if let Some(focus) = table.focus.as_ref().filter(|_| !focused.is_empty()) {
        let trial = Trial::Cases(focus.table.totals.cases);
        causes.extend(find(&scenario.focused(&focus.subjects), &focused, &is_open, trial, options)?);
    }
    for cause in causes {
        let clause = cause.clause();
        table.doubt(&cause.key, cause.guesses, &clause);
    }
    Ok(())
}

/// The subjects whose guesses cause harm in `table`.
pub(super) fn subjects(table: &Table) -> Selection {
    let mut selection = Selection::new();
    for harm in table.harms() {
        for &guess in &harm.rests_on {
            let own = subjects_for(&table.guesses, guess, harm.workload.as_deref().unwrap_or_default());
            selection.entry(guess).or_default().extend(own);
        }
    }
    selection
}

/// The scenario with the better value of each guess that causes harm in `table`. `None` if there is none.
pub(super) fn without_causes(scenario: &Scenario, table: &Table) -> Option<Scenario> {
    improved(scenario, &subjects(table))
}

/// Opens the assumption for those of its subjects that are among `causing`.
pub(super) fn describe(assumption: &mut Assumption, entry: &Assumed, causing: &VecSet<String>, table: &Table) {
    let caused = table.harms().filter(|harm| harm.rests_on.contains(&entry.topic));
    let workloads = Vec::from_iter(caused.filter_map(|harm| harm.workload.as_ref()).collect_set());
    let consequence =
        format!("That harms {}, unless {}", format_name_list("workload", &workloads), phrase(entry.topic));
    reopen(assumption, entry, causing, Doubt::Cause, consequence);
}

/// The entries of JSON's `estimates` for a finding that rests on `guesses`.
pub(super) fn decisive(guesses: &[Guess], finding: &str, workload: &str) -> Vec<DecisiveEstimate> {
    let entry = |guess: &Guess| {
        let subject = guess.row().subject;
        let path = subject.path(if subject.is_of_workload() { workload } else { "*" });
        let key = format!("{path}.{}", guess.row().keys[0]);
        DecisiveEstimate { key, condition: phrase(*guess).to_owned(), finding: finding.to_owned() }
    };
    guesses.iter().map(entry).collect_vec()
}
