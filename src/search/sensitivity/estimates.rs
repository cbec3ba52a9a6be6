//! Says which findings rest on an estimate.
//!
//! A finding is always that of the default values. If the faster end of an estimate would remove it, the report says
//! so.

use super::trial::Trial;
use crate::base::Collect;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses;
use crate::scenario::guesses::estimates::{End, Estimate, Scope};
use crate::scenario::loading::load::Scenario;
use crate::search::catalog;
use crate::search::catalog::rule::Property;
use crate::search::diagnosis::examine;
use crate::search::runs::cases::MIN_CASES;
use crate::sim::result::caveats::{Caveats, DecisiveEstimate};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{DURATION, Outcome, UpgradeResult};
use crate::sim::simulation::{RunError, RunOptions};

/// Each estimate that applies to the scenario, once for each end of its range that is not the default.
pub(crate) fn all(scenario: &Scenario) -> Vec<Estimate> {
    guesses::all().flat_map(|row| (row.estimates)(scenario)).collect_vec()
}

/// Finds the estimates that decide a finding, and adds them to it and to `caveats`. Simulates nothing if no finding
/// depends on timing.
pub(crate) fn review(
    scenario: &Scenario,
    mut findings: Vec<&mut Finding>,
    caveats: &mut Caveats,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    findings.retain(|finding| depends_on_timing(finding));
    if findings.is_empty() {
        return Ok(());
    }
    let options = RunOptions { trace: false, progress: None, ..options };
    for estimate in all(scenario).iter().filter(|estimate| estimate.end == End::Faster) {
        for finding in removed_findings(estimate, &findings, trial, options)? {
            let decisive = DecisiveEstimate { key: estimate.key.clone(), condition: estimate.phrase.clone(), finding };
            caveats.estimates.push(decisive);
        }
    }
    for finding in findings {
        let conditions = caveats.decisive_conditions(&finding.id);
        finding.estimate =
            conditions.map(|conditions| format!("that rests on an estimate, and does not happen {conditions}"));
    }
    Ok(())
}

/// Whether the finding is that the upgrade, or a recovery, took too long.
fn is_late(finding: &Finding) -> bool {
    finding.invariant == DURATION || finding.breach.as_ref().is_some_and(|breach| breach.longest.is_some())
}

fn depends_on_timing(finding: &Finding) -> bool {
    let is_severe = matches!(finding.severity, Severity::Blocks | Severity::Outage) && finding.workload.is_some();
    let is_timed = is_severe && !finding.is_preflight() && !catalog::id_has(finding.cause, Property::Static);
    !finding.accepted && (is_late(finding) || is_timed)
}

/// Whether another value of the estimate could change the finding.
pub(crate) fn is_in_scope(estimate: &Estimate, finding: &Finding) -> bool {
    let is_named = match &estimate.scope {
        Scope::Causes(causes) => causes.contains(&finding.cause),
        Scope::Workloads(names) => finding.workload.as_ref().is_some_and(|name| names.contains(name)),
    };
    is_named || is_late(finding)
}

/// The ids of the findings that none of the runs shows with this value. Other timing can hide a finding in one run
/// by chance, so all are repeated, starting with those that showed it.
fn removed_findings(
    estimate: &Estimate,
    findings: &[&mut Finding],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<String>, RunError> {
    let mut candidates = findings.iter().filter(|finding| is_in_scope(estimate, finding)).collect_vec();
    if candidates.is_empty() {
        return Ok(Vec::new());
    }
    let replays = candidates.iter().filter_map(|finding| Some(finding.replay.as_ref()?.seed)).collect_set();
    let (first, rest): (Vec<u64>, Vec<u64>) = trial.seeds().partition(|seed| replays.contains(seed));
    let cases = trial.cases(&estimate.scenario);
    for seed in first.into_iter().chain(rest) {
        let scenario = cases.as_ref().map_or(&estimate.scenario, |cases| cases.scenario(seed));
        match examine(scenario, scenario, seed, options) {
            // An upgrade that stops early does not show what its later drains would do.
            Ok((_, examination)) if examination.safe.is_none() => candidates.clear(),
            Ok((run, _)) => candidates.retain(|finding| !persists(finding, &run.outcome)),
            Err(RunError::NeverHealthy(_) | RunError::Invariant(_)) if !replays.contains(&seed) => {}
            Err(RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Broken { .. }) => candidates.clear(),
            Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
        }
        if candidates.is_empty() {
            break;
        }
    }
    Ok(candidates.into_iter().map(|finding| finding.id.clone()).collect_vec())
}

/// Whether the upgrade exceeds `max_duration` with this estimate. Durations vary little, so a few runs suffice.
pub(crate) fn misses_window(estimate: &Estimate, trial: Trial, options: RunOptions<'_>) -> Result<bool, RunError> {
    let mut is_late =
        |_: &Scenario, outcome: Outcome| outcome.reasons.iter().any(|reason| reason.invariant == DURATION);
    trial.at_most(MIN_CASES).run_until(&estimate.scenario, options, &mut is_late)
}

/// Whether the run has the finding too. A run that is cut short by a blocked drain does not meet a window.
fn persists(finding: &Finding, outcome: &Outcome) -> bool {
    let is_unfinished = finding.invariant == DURATION && outcome.upgrade.result != UpgradeResult::Completed;
    is_unfinished || outcome.findings.iter().any(|other| !other.accepted && other.id == finding.id)
}
