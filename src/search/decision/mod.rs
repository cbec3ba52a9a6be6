//! The one decision: whether a [`Table`] passes.
//!
//! A command passes if each cell is clean, not applicable or exempt. Harm that is not exempt fails it. Otherwise, a
//! cell that was promised and not tested leaves it undecided. A verdict is this decision without the [`Terms`] of a
//! gate.

mod assumptions;
pub(crate) mod baseline;
mod budget;
mod causes;
mod comparison;
mod entries;
mod growth;
#[cfg(feature = "cli")]
pub(crate) mod layout;
mod renames;
mod snapshot;
#[cfg(test)]
mod tests;
mod update;
#[cfg(feature = "cli")]
pub(crate) mod variants;
mod wording;

use self::baseline::BaselineFile;
use self::comparison::Comparison;
use super::options::policy::Policy;
use super::table::Table;
use super::table::harm::{Harm, Origin};
use crate::base::words::listed;
use crate::base::{Collect, DynSort, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::gate::{Gate, GateFinding, GateResult, Status};
use crate::sim::result::outcome::Verdict;
use crate::world::ids::AppId;

/// Without `--fail-on`, whatever refutes a plan can fail the gate.
pub(crate) const DEFAULT_FAIL_ON: Severity = Severity::Violation;

/// What a gate exempts besides the scenario's [`Policy`].
#[derive(Clone, Debug)]
pub(crate) struct Terms {
    pub(crate) baseline: Option<BaselineFile>,
    pub(crate) fail_on: Severity,
    /// Whether the result replaces its entry in the baseline, so that nothing fails.
    pub(crate) is_update: bool,
}

impl Terms {
    pub(crate) const NONE: Terms = Terms { baseline: None, fail_on: DEFAULT_FAIL_ON, is_update: false };

    /// The workloads that have changed since the baseline, or that depend on one that has. All if the baseline does not
    /// say, and none if it is being replaced.
    pub(crate) fn touched(&self, scenario: &Scenario) -> VecSet<AppId> {
        let Some(file) = self.baseline.as_ref().filter(|_| !self.is_update) else { return VecSet::new() };
        let mut table = Table::new(scenario);
        table.describe_input(scenario);
        let file = file.adapted_to(&table);
        let comparison = Comparison::new(&table, &file);
        let apps = &scenario.spec.apps;
        let is_touched = |app: &AppId| !scenario.spec.is_template(*app) && comparison.is_touched(&apps[*app].name);
        apps.ids().filter(is_touched).collect_set()
    }
}

/// How a search asks a gate whether to go on: [`waivers`], with the policy and the terms hidden.
pub(crate) type Waive<'a> = &'a dyn Fn(&Table) -> Option<Vec<String>>;

pub(crate) fn decide(table: &Table, policy: &Policy, terms: &Terms) -> Gate {
    let baseline = terms.baseline.as_ref().map(|file| file.adapted_to(table));
    let comparison = baseline.as_ref().map(|file| Comparison::new(table, file));
    let mut doubts = Doubts::new(table, terms, comparison.as_ref());
    let mut findings = judge_harms(table, policy, terms, comparison.as_ref(), &mut doubts);
    findings.dyn_sort_by_key(|it| (!it.fails, it.status, it.severity, it.id.clone()));
    let assumed = assumptions::judge(table, policy, terms, comparison.as_ref());
    doubts.open.extend(assumed.open.iter().cloned());
    let result = if terms.is_update {
        GateResult::Passes
    } else if findings.iter().any(|finding| finding.fails) {
        GateResult::Fails
    } else if doubts.open.is_empty() {
        GateResult::Passes
    } else {
        GateResult::Undecided
    };
    let mut gate = Gate {
        result,
        reason: wording::reason(result, &findings, doubts.known_gaps.len() as u64, &assumed, terms),
        fail_on: terms.fail_on,
        findings,
        known_gaps: [doubts.known_gaps, assumed.known, assumed.mild].concat(),
        undecided: doubts.open,
        notes: Vec::new(),
        is_partial_update: terms.is_update && table.untested().next().is_some(),
    };
    wording::add_notes(&mut gate, table, terms, comparison.as_ref());
    gate.notes.splice(..0, assumed.notes);
    gate
}

pub(crate) fn verdict(table: &Table, policy: &Policy) -> Verdict {
    decide(table, policy, &Terms::NONE).result.as_verdict()
}

/// Whether the open assumptions are all that keeps the table from holding.
pub(crate) fn holds_on_guesses(table: &Table, policy: &Policy) -> bool {
    !table.open_assumptions.is_empty()
        && !table.fails_on_guesses()
        && !is_refuted(table, policy)
        && Doubts::new(table, &Terms::NONE, None).open.is_empty()
}

/// Whether the table is undecided because all its harm rests on open assumptions.
pub(crate) fn fails_on_guesses(table: &Table, policy: &Policy) -> bool {
    table.fails_on_guesses() && !is_refuted(table, policy)
}

pub(crate) fn is_refuted(table: &Table, policy: &Policy) -> bool {
    verdict(table, policy) == Verdict::Refuted
}

const UPDATE: &str = "--update-baseline";

/// The findings that refute the plan although the gate lets them pass, as ids for `accept`. A search accepts them to
/// judge the harm beyond them. `None` if the result is already a failure.
pub(crate) fn waivers(table: &Table, policy: &Policy, terms: &Terms) -> Option<Vec<String>> {
    if decide(table, policy, terms).result == GateResult::Fails {
        return None;
    }
    let findings =
        open_harms(table).filter(|harm| harm.is_real() && !harm.origin.is_under_faults() && !harm.is_doubted());
    Some(Vec::from_iter(findings.flat_map(ids_to_accept).collect_set()))
}

/// A workload is named with its kind, because two kinds can share an id.
fn ids_to_accept(harm: &Harm) -> Vec<String> {
    if harm.is_stated || harm.is_of_tasks {
        return vec![harm.key.name.clone()];
    }
    let Some(object) = harm.key.row.object().filter(|_| harm.origin == Origin::Run) else {
        return vec![harm.id.clone()];
    };
    let severities = std::iter::once(harm.severity).chain(harm.violates_pdb.then_some(Severity::Violation));
    severities.map(|severity| severity.id_for(object)).collect_vec()
}

fn open_harms(table: &Table) -> impl Iterator<Item = &Harm> {
    table.harms().filter(|harm| !harm.key.is_accepted)
}

/// No upgrade plan avoids a residual risk, so it is only a warning unless the policy counts it.
fn severity(harm: &Harm, policy: &Policy) -> Severity {
    match harm.origin {
        Origin::ResidualRisk if !policy.counts_residual_risks() => Severity::Warning,
        Origin::Run | Origin::Preflight | Origin::Flaw | Origin::ResidualRisk => harm.severity,
    }
}

/// Gives each harm that is not accepted its status, and says whether it fails. Harm that would fail only if a guess
/// is right joins the `doubts` instead.
fn judge_harms(
    table: &Table,
    policy: &Policy,
    terms: &Terms,
    baseline: Option<&Comparison<'_>>,
    doubts: &mut Doubts,
) -> Vec<GateFinding> {
    let mut findings = Vec::new();
    for harm in open_harms(table) {
        let mut finding = GateFinding::new(&harm.id, severity(harm, policy), Status::Open, &harm.summary);
        finding.object = harm.key.row.object().cloned();
        let mut weight = finding.severity;
        if let Some(baseline) = baseline {
            (finding.status, finding.detail) = baseline.compare(harm);
            if finding.status == Status::New && baseline.is_added_risk(harm) {
                weight = weight.min(DEFAULT_FAIL_ON);
            }
        }
        // The id of a stated invariant does not tell its objects apart.
        if let Some(object) = finding.object.as_ref().filter(|_| harm.is_stated && harm.origin == Origin::Run) {
            finding.detail = format!("{}: {}", object.qualified(), finding.detail);
        }
        finding.fails = finding.status.counts() && weight <= terms.fail_on;
        if finding.fails && harm.is_doubted() && !baseline.is_some_and(|baseline| baseline.accepts_causes(harm)) {
            finding.fails = false;
            let ids = harm.rests_on.iter().map(|guess| guess.gap_id()).collect_vec();
            doubts.open.push(format!("{} rests on {}", harm.id, listed(&ids)));
        }
        findings.push(finding);
    }
    if let Some(baseline) = baseline {
        for mut finding in baseline.other_changes(&findings) {
            finding.fails = finding.status.counts() && finding.severity <= terms.fail_on;
            findings.push(finding);
        }
    }
    if table.has_unexplained_failure {
        let detail = "a run failed, and no finding explains why";
        findings.push(GateFinding {
            fails: true,
            ..GateFinding::new("unexplained", DEFAULT_FAIL_ON, Status::Open, detail)
        });
    }
    if terms.is_update {
        findings.iter_mut().for_each(|finding| finding.fails = false);
    }
    findings
}

/// What could hide harm, apart from the assumptions.
struct Doubts {
    /// Those that keep the result from passing, one line each.
    open: Vec<String>,
    /// The ids of the gaps that the baseline has, or is about to get.
    known_gaps: Vec<String>,
}

impl Doubts {
    fn new(table: &Table, terms: &Terms, baseline: Option<&Comparison<'_>>) -> Doubts {
        let mut doubts = Doubts { open: Vec::new(), known_gaps: Vec::new() };
        for gap in table.gaps.iter().filter(|gap| !gap.accepted) {
            let is_recorded = terms.is_update || baseline.is_some_and(|baseline| baseline.has_gap(gap));
            match gap.is_local() && is_recorded {
                true => doubts.known_gaps.push(gap.id.clone()),
                false => doubts.open.push(gap.warning()),
            }
        }
        doubts.open.extend(table.untested().collect_set().into_iter().map(str::to_owned));
        doubts.open.extend(table.margins.unproven().map(|(_, why)| why));
        if table.stops_early() && baseline.is_some_and(|baseline| !baseline.is_unchanged()) {
            doubts.open.push(wording::UNTESTED_CHANGE.to_owned());
        }
        doubts
    }
}
