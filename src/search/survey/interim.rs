//! The [`Interim`] result of a survey.

use crate::base::Collect;
use crate::scenario::loading::load::Scenario;
use crate::search::catalog;
use crate::search::catalog::rule::Property;
use crate::search::decision;
use crate::search::options::policy::Policy;
use crate::search::runs::interim::Interim;
use crate::search::sensitivity::capacity::guesses_capacity;
use crate::search::table::Table;
use crate::search::table::harm::{Harm, Key, Origin};
use crate::sim::result::findings::Finding;

pub(super) fn of_table(table: &Table, scenario: &Scenario) -> Interim {
    let findings = table.findings().into_iter().map(|finding| Finding { replay: None, ..finding }).collect_vec();
    let quoted = findings.iter().map(Key::of_finding).collect_set();
    let open = table.harms().filter(|harm| harm.is_real() && !harm.key.is_accepted);
    let unexamined = open.filter(|harm| !quoted.contains(&harm.key));
    let policy = Policy::of(scenario);
    Interim {
        is_refuted: decision::is_refuted(table, &policy) && !table.has_only_suspects(&policy),
        runs: table.totals.cases,
        findings,
        unexamined: unexamined.map(|harm| format!("{}: {}", harm.id, harm.summary)).collect_vec(),
        ..Interim::default()
    }
}

/// The result before any run is quoted, and before the estimated capacity is tested. `first` are the findings of
/// the first case. `lacked_nodes` says whether a pod waited for a node in a failing run.
pub(super) fn of_cases(table: &Table, first: &[Finding], lacked_nodes: bool, scenario: &Scenario) -> Interim {
    let mut table = table.clone();
    first.iter().for_each(|finding| table.quote(finding.clone()));
    let has_suspect = lacked_nodes && guesses_capacity(scenario);
    let mut interim = of_table(&table, scenario);
    interim.is_refuted &= !has_suspect || table.harms().any(is_inherent);
    interim
}

fn is_inherent(harm: &Harm) -> bool {
    let has_cause = harm.causes.keys().any(|cause| catalog::id_has(cause, Property::Static));
    harm.is_real() && (has_cause || harm.origin == Origin::Preflight)
}
