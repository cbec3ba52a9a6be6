//! Finds the guesses that a finding or its fix depends on.

use super::problems::DiagnosedProblem;
use super::wording::unserved_period;
use crate::base::Collect;
use crate::observe::figures::harm::PodStartupStage;
use crate::scenario::guesses;
use crate::scenario::guesses::row::{Dependences, Guess, Harm, Row};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::world::ids::AppId;
use crate::world::spec::pace::FORCED_DETACH_TIMEOUT;

/// Each guess behind the problem, with a sentence that explains it.
pub(super) fn explain(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Vec<(Guess, String)> {
    let harm = harm_of(index, app, problem);
    let explain = |row: &Row| (row.explains)(&Harm { assumed: index.assumed(app, row.guess), ..harm });
    guesses::ranked(|row| row.label).into_iter().filter_map(|(row, _)| Some((row.guess, explain(row)?))).collect_vec()
}

/// The guesses whose better value may remove the problem.
pub(in crate::search) fn suspects(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> Vec<Guess> {
    let Some(app) = problem.subject.workload() else { return Vec::new() };
    let harm = harm_of(index, app, problem);
    let is_suspect = |row: &&Row| {
        row.better.is_some_and(|better| (better.suspects)(&Harm { assumed: index.assumed(app, row.guess), ..harm }))
    };
    guesses::all().filter(is_suspect).map(|row| row.guess).collect_vec()
}

fn harm_of<'a>(index: &'a ScenarioIndex<'_>, app: AppId, problem: &'a DiagnosedProblem) -> Harm<'a> {
    let evidence = &problem.evidence;
    let wait = unserved_period(problem).and_then(|down| down.slowest_startup_stage());
    let wait = wait.filter(|_| super::needs::wait_of(problem).is_none());
    let is_forced =
        wait.is_some_and(|(stage, time)| stage == PodStartupStage::VolumesAndImage && time >= FORCED_DETACH_TIMEOUT);
    Harm {
        scenario: index.scenario,
        app,
        assumed: None,
        main_cause: problem.causes.first().map(|cause| Dependences::of(cause.rule().depends_on)).unwrap_or_default(),
        causes: Dependences::of(problem.causes.iter().flat_map(|cause| cause.rule().depends_on)),
        balancer_preset: index.balancer_preset(app),
        has_pending_pod: evidence.pending_reason.is_some(),
        cannot_spare_a_pod: index.cannot_spare_a_pod(app),
        drops_requests: !evidence.symptoms.is_empty() && evidence.ready_pods_if_unavailable.is_none(),
        awaits_detach: is_forced && !index.shares_volume(app),
        awaits_node: wait.is_some_and(|(stage, _)| stage == PodStartupStage::Scheduling),
    }
}
