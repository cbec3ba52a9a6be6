//! Turns the pre-flight problems that a run met into findings.

use super::problems::{AffectedObject, DiagnosedProblem};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::search::catalog;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::outcome::{Outcome, PREFLIGHT};
use crate::world::behaviour::preflight::Level;

/// A certain problem has the severity of its rule. A warning counts as accepted, and a gap is no finding.
pub(super) fn diagnose(scenario: &Scenario, outcome: &Outcome) -> impl Iterator<Item = DiagnosedProblem> {
    outcome.preflight.iter().filter_map(|&index| {
        let problem = &scenario.origin.preflight[index];
        let rule = catalog::for_preflight(problem.rule);
        let severity = match scenario.preflight_level(problem) {
            Level::Failure => rule.severity.filter(|it| *it != Severity::Warning).unwrap_or(Severity::Violation),
            Level::Gap => return None,
            Level::Warning => Severity::Warning,
        };
        let diagnosed = DiagnosedProblem::new(AffectedObject::Preflight(index), severity, vec![rule.cause]);
        Some(DiagnosedProblem { accepted: problem.accepted || severity == Severity::Warning, ..diagnosed })
    })
}

/// `original` is the unmodified input, which supplies the file and line of each workload.
pub(super) fn describe(
    scenario: &Scenario,
    original: &Scenario,
    index: usize,
    diagnosed: &DiagnosedProblem,
) -> Finding {
    let problem = &scenario.origin.preflight[index];
    let rule = catalog::for_preflight(problem.rule);
    let location = problem.location.clone().or_else(|| original.workload_source_location(problem.app?));
    Finding {
        id: problem.id.clone(),
        severity: diagnosed.severity,
        invariant: PREFLIGHT.to_owned(),
        object: problem.object.clone(),
        workload: problem.app.map(|app| scenario.spec.apps[app].name.clone()),
        cause_location: location.clone(),
        location,
        runbook: None,
        problem: scenario.preflight_text(problem),
        cause: rule.id(),
        explanation: rule.explanation,
        details: None,
        fix: problem.fix.clone(),
        fix_status: FixStatus::Untested,
        fix_assumes: Vec::new(),
        fix_overrides: Vec::new(),
        is_testable: false,
        affects: Vec::new(),
        downtime_s: None,
        magnitude: Default::default(),
        seconds: 0.0,
        size_s: 0.0,
        at_risk_s: 0.0,
        causes: Vec::new(),
        lost: 0,
        at_s: None,
        chain: Vec::new(),
        scene: None,
        estimate: None,
        breach: None,
        after_unblocking: false,
        focused: false,
        accepted: diagnosed.accepted,
        is_tolerated: diagnosed.severity == Severity::Warning && !problem.accepted,
        violates_pdb: false,
        runs_affected: None,
        replay: None,
        runs: 0,
        needs: Default::default(),
        trigger: None,
        suspects: Vec::new(),
        rests_on: Vec::new(),
        guesses: Vec::new(),
        can_scale: false,
        group: None,
    }
}
