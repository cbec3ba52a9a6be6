//! Says which findings rest on an estimate.
//!
//! A finding is always that of the default values. If the faster end of an estimate would remove it, the report says
//! so.

use super::causes;
use super::trial::Trial;
use crate::base::Collect;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses;
use crate::scenario::guesses::estimates::{End, Estimate, Scope};
use crate::scenario::loading::load::Scenario;
use crate::search::catalog;
use crate::search::catalog::rule::Property;
use crate::search::diagnosis::examine;
use crate::search::options::policy::Policy;
use crate::search::runs::cases::MIN_CASES;
use crate::search::table::harm::Key;
use crate::sim::result::caveats::{Caveats, DecisiveEstimate};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{DURATION, Outcome, UpgradeResult};
use crate::sim::simulation::{RunError, RunOptions};

/// Each estimate that applies to the scenario, once for each end of its range that is not the default.
pub(crate) fn all(scenario: &Scenario) -> Vec<Estimate> {
    guesses::all().flat_map(|row| (row.estimates)(scenario)).collect_vec()
}

/// Finds the estimates and the accepted guesses that decide a finding, and adds them to it and to `caveats`. Simulates
/// nothing if no finding could rest on one.
pub(crate) fn review(
    scenario: &Scenario,
    mut findings: Vec<&mut Finding>,
    caveats: &mut Caveats,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    let options = RunOptions { trace: false, progress: None, ..options };
    let policy = Policy::of(scenario);
    let certain = findings.iter().map(|finding| &**finding).filter(|finding| finding.rests_on.is_empty()).collect_vec();
    let accepted = causes::find(scenario, &certain, &|guess| policy.accepts(guess), trial.for_remark(), options)?;
    let decisive = decisive_estimates(scenario, &certain, trial, options)?;
    for finding in &mut findings {
        let own = decisive.iter().filter(|it| it.finding == finding.id);
        let conditions = own.map(|it| format!("if {} ({})", it.condition, it.key)).collect_vec();
        if let Some(cause) = accepted.iter().find(|cause| cause.key == Key::of_finding(finding)) {
            finding.estimate = Some(cause.clause());
            caveats.estimates.extend(causes::decisive(
                &cause.guesses,
                &finding.id,
                finding.workload.as_deref().unwrap_or_default(),
            ));
        } else if !conditions.is_empty() {
            finding.estimate =
                Some(format!("that rests on an estimate, and does not happen {}", conditions.join(", or ")));
        }
    }
    caveats.estimates.extend(decisive);
    Ok(())
}

fn decisive_estimates(
    scenario: &Scenario,
    findings: &[&Finding],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<DecisiveEstimate>, RunError> {
    let timed = findings.iter().copied().filter(|finding| depends_on_timing(finding)).collect_vec();
    // The faster end of a guess that has a better value is that value.
    let rows = guesses::all().filter(|row| row.better.is_none() && !timed.is_empty());
    let mut decisive = Vec::new();
    for estimate in rows.flat_map(|row| (row.estimates)(scenario)).filter(|estimate| estimate.end == End::Faster) {
        let candidates = timed.iter().copied().filter(|finding| is_in_scope(&estimate, finding)).collect_vec();
        for finding in removed_findings(&estimate.scenario, candidates, &[], trial, options)? {
            let condition = estimate.phrase.clone();
            decisive.push(DecisiveEstimate { key: estimate.key.clone(), condition, finding: finding.id.clone() });
        }
    }
    Ok(decisive)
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

/// Those of the `candidates` that no run of `varied` shows. Other timing can hide a finding in one run by chance, so all
/// are repeated, starting with those that showed it. Unless `known` is empty, a finding also stays if its workload gets
/// one that is not among those.
pub(super) fn removed_findings<'f>(
    varied: &Scenario,
    mut candidates: Vec<&'f Finding>,
    known: &[&Finding],
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<&'f Finding>, RunError> {
    if candidates.is_empty() {
        return Ok(Vec::new());
    }
    let replays = candidates.iter().filter_map(|finding| Some(finding.replay.as_ref()?.seed)).collect_set();
    let rest = trial.seeds().filter(|seed| !replays.contains(seed));
    let cases = trial.cases(varied);
    for seed in replays.iter().copied().chain(rest) {
        let scenario = cases.as_ref().map_or(varied, |cases| cases.scenario(seed));
        match examine(scenario, scenario, seed, options) {
            // An upgrade that stops early does not show what its later drains would do.
            Ok((_, examination)) if examination.safe.is_none() => candidates.clear(),
            Ok((run, _)) => {
                candidates.retain(|it| !persists(it, &run.outcome) && !is_replaced(it, known, &run.outcome))
            }
            Err(RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_))
                if !replays.contains(&seed) => {}
            Err(
                RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_) | RunError::Broken { .. },
            ) => candidates.clear(),
            Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
        }
        if candidates.is_empty() {
            break;
        }
    }
    Ok(candidates)
}

/// Whether the upgrade exceeds `max_duration` with this estimate. Durations vary little, so a few runs suffice.
pub(crate) fn misses_window(estimate: &Estimate, trial: Trial, options: RunOptions<'_>) -> Result<bool, RunError> {
    let mut is_late =
        |_: &Scenario, outcome: Outcome| outcome.reasons.iter().any(|reason| reason.invariant == DURATION);
    trial.at_most(MIN_CASES).run_until(&estimate.scenario, options, &mut is_late)
}

/// Whether the finding's workload has another one in the run, which is not `known`.
fn is_replaced(finding: &Finding, known: &[&Finding], outcome: &Outcome) -> bool {
    let mut own = outcome.findings.iter().filter(|other| !other.accepted && other.workload == finding.workload);
    !known.is_empty() && own.any(|other| known.iter().all(|it| it.id != other.id))
}

/// Whether the run has the finding too. A run that is cut short by a blocked drain does not meet a window.
fn persists(finding: &Finding, outcome: &Outcome) -> bool {
    let is_unfinished = finding.invariant == DURATION && outcome.upgrade.result != UpgradeResult::Completed;
    is_unfinished || outcome.findings.iter().any(|other| !other.accepted && other.id == finding.id)
}
