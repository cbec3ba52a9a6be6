//! Adds what the compared seeds show to the table of a variant's search, so that its figures cover all its runs.

use crate::base::{Collect, Span, VecMap, VecSet};
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::{examine, examine_as_run};
use crate::search::runs::batch::{BatchRunner, SearchFailure, catch_run_failure};
use crate::search::runs::metrics::RunMetrics;
use crate::search::table::sample::Case;
use crate::search::table::{Column, Table};
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::RunOptions;
use crate::world::ids::AppId;

/// `runs` starts with seed 1. Only the runs that can change the table are simulated again for their findings.
pub(super) fn add(
    table: &mut Table,
    scenario: &Scenario,
    runs: &[RunMetrics],
    runner: &BatchRunner<'_, '_>,
) -> Result<(), SearchFailure> {
    let failures = first_failures(table, runs);
    let mut cases = failures.clone();
    for (app, (downtime, case)) in worst_downtimes(runs) {
        if downtime > table.worst_downtime(app) {
            table.raise_downtime(app, case, downtime);
            cases.insert(case);
        }
    }
    let cases = cases.into_iter().collect_vec();
    let stop = runner.stop_flag();
    let outcomes = runner.map_parallel(&cases, |case| {
        let scenario = scenario.stressed(case.stress);
        let options = RunOptions::cancellable(stop);
        let simulate = || match failures.contains(case) {
            true => examine(&scenario, &scenario, case.seed, options).map(|(run, _)| run),
            // The search has already looked behind the blockers, and the downtime is that of the run itself.
            false => examine_as_run(&scenario, case.seed, options),
        };
        catch_run_failure(case.seed, Vec::new, simulate).map(|run| run.outcome)
    });
    for (case, outcome) in cases.into_iter().zip(outcomes) {
        add_outcome(table, case, outcome?);
    }
    Ok(())
}

fn with_cases(runs: &[RunMetrics]) -> impl Iterator<Item = (Case, &RunMetrics)> {
    (1..).zip(runs).map(|(seed, run)| (Case { stress: run.stress, seed }, run))
}

/// The first run that fails in each way of which the table has no finding.
fn first_failures(table: &Table, runs: &[RunMetrics]) -> VecSet<Case> {
    let open = table.findings().into_iter().filter(|finding| !finding.accepted);
    let known = open.map(|finding| finding.invariant).collect_set();
    let is_known =
        |run: &RunMetrics| run.refuted && !known.is_empty() && run.violated.iter().all(|it| known.contains(it));
    let mut first = VecMap::new();
    for (case, run) in with_cases(runs).filter(|(_, run)| !run.holds && !is_known(run)) {
        first.entry(&run.violated).or_insert(case);
    }
    first.into_values().collect_set()
}

/// The most downtime of each workload, and the first run that has it.
fn worst_downtimes(runs: &[RunMetrics]) -> VecMap<AppId, (Span, Case)> {
    let mut worst = VecMap::new();
    for (case, run) in with_cases(runs) {
        for (app, downtime) in run.downtimes() {
            let known = worst.entry(app).or_insert((downtime, case));
            if downtime > known.0 {
                *known = (downtime, case);
            }
        }
    }
    worst
}

fn add_outcome(table: &mut Table, case: Case, outcome: Outcome) {
    match (outcome.verdict, outcome.reasons.first()) {
        (Verdict::Refuted, _) => {
            table.is_mild &= outcome.minor;
            table.has_unexplained_failure |= outcome.findings.iter().all(|finding| finding.accepted);
        }
        (Verdict::Undecided, Some(reason)) => table.leave_untested(Column::Seeds, &reason.message),
        (Verdict::Undecided, None) | (Verdict::Holds, _) => {}
    }
    outcome.findings.into_iter().for_each(|finding| table.quote_seed(finding, case));
}
