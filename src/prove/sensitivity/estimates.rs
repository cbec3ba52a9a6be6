//! Says which findings, or which missed window, rest on an estimate.
//!
//! A verdict is always that of the default values. If another value of an estimate would remove a finding, or decide
//! `objective.max_duration` or an invariant with a duration the other way, the report says so beside that result.

use super::trial::{Trial, run_if_simulable};
use crate::base::{Collect, VecSet};
use crate::prove::catalog::RootCause;
use crate::prove::diagnosis::examine;
use crate::prove::runs::cases::MIN_CASES;
use crate::scenario::guesses::{self, End, Estimate, Scope};
use crate::scenario::{Scenario, Severity};
use crate::sim::caveats::DecisiveEstimate;
use crate::sim::findings::Finding;
use crate::sim::outcome::{DURATION, UpgradeResult, Verdict};
use crate::sim::result::invariants::InvariantResult;
use crate::sim::{Outcome, RunError, RunOptions};

/// The causes that follow from a workload's own settings, however fast the cluster is.
const TIMELESS_CAUSES: [RootCause; 3] =
    [RootCause::SingleReplica, RootCause::PdbAllowsNoEviction, RootCause::PdbOverlap];
/// How many times longer a stretch can become at the slower end of an estimate. An estimate, a little above the 250% of
/// the slowest pace.
const MAX_SLOWDOWN: f64 = 3.0;

/// Each estimate that applies to the scenario, once for each end of its range that is not the default.
pub(in crate::prove) fn all(scenario: &Scenario) -> Vec<Estimate> {
    guesses::all().flat_map(|row| (row.estimates)(scenario)).collect_vec()
}

/// Finds the estimates that decide a finding of `outcome`, its window or an invariant, and adds them to it. Simulates
/// nothing if there is no such finding or window, and no invariant comes close to its duration.
pub(in crate::prove) fn review(
    scenario: &Scenario,
    outcome: &mut Outcome,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    let options = RunOptions { trace: false, progress: None, ..options };
    let mut decisive = review_passes(scenario, outcome.verdict, &mut outcome.invariants, trial, options)?;
    if outcome.findings.iter().any(depends_on_timing) {
        for estimate in all(scenario).iter().filter(|estimate| estimate.end == End::Faster) {
            let ids = removed_findings(estimate, &outcome.findings, trial, options)?;
            decisive.extend(ids.into_iter().map(|id| decides(estimate, Some(id))));
        }
    }
    outcome.caveats.estimates = decisive;
    for finding in outcome.findings.iter_mut().filter(|finding| depends_on_timing(finding)) {
        let conditions = outcome.caveats.decisive_conditions(Some(&finding.id));
        finding.estimate =
            conditions.map(|conditions| format!("that rests on an estimate, and does not happen {conditions}"));
    }
    Ok(())
}

