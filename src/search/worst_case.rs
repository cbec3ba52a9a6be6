//! What `rollproof run` does without `--seed`: a [survey](super::survey), and tests of its fixes, assumptions and
//! estimates.

use super::decision::Waive;
use super::fixes::findings::test_fixes;
use super::runs::batch::{BatchRunner, ExecOptions, SearchFailure, catch_enumerated_failure};
use super::sensitivity::estimates;
use super::sensitivity::trial::Trial;
use super::survey::extent::Extent;
use super::survey::one_seed::Concluded;
use super::survey::{Request, Survey};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::simulation::RunOptions;

/// The most runs that can be requested.
pub(crate) const MAX_RUNS: u64 = 1_000_000;

/// `options` apply to the runs that the report quotes. `waive` is given if a gate is to judge the result.
pub(crate) fn search(
    scenario: &Scenario,
    extent: Extent<'_>,
    options: RunOptions<'_>,
    waive: Option<Waive<'_>>,
    exec: &mut ExecOptions<'_>,
) -> Result<Concluded, SearchFailure> {
    let runner = BatchRunner::new(exec)?;
    let journal = runner.journal();
    let mut survey = Survey::take(scenario, Request { extent, options, is_timed: false, journal }, &runner)?;
    survey.keep_interim(journal);
    if waive.is_some() {
        survey.table.describe_input(scenario);
    }
    let mut caveats = survey.test_assumptions(scenario, waive, &runner)?;
    let mut findings = survey.table.findings();
    explain(&survey, &mut findings, &mut caveats, options, &runner)?;
    Ok(survey.conclude(findings, caveats))
}

/// Tests the fixes of a survey's findings, and notes which findings rest on an estimate. Neither affects the verdict.
pub(crate) fn explain(
    survey: &Survey,
    findings: &mut [Finding],
    caveats: &mut Caveats,
    options: RunOptions<'_>,
    runner: &BatchRunner<'_, '_>,
) -> Result<(), SearchFailure> {
    test_fixes(findings, &survey.scenario, &survey.table, survey.events, runner)?;
    let (focused, others) = findings.iter_mut().partition(|finding| finding.focused);
    let trial = Trial::Cases(survey.totals.runs);
    catch_enumerated_failure(|| estimates::review(&survey.scenario, others, caveats, trial, options))?;
    let Some(focus) = &survey.focus else { return Ok(()) };
    let trial = Trial::Cases(focus.totals.runs);
    catch_enumerated_failure(|| estimates::review(&focus.scenario, focused, caveats, trial, options))
}

/// The verdict and the findings of a default [`search`], without the tests of fixes and of findings that rest on an
/// estimate, which decide nothing.
pub(crate) fn judge(
    scenario: &Scenario,
    exec: &mut ExecOptions<'_>,
) -> Result<crate::sim::result::outcome::Outcome, SearchFailure> {
    let options = RunOptions { trace: true, ..RunOptions::cancellable(exec.stop) };
    let runner = BatchRunner::new(exec)?;
    let mut survey = Survey::take(scenario, Request { options, ..Request::new(runner.stop_flag()) }, &runner)?;
    let caveats = survey.test_assumptions(scenario, None, &runner)?;
    let findings = survey.table.findings();
    Ok(survey.conclude(findings, caveats).run.outcome)
}
