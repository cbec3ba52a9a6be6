//! The sentences that explain a decision.

use super::assumptions::Assumed;
use super::comparison::Comparison;
use super::{DEFAULT_FAIL_ON, Terms};
use crate::base::Collect;
use crate::base::words::{counted, listed};
use crate::search::table::Table;
use crate::sim::result::gate::{Gate, GateFinding, GateResult, Status};

pub(super) const UNTESTED_CHANGE: &str =
    "the input has changed, but the upgrade stops early and cannot test that; fix the cluster's blocker";

pub(super) fn reason(
    result: GateResult,
    findings: &[GateFinding],
    known_gaps: u64,
    assumed: &Assumed,
    terms: &Terms,
) -> String {
    let noun = if terms.baseline.is_some() { "regression" } else { "finding" };
    let threshold = match terms.fail_on == DEFAULT_FAIL_ON {
        true => String::new(),
        false => format!(" of severity {} or worse", terms.fail_on.name()),
    };
    match result {
        GateResult::Passes if terms.is_update => reason_to_save(findings, known_gaps, assumed.known.len() as u64),
        GateResult::Passes => reason_to_pass(findings, known_gaps, assumed, terms),
        GateResult::Undecided if findings.iter().any(|it| it.status.counts() && it.severity <= terms.fail_on) => {
            format!("each {noun}{threshold} rests on a guess")
        }
        GateResult::Undecided => format!("no {noun}{threshold} was found, but one could be hidden"),
        GateResult::Fails => {
            let failures = findings.iter().filter(|finding| finding.fails).count();
            format!("{}{threshold}", counted(failures as u64, noun))
        }
    }
}

fn reason_to_save(findings: &[GateFinding], gaps: u64, assumptions: u64) -> String {
    let saved = findings.iter().filter(|finding| !matches!(finding.status, Status::Fixed | Status::Unseen));
    let mut parts = vec![counted(saved.count() as u64, "finding")];
    parts.extend((gaps > 0).then(|| counted(gaps, "gap")));
    parts.extend((assumptions > 0).then(|| counted(assumptions, "assumption")));
    format!("the result was saved as the baseline, with {}", listed(&parts))
}

fn reason_to_pass(findings: &[GateFinding], known_gaps: u64, assumed: &Assumed, terms: &Terms) -> String {
    let below = format!("below --fail-on {}", terms.fail_on.name());
    let parts = [
        clause(count_refuting(findings, |status| status == Status::Known), "finding", "in the baseline"),
        clause(
            count_refuting(findings, |status| status == Status::Rare),
            "finding",
            "too rare to blame on this change",
        ),
        clause(count_refuting(findings, Status::counts), "finding", &below),
    ];
    let mut parts = parts.into_iter().flatten().collect_vec();
    let verdict = if parts.is_empty() { "undecided" } else { "refuted" };
    parts.extend(clause(known_gaps, "gap", "in the baseline"));
    // Beside findings, the report's own lines say enough about the assumptions.
    if parts.is_empty() {
        parts.extend(clause(assumed.known.len() as u64, "assumption", "no regression"));
        parts.extend(clause(assumed.mild.len() as u64, "assumption", &below));
    }
    match parts.is_empty() {
        true => "the plan holds".to_owned(),
        false => format!("the plan is {verdict}, but {}", listed(&parts)),
    }
}

fn count_refuting(findings: &[GateFinding], has_status: fn(Status) -> bool) -> u64 {
    findings.iter().filter(|finding| finding.severity <= DEFAULT_FAIL_ON && has_status(finding.status)).count() as u64
}

/// Such as `2 gaps are in the baseline`. `None` if there are none.
fn clause(count: u64, noun: &str, state: &str) -> Option<String> {
    let verb = if count == 1 { "is" } else { "are" };
    (count > 0).then(|| format!("{} {verb} {state}", counted(count, noun)))
}

/// An update always passes, so what it could not record becomes a note.
pub(super) fn add_notes(gate: &mut Gate, table: &Table, terms: &Terms, baseline: Option<&Comparison<'_>>) {
    if terms.is_update {
        let undecided = gate.undecided.drain(..).filter(|line| line != UNTESTED_CHANGE);
        gate.notes = undecided.map(|line| format!("a baseline does not cover this: {line}")).collect_vec();
    }
    if let Some(baseline) = baseline.filter(|_| terms.is_update) {
        let kept = counted(baseline.untested_keys().count() as u64, "finding");
        let has_kept = baseline.untested_keys().next().is_some();
        gate.notes.splice(..0, has_kept.then(|| format!("the baseline keeps {kept} that this result did not test")));
    }
    gate.notes.extend(terms.baseline.as_ref().and_then(|file| file.rename_note(table)));
    if table.stops_early() {
        gate.notes.push("the upgrade stops early, which can hide other findings".to_owned());
    }
    if let Some(baseline) = baseline.filter(|_| !terms.is_update) {
        gate.notes.extend(baseline.notes(&gate.findings));
    }
}