/// The part of [`review`] that concerns what holds. Returns the estimates that decide the window.
pub(in crate::prove) fn review_passes(
    scenario: &Scenario,
    verdict: Verdict,
    invariants: &mut [InvariantResult],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<DecisiveEstimate>, RunError> {
    warn_of_close_calls(scenario, invariants, trial, options)?;
    let mut decisive = Vec::new();
    if scenario.max_duration.is_some() && verdict != Verdict::Refuted {
        for estimate in all(scenario).iter().filter(|estimate| estimate.end == End::Slower) {
            decisive.extend(misses_window(estimate, trial, options)?.then(|| decides(estimate, None)));
        }
    }
    Ok(decisive)
}

fn decides(estimate: &Estimate, finding: Option<String>) -> DecisiveEstimate {
    DecisiveEstimate { key: estimate.key.clone(), condition: estimate.phrase.clone(), finding }
}

/// Warns of each invariant with a duration that holds, but not if its worst run is repeated at a slower pace.
fn warn_of_close_calls(
    scenario: &Scenario,
    results: &mut [InvariantResult],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    let close = results.iter().filter(|result| is_close_call(scenario, result));
    let seeds = close.filter_map(|result| Some(result.replay.as_ref()?.seed)).collect_set();
    if seeds.is_empty() {
        return Ok(());
    }
    for estimate in all(scenario).iter().filter(|estimate| estimate.end == End::Slower) {
        let cases = trial.cases(&estimate.scenario);
        let mut overdue = VecSet::new();
        for &seed in seeds.iter().take(MIN_CASES as usize) {
            let slower = cases.as_ref().map_or(&estimate.scenario, |cases| cases.scenario(seed));
            let Some(run) = run_if_simulable(slower, seed, options)? else { continue };
            let timed = run.outcome.stated.breaches.into_iter().filter(|breach| breach.longest.is_some());
            overdue.extend(timed.map(|breach| breach.claim.name));
        }
        for result in results.iter_mut().filter(|result| result.holds && overdue.contains(&result.name)) {
            result
                .warnings
                .push(format!("that rests on an estimate, and fails if {} ({})", estimate.phrase, estimate.key));
        }
    }
    Ok(())
}

fn is_close_call(scenario: &Scenario, result: &InvariantResult) -> bool {
    let times = result.longest_s.zip(scenario.grace_of(&result.name));
    result.holds && times.is_some_and(|(longest_s, grace)| longest_s * MAX_SLOWDOWN > grace.as_secs_f64())
}

/// Whether the finding is that the upgrade, or a recovery, took too long.
fn is_late(finding: &Finding) -> bool {
    finding.invariant == DURATION || finding.breach.as_ref().is_some_and(|breach| breach.longest.is_some())
}

fn depends_on_timing(finding: &Finding) -> bool {
    let is_severe = matches!(finding.severity, Severity::Blocks | Severity::Outage) && finding.workload.is_some();
    let is_timed =
        is_severe && !finding.is_preflight() && TIMELESS_CAUSES.iter().all(|cause| cause.rule().id() != finding.cause);
    !finding.accepted && (is_late(finding) || is_timed)
}

/// Whether another value of the estimate could change the finding.
pub(in crate::prove) fn is_in_scope(estimate: &Estimate, finding: &Finding) -> bool {
    let is_named = match &estimate.scope {
        Scope::Causes(causes) => causes.contains(&finding.cause),
        Scope::Workloads(names) => finding.workload.as_ref().is_some_and(|name| names.contains(name)),
    };
    is_named || is_late(finding)
}

/// The ids of the findings that none of the runs shows with this value. Other timing can hide a finding in one run
/// by luck, so all are repeated, starting with those that showed it.
fn removed_findings(
    estimate: &Estimate,
    findings: &[Finding],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<String>, RunError> {
    let mut gone = findings.iter().filter(|it| depends_on_timing(it) && is_in_scope(estimate, it)).collect_vec();
    if gone.is_empty() {
        return Ok(Vec::new());
    }
    let replays = gone.iter().filter_map(|finding| Some(finding.replay.as_ref()?.seed)).collect_set();
    let (first, rest): (Vec<u64>, Vec<u64>) = trial.seeds().partition(|seed| replays.contains(seed));
    let cases = trial.cases(&estimate.scenario);
    for seed in first.into_iter().chain(rest) {
        let scenario = cases.as_ref().map_or(&estimate.scenario, |cases| cases.scenario(seed));
        match examine(scenario, scenario, seed, options) {
            // An upgrade that stops early does not show what its later drains would do.
            Ok((_, examination)) if examination.safe.is_none() => gone.clear(),
            Ok((run, _)) => gone.retain(|finding| !persists(finding, &run.outcome)),
            Err(RunError::NeverHealthy(_)) if !replays.contains(&seed) => {}
            Err(RunError::NeverHealthy(_) | RunError::Broken { .. }) => gone.clear(),
            Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
        }
        if gone.is_empty() {
            break;
        }
    }
    Ok(gone.into_iter().map(|finding| finding.id.clone()).collect_vec())
}

/// Durations vary little between runs, so a few suffice.
pub(in crate::prove) fn misses_window(
    estimate: &Estimate,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<bool, RunError> {
    let mut is_late = |outcome: Outcome| outcome.reasons.iter().any(|reason| reason.law == DURATION);
    trial.at_most(MIN_CASES).run_until(&estimate.scenario, options, &mut is_late)
}

/// Whether the run has the finding too. A run that is cut short by a blocked drain does not meet a window.
fn persists(finding: &Finding, outcome: &Outcome) -> bool {
    let is_unfinished = finding.invariant == DURATION && outcome.upgrade.result != UpgradeResult::Completed;
    is_unfinished || outcome.findings.iter().any(|other| !other.accepted && other.id == finding.id)
}
