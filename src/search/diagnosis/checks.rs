//! Static checks: the rules whose problems a scenario shows without being simulated.
//!
//! A check only points at a risk, and a run decides whether it does harm. For example, a PodDisruptionBudget that
//! allows no eviction does not stop a strategy that deletes pods. The pre-flight rules are the exception: a run reports
//! them as findings.

use serde::Serialize;

use crate::base::{Collect, DynSort};
use crate::scenario::loading::load::Scenario;
use crate::search::catalog::rule::Check;
use crate::search::catalog::{self, Match};
use crate::search::remedies::scenario_index::ScenarioIndex;

/// A problem that a static check found in a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct StaticFinding {
    /// The name of the static check that found the problem.
    pub rule: &'static str,
    /// Description of the problem.
    pub message: String,
    /// The suggested fix.
    pub help: String,
}

/// The name of the rule that reports a scenario without client traffic.
pub(crate) const NO_CLIENTS: &str = "no-clients";

/// The checks that reports list first, in this order. A new check needs no entry.
const LISTED_FIRST: &[&str] = &[
    NO_CLIENTS,
    "no-pre-stop",
    "pre-stop-fills-grace",
    "ignores-sigterm",
    "single-replica",
    "no-budget",
    "budget-allows-nothing",
    "budget-allows-all",
    "drain-refuses-pods",
    "no-controller",
    "volume-on-one-node",
    "all-on-one-node",
    "ready-before-warm",
    "operator-blocks-drain",
    "quorum-at-risk",
    "webhook-on-evictions",
    "one-node-less",
    "host-of-another-age",
    "no-spare-voter",
    "tcp-check-and-shutdown-delay",
    "no-lameduck",
    "stale-dns-conntrack",
    "cached-addresses",
    "l2-without-pod",
    "l2-early-fail-back",
];

/// The names of all static checks, in the order of their findings: `LISTED_FIRST`, then that of the rule table.
pub fn names() -> Vec<&'static str> {
    let mut names = LISTED_FIRST.to_vec();
    for (name, _) in catalog::all().flat_map(|rule| rule.checks) {
        if !names.contains(name) {
            names.push(name);
        }
    }
    names
}

/// A static finding with the id of its rule. The finding alone does not determine it, because rules can share a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Note {
    pub(crate) id: &'static str,
    /// What the check found.
    #[serde(flatten)]
    pub finding: StaticFinding,
}

impl Note {
    /// The finding as text reports show it, under the name that `run` uses.
    pub(crate) fn shown(&self) -> StaticFinding {
        StaticFinding { rule: self.id, ..self.finding.clone() }
    }
}

/// The findings of all static checks, each with the id of its rule.
pub fn notes(scenario: &Scenario) -> Vec<Note> {
    notes_of(scenario, &|_| true)
}

/// Like [`notes`], without the pre-flight rules, which a run reports as findings.
pub(crate) fn notes_outside_verdict(scenario: &Scenario) -> Vec<Note> {
    notes_of(scenario, &|check| !matches!(check, Check::Preflight(_)))
}

fn notes_of(scenario: &Scenario, is_wanted: &dyn Fn(Check) -> bool) -> Vec<Note> {
    let index = ScenarioIndex::new(scenario);
    let names = names();
    let mut notes = Vec::new();
    for rule in catalog::all() {
        for &(name, check) in rule.checks.iter().filter(|(_, check)| is_wanted(*check)) {
            let rank = names.iter().position(|known| *known == name);
            for Match { position, message, help } in rule.run(check, &index) {
                let finding = StaticFinding { rule: name, message, help };
                notes.push(((rank, position), Note { id: rule.id(), finding }));
            }
        }
    }
    notes.dyn_sort_by_key(|(order, _)| *order);
    notes.into_iter().map(|(_, note)| note).collect_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_a_check_of_the_rule_table() {
        let checks = catalog::all().flat_map(|rule| rule.checks);
        assert_eq!(checks.map(|(name, _)| *name).collect_set(), names().into_iter().collect_set());
    }
}
