//! The harm in the runs that fail with another value of a guess.

use super::workloads_at_risk;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::row::Guess;
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::blame::Blame;
use crate::search::diagnosis::guesses::suspects;
use crate::search::diagnosis::problems::{DiagnosedProblem, diagnose_problems};
use crate::search::diagnosis::wording::describe_problem;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::table::harm::Key;
use crate::sim::result::outcome::{Outcome, Verdict};

/// The harm that does not count, because it is there without the other value.
#[derive(Clone, Default)]
pub(super) struct Known {
    /// That of the cluster, which no id can accept.
    pub(super) keys: VecSet<Key>,
    /// The workloads all of whose harm is known.
    pub(super) workloads: VecSet<String>,
}

#[derive(Clone)]
pub(super) struct Failure {
    /// The first of the runs with the worst severity.
    pub(super) outcome: Outcome,
    /// `None` if no finding explains the failure, as when the run reaches a limit.
    pub(super) severity: Option<Severity>,
    /// The downtime of each workload whose clients were at risk.
    pub(super) affected: VecMap<String, Span>,
    /// The workloads that made a run fail, each with its worst severity.
    pub(super) at_fault: VecMap<String, Option<Severity>>,
    /// The other guesses whose better value may remove a problem, each with that problem's workload. Empty if the
    /// cluster has a problem too, which none of them removes.
    pub(super) suspects: VecSet<(Guess, String)>,
}

impl Failure {
    /// `None` if the run holds, or has only `known` harm.
    pub(super) fn of(scenario: &Scenario, outcome: Outcome, known: &Known) -> Option<Failure> {
        if outcome.verdict == Verdict::Holds {
            return None;
        }
        let index = ScenarioIndex::new(scenario);
        let name = |app| scenario.spec.apps[app].name.clone();
        let is_known = |problem: &DiagnosedProblem| match problem.subject.target() {
            Some(app) => known.workloads.contains(&name(app)),
            None => known.keys.contains(&Key::of_finding(&describe_problem(&index, scenario, problem, None))),
        };
        let mut problems = diagnose_problems(&index, &outcome, &Blame::none(scenario, &outcome));
        let count = problems.len();
        problems.retain(|problem| !problem.accepted);
        let is_explained = !problems.is_empty();
        problems.retain(|problem| !is_known(problem));
        if is_explained && problems.is_empty() {
            return None;
        }
        let severity = problems.iter().map(|problem| problem.severity).min();
        let slow = outcome.upgrade.causes.slow_workloads.iter();
        let mut at_fault = slow.map(|app| (name(*app), severity)).collect_map();
        let mut suspected = VecSet::new();
        for problem in &problems {
            let Some(workload) = problem.subject.target().map(name) else { continue };
            suspected.extend(suspects(&index, problem).into_iter().map(|guess| (guess, workload.clone())));
            worsen(&mut at_fault, workload, Some(problem.severity));
        }
        if problems.iter().any(|problem| problem.subject.target().is_none()) {
            suspected = VecSet::new();
        }
        let mut at_risk = workloads_at_risk(scenario, &outcome);
        if problems.len() < count {
            let own = problems.iter().filter_map(|problem| outcome.problems.get(&problem.subject.target()?));
            let groups = own.flat_map(|problems| &problems.client_groups_at_risk);
            let affected_apps = groups.map(|group| name(scenario.spec.groups[*group].app)).collect_set();
            at_risk.retain(|name| affected_apps.contains(name));
        }
        let downtimes = outcome.downtime.suffered.iter().map(|(app, time)| (name(*app), *time)).collect_map();
        let downtime = |name: &String| downtimes.get(name).copied().unwrap_or_default();
        let affected = at_risk.iter().map(|it| (it.clone(), downtime(it))).collect_map();
        Some(Failure { outcome, severity, affected, at_fault, suspects: suspected })
    }

    /// Adds workloads that are at risk in other runs.
    pub(super) fn extend(&mut self, affected: &VecSet<String>) {
        for name in affected {
            self.affected.entry(name.clone()).or_default();
        }
    }

    pub(super) fn merge(mut self, other: Failure) -> Failure {
        if other.severity < self.severity {
            self.severity = other.severity;
            self.outcome = other.outcome;
        }
        for (name, downtime) in other.affected {
            let known = self.affected.entry(name).or_default();
            *known = downtime.max(*known);
        }
        for (name, severity) in other.at_fault {
            worsen(&mut self.at_fault, name, severity);
        }
        self.suspects.extend(other.suspects);
        self
    }

    /// Those of the `changed` subjects that were harmed or, if none was, all of them. Each has its severity.
    pub(super) fn culprits(&self, changed: &VecSet<String>) -> VecMap<String, Option<Severity>> {
        let own_severity = |subject: &String| {
            let workload = workload_of(subject);
            let of_callers = || self.affected.contains_key(workload).then_some(self.severity);
            Some((subject.clone(), self.at_fault.get(workload).copied().or_else(of_callers)?))
        };
        let harmed = changed.iter().filter_map(own_severity).collect_map();
        match harmed.is_empty() {
            true => changed.iter().map(|subject| (subject.clone(), self.severity)).collect_map(),
            false => harmed,
        }
    }
}

/// Keeps the worse severity for `name`. An unknown one is the worst.
pub(super) fn worsen(severities: &mut VecMap<String, Option<Severity>>, name: String, severity: Option<Severity>) {
    let known = severities.entry(name).or_insert(severity);
    *known = severity.min(*known);
}
